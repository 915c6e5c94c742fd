"""Breaks down who has requested a node's resources, from the view of a pod that wants to go there.

For each resource that the pod needs, a `NodeRoom` has the node's allocatable amount and the shares
of DaemonSets, of the pod's own workload, and of nominated pods. All amounts are requests, as the
scheduler counts them, and not measured usage.
"""

from __future__ import annotations

from kschedx.base.record import Record
from kschedx.model.api.pod import Pod
from kschedx.model.api.quantity import PODS
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.model.cluster.workloads.ownership import is_one_per_node
from kschedx.model.cluster.workloads.pod_workload import template_owner_or_controller
from kschedx.replay.engine.causes.room import InsufficientResource


class NodeRoom(Record):
    """A pod's request for one resource, and a node's usage of it. Cpu is in millicores."""

    resource: str
    need: int
    used: int
    allocatable: int
    daemon_sets: int = 0
    """The amount requested by DaemonSet pods and static pods on the node."""
    workload: int = 0
    """The amount requested on the node by other pods of the same workload."""
    reserved: int = 0
    """The amount that is reserved on the node for nominated pods."""

    @property
    def free(self) -> int:
        """The node's unrequested amount; negative if its pods request more than is allocatable."""
        return self.allocatable - self.used

    @property
    def short_by(self) -> int:
        return max(0, self.need - self.free) if self.need else 0

    @property
    def message(self) -> str:
        """The needed and the free amount as text, such as "needs 9 cpu, 3 of 12 free"."""
        cause = InsufficientResource(self.resource, self.need, self.used, self.allocatable)
        return cause.sentence()

    @property
    def shares(self) -> dict[str, int]:
        """The node's amount of the resource, split into parts such as "other pods" and "free"."""
        return {
            "DaemonSets and static pods": self.daemon_sets,
            "this workload": self.workload,
            "other pods": self.used - self.daemon_sets - self.workload,
            "reserved": self.reserved,
            "free": max(0, self.free - self.reserved),
        }


def node_usage(pod: PodView, node: NodeView, cluster: ClusterView) -> tuple[NodeRoom, ...]:
    """Return the node's usage of each resource that the pod requests, and of its pod slots."""
    daemons = []
    siblings = []
    for other in node.pods:
        if is_one_per_node(other.pod):
            daemons.append(other)
        elif other.namespace == pod.namespace and _same_workload(pod.pod, other.pod, cluster):
            siblings.append(other)
    nominated = reserving_pods(node.name, pod, cluster)

    rooms = []
    for resource, need in pod.spec_requests.items():
        if need <= 0:
            continue
        room = NodeRoom(
            resource,
            need,
            used=node.requested.get(resource, 0),
            allocatable=node.allocatable.get(resource, 0),
            daemon_sets=sum(other.requests.get(resource, 0) for other in daemons),
            workload=sum(other.requests.get(resource, 0) for other in siblings),
            reserved=sum(other.spec_requests.get(resource, 0) for other in nominated),
        )
        rooms.append(room)
    pod_slots = NodeRoom(
        PODS,
        need=1,
        used=len(node.pods),
        allocatable=node.allocatable.get(PODS, 0),
        daemon_sets=len(daemons),
        workload=len(siblings),
        reserved=len(nominated),
    )
    return (*rooms, pod_slots)


def reserving_pods(node: str, pod: PodView, cluster: ClusterView) -> list[PodView]:
    """Return the other pods that are nominated to the node with at least the pod's priority.

    The scheduler keeps their room free when it checks whether `pod` fits.
    """
    nominated = cluster.nominated_pods.get(node, ())
    return [other for other in nominated if other.key != pod.key and other.priority >= pod.priority]


def _same_workload(pod: Pod, other: Pod, cluster: ClusterView) -> bool:
    workload = template_owner_or_controller(pod, cluster.snapshot)
    if workload is None:
        return False
    return workload == template_owner_or_controller(other, cluster.snapshot)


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
