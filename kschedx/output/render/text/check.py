"""Renders the report of `kschedx check` for the terminal.

Each problem begins like a compiler's error: a headline such as "error[unschedulable]: ...", the
position in the manifests, and the faulty line underlined with "^^^". The problem's "card" follows,
which has the facts and the fixes. Notes and a summary end the output.

The "gutter" is the width of the column of line numbers, to the left of a manifest excerpt.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Final

from rich.cells import cell_len

from kschedx.base.words import as_sentence, join_few_names, join_names
from kschedx.changes.verdicts.assumption import summary_rows
from kschedx.findings.findings import Severity
from kschedx.model.snapshot.field_path import ManifestField
from kschedx.output.render import tones
from kschedx.output.render.text.card import (
    shorten_to_one_screen,
    source_sentence,
    write_below_verdict,
    write_footer,
)
from kschedx.output.render.text.page import PIPE_WIDTH, Page, Style, wrap
from kschedx.output.reports.cards.check import (
    all_notes,
    group_similar_notes,
    problem_card,
    summary_card,
)
from kschedx.output.reports.check import Affected, CheckReport, Coverage, Problem
from kschedx.rows.row import Label

_MIN_GUTTER: Final = 2
_MAX_OBJECTS_OF_NOTE: Final = 5
"""The number of objects that a problem of severity "note" lists without --details."""
_MAX_PROBLEMS_OF_AUDIT: Final = 20
"""The number of problems that `check --all` lists without --details. They fit two screens."""


def render_check(report: CheckReport, style: Style, *, verbose: bool = False) -> str:
    """Render all findings as text, and then the summary.

    Lines are wrapped to the style's width, except for commands and manifest excerpts. `verbose`
    includes all notes. If there are no findings, only the summary and what it does not cover are
    written, unless `verbose` or --details is set.
    """
    page = Page(style)
    tone = tones.check_headline_tone(report)
    shows_everything = verbose or style.details
    if not report.findings and not shows_everything:
        _write_clean_pass(page, report, tone)
        return page.text()
    if report.is_audit and not style.details:
        _write_audit(page, report.problems)
    else:
        _write_problems(page, report.problems)
    _write_notes(page, report, shows_everything=shows_everything)
    if style.details and report.coverage and report.coverage.parts:
        _write_repository_parts(page, report.coverage)
    page.write_prose(
        " ".join((report.message, *map(as_sentence, report.omission_notes))), style=tone
    )
    scheduler_sentence = f"Simulated with {report.scheduler_name}."
    if verbose and not style.details:  # with --details, the footer has this sentence
        page.write_prose(scheduler_sentence, style="quiet")
    write_footer(page, [scheduler_sentence])
    return page.text()


def _write_problems(page: Page, problems: Iterable[Problem]) -> None:
    """Write all problems. Without --details, several similar notes share one headline."""
    groups: Iterable[Sequence[Problem]]
    groups = (
        [[problem] for problem in problems] if page.style.details else group_similar_notes(problems)
    )
    for group in groups:
        if len(group) > 1:
            card = summary_card(group)
            _write_headline(page, group[0], card.verdict)
            write_below_verdict(page, card)
        else:
            _write_problem(page, group[0])
        page.blank_line()


def _write_audit(page: Page, problems: Sequence[Problem]) -> None:
    """Write the problems of `check --all` as one list, in which only the worst have a card."""
    for problem in problems[:_MAX_PROBLEMS_OF_AUDIT]:
        _write_headline(page, problem, problem.message)
        if len(problem.objects) > 1:
            names = join_few_names([str(affected.object) for affected in problem.objects])
            page.write_prose(names, indent=_MIN_GUTTER + 2)
        if _has_card_in_audit(problem):
            write_below_verdict(page, shorten_to_one_screen(problem_card(problem), page.style))
            page.blank_line()
    if omitted := len(problems[_MAX_PROBLEMS_OF_AUDIT:]):
        page.write_prose(f"and {omitted} more, which --details shows", style="quiet")
    if omitted or (problems and not _has_card_in_audit(problems[-1])):
        page.blank_line()


def _has_card_in_audit(problem: Problem) -> bool:
    """Return whether the short list shows what to do about a problem or a doubt."""
    return bool(problem.fixes) or any(row.label is Label.CHECK for row in problem.rows)


def _write_notes(page: Page, report: CheckReport, *, shows_everything: bool) -> None:
    """Write the lines that begin with "note:".

    `shows_everything` adds the minor notes, the assumptions, and the findings that the manifests of
    --base have too.
    """
    if shows_everything:
        notes = list(all_notes(report))
    else:
        notes = [note for note in report.notes if note not in report.minor_notes]
        unread = [assumption for assumption in report.assumptions if assumption.is_unread]
        notes += [f"it assumes {row.text}" for row in summary_rows(unread)]
    for note in notes:
        page.write_prose(note, prefix="note: ")
    if notes:
        page.blank_line()


def _write_repository_parts(page: Page, coverage: Coverage) -> None:
    """Write whether each kustomization, chart, helmfile, release and application was checked."""
    page.write_prose(coverage.totals, style="headline")
    width = max(len(part.state) for part in coverage.parts)
    for part in coverage.parts:
        text = f"{part}: {part.reason}" if part.reason else str(part)
        page.write_prose(text, prefix=f"  {part.state:<{width}}  ")
    page.blank_line()


def _write_clean_pass(page: Page, report: CheckReport, tone: str) -> None:
    """Write the short output of a check without findings.

    It has the summary and what was read, and below them what the check does not cover.
    """
    summary = " ".join(
        (report.message, *map(as_sentence, (*report.deletion_notes, *report.omission_notes)))
    )
    source = source_sentence(page)
    if cell_len(f"{summary} {source}") <= min(page.width, PIPE_WIDTH):
        page.write_parts((summary, tone), (f" {source}".rstrip(), "quiet"), indent=0)
    else:
        page.write_prose(summary, style=tone)
        page.write_prose(source, style="quiet")
    if report.rolled_out:
        page.write_prose(f"It rolls out {join_few_names(list(map(str, report.rolled_out)))}.")
    for row in summary_rows(report.assumptions):
        page.write_prose(f"It assumes {row.text}.")
    for note in report.limits:
        page.write_prose(as_sentence(note))
    # A snapshot keeps no commands or environment variables, so only --base can show their change.
    if names := join_names(list(map(str, report.seem_unchanged))):
        page.write_prose(
            f"A change of only arguments or environment is not seen: no --base has {names}."
        )


def _write_problem(page: Page, problem: Problem) -> None:
    """Write a problem's headline, its position, the manifest excerpt, its facts and its fixes."""
    field = problem.field
    gutter = max(_MIN_GUTTER, len(str(field.line)) if field else 0)
    # The label says why the problem occurs. It stands after the "^^^" if there is room. Otherwise
    # the first line has it, because `message` is the headline and the label.
    is_label_in_excerpt = field is not None and _label_fits_beside(
        page, field, problem.label, gutter
    )
    _write_headline(page, problem, problem.headline if is_label_in_excerpt else problem.message)
    if len(problem.objects) > 1:
        is_shortened = problem.severity is Severity.NOTE and not page.style.details
        shown = problem.objects[:_MAX_OBJECTS_OF_NOTE] if is_shortened else problem.objects
        _write_objects(page, shown, gutter)
        if omitted_count := len(problem.objects) - len(shown):
            page.write_prose(f"and {omitted_count} more", style="quiet", indent=gutter + 4)
    elif problem.position:
        page.write_unwrapped(f"--> {problem.position}", style="quiet", indent=gutter)
    if field is not None:
        label = problem.label if is_label_in_excerpt else ""
        _write_excerpt(page, field, label, gutter, tones.BY_SEVERITY[problem.severity])
    card = problem_card(problem)
    write_below_verdict(
        page, card if page.style.details else shorten_to_one_screen(card, page.style)
    )


