"""Whether a pod asks autoscalers not to evict it.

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
    """Return whether do-not-disrupt holds: for ever, or for a duration from the pod's start."""
    value = pod.metadata.annotations.get(DO_NOT_DISRUPT)
    if value is None or value == "true":
        return value is not None
    duration = parse_nanoseconds(value)
    age = age_of(pod.status.start_time, calendar) or 0
    return duration is not None and age * _NANOSECONDS_PER_SECOND < duration


def asks_to_stay(pod: Pod, calendar: Calendar) -> bool:
    """Return whether the pod asks Karpenter or Cluster Autoscaler not to evict it."""
    is_unsafe = pod.metadata.annotations.get(SAFE_TO_EVICT) == "false"
    return is_unsafe or forbids_disruption(pod, calendar)
