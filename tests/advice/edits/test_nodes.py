"""Nodes that change."""

import pytest

from kschedx.advice.edits.added_nodes import AddNode
from kschedx.advice.edits.edit import FixScope
from kschedx.advice.edits.nodes import LabelNodes, RaiseMaxPods
from kschedx.model.cluster.wording.references import ObjectIdentity
from tests.builders import cluster, node, pod

ZONE, OLD = "topology.kubernetes.io/zone", "failure-domain.beta.kubernetes.io/zone"
FEW = (("a", "x"), ("b", "y"), ("c", "x"))
MANY = tuple((f"n{i}", "x") for i in range(9))

LABELS: dict[str, tuple[LabelNodes, str, str]] = {
    "a few": (
        LabelNodes(ZONE, FEW, OLD),
        f"label a, b and c {ZONE}=x or y (copied from {OLD})",
        f"kubectl label nodes a c {ZONE}=x && kubectl label nodes b {ZONE}=y",
    ),
    "many, as another label says": (
        LabelNodes(ZONE, MANY, OLD),
        f"label 9 nodes {ZONE}=x (copied from {OLD})",
        f"kubectl label nodes -l '{OLD}=x,!{ZONE}' {ZONE}=x",
    ),
}


@pytest.mark.parametrize(("edit", "message", "command"), LABELS.values(), ids=LABELS.keys())
def test_label_nodes(edit: LabelNodes, message: str, command: str) -> None:
    before = cluster(*(node(name) for name, _ in edit.values), node("other"))
    _, after = edit.apply(pod(), before)

    assert [(name, view.labels.get(ZONE)) for name, view in after.nodes.items()] == [
        *edit.values,
        ("other", None),
    ]
    assert (edit.message, edit.step(pod(), cluster()).command) == (message, command)


def test_raise_max_pods() -> None:
    edit = RaiseMaxPods("a", 3, 4)
    _, after = edit.apply(pod(), cluster(node("a", allocatable={"pods": "3"})))
    step = edit.step(pod(), cluster())

    assert after.nodes["a"].allocatable["pods"] == 4
    assert (step.target, step.command) == (ObjectIdentity("KubeletConfiguration", "", "a"), "")
    assert step.patch == ({"op": "add", "path": "/maxPods", "value": 4},)
    assert edit.message == "raise the kubelet's maxPods on a from 3 to 4"


@pytest.mark.parametrize(
    ("keys", "but"),
    [
        (["ToBeDeletedByClusterAutoscaler"], ", but without its taints"),
        (["ToBeDeletedByClusterAutoscaler", "dedicated"], ""),
        ([], ""),
    ],
)
def test_a_copy_of_a_leaving_node_is_said_to_lack_its_taints(keys: list[str], but: str) -> None:
    like = node("a", taints=[{"key": key, "effect": "NoSchedule"} for key in keys])

    assert AddNode.of(cluster(like).nodes["a"]).message == f"add one node like a (4 cpu, 8Gi){but}"


def spread(when: str) -> dict[str, object]:
    rule = {"maxSkew": 1, "topologyKey": ZONE, "whenUnsatisfiable": when}
    return {"topologySpreadConstraints": [rule]}


def apart(when: str, term: object) -> dict[str, object]:
    return {
        "affinity": {"podAntiAffinity": {f"{when}DuringSchedulingIgnoredDuringExecution": [term]}}
    }


@pytest.mark.parametrize(
    ("spec", "place"),
    [
        (spread("DoNotSchedule"), " in zone z1"),
        (spread("ScheduleAnyway"), ""),
        (apart("required", {"topologyKey": ZONE}), " in zone z1"),
        (apart("preferred", {"weight": 1, "podAffinityTerm": {"topologyKey": ZONE}}), ""),
        ({"nodeSelector": {ZONE: "z1"}}, " in zone z1"),
    ],
)
def test_new_node_gets_a_zone_only_for_a_required_rule(spec: dict[str, object], place: str) -> None:
    view = cluster(node("a", labels={ZONE: "z1"}))

    said = AddNode.of(view.nodes["a"]).describe(FixScope(view, "", pod(spec=spec)))

    assert said == f"add a node like a (4 cpu, 8Gi){place}"
