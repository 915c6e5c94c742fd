"""Assesses one rollout of a larger change as a change of its own.

`kschedx check` does so for each risky rollout of the manifests, to learn whether it completes, and
if not, which fields of the manifest are at fault.
"""

from kschedx.base.record import replace
from kschedx.changes.detection.card import card_rows
from kschedx.changes.detection.orders import simulate_orders
from kschedx.changes.detection.result import AssessmentOptions, ChangeResult, Detector
from kschedx.changes.detection.suspects import STRATEGY, fields_for_diagnosis
from kschedx.changes.scenarios.rollout.analysis import RolloutAnalysis
from kschedx.changes.verdicts.origin import RiskFacts, SuspectField
from kschedx.changes.verdicts.risk import Risk
from kschedx.model.api.meta import Object
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.ownership import template_source_of
from kschedx.replay.simulate.effect import Effect
from kschedx.replay.simulate.rollout import Rollout
from kschedx.replay.simulate.unready_pods import Recovery
from kschedx.rows.row import Row, in_label_order


def assess_alone(
    rollout: Rollout,
    detect: Detector,
    dip: int | None = None,
    *,
    new_pods: bool = False,
    undo: bool = False,
) -> ChangeResult:
    """Assess one rollout of a larger change, without testing later restarts or drains.

    `detect` finds the risks and doubts. `dip` is the number of replicas that the apply leaves,
    until an autoscaler raises them. With `new_pods`, it is tested whether a pod that arrives
    meanwhile can block the rollout. With `undo`, the rollback of a stuck rollout is simulated.
    """
    dips = {} if dip is None else {rollout.owner: dip}
    options = AssessmentOptions(
        tests_arriving_pods=new_pods,
        simulates_rollback=undo,
        looks_ahead=False,
        replicas_during_dips=dips,
    )
    rollout = replace(rollout, recovery=Recovery.FULL, deletes_old_pods=True)
    return simulate_orders(rollout, options, detect)


def rollout_cause(result: ChangeResult) -> str:
    """Return a clause on why the rollout gets stuck, or else the reason for the verdict."""
    return result.summaries[result.worst_rollout.worst_run.owner].cause or result.assessment.reason


def rollout_effects(result: ChangeResult) -> tuple[Effect, ...]:
    """Return what the rollout does to Ready pods, which is nothing if its template is refused."""
    return () if result.worst_rollout.is_refused else result.effects


def rollout_rows(result: ChangeResult) -> tuple[Row, ...]:
    """Return the rows of the answer about the rollout, as the terminal shows them."""
    return in_label_order(card_rows(result))


def suspected_fields(analysis: RolloutAnalysis, item: Object) -> tuple[SuspectField, ...]:
    """Return the fields of the workload `item` that may be at fault if its rollout is stuck."""
    # If other pods ("thieves") have taken the room that the rollout freed, those are at fault,
    # and not the pod template.
    pending = None if analysis.run_report.thieves else analysis.pending_investigation
    template_fields = fields_for_diagnosis(pending.diagnosis, pending.evidence) if pending else ()
    if source := template_source_of(item):  # the template is in another workload
        holder = ObjectName(*source)
        template_fields = tuple(
            replace(suspect, object=suspect.object or holder) for suspect in template_fields
        )
    return (*STRATEGY, *template_fields)


class AssessedRollout(RiskFacts):
    """The facts behind the risk of a rollout that was assessed as a change of its own."""

    result: ChangeResult
    risk: Risk | None = None
    """The risk of the rollout's own workload. The result's worst risk may be another's."""
