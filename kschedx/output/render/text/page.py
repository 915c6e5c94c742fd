"""Lays out text for the terminal at a given width, with or without colour.

A renderer creates a `Page`, writes prose and tables to it, and takes the result from `Page.text`.
Lines wrap only at spaces, so that users can copy names. The library rich is imported only where it
is needed, because a short answer without colours starts faster without it.

`Style` holds the settings of the whole output, while a string named `style` is a key of `THEME`.
"""

import io
import textwrap
from collections.abc import Iterable, Mapping, Sequence
from functools import cached_property
from typing import Final

lazy from rich.cells import cell_len
lazy from rich.console import Console, RenderableType
lazy from rich.measure import Measurement, measure_renderables
lazy from rich.padding import Padding
lazy from rich.table import Column, Table
lazy from rich.text import Text
lazy from rich.theme import Theme

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import Record, field
from kschedx.base.words import Paragraph, format_count
from kschedx.output.reports.report import PodReport, Report

THEME: Final = frozendict() | {
    "headline": "bold",
    "wrong": "bold red",
    "right": "bold green",
    "waits": "bold yellow",
    "name": "cyan",
    "heading": "bold",
    "quiet": "dim",
    "added": "green",
    "removed": "red",
}
"""The colour for each kind of text, such as headings. Output is readable without colours.

Only the terminal's own 16 colours are used, so that light and dark backgrounds both work.
"""
PIPE_WIDTH: Final = 100
"""The page width if the output is not a terminal. It also limits prose on a wide terminal."""
MIN_WIDTH: Final = 60
NARROW_WIDTH: Final = 80
"""Below this width, each row of a wide table is written as several lines of text."""
_UNLIMITED_WIDTH: Final = 10_000
_CONTROL: Final = lazy_compile(r"[\x00-\x09\x0b-\x1f\x7f-\x9f]")
"""A pattern for control characters. Object names and messages may contain them."""
_CONTROL_IN_COLOUR: Final = lazy_compile(rf"\x1b(?!\[[0-9;]*m)|(?!\x1b){_CONTROL.pattern}")
"""Control characters, except for the escape sequences that set colours."""
_NODE_NAME_CANDIDATE: Final = lazy_compile(
    r'"[^"]*"|kubectl .*|kschedx .*|(?<![^\s(])[a-z0-9][a-z0-9.-]*[a-z0-9]'
)
"""Matches a word that may be a node's name, for `Page.shorten_node_names`.

It also matches a whole quotation or command, so that the names in those are not shortened.
"""
_ASCII_REPLACEMENTS: Final = str.maketrans(
    {"·": "|", "…": "~", "→": ">", "█": "#", "▒": "+", "░": "."}
)
"""The replacements for the symbols that an output limited to ASCII cannot show."""


class Style(Record):
    """The width, colours and character set of text output."""

    width: int = PIPE_WIDTH
    colour: bool = False
    ascii_only: bool = False
    details: bool = False
    """Whether the user gave --details."""
    arguments: tuple[str, ...] = ()
    """The arguments of this run, for suggested commands; empty if it cannot be repeated."""
    source_options: tuple[str, ...] = ()
    """The arguments of this run that say what to read, such as -f and --as, without secrets."""
    target: str = ""
    """The argument that names the object asked about, such as "deploy/web"; empty if none does."""
    source: str = ""
    """What was read, such as "context prod" or "cluster.json"."""
    short_names: Mapping[str, str] = field(default_factory=dict)
    """Maps the full names of nodes to those without a DNS suffix, for sentences and tables."""


