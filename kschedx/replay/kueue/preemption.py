"""Find the Workloads that Kueue evicts to make room for a waiting Workload, the preemptor.

Kueue has two algorithms, the classical one and that of fair sharing. Both remove candidates one by
one until the preemptor fits, and then put back those that are not needed after all.

A "slot" is a pair of a flavor and a resource, and the "short" slots are those in which the
preemptor lacks quota. A "node" is a cohort or a ClusterQueue in the tree of cohorts, not a machine.
Its `path_to_root` leads from itself up to the root. Its `total` is its nominal quota plus what its
children lend to it, and it `borrows` if it uses more than that.

Upstream: kueue pkg/scheduler/preemption (v0.19.2).
Differences: candidates are listed once for all preemptors, and those that cannot help are left out.
"""

import math
from bisect import insort
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from itertools import takewhile
from typing import Any, Final, NamedTuple

from kschedx.model.api.kueue import NEVER
from kschedx.replay.kueue.queues import Applicant, ClusterQueueState, CohortTree
from kschedx.replay.kueue.quota import QuotaNode, children_leading_to
from kschedx.replay.kueue.results import Slot, Usage

# The reasons that Kueue writes into a victim's condition Preempted.
_IN_CLUSTER_QUEUE: Final = "InClusterQueue"
_RECLAMATION: Final = "InCohortReclamation"
_RECLAIM_WHILE_BORROWING: Final = "InCohortReclaimWhileBorrowing"
_FAIR_SHARING: Final = "InCohortFairSharing"

_LOWER_OR_NEWER_POLICY: Final = "LowerOrNewerEqualPriority"
"""The value of `withinClusterQueue` that also evicts newer Workloads of equal priority."""

# The values of `preemptionStrategies` in Kueue's settings for fair sharing.
_FINAL_SHARE_STRATEGY: Final = "LessThanOrEqualToFinalShare"
_INITIAL_SHARE_STRATEGY: Final = "LessThanInitialShare"
_DEFAULT_STRATEGIES: Final = (_FINAL_SHARE_STRATEGY, _INITIAL_SHARE_STRATEGY)

_Holder = tuple[Applicant, ClusterQueueState]
"""A Workload that holds quota, and its queue."""
_CandidatesByQueue = Mapping[ClusterQueueState, Sequence[Applicant]]
_Rank = tuple[Any, ...]
"""A sort key whose last item is the cohort or queue that it ranks."""


class PreemptionTarget(NamedTuple):
    """A Workload to evict, with its queue and Kueue's reason."""

    victim: Applicant
    queue: ClusterQueueState
    reason: str


@contextmanager
def assume_evicted(targets: Sequence[PreemptionTarget]) -> Iterator[None]:
    """Count the quota of these victims as given back while the `with` block runs."""
    for victim, queue, _ in targets:
        queue.add_usage(victim.usage, -1)
    yield
    for victim, queue, _ in targets:
        queue.add_usage(victim.usage)


def find_targets(
    applicant: Applicant, queue: ClusterQueueState, needed: Usage, short_slots: frozenset[Slot]
) -> tuple[PreemptionTarget, ...]:
    """Return the evictions after which `applicant` gets the `needed` quota in `queue`.

    Only Workloads that use one of the `short_slots` are considered. The result is empty if the
    queue's policies allow no evictions that free enough.
    """
    policy = queue.spec.preemption
    tree = queue.cohort_tree
    if policy.within_cluster_queue == policy.reclaim_within_cohort == NEVER:
        return ()
    # The preemptor's age matters under one policy only. Otherwise more Workloads share a result.
    queued_at = applicant.queued_at if policy.within_cluster_queue == _LOWER_OR_NEWER_POLICY else 0
    cache_key = queue, applicant.priority, queued_at, short_slots, *needed.items()
    search = _ClassicalSearch if tree.settings.fair_sharing is None else _FairSharingSearch
    return tree.cached(cache_key, lambda: search(applicant, queue, needed, short_slots).run())


