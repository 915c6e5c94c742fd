"""Writes the table of the objects that a change creates, alters or deletes."""

from typing import Final

from kschedx.changes.verdicts.change_list import HEADINGS, ChangeTable
from kschedx.output.render.text.page import Page

_STYLES: Final = frozendict() | {"+": "added", "-": "removed"}
_INDENT: Final = 2
_GAP: Final = "  "


def write_changes(page: Page, table: ChangeTable) -> None:
    """Write the table. If it is too wide, each object gets a sentence."""
    details = page.style.details
    rows = [line.cells(details=details) for line in table.lines if details or not line.is_detail]
    columns = [column for column in zip(HEADINGS, *rows, strict=True) if any(column[1:])]
    widths = [max(map(len, column)) for column in columns]
    if _INDENT + sum(widths) + len(_GAP) * (len(widths) - 1) <= page.style.width:
        for index, cells in enumerate(zip(*columns, strict=True)):
            text = _GAP.join(map(str.ljust, cells, widths, strict=True)).rstrip()
            page.write_parts((text, _STYLES.get(text[0], "") if index else "quiet"), indent=_INDENT)
    else:
        page.write_parts((HEADINGS[0], "quiet"), indent=_INDENT)
        for first, fields, used_by in rows:
            sign, _, name = first.partition(" ")
            text = ": ".join(filter(None, (name, fields)))
            text += f"; used by {used_by}" if used_by else ""
            page.write_prose(text, indent=_INDENT, prefix=f"{sign} ", style=_STYLES.get(sign, ""))
    if not details:
        page.write_prose(table.hidden_line_summary, indent=_INDENT)
