"""Detects harm from rollouts that a change may start, although the input does not show one.

A saved snapshot has no environment variables and no data of Secrets. So a manifest that looks
unchanged may still change `env`, and a written Secret may make Reloader restart the workloads that
use it. This module simulates a restart of each such workload. Mild harm "may" happen. Worse harm is
a doubt, because the same manifest would otherwise fail every pipeline, changed or not.
"""

from collections.abc import Iterator
from typing import Final

from kschedx.base.record import replace
from kschedx.changes.deploy.reloads import changes_data, workloads_reloaded_by
from kschedx.changes.deploy.target import CHANGED
from kschedx.changes.detection.result import ChangeResult
from kschedx.changes.detection.single_rollout import (
    assess_alone,
)
from kschedx.changes.scenarios.rollout.capacity_proof import CapacityProof
from kschedx.changes.verdicts.origin import POSSIBLE_ROLLOUT, RiskOrigin
from kschedx.changes.verdicts.risk import (
    ChangeOutcome,
    Doubt,
    DoubtCode,
    Issue,
    Risk,
    Verdict,
    attribute_to_object,
    with_origin_fields,
)
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.model.cluster.workloads.revisions import with_restart
from kschedx.replay.simulate.rollout import Rollout

_HIDDEN_FIELD_CONDITION: Final = "if the manifest changes a field that the input lacks, such as env"


def detect(change: ChangeResult) -> Iterator[Issue]:
    """Yield the worst risk and the first doubt of each possible rollout; nothing if it is safe."""
    conditions = _rollout_conditions(change)
    if not (conditions and change.options.tests_possible_rollouts):
        return

    rolling_anyway = {target.owner for target in change.targets if target.difference == CHANGED}
    after = change.worst_run.result.snapshot
    proof = CapacityProof(change.control_plane, after)
    for owner, condition in conditions.items():
        if owner in rolling_anyway:
            continue
        item = change.world.store.workloads.get(owner)
        if not (isinstance(item, Rollable) and item.desired_pods and item.replaces_pods):
            continue
        # The proof is a quick test that saves the simulation of a harmless rollout.
        if item.paused or (proof.proves_completion(item) and proof.keeps_enough_ready(item)):
            continue
        rollout = Rollout(change.control_plane, after, [with_restart(item)])
        assessment = assess_alone(rollout, change.detect).assessment
        issues: list[Issue] = []
        if assessment.risks:
            issues.append(_as_possible(assessment.risks[0], condition, ObjectName.of(item)))
        if assessment.doubts:
            issues.append(assessment.doubts[0])
        for issue in issues:
            yield with_origin_fields(
                attribute_to_object(issue, ObjectName.of(item)), about=POSSIBLE_ROLLOUT
            )


def _rollout_conditions(change: ChangeResult) -> dict[Owner, str]:
    """Return the workloads that may roll out, each with a clause that says in which case."""
    conditions = dict.fromkeys(map(Owner.of, change.may_roll_out), _HIDDEN_FIELD_CONDITION)
    for write in change.writes:
        if changes_data(write) is None:  # a ConfigMap or a Secret whose earlier data is unknown
            condition = f"if the data of {write.name} changes, and Reloader restarts it"
            for workload in workloads_reloaded_by(write, change.before):
                conditions[Owner.of(workload)] = condition
    return conditions


def _as_possible(risk: Risk, condition: str, workload: ObjectName) -> Issue:
    """Return the risk of a simulated restart as an issue that holds only under `condition`."""
    possible = replace(
        risk,
        clause=f"{condition}, {risk.clause}",
        is_certain=False,
        outcome_override=ChangeOutcome.COMPLETES,  # nothing shows that the rollout starts
        effect=None,
        origin=None,
        change_part="",
    )
    if risk.verdict is Verdict.CAUTION:
        return possible
    origin = RiskOrigin(workload, possible.clause, risk.cause, risk.rows, about=POSSIBLE_ROLLOUT)
    return Doubt.of(origin, DoubtCode.NOT_READ, is_about_outcome=False, details=risk.code)
