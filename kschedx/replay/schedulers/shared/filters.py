"""Checks that all kube-scheduler releases share: node affinity, host ports and inline disks.

The filter plugins of current releases and the predicates of 1.11 both call these functions. A check
yields "causes", which are typed reasons why a pod does not fit a node, such as `HostPortTaken`. If
it yields nothing, the node passes.

Upstream: plugins/volumerestrictions/volume_restrictions.go (v1.35.4), isVolumeConflict; the same in
pkg/scheduler/algorithm/predicates/predicates.go (v1.11.10).
Differences: none.
"""

from collections.abc import Iterator, Sequence
from typing import Final

from kschedx.model.api.pod import RBDVolume, Volume
from kschedx.model.api.selectors import IN, NodeTerm, matches_any_term
from kschedx.model.cluster.scheduling.host_ports import HostPort, HostPorts
from kschedx.model.cluster.scheduling.placement import RequiredNodeAffinity
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.replay.engine.causes.placement import FailedRequirement, NodeAffinityMismatch
from kschedx.replay.engine.causes.room import DiskInUse, HostPortTaken

NODE_NAME_FIELD: Final = "metadata.name"
"""The only field of a node that `matchFields` can select."""


def _unmet_requirements(term: NodeTerm, node: NodeView) -> tuple[FailedRequirement, ...]:
    """Return the matchExpressions and matchFields of one term that the node does not satisfy."""
    failed = []
    # `term.term` is the term as written in the pod. `labels` and `fields` are its parsed forms.
    for written, parsed in zip(term.term.match_expressions, term.labels, strict=False):
        if not parsed.matches(node.labels):
            node_value = node.labels.get(written.key)
            failed.append(
                FailedRequirement(written.key, written.operator, written.values, node_value)
            )
    for written, parsed_field in zip(term.term.match_fields, term.fields, strict=False):
        field, must_equal, value = parsed_field
        # `must_equal` is true for the operator In. Any field but the name compares as empty.
        node_value = node.name if field == NODE_NAME_FIELD else None
        is_equal = (node_value or "") == value
        if is_equal is not must_equal:
            failed.append(
                FailedRequirement(written.key, written.operator, written.values, node_value)
            )
    return tuple(failed)


def unmet_in_closest_term(
    terms: Sequence[NodeTerm], node: NodeView
) -> tuple[FailedRequirement, ...]:
    """Return the unmet requirements of the term that comes closest to matching the node.

    That is the term with the fewest unmet requirements. Invalid terms are skipped.
    """
    return min(
        (_unmet_requirements(term, node) for term in terms if term.valid), key=len, default=()
    )


def node_affinity_mismatch(
    required: RequiredNodeAffinity, node: NodeView
) -> Iterator[NodeAffinityMismatch]:
    """Yield a cause if the node fails the pod's nodeSelector or required node affinity.

    There is at most one cause, which lists the requirements that the node does not satisfy.
    """
    if required.matches(node):
        return
    labels = node.labels
    terms = required.terms
    failed = tuple(
        FailedRequirement(key, IN, (value,), labels.get(key))
        for key, value in required.labels
        if labels.get(key) != value
    )
    if terms is not None and not matches_any_term(terms, node.name, labels):
        failed += unmet_in_closest_term(terms, node)
    yield NodeAffinityMismatch(failed, len(terms or ()))


def ports_in_use(ports: Sequence[HostPort], node: NodeView) -> Iterator[HostPortTaken]:
    """Yield a cause for each of `ports` that is already in use on the node.

    The cause names the first pod that uses the port.
    """
    if not ports or not node.host_ports:
        return
    # The node's own list of ports shows whether there is a conflict. Only then are its pods read.
    # That list does not say which pod holds a port, so the holder is left empty.
    in_use = HostPorts(("", port) for port in node.host_ports)
    taken = [wanted for wanted in ports if in_use.holder(wanted) is not None]
    if not taken:
        return
    holders = HostPorts((pod.key, port) for pod in node.pods for port in pod.host_ports)
    for wanted in taken:
        holder = holders.holder(wanted)
        if holder is not None:
            address, protocol, port = wanted
            yield HostPortTaken(port, protocol, address, *holder)


def exclusive_disks(pod: PodView) -> tuple[Volume, ...]:
    """Return the pod's inline disk volumes that can conflict with other pods on a node."""
    return tuple(
        volume
        for volume in pod.pod.spec.volumes
        if volume.gce_persistent_disk
        or volume.aws_elastic_block_store
        or volume.rbd
        or volume.iscsi
    )


def disks_in_use(disks: Sequence[Volume], node: NodeView) -> Iterator[DiskInUse]:
    """Yield a cause for each conflict between one of `disks` and a pod on the node."""
    for volume in disks:
        for pod in node.pods:
            conflicts = (_conflicting_disk(volume, other) for other in pod.pod.spec.volumes)
            for disk in dict.fromkeys(conflicts):
                if disk:
                    yield DiskInUse(disk, pod.key)


def _rbd_volumes_conflict(volume: RBDVolume, other: RBDVolume) -> bool:
    """Return whether two Ceph RBD volumes use the same image, and at least one of them writes."""
    return (
        not set(volume.monitors).isdisjoint(other.monitors)
        and (volume.pool, volume.image) == (other.pool, other.image)
        and not (volume.read_only and other.read_only)
    )


def _conflicting_disk(volume: Volume, other: Volume) -> str:
    """Return the disk that two volumes cannot share, or "" if they do not conflict.

    The disk is given by kind and name, such as "gcePersistentDisk data".
    """
    gce = volume.gce_persistent_disk
    other_gce = other.gce_persistent_disk
    if (
        gce is not None
        and other_gce is not None
        and gce.pd_name == other_gce.pd_name
        and not (gce.read_only and other_gce.read_only)
    ):
        return f"gcePersistentDisk {gce.pd_name}"
    # Unlike the other kinds, an EBS volume cannot even be shared read-only.
    ebs = volume.aws_elastic_block_store
    other_ebs = other.aws_elastic_block_store
    if ebs is not None and other_ebs is not None and ebs.volume_id == other_ebs.volume_id:
        return f"awsElasticBlockStore {ebs.volume_id}"
    iscsi = volume.iscsi
    other_iscsi = other.iscsi
    if (
        iscsi is not None
        and other_iscsi is not None
        and iscsi.iqn == other_iscsi.iqn
        and not (iscsi.read_only and other_iscsi.read_only)
    ):
        return f"iscsi {iscsi.iqn}"
    rbd = volume.rbd
    other_rbd = other.rbd
    if rbd is not None and other_rbd is not None and _rbd_volumes_conflict(rbd, other_rbd):
        return f"rbd {rbd.pool}/{rbd.image}"
    return ""
