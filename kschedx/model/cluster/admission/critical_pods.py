"""Tells whether GKE would refuse a pod because of its system PriorityClass.

An API server can be set to admit `system-node-critical` and `system-cluster-critical` only in
namespaces that have a ResourceQuota for that class. No object shows this setting. GKE has it, and
creates the quota `gcp-critical-pods` in kube-system, so that quota is the evidence.

Sources: "Limit PriorityClass consumption by default" in the Kubernetes documentation of quotas,
and the prerequisites for GKE in Istio's documentation.
"""

from typing import Final

from kschedx.model.api.pod import Pod
from kschedx.model.api.policy import ResourceQuota
from kschedx.model.api.scheduling import SYSTEM_PRIORITIES
from kschedx.model.snapshot.snapshot import Snapshot

GKE_QUOTA: Final = "kube-system/gcp-critical-pods"


def lacks_quota_for_system_class(pod: Pod, snapshot: Snapshot) -> bool:
    """Return whether `pod` has a system class on GKE, and its namespace has no quota for it."""
    if pod.spec.priority_class_name not in SYSTEM_PRIORITIES:
        return False
    if snapshot.get(ResourceQuota, GKE_QUOTA) is None:
        return False
    for quota in snapshot.in_namespace(ResourceQuota, pod.namespace).values():
        if _may_cover_class(quota, pod.spec.priority_class_name):
            return False
    return True


def _may_cover_class(quota: ResourceQuota, priority_class: str) -> bool:
    """Return whether the quota has a PriorityClass scope that may apply to this class."""
    if "PriorityClass" in quota.spec.scopes:
        return True
    selector = quota.spec.scope_selector
    if selector is None:
        return False
    for scope in selector.match_expressions:
        if scope.scope_name != "PriorityClass":
            continue
        if scope.operator != "In" or priority_class in scope.values:
            return True
    return False
