"""Renders a CheckReport as text, each problem in the form of a compiler's error."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Final

from rich.cells import cell_len
from rich.text import Text

from kschedx.api.words import as_sentence, join_names
from kschedx.render import tones
from kschedx.render.text.page import PIPE_WIDTH, Page, Style, wrap
from kschedx.reports.check import CheckReport, Problem
from kschedx.snapshot.files.field_path import ManifestField

_MIN_GUTTER: Final = 2


def render_check(report: CheckReport, style: Style, *, verbose: bool = False) -> str:
    """Render all findings as text, and then the summary.

    Lines are wrapped to the style's width, except for commands and manifest excerpts. `verbose`
    includes all notes. If there are no findings, the piped summary is a single line, unless
    `verbose` or --details is set. What it does not cover follows below it.
    """
    page, tone = Page(style), tones.of_report(report)
    everything = verbose or style.details
    if not report.findings and not everything:
        names = join_names(list(map(str, report.seem_unchanged)))
        unseen = [f"a change of only arguments or environment is not seen: no --base has {names}"]
        line = " ".join((report.message, *map(as_sentence, (*report.deletions, *report.left_out))))
        if page.width < PIPE_WIDTH:
            page.prose(line, style=tone)
        else:
            page.write_unwrapped(line, style=tone, indent=0)
        for note in (*report.limits, *(unseen if report.seem_unchanged else ())):
            page.prose(as_sentence(note))
        return page.text()
    for problem in report.problems:
        _write_problem(page, problem)
        page.gap()
    notes = [note for note in report.notes if everything or note not in report.skipped]
    notes += [f"as in the base, {message}" for message in report.known if everything]
    for note in notes:
        page.prose(note, prefix="note: ")
    if notes:
        page.gap()
    page.prose(" ".join((report.message, *map(as_sentence, report.left_out))), style=tone)
    if everything:
        page.prose(f"Simulated with {report.scheduler_name}.", style="quiet")
    return page.text()


def _write_problem(page: Page, problem: Problem) -> None:
    several = len(problem.objects) > 1
    field = None if several else problem.objects[0].field
    gutter = max(_MIN_GUTTER, len(str(field.line)) if field else 0)
    tone = tones.SEVERITIES[problem.severity]
    _write_headline(page, problem, problem.headline if field else problem.message)
    for item in problem.objects:
        if several:
            named = Text(f"--> {item.position}  " if item.position else "--> ", style="quiet")
            named.append(str(item.object), style="name")
            fits = gutter + named.cell_len + 2 + len(item.effect) <= page.width
            page.write_unwrapped(named + Text(f"  {item.effect}" if fits else ""), indent=gutter)
            page.prose("" if fits else item.effect, indent=gutter + 4)
        elif item.position:
            page.write_unwrapped(f"--> {item.position}", style="quiet", indent=gutter)
        if several and item.command:
            page.write_unwrapped(item.command, indent=gutter + 6)
    if field is not None:
        _write_excerpt(page, field, problem.label, gutter, tone)
    notes = [
        note
        for note in (problem.paragraph, *(problem.details if page.style.details else ()))
        if note
    ]
    if field is not None and notes:
        page.write_unwrapped("|", style="quiet", indent=gutter + 1)
    for note in notes:
        page.prose(note, indent=gutter + 1, prefix="= note: ")
    _write_remedies(page, problem)


def _write_remedies(page: Page, problem: Problem) -> None:
    remedies = list(_remedies(problem, details=page.style.details))
    if remedies:
        page.heading("What would help")
    for number, (text, verbatim) in enumerate(remedies, 1):
        page.prose(text, indent=2, prefix=f"{number}. ")
        for line in verbatim:
            page.write_unwrapped(line, indent=7)


def _remedies(problem: Problem, *, details: bool) -> Iterator[tuple[str, Sequence[str]]]:
    """Yield the ways out of a problem, each as a text with its diffs and commands."""
    if problem.remedy:
        yield problem.remedy, ()
    for fix in problem.fixes:
        diffs = fix.diffs if details or any(edit.needs_diff for edit in fix.edits) else ()
        lines = (line for diff in diffs for line in (diff.place, *diff.lines))
        yield fix.text, (*lines, *fix.commands)
    if len(problem.objects) == 1 and (command := problem.objects[0].command):
        yield "Check the rendered manifests:", (command,)


def _write_headline(page: Page, problem: Problem, headline: str) -> None:
    start = f"{problem.severity.value}[{problem.rule}]"
    width = min(page.width, PIPE_WIDTH)
    first, *rest = wrap(f"{start}: {headline}", width, later=" " * (_MIN_GUTTER + 2))
    line = Text(first, style=tones.SEVERITIES[problem.severity])
    line.stylize("headline", len(start))
    page.write_unwrapped(line, indent=0)
    for text in rest:
        page.write_unwrapped(text, style="headline", indent=0)


def _write_excerpt(page: Page, field: ManifestField, label: str, gutter: int, tone: str) -> None:
    """Write the manifest line of the faulty field, underlined with "^^^" and `label`."""

    def write(text: str = "", style: str = "", number: int = 0) -> None:
        margin = Text.assemble((f"{number or '':>{gutter}} | ", "quiet"), (text, style))
        page.write_unwrapped(margin, indent=0)

    write()
    write(f"{field.before}{field.text}{field.after}", number=field.line)
    carets = " " * cell_len(field.before) + "^" * cell_len(field.text)
    room = min(page.width, PIPE_WIDTH) - gutter - 3
    if len(carets) + 1 + cell_len(label) <= room:
        write(f"{carets} {label}".rstrip(), tone)
        return
    write(carets, tone)
    indent = max(0, min(cell_len(field.before), room - cell_len(label)))
    for line in wrap(label, room - indent):
        write(" " * indent + line, tone)
