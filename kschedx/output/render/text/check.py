"""Renders the report of `kschedx check` for the terminal.

Each problem begins like a compiler's error: a headline such as "error[unschedulable]: ...", the
position in the manifests, and the faulty line underlined with "^^^". The problem's "card" follows,
which has the facts and the fixes. Notes and a summary end the output.

The "gutter" is the width of the column of line numbers, to the left of a manifest excerpt.
"""

from collections.abc import Iterable, Sequence
from typing import Final

from rich.cells import cell_len

from kschedx.base.words import as_sentence, join_few_names, join_names
from kschedx.changes.verdicts.assumption import summary_rows
from kschedx.model.snapshot.field_path import ManifestField
from kschedx.output.render.text.card import (
    shorten_to_one_screen,
    source_sentence,
    write_below_verdict,
    write_footer,
)
from kschedx.output.render.text.changes import write_changes
from kschedx.output.render.text.details import write_section
from kschedx.output.render.text.page import PIPE_WIDTH, Page, Style, wrap
from kschedx.output.reports.cards.check import (
    SEVERITY_TONES,
    affected_objects,
    check_card,
    check_details,
    group_similar_notes,
    notes_section,
    problem_card,
    summary_card,
    template_note,
)
from kschedx.output.reports.check import CheckReport, Problem
from kschedx.rows.row import Label

_MIN_GUTTER: Final = 2
_MAX_PROBLEMS_OF_AUDIT: Final = 20
"""The number of problems that `check --all` lists without --details. They fit two screens."""


def render_check(report: CheckReport, style: Style, *, verbose: bool = False) -> str:
    """Render all findings as text, and then the summary.

    Lines are wrapped to the style's width, except for commands and manifest excerpts. `verbose`
    includes all notes. If there are no findings, only the summary and what it does not cover are
    written, unless `verbose` or --details is set.
    """
    page = Page(style)
    card = check_card(report)
    shows_everything = verbose or style.details
    shows_changes = card.change_table.is_shown(details=style.details)
    if not report.findings and not shows_everything:
        source = source_sentence(page)
        _write_clean_pass(page, report, card.tone, "" if shows_changes else source)
        if shows_changes:
            page.blank_line()
            write_changes(page, card.change_table)
            page.blank_line()
            page.write_prose(source, style="quiet")
        return page.text()
    if report.is_audit and not style.details:
        _write_audit(page, report.problems)
    else:
        _write_problems(page, report.problems)
    # Fixes need the room more than a list that hardly adds to the findings.
    fixed = {
        each.object for problem in report.problems if problem.fixes for each in problem.objects
    }
    if shows_changes and (style.details or not fixed or card.change_table.says_more_than(fixed)):
        write_changes(page, card.change_table)
        page.blank_line()
    notes = notes_section(report, shows_everything=shows_everything)
    for section in card.with_details(check_details(report) if style.details else [notes]).details:
        write_section(page, section)
        page.blank_line()
    page.write_prose(f"{card.verdict} {card.outlook}", style=card.tone)
    if verbose and not style.details:  # with --details, the footer has these sentences
        page.write_prose(" ".join(card.footer_sentences), style="quiet")
    write_footer(page, card.footer_sentences)
    return page.text()


def _write_problems(page: Page, problems: Iterable[Problem]) -> None:
    """Write all problems. Without --details, several similar notes share one headline."""
    alone = ([problem] for problem in problems)
    for group in alone if page.style.details else group_similar_notes(problems):
        if len(group) > 1:
            card = summary_card(group)
            _write_headline(page, group[0], card.verdict)
            write_below_verdict(page, card)
        else:
            _write_problem(page, group[0])
        page.blank_line()


def _write_audit(page: Page, problems: Sequence[Problem]) -> None:
    """Write the problems of `check --all` as one list, in which only the worst have a card."""
    groups = list(group_similar_notes(problems))
    for problem, *similar in groups[:_MAX_PROBLEMS_OF_AUDIT]:
        message = summary_card([problem, *similar]).verdict if similar else problem.message
        _write_headline(page, problem, message)
        if len(problem.objects) > 1:
            names = join_few_names([str(affected.object) for affected in problem.objects])
            page.write_prose(names, indent=_MIN_GUTTER + 2)
        if _has_card_in_audit(problem):
            write_below_verdict(page, shorten_to_one_screen(problem_card(problem), page.style))
            page.blank_line()
    if omitted := sum(map(len, groups[_MAX_PROBLEMS_OF_AUDIT:])):
        page.write_prose(f"and {omitted} more, which --details shows", style="quiet")
    if omitted or (groups and not _has_card_in_audit(groups[-1][0])):
        page.blank_line()


def _has_card_in_audit(problem: Problem) -> bool:
    """Return whether the short list shows what to do about a problem or a doubt."""
    return bool(problem.fixes) or any(row.label is Label.CHECK for row in problem.rows)


def _write_clean_pass(page: Page, report: CheckReport, tone: str, source: str) -> None:
    """Write the short output of a check without findings.

    It has the summary and `source`, and below them what the check does not cover.
    """
    summary = " ".join(
        (report.message, *map(as_sentence, (*report.deletion_notes, *report.omission_notes)))
    )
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
    objects = affected_objects(problem)
    if objects.items:
        shown, omitted = objects.first(None if page.style.details else objects.max_items)
        _write_objects(page, shown, gutter)
        page.write_prose(omitted, style="quiet", indent=gutter + 4)
    elif problem.position:
        page.write_unwrapped(f"--> {problem.position}", style="quiet", indent=gutter)
    if field is not None:
        label = problem.label if is_label_in_excerpt else ""
        _write_excerpt(page, field, label, gutter, SEVERITY_TONES[problem.severity])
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
    tone = SEVERITY_TONES[problem.severity]
    page.write_parts((prefix, tone), (first_line.removeprefix(prefix), "headline"), indent=0)
    for line in later_lines:
        page.write_unwrapped(line, style="headline", indent=0)


def _write_objects(page: Page, objects: Iterable[tuple[str, str, str]], gutter: int) -> None:
    """Write the position and the name of each object, and what the problem does to the object."""
    for position, name, effect in objects:
        pointer = f"--> {position}  " if position else "--> "
        if not name:
            pointer = pointer.rstrip()
        effect_fits = gutter + cell_len(f"{pointer}{name}  {effect}") <= page.width
        beside = f"  {effect}" if effect_fits else ""
        page.write_parts((pointer, "quiet"), (name, "name"), (beside, ""), indent=gutter)
        if not effect_fits:
            page.write_prose(effect, indent=gutter + 4)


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

    if note := template_note(field):
        page.write_unwrapped(note, style="quiet", indent=gutter + 4)
    write()
    write(f"{field.text_before}{field.text}{field.text_after}", number=field.line)
    carets = " " * cell_len(field.text_before) + "^" * cell_len(field.text)
    write(f"{carets} {page.shorten_node_names(label)}".rstrip(), tone)
