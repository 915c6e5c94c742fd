"""Describes the change of a pod template, such as "removed its toleration for dedicated=data".

A new revision often changes many fields, and the answer to "what changed?" names only one.
`blocking_change` picks the field that most likely keeps the pod from running, and
`describe_changes` puts it into words.
"""

import re
from collections.abc import Sequence
from functools import cache
from typing import Final

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import replace
from kschedx.base.words import join_few_names
from kschedx.diagnosis.explain.blame import repair_with_template
from kschedx.diagnosis.explain.evidence import Evidence
from kschedx.diagnosis.explain.history.change import format_in_one_unit
from kschedx.diagnosis.explain.leads.changes import can_cause
from kschedx.model.api.pod import Pod, PodTemplate
from kschedx.model.api.pod_fields import POD_FIELDS, RuleKind, rule_path_pattern
from kschedx.model.cluster.revisions import HIDDEN_VALUE, TemplateFieldChange
from kschedx.model.cluster.template_differences import PlacementRule, placement_rules

_AMOUNT_PATH: Final = lazy_compile(r"resources\.(request|limit)s\.(.+)")
"""Matches the path of a request or a limit, such as "resources.requests.cpu"."""
_LIST_ITEM_PATH: Final = lazy_compile(r"(container|initContainer|volume)s\[(.*?)\]\.(.+)")
"""Matches a path within a container or a volume, such as "containers[web].image"."""
_SINGLE_FIELD_RULES: Final = (RuleKind.RUNTIME_CLASS, RuleKind.SCHEDULER, RuleKind.PRIORITY_CLASS)
"""The placement rules that are a single field, and so are worded like any other field."""


def blocking_change(
    changes: Sequence[TemplateFieldChange], old: PodTemplate, new: PodTemplate, evidence: Evidence
) -> TemplateFieldChange:
    """Return the change that is likeliest to keep the pod from a node, or from being admitted."""
    if evidence.subject is not None:  # the evidence is about a workload whose pods are refused
        refusals = " ".join(cause.message for cause in evidence.subject.state.not_created)
        return max(changes, key=lambda change: _rank_by_refusals(change, refusals))

    changed_names = {change.steps[0] for change in changes}
    changed_fields = {field.name: field for field in POD_FIELDS if field.name in changed_names}
    short_resource = evidence.shortage.resource if evidence.shortage else None

    @cache
    def fits_if_reverted(name: str) -> bool:
        """Return whether the pod may get a node with the old value of this field of its spec."""
        field = changed_fields.get(name)
        if field is None or len(changed_fields) == 1:  # a single field is not worth a replay
            return False
        spec = replace(new.spec, **{field.attribute: field.value_in(old.spec)})
        repair = repair_with_template(new, replace(new, spec=spec), evidence)
        # `replay` returns None unless the pod would stay Pending.
        return repair is not None and repair.replay(evidence) is None

    def rank(change: TemplateFieldChange) -> tuple[bool, ...]:
        # Such a path ends in "requests.cpu" or "limits.cpu", for example.
        is_of_short_resource = change.path.endswith(f"s.{short_resource}")
        is_sole_cause = fits_if_reverted(change.steps[0])
        return (
            is_sole_cause,
            can_cause(change, evidence),
            is_of_short_resource,
            is_request_change(change),
        )

    return max(changes, key=rank)


def _rank_by_refusals(change: TemplateFieldChange, refusals: str) -> tuple[bool, ...]:
    """Rank a change by whether the API server's messages name its field, or that field's parent."""
    steps = [str(step) for step in change.steps]
    field = steps[-1]
    parent = steps[-2] if len(steps) > 1 else ""
    return field in refusals, is_request_change(change), bool(parent) and parent in refusals


def is_request_change(change: TemplateFieldChange) -> bool:
    """Return whether the changed field is a resource request, which matters more than a limit."""
    return ".requests." in change.path


