"""The report of `kschedx check`, which tests manifests against a cluster before they are applied.

A "finding" is a violation of one rule by one object, and a "problem" groups the findings that have
the same cause. An "assessment" lists risks (what would go wrong) and doubts (what could not be
checked), and derives a verdict such as "Stuck" from them. The "base" is the manifests before the
change (--base), while the "baseline" is a file of findings that the user has accepted.

The fields and `@published` properties appear in JSON, except for the `Hidden` fields.
"""

from collections import Counter
from collections.abc import Hashable, Iterable, Iterator, Mapping, Sequence
from typing import Annotated, Final, Self

from kschedx.advice.fix import Fix
from kschedx.advice.fixes import RejectedFix
from kschedx.base.record import Record, replace
from kschedx.base.words import (
    capitalized,
    format_count,
    inflect,
    join_all,
    join_names,
)
from kschedx.changes.deploy.manifests.plan import describe_deletions
from kschedx.changes.deploy.target import WorkloadDifference
from kschedx.changes.detection.new_pods.additions import AssumedAddition
from kschedx.changes.verdicts.assessment import Assessment
from kschedx.changes.verdicts.assumption import Assumption
from kschedx.changes.verdicts.change_list import ObjectChange
from kschedx.changes.verdicts.doubt_subject import Uncertainty
from kschedx.changes.verdicts.risk import ChangeOutcome, Doubt, RiskCode, RiskTopic, Verdict
from kschedx.findings.accept import without_accepted
from kschedx.findings.fail_on import Strictness
from kschedx.findings.findings import Finding, FindingMixin, Severity, format_position
from kschedx.findings.rules import NOT_CHECKED, RULE_BY_CODE
from kschedx.input.files.repository_parts import PartState, RepositoryPart
from kschedx.model.cluster.wording.command_line import (
    CommandLine,
)
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.snapshot.field_path import ManifestField
from kschedx.model.snapshot.snapshot import Source
from kschedx.output.markers import Hidden, published
from kschedx.output.reports.outcome_words import CheckOutcome
from kschedx.output.reports.report import Report
from kschedx.replay.apiserver.evidence import WriteEvidence
from kschedx.replay.simulate.effect import Effect, worst_per_workload
from kschedx.rows.row import Row

_SENTENCE_IF_UNCERTAIN: Final = frozendict() | {
    Verdict.REFUSED: "the change may be refused.",
    Verdict.STUCK: "the change may not complete.",
    Verdict.UNSAFE: "the change may do harm.",
}
"""The sentence that follows a verdict if none of the risks behind that verdict is certain."""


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
    command: CommandLine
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
        return format_position(self.place if self.field is None else self.field.place)


