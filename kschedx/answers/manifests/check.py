"""The answer of `kschedx check`: the problems that applying a set of manifests would cause.

The apply is simulated in a snapshot of the cluster. With --no-cluster, the snapshot is an "assumed
cluster", whose nodes are made up to suit the manifests. A finding is a violation of one rule by one
object, such as a Deployment whose new pods fit no node. The "base" is the previous version of the
manifests; what is already wrong with it is not reported.
"""

from collections.abc import Iterator, Sequence
from functools import partial

from kschedx.answers.manifests.check_result import (
    CheckedApply,
    CheckNotes,
    CheckResult,
    check_report,
    doubts_left_out,
    worst_outcome,
)
from kschedx.answers.question.failed_reads import require_reads_for_findings
from kschedx.answers.question.limited import with_work_limit
from kschedx.answers.question.needed_configs import (
    assumed_from_file,
    is_file_input,
    needs_of_apply,
    simulate_with_needed_configs,
)
from kschedx.answers.question.needed_links import plan_with_link_ends
from kschedx.answers.question.setup import Setup, control_plane_of
from kschedx.base.record import replace
from kschedx.base.words import join_few_names, join_names
from kschedx.changes.deploy.manifests.plan import ManifestChange
from kschedx.changes.deploy.manifests.planning import notes_on_unseen_deletions
from kschedx.changes.deploy.manifests.removals import (
    notes_on_removed_workloads,
)
from kschedx.changes.deploy.manifests.simulated import SimulatedApply
from kschedx.changes.deploy.operated.pod_sets import custom_resources_in
from kschedx.changes.deploy.target import CHANGED, NEW, Target
from kschedx.changes.detection.assumptions import assumptions_of
from kschedx.changes.detection.changed_objects import changed_objects
from kschedx.changes.detection.dry_runs import dry_run_notes
from kschedx.changes.detection.manifests import result_of_writes
from kschedx.changes.detection.new_pods.additions import assumed_additions, notes_on_additions
from kschedx.changes.detection.result import AssessmentOptions
from kschedx.changes.verdicts.risk import ChangeOutcome, RiskTopic, Verdict
from kschedx.findings.assumed_cluster import (
    describe_assumed_cluster,
    lacks_assumed_node,
    smaller_assumed_clusters,
    with_base_installed,
)
from kschedx.findings.baseline import with_current_names
from kschedx.findings.check import add_fixes, compare_with_base, find, merge_removal_cases
from kschedx.findings.fields import with_fields
from kschedx.findings.findings import Finding, worse_than
from kschedx.findings.rules import NOT_CHECKED, RULE_OF_TOPIC, is_error, outcome_of
from kschedx.findings.settings import CheckSettings
from kschedx.input.files.earlier_hooks import with_earlier_hook, with_same_hook_as
from kschedx.input.files.hooks import EarlierHook
from kschedx.input.files.manifests import Manifests
from kschedx.model.api.node import Node
from kschedx.model.api.optional import QUEUE_LABEL
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.expendable import (
    expendable_class_names,
    has_expendable_pods,
    with_expendable_classes,
)
from kschedx.model.snapshot.snapshot import Snapshot, Source
from kschedx.output.reports.check import Checked, CheckReport
from kschedx.replay.apiserver.evidence import evidence_for
lazy from kschedx.findings.removal_warnings import with_warnings_of_one_case


def check(snapshot: Snapshot, change: ManifestChange, setup: Setup) -> CheckReport:
    """Return the report on one cluster, with the default settings and no baseline."""
    return check_report(check_cluster(snapshot, change, setup), CheckSettings())


@with_work_limit
def check_cluster(  # noqa: PLR0913
    snapshot: Snapshot,
    change: ManifestChange,
    setup: Setup,
    settings: CheckSettings | None = None,
    accepted: Sequence[Finding] = (),
    *,
    with_fixes: bool = True,
) -> CheckResult:
    """Check what problems a change to the manifests would cause in a cluster.

    Findings that the previous manifests (--base) already have are left out. So are the findings in
    `accepted`, the user's baseline of known problems. Raises KschedxError if a scheduler
    configuration cannot be read.
    """
    settings = settings or CheckSettings()
    in_base = expendable_class_names(change.base.items if change.base else ())
    snapshot = with_expendable_classes(snapshot, (*settings.fail_on.expendable_classes, *in_base))
    check_apply = partial(_check_apply, snapshot, setup, settings, accepted, with_fixes=with_fixes)
    result = check_apply(change)
    for hook in change.manifests.earlier_hooks:
        manifests = with_earlier_hook(change.manifests, hook)
        base = with_same_hook_as(change.base, hook) if change.base else None
        part = check_apply(replace(change, manifests=manifests, base=base), only=hook)
        result = result.with_part(part)
    return result


