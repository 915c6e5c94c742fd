"""Finds the pods that stop too if a pod is deleted, such as the workers of a leader.

Some operators restart a whole group of pods when one member is lost: evicting the driver of a Spark
application also ends its executors. The table `RESTART_GROUPS` says for each such product which
labels identify a group, and which pod is its leader.
"""

from collections.abc import Iterable

from kschedx.model.api.pod import Pod
from kschedx.model.cluster.workloads.ownership import workload_named_by_label
from kschedx.model.ecosystem.pod_replacement import LEADER_AND_WORKERS, RESTART_GROUPS, RestartGroup
from kschedx.model.snapshot.snapshot import Snapshot


def pods_stopped_with(keys: Iterable[str], snapshot: Snapshot) -> dict[str, bool]:
    """Return the other pods that may stop if the pods with these keys are deleted.

    The result maps each such pod's "namespace/name" to whether it is certain to stop.
    """
    pods = snapshot.all(Pod)
    stopped: dict[str, bool] = {}
    deleted = {key: pods[key] for key in keys if key in pods}
    for pod in deleted.values():
        if pod.terminating:
            continue
        for group in RESTART_GROUPS:
            if any(label not in pod.labels for label in group.shared_label_keys):
                continue
            members = _members_of(group, pod, pods.values())
            is_certain = _restart_certainty(group, pod, members, snapshot)
            if is_certain is None:
                continue
            for member in members:
                stopped[member.key] = is_certain or stopped.get(member.key, False)
    return {key: stopped[key] for key in sorted(stopped) if key not in deleted}


def _members_of(group: RestartGroup, pod: Pod, all_pods: Iterable[Pod]) -> list[Pod]:
    """Return the pods in the same group as `pod` that have not ended and are not being deleted."""
    group_labels = {label: pod.labels[label] for label in group.shared_label_keys}.items()
    return [
        other
        for other in all_pods
        if other.namespace == pod.namespace and group_labels <= other.labels.items()
        if not (other.terminal or other.terminating)
    ]


def _restart_certainty(
    group: RestartGroup, pod: Pod, members: list[Pod], snapshot: Snapshot
) -> bool | None:
    """Return how certain it is that the loss of `pod` restarts its group.

    True means certainly, False means possibly, and None means that the group does not restart.
    """
    if group.leader_label is None or group.leader_label in pod.labels.items():
        return group.certain
    if group is not LEADER_AND_WORKERS:
        return None
    # The pod is a worker of a LeaderWorkerSet, whose restartPolicy decides.
    leader_worker_set = workload_named_by_label(pod, snapshot)
    if leader_worker_set is None:
        return False
    is_starting = any(member.status.phase == "Pending" for member in members)
    if not leader_worker_set.restarts_group(starting=is_starting):
        return None
    # A group that lacks a pod counts as starting, but the pod may only be missing in the snapshot.
    is_complete = len(members) == leader_worker_set.group_size
    return is_complete or leader_worker_set.restarts_group(starting=True)
