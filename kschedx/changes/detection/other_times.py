"""Tests whether a change is harmless only because of the times that pods are assumed to take."""

from typing import Final

from kschedx.diagnosis.rows.row import Label, Row
from kschedx.replay.simulate.effect import Effect, combine_across_orders, worst_first
from kschedx.replay.simulate.sampling import Effects
from kschedx.replay.simulate.scenario import Simulated

OTHER_TIMES: Final = Row(
    Label.UNSURE, "that happens if pods stop at once, and take twice as long to start as assumed"
)


def with_other_times(run: Simulated, effects: Effects) -> tuple[Simulated, Effects] | None:
    """Return a run with slower starts and quicker stops, and all effects, if it harms more."""
    if not (run.succeeds and any(map(_has_recovered_in_time, effects))):
        return None
    if any(each.is_short or (each.is_serious and each.before > 1) for each in effects):
        return None  # the change is unsafe already
    if (scenario := run.scenario.with_other_times()) is None:
        return None
    other = scenario.simulate()
    known = {each.owner: each for each in effects}
    worse = {
        each.owner: combine_across_orders([[known[each.owner]], [each]])[0]
        for each in (other.effects if other.succeeds else ())
        if each.is_serious and each.owner in known and not known[each.owner].is_serious
    }
    return (other, worst_first((known | worse).values())) if worse else None


def _has_recovered_in_time(effect: Effect) -> bool:
    """Return whether a pod was replaced before the next one was stopped from outside."""
    one_by_one = effect.evicted.max > effect.before - effect.lowest.min
    return bool(effect.disruptions) and not effect.is_serious and (one_by_one or effect.is_subject)
