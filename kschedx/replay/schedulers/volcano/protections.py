"""Names the rules that keep Volcano from evicting a running pod for a waiting one.

The actions only ask the plugins for victims, and never learn why a pod is missing from the answer.
Here each rule is asked on its own. The plugins are grouped in "tiers". All plugins of a tier must
agree on a victim, and a later tier is asked only if the earlier ones offer nobody on the node. So a
pod stays only if every tier that is asked has a plugin against it. A "task" is a pod.
"""

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from kschedx.replay.engine.batch import DecidingTier
from kschedx.replay.engine.causes.cause import Cause
from kschedx.replay.engine.causes.evictions import (
    GroupAtMinimum,
    NoPluginAllows,
    NoRoomForQueue,
    NotPreemptable,
    PluginRefuses,
    PriorityNotLower,
    QueueAtGuarantee,
    QueueNotReclaimable,
    QueueWithinShare,
    SystemPod,
)
from kschedx.replay.engine.causes.queues import QueueShareExceeded
from kschedx.replay.schedulers.volcano.actions import preempt, reclaim
from kschedx.replay.schedulers.volcano.jobs import Task
from kschedx.replay.schedulers.volcano.nodes import NodeInfo
from kschedx.replay.schedulers.volcano.plugin import VolcanoPlugin
from kschedx.replay.schedulers.volcano.plugins.queues import Capacity, QueuePlugin
from kschedx.replay.schedulers.volcano.session import Session


class _Offer(NamedTuple):
    """The pods of one node that a plugin allows to be evicted."""

    plugin: VolcanoPlugin
    victims: list[Task]
    uids: set[str]

    def has_neighbour_of(self, task: Task) -> bool:
        """Return whether it has a pod of the task's job, or of its queue if that is judged."""
        jobs = [victim.job for victim in self.victims if victim.job is not None]
        if isinstance(self.plugin, QueuePlugin) and task.job is not None:
            return any(job.queue == task.job.queue for job in jobs)
        return task.job in jobs


def _have_common_victim(offers: Sequence[_Offer]) -> bool:
    return bool(offers) and bool(set.intersection(*(offer.uids for offer in offers)))


def _names(tiers: Sequence[Sequence[VolcanoPlugin]]) -> tuple[str, ...]:
    return tuple(plugin.name for tier in tiers for plugin in tier)


