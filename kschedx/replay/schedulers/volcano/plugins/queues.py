"""Volcano's plugins proportion and capacity, which share the cluster among queues.

They explain why a job (PodGroup) or task (pod) waits although nodes are free: its queue has used up
its "deserved" share. proportion computes the shares from the queues' weights, and gives unused
shares to the other queues. With capacity, each queue has the share in its `deserved` field, and may
borrow up to the limit in its `capability` field. The base class `VolcanoPlugin` documents the
callbacks.

Upstream: pkg/scheduler/plugins/proportion/proportion.go, capacity/capacity.go (v1.15).
Differences: hierarchical queues are not modelled.
"""

import math
from collections.abc import Iterable, Sequence
from typing import ClassVar

from kschedx.model.api.quantity import PODS
from kschedx.model.api.volcano import Queue
from kschedx.replay.engine.causes.cause import Cause
from kschedx.replay.engine.causes.queues import (
    QueueFull,
    QueueNotOpen,
    QueueShareExceeded,
    QueueShortage,
)
from kschedx.replay.schedulers.volcano.configuration import Arguments
from kschedx.replay.schedulers.volcano.jobs import ALLOCATED_STATUSES, JobInfo, Task, TaskStatus
from kschedx.replay.schedulers.volcano.plugin import VolcanoPlugin
from kschedx.replay.schedulers.volcano.resources import (
    TOLERANCE,
    Resources,
    largest_share,
    to_kschedx_units,
)
from kschedx.replay.schedulers.volcano.world import QUEUE_OPEN, SessionState


class QueueAccount:
    """The resource totals of one Volcano queue."""

    def __init__(self, queue: Queue, jobs: Sequence[JobInfo], unguaranteed: Resources) -> None:
        """Add up the resources of the queue's jobs, and compute the queue's limit.

        `unguaranteed` is the cluster's total resources minus the guarantees of all queues.
        """
        self.queue = queue
        self.has_jobs = bool(jobs)
        self.guarantee = Resources.of(queue.spec.guarantee.resource)
        self.hard_limit = unguaranteed.plus(self.guarantee)
        """The queue's hard limit: all that is not guaranteed to others, up to its `capability`."""
        if queue.spec.capability:
            limit = Resources.of(queue.spec.capability)
            # A capability that leaves out cpu or memory, or sets it to 0, does not limit it.
            limit.cpu = limit.cpu if limit.cpu > 0 else math.inf
            limit.memory = limit.memory if limit.memory > 0 else math.inf
            self.hard_limit.cap_at(limit, missing_is_zero=False)
        self.deserved = Resources()
        """The queue's fair share of the cluster, which the plugin fills in."""
        self.allocated = Resources()
        """The requests of the queue's tasks that have a node."""
        self.request = Resources()
        """What the queue would like to have: `allocated` plus the requests of pending tasks."""
        self.inqueue = Resources()
        """The part of the admitted jobs' minResources that they do not use yet."""
        self.elastic = Resources()
        """What the queue's jobs hold beyond their minResources."""
        self.share = 0.0
        """`allocated` divided by `deserved`, for the resource where that is highest."""
        for job in jobs:
            self.allocated.add(job.allocated)
            self.request.add(job.allocated)
            for task in job.by_status[TaskStatus.PENDING].values():
                self.request.add(task.request)
            self.elastic.add(job.elastic)
            if job.min_resources is not None and _keeps_min_resources(job):
                unused = job.min_resources.excess_over(job.allocated)
                self.inqueue.add(job.minus_gated_requests(unused))

    def vote_on_admission(self, job: JobInfo) -> Cause | bool:
        """Return True if the queue admits the job, or else the cause of the rejection.

        Upstream: JobEnqueueable.
        """
        if self.queue.status.state != QUEUE_OPEN:
            return QueueNotOpen(self.queue.name, self.queue.status.state)
        requested = job.min_resources
        if requested is None:  # a PodGroup without `minResources` is always admitted
            return True
        taken = self.allocated.plus(self.inqueue)
        taken.sub(self.elastic)  # what jobs hold beyond their minimum does not keep a new job out
        lacking = taken.plus(requested).names_over_limit(self.hard_limit, requested)
        if not lacking:
            return True
        return QueueFull(
            self.queue.name, build_shortages(lacking, requested, taken, self.hard_limit)
        )


def _keeps_min_resources(job: JobInfo) -> bool:
    """Return whether the job's minResources are set aside for it in its queue."""
    # "Inqueue" is the phase of a job that its queue has admitted, but that has not started yet.
    if job.phase == "Inqueue":
        return True
    return job.phase == "Running" and job.count(ALLOCATED_STATUSES) >= job.min_available


