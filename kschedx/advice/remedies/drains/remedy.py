"""Searches for the sets of edits that let a stuck drain or node upgrade finish.

One edit is often not enough: with --ignore-daemonsets, say, the drain only gets as far as a
PodDisruptionBudget. So the search adds an edit for the pod that blocks the drain, simulates the
drain again, and repeats that until no pod blocks it. The single remedies are in `ways.py`. A
`ProposedEdits` is a set of edits to simulate, and the `GoalSearch` holds the stuck drain and the
fixes so far. A `plan` describes the drain. If `plan.replacement` is set, the drain is part of a
node upgrade.
"""

from collections.abc import Iterator, Sequence
from itertools import islice
from typing import Final, cast

from kschedx.advice.edits.added_nodes import AddNode
from kschedx.advice.edits.drains import BudgetEdit, OneNodeAtATime, needs_unknown_replica_field
from kschedx.advice.edits.edit import Edits
from kschedx.advice.fix import Fix
from kschedx.advice.remedies.drains.finishing_pods import finishing_step
from kschedx.advice.remedies.drains.manual import last_resort_fixes, with_advice_on_budget
from kschedx.advice.remedies.drains.room import with_node_edits
from kschedx.advice.remedies.drains.ways import (
    DrainEdits,
    DrainRemedy,
    PodRemedies,
    edit_identity,
)
from kschedx.advice.remedies.remedy import Remedy
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.advice.trials.goal import GoalSearch
from kschedx.advice.trials.search import ProposedEdits
from kschedx.base.record import Record, field, replace
from kschedx.changes.scenarios.drain.kubectl import NEEDED_OPTION, UnevictedPod
from kschedx.changes.scenarios.drain.maintenance import SimulatedMaintenance
from kschedx.changes.scenarios.drain.node_replacement import NodeReplacement
from kschedx.changes.scenarios.drain.variants import stays_despite_room, with_quick_stops
from kschedx.changes.verdicts.risk import RiskCode

_MAX_DEPTH: Final = 5
"""Maximum number of remedies, such as adding a node, that one fix combines."""

REMEDIES: Final[tuple[DrainRemedy, ...]] = (
    PodRemedies.wait_differently,
    PodRemedies.respect_cordon,
    PodRemedies.narrow_budget,
    PodRemedies.add_instance,
    PodRemedies.one_at_a_time,
    PodRemedies.restart,
    PodRemedies.evict_unhealthy,
    PodRemedies.honor_taints,
    PodRemedies.scale_up,
    PodRemedies.reorder_nodes,
    PodRemedies.relax_rule,
    PodRemedies.move_pods,
    PodRemedies.add_node,
    PodRemedies.delete_extra_budget,
    PodRemedies.count_in_pods,
    PodRemedies.allow_one_eviction,
    PodRemedies.loosen_via_operator,
)
"""The remedies for a blocked pod, in the order in which they are tried."""

PREFERRED_REMEDIES: Final[tuple[DrainRemedy, ...]] = (
    PodRemedies.respect_cordon,
    PodRemedies.narrow_budget,
    PodRemedies.one_at_a_time,
    PodRemedies.reorder_nodes,
    PodRemedies.add_node,
    PodRemedies.count_in_pods,
)
"""The remedies whose fixes can rank highest, with a kind before `RemedyKind.STEP_ASIDE`."""


