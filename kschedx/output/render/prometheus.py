"""Renders the report of `kschedx watch` as metrics in Prometheus' text format.

A typical sample is `kschedx_pending_pods{namespace="prod",workload="Deployment/web",cause="..."}
3`. The report's `workloads` have Pending pods. Its `faulty` workloads are stuck, or lack pods that
were never created.
"""

from collections.abc import Callable, Iterator
from typing import Final

from kschedx.output.reports.printable import printable_report
from kschedx.output.reports.watch import FaultyWorkload, PendingWorkload, WatchReport

CONTENT_TYPE: Final = "text/plain; version=0.0.4; charset=utf-8"
_PENDING_GAUGES: Final[frozendict[str, tuple[str, Callable[[PendingWorkload], int | None]]]] = (
    frozendict()
    | {
        "kschedx_pending_pods": (
            "Pending pods of a workload, by the code of the most important cause.",
            lambda workload: workload.pods,
        ),
        "kschedx_pending_pods_preemption_helps": (
            "How many of them preemption would make room for.",
            lambda workload: workload.preemption_helps,
        ),
        "kschedx_pending_pods_new_node_helps": (
            "How many of them would fit one more node like an existing one.",
            lambda workload: workload.new_node_helps,
        ),
        "kschedx_pending_seconds": (
            "Age of the oldest of them.",
            lambda workload: workload.seconds,
        ),
    }
)
"""For each gauge on Pending pods, its help text and the function that gets its value."""


def render_metrics(report: WatchReport, *, read_at: float, errors: int) -> str:
    """Render the metrics of a report.

    `read_at` is the Unix time of the last successful read, and `errors` is the number of failed
    reads.
    """
    return "\n".join(_lines(printable_report(report), read_at, errors)) + "\n"


def _lines(report: WatchReport, read_at: float, errors: int) -> Iterator[str]:
    for name, (help_text, value_of) in _PENDING_GAUGES.items():
        yield from _header(name, "gauge", help_text)
        for workload in report.workloads:
            value = value_of(workload)
            # An unknown value gets no sample, so that alerts do not mistake it for 0.
            if value is not None:
                yield _sample(name, workload, value)

    name = "kschedx_missing_pods"
    yield from _header(name, "gauge", "Pods of a workload that are not created, by the diagnosis.")
    yield from (_sample(name, faulty, faulty.pods) for faulty in report.faulty if faulty.pods)

    name = "kschedx_workload_stuck"
    yield from _header(name, "gauge", "1 for a workload that lacks no pod but is stuck.")
    yield from (_sample(name, faulty, 1) for faulty in report.faulty if not faulty.pods)

    name = "kschedx_last_read_timestamp_seconds"
    yield from _header(name, "gauge", "When the cluster was last read without an error.")
    yield f"{name} {read_at:.0f}"

    name = "kschedx_read_errors_total"
    yield from _header(name, "counter", "How often the cluster could not be read.")
    yield f"{name} {errors}"


def _sample(name: str, workload: PendingWorkload | FaultyWorkload, value: int) -> str:
    labels = {
        "namespace": workload.namespace,
        "workload": workload.workload,
        "cause": workload.cause,
    }
    label_text = ",".join(f'{key}="{_escape(label)}"' for key, label in labels.items())
    return f"{name}{{{label_text}}} {value}"


def _header(name: str, metric_type: str, help_text: str) -> Iterator[str]:
    yield f"# HELP {name} {help_text}"
    yield f"# TYPE {name} {metric_type}"


def _escape(label: str) -> str:
    return label.replace("\\", r"\\").replace('"', r"\"")
