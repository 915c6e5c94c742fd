"""Works out the harm that a whole drain does, even if its simulation stops at an early node.

A user who removes the budget that blocks the first node should know that a later node then takes a
workload down. So the end state of a stuck drain also gets the effects of the same drain without its
blockers. An `Effect` has the numbers of one workload's Ready pods over the drain.
"""

from collections.abc import Iterator
from typing import Final

from kschedx.base.record import replace
from kschedx.changes.scenarios.drain.description import describe_drain
from kschedx.changes.scenarios.drain.maintenance import SimulatedMaintenance
from kschedx.changes.scenarios.drain.report import DrainRun
from kschedx.changes.scenarios.drain.variants import Blockers, stays_despite_room
from kschedx.changes.scenarios.pods import name_pods
from kschedx.model.cluster.clock import format_duration, grace_period
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.replay.simulate.effect import worst_first
from kschedx.replay.simulate.end_state import EndState
from kschedx.replay.simulate.initial_state import InitialState
from kschedx.replay.simulate.outcome import DrainEndState, Outcome
from kschedx.rows.row import Label, Row

_LONG_GRACE_SECONDS: Final = 600
"""The shortest grace period for which the answer notes that the drain may take long."""


def end_state_beyond_blockers(run: DrainRun, blockers: Blockers | None) -> DrainEndState:
    """Return a drain's end state, with the harm that follows once it is unblocked.

    Only harm is added that does not depend on how the user unblocks the drain. That leaves out the
    workloads of the blocking budgets. It also leaves out permanent losses if a budget waits for
    room, because a fix that adds room may prevent those too.
    """
    if blockers is None or blockers.run_without_budgets is None or not run.stopped_at:
        return run.end_state
    initial = blockers.stuck_run.world.initial
    unblocked_end = describe_drain(blockers.run_without_budgets).end_state
    # `pod_by_budget` has one blocked pod for each blocking budget, by the budget's key.
    budget_keys = set(filter(initial.pod_keys_of_budget, blockers.pod_by_budget))
    covered_pods = (live for key in budget_keys for live in initial.pods_of_budget(key))
    blocking_workloads = {initial.store.workload_of(live) for live in covered_pods}
    is_room_irrelevant = all(
        stays_despite_room(blockers.stuck_run, blocked)
        for blocked in blockers.pod_by_budget.values()
    )

    worst_by_owner = {effect.owner: effect for effect in run.end_state.effects}
    for later in unblocked_end.effects:
        if later.owner in blocking_workloads or (
            later.ends_with_fewer_pods and not is_room_irrelevant
        ):
            continue
        earlier = worst_by_owner.get(later.owner, later)
        worst_by_owner[later.owner] = min(
            earlier, later, key=lambda effect: (effect.after.min, effect.lowest.min)
        )
    lost_data = tuple(dict.fromkeys((*run.end_state.lost_data, *unblocked_end.lost_data)))
    return replace(run.end_state, effects=worst_first(worst_by_owner.values()), lost_data=lost_data)


def workload_outcome_in_drain(
    simulated: SimulatedMaintenance, end_state: DrainEndState, owner: Owner, before: InitialState
) -> Outcome:
    """Return how the workload `owner` fares in a drain, with the drain's end state attached.

    `before` is the state of the cluster that the outcome is compared with.
    """
    reader = simulated.result.effect_reader_since(before)
    outcome = EndState(simulated.world, owner, before, reader).outcome()
    return replace(outcome, drain=end_state, effects=end_state.effects)


def long_grace_period_rows(
    simulated: SimulatedMaintenance, run: DrainRun, least_seconds: int = _LONG_GRACE_SECONDS
) -> Iterator[Row]:
    """Yield a note if the drain waits for a pod with a grace period of at least `least_seconds`.

    The simulation assumes that a pod needs its whole grace period, while a real pod may stop much
    sooner. So the simulated duration says little then.
    """
    plan = simulated.maintenance
    world = simulated.world
    if plan.timing.stop_seconds is not None or plan.options.grace_period_seconds:
        return  # the user has given --stop-seconds or --grace-period
    deleted = (event.pod for event in world.events if event.code == "deleted")
    slowest = max(deleted, key=lambda live: grace_period(live.pod), default=None)
    if slowest and least_seconds <= grace_period(slowest.pod) <= run.seconds:
        duration = format_duration(grace_period(slowest.pod))
        name = name_pods([slowest], world)
        yield Row(Label.NOTE, f"may take long: {name} has a grace period of {duration}")
