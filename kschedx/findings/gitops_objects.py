"""Reports the objects of Argo CD and Flux that those tools would refuse, at the field's line.

A value that breaks a rule and a missing field are errors, unless a patch that kschedx has not seen
may set the field. An unknown field is a warning, because a newer version of the tool may have it.
"""

from collections import Counter
from collections.abc import Iterator
from typing import Final

from kschedx.base.nested_values import ABSENT, text_at, value_at
from kschedx.base.record import replace
from kschedx.base.words import printable
from kschedx.changes.detection.detectors.refused import risk_of_refusal
from kschedx.changes.detection.detectors.stuck import risk_of_stopped_pods
from kschedx.changes.verdicts.origin import RiskOrigin
from kschedx.changes.verdicts.risk import RiskTopic
from kschedx.findings.findings import Finding, Severity
from kschedx.findings.rules import finding_of
from kschedx.input.files.field_positions import ManifestText
from kschedx.input.files.gitops_objects import GitOpsObject
from kschedx.input.files.manifests import Manifests
from kschedx.input.repository.builds import as_json
from kschedx.input.repository.plain_values import format_scalar
from kschedx.model.api.validation import format_path
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.snapshot.field_path import ManifestField
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.apiserver.definitions.lookup import Definitions
from kschedx.replay.apiserver.validation.gitops_validation import (
    Consequence,
    GitOpsFault,
    faults_by,
    faults_in_generated,
    faults_in_name,
)
from kschedx.replay.apiserver.validation.refusals import is_placeholder
from kschedx.replay.apiserver.validation.rules import RuleViolation
from kschedx.rows.row import Label, Row

_MAY_BE_PATCHED: Final = "a patch that this check does not include may set that field"
_MAY_GET_VALUES: Final = "its chart was rendered with only its default values"
_NAME_IN_TEMPLATE: Final = ("spec", "template", "metadata", "name")
_ROWS_OF_CYCLE: Final = (
    Row(Label.WHY, "Flux applies an object only when its dependencies are Ready"),
    Row(Label.FIX, "remove one of these dependencies"),
)


def gitops_findings(manifests: Manifests, cluster: Snapshot) -> list[Finding]:
    """Return a finding for each field at fault in the objects of Argo CD and Flux."""
    definitions = Definitions(cluster)
    definitions.establish(each.value for each in manifests.documents.values())
    written = {
        (each.source.file, each.kind, each.metadata_object.name)
        for each in manifests.documents.values()
    }
    findings: dict[object, Finding] = {}
    for item in manifests.gitops_objects:
        if "sops" in item.value:
            continue
        if item.conflicts:
            for finding in _findings_for_conflicts(item, cluster):
                findings.setdefault((finding.key, item.source), finding)
            continue
        faults = faults_by(definitions, item.value)
        if item.identity not in written:  # the simulated API server sees the other names
            faults += faults_in_name(item.value)
        if _may_be_partial(item, faults):
            faults = [fault for fault in faults if not _may_be_filled_in(fault)]
        counts = Counter[str]()
        for fault, application in (*((each, "") for each in faults), *_of_generated(item, faults)):
            # Without list indexes, a fault of the base is still known after its item has moved.
            keys = (segment for segment in fault.violation.segments if isinstance(segment, str))
            about = " ".join(filter(None, (".".join(keys), application)))
            counts[about] += 1
            if counts[about] > 1:
                about += f" ({counts[about]})"
            finding = _finding_for(item, fault, about, application)
            findings.setdefault((finding.key, item.source), finding)
    return list(findings.values())


def _findings_for_conflicts(item: GitOpsObject, cluster: Snapshot) -> Iterator[Finding]:
    for conflict in item.conflicts:
        if conflict.new_namespace and (
            cluster.is_invented or not cluster.lacks_namespace(conflict.new_namespace)
        ):
            continue
        violation = RuleViolation(
            conflict.segments, conflict.why, is_missing_field=conflict.is_missing_field
        )
        waits = conflict.is_endless_wait
        fault = GitOpsFault(violation, Consequence.WAITS if waits else Consequence.NOT_DEPLOYED)
        if conflict.is_missing_field and _may_be_partial(item, [fault]):
            continue
        words = format_path(conflict.segments), conflict.subject, conflict.application
        about = printable(" ".join(filter(None, words)))
        yield _finding_for(item, fault, about, printable(conflict.application), conflict.doubt)


def _tool_of(item: GitOpsObject) -> str:
    return "Argo CD" if item.kind.startswith("Application") else "Flux"


def _may_be_partial(item: GitOpsObject, faults: list[GitOpsFault]) -> bool:
    """Return whether an object may well be a patch, or a base that patches complete."""
    if item.is_applied_as_is:
        return False
    # Flux applies its own objects, often with patches that add defaults to all of them. Without
    # such patches, an object that lacks only a single field is probably meant whole.
    may_get_defaults = _tool_of(item) == "Flux" and item.may_be_overridden
    return may_get_defaults or sum(map(_may_be_filled_in, faults)) > 1


