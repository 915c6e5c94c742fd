"""The report of `kschedx check`."""

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Final, Self

from kschedx.advice.fix import Fix, RejectedFix
from kschedx.base.published import Hidden, published
from kschedx.base.record import Record, replace
from kschedx.base.words import capitalized, format_count, inflect, join_all, join_names
from kschedx.changes.deploy.manifests.plan import deletions
from kschedx.changes.detection.new_pods.additions import AssumedAddition
from kschedx.changes.verdicts.assessment import Assessment
from kschedx.changes.verdicts.assumption import Assumption
from kschedx.changes.verdicts.risk import Doubt, RiskCode, Verdict
from kschedx.diagnosis.rows.row import Row
from kschedx.findings.accept import not_accepted
from kschedx.findings.fail_on import FailOn, Strictness
from kschedx.findings.findings import (
    Checked,
    CheckOutcome,
    Finding,
    InWords,
    Severity,
    position,
)
from kschedx.findings.rules import NOT_CHECKED, RULE
from kschedx.model.cluster.references import ObjectName
from kschedx.model.snapshot.files.field_path import ManifestField
from kschedx.model.snapshot.files.repository_parts import PartState, RepositoryPart
from kschedx.model.snapshot.snapshot import Source
from kschedx.output.reports.report import Report
from kschedx.replay.simulate.effect import Effect, worst_of_each

_IF_UNCERTAIN: Final = {
    Verdict.REFUSED: "the change may be refused.",
    Verdict.STUCK: "the change may not complete.",
    Verdict.UNSAFE: "the change may do harm.",
}


class Affected(Record):
    """An object that a problem affects."""

    object: ObjectName
    place: Source | None
    """The position in the manifests at which the object begins."""
    field: ManifestField | None
    """The field of the manifests that is at fault; null if no single field is."""
    effect: str
    """The effect of the problem on this object, such as "2 of 3 pods get no node".

    Empty if the problem's message already says it.
    """
    amount: int
    """The size of the problem for this object, such as the number of affected pods."""
    command: str
    """A shell command that renders the input, such as a Helm chart, and checks the result.

    Empty if the input needs no rendering.
    """
    fingerprint: str
    """A hash that identifies the finding.

    It stays the same when lines move in the manifest, or when the cluster changes.
    """

    @property
    def position(self) -> str:
        """The position of the field or else the object, such as "web.yaml:12:1"; may be empty."""
        return position(self.place if self.field is None else self.field.place)


class Problem(Record, InWords):
    """A problem with one cause, and all objects that it affects."""

    rule: str
    """The code of the rule, such as "unschedulable". These codes are stable across releases."""
    severity: Severity
    headline: Hidden[str]
    label: Hidden[str]
    rows: tuple[Row, ...]
    """The facts that decide the problem, as far as they hold for all of its objects."""
    outlook: Hidden[str]
    fixes: tuple[Fix, ...]
    """The fixes for the first affected object that has any. They may help the others too."""
    rejected_fixes: Hidden[tuple[RejectedFix, ...]]
    objects: tuple[Affected, ...]
    effects: tuple[Effect, ...] = ()
    """What happens to the Ready pods of each workload that the changes of these objects touch."""
    assessment: Hidden[Assessment] = Assessment()

    @property
    def field(self) -> ManifestField | None:
        """The field that is at fault, if the problem has only one object."""
        return self.objects[0].field if len(self.objects) == 1 else None

    @property
    def named(self) -> str:
        only = len(self.objects) == 1
        return str(self.objects[0].object) if only else format_count(len(self.objects), "object")

    @property
    def position(self) -> str:
        return self.objects[0].position if len(self.objects) == 1 else ""

    @classmethod
    def of(cls, findings: Sequence[Finding]) -> Self:
        """Combine one or more findings with the same cause into one problem."""
        first, *others = findings
        headline = first.headline
        label = first.label
        rows = tuple(row for row in first.rows if all(row in f.rows for f in others))
        if others:
            headline = f"{len(findings)} objects {RULE[first.rule].of_several}"
            is_same = all((f.label, f.rows) == (first.label, first.rows) for f in others)
            label = label if is_same else first.cause[0]
        elif first.blames_other_object:
            headline = first.message
            label = ""
        objects = tuple(
            Affected(f.object, f.place, f.field, f.effect, f.amount, f.command, f.fingerprint)
            for f in findings
        )
        advised = next((finding for finding in findings if finding.fixes), findings[0])
        outlook = "" if others else first.outlook
        effects = worst_of_each(each for finding in findings for each in finding.effects)
        assessment = Assessment.across([finding.assessment for finding in findings])
        return cls(
            first.rule,
            first.severity,
            headline,
            label,
            rows,
            outlook,
            advised.fixes,
            advised.rejected_fixes,
            objects,
            effects,
            assessment,
        )


