"""Which edits could remove one cause on one node. Guesses: only a replay proves them."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from typing import Any, Final

from kschedx.api.devices import DeviceClass
from kschedx.api.errors import KschedxError
from kschedx.api.label_syntax import is_label
from kschedx.api.node import UNSCHEDULABLE
from kschedx.api.pod import Container, Pod
from kschedx.api.quantity import amount
from kschedx.api.record import Record
from kschedx.api.selectors import parse_selector_text, show_node_term
from kschedx.api.storage import PersistentVolumeClaim
from kschedx.cluster.claims import claim_name
from kschedx.cluster.ownership import TEMPLATE_HASH_LABEL, is_one_per_node, ordinal
from kschedx.cluster.placement import BETA_REGION, BETA_ZONE, HOSTNAME, REGION, ZONE
from kschedx.cluster.views import ClusterView, NodeView, PodView, ports_overlap
from kschedx.ecosystem.taints import UNHEALTHY
from kschedx.engine.causes.cause import Cause
from kschedx.engine.causes.claims import ProvisionedElsewhere, VolumeOutOfReach
from kschedx.engine.causes.device_findings import InUse, Tainted
from kschedx.engine.causes.devices import NoDevices
from kschedx.engine.causes.neighbours import (
    AffinityLabelMissing,
    NoPodToBeNear,
    PodToBeApartFrom,
    RepelledByPod,
    SkewTooLarge,
    SpreadLabelMissing,
)
from kschedx.engine.causes.placement import NodeAffinityMismatch, NodeCordoned, UntoleratedTaint
from kschedx.engine.causes.room import (
    ClaimInUse,
    DiskInUse,
    HostPortTaken,
    InsufficientResource,
    TooManyPods,
    VolumeLimitReached,
)
from kschedx.fixes.edits.claims import ForgetNode, RecreateClaim
from kschedx.fixes.edits.deletions import DeletePods
from kschedx.fixes.edits.devices import (
    DeleteDeviceClaim,
    RequestFewerDevices,
    ServeResource,
    TolerateDeviceTaint,
)
from kschedx.fixes.edits.edit import Edit
from kschedx.fixes.edits.nodes import LabelNode, LabelNodes, RaiseMaxPods, RemoveTaint, Uncordon
from kschedx.fixes.edits.placement import (
    AddToleration,
    CountOwnRevision,
    DropHostPort,
    DropNodeAffinity,
    DropNodeSelector,
    DropPodAffinity,
    HonorTaints,
    LeaveHostNetwork,
    RaiseMaxSkew,
    SpreadIfPossible,
    WidenNodeAffinity,
    WidenPodAffinity,
)
from kschedx.fixes.edits.resources import (
    InitStepsFirst,
    LowerOverhead,
    LowerPodRequest,
    largest_request,
)

_MOST_DELETED: Final = 3
_MOST_CONTAINERS: Final = 10
"""Containers whose request is tried lower: those that request most."""
_MOST_YOUNG: Final = 2
"""Pods of a crowded domain that are tried, one instead of the other."""
_MOST_VALUES: Final = 8
"""Values of a missing label: nobody reads a command with more of them."""
_WIDER: Final = {HOSTNAME: (ZONE, REGION), ZONE: (REGION,), REGION: ()}
"""Topology key -> keys of larger domains, the smallest first; for other keys ZONE and REGION."""
_SAME_LABELS: Final = {
    ZONE: (
        BETA_ZONE,
        "topology.ebs.csi.aws.com/zone",
        "topology.gke.io/zone",
        "topology.disk.csi.azure.com/zone",
        "topology.cinder.csi.openstack.org/zone",
    ),
    REGION: (BETA_REGION,),
    BETA_ZONE: (ZONE,),
    BETA_REGION: (REGION,),
}
"""Topology key -> labels with the same value, the best known first."""


class Blocked(Record):
    """The pod, and one node that rejects it."""

    pod: PodView
    node: NodeView
    cluster: ClusterView


def edits_for(cause: Cause, on: Blocked) -> Iterator[Edit]:
    """Single edits that could remove the cause on this node, cheapest first."""
    known = _EDITS.get(type(cause))
    return iter(()) if known is None else known(cause, on)


# Rules about nodes


def _cordoned(cause: NodeCordoned, on: Blocked) -> Iterator[Edit]:
    yield Uncordon(on.node.name)


def _taint(cause: UntoleratedTaint, on: Blocked) -> Iterator[Edit]:
    if cause.key == UNSCHEDULABLE.key:
        yield Uncordon(on.node.name)
    elif not cause.key.startswith(UNHEALTHY):  # a pod on an unhealthy node would not run
        yield AddToleration(cause.key, cause.value, cause.effect)
        yield RemoveTaint(on.node.name, cause.key, cause.value, cause.effect)


def _node_affinity(cause: NodeAffinityMismatch, on: Blocked) -> Iterator[Edit]:
    """Several labels may be wrong: each edit corrects one, and candidates combine edits."""
    pod = on.pod.pod
    selector = pod.spec.node_selector
    for failed in cause.failed:
        if selector.get(failed.key) in failed.values:
            yield DropNodeSelector(failed.key, selector[failed.key])
    if not is_one_per_node(pod):
        for failed in cause.failed:
            if failed.operator == "In" and failed.found and failed.key not in selector:
                yield WidenNodeAffinity(failed.key, failed.found)
    yield from without_node_affinity(pod)
    for failed in cause.failed:
        wanted = failed.values[0] if failed.operator == "In" and failed.values else None
        if wanted is not None and failed.key != "metadata.name" and is_label(failed.key, wanted):
            yield LabelNode(on.node.name, failed.key, wanted)


def without_node_affinity(pod: Pod) -> Iterator[Edit]:
    """Removes the required node affinity, unless that ties the pod to its node."""
    affinity = pod.spec.affinity
    own = affinity.node_affinity if affinity is not None else None
    if own is not None and own.required is not None and not is_one_per_node(pod):
        terms = own.required.node_selector_terms
        keys = tuple(each.key for term in terms for each in term.match_expressions)
        yield DropNodeAffinity(" or ".join(map(show_node_term, terms)), keys)


# Room


def _largest(pod: Pod, resource: str) -> list[Container]:
    """The containers that request most of a resource, in the pod's order."""
    containers = (*pod.spec.containers, *pod.spec.init_containers)
    requested = [amount(resource, own.resources.requests.get(resource, 0)) for own in containers]
    places = sorted(range(len(containers)), key=lambda place: -requested[place])
    return [containers[place] for place in sorted(places[:_MOST_CONTAINERS])]


