"""The smallest sets of a node's pods without which a waiting pod fits there."""

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence

from kschedx.base.record import Record, cached_property
from kschedx.base.work import Units, charge_work
from kschedx.model.api.quantity import PODS
from kschedx.model.cluster.node_view import NodeView
from kschedx.model.cluster.pod_view import PodView
from kschedx.replay.engine.causes.room import InsufficientResource, TooManyPods
from kschedx.replay.engine.rules import Rules

Pods = tuple[PodView, ...]


def spare_amount(node: NodeView, resource: str) -> int:
    """Return how much of a resource is free on the node. Pod slots are a resource."""
    return node.free(resource) - (len(node.pods) if resource == PODS else 0)


def shortfall(pod: PodView, node: NodeView) -> dict[str, int]:
    """Return how much of each resource the node lacks for the pod."""
    needs = {**pod.requests, PODS: 1}
    lacks = {name: need - spare_amount(node, name) for name, need in needs.items() if need > 0}
    return {name: amount for name, amount in lacks.items() if amount > 0}


def room_after_removals(
    pods: Sequence[PodView], node: NodeView, removable: Sequence[PodView], most: int
) -> tuple[int, ...]:
    """Return how many of these pods fit the node at best, after 0 to `most` removals."""
    charge_work(Units.NODE_OR_POD_PASSED * len(node.pods))
    counts = [len(pods)] * (most + 1)
    for name in (PODS, *pods[0].requests):
        need = min(_amount(pod, name) for pod in pods)
        free = spare_amount(node, name)
        if need and free < need * len(pods):
            freed = sorted((_amount(pod, name) for pod in removable), reverse=True)
            fitting = (max(free + sum(freed[:count]), 0) // need for count in range(most + 1))
            counts = list(map(min, counts, fitting))
    return tuple(counts)


def most_placed(rooms: Iterable[Sequence[int]], removals: int) -> int:
    """Return how many pods fit at best, if nodes with `room_after_removals` share the removals."""
    best = [0] * (removals + 1)
    for room, nodes in Counter(rooms).items():
        best = [count + room[0] * nodes for count in best]
        for _ in range(min(nodes, removals)):
            best = [
                max(best[used - here] + room[here] - room[0] for here in range(used + 1))
                for used in range(removals + 1)
            ]
    return best[removals]


def _amount(pod: PodView, resource: str) -> int:
    return 1 if resource == PODS else pod.requests.get(resource, 0)


class Removals(Record, dict=True):
    """The ways to make room for a pod on one node. The scheduler's filters confirm each."""

    rules: Rules
    node: NodeView
    removable: Pods

    def of_size(self, size: int) -> Iterator[Pods]:
        """Yield the sets of this many pods that need each of their pods, smallest pods first."""
        if self._conflicts is None or size < len(self._conflicts):
            return
        lacks = shortfall(self.rules.pod, self.node.without(self._conflicts))
        others = [pod for pod in self.removable if pod not in self._conflicts]
        scarcest = max(
            lacks, key=lambda name: lacks[name] / self.node.allocatable[name], default=""
        )
        others.sort(key=lambda pod: (_amount(pod, scarcest), pod.key))
        if self._conflicts or lacks:
            sets = _covering(others, lacks, size - len(self._conflicts), scarcest)
        else:  # one of several pods must go, such as for a limit of volumes
            sets = ((pod,) for pod in others if size == 1)
        for pods in sets:
            if self.rules.fits(self.node, removed=(*pods, *self._conflicts)):
                yield *pods, *self._conflicts

    @cached_property
    def _conflicts(self) -> Pods | None:
        """The pods that must go whatever their size, as for a host port; None if nothing helps."""
        if not self.rules.fits(self.node, removed=self.removable):
            return None
        if self._is_room_enough():
            return ()
        return tuple(
            pod
            for pod in self.removable
            if not self.rules.fits(self.node, removed=tuple(p for p in self.removable if p != pod))
        )

    def _is_room_enough(self) -> bool:
        causes = self.rules.trace(self.node).causes
        return all(isinstance(cause, InsufficientResource | TooManyPods) for cause in causes)


def _covering(
    pods: Sequence[PodView], lacks: Mapping[str, int], size: int, by: str
) -> Iterator[Pods]:
    """Yield sets of `size` pods that free what is lacking.

    The pods are sorted `by` that resource.
    """
    if not lacks or not size:
        yield from [()] if not lacks and not size else []
        return
    charge_work(Units.NODE_OR_POD_PASSED * len(pods))
    for place, pod in enumerate(pods):
        is_twin = place + 1 < len(pods) and _are_alike(pod, pods[place + 1])
        if is_twin or _amount(pod, by) * size < lacks.get(by, 0):
            continue
        left = {name: rest for name, n in lacks.items() if (rest := n - _amount(pod, name)) > 0}
        if left != lacks:
            yield from ((pod, *rest) for rest in _covering(pods[:place], left, size - 1, by))


def _are_alike(pod: PodView, other: PodView) -> bool:
    owner = pod.pod.metadata.controller
    return (
        owner == other.pod.metadata.controller
        and pod.requests == other.requests
        and not pod.pod.spec.volumes
    )