class Coverage(Record):
    """How much of a repository was checked.

    The numbers count kustomizations, charts and helmfiles, and the objects of Flux and Argo CD that
    deploy them. Apart from `clusters`, they add up to the number of `parts`.
    """

    rendered: int = 0
    not_rendered: int = 0
    """The number of those that are out of reach, or have failed."""
    unchanged: int = 0
    """The number of those that are not checked because the change since --base-ref leaves them."""
    clusters: int = 1
    """The number of separate simulations."""
    included: int = 0
    """The number of those that a rendered one includes."""
    excluded: int = 0
    """The number of those that --exclude, --destination or a named overlay leaves out."""
    parts: tuple[RepositoryPart, ...] = ()

    @classmethod
    def of(cls, parts: Sequence[RepositoryPart], clusters: int) -> Self:
        counts = Counter(part.state for part in parts)
        return cls(
            rendered=counts[PartState.CHECKED],
            not_rendered=counts[PartState.NOT_CHECKED],
            unchanged=counts[PartState.UNCHANGED],
            clusters=clusters,
            included=counts[PartState.INCLUDED],
            excluded=counts[PartState.EXCLUDED],
            parts=tuple(parts),
        )

    @property
    def totals(self) -> str:
        """The number of parts in each state, such as "3 parts ...: 1 checked and 2 included"."""
        counts = Counter(part.state for part in self.parts)
        each = [
            f"{counts[state]} {state.replace('-', ' ')}" for state in PartState if counts[state]
        ]
        return f"{format_count(len(self.parts), 'part')} of the repository: {join_all(each)}"

    @property
    def sentence(self) -> str:
        total = self.rendered + self.not_rendered
        share = f"{self.rendered} of {total}" if self.not_rendered else str(total)
        parts = inflect(total, "kustomization or chart", "kustomizations and charts")
        clusters = f", for {self.clusters} separate clusters" if self.clusters > 1 else ""
        rendered = f"Rendered {share} {parts}{clusters}." if total else ""
        others = inflect(self.unchanged, "part of the repository is", "parts of the repository are")
        unchanged = f"{self.unchanged} other {others} unchanged." if self.unchanged else ""
        return f"{rendered} {unchanged}".strip()


