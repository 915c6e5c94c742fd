"""The constraints that a pod's volumes put on a node of Karpenter: topology and attachment limits.

A pod whose volume is in zone a needs a node in zone a, and a node can attach only so many volumes
of each CSI driver. Karpenter works out both from the pod's PersistentVolumeClaims before it chooses
a node. Topology is given as `Requirements`: the values that each node label may have.

Upstream: sigs.k8s.io/karpenter pkg/scheduling/volumeusage.go,
pkg/controllers/provisioning/scheduling/volumetopology.go (v1.15.0).
"""

from collections.abc import Iterator, Mapping, Sequence
from typing import Final

from kschedx.model.api.pod import Pod
from kschedx.model.api.storage import CSINode, PersistentVolume, PersistentVolumeClaim, StorageClass
from kschedx.model.cluster.storage.claims import claim_name
from kschedx.model.ecosystem.karpenter import HOSTNAME
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.autoscalers.karpenter.compatibility import are_compatible
from kschedx.replay.autoscalers.karpenter.requirements import (
    Requirements,
    exact_requirement,
    intersect_requirements,
    requirements_from_selector,
)

ClaimsByDriver = Mapping[str, frozenset[str]]
"""The PersistentVolumeClaims whose volumes are attached to a node, by CSI driver.

Each claim is given as "namespace/name".
"""

_CSI_DRIVERS: Final = frozendict() | {
    "kubernetes.io/aws-ebs": "ebs.csi.aws.com",
    "kubernetes.io/gce-pd": "pd.csi.storage.gke.io",
    "kubernetes.io/azure-disk": "disk.csi.azure.com",
    "kubernetes.io/azure-file": "file.csi.azure.com",
    "kubernetes.io/cinder": "cinder.csi.openstack.org",
    "kubernetes.io/vsphere-volume": "csi.vsphere.vmware.com",
    "kubernetes.io/portworx-volume": "pxd.portworx.com",
}
"""The CSI driver that replaces each in-tree volume plugin."""


def claim_names(pod: Pod) -> Iterator[str]:
    """Yield the names of the pod's PersistentVolumeClaims."""
    for volume in pod.spec.volumes:
        name = claim_name(pod, volume)
        if name is not None:
            yield name


def unread_kind(pod: Pod, snapshot: Snapshot) -> str:
    """Return a kind of object that is needed to check the pod's volumes, but was not read.

    An example is "StorageClass". The result is empty if nothing is missing.
    """
    for name in claim_names(pod):
        claim = snapshot.get(PersistentVolumeClaim, f"{pod.namespace}/{name}")
        if claim is None:
            if not snapshot.was_read(PersistentVolumeClaim, pod.namespace):
                return PersistentVolumeClaim.__name__
            continue
        volume_name = claim.spec.volume_name
        class_name = claim.spec.storage_class_name or ""
        if volume_name and snapshot.get(PersistentVolume, volume_name) is None:
            if not snapshot.was_read(PersistentVolume):
                return PersistentVolume.__name__
        elif class_name and not volume_name and not snapshot.was_read(StorageClass):
            return StorageClass.__name__
    return ""


def claims_by_driver(pod: Pod, snapshot: Snapshot) -> dict[str, frozenset[str]]:
    """Return the pod's PersistentVolumeClaims, grouped by CSI driver.

    Claims without a known driver are left out.
    """
    by_driver: dict[str, set[str]] = {}
    for name in claim_names(pod):
        key = f"{pod.namespace}/{name}"
        claim = snapshot.get(PersistentVolumeClaim, key)
        driver = _csi_driver_of(claim, snapshot) if claim is not None else ""
        if driver:
            by_driver.setdefault(driver, set()).add(key)
    return {driver: frozenset(keys) for driver, keys in by_driver.items()}


