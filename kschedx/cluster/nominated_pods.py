"""The pending pods that have a nominated node.

Each of many such pods is tried again whenever a victim stops. What their attempts need to know about
the others is therefore computed once.
"""

from collections.abc import Hashable, Iterable
from functools import cached_property

from kschedx.cluster.affinity import AffinityTerm
from kschedx.cluster.pod_view import PodView

PodsByNode = dict[str, tuple[PodView, ...]]


class NominatedPods(PodsByNode):
    """Pending pods, grouped by their status.nominatedNodeName. It must not be changed."""

    def __init__(self, pods: Iterable[PodView]) -> None:
        self._pods = [pod for pod in pods if pod.pod.status.nominated_node_name]
        self._nodes_of: dict[str, set[str]] = {}
        """The nodes by pod key. A reservation can hold a second node for the same pod."""
        self._counted: dict[Hashable, NominatedPods] = {}
        for pod in self._pods:
            node = pod.pod.status.nominated_node_name
            self[node] = (*self.get(node, ()), pod)
            self._nodes_of.setdefault(pod.key, set()).add(node)

    @cached_property
    def required_anti_terms(self) -> frozenset[AffinityTerm]:
        return frozenset(term for pod in self._pods for term in pod.affinity.required_anti)

    def rivals_of(self, pod: PodView, schedulers: tuple[str, ...], *, gated: bool) -> PodsByNode:
        """Return the other pods of these schedulers that have at least the pod's priority.

        Pods with a scheduling gate count only if `gated` is set.
        """
        key = pod.priority, schedulers, gated
        if key not in self._counted:
            self._counted[key] = NominatedPods(
                other
                for other in self._pods
                if other.priority >= pod.priority
                and (gated or not other.pod.spec.scheduling_gates)
                and other.pod.spec.scheduler_name in schedulers
            )
        return self._counted[key]._without(pod.key)

    def _without(self, key: str) -> PodsByNode:
        others = dict(self)
        for node in self._nodes_of.get(key, ()):
            others[node] = tuple(pod for pod in self[node] if pod.key != key)
            if not others[node]:
                del others[node]
        return others
