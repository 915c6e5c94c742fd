"""Follows what a change does to Ingresses, NetworkPolicies and the other kinds at ends of links.

No pod needs these objects in order to start, so the simulated API server treats them like any
other untracked kind. Afterwards, their typed forms are brought up to date in the snapshot. The
links can then be compared in the cluster before and after the change.
"""

import copy
from collections.abc import Iterable, Iterator, Mapping
from typing import Any

from kschedx.input.files.link_ends import as_link_end
from kschedx.model.api.meta import Object
from kschedx.model.api.schema import Value
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.snapshot.kinds import LINK_END_BY_NAME
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.apiserver.server import Server
from kschedx.replay.apiserver.write import Deleted, Refused, Write

LinkEndChanges = Mapping[ObjectName, Object | None]
"""The new typed form of each changed object; None if it is deleted, or no longer known."""


def typed_link_end(name: ObjectName, document: Any) -> Object | None:
    """Return the typed form of the object `name`; None if the document is empty or malformed."""
    if not document or not isinstance(document, dict):
        return None
    return as_link_end(LINK_END_BY_NAME[name.kind], document, name.namespace)


def document_of_link_end(item: Object, server: Server) -> Value:
    """Return a copy of an object of `LINK_ENDS` as plain values, with all fields that are known."""
    whole = server.known.version_of_untyped(ObjectName.of(item)).document
    return copy.deepcopy(whole) or server.known.snapshot_version_of(item).document


def changes_by_writes(writes: Iterable[Write]) -> Iterator[tuple[ObjectName, Object | None]]:
    """Yield what the accepted writes and deletions among `writes` make of ends of links."""
    for write in writes:
        if write.name.kind in LINK_END_BY_NAME and not isinstance(write, Refused):
            document = None if isinstance(write, Deleted) else write.after.document
            yield write.name, typed_link_end(write.name, document)


def with_link_ends(cluster: Snapshot, changes: LinkEndChanges) -> Snapshot:
    """Return the cluster with these changes."""
    for name, item in changes.items():
        kind = LINK_END_BY_NAME[name.kind]
        key = kind.key(name.name, name.namespace)
        if item is None and cluster.get(kind.type, key) is not None:
            cluster = cluster.without_object(kind.type, key)
    written = [item for item in changes.values() if item is not None]
    return cluster.with_objects(written) if written else cluster
