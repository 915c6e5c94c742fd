"""Compares the node rules of an operator's pod with those in its custom resource.

A pod of CloudNativePG is Pending because of a nodeSelector. To say where to change that, kschedx
looks for the field of the Cluster resource that states the rule. If no field does, the operator or
a webhook has added the rule, or the pod is outdated. *Node rules* are the entries of the
nodeSelector and of the required node affinity. A *part* of a resource describes one set of equal
pods, such as a node set of Elasticsearch.
"""

from kschedx.base.nested_values import split_path, with_field
from kschedx.base.record import Record, replace
from kschedx.model.api.convert import convert
from kschedx.model.api.pod import Pod
from kschedx.model.api.pod_fields import RuleKind
from kschedx.model.cluster.operated.places import ResourcePart, places_of
from kschedx.model.cluster.operated.pod_sets import NODE_TERMS, pod_set, zone_requirement
from kschedx.model.cluster.workloads.operators import (
    OperatorResource,
    operator_of_pod,
    part_name_of,
    whole_resource,
)
from kschedx.model.cluster.workloads.ownership import controller_chain
from kschedx.model.cluster.workloads.template_differences import (
    PlacementRule,
    TemplateDifferences,
    node_rules,
)
from kschedx.model.ecosystem.operator_pods import COMPARED_PODS, OWN_SELECTORS, POD_RULES
from kschedx.model.ecosystem.owner_kind import NODE_AFFINITY, POD_SPEC, SELECTOR
from kschedx.model.ecosystem.pod_rules import PodRules
from kschedx.model.snapshot.custom_resources import CustomResource
from kschedx.model.snapshot.snapshot import Snapshot


class StatedRules(Record):
    """The node rules that a custom resource states for one of its pods."""

    source: OperatorResource
    """The pod's custom resource, or the larger resource from which it inherits its placement."""
    paths: dict[PlacementRule, str]
    """The field of each rule, such as "spec.affinity.nodeSelector"."""
    may_have_changed: bool
    """Whether the resource may have been edited since its creation, and so since the pod's."""


def stated_rules(pod: Pod, snapshot: Snapshot) -> StatedRules | None:
    """Return the node rules that the pod's custom resource states; None if they are not known."""
    source = operator_of_pod(pod, snapshot)
    if source is None or not _can_compare(pod, source):
        return None
    operator_rules = POD_RULES.get((source.group, source.kind), PodRules())
    own_resource = _find_readable_resource(source, pod, snapshot)
    if own_resource is None:
        return None

    # A KafkaNodePool without a pod template of its own inherits that of its Kafka.
    stating_resource = own_resource
    if (
        operator_rules.own_template_path
        and own_resource.value(operator_rules.own_template_path) is None
    ):
        parent = whole_resource(source, pod)
        parent_resource = (
            _find_readable_resource(parent, pod, snapshot) if parent != source else None
        )
        if parent_resource is None:
            return None
        source = parent
        stating_resource = parent_resource

    may_have_changed = any(
        resource.metadata.generation != 1 for resource in (own_resource, stating_resource)
    )
    part = part_name_of(source, pod)
    paths = _node_rule_paths(stating_resource, part)
    top_resource = _find_readable_resource(whole_resource(source, pod), pod, snapshot)
    if top_resource:
        paths |= _zone_rule_paths(top_resource, stating_resource, part, operator_rules)
    return StatedRules(source, paths, may_have_changed)


def _can_compare(pod: Pod, source: OperatorResource) -> bool:
    """Return whether kschedx knows all fields of `source` that can give this pod a node rule."""
    labels = COMPARED_PODS.get((source.group, source.kind))
    if labels is None:
        return False
    # For some kinds, that holds only for the pods with one of these labels.
    return not labels or any(f"{key}={value}" in labels for key, value in pod.labels.items())


