"""The change of a pod template in words, such as "removed its toleration for dedicated=data"."""

import re
from collections.abc import Iterator, Sequence
from functools import cache
from typing import Final

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import replace
from kschedx.base.words import join_few_names
from kschedx.diagnosis.explain.blame import with_template
from kschedx.diagnosis.explain.evidence import Evidence
from kschedx.diagnosis.explain.history.change import in_one_unit
from kschedx.diagnosis.explain.leads.changes import can_cause
from kschedx.model.api.pod import Pod, PodTemplate
from kschedx.model.api.pod_fields import POD_FIELDS, RuleKind, paths_of_rules
from kschedx.model.cluster.revisions import HIDDEN, TemplateFieldChange
from kschedx.model.cluster.template_differences import PlacementRule, placement_rules

_AMOUNT: Final = lazy_compile(r"resources\.(request|limit)s\.(.+)")
_OF_ITEM: Final = lazy_compile(r"(container|initContainer|volume)s\[(.*?)\]\.(.+)")
_SINGLE_VALUES: Final = (RuleKind.RUNTIME_CLASS, RuleKind.SCHEDULER, RuleKind.PRIORITY_CLASS)


def blocking_change(
    changes: Sequence[TemplateFieldChange], old: PodTemplate, new: PodTemplate, evidence: Evidence
) -> TemplateFieldChange:
    """Return the change that is likeliest to keep the pod from a node, or from being admitted."""
    if evidence.subject is not None:
        refusals = " ".join(each.message for each in evidence.subject.state.not_created)

        def is_named(change: TemplateFieldChange) -> tuple[bool, ...]:
            """Rank a change by its field in the refusal, or else the object around that field."""
            *_, parent, field = "", *map(str, change.steps)
            return field in refusals, is_of_request(change), bool(parent) and parent in refusals

        return max(changes, key=is_named)
    changed = {change.steps[0] for change in changes}
    fields = {field.name: field for field in POD_FIELDS if field.name in changed}
    short = evidence.shortage.resource if evidence.shortage else None

    @cache
    def fits_without(name: str) -> bool:
        if len(fields) == 1 or (field := fields.get(name)) is None:
            return False
        spec = replace(new.spec, **{field.attribute: field.value_in(old.spec)})
        repair = with_template(new, replace(new, spec=spec), evidence)
        return repair is not None and repair.replay(evidence) is None

    def blame(change: TemplateFieldChange) -> tuple[bool, ...]:
        is_short = change.path.endswith(f"s.{short}")
        is_enough = fits_without(change.steps[0])
        return is_enough, can_cause(change, evidence), is_short, is_of_request(change)

    return max(changes, key=blame)


def is_of_request(change: TemplateFieldChange) -> bool:
    """Return whether a request has changed. That matters more than a limit."""
    return ".requests." in change.path


def describe_changes(
    main: TemplateFieldChange,
    changes: Sequence[TemplateFieldChange],
    old: PodTemplate,
    new: PodTemplate,
) -> str:
    """Return the main change in words, and say if there are others."""
    words = _in_words(main, old, new)
    has_others = any(_in_words(change, old, new) != words for change in changes)
    return f"{words}, among other changes" if has_others else words


def _in_words(change: TemplateFieldChange, old: PodTemplate, new: PodTemplate) -> str:
    for kind in RuleKind:
        is_rule = kind not in _SINGLE_VALUES and re.search(paths_of_rules(kind), change.path)
        if is_rule and (words := _changed_rules(kind, old, new)):
            return words
    path = change.path
    whose = ""
    before = change.before
    after = change.after
    if item := _OF_ITEM.fullmatch(path):
        path = item[3]
        whose = f" of {item[1].replace('initC', 'init c')} {item[2]}"
    if amount := _AMOUNT.fullmatch(path):
        path = f"the {amount[2]} {amount[1]}"
        before, after = (
            in_one_unit(amount[2], before, after) if before and after else (before, after)
        )
    elif path.startswith("labels."):
        path = f"the pod label {path.removeprefix('labels.')}"
    elif "[" in path:
        return f"changed the {re.split(r'[.[]', path)[0]}{whose}"
    if not after:
        return f"removed {path}{whose}"
    if HIDDEN in (before, after):
        return f"changed {path}{whose}"
    if before:
        return f"changed {path}{whose} from {before} to {after}"
    return f"set {path}{whose} to {after}"


def _changed_rules(kind: RuleKind, old: PodTemplate, new: PodTemplate) -> str:
    """Return what became of the rules of one kind; empty if they mean the same."""
    before, after = (
        [rule for rule in placement_rules(Pod(spec=each.spec)) if rule.kind is kind]
        for each in (old, new)
    )
    lost = list(dict.fromkeys(_subjects(before, but=after)))
    gained = list(dict.fromkeys(_subjects(after, but=before)))
    if lost and gained:
        name = kind.value.format(join_few_names(lost))
        is_named = "{}" in kind.value and lost != gained
        return (
            f"changed its {name} to {join_few_names(gained)}" if is_named else f"changed its {name}"
        )
    if gained:
        name = kind.value.format(join_few_names(gained))
        return f"added {'an' if kind is RuleKind.ANTI_AFFINITY else 'a'} {name}"
    return f"removed its {kind.value.format(join_few_names(lost))}" if lost else ""


def _subjects(rules: Sequence[PlacementRule], but: Sequence[PlacementRule]) -> Iterator[str]:
    """Yield the label, taint, port or claim of each rule."""
    for rule in (each for each in rules if each not in but):
        match rule.kind, rule.value:
            case (RuleKind.NODE_SELECTOR, str(value)) | (
                RuleKind.TOLERATION,
                (_, str(value), _),
            ) if value:
                yield f"{rule.key}={value}"
            case _:
                yield rule.key or "all taints"
