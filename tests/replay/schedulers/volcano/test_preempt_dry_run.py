"""The victims that Volcano chooses with enableTopologyAwarePreemption."""

from __future__ import annotations

from kschedx.replay.schedulers.volcano.configuration import parse_text
from kschedx.replay.schedulers.volcano.scheduler import VolcanoScheduler
from tests.conformance.volcano import Object, cluster_of
from tests.replay.schedulers.volcano.objects import gang, node, queue

CONFIGURATION = """
actions: enqueue, preempt
tiers:
- plugins: [{name: priority}, {name: predicates}]
configurations:
- name: preempt
  arguments: {enableTopologyAwarePreemption: true, minCandidateNodesAbsolute: 9}
"""
EARLY, LATE = "2025-01-01T00:00:00Z", "2025-02-01T00:00:00Z"
URGENT_CLASS: Object = {
    "apiVersion": "scheduling.k8s.io/v1",
    "kind": "PriorityClass",
    "metadata": {"name": "urgent"},
    "value": 1000,
}


def running(name: str, on: str, *pods: tuple[str, int, str | None]) -> list[Object]:
    """A PodGroup with a pod for each (cpu, priority, start time)."""
    group, *members = gang(name, *(cpu for cpu, _, _ in pods), on=on, least=1)
    for member, (_, priority, started) in zip(members, pods, strict=True):
        member["spec"]["priority"] = priority
        member["status"]["startTime"] = started
    return [group, *members]


def evicted(needs: list[str], *objects: Object) -> list[str]:
    group, *members = gang("urgent", *needs, priority=1000)
    group["spec"]["priorityClassName"] = "urgent"
    cluster = cluster_of([queue("q"), URGENT_CLASS, group, *members, *objects])
    batch = VolcanoScheduler(parse_text(CONFIGURATION)).run_batch_session(cluster)
    return sorted(eviction.pod.removeprefix("ml/") for eviction in batch.evictions)


def test_a_pod_without_start_time_counts_as_the_latest() -> None:
    pods = *running("a", "n1", ("4", 0, None)), *running("b", "n2", ("4", 0, LATE))
    assert evicted(["4"], node("n1"), node("n2"), *pods) == ["a-worker-0"]


def test_pod_without_start_time_does_not_hide_an_older_victim_on_its_node() -> None:
    first = running("a", "n1", ("2", 0, LATE), ("2", 0, LATE))
    second = running("b", "n2", ("2", 0, None), ("2", 0, EARLY))
    assert evicted(["4"], node("n1"), node("n2"), *first, *second) == ["a-worker-0", "a-worker-1"]


def test_on_a_node_the_task_order_decides_and_not_the_start_time() -> None:
    pods = running("a", "n1", ("2", 0, LATE), ("2", 0, EARLY))
    assert evicted(["2"], node("n1"), *pods) == ["a-worker-1"]


def test_a_victim_that_is_not_needed_after_all_is_reprieved() -> None:
    pods = running("a", "n1", ("3", 2, EARLY), ("1", 1, EARLY))
    assert evicted(["3"], node("n1"), *pods) == ["a-worker-0"]


def test_fewer_victims_come_before_a_lower_sum_of_priorities() -> None:
    three = running("a", "n1", ("2", 5, EARLY), ("1", 1, EARLY), ("1", 1, EARLY))
    two = running("b", "n2", ("2", 5, EARLY), ("2", 5, EARLY))
    assert evicted(["4"], node("n1"), node("n2"), *three, *two) == ["b-worker-0", "b-worker-1"]


def test_a_node_that_needs_no_victim_is_no_candidate() -> None:
    pods = *running("a", "n1", ("4", 0, LATE)), *running("b", "n2", ("4", 0, EARLY))
    assert evicted(["2", "2"], node("n1"), node("n2"), *pods) == ["a-worker-0", "b-worker-0"]


def test_no_plugin_is_blamed_if_none_chooses_victims() -> None:
    configuration = parse_text(
        "actions: enqueue, allocate, preempt\n"
        "tiers: [{plugins: [{name: gang, enablePreemptable: false}, {name: proportion}]}]"
    )
    pods = *running("a", "n1", ("4", 0, LATE)), *gang("urgent", "4")
    cluster = cluster_of([queue("q"), node("n1"), *pods])

    (victim,) = VolcanoScheduler(configuration).search_victims("ml/urgent", cluster).victims

    assert [cause.code for cause in victim.protected_by] == ["no-plugin-allows"]
