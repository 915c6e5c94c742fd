"""Explain which pods Volcano could evict for a waiting PodGroup, and what forbids the rest.

It answers "why does my high-priority job not preempt anything?". Two actions evict: `preempt` takes
pods of the same queue, and `reclaim` pods of other queues. Each is run for this one job, pod by
pod, up to the first pod that gets no room. The rules are then asked in that state, because the
earlier pods have changed it: they have used up a share, or a gang's last spare pod. In Volcano's
terms, a PodGroup is a "job" and a pod is a "task".
"""

from collections.abc import Iterator, Mapping, Sequence
from itertools import islice
from typing import Final

from kschedx.base.record import replace
from kschedx.model.cluster.workloads.ownership import is_one_per_node
from kschedx.replay.engine.batch import BatchVictim, DecidingTier, VictimSearch
from kschedx.replay.engine.causes.cause import Cause
from kschedx.replay.engine.causes.evictions import (
    ActionNotConfigured,
    GroupNotStarving,
    NeverPreempts,
    NoNodeEvenIfEmpty,
    NoPluginAsks,
    NotInGroup,
    ReclaimSkipsFreeNode,
    RuleOutlivesVictims,
    WaitsForNominatedNode,
)
from kschedx.replay.engine.causes.queues import QueueNotOpen, QueueShareExceeded
from kschedx.replay.engine.plugin import CycleError
from kschedx.replay.schedulers.volcano.actions import preempt, reclaim
from kschedx.replay.schedulers.volcano.configuration import GANG_ACTION_PREFIX
from kschedx.replay.schedulers.volcano.heap import Heap
from kschedx.replay.schedulers.volcano.jobs import EVICTABLE_STATUSES, JobInfo, Task
from kschedx.replay.schedulers.volcano.nodes import NodeInfo
from kschedx.replay.schedulers.volcano.placing import NodeSearch, filter_for_eviction
from kschedx.replay.schedulers.volcano.protections import EvictionRules
from kschedx.replay.schedulers.volcano.session import Session
from kschedx.replay.schedulers.volcano.statement import Statement

_MAX_TIED_NODES: Final = 4
"""The number of equally good nodes whose victims are listed for one task."""
_RULES_PREPARED_ONCE: Final = ("InterPodAffinity", "PodTopologySpread")
"""The filters that still count a pod after the preempt action has evicted it."""


def search_victims(session: Session, job: JobInfo) -> VictimSearch:
    """Return whom the two actions may evict for the job. `session` must not have run an action."""
    tasks = [task for task in job.ungated_pending_tasks() if not task.best_effort]
    if not tasks:
        return VictimSearch()
    if not session.job_starving(job):
        return VictimSearch(GroupNotStarving(job.min_available) if job.ready else NoPluginAsks())
    configured = session.configuration.actions
    actions = [
        action
        for action in (preempt.ACTION_NAME, reclaim.ACTION_NAME)
        # gangpreempt and gangreclaim are not modelled, so the fate of their victims is unknown.
        if f"{GANG_ACTION_PREFIX}{action}" not in configured
    ]
    actions.sort(key=lambda name: configured.index(name) if name in configured else len(configured))
    searches = []
    for action in actions:
        search = _ActionRun(session, job, action).search(tasks)
        if action == reclaim.ACTION_NAME and not (search.is_enough or search.obstacle):
            search = _ReclaimWithFreeNodes(session, job, action).search(tasks)
        if search.is_enough:
            return search
        searches.append(search)
    # Both actions list the pods that have no PodGroup.
    victims = {victim.pod: victim for search in searches for victim in search.victims}
    obstacle = next((search.obstacle for search in searches if search.obstacle), None)
    tier = next((search.deciding_tier for search in searches if search.deciding_tier), None)
    in_order = tuple(victims[key] for key in session.tasks if key in victims)
    return VictimSearch(obstacle, in_order, deciding_tier=tier)


