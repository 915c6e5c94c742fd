"""Answers "would a rollback help?" for a rollout that gets stuck, by simulating the rollback."""

from kschedx.base.record import replace
from kschedx.base.words import as_sentence
from kschedx.changes.scenarios.rollout.change import is_under_way, only_restarts
from kschedx.changes.scenarios.rollout.description import describe
from kschedx.changes.scenarios.rollout.report import Undo
from kschedx.model.api.meta import with_facts
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.cluster.clock import format_duration
from kschedx.model.cluster.wording.names import relative_name
from kschedx.model.cluster.workloads.revisions import previous_revision, revision_number
from kschedx.model.cluster.workloads.rollbacks import rolled_back_to
from kschedx.replay.simulate.change import DeletePods, Settle
from kschedx.replay.simulate.rollout import SimulatedRollout


def simulate_undo(run: SimulatedRollout, old: Rollable) -> Undo | None:
    """Simulate a rollback to the template of `old` after the rollout got stuck in `run`.

    `old` is the workload as the cluster has it. If it is in a rollout itself, the rollback
    returns to the revision before that. Returns None if the template did not change or the
    result is unknown.

    With podManagementPolicy OrderedReady, a rollback usually does not help. The StatefulSet
    waits for the stuck pod before it looks at revisions (kubernetes#67250).
    """
    if (seconds := run.controller.abort_after_seconds) is not None:
        return _simulate_abort(run, seconds)
    rollout = run.rollout
    pods_at_start = run.world.initial.store.pods_of_workload(run.owner)
    # Only an operator's workload has `direct_pod_owners`.
    if old.direct_pod_owners and not all(live.node for live in pods_at_start):
        return None  # its operator may be in a rollout, and the spec before that is unknown

    target = ""
    if is_under_way(old, rollout.snapshot) and not old.unfinished_update_text:
        previous = previous_revision(old, rollout.snapshot)
        if previous is None or not old.with_templates_in(previous).template.spec.containers:
            return None
        number = revision_number(previous)
        target = f"revision {number}" if number else "the previous revision"
        old = rolled_back_to(old, previous, rollout.snapshot)

    latest = rollout.versions[-1]
    if latest.templates == old.templates:
        return None
    restored = latest.with_templates_of(old)
    if restored.templates != old.templates:
        return None  # the old templates cannot be put back into this version
    # The facts of a workload describe some fields of its template, so they are restored too.
    versions = (*rollout.versions, with_facts(restored, old.metadata.facts))
    rolled_back = replace(rollout, versions=versions).simulate(run.choices.repeat())

    is_restart = not target and only_restarts(old, latest)
    action = "undoing the restart" if is_restart else "restoring the old template"
    if rolled_back.succeeds:
        return Undo(helps=True, message=f"{action} lets it complete again", target_revision=target)
    return _explain_failed_undo(run, rolled_back, old, action, target)


def _explain_failed_undo(
    run: SimulatedRollout, rolled_back: SimulatedRollout, old: Rollable, action: str, target: str
) -> Undo | None:
    """Explain why the rollback to `old` gets stuck too; None if that is not certain.

    `action` names the rollback in the message, and `target` is the value of `Undo.target_revision`.
    """
    # With an unfinished update, `old` is not the stable version to which users would return.
    if rolled_back.world.not_checked or old.unfinished_update_text:
        return None
    reason = describe(rolled_back).reason
    # After the rollback, the "old" pods are those of the revision that got stuck.
    not_ready = rolled_back.unavailable_pods
    keeps_stuck_pod = bool(not_ready) and not_ready[0] in rolled_back.old_pods
    is_stuck_stateful_set = keeps_stuck_pod and old.has_ordinals
    if not is_stuck_stateful_set and run.rollout.changes_other_objects(run.result):
        return None  # a rollback of the whole change would restore those objects too

    needs_deletion = False
    if keeps_stuck_pod:
        # The controller waits for the pod instead of replacing it. See if deleting it helps.
        key = not_ready[0].key
        pods = rolled_back.result.continue_with(DeletePods((key,)), Settle()).world.store.pods
        needs_deletion = key not in pods or bool(pods[key].node)
        remedy = "be deleted by hand, or get room" if needs_deletion else "get room"
        reason = f"{relative_name(key, old.namespace)} must {remedy}"
    message = f"{action} does not help: {reason}"
    return Undo(helps=False, message=message, needs_deletion=needs_deletion, target_revision=target)


def _simulate_abort(run: SimulatedRollout, seconds: int) -> Undo:
    """Simulate the abort that the controller starts after `seconds` without progress."""
    rollout = replace(run.rollout, through_abort=True)
    aborted = rollout.simulate(run.choices.repeat())
    ready = sum(live.active and live.ready for live in aborted.old_pods)
    helps = ready >= aborted.desired_count
    result = (
        "all old pods run" if helps else f"only {ready} of {aborted.desired_count} old pods run"
    )
    message = (
        f"after {format_duration(seconds)} without progress it is aborted "
        f"(progressDeadlineAbort), and then {result}"
    )
    return Undo(helps, message, abort_sentence=as_sentence(message))
