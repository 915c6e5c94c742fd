"""Renders the report of `kschedx check` as Markdown, for a pull request comment or a job summary.

Each problem becomes a collapsible "card": a verdict, labelled rows such as "Needs: 2 cpu", and
numbered fixes. Names and messages come from the checked manifests and the cluster, so all text is
escaped. It must not be able to add formatting, HTML or @-mentions to the comment. A part with
`is_detail` is one that a terminal shows only with --details. Here it is collapsed or left out.
"""

from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from kschedx.base.lazy_regex import lazy_compile
from kschedx.changes.verdicts.assumption import summary_rows
from kschedx.changes.verdicts.change_list import HEADINGS as CHANGE_HEADINGS
from kschedx.changes.verdicts.change_list import ChangeTable
from kschedx.output.reports.cards.card import WhatToDo
from kschedx.output.reports.cards.check import group_similar_notes, problem_card, summary_card
from kschedx.output.reports.check import CheckReport, Problem
from kschedx.rows.effects import HEADINGS, EffectTable
from kschedx.rows.row import Label, Row

_MARKDOWN_CHARACTER: Final = lazy_compile(r"([\\`*_{}\[\]#!|~])")
"""Matches a character that has a meaning in Markdown."""
_BACKTICKS: Final = lazy_compile("`+")
MAX_PROBLEMS: Final = 100
"""Maximum number of cards, and of objects in the table of one card."""
_MAX_LENGTH: Final = 60_000
"""Maximum number of characters in the cards, because GitHub limits a comment to 65,536."""
_MAX_CHANGES: Final = 25
"""Maximum number of collapsed changes, which must fit the rest of that limit."""
_MAX_OPEN_CARDS: Final = 3
"""The number of cards at the top that are shown expanded."""


def render_markdown(report: CheckReport, source: str = "") -> str:
    """Render a heading, the summary, the card of each problem, and what the check assumes.

    `source` names the input that the cluster was read from, such as "context prod".
    """
    verdict = "failed" if report.failed else "passed"
    groups = list(group_similar_notes(report.problems))
    cards = list(_cards_within_limit(groups))
    closing_lines = []
    if len(groups) > len(cards):
        closing_lines.append(f"and {len(groups) - len(cards)} more")
    closing_lines += [*report.omission_notes, *report.notes]
    if source:
        closing_lines.append(f"Read from {source}.")
    blocks = (
        f"### kschedx check {verdict}",
        f"{_escape(report.message)} Simulated with {_escape(report.scheduler_name)}.",
        *cards,
        *_change_table(ChangeTable.of(report.changes)),
        "\n".join(_row_bullets(summary_rows(report.assumptions))),
        *map(_escape, closing_lines),
    )
    return "\n\n".join(filter(None, blocks)) + "\n"


def _cards_within_limit(groups: Sequence[Sequence[Problem]]) -> Iterator[str]:
    """Yield a card for each group of problems, until the comment would get too long.

    A group is either one problem, or many similar notes, which are summed up in a single line.
    """
    length = 0
    for index, group in enumerate(groups[:MAX_PROBLEMS]):
        first = group[0]
        if len(group) > 1:
            summary = summary_card(group)
            line = f"`{first.severity}[{first.rule}]` {_escape(summary.verdict)}"
            card = "\n".join((line, *_row_bullets(summary.rows)))
        else:
            card = "\n\n".join(filter(None, _card_blocks(first, is_open=index < _MAX_OPEN_CARDS)))
        length += len(card)
        if length > _MAX_LENGTH:
            return
        yield card


def _card_blocks(problem: Problem, *, is_open: bool) -> Iterator[str]:
    """Yield the blocks of one problem's card. Some may be empty."""
    card = problem_card(problem)
    title = f"<code>{problem.severity}[{problem.rule}]</code> {_escape_in_tag(card.verdict)}"
    yield f"<details{' open' if is_open else ''}><summary>{title}</summary>"
    yield from _position_blocks(problem)
    yield "\n".join(_row_bullets(row for row in card.rows if not row.is_detail))
    yield from _effect_table(card.effect_table)
    yield _escape(card.outlook)
    if card.what_to_do:
        yield from _fix_blocks(card.what_to_do)
    if details := "\n".join(_row_bullets(row for row in card.rows if row.is_detail)):
        yield from ("<details><summary>Details</summary>", details, "</details>")
    yield "</details>"


