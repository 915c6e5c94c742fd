"""Tasks and jobs, which represent pods and their PodGroups during one session.

Upstream: pkg/scheduler/api/job_info.go, pod_info.go, types.go (v1.15).
Differences: sub-jobs are not modelled.
"""

import enum
from collections import Counter
from collections.abc import Iterable, Mapping
from typing import Final

from kschedx.base.record import Record
from kschedx.model.api.pod import FAILED, SUCCEEDED
from kschedx.model.api.scheduling import PREEMPT_NEVER
from kschedx.model.api.volcano import GROUP_ANNOTATION, TASK_ANNOTATION, PodGroup
from kschedx.model.cluster.accounting import pod_requests
from kschedx.model.cluster.pod_view import PodView
from kschedx.replay.schedulers.volcano.resources import Resources

PREEMPTABLE: Final = "volcano.sh/preemptable"
PRIORITY: Final = "volcano.sh/task-priority"
QUEUE_GATE: Final = "scheduling.volcano.sh/queue-allocation-gate"
"""The scheduling gate that Volcano itself sets and removes."""
_TRUE: Final = frozenset(("1", "t", "T", "true", "TRUE", "True"))


class TaskStatus(enum.Enum):
    """The status of a task. Upstream: TaskStatus."""

    PENDING = "Pending"
    ALLOCATED = "Allocated"
    PIPELINED = "Pipelined"
    BINDING = "Binding"
    BOUND = "Bound"
    RUNNING = "Running"
    RELEASING = "Releasing"
    SUCCEEDED = "Succeeded"
    FAILED = "Failed"
    UNKNOWN = "Unknown"

    __hash__ = object.__hash__


HOLDING: Final = frozenset(
    (TaskStatus.BOUND, TaskStatus.BINDING, TaskStatus.RUNNING, TaskStatus.ALLOCATED)
)
"""The statuses in which a task's resources count as allocated. Upstream: AllocatedStatus."""
READY: Final = (*HOLDING, TaskStatus.SUCCEEDED)
SCHEDULED: Final = (TaskStatus.RUNNING, TaskStatus.BOUND, TaskStatus.FAILED, TaskStatus.SUCCEEDED)
COMPLETED: Final = (TaskStatus.FAILED, TaskStatus.SUCCEEDED)
EVICTABLE: Final = frozenset((TaskStatus.BOUND, TaskStatus.RUNNING))


class TransactionContext(Record):
    """The status and node that a task had before its tentative placement was undone.

    Upstream: TransactionContext.
    """

    status: TaskStatus
    node: str
    evicted: bool


class Task:
    """A pod and its scheduling state during one Volcano session."""

    __slots__ = (
        "best_effort",
        "evicted",
        "gated",
        "index",
        "job",
        "last",
        "never_preempts",
        "node",
        "only_queue_gate",
        "preemptable",
        "priority",
        "request",
        "role",
        "status",
        "uid",
        "view",
    )

    def __init__(self, view: PodView) -> None:
        pod = view.pod
        meta = pod.metadata
        spec = pod.spec
        self.view = view
        self.uid = meta.uid or view.key
        self.job: JobInfo | None = None
        self.role = meta.annotations.get(TASK_ANNOTATION) or meta.labels.get(TASK_ANNOTATION, "")
        self.priority = _priority(meta.annotations.get(PRIORITY), spec.priority)
        self.request = Resources.of_request(
            pod_requests(pod, view.accounting, use_status=False, pod_level=False)
        )
        self.best_effort = self.request.empty
        text = meta.annotations.get(PREEMPTABLE, meta.labels.get(PREEMPTABLE))
        self.preemptable = text is None or text in _TRUE
        self.never_preempts = spec.preemption_policy == PREEMPT_NEVER
        gates = {gate.name for gate in spec.scheduling_gates}
        self.gated = bool(gates)
        self.only_queue_gate = gates == {QUEUE_GATE}
        self.status = _status(view)
        self.node = spec.node_name
        self.evicted = False
        """Whether other pods were evicted to free resources for this task."""
        self.last: TransactionContext | None = None
        self.index = _index(view.name)

    def __repr__(self) -> str:
        return f"Task({self.view.key}, {self.status.value}, {self.node})"

    @property
    def key(self) -> str:
        return self.view.key

    @property
    def created(self) -> str:
        return self.view.pod.metadata.creation_timestamp or ""


def _priority(annotation: str | None, priority: int | None) -> int:
    try:
        return int(annotation or "")
    except ValueError:
        return 1 if priority is None else priority


