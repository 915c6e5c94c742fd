"""The type `Finding`: one problem that `kschedx check` reports for one object of the manifests.

An example is "Deployment shop/web would have pods without a node", under the rule `unschedulable`,
at web.yaml:12. A finding inherits its text from `RiskOrigin`: a `headline`, a `label` with the
cause, and `rows`, which are labelled lines with further facts.
"""

from __future__ import annotations

import hashlib
from collections.abc import Iterable, Iterator
from enum import StrEnum
from typing import Any, NamedTuple

from kschedx.advice.fix import Fix
from kschedx.advice.fixes import RejectedFix
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.record import Record, replace
from kschedx.base.words import as_sentence_unless_ended
from kschedx.changes.verdicts.assessment import Assessment
from kschedx.changes.verdicts.doubt_subject import Uncertainty
from kschedx.changes.verdicts.origin import RiskOrigin
from kschedx.changes.verdicts.risk import RiskTopic, Verdict
from kschedx.model.cluster.wording.command_line import (
    NO_COMMAND,
    CommandLine,
)
from kschedx.model.snapshot.field_path import ManifestField
from kschedx.model.snapshot.snapshot import Source
from kschedx.rows.effects import effect_sentence
from kschedx.rows.row import Label, Row
lazy from kschedx.advice.harm import is_deep_cut
lazy from kschedx.advice.remedies.corrections.corrected import CorrectionResult
lazy from kschedx.advice.searches.origin_cache import OriginCache


class Severity(StrEnum):
    """The severity of a finding. The values are ordered from most to least severe."""

    ERROR = "error"
    WARNING = "warning"
    NOTE = "note"


class FindingMixin:
    """A mixin that derives the message and the best fix of a finding, or of a group of findings.

    The class that uses it must have `headline`, `label` and `fixes`.
    """

    __slots__ = ()

    @property
    def message(self: Any) -> str:
        """One line that says which objects are affected, what would happen to them, and why."""
        return ": ".join(filter(None, (self.headline, self.label)))

    @property
    def fix(self: Any) -> Fix | None:
        """The first fix that the author of the manifests can make alone, or else the first fix."""
        fixes: list[Fix] = [fix for fix in self.fixes if not fix.is_detail]
        # Scripts apply this fix unseen. So if more nodes would do, avoid a fix that cuts a request
        # by more than half.
        if any(fix.remedy_kind in (RemedyKind.GROW_POOL, RemedyKind.ADD_MACHINES) for fix in fixes):
            fixes = [fix for fix in fixes if not any(map(is_deep_cut, fix.edits))] or fixes
        for fix in fixes:
            if not fix.ask:  # `ask` names somebody else who has to make the fix
                return fix
        return fixes[0] if fixes else None


class FindingSearch(Record, eq=False):
    """The data from which the fixes of one finding can be searched for later."""

    shared: OriginCache
    """The simulations that the searches for all findings of one apply share."""
    corrected: CorrectionResult | None
    """The corrections that were tried, if a mistake in the manifests is the cause; else None."""


class FindingKey(NamedTuple):
    """The identity of a finding. It stays the same if lines move or the cluster changes.

    Users store these three strings in baselines, and their hash is the finding's fingerprint. So
    neither their order nor the spelling of an `about` may change.
    """

    rule: str
    object: str
    about: str


