"""Checks whether the components that repair a cluster still work during a simulation.

These components, called actors, are the control plane, the node autoscalers and the volume
provisioners. A simulated change can stop one: if two of three control-plane nodes fail, nothing
replaces the lost pods. A change can also get a broken actor running, by making room for the actor's
own pod. `World` is the state of the simulation.

Upstream: etcd needs a majority of its members; cluster-autoscaler/clusterstate IsClusterHealthy,
with the default flags.

Differences: unless some node has the role etcd, each control-plane node is taken to run a member.
"""

from collections.abc import Callable

from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.nodes.node_kinds import is_control_plane
from kschedx.model.cluster.status.needs import Need, NeedKind
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.model.ecosystem.node_groups import CLUSTER_AUTOSCALER, has_too_many_unready
from kschedx.model.ecosystem.taints import ETCD_ROLE
from kschedx.replay.engine.causes.simulation import Stopped
from kschedx.replay.simulate.actors import ActorFailure
from kschedx.replay.simulate.world import World


def stop_without_majority(world: World) -> None:
    """Stop the controllers and the scheduler if too few API servers or etcd members are left."""
    has_etcd_nodes = bool(world.initial.cluster.cached_for_nodes(_nodes_with_role, runs_etcd))
    is_etcd_member = runs_etcd if has_etcd_nodes else is_control_plane
    working_members, members = _count_nodes_with_role(world, is_etcd_member)
    working_servers, servers = _count_nodes_with_role(world, is_control_plane)
    # A managed cluster shows no control-plane nodes, so that both totals are 0.
    if servers and not working_servers:
        world.stopped_because = Stopped.NO_CONTROL_PLANE.of()
    elif members and 2 * working_members <= members:
        reason = Stopped.NO_ETCD_MAJORITY if has_etcd_nodes else Stopped.NO_MAJORITY
        world.stopped_because = reason.of(working_members, members)


def runs_etcd(node: Node) -> bool:
    """Return whether a node has the role by which k3s, RKE and RKE2 mark the members of etcd."""
    return ETCD_ROLE in node.labels


def _nodes_with_role(cluster: ClusterView, has_role: Callable[[Node], bool]) -> frozenset[str]:
    return frozenset(name for name, view in cluster.nodes.items() if has_role(view.node))


def _count_nodes_with_role(world: World, has_role: Callable[[Node], bool]) -> tuple[int, int]:
    """Return how many nodes with a role work now, and how many were members at the start."""
    at_start = world.initial.cluster.cached_for_nodes(_nodes_with_role, has_role)
    nodes = world.snapshot.all(Node)
    candidates = at_start.union(world.initial.snapshot.changed_keys(Node, world.snapshot))
    current = {name for name in candidates if name in nodes and has_role(nodes[name])}
    working_at_start = len(at_start - world.initial.dead_nodes)
    # The cluster answered when it was read, so etcd had a majority. If the working nodes were no
    # majority of all nodes with the role, the dead nodes cannot have been members any more.
    members = len(at_start) if 2 * working_at_start > len(at_start) else working_at_start
    working_now = sum(not world.is_node_dead(name) for name in current)
    return working_now, members


def autoscaler_failure(world: World, name: str, pod: Pod) -> ActorFailure | None:
    """Return why the autoscaler `name` may add no node for the pod now; None if it works."""
    need = Need(NeedKind.NODE, name)
    if state := _why_stopped(world, need):
        return ActorFailure(f"{name} {state}", state)
    return unresolved_actor_failure(world, need, pod)


def unresolved_actor_failure(world: World, need: Need, pod: Pod) -> ActorFailure | None:
    """Return how the actor that should provide `need` fails in the real cluster; None if it works.

    An actor that fails only because its own pod has no node works as soon as the simulation has
    made that pod Ready.
    """
    failure = world.actors.failure(need, pod)
    if not failure:
        return None
    actor_workload = world.actors.waiting_workload(need)
    if actor_workload and _has_ready_pod(world, actor_workload):
        return None
    return failure


def _has_ready_pod(world: World, owner: Owner) -> bool:
    return any(live.active and live.ready for live in world.store.pods_of_workload(owner))


def _why_stopped(world: World, need: Need) -> str:
    """Return how the simulation has stopped the autoscaler that `need` names; empty if it has not.

    The text continues a sentence that begins with the autoscaler's name.
    """
    autoscaler_workload = world.actors.running_workload(need)
    if autoscaler_workload and not _has_ready_pod(world, autoscaler_workload):
        return Stopped.NO_OWN_POD.of()
    # Cluster Autoscaler halts while too many nodes are not Ready.
    if need.name == CLUSTER_AUTOSCALER and world.failed_nodes:
        nodes = world.snapshot.all(Node).values()
        unready = sum(node.is_unready for node in nodes)
        if has_too_many_unready(unready, len(nodes)):
            return Stopped.UNHEALTHY_CLUSTER.of(unready, len(nodes))
    return ""
