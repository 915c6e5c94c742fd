"""The usage of a node's resources, such as cpu and memory.

It shows which pods use them. It also shows how much is permanently taken by DaemonSet and static
pods.
"""

from __future__ import annotations

from typing import Final

from kschedx.api.pod import Pod
from kschedx.api.published import published
from kschedx.api.quantity import PODS, show
from kschedx.api.record import Record
from kschedx.api.workloads.daemonset import DaemonSet
from kschedx.cluster.ownership import Owner, is_one_per_node, owner_of, template_owner
from kschedx.cluster.pod_view import PodView
from kschedx.cluster.views import ClusterView, NodeView
from kschedx.engine.causes.room import InsufficientResource

_MAX_HOLDERS: Final = 3
"""The number of pods or workloads to name when listing who uses a node's resource.

If there are many, the largest are named and the amounts of the others are summed.
"""


class NodeRoom(Record):
    """A pod's request for one resource, compared with how much of it is in use on a node.

    Amounts of cpu are in millicores.
    """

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

    @published
    def free(self) -> int:
        """The node's unrequested amount; negative if its pods request more than is allocatable."""
        return self.allocatable - self.used

    @published
    def short_by(self) -> int:
        return max(0, self.need - self.free) if self.need else 0

    @property
    def message(self) -> str:
        """The needed and the free amount as text, such as "needs 9 cpu, 3 of 12 free"."""
        return InsufficientResource(
            self.resource, self.need, self.used, self.allocatable
        ).sentence()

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
    residents, siblings = [], []
    for other in node.pods:
        if is_one_per_node(other.pod):
            residents.append(other)
        elif other.namespace == pod.namespace and _same_workload(pod.pod, other.pod, cluster):
            siblings.append(other)
    waiting = [
        other
        for other in cluster.nominated.get(node.name, ())
        if other.key != pod.key and other.priority >= pod.priority
    ]

    def total(pods: list[PodView], resource: str) -> int:
        return sum(each.requests.get(resource, 0) for each in pods)

    used, has = node.requested, node.allocatable
    return (
        *(
            NodeRoom(
                resource,
                need,
                used.get(resource, 0),
                has.get(resource, 0),
                total(residents, resource),
                total(siblings, resource),
                sum(other.spec_requests.get(resource, 0) for other in waiting),
            )
            for resource, need in pod.spec_requests.items()
            if need > 0
        ),
        NodeRoom(
            PODS, 1, len(node.pods), has.get(PODS, 0), len(residents), len(siblings), len(waiting)
        ),
    )


def _same_workload(pod: Pod, other: Pod, cluster: ClusterView) -> bool:
    workload = _workload(pod, cluster)
    return workload is not None and workload == _workload(other, cluster)


def daemon_requests(node: NodeView, resource: str) -> int:
    """Return the amount that the node's DaemonSet and static pods request.

    Other pods can never use this amount.
    """
    return sum(pod.requests.get(resource, 0) for pod in node.pods if is_one_per_node(pod.pod))


def describe_consumers(
    node: NodeView, resource: str, pod: PodView, cluster: ClusterView, *, residents: bool = False
) -> str:
    """Describe who uses a resource on the node, such as "2500m DaemonSet log-agent + 1 web-7".

    The text is empty if nothing is used. Pods of one workload are summed. Nominated pods are
    included unless their priority is lower than that of `pod`. If `residents` is set, only
    DaemonSet and static pods are listed.
    """
    amounts: dict[Owner | str, int] = {}
    names: dict[Owner | str, list[PodView]] = {}
    for other in node.pods:
        if residents and not is_one_per_node(other.pod):
            continue
        key = _workload(other.pod, cluster) or other.key
        amounts[key] = amounts.get(key, 0) + other.requests.get(resource, 0)
        names.setdefault(key, []).append(other)
    held = [
        (amount, _describe_consumer(key, names[key], pod.namespace))
        for key, amount in amounts.items()
        if amount
    ]
    for other in () if residents else cluster.nominated.get(node.name, ()):
        if other.key != pod.key and other.priority >= pod.priority:
            amount = other.spec_requests.get(resource, 0)
            held.append((amount, f"reserved for {_relative_name(other.key, pod.namespace)}"))
    held.sort(key=lambda item: (-item[0], item[1]))
    shown = held if len(held) <= _MAX_HOLDERS + 1 else held[:_MAX_HOLDERS]
    parts = [f"{show(resource, amount)} {name}" for amount, name in shown]
    rest = held[len(shown) :]
    if rest:
        parts.append(f"{show(resource, sum(amount for amount, _ in rest))} in {len(rest)} more")
    return " + ".join(parts)


def _workload(pod: Pod, cluster: ClusterView) -> Owner | None:
    """Return the pod's workload, or None if the pod has no controller."""
    item = template_owner(pod, cluster.snapshot)
    return Owner.of(item) if item is not None else owner_of(pod.metadata)


def _describe_consumer(owner: Owner | str, pods: list[PodView], namespace: str) -> str:
    """Return a name for pods of one workload, such as "Deployment web".

    A single pod is given its own name instead, unless a DaemonSet owns it.
    """
    if isinstance(owner, Owner) and (len(pods) > 1 or owner.kind == DaemonSet.__name__):
        name = f"{owner.kind} {_relative_name(f'{owner.namespace}/{owner.name}', namespace)}"
    else:
        name = _relative_name(pods[0].key, namespace)
    states = []
    if any(pod.terminating for pod in pods):
        states.append("terminating")
    if any(is_resized(pod.pod) for pod in pods):
        states.append("resized, not yet applied")
    return f"{name} ({', '.join(states)})" if states else name


def is_resized(pod: Pod) -> bool:
    """Return whether the pod has an in-place resize that its kubelet has not applied yet.

    During such a resize, the scheduler counts the larger of the old and the new requests.
    """
    if pod.status.resize or any(
        pod.condition(kind) is not None for kind in ("PodResizePending", "PodResizeInProgress")
    ):
        return True
    wanted = {each.name: each.resources.requests for each in pod.spec.containers}
    return any(
        status.allocated_resources
        and any(
            status.allocated_resources.get(name, amount) != amount
            for name, amount in wanted.get(status.name, {}).items()
        )
        for status in pod.status.container_statuses
    )


def _relative_name(key: str, namespace: str) -> str:
    """Shorten a "namespace/name" key to the name, if it is in the given namespace."""
    return key.removeprefix(f"{namespace}/")
