"""The cluster as kube-scheduler's plugins see it during one Volcano session.

Upstream: pkg/scheduler/plugins/util/k8s/snapshot.go, pkg/scheduler/api/node_info.go (v1.15).
Differences: none.
"""

from kschedx.cluster.node_view import NodeView
from kschedx.cluster.pod_view import PodView
from kschedx.cluster.views import ClusterView


class SessionCluster(ClusterView):
    """A mutable copy of a cluster view, updated as the session places and evicts pods."""

    def __init__(self, cluster: ClusterView) -> None:
        by_namespace = {
            namespace: dict(cluster.pods_in_namespace(namespace))
            for namespace in cluster.namespaces_with_pods
        }
        nodes = dict(cluster.nodes)
        super().__init__(cluster.snapshot, cluster.accounting, nodes, {}, by_namespace)
        self._spread = by_namespace
        # The lists of nodes whose pods have inter-pod terms are made once, when a session opens.
        self._affinity = tuple(node.name for node in cluster.affinity_nodes)
        self._anti = tuple(node.name for node in cluster.required_anti_affinity_nodes)
        self._list_nodes()

    def _list_nodes(self) -> None:
        own = self.__dict__
        own["affinity_nodes"] = tuple(self.nodes[name] for name in self._affinity)
        own["required_anti_affinity_nodes"] = tuple(self.nodes[name] for name in self._anti)
        own.pop("required_anti_affinities", None)

    def place(self, pod: PodView, node: str) -> None:
        self._change(self.nodes[node].with_pod(pod), pod)

    def restore(self, pod: PodView, node: str) -> None:
        if all(other.key != pod.key for other in self.nodes[node].pods):
            self.place(pod, node)

    def remove(self, pod: PodView, node: str) -> None:
        self._change(self.nodes[node].without((pod,)), pod)

    def _change(self, view: NodeView, pod: PodView) -> None:
        self.nodes[view.name] = view
        self.__dict__.pop("index", None)
        mine = tuple(other for other in view.pods if other.namespace == pod.namespace)
        on_nodes = self._spread.setdefault(pod.namespace, {})
        if mine:
            on_nodes[view.name] = mine
        else:
            on_nodes.pop(view.name, None)
            if not on_nodes:
                del self._spread[pod.namespace]
        if view.name in self._affinity:
            self._list_nodes()
