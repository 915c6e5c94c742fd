"""Which program has written the labels and annotations of each domain to a node.

That is all that is kept of a node's managedFields, in one annotation.
"""

from typing import Final

import msgspec

from kschedx.api.lazy_regex import lazy_compile
from kschedx.api.meta import Object, Struct
from kschedx.snapshot.snapshot import Original, with_annotation

NODE_WRITERS: Final = "kschedx.io/written-by"
"""The annotation with entries such as "example.com=example-agent", separated by commas."""
_OWN_MANAGERS: Final = ("kube", "Go-http-client")
_NAME: Final = lazy_compile(r"[a-z0-9][a-z0-9.-]{0,62}")


class _Keys(Struct, frozen=True):
    labels: dict[str, Struct] = msgspec.field(name="f:labels", default_factory=dict)
    annotations: dict[str, Struct] = msgspec.field(name="f:annotations", default_factory=dict)


class _Fields(Struct, frozen=True):
    metadata: _Keys = msgspec.field(name="f:metadata", default_factory=_Keys)


class _Entry(Struct, frozen=True):
    manager: str = ""
    fields_v1: _Fields = _Fields()


class _Metadata(Struct, frozen=True):
    managed_fields: tuple[_Entry, ...] = ()


class _Node(Struct, frozen=True):
    metadata: _Metadata = _Metadata()


def with_writers(node: Object, original: Original | msgspec.Raw) -> Object:
    """Return the node with the annotation NODE_WRITERS, if its original has managedFields."""
    try:
        if isinstance(original, dict):
            whole = msgspec.convert(original, _Node)
        else:
            whole = msgspec.json.decode(original, type=_Node)
    except (msgspec.DecodeError, RecursionError):
        return node
    entries = {
        f"{domain}={entry.manager}"
        for entry in whole.metadata.managed_fields
        if not entry.manager.startswith(_OWN_MANAGERS) and _NAME.fullmatch(entry.manager)
        for key in (*entry.fields_v1.metadata.labels, *entry.fields_v1.metadata.annotations)
        if _NAME.fullmatch(domain := key.removeprefix("f:").rpartition("/")[0])
    }
    return with_annotation(node, NODE_WRITERS, ",".join(sorted(entries))) if entries else node


def writers_of(node: Object) -> list[tuple[str, str]]:
    """Return (domain, field manager) for the node's labels and annotations."""
    entries = node.metadata.annotations.get(NODE_WRITERS, "").split(",")
    return [entry.partition("=")[::2] for entry in entries if entry]