class _ActionRun:
    """A run of one evicting action for one job, which is undone in the end."""

    def __init__(self, session: Session, job: JobInfo, action: str) -> None:
        self._session = session
        self._job = job
        self._action = action
        self._rules = EvictionRules(session, action)
        self._node_search = NodeSearch(session, filter_for_eviction)
        self._statement = Statement(session)

    def search(self, tasks: Sequence[Task]) -> VictimSearch:
        """Evict for these tasks of the job until it could start. The action need not be enabled."""
        session = self._session
        is_enabled = self._action in session.configuration.actions
        remaining = Heap(session.task_before, tasks)
        by_chance: dict[str, None] = {}
        failure = None
        tiers: list[DecidingTier] = []
        while remaining and session.job_starving(self._job):
            task = remaining.pop()
            choices = dict(islice(self._choices(task), _MAX_TIED_NODES)) if is_enabled else {}
            first_node = next((node for node, sets in choices.items() if any(sets)), None)
            if first_node is not None and (tier := self._rules.deciding_tier(task, first_node)):
                tiers.append(tier)
            if self._make_room(task):
                by_chance |= dict.fromkeys(victim.key for victim in _left_to_chance(choices))
            elif failure is None:
                self._restore_undone_victims()
                failure = self._explain_failure(task)
        victims = [self._as_victim(victim, ()) for victim in self._statement.victims]
        # Without the gang plugin, any job counts as pipelined, even if no task has got room.
        is_enough = session.job_pipelined(self._job) and (failure is None or bool(victims))
        self._statement.discard()
        self._restore_undone_victims()

        obstacle = None
        if failure is not None and not is_enough:
            evictable = {victim.pod for victim in victims}
            victims += (victim for victim in failure.victims if victim.pod not in evictable)
            obstacle = failure.obstacle
        if not is_enabled:
            return VictimSearch(obstacle, tuple(map(self._protected_by_configuration, victims)))
        return VictimSearch(obstacle, tuple(victims), is_enough, tuple(by_chance), _merged(tiers))

    def _make_room(self, task: Task) -> bool:
        arguments = self._session, self._node_search, self._statement, task
        if self._action == preempt.ACTION_NAME:
            return preempt.preempt_for_task(*arguments, within_job=False)
        return reclaim.reclaim_for_task(*arguments)

    def _restore_undone_victims(self) -> None:
        """Show the filters those pods again whose eviction was undone. Volcano forgets them."""
        for task in self._session.tasks.values():
            if task.last is not None and task.status in EVICTABLE_STATUSES:
                self._session.kube_view.restore(task.view, task.node)
                task.last = None

    def _usable_nodes(self, task: Task) -> list[NodeInfo]:
        """Return the nodes that are large enough for the task, and do not reject it for good."""
        session = self._session
        if session.pre_predicate_rejection(task) is not None:
            return []
        nodes, _ = self._node_search.find_nodes(task, list(session.nodes.values()))
        return [node for node in nodes if task.request.fits_within(node.allocatable)]

    # Why a task gets no room

    def _explain_failure(self, task: Task) -> VictimSearch:
        """Return what keeps the action from making room for the task."""
        session = self._session
        if task.never_preempts:
            return VictimSearch(NeverPreempts(task.key))
        refusal = session.why_not_allocatable(session.queues[self._job.queue], task)
        if isinstance(refusal, QueueNotOpen):
            return VictimSearch(refusal)
        nodes = [node for node in self._usable_nodes(task) if _fits_if_emptied(task, node)]
        if not nodes:
            return VictimSearch(NoNodeEvenIfEmpty(task.key))
        if self._action == preempt.ACTION_NAME and preempt.waits_for_nominated_node(session, task):
            nominated = task.view.pod.status.nominated_node_name
            return VictimSearch(WaitsForNominatedNode(task.key, nominated))

        shortages = refusal.shortages if isinstance(refusal, QueueShareExceeded) else ()
        scarce_in_queue = {shortage.resource for shortage in shortages}
        victims: list[BatchVictim] = []
        obstacle: Cause | None = None
        for node in nodes:
            on_node = list(self._pods_in_way(task, node, scarce_in_queue))
            victims += on_node
            verdicts = session.predicate_rejections(task, node)
            has_lasting_rule = any(verdict.plugin in _RULES_PREPARED_ONCE for verdict in verdicts)
            if has_lasting_rule and any(not victim.protected_by for victim in on_node):
                obstacle = obstacle or RuleOutlivesVictims(task.key, node.name)
        return VictimSearch(obstacle, tuple(victims))

    def _pods_in_way(
        self, task: Task, node: NodeInfo, scarce_in_queue: set[str]
    ) -> Iterator[BatchVictim]:
        """Yield the node's pods that hold what the task lacks, each with what protects it."""
        scarce = scarce_in_queue.union(node.lacking_resources(task.request))
        is_rejected = bool(self._session.predicate_rejections(task, node))
        others = [
            other
            for other in node.tasks.values()
            if other.job is not self._job and other.status in EVICTABLE_STATUSES
        ]
        in_way = [other for other in others if is_rejected or scarce & set(other.request.names)]
        for victim, causes in self._rules.protections(task, node, in_way):
            yield self._as_victim(victim, causes)
        # A pod without a PodGroup is to blame only if the others would not free enough.
        if not node.fits_without(task.request, (other for other in others if other.job)):
            for other in in_way:
                if other.job is None and not is_one_per_node(other.view.pod):
                    yield BatchVictim(other.key, node.name, "", "", "", (NotInGroup(),))

    def _as_victim(self, victim: Task, causes: tuple[Cause, ...]) -> BatchVictim:
        job = victim.job
        assert job is not None
        return BatchVictim(victim.key, victim.node, job.key, job.queue, self._action, causes)

    def _protected_by_configuration(self, victim: BatchVictim) -> BatchVictim:
        """Return the victim as it is while the configuration lacks the action."""
        if not victim.group:
            return victim
        causes = ActionNotConfigured(self._action), *victim.protected_by
        return replace(victim, protected_by=causes)

    # What chance decides

    def _choices(self, task: Task) -> Iterator[tuple[NodeInfo, list[list[Task]]]]:
        """Yield each node that the action may take, with the possible sets of victims on it."""
        session = self._session
        nodes = self._usable_nodes(task)
        scores = dict.fromkeys((node.name for node in nodes), 0.0)
        if self._action == preempt.ACTION_NAME and not preempt.compares_dry_runs(session):
            try:
                scores = session.scores(task, nodes)
            except CycleError:
                return
        best_score = None
        for node in sorted(nodes, key=lambda node: -scores[node.name]):
            if best_score not in (None, scores[node.name]):
                return
            if on_node := self._rules.possible_victim_sets(task, node):
                best_score = scores[node.name]
                yield node, on_node


