"""Builds the ResourceClaim through which DRA devices provide a pod's extended resources.

The scheduler creates this claim when a DeviceClass provides such a resource.

Upstream: plugins/dynamicresources/extendeddynamicresources.go (v1.36.3, v1.37.2).
Differences: none.
"""

from collections.abc import Iterator, Mapping, Sequence

from kschedx.base.record import Record, field
from kschedx.model.api.devices import (
    EXACT_COUNT,
    DeviceClaim,
    DeviceClass,
    DeviceRequest,
    ExactDeviceRequest,
    ResourceClaim,
    ResourceClaimSpec,
)
from kschedx.model.api.meta import ObjectMeta
from kschedx.model.api.optional import EXTENDED_RESOURCE_CLAIM
from kschedx.model.api.pod import Container, Pod
from kschedx.model.api.quantity import to_whole_units
from kschedx.model.cluster.node_view import NodeView
from kschedx.replay.engine.causes.devices import ResourceNotOffered
from kschedx.replay.schedulers.kube.devices.requests import WantedClaim, wanted_claim


def earlier_claim(pod: Pod, claims: Mapping[str, ResourceClaim]) -> ResourceClaim | None:
    """Return the ResourceClaim for the pod's extended resources, if it already exists.

    An earlier scheduling attempt may have created it.
    """
    for claim in claims.values():
        if claim.metadata.annotations.get(EXTENDED_RESOURCE_CLAIM) == "true":
            owners = claim.metadata.owner_references
            if any(
                owner.controller and (owner.name, owner.uid) == (pod.name, pod.metadata.uid)
                for owner in owners
            ):
                return claim
    return None


class ExtendedResources(Record, eq=False):
    """The extended resources that a pod requests."""

    pod: Pod
    amounts: Mapping[str, int]
    classes: Mapping[str, DeviceClass]
    earlier: ResourceClaim | None
    minor: int
    _claims: dict[tuple[str, ...], WantedClaim] = field(default_factory=dict)

    def by_devices(self, node: NodeView) -> tuple[str, ...] | ResourceNotOffered:
        """Return the sorted names of the resources that DRA devices must provide on this node.

        A resource may be offered neither by the node nor by a DeviceClass. In that case, a
        ResourceNotOffered is returned instead of the names.
        """
        found = []
        for name in sorted(self.amounts):
            if name in self.classes and not node.allocatable.get(name):
                found.append(name)
            elif name not in node.allocatable:
                return ResourceNotOffered(name)
        return tuple(found)

    def claim(self, resources: tuple[str, ...]) -> WantedClaim:
        """Return the claim that the scheduler would create for these extended resources."""
        cached = self._claims.get(resources)
        if cached is None:
            served = {
                request.name: (resource, request)
                for resource in resources
                for request in _requests(self.pod, resource, self.classes[resource].name)
            }
            requests = tuple(served[name][1] for name in sorted(served))
            claim = ResourceClaim(
                metadata=ObjectMeta(name=self.pod.name, namespace=self.pod.namespace),
                spec=ResourceClaimSpec(devices=DeviceClaim(requests=requests)),
            )
            classes = {each.name: each for each in self.classes.values()}
            cached = wanted_claim(
                claim,
                classes,
                self.minor,
                {name: resource for name, (resource, _) in served.items()},
            )
            self._claims[resources] = cached
        return cached


def _requests(pod: Pod, resource: str, device_class: str) -> Iterator[DeviceRequest]:
    """Yield the device requests that provide an extended resource to the pod's containers.

    Each regular container or sidecar that needs the resource gets one request. Ordinary init
    containers reuse the devices of the containers that start after them. Those devices may not be
    enough. In that case, one more request is added for the init container with the largest
    shortfall.
    """
    spec = pod.spec
    steps = len(spec.init_containers)
    containers = (*spec.init_containers, *spec.containers)
    running: list[DeviceRequest | None] = [None] * len(containers)
    for place, container in enumerate(containers):
        if place >= steps or container.restartable:
            running[place] = _request(place, container, resource, device_class, ())
    largest: DeviceRequest | None = None
    for place, container in enumerate(spec.init_containers):
        if not container.restartable:
            created = _request(place, container, resource, device_class, running[place:])
            if created is not None and (largest is None or _count(created) > _count(largest)):
                largest = created
    yield from (request for request in (largest, *running) if request is not None)


def _request(
    place: int,
    container: Container,
    resource: str,
    device_class: str,
    reusable: Sequence[DeviceRequest | None],
) -> DeviceRequest | None:
    requests = container.resources.requests
    needed = to_whole_units(requests.get(resource, 0)) - sum(map(_count, reusable))
    if needed <= 0:
        return None
    return DeviceRequest(
        name=f"container-{place}-request-{sorted(requests).index(resource)}",
        exactly=ExactDeviceRequest(
            device_class_name=device_class, allocation_mode=EXACT_COUNT, count=needed
        ),
    )


def _count(request: DeviceRequest | None) -> int:
    return request.exactly.count if request is not None and request.exactly is not None else 0
