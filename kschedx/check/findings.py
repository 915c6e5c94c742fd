"""The findings of `check`, and their severities."""

from __future__ import annotations

import hashlib
from collections.abc import Hashable, Iterable, Iterator, Sequence
from enum import StrEnum
from typing import Literal

from kschedx.base.published import Hidden, published
from kschedx.base.record import Record, replace
from kschedx.base.words import agree, end_sentence, join_names
from kschedx.cluster.ownership import workload_kind
from kschedx.cluster.pod_creation import CreationRefusal
from kschedx.cluster.references import ObjectName
from kschedx.fixes.diffs import Diff
from kschedx.fixes.edits.edit import POD_SPEC_PATHS
from kschedx.fixes.edits.manual import ManualStep
from kschedx.fixes.fix import Fix, for_manifests
from kschedx.fixes.harm import is_deep_cut
from kschedx.fixes.order import MAX_SHOWN, choose
from kschedx.fixes.remedy_kinds import RemedyKind
from kschedx.risks.risk import Risk
from kschedx.rows.effects import effect_sentence
from kschedx.rows.row import Label, Row, within_card
from kschedx.simulate.effect import Effect, LastingLoss, lasting_losses
from kschedx.snapshot.files.field_path import FieldPath, ManifestField
from kschedx.snapshot.snapshot import Source

WorkloadDifference = Literal["new", "scaled", "changed", "same"]


class Severity(StrEnum):
    """The severity of a finding. The values are ordered from most to least severe."""

    ERROR = "error"
    WARNING = "warning"
    NOTE = "note"

    def at_least(self, other: Severity) -> bool:
        order = list(Severity)
        return order.index(self) <= order.index(other)


class FailOn(StrEnum):
    """The lowest severity that makes the check fail."""

    ERROR = "error"
    WARNING = "warning"
    NOT_CHECKED = "not-checked"
    NEVER = "never"


class CheckOutcome(StrEnum):
    """What would become of a change. The values are listed from worst to best."""

    FAILS = "fails"
    """The API server refuses it, or some of its pods would not run."""
    AT_RISK = "at-risk"
    """It completes only in some orders of events, or only if a failing workload recovers."""
    NOT_CHECKED = "not-checked"
    PASSES = "passes"


class Suspect(Record):
    """A field that may be the cause of a finding.

    It is reported only if the manifest contains it.
    """

    path: FieldPath
    in_pod: bool = False
    """Whether `path` is relative to the pod spec instead of the top of the manifest."""
    object: ObjectName | None = None
    """The object that has the field; None if that is the object that the finding is about."""
    hides_value: bool = False
    """Whether an excerpt shows only its key, as the value may be secret."""

    def paths_in(self, kind: str) -> tuple[FieldPath, ...]:
        """Return the path from the top of an object of this kind, once for each template."""
        if self.in_pod and len(templates := workload_kind(kind).template_paths) > 1:
            return tuple(("spec", *template, "spec", *self.path) for template in templates)
        start = POD_SPEC_PATHS.get(kind, "/spec/tasks/template/spec") if self.in_pod else ""
        return ((*start.split("/")[1:], *self.path),)


