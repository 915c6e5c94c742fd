"""Builds the ResourceClaim through which DRA devices provide a pod's extended resources.

A container can request `example.com/gpu: 2` in the usual way, although the node publishes its GPUs
as DRA devices. If a DeviceClass provides that resource, the scheduler creates a claim for two
devices of the class. The claim depends on the node, since some nodes may have the resource as
ordinary allocatable capacity.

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
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.replay.engine.causes.devices import ResourceNotOffered
from kschedx.replay.schedulers.kube.devices.requests import WantedClaim, prepare_wanted_claim


def find_leftover_claim(pod: Pod, claims: Mapping[str, ResourceClaim]) -> ResourceClaim | None:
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
    """The extended resources that a pod requests, at least one of which a DeviceClass provides."""

    pod: Pod
    amounts: Mapping[str, int]
    """The pod's total request for each extended resource, by resource name."""
    classes: Mapping[str, DeviceClass]
    """The DeviceClass that provides each resource, by resource name. Some may have none."""
    leftover_claim: ResourceClaim | None
    """The claim that an earlier scheduling attempt created for these resources, if any."""
    minor: int
    """The scheduler's Kubernetes minor version."""
    _claims: dict[tuple[str, ...], WantedClaim] = field(default_factory=dict)
    """A cache of the results of `claim`."""

    def needing_devices_on(self, node: NodeView) -> tuple[str, ...] | ResourceNotOffered:
        """Return the sorted names of the resources that DRA devices must provide on this node.

        A resource may be offered neither by the node nor by a DeviceClass. In that case, a
        ResourceNotOffered is returned instead of the names.
        """
        names = []
        for name in sorted(self.amounts):
            if name in self.classes and not node.allocatable.get(name):
                names.append(name)
            elif name not in node.allocatable:
                return ResourceNotOffered(name)
        return tuple(names)

    def claim(self, resources: tuple[str, ...]) -> WantedClaim:
        """Return the claim that the scheduler would create for these extended resources."""
        cached = self._claims.get(resources)
        if cached is not None:
            return cached
        request_by_name: dict[str, DeviceRequest] = {}
        resource_by_request: dict[str, str] = {}
        for resource in resources:
            for request in _device_requests(self.pod, resource, self.classes[resource].name):
                request_by_name[request.name] = request
                resource_by_request[request.name] = resource
        requests = tuple(request_by_name[name] for name in sorted(request_by_name))
        claim = ResourceClaim(
            metadata=ObjectMeta(name=self.pod.name, namespace=self.pod.namespace),
            spec=ResourceClaimSpec(devices=DeviceClaim(requests=requests)),
        )
        class_by_name = {device_class.name: device_class for device_class in self.classes.values()}
        wanted = prepare_wanted_claim(claim, class_by_name, self.minor, resource_by_request)
        self._claims[resources] = wanted
        return wanted


def _device_requests(pod: Pod, resource: str, device_class: str) -> Iterator[DeviceRequest]:
    """Yield the device requests that provide an extended resource to the pod's containers.

    Each regular container or sidecar that needs the resource gets one request. Ordinary init
    containers reuse the devices of the containers that start after them. Those devices may not be
    enough. In that case, one more request is added for the init container with the largest
    shortfall.
    """
    spec = pod.spec
    init_count = len(spec.init_containers)
    containers = (*spec.init_containers, *spec.containers)
    # One entry per container: None for an ordinary init container, or one that needs no device.
    long_running: list[DeviceRequest | None] = [None] * len(containers)
    for index, container in enumerate(containers):
        if index >= init_count or container.restartable:  # a regular container or a sidecar
            long_running[index] = _container_request(index, container, resource, device_class, ())
    largest_shortfall: DeviceRequest | None = None
    for index, container in enumerate(spec.init_containers):
        if container.restartable:
            continue
        reusable = long_running[index:]
        shortfall = _container_request(index, container, resource, device_class, reusable)
        if _device_count(shortfall) > _device_count(largest_shortfall):
            largest_shortfall = shortfall
    yield from (request for request in (largest_shortfall, *long_running) if request is not None)


def _container_request(
    container_index: int,
    container: Container,
    resource: str,
    device_class: str,
    reusable: Sequence[DeviceRequest | None],
) -> DeviceRequest | None:
    """Return the request for the devices that a container needs beyond those of `reusable`.

    `container_index` is the container's position in the pod, counting init containers first.
    Returns None if the container needs no further devices.
    """
    requests = container.resources.requests
    needed = to_whole_units(requests.get(resource, 0)) - sum(map(_device_count, reusable))
    if needed <= 0:
        return None
    return DeviceRequest(
        name=f"container-{container_index}-request-{sorted(requests).index(resource)}",
        exactly=ExactDeviceRequest(
            device_class_name=device_class, allocation_mode=EXACT_COUNT, count=needed
        ),
    )


def _device_count(request: DeviceRequest | None) -> int:
    """Return how many devices a request asks for; 0 for None."""
    return request.exactly.count if request is not None and request.exactly is not None else 0
