"""Decodes the objects that an API server sends: a page of a list, or a single object."""

from collections.abc import Callable, Mapping
from functools import cache
from typing import Any, Final

import msgspec

from kschedx.base.record import Record
from kschedx.input.files.sources import Document
from kschedx.model.api.meta import Object
from kschedx.model.api.other_object import OtherObject
from kschedx.model.snapshot.kinds import Kind
from kschedx.model.snapshot.managed_fields import MANAGED_FIELDS_SUMMARIZERS
from kschedx.model.snapshot.other_objects import reduce_to_other_object
from kschedx.model.snapshot.quoted_commands import needs_original
from kschedx.model.snapshot.snapshot import Original, key_of
lazy from kschedx.input.files.builder import SnapshotBuilder
lazy from kschedx.input.files.decode import read_document

_SHORT_BYTES: Final = 1024
"""Size below which a response is first checked for being an empty list."""

Originals = dict[tuple[type[Object], str], Original]
"""Objects with all their fields, as in `Snapshot.original_documents`."""


class ListMeta(msgspec.Struct, frozen=True, rename="camel"):
    """The metadata of a list."""

    continue_: str = msgspec.field(name="continue", default="")
    remaining_item_count: int | None = None
    resource_version: str = ""
    """The moment that the list shows, from which a watch can go on."""


class Page(msgspec.Struct, frozen=True):
    """A list of objects, or a part of it."""

    meta: ListMeta
    objects: Mapping[str, Object] = {}
    """The objects by key."""
    originals: Originals = {}


class _Items[T](msgspec.Struct, frozen=True):
    items: tuple[T, ...]
    metadata: ListMeta = ListMeta()


class _AnyItems(msgspec.Struct, frozen=True):
    """What makes a reply a list. Go writes null for no items."""

    items: tuple[msgspec.Raw, ...] | None
    metadata: ListMeta = ListMeta()


class _WithoutItems(msgspec.Struct, frozen=True):
    metadata: ListMeta = ListMeta()


class PageDecoder(Record):
    """Decodes the objects of one kind. Its methods raise DecodeError for other JSON."""

    kind: Kind
    cluster_name: str
    is_old: bool = False
    """Whether the objects may need conversion from an old API version."""

    def one(self, body: bytes) -> Page:
        """Decode a single object."""
        return self.page(b'{"items":[%s]}' % body)

    def page(self, body: bytes) -> Page:
        kind = self.kind
        if kind.type_or_deferred is OtherObject:  # a custom kind for which kschedx has no type
            plain = items_decoder(dict)(body)
            names = (kind.plural, *kind.short_names)
            others = (
                reduce_to_other_object(kind.api_version, kind.kind, listed, names)
                for listed in plain.items
            )
            return Page(plain.metadata, {key_of(other): other for other in others if other})
        try:
            # Most lists are empty, and the decoder for a kind takes long to build.
            if len(body) < _SHORT_BYTES and not (short := _decode_raw(body)).items:
                return Page(short.metadata)
            needs_conversion = self.is_old and _decode_raw(body).items
            typed = None if needs_conversion else items_decoder(kind.type)(body)
        except msgspec.ValidationError:  # such as null in a list
            typed = None
        return self._read_as_file(body) if typed is None else self._with_originals(typed, body)

    def _with_originals(self, typed: _Items[Object], body: bytes) -> Page:
        kind = self.kind
        items = typed.items
        keys = [kind.key(item.metadata.name, item.metadata.namespace) for item in items]
        summarize = MANAGED_FIELDS_SUMMARIZERS.get(kind.type)
        originals: Originals = {}
        if summarize or kind.is_kept_whole or any(map(needs_original, items)):
            raw_items = _decode_raw(body).items
            if summarize:  # keep the facts that only the raw managedFields have
                items = tuple(map(summarize, items, raw_items, strict=True))
            for key, item, raw in zip(keys, items, raw_items, strict=True):
                if kind.is_kept_whole or needs_original(item):
                    originals[kind.type, key] = bytes(raw)
        return Page(typed.metadata, dict(zip(keys, items, strict=True)), originals)

    def _read_as_file(self, body: bytes) -> Page:
        """Use the reader of files, which is slower, but converts versions and tolerates more."""
        head = msgspec.json.decode(body, type=_AnyItems)
        if not head.items:
            return Page(head.metadata)
        builder = SnapshotBuilder()
        builder.reads_link_ends = True
        read_document(Document(f"{self.cluster_name}: {self.kind.plural}", body), builder)
        snapshot = builder.snapshot()
        return Page(head.metadata, snapshot.all(self.kind.type), dict(snapshot.original_documents))


def decode_meta(body: bytes) -> ListMeta:
    """Return the metadata of a list, whether or not `body` has its items."""
    return msgspec.json.decode(body, type=_WithoutItems).metadata


@cache
def items_decoder(item_type: Any) -> Callable[[bytes], _Items[Object]]:
    """Return a function that decodes a list into items of this type, with nothing added."""
    return msgspec.json.Decoder(_Items[item_type]).decode


_decode_raw: Final = msgspec.json.Decoder(_Items[msgspec.Raw]).decode
