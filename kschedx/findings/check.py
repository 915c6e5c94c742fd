"""Turns the assessment of manifests into findings, and compares these with those of the base."""

from collections.abc import Callable, Sequence
from itertools import chain, islice
from typing import Any, Final

from kschedx.advice.problems.change_fixes import ChangeFixes
from kschedx.advice.problems.origin_search import OriginSearch
from kschedx.base.record import replace
from kschedx.changes.deploy.manifests.plan import ApplyPlan, ManifestChange
from kschedx.changes.deploy.manifests.planning import plan_apply
from kschedx.changes.deploy.manifests.removals import UnknownRemovals
from kschedx.changes.deploy.manifests.simulated import ManifestApply, SimulatedApply
from kschedx.changes.deploy.target import CHANGED, Target, workloads_of
from kschedx.changes.detection.facts import HarmByApply
from kschedx.changes.detection.manifests import assess_manifests
from kschedx.changes.detection.new_pods.analysis import NewPodAnalysis
from kschedx.changes.detection.result import AssessmentOptions, ChangeResult
from kschedx.changes.detection.rollout_result import AssessedRollout
from kschedx.changes.detection.suspects import STRATEGY
from kschedx.changes.verdicts.assessment import Assessment
from kschedx.changes.verdicts.origin import NEXT_ROLLOUT, RiskOrigin
from kschedx.changes.verdicts.risk import Doubt, Issue, Risk, RiskTopic, Verdict, located, origin_of
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.findings.fields import places_of, with_fields
from kschedx.findings.findings import Finding, FindingSearch, worse_than
from kschedx.findings.finished_jobs import seconds_until_deleted
from kschedx.findings.rules import NOT_CHECKED, by_origin, finding_of, is_error
from kschedx.findings.unchecked_input import unchecked_input
from kschedx.model.cluster.clock import format_duration
from kschedx.model.cluster.references import ObjectName
from kschedx.model.snapshot.files.field_path import ManifestField
from kschedx.model.snapshot.files.manifests import Manifests
from kschedx.model.snapshot.files.unrendered import VARIABLE
from kschedx.model.snapshot.snapshot import key_of
from kschedx.replay.simulate.control_plane import ControlPlane

Find = Callable[..., tuple[list[Finding], SimulatedApply]]
"""`find` with its control plane and its depth."""
_ONLY_IF_SUSPECTED: Final = (RiskTopic.BLOCKS_DRAIN, RiskTopic.DEADLOCK, RiskTopic.NEVER_ROLLS)
"""The topics for which an unchanged workload is tested only on request."""


def find(
    plane: ControlPlane,
    options: AssessmentOptions,
    plan: ApplyPlan,
    *,
    with_fixes: bool,
    **changes: Any,
) -> tuple[list[Finding], SimulatedApply]:
    """Assess a delivery, and return its findings and its simulation. `changes` are to `depth`."""
    applied = ManifestApply.of(plan, plane).simulate()
    manifests = plan.manifests
    analysis = NewPodAnalysis(applied, replace(options, undo=with_fixes, **changes))
    result = assess_manifests(analysis)
    places = places_of(plan.base or manifests) | places_of(manifests)
    findings = [
        _unless_field_is_kept(replace(f, place=places.get(f.object)), manifests)
        for f in _findings(result, applied, with_fixes=with_fixes)
    ]
    findings = [_unless_job_is_gone(finding, plan) for finding in findings]
    findings = _with_variables_doubted(findings, manifests, _is_about_value)
    findings = _with_variables_doubted(findings, plan.base, _is_refused_change)
    return [*findings, *unchecked_input(plan.unchecked, analysis.placed_by_kueue)], applied


