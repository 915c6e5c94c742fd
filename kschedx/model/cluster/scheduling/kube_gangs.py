"""Finds a pod's group for the gang scheduling that is built into kube-scheduler.

A pod can stay Pending because its group does not exist, or has too few pods. A pod names its group
in one of two ways: `spec.schedulingGroup` names a PodGroup, and `spec.workloadRef` names a group
inside a Workload object.
"""

from kschedx.base.record import Record
from kschedx.model.api.pod import Pod
from kschedx.model.api.scheduling import GroupPolicy, KubePodGroup, KubeWorkload
from kschedx.model.snapshot.snapshot import Snapshot


class KubeGang(Record):
    """A group of pods that kube-scheduler must start together (a gang).

    It holds only facts from the snapshot. kschedx does not simulate how the gang is scheduled.
    """

    name: str
    """The group's name in messages: "PodGroup train" or "group workers of Workload train"."""
    exists: bool | None
    """Whether the group exists; None if that is unknown."""
    min_count: int = 0
    """The number of pods that must start together; 0 if the group is missing or was not read."""
    unschedulable_message: str = ""
    """Why the scheduler could not place the group, according to its status; otherwise empty."""


def gang_of(pod: Pod, snapshot: Snapshot) -> KubeGang | None:
    """Return the pod's gang; None if it is in no group, or in one with the policy `basic`."""
    group_ref = pod.spec.scheduling_group
    workload_ref = pod.spec.workload_ref
    policy: GroupPolicy | None = None
    condition = ""
    if group_ref is not None:
        object_name = group_ref.pod_group_name or ""
        name = f"PodGroup {object_name}"
        kind_was_read = snapshot.was_read(KubePodGroup, pod.namespace)
        if pod_group := snapshot.get(KubePodGroup, f"{pod.namespace}/{object_name}"):
            policy = pod_group.spec.scheduling_policy
            condition = _failure_message(pod_group)
    elif workload_ref is not None:
        object_name = workload_ref.name
        name = f"group {workload_ref.pod_group} of Workload {object_name}"
        kind_was_read = snapshot.was_read(KubeWorkload, pod.namespace)
        workload = snapshot.get(KubeWorkload, f"{pod.namespace}/{object_name}")
        groups = workload.spec.pod_groups if workload is not None else ()
        policy = next(
            (group.policy for group in groups if group.name == workload_ref.pod_group), None
        )
    else:
        return None

    if policy is not None:
        if policy.gang is None:
            return None
        return KubeGang(
            name, exists=True, min_count=policy.gang.min_count, unschedulable_message=condition
        )
    # The group was not found, which does not always prove that it is missing. Older snapshot files
    # lack the group's name, and a live cluster's groups are read only for pods that exist there.
    is_known_missing = kind_was_read and object_name and pod.metadata.uid
    return KubeGang(name if object_name else "a group", exists=False if is_known_missing else None)


def _failure_message(pod_group: KubePodGroup) -> str:
    """Return the message or reason of the group's first False condition; "" if it has none."""
    for condition in pod_group.status.conditions:
        if condition.status == "False":
            return condition.message or condition.reason
    return ""


def count_members(pod: Pod, snapshot: Snapshot) -> int:
    """Count the pods in this pod's group, including the pod itself but not finished pods."""
    references = pod.spec.scheduling_group, pod.spec.workload_ref
    return 1 + sum(
        (other.spec.scheduling_group, other.spec.workload_ref) == references
        and other.namespace == pod.namespace
        and other.name != pod.name
        and not other.terminal
        for other in snapshot.all(Pod).values()
    )
