"""`GoalSearch`: tests fixes for one risk of the user's change, by simulating that change again.

The goal is that the risk goes away, such as "the rollout of web gets stuck". `ProposedEdits` may
achieve that, as with a lower request. `simulate` runs the change with them, and the search keeps
these runs as `SimulatedEdits`, with the fixes that have worked and the edits that have failed.
Kubernetes leaves the order of many events open, so edits have to work in more than one order.

In a simulation, `world` is the cluster at the end, and `world.target_workloads` are the workloads
that the change writes. The risk NO_RESTART means that a workload's next pod would fail, such as the
replacement of a deleted pod.

`goal.rollout` is set only if the risk is a stuck rollout, and `goal.drain` only if it is a stuck
drain. Proposed edits with a `scenario` bring their own, already edited change.
"""

from __future__ import annotations

from collections.abc import Sequence

from kschedx.advice.edits.cloud_pools import remedy_kind_in_cluster
from kschedx.advice.edits.edit import Edits
from kschedx.advice.edits.resources import LowerAmount, LowerRequest
from kschedx.advice.fix import Fix
from kschedx.advice.harm import forbidden_reason
from kschedx.advice.problem import Problem
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.advice.trials.edited_change import edit_change
from kschedx.advice.trials.places import MAX_SHOWN
from kschedx.advice.trials.risk_of_change import RiskOfChange
from kschedx.advice.trials.risk_problem import problem_of_risk
from kschedx.advice.trials.search import ProposedEdits
from kschedx.advice.trials.simulated_edits import SimulatedEdits
from kschedx.base.record import cached_property, field, replace
from kschedx.changes.detection.detectors.stuck import stuck_workload_risk
from kschedx.changes.detection.result import AssessmentOptions, ChangeResult
from kschedx.changes.scenarios.pending_pod import with_autoscaler
from kschedx.changes.scenarios.rollout.analysis import RolloutAnalysis
from kschedx.changes.scenarios.rollout.report import FailedEdits
from kschedx.changes.verdicts.risk import RiskCode
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.investigation import Investigation, investigate
from kschedx.diagnosis.rejections.funnel import FunnelStage
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.replay.simulate.orders import Choices
from kschedx.replay.simulate.scenario import Simulated


