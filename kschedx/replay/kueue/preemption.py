"""The search for Workloads whose eviction makes room for another, with and without fair sharing.

Upstream: kueue pkg/scheduler/preemption (v0.19.2).
Differences: candidates are listed once for all preemptors, and those that cannot help are left out.
"""

from __future__ import annotations

import math
from bisect import insort
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from itertools import takewhile
from typing import Any, Final, NamedTuple

from kschedx.model.api.kueue import NEVER
from kschedx.replay.kueue.queues import Applicant, ClusterQueueState, CohortTree
from kschedx.replay.kueue.quota import QuotaNode, members_above
from kschedx.replay.kueue.results import Slot, Usage

_OWN_QUEUE: Final = "InClusterQueue"
_RECLAIM: Final = "InCohortReclamation"
_FAIR_SHARING: Final = "InCohortFairSharing"
_NEWER: Final = "LowerOrNewerEqualPriority"
_FINAL_SHARE: Final = "LessThanOrEqualToFinalShare"
_STRATEGIES: Final = (_FINAL_SHARE, "LessThanInitialShare")

_Offers = Mapping[ClusterQueueState, Sequence[Applicant]]
_Rank = tuple[Any, ...]
"""A sort key whose last item is the cohort or queue that it ranks."""


class PreemptionTarget(NamedTuple):
    """A Workload to evict, with its queue and Kueue's reason."""

    victim: Applicant
    queue: ClusterQueueState
    reason: str


@contextmanager
def without(targets: Sequence[PreemptionTarget]) -> Iterator[None]:
    """Count the quota of these Workloads as given back, for the time of the block."""
    for victim, queue, _ in targets:
        queue.add(victim.usage, -1)
    yield
    for victim, queue, _ in targets:
        queue.add(victim.usage)


def find_targets(
    applicant: Applicant, queue: ClusterQueueState, needed: Usage, short: frozenset[Slot]
) -> tuple[PreemptionTarget, ...]:
    """Return the evictions that make room for `needed`, or none. Victims must use `short`."""
    policy = queue.spec.preemption
    tree = queue.tree
    if policy.within_cluster_queue == policy.reclaim_within_cohort == NEVER:
        return ()
    age = applicant.queued if policy.within_cluster_queue == _NEWER else 0
    search = _Classical if tree.settings.fair_sharing is None else _Fair
    key = queue, applicant.priority, age, short, *needed.items()
    return tree.remember(key, lambda: search(applicant, queue, needed, short).run())


def _borrowers(
    tree: CohortTree, short: frozenset[Slot], below: float
) -> list[tuple[Applicant, ClusterQueueState]]:
    """Return the Workloads below a priority that use `short` in queues that borrow it, in order."""

    def collect() -> list[tuple[Applicant, ClusterQueueState]]:
        if below < math.inf:
            return [pair for pair in _borrowers(tree, short, math.inf) if pair[0].priority < below]
        queues = {queue for queue in tree.queues if queue.borrows(short)}
        holders = tree.remember("holders", in_order)
        return [
            pair for pair in holders if pair[1] in queues and not short.isdisjoint(pair[0].usage)
        ]

    def in_order() -> list[tuple[Applicant, ClusterQueueState]]:
        holders = ((applicant, queue) for queue in tree.queues for applicant in queue.holders)
        return sorted(holders, key=lambda pair: pair[0].victim_order())

    return tree.remember(("borrowers", short, below), collect)


