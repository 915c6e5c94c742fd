"""capacity: each queue has a share of resources that is set in its `deserved` field.

A queue may borrow more, up to the limit in its `capability` field.

Upstream: pkg/scheduler/plugins/capacity/capacity.go (v1.15).
Differences: hierarchical queues are not modelled.
"""

from collections.abc import Sequence
from typing import ClassVar

from kschedx.api.quantity import PODS
from kschedx.api.volcano import Queue
from kschedx.engine.causes.cause import Cause
from kschedx.engine.causes.queues import BeyondDeserved, QueueNotOpen
from kschedx.schedulers.volcano.configuration import Arguments
from kschedx.schedulers.volcano.jobs import Task
from kschedx.schedulers.volcano.queue_account import QueueAccount, QueuePlugin, shortages
from kschedx.schedulers.volcano.resources import TOLERANCE, Resources, largest_share
from kschedx.schedulers.volcano.world import OPEN, SessionState


class Capacity(QueuePlugin):
    """The plugin that enforces the `deserved`, `guarantee` and `capability` fields of queues."""

    name: ClassVar[str] = "capacity"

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
        one, other = self.accounts[left.name], self.accounts[right.name]
        if one.share != other.share:
            return one.share - other.share
        return one.deserved.empty - other.deserved.empty

    def allocatable(self, queue: Queue, task: Task) -> Cause | None:
        if queue.status.state != OPEN:
            return QueueNotOpen(queue.name, queue.status.state)
        account, asked = self.accounts[queue.name], task.request
        names = account.allocated.plus(asked).lacking(account.at_most, asked)
        if not names:
            return None
        numbers = shortages(names, asked, account.allocated, account.at_most)
        return BeyondDeserved(queue.name, numbers, at_most=True)

    def preemptive(self, queue: Queue, task: Task) -> Cause | None:
        refused = self.allocatable(queue, task)
        if refused is not None:
            return refused
        account, asked = self.accounts[queue.name], task.request
        then = account.allocated.plus(asked)
        names = [name for name, value in asked.items() if value > 0 and name != PODS]
        for name in names:
            have, limit = then.get(name), account.deserved.get(name)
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
