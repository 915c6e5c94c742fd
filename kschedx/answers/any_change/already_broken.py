"""Says what becomes of the workloads that were broken before a script, if it touches or helps them.

In an incident, people ask `kschedx try` about their own idea, such as deleting a Pending pod. "OK"
only says that the idea does no harm. This module adds whether it helps. A workload counts as broken
if it does not get all its pods in a simulation in which nobody does anything. Several
broken workloads may race for the room that a command frees, so each order of events is read.
"""

from collections.abc import Iterator

from kschedx.base.words import format_count, inflect, join_all
from kschedx.changes.deploy.simulated import SimulatedScript
from kschedx.changes.detection.result import ChangeResult
from kschedx.changes.detection.runs import as_script_run
from kschedx.changes.scenarios.pending_pod import evidence_with_autoscaler, pending_summary
from kschedx.changes.scenarios.rollout.change import is_under_way
from kschedx.changes.scenarios.rollout.deadlock import DeadlockCause
from kschedx.changes.scenarios.rollout.description import describe
from kschedx.changes.scenarios.summary import Summary
from kschedx.changes.verdicts.risk import Verdict
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.startup.start_obstacles import StartObstacle
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.ownership import Owner, is_custom_workload
from kschedx.output.reports.what_if import BrokenWorkload
from kschedx.replay.simulate.change import Apply, Change, Settle
from kschedx.replay.simulate.effect_reader import active_pods_of
from kschedx.replay.simulate.initial_state import InitialState
from kschedx.replay.simulate.orders import Choices
from kschedx.replay.simulate.rollout import Rollout, SimulatedRollout
from kschedx.replay.simulate.run import Result, run
from kschedx.replay.simulate.world import World


def broken_workloads(result: ChangeResult, script: SimulatedScript) -> tuple[BrokenWorkload, ...]:
    """Return the broken workloads that the script touches or helps, those that stay stuck first.

    A workload is left out if a risk says that it gets stuck, or if its fate is not known.
    """
    world = script.world
    written = (
        Owner.of(write.before.typed_object) for write in script.writes if write.before.typed_object
    )
    touched = {*(effect.owner for effect in result.effects), *world.watched, *written}
    touched -= {*result.rolled_out_later}
    troubled = [
        workload
        for owner in sorted(touched & world.store.workloads.keys() - {*script.unfinished_workloads})
        if (workload := _if_troubled(owner, world.initial))
    ]
    assessment = result.assessment
    is_unknown = world.not_checked or any(doubt.is_about_outcome for doubt in assessment.doubts)
    if not troubled or is_unknown or not world.settled:
        return ()
    left_alone = _left_alone(troubled, script)
    orders = _orders_of_events(result, script)
    broken = []
    for owner in map(Owner.of, troubled):
        # Left alone, a refused Job tries no new pod, so only the script shows what else it lacks.
        had_no_pod = not active_pods_of(owner, world.initial.store)
        cannot_start = had_no_pod and _start_obstacle(owner, world) is not None
        if not (cannot_start or _lacks_pods(owner, left_alone, script)):
            continue
        name = ObjectName(*owner)
        ends = [other.result for other in orders if owner in other.world.store.workloads]
        stuck_ends = [end for end in ends if _lacks_pods(owner, end, script)]
        if stuck_ends:
            if not _rests_only_in_simulation(owner, stuck_ends[0].world):
                reason = _why_stuck(owner, stuck_ends[0], script)
                varies = len(stuck_ends) < len(ends)
                broken.append(
                    BrokenWorkload(name, recovers=False, reason=reason, depends_on_timing=varies)
                )
        elif _is_sure_to_recover(owner, result) and (how := _describe_recovery(owner, world)):
            broken.append(BrokenWorkload(name, recovers=True, reason=how))
    return tuple(sorted(broken, key=lambda workload: workload.recovers))


def _orders_of_events(result: ChangeResult, script: SimulatedScript) -> list[SimulatedScript]:
    """Return `script`, and the other simulations of it that have come to rest."""
    others = [run for run in map(as_script_run, result.runs) if run and run is not script]
    # A large cluster may get only one run. But broken workloads often wait for the same room.
    if not (others or result.order_search.complete) and result.options.event_order == "both":
        others = [script.scenario.simulate(Choices(takes_last_option=True))]
    return [script, *(run for run in others if run.world.settled)]


def _rests_only_in_simulation(owner: Owner, world: World) -> bool:
    """Return whether a custom workload has got its pods, and its next step was not simulated.

    The controller of an Argo Rollout, for example, only goes on for a workload that is watched.
    """
    if owner in world.watched or not is_custom_workload(owner.kind):
        return False
    before = active_pods_of(owner, world.initial.store)
    after = active_pods_of(owner, world.store)
    return not all(live.node for live in before) and all(live.node for live in after)


