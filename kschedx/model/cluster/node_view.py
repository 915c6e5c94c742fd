"""The immutable view of a node and its pods, which scheduling rules read."""

from __future__ import annotations

import math
from collections.abc import Iterable

from kschedx.base.record import cached_property
from kschedx.model.api.node import Node
from kschedx.model.api.quantity import PODS, scheduler_amount
from kschedx.model.api.selectors import Selector
from kschedx.model.cluster.accounting import Amounts
from kschedx.model.cluster.affinity import AffinityTerms
from kschedx.model.cluster.clock import start_seconds
from kschedx.model.cluster.host_ports import HostPort
from kschedx.model.cluster.ownership import is_one_per_node
from kschedx.model.cluster.pod_view import PodView


class NodeView:
    """A node and the pods that use its resources. Upstream: framework NodeInfo."""

    def __init__(self, node: Node, pods: tuple[PodView, ...] = ()) -> None:
        self.node = node
        self.name = node.metadata.name
        self.labels = node.metadata.labels
        self.pods = pods

    def __repr__(self) -> str:
        return f"NodeView({self.name}, {len(self.pods)} pods)"

    @cached_property
    def allocatable(self) -> Amounts:
        """The node's allocatable resources. A resource that is not listed counts as 0."""
        return {name: scheduler_amount(name, q) for name, q in self.node.status.allocatable.items()}

    @cached_property
    def image_names(self) -> frozenset[str]:
        return frozenset([name for image in self.node.status.images for name in image.names])

    def max_copies_of(self, pod: PodView) -> int:
        """Return how many copies of the pod would fit in the node's resources if it were empty."""
        needs = {PODS: 1, **pod.requests}
        return min(
            self.allocatable.get(name, 0) // need for name, need in needs.items() if need > 0
        )

    def free(self, resource: str) -> int:
        """Return the amount of the resource that no pod requests; negative if they request more."""
        return self.allocatable.get(resource, 0) - self.requested.get(resource, 0)

    def has_room_for(self, pod: PodView) -> bool:
        """Return whether the node has a pod slot, and the pod's requests, to spare."""
        has = self.allocatable
        used = self.requested
        for name, need in pod.requests.items():
            if need > 0 and need > has.get(name, 0) - used.get(name, 0):
                return False
        return len(self.pods) < has.get(PODS, 0)

    @cached_property
    def requested(self) -> Amounts:
        total: dict[str, int] = {}
        for pod in self.pods:
            for name, value in pod.requests.items():
                total[name] = total.get(name, 0) + value
        return total

    @cached_property
    def daemon_pods(self) -> tuple[PodView, ...]:
        return tuple([pod for pod in self.pods if is_one_per_node(pod.pod)])

    @cached_property
    def nonzero_requested(self) -> tuple[int, int]:
        """Total (millicores, memory bytes) of the node's pods, as scoring counts them."""
        cpu = memory = 0
        for pod in self.pods:
            more_cpu, more_memory = pod.nonzero
            cpu += more_cpu
            memory += more_memory
        return cpu, memory

    @cached_property
    def load(self) -> str:
        """A key for grouping nodes by their resources."""
        return repr((self.allocatable, self.requested, self.nonzero_requested))

    @cached_property
    def lowest_priority(self) -> float:
        return min((pod.priority for pod in self.pods), default=math.inf)

    @cached_property
    def least_important(self) -> tuple[PodView, ...]:
        """The pods that have the lowest priority on the node."""
        return tuple([pod for pod in self.pods if pod.priority == self.lowest_priority])

    @cached_property
    def least_important_starts(self) -> list[float]:
        """When these pods started, earliest first. Each simulated preemption asks every node."""
        return sorted([start_seconds(pod.pod.status.start_time) for pod in self.least_important])

    @cached_property
    def host_ports(self) -> frozenset[HostPort]:
        return frozenset(port for pod in self.pods for port in pod.host_ports)

    @cached_property
    def pods_with_affinity(self) -> tuple[PodView, ...]:
        return tuple([pod for pod in self.pods if pod.has_affinity])

    @cached_property
    def pods_with_required_anti_affinity(self) -> tuple[PodView, ...]:
        return tuple(pod for pod in self.pods_with_affinity if pod.has_required_anti_affinity)

    @cached_property
    def required_anti_affinities(self) -> frozenset[AffinityTerms]:
        return frozenset(pod.affinity for pod in self.pods_with_required_anti_affinity)

    @cached_property
    def scored_affinities(self) -> tuple[AffinityTerms, ...]:
        """The AffinityTerms of each pod that has terms other than required anti-affinity."""
        terms = [pod.affinity for pod in self.pods_with_affinity]
        return tuple(
            [
                pod_terms
                for pod_terms in terms
                if pod_terms.required or pod_terms.preferred or pod_terms.preferred_anti
            ]
        )

    def select(self, selector: Selector) -> list[PodView]:
        pods = self.pods if self.pod_labels.issuperset(selector.exact) else ()
        return [pod for pod in pods if selector.matches(pod.labels)]

    @cached_property
    def pod_labels(self) -> frozenset[tuple[str, str]]:
        return frozenset([label for pod in self.pods for label in pod.labels.items()])

    def with_pod(self, pod: PodView) -> NodeView:
        return self._with_pods((*self.pods, pod), (pod,), ())

    def without(self, pods: Iterable[PodView]) -> NodeView:
        here = {pod.key for pod in self.pods}
        gone = tuple([pod for pod in pods if pod.key in here])
        if not gone:
            return self
        keys = {pod.key for pod in gone}
        return self._with_pods(tuple(p for p in self.pods if p.key not in keys), (), gone)

    def without_lower(self, priority: int) -> tuple[NodeView, tuple[PodView, ...]]:
        """Return the node view without its pods of a lower priority, and these pods.

        The result is kept, because every pending pod of this priority asks for it.
        """
        if priority not in self._without_lower:
            lower = tuple([pod for pod in self.pods if pod.priority < priority])
            self._without_lower[priority] = self.without(lower), lower
        return self._without_lower[priority]

    @cached_property
    def _without_lower(self) -> dict[int, tuple[NodeView, tuple[PodView, ...]]]:
        return {}

    def _ports_after(
        self, added: tuple[PodView, ...], gone: tuple[PodView, ...]
    ) -> frozenset[HostPort]:
        # As upstream's set of ports does: a port that two pods hold is free once either is gone.
        ports = self.host_ports
        for pod in gone:
            ports = ports.difference(pod.host_ports) if pod.host_ports else ports
        for pod in added:
            ports = ports.union(pod.host_ports) if pod.host_ports else ports
        return ports

    def _with_pods(
        self, pods: tuple[PodView, ...], added: tuple[PodView, ...], gone: tuple[PodView, ...]
    ) -> NodeView:
        """Return a view of this node that holds exactly `pods`.

        `added` and `gone` are the differences from the current pods. They are used to update the
        cached totals without recomputing them.
        """
        view = NodeView(self.node, pods)
        old = self.__dict__
        new = view.__dict__
        for name in old.keys() & ("allocatable", "image_names"):
            new[name] = old[name]
        if "host_ports" in old or any(pod.host_ports for pod in gone):
            new["host_ports"] = self._ports_after(added, gone)
        if "requested" in old:
            total = dict(old["requested"])
            for sign, changed in ((1, added), (-1, gone)):
                for pod in changed:
                    for name, value in pod.requests.items():
                        total[name] = total.get(name, 0) + sign * value
            new["requested"] = total
        if "nonzero_requested" in old:
            cpu, memory = old["nonzero_requested"]
            for sign, changed in ((1, added), (-1, gone)):
                for pod in changed:
                    cpu += sign * pod.nonzero[0]
                    memory += sign * pod.nonzero[1]
            new["nonzero_requested"] = (cpu, memory)
        return view
