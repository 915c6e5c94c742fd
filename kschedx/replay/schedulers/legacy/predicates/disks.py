"""The predicates of kube-scheduler 1.11 that check a pod's disks against a node.

They reject a node if another pod there uses the same disk, if the node is outside a volume's zone,
or if it would have too many disks attached. In each class, `prepare` runs once for the pod, and
`filter` receives its result as `state` and yields the reasons to reject one node.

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
from kschedx.model.cluster.scheduling.placement import BETA_REGION, BETA_ZONE, ZONE_SEPARATOR
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.cluster.views.pod_view import PodView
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

ZoneRequirement = tuple[str, str, str, tuple[str, ...]]
"""A volume's zone or region label, as (claim, volume, label, values allowed on the node)."""


class NoVolumeZoneConflict(ClaimFilter):
    """The predicate that rejects nodes outside the zone or region of the pod's volumes."""

    name: ClassVar[str] = "NoVolumeZoneConflict"

    def prepare(self, pod: PodView, cluster: ClusterView) -> Prepared:
        requirements: list[ZoneRequirement] = []
        for claim_key, claim in claims_of(pod, cluster.snapshot):
            volume_name = claim.spec.volume_name if claim is not None else ""
            volume = cluster.snapshot.get(PersistentVolume, volume_name)
            if volume is None:
                continue
            for label in LABELS:
                # The label of a volume in several zones lists them all.
                label_value = volume.labels.get(label, "")
                zones = {zone.strip() for zone in label_value.split(ZONE_SEPARATOR)}
                if "" not in zones:  # a missing or malformed label restricts nothing
                    requirements.append((claim_key, volume.name, label, tuple(sorted(zones))))
        return Prepared(requirements, skip=not requirements)

    def filter(self, state: Sequence[ZoneRequirement], node: NodeView) -> Iterator[Cause]:
        # Upstream accepts every volume on a node that has neither a zone nor a region.
        if not any(label in node.labels for label in LABELS):
            return
        for claim_key, volume, label, allowed in state:
            node_value = node.labels.get(label)
            if (node_value or "") not in allowed:
                yield VolumeInOtherZone(claim_key, volume, label, allowed, node_value)


class CountedVolume(NamedTuple):
    """A volume that may count towards a node's attachment limit."""

    name: str
    """The name of the disk, or the key of the claim if its volume is unknown."""
    by_claim: bool
    """Whether `name` is the key of a claim, and not the name of a disk."""
    unread_kind: str = ""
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

        `kind` is the word in the predicate's name, such as "EBS" in "MaxEBSVolumeCount". `disk`
        returns a volume's disk name, or None if the volume is of another kind.
        """
        self.name = f"Max{kind}VolumeCount"  # type: ignore[misc]  # one class for three rules
        self.kind = kind
        self.limit = limit
        self.disk_name_of = disk

    def prepare(self, pod: PodView, cluster: ClusterView) -> Prepared:
        volumes = frozenset(self._volumes_of((pod,), cluster.snapshot))
        return Prepared(NewVolumes(volumes, cluster.snapshot), skip=not volumes)

    def filter(self, state: NewVolumes, node: NodeView) -> Iterator[Cause]:
        attached = frozenset(self._volumes_of(node.pods, state.snapshot))
        new = state.volumes - attached
        total = len(attached) + len(new)
        if total <= self.limit:
            return
        # Volumes that the snapshot cannot identify may be of another kind. If the limit is exceeded
        # only because of them, the result is unknown.
        unread = sorted(volume.unread_kind for volume in attached | new if volume.unread_kind)
        if total - len(unread) <= self.limit:
            yield SnapshotLacks(unread[0], f"the {self.kind} volumes on the node")
        else:
            # The 0 is the number of attached volumes that no pod uses, which 1.11 does not count.
            yield VolumeLimitReached(self.kind, len(attached), 0, len(new), self.limit)

    def _volumes_of(self, pods: Iterable[PodView], snapshot: Snapshot) -> Iterator[CountedVolume]:
        """Yield the volumes of these pods that count towards this predicate's limit."""
        for pod in pods:
            for volume in pod.pod.spec.volumes:
                disk = self.disk_name_of(volume)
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
        volume_name = claim.spec.volume_name if claim is not None else ""
        volume = snapshot.get(PersistentVolume, volume_name) if volume_name else None
        if volume is not None:
            disk = self.disk_name_of(volume.spec)
            if disk is not None:
                yield CountedVolume(disk, by_claim=False)
            return
        unread = ""
        if claim is None and not snapshot.was_read(PersistentVolumeClaim, key.partition("/")[0]):
            unread = PersistentVolumeClaim.__name__
        elif volume_name and not snapshot.was_read(PersistentVolume):
            unread = PersistentVolume.__name__
        yield CountedVolume(key, by_claim=True, unread_kind=unread)


def _ebs_disk_name(volume: Volume | PersistentVolumeSpec) -> str | None:
    disk = volume.aws_elastic_block_store
    return None if disk is None else disk.volume_id


def _gce_disk_name(volume: Volume | PersistentVolumeSpec) -> str | None:
    disk = volume.gce_persistent_disk
    return None if disk is None else disk.pd_name


def _azure_disk_name(volume: Volume | PersistentVolumeSpec) -> str | None:
    disk = volume.azure_disk
    return None if disk is None else disk.disk_name


MAX_VOLUME_COUNTS: Final = (
    MaxVolumeCount("EBS", 39, _ebs_disk_name),
    MaxVolumeCount("GCEPD", 16, _gce_disk_name),
    MaxVolumeCount("AzureDisk", 16, _azure_disk_name),
)
"""The three predicates for attachment limits, with the default limits of 1.11."""
