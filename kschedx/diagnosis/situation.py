"""Sorts a pod into a broad category, its `Situation`, such as "too-small" or "full-now".

The category comes from replaying the scheduler's attempt for the pod. It is coarser than a
diagnosis, and orders lists of pods by severity. `classify_attempt` handles every case but one: if
all nodes were checked and reject the pod, `classify_unschedulable` decides.
"""

import enum
from collections.abc import Iterable, Sequence
from typing import Final

from kschedx.diagnosis.forecasts.if_pods_leave import PreemptionSummary, WhatIf
from kschedx.diagnosis.reported.placement import Nomination, Placement
from kschedx.diagnosis.resources.room import daemon_requests
from kschedx.model.cluster.scheduling.kube_gangs import gang_of
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.replay.engine.attempt import Attempt
from kschedx.replay.engine.causes.cause import NOT_CHECKED, Cause, FilterResult
from kschedx.replay.engine.causes.claims import StorageExhausted
from kschedx.replay.engine.causes.never_tried import SchedulerNotServed, SchedulingGated
from kschedx.replay.engine.causes.optional import TOO_FEW_DEVICES
from kschedx.replay.engine.causes.room import (
    ClaimInUse,
    DiskInUse,
    HostPortTaken,
    InsufficientResource,
    TooManyPods,
    VolumeLimitReached,
    exceeds_node,
)
from kschedx.replay.engine.traces import Traces


class Situation(enum.StrEnum):
    """The classes of a pod's scheduling state, in the order of lists: the most severe first."""

    REJECTED_BEFORE_NODES = "rejected-before-nodes"
    """The pod is rejected before any node is checked, typically for a missing or unbound claim."""
    NO_NODES = "no-nodes"
    PLACEMENT_EXCLUDES_ALL = "placement-excludes-all"
    """Placement rules exclude every node, regardless of free capacity."""
    TOO_SMALL = "too-small"
    """The nodes that the pod may use are too small for it, even without other workloads."""
    FULL_NOW = "full-now"
    """Some nodes would fit the pod, but other pods currently use their capacity."""
    ROLLOUT_DEADLOCK = "rollout-deadlock"
    """A rollout is stuck: this pod needs the old pods to go, but they stay until it runs."""
    VOLUME_ELSEWHERE = "volume-elsewhere"
    """The pod has a node, but cannot start because a volume is attached to another node."""
    PREEMPTION_BY_HAND = "preemption-by-hand"
    """Deleting pods of lower priority would help, but the scheduler does not evict them."""
    PREEMPTION_WILL_HELP = "preemption-will-help"
    SCHEDULER_ERROR = "scheduler-error"
    """The scheduler fails with an error before it can decide whether the pod fits."""
    SCHEDULER_NOT_SERVED = "scheduler-not-served"
    HELD_BY_GATES = "held-by-gates"
    NOT_CHECKED = "not-checked"
    """The result depends on something that the snapshot lacks or that kschedx does not model."""
    WAITING_FOR_TERMINATING = "waiting-for-terminating"
    """The pod fits once other pods have terminated."""
    BEING_DELETED = "being-deleted"
    FITS_NOW = "fits-now"
    ALREADY_PLACED = "already-placed"
    FINISHED = "finished"

    @property
    def is_problem(self) -> bool:
        """Whether the situation is a problem to report."""
        return self not in (Situation.FITS_NOW, Situation.ALREADY_PLACED, Situation.FINISHED)

    @property
    def rank(self) -> int:
        """The situation's position in the order of severity, with 0 for the most severe."""
        return list(Situation).index(self)


FITS_NO_NODE: Final = (
    Situation.PLACEMENT_EXCLUDES_ALL,
    Situation.TOO_SMALL,
    Situation.FULL_NOW,
    Situation.ROLLOUT_DEADLOCK,
    Situation.PREEMPTION_BY_HAND,
    Situation.PREEMPTION_WILL_HELP,
    Situation.WAITING_FOR_TERMINATING,
)
"""The situations in which every node was evaluated and rejects the pod."""

LACKS_A_NODE: Final = frozenset(
    {
        Situation.REJECTED_BEFORE_NODES,
        Situation.NO_NODES,
        Situation.PLACEMENT_EXCLUDES_ALL,
        Situation.TOO_SMALL,
        Situation.FULL_NOW,
        Situation.ROLLOUT_DEADLOCK,
        Situation.PREEMPTION_BY_HAND,
    }
)
"""The situations in which the scheduler never finds the pod a node by itself."""
_CAPACITY_CAUSES: Final = (
    InsufficientResource,
    TooManyPods,
    HostPortTaken,
    VolumeLimitReached,
    ClaimInUse,
    DiskInUse,
    StorageExhausted,
)
"""The causes that mean that a resource is used up or taken, such as cpu or a host port."""
CAPACITY_CODES: Final = frozenset(cause.code for cause in _CAPACITY_CAUSES)
_SITUATION_OF_HELD_POD: Final[frozendict[type[Cause], Situation]] = frozendict() | {
    SchedulerNotServed: Situation.SCHEDULER_NOT_SERVED,
    SchedulingGated: Situation.HELD_BY_GATES,
}
"""The situation for each cause that keeps the scheduler from trying a pod at all."""


