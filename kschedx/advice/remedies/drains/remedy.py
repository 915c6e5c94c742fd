"""Proposes the edits that let a stuck drain or node upgrade finish."""

from collections.abc import Iterator, Sequence
from itertools import islice
from typing import Final, cast

from kschedx.advice.candidate import Candidate
from kschedx.advice.edits.added_nodes import AddNode
from kschedx.advice.edits.edit import Edits
from kschedx.advice.remedies.drains.manual import manual_fixes, with_advice_on_budget
from kschedx.advice.remedies.drains.room import with_node_edits
from kschedx.advice.remedies.drains.ways import (
    PREFERRED_REMEDIES,
    REMEDIES,
    DrainRemedy,
    DrainTrial,
    Remedies,
    edit_identity,
)
from kschedx.advice.remedies.remedy import Remedy
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.advice.trials.goal import Goal
from kschedx.advice.trials.search import Trial
from kschedx.base.record import Record, field, replace
from kschedx.changes.scenarios.drain.kubectl import NEEDED_OPTION, UnevictedPod
from kschedx.changes.scenarios.drain.maintenance import SimulatedMaintenance
from kschedx.changes.scenarios.drain.variants import never_leaves, with_quick_stops
from kschedx.changes.verdicts.risk import RiskCode

_MAX_DEPTH: Final = 5
"""Maximum number of remedies, such as adding a node, that one fix combines."""


def for_stuck_drain(goal: Goal) -> Iterator[Trial]:
    """Yield a fix for each remedy, and --disable-eviction as the last resort."""
    blockers = goal.blockers
    if blockers is None or not _is_stuck(blockers.stuck):
        return
    stuck = blockers.stuck
    blocking = tuple(blockers.pods.values())
    chains = _Chains(goal, stuck, blocking, REMEDIES)
    if goal.wanted == 1 and (best := chains.unbeatable()):
        yield from best
        return
    yield from chains.candidates()
    plan = stuck.maintenance
    drained = plan.nodes if plan.replacement is None else (stuck.stopped_at,)
    has_other_node = not plan.cluster.nodes.keys() <= set(drained)
    is_managed = plan.replacement is not None and plan.options.timeout_seconds
    if (
        blocking
        and not is_managed
        and not (has_other_node and advice_for_drain(goal, goal.working))
    ):
        yield from islice(
            _Chains(goal, stuck, blocking, (Remedies.bypass_budgets,)).candidates(), 1
        )


def advice_for_drain(goal: Goal, found: Sequence[Candidate]) -> Sequence[Candidate]:
    """Return the fixes that were `found`, with the advice that cannot be simulated."""
    if goal.drain is None or (blockers := goal.drain.blockers) is None:
        return found
    first = blockers.with_options if blockers.has_budget_behind_options else blockers.stuck
    is_last_resort = all(
        fix.remedy_kind is RemedyKind.DRAIN_FLAG and any(e.ask for e in fix.edits) for fix in found
    )
    manual = manual_fixes(blockers.stuck, goal.drain.run) if is_last_resort else ()
    return with_advice_on_budget(first, (*manual, *found))


def _is_stuck(simulated: SimulatedMaintenance) -> bool:
    """Whether a pod blocks the drain, in a simulation whose events do not repeat forever."""
    return bool(simulated.stopped_at) and simulated.world.settled


