"""Decoding of JSON and YAML documents into objects, from single objects or Lists.

`read_document` detects the format of one file's text, and adds its objects to a `SnapshotBuilder`.
A dump of a large cluster can have hundreds of megabytes, so there are three paths, from fastest to
slowest:

1. A large JSON List is streamed in parts of many items (`_read_in_parts`).
2. The items of a smaller JSON List are decoded one by one, straight into their API types.
3. Everything else, including items that these paths refuse, is first decoded to plain values
   (dicts, lists and scalars), which `ValueReader` converts leniently.

`is_from_folder_or_archive` means that a document was found there, and not named by the user.
"""

import gzip
import json
import re
import stat
import sys
import zlib
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import suppress
from functools import cache, partial
from itertools import chain, repeat
from pathlib import Path
from typing import Any, Final, Literal

import msgspec

from kschedx.base.errors import KschedxError
from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import replace
from kschedx.input.files.archives import GZIP_MAGIC
from kschedx.input.files.builder import SnapshotBuilder
from kschedx.input.files.cluster_info import TEXT_ABOVE_DUMP, mark_namespaces, skip_logs
from kschedx.input.files.fences import extract_data_blocks
from kschedx.input.files.json_text import (
    decode_json_list,
    decode_plain,
    not_json_error,
    parse_json_number,
)
from kschedx.input.files.limits import BYTES_PER_VALUE, DEFAULT_MAX_BYTES
from kschedx.input.files.mistakes import MISTAKES
from kschedx.input.files.old_versions import may_need_conversion
from kschedx.input.files.parts import PART_BYTES, ListParts, NotStreamableError
from kschedx.input.files.sources import (
    EXAMPLE_PREFIX,
    STDIN,
    Document,
    has_manifest_suffix,
    to_utf_8,
)
from kschedx.input.files.value_reader import LIST_KIND, ValueReader, type_from_path
from kschedx.model.api.meta import Object
from kschedx.model.snapshot.kinds import Kind, kind_of
from kschedx.model.snapshot.snapshot import Source
lazy from kschedx.input.files.yaml_dumps import parse_dump
lazy from kschedx.model.snapshot.yaml_values import YamlDocument, documents, not_rendered_error

_ITEM_HEAD: Final = lazy_compile(
    rb'\s*\{\s*"apiVersion"\s*:\s*"([^"\\]*)"\s*,\s*"kind"\s*:\s*"([^"\\]*)"\s*,'
)
"""Pattern for the start of a JSON List item: its `apiVersion`, followed by its `kind`.

Both kubectl and kschedx write items in this order.
"""
_MAX_UNCLOSED: Final = 10_000
"""Invalid JSON with more unclosed brackets than this is reported as nested too deep."""
_LONG_LIST_BYTES: Final = PART_BYTES
"""A larger JSON List is read in parts, without the line numbers of its objects."""
_LONG_YAML_BYTES: Final = 256 << 10
"""The size above which a YAML dump is first tried with the fast parser of `yaml_dumps.py`."""
_KIND_OTHER_THAN_LIST: Final = lazy_compile(rb'"kind"\s*:\s*"(?!List")')
"""Matches a `kind` other than "List", such as that of a PodList. Such a list is not streamed."""
_POD_TABLE: Final = b'"PodTable"'
"""Bytes to search for to detect a PodTable, the compact format for large snapshots.

A file with a PodTable cannot be streamed item by item, because the table is one huge item.
"""
_BETWEEN_ITEMS: Final = lazy_compile(rb"[\s,]*")


def read_document(document: Document, builder: SnapshotBuilder) -> None:
    """Add a document's objects to the builder, detecting JSON or YAML from the content.

    Raises KschedxError with the location of anything that cannot be read.
    """
    for entry in document.complete_lists:
        builder.mark_listed(entry.kind, entry.namespace)
    builder.read_list_annotations(None)  # Forget whether kschedx had saved the previous document.
    # The first two bytes after any whitespace. Try a short slice first, to avoid a large copy.
    start = document.content[:64].lstrip()[:2] or document.content.strip()[:2]
    if not start:
        # An empty file is an error only if the user named it, and not in a folder or archive.
        if not document.is_from_folder_or_archive:
            raise KschedxError(
                "empty-file", f"{document.name}: empty", hint="did the command that wrote it fail?"
            )
    elif start[:1] in (b"{", b"[") and start != b"{{":  # "{{" begins a template.
        _read_json_or_flow_yaml(document, builder)
    elif preamble := TEXT_ABOVE_DUMP.match(document.content):
        # Blank the lines above a `kubectl cluster-info dump`, so that line numbers stay right.
        content = b"\n" * preamble[0].count(b"\n") + document.content[preamble.end() :]
        _read_json_or_flow_yaml(replace(document, content=content), builder)
    elif _may_be_markdown(document, builder) and (data := extract_data_blocks(document.content)):
        # This is Markdown with YAML or JSON in code blocks.
        read_document(replace(document, content=data), builder)
    else:
        _read_yaml(document, builder)


