"""The nodes and Pending pods of one simulation, as its scheduler sees them.

The scheduler reads an immutable `ClusterView`, and building a new one means updating its indexes. A
simulation often changes many nodes between two scheduling attempts, so this cache collects the
changed nodes, and builds the next view only when it is needed.
"""

from collections.abc import Mapping

from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.model.snapshot.snapshot import Snapshot


class SchedulerCache:
    """The latest `ClusterView` of a simulation, and the nodes that have changed since."""

    def __init__(self, cluster: ClusterView) -> None:
        self._cluster = cluster
        self._changed_nodes: dict[str, NodeView] = {}
        """The nodes whose changes `_cluster` does not have yet, by name."""
        self.scheduler_names = {pod.pod.spec.scheduler_name for pod in cluster.waiting.values()}
        """The `schedulerName` of every pod that has been Pending in this simulation."""
        self.waiting_with_ephemeral_volumes = {
            key for key, pod in cluster.waiting.items() if _has_ephemeral_volume(pod)
        }
        """The keys of the pods that wait for a node and have a generic ephemeral volume."""

    def set_view(self, cluster: ClusterView) -> None:
        """Replace the view. This drops the collected changes, so derive `cluster` from `view()`."""
        self._cluster = cluster
        self._changed_nodes = {}

    def view(self) -> ClusterView:
        """Return the view of the cluster with all changes so far."""
        if self._changed_nodes:
            self._cluster = self._cluster.with_nodes(self._changed_nodes.values())
            self._changed_nodes = {}
        return self._cluster

    @property
    def snapshot(self) -> Snapshot:
        return self._cluster.snapshot

    @property
    def pending_pods(self) -> Mapping[str, PodView]:
        """The pods that wait for a node, by "namespace/name"."""
        return self._cluster.waiting

    @property
    def node_count(self) -> int:
        return len(self._cluster.nodes)

    def node(self, name: str) -> NodeView | None:
        """Return a node's present state without building a new view; None if it does not exist."""
        return self._changed_nodes.get(name) or self._cluster.nodes.get(name)

    def update_node(self, node: NodeView) -> None:
        self._changed_nodes[node.name] = node

    def set_snapshot(self, snapshot: Snapshot) -> None:
        self._cluster = self._cluster.with_snapshot(snapshot)

    def put_waiting(self, pod: PodView) -> None:
        self.scheduler_names.add(pod.pod.spec.scheduler_name)
        if _has_ephemeral_volume(pod):
            self.waiting_with_ephemeral_volumes.add(pod.key)
        self._cluster = self._cluster.with_pending_pod(pod)

    def remove_waiting(self, key: str) -> None:
        self.waiting_with_ephemeral_volumes.discard(key)
        self._cluster = self._cluster.without_pending_pod(key)


def _has_ephemeral_volume(pod: PodView) -> bool:
    return any(volume.ephemeral is not None for volume in pod.pod.spec.volumes)
