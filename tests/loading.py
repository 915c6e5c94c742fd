"""Snapshots from files and from stored objects, prepared as for the scheduler."""

from collections.abc import Callable, Iterable, Sequence

import msgspec

from kschedx.input.files.builder import SnapshotBuilder
from kschedx.input.files.decode import read_document
from kschedx.input.files.load import apply_server_defaults, read_files
from kschedx.input.files.sources import Document
from kschedx.model.api.release import Release
from kschedx.model.snapshot.admission.defaults import with_defaults
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.apiserver.with_without import ObjectName, apply_with_without


def load(
    sources: Sequence[str],
    *,
    complete: bool = False,
    with_sources: Sequence[str] = (),
    without: Sequence[ObjectName] = (),
    release: Release | Callable[[str | None], Release],
) -> Snapshot:
    """Files with defaults and admission, as a command reads them.

    `release` may be a function of the version that the files state.
    """
    base = read_files(sources, complete=complete)
    server = release(base.version) if callable(release) else release
    return apply_server_defaults(apply_with_without(base, with_sources, without), server)


def read_text(content: bytes, name: str = "objects", *, complete: bool = False) -> Snapshot:
    """The objects in a JSON or YAML text as they are written."""
    builder = SnapshotBuilder()
    read_document(Document(name, content), builder)
    return builder.snapshot(complete=complete)


def snapshot_from_objects(objects: Iterable[msgspec.Raw | bytes], release: Release) -> Snapshot:
    """A complete snapshot of objects that an API server has stored: defaults, no admission."""
    content = b"[" + b",".join(bytes(item) for item in objects) + b"]"
    return with_defaults(read_text(content, complete=True), release)
