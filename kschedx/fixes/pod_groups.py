"""What would let a waiting group of pods start: edits of its queue, of the group, or of others.

Each set of edits is replayed in a session over all queues. A fix does harm if another group that
would start now does not start any more, or if pods are evicted that stay otherwise.
"""

from __future__ import annotations

import difflib
from collections.abc import Iterable, Iterator
from itertools import chain
from typing import Final

from kschedx.api.change import replaced
from kschedx.api.pod import Pod
from kschedx.api.record import Record, replace
from kschedx.api.release import Release
from kschedx.api.scheduling import PriorityClass
from kschedx.api.volcano import PodGroup, Queue
from kschedx.api.words import counted
from kschedx.cluster.views import ClusterView
from kschedx.cluster.volcano_jobs import job_of, pods_of_job
from kschedx.engine.batch import Batch, Group
from kschedx.engine.causes.cause import Cause
from kschedx.engine.causes.queues import (
    BeyondDeserved,
    ClusterFull,
    ClusterOvercommitted,
    QueueFull,
    QueueNotOpen,
    QueueOverused,
    Shortage,
    TooFewPods,
)
from kschedx.engine.scheduler import Scheduler
from kschedx.fixes.by_cause import Blocked, edits_for
from kschedx.fixes.edits.edit import Edit, PodEdit
from kschedx.fixes.edits.nodes import AddNode, NodeEdit
from kschedx.fixes.edits.queues import (
    ChangeQueue,
    LowerMinMember,
    OpenQueue,
    RaiseCapability,
    RaiseDeserved,
    RaiseGroupPriority,
    RaiseWeight,
    SuspendJob,
)
from kschedx.fixes.fix import Fix, Fixes, steps
from kschedx.fixes.harm import group_harm, harm
from kschedx.fixes.search import Limits, Problem, Trial, search

_MAX_SESSIONS: Final = 24
_MIN_SESSIONS: Final = 4
_MAX_POD_NODE_PAIRS: Final = 100_000_000
"""Waiting pods times nodes in all replays together: a large cluster gets fewer of them."""
MOST_WEIGHT: Final = 1024
_SHORT: Final = (BeyondDeserved, ClusterFull, ClusterOvercommitted, QueueFull)
"""Causes that may end if the cluster grows."""
_MOST_NODES: Final = 8
_MOST_OTHERS: Final = 3
"""So many other groups are tried, each on its own."""


class _Outcome(Record):
    """What becomes of the group."""

    pods: int
    """How many of its pods start, or will once others are evicted."""
    batch: Batch


def fixes_for_group(
    key: str,
    batch: Batch,
    cluster: ClusterView,
    scheduler: Scheduler,
    server: Release,
) -> Fixes:
    """All fixes for a group that waits, "namespace/name". `batch`: the session without any edit."""
    problem = _GroupProblem(batch.groups[key], batch, cluster, scheduler, server)
    fixes = search(problem, Limits(max_work=problem.max_sessions))
    return replace(fixes, replays=problem.work)


