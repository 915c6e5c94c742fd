"""Merges the texts of the same fix for several workloads into one fix.

If a change gives web, api and worker the same problem, the user gets one fix that ends with ", and
likewise in api and worker". It has the commands of all three. Of its labelled rows, such as Result
and Harm, those that say the same about each workload become one row.
"""

from collections.abc import Sequence

from kschedx.advice.fix import Fix
from kschedx.base.record import replace
from kschedx.base.words import join_all, join_few_names
from kschedx.rows.row import Label, Row, result_row


def with_result_row(fix: Fix, result: str) -> Fix:
    """Return the fix with `result`, which is about all workloads, as its only Result row."""
    rows = (row for row in fix.notes if row.label is not Label.RESULT)
    return replace(fix, notes=(result_row(result), *rows))


def with_steps_of_parts(fix: Fix, parts: Sequence[tuple[str, Fix]]) -> Fix:
    """Return the fix with the deliveries of `parts`, the same fix for other, named workloads."""
    others = [(name, part.delivery) for name, part in parts]
    return replace(fix, delivery=fix.delivery.joined_with(others)) if others else fix


def with_words_of_parts(fix: Fix, parts: Sequence[Fix]) -> Fix:
    """Return the fix with the names of its described `parts`, and their rows except for Result."""
    if not parts:
        return fix
    rows = (row for part in parts for row in part.notes if row.label is not Label.RESULT)
    return replace(
        fix,
        title=f"{fix.action}, and likewise in {join_few_names(fix.delivery.other_workload_names)}",
        notes=tuple(_merge_equal_statements(list(dict.fromkeys((*fix.notes, *rows))))),
    )


def _merge_equal_statements(rows: Sequence[Row]) -> list[Row]:
    """Return the rows, with those merged that say the same about different workloads."""
    # `workload_and_plural_text` splits a row into a workload's name, and words that can follow
    # several names.
    names_by_statement: dict[str, list[str]] = {}
    for row in rows:
        if row.workload_and_plural_text and not row.is_detail:
            name, statement = row.workload_and_plural_text
            names_by_statement.setdefault(statement, []).append(name)
    merged = []
    for row in rows:
        if row.workload_and_plural_text and not row.is_detail:
            _, statement = row.workload_and_plural_text
            names = names_by_statement[statement]
            if len(names) > 1:
                text = f"{join_all(names)} {statement}"
                merged.append(Row(row.label, text))
                continue
        merged.append(row)
    return list(dict.fromkeys(merged))
