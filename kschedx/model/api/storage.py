"""API types for PersistentVolumes, PersistentVolumeClaims, StorageClasses and CSI objects.

Storage can keep a pod Pending: its claim may be unbound, its volume may be in another zone, or a
node may have no attachment left. The classes mirror the upstream types, with only the fields that
kschedx reads. A field of the bare type `Struct`, such as `local`, matters only by being present.

Upstream: api/core/v1 and api/storage/v1 (v1.35.4).
"""

from typing import Final

import msgspec

from kschedx.model.api.meta import LabelSelector, Object, ObjectMeta
from kschedx.model.api.numbers import Int64
from kschedx.model.api.quantity import Quantity
from kschedx.model.api.selectors import NodeSelector
from kschedx.model.api.struct import Struct

# The values of a StorageClass's `volumeBindingMode`.
WAIT_FOR_FIRST_CONSUMER = "WaitForFirstConsumer"
IMMEDIATE = "Immediate"

BETA_CLASS_ANNOTATION = "volume.beta.kubernetes.io/storage-class"
"""Annotation that overrides `spec.storageClassName` of a PVC or PersistentVolume."""
_DEFAULT_CLASS_ANNOTATIONS: Final = (
    "storageclass.kubernetes.io/is-default-class",
    "storageclass.beta.kubernetes.io/is-default-class",
)


class ClaimResources(Struct, frozen=True):
    requests: dict[str, Quantity] = {}


class TypedReference(Struct, frozen=True):
    kind: str = ""
    name: str = ""
    api_group: str = ""


class PersistentVolumeClaimSpec(Struct, frozen=True):
    access_modes: tuple[str, ...] = ()
    resources: ClaimResources = ClaimResources()
    storage_class_name: str | None = None
    volume_name: str = ""
    volume_mode: str | None = None
    selector: LabelSelector | None = None
    volume_attributes_class_name: str | None = None
    data_source: TypedReference | None = None
    data_source_ref: TypedReference | None = None


class PersistentVolumeClaimStatus(Struct, frozen=True):
    phase: str = ""
    capacity: dict[str, Quantity] = {}


class PersistentVolumeClaim(Object, frozen=True, kw_only=True):
    spec: PersistentVolumeClaimSpec = PersistentVolumeClaimSpec()
    status: PersistentVolumeClaimStatus = PersistentVolumeClaimStatus()

    @property
    def uses_default_class(self) -> bool:
        """Whether the claim sets no StorageClass, and so gets the default one."""
        return (
            BETA_CLASS_ANNOTATION not in self.metadata.annotations
            and self.spec.storage_class_name is None
        )


class PersistentVolumeClaimTemplate(Struct, frozen=True):
    metadata: ObjectMeta = ObjectMeta()
    spec: PersistentVolumeClaimSpec = PersistentVolumeClaimSpec()


class ObjectReference(Struct, frozen=True):
    kind: str = ""
    namespace: str = ""
    name: str = ""
    uid: str = ""


class VolumeNodeAffinity(Struct, frozen=True):
    required: NodeSelector | None = None


class PersistentCSI(Struct, frozen=True):
    driver: str = ""
    volume_handle: str = ""


class PersistentDisk(Struct, frozen=True):
    """A legacy in-tree volume source. Each volume type uses only some of the fields."""

    pd_name: str = ""
    volume_id: str = msgspec.field(name="volumeID", default="")
    disk_name: str = ""
    disk_uri: str = msgspec.field(name="diskURI", default="")
    kind: str | None = None
    volume_path: str = ""


