"""The rollouts, drains and waits that do not end, and the new pods that never run."""

from collections.abc import Iterator

from kschedx.base.record import replace
from kschedx.changes.deploy.accounting import short_name
from kschedx.changes.detection.failed_starts import start_origin, start_topic
from kschedx.changes.detection.result import ChangeResult
from kschedx.changes.scenarios.drain.kubectl import NEEDED_OPTION
from kschedx.changes.scenarios.drain.report import DrainOutcome
from kschedx.changes.scenarios.missing_pods import failure_of, why_missing, why_undecided
from kschedx.changes.scenarios.rollout.report import RolloutOutcome
from kschedx.changes.verdicts.origin import RiskOrigin
from kschedx.changes.verdicts.risk import (
    DRAIN,
    ChangeOutcome,
    Risk,
    RiskCode,
    RiskTopic,
    certainty_verb,
)
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.ownership import Owner
from kschedx.model.cluster.references import ObjectName
from kschedx.replay.simulate.effect import BARE_POD


def detect(change: ChangeResult) -> Iterator[Risk]:
    """Yield what gets stuck in the simulation, and then what keeps written objects from pods."""
    risks = *_drain(change), *_rollouts(change), *_unfinished(change), *_commands(change)
    may_get_help = any(each.run.has_unknown_help for each in change.commands[:1])
    yield from map(_unless_helped, risks) if may_get_help else risks
    for name, obstacle in (*change.doubted_starts, *change.start_obstacles):
        if obstacle.is_certain:
            yield Risk.of(RiskCode.STUCK, start_topic(obstacle), start_origin(name, obstacle))
    yield from (Risk.of(RiskCode.STUCK, topic, origin) for topic, origin in change.obstacles)
    for write in change.writes:
        if write.dry_run.pod_refusal and not isinstance(write.new, Workload):  # as of a CronJob
            name = short_name(write.name)
            headline = f"the API server would refuse the pods of {name}"
            origin = RiskOrigin(name, headline, write.dry_run.pod_refusal, about="invalid")
            yield Risk.of(RiskCode.STUCK, RiskTopic.POD_REFUSED, origin)


def stuck_workload(owner: Owner) -> Risk:
    """Return the risk that a search for fixes is to remove, if no change was assessed."""
    return Risk(RiskCode.STUCK, ObjectName(*owner), "")


def _drain(change: ChangeResult) -> Iterator[Risk]:
    drain = change.drain
    if not (drain and (blocked := drain.first_blocked)) or blocked[0].why in NEEDED_OPTION:
        return
    summary = change.drain_summary
    is_certain = drain.outcome is DrainOutcome.STUCK
    clause = f"{drain.subject} {certainty_verb(is_certain=is_certain)} get stuck"
    cause = summary.cause
    if summary.is_conditional:
        clause = f"{clause} {cause}"
        cause = ""
    elif summary.place:
        clause += f" at {summary.place}"
    line = change.line_of_stuck_drain
    yield Risk(RiskCode.STUCK, blocked[1], clause, cause, is_certain, line=line, part=DRAIN)


def _rollouts(change: ChangeResult) -> Iterator[Risk]:
    for each in (each for each in change.rollouts if each.outcome.finding):
        owner = each.worst.owner
        is_certain = each.outcome is RolloutOutcome.DEADLOCK
        when = " if another pod arrives" if each.stuck.new_pod else each.run.deadlock_point
        clause = f"{each.subject} {certainty_verb(is_certain=is_certain)} deadlock{when}"
        summary = change.summaries[owner]
        risk = Risk(RiskCode.STUCK, each.name, clause, summary.reason, is_certain, part=owner)
        is_down = not each.stuck.new_pod and each.run.deadlocks_without_pods
        yield replace(risk, says_is_down=is_down, shared_cause=summary.shared_cause)


def _unfinished(change: ChangeResult) -> Iterator[Risk]:
    for owner in change.unfinished:
        if not why_undecided(change.world, owner):
            why = why_missing(change.world, owner)
            what = "not start" if owner.kind == BARE_POD else "not get its pods"
            clause = f"{owner} would {'fail' if failure_of(change.world, owner) else what}"
            yield Risk(RiskCode.STUCK, ObjectName(*owner), clause, why.reason, rows=why.rows)


def _commands(change: ChangeResult) -> Iterator[Risk]:
    for command in [each for each in change.commands if each.end.is_stuck_drain][1:]:
        clause = f"{command.end.command.name} would get stuck too"
        yield Risk(RiskCode.STUCK, None, clause, line=command.line)
    for command in change.commands:
        request = command.end.request
        line = command.line
        if wait := command.endless_wait():
            clause = f"{command.end.command.name} would get stuck"
            (name, why) = wait
            yield Risk(RiskCode.STUCK, name, clause, why.reason, rows=why.rows, line=line)
        if request.never_ends and (clause := command.interruption):
            is_certain = not request.may_interrupt
            yield Risk(RiskCode.STUCK, None, clause, request.interruption, is_certain, line=line)


def _unless_helped(risk: Risk) -> Risk:
    clause = f"unless another command helps, {risk.clause}"
    return replace(risk, clause=clause, is_certain=False, outcome=ChangeOutcome.NOT_CHECKED)
