"""Renders a CheckReport as Markdown, for a pull request comment or a job summary."""

from collections.abc import Iterator
from typing import Final

from kschedx.api.lazy_regex import lazy_compile
from kschedx.reports.check import CheckReport, Problem

_SPECIAL: Final = lazy_compile(r"([\\`*_{}\[\]#!|~])")
MAX_PROBLEMS: Final = 100
"""Maximum number of problems shown, because GitHub limits a comment to 65,536 characters."""


def render_markdown(report: CheckReport) -> str:
    """Render a heading, a table of the findings, and their collapsed explanations."""
    return "\n".join(_lines(report)) + "\n"


def _lines(report: CheckReport) -> Iterator[str]:
    verdict = "failed" if report.failed else "passed"
    yield f"### kschedx check {verdict}"
    yield ""
    yield f"{_text(report.message)} Simulated with {_text(report.scheduler_name)}."
    problems = report.problems
    shown = problems[:MAX_PROBLEMS]
    if shown:
        yield ""
        yield "| | rule | object | problem | place |"
        yield "|---|---|---|---|---|"
        for problem in shown:
            yield _row(problem)
    for problem in shown:
        explained = [*_explanation(problem)]
        if explained:
            yield ""
            yield f"<details><summary>{_html(f'{problem.named}: {problem.rule}')}</summary>"
            yield ""
            yield from explained
            yield ""
            yield "</details>"
    more = len(problems) - len(shown)
    rest = [f"and {more} more"] if more else []
    for text in (*rest, *report.left_out, *report.notes):
        yield ""
        yield _text(text)


def _row(problem: Problem) -> str:
    cells = (
        problem.severity.value,
        _code(problem.rule),
        _text(problem.named),
        _text(problem.message),
        _code(problem.position) if problem.position else "",
    )
    return f"| {' | '.join(cells)} |"


def _explanation(problem: Problem) -> Iterator[str]:
    for line in filter(None, (problem.paragraph, *problem.details)):
        yield f"* {_text(line)}"
    for item in problem.objects:
        command = [_code(item.command)] if item.command else []
        if len(problem.objects) > 1:
            place = [_code(item.position)] if item.position else []
            words = [_text(str(item.object)), *place, _text(item.effect), *command]
            yield f"* {' '.join(filter(None, words))}"
        elif command:
            yield f"* {command[0]}"
    if problem.remedy:
        yield f"* **Fix:** {_text(problem.remedy)}"
    for fix in problem.fixes:
        commands = "".join(f" {_code(command)}" for command in fix.commands)
        yield f"* **Fix:** {_text(fix.text)}{commands}"


def _html(text: str) -> str:
    """Escape text so that it produces no HTML and no @-mentions."""
    escaped = text.replace("&", "&amp;").replace("<", "&lt;").replace(">", "&gt;")
    return " ".join(escaped.split()).replace("@", "@\N{ZERO WIDTH SPACE}")


def _text(text: str) -> str:
    return _html(_SPECIAL.sub(r"\\\1", text))


def _code(text: str) -> str:
    """Format text as inline code, without characters that would end it or its table cell."""
    plain = " ".join(text.split()).replace("`", "'").replace("|", "\\|")
    return f"`{plain}`"
