"""Which disruption budgets and nodes keep pods from being evicted.

The numbers follow from the disruption controller's: it allows as many evictions as there are
healthy pods beyond those that must stay.
"""

from __future__ import annotations

import pytest

from kschedx.findings.settings import CheckSettings
from kschedx.model.snapshot.snapshot import Snapshot
from tests.findings.sets import (
    Mentions,
    budget,
    cluster,
    document,
    existing_set,
    manifests,
    node,
    report,
    running,
    workload,
)

ROOMY = cluster(node("a", "8"), node("b", "8"))
Found = list[tuple[str, str, tuple[str, ...]]]
"""(object, message, details)"""


def drains(snapshot: Snapshot, *parts: str) -> Found:
    findings = report(snapshot, manifests(*parts)).findings
    return [(str(f.object), f.message, f.details) for f in findings if f.rule == "blocks-drain"]


NEVER_ALLOWS = "PodDisruptionBudget prod/x would never allow an eviction"
NEVER: dict[str, tuple[dict[str, int | str], str | None]] = {
    "fewer must stay than there are": ({"minAvailable": 2}, None),
    "all must stay": ({"minAvailable": 3}, "minAvailable 3"),
    "more must stay than there are": ({"minAvailable": 4}, "minAvailable 4"),
    "a percentage is rounded up": ({"minAvailable": "67%"}, "minAvailable 67%"),
    "a percentage leaves one": ({"minAvailable": "66%"}, None),
    "one may be missing": ({"maxUnavailable": 1}, None),
    "none may be missing": ({"maxUnavailable": 0}, "maxUnavailable 0"),
    "a percentage of missing pods is rounded up": ({"maxUnavailable": "1%"}, None),
}


@pytest.mark.parametrize("case", NEVER)
def test_a_budget_that_never_allows_an_eviction(case: str) -> None:
    rule, shown = NEVER[case]
    message = f"{NEVER_ALLOWS}: it has {shown}, and covers 3 pods of Deployment prod/x"
    expected = [("PodDisruptionBudget prod/x", message, ())] if shown else []

    web = workload("Deployment", "x", 3, "1")

    assert drains(ROOMY, web, budget("x", "x", **rule)) == expected


def test_a_budget_counts_the_pods_of_all_workloads() -> None:
    """One of the workloads is not in the manifests."""
    labels = {"template": {"metadata": {"labels": {"app": "x"}}, "spec": {"containers": []}}}
    there = cluster(
        node("a", "8"),
        node("b", "8"),
        workload("ReplicaSet", "y", 2, "1", workload_spec=labels),
        *(running(f"y-{n}", "1", n, ("ReplicaSet", "y"), labels={"app": "x"}) for n in "ab"),
    )
    web = workload("Deployment", "x", 1, "1")

    assert drains(there, web, budget("x", "x", minAvailable=2)) == []
    assert drains(there, web, budget("x", "x", minAvailable=3)) == [
        (
            "PodDisruptionBudget prod/x",
            f"{NEVER_ALLOWS}: it has minAvailable 3, and covers 3 pods of "
            "Deployment prod/x and ReplicaSet prod/y",
            (),
        )
    ]


def test_budgets_do_not_count_the_pods_of_jobs_and_daemon_sets() -> None:
    strict = budget("x", "x", minAvailable=1)

    assert drains(ROOMY, workload("Job", "x", None, "1"), strict) == []
    assert drains(ROOMY, workload("DaemonSet", "x", None, "1"), strict) == []


THERE = (node("a"), node("b"), existing_set("db", "1", "a", "b"))
EXISTING: dict[str, tuple[tuple[str, ...], bool]] = {
    "a workload that stays as it is": ((workload("StatefulSet", "db", 2, "1"),), False),
    "a workload that grows": ((workload("StatefulSet", "db", 3, "1"),), True),
    "a workload that shrinks": ((workload("StatefulSet", "db", 1, "1"),), True),
    "a workload that the budget does not cover": ((workload("Deployment", "x", 1, "1"),), False),
}


@pytest.mark.parametrize("case", EXISTING)
def test_an_existing_budget_is_reported_if_its_workload_changes(case: str) -> None:
    parts, reported = EXISTING[case]
    there = cluster(*THERE, budget("strict", "db", maxUnavailable=0))

    objects = [name for name, *_ in drains(there, *parts)]

    assert objects == (["StatefulSet prod/db"] if reported else [])


def on(name: str) -> dict[str, object]:
    return {"nodeSelector": {"kubernetes.io/hostname": name}}


def test_a_node_whose_pods_fit_no_other_cannot_be_drained() -> None:
    """b has room for 1 of the 3 pods on a. The second one waits, and the budget keeps the third."""
    small = cluster(node("a"), node("b", "1"))
    web = workload("Deployment", "x", 3, "1")

    assert drains(small, web, budget("x", "x", maxUnavailable=1)) == [
        (
            "PodDisruptionBudget prod/x",
            Mentions("drain of a:", "stays Pending"),
            Mentions("a: 1 of 3 pods", "needs 2 Ready pods and has 2", "1 insufficient cpu"),
        )
    ]
    assert drains(small, web, budget("x", "x", maxUnavailable=2)) == []


