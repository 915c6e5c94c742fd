"""sla: a job that has waited longer than its time limit is always admitted to its queue.

Upstream: pkg/scheduler/plugins/sla/sla.go (v1.15).
Differences: none.
"""

from __future__ import annotations

from typing import ClassVar, Final

from kschedx.engine.causes.cause import Cause
from kschedx.schedulers.volcano.configuration import Arguments
from kschedx.schedulers.volcano.jobs import JobInfo
from kschedx.schedulers.volcano.plugin import VolcanoPlugin
from kschedx.schedulers.volcano.times import go_duration, seconds_of
from kschedx.schedulers.volcano.world import SessionState

WAITING_TIME: Final = "sla-waiting-time"
"""The key that sets a job's maximum waiting time.

It is used both as a plugin argument and as a PodGroup annotation.
"""


class Sla(VolcanoPlugin):
    """The plugin that orders jobs by deadline and admits those that have waited too long."""

    name: ClassVar[str] = "sla"

    def __init__(self, arguments: Arguments, world: SessionState) -> None:
        super().__init__(arguments, world)
        self._common = go_duration(arguments.text(WAITING_TIME))
        self._now = seconds_of(world.cluster.snapshot.taken_at)

    def _due(self, job: JobInfo) -> float | None:
        """Return the time at which the job's waiting time runs out, or None if it has no limit."""
        own = go_duration(job.group.metadata.annotations.get(WAITING_TIME, ""))
        limit = own if own is not None else self._common
        return None if limit is None else (seconds_of(job.created) or 0.0) + limit

    def job_order(self, left: JobInfo, right: JobInfo) -> float:
        one, other = self._due(left), self._due(right)
        if one is None or other is None:
            return (one is None) - (other is None)
        return one - other

    def _waited(self, job: JobInfo) -> bool:
        due = self._due(job)
        return due is not None and self._now is not None and self._now >= due

    def job_enqueueable(self, job: JobInfo) -> Cause | bool:
        return self._waited(job)

    def job_pipelined(self, job: JobInfo) -> bool | None:
        return self._waited(job) or None
