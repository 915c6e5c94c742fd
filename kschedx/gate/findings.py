"""Finding: one thing that would go wrong, with the place in the manifest that causes it."""

from __future__ import annotations

import hashlib
from collections.abc import Iterable
from enum import StrEnum

from kschedx.api.published import Hidden, published
from kschedx.api.record import Record, replace
from kschedx.cluster.references import ObjectName
from kschedx.fixes.fix import Fix
from kschedx.gate.targets import Change
from kschedx.snapshot.snapshot import Source


class Severity(StrEnum):
    """How bad a finding is, the worst first."""

    ERROR = "error"
    WARNING = "warning"
    NOTE = "note"

    def at_least(self, other: Severity) -> bool:
        order = list(Severity)
        return order.index(self) <= order.index(other)


class FailOn(StrEnum):
    """From which severity on the check fails."""

    ERROR = "error"
    WARNING = "warning"
    NOT_CHECKED = "not-checked"
    NEVER = "never"


class Finding(Record):
    """One rule that one object violates."""

    rule: str
    """The kind of finding; rules never change their name."""
    object: ObjectName
    message: str
    details: tuple[str, ...] = ()
    """The explanation, line by line."""
    fix: Fix | None = None
    about: str = ""
    """Distinguishes findings of the same rule and object: a claim, a quota, a budget."""
    amount: int = 1
    """How much is wrong, such as the number of pods."""
    place: Source | None = None
    """Where the object begins in the manifests."""
    severity: Severity = Severity.ERROR
    command: str = ""
    """What to run instead."""
    effect: str = ""
    """What the cause does to this object, such as "2 of 3 pods get no node"."""
    cause: tuple[str, ...] = ()
    """Message and details that other objects may share; empty if they concern this one alone."""
    about_input: Hidden[bool] = False
    """Whether the finding is about input that could not be checked. A base never hides it."""

    def as_hook(self, event: str) -> Finding:
        """Return the finding with a message that says that its object is a hook of this event."""
        return replace(self, message=f"as a {event} hook: {self.message}")

    @property
    def key(self) -> tuple[str, str, str]:
        """Stays the same if lines move or the cluster changes."""
        return self.rule, str(self.object), self.about

    @published
    def fingerprint(self) -> str:
        """Identifies the finding: stays the same if lines move or the cluster changes."""
        return hashlib.sha256("\0".join(self.key).encode()).hexdigest()[:32]

    @property
    def order(self) -> tuple[str | int, ...]:
        """Sorts the worst first, then by place."""
        place = self.place or Source("")
        severity = list(Severity).index(self.severity)
        return severity, place.file, place.line, place.column, str(self.object), *self.key

    @property
    def lines(self) -> tuple[str, ...]:
        """Message, explanation and fix."""
        fix = self.fix
        fixing = (f"Fix: {fix.summary}", *fix.commands) if fix is not None else ()
        return (self.message, *self.details, *filter(None, (self.command,)), *fixing)


class Checked(Record):
    """A workload in the manifests."""

    object: ObjectName
    place: Source | None
    """Where it begins in the manifests."""
    change: Change
    """Compared with the cluster."""


def position(place: Source | None) -> str:
    """ "web.yaml:12:1"; empty if not known."""
    if place is None:
        return ""
    return f"{place.file}:{place.line}:{place.column}" if place.line else place.file


def part_of(count: int, total: int, noun: str) -> str:
    """ "2 of 5 pods"; "its only pod" if there is one."""
    return f"its only {noun}" if total == 1 else f"{count} of {total} {noun}s"


def worse_than(findings: Iterable[Finding], before: Iterable[Finding]) -> list[Finding]:
    """Those that were not there before, or are worse now."""
    known: dict[tuple[str, str, str], int] = {}
    for finding in before:
        known[finding.key] = max(finding.amount, known.get(finding.key, 0))
    return [f for f in findings if f.amount > known.get(f.key, 0)]
