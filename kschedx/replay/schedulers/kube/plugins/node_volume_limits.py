"""NodeVolumeLimits: a CSI driver can attach only a certain number of volumes to a node.

Upstream: plugins/nodevolumelimits/csi.go, utils.go (v1.35.4), PreFilter, Filter.
Differences: every driver over its limit is reported. If several drivers are not installed, kschedx
reports the first by name, whereas upstream reports an arbitrary one. If the snapshot has no
VolumeAttachments, volumes that no pod uses might be attached to any node. If they could exceed a
limit, the result is NOT_CHECKED. Before 1.32, limits in a node's own status are applied only to
drivers with short names. EBSLimits, GCEPDLimits and AzureDiskLimits of 1.30 are not modelled: they
limit in-tree disks only on a node without a CSINode, and every kubelet creates one.
"""

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from typing import ClassVar, Final

from kschedx.base.caching import cached_for_last
from kschedx.base.record import Record
from kschedx.model.api.pod import Pod, Volume
from kschedx.model.api.release import Release
from kschedx.model.api.storage import (
    SHARED_MODES,
    CSIDriver,
    CSINode,
    PersistentVolume,
    PersistentVolumeClaim,
    StorageClass,
    VolumeAttachment,
)
from kschedx.model.cluster.claims import claim_name, is_claim_made_for, storage_class_name
from kschedx.model.cluster.node_view import NodeView
from kschedx.model.cluster.pod_view import PodView
from kschedx.model.cluster.views import ClusterView
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.engine.causes.cause import Cause, FilterResult, SnapshotLacks
from kschedx.replay.engine.causes.claims import ClaimOfAnotherPod
from kschedx.replay.engine.causes.room import (
    DriverNotInstalled,
    UncountableClaim,
    VolumeLimitReached,
)
from kschedx.replay.engine.plugin import SKIP, ClaimFilter, CycleError, Prepared
from kschedx.replay.schedulers.kube.csi_migration import (
    BY_NAME,
    NEVER_MIGRATED,
    InTreePlugin,
    TranslationError,
    counts_as_csi,
    handle_of,
    plugin_of,
)
from kschedx.replay.schedulers.kube.plugin import KubePlugin
from kschedx.replay.schedulers.kube.wording import text_of

_IN_NODE_STATUS: Final = "attachable-volumes-csi-"
"""Name prefix of the node resources that give a CSI driver's volume limit.

They are used only before Kubernetes 1.32.
"""

Handle = tuple[str, str]
"""The ID of a volume, as (driver, volume handle).

A volume counts once towards a node's attachment limit, however many pods use it.
"""


class Attachable(Record):
    """A volume that a CSI driver attaches, and that counts towards the driver's limit.

    An in-tree volume counts only on nodes where its plugin has migrated to CSI.
    """

    handle: Handle
    plugin: InTreePlugin | None = None


class FailingVolume(Record):
    """A volume that makes the real NodeVolumeLimits filter fail with an error.

    An in-tree volume causes the error only on nodes where its plugin has migrated to CSI.
    """

    error: str
    plugin: InTreePlugin | None = None


class ClaimMissing(Record):
    """A PersistentVolumeClaim that does not exist, given as "namespace/name"."""

    claim: str


PodVolume = Attachable | FailingVolume | ClaimMissing | SnapshotLacks
"""The result of looking up one volume of a pod.

It is a SnapshotLacks if the lookup needs objects that are not in the snapshot.
"""


