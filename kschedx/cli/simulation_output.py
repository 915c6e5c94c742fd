"""Shared options and report printing for the commands that simulate a change."""

import sys
from collections.abc import Iterable, Sequence
from typing import TYPE_CHECKING, Annotated, Any, NamedTuple

import typer

from kschedx.base.errors import EXIT_FINDING, KschedxError, UsageError
from kschedx.cli.answer_writer import AnswerWriter
from kschedx.cli.live_cluster import add_cluster_options
from kschedx.cli.options import Display, PageFormat, Sources
from kschedx.cli.reading import parse_seconds
from kschedx.cli.writing import write_fix

if TYPE_CHECKING:
    from kschedx.findings.fail_on import Strictness
    from kschedx.model.cluster.clock import Timing
    from kschedx.model.snapshot.snapshot import Snapshot
    from kschedx.output.reports.drain import DrainReport
    from kschedx.output.reports.upgrade import RolloutList, RolloutReport
    from kschedx.output.reports.what_if import WhatIfReport

StopSeconds = Annotated[
    float | None,
    typer.Option(
        "--stop-seconds",
        metavar="SECONDS",
        min=0,
        help="How long a deleted pod takes to stop. Default: its grace period.",
        show_default=False,
        rich_help_panel="Simulation options",
    ),
]
StartSeconds = Annotated[
    float,
    typer.Option(
        "--start-seconds",
        metavar="SECONDS",
        min=0,
        help="How long a scheduled pod takes to become ready.",
        rich_help_panel="Simulation options",
    ),
]
NoFixes = Annotated[bool, typer.Option("--no-fixes", help="Do not search for fixes.")]


def timing_of(stop_seconds: float | None, start_seconds: float) -> "Timing":
    """Return the timing that --stop-seconds and --start-seconds set. Raises UsageError."""
    from kschedx.model.cluster.clock import Timing

    return Timing(
        stop_seconds=None
        if stop_seconds is None
        else parse_seconds("--stop-seconds", stop_seconds),
        start_seconds=parse_seconds("--start-seconds", start_seconds),
    )


def strictness_of(fail_on: Sequence[str] | None, accept: Sequence[str] | None) -> "Strictness":
    """Return what --fail-on and --accept set. Raises UsageError."""
    from kschedx.findings.accept import Acceptance
    from kschedx.findings.fail_on import Strictness

    accepted = (Acceptance.parse(each, "--accept") for each in accept or ())
    return Strictness.of(fail_on or ()).accepting(accepted)


def write_remarks(lines: Iterable[str]) -> None:
    """Write lines about the exit code to standard error, after the report."""
    sys.stdout.flush()
    sys.stderr.writelines(f"{line}\n" for line in lines)


class SimulationOutput(NamedTuple):
    """How the report of a simulation is written."""

    format: PageFormat
    details: bool
    fix: int | None
    """The value of --fix: the number of one fix to print instead of the report, or None."""
    strictness: "Strictness"
    display: Display

    @property
    def shows_all_fixes(self) -> bool:
        """Whether the output can have fixes beyond those of a card."""
        return self.details or self.fix is not None or self.format is not PageFormat.TEXT

    def validate(self, *, no_fixes: bool) -> None:
        """Raise UsageError if --fix contradicts another option."""
        if self.fix is not None and (no_fixes or self.format is PageFormat.HTML):
            other = "--no-fixes" if no_fixes else "-o html"
            raise UsageError("options-contradict", f"--fix cannot be used with {other}")

    def writer(self, snapshot: "Snapshot", sources: Sources, source: str) -> AnswerWriter:
        """Return the writer for the answer about a snapshot. `source` says what was read."""
        return AnswerWriter(
            snapshot, sources, self.display, self.format, details=self.details, source=source
        )

    def write(
        self,
        report: "DrainReport | RolloutReport | RolloutList | WhatIfReport",
        sources: Sources,
        writer: AnswerWriter,
        error: KschedxError | None = None,
    ) -> int:
        """Write the report or one of its fixes, and return the exit code. Raises KschedxError.

        `error` is the refusal that the report explains. It decides the exit code.
        """
        from kschedx.output.reports.upgrade import RolloutList

        report = add_cluster_options(report, sources)
        if self.fix is None:
            writer.write(report, _text_renderer(report))
            if error is not None:
                sys.stdout.flush()
                raise error
            found = report.assessment
            code = self.strictness.exit_code(report.outcome, found, harms=bool(report.harmed))
            failing = found if code == EXIT_FINDING else None
            fixes = () if isinstance(report, RolloutList) else report.fixes[:1]
            write_remarks(self.strictness.remarks(found, failing, fixes))
            return code
        if isinstance(report, RolloutList):
            raise UsageError(
                "which-workload",
                "--fix needs one workload",
                hint="name it: kschedx simulate-upgrade KIND/NAME",
            )
        write_fix(report, self.fix, self.format)
        if error is not None:
            raise error
        return 0


def _text_renderer(report: object) -> Any:
    from kschedx.output.render.text.drain import render_drain
    from kschedx.output.render.text.upgrade import render_upgrade
    from kschedx.output.reports.drain import DrainReport
    from kschedx.output.reports.upgrade import RolloutList, RolloutReport

    if isinstance(report, DrainReport | RolloutReport | RolloutList):
        return render_drain if isinstance(report, DrainReport) else render_upgrade
    from kschedx.output.render.text.what_if import render_what_if

    return render_what_if
