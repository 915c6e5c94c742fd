"""What a view must replace to show a similar snapshot, such as one with a fix applied."""

from collections.abc import Iterator, Mapping

from kschedx.base.caching import LazyDict
from kschedx.base.overlay import KeyOrder
from kschedx.base.record import Record, cached_property, field
from kschedx.base.work import Units, charge_work
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.accounting import Accounting
from kschedx.model.cluster.node_view import NodeView
from kschedx.model.cluster.pod_view import PodView
from kschedx.model.snapshot.snapshot import Snapshot

_Known = dict[str, PodView | None]
"""The keys of the pods that may have one nodeName, with the views that are still valid."""


class ViewChanges(Record, dict=True):
    """The parts of a view that shows the pods and nodes of its own snapshot."""

    snapshot: Snapshot
    accounting: Accounting
    nodes: Mapping[str, NodeView]
    waiting: dict[str, PodView]
    order: KeyOrder = field(default_factory=KeyOrder)

    def to(self, other: Snapshot) -> tuple[dict[str, NodeView | None], dict[str, PodView]]:
        """Return the nodes that differ, with None for those that are gone, and the waiting pods."""
        pods = other.all(Pod)
        nodes = other.all(Node)
        known = LazyDict(self._pods_on)
        known.update(
            {name: self._pods_on(name) for name in self.snapshot.changed_keys(Node, other)}
        )
        for key in self.snapshot.changed_keys(Pod, other):
            for pod in filter(None, (self.snapshot.get(Pod, key), pods.get(key))):
                known[pod.spec.node_name][key] = None
        views = {name: tuple(self._views_on(name, there, pods)) for name, there in known.items()}
        changed = {
            name: NodeView(nodes[name], there) if name in nodes else None
            for name, there in views.items()
            if name in nodes or name in self.nodes
        }
        return changed, {view.key: view for view in views[""]} if "" in views else self.waiting

    def _views_on(self, name: str, known: _Known, pods: Mapping[str, Pod]) -> Iterator[PodView]:
        charge_work(Units.NODE_OR_POD_PASSED * len(known))
        keys = [key for key in known if key in pods and pods[key].spec.node_name == name]
        for key in keys if all(map(known.get, keys)) else self.order.sort(keys, pods):
            if not pods[key].terminal:
                yield known[key] or PodView.of(pods[key], self.accounting)

    def _pods_on(self, name: str) -> _Known:
        if name in self.nodes:
            return {pod.key: pod for pod in self.nodes[name].pods}
        return dict.fromkeys(self._on_missing_nodes) if name else dict(self.waiting)

    @cached_property
    def _on_missing_nodes(self) -> list[str]:
        names = {"", *self.nodes}
        pods = self.snapshot.all(Pod)
        return [key for key, pod in pods.items() if pod.spec.node_name not in names]
