"""The rule unschedulable."""

import pytest

from tests.gate.rules.cases import SET, TWO, Case, bare
from tests.gate.sets import (
    cluster,
    found,
    manifests,
    node,
    report,
    workload,
)

CASES: dict[str, Case] = {
    "no node is large enough": (
        TWO,
        [workload("Deployment", "x", 2, "5")],
        [
            (
                "unschedulable",
                "Deployment prod/x",
                "2 of 2 pods get no node: it fits none of 2 nodes",
            )
        ],
    ),
    "two workloads share the room": (
        TWO,
        [workload("Deployment", "x", 2, "3"), workload("Deployment", "y", 1, "3")],
        [
            (
                "can-never-roll",
                "Deployment prod/x",
                "its pods can run, but no later rollout can complete: "
                "x-ac2bcf1a52-aaaaf stays Pending, 0 of 2 nodes: 2 insufficient cpu",
            ),
            (
                "unschedulable",
                "Deployment prod/y",
                "its only pod gets no node: it fits none of 2 nodes",
            ),
        ],
    ),
    "ordered replicas wait behind the first that waits": (
        TWO,
        [workload("StatefulSet", "x", 4, "3")],
        [
            (
                "unschedulable",
                "StatefulSet prod/x",
                "2 of 4 pods get no node: it fits none of 2 nodes",
            )
        ],
    ),
    "a daemon pod without room on its node": (
        cluster(node("a"), node("b", "1")),
        [workload("DaemonSet", "x", None, "2")],
        [
            (
                "unschedulable",
                "DaemonSet prod/x",
                "its pod does not fit 1 of 2 nodes: of 2 nodes it may only use b (DaemonSet x), and it does not fit there",
            )
        ],
    ),
    "a job takes as many places as it runs at once": (
        TWO,
        [workload("Job", "x", None, "3", own={"parallelism": 3, "completions": 9})],
        [
            (
                "unschedulable",
                "Job prod/x",
                "1 of 3 pods gets no node: it fits none of 2 nodes",
            )
        ],
    ),
    "a bare pod": (
        TWO,
        [bare("x", "9")],
        [("unschedulable", "Pod prod/x", "the pod gets no node: it fits none of 2 nodes")],
    ),
    "a larger size of what is there": (
        SET,
        [workload("StatefulSet", "db", 3, "3")],
        [
            (
                "unschedulable",
                "StatefulSet prod/db",
                "1 of 3 pods gets no node: it fits none of 2 nodes",
            )
        ],
    ),
}


@pytest.mark.parametrize("name", CASES)
def test_findings(name: str) -> None:
    snapshot, parts, expected = CASES[name]

    assert found(snapshot, *parts) == expected


def test_finding_has_a_fix_and_explains_the_nodes() -> None:
    (finding,) = report(TWO, manifests(workload("Deployment", "x", 1, "5"))).findings

    assert finding.fix is not None
    assert finding.fix.message.startswith("lower container main's cpu request from 5 to 4")
    assert finding.details[0].startswith(
        "2 nodes: insufficient cpu (closest a: needs 5 cpu, 4 of 4 free"
    )
