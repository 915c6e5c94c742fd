"""The rule rollout-deadlock: a rollout that gets stuck and never completes."""

from collections.abc import Iterator

from kschedx.check.findings import Finding, Severity
from kschedx.check.rules.rule import CheckContext, CheckRule, RuleScope
from kschedx.scenarios.rollout.report import RolloutOutcome


class RolloutDeadlock(CheckRule):
    """Reports changed workloads whose rollout gets stuck, whatever the order of events."""

    code = "rollout-deadlock"
    severity = Severity.ERROR
    summary = "A change that stops and never completes"
    description = (
        "a changed workload whose rollout gets stuck; for `OnDelete`, once its pods are deleted "
        "one by one"
    )
    scope = RuleScope.ROLLOUT
    stops_pods = True

    def find(self, context: CheckContext) -> Iterator[Finding]:
        for problem in context.rollouts:
            if problem.result.outcome is RolloutOutcome.DEADLOCK:
                yield problem.finding(self.code)