def _may_be_markdown(document: Document, builder: SnapshotBuilder) -> bool:
    """Return whether a document's objects may stand in code blocks.

    A file that is to be applied must be what its name says, since no deploy tool reads Markdown.
    """
    if document.is_from_folder_or_archive:
        return False
    return builder.reads_dumps or not has_manifest_suffix(document.name)


def _read_json_or_flow_yaml(document: Document, builder: SnapshotBuilder) -> None:
    """Read a document that starts with { or [, which is JSON or flow-style YAML."""
    content = document.content
    blocks = (content[at : at + PART_BYTES] for at in range(0, len(content), PART_BYTES))
    if _read_in_parts(document, blocks, builder):
        return
    try:
        _read_json(document, builder)
    except msgspec.DecodeError as error:
        if "trailing characters" in str(error) and _read_concatenated(document, builder):
            return
        # Python has no fixed limit on nesting, so it may not have raised RecursionError.
        if _count_unclosed(content) > _MAX_UNCLOSED:
            raise _too_deep_error(document) from error
        if not document.name.lower().removesuffix(".gz").endswith((".yaml", ".yml")):
            raise not_json_error(document, error) from error
        _read_yaml(document, builder)
    except RecursionError as error:
        raise _too_deep_error(document) from error


def _count_unclosed(content: bytes) -> int:
    opened = content.count(b"{") + content.count(b"[")
    closed = content.count(b"}") + content.count(b"]")
    return opened - closed


def _too_deep_error(document: Document) -> KschedxError:
    return KschedxError("nested-too-deep", f"{document.name}: nested too deep")


@cache
def _decoder(cls: type[Object]) -> Callable[[msgspec.Raw], Object]:
    return msgspec.json.Decoder(cls).decode


_split_items: Final = msgspec.json.Decoder(list[msgspec.Raw]).decode


@cache
def _uniform_list_decoder(
    cls: type[Object], version: str, name: str
) -> Callable[[memoryview], list[Object]]:
    """Return a function that decodes a JSON array of objects of the type `cls` in one call.

    The function raises ValidationError unless all items have the apiVersion `version` and the kind
    `name`.
    """
    # API types have no fields for apiVersion and kind, so a subclass with these does the check.
    checked_type = msgspec.defstruct(
        cls.__name__,
        [("api_version", Literal[version]), ("kind", Literal[name])],
        bases=(cls,),
        kw_only=True,
        frozen=True,
    )
    decode = msgspec.json.Decoder(list[checked_type]).decode  # type: ignore[valid-type]
    return lambda part: msgspec.convert(decode(part), list[cls], from_attributes=True)  # type: ignore[valid-type]


def _read_json(document: Document, builder: SnapshotBuilder) -> None:
    """Add the objects of a JSON document to the builder. Raises DecodeError if it is not JSON."""
    content = document.content
    json_list = decode_json_list(content)
    if json_list is None:
        leading_space = content[: -len(content.lstrip())]
        line = leading_space.count(b"\n") + 1
        column = len(leading_space) - leading_space.rfind(b"\n")
        source = Source(document.name, line, column)
        ValueReader(document, builder, source).read(decode_plain(content))
        return
    builder.read_list_annotations(json_list.metadata)
    # The items of a typed list, such as a PodList, do not state their own apiVersion and kind.
    item_kind = (json_list.kind or "").removesuffix(LIST_KIND)
    implied = (json_list.api_version or "", item_kind) if item_kind else type_from_path(document)
    decode_item = _item_decoder(implied)
    positions = _item_positions(document, json_list.items)
    for raw, source in zip(json_list.items, positions, strict=False):
        kind_and_object = decode_item(raw)
        if kind_and_object is not None:
            builder.add(*kind_and_object, source, raw)
        elif not builder.add_table(*_item_type(raw), raw, source):
            ValueReader(document, builder, source).read_items([decode_plain(raw)], *implied)


def _item_type(text: msgspec.Raw | memoryview, offset: int = 0) -> tuple[str, str]:
    """Return the apiVersion and kind at the start of a JSON item, or empty strings."""
    head = _ITEM_HEAD.match(text, offset)
    if head is None:
        return "", ""
    return head[1].decode(errors="replace"), head[2].decode(errors="replace")


