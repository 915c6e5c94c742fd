"""Decides which of its first pods a node gets when a fix adds it.

A new node starts with DaemonSet pods and static pods. A ResourceQuota can refuse the former, but
does not keep the latter from running.
"""

from collections.abc import Iterable, Iterator

from kschedx.model.api.meta import Object
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod
from kschedx.model.api.policy import ResourceQuota
from kschedx.model.cluster.admission.quotas import quota_refusals
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.model.cluster.workloads.ownership import pods_in_namespace


def within_quotas(objects: Iterable[Object], cluster: ClusterView) -> Iterator[Object]:
    """Yield the objects of new nodes, without the DaemonSet pods that a ResourceQuota refuses."""
    quotas = cluster.snapshot.all(ResourceQuota).values()
    counted_pods: dict[str, list[PodView]] = {}
    for item in objects:
        if isinstance(item, Pod) and any(quota.namespace == item.namespace for quota in quotas):
            if item.namespace not in counted_pods:
                pods = pods_in_namespace(cluster.snapshot, item.namespace)
                counted_pods[item.namespace] = [cluster.view(p) for p in pods if not p.terminal]
            counted = counted_pods[item.namespace]
            view = cluster.view(item)
            # The kubelet runs a static pod even if the API server refuses its mirror pod.
            if not is_static(item) and any(quota_refusals(view, quotas, counted)):
                continue
            counted.append(view)
        yield item


def is_static(pod: Pod) -> bool:
    """Return whether a pod is taken to be a static pod: it has no controller, or a Node."""
    owner = pod.metadata.controller
    return owner is None or owner.kind == Node.kind_name
