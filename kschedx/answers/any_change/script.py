"""The answer of `kschedx try`: what a kubectl command, or a script of them, would do.

The commands, such as `kubectl scale` or `kubectl drain`, run in a simulated copy of the cluster.
The report says how each command ends, what happens to the workloads, and how to avoid any risk. A
rollout or a drain in the script also gets a report of its own inside it. A `CommandEnd` records how
one command, or one step of a command, has ended.
"""

from collections.abc import Collection, Sequence
from functools import partial
from operator import attrgetter
from typing import Final

from kschedx.advice.searches.change_fixes import ChangeFixes
from kschedx.answers.any_change.already_broken import broken_workloads
from kschedx.answers.any_change.assessed_with_use import assess_with_pod_metrics
from kschedx.answers.nodes.drain import DrainPlan, DrainReporter
from kschedx.answers.question.limited import with_work_limit
from kschedx.answers.question.needed_configs import describe_assumed_configs
from kschedx.answers.question.setup import Setup, control_plane_of
from kschedx.answers.rollouts.upgrade import (
    RolloutReporter,
    UpgradeOptions,
    describe_timing,
)
from kschedx.base.errors import KschedxError
from kschedx.base.record import replace
from kschedx.base.words import join_few_names
from kschedx.base.work import work_checkpoint
from kschedx.changes.deploy.commands import Command, DrainNodes, UnreadableLine, WaitFor
from kschedx.changes.deploy.errors import with_line_number
from kschedx.changes.deploy.kubectl.reader import Script
from kschedx.changes.deploy.run_script import CommandEnd
from kschedx.changes.deploy.simulated import ScriptRun, SimulatedScript
from kschedx.changes.deploy.write_manifests import WriteManifests
from kschedx.changes.detection.assess import assess
from kschedx.changes.detection.card import card_rows_with_grace_periods, main_summary
from kschedx.changes.detection.changed_objects import changed_objects
from kschedx.changes.detection.if_harmless import answer_outlook
from kschedx.changes.detection.raised_maximum import describe_raised_maximum
from kschedx.changes.detection.result import ChangeResult
from kschedx.changes.detection.runs import as_script_run
from kschedx.changes.scenarios.rollout.analysis import ready_clause
from kschedx.changes.scenarios.summary import Summary
from kschedx.changes.verdicts.assessment import Assessment
from kschedx.changes.verdicts.outcomes import change_outcome
from kschedx.changes.verdicts.risk import ChangeOutcome, RiskCode, Verdict
from kschedx.model.api.meta import DEFAULT_NAMESPACE
from kschedx.model.cluster.clock import format_rounded
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.snapshot.kinds import LINK_END_BY_NAME
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.model.snapshot.wanted_kind import WantedKind
from kschedx.output.reports.settled import OnSettled, Settled, ignore_unfinished
from kschedx.output.reports.what_if import BrokenWorkload, ScriptReport, TriedCommand
from kschedx.replay.simulate.effect import Effect, worst_first, worst_per_workload
from kschedx.replay.simulate.effect_reader import workload_of_event
from kschedx.replay.simulate.initial_state import SIMULATED_UID_PREFIX
lazy from kschedx.advice.searches.script import script_fixes
lazy from kschedx.answers.question.needed_links import with_link_ends_for

_AT_ONCE: Final = "commands follow each other at once, except for those that wait"
"""An assumption of the simulation, which every report lists."""
_NEED_POLICIES: Final = ("GRPCRoute", "HTTPRoute", "Ingress", "NetworkPolicy")


