"""Compares the node rules of an operator's pod with those of its custom resource."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any, NamedTuple

from kschedx.api.pod import Pod
from kschedx.api.record import replace
from kschedx.cluster.ownership import controllers
from kschedx.cluster.template_differences import (
    PlacementRule,
    RuleKind,
    TemplateDifferences,
    node_rules,
)
from kschedx.ecosystem.operator_pods import POD_RULES, PodRules
from kschedx.ecosystem.operators import SELECTOR
from kschedx.ecosystem.resource_node_rules import COMPARED_PODS, OWN_SELECTORS
from kschedx.fixes.owners import Operated, operator_of_pod, part_of, whole_resource
from kschedx.snapshot.custom_resources import CustomResource, value_at
from kschedx.snapshot.snapshot import Snapshot


class StatedRules(NamedTuple):
    """The node rules that a custom resource states for one of its pods."""

    source: Operated
    """The pod's resource, or the one from which that inherits its placement."""
    paths: dict[PlacementRule, str]
    """The field of each rule, such as "spec.affinity.nodeSelector"."""
    may_have_changed: bool


def stated_rules(pod: Pod, snapshot: Snapshot) -> StatedRules | None:
    """Return the node rules that the pod's custom resource states; None if they are not known."""
    source = operator_of_pod(pod, snapshot)
    labels = COMPARED_PODS.get((source.group, source.kind)) if source else None
    if source is None or labels is None:
        return None
    if labels and not any(f"{key}={value}" in labels for key, value in pod.labels.items()):
        return None
    rules = POD_RULES.get((source.group, source.kind), PodRules())
    own = item = _resource(source, pod, snapshot)
    if own is not None and rules.own_template and own.value(rules.own_template) is None:
        whole = whole_resource(source, pod)
        source, item = whole, _resource(whole, pod, snapshot) if whole != source else None
    if own is None or item is None:
        return None
    found = _walk(item.spec, "spec", _other_parts(source, pod), part_of(source, pod))
    changed = any(each.metadata.generation != 1 for each in (own, item))
    return StatedRules(source, dict(found), changed)


def with_resource(
    differences: TemplateDifferences, pod: Pod, snapshot: Snapshot
) -> TemplateDifferences:
    """Add the node rules of an existing pod that its operator's custom resource does not have."""
    rules = [rule for rule in node_rules(pod) if rule not in differences.added]
    top = operator_of_pod(pod, snapshot) if rules else None
    if top is None:
        return differences
    own = OWN_SELECTORS.get((top.group, top.kind), {})
    generated = {r: own[r.key] for r in rules if r.kind is RuleKind.NODE_SELECTOR and r.key in own}
    stated = stated_rules(pod, snapshot)
    missing = [r for r in rules if r in generated or (stated and r not in stated.paths)]
    if not missing:
        return differences
    return replace(
        differences,
        added=(*differences.added, *missing),
        generated={**differences.generated, **generated},
        not_in_resource=dict.fromkeys(missing, str(stated.source if stated else top)),
        resource_may_be_newer=stated is not None and stated.may_have_changed,
        operator_writes_template=bool(controllers(pod, snapshot)),
    )


def _resource(name: Operated, pod: Pod, snapshot: Snapshot) -> CustomResource | None:
    item = snapshot.custom_resource(name.group, name.kind, pod.namespace, name.name)
    return None if item is None or item.unreadable_paths() else item


def _other_parts(source: Operated, pod: Pod) -> set[str]:
    """Return the fields that describe other pods of the resource, such as "mgr" for a mon."""
    part, shared = part_of(source, pod), POD_RULES[source.group, source.kind].shared_part
    return set(source.known.parts) - {part, shared} if part else set()


def _walk(
    value: Any, path: str, skipped: set[str], part: str
) -> Iterator[tuple[PlacementRule, str]]:
    """Yield the node rules in a part of a resource, without those of its other sets of pods."""
    if isinstance(value, list):
        for item in value:
            name = value_at(item, "name") or value_at(item, "groupName")
            if not part or name == part:
                yield from _walk(item, f"{path}[{name}]", skipped, part)
    for key, inner in value.items() if isinstance(value, dict) else ():
        here = f"{path}.{key}"
        if key == SELECTOR and isinstance(inner, dict):
            for label in inner.items():
                yield PlacementRule(RuleKind.NODE_SELECTOR, *label), here
        elif key == "nodeAffinity":
            yield from ((rule, here) for rule in _affinity_rules(inner))
        elif key not in skipped:
            yield from _walk(inner, here, skipped, part)


def _affinity_rules(affinity: Any) -> Iterator[PlacementRule]:
    terms = value_at(affinity, "requiredDuringSchedulingIgnoredDuringExecution.nodeSelectorTerms")
    for test in (each for term in terms or () for each in term.get("matchExpressions", ())):
        setting = test.get("operator", ""), frozenset(test.get("values", ()))
        yield PlacementRule(RuleKind.NODE_AFFINITY, test.get("key", ""), setting)
