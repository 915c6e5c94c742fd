"""The pods that are in a waiting pod's way, and what becomes of them if they are deleted."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from itertools import product
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from kschedx.base.deferred import ByClass, entry_for_class
from kschedx.base.errors import KschedxError
from kschedx.diagnosis.explain.rejections.closest_nodes import (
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
from kschedx.model.cluster.claims import (
    bound_volumes,
    is_own_claim,
    recreate_unbound,
    storage_class_name,
    volume_of,
)
from kschedx.model.cluster.host_ports import ports_overlap
from kschedx.model.cluster.node_kinds import (
    is_serverless,
)
from kschedx.model.cluster.ownership import (
    is_one_per_node,
    ordinal_of,
    waits_for,
    workload_kind,
)
from kschedx.model.cluster.pod_view import PodView
from kschedx.model.cluster.restart_groups import stopped_with
from kschedx.model.cluster.views import ClusterView
from kschedx.replay.engine.attempt import Attempt
from kschedx.replay.engine.causes.cause import Cause
from kschedx.replay.engine.causes.neighbours import (
    NoPodToBeNear,
    PodToBeApartFrom,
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

if TYPE_CHECKING:
    from kschedx.replay.engine.causes.devices import NoDevices


_MAX_DELETED_PODS: Final = 3
_MAX_YOUNGEST_PODS: Final = 2
"""The search tries to delete this many pods, one at a time, to satisfy `maxSkew`."""


class Deletion(NamedTuple):
    """Pods of one node without which a cause may be gone."""

    node: str
    pods: tuple[str, ...]


def deletion_candidates(attempt: Attempt, cluster: ClusterView) -> list[tuple[Deletion, ...]]:
    """Return the sets of pods of lower priority without which the pod may fit, smallest first."""
    priority = attempt.pod.priority
    if all(node.lowest_priority >= priority for node in cluster.nodes.values()):
        return []

    def of_lower_pods(cause: Cause, on: PodAndRejectingNode) -> Iterator[Deletion]:
        for each in deletions_for(cause, on):
            if all((pod := cluster.find(key)) and pod.priority < priority for key in each.pods):
                yield each

    return _smallest_sets(attempt, cluster, of_lower_pods)


def suspects(attempt: Attempt, cluster: ClusterView) -> list[tuple[str, ...]]:
    """Return the sets of pods that hold the pod's devices, or that a rule counts beyond a node."""

    def of_others(cause: Cause, on: PodAndRejectingNode) -> Iterator[Deletion]:
        if isinstance(cause, InsufficientResource):
            return
        for each in deletions_for(cause, on):
            if isinstance(cause, NO_DEVICES.if_loaded) or each.node != on.node.name:
                yield each

    return [first.pods for first, *more in _smallest_sets(attempt, cluster, of_others) if not more]


def _smallest_sets(
    attempt: Attempt,
    cluster: ClusterView,
    ways: Callable[[Cause, PodAndRejectingNode], Iterable[Deletion]],
) -> list[tuple[Deletion, ...]]:
    sets: set[tuple[Deletion, ...]] = set()
    for choices in choices_per_node(attempt, cluster, ways, _closed_nodes(attempt)):
        sets.update(sorted(map(_by_node, product(*choices)), key=_size)[:MAX_SETS_PER_NODE])
    return sorted(sets, key=_size)


def _by_node(deletions: Iterable[Deletion]) -> tuple[Deletion, ...]:
    pods: dict[str, set[str]] = {}
    for each in deletions:
        pods.setdefault(each.node, set()).update(each.pods)
    return tuple(Deletion(node, tuple(sorted(keys))) for node, keys in pods.items())


def _size(deletions: Sequence[Deletion]) -> tuple[int, int, list[str]]:
    pods = [key for each in deletions for key in each.pods]
    return len(deletions), len(pods), pods


def _closed_nodes(attempt: Attempt) -> set[str]:
    """Return the nodes that the pod's labels or tolerations rule out, whatever pods they have."""
    rules = NodeAffinityMismatch | UntoleratedTaint
    groups = (
        g for g in attempt.grouped.alike if any(isinstance(c, rules) for c in g.example.causes)
    )
    return set[str]().union(*(group.causes for group in groups))


def deletions_for(cause: Cause, on: PodAndRejectingNode) -> Iterable[Deletion]:
    """Return the sets of pods without which the node no longer rejects the pod for this cause."""
    find = entry_for_class(type(cause), _DELETIONS)
    return find(cause, on) if find and not is_serverless(on.node.node) else ()


