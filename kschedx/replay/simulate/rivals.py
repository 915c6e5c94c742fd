"""Finds out whether the new pods of a finished simulation were rivals for the last room.

If they were not, the order in which they were scheduled cannot have mattered, and further orders of
events are not worth their time. Room may be short only for a while, as when an upgrade has taken a
node away. So each "round" is judged by itself: the time until room may return, or until the end.
"""

from collections.abc import Iterator, Mapping, Sequence

from kschedx.base.record import Record
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.model.cluster.workloads.ownership import is_one_per_node
from kschedx.replay.simulate.autoscaler import lazy_autoscaler_model, scale_up
from kschedx.replay.simulate.events import SimulationEvent
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.other_pods import may_conflict, may_run_on
from kschedx.replay.simulate.placing import find_fitting_node, find_node_with_alternatives
from kschedx.replay.simulate.ties import (
    creates_pods_of_several_workloads,
    creations_that_may_race,
    waiting_pod_competes,
)
from kschedx.replay.simulate.world import World


def pods_compete(world: World) -> bool:
    """Return whether the order in which pods are scheduled may have mattered in a simulation.

    That is so if a pod preempts, or if a new pod has taken or could take another's only place.
    """
    return _has_preemptions(world) or any(any(each.pods_with_rivals()) for each in _rounds(world))


def may_lose_last_room(world: World) -> bool:
    """Return whether another order of events may leave a pod without a node.

    This is narrower than `pods_compete`, which only decides whether more runs are worth their time.
    """
    if _has_preemptions(world) or waiting_pod_competes(world):
        return True
    if not creates_pods_of_several_workloads(world):
        return False
    model = lazy_autoscaler_model(world)
    for each in _rounds(world):
        for live in filter(each.may_lose_to_other_workload, each.pods_with_rivals()):
            answer = scale_up(world, live.pod, model)
            if not (answer and answer.adds_node):
                return True
    return False


def waits_beside_pending_rival(world: World) -> bool:
    """Return whether a pod that was Pending before the change took room while a new one waited."""
    if not world.initial.cluster.waiting:
        return False
    waiting: dict[str, LivePod] = {}
    for event in world.events[world.events_at_start :]:
        if not world.initial.has_pod(event.pod):
            if event.code == "unschedulable" and event.workload in world.watched:
                waiting[event.pod.uid] = event.pod
            elif event.code in {"bound", "gone"}:
                waiting.pop(event.pod.uid, None)
        elif event.code == "bound" and (node := world.cache.node(event.node)):
            others = (live for live in waiting.values() if live.owner != event.pod.owner)
            if any(may_run_on(live.view, node) for live in others):
                return True
    return False


def _has_preemptions(world: World) -> bool:
    return any(event.code == "preempts" for event in world.events[world.events_at_start :])


class _Round(Record):
    """The pods that have looked for a node in one round, and the cluster at its end."""

    world: World
    cluster: ClusterView
    pods: Mapping[str, LivePod]
    """The pods by key, as they were before they got a node."""
    node_by_pod: Mapping[str, NodeView]

    def pods_with_rivals(self) -> Iterator[LivePod]:
        """Yield the pods whose only place another pod of the round has taken or could take."""
        return filter(self._has_rival, self._examples())

    def _examples(self) -> list[LivePod]:
        # The replicas of a controller are alike, so one is enough. Pods with an ordinal may differ.
        pods = self.pods.items()
        examples = {live.owner if live.ordinal is None else key: live for key, live in pods}
        return list(examples.values())

    def _has_rival(self, live: LivePod) -> bool:
        if (its_node := self.node_by_pod.get(live.key)) is None:
            # The pod has no node, and another new pod may have taken its place.
            return any(may_run_on(live.view, node) for node in self.node_by_pod.values())
        # On a node that the autoscaler has added, the order matters only if the scale-up varies.
        if its_node.name in self.world.scaled_up:
            return self.world.scale_up_varies
        others = (other for other in self.pods.values() if other is not live)
        if not any(may_run_on(other.view, its_node) for other in others):
            return False
        # Another pod could have taken the node. That matters only if no node has room left.
        return not self._fits(live.view, self.cluster)

    def may_lose_to_other_workload(self, live: LivePod) -> bool:
        """Return whether the rival of a pod belongs to another workload, and can keep it out."""
        workload_of = self.world.store.workload_of
        own = workload_of(live)

        def is_other(other: LivePod) -> bool:
            return other.key != live.key and (own is None or workload_of(other) != own)

        rivals = list(filter(is_other, self._examples()))
        if not rivals:
            return False
        if (node := self.node_by_pod.get(live.key)) is None:
            # A pod that waits for its own node or volume would wait without any rival too.
            others = (key for key, other in self.pods.items() if is_other(other))
            return self._fits(live.view, self.cluster.without_pods(others))
        if not node.has_room_for(live.view):
            return True
        # With room to spare, only a rule keeps a further replica out. That may be the pod's own
        # rule, such as one pod per zone, or a conflict with a rival, as over a host port.
        for rival in rivals:
            if may_run_on(rival.view, node) and may_conflict(rival.view, live.view):
                before = self.cluster.without_pods((live.key, rival.key))
                after = before.with_pod_on(rival.view, node.name)
                if self._fits(live.view, before) and not self._fits(live.view, after):
                    return True
        return False

    def _fits(self, pod: PodView, cluster: ClusterView) -> bool:
        # `find_node_with_alternatives` stops at the first node that fits, but not every scheduler
        # supports it.
        arguments = (pod, cluster, self.world.scheduler)
        return bool(
            find_node_with_alternatives(*arguments, others=0) or find_fitting_node(*arguments)
        )


def _rounds(world: World) -> Iterator[_Round]:
    """Yield all new pods with the final cluster, and then each earlier round with its own pods."""
    pods = {event.pod.key: event.pod for event in creations_that_may_race(world)}
    remaining = filter(None, map(world.store.pods.get, pods))
    node_by_pod = {live.key: node for live in remaining if (node := world.cache.node(live.node))}
    yield _Round(world, world.cluster, pods, node_by_pod)

    created: dict[str, LivePod] = {}
    start = world.events_at_start
    for end, cluster in world.ends_of_rounds:
        yield _earlier_round(world, cluster, world.events[start:end], created)
        start = end


def _earlier_round(
    world: World,
    cluster: ClusterView,
    events: Sequence[SimulationEvent],
    created: dict[str, LivePod],
) -> _Round:
    """Return the round of these events. `created` collects the new pods of all rounds by uid."""
    pods: dict[str, LivePod] = {}
    node_by_pod: dict[str, NodeView] = {}
    for event in events:
        key, uid = event.pod.key, event.pod.uid
        if event.code == "created" and not is_one_per_node(event.pod.pod):
            created[uid] = event.pod
        elif event.code in {"bound", "unschedulable"} and uid in created:
            pods[key] = created[uid]
            if node := cluster.nodes.get(event.node) if event.code == "bound" else None:
                node_by_pod[key] = node
        elif event.code == "gone":
            pods.pop(key, None)
            node_by_pod.pop(key, None)
    return _Round(world, cluster, pods, node_by_pod)
