"""Raises the doubts `room` and `placement`, for a user who may read only some namespaces.

The simulation then gives each new pod a node, unless the namespace itself forbids that. `room` says
that nobody has looked for that place, which a pipeline can accept. `placement` says that the new
pods ask for something that the running ones do not, such as a mistyped node label.
"""

from collections.abc import Iterator, Sequence

from kschedx.changes.detection.result import ChangeResult
from kschedx.changes.verdicts.origin import ABOUT_LATER_ROOM
from kschedx.changes.verdicts.risk import Doubt, DoubtCode, Issue, RiskCode
lazy from kschedx.changes.detection.unseen_places import doubts_about_places
lazy from kschedx.model.cluster.wording.references import ObjectName


def detect(change: ChangeResult) -> Iterator[Doubt]:
    """Yield the doubts about each workload that gets new pods, now or at its next run."""
    if change.before.lacks_rest_of_cluster:
        yield from doubts_about_places(change)


def without_idle_room(issues: Sequence[Issue]) -> Iterator[Issue]:
    """Yield the issues, with each of these doubts once, and no `room` for what fails anyway.

    The parts of a change that are simulated on their own find the same doubts again.
    """
    stopped = (issue for issue in issues if issue.code in (RiskCode.REFUSED, RiskCode.STUCK))
    failing = {name for issue in stopped for name in issue.objects}
    places = [issue for issue in issues if isinstance(issue, Doubt) and issue.is_about_places]
    in_need_now = {name for doubt in places if not _is_for_later(doubt) for name in doubt.objects}
    seen: set[tuple[str, tuple[ObjectName, ...]]] = set()
    for issue in issues:
        if isinstance(issue, Doubt) and issue.is_about_places:
            if _is_for_later(issue) and in_need_now.issuperset(issue.objects):
                continue
            is_idle = issue.code is DoubtCode.ROOM and failing.issuperset(issue.objects)
            if is_idle or (issue.code, issue.objects) in seen:
                continue
            seen.add((issue.code, issue.objects))
        yield issue


def _is_for_later(doubt: Doubt) -> bool:
    return doubt.origin is not None and doubt.origin.about == ABOUT_LATER_ROOM
