"""What `kubectl wait`, `rollout status` and `delete` wait for, and why that may not happen."""

from collections.abc import Callable

from kschedx.changes.scenarios.missing_pods import why_missing
from kschedx.changes.scenarios.pods import why_not_removed
from kschedx.changes.scenarios.summary import Summary
from kschedx.model.api.meta import Object
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod
from kschedx.model.api.storage import PersistentVolume, PersistentVolumeClaim
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.ownership import Owner
from kschedx.model.cluster.references import ObjectName
from kschedx.model.snapshot.snapshot import key_of
from kschedx.replay.simulate.change import Change
from kschedx.replay.simulate.control_plane import ControlPlane
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.rollout import Rollout, SimulatedRollout
from kschedx.replay.simulate.run import Result
from kschedx.replay.simulate.simulation import Simulation
from kschedx.replay.simulate.world import World


def awaited_state(
    item: Object, condition: str, simulation: Simulation, plane: ControlPlane
) -> Callable[[World], bool] | None:
    """Return the test of what a command waits for; None if that is not simulated."""
    match item, condition:
        case Pod(), "delete":
            return lambda world: _same_pod(world, item) is None
        case PersistentVolumeClaim() | PersistentVolume(), "delete":
            return lambda world: not _is_being_deleted(world, item)
        case Workload(), "started":
            return lambda world: _count_ready(world, item) >= item.desired_pods
        case Pod(), "ready" | "started":
            return lambda world: bool((live := _same_pod(world, item)) and live.ready)
        case Node(), "ready":
            return lambda _: item.readiness in ("", "True")
        case Rollable(), "mostly-rolled-out" if limits := item.replica_limits:
            enough = item.replicas - limits.max_unavailable
            return lambda _: sum(p.ready for p in rollout_in(simulation, plane, item).new) >= enough
        case Rollable(), "rollout" | "mostly-rolled-out":
            return lambda _: _is_rolled_out(rollout_in(simulation, plane, item))
        case Workload(), "available" if limits := item.replica_limits:
            least = item.replicas - limits.max_unavailable
            return lambda world: _count_ready(world, item) >= least
    return None


def why_in_vain(item: Object, simulation: Simulation, plane: ControlPlane) -> Summary:
    """Return why a wait for this object does not end."""
    world = simulation.world
    if isinstance(item, Pod):
        if (live := _same_pod(world, item)) is None:
            return Summary("a pod that it waits for is deleted")
        if live.terminating:
            return Summary(f"pod {live.key} {why_not_removed(world, live)}")
        return why_missing(world, world.store.workload_of(live) or Owner.of(live.pod))
    if isinstance(item, Rollable) and (held := rollout_in(simulation, plane, item).held_by):
        return Summary(held)
    if isinstance(item, Workload):
        return why_missing(world, Owner.of(item))
    state = "is not Ready" if isinstance(item, Node) else "stays as long as it is in use"
    return Summary(f"{ObjectName.of(item)} {state}")


def _is_being_deleted(world: World, item: Object) -> bool:
    stored = world.snapshot.get(type(item), key_of(item))
    return stored is not None and stored.metadata.uid == item.metadata.uid


def rollout_in(simulation: Simulation, plane: ControlPlane, item: Rollable) -> SimulatedRollout:
    """Return how far the rollout of a workload has got in a simulation."""
    rollout = Rollout(plane, simulation.world.initial.snapshot, (item,))
    return SimulatedRollout(rollout, Result(Change(()), simulation))


def _is_rolled_out(rollout: SimulatedRollout) -> bool:
    """Return whether `kubectl rollout status` ends, which it also does at a partition."""
    return rollout.complete or bool(rollout.item.partition and rollout.held_by)


def _same_pod(world: World, pod: Pod) -> LivePod | None:
    live = world.store.pods.get(pod.key)
    return live if live is not None and live.uid == pod.metadata.uid else None


def _count_ready(world: World, item: Workload) -> int:
    return sum(live.active and live.ready for live in world.store.pods_of_workload(Owner.of(item)))
