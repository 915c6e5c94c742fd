"""`kschedx watch`, which reports Pending pods over time as metrics and log lines.

The main thread explains the followed cluster at intervals, and prints what has changed. An
HTTP server in other threads serves the latest report to Prometheus.
"""

import signal
import sys
import time
from datetime import UTC, datetime
from typing import Annotated

import typer

from kschedx.base.errors import KschedxError, UsageError
from kschedx.base.words import printable
from kschedx.cli.arguments.options import (
    AutoscalerOptions,
    Display,
    Namespace,
    Sources,
    parse_duration_option,
    with_option_groups,
)
from kschedx.cli.printing.progress import progress_bar
from kschedx.cli.sources.needs import EventsToRead, Needs
from kschedx.cli.sources.rereading import Rereader
lazy from kschedx.answers.pending.watch import watch as build_report
lazy from kschedx.answers.question.failed_reads import require_reads_of_workloads
lazy from kschedx.cli.printing.metrics_server import MetricsServer
lazy from kschedx.cli.processes import map_in_processes
lazy from kschedx.output.render.prometheus import render_metrics
lazy from kschedx.output.reports.watch import WatchReport


@with_option_groups
def watch(
    *,
    interval: Annotated[
        str,
        typer.Option(
            "--interval", metavar="DURATION", help="How often to explain the pods, such as 30s."
        ),
    ] = "1m",
    port: Annotated[
        int,
        typer.Option("--port", metavar="PORT", min=0, max=65535, help="Port for the metrics."),
    ] = 9817,
    address: Annotated[
        str,
        typer.Option(
            "--address",
            metavar="IP",
            help="Address for the metrics. 0.0.0.0 makes them available to other machines.",
        ),
    ] = "127.0.0.1",
    sources: Sources,
    autoscaler: AutoscalerOptions,
    namespace: Namespace = None,
    display: Display,
) -> int:
    """Export metrics of Pending pods for Prometheus.

    Follows the cluster, explains its Pending pods at intervals, and prints a line for each change.
    The metrics count them by workload and cause, and say for how long they have waited and whether
    preemption or a new node would help. The manual has alert rules. Ends with Ctrl-C or SIGTERM.

    Examples:
      kschedx watch
      kschedx watch --address 0.0.0.0 --interval 30s -n prod
    """
    interval_seconds = parse_duration_option(interval)
    if interval_seconds is None:
        raise UsageError("no-interval", "--interval must be longer than 0")
    cluster = Rereader(sources, display, autoscaler)
    watcher = _Watcher(cluster, namespace)
    # Kubernetes stops a container with SIGTERM. Let that raise KeyboardInterrupt, like Ctrl-C.
    previous_handler = signal.signal(signal.SIGTERM, signal.default_int_handler)
    try:
        with MetricsServer(address, port, watcher.metrics) as server:
            # An error in the first read ends the command, as there are no metrics to keep serving.
            watcher.refresh(quiet=display.quiet)
            server.start()
            if not display.quiet:
                source = f"watching {printable(cluster.name)}\n" if cluster.is_live else ""
                print(f"{source}metrics: {server.url}", file=sys.stderr, flush=True)  # noqa: T201
            while True:
                time.sleep(interval_seconds)
                watcher.refresh_or_log_error()
    except KeyboardInterrupt:
        return 0
    finally:
        signal.signal(signal.SIGTERM, previous_handler)


class _Watcher:
    """The state of `kschedx watch`, with its latest report and its count of errors."""

    def __init__(self, cluster: Rereader, namespace: str | None) -> None:
        self._cluster = cluster
        self._namespace = namespace
        self._report: WatchReport | None = None
        self._read_at = 0.0
        self._error_count = 0
        self._last_error_message = ""
        """The error message of the last read; empty if that read succeeded."""

    def refresh(self, *, quiet: bool = True) -> None:
        """Read the cluster if it may have changed, and print a line for each change in the report.

        `quiet` hides the progress bar. Raises KschedxError if the cluster cannot be read.
        """
        if self._report is None or self._cluster.may_have_changed:
            now = datetime.now(UTC)  # noqa: TID251 - this layer may ask the clock
            snapshot, setup = self._cluster.read(Needs(events=EventsToRead.ASKED))
            require_reads_of_workloads(snapshot)
            with progress_bar(sys.stderr, "explaining", quiet=quiet):
                report = build_report(snapshot, setup, self._namespace, now, map_in_processes)
            for line in report.changes_since(self._report or WatchReport()):
                print(f"{now:%Y-%m-%dT%H:%M:%SZ} {printable(line)}", flush=True)  # noqa: T201
            self._report = report
        self._read_at = time.time()

    def refresh_or_log_error(self) -> None:
        """Refresh the report. On an error, keep the previous metrics.

        An error is printed only if it differs from that of the previous read.
        """
        error_message = ""
        try:
            self.refresh()
        except KschedxError as error:
            self._error_count += 1
            error_message = f"error[{error.code}]: {printable(error.message)}"
        if error_message != self._last_error_message:
            text = error_message or "note: the cluster can be read again"
            print(text, file=sys.stderr, flush=True)  # noqa: T201
        self._last_error_message = error_message

    def metrics(self) -> str:
        """Return the latest report in Prometheus' text format. The server's threads call this."""
        assert self._report is not None  # the server starts after the first refresh
        return render_metrics(self._report, read_at=self._read_at, errors=self._error_count)
