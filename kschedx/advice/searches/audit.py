"""Finds the fix for a fault that waits in a cluster, as `kschedx check --all` reports it.

There are no manifests to edit, so a fix is a command for the cluster, as in `kschedx why`.
"""

from collections.abc import Sequence

from kschedx.advice.edits.manual import ManualStep, reading_step
from kschedx.advice.fix import Fix
from kschedx.advice.pipeline import KnownFixes, advise
from kschedx.advice.remedies.corrections.object_patches import ObjectPatch
from kschedx.advice.remedies.corrections.repair_wording import untested_instruction
from kschedx.advice.remedies.corrections.repairs import untested_repairs
from kschedx.advice.remedies.manifest_steps import manual_fixes_for_origin
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.advice.searches.risk import ChangeSearch, first_fix
from kschedx.advice.trial import Proof
from kschedx.advice.trials.goal import GoalSearch
from kschedx.base.record import replace
from kschedx.changes.deploy.shell.reading import read_script
from kschedx.changes.deploy.simulated import ScriptRun
from kschedx.changes.detection.assess import assess
from kschedx.changes.detection.audit.scope import AuditScope
from kschedx.changes.detection.facts import ClaimBeingDeleted, UndrainableNode
from kschedx.changes.detection.links.change import LinkedChange
from kschedx.changes.detection.links.resolver import links_broken_in
from kschedx.changes.detection.result import AssessmentOptions, ChangeResult
from kschedx.changes.detection.single_rollout import AssessedRollout
from kschedx.changes.verdicts.origin import RiskOrigin
from kschedx.changes.verdicts.repairs import Repairable, repairs_of
from kschedx.changes.verdicts.risk import Issue, RiskCode, RiskTopic, origin_of
from kschedx.model.cluster.clock import Timing
from kschedx.model.cluster.wording.printed_commands import kschedx
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.rows.row import Label, Row


def fixes_for_waiting_fault(
    origin: RiskOrigin, others: Sequence[ObjectName], audit: ChangeResult
) -> tuple[Fix, ...]:
    """Return the best fix for a fault of an audit; none if none is known.

    `others` are the further objects that have a fault with the same cause.
    """
    facts = origin.facts
    if isinstance(facts, AssessedRollout):
        notes = [Row(Label.NOTE, f"this is tested only for {origin.object}")] if others else []
        return tuple(fix.with_rows(*notes) for fix in _fix_for_rollout(facts.result))
    issues = (each for each in audit.issues if each.origin and each.origin.object == origin.object)
    risk = next(issue for issue in issues if origin_of(issue).about == origin.about)
    if isinstance(facts, ClaimBeingDeleted):
        action = f"Move the data from {facts.name} to a new claim while the pod runs"
        result = "the next pod has a claim with the data"
        known = _step(ManualStep(action, expected_result=result, remedy=RemedyKind.CREATE_MISSING))
    elif risk.code is RiskCode.NO_RESTART:
        return _fix_for_next_pods([origin.object, *others], audit)
    elif isinstance(facts, Repairable):
        known = _tested_repair(risk, audit) or untested_repairs(risk, audit)
    elif isinstance(facts, UndrainableNode):
        command = kschedx("simulate-drain", facts.node, options=facts.flags)
        known = _step(reading_step("Simulate that drain, which tests the fixes", command))
    elif risk.topic is RiskTopic.ALREADY_FAILING and facts is None:
        name = origin.object
        command = kschedx("why", f"{name.kind.lower()}/{name.key}")
        known = _step(reading_step(f"Ask why {name} is failing", command))
    else:
        known = manual_fixes_for_origin(origin)
    return advise(KnownFixes(known)).items[:1]


def _fix_for_rollout(result: ChangeResult) -> tuple[Fix, ...]:
    """Return the best fix for a restart or a scale-up that gets stuck."""
    risks = result.assessment.risks
    fix = first_fix(result, risks[0]) if risks else None
    if fix is None or not _lowers_replicas(fix):
        return (fix,) if fix else ()
    # Such a fix edits the simulated change, which nobody makes. For a scale-up, it would even raise
    # the minimum of the autoscaler.
    fixes = advise(ChangeSearch.of_change(result, wants_all=False)).items
    return tuple(fix for fix in fixes if not (_lowers_replicas(fix) or fix.is_detail))[:1]


def _lowers_replicas(fix: Fix) -> bool:
    return any(edit.usual_kind is RemedyKind.FEWER_REPLICAS for edit in fix.edits)


def _tested_repair(risk: Issue, audit: ChangeResult) -> tuple[Fix, ...]:
    """Return the best repair of a broken link as a patch, if the simulation of that mends it."""
    repair = next((repair for repair in repairs_of(risk) if repair.values), None)
    patch = ObjectPatch.of(repair.values, audit) if repair else None
    if repair is None or patch is None:
        return ()
    script = ScriptRun.of(audit.control_plane, audit.before, read_script(patch.command), Timing())
    patched = assess(script, AssessmentOptions(event_order="worst", tests_arriving_pods=False))
    change = LinkedChange.of(patched)
    before = {link.key for _, link in links_broken_in(change.before)}
    after = {link.key for _, link in links_broken_in(change.after)}
    if patched.assessment.risks or not after < before:
        return ()
    step = ManualStep(
        untested_instruction(repair, audit),
        tuple(patch.rows(audit.before)),
        expected_result="both ends then agree",
        remedy=RemedyKind.CORRECT_VALUE,
    )
    fix = Fix.of_manual_step(step).with_trial(proof=Proof.SOLVES)
    return (fix.with_steps((patch.complete_step(step.instructions, audit.before),)),)


def _step(step: ManualStep) -> tuple[Fix, ...]:
    return (Fix.of_manual_step(step),)


def _fix_for_next_pods(names: Sequence[ObjectName], audit: ChangeResult) -> tuple[Fix, ...]:
    """Return the best fix that lets the next pods of these workloads run."""
    # Each trial repeats the audit, so it is narrowed to these workloads.
    options = AssessmentOptions(audit=AuditScope(objects=frozenset(names)))
    result = replace(audit, options=options, targets=(), issues_of_parts=())
    risks = [risk for risk in result.assessment.risks if risk.code is RiskCode.NO_RESTART]
    risks.sort(key=lambda risk: risk.workload != names[0])
    goals = [
        GoalSearch(
            risk,
            result.worst_run,
            options,
            risks,
            result=result,
            wants_details=False,
            shown_fix_count=1,
        )
        for risk in risks
    ]
    search = ChangeSearch.of_goal(replace(goals[0], same_cause_goals=goals[1:]))
    return advise(search).items[:1]
