"""The entries of an overview: one for each cause that keeps pods from running."""

from collections.abc import Iterator, Sequence
from itertools import accumulate
from typing import Final

from kschedx.advice.fix import Fix
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.record import replace
from kschedx.base.words import format_count, inflect, join_all, join_few_names
from kschedx.diagnosis.explain.history.change import RecentChange
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.cluster.clock import format_roughly
from kschedx.model.cluster.references import ObjectName
from kschedx.output.reports.cards.card import CardEntry
from kschedx.output.reports.overview import OverviewRow

_MAX_HEIGHT: Final = 19
"""The lines for all entries. An entry counts with its usual height, whatever its words."""
_MAX_HEIGHT_BELOW_FIXES: Final = 6
_MAX_NAMES_WIDTH: Final = 220
"""The characters for the workloads of the first entry. The others name only a few."""
_COMPACT_HEIGHT: Final = 2
_MIN_SHOWN_WAIT_SECONDS: Final = 60
"""A shorter wait is usual for any new pod."""
_TALL_HEIGHT: Final = 3
"""The lines of an entry above its rows, with the empty one."""

_MAX_PER_ENTRY: Final = 2


def overview_entries(
    rows: Sequence[OverviewRow], *, by_pod: bool
) -> tuple[tuple[CardEntry, ...], str]:
    """Return an entry for each row, and words on those that only --details shows.

    With `by_pod`, as for the causes of one workload, the entries name pods, and are fewer.
    """
    # Missing pods and stuck workloads raise no alert for Pending pods, so one of each is kept.
    first_of_state = {row.state: place for place, row in reversed(list(enumerate(rows)))}
    kept = set(first_of_state.values())
    height = _COMPACT_HEIGHT * len(kept)
    limit = _MAX_HEIGHT_BELOW_FIXES if by_pod else _MAX_HEIGHT
    entries = list[CardEntry]()
    left_out = list[OverviewRow]()
    changed = {} if by_pod else _changed_rows(rows)
    for place, row in enumerate(rows):
        entry = _entry(row, changed.get(place, ()), by_pod=by_pod, is_first=not place)
        height += _height(entry) - (_COMPACT_HEIGHT if place in kept else 0)
        if height > limit and place not in kept:
            entry = replace(entry, is_detail=True)
            left_out.append(row)
        entries.append(entry)
    return tuple(entries), _rest(left_out)


def _height(entry: CardEntry) -> int:
    rows = [row for row in entry.rows if not row.is_detail]
    return _TALL_HEIGHT + len(rows) if entry.text else _COMPACT_HEIGHT


def _rest(rows: Sequence[OverviewRow]) -> str:
    if not rows:
        return ""
    pods = sum(row.pod_count for row in rows)
    share = f", for {format_count(pods, 'pod')}" if pods else ""
    return f"and {format_count(len(rows), 'more reason')}{share}"


def _entry(row: OverviewRow, changed: Sequence[Row], *, by_pod: bool, is_first: bool) -> CardEntry:
    key = format_count(row.pod_count, "pod") if row.pod_count else "stuck"
    pods = [pod.name for each in row.explanations for pod in each.pods] if by_pod else []
    owners = [owner.key for owner in row.owners]
    title = _all_names(owners) if is_first and not by_pod else join_few_names(pods or owners)
    if row.state and row.pod_count:
        title += f" {inflect(row.pod_count, 'is', 'are')} {row.state}"
    title += _wait(row) + _outage(row)
    outlook = row.forecast.outlook if row.forecast else ()
    rows = (*changed, *_advice_rows(row))
    if not (outlook or rows):
        return CardEntry(key, f"{title}: {row.reason}")
    return CardEntry(key, title, ". ".join((row.reason, *outlook)), rows)


def _wait(row: OverviewRow) -> str:
    """Return words such as ", for 4h", or ", for 46m to 4h" if the workloads differ much."""
    longest = row.waited_seconds
    shortest = row.shortest_wait
    if not longest or longest < _MIN_SHOWN_WAIT_SECONDS:
        return ""
    if shortest is not None and 2 * shortest < longest:
        return f", for {format_roughly(shortest)} to {format_roughly(longest)}"
    return f", for {format_roughly(longest)}"


def _outage(row: OverviewRow) -> str:
    """Return the words that say which of the workloads are down; empty if none is."""
    if not row.down:
        return ""
    if len(row.down) == len(row.owners):
        return " (no Ready pod)"
    which = inflect(len(row.down), f"{row.down[0].key} has", f"{len(row.down)} of them have")
    return f" ({which} no Ready pod)"


def _all_names(names: Sequence[str]) -> str:
    """Name as many workloads as a few lines hold."""
    count = sum(width <= _MAX_NAMES_WIDTH for width in accumulate(len(n) + 2 for n in names))
    shown = names[: count or 1]
    rest = names[count or 1 :]
    return join_all([*shown, f"{len(rest)} more"] if rest[1:] else names)


def _advice_rows(row: OverviewRow) -> Iterator[Row]:
    fix = row.shown_fix
    if row.forecast is not None:
        yield from row.forecast.rows
    if fix is not None and not (row.forecast and fix.remedy_kind is RemedyKind.WAIT):
        yield from fix_rows(fix)


def fix_rows(fix: Fix) -> Iterator[Row]:
    """Yield a fix in short: its action and its harm, and its result unless that is as expected."""
    yield Row(Label.FIX, fix.action_as_clause)
    is_plain = fix.complete and fix.outcome is not None and not fix.outcome.others_placed
    labels = (
        [Label.HARM] if is_plain or not fix.replayed else [Label.RESULT, Label.HARM, Label.UNSURE]
    )
    yield from (row for row in fix.rows if row.label in (*labels, Label.LASTS))


def _changed_rows(rows: Sequence[OverviewRow]) -> dict[int, list[Row]]:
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
            text += f". That holds up {join_few_names([owner.key for owner in victims[culprit]])}"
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
