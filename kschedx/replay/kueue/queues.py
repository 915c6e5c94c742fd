"""The state of Workloads and ClusterQueues, which changes during a replay.

Upstream: kueue pkg/cache/queue/cluster_queue.go (v0.19.2).
"""

from __future__ import annotations

from bisect import insort
from collections.abc import Callable, Hashable, Iterable, Mapping
from typing import Any, TypeVar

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

T = TypeVar("T")
Starts = Mapping[tuple[int, str], int]
"""The index of the flavor at which a search starts, by pod set and resource, if it is not 0."""


class Applicant:
    """A Workload that waits for quota or holds it. Times are seconds since the epoch."""

    def __init__(self, workload: KueueWorkload, created: float) -> None:
        self.workload = workload
        self.key = workload.key
        self.priority = workload.spec.priority
        self.created = self.queued = created
        self.queue: ClusterQueueState | None = None
        self.barred: QueueObstacle | None = None
        """What keeps it from being tried at all, once it has no quota."""
        self.namespace_matches = True
        self.demands: tuple[PodDemand, ...] = ()
        self.wanted: tuple[PodSetQuota, ...] = ()
        self.shape: Hashable = None
        self.parked = False
        self.twin = ""
        self.behind = ""
        self.starts: Starts = {}
        self.tried_at = 0, 0
        """The cycle of its last try, and the generation that its queue had then."""
        self.last_try: AdmissionTry | None = None
        self.victims: dict[str, KueueWorkload] = {}
        self.held: tuple[PodSetQuota, ...] | None = None
        self.usage: dict[Slot, int] = {}
        self.reserved_at = 0.0
        self.checks: tuple[str, ...] = ()
        self.eviction: WorkloadEviction | None = None

    def order(self) -> tuple[int, float, str, str]:
        return -self.priority, self.queued, self.workload.metadata.uid, self.key

    def victim_order(self) -> tuple[bool, int, float, str, str]:
        uid = self.workload.metadata.uid
        return self.eviction is None, self.priority, -self.reserved_at, uid, self.key


class ClusterQueueState(QuotaNode):
    """A ClusterQueue with the Workloads that wait in it and those that hold its quota."""

    tree: CohortTree

    def __init__(self, item: ClusterQueue, inactive: tuple[Inactivity, ...]) -> None:
        super().__init__(item.name, item.spec)
        self.item = item
        self.spec = item.spec
        self.inactive = inactive
        self.strict = item.spec.queueing_strategy == "StrictFIFO"
        groups = reversed(item.spec.resource_groups)
        self.groups = {name: group for group in groups for name in group.covered_resources}
        self.holders: list[Applicant] = []
        self.line: list[Applicant] = []
        self.preemptor: Applicant | None = None
        """The Workload that has evicted others, and goes first until it is admitted."""
        self.generation = 0
        """Rises when one of its Workloads is admitted, is evicted or gives its quota back."""
        self._first = 0
        self._unfit: dict[Hashable, str] = {}
        self._twins: dict[Hashable, list[Applicant]] = {}

    @property
    def nested(self) -> bool:
        """Whether its cohort has a parent. Any change of its usage then wakes the whole tree."""
        return self.parent is not None and self.parent.parent is not None

    def enqueue(self, applicant: Applicant) -> None:
        insort(self.line, applicant, key=Applicant.order)
        self._twins.setdefault(applicant.shape, []).append(applicant)
        applicant.twin = self._unfit.get(applicant.shape, "")
        self._first = 0
        applicant.parked = bool(applicant.barred or applicant.twin)

    def dequeue(self, applicant: Applicant) -> None:
        self.line.remove(applicant)
        self._twins[applicant.shape].remove(applicant)
        if self.preemptor is applicant:
            self.preemptor = None

    def head(self) -> Applicant | None:
        if self.preemptor and not self.preemptor.parked:
            return self.preemptor
        while self._first < len(self.line) and self.line[self._first].parked:
            self._first += 1
        return self.line[self._first] if self._first < len(self.line) else None

    def park(self, applicant: Applicant, *, with_twins: bool) -> None:
        """Set a Workload aside until quota is given back."""
        applicant.parked = True
        if with_twins:
            self._unfit[applicant.shape] = applicant.key
            for twin in self._twins[applicant.shape]:
                if not twin.parked:
                    twin.parked, twin.twin = True, applicant.key

    def wake(self) -> bool:
        """Bring parked Workloads back, and return whether there were any."""
        woken = [
            applicant
            for applicant in self.line
            if applicant.parked and applicant.namespace_matches and not applicant.barred
        ]
        for entry in woken:
            entry.parked = False
            entry.twin = ""
        self._unfit = {}
        self._first = 0
        return bool(woken)

    def hold(self, applicant: Applicant, pod_sets: tuple[PodSetQuota, ...], since: float) -> None:
        applicant.held, applicant.usage, applicant.reserved_at = pod_sets, usage_of(pod_sets), since
        self.holders.append(applicant)
        self.add(applicant.usage)
        self.changed()

    def release(self, applicant: Applicant) -> None:
        self.holders.remove(applicant)
        self.add(applicant.usage, -1)
        self.changed()

    def changed(self) -> None:
        self.generation += 1
        self.tree.changed()

    def checks_for(self, pod_sets: Iterable[PodSetQuota]) -> tuple[str, ...]:
        flavors = {flavor for quota in pod_sets for flavor in quota.flavors.values()}
        rules = self.spec.admission_checks_strategy.admission_checks
        return tuple(sorted({r.name for r in rules if flavors & set(r.on_flavors or flavors)}))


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
        self.wakes = False
        """Whether Kueue brings the parked Workloads back once its cycles have come to rest."""
        self.reconciles = False
        """Whether Kueue then also reconciles a cohort, which raises every queue's generation."""
        self.cycles = 0
        self._known: dict[Hashable, Any] = {}

    def remember(self, key: Hashable, compute: Callable[[], T]) -> T:
        """Return the result of `compute`, cached until a Workload gets or loses quota."""
        if key not in self._known:
            self._known[key] = compute()
        return self._known[key]  # type: ignore[no-any-return]

    def changed(self) -> None:
        self._known.clear()


def usage_of(pod_sets: Iterable[PodSetQuota]) -> dict[Slot, int]:
    """Sum the requests of pod sets by flavor and resource."""
    usage: dict[Slot, int] = {}
    for quota in pod_sets:
        for resource, flavor in quota.flavors.items():
            slot = slot_of(flavor, resource)
            usage[slot] = usage.get(slot, 0) + quota.requests.get(resource, 0)
    return usage