def _csi_driver_of(claim: PersistentVolumeClaim, snapshot: Snapshot) -> str:
    """Return the CSI driver of the claim's volume, or else of its StorageClass; "" if unknown."""
    if claim.spec.volume_name:
        volume = snapshot.get(PersistentVolume, claim.spec.volume_name)
        if volume is None:
            return ""
        if volume.spec.csi is not None:
            return volume.spec.csi.driver
        return "ebs.csi.aws.com" if volume.spec.aws_elastic_block_store is not None else ""
    storage_class = snapshot.get(StorageClass, claim.spec.storage_class_name or "")
    provisioner = storage_class.provisioner if storage_class is not None else ""
    return _CSI_DRIVERS.get(provisioner, provisioner)


def merge_claims(first: ClaimsByDriver, second: ClaimsByDriver) -> dict[str, frozenset[str]]:
    """Merge two maps from CSI driver to the PersistentVolumeClaims that use it."""
    return {
        driver: first.get(driver, frozenset()) | second.get(driver, frozenset())
        for driver in (*first, *second)
    }


def attachment_limits(node: str, snapshot: Snapshot) -> dict[str, int | None]:
    """Return the node's volume attachment limit for each CSI driver; None means no limit."""
    csi_node = snapshot.get(CSINode, node)
    drivers = csi_node.spec.drivers if csi_node is not None else ()
    return {
        driver.name: driver.allocatable.count if driver.allocatable is not None else None
        for driver in drivers
    }


def topology_alternatives(pod: Pod, snapshot: Snapshot) -> tuple[Requirements, ...]:
    """Return the node labels that the pod's volumes require, as a list of options.

    Each option is a set of label requirements, such as one zone. A node can use all the volumes if
    it meets at least one option. The result is empty if any node will do.
    """
    options: list[Requirements] = []
    for name in claim_names(pod):
        claim = snapshot.get(PersistentVolumeClaim, f"{pod.namespace}/{name}")
        claim_options = list(_claim_topologies(claim, snapshot)) if claim is not None else []
        if claim_options:
            options = _intersect_alternatives(options, claim_options) if options else claim_options
    return tuple(options)


def _intersect_alternatives(
    options: Sequence[Requirements], other_options: Sequence[Requirements]
) -> list[Requirements]:
    """Combine the node requirements of two sets of volumes, such as their allowed zones.

    Each argument lists alternatives, and a node must meet one from each list. For example, "zone a
    or b" and "zone b or c" give "zone b". Contradictory pairs are dropped, unless all pairs are
    contradictory: an empty result would mean that any node will do.
    """
    pairs = [(first, second) for first in options for second in other_options]
    possible = [(first, second) for first, second in pairs if are_compatible(first, second)]
    return [intersect_requirements(first, second.values()) for first, second in possible or pairs]


def _claim_topologies(claim: PersistentVolumeClaim, snapshot: Snapshot) -> Iterator[Requirements]:
    """Yield the alternative sets of node labels with which a node can use the claim."""
    if claim.spec.volume_name:
        volume = snapshot.get(PersistentVolume, claim.spec.volume_name)
        if volume is not None:
            yield from _volume_topologies(volume)
        return
    # The volume does not exist yet, and can be created wherever its StorageClass allows.
    storage_class = snapshot.get(StorageClass, claim.spec.storage_class_name or "")
    if storage_class is None:
        return
    for term in storage_class.allowed_topologies:
        if term.match_label_expressions:
            yield intersect_requirements(
                {}, (exact_requirement(e.key, *e.values) for e in term.match_label_expressions)
            )


def _volume_topologies(volume: PersistentVolume) -> Iterator[Requirements]:
    """Yield the terms of the volume's required node affinity, as Karpenter reads them."""
    affinity = volume.spec.node_affinity
    if affinity is None or affinity.required is None:
        return
    is_on_one_node = volume.spec.local is not None or volume.spec.host_path is not None
    for term in affinity.required.node_selector_terms:
        if not term.match_expressions:
            continue
        # Karpenter ignores the hostname of a local or hostPath volume, which no new node can have.
        yield requirements_from_selector(
            expression
            for expression in term.match_expressions
            if not (is_on_one_node and expression.key == HOSTNAME)
        )