def _list_borrowers(
    tree: CohortTree, short_slots: frozenset[Slot], priority_limit: float
) -> list[_Holder]:
    """Return the Workloads that use a short slot in a queue that borrows one, in eviction order.

    Only Workloads with a priority below `priority_limit` are included. The list is cached.
    """

    def collect() -> list[_Holder]:
        if priority_limit < math.inf:
            everyone = _list_borrowers(tree, short_slots, math.inf)
            return [
                (holder, queue) for holder, queue in everyone if holder.priority < priority_limit
            ]
        borrowing_queues = {queue for queue in tree.queues if queue.borrows(short_slots)}
        return [
            (holder, queue)
            for holder, queue in tree.cached("holders", sort_all_holders)
            if queue in borrowing_queues and not short_slots.isdisjoint(holder.usage)
        ]

    def sort_all_holders() -> list[_Holder]:
        holders = ((applicant, queue) for queue in tree.queues for applicant in queue.holders)
        return sorted(holders, key=lambda pair: pair[0].victim_order())

    return tree.cached(("borrowers", short_slots, priority_limit), collect)


class _VictimSearch:
    """The steps that both algorithms share.

    A search removes the usage of its victims from the queues as it goes. `finish` restores it.
    """

    def __init__(
        self,
        applicant: Applicant,
        queue: ClusterQueueState,
        needed: Usage,
        short_slots: frozenset[Slot],
    ) -> None:
        self.applicant = applicant
        self.queue = queue
        self.needed = needed
        self.short_slots = short_slots
        self.policy = queue.spec.preemption
        # The only other value of reclaimWithinCohort is LowerPriority.
        limits = {"Any": math.inf, NEVER: -math.inf}
        self.priority_limit = limits.get(self.policy.reclaim_within_cohort, applicant.priority)
        """The priority below which Workloads of other queues may be evicted."""
        self.own_queue_candidates = self._list_own_queue_candidates()
        self.taken: list[PreemptionTarget] = []
        """The victims so far, in the order in which they were chosen."""

    def _list_own_queue_candidates(self) -> list[Applicant]:
        """Return the Workloads that `withinClusterQueue` allows to evict, in eviction order."""
        policy = self.policy.within_cluster_queue
        if policy == NEVER:
            return []
        preemptor = self.applicant
        evicts_newer = policy == _LOWER_OR_NEWER_POLICY
        candidates = []
        for holder in self.queue.holders:
            if holder.priority == preemptor.priority:
                may_evict = evicts_newer and preemptor.queued_at < holder.queued_at
            else:
                may_evict = holder.priority < preemptor.priority
            if may_evict and not self.short_slots.isdisjoint(holder.usage):
                candidates.append(holder)
        return sorted(candidates, key=Applicant.victim_order)

    def fits(self, *, may_borrow: bool = True) -> bool:
        """Return whether the preemptor fits without the victims taken so far."""
        return self.queue.fits(self.needed) and (
            may_borrow or self.queue.fits_without_borrowing(self.needed)
        )

    def could_fit_queue_limit(self, *, may_borrow: bool = True) -> bool:
        """Return whether evicting all candidates in the own queue keeps the queue within its limit.

        The limit is the nominal quota, plus the borrowingLimit if `may_borrow`. Evictions in other
        queues cannot help with this limit, so there is no need to search if the result is False.
        """
        queue = self.queue
        for slot, amount in self.needed.items():
            borrowable = queue.borrowing_limit.get(slot, math.inf) if may_borrow else 0
            excess = queue.used[slot] + amount - queue.total.get(slot, 0) - borrowable
            if excess <= 0:
                continue
            evictable = sum(holder.usage.get(slot, 0) for holder in self.own_queue_candidates)
            if excess > evictable:
                return False
        return True

    def take(self, target: PreemptionTarget) -> None:
        """Make a candidate a victim, and remove its usage from its queue."""
        target.queue.add_usage(target.victim.usage, -1)
        self.taken.append(target)

    def finish(self, *, succeeded: bool, may_borrow: bool = True) -> tuple[PreemptionTarget, ...]:
        """Restore all usage, and return the victims that are needed; none after a failure."""
        taken = self.taken
        self.taken = []
        if succeeded:
            # The last victim has made the preemptor fit. Try to spare the others, the latest first.
            for index in reversed(range(len(taken) - 1)):
                victim, queue, _ = taken[index]
                queue.add_usage(victim.usage)
                if self.fits(may_borrow=may_borrow):
                    del taken[index]
                else:
                    queue.add_usage(victim.usage, -1)
        for victim, queue, _ in taken:
            queue.add_usage(victim.usage)
        return tuple(taken) if succeeded else ()

    def find_common_cohort(self, other_queue: QuotaNode) -> tuple[int, tuple[QuotaNode, ...]]:
        """Find the lowest cohort above both the preemptor's queue and `other_queue`.

        Return the cohort's index in the preemptor's `path_to_root`, and the branch of
        `other_queue`: the nodes from that queue up to the cohort, without the cohort.
        """
        cache = self.queue.branches
        if other_queue not in cache:
            own_path = self.queue.path_to_root
            other_path = other_queue.path_to_root
            index = next(index for index, node in enumerate(other_path) if node in own_path)
            common_cohort = other_path[index]
            cache[other_queue] = own_path.index(common_cohort), other_path[:index]
        return cache[other_queue]


