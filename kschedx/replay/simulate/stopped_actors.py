"""The control plane, autoscalers and provisioners, which a change can stop or get running.

Upstream: etcd needs a majority of its members; cluster-autoscaler/clusterstate IsClusterHealthy,
with the default flags.

Differences: unless some node has the role etcd, each control-plane node is taken to run a member.
"""

from __future__ import annotations

from collections.abc import Callable

from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.needs import Need, NeedKind
from kschedx.model.cluster.node_kinds import is_control_plane
from kschedx.model.cluster.ownership import Owner
from kschedx.model.ecosystem.node_groups import CLUSTER_AUTOSCALER, has_too_many_unready
from kschedx.model.ecosystem.taints import ETCD_ROLE
from kschedx.replay.engine.causes.simulation import Stopped
from kschedx.replay.simulate.actors import ActorFailure
from kschedx.replay.simulate.world import World


def stop_without_majority(world: World) -> None:
    """Stop the controllers and the scheduler if too few API servers or etcd members are left."""
    has_roles = any(map(runs_etcd, world.initial.snapshot.all(Node).values()))
    left, members = _left_of(world, runs_etcd if has_roles else is_control_plane)
    servers, all_servers = _left_of(world, is_control_plane)
    if all_servers and not servers:
        world.stopped_because = Stopped.NO_CONTROL_PLANE.of()
    elif members and 2 * left <= members:
        why = Stopped.NO_ETCD_MAJORITY if has_roles else Stopped.NO_MAJORITY
        world.stopped_because = why.of(left, members)


def runs_etcd(node: Node) -> bool:
    """Return whether a node has the role by which k3s, RKE and RKE2 mark the members of etcd."""
    return ETCD_ROLE in node.labels


def _left_of(world: World, has_role: Callable[[Node], bool]) -> tuple[int, int]:
    """Return the number of working nodes with a role, and that of the members at the start."""
    before, now = (
        {name for name, node in each.all(Node).items() if has_role(node)}
        for each in (world.initial.snapshot, world.snapshot)
    )
    working = len(before - world.initial.dead_nodes)
    # If the cluster has answered without a majority, its dead nodes are no longer members.
    members = len(before) if 2 * working > len(before) else working
    return sum(not world.is_dead(name) for name in now), members


def autoscaler_failure(world: World, name: str, pod: Pod) -> ActorFailure | None:
    """Return why an autoscaler may add no node for the pod at this moment of a simulation."""
    need = Need(NeedKind.NODE, name)
    if state := _why_stopped(world, need):
        return ActorFailure(f"{name} {state}", state)
    return remaining_failure(world, need, pod)


def remaining_failure(world: World, need: Need, pod: Pod) -> ActorFailure | None:
    """Return the failure of an actor in the real cluster, unless the simulation has started it."""
    failure = world.actors.failure(need, pod)
    owner = world.actors.waiting_workload(need) if failure else None
    return None if owner and _has_ready_pod(world, owner) else failure


def _has_ready_pod(world: World, owner: Owner) -> bool:
    return any(live.active and live.ready for live in world.store.pods_of_workload(owner))


def _why_stopped(world: World, need: Need) -> str:
    owner = world.actors.running_workload(need)
    if owner and not _has_ready_pod(world, owner):
        return Stopped.NO_OWN_POD.of()
    if need.name == CLUSTER_AUTOSCALER and world.failed_nodes:
        nodes = world.snapshot.all(Node).values()
        unready = sum(node.is_unready for node in nodes)
        if has_too_many_unready(unready, len(nodes)):
            return Stopped.UNHEALTHY_CLUSTER.of(unready, len(nodes))
    return ""
