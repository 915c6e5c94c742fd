"""The advice for a simulated rollout that the search for edits cannot give.

Some rollouts need a person: to repair a dead node, to find out why an old pod is not Ready, or to
delete pods under the strategy OnDelete. This module returns those manual steps, and the rollback of
a rollout that is under way.
"""

from collections.abc import Iterator, Sequence

from kschedx.advice.edits.manual import ManualStep, reading_step
from kschedx.advice.edits.rollback import UndoRollout
from kschedx.advice.fix import Fix
from kschedx.advice.kubectl import checks
from kschedx.advice.remedies.provide_keys import suggest_existing_keys, suggest_new_object
from kschedx.advice.remedies.roll_back import rollback_fix
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.advice.trials.in_cluster import InCluster
from kschedx.advice.trials.outcomes import OutcomeSimulator
from kschedx.advice.wording.fixes import scope_for
from kschedx.base.words import inflect, join_few_names
from kschedx.changes.scenarios.rollout.analysis import RolloutAnalysis
from kschedx.changes.verdicts.risk import ChangeOutcome
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.wording.printed_commands import delete_command, kschedx, kubectl
from kschedx.replay.simulate.change import waits_for_deletion
from kschedx.replay.simulate.live_pod import LivePod


def advice_for_rollout(analysis: RolloutAnalysis, fixes: Sequence[Fix]) -> Iterator[Fix]:
    """Yield the manual steps for a stuck rollout. `fixes` are those that the search has found."""
    if not fixes:
        yield from map(Fix.of_manual_step, _steps_for_stuck_pod(analysis))
    stuck_pod = analysis.worst_run.stuck_pod
    obstacle = analysis.worst_run.world.cannot_start.get(stuck_pod.uid) if stuck_pod else None
    if obstacle:
        yield from map(Fix.of_manual_step, suggest_existing_keys(obstacle.key_mismatch))
        yield from map(Fix.of_manual_step, suggest_new_object(obstacle.key_mismatch))


def rollback_for_stuck_rollout(analysis: RolloutAnalysis) -> Iterator[Fix]:
    """Yield the rollback of a rollout that is under way, as `kschedx why` would offer it."""
    rollout = analysis.worst_run.rollout
    live = analysis.worst_run.stuck_pod
    undo = UndoRollout.of(analysis.first_version, rollout.snapshot)
    # The stuck pod may exist only in the simulation, and then no command can name it.
    pod = live.pod if live is not None and live.key in rollout.snapshot.all(Pod) else analysis.pod
    if not undo:
        return
    outcomes = OutcomeSimulator(rollout.control_plane, analysis.cluster)
    if fix := rollback_fix(undo, pod, analysis.first_version, outcomes):
        yield InCluster(scope_for(pod, analysis.cluster), outcomes).price_fix(fix)


def steps_to_continue_rollout(rollout: RolloutAnalysis) -> Iterator[Fix]:
    """Yield what a person must do for a rollout that is not stuck, but does not go on by itself.

    Its controller either waits for something outside the simulation, or for the old pods to be
    deleted.
    """
    if (wait := rollout.worst_run.endless_outside_wait) is not None:
        yield Fix.of_manual_step(
            ManualStep(
                wait.advice,
                makes_change=False,
                expected_result="the rollout goes on",
                remedy=RemedyKind.WAIT,
            )
        )
    elif (
        rollout.run_report.outcome is ChangeOutcome.COMPLETES
        and rollout.worst_run.rollout.deletes_old_pods
    ):
        yield from map(Fix.of_manual_step, _deletion_steps(rollout))


def _failing_pods(analysis: RolloutAnalysis) -> list[LivePod]:
    """Return the pods of the snapshot that stop the rollout by not being Ready."""
    run = analysis.worst_run
    unready = run.world.initial.unready_pods.failing_pods_of(run.owner)
    return run.pods_assumed_not_to_recover or [live for live in unready if live == run.stuck_pod]


def _deletion_steps(rollout: RolloutAnalysis) -> Iterator[ManualStep]:
    """Yield how to carry out the rollout of a workload with the strategy OnDelete."""
    run = rollout.worst_run
    deleted_pods = (
        event.pod for event in run.events if event.code == "deleted" and event.workload == run.owner
    )
    first_key = next((live.key for live in deleted_pods if run.world.initial.has_pod(live)), "")
    if first_key and waits_for_deletion(run.item, run.world.initial.store.workloads.get(run.owner)):
        step = ManualStep(
            "Delete the old pods one at a time, each once the last new one is Ready",
            expected_result="the rollout completes",
            remedy=RemedyKind.RECREATE_POD_OR_EMPTY_CLAIM,
        )
        yield step.with_command_after(
            "until you have applied the change", delete_command([first_key])
        )


def _steps_for_stuck_pod(analysis: RolloutAnalysis) -> Iterator[ManualStep]:
    """Yield advice for a rollout that no simulated change lets continue."""
    if dead_nodes := analysis.worst_run.on_dead_nodes:
        yield _step_for_dead_nodes(dead_nodes)
    elif failing_pods := _failing_pods(analysis):
        action = f"Find out why {failing_pods[0].pod.name} is not Ready"
        yield reading_step(action, kschedx("why", failing_pods[0].key))


def _step_for_dead_nodes(nodes: Sequence[str]) -> ManualStep:
    """Return the step for a rollout that waits for pods on nodes whose kubelets do not respond."""
    them = inflect(len(nodes), "it", "them")
    they_are = inflect(len(nodes), "it is", "they are")
    step = ManualStep(
        f"Repair {join_few_names(nodes)}, "
        f"or delete {them} from the cluster if {they_are} gone for good",
        expected_result="the rollout goes on",
        remedy=RemedyKind.OPEN_NODE,
    )
    machines_are = inflect(len(nodes), "its machine is", "their machines are")
    step = step.with_command_after(
        f"until you know that {machines_are} gone", kubectl("delete", "node", *nodes)
    )
    return step.with_check(checks.node_state(nodes[0], "since when it does not report"))
