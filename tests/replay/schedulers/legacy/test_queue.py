"""Who is tried next in 1.11: a deletion wakes everybody, and nobody backs off."""

from fractions import Fraction

import pytest

from kschedx.model.cluster.views.pod_view import PodView
from kschedx.replay.engine.queue import PodChangeKind, PodEvent
from kschedx.replay.schedulers.legacy.queue import LegacyQueue
from tests.builders import pod_view

NEAR_DB = {
    "affinity": {
        "podAffinity": {
            "requiredDuringSchedulingIgnoredDuringExecution": [
                {
                    "topologyKey": "zone",
                    "labelSelector": {"matchLabels": {"app": "db"}},
                    "namespaceSelector": {},
                }
            ]
        }
    }
}


def _popped(queue: LegacyQueue, now: Fraction | int = 0) -> list[str]:
    names = []
    while entries := queue.pop(now):
        names += [entry.pod.name for entry in entries]
    return names


def _failed(queue: LegacyQueue, view: PodView, now: Fraction | int) -> None:
    queue.add(view, now)
    (entry,) = queue.pop(now)
    queue.fail(entry, view, frozenset({"MatchNodeSelector"}), now)


def test_pods_are_popped_by_priority_then_by_waiting_time() -> None:
    queue = LegacyQueue()
    for name, priority, now in (("a", 0, 0), ("b", 10, 1), ("c", 0, 2), ("d", 10, 3)):
        queue.add(pod_view(name, priority=priority), now)

    assert _popped(queue, 4) == ["b", "d", "a", "c"]


def test_times_have_whole_seconds() -> None:
    queue = LegacyQueue()
    _failed(queue, pod_view("a"), Fraction(59, 10))
    queue.requeue_for_event(PodEvent(PodChangeKind.DELETED, pod_view("gone", node="n1")), 6)

    (entry,) = queue.pop(6)
    assert entry.timestamp == 5


def test_a_deletion_wakes_every_pod_whatever_rejected_it_and_at_once() -> None:
    queue = LegacyQueue()
    for name in ("a", "b"):
        _failed(queue, pod_view(name), 100)

    assert _popped(queue, 100) == []
    woken = queue.requeue_for_event(
        PodEvent(PodChangeKind.DELETED, pod_view("gone", node="n1")), 100
    )
    assert [view.name for view in woken] == ["a", "b"]
    assert _popped(queue, 100) == ["a", "b"]


@pytest.mark.parametrize(
    ("namespace", "app", "woken"),
    [
        pytest.param("default", "db", ["near"], id="a pod to be near"),
        pytest.param("default", "web", [], id="another pod"),
        pytest.param("prod", "db", [], id="namespaceSelector counts for nothing"),
    ],
)
def test_added_pod_requeues_the_pods_with_affinity_to_it(
    namespace: str, app: str, woken: list[str]
) -> None:
    queue = LegacyQueue()
    _failed(queue, pod_view("near", spec=NEAR_DB), 0)
    _failed(queue, pod_view("other"), 0)
    neighbour = pod_view("n", namespace=namespace, labels={"app": app}, node="n1")

    assert [
        view.name for view in queue.requeue_for_event(PodEvent(PodChangeKind.ADDED, neighbour), 1)
    ] == woken


def test_after_a_minute_a_pod_is_tried_without_an_event() -> None:
    queue = LegacyQueue()
    _failed(queue, pod_view("a"), 0)

    assert queue.next_event_at(1) == 90
    queue.advance(60)
    assert _popped(queue, 60) == []
    queue.advance(90)
    assert _popped(queue, 90) == ["a"]


def test_a_lost_nomination_is_no_reason_to_try_a_pod() -> None:
    queue = LegacyQueue()
    _failed(queue, pod_view("a"), 0)
    queue.requeue("default/a", 1)

    assert _popped(queue, 1) == []


def test_a_policy_can_rank_above_priority() -> None:
    queue = LegacyQueue(lambda view: int(view.name != "set"))
    queue.add(pod_view("vip", priority=1000), 0)
    queue.add(pod_view("set"), 1)

    assert _popped(queue, 2) == ["set", "vip"]