def _resource_deletions(cause: InsufficientResource, on: PodAndRejectingNode) -> Iterator[Deletion]:
    if cause.requested <= cause.allocatable:
        yield from _deletions_that_free(
            on,
            lambda pods: sum(p.requests.get(cause.resource, 0) for p in pods),
            cause.short_by() or 0,
        )


def _deletions_that_free(
    on: PodAndRejectingNode, freed: Callable[[list[PodView]], int], needed: int
) -> Iterator[Deletion]:
    """Yield the pods to delete to free the `needed` amount on the node.

    `freed` takes a list of pods and returns the amount that deleting them frees. If deleting one
    pod is enough, each deletion has one pod. Terminating pods are preferred, then small ones.
    Otherwise, one deletion has several pods, starting with the largest, until enough is free.
    """
    pods = sorted(_deletable(on), key=lambda pod: (freed([pod]), pod.key))
    alone = [pod for pod in pods if freed([pod]) >= needed]
    # A terminating pod first: deleting it disturbs nobody.
    for pod in sorted(alone, key=lambda pod: not pod.terminating)[:_MAX_DELETED_PODS]:
        yield Deletion(on.node.name, (pod.key,))
    if not alone:
        chosen: list[PodView] = []
        for pod in reversed(pods):
            chosen.append(pod)
            if freed(chosen) >= needed:
                break
        if len(chosen) <= _MAX_DELETED_PODS and freed(chosen) >= needed:
            yield Deletion(on.node.name, tuple(sorted(p.key for p in chosen)))


def _deletable(on: PodAndRejectingNode) -> list[PodView]:
    return [pod for pod in on.node.pods if _may_be_deleted(pod, on)]


def _may_be_deleted(pod: PodView, on: PodAndRejectingNode) -> bool:
    """Return whether a pod may be deleted to free capacity for the pending pod."""
    return pod.priority <= on.pod.priority and not is_one_per_node(pod.pod)


def _volume_limit_deletions(
    cause: VolumeLimitReached, on: PodAndRejectingNode
) -> Iterator[Deletion]:
    with_volumes = [pod for pod in _deletable(on) if pod.pod.spec.volumes]
    for pod in sorted(with_volumes, key=lambda pod: (not pod.terminating, pod.key)):
        yield Deletion(on.node.name, (pod.key,))


def _delete_only_conflict(
    pods: Sequence[str], count: int, on: PodAndRejectingNode
) -> Iterator[Deletion]:
    pod = on.cluster.find(pods[0]) if count == 1 else None
    if pod is not None and pod.priority <= on.pod.priority:
        yield Deletion(pod.pod.spec.node_name or on.node.name, (pod.key,))


def _skew_deletions(cause: SkewTooLarge, on: PodAndRejectingNode) -> Iterator[Deletion]:
    """Yield the pods to delete from a topology domain that would exceed `maxSkew`.

    As few pods as possible are deleted, starting with the youngest.
    """
    needed = cause.short_by()
    if needed > _MAX_DELETED_PODS:
        return
    try:
        selector = parse_selector_text(cause.selector)
    except KschedxError:  # not one that kubectl's -l can write
        return
    counted = [
        pod
        for name, pods in on.cluster.pods_in_namespace(on.pod.namespace).items()
        if on.cluster.nodes[name].labels.get(cause.topology_key) == cause.domain
        for pod in pods
        if selector.matches(pod.labels) and not pod.terminating and _may_be_deleted(pod, on)
    ]
    youngest = sorted(sorted(counted, key=lambda pod: pod.key), key=_creation_order, reverse=True)
    if needed == 1:
        for pod in youngest[:_MAX_YOUNGEST_PODS]:
            yield Deletion(pod.pod.spec.node_name, (pod.key,))
        return
    chosen = youngest[:needed]
    nodes = {pod.pod.spec.node_name for pod in chosen}
    if len(chosen) == needed and len(nodes) == 1:
        yield Deletion(nodes.pop(), tuple(sorted(pod.key for pod in chosen)))


def _creation_order(pod: PodView) -> tuple[str, int]:
    number = ordinal_of(pod.pod)
    return pod.pod.metadata.creation_timestamp or "", -1 if number is None else number


def _host_port_deletions(cause: HostPortTaken, on: PodAndRejectingNode) -> Iterator[Deletion]:
    wanted = cause.host_ip, cause.protocol, cause.port
    holders = {
        pod.key
        for pod in on.node.pods
        if any(ports_overlap(wanted, held) for held in pod.host_ports)
    }
    if len(holders) <= _MAX_DELETED_PODS and holders <= {pod.key for pod in _deletable(on)}:
        yield Deletion(on.node.name, tuple(sorted(holders)))


