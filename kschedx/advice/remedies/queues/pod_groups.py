"""Fixes for a pod group that does not start.

A fix may change the group, its queue or other groups. Each edit is replayed in a scheduling session
that includes all queues.
"""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from functools import cache, cached_property
from itertools import chain, islice
from typing import Final

from kschedx.advice.candidate import Candidate
from kschedx.advice.edits.edit import Edit, Edits, PodEdit, apply_all
from kschedx.advice.edits.nodes import NodeEdit
from kschedx.advice.edits.placement import AddToleration
from kschedx.advice.edits.queues import (
    ChangeQueue,
    LowerMinMember,
    OpenQueue,
    RaiseCapability,
    RaiseDeserved,
    RaiseGroupPriority,
    RaiseQueueAmount,
    RaiseWeight,
    SuspendJob,
)
from kschedx.advice.harm import forbidden_reason, group_prices, groups_that_lose, prices_of
from kschedx.advice.remedies.new_nodes.models import node_like
from kschedx.advice.remedies.node_search.edit_sets import edits_for
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.advice.trials.amounts import fitted
from kschedx.advice.trials.review import Review
from kschedx.advice.trials.search import SearchLimits, Solver, Trial, search
from kschedx.base.record import replace
from kschedx.base.similar import closest_names
from kschedx.base.work import stop_if_out_of_work
from kschedx.diagnosis.explain.rejections.closest_nodes import PodAndRejectingNode
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.pod import Pod
from kschedx.model.api.quantity import scheduler_amount
from kschedx.model.api.release import Release
from kschedx.model.api.scheduling import PriorityClass
from kschedx.model.api.volcano import PodGroup, Queue
from kschedx.model.cluster.pod_groups import job_of, pods_of_job
from kschedx.model.cluster.references import ObjectName
from kschedx.model.cluster.round_amounts import round_up
from kschedx.model.cluster.views import ClusterView
from kschedx.replay.engine.batch import Batch, Group
from kschedx.replay.engine.causes.cause import Cause
from kschedx.replay.engine.causes.neighbours import PodToBeApartFrom, RepelledByPod
from kschedx.replay.engine.causes.queues import (
    BeyondDeserved,
    ClusterFull,
    ClusterOvercommitted,
    QueueFull,
    QueueNotOpen,
    QueueOverused,
    QueueShortage,
)
from kschedx.replay.engine.scheduler import Scheduler
from kschedx.replay.simulate.outcome import Outcome, Stop, StopCode

MAX_QUEUE_WEIGHT: Final = 1024
_CAPACITY_CAUSES: Final = (BeyondDeserved, ClusterFull, ClusterOvercommitted, QueueFull)
"""The reasons for a pod group to wait that adding nodes may remove, such as a full queue."""
_MAX_NODES: Final = 8
_MAX_OTHER_GROUPS: Final = 3
"""Maximum number of other pod groups that the search tries to suspend, one at a time."""


