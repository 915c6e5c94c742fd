"""Attachments: where volumes are attached during a simulation, and which pods wait for them.

Upstream: pkg/controller/volume/attachdetach/reconciler/reconciler.go (v1.35.4).
Differences: attaching and detaching take no time. A volume leaves its node with the last pod there.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping

from kschedx.api.pod import Pod
from kschedx.cluster.attachments import Attached, AttachedElsewhere, attached_elsewhere, disks_of
from kschedx.snapshot.snapshot import Snapshot


class Attachments:
    """Volumes that can be attached to only one node at a time, and the pods that use them."""

    def __init__(self, first: Mapping[str, Attached]) -> None:
        self._first = first
        self._attached = dict(first)

    def _own(self, volume: str) -> Attached | None:
        """Return a volume's attachment for modification, copying it first if it is shared."""
        found = self._attached.get(volume)
        if found is not None and found is self._first.get(volume):
            users = {node: dict(pods) for node, pods in found.users.items()}
            found = self._attached[volume] = Attached(found.node, users)
        return found

    def attach(self, pod: Pod, snapshot: Snapshot) -> tuple[AttachedElsewhere, ...]:
        """Attach a pod's volumes to its node, and return those that another node still holds."""
        node = pod.spec.node_name
        for disk in disks_of(pod, snapshot):
            found = self._own(disk.volume)
            if found is None:
                found = self._attached[disk.volume] = Attached(node, {})
            found.users.setdefault(node, {})[pod.key] = None
        return self.elsewhere(pod, snapshot)

    def elsewhere(self, pod: Pod, snapshot: Snapshot) -> tuple[AttachedElsewhere, ...]:
        """Return the pod's volumes that are attached to another node and so block its start."""
        return tuple(attached_elsewhere(pod, snapshot, self._attached))

    def detach(self, pod: Pod, snapshot: Snapshot, choose: Callable[[int], int]) -> tuple[str, ...]:
        """Release a pod's volumes, and return the keys of the pods that get one of them now.

        `choose` picks one of several nodes that wait for a volume.
        """
        served: dict[str, None] = {}
        for disk in disks_of(pod, snapshot):
            found = self._own(disk.volume)
            there = found.users.get(pod.spec.node_name, {}) if found is not None else {}
            there.pop(pod.key, None)
            if found is None or there:
                continue
            found.users.pop(pod.spec.node_name, None)
            waiting = sorted(found.users)
            if not waiting:
                del self._attached[disk.volume]
            elif found.node not in found.users:
                node = waiting[choose(len(waiting)) if len(waiting) > 1 else 0]
                self._attached[disk.volume] = Attached(node, found.users)
                served |= found.users[node]
        return tuple(served)