def _write_headline(page: Page, problem: Problem, headline: str) -> None:
    """Write the headline after a coloured prefix such as "error[unschedulable]"."""
    prefix = f"{problem.severity.value}[{problem.rule}]"
    width = min(page.width, PIPE_WIDTH)
    first_line, *later_lines = wrap(
        f"{prefix}: {page.shorten_node_names(headline)}", width, later=" " * (_MIN_GUTTER + 2)
    )
    tone = tones.BY_SEVERITY[problem.severity]
    page.write_parts((prefix, tone), (first_line.removeprefix(prefix), "headline"), indent=0)
    for line in later_lines:
        page.write_unwrapped(line, style="headline", indent=0)


def _write_objects(page: Page, objects: Iterable[Affected], gutter: int) -> None:
    """Write the position and the name of each object, and what the problem does to the object."""
    for affected in objects:
        pointer = f"--> {affected.position}  " if affected.position else "--> "
        name = str(affected.object)
        is_named_after_file = affected.place and affected.object.name == affected.place.file
        if is_named_after_file:  # the position has the name already
            pointer = pointer.rstrip()
            name = ""
        effect_fits = gutter + cell_len(f"{pointer}{name}  {affected.effect}") <= page.width
        effect = f"  {affected.effect}" if effect_fits else ""
        page.write_parts((pointer, "quiet"), (name, "name"), (effect, ""), indent=gutter)
        if not effect_fits:
            page.write_prose(affected.effect, indent=gutter + 4)


def _label_fits_beside(page: Page, field: ManifestField, label: str, gutter: int) -> bool:
    """Return whether the label fits the line that underlines the field."""
    line = f"{'':>{gutter}} | {field.text_before}{field.text} {page.shorten_node_names(label)}"
    return cell_len(line) <= min(page.width, PIPE_WIDTH)


def _write_excerpt(page: Page, field: ManifestField, label: str, gutter: int, tone: str) -> None:
    """Write the manifest line of the faulty field, underlined with "^^^" and `label`."""

    def write(text: str = "", style: str = "", number: int = 0) -> None:
        """Write one line of the excerpt. With the line number 0, the gutter stays blank."""
        margin = f"{number or '':>{gutter}} |"
        page.write_parts((margin, "quiet"), (f" {text}".rstrip(), style), indent=0)

    if field.template:
        page.write_unwrapped(f"rendered from {field.template}", style="quiet", indent=gutter + 4)
    write()
    write(f"{field.text_before}{field.text}{field.text_after}", number=field.line)
    carets = " " * cell_len(field.text_before) + "^" * cell_len(field.text)
    write(f"{carets} {page.shorten_node_names(label)}".rstrip(), tone)
