"""Names the workload that a pod belongs to, such as Deployment web for the pod web-5d9c7-x2x4f.

Use `top_workload` unless you need the special behaviour of another function. The functions differ
for the pod of a CronJob, for a bare pod (one without a controller), and if the owner is not in the
snapshot. All build on `template_owner` and `top_controller_of` in `ownership.py`.
"""

from typing import Final

from kschedx.model.api.pod import Pod
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.ownership import (
    Owner,
    owner_of,
    pod_owner_kind,
    template_owner,
    top_controller_of,
    workload_kind,
)
from kschedx.model.ecosystem.pod_replacement import PARENT_RESOURCES
from kschedx.model.ecosystem.top_owners import TOPS_BY_LABEL
from kschedx.model.snapshot.snapshot import Snapshot

BARE_POD: Final = "pod"
"""The value in place of a workload's kind for a pod that belongs to no workload."""

_OPERATOR_PART_RULES: Final = tuple(
    rule for rule in TOPS_BY_LABEL if (rule.group, rule.kind) in PARENT_RESOURCES
)
"""The rules by which a pod's label names one part of an operator's resource.

An example is Strimzi's KafkaNodePool, which users know better than the pod's direct owner, a
StrimziPodSet. A rule applies if the direct owner's kind is in `rule.last_owner_kinds`.
"""


def workload_kind_and_name(pod: Pod, snapshot: Snapshot) -> tuple[str, str]:
    """Return the kind and name of the pod's workload; BARE_POD and its own name if it has none."""
    workload = template_owner(pod, snapshot)
    if workload is not None:
        is_owned_replica_set = workload.holds_one_revision and workload.metadata.controller
        if not is_owned_replica_set:
            return workload.kind, workload.name

    # The workload is not in the snapshot, so only references and labels can name it.
    owner = owner_of(pod.metadata)
    if owner is None or owner.kind == "Node":  # a static pod is owned by its Node
        return BARE_POD, pod.name
    if workload_kind(owner.kind).holds_one_revision:
        # Prefer the ReplicaSet's controller, whose name has no hash.
        top = top_controller_of(pod, snapshot) or owner
        return top.kind, top.name
    kind = owner.kind
    name = owner.name
    for rule in _OPERATOR_PART_RULES:
        if owner.kind in rule.last_owner_kinds and rule.label in pod.labels:
            kind = rule.kind
            name = pod.labels[rule.label]
    return kind, name


def top_workload(pod: Pod, snapshot: Snapshot) -> ObjectName:
    """Return the workload that users know the pod by, such as its Deployment or its CronJob.

    Unlike `workload_kind_and_name`, this gives the CronJob, and not the Job, for the pod of a
    CronJob.
    """
    top = top_controller_of(pod, snapshot)
    if top is not None and pod_owner_kind(top.kind).runs_on_schedule:
        return ObjectName(top.kind, pod.namespace, top.name)
    kind, name = workload_kind_and_name(pod, snapshot)
    return ObjectName(kind, pod.namespace, name)


def top_controller_key(pod: Pod, snapshot: Snapshot) -> tuple[str, str, str]:
    """Return the namespace, kind and name of the pod's topmost controller, or of a bare pod."""
    top = top_controller_of(pod, snapshot)
    return (pod.namespace, top.kind, top.name) if top else (pod.namespace, "Pod", pod.name)


def template_owner_or_controller(pod: Pod, snapshot: Snapshot) -> Owner | None:
    """Return the workload whose template defines the pod; None for a bare pod.

    If that workload is not in the snapshot, return the pod's direct controller.
    """
    item = template_owner(pod, snapshot)
    return Owner.of(item) if item is not None else owner_of(pod.metadata)
