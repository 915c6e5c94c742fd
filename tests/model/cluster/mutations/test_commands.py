"""Every command simulates the pod as it is admitted, and names an addition where it decides."""

import json
from pathlib import Path

import pytest

from tests.model.cluster.mutations.objects import (
    as_list,
    container,
    deployment,
    manifest,
    namespace,
    node,
    owned,
    pod,
    running,
    stored,
    template,
    vpa,
    webhook,
)
from tests.questions import ask

PROXY = {"sidecars": [container("istio-proxy", "500m")]}
ADDS = "500m for the injected istio-proxy"
ISTIO = namespace({"istio-injection": "enabled"})
VPA_WEBHOOK = webhook("vpa.k8s.io")
MESH = [ISTIO, node("n1"), *running(template(), PROXY, PROXY)]


@pytest.fixture
def answer(tmp_path, monkeypatch):
    """A function that asks about a cluster. `new` is written to new.json."""
    monkeypatch.chdir(tmp_path)

    def run(objects, command, new=()):
        (tmp_path / "cluster.json").write_text(as_list(objects))
        (tmp_path / "new.json").write_text(as_list(map(manifest, new)))
        source = () if " -f " in command or "--no-cluster" in command else ("-f", "cluster.json")
        code, out, err = ask(*command.split(), *source, *(["--complete"] if source else []))
        return code, " ".join((out + err).split())

    return run


def test_restart_lacks_room_for_the_sidecar(answer):
    code, text = answer(MESH, "simulate-upgrade deploy/web -n shop")

    assert (code, text.count(ADDS)) == (1, 1)


def test_addition_that_decides_nothing_is_only_in_the_details(answer):
    objects = [*MESH, node("n2"), webhook("audit.example.com")]

    assert "istio" not in answer(objects, "simulate-upgrade deploy/web -n shop")[1]
    _, details = answer(objects, "simulate-upgrade deploy/web -n shop --details")
    assert "new pods get istio-proxy with 500m cpu, as pod web-abc-1 has" in details
    assert "new pods get no other change from audit.example.com" in details


def test_new_image_is_not_proved_with_the_old_pods(answer):
    objects = [ISTIO, webhook("a.istio.io"), node("n1", "3"), *running(template(), {}, {})]
    new = deployment(template(containers=[container("app", "1") | {"image": "app:2"}]), 2)

    assert answer(objects, "check new.json", [new])[0] == 1


def test_drain_lacks_room_for_the_sidecar(answer):
    _, text = answer([*MESH, node("n2", "2200m")], "simulate-drain n1")

    assert "shop/web would end with 1 of 2 pods Ready. Its new pod stays Pending" in text
    assert ADDS in text


def test_quota_is_raised_for_the_sidecars_too(answer):
    quota = stored("ResourceQuota", "team", spec={"hard": {"requests.cpu": "3"}})
    objects = [ISTIO, node("n1", "64"), quota, *running(template(), PROXY, PROXY)]
    objects[3]["spec"]["replicas"] = objects[4]["spec"]["replicas"] = 4

    _, text = answer(objects, "why deploy/web -n shop")

    assert "0.5 for istio-proxy" in text
    assert "requests.cpu of ResourceQuota team from 3000m to 7500m " in text  # 4 pods and 1 surge


def test_quota_refuses_a_sidecar_without_requests(answer):
    quota = stored("ResourceQuota", "team", spec={"hard": {"requests.cpu": "30"}})
    new = deployment(template(annotations={"dapr.io/enabled": "true"}))

    code, text = answer([namespace(), node("n1"), quota], "check new.json", [new])

    assert code == 1
    assert "Needs container daprd is injected" in text
    assert "with pod annotations such as dapr.io/sidecar-cpu-request" in text


@pytest.mark.parametrize(("name", "code"), [("istio-init", 1), ("istio-validation", 0)])
def test_pod_security_refuses_the_init_container_of_a_mesh_without_cni(answer, name, code):
    labels = {"istio-injection": "enabled", "pod-security.kubernetes.io/enforce": "baseline"}
    meshed = running(template(), PROXY | {"initContainers": [container(name, "10m")]})
    new = [deployment(template(cpu="500m"))]

    found, text = answer([namespace(labels), node("n1"), *meshed], "check new.json", new)

    assert (found, "NET_ADMIN, for the injected container istio-init" in text) == (code, bool(code))


