"""Makes the findings of `kschedx check`, and decides which of them the change has introduced.

`find` simulates the apply of manifests. That gives risks, which are harms that the change would do,
and doubts, which are things that could not be checked. Each has an origin, the object that causes
it, and becomes a `Finding` about that object. `compare_with_base` then sets aside the findings that
the base has too. The base is the version of the manifests that was applied last (--base).

An "assumed" cluster is the one that `check --no-cluster` invents; only it has
`is_invented`. A finding's `about` tells it from others of its rule and object. It is
`NEXT_ROLLOUT` if the problem would only stop a later rollout. Its `suspect_fields` are the fields
that may be at fault.
"""

from collections.abc import Callable, Iterator, Sequence
from itertools import chain, islice
from typing import Any, Final

from kschedx.advice.searches.change_fixes import ChangeFixes
from kschedx.advice.searches.origin_cache import OriginCache
from kschedx.base.record import replace
from kschedx.changes.deploy.manifests.plan import ApplyPlan, ManifestChange
from kschedx.changes.deploy.manifests.planning import plan_apply
from kschedx.changes.deploy.manifests.removals import UnknownRemovals
from kschedx.changes.deploy.manifests.simulated import ManifestApply, SimulatedApply
from kschedx.changes.deploy.target import CHANGED, Target, workloads_of
from kschedx.changes.detection.detectors.table import find_issues
from kschedx.changes.detection.facts import HarmByApply, PodsNotCreated, QuotaStopsRollout
from kschedx.changes.detection.manifests import assess_manifests
from kschedx.changes.detection.new_pods.analysis import NewPodAnalysis
from kschedx.changes.detection.result import AssessmentOptions, ChangeResult
from kschedx.changes.detection.single_rollout import AssessedRollout, assess_alone
from kschedx.changes.detection.suspects import STRATEGY
from kschedx.changes.verdicts.assessment import Assessment
from kschedx.changes.verdicts.origin import ABOUT_UNREAD_LINK, NEXT_ROLLOUT, RiskOrigin
from kschedx.changes.verdicts.risk import (
    Doubt,
    Issue,
    Risk,
    RiskTopic,
    Verdict,
    attribute_to_object,
    origin_of,
    split_by_obstacle,
)
from kschedx.findings.fields import places_of, with_fields
from kschedx.findings.findings import Finding, FindingSearch, Severity, worse_than
from kschedx.findings.finished_jobs import seconds_until_deleted
from kschedx.findings.rules import (
    NOT_CHECKED,
    finding_of,
    group_by_origin,
    is_error,
    is_stuck_or_unsafe,
)
from kschedx.findings.same_error import ErrorComparison, loses_data_again
from kschedx.findings.unchecked_input import unchecked_input
from kschedx.findings.unfilled_values import as_error_unless_filled_in
from kschedx.input.files.manifests import Manifests
from kschedx.input.files.unrendered import VARIABLE
from kschedx.model.api.core import Service
from kschedx.model.api.meta import Object
from kschedx.model.cluster.clock import format_duration
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.snapshot.field_path import ManifestField
from kschedx.model.snapshot.snapshot import key_of
from kschedx.replay.simulate.control_plane import ControlPlane
from kschedx.rows.row import Label, Row
lazy from kschedx.advice.searches.manifests import with_corrected_origins
lazy from kschedx.advice.searches.origin import corrected_values, fixes_for_origin
lazy from kschedx.findings.gitops_objects import gitops_findings
lazy from kschedx.findings.raised_requests import with_raised_request_blamed

Find = Callable[..., tuple[list[Finding], SimulatedApply]]
"""The function `find`, with its first two arguments already bound."""
_ONLY_IF_SUSPECTED: Final = (RiskTopic.BLOCKS_DRAIN, RiskTopic.DEADLOCK, RiskTopic.NEVER_ROLLS)
"""The problems for which an unchanged workload is tested only if in `also_tested_workloads`."""


