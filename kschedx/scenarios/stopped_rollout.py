"""Rollouts that are blocked by their own update strategy, and fixes that unblock them.

A Deployment may keep old pods until a new one is Ready. A StatefulSet may keep a Pending pod of an
older revision.
"""

from __future__ import annotations

from kschedx.api.pod import Pod
from kschedx.api.policy import ResourceQuota
from kschedx.api.record import replace
from kschedx.api.words import best_names, join_names
from kschedx.api.work import Allowance, SearchKind, stop_if_out_of_work
from kschedx.api.workloads.deployment import Deployment
from kschedx.api.workloads.workload import REVISION_LABEL, Rollable
from kschedx.cluster.node_kinds import is_autopilot
from kschedx.cluster.ownership import Owner, ordinal, pods_of, rollable_owner
from kschedx.cluster.references import ObjectName
from kschedx.cluster.views import ClusterView
from kschedx.explain.forecasts.what_if import Outdated
from kschedx.fixes.advice import advise
from kschedx.fixes.edits.corrections import UndoRollout
from kschedx.fixes.edits.deletions import RecreatePods
from kschedx.fixes.edits.edit import Edits
from kschedx.fixes.edits.workloads import (
    ChangeStrategy,
    LowerPartition,
    ReduceReplicas,
    SetStrategy,
)
from kschedx.fixes.fix import Effect, Fix, Fixes, steps
from kschedx.fixes.order import ROLLBACK_PLACE
from kschedx.fixes.prices import Dip
from kschedx.scenarios.rollout.description import describe, displaced_pods, outcome_of
from kschedx.scenarios.rollout.fixes import (
    RolloutFixes,
    leaner_strategies,
    rollout_fixes,
    strategies_without_surge,
)
from kschedx.scenarios.rollout.report import RolloutOutcome, RolloutRun
from kschedx.scenarios.rollout.stuck_rollout import StuckRollout
from kschedx.simulate.control_plane import ControlPlane
from kschedx.simulate.controllers.kinds import controller_of, why_not_simulated
from kschedx.simulate.orders import Choices
from kschedx.simulate.rollout import Rollout
from kschedx.simulate.world import World
from kschedx.snapshot.snapshot import Snapshot, key_of


class CertainEnd:
    """Watches a rollout for the moment from which it can only complete, and moves no other pod.

    That moment has come if nothing else happens in the cluster, no pod waits for the room that the
    rollout frees, and the controller is sure of its own pods.
    """

    def __init__(self, owner: Owner) -> None:
        self._owner = owner
        self._steps = 0
        self.reached = False

    def check(self, world: World) -> bool:
        """Return whether that moment has come. Call it whenever the controllers are idle."""
        stop_if_out_of_work()
        self._steps += 1
        # The proof looks at every node, so it is tried at ever longer intervals.
        if self._steps.bit_count() == 1 and self._is_undisturbed(world):
            self.reached = controller_of(world, self._owner).is_sure_to_complete()
        return self.reached

    def _is_undisturbed(self, world: World) -> bool:
        """Return whether only this workload has anything planned, and no pod waits."""
        owned = world.store.owned.get(self._owner, ())
        quotas = world.snapshot.all(ResourceQuota).values()
        return (
            not world.not_checked
            and not world.cluster.waiting
            and all(each == self._owner or each in owned for each in world.event_queue.subjects)
            and not any(quota.namespace == self._owner.namespace for quota in quotas)
        )


def rolls_out(  # noqa: PLR0913
    edits: Edits,
    pod: Pod,
    workload: Rollable,
    cluster: ClusterView,
    control_plane: ControlPlane,
    *,
    completely: bool = False,
) -> bool | None:
    """Return whether applying `edits` to the workload gives a rollout that replaces the pod.

    The edits change the pod template, so the rollout is simulated until its end is certain.
    The result is False if the rollout leaves more pods pending than before, or does so if one race
    ends the other way. It is None if the rollout is too long or cannot be simulated.
    """
    if workload.paused:
        return False
    if why_not_simulated(workload):
        return None
    changed = workload
    for edit in edits:
        _, cluster = edit.apply(pod, cluster)
        changed = edit.apply_to_workload(changed)
    snapshot = cluster.snapshot
    if not workload.replaces_waiting_pods and pod.key in snapshot.all(Pod):
        snapshot = snapshot.without_object(Pod, pod.key)
    control_plane = control_plane.without_ties
    waiting_before = sum(not cluster.runs(other) for other in pods_of(cluster.snapshot, workload))

    def helps(choices: Choices) -> bool:
        end = CertainEnd(Owner.of(changed))
        rollout = Rollout(control_plane, snapshot, [changed], until=end.check)
        simulated = rollout.simulate(choices)
        if not simulated.world.settled:
            return False
        if not end.reached and any(live.key == pod.key for live in simulated.old):
            return False
        if end.reached or outcome_of(simulated) is not RolloutOutcome.DEADLOCK:
            # Autopilot adds nodes for displaced pods, which the simulation cannot model.
            autopilot = any(is_autopilot(node.node) for node in cluster.nodes.values())
            return autopilot or not displaced_pods(simulated)
        waiting = [live.key for live in simulated.not_ready]
        return not completely and pod.key not in waiting and len(waiting) < waiting_before

    first = Choices()
    with Allowance(SearchKind.ROLLOUT_OF_FIX):
        return helps(first) and all(map(helps, first.with_other_winners()))
    return None


