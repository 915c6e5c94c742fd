"""Which of several equal pods is deleted first, where this matters to a waiting pod.

Controllers leave the order of equals open: a ReplicaSet sorts them unstably or by uid, a DaemonSet
walks a Go map. Of pods whose room would serve the same pods any one will do.

Upstream: none; an order of events that every controller allows.
Differences: room is looked at for requests and required node affinity alone, and only that of the
first equals is.
"""

from __future__ import annotations

from collections.abc import Sequence
from itertools import islice
from typing import Final

from kschedx.api.record import Record
from kschedx.cluster.placement import RequiredNodeAffinity
from kschedx.cluster.views import NodeView, PodView
from kschedx.simulate.live_pod import LivePod
from kschedx.simulate.world import World

MOST_EQUALS: Final = 32
"""How many equal pods are compared."""
MOST_WAITING: Final = 256
"""Waiting pods that are looked at."""
MOST_SHAPES: Final = 16
"""Shapes of waiting pods for which room is looked at."""


_Serves = tuple[tuple[bool, ...], bool]
"""Whether the room of a pod serves each stranger, and the successor."""


class Turns:
    """Chooses among equal pods of one workload, while the world stays as it is."""

    def __init__(self, world: World, successor: PodView | None, *, beside: bool = False) -> None:
        """`successor`: a pod that the workload makes now; `beside`: it comes before they go."""
        self._world = world
        self._own = _Shape.of(successor) if successor is not None else None
        self._beside = beside
        self._strangers: list[_Shape] | None = None
        self._known: dict[str, _Serves] = {}

    def next(self, equals: Sequence[LivePod]) -> LivePod:
        """The one that goes first; the first of them where it does not matter."""
        cluster = self._world.cluster
        if len(equals) < 2 or not (self._own or cluster.waiting):
            return equals[0]
        served: dict[_Serves, LivePod] = {}
        for live in equals[:MOST_EQUALS]:
            if live.node in cluster.nodes:
                served.setdefault(self._known.get(live.key) or self._serves(live), live)
        if len(served) < 2:
            return equals[0]
        # Least favourable: strangers can use the most of it, and the successor nothing.
        options = sorted(served, key=lambda fits: (-sum(fits[0]), fits[1], served[fits].key))
        return served[options[self._world.choose(len(options))]]

    def _serves(self, live: LivePod) -> _Serves:
        if self._strangers is None:
            self._strangers = _strangers(self._world, live)
        before = self._world.cluster.nodes[live.node]
        after = self._world.views.without(before, (live.view,))
        fits = self._own is None or self._own.fits(before if self._beside else after)
        self._known[live.key] = tuple([shape.fits(after) for shape in self._strangers]), fits
        return self._known[live.key]


class _Shape(Record):
    """What a pod asks of a node, as far as it is looked at."""

    pod: PodView
    affinity: RequiredNodeAffinity

    @classmethod
    def of(cls, pod: PodView) -> _Shape:
        return cls(pod, RequiredNodeAffinity.of(pod.pod))

    def fits(self, node: NodeView) -> bool:
        for name, wanted in self.pod.requests.items():
            if wanted > 0 and wanted > node.allocatable.get(name, 0) - node.requested.get(name, 0):
                return False
        return self.affinity.matches(node)


def _strangers(world: World, live: LivePod) -> list[_Shape]:
    """Waiting pods of other workloads, one of each shape."""
    owner = world.store.workload_of(live)
    shapes: dict[str, PodView] = {}
    for key, view in islice(world.cluster.waiting.items(), MOST_WAITING):
        waiting = world.store.pods.get(key)
        if waiting is not None and owner is not None and world.store.workload_of(waiting) == owner:
            continue
        spec = view.pod.spec
        affinity = spec.affinity.node_affinity if spec.affinity is not None else None
        shapes.setdefault(repr((view.requests, spec.node_selector, affinity)), view)
        if len(shapes) == MOST_SHAPES:
            break
    return [_Shape.of(view) for view in shapes.values()]
