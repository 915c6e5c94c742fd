"""The list of the objects that a change creates, alters or deletes, with those that use them.

It names fields, and never has a value. `detection/changed_objects.py` makes the entries.
"""

from collections import Counter
from collections.abc import Collection, Sequence
from enum import StrEnum
from typing import Final, Self

from kschedx.base.record import Record
from kschedx.base.words import join_all
from kschedx.model.cluster.wording.references import ObjectName

HEADINGS: Final = ("CHANGES", "FIELDS", "USED BY")
_MAX_LINES: Final = 6
_MAX_LINES_OF_LONG_CARD: Final = 3
_MAX_FIELDS: Final = 4
_METADATA: Final = frozenset({"annotations", "labels"})


class ChangeAction(StrEnum):
    """What a change does to an object."""

    DELETED = "deleted"
    UPDATED = "updated"
    CREATED = "created"
    WRITTEN = "written"
    """The object is written, and its earlier version was not read. It may stay as it is."""


_SIGNS: Final = dict(zip(ChangeAction, "-~+?", strict=True))


class ObjectChange(Record):
    """One object that a change creates, alters or deletes."""

    action: ChangeAction
    object: ObjectName
    fields: tuple[str, ...] = ()
    """The short names of the changed fields, such as "image" or "data.timeout"."""
    users: tuple[ObjectName, ...] = ()
    """The remaining objects that name this one, as far as they were read."""
    used_by: str = ""
    """Words for the users, such as "3 Ingresses"; empty if there is nothing to say."""
    is_obvious: bool = False
    """Whether the command itself says all this, as `kubectl set image` does."""

    @property
    def changes_only_metadata(self) -> bool:
        return bool(self.fields) and _METADATA.issuperset(self.fields)

    @property
    def message(self) -> str:
        """The entry as a clause, such as "it updates Deployment shop/web (image)"."""
        verb = f"{self.action.removesuffix('d')}s" if self.action != "written" else "writes"
        fields = f" ({', '.join(self.fields)})" if self.fields else ""
        return f"it {verb} {self.object}{fields}" + (
            f", used by {self.used_by}" if self.used_by else ""
        )


class ChangeLine(Record):
    """One line of the table."""

    change: ObjectChange
    is_detail: bool

    def cells(self, *, details: bool) -> tuple[str, str, str]:
        """Return the object, its fields and its users. Only `details` name all fields."""
        change = self.change
        fields = list(change.fields)
        if len(fields) > _MAX_FIELDS and not details:
            fields[_MAX_FIELDS - 1 :] = [f"{len(fields) - _MAX_FIELDS + 1} more"]
        text = "not compared" if change.action is ChangeAction.WRITTEN else ", ".join(fields)
        return f"{_SIGNS[change.action]} {change.object}", text, change.used_by


class ChangeTable(Record):
    """The changes as an answer shows them: what takes away first, and at most six lines."""

    lines: tuple[ChangeLine, ...] = ()
    hidden_line_summary: str = ""
    """Words for the lines that only --details shows; empty if the card has none or all."""

    @classmethod
    def of(cls, changes: Sequence[ObjectChange], max_lines: int = _MAX_LINES) -> Self:
        ordered = sorted(changes, key=_rank)
        is_needless = all(
            each.is_obvious or each.action is ChangeAction.WRITTEN for each in ordered
        )
        shown = 0 if is_needless else len(ordered) if len(ordered) <= max_lines else max_lines - 1
        lines = (ChangeLine(each, index >= shown) for index, each in enumerate(ordered))
        return cls(tuple(lines), _describe_hidden(ordered[shown:]) if shown else "")

    def with_fewer_lines(self) -> Self:
        """Return the table for a card that is too long."""
        return self.of([line.change for line in self.lines], _MAX_LINES_OF_LONG_CARD)

    def is_shown(self, *, details: bool) -> bool:
        """Return whether any line is shown. `details` stands for --details."""
        return bool(self.lines) if details else not self.is_detail

    def says_more_than(self, named: Collection[ObjectName]) -> bool:
        """Return whether an object is deleted, has users, or is altered and not among `named`."""
        changes = (line.change for line in self.lines)
        return any(
            each.action is ChangeAction.DELETED
            or each.users
            or (each.action is ChangeAction.UPDATED and each.object not in named)
            for each in changes
        )

    @property
    def is_detail(self) -> bool:
        """Whether only --details shows the table."""
        return all(line.is_detail for line in self.lines)


def _rank(change: ObjectChange) -> tuple[bool, bool, int, bool]:
    is_uncompared = change.action is ChangeAction.WRITTEN
    position = list(ChangeAction).index(change.action)
    return is_uncompared, change.changes_only_metadata, position, not change.users


def _describe_hidden(changes: Sequence[ObjectChange]) -> str:
    """Return words such as "and 9 more: 2 created, and 7 with other labels or annotations"."""
    counts = Counter(map(_hidden_as, changes))
    if len(counts) == 1:
        return f"and {len(changes)} more {''.join(counts)}"
    parts = [f"{count} {words}" for words, count in counts.items()]
    return f"and {len(changes)} more: {join_all(parts)}" if parts else ""


def _hidden_as(change: ObjectChange) -> str:
    if change.action is ChangeAction.WRITTEN:
        return "not compared"
    return (
        "with only other labels or annotations" if change.changes_only_metadata else change.action
    )