class _VictimSearch:
    def __init__(
        self, applicant: Applicant, queue: ClusterQueueState, needed: Usage, short: frozenset[Slot]
    ) -> None:
        self.applicant = applicant
        self.queue = queue
        self.needed = needed
        self.short = short
        self.policy = queue.spec.preemption
        self.below = {"Any": math.inf, NEVER: -math.inf}.get(
            self.policy.reclaim_within_cohort, applicant.priority
        )
        """The priority below which Workloads of other queues may be evicted."""
        within = self.policy.within_cluster_queue
        candidates = [
            other
            for other in (queue.holders if within != NEVER else ())
            if other.priority < applicant.priority
            or (
                within == _NEWER
                and other.priority == applicant.priority
                and applicant.queued < other.queued
            )
            if not short.isdisjoint(other.usage)
        ]
        self.mates = sorted(candidates, key=Applicant.victim_order)
        """The candidates in the preemptor's own queue."""
        self.taken: list[PreemptionTarget] = []

    def fits(self, *, borrowing: bool = True) -> bool:
        return self.queue.fits(self.needed) and (borrowing or self.queue.holds(self.needed))

    def within_reach(self, *, borrowing: bool = True) -> bool:
        """Return whether the queue's own limit leaves room, if all its candidates are evicted."""
        queue = self.queue
        for slot, value in self.needed.items():
            limit = queue.borrowing_limit.get(slot, math.inf) if borrowing else 0
            over = queue.used[slot] + value - queue.total.get(slot, 0) - limit
            if over > 0 and over > sum(mate.usage.get(slot, 0) for mate in self.mates):
                return False
        return True

    def take(self, target: PreemptionTarget) -> None:
        target.queue.add(target.victim.usage, -1)
        self.taken.append(target)

    def finish(self, *, found: bool, borrowing: bool = True) -> tuple[PreemptionTarget, ...]:
        """Spare the victims that are not needed, the latest first, and restore all usage."""
        taken = self.taken
        self.taken = []
        for index in reversed(range(len(taken) - 1 if found else 0)):
            victim, queue, _ = taken[index]
            queue.add(victim.usage)
            if self.fits(borrowing=borrowing):
                del taken[index]
            else:
                queue.add(victim.usage, -1)
        for victim, queue, _ in taken:
            queue.add(victim.usage)
        return tuple(taken) if found else ()

    def branches(self, other: QuotaNode) -> tuple[int, tuple[QuotaNode, ...]]:
        """Return the index of the common cohort in the preemptor's path, and the nodes below it.

        Those nodes are on the path of `other`.
        """
        if other not in self.queue.branches:
            mine = self.queue.path
            theirs = other.path
            depth = next(depth for depth, node in enumerate(theirs) if node in mine)
            self.queue.branches[other] = mine.index(theirs[depth]), theirs[:depth]
        return self.queue.branches[other]


class _Classical(_VictimSearch):
    def run(self) -> tuple[PreemptionTarget, ...]:
        queue = self.queue
        rest = self.needed
        self.others = _borrowers(queue.tree, self.short, self.below)
        self.entitled = len(queue.path)
        """The index of the lowest node in the queue's path that holds the request."""
        for index, node in enumerate(queue.path):
            if node.holds(rest):
                self.entitled = index
                break
            rest = {slot: max(0, value - node.unused_kept(slot)) for slot, value in rest.items()}
        tries: tuple[bool, ...] = (True, False)
        if self.policy.borrow_within_cohort.policy == NEVER:
            if any(queue.used[slot] >= queue.total.get(slot, 0) for slot in self.short):
                tries = (True,)
            elif not any(self._from_others(self.others, entitled=True)):
                reclaims = any(self._from_others(self.others, entitled=False))
                tries = (False, True) if reclaims else (True,)
        for borrowing in (
            may_borrow for may_borrow in tries if self.within_reach(borrowing=may_borrow)
        ):
            for target in self._candidates(borrowing=borrowing):
                self.take(target)
                if self.fits(borrowing=borrowing):
                    return self.finish(found=True, borrowing=borrowing)
            self.finish(found=False)
        return ()

    def _candidates(self, *, borrowing: bool) -> Iterator[PreemptionTarget]:
        evicted = list(takewhile(lambda pair: pair[0].eviction, self.others))
        for leaving, others in ((True, evicted), (False, self.others[len(evicted) :])):
            yield from self._from_others(others, entitled=True)
            yield from self._from_others(others, entitled=False, borrowing=borrowing)
            for mate in self.mates:
                if (mate.eviction is not None) == leaving:
                    yield PreemptionTarget(mate, self.queue, _OWN_QUEUE)

    def _from_others(
        self,
        others: Iterable[tuple[Applicant, ClusterQueueState]],
        *,
        entitled: bool,
        borrowing: bool = False,
    ) -> Iterator[PreemptionTarget]:
        """Yield Workloads of branches that still borrow.

        The preemptor is `entitled` to their quota if a node below the common cohort holds its
        request. Otherwise it needs borrowWithinCohort to end up `borrowing`.
        """
        if self.entitled >= len(self.queue.path) - 1 if entitled else self.entitled == 0:
            return
        policy = self.policy.borrow_within_cohort
        below = -math.inf
        if not entitled and policy.policy != NEVER:
            threshold = policy.max_priority_threshold
            below = min(self.applicant.priority, math.inf if threshold is None else threshold + 1)
        for other, queue in others:
            if borrowing and other.priority >= below:
                return  # they are sorted by priority
            if queue is not self.queue:
                common, branch = self.branches(queue)
                if (self.entitled < common) == entitled and all(
                    node.borrows(self.short) for node in branch
                ):
                    lower = other.priority < below
                    yield PreemptionTarget(
                        other, queue, "InCohortReclaimWhileBorrowing" if lower else _RECLAIM
                    )


