"""Volcano's plugins that order jobs and choose victims: priority, gang, drf and conformance.

Volcano calls a PodGroup a "job" and a pod a "task". A method that ends in `_order` returns a
negative number if `left` goes first. `preemptable` (within a queue) and `reclaimable` (across
queues) return the candidates that the plugin allows to be evicted. A "starving" job may evict
others. The base class `VolcanoPlugin` documents all callbacks.

A job is `ready` if enough tasks have a node for it to start. A "role" is a kind of task, such as
"worker", with a minimum of its own. A "best effort" task requests nothing, and counts as placed.

Upstream: pkg/scheduler/plugins/{priority,gang,drf,conformance} (v1.15).
Differences: gang's sub-jobs and drf's hierarchical mode are not modelled.
"""

from collections.abc import Sequence
from typing import ClassVar, Final

from kschedx.model.api.scheduling import SYSTEM_PRIORITIES
from kschedx.replay.engine.causes.cause import Cause
from kschedx.replay.engine.causes.queues import TooFewPods
from kschedx.replay.schedulers.volcano.configuration import Arguments
from kschedx.replay.schedulers.volcano.jobs import READY_STATUSES, JobInfo, Task, TaskStatus
from kschedx.replay.schedulers.volcano.plugin import VolcanoPlugin
from kschedx.replay.schedulers.volcano.resources import Resources, largest_share
from kschedx.replay.schedulers.volcano.world import SessionState

_PLACED_OR_PIPELINED: Final = (*READY_STATUSES, TaskStatus.PIPELINED)
"""The statuses of tasks that have a node, or are "pipelined" and so have room reserved on one."""
_VALID_STATUSES: Final = (*_PLACED_OR_PIPELINED, TaskStatus.PENDING)
"""The statuses of tasks that count towards their job's minimum, or may still come to count."""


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
        """Compare the priorities of the two jobs, or those of the tasks within a single job."""
        preemptor_job = preemptor.job
        victim_job = victim.job
        if preemptor_job is None or victim_job is None or preemptor_job is victim_job:
            return victim.priority < preemptor.priority
        return victim_job.priority < preemptor_job.priority

    def job_starving(self, job: JobInfo) -> bool:
        """Return whether any task of the job still lacks a node or reserved room."""
        return job.count(_PLACED_OR_PIPELINED) < len(job.tasks)


class Gang(VolcanoPlugin):
    """The plugin that starts a job only if its minimum number of pods can run."""

    name: ClassVar[str] = "gang"

    def job_valid(self, job: JobInfo) -> Cause | None:
        """Return a cause if the job, or one of its roles, has fewer pods than its minimum."""
        role = job.role_below_minimum(_VALID_STATUSES)
        if role is not None:
            pod_count = sum(task.role == role for task in job.tasks.values())
            return TooFewPods(pod_count, job.role_minimums[role], role)
        valid_count = job.count(_VALID_STATUSES)
        if valid_count < job.min_available:
            return TooFewPods(valid_count, job.min_available)
        return None

    def job_order(self, left: JobInfo, right: JobInfo) -> float:
        """Put a job that has not reached its minimum before a job that has."""
        return left.ready - right.ready

    def job_ready(self, job: JobInfo) -> bool:
        return job.ready and job.role_below_minimum(READY_STATUSES, best_effort_too=True) is None

    def job_pipelined(self, job: JobInfo) -> bool:
        """Return whether the job and its roles reach their minimums, counting pipelined tasks."""
        enough = job.count(_PLACED_OR_PIPELINED) + job.pending_best_effort >= job.min_available
        return enough and job.role_below_minimum(_PLACED_OR_PIPELINED, best_effort_too=True) is None

    def job_starving(self, job: JobInfo) -> bool:
        return job.count(_PLACED_OR_PIPELINED) < job.min_available

    def preemptable(self, preemptor: Task, candidates: Sequence[Task]) -> list[Task]:
        """Return the candidates that can be evicted while their jobs keep enough pods."""
        remaining_by_job: dict[str, int] = {}
        victims = []
        for victim in candidates:
            job = victim.job
            if job is None:
                continue
            remaining = remaining_by_job.get(job.key, job.ready_count)
            if remaining > job.min_available:
                remaining_by_job[job.key] = remaining - 1
                victims.append(victim)
        return victims

    def reclaimable(self, reclaimer: Task, candidates: Sequence[Task]) -> list[Task]:
        return self.preemptable(reclaimer, candidates)


_SHARE_TOLERANCE: Final = 0.000001
"""The difference up to which drf treats two shares as equal."""


class Drf(VolcanoPlugin):
    """The plugin that orders jobs and picks victims by dominant resource fairness (DRF).

    A job's share is the largest fraction that it holds of any one resource of the cluster. The job
    with the smaller share goes first.
    """

    name: ClassVar[str] = "drf"

    def __init__(self, arguments: Arguments, world: SessionState) -> None:
        super().__init__(arguments, world)
        self._resource_names = world.total.names
        self._allocated = {key: job.allocated.copy() for key, job in world.jobs.items()}
        self._shares = {
            key: self._dominant_share(allocated) for key, allocated in self._allocated.items()
        }

    def _dominant_share(self, allocated: Resources) -> float:
        return largest_share(allocated, self.world.total, self._resource_names)

    def job_order(self, left: JobInfo, right: JobInfo) -> float:
        return self._shares[left.key] - self._shares[right.key]

    def preemptable(self, preemptor: Task, candidates: Sequence[Task]) -> list[Task]:
        """Return the candidates that may be evicted under dominant resource fairness.

        After the eviction, the victim's job must still have at least as large a share of the
        cluster as the preemptor's job.
        """
        if preemptor.job is None:
            return []
        preemptor_share = self._dominant_share(
            self._allocated[preemptor.job.key].plus(preemptor.request)
        )
        remaining_by_job: dict[str, Resources] = {}
        victims = []
        for victim in candidates:
            if victim.job is None:
                continue
            key = victim.job.key
            remaining = remaining_by_job.setdefault(key, self._allocated[key].copy())
            # As upstream, a candidate is subtracted even if it is not chosen below.
            remaining.sub(victim.request)
            victim_share = self._dominant_share(remaining)
            if (
                preemptor_share < victim_share
                or abs(preemptor_share - victim_share) <= _SHARE_TOLERANCE
            ):
                victims.append(victim)
        return victims

    def allocated(self, task: Task) -> bool:
        if task.job is not None:
            self._allocated[task.job.key].add(task.request)
            self._update_share(task.job)
        return True

    def deallocated(self, task: Task) -> None:
        if task.job is not None:
            self._allocated[task.job.key].sub(task.request)
            self._update_share(task.job)

    def _update_share(self, job: JobInfo) -> None:
        self._shares[job.key] = self._dominant_share(self._allocated[job.key])


_SYSTEM_NAMESPACE: Final = "kube-system"


class Conformance(VolcanoPlugin):
    """The plugin that protects system pods from preemption and reclaim."""

    name: ClassVar[str] = "conformance"

    def preemptable(self, preemptor: Task, candidates: Sequence[Task]) -> list[Task]:
        return [
            victim
            for victim in candidates
            if victim.view.namespace != _SYSTEM_NAMESPACE
            and victim.view.pod.spec.priority_class_name not in SYSTEM_PRIORITIES
        ]

    def reclaimable(self, reclaimer: Task, candidates: Sequence[Task]) -> list[Task]:
        return self.preemptable(reclaimer, candidates)