def find(
    plane: ControlPlane,
    options: AssessmentOptions,
    plan: ApplyPlan,
    *,
    with_fixes: bool,
    **option_changes: Any,
) -> tuple[list[Finding], SimulatedApply]:
    """Simulate the apply that `plan` describes, and return its findings and the simulation.

    `with_fixes` prepares the findings for a later search for fixes. `option_changes` override
    fields of `options`.
    """
    applied = ManifestApply.of(plan, plane).simulate()
    manifests = plan.manifests
    analysis = NewPodAnalysis(
        applied, replace(options, simulates_rollback=with_fixes, **option_changes)
    )
    result = assess_manifests(analysis)
    places = places_of(plan.base or manifests) | places_of(manifests)
    findings = [
        replace(finding, place=places.get(finding.object))
        for finding in _make_findings(result, applied, with_fixes=with_fixes)
    ]
    # Some errors may not happen in the real deployment. They are reported as not checked.
    findings = [_doubt_if_field_may_be_kept(finding, manifests) for finding in findings]
    findings = [_doubt_if_job_may_be_gone(finding, plan) for finding in findings]
    if plan.before.is_invented:
        findings = list(map(_warn_if_stuck_by_chance, findings))
    findings = _with_variables_doubted(findings, manifests, _depends_on_field_value)
    findings = _with_variables_doubted(findings, plan.base, _is_refused_change)
    if manifests.gitops_objects:
        findings += gitops_findings(manifests, plan.before)
    return [*findings, *unchecked_input(plan.unchecked, analysis.decided_by_kueue)], applied


def _make_findings(
    result: ChangeResult, applied: SimulatedApply, *, with_fixes: bool
) -> list[Finding]:
    """Return one finding for each group of risks or doubts that have the same origin."""
    issues = with_origins(result, applied)
    if not (with_fixes and any(issue.objects for issue in issues)):
        return [finding_of(*group) for group in group_by_origin(issues)]
    # Look for mistakes in the manifests, such as a typo, whose correction removes an issue.
    issues_with_corrections = with_corrected_origins(result, applied.plan, issues)
    shared_search = OriginCache(applied)
    search_by_issue = {
        id(issue): FindingSearch(shared_search, corrected)
        for issue, corrected in issues_with_corrections
    }
    groups = group_by_origin(issue for issue, _ in issues_with_corrections)
    return [replace(finding_of(*group), search=search_by_issue[id(group[0])]) for group in groups]


def add_fixes(finding: Finding, *, lacks_node: bool = False) -> Finding:
    """Search for the finding's fixes, and return it with them.

    The result no longer holds the data from which the fixes were made. `lacks_node` says that an
    assumed cluster is known to have too few nodes for the finding's workload.
    """
    search = finding.search.shared if finding.search else None
    corrected = finding.search.corrected if finding.search else None
    is_cluster_assumed = lacks_node or bool(
        search and search.applied and search.applied.before.is_invented
    )
    if finding.topic is RiskTopic.POD_REFUSED or isinstance(finding.facts, PodsNotCreated):
        # A quota or a level of Pod Security is never assumed, but comes from the manifests.
        is_cluster_assumed = False
    if isinstance(finding.facts, QuotaStopsRollout):  # only the search needs its assessment
        assessed = assess_alone(finding.facts.rollout, find_issues)
        finding = replace(finding, facts=AssessedRollout(assessed))
    if finding.facts or corrected or lacks_node:
        advice = fixes_for_origin(
            finding, search, corrected, is_cluster_assumed=is_cluster_assumed, lacks_node=lacks_node
        )
        fixes = ChangeFixes.of(advice)
        values = () if corrected else corrected_values(finding, search)
        finding = replace(
            finding, fixes=fixes.items, rejected_fixes=fixes.rejected, corrected_values=values
        )
        if (
            isinstance(finding.facts, AssessedRollout)
            and finding.facts.result.worst_rollout.outcome.is_problem
        ):
            result = finding.facts.result
            finding = with_raised_request_blamed(_refine_stuck_rollout(finding, fixes), result)
    return replace(finding, facts=None, search=None)


def _refine_stuck_rollout(finding: Finding, fixes: ChangeFixes) -> Finding:
    """Refine the finding on a stuck rollout with what the search for its fixes has shown.

    A row is added on the obstacle that would come next. The fields of the update strategy stay
    among the suspects only if a fix with another strategy works, or if the next rollout is meant.
    """
    if fixes.later_obstacle_row:
        finding = finding.with_rows(fixes.later_obstacle_row)
    edits = (edit for fix in fixes.items if fix.solves_problem for edit in fix.edits)
    if finding.about == NEXT_ROLLOUT or any(edit.changes_strategy for edit in edits):
        return finding
    suspects = tuple(suspect for suspect in finding.suspect_fields if suspect not in STRATEGY)
    return replace(finding, suspect_fields=suspects)


def _is_refused_change(finding: Finding) -> bool:
    """Return whether the API server refuses the change of an immutable field."""
    return finding.topic is RiskTopic.IMMUTABLE_FIELD


