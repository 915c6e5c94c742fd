"""drf: dominant resource fairness, which puts jobs with a smaller share of the cluster first.

Upstream: pkg/scheduler/plugins/drf/drf.go (v1.15).
Differences: the hierarchical mode is not modelled.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import ClassVar, Final

from kschedx.schedulers.volcano.configuration import Arguments
from kschedx.schedulers.volcano.jobs import JobInfo, Task
from kschedx.schedulers.volcano.plugin import VolcanoPlugin
from kschedx.schedulers.volcano.resources import Resources, largest_share
from kschedx.schedulers.volcano.world import SessionState

_EQUAL: Final = 0.000001


class Drf(VolcanoPlugin):
    """The plugin that orders jobs and picks victims by their dominant resource share."""

    name: ClassVar[str] = "drf"

    def __init__(self, arguments: Arguments, world: SessionState) -> None:
        super().__init__(arguments, world)
        self._names = world.total.names
        self._allocated = {key: job.allocated.copy() for key, job in world.jobs.items()}
        self._shares = {key: self._share(own) for key, own in self._allocated.items()}

    def _share(self, allocated: Resources) -> float:
        return largest_share(allocated, self.world.total, self._names)

    def job_order(self, left: JobInfo, right: JobInfo) -> float:
        return self._shares[left.key] - self._shares[right.key]

    def preemptable(self, preemptor: Task, candidates: Sequence[Task]) -> list[Task]:
        """Return the candidates that may be evicted under dominant resource fairness.

        After the eviction, the victim's job must still have at least as large a share of the
        cluster as the preemptor's job.
        """
        if preemptor.job is None:
            return []
        own = self._share(self._allocated[preemptor.job.key].plus(preemptor.request))
        left: dict[str, Resources] = {}
        victims = []
        for victim in candidates:
            if victim.job is None:
                continue
            key = victim.job.key
            rest = left.setdefault(key, self._allocated[key].copy())
            rest.sub(victim.request)
            other = self._share(rest)
            if own < other or abs(own - other) <= _EQUAL:
                victims.append(victim)
        return victims

    def allocated(self, task: Task) -> bool:
        if task.job is not None:
            self._allocated[task.job.key].add(task.request)
            self._update(task.job)
        return True

    def deallocated(self, task: Task) -> None:
        if task.job is not None:
            self._allocated[task.job.key].sub(task.request)
            self._update(task.job)

    def _update(self, job: JobInfo) -> None:
        self._shares[job.key] = self._share(self._allocated[job.key])
