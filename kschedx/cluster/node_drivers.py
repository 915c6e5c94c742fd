"""The CSINode and ResourceSlices that drivers publish for a new node."""

from __future__ import annotations

from collections.abc import Iterator

from kschedx.api.devices import ResourceSlice
from kschedx.api.record import replace
from kschedx.api.storage import CSINode
from kschedx.snapshot.snapshot import Snapshot


def drivers_objects(name: str, like: str, snapshot: Snapshot) -> Iterator[CSINode | ResourceSlice]:
    """Yield the CSINode and ResourceSlices for the new node `name`.

    They are copied from those of the node named `like`. That Node object may already be gone from
    the snapshot. Nothing is yielded if `name` equals `like`.
    """
    if name == like:
        return
    volumes = snapshot.get(CSINode, like)
    if volumes is not None:
        yield replace(volumes, metadata=replace(volumes.metadata, name=name, uid=""))
    for item in snapshot.all(ResourceSlice).values():
        if item.spec.node_name == like:
            pool = replace(item.spec.pool, name=f"{item.spec.pool.name}-{name}")
            spec = replace(item.spec, node_name=name, pool=pool)
            metadata = replace(item.metadata, name=f"{item.name}-{name}", uid="")
            yield replace(item, metadata=metadata, spec=spec)