def propose_for_stuck_drain(goal: GoalSearch) -> Iterator[ProposedEdits]:
    """Yield a fix for each remedy that works, and --disable-eviction as the last resort."""
    blockers = goal.blockers
    if blockers is None or not _is_stuck(blockers.stuck_run):
        return
    stuck = blockers.stuck_run
    blocked_by_budgets = tuple(blockers.pod_by_budget.values())
    builder = _FixBuilder(goal, stuck, blocked_by_budgets, REMEDIES)
    # If only one fix is shown, the search can stop at a fix that no other could outrank.
    if goal.shown_fix_count == 1 and (best := builder.unbeatable_candidates()):
        yield from best
        return
    yield from builder.candidates()

    plan = stuck.maintenance
    # An upgrade with a time limit is run by a managed service, to which the user passes no flags.
    is_managed = plan.replacement is not None and plan.options.timeout_seconds
    if not blocked_by_budgets or is_managed:
        return
    drained_nodes = plan.nodes if plan.replacement is None else (stuck.stuck_node_name,)
    has_other_node = not plan.cluster.nodes.keys() <= set(drained_nodes)
    # Bypass the budgets only if the pods have nowhere to go, or if no other advice is sure to work.
    if (
        not has_other_node
        or _is_up_to_unknown_operator(goal.working_fixes, stuck)
        or all(map(_is_partial_wait, advice_for_drain(goal, goal.working_fixes)))
    ):
        bypass = _FixBuilder(goal, stuck, blocked_by_budgets, (PodRemedies.bypass_budgets,))
        yield from islice(bypass.candidates(), 1)


def _is_up_to_unknown_operator(fixes: Sequence[Fix], stuck: SimulatedMaintenance) -> bool:
    """Return whether an operator owns both replicas and budget, and may let neither be changed."""
    others = [fix for fix in fixes if not needs_unknown_replica_field(fix.edits)]
    return len(others) < len(fixes) and all(
        any(
            isinstance(edit, BudgetEdit) and stuck.operators.unknown_owner(edit.budget)
            for edit in fix.edits
        )
        for fix in others
    )


def _is_partial_wait(fix: Fix) -> bool:
    """Return whether the fix waits for some pods to end, while others block the drain too."""
    return fix.remedy_kind is RemedyKind.WAIT and not fix.counts_as_solution


def advice_for_drain(goal: GoalSearch, fixes: Sequence[Fix]) -> Sequence[Fix]:
    """Return the tested `fixes`, together with the advice that cannot be simulated."""
    if goal.drain is None or (blockers := goal.drain.blockers) is None:
        return fixes
    # If kubectl lacks an option, a budget shows only in the drain that has the option.
    at_budget = (
        blockers.run_with_options if blockers.has_budget_behind_options else blockers.stuck_run
    )
    # This also holds if there is no fix at all. An edit's `approver` names who must agree to it.
    has_only_risky_flags = all(
        fix.remedy_kind is RemedyKind.DRAIN_FLAG and any(edit.approver for edit in fix.edits)
        for fix in fixes
    )
    last_resorts = (
        last_resort_fixes(blockers.stuck_run, goal.drain.run_report) if has_only_risky_flags else ()
    )
    advice = with_advice_on_budget(at_budget, (*last_resorts, *fixes))
    if waiting := finishing_step(at_budget, blockers.pod_by_budget.values()):
        advice.append(Fix.of_manual_step(waiting))
    return advice


def _is_stuck(simulated: SimulatedMaintenance) -> bool:
    """Whether a pod blocks the drain, in a simulation whose events do not repeat forever."""
    return bool(simulated.stuck_node_name) and simulated.world.settled


