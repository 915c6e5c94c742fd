"""Finds the pods that are in a Pending pod's way, and what becomes of them if they are deleted.

A node rejects a pod for one or more *causes*, such as too little free cpu or a host port in use.
For each cause, this module proposes a few pods whose deletion would remove it. These are only
guesses, which the caller tests by replaying the scheduler. `claims_to_give_up` then checks that
the replacements of the deleted pods would still get nodes.
"""

from collections.abc import Callable, Iterable, Iterator, Sequence
from itertools import product
from typing import Any, Final, NamedTuple

from kschedx.base.deferred import ByClass, entry_for_class
from kschedx.base.errors import KschedxError
from kschedx.diagnosis.rejections.closest_nodes import (
    MAX_SETS_PER_NODE,
    PodAndRejectingNode,
    choices_per_node,
)
from kschedx.model.api.pod import Pod
from kschedx.model.api.selectors import parse_selector_text
from kschedx.model.api.storage import (
    PersistentVolume,
    PersistentVolumeClaim,
)
from kschedx.model.cluster.nodes.node_kinds import (
    is_serverless,
)
from kschedx.model.cluster.scheduling.host_ports import ports_overlap
from kschedx.model.cluster.storage.claims import (
    bound_volumes,
    is_claim_named_after,
    recreate_unbound,
    storage_class_name,
    volume_of,
)
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.model.cluster.workloads.ownership import (
    is_created_after,
    is_one_per_node,
    ordinal_of,
    workload_kind,
)
from kschedx.model.cluster.workloads.restart_groups import pods_stopped_with
from kschedx.replay.engine.attempt import Attempt
from kschedx.replay.engine.causes.cause import Cause
from kschedx.replay.engine.causes.neighbours import (
    PodAffinityNotMet,
    PodAntiAffinityConflict,
    RepelledByPod,
    SkewTooLarge,
)
from kschedx.replay.engine.causes.optional import (
    NO_DEVICES,
)
from kschedx.replay.engine.causes.placement import (
    NodeAffinityMismatch,
    UntoleratedTaint,
)
from kschedx.replay.engine.causes.room import (
    ClaimInUse,
    DiskInUse,
    HostPortTaken,
    InsufficientResource,
    TooManyPods,
    VolumeLimitReached,
)
from kschedx.replay.engine.scheduler import Scheduler
from kschedx.replay.simulate.placing import find_fitting_node
lazy from kschedx.replay.engine.causes.device_findings import InUse
lazy from kschedx.replay.engine.causes.devices import NoDevices

_MAX_DELETED_PODS: Final = 3
"""The most pods to delete for one cause, and the most single pods to propose for a resource."""
_MAX_YOUNGEST_PODS: Final = 2
"""The number of pods to propose as alternatives, if deleting any one satisfies `maxSkew`."""


class Deletion(NamedTuple):
    """Some pods of one node, whose deletion may let the Pending pod fit."""

    node: str
    pods: tuple[str, ...]
    """The pods, as "namespace/name"."""


def deletion_candidates(attempt: Attempt, cluster: ClusterView) -> list[tuple[Deletion, ...]]:
    """Return the sets of lower-priority pods without which the pod may fit, the smallest first.

    Each set has one `Deletion` for each node from which it removes pods.
    """
    priority = attempt.pod.priority
    if all(node.lowest_priority >= priority for node in cluster.nodes.values()):
        return []

    def has_lower_priority(key: str) -> bool:
        pod = cluster.find_pod(key)
        return pod is not None and pod.priority < priority

    def lower_priority_deletions(
        cause: Cause, rejection: PodAndRejectingNode
    ) -> Iterator[Deletion]:
        for deletion in deletions_for(cause, rejection):
            if all(map(has_lower_priority, deletion.pods)):
                yield deletion

    return _smallest_sets(attempt, cluster, lower_priority_deletions)


