"""overcommit: jobs are admitted only up to the cluster's capacity times a factor.

Upstream: pkg/scheduler/plugins/overcommit/overcommit.go (v1.15).
Differences: none.
"""

from __future__ import annotations

from typing import ClassVar, Final

from kschedx.engine.causes.cause import Cause
from kschedx.engine.causes.queues import ClusterOvercommitted
from kschedx.schedulers.volcano.configuration import Arguments
from kschedx.schedulers.volcano.jobs import HOLDING, JobInfo
from kschedx.schedulers.volcano.plugin import VolcanoPlugin
from kschedx.schedulers.volcano.queue_account import shortages
from kschedx.schedulers.volcano.resources import Resources
from kschedx.schedulers.volcano.world import SessionState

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
