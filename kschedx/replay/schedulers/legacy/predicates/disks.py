"""The predicates on disks: who else uses them, their zones, and how many a node can attach.

Upstream: pkg/scheduler/algorithm/predicates/predicates.go (v1.11.10), NoDiskConflict,
VolumeZoneChecker, MaxPDVolumeCountChecker.
Differences: all disks in use and all labels that differ are reported; upstream stops at the first.
CheckVolumeBinding reports problems with a claim itself. The variable KUBE_MAX_PD_VOLS is not read.
"""

from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import ClassVar, Final, NamedTuple

from kschedx.base.record import Record
from kschedx.model.api.pod import Volume
from kschedx.model.api.storage import PersistentVolume, PersistentVolumeClaim, PersistentVolumeSpec
from kschedx.model.cluster.node_view import NodeView
from kschedx.model.cluster.placement import BETA_REGION, BETA_ZONE, ZONE_SEPARATOR
from kschedx.model.cluster.pod_view import PodView
from kschedx.model.cluster.views import ClusterView
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.engine.causes.cause import Cause, SnapshotLacks
from kschedx.replay.engine.causes.claims import VolumeInOtherZone
from kschedx.replay.engine.causes.room import VolumeLimitReached
from kschedx.replay.engine.plugin import ClaimFilter, NodeFilter, Prepared
from kschedx.replay.schedulers.legacy.predicates.claims import claims_of
from kschedx.replay.schedulers.shared.filters import disks_in_use, exclusive_disks


class NoDiskConflict(NodeFilter):
    """The predicate that rejects nodes where another pod uses one of the pod's exclusive disks."""

    name: ClassVar[str] = "NoDiskConflict"

    def prepare(self, pod: PodView, cluster: ClusterView) -> Prepared:
        disks = exclusive_disks(pod)
        return Prepared(disks, skip=not disks)

    def filter(self, state: tuple[Volume, ...], node: NodeView) -> Iterator[Cause]:
        return disks_in_use(state, node)


LABELS: Final = (BETA_ZONE, BETA_REGION)
"""The zone and region labels of 1.11, which knows only the beta ones."""

Place = tuple[str, str, str, tuple[str, ...]]
"""A volume's zone or region label, as (claim, volume, label, values allowed on the node)."""


class NoVolumeZoneConflict(ClaimFilter):
    """The predicate that rejects nodes outside the zone or region of the pod's volumes."""

    name: ClassVar[str] = "NoVolumeZoneConflict"

    def prepare(self, pod: PodView, cluster: ClusterView) -> Prepared:
        places: list[Place] = []
        for key, claim in claims_of(pod, cluster.snapshot):
            name = claim.spec.volume_name if claim is not None else ""
            volume = cluster.snapshot.get(PersistentVolume, name)
            if volume is None:
                continue
            for label in LABELS:
                zones = {
                    zone.strip() for zone in volume.labels.get(label, "").split(ZONE_SEPARATOR)
                }
                if "" not in zones:
                    places.append((key, volume.name, label, tuple(sorted(zones))))
        return Prepared(places, skip=not places)

    def filter(self, state: Sequence[Place], node: NodeView) -> Iterator[Cause]:
        if any(label in node.labels for label in LABELS):
            for key, volume, label, values in state:
                has = node.labels.get(label)
                if (has or "") not in values:
                    yield VolumeInOtherZone(key, volume, label, values, has)


class CountedVolume(NamedTuple):
    """A volume that may count towards a node's attachment limit."""

    name: str
    """The name of the disk, or the key of the claim if its volume is unknown."""
    by_claim: bool
    unread: str = ""
    """The kind of object that is needed to identify the volume but is not in the snapshot.

    It is "PersistentVolumeClaim" or "PersistentVolume", or empty if nothing is missing.
    """


class NewVolumes(Record):
    """The volumes of the pod being scheduled that count towards the attachment limit."""

    volumes: frozenset[CountedVolume]
    snapshot: Snapshot


class MaxVolumeCount(ClaimFilter):
    """The predicate that limits the number of attached disks of one kind on a node."""

    def __init__(
        self, kind: str, limit: int, disk: Callable[[Volume | PersistentVolumeSpec], str | None]
    ) -> None:
        """Create the predicate for one kind of disk.

        `disk` returns a volume's disk name, or None if the volume is of another kind.
        """
        self.name = f"Max{kind}VolumeCount"  # type: ignore[misc]  # one class for three rules
        self.kind = kind
        self.limit = limit
        self.disk = disk

    def prepare(self, pod: PodView, cluster: ClusterView) -> Prepared:
        volumes = frozenset(self._volumes_of((pod,), cluster.snapshot))
        return Prepared(NewVolumes(volumes, cluster.snapshot), skip=not volumes)

    def filter(self, state: NewVolumes, node: NodeView) -> Iterator[Cause]:
        there = frozenset(self._volumes_of(node.pods, state.snapshot))
        new = state.volumes - there
        if len(there) + len(new) <= self.limit:
            return
        unread = sorted(volume.unread for volume in there | new if volume.unread)
        if len(there) + len(new) - len(unread) <= self.limit:
            yield SnapshotLacks(unread[0], f"the {self.kind} volumes on the node")
        else:
            yield VolumeLimitReached(self.kind, len(there), 0, len(new), self.limit)

    def _volumes_of(self, pods: Iterable[PodView], snapshot: Snapshot) -> Iterator[CountedVolume]:
        for pod in pods:
            for volume in pod.pod.spec.volumes:
                disk = self.disk(volume)
                if disk is not None:
                    yield CountedVolume(disk, by_claim=False)
                elif volume.persistent_volume_claim is not None:
                    name = volume.persistent_volume_claim.claim_name
                    yield from self._volume_of_claim(f"{pod.namespace}/{name}", snapshot)

    def _volume_of_claim(self, key: str, snapshot: Snapshot) -> Iterator[CountedVolume]:
        """Yield the disk behind a claim, if it is of this predicate's kind, such as EBS.

        If the claim's volume is unknown, yield the claim itself. Such a claim counts towards the
        limits of all kinds of disk.
        """
        claim = snapshot.get(PersistentVolumeClaim, key)
        name = claim.spec.volume_name if claim is not None else ""
        volume = snapshot.get(PersistentVolume, name) if name else None
        if volume is not None:
            disk = self.disk(volume.spec)
            if disk is not None:
                yield CountedVolume(disk, by_claim=False)
            return
        unread = ""
        if claim is None and not snapshot.read(PersistentVolumeClaim, key.partition("/")[0]):
            unread = PersistentVolumeClaim.__name__
        elif name and not snapshot.read(PersistentVolume):
            unread = PersistentVolume.__name__
        yield CountedVolume(key, by_claim=True, unread=unread)


def _ebs(volume: Volume | PersistentVolumeSpec) -> str | None:
    disk = volume.aws_elastic_block_store
    return None if disk is None else disk.volume_id


def _gce(volume: Volume | PersistentVolumeSpec) -> str | None:
    disk = volume.gce_persistent_disk
    return None if disk is None else disk.pd_name


def _azure(volume: Volume | PersistentVolumeSpec) -> str | None:
    disk = volume.azure_disk
    return None if disk is None else disk.disk_name


MAX_VOLUME_COUNTS: Final = (
    MaxVolumeCount("EBS", 39, _ebs),
    MaxVolumeCount("GCEPD", 16, _gce),
    MaxVolumeCount("AzureDisk", 16, _azure),
)
