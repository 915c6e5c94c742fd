"""Validates an object of Argo CD or Flux, such as an Application, as its CRD and its tool do.

The result lists the fields at fault. A value that is still a variable or a template is left alone.
`gitops_rules.py` has the rules.
"""

from collections.abc import Iterable, Iterator
from enum import Enum, auto
from typing import Final, NamedTuple

from kschedx.base.nested_values import value_at
from kschedx.base.record import replace
from kschedx.input.repository.helm import UNKNOWN_VALUE
from kschedx.model.api.schema import ANY, Value, gitops_schema_of
from kschedx.replay.apiserver.definitions.lookup import Definitions
from kschedx.replay.apiserver.proposal import Proposal
from kschedx.replay.apiserver.validation.fields import SchemaCheck
from kschedx.replay.apiserver.validation.formats import DNS_SUBDOMAIN
from kschedx.replay.apiserver.validation.gitops_rules import RULES
from kschedx.replay.apiserver.validation.refusals import as_invalid, is_placeholder
from kschedx.replay.apiserver.validation.rule_table import METADATA_RULES
from kschedx.replay.apiserver.validation.rules import RuleViolation, TextRule, values_at
from kschedx.replay.apiserver.write import Validation
lazy from kschedx.replay.apiserver.definitions.validation import certain_violations


class Consequence(Enum):
    """What a fault does to an object."""

    NOT_STORED = auto()
    """The API server refuses the object."""
    NOT_DEPLOYED = auto()
    """The object is stored, but the tool's controller refuses it."""
    WAITS = auto()
    """The tool accepts the object, but waits for something that waits for this object."""
    UNKNOWN_FIELD = auto()
    """The field is dropped or refused, unless a newer version of the tool has it."""


_WITHOUT_BRACES: Final = frozendict() | {
    "metadata.name": Consequence.NOT_STORED,
    "metadata.labels.*": Consequence.NOT_STORED,
    "spec.project": Consequence.NOT_DEPLOYED,
    "spec.destination.server": Consequence.NOT_DEPLOYED,
    "spec.destination.name": Consequence.NOT_DEPLOYED,
}
"""The fields of an Application that name something. Others may pass a template on to a program."""


_VERSIONS: Final = frozendict() | {
    "HelmRelease": ("v2alpha1", "v2beta1", "v2beta2", "v2"),
    "Kustomization": ("v1alpha1", "v1beta1", "v1beta2", "v1"),
}
"""The versions that Flux has had of each kind, oldest first. The rules are for the last."""


class GitOpsFault(NamedTuple):
    """A field at fault, and what becomes of its object."""

    violation: RuleViolation
    consequence: Consequence


def faults_by(definitions: Definitions, document: Value) -> list[GitOpsFault]:
    """Return the faults of an object. Its definition, if there is one, says what is stored."""
    found = definitions.look_up(str(document.get("apiVersion")), str(document.get("kind")))
    # The objects may be meant for another cluster, which manages the one that was read.
    if found.refusal and found.refusal.remedy and found.refusal.remedy.values:
        why = f"is not served: {found.refusal.why}"
        return [GitOpsFault(RuleViolation(("apiVersion",), why), Consequence.NOT_STORED)]
    faults = faults_in(document)
    if found.definition is None:
        return faults
    checked = SchemaCheck(document, found.definition.schema)
    refused = checked.wrong_types or certain_violations(found.definition, checked.pruned)
    unknown = (field for field in checked.unknown if not field.judged_value.startswith("$"))
    return _certain_and_distinct(
        [
            *(GitOpsFault(violation, Consequence.NOT_STORED) for violation in refused),
            *(fault for fault in faults if fault.consequence is Consequence.NOT_DEPLOYED),
            *(GitOpsFault(field, Consequence.UNKNOWN_FIELD) for field in unknown),
        ]
    )


def _faults_in_other_version(document: Value) -> list[GitOpsFault]:
    """Return what is wrong with an object whatever its version: a version or a type."""
    kind = str(document.get("kind"))
    group, _, version = str(document.get("apiVersion")).rpartition("/")
    *older, newest = _VERSIONS[kind]
    if version in older:  # a field has the same type in all versions that have it
        checked = SchemaCheck(document, gitops_schema_of(f"{group}/{newest}", kind))
        return _certain_and_distinct(
            GitOpsFault(wrong, Consequence.NOT_STORED) for wrong in checked.wrong_types
        )
    if version[:2] > newest[:2] or version == newest:
        return []  # a later release of the tool may have it
    why = f"has the version {version}, which {kind} has never had: use {newest}"
    return [GitOpsFault(RuleViolation(("apiVersion",), why), Consequence.NOT_STORED)]


def faults_in(document: Value) -> list[GitOpsFault]:
    """Return the faults of an object by kschedx's own rules, one for each field."""
    kind = str(document.get("kind"))
    schema = gitops_schema_of(str(document.get("apiVersion")), kind)
    if schema is ANY:
        return _faults_in_other_version(document) if kind in _VERSIONS else []
    checked = SchemaCheck(document, schema)
    faults = [GitOpsFault(wrong, Consequence.NOT_STORED) for wrong in checked.wrong_types]
    faults += _broken_rules(kind, checked.pruned)
    if kind == "ApplicationSet":
        faults += _faults_of_template(checked.pruned)
    # A value of a wrong type was pruned, which must not make it count as missing too.
    with_wrong_type = {wrong.segments[:-1] for wrong in checked.wrong_types}
    faults = [
        fault
        for fault in faults
        if not fault.violation.is_missing_field
        or with_wrong_type.isdisjoint((fault.violation.segments, fault.violation.segments[:-1]))
    ]
    # A key such as $patch is an instruction for kustomize.
    unknown = (field for field in checked.unknown if not field.judged_value.startswith("$"))
    faults += (GitOpsFault(field, Consequence.UNKNOWN_FIELD) for field in unknown)
    return _certain_and_distinct(faults)