def _needs_raw_json(kind: Kind) -> bool:
    """Return whether the builder needs an object's raw JSON too, for fields that its type lacks.

    For a Node, these are its managedFields.
    """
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
        return None if may_need_conversion(api_version) else known

    implied_names = implied[0].encode(), implied[1].encode()

    def decode_typed(raw: msgspec.Raw) -> tuple[Kind, Object] | None:
        head = _ITEM_HEAD.match(raw)
        kind = known_kind(*(implied_names if head is None else head.groups()))
        if kind is None:
            return None
        try:
            if _needs_raw_json(kind):
                str(raw, "utf-8")  # The decoder does not check the fields that it skips.
            return kind, _decoder(kind.type)(raw)
        except msgspec.DecodeError, UnicodeDecodeError:
            return None  # The lenient conversion may still accept it, as it does a null.

    return decode_typed


def read_long_file(path: str, max_bytes: int, builder: SnapshotBuilder) -> bool:
    """Stream a large JSON List from a file into the builder. The file may be gzipped.

    Return False, with nothing added, if the file is not such a List or cannot be streamed.
    """
    if path == STDIN or path.startswith(EXAMPLE_PREFIX):
        return False
    try:
        if not stat.S_ISREG(Path(path).stat().st_mode):  # a pipe can be read only once
            return False
        with Path(path).open("rb") as file:
            is_gzipped = file.read(len(GZIP_MAGIC)) == GZIP_MAGIC
            file.seek(0)
            stream = gzip.GzipFile(fileobj=file) if is_gzipped else file
            blocks = _limit_size(max_bytes, iter(partial(stream.read, PART_BYTES), b""))
            return _read_in_parts(Document(path, b""), blocks, builder, max_bytes)
    except OSError, EOFError, zlib.error, ValueError, NotStreamableError:
        return False


def _limit_size(max_bytes: int, blocks: Iterable[bytes]) -> Iterator[bytes]:
    """Yield the blocks, and raise NotStreamableError once they add up to more than `max_bytes`."""
    for block in blocks:
        max_bytes -= len(block)
        if max_bytes < 0:
            raise NotStreamableError
        yield block


def _read_in_parts(
    document: Document,
    blocks: Iterator[bytes],
    builder: SnapshotBuilder,
    max_bytes: int = DEFAULT_MAX_BYTES,
) -> bool:
    """Read a large JSON List, whose text is in `blocks`, and add its objects to the builder.

    Return False if the List must be read in one piece instead. No object has then been added.
    """
    first_block = next(blocks, b"")
    if len(first_block) < _LONG_LIST_BYTES or _POD_TABLE in first_block:
        return False
    # Collect all items before adding any, because only the end shows that this is a valid List.
    items: list[_ListItem] = []
    # Python's count of allocations is a cheap way to limit the number of decoded values.
    max_allocations = sys.getallocatedblocks() + 2 * max_bytes // BYTES_PER_VALUE
    implied = type_from_path(document)
    parts = ListParts(chain((first_block,), blocks), _part_decoder(implied))
    try:
        for part in parts:
            items += part
            if (
                _KIND_OTHER_THAN_LIST.search(parts.start)
                or sys.getallocatedblocks() > max_allocations
            ):
                return False
        envelope = decode_json_list(parts.outer)
    except NotStreamableError, msgspec.DecodeError, RecursionError:
        return False
    # The envelope is the List without the streamed items. Any items left in it would be lost.
    if envelope is None or envelope.items or envelope.kind != LIST_KIND:
        return False
    builder.read_list_annotations(envelope.metadata)
    source = Source(document.name)
    for item in items:
        if not isinstance(item, bytes):
            kind, typed_object, raw = item
            builder.add(kind, typed_object, source, raw)
            continue
        try:
            # A streamed file has not been converted yet.
            value = decode_plain(to_utf_8(item, document.name))
        except msgspec.DecodeError, RecursionError:
            return False
        ValueReader(document, builder, source).read_items([value], *implied)
    return True


_ListItem = tuple[Kind, Object, bytes] | bytes
"""One item of a JSON List, decoded or not.

A decoded item is a tuple (kind, object, raw JSON). Its raw JSON is empty unless the builder reads
more of it. An item that is not decoded is just its raw JSON.
"""


