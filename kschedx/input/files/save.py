"""Saving of a Snapshot, the objects of a cluster at one moment, as a List that kubectl can read.

This is the file of `kschedx snapshot`, which a user may share with others. So `trim_snapshot` keeps
only the fields on an allow-list: those that affect scheduling. `encode_snapshot` turns the result
into JSON, and `write_snapshot_file` stores that. `require_replaceable` first makes sure that no
other file is lost.
"""

import gzip
import os
import re
import zlib
from collections import Counter
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import IO, Final, Literal

import msgspec

from kschedx.base.errors import KschedxError
from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import replace
from kschedx.base.words import printable_json
from kschedx.input.files import tables
from kschedx.input.files.saved_annotations import (
    ASKED,
    ASKED_IN_NAMESPACES,
    COMPLETE,
    CONFIGS_ASKED,
    HISTORY,
    LACKING_CONFIGS,
    LACKING_CONFIGS_IN,
    LACKS_PODS,
    LACKS_WARNINGS,
    NAMESPACES,
    REDACTED,
    SWITCHES,
    TAKEN_AT,
    UNREAD,
    UNREAD_CONFIGS,
    VERSION,
    facts_to_annotations,
    format_lacking_configs,
)
from kschedx.input.redact import public_words
from kschedx.model.api.node import Node, shorten_image_digest
from kschedx.model.api.storage import StorageClass
from kschedx.model.snapshot import kinds
from kschedx.model.snapshot.allow_list import (
    Rewriter,
    apply_allow_list,
    apply_allow_list_with_messages,
)
from kschedx.model.snapshot.coverage import InputCoverage, Omission
from kschedx.model.snapshot.listed_objects import lists_to_save
from kschedx.model.snapshot.served_api import encode_api
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.model.snapshot.texts import TextCategory

LARGE_PODS: Final = 10_000
"""Number of pods above which a snapshot is saved in the compact table format."""
_START_BYTES: Final = 1024
_START_OF_OWN_FILE: Final = frozendict() | {
    "snapshot": lazy_compile(
        r"\W*\{\W+apiVersion\W+v1\W+kind\W+List\W+metadata\W+annotations\W+kschedx\.io/"
    ),
    "baseline": lazy_compile(r"\W*apiVersion\W+kschedx\.io/v1\W+kind\W+CheckBaseline\b"),
}
"""How the files begin that kschedx writes, also after a formatter has changed their spacing."""


def trim_snapshot(snapshot: Snapshot, *, with_messages: bool = False) -> Snapshot:
    """Return the snapshot with only the data that the allow-list permits saving.

    With `with_messages`, the messages of events and conditions are kept too.
    """
    trim = apply_allow_list_with_messages if with_messages else apply_allow_list
    if not snapshot.coverage.lacks(
        Omission.UNSAVED_FIELDS
    ):  # it does not come from a saved file itself
        # In a saved file, a missing allowVolumeExpansion means "unknown", because older files lack
        # the field. So write an explicit false where it is known to be unset.
        snapshot = snapshot.with_objects(
            replace(item, allow_volume_expansion=bool(item.allow_volume_expansion))
            for item in snapshot.all(StorageClass).values()
        )
    read = snapshot.coverage
    coverage = InputCoverage(
        complete=read.complete,
        unreadable_kinds=read.unreadable_kinds & {kind.name for kind in kinds.SAVED},
        unrequested_kinds=read.unrequested_kinds,
        namespaces_read=read.namespaces_read if read.only_namespaces else None,
        only_namespaces=read.only_namespaces,
        # The allow-list also drops the times and values of recent changes.
        omissions=read.omissions | {Omission.UNSAVED_FIELDS, Omission.HISTORY},
        unreadable_objects=read.unreadable_objects,
        configs_asked=read.configs_asked,
        namespaces_lacking_configs=read.namespaces_lacking_configs,
    )
    return Snapshot(
        objects={
            kind: {key: trim(item) for key, item in items.items()}
            for kind, items in snapshot.objects.items()
        },
        coverage=coverage,
        config_data_keys=snapshot.config_data_keys,
        api=snapshot.api,
        version=_matching_prefix(public_words.VERSION, snapshot.version),
        taken_at=_matching_prefix(public_words.TIME, snapshot.taken_at),
    )


