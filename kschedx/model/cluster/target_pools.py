"""A pod's target pools: the pools that its author meant it for."""

from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import Final

from kschedx.base.record import Record, cached_property
from kschedx.base.similar import likely_intended_name
from kschedx.base.words import noun_and_names
from kschedx.model.api.node import Taint
from kschedx.model.api.pod import Pod, Toleration
from kschedx.model.api.selectors import EXISTS, IN, NodeSelector, node_terms
from kschedx.model.cluster.new_nodes import permanent_taints
from kschedx.model.cluster.node_kinds import INCIDENTAL_LABELS
from kschedx.model.cluster.node_view import NodeView
from kschedx.model.cluster.ownership import is_one_per_node, top_controller_of
from kschedx.model.cluster.placement import (
    HARD_EFFECTS,
    RequiredNodeAffinity,
    is_tolerated,
    untolerated_taints,
)
from kschedx.model.cluster.pools import Pool, Pools, pools_of
from kschedx.model.cluster.views import ClusterView

MIN_NODES_FOR_POOLS: Final = 10
"""In a smaller cluster, people know the nodes by name."""
_MAX_POOLS_NAMED: Final = 2


class NodeAccess(Record):
    """What a pod's node selector, node affinity and tolerations say about the nodes."""

    selected: frozenset[str]
    """The nodes that match its node selector and node affinity."""
    tolerated: frozenset[str]
    """The nodes whose permanent taints it tolerates."""
    meant: frozenset[str]
    """The nodes with a taint for which it has, or almost has, a toleration of its own."""


class TargetPools(Record, dict=True):
    """The pools that a pod is meant for. Answers are about these, and offer no other as a fix."""

    pod: Pod
    cluster: ClusterView

    @cached_property
    def all_pools(self) -> Pools:
        return pools_of(self.cluster)

    @cached_property
    def access(self) -> NodeAccess:
        spec = self.pod.spec
        rules = tuple(spec.node_selector.items()), spec.required_nodes, spec.tolerations
        return self.cluster.cached_for_nodes(_access, rules)

    @cached_property
    def open_nodes(self) -> frozenset[str]:
        """The nodes that the pod's labels and tolerations allow, whatever their state."""
        return self.access.selected & self.access.tolerated

    @cached_property
    def selectors(self) -> Mapping[str, Sequence[str]]:
        """The node labels that the pod requires, with their values, but for zone and platform."""
        required = self.pod.spec.required_nodes
        terms = required.node_selector_terms if required is not None else ()
        rules = (r for term in terms for r in term.match_expressions if r.operator in (IN, EXISTS))
        wanted: dict[str, tuple[str, ...]] = {}
        for rule in rules:
            wanted[rule.key] = (*wanted.get(rule.key, ()), *rule.values)
        wanted |= {key: (value,) for key, value in self.pod.spec.node_selector.items()}
        return {key: each for key, each in wanted.items() if not key.endswith(INCIDENTAL_LABELS)}

    @cached_property
    def pools(self) -> tuple[Pool, ...]:
        """The pools that the pod is meant for, the likeliest first.

        It selects them, or tolerates their taints, or its workload runs there. Without any such
        sign, they are the pools that are open to it.
        """
        access = self.access
        containing = self.all_pools.containing
        selected = access.selected if self.selectors else frozenset()
        allowed = access.selected or frozenset(self.cluster.nodes)
        siblings = (node for node in self._sibling_nodes() if node in (selected or allowed))
        found = [
            *containing(siblings),
            *containing(access.meant & allowed),
            *containing(selected & access.tolerated or selected),
            *containing(() if selected else self._device_nodes & allowed),
        ]
        found = found or containing(self.open_nodes or access.selected or access.tolerated)
        return tuple({pool.name: pool for pool in found}.values())

    def _sibling_nodes(self) -> Collection[str]:
        owner = top_controller_of(self.pod, self.cluster.snapshot)
        if owner is None or is_one_per_node(self.pod):
            return ()
        by_owner = self.cluster.cached_for_pods(_nodes_by_owner, self.pod.namespace)
        return by_owner.get((owner.kind, owner.name), ())

    @property
    def _device_nodes(self) -> frozenset[str]:
        """The nodes that have the extended resources, such as GPUs, that the pod requests."""
        wanted = (name for name, n in self.cluster.view(self.pod).spec_requests.items() if n)
        names = tuple(name for name in wanted if "/" in name)
        return self.cluster.cached_for_nodes(_offering, names) if names else frozenset()

    @cached_property
    def closed_nodes(self) -> frozenset[str]:
        """The nodes of the other pools that are closed to the pod; none in a small cluster."""
        if len(self.cluster.nodes) < MIN_NODES_FOR_POOLS or not self.pools:
            return frozenset()
        names = {pool.name for pool in self.pools}
        others = (pool for pool in self.all_pools.items if pool.name not in names)
        closed = (pool for pool in others if self.open_nodes.isdisjoint(pool.nodes))
        return frozenset[str]().union(*(pool.nodes for pool in closed))

    @cached_property
    def prefers_pool_names(self) -> bool:
        """Whether sentences name pools instead of nodes.

        Nodes that a taint reserves for others count only if the cluster labels its pools. So such
        nodes do not change the answer about a small cluster beside them.
        """
        if len(self.cluster.nodes) < MIN_NODES_FOR_POOLS:
            return False
        unlabelled = (pool for pool in self.all_pools.items if not pool.is_labelled)
        reserved = self.closed_nodes - self.access.tolerated if self.pools else frozenset()
        ignored = sum(len(reserved.intersection(pool.nodes)) for pool in unlabelled)
        return len(self.cluster.nodes) - ignored >= MIN_NODES_FOR_POOLS

    def rank(self, node: str) -> int:
        """Return the place of the node's pool among the pod's pools; a later one for any other."""
        pool = self.all_pools.by_node[node]
        return next((n for n, each in enumerate(self.pools) if each is pool), len(self.pools))

    def describe_nodes(self, nodes: Collection[str]) -> str:
        """Return words such as "pool general" for these nodes; empty if their names say more."""
        pools = self.all_pools.containing(nodes) if self.prefers_pool_names else []
        if not 0 < len(pools) <= _MAX_POOLS_NAMED or len(nodes) <= len(pools):
            return ""
        if len(self.all_pools.items) == 1 and not pools[0].is_labelled:
            return ""
        return noun_and_names("pool", [pool.name for pool in pools])


