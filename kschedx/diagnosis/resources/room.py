"""Finds the claims on a node's room that the requests in its pods' specs do not make obvious.

These are the room that is kept for nominated pods, the share of DaemonSets, and pending resizes.
"""

from kschedx.model.api.pod import Pod
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.cluster.views.pod_view import PodView


def reserving_pods(node: str, pod: PodView, cluster: ClusterView) -> list[PodView]:
    """Return the other pods that are nominated to the node with at least the pod's priority.

    The scheduler keeps their room free when it checks whether `pod` fits.
    """
    nominated = cluster.nominated_pods.get(node, ())
    return [other for other in nominated if other.key != pod.key and other.priority >= pod.priority]


def daemon_requests(node: NodeView, resource: str) -> int:
    """Return what the node's DaemonSet and static pods request, which no other pod can use."""
    return sum(pod.requests.get(resource, 0) for pod in node.daemon_pods)


def is_resized(pod: Pod) -> bool:
    """Return whether the pod has an in-place resize that its kubelet has not applied yet.

    During such a resize, the scheduler counts the larger of the old and the new requests.
    """
    # Older releases report a resize in `status.resize`, and newer ones in these conditions.
    if pod.status.resize or any(map(pod.condition, ("PodResizePending", "PodResizeInProgress"))):
        return True
    requests = {container.name: container.resources.requests for container in pod.spec.containers}
    for status in pod.status.container_statuses:
        if not status.allocated_resources:
            continue
        for resource, amount in requests.get(status.name, {}).items():
            if status.allocated_resources.get(resource, amount) != amount:
                return True
    return False