def _resource(cause: InsufficientResource, on: Blocked) -> Iterator[Edit]:
    free = cause.allocatable - cause.used
    pod = on.pod.pod
    yield from _served(cause.resource, on)
    steps_first = InitStepsFirst.of(pod)
    if steps_first is not None:
        yield steps_first
    whole = LowerPodRequest.of(pod, cause.resource, free, on.cluster)
    if whole is not None:
        yield whole
    overhead = LowerOverhead.of(pod, cause.resource, cause.short_by() or 0)
    if overhead is not None:
        yield overhead
    if free > 0:
        for container in _largest(pod, cause.resource):
            edit = largest_request(
                pod,
                container,
                cause.resource,
                lambda tried: on.cluster.view(tried).asked.get(cause.resource, 0) <= free,
            )
            if edit is not None:
                yield edit
    if cause.requested <= cause.allocatable:
        yield from _free_room(
            on,
            lambda pods: sum(p.requests.get(cause.resource, 0) for p in pods),
            cause.short_by() or 0,
        )


def _served(resource: str, on: Blocked) -> Iterator[Edit]:
    """A class with devices of the same vendor, if no node reports the resource."""
    vendor = resource.partition("/")[0].split(".")[-2:]
    if any(resource in node.node.status.capacity for node in on.cluster.nodes.values()):
        return
    for name, item in sorted(on.cluster.snapshot.all(DeviceClass).items()):
        if item.spec.extended_resource_name is None and name.split(".")[-2:] == vendor:
            yield ServeResource(name, resource)


def _pod_slots(cause: TooManyPods, on: Blocked) -> Iterator[Edit]:
    yield from _free_room(on, len, cause.pods + 1 - cause.allocatable)
    if cause.allocatable > 0:
        yield RaiseMaxPods(on.node.name, cause.allocatable, cause.pods + 1)


def _free_room(on: Blocked, freed: Callable[[list[PodView]], int], needed: int) -> Iterator[Edit]:
    """The smallest pods that free enough alone; else the largest ones, as few as possible."""
    pods = sorted(_deletable(on), key=lambda pod: (freed([pod]), pod.key))
    alone = [pod for pod in pods if freed([pod]) >= needed]
    # A terminating pod first: deleting it disturbs nobody.
    for pod in sorted(alone, key=lambda pod: not pod.terminating)[:_MOST_DELETED]:
        yield DeletePods(on.node.name, (pod.key,))
    if not alone:
        chosen: list[PodView] = []
        for pod in reversed(pods):
            chosen.append(pod)
            if freed(chosen) >= needed:
                break
        if len(chosen) <= _MOST_DELETED and freed(chosen) >= needed:
            yield DeletePods(on.node.name, tuple(sorted(p.key for p in chosen)))