def _doubt_if_field_may_be_kept(finding: Finding, manifests: Manifests) -> Finding:
    """Turn a refused change into a doubt, if the deploy tool may leave that field as it is."""
    deployer = manifests.deployer(finding.object.as_tuple)
    tool = deployer.tool
    if not tool or not _is_refused_change(finding):
        return finding
    # `about` is the path of the refused field. An empty kept path stands for any field.
    refused_path = f"{finding.about}."
    if not any(not path or refused_path.startswith(f"{path}.") for path in deployer.kept_fields):
        return finding
    unsure = f"whether {tool.name} applies that field: {tool.ignored_fields} may have it"
    return _as_possible_refusal(finding, unsure)


def _doubt_if_job_may_be_gone(finding: Finding, plan: ApplyPlan) -> Finding:
    """Turn the refused change of a Job into a doubt, if the Job may have deleted itself."""
    # A real cluster shows whether the Job still exists.
    if not (plan.before.is_invented and _is_refused_change(finding)):
        return finding
    seconds = seconds_until_deleted(finding.object, plan.base)
    if seconds is None:
        return finding
    lifetime = format_duration(seconds)
    unsure = f"whether the Job of the base still exists: it is deleted {lifetime} after it finishes"
    return _as_possible_refusal(finding, unsure)


def _warn_if_stuck_by_chance(finding: Finding) -> Finding:
    """Lower a rollout that only may get stuck to a warning, as assumed nodes do not decide it."""
    if finding.topic not in (RiskTopic.MAY_STOP, RiskTopic.TAKES_ROOM):
        return finding
    return replace(finding, lowered_severity=Severity.WARNING)


def _as_possible_refusal(finding: Finding, unsure: str) -> Finding:
    """Turn a refusal into a doubt. `unsure` is a clause on what is not known."""
    row = Row(Label.UNSURE, unsure)
    headline = f"the API server may refuse {finding.object}"
    return _as_doubt(finding, replace(finding, headline=headline, rows=(row,), facts=None))


def _as_doubt(finding: Finding, origin: RiskOrigin) -> Finding:
    """Return a "not-checked" finding with the text of `origin`, at the place of `finding`."""
    return replace(finding_of(Doubt.of(origin)), place=finding.place)


def _depends_on_field_value(finding: Finding) -> bool:
    """Return whether the finding is an error that another value in the manifest may avoid."""
    return finding.topic.prevents_scheduling or _is_refused_change(finding)


def _with_variables_doubted(
    findings: list[Finding], manifests: Manifests | None, applies: Callable[[Finding], bool]
) -> list[Finding]:
    """Turn findings into doubts if their field at fault holds a variable of Flux, as in ${SIZE}.

    Flux replaces the variable before it applies the manifest. Only the findings for which `applies`
    returns True are considered.
    """
    if manifests is None or not any(map(applies, findings)):
        return findings
    as_read = manifests.with_real_positions or manifests
    if not any(
        b"${" in text
        for text in (*as_read.content_by_file.values(), *as_read.rendered_json_by_file.values())
    ):
        return findings  # a shortcut, since finding the fields takes a YAML parser
    # Only the fixes of a rollout show whether its strategy is the field at fault.
    findings = [add_fixes(f) if f.topic is RiskTopic.DEADLOCK else f for f in findings]
    return [
        _doubt_if_field_has_variable(finding, with_field.field) if applies(finding) else finding
        for finding, with_field in zip(findings, with_fields(findings, manifests), strict=True)
    ]


def _doubt_if_field_has_variable(finding: Finding, field: ManifestField | None) -> Finding:
    """Turn the finding into a doubt if the value of `field` has a variable of Flux."""
    # Names that derive from the object's own name match each other, whatever its value is.
    variable = field and VARIABLE.search(field.value.replace(finding.object.name, ""))
    if not variable:
        return finding
    name = finding.object
    why = f"it depends on {variable[0]}, whose value is not known"
    headline = f"{name} is not checked"
    return _as_doubt(finding, RiskOrigin(name, headline, why, about="variable"))


