"""The base class of Volcano plugins, with the callbacks that they can register.

Volcano's actions, such as allocate, leave every decision to plugins: which job (PodGroup) goes
first, whether a task (pod) fits a node, which pods may be evicted. A plugin overrides only the
callbacks that it has an opinion on, and the others are never called. `Session` combines the
answers. A "cause" is a typed reason for a refusal, and a "verdict" is a plugin's name with its
causes.

Upstream: pkg/scheduler/framework/interface.go, session_plugins.go, api/types.go (v1.15).
Differences: a plugin registers a callback by defining the method of that name. A rejection is
reported as a cause object.
"""

from collections.abc import Hashable, Iterator, Mapping, Sequence
from typing import ClassVar, Final

from kschedx.base.record import Record
from kschedx.model.api.volcano import Queue
from kschedx.replay.engine.causes.cause import Cause
from kschedx.replay.engine.traces import PluginResult
from kschedx.replay.schedulers.volcano.configuration import Arguments, Switch
from kschedx.replay.schedulers.volcano.jobs import JobInfo, Task
from kschedx.replay.schedulers.volcano.nodes import NodeInfo
from kschedx.replay.schedulers.volcano.world import SessionState


class ScoreTerm(Record):
    """One part of the nodes' scores for a task."""

    name: str
    """The name of the argument that sets the weight, without ".weight", such as "binpack"."""
    weight: int
    raw: Mapping[str, float]
    """The score before normalisation, by node name."""
    normalized: Mapping[str, float]
    """The score from 0 to 100, by node name."""


class VolcanoPlugin:
    """A Volcano plugin. Each session creates its own instances."""

    name: ClassVar[str]

    def __init__(self, arguments: Arguments, world: SessionState) -> None:
        """Compute what the callbacks need. `world` is the session. Upstream: OnSessionOpen."""
        self.arguments = arguments
        self.world = world

    # Order. These return a negative number if `left` comes first, a positive number if `right`
    # comes first, and 0 to leave the decision to the next plugin.

    def task_order(self, left: Task, right: Task) -> float:
        raise NotImplementedError

    def job_order(self, left: JobInfo, right: JobInfo) -> float:
        raise NotImplementedError

    def queue_order(self, left: Queue, right: Queue) -> float:
        raise NotImplementedError

    # Jobs

    def job_valid(self, job: JobInfo) -> Cause | None:
        """Return why the job is invalid and cannot run, or None if it is valid."""
        raise NotImplementedError

    def job_enqueueable(self, job: JobInfo) -> Cause | bool:
        """Return a cause to reject the job, True to admit it, or False to abstain."""
        raise NotImplementedError

    def job_enqueued(self, job: JobInfo) -> None:
        """Update the plugin's state after a job was admitted to its queue."""
        raise NotImplementedError

    def job_ready(self, job: JobInfo) -> bool:
        """Return whether enough of the job's tasks have a node for it to start."""
        raise NotImplementedError

    def job_pipelined(self, job: JobInfo) -> bool | None:
        """Return whether the job has enough tasks that are placed or have a node reserved.

        Returns None if the plugin has no opinion.
        """
        raise NotImplementedError

    def job_starving(self, job: JobInfo) -> bool:
        """Return whether the job needs more resources and may evict other pods to get them."""
        raise NotImplementedError

    # Queues

    def overused(self, queue: Queue) -> bool:
        """Return whether the queue already has its whole deserved share."""
        raise NotImplementedError

    def allocatable(self, queue: Queue, task: Task) -> Cause | None:
        """Return why the queue may not give the task resources now, or None if it may.

        For example, the queue may have used up its share of the cluster.
        """
        raise NotImplementedError

    def preemptive(self, queue: Queue, task: Task) -> Cause | None:
        """Return why the queue may not evict other queues' pods for the task, or None if it may."""
        raise NotImplementedError

    # Victims. These return the candidates that may be evicted, or None to abstain. `preemptable` is
    # for evictions within a queue, and `reclaimable` is for evictions from other queues.

    def preemptable(self, preemptor: Task, candidates: Sequence[Task]) -> list[Task] | None:
        raise NotImplementedError

    def reclaimable(self, reclaimer: Task, candidates: Sequence[Task]) -> list[Task] | None:
        raise NotImplementedError

    # Nodes

    def pre_predicate(self, task: Task) -> PluginResult | None:
        """Do the work that is needed once per task, before `predicate` checks each node.

        Returns a verdict if the task is rejected on every node, otherwise None.
        """
        raise NotImplementedError

    def predicate(self, task: Task, node: NodeInfo) -> tuple[PluginResult, ...]:
        """Return the verdicts that reject the task on the node, not counting resources."""
        raise NotImplementedError

    def node_order(self, task: Task, node: NodeInfo) -> float:
        """Return the node's score for the task, independent of the other nodes."""
        raise NotImplementedError

    def shape(self, task: Task) -> Hashable | None:
        """Return a key for caching the results of `predicate` and `node_order` for a task.

        Two tasks with the same key and the same requests get the same results on a node, as long as
        its pods do not change. Returns None if the results depend on more than the node and its
        pods.
        """
        return None

    def uniform_score(self, task: Task) -> float | None:
        """Return the score that `batch_node_order` gives every node; None if they may differ."""
        return None

    def batch_node_order(self, task: Task, nodes: Sequence[NodeInfo]) -> Mapping[str, float]:
        """Return a score for each node, computed for all nodes together.

        Unlike in `node_order`, a score may depend on the other nodes. Raises CycleError on failure.
        """
        raise NotImplementedError

    def score_terms(self, task: Task, nodes: Sequence[NodeInfo]) -> Iterator[ScoreTerm]:
        """Yield the parts that add up to the scores of `node_order` and `batch_node_order`.

        Volcano has no such callback. It lets a report say what a node's score is made of.
        """
        raise NotImplementedError

    # Events

    def allocated(self, task: Task) -> bool:
        """Update the plugin's state after a task was placed on a node.

        Returns False if the plugin fails, in which case the placement must be undone.
        """
        raise NotImplementedError

    def deallocated(self, task: Task) -> None:
        """Update the plugin's state after a task was removed from its node."""
        raise NotImplementedError


SWITCHES: Final[Mapping[str, Switch | None]] = frozendict() | {
    "task_order": Switch.TASK_ORDER,
    "job_order": Switch.JOB_ORDER,
    "queue_order": Switch.QUEUE_ORDER,
    "job_valid": None,
    "job_enqueueable": Switch.JOB_ENQUEUED,
    "job_enqueued": Switch.JOB_ENQUEUED,
    "job_ready": Switch.JOB_READY,
    "job_pipelined": Switch.JOB_PIPELINED,
    "job_starving": Switch.JOB_STARVING,
    "overused": Switch.OVERUSED,
    "allocatable": Switch.ALLOCATABLE,
    "preemptive": Switch.PREEMPTIVE,
    "preemptable": Switch.PREEMPTABLE,
    "reclaimable": Switch.RECLAIMABLE,
    "pre_predicate": Switch.PREDICATE,
    "predicate": Switch.PREDICATE,
    "node_order": Switch.NODE_ORDER,
    "batch_node_order": Switch.NODE_ORDER,
    "score_terms": Switch.NODE_ORDER,
    "allocated": None,
    "deallocated": None,
}
"""The switch in a plugin's configuration that enables each callback; None if it is always on."""


def defines_callback(plugin: VolcanoPlugin, callback: str) -> bool:
    """Return whether the plugin defines this callback."""
    return getattr(type(plugin), callback) is not getattr(VolcanoPlugin, callback)
