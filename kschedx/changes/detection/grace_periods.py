"""The grace periods from which the times of an answer come."""

from collections.abc import Iterator
from typing import Final

from kschedx.changes.detection.result import ChangeResult
from kschedx.changes.verdicts.risk import RiskCode
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.cluster.clock import DEFAULT_GRACE_SECONDS, format_duration, grace_period
from kschedx.model.cluster.ownership import Owner
from kschedx.replay.simulate.events import STOPPED

_MAX_ROWS: Final = 2


def grace_rows(result: ChangeResult) -> Iterator[Row]:
    """Yield the workloads whose stated times hold a grace period that is longer than usual."""
    world = result.world
    times = _stated_times(result)
    if not times or world.timing.stop_seconds is not None:
        return
    found: dict[Owner, int] = {}
    for event in (each for each in world.events if each.code == STOPPED):
        grace = grace_period(event.pod.pod)
        if event.workload and DEFAULT_GRACE_SECONDS < grace <= times.get(event.workload, 0):
            found.setdefault(event.workload, grace)
    for place, (owner, grace) in enumerate(found.items()):
        needs = f"needs its whole grace period of {format_duration(grace)} to stop"
        text = f"that a pod of {owner} {needs}, which --stop-seconds changes"
        yield Row(Label.ASSUMES, text, is_detail=place >= _MAX_ROWS)


def _stated_times(result: ChangeResult) -> dict[Owner, float]:
    """Return the seconds that the answer gives for each workload."""
    risks = result.assessment.risks
    times: dict[Owner, float] = {}
    for effect in filter(None, (risk.effect for risk in risks)):
        times[effect.owner] = effect.down_seconds if effect.goes_down else effect.dip_seconds
    late = {risk.part for risk in risks if risk.code is RiskCode.DEADLINE}
    for each in result.rollouts:
        if each.worst.owner in late:
            times[each.worst.owner] = float(each.run.seconds)
        elif not risks and len(result.summaries) == 1:
            times[each.worst.owner] = float(each.predicted_seconds)
    return times
