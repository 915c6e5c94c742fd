"""What a pod requests: which containers need how much, and whether the cluster has it in total."""

from __future__ import annotations

import enum
from collections.abc import Iterator
from typing import Final

from kschedx.api.pod import Container
from kschedx.api.published import published
from kschedx.api.quantity import CPU, amount, show
from kschedx.api.record import Record
from kschedx.cluster.accounting import supported_at_pod_level
from kschedx.cluster.views import ClusterView, PodView
from kschedx.engine.attempt import Attempt
from kschedx.engine.causes.room import InsufficientResource, TooManyPods

_MOST_PARTS: Final = 6
_MANY_MILLI: Final = 100_000


class PartKind(enum.StrEnum):
    """Where a part of a request comes from."""

    CONTAINER = "container"
    SIDECAR = "sidecar"
    """An init container that keeps running."""
    INIT_CONTAINER = "init-container"
    POD_LEVEL = "pod-level"
    """spec.resources, which replaces the requests of the containers."""
    OVERHEAD = "overhead"


class RequestPart(Record):
    """One of the amounts that add up to a request."""

    kind: PartKind
    name: str
    """The container or RuntimeClass; empty for spec.resources."""
    amount: int
    """Cpu in milli, everything else in whole units, rounded up."""


class ResourceRequest(Record):
    """How much of one resource the pod requests, and why that much."""

    resource: str
    amount: int
    parts: tuple[RequestPart, ...]
    """The amounts that add up to the request."""
    containers: int
    """What all containers need together, even if something else replaces it."""
    init_container: str = ""
    """The init container that needs more than the running pod; empty if none does."""

    @property
    def plain(self) -> bool:
        """Whether it is just the request of one container."""
        return len(self.parts) <= 1 and all(p.kind is PartKind.CONTAINER for p in self.parts)

    def sum(self) -> str:
        """Such as "200m init container setup + 100m sidecar proxy"; only the largest of many."""
        if len(self.parts) <= _MOST_PARTS:
            return " + ".join(map(self._show, self.parts))
        largest = sorted(self.parts, key=lambda part: -part.amount)
        shown, others = largest[: _MOST_PARTS - 1], largest[_MOST_PARTS - 1 :]
        rest = show(self.resource, sum(part.amount for part in others))
        return " + ".join([*map(self._show, shown), f"{rest} in {len(others)} more"])

    def _show(self, part: RequestPart) -> str:
        amount = show(self.resource, part.amount)
        match part.kind:
            case PartKind.POD_LEVEL:
                replaced = show(self.resource, self.containers)
                return f"{amount} from spec.resources instead of the containers' {replaced}"
            case PartKind.OVERHEAD:
                runtime = f" of RuntimeClass {part.name}" if part.name else ""
                return f"{amount} overhead{runtime}"
            case _:
                return f"{amount} {part.kind.value.replace('-', ' ')} {part.name}"


def resource_requests(pod: PodView) -> tuple[ResourceRequest, ...]:
    """Every resource that the pod requests, by name."""
    return tuple(resource_request(pod, name) for name, value in sorted(pod.asked.items()) if value)


def resource_request(pod: PodView, resource: str) -> ResourceRequest:
    """The request as the scheduler counts it. Upstream: PodRequests."""
    spec = pod.pod.spec
    parts = [_part(PartKind.CONTAINER, c, resource) for c in spec.containers]
    parts += [_part(PartKind.SIDECAR, c, resource) for c in spec.init_containers if c.restartable]
    containers, init_container = sum(part.amount for part in parts), ""
    for during_init in _during_init(spec.init_containers, resource):
        needed = sum(part.amount for part in during_init)
        if needed > containers:
            parts, containers, init_container = during_init, needed, during_init[0].name
    pod_level = spec.resources.requests if spec.resources is not None else {}
    if pod.accounting.pod_level and resource in pod_level and supported_at_pod_level(resource):
        whole = amount(resource, pod_level[resource])
        parts, init_container = [RequestPart(PartKind.POD_LEVEL, "", whole)], ""
    if resource in spec.overhead:
        more = amount(resource, spec.overhead[resource])
        parts = [*parts, RequestPart(PartKind.OVERHEAD, spec.runtime_class_name or "", more)]
    return ResourceRequest(
        resource,
        pod.asked.get(resource, 0),
        tuple(part for part in parts if part.amount),
        containers,
        init_container,
    )


def _during_init(containers: tuple[Container, ...], resource: str) -> Iterator[list[RequestPart]]:
    """What is needed while each init container runs, including the sidecars before it."""
    sidecars: list[RequestPart] = []
    for container in containers:
        if container.restartable:
            sidecars.append(_part(PartKind.SIDECAR, container, resource))
        else:
            yield [_part(PartKind.INIT_CONTAINER, container, resource), *sidecars]


def _part(kind: PartKind, container: Container, resource: str) -> RequestPart:
    requested = amount(resource, container.resources.requests.get(resource, 0))
    return RequestPart(kind, container.name, requested)


class Fragmentation(Record):
    """Enough of a resource is free in total, but not on a single node.

    Counts only nodes that lack nothing but room. Cpu in milli, everything else in whole units.
    """

    resource: str
    need: int
    free_in_total: int
    most_on_one_node: int
    node: str
    """The node with the most."""
    node_count: int

    @published
    def message(self) -> str:
        """The same in one sentence."""
        total = self.free_in_total
        if self.resource == CPU and total >= _MANY_MILLI:
            total -= total % 1000
        need, most = show(self.resource, self.need), show(self.resource, self.most_on_one_node)
        return (
            f"needs {need} {self.resource}; the {self.node_count} nodes that only lack room have "
            f"{show(self.resource, total)} free in total, but at most {most} on one node "
            f"({self.node})"
        )


def fragmentations(attempt: Attempt, cluster: ClusterView) -> tuple[Fragmentation, ...]:
    """The resources that are free in total but not on a single node, by name. O(nodes)."""
    nodes = [
        cluster.nodes[trace.node]
        for trace in attempt.traces.values()
        if all(isinstance(cause, InsufficientResource | TooManyPods) for cause in trace.causes)
    ]
    fragmented = []
    for resource, need in sorted(attempt.pod.asked.items()):
        free = [
            max(0, node.allocatable.get(resource, 0) - node.requested.get(resource, 0))
            for node in nodes
        ]
        most = max(free, default=0)
        if most < need <= sum(free):
            name = nodes[free.index(most)].name
            fragmented.append(Fragmentation(resource, need, sum(free), most, name, len(nodes)))
    return tuple(fragmented)
