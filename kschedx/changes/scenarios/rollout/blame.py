"""The test of blame: other pods are at fault only if a rollout gets further without them."""

from collections.abc import Callable

from kschedx.base.record import replace
from kschedx.changes.scenarios.rollout.report import RolloutRun
from kschedx.model.cluster.ownership import Owner
from kschedx.replay.simulate.effect import BARE_POD
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.rollout import SimulatedRollout
from kschedx.replay.simulate.world import World


def with_tested_blame(rollout: SimulatedRollout, run: RolloutRun) -> RolloutRun:
    """Return the run without its competitors, if the room is not there even without them.

    If it is there only without further waiting pods, the run says so.
    """
    keys = {key for wait in run.waits for key in wait.competitors}
    if not keys:
        return replace(run, thieves=()) if run.outcome.finding else run
    store = rollout.world.store
    suspects = {_workload(rollout.world, store.pods[key]) for key in keys}
    if gets_further_without(rollout, suspects.__contains__):
        return run
    subjects = rollout.world.subjects
    if gets_further_without(rollout, lambda owner: owner not in subjects):
        return replace(run, has_more_competitors=True)
    waits = (
        replace(wait, waits_for="a node", held_by=(), competitors=()) if wait.competitors else wait
        for wait in run.waits
    )
    return replace(run, thieves=(), waits=tuple(waits))


def gets_further_without(rollout: SimulatedRollout, is_left_out: Callable[[Owner], bool]) -> bool:
    """Return whether more pods are updated if the waiting pods of these workloads get no node."""

    def is_held_back(world: World, live: LivePod) -> bool:
        return is_left_out(_workload(world, live))

    plan = replace(rollout.rollout, is_held_back=is_held_back)
    without = plan.simulate(rollout.choices.repeat())
    return without.succeeds or without.updated > rollout.updated


def _workload(world: World, live: LivePod) -> Owner:
    return world.store.workload_of(live) or Owner(BARE_POD, live.pod.namespace, live.pod.name)
