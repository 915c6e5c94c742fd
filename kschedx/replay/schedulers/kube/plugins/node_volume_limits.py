"""NodeVolumeLimits: a CSI driver can attach only a certain number of volumes to a node.

This is the plugin behind "node(s) exceed max volume count". For each driver, it adds the volumes
that the pod would attach to those already on the node, and compares the sum with the limit in the
node's CSINode. If the snapshot (the objects read from the cluster) lacks something that the count
needs, the plugin reports a `SnapshotLacks` cause, which means that the result is unknown.
Its outcome is NOT_CHECKED, and every outcome above that is a sure rejection.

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
from kschedx.model.cluster.storage.claims import claim_name, is_claim_made_for, storage_class_name
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.cluster.views.pod_view import PodView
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
    IN_TREE_PLUGINS,
    NEVER_MIGRATED,
    InTreePlugin,
    TranslationError,
    counts_as_csi,
    handle_of,
    plugin_of,
)
from kschedx.replay.schedulers.kube.plugin import KubePlugin
from kschedx.replay.schedulers.kube.wording import scheduler_message

_LIMIT_RESOURCE_PREFIX: Final = "attachable-volumes-csi-"
"""Name prefix of the node resources that give a CSI driver's volume limit.

They are used only before Kubernetes 1.32.
"""

VolumeId = tuple[str, str]
"""The ID of a volume, as (driver, volume handle).

A volume counts once towards a node's attachment limit, however many pods use it.
"""


class AttachableVolume(Record):
    """A volume that a CSI driver attaches, and that counts towards the driver's limit.

    An in-tree volume counts only on nodes where its plugin has migrated to CSI.
    """

    handle: VolumeId
    plugin: InTreePlugin | None = None
    """The volume's in-tree plugin; None for a native CSI volume."""


class FailingVolume(Record):
    """A volume that makes the real NodeVolumeLimits filter fail with an error.

    An in-tree volume causes the error only on nodes where its plugin has migrated to CSI.
    """

    error: str
    plugin: InTreePlugin | None = None


class ClaimMissing(Record):
    """A PersistentVolumeClaim that does not exist, given as "namespace/name"."""

    claim: str


PodVolume = AttachableVolume | FailingVolume | ClaimMissing | SnapshotLacks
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
            volumes = tuple(self._look_up(pod.pod))
            self._by_pod[pod.key] = volumes
        return volumes

    def _look_up(self, pod: Pod) -> Iterator[PodVolume]:
        for volume in pod.spec.volumes:
            name = claim_name(pod, volume)
            if name is None:  # the volume does not use a claim
                result = _look_up_inline(volume)
            else:
                result = self._volume_of_claim(pod, volume, name)
            if result is not None:
                yield result

    def _volume_of_claim(self, pod: Pod, volume: Volume, name: str) -> PodVolume | None:
        """Look up the volume of the pod's claim `name`; None if no CSI driver attaches it."""
        key = f"{pod.namespace}/{name}"
        if not name:
            return FailingVolume("PersistentVolumeClaim had no name")
        claim = self._snapshot.get(PersistentVolumeClaim, key)
        if claim is None:
            if not self._snapshot.was_read(PersistentVolumeClaim, pod.namespace):
                return SnapshotLacks.for_object("PersistentVolumeClaim", key)
            return ClaimMissing(key)
        is_ephemeral = volume.persistent_volume_claim is None
        if is_ephemeral and not is_claim_made_for(claim, pod):
            return FailingVolume(scheduler_message(ClaimOfAnotherPod(key, pod.key), self._release))
        bound_to = claim.spec.volume_name
        if bound_to and not self._snapshot.was_read(PersistentVolume):
            return SnapshotLacks.for_object("PersistentVolume", bound_to)
        existing = self._snapshot.get(PersistentVolume, bound_to) if bound_to else None
        if existing is None:
            return self._placeholder_for_claim(key, storage_class_name(claim))
        return _look_up_persistent(existing)

    def _placeholder_for_claim(self, claim_key: str, class_name: str) -> PodVolume | None:
        """Return a placeholder volume for a claim that has no volume yet.

        It counts towards the limit of the CSI driver of the claim's StorageClass. Returns None if
        there is no such driver.
        """
        if not class_name:
            return None
        if not self._snapshot.was_read(StorageClass):
            return SnapshotLacks.for_object("StorageClass", class_name)
        storage_class = self._snapshot.get(StorageClass, class_name)
        if storage_class is None or storage_class.provisioner in NEVER_MIGRATED:
            return None
        # A class with an in-tree provisioner counts for the CSI driver that replaces it.
        plugin = IN_TREE_PLUGINS.get(storage_class.provisioner)
        driver = storage_class.provisioner if plugin is None else plugin.driver
        # The real handle is not known yet, so make up one that no other volume has.
        return AttachableVolume((driver, f"claim {claim_key}"), plugin) if driver else None