@with_work_limit
def try_script(
    snapshot: Snapshot,
    script: Script,
    setup: Setup,
    options: UpgradeOptions,
    on_settled: OnSettled[ScriptReport] = ignore_unfinished,
) -> ScriptReport:
    """Simulate the commands, and search for fixes if they have a risk.

    `on_settled` gets the report before that search, to show it early. Raises KschedxError if a line
    cannot be read, or if nothing changes because the input lacks the kind that a command names.
    """
    result = assess_with_pod_metrics(
        partial(_assess_with_links, script, setup, options), snapshot, setup
    )
    run = as_script_run(result.worst_run)
    assessment = replace(result.assessment, changes=changed_objects(result))
    assert run is not None
    commands = run.commands
    for command in commands:
        # A verdict on only a part of a script would mislead.
        if isinstance(command, UnreadableLine):
            raise with_line_number(command.error, command.line)
    outcome = change_outcome(assessment)
    error = None
    if not any(end.has_changed_cluster for end in run.command_ends):
        error = _first_refusal(run)
        # A command that waits, such as `kubectl rollout status`, completes without any change.
        waits = any(isinstance(command, WaitFor) for command in commands)
        if outcome is ChangeOutcome.COMPLETES and not (waits or result.effects):
            outcome = ChangeOutcome.NO_EFFECT
    rollout = RolloutReporter(result, setup, options) if result.rollouts else None
    drain = DrainReporter(result, setup, DrainPlan(timing=options.timing)) if result.drain else None
    broken = broken_workloads(result, run)
    sentences = (
        _describe_gains(result, {workload.workload for workload in broken}),
        # The sentence on a recovery says all that the outlook of its rollout would.
        "" if _only_recovers(result, broken) else answer_outlook(result),
        describe_raised_maximum(result, run),
    )

    prediction = _prediction(result, run)
    tried_commands = tuple(_report_command(command, run.command_ends) for command in commands)

    def build_report(fixes: ChangeFixes | None) -> ScriptReport:
        fix_rows = (*fixes.blame_rows, *filter(None, [fixes.later_obstacle_row])) if fixes else ()
        return ScriptReport(
            scheduler=setup.scheduler.name,
            version_assumed=setup.version_assumed,
            assessment=assessment,
            prediction=prediction,
            outcome=outcome,
            cause=(main_summary(result) or Summary()).cause or assessment.reason,
            rows=card_rows_with_grace_periods(result, *setup.doubt_rows(snapshot), *fix_rows),
            outlook=" ".join(filter(None, sentences)),
            effects=_effects_with_parts(result, assessment),
            assumptions=(
                describe_timing(options.timing),
                _AT_ONCE,
                *describe_assumed_configs(result, setup),
            ),
            search=result.order_search,
            commands=tried_commands,
            undone=tuple(risk.message for risk in assessment.risks if risk.code is RiskCode.UNDONE),
            already_broken=broken,
            blamed=fixes.blamed_parts if fixes else (),
            fixes=fixes.items if fixes else (),
            rejected_fixes=fixes.rejected if fixes else (),
            rollout=rollout.report(fixes) if rollout else None,
            drain=drain.report(fixes) if drain else None,
            error=error,
        )

    report = build_report(fixes=None)
    if not options.with_fixes:
        return report
    on_settled(report, Settled.VERDICT if assessment.issues else Settled.ROWS)
    return build_report(_search_fixes(result, run, wants_all=options.all_fixes))


def _search_fixes(result: ChangeResult, run: SimulatedScript, *, wants_all: bool) -> ChangeFixes:
    """Return the fixes for the script; none if it has nothing to fix."""
    assessment = result.assessment
    # A doubt is something that could not be checked. It may have a fix if it names objects.
    if not (assessment.risks or any(doubt.objects for doubt in assessment.doubts)):
        return ChangeFixes()
    return script_fixes(result, run, wants_all=wants_all)


def _first_refusal(run: SimulatedScript) -> KschedxError | None:
    """Return the error of the first kubectl command that is refused; None if there is none.

    Raises KschedxError if a command names an object of a kind that the input lacks. That is a
    mistake in the question and no refusal, because the cluster may well have the object.
    """
    for end in run.command_ends:
        if end.command.program != "kubectl":
            continue
        if end.refusal is not None:
            return with_line_number(end.refusal, end.command.line)
        if end.request.not_in_input_errors:
            raise with_line_number(end.request.not_in_input_errors[0], end.command.line)
    return None