@dataclass
class GroupSolver(Solver[Trial]):
    """The search for fixes for a pod group."""

    group: Group
    batch: Batch
    cluster: ClusterView
    scheduler: Scheduler
    server: Release
    sessions: int = 0

    def solve(self, review: Review) -> list[Candidate]:
        """Return the edits with which the group starts."""
        found = search(self, SearchLimits(max_per_kind=1), review)
        review.replays = self.sessions
        return found

    def trials(self) -> Iterator[Trial]:
        return map(Trial, dict.fromkeys(filter(None, self._candidates())))

    def replay(self, trial: Trial) -> Candidate | None:
        key = self.group.key
        session = cache(self._session_with)
        outcome = cache(lambda edits: self._outcome_in(session(edits) or self.batch))

        def helps(edits: Edits) -> bool:
            return outcome(edits).placed > self._without_edits.placed

        def starts_all(edits: Edits) -> bool:
            return helps(edits) and outcome(edits).reaches_goal

        lacking = max(self.group.min_member, len(self.group.members)) - self.group.placed
        more = max(lacking, _MAX_NODES - 1)
        amounts = (fitted(trial.edits, goal, more) for goal in (starts_all, helps))
        if not (edits := next(filter(None, amounts), ())) or (batch := session(edits)) is None:
            return None
        losers = groups_that_lose(key, self.batch, batch)
        prices = tuple(group_prices(edits[0], losers))
        fix = Candidate(
            edits, harm=forbidden_reason(edits, self.member(), self.cluster), drawbacks=prices
        )
        fix = replace(fix, displaced_count=len(losers.waiting) + len(losers.evicted))
        if AddToleration in map(type, edits) and any(prices_of(edits, self.member(), self.cluster)):
            fix = replace(fix, stated_kind=RemedyKind.BORROW_NODES)
        return fix.with_outcome(outcome(edits)).with_rows(*(Row(Label.HARM, p) for p in prices))

    # Candidates

    def _candidates(self) -> Iterator[Edits]:
        group = self.group
        queues = self.cluster.snapshot.all(Queue)
        queue = queues.get(group.queue)
        if queue is None:
            for name in closest_names(group.queue, queues, 1):
                yield (ChangeQueue(group.key, name),)
            return
        causes = [*group.not_admitted, *group.waits, *(c for m in group.members for c in m.causes)]
        yield from (self._for_cause(cause, queue) for cause in causes)
        single = chain(
            self._placement_edits(),
            self._new_node_edits(),
            self._min_member_edits(),
            islice(self._suspension_edits(), _MAX_OTHER_GROUPS),
            self._priority_edits(),
        )
        yield from ((edit,) for edit in single)

    def _for_cause(self, cause: Cause, queue: Queue) -> Edits:
        waiting = max(1, sum(not member.has_node for member in self.group.members))
        match cause:
            case QueueNotOpen():
                return (OpenQueue(queue.name),)
            case QueueFull(shortages=shortages):
                return _raises(RaiseCapability, queue, shortages, 1)
            case BeyondDeserved(shortages=shortages, at_most=True):
                return _raises(RaiseCapability, queue, shortages, waiting)
            case BeyondDeserved(shortages=shortages) if queue.spec.deserved:
                return _raises(RaiseDeserved, queue, shortages, waiting)
            case BeyondDeserved() | QueueOverused() if not queue.spec.deserved:
                return (RaiseWeight(queue.name, queue.spec.weight, MAX_QUEUE_WEIGHT),)
        return ()

    def _placement_edits(self) -> Iterator[Edit]:
        """Yield edits that could get a node for the group's first unscheduled pod."""
        member = next((m for m in self.group.members if m.traces and not m.has_node), None)
        pod = self.cluster.waiting.get(member.pod) if member is not None else None
        if member is None or pod is None:
            return
        # Every pod without a controller would need a change of its own.
        one_template = pod.pod.metadata.controller is not None or len(self.group.members) == 1
        kinds = (NodeEdit, PodEdit) if one_template else (NodeEdit,)
        for name, trace in list(member.traces.items())[:_MAX_NODES]:
            if len(trace.causes) == 1:
                blocked = PodAndRejectingNode(pod, self.cluster.nodes[name], self.cluster)
                found = edits_for(trace.causes[0], blocked)
                yield from (e for e in found if isinstance(e, kinds))

    def _new_node_edits(self) -> Iterator[Edit]:
        """Yield an edit that adds a copy of an existing node.

        It copies the node on which a pod of the group comes closest to fitting.
        """
        nearest: dict[str, int] = {}
        for member in self.group.members:
            for name, trace in member.traces.items():
                missing = [cause.short_by() for cause in trace.causes]
                apart = all(isinstance(c, PodToBeApartFrom | RepelledByPod) for c in trace.causes)
                if missing and (apart or all(short is not None for short in missing)):
                    nearest.setdefault(name, sum(short or 0 for short in missing))
        if not nearest:
            nearest = dict.fromkeys(self._node_with_scarce_resources(), 0)
        nodes = (self.cluster.nodes[name] for name in sorted(nearest, key=nearest.__getitem__))
        asked = self.cluster.view(self.member()).spec_requests
        for edit in islice(filter(None, map(node_like, nodes)), 1):
            yield edit.with_capacity_for(asked, self.cluster)

    def _node_with_scarce_resources(self) -> Iterator[str]:
        """Yield the name of the node that has the most of the resources that the pod group lacks.

        Nodes are compared by their allocatable amounts. Nothing is yielded unless the cluster or
        the queue is short of a resource.
        """
        causes = (*self.group.not_admitted, *(c for m in self.group.members for c in m.causes))
        full = (c.shortages for c in causes if isinstance(c, _CAPACITY_CAUSES))
        names = {each.resource for shortages in full for each in shortages}
        nodes = self.cluster.nodes.values()
        if names and nodes:
            yield max(
                nodes, key=lambda node: [node.allocatable.get(n, 0) for n in sorted(names)]
            ).name

    def _min_member_edits(self) -> Iterator[Edit]:
        """Yield an edit that lowers `minMember` to the pods that fit. `fitted` may raise that."""
        if (count := max(self.group.placed, 1)) < self.group.min_member:
            yield LowerMinMember(self.group.key, self.group.min_member, count)

    def _suspension_edits(self) -> Iterator[Edit]:
        """Yield edits that each suspend another admitted job of the queue that has not started."""
        for key, other in self.batch.groups.items():
            item = self.cluster.snapshot.get(PodGroup, key)
            holds = other.queue == self.group.queue and other.phase_before == "Inqueue"
            if key == self.group.key or item is None or not holds:
                continue
            if job := job_of(item, self.cluster.snapshot):
                yield SuspendJob(key, f"{job.namespace}/{job.name}")

    def _priority_edits(self) -> Iterator[Edit]:
        """Yield an edit that gives the pod group the highest PriorityClass, for `fitted` to lower.

        Nothing is yielded if the group already has the highest priority in its queue.
        """
        priorities = [
            other.priority
            for key, other in self.batch.groups.items()
            if key != self.group.key and other.queue == self.group.queue
        ]
        if not priorities or max(priorities) < self.group.priority:
            return
        classes = sorted(
            (item.value, item.name)
            for item in self.cluster.snapshot.all(PriorityClass).values()
            if item.value > self.group.priority and not item.name.startswith("system-")
        )
        for value, name in classes[-1:]:
            yield RaiseGroupPriority(self.group.key, value, name, tuple(classes[:-1]))

    # Replays

    def member(self) -> Pod:
        """Return a pending pod of the group, or an empty pod if the group has none yet."""
        waiting = (self.cluster.waiting.get(member.pod) for member in self.group.members)
        return next((view.pod for view in waiting if view is not None), Pod())

    @cached_property
    def _without_edits(self) -> Outcome:
        return self._outcome_in(self.batch)

    def _session_with(self, edits: Edits) -> Batch | None:
        """Return the session that decides about the group's pods after the edits."""
        _, cluster = apply_all(edits, self.member(), self.cluster)
        if isinstance(edit := edits[0], PodEdit):
            waiting = (self.cluster.waiting.get(member.pod) for member in self.group.members)
            changed = [edit.apply_to_pod(view.pod) for view in waiting if view is not None]
            cluster = cluster.with_objects(changed)
        batch = self._session(cluster)
        group = batch.groups.get(self.group.key)
        if group is None:
            return None
        if not group.members and group.phase == "Inqueue":
            # The job creates its pods now; they are scheduled in the next session.
            created = self._with_pods(cluster)
            return None if created is None else self._session(created)
        return batch

    def _outcome_in(self, batch: Batch) -> Outcome:
        """Return how far the group gets. A pod for which others are evicted counts as placed."""
        group = batch.groups[self.group.key]
        waited = self.cluster.waiting
        known = self.cluster.snapshot.all(Pod)
        waiting = [m for m in group.members if m.pod in waited or m.pod not in known]
        evicts = any(one.for_pod == m.pod for one in batch.evictions for m in waiting)
        placed = [m for m in waiting if m.pod in batch.binds or (evicts and m.has_node)]
        left = next((member.pod for member in waiting if member not in placed), "")
        ready = sum(m.pod in known and known[m.pod].ready for m in group.members)
        return Outcome(
            ObjectName("PodGroup", *group.key.split("/", 1)),
            wanted=len(group.members),
            ready=ready + len(placed),
            ready_before=ready,
            lowest_ready=ready,
            waiting=len(waiting),
            placed=len(placed),
            ready_after=ready + len(placed),
            stop=Stop(StopCode.NO_NODE, left) if left else None,
            nodes=tuple(dict.fromkeys(member.node for member in placed)),
        )

    def _session(self, cluster: ClusterView) -> Batch:
        stop_if_out_of_work()
        self.sessions += 1
        return self.scheduler.batch(cluster)

    def _with_pods(self, cluster: ClusterView) -> ClusterView | None:
        group = cluster.snapshot.all(PodGroup)[self.group.key]
        job = job_of(group, cluster.snapshot)
        if job is None:
            return None
        admitted = replace(group, status=replace(group.status, phase="Inqueue"))
        pods = pods_of_job(job, group, cluster.snapshot, self.server)
        return cluster.with_objects([admitted, *pods])


def _raises(
    kind: type[RaiseQueueAmount], queue: Queue, shortages: Iterable[QueueShortage], pods: int
) -> Edits:
    """Return an edit for each resource in a field of the queue, with room for `pods` requests.

    A resource that is not short keeps its amount. Only a later pod may lack it.
    """
    needed = {s.resource: round_up(s.resource, s.taken + s.asked * pods) for s in shortages}
    now = {
        name: scheduler_amount(name, value)
        for name, value in getattr(queue.spec, kind.field).items()
    }
    edits = (kind(queue.name, n, was, max(was, needed.get(n, 0))) for n, was in sorted(now.items()))
    return tuple(edits) if needed.keys() <= now.keys() else ()