def _deletable(on: Blocked) -> list[PodView]:
    return [pod for pod in on.node.pods if _may_be_deleted(pod, on)]


def _may_be_deleted(pod: PodView, on: Blocked) -> bool:
    """Not if it is more important than the waiting pod, tied to its node, or static."""
    return pod.priority <= on.pod.priority and not is_one_per_node(pod.pod)


def _host_port(cause: HostPortTaken, on: Blocked) -> Iterator[Edit]:
    # On the host's network every port is a host port: one cannot be removed alone.
    on_host = on.pod.pod.spec.host_network
    yield LeaveHostNetwork() if on_host else DropHostPort(cause.port, cause.protocol)
    wanted = cause.host_ip, cause.protocol, cause.port
    holders = {
        pod.key
        for pod in on.node.pods
        if any(ports_overlap(wanted, held) for held in pod.host_ports)
    }
    if len(holders) <= _MOST_DELETED and holders <= {pod.key for pod in _deletable(on)}:
        yield DeletePods(on.node.name, tuple(sorted(holders)))


def _volume_limit(cause: VolumeLimitReached, on: Blocked) -> Iterator[Edit]:
    with_volumes = [pod for pod in _deletable(on) if pod.pod.spec.volumes]
    for pod in sorted(with_volumes, key=lambda pod: (not pod.terminating, pod.key)):
        yield DeletePods(on.node.name, (pod.key,))


def _claim_in_use(cause: ClaimInUse, on: Blocked) -> Iterator[Edit]:
    yield from _delete_only(cause.pods, len(cause.pods), on)


def _disk_in_use(cause: DiskInUse, on: Blocked) -> Iterator[Edit]:
    yield from _delete_only((cause.pod,), 1, on)


def _delete_only(pods: Sequence[str], count: int, on: Blocked) -> Iterator[Edit]:
    """Deletes the pod if it is the only one in the way, and not more important."""
    pod = on.cluster.find(pods[0]) if count == 1 else None
    if pod is not None and pod.priority <= on.pod.priority:
        yield DeletePods(pod.pod.spec.node_name or on.node.name, (pod.key,))


def _out_of_reach(cause: VolumeOutOfReach, on: Blocked) -> Iterator[Edit]:
    """Only if no other pod uses the claim: its data may be lost."""
    claim = on.cluster.snapshot.get(PersistentVolumeClaim, cause.claim)
    used = any(
        f"{pod.namespace}/{claim_name(pod.pod, volume)}" == cause.claim
        for pods in on.cluster.pods_in_namespace(on.pod.namespace).values()
        for pod in pods
        for volume in pod.pod.spec.volumes
    )
    edit = RecreateClaim.of(claim, on.cluster) if claim is not None and not used else None
    if edit is not None:
        yield edit


def _provisioned_elsewhere(cause: ProvisionedElsewhere, on: Blocked) -> Iterator[Edit]:
    if cause.node not in on.cluster.nodes:
        yield ForgetNode(cause.claim, cause.node)


# Devices


def _devices(cause: NoDevices, on: Blocked) -> Iterator[Edit]:
    """Only if one request comes short: several would need several edits."""
    if cause.stopped_at is not None or len(cause.lacking) != 1:
        return
    request = cause.lacking[0]
    taints = {
        (each.key, each.value, each.effect)
        for group in request.groups
        if isinstance(each := group.obstacle, Tainted)
    }
    if not request.resource:
        for taint in sorted(taints):
            yield TolerateDeviceTaint(request.claim, request.request, *taint)
        if request.count is not None and 0 < request.free < request.count:
            numbers = request.count, request.free
            yield RequestFewerDevices(request.claim, request.request, *numbers)
    in_use = [
        (each, len(group.devices))
        for group in request.groups
        if isinstance(each := group.obstacle, InUse)
    ]
    for each, number in in_use:
        if not each.pods and number >= request.missing:
            yield DeleteDeviceClaim(each.claim)
    held = [
        ({f"{each.claim.partition('/')[0]}/{pod}" for pod in each.pods}, number)
        for each, number in in_use
        if each.pods
    ]

    def freed(pods: list[PodView]) -> int:
        names = {pod.key for pod in pods}
        return sum(number for users, number in held if users <= names)

    yield from _free_room(on, freed, request.missing)


