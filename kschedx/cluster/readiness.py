"""The number of Ready pods of a workload before, during and after a disruption."""

from kschedx.api.published import Hidden
from kschedx.api.record import Record


class WorkloadReadiness(Record):
    """The number of a workload's Ready pods over time. Terminating pods do not count."""

    workload: str
    """The workload's kind and name, such as "Deployment prod/web".

    A pod without a controller is its own workload, such as "Pod prod/report".
    """
    before: int
    lowest: int
    """The lowest number of Ready pods at any time."""
    after: int
    pending: tuple[str, ...] = ()
    """The workload's pods that have no node when the simulation ends.

    Pods that were already pending at the start are left out.
    """
    reason: str = ""
    """The reason why pods are pending, or why the workload has fewer Ready pods."""
    recreated: bool = True
    """Whether the simulation replaces this workload's lost pods.

    It does so only if kschedx models the workload's controller. If false, `after` counts only the
    pods that existed at the start.
    """
    is_refused: Hidden[bool] = False
    """Whether the API server refuses its new pods."""
    kind: Hidden[str] = ""
    """The workload's kind; "Pod" for a pod without a controller."""
