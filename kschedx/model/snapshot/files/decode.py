"""Decoding of JSON and YAML documents into objects, from single objects or Lists.

The items of a JSON list are decoded straight into their types, which is what makes large files
fast. Everything else is first decoded to plain values.
"""

from __future__ import annotations

import gzip
import json
import math
import re
import stat
import sys
import zlib
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from functools import cache, partial
from itertools import chain, repeat
from pathlib import Path
from types import MappingProxyType
from typing import Any, Final, Literal

import msgspec

from kschedx.base.errors import KschedxError
from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import replace
from kschedx.model.api.meta import Object
from kschedx.model.snapshot.files.archives import GZIP_MAGIC
from kschedx.model.snapshot.files.builder import SnapshotBuilder
from kschedx.model.snapshot.files.cluster_info import (
    ABOVE_DUMP,
    after_logs,
    mark_namespaces,
    refuse_old_dump,
)
from kschedx.model.snapshot.files.convert import LongNumber, as_kubectl_reads, was_stored
from kschedx.model.snapshot.files.fences import fenced_data
from kschedx.model.snapshot.files.limits import BYTES_PER_VALUE, DEFAULT_MAX_BYTES
from kschedx.model.snapshot.files.mistakes import MISTAKES
from kschedx.model.snapshot.files.old_versions import is_old
from kschedx.model.snapshot.files.parts import PART_BYTES, NotInPartsError, Parts
from kschedx.model.snapshot.files.sources import EXAMPLE, STDIN, Document
from kschedx.model.snapshot.kinds import Kind, kind_of
from kschedx.model.snapshot.snapshot import Source

MAX_NESTED_LISTS: Final = 5
_LIST: Final = "List"
_ITEM_HEAD: Final = lazy_compile(
    rb'\s*\{\s*"apiVersion"\s*:\s*"([^"\\]*)"\s*,\s*"kind"\s*:\s*"([^"\\]*)"\s*,'
)
"""Pattern for the start of a JSON List item: its `apiVersion`, followed by its `kind`.

Both kubectl and kschedx write items in this order.
"""
_ROW_OF_TOP: Final = lazy_compile(r" \d{1,9}m +\d{1,9}Mi\b")
_MAX_DIGITS: Final = 300
_MAX_UNCLOSED: Final = 10_000
_LONG_LIST_BYTES: Final = PART_BYTES
"""A larger JSON List is read in parts, without the line numbers of its objects."""
_LONG_YAML_BYTES: Final = 256 << 10
_OTHER_LIST: Final = lazy_compile(rb'"kind"\s*:\s*"(?!List")')
_POD_TABLE: Final = b'"PodTable"'
"""Bytes to search for to detect a PodTable, the compact format for large snapshots.

A file with a PodTable cannot be streamed item by item, because the table is one huge item.
"""
_BETWEEN_ITEMS: Final = lazy_compile(rb"[\s,]*")
_ERROR_PLACE: Final = lazy_compile(r"(.*?)(?: - at `.*`)?(?: \(byte (\d+)\))?", re.DOTALL)


def read_document(document: Document, builder: SnapshotBuilder) -> None:
    """Add a document's objects to the builder, detecting JSON or YAML from the content.

    Raises KschedxError with the location of anything that cannot be read.
    """
    for entry in document.listed:
        builder.mark_listed(entry.kind, entry.namespace)
    builder.annotate(None)
    start = document.content[:64].lstrip()[:2] or document.content.strip()[:2]
    if not start:
        if not document.discovered:
            raise KschedxError(
                "empty-file", f"{document.name}: empty", hint="did the command that wrote it fail?"
            )
    elif start[:1] in (b"{", b"[") and start != b"{{":
        _read_braced(document, builder)
    elif above := ABOVE_DUMP.match(document.content):
        content = b"\n" * above[0].count(b"\n") + document.content[above.end() :]
        _read_braced(replace(document, content=content), builder)
    elif not document.discovered and (data := fenced_data(document.content)) != document.content:
        read_document(replace(document, content=data), builder)
    else:
        _read_yaml(document, builder)


def _read_braced(document: Document, builder: SnapshotBuilder) -> None:
    """Read a document that starts with { or [, which is JSON or flow-style YAML."""
    content = document.content
    blocks = (content[at : at + PART_BYTES] for at in range(0, len(content), PART_BYTES))
    if _read_in_parts(document, blocks, builder):
        return
    try:
        _read_json(document, builder)
    except msgspec.DecodeError as error:
        if "trailing characters" in str(error) and _read_several(document, builder):
            return
        if _count_unclosed(content) > _MAX_UNCLOSED:  # Python 3.14 has no fixed limit of its own
            raise _too_deep(document) from error
        if not document.name.lower().removesuffix(".gz").endswith((".yaml", ".yml")):
            raise _not_json(document, error) from error
        _read_yaml(document, builder)
    except RecursionError as error:
        raise _too_deep(document) from error


