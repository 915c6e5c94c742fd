"""The advice for a rollout that the search does not find: manual steps, and the rollback."""

from collections.abc import Iterator, Sequence

from kschedx.advice.candidate import Candidate
from kschedx.advice.edits.manual import ManualStep, reading_step
from kschedx.advice.edits.rollback import UndoRollout
from kschedx.advice.kubectl import checks
from kschedx.advice.prices import price_for_own_pod
from kschedx.advice.remedies.provide_keys import use_existing_keys
from kschedx.advice.remedies.roll_back import rollback_fix
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.advice.trials.outcomes import Outcomes
from kschedx.advice.wording.fixes import wording_for
from kschedx.base.words import inflect, join_few_names
from kschedx.changes.scenarios.rollout.report import RolloutOutcome
from kschedx.changes.scenarios.rollout.stuck_rollout import StuckRollout
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.printed_commands import delete_command, kschedx, kubectl
from kschedx.replay.simulate.change import waits_for_deletion
from kschedx.replay.simulate.live_pod import LivePod


def advice_for_rollout(stuck: StuckRollout, found: Sequence[Candidate]) -> Iterator[Candidate]:
    """Yield the steps for a stuck rollout, beside the fixes that the search has `found`."""
    if not found:
        yield from map(Candidate.of_manual_step, _steps_for_stuck_pod(stuck))
    if (live := stuck.worst.stuck_pod) and (lack := stuck.worst.world.cannot_start.get(live.uid)):
        yield from map(Candidate.of_manual_step, use_existing_keys(lack.keys))


def rollback_of(stuck: StuckRollout) -> Iterator[Candidate]:
    """Yield the rollback of a rollout that is under way, as `why` offers it."""
    rollout = stuck.worst.rollout
    live = stuck.worst.stuck_pod
    undo = UndoRollout.of(stuck.item, rollout.snapshot)
    pod = live.pod if live is not None and live.key in rollout.snapshot.all(Pod) else stuck.pod
    if fix := undo and rollback_fix(
        undo, pod, stuck.item, Outcomes(rollout.control_plane, stuck.cluster)
    ):
        yield price_for_own_pod(fix, wording_for(pod, stuck.cluster))


def steps_to_go_on(rollout: StuckRollout) -> Iterator[Candidate]:
    """Yield what a person must do for a rollout that is not stuck."""
    if (wait := rollout.worst.lasting_wait) is not None:
        yield Candidate.of_manual_step(
            ManualStep(
                wait.advice, changes=False, result="the rollout goes on", remedy=RemedyKind.WAIT
            )
        )
    elif rollout.run.outcome is RolloutOutcome.COMPLETES and rollout.worst.rollout.deletes_old_pods:
        yield from map(Candidate.of_manual_step, _deletion_steps(rollout))


def _failing_pods(stuck: StuckRollout) -> list[LivePod]:
    """Return the pods of the snapshot that stop the rollout by not being Ready."""
    run = stuck.worst
    unready = run.world.initial.unready.of(run.owner)
    return run.doubted_pods or [live for live in unready if live == run.stuck_pod]


def _deletion_steps(rollout: StuckRollout) -> Iterator[ManualStep]:
    """Yield how to carry out the rollout of a workload with the strategy OnDelete."""
    run = rollout.worst
    deleted = (e.pod for e in run.events if e.code == "deleted" and e.workload == run.owner)
    first = next((live.key for live in deleted if run.world.initial.has(live)), "")
    if first and waits_for_deletion(run.item, run.world.initial.store.workloads.get(run.owner)):
        step = ManualStep(
            "Delete the old pods one at a time, each once the last new one is Ready",
            result="the rollout completes",
            remedy=RemedyKind.RECREATE_POD_OR_EMPTY_CLAIM,
        )
        yield step.after("until you have applied the change", delete_command([first]))


def _steps_for_stuck_pod(stuck: StuckRollout) -> Iterator[ManualStep]:
    """Yield advice for a rollout that no simulated change lets continue."""
    if dead := stuck.worst.on_dead_nodes:
        them = inflect(
            len(dead), "it from the cluster if it is", "them from the cluster if they are"
        )
        action = f"Repair {join_few_names(dead)}, or delete {them} gone for good"
        note = Row(Label.NOTE, "until then, a higher maxUnavailable lets it reach the other nodes")
        skips = stuck.item.one_per_node and stuck.item.has_simple_rollout
        step = ManualStep(
            action,
            (note,) if skips else (),
            result="the rollout goes on",
            remedy=RemedyKind.OPEN_NODE,
        )
        until = (
            f"until you know that {inflect(len(dead), 'its machine is', 'their machines are')} gone"
        )
        step = step.after(until, kubectl("delete", "node", *dead))
        yield step.with_check(checks.node_state(dead[0], "since when it does not report"))
    elif failing := _failing_pods(stuck):
        action = f"Find out why {failing[0].pod.name} is not Ready"
        yield reading_step(action, kschedx("why", failing[0].key))
