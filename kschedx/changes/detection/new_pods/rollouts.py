"""Simulates the rollouts of the workloads whose pod templates the manifests change.

`SimulatedApply` creates only the new pods and leaves these rollouts out, because a repository may
change hundreds of workloads. Here each rollout that is not proved harmless is assessed as a change
of its own. Its risks then get an "origin", which points at the workload's manifest. An outcome with
`is_problem` is a certain or a possible deadlock.
"""

from collections.abc import Iterable, Iterator
from functools import partial
from typing import Final

from kschedx.base.record import Record, replace
from kschedx.base.words import join_names
from kschedx.changes.deploy.manifests.simulated import SimulatedApply
from kschedx.changes.deploy.target import CHANGED, NEW, SAME, Target, workloads_of
from kschedx.changes.detection import suspects
from kschedx.changes.detection.card import outlook_of
from kschedx.changes.detection.detectors.not_created import describe_refusals
from kschedx.changes.detection.detectors.preemption import caused_by_preemption, describe_preemption
from kschedx.changes.detection.detectors.table import find_issues
from kschedx.changes.detection.failed_starts import describe_start_obstacle, start_topic
from kschedx.changes.detection.result import ChangeResult
from kschedx.changes.detection.single_rollout import (
    AssessedRollout,
    assess_alone,
    rollout_cause,
    rollout_effects,
    rollout_rows,
    suspected_fields,
)
from kschedx.changes.scenarios.rollout.analysis import RolloutAnalysis
from kschedx.changes.scenarios.rollout.change import Action
from kschedx.changes.scenarios.rollout.report import RolloutRun
from kschedx.changes.verdicts.origin import ABOUT_ROLLOUT, RiskOrigin
from kschedx.changes.verdicts.risk import (
    ChangeOutcome,
    Doubt,
    Issue,
    Risk,
    RiskCode,
    RiskTopic,
    attribute_to_object,
    certainty_verb,
)
from kschedx.model.cluster.status.needs import NeedKind
from kschedx.model.cluster.storage.attachments import single_node_volumes_of
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.simulate.effect import harmed_effects
from kschedx.replay.simulate.rollout import Rollout
from kschedx.replay.simulate.world import World
from kschedx.rows.row import Label, Row

MAX_ROLLOUTS_TOGETHER: Final = 6
"""With more rollouts, each is first simulated alone, as the orders of events are too many."""


