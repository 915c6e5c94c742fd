"""Run the cycles of Kueue's scheduler in one tree of cohorts, until they change nothing more.

A cycle takes the first waiting Workload, the "head", of each ClusterQueue, and proposes flavors and
preemption victims for it. Then it decides about the heads one by one, since they compete for the
cohort's quota. A head is admitted, evicts other Workloads, stays for the next cycle, or is
"parked": set aside as inadmissible until quota is given back.

An `obstacle` is what keeps a head waiting, and None means that it fits. `starts` has the flavors at
which a head's next try continues, and is empty to begin at the first. A queue's `generation` rises
whenever its holders of quota change.

Upstream: kueue pkg/scheduler/{scheduler,fair_sharing_iterator}.go (v0.19.2).
Differences: full ties, which Kueue breaks by chance, are broken by UID.
"""

import heapq
from collections.abc import Hashable, Iterable, Iterator, Mapping, Sequence
from functools import partial
from typing import Final, NamedTuple

from kschedx.base.record import replace
from kschedx.base.work import Units, charge_work, stop_if_out_of_work
from kschedx.replay.kueue.flavors import FlavorChoice, nominate
from kschedx.replay.kueue.preemption import PreemptionTarget, assume_evicted
from kschedx.replay.kueue.queues import Applicant, ClusterQueueState, CohortTree
from kschedx.replay.kueue.quota import QuotaNode, children_leading_to
from kschedx.replay.kueue.results import QueueObstacle, Slot, Usage, WorkloadEviction

MAX_IDLE_CYCLES: Final = 120
"""The replay stops after this many cycles without progress, even if no state has repeated."""
_NO_FIT_OBSTACLES: Final = (QueueObstacle.NO_FLAVOR, QueueObstacle.NO_VICTIMS)
"""The obstacles of a Workload that was tried, and got neither quota nor victims."""
_REFUSAL_OBSTACLES: Final = (QueueObstacle.NAMESPACE, QueueObstacle.INVALID_RESOURCES)
"""The obstacles for which Kueue rejects a Workload before it looks at any quota."""


class QueueHead(NamedTuple):
    """The first Workload of a queue, with what the cycle proposes for it."""

    applicant: Applicant
    queue: ClusterQueueState
    choice: FlavorChoice


def settle(tree: CohortTree, now: float) -> None:
    """Run scheduling cycles until nothing changes, including for parked Workloads that come back.

    `now` is recorded as the time at which the admitted Workloads got their quota.
    """
    while True:
        _run_cycles_until_they_repeat(tree, now)
        # Both flags unpark the Workloads. Reconciling a cohort also outdates their last tries.
        if tree.needs_reconcile:
            for queue in tree.queues:
                queue.generation += 1
        should_wake = tree.needs_wake or tree.needs_reconcile
        tree.needs_wake = False
        tree.needs_reconcile = False
        if not should_wake:
            return
        woken = [queue.wake() for queue in tree.queues]
        if not any(woken):
            return


def _run_cycles_until_they_repeat(tree: CohortTree, now: float) -> None:
    """Run cycles until no queue has a head, or the heads are in a state that they had before.

    Kueue itself never stops, so a waiting head that alternates between flavors may get either of
    them. The replay shows one of the possible results.
    """
    seen_states: set[Hashable] = set()
    heads = _current_heads(tree)
    while heads:
        charge_work(Units.WORKLOAD_QUEUED * len(heads))
        stop_if_out_of_work()
        tree.cycles += 1
        proposals = [_nominate_head(applicant, queue) for applicant, queue in heads]
        made_progress = _AdmissionCycle(tree, now).run(proposals)
        if made_progress:
            seen_states.clear()
        heads = _current_heads(tree)
        state = tuple(_state_of_head(applicant) for applicant, _ in heads)
        if state in seen_states or len(seen_states) == MAX_IDLE_CYCLES:
            break
        seen_states.add(state)


def _current_heads(tree: CohortTree) -> list[tuple[Applicant, ClusterQueueState]]:
    return [(head, queue) for queue in tree.queues if (head := queue.head())]


def _state_of_head(applicant: Applicant) -> Hashable:
    """Return all that a cycle without progress can change about a head, to detect repetition.

    That is the result of its last try, and the flavors at which its next try starts.
    """
    last_try = applicant.last_try
    status: Hashable = None
    if last_try is not None:
        status = (last_try.obstacle, *(pod_set.flavor_rejections for pod_set in last_try.pod_sets))
    return applicant, status, *applicant.starts.items()