def _findings(result: ChangeResult, applied: SimulatedApply, *, with_fixes: bool) -> list[Finding]:
    issues = with_origins(result, applied)
    if not (with_fixes and any(each.objects for each in issues)):
        return [finding_of(*group) for group in by_origin(issues)]
    from kschedx.advice.problems.manifests import with_corrected_origins  # rarely needed

    blamed = with_corrected_origins(result, applied.plan, issues)
    shared = OriginSearch(applied)
    searches = {id(issue): FindingSearch(shared, corrected) for issue, corrected in blamed}
    groups = by_origin(issue for issue, _ in blamed)
    return [replace(finding_of(*group), search=searches[id(group[0])]) for group in groups]


def advised(finding: Finding, *, lacks_node: bool = False) -> Finding:
    """Return the finding with its fixes, in place of the facts from which they are made.

    `lacks_node` says that an assumed cluster is known to be too small for its workload.
    """
    search = finding.search.shared if finding.search else None
    corrected = finding.search.corrected if finding.search else None
    is_assumed = lacks_node or bool(
        search and search.applied and search.applied.before.assumed_nodes
    )
    # A quota or a level of Pod Security is not assumed, but comes from the manifests.
    is_assumed &= finding.topic is not RiskTopic.POD_REFUSED
    if finding.facts or corrected or lacks_node:
        from kschedx.advice.problems.origin import corrected_values, fixes_for_origin  # slow

        fixes = fixes_for_origin(
            finding, search, corrected, is_cluster_assumed=is_assumed, lacks_node=lacks_node
        )
        found = ChangeFixes.of(fixes)
        values = () if corrected else corrected_values(finding, search)
        finding = replace(
            finding, fixes=found.items, rejected_fixes=found.rejected, correction=values
        )
        if isinstance(finding.facts, AssessedRollout) and finding.facts.rollout.outcome.finding:
            finding = _after_trials(finding, found)
    return replace(finding, facts=None, search=None)


def _after_trials(finding: Finding, found: ChangeFixes) -> Finding:
    """Add a stuck rollout's next obstacle. Blame its strategy only if another one would work."""
    if found.later_obstacle:
        finding = finding.with_rows(found.later_obstacle)
    edits = (edit for fix in found.items if fix.complete for edit in fix.edits)
    if finding.about == NEXT_ROLLOUT or any(edit.changes_strategy for edit in edits):
        return finding
    return replace(finding, suspects=tuple(s for s in finding.suspects if s not in STRATEGY))


def _is_refused_change(finding: Finding) -> bool:
    return finding.topic is RiskTopic.IMMUTABLE_FIELD


def _unless_field_is_kept(finding: Finding, manifests: Manifests) -> Finding:
    """Turn a refused change into a doubt, if the deploy tool may leave that field as it is."""
    deployer = manifests.deployer(finding.object.parts)
    tool = deployer.tool
    kept = deployer.kept_fields if _is_refused_change(finding) else ()
    if not tool or not any(not path or f"{finding.about}.".startswith(f"{path}.") for path in kept):
        return finding
    unsure = f"whether {tool.name} applies that field: {tool.ignored_fields} may have it"
    return _as_possible_refusal(finding, unsure)


def _unless_job_is_gone(finding: Finding, plan: ApplyPlan) -> Finding:
    """Turn the refused change of a Job into a doubt, if the Job may have deleted itself."""
    if not (plan.before.assumed_nodes and _is_refused_change(finding)):
        return finding
    seconds = seconds_until_deleted(finding.object, plan.base)
    if seconds is None:
        return finding
    kept = format_duration(seconds)
    unsure = f"whether the Job of the base still exists: it is deleted {kept} after it finishes"
    return _as_possible_refusal(finding, unsure)


def _as_possible_refusal(finding: Finding, unsure: str) -> Finding:
    doubt = Row(Label.UNSURE, unsure)
    headline = f"the API server may refuse {finding.object}"
    return _as_doubt(finding, replace(finding, headline=headline, rows=(doubt,), facts=None))


def _as_doubt(finding: Finding, origin: RiskOrigin) -> Finding:
    return replace(finding_of(Doubt.of(origin)), place=finding.place)


def _is_about_value(finding: Finding) -> bool:
    return finding.topic.stops_pods or _is_refused_change(finding)


