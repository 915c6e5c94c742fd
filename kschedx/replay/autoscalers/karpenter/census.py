"""Counts the existing pods and domains for Karpenter's topology spread and affinity rules.

A rule such as "spread app=web over zones" must know the zones of all nodes (its *domains*), and the
matching pods in each. A simulation replays Karpenter many times on clusters that differ in only a
few nodes, so the results are cached for each node. A `StateNode` is Karpenter's record of a node
with its pods. It is replaced by a new object whenever the node or its pods change.
"""

from collections.abc import Collection, Hashable, Iterable, Mapping
from functools import partial

from kschedx.base.overlay import Grouping
from kschedx.model.api.selectors import EVERYTHING
from kschedx.model.ecosystem.karpenter import HOSTNAME
from kschedx.replay.autoscalers.karpenter.cluster_state import StateNodes
from kschedx.replay.autoscalers.karpenter.state import StateNode
from kschedx.replay.autoscalers.karpenter.topology_group import TopologyGroup

_NodeMatches = tuple[str, list[str]]
"""The domain of a node, and the keys of its pods that a rule selects."""


class TopologyCensus:
    """A cache of each rule's domains and matching pods, which is updated only for changed nodes."""

    def __init__(self) -> None:
        self._domain_indexes: dict[Hashable, Grouping[str, StateNode]] = {}
        self._matches_by_rule: dict[Hashable, Mapping[StateNode, _NodeMatches]] = {}

    def domains(self, rule: TopologyGroup, nodes: StateNodes) -> Collection[str]:
        """Return the domains, such as zones, of all nodes that count for the rule."""
        # Rules with the same topology key and node filter have the same domains.
        key = rule.topology_key, rule.node_filter.key
        if key not in self._domain_indexes:
            self._domain_indexes[key] = Grouping(partial(_domains_offered, rule))
        return self._domain_indexes[key].keys_by_group(nodes.by_id)

    def pods(self, rule: TopologyGroup, nodes: StateNodes) -> Iterable[_NodeMatches]:
        """Return (domain, pod keys) for each node that counts for the rule and has matches."""
        # `identity` alone is too coarse: like Karpenter, it equates some rules that differ.
        key = rule.identity(), rule.node_filter.key, repr(rule.raw_selector)
        cached = self._matches_by_rule.get(key, {})
        ids_by_namespace = nodes.group_nodes(_pod_namespaces)
        node_ids = set[str]().union(*(ids_by_namespace.get(name, ()) for name in rule.namespaces))
        states = map(nodes.by_id.__getitem__, sorted(node_ids))
        matches = {state: cached.get(state) or _find_matching_pods(rule, state) for state in states}
        self._matches_by_rule[key] = matches
        return ((domain, pod_keys) for domain, pod_keys in matches.values() if pod_keys)


def _pod_namespaces(state: StateNode) -> Collection[str]:
    return state.pods_by_namespace.keys()


def _domain_of(rule: TopologyGroup, state: StateNode) -> str | None:
    """Return the node's value of the rule's topology key; None if the node does not count."""
    node = state.node
    if node is None:  # only its NodeClaim exists so far
        return None
    # A node without a hostname label is identified by its name.
    default = node.name if rule.topology_key == HOSTNAME else None
    domain = node.labels.get(rule.topology_key, default)
    return (
        domain
        if rule.node_filter.includes_node(node.spec.taints, state.node_requirements)
        else None
    )


def _domains_offered(rule: TopologyGroup, state: StateNode) -> list[str]:
    """Return the node's domain in a list; empty if the node does not count or is being deleted."""
    if not state.node or rule.topology_key not in state.node.labels or state.is_being_deleted:
        return []
    domain = _domain_of(rule, state)
    return [] if domain is None else [domain]


def _find_matching_pods(rule: TopologyGroup, state: StateNode) -> _NodeMatches:
    """Return the node's domain and its pods that the rule selects; ("", []) if none counts."""
    # When Karpenter counts existing pods, a rule without a selector matches all of them.
    # Upstream: TopologyListOptions.
    selector = EVERYTHING if rule.raw_selector is None else rule.selector
    pod_keys = [
        pod.key
        for namespace in rule.namespaces
        for pod in state.pods_by_namespace.get(namespace, ())
        if selector.matches(pod.labels) and not pod.terminating
    ]
    domain = _domain_of(rule, state) if pod_keys else None
    return ("", []) if domain is None else (domain, pod_keys)
