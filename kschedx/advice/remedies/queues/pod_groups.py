"""Searches for fixes for a Volcano PodGroup (a gang) that does not start.

A fix may change the group, its queue, the nodes or other groups, such as "raise the queue's
capability" or "lower minMember". Each fix is tested by replaying a session: one round of the
scheduler's decisions about all queues and groups. A `Batch` is the result of a session.
A group's `members` are its pods, and a member's `traces` have the result of each node for it.
"""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from functools import cache, cached_property
from itertools import chain, islice
from typing import Final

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
from kschedx.advice.edits.volcano_evictions import (
    EnableAction,
    MakeReclaimable,
    SettingsEdit,
    StopProtecting,
)
from kschedx.advice.edits.whole_resizes import with_whole_resizes
from kschedx.advice.fix import Fix
from kschedx.advice.harm import forbidden_reason, group_prices, groups_that_lose, prices_of
from kschedx.advice.remedies.new_nodes.models import node_like
from kschedx.advice.remedies.node_search.edit_sets import edits_against_cause
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.advice.trials.amounts import fit_amounts
from kschedx.advice.trials.review import Review
from kschedx.advice.trials.search import ProposedEdits, SearchLimits, Solver, search
from kschedx.base.record import Record, replace
from kschedx.base.similar import closest_names
from kschedx.base.words import format_count
from kschedx.base.work import stop_if_out_of_work
from kschedx.diagnosis.gangs import binds_and_evictions
from kschedx.diagnosis.rejections.closest_nodes import PodAndRejectingNode
from kschedx.model.api.pod import Pod
from kschedx.model.api.quantity import scheduler_amount
from kschedx.model.api.release import Release
from kschedx.model.api.scheduling import PREEMPT_NEVER, PriorityClass
from kschedx.model.api.volcano import VICTIM_SWITCHES, PodGroup, Queue
from kschedx.model.cluster.scheduling.pod_groups import (
    gang_name,
    group_key,
    job_of,
    minimum_field,
    with_created_pods,
)
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.wording.round_amounts import round_up
from kschedx.replay.engine.batch import Batch, BatchVictim, Group
from kschedx.replay.engine.causes.cause import Cause
from kschedx.replay.engine.causes.evictions import (
    ActionNotConfigured,
    GroupAtMinimum,
    PluginRefuses,
    QueueNotReclaimable,
)
from kschedx.replay.engine.causes.neighbours import PodAntiAffinityConflict, RepelledByPod
from kschedx.replay.engine.causes.queues import (
    ClusterFull,
    ClusterOvercommitted,
    QueueFull,
    QueueNotOpen,
    QueueOverused,
    QueueShareExceeded,
    QueueShortage,
)
from kschedx.replay.engine.scheduler import Scheduler
from kschedx.replay.simulate.batch_evictions import BatchEvictions
from kschedx.replay.simulate.effect import Effect, Stop, StopCode
from kschedx.replay.simulate.outcome import Outcome
from kschedx.rows.row import Label, Row

MAX_QUEUE_WEIGHT: Final = 1024
"""The weight from which the search works down to the lowest one that is enough."""
_CAPACITY_CAUSES: Final = (QueueShareExceeded, ClusterFull, ClusterOvercommitted, QueueFull)
"""The reasons for a pod group to wait that adding nodes may remove, such as a full queue."""
_MAX_NODES: Final = 8
"""How many rejecting nodes are examined. A fix may add as many nodes, even for a small group."""
_MAX_OTHER_GROUPS: Final = 3
"""Maximum number of other pod groups that the search tries to suspend, one at a time."""
_MAX_EVICTION_FIXES: Final = 4
"""Maximum number of sets of edits that the search tries in order to allow evictions."""


class _Session(Record):
    """A replayed session, with the edited cluster and scheduler."""

    cluster: ClusterView
    scheduler: Scheduler
    batch: Batch


