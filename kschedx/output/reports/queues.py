"""The report of `kschedx queues`, which shows how batch queues share the cluster.

It covers two products. `QueueRow` and `QueueResource` describe the queues of Volcano, with their
fair shares and PodGroups. `ClusterQueueRow` and `FlavorQuota` describe the ClusterQueues of Kueue,
with their quotas. The fields and `@published` properties appear in JSON.
"""

from collections.abc import Mapping
from typing import Self

from kschedx.base.record import Record
from kschedx.base.words import format_count, inflect
from kschedx.model.api.quantity import show_amount
from kschedx.output.markers import published
from kschedx.output.reports.report import Report
from kschedx.replay.engine.batch import QueueState

_PODS = "pods"
"""The resource that counts pods. The report leaves it out of a queue's resources."""


class QueueResource(Record):
    """A queue's share, usage and limits for one resource.

    Amounts are in millicores for cpu, in bytes for memory, and in whole units for other resources.
    """

    allocated: int
    """The amount requested by the queue's pods that have a node."""
    requested: int
    """The total amount that the queue's pods request, counting both scheduled and pending pods."""
    deserved: int | None = None
    """The amount that the queue is entitled to; null if the scheduler does not compute one."""
    capability: int | None = None
    """The upper limit in the queue's `spec.capability`; null if it sets none for this resource."""
    at_most: int | None = None
    """The largest amount that the queue can ever get.

    This is the cluster's total minus the amounts guaranteed to other queues. It is never more than
    the queue's `capability`.
    """
    may_take: int | None = None
    """The additional amount that the queue's pods may get now; null if there is no limit."""

    def cells(self, resource: str) -> tuple[str, ...]:
        """Return what the queue deserves, has, requests and can get at most, for a table."""
        amounts = self.deserved, self.allocated, self.requested, self.at_most
        return tuple("" if amount is None else show_amount(resource, amount) for amount in amounts)


def _queue_resource(queue: QueueState, resource: str) -> QueueResource:
    """Collect the queue's amounts of one resource."""
    allocated = queue.allocated.get(resource, 0)
    limit = queue.limit.get(resource)
    return QueueResource(
        allocated=allocated,
        requested=queue.request.get(resource, 0),
        deserved=None if queue.deserved is None else queue.deserved.get(resource, 0),
        capability=(queue.capability or {}).get(resource),
        at_most=queue.hard_limit.get(resource),
        may_take=None if limit is None else max(0, limit - allocated),
    )


class QueueRow(Record):
    """The settings, resource usage and PodGroups of one queue."""

    name: str
    state: str
    """The queue's state, which is Open, Closed, Closing or Unknown."""
    weight: int
    priority: int
    reclaimable: bool
    """Whether other queues may reclaim what this queue uses beyond its share."""
    resources: Mapping[str, QueueResource]
    """The queue's amounts, by resource name."""
    running: int
    """Number of PodGroups that have started."""
    waiting: int
    """Number of PodGroups in the phase `Inqueue`: admitted to the queue, but not started yet."""
    pending: int
    """Number of PodGroups that have not been admitted yet."""
    phases: Mapping[str, int]
    """Number of PodGroups in each phase."""

    @classmethod
    def of(cls, queue: QueueState) -> Self:
        """Build the row from a queue's state in a scheduling session."""
        resource_names: set[str] = set()
        for amounts in (
            queue.allocated,
            queue.request,
            queue.deserved or {},
            queue.capability or {},
        ):
            resource_names.update(name for name in amounts if amounts[name])
        resource_names.discard(_PODS)
        phases = dict(sorted(queue.group_count_by_phase.items()))
        return cls(
            name=queue.name,
            state=queue.state,
            weight=queue.weight,
            priority=queue.priority,
            reclaimable=queue.reclaimable,
            resources={name: _queue_resource(queue, name) for name in sorted(resource_names)},
            # "Unknown" is Volcano's phase for a PodGroup that runs only in part.
            running=phases.get("Running", 0) + phases.get("Unknown", 0),
            waiting=phases.get("Inqueue", 0),
            # "" counts the PodGroups that have no phase yet.
            pending=phases.get("Pending", 0) + phases.get("", 0),
            phases=phases,
        )


class FlavorQuota(Record):
    """The quota of a ClusterQueue for one resource in one flavor. Cpu is in millicores."""

    flavor: str
    resource: str
    nominal: int
    used: int
    borrowed: int
    """The part of `used` that is above the nominal quota."""
    free: int
    """The amount that a workload could get now, with borrowing."""
    at_most: int
    """The amount that a workload could get if the whole cohort were idle."""


class ClusterQueueRow(Record):
    """The quota, the usage and the Workloads of one ClusterQueue of Kueue."""

    name: str
    cohort: str
    local_queues: tuple[str, ...]
    """The LocalQueues that point to this ClusterQueue, as "namespace/name"."""
    inactive: tuple[str, ...]
    """The reasons why the ClusterQueue admits nothing, such as "is stopped"; empty if active."""
    quotas: tuple[FlavorQuota, ...]
    admitted: int
    """Number of Workloads that have quota, or that Kueue would give quota now."""
    waiting: int
    weighted_share: int | None
    """The ClusterQueue's share under fair sharing; null without fair sharing."""


class QueuesReport(Report, kw_only=True):
    """The queues of the cluster."""

    queues: tuple[QueueRow, ...]
    """The queues of Volcano, sorted by name."""
    cluster_queues: tuple[ClusterQueueRow, ...] = ()
    """The ClusterQueues of Kueue, sorted by cohort and name."""
    notes: tuple[str, ...] = ()

    @published
    def message(self) -> str:
        """The answer, in one sentence for Volcano and one for Kueue."""
        sentences = []
        if self.queues:
            sentences.append(self._volcano_sentence)
        if self.cluster_queues:
            sentences.append(self._kueue_sentence)
        return " ".join(sentences) or "The cluster has no queues."

    @property
    def _kueue_sentence(self) -> str:
        admitted = sum(queue.admitted for queue in self.cluster_queues)
        waiting = sum(queue.waiting for queue in self.cluster_queues)
        return (
            f"Kueue has {format_count(len(self.cluster_queues), 'ClusterQueue')}: "
            f"{format_count(admitted, 'Workload')} {inflect(admitted, 'has', 'have')} quota, "
            f"and {waiting} {inflect(waiting, 'waits', 'wait')}."
        )

    @property
    def _volcano_sentence(self) -> str:
        running = sum(queue.running for queue in self.queues)
        waiting = sum(queue.waiting + queue.pending for queue in self.queues)
        return (
            f"Volcano has {format_count(len(self.queues), 'queue')}: "
            f"{format_count(running, 'PodGroup')} {inflect(running, 'runs', 'run')}, "
            f"and {waiting} {inflect(waiting, 'waits', 'wait')}."
        )
