"""The cycles of Kueue's scheduler in one cohort tree, until they change nothing more.

Upstream: kueue pkg/scheduler/{scheduler,fair_sharing_iterator}.go (v0.19.2).
Differences: full ties, which Kueue breaks by chance, are broken by UID.
"""

from __future__ import annotations

import heapq
from collections.abc import Hashable, Iterator, Mapping, Sequence
from functools import partial
from typing import Final, NamedTuple

from kschedx.base.record import replace
from kschedx.base.work import Units, charge_work, stop_if_out_of_work
from kschedx.replay.kueue.flavors import FlavorChoice, nominate
from kschedx.replay.kueue.preemption import PreemptionTarget, without
from kschedx.replay.kueue.queues import Applicant, ClusterQueueState, CohortTree
from kschedx.replay.kueue.quota import QuotaNode, members_above
from kschedx.replay.kueue.results import QueueObstacle, Slot, Usage, WorkloadEviction

MAX_IDLE_CYCLES: Final = 120
"""The number of cycles without progress after which heads that take turns count as at rest."""
_UNFIT: Final = (QueueObstacle.NO_FLAVOR, QueueObstacle.NO_VICTIMS)
_REFUSED: Final = (QueueObstacle.NAMESPACE, QueueObstacle.INVALID_RESOURCES)


class QueueHead(NamedTuple):
    """The first Workload of a queue, with what the cycle proposes for it."""

    applicant: Applicant
    queue: ClusterQueueState
    choice: FlavorChoice


def settle(tree: CohortTree, now: float) -> None:
    """Run cycles until they repeat, and again as long as parked Workloads come back.

    Kueue itself never stops, so a waiting head that alternates between flavors may get either.
    The replay stops where its judge does: at the first state after a cycle that comes again.
    """
    while True:
        seen: set[Hashable] = set()
        heads = _heads(tree)
        while heads:
            charge_work(Units.WORKLOAD_QUEUED * len(heads))
            stop_if_out_of_work()
            tree.cycles += 1
            if _AdmissionCycle(tree, now).run(
                [_nominated(applicant, queue) for applicant, queue in heads]
            ):
                seen.clear()
            heads = _heads(tree)
            state = tuple(_state(applicant) for applicant, _ in heads)
            if state in seen or len(seen) == MAX_IDLE_CYCLES:
                break
            seen.add(state)
        for queue in tree.queues if tree.reconciles else ():
            queue.generation += 1
        wakes = tree.wakes or tree.reconciles
        tree.wakes = False
        tree.reconciles = False
        if not wakes or not sum(queue.wake() for queue in tree.queues):
            return


def _heads(tree: CohortTree) -> list[tuple[Applicant, ClusterQueueState]]:
    return [(head, queue) for queue in tree.queues if (head := queue.head())]


def _state(applicant: Applicant) -> Hashable:
    """Return what a cycle without progress can change: a head's next flavors, and its status."""
    tried = applicant.last_try
    status = tried and (tried.obstacle, *(pod_set.misfits for pod_set in tried.pod_sets))
    return applicant, status, *applicant.starts.items()


def _nominated(applicant: Applicant, queue: ClusterQueueState) -> QueueHead:
    cycle, generation = applicant.tried_at
    if queue.tree.cycles > cycle + 1 and queue.generation > generation:
        applicant.starts = {}  # it missed a cycle and its queue has changed: lastAssignmentOutdated
    applicant.tried_at = queue.tree.cycles, queue.generation
    search = partial(nominate, applicant, queue, applicant.starts)
    return QueueHead(
        applicant, queue, queue.tree.remember((applicant, *applicant.starts.items()), search)
    )