def test_table_alone_does_not_show_that_pod_security_refuses_a_mesh(answer):
    labels = {"istio-injection": "enabled", "pod-security.kubernetes.io/enforce": "baseline"}
    objects = [namespace(labels), webhook("a.istio.io"), node("n1")]

    code, text = answer(objects, "check new.json", [deployment(template())])

    assert code == 0
    assert "baseline may refuse the injected container istio-init" in text


@pytest.mark.parametrize(
    ("name", "level", "expected"),
    [
        ("istio-init", "baseline", "NET_ADMIN, for the injected container istio-init"),
        ("istio-validation", "baseline", "OK: "),
        ("istio-validation", "restricted", "restricted may refuse the injected container istio-"),
        ("agent", "baseline", "baseline may refuse the injected container agent"),
    ],
)
def test_new_level_is_tested_with_the_injected_containers(answer, name, level, expected):
    context = {
        "allowPrivilegeEscalation": False,
        "capabilities": {"drop": ["ALL"]},
        "runAsNonRoot": True,
        "seccompProfile": {"type": "RuntimeDefault"},
    }
    written = template(containers=[container("app", "1", securityContext=context)])
    meshed = running(written, PROXY | {"initContainers": [container(name, "10m")]})
    label = f"kubectl label namespace shop pod-security.kubernetes.io/enforce={level}"

    _, text = answer([ISTIO, node("n1"), *meshed], f"try -f cluster.json --complete {label}")

    assert expected in text


@pytest.mark.parametrize(("minimum", "verdict"), [("8", "Caution: "), ("2", "OK: ")])
@pytest.mark.usefixtures("any_definition")
def test_autoscaler_is_tested_with_a_workload_that_has_no_manifest(answer, minimum, verdict):
    objects = [node("n1"), VPA_WEBHOOK, *running(template(), {})]

    _, text = answer(objects, "check --allow-empty new.json", [vpa(minAllowed={"cpu": minimum})])

    assert verdict in text
    assert ("VerticalPodAutoscaler web" in text) == (minimum == "8")


def test_two_sidecars_of_a_pending_pod_are_named_together(answer):
    sidecars = [container("istio-proxy", "100m"), container("vault-agent", "250m")]
    objects = running(template(cpu="5"), {"sidecars": sidecars, "nodeName": ""})
    objects[2]["status"] = {"phase": "Pending"}

    _, text = answer([node("n1"), *objects], "why deploy/web -n shop")

    assert "250m for the injected vault-agent, 100m for the injected istio-proxy" in text


def test_rollout_that_an_autoscaler_blocks_is_offered_a_cap(answer):
    objects = [node("n1"), VPA_WEBHOOK, vpa("5"), *running(template(), {})]

    code, text = answer(objects, "simulate-upgrade deploy/web -n shop")

    assert (code, text.count("VerticalPodAutoscaler web raises container")) == (1, 1)
    assert "instead of" not in text
    assert "Cap the cpu of container app at" in text


def test_recommendation_that_was_not_read_is_an_assumption(answer):
    updates = {"vpaUpdates": "Pod resources updated by web: container 0: cpu request"}
    raised = {"containers": [container("app", "1500m")], "annotations": updates}

    _, text = answer(
        [node("n1"), *running(template(), raised)], "simulate-upgrade deploy/web -n shop"
    )

    assert "assumes that VerticalPodAutoscaler web recommends what the newest pod has" in text


def test_quota_in_the_manifests_is_raised_without_a_cluster(answer):
    quota = stored("ResourceQuota", "team", spec={"hard": {"requests.cpu": "1"}})

    _, text = answer([], "check new.json --no-cluster", [quota, deployment(template(), 2)])

    assert "would not be created: ResourceQuota team" in text
    assert "1. Raise requests.cpu of ResourceQuota team from 1 to 3 " in text  # 2 pods and 1 surge


def test_new_node_has_the_real_pod_of_a_daemon_set(answer):
    written = template("agent", "100m")
    spec = {"selector": {"matchLabels": {"app": "agent"}}, "template": written}
    agent = stored("DaemonSet", "agent", "apps/v1", spec=spec)
    waiting = running(template(cpu="2"), *[{"nodeName": ""}] * 3)
    for each in waiting[2:]:
        each["status"] = {"phase": "Pending"}
    raised = pod(written, agent, containers=[container("app", "1500m")])
    objects = [node("n1", "4200m"), agent, raised, *running(template("api"), {}), *waiting]

    assert "Add 3 nodes" in answer(objects, "why deploy/web -n shop")[1]


