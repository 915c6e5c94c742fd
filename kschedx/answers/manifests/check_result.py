"""What `kschedx check` has found, and the one step that builds its report from that.

The check of each cluster gives a `CheckResult`. Uncertain errors are then downgraded, the results
of several clusters are merged, and a new baseline accepts the findings. `check_report` comes last.
"""

from collections.abc import Iterable, Iterator, Sequence
from itertools import chain

from kschedx.base.record import Record, replace
from kschedx.base.work import SearchKind
from kschedx.changes.detection.new_pods.additions import AssumedAddition, notes_on_additions
from kschedx.changes.verdicts.assumption import Assumption
from kschedx.changes.verdicts.change_list import ObjectChange
from kschedx.changes.verdicts.risk import ChangeOutcome, Doubt
from kschedx.findings.findings import Finding
from kschedx.findings.rules import with_verdict_of_warning
from kschedx.findings.settings import CheckSettings
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.output.reports.check import Checked, CheckReport, Coverage
from kschedx.replay.apiserver.evidence import WriteEvidence


class CheckedApply(Record):
    """What was simulated, and how it ends. `CheckReport` describes the fields."""

    scheduler: str
    version_assumed: bool
    node_count: int
    nodes_unread: bool
    cluster_assumed: bool
    compared_to_base: bool
    outcome: ChangeOutcome
    checked: tuple[Checked, ...]
    not_checked: tuple[ObjectName, ...]
    deleted: tuple[ObjectName, ...]
    rolled_out: tuple[ObjectName, ...]
    seem_unchanged: tuple[ObjectName, ...]
    assumptions: tuple[Assumption, ...]
    in_base: int
    known: tuple[str, ...]
    is_audit: bool = False
    writes: tuple[WriteEvidence, ...] = ()
    changes: tuple[ObjectChange, ...] = ()

    @classmethod
    def across(cls, applies: Sequence[CheckedApply]) -> CheckedApply:
        """Merge the applies in several clusters, which were all checked with the same options."""
        return replace(
            applies[0],
            node_count=max(each.node_count for each in applies),
            outcome=worst_outcome(each.outcome for each in applies),
            checked=tuple(chain.from_iterable(each.checked for each in applies)),
            not_checked=distinct(each.not_checked for each in applies),
            deleted=distinct(each.deleted for each in applies),
            rolled_out=distinct(each.rolled_out for each in applies),
            seem_unchanged=distinct(each.seem_unchanged for each in applies),
            assumptions=distinct(each.assumptions for each in applies),
            writes=distinct(each.writes for each in applies),
            changes=distinct(each.changes for each in applies),
            in_base=sum(each.in_base for each in applies),
            known=distinct(each.known for each in applies),
        )


class CheckNotes(Record):
    """The notes of a check. `CheckReport` describes the kinds of notes."""

    all: tuple[str, ...]
    """Every note, also those in `limits` and `skipped`."""
    limits: tuple[str, ...]
    skipped: tuple[str, ...]
    additions: tuple[AssumedAddition, ...]

    def with_limit(self, note: str) -> CheckNotes:
        return replace(self, all=(*self.all, note), limits=(*self.limits, note))

    def with_skipped(self, note: str) -> CheckNotes:
        return replace(self, all=(*self.all, note), skipped=(*self.skipped, note))

    @classmethod
    def across(cls, clusters: Sequence[CheckNotes]) -> CheckNotes:
        """Merge the notes on several clusters, so that none is repeated."""
        # Several clusters are only checked with made-up nodes, and the first limit of each says
        # what was assumed about them. The longest of these notes stands for all.
        assumed = max((notes.limits[0] for notes in clusters), key=len)
        # Several clusters often make the same assumption, each for other workloads.
        additions = distinct(notes.additions for notes in clusters)
        on_additions = tuple(notes_on_additions(additions))

        def others(notes: CheckNotes, texts: Iterable[str]) -> Iterator[str]:
            """Return `texts` without those of `notes` that were merged above."""
            merged = {notes.limits[0], *notes_on_additions(notes.additions)}
            return (text for text in texts if text not in merged)

        other_notes = distinct(others(notes, notes.all) for notes in clusters)
        other_limits = distinct(others(notes, notes.limits) for notes in clusters)
        return cls(
            all=(assumed, *other_notes, *on_additions),
            limits=(assumed, *other_limits, *on_additions),
            skipped=distinct(notes.skipped for notes in clusters),
            additions=additions,
        )


