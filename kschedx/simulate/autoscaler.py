"""The autoscaler in a run: it adds nodes for pods that fit none.

Upstream: both Karpenter and Cluster Autoscaler look at unschedulable pods every 10 seconds.
Differences: every machine starts, unless those before it did not, and none is ever removed.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Mapping
from functools import partial
from typing import Final

from kschedx.api.pod import Pod
from kschedx.api.record import replace
from kschedx.autoscalers.autoscaler import OrderedNode
from kschedx.cluster.clock import Seconds
from kschedx.cluster.views import ClusterView, PodView
from kschedx.explain.scale_up import ScaleUp
from kschedx.simulate import nodes
from kschedx.simulate.control_plane import Autoscaling
from kschedx.simulate.events import AUTOSCALER
from kschedx.simulate.live_pod import LivePod
from kschedx.simulate.world import World

SCAN_SECONDS: Final = 10
MAX_NODES_FOR_ONE_POD: Final = 3
"""If a pod still waits after so many nodes came for it, the scheduler disagrees with the autoscaler."""


def _cluster_now(world: World) -> ClusterView:
    """With all pods as they are now, not only those that rules look up."""
    pods = {key: live.pod for key, live in world.store.pods.items()}
    snapshot = replace(world.snapshot, objects={**world.snapshot.objects, Pod: pods})
    return world.cluster.with_snapshot(snapshot)


def why_no_node(world: World, pods: Iterable[LivePod]) -> str:
    """Why the autoscaler has added none for the first of these pods that waits; mostly empty."""
    live = next((own for own in pods if not own.node), None)
    answer = scale_up(world, live.pod) if live is not None else None
    return "" if answer is None or answer.adds else answer.headline


def doubt_missing_nodes(world: World, pods: Iterable[LivePod]) -> None:
    """Mark the pods that wait for a node which the autoscaler may or may not add as not checked."""
    if world.autoscaling is None:
        return
    by_owner: dict[object, str] = {}
    for live in pods:
        if not live.node and not live.terminal and live.key not in world.not_checked:
            key = (live.owner, live.revision) if live.owner is not None else live.key
            if key not in by_owner:
                by_owner[key] = node_doubt(world, live.view)
            if by_owner[key]:
                world.not_checked[live.key] = by_owner[key]


def node_doubt(world: World, pod: PodView) -> str:
    """Why it is not known whether a node comes for a pod; empty if it is, or if none is lacking."""
    scheduler = world.scheduler
    if world.autoscaling is None or scheduler.held(pod, world.cluster) is not None:
        return ""
    attempt = scheduler.attempt(pod, world.cluster, every_rule=False, dry_runs=False)
    if attempt.winners or attempt.prefilter is not None or attempt.error:
        return ""
    answer = scale_up(world, pod.pod)
    if answer is None or not answer.undecided:
        return ""
    return f"it fits no node, and {answer.headline}"


def scale_up(world: World, pod: Pod) -> ScaleUp | None:
    """What the autoscaler would do now for a pod that fits no node; None without an autoscaler."""
    if world.autoscaling is None:
        return None
    return world.autoscaling.of(_cluster_now(world)).answer(pod, with_fixes=False)


class AutoscalerLoop:
    """Watches one run."""

    def __init__(self, world: World, autoscaling: Autoscaling) -> None:
        self._world = world
        self._autoscaling = autoscaling
        self._coming: dict[str, OrderedNode] = {}
        """By name, until they have joined."""
        self._ordered: Counter[str] = Counter()
        """How many nodes were ordered for each pod, by uid."""
        self._scans = False
        self._seen: tuple[object, Seconds] = ((), -1)
        """The pods that waited at the last scan, and when anything had changed before it."""

    def sync(self) -> None:
        """Look at the pods that wait, unless that was done and nothing has changed since."""
        waiting = self._waiting()
        if waiting and not self._scans and self._state(waiting) != self._seen:
            self._scans = True
            self._world.event_queue.add(self._world.now + SCAN_SECONDS, AUTOSCALER, self._scan)

    def _state(self, waiting: Mapping[str, LivePod]) -> tuple[object, Seconds]:
        return tuple(live.uid for live in waiting.values()), self._world.pods_changed

    def _waiting(self) -> dict[str, LivePod]:
        """The pods that the scheduler has tried in vain, and for which no node is on its way."""
        world = self._world
        expected = {key for own in self._coming.values() for key in own.pods}
        return {
            key: world.store.pods[key]
            for key, view in world.cluster.waiting.items()
            if key not in expected
            and not view.pod.status.nominated_node_name
            and world.scheduler.held(view, world.cluster) is None
        }

    def _scan(self) -> None:
        world, self._scans = self._world, False
        waiting = self._waiting()
        self._seen = self._state(waiting)
        pods = []
        for live in waiting.values():
            if self._ordered[live.uid] < MAX_NODES_FOR_ONE_POD:
                pods.append(live.pod)
            else:
                why = "the autoscaler adds node after node for it, and the scheduler takes none of them"
                world.not_checked[live.key] = why
        for ordered in self._autoscaling.of(self._cluster()).plan(pods) if pods else ():
            self._ordered.update(waiting[key].uid for key in ordered.pods if key in waiting)
            self._coming[ordered.node.name] = ordered
            due = world.now + self._autoscaling.node_start_seconds
            world.event_queue.add(due, AUTOSCALER, partial(self._join, ordered))

    def _cluster(self) -> ClusterView:
        """The cluster with the nodes that are on their way, and their pods on them."""
        world = self._world
        coming = [own.node for own in self._coming.values()]
        placed = [
            world.store.pods[key].pod.with_spec(node_name=own.node.name)
            for own in self._coming.values()
            for key in own.pods
            if key in world.store.pods and not world.store.pods[key].node
        ]
        return _cluster_now(world).with_objects([*coming, *placed])

    def _join(self, ordered: OrderedNode) -> None:
        """The machine has started."""
        world = self._world
        del self._coming[ordered.node.name]
        live = next(
            (world.store.pods[key] for key in ordered.pods if key in world.store.pods), None
        )
        if live is not None:
            world.record("node-added", live, ordered.node.name)
        nodes.add(world, ordered.node, ordered.like)
