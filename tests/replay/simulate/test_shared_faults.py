"""What one workload shows of a webhook or a network plugin holds for all that depend on it."""

import copy
import json

import pytest

from tests.lines import harmed_effects, warning_lines
from tests.model.cluster.mutations.meshes import (
    HOOK,
    MESHED,
    NODES,
    SIDECAR,
    answer,
    injector,
    moved,
    namespaces,
    neighbour,
    new_workload,
    outcome,
    quota,
    refused_neighbour,
    web,
    words,
)
from tests.model.cluster.mutations.objects import (
    container,
    manifest,
    node,
    owned,
    pod,
    running,
    stored,
    template,
    webhook,
)

COMMANDS = ("check", "simulate-upgrade", "simulate-drain")
PASSES = ["passes", "completes", "completes"]
STUCK = ["fails", "deadlock", "stuck"]
UNKNOWN = ["not-checked"] * 3
BOTH = namespaces(shop=MESHED, other=MESHED)
ONLY_OTHER = namespaces(shop={}, other=MESHED)


def outcomes(folder, objects):
    return [outcome(folder, command, objects) for command in COMMANDS]


# A failing webhook


@pytest.mark.parametrize(
    ("objects", "expected"),
    [
        ([*BOTH, injector()], STUCK),
        ([*ONLY_OTHER, injector()], PASSES),
        ([*BOTH, injector(objectSelector={"matchLabels": {"app": "login"}})], PASSES),
        ([*BOTH, injector(failurePolicy="Ignore")], PASSES),
        ([*BOTH, injector(matchConditions=[{"name": "some", "expression": "true"}])], UNKNOWN),
        ([*BOTH, injector(), *moved("other", web("1m", {"at": 40, "nodeName": "n2"}))], PASSES),
    ],
    ids=["selected", "namespace", "labels", "ignored", "conditions", "has answered since"],
)
def test_a_failing_webhook_refuses_the_pods_that_it_selects(objects, expected, tmp_path):
    assert outcomes(tmp_path, [*NODES, *web(), *refused_neighbour("other"), *objects]) == expected


def test_the_answer_names_who_has_reported_the_webhook_and_how_to_skip_it(tmp_path):
    objects = [*NODES, *web(), *refused_neighbour("other"), *BOTH, injector()]

    drain, why = (words(answer(tmp_path, each, objects)) for each in ("simulate-drain", "why"))

    assert "FailedCreate of Deployment other/login" in drain
    assert "also selects namespace shop" in why
    assert f"kubectl patch mutatingwebhookconfiguration {HOOK}" in why


def test_a_manifest_that_changes_nothing_needs_no_webhook(tmp_path):
    objects = [*NODES, *web(), *refused_neighbour("other"), *BOTH, injector()]

    assert outcome(tmp_path, "check", objects, [manifest(web()[0])]) == "passes"


@pytest.mark.parametrize(("ready", "expected"), [("True", PASSES), ("False", UNKNOWN)])
def test_a_webhook_without_a_ready_pod_may_refuse_before_any_report(ready, expected, tmp_path):
    server = neighbour("other")
    server[-1]["status"]["conditions"][0]["status"] = ready
    service = moved("other", [stored("Service", "hook", spec={"selector": {"app": "login"}})])
    hook = injector(clientConfig={"service": {"namespace": "other", "name": "hook"}})

    assert outcomes(tmp_path, [*NODES, *web(), *BOTH, *server, *service, hook]) == expected


# A drain that evicts the webhook's only pod

QUICK = {"terminationGracePeriodSeconds": 1}
ONLY_N1 = {"nodeSelector": {"kubernetes.io/hostname": "n1"}}


def with_webhook_on_n1(spec, own_namespace, **fields):
    server = running(template("hook", "100m", **spec), {})
    service = stored("Service", "hook", spec={"selector": {"app": "hook"}})
    hook = injector(clientConfig={"service": {"namespace": "other", "name": "hook"}}, **fields)
    labels = namespaces(shop=MESHED, other=own_namespace)
    return [*NODES, *web(), *labels, *moved("other", [*server, service]), hook]