class CheckResult(Record):
    """What the check of one cluster, or of all clusters of a repository, has found."""

    findings: tuple[Finding, ...]
    """The findings to report, the most severe first."""
    accepted: int
    """The number of further findings, which the baseline accepts."""
    apply: CheckedApply
    notes: CheckNotes
    cut_short: tuple[SearchKind, ...] = ()
    coverage: Coverage | None = None
    accepted_doubts: tuple[Doubt, ...] = ()
    """What the accepted findings say was not checked. To accept that does not check it."""

    def with_part(self, part: CheckResult) -> CheckResult:
        """Return this result together with that for an object which was checked apart."""
        findings = sorted((*self.findings, *part.findings), key=lambda finding: finding.sort_key)
        apply = CheckedApply.across([self.apply, part.apply])
        return replace(
            self,
            findings=tuple(findings),
            accepted=self.accepted + part.accepted,
            apply=replace(apply, checked=distinct([apply.checked])),
            accepted_doubts=(*self.accepted_doubts, *part.accepted_doubts),
        )

    def with_all_accepted(self) -> CheckResult:
        return replace(
            self,
            findings=(),
            accepted=self.accepted + len(self.findings),
            accepted_doubts=(*self.accepted_doubts, *doubts_left_out(self.findings, ())),
        )


def doubts_left_out(findings: Sequence[Finding], reported: Sequence[Finding]) -> tuple[Doubt, ...]:
    """Return the doubts of the findings that are not reported, and that name no risk."""
    reported_keys = {finding.key for finding in reported}
    return tuple(
        doubt
        for finding in findings
        if finding.key not in reported_keys and not finding.assessment.risks
        for doubt in finding.assessment.doubts
    )


def check_report(result: CheckResult, settings: CheckSettings) -> CheckReport:
    """Build the report. `settings` are those with which the check was made."""
    apply = result.apply
    return CheckReport(
        scheduler=apply.scheduler,
        version_assumed=apply.version_assumed,
        cut_short=result.cut_short,
        node_count=apply.node_count,
        nodes_unread=apply.nodes_unread,
        cluster_assumed=apply.cluster_assumed,
        is_audit=apply.is_audit,
        checked=apply.checked,
        findings=tuple(map(with_verdict_of_warning, result.findings)),
        outcome=apply.outcome,
        strictness=settings.fail_on,
        assumptions=apply.assumptions,
        writes=apply.writes,
        changes=apply.changes,
        accepted=result.accepted,
        accepted_doubts=result.accepted_doubts,
        in_base=apply.in_base,
        base_finding_messages=apply.known,
        compared_to_base=apply.compared_to_base,
        not_checked=apply.not_checked,
        deleted=apply.deleted,
        rolled_out=apply.rolled_out,
        seem_unchanged=apply.seem_unchanged,
        additions=result.notes.additions,
        limits=result.notes.limits,
        skipped_input_notes=result.notes.skipped,
        notes=result.notes.all,
        coverage=result.coverage,
        excluded=() if apply.is_audit else settings.exclusions.patterns,
    )


def worst_outcome(outcomes: Iterable[ChangeOutcome]) -> ChangeOutcome:
    """Return the worst of the outcomes; COMPLETES if there are none."""
    return min(outcomes, key=lambda outcome: outcome.rank, default=ChangeOutcome.COMPLETES)


def distinct[T](of_clusters: Iterable[Iterable[T]]) -> tuple[T, ...]:
    """Return the values of all clusters, in order and without duplicates."""
    return tuple(dict.fromkeys(chain.from_iterable(of_clusters)))
