"""The resource accounting of a node during one session.

Upstream: pkg/scheduler/api/node_info.go (v1.15).
Differences: oversubscription is not modelled.
"""

from collections.abc import Iterable

from kschedx.model.cluster.node_view import NodeView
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
        self.releasing = Resources()
        self.pipelined = Resources()
        self.tasks: dict[str, Task] = {}

    def __repr__(self) -> str:
        return f"Node({self.name})"

    @property
    def max_tasks(self) -> int:
        return int(self.allocatable.scalars.get("pods", 0))

    def add(self, task: Task) -> None:
        self.tasks[task.uid] = task
        self._count(task, 1)

    def remove(self, task: Task) -> None:
        del self.tasks[task.uid]
        self._count(task, -1)

    def _count(self, task: Task, sign: int) -> None:
        gain = Resources.add if sign > 0 else Resources.sub
        lose = Resources.sub if sign > 0 else Resources.add
        if task.status is TaskStatus.PIPELINED:
            gain(self.pipelined, task.request)
            return
        if task.status is TaskStatus.RELEASING:
            gain(self.releasing, task.request)
        lose(self.idle, task.request)
        gain(self.used, task.request)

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
        return request.within(room)

    def lacks(self, request: Resources) -> list[str]:
        """Return the names of the resources that the node lacks for this request.

        The request is compared with `future_idle`, so resources of terminating pods count as free.
        """
        idle = self.idle
        leaving = self.releasing
        coming = self.pipelined
        found = []
        if request.cpu >= idle.cpu + leaving.cpu - coming.cpu + TOLERANCE:
            found.append("cpu")
        if request.memory >= idle.memory + leaving.memory - coming.memory + TOLERANCE:
            found.append("memory")
        for name, value in request.scalars.items():
            free = idle.scalars.get(name, 0.0) + leaving.scalars.get(name, 0.0)
            if value >= free - coming.scalars.get(name, 0.0) + TOLERANCE:
                found.append(name)
        return found
