"""A Volcano session: one scheduling cycle, which asks the plugins and combines their answers.

The actions, such as allocate, put their questions to the `Session`: which job (PodGroup) goes
first, whether a task (pod) fits a node, which pods may be evicted. Most methods here call the
plugin callback of the same name, which `VolcanoPlugin` documents. The configuration groups the
plugins in "tiers", and for some questions the first tier that has an answer decides. The session
also records what the actions have done, and why pods were refused.

Upstream: pkg/scheduler/framework/session_plugins.go (v1.15).
Differences: none for the plugins that are replayed.
"""

from collections.abc import Callable, Hashable, Mapping, Sequence
from functools import partial
from typing import Any, Final

from kschedx.base.words import OnProgress, no_progress
from kschedx.base.work import Units, charge_work
from kschedx.model.api.pod import Pod
from kschedx.model.api.volcano import Queue
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.replay.engine.causes.cause import Cause, FilterResult
from kschedx.replay.engine.traces import PluginResult
from kschedx.replay.schedulers.volcano.configuration import Tier, VolcanoConfiguration
from kschedx.replay.schedulers.volcano.heap import Heap
from kschedx.replay.schedulers.volcano.jobs import JobInfo, Task
from kschedx.replay.schedulers.volcano.nodes import NodeInfo
from kschedx.replay.schedulers.volcano.plugin import (
    SWITCHES,
    ScoreTerm,
    VolcanoPlugin,
    defines_callback,
)
from kschedx.replay.schedulers.volcano.plugins.admission import Overcommit, Sla
from kschedx.replay.schedulers.volcano.plugins.order import Conformance, Drf, Gang, Priority
from kschedx.replay.schedulers.volcano.plugins.predicates import Predicates
from kschedx.replay.schedulers.volcano.plugins.queues import Capacity, Proportion
from kschedx.replay.schedulers.volcano.plugins.scores import Binpack, NodeOrder
from kschedx.replay.schedulers.volcano.wording import FitErrors
from kschedx.replay.schedulers.volcano.world import SessionState

