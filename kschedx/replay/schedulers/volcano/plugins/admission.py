"""The plugins that admit jobs to a queue: overcommit up to a factor, and sla after a time limit.

Upstream: pkg/scheduler/plugins/overcommit/overcommit.go, sla/sla.go (v1.15).
Differences: none.
"""

from datetime import datetime
from typing import ClassVar, Final

from kschedx.base.durations import parse_seconds
from kschedx.replay.engine.causes.cause import Cause
from kschedx.replay.engine.causes.queues import ClusterOvercommitted
from kschedx.replay.schedulers.volcano.configuration import Arguments
from kschedx.replay.schedulers.volcano.jobs import HOLDING, JobInfo
from kschedx.replay.schedulers.volcano.plugin import VolcanoPlugin
from kschedx.replay.schedulers.volcano.plugins.queues import shortages
from kschedx.replay.schedulers.volcano.resources import Resources
from kschedx.replay.schedulers.volcano.world import SessionState

_DEFAULT_FACTOR: Final = 1.2


class Overcommit(VolcanoPlugin):
    """The plugin that admits jobs only up to the cluster's capacity times the overcommit factor."""

    name: ClassVar[str] = "overcommit"

    def __init__(self, arguments: Arguments, world: SessionState) -> None:
        super().__init__(arguments, world)
        factor = arguments.number("overcommit-factor", _DEFAULT_FACTOR)
        self._idle = world.total.times(factor if factor >= 1 else _DEFAULT_FACTOR)
        for node in world.nodes.values():
            self._idle.sub(node.used)
        self._inqueue = Resources()
        for job in world.jobs.values():
            if job.min_resources is None:
                continue
            if job.phase == "Inqueue":
                self._inqueue.add(job.without_gated(job.min_resources))
            elif job.phase == "Running" and job.count(HOLDING) >= job.min_available:
                self._inqueue.add(job.without_gated(job.min_resources.exceeding(job.allocated)))

    def job_enqueueable(self, job: JobInfo) -> Cause | bool:
        asked = job.min_resources
        if asked is None:
            return True
        names = self._inqueue.plus(asked).lacking(self._idle, asked)
        if not names:
            return True
        return ClusterOvercommitted(shortages(names, asked, self._inqueue, self._idle))

    def job_enqueued(self, job: JobInfo) -> None:
        if job.min_resources is not None:
            self._inqueue.add(job.without_gated(job.min_resources))


WAITING_TIME: Final = "sla-waiting-time"
"""The key that sets a job's maximum waiting time.

It is used both as a plugin argument and as a PodGroup annotation.
"""


class Sla(VolcanoPlugin):
    """The plugin that orders jobs by deadline and admits those that have waited too long."""

    name: ClassVar[str] = "sla"

    def __init__(self, arguments: Arguments, world: SessionState) -> None:
        super().__init__(arguments, world)
        self._common = _waiting_seconds(arguments.text(WAITING_TIME))
        self._now = _seconds_of(world.cluster.snapshot.taken_at)

    def _due(self, job: JobInfo) -> float | None:
        """Return the time at which the job's waiting time runs out, or None if it has no limit."""
        of_job = _waiting_seconds(job.group.metadata.annotations.get(WAITING_TIME, ""))
        limit = of_job if of_job is not None else self._common
        return None if limit is None else (_seconds_of(job.created) or 0.0) + limit

    def job_order(self, left: JobInfo, right: JobInfo) -> float:
        one = self._due(left)
        other = self._due(right)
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


def _waiting_seconds(text: str) -> float | None:
    """Convert a Go duration such as "1h30m" to seconds. Returns None if it is invalid or 0."""
    return parse_seconds(text) or None


def _seconds_of(moment: str | None) -> float | None:
    """Convert a timestamp such as "2026-01-01T00:00:00Z" to seconds, or None if invalid."""
    try:
        return datetime.fromisoformat(moment).timestamp() if moment else None
    except ValueError:
        return None