class QueuePlugin(VolcanoPlugin):
    """Base class of the plugins that keep an account for each queue."""

    allows_borrowing: ClassVar[bool] = False
    """Whether a queue may use more than its deserved share."""

    def __init__(self, arguments: Arguments, world: SessionState) -> None:
        super().__init__(arguments, world)
        self.accounts = _create_accounts(world)

    def update_share(self, account: QueueAccount) -> None:
        account.share = largest_share(account.allocated, account.deserved)

    def job_enqueueable(self, job: JobInfo) -> Cause | bool:
        return self.accounts[job.queue].vote_on_admission(job)

    def job_enqueued(self, job: JobInfo) -> None:
        if job.min_resources is not None:
            self.accounts[job.queue].inqueue.add(job.minus_gated_requests(job.min_resources))

    def allocatable(self, queue: Queue, task: Task) -> Cause | None:
        """Return why the task would take its queue over its limit, or None if there is room."""
        if queue.status.state != QUEUE_OPEN:
            return QueueNotOpen(queue.name, queue.status.state)
        account = self.accounts[queue.name]
        requested = task.request
        limit = account.hard_limit if self.allows_borrowing else account.deserved
        lacking = account.allocated.plus(requested).names_over_limit(limit, requested)
        if not lacking:
            return None
        amounts = build_shortages(lacking, requested, account.allocated, limit)
        is_hard_limit = all(limit.get(name) >= account.hard_limit.get(name) for name in lacking)
        return QueueShareExceeded(queue.name, amounts, at_most=is_hard_limit)

    def allocated(self, task: Task) -> bool:
        if task.job is not None:
            account = self.accounts[task.job.queue]
            account.allocated.add(task.request)
            self.update_share(account)
        return True

    def deallocated(self, task: Task) -> None:
        if task.job is not None:
            account = self.accounts[task.job.queue]
            account.allocated.sub(task.request)
            self.update_share(account)


def _create_accounts(world: SessionState) -> dict[str, QueueAccount]:
    """Return a new account for each queue, by queue name."""
    guaranteed = Resources()
    for queue in world.queues.values():
        guaranteed.add(Resources.of(queue.spec.guarantee.resource))
    unguaranteed = world.total.excess_over(guaranteed)
    jobs_by_queue: dict[str, list[JobInfo]] = {name: [] for name in world.queues}
    for job in world.jobs.values():
        jobs_by_queue[job.queue].append(job)
    return {
        name: QueueAccount(world.queues[name], queue_jobs, unguaranteed)
        for name, queue_jobs in jobs_by_queue.items()
    }


def build_shortages(
    names: Iterable[str], requested: Resources, taken: Resources, limit: Resources
) -> tuple[QueueShortage, ...]:
    """Build a QueueShortage for each resource in `names`, to show why a queue has no room."""
    return tuple(
        QueueShortage(
            name,
            asked=to_kschedx_units(name, requested.get(name)),
            taken=to_kschedx_units(name, taken.get(name)),
            limit=to_kschedx_units(name, limit.get(name)),
        )
        for name in names
    )


class Proportion(QueuePlugin):
    """The plugin that divides the cluster among the queues by weight."""

    name: ClassVar[str] = "proportion"

    def __init__(self, arguments: Arguments, world: SessionState) -> None:
        super().__init__(arguments, world)
        self._compute_deserved_shares(world.total)

    def _compute_deserved_shares(self, total: Resources) -> None:
        """Compute each queue's deserved share.

        The remaining resources are divided by weight in rounds, until all queues are satisfied or
        nothing is left.
        """
        remaining = total.copy()
        unsatisfied = [account for account in self.accounts.values() if account.has_jobs]
        while total_weight := sum(account.queue.spec.weight for account in unsatisfied):
            remaining_before = remaining.copy()
            handed_out = Resources()
            taken_back = Resources()
            still_unsatisfied = []
            for account in unsatisfied:
                deserved_before = account.deserved.copy()
                deserved = account.deserved
                # A queue gets its part of the rest, but no more than it may have or asks for, and
                # no less than its guarantee.
                deserved.add(remaining.times(account.queue.spec.weight / total_weight))
                deserved.cap_at(account.hard_limit, missing_is_zero=False)
                deserved.cap_at(account.request, missing_is_zero=True)
                deserved.raise_to(account.guarantee)
                # A queue drops out once it has all that it asks for, or has stopped growing.
                if not account.request.fits_within(deserved) and not deserved.equals_exactly(
                    deserved_before
                ):
                    still_unsatisfied.append(account)
                handed_out.add(deserved.excess_over(deserved_before))
                taken_back.add(deserved_before.excess_over(deserved).without_zeros())
            unsatisfied = still_unsatisfied
            remaining = remaining.plus(taken_back).excess_over(handed_out)
            if remaining.empty or remaining.equals_exactly(remaining_before):
                break
        for account in self.accounts.values():
            self.update_share(account)

    def queue_order(self, left: Queue, right: Queue) -> float:
        """Put the higher priority first, and then the queue that uses less of its share."""
        if left.spec.priority != right.spec.priority:
            return right.spec.priority - left.spec.priority
        return self.accounts[left.name].share - self.accounts[right.name].share

    def overused(self, queue: Queue) -> bool:
        account = self.accounts[queue.name]
        return account.deserved.fits_within(account.allocated)

    def preemptive(self, queue: Queue, task: Task) -> Cause | None:
        """Let a queue evict other queues' pods only if the task fits within its deserved share."""
        return self.allocatable(queue, task)

    def reclaimable(self, reclaimer: Task, candidates: Sequence[Task]) -> list[Task]:
        """Return the candidates whose queues have more than their deserved share."""
        remaining_by_queue: dict[str, Resources] = {}
        victims = []
        for victim in candidates:
            if victim.job is None:
                continue
            account = self.accounts[victim.job.queue]
            remaining = remaining_by_queue.setdefault(victim.job.queue, account.allocated.copy())
            if not remaining.fits_within(account.deserved):
                remaining.sub(victim.request)
                victims.append(victim)
        return victims