def _look_up_inline(volume: Volume) -> PodVolume | None:
    """Return the CSI form of an in-tree volume in a pod's spec; None for any other volume."""
    plugin = plugin_of(volume)
    if plugin is None:
        return None
    try:
        return AttachableVolume((plugin.driver, handle_of(volume, {})), plugin)
    except TranslationError as error:
        return FailingVolume(
            f"converting volume({volume.name}) from inline to csi: {error}", plugin
        )


def _look_up_persistent(volume: PersistentVolume) -> AttachableVolume | None:
    """Return a PersistentVolume's driver and handle; None if it counts towards no limit."""
    csi = volume.spec.csi
    plugin = plugin_of(volume.spec)
    if csi is not None:
        is_complete = csi.driver and csi.volume_handle
        return AttachableVolume((csi.driver, csi.volume_handle)) if is_complete else None
    if plugin is None:
        return None
    try:
        handle = handle_of(volume.spec, volume.labels)
    except TranslationError:
        return None
    return AttachableVolume((plugin.driver, handle), plugin) if handle else None


@cached_for_last  # the command `verify` needs the result again for every pod
def _attached_by_node(snapshot: Snapshot) -> Mapping[str, set[VolumeId]]:
    """Return the volumes that VolumeAttachments show as attached, by node name."""
    by_node: dict[str, set[VolumeId]] = defaultdict(set)
    for attachment in snapshot.all(VolumeAttachment).values():
        spec = attachment.spec
        name = spec.source.persistent_volume_name
        if not spec.attacher or name is None:
            continue
        volume = snapshot.get(PersistentVolume, name)
        if volume is not None and volume.spec.csi is not None:
            by_node[spec.node_name].add((spec.attacher, volume.spec.csi.volume_handle))
        elif not snapshot.was_read(PersistentVolume):
            # The handle is unknown, but the attachment still counts, under a made-up handle.
            by_node[spec.node_name].add((spec.attacher, f"volume {name}"))
    return by_node


def _attachable_anywhere(cluster: ClusterView, volumes: AttachableVolumes) -> frozenset[VolumeId]:
    """Return the CSI volumes that might be attached to any node.

    Those are the volumes that no pod uses, and the volumes that several nodes can share.
    """
    in_use: set[VolumeId] = set()
    for node in cluster.nodes.values():
        for pod in node.pods:
            for pod_volume in volumes.of(pod):
                if isinstance(pod_volume, AttachableVolume):
                    in_use.add(pod_volume.handle)
    anywhere = set()
    for volume in cluster.snapshot.all(PersistentVolume).values():
        csi = volume.spec.csi
        if csi is not None:
            handle = (csi.driver, csi.volume_handle)
            if handle not in in_use or not SHARED_MODES.isdisjoint(volume.spec.access_modes):
                anywhere.add(handle)
    return frozenset(anywhere)