def validate_by_own_rules(proposal: Proposal) -> Validation:
    """Return what these rules find in a write, in place of a definition that was not read."""
    document = proposal.after.document
    schema = gitops_schema_of(str(document.get("apiVersion")), str(document.get("kind")))
    old_faults = faults_in(proposal.before.document) if proposal.before.document else []
    faults = [fault for fault in faults_in(document) if fault not in old_faults]
    refused = (each.violation for each in faults if each.consequence is Consequence.NOT_STORED)
    unknown = (each.violation for each in faults if each.consequence is Consequence.UNKNOWN_FIELD)
    why = next(
        (f"{as_invalid(each).message}, unless a newer version has it" for each in unknown), ""
    )
    return Validation(
        tuple(map(as_invalid, refused)), has_definition=schema is not ANY, why_untested=why
    )


def faults_in_name(document: Value) -> list[GitOpsFault]:
    """Return the fault of an object's name, if the API server refuses that."""
    violations = TextRule("metadata.name", DNS_SUBDOMAIN).violations(document)
    return _certain_and_distinct(GitOpsFault(each, Consequence.NOT_STORED) for each in violations)


def faults_in_generated(application: Value, *, uses_go_template: bool) -> list[GitOpsFault]:
    """Return the faults of an Application that a set generates, at their paths in that set.

    The controller writes it from a Go type, which has all required fields and no unknown ones. A
    value of a wrong type, which only a templatePatch can add, cannot be read into that type.
    Nothing fills in a generated Application, so braces that are left in it are no placeholder.
    """
    schema = gitops_schema_of(str(application.get("apiVersion")), "Application")
    checked = SchemaCheck(application, schema)
    faults = [
        *_unfilled_actions(checked.pruned, uses_go_template=uses_go_template),
        *faults_in_name(application),
        *_certain_and_distinct(
            GitOpsFault(violation, Consequence.NOT_STORED)
            for rule in METADATA_RULES
            for violation in rule.violations(checked.pruned)
        ),
        *_certain_and_distinct(
            GitOpsFault(wrong, Consequence.NOT_DEPLOYED) for wrong in checked.wrong_types
        ),
        *(each for each in faults_in(application) if each.consequence is Consequence.NOT_DEPLOYED),
    ]
    return list(map(_in_template, faults))


def _unfilled_actions(application: Value, *, uses_go_template: bool) -> Iterator[GitOpsFault]:
    """Yield a fault for each field that cannot have braces, and has kept those of its template."""
    for path, consequence in _WITHOUT_BRACES.items():
        for segments, value in values_at(application, path):
            _, braces, action = str(value).partition("{{")
            if not braces:
                continue
            why = "keeps the {{ }} of its template"
            if not uses_go_template and action.lstrip("- ").startswith("."):
                why += ", because the set lacks goTemplate: true"
            elif not uses_go_template:
                why += ", because no generator sets that parameter"
            yield GitOpsFault(RuleViolation(segments, why), consequence)


def _broken_rules(kind: str, document: Value) -> Iterator[GitOpsFault]:
    for row in RULES.get(kind, ()):
        consequence = Consequence.NOT_DEPLOYED if row.is_of_controller else Consequence.NOT_STORED
        yield from (GitOpsFault(violation, consequence) for violation in row.problems(document))


def _faults_of_template(application_set: Value) -> Iterator[GitOpsFault]:
    """Yield the faults that each Application of a set has, whatever its parameters are."""
    generators = ("spec.generators.*.*", "spec.generators.*.*.generators.*.*")
    overrides = (
        template
        for path in generators
        for _, template in values_at(application_set, f"{path}.template")
    )
    if any(overrides) or value_at(application_set, "spec.templatePatch"):
        return
    template = value_at(application_set, "spec.template") or {}
    for fault in _broken_rules("Application", template):
        segments = fault.violation.segments
        # Of two fields that exclude each other, a parameter may leave one empty.
        siblings = value_at(template, ".".join(str(segment) for segment in segments[:2]))
        may_be_empty = fault.violation.why.startswith("is not allowed") and is_placeholder(siblings)
        if fault.consequence is Consequence.NOT_DEPLOYED and not may_be_empty:
            yield _in_template(fault)


def _in_template(fault: GitOpsFault) -> GitOpsFault:
    segments = ("spec", "template", *fault.violation.segments)
    return fault._replace(violation=replace(fault.violation, segments=segments))


def _certain_and_distinct(faults: Iterable[GitOpsFault]) -> list[GitOpsFault]:
    """Return the first fault of each field, unless its value is yet to be filled in."""
    by_field: dict[object, GitOpsFault] = {}
    for fault in faults:
        subject = fault.violation.judged_value
        # A variable inside a list or a mapping cannot change the type of that.
        is_open = not isinstance(subject, dict | list) and (
            is_placeholder(subject) or UNKNOWN_VALUE in str(subject)
        )
        if not is_open:
            by_field.setdefault(fault.violation.segments, fault)
    return list(by_field.values())