def _with_variables_doubted(
    findings: list[Finding], manifests: Manifests | None, applies: Callable[[Finding], bool]
) -> list[Finding]:
    """Turn the errors whose field at fault holds a variable of Flux into doubts."""
    if manifests is None or not any(map(applies, findings)):
        return findings
    as_read = manifests.as_read or manifests
    if not any(b"${" in text for text in (*as_read.texts.values(), *as_read.rendered.values())):
        return findings  # finding the fields takes a YAML parser
    # Only the fixes of a rollout show whether its strategy is at fault.
    findings = [advised(f) if f.topic is RiskTopic.DEADLOCK else f for f in findings]
    return [
        _unless_variable(finding, located.field) if applies(finding) else finding
        for finding, located in zip(findings, with_fields(findings, manifests), strict=True)
    ]


def _unless_variable(finding: Finding, field: ManifestField | None) -> Finding:
    # Names that derive from the object's own name match each other, whatever its value is.
    variable = field and VARIABLE.search(field.value.replace(finding.object.name, ""))
    if not variable:
        return finding
    name = finding.object
    why = f"it depends on {variable[0]}, whose value is not known"
    headline = f"{name} is not checked"
    return _as_doubt(finding, RiskOrigin(name, headline, why, about="variable"))


def merge_both_cases(
    keeping: Sequence[Finding], removing: Sequence[Finding], removals: UnknownRemovals
) -> list[Finding]:
    """Merge the findings of two checks that make opposite assumptions about removals.

    It can be unknown what happens to fields and objects that the manifests lack. `keeping` has the
    findings if they stay in the cluster, and `removing` if they are removed. An error that only one
    check finds is reported as "not-checked". It remains an error if the other check finds a
    different error for the same object.
    """
    removing = [finding for finding in removing if not finding.about_input]
    merged = {f.key: f for f in removing if f.rule == NOT_CHECKED}
    merged |= {f.key: f for f in keeping if not is_error(f)}
    ways = zip(removals.conditions, (keeping, removing), (removing, keeping), strict=True)
    for condition, this, other in ways:
        errors = [finding for finding in other if is_error(finding)]
        keys = {finding.key for finding in errors}
        failing = {finding.object for finding in errors if finding.about != NEXT_ROLLOUT}
        for finding in filter(is_error, this):
            headline = f"{condition}, {finding.headline}"
            if finding.key in keys:
                reported = finding
            elif finding.object in failing and finding.about != NEXT_ROLLOUT:
                reported = replace(finding, headline=headline, cause=())
            else:
                whole = advised(finding)
                origin = RiskOrigin(
                    finding.object,
                    headline,
                    finding.label,
                    (*(row.as_detail() for row in whole.rows), *removals.rows),
                    suspects=whole.suspects,
                    about="removals",
                )
                fixes = whole.fixes if _is_refused_change(finding) else ()
                reported = replace(_as_doubt(finding, origin), fixes=fixes)
            merged.setdefault(reported.key, reported)
    said = {finding.key for finding in keeping}
    for finding in (each for each in removing if each.key not in said and not is_error(each)):
        if finding.assessment.verdict is Verdict.UNSAFE:
            headline = f"{removals.conditions[1]}, {finding.headline}"
            origin = RiskOrigin(finding.object, headline, finding.label, tuple(removals.rows))
            doubt = Doubt.of(replace(origin, about="unsafe removals"), is_about_outcome=False)
            reported = replace(finding_of(doubt), place=finding.place)
            merged.setdefault(reported.key, reported)
    return list(merged.values())