def _matching_prefix(pattern: re.Pattern[str], text: str | None) -> str | None:
    """Return the prefix of `text` that matches the pattern, or None if there is no match.

    The remaining text is dropped, because it could contain anything.
    """
    match = pattern.match(text or "")
    return match and match.group()


def encode_snapshot(
    snapshot: Snapshot, *, redacted: bool = False, with_tables: bool = False
) -> Iterator[bytes]:
    """Yield the snapshot file in chunks, one item per line. Equal snapshots give equal bytes.

    `redacted` marks the file as having pseudonyms in place of names. With `with_tables`, pods and
    nodes are written in the compact format of `tables.py`.
    """
    coverage = snapshot.coverage
    lacking = snapshot.config_data_keys
    asked = {kind.name for kind in (*kinds.ADD_ONS, *kinds.LISTED_LINK_ENDS)}
    asked -= coverage.unrequested_kinds
    optional_annotations = {
        # UNREAD is written even if it is empty: it shows that kschedx has saved the file, and so
        # that the objects have only some of their fields.
        UNREAD: ",".join(sorted(coverage.unreadable_kinds)),
        VERSION: snapshot.version or None,
        TAKEN_AT: snapshot.taken_at or None,
        COMPLETE: "true" if coverage.complete else None,
        ASKED: ",".join(sorted(asked)) if coverage.complete or coverage.only_namespaces else None,
        NAMESPACES: ",".join(coverage.only_namespaces) or None,
        ASKED_IN_NAMESPACES: ",".join(_asked_only_in_namespaces(snapshot)) or None,
        LACKS_PODS: "true" if coverage.lacks_pods else None,
        LACKS_WARNINGS: "true" if coverage.lacks(Omission.SOME_WARNINGS) else None,
        SWITCHES: None if coverage.lacks(Omission.INJECTOR_ANNOTATIONS) else "true",
        HISTORY: None if coverage.lacks(Omission.HISTORY) else "true",
        CONFIGS_ASKED: "true" if coverage.configs_asked else None,
        LACKING_CONFIGS: format_lacking_configs(lacking) if lacking else None,
        LACKING_CONFIGS_IN: ",".join(sorted(coverage.namespaces_lacking_configs)) or None,
        UNREAD_CONFIGS: ",".join(map("/".join, sorted(coverage.unreadable_objects))) or None,
        REDACTED: "true" if redacted else None,
    }
    annotations = {key: value for key, value in optional_annotations.items() if value is not None}
    encoded = msgspec.json.encode(annotations)
    yield b'{"apiVersion":"v1","kind":"List","metadata":{"annotations":%s},"items":[' % encoded
    separator = b"\n"
    for text in _encode_items(snapshot, with_tables=with_tables):
        # The file may be printed or shared. This test spares most items the search for characters
        # that a terminal would not show, and for the password in an address.
        is_printable = text.isascii() and not (b"\x7f" in text or b"?" in text)
        is_printable = is_printable and text.count(b"@") == text.count(b"@sha256:")
        yield separator + (text if is_printable else printable_json(text.decode()).encode())
        separator = b",\n"
    yield b"\n]}\n"


def _asked_only_in_namespaces(snapshot: Snapshot) -> Iterator[str]:
    """Yield the kinds at the ends of links that were listed in all of `only_namespaces`."""
    for kind in kinds.LISTED_LINK_ENDS if snapshot.coverage.only_namespaces else ():
        is_read = all(
            snapshot.was_read(kind.type, name) for name in snapshot.coverage.only_namespaces
        )
        if is_read and kind.name in snapshot.coverage.unrequested_kinds:
            yield kind.name


def _encode_items(snapshot: Snapshot, *, with_tables: bool) -> Iterator[bytes]:
    """Yield the JSON of each item of the List."""
    encode = msgspec.json.Encoder().encode
    for kind in kinds.SAVED:
        items = list(map(facts_to_annotations, snapshot.all(kind.type).values()))
        if with_tables and items and kind in tables.KINDS.values():
            yield tables.encode_table(kind, items)
        else:
            # API types have no apiVersion and kind, so `head` replaces each object's first "{".
            head = f'{{"apiVersion":"{kind.api_version}","kind":"{kind.kind}",'.encode()
            yield from (head + encode(item)[1:] for item in items)
    yield from encode_api(snapshot.api, lists_to_save(snapshot))


