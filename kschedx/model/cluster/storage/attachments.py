"""Volumes that can be attached to only one node at a time, and the pods that use them.

A pod on another node cannot start until the volume is detached ("Multi-Attach error"). The
scheduler does not check for this.

Upstream: pkg/controller/volume/attachdetach/reconciler/reconciler.go, pkg/volume/util/util.go
IsMultiAttachAllowed, pkg/volume/csi/csi_plugin.go CanAttach (v1.35.4).
Differences: only volumes that have a PersistentVolumeClaim are considered. FlexVolumes are ignored.
"""

from collections.abc import Iterable, Iterator, Mapping
from itertools import islice
from typing import Final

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
from kschedx.model.cluster.storage.claims import bound_volumes
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.snapshot.snapshot import Snapshot

ATTACHMENT_KINDS: Final = (PersistentVolumeClaim, PersistentVolume, CSIDriver, VolumeAttachment)
"""The kinds that `find_attachments` reads."""


class SingleNodeVolume(Record):
    """A pod's volume that can be attached to only one node at a time."""

    volume: str
    """The name of the PersistentVolume."""
    claim: str
    """The PersistentVolumeClaim, as "namespace/name"."""
    driver: str = ""
    """The name of the CSI driver if it is unknown whether the driver attaches volumes; else ""."""


def single_node_volumes_of(pod: Pod, snapshot: Snapshot) -> Iterator[SingleNodeVolume]:
    """Yield the pod's volumes that can be attached to only one node at a time.

    Yield nothing if the nodes are assumed, because the node that each pod gets is only a guess.
    """
    if snapshot.has_assumed_nodes:
        return
    for claim, volume in bound_volumes(pod, snapshot):
        if not is_for_one_node(volume, snapshot):
            continue
        driver = volume.spec.csi.driver if volume.spec.csi is not None else ""
        driver_object = snapshot.get(CSIDriver, driver)
        # A CSI driver without a CSIDriver object attaches its volumes. That settles the question
        # only if CSIDriver objects were read, and the provisioner is known to be a CSI driver.
        default_applies = (
            snapshot.was_read(CSIDriver) and not volume.metadata.facts.has_unknown_driver
        )
        uncertain_driver = "" if driver_object or default_applies else driver
        yield SingleNodeVolume(volume.name, claim, uncertain_driver)


