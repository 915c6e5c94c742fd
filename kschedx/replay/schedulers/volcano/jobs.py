"""Tasks and jobs: Volcano's view of pods and their PodGroups during one scheduling cycle.

A `Task` is a pod, and a `JobInfo` is a PodGroup with its pods. Both change while the cycle (a
"session") places and evicts pods. A job may start only once it is "ready", that is, once
`minMember` of its tasks have a node.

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
from kschedx.model.cluster.scheduling.accounting import pod_requests
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.replay.schedulers.volcano.resources import Resources

PREEMPTABLE_KEY: Final = "volcano.sh/preemptable"
PRIORITY_ANNOTATION: Final = "volcano.sh/task-priority"
QUEUE_GATE: Final = "scheduling.volcano.sh/queue-allocation-gate"
"""The scheduling gate that Volcano itself sets and removes."""
_TRUE_WORDS: Final = frozenset(("1", "t", "T", "true", "TRUE", "True"))
"""The strings that Go's strconv.ParseBool reads as true."""


class TaskStatus(enum.Enum):
    """The status of a task. Upstream: TaskStatus."""

    PENDING = "Pending"
    ALLOCATED = "Allocated"
    """The session has given the task idle resources on a node, but has not bound it yet."""
    PIPELINED = "Pipelined"
    """The session has reserved resources for the task that terminating pods still hold."""
    BINDING = "Binding"
    """The session has decided to bind the task to its node."""
    BOUND = "Bound"
    """The pod has a node, but is not running yet."""
    RUNNING = "Running"
    RELEASING = "Releasing"
    """The pod is terminating, or the session has evicted it."""
    SUCCEEDED = "Succeeded"
    FAILED = "Failed"
    UNKNOWN = "Unknown"

    __hash__ = object.__hash__  # faster than Enum's own, which is written in Python


ALLOCATED_STATUSES: Final = frozenset(
    (TaskStatus.BOUND, TaskStatus.BINDING, TaskStatus.RUNNING, TaskStatus.ALLOCATED)
)
"""The statuses in which a task's resources count as allocated. Upstream: AllocatedStatus."""
READY_STATUSES: Final = (*ALLOCATED_STATUSES, TaskStatus.SUCCEEDED)
"""The statuses in which a task counts towards its job's `minMember`."""
SCHEDULED_STATUSES: Final = (
    TaskStatus.RUNNING,
    TaskStatus.BOUND,
    TaskStatus.FAILED,
    TaskStatus.SUCCEEDED,
)
"""The statuses that count as scheduled when the PodGroup's phase is computed."""
COMPLETED_STATUSES: Final = (TaskStatus.FAILED, TaskStatus.SUCCEEDED)
EVICTABLE_STATUSES: Final = frozenset((TaskStatus.BOUND, TaskStatus.RUNNING))
"""The statuses in which the preempt action may evict a task."""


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
        """The pod's PodGroup; None if it has none that the session knows."""
        self.role = meta.annotations.get(TASK_ANNOTATION) or meta.labels.get(TASK_ANNOTATION, "")
        """The part that the pod plays in its job, such as "worker"; may be empty."""
        self.priority = _task_priority(meta.annotations.get(PRIORITY_ANNOTATION), spec.priority)
        self.request = Resources.of_request(
            pod_requests(pod, view.accounting, use_status=False, pod_level=False)
        )
        self.best_effort = self.request.empty
        """Whether the pod requests no resources."""
        preemptable = meta.annotations.get(PREEMPTABLE_KEY, meta.labels.get(PREEMPTABLE_KEY))
        self.preemptable = preemptable is None or preemptable in _TRUE_WORDS
        self.never_preempts = spec.preemption_policy == PREEMPT_NEVER
        gates = {gate.name for gate in spec.scheduling_gates}
        self.gated = bool(gates)
        self.only_queue_gate = gates == {QUEUE_GATE}
        """Whether the pod's only scheduling gate is Volcano's own."""
        self.status = _initial_status(view)
        self.node = spec.node_name
        """The name of the task's node; "" if it has none."""
        self.evicted = False
        """Whether other pods were evicted to free resources for this task."""
        self.last: TransactionContext | None = None
        """The task's last placement or eviction that was undone; None if there is none."""
        self.index = _index_in_name(view.name)
        """The number at the end of the pod's name, which orders tasks of equal priority."""

    def __repr__(self) -> str:
        return f"Task({self.view.key}, {self.status.value}, {self.node})"

    @property
    def key(self) -> str:
        return self.view.key

    @property
    def created(self) -> str:
        return self.view.pod.metadata.creation_timestamp or ""


