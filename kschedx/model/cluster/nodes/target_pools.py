"""Finds a pod's target pools: the groups of nodes on which its author meant it to run.

In a cluster with the pools "general" and "gpu", the pool "gpu" rejects a web server because of a
taint, but that is not why the web server is Pending. So answers concentrate on the target pools.
These are guessed from where the workload's other pods run, and from the pod's tolerations,
selectors and extended resources. `pools.py` groups the nodes into pools.
"""

from collections.abc import Collection, Iterable, Mapping, Sequence
from functools import cached_property
from typing import Final

from kschedx.base.record import Record
from kschedx.base.similar import likely_intended_name
from kschedx.base.words import noun_and_names
from kschedx.model.api.node import Taint
from kschedx.model.api.pod import Pod, Toleration
from kschedx.model.api.selectors import EXISTS, IN, NodeSelector, parse_node_terms
from kschedx.model.cluster.nodes.new_nodes import permanent_taints
from kschedx.model.cluster.nodes.node_kinds import INCIDENTAL_LABELS
from kschedx.model.cluster.nodes.pools import Pool, Pools, pools_of
from kschedx.model.cluster.scheduling.placement import (
    HARD_EFFECTS,
    RequiredNodeAffinity,
    is_tolerated,
    untolerated_taints,
)
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.cluster.workloads.ownership import is_one_per_node, top_controller_of

MIN_NODES_FOR_POOLS: Final = 10
"""Answers name pools from this number of nodes. In a smaller cluster, people know each node."""
_MAX_POOLS_NAMED: Final = 2


class NodeAccess(Record):
    """The names of the nodes that a pod's node selector, node affinity and tolerations allow."""

    selected: frozenset[str]
    """The nodes that match the pod's node selector and node affinity."""
    tolerated: frozenset[str]
    """The nodes whose permanent taints the pod tolerates, including those without taints."""
    targeted_by_toleration: frozenset[str]
    """The nodes with a taint that one of the pod's tolerations names, even if misspelt."""