PLUGINS: Final[frozendict[str, type[VolcanoPlugin]]] = frozendict() | {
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
"""The plugins that kschedx models, by their name in Volcano's configuration."""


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
        self.enqueue_refusals: dict[str, Cause] = {}
        """The reason why a job was not enqueued, by job key."""
        self.queue_refusals: dict[str, Cause] = {}
        """Why a task's queue refused it resources, such as a used-up share, by task UID."""
        self.overused_queues: set[str] = set()
        """Names of the queues that the allocate action skipped because they were overused."""
        self.ties: dict[str, tuple[str, ...]] = {}
        """The nodes that tie for the best score, by task UID.

        The real scheduler picks one of them at random.
        """
        self.score_observers: dict[str, Callable[[Task, Sequence[NodeInfo], NodeInfo], None]] = {}
        """Functions to call with a task, the nodes that it fits and the chosen one, by pod key."""
        self.found_victims = False
        """Whether any task has found pods to evict.

        The real Volcano chooses such pods partly at random.
        """
        self.binds: dict[str, str] = {}
        """The name of the node that each pod is bound to in this session, by pod key."""
        self.evictions: list[tuple[Task, str, Task | None]] = []
        """The committed evictions, as (victim, reason, task that it was evicted for)."""
        self.tiers: list[list[VolcanoPlugin]] = []
        """The plugins of each tier. Those that kschedx does not model are left out."""
        self._callbacks_by_tier: dict[str, list[list[Any]]] = {name: [] for name in SWITCHES}
        """For each callback name, the plugins' enabled methods, with one list for each tier."""
        self._callbacks: dict[str, list[Any]] = {name: [] for name in SWITCHES}
        """For each callback name, the enabled methods of all tiers in one list."""
        for tier in configuration.tiers:
            self._add_tier(tier)

    def _add_tier(self, tier: Tier) -> None:
        """Create the plugins of one tier, and register their enabled callbacks."""
        plugins: list[VolcanoPlugin] = []
        self.tiers.append(plugins)
        callbacks: dict[str, list[Any]] = {name: [] for name in SWITCHES}
        for option in tier:
            if option.name not in PLUGINS:
                continue
            plugin = PLUGINS[option.name](option.arguments, self)
            plugins.append(plugin)
            for name, switch in SWITCHES.items():
                is_enabled = switch is None or option.enabled(switch)
                if is_enabled and defines_callback(plugin, name):
                    callbacks[name].append(getattr(plugin, name))
        for name, methods in callbacks.items():
            self._callbacks_by_tier[name].append(methods)
            self._callbacks[name] += methods

    @property
    def depends_on_chance(self) -> bool:
        """Whether random choices could make the real scheduler decide differently."""
        return self.found_victims or bool(self.ties)

    def plugin(self, name: str) -> VolcanoPlugin | None:
        """Return the plugin with this name, or None if it is not configured or not modelled."""
        for tier in self.tiers:
            for plugin in tier:
                if plugin.name == name:
                    return plugin
        return None

    def plugins_by_tier(self, callback: str) -> list[list[VolcanoPlugin]]:
        """Return the plugins of each tier that have this callback enabled."""
        # The callbacks are bound methods, so `__self__` is the plugin.
        return [[method.__self__ for method in tier] for tier in self._callbacks_by_tier[callback]]

    # Order. The methods that end in `_before` return whether `left` is processed before `right`.
    # If no plugin prefers either, the older one generally goes first.

    def _compare(self, callback: str, left: object, right: object) -> float:
        """Compare two items with the plugins' `callback`. The first result other than 0 decides.

        The result is negative if `left` comes first, and 0 if no plugin prefers either.
        """
        for compare in self._callbacks[callback]:
            order: float = compare(left, right)
            if order != 0:
                return order
        return 0

    def queue_before(self, left: Queue, right: Queue) -> bool:
        order = self._compare("queue_order", left, right)
        if order:
            return order < 0
        return _creation_order(left) < _creation_order(right)

    def job_before(self, left: JobInfo, right: JobInfo) -> bool:
        order = self._compare("job_order", left, right)
        if order:
            return order < 0
        return (left.created, left.key) < (right.created, right.key)

    def task_before(self, left: Task, right: Task) -> bool:
        order = self._compare("task_order", left, right)
        if order:
            return order < 0
        # The number at the end of a pod's name counts before its age: "job-worker-0" goes first.
        if left.index is not None and right.index is not None and left.index != right.index:
            return left.index < right.index
        return (left.created, left.uid) < (right.created, right.uid)

    def victims_in_order(self, evictor: Task, victims: Sequence[Task]) -> Heap[Task]:
        """Return the victims as a heap that pops them in the order in which to evict them.

        That is the reverse of the scheduling order, by queue, then by job, then by task. A pod
        that belongs to no job is evicted first.
        """

        def is_evicted_before(left: Task, right: Task) -> bool:
            left_job = left.job
            right_job = right.job
            if left_job is right_job:
                return not self.task_before(left, right)
            if left_job is None or right_job is None:
                return left_job is None
            if evictor.job is not None and left_job.queue != right_job.queue:
                left_queue = self.queues[left_job.queue]
                right_queue = self.queues[right_job.queue]
                return not self.queue_before(left_queue, right_queue)
            order = self._compare("job_order", left_job, right_job)
            if order:
                return order > 0
            return not self.task_before(left, right)

        return Heap(is_evicted_before, victims)

    # Jobs

    def job_valid(self, job: JobInfo) -> Cause | None:
        """Return why the job is invalid, such as too few pods, or None if it is valid."""
        answers = (callback(job) for callback in self._callbacks["job_valid"])
        return next((cause for cause in answers if cause is not None), None)

    def skips_job(self, job: JobInfo) -> bool:
        """Return whether actions skip the job because it is invalid or has not been enqueued."""
        return job.not_enqueued or self.job_valid(job) is not None

    def job_enqueueable(self, job: JobInfo) -> Cause | None:
        """Return why the job is not admitted to its queue, or None if it is admitted.

        The first tier in which a plugin votes decides. Within a tier, a rejection wins.
        """
        for tier in self._callbacks_by_tier["job_enqueueable"]:
            admitted = False
            for callback in tier:
                answer: Cause | bool = callback(job)
                if isinstance(answer, Cause):
                    return answer
                admitted = admitted or answer
            if admitted:
                return None
        return None

    def job_enqueued(self, job: JobInfo) -> None:
        """Notify the plugins that the job was admitted to its queue."""
        for callback in self._callbacks["job_enqueued"]:
            callback(job)

    def job_ready(self, job: JobInfo) -> bool:
        """Return whether all plugins agree that enough tasks have a node for the job to start."""
        return all(callback(job) for callback in self._callbacks["job_ready"])

    def job_pipelined(self, job: JobInfo) -> bool:
        """Return whether the job could start once the resources reserved for it are free.

        The first tier in which a plugin votes decides. Within a tier, a vote against wins.
        """
        for tier in self._callbacks_by_tier["job_pipelined"]:
            answers = [callback(job) for callback in tier]  # None is an abstention
            if False in answers:
                return False
            if True in answers:
                return True
        return True

    def job_starving(self, job: JobInfo) -> bool:
        """Return whether the job may evict other pods.

        The first tier that has this callback decides, and all of its plugins must agree.
        """
        for tier in self._callbacks_by_tier["job_starving"]:
            if tier:
                return all(callback(job) for callback in tier)
        return False

    # Queues

    def overused(self, queue: Queue) -> bool:
        """Return whether any plugin finds that the queue already has its whole share."""
        return any(callback(queue) for callback in self._callbacks["overused"])

    def why_not_allocatable(self, queue: Queue, task: Task) -> Cause | None:
        """Return why the queue may not give resources to the task, or None if it may."""
        answers = (callback(queue, task) for callback in self._callbacks["allocatable"])
        return next((cause for cause in answers if cause is not None), None)

    def why_cannot_reclaim(self, queue: Queue, task: Task) -> Cause | None:
        """Return why the queue may not evict other queues' pods for the task, or None if it may."""
        answers = (callback(queue, task) for callback in self._callbacks["preemptive"])
        return next((cause for cause in answers if cause is not None), None)

    # Victims

    def victims(self, callback: str, evictor: Task, candidates: Sequence[Task]) -> list[Task]:
        """Return the candidates that the plugins allow to be evicted for the task `evictor`.

        `callback` is "preemptable" or "reclaimable". Within a tier, all plugins have to agree on a
        victim. The result comes from the first tier that allows any eviction.
        """
        for tier in self._callbacks_by_tier[callback]:
            victims: list[Task] = []
            for choose_victims in tier:
                allowed: list[Task] | None = choose_victims(evictor, candidates)
                if allowed is None:  # the plugin abstains
                    continue
                if not allowed:  # the plugin protects all candidates, so the next tier is asked
                    victims = []
                    break
                if victims:
                    allowed_uids = {task.uid for task in allowed}
                    victims = [task for task in victims if task.uid in allowed_uids]
                else:
                    # As upstream, this also starts anew if earlier plugins had no victim in common.
                    victims = allowed
            if victims:
                self.found_victims = True
                return victims
        return []

    # Nodes

    def pre_predicate_rejection(self, task: Task) -> PluginResult | None:
        """Prepare the task's filters. Return a verdict if that rules out all nodes, else None."""
        answers = (callback(task) for callback in self._callbacks["pre_predicate"])
        return next((verdict for verdict in answers if verdict is not None), None)

    def predicate_rejections(self, task: Task, node: NodeInfo) -> tuple[PluginResult, ...]:
        """Return the verdicts of the first plugin that rejects the node; empty if none does."""
        charge_work(Units.NODE_FILTERED)
        for callback in self._callbacks["predicate"]:
            verdicts: tuple[PluginResult, ...] = callback(task, node)
            if verdicts:
                return verdicts
        return ()

    def node_score(self, task: Task, node: NodeInfo) -> float:
        """Return the part of a node's score that does not depend on other nodes."""
        return sum((callback(task, node) for callback in self._callbacks["node_order"]), 0.0)

    def uniform_score(self, task: Task) -> float | None:
        """Return the task's `batch_node_order` score if all nodes get the same; otherwise None.

        A node's total score is this plus its `node_score`.
        """
        # The callbacks are bound methods, so `__self__` is the plugin.
        scores = [
            callback.__self__.uniform_score(task)
            for callback in self._callbacks["batch_node_order"]
        ]
        return None if None in scores else sum(scores, 0.0)

    def scores(self, task: Task, nodes: Sequence[NodeInfo]) -> dict[str, float]:
        """Return the task's total score on each of the nodes, by node name. Raises CycleError."""
        charge_work(Units.NODE_OR_POD_PASSED * len(nodes))
        score_node = partial(self.node_score, task)
        shape = self.shape("node_order", task)
        if shape is None:
            node_scores: Mapping[str, float] = {node.name: score_node(node) for node in nodes}
        else:
            node_scores = self.cache.results_by_node(("node_order", shape), score_node)
        scores = {node.name: node_scores[node.name] for node in nodes}
        for callback in self._callbacks["batch_node_order"]:
            batch_scores = callback(task, nodes)
            if batch_scores:
                scores = {name: score + batch_scores[name] for name, score in scores.items()}
        return scores

    def score_terms(self, task: Task, nodes: Sequence[NodeInfo]) -> list[ScoreTerm]:
        """Return the parts that add up to `scores`, in the order of the plugins."""
        callbacks = self._callbacks["score_terms"]
        return [term for callback in callbacks for term in callback(task, nodes)]

    def shape(self, callback: str, task: Task) -> Hashable | None:
        """Return a key for caching a task's results on each node.

        `callback` is "predicate" or "node_order". Tasks with equal keys get the same results from
        it. Returns None if the results depend on more than the node and its pods.
        """
        shapes = [method.__self__.shape(task) for method in self._callbacks[callback]]
        return None if None in shapes else (task.request.key, *shapes)

    def resolvable_nodes(self, task: Task) -> list[NodeInfo]:
        """Return the nodes on which evicting pods might make room for the task.

        A node is left out only if it has already rejected the task for a reason that eviction
        cannot fix, such as a taint.
        """
        job_errors = self.fit_errors.get(task.job.key, {}) if task.job is not None else {}
        task_errors = job_errors.get(task.uid)
        if task_errors is None:
            return list(self.nodes.values())
        unresolvable: set[str] = set()
        for name, trace in task_errors.traces.items():
            if any(verdict.outcome is FilterResult.UNRESOLVABLE for verdict in trace.verdicts):
                unresolvable.add(name)
        return [node for name, node in self.nodes.items() if name not in unresolvable]

    # Events

    def notify_allocated(self, task: Task) -> bool:
        """Notify the plugins that a task was placed. Returns False if any of them fails."""
        # This is a list, so that every plugin is notified even after one has failed.
        answers = [callback(task) for callback in self._callbacks["allocated"]]
        return all(answers)

    def notify_deallocated(self, task: Task) -> None:
        for callback in self._callbacks["deallocated"]:
            callback(task)


def _creation_order(queue: Queue) -> tuple[str, str]:
    """Return the sort key that puts older queues first."""
    return queue.metadata.creation_timestamp or "", queue.metadata.uid or queue.name
