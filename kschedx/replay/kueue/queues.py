"""The state of Kueue's Workloads and ClusterQueues, which changes while its scheduler is replayed.

Each ClusterQueue has a line of waiting Workloads, and the scheduler tries the first one, the
"head". A Workload that does not fit may be "parked", which Kueue calls inadmissible: it is skipped
until quota is given back. "Twins" are Workloads with the same priority and the same pods. If one of
them does not fit, Kueue parks the others without trying them.

Upstream: kueue pkg/cache/queue/cluster_queue.go (v0.19.2).
"""

from __future__ import annotations

from bisect import insort
from collections.abc import Callable, Hashable, Iterable, Mapping
from typing import Any

from kschedx.model.api.kueue import ClusterQueue, KueueSettings, KueueWorkload, ResourceFlavorSpec
from kschedx.replay.kueue.quota import QuotaNode, slot_of
from kschedx.replay.kueue.requests import PodDemand
from kschedx.replay.kueue.results import (
    AdmissionTry,
    Inactivity,
    PodSetQuota,
    QueueObstacle,
    Slot,
    WorkloadEviction,
)

FlavorStarts = Mapping[tuple[int, str], int]
"""The index of the flavor at which to continue a search, by pod set index and resource.

A search without an entry starts at the first flavor.
"""


class Applicant:
    """A Workload that waits for quota or holds it. Times are seconds since the epoch."""

    def __init__(self, workload: KueueWorkload, created: float) -> None:
        self.workload = workload
        self.key = workload.key
        self.priority = workload.spec.priority
        self.created = created
        self.queued_at = created
        """The time by which the queue orders it: that of its creation, or of some evictions."""
        self.queue: ClusterQueueState | None = None

        # What the Workload asks for.
        self.demands: tuple[PodDemand, ...] = ()
        """For each pod set, what one of its pods requests."""
        self.wanted_pod_sets: tuple[PodSetQuota, ...] = ()
        """For each pod set, what all of its pods request together."""
        self.shape: Hashable = None
        """A key that is equal for twins."""

        # The Workload's state while it waits.
        self.barred_by: QueueObstacle | None = None
        """What keeps the Workload from being tried at all, such as a stopped queue."""
        self.namespace_matches = True
        """Whether the namespaceSelector of its ClusterQueue matches the Workload's namespace."""
        self.parked = False
        self.twin = ""
        """The key of the twin that did not fit, if the Workload is parked for that reason."""
        self.blocking_workload_key = ""
        """The key of the head of another queue that has taken the quota or the victims first."""
        self.starts: FlavorStarts = {}
        self.tried_at = 0, 0
        """The cycle of the last try, and the generation that the queue had then."""
        self.last_try: AdmissionTry | None = None
        self.victims: dict[str, KueueWorkload] = {}
        """The Workloads that it has evicted and that still hold their quota, by key."""

        # The Workload's state while it holds quota.
        self.held_pod_sets: tuple[PodSetQuota, ...] | None = None
        """The quota and the flavors of each pod set; None while the Workload waits."""
        self.usage: dict[Slot, int] = {}
        """The sum of `held_pod_sets`, by flavor and resource."""
        self.reserved_at = 0.0
        self.admission_checks: tuple[str, ...] = ()
        """The admission checks that apply to the Workload; empty if it waits for none."""
        self.eviction: WorkloadEviction | None = None
        """Why the Workload is evicted. This stays set until it gets quota again."""

    def queue_order(self) -> tuple[int, float, str, str]:
        """Return the sort key within a queue: the highest priority first, then the oldest."""
        return -self.priority, self.queued_at, self.workload.metadata.uid, self.key

    def victim_order(self) -> tuple[bool, int, float, str, str]:
        """Return the sort key among the candidates for preemption.

        Workloads that are already evicted come first, then those with the lowest priority, then
        those that got their quota last.
        """
        uid = self.workload.metadata.uid
        return self.eviction is None, self.priority, -self.reserved_at, uid, self.key


