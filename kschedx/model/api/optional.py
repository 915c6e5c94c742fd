"""The names by which all code refers to Volcano, Kueue and devices without importing them."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from kschedx.base.deferred import DeferredClass
from kschedx.model.api.meta import Object

if TYPE_CHECKING:
    from kschedx.model.api import devices, kueue, volcano

VOLCANO: Final = "volcano"
"""The schedulerName that selects Volcano."""
VOLCANO_MAP: Final = "volcano-scheduler-configmap"
"""Name of the ConfigMap that holds the Volcano scheduler's settings."""
KUEUE_GROUP: Final = "kueue.x-k8s.io"
KUEUE_MAP: Final = "kueue-manager-config"
"""Name of the ConfigMap that holds Kueue's settings."""
QUEUE_LABEL: Final = f"{KUEUE_GROUP}/queue-name"
GATED_BY: Final = f"{KUEUE_GROUP}/admission-gated-by"
"""Annotation that keeps a Workload out of its queue until the named controllers remove it."""
ELASTIC: Final = f"{KUEUE_GROUP}/elastic-job"
MIN_PARALLELISM: Final = f"{KUEUE_GROUP}/job-min-parallelism"
GROUP_SIZE: Final = f"{KUEUE_GROUP}/pod-group-total-count"
READ_AS: Final = "kschedx.io/read-as"
"""Annotation with the API version of an object that kschedx converted to v1beta2."""
EXTENDED_RESOURCE_CLAIM: Final = "resource.kubernetes.io/extended-resource-claim"
"""The annotation of a claim that the scheduler has created for a pod's extended resources."""
IMPLICIT_PREFIX: Final = "deviceclass.resource.kubernetes.io/"
"""Prefix of the extended resource that every DeviceClass provides implicitly."""


def _kind(name: str) -> DeferredClass[Any]:
    return DeferredClass(f"kschedx.model.api.{name}", Object)


DEVICE_CLASS: DeferredClass[devices.DeviceClass] = _kind("devices.DeviceClass")
DEVICE_TAINT_RULE: DeferredClass[devices.DeviceTaintRule] = _kind("devices.DeviceTaintRule")
RESOURCE_CLAIM: DeferredClass[devices.ResourceClaim] = _kind("devices.ResourceClaim")
RESOURCE_CLAIM_TEMPLATE: DeferredClass[devices.ResourceClaimTemplate] = _kind(
    "devices.ResourceClaimTemplate"
)
RESOURCE_SLICE: DeferredClass[devices.ResourceSlice] = _kind("devices.ResourceSlice")

POD_GROUP: DeferredClass[volcano.PodGroup] = _kind("volcano.PodGroup")
QUEUE: DeferredClass[volcano.Queue] = _kind("volcano.Queue")
VOLCANO_JOB: DeferredClass[volcano.VolcanoJob] = _kind("volcano.VolcanoJob")

ADMISSION_CHECK: DeferredClass[kueue.AdmissionCheck] = _kind("kueue.AdmissionCheck")
CLUSTER_QUEUE: DeferredClass[kueue.ClusterQueue] = _kind("kueue.ClusterQueue")
COHORT: DeferredClass[kueue.Cohort] = _kind("kueue.Cohort")
KUEUE_WORKLOAD: DeferredClass[kueue.KueueWorkload] = _kind("kueue.KueueWorkload")
LOCAL_QUEUE: DeferredClass[kueue.LocalQueue] = _kind("kueue.LocalQueue")
RESOURCE_FLAVOR: DeferredClass[kueue.ResourceFlavor] = _kind("kueue.ResourceFlavor")
WORKLOAD_PRIORITY_CLASS: DeferredClass[kueue.WorkloadPriorityClass] = _kind(
    "kueue.WorkloadPriorityClass"
)
