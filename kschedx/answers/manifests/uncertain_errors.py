"""Downgrades errors of `kschedx check` to warnings if they may not occur in the real cluster.

`check` reports each problem of the user's manifests as a *finding* with a severity. Without a real
cluster it assumes a number of nodes, so "this pod finds no node" may only mean that the guess was
too small. A manifest that nothing in the repository deploys may never be applied at all.
"""

from collections.abc import Callable
from typing import Final

from kschedx.answers.manifests.check_result import CheckResult
from kschedx.base.record import replace
from kschedx.changes.deploy.manifests.plan import ManifestChange
from kschedx.changes.verdicts.risk import RiskTopic
from kschedx.findings.findings import Finding, Severity
from kschedx.findings.settings import CheckSettings
from kschedx.model.api.workloads.workload import Scalable
from kschedx.replay.simulate.pod_limit import MAX_PODS_IN_CLUSTER

_NODE_SHORTAGE_TOPICS: Final = (RiskTopic.NO_NODE, RiskTopic.DEADLOCK, RiskTopic.NEVER_ROLLS)
"""The topics of the findings that can be caused by a cluster with too few nodes."""
_MAX_NODES: Final = 200
"""The most nodes with which a check is repeated."""
UNDEPLOYED_NOTE: Final = "nothing in the repository deploys it; if you do, name its folder"
"""The note for an error in a manifest that the repository does not deploy."""


def downgrade_uncertain_errors(
    result: CheckResult, settings: CheckSettings, is_uncertain: Callable[[Finding], bool], note: str
) -> CheckResult:
    """Return the result with warnings in place of the errors that `is_uncertain` accepts.

    `note` is added to each such warning, to tell the user why it is not an error.
    """

    def downgrade_if_uncertain(finding: Finding) -> Finding:
        if finding.severity is Severity.ERROR and is_uncertain(finding):
            return finding.as_warning(note)
        return finding

    findings = settings.apply_to(map(downgrade_if_uncertain, result.findings))
    return replace(result, findings=tuple(sorted(findings, key=lambda finding: finding.sort_key)))


def downgrade_node_shortage_errors(
    result: CheckResult,
    change: ManifestChange,
    settings: CheckSettings,
    check_with: Callable[[int], CheckResult],
) -> CheckResult:
    """Return the result with warnings in place of the errors that vanish in a larger cluster.

    `check_with` repeats the check in a cluster with the given number of nodes.
    """
    doubtful = [finding for finding in result.findings if _may_lack_nodes(finding)]
    if not doubtful:
        return result
    replicas = (item.replicas for item in change.manifests.items if isinstance(item, Scalable))
    most_replicas = max(replicas, default=0)
    affected_pods = sum(finding.amount for finding in doubtful)
    # In the worst case, each pod that waits or runs needs a node of its own. So does the pod that
    # replaces it in a rollout, which doubles the number.
    ample_nodes = 2 * (most_replicas + result.apply.node_count + affected_pods)
    repeated = check_with(min(ample_nodes, _MAX_NODES))
    still_failing = {
        finding.object for finding in repeated.findings if finding.topic in _NODE_SHORTAGE_TOPICS
    }

    def passes_with_more_nodes(finding: Finding) -> bool:
        return _may_lack_nodes(finding) and finding.object not in still_failing

    return downgrade_uncertain_errors(
        result, settings, passes_with_more_nodes, "it works with more nodes than the check assumes"
    )


def _may_lack_nodes(finding: Finding) -> bool:
    """Return whether a larger cluster, within Kubernetes' limits, may resolve the finding."""
    return finding.topic in _NODE_SHORTAGE_TOPICS and finding.amount <= MAX_PODS_IN_CLUSTER
