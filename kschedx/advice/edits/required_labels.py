"""Finds the node labels on which the placement of a pod depends.

A fix that adds nodes uses them to say which labels the new nodes need, and whether their zone
matters. For example, a pod whose volume is in one zone needs a node in that zone.
"""

from collections.abc import Iterator

from kschedx.model.api.pod import Pod
from kschedx.model.cluster.scheduling.placement import is_hard_spread, is_zone_label
from kschedx.model.cluster.storage.claims import bound_volumes
from kschedx.model.cluster.views.cluster_view import ClusterView


def needs_zone(pod: Pod, cluster: ClusterView) -> bool:
    """Return whether the zone of a new node matters, because of a required rule or a volume."""
    return any(map(is_zone_label, required_label_keys(pod, cluster)))


def required_label_keys(pod: Pod, cluster: ClusterView) -> Iterator[str]:
    """Yield the keys of the node labels that the pod's required rules and its volumes name."""
    spec = pod.spec
    selectors = [pod.spec.required_node_affinity]
    yield from spec.node_selector
    yield from (
        rule.topology_key for rule in spec.topology_spread_constraints if is_hard_spread(rule)
    )
    if spec.affinity:
        for pod_affinity in (spec.affinity.pod_affinity, spec.affinity.pod_anti_affinity):
            if pod_affinity:
                yield from (term.topology_key for term in pod_affinity.required)
    for _, volume in bound_volumes(pod, cluster.snapshot):
        yield from volume.metadata.labels  # older volumes have their zone only as a label
        if volume.spec.node_affinity:
            selectors.append(volume.spec.node_affinity.required)
    for selector in filter(None, selectors):
        for term in selector.node_selector_terms:
            yield from (requirement.key for requirement in term.match_expressions)
