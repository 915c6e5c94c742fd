"""The limits of the diagnoses about labels, taints, the state of nodes and other pods."""

from collections.abc import Mapping
from typing import Any

import msgspec
import pytest

from kschedx.advice.edits.placement import AddToleration
from kschedx.advice.harm import prices_of
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.answers.pending.why import WhyQuestion, why
from kschedx.answers.question.setup import set_up
from kschedx.base.record import replace
from kschedx.diagnosis.forecasts.outlook import STAYS
from kschedx.model.api.core import Namespace
from kschedx.model.api.meta import Object
from kschedx.model.api.node import Node, Taint
from kschedx.model.api.pod import Pod
from kschedx.model.api.scheduling import RuntimeClass
from kschedx.model.api.workloads.daemonset import DaemonSet
from kschedx.model.api.workloads.replicaset import ReplicaSet
from kschedx.output.reports.explanation import Explanation
from tests.builders import budget, cluster, node, pod, replay, snapshot
from tests.diagnosis.cards import parts_of

NOW = "2026-03-09T10:00:00Z"
HOSTNAME, ZONE = "kubernetes.io/hostname", "topology.kubernetes.io/zone"
CILIUM = "node.cilium.io/agent-not-ready"
NOT_READY = {"conditions": [{"type": "Ready", "status": "False"}]}


def explained(*objects: Object, complete: bool = True) -> Explanation:
    held = replace(snapshot(*objects, complete=complete), taken_at=NOW)
    asked = held.get(Pod, "default/p")
    assert asked is not None
    return replay(held).explain(asked)


def code(*objects: Object) -> str:
    return explained(*objects).diagnosis.code


def tainted(name: str, *keys: str, created: str | None = None, **more: Any) -> Node:
    taints = [
        {"key": key, "value": value, "effect": "NoSchedule"}
        for key, _, value in (each.partition("=") for each in keys)
    ]
    made = node(name, taints=taints, **more)
    return replace(made, metadata=replace(made.metadata, creation_timestamp=created))


def owned_by(kind: str, name: str) -> dict[str, Any]:
    return {"ownerReferences": [{"kind": kind, "name": name, "controller": True}]}


def selecting(labels: Mapping[str, str], **more: Any) -> Pod:
    return pod(spec={"nodeSelector": labels}, **more)


