"""Decides whether a document is YAML or JSON, or text that someone has pasted.

Besides objects, `-f` accepts what people paste into an issue or a chat: the output of `kubectl
describe pod`, tables of `kubectl get`, or events. `DocumentReader` sends YAML and JSON to
`decode.py`, and such text to a `PastedTexts` of the package `pasted`, which makes partial objects
from it.
"""

from functools import partial
from typing import Final

from kschedx.base.errors import KschedxError
from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import replace
from kschedx.input.files.builder import SnapshotBuilder
from kschedx.input.files.decode import read_document
from kschedx.input.files.fences import YAML_OR_JSON_START, unwrap_code_block
from kschedx.input.files.limits import ByteBudget
from kschedx.input.files.sources import Document
from kschedx.model.api.quantity import show_bytes
from kschedx.model.snapshot.snapshot import Snapshot
lazy from kschedx.input.pasted.collection import PastedTexts

_PASTED_LINE: Final = lazy_compile(
    rb"\n(?:Name:[ \t]|Events:|NAME|POD +NAME|LAST SEEN|```|\$ |0/\d|(?:# +)?Warning +Failed)"
)
"""Matches a line that is typical of pasted text, and that no Kubernetes YAML or JSON has."""
_JSON_START: Final = lazy_compile(rb"\s*[{\[]")
_TOP_NODES: Final = lazy_compile(rb"NAME +CPU\(cores\) +CPU\(?%")
"""Matches the header of `kubectl top nodes`."""
_CLUSTER_INFO_DUMP: Final = b"==== START logs for "
"""Marks the output of `kubectl cluster-info dump`, which never counts as pasted text."""
_READABLE_TEXTS: Final = (
    "-f reads YAML and JSON, the output of kubectl describe and kubectl get, events, "
    "and messages of the scheduler or an autoscaler"
)
# Pasted text needs more memory than JSON, so each byte and each line counts as this many bytes
# against the size limit.
_COST_PER_BYTE: Final = 16
_COST_PER_LINE: Final = 512


class DocumentReader:
    """Reads documents of any form into one snapshot."""

    def __init__(self, builder: SnapshotBuilder, namespace: str, max_bytes: int) -> None:
        self._builder = builder
        self._namespace = namespace
        self._max_bytes = max_bytes
        self._texts: PastedTexts | None = None
        """The pasted texts that were read so far; None until a document is tried as one."""

    def read(self, document: Document) -> None:
        """Read one document. Raises KschedxError if nothing in it can be read."""
        if (
            document.is_from_folder_or_archive
        ):  # A file in a folder or an archive is never pasted text.
            read_document(document, self._builder)
            return
        content = unwrap_code_block(document.content)
        document = replace(document, content=content)
        is_json = _JSON_START.match(content)
        if not is_json and _PASTED_LINE.search(content) and self._try_pasted_text(document):
            return
        try:
            read_document(document, self._builder)
        except KschedxError as error:
            # Broken YAML or JSON must stay an error, and not be read as prose that happens to
            # quote a scheduler's message. JSON with pasted lines after it is pasted text, though.
            is_data = YAML_OR_JSON_START.match(content) and not (
                is_json and _PASTED_LINE.search(content)
            )
            if is_data:
                raise
            if not self._try_pasted_text(document):
                _refuse_top_nodes(document)
                if error.code in ("not-yaml", "not-an-object") and not error.hint:
                    error.hint = _READABLE_TEXTS
                raise

    def _try_pasted_text(self, document: Document) -> bool:
        """Try to read a document as pasted text, and return whether anything was recognized.

        Raises KschedxError if it looks like pasted text but is too large.
        """
        content = document.content
        limit = self._max_bytes
        if _CLUSTER_INFO_DUMP in content:
            return False
        cost_of_bytes = len(content) * _COST_PER_BYTE
        cost_of_lines = content.count(b"\n") * _COST_PER_LINE
        needed = max(cost_of_bytes, cost_of_lines)
        if needed > limit:
            if not _PASTED_LINE.search(content):
                return False
            if cost_of_bytes > limit:
                maximum = show_bytes(limit // _COST_PER_BYTE)
            else:
                maximum = f"{limit // _COST_PER_LINE:,} lines"
            raise ByteBudget(limit).too_large_error(
                document.name, needed, f"for pasted text is {maximum}"
            )
        self._texts = self._texts or PastedTexts(self._builder, self._namespace)
        return self._texts.read(document, partial(read_document, builder=self._builder))

    def snapshot(self, *, complete: bool) -> Snapshot:
        """Return the snapshot of all documents, without the API server's defaults."""
        return (self._texts or self._builder).snapshot(complete=complete)


def _refuse_top_nodes(document: Document) -> None:
    if _TOP_NODES.search(document.content):
        text = "this is kubectl top nodes, but kschedx needs kubectl top pods -A --containers"
        raise KschedxError("not-an-object", f"{document.name}: {text}")
