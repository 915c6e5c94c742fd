"""Writes an answer. A terminal gets its verdict and its rows before the search for fixes."""

from __future__ import annotations

import sys
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from functools import cached_property
from typing import TYPE_CHECKING, TypeVar

from kschedx.base.words import OnProgress, no_progress
from kschedx.cli.live_cluster import add_cluster_options
from kschedx.cli.options import Display, PageFormat, Sources
from kschedx.cli.progress import progress_bar
from kschedx.cli.writing import style_of_stdout, write_report

if TYPE_CHECKING:
    from kschedx.model.snapshot.snapshot import Snapshot
    from kschedx.output.render.text.page import Style
    from kschedx.output.reports.cards.card import Card
    from kschedx.output.reports.settled import OnSettled, Settled

Report = TypeVar("Report")


class AnswerWriter:
    """Shows the progress of one question, and writes each part of its answer once."""

    def __init__(
        self,
        snapshot: Snapshot,
        sources: Sources,
        display: Display,
        output: PageFormat,
        *,
        details: bool,
        source: str,
    ) -> None:
        self._snapshot = snapshot
        self._sources = sources
        self._source = source
        self._display = display
        self._output = output
        self._details = details
        self._bar = ExitStack()
        self._on_progress: OnProgress = no_progress
        self._written = ""

    @contextmanager
    def progress(self, doing: str) -> Iterator[OnProgress]:
        """Show a progress bar during the `with` block, below what has been written."""
        with self._bar:
            self._start_bar(doing)
            yield lambda what, done, total: self._on_progress(what, done, total)

    def _start_bar(self, doing: str) -> None:
        bar = progress_bar(sys.stderr, doing, quiet=self._display.quiet)
        self._on_progress = self._bar.enter_context(bar)

    def on_settled(self, as_card: Callable[[Report], Card], fix: int | None) -> OnSettled[Report]:
        """Return the function that writes the beginning of a card, within `progress`."""
        from kschedx.output.render.text.card import render_beginning
        from kschedx.output.reports.printable import printable_report
        from kschedx.output.reports.settled import Settled, ignore_unfinished

        def write(report: Report, settled: Settled) -> None:
            card = as_card(printable_report(add_cluster_options(report, self._sources)))
            text = render_beginning(card, settled, self._style)
            self._bar.close()
            sys.stdout.write(self._unwritten(text))
            sys.stdout.flush()
            self._start_bar("simulating" if settled is Settled.VERDICT else "searching for fixes")

        shows_card = self._output is PageFormat.TEXT and fix is None
        return write if shows_card and sys.stdout.isatty() else ignore_unfinished

    def write(
        self, report: Report, as_text: Callable[[Report, Style], str], target: str = ""
    ) -> None:
        """Write the finished report, apart from the beginning that is on the screen already."""
        write_report(
            report,
            lambda report, style: self._unwritten(as_text(report, self._in_width(style))),
            self._output,
            self._display,
            details=self._details,
            snapshot=self._snapshot,
            source=self._source,
            target=target,
        )

    @cached_property
    def _style(self) -> Style:
        return style_of_stdout(self._display, self._snapshot, details=self._details)

    def _in_width(self, style: Style) -> Style:
        """Keep the width of the beginning, although the window may have changed since."""
        from kschedx.base.record import replace

        return replace(style, width=self._style.width) if self._written else style

    def _unwritten(self, text: str) -> str:
        """Return the rest of the text. If it began otherwise, all of it follows as a correction."""
        written = self._written
        self._written = text
        return text.removeprefix(written) if text.startswith(written) else f"\n{text}"