def rule(side: str, app: str, key: str = HOSTNAME) -> dict[str, Any]:
    term = {"topologyKey": key, "labelSelector": {"matchLabels": {"app": app}}}
    return {"affinity": {side: {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}}


def made(kind: type[Object], name: str, metadata: Mapping[str, Any] = {}, **fields: Any) -> Object:
    return msgspec.convert({"metadata": {"name": name, **metadata}, **fields}, kind)


# Labels

MEANT = {
    "a typo in the key": ({"disktyp": "ssd"}, {"disktype": "ssd"}, "disktype"),
    "a missing prefix": ({"zone": "a"}, {ZONE: "a"}, ZONE),
    "a typo in the value": ({"env": "prodution"}, {"env": "production"}, "production"),
    "the case of the value": ({"disk": "SSD"}, {"disk": "ssd"}, "ssd"),
    "another zone": ({ZONE: "eu-west-1a"}, {ZONE: "eu-west-1b"}, None),
    "another pool": ({"pool": "workers-a"}, {"pool": "workers-b"}, "workers-b"),
    "another architecture": (
        {"kubernetes.io/arch": "arm64"},
        {"kubernetes.io/arch": "amd64"},
        None,
    ),
    "a similar key with another value": ({"disktyp": "ssd"}, {"disktype": "hdd"}, None),
    "only the prefix in common": ({"example.com/gpu": "true"}, {"example.com/ssd": "true"}, None),
}


@pytest.mark.parametrize(("wanted", "labels", "meant"), MEANT.values(), ids=MEANT)
def test_only_a_near_value_is_offered_as_a_correction(
    wanted: dict[str, str], labels: dict[str, str], meant: str | None
) -> None:
    held = snapshot(node(labels=labels), selecting(wanted))
    fixes = (
        why(held, WhyQuestion("default/p", with_fixes=True), set_up()).explanations[0].fixes.items
    )
    corrections = [fix.message for fix in fixes if fix.remedy_kind is RemedyKind.CORRECT_VALUE]

    assert len(corrections) == bool(meant)
    assert all(meant in each for each in corrections)


def test_labels_that_no_node_has_together_are_not_called_missing() -> None:
    nodes = node("n1", labels={"a": "1"}), node("n2", labels={"b": "2"})
    card = parts_of(explained(*nodes, selecting({"a": "1", "b": "2"})))

    assert card.lacks({"verdict": "both a=1 and b=2", "Needs": ("a=1", "b=2")}) == []


def test_node_whose_hostname_label_differs_from_its_name_is_not_called_missing() -> None:
    assert (
        code(node("n1", labels={HOSTNAME: "a"}), selecting({HOSTNAME: "n1"})) == "no-matching-node"
    )


def test_selector_of_a_runtime_class_is_traced_to_it() -> None:
    runtime = made(RuntimeClass, "kata", scheduling={"nodeSelector": {"kata": "true"}})
    waiting = pod(spec={"nodeSelector": {"kata": "true"}, "runtimeClassName": "kata"})

    assert explained(node(), runtime, waiting).diagnosis.reason == (
        "RuntimeClass kata adds the rule kata=true, which no node meets"
    )


def test_namespace_is_blamed_only_for_its_own_selector() -> None:
    annotations = {"annotations": {"openshift.io/node-selector": "tier=a, region=apps"}}
    namespace = made(Namespace, "default", annotations)

    assert code(node(), namespace, selecting({"region": "apps"})) == "added-node-rule"
    assert code(node(), namespace, selecting({"region": "infra"})) == "no-matching-node"


@pytest.mark.parametrize(
    ("metadata", "selector", "expected"),
    [
        (owned_by("Deployment", "web"), {}, "added-node-rule"),
        ({"generation": 2}, {}, "outdated-node-rule"),
        ({"generation": 2}, {"a": "1"}, "no-matching-node"),
    ],
)
def test_rule_that_the_template_lacks_was_added_or_is_outdated(
    metadata: dict[str, Any], selector: dict[str, str], expected: str
) -> None:
    spec = {"template": {"spec": {"nodeSelector": selector}}}
    owner = made(ReplicaSet, "web", {"namespace": "default", **metadata}, spec=spec)
    waiting = selecting({"a": "1"}, metadata=owned_by("ReplicaSet", "web"))

    assert code(node(), owner, waiting) == expected


@pytest.mark.parametrize(
    ("policy", "expected"), [("Always", "outdated-node-rule"), ("Never", "no-matching-node")]
)
def test_pod_of_a_workflow_is_not_called_outdated(policy: str, expected: str) -> None:
    owner = owned_by("Workflow", "w")
    waiting = pod(metadata=owner, spec={"nodeSelector": {"a": "1"}, "restartPolicy": policy})

    assert code(node(), pod("other", node="n1", metadata=owner), waiting) == expected


# Taints


def test_toleration_with_another_value_is_pointed_out() -> None:
    waiting = pod(spec={"tolerations": [{"key": "dedicated", "value": "db"}]})

    card = parts_of(explained(tainted("n1", "dedicated=database"), waiting))

    assert card.lacks({"Why": ("toleration for dedicated", "db, not database")}) == []


def test_windows_taint_is_not_taken_for_a_passing_state() -> None:
    assert code(tainted("n1", "node.kubernetes.io/os=windows"), pod()) == "all-tainted"


def test_taint_of_the_only_nodes_with_a_resource_is_the_cause() -> None:
    gpu = tainted("gpu", "nvidia.com/gpu=present", allocatable={"nvidia.com/gpu": "1"})
    found = explained(node(), gpu, pod(requests={"nvidia.com/gpu": "1"})).diagnosis

    assert found.code == "selected-nodes-tainted"
    assert "the only node with nvidia.com/gpu" in found.reason


def test_tolerating_system_nodes_has_a_price_only_if_there_are_others() -> None:
    edits, system = (
        [AddToleration(Taint("CriticalAddonsOnly", "", "NoSchedule"))],
        tainted("s", "CriticalAddonsOnly"),
    )

    assert list(prices_of(edits, pod(), cluster(system))) == []
    assert list(prices_of(edits, pod(), cluster(system, node()))) == [
        "it runs on a node that is reserved for system pods"
    ]


# The state of nodes


def test_cordon_is_not_the_cause_if_that_node_is_too_small_anyway() -> None:
    full = node("n1"), pod("other", node="n1", requests={"cpu": "4"}), pod(requests={"cpu": "2"})

    assert code(*full, node("n2", unschedulable=True)) == "cordoned-nodes"
    assert code(*full, node("n2", unschedulable=True, allocatable={"cpu": "1"})) != "cordoned-nodes"


def test_drain_is_inferred_only_if_nothing_but_protected_pods_are_left() -> None:
    held = node(unschedulable=True), pod("db", node="n1", labels={"app": "db"}), pod()

    assert code(*held, budget(labels={"app": "db"})) == "drain-held-up"
    assert code(*held, budget(labels={"app": "db"}, allowed=1)) == "cordoned-nodes"
    assert code(*held, budget(labels={"app": "db"}), pod("web", node="n1")) == "cordoned-nodes"


def test_dead_node_comes_before_anti_affinity_to_the_pod_that_is_stuck_on_it() -> None:
    apart = {"labels": {"app": "db"}, "spec": rule("podAntiAffinity", "db")}
    stuck = pod("old", node="n2", metadata={"deletionTimestamp": NOW}, **apart)
    dead = tainted("n2", "node.kubernetes.io/unreachable")

    assert (
        code(node(), dead, pod("a", node="n1", **apart), stuck, pod(**apart)) == "unhealthy-nodes"
    )


def test_dead_node_comes_before_its_startup_taint_and_its_cordon() -> None:
    dead = tainted("n1", CILIUM, "node.kubernetes.io/unreachable", unschedulable=True)

    assert code(dead, pod()) == "unhealthy-nodes"


def test_network_plugin_is_blamed_only_if_the_kubelet_does() -> None:
    def with_message(message: str) -> Node:
        ready = {"type": "Ready", "status": "False", "message": message}
        return tainted("n1", "node.kubernetes.io/not-ready", status={"conditions": [ready]})

    assert code(with_message("reason:NetworkPluginNotReady"), pod()) == "no-network-plugin"
    assert code(with_message("PLEG is not healthy"), pod()) == "unhealthy-nodes"


def agent(name: str, on: str, **more: Any) -> Pod:
    owner = owned_by("DaemonSet", name)
    return pod(f"{name}-x", namespace="kube-system", node=on, metadata=owner, **more)


AGENTS = {
    "not Ready": (CILIUM, [agent("cilium", "n1", status=NOT_READY)], "not-ready"),
    "without a node": (CILIUM, [agent("cilium", "")], "pending"),
    "Ready": (CILIUM, [agent("cilium", "n1")], "ready"),
    "only on another node": (CILIUM, [tainted("n2", "x"), agent("cilium", "n2")], "elsewhere"),
    "uninstalled": (CILIUM, [agent("logs", "n1", status=NOT_READY)], "absent"),
    "without pods": (CILIUM, [made(DaemonSet, "cilium", {"namespace": "kube-system"})], "unknown"),
    "unlisted and not Ready": (
        "zel.io/not-ready",
        [agent("zel", "n1", status=NOT_READY)],
        "not-ready",
    ),
    "unlisted": ("zel.io/not-ready", [agent("zel", "n1")], "unknown"),
    "unrelated": ("zel.io/not-ready", [agent("logs", "n1", status=NOT_READY)], "unknown"),
}


@pytest.mark.parametrize(("key", "others", "state"), AGENTS.values(), ids=AGENTS)
def test_startup_taint_points_at_its_agent(key: str, others: list[Object], state: str) -> None:
    assert explained(tainted("n1", key), pod(), *others).diagnosis.facts["agent_state"] == state


def test_agent_is_not_called_absent_if_its_namespace_was_not_read() -> None:
    found = explained(tainted("n1", CILIUM), pod(), complete=False).diagnosis

    assert found.facts["agent_state"] == "unknown"


@pytest.mark.parametrize(
    ("created", "state"),
    [
        ("2026-03-09T09:59:00Z", "still waiting for the Cilium agent"),
        ("2026-03-09T09:00:00Z", "still waiting for the Cilium agent, which has no pod"),
    ],
)
def test_agent_of_a_startup_taint_is_missed_only_on_an_old_node(created: str, state: str) -> None:
    found = explained(tainted("n1", CILIUM, created=created), pod()).diagnosis

    assert found.reason == f"the only node, n1, is {state}"


# Other pods

REPLICA: dict[str, Any] = {"labels": {"app": "db"}, "metadata": owned_by("StatefulSet", "db")}


def test_anti_affinity_by_zone_counts_zones() -> None:
    nodes = [node(name, labels={ZONE: "a"}) for name in ("n1", "n2")]
    apart = {**REPLICA, "spec": rule("podAntiAffinity", "db", ZONE)}

    assert explained(*nodes, pod("a", node="n1", **apart), pod(**apart)).diagnosis.reason == (
        "its anti-affinity allows one replica per zone, and the only zone has one"
    )


def test_cordoned_node_comes_before_anti_affinity() -> None:
    apart = {**REPLICA, "spec": rule("podAntiAffinity", "db")}
    nodes = node("n1"), node("n2", unschedulable=True)

    assert code(*nodes, pod("a", node="n1", **apart), pod(**apart)) == "cordoned-nodes"


def test_pods_that_require_each_other_are_not_told_to_wait() -> None:
    first = pod(labels={"app": "a"}, spec=rule("podAffinity", "b"))
    second = pod("q", labels={"app": "b"}, spec=rule("podAffinity", "a"))
    found = explained(node(), first, second).diagnosis

    assert (found.code, found.facts["mutual"]) == ("partner-pending", True)
    assert found.outlook == (STAYS.text,)


def test_partner_is_not_blamed_if_no_other_node_would_fit_either() -> None:
    partner = pod("q", node="n1", labels={"app": "b"})
    large = pod(requests={"cpu": "6"}, spec=rule("podAffinity", "b"))

    assert (
        code(node("n1"), node("n2", allocatable={"cpu": "8"}), partner, large)
        == "partner-misplaced"
    )
    assert code(node("n1"), node("n2"), partner, large) != "partner-misplaced"


def test_spread_rule_names_the_full_zone_and_the_pods_of_another_revision() -> None:
    spread = {
        "topologyKey": ZONE,
        "maxSkew": 1,
        "whenUnsatisfiable": "DoNotSchedule",
        "labelSelector": {"matchLabels": {"app": "web"}},
    }

    def replica(name: str, revision: str, on: str = "") -> Pod:
        return pod(
            name,
            node=on,
            labels={"app": "web", "pod-template-hash": revision},
            requests={"cpu": "2"},
            metadata=owned_by("ReplicaSet", f"web-{revision}"),
            spec={"topologySpreadConstraints": [spread]},
        )

    nodes = node("n1", labels={ZONE: "a"}), node("n2", labels={ZONE: "b"}, allocatable={"cpu": "1"})
    card = parts_of(explained(*nodes, replica("old", "1", "n1"), replica("p", "2")))

    values = {"verdict": ("zone b", "n2", "cpu"), "Found": "1 pod of another revision"}
    assert card.lacks(values) == []


def test_anti_affinity_says_that_preemption_spares_a_pod_on_another_node() -> None:
    nodes = [node(name, labels={ZONE: "a"}) for name in ("n1", "n2")]
    spec = {**rule("podAntiAffinity", "db", ZONE), "nodeSelector": {HOSTNAME: "n1"}}
    other = pod("q", node="n2", labels={"app": "db"})
    found = explained(*nodes, other, pod(priority=10, spec=spec))

    assert found.diagnosis.code == "kept-apart"
    assert parts_of(found).lacks({"Preemption": ("n1 without pod q", "on the node itself")}) == []


@pytest.mark.parametrize(("used", "told"), [("4", True), ("1", False)])
def test_selected_node_that_is_tainted_and_full_needs_more_than_a_toleration(
    used: str, told: bool
) -> None:
    found = explained(
        tainted("a", "dedicated=db", labels={"pool": "db"}),
        node("b"),
        pod("busy", requests={"cpu": used}, node="a"),
        selecting({"pool": "db"}, requests={"cpu": "2"}),
    )

    assert ("toleration" in parts_of(found)["Then"]) is told


def test_second_spread_rule_names_its_nodes_and_what_they_also_lack() -> None:
    zone, labels = "topology.kubernetes.io/zone", {"app": "web"}
    rule = {"maxSkew": 1, "whenUnsatisfiable": "DoNotSchedule"}
    rules = [
        {**rule, "topologyKey": key, "labelSelector": {"matchLabels": labels}}
        for key in (zone, HOSTNAME)
    ]
    nodes = [node(name, labels={zone: name[0]}) for name in ("a1", "a2", "b1")]
    running = [
        pod(f"web-{number}", labels=labels, node=name, requests={"cpu": "2"})
        for number, name in enumerate(("a1", "a1", "b1"))
    ]
    waiting = pod(labels=labels, requests={"cpu": "3"}, spec={"topologySpreadConstraints": rules})

    card = parts_of(explained(*nodes, *running, waiting))

    assert card.lacks({"Nodes": ("b1", "spread over nodes", "free cpu")}) == []
