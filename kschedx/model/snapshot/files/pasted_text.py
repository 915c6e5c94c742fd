"""Decides whether a document is YAML or JSON, or text that someone has pasted."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Final

from kschedx.base.errors import KschedxError
from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import replace
from kschedx.model.api.quantity import show_bytes
from kschedx.model.snapshot.files.builder import SnapshotBuilder
from kschedx.model.snapshot.files.decode import read_document
from kschedx.model.snapshot.files.fences import DATA, inside_only_fence
from kschedx.model.snapshot.files.limits import ByteBudget
from kschedx.model.snapshot.files.sources import Document
from kschedx.model.snapshot.snapshot import Snapshot

if TYPE_CHECKING:
    from kschedx.model.snapshot.pasted.collection import Collection

_PASTED: Final = lazy_compile(
    rb"\n(?:Name:[ \t]|Events:|NAME|POD +NAME|LAST SEEN|```|\$ |0/\d|(?:# +)?Warning +Failed)"
)
"""Pattern of a line that no YAML or JSON of Kubernetes has."""
_JSON: Final = lazy_compile(rb"\s*[{\[]")
_TOP_NODES: Final = lazy_compile(rb"NAME +CPU\(cores\) +CPU\(?%")
_DUMP: Final = b"==== START logs for "
_BYTES_SHARE: Final = 16
_LINES_SHARE: Final = 512
"""Divisors of the size limit for a text's bytes and lines, which need more memory than JSON."""


class Reader:
    """Reads documents of any form into one snapshot."""

    def __init__(self, builder: SnapshotBuilder, namespace: str, max_bytes: int) -> None:
        self._builder = builder
        self._namespace = namespace
        self._max_bytes = max_bytes
        self._texts: Collection | None = None

    def read(self, document: Document) -> None:
        """Read one document. Raises KschedxError if nothing in it can be read."""
        if document.discovered:
            read_document(document, self._builder)
            return
        content = inside_only_fence(document.content)
        document = replace(document, content=content)
        is_json = _JSON.match(content)
        if not is_json and _PASTED.search(content) and self._read_text(document):
            return
        try:
            read_document(document, self._builder)
        except KschedxError:
            # Broken data must not pass for prose around a message.
            is_data = DATA.match(content) and not (is_json and _PASTED.search(content))
            if is_data:
                raise
            if not self._read_text(document):
                _refuse_top_nodes(document)
                raise

    def _read_text(self, document: Document) -> bool:
        from kschedx.model.snapshot.pasted.collection import Collection

        content = document.content
        limit = self._max_bytes
        if _DUMP in content:
            return False
        size = len(content)
        lines = content.count(b"\n")
        if (needed := max(size * _BYTES_SHARE, lines * _LINES_SHARE)) > limit:
            if not _PASTED.search(content):
                return False
            is_long = size * _BYTES_SHARE > limit
            most = (
                show_bytes(limit // _BYTES_SHARE) if is_long else f"{limit // _LINES_SHARE:,} lines"
            )
            raise ByteBudget(limit).too_large(document.name, needed, f"for pasted text is {most}")
        self._texts = self._texts or Collection(self._builder, self._namespace)
        return self._texts.read(document, partial(read_document, builder=self._builder))

    def snapshot(self, *, complete: bool) -> Snapshot:
        """Return the snapshot of all documents, without defaults."""
        return (self._texts or self._builder).snapshot(complete=complete)


def _refuse_top_nodes(document: Document) -> None:
    if _TOP_NODES.search(document.content):
        text = "this is kubectl top nodes, but kschedx needs kubectl top pods -A --containers"
        raise KschedxError("not-an-object", f"{document.name}: {text}")
