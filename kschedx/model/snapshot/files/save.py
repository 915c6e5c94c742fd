"""Saving of a Snapshot as a List that kubectl can read.

Only the fields that affect scheduling are saved.
"""

from __future__ import annotations

import gzip
import os
import re
from collections import Counter
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import IO, Final

import msgspec

from kschedx.base.errors import KschedxError
from kschedx.base.record import replace
from kschedx.base.words import visible_json
from kschedx.model.api.node import Node, short_name
from kschedx.model.api.storage import StorageClass
from kschedx.model.snapshot import kinds
from kschedx.model.snapshot.allow_list import Rewriter, apply_allow_list, keep_messages
from kschedx.model.snapshot.files import tables
from kschedx.model.snapshot.redact import public_words
from kschedx.model.snapshot.snapshot import (
    ASKED,
    COMPLETE,
    HISTORY,
    LACKS_PODS,
    LACKS_WARNINGS,
    REDACTED,
    SWITCHES,
    TAKEN_AT,
    UNREAD,
    VERSION,
    Snapshot,
)
from kschedx.model.snapshot.texts import TextCategory

LARGE_PODS: Final = 10_000
"""Number of pods above which a snapshot is saved in the compact table format."""


def trim_snapshot(snapshot: Snapshot, *, with_messages: bool = False) -> Snapshot:
    """Return the snapshot with only the data that the allow-list permits saving."""
    trim = keep_messages if with_messages else apply_allow_list
    if not snapshot.may_lack_fields:  # a written "false" tells a new file from an older one
        snapshot = snapshot.with_objects(
            replace(item, allow_volume_expansion=bool(item.allow_volume_expansion))
            for item in snapshot.all(StorageClass).values()
        )
    return Snapshot(
        objects={
            kind: {key: trim(item) for key, item in items.items()}
            for kind, items in snapshot.objects.items()
        },
        complete=snapshot.complete,
        unread=snapshot.unread & {kind.name for kind in kinds.ALL},
        not_asked=snapshot.not_asked,
        may_lack_fields=True,
        lacks_switches=snapshot.lacks_switches,
        lacks_history=True,
        lacks_pods=snapshot.lacks_pods,
        lacks_warnings=snapshot.lacks_warnings,
        version=_matching(public_words.VERSION, snapshot.version),
        taken_at=_matching(public_words.TIME, snapshot.taken_at),
    )


def _matching(pattern: re.Pattern[str], text: str | None) -> str | None:
    """Return the prefix of `text` that matches the pattern, or None if there is no match.

    The remaining text is dropped, because it could contain anything.
    """
    match = pattern.match(text or "")
    return match and match.group()


def encode_snapshot(
    snapshot: Snapshot, *, redacted: bool = False, with_tables: bool = False
) -> Iterator[bytes]:
    """Yield the snapshot file in chunks, one item per line. Equal snapshots give equal bytes."""
    asked = {kind.name for kind in kinds.ADD_ONS} - snapshot.not_asked
    stated = {
        # This one is always there: it tells that the objects have only some of their fields.
        UNREAD: ",".join(sorted(snapshot.unread)),
        VERSION: snapshot.version or None,
        TAKEN_AT: snapshot.taken_at or None,
        COMPLETE: "true" if snapshot.complete else None,
        ASKED: ",".join(sorted(asked)) if snapshot.complete else None,
        LACKS_PODS: "true" if snapshot.lacks_pods else None,
        LACKS_WARNINGS: "true" if snapshot.lacks_warnings else None,
        SWITCHES: None if snapshot.lacks_switches else "true",
        HISTORY: None if snapshot.lacks_history else "true",
        REDACTED: "true" if redacted else None,
    }
    annotations = {key: value for key, value in stated.items() if value is not None}
    encode = msgspec.json.Encoder().encode
    yield b'{"apiVersion":"v1","kind":"List","metadata":{"annotations":%s},"items":[' % encode(
        annotations
    )
    separator = b"\n"
    for text in _items(snapshot, with_tables=with_tables):
        harmless = text.isascii() and b"\x7f" not in text
        yield separator + (text if harmless else visible_json(text.decode()).encode())
        separator = b",\n"
    yield b"\n]}\n"


def _items(snapshot: Snapshot, *, with_tables: bool) -> Iterator[bytes]:
    encode = msgspec.json.Encoder().encode
    for kind in kinds.ALL:
        items = snapshot.all(kind.type).values()
        if with_tables and items and kind in tables.KINDS.values():
            yield tables.encode_table(kind, items)
        else:
            head = f'{{"apiVersion":"{kind.api_version}","kind":"{kind.kind}",'.encode()
            yield from (head + encode(item)[1:] for item in items)


def with_short_digests(snapshot: Snapshot) -> Snapshot:
    """Shorten the image digests in the status of nodes, to make the saved file smaller.

    Digests do not compress, so they would otherwise make up most of a compressed file. An image
    keeps its full digest if a pod or workload uses the image. It also keeps it if shortening would
    give two images the same name.
    """
    used: set[str] = set()

    def note(image: str) -> str:
        used.add(image)
        return image

    note_images = Rewriter({TextCategory.IMAGE: note})
    for kind, items in snapshot.objects.items():
        for item in items.values() if kind is not Node else ():
            note_images(item)
    nodes = snapshot.all(Node).values()
    names = used.union(*(image.names for node in nodes for image in node.status.images))
    short = {name: short_name(name) for name in names}
    meanings = Counter(short.values())

    def shorten(name: str) -> str:
        return name if name in used or meanings[short[name]] > 1 else short[name]

    return snapshot.with_objects(map(Rewriter({TextCategory.IMAGE: shorten}), nodes))


def write(parts: Iterable[bytes], path: Path) -> int:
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
                return _copy(parts, stream, compress=compress)
        return _replace_file(parts, target, compress=compress)
    except OSError as error:
        reason = (error.strerror or str(error)).lower()
        raise KschedxError("not-written", f"{path}: cannot be written: {reason}") from error


def _replace_file(parts: Iterable[bytes], target: Path, *, compress: bool) -> int:
    """Write a temporary file in the same folder, then rename it."""
    temporary = target.with_name(f".{target.name}.{os.getpid()}.part")
    mode = target.stat().st_mode & 0o777 if target.exists() else 0o666
    try:
        descriptor = os.open(temporary, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, mode)
        with os.fdopen(descriptor, "wb") as stream:
            _copy(parts, stream, compress=compress)
            stream.flush()
            os.fsync(stream.fileno())
        size = temporary.stat().st_size
        temporary.replace(target)
    except BaseException:
        temporary.unlink(missing_ok=True)
        raise
    return size


def _copy(parts: Iterable[bytes], stream: IO[bytes], *, compress: bool) -> int:
    if not compress:
        return sum(map(stream.write, parts))
    # Without a time stamp: equal snapshots give equal bytes.
    with gzip.GzipFile(filename="", mode="wb", fileobj=stream, mtime=0) as packed:
        return sum(map(packed.write, parts))
