"""The margin of a change that completes without harm: the room that is left."""

from collections.abc import Iterator
from typing import Final

from kschedx.base.record import replace
from kschedx.base.words import format_count, inflect, join_all, noun_and_names
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.pod import Pod, PodStatus
from kschedx.model.api.policy import ResourceQuota
from kschedx.model.api.quantity import CPU, MEMORY, show
from kschedx.model.cluster.node_view import NodeView
from kschedx.model.cluster.ownership import is_one_per_node
from kschedx.model.cluster.pod_view import PodView
from kschedx.model.cluster.pools import pools_of
from kschedx.model.cluster.views import ClusterView
from kschedx.replay.engine.scheduler import Ability, Scheduler
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.world import World

_MAX_COUNTED: Final = 100
_AMPLE: Final = 10
"""Room for so many pods is no news."""
_MAX_PLACED: Final = 5
"""Pods that depend on each other are placed one by one, which costs a replay each."""


def room_rows(world: World, live: LivePod) -> Iterator[Row]:
    """Yield how many more pods like this one would get a node at the end, without preemption."""
    scheduler = world.scheduler
    cluster = world.cluster
    if Ability.FILTER_NODE not in scheduler.abilities or not scheduler.serves(live.view):
        return
    if is_one_per_node(live.pod):
        yield from _room_beside_daemons(world, live)
        return
    if live.pod.spec.resource_claims:
        return  # one more pod would need devices of its own
    pod = cluster.view(_another(live.pod))
    count, is_all = _count(pod, cluster, scheduler)
    more = format_count(count, "more such pod")
    room = f"for {more}" if is_all else f"for at least {more}"
    if not count:
        room = "none left for one more such pod"
    texts = room, *_growth(world, live)
    is_ample = count >= _AMPLE and not texts[1:]
    yield from (Row(Label.ROOM, text, is_detail=is_ample, is_replayed=True) for text in texts)


def _another(pod: Pod) -> Pod:
    """Return one more pod like this one. It would have claims of its own, which are left out."""
    volumes = tuple(v for v in pod.spec.volumes if not (v.persistent_volume_claim or v.ephemeral))
    return _named(pod.with_spec(node_name="", volumes=volumes), 0)


def _named(pod: Pod, number: int) -> Pod:
    metadata = replace(pod.metadata, name=f"{pod.name}-more-{number}", uid="")
    return replace(pod, metadata=metadata, status=PodStatus(phase="Pending"))


def _count(pod: PodView, cluster: ClusterView, scheduler: Scheduler) -> tuple[int, bool]:
    """Return how many such pods fit, and whether no more do."""
    spreads = (
        rule
        for rule in pod.pod.spec.topology_spread_constraints
        if rule.when_unsatisfiable != "ScheduleAnyway"
    )
    affinity = pod.pod.spec.affinity
    if pod.has_required_anti_affinity or any(spreads) or (affinity and affinity.pod_affinity):
        return _place(pod, cluster, scheduler)
    rules = scheduler.rules_if_tried(pod, cluster)
    count = 0
    nodes = cluster.nodes_with_free(pod.requests)
    for node in filter(rules.fits, nodes) if rules else ():
        count += 1 if pod.host_ports else _copies_on(node, pod)
        if count >= _MAX_COUNTED:
            return _MAX_COUNTED, False
    return count, True


def _copies_on(node: NodeView, pod: PodView) -> int:
    slots = node.allocatable.get("pods", 0) - len(node.pods)
    requests = ((name, need) for name, need in pod.requests.items() if need > 0)
    return min([slots, *(node.free(name) // need for name, need in requests)])


def _place(pod: PodView, cluster: ClusterView, scheduler: Scheduler) -> tuple[int, bool]:
    for count in range(_MAX_PLACED):
        view = cluster.view(_named(pod.pod, count))
        rules = scheduler.rules_if_tried(view, cluster)
        nodes = filter(rules.fits, cluster.nodes_with_free(view.requests)) if rules else iter(())
        if (node := next(nodes, None)) is None:
            return count, True
        cluster = scheduler.bind(view, cluster, node.name)
    return _MAX_PLACED, False


def _room_beside_daemons(world: World, live: LivePod) -> Iterator[Row]:
    pods = world.store.active_pods_of(live.owner) if live.owner else ()
    nodes = [world.cluster.nodes[each.node] for each in pods if each.node in world.cluster.nodes]
    names = [name for name in (CPU, MEMORY) if nodes and live.view.requests.get(name)]
    least = {name: max(0, min(node.free(name) for node in nodes)) for name in names}
    if full := [name for name, free in least.items() if not free]:
        where = inflect(len(nodes), "its node", "at least one of its nodes")
        yield Row(Label.ROOM, f"no free {' or '.join(full)} on {where}", is_replayed=True)
    elif amounts := [f"{show(name, free)} {name}" for name, free in least.items()]:
        where = inflect(len(nodes), "its node", "each of its nodes")
        yield Row(Label.ROOM, f"at least {join_all(amounts)} free on {where}", is_replayed=True)


def _growth(world: World, live: LivePod) -> Iterator[str]:
    """Yield how far Cluster Autoscaler may grow the pod's pool, and what a quota allows."""
    for pool in pools_of(world.initial.cluster).containing([live.node]):
        left = (pool.maximum or 0) - pool.target_size - len(world.scaled_up)
        if world.autoscaling is not None and left > 0:
            yield f"pool {pool.name} may add {format_count(left, 'node')}"
    if quotas := world.snapshot.in_namespace(ResourceQuota, live.pod.namespace):
        names = sorted(quota.name for quota in quotas.values())
        yield f"{noun_and_names('ResourceQuota', names)} may allow fewer"