class _GroupProblem(Problem[Trial]):
    """A pod group that does not start. The unit of work is one scheduling session."""

    def __init__(
        self,
        group: Group,
        batch: Batch,
        cluster: ClusterView,
        scheduler: Scheduler,
        server: Release,
    ) -> None:
        self.group = group
        self.batch = batch
        self.cluster = cluster
        self.scheduler = scheduler
        self.server = server
        size = max(1, len(cluster.waiting) * len(cluster.nodes))
        self.max_sessions = max(_MIN_SESSIONS, min(_MAX_SESSIONS, _MAX_POD_NODE_PAIRS // size))

    def trials(self) -> Iterator[Trial]:
        return (Trial((edit,)) for edit in self._candidates())

    def replay(self, trial: Trial) -> Fix | None:
        (edit,), key = trial.edits, self.group.key
        outcome = self._outcome(edit)
        if outcome is None:
            return None
        pods = counted(outcome.pods, "pod")
        result = f"{pods} of {key} {'starts' if outcome.pods == 1 else 'start'}"
        reason = group_harm(edit, key, self.batch, outcome.batch)
        reason = reason or harm(trial.edits, self._member(), self.cluster)
        return Fix(trial.edits, result, harm=reason)

    def describe(self, fix: Fix) -> Fix:
        return replace(fix, steps=steps(fix.edits, self._member(), self.cluster))

    def rank(self, fix: Fix) -> tuple[int, ...]:
        return (fix.cost,)

    # Candidates

    def _candidates(self) -> Iterator[Edit]:
        """What the causes call for, each edit once."""
        group, queues = self.group, self.cluster.snapshot.all(Queue)
        queue = queues.get(group.queue)
        if queue is None:
            for name in difflib.get_close_matches(group.queue, queues, n=1):
                yield ChangeQueue(group.key, name)
            return
        causes = [*group.not_admitted, *group.waits, *(c for m in group.members for c in m.causes)]
        edits: dict[str, Edit] = {}
        for cause in causes:
            for edit in self._for_cause(cause, queue):
                edits.setdefault(edit.message, edit)
        others = (self._places(), self._nodes(), self._fewer(causes), self._others())
        for edit in chain(*others, self._priority()):
            edits.setdefault(edit.message, edit)
        yield from edits.values()

    def _for_cause(self, cause: Cause, queue: Queue) -> Iterator[Edit]:
        match cause:
            case QueueNotOpen():
                yield OpenQueue(queue.name)
            case QueueFull(shortages=shortages):
                yield from _capability(queue, shortages)
            case BeyondDeserved(shortages=shortages, at_most=True):
                yield from _capability(queue, self._for_all(shortages))
            case BeyondDeserved() | QueueOverused() if queue.spec.deserved:
                if isinstance(cause, BeyondDeserved):
                    limits = _raised(self._for_all(cause.shortages))
                    yield RaiseDeserved(queue.name, limits)
            case BeyondDeserved() | QueueOverused():
                weight = self._weight(queue)
                if weight is not None:
                    yield weight

    def _for_all(self, shortages: tuple[Shortage, ...]) -> tuple[Shortage, ...]:
        """What all waiting members need together, not only the first that gets nothing."""
        waiting = [m for m in self.group.members if not m.has_place]
        return tuple(replace(each, asked=each.asked * max(1, len(waiting))) for each in shortages)

    def _weight(self, queue: Queue) -> Edit | None:
        """The smallest weight that works: doubled until it does, then halved in between."""
        before = queue.spec.weight
        low, high = before, max(2, before * 2)
        while not self._starts(RaiseWeight(queue.name, before, high)):
            if high >= MOST_WEIGHT or self.work >= self.max_sessions // 2:
                return None
            low, high = high, high * 2
        while high - low > 1 and self.work < self.max_sessions // 2:
            middle = (low + high) // 2
            if self._starts(RaiseWeight(queue.name, before, middle)):
                high = middle
            else:
                low = middle
        return RaiseWeight(queue.name, before, high)

    def _places(self) -> Iterator[Edit]:
        """What lets the first member without a place onto a node: labels, taints, its own rules."""
        member = next((m for m in self.group.members if m.traces and not m.has_place), None)
        pod = self.cluster.waiting.get(member.pod) if member is not None else None
        if member is None or pod is None:
            return
        # Every pod without a controller would need a change of its own.
        one_template = pod.pod.metadata.controller is not None or len(self.group.members) == 1
        kinds = (NodeEdit, PodEdit) if one_template else (NodeEdit,)
        for name, trace in list(member.traces.items())[:_MOST_NODES]:
            if len(trace.causes) == 1:
                blocked = Blocked(pod, self.cluster.nodes[name], self.cluster)
                found = edits_for(trace.causes[0], blocked)
                yield from (e for e in found if isinstance(e, kinds))

    def _nodes(self) -> Iterator[Edit]:
        """One more node like the one where a member lacks least."""
        nearest: dict[str, int] = {}
        for member in self.group.members:
            for name, trace in member.traces.items():
                missing = [cause.short_by() for cause in trace.causes]
                if missing and all(short is not None for short in missing):
                    nearest.setdefault(name, sum(short or 0 for short in missing))
        if not nearest:
            nearest = dict.fromkeys(self._with_what_lacks(), 0)
        for name in sorted(nearest, key=nearest.__getitem__)[:1]:
            yield AddNode.of(self.cluster.nodes[name])

    def _with_what_lacks(self) -> Iterator[str]:
        """The node that has most of what the cluster lacks, or the queue's part of it."""
        causes = (*self.group.not_admitted, *(c for m in self.group.members for c in m.causes))
        full = (c.shortages for c in causes if isinstance(c, _SHORT))
        names = {each.resource for shortages in full for each in shortages}
        nodes = self.cluster.nodes.values()
        if names and nodes:
            yield max(
                nodes, key=lambda node: [node.allocatable.get(n, 0) for n in sorted(names)]
            ).name

    def _fewer(self, causes: Iterable[Cause]) -> Iterator[Edit]:
        """Start with the members that have a place, or that exist."""
        group = self.group
        if group.min_member <= 1:
            return
        counts = {group.placed, *(c.pods for c in causes if isinstance(c, TooFewPods))}
        for count in sorted(counts, reverse=True):
            if 0 < count < group.min_member:
                yield LowerMinMember(group.key, group.min_member, count)
        for cause in group.not_admitted:
            if isinstance(cause, QueueFull | ClusterOvercommitted):
                yield from self._fitting(cause.shortages)

    def _fitting(self, shortages: tuple[Shortage, ...]) -> Iterator[Edit]:
        """As many members as there is room for, if all ask for the same."""
        least = self.group.min_member
        fits = min((s.limit - s.taken) * least // s.asked for s in shortages if s.asked > 0)
        if 0 < fits < least:
            yield LowerMinMember(self.group.key, least, fits)

    def _others(self) -> Iterator[Edit]:
        """Jobs of the same queue that have not started and hold a part of it."""
        found = 0
        for key, other in self.batch.groups.items():
            item = self.cluster.snapshot.get(PodGroup, key)
            holds = other.queue == self.group.queue and other.phase_before == "Inqueue"
            if key == self.group.key or item is None or not holds or found == _MOST_OTHERS:
                continue
            job = job_of(item, self.cluster.snapshot)
            if job is not None:
                found += 1
                yield SuspendJob(key, f"{job.namespace}/{job.name}")

    def _priority(self) -> Iterator[Edit]:
        """The lowest class above every other group of the queue that wants to start."""
        rivals = [
            other.priority
            for key, other in self.batch.groups.items()
            if key != self.group.key and other.queue == self.group.queue
        ]
        if not rivals or max(rivals) < self.group.priority:
            return
        classes = sorted(
            (item.value, item.name)
            for item in self.cluster.snapshot.all(PriorityClass).values()
            if item.value > self.group.priority and not item.name.startswith("system-")
        )
        for value, name in classes[:2]:
            yield RaiseGroupPriority(self.group.key, value, name)

    # Replays

    def _member(self) -> Pod:
        """One of the pods that wait, for edits of pods."""
        waiting = (self.cluster.waiting.get(member.pod) for member in self.group.members)
        return next((view.pod for view in waiting if view is not None), Pod())

    def _starts(self, edit: Edit) -> bool:
        return self._outcome(edit) is not None

    def _outcome(self, edit: Edit) -> _Outcome | None:
        cluster = edit.apply_to_cluster(self.cluster)
        if isinstance(edit, PodEdit):
            waiting = (self.cluster.waiting.get(member.pod) for member in self.group.members)
            changed = [edit.changed(view.pod) for view in waiting if view is not None]
            cluster = cluster.with_objects(changed)
        batch = self._session(cluster)
        group = batch.groups.get(self.group.key)
        if group is None:
            return None
        if not group.members and group.phase == "Inqueue":
            # The job creates its pods now; they are scheduled in the next session.
            created = self._with_pods(cluster)
            if created is None:
                return None
            batch = self._session(created)
            group = batch.groups[self.group.key]
        members = {member.pod for member in group.members}
        started = len(members & batch.binds.keys())
        evicting = {one.for_pod for one in batch.evictions} & members
        return _Outcome(started or len(evicting), batch) if started or evicting else None

    def _session(self, cluster: ClusterView) -> Batch:
        self.work += 1
        return self.scheduler.batch(cluster)

    def _with_pods(self, cluster: ClusterView) -> ClusterView | None:
        group = cluster.snapshot.all(PodGroup)[self.group.key]
        job = job_of(group, cluster.snapshot)
        if job is None:
            return None
        admitted = replaced(group, status=replaced(group.status, phase="Inqueue"))
        pods = pods_of_job(job, group, cluster.snapshot, self.server)
        return cluster.with_objects([admitted, *pods])


def _capability(queue: Queue, shortages: tuple[Shortage, ...]) -> Iterator[Edit]:
    """Only if the queue itself sets the limits, not the size of the cluster."""
    if all(each.resource in queue.spec.capability for each in shortages):
        yield RaiseCapability(queue.name, _raised(shortages))


def _raised(shortages: tuple[Shortage, ...]) -> tuple[tuple[str, int, int], ...]:
    return tuple((each.resource, each.limit, each.taken + each.asked) for each in shortages)