class TargetPools(Record, dict=True):
    """The pools that a pod is meant for. Answers and their fixes concentrate on these pools."""

    pod: Pod
    cluster: ClusterView

    @cached_property
    def all_pools(self) -> Pools:
        return pools_of(self.cluster)

    @cached_property
    def node_access(self) -> NodeAccess:
        spec = self.pod.spec
        rules = tuple(spec.node_selector.items()), spec.required_node_affinity, spec.tolerations
        return self.cluster.cached_for_nodes(_compute_access, rules)

    @cached_property
    def allowed_nodes(self) -> frozenset[str]:
        """The nodes that the pod selects and tolerates, even if they are full, cordoned or down."""
        return self.node_access.selected & self.node_access.tolerated

    @cached_property
    def required_labels(self) -> Mapping[str, Sequence[str]]:
        """The node labels that the pod requires, each with the values that it accepts.

        Labels that say nothing about a pool, such as the zone or the architecture, are left out.
        """
        required = self.pod.spec.required_node_affinity
        terms = required.node_selector_terms if required is not None else ()
        wanted: dict[str, tuple[str, ...]] = {}
        for term in terms:
            for rule in term.match_expressions:
                if rule.operator in (IN, EXISTS):
                    wanted[rule.key] = (*wanted.get(rule.key, ()), *rule.values)
        wanted |= {key: (value,) for key, value in self.pod.spec.node_selector.items()}
        return {
            key: values for key, values in wanted.items() if not key.endswith(INCIDENTAL_LABELS)
        }

    @cached_property
    def pools(self) -> tuple[Pool, ...]:
        """The pools that the pod is meant for, the likeliest first.

        These are the pools in which its workload runs, whose taints it names, which it selects, or
        which have its extended resources. Without any such sign, they are the pools open to it.
        """
        access = self.node_access
        pools_with = self.all_pools.containing
        # A selector for only a zone or a platform matches nodes, but does not point to a pool.
        selected = access.selected if self.required_labels else frozenset()
        # A selector that matches no node is probably a mistake, so it then excludes nothing.
        allowed = access.selected or frozenset(self.cluster.nodes)
        sibling_nodes = (node for node in self._sibling_nodes() if node in (selected or allowed))
        pools = pools_with(sibling_nodes)
        pools += pools_with(access.targeted_by_toleration & allowed)
        pools += pools_with((selected & access.tolerated) or selected)
        if not selected:
            pools += pools_with(self._device_nodes & allowed)
        if not pools:
            pools = pools_with(self.allowed_nodes or access.selected or access.tolerated)
        without_duplicates = {pool.name: pool for pool in pools}
        return tuple(without_duplicates.values())

    def _sibling_nodes(self) -> Collection[str]:
        """Return the nodes that run pods of the pod's workload.

        The result is empty for a bare pod, and for a pod that is tied to its node, as in a
        DaemonSet.
        """
        owner = top_controller_of(self.pod, self.cluster.snapshot)
        if owner is None or is_one_per_node(self.pod):
            return ()
        by_owner = self.cluster.cached_for_pods(_nodes_by_owner, self.pod.namespace)
        return by_owner.get((owner.kind, owner.name), ())

    @property
    def _device_nodes(self) -> frozenset[str]:
        """The nodes that have the extended resources, such as GPUs, that the pod requests."""
        requests = self.cluster.view(self.pod).spec_requests
        names = tuple(name for name, amount in requests.items() if amount and "/" in name)
        return self.cluster.cached_for_nodes(_nodes_with_resources, names) if names else frozenset()

    @cached_property
    def nodes_of_closed_pools(self) -> frozenset[str]:
        """The nodes of the pools that are no target and have no node that the pod may use.

        The set is empty in a small cluster.
        """
        if len(self.cluster.nodes) < MIN_NODES_FOR_POOLS or not self.pools:
            return frozenset()
        names = {pool.name for pool in self.pools}
        others = (pool for pool in self.all_pools.items if pool.name not in names)
        closed = (pool for pool in others if self.allowed_nodes.isdisjoint(pool.nodes))
        return frozenset[str]().union(*(pool.nodes for pool in closed))

    @cached_property
    def prefers_pool_names(self) -> bool:
        """Whether the cluster is large enough that sentences name pools instead of nodes.

        Nodes that a taint reserves for other pods count towards the size only if their pool has a
        label. Adding such nodes to a small cluster therefore does not change the answer.
        """
        if len(self.cluster.nodes) < MIN_NODES_FOR_POOLS:
            return False
        unlabelled = (pool for pool in self.all_pools.items if not pool.is_labelled)
        reserved = (
            self.nodes_of_closed_pools - self.node_access.tolerated if self.pools else frozenset()
        )
        ignored = sum(len(reserved.intersection(pool.nodes)) for pool in unlabelled)
        return len(self.cluster.nodes) - ignored >= MIN_NODES_FOR_POOLS

    def rank(self, node: str) -> int:
        """Return the position of the node's pool in `pools`; `len(pools)` if it is no target."""
        node_pool = self.all_pools.by_node[node]
        for position, pool in enumerate(self.pools):
            if pool is node_pool:
                return position
        return len(self.pools)

    def describe_nodes(self, nodes: Collection[str]) -> str:
        """Return words such as "pool general" for these nodes; empty if node names are better."""
        pools = self.all_pools.containing(nodes) if self.prefers_pool_names else []
        if not 0 < len(pools) <= _MAX_POOLS_NAMED or len(nodes) <= len(pools):
            return ""  # there are too many pools, or naming them is no shorter than naming nodes
        if len(self.all_pools.items) == 1 and not pools[0].is_labelled:
            return ""  # the whole cluster is one pool, whose name kschedx has made up
        return noun_and_names("pool", [pool.name for pool in pools])


_Rules = tuple[tuple[tuple[str, str], ...], NodeSelector | None, tuple[Toleration, ...]]
"""A pod's node selector, required node affinity and tolerations."""


