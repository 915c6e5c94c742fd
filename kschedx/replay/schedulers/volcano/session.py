"""A scheduling session, which calls the configured plugins and combines their results.

Upstream: pkg/scheduler/framework/session_plugins.go (v1.15).
Differences: none for the plugins that are replayed.
"""

from __future__ import annotations

from collections.abc import Hashable, Mapping, Sequence
from functools import partial
from typing import Any, Final

from kschedx.base.words import OnProgress, no_progress
from kschedx.base.work import Units, charge_work
from kschedx.model.api.pod import Pod
from kschedx.model.api.volcano import Queue
from kschedx.model.cluster.views import ClusterView
from kschedx.replay.engine.causes.cause import Cause, FilterResult
from kschedx.replay.engine.traces import PluginResult
from kschedx.replay.schedulers.volcano.configuration import VolcanoConfiguration
from kschedx.replay.schedulers.volcano.heap import Heap
from kschedx.replay.schedulers.volcano.jobs import JobInfo, Task
from kschedx.replay.schedulers.volcano.nodes import NodeInfo
from kschedx.replay.schedulers.volcano.plugin import SWITCHES, VolcanoPlugin, registers
from kschedx.replay.schedulers.volcano.plugins.admission import Overcommit, Sla
from kschedx.replay.schedulers.volcano.plugins.order import Conformance, Drf, Gang, Priority
from kschedx.replay.schedulers.volcano.plugins.predicates import Predicates
from kschedx.replay.schedulers.volcano.plugins.queues import Capacity, Proportion
from kschedx.replay.schedulers.volcano.plugins.scores import Binpack, NodeOrder
from kschedx.replay.schedulers.volcano.wording import FitErrors
from kschedx.replay.schedulers.volcano.world import SessionState

PLUGINS: Final[dict[str, type[VolcanoPlugin]]] = {
    plugin.name: plugin
    for plugin in (
        Priority,
        Gang,
        Conformance,
        Overcommit,
        Drf,
        Predicates,
        Proportion,
        NodeOrder,
        Binpack,
        Capacity,
        Sla,
    )
}