class _Fair(_VictimSearch):
    def run(self) -> tuple[PreemptionTarget, ...]:
        queue = self.queue
        tree = self.queue.tree
        settings = self.queue.tree.settings.fair_sharing
        strategies = (settings and settings.preemption_strategies) or _STRATEGIES
        offers, self.ranks = tree.remember(("offers", self.short, self.below), self._offers)
        if not (offers or self.mates) or not self.within_reach():
            return ()
        queue.add(self.needed)
        self.within_nominal = not queue.borrows(self.short)
        found = self._first_pass({**offers, queue: self.mates}, strategies[0])
        if not found and len(strategies) > 1 and not self.within_nominal:
            found = self._second_pass({**offers, queue: ()})
        queue.add(self.needed, -1)
        return self.finish(found=found)

    def _offers(self) -> tuple[_Offers, Mapping[QuotaNode, list[_Rank]]]:
        """Return the candidates of each borrowing queue, and the ranked members of each cohort."""
        offers: dict[ClusterQueueState, list[Applicant]] = {}
        for other, queue in _borrowers(self.queue.tree, self.short, self.below):
            offers.setdefault(queue, []).append(other)
        cohorts = members_above(offers).items()
        return offers, {c: sorted(_rank(n, offers, None) for n in nodes) for c, nodes in cohorts}

    def _first_pass(
        self, left: dict[ClusterQueueState, Sequence[Applicant]], strategy: str
    ) -> bool:
        for queue in self._by_share(self.queue.tree.root, left):
            freely = queue is self.queue or self.within_nominal
            reason = _OWN_QUEUE if queue is self.queue else _RECLAIM if freely else _FAIR_SHARING
            listed = left[queue]
            left[queue] = ()
            for index, victim in enumerate(listed):
                if freely or self._is_fair(victim, queue, strategy):
                    if self._evict(victim, queue, reason):
                        return True
                    left[queue] = listed[index + 1 :]
                    break
        return False

    def _second_pass(self, left: dict[ClusterQueueState, Sequence[Applicant]]) -> bool:
        for victim, queue, _ in self.taken:
            left[queue] = [other for other in left[queue] if other is not victim]
        for queue in self._by_share(self.queue.tree.root, left):
            victim = left[queue][0]
            left[queue] = ()
            fair = self._is_fair(victim, queue, _STRATEGIES[1])
            if fair and self._evict(victim, queue, _FAIR_SHARING):
                return True
        return False

    def _evict(self, victim: Applicant, queue: ClusterQueueState, reason: str) -> bool:
        self.take(PreemptionTarget(victim, queue, reason))
        return all(self.queue.free(slot) >= 0 for slot in self.needed)  # `needed` counts as used

    def _is_fair(self, victim: Applicant, queue: ClusterQueueState, strategy: str) -> bool:
        """Compare the shares of the preemptor's branch and the victim's, below their cohort."""
        common, branch = self.branches(queue)
        share = self.queue.path[common - 1].share()
        theirs = branch[-1]
        if strategy != _FINAL_SHARE:
            return share < theirs.share()
        queue.add(victim.usage, -1)
        final = theirs.share()
        queue.add(victim.usage)
        return share <= final

    def _by_share(self, node: QuotaNode, left: _Offers) -> Iterator[ClusterQueueState]:
        """Yield the queue with the highest share, from `node` down, while it has candidates.

        An eviction changes the shares of its own branch only, so the others keep their rank.
        """
        path = self.queue.path
        mine = next((step for step in path if step.parent is node), None)
        queues = (self.queue, *(target.queue for target in self.taken)) if node.children else ()
        moved = {step for queue in queues for step in queue.path if step.parent is node}
        ranked = [rank for rank in self.ranks.get(node, ()) if rank[-1] not in moved]
        for child in moved:
            insort(ranked, _rank(child, left, self.queue))
        branches: dict[QuotaNode, Iterator[ClusterQueueState]] = {}
        while node in path or node.borrows(node.total):
            if isinstance(node, ClusterQueueState) and left.get(node):
                yield node
                continue
            if not ranked:
                return
            child = ranked.pop(0)[-1]
            if mine and not self.within_nominal and child.share() < mine.share():
                return  # no strategy takes from a lower share, and the preemptor's branch is spent
            if found := next(branches.setdefault(child, self._by_share(child, left)), None):
                yield found
                insort(ranked, _rank(child, left, self.queue))


def _rank(node: QuotaNode, left: _Offers, preemptor: ClusterQueueState | None) -> _Rank:
    """Return a key that sorts the highest share first, then cohorts, then the better candidate."""
    without_weight, share = node.share()
    if isinstance(node, ClusterQueueState) and left.get(node):
        staying, *rest = left[node][0].victim_order()
        return not without_weight, -share, 1, staying, node is preemptor, rest, node
    return not without_weight, -share, 0, node.name, isinstance(node, ClusterQueueState), node