class _ClassicalSearch(_VictimSearch):
    """Preemption without fair sharing. Upstream: classicalPreemptions.

    The preemptor is "entitled" to the quota of a Workload in another queue if its request fits,
    without borrowing, into a node below their common cohort. Upstream calls this a hierarchical
    advantage.
    """

    def run(self) -> tuple[PreemptionTarget, ...]:
        """Return the victims; none if the allowed evictions do not free enough."""
        self.borrowers = _list_borrowers(
            self.queue.cohort_tree, self.short_slots, self.priority_limit
        )
        self.lowest_fit_index = self._find_lowest_fit_index()
        for may_borrow in self._borrowing_modes_to_try():
            if not self.could_fit_queue_limit(may_borrow=may_borrow):
                continue
            for target in self._candidates_in_order(may_borrow=may_borrow):
                self.take(target)
                if self.fits(may_borrow=may_borrow):
                    return self.finish(succeeded=True, may_borrow=may_borrow)
            self.finish(succeeded=False)
        return ()

    def _find_lowest_fit_index(self) -> int:
        """Return the index of the lowest node whose quota covers the request.

        The index is into the queue's `path_to_root`. Return the length of the path if there is no
        such node.
        """
        remaining = self.needed
        for index, node in enumerate(self.queue.path_to_root):
            if node.fits_without_borrowing(remaining):
                return index
            # The parent need not provide what the node has kept for itself with a lendingLimit.
            remaining = {
                slot: max(0, amount - node.unused_kept(slot)) for slot, amount in remaining.items()
            }
        return len(self.queue.path_to_root)

    def _borrowing_modes_to_try(self) -> tuple[bool, ...]:
        """Return for each of Kueue's attempts whether the preemptor may end up borrowing.

        An attempt without borrowing may evict more Workloads of other queues, but has to free more.
        """
        queue = self.queue
        with_borrowing = True
        without_borrowing = False
        if self.policy.borrow_within_cohort.policy != NEVER:
            return (with_borrowing, without_borrowing)
        if any(queue.used[slot] >= queue.total.get(slot, 0) for slot in self.short_slots):
            return (with_borrowing,)  # the queue has used up its own quota in a short slot
        if any(self._candidates_in_other_queues(self.borrowers, entitled=True)):
            return (with_borrowing, without_borrowing)
        if any(self._candidates_in_other_queues(self.borrowers, entitled=False)):
            # These candidates may be evicted only by a preemptor that does not borrow.
            return (without_borrowing, with_borrowing)
        return (with_borrowing,)  # no other queue has a candidate

    def _candidates_in_order(self, *, may_borrow: bool) -> Iterator[PreemptionTarget]:
        """Yield the candidates in Kueue's order: first those that are already being evicted.

        Within each of these two parts, other queues come before the preemptor's own queue.
        """
        evicted = list(takewhile(lambda pair: pair[0].eviction, self.borrowers))
        running = self.borrowers[len(evicted) :]
        for is_evicted, borrowers in ((True, evicted), (False, running)):
            yield from self._candidates_in_other_queues(borrowers, entitled=True)
            yield from self._candidates_in_other_queues(
                borrowers, entitled=False, may_borrow=may_borrow
            )
            for holder in self.own_queue_candidates:
                if (holder.eviction is not None) == is_evicted:
                    yield PreemptionTarget(holder, self.queue, _IN_CLUSTER_QUEUE)

    def _candidates_in_other_queues(
        self, borrowers: Iterable[_Holder], *, entitled: bool, may_borrow: bool = False
    ) -> Iterator[PreemptionTarget]:
        """Yield the `borrowers` to whose quota the preemptor is `entitled`, or else the others.

        A preemptor that `may_borrow` gets only the Workloads that `borrowWithinCohort` allows.
        This is lazy, because a branch may stop borrowing once some of its Workloads are taken.
        """
        if entitled and self.lowest_fit_index >= len(self.queue.path_to_root) - 1:
            return  # no node below the root covers the request
        if not entitled and self.lowest_fit_index == 0:
            return  # the queue itself covers the request, so it is entitled against everyone
        policy = self.policy.borrow_within_cohort
        limit_if_borrowing = -math.inf
        if not entitled and policy.policy != NEVER:
            threshold = policy.max_priority_threshold
            above_threshold = math.inf if threshold is None else threshold + 1
            limit_if_borrowing = min(self.applicant.priority, above_threshold)
        for holder, queue in borrowers:
            if may_borrow and holder.priority >= limit_if_borrowing:
                return  # the borrowers are sorted by priority, so no later one is allowed either
            if queue is self.queue:
                continue
            common_index, branch = self.find_common_cohort(queue)
            is_entitled = self.lowest_fit_index < common_index
            if is_entitled == entitled and all(node.borrows(self.short_slots) for node in branch):
                is_below_limit = holder.priority < limit_if_borrowing
                reason = _RECLAIM_WHILE_BORROWING if is_below_limit else _RECLAMATION
                yield PreemptionTarget(holder, queue, reason)


