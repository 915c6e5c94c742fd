"""Gives each question a work limit of its own."""

from collections.abc import Callable
from functools import wraps
from typing import Concatenate, ParamSpec, TypeVar

from kschedx.base.record import replace
from kschedx.base.work import WorkLimit, has_limit
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.output.reports.report import Report

P = ParamSpec("P")
R = TypeVar("R", bound=Report | None)


def with_work_limit(
    answer: Callable[Concatenate[Snapshot, P], R],
) -> Callable[Concatenate[Snapshot, P], R]:
    """Let the searches of an answer share one work limit, and its report name those cut short."""

    @wraps(answer)
    def limited(snapshot: Snapshot, /, *arguments: P.args, **options: P.kwargs) -> R:
        if has_limit():  # it is a part of another answer
            return answer(snapshot, *arguments, **options)
        with work_limit_for(snapshot).applied() as limit:
            report = answer(snapshot, *arguments, **options)
        if report is None or not limit.cut_short:
            return report
        return replace(report, cut_short=tuple(sorted(limit.cut_short)))

    return limited


def work_limit_for(snapshot: Snapshot) -> WorkLimit:
    """Return the work limit of one question about this cluster."""
    return WorkLimit(len(snapshot.all(Pod)) + len(snapshot.all(Node)))
