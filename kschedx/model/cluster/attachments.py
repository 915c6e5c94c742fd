"""Volumes that can be attached to only one node at a time, and the pods that use them.

A pod on another node cannot start until the volume is detached ("Multi-Attach error"). The
scheduler does not check for this.

Upstream: pkg/controller/volume/attachdetach/reconciler/reconciler.go, pkg/volume/util/util.go
IsMultiAttachAllowed, pkg/volume/csi/csi_plugin.go CanAttach (v1.35.4).
Differences: only volumes that have a PersistentVolumeClaim are considered. FlexVolumes are ignored.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from itertools import islice
from typing import Final

from kschedx.base.published import published
from kschedx.base.record import Record
from kschedx.base.words import MAX_NAMES_LISTED, inflect, join_names
from kschedx.model.api.pod import Pod
from kschedx.model.api.storage import (
    SHARED_MODES,
    CSIDriver,
    PersistentVolume,
    PersistentVolumeClaim,
    VolumeAttachment,
)
from kschedx.model.cluster.claims import bound_volumes
from kschedx.model.cluster.views import ClusterView
from kschedx.model.snapshot.snapshot import Snapshot

UNKNOWN_DRIVER: Final = "kschedx.io/unknown-driver"
"""The annotation of a simulated volume whose provisioner may or may not be a CSI driver."""
ATTACHMENT_KINDS: Final = (PersistentVolumeClaim, PersistentVolume, CSIDriver, VolumeAttachment)
"""The kinds that `find_attachments` reads."""


class Disk(Record):
    """A pod's volume that can be attached to only one node at a time."""

    volume: str
    claim: str
    """The PersistentVolumeClaim, as "namespace/name"."""
    driver: str = ""
    """Name of the volume's driver, set only if it is unknown whether that attaches volumes."""


def disks_of(pod: Pod, snapshot: Snapshot) -> Iterator[Disk]:
    """Yield the pod's volumes that can be attached to only one node at a time.

    An assumed cluster has none, because the node that each pod gets there is only a guess.
    """
    for claim, item in () if snapshot.assumed_nodes else bound_volumes(pod, snapshot):
        if is_for_one_node(item, snapshot):
            driver = item.spec.csi.driver if item.spec.csi is not None else ""
            known = snapshot.get(CSIDriver, driver)
            is_shown = snapshot.read(CSIDriver) and UNKNOWN_DRIVER not in item.metadata.annotations
            yield Disk(item.name, claim, "" if known or is_shown else driver)


def is_for_one_node(volume: PersistentVolume, snapshot: Snapshot) -> bool:
    """Return whether the volume needs attaching and allows only one node at a time."""
    spec = volume.spec
    driver = snapshot.get(CSIDriver, spec.csi.driver) if spec.csi is not None else None
    if driver is not None and driver.spec.attach_required is False:
        return False
    sources = (
        spec.csi,
        spec.gce_persistent_disk,
        spec.aws_elastic_block_store,
        spec.azure_disk,
        spec.cinder,
        spec.vsphere_volume,
        spec.iscsi,
        spec.fc,
    )
    modes = spec.access_modes
    return any(sources) and bool(modes) and SHARED_MODES.isdisjoint(modes)


def holds_volumes(pod: Pod) -> bool:
    """Return whether the pod keeps its volumes attached. A terminating pod still does."""
    return bool(pod.spec.node_name) and (pod.terminating or not pod.terminal)


class Attached(Record):
    """The node that a volume is attached to, and the pods that use the volume."""

    node: str
    users: dict[str, dict[str, None]]
    """The pods ("namespace/name") that use the volume, by node name.

    Only the pods on `node` can start. The others wait for the volume.
    """


class AttachedElsewhere(Record):
    """A volume that keeps a pod from starting, because it is attached to another node."""

    claim: str
    """The PersistentVolumeClaim, as "namespace/name"."""
    volume: str
    node: str
    pods: tuple[str, ...]
    """The first few pods that use the volume on its current node, as "namespace/name"."""
    pod_count: int
    """Number of pods that use the volume on the node that it is attached to."""
    driver: str = ""
    """Name of the volume's driver, if it is not known whether it attaches volumes.

    That is so without CSIDriver objects, and for a new volume of a provisioner that no object
    names.
    """

    @published
    def message(self) -> str:
        """One sentence that says where the volume is attached and which pods use it."""
        return self.sentence()

    def sentence(self, namespace: str = "") -> str:
        """Return `message`, with the names in `namespace` shown without it."""
        claim, *pods = (key.removeprefix(f"{namespace}/") for key in (self.claim, *self.pods))
        text = f"the volume of claim {claim} is attached to {self.node}"
        if pods:
            users = join_names(pods) if self.pod_count == len(pods) else f"{self.pod_count} pods"
            text += f", where {users} {inflect(self.pod_count, 'uses', 'use')} it"
        if self.driver:
            return f"{text}, and it is not known whether {self.driver} allows two nodes"
        return f"{text}, and only one node can use it at a time (Multi-Attach error)"


def find_attachments(snapshot: Snapshot, pods: Iterable[Pod]) -> Mapping[str, Attached]:
    """Return the node and the users of each attached volume, by PersistentVolume name.

    Only the volumes of these pods are considered. The run time is linear in the number of pods.
    """
    users: dict[str, list[Pod]] = {}
    for pod in pods:
        if pod.spec.volumes and holds_volumes(pod):
            for disk in disks_of(pod, snapshot):
                users.setdefault(disk.volume, []).append(pod)
    recorded = {
        (item.spec.source.persistent_volume_name, item.spec.node_name)
        for item in snapshot.all(VolumeAttachment).values()
        if item.status.attached
    }

    def attachment_rank(volume: str, pod: Pod) -> tuple[object, ...]:
        return (
            (volume, pod.spec.node_name) not in recorded,
            not pod.reports_ready,
            pod.metadata.creation_timestamp or "",
            pod.key,
        )

    found = {}
    for volume, using in sorted(users.items()):
        first = min(using, key=lambda pod: attachment_rank(volume, pod))
        by_node: dict[str, dict[str, None]] = {}
        for pod in sorted(using, key=lambda pod: pod.key):
            by_node.setdefault(pod.spec.node_name, {})[pod.key] = None
        found[volume] = Attached(first.spec.node_name, by_node)
    return found


def attached_elsewhere(
    pod: Pod, snapshot: Snapshot, where: Mapping[str, Attached]
) -> Iterator[AttachedElsewhere]:
    """Yield the volumes that keep the pod from starting because they are attached elsewhere."""
    for disk in disks_of(pod, snapshot):
        found = where.get(disk.volume)
        if found is not None and found.node != pod.spec.node_name:
            there = found.users.get(found.node, {})
            named = tuple(islice(there, MAX_NAMES_LISTED))
            yield AttachedElsewhere(
                disk.claim, disk.volume, found.node, named, len(there), disk.driver
            )


def unattachable_nodes(
    pod: Pod, nodes: Iterable[str], cluster: ClusterView
) -> Mapping[str, AttachedElsewhere]:
    """Return the volume that is attached elsewhere, for each node that this closes to the pod."""
    if next(disks_of(pod, cluster.snapshot), None) is None:
        return {}
    users = (
        other.pod
        for there in cluster.pods_in_namespace(pod.namespace).values()
        for other in there
        if other.key != pod.key
    )
    where = find_attachments(snapshot := cluster.snapshot, users)
    return {
        node: volume
        for node in nodes
        for volume in islice(attached_elsewhere(pod.with_spec(node_name=node), snapshot, where), 1)
    }
