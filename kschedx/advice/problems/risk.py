"""RiskProblem: the worst risk of a rollout, a drain, a failure, a script or manifests."""

from collections.abc import Callable, Iterator, Sequence
from functools import partial
from itertools import islice
from typing import Final, Self

from kschedx.advice.candidate import Candidate
from kschedx.advice.edits.edit import Edits
from kschedx.advice.edits.manual import ManualStep
from kschedx.advice.edits.moves import replicas
from kschedx.advice.edits.rollback import CorrectChange
from kschedx.advice.fix import Fix, Fixes
from kschedx.advice.pipeline import AdviceProblem, ManualProblem, advise
from kschedx.advice.problems.change_fixes import ChangeFixes
from kschedx.advice.problems.change_incident import has_remedies, solve
from kschedx.advice.problems.same_cause import by_cause
from kschedx.advice.problems.tried_fix import TriedFix
from kschedx.advice.remedies.drains.manual import manual_fixes
from kschedx.advice.remedies.drains.remedy import advice_for_drain
from kschedx.advice.remedies.manifest_steps import steps_for
from kschedx.advice.remedies.new_nodes.room_for_change import later_obstacle
from kschedx.advice.remedies.repair_failed_nodes import (
    advice_for_failure,
)
from kschedx.advice.remedies.rollout_steps import (
    advice_for_rollout,
    rollback_of,
    steps_to_go_on,
)
from kschedx.advice.repetition import Repetition
from kschedx.advice.trials.culprit import KEEPS_PLACE, keeps_place
from kschedx.advice.trials.facts import ProblemFacts
from kschedx.advice.trials.goal import Goal
from kschedx.advice.trials.review import Review
from kschedx.advice.trials.search import Trial
from kschedx.advice.wording.fixes import word_candidate, wording_for
from kschedx.base.record import cached_property, field, replace
from kschedx.base.work import Allowance, SearchKind
from kschedx.changes.detection.detectors.availability import preemptors_of
from kschedx.changes.detection.result import ChangeResult
from kschedx.changes.scenarios.rollout.stuck_rollout import StuckRollout
from kschedx.changes.verdicts.origin import NEXT_ROLLOUT, RiskOrigin
from kschedx.changes.verdicts.outcomes import change_outcome
from kschedx.changes.verdicts.risk import DRAIN, ChangeOutcome, Risk, RiskCode
from kschedx.diagnosis.explain.history.change import ChangeCode, RecentChange, Suspect
from kschedx.diagnosis.explain.history.culprit import Culprit
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.storage import PersistentVolumeClaim
from kschedx.model.cluster.pod_workload import top_workload
from kschedx.model.cluster.quotas import QuotaRefusal
from kschedx.replay.simulate.orders import MAX_RUNS
from kschedx.replay.simulate.pod_limit import MAX_PODS_PER_CONTROLLER

_MAX_GOALS: Final = 8
"""If the worst risk has no fix, this many risks are tried in all."""