class PersistentVolumeSpec(Struct, frozen=True):
    capacity: dict[str, Quantity] = {}
    access_modes: tuple[str, ...] = ()
    claim_ref: ObjectReference | None = None
    storage_class_name: str = ""
    volume_mode: str | None = None
    node_affinity: VolumeNodeAffinity | None = None
    csi: PersistentCSI | None = None
    gce_persistent_disk: PersistentDisk | None = None
    aws_elastic_block_store: PersistentDisk | None = None
    azure_disk: PersistentDisk | None = None
    cinder: PersistentDisk | None = None
    portworx_volume: PersistentDisk | None = None
    vsphere_volume: PersistentDisk | None = None
    iscsi: Struct | None = None
    fc: Struct | None = None
    local: Struct | None = None
    host_path: Struct | None = None
    persistent_volume_reclaim_policy: str = ""
    volume_attributes_class_name: str | None = None


class PersistentVolumeStatus(Struct, frozen=True):
    phase: str = ""


class PersistentVolume(Object, frozen=True, kw_only=True):
    spec: PersistentVolumeSpec = PersistentVolumeSpec()
    status: PersistentVolumeStatus = PersistentVolumeStatus()


class TopologySelectorLabelRequirement(Struct, frozen=True):
    key: str = ""
    values: tuple[str, ...] = ()


class TopologySelectorTerm(Struct, frozen=True):
    match_label_expressions: tuple[TopologySelectorLabelRequirement, ...] = ()


class StorageClass(Object, frozen=True, kw_only=True):
    provisioner: str = ""
    volume_binding_mode: str | None = None
    allowed_topologies: tuple[TopologySelectorTerm, ...] = ()
    reclaim_policy: str | None = None
    allow_volume_expansion: bool | None = None

    @property
    def is_default(self) -> bool:
        annotations = self.metadata.annotations
        return any(annotations.get(key) == "true" for key in _DEFAULT_CLASS_ANNOTATIONS)


class VolumeNodeResources(Struct, frozen=True):
    count: Int64 | None = None


SELECTED_NODE = "volume.kubernetes.io/selected-node"
"""Annotation of a claim with the node that the scheduler has chosen for its new volume."""
PROVISIONED_BY = "pv.kubernetes.io/provisioned-by"
"""Annotation of a PersistentVolume with the name of the provisioner that has created it."""


class CSINodeDriver(Struct, frozen=True):
    name: str = ""
    topology_keys: tuple[str, ...] = ()
    allocatable: VolumeNodeResources | None = None


class CSINodeSpec(Struct, frozen=True):
    drivers: tuple[CSINodeDriver, ...] = ()


class CSINode(Object, frozen=True, kw_only=True):
    spec: CSINodeSpec = CSINodeSpec()


class CSIDriverSpec(Struct, frozen=True):
    attach_required: bool | None = None
    storage_capacity: bool | None = None
    prevent_pod_scheduling_if_missing: bool | None = None


class CSIDriver(Object, frozen=True, kw_only=True):
    spec: CSIDriverSpec = CSIDriverSpec()


class CSIStorageCapacity(Object, frozen=True, kw_only=True):
    storage_class_name: str = ""
    node_topology: LabelSelector | None = None
    capacity: Quantity | None = None
    maximum_volume_size: Quantity | None = None


class VolumeAttachmentSource(Struct, frozen=True):
    persistent_volume_name: str | None = None


class VolumeAttachmentSpec(Struct, frozen=True):
    attacher: str = ""
    node_name: str = ""
    source: VolumeAttachmentSource = VolumeAttachmentSource()


class VolumeError(Struct, frozen=True):
    message: str = ""


class VolumeAttachmentStatus(Struct, frozen=True):
    attached: bool = False
    attach_error: VolumeError | None = None
    detach_error: VolumeError | None = None


class VolumeAttachment(Object, frozen=True, kw_only=True):
    spec: VolumeAttachmentSpec = VolumeAttachmentSpec()
    status: VolumeAttachmentStatus = VolumeAttachmentStatus()


READ_WRITE_ONCE_POD: Final = "ReadWriteOncePod"
SHARED_MODES: Final = frozenset({"ReadWriteMany", "ReadOnlyMany"})
"""Access modes in which a volume can be attached to several nodes."""


NO_PROVISIONER: Final = "kubernetes.io/no-provisioner"
"""The provisioner of a StorageClass that creates no volumes, so that they must exist already."""
