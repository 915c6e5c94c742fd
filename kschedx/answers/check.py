"""The answer of `kschedx check`: the problems that applying a set of manifests would cause."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from functools import partial

from kschedx.answers.limited import with_work_limit
from kschedx.answers.setup import Setup, control_plane_of
from kschedx.base.words import join_names
from kschedx.changes.deploy.manifests.plan import (
    ManifestChange,
    plan_apply,
    unseen_deletions,
)
from kschedx.changes.deploy.manifests.removals import find_unknown_removals
from kschedx.changes.deploy.manifests.simulated import SimulatedApply
from kschedx.changes.deploy.operated.pod_sets import resources_in
from kschedx.changes.deploy.target import CHANGED, NEW, Target
from kschedx.changes.detection.assumptions import assumptions_of
from kschedx.changes.detection.dry_runs import dry_run_notes, unasked_policies
from kschedx.changes.detection.new_pods.additions import assumed_additions, notes_on_additions
from kschedx.changes.detection.result import AssessmentOptions
from kschedx.changes.verdicts.risk import RiskTopic, Verdict
from kschedx.findings.assumed_cluster import (
    assumption,
    lacks_assumed_node,
    own_clusters,
    with_base,
)
from kschedx.findings.baseline import with_current_names
from kschedx.findings.check import advised, compare_with_base, find, merge_both_cases
from kschedx.findings.fields import with_fields
from kschedx.findings.findings import Checked, CheckOutcome, Finding, worse_than
from kschedx.findings.rules import NOT_CHECKED, RULE_OF_TOPIC, is_error, outcome_of
from kschedx.findings.settings import CheckSettings
from kschedx.model.api.node import Node
from kschedx.model.api.optional import QUEUE_LABEL
from kschedx.model.cluster.missing_facts import assumed_no_quota
from kschedx.model.cluster.references import ObjectName
from kschedx.model.snapshot.files.manifests import Manifests
from kschedx.model.snapshot.snapshot import Snapshot, Source
from kschedx.output.reports.check import CheckReport


@with_work_limit
def check(  # noqa: PLR0913
    snapshot: Snapshot,
    change: ManifestChange,
    setup: Setup,
    settings: CheckSettings | None = None,
    accepted: Sequence[Finding] = (),
    *,
    with_fixes: bool = True,
) -> CheckReport:
    """Check what problems a change to the manifests would cause in a cluster.

    Findings that the previous manifests (--base) already have are left out. So are the findings in
    `accepted`, the user's baseline of known problems. Raises KschedxError if a scheduler
    configuration cannot be read.
    """
    settings = settings or CheckSettings()
    assumed = (assumption(snapshot),) if snapshot.assumed_nodes else ()
    find_in = partial(_find, change=change, setup=setup, settings=settings, with_fixes=with_fixes)
    new, in_base, applied = find_in(snapshot)
    for cluster, workloads in own_clusters(change, snapshot) if assumed else ():
        keys = {finding.key for finding in (*new, *in_base)}
        more, known, _ = find_in(cluster)
        new += (each for each in more if each.object in workloads and each.key not in keys)
        in_base += (each for each in known if each.object in workloads and each.key not in keys)
    plan = applied.plan
    manifests = plan.manifests
    snapshot = plan.before
    enabled = settings.apply_to(new)
    reported = worse_than(enabled, with_current_names(accepted, enabled, manifests.items))
    accepted_count = len(enabled) - len(reported)
    reported = [
        advised(finding, lacks_node=lacks_assumed_node(finding, change, snapshot))
        for finding in _without_repeated_risks(reported)
    ]
    if any(finding.suspects for finding in reported):
        reported = list(with_fields(reported, manifests))
    targets = (Checked(t.shown, t.place, t.change) for t in applied.targets)
    hooks = (
        Checked(ObjectName.of(hook.item), manifests.source(hook.item), NEW)
        for hook in manifests.hooks
    )
    jobs = (
        Checked(ObjectName.of(job), manifests.source(job), NEW)
        for job in manifests.new_volcano_jobs(snapshot)
    )
    resources = (
        Checked(ObjectName.of(item), manifests.source(item), difference)
        for resource_change in plan.resources
        for item, difference in resource_change.without_workload()
    )
    failing = {finding.object for finding in reported if is_error(finding)}
    additions = tuple(assumed_additions(applied, reported))
    limits = (
        *assumed,
        *snapshot.warnings,
        *setup.scheduler.doubts,
        *plan.limits(failing),
        *unseen_deletions(change, snapshot),
        *dry_run_notes(list(plan.sync.writes.values()), snapshot, deletes=bool(plan.pruned)),
        *(() if reported else unasked_policies(plan.writes, snapshot)),
        *(() if failing or not applied.targets else assumed_no_quota(snapshot)),
        *notes_on_additions(additions),
    )
    judged = {finding.object for finding in new if finding.rule != NOT_CHECKED}
    queued = (
        Checked(name, place, NEW)
        for name, place in _queued_resources(manifests)
        if name in judged or all(finding.object != name for finding in new)
    )
    return CheckReport(
        scheduler=setup.scheduler.name,
        version_assumed=setup.version_assumed,
        node_count=len(snapshot.all(Node)),
        cluster_assumed=bool(assumed),
        checked=tuple(sorted({*targets, *hooks, *jobs, *resources, *queued}, key=_order)),
        findings=tuple(sorted(reported, key=lambda finding: finding.order)),
        outcome=min(
            map(outcome_of, new), key=list(CheckOutcome).index, default=CheckOutcome.PASSES
        ),
        strictness=settings.fail_on,
        assumptions=assumptions_of(plan.sync.writes.values(), (), snapshot),
        accepted=accepted_count,
        in_base=len(settings.apply_to(in_base)),
        known=tuple(finding.message for finding in settings.apply_to(in_base)),
        compared_to_base=change.base is not None,
        not_checked=tuple(sorted({f.object for f in new if f.leaves_unchecked})),
        deleted=tuple(sorted(map(ObjectName.of, plan.pruned))),
        rolled_out=tuple(t.shown for t in applied.targets if _rolls_out(t)),
        seem_unchanged=plan.seem_unchanged,
        additions=additions,
        limits=limits,
        skipped=manifests.skipped,
        notes=(*manifests.skipped, *plan.notes(), *limits, *_batch_scheduler_notes(applied)),
    )


def _find(
    snapshot: Snapshot,
    change: ManifestChange,
    setup: Setup,
    settings: CheckSettings,
    *,
    with_fixes: bool,
) -> tuple[list[Finding], list[Finding], SimulatedApply]:
    """Return the new findings, those that the base has too, and the simulated cluster."""
    control_plane = control_plane_of(setup, snapshot)
    if snapshot.assumed_nodes and change.base is not None:
        snapshot = with_base(snapshot, change.base, control_plane)
        control_plane = control_plane_of(setup, snapshot)

    node_loss = (
        settings.node_loss and RULE_OF_TOPIC[RiskTopic.NODE_LOSS].code not in settings.disabled
    )
    options = AssessmentOptions(order="worst", as_it_stands=True, node_loss=node_loss)
    find_in = partial(find, control_plane, options, with_fixes=with_fixes)
    plan = plan_apply(change, snapshot, control_plane.server)
    findings, applied = find_in(plan)
    about_input = [finding for finding in findings if finding.about_input]
    findings = [finding for finding in findings if not finding.about_input]
    if (removals := find_unknown_removals(plan, change)) is not None:
        findings = merge_both_cases(
            findings, find_in(removals.removing, with_fixes=False)[0], removals
        )
    new, in_base = compare_with_base(findings, change, plan, find_in)
    return [*_without_repeats(new), *about_input], in_base, applied


def _rolls_out(target: Target) -> bool:
    item = target.rollable
    return (
        target.change == CHANGED and item is not None and item.replaces_pods and item.replicas > 0
    )


def _without_repeats(findings: Sequence[Finding]) -> Iterator[Finding]:
    """Yield the findings, but "already-failing" only if no other warns of those pods."""
    others = (finding for finding in findings if finding.topic is not RiskTopic.ALREADY_FAILING)
    at_risk = CheckOutcome.AT_RISK
    named = {
        finding.object
        for finding in others
        if finding.topic.stops_pods or outcome_of(finding) is at_risk
    }
    return (
        finding
        for finding in findings
        if finding.topic is not RiskTopic.ALREADY_FAILING or finding.object not in named
    )


def _without_repeated_risks(findings: Sequence[Finding]) -> list[Finding]:
    """Leave out the notes whose risk another finding has, or whose change is refused.

    A conflict says itself which replicas a forced apply would reset.
    """
    other_risk = RULE_OF_TOPIC[RiskTopic.OTHER].code
    conflicts = {finding.object for finding in findings if finding.topic is RiskTopic.CONFLICT}
    others = [
        f
        for f in findings
        if f.rule != other_risk
        if f.topic is not RiskTopic.RESET_REPLICAS or f.object not in conflicts
    ]
    said = {risk.key for finding in others for risk in finding.assessment.risks}
    refused = {each.object for each in others if each.assessment.verdict is Verdict.REFUSED}
    notes = (each for each in findings if each.rule == other_risk and each.object not in refused)
    return others + [f for f in notes if any(risk.key not in said for risk in f.assessment.risks)]


def _queued_resources(manifests: Manifests) -> Iterator[tuple[ObjectName, Source | None]]:
    """Yield the custom resources that name a queue of Kueue, each with its place."""
    for resource in manifests.custom:
        if QUEUE_LABEL in resource.labels:
            yield ObjectName(resource.kind, resource.namespace, resource.name), resource.source
    for item in resources_in(manifests.objects):
        if QUEUE_LABEL in item.metadata.labels:
            yield ObjectName.of(item), manifests.source(item)


def _batch_scheduler_notes(applied: SimulatedApply) -> Iterator[str]:
    """Yield a note for each batch scheduler that the pods in the manifests use."""
    schedulers = applied.world.batch_schedulers
    for name in schedulers:
        pods = applied.world.store.pods.with_keys(applied.by_pod)
        names = {
            str(applied.by_pod[p.key].shown) for p in pods if p.pod.spec.scheduler_name == name
        }
        if names:
            yield (
                f"{schedulers[name].name} decides about {join_names(sorted(names))}. It runs once "
                f"a second, after kube-scheduler, and takes the first of several equal nodes"
            )


def _order(item: Checked) -> tuple[str, int, int, ObjectName]:
    place = item.place or Source("")
    return place.file, place.line, place.column, item.object