class CheckReport(Report, kw_only=True):
    """The problems that applying the manifests would cause."""

    node_count: int
    checked: tuple[Checked, ...]
    findings: tuple[Finding, ...]
    """The findings, one for each object and cause, the most severe first."""
    outcome: CheckOutcome = CheckOutcome.PASSES
    """What would become of this change, whatever the settings and the baseline let through.

    Findings of the --base manifests do not count, nor do those about later rollouts and drains.
    """
    strictness: Hidden[Strictness] = Strictness()
    assumptions: Hidden[tuple[Assumption, ...]] = ()
    cluster_assumed: bool = False
    """Whether no cluster was read (--no-cluster). The first of the notes says what was assumed."""
    accepted: int = 0
    """The number of findings that are left out because the baseline file lists them."""
    in_base: int = 0
    """The number of findings that are left out because the --base manifests have them too."""
    known: Hidden[tuple[str, ...]] = ()
    """The messages of those findings, which --details adds."""
    compared_to_base: bool = False
    not_checked: tuple[ObjectName, ...] = ()
    """The objects that create pods but could not be checked.

    They are listed here even if the findings about them are not reported.
    """
    deleted: tuple[ObjectName, ...] = ()
    """The objects that the change deletes because the manifests no longer have them."""
    rolled_out: Hidden[tuple[ObjectName, ...]] = ()
    """The workloads whose pods the change replaces."""
    seem_unchanged: Hidden[tuple[ObjectName, ...]] = ()
    additions: Hidden[tuple[AssumedAddition, ...]] = ()
    """What admission is assumed to add to new pods. `limits` and `notes` have it in words."""
    limits: Hidden[tuple[str, ...]] = ()
    """The notes on what a verdict does not cover. They are shown even without a finding."""
    skipped: Hidden[tuple[str, ...]] = ()
    """The notes on input that was skipped because it does not affect scheduling."""
    notes: tuple[str, ...] = ()
    coverage: Coverage | None = None
    """How much of the repository was rendered; null for plain manifests."""
    excluded: tuple[str, ...] = ()
    """The paths and patterns of --exclude and of the settings file."""

    @published
    def fail_on(self) -> FailOn:
        """The lowest severity that makes the check fail."""
        return self.strictness.level

    @published
    def fail_on_harm(self) -> bool:
        """Whether a finding with `harmed` workloads makes the check fail too."""
        return self.strictness.harm

    @published
    def fail_on_unsafe(self) -> bool:
        """Whether the verdicts `refused`, `stuck` and `unsafe` do."""
        return self.strictness.unsafe

    @published
    def fail_on_risk(self) -> bool:
        """Whether any verdict but `ok` does."""
        return self.strictness.risk

    @published
    def effects(self) -> tuple[Effect, ...]:
        """The worst effect on each workload in any of the findings."""
        return worst_of_each(each for finding in self.findings for each in finding.effects)

    @published
    def problems(self) -> tuple[Problem, ...]:
        """The findings grouped by their cause, the most severe first."""
        groups: dict[object, list[Finding]] = {}
        for index, finding in enumerate(self.findings):
            cause = finding.cause if finding.shared_cause is None else finding.shared_cause
            key = (finding.severity, finding.rule, cause) if finding.cause else index
            groups.setdefault(key, []).append(finding)
        return tuple(map(Problem.of, groups.values()))

    @published
    def failed(self) -> bool:
        """Whether the check fails."""
        return bool(self.failing or self._failing_doubts.doubts)

    @published
    def assessment(self) -> Assessment:
        """The risks and doubts of the findings, whatever their severities."""
        reported = {finding.object for finding in self.findings}
        silenced = _doubts_about(name for name in self.not_checked if name not in reported)
        found = Assessment.across([*(finding.assessment for finding in self.findings), silenced])
        return replace(found, assumptions=self.assumptions)

    @property
    def _failing_doubts(self) -> Assessment:
        """The doubts that a baseline or --disable hides. --fail-on risk still fails for them."""
        reported = {finding.object for finding in self.findings if finding.leaves_unchecked}
        hidden = (name for name in self.not_checked if self.fail_on_risk and name not in reported)
        return not_accepted(_doubts_about(hidden), self.strictness.accepted)

    @property
    def remarks(self) -> Iterator[str]:
        """Lines on what --accept has let pass, or would. An error is to be corrected instead."""
        failing = Assessment.across([*(f.assessment for f in self.failing), self._failing_doubts])
        is_mild = all(finding.severity is not Severity.ERROR for finding in self.failing)
        fixes = (fix for finding in self.failing for fix in finding.fixes[:1])
        return self.strictness.remarks(self.assessment, failing if is_mild else None, fixes)

    @published
    def counts(self) -> Mapping[Severity, int]:
        """The number of findings for each severity."""
        return {s: sum(finding.severity is s for finding in self.findings) for s in Severity}

    @published
    def message(self) -> str:
        """The verdict, such as "Stuck: 2 errors in 5 workloads, checked against 9 nodes."."""
        excluded = f"Excluded: {join_names(self.excluded)}." if self.excluded else ""
        coverage = self.coverage.sentence if self.coverage else ""
        if self._passes_despite_verdict:
            start = "Passed with"
            parts = self._result, capitalized(self._uncertainty), coverage, excluded
        else:
            start = f"{self.assessment.verdict.word}:"
            parts = self._uncertainty, self._result, coverage, excluded
        return " ".join(filter(None, (start, *parts)))

    @property
    def _passes_despite_verdict(self) -> bool:
        """Whether only warnings or notes give a verdict that would read as a failed check."""
        sounds_failed = self.assessment.verdict in (Verdict.REFUSED, Verdict.STUCK)
        return sounds_failed and not (self.failed or self.counts[Severity.ERROR])

    @property
    def _uncertainty(self) -> str:
        """A sentence that qualifies the verdict, if none of the risks behind it is certain."""
        verdict = self.assessment.verdict
        risks = self.assessment.risks
        is_certain = any(risk.is_certain for risk in risks if risk.verdict is verdict)
        return "" if is_certain else _IF_UNCERTAIN.get(verdict, "")

    @property
    def _found(self) -> str:
        """The numbers of findings, such as "1 new error and 2 existing warnings"."""
        counts = Counter[str]()
        for each in sorted(self.findings, key=lambda f: (f.order[0], not f.is_new)):
            age = "new" if each.is_new else "existing"
            if each.rule != NOT_CHECKED or each.severity is not Severity.NOTE:
                counts[f"{age} {each.severity}" if self.compared_to_base else each.severity] += 1
        return join_all([format_count(count, noun) for noun, count in counts.items()])

    @property
    def _result(self) -> str:
        new = "new " if self.compared_to_base else ""
        found = self._found
        noun = "assumed node" if self.cluster_assumed else "node"
        against = f"checked against {format_count(self.node_count, noun)}"
        unchecked = f"{format_count(self._unchecked_count, 'object')} not checked."
        if (
            self.coverage
            and self.compared_to_base
            and not any((self.checked, self.findings, self.not_checked))
        ):
            return "the change touches no workload."
        if found or not self.not_checked:
            workloads = format_count(len(self.checked), "workload")
            sentence = f"{found or f'no {new}problems'} in {workloads}, {against}."
            if found and self.outcome is CheckOutcome.AT_RISK and not self._uncertainty:
                sentence += " The change is at risk."
            return f"{sentence} {unchecked}" if self.not_checked else sentence
        if self.assessment.verdict is Verdict.NOT_CHECKED:  # the verdict says the rest
            unchecked = f"{format_count(self._unchecked_count, 'object')}."
        rest = len({each.object for each in self.checked}.difference(self.not_checked))
        others = f" Nothing found in {format_count(rest, 'other workload')}, {against}."
        return unchecked + others if rest else unchecked

    @property
    def _unchecked_count(self) -> int:
        """The number of objects that are not checked. Two files may have objects of one name."""
        names = set(self.not_checked)
        listed = {(each.object, each.place) for each in self.findings if each.object in names}
        return len(listed) + len(names.difference(name for name, _ in listed))

    @property
    def deletions(self) -> tuple[str, ...]:
        return deletions(self.deleted)

    @property
    def minor_notes(self) -> tuple[str, ...]:
        """The notes on skipped input, and that on deletions if findings name them all."""
        removed = {risk.workload for risk in self.assessment.risks if risk.code is RiskCode.REMOVED}
        return *self.skipped, *(self.deletions if removed.issuperset(self.deleted) else ())

    @property
    def failing(self) -> tuple[Finding, ...]:
        return tuple(filter(self.fails, self.findings))

    def fails(self, finding: Finding) -> bool:
        return self.strictness.fails(
            is_error=finding.severity is Severity.ERROR,
            is_warning=finding.severity is Severity.WARNING,
            harms=bool(finding.harmed),
            assessment=finding.assessment,
        )

    @property
    def left_out(self) -> tuple[str, ...]:
        """Sentences that say how many findings are not reported, and what was cut short."""
        counts = {
            "no worse than in the base manifests": self.in_base,
            "accepted by the baseline": self.accepted,
        }
        findings = (f"{format_count(n, 'finding')} {why}" for why, n in counts.items() if n)
        return *findings, *filter(None, [self.limit_note])


def _doubts_about(names: Iterable[ObjectName]) -> Assessment:
    return Assessment.of((), (Doubt(f"{name} is not checked", objects=(name,)) for name in names))
