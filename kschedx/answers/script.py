"""The answer of `try`: what a kubectl command, or a script of them, would do."""

from collections.abc import Sequence
from functools import partial
from operator import attrgetter
from typing import Final

from kschedx.advice.problems.change_fixes import ChangeFixes
from kschedx.answers.assessed_with_use import assess_with_use
from kschedx.answers.drain import DrainPlan, drain_report, drain_with_fixes
from kschedx.answers.limited import with_work_limit
from kschedx.answers.setup import Setup, control_plane_of
from kschedx.answers.upgrade import (
    UpgradeOptions,
    describe_timing,
    rollout_report,
    rollout_with_fixes,
)
from kschedx.base.record import replace
from kschedx.base.words import join_few_names
from kschedx.changes.deploy.commands import Command, DrainNodes, UnreadLine, WaitFor
from kschedx.changes.deploy.errors import in_line
from kschedx.changes.deploy.kubectl.reader import Script
from kschedx.changes.deploy.simulated import ScriptRun, SimulatedScript
from kschedx.changes.deploy.steps import CommandEnd
from kschedx.changes.detection.assess import assess
from kschedx.changes.detection.card import answer_rows, main_summary
from kschedx.changes.detection.if_harmless import answer_outlook
from kschedx.changes.detection.raised_maximum import at_raised_maximum
from kschedx.changes.detection.result import ChangeResult
from kschedx.changes.detection.runs import as_script_run
from kschedx.changes.scenarios.rollout.analysis import ready_clause
from kschedx.changes.scenarios.summary import Summary
from kschedx.changes.verdicts.outcomes import change_outcome
from kschedx.changes.verdicts.risk import ChangeOutcome, RiskCode, Verdict
from kschedx.model.cluster.clock import format_rounded
from kschedx.model.cluster.references import ObjectName
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.output.reports.settled import OnSettled, Settled, ignore_unfinished
from kschedx.output.reports.what_if import ScriptReport, TriedCommand
from kschedx.replay.simulate.initial_state import SIMULATED_UID_PREFIX

_AT_ONCE: Final = "commands follow each other at once, except for those that wait"


@with_work_limit
def try_script(
    snapshot: Snapshot,
    script: Script,
    setup: Setup,
    options: UpgradeOptions,
    on_settled: OnSettled[ScriptReport] = ignore_unfinished,
) -> ScriptReport:
    """Simulate the commands. Raises KschedxError if one fails, and none sends a request."""
    result = assess_with_use(partial(_assess, script, setup, options), snapshot, setup)
    run = as_script_run(result.worst)
    assessment = result.assessment
    assert run is not None
    commands = run.commands
    for command in commands:
        if isinstance(command, UnreadLine):  # a script is never judged in part
            raise in_line(command.error, command.line)
    outcome = change_outcome(assessment)
    error = None
    if not any(end.changes for end in run.ends):
        for end in run.ends:
            refusal = end.refusal or next(iter(end.request.not_in_input), None)
            if refusal is not None and end.command.program == "kubectl":
                error = in_line(refusal, end.command.line)
                if not end.request.refused:
                    raise error
                break
        if outcome is ChangeOutcome.COMPLETES and not any(isinstance(c, WaitFor) for c in commands):
            outcome = ChangeOutcome.NO_EFFECT
    rollout = rollout_report(result, setup, options) if result.rollouts else None
    plan = DrainPlan(timing=options.timing, fixes=options.fixes)
    drain = drain_report(result, setup, plan) if result.drain else None
    sentences = _gains(result), answer_outlook(result), at_raised_maximum(result, run)

    report = ScriptReport(
        scheduler=setup.scheduler.name,
        version_assumed=setup.version_assumed,
        assessment=assessment,
        prediction=_prediction(result, run),
        outcome=outcome,
        cause=(main_summary(result) or Summary()).cause or assessment.reason,
        rows=answer_rows(result, *setup.doubt_rows(snapshot)),
        outlook=" ".join(filter(None, sentences)),
        effects=result.effects,
        assumptions=(describe_timing(options.timing), _AT_ONCE),
        search=result.search,
        commands=tuple(_tried(command, run.ends) for command in commands),
        undone=tuple(risk.message for risk in assessment.risks if risk.code is RiskCode.UNDONE),
        rollout=rollout,
        drain=drain,
        error=error,
    )
    if not options.fixes:
        return report
    on_settled(report, Settled.VERDICT if assessment.issues else Settled.ROWS)
    found = ChangeFixes()
    if assessment.risks or any(doubt.objects for doubt in assessment.doubts):
        from kschedx.advice.problems.script import script_fixes  # an OK needs no search

        found = script_fixes(result, run, wants_all=options.all_fixes)
    more = *found.rows, *filter(None, [found.later_obstacle])
    return replace(
        report,
        rows=answer_rows(result, *setup.doubt_rows(snapshot), *more),
        blamed=found.blamed,
        fixes=found.items,
        rejected_fixes=found.rejected,
        rollout=rollout and rollout_with_fixes(rollout, result, found, options),
        drain=drain and drain_with_fixes(drain, result, found),
    )


