"""Builds the cards of `kschedx check`: one for the whole result, and one for each problem.

A "card" is an answer as people read it: a verdict, labelled facts, and fixes. A "problem" is one
cause with all the objects that it affects. Its severity is error, warning or note. Many similar
notes would bury the errors, so they are summed up in one line.
"""

from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from kschedx.advice.fixes import Fixes
from kschedx.base.words import as_sentence, join_few_names
from kschedx.changes.verdicts.assumption import assumption_rows, summary_rows
from kschedx.changes.verdicts.change_list import ChangeTable
from kschedx.changes.verdicts.evidence_rows import evidence_rows
from kschedx.changes.verdicts.risk import Verdict
from kschedx.findings.findings import Severity
from kschedx.model.snapshot.field_path import ManifestField
from kschedx.output.reports.cards.card import (
    Bullets,
    Card,
    Line,
    Listing,
    Section,
    Table,
    Tone,
    WhatToDo,
    section,
)
from kschedx.output.reports.check import CheckReport, Problem
from kschedx.rows.row import Label
lazy from kschedx.advice.searches.check_input import fixes_for_unrendered

SEVERITY_TONES: Final = frozendict() | {
    Severity.ERROR: Tone.WRONG,
    Severity.WARNING: Tone.WAITS,
    Severity.NOTE: Tone.QUIET,
}
_MIN_NOTES_IN_SUMMARY: Final = 3
"""The smallest number of similar notes that are summed up in one line."""
_MAX_REMEDIES_IN_SUMMARY: Final = 3
_MAX_OBJECTS_OF_NOTE: Final = 5
"""The number of objects that a problem of severity "note" lists without --details."""


def check_card(report: CheckReport) -> Card:
    """Return the card of the whole result. A pass with a verdict other than OK is neutral."""
    tone = Tone.RIGHT if report.assessment.verdict is Verdict.OK else Tone.NEUTRAL
    return Card(
        verdict=report.message,
        tone=Tone.WRONG if report.failed else tone,
        change_table=ChangeTable.of(report.changes),
        outlook=" ".join(map(as_sentence, report.omission_notes)),
        footer_sentences=(f"Simulated with {report.scheduler_name}.",),
    )


def check_details(report: CheckReport) -> Iterator[Section]:
    """Yield all notes, and whether each kustomization, chart and other part was checked."""
    yield notes_section(report, shows_everything=True)
    if report.coverage is not None:
        rows = [
            (part.state, f"{part}: {part.reason}" if part.reason else str(part))
            for part in report.coverage.parts
        ]
        table = Table(rows, columns=["state", "part"], needs_header=False)
        yield section(table, heading=report.coverage.totals)


def notes_section(report: CheckReport, *, shows_everything: bool) -> Section:
    """Return the notes on the whole check.

    `shows_everything` adds the minor notes, the assumptions, and the findings that the manifests of
    --base have too.
    """
    if shows_everything:
        notes = list(report.notes)
        assumed = assumption_rows(report.assumptions)
    else:
        notes = [note for note in report.notes if note not in report.minor_notes]
        assumed = summary_rows([item for item in report.assumptions if item.is_unread])
    notes += (f"it assumes {row.text}" for row in assumed)
    if shows_everything:
        notes += (row.text for row in evidence_rows(report.writes))
        notes += (f"as in the base, {message}" for message in report.base_finding_messages)
    return section(Bullets([Line(note) for note in notes], prefix="note: "), name="Notes")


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
            key = (
                problem.rule,
                frozenset((*risk_codes, *doubt_codes)),
                _cause_without_names(problem),
            )
        groups.setdefault(key, []).append(problem)
    for group in groups.values():
        if len(group) >= _MIN_NOTES_IN_SUMMARY:
            yield group
        else:
            yield from ([problem] for problem in group)


def _cause_without_names(problem: Problem) -> str:
    """Return the cause of a note without its own object, and without an example in brackets."""
    words = problem.label.partition(" (")[0].split()
    names = {text for each in problem.objects for text in (each.object.name, each.object.key)}
    return " ".join(word for word in words if word.rstrip(":,") not in names)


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
        items = fixes_for_unrendered(commands, problem.fixes)
    fixes = Fixes(items, rejected=problem.rejected_fixes)
    is_note = problem.severity is Severity.NOTE
    return Card(
        verdict=problem.message,
        tone=Tone.NEUTRAL if is_note else SEVERITY_TONES[problem.severity],
        rows=problem.rows,
        effect_table=problem.assessment.effect_table(problem.effects),
        outlook=problem.outlook,
        what_to_do=WhatToDo(fixes, is_fix_needed=False, has_fix_option=False),
    )


def affected_objects(problem: Problem) -> Listing[tuple[str, str, str]]:
    """Return each object's position, its name and the effect on it; nothing for a single object."""
    rows = []
    for affected in problem.objects if len(problem.objects) > 1 else ():
        is_named_after_file = affected.place and affected.object.name == affected.place.file
        name = "" if is_named_after_file else str(affected.object)  # the position has the name
        rows.append((affected.position, name, affected.effect))
    return Listing(rows, _MAX_OBJECTS_OF_NOTE if problem.severity is Severity.NOTE else None)


def template_note(field: ManifestField) -> str:
    """Return from which template the faulty line was rendered; empty for a plain manifest."""
    return f"rendered from {field.template}" if field.template else ""
