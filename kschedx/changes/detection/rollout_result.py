"""A view of an assessed change for callers that care about one rollout.

It answers "does this rollout complete, and if not, why?". For example, `kschedx check` simulates
each risky rollout of the manifests on its own, and reads the outcome, the cause and the manifest
fields at fault from a `RolloutResult`.
"""

from typing import Self

from kschedx.base.record import Record, replace
from kschedx.changes.detection.card import card_rows
from kschedx.changes.detection.orders import simulate_orders
from kschedx.changes.detection.result import AssessmentOptions, ChangeResult, Detector
from kschedx.changes.detection.suspects import STRATEGY, fields_for_diagnosis
from kschedx.changes.scenarios.rollout.analysis import RolloutAnalysis
from kschedx.changes.scenarios.rollout.report import RolloutOutcome, RolloutRun
from kschedx.changes.scenarios.summary import Summary
from kschedx.changes.verdicts.origin import RiskFacts, SuspectField
from kschedx.changes.verdicts.risk import Risk
from kschedx.model.api.meta import Object
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.ownership import template_source_of
from kschedx.replay.simulate.effect import Effect
from kschedx.replay.simulate.rollout import Rollout
from kschedx.replay.simulate.unready_pods import Recovery
from kschedx.rows.row import Row, in_label_order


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
        """Assess one rollout of a larger change, without testing later restarts or drains.

        `detect` finds the risks and doubts. `dip` is the number of replicas that the apply leaves,
        until an autoscaler raises them. With `new_pods`, it is tested whether a pod that arrives
        meanwhile can block the rollout. With `undo`, the rollback of a stuck rollout is simulated.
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
        """How the rollout ends. If the API server refuses the template, that counts as stuck."""
        return RolloutOutcome.DEADLOCK if self.analysis.run.is_refused else self.analysis.outcome

    @property
    def worst(self) -> RolloutRun:
        """The report on the worst order of events, including the rollback if that is simulated."""
        return self.analysis.run_with_undo if self.result.options.undo else self.analysis.run

    @property
    def cause(self) -> str:
        """A clause on why the rollout gets stuck, or else the reason for the change's verdict."""
        return self.summary.cause or self.result.assessment.reason

    @property
    def effects(self) -> tuple[Effect, ...]:
        return () if self.worst.is_refused else self.result.effects

    @property
    def preempts(self) -> bool:
        """Whether a pod of the workload preempts other pods in the worst order of events."""
        run = self.analysis.worst
        return any(event.code == "preempts" and event.workload == run.owner for event in run.events)

    @property
    def needs_recovery(self) -> bool:
        """Whether the rollout stops only if pods that are not Ready now do not recover."""
        return bool(self.analysis.worst.pods_assumed_not_to_recover)

    @property
    def waits_outside(self) -> bool:
        """Whether the rollout waits for something that is not simulated, such as an analysis."""
        return (
            self.outcome is RolloutOutcome.HELD and self.analysis.worst.permanent_wait is not None
        )

    @property
    def rows(self) -> tuple[Row, ...]:
        """The labelled rows of the answer, as the terminal shows them."""
        return in_label_order(card_rows(self.result))

    def suspects(self, item: Object) -> tuple[SuspectField, ...]:
        """Return the fields of the workload `item` that may be at fault if its rollout is stuck."""
        stuck = self.analysis.stuck
        # If other pods ("thieves") have taken the room that the rollout freed, those are at fault,
        # and not the pod template.
        pending = None if stuck.run.thieves else stuck.pending_investigation
        template_fields = (
            fields_for_diagnosis(pending.diagnosis, pending.evidence) if pending else ()
        )
        if source := template_source_of(item):  # the template is in another workload
            holder = ObjectName(*source)
            template_fields = tuple(
                replace(suspect, object=suspect.object or holder) for suspect in template_fields
            )
        return (*STRATEGY, *template_fields)


class AssessedRollout(RiskFacts):
    """The facts behind the risk of a rollout that was assessed as a change of its own."""

    rollout: RolloutResult
    risk: Risk | None = None
    """The risk of the rollout's own workload. The result's worst risk may be another's."""