def merge_removal_cases(
    keeping: Sequence[Finding], removing: Sequence[Finding], removals: UnknownRemovals
) -> list[Finding]:
    """Merge the findings of two checks that make opposite assumptions about removals.

    It can be unknown what happens to fields and objects that the manifests lack. `keeping` has the
    findings if they stay in the cluster, and `removing` if they are removed. An error that only one
    check finds is reported as "not-checked". It remains an error if the other check finds a
    different error for the same object.
    """
    if_kept, if_removed = removals.conditions
    removing = [finding for finding in removing if not finding.is_about_unchecked_input]
    merged = {finding.key: finding for finding in removing if finding.rule == NOT_CHECKED}
    merged |= {finding.key: finding for finding in keeping if not is_error(finding)}
    for finding in _errors_of_one_case(keeping, removing, if_kept, removals):
        merged.setdefault(finding.key, finding)
    for finding in _errors_of_one_case(removing, keeping, if_removed, removals):
        merged.setdefault(finding.key, finding)

    # A change that is unsafe only with the removals gets a doubt on its safety.
    keys_if_kept = {finding.key for finding in keeping}
    for finding in removing:
        if finding.key in keys_if_kept or is_error(finding):
            continue
        if any(map(is_stuck_or_unsafe, finding.assessment.risks)):
            headline = f"{if_removed}, {finding.headline}"
            origin = RiskOrigin(finding.object, headline, finding.label, tuple(removals.rows))
            doubt = Doubt.of(replace(origin, about="unsafe removals"), is_about_outcome=False)
            reported = replace(finding_of(doubt), place=finding.place)
            merged.setdefault(reported.key, reported)
    return list(merged.values())


def _errors_of_one_case(
    findings: Sequence[Finding],
    other_case: Sequence[Finding],
    condition: str,
    removals: UnknownRemovals,
) -> Iterator[Finding]:
    """Yield the errors among `findings`, as they are reported in view of the opposite case.

    `condition` is the clause that names the case of `findings`, such as "if the cluster keeps ...".
    """
    other_errors = [finding for finding in other_case if is_error(finding)]
    other_keys = {finding.key for finding in other_errors}
    failing_objects = {finding.object for finding in other_errors if finding.about != NEXT_ROLLOUT}
    for finding in filter(is_error, findings):
        headline = f"{condition}, {finding.headline}"
        if finding.key in other_keys:
            yield finding  # both cases have this error
        elif finding.object in failing_objects and finding.about != NEXT_ROLLOUT:
            yield replace(finding, headline=headline, cause=())  # the object fails either way
        else:
            with_fixes = add_fixes(finding)
            origin = RiskOrigin(
                finding.object,
                headline,
                finding.label,
                (*(row.as_detail() for row in with_fixes.rows), *removals.rows),
                suspect_fields=with_fixes.suspect_fields,
                about="removals",
                grounds=finding.grounds,
            )
            fixes = with_fixes.fixes if _is_refused_change(finding) else ()
            yield replace(_as_doubt(finding, origin), fixes=fixes)


def compare_with_base(
    findings: Sequence[Finding], change: ManifestChange, plan: ApplyPlan, find: Find
) -> tuple[list[Finding], list[Finding]]:
    """Split the findings into (new or worse, already known).

    `change.base` holds the manifests that were applied last. A finding is already known if checking
    them gives the same finding, with at least the same `amount`.
    """
    if change.base is None:
        return list(findings), []
    base_change = ManifestChange(change.base, server_side=change.server_side)
    base_plan = plan_apply(base_change, plan.before, plan.sync.release)
    suspected = {finding.object for finding in findings if finding.topic in _ONLY_IF_SUSPECTED}
    base_findings, applied_base = find(
        base_plan, with_fixes=False, also_tested_workloads=suspected, tests_possible_rollouts=False
    )
    base_findings = [
        finding
        for finding in base_findings
        if not finding.is_about_unchecked_input
        # The base has no base of its own, so each of its policies seems to change.
        and not finding.about.startswith(ABOUT_UNREAD_LINK)
        and not loses_data_again(finding, change.base, plan.manifests)
    ]
    base_errors = list(filter(is_error, base_findings))
    comparison = ErrorComparison(base_plan, plan)

    # The base's change of a workload may be refused only because the snapshot is older than the
    # base, so the same refusal counts as known. Any other refusal recurs with each change.
    base_workloads = {target.shown_name for target in base_plan.targets}
    workload_problems = [finding for finding in findings if finding.object in base_workloads]
    base_findings = [
        old
        for old in base_findings
        if not _is_refused_change(old)
        or any(comparison.has_same_cause(old, finding) for finding in workload_problems)
    ]

    # A wrong value that becomes another wrong one is this change's mistake.
    hiding = (
        old
        for old in _hiding_findings(base_findings, base_plan, plan.manifests)
        if not (is_error(old) and comparison.changes_value_at_fault(old))
    )
    new = worse_than(findings, hiding)
    known = [finding for finding in findings if finding not in new]
    if change.is_since_commit:
        # With --base-ref, no error of the base may fail the change, so each becomes a warning.
        note = "the base has this error too, and it stops every change"
        inherited = [
            finding
            for finding in new
            if any(comparison.is_same_error(old, finding) for old in base_errors)
        ]
        if plan.before.is_invented:
            inherited += (
                finding for finding in new if _is_deadlock_of_base(finding, base_findings)
            )
        new = [replace(f.as_warning(note), is_new=False) if f in inherited else f for f in new]
    new = [_mark_if_not_new(finding, base_findings) for finding in new]
    further_errors = _errors_on_top_of_base(change, applied_base, [*base_findings, *new], find)
    return [*new, *further_errors], known