def _count_unclosed(content: bytes) -> int:
    return sum(map(content.count, (b"{", b"["))) - sum(map(content.count, (b"}", b"]")))


def _too_deep(document: Document) -> KschedxError:
    return KschedxError("nested-too-deep", f"{document.name}: nested too deep")


class _JsonList(msgspec.Struct, rename="camel"):
    """A JSON List whose items are not decoded yet."""

    items: list[msgspec.Raw]
    api_version: str | None = None
    kind: str | None = None
    metadata: Any = None


@cache
def _decoder(cls: type[Object]) -> Callable[[msgspec.Raw], Object]:
    return msgspec.json.Decoder(cls).decode


_raw_items: Final = msgspec.json.Decoder(list[msgspec.Raw]).decode


@cache
def _uniform_list_decoder(
    cls: type[Object], version: str, name: str
) -> Callable[[memoryview], list[Object]]:
    """Return a decoder for a JSON list that fails unless all items have this version and kind."""
    stated = msgspec.defstruct(
        cls.__name__,
        [("api_version", Literal[version]), ("kind", Literal[name])],
        bases=(cls,),
        kw_only=True,
        frozen=True,
    )
    decode = msgspec.json.Decoder(list[stated]).decode  # type: ignore[valid-type]
    return lambda part: msgspec.convert(decode(part), list[cls], from_attributes=True)  # type: ignore[valid-type]


def _read_json(document: Document, builder: SnapshotBuilder) -> None:
    """Add the objects of a JSON document to the builder. Raises DecodeError if it is not JSON."""
    content = document.content
    outer = _json_list(content)
    if outer is None:
        start = content[: -len(content.lstrip())]
        source = Source(document.name, start.count(b"\n") + 1, len(start) - start.rfind(b"\n"))
        _Values(document, builder, source).read(_plain(content))
        return
    builder.annotate(outer.metadata)
    item_kind = (outer.kind or "").removesuffix(_LIST)
    implied = (outer.api_version or "", item_kind) if item_kind else _type_from_path(document)
    typed = _item_decoder(implied)
    for raw, source in zip(outer.items, _sources(document, outer.items), strict=False):
        found = typed(raw)
        if found is not None:
            builder.add(*found, source, raw)
        elif not builder.add_table(*_item_type(raw), raw, source):
            _Values(document, builder, source).read_items([_plain(raw)], *implied)


def _item_type(text: msgspec.Raw | memoryview, at: int = 0) -> tuple[str, str]:
    """Return the apiVersion and kind at the start of a JSON item, or empty strings."""
    head = _ITEM_HEAD.match(text, at)
    if head is None:
        return "", ""
    return head[1].decode(errors="replace"), head[2].decode(errors="replace")


def _is_read_twice(kind: Kind) -> bool:
    """Return whether the JSON of an object is read again, for fields that its type lacks."""
    return kind.is_kept_whole or kind.name == "Node"


def _item_decoder(implied: tuple[str, str]) -> Callable[[msgspec.Raw], tuple[Kind, Object] | None]:
    """Return a function that decodes one JSON List item directly into its API type.

    `implied` is the (apiVersion, kind) for items that do not begin with their own. The function
    returns None if the item needs the slower, lenient conversion.
    """

    @cache
    def known_kind(version: bytes, name: bytes) -> Kind | None:
        """Return the Kind, or None if it is unknown or its API version needs conversion."""
        api_version = version.decode(errors="replace")
        known = kind_of(api_version, name.decode(errors="replace"))
        return None if is_old(api_version) else known

    implied_names = implied[0].encode(), implied[1].encode()

    def decode_typed(raw: msgspec.Raw) -> tuple[Kind, Object] | None:
        head = _ITEM_HEAD.match(raw)
        kind = known_kind(*(implied_names if head is None else head.groups()))
        if kind is None:
            return None
        try:
            if _is_read_twice(kind):
                str(raw, "utf-8")
            return kind, _decoder(kind.type)(raw)
        except (msgspec.DecodeError, UnicodeDecodeError):
            return None  # a null, for example: plain values are read tolerantly

    return decode_typed


