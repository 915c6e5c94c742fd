"""Tells the user when a time in an answer depends on an unusually long grace period.

The simulation assumes that a deleted pod needs its whole `terminationGracePeriodSeconds` to stop.
With a grace period of 10 minutes, "down for about 11m" may be far too pessimistic. So the answer
gets an "Assumes" row that names the grace period and the option --stop-seconds.
"""

from collections.abc import Iterator
from typing import Final

from kschedx.changes.detection.result import ChangeResult
from kschedx.changes.verdicts.risk import RiskCode
from kschedx.model.cluster.clock import DEFAULT_GRACE_SECONDS, format_duration, grace_period
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.replay.simulate.events import STOPPED
from kschedx.rows.row import Label, Row

_MAX_ROWS: Final = 2
"""The number of rows that are shown without --details."""


def grace_period_rows(result: ChangeResult) -> Iterator[Row]:
    """Yield a row for each workload whose time in the answer includes a long grace period.

    Long means more than the default. Nothing is yielded if the user has given --stop-seconds.
    """
    world = result.world
    times = _stated_times(result)
    if not times or world.timing.stop_seconds is not None:
        return
    grace_by_workload: dict[Owner, int] = {}
    for event in world.events:
        if event.code != STOPPED:
            continue
        grace = grace_period(event.pod.pod)
        # A stated time that is shorter than the grace period cannot include it.
        if event.workload and DEFAULT_GRACE_SECONDS < grace <= times.get(event.workload, 0):
            grace_by_workload.setdefault(event.workload, grace)
    for position, (owner, grace) in enumerate(grace_by_workload.items()):
        text = (
            f"that a pod of {owner} needs its whole grace period of {format_duration(grace)} "
            "to stop, which --stop-seconds changes"
        )
        yield Row(Label.ASSUMES, text, is_detail=position >= _MAX_ROWS)


def _stated_times(result: ChangeResult) -> dict[Owner, float]:
    """Return the seconds that the answer states for each workload: of its outage or its rollout."""
    risks = result.assessment.risks
    times: dict[Owner, float] = {}
    for effect in filter(None, (risk.effect for risk in risks)):
        times[effect.owner] = effect.down_seconds if effect.has_outage else effect.dip_seconds
    past_deadline = {risk.change_part for risk in risks if risk.code is RiskCode.DEADLINE}
    for rollout in result.rollouts:
        if rollout.worst_run.owner in past_deadline:
            times[rollout.worst_run.owner] = float(rollout.run_report.seconds)
        elif not risks and len(result.summaries) == 1:
            # The answer about a single harmless rollout says how long it takes.
            times[rollout.worst_run.owner] = float(rollout.predicted_seconds)
    return times