def _mark_if_not_new(finding: Finding, base_findings: Sequence[Finding]) -> Finding:
    """Return the finding with `is_new` cleared, if its cause existed before the change."""
    if finding.topic is RiskTopic.ALREADY_FAILING:
        return replace(finding, is_new=False)
    with_same_text = (
        old for old in base_findings if old.rule == finding.rule and old.message == finding.message
    )
    if not any(old.amount >= finding.amount for old in with_same_text):
        return finding
    if finding.topic is RiskTopic.MAY_STOP:
        finding = finding.with_rows(Row(Label.NOTE, "the base has this cause too"))
    return replace(finding, is_new=False)


def _is_deadlock_of_base(finding: Finding, base_findings: Sequence[Finding]) -> bool:
    """Return whether a rollout deadlocks for a reason that stops any rollout of the base too."""
    if finding.topic is not RiskTopic.DEADLOCK:
        return False
    for old in base_findings:
        is_about_next_rollout = old.object == finding.object and old.about == NEXT_ROLLOUT
        if not is_about_next_rollout or not old.assessment.risks:
            continue
        # The reason counts as the same unless the new finding blames a further field.
        if not old.suspect_fields or set(finding.suspect_fields) <= set(old.suspect_fields):
            return True
    return False


def _hiding_findings(
    findings: Sequence[Finding], base: ApplyPlan, manifests: Manifests
) -> list[Finding]:
    """Return the findings of the base manifests that can count as already known.

    A known finding hides the same finding in the new manifests. Three kinds of findings are left
    out. The first recur with every change: errors of hooks and of workloads that overwrite another
    field manager's fields, and replicas that an apply resets. The second are doubts and unsafe
    findings about an object whose manifest has changed. The third are the workloads that are
    already failing.
    """
    recurring_objects = {ObjectName.of(hook.item) for hook in manifests.hooks}
    recurring_objects |= {target.shown_name for target in base.targets if target.overwritten_fields}
    base_objects = base.manifests.all_objects
    changed_objects = {
        ObjectName.of(item)
        for item in manifests.items
        if _has_changed(item, base_objects.get(type(item), key_of(item)))
    }
    hiding = []
    for finding in findings:
        if finding.topic in (RiskTopic.ALREADY_FAILING, RiskTopic.RESET_REPLICAS):
            continue
        if finding.object in recurring_objects and is_error(finding):
            continue
        is_unsafe = finding.assessment.verdict is Verdict.UNSAFE
        if finding.object in changed_objects and (is_unsafe or finding.assessment.doubts):
            continue
        hiding.append(finding)
    return hiding


def _has_changed(new: Object, old: Object | None) -> bool:
    """Return whether a manifest has changed in a way that can matter for a doubt about it."""
    # A chart changes the labels of a Service with each version, but they do not affect its traffic.
    if isinstance(new, Service) and isinstance(old, Service):
        return new.spec != old.spec
    return new != old