def _position_blocks(problem: Problem) -> Iterator[str]:
    """Yield the blocks that say where the problem is in the manifests.

    Several objects get a table. A single object gets its position, and the faulty line if known.
    """
    if len(problem.objects) > 1:
        shown = problem.objects[:MAX_PROBLEMS]
        lines = ["| object | place | effect |", "|---|---|---|"]
        for item in shown:
            name = _escape(str(item.object))
            lines.append(f"| {name} | {_inline_code(item.position)} | {_escape(item.effect)} |")
        yield "\n".join(lines)
        omitted_count = len(problem.objects) - len(shown)
        if omitted_count:
            yield f"and {omitted_count} more"
    elif (field := problem.field) is None:
        yield _inline_code(problem.position)
    else:
        template = f", rendered from {_inline_code(field.template)}" if field.template else ""
        yield f"{_inline_code(problem.position)}{template}"
        yield "\n".join(
            _code_block([f"{field.text_before.lstrip()}{field.text}{field.text_after}"], "yaml")
        )


def _effect_table(table: EffectTable) -> Iterator[str]:
    """Yield the table of each workload's Ready pods, unless it has only minor lines or none."""
    if table.is_detail:
        return
    headings = [text.capitalize() for text in (*HEADINGS, "why")]
    lines = [_table_line(headings), "|---" * len(headings) + "|"]
    for line in table.lines:
        if not line.is_detail:
            lines.append(_table_line((*line.cells, line.note)))
    yield "\n".join(lines)
    yield from (f"- {_escape(sentence)}" for sentence in table.hidden_line_summaries)


def _change_table(table: ChangeTable) -> Iterator[str]:
    """Yield the table of the altered objects, and then its further lines, collapsed."""
    head = [_table_line(map(str.capitalize, CHANGE_HEADINGS)), "|---" * len(CHANGE_HEADINGS) + "|"]
    shown, hidden = (
        [
            _table_line(line.cells(details=False))
            for line in table.lines
            if line.is_detail is is_detail
        ]
        for is_detail in (False, True)
    )
    if shown:
        yield "\n".join((*head, *shown))
    if shown and hidden:
        yield f"<details><summary>{_escape_in_tag(table.hidden_line_summary)}</summary>"
        yield "\n".join((*head, *hidden[:_MAX_CHANGES]))
        yield f"and {omitted} more" if (omitted := len(hidden[_MAX_CHANGES:])) else ""
        yield "</details>"


def _table_line(cells: Iterable[str]) -> str:
    return f"| {' | '.join(map(_escape, cells))} |"


def _fix_blocks(to_do: WhatToDo) -> Iterator[str]:
    """Yield a heading and the numbered list of fixes; nothing if there is no fix to show."""
    lines = []
    for index, (number, fix) in enumerate(to_do.shown_fixes(details=False)):
        prefix = f"{number}. "
        is_first = index == 0
        lines.append(prefix + _escape(fix.action if is_first else fix.action_after_others))
        rows = _row_bullets(row for row in fix.rows if not row.is_detail)
        lines += (" " * len(prefix) + line for line in rows)
    if lines:
        yield f"**{to_do.heading}**"
        yield "\n".join(lines)


def _row_bullets(rows: Iterable[Row]) -> Iterator[str]:
    """Yield a bullet for each row, with the row's commands or diff in a code block below it.

    A row without text continues the previous bullet if that has the same label.
    """
    previous_label = None
    for row in rows:
        if row.text or row.label is not previous_label:
            yield f"* **{row.label}:** {_escape(row.text)}".rstrip()
        previous_label = row.label
        language = "diff" if row.label is Label.IN_GIT else "sh"
        yield from (f"  {line}" for line in _code_block(row.lines, language))


def _code_block(lines: Sequence[str], language: str) -> list[str]:
    """Return the lines as a fenced code block; an empty list if there are no lines.

    The fence is longer than any run of backticks in the lines, so that none of them can close it.
    """
    text = "\n".join(lines)
    fence = "`" * max([3, *(len(run) + 1 for run in _BACKTICKS.findall(text))])
    return [f"{fence}{language}", *text.splitlines(), fence] if lines else []


def _escape_html(text: str) -> str:
    """Escape text so that it produces no HTML and no @-mentions."""
    escaped = text.replace("&", "&amp;").replace("<", "&lt;").replace(">", "&gt;")
    return " ".join(escaped.split()).replace("@", "@\N{ZERO WIDTH SPACE}")


def _escape_in_tag(text: str) -> str:
    """Escape text that stands inside an HTML tag.

    Some viewers interpret Markdown there, and others would show backslash escapes literally. HTML
    entities work in both.
    """
    return _MARKDOWN_CHARACTER.sub(lambda special: f"&#{ord(special[0])};", _escape_html(text))


def _escape(text: str) -> str:
    """Escape text so that Markdown shows it literally."""
    return _escape_html(_MARKDOWN_CHARACTER.sub(r"\\\1", text))


def _inline_code(text: str) -> str:
    """Format text as inline code, without characters that would end it or its table cell."""
    plain = " ".join(text.split()).replace("`", "'").replace("|", "\\|")
    return f"`{plain}`" if plain else ""
