"""The resource accounting of queues, shared by the `proportion` and `capacity` plugins.

Upstream: pkg/scheduler/plugins/proportion/proportion.go, capacity/capacity.go (v1.15).
Differences: hierarchical queues are not modelled.
"""

import math
from collections.abc import Iterable, Sequence

from kschedx.api.volcano import Queue
from kschedx.engine.causes.cause import Cause
from kschedx.engine.causes.queues import QueueFull, QueueNotOpen, Shortage
from kschedx.schedulers.volcano.configuration import Arguments
from kschedx.schedulers.volcano.jobs import HOLDING, JobInfo, Task, TaskStatus
from kschedx.schedulers.volcano.plugin import VolcanoPlugin
from kschedx.schedulers.volcano.resources import Resources, largest_share, unit_amount
from kschedx.schedulers.volcano.world import OPEN, SessionState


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
    return {name: QueueAccount(world.queues[name], own, left) for name, own in jobs.items()}


def shortages(
    names: Iterable[str], asked: Resources, taken: Resources, limit: Resources
) -> tuple[Shortage, ...]:
    """Build a Shortage record for each resource in `names`, to show why a queue has no room."""
    return tuple(
        Shortage(name, *(unit_amount(name, own.get(name)) for own in (asked, taken, limit)))
        for name in names
    )
