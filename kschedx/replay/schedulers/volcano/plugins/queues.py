"""The plugins that share the cluster among queues, and their accounting.

proportion shares it by weight, and unused shares go to the other queues. With capacity, each queue
has the share in its `deserved` field, and may borrow up to the limit in its `capability` field.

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
    BeyondDeserved,
    QueueFull,
    QueueNotOpen,
    QueueShortage,
)
from kschedx.replay.schedulers.volcano.configuration import Arguments
from kschedx.replay.schedulers.volcano.jobs import HOLDING, JobInfo, Task, TaskStatus
from kschedx.replay.schedulers.volcano.plugin import VolcanoPlugin
from kschedx.replay.schedulers.volcano.resources import (
    TOLERANCE,
    Resources,
    largest_share,
    unit_amount,
)
from kschedx.replay.schedulers.volcano.world import OPEN, SessionState


class QueueAccount:
    """The resource totals of one Volcano queue."""

    def __init__(self, queue: Queue, jobs: Sequence[JobInfo], others_left: Resources) -> None:
        """Add up the resources of the queue's jobs, and compute the queue's limit.

        `others_left` is the cluster's total resources minus the guarantees of all queues.
        """
        self.queue = queue
        self.has_jobs = bool(jobs)
        self.guarantee = Resources.of(queue.spec.guarantee.resource)
        self.at_most = others_left.plus(self.guarantee)
        if queue.spec.capability:
            limit = Resources.of(queue.spec.capability)
            limit.cpu = limit.cpu if limit.cpu > 0 else math.inf
            limit.memory = limit.memory if limit.memory > 0 else math.inf
            self.at_most.cap_at(limit, missing_is_zero=False)
        self.deserved = Resources()
        self.allocated = Resources()
        self.request = Resources()
        self.inqueue = Resources()
        self.elastic = Resources()
        self.share = 0.0
        for job in jobs:
            self.allocated.add(job.allocated)
            self.request.add(job.allocated)
            for task in job.by_status[TaskStatus.PENDING].values():
                self.request.add(task.request)
            self.elastic.add(job.elastic)
            if job.min_resources is not None and (
                job.phase == "Inqueue"
                or (job.phase == "Running" and job.count(HOLDING) >= job.min_available)
            ):
                self.inqueue.add(job.without_gated(job.min_resources.exceeding(job.allocated)))

    def admits(self, job: JobInfo) -> Cause | bool:
        """Return True if the queue admits the job, or else the cause of the rejection.

        Upstream: JobEnqueueable.
        """
        if self.queue.status.state != OPEN:
            return QueueNotOpen(self.queue.name, self.queue.status.state)
        asked = job.min_resources
        if asked is None:
            return True
        taken = self.allocated.plus(self.inqueue)
        taken.sub(self.elastic)
        names = taken.plus(asked).lacking(self.at_most, asked)
        if not names:
            return True
        return QueueFull(self.queue.name, shortages(names, asked, taken, self.at_most))


class QueuePlugin(VolcanoPlugin):
    """Base class of the plugins that keep an account for each queue."""

    lends: ClassVar[bool] = False
    """Whether a queue may use more than its deserved share."""

    def __init__(self, arguments: Arguments, world: SessionState) -> None:
        super().__init__(arguments, world)
        self.accounts = _accounts(world)

    def update_share(self, account: QueueAccount) -> None:
        account.share = largest_share(account.allocated, account.deserved)

    def job_enqueueable(self, job: JobInfo) -> Cause | bool:
        return self.accounts[job.queue].admits(job)

    def job_enqueued(self, job: JobInfo) -> None:
        if job.min_resources is not None:
            self.accounts[job.queue].inqueue.add(job.without_gated(job.min_resources))

    def allocatable(self, queue: Queue, task: Task) -> Cause | None:
        if queue.status.state != OPEN:
            return QueueNotOpen(queue.name, queue.status.state)
        account = self.accounts[queue.name]
        asked = task.request
        limit = account.at_most if self.lends else account.deserved
        names = account.allocated.plus(asked).lacking(limit, asked)
        if not names:
            return None
        numbers = shortages(names, asked, account.allocated, limit)
        capped = all(limit.get(name) >= account.at_most.get(name) for name in names)
        return BeyondDeserved(queue.name, numbers, at_most=capped)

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


def _accounts(world: SessionState) -> dict[str, QueueAccount]:
    guaranteed = Resources()
    for queue in world.queues.values():
        guaranteed.add(Resources.of(queue.spec.guarantee.resource))
    left = world.total.exceeding(guaranteed)
    jobs: dict[str, list[JobInfo]] = {name: [] for name in world.queues}
    for job in world.jobs.values():
        jobs[job.queue].append(job)
    return {
        name: QueueAccount(world.queues[name], queue_jobs, left)
        for name, queue_jobs in jobs.items()
    }


def shortages(
    names: Iterable[str], asked: Resources, taken: Resources, limit: Resources
) -> tuple[QueueShortage, ...]:
    """Build a Shortage record for each resource in `names`, to show why a queue has no room."""
    return tuple(
        QueueShortage(
            name, *(unit_amount(name, amounts.get(name)) for amounts in (asked, taken, limit))
        )
        for name in names
    )


class Proportion(QueuePlugin):
    """The plugin that divides the cluster among the queues by weight."""

    name: ClassVar[str] = "proportion"

    def __init__(self, arguments: Arguments, world: SessionState) -> None:
        super().__init__(arguments, world)
        self._fill(world.total)

    def _fill(self, total: Resources) -> None:
        """Compute each queue's deserved share.

        The remaining resources are divided by weight in rounds, until all queues are satisfied or
        nothing is left.
        """
        remaining = total.copy()
        unsatisfied = [account for account in self.accounts.values() if account.has_jobs]
        while weights := sum(account.queue.spec.weight for account in unsatisfied):
            before = remaining.copy()
            grown = Resources()
            shrunk = Resources()
            still = []
            for account in unsatisfied:
                old = account.deserved.copy()
                deserved = account.deserved
                deserved.add(remaining.times(account.queue.spec.weight / weights))
                deserved.cap_at(account.at_most, missing_is_zero=False)
                deserved.cap_at(account.request, missing_is_zero=True)
                deserved.raise_to(account.guarantee)
                if not account.request.within(deserved) and not deserved.same(old):
                    still.append(account)
                grown.add(deserved.exceeding(old))
                shrunk.add(old.exceeding(deserved).without_zeros())
            unsatisfied = still
            remaining = remaining.plus(shrunk).exceeding(grown)
            if remaining.empty or remaining.same(before):
                break
        for account in self.accounts.values():
            self.update_share(account)

    def queue_order(self, left: Queue, right: Queue) -> float:
        if left.spec.priority != right.spec.priority:
            return right.spec.priority - left.spec.priority
        return self.accounts[left.name].share - self.accounts[right.name].share

    def overused(self, queue: Queue) -> bool:
        account = self.accounts[queue.name]
        return account.deserved.within(account.allocated)

    def preemptive(self, queue: Queue, task: Task) -> Cause | None:
        return self.allocatable(queue, task)

    def reclaimable(self, reclaimer: Task, candidates: Sequence[Task]) -> list[Task]:
        """Return the candidates whose queues have more than their deserved share."""
        left: dict[str, Resources] = {}
        victims = []
        for victim in candidates:
            if victim.job is None:
                continue
            account = self.accounts[victim.job.queue]
            rest = left.setdefault(victim.job.queue, account.allocated.copy())
            if not rest.within(account.deserved):
                rest.sub(victim.request)
                victims.append(victim)
        return victims


class Capacity(QueuePlugin):
    """The plugin that enforces the `deserved`, `guarantee` and `capability` fields of queues."""

    name: ClassVar[str] = "capacity"
    lends: ClassVar[bool] = True

    def __init__(self, arguments: Arguments, world: SessionState) -> None:
        super().__init__(arguments, world)
        for account in self.accounts.values():
            account.deserved = Resources.of(account.queue.spec.deserved)
            account.deserved.cap_at(account.at_most, missing_is_zero=False)
            account.deserved.raise_to(account.guarantee)
            self.update_share(account)

    def update_share(self, account: QueueAccount) -> None:
        empty = account.deserved.empty
        account.share = 1.0 if empty else largest_share(account.allocated, account.deserved)

    def queue_order(self, left: Queue, right: Queue) -> float:
        if left.spec.priority != right.spec.priority:
            return right.spec.priority - left.spec.priority
        one = self.accounts[left.name]
        other = self.accounts[right.name]
        if one.share != other.share:
            return one.share - other.share
        return one.deserved.empty - other.deserved.empty

    def preemptive(self, queue: Queue, task: Task) -> Cause | None:
        refused = self.allocatable(queue, task)
        if refused is not None:
            return refused
        account = self.accounts[queue.name]
        asked = task.request
        then = account.allocated.plus(asked)
        names = [name for name, value in asked.items() if value > 0 and name != PODS]
        for name in names:
            have = then.get(name)
            limit = account.deserved.get(name)
            if (have >= TOLERANCE or limit >= TOLERANCE) and have < limit + TOLERANCE:
                return None
        numbers = shortages(names, asked, account.allocated, account.deserved)
        return BeyondDeserved(queue.name, numbers)

    def reclaimable(self, reclaimer: Task, candidates: Sequence[Task]) -> list[Task]:
        """Return the candidates that may be evicted to make room for `reclaimer`.

        A victim must hold a resource that `reclaimer` needs. Its queue must have more than its
        deserved share, and must not fall below its guarantee.
        """
        left: dict[str, Resources] = {}
        wanted = {name for name in reclaimer.request.names if name != PODS}
        victims = []
        heap = self.world.victims_in_order(reclaimer, candidates)
        while heap:
            victim = heap.pop()
            if victim.job is None or wanted.isdisjoint(victim.request.names):
                continue
            account = self.accounts[victim.job.queue]
            have = left.setdefault(victim.job.queue, account.allocated.copy())
            if not account.guarantee.within(have.minus(victim.request)):
                continue
            if _may_take(have, account.deserved, victim.request):
                have.sub(victim.request)
                victims.append(victim)
        return victims


def _may_take(have: Resources, deserved: Resources, request: Resources) -> bool:
    """Return whether a pod may be evicted so that another queue can reclaim its resources.

    `request` is what the pod requests. Its queue holds `have`, and has a share of `deserved`. The
    result is true if the queue exceeds its share of a resource that the pod requests. It is also
    true if the share lists none of the pod's resources.
    """
    if set(request.names).isdisjoint(deserved.names):
        return True
    named = [name for name, value in request.items() if value > 0 and name != PODS]
    return any(
        have.get(name) > deserved.get(name)
        for name in named
        if deserved.get(name) >= TOLERANCE or name in deserved.scalars
    )