class Finding(RiskOrigin, FindingMixin, kw_only=True):
    """A risk or a doubt that one object causes, with its rule and its place."""

    fixes: tuple[Fix, ...] = ()
    """The best few fixes, in the order in which to try them."""
    rejected_fixes: tuple[RejectedFix, ...] = ()
    """One example of each kind of edits that a rule has left out."""
    corrected_values: tuple[tuple[str, str | int | None], ...] = ()
    """The (key, value) pairs that the first fix writes into the manifest, if it is that simple.

    Each key is the field at fault, or a field beside it. A value of None removes the field.
    """
    search: FindingSearch | None = None
    """None if the finding has its fixes already, or gets only those that need no simulation."""
    place: Source | None = None
    """The position in the manifests at which the object begins."""
    command: CommandLine = NO_COMMAND
    """A command that renders the object into plain manifests and checks the result.

    It is set only for input that must be rendered first, such as a Helm chart.
    """
    is_about_unchecked_input: bool = False
    """Whether the finding is about input that cannot be checked, which --base never hides."""
    rule: str
    """The code of the rule, such as "unschedulable". Codes never change."""
    severity: Severity = Severity.ERROR
    field: ManifestField | None = None
    """The field of the manifests that is at fault; None if no single field is."""
    clusters: tuple[str, ...] = ()
    """The folders of the clusters that have the finding, if the input is for several."""
    topic: RiskTopic = RiskTopic.OTHER
    assessment: Assessment = Assessment()
    """The doubt or the risks behind the finding. One object can put several workloads at risk."""
    lowered_severity: Severity | None = None
    """A lower severity to use instead of the rule's, unless the settings give one; else None."""
    is_new: bool = True
    """False if the cause existed before the change, and is reported because it affects it."""
    later_namesakes: int = 0
    """The number of manifests with the object's name that follow the one which is meant."""

    @property
    def notes(self) -> tuple[str, ...]:
        """The rows as plain lines without those of --details, and then the outlook."""
        rows = list(self.rows)
        for effect in self.effects:
            # The subject is the changed workload, and a bystander is any other that loses pods.
            if effect.is_serious and (effect.is_bystander or effect.is_change_target):
                rows.append(Row(Label.HARM, effect_sentence(effect)))
        lines = (as_sentence_unless_ended(row.statement.text) for row in rows if not row.is_detail)
        return tuple(filter(None, (*lines, self.outlook)))

    @property
    def details(self) -> tuple[str, ...]:
        """The rows that --details adds as plain lines, such as the causes on all nodes."""
        return tuple(row.statement.text for row in self.rows if row.is_detail)

    @property
    def harms_others(self) -> bool:
        """Whether other workloads lose Ready pods for good. `--fail-on harm` fails for that."""
        return any(effect.is_harmed for effect in self.effects)

    @property
    def leaves_object_unchecked(self) -> bool:
        """Whether the finding says that it is unknown if its object gets its pods."""
        return any(doubt.is_about_outcome for doubt in self.assessment.doubts)

    def as_warning(self, note: str) -> Finding:
        """Lower an error to a warning, unless the settings say otherwise. `note` says why."""
        return replace(
            self, rows=(*self.rows, Row(Label.NOTE, note)), lowered_severity=Severity.WARNING
        )

    @property
    def reported_position(self) -> Source | None:
        """The position of the field at fault, or else that of the object; None if unknown."""
        return self.place if self.field is None else self.field.place

    @property
    def key(self) -> FindingKey:
        return FindingKey(self.rule, str(self.object), self.about)

    @property
    def is_about_deletion(self) -> bool:
        """Whether the finding only says that the effect of a deletion is not simulated."""
        uncertainties = {doubt.subject.uncertainty for doubt in self.assessment.doubts}
        return uncertainties == {Uncertainty.EFFECT_OF_DELETION}

    @property
    def fingerprint(self) -> str:
        """A hash that identifies the finding, even if lines move or the cluster changes."""
        return hashlib.sha256("\0".join(self.key).encode()).hexdigest()[:32]

    @property
    def sort_key(self) -> tuple[str | int, ...]:
        """The sort key: the most severe first, and then by position in the files.

        Among errors, harm comes last, since it often follows from another one.
        """
        place = self.place or Source("")
        severity = list(Severity).index(self.severity)
        is_harm = self.assessment.verdict is Verdict.UNSAFE
        position = place.file, place.line, place.column
        return severity, is_harm, *position, str(self.object), *self.key

    @property
    def lines(self) -> tuple[str, ...]:
        """The short form of the finding as plain lines, for the formats of CI servers."""
        fixes = (line for fix in self.fixes if not fix.is_detail for line in _fix_lines(fix))
        return tuple(filter(None, (self.message, *self.notes, self.command, *fixes)))


def _fix_lines(fix: Fix) -> Iterator[str]:
    yield f"Fix: {fix.action}"
    for row in fix.rows:
        if not row.is_detail:
            yield f"{row.label}: {row.text}".rstrip()
            yield from row.lines


def format_position(place: Source | None) -> str:
    """Format a place in a file, such as "web.yaml:12:1". Return "" if it is unknown."""
    if place is None:
        return ""
    return f"{place.file}:{place.line}:{place.column}" if place.line else place.file


def worse_than(findings: Iterable[Finding], before: Iterable[Finding]) -> list[Finding]:
    """Return the findings that are not in `before`, or that have a larger amount now."""
    amounts: dict[tuple[str, str, str], int] = {}
    for finding in before:
        amounts[finding.key] = max(finding.amount, amounts.get(finding.key, 0))
    return [f for f in findings if f.amount > amounts.get(f.key, 0)]