def _status(view: PodView) -> TaskStatus:
    pod = view.pod
    phase = pod.status.phase
    if phase in (SUCCEEDED, FAILED):
        return TaskStatus(phase)
    if phase == "Unknown":
        return TaskStatus.UNKNOWN
    if view.terminating:
        return TaskStatus.RELEASING
    if phase == "Running":
        return TaskStatus.RUNNING
    return TaskStatus.BOUND if pod.spec.node_name else TaskStatus.PENDING


def _index(name: str) -> int | None:
    """Return the number at the end of a pod name such as "job-task-3", or None."""
    parts = name.split("-")
    return int(parts[-1]) if len(parts) >= 3 and parts[-1].isdecimal() else None


def group_of(view: PodView) -> str:
    """Return the key of the pod's PodGroup, or "" if it names none."""
    name = view.pod.metadata.annotations.get(GROUP_ANNOTATION, "")
    return f"{view.namespace}/{name}" if name else ""


class JobInfo:
    """A PodGroup with its tasks."""

    def __init__(self, group: PodGroup, queue: str, priority: int) -> None:
        spec = group.spec
        self.group = group
        self.key = f"{group.namespace}/{group.name}"
        self.queue = queue
        self.priority = priority
        self.min_available = spec.min_member
        self.role_min: Mapping[str, int] = spec.min_task_member
        self.role_total = sum(spec.min_task_member.values())
        self.created = group.metadata.creation_timestamp or ""
        self.phase = group.status.phase
        self.min_resources = (
            None if spec.min_resources is None else Resources.of(spec.min_resources)
        )
        self.tasks: dict[str, Task] = {}
        """The job's tasks, by UID."""
        self.by_status: dict[TaskStatus, dict[str, Task]] = {status: {} for status in TaskStatus}
        self.allocated = Resources()
        self.pending_best_effort = 0

    def __repr__(self) -> str:
        return f"Job({self.key})"

    def add(self, task: Task) -> None:
        task.job = self
        self.tasks[task.uid] = task
        self._enter(task)

    def _enter(self, task: Task) -> None:
        self.by_status[task.status][task.uid] = task
        if task.status in HOLDING:
            self.allocated.add(task.request)
        elif task.status is TaskStatus.PENDING and task.best_effort:
            self.pending_best_effort += 1

    def update(self, task: Task, status: TaskStatus) -> None:
        del self.by_status[task.status][task.uid]
        if task.status in HOLDING:
            self.allocated.sub(task.request)
        elif task.status is TaskStatus.PENDING and task.best_effort:
            self.pending_best_effort -= 1
        task.status = status
        self._enter(task)

    def count(self, statuses: Iterable[TaskStatus]) -> int:
        return sum(len(self.by_status[status]) for status in statuses)

    def pending(self) -> list[Task]:
        return list(self.by_status[TaskStatus.PENDING].values())

    def ungated(self) -> list[Task]:
        return [task for task in self.pending() if not task.gated]

    @property
    def ready_count(self) -> int:
        """The number of tasks that are allocated, binding, bound, running or succeeded."""
        return self.count(READY)

    @property
    def ready(self) -> bool:
        return self.ready_count + self.pending_best_effort >= self.min_available

    @property
    def not_enqueued(self) -> bool:
        return self.phase in ("", "Pending")

    @property
    def elastic(self) -> Resources:
        return self.allocated.exceeding(self.min_resources or Resources())

    def without_gated(self, wanted: Resources) -> Resources:
        """Return `wanted` minus the resource requests of the job's gated pods.

        A pod is gated if it has a scheduling gate other than Volcano's own `queue-allocation-gate`.
        Upstream: DeductSchGatedResources.
        """
        rest = wanted.copy()
        for task in self.tasks.values():
            if task.gated and not task.only_queue_gate:
                rest.cpu = max(rest.cpu - task.request.cpu, 0.0)
                rest.memory = max(rest.memory - task.request.memory, 0.0)
                for name, value in task.request.scalars.items():
                    if name in rest.scalars:
                        rest.scalars[name] = max(rest.scalars[name] - value, 0.0)
        return rest

    def lacking_role(
        self, statuses: Iterable[TaskStatus], *, best_effort_too: bool = False
    ) -> str | None:
        """Return a task role, such as "worker", that has fewer tasks than its minimum, or None.

        Only tasks with one of `statuses` count. With `best_effort_too`, pending tasks without
        resource requests count as well. The minimums of the roles are ignored if their sum exceeds
        the PodGroup's `minMember`.
        """
        if not self.role_min or self.min_available < self.role_total:
            return None
        counts = Counter(t.role for status in statuses for t in self.by_status[status].values())
        if best_effort_too:
            counts.update(task.role for task in self.pending() if task.best_effort)
        return next((role for role, least in self.role_min.items() if counts[role] < least), None)
