"""Tests whether the pods of other workloads are to blame for a rollout that gets stuck.

A pod of another workload may have taken the room that an old pod freed. Such a pod is called a
competitor, and is blamed only if the rollout gets further when that pod stays Pending.
"""

from collections.abc import Callable

from kschedx.base.record import replace
from kschedx.changes.scenarios.rollout.report import RolloutRun
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.replay.simulate.effect import BARE_POD
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.rollout import SimulatedRollout
from kschedx.replay.simulate.world import World


def with_tested_blame(rollout: SimulatedRollout, run: RolloutRun) -> RolloutRun:
    """Return the report `run`, with its competitors kept only if they are really to blame.

    They are to blame if the rollout gets further without them. If it only gets further when the
    pods of all other workloads stay Pending, the competitors are kept and `has_more_competitors` is
    set.
    """
    competitor_keys = {key for wait in run.waits for key in wait.competitors}
    if not competitor_keys:
        # `thieves` are the competitors. A stuck rollout that waits for none of them blames none.
        return replace(run, thieves=()) if run.outcome.is_problem else run
    store = rollout.world.store
    competing_workloads = {
        _workload_or_bare_pod(rollout.world, store.pods[key]) for key in competitor_keys
    }
    if _gets_further_without(rollout, lambda owner: owner in competing_workloads):
        return run
    changed_workloads = rollout.world.target_workloads
    if _gets_further_without(rollout, lambda owner: owner not in changed_workloads):
        return replace(run, has_more_competitors=True)
    # The pod would get no node even with the room to itself.
    waits = (
        replace(wait, waits_for="a node", held_by=(), competitors=()) if wait.competitors else wait
        for wait in run.waits
    )
    return replace(run, thieves=(), waits=tuple(waits))


def _gets_further_without(rollout: SimulatedRollout, is_left_out: Callable[[Owner], bool]) -> bool:
    """Return whether more pods are updated if the pods of some workloads stay Pending.

    `is_left_out` returns True for those workloads.
    """

    def is_held_back(world: World, live: LivePod) -> bool:
        return is_left_out(_workload_or_bare_pod(world, live))

    plan = replace(rollout.rollout, is_held_back=is_held_back)
    simulated = plan.simulate(rollout.choices.repeat())
    return simulated.succeeds or simulated.updated_available_count > rollout.updated_available_count


def _workload_or_bare_pod(world: World, live: LivePod) -> Owner:
    """Return the pod's workload. A pod without a controller is its own workload."""
    return world.store.workload_of(live) or Owner(BARE_POD, live.pod.namespace, live.pod.name)
