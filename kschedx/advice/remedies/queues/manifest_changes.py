"""Builds diffs for changes that Kueue needs, and that the user has to make in a manifest.

There are three: a wider namespace selector in Kueue's own settings, a node affinity that accepts
the labels of a ResourceFlavor, and a lower number of pods in a job.
"""

from collections.abc import Iterator, Mapping, Sequence
from typing import Final

from kschedx.advice.edits.manual import ManualStep
from kschedx.advice.kubectl.diffs import Diff, diff_of, field_diff
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.nested_values import with_value_at
from kschedx.base.record import replace
from kschedx.base.words import capitalized
from kschedx.model.api import selectors
from kschedx.model.api.core import Namespace
from kschedx.model.api.json_patch import as_document
from kschedx.model.api.meta import LabelSelector, LabelSelectorRequirement
from kschedx.model.api.pod import PodSpec
from kschedx.model.cluster.wording.command_line import (
    NO_COMMAND,
)
from kschedx.model.cluster.wording.printed_commands import kubectl
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.model.ecosystem.kueue_integrations import COUNT_FIELDS, KUBEFLOW_ROLES
from kschedx.rows.row import Label, Row

KUEUE_SETTINGS: Final = "Kueue's Configuration"
"""The name under which a diff of Kueue's settings is shown."""
_NAME_LABEL: Final = "kubernetes.io/metadata.name"
_SELECTOR_FIELD: Final = "managedJobsNamespaceSelector"


def _matches(rule: LabelSelectorRequirement, labels: Mapping[str, str]) -> bool:
    """Return whether the labels meet a selector's requirement. An invalid one is never met."""
    try:
        return selectors.Requirement(rule.key, rule.operator, rule.values).matches(labels)
    except selectors.SelectorError:
        return False


def _widen_rules[Rule: LabelSelectorRequirement](
    rules: Sequence[Rule], labels: Mapping[str, str]
) -> Iterator[Rule]:
    """Yield the rules, changed so that they accept these labels. Rules for other keys stay.

    A rule is dropped if no change of its values would do, as with DoesNotExist.
    """
    for rule in rules:
        if rule.key not in labels or _matches(rule, labels):
            yield rule
        elif rule.operator == "In":
            yield replace(rule, values=(*rule.values, labels[rule.key]))
        elif rule.operator == "NotIn":
            other_values = tuple(value for value in rule.values if value != labels[rule.key])
            if other_values:
                yield replace(rule, values=other_values)


def manage_namespace_step(action: str, selector: LabelSelector, namespace: Namespace) -> ManualStep:
    """Return the advice that makes Kueue manage the jobs of this namespace, and of no further one.

    `selector` is Kueue's managedJobsNamespaceSelector. Its rules on the namespace's name are
    widened in a diff. For its other rules, a command relabels the namespace.
    """
    name = namespace.name
    match_labels = dict(selector.match_labels)
    rules = selector.match_expressions
    if match_labels.get(_NAME_LABEL, name) != name:
        # matchLabels allows only one name, so it becomes a rule that can list two.
        other_name = match_labels.pop(_NAME_LABEL)
        rules = (*rules, LabelSelectorRequirement(_NAME_LABEL, "In", (other_name,)))
    wider_selector = LabelSelector(match_labels, tuple(_widen_rules(rules, {_NAME_LABEL: name})))
    diff = diff_of(
        KUEUE_SETTINGS, as_document(selector), as_document(wider_selector), _SELECTOR_FIELD
    )

    exact_rules = (
        LabelSelectorRequirement(key, "In", (value,)) for key, value in match_labels.items()
    )
    label_arguments = [
        _label_argument(rule)
        for rule in (*exact_rules, *rules)
        if rule.key != _NAME_LABEL and not _matches(rule, namespace.metadata.labels)
    ]
    command = NO_COMMAND
    if label_arguments:
        command = kubectl("label", "namespace", name, *label_arguments, "--overwrite")
    return ManualStep(
        action,
        (Row(Label.NOTE, "restart Kueue after a change of its settings"),) if diff.lines else (),
        command,
        diff=diff if diff.lines else None,
        remedy=RemedyKind.CORRECT_VALUE,
    )


def _label_argument(rule: LabelSelectorRequirement) -> str:
    """Return the argument of `kubectl label` that meets a rule: "key=value", or "key-"."""
    if rule.operator not in ("In", "Exists"):
        return f"{rule.key}-"
    value = rule.values[0] if rule.values else "true"
    return f"{rule.key}={value}"


def affinity_diff(owner: str, spec: PodSpec, labels: Mapping[str, str]) -> Diff | None:
    """Return the diff that lets a required node affinity accept the node `labels` of a flavor.

    `owner` names the pods, such as "Job train". Return None if the affinity accepts the labels.
    """
    affinity = spec.affinity and spec.affinity.node_affinity
    terms = affinity.required.node_selector_terms if affinity and affinity.required else ()
    widened = [tuple(_widen_rules(term.match_expressions, labels)) for term in terms]
    # The terms are alternatives, so one that needs no change is enough.
    has_accepting_term = any(
        rules == term.match_expressions for term, rules in zip(terms, widened, strict=True)
    )
    if not terms or has_accepting_term:
        return None
    old_rules = terms[0].match_expressions
    # A term without rules matches no node. If no rule is left, it requires the flavor's label.
    key = next(rule.key for rule in old_rules if rule.key in labels)
    new_rules = widened[0] or (LabelSelectorRequirement(key, "In", (labels[key],)),)
    before = {"matchExpressions": [as_document(rule) for rule in old_rules]}
    after = {"matchExpressions": [as_document(rule) for rule in new_rules]}
    return diff_of(f"The required node affinity of {owner}", before, after, "nodeSelectorTerms[0]")


def pod_count_diffs(
    owner: Owner, name: str, before: int, after: int
) -> tuple[list[Diff], list[Row]]:
    """Return the diffs and notes that shrink a job's pod set `name` from `before` to `after` pods.

    Both lists are empty if it is not known where the job's kind has that number.
    """
    if owner.kind not in COUNT_FIELDS:
        return [], []
    path, *fields = COUNT_FIELDS[owner.kind]
    path = path.format(name=name, role=KUBEFLOW_ROLES.get(name, capitalized(name)))
    job = f"{owner.kind} {owner.name}"
    if len(fields) == 1:
        return [field_diff(job, f"{path}.{fields[0]}", before, after)], []
    # The number is the product of two fields, as in a JobSet, and the user has to choose both.
    values = with_value_at({}, fields[0], "GROUPS") | with_value_at({}, fields[1], "PODS_PER_GROUP")
    note = Row(Label.NOTE, f"GROUPS times PODS_PER_GROUP must be at most {after}")
    return [diff_of(job, {}, values, path)], [note]