class ClusterQueueState(QuotaNode):
    """A ClusterQueue with the Workloads that wait in it and those that hold its quota."""

    cohort_tree: CohortTree

    def __init__(self, item: ClusterQueue, inactive: tuple[Inactivity, ...]) -> None:
        super().__init__(item.name, item.spec)
        self.item = item
        self.spec = item.spec
        self.inactive_reasons = inactive
        """The reasons why the queue admits nothing; empty if it is active."""
        self.is_strict_fifo = item.spec.queueing_strategy == "StrictFIFO"
        # Reversed, so that the first group wins if several groups cover a resource.
        groups = reversed(item.spec.resource_groups)
        self.groups = {name: group for group in groups for name in group.covered_resources}
        """The resource group that covers each resource."""
        self.holders: list[Applicant] = []
        """The Workloads that hold quota of this queue."""
        self.line: list[Applicant] = []
        """The waiting Workloads in Kueue's order, including the parked ones."""
        self.preemptor: Applicant | None = None
        """The Workload that has evicted others, and goes first until it is admitted."""
        self.generation = 0
        """A counter that rises when a Workload here is admitted, is evicted or gives quota back."""
        self._head_index = 0
        """Where in `line` to look for the head. All Workloads before this index are parked."""
        self._unfit_by_shape: dict[Hashable, str] = {}
        """For each shape that did not fit, the key of the Workload that was tried."""
        self._waiting_by_shape: dict[Hashable, list[Applicant]] = {}

    @property
    def is_in_nested_cohort(self) -> bool:
        """Whether the queue's cohort has a parent cohort.

        If so, any change of the queue's usage makes Kueue retry the parked Workloads of the whole
        tree.
        """
        return self.parent is not None and self.parent.parent is not None

    def enqueue(self, applicant: Applicant) -> None:
        """Put a Workload in the line. It is parked if it is barred or if a twin did not fit."""
        insort(self.line, applicant, key=Applicant.queue_order)
        self._waiting_by_shape.setdefault(applicant.shape, []).append(applicant)
        applicant.twin = self._unfit_by_shape.get(applicant.shape, "")
        self._head_index = 0
        applicant.parked = bool(applicant.barred_by or applicant.twin)

    def dequeue(self, applicant: Applicant) -> None:
        self.line.remove(applicant)
        self._waiting_by_shape[applicant.shape].remove(applicant)
        if self.preemptor is applicant:
            self.preemptor = None

    def head(self) -> Applicant | None:
        """Return the Workload to try next; None if all are parked or the queue is empty."""
        if self.preemptor and not self.preemptor.parked:
            return self.preemptor
        while self._head_index < len(self.line) and self.line[self._head_index].parked:
            self._head_index += 1
        return self.line[self._head_index] if self._head_index < len(self.line) else None

    def park(self, applicant: Applicant, *, with_twins: bool) -> None:
        """Skip a Workload until quota is given back, and also its twins if `with_twins`."""
        applicant.parked = True
        if with_twins:
            self._unfit_by_shape[applicant.shape] = applicant.key
            for twin in self._waiting_by_shape[applicant.shape]:
                if not twin.parked:
                    twin.parked = True
                    twin.twin = applicant.key

    def wake(self) -> bool:
        """Unpark the Workloads that more quota could help, and return whether there were any."""
        woken = [
            applicant
            for applicant in self.line
            if applicant.parked and applicant.namespace_matches and not applicant.barred_by
        ]
        for applicant in woken:
            applicant.parked = False
            applicant.twin = ""
        self._unfit_by_shape = {}
        self._head_index = 0
        return bool(woken)

    def reserve_quota(
        self, applicant: Applicant, pod_sets: tuple[PodSetQuota, ...], since: float
    ) -> None:
        """Give a Workload the quota of `pod_sets`, as reserved at the time `since`."""
        applicant.held_pod_sets = pod_sets
        applicant.usage = usage_of(pod_sets)
        applicant.reserved_at = since
        self.holders.append(applicant)
        self.add_usage(applicant.usage)
        self.mark_changed()

    def release(self, applicant: Applicant) -> None:
        """Take back the quota that a Workload holds."""
        self.holders.remove(applicant)
        self.add_usage(applicant.usage, -1)
        self.mark_changed()

    def mark_changed(self) -> None:
        """Record that the queue's holders have changed, which outdates earlier searches."""
        self.generation += 1
        self.cohort_tree.clear_cache()

    def checks_for(self, pod_sets: Iterable[PodSetQuota]) -> tuple[str, ...]:
        """Return the sorted names of the admission checks that apply to the pod sets' flavors."""
        flavors = {flavor for quota in pod_sets for flavor in quota.flavors.values()}
        names = set()
        for rule in self.spec.admission_checks_strategy.admission_checks:
            # A rule without `onFlavors` applies to every flavor.
            if flavors.intersection(rule.on_flavors or flavors):
                names.add(rule.name)
        return tuple(sorted(names))


class CohortTree:
    """The ClusterQueues below one root cohort, or one queue without a cohort.

    No tree affects another, so each is replayed alone.
    """

    def __init__(
        self, root: QuotaNode, settings: KueueSettings, flavors: Mapping[str, ResourceFlavorSpec]
    ) -> None:
        self.root = root
        self.settings = settings
        self.flavors = flavors
        self.queues: list[ClusterQueueState] = []
        """The active queues."""
        self.needs_wake = False
        """Whether to unpark the tree's Workloads once the current cycles have come to rest."""
        self.needs_reconcile = False
        """Whether Kueue will reconcile a cohort, which unparks and raises every generation."""
        self.cycles = 0
        """The number of scheduling cycles that have run."""
        self._cache: dict[Hashable, Any] = {}

    def cached[T](self, key: Hashable, compute: Callable[[], T]) -> T:
        """Return the result of `compute`, cached under `key` until `clear_cache` is called."""
        if key not in self._cache:
            self._cache[key] = compute()
        return self._cache[key]  # type: ignore[no-any-return]

    def clear_cache(self) -> None:
        """Clear the cache, because a Workload was admitted, was evicted or gave quota back."""
        self._cache.clear()


def usage_of(pod_sets: Iterable[PodSetQuota]) -> dict[Slot, int]:
    """Sum the requests of pod sets by flavor and resource."""
    usage: dict[Slot, int] = {}
    for quota in pod_sets:
        for resource, flavor in quota.flavors.items():
            slot = slot_of(flavor, resource)
            usage[slot] = usage.get(slot, 0) + quota.requests.get(resource, 0)
    return usage
