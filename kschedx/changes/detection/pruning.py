"""Says why `kubectl apply --prune` deletes an object that the command does not name."""

from collections.abc import Iterable, Iterator
from typing import Final

from kschedx.base.record import replace
from kschedx.changes.detection.result import ChangeResult
from kschedx.changes.verdicts.risk import Issue, Risk, RiskCode

PRUNING_CAUSE: Final = "the manifests lack it, and --prune selects it"


def mark_pruned_workloads(issues: Iterable[Issue], change: ChangeResult) -> Iterator[Issue]:
    """Yield all issues, with --prune as the cause of each removal of a workload that it deletes."""
    pruned = {
        write.name
        for command in change.commands
        if command.prunes and command.end.command.program != "helm"
        for write in command.end.writes
    }
    for issue in issues:
        if isinstance(issue, Risk) and issue.code is RiskCode.REMOVED and issue.workload in pruned:
            yield replace(issue, cause=issue.cause or PRUNING_CAUSE)
        else:
            yield issue