def test_large_request_that_the_autoscaler_lowers_is_no_error(answer):
    objects, new = [node("n1"), *running(template(), {})], [deployment(template(cpu="64"))]

    assert answer(objects, "check new.json", new)[0] == 1
    assert answer([*objects, VPA_WEBHOOK, vpa("500m")], "check new.json", new)[0] == 0


def test_autoscaler_in_the_manifests_keeps_its_recommendation(answer):
    objects = [node("n1"), VPA_WEBHOOK, vpa("8", maxAllowed={"cpu": "1"}), *running(template(), {})]
    new = [deployment(template(cpu="2")), vpa()]

    code, text = answer(objects, "check new.json", new)

    assert code == 1
    assert "Needs 8 cpu VerticalPodAutoscaler web raises" in text


def test_unchanged_workload_is_checked_with_its_changed_autoscaler(answer):
    objects = [node("n1"), VPA_WEBHOOK, vpa("1"), *running(template(), {})]
    new = [deployment(template()), vpa(minAllowed={"cpu": "8"})]

    code, text = answer(objects, "check new.json", new)

    assert code == 1
    assert "Needs 8 cpu VerticalPodAutoscaler web raises" in text


@pytest.mark.parametrize(("policy", "code"), [({}, 1), ({"maxAllowed": {"cpu": "1"}}, 0)])
def test_pod_shows_the_recommendation_of_an_autoscaler_that_was_not_read(answer, policy, code):
    updated = {"vpaUpdates": "Pod resources updated by web: container 0: cpu request"}
    large = {"containers": [container("app", "3")], "annotations": updated}
    objects = [node("n1"), *running(template(), large)]

    new = [deployment(template(cpu="500m")), vpa(**policy)]

    assert answer(objects, "check new.json", new)[0] == code


def test_cap_of_an_autoscaler_has_a_command(answer):
    updated = {"vpaUpdates": "Pod resources updated by web: container 0: cpu request"}
    large = {"containers": [container("app", "6")], "annotations": updated, "nodeName": ""}
    objects = [node("n1"), VPA_WEBHOOK, vpa("6"), *running(template(), large)]
    objects[-1]["status"] = {"phase": "Pending"}

    _, text = answer(objects, "why deploy/web -n shop --fix 1")

    assert "kubectl patch verticalpodautoscaler/web -n shop" in text
    assert '{"containerName":"app","maxAllowed":{"cpu":"4"}}' in text


def test_next_run_of_a_cron_job_is_like_the_last(answer):
    written = template("report", restartPolicy="Never")
    spec = {"schedule": "0 * * * *", "jobTemplate": {"spec": {"template": written}}}
    cron = stored("CronJob", "report", "batch/v1", spec=spec)
    job = owned(stored("Job", "report-1", "batch/v1", spec={"template": written}), cron)
    ended = pod(written, job, initContainers=[container("fetch", "8")])
    ended["status"] = {"phase": "Succeeded"}
    job["status"] = {"succeeded": 1, "conditions": [{"type": "Complete", "status": "True"}]}

    code, text = answer([node("n1"), cron, job, ended], "check new.json", [cron])

    assert code == 1
    assert "assumes" not in text


def test_table_is_an_assumption_without_a_cluster(answer):
    new = [deployment(template(annotations={"vault.hashicorp.com/agent-inject": "true"}))]

    code, text = answer([], "check new.json --no-cluster", new)

    assert code == 0
    assert "assumes that new pods get vault-agent with 250m cpu and 64Mi memory" in text


def test_new_policy_in_the_manifests_is_not_checked(answer):
    rules = [{"operations": ["CREATE"], "resources": ["pods"]}]
    spec = {"matchConstraints": {"resourceRules": rules}}
    policy = stored("MutatingAdmissionPolicy", "m", "admissionregistration.k8s.io/v1", spec=spec)
    new, command = [deployment(template()), policy], "check new.json --fail-on not-checked"

    assert answer([node("n1")], command, new)[0] == 1
    assert answer([node("n1"), policy], command, new)[0] == 0


