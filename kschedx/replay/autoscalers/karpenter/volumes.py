"""The constraints that a pod's volumes put on its node: topology and attachment limits.

Upstream: sigs.k8s.io/karpenter pkg/scheduling/volumeusage.go,
pkg/controllers/provisioning/scheduling/volumetopology.go (v1.15.0).
"""

from collections.abc import Iterator, Mapping, Sequence
from typing import Final

from kschedx.model.api.pod import Pod
from kschedx.model.api.storage import CSINode, PersistentVolume, PersistentVolumeClaim, StorageClass
from kschedx.model.cluster.claims import claim_name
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

_CSI_DRIVERS: Final = {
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
    """Return an object kind that the snapshot lacks for checking the pod's volumes.

    An example is "StorageClass". The result is empty if nothing is missing.
    """
    for name in claim_names(pod):
        claim = snapshot.get(PersistentVolumeClaim, f"{pod.namespace}/{name}")
        if claim is None:
            if not snapshot.read(PersistentVolumeClaim, pod.namespace):
                return PersistentVolumeClaim.__name__
            continue
        volume = claim.spec.volume_name
        class_ = claim.spec.storage_class_name or ""
        if volume and snapshot.get(PersistentVolume, volume) is None:
            if not snapshot.read(PersistentVolume):
                return PersistentVolume.__name__
        elif class_ and not volume and not snapshot.read(StorageClass):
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
        driver = _driver(claim, snapshot) if claim is not None else ""
        if driver:
            by_driver.setdefault(driver, set()).add(key)
    return {driver: frozenset(keys) for driver, keys in by_driver.items()}


def _driver(claim: PersistentVolumeClaim, snapshot: Snapshot) -> str:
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


def merge_claims(one: ClaimsByDriver, other: ClaimsByDriver) -> dict[str, frozenset[str]]:
    """Merge two maps from CSI driver to the PersistentVolumeClaims that use it."""
    return {
        driver: one.get(driver, frozenset()) | other.get(driver, frozenset())
        for driver in (*one, *other)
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
    found: list[Requirements] = []
    for name in claim_names(pod):
        claim = snapshot.get(PersistentVolumeClaim, f"{pod.namespace}/{name}")
        places = list(_claim_topologies(claim, snapshot)) if claim is not None else []
        if places:
            found = _intersect_alternatives(found, places) if found else places
    return tuple(found)


def _intersect_alternatives(
    found: Sequence[Requirements], places: Sequence[Requirements]
) -> list[Requirements]:
    """Combine the node requirements of two sets of volumes, such as their allowed zones.

    Each argument lists alternatives, and a node must meet one from each list. For example, "zone a
    or b" and "zone b or c" give "zone b". Contradictory pairs are dropped, unless all pairs are
    contradictory.
    """
    pairs = [(one, other) for one in found for other in places]
    possible = [(one, other) for one, other in pairs if are_compatible(one, other)]
    return [intersect_requirements(one, other.values()) for one, other in possible or pairs]


def _claim_topologies(claim: PersistentVolumeClaim, snapshot: Snapshot) -> Iterator[Requirements]:
    if not claim.spec.volume_name:
        storage_class = snapshot.get(StorageClass, claim.spec.storage_class_name or "")
        for term in storage_class.allowed_topologies if storage_class is not None else ():
            if term.match_label_expressions:
                yield intersect_requirements(
                    {}, (exact_requirement(e.key, *e.values) for e in term.match_label_expressions)
                )
        return
    volume = snapshot.get(PersistentVolume, claim.spec.volume_name)
    affinity = volume.spec.node_affinity if volume is not None else None
    if volume is None or affinity is None or affinity.required is None:
        return
    of_node = volume.spec.local is not None or volume.spec.host_path is not None
    for required in affinity.required.node_selector_terms:
        kept = [e for e in required.match_expressions if not (of_node and e.key == HOSTNAME)]
        if kept or (of_node and required.match_expressions):
            yield requirements_from_selector(kept)