def _may_be_filled_in(fault: GitOpsFault) -> bool:
    """Return whether the fault is that a field is missing or empty."""
    violation = fault.violation
    is_empty = violation.judged_value == "" or violation.lacks_value
    return violation.is_missing_field or is_empty


def _of_generated(
    item: GitOpsObject, own_faults: list[GitOpsFault]
) -> Iterator[tuple[GitOpsFault, str]]:
    """Yield the further faults of a set's Applications, each with the Application's name."""
    reported = {fault.violation.segments for fault in own_faults}
    names = Counter[str]()
    uses_go_template = value_at(item.value, ("spec", "goTemplate"), ABSENT) is True
    for application in item.generated_applications:
        name = printable(text_at(application, "metadata.name"))
        names[name] += 1
        faults = []
        if names[name] == 1:
            faults = faults_in_generated(application, uses_go_template=uses_go_template)
        elif names[name] == 2 and not is_placeholder(name):  # noqa: PLR2004
            # Upstream: validateGeneratedApplications in the controller of ApplicationSets.
            repeated = RuleViolation(_NAME_IN_TEMPLATE, "gives several Applications the same name")
            faults = [GitOpsFault(repeated, Consequence.NOT_DEPLOYED)]
        yield from ((fault, name) for fault in faults if fault.violation.segments not in reported)


def _finding_for(
    item: GitOpsObject, fault: GitOpsFault, about: str, application: str, doubt: str = ""
) -> Finding:
    """Return the finding for a fault. `application` names the generated one that has it, if any.

    `doubt` is a known reason why the object may be accepted.
    """
    name = ObjectName(item.kind, item.namespace, item.name)
    tool = _tool_of(item)
    label = printable(f"{format_path(fault.violation.segments)} {fault.violation.why}")
    field = _field_at_fault(item, fault, is_generated=bool(application))
    if fault.consequence is Consequence.UNKNOWN_FIELD:
        why = f"it is refused or dropped, unless a newer version of {tool} has it"
        headline = f"{name} has a field that {tool} does not know"
        origin = RiskOrigin(name, headline, label, (Row(Label.WHY, why),), about=about)
        risk = risk_of_refusal(RiskTopic.UNKNOWN_FIELD, origin)
        return replace(
            finding_of(risk), place=item.source, field=field, lowered_severity=Severity.WARNING
        )

    if item.has_default_values:
        doubt = _MAY_GET_VALUES
    elif not item.is_applied_as_is and (
        _may_be_filled_in(fault) or (tool == "Flux" and item.may_be_overridden)
    ):
        doubt = _MAY_BE_PATCHED
    refuser = tool if fault.consequence is Consequence.NOT_DEPLOYED else "the API server"
    refused = str(name)
    if application:
        refused = f"Application {application} of {name}"
    elif fault.consequence is Consequence.NOT_DEPLOYED and "template" in fault.violation.segments:
        refused = f"the Applications of {name}"
    headline = f"{refuser} {'may' if doubt else 'would'} refuse {refused}"
    origin = RiskOrigin(name, headline, label, about=about)
    risk = risk_of_refusal(RiskTopic.INVALID_VALUE, origin)
    if fault.consequence is Consequence.WAITS:
        headline = f"{name} {'may' if doubt else 'would'} wait for itself"
        origin = replace(origin, headline=headline, rows=_ROWS_OF_CYCLE)
        risk = risk_of_stopped_pods(RiskTopic.INVALID_VALUE, origin)
    risk = replace(risk, is_certain=not doubt)
    finding = replace(finding_of(risk), place=item.source, field=field)
    return finding.as_warning(doubt) if doubt else finding


def _field_at_fault(
    item: GitOpsObject, fault: GitOpsFault, *, is_generated: bool
) -> ManifestField | None:
    """Return the field at fault, or for a missing one the mapping that lacks it.

    If the object's own file does not have it in this form, the result names its `object`, so that
    the patch or the value that sets it is searched later.
    """
    segments = fault.violation.segments
    # An item of a list has no key of its own to point at.
    while segments and (
        value_at(item.value, segments, ABSENT) is ABSENT or isinstance(segments[-1], int)
    ):
        segments = segments[:-1]
    if not segments:
        return None
    value = value_at(item.value, segments, ABSENT)
    # The value of a misplaced field, or of a variable or parameter, may be a secret.
    is_unknown = fault.consequence is Consequence.UNKNOWN_FIELD
    hides_value = is_unknown or not {"substitute", "helm", "plugin"}.isdisjoint(segments)
    identity = item.kind, item.namespace, item.name

    def find_in(text: bytes, *, hides_value: bool) -> ManifestField | None:
        manifest = ManifestText(item.source.file, text)
        return manifest.find(*identity, item.source.line, segments, hides_value=hides_value)

    if written := find_in(item.text, hides_value=False):
        is_same = isinstance(value, dict | list) or written.value == format_scalar(value)
        if is_same or is_unknown or is_generated:
            return find_in(item.text, hides_value=hides_value)
    rendered = find_in(as_json(item.value), hides_value=hides_value)
    return rendered and replace(rendered, object=identity, place=item.source, line=0)