class RiskProblem(AdviceProblem):
    """The problem of removing one risk. If no edit does, the next risks are tried."""

    risk: Risk
    goals: Sequence[Goal]
    result: ChangeResult | None = None
    """The whole change, if it was assessed."""
    of_origin: Callable[[RiskOrigin], AdviceProblem] = lambda origin: ManualProblem(
        steps_for(origin)
    )
    """The function that gives the problem of the risk's origin, if the remedies find no fix."""
    _of_origin: dict[Edits, AdviceProblem] = field(default_factory=dict)
    """The edits that this problem has proposed, which it also prices and words."""
    _solved: list[Goal] = field(default_factory=list)
    _tried: dict[Edits, TriedFix] = field(default_factory=dict)

    @classmethod
    def of_change(cls, result: ChangeResult, *, wants_all: bool) -> Self:
        goals = goals_of(result, wants_all=wants_all)
        # A loss that no written object causes, as that of a local disk, has no fix of its own.
        leading = result.assessment.leading_risk
        return cls(leading if leading.origin else result.assessment.risks[0], list(goals), result)

    @classmethod
    def of_goal(cls, goal: Goal) -> Self:
        return cls(goal.risk, [goal])

    @cached_property
    def facts(self) -> ProblemFacts:
        if not self.goals:
            return ProblemFacts(is_refusal=self.risk.code is RiskCode.REFUSED)
        return _facts_of(self.goals[0])

    def propose(self, review: Review) -> list[Candidate]:
        found: list[Candidate] = []
        with Allowance(SearchKind.FIXES):
            for goal in islice(by_cause(self.goals), _MAX_GOALS):
                review.problem = replace(_facts_of(goal), workload=goal.item())
                own = self._for_goal(goal, review)
                if all(each.harm for each in own):
                    found = found or own
                elif _answers(goal, self.risk):
                    self._solved[:] = [goal]
                    return own
                else:
                    note = Row(Label.NOTE, f"this is only for another risk: {goal.risk.clause}")
                    found += (replace(e.with_rows(note), is_for_lesser_risk=True) for e in own)
                    break
        return [*self._without_edits(review), *found]

    def _for_goal(self, goal: Goal, review: Review) -> list[Candidate]:
        """Return what the solver finds for one goal, with the steps that are not simulated."""
        self._solved.append(goal)
        solved = solve(goal, review)
        stuck = goal.rollout
        found = [self._priced(each, goal) for each in solved if not each.harm]
        if stuck is not None:
            found += advice_for_rollout(stuck, tuple(found))
            rollouts = self.result.rollouts if self.result else ()
            if any(e.stuck is stuck and e.is_under_way and e.run_with_undo.undo for e in rollouts):
                found += rollback_of(stuck)
        return [*advice_for_drain(goal, found), *(each for each in solved if each.harm)]

    def _priced(self, candidate: Candidate, goal: Goal) -> Candidate:
        if not candidate.replayed:
            return candidate
        latest = {tried.trial.edits: tried for tried in goal.tried.values()}
        self._tried[candidate.edits] = TriedFix(latest[candidate.edits])
        return self._tried[candidate.edits].priced(candidate)

    def _without_edits(self, review: Review) -> Iterator[Candidate]:
        """Yield what a person can do about a risk that no edit removes."""
        if (result := self.result) is None:
            return
        if self.risk is result.assessment.risks[0]:
            if result.rollouts:
                yield from steps_to_go_on(result.rollouts[0].stuck)
            if result.drain and not result.drain.blockers:
                yield from manual_fixes(result.drain.worst, result.drain.run)
        yield from advice_for_failure(self.risk, result.worst.world)
        # Only for a claim of its own do they speak of manifests.
        if self.risk.origin and self.risk.origin.object.kind != PersistentVolumeClaim.kind_name:
            problem = self.of_origin(self.risk.origin)
            if problem.facts.pod is not None:
                review.problem = problem.facts
            for candidate in problem.propose(review):
                self._of_origin[candidate.edits] = problem
                yield candidate

    def simulate(self, candidate: Candidate) -> Candidate:
        problem = self._of_origin.get(candidate.edits)
        return problem.simulate(candidate) if problem else candidate

    def _trial_of(self, candidate: Candidate) -> TriedFix | None:
        is_own = candidate.replayed and not (
            candidate.context or candidate.edits in self._of_origin
        )
        return self._tried.get(candidate.edits) if is_own else None

    def repeat(self, candidate: Candidate) -> Repetition | None:
        own = self._trial_of(candidate)
        return own.repeat() if own else None

    def holds(self, candidate: Candidate, place: int) -> bool:
        own = self._trial_of(candidate)
        if own is None or not candidate.complete or place >= own.tried.goal.wanted:
            return True
        return own.tried.holds_in_all_orders

    def word(self, candidate: Candidate) -> Fix:
        if problem := self._of_origin.get(candidate.edits):
            return problem.word(candidate)
        if candidate.harm:
            goal = self._solved[0]
            wording = wording_for(goal.pod(), goal.cluster, None if goal.rollout else "")
            return word_candidate(candidate, wording)
        if (own := self._trial_of(candidate)) is None:
            return (
                word_candidate(candidate, candidate.context)
                if candidate.context
                else Fix.of(candidate)
            )
        if keeps_place(candidate, self.facts):
            candidate = candidate.with_rows(KEEPS_PLACE)
        return own.worded(candidate)

    def with_remarks(self, fixes: Fixes) -> ChangeFixes:
        """Add what the trials have shown about a rollout or a drain that is stuck."""
        found = ChangeFixes.of(fixes)
        goal = next(iter(self._solved), None)
        if goal is None:
            return found
        helping = {fix.codes for fix in fixes.items}
        simulated = (f for f in fixes.items if goal.rollout and f.replayed and _is_of_cluster(f))
        rollouts = {fix.edits: goal.simulate(Trial(fix.edits)).rollout for fix in simulated}
        return replace(
            found,
            avoid=tuple(fix for fix in fixes.avoid if goal.drain or fix.codes not in helping),
            is_for_stop=bool(goal.rollout or goal.drain),
            runs={edits: each.run for edits, each in rollouts.items() if each},
            failed=tuple(
                each
                for codes, each in (goal.failed | goal.impossible).items()
                if codes not in helping
            ),
            later_obstacle=later_obstacle(goal),
        )