def is_for_one_node(volume: PersistentVolume, snapshot: Snapshot) -> bool:
    """Return whether the volume needs attaching and allows only one node at a time."""
    spec = volume.spec
    driver = snapshot.get(CSIDriver, spec.csi.driver) if spec.csi is not None else None
    if driver is not None and driver.spec.attach_required is False:
        return False
    attachable_sources = (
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
    # The shared modes are ReadWriteMany and ReadOnlyMany. Without any mode, no limit is assumed.
    return any(attachable_sources) and bool(modes) and SHARED_MODES.isdisjoint(modes)


def holds_volumes(pod: Pod) -> bool:
    """Return whether the pod keeps its volumes attached. A terminating pod still does."""
    return bool(pod.spec.node_name) and (pod.terminating or not pod.terminal)


class VolumeAttachmentState(Record):
    """The node that a volume is attached to, and the pods that use the volume."""

    node: str
    users: dict[str, dict[str, None]]
    """The pods ("namespace/name") that use the volume, by node name.

    Each inner dict is an ordered set. Only the pods on `node` can start. The others wait for the
    volume.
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
    """The name of the CSI driver if it is unknown whether that attaches volumes; else empty.

    It is unknown if no CSIDriver objects were read, and for a simulated volume whose provisioner
    may not be a CSI driver.
    """

    @property
    def message(self) -> str:
        """One sentence that says where the volume is attached and which pods use it."""
        return self.sentence()

    def sentence(self, namespace: str = "") -> str:
        """Return `message`, but omit the namespace from the names of objects in `namespace`."""
        claim, *pods = (key.removeprefix(f"{namespace}/") for key in (self.claim, *self.pods))
        text = f"the volume of claim {claim} is attached to {self.node}"
        if pods:
            users = join_names(pods) if self.pod_count == len(pods) else f"{self.pod_count} pods"
            text += f", where {users} {inflect(self.pod_count, 'uses', 'use')} it"
        if self.driver:  # set only if it is unknown whether the driver attaches volumes
            return f"{text}, and it is not known whether {self.driver} allows two nodes"
        return f"{text}, and only one node can use it at a time (Multi-Attach error)"


def find_attachments(
    snapshot: Snapshot, pods: Iterable[Pod]
) -> Mapping[str, VolumeAttachmentState]:
    """Return the node and the users of each attached volume, by PersistentVolume name.

    Only the volumes of these pods are considered. The run time is linear in the number of pods.
    """
    users: dict[str, list[Pod]] = {}
    for pod in pods:
        if pod.spec.volumes and holds_volumes(pod):
            for disk in single_node_volumes_of(pod, snapshot):
                users.setdefault(disk.volume, []).append(pod)
    attached_volumes_and_nodes = {
        (attachment.spec.source.persistent_volume_name, attachment.spec.node_name)
        for attachment in snapshot.all(VolumeAttachment).values()
        if attachment.status.attached
    }

    def attachment_rank(volume: str, pod: Pod) -> tuple[object, ...]:
        """Return a sort key that puts first the pod whose node most likely has the volume.

        A VolumeAttachment is the best evidence, then a Ready pod, and then the oldest pod.
        """
        return (
            (volume, pod.spec.node_name) not in attached_volumes_and_nodes,
            not pod.reports_ready,
            pod.metadata.creation_timestamp or "",
            pod.key,
        )

    attachments: dict[str, VolumeAttachmentState] = {}
    for volume, volume_users in sorted(users.items()):
        holder = min(volume_users, key=lambda pod: attachment_rank(volume, pod))
        by_node: dict[str, dict[str, None]] = {}
        for pod in sorted(volume_users, key=lambda pod: pod.key):
            by_node.setdefault(pod.spec.node_name, {})[pod.key] = None
        attachments[volume] = VolumeAttachmentState(holder.spec.node_name, by_node)
    return attachments


def attached_elsewhere(
    pod: Pod, snapshot: Snapshot, attachments: Mapping[str, VolumeAttachmentState]
) -> Iterator[AttachedElsewhere]:
    """Yield the volumes that keep the pod from starting because they are attached elsewhere.

    `attachments` has the form that `find_attachments` returns.
    """
    for disk in single_node_volumes_of(pod, snapshot):
        attached = attachments.get(disk.volume)
        if attached is not None and attached.node != pod.spec.node_name:
            users = attached.users.get(attached.node, {})
            first_users = tuple(islice(users, MAX_NAMES_LISTED))
            yield AttachedElsewhere(
                disk.claim, disk.volume, attached.node, first_users, len(users), disk.driver
            )


def unattachable_nodes(
    pod: Pod, nodes: Iterable[str], cluster: ClusterView
) -> Mapping[str, AttachedElsewhere]:
    """Return the `nodes` on which the pod could not start because a volume is attached elsewhere.

    The result maps the name of each such node to the first volume that is in the way.
    """
    snapshot = cluster.snapshot
    if next(single_node_volumes_of(pod, snapshot), None) is None:
        return {}
    # Only pods in the same namespace can use the pod's claims.
    other_pods = (
        other.pod
        for pods_on_node in cluster.pods_in_namespace(pod.namespace).values()
        for other in pods_on_node
        if other.key != pod.key
    )
    attachments = find_attachments(snapshot, other_pods)
    blocked_nodes: dict[str, AttachedElsewhere] = {}
    for node in nodes:
        placed_pod = pod.with_spec(node_name=node)
        volume = next(attached_elsewhere(placed_pod, snapshot, attachments), None)
        if volume is not None:
            blocked_nodes[node] = volume
    return blocked_nodes
