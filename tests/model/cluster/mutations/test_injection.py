"""The table of injectors applies where no pod shows the result of a switch."""

import pytest

from kschedx.model.cluster.mutations.addition import additions_of
from tests.model.cluster.mutations.objects import (
    container,
    cpu_of,
    deployment,
    namespace,
    native,
    next_pod,
    running,
    template,
    webhook,
)

ISTIO = namespace({"istio-injection": "enabled"})
VAULT = "vault.hashicorp.com/agent-"
MESHED = {"sidecars": [container("istio-proxy", "40m")]}
NEW_WORKLOADS = {
    "no switch": (namespace(), {}, {}),
    "Istio": (ISTIO, {}, {"istio-init": "100m", "istio-proxy": "100m"}),
    "Istio, turned off": (ISTIO, {"labels": {"sidecar.istio.io/inject": "false"}}, {}),
    "Istio, host network": (ISTIO, {"hostNetwork": True}, {}),
    "Istio, a limit becomes the request": (
        ISTIO,
        {"annotations": {"sidecar.istio.io/proxyCPULimit": "3"}},
        {"istio-init": "3", "istio-proxy": "3"},
    ),
    "Istio, no quantity": (
        ISTIO,
        {"annotations": {"sidecar.istio.io/proxyCPU": "much"}},
        {"istio-init": None, "istio-proxy": None},
    ),
    "Linkerd, by the namespace": (
        namespace(
            annotations={"linkerd.io/inject": "enabled", "config.linkerd.io/proxy-cpu-request": "1"}
        ),
        {},
        {"linkerd-init": "1", "linkerd-proxy": "1"},
    ),
    "Vault": (
        namespace(),
        {"annotations": {f"{VAULT}inject": "true"}},
        {"vault-agent-init": "250m", "vault-agent": "250m"},
    ),
    "Vault, without a sidecar": (
        namespace(),
        {"annotations": {f"{VAULT}inject": "true", f"{VAULT}pre-populate-only": "true"}},
        {"vault-agent-init": "250m"},
    ),
    "Dapr": (namespace(), {"annotations": {"dapr.io/enabled": "true"}}, {"daprd": None}),
    "Dapr, yes": (namespace(), {"annotations": {"dapr.io/enabled": "yes"}}, {"daprd": None}),
    "Dapr, no": (namespace(), {"annotations": {"dapr.io/enabled": "no"}}, {}),
    "Vault, in capitals": (
        namespace(),
        {"annotations": {f"{VAULT}inject": "True", f"{VAULT}pre-populate": "False"}},
        {"vault-agent": "250m"},
    ),
    "Linkerd, for an ingress": (
        namespace(annotations={"linkerd.io/inject": "ingress"}),
        {},
        {"linkerd-init": None, "linkerd-proxy": None},
    ),
    "Istio, by the pod": (
        namespace(),
        {"labels": {"sidecar.istio.io/inject": "true"}},
        {"istio-init": "100m", "istio-proxy": "100m"},
    ),
    "Istio, by the pod in a namespace with another value": (
        namespace({"istio-injection": "false"}),
        {"labels": {"sidecar.istio.io/inject": "true"}},
        {},
    ),
}


@pytest.mark.parametrize("case", NEW_WORKLOADS)
def test_new_workload_gets_the_defaults(case):
    place, settings, injected = NEW_WORKLOADS[case]

    made = next_pod(deployment(template(**settings)), [place])

    assert cpu_of(made) == {"app": "1", **injected}
    assert all(addition.is_assumed for addition in additions_of(made))


@pytest.mark.parametrize(
    ("settings", "expected"),
    [
        ({}, {"app": "1", "istio-proxy": "40m"}),
        ({"labels": {"sidecar.istio.io/inject": "false"}}, {"app": "1"}),
        ({"annotations": {"sidecar.istio.io/proxyCPU": "2"}}, {"app": "1", "istio-proxy": "2"}),
    ],
)
def test_manifest_changes_the_sidecar_of_running_pods(settings, expected):
    made = next_pod(deployment(template(**settings)), [ISTIO, *running(template(), MESHED)])

    assert cpu_of(made) == expected


