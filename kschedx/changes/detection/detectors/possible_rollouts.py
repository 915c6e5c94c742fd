"""The rollouts that a write may start through what the input lacks, such as env or a Secret."""

from collections.abc import Iterator
from typing import Final

from kschedx.base.record import replace
from kschedx.changes.deploy.reloads import changes_data, reloaded_by
from kschedx.changes.deploy.target import CHANGED
from kschedx.changes.detection.result import ChangeResult
from kschedx.changes.detection.rollout_result import RolloutResult
from kschedx.changes.scenarios.rollout.capacity_proof import CapacityProof
from kschedx.changes.verdicts.origin import POSSIBLE_ROLLOUT
from kschedx.changes.verdicts.risk import ChangeOutcome, Issue, Risk, located, restated
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.cluster.ownership import Owner
from kschedx.model.cluster.references import ObjectName
from kschedx.model.cluster.revisions import with_restart_annotation
from kschedx.replay.simulate.rollout import Rollout

_HIDDEN_FIELD: Final = "if the manifest changes a field that the input lacks, such as env"


def detect(change: ChangeResult) -> Iterator[Issue]:
    """Yield the worst that each such rollout would do. A harmless one is no doubt."""
    conditions = dict.fromkeys(map(Owner.of, change.may_roll_out), _HIDDEN_FIELD)
    for write in (each for each in change.writes if changes_data(each) is None):
        condition = f"if the data of {write.name} changes, and Reloader restarts it"
        conditions |= dict.fromkeys(map(Owner.of, reloaded_by(write, change.before)), condition)
    rolled = {t.owner for t in change.targets if t.change == CHANGED}
    if not (conditions and change.options.tests_possible_rollouts):
        return

    after = change.worst.result.snapshot
    proof = CapacityProof(change.plane, after)
    for owner, condition in conditions.items():
        item = None if owner in rolled else change.world.store.workloads.get(owner)
        if not (isinstance(item, Rollable) and item.desired_pods and item.replaces_pods):
            continue
        if not (item.paused or (proof.proves(item) and proof.stays_up(item))):
            rollout = Rollout(change.plane, after, [with_restart_annotation(item)])
            found = RolloutResult.assess_alone(rollout, change.detect).result.assessment
            issues: list[Issue] = [_as_possible(risk, condition) for risk in found.risks[:1]]
            issues += found.doubts[:1]
            for issue in issues:
                yield restated(located(issue, ObjectName.of(item)), about=POSSIBLE_ROLLOUT)


def _as_possible(risk: Risk, condition: str) -> Risk:
    outcome = ChangeOutcome.COMPLETES  # nothing shows that the rollout starts
    clause = f"{condition}, {risk.clause}"
    return replace(
        risk, clause=clause, is_certain=False, outcome=outcome, effect=None, origin=None, part=""
    )
