"""Explain which pods Volcano could evict for a waiting PodGroup, and what protects the others.

It answers "why does my high-priority job not preempt anything?". The search follows the rules of
two actions: `preempt` evicts pods of the same queue, and `reclaim` evicts pods of other queues.
Each pod that cannot be evicted is reported with the first rule that protects it. In Volcano's
terms, a PodGroup is a "job" and a pod is a "task".
"""

from collections.abc import Iterator, Sequence

from kschedx.replay.engine.batch import BatchVictim
from kschedx.replay.engine.causes.cause import Cause
from kschedx.replay.engine.causes.evictions import (
    ActionNotConfigured,
    GroupAtMinimum,
    NoPluginAllows,
    NoRoomForQueue,
    NotPreemptable,
    PluginRefuses,
    PriorityNotLower,
    QueueNotReclaimable,
    QueueWithinShare,
    SystemPod,
)
from kschedx.replay.schedulers.volcano.actions import preempt, reclaim
from kschedx.replay.schedulers.volcano.configuration import GANG_ACTION_PREFIX
from kschedx.replay.schedulers.volcano.jobs import EVICTABLE_STATUSES, JobInfo, Task
from kschedx.replay.schedulers.volcano.nodes import NodeInfo
from kschedx.replay.schedulers.volcano.placing import is_unresolvable
from kschedx.replay.schedulers.volcano.plugin import SWITCHES, VolcanoPlugin, defines_callback
from kschedx.replay.schedulers.volcano.session import Session


def victims_for(session: Session, job: JobInfo) -> Iterator[BatchVictim]:
    """Yield the pods that might be evicted to make room for the job's next pod.

    Only nodes on which that pod could run are searched. If a rule protects a pod from eviction, the
    pod is yielded with that rule. `session` must not have run any action yet.
    """
    # The job's next pod is the first pending one that has requests and no scheduling gate.
    task = next(
        (member for member in job.pending_tasks() if not member.gated and not member.best_effort),
        None,
    )
    if task is None or session.pre_predicate_rejection(task) is not None:
        return  # no pod waits, or it is rejected on all nodes whatever is evicted
    # `why_cannot_reclaim` returns why the queue may not evict the pods of other queues, if it may
    # not.
    may_reclaim = session.why_cannot_reclaim(session.queues[job.queue], task) is None
    for node in session.nodes.values():
        if is_unresolvable(session.predicate_rejections(task, node)):
            continue
        same_queue, other_queues = _tasks_of_other_jobs(node, job)
        for action, callback, tasks in (
            (preempt.ACTION_NAME, "preemptable", same_queue),
            (reclaim.ACTION_NAME, "reclaimable", other_queues),
        ):
            if f"{GANG_ACTION_PREFIX}{action}" in session.configuration.actions:
                # gangpreempt and gangreclaim are not modelled, so these pods' fate is unknown.
                continue
            candidates = [other for other in tasks if _may_evict(session, task, other, action)]
            evictable_uids = {other.uid for other in session.victims(callback, task, candidates)}
            for victim in tasks:
                causes: tuple[Cause, ...] = ()
                if action not in session.configuration.actions:
                    causes = (ActionNotConfigured(action),)
                elif action == reclaim.ACTION_NAME and not may_reclaim and victim in candidates:
                    causes = (NoRoomForQueue(job.queue),)
                elif victim.uid not in evictable_uids:
                    causes = (_why_protected(session, task, victim, action, candidates),)
                assert victim.job is not None
                yield BatchVictim(
                    victim.key, node.name, victim.job.key, victim.job.queue, action, causes
                )


def _tasks_of_other_jobs(node: NodeInfo, job: JobInfo) -> tuple[list[Task], list[Task]]:
    """Return the node's bound or running tasks of other jobs, split by their queue.

    The first list has the tasks in the queue of `job`, and the second has those in other queues.
    """
    same_queue: list[Task] = []
    other_queues: list[Task] = []
    for task in node.tasks.values():
        if task.job is None or task.job is job or task.status not in EVICTABLE_STATUSES:
            continue
        if task.job.queue == job.queue:
            same_queue.append(task)
        else:
            other_queues.append(task)
    return same_queue, other_queues


def _may_evict(session: Session, task: Task, victim: Task, action: str) -> bool:
    """Return whether the victim passes the action's own checks, before any plugin is asked."""
    if action == preempt.ACTION_NAME:
        return preempt.may_evict(task, victim, within_job=False)
    return reclaim.may_evict(session, task, victim)


def _why_protected(
    session: Session, task: Task, victim: Task, action: str, candidates: Sequence[Task]
) -> Cause:
    """Return the cause for the first rule that keeps `action` from evicting `victim` for `task`.

    `candidates` are all the tasks on the victim's node that the plugins were asked about.
    """
    victim_job = victim.job
    job = task.job
    assert victim_job is not None
    assert job is not None
    if not victim.preemptable:
        return NotPreemptable()
    if action == reclaim.ACTION_NAME and not session.queues[victim_job.queue].spec.reclaimable:
        return QueueNotReclaimable(victim_job.queue)
    callback = "preemptable" if action == preempt.ACTION_NAME else "reclaimable"
    cause_by_plugin: dict[str, Cause] = {
        "conformance": SystemPod(),
        "priority": PriorityNotLower(victim_job.priority, job.priority),
        "gang": GroupAtMinimum(victim_job.key, victim_job.min_available),
        "proportion": QueueWithinShare(victim_job.queue),
        "capacity": QueueWithinShare(victim_job.queue),
    }
    for plugin in _victim_plugins(session, callback):
        allowed = getattr(plugin, callback)(task, candidates)
        if allowed is not None and victim not in allowed:
            return cause_by_plugin.get(plugin.name, PluginRefuses(plugin.name))
    return NoPluginAllows()


def _victim_plugins(session: Session, callback: str) -> Iterator[VolcanoPlugin]:
    """Yield the plugins that have this callback enabled, in the configured order."""
    switch = SWITCHES[callback]
    for tier in session.tiers:
        for plugin in tier:
            option = session.configuration.plugin(plugin.name)
            is_enabled = option is not None and (switch is None or option.enabled(switch))
            if is_enabled and defines_callback(plugin, callback):
                yield plugin
