"""Statements, which are Volcano's transactions of placements and evictions.

Each step changes the scheduling session immediately. All steps can be undone together.

Upstream: pkg/scheduler/framework/statement.go (v1.15).
Differences: binding and evicting never fail.
"""

from __future__ import annotations

from kschedx.replay.schedulers.volcano.jobs import JobInfo, Task, TaskStatus, TransactionContext
from kschedx.replay.schedulers.volcano.nodes import NodeInfo
from kschedx.replay.schedulers.volcano.session import Session


def set_status(session: Session, task: Task, status: TaskStatus, node: str | None = None) -> None:
    """Set a task's status and, if `node` is given, its node.

    If `node` is "", the task is removed from its current node.
    """
    old = session.nodes.get(task.node)
    if old is not None:
        old.remove(task)
        session.cache.invalidate(old)
    if task.job is not None:
        task.job.update(task, status)
    else:
        task.status = status
    if node is not None:
        task.node = node
    new = session.nodes.get(task.node)
    if new is not None:
        new.add(task)
        session.cache.invalidate(new)


def release(session: Session, task: Task) -> None:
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
        self._steps: list[tuple[TaskStatus, Task, str, Task | None]] = []
        """Each step as (new status, task, reason of an eviction, task that it is for)."""

    def evict(self, task: Task, reason: str, for_task: Task | None = None) -> None:
        set_status(self.session, task, TaskStatus.RELEASING)
        self.session.notify_deallocated(task)
        self._steps.append((TaskStatus.RELEASING, task, reason, for_task))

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
            self._steps.append((status, task, "", None))
            return True
        release(self.session, task)
        return False

    def merge(self, other: Statement) -> None:
        self._steps += other._steps
        other._steps = []

    def commit(self) -> None:
        for step, task, reason, for_task in self._steps:
            task.last = None
            if step is TaskStatus.RELEASING:
                self.session.evictions.append((task, reason, for_task))
            elif step is TaskStatus.ALLOCATED:
                bind(self.session, task)
        self._steps = []

    def commit_if_pipelined(self, job: JobInfo) -> None:
        """Keep the evictions only if they make room for enough of the job's tasks."""
        if self.session.job_pipelined(job):
            self.commit()
        else:
            self.discard()

    def discard(self) -> None:
        for step, task, _, _ in reversed(self._steps):
            task.last = TransactionContext(task.status, task.node, task.evicted)
            if step is TaskStatus.RELEASING:
                set_status(self.session, task, TaskStatus.RUNNING)
                self.session.notify_allocated(task)
            else:
                release(self.session, task)
        self._steps = []