class Problem(Record, FindingMixin):
    """A problem with one cause, and all objects that it affects."""

    rule: str
    """The code of the rule, such as "unschedulable". These codes are stable across releases."""
    severity: Severity
    headline: Hidden[str]
    """A clause on which objects are affected, and what would happen to them."""
    label: Hidden[str]
    """The cause in a few words, which the text output prints below the line that is at fault."""
    rows: tuple[Row, ...]
    """The facts that decide the problem, as far as they hold for all of its objects."""
    outlook: str
    """Sentences on the state in which the change ends; empty if there are several objects."""
    fixes: tuple[Fix, ...]
    """The fixes for the first affected object that has any. They may help the others too."""
    rejected_fixes: Hidden[tuple[RejectedFix, ...]]
    objects: tuple[Affected, ...]
    effects: tuple[Effect, ...] = ()
    """What happens to the Ready pods of each workload that the changes of these objects touch."""
    assessment: Hidden[Assessment] = Assessment()

    @published
    def message(self) -> str:
        """One line that says which objects are affected, what would happen to them, and why."""
        return super().message

    @published
    def fix(self) -> Fix | None:
        """The first fix that the author of the manifests can make alone, or else the first fix."""
        return super().fix

    @property
    def field(self) -> ManifestField | None:
        """The field that is at fault, if the problem has only one object."""
        return self.objects[0].field if len(self.objects) == 1 else None

    @property
    def objects_text(self) -> str:
        """The name of the only affected object, or a count such as "3 objects"."""
        is_single = len(self.objects) == 1
        return (
            str(self.objects[0].object) if is_single else format_count(len(self.objects), "object")
        )

    @property
    def position(self) -> str:
        """The position of the only affected object in the manifests; empty if there are several."""
        return self.objects[0].position if len(self.objects) == 1 else ""

    @classmethod
    def of(cls, findings: Sequence[Finding]) -> Self:
        """Combine one or more findings with the same cause into one problem."""
        first, *others = findings
        headline = first.headline
        label = first.label
        shared_rows = []
        for row in first.rows:
            if all(row in other.rows for other in others):
                shared_rows.append(row)
        if others:
            # Findings without a cause are fields with one value, and an object may have several.
            subject = f"{len(findings)} {'objects' if first.cause else 'fields'}"
            predicate = first.plural_predicate or RULE_BY_CODE[first.rule].plural_predicate
            headline = f"{subject} {predicate}"
            all_agree = all(
                (other.label, other.rows) == (first.label, first.rows) for other in others
            )
            if first.cause and not all_agree:
                label = first.cause[0]  # the cause without the details of any one object
        elif first.blames_other_object:
            # The label is about another object, such as a quota, so it belongs in the headline and
            # not below a line of this object.
            headline = first.message
            label = ""
        objects = tuple(
            Affected(
                object=finding.object,
                place=finding.place,
                field=finding.field,
                effect=finding.about if others and not finding.cause else finding.effect,
                amount=finding.amount,
                command=finding.command,
                fingerprint=finding.fingerprint,
            )
            for finding in findings
        )
        first_with_fixes = next((finding for finding in findings if finding.fixes), first)
        return cls(
            rule=first.rule,
            severity=first.severity,
            headline=headline,
            label=label,
            rows=tuple(shared_rows),
            outlook="" if others else first.outlook,
            fixes=first_with_fixes.fixes,
            rejected_fixes=first_with_fixes.rejected_fixes,
            objects=objects,
            effects=worst_per_workload(
                effect for finding in findings for effect in finding.effects
            ),
            assessment=Assessment.combine([finding.assessment for finding in findings]),
        )


class Checked(Record):
    """A workload in the manifests that the check looked at."""

    object: ObjectName
    place: Source | None
    """The position in the manifests at which the workload begins."""
    change: WorkloadDifference
    """The way in which the manifest differs from the workload in the cluster."""


class Coverage(Record):
    """How much of a repository was checked.

    A part is a kustomization, a chart or a helmfile, or an object of Flux or Argo CD that deploys
    one. Apart from `clusters`, the numbers count parts, and add up to the number of `parts`.
    """

    rendered: int = 0
    not_rendered: int = 0
    """The number of parts that are out of reach, or that have failed to render."""
    unchanged: int = 0
    """The number of parts that are not checked because they have not changed since --base-ref."""
    clusters: int = 1
    """The number of separate simulations."""
    included: int = 0
    """The number of parts that a rendered part includes."""
    excluded: int = 0
    """The number of parts that --exclude, --destination or a named overlay leaves out."""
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
        state_counts = [
            f"{counts[state]} {state.replace('-', ' ')}" for state in PartState if counts[state]
        ]
        return (
            f"{format_count(len(self.parts), 'part')} of the repository: {join_all(state_counts)}"
        )

    @property
    def sentence(self) -> str:
        """Up to two sentences on the parts that were rendered, and on the unchanged ones."""
        sentences = []
        if total := self.rendered + self.not_rendered:
            share = f"{self.rendered} of {total}" if self.not_rendered else str(total)
            noun = inflect(total, "kustomization or chart", "kustomizations and charts")
            clusters = f", for {self.clusters} separate clusters" if self.clusters > 1 else ""
            sentences.append(f"Rendered {share} {noun}{clusters}.")
        if self.unchanged:
            parts_are = inflect(
                self.unchanged, "part of the repository is", "parts of the repository are"
            )
            sentences.append(f"{self.unchanged} other {parts_are} unchanged.")
        return " ".join(sentences)


