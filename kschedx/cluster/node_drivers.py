"""The CSINode and ResourceSlices that drivers publish for a new node."""

from __future__ import annotations

from collections.abc import Iterator

from kschedx.api.change import replaced
from kschedx.api.devices import ResourceSlice
from kschedx.api.storage import CSINode
from kschedx.snapshot.snapshot import Snapshot


def drivers_objects(name: str, like: str, snapshot: Snapshot) -> Iterator[CSINode | ResourceSlice]:
    """Yield copies of the CSINode and ResourceSlices of node `like` for the new node `name`.

    Node `like` may already be removed. Nothing is yielded if both names are equal.
    """
    if name == like:
        return
    volumes = snapshot.get(CSINode, like)
    if volumes is not None:
        yield replaced(volumes, metadata=replaced(volumes.metadata, name=name, uid=""))
    for item in snapshot.all(ResourceSlice).values():
        if item.spec.node_name == like:
            pool = replaced(item.spec.pool, name=f"{item.spec.pool.name}-{name}")
            spec = replaced(item.spec, node_name=name, pool=pool)
            metadata = replaced(item.metadata, name=f"{item.name}-{name}", uid="")
            yield replaced(item, metadata=metadata, spec=spec)
