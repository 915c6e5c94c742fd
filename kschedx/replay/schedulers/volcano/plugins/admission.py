"""Volcano's plugins overcommit and sla, which decide whether a job is admitted to its queue.

A "job" is a PodGroup, and its pods are placed only after it is admitted (phase Inqueue). overcommit
refuses a job if the cluster has no room for its `minResources`. sla admits a job that has waited
too long. Each votes in `job_enqueueable`: True admits, False abstains, and a `Cause` refuses and
says why.

Upstream: pkg/scheduler/plugins/overcommit/overcommit.go, sla/sla.go (v1.15).
Differences: none.
"""

from datetime import datetime
from typing import ClassVar, Final

from kschedx.base.durations import parse_seconds
from kschedx.replay.engine.causes.cause import Cause
from kschedx.replay.engine.causes.queues import ClusterOvercommitted
from kschedx.replay.schedulers.volcano.configuration import Arguments
from kschedx.replay.schedulers.volcano.jobs import ALLOCATED_STATUSES, JobInfo
from kschedx.replay.schedulers.volcano.plugin import VolcanoPlugin
from kschedx.replay.schedulers.volcano.plugins.queues import build_shortages
from kschedx.replay.schedulers.volcano.resources import Resources
from kschedx.replay.schedulers.volcano.world import SessionState

_DEFAULT_FACTOR: Final = 1.2
"""Volcano's default for `overcommit-factor`. It also replaces a configured factor below 1."""


class Overcommit(VolcanoPlugin):
    """The plugin that admits jobs only up to the cluster's capacity times the overcommit factor."""

    name: ClassVar[str] = "overcommit"

    def __init__(self, arguments: Arguments, world: SessionState) -> None:
        super().__init__(arguments, world)
        factor = arguments.number("overcommit-factor", _DEFAULT_FACTOR)
        self._idle = world.total.times(factor if factor >= 1 else _DEFAULT_FACTOR)
        """The cluster's resources times the factor, minus what the pods on the nodes request."""
        for node in world.nodes.values():
            self._idle.sub(node.used)
        self._inqueue = Resources()
        """The resources that are promised to the jobs that were already admitted."""
        for job in world.jobs.values():
            if job.min_resources is None:
                continue
            if job.phase == "Inqueue":
                self._inqueue.add(job.minus_gated_requests(job.min_resources))
            elif job.phase == "Running" and job.count(ALLOCATED_STATUSES) >= job.min_available:
                # A running job keeps its claim on the part of minResources that it does not use.
                unused = job.min_resources.excess_over(job.allocated)
                self._inqueue.add(job.minus_gated_requests(unused))

    def job_enqueueable(self, job: JobInfo) -> Cause | bool:
        requested = job.min_resources
        if requested is None:
            return True
        lacking = self._inqueue.plus(requested).names_over_limit(self._idle, requested)
        if not lacking:
            return True
        return ClusterOvercommitted(build_shortages(lacking, requested, self._inqueue, self._idle))

    def job_enqueued(self, job: JobInfo) -> None:
        if job.min_resources is not None:
            self._inqueue.add(job.minus_gated_requests(job.min_resources))


WAITING_TIME: Final = "sla-waiting-time"
"""The key that sets a job's maximum waiting time.

It is used both as a plugin argument and as a PodGroup annotation.
"""


class Sla(VolcanoPlugin):
    """The plugin that orders jobs by deadline and admits those that have waited too long."""

    name: ClassVar[str] = "sla"

    def __init__(self, arguments: Arguments, world: SessionState) -> None:
        super().__init__(arguments, world)
        self._default_waiting_seconds = _waiting_seconds(arguments.text(WAITING_TIME))
        """The maximum waiting time in seconds for jobs that set none; None for no limit."""
        self._now = _parse_timestamp(world.cluster.snapshot.taken_at)

    def _deadline(self, job: JobInfo) -> float | None:
        """Return the time at which the job's waiting time runs out, or None if it has no limit."""
        limit = _waiting_seconds(job.group.metadata.annotations.get(WAITING_TIME, ""))
        if limit is None:
            limit = self._default_waiting_seconds
        if limit is None:
            return None
        created = _parse_timestamp(job.created) or 0.0
        return created + limit

    def job_order(self, left: JobInfo, right: JobInfo) -> float:
        """Put the earlier deadline first, and a job with a deadline before a job without one."""
        left_deadline = self._deadline(left)
        right_deadline = self._deadline(right)
        if left_deadline is None or right_deadline is None:
            return (left_deadline is None) - (right_deadline is None)
        return left_deadline - right_deadline

    def _is_overdue(self, job: JobInfo) -> bool:
        deadline = self._deadline(job)
        return deadline is not None and self._now is not None and self._now >= deadline

    def job_enqueueable(self, job: JobInfo) -> Cause | bool:
        return self._is_overdue(job)

    def job_pipelined(self, job: JobInfo) -> bool | None:
        """Vote that an overdue job keeps the room that it has found so far; otherwise abstain."""
        return self._is_overdue(job) or None


def _waiting_seconds(text: str) -> float | None:
    """Convert a Go duration such as "1h30m" to seconds. Returns None if it is invalid or 0."""
    return parse_seconds(text) or None


def _parse_timestamp(timestamp: str | None) -> float | None:
    """Convert a timestamp such as "2026-01-01T00:00:00Z" to seconds, or None if invalid."""
    try:
        return datetime.fromisoformat(timestamp).timestamp() if timestamp else None
    except ValueError:
        return None
