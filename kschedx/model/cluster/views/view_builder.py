"""Sorts the pods of a snapshot onto its nodes, which gives the parts of a new `ClusterView`.

A command builds several views of much the same cluster, and under `kschedx shell` so does each
further command. So the views of pods and nodes from the last build are used again wherever their
objects are the very same, with all that they have computed. The result does not depend on that.
"""

from collections import defaultdict
from collections.abc import Mapping, Sequence
from operator import is_
from typing import NamedTuple

from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.scheduling.accounting import Accounting
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.cluster.views.pod_indexes import PodsByNamespace
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.model.snapshot.snapshot import Snapshot


class ViewParts(NamedTuple):
    """The arguments of `ClusterView` after the snapshot."""

    accounting: Accounting
    nodes: Mapping[str, NodeView]
    waiting: dict[str, PodView]
    by_namespace: PodsByNamespace


class _Build(NamedTuple):
    pods: Mapping[str, Pod]
    nodes: Mapping[str, Node]
    pod_views: Mapping[str, PodView]
    parts: ViewParts


_last_builds: list[_Build] = []
"""At most one build."""


def view_parts(snapshot: Snapshot, accounting: Accounting) -> ViewParts:
    """Return the parts of the view of a whole snapshot, in O(pods + nodes)."""
    for last in _last_builds:
        has_same_objects = last.pods is snapshot.all(Pod) and last.nodes is snapshot.all(Node)
        if has_same_objects and last.parts.accounting == accounting:
            return last.parts
    builder = ViewBuilder(accounting)
    builder.add(snapshot.all(Pod))
    return builder.build(snapshot)


class ViewBuilder:
    """Builds one view from pods that may arrive in parts, as those of a live cluster do."""

    def __init__(self, accounting: Accounting) -> None:
        self._accounting = accounting
        last = next((each for each in _last_builds if each.parts.accounting == accounting), None)
        self._known_pods = last.pod_views if last else {}
        self._known_nodes = last.parts.nodes if last else {}
        self._pods: list[Pod] = []
        self._pod_views: dict[str, PodView] = {}
        self._waiting: dict[str, PodView] = {}
        self._by_node: dict[str, list[PodView]] = defaultdict(list)
        self._by_namespace: dict[str, dict[str, list[PodView]]] = defaultdict(dict)

    def add(self, pods: Mapping[str, Pod]) -> None:
        self._pods += pods.values()
        for key, pod in pods.items():
            view = self._known_pods.get(key)
            if view is None or view.pod is not pod:
                if pod.terminal:
                    continue
                view = PodView.of(pod, self._accounting, key)
            self._pod_views[key] = view
            if node := pod.spec.node_name:
                self._by_node[node].append(view)
                self._by_namespace[view.namespace].setdefault(node, []).append(view)
            else:
                self._waiting[key] = view

    def has_pods_of(self, snapshot: Snapshot) -> bool:
        """Return whether the added pods are the very objects that the snapshot has, in order."""
        pods = snapshot.all(Pod).values()
        return len(pods) == len(self._pods) and all(map(is_, pods, self._pods, strict=False))

    def build(self, snapshot: Snapshot) -> ViewParts:
        """Return the parts of the view of a snapshot that has the added pods."""
        nodes = snapshot.all(Node)
        for missing in self._by_node.keys() - nodes.keys():  # pods may name a node that is gone
            for pod in self._by_node[missing]:
                self._by_namespace[pod.namespace].pop(missing, None)
        views = {
            name: self._node_view(name, node, self._by_node[name]) for name, node in nodes.items()
        }
        by_namespace = {name: placed for name, placed in self._by_namespace.items() if placed}
        parts = ViewParts(self._accounting, views, self._waiting, by_namespace)
        _last_builds[:] = [_Build(snapshot.all(Pod), nodes, self._pod_views, parts)]
        return parts

    def _node_view(self, name: str, node: Node, pods: Sequence[PodView]) -> NodeView:
        known = self._known_nodes.get(name)
        # Two views of a pod are equal only if they are the same object.
        if known is not None and known.node is node and known.pods == tuple(pods):
            return known
        return NodeView(node, tuple(pods))