def test_removed_override_gives_the_defaults_of_the_installation():
    raised = template(annotations={"sidecar.istio.io/proxyCPU": "2"})
    objects = [
        *running(raised, {"sidecars": [container("istio-proxy", "2")]}),
        *running(template("api"), MESHED),
    ]

    assert cpu_of(next_pod(deployment(template()), [ISTIO, *objects]))["istio-proxy"] == "40m"


@pytest.mark.parametrize(
    ("others", "proxy"),
    [
        ([], None),
        ([webhook("namespace.sidecar-injector.istio.io")], "100m"),
        (running(template("api"), {"initContainers": [native("istio-proxy", "40m")]}), "40m"),
    ],
)
def test_pod_that_is_older_than_the_switch_gets_the_sidecar_if_the_injector_runs(others, proxy):
    objects = [*running(template(), {}), ISTIO, *others]

    assert cpu_of(next_pod(objects[0], objects)).get("istio-proxy") == proxy


def test_gateway_keeps_its_own_proxy():
    written = template(containers=[container("istio-proxy", "2")])

    assert cpu_of(next_pod(deployment(written), [ISTIO])) == {"istio-proxy": "2"}


@pytest.mark.parametrize(
    ("own", "others", "wanted", "limit"),
    [
        (None, [], "100m", "2"),
        ("300m", [], "300m", "2"),
        (None, running(template("api"), MESHED), "40m", None),
    ],
    ids=["only a name", "with a request", "beside a neighbour"],
)
def test_istio_completes_a_proxy_beside_the_application(own, others, wanted, limit):
    written = template(containers=[container("app", "1"), container("istio-proxy", own)])

    made = next_pod(deployment(written), [ISTIO, *others])

    assert (cpu_of(made)["istio-proxy"], cpu_of(made, "limits")["istio-proxy"]) == (wanted, limit)


def test_gateway_gets_no_amounts_from_a_neighbour():
    written = template(containers=[container("istio-proxy")])

    made = next_pod(deployment(written), [ISTIO, *running(template("api"), MESHED)])

    assert cpu_of(made) == {"istio-proxy": None}


@pytest.mark.parametrize(
    ("stated", "resource", "expected"),
    [
        ({}, "cpu", ("250m", None)),
        ({"cpu-limit": "0"}, "cpu", ("250m", None)),
        ({"cpu-limit": "10"}, "cpu", ("10", "10")),
        ({"cpu-request": "2"}, "cpu", ("2", "2")),
        ({"cpu-request": "2", "cpu-limit": "0"}, "cpu", ("2", None)),
        ({"cpu-request": "0"}, "cpu", (None, None)),
        ({"cpu-request": "0", "cpu-limit": "3"}, "cpu", ("3", "3")),
        ({"cpu-limit": "10"}, "memory", ("256Mi", None)),
        ({"ephemeral-storage-limit": "1Ti"}, "ephemeral-storage", ("1Ti", "1Ti")),
    ],
    ids=str,
)
def test_cloud_storage_fuse_sets_request_and_limit_together(stated, resource, expected):
    annotations = {f"gke-gcsfuse/{key}": v for key, v in {"volumes": "true", **stated}.items()}

    made = next_pod(deployment(template(annotations=annotations)), [namespace()])

    amounts = made.spec.init_containers[0].resources
    assert (amounts.requests.get(resource), amounts.limits.get(resource)) == expected


@pytest.mark.parametrize(
    ("key", "value"),
    [
        ("sidecar.opentelemetry.io/inject", "true"),
        ("sidecar.opentelemetry.io/inject", "collector"),
        ("instrumentation.opentelemetry.io/inject-go", "tracing/default"),
    ],
)
def test_only_a_workload_with_its_switch_gets_the_sidecar_of_a_neighbour(key, value):
    objects = running(template("api", annotations={key: value}), {"sidecars": [container("otc")]})

    assert "otc" not in cpu_of(next_pod(deployment(template()), objects))
    assert "otc" in cpu_of(next_pod(deployment(template(annotations={key: value})), objects))


def test_openshift_adds_the_selector_of_the_namespace():
    place = namespace(annotations={"openshift.io/node-selector": "tier=a, disk=ssd"})

    made = next_pod(deployment(template()), [place])

    assert made.spec.node_selector == {"tier": "a", "disk": "ssd"}