def read_long_file(path: str, max_bytes: int, builder: SnapshotBuilder) -> bool:
    """Stream a large JSON List from a file into the builder. The file may be gzipped.

    Return False, with nothing added, if the file is not such a List or cannot be streamed.
    """
    if path == STDIN or path.startswith(EXAMPLE):
        return False
    try:
        if not stat.S_ISREG(Path(path).stat().st_mode):  # a pipe can be read only once
            return False
        with Path(path).open("rb") as file:
            packed = file.read(len(GZIP_MAGIC)) == GZIP_MAGIC
            file.seek(0)
            stream = gzip.GzipFile(fileobj=file) if packed else file
            blocks = _limit_size(max_bytes, iter(partial(stream.read, PART_BYTES), b""))
            return _read_in_parts(Document(path, b""), blocks, builder, max_bytes)
    except (OSError, EOFError, zlib.error, ValueError, NotInPartsError):
        return False


def _limit_size(max_bytes: int, blocks: Iterable[bytes]) -> Iterator[bytes]:
    for block in blocks:
        max_bytes -= len(block)
        if max_bytes < 0:
            raise NotInPartsError
        yield block


def _read_in_parts(
    document: Document,
    blocks: Iterator[bytes],
    builder: SnapshotBuilder,
    max_bytes: int = DEFAULT_MAX_BYTES,
) -> bool:
    """Read a large JSON List in parts, and add its objects to the builder.

    Return False if the List must be read in one piece instead. No object has then been added,
    unless the text is not valid UTF-8. In that case, reading it in one piece fails too.
    """
    first = next(blocks, b"")
    if len(first) < _LONG_LIST_BYTES or _POD_TABLE in first:
        return False
    found: list[_ListItem] = []
    max_blocks = sys.getallocatedblocks() + 2 * max_bytes // BYTES_PER_VALUE
    implied = _type_from_path(document)
    parts = Parts(chain((first,), blocks), _part_decoder(implied))
    try:
        for part in parts:
            found += part
            if _OTHER_LIST.search(parts.start) or sys.getallocatedblocks() > max_blocks:
                return False
        outer = _json_list(parts.outer)
    except (NotInPartsError, msgspec.DecodeError, RecursionError):
        return False
    if outer is None or outer.items or outer.kind != _LIST:
        return False
    builder.annotate(outer.metadata)
    source = Source(document.name)
    for item in found:
        if not isinstance(item, bytes):
            builder.add(item[0], item[1], source, item[2])
            continue
        try:
            value = _plain(item)
        except (msgspec.DecodeError, RecursionError):
            return False
        _Values(document, builder, source).read_items([value], *implied)
    return True


_ListItem = tuple[Kind, Object, bytes] | bytes
"""One item of a JSON List, decoded or not.

A decoded item is a tuple (kind, object, raw JSON). Its raw JSON is empty unless the builder reads
more of it. An item that is not decoded is just its raw JSON.
"""


def _part_decoder(implied: tuple[str, str]) -> Callable[[memoryview], Iterable[_ListItem]]:
    typed = _item_decoder(implied)

    def decode(part: memoryview) -> Iterable[_ListItem]:
        version, name = _item_type(part, 1)
        kind = kind_of(version, name)
        is_plain = name == "Node" and re.search(b"managedFields", part) is None
        if kind is not None and (is_plain or not _is_read_twice(kind)) and not is_old(version):
            with suppress(msgspec.ValidationError):  # items of several kinds, or a null
                objects = _uniform_list_decoder(kind.type, version, name)(part)
                return zip(repeat(kind), objects, repeat(b""))
        return map(with_text, _raw_items(part))

    def with_text(raw: msgspec.Raw) -> _ListItem:
        found = typed(raw)
        if found is None:
            return bytes(raw)
        return (*found, bytes(raw) if _is_read_twice(found[0]) else b"")

    return decode


def _plain(content: bytes | msgspec.Raw) -> Any:
    """Decode JSON to plain values. Raises DecodeError if it is not JSON."""
    try:
        return msgspec.json.decode(content)
    except msgspec.DecodeError as error:
        if "out of range" not in str(error):
            raise
    try:
        return json.loads(bytes(content).decode(), parse_int=_number, parse_float=_number)
    except ValueError as error:
        raise msgspec.DecodeError(str(error)) from error


def _number(text: str) -> int | float | LongNumber:
    """Parse a JSON number of any size, returning a LongNumber if it is too long or too large."""
    if len(text) > _MAX_DIGITS:
        return LongNumber(text)
    value = int(text) if text.lstrip("-").isdecimal() else float(text)
    return value if abs(value) != math.inf else LongNumber(text)