class Page:
    """A buffer that lays out text and tables, and returns them as one string."""

    def __init__(self, style: Style) -> None:
        self.style = style
        self._file = io.StringIO()
        self.width = max(MIN_WIDTH, style.width)

    @cached_property
    def _console(self) -> Console:
        return Console(
            file=self._file,
            width=self.width,
            color_system="standard" if self.style.colour else None,
            force_terminal=self.style.colour,
            no_color=not self.style.colour,
            theme=Theme(THEME, inherit=False),
            highlight=False,
            markup=False,
            emoji=False,
            legacy_windows=False,
            _environ={},
        )

    @property
    def is_narrow(self) -> bool:
        return self.width < NARROW_WIDTH

    def fits(self, rows: Table, *, indent: int) -> bool:
        """Return whether the table fits the page without wrapping any line."""
        return self._measure(rows).maximum + indent <= self.width

    def fits_if_wrapped(self, rows: Table, *, indent: int) -> bool:
        """Return whether the table fits the page if lines wrap only between words."""
        return self._measure(rows).minimum + indent <= self.width

    def _measure(self, rows: Table) -> Measurement:
        """Return the table's minimum and maximum width. This shortens its node names in place."""
        self._shorten_cells(rows)
        options = self._console.options.update(max_width=_UNLIMITED_WIDTH)
        return rows.__rich_measure__(self._console, options)

    def _size_columns(self, rows: Table, *, indent: int) -> bool:
        """Narrow the columns until the table fits the page, and return whether that is possible.

        No column gets narrower than its longest word. By itself, rich would shrink columns
        regardless of their words, and so break names.
        """
        excess = self._measure(rows).maximum + indent - self.width
        if excess <= 0:
            return True
        sizes = [self._measure_column(column) for column in rows.columns]
        widths = [size.maximum for size in sizes]
        for _ in range(excess):
            shrinkable = [index for index, size in enumerate(sizes) if widths[index] > size.minimum]
            if not shrinkable:
                return False
            widest = max(shrinkable, key=widths.__getitem__)
            widths[widest] -= 1
        for column, width in zip(rows.columns, widths, strict=True):
            column.max_width = width
        return True

    def _measure_column(self, column: Column) -> Measurement:
        options = self._console.options.update(max_width=_UNLIMITED_WIDTH)
        size = measure_renderables(self._console, options, [column.header, *column.cells])
        return size.with_minimum(size.maximum) if column.no_wrap else size

    def _write_stacked(self, rows: Table, *, indent: int) -> None:
        """Write a table that is too wide as lines of the form "header: cell"."""
        for cells in zip(*(column.cells for column in rows.columns), strict=True):
            for index, (column, cell) in enumerate(zip(rows.columns, cells, strict=True)):
                if not str(cell):
                    continue
                header = f"{column.header}: " if column.header else ""
                cell_indent = indent if index == 0 else indent + 2
                for line in f"{header}{cell}".splitlines():
                    self.write_prose(line, indent=cell_indent)

    def write(self, content: RenderableType, *, indent: int = 0) -> None:
        """Write text or a table. A table wraps only at spaces, so that no name is broken."""
        if isinstance(content, Table) and not self._size_columns(content, indent=indent):
            self._write_stacked(content, indent=indent)
            return
        self._console.print(Padding(content, (0, 0, 0, indent)) if indent else content)

    def _shorten_cells(self, rows: Table) -> None:
        """Remove the DNS suffix from the node names in the table's cells, in place."""
        for cells in (column._cells for column in rows.columns):  # rich has no public setter
            for number, cell in enumerate(cells):
                if (short := self.shorten_node_names(str(cell))) != str(cell):
                    cells[number] = Text(short, style=getattr(cell, "style", ""))

    def write_unwrapped(self, line: Text | str, *, indent: int, style: str = "") -> None:
        """Write a line without wrapping it, so that a command can be copied."""
        if self.style.colour:
            self._console.print(Text(" " * indent).append(line, style or None), soft_wrap=True)
        else:
            self._file.write(f"{' ' * indent}{line}\n".expandtabs())

    def write_parts(self, *parts: tuple[str, str], indent: int) -> None:
        """Write one line without wrapping it, from pairs of a text and its style."""
        if self.style.colour:
            self.write_unwrapped(Text.assemble(*parts), indent=indent)
        else:
            self.write_unwrapped("".join(text for text, _ in parts), indent=indent)

    def wrapped(self, text: str, *, indent: int) -> list[str]:
        """Return the lines of a text that begins in column `indent`."""
        return wrap(self.shorten_node_names(text), min(self.width, PIPE_WIDTH) - indent)

    def write_prose(self, text: str, *, indent: int = 0, prefix: str = "", style: str = "") -> None:
        """Write text that wraps only at spaces, so that no name is broken.

        `prefix`, such as "1. ", begins the first line, and the other lines are aligned after it.
        """
        lines = wrap(
            self.shorten_node_names(text),
            min(self.width, PIPE_WIDTH) - indent,
            prefix,
            " " * len(prefix),
        )
        if not lines and prefix:
            lines = [prefix]
        for line in lines:
            self.write_unwrapped(line, style=style, indent=indent)

    def shorten_node_names(self, text: str) -> str:
        """Return the text with short node names. Quotations, commands and labels stay unchanged."""
        names = self.style.short_names
        return (
            _NODE_NAME_CANDIDATE.sub(lambda word: names.get(word[0], word[0]), text)
            if names
            else text
        )

    def blank_line(self) -> None:
        """Write an empty line."""
        self._file.write("\n")

    def heading(self, text: str) -> None:
        """Begin a section, after an empty line."""
        self.blank_line()
        self.write_prose(text, style="heading")

    def write_report_opening(self, report: Report, *, style: str) -> None:
        """Write the opening lines of a report: its verdict in `style`, and the scheduler's name.

        If the report treats an already scheduled pod as a new one, a note on that comes first.
        """
        styled = self._console.render_str
        if isinstance(report, PodReport) and report.already_scheduled_note:
            self.write(styled(report.already_scheduled_note, style="headline"))
        self.write(styled(report.message, style=style))
        self.write(styled(report.scheduler_name, style="quiet"))

    def paragraphs(self, items: Iterable[Paragraph]) -> None:
        """Write (heading, text) pairs in two columns. A repeated heading is shown only once."""
        grid = new_grid()
        grid.add_column(no_wrap=True)
        grid.add_column(overflow="fold")
        previous_heading = ""
        for heading, body in items:
            grid.add_row(
                Text("" if heading == previous_heading else heading, style="heading"), Text(body)
            )
            previous_heading = heading
        if grid.rows:
            self.write(grid)

    def paragraphs_after_gap(self, items: Iterable[Paragraph]) -> None:
        """Write (heading, text) pairs after an empty line. Write nothing if there are none."""
        paragraphs = list(items)
        if paragraphs:
            self.blank_line()
            self.paragraphs(paragraphs)

    def text(self) -> str:
        """Return the page's text, with trailing spaces and control characters removed."""
        lines = (line.rstrip() for line in self._file.getvalue().split("\n"))
        control = _CONTROL_IN_COLOUR if self.style.colour else _CONTROL
        text = control.sub("?", "\n".join(lines))
        return text.translate(_ASCII_REPLACEMENTS) if self.style.ascii_only else text


