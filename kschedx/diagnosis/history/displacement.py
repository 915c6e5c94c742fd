"""Finds the pods that have taken a Pending pod's place.

The pod's *predecessor* is the pod that it replaces, such as the earlier db-0. Other pods may have
preempted the predecessor. Or they may have got its node in the short time between its end and the
scheduling of the new pod. The result is a `Suspect`: a recent change that may be to blame, with the
pods that it has added.
"""

import math
from collections.abc import Iterable, Iterator, Sequence
from itertools import islice
from typing import Final

from kschedx.base.record import replace
from kschedx.base.words import format_count, join_few_names
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.history.change import ChangeCode, RecentChange, Suspect
from kschedx.diagnosis.history.period import Period, has_older_claim
from kschedx.diagnosis.reported.preempted import Preemptions
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.cluster.clock import (
    format_nearest,
    grace_period,
    seconds_between,
)
from kschedx.model.cluster.history.growth import ScalingHistory
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.ownership import rollable_owner, workload_kind
from kschedx.model.cluster.workloads.pod_workload import (
    BARE_POD,
    top_workload,
    workload_kind_and_name,
)
from kschedx.model.cluster.workloads.revisions import is_of_revision

_MAX_GAP_SECONDS: Final = 15
"""How long a controller and the scheduler may take to react once the old pod has stopped."""
_MAX_NODES: Final = 3
"""The most nodes on which to test whether the pod would fit without newly arrived pods."""


def displacement_of(evidence: Evidence) -> Suspect | None:
    """Return the change by which other pods took the place of the pod's predecessor, or None."""
    # Only a real pod that nodes reject can have lost its place, and no whole workload (`subject`).
    if evidence.subject is not None or not (evidence.pod_exists and evidence.remaining_groups):
        return None
    return _find_preemption(evidence) or _find_taken_place(evidence)


def _make_suspect(code: ChangeCode, pods: Sequence[Pod], what: str, evidence: Evidence) -> Suspect:
    """Return the arrival of these pods as a suspect. `what` says in words what they did.

    The workload of the first pod counts as the changed object.
    """
    who = workload_names(pods, evidence)
    kind, name = workload_kind_and_name(pods[0], evidence.snapshot)
    workload = ObjectName(Pod.kind_name if kind == BARE_POD else kind, pods[0].namespace, name)
    nodes = tuple(sorted({pod.spec.node_name for pod in pods} - {""}))
    return Suspect(RecentChange(code, workload, who, what, nodes=nodes), added_objects=tuple(pods))


def _find_preemption(evidence: Evidence) -> Suspect | None:
    """Return the preemption of the pod's predecessor, if events show it and a preemptor exists."""
    preemptions = Preemptions.of(evidence)
    if preemptions is None or not (
        preemptions.has_preempted_predecessor and preemptions.preemptors
    ):
        return None
    victims = format_count(len(preemptions.events), "pod")
    what = f"preempted {victims} of this workload{preemptions.priority_class_phrase}"
    suspect = _make_suspect(ChangeCode.PREEMPTED, preemptions.preemptors, what, evidence)
    change = suspect.change.with_time(preemptions.time, evidence.cluster.calendar)
    return replace(suspect, change=change)


def _find_taken_place(evidence: Evidence) -> Suspect | None:
    """Return the pods that got a node just as the pod was replaced, if it fits without them."""
    cluster = evidence.cluster
    # The pod must lack room, with no new node in sight. The test needs the function
    # `replay_in_cluster`.
    if evidence.shortage is None or evidence.replay_in_cluster is None or evidence.gets_new_node:
        return None
    window = _time_of_replacement(evidence)
    if window is None:
        return None
    for node, newcomers in islice(_newcomers_by_node(window, evidence), _MAX_NODES):
        if not _fits_without(newcomers, node, evidence):
            continue
        takers = _pods_in_the_way(newcomers, node, evidence)
        what = f"got {node} when this pod was replaced"
        waited = _seconds_pending(takers[0])
        if waited > _MAX_GAP_SECONDS:
            what = f"had a pod Pending for {format_nearest(int(waited))}, which {what}"
        suspect = _make_suspect(ChangeCode.PLACE_TAKEN, takers, what, evidence)
        change = suspect.change.with_time(takers[0].status.start_time, cluster.calendar)
        return replace(suspect, change=replace(change, suffices=True))
    return None


