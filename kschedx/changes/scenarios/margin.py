"""Says how much room is left after a rollout that completes without harm.

A rollout may work today and yet leave the nodes full. So the answer gets a row such as "room for 3
more such pods", which is counted in the cluster as the simulation leaves it (`World`).
"""

from collections.abc import Iterator
from typing import Final

from kschedx.base.record import replace
from kschedx.base.words import format_count, inflect, join_all, noun_and_names
from kschedx.model.api.pod import Pod, PodStatus
from kschedx.model.api.policy import ResourceQuota
from kschedx.model.api.quantity import CPU, MEMORY, show_amount
from kschedx.model.cluster.nodes.pools import pools_of
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.model.cluster.workloads.ownership import is_one_per_node
from kschedx.replay.engine.scheduler import Ability, Scheduler
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.world import World
from kschedx.rows.row import Label, Row

_MAX_COUNTED: Final = 100
"""The number of further pods at which counting stops."""
_AMPLE_ROOM: Final = 10
"""With room for at least this many pods, the row is shown only with --details."""
_MAX_PLACED: Final = 5
"""The limit in place of `_MAX_COUNTED` if each pod needs its own replay of the scheduler."""


def remaining_room_rows(world: World, live: LivePod) -> Iterator[Row]:
    """Yield rows on how many more pods like `live` would get a node, without preemption."""
    scheduler = world.scheduler
    cluster = world.cluster
    if Ability.FILTER_NODE not in scheduler.abilities or not scheduler.serves(live.view):
        return
    if world.snapshot.lacks_rest_of_cluster:
        return  # the free room is not known
    if is_one_per_node(live.pod):
        yield from _room_beside_daemons(world, live)
        return
    if live.pod.spec.resource_claims:
        return  # one more pod would need devices of its own
    pod = cluster.view(_extra_pod_like(live.pod))
    count, is_exact = _count_fitting(pod, cluster, scheduler)
    more = format_count(count, "more such pod")
    if not count:
        room = "none left for one more such pod"
    elif is_exact:
        room = f"for {more}"
    else:
        room = f"for at least {more}"
    remarks = list(_other_limits(world, live))
    is_detail = count >= _AMPLE_ROOM and not remarks
    for text in (room, *remarks):
        yield Row(Label.ROOM, text, is_detail=is_detail, is_from_simulation=True)


def _extra_pod_like(pod: Pod) -> Pod:
    """Return one more pod like this one. It would have claims of its own, which are left out."""
    volumes = tuple(
        volume
        for volume in pod.spec.volumes
        if not (volume.persistent_volume_claim or volume.ephemeral)
    )
    return _pending_copy(pod.with_spec(node_name="", volumes=volumes), 0)


def _pending_copy(pod: Pod, number: int) -> Pod:
    """Return a Pending copy of the pod, with `number` in its name to make that unique."""
    metadata = replace(pod.metadata, name=f"{pod.name}-more-{number}", uid="")
    return replace(pod, metadata=metadata, status=PodStatus(phase="Pending"))


def _count_fitting(pod: PodView, cluster: ClusterView, scheduler: Scheduler) -> tuple[int, bool]:
    """Return how many copies of the pod fit, and whether that is exact and no lower bound."""
    hard_spread_rules = (
        rule
        for rule in pod.pod.spec.topology_spread_constraints
        if rule.when_unsatisfiable != "ScheduleAnyway"
    )
    affinity = pod.pod.spec.affinity
    has_pod_affinity = affinity and affinity.pod_affinity
    # With these rules, each copy changes where the next may go, so the nodes cannot be summed up.
    if pod.has_required_anti_affinity or any(hard_spread_rules) or has_pod_affinity:
        return _count_by_placing(pod, cluster, scheduler)
    rules = scheduler.rules_if_tried(pod, cluster)
    nodes = cluster.nodes_with_free(pod.requests)
    if not rules:  # the scheduler rejects the pod before it looks at any node
        return 0, True
    count = 0
    for node in filter(rules.fits, nodes):
        count += 1 if pod.host_ports else node.free_places_for(pod)  # a node has each port once
        if count >= _MAX_COUNTED:
            return _MAX_COUNTED, False
    return count, True


def _count_by_placing(pod: PodView, cluster: ClusterView, scheduler: Scheduler) -> tuple[int, bool]:
    """Place copies of the pod one by one. Return how many fit, and whether no more would."""
    for count in range(_MAX_PLACED):
        copy = cluster.view(_pending_copy(pod.pod, count))
        rules = scheduler.rules_if_tried(copy, cluster)
        if not rules:
            return count, True
        node = next(filter(rules.fits, cluster.nodes_with_free(copy.requests)), None)
        if node is None:
            return count, True
        cluster = scheduler.bind(copy, cluster, node.name)
    return _MAX_PLACED, False


def _room_beside_daemons(world: World, live: LivePod) -> Iterator[Row]:
    """Yield a row on the least free cpu and memory among the nodes of a DaemonSet.

    A DaemonSet never wants a second pod on a node, so a count of further pods would not help.
    """
    pods = world.store.active_pods_of(live.owner) if live.owner else ()
    nodes = [world.cluster.nodes[pod.node] for pod in pods if pod.node in world.cluster.nodes]
    if not nodes:
        return
    resources = [name for name in (CPU, MEMORY) if live.view.requests.get(name)]
    least_free = {name: max(0, min(node.free(name) for node in nodes)) for name in resources}
    used_up = [name for name, free in least_free.items() if not free]
    if used_up:
        where = inflect(len(nodes), "its node", "at least one of its nodes")
        yield Row(Label.ROOM, f"no free {' or '.join(used_up)} on {where}", is_from_simulation=True)
    elif least_free:
        amounts = [f"{show_amount(name, free)} {name}" for name, free in least_free.items()]
        where = inflect(len(nodes), "its node", "each of its nodes")
        yield Row(
            Label.ROOM, f"at least {join_all(amounts)} free on {where}", is_from_simulation=True
        )


def _other_limits(world: World, live: LivePod) -> Iterator[str]:
    """Yield what the count leaves out: that the pod's pool may grow, or a quota may allow fewer."""
    for pool in pools_of(world.initial.cluster).containing([live.node]):
        addable_nodes = (pool.maximum or 0) - pool.target_size - len(world.scaled_up)
        if world.autoscaling is not None and addable_nodes > 0:
            yield f"pool {pool.name} may add {format_count(addable_nodes, 'node')}"
    if quotas := world.snapshot.in_namespace(ResourceQuota, live.pod.namespace):
        names = sorted(quota.name for quota in quotas.values())
        yield f"{noun_and_names('ResourceQuota', names)} may allow fewer"
