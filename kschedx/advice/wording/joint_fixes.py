"""The words of one fix that makes the same edit in several workloads."""

from collections.abc import Sequence

from kschedx.advice.fix import Fix
from kschedx.base.record import replace
from kschedx.base.words import join_all, join_few_names
from kschedx.diagnosis.rows.row import Label, Row, result_row


def with_result_row(fix: Fix, result: str) -> Fix:
    """Return the fix with what its simulation has shown for all workloads, and not the first."""
    rows = (row for row in fix.notes if row.label is not Label.RESULT)
    return replace(fix, notes=(result_row(result), *rows))


def with_parts(fix: Fix, parts: Sequence[Fix], names: Sequence[str]) -> Fix:
    """Return the fix with the steps, diffs and harm of its `parts` for the workloads in `names`."""
    if not parts:
        return fix
    rows = (row for part in parts for row in part.notes if row.label is not Label.RESULT)
    notes = _with_shared_lines(list(dict.fromkeys((*fix.notes, *rows))))
    return replace(
        fix,
        title=f"{fix.action}, and likewise in {join_few_names(names)}",
        steps=(*fix.steps, *(step for part in parts for step in part.steps)),
        diffs=(*fix.diffs, *(diff for part in parts for diff in part.diffs)),
        notes=tuple(notes),
    )


def _with_shared_lines(rows: Sequence[Row]) -> list[Row]:
    """Return the rows with one line for the workloads of which they say the same."""
    workloads: dict[str, list[str]] = {}
    for row in rows:
        if row.of_workload and not row.is_detail:
            name, words = row.of_workload
            workloads.setdefault(words, []).append(name)
    shared = []
    for row in rows:
        if row.of_workload and not row.is_detail:
            words = row.of_workload[1]
            if len(workloads[words]) > 1:
                shared.append(Row(row.label, f"{join_all(workloads[words])} {words}"))
                continue
        shared.append(row)
    return list(dict.fromkeys(shared))
