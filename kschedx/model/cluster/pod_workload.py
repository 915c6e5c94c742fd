"""Which workload does a pod belong to? Use `top_workload`, unless the difference below matters.

The functions differ for the pod of a CronJob, for a bare pod, and if the owner is not in the
snapshot. All build on `template_owner` and `top_controller_of` in `ownership.py`.
"""

from typing import Final

from kschedx.model.api.pod import Pod
from kschedx.model.cluster.ownership import (
    Owner,
    owner_of,
    pod_owner_kind,
    template_owner,
    top_controller_of,
    workload_kind,
)
from kschedx.model.cluster.references import ObjectName
from kschedx.model.ecosystem.pod_replacement import PARTS
from kschedx.model.ecosystem.top_owners import TOPS_BY_LABEL
from kschedx.model.snapshot.snapshot import Snapshot

BARE_POD: Final = "pod"
"""What stands for the kind of workload of a pod that has none."""

_POOLS: Final = tuple(rule for rule in TOPS_BY_LABEL if (rule.group, rule.kind) in PARTS)
"""The rules that name a pod's node pool, which users know better than its direct owner."""


def workload_kind_and_name(pod: Pod, snapshot: Snapshot) -> tuple[str, str]:
    """Return the kind and name of the pod's workload; BARE_POD and its own name if it has none."""
    workload = template_owner(pod, snapshot)
    owner = owner_of(pod.metadata)
    kind = BARE_POD
    name = pod.name
    if workload is not None and not (workload.holds_one_revision and workload.metadata.controller):
        kind = workload.kind
        name = workload.name
    elif owner is not None and workload_kind(owner.kind).holds_one_revision:
        top = top_controller_of(pod, snapshot) or owner  # its name has no hash
        kind = top.kind
        name = top.name
    elif owner is not None and owner.kind != "Node":
        kind = owner.kind
        name = owner.name
        for rule in _POOLS:
            if owner.kind in rule.below and rule.label in pod.labels:
                kind = rule.kind
                name = pod.labels[rule.label]
    return kind, name


def top_workload(pod: Pod, snapshot: Snapshot) -> ObjectName:
    """Like `workload_kind_and_name`, but the pod of a CronJob's Job gives the CronJob."""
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
    """Return the workload with the pod's template, or else its controller; None for a bare pod."""
    item = template_owner(pod, snapshot)
    return Owner.of(item) if item is not None else owner_of(pod.metadata)