class WrittenRollout(Record):
    """A changed workload with its simulated rollout."""

    target: Target
    result: ChangeResult
    before: Snapshot
    """The cluster before any manifest is applied."""
    is_reordered: bool = False
    """Whether the rollout has room only because the manifests are applied in their order."""

    @property
    def analysis(self) -> RolloutAnalysis:
        return self.result.worst_rollout

    def facts(self, risk: Risk | None = None) -> AssessedRollout | None:
        """Return what a search for fixes starts from; None if the rollout `is_reordered`."""
        return None if self.is_reordered else AssessedRollout(self.result, risk)

    @property
    def has_victims(self) -> bool:
        """Whether other workloads lose pods in the simulation of this rollout."""
        return any(effect.is_bystander for effect in rollout_effects(self.result))

    def origin(self, headline: str, about: str = "") -> RiskOrigin:
        """Return a report on the workload with this headline, and the cause that was simulated.

        `about` tells the report apart from others on the same workload.
        """
        result = self.result
        return RiskOrigin(
            self.target.shown_name,
            headline,
            rollout_cause(result),
            rollout_rows(result),
            outlook_of(result, self.before),
            about=about,
            states_assumptions=True,
        )

    def issues(self) -> Iterator[Issue]:
        """Yield the rollout's risks and doubts. `preempting_rollouts` reports its victims."""
        name = self.target.shown_name
        if self.analysis.outcome.is_problem:
            yield from self._deadlock_risks()
        elif self.analysis.has_unsimulated_wait:  # for example for the analysis of a canary
            origin = self.origin(f"the rollout of {name} would be held", "wait")
            outlook = f"{origin.outlook} Whether that happens is not checked."
            yield Doubt.of(replace(origin, outlook=outlook, facts=self.facts()))
        elif self.analysis.outcome is ChangeOutcome.NOT_CHECKED:
            origin = self.origin(f"the rollout of {name} is not checked", ABOUT_ROLLOUT)
            why = Row(Label.WHY, self.analysis.shown_run_report.reason, is_detail=True)
            cause = self.analysis.doubt
            yield Doubt.of(replace(origin, rows=(*origin.rows, why)), details=cause and cause.key)
        if not (self.analysis.outcome.is_problem or self.has_victims):
            yield from self._other_issues()

    def _deadlock_risks(self) -> Iterator[Risk]:
        """Yield all risks of a stuck rollout. Their origin is the deadlock or a failed start."""
        target = self.target
        result = self.result
        rows = [*rollout_rows(result), *_detail_rows(result.described_rollout)]
        # These are the changed fields that scheduling ignores, such as env.
        if fields := join_names(target.template.metadata.facts.changed_fields):
            rows.append(Row(Label.NOTE, f"it rolls out only because its template changes {fields}"))
        origin = replace(
            self.origin(deadlock_clause(target.shown_name, result)),
            rows=tuple(rows),
            facts=self.facts(),
            suspect_fields=suspected_fields(self.analysis, target.item),
            blames_other_object=bool(self.analysis.run_report.refusals),
            effects=rollout_effects(result),
        )
        topic = (
            RiskTopic.DEADLOCK
            if self.analysis.outcome is ChangeOutcome.STUCK
            else RiskTopic.MAY_STOP
        )
        run = self.analysis.worst_run
        if run.capacity_if_too_small is not None:  # even empty nodes would hold only that many pods
            excess = run.desired_count - run.capacity_if_too_small
            origin = replace(
                origin, suspect_fields=suspects.replica_fields(run.desired_count), amount=excess
            )
        obstacle = run.world.cannot_start.get(run.stuck_pod.uid) if run.stuck_pod else None
        # The origin speaks of a plain rollout of the manifest's object, in the cluster as it is.
        describes_deadlock = (
            self.analysis.action is Action.ROLLOUT
            and self.analysis.name == target.shown_name
            and self.analysis.blocking_new_pod is None
        )
        # If the pod's own spec or a missing object keeps it from starting, report that instead.
        if obstacle and obstacle.need_kind in (None, NeedKind.OBJECT):
            failed_start = describe_start_obstacle(target.shown_name, obstacle)
            topic = start_topic(obstacle)
            origin = replace(failed_start, outlook=origin.outlook, effects=origin.effects)
            describes_deadlock = False
        for risk in result.assessment.risks:
            is_deadlock = risk.code is RiskCode.STUCK and risk.change_part == run.owner
            yield risk.with_topic_and_origin(
                topic, origin, says_same=describes_deadlock and is_deadlock
            )

    def _other_issues(self) -> Iterator[Issue]:
        """Yield the issues of a rollout that neither gets stuck nor preempts, such as an outage."""
        name = self.target.shown_name
        result = self.result
        assessment = result.assessment
        for issue in result.issues:
            if isinstance(issue, Risk) and issue.origin:
                yield issue
        # Rollouts that are simulated together all see each other's risks.
        own_risks = [risk for risk in assessment.risks if risk.workload in (name, None)]
        for risk in own_risks:
            # Fixes are searched only for the worst risk, which comes first.
            facts = self.facts(risk) if risk is own_risks[0] else None
            if not risk.origin:
                yield attribute_to_object(risk, name, facts)
        # For a rollout that is not checked, `issues` has a doubt already.
        if self.analysis.outcome is not ChangeOutcome.NOT_CHECKED:
            for doubt in assessment.all_doubts:
                yield attribute_to_object(doubt, name)


def deadlock_clause(name: ObjectName, result: ChangeResult) -> str:
    """Return how a rollout gets stuck, such as "the rollout of Deployment a/b may deadlock"."""
    verb = certainty_verb(is_certain=result.worst_rollout.outcome is ChangeOutcome.STUCK)
    return f"the rollout of {name} {verb} deadlock{result.worst_rollout.run_report.deadlock_suffix}"