def _assess_with_links(
    script: Script, setup: Setup, options: UpgradeOptions, snapshot: Snapshot
) -> ChangeResult:
    """Assess the script, and do so again if a live cluster has to be asked for ends of links."""
    if setup.read_link_ends and (wanted := _policies_for_manifests(script, snapshot)):
        snapshot = setup.read_link_ends(snapshot, [wanted])
    restore_work_limit = work_checkpoint()
    result = _assess(script, setup, options, snapshot)
    while setup.read_link_ends and (result.writes or result.untracked_deletions):
        with_link_ends = with_link_ends_for([result], snapshot, setup)
        if with_link_ends is snapshot:
            break
        snapshot = with_link_ends
        restore_work_limit()  # the discarded result must not use up the limit of the next
        result = _assess(script, setup, options, snapshot)
    return result


def _policies_for_manifests(script: Script, snapshot: Snapshot) -> WantedKind | None:
    """Return the NetworkPolicies that kubectl's manifests of policies and routes will need.

    Many manifests have one of these, and listing beforehand saves their second simulation.
    """
    default = snapshot.context_namespace or DEFAULT_NAMESPACE
    namespaces = {
        command.selection.namespace_of(named, default)
        for command in script.commands
        if isinstance(command, WriteManifests)
        for named in command.selection.requested_objects
        if named.kind.name.partition(".")[0] in _NEED_POLICIES
    }
    kind = LINK_END_BY_NAME["NetworkPolicy"]
    if not namespaces or not snapshot.coverage.is_unasked(kind.name):
        return None
    readable = sorted(filter(snapshot.coverage.covers, namespaces))
    unread = [name for name in readable if not snapshot.was_read(kind.type, name)]
    return WantedKind(kind, unread, is_needed_everywhere=False) if unread else None


def _assess(
    script: Script, setup: Setup, options: UpgradeOptions, snapshot: Snapshot
) -> ChangeResult:
    plane = control_plane_of(setup, snapshot)
    return assess(
        ScriptRun.of(plane, snapshot, script, options.timing),
        replace(options, lists_obstacles=True),
    )


def _effects_with_parts(result: ChangeResult, assessment: Assessment) -> tuple[Effect, ...]:
    """Return the effects of the script, and the losses that only a separate simulation shows.

    The new pods of an operator, for example, are simulated apart from the commands.
    """
    known = {effect.owner for effect in result.effects}
    of_risks = (risk.effect for risk in assessment.risks if risk.effect)
    others = [item for item in of_risks if item.has_ready_pod_drop and item.owner not in known]
    return worst_first([*result.effects, *worst_per_workload(others)]) if others else result.effects


def _prediction(result: ChangeResult, run: SimulatedScript) -> str:
    """Return the answer's opening words for the case that the script has no risk."""
    # A script with exactly one drain or one rollout is described as that drain or rollout.
    if len(result.summaries) == 1:
        if result.drain:
            return result.drain.prediction
        return result.rollouts[0].prediction(result.effects)

    subject = "the script" if len(run.commands) > 1 else "the command"
    if result.effects:
        affected = {effect.owner for effect in result.effects}
        events = (event for event in run.world.events if workload_of_event(event) in affected)
        ready_times = [event.at_seconds for event in events if event.code == "ready"]
        if not ready_times:
            return f"{subject} would complete"
        return (
            f"{subject} would complete, and the last new pod is "
            f"Ready after about {format_rounded(max(ready_times))} "
            f"{run.world.timing.start_time_caveat}"
        )

    # No workload gains or loses a pod while the script runs.
    if result.without_room_anyway:  # These CronJobs had no room before the change either.
        return f"{subject} would stop or start no pod, and make no later run worse"
    if run.deferred_writes:
        return _prediction_for_deferred(result, run, subject)
    if any(end.has_changed_cluster for end in run.command_ends):
        return "no pod stops or starts, and the running pods could be replaced as before"
    # `no_effect_reason` says why a command changes nothing, and is empty for most commands. A
    # reason is given only if it is the same for all commands.
    reason, *other_reasons = {end.command.no_effect_reason for end in run.command_ends}
    if not reason and all(end.request.writes for end in run.command_ends):
        reason = "it changes no field that scheduling reads"
    if reason and not other_reasons:
        return f"{subject} would stop or start no pod, as {reason}"
    return f"{subject} would stop or start no pod"


