"""CheckReport: the answer to `kschedx check`: what goes wrong if the manifests are applied."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping, Sequence

from kschedx.api.published import Hidden, published
from kschedx.api.record import Record
from kschedx.api.words import counted
from kschedx.cluster.references import ObjectName
from kschedx.fixes.fix import Fix
from kschedx.gate.delivery import deletions
from kschedx.gate.findings import Checked, FailOn, Finding, Severity, position
from kschedx.reports.report import Report
from kschedx.snapshot.snapshot import Source


class Affected(Record):
    """An object with a problem."""

    object: ObjectName
    place: Source | None
    """Where it begins in the manifests."""
    effect: str
    """Such as "2 of 3 pods get no node"; empty if the problem's message says it all."""
    amount: int
    """How much is wrong, such as the number of pods."""
    command: str
    """What to run instead."""
    fingerprint: str
    """Identifies the finding: stays the same if lines move or the cluster changes."""

    @property
    def position(self) -> str:
        """ "web.yaml:12:1"; empty if not known."""
        return position(self.place)


class Problem(Record):
    """One cause, and all objects that it affects."""

    rule: str
    """The kind of finding; rules never change their name."""
    severity: Severity
    message: str
    details: tuple[str, ...]
    """The explanation, line by line."""
    fix: Fix | None
    """For the first object; it may help the others too."""
    objects: tuple[Affected, ...]

    @property
    def named(self) -> str:
        """The object, or how many there are."""
        only = len(self.objects) == 1
        return str(self.objects[0].object) if only else counted(len(self.objects), "object")

    @property
    def position(self) -> str:
        """That of the only object."""
        return self.objects[0].position if len(self.objects) == 1 else ""

    @classmethod
    def of(cls, findings: Sequence[Finding]) -> Problem:
        """`findings`: one or more with the same cause."""
        first = findings[0]
        message, details = first.message, first.details
        if len(findings) > 1:
            message, *rest = first.cause
            details = tuple(rest)
        objects = (
            Affected(f.object, f.place, f.effect, f.amount, f.command, f.fingerprint)
            for f in findings
        )
        fix = next((finding.fix for finding in findings if finding.fix is not None), None)
        return cls(first.rule, first.severity, message, details, fix, tuple(objects))


class CheckReport(Report, kw_only=True):
    """What goes wrong if the manifests are applied."""

    node_count: int
    checked: tuple[Checked, ...]
    findings: tuple[Finding, ...]
    """One for each object and cause, the worst first."""
    fail_on: FailOn = FailOn.ERROR
    """The check fails if a finding is at least this severe."""
    accepted: int = 0
    """Findings that the baseline accepts; they are left out."""
    in_base: int = 0
    """Findings that are no worse than with the base manifests; they are left out."""
    compared_to_base: bool = False
    not_checked: tuple[ObjectName, ...] = ()
    """The objects that make pods and were not checked, even if their findings are left out."""
    deleted: tuple[ObjectName, ...] = ()
    """The objects that only the base has, and that the change deletes."""
    seem_unchanged: Hidden[tuple[ObjectName, ...]] = ()
    skipped: Hidden[tuple[str, ...]] = ()
    """The notes on objects that do not matter."""
    notes: tuple[str, ...] = ()

    @published
    def problems(self) -> tuple[Problem, ...]:
        """Findings with the same cause are one problem; the worst first."""
        groups: dict[object, list[Finding]] = {}
        for index, finding in enumerate(self.findings):
            key = (finding.severity, finding.rule, finding.cause) if finding.cause else index
            groups.setdefault(key, []).append(finding)
        return tuple(map(Problem.of, groups.values()))

    @published
    def failed(self) -> bool:
        """Whether the check fails."""
        return bool(self.failing)

    @published
    def counts(self) -> Mapping[Severity, int]:
        """Severity -> number of findings."""
        return {s: sum(finding.severity is s for finding in self.findings) for s in Severity}

    @published
    def message(self) -> str:
        """Such as "2 errors and 1 warning in 5 workloads, checked against 12 nodes"."""
        from kschedx.gate.rules.not_checked import NotChecked  # slow, and only `check` needs it

        new = "new " if self.compared_to_base else ""
        counts = Counter(
            finding.severity
            for finding in self.findings
            if finding.rule != NotChecked.code or finding.severity is not Severity.NOTE
        )
        problems = [counted(counts[each], f"{new}{each}") for each in Severity if counts[each]]
        found = " and ".join(", ".join(problems).rsplit(", ", 1))
        against = f"checked against {counted(self.node_count, 'node')}"
        unchecked = f"{counted(len(self.not_checked), 'object')} not checked"
        if found or not self.not_checked:
            workloads = counted(len(self.checked), "workload")
            sentence = f"{found or f'no {new}problems'} in {workloads}, {against}"
            return f"{sentence}; {unchecked}" if self.not_checked else sentence
        rest = len({each.object for each in self.checked}.difference(self.not_checked))
        others = f"; nothing found in {counted(rest, 'other workload')}, {against}"
        return unchecked + others if rest else unchecked

    @property
    def deletions(self) -> tuple[str, ...]:
        """A sentence about `deleted`, if there are any."""
        return deletions(self.deleted)

    @property
    def failing(self) -> tuple[Finding, ...]:
        """The findings that make the check fail."""
        return tuple(filter(self.fails, self.findings))

    def fails(self, finding: Finding) -> bool:
        """Return whether this finding makes the check fail."""
        from kschedx.gate.rules.table import RULE  # slow, and only `check` needs it

        if self.fail_on is FailOn.NOT_CHECKED:
            return RULE[finding.rule].leaves_unchecked or finding.severity.at_least(
                Severity.WARNING
            )
        return self.fail_on is not FailOn.NEVER and finding.severity.at_least(
            Severity(self.fail_on.value)
        )

    @property
    def left_out(self) -> tuple[str, ...]:
        """How many findings are not reported, and why."""
        lines = []
        if self.in_base:
            lines.append(f"{counted(self.in_base, 'finding')} no worse than in the base manifests")
        if self.accepted:
            lines.append(f"{counted(self.accepted, 'finding')} accepted by the baseline")
        return tuple(lines)