def simulate_unproved_rollouts(applied: SimulatedApply, *, undo: bool) -> Iterator[WrittenRollout]:
    """Simulate and yield the rollouts, except those proved to complete without an outage.

    With `undo`, also simulate the rollback of a stuck rollout.
    """
    changed = list(applied.changed_targets)
    uncertain = [target for target in changed if target.shown_name not in applied.proved_rollouts]
    if uncertain and len(changed) <= MAX_ROLLOUTS_TOGETHER:
        uncertain = changed  # the proof ignores the resources that the other rollouts take
    # If there are too many, `together` is empty, and each rollout is simulated without the others.
    together = tuple(workloads_of(uncertain)) if len(uncertain) <= MAX_ROLLOUTS_TOGETHER else ()
    # A rollout that is proved to complete may still have too few Ready pods for a time.
    proved = (target for target in changed if target not in uncertain)
    going_down = [
        target
        for target in proved
        if target.rollable and not applied.capacity_proof.keeps_enough_ready(target.rollable)
    ]
    for target in (*uncertain, *going_down):
        assert target.rollable is not None
        rollout = Rollout(
            applied.control_plane, applied.after, [target.rollable], other_workloads=together
        )
        # The pods of deleted workloads are still there when the new pod is placed. In
        # `applied.after` they are gone, which matters if the new pod needs one certain node.
        needs_manifest_order = bool(applied.plan.pruned) and _surges_with_disk(applied, target)
        if needs_manifest_order:
            rollout = _in_manifest_order(applied, rollout)
        assess = partial(
            assess_alone,
            detect=find_issues,
            dip=target.replicas_during_dip,
            undo=undo,
            new_pods=True,
        )
        result = assess(rollout)
        completes_alone = not together and result.worst_rollout.outcome is ChangeOutcome.COMPLETES
        if completes_alone and target in uncertain and not applied.with_rollouts.all_run([target]):
            # One run of all rollouts shows that the others can take the room that this one needs.
            rollout = replace(rollout, other_workloads=tuple(workloads_of(uncertain)))
            result = assess(rollout)
        reordered = None
        if result.worst_rollout.outcome.is_problem and not needs_manifest_order:
            reordered = _unstuck_in_manifest_order(applied, target, rollout)
        yield WrittenRollout(
            target, reordered or result, applied.before, is_reordered=reordered is not None
        )


def preempting_rollouts(rollouts: Iterable[WrittenRollout], world: World) -> Iterator[Risk]:
    """Yield the risks for the victims of rollouts that are not stuck, but preempt other pods."""
    with_victims = [rollout for rollout in rollouts if rollout.has_victims]
    # Rollouts that are simulated together all see the same victims. Blame those whose own pods
    # preempt, or else the first one.
    to_blame = [rollout for rollout in with_victims if rollout.analysis.preempts]
    if with_victims and not to_blame:
        to_blame = [with_victims[0]]
    for rollout in to_blame:
        name = rollout.target.shown_name
        result = rollout.result
        # `is_problem` means a certain or a possible deadlock.
        if rollout.analysis.outcome.is_problem:
            continue  # it is reported as stuck, together with its victims
        end_state = rollout.analysis.run_report.end_state
        effects = rollout_effects(result)
        origin = RiskOrigin(
            name,
            describe_preemption(f"the rollout of {name}", end_state, effects, world),
            "its new pods find no free room, and have a higher priority",
            rollout_rows(result),
            facts=rollout.facts(),
            suspect_fields=suspects.PRIORITY_CLASS,
            amount=len(end_state.victims),
            states_assumptions=True,
            effects=effects,
            is_minor=not harmed_effects(effects),
        )
        yield from caused_by_preemption(origin, result.assessment.risks)


