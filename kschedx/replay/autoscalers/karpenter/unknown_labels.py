"""Finds the labels that a planned node needs, but whose values kschedx does not know.

kschedx's list of instance types lacks some labels, such as `instance-local-nvme`. The replay of
Karpenter lets such a label have any value, so it may plan a node that the real Karpenter cannot
launch. The plan is trusted only if an existing node shows that a suitable value exists. Otherwise
the answer for the pod is "not checked".

A `machine` is an instance type.
"""

from collections.abc import Collection, Iterable
from typing import Final

from kschedx.model.api.node import Node
from kschedx.model.api.selectors import EXISTS
from kschedx.model.cluster.scheduling.placement import REGION
from kschedx.model.ecosystem.karpenter import (
    CORE_LABELS,
    INSTANCE_TYPE,
    INSTANCE_TYPE_LABELS,
    NODE_POOL,
    ZONE_ID,
)
from kschedx.replay.autoscalers.karpenter.compatibility import meets_requirements
from kschedx.replay.autoscalers.karpenter.machines import ParsedInstanceType
from kschedx.replay.autoscalers.karpenter.own_pools import node_label_alternatives
from kschedx.replay.autoscalers.karpenter.planned import PlannedNode, template_requirements
from kschedx.replay.autoscalers.karpenter.requirements import Requirements, requirements_from_labels

_LOCATION_LABELS: Final = frozenset({REGION, ZONE_ID})
"""Labels that depend on where a node is, so that a node of any instance type can show them."""
_MAY_BE_UNKNOWN: Final = (INSTANCE_TYPE_LABELS - CORE_LABELS) | _LOCATION_LABELS


def unknown_labels(
    requirements: Requirements, machines: Collection[ParsedInstanceType]
) -> set[str]:
    """Return the required labels whose value is not known for some of the instance types."""
    keys = requirements.keys() & _MAY_BE_UNKNOWN
    unknown: set[str] = set()
    for key in keys:
        if any(_is_unknown(key, machine) for machine in machines):
            unknown.add(key)
    return unknown


def doubtful_label(planned: PlannedNode, nodes: Collection[Node]) -> str:
    """Return a required label that the planned node may be unable to get; "" if there is none.

    `nodes` are the cluster's real nodes, whose labels serve as evidence.
    """
    template = planned.template
    requirements = planned.requirements
    if not (doubtful_keys := unknown_labels(requirements, planned.instance_types)):
        return ""
    required_keys: set[str] = set()
    for pod in planned.pods:
        for term in node_label_alternatives(pod):
            required_keys.update(term.keys())
    # A NodePool that has a node evidently has types that meet its own requirements.
    if all(node.labels.get(NODE_POOL) != template.name for node in nodes):
        required_keys.update(template_requirements(template.node_pool))
    doubtful_keys &= required_keys
    doubtful_keys -= {
        key
        for key in doubtful_keys & _LOCATION_LABELS
        if _some_node_meets(key, requirements, nodes)
    }

    # For the remaining labels, only a node of the same instance type is evidence.
    nodes_by_type: dict[str, list[Node]] = {}
    for node in nodes:
        nodes_by_type.setdefault(node.labels.get(INSTANCE_TYPE, ""), []).append(node)

    def unproven_keys(machine: ParsedInstanceType) -> list[str]:
        examples = nodes_by_type.get(machine.name, ())
        unknown = (key for key in sorted(doubtful_keys) if _is_unknown(key, machine))
        return [key for key in unknown if not _some_node_meets(key, requirements, examples)]

    # One instance type without doubts is enough, and its empty list sorts first.
    keys = min(map(unproven_keys, planned.instance_types))
    return keys[0] if keys else ""


def _some_node_meets(key: str, requirements: Requirements, nodes: Iterable[Node]) -> bool:
    """Return whether one of the nodes has the label `key` with an allowed value."""
    values = (node.labels[key] for node in nodes if key in node.labels)
    return any(
        meets_requirements(requirements_from_labels({key: value}), {key: requirements[key]})
        for value in values
    )


def _is_unknown(key: str, machine: ParsedInstanceType) -> bool:
    """Return whether the type's value for the label is unknown, which is stored as Exists."""
    return machine.requirements[key].operator == EXISTS
