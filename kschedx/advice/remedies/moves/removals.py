"""Finds the smallest sets of pods to remove from one node, so that a waiting pod fits there.

If the pod lacks 2 cpu, a set may be one pod that requests 2 cpu, or two pods that request 1 each.
The search for pods to move picks from these sets. It also uses the upper bounds that are computed
here from requests alone, to skip the cases that cannot work.
"""

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import cached_property

from kschedx.base.record import Record
from kschedx.base.work import Units, charge_work
from kschedx.model.api.quantity import PODS
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.replay.engine.causes.room import InsufficientResource, TooManyPods
from kschedx.replay.engine.rules import Rules

Pods = tuple[PodView, ...]


def spare_amount(node: NodeView, resource: str) -> int:
    """Return how much of a resource is free on the node. Pod slots are a resource."""
    return node.free(resource) - (len(node.pods) if resource == PODS else 0)


def shortfall(pod: PodView, node: NodeView) -> dict[str, int]:
    """Return how much of each resource the node lacks for the pod; empty if it has room."""
    needs = {**pod.requests, PODS: 1}
    lacks = {name: need - spare_amount(node, name) for name, need in needs.items() if need > 0}
    return {name: amount for name, amount in lacks.items() if amount > 0}


def room_after_removals(
    pods: Sequence[PodView], node: NodeView, removable: Sequence[PodView], max_removals: int
) -> tuple[int, ...]:
    """Return upper bounds on how many of the waiting `pods` fit the node after some removals.

    Item `n` of the result is the bound if `n` of the `removable` pods leave the node, for each `n`
    from 0 to `max_removals`.
    """
    charge_work(Units.NODE_OR_POD_PASSED * len(node.pods))
    counts = [len(pods)] * (max_removals + 1)
    for resource in (PODS, *pods[0].requests):
        need = min(_request_of(pod, resource) for pod in pods)
        free = spare_amount(node, resource)
        if need and free < need * len(pods):
            # At best, the pods that request the most of this resource are the ones that leave.
            largest_first = sorted((_request_of(pod, resource) for pod in removable), reverse=True)
            fitting = (
                max(free + sum(largest_first[:removals]), 0) // need
                for removals in range(max_removals + 1)
            )
            counts = list(map(min, counts, fitting, strict=False))
    return tuple(counts)


def max_pods_placed(rooms: Iterable[Sequence[int]], removals: int) -> int:
    """Return an upper bound on how many waiting pods fit, with this many removals on all nodes.

    `rooms` has the result of `room_after_removals` for each node.
    """
    # A knapsack: `best[n]` is the most pods that fit the nodes so far, with n removals among them.
    best = [0] * (removals + 1)
    for room, node_count in Counter(rooms).items():
        best = [count + room[0] * node_count for count in best]
        # Of these equal nodes, no more than `removals` can lose a pod.
        for _ in range(min(node_count, removals)):
            best = [
                max(best[total - on_node] + room[on_node] - room[0] for on_node in range(total + 1))
                for total in range(removals + 1)
            ]
    return best[removals]


def _request_of(pod: PodView, resource: str) -> int:
    """Return how much of a resource the pod takes. Every pod takes one of the node's pod slots."""
    return 1 if resource == PODS else pod.requests.get(resource, 0)


class Removals(Record, dict=True):
    """The sets of pods whose removal makes room for a waiting pod on one node."""

    rules: Rules
    """The scheduler's filters, prepared for the waiting pod. They confirm each set."""
    node: NodeView
    removable: Pods
    """The pods of the node that may be removed."""

    def of_size(self, size: int) -> Iterator[Pods]:
        """Yield the sets of exactly `size` pods that make room, those with small pods first."""
        conflicts = self._conflicts
        if conflicts is None or size < len(conflicts):
            return
        lacks = shortfall(self.rules.pod, self.node.without_pods(conflicts))
        others = [pod for pod in self.removable if pod not in conflicts]
        # The resource that lacks most, as a share of the node's capacity; "" if none lacks.
        scarcest = max(
            lacks, key=lambda name: lacks[name] / self.node.allocatable[name], default=""
        )
        others.sort(key=lambda pod: (_request_of(pod, scarcest), pod.key))
        if conflicts or lacks:
            sets = _sets_that_free(others, lacks, size - len(conflicts), scarcest)
        else:
            # Any one of several pods has to go, as when the node's limit of volumes is reached.
            sets = ((pod,) for pod in others if size == 1)
        for pods in sets:
            if self.rules.fits(self.node, removed=(*pods, *conflicts)):
                yield *pods, *conflicts

    @cached_property
    def _conflicts(self) -> Pods | None:
        """The pods that have to go whatever their size, such as one that holds a host port.

        None if the waiting pod does not fit even without all removable pods.
        """
        if not self.rules.fits(self.node, removed=self.removable):
            return None
        if self._lacks_only_room():
            return ()
        conflicts = []
        for pod in self.removable:
            all_others = tuple(other for other in self.removable if other != pod)
            if not self.rules.fits(self.node, removed=all_others):
                conflicts.append(pod)
        return tuple(conflicts)

    def _lacks_only_room(self) -> bool:
        """Return whether the node rejects the waiting pod only for resources or pod slots."""
        causes = self.rules.trace(self.node).causes
        return all(isinstance(cause, InsufficientResource | TooManyPods) for cause in causes)


def _sets_that_free(
    pods: Sequence[PodView], lacks: Mapping[str, int], size: int, scarcest: str
) -> Iterator[Pods]:
    """Yield the sets of `size` pods whose requests add up to at least the amounts in `lacks`.

    `pods` must be sorted by their request of the `scarcest` resource, the smallest first. Each set
    is built from its largest pod downwards.
    """
    if not lacks and not size:
        yield ()
        return
    if not lacks or not size:
        return  # Either fewer pods are enough, or this many are not.
    charge_work(Units.NODE_OR_POD_PASSED * len(pods))
    for index, pod in enumerate(pods):
        # The last of several interchangeable pods yields the sets for all of them.
        has_twin = index + 1 < len(pods) and _are_interchangeable(pod, pods[index + 1])
        if has_twin or _request_of(pod, scarcest) * size < lacks.get(scarcest, 0):
            continue
        still_lacking = {
            name: rest
            for name, amount in lacks.items()
            if (rest := amount - _request_of(pod, name)) > 0
        }
        if still_lacking != lacks:
            for smaller_pods in _sets_that_free(pods[:index], still_lacking, size - 1, scarcest):
                yield pod, *smaller_pods


def _are_interchangeable(pod: PodView, other: PodView) -> bool:
    owner = pod.pod.metadata.controller
    return (
        owner == other.pod.metadata.controller
        and pod.requests == other.requests
        and not pod.pod.spec.volumes
    )
