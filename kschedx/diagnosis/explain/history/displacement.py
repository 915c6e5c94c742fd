"""Finds the pods that preempted a pod's predecessor, or got its node just as it was replaced."""

import math
from collections.abc import Callable, Iterable, Sequence
from itertools import islice
from typing import Final

from kschedx.base.record import replace
from kschedx.base.words import format_count, join_few_names
from kschedx.diagnosis.explain.evidence import Evidence
from kschedx.diagnosis.explain.history.change import ChangeCode, RecentChange, Suspect
from kschedx.diagnosis.explain.history.period import Period, has_older_claim
from kschedx.diagnosis.explain.reported.preempted import Preemptions
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.cluster.clock import (
    format_nearest,
    grace_period,
    seconds_between,
)
from kschedx.model.cluster.history.growth import ScalingHistory
from kschedx.model.cluster.ownership import rollable_owner, workload_kind
from kschedx.model.cluster.pod_workload import BARE_POD, top_workload, workload_kind_and_name
from kschedx.model.cluster.references import ObjectName
from kschedx.model.cluster.revisions import is_of_revision
from kschedx.model.snapshot.snapshot import Snapshot

_MAX_GAP_SECONDS: Final = 15
"""How long a controller and the scheduler may take to react once the old pod has stopped."""
_MAX_NODES: Final = 3
"""On this many nodes, the pod is replayed without the pods that have just come."""


def displacement_of(evidence: Evidence) -> Suspect | None:
    """Return who has the place of the pod's predecessor; None if the pod replaces none."""
    if evidence.subject is not None or not (evidence.exists and evidence.left):
        return None
    return _preemption(evidence) or _taken_place(evidence)


def _suspect(code: ChangeCode, pods: Sequence[Pod], what: str, evidence: Evidence) -> Suspect:
    """Return the change that these pods have made. The first names its object."""
    who = workloads_of(pods, evidence)
    kind, name = workload_kind_and_name(pods[0], evidence.snapshot)
    item = ObjectName(Pod.kind_name if kind == BARE_POD else kind, pods[0].namespace, name)
    nodes = tuple(sorted({pod.spec.node_name for pod in pods} - {""}))
    return Suspect(RecentChange(code, item, who, what, nodes=nodes), tuple(pods))


def _preemption(evidence: Evidence) -> Suspect | None:
    found = Preemptions.of(evidence)
    if found is None or not (found.are_of_predecessor and found.preemptors):
        return None
    what = (
        f"preempted {format_count(len(found.events), 'pod')} of this workload{found.with_classes}"
    )
    suspect = _suspect(ChangeCode.PREEMPTED, found.preemptors, what, evidence)
    return replace(suspect, change=suspect.change.dated(found.time, evidence.cluster.calendar))


def _taken_place(evidence: Evidence) -> Suspect | None:
    pod = evidence.pod
    cluster = evidence.cluster
    if evidence.shortage is None or evidence.replay_in is None or evidence.gets_new_node:
        return None
    if (window := _time_of_replacement(evidence)) is None:
        return None
    own = top_workload(pod, evidence.snapshot)

    def newcomers(node: str) -> list[Pod]:
        pods = (view.pod for view in cluster.nodes[node].pods if not view.terminating)
        new = (each for each in pods if window[0] <= (each.status.start_time or "") <= window[1])
        others = (each for each in new if top_workload(each, evidence.snapshot) != own)
        return sorted(others, key=lambda each: (-_waited(each), each.key))

    by_node = (
        (name, pods) for name in evidence.funnel.remaining_nodes if (pods := newcomers(name))
    )
    for name, pods in islice(by_node, _MAX_NODES):

        def fits_without(gone: Iterable[Pod], node: str = name) -> bool:
            assert evidence.replay_in is not None
            without = cluster.without_pods(each.key for each in gone)
            return node in evidence.replay_in(pod, without).attempt.feasible

        if fits_without(pods):
            needed = _needed(pods, fits_without, evidence.snapshot)
            what = f"got {name} when this pod was replaced"
            if (waited := _waited(needed[0])) > _MAX_GAP_SECONDS:
                what = f"had a pod Pending for {format_nearest(int(waited))}, which {what}"
            suspect = _suspect(ChangeCode.PLACE_TAKEN, needed, what, evidence)
            change = suspect.change.dated(needed[0].status.start_time, cluster.calendar)
            return replace(suspect, change=replace(change, suffices=True))
    return None


def _needed(
    pods: Sequence[Pod], fits_without: Callable[[Sequence[Pod]], bool], snapshot: Snapshot
) -> Sequence[Pod]:
    """Leave out the workloads whose pods only happened to come at the same time."""
    for workload in reversed(dict.fromkeys(top_workload(pod, snapshot) for pod in pods)):
        others = [pod for pod in pods if top_workload(pod, snapshot) != workload]
        if others and fits_without(others):
            pods = others
    return pods


def _waited(pod: Pod) -> float:
    return max(seconds_between(pod.metadata.creation_timestamp, pod.status.start_time), 0)


def _time_of_replacement(evidence: Evidence) -> tuple[str, str] | None:
    """Return from when until when the place of the pod's predecessor was open to others.

    The result is None unless the pod has the predecessor's claim, or a rollout has stopped that.
    """
    pod = evidence.pod
    snapshot = evidence.snapshot
    calendar = evidence.cluster.calendar
    item = rollable_owner(pod, snapshot)
    created = calendar.seconds(pod.metadata.creation_timestamp)
    kind = workload_kind(pod.metadata.controller)
    if created is None or (item is not None and item.needs_spare_capacity):
        return None
    has_its_claim = not kind.has_anonymous_pods and has_older_claim(pod, snapshot)
    is_rolled = item is not None and _is_rolled_out(pod, item, evidence)
    if not (pod.metadata.controller and (has_its_claim or is_rolled)):
        return None
    # A ReplicaSet creates the new pod while the old one is still stopping.
    latest = created + _MAX_GAP_SECONDS + (grace_period(pod) if kind.has_anonymous_pods else 0)
    return calendar.timestamp(created - _MAX_GAP_SECONDS), calendar.timestamp(latest)


def _is_rolled_out(pod: Pod, item: Rollable, evidence: Evidence) -> bool:
    """Return whether the pod is part of a rollout that has not completed, and of no scale-up."""
    period = Period.of(item, evidence.cluster)
    if period is None or period.revision is None or is_of_revision(pod, period.revision):
        return False
    growth = ScalingHistory(item, evidence.snapshot).growth()
    gap = seconds_between(growth.at, pod.metadata.creation_timestamp) if growth else math.inf
    return abs(gap) > _MAX_GAP_SECONDS


def workloads_of(pods: Iterable[Pod], evidence: Evidence) -> str:
    """Return the names of these pods' workloads."""
    return join_few_names(list(dict.fromkeys(map(evidence.workload_of, pods))))