def _zone_rule_paths(
    top_resource: CustomResource,
    stating_resource: CustomResource,
    part: str,
    operator_rules: PodRules,
) -> dict[PlacementRule, str]:
    """Return the node rules that the operator adds for zone awareness, each with its field.

    Strimzi, for example, requires the zone label if the Kafka has the field `rack`. Such a field
    is in `top_resource`. If that is not the resource that states the pod's other rules, the path
    also names the resource.
    """
    is_same_resource = top_resource is stating_resource
    paths: dict[PlacementRule, str] = {}
    for place in _parts_named(top_resource, part if is_same_resource else ""):
        for field, requirement in zone_requirement(place, operator_rules):
            terms = [{"matchExpressions": [requirement]}]
            rules = _node_rules_for(NODE_TERMS, terms)
            where = "" if is_same_resource else f" in {place.resource.kind} {place.resource.name}"
            paths |= dict.fromkeys(rules, f"{field}{where}")
    return paths


def _node_rules_for(setting: str, value: object) -> list[PlacementRule]:
    """Return the node rules of a pod whose spec has only `value`, at the path `setting`."""
    return node_rules(convert(with_field({}, f"spec.{setting}", value or None), Pod))


def with_custom_resource_differences(
    differences: TemplateDifferences, pod: Pod, snapshot: Snapshot
) -> TemplateDifferences:
    """Extend `differences` by the pod's node rules that its custom resource does not state.

    `differences` are those between an existing pod and its template. They are returned unchanged
    if no operator owns the pod.
    """
    rules = [rule for rule in node_rules(pod) if rule not in differences.added_rules]
    owner = operator_of_pod(pod, snapshot) if rules else None
    if owner is None:
        return differences
    # Some operators add a selector by themselves, as Rook does to keep a daemon on its node.
    explanation_by_key = OWN_SELECTORS.get((owner.group, owner.kind), {})
    generated = {
        rule: explanation_by_key[rule.key]
        for rule in rules
        if rule.kind is RuleKind.NODE_SELECTOR and rule.key in explanation_by_key
    }
    stated = stated_rules(pod, snapshot)
    unstated = [
        rule for rule in rules if rule in generated or (stated and rule not in stated.paths)
    ]
    if not unstated:
        return differences
    return replace(
        differences,
        added_rules=(*differences.added_rules, *unstated),
        controller_rule_reasons={**differences.controller_rule_reasons, **generated},
        not_in_resource=dict.fromkeys(unstated, str(stated.source if stated else owner)),
        resource_may_be_newer=stated is not None and stated.may_have_changed,
        operator_writes_template=bool(controller_chain(pod, snapshot)),
    )


def _find_readable_resource(
    name: OperatorResource, pod: Pod, snapshot: Snapshot
) -> CustomResource | None:
    """Return the custom resource; None if the snapshot lacks it or has unreadable fields in it."""
    resource = snapshot.custom_resource(name.group, name.kind, pod.namespace, name.name)
    return None if resource is None or resource.unreadable_paths() else resource


def _parts_named(resource: CustomResource, part: str) -> list[ResourcePart]:
    """Return the parts of the resource that have the name `part`, or all if `part` is empty."""
    return [place for place in places_of(resource) if part in ("", place.name)]


def _node_rule_paths(resource: CustomResource, part: str) -> dict[PlacementRule, str]:
    """Return the field of each node rule of one set of pods, or of all sets if `part` is empty."""
    paths: dict[PlacementRule, str] = {}
    for place in _parts_named(resource, part):
        pods = pod_set(place, resource.name, None)
        for setting in (SELECTOR, NODE_AFFINITY):
            # The setting can be in an embedded pod spec, or in a field of its own.
            fields = (*pods.fields_for(POD_SPEC, split_path(setting)), *pods.fields_for(setting))
            for field in fields:
                # A field for zone awareness is left to `_zone_rule_paths`.
                zone_fields = (
                    zone_field for zone_field, _ in zone_requirement(place, place.pod_rules)
                )
                if field not in zone_fields:
                    paths |= dict.fromkeys(_node_rules_for(setting, field.value), str(field))
    return paths
