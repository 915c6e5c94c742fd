"""proportion: queues share the cluster by weight, and unused shares go to the other queues.

Upstream: pkg/scheduler/plugins/proportion/proportion.go (v1.15).
Differences: none.
"""

from collections.abc import Sequence
from typing import ClassVar

from kschedx.api.volcano import Queue
from kschedx.engine.causes.cause import Cause
from kschedx.engine.causes.queues import BeyondDeserved, QueueNotOpen
from kschedx.schedulers.volcano.configuration import Arguments
from kschedx.schedulers.volcano.jobs import Task
from kschedx.schedulers.volcano.queue_account import QueuePlugin, shortages
from kschedx.schedulers.volcano.resources import Resources
from kschedx.schedulers.volcano.world import OPEN, SessionState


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
            grown, shrunk, still = Resources(), Resources(), []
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

    def allocatable(self, queue: Queue, task: Task) -> Cause | None:
        if queue.status.state != OPEN:
            return QueueNotOpen(queue.name, queue.status.state)
        account, asked = self.accounts[queue.name], task.request
        names = account.allocated.plus(asked).lacking(account.deserved, asked)
        if not names:
            return None
        numbers = shortages(names, asked, account.allocated, account.deserved)
        capped = all(account.deserved.get(name) >= account.at_most.get(name) for name in names)
        return BeyondDeserved(queue.name, numbers, at_most=capped)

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
