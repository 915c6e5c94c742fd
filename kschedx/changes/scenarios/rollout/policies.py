"""Two proposed scheduler changes that aim to prevent deadlocks in StatefulSet rollouts.

A StatefulSet deletes a pod before it creates the replacement, so a Pending pod of another workload
can take the freed capacity. `compare_policies` shows if a changed scheduler would prevent that.

With `hold`, the pods of a rollout are scheduled before all others. Deleting an old pod does not
make the scheduler retry pending pods. With `reserve`, the capacity of a deleted old pod stays
reserved until its replacement has a node.
"""

from typing import ClassVar

from kschedx.base.record import replace
from kschedx.changes.scenarios.rollout.analysis import RolloutAnalysis
from kschedx.changes.scenarios.rollout.description import describe
from kschedx.changes.scenarios.rollout.report import PolicyOutcome
from kschedx.changes.verdicts.risk import ChangeOutcome
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.model.cluster.workloads.ownership import owner_of
from kschedx.replay.simulate.controllers.statefulset import stateful_set_revisions
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.rollout import SimulatedRollout
from kschedx.replay.simulate.world import SchedulingPolicy, World


def _has_old_revision(world: World, live: LivePod) -> bool:
    """Return whether the pod belongs to a StatefulSet, and does not have its newest revision."""
    revisions = stateful_set_revisions(world, live.owner)
    return revisions is not None and live.revision != revisions.update_revision


class Hold(SchedulingPolicy):
    """A policy that schedules the pods of a StatefulSet rollout before all other pods.

    When a pod of the old revision leaves its node, pending pods are not retried.
    """

    name: ClassVar[str] = "hold"

    def rank(self, world: World, pod: PodView) -> int:
        revisions = stateful_set_revisions(world, owner_of(pod.pod.metadata))
        is_rolling_out = (
            revisions is not None and revisions.current_revision != revisions.update_revision
        )
        return 0 if is_rolling_out else 1  # a lower rank is scheduled first

    def on_removed(self, world: World, live: LivePod) -> None:
        if _has_old_revision(world, live):
            world.record_event("not-woken", live)
        else:
            world.retry_pending_pods(live)  # retry the pending pods, as the real scheduler does


class Reserve(SchedulingPolicy):
    """A policy that reserves an old pod's capacity until its replacement has a node."""

    name: ClassVar[str] = "reserve"

    def on_removed(self, world: World, live: LivePod) -> None:
        if _has_old_revision(world, live):
            # The old pod keeps counting as nominated to its node.
            pod = live.pod.with_spec(node_name="")
            status = replace(pod.status, phase="Pending", nominated_node_name=live.node)
            placeholder = world.cluster.view(replace(pod, status=status))
            world.cluster = world.cluster.with_reservation(_reservation_key(live), placeholder)
            world.record_event("reserved", live)
        world.retry_pending_pods(live)

    def on_assumed(self, world: World, live: LivePod) -> None:
        # The replacement has the old pod's name. Once it has a node, the reservation ends.
        if _reservation_key(live) in world.cluster.waiting:
            world.cluster = world.cluster.without_pending_pod(_reservation_key(live))


def _reservation_key(live: LivePod) -> str:
    return f"{live.key} (reserved)"


def compare_policies(analysis: RolloutAnalysis) -> tuple[PolicyOutcome, ...]:
    """Return the rollout's outcome under the real scheduler, and under each proposed policy.

    `outcome` is the one under the real scheduler, over all orders of events.
    """
    results = [PolicyOutcome("today", analysis.outcome, analysis.run_report.how_it_ends)]
    item = analysis.first_version
    # An operator's resource or a LeaderWorkerSet only runs its pods through StatefulSets.
    is_stateful_set = item.has_ordinals and not (item.direct_pod_owners or item.name_label)
    for policy in (Hold(), Reserve()):
        if not is_stateful_set:
            results.append(PolicyOutcome(policy.name, None, "only for StatefulSets"))
            continue
        run = describe(_simulate_with_policy(analysis.worst_run, policy))
        # One stuck run cannot tell a deadlock from a risk, so the real outcome is kept.
        is_stuck = run.outcome is ChangeOutcome.STUCK
        policy_outcome = analysis.outcome if is_stuck else run.outcome
        results.append(PolicyOutcome(policy.name, policy_outcome, run.how_it_ends))
    return tuple(results)


def _simulate_with_policy(run: SimulatedRollout, policy: SchedulingPolicy) -> SimulatedRollout:
    """Simulate the rollout of `run` again with a changed scheduler.

    The same order of events is tried first. If the rollout then succeeds, the least favourable
    order is returned instead.
    """
    rollout = replace(run.rollout, policy=policy)
    choices = run.choices
    simulated = rollout.simulate(choices.repeat())
    if simulated.succeeds and not choices.least_favourable:
        simulated = rollout.simulate()
    return simulated