class AttachableVolumes:
    """A cached lookup of each pod's attachable volumes in one snapshot."""

    def __init__(self, snapshot: Snapshot, release: Release) -> None:
        self._snapshot = snapshot
        self._release = release
        self._by_pod: dict[str, tuple[PodVolume, ...]] = {}

    def of(self, pod: PodView) -> tuple[PodVolume, ...]:
        """Return the pod's volumes in order, leaving out those that no driver attaches.

        Upstream: filterAttachableVolumes.
        """
        volumes = self._by_pod.get(pod.key)
        if volumes is None:
            volumes = self._by_pod[pod.key] = tuple(self._look_up(pod.pod))
        return volumes

    def _look_up(self, pod: Pod) -> Iterator[PodVolume]:
        for volume in pod.spec.volumes:
            name = claim_name(pod, volume)
            attached = _inline(volume) if name is None else self._volume_of_claim(pod, volume, name)
            if attached is not None:
                yield attached

    def _volume_of_claim(self, pod: Pod, volume: Volume, name: str) -> PodVolume | None:
        key = f"{pod.namespace}/{name}"
        if not name:
            return FailingVolume("PersistentVolumeClaim had no name")
        claim = self._snapshot.get(PersistentVolumeClaim, key)
        if claim is None:
            if not self._snapshot.read(PersistentVolumeClaim, pod.namespace):
                return SnapshotLacks.named("PersistentVolumeClaim", key)
            return ClaimMissing(key)
        if volume.persistent_volume_claim is None and not is_claim_made_for(claim, pod):
            return FailingVolume(text_of(ClaimOfAnotherPod(key, pod.key), self._release))
        bound_to = claim.spec.volume_name
        if bound_to and not self._snapshot.read(PersistentVolume):
            return SnapshotLacks.named("PersistentVolume", bound_to)
        existing = self._snapshot.get(PersistentVolume, bound_to) if bound_to else None
        return (
            self._by_class(key, storage_class_name(claim))
            if existing is None
            else _persistent(existing)
        )

    def _by_class(self, claim: str, class_name: str) -> PodVolume | None:
        """Return a placeholder volume for a claim that has no volume yet.

        It counts towards the limit of the CSI driver of the claim's StorageClass. Returns None if
        there is no such driver.
        """
        if not class_name:
            return None
        if not self._snapshot.read(StorageClass):
            return SnapshotLacks.named("StorageClass", class_name)
        storage_class = self._snapshot.get(StorageClass, class_name)
        if storage_class is None or storage_class.provisioner in NEVER_MIGRATED:
            return None
        plugin = BY_NAME.get(storage_class.provisioner)
        driver = storage_class.provisioner if plugin is None else plugin.driver
        # Its handle is not known yet. No other volume has this one.
        return Attachable((driver, f"claim {claim}"), plugin) if driver else None


def _inline(volume: Volume) -> PodVolume | None:
    plugin = plugin_of(volume)
    if plugin is None:
        return None
    try:
        return Attachable((plugin.driver, handle_of(volume, {})), plugin)
    except TranslationError as error:
        return FailingVolume(
            f"converting volume({volume.name}) from inline to csi: {error}", plugin
        )


def _persistent(volume: PersistentVolume) -> Attachable | None:
    csi = volume.spec.csi
    plugin = plugin_of(volume.spec)
    if csi is not None:
        complete = csi.driver and csi.volume_handle
        return Attachable((csi.driver, csi.volume_handle)) if complete else None
    if plugin is None:
        return None
    try:
        handle = handle_of(volume.spec, volume.labels)
    except TranslationError:
        return None
    return Attachable((plugin.driver, handle), plugin) if handle else None


@cached_for_last  # `verify` asks for every pod
def _attachments(snapshot: Snapshot) -> Mapping[str, set[Handle]]:
    by_node: dict[str, set[Handle]] = defaultdict(set)
    for attachment in snapshot.all(VolumeAttachment).values():
        spec = attachment.spec
        name = spec.source.persistent_volume_name
        if not spec.attacher or name is None:
            continue
        volume = snapshot.get(PersistentVolume, name)
        if volume is not None and volume.spec.csi is not None:
            by_node[spec.node_name].add((spec.attacher, volume.spec.csi.volume_handle))
        elif not snapshot.read(PersistentVolume):
            by_node[spec.node_name].add((spec.attacher, f"volume {name}"))
    return by_node