def new_grid() -> Table:
    """Create a table without headers or borders, which only aligns its columns."""
    return Table.grid(padding=(0, 2, 0, 0))


def new_table(columns: Sequence[str], *, right: Sequence[str] = ()) -> Table:
    """Create a table without borders. The columns in `right` are right-aligned."""
    rows = Table(
        box=None, pad_edge=False, padding=(0, 2, 0, 0), header_style="quiet", show_edge=False
    )
    for name in columns:
        rows.add_column(name, justify="right" if name in right else "left", overflow="fold")
    return rows


def wrap(text: str, width: int, first: str = "", later: str = "") -> list[str]:
    """Break text only at spaces. `first` begins the first line, and `later` each other one."""
    wrapper = textwrap.TextWrapper(width, first, later, break_long_words=False)
    wrapper.break_on_hyphens = False
    return wrapper.wrap(text)


_MAX_COLUMNS_WITHOUT_STACKING: Final = 2
"""A table with at most this many columns never moves its last column below the row."""
_MIN_LAST_COLUMN_WIDTH: Final = 36
"""Minimum width of a table's last column. With less room, its text moves below the row."""


def write_omitted_count(page: Page, count: int, noun: str) -> None:
    """Write a note such as "and 2 more nodes" below a table, if any are left out."""
    if count > 0:
        page.write_prose(f"and {format_count(count, f'more {noun}')}", style="quiet", indent=2)


def display_width(text: str) -> int:
    """Return the width of the text on a terminal, without loading rich for plain ASCII."""
    if text.isascii() and text.isprintable():
        return len(text)
    return cell_len(text)


def write_rows(page: Page, rows: Sequence[Sequence[str]]) -> None:
    """Write aligned rows. The last cell wraps, or moves below the others if they are too wide."""
    rows = [[*map(page.shorten_node_names, row)] for row in rows]
    widths = [max(map(display_width, column)) for column in zip(*rows, strict=True)]
    # Two spaces come before each column.
    room_for_last = min(page.width, PIPE_WIDTH) - sum(widths[:-1]) - 2 * len(widths)
    longest_word = max((display_width(word) for row in rows for word in row[-1].split()), default=0)
    needed_for_last = max(longest_word, min(widths[-1], _MIN_LAST_COLUMN_WIDTH))
    is_last_below = len(widths) > _MAX_COLUMNS_WITHOUT_STACKING and room_for_last < needed_for_last
    first_width = max(display_width(row[0].strip()) for row in rows)
    for *cells, last_cell in rows:
        if is_last_below:
            prefix = f"{cells[0].strip():>{first_width}}  "
            page.write_prose("  ".join(filter(None, cells[1:])), indent=2, prefix=prefix)
            page.write_prose(last_cell, indent=4 + display_width(prefix))
        else:
            padded = (cell.ljust(width) for cell, width in zip(cells, widths, strict=False))
            page.write_prose(last_cell, indent=2, prefix="  ".join([*padded, ""]))