def _check_apply(  # noqa: PLR0913
    snapshot: Snapshot,
    setup: Setup,
    settings: CheckSettings,
    accepted: Sequence[Finding],
    change: ManifestChange,
    *,
    with_fixes: bool,
    only: EarlierHook | None = None,
) -> CheckResult:
    """Check manifests with one object of each name. With `only`, report just on that hook."""
    assumed_cluster_notes = (describe_assumed_cluster(snapshot),) if snapshot.is_invented else ()
    find_in = partial(
        _collect_findings, change=change, setup=setup, settings=settings, with_fixes=with_fixes
    )
    (new, in_base, applied), unread_configs = simulate_with_needed_configs(
        find_in, lambda found: needs_of_apply(found[-1]), snapshot, setup
    )
    if is_file_input(snapshot, setup):
        unread_configs = assumed_from_file(needs_of_apply(applied), snapshot)
    is_cluster_assumed = bool(assumed_cluster_notes)
    if is_cluster_assumed:
        # Pods that must keep apart may spread to the nodes that were assumed for other workloads,
        # which hides that their own nodes are too few. Check them in a smaller cluster too.
        for cluster, workloads in smaller_assumed_clusters(change, snapshot):
            seen_keys = {finding.key for finding in (*new, *in_base)}
            more_new, more_in_base, _ = find_in(cluster)
            new += (f for f in more_new if f.object in workloads and f.key not in seen_keys)
            in_base += (f for f in more_in_base if f.object in workloads and f.key not in seen_keys)
    if only is not None:
        new = _findings_about(only, new)
        in_base = _findings_about(only, in_base)

    plan = applied.plan
    manifests = plan.manifests
    snapshot = plan.before
    enabled = settings.apply_to(new)
    # Keep the findings that the baseline lacks, or that are worse than in the baseline.
    reported = worse_than(enabled, with_current_names(accepted, enabled, manifests.items))
    accepted_count = len(enabled) - len(reported)
    accepted_doubts = doubts_left_out(enabled, reported)
    reported = [
        add_fixes(finding, lacks_node=lacks_assumed_node(finding, change, snapshot))
        if with_fixes
        else replace(finding, fixes=(), facts=None, search=None)
        for finding in _without_repeated_risks(reported)
    ]
    if any(finding.suspect_fields for finding in reported):
        reported = list(with_fields(reported, manifests))

    failing = {finding.object for finding in reported if is_error(finding)}
    additions = tuple(assumed_additions(applied, reported))
    # These notes say what the verdict does not cover. Some of them only qualify a pass.
    limits = (
        *assumed_cluster_notes,
        *snapshot.warnings,
        *setup.scheduler.doubts,
        *plan.notes_on_limits(failing),
        *notes_on_unseen_deletions(change, snapshot),
        *notes_on_removed_workloads(plan, change),
        *dry_run_notes(list(plan.sync.writes.values()), snapshot, deletes=bool(plan.pruned)),
        *notes_on_additions(additions),
        *_expendable_notes(applied, reported),
    )
    known = tuple(finding.message for finding in settings.apply_to(in_base))
    apply = CheckedApply(
        scheduler=setup.scheduler.name,
        version_assumed=setup.version_assumed,
        node_count=0 if snapshot.has_unread_nodes else len(snapshot.all(Node)),
        nodes_unread=snapshot.has_unread_nodes,
        cluster_assumed=is_cluster_assumed,
        compared_to_base=change.base is not None,
        outcome=worst_outcome(map(outcome_of, new)),
        checked=_list_checked_objects(applied, new),
        not_checked=tuple(sorted({f.object for f in new if f.leaves_object_unchecked})),
        deleted=tuple(sorted(map(ObjectName.of, plan.pruned))),
        rolled_out=tuple(target.shown_name for target in applied.targets if _rolls_out(target)),
        seem_unchanged=plan.seem_unchanged,
        assumptions=(*assumptions_of(plan.sync.writes.values(), (), snapshot), *unread_configs),
        writes=evidence_for(plan.sync.writes.values()),
        changes=changed_objects(result_of_writes(applied)),
        in_base=len(known),
        known=known,
    )
    all_notes = (*manifests.skipped_notes, *plan.notes(), *limits, *_batch_scheduler_notes(applied))
    notes = CheckNotes(all_notes, limits, manifests.skipped_notes, additions)
    findings = tuple(sorted(reported, key=lambda finding: finding.sort_key))
    return CheckResult(findings, accepted_count, apply, notes, accepted_doubts=accepted_doubts)


