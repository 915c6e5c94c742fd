"""Audits one CronJob or HPA, so that `kschedx why` says the same about it as `check --all`."""

from kschedx.advice.fixes import Fixes
from kschedx.answers.manifests.audit import audit_cluster
from kschedx.answers.question.assumed_nodes import with_assumed_nodes
from kschedx.answers.question.setup import Setup
from kschedx.base.errors import KschedxError
from kschedx.base.record import Record
from kschedx.changes.detection.audit.scope import AuditScope
from kschedx.findings.findings import Severity
from kschedx.model.api.horizontal_autoscaler import HorizontalPodAutoscaler
from kschedx.model.api.node import Node
from kschedx.model.api.workloads.job import CronJob
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.missing_owners import with_implied_replica_sets
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.output.reports.why import WaitingFault
from kschedx.replay.engine.scheduler import Ability


class Outlook(Record):
    """What an audit says about the next run of a CronJob, or the maximum of an HPA."""

    fault: WaitingFault | None = None
    """The worst fault; None if the input shows none."""
    doubts: tuple[str, ...] = ()
    """Clauses on what was not checked, and could hide a fault."""


def outlook_of(name: ObjectName, snapshot: Snapshot, setup: Setup, *, with_fixes: bool) -> Outlook:
    """Audit one CronJob, or one HPA together with the workload that it scales."""
    cron_job = snapshot.get(CronJob, name.key) if name.kind == CronJob.kind_name else None
    if cron_job is not None and cron_job.spec.suspend:
        return Outlook()  # it has no next run
    subject = "its next run" if cron_job else "the maximum of its autoscaler"
    snapshot = with_assumed_nodes(with_implied_replica_sets(snapshot))
    if why := _why_not_auditable(snapshot, setup):
        return Outlook(doubts=(f"{subject} is not checked: {why}",))
    objects = frozenset([name, *_scaled_workloads(name, snapshot)])
    scope = AuditScope(name.namespace, objects)
    try:
        result = audit_cluster(snapshot, scope, setup, max_fixed_problems=None if with_fixes else 0)
    except KschedxError as error:  # `why` still answers about the present
        return Outlook(doubts=(f"{subject} is not checked: {error.message}",))
    doubts = tuple(
        finding.message if finding.object in objects else f"for {subject}, {finding.message}"
        for finding in result.findings
        if not finding.assessment.risks
    )
    faults = [finding for finding in result.findings if finding.assessment.risks]
    if not faults:
        return Outlook(doubts=doubts)
    # Among warnings, one about the object itself comes before one about its workload.
    worst = min(faults, key=lambda each: (each.severity is not Severity.ERROR, each.object != name))
    fixes = Fixes(worst.fixes) if with_fixes else None
    return Outlook(WaitingFault(worst.rule, worst.message, worst.rows, fixes), doubts)


def _why_not_auditable(snapshot: Snapshot, setup: Setup) -> str:
    """Return why no future pod can be simulated; "" if one can."""
    if snapshot.coverage.has_excerpts:  # as in pasted text
        return "the input lacks fields that a simulation needs"
    if Ability.SIMULATE not in setup.scheduler.abilities:
        return f"{setup.scheduler.name} cannot be simulated"
    return "" if snapshot.all(Node) else "the input has no nodes"


def _scaled_workloads(name: ObjectName, snapshot: Snapshot) -> list[ObjectName]:
    """Return the workload of an HPA, whose faults stop a scale-up too; none for a CronJob."""
    if name.kind != HorizontalPodAutoscaler.kind_name:
        return []
    target = snapshot.all(HorizontalPodAutoscaler)[name.key].spec.scale_target_ref
    return [ObjectName(target.kind, name.namespace, target.name)]