def _attachable_anywhere(cluster: ClusterView, volumes: AttachableVolumes) -> frozenset[Handle]:
    """Return the CSI volumes that might be attached to any node.

    Those are the volumes that no pod uses, and the volumes that several nodes can share.
    """
    in_use = {
        volume.handle
        for node in cluster.nodes.values()
        for pod in node.pods
        for volume in volumes.of(pod)
        if isinstance(volume, Attachable)
    }
    anywhere = set()
    for volume in cluster.snapshot.all(PersistentVolume).values():
        csi = volume.spec.csi
        if csi is not None:
            handle = (csi.driver, csi.volume_handle)
            if handle not in in_use or not SHARED_MODES.isdisjoint(volume.spec.access_modes):
                anywhere.add(handle)
    return frozenset(anywhere)


class Limits(Record):
    """The NodeVolumeLimits filter state for one pod."""

    wanted: tuple[PodVolume, ...]
    volumes: AttachableVolumes
    nodes: Mapping[str, CSINode] | None
    """The CSINodes by name; None if the snapshot does not include them."""
    drivers: Mapping[str, CSIDriver] | None
    """The CSIDrivers by name; None if the snapshot does not include them."""
    attached: Mapping[str, set[Handle]]
    """The volumes attached to each node according to the VolumeAttachments."""
    anywhere: frozenset[Handle] | None
    """Volumes that might be attached to any node, if the snapshot has no VolumeAttachments.

    An example is a volume that no pod uses. None if the snapshot has no PersistentVolumes either.
    """


@dataclass
class Tally:
    """The volumes that count towards the attachment limits of one node.

    `known` holds the IDs of the volumes that could be identified. `unknown` has one entry for each
    volume that could not, because the snapshot lacks data.
    """

    known: set[Handle] = field(default_factory=set)
    unknown: list[SnapshotLacks] = field(default_factory=list)