class _Chains(Record):
    """Builds one sequence of edits for each remedy.

    Whenever a pod blocks the drain, a sequence tries its own remedy first. If that does not apply,
    it uses the first other remedy that does.
    """

    goal: Goal
    stuck: SimulatedMaintenance
    blocking: Sequence[UnevictedPod]
    """A pod for each budget that stops the drain, so that one fix can deal with all."""
    remedies: Sequence[DrainRemedy]
    rooms: dict[object, list[Edits]] = field(default_factory=dict)

    def candidates(self) -> Iterator[Trial]:
        empty = DrainTrial((), plan=self.stuck.maintenance, preferred=self.remedies[0])
        for remedy in self.remedies:
            yield from self._completed(replace(empty, preferred=remedy))
        # If a fix also works without one of its edits, the search drops the longer one.
        for fix in self.goal.working:  # the list grows meanwhile
            every = frozenset(map(edit_identity, fix.edits))
            if 1 < len(every) <= _MAX_DEPTH:
                for edit in sorted(every, key=repr):
                    yield from self._completed(replace(empty, only=every - {edit}))

    def unbeatable(self) -> list[Trial]:
        """Return the fixes that come before any which the other remedies could give."""
        goal = self.goal
        candidates = replace(self, remedies=PREFERRED_REMEDIES).candidates()

        def is_flawless(candidate: Trial) -> bool:
            fix = goal.tested(candidate)
            is_harmless = fix.complete and not (fix.harm or any(fix.losses()))
            return is_harmless and goal.simulate(candidate).holds_in_all_orders

        preferred = (each for each in candidates if goal.kind_of(each) < RemedyKind.STEP_ASIDE)
        return list(filter(is_flawless, preferred))

    def _completed(self, trial: DrainTrial) -> Iterator[Trial]:
        """Add edits until no pod blocks the drain."""
        simulated = self.stuck
        # What the budgets need only shows once kubectl has its flags.
        is_refused = simulated.blocked[0].why in NEEDED_OPTION
        for depth in range(_MAX_DEPTH):
            others = (
                *(simulated.blocked if depth else ()),
                *(self.blocking if depth == is_refused else ()),
            )
            if (longer := self._extend_for_all(trial, simulated, others)) is None:
                return
            trial = longer
            candidate, simulated = self._simulate(trial)
            if not _is_stuck(simulated):
                # Without its preferred remedy, a trial only repeats what the first one has tried.
                if trial.used_preferred or trial.preferred == self.remedies[0]:
                    yield self._with_another_node(trial, simulated) or candidate
                return

    def _with_another_node(
        self, trial: DrainTrial, simulated: SimulatedMaintenance
    ) -> Trial | None:
        """Add a node, if the pods of a later edit take the room that was for the evicted ones."""
        edit = trial.edits[0]
        if not (isinstance(edit, AddNode) and trial.edits[1:] and simulated.left_pending):
            return None
        more = edit.for_more(1)
        step = more.linked_step(self.stuck.blocked[0].pod.pod, self.stuck.maintenance.cluster)
        edits = (more, *trial.edits[1:])
        steps = (step, *trial.steps[1:])
        plan = with_node_edits(trial.plan, (more,))
        candidate, after = self._simulate(replace(trial, edits=edits, steps=steps, plan=plan))
        return None if _is_stuck(after) or after.left_pending else candidate

    def _simulate(self, trial: DrainTrial) -> tuple[Trial, SimulatedMaintenance]:
        """Simulate a trial. A grace period beyond a service's time limit is no fault of it."""
        candidate = Trial(trial.edits, scenario=trial.plan, steps=trial.steps)
        simulated = cast("SimulatedMaintenance", self.goal.simulate(candidate).part)
        if (
            trial.plan.replacement
            and not with_quick_stops(self.stuck)
            and (quick := with_quick_stops(simulated))
        ):
            del self.goal.tried[trial.edits, self.goal.owner, False]
            return self._simulate(replace(trial, plan=quick))
        return candidate, simulated

    def _extend_for_all(
        self, trial: DrainTrial, simulated: SimulatedMaintenance, others: Sequence[UnevictedPod]
    ) -> DrainTrial | None:
        """Add an edit for the first blocked pod, and for each of the `others` that never leave.

        Pods whose budgets only wait for room may profit from the same edit, so they get none yet.
        """
        first = simulated.blocked[0]
        extended = self._extend(trial, simulated, first)
        done = {first.budgets}
        for other in others:
            if (
                extended is not None
                and other.budgets not in done
                and never_leaves(simulated, other)
            ):
                done.add(other.budgets)
                extended = self._extend(extended, simulated, other) or extended
        return extended

    def _extend(
        self, trial: DrainTrial, simulated: SimulatedMaintenance, first: UnevictedPod
    ) -> DrainTrial | None:
        """Add an edit to the candidate fix `trial`, so that the blocked pod `first` can leave.

        Returns the extended copy, or None if no remedy applies to that pod.
        """
        remedies = Remedies(self.stuck, trial, simulated, first, self.rooms)
        others = (other for other in self.remedies if other != Remedies.reorder_nodes)
        for remedy in dict.fromkeys((Remedies.add_needed_options, trial.preferred, *others)):
            allowed = (candidate for candidate in remedy(remedies) if candidate.is_allowed)
            if extended := next(allowed, None):
                used = trial.used_preferred or remedy == trial.preferred
                return replace(extended, used_preferred=used)
        return None


REMEDY: Final = Remedy(
    against_risk=dict.fromkeys(
        (RiskCode.REFUSED, RiskCode.STUCK, RiskCode.DEADLINE), for_stuck_drain
    )
)
