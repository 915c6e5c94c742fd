"""VolumeZone: a volume with a zone or region label is used only from nodes with that label.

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
from kschedx.model.cluster.claims import storage_class_name
from kschedx.model.cluster.node_view import NodeView
from kschedx.model.cluster.placement import (
    BETA_REGION,
    BETA_ZONE,
    REGION,
    REPLACEMENT_LABELS,
    ZONE,
    ZONE_SEPARATOR,
)
from kschedx.model.cluster.pod_view import PodView
from kschedx.model.cluster.views import ClusterView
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


class _VolumePlace(Record):
    claim: str
    volume: str
    label: str
    values: tuple[str, ...]


class VolumePlaces(Record):
    """The zone and region labels of the pod's volumes, or the causes that reject every node."""

    places: tuple[_VolumePlace, ...] = ()
    rejects: tuple[Cause, ...] = ()


def _places(claim: str, volume: PersistentVolume) -> Iterator[_VolumePlace]:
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
                yield _VolumePlace(claim, volume.name, label, tuple(sorted(parts)))


class VolumeZone(KubePlugin, ClaimFilter):
    """The plugin that rejects nodes outside the zone or region in the labels of a pod's volumes."""

    name: ClassVar[str] = "VolumeZone"
    has_prefilter: ClassVar[bool] = True

    def prepare(self, pod: PodView, cluster: ClusterView) -> Prepared:
        places: list[_VolumePlace] = []
        for volume in pod.pod.spec.volumes:
            if volume.persistent_volume_claim is None:
                continue
            name = volume.persistent_volume_claim.claim_name
            found = (
                _bound_volume(f"{pod.namespace}/{name}", cluster) if name else ClaimWithoutName()
            )
            if isinstance(found, Cause):
                # If the PreFilter is disabled, the filter itself excludes every node.
                return Prepared(VolumePlaces(rejects=(found,)), rejects=(found,))
            if found is not None:
                places.extend(_places(f"{pod.namespace}/{name}", found))
        return Prepared(VolumePlaces(tuple(places))) if places else SKIP

    def filter(self, state: VolumePlaces, node: NodeView) -> Iterable[Cause]:
        labels = node.labels
        if state.rejects or not any(label in labels for label in LABELS):
            return state.rejects
        causes = []
        for place in state.places:
            current = REPLACEMENT_LABELS.get(place.label, place.label)
            has = labels.get(place.label, labels.get(current))
            if has not in place.values:
                causes.append(
                    VolumeInOtherZone(place.claim, place.volume, place.label, place.values, has)
                )
        return causes


def _bound_volume(key: str, cluster: ClusterView) -> PersistentVolume | Cause | None:
    """Return the volume that a claim is bound to, or the reason why it has none.

    Returns None for a WaitForFirstConsumer claim that is not bound yet.
    """
    snapshot = cluster.snapshot
    claim = snapshot.get(PersistentVolumeClaim, key)
    if claim is None:
        if not snapshot.read(PersistentVolumeClaim, key.partition("/")[0]):
            return SnapshotLacks.named("PersistentVolumeClaim", key)
        return ClaimNotFound(key)
    name = claim.spec.volume_name
    if not name:
        if claim.takes_default and not snapshot.read(StorageClass):
            return SnapshotLacks.named("StorageClass", "that is the default")
        return _why_unbound(key, storage_class_name(claim), cluster)
    if not snapshot.read(PersistentVolume):
        return SnapshotLacks.named("PersistentVolume", name)
    return snapshot.get(PersistentVolume, name) or VolumeNotFound(key, name)


def _why_unbound(key: str, class_name: str, cluster: ClusterView) -> Cause | None:
    if not class_name:
        return ClaimWithoutClass(key)
    if not cluster.snapshot.read(StorageClass):
        return SnapshotLacks.named("StorageClass", class_name)
    storage_class = cluster.snapshot.get(StorageClass, class_name)
    if storage_class is None:
        return StorageClassNotFound(key, class_name)
    if storage_class.volume_binding_mode is None:
        return BindingModeNotSet(class_name)
    if storage_class.volume_binding_mode == WAIT_FOR_FIRST_CONSUMER:
        return None
    return ClaimWithoutVolume(key)