class NodeVolumeLimits(KubePlugin, ClaimFilter):
    """The plugin that rejects nodes where the pod would exceed a CSI driver's volume limit."""

    name: ClassVar[str] = "NodeVolumeLimits"
    has_prefilter: ClassVar[bool] = True

    def prepare(self, pod: PodView, cluster: ClusterView) -> Prepared:
        snapshot = cluster.snapshot
        volumes = AttachableVolumes(snapshot, self.release)
        wanted = volumes.of(pod)
        if not wanted:
            return SKIP
        attached: Mapping[str, set[Handle]] = {}
        anywhere: frozenset[Handle] | None = frozenset()
        if self.release.minor >= 32 and snapshot.read(CSINode):
            if snapshot.read(VolumeAttachment):
                attached = _attachments(snapshot)
            elif snapshot.read(PersistentVolume):
                anywhere = _attachable_anywhere(cluster, volumes)
            else:
                anywhere = None
        return Prepared(
            Limits(
                wanted,
                volumes,
                snapshot.all(CSINode) if snapshot.read(CSINode) else None,
                snapshot.all(CSIDriver) if snapshot.read(CSIDriver) else None,
                attached,
                anywhere,
            )
        )

    def filter(self, state: Limits, node: NodeView) -> Iterator[Cause]:
        missing = next((v.claim for v in state.wanted if isinstance(v, ClaimMissing)), None)
        if state.nodes is None:
            if missing is not None:
                yield UncountableClaim(missing)
            else:
                yield SnapshotLacks("CSINode", f"volume limits of node {node.name}")
            return
        csi_node = state.nodes.get(node.name)
        wanted = Tally()
        for volume in state.wanted:
            if isinstance(volume, ClaimMissing):
                yield UncountableClaim(volume.claim)
                return
            self._add(wanted, volume, csi_node)
        if not wanted.known and not wanted.unknown:
            return
        absent = list(self._absent_drivers(state, wanted, csi_node))
        yield from absent
        limits = self._limits(node, csi_node)
        if limits and not any(cause.outcome > FilterResult.NOT_CHECKED for cause in absent):
            yield from self._over_limit(state, wanted, node, csi_node, limits)

    def _add(self, tally: Tally, volume: PodVolume, csi_node: CSINode | None) -> None:
        if isinstance(volume, SnapshotLacks):
            tally.unknown.append(volume)
        elif isinstance(volume, ClaimMissing) or (
            volume.plugin is not None and not counts_as_csi(volume.plugin, csi_node, self.release)
        ):
            return
        elif isinstance(volume, FailingVolume):
            raise CycleError(f'running "{self.name}" filter plugin: {volume.error}')
        else:
            tally.known.add(volume.handle)

    def _absent_drivers(
        self, state: Limits, wanted: Tally, csi_node: CSINode | None
    ) -> Iterator[Cause]:
        """Yield causes for the CSI drivers that the pod needs and the node lacks.

        Upstream: checkCSIDriverOnNode.
        """
        if not self.release.enabled("VolumeLimitScaling"):
            return
        installed = {d.name for d in csi_node.spec.drivers} if csi_node is not None else set()
        needed = sorted({driver for driver, _ in wanted.known} - installed)
        if state.drivers is None:
            for driver in needed:
                if "/" not in driver:
                    yield SnapshotLacks("CSIDriver", f"whether pods need {driver} on their node")
            return
        absent = tuple(name for name in needed if self._is_required(state.drivers.get(name)))
        if absent:
            yield DriverNotInstalled(absent)

    def _is_required(self, driver: CSIDriver | None) -> bool:
        """Return whether a pod that uses this CSI driver needs a node where it is installed.

        From 1.36 on, that depends on the driver's `preventPodSchedulingIfMissing`. Returns False if
        there is no CSIDriver object.
        """
        if driver is None:
            return False
        return self.release.minor <= 35 or bool(driver.spec.prevent_pod_scheduling_if_missing)

    def _limits(self, node: NodeView, csi_node: CSINode | None) -> dict[str, int]:
        limits: dict[str, int] = {}
        if self.release.minor <= 31:
            for resource, amount in node.allocatable.items():
                if resource.startswith(_IN_NODE_STATUS):
                    limits[resource.removeprefix(_IN_NODE_STATUS)] = amount
        for driver in csi_node.spec.drivers if csi_node is not None else ():
            if driver.allocatable is not None and driver.allocatable.count is not None:
                limits[driver.name] = driver.allocatable.count
        return limits

    def _over_limit(
        self,
        state: Limits,
        wanted: Tally,
        node: NodeView,
        csi_node: CSINode | None,
        limits: Mapping[str, int],
    ) -> Iterable[Cause]:
        used = Tally()
        for pod in node.pods:
            for volume in state.volumes.of(pod):
                self._add(used, volume, csi_node)
        attached = state.attached.get(node.name, set())
        causes: list[Cause] = []
        lacks: list[Cause] = list(wanted.unknown)
        new = wanted.known - used.known
        for driver in sorted({driver for driver, _ in new if driver in limits}):
            adding = _count(new, driver)
            lingering = _count(attached - used.known, driver)
            present = _count(used.known, driver) + lingering
            room = limits[driver] - present - adding
            if room < 0:
                causes.append(
                    VolumeLimitReached(driver, present, lingering, adding, limits[driver])
                )
            else:
                lacks += _could_exceed(room, driver, state, used)
        return causes or list(dict.fromkeys(lacks))


def _count(handles: Collection[Handle], driver: str) -> int:
    return sum(name == driver for name, _ in handles)


def _could_exceed(room: int, driver: str, state: Limits, used: Tally) -> list[SnapshotLacks]:
    """Check whether volumes that the snapshot does not show could exceed a node's volume limit.

    If so, return causes that name the missing objects, such as VolumeAttachments. `room` is the
    number of further volumes that the CSI driver can attach to the node.
    """
    if len(used.unknown) > room:
        return used.unknown
    if state.anywhere is None:
        return [SnapshotLacks("VolumeAttachment", f"volumes of {driver} that are still attached")]
    unused = _count(state.anywhere - used.known, driver)
    if unused + len(used.unknown) <= room:
        return []
    what = f"up to {unused} volumes of {driver} that no pod uses may be attached"
    return [SnapshotLacks("VolumeAttachment", what)]
