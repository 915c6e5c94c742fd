"""The rule can-never-roll: a workload that runs but can never be updated."""

from collections.abc import Iterator

from kschedx.check.findings import Finding, Severity
from kschedx.check.rules.rule import CheckContext, CheckRule, RuleScope
from kschedx.scenarios.rollout.report import RolloutOutcome


class CanNeverRoll(CheckRule):
    """Reports workloads whose next rollout gets stuck even with no other workloads on the nodes."""

    code = "can-never-roll"
    severity = Severity.ERROR
    summary = "A workload that runs but can never be updated"
    description = (
        "a workload that can be created but never updated, such as one pod on each node with "
        "`maxSurge: 1`"
    )
    scope = RuleScope.ROLLOUT

    def find(self, context: CheckContext) -> Iterator[Finding]:
        for problem in context.next_rollouts:
            if problem.outcome is RolloutOutcome.DEADLOCK:
                yield problem.finding(
                    self.code, f"no later rollout of {problem.target.shown} could complete"
                )