def _read_several(document: Document, builder: SnapshotBuilder) -> bool:
    """Read concatenated JSON documents, skipping logs from `kubectl cluster-info dump`.

    Adds nothing and returns False if the content has any other format.
    """
    decoder = json.JSONDecoder(parse_int=_number, parse_float=_number)
    values: list[tuple[Any, Source]] = []
    line = 1
    counted = 0
    at = 0
    try:
        text = document.content.decode(errors="surrogateescape")  # logs need not be UTF-8
        while (at := after_logs(text, at)) < len(text):
            line += text.count("\n", counted, at)
            counted = at
            if text.startswith("==== START logs for ", at):
                builder.mark_cut_off(Source(document.name), "its last log has no end")
                break
            value, at = decoder.raw_decode(text, at)
            text[counted:at].encode()  # but the objects must be
            values.append((value, Source(document.name, line, 1)))
    except ValueError:
        return False
    for value, source in values:
        _Values(document, builder, source).read(value)
    mark_namespaces([value for value, _ in values], builder)
    return True


def _type_from_path(document: Document) -> tuple[str, str]:
    """Return the apiVersion and kind that the file's path in a support bundle implies.

    They are the defaults for the objects in the file. Both are "" if the path implies none.
    """
    place = document.place
    return ("", "") if place is None else (place.kind.api_version, place.kind.kind)


def _json_list(content: bytes) -> _JsonList | None:
    """Decode the document's top-level list, or return None if it is a single object."""
    try:
        if content.lstrip().startswith(b"["):
            return _JsonList(msgspec.json.decode(content, type=list[msgspec.Raw]))
        outer = msgspec.json.decode(content, type=_JsonList)
    except msgspec.ValidationError:
        return None
    return outer if not outer.kind or outer.kind.endswith(_LIST) else None


def _sources(document: Document, items: Sequence[msgspec.Raw]) -> Iterator[Source]:
    """Yield the position of each item of a JSON list.

    For speed, positions in large files have no line number.
    """
    content = document.content
    if len(content) > _LONG_LIST_BYTES:
        yield from repeat(Source(document.name))
    line = 1
    counted = 0
    line_start = 0
    at = content.find(items[0]) if items else 0
    for item in items:
        newline = content.rfind(b"\n", counted, at)
        if newline >= 0:
            line += content.count(b"\n", counted, at)
            line_start = newline + 1
        yield Source(document.name, line, at - line_start + 1)
        counted = at
        separator = _BETWEEN_ITEMS.match(content, at + len(item))
        at = separator.end() if separator is not None else at


def _not_json(document: Document, error: msgspec.DecodeError) -> KschedxError:
    """Return the error for invalid JSON, with its line and column."""
    content = document.content
    try:
        _json_list(content)
        _plain(content)
    except msgspec.DecodeError as whole:  # counts bytes from the start of the document
        error = whole
    match = _ERROR_PLACE.fullmatch(str(error))
    assert match is not None
    problem = match[1]
    at = int(match[2] or 0)
    hint = None
    if problem == "Input data was truncated":
        problem = "the text ends too early"
        at = len(content)
        hint = "was the command that wrote it interrupted?"
    elif match[2] is None:
        at = _first_not_utf_8(content)
    line = content.count(b"\n", 0, at) + 1
    column = at - content.rfind(b"\n", 0, at)
    problem = problem.removeprefix("JSON is malformed: ")
    place = f"{document.name}, line {line}, column {column}"
    return KschedxError(
        "not-json", f"{place}: not JSON: {problem[0].lower()}{problem[1:]}", hint=hint
    )


def _first_not_utf_8(content: bytes) -> int:
    try:
        content.decode()
    except UnicodeDecodeError as error:
        return error.start
    return 0


def _read_yaml(document: Document, builder: SnapshotBuilder) -> None:
    from kschedx.model.snapshot.files.yaml_dumps import parse_dump
    from kschedx.model.snapshot.files.yaml_values import documents

    is_dump = builder.reads_dumps
    is_long = is_dump and len(document.content) > _LONG_YAML_BYTES
    dump = parse_dump(document.content) if is_long else None
    parts = (
        documents(
            _yaml_text(document), document.name, as_written=is_dump, boolean_words=not is_dump
        )
        if dump is None
        else (dump,)
    )
    for part in parts:
        if part.value is not None:
            source = Source(document.name, part.line, 1)
            _Values(document, builder, source, part.places, from_yaml=True).read(part.value)