def _newcomers_by_node(
    window: tuple[str, str], evidence: Evidence
) -> Iterator[tuple[str, list[Pod]]]:
    """Yield each usable node on which pods of other workloads started in `window`, with those pods.

    The pod that had been Pending the longest comes first.
    """
    earliest, latest = window
    own_workload = top_workload(evidence.pod, evidence.snapshot)
    for node in evidence.funnel.remaining_nodes:
        newcomers = []
        for view in evidence.cluster.nodes[node].pods:
            if view.terminating or not earliest <= (view.pod.status.start_time or "") <= latest:
                continue
            if top_workload(view.pod, evidence.snapshot) != own_workload:
                newcomers.append(view.pod)
        if newcomers:
            yield node, sorted(newcomers, key=lambda pod: (-_seconds_pending(pod), pod.key))


def _fits_without(pods: Iterable[Pod], node: str, evidence: Evidence) -> bool:
    """Return whether the Pending pod would fit the node if these pods were gone."""
    assert evidence.replay_in_cluster is not None
    cluster = evidence.cluster.without_pods(pod.key for pod in pods)
    return node in evidence.replay_in_cluster(evidence.pod, cluster).attempt.feasible_nodes


def _pods_in_the_way(pods: Sequence[Pod], node: str, evidence: Evidence) -> Sequence[Pod]:
    """Return those of the newly arrived `pods` that must go for the Pending pod to fit the node.

    This leaves out the workloads whose pods only happened to arrive at the same time.
    """
    snapshot = evidence.snapshot
    for workload in reversed(dict.fromkeys(top_workload(pod, snapshot) for pod in pods)):
        others = [pod for pod in pods if top_workload(pod, snapshot) != workload]
        if others and _fits_without(others, node, evidence):
            pods = others
    return pods


def _seconds_pending(pod: Pod) -> float:
    """Return the seconds from the pod's creation until it started on its node."""
    return max(seconds_between(pod.metadata.creation_timestamp, pod.status.start_time), 0)


def _time_of_replacement(evidence: Evidence) -> tuple[str, str] | None:
    """Return the two timestamps between which the predecessor's place was open to other pods.

    Return None unless there is a sign of a predecessor: the pod has a claim that is older than
    itself, or it belongs to a rollout that stops old pods first.
    """
    pod = evidence.pod
    snapshot = evidence.snapshot
    calendar = evidence.cluster.calendar
    workload = rollable_owner(pod, snapshot)
    created = calendar.seconds_from_start(pod.metadata.creation_timestamp)
    kind = workload_kind(pod.metadata.controller)
    # A rollout that needs spare capacity keeps the old pod, so no place has been given up.
    if created is None or (workload is not None and workload.needs_spare_capacity):
        return None
    # Anonymous pods, such as a ReplicaSet's, have random names, and so no claim of their own.
    has_inherited_claim = not kind.has_anonymous_pods and has_older_claim(pod, snapshot)
    is_in_rollout = workload is not None and _is_created_by_rollout(pod, workload, evidence)
    if not (pod.metadata.controller and (has_inherited_claim or is_in_rollout)):
        return None
    # A ReplicaSet creates the new pod while the old one is still stopping.
    latest = created + _MAX_GAP_SECONDS + (grace_period(pod) if kind.has_anonymous_pods else 0)
    return calendar.timestamp(created - _MAX_GAP_SECONDS), calendar.timestamp(latest)


def _is_created_by_rollout(pod: Pod, workload: Rollable, evidence: Evidence) -> bool:
    """Return whether the pod was created by an unfinished rollout, and not by a scale-up."""
    period = Period.of(workload, evidence.cluster)
    if (
        period is None
        or period.last_working_revision is None
        or is_of_revision(pod, period.last_working_revision)
    ):
        return False
    growth = ScalingHistory(workload, evidence.snapshot).last_growth()
    seconds_since_scale_up = (
        seconds_between(growth.at, pod.metadata.creation_timestamp) if growth else math.inf
    )
    return abs(seconds_since_scale_up) > _MAX_GAP_SECONDS


def workload_names(pods: Iterable[Pod], evidence: Evidence) -> str:
    """Return the names of these pods' workloads."""
    return join_few_names(list(dict.fromkeys(map(evidence.workload_of, pods))))
