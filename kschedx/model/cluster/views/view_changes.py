"""Works out which parts of a `ClusterView` must be rebuilt to show a slightly different snapshot.

A view is a snapshot that is indexed for scheduling: each node with its pods, and the pods that wait
for a node. kschedx tries many fixes, each of which changes only a few objects, and building a whole
view for each would be slow. `ViewChanges.compare_with` rebuilds only the nodes that are affected.
"""

from collections.abc import Iterator, Mapping
from functools import cached_property

from kschedx.base.caching import LazyDict
from kschedx.base.overlay import KeyOrder
from kschedx.base.record import Record, field
from kschedx.base.work import Units, charge_work
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.scheduling.accounting import Accounting
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.model.snapshot.snapshot import Snapshot

_ViewsByKey = dict[str, PodView | None]
"""The keys of the pods that may be on one node, each with its view, or None to rebuild it."""


class ViewChanges(Record, dict=True):
    """The parts of an existing view, to be compared with other snapshots.

    `nodes` and `waiting` must show exactly the nodes and pods of `snapshot`.
    """

    snapshot: Snapshot
    accounting: Accounting
    nodes: Mapping[str, NodeView]
    waiting: dict[str, PodView]
    order: KeyOrder = field(default_factory=KeyOrder)

    def compare_with(
        self, other: Snapshot
    ) -> tuple[dict[str, NodeView | None], dict[str, PodView]]:
        """Return the nodes that differ in `other`, and all pods that wait for a node in `other`.

        The first result maps a node's name to its new view, or to None if the node is gone.
        """
        pods = other.all(Pod)
        nodes = other.all(Node)
        # Collect the affected nodes. The name "" stands for the pods without a node.
        affected = LazyDict(self._pods_on)
        for name in self.snapshot.changed_keys(Node, other):
            affected[name] = self._pods_on(name)
        for key in self.snapshot.changed_keys(Pod, other):
            # A changed pod affects both its old node and its new one.
            for pod in filter(None, (self.snapshot.get(Pod, key), pods.get(key))):
                affected[pod.spec.node_name][key] = None

        new_pods = {
            name: tuple(self._views_on(name, known, pods)) for name, known in affected.items()
        }
        changed: dict[str, NodeView | None] = {}
        for name, node_pods in new_pods.items():
            if name in nodes:
                changed[name] = NodeView(nodes[name], node_pods)
            elif name in self.nodes:
                changed[name] = None
        if "" not in new_pods:
            return changed, self.waiting
        return changed, {view.key: view for view in new_pods[""]}

    def _views_on(
        self, name: str, known: _ViewsByKey, pods: Mapping[str, Pod]
    ) -> Iterator[PodView]:
        """Yield the views of those `pods` that are on the node `name` and have not finished."""
        charge_work(Units.NODE_OR_POD_PASSED * len(known))
        keys = [key for key in known if key in pods and pods[key].spec.node_name == name]
        if not all(map(known.get, keys)):  # a new or changed pod may be out of the snapshot's order
            keys = self.order.sort(keys, pods)
        for key in keys:
            if not pods[key].terminal:
                yield known[key] or PodView.of(pods[key], self.accounting)

    def _pods_on(self, name: str) -> _ViewsByKey:
        """Return the pods that may have the nodeName `name` in the old snapshot."""
        if name in self.nodes:
            return {pod.key: pod for pod in self.nodes[name].pods}
        if not name:
            return dict(self.waiting)
        # The old view lacks this node, so it has no views of the pods that are bound to it.
        return dict.fromkeys(self._keys_on_missing_nodes)

    @cached_property
    def _keys_on_missing_nodes(self) -> list[str]:
        """The keys of the pods that are bound to a node which the old snapshot lacks."""
        names = {"", *self.nodes}
        pods = self.snapshot.all(Pod)
        return [key for key, pod in pods.items() if pod.spec.node_name not in names]