def describe_changes(
    main: TemplateFieldChange,
    changes: Sequence[TemplateFieldChange],
    old: PodTemplate,
    new: PodTemplate,
) -> str:
    """Return the `main` change in words, and say so if `changes` has others too."""
    words = _describe_change(main, old, new)
    has_others = any(_describe_change(change, old, new) != words for change in changes)
    return f"{words}, among other changes" if has_others else words


def _describe_change(change: TemplateFieldChange, old: PodTemplate, new: PodTemplate) -> str:
    """Return a phrase for one change, such as "set the cpu limit of container web to 2"."""
    for kind in RuleKind:
        is_rule = kind not in _SINGLE_FIELD_RULES and re.search(
            rule_path_pattern(kind), change.path
        )
        if is_rule and (words := _describe_rule_changes(kind, old, new)):
            return words
    return _describe_field_change(change)


def _describe_field_change(change: TemplateFieldChange) -> str:
    """Return a phrase that names the changed field and, if possible, its values."""
    field = change.path
    of_owner = ""  # such as " of container web"
    before = change.before
    after = change.after
    if item_match := _LIST_ITEM_PATH.fullmatch(field):
        item_kind, item_name, field = item_match.groups()
        of_owner = f" of {item_kind.replace('initC', 'init c')} {item_name}"
    if amount_match := _AMOUNT_PATH.fullmatch(field):
        request_or_limit, resource = amount_match.groups()
        field = f"the {resource} {request_or_limit}"
        if before and after:
            before, after = format_in_one_unit(resource, before, after)
    elif field.startswith("labels."):
        field = f"the pod label {field.removeprefix('labels.')}"
    elif "[" in field:
        # For a change within a list, name only the first step of the path, such as "ports".
        first_step = re.split(r"[.[]", field)[0]
        return f"changed the {first_step}{of_owner}"

    if not after:
        return f"removed {field}{of_owner}"
    if HIDDEN_VALUE in (before, after):  # the value may be a secret
        return f"changed {field}{of_owner}"
    if before:
        return f"changed {field}{of_owner} from {before} to {after}"
    return f"set {field}{of_owner} to {after}"


def _describe_rule_changes(kind: RuleKind, old: PodTemplate, new: PodTemplate) -> str:
    """Return what became of the placement rules of one kind; empty if they mean the same."""
    old_rules = _rules_of_kind(kind, old)
    new_rules = _rules_of_kind(kind, new)
    lost = list(dict.fromkeys(_rule_subject(rule) for rule in old_rules if rule not in new_rules))
    gained = list(dict.fromkeys(_rule_subject(rule) for rule in new_rules if rule not in old_rules))
    # The value of a kind is a template, such as "toleration for {}". Some have no placeholder.
    if lost and gained:
        name = kind.value.format(join_few_names(lost))
        if "{}" in kind.value and lost != gained:
            return f"changed its {name} to {join_few_names(gained)}"
        return f"changed its {name}"
    if gained:
        name = kind.value.format(join_few_names(gained))
        article = "an" if kind is RuleKind.ANTI_AFFINITY else "a"
        return f"added {article} {name}"
    if lost:
        return f"removed its {kind.value.format(join_few_names(lost))}"
    return ""


def _rules_of_kind(kind: RuleKind, template: PodTemplate) -> list[PlacementRule]:
    return [rule for rule in placement_rules(Pod(spec=template.spec)) if rule.kind is kind]


def _rule_subject(rule: PlacementRule) -> str:
    """Return the label, taint, port or claim that a rule is about, such as "dedicated=data"."""
    match rule.kind, rule.value:
        case (RuleKind.NODE_SELECTOR, str(value)) if value:
            return f"{rule.key}={value}"
        case (RuleKind.TOLERATION, (_, str(value), _)) if value:
            return f"{rule.key}={value}"
        case _:
            return rule.key or "all taints"  # a toleration without a key matches every taint
