"""Builds the list of causes in an answer of `kschedx why` that is about many pods.

Each `OverviewRow` of the report is one cause, and becomes one entry, such as "30 pods  shop/web,
for 4h: pool spot is full". Below an entry stand its `Row`s, which are labelled facts such as a fix,
or the recent change that is to blame. The list should fit one screen, so later entries are marked
`is_detail`, and only --details shows them.
"""

from collections.abc import Iterator, Sequence
from itertools import accumulate
from typing import Final

from kschedx.advice.fix import Fix
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.record import replace
from kschedx.base.words import format_count, inflect, join_all, join_few_names
from kschedx.diagnosis.history.change import RecentChange
from kschedx.model.cluster.clock import format_roughly
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.output.reports.cards.card import CardEntry
from kschedx.output.reports.overview import OverviewRow
from kschedx.rows.row import Label, Row

_MAX_HEIGHT: Final = 19
"""The number of lines for all entries. Heights are estimates that ignore wrapped lines."""
_MAX_HEIGHT_BELOW_FIXES: Final = 6
"""The number of lines for the entries that follow the answer about a workload's main cause."""
_MAX_NAMES_WIDTH: Final = 220
"""The number of characters for the first entry's workload names. Other entries name only a few."""
_COMPACT_HEIGHT: Final = 2
"""The estimated number of lines of an entry that has only a title."""
_MIN_SHOWN_WAIT_SECONDS: Final = 60
"""The shortest wait that an entry mentions. A shorter wait is usual for any new pod."""
_TALL_HEIGHT: Final = 3
"""The lines of an entry with a text, without its rows: the title, the text and an empty line."""

_MAX_CHANGES_PER_ENTRY: Final = 2
"""The number of recent changes that one entry shows without --details."""


def overview_entries(
    rows: Sequence[OverviewRow], *, by_pod: bool
) -> tuple[tuple[CardEntry, ...], str]:
    """Return an entry for each row, and words such as "and 3 more reasons" for the hidden ones.

    `by_pod` is for the causes of one workload. The entries then name pods instead of workloads, and
    fewer of them are shown.
    """
    # The first row of each state, such as "not created" or "stuck", is always shown, because an
    # alert for Pending pods does not reveal those problems. Their lines are reserved in advance.
    first_index_by_state: dict[str, int] = {}
    for index, row in enumerate(rows):
        first_index_by_state.setdefault(row.state, index)
    always_shown = set(first_index_by_state.values())
    height = _COMPACT_HEIGHT * len(always_shown)
    max_height = _MAX_HEIGHT_BELOW_FIXES if by_pod else _MAX_HEIGHT

    entries: list[CardEntry] = []
    hidden_rows: list[OverviewRow] = []
    changes_by_index = {} if by_pod else _rows_on_changes(rows)
    for index, row in enumerate(rows):
        entry = _entry(row, changes_by_index.get(index, ()), by_pod=by_pod, is_first=index == 0)
        height += _estimated_height(entry)
        if index in always_shown:
            height -= _COMPACT_HEIGHT  # these lines were reserved
        elif height > max_height:
            entry = replace(entry, is_detail=True)
            hidden_rows.append(row)
        entries.append(entry)
    return tuple(entries), _describe_hidden_rows(hidden_rows)


def _estimated_height(entry: CardEntry) -> int:
    rows = [row for row in entry.rows if not row.is_detail]
    return _TALL_HEIGHT + len(rows) if entry.text else _COMPACT_HEIGHT


def _describe_hidden_rows(rows: Sequence[OverviewRow]) -> str:
    """Return words such as "and 3 more reasons, for 7 pods"; empty if there are no rows."""
    if not rows:
        return ""
    pod_count = sum(row.pod_count for row in rows)
    for_pods = f", for {format_count(pod_count, 'pod')}" if pod_count else ""
    return f"and {format_count(len(rows), 'more reason')}{for_pods}"


def _entry(
    row: OverviewRow, change_rows: Sequence[Row], *, by_pod: bool, is_first: bool
) -> CardEntry:
    """Return the entry for one cause. `change_rows` name the recent changes that are to blame."""
    # A row without pods is about a workload that is stuck although it lacks none.
    key = format_count(row.pod_count, "pod") if row.pod_count else "stuck"
    workloads = [owner.key for owner in row.owners]
    if by_pod:
        pods = [pod.name for explanation in row.explanations for pod in explanation.pods]
        title = join_few_names(pods or workloads)
    elif is_first:
        title = _join_many_names(workloads)
    else:
        title = join_few_names(workloads)
    if row.state and row.pod_count:  # `state` is like "not created", and empty for Pending pods
        title += f" {inflect(row.pod_count, 'is', 'are')} {row.state}"
    title += _describe_wait(row) + _describe_outage(row)
    outlook = row.forecast.outlook if row.forecast else ()
    rows_below = (*change_rows, *_advice_rows(row))
    if not (outlook or rows_below):
        return CardEntry(key, f"{title}: {row.reason}")
    return CardEntry(key, title, ". ".join((row.reason, *outlook)), rows_below)