def indirect_blockers(attempt: Attempt, cluster: ClusterView) -> list[tuple[str, ...]]:
    """Return sets of pods that block the pod in ways that a node's free resources do not show.

    Such pods hold devices that the pod needs. Or they run on another node than the one that they
    block, as with a zonal anti-affinity. The pods ("namespace/name") of one set share a node.
    """

    def indirect_deletions(cause: Cause, rejection: PodAndRejectingNode) -> Iterator[Deletion]:
        if isinstance(cause, InsufficientResource):
            return
        for deletion in deletions_for(cause, rejection):
            if isinstance(cause, NO_DEVICES.if_loaded) or deletion.node != rejection.node.name:
                yield deletion

    candidates = _smallest_sets(attempt, cluster, indirect_deletions)
    return [deletions[0].pods for deletions in candidates if len(deletions) == 1]


def _smallest_sets(
    attempt: Attempt,
    cluster: ClusterView,
    propose: Callable[[Cause, PodAndRejectingNode], Iterable[Deletion]],
) -> list[tuple[Deletion, ...]]:
    """Return the sets of deletions that may open some node to the pod, the smallest first.

    `propose` yields the alternative deletions for one cause. A set combines one for each cause.
    """
    sets: set[tuple[Deletion, ...]] = set()
    for choices in choices_per_node(attempt, cluster, propose, _closed_nodes(attempt)):
        combinations = map(_merge_by_node, product(*choices))
        sets.update(sorted(combinations, key=_size_order)[:MAX_SETS_PER_NODE])
    return sorted(sets, key=_size_order)


def _merge_by_node(deletions: Iterable[Deletion]) -> tuple[Deletion, ...]:
    """Merge the deletions that are on the same node."""
    pods_by_node: dict[str, set[str]] = {}
    for deletion in deletions:
        pods_by_node.setdefault(deletion.node, set()).update(deletion.pods)
    return tuple(Deletion(node, tuple(sorted(keys))) for node, keys in pods_by_node.items())


def _size_order(deletions: Sequence[Deletion]) -> tuple[int, int, list[str]]:
    """Return a sort key that puts fewer nodes first, and then fewer pods."""
    pods = [key for deletion in deletions for key in deletion.pods]
    return len(deletions), len(pods), pods


def _closed_nodes(attempt: Attempt) -> set[str]:
    """Return the nodes that their labels or taints rule out, so that no deletion can help there."""
    permanent_causes = NodeAffinityMismatch | UntoleratedTaint
    nodes: set[str] = set()
    for group in attempt.grouped_traces.alike:
        if any(isinstance(cause, permanent_causes) for cause in group.first_trace.causes):
            nodes.update(group.causes_by_node)  # its keys are the names of the group's nodes
    return nodes


def deletions_for(cause: Cause, rejection: PodAndRejectingNode) -> Iterable[Deletion]:
    """Return alternative deletions, after each of which this cause may be gone from the node."""
    propose = entry_for_class(type(cause), _PROPOSER_BY_CAUSE)
    if not propose or is_serverless(rejection.node.node):
        return ()
    return propose(cause, rejection)


def _resource_deletions(
    cause: InsufficientResource, rejection: PodAndRejectingNode
) -> Iterator[Deletion]:
    if cause.requested > cause.allocatable:
        return  # the pod would not even fit the empty node

    def sum_requests(pods: list[PodView]) -> int:
        return sum(pod.requests.get(cause.resource, 0) for pod in pods)

    yield from _deletions_that_free(rejection, sum_requests, cause.missing_amount() or 0)


