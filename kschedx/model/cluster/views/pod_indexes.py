"""Builds and updates the indexes of bound pods that a `ClusterView` keeps.

Inter-pod affinity and topology spread ask for the pods of a namespace that match a selector, and
for the nodes whose pods have a required anti-affinity. A simulation changes only a few nodes at a
time, so each index can be updated from the previous one. An update returns a new index and leaves
the old one unchanged.
"""

from collections.abc import Iterable, Mapping, Sequence
from collections.abc import Set as AbstractSet
from itertools import filterfalse

from kschedx.base.work import Units, charge_work
from kschedx.model.api.selectors import Selector
from kschedx.model.cluster.scheduling.affinity import AffinityTerms
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.cluster.views.pod_view import PodView

PodsOnNodes = Mapping[str, Sequence[PodView]]
"""The bound pods of one namespace, by node name."""

PodsByNamespace = Mapping[str, PodsOnNodes]
"""The bound pods, by namespace and then by node name."""

NodesByAntiAffinity = Mapping[AffinityTerms, AbstractSet[str]]
"""For each required anti-affinity of a bound pod, the names of the nodes that have such a pod."""


def index_by_namespace(nodes: Iterable[NodeView]) -> PodsByNamespace:
    """Group the pods of these nodes by namespace, and then by node name."""
    index: dict[str, dict[str, list[PodView]]] = {}
    for node in nodes:
        for pod in node.pods:
            index.setdefault(pod.namespace, {}).setdefault(node.name, []).append(pod)
    return index


def add_pods(
    pods: Iterable[PodView], nodes: Mapping[str, NodeView], waiting: Mapping[str, PodView]
) -> tuple[dict[str, NodeView], dict[str, PodView]]:
    """Return the nodes that gain some of `pods`, and all pending pods with those that have no node.

    A view can then update its indexes once, and not for each of a DaemonSet's thousands of pods.
    """
    hosts: dict[str, NodeView] = {}
    all_waiting = dict(waiting)
    for pod in pods:
        name = pod.pod.spec.node_name
        if not name:
            all_waiting[pod.key] = pod
        elif name in nodes:
            if hosts:  # Each pod counts as a change, and the view charges for the first.
                charge_work(Units.CLUSTER_CHANGED)
            all_waiting.pop(pod.key, None)
            hosts[name] = hosts.get(name, nodes[name]).with_pod(pod)
    return hosts, all_waiting


def update_namespace_index(
    old_index: PodsByNamespace,
    old_nodes: Mapping[str, NodeView],
    replacements: Mapping[str, NodeView | None],
) -> PodsByNamespace:
    """Return the index after some nodes are replaced. None in `replacements` removes a node.

    The entry of an unaffected namespace stays the same object, so caches can compare by identity.
    """
    index = dict(old_index)
    touched: dict[str, dict[str, Sequence[PodView]]] = {}
    for name, new_node in replacements.items():
        old_node = old_nodes.get(name)
        old_pods = old_node.pods if old_node is not None else ()
        new_pods = new_node.pods if new_node is not None else ()
        for namespace in _changed_namespaces(old_pods, new_pods):
            if namespace not in touched:
                touched[namespace] = dict(index.get(namespace, {}))
            in_namespace = tuple([pod for pod in new_pods if pod.namespace == namespace])
            if in_namespace:
                touched[namespace][name] = in_namespace
            else:
                touched[namespace].pop(name, None)
    for namespace, by_node in touched.items():
        if by_node:
            index[namespace] = by_node
        else:
            index.pop(namespace, None)
    return index


def select_pods(
    selector: Selector,
    by_node: PodsOnNodes,
    nodes: Mapping[str, NodeView],
    last_pods: PodsOnNodes,
    last_result: PodsOnNodes,
) -> PodsOnNodes:
    """Return the pods in `by_node` that match the selector. Nodes without a match are left out.

    `last_result` is the same selector's result for `last_pods`. It is reused for each node whose
    pods are still the same object.
    """
    charge_work(Units.NODE_OR_POD_PASSED * len(by_node))
    required_labels = frozenset(selector.exact)
    selected: dict[str, Sequence[PodView]] = {}
    for name, pods in by_node.items():
        if last_pods.get(name) is pods:
            matching = last_result.get(name)
        elif len(pods) > 1 and not required_labels <= nodes[name].pod_labels:
            continue  # a shortcut for most nodes: some required label is on none of their pods
        else:
            matching = [pod for pod in pods if selector.matches(pod.labels)]
        if matching:
            selected[name] = matching
    return selected


def _changed_namespaces(before: Sequence[PodView], after: Sequence[PodView]) -> set[str]:
    """Return the namespaces whose pods on a node differ, or are in another order."""
    if after[:-1] == before:  # a pod was added, as by each binding
        return {pod.namespace for pod in after[-1:]}
    unchanged = set(before).intersection(after)
    is_unchanged = unchanged.__contains__
    if list(filter(is_unchanged, before)) != list(filter(is_unchanged, after)):
        unchanged.clear()  # the order has changed, so all pods count as changed
    return {pod.namespace for pod in filterfalse(is_unchanged, (*before, *after))}


def index_by_anti_affinity(nodes: Iterable[NodeView]) -> NodesByAntiAffinity:
    """Return the names of the nodes for each required anti-affinity that their pods have."""
    index: dict[AffinityTerms, set[str]] = {}
    for node in nodes:
        for terms in node.required_anti_affinities:
            index.setdefault(terms, set()).add(node.name)
    return index


def update_anti_affinity_index(
    old_index: NodesByAntiAffinity,
    old_nodes: Mapping[str, NodeView],
    new_nodes: Mapping[str, NodeView],
    changed_names: Iterable[str],
) -> NodesByAntiAffinity:
    """Return the index for `new_nodes`, which differ from `old_nodes` only in `changed_names`."""
    index = dict(old_index)
    for name in changed_names:
        before = _anti_affinities_on(old_nodes.get(name))
        after = _anti_affinities_on(new_nodes.get(name))
        for terms in before ^ after:
            # `^` adds the node if it has gained the terms, and removes it if it has lost them.
            index[terms] = index.get(terms, frozenset()) ^ {name}
            if not index[terms]:
                del index[terms]
    return index


def _anti_affinities_on(node: NodeView | None) -> frozenset[AffinityTerms]:
    return frozenset() if node is None else node.required_anti_affinities
