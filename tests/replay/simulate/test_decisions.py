"""Remembered decisions equal those of the scheduler."""

from collections.abc import Iterator, Mapping, Sequence
from unittest.mock import patch

from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod
from kschedx.model.api.release import Release, parse_release
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.model.cluster.workloads.revisions import with_restart
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.engine.attempt import Preemption
from kschedx.replay.engine.decision import Decision, node_counts_by_cause, rejecting_plugins
from kschedx.replay.engine.scheduler import Decisions, Scheduler
from kschedx.replay.schedulers.kube.cycle import KubeScheduler
from kschedx.replay.schedulers.kube.queue import SchedulingQueue
from kschedx.replay.schedulers.legacy.cycle import LegacyScheduler
from kschedx.replay.simulate.control_plane import ControlPlane
from kschedx.replay.simulate.orders import Choices
from kschedx.replay.simulate.rollout import Rollout
from tests.laws import share_of
from tests.replay.simulate.clusters import POLICIES, TIMING, cluster, pod, scheduler, workload
from tests.replay.simulate.random_clusters import CPUS, clusters


class Checked(Decisions):
    """Compares every decision with the scheduler's own."""

    def __init__(self, scheduler: Scheduler) -> None:
        super().__init__(scheduler)
        self.remembered = scheduler.new_decision_cache()
        self.compared = 0

    def session(self, pods: Sequence[PodView], cluster: ClusterView) -> Mapping[str, Decision]:
        decisions = self.remembered.session(pods, cluster)
        for view in pods:
            decision = decisions[view.key]
            uncached = self.scheduler.attempt(view, cluster, every_rule=False)
            assert decision.best_nodes == uncached.best_nodes
            if not decision.best_nodes:
                assert decision.rejecting_plugins == rejecting_plugins(uncached)
                assert decision.node_count_by_cause == node_counts_by_cause(uncached)
                assert _evicted(decision.preemption) == _evicted(uncached.preemption)
        self.compared += len(pods)
        return decisions


def checked() -> ControlPlane:
    control_plane = ControlPlane(scheduler(), Release())
    control_plane.decisions = Checked(control_plane.scheduler)
    return control_plane


def _facts(event) -> dict[str, object]:
    """Return an event's facts with pods in place of their views, which each run makes anew."""
    return {**event.facts, "stops": [live.pod for live in event.facts.get("stops", ())]}


def _evicted(preemption: Preemption | None) -> dict[str, list[str]]:
    """The nodes that a pod may preempt on, and whom it would evict there."""
    if preemption is None:
        return {}
    victims = {node: preemption.candidates[node].victims for node in preemption.nominatable_nodes}
    return {node: [pod.key for pod in pods] for node, pods in victims.items()}


@settings(max_examples=share_of(60), deadline=None, suppress_health_check=[HealthCheck.too_slow])
@given(clusters())
def test_cached_decisions_equal_those_of_the_scheduler(snapshot: Snapshot) -> None:
    control_plane, steps = checked(), [with_restart(workload(snapshot, "web"))]

    Rollout(control_plane, snapshot, steps, TIMING).simulate()

    assert control_plane.decisions.compared > 0


@settings(max_examples=share_of(60), deadline=None, suppress_health_check=[HealthCheck.too_slow])
@given(clusters())
def test_cached_decisions_equal_those_of_the_scheduler_of_1_11(snapshot: Snapshot) -> None:
    control_plane = ControlPlane(LegacyScheduler(), Release())
    control_plane.decisions = Checked(control_plane.scheduler)
    steps = [with_restart(workload(snapshot, "web"))]

    for choices in (Choices(), Choices(takes_last_option=True)):
        Rollout(control_plane, snapshot, steps, TIMING).simulate(choices)

    assert control_plane.decisions.compared > 0


@settings(max_examples=share_of(40), deadline=None, suppress_health_check=[HealthCheck.too_slow])
@given(clusters(), clusters())
def test_decision_cache_can_be_shared_between_runs_and_snapshots(
    one: Snapshot, other: Snapshot
) -> None:
    control_plane = checked()
    less = one.without_object(Node, min(one.all(Node))) if len(one.all(Node)) > 1 else one

    for policy in POLICIES:
        for snapshot in (one, less, other, one):
            steps = [with_restart(workload(snapshot, "web"))]
            Rollout(control_plane, snapshot, steps, TIMING, policy).simulate()

    assert control_plane.decisions.compared > 0


@settings(max_examples=share_of(60), deadline=None, suppress_health_check=[HealthCheck.too_slow])
@given(clusters(), st.lists(CPUS, min_size=3, max_size=12), st.sampled_from(["1.32", "1.35"]))
def test_pods_that_fail_together_end_as_if_each_was_tried(
    snapshot: Snapshot, cpus: list[str], version: str
) -> None:
    crowd = cluster(*(pod(f"crowd-{n}", cpu) for n, cpu in enumerate(cpus)))
    snapshot = snapshot.with_objects(crowd.all(Pod).values())
    steps, release = [with_restart(workload(snapshot, "web"))], parse_release(version)

    def runs() -> Iterator[object]:
        rollout = Rollout(ControlPlane(KubeScheduler(release), release), snapshot, steps, TIMING)
        for choices in (Choices(), Choices(takes_last_option=True)):
            events = rollout.simulate(choices).events
            yield choices, [(e.at_seconds, e.code, e.pod.key, e.node, _facts(e)) for e in events]

    with patch.object(SchedulingQueue, "fail_while"):
        one_by_one = list(runs())

    assert list(runs()) == one_by_one
