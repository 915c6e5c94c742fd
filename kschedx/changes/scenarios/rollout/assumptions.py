"""Lists what the simulation of a rollout has assumed, so that the answer can say so.

A snapshot of the cluster does not show, for example, whether a pod that is not Ready now will
recover, or in which order a DaemonSet takes its nodes. The functions here yield clauses that follow
the words "assumes that", such as "prod/db-1 stays not Ready".

An outcome has `is_problem` set if the rollout gets stuck or may do so. `may_not_finish` also covers
a rollout that could not be checked.
"""

from collections.abc import Iterator
from typing import Final

from kschedx.base.record import replace
from kschedx.base.words import inflect, join_few_names, join_names
from kschedx.changes.scenarios.pods import is_held_by_finalizer
from kschedx.changes.scenarios.rollout.change import restarts
from kschedx.changes.verdicts.risk import ChangeOutcome
from kschedx.diagnosis.evidence import evidence_without_autoscaler
from kschedx.model.api.workloads.rollable import Rollable, as_rollable
from kschedx.model.cluster.clock import format_duration, grace_period
from kschedx.model.cluster.nodes.daemon_pods import pin_to_node
from kschedx.model.cluster.scheduling.scheduler_names import misspells_default_scheduler
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.model.cluster.workloads.rollbacks import returns_to_running_revision
from kschedx.replay.simulate.autoscaler import current_cluster_view
from kschedx.replay.simulate.change import waits_for_deletion
from kschedx.replay.simulate.controllers.facts import Basis
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.rollout import SimulatedRollout

NEVER_READY = "pods of the new revision never become Ready"
"""The assumption if the user asks what happens when the new pods fail."""


_LONG_GRACE_SECONDS: Final = 600
"""A longer grace period is a safety limit, such as RabbitMQ's 7 days, which pods rarely use up."""
_MAX_REPLAYED_NODES: Final = 30
"""Up to this number of old pods, a DaemonSet's new pod is tried on the node of each.

With more, the answer just states that it has assumed an order of the nodes.
"""


def deciding_assumptions(simulated: SimulatedRollout, outcome: ChangeOutcome) -> Iterator[str]:
    """Yield the assumptions that could change the outcome, or keep a fix from working."""
    controller = simulated.controller
    # Beside a certain deadlock, the controller's assumptions only matter if the controller is
    # unknown, or waits for something that is not simulated.
    is_doubtful = controller.model_basis is Basis.ASSUMED or controller.outside_wait() is not None
    if outcome is not ChangeOutcome.STUCK or is_doubtful:
        yield from controller.stated_assumptions()
    if not outcome.is_problem:
        yield from controller.update_assumptions()
    if outcome.may_not_finish and not _stops_in_any_order(simulated):
        yield from _assumption_on_order(simulated)
    if simulated.rollout.never_ready:
        yield NEVER_READY
    yield from _assumptions_on_pods(simulated)
    for name in simulated.world.batch_schedulers:
        yield from _assumptions_on_batch_scheduler(name, simulated)


def general_assumptions(simulated: SimulatedRollout) -> Iterator[str]:
    """Yield what is assumed of the controller and of the change, whatever the outcome is."""
    rollout = simulated.rollout
    stored_workloads = simulated.world.initial.store.workloads
    yield from simulated.controller.stated_assumptions()

    names = [f"{item.namespace}/{item.name}" for item in rollout.workloads_applied_first]
    if len(set(names)) < len(names):
        # Two workloads have the same name, so add the kinds.
        names = [str(Owner.of(item)) for item in rollout.workloads_applied_first]
    # A script of commands states its own order, and deletes no pods unless it says so.
    if rollout.deletes_old_pods:
        if len(names) > 1:
            yield f"{join_names(names)} change at the same time, in this order"
        for item in rollout.workloads_applied_first:
            if waits_for_deletion(item, stored_workloads.get(Owner.of(item))):
                yield (
                    f"somebody deletes the pods of {item.namespace}/{item.name} one by one, "
                    "as its strategy OnDelete requires"
                )

    yield from assumption_on_grace_period(simulated)
    if before := as_rollable(stored_workloads.get(rollout.owner)):
        yield from _assumptions_on_change(before, simulated.item)
    yield from simulated.controller.update_assumptions()
    yield from _assumption_on_order(simulated)


def _assumption_on_order(simulated: SimulatedRollout) -> Iterator[str]:
    """Yield the controller's general assumption, such as the order in which it replaces pods."""
    # A DaemonSet with a single node has no order to choose.
    has_no_order = simulated.item.one_per_node and simulated.desired_count <= 1
    if simulated.controller.assumption and not has_no_order:
        yield simulated.controller.assumption


