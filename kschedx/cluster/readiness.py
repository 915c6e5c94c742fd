"""The number of Ready pods of a workload before, during and after a disruption."""

from __future__ import annotations

from kschedx.api.published import Hidden
from kschedx.api.record import Record


class WorkloadReadiness(Record):
    """The number of a workload's Ready pods over time. Terminating pods do not count."""

    workload: str
    """Kind and name, such as "Deployment prod/web", or "Pod prod/report" without a controller."""
    before: int
    lowest: int
    """The lowest number of Ready pods at any time."""
    after: int
    pending: tuple[str, ...] = ()
    """The workload's pods that have no node at the end, except pods that were pending before."""
    reason: str = ""
    """The reason why pods are pending, or why the workload has fewer Ready pods."""
    recreated: bool = True
    """Whether the workload's controller is simulated. If not, `after` counts only the old pods."""
    kind: Hidden[str] = ""
    """The workload's kind; "Pod" for a pod without a controller."""
