"""Attachments: where volumes are attached during a simulation, and which pods wait for them.

Upstream: pkg/controller/volume/attachdetach/reconciler/reconciler.go (v1.35.4).
Differences: attaching and detaching take no time. A volume is detached from a node as soon as no
pod on that node uses it.
"""

from collections.abc import Callable, Mapping

from kschedx.model.api.pod import Pod
from kschedx.model.cluster.attachments import (
    Attached,
    AttachedElsewhere,
    attached_elsewhere,
    disks_of,
)
from kschedx.model.snapshot.snapshot import Snapshot


class Attachments:
    """Volumes that can be attached to only one node at a time, and the pods that use them."""

    def __init__(self, initial: Mapping[str, Attached]) -> None:
        self._initial = initial
        self._attached = dict(initial)

    def _writable(self, volume: str) -> Attached | None:
        """Return the record of where a volume is attached, so that the caller can modify it.

        A record that is shared with other simulations is copied first.
        """
        attachment = self._attached.get(volume)
        if attachment is not None and attachment is self._initial.get(volume):
            users = {node: dict(pods) for node, pods in attachment.users.items()}
            attachment = self._attached[volume] = Attached(attachment.node, users)
        return attachment

    def attach(self, pod: Pod, snapshot: Snapshot) -> tuple[AttachedElsewhere, ...]:
        """Attach a pod's volumes to its node.

        Returns the volumes that cannot be attached yet because another node still holds them.
        """
        node = pod.spec.node_name
        for disk in disks_of(pod, snapshot):
            attachment = self._writable(disk.volume)
            if attachment is None:
                attachment = self._attached[disk.volume] = Attached(node, {})
            attachment.users.setdefault(node, {})[pod.key] = None
        return self.attached_elsewhere(pod, snapshot)

    def attached_elsewhere(self, pod: Pod, snapshot: Snapshot) -> tuple[AttachedElsewhere, ...]:
        """Return the pod's volumes that are attached to another node and so block its start."""
        return tuple(attached_elsewhere(pod, snapshot, self._attached))

    def detach(self, pod: Pod, snapshot: Snapshot, choose: Callable[[int], int]) -> tuple[str, ...]:
        """Release a pod's volumes, and return the keys of the waiting pods that now get one.

        If several nodes wait for the same volume, `choose` picks the node that gets it.
        """
        served: dict[str, None] = {}
        for disk in disks_of(pod, snapshot):
            if (attachment := self._writable(disk.volume)) is None:
                continue
            users_on_node = attachment.users.get(pod.spec.node_name, {})
            users_on_node.pop(pod.key, None)
            if users_on_node:
                continue
            attachment.users.pop(pod.spec.node_name, None)
            waiting = sorted(attachment.users)
            if not waiting:
                del self._attached[disk.volume]
            elif attachment.node not in attachment.users:
                node = waiting[choose(len(waiting)) if len(waiting) > 1 else 0]
                self._attached[disk.volume] = Attached(node, attachment.users)
                served |= attachment.users[node]
        return tuple(served)