@pytest.mark.parametrize("options", ["", " --redact"])
def test_snapshot_keeps_switches_and_autoscalers(answer, options):
    written = template(annotations={"sidecar.istio.io/proxyCPU": "700m"})
    objects = [
        ISTIO,
        webhook("a.istio.io"),
        node("n1"),
        VPA_WEBHOOK,
        vpa("2"),
        *running(written, {}),
    ]
    objects += running(template("api", "500m"), PROXY)
    answer(objects, f"snapshot saved.json{options}")

    _, text = answer(objects, "simulate-upgrade --all -A -o json -f saved.json")

    assert sorted(each["outcome"] for each in json.loads(text)["rollouts"]) == [
        "completes",
        "deadlock",
    ]


def test_switch_that_an_older_snapshot_lacks_starts_no_rollout(answer, tmp_path):
    written = template(annotations={"sidecar.istio.io/inject": "false"})
    objects = [ISTIO, webhook("a.istio.io"), node("n1", "2"), *running(written, {}, {})]
    answer(objects, "snapshot saved.json")
    saved = json.loads((tmp_path / "saved.json").read_text())
    del saved["metadata"]["annotations"]["kschedx.io/switches"]
    older = json.dumps(saved).replace('"sidecar.istio.io/inject": "false"', "")
    (tmp_path / "saved.json").write_text(older)

    _, text = answer(objects, "check new.json -o json -f saved.json", [deployment(written, 2)])

    assert [each["change"] for each in json.loads(text)["checked"]] == ["same"]


def test_next_rollout_at_risk_names_the_autoscaler_that_the_manifests_turn_on(answer):
    ours, others = running(template(), {}), running(template("other", "1500m"), {})
    objects = [node("n1"), VPA_WEBHOOK, vpa("2", mode="Off"), *ours, *others]

    _, text = answer(objects, "check new.json", [ours[0], vpa()])

    assert "warning[rollout-at-risk]" in text
    assert (text.count("VerticalPodAutoscaler web raises"), text.count("1000m to 2000m")) == (1, 1)


def test_missing_capacity_in_a_list_of_rollouts_has_the_sidecar(answer):
    _, text = answer(MESH, "simulate-upgrade --all -o json")

    assert [rollout["missing"] for rollout in json.loads(text)["rollouts"]] == ["1500m cpu"]


@pytest.mark.parametrize(("target", "victims"), [("2", []), ("3", ["batch-abc-0"])])
def test_pod_with_another_priority_gets_the_present_recommendation(answer, target, victims):
    high = stored("PriorityClass", "high", "scheduling.k8s.io/v1", value=10)
    objects = [node("n1"), high, vpa(target), VPA_WEBHOOK, *running(template(), {})]
    objects += running(template("batch", "2"), {})

    _, text = answer(objects, "preempt shop/web-abc-0 --priority-class high -o json")

    assert [each["pod"]["name"] for each in json.loads(text)["evicted"]] == victims
    assert ("VerticalPodAutoscaler web" in text) == bool(victims)


@pytest.mark.parametrize(
    ("bound", "old", "uncapped", "new", "expected"),
    [
        ("maxAllowed", "1", "6", "8", (1, False)),
        ("maxAllowed", "1", "6", "2", (0, False)),
        ("minAllowed", "3500m", "200m", "100m", (0, False)),
        ("maxAllowed", "1", None, "8", (0, True)),
    ],
)
def test_new_bounds_apply_to_the_uncapped_target(answer, *, bound, old, uncapped, new, expected):
    stored_vpa = vpa(old, uncapped=uncapped, **{bound: {"cpu": old}})
    objects = [node("n1"), VPA_WEBHOOK, stored_vpa, *running(template(), {})]
    changed = deployment(template(containers=[container("app", "1") | {"image": "app:2"}]))

    found, text = answer(objects, "check new.json", [changed, vpa(**{bound: {"cpu": new}})])

    assert (found, "still recommends 1 cpu" in text) == expected


def test_redacted_snapshot_keeps_the_spelling_of_a_switch(answer):
    written = template(annotations={"vault.hashicorp.com/agent-inject": "T"})
    answer([node("n1"), *running(written, {})], "snapshot saved.json --redact")

    assert '"vault.hashicorp.com/agent-inject":"T"' in Path("saved.json").read_text().replace(
        " ", ""
    )
