"""Statements, which are Volcano's transactions of placements and evictions.

The pods ("tasks") of a PodGroup must start together or not at all. An action therefore places them
one by one in a `Statement`. Each step changes the scheduling session immediately, so that the next
pod sees the room that is left. At the end, the action commits all steps, or discards them all.

Upstream: pkg/scheduler/framework/statement.go (v1.15).
Differences: binding and evicting never fail.
"""

from typing import NamedTuple

from kschedx.replay.schedulers.volcano.jobs import JobInfo, Task, TaskStatus, TransactionContext
from kschedx.replay.schedulers.volcano.nodes import NodeInfo
from kschedx.replay.schedulers.volcano.session import Session


class _Step(NamedTuple):
    """One placement or eviction in a Statement."""

    status: TaskStatus
    """The task's new status: ALLOCATED or PIPELINED for a placement, RELEASING for an eviction."""
    task: Task
    reason: str = ""
    """For an eviction, the name of the action that evicts."""
    for_task: Task | None = None
    """For an eviction, the task that it makes room for."""


def set_status(session: Session, task: Task, status: TaskStatus, node: str | None = None) -> None:
    """Set a task's status and, if `node` is given, its node.

    If `node` is "", the task is removed from its current node.
    """
    # A node's totals depend on the status of its tasks. So the task is taken off its node and put
    # back even if only its status changes.
    old_node = session.nodes.get(task.node)
    if old_node is not None:
        old_node.remove(task)
        session.cache.invalidate(old_node)
    if task.job is not None:
        task.job.update(task, status)
    else:
        task.status = status
    if node is not None:
        task.node = node
    new_node = session.nodes.get(task.node)
    if new_node is not None:
        new_node.add(task)
        session.cache.invalidate(new_node)


def unassign(session: Session, task: Task) -> None:
    """Remove the task from its node and make it pending again."""
    session.notify_deallocated(task)
    set_status(session, task, TaskStatus.PENDING, "")
    task.evicted = False


def bind(session: Session, task: Task) -> None:
    """Bind the task to the node that it is allocated on."""
    session.binds[task.key] = task.node
    set_status(session, task, TaskStatus.BINDING)


class Statement:
    """A transaction of evictions and placements, which is either committed or discarded."""

    def __init__(self, session: Session) -> None:
        self.session = session
        self._steps: list[_Step] = []

    @property
    def victims(self) -> list[Task]:
        """The tasks that the steps so far evict."""
        return [step.task for step in self._steps if step.status is TaskStatus.RELEASING]

    def evict(self, task: Task, reason: str, for_task: Task | None = None) -> None:
        """Evict `task` to make room for `for_task`. `reason` is the name of the evicting action."""
        set_status(self.session, task, TaskStatus.RELEASING)
        self.session.notify_deallocated(task)
        self._steps.append(_Step(TaskStatus.RELEASING, task, reason, for_task))

    def pipeline(self, task: Task, node: NodeInfo, *, evicted: bool) -> bool:
        """Reserve resources on the node for the task, to be used once terminating pods are gone.

        `evicted` tells whether those pods were evicted for this task. Returns False if a plugin
        fails.
        """
        return self._place(task, node, TaskStatus.PIPELINED, evicted=evicted)

    def allocate(self, task: Task, node: NodeInfo) -> bool:
        """Allocate idle resources of the node to the task. Returns False if a plugin fails."""
        return self._place(task, node, TaskStatus.ALLOCATED, evicted=False)

    def _place(self, task: Task, node: NodeInfo, status: TaskStatus, *, evicted: bool) -> bool:
        set_status(self.session, task, status, node.name)
        task.evicted = evicted
        if self.session.notify_allocated(task):
            self._steps.append(_Step(status, task))
            return True
        unassign(self.session, task)
        return False

    def merge(self, other: Statement) -> None:
        """Take over the steps of `other`, so that they are committed or discarded with these."""
        self._steps += other._steps
        other._steps = []

    def commit(self) -> None:
        """Make the steps final: record the evictions, and bind the allocated tasks.

        A pipelined task is not bound. It keeps its reservation until the session ends.
        """
        for step in self._steps:
            step.task.last = None
            if step.status is TaskStatus.RELEASING:
                self.session.evictions.append((step.task, step.reason, step.for_task))
            elif step.status is TaskStatus.ALLOCATED:
                bind(self.session, step.task)
        self._steps = []

    def commit_if_pipelined(self, job: JobInfo) -> None:
        """Keep the evictions only if they make room for enough of the job's tasks."""
        if self.session.job_pipelined(job):
            self.commit()
        else:
            self.discard()

    def discard(self) -> None:
        """Undo all steps, the latest first."""
        for step in reversed(self._steps):
            task = step.task
            # The pod's message can then say where the task would have been placed.
            task.last = TransactionContext(task.status, task.node, task.evicted)
            if step.status is TaskStatus.RELEASING:
                # As upstream, the victim becomes Running even if it was only Bound before.
                set_status(self.session, task, TaskStatus.RUNNING)
                self.session.notify_allocated(task)
            else:
                unassign(self.session, task)
        self._steps = []