def _device_deletions(cause: NoDevices, on: PodAndRejectingNode) -> Iterator[Deletion]:
    if cause.stopped_at is not None or len(cause.lacking) != 1:
        return
    request = cause.lacking[0]
    from kschedx.replay.engine.causes.device_findings import InUse

    held = [
        ({f"{each.claim.partition('/')[0]}/{pod}" for pod in each.pods}, len(group.devices))
        for group in request.groups
        if isinstance(each := group.obstacle, InUse) and each.pods
    ]

    def count_freed(pods: list[PodView]) -> int:
        names = {pod.key for pod in pods}
        return sum(number for users, number in held if users <= names)

    yield from _deletions_that_free(on, count_freed, request.missing)


_DELETIONS: Final[ByClass[Callable[[Any, PodAndRejectingNode], Iterable[Deletion]]]] = {
    InsufficientResource: _resource_deletions,
    TooManyPods: lambda cause, on: _deletions_that_free(
        on, len, cause.pods + 1 - cause.allocatable
    ),
    HostPortTaken: _host_port_deletions,
    VolumeLimitReached: _volume_limit_deletions,
    ClaimInUse: lambda cause, on: _delete_only_conflict(cause.pods, len(cause.pods), on),
    DiskInUse: lambda cause, on: _delete_only_conflict((cause.pod,), 1, on),
    NO_DEVICES: _device_deletions,
    SkewTooLarge: _skew_deletions,
    PodToBeApartFrom: lambda cause, on: _delete_only_conflict((cause.pod,), cause.count, on),
    RepelledByPod: lambda cause, on: _delete_only_conflict((cause.pod,), cause.count, on),
}


def claims_left_behind(
    keys: Sequence[str], pod: Pod, cluster: ClusterView, placed: ClusterView, scheduler: Scheduler
) -> tuple[str, ...] | None:
    """Return the claims that deleted pods must give up, so that their replacements get nodes.

    Return None if they get none even then. In `placed`, the waiting `pod` has taken their room.
    """
    if pod.key in stopped_with(keys, cluster.snapshot):
        return None  # its whole group would start again, and meet the same problem
    deleted = [view.pod for key in keys if (view := cluster.find(key)) is not None]
    if not any(each.metadata.controller and not each.terminating for each in deleted):
        return ()
    if not all(each.metadata.controller for each in deleted):
        return None
    if _get_nodes(deleted, placed, scheduler):
        return ()
    claims = tuple(claim for each in deleted for claim in pinning_claims(each, cluster))
    after = with_empty_claims(claims, placed).without_pods([pod.key])
    order = sorted([*deleted, pod], key=lambda each: waits_for(each, pod, after.snapshot))
    return claims if claims and _get_nodes(order, after, scheduler) else None


def _get_nodes(pods: Sequence[Pod], cluster: ClusterView, scheduler: Scheduler) -> bool:
    """Return whether each pod's replacement fits a node."""
    for pod in pods:
        view, cluster = cluster.with_replacement(pod)
        if not (node := find_fitting_node(view, cluster, scheduler)):
            return False
        cluster = scheduler.bind(view, cluster, node)
    return True


def pinning_claims(pod: Pod, cluster: ClusterView) -> tuple[str, ...]:
    """Return the claims that a StatefulSet would recreate, and that tie its pod to some nodes."""
    if not workload_kind(pod.metadata.controller).has_ordinals:
        return ()
    volumes = bound_volumes(pod, cluster.snapshot)
    return tuple(
        key for key, volume in volumes if volume.spec.node_affinity and is_own_claim(key, pod)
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
    return cluster.with_objects(recreate_unbound(each, storage_class_name(each)) for each in claims)


def is_affinity_partner(pod: PodView, other: PodView, cluster: ClusterView) -> bool:
    """Return whether `other` matches all terms of the pod's required pod affinity, if any."""
    terms = pod.affinity.required
    namespace = other.namespace
    labels = cluster.namespace_labels(namespace) if terms else {}
    return bool(terms) and all(term.matches(namespace, other.labels, labels) for term in terms)


def lost_partners(attempt: Attempt, cluster: ClusterView) -> Iterator[PodView]:
    """Yield the pods of lower priority that this pod must run beside, so that preemption fails.

    Their nodes reject the pod for nothing else, once all pods of lower priority are evicted.
    """
    pod = attempt.pod
    for name, trace in attempt.preemption.still_rejected.items() if attempt.preemption else ():
        causes = [cause for verdict in trace.verdicts for cause in verdict.causes]
        if causes and all(isinstance(cause, NoPodToBeNear) for cause in causes):
            lower = (other for other in cluster.nodes[name].pods if other.priority < pod.priority)
            yield from (other for other in lower if is_affinity_partner(pod, other, cluster))
