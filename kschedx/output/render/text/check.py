"""Renders a CheckReport as text, each problem as a card that begins like a compiler's error."""

from __future__ import annotations

from collections.abc import Iterable
from itertools import islice
from typing import Final

from rich.cells import cell_len

from kschedx.base.words import as_sentence, join_few_names, join_names
from kschedx.changes.verdicts.assumption import assumption_rows
from kschedx.findings.findings import Severity
from kschedx.model.snapshot.files.field_path import ManifestField
from kschedx.output.render import tones
from kschedx.output.render.text.card import (
    source_sentence,
    within_one_screen,
    write_below_verdict,
    write_footer,
)
from kschedx.output.render.text.page import PIPE_WIDTH, Page, Style, wrap
from kschedx.output.reports.cards.check import by_kind, problem_card, summary_of
from kschedx.output.reports.check import Affected, CheckReport, Coverage, Problem

_MIN_GUTTER: Final = 2
_MAX_NOTED: Final = 5
"""The number of objects that a note lists without --details."""


def render_check(report: CheckReport, style: Style, *, verbose: bool = False) -> str:
    """Render all findings as text, and then the summary.

    Lines are wrapped to the style's width, except for commands and manifest excerpts. `verbose`
    includes all notes. If there are no findings, only the summary and what it does not cover are
    written, unless `verbose` or --details is set.
    """
    page = Page(style)
    tone = tones.of_check(report)
    everything = verbose or style.details
    if not report.findings and not everything:
        _write_clean_pass(page, report, tone)
        return page.text()
    for alike in (
        ([each] for each in report.problems) if style.details else by_kind(report.problems)
    ):
        if alike[1:]:
            _write_headline(page, alike[0], summary_of(alike))
        else:
            _write_problem(page, alike[0])
        page.gap()
    notes = [note for note in report.notes if everything or note not in report.minor_notes]
    notes += [f"it assumes {row.text}" for row in assumption_rows(report.assumptions) if everything]
    notes += [f"as in the base, {message}" for message in report.known if everything]
    for note in notes:
        page.prose(note, prefix="note: ")
    if notes:
        page.gap()
    if style.details and report.coverage and report.coverage.parts:
        _write_parts(page, report.coverage)
    page.prose(" ".join((report.message, *map(as_sentence, report.left_out))), style=tone)
    simulated = f"Simulated with {report.scheduler_name}."
    if verbose and not style.details:
        page.prose(simulated, style="quiet")
    write_footer(page, [simulated])
    return page.text()


def _write_parts(page: Page, coverage: Coverage) -> None:
    """Write what became of each kustomization, chart, helmfile, release and application."""
    page.prose(coverage.totals, style="headline")
    width = max(len(part.state) for part in coverage.parts)
    for part in coverage.parts:
        text = f"{part}: {part.reason}" if part.reason else str(part)
        page.prose(text, prefix=f"  {part.state:<{width}}  ")
    page.gap()


def _write_clean_pass(page: Page, report: CheckReport, tone: str) -> None:
    """Write the summary and what was read, and below them what the check does not cover."""
    line = " ".join((report.message, *map(as_sentence, (*report.deletions, *report.left_out))))
    source = source_sentence(page)
    if cell_len(f"{line} {source}") <= min(page.width, PIPE_WIDTH):
        page.write_parts((line, tone), (f" {source}".rstrip(), "quiet"), indent=0)
    else:
        page.prose(line, style=tone)
        page.prose(source, style="quiet")
    if report.rolled_out:
        page.prose(f"It rolls out {join_few_names(list(map(str, report.rolled_out)))}.")
    for row in islice(assumption_rows(report.assumptions), 1):
        page.prose(f"It assumes {row.text}.")
    for note in report.limits:
        page.prose(as_sentence(note))
    if names := join_names(list(map(str, report.seem_unchanged))):
        page.prose(f"A change of only arguments or environment is not seen: no --base has {names}.")


def _write_problem(page: Page, problem: Problem) -> None:
    field = problem.field
    gutter = max(_MIN_GUTTER, len(str(field.line)) if field else 0)
    is_beside = field is not None and _fits_beside(page, field, problem.label, gutter)
    _write_headline(page, problem, problem.headline if is_beside else problem.message)
    if problem.objects[1:]:
        is_cut = problem.severity is Severity.NOTE and not page.style.details
        shown = problem.objects[:_MAX_NOTED] if is_cut else problem.objects
        _write_objects(page, shown, gutter)
        if rest := len(problem.objects) - len(shown):
            page.prose(f"and {rest} more", style="quiet", indent=gutter + 4)
    elif problem.position:
        page.write_unwrapped(f"--> {problem.position}", style="quiet", indent=gutter)
    if field is not None:
        label = problem.label if is_beside else ""
        _write_excerpt(page, field, label, gutter, tones.SEVERITIES[problem.severity])
    card = problem_card(problem)
    write_below_verdict(page, card if page.style.details else within_one_screen(card, page.style))


def _write_headline(page: Page, problem: Problem, headline: str) -> None:
    start = f"{problem.severity.value}[{problem.rule}]"
    width = min(page.width, PIPE_WIDTH)
    first, *rest = wrap(f"{start}: {page.short(headline)}", width, later=" " * (_MIN_GUTTER + 2))
    tone = tones.SEVERITIES[problem.severity]
    page.write_parts((start, tone), (first.removeprefix(start), "headline"), indent=0)
    for text in rest:
        page.write_unwrapped(text, style="headline", indent=0)


def _write_objects(page: Page, objects: Iterable[Affected], gutter: int) -> None:
    """Write the place and the name of each object, and what the problem does to it."""
    for item in objects:
        place = f"--> {item.position}  " if item.position else "--> "
        name = str(item.object)
        if item.place and item.object.name == item.place.file:
            place = place.rstrip()
            name = ""
        fits = gutter + cell_len(f"{place}{name}  {item.effect}") <= page.width
        effect = f"  {item.effect}" if fits else ""
        page.write_parts((place, "quiet"), (name, "name"), (effect, ""), indent=gutter)
        page.prose("" if fits else item.effect, indent=gutter + 4)


def _fits_beside(page: Page, field: ManifestField, label: str, gutter: int) -> bool:
    """Return whether the label fits the line that underlines the field."""
    line = f"{'':>{gutter}} | {field.before}{field.text} {page.short(label)}"
    return cell_len(line) <= min(page.width, PIPE_WIDTH)


def _write_excerpt(page: Page, field: ManifestField, label: str, gutter: int, tone: str) -> None:
    """Write the manifest line of the faulty field, underlined with "^^^" and `label`."""

    def write(text: str = "", style: str = "", number: int = 0) -> None:
        margin = f"{number or '':>{gutter}} |"
        page.write_parts((margin, "quiet"), (f" {text}".rstrip(), style), indent=0)

    if field.template:
        page.write_unwrapped(f"rendered from {field.template}", style="quiet", indent=gutter + 4)
    write()
    write(f"{field.before}{field.text}{field.after}", number=field.line)
    carets = " " * cell_len(field.before) + "^" * cell_len(field.text)
    write(f"{carets} {page.short(label)}".rstrip(), tone)