class GoalSearch(RiskOfChange):
    """The search for edits that remove one risk, with all that it has simulated so far."""

    result: ChangeResult | None = None
    """The risks that were found in `run`, if they are at hand; otherwise they are found again."""
    orders: Sequence[Choices] = ()
    """The other orders of events in which the change without a fix was simulated."""
    same_cause_goals: Sequence[GoalSearch] = ()
    """The goals of other workloads with the same risk and cause. A fix should help them all."""
    wants_details: bool = True
    """Whether the user also wants the fixes that the short answer has no place for."""
    shown_fix_count: int = MAX_SHOWN
    """The number of fixes that the answer shows."""
    working_fixes: list[Fix] = field(default_factory=list)
    """The fixes that have worked so far."""
    failed_edits: dict[tuple[str, ...], FailedEdits] = field(default_factory=dict)
    """How a stuck rollout ends with the last edits that did not help, by the codes of the edits."""
    insufficient_edits: dict[tuple[str, ...], FailedEdits] = field(default_factory=dict)
    """The edits that cannot go far enough, by their codes. They override `failed_edits`."""
    obstacles: dict[frozenset[FunnelStage], Evidence] = field(default_factory=dict)
    """A Pending pod for each kind of cause that a rollout meets while nodes are added for it."""
    simulations: dict[tuple[Edits, Owner, bool], SimulatedEdits] = field(default_factory=dict)
    """The cache of `simulate`, by the edits, their workload and `is_for_one_workload`."""

    @classmethod
    def of_rollout(cls, analysis: RolloutAnalysis) -> GoalSearch:
        """Return the goal that a stuck rollout completes."""
        risk = stuck_workload_risk(analysis.worst_run.owner)
        return cls(risk, analysis.worst_run, AssessmentOptions(looks_ahead=False), rollout=analysis)

    @cached_property
    def investigation(self) -> Investigation | None:
        """The diagnosis of the pod that the change leaves without a node; None if there is none."""
        if self.rollout is not None:
            return self.rollout.pending_investigation
        change = self.without_edits
        if not (change.pending_pods([self.owner]) or self.risk.code is RiskCode.NO_RESTART):
            return None
        evidence = change.waiting_pod([self.owner])
        if evidence is None:
            return None
        return investigate(
            replace(with_autoscaler(evidence, self.run.world), is_from_unapplied_manifest=True)
        )

    @cached_property
    def problem(self) -> Problem:
        """The risk in the form in which remedies and rules read it."""
        refusals = () if self.drain else self.without_edits.refusals
        return problem_of_risk(self, self.investigation, refusals)

    @cached_property
    def without_edits(self) -> SimulatedEdits:
        """The change as the user has planned it, in the form of a proposal without edits."""
        return SimulatedEdits(self, ProposedEdits(()), self.run)

    def simulate(self, proposed: ProposedEdits) -> SimulatedEdits:
        """Simulate the change with the proposed edits. The result is cached.

        It runs in the order of events that had the risk. If the edits work there, it also runs in
        the least favourable order, and that run is returned if they fail in it.
        """
        if not proposed.edits:
            return self.without_edits
        proposed = self._with_missing_objects(proposed)
        key = proposed.edits, proposed.owner or self.owner, proposed.is_for_one_workload
        if key not in self.simulations:
            preparation: Simulated | None = None
            if proposed.scenario:
                scenario = proposed.scenario
            else:
                scenario, preparation = edit_change(self, proposed, self.edits_of_others(proposed))
            risky_order = self.run.world.choices
            tried = SimulatedEdits(
                self, proposed, scenario.simulate(risky_order.repeat()), preparation
            )
            if not risky_order.least_favourable and tried.reaches_goal:
                least_favourable = replace(tried, simulated_part=scenario.simulate())
                if not least_favourable.reaches_goal:
                    tried = least_favourable
            self.simulations[key] = tried
        return self.simulations[key]

    def _with_missing_objects(self, proposed: ProposedEdits) -> ProposedEdits:
        """Add the edits without which the pods would get a node, and then not start."""
        obstacles = self.risk.obstacles
        if proposed.scenario or not any(each.missing_object for each in obstacles[1:]):
            return proposed
        from kschedx.advice.trials.missing_objects import edits_for_missing_objects  # rarely needed

        edits = proposed.edits
        more = edits_for_missing_objects(
            edits, obstacles, self.workload_after(), self.run.world.snapshot
        )
        return replace(proposed, edits=(*edits, *more))

    def edits_of_others(self, proposed: ProposedEdits) -> dict[Owner, Edits]:
        """Return the proposed edits, adapted to each workload of `same_cause_goals` they fit."""
        if (
            proposed.is_for_one_workload
            or proposed.scenario
            or proposed.owner not in (None, self.owner)
        ):
            return {}
        edits_by_owner = {}
        for other in self.same_cause_goals:
            workload = other.workload_after()
            if workload is None:
                continue
            adapted = (
                edit.for_workload(workload, other.workload_before()) for edit in proposed.edits
            )
            if edits := tuple(filter(None, adapted)):
                edits_by_owner[other.owner] = edits
        return edits_by_owner

    def is_as_good(self, proposed: ProposedEdits, edits: Edits) -> bool:
        """Return whether `edits` reach the goal, at no higher cost than the proposal's own edits.

        If the proposal's own edits fail, it is enough that `edits` reach the goal.
        """
        original = self.simulate(proposed)
        variant = self.simulate(replace(proposed, edits=edits))
        if not (original.reaches_goal and variant.reaches_goal) or original is variant:
            return variant.reaches_goal
        if self.rollout is None or original.rollout is None or variant.rollout is None:
            return len(variant.risks) <= len(original.risks)
        outcome = variant.outcome
        cut_resources = {edit.resource for edit in proposed.edits if isinstance(edit, LowerRequest)}
        if (
            cut_resources
            and (investigation := self.rollout.pending_investigation)
            and not cut_resources.isdisjoint(investigation.evidence.oversized_resources)
        ):
            # The request is too large for any node. The app should keep as much of it as it can,
            # even if an autoscaler then has to add nodes.
            outcome = replace(outcome, added_nodes=())
        return (
            original.outcome.is_matched_by(outcome)
            and original.rollout.run_report.outcome is variant.rollout.run_report.outcome
        )

    def simulate_fix(self, proposed: ProposedEdits) -> Fix:
        """Return the proposal as a fix, with its outcome and any reason not to make it."""
        tried = self.simulate(proposed)
        edits = tried.proposed.edits
        model = proposed.source_fix
        still_failing = tried.still_failing_results
        fix = Fix(edits, remedy_kind_override=self.remedy_kind_of(proposed)).with_outcome(
            tried.outcome
        )
        fix = fix.with_trial(still_at_risk=len(still_failing))
        fix = fix.with_price(displaced_count=len(tried.newly_stuck_workloads))
        if still_failing or (tried.rollout and tried.outcome.stop):
            fix = fix.marked_uncertain()
        if model is not None:
            fix = replace(fix, notes=model.notes, repairs_cause=model.repairs_cause)
            fix = fix.with_price(dips=model.trial.price.dips)
        if self.rollout is None:
            fix = replace(fix, trial=fix.trial.with_baseline_effects(self.run.effects))
        if tried.owner != self.owner and tried.owner in self.run.world.target_workloads:
            fix = replace(fix, other_workload=tried.owner)
        # The edits of a proposal with a `source_fix` are already known to be harmless.
        unchecked_edits = () if model else edits
        return fix.with_reason_to_avoid(
            forbidden_reason(unchecked_edits, self.typical_pod(proposed.owner), self.cluster)
        )

    def remedy_kind_of(self, proposed: ProposedEdits) -> RemedyKind:
        """Return the kind of fix that the proposal would be."""
        # The kind of a cut depends on its amount, which the search may have changed since
        # `source_fix`.
        if proposed.source_fix is not None and not isinstance(proposed.edits[0], LowerAmount):
            return proposed.source_fix.remedy_kind
        return remedy_kind_in_cluster(proposed.edits, self.cluster)