def _deletions_that_free(
    rejection: PodAndRejectingNode, freed: Callable[[list[PodView]], int], needed: int
) -> Iterator[Deletion]:
    """Yield the pods to delete to free the `needed` amount on the node.

    `freed` takes a list of pods and returns the amount that deleting them frees. If deleting one
    pod is enough, each deletion has one pod. Terminating pods are preferred, then small ones.
    Otherwise, one deletion has several pods, starting with the largest, until enough is free.
    """
    pods = sorted(_deletable_pods(rejection), key=lambda pod: (freed([pod]), pod.key))
    sufficient_pods = [pod for pod in pods if freed([pod]) >= needed]
    # A terminating pod first: deleting it disturbs nobody.
    for pod in sorted(sufficient_pods, key=lambda pod: not pod.terminating)[:_MAX_DELETED_PODS]:
        yield Deletion(rejection.node.name, (pod.key,))
    if not sufficient_pods:
        chosen: list[PodView] = []
        for pod in reversed(pods):
            chosen.append(pod)
            if freed(chosen) >= needed:
                break
        if len(chosen) <= _MAX_DELETED_PODS and freed(chosen) >= needed:
            yield Deletion(rejection.node.name, tuple(sorted(p.key for p in chosen)))


def _deletable_pods(rejection: PodAndRejectingNode) -> list[PodView]:
    return [pod for pod in rejection.node.pods if _may_be_deleted(pod, rejection)]


def _may_be_deleted(pod: PodView, rejection: PodAndRejectingNode) -> bool:
    """Return whether a pod may be deleted to free capacity for the pending pod."""
    # The pod of a DaemonSet would come back to the same node.
    return pod.priority <= rejection.pod.priority and not is_one_per_node(pod.pod)


def _volume_limit_deletions(
    cause: VolumeLimitReached, rejection: PodAndRejectingNode
) -> Iterator[Deletion]:
    """Yield one deletion for each pod that has volumes, the terminating pods first."""
    with_volumes = [pod for pod in _deletable_pods(rejection) if pod.pod.spec.volumes]
    for pod in sorted(with_volumes, key=lambda pod: (not pod.terminating, pod.key)):
        yield Deletion(rejection.node.name, (pod.key,))


def _delete_only_conflict(
    pods: Sequence[str], count: int, rejection: PodAndRejectingNode
) -> Iterator[Deletion]:
    """Yield the deletion of the pod that conflicts with the Pending pod, if there is only one.

    `count` is the number of conflicting pods, of which `pods` names at least the first.
    """
    pod = rejection.cluster.find_pod(pods[0]) if count == 1 else None
    if pod is not None and pod.priority <= rejection.pod.priority:
        yield Deletion(pod.pod.spec.node_name or rejection.node.name, (pod.key,))


def _skew_deletions(cause: SkewTooLarge, rejection: PodAndRejectingNode) -> Iterator[Deletion]:
    """Yield the pods to delete from a topology domain that would exceed `maxSkew`.

    As few pods as possible are deleted, starting with the youngest.
    """
    needed = cause.missing_amount()
    if needed > _MAX_DELETED_PODS:
        return
    try:
        selector = parse_selector_text(cause.selector)
    except KschedxError:  # the selector cannot be written in the syntax of kubectl's -l
        return
    pods = [
        pod
        for pod in _pods_in_domain(cause, rejection)
        if selector.matches(pod.labels) and not pod.terminating and _may_be_deleted(pod, rejection)
    ]
    pods.sort(key=lambda pod: pod.key)  # breaks the ties of the next sort
    youngest = sorted(pods, key=_creation_order, reverse=True)
    if needed == 1:
        for pod in youngest[:_MAX_YOUNGEST_PODS]:
            yield Deletion(pod.pod.spec.node_name, (pod.key,))
        return
    chosen = youngest[:needed]
    nodes = {pod.pod.spec.node_name for pod in chosen}
    if len(chosen) == needed and len(nodes) == 1:  # a Deletion has the pods of a single node
        yield Deletion(nodes.pop(), tuple(sorted(pod.key for pod in chosen)))


def _pods_in_domain(cause: SkewTooLarge, rejection: PodAndRejectingNode) -> Iterator[PodView]:
    """Yield the pods of the Pending pod's namespace that run in the overfull topology domain."""
    cluster = rejection.cluster
    for node, pods in cluster.pods_in_namespace(rejection.pod.namespace).items():
        if cluster.nodes[node].labels.get(cause.topology_key) == cause.domain:
            yield from pods