class Capacity(QueuePlugin):
    """The plugin that enforces the `deserved`, `guarantee` and `capability` fields of queues."""

    name: ClassVar[str] = "capacity"
    allows_borrowing: ClassVar[bool] = True

    def __init__(self, arguments: Arguments, world: SessionState) -> None:
        super().__init__(arguments, world)
        for account in self.accounts.values():
            account.deserved = Resources.of(account.queue.spec.deserved)
            account.deserved.cap_at(account.hard_limit, missing_is_zero=False)
            account.deserved.raise_to(account.guarantee)
            self.update_share(account)

    def update_share(self, account: QueueAccount) -> None:
        if account.deserved.empty:
            account.share = 1.0  # a queue that deserves nothing counts as having its whole share
        else:
            account.share = largest_share(account.allocated, account.deserved)

    def queue_order(self, left: Queue, right: Queue) -> float:
        """Put the higher priority first, and then the queue that uses less of its share."""
        if left.spec.priority != right.spec.priority:
            return right.spec.priority - left.spec.priority
        left_account = self.accounts[left.name]
        right_account = self.accounts[right.name]
        if left_account.share != right_account.share:
            return left_account.share - right_account.share
        # On a tie, a queue that deserves nothing goes last.
        return left_account.deserved.empty - right_account.deserved.empty

    def preemptive(self, queue: Queue, task: Task) -> Cause | None:
        """Return why the queue may not evict other queues' pods for the task, or None if it may.

        With the task, the queue must stay within its hard limit. It must also stay within its
        deserved share for at least one of the resources that the task requests.
        """
        refusal = self.allocatable(queue, task)
        if refusal is not None:
            return refusal
        account = self.accounts[queue.name]
        allocated_with_task = account.allocated.plus(task.request)
        names = [name for name, value in task.request.items() if value > 0 and name != PODS]
        for name in names:
            allocated = allocated_with_task.get(name)
            deserved = account.deserved.get(name)
            both_are_zero = allocated < TOLERANCE and deserved < TOLERANCE
            if not both_are_zero and allocated < deserved + TOLERANCE:
                return None
        amounts = build_shortages(names, task.request, account.allocated, account.deserved)
        return QueueShareExceeded(queue.name, amounts)

    def reclaimable(self, reclaimer: Task, candidates: Sequence[Task]) -> list[Task]:
        """Return the candidates that may be evicted to make room for `reclaimer`.

        A victim must hold a resource that `reclaimer` needs. Its queue must have more than its
        deserved share, and must not fall below its guarantee.
        """
        remaining_by_queue: dict[str, Resources] = {}
        needed_resources = {name for name in reclaimer.request.names if name != PODS}
        victims = []
        heap = self.world.victims_in_order(reclaimer, candidates)
        while heap:
            victim = heap.pop()
            if victim.job is None or needed_resources.isdisjoint(victim.request.names):
                continue
            account = self.accounts[victim.job.queue]
            remaining = remaining_by_queue.setdefault(victim.job.queue, account.allocated.copy())
            if not account.guarantee.fits_within(remaining.minus(victim.request)):
                continue
            if _may_reclaim(remaining, account.deserved, victim.request):
                remaining.sub(victim.request)
                victims.append(victim)
        return victims


def _may_reclaim(allocated: Resources, deserved: Resources, request: Resources) -> bool:
    """Return whether a pod may be evicted so that another queue can reclaim its resources.

    `request` is what the pod requests. Its queue holds `allocated`, and has a share of `deserved`.
    The result is true if the queue exceeds its share of a resource that the pod requests. It is
    also true if the share lists none of the pod's resources.
    """
    if set(request.names).isdisjoint(deserved.names):
        return True
    for name, value in request.items():
        if value <= 0 or name == PODS:
            continue
        share_lists_resource = deserved.get(name) >= TOLERANCE or name in deserved.scalars
        if share_lists_resource and allocated.get(name) > deserved.get(name):
            return True
    return False