def _expendable_notes(applied: SimulatedApply, findings: Sequence[Finding]) -> Iterator[str]:
    """Yield a note on the expendable pods that give way, unless a finding's table has them."""
    if not has_expendable_pods(applied.before):
        return
    # Even the rollout of a new image may need room for an extra pod.
    rolling = tuple(applied.changed_targets)
    run = replace(applied.scenario, rolling=rolling).simulate() if rolling else applied
    shown = {effect.owner for finding in findings for effect in finding.effects}
    effects = (effect for effect in run.result.effects if effect.owner not in shown)
    if names := sorted(str(effect.workload) for effect in effects if effect.gives_way):
        # This is one order of events, and another may spare them.
        yield f"expendable pods of {join_few_names(names)} may have to give up their room"


def _findings_about(hook: EarlierHook, findings: Sequence[Finding]) -> list[Finding]:
    """Return the findings about a hook, marked so that they lead to its own manifest."""
    return [
        replace(finding, later_namesakes=hook.later_namesakes)
        for finding in findings
        if finding.object == ObjectName(*hook.key) and not finding.is_about_unchecked_input
    ]


def _list_checked_objects(
    applied: SimulatedApply, findings: Sequence[Finding]
) -> tuple[Checked, ...]:
    """Return the objects that the report lists as checked, in the order of the manifest files."""
    plan = applied.plan
    manifests = plan.manifests
    targets = (
        Checked(target.shown_name, target.place, target.difference) for target in applied.targets
    )
    hooks = (
        Checked(ObjectName.of(hook.item), manifests.source(hook.item), NEW)
        for hook in manifests.hooks
    )
    volcano_jobs = (
        Checked(ObjectName.of(job), manifests.source(job), NEW)
        for job in manifests.new_volcano_jobs(plan.before)
    )
    resources = (
        Checked(ObjectName.of(item), manifests.source(item), difference)
        for resource_change in plan.resource_changes
        for item, difference in resource_change.resources_without_workload()
    )
    # A resource in a queue of Kueue is left out if its only findings say "not checked".
    judged = {finding.object for finding in findings if finding.rule != NOT_CHECKED}
    not_judged = {finding.object for finding in findings} - judged
    queued = (
        Checked(name, place, NEW)
        for name, place in _queued_resources(manifests)
        if name not in not_judged
    )
    return tuple(sorted({*targets, *hooks, *volcano_jobs, *resources, *queued}, key=_file_order))


def _collect_findings(
    snapshot: Snapshot,
    change: ManifestChange,
    setup: Setup,
    settings: CheckSettings,
    *,
    with_fixes: bool,
) -> tuple[list[Finding], list[Finding], SimulatedApply]:
    """Simulate the apply in one cluster, and compare its findings with those of the base.

    Return the new findings, the findings that the base has too, and the simulation.
    """
    if snapshot.is_invented and change.base is not None:
        # An assumed cluster does not run the previous version yet, so install that first.
        snapshot = with_base_installed(snapshot, change.base, control_plane_of(setup, snapshot))
    plan, removals = plan_with_link_ends(change, snapshot, setup)
    snapshot = plan.before
    control_plane = control_plane_of(setup, snapshot)

    node_loss = (
        settings.node_loss
        and RULE_OF_TOPIC[RiskTopic.NODE_LOSS].code not in settings.disabled_rules
    )
    options = AssessmentOptions(
        event_order="worst",
        reports_existing_problems=True,
        tests_node_loss=node_loss,
        lists_obstacles=True,
    )
    find_in = partial(find, control_plane, options, with_fixes=with_fixes)
    findings, applied = find_in(plan)
    require_reads_for_findings(snapshot, findings)
    # A finding about the input itself is always reported, even if the base has it too.
    about_input = [finding for finding in findings if finding.is_about_unchecked_input]
    findings = [finding for finding in findings if not finding.is_about_unchecked_input]
    if removals is None:
        new, in_base = compare_with_base(findings, change, plan, find_in)
    else:
        # It is unknown whether the apply removes what the manifests lack, so check both cases.
        if_removed, _ = find_in(removals.plan_if_removed, with_fixes=False)
        # That a deletion is not simulated is worth a note only if the deletion is certain.
        if_removed = [finding for finding in if_removed if not finding.is_about_deletion]
        merged = merge_removal_cases(findings, if_removed, removals)
        new, in_base = compare_with_base(merged, change, plan, find_in)
        new = list(with_warnings_of_one_case(new, findings, if_removed, removals))
    return [*_without_repeated_failures(new), *about_input], in_base, applied