class Finding(Record):
    """A violation of one rule by one object."""

    rule: str
    """The code of the rule, such as "unschedulable". Codes never change."""
    object: ObjectName
    headline: Hidden[str]
    """A clause that names the object and what would happen to it."""
    label: Hidden[str] = ""
    """The cause in a few words.

    The text output prints it below the manifest line that is at fault.
    """
    rows: tuple[Row, ...] = ()
    """The facts that decide the finding, its harm, and the doubts."""
    outlook: Hidden[str] = ""
    """Sentences on the state in which it ends, such as "The 3 old pods keep serving."."""
    fixes: tuple[Fix, ...] = ()
    """The best few fixes, in the order in which to try them."""
    suspects: Hidden[tuple[Suspect, ...]] = ()
    """The fields that may be at fault. The first that the manifests contain becomes `field`."""
    field: ManifestField | None = None
    """The field of the manifests that is at fault; null if no single field is."""
    about: str = ""
    """The subject of the finding, such as a claim, a quota or a disruption budget.

    It distinguishes findings with the same rule and object.
    """
    amount: int = 1
    """The size of the problem, such as the number of affected pods."""
    place: Source | None = None
    """The position in the manifests at which the object begins."""
    severity: Severity = Severity.ERROR
    command: str = ""
    """A command that renders the object into plain manifests and checks the result.

    It is set only for input that must be rendered first, such as a Helm chart.
    """
    effect: str = ""
    """The effect of the problem on this object, such as "2 of 3 pods get no node"."""
    cause: tuple[str, ...] = ()
    """A description of the cause, without details that are specific to the object.

    Findings with the same cause have equal values. It is empty if the cause concerns only this
    object.
    """
    shared_cause: Hidden[Hashable] = None
    """The values that `cause` describes, if a diagnosis has them. They then group the findings."""
    blames_other_object: Hidden[bool] = False
    """Whether `label` is about another object, such as a quota. It then goes in the headline."""
    about_input: Hidden[bool] = False
    """Whether the finding is about input that cannot be checked, such as an unrendered Helm chart.

    --base never hides such findings.
    """
    refusal: Hidden[CreationRefusal | None] = None
    """The API server's refusal of the object's pods, if the finding is about that."""
    has_assumptions: Hidden[bool] = False
    """Whether the rows say what admission is assumed to add to pods, as those of a rollout do."""
    effects: tuple[Effect, ...] = ()
    """What happens to the Ready pods of each workload that the object's change touches."""
    correction: Hidden[tuple[tuple[str, str | int | None], ...]] = ()
    """The values that a manual fix 1 gives `field`, or the keys beside it. None removes one."""
    clusters: tuple[str, ...] = ()
    """The folders of the clusters that have the finding, if the input is for several."""
    risks: Hidden[tuple[Risk, ...]] = ()
    """The risks that its simulation has found. Without any, its rule names one."""
    at_most: Hidden[Severity | None] = None
    """Its severity, if that is lower than its rule's and the settings give none."""

    @published
    def harmed(self) -> tuple[LastingLoss, ...]:
        """The other workloads that lose Ready pods for good. `--fail-on harm` fails for them."""
        return lasting_losses(self.effects)

    def with_rows(self, *rows: Row) -> Finding:
        """Return the finding with these rows too, in the order and the number of a card."""
        return replace(self, rows=within_card((*self.rows, *rows), keep=[Label.PREEMPTION]))

    def as_warning(self, note: str) -> Finding:
        """Return an error that is a warning unless the settings say otherwise, with the reason."""
        return replace(self, rows=(*self.rows, Row(Label.NOTE, note)), at_most=Severity.WARNING)

    def as_hook(self, event: str) -> Finding:
        return replace(self, headline=f"as a {event} hook, {self.headline}")

    @published
    def message(self) -> str:
        """The finding in one line: which object is affected, what would happen to it, and why."""
        return f"{self.headline}: {self.label}" if self.label else self.headline

    @published
    def notes(self) -> tuple[str, ...]:
        """The rows as plain lines without those of --details, and then the outlook."""
        return notes_of(self.rows, self.effects, self.outlook)

    @published
    def details(self) -> tuple[str, ...]:
        """The rows that --details adds as plain lines, such as the causes on all nodes."""
        return details_of(self.rows)

    @published
    def remedy(self) -> str:
        """The text of the first fix that no simulation has tested; usually empty."""
        return remedy_of(self.fixes)

    @published
    def fix(self) -> Fix | None:
        """The first fix that the author of the manifests can make alone, or else the first fix."""
        return own_fix(self.fixes)

    @property
    def points_at(self) -> Source | None:
        return self.place if self.field is None else self.field.place

    @property
    def key(self) -> tuple[str, str, str]:
        """The identity of the finding. It stays the same if lines move or the cluster changes."""
        return self.rule, str(self.object), self.about

    @published
    def fingerprint(self) -> str:
        """A hash that identifies the finding, even if lines move or the cluster changes."""
        return hashlib.sha256("\0".join(self.key).encode()).hexdigest()[:32]

    @property
    def order(self) -> tuple[str | int, ...]:
        place = self.place or Source("")
        severity = list(Severity).index(self.severity)
        return severity, place.file, place.line, place.column, str(self.object), *self.key

    @property
    def lines(self) -> tuple[str, ...]:
        """The short form of the finding as plain lines, for the formats of CI servers."""
        fixes = (line for fix in self.fixes if not fix.is_detail for line in _fix_lines(fix))
        return tuple(filter(None, (self.message, *self.notes, self.command, *fixes)))


def _fix_lines(fix: Fix) -> Iterator[str]:
    yield f"Fix: {fix.action}"
    for row in (row for row in fix.rows if not row.is_detail):
        yield f"{row.label}: {row.text}".rstrip()
        yield from row.lines