def _creation_order(pod: PodView) -> tuple[str, int]:
    ordinal = ordinal_of(pod.pod)
    return pod.pod.metadata.creation_timestamp or "", -1 if ordinal is None else ordinal


def _host_port_deletions(
    cause: HostPortTaken, rejection: PodAndRejectingNode
) -> Iterator[Deletion]:
    """Yield the deletion of all pods that use the host port, if all of them may be deleted."""
    wanted = cause.host_ip, cause.protocol, cause.port
    holders = set()
    for pod in rejection.node.pods:
        if any(ports_overlap(wanted, port) for port in pod.host_ports):
            holders.add(pod.key)
    if len(holders) <= _MAX_DELETED_PODS and holders <= {
        pod.key for pod in _deletable_pods(rejection)
    }:
        yield Deletion(rejection.node.name, tuple(sorted(holders)))


def _device_deletions(cause: NoDevices, rejection: PodAndRejectingNode) -> Iterator[Deletion]:
    """Yield the deletions that free enough DRA devices, if exactly one request lacks devices."""
    # `stopped_at` is the request at which the allocator's search for a combination has failed.
    if cause.stopped_at is not None or len(cause.unmet_requests) != 1:
        return
    request = cause.unmet_requests[0]
    # For each group of devices in use: the pods that hold it, and its number of devices.
    held_devices: list[tuple[set[str], int]] = []
    for group in request.groups:
        obstacle = group.obstacle
        if isinstance(obstacle, InUse) and obstacle.pods:
            namespace = obstacle.claim.partition("/")[0]
            holders = {f"{namespace}/{name}" for name in obstacle.pods}
            held_devices.append((holders, len(group.devices)))

    def count_freed(pods: list[PodView]) -> int:
        # Devices that several pods share are free only once all of those pods are gone.
        keys = {pod.key for pod in pods}
        return sum(count for users, count in held_devices if users <= keys)

    yield from _deletions_that_free(rejection, count_freed, request.missing_count)


_PROPOSER_BY_CAUSE: Final[ByClass[Callable[[Any, PodAndRejectingNode], Iterable[Deletion]]]] = (
    frozendict()
    | {
        InsufficientResource: _resource_deletions,
        TooManyPods: lambda cause, rejection: _deletions_that_free(
            rejection, freed=len, needed=cause.pods + 1 - cause.allocatable
        ),
        HostPortTaken: _host_port_deletions,
        VolumeLimitReached: _volume_limit_deletions,
        ClaimInUse: lambda cause, rejection: _delete_only_conflict(
            cause.pods, len(cause.pods), rejection
        ),
        DiskInUse: lambda cause, rejection: _delete_only_conflict((cause.pod,), 1, rejection),
        NO_DEVICES: _device_deletions,
        SkewTooLarge: _skew_deletions,
        PodAntiAffinityConflict: lambda cause, rejection: _delete_only_conflict(
            (cause.pod,), cause.count, rejection
        ),
        RepelledByPod: lambda cause, rejection: _delete_only_conflict(
            (cause.pod,), cause.count, rejection
        ),
    }
)
"""The function that proposes deletions for each type of cause. Other causes get no proposals."""