def _nominate_head(applicant: Applicant, queue: ClusterQueueState) -> QueueHead:
    """Propose flavors and victims for a head, continuing where its last try has stopped."""
    tree = queue.cohort_tree
    last_cycle, last_generation = applicant.tried_at
    missed_a_cycle = tree.cycles > last_cycle + 1
    if missed_a_cycle and queue.generation > last_generation:
        # The queue has changed, so start at the first flavor. Upstream: lastAssignmentOutdated.
        applicant.starts = {}
    applicant.tried_at = tree.cycles, queue.generation
    search = partial(nominate, applicant, queue, applicant.starts)
    choice = tree.cached((applicant, *applicant.starts.items()), search)
    return QueueHead(applicant, queue, choice)


class _AdmissionCycle:
    """One scheduling cycle, which decides about the head of each queue in a tree."""

    def __init__(self, tree: CohortTree, now: float) -> None:
        self.tree = tree
        self.now = now
        self.claims: list[tuple[Applicant, ClusterQueueState, Usage]] = []
        """The quota that heads have taken or set aside in this cycle."""
        self.targets: list[PreemptionTarget] = []
        """The victims of the heads that were decided so far."""
        self.preemptors: dict[Applicant, str] = {}
        """For each victim, the key of the head that evicts it."""

    def run(self, heads: list[QueueHead]) -> bool:
        """Decide about the heads. Return whether any was admitted, was parked or evicted others."""
        decisions = [(head, head.choice.result.obstacle) for head in heads if _is_refused(head)]
        contenders = [head for head in heads if not _is_refused(head)]
        decisions += [(head, self._decide(*head)) for head in self._order_heads(contenders)]
        # The claims were only provisional. `_apply` books the quota of the admitted heads.
        for _, queue, usage in self.claims:
            queue.add_usage(usage, -1)
        progress = [self._apply(*head, obstacle) for head, obstacle in decisions]
        return any(progress)

    def _order_heads(self, heads: list[QueueHead]) -> Iterable[QueueHead]:
        """Return the heads in the order in which Kueue decides about them.

        With fair sharing, the result is lazy, because each decision changes the shares.
        """
        if self.tree.settings.fair_sharing is None:
            # Heads that need not borrow go first. Their level is 0.
            return sorted(
                heads, key=lambda head: (head.choice.borrowing_level, head.applicant.queue_order())
            )
        members = children_leading_to(head.queue for head in heads)
        return _fair_order(self.tree.root, members, {head.queue: head for head in heads})

    def _decide(
        self, applicant: Applicant, queue: ClusterQueueState, choice: FlavorChoice
    ) -> QueueObstacle | None:
        """Check a head's proposal against the claims of earlier heads, and claim its quota.

        Return what keeps the head waiting, or None if it is to be admitted.
        """
        obstacle = choice.result.obstacle
        usage = choice.usage
        applicant.blocking_workload_key = ""
        if obstacle is QueueObstacle.NO_FLAVOR:
            return obstacle
        if obstacle is QueueObstacle.NO_VICTIMS:
            # The head keeps quota from later heads, unless its queue can always reclaim it.
            if queue.spec.preemption.reclaim_within_cohort == "Any":
                return obstacle
            usage = _quota_to_set_aside(queue, choice)
        else:
            for target in choice.targets:
                if target.victim in self.preemptors:
                    applicant.blocking_workload_key = self.preemptors[target.victim]
                    return QueueObstacle.VICTIMS_TAKEN
            short_slots = _find_short_slots(queue, usage, choice.targets)
            if short_slots:
                # Kueue also counts the victims of earlier heads as gone.
                short_slots = _find_short_slots(queue, usage, (*self.targets, *choice.targets))
            if short_slots:
                applicant.blocking_workload_key = self._first_claimant_of(short_slots)
                return QueueObstacle.QUOTA_TAKEN
            self.targets += choice.targets
            self.preemptors |= {target.victim: applicant.key for target in choice.targets}
        queue.add_usage(usage)
        self.claims.append((applicant, queue, usage))
        return obstacle

    def _first_claimant_of(self, slots: Sequence[Slot]) -> str:
        """Return the key of the first head that has claimed any of these slots, or ""."""
        for claimant, _, usage in self.claims:
            if any(usage.get(slot) for slot in slots):
                return claimant.key
        return ""

    def _apply(
        self,
        applicant: Applicant,
        queue: ClusterQueueState,
        choice: FlavorChoice,
        obstacle: QueueObstacle | None,
    ) -> bool:
        """Carry out the decision about a head: admit it, evict its victims, or park it.

        Return False if none of this happened, so that the head simply stays in its place.
        """
        result = choice.result
        applicant.last_try = (
            result if obstacle is result.obstacle else replace(result, obstacle=obstacle)
        )
        # After a preemption, Kueue considers every flavor again.
        applicant.starts = {} if obstacle in (None, QueueObstacle.PREEMPTING) else choice.starts
        if obstacle is None:
            queue.dequeue(applicant)
            applicant.eviction = None
            applicant.queued_at = applicant.created
            applicant.admission_checks = queue.checks_for(result.pod_sets)
            queue.reserve_quota(applicant, result.pod_sets, self.now)
            self.tree.needs_reconcile |= queue.is_in_nested_cohort
            return True
        if obstacle is QueueObstacle.PREEMPTING:
            # The `preemptor` goes first until it is admitted, except in a StrictFIFO queue.
            queue.preemptor = None if queue.is_strict_fifo else applicant
            new_targets = [target for target in choice.targets if target.victim.eviction is None]
            for victim, victim_queue, reason in new_targets:
                victim.eviction = WorkloadEviction(
                    "Preempted", preemptor_key=applicant.key, preemption=reason
                )
                applicant.victims[victim.key] = victim.workload
                victim_queue.mark_changed()
            return bool(new_targets)
        # The head of a StrictFIFO queue stays and blocks the queue, unless its namespace is wrong.
        has_flavors_to_try = bool(applicant.starts)
        may_step_aside = not queue.is_strict_fifo and not has_flavors_to_try
        is_inadmissible = obstacle in (*_NO_FIT_OBSTACLES, *_REFUSAL_OBSTACLES)
        if obstacle is QueueObstacle.NAMESPACE or (may_step_aside and is_inadmissible):
            queue.park(applicant, with_twins=obstacle in _NO_FIT_OBSTACLES)
            return True
        return False


