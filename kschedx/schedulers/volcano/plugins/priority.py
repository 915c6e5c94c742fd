"""priority: jobs and tasks with higher priority come first and may evict those with lower.

Upstream: pkg/scheduler/plugins/priority/priority.go (v1.15).
Differences: none.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import ClassVar

from kschedx.schedulers.volcano.jobs import JobInfo, Task
from kschedx.schedulers.volcano.plugin import VolcanoPlugin


class Priority(VolcanoPlugin):
    """The plugin that orders jobs and tasks, and picks victims, by priority."""

    name: ClassVar[str] = "priority"

    def task_order(self, left: Task, right: Task) -> float:
        return right.priority - left.priority

    def job_order(self, left: JobInfo, right: JobInfo) -> float:
        return right.priority - left.priority

    def preemptable(self, preemptor: Task, candidates: Sequence[Task]) -> list[Task]:
        return [victim for victim in candidates if self._outranks(preemptor, victim)]

    def _outranks(self, preemptor: Task, victim: Task) -> bool:
        own, other = preemptor.job, victim.job
        if own is None or other is None or own is other:
            return victim.priority < preemptor.priority
        return other.priority < own.priority

    def job_starving(self, job: JobInfo) -> bool:
        return job.ready_count + job.waiting_count < len(job.tasks)