def _task_priority(annotation: str | None, priority: int | None) -> int:
    """Return a task's priority: that of its annotation, or else the pod's `priority`, or else 1."""
    try:
        return int(annotation or "")
    except ValueError:
        return 1 if priority is None else priority


def _initial_status(view: PodView) -> TaskStatus:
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


def _index_in_name(name: str) -> int | None:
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
        self.role_minimums: Mapping[str, int] = spec.min_task_member
        """The minimum number of tasks for each role, such as "worker"."""
        self.role_minimum_sum = sum(spec.min_task_member.values())
        """The sum of the roles' minimums."""
        self.created = group.metadata.creation_timestamp or ""
        self.phase = group.status.phase
        self.min_resources = (
            None if spec.min_resources is None else Resources.of(spec.min_resources)
        )
        self.tasks: dict[str, Task] = {}
        """The job's tasks, by UID."""
        self.by_status: dict[TaskStatus, dict[str, Task]] = {status: {} for status in TaskStatus}
        """The job's tasks, by status and then by UID."""
        self.allocated = Resources()
        """The total requests of the tasks whose status is in `ALLOCATED_STATUSES`."""
        self.pending_best_effort = 0
        """The number of pending tasks that request no resources."""

    def __repr__(self) -> str:
        return f"Job({self.key})"

    def add(self, task: Task) -> None:
        task.job = self
        self.tasks[task.uid] = task
        self._count_task(task)

    def _count_task(self, task: Task) -> None:
        """Add the task to `by_status` and to the totals, according to its current status."""
        self.by_status[task.status][task.uid] = task
        if task.status in ALLOCATED_STATUSES:
            self.allocated.add(task.request)
        elif task.status is TaskStatus.PENDING and task.best_effort:
            self.pending_best_effort += 1

    def update(self, task: Task, status: TaskStatus) -> None:
        """Change the status of one of the job's tasks, and keep the totals in step."""
        del self.by_status[task.status][task.uid]
        if task.status in ALLOCATED_STATUSES:
            self.allocated.sub(task.request)
        elif task.status is TaskStatus.PENDING and task.best_effort:
            self.pending_best_effort -= 1
        task.status = status
        self._count_task(task)

    def count(self, statuses: Iterable[TaskStatus]) -> int:
        return sum(len(self.by_status[status]) for status in statuses)

    def pending_tasks(self) -> list[Task]:
        return list(self.by_status[TaskStatus.PENDING].values())

    def ungated_pending_tasks(self) -> list[Task]:
        """Return the pending tasks that have no scheduling gate."""
        return [task for task in self.pending_tasks() if not task.gated]

    @property
    def ready_count(self) -> int:
        """The number of tasks that are allocated, binding, bound, running or succeeded."""
        return self.count(READY_STATUSES)

    @property
    def ready(self) -> bool:
        """Whether enough tasks have a node for the job to start.

        Pending tasks without requests count too. The backfill action places them later.
        """
        return self.ready_count + self.pending_best_effort >= self.min_available

    @property
    def not_enqueued(self) -> bool:
        """Whether the job still waits for the enqueue action to admit it to its queue."""
        return self.phase in ("", "Pending")

    @property
    def elastic(self) -> Resources:
        """The resources that the job holds beyond its `minResources`."""
        return self.allocated.excess_over(self.min_resources or Resources())

    def minus_gated_requests(self, resources: Resources) -> Resources:
        """Return `resources` minus the resource requests of the job's gated pods.

        A pod is gated if it has a scheduling gate other than Volcano's own `queue-allocation-gate`.
        Upstream: DeductSchGatedResources.
        """
        remainder = resources.copy()
        for task in self.tasks.values():
            if task.gated and not task.only_queue_gate:
                remainder.cpu = max(remainder.cpu - task.request.cpu, 0.0)
                remainder.memory = max(remainder.memory - task.request.memory, 0.0)
                for name, value in task.request.scalars.items():
                    if name in remainder.scalars:
                        remainder.scalars[name] = max(remainder.scalars[name] - value, 0.0)
        return remainder

    def role_below_minimum(
        self, statuses: Iterable[TaskStatus], *, best_effort_too: bool = False
    ) -> str | None:
        """Return a task role, such as "worker", that has fewer tasks than its minimum, or None.

        Only tasks with one of `statuses` count. With `best_effort_too`, pending tasks without
        resource requests count as well. The minimums of the roles are ignored if their sum exceeds
        the PodGroup's `minMember`.
        """
        if not self.role_minimums or self.min_available < self.role_minimum_sum:
            return None
        counts = Counter(
            task.role for status in statuses for task in self.by_status[status].values()
        )
        if best_effort_too:
            counts.update(task.role for task in self.pending_tasks() if task.best_effort)
        for role, minimum in self.role_minimums.items():
            if counts[role] < minimum:
                return role
        return None
