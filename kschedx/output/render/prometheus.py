"""Renders a WatchReport in Prometheus' text format."""

from collections.abc import Callable, Iterator
from typing import Final

from kschedx.output.reports.printable import printable_report
from kschedx.output.reports.watch import FaultyWorkload, PendingWorkload, WatchReport

CONTENT_TYPE: Final = "text/plain; version=0.0.4; charset=utf-8"
_GAUGES: Final[dict[str, tuple[str, Callable[[PendingWorkload], int | None]]]] = {
    "kschedx_pending_pods": (
        "Pending pods of a workload, by the code of the most important cause.",
        lambda each: each.pods,
    ),
    "kschedx_pending_pods_preemption_helps": (
        "How many of them preemption would make room for.",
        lambda each: each.preemption_helps,
    ),
    "kschedx_pending_pods_new_node_helps": (
        "How many of them would fit one more node like an existing one.",
        lambda each: each.new_node_helps,
    ),
    "kschedx_pending_seconds": (
        "Age of the oldest of them.",
        lambda each: each.seconds,
    ),
}


def render_metrics(report: WatchReport, *, read_at: float, errors: int) -> str:
    """Render the metrics of a report.

    `read_at` is the Unix time of the last successful read, and `errors` is the number of failed
    reads.
    """
    return "\n".join(_lines(printable_report(report), read_at, errors)) + "\n"


def _lines(report: WatchReport, read_at: float, errors: int) -> Iterator[str]:
    for name, (text, value) in _GAUGES.items():
        yield from _head(name, "gauge", text)
        for each in report.workloads:
            if (number := value(each)) is not None:  # alerts must not take None for 0
                yield _sample(name, each, number)
    name = "kschedx_missing_pods"
    yield from _head(name, "gauge", "Pods of a workload that are not created, by the diagnosis.")
    yield from (_sample(name, each, each.pods) for each in report.faulty if each.pods)
    name = "kschedx_workload_stuck"
    yield from _head(name, "gauge", "1 for a workload that lacks no pod but is stuck.")
    yield from (_sample(name, each, 1) for each in report.faulty if not each.pods)
    name = "kschedx_last_read_timestamp_seconds"
    yield from _head(name, "gauge", "When the cluster was last read without an error.")
    yield f"{name} {read_at:.0f}"
    name = "kschedx_read_errors_total"
    yield from _head(name, "counter", "How often the cluster could not be read.")
    yield f"{name} {errors}"


def _sample(name: str, each: PendingWorkload | FaultyWorkload, number: int) -> str:
    labels = {"namespace": each.namespace, "workload": each.workload, "cause": each.cause}
    shown = ",".join(f'{key}="{_escape(label)}"' for key, label in labels.items())
    return f"{name}{{{shown}}} {number}"


def _head(name: str, kind: str, text: str) -> Iterator[str]:
    yield f"# HELP {name} {text}"
    yield f"# TYPE {name} {kind}"


def _escape(label: str) -> str:
    return label.replace("\\", r"\\").replace('"', r"\"")
