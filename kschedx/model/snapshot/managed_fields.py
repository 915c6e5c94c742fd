"""Summarizes the `metadata.managedFields` of nodes and LimitRanges in a few facts.

managedFields show who has changed what, and when. That helps to answer why a pod no longer fits,
for example because a node was tainted ten minutes ago. They are too large to keep, so the useful
facts are extracted when an object is read, from its *original*: its JSON with all fields.

For a node, these are which program has written the labels and annotations of each domain, and when
the node was cordoned, tainted or labelled. For a LimitRange, it is the time of its last change.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping
from datetime import datetime, timedelta
from typing import Final

import msgspec

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import replace
from kschedx.model.api.meta import Object, with_facts
from kschedx.model.api.node import Node
from kschedx.model.api.policy import LimitRange
from kschedx.model.api.saved_facts import ManagerWrite
from kschedx.model.api.struct import Struct
from kschedx.model.snapshot.snapshot import Original

_SCHEDULING_FIELDS: Final = ("spec.unschedulable", "spec.taints")
"""The fields of a node's spec that affect scheduling."""
_JOINING_PERIOD: Final = timedelta(seconds=20)
"""Within this time of its creation, a node gets its first labels and taints."""
_TIME: Final = lazy_compile(r"[\d-]{10}T[\d:.]{8,18}Z")
_GENERIC_MANAGERS: Final = ("kube", "Go-http-client")
"""Prefixes of the field managers that identify no add-on: Kubernetes' own, and Go's default."""
_PLAIN_NAME: Final = lazy_compile(r"[a-z0-9][a-z0-9.-]{0,62}")
"""Pattern of a plain name. A manager or a domain with any other text is not kept."""


# The following structs declare the few fields that are decoded from an original.


class _OwnedMetadata(Struct, frozen=True):
    labels: dict[str, Struct] = msgspec.field(name="f:labels", default_factory=dict)
    annotations: dict[str, Struct] = msgspec.field(name="f:annotations", default_factory=dict)


class _OwnedFields(Struct, frozen=True):
    metadata: _OwnedMetadata = msgspec.field(name="f:metadata", default_factory=_OwnedMetadata)
    spec: dict[str, Struct] = msgspec.field(name="f:spec", default_factory=dict)


class _Entry(Struct, frozen=True):
    """One item of `metadata.managedFields`."""

    manager: str = ""
    time: str | None = None
    fields_v1: _OwnedFields = _OwnedFields()

    def paths(self) -> Iterator[str]:
        """Yield the labels, annotations and top-level spec fields that the manager owns."""
        metadata = self.fields_v1.metadata
        keys_by_parent = {
            "spec": self.fields_v1.spec,
            "metadata.labels": metadata.labels,
            "metadata.annotations": metadata.annotations,
        }
        for parent, keys in keys_by_parent.items():
            # The key "." stands for the parent itself.
            yield from (f"{parent}.{key.removeprefix('f:')}" for key in keys if key != ".")


class _Metadata(Struct, frozen=True):
    managed_fields: tuple[_Entry, ...] = ()


class _Taint(Struct, frozen=True):
    key: str = ""
    time_added: str | None = None


class _Spec(Struct, frozen=True):
    taints: tuple[_Taint, ...] = ()


class _DecodedObject(Struct, frozen=True):
    metadata: _Metadata = _Metadata()
    spec: _Spec = _Spec()


def _decode_original(original: Original | msgspec.Raw) -> _DecodedObject:
    """Decode the managedFields and the taints of an original; both are empty if it is invalid."""
    try:
        if isinstance(original, dict):
            return msgspec.convert(original, _DecodedObject)
        return msgspec.json.decode(original, type=_DecodedObject)
    except msgspec.DecodeError, RecursionError:
        return _DecodedObject()


def _writes_of_entries(entries: Iterable[_Entry]) -> Iterator[ManagerWrite]:
    """Yield a write for each entry that has a valid time and owns some fields."""
    for entry in entries:
        if not entry.time or not _TIME.fullmatch(entry.time):
            continue
        if paths := tuple(entry.paths()):
            manager = entry.manager if _PLAIN_NAME.fullmatch(entry.manager) else ""
            yield ManagerWrite(manager, entry.time, paths)


def writes_in(original: Original | None) -> list[ManagerWrite]:
    """Return the dated writes of an object's spec, labels and annotations, from its original."""
    if not original:
        return []
    return list(_writes_of_entries(_decode_original(original).metadata.managed_fields))


def added_taint_field(key: str) -> str:
    """Return the entry in `ManagerWrite.fields` which means that a node got the taint `key`.

    The time of such a write is the taint's `timeAdded`.
    """
    return f"spec.taints[{key}]"


def _with_last_write(item: Object, original: Original | msgspec.Raw) -> Object:
    """Return the object with the time of its last change, if its managedFields have one."""
    entries = _decode_original(original).metadata.managed_fields
    time = max((entry.time or "" for entry in entries), default="")
    return with_facts(item, written_at=time) if time else item


def _with_writers(node: Object, original: Original | msgspec.Raw) -> Object:
    """Return the node with its later writes, and the managers that write its labels."""
    decoded = _decode_original(original)
    if writes := tuple(_writes_since_joining(node, decoded)):
        node = with_facts(node, later_writes=writes)
    writers: set[tuple[str, str]] = set()
    for entry in decoded.metadata.managed_fields:
        if entry.manager.startswith(_GENERIC_MANAGERS) or not _PLAIN_NAME.fullmatch(entry.manager):
            continue
        for key in (*entry.fields_v1.metadata.labels, *entry.fields_v1.metadata.annotations):
            domain = key.removeprefix("f:").rpartition("/")[0]
            if _PLAIN_NAME.fullmatch(domain):
                writers.add((domain, entry.manager))
    return with_facts(node, writers=tuple(sorted(writers, key="=".join))) if writers else node


def _writes_since_joining(node: Object, decoded: _DecodedObject) -> Iterator[ManagerWrite]:
    """Yield the writes of a node's labels, taints or cordon since it has joined the cluster."""
    entries = (entry for entry in decoded.metadata.managed_fields if entry.manager != "kubelet")
    added_taints = (
        ManagerWrite("", taint.time_added, (added_taint_field(taint.key),))
        for taint in decoded.spec.taints
        if taint.time_added and _TIME.fullmatch(taint.time_added)
    )
    for write in (*_writes_of_entries(entries), *added_taints):
        if not _is_after_joining(write.time, node):
            continue
        labels = {f"metadata.labels.{key}" for key in node.labels}
        fields = [
            path for path in write.fields if path in labels or path.startswith(_SCHEDULING_FIELDS)
        ]
        if not fields:
            continue
        if len(fields) < len(write.fields):
            # "" stands for the manager's other fields. The time may be that of a write to them.
            fields.append("")
        yield replace(write, fields=tuple(fields))


def _is_after_joining(time: str, node: Object) -> bool:
    try:
        created = datetime.fromisoformat(node.metadata.creation_timestamp or "")
        return datetime.fromisoformat(time) - created > _JOINING_PERIOD
    except ValueError, TypeError:
        return False


MANAGED_FIELDS_SUMMARIZERS: Final[
    Mapping[type[Object], Callable[[Object, Original | msgspec.Raw], Object]]
] = frozendict() | {
    Node: _with_writers,
    LimitRange: _with_last_write,
}
"""For each kind, the function that takes an object and its original, and sets the facts."""