def _yaml_text(document: Document) -> str:
    """Return the document's text. Raises KschedxError if it clearly is not YAML."""
    from kschedx.model.snapshot.files.yaml_values import not_rendered

    try:
        text = document.content.decode()
    except UnicodeDecodeError as error:
        line = document.content.count(b"\n", 0, error.start) + 1
        raise KschedxError(
            "not-utf-8",
            f"{document.name}, line {line}: neither JSON nor YAML: not UTF-8 text",
            hint="-f reads the output of kubectl get -o json or -o yaml",
        ) from error
    first_line = text.lstrip().partition("\n")[0].rstrip()
    if first_line.startswith("{{"):
        raise not_rendered(document.name, 1)
    for pattern, code, problem, hint in MISTAKES:
        if pattern.match(first_line):
            raise KschedxError(code, f"{document.name}: {problem}", hint=hint)
    return text


class _Values:
    """Adds objects to a builder from plain values: one object, a list, or nested lists."""

    def __init__(
        self,
        document: Document,
        builder: SnapshotBuilder,
        start: Source,
        places: Mapping[int, tuple[int, int]] = MappingProxyType({}),
        *,
        from_yaml: bool = False,
    ) -> None:
        """Prepare to read values that begin at position `start` in the document.

        `places` maps the id() of a value to its line and column.
        """
        self._discovered = document.discovered
        self._implied = _type_from_path(document)
        self._builder = builder
        self._start = start
        self._places = places
        self._from_yaml = from_yaml
        self._as_written = from_yaml and builder.reads_dumps

    def _source(self, value: Any) -> Source:
        place = self._places.get(id(value))
        return self._start if place is None else Source(self._start.file, *place)

    def read(self, value: Any) -> None:
        """Add the objects of a whole document."""
        if isinstance(value, list):
            self.read_items(value, *self._implied)
        elif isinstance(value, dict):
            if self._implied[1] or not self._discovered:
                refuse_old_dump(value, self._source(value))
            self._read_object(value, *self._implied, 0)
        elif self._discovered:
            self._builder.skip("")
        elif isinstance(value, str) and _ROW_OF_TOP.search(value):
            raise KschedxError(
                "not-an-object",
                f"{self._source(value)}: this looks like kubectl top pods without its heading",
                hint="keep the heading, which says what the columns are: leave out --no-headers",
            )
        else:
            raise KschedxError(
                "not-an-object", f"{self._source(value)}: this is text, not a Kubernetes object"
            )

    def read_items(
        self, items: list[Any], api_version: str = "", kind: str = "", depth: int = 0
    ) -> None:
        """Add the items of a list. `api_version` and `kind` are the defaults for its items."""
        for item in items if depth < MAX_NESTED_LISTS else ():
            if isinstance(item, dict):
                self._read_object(item, api_version if kind else "", kind, depth + 1)
            else:
                self._builder.skip("")

    def _read_object(self, value: dict[str, Any], api_version: str, kind: str, depth: int) -> None:
        stated = _string(value.get("kind"))
        items = value.get("items")
        if isinstance(items, list) and (stated.endswith(_LIST) or not stated):
            self._builder.annotate(value.get("metadata"))
            # kubectl writes the kind after the items, and YAML that ends early is still valid.
            if self._from_yaml and list(value) == ["apiVersion", "items"]:
                self._builder.mark_cut_off(self._start, 'no "kind: List" follows its items')
            if stated not in ("", _LIST):  # such as PodList
                api_version = _string(value.get("apiVersion")) or api_version
                kind = stated.removesuffix(_LIST)
            self.read_items(items, api_version, kind, depth)
            return
        api_version = _string(value.get("apiVersion")) or api_version
        kind = stated or kind
        if self._builder.add_table(api_version, kind, value, self._source(value)):
            return
        known = kind_of(api_version, kind)
        is_foreign = self._discovered and not api_version and "metadata" not in value
        if known is not None and not is_foreign:
            source = self._source(value)
            dumped = self._as_written and (depth > 0 or was_stored(value))
            if self._as_written and not dumped:
                value = as_kubectl_reads(value)
            self._builder.add_value(known, value, source, api_version, as_written=dumped)
        elif depth == 0 and kind == "Status" and api_version == "v1":
            reason = next(
                (value[k] for k in ("message", "reason") if value.get(k)), "no reason given"
            )
            raise KschedxError(
                "refused-by-server",
                f"{self._source(value)}: this is an error of the API server: "
                + " ".join(str(reason).split())[:200],
                hint="run the kubectl command that wrote it again",
            )
        elif depth == 0 and not kind and not self._discovered:
            raise KschedxError(
                "no-kind", f"{self._source(value)}: not a Kubernetes object: it has no kind"
            )
        elif not kind.endswith(_LIST):
            self._builder.add_other(api_version, kind, value, self._source(value))


def _string(value: Any) -> str:
    return value if isinstance(value, str) else ""
