"""The little that is kept of the managedFields of nodes and LimitRanges, in annotations.

Of a node, that is which program has written the labels and annotations of each domain, and when
it was cordoned, tainted or labelled. Of a LimitRange, it is the time of its last change.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping
from datetime import datetime, timedelta
from typing import Final

import msgspec

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import replace
from kschedx.model.api.meta import Object, Struct
from kschedx.model.api.node import Node
from kschedx.model.api.policy import LimitRange
from kschedx.model.snapshot.snapshot import Original, decode_annotation, with_annotation

NODE_WRITERS: Final = "kschedx.io/written-by"
"""The annotation with entries such as "example.com=example-agent", separated by commas."""
WRITTEN_AT: Final = "kschedx.io/written-at"
LATER_WRITES: Final = "kschedx.io/later-writes"
_OF_NODE_SPEC: Final = ("spec.unschedulable", "spec.taints")
_JOINING: Final = timedelta(seconds=20)
"""Within this time of its creation, a node gets its first labels and taints."""
_TIME: Final = lazy_compile(r"[\d-]{10}T[\d:.]{8,18}Z")
_OWN_MANAGERS: Final = ("kube", "Go-http-client")
_NAME: Final = lazy_compile(r"[a-z0-9][a-z0-9.-]{0,62}")


class ManagerWrite(Struct, frozen=True):
    """The last write of one field manager."""

    manager: str
    time: str
    """The time of its last write of any of its fields."""
    fields: tuple[str, ...] = ()
    """The fields that it owns, such as "spec.taints" or "metadata.labels.pool"."""


class _Keys(Struct, frozen=True):
    labels: dict[str, Struct] = msgspec.field(name="f:labels", default_factory=dict)
    annotations: dict[str, Struct] = msgspec.field(name="f:annotations", default_factory=dict)


class _Fields(Struct, frozen=True):
    metadata: _Keys = msgspec.field(name="f:metadata", default_factory=_Keys)
    spec: dict[str, Struct] = msgspec.field(name="f:spec", default_factory=dict)


class _Entry(Struct, frozen=True):
    manager: str = ""
    time: str | None = None
    fields_v1: _Fields = _Fields()

    def paths(self) -> Iterator[str]:
        metadata = self.fields_v1.metadata
        keys = {
            "spec": self.fields_v1.spec,
            "metadata.labels": metadata.labels,
            "metadata.annotations": metadata.annotations,
        }
        for part, names in keys.items():
            yield from (f"{part}.{name.removeprefix('f:')}" for name in names if name != ".")


class _Metadata(Struct, frozen=True):
    managed_fields: tuple[_Entry, ...] = ()


class _Taint(Struct, frozen=True):
    key: str = ""
    time_added: str | None = None


class _Spec(Struct, frozen=True):
    taints: tuple[_Taint, ...] = ()


class _Whole(Struct, frozen=True):
    metadata: _Metadata = _Metadata()
    spec: _Spec = _Spec()


def _decoded(original: Original | msgspec.Raw) -> _Whole:
    try:
        if isinstance(original, dict):
            return msgspec.convert(original, _Whole)
        return msgspec.json.decode(original, type=_Whole)
    except (msgspec.DecodeError, RecursionError):
        return _Whole()


def _writes(entries: Iterable[_Entry]) -> Iterator[ManagerWrite]:
    for entry in entries:
        if entry.time and _TIME.fullmatch(entry.time) and (paths := tuple(entry.paths())):
            yield ManagerWrite(
                entry.manager if _NAME.fullmatch(entry.manager) else "", entry.time, paths
            )


def writes_in(original: Original | None) -> list[ManagerWrite]:
    """Return the writes of an object's spec, labels and annotations that have a time."""
    return list(_writes(_decoded(original).metadata.managed_fields)) if original else []


def added_taint(key: str) -> str:
    """Return the field of the `ManagerWrite` that stands for the timeAdded of a node's taint."""
    return f"spec.taints[{key}]"


def _with_last_write(item: Object, original: Original | msgspec.Raw) -> Object:
    time = max(
        (entry.time or "" for entry in _decoded(original).metadata.managed_fields), default=""
    )
    return with_annotation(item, WRITTEN_AT, time) if time else item


def _with_writers(node: Object, original: Original | msgspec.Raw) -> Object:
    whole = _decoded(original)
    if writes := tuple(_later_writes(node, whole)):
        node = with_annotation(node, LATER_WRITES, writes)
    entries = {
        f"{domain}={entry.manager}"
        for entry in whole.metadata.managed_fields
        if not entry.manager.startswith(_OWN_MANAGERS) and _NAME.fullmatch(entry.manager)
        for key in (*entry.fields_v1.metadata.labels, *entry.fields_v1.metadata.annotations)
        if _NAME.fullmatch(domain := key.removeprefix("f:").rpartition("/")[0])
    }
    return with_annotation(node, NODE_WRITERS, ",".join(sorted(entries))) if entries else node


def _later_writes(node: Object, whole: _Whole) -> Iterator[ManagerWrite]:
    """Yield the writes since the node has joined. Of its fields, only those of scheduling count."""
    entries = (each for each in whole.metadata.managed_fields if each.manager != "kubelet")
    added = (
        ManagerWrite("", taint.time_added, (added_taint(taint.key),))
        for taint in whole.spec.taints
        if taint.time_added and _TIME.fullmatch(taint.time_added)
    )
    for write in (*_writes(entries), *added):
        if not _is_after_joining(write.time, node):
            continue
        labels = {f"metadata.labels.{key}" for key in node.labels}
        kept = [path for path in write.fields if path in labels or path.startswith(_OF_NODE_SPEC)]
        if kept:
            yield replace(write, fields=(*kept, *([""] if len(kept) < len(write.fields) else [])))


def _is_after_joining(time: str, node: Object) -> bool:
    try:
        created = datetime.fromisoformat(node.metadata.creation_timestamp or "")
        return datetime.fromisoformat(time) - created > _JOINING
    except (ValueError, TypeError):
        return False


def later_writes_of(node: Object) -> tuple[ManagerWrite, ...]:
    """Return the writes of a node since it has joined. An empty field stands for any others."""
    if LATER_WRITES not in node.metadata.annotations:
        return ()
    return decode_annotation(node, LATER_WRITES, tuple[ManagerWrite, ...]) or ()


SUMMARIES: Final[Mapping[type[Object], Callable[[Object, Original | msgspec.Raw], Object]]] = {
    Node: _with_writers,
    LimitRange: _with_last_write,
}
"""For each kind, the function that annotates an object with the facts in its original."""


def writers_of(node: Object) -> list[tuple[str, str]]:
    """Return (domain, field manager) for the node's labels and annotations."""
    entries = node.metadata.annotations.get(NODE_WRITERS, "").split(",")
    return [entry.partition("=")[::2] for entry in entries if entry]
