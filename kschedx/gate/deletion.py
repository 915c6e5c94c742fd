"""The state of a cluster right after objects were deleted in it."""

from __future__ import annotations

from collections.abc import Sequence

from kschedx.api.meta import Object
from kschedx.api.pod import Pod
from kschedx.api.record import replace
from kschedx.api.workloads.replicaset import ReplicaSet
from kschedx.api.workloads.revision import ControllerRevision
from kschedx.cluster.clock import Calendar
from kschedx.cluster.ownership import Owner, owner_of
from kschedx.snapshot.snapshot import Snapshot, key_of


def delete_objects(cluster: Snapshot, items: Sequence[Object]) -> Snapshot:
    """Return the cluster after deleting these objects and the objects that they own.

    Their pods remain as terminating pods. A pod without a controller is removed at once, so that a
    new pod can take its name.
    """
    if not items:
        return cluster
    objects = dict(cluster.objects)
    kinds: set[type[Object]] = {type(item) for item in items}
    for kind in kinds:
        keys = {key_of(item) for item in items if type(item) is kind}
        objects[kind] = {key: item for key, item in cluster.all(kind).items() if key not in keys}
    owners = set(map(Owner.of, items))
    for kind in (ReplicaSet, ControllerRevision):
        of_kind = objects.get(kind, {})
        owned = {key for key, item in of_kind.items() if owner_of(item.metadata) in owners}
        owners |= {Owner.of(of_kind[key]) for key in owned}
        objects[kind] = {key: item for key, item in of_kind.items() if key not in owned}
    now = Calendar.of(cluster).timestamp(0)
    pods: dict[str, Object] = {}
    for key, pod in objects.get(Pod, {}).items():
        assert isinstance(pod, Pod)
        if owner_of(pod.metadata) not in owners:
            pods[key] = pod
        elif pod.spec.node_name and not pod.terminal:
            metadata = replace(pod.metadata, deletion_timestamp=now, finalizers=())
            pods[key] = pod if pod.terminating else replace(pod, metadata=metadata)
    return replace(cluster, objects={**objects, Pod: pods})
