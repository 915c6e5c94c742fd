"""Limits how many pods of one workload a simulation creates.

A manifest may ask for two billion replicas, and simulating them would never end. So a controller
creates pods only up to `pod_limit`, and the rest are only counted. The other functions tell what
can still be said about such a workload, for example that not even empty nodes would hold its pods.
"""

from typing import Final

from kschedx.model.api.policy import ResourceQuota
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.replay.simulate.world import World

MAX_NEW_PODS: Final = 5000
"""The most pods that a workload of the `_QUICK_KINDS` may gain, and still be simulated in full."""
_QUICK_KINDS: Final = frozenset(
    {"Deployment", "Job", "ReplicaSet", "ReplicationController", "StatefulSet"}
)
"""The kinds whose controllers do not read all their pods in each sync."""
MAX_PODS_OF_HUGE_WORKLOAD: Final = 1000
"""The most pods to simulate for the controller of any other workload, unless it has more already.

A part of the pods cannot show that all fit, so a larger part would seldom be worth its time.
"""
MAX_PODS_IN_SEARCH: Final = 1000
"""The most new pods for which a search, such as one for a fix, repeats a simulation many times."""
MAX_PODS_IN_CLUSTER: Final = 150_000
"""The most pods that Kubernetes supports in one cluster."""
_EXTRA_PENDING_PODS: Final = 5
"""The number of pods to simulate beyond those that fit. Any more would be Pending too."""
_MAX_SAMPLED_NODES: Final = 50
"""The most nodes that get a pod each when only a few pods of a huge workload are simulated."""


def room_on_empty_nodes(world: World, pod: PodView) -> int:
    """Return how many copies of the pod all nodes would hold by their resources, if empty."""
    return sum(node.max_copies_of(pod) for node in world.cluster.nodes.values())


def capacity_if_too_small(world: World, workload: Owner) -> int | None:
    """Return how many of a workload's pods empty nodes would hold, if it wants more than that.

    Return None if they may all fit, or if all of the workload's pods were simulated.
    """
    stored = world.store.workloads.get(workload)
    if stored is None or not world.count_unsimulated_pods(workload):
        return None
    # The room is unknown if nodes can be added, or if the pods differ in size.
    if world.autoscaling is not None or len(stored.templates) > 1:
        return None
    room = room_on_empty_nodes(world, world.cluster.view(world.admission.next_pod_of(stored)))
    return room if room < stored.desired_pods else None


def exceeds_any_cluster(world: World) -> bool:
    """Return whether a controller has tried to create more pods than any cluster holds."""
    return any(count > MAX_PODS_IN_CLUSTER for count in world.unsimulated_pods.values())


def has_huge_pending_workload(world: World) -> bool:
    """Return whether a Pending pod's controller wants more pods than any cluster holds.

    Its pods would fill any node that is added.
    """
    owners = {live.owner for live in world.store.pods.with_keys(world.cache.pending_pods)}
    workloads = (world.store.workloads.get(owner) for owner in owners if owner is not None)
    return any(item.desired_pods > MAX_PODS_IN_CLUSTER for item in workloads if item is not None)


def pod_limit(world: World, owner: Owner, wanted: int) -> int:
    """Return the most pods to simulate for the controller `owner`, which wants `wanted` pods."""
    # The limit is never below the number of existing pods, in all ReplicaSets of a Deployment.
    parent = world.store.owner_of(owner)
    siblings = world.initial.store.replica_sets_of(parent) if parent is not None else (owner,)
    existing = sum(map(world.initial.count_active_pods, siblings))
    if wanted > MAX_PODS_OF_HUGE_WORKLOAD and _is_simulated_in_full(world, owner, existing):
        return existing + MAX_NEW_PODS
    if wanted <= MAX_PODS_IN_CLUSTER:
        return max(MAX_PODS_OF_HUGE_WORKLOAD, existing)
    return max(_pods_worth_simulating(world, owner, wanted), existing)


def _is_simulated_in_full(world: World, owner: Owner, existing: int) -> bool:
    """Return whether all pods are simulated of the workload that the controller `owner` is part of.

    The workload has `existing` pods in the snapshot.
    """
    workload = world.store.top_owner(owner)
    stored = world.store.workloads.get(workload)
    if stored is None or workload.kind not in _QUICK_KINDS:
        return False
    return stored.desired_pods <= existing + MAX_NEW_PODS


def _pods_worth_simulating(world: World, owner: Owner, wanted: int) -> int:
    """Return how many pods are worth simulating if more are wanted than any cluster holds."""
    workload = world.store.workloads[owner]
    # Even a Pending pod uses up a quota, or makes an autoscaler add a node.
    has_quota = bool(world.snapshot.in_namespace(ResourceQuota, owner.namespace))
    if has_quota or world.autoscaling is not None or len(workload.templates) > 1:
        return MAX_PODS_OF_HUGE_WORKLOAD
    room = room_on_empty_nodes(world, world.cluster.view(world.admission.next_pod_of(workload)))
    if room >= MAX_PODS_OF_HUGE_WORKLOAD and wanted > room:
        # No simulation would fill the nodes, and the count alone shows that the pods do not fit.
        # One pod for each node of a small cluster still shows whether the pods repel each other.
        return min(len(world.cluster.nodes), _MAX_SAMPLED_NODES) + _EXTRA_PENDING_PODS
    return min(room + _EXTRA_PENDING_PODS, MAX_PODS_OF_HUGE_WORKLOAD)
