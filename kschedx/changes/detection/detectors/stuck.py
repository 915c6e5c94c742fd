"""Detects the rollouts, drains and waiting commands that never end, and pods that never run.

These risks give the verdict "Stuck". For example, a rollout deadlocks because its new pod fits no
node, or a PodDisruptionBudget refuses an eviction forever. The simulation has found the causes
already, and this module turns them into risks.
"""

from collections.abc import Iterator

from kschedx.base.record import replace
from kschedx.changes.detection.failed_starts import describe_start_obstacle, start_topic
from kschedx.changes.detection.result import ChangeResult
from kschedx.changes.scenarios.drain.kubectl import NEEDED_OPTION
from kschedx.changes.scenarios.missing_pods import (
    why_pods_are_missing,
    why_undecided,
)
from kschedx.changes.verdicts.origin import RiskOrigin
from kschedx.changes.verdicts.risk import (
    DRAIN,
    ChangeOutcome,
    Risk,
    RiskCode,
    RiskTopic,
    certainty_verb,
)
from kschedx.changes.verdicts.risk_subject import Aspect, RiskSubject
from kschedx.model.api.node import Node
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.ownership import Owner, is_one_per_node
from kschedx.replay.simulate.effect import BARE_POD
from kschedx.replay.simulate.effect_reader import why_workload_failed


def detect(change: ChangeResult) -> Iterator[Risk]:
    """Yield what gets stuck in the simulation, and then the templates that cannot start."""
    risks = (
        *_stuck_drain(change),
        *_stuck_rollouts(change),
        *_unfinished_workloads(change),
        *_stuck_commands(change),
        *_daemons_that_cannot_start(change),
    )
    # A script may have a command whose effect is not simulated, and that could remove the cause.
    # All commands share one run, so the first one speaks for the script.
    if change.commands and change.commands[0].simulated_script.may_be_unblocked:
        yield from map(_unless_helped, risks)
    else:
        yield from risks

    for name, obstacle in (*change.doubted_starts, *change.start_obstacles):
        if obstacle.is_certain:  # an uncertain one is a doubt, and no risk
            yield Risk.of(
                RiskCode.STUCK, start_topic(obstacle), describe_start_obstacle(name, obstacle)
            )


def stuck_workload_risk(owner: Owner) -> Risk:
    """Return a risk without text that says only that the workload is stuck.

    A search for fixes takes it as the risk to remove, if it has no assessed change that has one.
    """
    return Risk(RiskCode.STUCK, ObjectName(*owner), "")


def _stuck_drain(change: ChangeResult) -> Iterator[Risk]:
    """Yield a risk if the drain stops at a pod that it cannot evict."""
    drain = change.drain
    if not drain or not (first_blocked := drain.first_blocked):
        return
    blocked_pod, workload = first_blocked
    if blocked_pod.block_reason in NEEDED_OPTION:
        return  # kubectl asks for an option such as --force, which the detector `refused` reports
    summary = change.drain_summary
    is_certain = drain.outcome is ChangeOutcome.STUCK
    clause = f"{drain.change_text} {certainty_verb(is_certain=is_certain)} get stuck"
    cause = summary.cause
    if summary.is_conditional:  # the cause begins with "if", and so continues the clause
        clause = f"{clause} {cause}"
        cause = ""
    elif summary.stuck_workload:
        clause += f" at {summary.stuck_workload}"
    line = change.line_of_stuck_drain
    yield Risk(
        RiskCode.STUCK, workload, clause, cause, is_certain, script_line=line, change_part=DRAIN
    )


def _stuck_rollouts(change: ChangeResult) -> Iterator[Risk]:
    """Yield a risk for each rollout that deadlocks, or may deadlock."""
    for rollout in change.rollouts:
        # `is_problem` means a certain or a possible deadlock.
        if not rollout.outcome.is_problem:
            continue
        owner = rollout.worst_run.owner
        is_certain = rollout.outcome is ChangeOutcome.STUCK
        when = rollout.run_report.deadlock_suffix
        if rollout.blocking_new_pod:
            when = ", but only if a pod that does not exist yet arrives at the wrong moment"
        clause = f"{rollout.change_text} {certainty_verb(is_certain=is_certain)} deadlock{when}"
        summary = change.summaries[owner]
        risk = Risk(
            RiskCode.STUCK, rollout.name, clause, summary.reason, is_certain, change_part=owner
        )
        is_down = not rollout.blocking_new_pod and rollout.run_report.deadlocks_without_pods
        yield replace(risk, says_is_down=is_down, shared_cause=summary.shared_cause)


