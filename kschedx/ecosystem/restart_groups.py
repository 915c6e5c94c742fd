"""Groups of pods that a controller restarts together if one of them is deleted.

The versions are those named in `operators.py`.
"""

from __future__ import annotations

from typing import Final

from kschedx.api.record import Record
from kschedx.api.workloads.leaderworkerset import GROUP_INDEX_LABEL, NAME_LABEL, WORKER_INDEX_LABEL


class RestartGroup(Record):
    """One product's group of pods in a namespace."""

    labels: tuple[str, ...]
    """The keys of the labels whose values the pods of a group share."""
    leader: tuple[str, str] | None = None
    """The label of the only pod whose loss restarts the group; None if that of any pod does."""
    certain: bool = True
    """Whether the group always restarts. If not, it depends on settings that are not read."""


LEADER_AND_WORKERS: Final = RestartGroup((NAME_LABEL, GROUP_INDEX_LABEL), (WORKER_INDEX_LABEL, "0"))
"""The group of a LeaderWorkerSet, whose restartPolicy says what the loss of a worker does."""
RESTART_GROUPS: Final = (
    LEADER_AND_WORKERS,
    RestartGroup(("ray.io/cluster",), ("ray.io/node-type", "head"), certain=False),
    RestartGroup(("ray.io/cluster", "ray.io/worker-group-replica-name")),
    RestartGroup(("sparkoperator.k8s.io/app-name",), ("spark-role", "driver")),
    # A deleted pod counts as a failure of its Job, and a failed Job restarts or ends the JobSet.
    RestartGroup(("jobset.sigs.k8s.io/jobset-name",), certain=False),
)
