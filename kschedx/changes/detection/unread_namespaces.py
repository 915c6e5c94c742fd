"""Raises a doubt if a change writes into a namespace that the user could not read.

Such a namespace looks empty to a simulation: each object is new, and no quota stands in the way.
So what the other detectors find there is dropped, unless the manifest itself is refused.
"""

from collections.abc import Iterator, Sequence

from kschedx.changes.detection.result import ChangeResult
from kschedx.changes.scenarios.missing_input import unread_namespace_rows
from kschedx.changes.verdicts.origin import ABOUT_UNREAD, RiskOrigin
from kschedx.changes.verdicts.risk import Doubt, DoubtCode, Issue, RiskCode
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.snapshot.snapshot import Snapshot


def with_unread_namespaces(issues: Sequence[Issue], change: ChangeResult) -> Iterator[Issue]:
    """Yield the issues of the namespaces that were read, and a doubt for each write elsewhere."""
    cluster = change.before
    outside = [write.name for write in change.writes if _is_outside(write.name, cluster)]
    # A doubt goes only if that about a write takes its place.
    doubted = {name.deciding_namespace for name in outside}
    for issue in issues:
        is_outside = issue.objects and all(_is_outside(name, cluster) for name in issue.objects)
        is_replaced = not isinstance(issue, Doubt) or any(
            name.deciding_namespace in doubted for name in issue.objects
        )
        if not (is_outside and is_replaced) or issue.code is RiskCode.REFUSED:
            yield issue
    for name in dict.fromkeys(outside):
        why = f"namespace {name.deciding_namespace} was not read"
        rows = unread_namespace_rows(cluster, name.deciding_namespace)
        headline = f"the effect of {name} is not known"
        origin = RiskOrigin(name, headline, why, rows, about=ABOUT_UNREAD, cause=(why,))
        yield Doubt.of(origin, DoubtCode.NOT_READ, is_about_outcome=True)


def _is_outside(name: ObjectName, cluster: Snapshot) -> bool:
    return not cluster.coverage.covers(name.deciding_namespace)
