"""What an autoscaler can do for a pod once whole zones have failed."""

from collections.abc import Collection

from kschedx.base.record import replace
from kschedx.model.api.pod import Affinity, NodeAffinity, PodSpec
from kschedx.model.api.selectors import (
    NOT_IN,
    NodeSelector,
    NodeSelectorRequirement,
    NodeSelectorTerm,
)
from kschedx.model.cluster.placement import ZONE


def may_avoid_zones(spec: PodSpec) -> bool:
    """Return False if the pod must be spread over zones, and a lost one still counts for that."""
    return not any(
        rule.topology_key == ZONE
        and rule.when_unsatisfiable != "ScheduleAnyway"
        and rule.node_taints_policy != "Honor"
        for rule in spec.topology_spread_constraints
    )


def outside_zones(spec: PodSpec, zones: Collection[str]) -> PodSpec:
    """Return a pod's spec as an autoscaler serves it once it has given up on these zones."""
    if not zones or not may_avoid_zones(spec):
        return spec
    elsewhere = NodeSelectorRequirement(ZONE, NOT_IN, tuple(sorted(zones)))
    required = spec.required_nodes or NodeSelector((NodeSelectorTerm(),))
    terms = tuple(
        replace(term, match_expressions=(*term.match_expressions, elsewhere))
        for term in required.node_selector_terms
    )
    of_nodes = replace(spec.node_affinity or NodeAffinity(), required=NodeSelector(terms))
    return replace(spec, affinity=replace(spec.affinity or Affinity(), node_affinity=of_nodes))
