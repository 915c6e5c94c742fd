"""The rollouts of the changed workloads, each assessed as a change of its own."""

from collections.abc import Iterable, Iterator
from typing import Final

from kschedx.base.record import Record, replace
from kschedx.changes.deploy.manifests.simulated import SimulatedApply
from kschedx.changes.deploy.target import CHANGED, NEW, SAME, Target, workloads_of
from kschedx.changes.detection import suspects
from kschedx.changes.detection.card import outlook_of
from kschedx.changes.detection.detectors.table import find_issues
from kschedx.changes.detection.failed_starts import start_origin, start_topic
from kschedx.changes.detection.rollout_result import AssessedRollout, RolloutResult
from kschedx.changes.scenarios.rollout.report import RolloutOutcome, RolloutRun
from kschedx.changes.verdicts.origin import OF_ROLLOUT, RiskOrigin
from kschedx.changes.verdicts.risk import (
    Doubt,
    Issue,
    Obstacle,
    Risk,
    RiskCode,
    RiskTopic,
    certainty_verb,
    located,
)
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.workloads.workload import CHANGED_FIELDS
from kschedx.model.cluster.attachments import disks_of
from kschedx.model.cluster.needs import NeedKind
from kschedx.model.cluster.references import ObjectName
from kschedx.replay.simulate.rollout import Rollout

MAX_ROLLOUTS_TOGETHER: Final = 6
"""With more rollouts, each is simulated alone: the orders of their events would multiply."""


class WrittenRollout(Record):
    """A changed workload with its simulated rollout."""

    target: Target
    result: RolloutResult
    is_reordered: bool = False
    """Whether it has room only because the manifests are applied in their order."""

    def facts(self, risk: Risk | None = None) -> AssessedRollout | None:
        return None if self.is_reordered else AssessedRollout(self.result, risk)

    @property
    def is_preempting(self) -> bool:
        """Whether other workloads lose pods in its simulation."""
        return any(each.is_bystander for each in self.result.effects)

    def origin(self, headline: str, about: str = "") -> RiskOrigin:
        result = self.result
        return RiskOrigin(
            self.target.shown,
            headline,
            result.cause,
            result.rows,
            outlook_of(result.result),
            about=about,
            has_assumptions=True,
        )

    def issues(self) -> Iterator[Issue]:
        """Yield its risks and doubts, but for those of preemption."""
        name = self.target.shown
        result = self.result
        if result.outcome.finding:
            yield from self._stuck()
        elif result.waits_outside:
            origin = self.origin(f"the rollout of {name} would be held", "wait")
            outlook = f"{origin.outlook} Whether that happens is not checked."
            yield Doubt.of(replace(origin, outlook=outlook, facts=self.facts()))
        elif result.outcome is RolloutOutcome.NOT_CHECKED:
            origin = self.origin(f"the rollout of {name} is not checked", OF_ROLLOUT)
            why = Row(Label.WHY, result.worst.reason, is_detail=True)
            yield Doubt.of(replace(origin, rows=(*origin.rows, why)))
        if not (result.outcome.finding or self.is_preempting):
            yield from self._of_its_own()

    def _stuck(self) -> Iterator[Risk]:
        target = self.target
        result = self.result
        rows = [*result.rows, *_detail_rows(result.worst)]
        if fields := target.template.metadata.annotations.get(CHANGED_FIELDS):
            rows.append(Row(Label.NOTE, f"it rolls out only because its template changes {fields}"))
        origin = replace(
            self.origin(deadlock_clause(target.shown, result)),
            rows=tuple(rows),
            facts=self.facts(),
            suspects=result.suspects(target.item),
            blames_other_object=bool(result.worst.refusals),
            effects=result.effects,
        )
        topic = (
            RiskTopic.DEADLOCK if result.outcome is RolloutOutcome.DEADLOCK else RiskTopic.MAY_STOP
        )
        run = result.analysis.worst
        if run.too_little_room is not None:
            excess = run.wanted - run.too_little_room
            origin = replace(origin, suspects=suspects.replicas(run.wanted), amount=excess)
        obstacle = run.world.cannot_start.get(run.stuck_pod.uid) if run.stuck_pod else None
        if obstacle and obstacle.need in (None, NeedKind.OBJECT):
            own = start_origin(target.shown, obstacle)
            topic = start_topic(obstacle)
            origin = replace(own, outlook=origin.outlook, effects=origin.effects)
        return (risk.caused_by(topic, origin) for risk in result.result.assessment.risks)

    def _of_its_own(self) -> Iterator[Issue]:
        name = self.target.shown
        result = self.result
        assessment = result.result.assessment
        yield from (e for e in result.result.issues if isinstance(e, Risk) and e.origin)
        # Rollouts that are simulated together all see each other's risks.
        own = [each for each in assessment.risks if each.workload in (name, None)]
        for risk in own:
            facts = self.facts(risk) if risk is own[0] else None
            if not risk.origin:
                yield located(risk, name, facts)
        for doubt in () if result.outcome is RolloutOutcome.NOT_CHECKED else assessment.doubts:
            yield located(doubt, name)