def refused_rollout_risks(applied: SimulatedApply, change: ChangeResult) -> Iterator[Risk]:
    """Yield the risks of rollouts that stop old pods, although their new pods are refused."""
    for pods in change.new_pods:
        item = pods.target.rollable
        if not (item and pods.target.difference == CHANGED and pods.is_stopped):
            continue
        origin = describe_refusals(pods, change)[0]
        rollout = Rollout(applied.control_plane, applied.after, [item])
        for risk in assess_alone(rollout, find_issues).assessment.risks:
            # Only a risk about a loss of Ready pods has an effect.
            if risk.effect and risk.workload == pods.name:
                yield risk.with_topic_and_origin(RiskTopic.POD_REFUSED, origin)


def unusual_start_risks(applied: SimulatedApply) -> Iterator[Issue]:
    """Yield the risks of the new workloads that are paused, gated or slow to start.

    The creation of each is simulated as a rollout, which shows a hold or a missed deadline.
    """
    for target in applied.scenario.simulated_targets(NEW):
        item = target.rollable
        if not item:
            continue
        is_gated = bool(item.template.spec.scheduling_gates)
        if not (item.paused or is_gated or applied.may_miss_deadline(item)):
            continue
        rollout = Rollout(
            applied.control_plane, applied.with_non_workloads, [item], other_workloads=(item,)
        )
        for risk in assess_alone(rollout, find_issues).assessment.risks:
            # The analysis of new pods reports stuck pods, unless a scheduling gate holds them.
            if risk.code is RiskCode.STUCK and not is_gated:
                continue
            if risk.change_part:  # the risk comes from the analysis of the rollout itself
                yield attribute_to_object(risk, target.shown_name)


def _surges_with_disk(applied: SimulatedApply, target: Target) -> bool:
    """Return whether a surge pod must get the node of an old pod, whose volume it needs."""
    disks = (
        disk
        for live in applied.pods(target)
        for disk in single_node_volumes_of(live.pod, applied.after)
    )
    return bool(target.rollable and target.rollable.surge_pods) and any(disks)


def _written_targets(applied: SimulatedApply) -> list[Target]:
    """Return the workloads that the manifests modify and whose pods are not refused, in order."""
    return [
        target
        for target in applied.targets
        if target.item is not target.stored
        and target.shown_name not in applied.scenario.refusals_by_workload
    ]


def _in_manifest_order(applied: SimulatedApply, rollout: Rollout) -> Rollout:
    """Return the rollout as a part of an apply that writes all workloads in their order."""
    workloads = tuple(workloads_of(_written_targets(applied)))
    return replace(rollout, snapshot=applied.with_non_workloads, other_workloads=workloads)


def _unstuck_in_manifest_order(
    applied: SimulatedApply, target: Target, rollout: Rollout
) -> ChangeResult | None:
    """Return the rollout of `target` with the manifests applied in order, if it then has room.

    The simulation in `applied` does not show this, because it creates all new pods before any
    rollout starts. Return None if the rollout still lacks room, or leaves other pods Pending.
    """
    in_order = _written_targets(applied)
    later = in_order[in_order.index(target) :]
    if all(other.difference in (CHANGED, SAME) for other in later):
        return None  # no workload is created or scaled up after this one, so the order is no help
    if any(other.is_bare_pod for other in in_order):
        return None  # a `Rollout` can apply only workloads, and would miss that pod
    result = assess_alone(_in_manifest_order(applied, rollout), find_issues)
    fits = (
        result.worst_rollout.outcome is ChangeOutcome.COMPLETES
        or result.worst_rollout.has_unsimulated_wait
    )
    # `displaced` are the pods of other workloads that ran before, and are Pending in the end.
    return result if fits and not result.worst_rollout.run_report.displaced else None


def _detail_rows(run: RolloutRun) -> Iterator[Row]:
    """Yield the rows of --details: the step at which the rollout stops, and what it waits for."""
    yield Row(Label.WHY, run.step_and_reason, is_detail=True)
    for competitor in run.thieves:
        text = (
            f"{competitor.pod} takes the room freed on {competitor.node} "
            f"({competitor.takes}, priority {competitor.priority})"
        )
        yield Row(Label.USED_BY, text, is_detail=True)
    yield from (Row(Label.WHY, wait.message, is_detail=True) for wait in run.waits)
    if run.undo is not None:
        yield Row(Label.NOTE, run.undo.message, is_detail=True)
