"""Prints a command's answer, in stages if the output is a terminal.

The search for fixes can take seconds, but the first lines of the answer are known earlier. On a
terminal they are printed at once, with the progress bar below them, and the rest follows when the
report is finished. A *card* is the text form of a report, and a part of it is *settled* when no
later work will change it.
"""

import sys
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from functools import cached_property

from kschedx.base.words import OnProgress, no_progress
from kschedx.cli.arguments.options import Display, PageFormat, Sources
from kschedx.cli.printing.progress import progress_bar
from kschedx.cli.printing.writing import style_of_stdout, what_if_of, write_report
from kschedx.cli.sources.live_cluster import add_cluster_options
lazy from kschedx.answers.question.failed_reads import require_reads_for_report
lazy from kschedx.base.record import replace
lazy from kschedx.model.snapshot.snapshot import Snapshot
lazy from kschedx.output.render.text.card import render_beginning
lazy from kschedx.output.render.text.page import Style
lazy from kschedx.output.reports.cards.card import Card
lazy from kschedx.output.reports.printable import printable_report
lazy from kschedx.output.reports.settled import OnSettled, Settled, ignore_unfinished
lazy from kschedx.output.reports.simulation import SimulationReport
lazy from kschedx.output.reports.upgrade import RolloutList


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
        self._printed_text = ""
        """The beginning of the answer that is already on the screen."""

    @contextmanager
    def show_progress(self, doing: str) -> Iterator[OnProgress]:
        """Show a progress bar in the `with` block. `doing` is its label, such as "explaining"."""
        with self._bar:
            self._start_bar(doing)
            # The bar is replaced whenever a part is printed, so look up the callback on each call.
            yield lambda what, done, total: self._on_progress(what, done, total)

    def _start_bar(self, doing: str) -> None:
        bar = progress_bar(sys.stderr, doing, quiet=self._display.quiet)
        self._on_progress = self._bar.enter_context(bar)

    def make_settled_callback[Report](
        self, as_card: Callable[[Report], Card], fix: int | None
    ) -> OnSettled[Report]:
        """Return the callback that prints the settled part of an unfinished report.

        Use it only within `show_progress`. `fix` is the value of --fix. The callback does nothing
        with that option, for other formats than text, or if stdout is not a terminal. Nor does it
        after a failed read, which may yet turn the answer into an error.
        """

        def write(report: Report, settled: Settled) -> None:
            card = as_card(printable_report(add_cluster_options(report, self._sources)))
            text = render_beginning(card, settled, self._style)
            self._bar.close()
            sys.stdout.write(self._take_unwritten_part(text))
            sys.stdout.flush()
            self._start_bar("simulating" if settled is Settled.VERDICT else "searching for fixes")

        shows_card = self._output is PageFormat.TEXT and fix is None
        is_early = shows_card and not self._snapshot.coverage.failures and sys.stdout.isatty()
        return write if is_early else ignore_unfinished

    def require_reads(self, report: SimulationReport | RolloutList) -> None:
        """Raise KschedxError if the report on a change may rest on a read that has failed."""
        require_reads_for_report(self._snapshot, report)

    def write[Report](
        self, report: Report, as_text: Callable[[Report, Style], str], target: str = ""
    ) -> None:
        """Write the finished report, apart from the beginning that is on the screen already."""
        write_report(
            report,
            lambda report, style: self._take_unwritten_part(
                as_text(report, self._keep_initial_width(style))
            ),
            self._output,
            self._display,
            details=self._details,
            snapshot=self._snapshot,
            source=self._source,
            target=target,
            what_if=what_if_of(self._snapshot),
        )

    @cached_property
    def _style(self) -> Style:
        return style_of_stdout(self._display, self._snapshot, details=self._details)

    def _keep_initial_width(self, style: Style) -> Style:
        """Return the style with the width of the text so far, even if the window was resized."""
        return replace(style, width=self._style.width) if self._printed_text else style

    def _take_unwritten_part(self, text: str) -> str:
        """Return the part of `text` that is not on the screen yet, and remember it as written.

        If `text` does not begin with what was printed, all of it is returned, as a correction.
        """
        written = self._printed_text
        self._printed_text = text
        return text.removeprefix(written) if text.startswith(written) else f"\n{text}"