class Session(SessionState):
    """One Volcano scheduling cycle, with its jobs, nodes, queues and plugins."""

    def __init__(
        self,
        cluster: ClusterView,
        configuration: VolcanoConfiguration,
        on_progress: OnProgress = no_progress,
    ) -> None:
        super().__init__(cluster)
        charge_work(Units.POD_IN_SESSION * len(cluster.snapshot.all(Pod)))
        self.configuration = configuration
        self.on_progress = on_progress
        self.fit_errors: dict[str, dict[str, FitErrors]] = {}
        """The reasons why a task fits no node, by job key and then by task UID."""
        self.refused: dict[str, Cause] = {}
        """The reason why a job was not enqueued, by job key."""
        self.held_back: dict[str, Cause] = {}
        """Why a task's queue refused it resources, such as a used-up share, by task UID."""
        self.overused_queues: set[str] = set()
        """Names of the queues that the allocate action skipped because they were overused."""
        self.ties: dict[str, tuple[str, ...]] = {}
        """The nodes that tie for the best score, by task UID.

        The real scheduler picks one of them at random.
        """
        self.found_victims = False
        """Whether any task has found pods to evict.

        The real Volcano chooses such pods partly at random.
        """
        self.binds: dict[str, str] = {}
        self.evictions: list[tuple[Task, str, Task | None]] = []
        """The committed evictions, as (victim, reason, task that it was evicted for)."""
        self.tiers: list[list[VolcanoPlugin]] = []
        callbacks: dict[str, list[list[Any]]] = {name: [] for name in SWITCHES}
        for tier in configuration.tiers:
            self.tiers.append([])
            for tiers in callbacks.values():
                tiers.append([])
            for option in tier:
                if option.name not in PLUGINS:
                    continue
                plugin = PLUGINS[option.name](option.arguments, self)
                self.tiers[-1].append(plugin)
                for name, switch in SWITCHES.items():
                    on = switch is None or option.enabled(switch)
                    if on and registers(plugin, name):
                        callbacks[name][-1].append(getattr(plugin, name))
        self._tiers = callbacks
        self._all = {
            name: [plugin_option for t in tiers for plugin_option in t]
            for name, tiers in callbacks.items()
        }

    @property
    def by_chance(self) -> bool:
        """Whether random choices could make the real scheduler decide differently."""
        return self.found_victims or bool(self.ties)

    def plugin(self, name: str) -> VolcanoPlugin | None:
        return next((plugin for tier in self.tiers for plugin in tier if plugin.name == name), None)

    # Order

    def _first(self, callback: str, left: object, right: object) -> float:
        for compare in self._all[callback]:
            order: float = compare(left, right)
            if order != 0:
                return order
        return 0

    def queue_before(self, left: Queue, right: Queue) -> bool:
        order = self._first("queue_order", left, right)
        if order:
            return order < 0
        return _age(left) < _age(right)

    def job_before(self, left: JobInfo, right: JobInfo) -> bool:
        order = self._first("job_order", left, right)
        return order < 0 if order else (left.created, left.key) < (right.created, right.key)

    def task_before(self, left: Task, right: Task) -> bool:
        order = self._first("task_order", left, right)
        if order:
            return order < 0
        if left.index is not None and right.index is not None and left.index != right.index:
            return left.index < right.index
        return (left.created, left.uid) < (right.created, right.uid)

    def victims_in_order(self, evictor: Task, victims: Sequence[Task]) -> Heap[Task]:
        def before(left: Task, right: Task) -> bool:
            one = left.job
            other = right.job
            if one is other or (one is None and other is None):
                return not self.task_before(left, right)
            if one is None or other is None:
                return one is None
            if evictor.job is not None and one.queue != other.queue:
                return not self.queue_before(self.queues[one.queue], self.queues[other.queue])
            order = self._first("job_order", one, other)
            return order > 0 if order else not self.task_before(left, right)

        return Heap(before, victims)

    # Jobs

    def job_valid(self, job: JobInfo) -> Cause | None:
        return next((c for ask in self._all["job_valid"] if (c := ask(job)) is not None), None)

    def skips(self, job: JobInfo) -> bool:
        """Return whether actions skip the job because it is invalid or has not been enqueued."""
        return job.not_enqueued or self.job_valid(job) is not None

    def job_enqueueable(self, job: JobInfo) -> Cause | None:
        for tier in self._tiers["job_enqueueable"]:
            admitted = False
            for ask in tier:
                answer: Cause | bool = ask(job)
                if isinstance(answer, Cause):
                    return answer
                admitted = admitted or answer
            if admitted:
                return None
        return None

    def job_enqueued(self, job: JobInfo) -> None:
        for tell in self._all["job_enqueued"]:
            tell(job)

    def job_ready(self, job: JobInfo) -> bool:
        return all(ask(job) for ask in self._all["job_ready"])

    def job_pipelined(self, job: JobInfo) -> bool:
        for tier in self._tiers["job_pipelined"]:
            answers = [ask(job) for ask in tier]
            if False in answers:
                return False
            if True in answers:
                return True
        return True

    def job_starving(self, job: JobInfo) -> bool:
        for tier in self._tiers["job_starving"]:
            if tier:
                return all(ask(job) for ask in tier)
        return False

    # Queues

    def overused(self, queue: Queue) -> bool:
        return any(ask(queue) for ask in self._all["overused"])

    def allocatable(self, queue: Queue, task: Task) -> Cause | None:
        answers = (ask(queue, task) for ask in self._all["allocatable"])
        return next((cause for cause in answers if cause is not None), None)

    def preemptive(self, queue: Queue, task: Task) -> Cause | None:
        answers = (ask(queue, task) for ask in self._all["preemptive"])
        return next((cause for cause in answers if cause is not None), None)

    # Victims

    def victims(self, callback: str, evictor: Task, candidates: Sequence[Task]) -> list[Task]:
        """Return the candidates that the plugins allow to be evicted for the task `evictor`.

        `callback` is "preemptable" or "reclaimable". Volcano's configuration groups the plugins
        into tiers. The result comes from the first tier that allows any eviction.
        """
        for tier in self._tiers[callback]:
            found: list[Task] = []
            for ask in tier:
                answer: list[Task] | None = ask(evictor, candidates)
                if answer is None:
                    continue
                if not answer:
                    found = []
                    break
                # After an empty intersection the next plugin starts anew, as upstream does.
                uids = {task.uid for task in answer}
                found = [task for task in found if task.uid in uids] if found else answer
            if found:
                self.found_victims = True
                return found
        return []

    # Nodes

    def pre_predicate(self, task: Task) -> PluginResult | None:
        answers = (ask(task) for ask in self._all["pre_predicate"])
        return next((verdict for verdict in answers if verdict is not None), None)

    def predicate(self, task: Task, node: NodeInfo) -> tuple[PluginResult, ...]:
        charge_work(Units.NODE_FILTERED)
        for ask in self._all["predicate"]:
            verdicts: tuple[PluginResult, ...] = ask(task, node)
            if verdicts:
                return verdicts
        return ()

    def node_score(self, task: Task, node: NodeInfo) -> float:
        """Return the part of a node's score that does not depend on other nodes."""
        return sum((ask(task, node) for ask in self._all["node_order"]), 0.0)

    def uniform_score(self, task: Task) -> float | None:
        """Return the rest of the score if it is the same for all nodes; otherwise None."""
        scores = [ask.__self__.uniform_score(task) for ask in self._all["batch_node_order"]]
        return None if None in scores else sum(scores, 0.0)

    def scores(self, task: Task, nodes: Sequence[NodeInfo]) -> dict[str, float]:
        charge_work(Units.NODE_OR_POD_PASSED * len(nodes))
        alone = partial(self.node_score, task)
        shape = self.shape("node_order", task)
        if shape is None:
            node_scores: Mapping[str, float] = {node.name: alone(node) for node in nodes}
        else:
            node_scores = self.cache.of_each_node(("node_order", shape), alone)
        scores = {node.name: node_scores[node.name] for node in nodes}
        for ask in self._all["batch_node_order"]:
            compared = ask(task, nodes)
            if compared:
                scores = {name: score + compared[name] for name, score in scores.items()}
        return scores

    def shape(self, callback: str, task: Task) -> Hashable | None:
        """Return a key for caching a task's results on each node.

        `callback` is "predicate" or "node_order". Tasks with equal keys get the same results from
        it. Returns None if the results depend on more than the node and its pods.
        """
        shapes = [ask.__self__.shape(task) for ask in self._all[callback]]
        return None if None in shapes else (task.request.key, *shapes)

    def resolvable_nodes(self, task: Task) -> list[NodeInfo]:
        """Return the nodes on which evicting pods might make room for the task.

        A node is left out only if it has already rejected the task for a reason that eviction
        cannot fix, such as a taint.
        """
        errors = self.fit_errors.get(task.job.key, {}) if task.job is not None else {}
        known = errors.get(task.uid)
        if known is None:
            return list(self.nodes.values())
        unresolvable = {
            name
            for name, trace in known.traces.items()
            if any(verdict.outcome is FilterResult.UNRESOLVABLE for verdict in trace.verdicts)
        }
        return [node for name, node in self.nodes.items() if name not in unresolvable]

    # Events

    def notify_allocated(self, task: Task) -> bool:
        """Notify the plugins that a task was placed. Returns False if any of them fails."""
        answers = [tell(task) for tell in self._all["allocated"]]
        return all(answers)

    def notify_deallocated(self, task: Task) -> None:
        for tell in self._all["deallocated"]:
            tell(task)


def _age(queue: Queue) -> tuple[str, str]:
    return queue.metadata.creation_timestamp or "", queue.metadata.uid or queue.name
