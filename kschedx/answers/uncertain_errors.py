"""Turns the errors of `check` that may not be real into warnings."""

from collections.abc import Callable
from typing import Final

from kschedx.base.record import replace
from kschedx.changes.deploy.manifests.plan import ManifestChange
from kschedx.changes.verdicts.risk import RiskTopic
from kschedx.findings.findings import Finding, Severity
from kschedx.findings.settings import CheckSettings
from kschedx.model.api.workloads.workload import Scalable
from kschedx.output.reports.check import CheckReport
from kschedx.replay.simulate.pod_limit import MAX_PODS_IN_CLUSTER

_NEED_NODES: Final = (RiskTopic.NO_NODE, RiskTopic.DEADLOCK, RiskTopic.NEVER_ROLLS)
_MAX_NODES: Final = 200
UNDEPLOYED: Final = "nothing in the repository deploys it; if you do, name its folder"


def with_warnings(
    report: CheckReport, settings: CheckSettings, is_uncertain: Callable[[Finding], bool], note: str
) -> CheckReport:
    """Return the report in which each uncertain error is a warning with this note."""
    findings = settings.apply_to(
        each.as_warning(note) if each.severity is Severity.ERROR and is_uncertain(each) else each
        for each in report.findings
    )
    return replace(report, findings=tuple(sorted(findings, key=lambda finding: finding.order)))


def for_any_number_of_nodes(
    report: CheckReport,
    change: ManifestChange,
    settings: CheckSettings,
    check_with: Callable[[int], CheckReport],
) -> CheckReport:
    """Keep only those errors that `check_with` also finds with plenty of nodes."""
    suspects = [finding for finding in report.findings if _may_lack_nodes(finding)]
    if not suspects:
        return report
    # Each pod that waits or runs may need a node of its own, and so may its successor.
    replicas = (item.replicas for item in change.manifests.items if isinstance(item, Scalable))
    pods = (
        max(replicas, default=0) + report.node_count + sum(finding.amount for finding in suspects)
    )
    findings = check_with(min(2 * pods, _MAX_NODES)).findings
    failing = {finding.object for finding in findings if finding.topic in _NEED_NODES}

    def passes(finding: Finding) -> bool:
        return _may_lack_nodes(finding) and finding.object not in failing

    return with_warnings(
        report, settings, passes, "it works with more nodes than the check assumes"
    )


def _may_lack_nodes(finding: Finding) -> bool:
    """Return whether a larger cluster, of a size that Kubernetes supports, may end a finding."""
    return finding.topic in _NEED_NODES and finding.amount <= MAX_PODS_IN_CLUSTER
