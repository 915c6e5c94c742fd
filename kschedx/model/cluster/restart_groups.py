"""Finds the pods that stop too if a pod is deleted, such as the workers of a leader."""

from collections.abc import Iterable

from kschedx.model.api.pod import Pod
from kschedx.model.cluster.ownership import labelled_owner
from kschedx.model.ecosystem.pod_replacement import LEADER_AND_WORKERS, RESTART_GROUPS, RestartGroup
from kschedx.model.snapshot.snapshot import Snapshot


def stopped_with(keys: Iterable[str], snapshot: Snapshot) -> dict[str, bool]:
    """Return the other pods that may stop if these are deleted, and whether that is certain."""
    pods = snapshot.all(Pod)
    found = dict[str, bool]()
    deleted = {key: pods[key] for key in keys if key in pods}
    for pod in (each for each in deleted.values() if not each.terminating):
        for group in RESTART_GROUPS:
            if any(label not in pod.labels for label in group.labels):
                continue
            shared = {label: pod.labels[label] for label in group.labels}.items()
            members = [
                other
                for other in pods.values()
                if other.namespace == pod.namespace and shared <= other.labels.items()
                if not (other.terminal or other.terminating)
            ]
            if (certain := _restarts(group, pod, members, snapshot)) is not None:
                found |= {each.key: certain or found.get(each.key, False) for each in members}
    return {key: found[key] for key in sorted(found) if key not in deleted}


def _restarts(group: RestartGroup, pod: Pod, members: list[Pod], snapshot: Snapshot) -> bool | None:
    """Return whether the pod's loss is certain to restart its group; None if it does not."""
    if group.leader is None or group.leader in pod.labels.items():
        return group.certain
    if group is not LEADER_AND_WORKERS:
        return None
    owner = labelled_owner(pod, snapshot)
    if owner is None:
        return False
    if not owner.restarts_group(starting=any(each.status.phase == "Pending" for each in members)):
        return None
    # A group that lacks a pod counts as starting, but the pod may only be missing in the snapshot.
    return len(members) == owner.group_size or owner.restarts_group(starting=True)