@dataclass
class GroupSolver(Solver[ProposedEdits]):
    """The search for fixes for a pod group."""

    group: Group
    batch: Batch
    """The session without any edit, in which the group does not start."""
    cluster: ClusterView
    scheduler: Scheduler
    server: Release
    """The cluster's version of Kubernetes."""
    victims: Sequence[BatchVictim] = ()
    """The running pods in the group's way, with what protects each from eviction."""
    only_edits: Edits = ()
    """The one set of edits to test; empty to search for edits."""
    sessions: int = 0
    """The number of sessions that the search has replayed."""

    def solve(self, review: Review) -> list[Fix]:
        """Return the fixes with which more of the group's pods start, one of each kind."""
        fixes = search(self, SearchLimits(max_per_kind=1), review)
        review.replays = self.sessions
        return fixes

    def proposals(self) -> Iterator[ProposedEdits]:
        edit_sets = [self.only_edits] if self.only_edits else self._edit_sets()
        for edits in dict.fromkeys(filter(None, edit_sets)):
            yield ProposedEdits(with_whole_resizes(edits, self.cluster, self.pending_pod()))

    def replay(self, proposed: ProposedEdits) -> Fix | None:
        """Return the edits as a fix with the mildest amounts; None if they start no further pod."""
        session_with = cache(self._session_with)

        @cache
        def outcome_with(edits: Edits) -> Outcome:
            session = session_with(edits)
            return self._outcome_in(session.batch if session else self.batch)

        def helps(edits: Edits) -> bool:
            return outcome_with(edits).placed > self._outcome_without_edits.placed

        def starts_all(edits: Edits) -> bool:
            return helps(edits) and outcome_with(edits).reaches_goal

        # `fit_amounts` may raise the amounts in the edits by what this many more pods need.
        unplaced = max(self.group.min_member, len(self.group.members)) - self.group.placed_count
        more_pods = max(unplaced, _MAX_NODES - 1)
        edits = fit_amounts(proposed.edits, starts_all, more_pods) or fit_amounts(
            proposed.edits, helps, more_pods
        )
        if not edits or (session := session_with(edits)) is None or self._evicts_in_vain(session):
            return None
        batch = session.batch

        losers = groups_that_lose(self.group.key, self.batch, batch)
        drawbacks = (*group_prices(edits[0], losers), *self._gang_prices(session, losers.evicted))
        fix = Fix(
            edits,
            reason_to_avoid=forbidden_reason(edits, self.pending_pod(), self.cluster),
        ).with_price(drawbacks=drawbacks, displaced_count=len(losers.waiting) + len(losers.evicted))
        # A toleration that has a drawback sends the pods to nodes that are meant for others.
        if AddToleration in map(type, edits) and any(
            prices_of(edits, self.pending_pod(), self.cluster)
        ):
            fix = replace(fix, remedy_kind_override=RemedyKind.BORROW_NODES)
        harm_rows = (Row(Label.HARM, drawback) for drawback in drawbacks)
        return fix.with_outcome(outcome_with(edits)).with_rows(*harm_rows)

    def _gang_prices(self, session: _Session, evicted: Sequence[str]) -> Iterator[str]:
        """Yield what the eviction of these pods does to the rest of their gangs."""
        snapshot = session.cluster.snapshot
        victims = [snapshot.all(Pod)[key] for key in evicted]
        evictions = BatchEvictions(session.batch, session.cluster)
        broken = evictions.broken_gangs(victims)
        for key in dict.fromkeys(map(group_key, victims)):
            group = snapshot.all(PodGroup)[key]
            name = gang_name(group, snapshot, self.group.key.partition("/")[0])
            if action := evictions.job_actions.get(key):
                yield f"{name} stops all its pods, as its policy for PodEvicted is {action}"
            elif key in broken:
                minimum = f"its {minimum_field(group)} of {group.spec.min_member}"
                yield f"breaks {name}: it keeps {format_count(broken[key], 'pod')}, below {minimum}"

    # The edits to try.

    def _edit_sets(self) -> Iterator[Edits]:
        """Yield the sets of edits to try, in order. Some may be empty or repeated."""
        group = self.group
        queues = self.cluster.snapshot.all(Queue)
        queue = queues.get(group.queue)
        if queue is None:  # The queue's name may be misspelt.
            for name in closest_names(group.queue, queues, 1):
                yield (ChangeQueue(group.key, name),)
            return
        for cause in (*group.not_admitted_causes, *group.waiting_causes, *self._member_causes()):
            yield self._queue_edits(cause, queue)
        single_edits = chain(
            self._placement_edits(),
            self._new_node_edits(),
            self._min_member_edits(),
            islice(self._suspension_edits(), _MAX_OTHER_GROUPS),
            self._priority_edits(),
        )
        yield from ((edit,) for edit in single_edits)
        yield from islice(dict.fromkeys(self._eviction_edits()), _MAX_EVICTION_FIXES)

    def _eviction_edits(self) -> Iterator[Edits]:
        """Yield, for each pod in the group's way, the edits that lift what protects it."""
        if self.batch.default_config_reason:  # The real settings are not known.
            return
        for victim in sorted(self.victims, key=lambda victim: len(victim.protected_by)):
            edits: list[Edit] = []
            for cause in victim.protected_by:
                if isinstance(cause, ActionNotConfigured):
                    edits.append(EnableAction(cause.action, self.batch.actions))
                elif isinstance(cause, QueueNotReclaimable):
                    edits.append(MakeReclaimable(cause.queue))
                elif isinstance(cause, GroupAtMinimum):
                    edits.append(StopProtecting("gang", VICTIM_SWITCHES[victim.by]))
                elif isinstance(cause, PluginRefuses):
                    edits.append(StopProtecting(cause.plugin, VICTIM_SWITCHES[victim.by]))
            if edits:
                yield tuple(edits)

    def _member_causes(self) -> list[Cause]:
        """Return the causes that hold back single pods of the group, whatever the node."""
        return [cause for member in self.group.members for cause in member.causes]

    def _queue_edits(self, cause: Cause, queue: Queue) -> Edits:
        """Return the edits of the queue that may remove a cause; () if there are none."""
        waiting = max(1, sum(not member.has_node for member in self.group.members))
        match cause:
            case QueueNotOpen():
                return (OpenQueue(queue.name),)
            case QueueFull(shortages=shortages):
                # This shortage is about the whole group. Those below are about one pod.
                return _raise_queue_amounts(RaiseCapability, queue, shortages, 1)
            case QueueShareExceeded(shortages=shortages, at_most=True):  # capped by its capability
                return _raise_queue_amounts(RaiseCapability, queue, shortages, waiting)
            case QueueShareExceeded(shortages=shortages) if queue.spec.deserved:
                return _raise_queue_amounts(RaiseDeserved, queue, shortages, waiting)
            case QueueShareExceeded() | QueueOverused() if not queue.spec.deserved:
                # Without spec.deserved, the queue's share follows from its weight.
                return (RaiseWeight(queue.name, queue.spec.weight, MAX_QUEUE_WEIGHT),)
        return ()

    def _placement_edits(self) -> Iterator[Edit]:
        """Yield edits that could get a node for the group's first pod that fits none."""
        rejected = (
            member for member in self.group.members if member.traces and not member.has_node
        )
        member = next(rejected, None)
        if member is None or (pod := self.cluster.waiting.get(member.pod)) is None:
            return
        # Without a controller, every pod would need a change of its own, so only nodes are changed.
        has_one_template = pod.pod.metadata.controller is not None or len(self.group.members) == 1
        kinds = (NodeEdit, PodEdit) if has_one_template else (NodeEdit,)
        for name, trace in islice(member.traces.items(), _MAX_NODES):
            if len(trace.causes) == 1:  # One edit removes only one cause.
                pod_and_node = PodAndRejectingNode(pod, self.cluster.nodes[name], self.cluster)
                edits = edits_against_cause(trace.causes[0], pod_and_node)
                yield from (edit for edit in edits if isinstance(edit, kinds))

    def _new_node_edits(self) -> Iterator[Edit]:
        """Yield at most one edit, which adds a copy of an existing node.

        It copies the node on which a pod of the group comes closest to fitting.
        """
        shortfall_by_node: dict[str, int] = {}
        for member in self.group.members:
            for name, trace in member.traces.items():
                # An empty copy helps against anti-affinity, and against causes that have an amount.
                amounts = [cause.missing_amount() for cause in trace.causes]
                is_anti_affinity = all(
                    isinstance(cause, PodAntiAffinityConflict | RepelledByPod)
                    for cause in trace.causes
                )
                # `missing_amount` is None for a cause without an amount, such as a taint.
                if amounts and (is_anti_affinity or None not in amounts):
                    shortfall_by_node.setdefault(name, sum(amount or 0 for amount in amounts))
        if not shortfall_by_node:
            shortfall_by_node = dict.fromkeys(self._node_with_scarce_resources(), 0)
        requests = self.cluster.view(self.pending_pod()).spec_requests
        for name in sorted(shortfall_by_node, key=shortfall_by_node.__getitem__):
            if edit := node_like(self.cluster.nodes[name]):
                yield edit.with_capacity_for(requests, self.cluster)
                return

    def _node_with_scarce_resources(self) -> Iterator[str]:
        """Yield the name of the node that has the most of the resources that the pod group lacks.

        Nodes are compared by their allocatable amounts. Nothing is yielded unless the cluster or
        the queue is short of a resource.
        """
        scarce: set[str] = set()
        for cause in (*self.group.not_admitted_causes, *self._member_causes()):
            if isinstance(cause, _CAPACITY_CAUSES):
                scarce.update(shortage.resource for shortage in cause.shortages)
        nodes = self.cluster.nodes.values()
        if scarce and nodes:
            largest = max(
                nodes, key=lambda node: [node.allocatable.get(name, 0) for name in sorted(scarce)]
            )
            yield largest.name

    def _min_member_edits(self) -> Iterator[Edit]:
        """Yield a cut of `minMember` to the pods that fit. `fit_amounts` may raise it again."""
        if (count := max(self.group.placed_count, 1)) < self.group.min_member:
            yield LowerMinMember(self.group.key, self.group.min_member, count)

    def _suspension_edits(self) -> Iterator[Edit]:
        """Yield edits that each suspend another admitted job of the queue that has not started."""
        for key, other in self.batch.groups.items():
            pod_group = self.cluster.snapshot.get(PodGroup, key)
            # A group in the phase Inqueue counts against its queue, although it does not run yet.
            holds_quota = other.queue == self.group.queue and other.phase_before == "Inqueue"
            if key == self.group.key or pod_group is None or not holds_quota:
                continue
            if job := job_of(pod_group, self.cluster.snapshot):
                yield SuspendJob(key, f"{job.namespace}/{job.name}")

    def _priority_edits(self) -> Iterator[Edit]:
        """Yield an edit that gives the group the highest PriorityClass. `fit_amounts` may lower it.

        Nothing is yielded if the group already has the highest priority in its queue, unless its
        class forbids preemption: then any class that allows it may do.
        """
        renewed_pods = self._pods_with_polite_class()
        priorities = [
            other.priority
            for key, other in self.batch.groups.items()
            if key != self.group.key and other.queue == self.group.queue
        ]
        if not priorities or (max(priorities) < self.group.priority and not renewed_pods):
            return
        classes = sorted(
            (item.value, item.name)
            for item in self.cluster.snapshot.all(PriorityClass).values()
            if not item.name.startswith("system-")
            and (
                item.preemption_policy != PREEMPT_NEVER
                if renewed_pods
                else item.value > self.group.priority
            )
        )
        if classes:
            *lower_classes, (value, name) = classes
            yield RaiseGroupPriority(
                self.group.key, value, name, tuple(lower_classes), renewed_pods
            )

    def _pods_with_polite_class(self) -> tuple[str, ...]:
        """Return the waiting pods that never preempt because of the class of their Volcano Job.

        Return none if the job would not simply create them again with its class.
        """
        snapshot = self.cluster.snapshot
        job = job_of(snapshot.all(PodGroup)[self.group.key], snapshot)
        if job is None or any(task.template.spec.priority_class_name for task in job.spec.tasks):
            return ()
        # For a Volcano Job, the deletion of a pod is an eviction.
        policies = chain(job.spec.policies, *(task.policies for task in job.spec.tasks))
        if any(policy.is_for_eviction for policy in policies):
            return ()
        waiting = (self.cluster.waiting.get(member.pod) for member in self.group.members)
        return tuple(
            view.key
            for view in waiting
            if view is not None and view.pod.spec.preemption_policy == PREEMPT_NEVER
        )

    # The replays that test the edits.

    def pending_pod(self) -> Pod:
        """Return a pending pod of the group, or an empty pod if the group has none yet."""
        waiting = (self.cluster.waiting.get(member.pod) for member in self.group.members)
        return next((view.pod for view in waiting if view is not None), Pod())

    @cached_property
    def _outcome_without_edits(self) -> Outcome:
        return self._outcome_in(self.batch)

    def _session_with(self, edits: Edits) -> _Session | None:
        """Return the session that decides about the group's pods after the edits.

        Return None if the session has no such group, or if the pods that it would get are unknown.
        """
        _, cluster = apply_all(edits, self.pending_pod(), self.cluster)
        if isinstance(edit := edits[0], PodEdit):
            waiting = (self.cluster.waiting.get(member.pod) for member in self.group.members)
            changed = [edit.apply_to_pod(view.pod) for view in waiting if view is not None]
            cluster = cluster.with_objects(changed)
        scheduler = self.scheduler
        for edit in edits:
            if isinstance(edit, SettingsEdit):
                scheduler = edit.apply_to_scheduler(scheduler)
        session = self._run_session(cluster, scheduler)
        group = session.batch.groups.get(self.group.key)
        if group is None:
            return None
        if not group.members and group.phase == "Inqueue":
            # The job creates its pods now; they are scheduled in the next session.
            with_pods = with_created_pods(self.group.key, cluster, self.server)
            return None if with_pods is None else self._run_session(with_pods, scheduler)
        return session

    def _evicts_in_vain(self, session: _Session) -> bool:
        """Return whether the session evicts for the group, which yet gets no node afterwards."""
        key = self.group.key
        nodes, victims = binds_and_evictions(session.batch.groups[key], session.batch)
        if nodes or not victims:
            return False
        cluster = BatchEvictions(session.batch, session.cluster).cluster_afterwards()
        batch = self._run_session(cluster, session.scheduler).batch
        nodes, _ = binds_and_evictions(batch.groups[key], batch)
        return not nodes

    def _outcome_in(self, batch: Batch) -> Outcome:
        """Return how far the group gets in a session.

        A pod that gets its node only once others are evicted counts as placed.
        """
        group = batch.groups[self.group.key]
        existing_pods = self.cluster.snapshot.all(Pod)
        # The members that need a node are those that are Pending now, or are yet to be created.
        waiting = [
            member
            for member in group.members
            if member.pod in self.cluster.waiting or member.pod not in existing_pods
        ]
        # Evictions within the group give it no further pod.
        own_pods = {member.pod for member in group.members}
        evicts_for_group = any(
            eviction.for_pod in own_pods and eviction.pod not in own_pods
            for eviction in batch.evictions
        )
        placed = [
            member
            for member in waiting
            if member.pod in batch.binds or (evicts_for_group and member.has_node)
        ]
        first_unplaced = next((member.pod for member in waiting if member not in placed), "")
        ready = sum(
            member.pod in existing_pods and existing_pods[member.pod].ready
            for member in group.members
        )
        name = ObjectName("PodGroup", *group.key.split("/", 1))
        return Outcome(
            Effect.of(name, wanted=len(group.members), before=ready, after=ready + len(placed)),
            ready=ready + len(placed),
            waiting=len(waiting),
            placed=len(placed),
            stop=Stop(StopCode.NO_NODE, first_unplaced) if first_unplaced else None,
            nodes=tuple(dict.fromkeys(member.node for member in placed)),
        )

    def _run_session(self, cluster: ClusterView, scheduler: Scheduler) -> _Session:
        stop_if_out_of_work()
        self.sessions += 1
        return _Session(cluster, scheduler, scheduler.run_batch_session(cluster))


def _raise_queue_amounts(
    kind: type[RaiseQueueAmount], queue: Queue, shortages: Iterable[QueueShortage], count: int
) -> Edits:
    """Return edits that raise a field of the queue, to hold `count` more of the request that fails.

    There is one edit for each resource in the field. One that is not short keeps its amount, and is
    included in case a later pod lacks it. Return () if a short resource is not in the field.
    """
    needed = {
        shortage.resource: round_up(shortage.resource, shortage.taken + shortage.asked * count)
        for shortage in shortages
    }
    current = {
        resource: scheduler_amount(resource, quantity)
        for resource, quantity in getattr(queue.spec, kind.field).items()
    }
    if not needed.keys() <= current.keys():
        return ()
    return tuple(
        kind(queue.name, resource, before, max(before, needed.get(resource, 0)))
        for resource, before in sorted(current.items())
    )
