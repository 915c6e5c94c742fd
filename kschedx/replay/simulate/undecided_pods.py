"""Handles Pending pods for which kschedx cannot tell whether the scheduler finds a node.

A pod is undecided if a scheduling rule cannot be checked, for example because the objects that the
rule needs were not read. A simulation normally leaves such a pod Pending, and reports its result as
"not checked". To learn what would happen if the pod did get a node, the simulation can be repeated
with a lenient scheduler, which takes such rules as met.
"""

from collections.abc import Iterator, Mapping, Sequence

from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.replay.engine.causes.cause import FilterResult
from kschedx.replay.engine.decision import Decision
from kschedx.replay.engine.scheduler import Decisions, Scheduler
from kschedx.replay.simulate.control_plane import ControlPlane
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.world import World


def undecided_pod(world: World, key: str) -> LivePod | None:
    """Return the undecided pod that a key of `World.not_checked` names.

    Return None if the key names no pod, a pod that has a node, or a pod of another scheduler.
    """
    live = world.store.pods.get(key)
    if live and not live.node and world.scheduler.serves(live.view):
        return live
    return None


def possible_nodes(pod: PodView, cluster: ClusterView, scheduler: Scheduler) -> Iterator[str]:
    """Yield the names of the nodes that pass all rules for the pod that can be checked."""
    attempt = scheduler.attempt(pod, cluster, every_rule=True, dry_runs=False)
    # The nodes of a group have the same kinds of causes (reasons against the pod), so one example
    # decides for all of them. `group.causes_by_node` is keyed by node name.
    for group in attempt.grouped_traces.alike:
        if all(cause.outcome is FilterResult.NOT_CHECKED for cause in group.first_trace.causes):
            yield from group.causes_by_node


def with_lenient_scheduler(plane: ControlPlane) -> ControlPlane:
    """Return a control plane whose scheduler takes each rule that it cannot check as met."""
    lenient_plane = plane.with_separate_caches()
    lenient_plane.decisions = _LenientDecisions(lenient_plane.decisions)
    return lenient_plane


class _LenientDecisions(Decisions):
    """The decisions of a scheduler, except that an undecided pod gets its `possible_nodes`."""

    def __init__(self, strict: Decisions) -> None:
        super().__init__(strict.scheduler)
        self._strict = strict

    def session(self, pods: Sequence[PodView], cluster: ClusterView) -> Mapping[str, Decision]:
        """Decide about pods that are scheduled together, and return the decisions by pod key."""
        decisions = dict(self._strict.session(pods, cluster))
        for pod in pods:
            if not decisions[pod.key].unknown_reason:
                continue
            if nodes := tuple(possible_nodes(pod, cluster, self.scheduler)):
                decisions[pod.key] = Decision(nodes)
        return decisions
