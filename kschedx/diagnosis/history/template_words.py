"""Describes the change of a pod template, such as "removed its toleration for dedicated=data".

A new revision often changes many fields, and the answer to "what changed?" names only one.
`describe_part` has the words for a part that is proved to be at fault. Without such a proof,
`likeliest_change` picks a field, and `describe_changes` says that there are others.
"""

import re
from collections.abc import Mapping, Sequence
from typing import Final

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.nested_values import Address
from kschedx.base.words import join_all, join_few_names
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.history.change import format_in_one_unit
from kschedx.diagnosis.leads.changes import can_cause
from kschedx.model.api.pod import Pod, PodTemplate
from kschedx.model.api.pod_fields import RuleKind, rule_path_pattern
from kschedx.model.api.saved_facts import HIDDEN_VALUE, TemplateFieldChange
from kschedx.model.api.validation import format_path
from kschedx.model.cluster.admission.pod_creation import CreationRefusal, ResourceRefusal
from kschedx.model.cluster.admission.quotas import QuotaRefusal
from kschedx.model.cluster.workloads.template_differences import PlacementRule, placement_rules
from kschedx.model.cluster.workloads.template_parts import TemplateChange, TemplatePart

_AMOUNT_PATH: Final = lazy_compile(r"resources\.(request|limit)s\.(.+)")
"""Matches the path of a request or a limit, such as "resources.requests.cpu"."""
_LIST_ITEM_PATH: Final = lazy_compile(r"(container|initContainer|volume)s\[(.*?)\]\.(.+)")
"""Matches a path within a container or a volume, such as "containers[web].image"."""
_SINGLE_FIELD_RULES: Final = (RuleKind.RUNTIME_CLASS, RuleKind.SCHEDULER, RuleKind.PRIORITY_CLASS)
"""The placement rules that are a single field, and so are worded like any other field."""
_NAMED_ITEMS: Final[Mapping[Address[str], str]] = frozendict() | {
    ("volumes",): "volume",
    ("containers",): "container",
    ("initContainers",): "init container",
}
SECURITY_CHANGE: Final = "changed its security settings"
_UNREAD_CHANGES: Final = frozendict() | {
    "security_traits": SECURITY_CHANGE,
    "requirements": "changed which ConfigMaps and Secrets it needs",
    "start_settings": "changed the settings with which its containers start",
}
"""The words for a change of fields that a snapshot file has only as a fact, by the fact's name."""
_PRESENT_TENSE: Final = frozendict() | {
    "added": "adds",
    "changed": "changes",
    "removed": "removes",
    "set": "sets",
}


def describe_part(
    part: TemplatePart, change: TemplateChange, refusal: CreationRefusal | None
) -> tuple[str, str]:
    """Return the main field of a part, and words for its change in the past tense.

    The field is empty if the input lacks it. `refusal` is what the part is suspected of, or None.
    """
    if part.unread_fact:
        return "", _UNREAD_CHANGES[part.unread_fact]
    path = part.paths[0]
    if item := _added_item(part, change):
        return format_path(path[1:]), f"added the {item}"
    side = refusal.side if isinstance(refusal, ResourceRefusal) else "requests"
    if isinstance(refusal, QuotaRefusal) and refusal.resource.startswith("limits."):
        side = "limits"
    changes = change.changes_in(part)

    def rank(each: TemplateFieldChange) -> tuple[bool, ...]:
        is_rule = any(re.search(rule_path_pattern(kind), each.path) for kind in RuleKind)
        return f".{side}." in each.path, each.path.startswith(path[1]), is_rule

    main = max(changes, key=rank)
    old = change.workload_without([part]).template
    return main.path, _describe_change(main, old, change.workload.template)


def _added_item(part: TemplatePart, change: TemplateChange) -> str:
    """Return words such as "volume logs" if the part adds a volume or a container; else empty."""
    *parent, item = part.paths[0][1:]
    noun = _NAMED_ITEMS.get(tuple(parent))
    return f"{noun} {item[1:-1]}" if noun and change.is_added(part) else ""


def describe_undoing(part: TemplatePart, change: TemplateChange) -> str:
    """Return an instruction that takes a part back, such as "set serviceAccountName back to a"."""
    if item := _added_item(part, change):
        return f"remove the {item}"
    path = part.paths[0]
    changes = change.changes_in(part)
    if "resources" in path:
        sides = [side for side in ("request", "limit") if any(side in c.path for c in changes)]
        name = f"the {path[-1]} {join_all(sides)}"
    else:
        name = (
            format_path(path[1:])
            if path[-1].startswith("[")
            else ".".join(path[-2:] if path[1] in ("nodeSelector", "affinity") else path[-1:])
        )
    earlier = {each.before for each in changes}
    if change.is_added(part):
        return (
            f"remove {name}"
            if "resources" in path or path[1] != "containers"
            else f"remove the {name} of container {path[2][1:-1]}"
        )
    is_single_value = len(changes) <= len(part.paths) and len(earlier) == 1 and all(earlier)
    if is_single_value and "[" not in changes[0].path.partition(path[-1])[2]:
        return f"set {name} back to {earlier.pop()}"
    return f"put back the earlier {name.removeprefix('the ')}"


def in_present_tense(words: str) -> str:
    """Turn the words for a change, such as "added the volume logs", into the present tense."""
    verb, _, rest = words.partition(" ")
    return f"{_PRESENT_TENSE[verb]} {rest}"


def likeliest_change(
    changes: Sequence[TemplateFieldChange], evidence: Evidence
) -> TemplateFieldChange:
    """Return the change that is likeliest to keep the pod from a node, or from being admitted."""
    if evidence.subject is not None:  # the evidence is about a workload whose pods are refused
        refusals = " ".join(cause.message for cause in evidence.subject.state.not_created)
        return max(changes, key=lambda change: _rank_by_refusals(change, refusals))
    return max(changes, key=lambda change: (can_cause(change, evidence), is_request_change(change)))


def _rank_by_refusals(change: TemplateFieldChange, refusals: str) -> tuple[bool, ...]:
    """Rank a change by whether the API server's messages name its field, or that field's parent."""
    steps = [str(step) for step in change.segments]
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
    others = (change for change in changes if not _is_matching_limit(change, main))
    has_others = any(_describe_change(change, old, new) != words for change in others)
    return f"{words}, among other changes" if has_others else words


def _is_matching_limit(change: TemplateFieldChange, main: TemplateFieldChange) -> bool:
    """Return whether `main` sets a request, and `change` sets its limit to the same amount."""
    limit_path = main.path.replace(".requests.", ".limits.")
    return is_request_change(main) and (change.path, change.after) == (limit_path, main.after)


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
        if "{}" in kind.value and lost != gained:
            noun = kind.value.removesuffix(" {}").removesuffix(" for").removeprefix("volume for ")
            return f"changed its {noun} from {join_few_names(lost)} to {join_few_names(gained)}"
        return f"changed its {kind.value.format(join_few_names(lost))}"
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