def _describe_wait(row: OverviewRow) -> str:
    """Return words such as ", for 4h", or ", for 46m to 4h" if the workloads' waits differ much."""
    longest = row.waited_seconds
    shortest = row.shortest_wait_seconds
    if not longest or longest < _MIN_SHOWN_WAIT_SECONDS:
        return ""
    if shortest is not None and 2 * shortest < longest:
        return f", for {format_roughly(shortest)} to {format_roughly(longest)}"
    return f", for {format_roughly(longest)}"


def _describe_outage(row: OverviewRow) -> str:
    """Return the words that say which of the workloads are down; empty if none is."""
    if not row.down_workloads:
        return ""
    if len(row.down_workloads) == len(row.owners):
        return " (no Ready pod)"
    subject = inflect(
        len(row.down_workloads),
        f"{row.down_workloads[0].key} has",
        f"{len(row.down_workloads)} of them have",
    )
    return f" ({subject} no Ready pod)"


def _join_many_names(names: Sequence[str]) -> str:
    """Join as many names as fit _MAX_NAMES_WIDTH, and count the rest."""
    running_widths = accumulate(len(name) + 2 for name in names)  # 2 for the ", "
    shown_count = max(1, sum(width <= _MAX_NAMES_WIDTH for width in running_widths))
    omitted_count = len(names) - shown_count
    if omitted_count <= 1:  # a single name is better than "1 more"
        return join_all(names)
    return join_all([*names[:shown_count], f"{omitted_count} more"])


def _advice_rows(row: OverviewRow) -> Iterator[Row]:
    """Yield whom the pods would evict if nobody acts, and the fix for the cause."""
    fix = row.shown_fix
    if row.forecast is not None:
        yield from row.forecast.rows
    # A forecast already says what waiting achieves.
    if fix is not None and not (row.forecast and fix.remedy_kind is RemedyKind.WAIT):
        yield from fix_rows(fix)


def fix_rows(fix: Fix) -> Iterator[Row]:
    """Yield a fix in short: its action, its harm, and why it may not last.

    The result and the doubts are added if a simulation shows anything but a plain success.
    """
    yield Row(Label.FIX, fix.action_as_clause)
    # In a plain success, the fix solves the whole problem, was simulated (it has an `outcome`), and
    # gives no new or changed node to waiting pods of other workloads (`others_placed`).
    is_plain_success = (
        fix.solves_problem and fix.outcome is not None and not fix.outcome.others_placed
    )
    labels = [Label.HARM, Label.LASTS]
    if fix.is_simulated and not is_plain_success:
        labels += [Label.RESULT, Label.UNSURE]
    yield from (row for row in fix.rows if row.label in labels)


def _rows_on_changes(rows: Sequence[OverviewRow]) -> dict[int, list[Row]]:
    """Return the rows on the recent changes that are to blame, by the index of their entry.

    One change can be behind several causes. It is then shown only in the first of their entries.
    """
    first_mentions: dict[object, tuple[int, RecentChange]] = {}
    held_up: dict[object, dict[ObjectName, None]] = {}  # the inner dicts are ordered sets
    for index, row in enumerate(rows):
        for change, workloads in _blamed_changes(row):
            change_key = change.code, change.object, change.action_text
            first_mentions.setdefault(change_key, (index, change))
            held_up.setdefault(change_key, {}).update(dict.fromkeys(workloads))

    rows_by_index: dict[int, list[Row]] = {}
    for key, (index, change) in first_mentions.items():
        if change.object.namespace:
            # An overview may span namespaces, so the changed object gets its full name.
            text = replace(change, subject_text=str(change.object)).clause
        else:
            text = change.clause
        if held_up[key].keys() != set(rows[index].owners):  # other workloads than the title's
            text += f". That holds up {join_few_names([owner.key for owner in held_up[key]])}"
        entry_rows = rows_by_index.setdefault(index, [])
        entry_rows.append(
            Row(Label.CHANGED, text, is_detail=len(entry_rows) >= _MAX_CHANGES_PER_ENTRY)
        )
    return rows_by_index


def _blamed_changes(row: OverviewRow) -> Iterator[tuple[RecentChange, Sequence[ObjectName]]]:
    """Yield each recent change that is to blame for a row, with the workloads that it holds up.

    Nothing is yielded for workloads whose problem is blamed on changes to several objects.
    """
    blamed = [(explanation.changes, explanation.owners) for explanation in row.explanations]
    for workload in row.all_faulty:
        name = ObjectName(workload.kind, workload.namespace, workload.name)
        blamed.append((workload.changes, (name,)))
    for changes, owners in blamed:
        if len({change.object for change in changes}) == 1:
            yield changes[0], owners
