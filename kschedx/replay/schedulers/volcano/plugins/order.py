"""The plugins that order jobs and choose victims: priority, gang, drf and conformance.

Upstream: pkg/scheduler/plugins/{priority,gang,drf,conformance} (v1.15).
Differences: gang's sub-jobs and drf's hierarchical mode are not modelled.
"""

from collections.abc import Sequence
from typing import ClassVar, Final

from kschedx.model.api.scheduling import SYSTEM_PRIORITIES
from kschedx.replay.engine.causes.cause import Cause
from kschedx.replay.engine.causes.queues import TooFewPods
from kschedx.replay.schedulers.volcano.configuration import Arguments
from kschedx.replay.schedulers.volcano.jobs import READY, JobInfo, Task, TaskStatus
from kschedx.replay.schedulers.volcano.plugin import VolcanoPlugin
from kschedx.replay.schedulers.volcano.resources import Resources, largest_share
from kschedx.replay.schedulers.volcano.world import SessionState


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
        job = preemptor.job
        other = victim.job
        if job is None or other is None or job is other:
            return victim.priority < preemptor.priority
        return other.priority < job.priority

    def job_starving(self, job: JobInfo) -> bool:
        return job.count(_PLANNED) < len(job.tasks)


_PLANNED: Final = (*READY, TaskStatus.PIPELINED)
_VALID: Final = (*_PLANNED, TaskStatus.PENDING)


class Gang(VolcanoPlugin):
    """The plugin that starts a job only if its minimum number of pods can run."""

    name: ClassVar[str] = "gang"

    def job_valid(self, job: JobInfo) -> Cause | None:
        role = job.lacking_role(_VALID)
        if role is not None:
            pods = sum(task.role == role for task in job.tasks.values())
            return TooFewPods(pods, job.role_min[role], role)
        valid = job.count(_VALID)
        return TooFewPods(valid, job.min_available) if valid < job.min_available else None

    def job_order(self, left: JobInfo, right: JobInfo) -> float:
        return left.ready - right.ready

    def job_ready(self, job: JobInfo) -> bool:
        return job.ready and job.lacking_role(READY, best_effort_too=True) is None

    def job_pipelined(self, job: JobInfo) -> bool:
        enough = job.count(_PLANNED) + job.pending_best_effort >= job.min_available
        return enough and job.lacking_role(_PLANNED, best_effort_too=True) is None

    def job_starving(self, job: JobInfo) -> bool:
        return job.count(_PLANNED) < job.min_available

    def preemptable(self, preemptor: Task, candidates: Sequence[Task]) -> list[Task]:
        """Return the candidates that can be evicted while their jobs keep enough pods."""
        left: dict[str, int] = {}
        victims = []
        for victim in candidates:
            job = victim.job
            if job is None:
                continue
            ready = left.get(job.key, job.ready_count)
            if ready > job.min_available:
                left[job.key] = ready - 1
                victims.append(victim)
        return victims

    def reclaimable(self, reclaimer: Task, candidates: Sequence[Task]) -> list[Task]:
        return self.preemptable(reclaimer, candidates)


_EQUAL: Final = 0.000001


class Drf(VolcanoPlugin):
    """The plugin that orders jobs and picks victims by their dominant resource share."""

    name: ClassVar[str] = "drf"

    def __init__(self, arguments: Arguments, world: SessionState) -> None:
        super().__init__(arguments, world)
        self._names = world.total.names
        self._allocated = {key: job.allocated.copy() for key, job in world.jobs.items()}
        self._shares = {key: self._share(allocated) for key, allocated in self._allocated.items()}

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
        share = self._share(self._allocated[preemptor.job.key].plus(preemptor.request))
        left: dict[str, Resources] = {}
        victims = []
        for victim in candidates:
            if victim.job is None:
                continue
            key = victim.job.key
            rest = left.setdefault(key, self._allocated[key].copy())
            rest.sub(victim.request)
            other = self._share(rest)
            if share < other or abs(share - other) <= _EQUAL:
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


_SYSTEM: Final = "kube-system"


class Conformance(VolcanoPlugin):
    """The plugin that protects system pods from preemption and reclaim."""

    name: ClassVar[str] = "conformance"

    def preemptable(self, preemptor: Task, candidates: Sequence[Task]) -> list[Task]:
        return [
            victim
            for victim in candidates
            if victim.view.namespace != _SYSTEM
            and victim.view.pod.spec.priority_class_name not in SYSTEM_PRIORITIES
        ]

    def reclaimable(self, reclaimer: Task, candidates: Sequence[Task]) -> list[Task]:
        return self.preemptable(reclaimer, candidates)