def _assess(
    script: Script, setup: Setup, options: UpgradeOptions, snapshot: Snapshot
) -> ChangeResult:
    plane = control_plane_of(setup, snapshot)
    return assess(ScriptRun.of(plane, snapshot, script, options.timing), options)


def _prediction(result: ChangeResult, run: SimulatedScript) -> str:
    """Return what a script without a risk does."""
    if len(result.summaries) == 1:
        return (
            result.drain.prediction
            if result.drain
            else result.rollouts[0].prediction(result.effects)
        )
    subject = "the script" if run.commands[1:] else "the command"
    if result.without_room_anyway and not result.effects:
        return f"{subject} would stop or start no pod, and make no later run worse"
    if run.deferred and not result.effects:
        return f"the pods of {join_few_names(list(map(str, run.deferred)))} would run"
    if ready := [
        event.at for event in run.world.events if event.code == "ready" and result.effects
    ]:
        return (
            f"{subject} would complete, and the last new pod is "
            f"Ready after about {format_rounded(max(ready))} {run.world.timing.assumed_start}"
        )
    if result.effects:
        return f"{subject} would complete"
    if any(end.changes for end in run.ends):
        return "no pod stops or starts, and the running pods could be replaced as before"
    first, *others = {end.command.without_effect for end in run.ends}
    if all(end.request.writes for end in run.ends):
        first = first or "it changes no field that scheduling reads"
    return f"{subject} would stop or start no pod{f', as {first}' if first and not others else ''}"


def _gains(result: ChangeResult) -> str:
    """Return sentences on who rolls out and who gets more Ready pods, unless a summary says it."""
    if result.assessment.verdict is not Verdict.OK:
        return ""
    rollouts = result.rollouts if len(result.summaries) > 1 else ()
    scaled = {each.worst.owner for each in rollouts if each.only_scales}
    rolled = {each.worst.owner for each in rollouts} - scaled
    # The effects have the lowest share of Ready pods first, so a short list keeps the worst.
    lows = [
        f"{each.workload} {ready_clause(each)}"
        for each in result.effects
        if each.owner in rolled and each.expected
    ]
    said = result.summaries if main_summary(result) else ()
    ends = [
        f"{each.workload} with {each.after.min} of {each.wanted} pods Ready"
        for each in result.effects
        if each.owner in scaled or (each.after.min > each.before and each.owner not in said)
    ]
    sentences = {"rolls out": lows, "leaves": ends}
    return " ".join(
        f"It {verb} {join_few_names(names)}." for verb, names in sentences.items() if names
    )


def _tried(command: Command, ends: Sequence[CommandEnd]) -> TriedCommand:
    parts = [_outcome_and_objects(end) for end in ends if end.whole is command]
    outcome = min((outcome for outcome, _ in parts), key=attrgetter("rank"), default=None)
    objects = dict.fromkeys(name for _, names in parts for name in names)
    return TriedCommand(command.line, command.verb, tuple(objects), outcome, command.program)


def _outcome_and_objects(end: CommandEnd) -> tuple[ChangeOutcome, list[ObjectName]]:
    command = end.command
    request = end.request
    outcome = ChangeOutcome.COMPLETES
    if end.refusal is not None:
        outcome = ChangeOutcome.REFUSED
    elif end.is_stuck:
        outcome = ChangeOutcome.STUCK
    elif request.is_undecided:
        outcome = ChangeOutcome.NOT_CHECKED
    elif command.without_effect or (command.may_change and not end.changes):
        outcome = ChangeOutcome.NO_EFFECT
    items = [write.item for write in request.changes]
    if isinstance(command, DrainNodes | WaitFor):
        items = request.found
    real = (item for item in items if not item.metadata.uid.startswith(SIMULATED_UID_PREFIX))
    return outcome, list(map(ObjectName.of, real))
