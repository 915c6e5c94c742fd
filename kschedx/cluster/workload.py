"""A workload's pods: those that exist, those that wait, and those that were never created and why."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from kschedx.api.pod import Pod
from kschedx.api.policy import ResourceQuota
from kschedx.api.published import published
from kschedx.api.record import Record
from kschedx.api.release import Release
from kschedx.api.words import counted
from kschedx.api.workloads.replicaset import ReplicaSet
from kschedx.api.workloads.workload import Workload
from kschedx.cluster.accounting import Accounting
from kschedx.cluster.ownership import (
    Owner,
    controllers,
    owner_of,
    pods_by_owner,
    pods_of,
    replica_sets_of,
)
from kschedx.cluster.pod_creation import next_pod_of, quota_refusals, refusals
from kschedx.cluster.views import PodView
from kschedx.snapshot.admission.admit import Admission
from kschedx.snapshot.kinds import WORKLOADS
from kschedx.snapshot.snapshot import Snapshot

_RECORDED: Final = "creation-refused"
"""What a controller has recorded."""
_EXPECTED: Final = ("ordered-ready", "paused", "suspended")
"""Nothing is wrong: the workload itself creates no more pods for now."""


class NotCreated(Record):
    """Why a pod that the workload wants does not exist."""

    code: str
    message: str


class WorkloadState(Record):
    """How many pods the workload wants and has."""

    kind: str
    namespace: str
    name: str
    wanted: int
    existing: int
    """Living pods that are not being deleted."""
    pending: int
    """Of these, those without a node."""
    not_created: tuple[NotCreated, ...] = ()
    """The causes that the snapshot shows, where pods are missing."""

    @published
    def missing(self) -> int:
        """Pods that are wanted and do not exist."""
        return max(0, self.wanted - self.existing)

    @published
    def message(self) -> str:
        """Why pods are missing, in one sentence; empty if none are, or if it is not known."""
        if not self.missing or not self.not_created:
            return ""
        causes = [cause for cause in self.not_created if cause.code != _RECORDED]
        verb = "is" if self.missing == 1 else "are"
        pods = f"{self.missing} of {counted(self.wanted, 'pod')} {verb} not created"
        return f"{pods}: {(causes or self.not_created)[0].message}"


def state_of(snapshot: Snapshot, workload: Workload, server: Release) -> WorkloadState:
    """Count the workload's pods, and look for what keeps the missing ones from being created."""
    return _state(snapshot, workload, pods_of(snapshot, workload), server)


def _state(
    snapshot: Snapshot, workload: Workload, all_pods: Iterable[Pod], server: Release
) -> WorkloadState:
    pods = [pod for pod in all_pods if not pod.terminal]
    living = [pod for pod in pods if not pod.terminating]
    wanted = _wanted(snapshot, workload)
    not_created: tuple[NotCreated, ...] = ()
    if wanted > len(living):
        not_created = tuple(dict.fromkeys(_obstacles(snapshot, workload, living, server)))
    elif workload.suspended:
        not_created = (NotCreated("suspended", f"the {workload.kind} is suspended"),)
    elif workload.uses_replica_sets:
        not_created = tuple(_without_replica_set(workload))
    return WorkloadState(
        kind=workload.kind,
        namespace=workload.namespace,
        name=workload.name,
        wanted=wanted,
        existing=len(living),
        pending=sum(not pod.spec.node_name for pod in living),
        not_created=not_created,
    )


def lacking_pods(
    snapshot: Snapshot, namespace: str | None, server: Release
) -> Iterator[WorkloadState]:
    """Workloads whose pods are not created, if the snapshot shows why. O(pods + workloads)."""
    if not snapshot.read(Pod):
        return
    pods = pods_by_owner(snapshot)
    rolled = {owner_of(item.metadata) for item in snapshot.all(ReplicaSet).values()}
    short: dict[Owner, Workload] = {}
    for kind in WORKLOADS:
        for item in snapshot.all(kind).values():
            if namespace not in (None, item.namespace):
                continue
            own = Owner.of(item)
            if item.uses_replica_sets and own in rolled:
                continue  # its ReplicaSets say how many pods it lacks
            living = [p for p in pods.get(own, ()) if not p.terminal and not p.terminating]
            if _wanted(snapshot, item) > len(living):
                top = next(reversed((item, *controllers(item, snapshot))))
                short.setdefault(Owner.of(top), top)
    for owner, workload in sorted(short.items()):
        state = _state(snapshot, workload, pods.get(owner, ()), server)
        if state.missing and any(cause.code not in _EXPECTED for cause in state.not_created):
            yield state


def _wanted(snapshot: Snapshot, workload: Workload) -> int:
    sets = replica_sets_of(snapshot, workload)
    # In a rollout old and new pods exist side by side.
    return (
        max(workload.desired_pods, sum(item.replicas for item in sets))
        if sets
        else workload.desired_pods
    )


def _obstacles(
    snapshot: Snapshot, workload: Workload, living: Sequence[Pod], server: Release
) -> Iterator[NotCreated]:
    yield from _recorded_failures(snapshot, workload)
    admission = Admission(snapshot, server)
    pod, accounting = next_pod_of(workload, admission), Accounting.of(server)
    others = (
        PodView.of(other, accounting)
        for other in snapshot.all(Pod).values()
        if other.namespace == workload.namespace and not other.terminal
    )
    quotas = snapshot.all(ResourceQuota).values()
    exceeded = quota_refusals(PodView.of(pod, accounting), quotas, others, by_status=True)
    for refusal in (*refusals(pod, admission), *exceeded):
        yield NotCreated(refusal.code, refusal.message)
    if workload.creates_pods_in_order:
        for pod in living:
            ready = pod.condition("Ready")
            if ready is None or ready.status != "True":
                message = f"the next pod waits until {pod.name} is Ready (OrderedReady)"
                yield NotCreated("ordered-ready", message)
                return
    if workload.paused:
        yield NotCreated("paused", f"the {workload.kind} is paused")


def _without_replica_set(workload: Workload) -> Iterator[NotCreated]:
    """A rollout that has not begun: the API server refuses the new ReplicaSet."""
    for condition in workload.conditions:
        if (condition.type, condition.reason) == ("Progressing", "ReplicaSetCreateError"):
            yield NotCreated("replica-set-refused", condition.message)


def _recorded_failures(snapshot: Snapshot, workload: Workload) -> Iterator[NotCreated]:
    """What the controller itself has recorded, such as a refusal of the API server."""
    for holder in (workload, *replica_sets_of(snapshot, workload)):
        for condition in holder.conditions:
            if condition.type == "ReplicaFailure" and condition.status == "True":
                message = f"{condition.reason}: {condition.message}".strip(": ")
                yield NotCreated(_RECORDED, message)
