"""The outcome of a whole drain, with the harm that it does."""

from collections.abc import Iterator
from typing import Final

from kschedx.base.record import replace
from kschedx.changes.scenarios.drain.description import describe
from kschedx.changes.scenarios.drain.maintenance import SimulatedMaintenance
from kschedx.changes.scenarios.drain.report import DrainRun
from kschedx.changes.scenarios.drain.variants import Blockers, never_leaves
from kschedx.changes.scenarios.pods import name_pods
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.cluster.clock import format_duration, grace_period
from kschedx.model.cluster.ownership import Owner
from kschedx.replay.simulate.effect import worst_first
from kschedx.replay.simulate.end_state import EndState
from kschedx.replay.simulate.initial_state import InitialState
from kschedx.replay.simulate.outcome import DrainEndState, Outcome

_LONG_GRACE_SECONDS: Final = 600


def end_state_beyond_blockers(run: DrainRun, blockers: Blockers | None) -> DrainEndState:
    """Add to a stuck drain's end the harm that it does on the later nodes, whatever unblocks it.

    That leaves out the workloads of the blocking budgets. It also leaves out lasting losses if a
    budget waits for room, which a fix may add.
    """
    if blockers is None or blockers.unblocked is None or not run.stopped_at:
        return run.end_state
    initial = blockers.stuck.world.initial
    later = describe(blockers.unblocked).end_state
    keys = set(filter(initial.covered_keys, blockers.pods))
    pods = (live for key in keys for live in initial.covered_pods(key))
    covered = {initial.store.workload_of(live) for live in pods}
    has_room = all(never_leaves(blockers.stuck, each) for each in blockers.pods.values())
    effects = {each.owner: each for each in run.end_state.effects}
    for each in later.effects:
        if (has_room or not each.is_short) and each.owner not in covered:
            both = effects.get(each.owner, each), each
            effects[each.owner] = min(both, key=lambda e: (e.after.min, e.lowest.min))
    lost_data = tuple(dict.fromkeys((*run.end_state.lost_data, *later.lost_data)))
    return replace(run.end_state, effects=worst_first(effects.values()), lost_data=lost_data)


def outcome_of(
    simulated: SimulatedMaintenance, end_state: DrainEndState, owner: Owner, before: InitialState
) -> Outcome:
    """Return the outcome of a drain as that of one workload."""
    reader = simulated.result.reader_since(before)
    outcome = EndState(simulated.world, owner, before, reader).outcome()
    return replace(outcome, drain=end_state, effects=end_state.effects)


def long_grace_period(
    simulated: SimulatedMaintenance, run: DrainRun, least_seconds: int = _LONG_GRACE_SECONDS
) -> Iterator[Row]:
    """Yield a row if the duration is mostly a grace period, which a pod may not use up."""
    plan = simulated.maintenance
    world = simulated.world
    if plan.timing.stop_seconds is None and not plan.options.grace_period_seconds:
        pods = (event.pod for event in world.events if event.code == "deleted")
        live = max(pods, key=lambda each: grace_period(each.pod), default=None)
        if live and least_seconds <= grace_period(live.pod) <= run.seconds:
            grace = f"has a grace period of {format_duration(grace_period(live.pod))}"
            yield Row(Label.NOTE, f"may take long: {name_pods([live], world)} {grace}")
