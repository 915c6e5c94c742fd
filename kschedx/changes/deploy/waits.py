"""What `kubectl wait`, `rollout status` and `delete` wait for, and why that may not happen.

A simulated script lets time pass until the awaited state is reached, such as "this pod is Ready".
`make_wait_test` gives the test for that state. If the state is never reached, `why_wait_never_ends`
gives the reason for the answer. A `World` is the cluster within a running simulation.
A test runs after each event, so it reads the numbers of pods before it lists any.
"""

from collections.abc import Callable

from kschedx.changes.deploy.commands import WaitFor
from kschedx.changes.scenarios.missing_pods import why_pods_are_missing
from kschedx.changes.scenarios.pods import why_not_removed
from kschedx.changes.scenarios.summary import Summary
from kschedx.model.api.meta import Object
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod
from kschedx.model.api.storage import PersistentVolume, PersistentVolumeClaim
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.api.workloads.workload import Scalable, Workload
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.model.snapshot.snapshot import key_of
from kschedx.replay.simulate.change import Change
from kschedx.replay.simulate.control_plane import ControlPlane
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.rollout import Rollout, SimulatedRollout
from kschedx.replay.simulate.run import Result
from kschedx.replay.simulate.simulation import Simulation
from kschedx.replay.simulate.world import World


def make_wait_test(
    item: Object, wait: WaitFor, simulation: Simulation, plane: ControlPlane
) -> Callable[[World], bool] | None:
    """Return a function that tells whether `item` meets the condition that a command waits for.

    Return None if such a wait is not simulated.
    """
    if isinstance(item, Pod):
        return _make_pod_test(item, wait.condition)
    match item, wait.condition:
        case PersistentVolumeClaim() | PersistentVolume(), "delete":
            return lambda world: not _still_exists(world, item)
        case Workload(), "started":
            return lambda world: _count_ready(world, item) >= item.desired_pods
        case Scalable(), "ready-replicas":
            return lambda world: _count_ready(world, item) == wait.ready_replicas
        case Node(), "ready":  # a node that reports no readiness counts as Ready
            return lambda _: item.readiness in ("", "True")
        case Rollable(), "mostly-rolled-out" if limits := item.replica_limits:
            # Helm 3 lets a Deployment lack `maxUnavailable` of its new pods.
            needed_new = item.replicas - limits.max_unavailable
            return lambda _: _has_ready_new_pods(
                current_rollout(simulation, plane, item), needed_new
            )
        case Rollable(), "rollout" | "mostly-rolled-out":
            return lambda _: _is_rolled_out(current_rollout(simulation, plane, item))
        case Workload(), "available" if limits := item.replica_limits:
            # A Deployment is Available while it lacks at most `maxUnavailable` pods, old or new.
            needed = item.replicas - limits.max_unavailable
            return lambda world: _count_ready(world, item) >= needed
    return None


def _make_pod_test(pod: Pod, condition: str) -> Callable[[World], bool] | None:
    match condition:
        case "delete":
            return lambda world: _find_same_pod(world, pod) is None
        case "scheduled":
            return lambda world: _has_node(world, pod)
        case "ready" | "started":
            return lambda world: _is_pod_ready(world, pod)
    return None


def why_wait_never_ends(item: Object, simulation: Simulation, plane: ControlPlane) -> Summary:
    """Return why a wait for this object does not end."""
    world = simulation.world
    if isinstance(item, Pod):
        if (live := _find_same_pod(world, item)) is None:
            return Summary("a pod that it waits for is deleted")
        if live.terminating:
            return Summary(f"pod {live.key} {why_not_removed(world, live)}")
        return why_pods_are_missing(world, world.store.workload_of(live) or Owner.of(live.pod))
    if isinstance(item, Rollable) and (
        holding_setting := current_rollout(simulation, plane, item).hold_reason
    ):
        return Summary(holding_setting)
    if isinstance(item, Workload):
        return why_pods_are_missing(world, Owner.of(item))
    state = "is not Ready" if isinstance(item, Node) else "stays as long as it is in use"
    return Summary(f"{ObjectName.of(item)} {state}")


def _still_exists(world: World, item: Object) -> bool:
    """Return whether a deleted object is still there. A new one of its name does not count."""
    stored = world.snapshot.get(type(item), key_of(item))
    return stored is not None and stored.metadata.uid == item.metadata.uid


def current_rollout(
    simulation: Simulation, plane: ControlPlane, item: Rollable
) -> SimulatedRollout:
    """Return how far the rollout of a workload has got in a simulation."""
    rollout = Rollout(plane, simulation.world.initial.snapshot, (item,))
    return SimulatedRollout(rollout, Result(Change(()), simulation))


def _is_rolled_out(rollout: SimulatedRollout) -> bool:
    """Return whether `kubectl rollout status` ends, which it also does at a partition."""
    if _has_only_available_pods(rollout) and rollout.complete:
        return True
    return bool(rollout.item.partition and rollout.hold_reason)


def _has_only_available_pods(rollout: SimulatedRollout) -> bool:
    """Return whether the workload has as many active pods as it wants, and all are available."""
    world = rollout.world
    tallies = world.store.tallies_of_workload(rollout.owner)
    ready_by = world.now - rollout.item.min_ready_seconds
    active = sum(tally.active for tally in tallies)
    available = sum(tally.count_ready_since(ready_by) for tally in tallies)
    return active == available == rollout.desired_count


def _find_same_pod(world: World, pod: Pod) -> LivePod | None:
    """Return the pod in the simulation; None if it is gone, even if a new pod has its name."""
    live = world.store.pods.get(pod.key)
    return live if live is not None and live.uid == pod.metadata.uid else None


def _has_node(world: World, pod: Pod) -> bool:
    live = _find_same_pod(world, pod)
    return bool(live and live.node)


def _is_pod_ready(world: World, pod: Pod) -> bool:
    live = _find_same_pod(world, pod)
    return bool(live and live.ready)


def _has_ready_new_pods(rollout: SimulatedRollout, count: int) -> bool:
    """Return whether at least `count` pods of the new revision are Ready."""
    tallies = map(rollout.world.store.tally_of, rollout.controller.owners_of_updated_pods())
    # A pod that is stopping may still be Ready.
    if sum(tally.ready + tally.stopping for tally in tallies) < count:
        return False
    return sum(live.ready for live in rollout.new_pods) >= count


def _count_ready(world: World, item: Workload) -> int:
    return sum(tally.ready for tally in world.store.tallies_of_workload(Owner.of(item)))
