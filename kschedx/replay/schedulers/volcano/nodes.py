"""The resource accounting of a node during one Volcano session (scheduling cycle).

It answers whether a task (a pod) fits a node. Volcano tells two kinds of free resources apart.
`idle` resources are free now, so a task can be bound at once. `future_idle` also includes what
terminating pods will free, which a task can reserve.

Upstream: pkg/scheduler/api/node_info.go (v1.15).
Differences: oversubscription is not modelled.
"""

from collections.abc import Iterable

from kschedx.model.cluster.views.node_view import NodeView
from kschedx.replay.schedulers.volcano.jobs import Task, TaskStatus
from kschedx.replay.schedulers.volcano.resources import TOLERANCE, Resources


class NodeInfo:
    """A node and its tasks during one Volcano session.

    The tasks include "pipelined" ones, which have reserved resources that are not free yet.
    """

    __slots__ = (
        "allocatable",
        "idle",
        "name",
        "pipelined",
        "releasing",
        "tasks",
        "used",
        "view",
    )

    def __init__(self, view: NodeView) -> None:
        self.view = view
        """The node and its pods as they were when the session opened."""
        self.name = view.name
        self.allocatable = Resources.of(view.node.status.allocatable)
        self.idle = self.allocatable.copy()
        self.used = Resources()
        """The requests of all tasks on the node, except for pipelined ones."""
        self.releasing = Resources()
        """The part of `used` that belongs to terminating or evicted pods."""
        self.pipelined = Resources()
        """The requests of the tasks that wait for `releasing` resources."""
        self.tasks: dict[str, Task] = {}
        """The node's tasks, by UID."""

    def __repr__(self) -> str:
        return f"Node({self.name})"

    @property
    def max_tasks(self) -> int:
        return int(self.allocatable.scalars.get("pods", 0))

    def add(self, task: Task) -> None:
        self.tasks[task.uid] = task
        self._update_totals(task, 1)

    def remove(self, task: Task) -> None:
        del self.tasks[task.uid]
        self._update_totals(task, -1)

    def _update_totals(self, task: Task, sign: int) -> None:
        """Update the totals for a task that arrives (`sign` is 1) or leaves (`sign` is -1)."""
        increase = Resources.add if sign > 0 else Resources.sub
        decrease = Resources.sub if sign > 0 else Resources.add
        if task.status is TaskStatus.PIPELINED:
            increase(self.pipelined, task.request)
            return
        if task.status is TaskStatus.RELEASING:
            increase(self.releasing, task.request)
        decrease(self.idle, task.request)
        increase(self.used, task.request)

    @property
    def future_idle(self) -> Resources:
        """The resources that will be free once terminating pods are gone.

        Resources that are reserved for waiting (pipelined) tasks do not count as free.
        """
        free = self.idle.plus(self.releasing)
        free.sub(self.pipelined)
        return free

    def fits_without(self, request: Resources, victims: Iterable[Task]) -> bool:
        """Return whether the request fits once the victims and the terminating pods are gone."""
        room = self.future_idle
        for victim in victims:
            room.add(victim.request)
        return request.fits_within(room)

    def lacking_resources(self, request: Resources) -> list[str]:
        """Return the names of the resources that the node lacks for this request.

        The request is compared with `future_idle`, so resources of terminating pods count as free.
        """
        # This runs for every task and node, so it avoids the copy that `future_idle` makes.
        idle = self.idle
        releasing = self.releasing
        pipelined = self.pipelined
        lacking = []
        if request.cpu >= idle.cpu + releasing.cpu - pipelined.cpu + TOLERANCE:
            lacking.append("cpu")
        if request.memory >= idle.memory + releasing.memory - pipelined.memory + TOLERANCE:
            lacking.append("memory")
        for name, value in request.scalars.items():
            free = idle.scalars.get(name, 0.0) + releasing.scalars.get(name, 0.0)
            if value >= free - pipelined.scalars.get(name, 0.0) + TOLERANCE:
                lacking.append(name)
        return lacking
