"""Detects the rollouts, drains and waiting commands that never end.

These risks give the verdict "Stuck". For example, a rollout deadlocks because its new pod fits no
node, or a PodDisruptionBudget refuses an eviction forever. The simulation has found the causes
already, and this module turns them into risks.
"""

from collections.abc import Iterator

from kschedx.base.record import replace
from kschedx.changes.detection.result import ChangeResult
from kschedx.changes.scenarios.drain.kubectl import NEEDED_OPTION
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
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.ownership import Owner


def detect(change: ChangeResult) -> Iterator[Risk]:
    """Yield the drain and the rollouts that get stuck in the simulation."""
    for risk in (*_stuck_drain(change), *_stuck_rollouts(change)):
        yield unless_helped(risk, change)


def detect_waits(change: ChangeResult) -> Iterator[Risk]:
    """Yield the commands of a script that never end."""
    for risk in _stuck_commands(change):
        yield unless_helped(risk, change)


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


def risk_of_stopped_pods(topic: RiskTopic, origin: RiskOrigin) -> Risk:
    """Return the risk that the new pods of a written object never run."""
    return Risk.of(RiskCode.STUCK, topic, origin)


def as_seen_in_runs(risk: Risk, change: ChangeResult) -> Risk:
    """Return a risk of new pods without its origin, if the runs show that they wait.

    Its fixes are then found as for a rollout, by simulating the whole change again with each.
    """
    if not any(pods.is_unfinished and pods.name == risk.workload for pods in change.new_pods):
        return risk
    return replace(risk, origin=None, subject=None, has_origin_text=False)


def unless_helped(risk: Risk, change: ChangeResult) -> Risk:
    """Return the risk as uncertain, if a command whose effect is not simulated may remove it."""
    # All commands share one run, so the first one speaks for the script.
    if not (change.commands and change.commands[0].simulated_script.may_be_unblocked):
        return risk
    clause = f"unless another command helps, {risk.clause}"
    return replace(
        risk, clause=clause, is_certain=False, outcome_override=ChangeOutcome.NOT_CHECKED
    )