class _FairSharingSearch(_VictimSearch):
    """Preemption with fair sharing. Upstream: fairPreemptions.

    The victims come from the queues with the highest share, that is, those that borrow most for
    their weight. A "strategy" compares shares to decide whether an eviction is fair.
    """

    def run(self) -> tuple[PreemptionTarget, ...]:
        """Return the victims; none if the allowed evictions do not free enough."""
        queue = self.queue
        tree = queue.cohort_tree
        settings = tree.settings.fair_sharing
        strategies = (settings and settings.preemption_strategies) or _DEFAULT_STRATEGIES
        cache_key = "offers", self.short_slots, self.priority_limit
        candidates, self.ranks = tree.cached(cache_key, self._list_candidates_and_ranks)
        if not (candidates or self.own_queue_candidates) or not self.could_fit_queue_limit():
            return ()
        queue.add_usage(self.needed)  # the shares must include the preemptor
        self.is_within_nominal = not queue.borrows(self.short_slots)
        succeeded = self._first_pass(
            {**candidates, queue: self.own_queue_candidates}, strategies[0]
        )
        if not succeeded and len(strategies) > 1 and not self.is_within_nominal:
            succeeded = self._second_pass({**candidates, queue: ()})
        queue.add_usage(self.needed, -1)
        return self.finish(succeeded=succeeded)

    def _list_candidates_and_ranks(
        self,
    ) -> tuple[_CandidatesByQueue, Mapping[QuotaNode, list[_Rank]]]:
        """Return the candidates of each borrowing queue, and the ranked members of each cohort."""
        candidates: dict[ClusterQueueState, list[Applicant]] = {}
        for holder, queue in _list_borrowers(
            self.queue.cohort_tree, self.short_slots, self.priority_limit
        ):
            candidates.setdefault(queue, []).append(holder)
        ranks = {}
        for cohort, members in children_leading_to(candidates).items():
            ranks[cohort] = sorted(_rank(member, candidates, None) for member in members)
        return candidates, ranks

    def _first_pass(
        self, remaining: dict[ClusterQueueState, Sequence[Applicant]], strategy: str
    ) -> bool:
        """Take victims that `strategy` allows, and return whether the preemptor then fits.

        `remaining` has the candidates of each queue, and is used up. The queue is chosen anew
        after each victim, because the shares have changed.
        """
        for queue in self._queues_by_share(self.queue.cohort_tree.root, remaining):
            if queue is self.queue:
                reason = _IN_CLUSTER_QUEUE
            elif self.is_within_nominal:
                reason = _RECLAMATION  # a queue may reclaim its nominal quota whatever the shares
            else:
                reason = _FAIR_SHARING
            candidates = remaining[queue]
            remaining[queue] = ()
            for index, victim in enumerate(candidates):
                if reason != _FAIR_SHARING or self._is_fair(victim, queue, strategy):
                    if self._take_and_check_fit(victim, queue, reason):
                        return True
                    remaining[queue] = candidates[index + 1 :]
                    break
        return False

    def _second_pass(self, remaining: dict[ClusterQueueState, Sequence[Applicant]]) -> bool:
        """Take more victims by LessThanInitialShare, and return whether the preemptor then fits.

        Like Kueue, this considers only the first candidate in each queue that is not taken yet.
        """
        for victim, queue, _ in self.taken:
            remaining[queue] = [holder for holder in remaining[queue] if holder is not victim]
        for queue in self._queues_by_share(self.queue.cohort_tree.root, remaining):
            victim = remaining[queue][0]
            remaining[queue] = ()
            is_fair = self._is_fair(victim, queue, _INITIAL_SHARE_STRATEGY)
            if is_fair and self._take_and_check_fit(victim, queue, _FAIR_SHARING):
                return True
        return False

    def _take_and_check_fit(self, victim: Applicant, queue: ClusterQueueState, reason: str) -> bool:
        self.take(PreemptionTarget(victim, queue, reason))
        # `run` has already added the preemptor's request to the queue's usage.
        return all(self.queue.free(slot) >= 0 for slot in self.needed)

    def _is_fair(self, victim: Applicant, queue: ClusterQueueState, strategy: str) -> bool:
        """Return whether `strategy` allows the eviction of `victim` from `queue`.

        This compares the shares of two children of the common cohort: that on the preemptor's
        side, and that on the victim's side, either before or after the eviction.
        """
        common_index, victim_branch = self.find_common_cohort(queue)
        preemptor_share = self.queue.path_to_root[common_index - 1].share()
        victim_side = victim_branch[-1]
        if strategy != _FINAL_SHARE_STRATEGY:
            return preemptor_share < victim_side.share()
        queue.add_usage(victim.usage, -1)
        final_share = victim_side.share()
        queue.add_usage(victim.usage)
        return preemptor_share <= final_share

    def _queues_by_share(
        self, node: QuotaNode, remaining: _CandidatesByQueue
    ) -> Iterator[ClusterQueueState]:
        """Keep yielding the queue at or below `node` from which to take the next victim.

        Each cohort passes the choice on to its child with the highest share. The caller must
        shorten `remaining` for every yielded queue. An eviction changes the shares of its own
        branch only, so the other children keep their rank.
        """
        preemptor_path = self.queue.path_to_root
        preemptor_side = next((step for step in preemptor_path if step.parent is node), None)
        ranked = self._rank_children(node, remaining)
        branches: dict[QuotaNode, Iterator[ClusterQueueState]] = {}
        # Away from the preemptor's path, nothing is taken from a node that does not borrow.
        while node in preemptor_path or node.borrows(node.total):
            if isinstance(node, ClusterQueueState) and remaining.get(node):
                yield node
                continue
            if not ranked:
                return
            highest_rank = ranked.pop(0)
            child = highest_rank[-1]
            if (
                preemptor_side
                and not self.is_within_nominal
                and child.share() < preemptor_side.share()
            ):
                # No strategy takes from a lower share, and the preemptor's side, which ranks
                # higher, has no candidates left.
                return
            branch = branches.setdefault(child, self._queues_by_share(child, remaining))
            if queue := next(branch, None):
                yield queue
                insort(ranked, _rank(child, remaining, self.queue))

    def _rank_children(self, node: QuotaNode, remaining: _CandidatesByQueue) -> list[_Rank]:
        """Return the current ranks of a cohort's children, sorted; none if `node` is a queue.

        The cached ranks are out of date for the children above the preemptor or above a victim.
        """
        changed_children: set[QuotaNode] = set()
        if node.children:
            queues = (self.queue, *(target.queue for target in self.taken))
            changed_children = {
                step for queue in queues for step in queue.path_to_root if step.parent is node
            }
        ranked = [rank for rank in self.ranks.get(node, ()) if rank[-1] not in changed_children]
        for child in changed_children:
            insort(ranked, _rank(child, remaining, self.queue))
        return ranked


def _rank(
    node: QuotaNode, candidates: _CandidatesByQueue, preemptor_queue: ClusterQueueState | None
) -> _Rank:
    """Return a key by which the node that should lose a Workload first sorts first.

    That is the node with the highest share. Among equal shares, cohorts (0) come before queues with
    candidates (1), and such queues are ordered by their first candidate.
    """
    borrows_at_zero_weight, share = node.share()
    has_finite_share = not borrows_at_zero_weight
    if isinstance(node, ClusterQueueState) and candidates.get(node):
        is_not_evicted, *rest_of_order = candidates[node][0].victim_order()
        is_own_queue = node is preemptor_queue
        return has_finite_share, -share, 1, is_not_evicted, is_own_queue, rest_of_order, node
    return has_finite_share, -share, 0, node.name, isinstance(node, ClusterQueueState), node
