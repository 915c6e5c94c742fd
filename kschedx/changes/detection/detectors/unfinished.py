"""Detects the written Jobs that fail, and the Jobs and bare pods that wait for a rarer reason.

The detectors `not_created`, `unplaced` and `cannot_start` have the usual reasons. What remains is,
for example, a scheduling gate, or a pod on a failed node that is never evicted.
"""

from collections.abc import Iterator

from kschedx.changes.detection.detectors.stuck import unless_helped
from kschedx.changes.detection.result import ChangeResult
from kschedx.changes.scenarios.missing_pods import why_pods_are_missing, why_undecided
from kschedx.changes.verdicts.risk import Risk, RiskCode
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.replay.simulate.effect import BARE_POD
from kschedx.replay.simulate.effect_reader import why_workload_failed


def detect(change: ChangeResult) -> Iterator[Risk]:
    """Yield a risk for each of the `unfinished_workloads` that no other detector explains."""
    explained = {
        pods.target.owner
        for pods in change.new_pods
        if pods.is_unfinished and (pods.is_stopped or pods.new_template_obstacles)
    }
    for owner in change.unfinished_workloads:
        if owner in explained or why_undecided(change.world, owner):
            continue
        why = why_pods_are_missing(change.world, owner)
        if why_workload_failed(change.world, owner):
            clause = f"{owner} would fail"
        elif owner.kind == BARE_POD:
            clause = f"{owner} would not start"
        else:
            clause = f"{owner} would not get its pods"
        risk = Risk(RiskCode.STUCK, ObjectName(*owner), clause, why.reason, rows=why.rows)
        yield unless_helped(risk, change)