def _is_refused(head: QueueHead) -> bool:
    return head.choice.result.obstacle in _REFUSAL_OBSTACLES


def _find_short_slots(
    queue: ClusterQueueState, usage: Usage, targets: Sequence[PreemptionTarget]
) -> list[Slot]:
    """Return the (flavor, resource) pairs in which `usage` does not fit once `targets` are gone."""
    relevant = [target for target in targets if not usage.keys().isdisjoint(target.victim.usage)]
    with assume_evicted(relevant):
        return [slot for slot, amount in usage.items() if amount and amount > queue.free(slot)]


def _quota_to_set_aside(queue: ClusterQueueState, choice: FlavorChoice) -> Usage:
    """Return the quota that a head without victims keeps from the heads after it.

    That is its request, up to the queue's unused nominal quota. A head that borrows may go up to
    the borrowingLimit. Upstream: quotaResourcesToReserve.
    """
    reserved = {}
    for slot, amount in choice.usage.items():
        limit = queue.borrowing_limit.get(slot) if choice.borrowing_level else 0
        room = amount if limit is None else queue.total.get(slot, 0) + limit - queue.used[slot]
        reserved[slot] = max(0, min(amount, room))
    return reserved


def _fair_order(
    node: QuotaNode,
    members: Mapping[QuotaNode, Sequence[QuotaNode]],
    heads: Mapping[QuotaNode, QueueHead],
) -> Iterator[QueueHead]:
    """Yield the heads below a cohort or queue in the order of fair sharing.

    `members` has the children of each cohort that lead to a head. Each child offers its next head,
    and the child wins that would have the lowest share if that head were admitted. A decision
    changes the usage of the winner's branch only, so the other children keep their rank.
    """
    if node in heads:
        yield heads[node]
    branches = {child: _fair_order(child, members, heads) for child in members.get(node, ())}
    heap: list[tuple[tuple[object, ...], QuotaNode, QueueHead]] = []

    def offer_next_head(child: QuotaNode) -> None:
        if head := next(branches[child], None):
            usage = head.choice.usage
            head.queue.add_usage(usage)
            borrows = child.borrows(slot for slot in usage if usage[slot] and slot in child.total)
            rank = borrows, child.share(), head.applicant.queue_order()
            heapq.heappush(heap, (rank, child, head))
            head.queue.add_usage(usage, -1)

    for child in branches:
        offer_next_head(child)
    while heap:
        _, child, head = heapq.heappop(heap)
        yield head
        offer_next_head(child)
