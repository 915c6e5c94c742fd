"""Cause: one thing that stands in a pod's way, with its numbers; shared by all schedulers."""

from __future__ import annotations

import enum
from typing import Any, ClassVar, Final

from kschedx.api.record import Record


class Outcome(enum.IntEnum):
    """What a rule decides about a pod on a node, mildest first. Unknown does not count as fitting."""

    FITS = 0
    NOT_CHECKED = 1
    UNSCHEDULABLE = 2
    """Evicting pods might help. Upstream's Unschedulable."""
    UNRESOLVABLE = 3
    """No eviction helps. Upstream's UnschedulableAndUnresolvable."""

    @property
    def upstream(self) -> str:
        return {
            Outcome.FITS: "Success",
            Outcome.UNSCHEDULABLE: "Unschedulable",
            Outcome.UNRESOLVABLE: "UnschedulableAndUnresolvable",
            Outcome.NOT_CHECKED: "NotChecked",
        }[self]


# For code that runs for every node: Python 3.11 takes long to find a member of an enum.
FITS: Final = Outcome.FITS
NOT_CHECKED: Final = Outcome.NOT_CHECKED
UNSCHEDULABLE: Final = Outcome.UNSCHEDULABLE
UNRESOLVABLE: Final = Outcome.UNRESOLVABLE


class Cause(Record):
    """One cause with its numbers. Each subclass is one cause; its fields are the facts.

    Subclasses set `code` (kebab-case, part of the public JSON) and, if evictions can help,
    `default_outcome`.
    """

    code: ClassVar[str]
    default_outcome: ClassVar[Outcome] = Outcome.UNRESOLVABLE

    @property
    def outcome(self) -> Outcome:
        return self.default_outcome

    def sentence(self) -> str:
        """The fact in one plain sentence, with need and supply in units. No advice, no full stop."""
        raise NotImplementedError

    def shared(self) -> str:
        """The same without names that belong to one pod alone: equal for pods with one cause."""
        return self.sentence()

    def facts(self) -> dict[str, Any]:
        """The fields by name, for machines."""
        return {name: getattr(self, name) for name in self.__struct_fields__}

    def subject(self) -> str:
        """The name of the cause in a table, such as "insufficient cpu".

        Nodes whose causes have the same code and subject share one row.
        """
        return self.code.replace("-", " ")

    def alike(self) -> str:
        """The subject without the value that differs from node to node.

        If many nodes differ in that value alone, they share one row as well.
        """
        return self.subject()

    def detail(self) -> str:
        """What the table adds below the subject for a single node; may be empty."""
        return self.sentence()

    def short_by(self) -> int | None:
        """How much is missing, to find the closest node; None if the cause has no amount."""
        return None


class SnapshotLacks(Cause):
    """The snapshot does not contain a kind that the rule needs."""

    code: ClassVar[str] = "snapshot-lacks"
    default_outcome: ClassVar[Outcome] = Outcome.NOT_CHECKED
    kind: str
    what: str = ""
    """What the rule would have looked up, such as "PersistentVolumeClaim prod/data"."""
    namespace: str = ""
    """The namespace without such objects; empty if they are cluster-scoped, or missing everywhere."""

    @classmethod
    def named(cls, kind: str, key: str) -> SnapshotLacks:
        """One object, by "namespace/name" or name, of a kind that the snapshot does not contain."""
        return cls(kind, f"{kind} {key}", key.rpartition("/")[0])

    @property
    def _objects(self) -> str:
        return f"{self.kind} objects" + (
            f" of namespace {self.namespace}" if self.namespace else ""
        )

    def sentence(self) -> str:
        looked_up = f" ({self.what})" if self.what else ""
        return f"the snapshot contains no {self._objects}{looked_up}"

    def subject(self) -> str:
        return f"not checked: no {self._objects} in the snapshot"

    def detail(self) -> str:
        return ""


class NotModelled(Cause):
    """kschedx does not replay the rule."""

    code: ClassVar[str] = "not-modelled"
    default_outcome: ClassVar[Outcome] = Outcome.NOT_CHECKED
    what: str
    """The rule and what it decides here, such as "allocation of device claims (gpu)"."""

    def sentence(self) -> str:
        return f"{self.what} is not modelled"

    def subject(self) -> str:
        return f"not modelled: {self.what}"

    def detail(self) -> str:
        return ""


class FilterFailed(Cause):
    """A filter returns an error for a node, but that does not end the scheduling cycle."""

    code: ClassVar[str] = "filter-failed"
    error: str
    """The scheduler's own text."""
    cause: Cause | None = None

    def sentence(self) -> str:
        return f"a filter fails ({self.error if self.cause is None else self.cause.sentence()})"

    def facts(self) -> dict[str, Any]:
        return {"error": self.error}