class _AdmissionCycle:
    def __init__(self, tree: CohortTree, now: float) -> None:
        self.tree = tree
        self.now = now
        self.claims: list[tuple[Applicant, ClusterQueueState, Usage]] = []
        """The quota that heads have taken or set aside in this cycle."""
        self.targets: list[PreemptionTarget] = []
        self.preemptors: dict[Applicant, str] = {}
        """The key of the head that evicts each victim."""

    def run(self, heads: list[QueueHead]) -> bool:
        """Decide about the heads. Return whether any was admitted, was parked or evicted others."""
        decided = [(head, head.choice.result.obstacle) for head in heads if _is_refused(head)]
        tried = [head for head in heads if not _is_refused(head)]
        if self.tree.settings.fair_sharing is None:
            order = iter(
                sorted(tried, key=lambda head: (head.choice.level, head.applicant.order()))
            )
        else:
            members = members_above(head.queue for head in tried)
            order = _fair_order(self.tree.root, members, {head.queue: head for head in tried})
        decided += [(head, self._decide(*head)) for head in order]
        for _, queue, usage in self.claims:
            queue.add(usage, -1)
        return sum(self._apply(*head, obstacle) for head, obstacle in decided) > 0

    def _decide(
        self, applicant: Applicant, queue: ClusterQueueState, choice: FlavorChoice
    ) -> QueueObstacle | None:
        obstacle = choice.result.obstacle
        usage = choice.usage
        applicant.behind = ""
        if obstacle is QueueObstacle.NO_FLAVOR:
            return obstacle
        if obstacle is QueueObstacle.NO_VICTIMS:
            if queue.spec.preemption.reclaim_within_cohort == "Any":
                return obstacle
            usage = _set_aside(queue, choice)
        else:
            for target in choice.targets:
                if target.victim in self.preemptors:
                    applicant.behind = self.preemptors[target.victim]
                    return QueueObstacle.VICTIMS_TAKEN
            if short := _short(queue, usage, choice.targets) and _short(
                queue, usage, (*self.targets, *choice.targets)
            ):
                competitors = (
                    other for other, _, taken in self.claims if any(map(taken.get, short))
                )
                applicant.behind = next((other.key for other in competitors), "")
                return QueueObstacle.QUOTA_TAKEN
            self.targets += choice.targets
            self.preemptors |= {target.victim: applicant.key for target in choice.targets}
        queue.add(usage)
        self.claims.append((applicant, queue, usage))
        return obstacle

    def _apply(
        self,
        applicant: Applicant,
        queue: ClusterQueueState,
        choice: FlavorChoice,
        obstacle: QueueObstacle | None,
    ) -> bool:
        result = choice.result
        applicant.last_try = (
            result if obstacle is result.obstacle else replace(result, obstacle=obstacle)
        )
        applicant.starts = {} if obstacle in (None, QueueObstacle.PREEMPTING) else choice.starts
        if obstacle is None:
            queue.dequeue(applicant)
            applicant.eviction, applicant.queued = None, applicant.created
            applicant.checks = queue.checks_for(result.pod_sets)
            queue.hold(applicant, result.pod_sets, self.now)
            self.tree.reconciles |= queue.nested
            return True
        if obstacle is QueueObstacle.PREEMPTING:
            queue.preemptor = None if queue.strict else applicant
            fresh = [target for target in choice.targets if target.victim.eviction is None]
            for victim, holder, reason in fresh:
                victim.eviction = WorkloadEviction("Preempted", by=applicant.key, preemption=reason)
                applicant.victims[victim.key] = victim.workload
                holder.changed()
            return bool(fresh)
        if obstacle is QueueObstacle.NAMESPACE or (
            not queue.strict and not applicant.starts and obstacle in (*_UNFIT, *_REFUSED)
        ):
            queue.park(applicant, with_twins=obstacle in _UNFIT)
            return True
        return False


def _is_refused(head: QueueHead) -> bool:
    return head.choice.result.obstacle in _REFUSED


def _short(queue: ClusterQueueState, usage: Usage, gone: Sequence[PreemptionTarget]) -> list[Slot]:
    with without([target for target in gone if not usage.keys().isdisjoint(target.victim.usage)]):
        return [slot for slot, value in usage.items() if value and value > queue.free(slot)]


def _set_aside(queue: ClusterQueueState, choice: FlavorChoice) -> Usage:
    """Return the quota that a head without victims keeps from the heads after it."""
    aside = {}
    for slot, value in choice.usage.items():
        limit = queue.borrowing_limit.get(slot) if choice.level else 0
        room = value if limit is None else queue.total.get(slot, 0) + limit - queue.used[slot]
        aside[slot] = max(0, min(value, room))
    return aside


def _fair_order(
    node: QuotaNode,
    members: Mapping[QuotaNode, Sequence[QuotaNode]],
    heads: Mapping[QuotaNode, QueueHead],
) -> Iterator[QueueHead]:
    """Yield the heads below a node, each time the one whose branch has the lowest share with it.

    A decision changes the usage of its own branch only, so the other branches keep their rank.
    """
    if node in heads:
        yield heads[node]
    branches = {child: _fair_order(child, members, heads) for child in members.get(node, ())}
    ranked: list[tuple[tuple[object, ...], QuotaNode, QueueHead]] = []

    def advance(child: QuotaNode) -> None:
        if head := next(branches[child], None):
            usage = head.choice.usage
            head.queue.add(usage)
            borrows = child.borrows(slot for slot in usage if usage[slot] and slot in child.total)
            heapq.heappush(ranked, ((borrows, child.share(), head.applicant.order()), child, head))
            head.queue.add(usage, -1)

    for child in branches:
        advance(child)
    while ranked:
        _, child, head = heapq.heappop(ranked)
        yield head
        advance(child)
