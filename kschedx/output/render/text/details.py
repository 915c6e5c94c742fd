"""Lays out the details of a card for the terminal, whichever report they are about."""

from collections.abc import Iterable, Sequence
from typing import assert_never

lazy from rich.table import Table as RichTable
lazy from rich.text import Text

from kschedx.base.record import replace
from kschedx.output.render.text.card import render_card, write_card, write_what_to_do
from kschedx.output.render.text.page import Page, Style, new_grid, new_table
from kschedx.output.reports.cards.card import (
    Block,
    Bullets,
    Card,
    Cell,
    Drawing,
    Line,
    OtherCauses,
    Paragraphs,
    Section,
    Table,
    Timeline,
    WhatToDo,
)
lazy from kschedx.output.render.text.drawings import draw


def render_with_details(card: Card, details: Iterable[Section], style: Style) -> str:
    """Render a card as text, and with --details these sections between it and its footer."""
    if not style.details:
        return render_card(card, style)
    card = replace(card.with_details(details), timeline=())  # the details have the whole timeline
    return render_card(card, style, lambda page: write_sections(page, card.details))


def write_sections(page: Page, sections: Iterable[Section]) -> None:
    """Write each section after an empty line."""
    for section in sections:
        if not (section.is_empty or section.is_page_only):
            if section.heading or not isinstance(section.blocks[0], WhatToDo | OtherCauses):
                page.blank_line()  # those two bring their own gap
            write_section(page, _cut_to_height(section, page))


def _cut_to_height(section: Section, page: Page) -> Section:
    """Return the section with as many rows in its table as fit its `max_lines`, or with one."""
    if section.max_lines is None:
        return section
    for row_count in range(section.max_lines, 0, -1):
        blocks = [
            replace(block, max_items=row_count) if isinstance(block, Table) else block
            for block in section.blocks
        ]
        # Rows wrap, so the only way to learn the height is to write the section to a scratch page.
        scratch_page = Page(page.style)
        write_section(scratch_page, replace(section, blocks=blocks))
        if scratch_page.text().strip().count("\n") < section.max_lines:
            break
    return replace(section, blocks=blocks)


def write_section(page: Page, section: Section) -> None:
    """Write the heading and the blocks of a section, without an empty line before them."""
    if section.summary or section.tone:
        heading = _styled(section.heading, section.tone or "heading")
        page.write(heading.append(f"  {section.summary}".rstrip(), style="quiet"))
    else:
        page.write_prose(section.heading, style="heading")
    for block in section.blocks:
        _write_block(page, block)


def _write_block(page: Page, block: Block) -> None:
    match block:
        case Paragraphs() | Bullets():
            _write_lines(page, block)
        case Table():
            _write_table(page, block)
        case Timeline():
            _write_timeline(page, block)
        case Drawing():
            draw(page, block)
        case WhatToDo():
            write_what_to_do(page, block)
        case OtherCauses(causes):
            for cause in causes:
                page.blank_line()
                write_card(page, cause.card)
                write_sections(page, cause.card.details)
        case Section():
            write_sections(page, [block])
        case _:
            assert_never(block)


def _write_lines(page: Page, block: Paragraphs | Bullets) -> None:
    if isinstance(block, Bullets):
        for text in block.texts(block.max_items):
            page.write_prose(text, prefix=block.prefix or "  - ")
    elif any(line.label for line in block.items):
        page.paragraphs((line.label, line.text) for line in block.items)
    else:
        for line in block.items:
            page.write_prose(line.text, indent=2, style=line.tone or "")


def _write_table(page: Page, table: Table) -> None:
    rows, omitted = table.first(table.max_items)
    if not rows:
        return
    laid_out = _rich_table(table, table.columns, rows)
    is_last_needless = table.is_last_optional and not any(row[-1] for row in rows)
    if is_last_needless or (table.fold_prefix and not page.fits(laid_out, indent=2)):
        folded_rows = [
            (*cells, f"{cell}\n{table.fold_prefix}{last}" if last else cell)
            for *cells, cell, last in rows
        ]
        laid_out = _rich_table(table, table.columns[:-1], folded_rows)
    page.write(laid_out, indent=2)
    page.write_prose(omitted, indent=2, style="quiet")
    for footnote in table.footnotes:
        page.write(_styled(footnote, "quiet"), indent=4)


def _rich_table(table: Table, columns: Sequence[str], rows: Iterable[Sequence[Cell]]) -> RichTable:
    laid_out = new_table(columns, right=table.numbers)
    laid_out.show_header = table.needs_header
    for row in rows:
        laid_out.add_row(*map(_cell, row))
    return laid_out


def _cell(cell: Cell) -> Text | str:
    if isinstance(cell, Line):
        return _styled(cell.text, cell.tone or "")
    return "\n".join(cell.texts(cell.max_items)) if isinstance(cell, Bullets) else cell


def _write_timeline(page: Page, timeline: Timeline) -> None:
    rows = timeline.rows(timeline.items)
    if (omitted_count := len(rows) - timeline.max_items) > 0:
        middle = timeline.max_items // 2
        note = f"... {omitted_count} more events, all in -o json"
        rows[middle : middle + omitted_count] = [("", note, "")]
    grid = new_grid()
    grid.add_column(justify="right", style="quiet", no_wrap=True)
    grid.add_column(overflow="fold")
    grid.add_column(overflow="fold", style="quiet")
    for row in rows:
        grid.add_row(*row)
    if rows:
        page.write(grid, indent=2)


def _styled(text: str, style: str) -> Text:
    return Text(text, style=style)
