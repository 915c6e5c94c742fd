"""SnapshotReport: the answer to `kschedx snapshot`: what the file contains."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Final

from kschedx.api.published import published
from kschedx.api.record import Record
from kschedx.api.words import Paragraph, counted

_MOST_KINDS: Final = 8
_MEGABYTE: Final = 1_000_000


class SnapshotReport(Record):
    """What was saved."""

    file: str
    size_bytes: int
    """0 until the file is written."""
    kubernetes_version: str | None
    """Such as "v1.35.4"; null if not known."""
    taken_at: str | None
    """RFC 3339; null if not known."""
    counts: Mapping[str, int]
    """Kind -> number of objects, without empty kinds."""
    complete: bool
    """The cluster has no objects of the missing kinds. False: they may not have been read."""
    unread: tuple[str, ...] = ()
    """Kinds that could not be read."""
    redacted: bool = False
    tables: bool = False
    """Pods and nodes are saved as tables, which only kschedx reads."""
    replayed: int = 0
    """Pending pods that were replayed before and after redaction, with equal results."""
    dropped_messages: int = 0
    """Recorded messages that could not be redacted and are left out."""
    notes: tuple[str, ...] = ()

    @published
    def message(self) -> str:
        """The size of the file, in one sentence."""
        megabytes = self.size_bytes >= _MEGABYTE
        size = (
            f"{self.size_bytes / 1e6:,.1f} MB" if megabytes else f"{self.size_bytes / 1e3:,.1f} kB"
        )
        return f"{self.file}: saved {sum(self.counts.values()):,} objects, {size}"

    def paragraphs(self) -> Iterator[Paragraph]:
        """What the file contains, and what it lacks."""
        taken = f", taken at {self.taken_at}" if self.taken_at else ""
        yield "Cluster", f"{self.kubernetes_version or 'version not known'}{taken}"
        kinds = sorted(self.counts.items(), key=lambda item: (-item[1], item[0]))
        largest = ", ".join(f"{count:,} {kind}" for kind, count in kinds[:_MOST_KINDS])
        others = sum(count for _, count in kinds[_MOST_KINDS:])
        yield "Objects", f"{largest}, {others:,} of other kinds" if others else largest
        if self.tables:
            yield "Format", "pods and nodes are compact tables; use --plain for kubectl or jq"
        if self.unread:
            yield "Unread", ", ".join(self.unread)
        if not self.complete:
            yield "Complete", "unknown: a kind without objects is treated as not read"
        if self.redacted:
            pods = counted(self.replayed, "Pending pod")
            yield "Redacted", f"{pods} replayed before and after, with equal results"
        if self.dropped_messages:
            messages = counted(self.dropped_messages, "recorded message")
            yield "Redacted", f"left out {messages} that the replay does not reproduce exactly"