_Rules = tuple[tuple[tuple[str, str], ...], NodeSelector | None, tuple[Toleration, ...]]
"""A pod's node selector, required node affinity and tolerations."""


def _access(cluster: ClusterView, rules: _Rules) -> NodeAccess:
    labels, required, tolerations = rules
    accepted = set[str]()
    meant = set[str]()
    for taints, nodes in cluster.cached_for_nodes(_by_taints, None).items():
        if not untolerated_taints(taints, tolerations):
            accepted.update(nodes)
        if any(_is_meant(taint, tolerations, cluster) for taint in taints):
            meant.update(nodes)
    affinity = RequiredNodeAffinity(labels, None if required is None else node_terms(required))
    matching = (names for node, names in _candidates(affinity, cluster) if affinity.matches(node))
    return NodeAccess(frozenset[str]().union(*matching), frozenset(accepted), frozenset(meant))


def _candidates(
    affinity: RequiredNodeAffinity, cluster: ClusterView
) -> Iterable[tuple[NodeView, Collection[str]]]:
    """Return the nodes that may match, in groups that match alike, each with an example."""
    if affinity.keys is not None:
        return cluster.group_alike_nodes(affinity.keys)
    if affinity.terms is not None and len(affinity.terms) == 1:  # as in each pod of a DaemonSet
        for field, is_in, name in affinity.terms[0].fields:
            if field == "metadata.name" and is_in:
                return [(cluster.nodes[name], (name,))] if name in cluster.nodes else []
    return ((node, (name,)) for name, node in cluster.nodes.items())


def _by_taints(cluster: ClusterView, _key: None) -> Mapping[tuple[Taint, ...], Sequence[str]]:
    found: dict[tuple[Taint, ...], list[str]] = {}
    for view, names in cluster.group_alike_nodes():
        taints = permanent_taints(view.node)
        found.setdefault(tuple(t for t in taints if t.effect in HARD_EFFECTS), []).extend(names)
    return found


def _is_meant(taint: Taint, tolerations: Sequence[Toleration], cluster: ClusterView) -> bool:
    """Return whether a toleration is written for this taint, also with a mistake in it."""
    keyed = [toleration for toleration in tolerations if toleration.key]
    if is_tolerated(taint, keyed):
        return True
    taints = [each for group in cluster.cached_for_nodes(_by_taints, None) for each in group]
    for toleration in (t for t in keyed if not any(is_tolerated(each, [t]) for each in taints)):
        if toleration.key == taint.key or likely_intended_name(toleration.key, [taint.key]):
            values = sorted({each.value for each in taints if each.key == taint.key})
            closest = toleration.value if toleration.value in values else ""
            closest = closest or likely_intended_name(toleration.value, values)
            if taint.value == closest or len(values) == 1:
                return True
    return False


def _offering(cluster: ClusterView, resources: tuple[str, ...]) -> frozenset[str]:
    nodes = cluster.nodes.values()
    return frozenset(n.name for n in nodes if all(map(n.allocatable.get, resources)))


def _nodes_by_owner(cluster: ClusterView, namespace: str) -> Mapping[tuple[str, str], set[str]]:
    """Return the nodes that run the pods of each top controller in the namespace."""
    found: dict[tuple[str, str], set[str]] = {}
    by_owners: dict[object, set[str]] = {}
    for node, pods in cluster.pods_in_namespace(namespace).items():
        for view in pods:
            owners = view.pod.metadata.owner_references
            if owners not in by_owners:
                top = top_controller_of(view.pod, cluster.snapshot)
                key = ("", "") if top is None else (top.kind, top.name)
                by_owners[owners] = found.setdefault(key, set())
            by_owners[owners].add(node)
    return found