def _compute_access(cluster: ClusterView, rules: _Rules) -> NodeAccess:
    """Work out which nodes a pod with these rules may use. The caller caches this by `rules`."""
    labels, required, tolerations = rules
    tolerated = set[str]()
    meant = set[str]()
    for taints, nodes in cluster.cached_for_nodes(_nodes_by_taints, None).items():
        if not untolerated_taints(taints, tolerations):
            tolerated.update(nodes)
        if any(_is_meant_to_tolerate(taint, tolerations, cluster) for taint in taints):
            meant.update(nodes)
    affinity = RequiredNodeAffinity(
        labels, None if required is None else parse_node_terms(required)
    )
    matching = (
        names for node, names in _candidate_groups(affinity, cluster) if affinity.matches(node)
    )
    return NodeAccess(frozenset[str]().union(*matching), frozenset(tolerated), frozenset(meant))


def _candidate_groups(
    affinity: RequiredNodeAffinity, cluster: ClusterView
) -> Iterable[tuple[NodeView, Collection[str]]]:
    """Return the nodes that may match the affinity, as pairs of an example and a group of names.

    All nodes of a group match if its example does, so a large cluster needs only a few tests.
    """
    if affinity.label_keys is not None:  # only labels matter, and not the node's name
        return cluster.group_alike_nodes(affinity.label_keys)
    if affinity.terms is not None and len(affinity.terms) == 1:  # as in each pod of a DaemonSet
        # Only the one node that the term names can match.
        for field, is_in, name in affinity.terms[0].fields:
            if field == "metadata.name" and is_in:
                return [(cluster.nodes[name], (name,))] if name in cluster.nodes else []
    return ((node, (name,)) for name, node in cluster.nodes.items())


def _nodes_by_taints(cluster: ClusterView, _key: None) -> Mapping[tuple[Taint, ...], Sequence[str]]:
    """Group the names of the nodes by their permanent NoSchedule and NoExecute taints.

    `_key` is unused, but `cached_for_nodes` passes one.
    """
    by_taints: dict[tuple[Taint, ...], list[str]] = {}
    for view, names in cluster.group_alike_nodes():
        taints = tuple(
            taint for taint in permanent_taints(view.node) if taint.effect in HARD_EFFECTS
        )
        by_taints.setdefault(taints, []).extend(names)
    return by_taints


def _is_meant_to_tolerate(
    taint: Taint, tolerations: Sequence[Toleration], cluster: ClusterView
) -> bool:
    """Return whether one of the tolerations was written for `taint`, even with a mistake in it."""
    # A toleration without a key applies to all taints, so it does not point to any.
    keyed = [toleration for toleration in tolerations if toleration.key]
    if is_tolerated(taint, keyed):
        return True
    all_taints = [
        other for group in cluster.cached_for_nodes(_nodes_by_taints, None) for other in group
    ]
    for toleration in keyed:
        if any(is_tolerated(other, [toleration]) for other in all_taints):
            continue  # it matches another taint of the cluster, so it has no mistake
        if toleration.key == taint.key or likely_intended_name(toleration.key, [taint.key]):
            # Several taints may have this key. The one with the closest value is meant.
            values = sorted({other.value for other in all_taints if other.key == taint.key})
            closest = toleration.value if toleration.value in values else ""
            closest = closest or likely_intended_name(toleration.value, values)
            if taint.value == closest or len(values) == 1:
                return True
    return False


def _nodes_with_resources(cluster: ClusterView, resources: tuple[str, ...]) -> frozenset[str]:
    """Return the names of the nodes that have some of each of these resources."""
    nodes = cluster.nodes.values()
    return frozenset(node.name for node in nodes if all(map(node.allocatable.get, resources)))


def _nodes_by_owner(cluster: ClusterView, namespace: str) -> Mapping[tuple[str, str], set[str]]:
    """Return the nodes that run each workload's pods in a namespace, by its (kind, name)."""
    by_workload: dict[tuple[str, str], set[str]] = {}
    # The same sets by the pods' owner references, to look up each top controller only once.
    by_references: dict[object, set[str]] = {}
    for node, pods in cluster.pods_in_namespace(namespace).items():
        for view in pods:
            references = view.pod.metadata.owner_references
            if references not in by_references:
                top = top_controller_of(view.pod, cluster.snapshot)
                key = ("", "") if top is None else (top.kind, top.name)  # bare pods share a key
                by_references[references] = by_workload.setdefault(key, set())
            by_references[references].add(node)
    return by_workload
