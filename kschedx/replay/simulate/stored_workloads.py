"""Puts the workloads of a snapshot into an `ObjectStore`.

A command does that for several snapshots, and under `kschedx shell` so does each further command.
So the last store is used again, if its workloads have changed only in ways that leave its indexes
as they are.

A retired ReplicaSet is left out, unless a pod of it is left. `World.load_history` adds the others
for a Deployment that needs them.
"""

from collections.abc import Iterable, Mapping, Sequence

from kschedx.base.overlay import changed_keys
from kschedx.model.api.meta import Object
from kschedx.model.api.workloads.replicaset import ReplicaSet
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.workloads.ownership import (
    Owner,
    workload_named_by_label,
    workloads_with_name_label,
)
from kschedx.model.snapshot.kinds import WORKLOADS
from kschedx.model.snapshot.retired import without_retired
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.simulate.pod_table import PodTable
from kschedx.replay.simulate.store import ObjectStore

_ByKind = Sequence[Mapping[str, Workload]]

_last_stores: list[tuple[_ByKind, ObjectStore]] = []
"""At most one store, with the workloads that it was made from."""


def store_with_workloads(table: PodTable, snapshot: Snapshot) -> ObjectStore:
    """Return a store with the pods in `table`, and the workloads of `snapshot`."""
    by_kind = [without_retired(snapshot, kind) for kind in WORKLOADS]
    updated = (_updated(store, before, by_kind) for before, store in _last_stores)
    store = next(updated, None) or _new_store(table, snapshot, by_kind)
    store.pods = table
    _last_stores[:] = [(by_kind, store.copy())]
    add_retired_controllers(store, snapshot, table.owners())
    return store


def add_retired_controllers(
    store: ObjectStore, snapshot: Snapshot, owners: Iterable[Owner | None]
) -> None:
    """Add those of these controllers of pods that are retired ReplicaSets."""
    missing = {
        owner
        for owner in owners
        if owner and owner.kind == ReplicaSet.kind_name and owner not in store.workloads
    }
    for _, namespace, name in sorted(missing):
        if (item := snapshot.get(ReplicaSet, f"{namespace}/{name}")) and item.is_retired:
            store.put_workload(item)


def ownership_fields(item: Object) -> object:
    """Return the fields of an object that decide what it owns and what owns it."""
    members = item.direct_pod_owners if isinstance(item, Workload) else ()
    return item.name, item.metadata.owner_references, item.metadata.labels, members


def _new_store(table: PodTable, snapshot: Snapshot, by_kind: _ByKind) -> ObjectStore:
    store = ObjectStore(table)
    labelled = workloads_with_name_label(snapshot)
    for items in by_kind:
        for workload in items.values():
            # Leave out the parts of a larger workload, such as a LeaderWorkerSet's StatefulSets.
            if not labelled or workload_named_by_label(workload, snapshot) is None:
                store.put_workload(workload)
    return store


def _updated(store: ObjectStore, before: _ByKind, after: _ByKind) -> ObjectStore | None:
    """Return the store of `after`, given that of `before`; None if it must be built anew."""
    changes: list[tuple[Workload, Workload]] = []
    for old, new in zip(before, after, strict=True):
        if old is not new and list(old) != list(new):
            return None
        changes += ((old[key], new[key]) for key in changed_keys(old, new))
    if any(ownership_fields(old) != ownership_fields(new) for old, new in changes):
        return None
    store = store.copy()
    for _, workload in changes:
        if Owner.of(workload) in store.workloads:
            store.put_workload(workload)
    return store