def _stops_in_any_order(simulated: SimulatedRollout) -> bool:
    """Return whether a DaemonSet is sure to get just as far if it takes its nodes in another order.

    That holds if it has no old pods to replace, or if no node would run a new pod.
    """
    if not simulated.item.one_per_node:
        return False
    world = simulated.world
    if not world.initial.store.pods_of_workload(simulated.owner):
        return True
    if any(live.ready for live in simulated.new_pods):
        return False
    stuck_pod = simulated.stuck_pod
    if stuck_pod is None:
        return any(simulated.refusals)  # the API server would refuse the pod for any node
    # The pod has a node. The order is irrelevant only if it is a new pod that cannot start.
    if stuck_pod.node:
        return stuck_pod.uid in world.cannot_start and stuck_pod in simulated.new_pods
    if misspells_default_scheduler(stuck_pod.pod.spec.scheduler_name, world.snapshot):
        return True
    old_pods = [live for live in simulated.old_pods if live.node]
    if len(old_pods) > _MAX_REPLAYED_NODES or not world.scheduler.serves(stuck_pod.view):
        return False
    return not any(_fits_node_of_old_pod(stuck_pod, old, simulated) for old in old_pods)


def _fits_node_of_old_pod(stuck: LivePod, old: LivePod, simulated: SimulatedRollout) -> bool:
    """Return whether a DaemonSet's Pending pod would fit the node of `old`, even by preemption."""
    world = simulated.world
    pod = stuck.view.pod
    spec = replace(pod.spec, affinity=pin_to_node(old.node, pod.spec.affinity))
    cluster = current_cluster_view(world)
    if not simulated.item.needs_spare_capacity:
        # Without maxSurge, the old pod stops before the new one is created.
        cluster = cluster.without_pods([old.key])
    attempt = evidence_without_autoscaler(world.scheduler, replace(pod, spec=spec), cluster).attempt
    return bool(attempt.feasible_nodes or (attempt.preemption and attempt.preemption.candidates))


def _assumptions_on_pods(simulated: SimulatedRollout) -> Iterator[str]:
    """Yield what is assumed of pods that do not stop or are not Ready, if the outcome needs it."""
    world = simulated.world
    if simulated.complete:
        pods = world.initial.store.pods_of_workload(simulated.owner)
        supplied = world.initial.unready_pods.pods_unblocked_in(world.snapshot)
        waiting = (live for live in pods if live.active and live.node and not live.ready)
        # A pod on a node that is down says nothing about the application.
        dead_nodes = world.initial.dead_nodes
        unready = [
            live.key for live in waiting if live not in supplied and live.node not in dead_nodes
        ]
        # After a rollback, the Ready pods of the old revision say more than the failing ones.
        if unready and not returns_to_running_revision(simulated.item, world.initial.snapshot):
            verb = inflect(len(unready), "is", "are")
            yield f"its pods become Ready, although {join_few_names(unready)} {verb} not Ready now"
        return
    stuck_pods = list(simulated.blocking_stuck_pods())
    awaited = filter(None, (*stuck_pods, simulated.stuck_pod))
    held = dict.fromkeys(live.key for live in awaited if is_held_by_finalizer(world, live))
    if held:
        yield f"nothing removes the finalizer of {join_few_names(list(held))}"
    if unstopped := [live.key for live in stuck_pods if live.key not in held]:
        yield f"{join_few_names(unstopped)} never {inflect(len(unstopped), 'stops', 'stop')}"
    failing_at_start = world.initial.unready_pods.failing
    still_failing = [
        live.key for live in simulated.unavailable_pods if failing_at_start.get(live.key) == live
    ]
    # With `pods_assumed_not_to_recover`, the answer names these pods as the cause.
    if still_failing and not simulated.pods_assumed_not_to_recover:
        verb = inflect(len(still_failing), "stays", "stay")
        yield f"{join_few_names(still_failing)} {verb} not Ready"


def assumption_on_grace_period(simulated: SimulatedRollout) -> Iterator[str]:
    """Yield that pods use their whole grace period, if a long one inflates the rollout's time."""
    stopped = (event.pod.pod for event in simulated.events if event.code == "stopped")
    grace = max(map(grace_period, stopped), default=0)
    if (
        simulated.succeeds
        and grace > _LONG_GRACE_SECONDS
        and simulated.world.timing.stop_seconds is None
    ):
        yield (
            f"a pod needs its whole grace period of {format_duration(grace)} to stop, "
            "which --stop-seconds changes"
        )


def _assumptions_on_change(before: Rollable, after: Rollable) -> Iterator[str]:
    """Yield how a restart, or a new template during an unfinished update, is simulated."""
    if not before.restart_is_rollout and restarts(before, after):
        yield "a new pod template with the same requests is rolled out"
    if before.unfinished_update_text and before.templates != after.templates:
        yield f"the new template replaces the update that {before.unfinished_update_text}"


def _assumptions_on_batch_scheduler(name: str, simulated: SimulatedRollout) -> Iterator[str]:
    """Yield what is assumed of the batch scheduler `name`, such as Volcano, and of its pods."""
    schedulers = simulated.world.batch_schedulers
    if any(live.pod.spec.scheduler_name == name for live in simulated.pods):
        yield (
            f"{schedulers[name].name} decides once a second, after kube-scheduler, and takes the "
            f"first of several equal nodes"
        )
        return
    waiting = [
        key
        for key, view in simulated.world.initial.cluster.waiting.items()
        if view.pod.spec.scheduler_name == name
    ]
    if waiting:
        waits = inflect(len(waiting), "waits", "wait")
        takes = inflect(len(waiting), "takes", "take")
        names = join_names(waiting)
        yield f"{names} {waits} for {schedulers[name].name} and {takes} none of the freed room"
