"""Pods that wait alike: how many of them a fix helps."""

from collections.abc import Mapping
from typing import Any

from kschedx.advice.fix import Fix
from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod
from kschedx.model.api.release import Release
from tests.advice.found import progress
from tests.builders import node, pod, snapshot
from tests.builders import replay as replay_of

OWNER = {"kind": "ReplicaSet", "name": "web-1", "uid": "u", "controller": True}


def waiting(name: str, **metadata: Any) -> Pod:
    owned: Mapping[str, Any] = {"ownerReferences": [OWNER], **metadata}
    return pod(name, requests={"cpu": "2"}, metadata=owned)


def first_fix(wanted: Pod, *others: Object) -> Fix:
    """The first fix for a pod that a cordoned node with room for two rejects."""
    objects = snapshot(node("n1", unschedulable=True), wanted, *others)
    replay = replay_of(objects, Release())
    fixes = replay.explain(wanted, with_fixes=True).fixes
    assert fixes is not None
    return fixes.items[0]


def test_uncordon_comes_with_the_nodes_that_the_other_pods_need() -> None:
    fix = first_fix(waiting("a"), waiting("b"), waiting("c"))

    assert fix.message == "uncordon n1 and add one node like n1 (4 cpu, 8Gi)"
    assert (fix.trial.best_nodes, progress(fix)) == (("n1",), (1, 3, 3))
    both = first_fix(waiting("a"), waiting("b"))
    assert (both.trial.best_nodes, progress(both)) == (("n1",), (0, 2, 2))


def test_only_those_of_the_same_controller_that_wait_count() -> None:
    terminating = waiting("gone", deletionTimestamp="2026-03-10T09:00:00Z")

    assert first_fix(waiting("a"), waiting("b"), pod("bare"), terminating).trial.waiting_count == 2
    alone = first_fix(pod("bare"), waiting("a"))
    assert (progress(alone), alone.trial.other_placed_count) == ((0, 1, 1), 1)


def full(count: int, nodes: int = 1, cpu: str = "4") -> tuple[Fix, ...]:
    """The fixes for `count` waiting pods of 2 cpu, on nodes that other pods fill."""
    pods = [waiting(f"p{i:03}") for i in range(count)]
    hosts = [node(f"n{i}", allocatable={"cpu": cpu}) for i in range(nodes)]
    others = [pod(f"o{i}", node=f"n{i}", requests={"cpu": cpu}) for i in range(nodes)]
    replay = replay_of(snapshot(*hosts, *others, *pods), Release())
    fixes = replay.explain(pods[0], with_fixes=True).fixes
    assert fixes is not None
    return fixes.items


def test_many_are_counted_too() -> None:
    fix = first_fix(*(waiting(f"p{i:03}") for i in range(400)))

    assert (fix.trial.waiting_count, fix.trial.placed_count) == (400, 400)
    assert fix.message.startswith("uncordon n1 and add 199 nodes")


def test_new_nodes_are_for_all_of_them() -> None:
    assert progress(full(29)[0]) == (15, 29, 29)


def test_estimate_for_very_many_is_simulated() -> None:
    fix = full(601)[0]

    assert (progress(fix), fix.trial.is_estimate) == ((301, 601, 601), False)


def test_large_cluster_gets_the_number_of_nodes_too() -> None:
    fix = full(3, 1001)[0]

    assert progress(fix) == (2, 3, 3)
    assert "like the others" in fix.action