# Neighbours


def _skew(cause: SkewTooLarge, on: Blocked) -> Iterator[Edit]:
    yield HonorTaints(cause.topology_key)
    if TEMPLATE_HASH_LABEL in on.pod.labels:
        yield CountOwnRevision(cause.topology_key)
    yield RaiseMaxSkew(cause.topology_key, cause.max_skew, cause.skew)
    yield from _thin_out(cause, on)


def _thin_out(cause: SkewTooLarge, on: Blocked) -> Iterator[Edit]:
    """Deletes as few of the domain's pods as possible, the youngest: they came last."""
    needed = cause.short_by()
    if needed > _MOST_DELETED:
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
    youngest = sorted(sorted(counted, key=lambda pod: pod.key), key=_age, reverse=True)
    if needed == 1:
        for pod in youngest[:_MOST_YOUNG]:
            yield DeletePods(pod.pod.spec.node_name, (pod.key,))
        return
    chosen = youngest[:needed]
    nodes = {pod.pod.spec.node_name for pod in chosen}
    if len(chosen) == needed and len(nodes) == 1:
        yield DeletePods(nodes.pop(), tuple(sorted(pod.key for pod in chosen)))


def _age(pod: PodView) -> tuple[str, int]:
    """When it was created; in a StatefulSet higher ordinals come later."""
    number = ordinal(pod.pod)
    return pod.pod.metadata.creation_timestamp or "", -1 if number is None else number


def _near(cause: NoPodToBeNear, on: Blocked) -> Iterator[Edit]:
    for wider in _WIDER.get(cause.topology_key, (ZONE, REGION)):
        if wider in on.node.labels:
            yield WidenPodAffinity(cause.topology_key, wider, cause.selector)
    yield DropPodAffinity(cause.topology_key, cause.selector, anti=False)


def _apart(cause: PodToBeApartFrom, on: Blocked) -> Iterator[Edit]:
    yield DropPodAffinity(cause.topology_key, cause.selector, anti=True)
    yield from _delete_only((cause.pod,), cause.count, on)


def _repelled(cause: RepelledByPod, on: Blocked) -> Iterator[Edit]:
    yield from _delete_only((cause.pod,), cause.count, on)


def _no_spread_label(cause: SpreadLabelMissing, on: Blocked) -> Iterator[Edit]:
    yield SpreadIfPossible(cause.topology_key)
    yield from missing_labels(cause.topology_key, on.cluster)


def _no_affinity_label(cause: AffinityLabelMissing, on: Blocked) -> Iterator[Edit]:
    yield DropPodAffinity(cause.topology_key, cause.selector, anti=False)
    yield from missing_labels(cause.topology_key, on.cluster)


def missing_labels(key: str, cluster: ClusterView) -> Iterator[LabelNodes]:
    """The label for all nodes that lack it, if other labels say the value."""
    nodes = [node for node in cluster.nodes.values() if key not in node.labels]
    source, values = "", tuple[tuple[str, str], ...]()
    if key == HOSTNAME:
        source, values = "name", tuple((node.name, node.name) for node in nodes)
    for label in _SAME_LABELS.get(key, ()):
        copied = tuple((n.name, n.labels[label]) for n in nodes if n.labels.get(label))
        if copied:
            source, values = label, copied
            break
    if 0 < len({value for _, value in values}) <= _MOST_VALUES:
        yield LabelNodes(key, values, source)


_EDITS: Final[dict[type[Cause], Callable[[Any, Blocked], Iterator[Edit]]]] = {
    NodeCordoned: _cordoned,
    UntoleratedTaint: _taint,
    NodeAffinityMismatch: _node_affinity,
    InsufficientResource: _resource,
    TooManyPods: _pod_slots,
    HostPortTaken: _host_port,
    VolumeLimitReached: _volume_limit,
    ClaimInUse: _claim_in_use,
    DiskInUse: _disk_in_use,
    VolumeOutOfReach: _out_of_reach,
    ProvisionedElsewhere: _provisioned_elsewhere,
    NoDevices: _devices,
    SkewTooLarge: _skew,
    NoPodToBeNear: _near,
    PodToBeApartFrom: _apart,
    RepelledByPod: _repelled,
    SpreadLabelMissing: _no_spread_label,
    AffinityLabelMissing: _no_affinity_label,
}
