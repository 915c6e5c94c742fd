"""The outcome of a whole drain, with the harm that it does."""

from collections.abc import Iterator
from typing import Final

from kschedx.api.record import replace
from kschedx.cluster.clock import format_duration, grace_period
from kschedx.cluster.ownership import Owner
from kschedx.fixes.edits.edit import Edits
from kschedx.fixes.edits.moves import moved_pods
from kschedx.scenarios import story
from kschedx.scenarios.drain.maintenance import SimulatedMaintenance
from kschedx.scenarios.drain.report import DrainOutcome, DrainRun
from kschedx.simulate.end_state import EndState, with_moves
from kschedx.simulate.initial_state import InitialState
from kschedx.simulate.live_pod import LivePod
from kschedx.simulate.outcome import DrainEnd, Outcome

_LONG_GRACE_SECONDS: Final = 600


def end_of(simulated: SimulatedMaintenance, run: DrainRun) -> DrainEnd:
    """Return how a drain ends. The data of pods that it has created itself does not count."""
    plan, world = simulated.maintenance, simulated.world
    deleted = (event.pod for event in simulated.own_events if event.code == "deleted")
    old = (live for live in deleted if live.node and world.initial.has(live) and not live.terminal)
    return DrainEnd(
        run.outcome is DrainOutcome.COMPLETES,
        run.seconds,
        () if plan.replacement else plan.nodes,
        run.workload_outcomes,
        tuple(live.key for live in old if simulated.operators.has_local_data(live)),
        run.lost_claims,
    )


def outcome_of(
    simulated: SimulatedMaintenance,
    end: DrainEnd,
    live: LivePod,
    before: InitialState,
    edits: Edits = (),
) -> Outcome:
    """Return the outcome of a drain with some edits, as that of the workload of one pod."""
    owner = before.store.workload_of(live) or Owner.of(live.pod)
    outcome = EndState(simulated.world, owner, before, simulated.anyway).outcome()
    return with_moves(replace(outcome, drain=end, assumptions=()), moved_pods(edits), before)


def long_grace_period(
    simulated: SimulatedMaintenance, run: DrainRun, least_seconds: int = _LONG_GRACE_SECONDS
) -> Iterator[str]:
    """Yield a sentence if the duration is mostly a grace period, which a pod may not use up."""
    plan, world = simulated.maintenance, simulated.world
    if plan.timing.stop_seconds is None and not plan.options.grace_period_seconds:
        pods = (event.pod for event in world.events if event.code == "deleted")
        live = max(pods, key=lambda each: grace_period(each.pod), default=None)
        if live and least_seconds <= grace_period(live.pod) <= run.seconds:
            yield (
                f"It is faster if {story.name_pods([live], world)} stops before its "
                f"grace period of {format_duration(grace_period(live.pod))} ends."
            )