def deadlock_clause(name: ObjectName, result: RolloutResult) -> str:
    """Return how a rollout gets stuck, such as "the rollout of Deployment a/b may deadlock"."""
    verb = certainty_verb(is_certain=result.outcome is RolloutOutcome.DEADLOCK)
    return f"the rollout of {name} {verb} deadlock{result.worst.deadlock_point}"


def uncertain_rollouts(applied: SimulatedApply, *, undo: bool) -> Iterator[WrittenRollout]:
    """Yield the rollouts, but for those that are certain to complete without an outage."""
    changed = list(applied.changed)
    uncertain = [target for target in changed if target.shown not in applied.proved_rollouts]
    if uncertain and len(changed) <= MAX_ROLLOUTS_TOGETHER:
        uncertain = changed  # the proof ignores the resources that the other rollouts take
    also = tuple(workloads_of(uncertain)) if len(uncertain) <= MAX_ROLLOUTS_TOGETHER else ()
    proved = (t for t in changed if t not in uncertain)
    going_down = [
        t for t in proved if t.rollable and not applied.room_to_spare.stays_up(t.rollable)
    ]
    for target in (*uncertain, *going_down):
        assert target.rollable is not None
        rollout = Rollout(applied.control_plane, applied.after, [target.rollable], also=also)
        # The pods of deleted workloads are still there when the new pod is placed.
        if is_early := bool(applied.plan.pruned) and _uses_disks(applied, target):
            rollout = _in_manifest_order(applied, rollout)
        result = RolloutResult.assess_alone(
            rollout, find_issues, target.dip, undo=undo, new_pods=applied.tests_arrivals
        )
        reordered = None
        if result.outcome.finding and not is_early:
            reordered = _unstuck_in_manifest_order(applied, target, rollout)
        yield WrittenRollout(target, reordered or result, is_reordered=reordered is not None)


def of_refused_rollouts(applied: SimulatedApply, obstacles: Iterable[Obstacle]) -> Iterator[Risk]:
    """Yield the old pods that a rollout stops, although its new pods are refused."""
    refused = {
        of.object: of for topic, of in reversed(list(obstacles)) if topic is RiskTopic.POD_REFUSED
    }
    for target in applied.targets:
        if target.change == CHANGED and target.shown in refused and target.rollable:
            rollout = Rollout(applied.control_plane, applied.after, [target.rollable])
            for risk in RolloutResult.assess_alone(rollout, find_issues).result.assessment.risks:
                if risk.effect and risk.workload == target.shown:
                    yield risk.caused_by(RiskTopic.POD_REFUSED, refused[target.shown])


def of_unusual_starts(applied: SimulatedApply) -> Iterator[Issue]:
    """Yield the risks of the new workloads that are paused, gated or slow to start."""
    for target in applied.scenario.simulated(NEW):
        item = target.rollable
        if item and (item.paused or item.template.spec.scheduling_gates or applied.is_slow(item)):
            rollout = Rollout(
                applied.control_plane, applied.with_non_workloads, [item], also=(item,)
            )
            risks = RolloutResult.assess_alone(rollout, find_issues).result.assessment.risks
            own = (
                r
                for r in risks
                if r.code is not RiskCode.STUCK or item.template.spec.scheduling_gates
            )
            yield from (located(risk, target.shown) for risk in own if risk.part)


def _uses_disks(applied: SimulatedApply, target: Target) -> bool:
    """Return whether a surge pod must get the node of an old pod, whose volume it needs."""
    disks = (disk for live in applied.pods(target) for disk in disks_of(live.pod, applied.after))
    return bool(target.rollable and target.rollable.surge_pods) and any(disks)


def _in_order(applied: SimulatedApply) -> list[Target]:
    return [
        t
        for t in applied.targets
        if t.item is not t.before and t.shown not in applied.scenario.refused
    ]


def _in_manifest_order(applied: SimulatedApply, rollout: Rollout) -> Rollout:
    also = tuple(workloads_of(_in_order(applied)))
    return replace(rollout, snapshot=applied.with_non_workloads, also=also)


def _unstuck_in_manifest_order(
    applied: SimulatedApply, target: Target, rollout: Rollout
) -> RolloutResult | None:
    """Return the rollout of `target` with the manifests applied in order, if it then has room.

    The simulation in `applied` does not show this, because it creates all new pods before any
    rollout starts.
    """
    in_order = _in_order(applied)
    later = in_order[in_order.index(target) :]
    if all(t.change in (CHANGED, SAME) for t in later) or any(t.is_bare_pod for t in in_order):
        return None
    result = RolloutResult.assess_alone(_in_manifest_order(applied, rollout), find_issues)
    fits = result.outcome is RolloutOutcome.COMPLETES or result.waits_outside
    return result if fits and not result.worst.displaced else None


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