def _is_of_cluster(fix: Fix) -> bool:
    return not isinstance(fix.edits[0], CorrectChange | ManualStep)


def _facts_of(goal: Goal) -> ProblemFacts:
    """Return what `why` would know of the problem, once it has happened."""
    evidence = goal.investigation.evidence if goal.investigation else None
    if goal.drain is not None:
        return ProblemFacts(
            cluster=goal.cluster, pod=evidence.pod if evidence else None, can_be_repeated=True
        )
    stuck = goal.rollout
    stored = goal.stored()
    facts = ProblemFacts(
        cluster=goal.cluster,
        can_be_repeated=True,
        before_change=stored.template if stored else None,
        is_new_workload=stored is None and goal.owner in goal.run.world.subjects,
        exceeds_quota=any(isinstance(each, QuotaRefusal) for each in goal.without_edits.refusals),
    )
    if stuck is None:
        # The victim of a preemption has a claim to a priority, so those rules are not for it.
        is_victim = bool(preemptors_of(goal.owner, goal.run.world))
        pod = evidence.pod if evidence and not is_victim else None
        return replace(facts, pod=pod, evidence=evidence)
    pending = stuck.worst.stuck_pod
    return replace(
        facts,
        pod=pending.pod if pending else stuck.pod,
        evidence=stuck.pending.evidence if stuck.pending else None,
        culprit=_culprit_of(stuck),
        waits_for_old_pods=bool(stuck.worst.old) and not stuck.run.thieves,
    )


def _culprit_of(stuck: StuckRollout) -> Culprit | None:
    """Return the pods that will take the place of an old pod, as the culprit."""
    cluster = stuck.cluster
    world = stuck.worst.world
    takers = [live.pod for live in world.store.pods.with_keys(e.pod for e in stuck.run.thieves)]
    if not takers:
        return None
    name = top_workload(takers[0], cluster.snapshot)
    change = RecentChange(ChangeCode.PLACE_TAKEN, name, str(name), "takes the place")
    running = sum(bool(pod.spec.node_name) for pod in replicas(takers[0], cluster))
    return Culprit((), displacement=Suspect(change, tuple(takers), replicas=running))


def first_fix(result: ChangeResult, risk: Risk) -> Fix | None:
    """Return the best fix for one risk of a change; None if there is none."""
    goals = (each for each in goals_of(result, wants_all=False) if each.risk.key == risk.key)
    problem = RiskProblem(risk, [replace(each, wanted=1) for each in goals], result)
    return next(iter(advise(problem).items), None)


def goals_of(result: ChangeResult, *, wants_all: bool) -> Iterator[Goal]:
    """Yield a goal for each risk that has proposers. What is stuck comes first."""
    risks = result.assessment.risks
    drain = result.drain
    made = (run.world.choices for run in result.runs[1:MAX_RUNS] if run is not result.worst)
    goal = partial(
        Goal, options=result.options, known=risks, orders=list(made), wants_all=wants_all
    )
    is_absurd = any(
        each.is_subject and each.wanted - each.before > MAX_PODS_PER_CONTROLLER
        for each in result.effects
    )
    if (
        is_absurd
        or result.worst.world.stopped_because
        or change_outcome(result.assessment) is ChangeOutcome.REFUSED
    ):
        return
    if drain is not None and drain.blockers is not None:
        stuck = drain.blockers.stuck
        yield goal(
            next(e for e in result.risks_of(DRAIN) if has_remedies(e.code)),
            stuck.scenario.whole(stuck),
            drain=drain,
        )
    for each in result.rollouts:
        if each.outcome.finding:
            run = each.worst.scenario.whole(each.worst)
            yield goal(result.risks_of(each.worst.owner)[0], run, rollout=each.stuck)
    is_stuck = (drain and drain.outcome.finding) or any(
        each.outcome.finding for each in result.rollouts
    )
    if is_stuck:
        return
    for risk in risks:
        has_owner = risk.workload is not None or risk.code is RiskCode.OUTAGE
        is_simulated = risk.origin is None or risk.origin.about == NEXT_ROLLOUT
        if has_owner and is_simulated and has_remedies(risk.code) and not risk.part:
            run = result.run_with(risk)
            has_restarts = risk.code is RiskCode.NO_RESTART and run is result.worst
            yield goal(risk, run, result=result if has_restarts else None)


def _answers(goal: Goal, worst: Risk) -> bool:
    """Return whether the fixes for a goal are about the risk in the first sentence."""
    if worst.code is RiskCode.DATA_LOSS:
        return False  # whatever lets the pods start afterwards, the data is gone
    is_same = goal.risk.key == worst.key or (
        worst.workload and goal.risk.workload == worst.workload
    )
    return bool(is_same or goal.rollout or goal.drain)
