"""Audits one CronJob or HPA, so that `kschedx why` says the same about it as `check --all`."""

from kschedx.advice.fixes import Fixes
from kschedx.answers.manifests.audit import audit_cluster
from kschedx.answers.question.assumed_nodes import with_assumed_nodes
from kschedx.answers.question.setup import Setup
from kschedx.base.errors import KschedxError
from kschedx.changes.detection.audit.scope import AuditScope
from kschedx.model.api.node import Node
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.missing_owners import with_implied_replica_sets
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.output.reports.why import WaitingFault
from kschedx.replay.engine.scheduler import Ability


def waiting_fault_of(
    name: ObjectName, snapshot: Snapshot, setup: Setup, *, with_fixes: bool
) -> WaitingFault | None:
    """Return the worst fault that waits for the object; None if the input shows none."""
    if snapshot.unknown_fields or Ability.SIMULATE not in setup.scheduler.abilities:
        return None  # pasted text lacks fields that a simulation needs
    snapshot = with_assumed_nodes(with_implied_replica_sets(snapshot))
    if not snapshot.all(Node):
        return None
    scope = AuditScope(objects=frozenset([name]))
    try:
        result = audit_cluster(snapshot, scope, setup, max_fixed_problems=1 if with_fixes else 0)
    except KschedxError:  # `why` still answers about the present, and promises nothing more
        return None
    for finding in result.findings:
        if finding.object == name and finding.assessment.risks:
            fixes = Fixes(finding.fixes) if with_fixes else None
            return WaitingFault(finding.rule, finding.message, finding.rows, fixes)
    return None
