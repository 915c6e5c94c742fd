"""Tests whether a change is harmless only because of the times that pods are assumed to take.

For example, a drain may cause no outage only because one replica is Ready again before the next one
stops. Such a change is simulated once more, with pods that stop at once and take twice as long to
start. An `Effect` says how many Ready pods one workload keeps. It "is serious" if the workload ends
with fewer pods, has an outage, or violates its disruption budget.
"""

from typing import Final

from kschedx.replay.simulate.effect import Effect, combine_across_orders, worst_first
from kschedx.replay.simulate.sampling import Effects
from kschedx.replay.simulate.scenario import Simulated
from kschedx.rows.row import Label, Row

OTHER_TIMES_ROW: Final = Row(
    Label.UNSURE, "that happens if pods stop at once, and take twice as long to start as assumed"
)
"""The row for an answer whose risk appears only in that second simulation."""


def with_other_times(run: Simulated, effects: Effects) -> tuple[Simulated, Effects] | None:
    """Simulate `run` again with slower starts and quicker stops, if the times may matter.

    Return the new simulation, and `effects` updated with its harm. Return None if it does no new
    serious harm, or is not needed.
    """
    if not (run.succeeds and any(map(_has_recovered_in_time, effects))):
        return None
    if any(
        effect.ends_with_fewer_pods or (effect.is_serious and effect.before > 1)
        for effect in effects
        if not effect.gives_way
    ):
        return None  # the change is unsafe already
    if (scenario := run.scenario.with_other_times()) is None:
        return None
    other_run = scenario.simulate()
    if not other_run.succeeds:
        return None
    known = {effect.owner: effect for effect in effects}
    worse = {}
    for effect in other_run.effects:
        if effect.is_serious and effect.owner in known and not known[effect.owner].is_serious:
            worse[effect.owner] = combine_across_orders([[known[effect.owner]], [effect]])[0]
    if not worse:
        return None
    return other_run, worst_first((known | worse).values())


def _has_recovered_in_time(effect: Effect) -> bool:
    """Return whether a workload may have escaped harm only because its pods came back in time."""
    # More pods were stopped than were ever missing at once, so some were replaced in between.
    replaced_in_between = effect.evicted.max > effect.before - effect.lowest.min
    is_disrupted_harmlessly = bool(effect.disruptions) and not (
        effect.is_serious or effect.gives_way
    )
    return is_disrupted_harmlessly and (replaced_in_between or effect.is_change_target)