class _ReclaimWithFreeNodes(_ActionRun):
    """A run of reclaim that also uses free nodes, which the real action does not.

    Otherwise, the first pod without room could be one that has nobody in its way.
    """

    _skipped: Cause | None = None

    def search(self, tasks: Sequence[Task]) -> VictimSearch:
        search = super().search(tasks)
        if not (search.is_enough and search.victims):
            return replace(search, is_enough=False)
        # An earlier preempt keeps the free room that it reserves, so reclaim need not find it.
        actions = self._session.configuration.actions
        if preempt.ACTION_NAME in actions[: actions.index(self._action)]:
            return search
        return VictimSearch(self._skipped, search.victims)

    def _make_room(self, task: Task) -> bool:
        if super()._make_room(task):
            return True
        session = self._session
        if session.why_not_allocatable(session.queues[self._job.queue], task) is not None:
            return False
        for node in self._usable_nodes(task):
            if not (
                node.lacking_resources(task.request) or session.predicate_rejections(task, node)
            ):
                self._skipped = self._skipped or ReclaimSkipsFreeNode(task.key, node.name)
                return self._statement.pipeline(task, node, evicted=False)
        return False


def _merged(tiers: Sequence[DecidingTier]) -> DecidingTier | None:
    """Return the first of the tiers that decide for a gang's pods, with the others' plugins.

    A tier offers nobody once the earlier pods have taken a gang's spare pods. The next one
    then decides.
    """
    if not tiers:
        return None
    first = tiers[0]
    others = (name for tier in tiers if tier != first for name in tier.plugins)
    return replace(first, for_further_pods=tuple(dict.fromkeys(others)))


def _left_to_chance(choices: Mapping[NodeInfo, list[list[Task]]]) -> list[Task]:
    """Return the pods among which chance picks the victims; empty if all choices are the same.

    Volcano goes through nodes and pods in the order of Go's maps. That decides among equally good
    nodes, and which pods of a node a plugin counts as spare.
    """
    victim_sets = [victims for on_node in choices.values() for victims in on_node]
    if len(set(map(frozenset, victim_sets))) <= 1:
        return []
    return [victim for victims in victim_sets for victim in victims]


def _fits_if_emptied(task: Task, node: NodeInfo) -> bool:
    """Return whether the task fits beside the node's own pods and the others of its job."""
    movable = (
        other
        for other in node.tasks.values()
        if other.status in EVICTABLE_STATUSES
        and other.job is not task.job
        and not is_one_per_node(other.view.pod)
    )
    return node.fits_without(task.request, movable)
