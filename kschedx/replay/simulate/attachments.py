"""Tracks where volumes are attached during a simulation, and which pods wait for them.

Many disks can be attached to only one node at a time. If a rollout puts the new pod on another node
while the old pod still runs, the new pod cannot start (a Multi-Attach error) until the old one has
released the volume.

Upstream: pkg/controller/volume/attachdetach/reconciler/reconciler.go (v1.35.4).
Differences: attaching and detaching take no time. A volume is detached from a node as soon as no
pod on that node uses it.
"""

from collections.abc import Callable, Mapping

from kschedx.model.api.pod import Pod
from kschedx.model.cluster.storage.attachments import (
    AttachedElsewhere,
    VolumeAttachmentState,
    attached_elsewhere,
    single_node_volumes_of,
)
from kschedx.model.snapshot.snapshot import Snapshot


class Attachments:
    """Volumes that can be attached to only one node at a time, and the pods that use them."""

    def __init__(self, initial: Mapping[str, VolumeAttachmentState]) -> None:
        """`initial` has the attachments at the start, by volume name. It is never modified."""
        self._initial = initial
        self._attached = dict(initial)

    def _writable_attachment(self, volume: str) -> VolumeAttachmentState | None:
        """Return a modifiable record of where a volume is attached; None if it is not attached.

        A record that is shared with other simulations is copied first.
        """
        attachment = self._attached.get(volume)
        if attachment is not None and attachment is self._initial.get(volume):
            users = {node: dict(pods) for node, pods in attachment.users.items()}
            attachment = self._attached[volume] = VolumeAttachmentState(attachment.node, users)
        return attachment

    def attach(self, pod: Pod, snapshot: Snapshot) -> tuple[AttachedElsewhere, ...]:
        """Attach a pod's volumes to its node.

        Returns the volumes that cannot be attached yet because another node still holds them.
        """
        node = pod.spec.node_name
        for disk in single_node_volumes_of(pod, snapshot):
            attachment = self._writable_attachment(disk.volume)
            if attachment is None:
                attachment = self._attached[disk.volume] = VolumeAttachmentState(node, {})
            attachment.users.setdefault(node, {})[pod.key] = None
        return self.attached_elsewhere(pod, snapshot)

    def attached_elsewhere(self, pod: Pod, snapshot: Snapshot) -> tuple[AttachedElsewhere, ...]:
        """Return the pod's volumes that are attached to another node and so block its start."""
        return tuple(attached_elsewhere(pod, snapshot, self._attached))

    def detach(self, pod: Pod, snapshot: Snapshot, choose: Callable[[int], int]) -> tuple[str, ...]:
        """Release a pod's volumes, and return the keys of the waiting pods that now get a volume.

        If several nodes wait for the same volume, `choose` gets their number, and returns the index
        of the node that gets the volume.
        """
        unblocked_pods: dict[str, None] = {}
        for disk in single_node_volumes_of(pod, snapshot):
            if (attachment := self._writable_attachment(disk.volume)) is None:
                continue
            users_on_node = attachment.users.get(pod.spec.node_name, {})
            users_on_node.pop(pod.key, None)
            if users_on_node:
                continue
            attachment.users.pop(pod.spec.node_name, None)
            remaining_nodes = sorted(attachment.users)
            if not remaining_nodes:
                del self._attached[disk.volume]
            elif attachment.node not in attachment.users:
                # The node that held the volume no longer needs it, so a waiting node gets it.
                node = remaining_nodes[
                    choose(len(remaining_nodes)) if len(remaining_nodes) > 1 else 0
                ]
                self._attached[disk.volume] = VolumeAttachmentState(node, attachment.users)
                unblocked_pods |= attachment.users[node]
        return tuple(unblocked_pods)