def _prediction_for_deferred(result: ChangeResult, run: SimulatedScript, subject: str) -> str:
    """Return the opening words for objects, such as CronJobs, that get pods only after a script."""
    if with_pods := [str(name) for name in run.deferred_writes if name not in result.without_pods]:
        return f"the pods of {join_few_names(with_pods)} would run"
    return f"{subject} would start no pod for {join_few_names(list(map(str, run.deferred_writes)))}"


def _only_recovers(result: ChangeResult, broken: Sequence[BrokenWorkload]) -> bool:
    """Return whether all that a harmless script does is to roll out a workload that recovers."""
    recovering = [workload.workload for workload in broken if workload.recovers]
    affected = [effect.workload for effect in result.effects]
    is_rollout = bool(result.rollouts) and not (result.drain or result.script_flow_text)
    return is_rollout and affected == recovering and result.assessment.verdict is Verdict.OK


def _describe_gains(result: ChangeResult, described: Collection[ObjectName]) -> str:
    """Return sentences on the workloads that a harmless script rolls out or scales.

    Leave out what the summary of a rollout already says, and the gains of the workloads in
    `described`. The result is empty unless the verdict is OK.
    """
    if result.assessment.verdict is not Verdict.OK:
        return ""
    rollouts = result.rollouts if len(result.summaries) > 1 else ()
    scaled = {rollout.worst_run.owner for rollout in rollouts if rollout.only_scales}
    rolled_out = {rollout.worst_run.owner for rollout in rollouts} - scaled
    # The effects have the lowest share of Ready pods first, so a short list keeps the worst.
    rollout_clauses = [
        f"{effect.workload} {ready_clause(effect)}"
        for effect in result.effects
        if effect.owner in rolled_out and effect.expected_ready_count
    ]
    summarized = result.summaries if main_summary(result) else ()
    final_states = []
    for effect in result.effects:
        gains_pods = effect.after.min > effect.before and effect.workload not in described
        if effect.owner in scaled or (gains_pods and effect.owner not in summarized):
            final_states.append(
                f"{effect.workload} with {effect.after.min} of {effect.wanted} pods Ready"
            )
    sentences = []
    if rollout_clauses:
        sentences.append(f"It rolls out {join_few_names(rollout_clauses)}.")
    if final_states:
        sentences.append(f"It leaves {join_few_names(final_states)}.")
    return " ".join(sentences)


def _report_command(command: Command, ends: Sequence[CommandEnd]) -> TriedCommand:
    """Return the report's entry for a command: the worst outcome of its steps, and its objects."""
    steps = [_outcome_and_objects(end) for end in ends if end.whole_command is command]
    outcome = min((outcome for outcome, _ in steps), key=attrgetter("rank"), default=None)
    objects = dict.fromkeys(name for _, names in steps for name in names)
    return TriedCommand(command.line, command.verb, tuple(objects), outcome, command.program)


def _outcome_and_objects(end: CommandEnd) -> tuple[ChangeOutcome, list[ObjectName]]:
    """Return how one step of a command has ended, and the objects that it was about."""
    command = end.command
    request = end.request
    outcome = ChangeOutcome.COMPLETES
    if end.refusal is not None:
        outcome = ChangeOutcome.REFUSED
    elif end.is_stuck:
        outcome = ChangeOutcome.STUCK
    elif request.is_undecided:
        outcome = ChangeOutcome.NOT_CHECKED
    elif command.no_effect_reason or (command.may_change_cluster and not end.has_changed_cluster):
        outcome = ChangeOutcome.NO_EFFECT
    items = [write.item for write in request.relevant_writes]
    # A drain and a wait are about the objects that they name, whether or not they write them.
    if isinstance(command, DrainNodes | WaitFor):
        items = request.found_objects
    # The objects that only the simulation has created would have other names in the cluster.
    real = (item for item in items if not item.metadata.uid.startswith(SIMULATED_UID_PREFIX))
    return outcome, list(map(ObjectName.of, real))