def compare_with_base(
    findings: Sequence[Finding], change: ManifestChange, plan: ApplyPlan, find: Find
) -> tuple[list[Finding], list[Finding]]:
    """Split the findings into (new or worse, already known).

    `change.base` holds the manifests that were applied last. A finding is already known if checking
    them gives the same finding, with at least the same `amount`.
    """
    if change.base is None:
        return list(findings), []
    last = ManifestChange(change.base, server_side=change.server_side)
    base = plan_apply(last, plan.before, plan.sync.release)
    suspected = {finding.object for finding in findings if finding.topic in _ONLY_IF_SUSPECTED}
    of_base, with_base = find(
        base, with_fixes=False, suspected=suspected, tests_possible_rollouts=False
    )
    of_base = [finding for finding in of_base if not finding.about_input]
    of_base = [f for f in of_base if not _loses_data_again(f, change.base, plan.manifests)]
    old_errors = {(f.key, f.label, f.amount) for f in of_base if is_error(f)}
    # A snapshot may be older than the base. Any other refusal recurs with each change.
    workloads = {target.shown for target in base.targets}
    refusals = {(f.object, f.label) for f in findings if f.object in workloads}
    of_base = [f for f in of_base if not _is_refused_change(f) or (f.object, f.label) in refusals]
    new = worse_than(findings, _hiding_findings(of_base, base, plan.manifests))
    excused = [finding for finding in findings if finding not in new]
    if change.is_since_commit:
        note = "the base has this error too, and it stops every change"
        old = [f for f in new if (f.key, f.label, f.amount) in old_errors]
        if plan.before.assumed_nodes:
            old += (finding for finding in new if _is_foreseen(finding, of_base))
        new = [replace(f.as_warning(note), is_new=False) if f in old else f for f in new]
    new = [_with_age(finding, of_base) for finding in new]
    return [*new, *_on_top_of_base(change, with_base, [*of_base, *new], find)], excused


def _with_age(finding: Finding, of_base: Sequence[Finding]) -> Finding:
    """Mark a finding whose cause the base has too."""
    if finding.topic is RiskTopic.ALREADY_FAILING:
        return replace(finding, is_new=False)
    alike = (old for old in of_base if (old.rule, old.message) == (finding.rule, finding.message))
    if not any(old.amount >= finding.amount for old in alike):
        return finding
    if finding.topic is RiskTopic.MAY_STOP:
        finding = finding.with_rows(Row(Label.NOTE, "the base has this cause too"))
    return replace(finding, is_new=False)


def _loses_data_again(finding: Finding, base: Manifests, manifests: Manifests) -> bool:
    """Return whether a claim that the base recreates has changed, and so is written once more."""
    if finding.topic is not RiskTopic.RECREATED_CLAIM or finding.object is None:
        return False
    old, new = (each.documents.get(finding.object.parts) for each in (base, manifests))
    return old is not None and new is not None and old.value != new.value


def _is_foreseen(finding: Finding, of_base: Sequence[Finding]) -> bool:
    """Return whether a rollout deadlocks for a reason that stops any rollout of the base too."""
    own = (old for old in of_base if old.object == finding.object and old.about == NEXT_ROLLOUT)
    stuck = (old for old in own if old.assessment.risks)
    is_same = any(not old.suspects or {*finding.suspects} <= {*old.suspects} for old in stuck)
    return finding.topic is RiskTopic.DEADLOCK and is_same


def _hiding_findings(
    findings: Sequence[Finding], base: ApplyPlan, manifests: Manifests
) -> list[Finding]:
    """Return the findings of the base manifests that can count as already known.

    A known finding hides the same finding in the new manifests. Three kinds of findings are left
    out. The first recur with every change: errors of hooks and of workloads that overwrite another
    field manager's fields, and replicas that an apply resets. The second are doubts about an object
    whose manifest has changed. The third are the workloads that are already failing.
    """
    recurring = {ObjectName.of(hook.item) for hook in manifests.hooks}
    recurring |= {target.shown for target in base.targets if target.overwrites}
    last = base.manifests.written
    changed = {
        ObjectName.of(item)
        for item in manifests.items
        if item != last.get(type(item), key_of(item))
    }
    return [
        finding
        for finding in findings
        if finding.topic not in (RiskTopic.ALREADY_FAILING, RiskTopic.RESET_REPLICAS)
        and not (finding.object in recurring and is_error(finding))
        and not (finding.object in changed and finding.assessment.doubts)
    ]


