"""Finds a pod's group for the gang scheduling that is built into kube-scheduler."""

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
    condition: str = ""
    """Why the scheduler could not place the group, according to its status; otherwise empty."""


def gang_of(pod: Pod, snapshot: Snapshot) -> KubeGang | None:
    """Return the pod's gang; None if it is in no group, or in one with the policy `basic`."""
    group = pod.spec.scheduling_group
    workload = pod.spec.workload_ref
    policy: GroupPolicy | None = None
    condition = ""
    if group is not None:
        declared = group.pod_group_name or ""
        name = f"PodGroup {declared}"
        read = snapshot.read(KubePodGroup, pod.namespace)
        if found := snapshot.get(KubePodGroup, f"{pod.namespace}/{declared}"):
            failed = (each for each in found.status.conditions if each.status == "False")
            policy = found.spec.scheduling_policy
            condition = next((each.message or each.reason for each in failed), "")
    elif workload is not None:
        declared = workload.name
        name = f"group {workload.pod_group} of Workload {declared}"
        read = snapshot.read(KubeWorkload, pod.namespace)
        holder = snapshot.get(KubeWorkload, f"{pod.namespace}/{declared}")
        groups = holder.spec.pod_groups if holder is not None else ()
        policy = next((each.policy for each in groups if each.name == workload.pod_group), None)
    else:
        return None
    if policy is not None:
        if policy.gang is None:
            return None
        count = policy.gang.min_count
        return KubeGang(name, exists=True, min_count=count, condition=condition)
    # Older snapshots lack the name, and a live cluster's groups are read only for existing pods.
    known = read and declared and pod.metadata.uid
    return KubeGang(name if declared else "a group", False if known else None)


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
