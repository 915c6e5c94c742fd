"""Collects the *originals* of objects while a cluster is read: their JSON with all fields.

kschedx's typed objects have only the fields that scheduling reads. To compare a stored object with
a manifest, or to see what a rollout changes, kschedx needs the other fields too.
"""

from typing import Any

from kschedx.model.api.meta import Object
from kschedx.model.api.workloads.revision import Revision
from kschedx.model.snapshot.snapshot import Original

_ObjectKey = tuple[type[Object], str]
"""The type of an object, and its "namespace/name" or "name"."""
_RevisionOrder = tuple[int, str]
"""The length and the text of a revision number. Such pairs sort like the numbers."""


class KeptOriginals:
    """The originals of the objects read so far.

    A Deployment keeps up to ten old ReplicaSets by default. Of a workload's ReplicaSets without
    pods, only the original of the newest is kept.
    """

    def __init__(self) -> None:
        self.by_key: dict[_ObjectKey, Original] = {}
        """The originals, by the type and the key of their object."""
        self._newest_idle_by_owner: dict[object, tuple[_RevisionOrder, _ObjectKey]] = {}
        """For each workload, its newest ReplicaSet without pods so far."""

    def add(self, place: _ObjectKey, item: Object, original: Any) -> None:
        """Keep `original`, the raw JSON or dict of `item`, under the key `place`."""
        is_idle_replica_set = isinstance(item, Revision) and item.owns_pods and not item.replicas
        if is_idle_replica_set:
            revision = item.metadata.annotations.get("deployment.kubernetes.io/revision", "")
            order = (len(revision), revision)
            owner = (item.namespace, item.metadata.controller)
            previous = self._newest_idle_by_owner.get(owner)
            if previous is not None:
                previous_order, previous_place = previous
                if previous_order > order:
                    return
                self.by_key.pop(previous_place, None)
            self._newest_idle_by_owner[owner] = order, place
        self.by_key[place] = original if isinstance(original, dict) else bytes(original)