def simulate_recreation(
    pod: Pod, snapshot: Snapshot, control_plane: ControlPlane
) -> Outdated | None:
    """Simulate deleting an outdated StatefulSet pod, so that it is recreated.

    A pod is outdated if it has an old revision. Return the result only if the deletion helps.
    Return None if the pod is not outdated, if the StatefulSet would replace it anyway, or if the
    new pod cannot be scheduled either.
    """
    revision = pod.labels.get(REVISION_LABEL, "")
    item = _stateful_set_of(pod, snapshot)
    current = item.newest_revision if item is not None else ""
    if item is None or not revision or not current or revision == current:
        return None
    key, index, partition = pod.key, _index_of(pod, item), item.partition
    held = index is not None and index < partition
    if index is not None and held:
        item = LowerPartition(key_of(item), index).apply_to_workload(item)
    rollout = Rollout(control_plane, snapshot, [item])
    if not held and outcome_of(rollout.simulate()) is not RolloutOutcome.DEADLOCK:
        return None
    run = describe(replace(rollout, snapshot=snapshot.without_object(Pod, key)).simulate())
    nodes = _bound_nodes(run, key)
    if not nodes:
        return None
    completes = run.outcome is RolloutOutcome.COMPLETES
    return Outdated(
        ObjectName.of(item), revision, current, nodes, completes, partition if held else 0
    )


def _stateful_set_of(pod: Pod, snapshot: Snapshot) -> Rollable | None:
    """Return the pod's StatefulSet, which may be OpenKruise's."""
    item = rollable_owner(pod, snapshot)
    return item if item and item.numbers_pods_in_sequence else None


def _index_of(pod: Pod, item: Rollable) -> int | None:
    """Return the pod's ordinal minus the StatefulSet's first ordinal.

    This is the number that is compared with `partition` in a rolling update. Return None if the pod
    has no ordinal.
    """
    number = ordinal(pod)
    return None if number is None else number - item.first_ordinal


def recreation_fix(outdated_pod: Outdated, pod: Pod, cluster: ClusterView) -> Fix:
    """Return the fix that deletes the pod, so that it is recreated from the current template."""
    then = ", and the rollout completes" if outdated_pod.rollout_completes else ""
    result = (
        f"StatefulSet {outdated_pod.workload.name} recreates it with revision "
        f"{outdated_pod.current_revision}, which fits {join_names(outdated_pod.nodes, 'or')}{then}"
    )
    edits: Edits = (RecreatePods((pod.key,)),)
    name = f"{outdated_pod.workload.namespace}/{outdated_pod.workload.name}"
    item = _stateful_set_of(pod, cluster.snapshot)
    index = _index_of(pod, item) if item is not None else None
    if outdated_pod.partition and index is not None:
        edits = (LowerPartition(name, index), *edits)
    effects = (f"It then fits {best_names(outdated_pod.nodes)}{then}.",)
    return Fix(edits, result, outdated_pod.nodes, steps=steps(edits, pod, cluster), effects=effects)


def _stuck_rollout(pod: Pod, snapshot: Snapshot, plane: ControlPlane) -> StuckRollout | None:
    if (item := rollable_owner(pod, snapshot)) is None:
        return None
    stuck = StuckRollout(Rollout(plane, snapshot, [item]).simulate())
    return stuck if stuck.run.outcome is RolloutOutcome.DEADLOCK else None


def strategy_fix(pod: Pod, cluster: ClusterView, control_plane: ControlPlane) -> Fix | None:
    """Return a fix that unblocks the pod's stuck rollout by changing its update strategy.

    The new strategy must let the pod be scheduled. If several strategies do, choose the one that
    updates the most pods. Return None if none does, or if the rollout is not stuck.
    """
    if (stuck := _stuck_rollout(pod, cluster.snapshot, control_plane)) is None:
        return None
    best: tuple[SetStrategy | ChangeStrategy, RolloutRun, tuple[str, ...]] | None = None
    for edit in leaner_strategies(stuck.item):
        run = stuck.replay((edit,)).run
        nodes = _bound_nodes(run, pod.key)
        if not nodes and run.strategy_step is not None and run.outcome is RolloutOutcome.COMPLETES:
            nodes = tuple(e.node for e in run.timeline if e.event == "bound")[:1]  # its successor
        if nodes and (best is None or run.updated > best[1].updated):
            best = edit, run, nodes
        if run.outcome is RolloutOutcome.COMPLETES:
            break
    if best is None:
        return None
    edit, run, nodes = best
    complete = run.outcome is RolloutOutcome.COMPLETES
    then = f"{run.updated} of {run.wanted} new pods get ready"
    result = f"fits {join_names(nodes, 'or')}, and {'the rollout completes' if complete else then}"
    instructions = steps((edit,), pod, cluster)
    effect = Effect("it then completes") if complete else f"The pod then fits, but only {then}."
    assumed = join_names(list(stuck.worst.controller.update_assumptions()))
    fix = Fix((edit,), result, nodes, complete=complete, steps=instructions, effects=(effect,))
    return replace(fix, prices=(f"This assumes that {assumed}.",)) if assumed else fix


