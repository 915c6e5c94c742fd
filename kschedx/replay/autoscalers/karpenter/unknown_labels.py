"""The labels that a planned node must have, although their values are not known for its types.

The replay lets such a label have any value. So the node is only certain if one of the cluster's
nodes shows a value that suits.
"""

from collections.abc import Collection, Iterable
from typing import Final

from kschedx.model.api.node import Node
from kschedx.model.api.selectors import EXISTS
from kschedx.model.cluster.placement import REGION
from kschedx.model.ecosystem.karpenter import (
    CORE,
    INSTANCE_TYPE,
    INSTANCE_TYPE_LABELS,
    NODE_POOL,
    ZONE_ID,
)
from kschedx.replay.autoscalers.karpenter.compatibility import is_met
from kschedx.replay.autoscalers.karpenter.machines import ParsedInstanceType
from kschedx.replay.autoscalers.karpenter.own_pools import label_terms
from kschedx.replay.autoscalers.karpenter.planned import PlannedNode, template_requirements
from kschedx.replay.autoscalers.karpenter.requirements import Requirements, requirements_from_labels

_OF_PLACES: Final = frozenset({REGION, ZONE_ID})
_MAY_BE_UNKNOWN: Final = (INSTANCE_TYPE_LABELS - CORE) | _OF_PLACES


def unknown_labels(
    requirements: Requirements, machines: Collection[ParsedInstanceType]
) -> set[str]:
    """Return the required labels whose value is not known for some of the instance types."""
    keys = requirements.keys() & _MAY_BE_UNKNOWN
    return {key for key in keys if any(_is_unknown(key, machine) for machine in machines)}


def doubtful_label(planned: PlannedNode, nodes: Collection[Node]) -> str:
    """Return a label for which the node may never be launched; empty if there is none."""
    template = planned.template
    wanted = planned.requirements
    if not (keys := unknown_labels(wanted, planned.machines)):
        return ""
    required = {key for pod in planned.pods for term in label_terms(pod) for key in term}
    # A NodePool that has a node has types that meet its own requirements.
    if all(node.labels.get(NODE_POOL) != template.name for node in nodes):
        required.update(template_requirements(template.node_pool))
    keys &= required

    def is_shown(key: str, among: Iterable[Node]) -> bool:
        labelled = (node.labels[key] for node in among if key in node.labels)
        return any(
            is_met(requirements_from_labels({key: value}), {key: wanted[key]}) for value in labelled
        )

    def doubts(machine: ParsedInstanceType) -> list[str]:
        alike = of_type.get(machine.name, ())
        unknown = (key for key in sorted(keys) if _is_unknown(key, machine))
        return [key for key in unknown if not is_shown(key, alike)]

    keys -= {key for key in keys & _OF_PLACES if is_shown(key, nodes)}
    of_type: dict[str, list[Node]] = {}
    for node in nodes:
        of_type.setdefault(node.labels.get(INSTANCE_TYPE, ""), []).append(node)
    return "".join(min(map(doubts, planned.machines))[:1])


def _is_unknown(key: str, machine: ParsedInstanceType) -> bool:
    return machine.requirements[key].operator == EXISTS
