"""RolloutResult: what the assessment of a change says about its worst rollout."""

from typing import Self

from kschedx.base.record import Record, replace
from kschedx.changes.detection.card import card_rows
from kschedx.changes.detection.orders import simulate_orders
from kschedx.changes.detection.result import AssessmentOptions, ChangeResult, Detector
from kschedx.changes.detection.suspects import STRATEGY, of_diagnosis
from kschedx.changes.scenarios.rollout.analysis import RolloutAnalysis
from kschedx.changes.scenarios.rollout.report import RolloutOutcome, RolloutRun
from kschedx.changes.scenarios.summary import Summary
from kschedx.changes.verdicts.origin import RiskFacts, SuspectField
from kschedx.changes.verdicts.risk import Risk
from kschedx.diagnosis.rows.row import Row, in_label_order
from kschedx.model.api.meta import Object
from kschedx.model.cluster.ownership import template_source_of
from kschedx.model.cluster.references import ObjectName
from kschedx.replay.simulate.effect import Effect
from kschedx.replay.simulate.rollout import Rollout
from kschedx.replay.simulate.unready_pods import Recovery


class RolloutResult(Record):
    """The rollout with the worst outcome in an assessed change."""

    result: ChangeResult

    @classmethod
    def assess_alone(
        cls,
        rollout: Rollout,
        detect: Detector,
        dip: int | None = None,
        *,
        new_pods: bool = False,
        undo: bool = False,
    ) -> Self:
        """Assess one rollout of many, with no look ahead. Other pods arrive with `new_pods`.

        `dip` is the number of replicas that the apply leaves, until an autoscaler raises them.
        """
        dips = {} if dip is None else {rollout.owner: dip}
        options = AssessmentOptions(new_pods=new_pods, undo=undo, looks_ahead=False, dips=dips)
        rollout = replace(rollout, recovery=Recovery.FULL, deletes_old_pods=True)
        return cls(simulate_orders(rollout, options, detect))

    @property
    def analysis(self) -> RolloutAnalysis:
        return self.result.rollouts[0]

    @property
    def summary(self) -> Summary:
        return self.result.summaries[self.analysis.worst.owner]

    @property
    def outcome(self) -> RolloutOutcome:
        return RolloutOutcome.DEADLOCK if self.analysis.run.is_refused else self.analysis.outcome

    @property
    def worst(self) -> RolloutRun:
        return self.analysis.run_with_undo if self.result.options.undo else self.analysis.run

    @property
    def cause(self) -> str:
        return self.summary.cause or self.result.assessment.reason

    @property
    def effects(self) -> tuple[Effect, ...]:
        return () if self.worst.is_refused else self.result.effects

    @property
    def preempts(self) -> bool:
        run = self.analysis.worst
        return any(each.code == "preempts" and each.workload == run.owner for each in run.events)

    @property
    def needs_recovery(self) -> bool:
        """Whether it stops only if pods that are not Ready now do not recover."""
        return bool(self.analysis.worst.doubted_pods)

    @property
    def waits_outside(self) -> bool:
        """Whether it is held until something happens outside the cluster, such as an analysis."""
        return self.outcome is RolloutOutcome.HELD and self.analysis.worst.lasting_wait is not None

    @property
    def rows(self) -> tuple[Row, ...]:
        return in_label_order(card_rows(self.result))

    def suspects(self, item: Object) -> tuple[SuspectField, ...]:
        """Return the fields of the written workload that may be at fault if it gets stuck."""
        stuck = self.analysis.stuck
        found = None if stuck.run.thieves else stuck.pending  # another pod is at fault then
        in_template = of_diagnosis(found.diagnosis, found.evidence) if found else ()
        if source := template_source_of(item):
            holder = ObjectName(*source)
            in_template = tuple(replace(s, object=s.object or holder) for s in in_template)
        return (*STRATEGY, *in_template)


class AssessedRollout(RiskFacts):
    """A rollout with a risk, assessed as a change of its own."""

    rollout: RolloutResult
    risk: Risk | None = None
    """The risk of its own workload. The worst may be that of another rollout beside it."""
