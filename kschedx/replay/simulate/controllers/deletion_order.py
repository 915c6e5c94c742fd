"""The choice of which pod a controller deletes first when several rank equally.

Controllers leave this order open: a ReplicaSet sorts such pods unstably or by uid, and a DaemonSet
iterates over a Go map. The order matters only if it changes which pending pods fit.
Upstream: none; every order chosen here is one that the real controllers allow.
Differences: only requests and required node affinity are evaluated, and at most MAX_EQUAL_PODS pods
are compared.
"""

from __future__ import annotations

from collections.abc import Hashable, Iterable, Sequence
from itertools import compress, islice
from typing import Final, NamedTuple

from kschedx.base.record import Record
from kschedx.model.cluster.accounting import Amounts
from kschedx.model.cluster.node_view import NodeView
from kschedx.model.cluster.placement import RequiredNodeAffinity
from kschedx.model.cluster.pod_view import PodView
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.world import World

MAX_EQUAL_PODS: Final = 32
"""Maximum number of equally ranked pods that are compared when choosing one to delete."""
MAX_WAITING_PODS: Final = 256
"""Maximum number of pending pods that are considered when choosing a pod to delete."""
MAX_POD_SHAPES: Final = 16
"""Maximum number of distinct pending pods that are checked against a node.

Pods with the same requests and node affinity count as one.
"""


class _FitsAfterDeletion(NamedTuple):
    """Which pods would fit a node after one pod is deleted from it."""

    others: tuple[bool, ...]
    """One flag for each pending pod of other workloads."""
    replacement: bool
    room_may_return: bool
    """Whether one of the others replaces a pod on this node, which frees room again."""


class DeletionOrder:
    """Chooses which pod to delete first when a controller ranks several pods equally.

    An instance is valid only until the cluster changes.
    """

    def __init__(self, world: World, replacement: PodView | None, *, beside: bool = False) -> None:
        """Prepare to choose which of a workload's pods is deleted first.

        `replacement` is the pod that the workload creates in its place, if any. `beside` means that
        the replacement is created before the old pod is deleted.
        """
        self._world = world
        self._replacement = _Shape.of(replacement) if replacement is not None else None
        self._beside = beside
        self._other_pending: list[_Shape] | None = None
        self._cache: dict[str, _FitsAfterDeletion] = {}
        self._has_room: dict[Hashable, list[bool]] = {}
        """For each of `_other_pending`, whether it has room, by the free resources of a node."""

    def choose_next(self, equals: Sequence[LivePod]) -> LivePod:
        """Return the pod to delete next from `equals`, which the controller ranks equally.

        If the choice does not affect which pending pods fit, the first pod is returned.
        """
        cluster = self._world.cluster
        if self._world.choices.by_chance:  # the choice also decides who has to be preempted
            return equals[self._world.choose(len(equals))]
        if len(equals) < 2 or not (self._replacement or cluster.waiting):
            return equals[0]
        pod_by_effect: dict[_FitsAfterDeletion, LivePod] = {}
        for live in equals[:MAX_EQUAL_PODS]:
            if live.node in cluster.nodes:
                pod_by_effect.setdefault(
                    self._cache.get(live.key) or self._fits_after_deletion(live), live
                )
        if len(pod_by_effect) < 2:
            return equals[0]
        # The least favourable first: the most other pending pods fit, and the replacement does not.
        options = sorted(
            pod_by_effect, key=lambda fits: (-sum(fits.others), *fits[1:], pod_by_effect[fits].key)
        )
        return pod_by_effect[options[self._world.choose(len(options))]]

    def _fits_after_deletion(self, live: LivePod) -> _FitsAfterDeletion:
        if self._other_pending is None:
            self._other_pending = _other_pending_shapes(self._world, live)
        node = self._world.cluster.nodes[live.node]
        after = _free_on(node, {} if live.terminal else live.view.requests)
        fits = self._replacement is None or self._replacement.fits(
            node, _free_on(node, {}) if self._beside else after
        )
        free = tuple(after.items())
        shapes = self._other_pending
        if free not in self._has_room:
            self._has_room[free] = [shape.has_room(after) for shape in shapes]
        pairs = zip(shapes, self._has_room[free], strict=True)
        others = tuple([has_room and shape.affinity.matches(node) for shape, has_room in pairs])
        returns = self._has_pod_of(compress(shapes, others), node)
        self._cache[live.key] = _FitsAfterDeletion(others, fits, returns)
        return self._cache[live.key]

    def _has_pod_of(self, shapes: Iterable[_Shape], node: NodeView) -> bool:
        """Return whether the node has a pod that one of these pending pods is to replace."""
        store = self._world.store
        pending = filter(None, (store.pods.get(shape.pod.key) for shape in shapes))
        owners = {(store.workload_of(live), live.owner) for live in pending if live.owner}
        return any(
            live.node == node.name and live.owner != direct
            for workload, direct in owners
            if workload is not None and workload != direct
            for live in store.pods_of_workload(workload)
        )


class _Shape(Record):
    """A pod's requests and required node affinity, for a quick check whether it fits a node."""

    pod: PodView
    affinity: RequiredNodeAffinity

    @classmethod
    def of(cls, pod: PodView) -> _Shape:
        return cls(pod, RequiredNodeAffinity.of(pod.pod))

    def fits(self, node: NodeView, free: Amounts) -> bool:
        return self.has_room(free) and self.affinity.matches(node)

    def has_room(self, free: Amounts) -> bool:
        for name, wanted in self.pod.requests.items():
            if wanted > 0 and wanted > free.get(name, 0):
                return False
        return True


def _free_on(node: NodeView, freed: Amounts) -> Amounts:
    """Return the node's free resources after a pod with the requests `freed` has left."""
    used = node.requested
    return {n: total - used.get(n, 0) + freed.get(n, 0) for n, total in node.allocatable.items()}


def _other_pending_shapes(world: World, live: LivePod) -> list[_Shape]:
    """Return the distinct requirements of the pending pods of other workloads."""
    owner = world.store.workload_of(live)
    shapes: dict[str, PodView] = {}
    for key, view in islice(world.cache.waiting.items(), MAX_WAITING_PODS):
        waiting = world.store.pods.get(key)
        if waiting is not None and owner is not None and world.store.workload_of(waiting) == owner:
            continue
        spec = view.pod.spec
        shapes.setdefault(repr((view.requests, spec.node_selector, spec.node_affinity)), view)
        if len(shapes) == MAX_POD_SHAPES:
            break
    return [_Shape.of(view) for view in shapes.values()]
