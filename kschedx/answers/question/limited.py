"""Gives each command a limit on the work that its searches may do.

Searches, such as the one for fixes, run many simulations and could take very long in a large
cluster. They count their work against one `WorkLimit` and stop when it is used up. The decorator
here sets up that limit for a function that computes a command's report.
"""

from collections.abc import Callable
from functools import wraps
from typing import Concatenate

from kschedx.base.record import Record, replace
from kschedx.base.work import WorkLimit, has_limit
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod
from kschedx.model.snapshot.snapshot import Snapshot


def with_work_limit[**P, R: Record | None](
    answer: Callable[Concatenate[Snapshot, P], R],
) -> Callable[Concatenate[Snapshot, P], R]:
    """Decorate a function that computes a report, so that its searches share one work limit.

    The report's `cut_short` then lists the kinds of search that the limit has stopped.
    """

    @wraps(answer)
    def limited(snapshot: Snapshot, /, *arguments: P.args, **options: P.kwargs) -> R:
        if has_limit():  # This is called for another report, whose limit it shares.
            return answer(snapshot, *arguments, **options)
        with work_limit_for(snapshot).applied() as limit:
            report = answer(snapshot, *arguments, **options)
        if report is None or not limit.cut_short:
            return report
        return replace(report, cut_short=tuple(sorted(limit.cut_short)))

    return limited


def work_limit_for(snapshot: Snapshot) -> WorkLimit:
    """Return a new work limit, which grows with the number of pods and nodes in the cluster."""
    return WorkLimit(len(snapshot.all(Pod)) + len(snapshot.all(Node)))
