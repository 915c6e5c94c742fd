"""A cordoned control-plane node is the subject of an answer only if the pod asks for it."""

from typing import Any

import pytest

from kschedx.advice.edits.added_nodes import AddNode
from tests.builders import node, pod
from tests.diagnosis.diagnoses.answers import ROLE, answer

ARCH, HOST = "kubernetes.io/arch", "kubernetes.io/hostname"
OWN = {ARCH: "amd64", "edge": "yes"}
MASTER = node("cp", labels={ROLE: "", **OWN}, unschedulable=True)
WORKER = node("w1", labels={ARCH: "arm64", "pool": "a"})


def requiring(key: str, operator: str, *values: str) -> Any:
    term = {"matchExpressions": [{"key": key, "operator": operator, "values": values}]}
    required = {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": [term]}}
    return pod(spec={"affinity": {"nodeAffinity": required}})


@pytest.mark.parametrize("master", [MASTER, node("master-0", unschedulable=True)])
def test_tainted_workers_decide_and_the_toleration_comes_first(master: Any) -> None:
    worker = node("w1", taints=[{"key": "critical", "effect": "NoSchedule"}])
    found = answer(master, worker, pod())

    assert found.fixes is not None
    assert (found.diagnosis.code, found.fixes.items[0].codes) == (
        "all-tainted",
        ("add-toleration",),
    )
    assert found.funnel[-1].nodes == ("w1",)
    edits = [edit for fix in found.fixes.items for edit in fix.edits]
    assert {edit.copied_node for edit in edits if isinstance(edit, AddNode)} == {"w1"}


@pytest.mark.parametrize("taints", [[], [{"key": ROLE, "effect": "NoSchedule"}]])
@pytest.mark.parametrize("rule", [("pool", "NotIn", "a"), (ARCH, "In", "amd64")])
def test_an_affinity_that_excludes_the_workers_decides(rule: Any, taints: Any) -> None:
    master = node("cp", labels={ROLE: "", **OWN}, unschedulable=True, taints=taints)
    found = answer(master, WORKER, requiring(*rule))

    assert found.fixes is not None
    assert found.diagnosis.code == "no-matching-node"
    assert "uncordon" not in found.fixes.items[0].codes


@pytest.mark.parametrize("rule", [("edge", "Exists"), ("edge", "In", "yes"), (HOST, "In", "cp")])
def test_a_label_that_only_the_control_plane_has_selects_it(rule: Any) -> None:
    found = answer(MASTER, WORKER, requiring(*rule))

    assert found.fixes is not None
    assert (found.diagnosis.code, found.fixes.items[0].codes) == ("cordoned-nodes", ("uncordon",))


def test_hardware_that_only_the_control_plane_has_selects_it() -> None:
    gpu = {"nvidia.com/gpu": "1"}
    found = answer(
        node("cp", labels={ROLE: ""}, allocatable=gpu, unschedulable=True),
        WORKER,
        pod(requests=gpu),
    )

    assert found.diagnosis.code == "cordoned-nodes"