@pytest.mark.parametrize(
    ("spec", "own_namespace", "expected", "losing"),
    [
        ({}, {}, "completes", []),
        (QUICK, {}, "completes", []),
        ({}, MESHED, "not-checked", []),
        (QUICK | ONLY_N1, {}, "completes", ["hook", "web"]),
    ],
)
def test_drain_takes_the_webhook_down(spec, own_namespace, expected, losing, tmp_path):
    objects = with_webhook_on_n1(spec, own_namespace)
    report = json.loads(answer(tmp_path, "simulate-drain", objects, "-o", "json").out)

    assert report["outcome"] == expected
    assert [each["workload"]["name"] for each in harmed_effects(report)] == losing
    when = "from then on" if losing else "until it is back"
    assert f"{HOOK} would be refused {when}" in " ".join(warning_lines(report))


@pytest.mark.parametrize("own_namespace", [{}, MESHED])
def test_second_pod_keeps_the_webhook_up(own_namespace, tmp_path):
    said = words(answer(tmp_path, "simulate-drain", with_webhook_on_n1({}, own_namespace)))

    assert "kubectl scale deployment/hook -n other --replicas=2" in said
    assert ("or for good" in said) == bool(own_namespace)


def test_one_webhook_that_refuses_two_workloads_gets_each_fix_once(tmp_path):
    apps = [each for name in "ab" for each in running(template(name, "100m"), {})]
    objects = [*NODES, *apps, *refused_neighbour("other"), *BOTH, injector()]

    report = json.loads(answer(tmp_path, "simulate-drain", objects, "-o", "json").out)

    assert len(harmed_effects(report)) == 2
    assert [fix["action"] for fix in report["fixes"]] == [
        "Repair that webhook",
        "Set its failurePolicy to Ignore until it answers again",
    ]


def test_drain_of_a_webhook_that_may_fail_refuses_nothing(tmp_path):
    objects = with_webhook_on_n1(QUICK, MESHED, failurePolicy="Ignore")

    assert outcome(tmp_path, "simulate-drain", objects) == "completes"
    assert HOOK not in answer(tmp_path, "simulate-drain", objects).out


# A first install

THREE = namespaces(shop=MESHED, other=MESHED, third=MESHED)
TEAM_NODES = {"nodeSelector": {"team": "other"}}
OTHER_SIDECAR = {"sidecars": [container("tracer", "500m")]}


@pytest.mark.parametrize(
    ("objects", "expected"),
    [
        ([*BOTH, injector(), *neighbour("other", **SIDECAR)], "fails"),
        ([*ONLY_OTHER, injector(), *neighbour("other", **SIDECAR)], "passes"),
        ([*ONLY_OTHER[1:], injector(), *neighbour("other", **SIDECAR)], "passes"),
        ([*BOTH, injector(), *neighbour("other")], "passes"),
        ([*BOTH, injector()], "not-checked"),
        ([*THREE, injector(), *neighbour("other", **SIDECAR), *neighbour("third")], "not-checked"),
        ([*BOTH, webhook("identity.example"), *neighbour("other")], "passes"),
        (
            [
                *THREE,
                webhook("policies.example"),
                *neighbour("other", **TEAM_NODES),
                *neighbour("third"),
            ],
            "passes",
        ),
        (
            [
                *namespaces(shop=MESHED, other=MESHED | {"trace": "on"}),
                *(injector(), injector("trace.example", {"trace": "on"})),
                *neighbour("other", **OTHER_SIDECAR),
            ],
            "not-checked",
        ),
    ],
    ids=[
        "sidecar elsewhere",
        "not selected",
        "namespace to be created",
        "no effect elsewhere",
        "injector without any pod",
        "namespaces differ",
        "ordinary webhook",
        "rule for one namespace",
        "either of two webhooks",
    ],
)
def test_a_first_install_gets_what_its_webhooks_do_elsewhere(objects, expected, tmp_path):
    assert outcome(tmp_path, "check", [*NODES, quota("1"), *objects]) == expected