def _rolls_out(target: Target) -> bool:
    """Return whether the apply replaces the pods of an existing workload."""
    workload = target.rollable
    return (
        target.difference == CHANGED
        and workload is not None
        and workload.replaces_pods
        and workload.replicas > 0
    )


def _without_repeated_failures(findings: Sequence[Finding]) -> Iterator[Finding]:
    """Yield the findings, without "already-failing" if another finding warns of the same pods."""
    others = (finding for finding in findings if finding.topic is not RiskTopic.ALREADY_FAILING)
    warned_objects = {
        finding.object
        for finding in others
        if finding.topic.prevents_scheduling or outcome_of(finding) is ChangeOutcome.AT_RISK
    }
    return (
        finding
        for finding in findings
        if finding.topic is not RiskTopic.ALREADY_FAILING or finding.object not in warned_objects
    )


def _without_repeated_risks(findings: Sequence[Finding]) -> list[Finding]:
    """Leave out the findings that add nothing to the others.

    A finding of the catch-all rule for other risks is left out if more specific findings cover its
    risks, or if the API server refuses its object anyway. The remaining ones go last.
    """
    catch_all_rule = RULE_OF_TOPIC[RiskTopic.OTHER].code
    conflicts = {finding.object for finding in findings if finding.topic is RiskTopic.CONFLICT}
    specific = []
    for finding in findings:
        # The finding about a conflict already says which replicas a forced apply would reset.
        repeats_conflict = finding.topic is RiskTopic.RESET_REPLICAS and finding.object in conflicts
        if finding.rule != catch_all_rule and not repeats_conflict:
            specific.append(finding)

    covered_risks = {risk.key for finding in specific for risk in finding.assessment.risks}
    refused = {
        finding.object for finding in specific if finding.assessment.verdict is Verdict.REFUSED
    }
    remaining = []
    for finding in findings:
        if finding.rule != catch_all_rule or finding.object in refused:
            continue
        if any(risk.key not in covered_risks for risk in finding.assessment.risks):
            remaining.append(finding)
    return specific + remaining


def _queued_resources(manifests: Manifests) -> Iterator[tuple[ObjectName, Source | None]]:
    """Yield the custom resources that name a queue of Kueue, each with its place in the files."""
    for resource in manifests.custom_resources:
        if QUEUE_LABEL in resource.labels:
            yield ObjectName(resource.kind, resource.namespace, resource.name), resource.source
    for item in custom_resources_in(manifests.applied_objects):
        if QUEUE_LABEL in item.metadata.labels:
            yield ObjectName.of(item), manifests.source(item)


def _batch_scheduler_notes(applied: SimulatedApply) -> Iterator[str]:
    """Yield a note for each batch scheduler that the pods in the manifests use."""
    schedulers = applied.world.batch_schedulers
    for name in schedulers:
        pods = applied.world.store.pods.with_keys(applied.targets_by_pod)
        owners = {
            str(applied.targets_by_pod[live.key].shown_name)
            for live in pods
            if live.pod.spec.scheduler_name == name
        }
        if owners:
            yield (
                f"{schedulers[name].name} decides about {join_names(sorted(owners))}. It runs once "
                f"a second, after kube-scheduler, and takes the first of several equal nodes"
            )


def _file_order(item: Checked) -> tuple[str, int, int, ObjectName]:
    place = item.place or Source("")
    return place.file, place.line, place.column, item.object
