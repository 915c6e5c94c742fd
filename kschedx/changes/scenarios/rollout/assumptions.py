"""What the simulation of a rollout assumes."""

from collections.abc import Iterator
from typing import Final

from kschedx.base.record import replace
from kschedx.base.words import inflect, join_few_names, join_names
from kschedx.changes.scenarios.rollout.change import RESTARTED, differences
from kschedx.changes.scenarios.rollout.report import RolloutOutcome
from kschedx.diagnosis.explain.evidence import evidence_without_autoscaler
from kschedx.model.api.workloads.rollable import Rollable, as_rollable
from kschedx.model.cluster.clock import format_duration, grace_period
from kschedx.model.cluster.daemon_pods import pin_to_node
from kschedx.model.cluster.ownership import Owner
from kschedx.replay.simulate.autoscaler import cluster_now
from kschedx.replay.simulate.change import waits_for_deletion
from kschedx.replay.simulate.controllers.facts import Basis
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.rollout import SimulatedRollout

NEVER_READY = "pods of the new revision never become Ready"


_LONG_GRACE_SECONDS: Final = 600
"""A longer grace period is a safety limit, such as RabbitMQ's 7 days, which pods rarely use up."""
_MAX_REPLAYED_NODES: Final = 30
"""With more nodes, the assumption on a DaemonSet's order is stated instead of tested."""


def deciding_assumptions(simulated: SimulatedRollout, outcome: RolloutOutcome) -> Iterator[str]:
    """Yield the assumptions that could change the verdict, or keep a fix from working."""
    controller = simulated.controller
    is_doubtful = controller.basis is Basis.ASSUMED or controller.outside_wait() is not None
    if outcome is not RolloutOutcome.DEADLOCK or is_doubtful:
        yield from controller.stated_assumptions()
    if not outcome.finding:
        yield from controller.update_assumptions()
    if outcome.stops and not _stops_in_any_order(simulated):
        yield from _assumption_on_order(simulated)
    if simulated.rollout.never_ready:
        yield NEVER_READY
    yield from _assumptions_on_pods(simulated)
    for name in simulated.world.batch_schedulers:
        yield from _assumptions_about(name, simulated)


def plain_assumptions(simulated: SimulatedRollout) -> Iterator[str]:
    """Yield what is assumed of the controller and of the change."""
    rollout = simulated.rollout
    stored = simulated.world.initial.store.workloads
    yield from simulated.controller.stated_assumptions()
    changes = [f"{item.namespace}/{item.name}" for item in rollout.first_changes]
    if len(set(changes)) < len(changes):
        changes = [str(Owner.of(item)) for item in rollout.first_changes]
    if changes[1:] and rollout.deletes_old_pods:  # a script has its own order
        yield f"{join_names(changes)} change at the same time, in this order"
    for item in rollout.first_changes:
        if rollout.deletes_old_pods and waits_for_deletion(item, stored.get(Owner.of(item))):
            name = f"{item.namespace}/{item.name}"
            yield (
                f"somebody deletes the pods of {name} one by one, as its strategy OnDelete requires"
            )
    yield from assumption_on_grace(simulated)
    if before := as_rollable(stored.get(rollout.owner)):
        yield from _assumptions_on_change(before, simulated.item)
    yield from simulated.controller.update_assumptions()
    yield from _assumption_on_order(simulated)


def _assumption_on_order(simulated: SimulatedRollout) -> Iterator[str]:
    """Yield what is assumed of the controller. With one node, a DaemonSet has no order."""
    has_no_order = simulated.item.one_per_node and simulated.wanted <= 1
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
    if any(live.ready for live in simulated.new):
        return False
    stuck = simulated.stuck_pod
    if stuck is None:
        return any(simulated.refusals)
    if stuck.node:
        return stuck.uid in world.cannot_start and stuck in simulated.new
    old_pods = [live for live in simulated.old if live.node]
    if len(old_pods) > _MAX_REPLAYED_NODES or not world.scheduler.serves(stuck.view):
        return False
    return not any(_fits_instead(stuck, old, simulated) for old in old_pods)


def _fits_instead(stuck: LivePod, old: LivePod, simulated: SimulatedRollout) -> bool:
    """Return whether the Pending pod of a DaemonSet would get the node of an old pod."""
    world = simulated.world
    pod = stuck.view.pod
    spec = replace(pod.spec, affinity=pin_to_node(old.node, pod.spec.affinity))
    cluster = cluster_now(world)
    if not simulated.item.needs_spare_capacity:
        cluster = cluster.without_pods([old.key])
    attempt = evidence_without_autoscaler(world.scheduler, replace(pod, spec=spec), cluster).attempt
    return bool(attempt.feasible or (attempt.preemption and attempt.preemption.candidates))


def _assumptions_on_pods(simulated: SimulatedRollout) -> Iterator[str]:
    """Yield what is assumed of pods that do not stop or are not Ready, if the outcome needs it."""
    world = simulated.world
    if simulated.succeeds:
        pods = world.initial.store.pods_of_workload(simulated.owner)
        unready = [live.key for live in pods if live.active and live.node and not live.ready]
        if unready and simulated.complete:
            verb = inflect(len(unready), "is", "are")
            yield f"its pods become Ready, although {join_few_names(unready)} {verb} not Ready now"
        if simulated.complete:
            return
    if stuck := [live.key for live in simulated.unstopped_obstacles()]:
        yield f"{join_few_names(stuck)} never {inflect(len(stuck), 'stops', 'stop')}"
    failing = world.initial.unready.failing
    left = [live.key for live in simulated.not_ready if failing.get(live.key) == live]
    if left and not simulated.doubted_pods:
        yield f"{join_few_names(left)} {inflect(len(left), 'stays', 'stay')} not Ready"


def assumption_on_grace(simulated: SimulatedRollout) -> Iterator[str]:
    """Yield the assumption on stopping pods, if a long grace period inflates the times."""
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
    if not before.restart_is_rollout and RESTARTED in differences(before, after):
        yield "a new pod template with the same requests is rolled out"
    if before.update_state and before.templates != after.templates:
        yield f"the new template replaces the update that {before.update_state}"


def _assumptions_about(name: str, simulated: SimulatedRollout) -> Iterator[str]:
    """Yield the assumptions that the simulation has made about a batch scheduler's pods."""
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
