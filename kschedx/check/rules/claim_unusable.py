"""The rule claim-unusable: pods that wait for a volume that they cannot use."""

from collections.abc import Iterator

from kschedx.check.findings import Finding, Severity
from kschedx.check.rules.rule import CheckContext, CheckRule, RuleScope


class ClaimUnusable(CheckRule):
    """Reports new pods that get no node, or cannot start on it, because of a volume."""

    code = "claim-unusable"
    of_several = "would have pods without a node"
    severity = Severity.ERROR
    summary = "Pods that wait for a volume that they cannot use"
    description = "pods whose volume claim has no usable volume, or one that another node uses"
    scope = RuleScope.PLACEMENT
    stops_pods = True

    def find(self, context: CheckContext) -> Iterator[Finding]:
        pending = (p for p in context.new_pods.pending if p.rejected and p.first.blocked_by_volumes)
        yield from context.new_pods.no_node_findings(self.code, pending)
        for blocked in context.new_pods.blocked_volumes:
            if not blocked.volume.driver:
                yield blocked.finding(self.code)