class Checked(Record):
    """A workload in the manifests that the check looked at."""

    object: ObjectName
    place: Source | None
    """The position in the manifests at which the workload begins."""
    change: WorkloadDifference
    """The way in which the manifest differs from the workload in the cluster."""


def notes_of(rows: Iterable[Row], effects: Iterable[Effect], outlook: str) -> tuple[str, ...]:
    """Return the rows and the table of the short answer as plain lines, and then the outlook."""
    table = (
        Row(Label.HARM, effect_sentence(e))
        for e in effects
        if e.is_serious and (e.is_bystander or e.is_subject)
    )
    lines = (end_sentence(row.statement.text) for row in (*rows, *table) if not row.is_detail)
    return tuple(filter(None, (*lines, outlook)))


def details_of(rows: Iterable[Row]) -> tuple[str, ...]:
    """Return the rows that only --details shows, as plain lines."""
    return tuple(row.statement.text for row in rows if row.is_detail)


def remedy_of(fixes: Iterable[Fix]) -> str:
    """Return the text of the first fix that no simulation has tested; empty if there is none."""
    return next((fix.text for fix in fixes if not (fix.replayed or fix.is_detail)), "")


def manual_fixes(action: str, result: str, *notes: Row, diff: Diff | None = None) -> tuple[Fix]:
    """Return the fixes of a finding whose only fix is not simulated."""
    step = ManualStep(action, notes, result=result, diff=diff, remedy=RemedyKind.CORRECT_VALUE)
    return (Fix.of_manual_step(step),)


def keep_old_value(*notes: Row) -> Fix:
    """Return the fix that takes a refused change back."""
    result, kind = "the API server accepts the manifest", RemedyKind.ROLLBACK
    step = ManualStep("Keep the old value", notes, result=result, remedy=kind, targeted=True)
    return Fix.of_manual_step(step)


def own_fix(fixes: Sequence[Fix]) -> Fix | None:
    """Return the first fix that the author of the manifests can make alone, or else the first.

    Scripts act on it. So it cuts no request by more than half if more of the same nodes would do.
    """
    fixes = [fix for fix in fixes if not fix.is_detail]
    if any(fix.remedy_kind in (RemedyKind.GROW_POOL, RemedyKind.ADD_MACHINES) for fix in fixes):
        fixes = [fix for fix in fixes if not any(map(is_deep_cut, fix.edits))] or fixes
    return next((fix for fix in fixes if not fix.ask), next(iter(fixes), None))


def for_finding(fixes: Iterable[Fix]) -> tuple[Fix, ...]:
    """Return the best fixes as changes of the manifests. A last resort is only for --details."""
    best = choose(fixes)[:MAX_SHOWN]
    return tuple(for_manifests(fix) for fix in best if fix.is_last_resort or not fix.is_detail)


def position(place: Source | None) -> str:
    """Format a place in a file, such as "web.yaml:12:1". Return "" if it is unknown."""
    if place is None:
        return ""
    return f"{place.file}:{place.line}:{place.column}" if place.line else place.file


def part_of(count: int, total: int, noun: str) -> str:
    """Format a part of a total, such as "2 of 5 pods", or "its only pod" if the total is 1."""
    return agree(total, f"its only {noun}", f"{count} of {total} {noun}s")


def pods_would_not(count: int, total: int, name: ObjectName, verb: str, noun: str = "pod") -> str:
    """Format a clause such as "2 of the 5 pods of Deployment prod/web would not start"."""
    if name.kind == "Pod":
        return f"{name} would not {verb}"
    if total == 1:
        return f"the only {noun} of {name} would not {verb}"
    if count == total:
        return f"none of the {total} {noun}s of {name} would {verb}"
    return f"{count} of the {total} {noun}s of {name} would not {verb}"


def deletions(names: Sequence[ObjectName]) -> tuple[str, ...]:
    """Return a sentence that names the objects which a change deletes, if there are any."""
    return (f"the change deletes {join_names(list(map(str, names)))}",) if names else ()


def worse_than(findings: Iterable[Finding], before: Iterable[Finding]) -> list[Finding]:
    """Return the findings that are not in `before`, or that have a larger amount now."""
    amounts: dict[tuple[str, str, str], int] = {}
    for finding in before:
        amounts[finding.key] = max(finding.amount, amounts.get(finding.key, 0))
    return [f for f in findings if f.amount > amounts.get(f.key, 0)]