def _if_troubled(owner: Owner, initial: InitialState) -> Workload | None:
    """Return the workload if it lacks Ready pods or is in a rollout at the start; else None."""
    workload = initial.store.workloads.get(owner)
    if workload is None or initial.store.parent_of(owner):
        return None
    pods = active_pods_of(owner, initial.store)
    if workload.one_per_node:  # no change of a DaemonSet repairs its pod on a node that is down
        pods = [live for live in pods if live.node not in initial.dead_nodes]
    lacks_pods = len(pods) < workload.desired_pods or not all(live.ready for live in pods)
    is_rolling_out = isinstance(workload, Rollable) and is_under_way(workload, initial.snapshot)
    return workload if lacks_pods or is_rolling_out else None


def _left_alone(workloads: list[Workload], script: SimulatedScript) -> Result:
    """Simulate the cluster without the script, while the controllers of `workloads` keep trying."""
    scenario = script.scenario
    watched = frozenset(map(Owner.of, workloads))
    change = Change(
        (Apply(tuple(workloads)), Settle()), watched=watched, conditions=scenario.conditions
    )
    return run(scenario.control_plane, scenario.snapshot, change)


def _as_rollout(owner: Owner, ended: Result, script: SimulatedScript) -> SimulatedRollout | None:
    """Return a simulation as the rollout of a workload; None if its kind has no rollouts."""
    workload = ended.world.store.workloads[owner]
    if not isinstance(workload, Rollable):
        return None
    plan = Rollout(script.scenario.control_plane, script.scenario.snapshot, (workload,))
    return SimulatedRollout(plan, ended)


def _start_obstacle(owner: Owner, world: World) -> StartObstacle | None:
    """Return what keeps a pod of the workload from starting on its node; None if nothing does."""
    obstacles = (world.cannot_start.get(live.uid) for live in active_pods_of(owner, world.store))
    return next(filter(None, obstacles), None)


def _lacks_pods(owner: Owner, ended: Result, script: SimulatedScript) -> bool:
    if rollout := _as_rollout(owner, ended, script):
        return not rollout.succeeds
    if _start_obstacle(owner, ended.world):
        return True
    pods = active_pods_of(owner, ended.world.store)
    return owner in ended.world.blocked.reasons or not all(live.node for live in pods)


def _why_stuck(owner: Owner, ended: Result, script: SimulatedScript) -> str:
    """Return a clause on the cause, for a workload that `_lacks_pods` after a simulation."""
    world = ended.world
    if rollout := _as_rollout(owner, ended, script):
        summary = DeadlockCause(rollout, describe(rollout), blocking_new_pod=None).summary()
        pod = rollout.stuck_pod
    else:
        pod = next((live for live in active_pods_of(owner, world.store) if not live.node), None)
        if pod is not None:
            summary = pending_summary(evidence_with_autoscaler(world, pod), f"pod {pod.pod.name}")
        elif obstacle := _start_obstacle(owner, world):
            summary = Summary(obstacle.clause, symptom=f"its pod {obstacle.verb_phrase}")
        else:
            refusal = world.blocked.reasons[owner]
            summary = Summary(refusal.message, symptom="its new pod is refused")
    is_new_and_pending = pod is not None and not (pod.node or world.initial.has_pod(pod))
    return f"its new pod stays Pending: {summary.cause}" if is_new_and_pending else summary.reason


def _is_sure_to_recover(owner: Owner, result: ChangeResult) -> bool:
    """Return whether a workload that gets its pods in the simulation does so in reality too."""
    world = result.world
    # Whether a pod that has failed does better after a restart depends on the application.
    stored = world.initial.store.workloads[owner]
    has_same_template = stored.templates == world.store.workloads[owner].templates
    unready = world.initial.unready_pods
    supplied = unready.pods_unblocked_in(world.snapshot)
    has_unknown_fault = any(live not in supplied for live in unready.failing_pods_of(owner))
    may_fail_again = has_same_template and has_unknown_fault
    return not may_fail_again and result.assessment.verdict is not Verdict.NOT_CHECKED


def _describe_recovery(owner: Owner, world: World) -> str:
    """Return what happens to the pods of a workload that recovers; empty if it has none left."""
    has_pods = bool(active_pods_of(owner, world.store))
    return join_all(list(_changes_of_pods(owner, world))) if has_pods else ""


def _changes_of_pods(owner: Owner, world: World) -> Iterator[str]:
    """Yield a clause each on the pods that stay, start, get a node, are removed, and are new."""
    before = active_pods_of(owner, world.initial.store)
    after = active_pods_of(owner, world.store)
    remaining = {live.key for live in after if world.initial.has_pod(live)}
    if kept := sum(live.ready and live.key in remaining for live in before):
        yield inflect(kept, "1 pod keeps running", f"{kept} pods keep running")
    waiting = [live.key for live in before if live.node and not live.ready]
    if started := len(remaining.intersection(waiting)):
        yield inflect(started, "the waiting pod starts", f"{started} waiting pods start")
    pending = [live.key for live in before if not live.node]
    if placed := len(remaining.intersection(pending)):
        yield inflect(placed, "the Pending pod gets a node", f"{placed} Pending pods get a node")
    if removed := len(pending) - placed:
        yield inflect(removed, "the Pending pod is removed", f"{removed} Pending pods are removed")
    if new := len(after) - len(remaining):
        yield f"{format_count(new, 'new pod')} {inflect(new, 'starts', 'start')}"
