"""Renders the report of `kschedx check` as an HTML page.

The page has the overall verdict, and then a "card" for each problem: its verdict, the place in the
manifests, the facts behind it and the fixes. One problem may affect several objects.
"""

from typing import Final

from kschedx.base.words import as_sentence
from kschedx.model.snapshot.field_path import ManifestField
from kschedx.output.render import tones
from kschedx.output.render.html.card import render_card
from kschedx.output.render.html.markup import Markup, concatenate, tag
from kschedx.output.render.html.page import page, paragraphs, section, table
from kschedx.output.reports.cards.card import Card, Tone
from kschedx.output.reports.cards.check import all_notes, problem_card
from kschedx.output.reports.check import CheckReport, Coverage, Problem

_MAX_ROWS: Final = 500
"""Maximum number of problems on the page, and of objects in the table of one problem."""


def render_check(report: CheckReport, source: str) -> str:
    """Render the problems, the most severe first. `source` names the input for the footer."""
    basis = [f"Checked with {report.scheduler_name}."]
    if report.cut_short:  # a search has stopped at its work limit
        basis.append(as_sentence(report.cut_short_clause))
    omitted = len(report.problems) - _MAX_ROWS
    notes = [("Left out", line) for line in report.omission_notes]
    notes += [("Note", note) for note in all_notes(report)]
    return page(
        Card(
            verdict=report.message,
            tone=Tone(tones.check_headline_tone(report)),
            footer_sentences=tuple(basis),
        ),
        *map(_problem_section, report.problems[:_MAX_ROWS]),
        tag("p", f"and {omitted} more, all in -o json", class_="quiet") if omitted > 0 else "",
        section("Notes", paragraphs(notes)),
        _repository_section(report.coverage) if report.coverage else "",
        source=source,
    )


def _repository_section(coverage: Coverage) -> Markup:
    """Render whether each kustomization, chart, helmfile, release and application was checked."""
    rows = [(str(part), part.state, part.reason) for part in coverage.parts]
    return section(coverage.totals, table("Repository", ["part", "state", "why"], rows))


def _problem_section(problem: Problem) -> Markup:
    severity = tag("b", problem.severity.value, class_=tones.BY_SEVERITY[problem.severity])
    place = tag("p", severity, " ", tag("code", problem.rule), f" {problem.position}")
    excerpt = concatenate((place, _manifest_line(problem.field), _object_table(problem)))
    return tag("section", render_card(problem_card(problem), level=2, excerpt=excerpt))


def _object_table(problem: Problem) -> Markup | str:
    """Render a table of the affected objects; nothing unless there are several."""
    rows = [(str(item.object), item.position, item.effect) for item in problem.objects[:_MAX_ROWS]]
    return table("Objects", ["object", "place", "effect"], rows) if len(rows) > 1 else ""


def _manifest_line(field: ManifestField | None) -> Markup | str:
    """Render the manifest's line with the faulty field highlighted; nothing without a field."""
    if field is None:
        return ""
    line = tag("code", field.text_before.lstrip(), tag("mark", field.text), field.text_after)
    template = f" rendered from {field.template}" if field.template else ""
    return tag("p", line, tag("span", template, class_="quiet") if template else "")
