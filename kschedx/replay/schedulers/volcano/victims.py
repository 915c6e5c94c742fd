"""The search for pods that could be evicted to make room for a waiting PodGroup.

It follows the rules of Volcano's `preempt` and `reclaim` actions. Each pod that cannot be evicted
is reported with the first rule that protects it.
"""

from collections.abc import Iterator, Sequence

from kschedx.replay.engine.batch import BatchVictim
from kschedx.replay.engine.causes.cause import Cause
from kschedx.replay.engine.causes.evictions import (
    ActionNotConfigured,
    GroupAtMinimum,
    NoRoomForQueue,
    NotPreemptable,
    PluginRefuses,
    PriorityNotLower,
    QueueNotReclaimable,
    QueueWithinShare,
    SystemPod,
)
from kschedx.replay.schedulers.volcano.actions import preempt, reclaim
from kschedx.replay.schedulers.volcano.configuration import GANG
from kschedx.replay.schedulers.volcano.jobs import EVICTABLE, JobInfo, Task
from kschedx.replay.schedulers.volcano.placing import unresolvable
from kschedx.replay.schedulers.volcano.plugin import SWITCHES, VolcanoPlugin, registers
from kschedx.replay.schedulers.volcano.session import Session


def victims_for(session: Session, job: JobInfo) -> Iterator[BatchVictim]:
    """Yield the pods that might be evicted to make room for the job's next pod.

    Only nodes on which that pod could run are searched. If a rule protects a pod from eviction, the
    pod is yielded with that rule. `session` must not have run any action yet.
    """
    task = next(
        (member for member in job.pending() if not member.gated and not member.best_effort), None
    )
    if task is None or session.pre_predicate(task) is not None:
        return
    refused = session.preemptive(session.queues[job.queue], task) is not None
    for node in session.nodes.values():
        if unresolvable(session.predicate(task, node)):
            continue
        others = [
            placed
            for placed in node.tasks.values()
            if placed.job is not None and placed.job is not job
        ]
        others = [placed for placed in others if placed.status in EVICTABLE]
        for action, callback, pool in (
            (preempt.REASON, "preemptable", [t for t in others if _queue(t) == job.queue]),
            (reclaim.REASON, "reclaimable", [t for t in others if _queue(t) != job.queue]),
        ):
            if f"{GANG}{action}" in session.configuration.actions:
                continue  # It is not replayed, so nothing is known of these pods.
            candidates = [
                candidate for candidate in pool if _may_evict(session, task, candidate, action)
            ]
            chosen = {victim.uid for victim in session.victims(callback, task, candidates)}
            for held in pool:
                causes: tuple[Cause, ...] = ()
                if action not in session.configuration.actions:
                    causes = (ActionNotConfigured(action),)
                elif action == reclaim.REASON and refused and held in candidates:
                    causes = (NoRoomForQueue(job.queue),)
                elif held.uid not in chosen:
                    causes = (_protection(session, task, held, action, candidates),)
                assert held.job is not None
                yield BatchVictim(held.key, node.name, held.job.key, held.job.queue, action, causes)


def _queue(task: Task) -> str:
    return task.job.queue if task.job is not None else ""


def _may_evict(session: Session, task: Task, victim: Task, action: str) -> bool:
    if action == preempt.REASON:
        return preempt.may_evict(task, victim, within_job=False)
    return reclaim.may_evict(session, task, victim)


def _protection(
    session: Session, task: Task, victim: Task, action: str, candidates: Sequence[Task]
) -> Cause:
    """Return the cause for the first rule that protects the victim from eviction."""
    victim_job = victim.job
    job = task.job
    assert victim_job is not None
    assert job is not None
    if not victim.preemptable:
        return NotPreemptable()
    if action == reclaim.REASON and not session.queues[victim_job.queue].spec.reclaimable:
        return QueueNotReclaimable(victim_job.queue)
    callback = "preemptable" if action == preempt.REASON else "reclaimable"
    known: dict[str, Cause] = {
        "conformance": SystemPod(),
        "priority": PriorityNotLower(victim_job.priority, job.priority),
        "gang": GroupAtMinimum(victim_job.key, victim_job.min_available),
        "proportion": QueueWithinShare(victim_job.queue),
        "capacity": QueueWithinShare(victim_job.queue),
    }
    for plugin in _victim_plugins(session, callback):
        allowed = getattr(plugin, callback)(task, candidates)
        if allowed is not None and victim not in allowed:
            return known.get(plugin.name, PluginRefuses(plugin.name))
    return PluginRefuses("drf")


def _victim_plugins(session: Session, callback: str) -> Iterator[VolcanoPlugin]:
    """Yield the plugins that have this callback enabled, in the configured order."""
    switch = SWITCHES[callback]
    for plugin in (entry for tier in session.tiers for entry in tier):
        option = session.configuration.plugin(plugin.name)
        on = option is not None and (switch is None or option.enabled(switch))
        if on and registers(plugin, callback):
            yield plugin
