"""API types for PriorityClass, RuntimeClass, and kube-scheduler's built-in gang scheduling.

A gang is a group of pods that is scheduled only if a minimum number of them fit together. The
classes for gangs have the prefix "Kube", because Volcano and Kueue have kinds of the same names.

Upstream: api/scheduling/v1, api/node/v1 (v1.35.4); for gangs, api/scheduling (v1alpha1 on).
"""

from typing import Final

from kschedx.model.api.meta import Condition, Object, StringMap
from kschedx.model.api.numbers import Int32
from kschedx.model.api.pod import ResourceList, Toleration
from kschedx.model.api.struct import Struct

PREEMPT_NEVER = "Never"
"""The preemptionPolicy of pods that never preempt other pods."""
SYSTEM_PRIORITIES = frozendict() | {
    "system-node-critical": 2000001000,
    "system-cluster-critical": 2000000000,
}
"""The values of the two PriorityClasses that every cluster has."""


EXPENDABLE_ANNOTATION: Final = "kschedx.io/expendable"
"""With the value "true", says that the pods of a PriorityClass are meant to be preempted."""


class PriorityClass(Object, frozen=True, kw_only=True):
    value: Int32 = 0
    global_default: bool = False
    preemption_policy: str | None = None

    @property
    def is_expendable(self) -> bool:
        return self.metadata.annotations.get(EXPENDABLE_ANNOTATION) == "true"


class Overhead(Struct, frozen=True):
    pod_fixed: ResourceList = {}


class RuntimeClassScheduling(Struct, frozen=True):
    node_selector: StringMap = {}
    tolerations: tuple[Toleration, ...] = ()


class RuntimeClass(Object, frozen=True, kw_only=True):
    overhead: Overhead | None = None
    scheduling: RuntimeClassScheduling | None = None


class GangSchedulingPolicy(Struct, frozen=True):
    min_count: Int32 = 0


class GroupPolicy(Struct, frozen=True):
    gang: GangSchedulingPolicy | None = None
    """The gang settings. None means the policy `basic`, which schedules pods one by one."""


class KubePodGroupSpec(Struct, frozen=True):
    scheduling_policy: GroupPolicy = GroupPolicy()


class KubePodGroupStatus(Struct, frozen=True):
    conditions: tuple[Condition, ...] = ()


class KubePodGroup(Object, frozen=True, kw_only=True):
    """Kubernetes' built-in PodGroup (scheduling.k8s.io, since 1.36), not Volcano's PodGroup."""

    spec: KubePodGroupSpec = KubePodGroupSpec()
    status: KubePodGroupStatus = KubePodGroupStatus()


class WorkloadPodGroup(Struct, frozen=True):
    name: str = ""
    policy: GroupPolicy = GroupPolicy()


class KubeWorkloadSpec(Struct, frozen=True):
    pod_groups: tuple[WorkloadPodGroup, ...] = ()


class KubeWorkload(Object, frozen=True, kw_only=True):
    """Kubernetes' built-in Workload (scheduling.k8s.io), not Kueue's Workload.

    In Kubernetes 1.35, pod groups are defined inside this object.
    """

    spec: KubeWorkloadSpec = KubeWorkloadSpec()