def _unfinished_workloads(change: ChangeResult) -> Iterator[Risk]:
    """Yield a risk for each written Job or bare pod that is known to fail, or not to start."""
    for owner in change.unfinished_workloads:
        if why_undecided(change.world, owner):
            continue
        why = why_pods_are_missing(change.world, owner)
        if why_workload_failed(change.world, owner):
            clause = f"{owner} would fail"
        elif owner.kind == BARE_POD:
            clause = f"{owner} would not start"
        else:
            clause = f"{owner} would not get its pods"
        yield Risk(RiskCode.STUCK, ObjectName(*owner), clause, why.reason, rows=why.rows)


def _daemons_that_cannot_start(change: ChangeResult) -> Iterator[Risk]:
    """Yield a risk for each DaemonSet that gains a node, where its pod lacks a ConfigMap or Secret.

    That happens if a node loses a taint or gets a label. No Ready pod is lost, and nothing rolls
    out, so no other risk shows it.
    """
    world = change.world
    if not world.cannot_start:
        return
    initial = world.initial
    rolled_out = {rollout.worst_run.owner for rollout in change.rollouts}
    for live in world.store.pods.unready_or_terminating():
        obstacle = world.cannot_start.get(live.uid)
        owner = world.store.workload_of(live)
        if not (obstacle and obstacle.missing_object and owner and is_one_per_node(live.pod)):
            continue
        old_node = initial.snapshot.get(Node, live.node)
        is_node_changed = old_node not in (None, world.snapshot.get(Node, live.node))
        had_pod = any(old.node == live.node for old in initial.store.pods_of_workload(owner))
        if is_node_changed and not had_pod and owner not in rolled_out:
            clause = f"the new pod of {owner} on {live.node} would not start"
            yield Risk(RiskCode.STUCK, ObjectName(*owner), clause, obstacle.clause)


def _stuck_commands(change: ChangeResult) -> Iterator[Risk]:
    """Yield a risk for each command of a script that never ends, such as a wait for a pod."""
    stuck_drains = [command for command in change.commands if command.end.is_stuck_drain]
    for command in stuck_drains[1:]:  # `_stuck_drain` reports the first one, with its cause
        clause = f"{command.end.command.name} would get stuck too"
        subject = RiskSubject.of(Aspect.COMMAND, command.end.command.name)
        yield Risk(RiskCode.STUCK, None, clause, script_line=command.line, subject=subject)
    for command in change.commands:
        request = command.end.request
        line = command.line
        if wait := command.endless_wait():
            is_certain = not change.succeeds_in_another_order(command)
            verb = certainty_verb(is_certain=is_certain)
            clause = f"{command.end.command.name} {verb} get stuck"
            workload, why = wait
            awaited = command.end.awaited_in_vain
            assert awaited is not None
            subject = RiskSubject.of(Aspect.ENDLESS_WAIT, ObjectName.of(awaited), is_certain)
            yield Risk(
                RiskCode.STUCK,
                workload,
                clause,
                why.reason,
                is_certain,
                rows=why.rows,
                script_line=line,
                subject=subject,
            )
        # A read-only command such as `kubectl get --watch` keeps later commands from running.
        if request.never_ends and (clause := command.interruption_clause):
            is_certain = not request.is_interruption_uncertain
            subject = RiskSubject.of(
                Aspect.INTERRUPTION, command.end.command.name, line, is_certain
            )
            cause = request.interruption_reason
            yield Risk(
                RiskCode.STUCK, None, clause, cause, is_certain, script_line=line, subject=subject
            )


def risk_of_later_obstacle(topic: RiskTopic, origin: RiskOrigin) -> Risk:
    """Return the risk that new pods stay stuck even when their first obstacle is gone."""
    return Risk.of(RiskCode.STUCK, topic, origin)


def risk_of_deploy_order(topic: RiskTopic, origin: RiskOrigin) -> Risk:
    """Return the risk that a deploy stops because of the order of its hooks or sync waves."""
    return Risk.of(RiskCode.STUCK, topic, origin)


def _unless_helped(risk: Risk) -> Risk:
    """Return the risk as one that a command whose effect is not simulated may remove."""
    clause = f"unless another command helps, {risk.clause}"
    return replace(
        risk, clause=clause, is_certain=False, outcome_override=ChangeOutcome.NOT_CHECKED
    )
