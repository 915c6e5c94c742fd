"""Renders a CheckReport as HTML."""

from typing import Final

from kschedx.render import tones
from kschedx.render.html.fixes import commands, fix_list
from kschedx.render.html.markup import Markup, tag
from kschedx.render.html.page import bullets, page, paragraphs, section, table
from kschedx.reports.check import CheckReport, Problem
from kschedx.snapshot.files.field_path import ManifestField

_MAX_ROWS: Final = 500


def render_check(report: CheckReport) -> str:
    """Render the findings, the most severe first, with their fixes."""
    left = len(report.problems) - _MAX_ROWS
    notes = [("Note", note) for note in report.notes]
    return page(
        report,
        *map(_problem, report.problems[:_MAX_ROWS]),
        tag("p", f"and {left} more, all in -o json", class_="quiet") if left > 0 else "",
        section("Notes", paragraphs([*(("Left out", line) for line in report.left_out), *notes])),
    )


def _problem(problem: Problem) -> Markup:
    several = len(problem.objects) > 1
    rows = [(str(each.object), each.position, each.effect) for each in problem.objects[:_MAX_ROWS]]
    distinct = dict.fromkeys(each.command for each in problem.objects if each.command)
    severity = tag("b", problem.severity.value, class_=tones.SEVERITIES[problem.severity])
    return section(
        problem.named,
        tag("p", severity, " ", tag("code", problem.rule), f" {problem.position}"),
        tag("p", problem.message, class_="verdict"),
        "" if several else _excerpt(problem.objects[0].field),
        tag("p", problem.paragraph) if problem.paragraph else "",
        bullets(problem.details),
        table("Objects", ["object", "place", "effect"], rows) if several else "",
        commands(tuple(distinct), f"Copy the commands for {problem.named}"),
        tag("p", problem.remedy) if problem.remedy else "",
        fix_list(problem.fixes) if problem.fixes else "",
    )


def _excerpt(field: ManifestField | None) -> Markup | str:
    if field is None:
        return ""
    return tag("p", tag("code", field.before.lstrip(), tag("mark", field.text), field.after))