class CheckReport(Report, kw_only=True):
    """The problems that applying the manifests would cause."""

    node_count: int
    checked: tuple[Checked, ...]
    findings: tuple[Finding, ...]
    """The findings, one for each object and cause, the most severe first."""
    outcome: Annotated[ChangeOutcome, CheckOutcome] = ChangeOutcome.COMPLETES
    """What would become of this change, whatever the settings and the baseline let through.

    Findings of the --base manifests do not count, nor do those about later rollouts and drains.
    """
    strictness: Hidden[Strictness] = Strictness()
    """The settings that decide which findings make the check fail, such as --fail-on."""
    writes: Hidden[tuple[WriteEvidence, ...]] = ()
    """What shows that the API server accepts each write. It is a part of `assessment`."""
    changes: Hidden[tuple[ObjectChange, ...]] = ()
    assumptions: Hidden[tuple[Assumption, ...]] = ()
    nodes_unread: Hidden[bool] = False
    """Whether the nodes of a real cluster were not read, so that `node_count` is 0."""
    cluster_assumed: bool = False
    """Whether no cluster was read (--no-cluster). The first of the notes says what was assumed."""
    is_audit: bool = False
    """Whether the cluster's own workloads were checked (--all), and no manifests."""
    accepted: int = 0
    """The number of findings that are left out because the baseline file lists them."""
    accepted_doubts: Hidden[tuple[Doubt, ...]] = ()
    """What the findings that `accepted` counts say was not checked."""
    in_base: int = 0
    """The number of findings that are left out because the --base manifests have them too."""
    base_finding_messages: Hidden[tuple[str, ...]] = ()
    """The messages of the findings that `in_base` counts. --details shows them."""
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
    """The workloads that look unchanged, but whose commands and environment cannot be compared."""
    additions: Hidden[tuple[AssumedAddition, ...]] = ()
    """What the API server's admission is assumed to add to new pods.

    `limits` and `notes` say the same in words.
    """
    limits: Hidden[tuple[str, ...]] = ()
    """The notes on what a verdict does not cover. They are shown even without a finding."""
    skipped_input_notes: Hidden[tuple[str, ...]] = ()
    """The notes on input that was skipped because it does not affect scheduling."""
    notes: tuple[str, ...] = ()
    coverage: Coverage | None = None
    """How much of the repository was rendered; null for plain manifests."""
    excluded: tuple[str, ...] = ()
    """The paths and patterns of --exclude and of the settings file."""

    @published
    def effects(self) -> tuple[Effect, ...]:
        """The worst effect on each workload in any of the findings."""
        return worst_per_workload(effect for finding in self.findings for effect in finding.effects)

    @published
    def problems(self) -> tuple[Problem, ...]:
        """The findings grouped by their cause, the most severe first."""
        groups: dict[object, list[Finding]] = {}
        for index, finding in enumerate(self.findings):
            # An empty cause concerns only one object, so its finding gets a group of its own.
            key = problem_key(finding) if finding.cause else index
            if not finding.cause and (place := _place_of_invalid_value(finding)):
                key = (finding.severity, finding.rule, place)
            groups.setdefault(key, []).append(finding)
        return tuple(map(Problem.of, groups.values()))

    @published
    def failed(self) -> bool:
        """Whether the check fails."""
        return bool(self.failing_findings or self._failing_doubts.doubts)

    @published
    def assessment(self) -> Assessment:
        """The risks and doubts of the findings, whatever their severities."""
        reported = {finding.object for finding in self.findings}
        # An object that is not checked leaves a doubt, even if no finding about it is reported.
        unreported_doubts = _doubts_about(name for name in self.not_checked if name not in reported)
        combined = Assessment.combine(
            [*(finding.assessment for finding in self.findings), unreported_doubts, self._unaudited]
        )
        return replace(
            combined, assumptions=self.assumptions, writes=self.writes, changes=self.changes
        )

    @property
    def _unaudited(self) -> Assessment:
        """The doubts of an audit that the baseline lists. Each may hide a fault that is new."""
        return Assessment.of((), self.accepted_doubts if self.is_audit else ())

    @property
    def _failing_doubts(self) -> Assessment:
        """The doubts that fail the check although a baseline or --disable hides their findings.

        There are none without --fail-on risk. The doubts that --accept names are left out.
        """
        # These objects have a finding that already says that it is unknown if they get their pods.
        reported = {finding.object for finding in self.findings if finding.leaves_object_unchecked}
        hidden = _doubts_about(name for name in self.not_checked if name not in reported)
        doubts = Assessment.combine([hidden, self._unaudited] if self.strictness.risk else [])
        return without_accepted(doubts, self.strictness.accepted)

    @property
    def accept_remarks(self) -> Iterator[str]:
        """Lines on what --accept has let pass, and on the --accept that would pass the check.

        Of the errors, only an unsafe change can be intended. Any other one should be corrected.
        """
        assessments = [finding.assessment for finding in self.failing_findings]
        failing = Assessment.combine([*assessments, self._failing_doubts])
        has_error = any(
            finding.severity is Severity.ERROR and finding.assessment.verdict is not Verdict.UNSAFE
            for finding in self.failing_findings
        )
        first_fixes = (finding.fixes[0] for finding in self.failing_findings if finding.fixes)
        return self.strictness.remarks(self.assessment, None if has_error else failing, first_fixes)

    @published
    def counts(self) -> Mapping[Severity, int]:
        """The number of findings for each severity."""
        counts = Counter(finding.severity for finding in self.findings)
        return {severity: counts[severity] for severity in Severity}

    @published
    def message(self) -> str:
        """The verdict, such as "Stuck: 2 errors in 5 workloads, checked against 9 nodes."."""
        excluded = f"Excluded: {join_names(self.excluded)}." if self.excluded else ""
        coverage = self.coverage.sentence if self.coverage else ""
        if self._passes_despite_verdict:
            start = "Passed with"
            parts = self._result_text, capitalized(self._uncertainty_text), coverage, excluded
        else:
            start = f"{self.assessment.verdict.headline_word}:"
            parts = self._uncertainty_text, self._result_text, coverage, excluded
        return " ".join(filter(None, (start, *parts)))

    @property
    def _passes_despite_verdict(self) -> bool:
        """Whether the check passes without errors, although its verdict is "Refused" or "Stuck".

        Such a verdict then comes only from warnings or notes. As the first word of the message, it
        would read like a failed check.
        """
        sounds_failed = self.assessment.verdict in (Verdict.REFUSED, Verdict.STUCK)
        return sounds_failed and not (self.failed or self.counts[Severity.ERROR])

    @property
    def _uncertainty_text(self) -> str:
        """A sentence that qualifies the verdict, if none of the risks behind it is certain."""
        verdict = self.assessment.verdict
        risks = self.assessment.risks
        is_certain = any(risk.is_certain for risk in risks if risk.verdict is verdict)
        return "" if is_certain or self.is_audit else _SENTENCE_IF_UNCERTAIN.get(verdict, "")

    @property
    def _finding_counts_text(self) -> str:
        """The numbers of findings, such as "1 new error and 2 existing warnings"; empty if none."""
        counts = Counter[str]()
        # The first item of `sort_key` is the rank of the severity.
        findings: Iterable[Finding] = self.findings
        if self.is_audit:  # it counts each cause once
            findings = {problem_key(finding): finding for finding in findings}.values()
        worst_first = sorted(
            findings, key=lambda finding: (finding.sort_key[0], not finding.is_new)
        )
        for finding in worst_first:
            if finding.rule == NOT_CHECKED and finding.severity is Severity.NOTE:
                continue  # the message counts the unchecked objects separately
            age = "new" if finding.is_new else "existing"
            counted = f"{age} {finding.severity}" if self.compared_to_base else finding.severity
            counts[counted] += 1
        return join_all([format_count(count, noun) for noun, count in counts.items()])

    @property
    def _result_text(self) -> str:
        """The text that follows the verdict's word: what was found, and in how many workloads."""
        is_empty = not (self.checked or self.findings or self.not_checked)
        # `coverage` is set if a repository was rendered, as opposed to plain manifests.
        if self.coverage and self.compared_to_base and is_empty:
            return "the change touches no workload."
        finding_counts = self._finding_counts_text
        node_noun = "assumed node" if self.cluster_assumed else "node"
        against_nodes = f"checked against {format_count(self.node_count, node_noun)}"
        if self.nodes_unread:
            against_nodes = "checked without the nodes"
        unchecked_objects = format_count(self._unchecked_count, "object")

        if finding_counts or not self.not_checked:
            no_problems = "no new problems" if self.compared_to_base else "no problems"
            where = f" in {format_count(len(self.checked), 'workload')}"
            if finding_counts and not self.checked:  # they are about other objects
                where = ""
            text = f"{finding_counts or no_problems}{where}, {against_nodes}."
            is_at_risk = finding_counts and self.outcome is ChangeOutcome.AT_RISK
            # `_uncertainty_text` says "may" already, and an audit has no change.
            if is_at_risk and not (self._uncertainty_text or self.is_audit):
                text += " The change is at risk."
            if self.not_checked:
                text += f" {unchecked_objects} not checked."
            return text

        # Nothing was found, but some objects could not be checked.
        if self.assessment.verdict is Verdict.NOT_CHECKED:
            text = f"{unchecked_objects}."  # the verdict's word says "not checked" already
        else:
            text = f"{unchecked_objects} not checked."
        other_objects = {checked.object for checked in self.checked}.difference(self.not_checked)
        if other_objects:
            others = format_count(len(other_objects), "other workload")
            text += f" Nothing found in {others}, {against_nodes}."
        return text

    @property
    def _unchecked_count(self) -> int:
        """The number of objects that are not checked."""
        names = set(self.not_checked)
        # Two files may have objects of the same name, which only their findings tell apart.
        with_finding = {
            (finding.object, finding.place) for finding in self.findings if finding.object in names
        }
        without_finding = names.difference(name for name, _ in with_finding)
        return len(with_finding) + len(without_finding)

    @property
    def deletion_notes(self) -> tuple[str, ...]:
        """A note that names the objects which the change deletes; empty if there are none."""
        return describe_deletions(self.deleted)

    @property
    def minor_notes(self) -> tuple[str, ...]:
        """The notes that the short output omits.

        They are the notes on skipped input, and the note on deletions if the findings already name
        every deleted object.
        """
        removed = {risk.workload for risk in self.assessment.risks if risk.code is RiskCode.REMOVED}
        return *self.skipped_input_notes, *(
            self.deletion_notes if removed.issuperset(self.deleted) else ()
        )

    @property
    def failing_findings(self) -> tuple[Finding, ...]:
        """The findings that make the check fail."""
        return tuple(filter(self.fails, self.findings))

    def fails(self, finding: Finding) -> bool:
        """Return whether the finding makes the check fail, under the user's settings."""
        return self.strictness.fails(
            is_error=finding.severity is Severity.ERROR,
            is_warning=finding.severity is Severity.WARNING,
            harms=finding.harms_others,
            assessment=finding.assessment,
        )

    @property
    def omission_notes(self) -> tuple[str, ...]:
        """Clauses on how many findings are not reported, and on searches that stopped early."""
        count_by_reason = {
            "no worse than in the base manifests": self.in_base,
            "accepted by the baseline": self.accepted,
        }
        clauses = [
            f"{format_count(count, 'finding')} {reason}"
            for reason, count in count_by_reason.items()
            if count
        ]
        if self.accepted_doubts:
            clauses.append("something was not checked, which a run without the baseline shows")
        if self.cut_short_clause:
            clauses.append(self.cut_short_clause)
        return tuple(clauses)


def problem_key(finding: Finding) -> Hashable:
    """Return what the findings with the same cause have in common."""
    if not finding.cause:
        return finding.key
    cause = finding.cause if finding.shared_cause_key is None else finding.shared_cause_key
    return finding.severity, finding.rule, cause


def _place_of_invalid_value(finding: Finding) -> tuple[object, ...] | None:
    """Return the line with the finding's invalid value, and its fix; None if either is unknown.

    One value of a chart may be rendered into many fields, and is still one mistake.
    """
    field = finding.field
    if finding.topic is not RiskTopic.INVALID_VALUE or not (field and field.line and finding.fixes):
        return None
    return field.place, finding.fixes[0].edits


def _doubts_about(names: Iterable[ObjectName]) -> Assessment:
    """Return an assessment that has a "not checked" doubt for each of the objects."""
    return Assessment.of(
        (),
        (
            Doubt(
                f"{name} is not checked",
                objects=(name,),
                subject=Uncertainty.UNCHECKED_OBJECTS.of(name),
            )
            for name in names
        ),
    )
