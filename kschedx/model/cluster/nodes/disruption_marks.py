"""Whether a pod asks autoscalers not to evict it.

A pod can do so with the annotation `karpenter.sh/do-not-disrupt`, or for Cluster Autoscaler with
`cluster-autoscaler.kubernetes.io/safe-to-evict: "false"`.

Upstream: sigs.k8s.io/karpenter pkg/utils/pod/scheduling.go IsDoNotDisruptActive (v1.15.0).
Sources: the FAQ of Cluster Autoscaler, "What types of pods can prevent CA from removing a node?".
"""

from typing import Final

from kschedx.base.durations import parse_nanoseconds
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.clock import Calendar, age_of
from kschedx.model.ecosystem.eviction_marks import DO_NOT_DISRUPT, SAFE_TO_EVICT

_NANOSECONDS_PER_SECOND: Final = 10**9


def forbids_disruption(pod: Pod, calendar: Calendar) -> bool:
    """Return whether Karpenter's do-not-disrupt annotation protects the pod now.

    The value "true" protects the pod forever. A duration such as "30m" protects it for that long
    after its start. `calendar` gives the current time.
    """
    value = pod.metadata.annotations.get(DO_NOT_DISRUPT)
    if value is None:
        return False
    if value == "true":
        return True
    duration = parse_nanoseconds(value)
    age = age_of(pod.status.start_time, calendar) or 0
    return duration is not None and age * _NANOSECONDS_PER_SECOND < duration


def asks_to_stay(pod: Pod, calendar: Calendar) -> bool:
    """Return whether the pod asks Karpenter or Cluster Autoscaler not to evict it."""
    is_unsafe_to_evict = pod.metadata.annotations.get(SAFE_TO_EVICT) == "false"
    return is_unsafe_to_evict or forbids_disruption(pod, calendar)