class EvictionRules:
    """The rules by which one action, preempt or reclaim, chooses its victims in a session."""

    def __init__(self, session: Session, action: str) -> None:
        self._session = session
        self._is_preempt = action == preempt.ACTION_NAME
        self._callback = "preemptable" if self._is_preempt else "reclaimable"

    def protections(
        self, task: Task, node: NodeInfo, others: Sequence[Task]
    ) -> Iterator[tuple[Task, tuple[Cause, ...]]]:
        """Yield those of `others` that are this action's to evict, with what protects each.

        `others` are tasks of other jobs on the node. `task` is the one that needs room.
        """
        session = self._session
        assert task.job is not None
        queue = task.job.queue
        victims = [
            other
            for other in others
            if other.job is not None and (other.job.queue == queue) == self._is_preempt
        ]
        if not victims:
            return
        refusals = self._plugin_refusals(task, self._candidates(task, node))
        no_room = None if self._is_preempt else self._why_queue_may_not_reclaim(task, queue)
        for victim in victims:
            assert victim.job is not None
            causes: list[Cause] = [no_room] if no_room else []
            if not (self._is_preempt or session.queues[victim.job.queue].spec.reclaimable):
                causes.append(QueueNotReclaimable(victim.job.queue))
            if not victim.preemptable:
                causes.append(NotPreemptable())
            causes += refusals.get(victim.uid, ())
            yield victim, tuple(causes)

    def _why_queue_may_not_reclaim(self, task: Task, name: str) -> Cause | None:
        """Return the limit that the task would take its queue beyond; None if there is none."""
        session = self._session
        queue = session.queues[name]
        refusal = session.why_cannot_reclaim(queue, task)
        if refusal is None:
            return None
        if isinstance(refusal, QueueShareExceeded) and refusal.at_most and queue.spec.capability:
            return NoRoomForQueue(name, "capability")
        return NoRoomForQueue(name, "deserved" if session.plugin(Capacity.name) else "weight")

    def possible_victim_sets(self, task: Task, node: NodeInfo) -> list[list[Task]]:
        """Return the victims that make room on the node, for each pod that plugins may see first.

        The list is empty if the action cannot use the node.
        """
        session = self._session
        assert task.job is not None
        candidates = self._candidates(task, node)
        needs_share = session.why_not_allocatable(session.queues[task.job.queue], task) is not None
        if not candidates:
            has_room = not (needs_share or node.lacking_resources(task.request))
            return [[]] if self._is_preempt and has_room else []
        victim_sets = []
        for start in range(len(candidates)):
            allowed = session.victims(self._callback, task, candidates[start:] + candidates[:start])
            if node.fits_without(task.request, allowed) and (allowed or not needs_share):
                victim_sets.append(self._needed(task, node, allowed, needs_share=needs_share))
            if len(allowed) in (0, len(candidates)):  # No plugin has had to choose among them.
                break
        return victim_sets

    def _needed(
        self, task: Task, node: NodeInfo, allowed: Sequence[Task], *, needs_share: bool
    ) -> list[Task]:
        """Return the first victims that make room. With `needs_share`, that is at least one."""
        remaining = self._session.victims_in_order(task, allowed)
        needed = [remaining.pop()] if needs_share else []
        while not node.fits_without(task.request, needed):
            needed.append(remaining.pop())
        return needed

    def _candidates(self, task: Task, node: NodeInfo) -> list[Task]:
        """Return the node's tasks that pass the action's own checks, before any plugin is asked."""
        others = node.tasks.values()
        if self._is_preempt:
            return [other for other in others if preempt.may_evict(task, other, within_job=False)]
        return [other for other in others if reclaim.may_evict(self._session, task, other)]

    def deciding_tier(self, task: Task, node: NodeInfo) -> DecidingTier | None:
        """Return the tier that offers the task's victims on the node; None if none offers any."""
        candidates = self._candidates(task, node)
        tiers = self._session.plugins_by_tier(self._callback)
        for index, tier in enumerate(tiers):
            if _have_common_victim([self._offer_of(plugin, task, candidates) for plugin in tier]):
                return DecidingTier(
                    _names([tier]), _names(tiers[:index]), _names(tiers[index + 1 :])
                )
        return None

    def _offer_of(self, plugin: VolcanoPlugin, task: Task, candidates: Sequence[Task]) -> _Offer:
        victims: list[Task] = getattr(plugin, self._callback)(task, candidates)
        return _Offer(plugin, victims, {victim.uid for victim in victims})

    def _plugin_refusals(self, task: Task, candidates: Sequence[Task]) -> dict[str, list[Cause]]:
        """Return, by UID, why the plugins do not offer these candidates as the task's victims."""
        session = self._session
        offered = {victim.uid for victim in session.victims(self._callback, task, candidates)}
        protected = [victim for victim in candidates if victim.uid not in offered]
        refusals: dict[str, list[Cause]] = {victim.uid: [] for victim in protected}
        for tier in session.plugins_by_tier(self._callback) if protected else ():
            offers = [self._offer_of(plugin, task, candidates) for plugin in tier]
            for victim in protected:
                refusing = [offer for offer in offers if victim.uid not in offer.uids]
                # A plugin that only limits the number of victims is to blame if no other refuses.
                outright = [offer for offer in refusing if not offer.has_neighbour_of(victim)]
                plugins = (offer.plugin for offer in outright or refusing)
                refusals[victim.uid] += (_cause_of(plugin, task, victim) for plugin in plugins)
            if _have_common_victim(offers):  # No later tier is asked.
                break
        return {uid: causes or [NoPluginAllows()] for uid, causes in refusals.items()}


def _cause_of(plugin: VolcanoPlugin, task: Task, victim: Task) -> Cause:
    """Return why the plugin does not offer `victim` for `task`."""
    job = victim.job
    assert job is not None
    assert task.job is not None
    if isinstance(plugin, Capacity):
        account = plugin.accounts[job.queue]
        is_over_share = not account.allocated.fits_within(account.deserved)
        if is_over_share and not account.guarantee.fits_within(
            account.allocated.minus(victim.request)
        ):
            return QueueAtGuarantee(job.queue)
    cause_by_plugin: dict[str, Cause] = {
        "conformance": SystemPod(),
        "priority": PriorityNotLower(job.priority, task.job.priority),
        "gang": GroupAtMinimum(job.key, job.min_available),
        "proportion": QueueWithinShare(job.queue),
        "capacity": QueueWithinShare(job.queue, "deserved"),
    }
    return cause_by_plugin.get(plugin.name, PluginRefuses(plugin.name))
