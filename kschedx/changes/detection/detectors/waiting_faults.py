"""Runs the tests that only an audit has, for the workloads of a cluster which nobody changes.

They are whether a workload fails already, whether it could complete a restart, and whether it could
reach the maximum of its autoscaler. Next pods, budgets and links have their usual detectors.
"""

from collections.abc import Iterator

from kschedx.base.record import replace
from kschedx.changes.detection.result import ChangeResult
from kschedx.changes.detection.single_rollout import AssessedRollout
from kschedx.changes.verdicts.origin import RiskOrigin
from kschedx.changes.verdicts.risk import (
    ChangeOutcome,
    Doubt,
    Issue,
    Risk,
    RiskCode,
    RiskTopic,
)
from kschedx.model.cluster.wording.references import ObjectName
lazy from kschedx.changes.detection.audit.next_pods import failing_workloads, refused_first_pods
lazy from kschedx.changes.detection.audit.rollouts import Rollouts


def detect(change: ChangeResult) -> Iterator[Issue]:
    """Yield the risks and doubts of the audited objects; nothing for any other change."""
    scope = change.options.audit
    if scope is None:
        return
    restarts = change.restarts.newly_failing if change.restarts else ()
    failing = {ObjectName(*owner) for owner in restarts}
    for origin in failing_workloads(change):
        if origin.object not in failing:
            failing.add(origin.object)
            yield Risk.of(RiskCode.SIDE_EFFECT, RiskTopic.ALREADY_FAILING, origin)

    for origin in refused_first_pods(change):
        yield Risk.of(RiskCode.NO_SCALE_UP, RiskTopic.MAXIMUM_OUT_OF_REACH, origin)

    rollouts = Rollouts(change, scope, failing)
    for found in rollouts.stuck_restarts():
        yield found if isinstance(found, Doubt) else _risk_of_rollout(found)
    for found in rollouts.unreachable_maximums():
        if isinstance(found, Doubt):
            yield found
        else:
            yield Risk.of(RiskCode.NO_SCALE_UP, RiskTopic.MAXIMUM_OUT_OF_REACH, found)


def _risk_of_rollout(origin: RiskOrigin) -> Risk:
    assert isinstance(origin.facts, AssessedRollout)
    is_certain = origin.facts.result.worst_rollout.outcome is ChangeOutcome.STUCK
    return replace(Risk.of(RiskCode.NO_ROLLOUT, RiskTopic.MAY_STOP, origin), is_certain=is_certain)