def claims_to_give_up(
    keys: Sequence[str], pod: Pod, cluster: ClusterView, placed: ClusterView, scheduler: Scheduler
) -> tuple[str, ...] | None:
    """Return the claims that deleted pods must give up, so that their replacements get nodes.

    `keys` are the pods that are deleted to make room for the Pending `pod`. `cluster` is the state
    before that, and `placed` is the state in which `pod` has taken their room.

    An empty result means that no claim has to be given up. None means that the deletion is no
    solution, mostly because a replacement would get no node even with new, empty claims.
    """
    if pod.key in pods_stopped_with(keys, cluster.snapshot):
        return None  # the pod's whole group would start again, and meet the same problem
    deleted = [view.pod for key in keys if (view := cluster.find_pod(key)) is not None]
    if not any(victim.metadata.controller and not victim.terminating for victim in deleted):
        return ()  # the deletion causes no new pod that would need a node
    if not all(victim.metadata.controller for victim in deleted):
        return None  # a pod without a controller would get no replacement
    if _replacements_fit(deleted, placed, scheduler):
        return ()

    # Try again without the volumes that tie the replacements to certain nodes.
    claims = tuple(claim for victim in deleted for claim in pinning_claims(victim, cluster))
    after = with_empty_claims(claims, placed).without_pods([pod.key])
    # `pod` competes with the replacements. It goes ahead only of those that its own StatefulSet
    # creates after it.
    order = sorted([*deleted, pod], key=lambda other: is_created_after(other, pod, after.snapshot))
    return claims if claims and _replacements_fit(order, after, scheduler) else None


def _replacements_fit(pods: Sequence[Pod], cluster: ClusterView, scheduler: Scheduler) -> bool:
    """Return whether the replacements of these pods all get nodes, if placed in this order."""
    for pod in pods:
        replacement, cluster = cluster.with_replacement(pod)
        node = find_fitting_node(replacement, cluster, scheduler)
        if not node:
            return False
        cluster = scheduler.bind(replacement, cluster, node)
    return True


def pinning_claims(pod: Pod, cluster: ClusterView) -> tuple[str, ...]:
    """Return the claims that a StatefulSet would recreate, and that tie its pod to some nodes."""
    if not workload_kind(pod.metadata.controller).has_ordinals:
        return ()
    volumes = bound_volumes(pod, cluster.snapshot)
    return tuple(
        key
        for key, volume in volumes
        if volume.spec.node_affinity and is_claim_named_after(key, pod)
    )


def volumes_deleted_with(claims: Sequence[str], cluster: ClusterView) -> tuple[str, ...]:
    """Return the volumes of these claims whose reclaim policy is Delete."""
    volumes = [volume_of(claim, cluster.snapshot) for claim in claims]
    return tuple(
        volume.name
        for volume in volumes
        if volume is not None and volume.spec.persistent_volume_reclaim_policy == "Delete"
    )


def with_empty_claims(keys: Sequence[str], cluster: ClusterView) -> ClusterView:
    """Return the cluster after these claims have been deleted and created again."""
    claims = [cluster.snapshot.all(PersistentVolumeClaim)[key] for key in keys]
    cluster = cluster.without_objects(PersistentVolume, volumes_deleted_with(keys, cluster))
    return cluster.with_objects(
        recreate_unbound(claim, storage_class_name(claim)) for claim in claims
    )


def is_affinity_partner(pod: PodView, other: PodView, cluster: ClusterView) -> bool:
    """Return whether `pod` has a required pod affinity, and `other` matches all of its terms."""
    terms = pod.affinity.required
    namespace = other.namespace
    labels = cluster.namespace_labels(namespace) if terms else {}
    return bool(terms) and all(term.matches(namespace, other.labels, labels) for term in terms)


def preempted_affinity_partners(attempt: Attempt, cluster: ClusterView) -> Iterator[PodView]:
    """Yield the pods of lower priority that the pod must run beside, so that preemption fails.

    The scheduler's dry run removes all pods of lower priority from a node, including these. It then
    finds that the pod's required affinity is unmet. Only nodes with no other obstacle count.
    """
    if not attempt.preemption:
        return
    pod = attempt.pod
    for node, trace in attempt.preemption.still_rejecting_nodes.items():
        causes = [cause for verdict in trace.verdicts for cause in verdict.causes]
        if not causes or not all(isinstance(cause, PodAffinityNotMet) for cause in causes):
            continue
        for other in cluster.nodes[node].pods:
            if other.priority < pod.priority and is_affinity_partner(pod, other, cluster):
                yield other
