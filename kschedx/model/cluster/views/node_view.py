"""The immutable view of a node and its pods, which scheduling rules read.

A `NodeView` adds to a Node what the scheduler needs to know, such as the total requests and the
host ports of its pods. Each value is computed on first use. To simulate that a pod comes or goes,
`with_pod` and `without_pods` return a new view. Amounts of cpu are in millicores, and all others in
whole units such as bytes.
"""

import math
from collections.abc import Iterable
from functools import cached_property
from typing import Final

from kschedx.model.api.node import Node
from kschedx.model.api.quantity import PODS, scheduler_amount
from kschedx.model.api.selectors import Selector
from kschedx.model.cluster.clock import start_time_in_seconds
from kschedx.model.cluster.scheduling.accounting import Amounts
from kschedx.model.cluster.scheduling.affinity import AffinityTerms
from kschedx.model.cluster.scheduling.host_ports import HostPort
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.model.cluster.workloads.ownership import ends_by_itself, is_one_per_node

_MAX_CACHED_NOMINEES: Final = 4
"""For how many pods a view keeps the result of `with_nominated_pod`."""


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
        return {
            name: scheduler_amount(name, quantity)
            for name, quantity in self.node.status.allocatable.items()
        }

    @cached_property
    def image_names(self) -> frozenset[str]:
        return frozenset([name for image in self.node.status.images for name in image.names])

    def max_copies_of(self, pod: PodView) -> int:
        """Return how many copies of the pod would fit in the node's resources if it were empty."""
        needs = {PODS: 1, **pod.requests}
        return min(
            self.allocatable.get(name, 0) // need for name, need in needs.items() if need > 0
        )

    def free_places_for(self, pod: PodView) -> int:
        """Return how many copies of the pod the node's free resources and pod slots can hold."""
        slots = self.allocatable.get(PODS, 0) - len(self.pods)
        requests = ((name, need) for name, need in pod.requests.items() if need > 0)
        return min([slots, *(self.free(name) // need for name, need in requests)])

    def free(self, resource: str) -> int:
        """Return the amount of the resource that no pod requests; negative if they request more."""
        return self.allocatable.get(resource, 0) - self.requested.get(resource, 0)

    def has_room_for(self, pod: PodView) -> bool:
        """Return whether the node has a pod slot, and the pod's requests, to spare."""
        allocatable = self.allocatable
        requested = self.requested
        for name, need in pod.requests.items():
            if need > 0 and need > allocatable.get(name, 0) - requested.get(name, 0):
                return False
        return len(self.pods) < allocatable.get(PODS, 0)

    @cached_property
    def requested(self) -> Amounts:
        """The total requests of the node's pods."""
        total: dict[str, int] = {}
        for pod in self.pods:
            for name, value in pod.requests.items():
                total[name] = total.get(name, 0) + value
        return total

    @cached_property
    def daemon_pods(self) -> tuple[PodView, ...]:
        return tuple([pod for pod in self.pods if is_one_per_node(pod.pod)])

    @cached_property
    def newest_pod_created(self) -> str:
        """The latest creation timestamp among the pods; empty if there is none."""
        return max((pod.pod.metadata.creation_timestamp or "" for pod in self.pods), default="")

    @cached_property
    def pods_that_end(self) -> list[PodView]:
        """The pods that end by themselves, such as those of Jobs."""
        return [pod for pod in self.pods if ends_by_itself(pod.pod)]

    @cached_property
    def nonzero_requested(self) -> tuple[int, int]:
        """Total (millicores, memory bytes) of the node's pods, as scoring counts them.

        Scoring assumes a default for a container that requests nothing.
        """
        cpu = memory = 0
        for pod in self.pods:
            pod_cpu, pod_memory = pod.scoring_requests
            cpu += pod_cpu
            memory += pod_memory
        return cpu, memory

    @cached_property
    def load(self) -> str:
        """A key that is equal for nodes with the same allocatable and requested resources."""
        return repr((self.allocatable, self.requested, self.nonzero_requested))

    @cached_property
    def occupancy(self) -> str:
        """A key that is equal for nodes with the same resources, pod count and total requests."""
        return repr((self.allocatable, len(self.pods), self.requested))

    @cached_property
    def lowest_priority(self) -> float:
        """The lowest priority among the node's pods; infinity if it has no pods."""
        return min((pod.priority for pod in self.pods), default=math.inf)

    @cached_property
    def least_important(self) -> tuple[PodView, ...]:
        """The pods that have the lowest priority on the node."""
        return tuple([pod for pod in self.pods if pod.priority == self.lowest_priority])

    @cached_property
    def least_important_starts(self) -> list[float]:
        """The start times of the `least_important` pods, in seconds since 1970, earliest first.

        They are cached because each simulated preemption compares the nodes by them.
        """
        return sorted(
            [start_time_in_seconds(pod.pod.status.start_time) for pod in self.least_important]
        )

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
        """Return the node's pods that match a label selector, in any namespace."""
        # A shortcut: no pod can match if one of the required labels is on none of them.
        if not self.pod_labels.issuperset(selector.exact):
            return []
        return [pod for pod in self.pods if selector.matches(pod.labels)]

    @cached_property
    def pod_labels(self) -> frozenset[tuple[str, str]]:
        """Every (key, value) label that any pod on the node has."""
        return frozenset([label for pod in self.pods for label in pod.labels.items()])

    def with_pod(self, pod: PodView) -> NodeView:
        """Return a view of this node with one more pod."""
        return self._with_pods((*self.pods, pod), (pod,), ())

    def with_nominated_pod(self, pod: PodView) -> NodeView:
        """Like `with_pod`, but cached, as the filters of each waiting pod add the same nominee."""
        views = self._with_nominee_cache
        if pod not in views:
            if len(views) == _MAX_CACHED_NOMINEES:
                views.clear()
            views[pod] = self.with_pod(pod)
        return views[pod]

    @cached_property
    def _with_nominee_cache(self) -> dict[PodView, NodeView]:
        return {}

    def without_pods(self, pods: Iterable[PodView]) -> NodeView:
        """Return a view of this node without these pods. Pods that are not on it are ignored."""
        pods = tuple(pods)
        keys = {pod.key for pod in pods}
        remaining = tuple([pod for pod in self.pods if pod.key not in keys])
        if len(remaining) == len(self.pods):
            return self
        if len(keys) > 1:  # some of them may not be on the node
            keys_on_node = {pod.key for pod in self.pods}
            pods = tuple([pod for pod in pods if pod.key in keys_on_node])
        return self._with_pods(remaining, (), pods)

    def without_lower_priority(self, priority: int) -> tuple[NodeView, tuple[PodView, ...]]:
        """Return a view without the pods below this priority, and the pods that were removed.

        Preemption starts from this state. The result is cached, because every pending pod of this
        priority asks for it.
        """
        if priority not in self._without_lower_cache:
            lower = tuple([pod for pod in self.pods if pod.priority < priority])
            self._without_lower_cache[priority] = self.without_pods(lower), lower
        return self._without_lower_cache[priority]

    @cached_property
    def _without_lower_cache(self) -> dict[int, tuple[NodeView, tuple[PodView, ...]]]:
        return {}

    def _ports_after(
        self, added: tuple[PodView, ...], removed: tuple[PodView, ...]
    ) -> frozenset[HostPort]:
        """Return the host ports in use after these pods are added and removed."""
        # As upstream, keep a plain set: a port that two pods use is free once either is removed.
        ports = self.host_ports
        for pod in removed:
            if pod.host_ports:
                ports = ports.difference(pod.host_ports)
        for pod in added:
            if pod.host_ports:
                ports = ports.union(pod.host_ports)
        return ports

    def _with_pods(
        self, pods: tuple[PodView, ...], added: tuple[PodView, ...], removed: tuple[PodView, ...]
    ) -> NodeView:
        """Return a view of this node that holds exactly `pods`.

        `added` and `removed` are the differences from the current pods. They are used to update the
        cached totals without recomputing them.
        """
        view = NodeView(self.node, pods)
        # A cached property keeps its value in `__dict__`. Carry over the values that exist there.
        old_cache = self.__dict__
        new_cache = view.__dict__
        for name in old_cache.keys() & ("allocatable", "image_names"):
            new_cache[name] = old_cache[name]
        # After a removal, computing the ports anew could differ from upstream: see `_ports_after`.
        if "host_ports" in old_cache or (removed and any(pod.host_ports for pod in removed)):
            new_cache["host_ports"] = self._ports_after(added, removed)
        if "requested" in old_cache:
            total = dict(old_cache["requested"])
            for sign, changed_pods in ((1, added), (-1, removed)):
                for pod in changed_pods:
                    for name, value in pod.requests.items():
                        total[name] = total.get(name, 0) + sign * value
            new_cache["requested"] = total
        if "nonzero_requested" in old_cache:
            cpu, memory = old_cache["nonzero_requested"]
            for sign, changed_pods in ((1, added), (-1, removed)):
                for pod in changed_pods:
                    cpu += sign * pod.scoring_requests[0]
                    memory += sign * pod.scoring_requests[1]
            new_cache["nonzero_requested"] = (cpu, memory)
        return view
