"""The little that is kept of the managedFields of nodes and LimitRanges, each in one annotation.

Of a node, that is which program has written the labels and annotations of each domain. Of a
LimitRange, it is the time of its last change.
"""

from collections.abc import Callable, Mapping
from typing import Final

import msgspec

from kschedx.base.lazy_regex import lazy_compile
from kschedx.model.api.meta import Object, Struct
from kschedx.model.api.node import Node
from kschedx.model.api.policy import LimitRange
from kschedx.model.snapshot.snapshot import Original, with_annotation

NODE_WRITERS: Final = "kschedx.io/written-by"
"""The annotation with entries such as "example.com=example-agent", separated by commas."""
WRITTEN_AT: Final = "kschedx.io/written-at"
_OWN_MANAGERS: Final = ("kube", "Go-http-client")
_NAME: Final = lazy_compile(r"[a-z0-9][a-z0-9.-]{0,62}")


class _Keys(Struct, frozen=True):
    labels: dict[str, Struct] = msgspec.field(name="f:labels", default_factory=dict)
    annotations: dict[str, Struct] = msgspec.field(name="f:annotations", default_factory=dict)


class _Fields(Struct, frozen=True):
    metadata: _Keys = msgspec.field(name="f:metadata", default_factory=_Keys)


class _Entry(Struct, frozen=True):
    manager: str = ""
    time: str | None = None
    fields_v1: _Fields = _Fields()


class _Metadata(Struct, frozen=True):
    managed_fields: tuple[_Entry, ...] = ()


class _Whole(Struct, frozen=True):
    metadata: _Metadata = _Metadata()


def _entries(original: Original | msgspec.Raw) -> tuple[_Entry, ...]:
    try:
        if isinstance(original, dict):
            return msgspec.convert(original, _Whole).metadata.managed_fields
        return msgspec.json.decode(original, type=_Whole).metadata.managed_fields
    except (msgspec.DecodeError, RecursionError):
        return ()


def _with_last_write(item: Object, original: Original | msgspec.Raw) -> Object:
    time = max((entry.time or "" for entry in _entries(original)), default="")
    return with_annotation(item, WRITTEN_AT, time) if time else item


def _with_writers(node: Object, original: Original | msgspec.Raw) -> Object:
    entries = {
        f"{domain}={entry.manager}"
        for entry in _entries(original)
        if not entry.manager.startswith(_OWN_MANAGERS) and _NAME.fullmatch(entry.manager)
        for key in (*entry.fields_v1.metadata.labels, *entry.fields_v1.metadata.annotations)
        if _NAME.fullmatch(domain := key.removeprefix("f:").rpartition("/")[0])
    }
    return with_annotation(node, NODE_WRITERS, ",".join(sorted(entries))) if entries else node


SUMMARIES: Final[Mapping[type[Object], Callable[[Object, Original | msgspec.Raw], Object]]] = {
    Node: _with_writers,
    LimitRange: _with_last_write,
}
"""For each kind, the function that annotates an object with the facts in its original."""


def writers_of(node: Object) -> list[tuple[str, str]]:
    """Return (domain, field manager) for the node's labels and annotations."""
    entries = node.metadata.annotations.get(NODE_WRITERS, "").split(",")
    return [entry.partition("=")[::2] for entry in entries if entry]
