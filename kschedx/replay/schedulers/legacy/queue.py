"""The scheduling queue of kube-scheduler 1.11, for simulations of rollouts and drains.

The queue decides when a Pending pod is tried again, and so which pod gets the room that a deleted
pod leaves. In 1.11 it has no back-off, and every deletion makes it retry all waiting pods.

Upstream: pkg/scheduler/core/scheduling_queue.go, pkg/scheduler/factory/factory.go (v1.11.10).
Differences: an attempt takes no time, so that no event arrives during one.
"""

import math
from collections.abc import Collection, Iterable
from typing import ClassVar

from kschedx.model.cluster.views.pod_view import PodView
from kschedx.replay.engine.queue import NodeEvent, PodChangeKind, PodEvent, QueuedPod, Seconds
from kschedx.replay.schedulers.legacy.predicates.match_inter_pod_affinity import term_selects_pod
from kschedx.replay.schedulers.shared.priority_queue import PriorityQueue


class LegacyQueue(PriorityQueue):
    """The queue of one simulated kube-scheduler 1.11.

    It is mutable and belongs to one simulation.

    Pods of equal priority are ordered by their timestamps, which have whole seconds.
    """

    flush_after_seconds: ClassVar[int] = 60

    def add(self, pod: PodView, now: Seconds, *, held: bool = False) -> None:
        super().add(pod, math.floor(now), held=held)

    def fail(
        self, entry: QueuedPod, pod: PodView, rejected_by: frozenset[str], now: Seconds
    ) -> None:
        super().fail(entry, pod, rejected_by, math.floor(now))

    def _requeued_by(
        self, event: PodEvent | NodeEvent, entries: Collection[QueuedPod]
    ) -> Iterable[QueuedPod]:
        """Return the unschedulable pods that are retried because of the event.

        After a node event or a pod deletion, all are retried. After a pod is bound, only the pods
        with a required affinity for that pod are retried.
        Upstream: MoveAllToActiveQueue, AssignedPodAdded.
        """
        if isinstance(event, NodeEvent) or event.change is PodChangeKind.DELETED:
            return entries
        return (entry for entry in entries if _has_required_affinity_for(entry.pod, event.pod))

    def requeue(self, key: str, now: Seconds) -> None:
        """Do nothing, because kube-scheduler 1.11 does not retry a pod after a status change.

        Upstream: isPodUpdated.
        """


def _has_required_affinity_for(pod: PodView, other: PodView) -> bool:
    return any(term_selects_pod(term, pod.namespace, other) for term in pod.affinity.required)