class _FixBuilder(Record):
    """Builds one fix for each remedy, by adding edits until the drain finishes.

    Whenever a pod blocks the drain, a fix tries its own ("preferred") remedy first. If that does
    not apply, it uses the first other remedy that does.
    """

    goal: GoalSearch
    stuck: SimulatedMaintenance
    """The simulated drain without any edit."""
    blocking: Sequence[UnevictedPod]
    """A pod for each budget that stops the drain, so that one fix can deal with all."""
    remedies: Sequence[DrainRemedy]
    room_cache: dict[object, list[Edits]] = field(default_factory=dict)
    """The results of the searches for new nodes or moves, which all proposals share."""

    def candidates(self) -> Iterator[ProposedEdits]:
        """Yield the proposals with which the drain finishes, then shorter versions of the fixes."""
        empty = DrainEdits((), plan=self.stuck.maintenance, preferred=self.remedies[0])
        for remedy in self.remedies:
            yield from self._complete(replace(empty, preferred=remedy))
        # Try each fix without one of its edits. If that works, the caller drops the longer fix.
        for fix in self.goal.working_fixes:  # the caller appends to this list during the loop
            identities = frozenset(map(edit_identity, fix.edits))
            if 1 < len(identities) <= _MAX_DEPTH:
                for omitted in sorted(identities, key=repr):
                    yield from self._complete(replace(empty, allowed_edits=identities - {omitted}))

    def unbeatable_candidates(self) -> list[ProposedEdits]:
        """Return the harmless fixes that outrank any fix which the other remedies could give."""
        goal = self.goal
        flawless = []
        for candidate in replace(self, remedies=PREFERRED_REMEDIES).candidates():
            if goal.remedy_kind_of(candidate) >= RemedyKind.STEP_ASIDE:
                continue  # Lower kinds rank higher, so another remedy could outrank this fix.
            fix = goal.simulate_fix(candidate)
            is_harmless = fix.solves_problem and not (
                fix.reason_to_avoid or any(fix.count_losses())
            )
            if is_harmless and goal.simulate(candidate).holds_in_all_orders:
                flawless.append(candidate)
        return flawless

    def _complete(self, start: DrainEdits) -> Iterator[ProposedEdits]:
        """Add edits until no pod blocks the drain, and yield the result; nothing if that fails."""
        proposed = start
        simulated = self.stuck
        # What the budgets need only shows once kubectl has its flags, which takes one round.
        lacks_flag = simulated.blocked_pods[0].block_reason in NEEDED_OPTION
        depth_of_budgets = 1 if lacks_flag else 0
        for depth in range(_MAX_DEPTH):
            other_pods = list(simulated.blocked_pods) if depth > 0 else []
            if depth == depth_of_budgets:
                other_pods += self.blocking
            extended = self._extend_for_all(proposed, simulated, other_pods)
            if extended is None:
                return
            proposed = extended
            candidate, simulated = self._simulate(proposed)
            if not _is_stuck(simulated):
                if self._uncordons_deleted_node(candidate):
                    return
                # Without its preferred remedy, a proposal only repeats the first one.
                if proposed.used_preferred or proposed.preferred == self.remedies[0]:
                    with_another_node = self._with_another_node(proposed, simulated)
                    yield with_another_node or candidate
                    if simulated.left_pending and not with_another_node:
                        yield from self._complete_node_by_node(start)
                return

    def _complete_node_by_node(self, start: DrainEdits) -> Iterator[ProposedEdits]:
        """Complete the proposal `start` again, for a drain that takes its nodes in turn.

        Edits that let all nodes be drained at once may leave the evicted pods no node.
        """
        if start.plan.replacement is not None or len(start.plan.nodes) == 1:
            return
        edit = OneNodeAtATime()
        step = edit.linked_step(self.stuck.blocked_pods[0].pod.pod, start.plan.cluster)
        in_turn = start.with_edit(edit, replace(start.plan, replacement=NodeReplacement()), step)
        if not in_turn.is_allowed:
            return
        candidate, simulated = self._simulate(in_turn)
        if _is_stuck(simulated):
            yield from replace(self, stuck=simulated)._complete(in_turn)
        elif not self._uncordons_deleted_node(candidate):
            yield candidate

    def _uncordons_deleted_node(self, candidate: ProposedEdits) -> bool:
        """Return whether the proposal lets pods return to a node that the user's script deletes."""
        if self.goal.script is None or OneNodeAtATime() not in candidate.edits:
            return False
        remaining_nodes = self.goal.simulate(candidate).run.world.cluster.nodes
        return any(name not in remaining_nodes for name in self.stuck.maintenance.nodes)

    def _with_another_node(
        self, proposed: DrainEdits, simulated: SimulatedMaintenance
    ) -> ProposedEdits | None:
        """Return the proposal with one more new node, if it leaves pods Pending and that cures it.

        The pods of a later edit, such as an extra replica, can take the room that the proposal's
        first edit has added for the evicted pods. Return None if that is not the case.
        """
        first_edit = proposed.edits[0]
        if not (
            isinstance(first_edit, AddNode) and len(proposed.edits) > 1 and simulated.left_pending
        ):
            return None
        add_more = first_edit.for_more_pods(1)
        step = add_more.linked_step(
            self.stuck.blocked_pods[0].pod.pod, self.stuck.maintenance.cluster
        )
        edits = (add_more, *proposed.edits[1:])
        steps = (step, *proposed.steps[1:])
        plan = with_node_edits(proposed.plan, (add_more,))
        candidate, after = self._simulate(replace(proposed, edits=edits, steps=steps, plan=plan))
        return None if _is_stuck(after) or after.left_pending else candidate

    def _simulate(self, proposed: DrainEdits) -> tuple[ProposedEdits, SimulatedMaintenance]:
        """Return the proposal in the form that the search takes, and its simulated drain."""
        candidate = ProposedEdits(proposed.edits, scenario=proposed.plan, steps=proposed.steps)
        simulated = cast("SimulatedMaintenance", self.goal.simulate(candidate).simulated_part)
        # With the edits, an upgrade may get further, and then exceed the service's time limit
        # because of long grace periods. That is no fault of the edits, so let pods stop at once.
        # `with_quick_stops` returns such a plan only for a run in which a node has timed out.
        is_upgrade_within_time = proposed.plan.replacement and not with_quick_stops(self.stuck)
        if is_upgrade_within_time and (quick_plan := with_quick_stops(simulated)):
            # The goal caches its simulations by their edits, which stay the same.
            is_for_one_workload = False
            del self.goal.simulations[proposed.edits, self.goal.owner, is_for_one_workload]
            return self._simulate(replace(proposed, plan=quick_plan))
        return candidate, simulated

    def _extend_for_all(
        self, proposed: DrainEdits, simulated: SimulatedMaintenance, others: Sequence[UnevictedPod]
    ) -> DrainEdits | None:
        """Add an edit for the first blocked pod, and for each of the `others` that never leaves.

        Pods whose budgets only wait for room may profit from the same edit, so they get none yet.
        Return None if no remedy applies to the first pod.
        """
        first = simulated.blocked_pods[0]
        extended = self._extend(proposed, simulated, first)
        if extended is None:
            return None
        handled_budgets = {first.budgets}
        for other in others:
            if other.budgets not in handled_budgets and stays_despite_room(simulated, other):
                handled_budgets.add(other.budgets)
                extended = self._extend(extended, simulated, other) or extended
        return extended

    def _extend(
        self, proposed: DrainEdits, simulated: SimulatedMaintenance, blocked: UnevictedPod
    ) -> DrainEdits | None:
        """Return the proposal with an edit that should let the pod `blocked` leave its node.

        Return None if no remedy applies to that pod.
        """
        for_pod = PodRemedies(self.stuck, proposed, simulated, blocked, self.room_cache)
        # The nodes are reordered only in the fix that prefers this remedy.
        fallbacks = (remedy for remedy in self.remedies if remedy != PodRemedies.reorder_nodes)
        for remedy in dict.fromkeys(
            (PodRemedies.add_needed_options, proposed.preferred, *fallbacks)
        ):
            allowed = (candidate for candidate in remedy(for_pod) if candidate.is_allowed)
            if extended := next(allowed, None):
                used_preferred = proposed.used_preferred or remedy == proposed.preferred
                return replace(extended, used_preferred=used_preferred)
        return None


REMEDY: Final[Remedy] = Remedy(
    propose_by_risk=dict.fromkeys(
        (RiskCode.REFUSED, RiskCode.STUCK, RiskCode.DEADLINE), propose_for_stuck_drain
    )
)
