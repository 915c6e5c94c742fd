"""Compares the node rules of an operator's pod with those of its custom resource."""

from kschedx.base.record import Record, replace
from kschedx.model.api.pod import Pod
from kschedx.model.api.pod_fields import RuleKind
from kschedx.model.cluster.operated.places import ResourcePart, places_of
from kschedx.model.cluster.operated.pod_sets import (
    NODE_TERMS,
    pod_set,
    with_value,
    zone_requirement,
)
from kschedx.model.cluster.operators import Operated, operator_of_pod, part_of, whole_resource
from kschedx.model.cluster.ownership import controller_chain
from kschedx.model.cluster.template_differences import (
    PlacementRule,
    TemplateDifferences,
    node_rules,
)
from kschedx.model.ecosystem.operator_pods import COMPARED_PODS, OWN_SELECTORS, POD_RULES
from kschedx.model.ecosystem.owner_kind import NODE_AFFINITY, POD_SPEC, SELECTOR
from kschedx.model.ecosystem.pod_rules import PodRules
from kschedx.model.snapshot.custom_resources import CustomResource, split_path
from kschedx.model.snapshot.files.convert import convert
from kschedx.model.snapshot.snapshot import Snapshot


class StatedRules(Record):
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
    resource = item = _resource(source, pod, snapshot)
    if resource is not None and rules.own_template and resource.value(rules.own_template) is None:
        whole = whole_resource(source, pod)
        source, item = whole, _resource(whole, pod, snapshot) if whole != source else None
    if resource is None or item is None:
        return None
    changed = any(each.metadata.generation != 1 for each in (resource, item))
    paths = _paths(item, part_of(source, pod))
    top = _resource(whole_resource(source, pod), pod, snapshot)
    for place in _places(top, part_of(source, pod) if top is item else "") if top else ():
        for field, test in zone_requirement(place, rules):
            terms = [{"matchExpressions": [test]}]
            added = node_rules(convert(with_value({}, f"spec.{NODE_TERMS}", terms), Pod))
            where = "" if top is item else f" in {place.resource.kind} {place.resource.name}"
            paths |= dict.fromkeys(added, f"{field}{where}")
    return StatedRules(source, paths, changed)


def with_resource(
    differences: TemplateDifferences, pod: Pod, snapshot: Snapshot
) -> TemplateDifferences:
    """Add the node rules of an existing pod that its operator's custom resource does not have."""
    rules = [rule for rule in node_rules(pod) if rule not in differences.added]
    top = operator_of_pod(pod, snapshot) if rules else None
    if top is None:
        return differences
    selectors = OWN_SELECTORS.get((top.group, top.kind), {})
    generated = {
        r: selectors[r.key]
        for r in rules
        if r.kind is RuleKind.NODE_SELECTOR and r.key in selectors
    }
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
        operator_writes_template=bool(controller_chain(pod, snapshot)),
    )


def _resource(name: Operated, pod: Pod, snapshot: Snapshot) -> CustomResource | None:
    item = snapshot.custom_resource(name.group, name.kind, pod.namespace, name.name)
    return None if item is None or item.unreadable_paths() else item


def _places(resource: CustomResource, part: str) -> list[ResourcePart]:
    return [place for place in places_of(resource) if part in ("", place.name)]


def _paths(resource: CustomResource, part: str) -> dict[PlacementRule, str]:
    """Return the field of each node rule of one set of pods, or of all sets if `part` is empty."""
    paths: dict[PlacementRule, str] = {}
    for place in _places(resource, part):
        pods = pod_set(place, resource.name, None)
        for setting in (SELECTOR, NODE_AFFINITY):
            for field in (*pods.fields(POD_SPEC, split_path(setting)), *pods.fields(setting)):
                if all(field != required for required, _ in zone_requirement(place, place.rules)):
                    pod = convert(with_value({}, f"spec.{setting}", field.value), Pod)
                    paths |= dict.fromkeys(node_rules(pod), str(field))
    return paths