def rollback_fix(
    undo: UndoRollout, pod: Pod, item: Rollable, cluster: ClusterView, control_plane: ControlPlane
) -> Fix | None:
    """Return the rollback as a fix, if it completes. A pod that nothing replaces is deleted."""
    if undo.template == item.template or not undo.template.spec.containers:
        return None  # the revisions differ only in fields that are not simulated
    is_left = not item.replaces_waiting_pods and pod.key in cluster.snapshot.all(Pod)
    edits: Edits = (undo, RecreatePods((pod.key,))) if is_left else (undo,)
    if not rolls_out(edits, pod, item, cluster, control_plane, completely=True):
        return None
    effects = (Effect("the rollback then completes"),)
    return Fix(edits, "the rollback completes", steps=steps(edits, pod, cluster), effects=effects)


def with_rollback(fixes: RolloutFixes, stuck: StuckRollout) -> RolloutFixes:
    """Add the rollback of a rollout under way, after the other fixes that were simulated."""
    rollout, live = stuck.worst.rollout, stuck.worst.stuck_pod
    undo = UndoRollout.of(stuck.item, rollout.snapshot)
    pod = live.pod if live is not None and live.key in rollout.snapshot.all(Pod) else stuck.pod
    fix = undo and rollback_fix(undo, pod, stuck.item, stuck.cluster, rollout.control_plane)
    if not fix:
        return fixes
    fix = advise(Fixes((fix,)), pod, stuck.cluster).items[0]
    at = min(sum(candidate.replayed for candidate in fixes.items), ROLLBACK_PLACE)
    runs = fixes.runs if len(fixes.runs) == len(fixes.items) else (*fixes.runs, stuck.run)
    runs = (*runs[:at], stuck.replay(fix.edits).run, *runs[at:])
    return replace(fixes, items=(*fixes.items[:at], fix, *fixes.items[at:]), runs=runs)


def replicas_fix(
    replicas: int, pod: Pod, cluster: ClusterView, control_plane: ControlPlane
) -> Fix | None:
    """Return a fix that scales a stuck Deployment down to `replicas`, to complete its rollout.

    The fix also changes the update strategy if it has to. Return None if neither is enough.
    """
    item = rollable_owner(pod, cluster.snapshot)
    if not isinstance(item, Deployment):
        return None
    stuck = StuckRollout(Rollout(control_plane, cluster.snapshot, [item]).simulate())
    scale = ReduceReplicas(item.kind, key_of(item), item.replicas, replicas)
    scaled = scale.apply_to_workload(item)
    options: list[Edits] = [
        (scale,),
        *((scale, strategy) for strategy in strategies_without_surge(scaled)),
    ]
    for edits in options:
        if stuck.replay(edits).run.outcome is not RolloutOutcome.COMPLETES:
            continue
        ready = sum(map(cluster.runs, pods_of(cluster.snapshot, item)))
        lowest = max(0, replicas - edits[-1].apply_to_workload(scaled).limits.max_unavailable)
        return Fix(
            edits,
            "the rollout completes",
            steps=steps(edits, pod, cluster),
            effects=(Effect("the rollout then removes what is old and completes"),),
            dips=(Dip(item.name, ready, lowest, not lowest and item.desired_pods > ready),)
            if lowest < ready
            else (),
        )
    return None


def fixes_for_whole_rollout(
    pod: Pod, snapshot: Snapshot, control_plane: ControlPlane
) -> Fixes | None:
    """Return fixes for the stuck rollout that the pod is part of.

    Return None if the rollout of the pod's workload is not stuck.
    """
    if (stuck := _stuck_rollout(pod, snapshot, control_plane)) is None:
        return None
    fixes = rollout_fixes(stuck)
    replays = len(fixes.items) + len(fixes.avoid) + len(fixes.failed)
    return Fixes(fixes.items, fixes.avoid, replays=replays, limit_hit=fixes.limit_hit)


def _bound_nodes(run: RolloutRun, pod: str) -> tuple[str, ...]:
    return tuple(e.node for e in run.timeline if (e.event, e.pod) == ("bound", pod))
