"""The exact changes of namespaces, jobs and settings that Kueue needs, where no patch is known."""

from collections.abc import Iterator, Mapping, Sequence
from typing import Final, TypeVar

from kschedx.advice.edits.manual import ManualStep
from kschedx.advice.kubectl.diffs import Diff, diff_of, field_diff, nested
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.record import replace
from kschedx.base.words import capitalized
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api import selectors
from kschedx.model.api.core import Namespace
from kschedx.model.api.json_patch import as_document
from kschedx.model.api.meta import LabelSelector, LabelSelectorRequirement
from kschedx.model.api.pod import PodSpec
from kschedx.model.cluster.ownership import Owner
from kschedx.model.cluster.printed_commands import kubectl
from kschedx.model.ecosystem.kueue_integrations import COUNT_FIELDS, ROLES

SETTINGS: Final = "Kueue's Configuration"
_NAME: Final = "kubernetes.io/metadata.name"
_SELECTOR: Final = "managedJobsNamespaceSelector"
_Rule = TypeVar("_Rule", bound=LabelSelectorRequirement)


def _holds(rule: LabelSelectorRequirement, labels: Mapping[str, str]) -> bool:
    try:
        return selectors.Requirement(rule.key, rule.operator, rule.values).matches(labels)
    except selectors.SelectorError:
        return False


def _accepting(rules: Sequence[_Rule], labels: Mapping[str, str]) -> Iterator[_Rule]:
    """Yield the rules, widened to accept these labels. Rules for other keys stay."""
    for rule in rules:
        if rule.key not in labels or _holds(rule, labels):
            yield rule
        elif rule.operator == "In":
            yield replace(rule, values=(*rule.values, labels[rule.key]))
        elif rule.operator == "NotIn" and (rest := set(rule.values) - {labels[rule.key]}):
            yield replace(rule, values=tuple(value for value in rule.values if value in rest))


def managing_step(action: str, selector: LabelSelector, namespace: Namespace) -> ManualStep:
    """Return the advice that lets the selector match this namespace, and no further one."""
    name = namespace.name
    labels = dict(selector.match_labels)
    rules = selector.match_expressions
    if labels.get(_NAME, name) != name:
        rules = (*rules, LabelSelectorRequirement(_NAME, "In", (labels.pop(_NAME),)))
    wider = LabelSelector(labels, tuple(_accepting(rules, {_NAME: name})))
    exact = (LabelSelectorRequirement(key, "In", (value,)) for key, value in labels.items())
    changes = [
        f"{rule.key}={next(iter(rule.values), 'true')}"
        if rule.operator in ("In", "Exists")
        else f"{rule.key}-"
        for rule in (*exact, *rules)
        if rule.key != _NAME and not _holds(rule, namespace.metadata.labels)
    ]
    diff = diff_of(SETTINGS, as_document(selector), as_document(wider), _SELECTOR)
    return ManualStep(
        action,
        (Row(Label.NOTE, "restart Kueue after a change of its settings"),) if diff.lines else (),
        kubectl("label", "namespace", name, *changes, "--overwrite") if changes else "",
        diff=diff if diff.lines else None,
        remedy=RemedyKind.CORRECT_VALUE,
    )


def affinity_diff(owner: str, spec: PodSpec, labels: Mapping[str, str]) -> Diff | None:
    """Return the change that lets a required node affinity accept a flavor's labels, if needed."""
    affinity = spec.affinity and spec.affinity.node_affinity
    terms = affinity.required.node_selector_terms if affinity and affinity.required else ()
    wider = [tuple(_accepting(term.match_expressions, labels)) for term in terms]
    if not terms or any(
        new == old.match_expressions for old, new in zip(terms, wider, strict=True)
    ):
        return None
    # A term without rules matches no node.
    key = next(rule.key for rule in terms[0].match_expressions if rule.key in labels)
    after = wider[0] or (LabelSelectorRequirement(key, "In", (labels[key],)),)
    old, new = (
        {"matchExpressions": [as_document(rule) for rule in rules]}
        for rules in (terms[0].match_expressions, after)
    )
    return diff_of(f"The required node affinity of {owner}", old, new, "nodeSelectorTerms[0]")


def count_change(owner: Owner, name: str, before: int, after: int) -> tuple[list[Diff], list[Row]]:
    """Return the diff that shrinks a pod set, and a note on its placeholders; none if unknown."""
    if owner.kind not in COUNT_FIELDS:
        return [], []
    place, *fields = COUNT_FIELDS[owner.kind]
    place = place.format(name=name, role=ROLES.get(name, capitalized(name)))
    job = f"{owner.kind} {owner.name}"
    if not fields[1:]:
        return [field_diff(job, f"{place}.{fields[0]}", before, after)], []
    values = nested(fields[0], "GROUPS") | nested(fields[1], "PODS_PER_GROUP")
    note = Row(Label.NOTE, f"GROUPS times PODS_PER_GROUP must be at most {after}")
    return [diff_of(job, {}, values, place)], [note]
