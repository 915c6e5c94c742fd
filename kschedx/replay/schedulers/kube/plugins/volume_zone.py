"""VolumeZone: a volume with a zone or region label is used only from nodes with that label.

For example, a pod whose claim is bound to a PersistentVolume with the label
`topology.kubernetes.io/zone=eu-1a` is rejected by the nodes in other zones. This plugin reads only
the volume's labels. Its `nodeAffinity` is checked by the VolumeBinding plugin.

Upstream: plugins/volumezone/volume_zone.go (v1.35.4), PreFilter, Filter.
Differences: all labels that differ are reported, not only the first.
"""

from collections.abc import Iterable, Iterator
from typing import ClassVar

from kschedx.base.record import Record
from kschedx.model.api.storage import (
    WAIT_FOR_FIRST_CONSUMER,
    PersistentVolume,
    PersistentVolumeClaim,
    StorageClass,
)
from kschedx.model.cluster.scheduling.placement import (
    BETA_REGION,
    BETA_ZONE,
    REGION,
    REPLACEMENT_LABELS,
    ZONE,
    ZONE_SEPARATOR,
)
from kschedx.model.cluster.storage.claims import storage_class_name
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.replay.engine.causes.cause import Cause, SnapshotLacks
from kschedx.replay.engine.causes.claims import (
    BindingModeNotSet,
    ClaimNotFound,
    ClaimWithoutClass,
    ClaimWithoutName,
    ClaimWithoutVolume,
    StorageClassNotFound,
    VolumeInOtherZone,
    VolumeNotFound,
)
from kschedx.replay.engine.plugin import SKIP, ClaimFilter, Prepared
from kschedx.replay.schedulers.kube.plugin import KubePlugin

LABELS = (BETA_ZONE, BETA_REGION, ZONE, REGION)
"""The keys of the zone and region labels, in their deprecated and their current form."""


class _VolumeLabel(Record):
    """One zone or region label of a bound volume."""

    claim: str
    """The "namespace/name" of the claim that is bound to the volume."""
    volume: str
    label: str
    values: tuple[str, ...]
    """The zones or regions in the label's value. A node must be in one of them."""


class VolumeZoneState(Record):
    """The zone and region labels of the pod's volumes, or the causes that reject every node."""

    volume_labels: tuple[_VolumeLabel, ...] = ()
    rejection_causes: tuple[Cause, ...] = ()


def _topology_labels(claim_key: str, volume: PersistentVolume) -> Iterator[_VolumeLabel]:
    """Yield the volume's zone and region labels.

    A label value can list several zones, such as "a__b". A label with an empty entry, such as
    "a__", is skipped.
    Upstream: getPVTopologies.
    """
    for label in LABELS:
        value = volume.labels.get(label)
        if value is not None:
            parts = {part.strip() for part in value.split(ZONE_SEPARATOR)}
            if "" not in parts:
                yield _VolumeLabel(claim_key, volume.name, label, tuple(sorted(parts)))


class VolumeZone(KubePlugin, ClaimFilter):
    """The plugin that rejects nodes outside the zone or region in the labels of a pod's volumes."""

    name: ClassVar[str] = "VolumeZone"
    has_prefilter: ClassVar[bool] = True

    def prepare(self, pod: PodView, cluster: ClusterView) -> Prepared:
        volume_labels: list[_VolumeLabel] = []
        for volume in pod.pod.spec.volumes:
            if volume.persistent_volume_claim is None:
                continue
            name = volume.persistent_volume_claim.claim_name
            claim_key = f"{pod.namespace}/{name}"
            result = _bound_volume(claim_key, cluster) if name else ClaimWithoutName()
            if isinstance(result, Cause):
                # The cause is also in the state: if a profile disables the PreFilter, `filter`
                # must reject every node for it.
                return Prepared(
                    VolumeZoneState(rejection_causes=(result,)), rejection_causes=(result,)
                )
            if result is not None:
                volume_labels.extend(_topology_labels(claim_key, result))
        return Prepared(VolumeZoneState(tuple(volume_labels))) if volume_labels else SKIP

    def filter(self, state: VolumeZoneState, node: NodeView) -> Iterable[Cause]:
        labels = node.labels
        if state.rejection_causes:
            return state.rejection_causes
        if not any(label in labels for label in LABELS):
            return ()  # upstream accepts a node without any zone or region label
        causes = []
        for label_on_volume in state.volume_labels:
            # A volume's deprecated label is compared with the current one if the node lacks it.
            current_label = REPLACEMENT_LABELS.get(label_on_volume.label, label_on_volume.label)
            node_value = labels.get(label_on_volume.label, labels.get(current_label))
            if node_value not in label_on_volume.values:
                causes.append(
                    VolumeInOtherZone(
                        label_on_volume.claim,
                        label_on_volume.volume,
                        label_on_volume.label,
                        label_on_volume.values,
                        node_value,
                    )
                )
        return causes


def _bound_volume(key: str, cluster: ClusterView) -> PersistentVolume | Cause | None:
    """Return the volume that a claim is bound to, or the reason why it has none.

    `key` is the claim's "namespace/name". Returns None for a WaitForFirstConsumer claim that is not
    bound yet.
    """
    snapshot = cluster.snapshot
    claim = snapshot.get(PersistentVolumeClaim, key)
    if claim is None:
        if not snapshot.was_read(PersistentVolumeClaim, key.partition("/")[0]):
            return SnapshotLacks.for_object("PersistentVolumeClaim", key)
        return ClaimNotFound(key)
    name = claim.spec.volume_name
    if not name:
        if claim.uses_default_class and not snapshot.was_read(StorageClass):
            # The claim names no class, and the snapshot cannot show whether there is a default.
            return SnapshotLacks.for_object("StorageClass", "that is the default")
        return _unbound_claim_cause(key, storage_class_name(claim), cluster)
    if not snapshot.was_read(PersistentVolume):
        return SnapshotLacks.for_object("PersistentVolume", name)
    return snapshot.get(PersistentVolume, name) or VolumeNotFound(key, name)


def _unbound_claim_cause(key: str, class_name: str, cluster: ClusterView) -> Cause | None:
    """Return the cause that an unbound claim gives; None if it may wait for its first pod."""
    if not class_name:
        return ClaimWithoutClass(key)
    if not cluster.snapshot.was_read(StorageClass):
        return SnapshotLacks.for_object("StorageClass", class_name)
    storage_class = cluster.snapshot.get(StorageClass, class_name)
    if storage_class is None:
        return StorageClassNotFound(key, class_name)
    if storage_class.volume_binding_mode is None:
        return BindingModeNotSet(class_name)
    if storage_class.volume_binding_mode == WAIT_FOR_FIRST_CONSUMER:
        return None
    return ClaimWithoutVolume(key)
