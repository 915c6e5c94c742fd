"""What Karpenter's topology rules count on existing nodes. Passes share it, as few nodes differ."""

from collections.abc import Collection, Hashable, Iterable, Mapping
from functools import partial

from kschedx.base.overlay import Grouping
from kschedx.model.api.selectors import EVERYTHING
from kschedx.model.ecosystem.karpenter import HOSTNAME
from kschedx.replay.autoscalers.karpenter.cluster_state import StateNodes
from kschedx.replay.autoscalers.karpenter.state import StateNode
from kschedx.replay.autoscalers.karpenter.topology_group import TopologyGroup

_Counted = tuple[str, list[str]]
"""The domain of a node, and the keys of its pods that a rule selects."""


class Censuses:
    """The domains and the pods of each rule, which are looked up again only on changed nodes."""

    def __init__(self) -> None:
        self._domains: dict[Hashable, Grouping[str, StateNode]] = {}
        self._pods: dict[Hashable, Mapping[StateNode, _Counted]] = {}

    def domains(self, rule: TopologyGroup, nodes: StateNodes) -> Collection[str]:
        """Return the domains of all nodes that count. Most rules have the same."""
        key = rule.label, rule.filter.key
        if key not in self._domains:
            self._domains[key] = Grouping(partial(_open_domain, rule))
        return self._domains[key].of(nodes.by_id)

    def pods(self, rule: TopologyGroup, nodes: StateNodes) -> Iterable[_Counted]:
        key = rule.identity(), rule.filter.key, repr(rule.raw_selector)
        known = self._pods.get(key, {})
        groups = nodes.grouped(_namespaces)
        ids = set[str]().union(*(groups.get(name, ()) for name in rule.namespaces))
        states = map(nodes.by_id.__getitem__, sorted(ids))
        found = self._pods[key] = {each: known.get(each) or _count(rule, each) for each in states}
        return (each for each in found.values() if each[1])


def _namespaces(state: StateNode) -> Collection[str]:
    return state.pods_by_namespace.keys()


def _domain(rule: TopologyGroup, state: StateNode) -> str | None:
    if (node := state.node) is None:
        return None
    domain = node.labels.get(rule.label, node.name if rule.label == HOSTNAME else None)
    return domain if rule.filter.counts(node.spec.taints, state.node_requirements) else None


def _open_domain(rule: TopologyGroup, state: StateNode) -> list[str]:
    is_open = state.node and rule.label in state.node.labels and not state.is_being_deleted
    return [domain] if is_open and (domain := _domain(rule, state)) is not None else []


def _count(rule: TopologyGroup, state: StateNode) -> _Counted:
    selector = EVERYTHING if rule.raw_selector is None else rule.selector
    keys = [
        pod.key
        for namespace in rule.namespaces
        for pod in state.pods_by_namespace.get(namespace, ())
        if selector.matches(pod.labels) and not pod.terminating
    ]
    domain = _domain(rule, state) if keys else None
    return ("", []) if domain is None else (domain, keys)