def _part_decoder(implied: tuple[str, str]) -> Callable[[memoryview], Iterable[_ListItem]]:
    """Return a function that decodes one part of a streamed List: a JSON array of items.

    `implied` is the (apiVersion, kind) for items that do not begin with their own.
    """
    decode_typed = _item_decoder(implied)

    def decode_part(part: memoryview) -> Iterable[_ListItem]:
        # The items of a part usually all have the kind of the first, which follows the "[". They
        # can then be decoded in one call, unless their raw JSON is needed too.
        version, name = _item_type(part, offset=1)
        kind = kind_of(version, name)
        # A node's raw JSON is needed only for its managedFields.
        are_bare_nodes = name == "Node" and re.search(b"managedFields", part) is None
        needs_raw = kind is not None and not are_bare_nodes and _needs_raw_json(kind)
        if kind is not None and not needs_raw and not may_need_conversion(version):
            with suppress(msgspec.ValidationError):  # items of several kinds, or a null
                objects = _uniform_list_decoder(kind.type, version, name)(part)
                return zip(repeat(kind), objects, repeat(b""))
        return map(decode_item, _split_items(part))

    def decode_item(raw: msgspec.Raw) -> _ListItem:
        kind_and_object = decode_typed(raw)
        if kind_and_object is None:
            return bytes(raw)
        kind, typed_object = kind_and_object
        return kind, typed_object, bytes(raw) if _needs_raw_json(kind) else b""

    return decode_part


def _read_concatenated(document: Document, builder: SnapshotBuilder) -> bool:
    """Read concatenated JSON documents, skipping logs from `kubectl cluster-info dump`.

    Adds nothing and returns False if the content has any other format.
    """
    decoder = json.JSONDecoder(parse_int=parse_json_number, parse_float=parse_json_number)
    values: list[tuple[Any, Source]] = []
    line = 1
    previous_offset = 0
    offset = 0
    try:
        text = document.content.decode()
        while (offset := skip_logs(text, offset)) < len(text):
            line += text.count("\n", previous_offset, offset)
            previous_offset = offset
            if text.startswith("==== START logs for ", offset):
                builder.mark_cut_off(Source(document.name), "its last log has no end")
                break
            value, offset = decoder.raw_decode(text, offset)
            values.append((value, Source(document.name, line, 1)))
    except ValueError:
        return False
    for value, source in values:
        ValueReader(document, builder, source).read(value)
    mark_namespaces([value for value, _ in values], builder)
    return True


def _item_positions(document: Document, items: Sequence[msgspec.Raw]) -> Iterator[Source]:
    """Yield the position of each item of a JSON list.

    For speed, positions in large files have no line number.
    """
    content = document.content
    if len(content) > _LONG_LIST_BYTES:
        yield from repeat(Source(document.name))  # Endless: the caller stops after the last item.
    line = 1
    previous_offset = 0
    line_start = 0
    offset = content.find(items[0]) if items else 0
    for item in items:
        newline = content.rfind(b"\n", previous_offset, offset)
        if newline >= 0:
            line += content.count(b"\n", previous_offset, offset)
            line_start = newline + 1
        yield Source(document.name, line, offset - line_start + 1)
        previous_offset = offset
        separator = _BETWEEN_ITEMS.match(content, offset + len(item))
        offset = separator.end() if separator is not None else offset


def _read_yaml(document: Document, builder: SnapshotBuilder) -> None:
    is_dump = builder.reads_dumps
    is_long = is_dump and len(document.content) > _LONG_YAML_BYTES
    dump = parse_dump(document.content) if is_long else None
    yaml_documents: Iterable[YamlDocument]
    if dump is not None:
        yaml_documents = (dump,)
    else:
        yaml_documents = documents(
            _yaml_text(document), document.name, as_written=is_dump, boolean_words=not is_dump
        )
    for parsed in yaml_documents:
        if parsed.value is not None:
            source = Source(document.name, parsed.line, 1)
            ValueReader(document, builder, source, parsed.object_positions, from_yaml=True).read(
                parsed.value
            )


def _yaml_text(document: Document) -> str:
    """Return the document's text. Raises KschedxError if it clearly is not YAML."""
    text = document.content.decode()
    first_line = text.lstrip().partition("\n")[0].rstrip()
    if first_line.startswith("{{"):
        raise not_rendered_error(document.name, 1)
    if first_line.startswith(("```", "~~~")) and has_manifest_suffix(document.name):
        problem = f"{document.name}: not YAML: it begins with a code fence of Markdown"
        raise KschedxError("not-yaml", problem, hint=f"remove the lines with {first_line[:3]}")
    for pattern, code, problem, hint in MISTAKES:
        if pattern.match(first_line):
            raise KschedxError(code, f"{document.name}: {problem}", hint=hint)
    return text