def classify_attempt(
    attempt: Attempt,
    cluster: ClusterView,
    placement: Placement | None,
    nomination: Nomination | None,
) -> Situation | None:
    """Classify the pod's state, such as finished; None if every node was checked and rejects it.

    `placement` describes a pod that has a node, and `nomination` one that has a nominated node.
    """
    pod = attempt.pod.pod
    if pod.terminal:
        return Situation.FINISHED
    if pod.spec.node_name:
        waits_for_volume = placement is not None and placement.volumes
        return Situation.VOLUME_ELSEWHERE if waits_for_volume else Situation.ALREADY_PLACED
    if pod.terminating:
        return Situation.BEING_DELETED
    if attempt.pre_enqueue_rejection is not None:  # the pod does not enter the scheduling queue
        for cause in attempt.pre_enqueue_rejection.causes:
            if type(cause) in _SITUATION_OF_HELD_POD:
                return _SITUATION_OF_HELD_POD[type(cause)]
        return Situation.REJECTED_BEFORE_NODES
    return _classify_tried(attempt, cluster, nomination)


def _classify_tried(
    attempt: Attempt, cluster: ClusterView, nomination: Nomination | None
) -> Situation | None:
    """Classify a pod that the scheduler tries; None if every node was checked and rejects it."""
    if attempt.error:
        return Situation.SCHEDULER_ERROR
    if attempt.node_count == 0:
        return Situation.NO_NODES
    if attempt.best_nodes:
        # A node fits, but a plugin that is not modelled or the rest of a gang may hold the pod up.
        undecided = attempt.unmodelled_filters or gang_of(attempt.pod.pod, cluster.snapshot)
        return Situation.NOT_CHECKED if undecided else Situation.FITS_NOW
    # `then` has the causes that remain on the nominated node once the victims are gone.
    if nomination is not None and nomination.victims and not nomination.then:
        return Situation.WAITING_FOR_TERMINATING
    if attempt.outcome is FilterResult.NOT_CHECKED:
        return Situation.NOT_CHECKED
    # `prefilter_rejection` is a rejection before any node is checked, such as for an unbound claim.
    return None if attempt.prefilter_rejection is None else Situation.REJECTED_BEFORE_NODES


def classify_unschedulable(
    attempt: Attempt, cluster: ClusterView, preemption: PreemptionSummary | None, what_if: WhatIf
) -> Situation:
    """Return the Situation of a pod that fits no node.

    Ways to free capacity are checked first, such as preemption or waiting for terminating pods. If
    none helps, the result depends on why the nodes reject the pod.
    """
    if preemption is not None and preemption.nodes:
        return Situation.PREEMPTION_WILL_HELP
    # Each of these fields is set if that scenario, such as one without terminating pods, helps.
    if what_if.after_terminating is not None:
        return Situation.WAITING_FOR_TERMINATING
    if what_if.deadlock is not None or what_if.outdated is not None:
        return Situation.ROLLOUT_DEADLOCK
    if what_if.by_hand is not None:
        return Situation.PREEMPTION_BY_HAND
    return _classify_by_causes(attempt.grouped_traces, cluster)


def _classify_by_causes(traces: Traces, cluster: ClusterView) -> Situation:
    """Decide whether rules exclude all nodes, or the nodes are too small, or only full."""
    # Each group has nodes whose causes differ only in amounts, so one example stands for all.
    groups_lacking_only_room = []
    for group in traces.alike:
        causes = _certain_causes(group.first_trace.causes)
        if causes and all(map(_is_capacity_cause, causes)):
            groups_lacking_only_room.append(group)
    if not groups_lacking_only_room:
        return Situation.PLACEMENT_EXCLUDES_ALL

    for group in groups_lacking_only_room:
        if any(map(exceeds_node, group.first_trace.causes)):
            continue  # the pod asks for more than these nodes have in all
        for name, node_causes in group.causes_by_node.items():
            if not _is_too_small(cluster.nodes[name], _certain_causes(node_causes)):
                return Situation.FULL_NOW
    return Situation.TOO_SMALL


def _certain_causes(causes: Iterable[Cause]) -> list[Cause]:
    """Return the causes without those that only say that a rule could not be checked."""
    return [cause for cause in causes if cause.outcome is not NOT_CHECKED]


def _is_capacity_cause(cause: Cause) -> bool:
    """Return whether the cause is that the node has too little of something, not a rule."""
    if isinstance(cause, StorageExhausted) and not cause.capacities:
        return False  # the capacity is unknown, which does not mean that none is left
    if isinstance(cause, TOO_FEW_DEVICES.if_loaded):
        # A node without any matching device has the wrong hardware, not too little of it.
        return bool(cause.unmet_requests) and all(
            request.matching_count for request in cause.unmet_requests
        )
    return isinstance(cause, _CAPACITY_CAUSES)


def _is_too_small(node: NodeView, causes: Sequence[Cause]) -> bool:
    """Return whether the node is too small for the pod even if it ran only its DaemonSet pods."""
    return any(_remains_on_emptied_node(cause, node) for cause in causes)


def _remains_on_emptied_node(cause: Cause, node: NodeView) -> bool:
    """Return whether a lack of capacity would remain if the node ran only its DaemonSet pods."""
    if isinstance(cause, InsufficientResource):
        return cause.requested > cause.allocatable - daemon_requests(node, cause.resource)
    if isinstance(cause, TooManyPods):
        return cause.allocatable < 1
    if isinstance(cause, TOO_FEW_DEVICES.if_loaded):
        return any(
            request.matching_count < (request.count or 1) for request in cause.unmet_requests
        )
    return isinstance(cause, VolumeLimitReached) and cause.adding > cause.limit
