"""Builds the card of one problem that `kschedx check` has found.

A "card" is an answer as people read it: a verdict, labelled facts, and fixes. A "problem" is one
cause with all the objects that it affects. Its severity is error, warning or note. Many similar
notes would bury the errors, so they are summed up in one line.
"""

from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from kschedx.advice.fixes import Fixes
from kschedx.base.words import join_few_names
from kschedx.changes.verdicts.assumption import assumption_rows
from kschedx.findings.findings import Severity
from kschedx.output.reports.cards.card import Card, Tone, WhatToDo
from kschedx.output.reports.check import CheckReport, Problem
from kschedx.rows.row import Label

_TONES: Final = {
    Severity.ERROR: Tone.WRONG,
    Severity.WARNING: Tone.WAITS,
    Severity.NOTE: Tone.NEUTRAL,
}


_MIN_NOTES_IN_SUMMARY: Final = 3
"""The smallest number of similar notes that are summed up in one line."""
_MAX_REMEDIES_IN_SUMMARY: Final = 3


def group_similar_notes(problems: Iterable[Problem]) -> Iterator[Sequence[Problem]]:
    """Yield the problems in groups: many similar notes together, and any other problem alone.

    Notes are similar if each has one object, and they have the same rule, the same codes of risks
    and doubts, and the same cause.
    """
    groups: dict[object, list[Problem]] = {}
    for index, problem in enumerate(problems):
        key: object = index  # a group of its own
        if problem.severity is Severity.NOTE and len(problem.objects) <= 1:
            risk_codes = (risk.code for risk in problem.assessment.risks)
            doubt_codes = (doubt.code for doubt in problem.assessment.doubts)
            key = problem.rule, frozenset((*risk_codes, *doubt_codes)), problem.label
        groups.setdefault(key, []).append(problem)
    for group in groups.values():
        if len(group) >= _MIN_NOTES_IN_SUMMARY:
            yield group
        else:
            yield from ([problem] for problem in group)


def summary_card(notes: Sequence[Problem]) -> Card:
    """Return one card for similar notes: the first message, the other objects, and the remedies."""
    first, *others = notes
    names = join_few_names(list(dict.fromkeys(note.objects_text for note in others)))
    remedies = dict.fromkeys(row for note in notes for row in note.rows if row.label is Label.FIX)
    return Card(
        verdict=f"{first.message}. {len(others)} more notes like it: {names}",
        tone=Tone.NEUTRAL,
        rows=tuple(remedies)[:_MAX_REMEDIES_IN_SUMMARY],
    )


def problem_card(problem: Problem) -> Card:
    """Return the card of a problem. Each output format adds the rule and the manifest's line."""
    items = problem.fixes
    # An object has a command if it is input that must be rendered first, such as a Helm chart.
    if commands := [affected.command for affected in problem.objects if affected.command]:
        # Imported late, because it is slow to load and rarely needed.
        from kschedx.advice.searches.check_input import fixes_for_unrendered

        items = fixes_for_unrendered(commands, problem.fixes)
    fixes = Fixes(items, rejected=problem.rejected_fixes)
    return Card(
        verdict=problem.message,
        tone=_TONES[problem.severity],
        rows=problem.rows,
        effect_table=problem.assessment.effect_table(problem.effects),
        outlook=problem.outlook,
        what_to_do=WhatToDo(fixes, is_fix_needed=False, has_fix_option=False),
    )


def all_notes(report: CheckReport) -> Iterator[str]:
    """Yield the notes for --details and for a page, with the assumptions and the old findings."""
    yield from report.notes
    yield from (f"it assumes {row.text}" for row in assumption_rows(report.assumptions))
    yield from (f"as in the base, {message}" for message in report.base_finding_messages)
