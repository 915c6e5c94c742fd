"""The options and the output that all commands that simulate a change share.

Such a command, like `simulate-drain` or `try`, collects its output options in a `SimulationOutput`.
That object prints the report, or one fix with `--fix N`, and returns the exit code that `--fail-on`
and `--accept` call for.
"""

from __future__ import annotations

import sys
from collections.abc import Iterable, Sequence
from typing import Annotated, Any, NamedTuple

import typer

from kschedx.base.errors import EXIT_FINDING, KschedxError, UsageError
from kschedx.cli.arguments.options import Display, PageFormat, Sources
from kschedx.cli.printing.answer_writer import AnswerWriter
from kschedx.cli.printing.writing import write_fix
from kschedx.cli.sources.live_cluster import add_cluster_options
from kschedx.cli.sources.reading import parse_seconds_option
lazy from kschedx.base.record import replace
lazy from kschedx.findings.accept import Acceptance
lazy from kschedx.findings.fail_on import Strictness
lazy from kschedx.model.cluster.clock import Timing
lazy from kschedx.model.snapshot.snapshot import Snapshot
lazy from kschedx.output.render.text.drain import render_drain
lazy from kschedx.output.render.text.upgrade import render_upgrade
lazy from kschedx.output.render.text.what_if import render_what_if
lazy from kschedx.output.reports.drain import DrainReport
lazy from kschedx.output.reports.upgrade import RolloutList, RolloutReport
lazy from kschedx.output.reports.what_if import WhatIfReport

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


def parse_timing(stop_seconds: float | None, start_seconds: float) -> Timing:
    """Return the timing that --stop-seconds and --start-seconds set. Raises UsageError."""
    stop = None if stop_seconds is None else parse_seconds_option("--stop-seconds", stop_seconds)
    start = parse_seconds_option("--start-seconds", start_seconds)
    return Timing(stop_seconds=stop, start_seconds=start)


def parse_strictness(
    fail_on: Sequence[str] | None, accept: Sequence[str] | None, *, is_failure: bool = False
) -> Strictness:
    """Parse --fail-on and --accept, which decide what gives exit code 1. Raises UsageError.

    `is_failure` is for a loss of nodes. That is no change that anybody could stop, and workloads
    that recover from it often have an outage first, so the verdict Unsafe passes by default.
    """
    accepted = (Acceptance.parse(value, "--accept") for value in accept or ())
    values = fail_on or ()
    strictness = Strictness.of(values) if is_failure else Strictness.of_simulated_change(values)
    return replace(strictness, is_explicit=bool(fail_on)).with_accepted(accepted)


def write_exit_code_remarks(lines: Iterable[str]) -> None:
    """Write lines about the exit code to standard error, after the report."""
    sys.stdout.flush()
    sys.stderr.writelines(f"{line}\n" for line in lines)


class SimulationOutput(NamedTuple):
    """The options that decide how a simulation's report is written, and the exit code."""

    format: PageFormat
    details: bool
    fix: int | None
    """The value of --fix: the number of one fix to print instead of the report, or None."""
    strictness: Strictness
    """The values of --fail-on and --accept."""
    display: Display

    @property
    def shows_all_fixes(self) -> bool:
        """Whether the output may show more fixes than the short text answer does."""
        return self.details or self.fix is not None or self.format is not PageFormat.TEXT

    def validate(self, *, no_fixes: bool) -> None:
        """Raise UsageError if --fix contradicts another option."""
        if self.fix is not None and (no_fixes or self.format is PageFormat.HTML):
            other = "--no-fixes" if no_fixes else "-o html"
            raise UsageError("options-contradict", f"--fix cannot be used with {other}")

    def make_writer(self, snapshot: Snapshot, sources: Sources, source: str) -> AnswerWriter:
        """Return the object that shows the progress and writes the answer.

        `source` names the input for the footer, such as "context prod" or "cluster.json".
        """
        return AnswerWriter(
            snapshot, sources, self.display, self.format, details=self.details, source=source
        )

    def write(
        self,
        report: DrainReport | RolloutReport | RolloutList | WhatIfReport,
        sources: Sources,
        writer: AnswerWriter,
        error: KschedxError | None = None,
    ) -> int:
        """Write the report or one of its fixes, and return the exit code. Raises KschedxError.

        Pass `error` if the report explains why a simulated command would be refused. The error is
        raised after the output is written, so that it decides the exit code.
        """
        writer.require_reads(report)
        report = add_cluster_options(report, sources)
        if self.fix is not None:
            if isinstance(report, RolloutList):
                raise UsageError(
                    "which-workload",
                    "--fix needs one workload",
                    hint="name it: kschedx simulate-upgrade KIND/NAME",
                )
            write_fix(report, self.fix, self.format)
        else:
            writer.write(report, _text_renderer(report))
        if error is not None:
            sys.stdout.flush()  # so that the error follows the report in a shared log
            raise error
        if self.fix is not None and not self.strictness.is_explicit:
            return 0  # the user has asked for a fix, and not for a verdict
        assessment = report.assessment  # the risks and doubts that the simulation has found
        harms = any(effect.is_harmed for effect in report.effects)
        code = self.strictness.exit_code(report.outcome, assessment, harms=harms)
        # Nobody intends a loss of nodes, so it gets no hint unless the user has set up a gate.
        is_gate = self.strictness.unsafe or self.strictness.is_explicit
        failing = assessment if code == EXIT_FINDING and is_gate else None
        first_fixes = () if isinstance(report, RolloutList) else report.fixes[:1]
        write_exit_code_remarks(self.strictness.remarks(assessment, failing, first_fixes))
        return code


def _text_renderer(report: object) -> Any:
    """Return the function that renders this type of report as text."""
    if isinstance(report, DrainReport):
        return render_drain
    if isinstance(report, RolloutReport | RolloutList):
        return render_upgrade
    return render_what_if
