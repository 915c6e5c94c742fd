"""Renders a CheckReport as HTML."""

from typing import Final

from kschedx.base.words import as_sentence
from kschedx.model.snapshot.files.field_path import ManifestField
from kschedx.output.render import tones
from kschedx.output.render.html.card import render_card
from kschedx.output.render.html.markup import Markup, concatenate, tag
from kschedx.output.render.html.page import page, paragraphs, section, table
from kschedx.output.reports.cards.card import Card, Tone
from kschedx.output.reports.cards.check import problem_card
from kschedx.output.reports.check import CheckReport, Problem

_MAX_ROWS: Final = 500


def render_check(report: CheckReport, source: str) -> str:
    """Render the findings, the most severe first, with their fixes."""
    left = len(report.problems) - _MAX_ROWS
    notes = [("Note", note) for note in report.notes]
    cut_short = [as_sentence(report.limit_note)] if report.cut_short else []
    return page(
        Card(
            verdict=report.message,
            tone=Tone(tones.of_check(report)),
            basis=(f"Checked with {report.scheduler_name}.", *cut_short),
        ),
        *map(_problem, report.problems[:_MAX_ROWS]),
        tag("p", f"and {left} more, all in -o json", class_="quiet") if left > 0 else "",
        section("Notes", paragraphs([*(("Left out", line) for line in report.left_out), *notes])),
        source=source,
    )


def _problem(problem: Problem) -> Markup:
    severity = tag("b", problem.severity.value, class_=tones.SEVERITIES[problem.severity])
    place = tag("p", severity, " ", tag("code", problem.rule), f" {problem.position}")
    excerpt = concatenate((place, _excerpt(problem.field), _objects(problem)))
    return tag("section", render_card(problem_card(problem), level=2, excerpt=excerpt))


def _objects(problem: Problem) -> Markup | str:
    rows = [(str(each.object), each.position, each.effect) for each in problem.objects[:_MAX_ROWS]]
    return table("Objects", ["object", "place", "effect"], rows) if rows[1:] else ""


def _excerpt(field: ManifestField | None) -> Markup | str:
    if field is None:
        return ""
    line = tag("code", field.before.lstrip(), tag("mark", field.text), field.after)
    template = f" rendered from {field.template}" if field.template else ""
    return tag("p", line, tag("span", template, class_="quiet") if template else "")