class VolumeLimitsState(Record):
    """The NodeVolumeLimits filter state for one pod."""

    pod_volumes: tuple[PodVolume, ...]
    """The volumes of the pod that is being scheduled."""
    volumes: AttachableVolumes
    """Looks up the volumes of the other pods."""
    csi_nodes: Mapping[str, CSINode] | None
    """The CSINodes by name; None if the snapshot does not include them."""
    drivers: Mapping[str, CSIDriver] | None
    """The CSIDrivers by name; None if the snapshot does not include them."""
    attached: Mapping[str, set[VolumeId]]
    """The volumes attached to each node according to the VolumeAttachments."""
    possibly_attached: frozenset[VolumeId] | None
    """Volumes that might be attached to any node, if the snapshot has no VolumeAttachments.

    An example is a volume that no pod uses. None if the snapshot has no PersistentVolumes either.
    """


@dataclass
class CountedVolumes:
    """The volumes that count towards the attachment limits of one node.

    `known` holds the IDs of the volumes that could be identified. `unknown` has one entry for each
    volume that could not, because the snapshot lacks data.
    """

    known: set[VolumeId] = field(default_factory=set)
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
        attached: Mapping[str, set[VolumeId]] = {}
        anywhere: frozenset[VolumeId] | None = frozenset()
        # From 1.32 on, a volume also counts while it is attached to a node where no pod uses it.
        if self.release.minor >= 32 and snapshot.was_read(CSINode):
            if snapshot.was_read(VolumeAttachment):
                attached = _attached_by_node(snapshot)
            elif snapshot.was_read(PersistentVolume):
                anywhere = _attachable_anywhere(cluster, volumes)
            else:
                anywhere = None  # nothing shows which volumes may still be attached
        return Prepared(
            VolumeLimitsState(
                wanted,
                volumes,
                snapshot.all(CSINode) if snapshot.was_read(CSINode) else None,
                snapshot.all(CSIDriver) if snapshot.was_read(CSIDriver) else None,
                attached,
                anywhere,
            )
        )

    def filter(self, state: VolumeLimitsState, node: NodeView) -> Iterator[Cause]:
        if state.csi_nodes is None:
            # The limits are unknown, but a missing claim rejects the node in any case.
            missing = [volume for volume in state.pod_volumes if isinstance(volume, ClaimMissing)]
            if missing:
                yield UncountableClaim(missing[0].claim)
            else:
                yield SnapshotLacks("CSINode", f"volume limits of node {node.name}")
            return
        csi_node = state.csi_nodes.get(node.name)
        wanted = CountedVolumes()
        for volume in state.pod_volumes:
            if isinstance(volume, ClaimMissing):
                yield UncountableClaim(volume.claim)
                return
            self._add_to_tally(wanted, volume, csi_node)
        if not wanted.known and not wanted.unknown:
            return
        driver_causes = list(self._missing_driver_causes(state, wanted, csi_node))
        yield from driver_causes
        limits = self._limits_by_driver(node, csi_node)
        # A driver that is surely missing rejects the node before any volume is counted.
        if limits and not any(cause.outcome > FilterResult.NOT_CHECKED for cause in driver_causes):
            yield from self._over_limit_causes(state, wanted, node, csi_node, limits)

    def _add_to_tally(
        self, tally: CountedVolumes, volume: PodVolume, csi_node: CSINode | None
    ) -> None:
        """Add a volume to `tally` if it counts on the node with this CSINode.

        Raises CycleError if the volume makes the real filter fail.
        """
        if isinstance(volume, SnapshotLacks):
            tally.unknown.append(volume)
            return
        if isinstance(volume, ClaimMissing):
            return  # a missing claim of another pod adds no volume
        if volume.plugin is not None and not counts_as_csi(volume.plugin, csi_node, self.release):
            return  # an in-tree volume whose plugin has not migrated on this node
        if isinstance(volume, FailingVolume):
            raise CycleError(f'running "{self.name}" filter plugin: {volume.error}')
        tally.known.add(volume.handle)

    def _missing_driver_causes(
        self, state: VolumeLimitsState, wanted: CountedVolumes, csi_node: CSINode | None
    ) -> Iterator[Cause]:
        """Yield causes for the CSI drivers that the pod needs and the node lacks.

        Upstream: checkCSIDriverOnNode.
        """
        if not self.release.enabled("VolumeLimitScaling"):
            return
        installed: set[str] = set()
        if csi_node is not None:
            installed = {node_driver.name for node_driver in csi_node.spec.drivers}
        not_installed = sorted({driver for driver, _ in wanted.known} - installed)
        if state.drivers is None:
            for driver in not_installed:
                if "/" not in driver:  # a name with a slash cannot be that of a CSIDriver
                    yield SnapshotLacks("CSIDriver", f"whether pods need {driver} on their node")
            return
        absent = tuple(name for name in not_installed if self._is_required(state.drivers.get(name)))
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

    def _limits_by_driver(self, node: NodeView, csi_node: CSINode | None) -> dict[str, int]:
        """Return how many volumes each CSI driver can attach to the node, by driver name."""
        limits: dict[str, int] = {}
        if self.release.minor <= 31:
            for resource, amount in node.allocatable.items():
                if resource.startswith(_LIMIT_RESOURCE_PREFIX):
                    limits[resource.removeprefix(_LIMIT_RESOURCE_PREFIX)] = amount
        if csi_node is None:
            return limits
        for driver in csi_node.spec.drivers:
            if driver.allocatable is not None and driver.allocatable.count is not None:
                limits[driver.name] = driver.allocatable.count
        return limits

    def _over_limit_causes(
        self,
        state: VolumeLimitsState,
        wanted: CountedVolumes,
        node: NodeView,
        csi_node: CSINode | None,
        limits: Mapping[str, int],
    ) -> Iterable[Cause]:
        """Return a cause for each driver whose limit the pod's volumes `wanted` would exceed.

        If no limit is surely exceeded, return what the snapshot lacks to be sure that none is. The
        result is empty if the pod fits.
        """
        used = CountedVolumes()
        for pod in node.pods:
            for volume in state.volumes.of(pod):
                self._add_to_tally(used, volume, csi_node)
        attached = state.attached.get(node.name, set())
        causes: list[Cause] = []
        not_checked: list[Cause] = list(wanted.unknown)
        # A volume that a pod on the node already uses needs no further attachment.
        to_attach = wanted.known - used.known
        for driver in sorted({driver for driver, _ in to_attach if driver in limits}):
            adding = _count_for_driver(to_attach, driver)
            attached_but_unused = _count_for_driver(attached - used.known, driver)
            present = _count_for_driver(used.known, driver) + attached_but_unused
            room = limits[driver] - present - adding
            if room < 0:
                causes.append(
                    VolumeLimitReached(driver, present, attached_but_unused, adding, limits[driver])
                )
            else:
                not_checked += _missing_data_causes(room, driver, state, used)
        return causes or list(dict.fromkeys(not_checked))


def _count_for_driver(handles: Collection[VolumeId], driver: str) -> int:
    return sum(name == driver for name, _ in handles)


def _missing_data_causes(
    room: int, driver: str, state: VolumeLimitsState, used: CountedVolumes
) -> list[SnapshotLacks]:
    """Check whether volumes that the snapshot does not show could exceed a node's volume limit.

    If so, return causes that name the missing objects, such as VolumeAttachments. `room` is the
    number of further volumes that the CSI driver can attach to the node.
    """
    if len(used.unknown) > room:
        return used.unknown
    if state.possibly_attached is None:
        return [SnapshotLacks("VolumeAttachment", f"volumes of {driver} that are still attached")]
    unused = _count_for_driver(state.possibly_attached - used.known, driver)
    if unused + len(used.unknown) <= room:
        return []
    what = f"up to {unused} volumes of {driver} that no pod uses may be attached"
    return [SnapshotLacks("VolumeAttachment", what)]
