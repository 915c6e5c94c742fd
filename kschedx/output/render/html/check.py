"""Renders the problems that `kschedx check` has found as HTML.

They stand between the overall verdict and its details. Each has a "card": its verdict, the place
in the manifests, the facts behind it and the fixes. One problem may affect several objects.
"""

from typing import Final

from kschedx.model.snapshot.field_path import ManifestField
from kschedx.output.render.html.card import render_card
from kschedx.output.render.html.markup import Markup, concatenate, paragraph, tag
from kschedx.output.render.html.page import table
from kschedx.output.reports.cards.check import (
    SEVERITY_TONES,
    affected_objects,
    problem_card,
    template_note,
)
from kschedx.output.reports.check import CheckReport, Problem

_MAX_ROWS: Final = 500
"""Maximum number of problems on the page, and of objects in the table of one problem."""


def render_problems(report: CheckReport) -> Markup:
    """Render the problems, the most severe first."""
    omitted = len(report.problems) - _MAX_ROWS
    note = tag("p", f"and {omitted} more, all in -o json", class_="quiet") if omitted > 0 else ""
    return concatenate((*map(_problem_section, report.problems[:_MAX_ROWS]), note))


def _problem_section(problem: Problem) -> Markup:
    severity = tag("b", problem.severity.value, class_=SEVERITY_TONES[problem.severity])
    place = tag("p", severity, " ", tag("code", problem.rule), f" {problem.position}")
    excerpt = concatenate((place, _manifest_line(problem.field), _object_table(problem)))
    return tag("section", render_card(problem_card(problem), level=2, excerpt=excerpt))


def _object_table(problem: Problem) -> Markup:
    rows, omitted = affected_objects(problem).first(_MAX_ROWS)
    objects = table("Objects", ["place", "object", "effect"], rows)
    return concatenate((objects, paragraph(omitted, "quiet")))


def _manifest_line(field: ManifestField | None) -> Markup | str:
    """Render the manifest's line with the faulty field highlighted; nothing without a field."""
    if field is None:
        return ""
    line = tag("code", field.text_before.lstrip(), tag("mark", field.text), field.text_after)
    note = template_note(field)
    return tag("p", line, tag("span", f" {note}", class_="quiet") if note else "")
