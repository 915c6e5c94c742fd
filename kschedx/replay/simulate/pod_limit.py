"""How many pods of one workload are simulated.

A manifest may ask for two billion replicas. The pods beyond the limit are only counted.
"""

from typing import Final

from kschedx.model.api.policy import ResourceQuota
from kschedx.model.cluster.ownership import Owner
from kschedx.model.cluster.pod_view import PodView
from kschedx.replay.simulate.world import World

MAX_PODS_PER_CONTROLLER: Final = 1000
"""Maximum number of pods that are simulated for one controller, unless it has more already."""
MAX_PODS_IN_CLUSTER: Final = 150_000
"""The most pods that Kubernetes supports in one cluster."""
_PENDING_PODS: Final = 5
"""The number of pods that are simulated beyond those that fit. The rest would wait like them."""
_MAX_SAMPLED_NODES: Final = 50


def room_on_empty_nodes(world: World, pod: PodView) -> int:
    """Return how many such pods the resources of all nodes would hold, without any other pod."""
    return sum(node.max_copies_of(pod) for node in world.cluster.nodes.values())


def room_if_too_small(world: World, workload: Owner) -> int | None:
    """Return the room on empty nodes, if a partly simulated workload has more pods; else None."""
    item = world.store.workloads.get(workload)
    if item is None or not world.count_unsimulated_pods(workload):
        return None
    if world.autoscaling is not None or len(item.templates) > 1:  # the room is not known
        return None
    room = room_on_empty_nodes(world, world.cluster.view(world.admission.next_pod_of(item)))
    return room if room < item.desired_pods else None


def exceeds_any_cluster(world: World) -> bool:
    """Return whether a controller has tried to create more pods than any cluster holds."""
    return any(count > MAX_PODS_IN_CLUSTER for count in world.unsimulated_pods.values())


def has_endless_queue(world: World) -> bool:
    """Return whether pods wait of which there are so many that they would fill any added node."""
    owners = {live.owner for live in world.store.pods.with_keys(world.cache.waiting)}
    workloads = (world.store.workloads.get(owner) for owner in owners if owner is not None)
    return any(item.desired_pods > MAX_PODS_IN_CLUSTER for item in workloads if item is not None)


def pod_limit(world: World, owner: Owner, wanted: int) -> int:
    """Return the most pods to simulate for a controller that wants this many."""
    parent = world.store.owner_of(owner)
    siblings = world.initial.store.replica_sets_of(parent) if parent is not None else (owner,)
    before = sum(map(world.initial.count_active, siblings))
    if wanted <= MAX_PODS_IN_CLUSTER:
        return max(MAX_PODS_PER_CONTROLLER, before)
    return max(_telling_pods(world, owner, wanted), before)


def _telling_pods(world: World, owner: Owner, wanted: int) -> int:
    """Return how many pods can change the answer, of more than any cluster holds."""
    item = world.store.workloads[owner]
    # Even a Pending pod uses up a quota, or makes an autoscaler add a node.
    has_quota = bool(world.snapshot.in_namespace(ResourceQuota, owner.namespace))
    if has_quota or world.autoscaling is not None or len(item.templates) > 1:
        return MAX_PODS_PER_CONTROLLER
    room = room_on_empty_nodes(world, world.cluster.view(world.admission.next_pod_of(item)))
    if room >= MAX_PODS_PER_CONTROLLER and wanted > room:
        # No simulation would fill the nodes, and the count alone shows that the pods do not fit.
        # One pod for each node of a small cluster still shows whether they keep apart.
        return min(len(world.cluster.nodes), _MAX_SAMPLED_NODES) + _PENDING_PODS
    return min(room + _PENDING_PODS, MAX_PODS_PER_CONTROLLER)
