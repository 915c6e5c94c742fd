"""Tells how long a controller has been refused, and how to make it try again.

A controller whose pod the API server refuses tries again after a pause, which doubles with each
failure. So pods can be missing for minutes after the cause of the refusal has gone.
"""

from collections.abc import Sequence
from typing import Final

from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.status.events import events_of
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.wording.command_line import (
    NO_COMMAND,
    CommandLine,
)
from kschedx.model.cluster.wording.printed_commands import kubectl
from kschedx.model.cluster.workloads.ownership import pods_of, replica_sets_of
from kschedx.model.cluster.workloads.workload_progress import active_pods
from kschedx.model.snapshot.events import FAILED_CREATE
from kschedx.model.snapshot.kinds import APPLIED_WORKLOADS
from kschedx.model.snapshot.snapshot import Snapshot

MAX_PAUSE_SECONDS: Final = 1000
"""The longest pause of a controller between two tries, which is about 17 minutes."""


def first_refused_at(item: Object, pods: Sequence[Pod], snapshot: Snapshot) -> str:
    """Return the timestamp at which a workload's reported refusals began; empty if unknown."""
    if not isinstance(item, Workload):
        return ""
    last_created = max((pod.metadata.creation_timestamp or "" for pod in pods), default="")
    times = []
    for holder in (item, *replica_sets_of(snapshot, item)):
        for condition in holder.conditions:
            if (condition.type, condition.status) == ("ReplicaFailure", "True"):
                times.append(condition.last_transition_time or "")
        for event in events_of(snapshot, holder):
            # The pause starts anew with each pod that the controller has created.
            if event.reason == FAILED_CREATE and event.seen_at >= last_created:
                times.append(max(event.first_seen_at, last_created))
    return min(times, default="")


def names_to_retry(item: Object, snapshot: Snapshot) -> list[str]:
    """Return the objects that should create a workload's missing pods, as "kind/name"."""
    if not isinstance(item, APPLIED_WORKLOADS):
        return []
    owners = replica_sets_of(snapshot, item) if item.uses_replica_sets else (item,)
    names = []
    for owner in owners:
        if len(active_pods(pods_of(snapshot, owner))) < owner.desired_pods:
            names.append(f"{owner.kind_name.lower()}/{owner.name}")
    return names


def retry_command(item: Object, cluster: ClusterView) -> CommandLine:
    """Return the command that ends the pause of a workload's controller; empty if there is none."""
    names = names_to_retry(item, cluster.snapshot)
    if not names:
        return NO_COMMAND
    # Any update of the object that creates the pods makes its controller try again.
    annotation = f"retried-at={cluster.calendar.start:%Y%m%dT%H%M%S}"
    return kubectl("annotate", *names, "-n", item.namespace, "--overwrite", annotation)