def _on_top_of_base(
    change: ManifestChange,
    with_base: SimulatedApply,
    findings: Sequence[Finding],
    find: Find,
) -> list[Finding]:
    """Check updates of workloads that are in the base manifests but not in the cluster.

    These workloads are first created from the base manifests. The change is then applied on top.
    Return the errors that are not already in `findings`. Of a workload whose pods do not run, only
    refused changes count.
    """
    stuck = {finding.object for finding in findings if finding.topic.stops_pods}
    created = {
        target.shown: target
        for target in with_base.targets
        if target.before is None and target.replaces is None
        # The cluster lacks such a Job because it has run, and not because the snapshot is old.
        if seconds_until_deleted(target.shown, change.base) is None
    }
    if not created:
        return []
    # The simulation leaves out a workload whose pods are refused.
    left_out = (target for name, target in created.items() if name in with_base.scenario.refused)
    cluster = with_base.after.with_objects(workloads_of(left_out))
    plan = plan_apply(change, cluster, with_base.control_plane.server, assume_removal=True)
    if not any(
        t.shown in created and (t.refused or (t.change == CHANGED and t.shown not in stuck))
        for t in plan.targets
    ):
        return []
    keys = {finding.key for finding in findings}
    note = Row(Label.NOTE, "the cluster lacks it, so it is created from the base first")
    return [
        finding.with_rows(note)
        for finding in find(plan)[0]
        if finding.object in created and finding.key not in keys and is_error(finding)
        if finding.object not in stuck or _is_refused_change(finding)
    ]


def with_origins(result: ChangeResult, applied: SimulatedApply) -> list[Issue]:
    """Return all issues with origins. One without a workload goes to the first written object."""
    writes = applied.plan.sync.writes
    changed = (name for name, write in writes.items() if not write.is_unchanged)
    first = next(chain((target.shown for target in applied.changed), changed, writes), None)
    found = [each for each in result.issues if each.origin]
    others = Assessment.of_issues([each for each in result.issues if not each.origin])
    for risk in others.risks:
        if name := risk.workload or first:
            owners = [target.owner for target in applied.plan.without_new_pods]
            found.append(located(risk, name, HarmByApply(applied, [risk], owners)))
    found += (located(doubt, first) for doubt in others.doubts if first)
    return [_in_terms_of_manifest(each, applied) for each in found]


def _in_terms_of_manifest(issue: Issue, applied: SimulatedApply) -> Issue:
    """Give the number of pods and the fields as the author of the manifests sees them."""
    origin = origin_of(issue).with_rows()
    if (target := applied.by_name.get(origin.object)) is None:
        return issue.with_origin(origin)
    origin = _with_tested_number(origin, issue.topic, target)
    if isinstance(issue, Risk):
        origin = _in_custom_resource(origin, applied)
    return issue.with_origin(origin)


def _with_tested_number(origin: RiskOrigin, topic: RiskTopic, target: Target) -> RiskOrigin:
    """Say where the number of pods is from, if it is not the one in the manifest."""
    is_in_dip = origin.about == NEXT_ROLLOUT and target.dip is not None
    if not target.is_autoscaled or is_in_dip or not (topic.stops_pods or topic.is_conditional):
        return origin
    assert target.scaling is not None
    return origin.with_rows(Row(Label.NOTE, target.scaling.tested_with("it")))


def _in_custom_resource(origin: RiskOrigin, applied: SimulatedApply) -> RiskOrigin:
    """Make a risk of an operator's pods point at the fields of its custom resource."""
    for change in applied.plan.resources:
        if change.shown == origin.object and change.target is not None:
            pods = applied.for_new_pods.pods(change.target)
            waiting = [live.pod.name for live in pods if not live.node][:1]
            refused = islice(applied.refused_pods(change.target, origin.refusal), 1)
            return replace(origin, suspects=change.translate(origin.suspects, waiting or refused))
    return origin