def with_short_digests(snapshot: Snapshot) -> Snapshot:
    """Shorten the image digests in the status of nodes, to make the saved file smaller.

    Digests do not compress, so they would otherwise make up most of a compressed file. An image
    keeps its full digest if a pod or workload uses the image. It also keeps it if shortening would
    give two images the same name.
    """
    used: set[str] = set()

    def record_use(image: str) -> str:
        used.add(image)
        return image

    # A Rewriter visits every image name in an object. Here it only collects them.
    record_images = Rewriter({TextCategory.IMAGE: record_use})
    for kind, items in snapshot.objects.items():
        if kind is not Node:
            for item in items.values():
                record_images(item)
    nodes = snapshot.all(Node).values()
    names = used.union(*(image.names for node in nodes for image in node.status.images))
    short_names = {name: shorten_image_digest(name) for name in names}
    short_name_counts = Counter(short_names.values())

    def shorten(name: str) -> str:
        is_ambiguous = short_name_counts[short_names[name]] > 1
        return name if name in used or is_ambiguous else short_names[name]

    return snapshot.with_objects(map(Rewriter({TextCategory.IMAGE: shorten}), nodes))


def require_replaceable(path: Path, what: Literal["snapshot", "baseline"]) -> None:
    """Raise KschedxError if `path` is a file with other content than an earlier `what`.

    The slip is easy, since other commands take their input where `snapshot` takes its output.
    """
    try:
        if not path.is_file() or not path.stat().st_size:  # mktemp makes an empty file
            return
        with path.open("rb") as stream:
            start = stream.read(_START_BYTES)
        if start.startswith(b"\x1f\x8b"):
            with gzip.open(path) as unpacked:
                start = unpacked.read(_START_BYTES)
    except OSError, EOFError, zlib.error:
        start = b""
    # Without the zero bytes, UTF-16 reads like ASCII. PowerShell redirects output in that form.
    if not _START_OF_OWN_FILE[what].match(start.replace(b"\0", b"").decode("ascii", "ignore")):
        raise KschedxError(
            "not-written",
            f"{path}: exists and is no {what} of kschedx, so it is not replaced",
            hint=f"name another file for the {what}, or delete this one first",
        )


def write_snapshot_file(parts: Iterable[bytes], path: Path) -> int:
    """Write a file atomically, compressed if its name ends in .gz, and return its size.

    Raises KschedxError if it cannot be written.
    """
    compress = path.suffix == ".gz"
    try:
        target = path.resolve()
        if target.is_dir():
            raise KschedxError("not-written", f"{path}: is a folder")
        if target.exists() and not target.is_file():  # a pipe or a device
            with target.open("wb") as stream:
                return _write_to_stream(parts, stream, compress=compress)
        return _replace_file(parts, target, compress=compress)
    except OSError as error:
        reason = (error.strerror or str(error)).lower()
        raise KschedxError("not-written", f"{path}: cannot be written: {reason}") from error


def _replace_file(parts: Iterable[bytes], target: Path, *, compress: bool) -> int:
    """Write a temporary file in the same folder, rename it to `target`, and return its size."""
    temporary = target.with_name(f".{target.name}.{os.getpid()}.part")
    mode = target.stat().st_mode & 0o777 if target.exists() else 0o666
    try:
        descriptor = os.open(temporary, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, mode)
        with os.fdopen(descriptor, "wb") as stream:
            _write_to_stream(parts, stream, compress=compress)
            stream.flush()
            os.fsync(stream.fileno())
        size = temporary.stat().st_size
        temporary.replace(target)
    except BaseException:
        temporary.unlink(missing_ok=True)
        raise
    return size


def _write_to_stream(parts: Iterable[bytes], stream: IO[bytes], *, compress: bool) -> int:
    """Write the parts to a stream, and return their size before compression."""
    if not compress:
        return sum(map(stream.write, parts))
    # Without a time stamp: equal snapshots give equal bytes.
    with gzip.GzipFile(filename="", mode="wb", fileobj=stream, mtime=0) as packed:
        return sum(map(packed.write, parts))