def _errors_on_top_of_base(
    change: ManifestChange,
    applied_base: SimulatedApply,
    findings: Sequence[Finding],
    find: Find,
) -> list[Finding]:
    """Check updates of workloads that are in the base manifests but not in the cluster.

    These workloads are first created from the base manifests. The change is then applied on top.
    Return the errors that are not already in `findings`. Of a workload whose pods do not run, only
    refused changes count.
    """
    not_running = {finding.object for finding in findings if finding.topic.prevents_scheduling}
    created: dict[ObjectName, Target] = {}
    for target in applied_base.targets:
        is_missing = target.stored is None and target.replaced_object is None
        # A Job that deletes itself is missing because it has run, not because the snapshot is old.
        if is_missing and seconds_until_deleted(target.shown_name, change.base) is None:
            created[target.shown_name] = target
    if not created:
        return []

    # The simulation leaves out a workload whose pods are refused, so add it here.
    left_out = (
        target
        for name, target in created.items()
        if name in applied_base.scenario.refusals_by_workload
    )
    cluster = applied_base.after.with_objects(workloads_of(left_out))
    plan = plan_apply(change, cluster, applied_base.control_plane.server, assume_removal=True)
    updates = (target for target in plan.targets if target.shown_name in created)
    if not any(
        update.refused_fields
        or (update.difference == CHANGED and update.shown_name not in not_running)
        for update in updates
    ):
        return []

    known_keys = {finding.key for finding in findings}
    note = Row(Label.NOTE, "the cluster lacks it, so it is created from the base first")
    findings_of_update, _ = find(plan)
    errors = []
    for finding in findings_of_update:
        if finding.object not in created or finding.key in known_keys or not is_error(finding):
            continue
        if finding.object not in not_running or _is_refused_change(finding):
            errors.append(finding.with_rows(note))
    return errors


def with_origins(result: ChangeResult, applied: SimulatedApply) -> list[Issue]:
    """Return the risks and doubts of the change, each with an origin to report it at.

    A risk without an origin is attributed to its workload. Any other issue without one is
    attributed to the first object that the apply changes, or else writes. It is dropped if the
    apply writes nothing.
    """
    writes = applied.plan.sync.writes
    changed_workloads = (target.shown_name for target in applied.changed_targets)
    changed_objects = (name for name, write in writes.items() if not write.is_unchanged)
    fallback = next(chain(changed_workloads, changed_objects, writes), None)

    found = split_by_obstacle(result.issues)
    issues = [issue for issue in found if issue.origin]
    without_origin = Assessment.of_issues([issue for issue in found if not issue.origin])
    for risk in without_origin.risks:
        if name := risk.workload or fallback:
            owners = [target.owner for target in applied.plan.targets_without_new_pods]
            issues.append(attribute_to_object(risk, name, HarmByApply(applied, [risk], owners)))
    if fallback:
        issues += (attribute_to_object(doubt, fallback) for doubt in without_origin.doubts)
    issues = [as_error_unless_filled_in(issue, applied.plan) for issue in issues]
    return [_in_terms_of_manifest(issue, applied) for issue in issues]


def _in_terms_of_manifest(issue: Issue, applied: SimulatedApply) -> Issue:
    """Relate the issue's origin to what the manifest says: its replicas, and its own fields."""
    origin = origin_of(issue).with_rows()  # this sorts the rows, and limits their number
    if (target := applied.targets_by_name.get(origin.object)) is None:
        return issue.with_origin(origin)
    origin = _with_note_on_replicas(origin, issue.topic, target)
    if isinstance(issue, Risk):
        origin = _point_at_custom_resource(origin, applied)
    return issue.with_origin(origin)


def _with_note_on_replicas(origin: RiskOrigin, topic: RiskTopic, target: Target) -> RiskOrigin:
    """Add a note if the workload was tested with an autoscaler's replicas, not the manifest's."""
    depends_on_replicas = topic.prevents_scheduling or topic.is_conditional
    # `replicas_during_dip` is set if the apply lowers the replicas until the autoscaler raises them
    # again.
    is_next_rollout_with_dip = (
        origin.about == NEXT_ROLLOUT and target.replicas_during_dip is not None
    )
    if not target.is_autoscaled or not depends_on_replicas or is_next_rollout_with_dip:
        return origin
    assert target.scaling is not None
    return origin.with_rows(Row(Label.NOTE, target.scaling.describe_tested_replicas("it")))


def _point_at_custom_resource(origin: RiskOrigin, applied: SimulatedApply) -> RiskOrigin:
    """Make a risk of an operator's pods point at the fields of its custom resource."""
    for change in applied.plan.resource_changes:
        if change.shown_name == origin.object and change.target is not None:
            pods = applied.for_new_pods.pods(change.target)
            # A resource can have several sets of pods. The first failing pod shows which to blame.
            waiting = [live.pod.name for live in pods if not live.node][:1]
            refused = islice(applied.refused_pods(change.target, origin.refusal), 1)
            return replace(
                origin,
                suspect_fields=change.to_resource_fields(origin.suspect_fields, waiting or refused),
            )
    return origin
