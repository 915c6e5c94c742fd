"""The published form of the findings of `check`, and of what it has checked."""

from typing import Self

from kschedx.advice.fix import Fix
from kschedx.advice.fixes import RejectedFix
from kschedx.base.record import Record
from kschedx.findings.findings import Finding, Severity
from kschedx.input.files.repository_parts import PartState, RepositoryPart
from kschedx.model.cluster.wording.command_line import CommandLine
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.snapshot.field_path import ManifestField
from kschedx.model.snapshot.snapshot import Source
from kschedx.output.published.forms import published_form_of
from kschedx.replay.simulate.effect import Effect
from kschedx.rows.row import Row


@published_form_of(Finding)
class FindingJson(Record):
    """A risk or a doubt that one object causes, with its rule and its place."""

    object: ObjectName
    rows: tuple[Row, ...]
    """The facts that decide the finding, its harm, and the doubts."""
    outlook: str
    """Sentences on the state in which the change ends; may be empty."""
    about: str
    """The subject of the finding, such as a claim, a quota or a disruption budget.

    It distinguishes findings with the same rule and object.
    """
    amount: int
    """The size of the problem, such as the number of affected pods."""
    effect: str
    """The effect of the problem on this object, such as "2 of 3 pods get no node"."""
    cause: tuple[str, ...]
    """A description of the cause, without details that are specific to the object.

    Findings with the same cause have equal values. It is empty if the cause concerns only this
    object.
    """
    predates_change: bool | None
    """For one obstacle to the start of pods, whether it predates the change; otherwise None."""
    effects: tuple[Effect, ...]
    """What happens to the Ready pods of each workload that the object's change touches."""
    fixes: tuple[Fix, ...]
    """The best few fixes, in the order in which to try them."""
    rejected_fixes: tuple[RejectedFix, ...]
    """One example of each kind of edits that a rule has left out."""
    place: Source | None
    """The position in the manifests at which the object begins."""
    command: CommandLine
    """A command that renders the object into plain manifests and checks the result.

    It is set only for input that must be rendered first, such as a Helm chart.
    """
    rule: str
    """The code of the rule, such as "unschedulable". Codes never change."""
    severity: Severity
    field: ManifestField | None
    """The field of the manifests that is at fault; null if no single field is."""
    clusters: tuple[str, ...]
    """The folders of the clusters that have the finding, if the input is for several."""
    message: str
    """One line that says which objects are affected, what would happen to them, and why."""
    fix: Fix | None
    """The first fix that the author of the manifests can make alone, or else the first fix."""
    fingerprint: str
    """A hash that identifies the finding, even if lines move or the cluster changes."""

    @classmethod
    def convert(cls, finding: Finding) -> Self:
        return cls(
            object=finding.object,
            rows=finding.rows,
            outlook=finding.outlook,
            about=finding.about,
            amount=finding.amount,
            effect=finding.effect,
            cause=finding.cause,
            predates_change=finding.predates_change,
            effects=finding.effects,
            fixes=finding.fixes,
            rejected_fixes=finding.rejected_fixes,
            place=finding.place,
            command=finding.command,
            rule=finding.rule,
            severity=finding.severity,
            field=finding.field,
            clusters=finding.clusters,
            message=finding.message,
            fix=finding.fix,
            fingerprint=finding.fingerprint,
        )


@published_form_of(RepositoryPart)
class RepositoryPartJson(Record):
    """A kustomization, chart or helmfile, or an object of Flux or Argo CD that deploys one."""

    kind: str
    """One of "kustomization", "Helm chart" and "helmfile", or the kind of the object."""
    name: str
    """The folder, or the object's namespace and name, or its file if it was not rendered."""
    file: str
    state: PartState
    """`included` means that a checked part has it. `unchanged` occurs only with --base-ref."""
    reason: str
    """Why it is not checked, or the part that includes it; else usually empty."""

    @classmethod
    def convert(cls, part: RepositoryPart) -> Self:
        return cls(
            kind=part.kind, name=part.name, file=part.file, state=part.state, reason=part.reason
        )
