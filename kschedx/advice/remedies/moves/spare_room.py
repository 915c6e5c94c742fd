"""Cheap checks, from free resources alone, that show where moving pods cannot help.

To make room for a Pending pod, a search evicts running pods and schedules their replacements. That
is slow, so it first asks simpler questions here, such as "does any other node have 2 cpu free?".
A "no" is final. A "yes" still has to be confirmed by the scheduler.
"""

from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Sequence

from kschedx.advice.remedies.moves.removals import spare_amount
from kschedx.base.work import Units, charge_work
from kschedx.model.api.quantity import PODS
from kschedx.model.cluster.nodes.target_pools import TargetPools
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.cluster.views.pod_view import PodView


class SpareRoom:
    """The room that is free for the pods of one cluster, before and after some of them move."""

    def __init__(self, cluster: ClusterView) -> None:
        self._cluster = cluster
        self._open_nodes_by_pod: dict[str, frozenset[str]] = {}
        self._open_nodes_by_access: dict[int, frozenset[str]] = {}

    def allowed_nodes(self, pod: PodView) -> frozenset[str]:
        """Return the names of the nodes that the pod selects and tolerates, even full ones."""
        if pod.key not in self._open_nodes_by_pod:
            target_pools = TargetPools(pod.pod, self._cluster)
            # Pods with equal selectors and tolerations share one `node_access` object. The cluster
            # caches that object, so its id is not reused.
            access_id = id(target_pools.node_access)
            if access_id not in self._open_nodes_by_access:
                # The sets are keys of caches. If equal sets are one object, a look-up does not
                # have to compare their names.
                known_sets = self._open_nodes_by_access.values()
                equal_sets = (names for names in known_sets if names == target_pools.allowed_nodes)
                self._open_nodes_by_access[access_id] = next(equal_sets, target_pools.allowed_nodes)
            self._open_nodes_by_pod[pod.key] = self._open_nodes_by_access[access_id]
        return self._open_nodes_by_pod[pod.key]

    def has_room_elsewhere(self, pod: PodView, source: str, cluster: ClusterView) -> bool:
        """Return whether the pod has room on a node that it may use, other than node `source`."""
        needs = self.allowed_nodes(pod), frozenset(pod.requests.items())
        return any(name != source for name in cluster.cached_for_pods(_find_nodes_with_room, needs))

    def may_suffice(
        self, waiting: Sequence[PodView], nodes: Iterable[str], may_move: Callable[[PodView], bool]
    ) -> bool:
        """Return False if no moves that begin on these nodes can make room for the waiting pods.

        Two things are needed. Moves only shift the free room, so the reachable nodes together must
        already have enough of it. And the first pod to move needs a node that has room now.
        """
        lacking = Counter({PODS: len(waiting)})
        for pod in waiting:
            lacking.update(pod.requests)
        has_first_move = False
        for node in self._reachable_nodes(nodes, may_move):
            charge_work(Units.NODE_OR_POD_PASSED * len(node.pods))
            for resource in lacking:
                lacking[resource] -= max(spare_amount(node, resource), 0)
            has_first_move = has_first_move or any(
                self.has_room_elsewhere(pod, node.name, self._cluster) and may_move(pod)
                for pod in node.pods
            )
            if has_first_move and all(amount <= 0 for amount in lacking.values()):
                return True
        return False

    def _reachable_nodes(
        self, nodes: Iterable[str], may_move: Callable[[PodView], bool]
    ) -> Iterator[NodeView]:
        """Yield these nodes, and the uncordoned nodes that a chain of moves from them can reach."""
        queue = list(dict.fromkeys(nodes))
        seen_names = {*queue, *self._cluster.cordoned_nodes}
        seen_sets: set[frozenset[str]] = set()
        for name in queue:  # A breadth-first search: the loop appends to the list.
            node = self._cluster.nodes[name]
            yield node
            for pod in node.pods:
                destinations = self.allowed_nodes(pod)
                if destinations not in seen_sets and may_move(pod):
                    seen_sets.add(destinations)
                    queue += sorted(destinations - seen_names)
                    seen_names |= destinations


def _find_nodes_with_room(
    cluster: ClusterView, needs: tuple[frozenset[str], frozenset[tuple[str, int]]]
) -> list[str]:
    """Return the names of up to two uncordoned nodes that have room for a pod.

    `needs` holds the names of the nodes that the pod may use, and its requests. Two nodes are
    enough to tell whether there is one besides the pod's own.
    """
    charge_work(Units.NODE_OR_POD_PASSED * len(cluster.nodes))
    names, requests = needs
    roomy: list[str] = []
    for name, node in cluster.nodes.items():
        if (
            name in names
            and all(node.free(resource) >= amount for resource, amount in requests if amount)
            and len(node.pods) < node.allocatable.get(PODS, 0)
            and not node.node.spec.unschedulable
        ):
            roomy.append(node.name)
            if len(roomy) > 1:
                break
    return roomy
