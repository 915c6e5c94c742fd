"""Constants and lazily imported classes for the optional features Volcano, Kueue and DRA.

Many clusters use none of these features, and importing their API types would slow down the start of
every command. Code that only has to recognize a feature uses the labels, annotations and class
references here. A `DeferredClass`, such as `POD_GROUP`, names a class and imports its module only
when its `value` is read.
"""

from typing import Any, Final

from kschedx.base.deferred import DeferredClass
from kschedx.model.api.meta import Object
lazy from kschedx.model.api import devices, kueue, volcano

VOLCANO: Final = "volcano"
"""The schedulerName that selects Volcano."""
VOLCANO_CONFIG_MAP: Final = "volcano-scheduler-configmap"
"""Name of the ConfigMap that holds the Volcano scheduler's settings."""
KUEUE_GROUP: Final = "kueue.x-k8s.io"
KUEUE_CONFIG_MAP: Final = "kueue-manager-config"
"""Name of the ConfigMap that holds Kueue's settings."""
QUEUE_LABEL: Final = f"{KUEUE_GROUP}/queue-name"
"""Label that submits a job to one of Kueue's LocalQueues."""
GATED_BY_ANNOTATION: Final = f"{KUEUE_GROUP}/admission-gated-by"
"""Annotation that keeps a Workload out of its queue until the named controllers remove it."""
ELASTIC_JOB_ANNOTATION: Final = f"{KUEUE_GROUP}/elastic-job"
"""Annotation of a job that may be resized after Kueue has admitted it."""
MIN_PARALLELISM_ANNOTATION: Final = f"{KUEUE_GROUP}/job-min-parallelism"
"""Annotation with the lowest parallelism with which Kueue may admit a Job."""
GROUP_SIZE_ANNOTATION: Final = f"{KUEUE_GROUP}/pod-group-total-count"
"""Annotation with the number of plain pods that Kueue admits together as one group."""
EXTENDED_RESOURCE_CLAIM: Final = "resource.kubernetes.io/extended-resource-claim"
"""The annotation of a claim that the scheduler has created for a pod's extended resources."""
DEVICE_CLASS_RESOURCE_PREFIX: Final = "deviceclass.resource.kubernetes.io/"
"""Prefix of the extended resource that every DeviceClass provides implicitly."""


def _deferred(name: str) -> DeferredClass[Any]:
    """Return a lazy reference to the API class `name`, such as "kueue.Cohort"."""
    return DeferredClass(f"kschedx.model.api.{name}", Object)


# Dynamic resource allocation (DRA)
DEVICE_CLASS: DeferredClass[devices.DeviceClass] = _deferred("devices.DeviceClass")
DEVICE_TAINT_RULE: DeferredClass[devices.DeviceTaintRule] = _deferred("devices.DeviceTaintRule")
RESOURCE_CLAIM: DeferredClass[devices.ResourceClaim] = _deferred("devices.ResourceClaim")
RESOURCE_CLAIM_TEMPLATE: DeferredClass[devices.ResourceClaimTemplate] = _deferred(
    "devices.ResourceClaimTemplate"
)
RESOURCE_SLICE: DeferredClass[devices.ResourceSlice] = _deferred("devices.ResourceSlice")

# Volcano
POD_GROUP: DeferredClass[volcano.PodGroup] = _deferred("volcano.PodGroup")
QUEUE: DeferredClass[volcano.Queue] = _deferred("volcano.Queue")
VOLCANO_JOB: DeferredClass[volcano.VolcanoJob] = _deferred("volcano.VolcanoJob")

# Kueue
ADMISSION_CHECK: DeferredClass[kueue.AdmissionCheck] = _deferred("kueue.AdmissionCheck")
CLUSTER_QUEUE: DeferredClass[kueue.ClusterQueue] = _deferred("kueue.ClusterQueue")
COHORT: DeferredClass[kueue.Cohort] = _deferred("kueue.Cohort")
KUEUE_WORKLOAD: DeferredClass[kueue.KueueWorkload] = _deferred("kueue.KueueWorkload")
LOCAL_QUEUE: DeferredClass[kueue.LocalQueue] = _deferred("kueue.LocalQueue")
RESOURCE_FLAVOR: DeferredClass[kueue.ResourceFlavor] = _deferred("kueue.ResourceFlavor")
WORKLOAD_PRIORITY_CLASS: DeferredClass[kueue.WorkloadPriorityClass] = _deferred(
    "kueue.WorkloadPriorityClass"
)
