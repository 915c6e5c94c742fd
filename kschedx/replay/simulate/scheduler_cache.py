"""SchedulerCache: the nodes and waiting pods of one simulation, as its scheduler sees them."""

from collections.abc import Mapping

from kschedx.model.cluster.node_view import NodeView
from kschedx.model.cluster.pod_view import PodView
from kschedx.model.cluster.views import ClusterView
from kschedx.model.snapshot.snapshot import Snapshot


class SchedulerCache:
    """Collects changed nodes until a view is needed, as each new view updates its indexes."""

    def __init__(self, cluster: ClusterView) -> None:
        self._cluster = cluster
        self._changed: dict[str, NodeView] = {}
        self.scheduler_names = {pod.pod.spec.scheduler_name for pod in cluster.waiting.values()}
        """The schedulers for which a pod has waited."""

    def set_view(self, cluster: ClusterView) -> None:
        self._cluster = cluster
        self._changed = {}

    def view(self) -> ClusterView:
        if self._changed:
            self._cluster = self._cluster.with_nodes(self._changed.values())
            self._changed = {}
        return self._cluster

    @property
    def snapshot(self) -> Snapshot:
        return self._cluster.snapshot

    @property
    def waiting(self) -> Mapping[str, PodView]:
        return self._cluster.waiting

    @property
    def node_count(self) -> int:
        return len(self._cluster.nodes)

    def node(self, name: str) -> NodeView | None:
        return self._changed.get(name) or self._cluster.nodes.get(name)

    def update_node(self, node: NodeView) -> None:
        self._changed[node.name] = node

    def set_snapshot(self, snapshot: Snapshot) -> None:
        self._cluster = self._cluster.with_snapshot(snapshot)

    def put_waiting(self, pod: PodView) -> None:
        self.scheduler_names.add(pod.pod.spec.scheduler_name)
        self._cluster = self._cluster.with_waiting(pod)

    def remove_waiting(self, key: str) -> None:
        self._cluster = self._cluster.without_waiting(key)
