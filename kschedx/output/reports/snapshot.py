"""The report of `kschedx snapshot`, which saves a cluster's objects to a file.

The report says what the file holds and what could not be read. A "redacted" snapshot has its names
replaced so that it can be shared. To verify that this changes no answer, kschedx "replays" the
scheduling of Pending pods before and after: it computes what the scheduler would decide.
"""

from collections.abc import Iterator, Mapping
from typing import Final

from kschedx.base.record import Record
from kschedx.base.words import Paragraph, format_count
from kschedx.output.markers import published

_MAX_KINDS: Final = 8
_MEGABYTE: Final = 1_000_000


class SnapshotReport(Record):
    """A description of a saved snapshot file."""

    file: str
    size_bytes: int
    """The size of the file."""
    kubernetes_version: str | None
    """The cluster's version, such as "v1.35.4"; null if unknown."""
    taken_at: str | None
    """The time at which the cluster was read, in RFC 3339 format; null if unknown."""
    counts: Mapping[str, int]
    """Number of objects of each kind. Kinds without objects are omitted."""
    complete: bool
    """Whether the absence of a kind from the file means that the cluster has no such objects.

    If false, an absent kind may simply not have been read.
    """
    unread: tuple[str, ...] = ()
    """Kinds that could not be read."""
    redacted: bool = False
    tables: bool = False
    """Whether pods and nodes are saved as compact tables, which only kschedx can read."""
    replayed: int = 0
    """Number of Pending pods that were used to verify the redaction of the snapshot.

    Their scheduling was replayed before and after redaction, and the results were equal.
    """
    dropped_messages: int = 0
    """Number of scheduler messages left out of the file because they could not be redacted."""
    notes: tuple[str, ...] = ()
    namespaces: tuple[str, ...] = ()
    """The namespaces that the file has, if the others could not be read; otherwise empty."""

    @published
    def message(self) -> str:
        """One sentence with the file's name, number of objects and size."""
        if self.size_bytes >= _MEGABYTE:
            size = f"{self.size_bytes / 1e6:,.1f} MB"
        else:
            size = f"{self.size_bytes / 1e3:,.1f} kB"
        return f"{self.file}: saved {sum(self.counts.values()):,} objects, {size}"

    def paragraphs(self) -> Iterator[Paragraph]:
        """Yield the (heading, text) pairs that describe the file, below the first sentence."""
        taken = f", taken at {self.taken_at}" if self.taken_at else ""
        yield "Cluster", f"{self.kubernetes_version or 'version not known'}{taken}"
        kinds = sorted(self.counts.items(), key=lambda item: (-item[1], item[0]))
        most_common = ", ".join(f"{count:,} {kind}" for kind, count in kinds[:_MAX_KINDS])
        other_count = sum(count for _, count in kinds[_MAX_KINDS:])
        yield (
            "Objects",
            f"{most_common}, {other_count:,} of other kinds" if other_count else most_common,
        )
        if self.tables:
            yield "Format", "pods and nodes are compact tables; use --plain for kubectl or jq"
        if self.namespaces:
            yield "Scope", f"only {', '.join(self.namespaces)}: other namespaces were not read"
        if self.namespaces and "Node" in self.unread:
            yield "Unread", f"nodes and {format_count(len(self.unread) - 1, 'more kind')}"
        elif self.unread:
            yield "Unread", ", ".join(self.unread)
        if not (self.complete or self.namespaces):
            yield "Complete", "unknown: a kind without objects is treated as not read"
        yield from self._redaction_paragraphs()

    def _redaction_paragraphs(self) -> Iterator[Paragraph]:
        """Yield how the redaction was verified, and which scheduler messages it has dropped."""
        messages = format_count(self.dropped_messages, "recorded message")
        if self.dropped_messages and not self.replayed:
            yield "Redacted", f"left out {messages} that may contain names"
            yield "Warning", "the file no longer shows why a pod is Pending: add the nodes"
            return
        if self.redacted and "Node" not in self.counts and not self.replayed:
            yield (
                "Redacted",
                "without nodes nothing was replayed; messages keep their known reasons",
            )
        elif self.redacted:
            pods = format_count(self.replayed, "Pending pod")
            yield "Redacted", f"{pods} replayed before and after, with equal results"
        if self.dropped_messages:
            yield "Redacted", f"left out {messages} that the replay does not reproduce exactly"