@pytest.mark.parametrize(("hard", "expected"), [("500m", "not-checked"), ("40m", "fails")])
def test_a_request_that_is_lowered_elsewhere_fails_only_if_the_lower_one_does(
    hard, expected, tmp_path
):
    lowered = neighbour("other", containers=[container("app", "50m")])

    objects = [*NODES, quota(hard), *BOTH, injector(), *lowered]

    assert outcome(tmp_path, "check", objects) == expected


def test_the_manifests_may_bring_the_label_that_the_webhook_selects(tmp_path):
    objects = [*NODES, quota("1"), *ONLY_OTHER, injector(), *neighbour("other", **SIDECAR)]
    metadata = {"name": "shop", "labels": MESHED}
    new = [{"apiVersion": "v1", "kind": "Namespace", "metadata": metadata}, new_workload()]

    said = words(answer(tmp_path, "check", objects, new=new))

    assert "ResourceQuota team is too small" in said
    assert "mesh-proxy with 500m cpu, as those of Deployment other/login do" in said


# A network plugin


def test_no_new_node_helps_while_no_node_has_a_network_plugin(tmp_path):
    nodes = copy.deepcopy(NODES)
    message = "network not ready: NetworkPluginNotReady: cni plugin not initialized"
    for item in nodes:
        item["spec"] = {"taints": [{"key": "node.kubernetes.io/not-ready", "effect": "NoSchedule"}]}
        item["status"]["conditions"] = [{"type": "Ready", "status": "False", "message": message}]
    objects = [*nodes, *web(pod={"nodeName": ""})]
    for item in (each for each in objects if each["kind"] == "Pod"):
        item["status"] = {"phase": "Pending"}

    for command in ("why", "check", "simulate-upgrade"):
        said = words(answer(tmp_path, command, objects))

        # The rollout's pod is Pending even now, so its answer points to that of `why`.
        fix = "kschedx why" if command == "simulate-upgrade" else "1. Install a network plugin"
        assert fix in said, command
        assert "Add " not in said, command


def _without_sandbox(at):
    """A pod on n2 for which the network plugin fails, with its event."""
    *owners, stuck = neighbour("other", at=at)
    waiting = {"name": "app", "state": {"waiting": {"reason": "ContainerCreating"}}}
    stuck["status"] = {"phase": "Pending", "containerStatuses": [waiting]}
    event = stored(
        "Event",
        "sandbox",
        at=50,
        involvedObject={"kind": "Pod", **stuck["metadata"]},
        type="Warning",
        reason="FailedCreatePodSandBox",
        message='failed to setup network for sandbox "a": plugin type="calico" failed (add): EOF',
        lastTimestamp="2026-01-01T10:50:00Z",
    )
    return [*owners, stuck, *moved("other", [event])]


def _crashing_plugin():
    written = template("calico-node", "1m", labels={"k8s-app": "calico-node"}, hostNetwork=True)
    spec = {"selector": {"matchLabels": {"app": "calico-node"}}, "template": written}
    agent = stored("DaemonSet", "calico-node", "apps/v1", spec=spec)
    crashing = owned(pod(written, agent, nodeName="n2"), agent)
    state = {"name": "app", "restartCount": 9, "state": {"waiting": {"reason": "CrashLoopBackOff"}}}
    crashing["status"] = {"phase": "Running", "containerStatuses": [state]}
    return moved("kube-system", [agent, crashing])


@pytest.mark.parametrize(
    ("objects", "expected"),
    [
        ([*_without_sandbox(20), *_crashing_plugin()], STUCK),
        (_without_sandbox(20), UNKNOWN),
        ([*_without_sandbox(20), *neighbour("third", at=30)], PASSES),
    ],
    ids=["plugin crashes", "one pod fails", "a newer pod runs"],
)
def test_a_node_that_gives_one_pod_no_network_gives_none_to_others(objects, expected, tmp_path):
    nodes = [node("n1", "4"), node("n2", "16")]

    assert outcomes(tmp_path, [*nodes, *web("2"), *objects]) == expected
