"""The rule never-admitted: workloads that their queue of Kueue cannot admit."""

from collections.abc import Iterator

from kschedx.check.findings import Finding, Severity
from kschedx.check.rules.rule import CheckContext, CheckRule, RuleScope


class NeverAdmitted(CheckRule):
    """Reports workloads that Kueue would not admit even if all quota were free."""

    code = "never-admitted"
    of_several = "would not be admitted by Kueue"
    severity = Severity.ERROR
    summary = "Workloads that their queue cannot admit"
    description = (
        "a workload whose [queue of Kueue](batch-jobs.md#kueue) does not exist, "
        "or cannot admit it even when idle"
    )
    scope = RuleScope.POD_CREATION
    stops_pods = True

    def find(self, context: CheckContext) -> Iterator[Finding]:
        if context.kueue is not None:
            yield from context.kueue.never_admitted(self.code)
