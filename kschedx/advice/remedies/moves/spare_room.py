"""Sums of free resources, which show cheaply where moves of pods cannot help."""

from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Sequence
from itertools import islice

from kschedx.advice.remedies.moves.removals import spare_amount
from kschedx.base.work import Units, charge_work
from kschedx.model.api.quantity import PODS
from kschedx.model.cluster.node_view import NodeView
from kschedx.model.cluster.pod_view import PodView
from kschedx.model.cluster.target_pools import TargetPools
from kschedx.model.cluster.views import ClusterView


class SpareRoom:
    """The room that is free for the pods of one cluster, before and after some of them move."""

    def __init__(self, cluster: ClusterView) -> None:
        self._cluster = cluster
        self._open: dict[str, frozenset[str]] = {}
        self._by_access: dict[int, frozenset[str]] = {}

    def open_nodes(self, pod: PodView) -> frozenset[str]:
        """Return the nodes that the pod's labels and tolerations allow."""
        if pod.key not in self._open:
            # Equal sets are one object, so that no look-up compares their names.
            target_pools = TargetPools(pod.pod, self._cluster)
            if (access := id(target_pools.access)) not in self._by_access:  # the cluster keeps it
                equal = (
                    each for each in self._by_access.values() if each == target_pools.open_nodes
                )
                self._by_access[access] = next(equal, target_pools.open_nodes)
            self._open[pod.key] = self._by_access[access]
        return self._open[pod.key]

    def has_place(self, pod: PodView, source: str, cluster: ClusterView) -> bool:
        """Return whether an open node other than `source` has room for the pod."""
        needs = self.open_nodes(pod), frozenset(pod.requests.items())
        return any(name != source for name in cluster.cached_for_pods(_roomy_nodes, needs))

    def may_suffice(
        self, waiting: Sequence[PodView], nodes: Iterable[str], may_move: Callable[[PodView], bool]
    ) -> bool:
        """Return False if no moves that begin on these nodes can make room for the waiting pods.

        Moves free nothing in total, and the first pod to move needs room that is free now.
        """
        lacking = Counter({PODS: len(waiting)})
        for pod in waiting:
            lacking.update(pod.requests)
        can_begin = False
        for node in self._within_reach(nodes, may_move):
            charge_work(Units.NODE_OR_POD_PASSED * len(node.pods))
            for name in lacking:
                lacking[name] -= max(spare_amount(node, name), 0)
            can_begin = can_begin or any(
                self.has_place(pod, node.name, self._cluster) and may_move(pod) for pod in node.pods
            )
            if can_begin and not +lacking:
                return True
        return False

    def _within_reach(
        self, nodes: Iterable[str], may_move: Callable[[PodView], bool]
    ) -> Iterator[NodeView]:
        """Yield these nodes, and the schedulable ones to which pods may move from there on."""
        reached = list(dict.fromkeys(nodes))
        known = {*reached, *self._cluster.cordoned}
        followed = set[frozenset[str]]()
        for name in reached:  # the list grows meanwhile
            yield (node := self._cluster.nodes[name])
            for pod in node.pods:
                if (names := self.open_nodes(pod)) not in followed and may_move(pod):
                    followed.add(names)
                    reached += sorted(names - known)
                    known |= names


def _roomy_nodes(
    cluster: ClusterView, needs: tuple[frozenset[str], frozenset[tuple[str, int]]]
) -> list[str]:
    """Return up to two of these nodes that are not cordoned and have these amounts free."""
    charge_work(Units.NODE_OR_POD_PASSED * len(cluster.nodes))
    names, amounts = needs
    nodes = (node for name, node in cluster.nodes.items() if name in names)
    roomy = (
        node.name
        for node in nodes
        if all(node.free(name) >= amount for name, amount in amounts if amount)
        and len(node.pods) < node.allocatable.get(PODS, 0)
        and not node.node.spec.unschedulable
    )
    return list(islice(roomy, 2))