def test_each_node_that_cannot_be_drained_is_listed() -> None:
    """2 pods of 3 cpu on each node: none fits the other one."""
    full = cluster(node("a", "6"), node("b", "6"))
    web = workload("Deployment", "x", 4, "3")

    assert drains(full, web, budget("x", "x", minAvailable=3)) == [
        (
            "PodDisruptionBudget prod/x",
            Mentions("drain of b and a:", "stays Pending"),
            Mentions("a: 1 of 2 pods", "b: 1 of 2 pods", "needs 3 Ready pods and has 3"),
        )
    ]


def test_a_rollout_moves_pods_before_a_drain() -> None:
    """Where the pods of a changed workload will be is not known."""
    there = cluster(node("a"), existing_set("db", "1", "a", "a", "a"))
    changed = workload("StatefulSet", "db", 3, "1", image="app:2")

    assert drains(there, changed, budget("db", "db", maxUnavailable=1)) == []


def test_a_bare_pod_has_no_successor() -> None:
    labels = {"app": "x"}
    bare = [
        document(
            "v1",
            "Pod",
            {"name": name, "namespace": "prod", "labels": labels},
            spec={"containers": [{"name": "c", "image": "app"}], **on("a")},
        )
        for name in ("x", "y")
    ]

    assert drains(ROOMY, *bare, budget("x", "x", minAvailable=1)) == [
        (
            "PodDisruptionBudget prod/x",
            Mentions("drain of a:", "minAvailable 1 for 1 pod", "never allows"),
            Mentions("a: 1 of 2 pods", "needs 1 Ready pod and has 1"),
        )
    ]


def losses(snapshot: Snapshot, *parts: str) -> Found:
    findings = report(snapshot, manifests(*parts), CheckSettings(node_loss=True)).findings
    rule = "cannot-lose-a-node"
    return [(str(f.object), f.message, f.notes) for f in findings if f.rule == rule]


HIGH = document("scheduling.k8s.io/v1", "PriorityClass", {"name": "high"}, value=9)
LOSSES: dict[str, tuple[Snapshot, list[str], Found]] = {
    "the others have room": (ROOMY, [workload("Deployment", "x", 4, "2")], []),
    "the worst node is named": (
        cluster(node("a", "6"), node("b", "3")),
        [workload("Deployment", "x", 3, "3")],
        [
            (
                "Deployment prod/x",
                "Deployment prod/x could not replace its pods if a were lost: "
                "2 of 2 pods there fit no other node",
                (Mentions("any of 2 nodes"),),
            )
        ],
    ),
    "some fit": (
        cluster(node("a"), node("b", "2"), existing_set("db", "2", "a", "a")),
        [workload("StatefulSet", "db", 2, "2")],
        [
            (
                "StatefulSet prod/db",
                "StatefulSet prod/db could not replace its pods if a were lost: "
                "1 of 2 pods there fits no other node",
                (),
            )
        ],
    ),
    "a pod of a higher priority is placed first": (
        cluster(
            node("a"),
            node("b", "2"),
            existing_set("db", "2", "a"),
            HIGH,
            workload("ReplicaSet", "other", 1, "2", priorityClassName="high"),
            running("other", "2", "a", ("ReplicaSet", "other"), labels={"app": "other"}),
        ),
        [workload("StatefulSet", "db", 1, "2")],
        [
            (
                "StatefulSet prod/db",
                "StatefulSet prod/db could not replace its pods if a were lost: "
                "its only pod there fits no other node",
                (),
            )
        ],
    ),
    "nobody recreates a bare pod": (
        cluster(
            node("a"), node("b", "2"), existing_set("db", "2", "a"), running("alone", "2", "a")
        ),
        [workload("StatefulSet", "db", 1, "2")],
        [],
    ),
    "its only pod": (
        cluster(node("a"), node("b", "1")),
        [workload("Deployment", "x", 1, "2")],
        [
            (
                "Deployment prod/x",
                "Deployment prod/x could not replace its pods if a were lost: "
                "its only pod there fits no other node",
                (),
            )
        ],
    ),
    "nobody knows where another scheduler places them": (
        cluster(node("a"), node("b"), existing_set("db", "2", "a", schedulerName="volcano")),
        [workload("StatefulSet", "db", 1, "2", schedulerName="volcano")],
        [],
    ),
    "pods of a DaemonSet are not placed again": (
        cluster(node("a"), node("b")),
        [workload("DaemonSet", "x", None, "3")],
        [],
    ),
    "a pod that may preempt finds a place": (
        cluster(
            node("a"),
            node("b"),
            HIGH,
            running("low", "3", "b"),
        ),
        [workload("Deployment", "x", 1, "3", priorityClassName="high")],
        [],
    ),
}


@pytest.mark.parametrize("case", LOSSES)
def test_the_loss_of_a_node(case: str) -> None:
    snapshot, parts, expected = LOSSES[case]

    assert losses(snapshot, *parts) == expected
