"""The Changed rows of an overview: each culprit once, for all workloads that share it."""

from collections.abc import Iterator, Sequence
from typing import Final

from kschedx.base.record import replace
from kschedx.base.words import few_names
from kschedx.diagnosis.explain.history.change import RecentChange
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.cluster.references import ObjectName
from kschedx.output.reports.overview import OverviewRow

_MAX_PER_ENTRY: Final = 2


def changed_rows(rows: Sequence[OverviewRow]) -> dict[int, list[Row]]:
    """Return a row for each culprit, by the place of the first entry that it concerns."""
    first: dict[object, tuple[int, RecentChange]] = {}
    victims: dict[object, dict[ObjectName, None]] = {}
    for place, row in enumerate(rows):
        for change, owners in _culprits(row):
            key = change.code, change.object, change.what
            first.setdefault(key, (place, change))
            victims.setdefault(key, {}).update(dict.fromkeys(owners))
    by_place: dict[int, list[Row]] = {}
    for culprit, (place, change) in first.items():
        text = (
            replace(change, who=str(change.object)) if change.object.namespace else change
        ).clause
        if victims[culprit].keys() != set(rows[place].owners):
            text += f". That holds up {few_names([owner.key for owner in victims[culprit]])}"
        own = by_place.setdefault(place, [])
        own.append(Row(Label.CHANGED, text, is_detail=len(own) >= _MAX_PER_ENTRY))
    return by_place


def _culprits(row: OverviewRow) -> Iterator[tuple[RecentChange, Sequence[ObjectName]]]:
    """Yield each change that alone is to blame, with the workloads that it holds up."""
    blamed = [(each.changes, each.owners) for each in row.explanations]
    blamed += (
        (each.changes, (ObjectName(each.kind, each.namespace, each.name),))
        for each in row.all_faulty
    )
    for changes, owners in blamed:
        if len({change.object for change in changes}) == 1:
            yield changes[0], owners
