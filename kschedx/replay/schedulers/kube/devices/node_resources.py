"""DRA devices that represent or consume the CPU, memory or huge pages of their node.

Upstream: plugins/dynamicresources/nodeallocatabledynamicresources.go (v1.37.3).
Differences: the per-container overhead of a device is not counted if the device was allocated for
an extended resource.
"""

from collections import Counter
from collections.abc import Iterator
from typing import Final

from kschedx.base.record import replace
from kschedx.model.api.devices import Device, DeviceRequestAllocationResult, ResourceClaim
from kschedx.model.api.pod import Container, Pod, ResourceList, ResourceRequirements
from kschedx.model.api.quantity import CPU, EPHEMERAL_STORAGE, HUGEPAGES, MEMORY, to_nano
from kschedx.model.cluster.accounting import (
    Accounting,
    in_units,
    pod_limits,
    pod_requests,
    supported_at_pod_level,
    to_thousandths,
)
from kschedx.model.cluster.node_view import NodeView
from kschedx.replay.engine.causes.cause import Cause
from kschedx.replay.engine.causes.devices import MappedClaimInUse, PodLevelTooSmall
from kschedx.replay.engine.causes.room import InsufficientResource
from kschedx.replay.schedulers.kube.devices.binding import claims_once_bound
from kschedx.replay.schedulers.kube.devices.capacity import NANO
from kschedx.replay.schedulers.kube.devices.pod_claims import claim_name
from kschedx.replay.schedulers.kube.devices.pod_devices import PodDevices

_MICRO: Final = NANO // 1000
Amounts = Counter[str]
"""Amounts by resource name, in thousandths of a unit."""


def check_node_resources(
    pod: Pod, devices: PodDevices, node: NodeView, accounting: Accounting
) -> Iterator[Cause]:
    """Yield the reasons why the node lacks resources for the pod.

    The CPU, memory and huge pages that the pod's DRA devices consume are included.
    """
    taken = _DeviceUsage(pod, devices, node)
    for placed in devices.placed:
        users = placed.claim.status.reserved_for
        is_for_pod = any(user.uid == pod.metadata.uid for user in users)
        if placed.key in taken.mapped and users and not is_for_pod:
            yield MappedClaimInUse(placed.key)
            return
    if not taken.once and not any(taken.by_container.values()):
        return
    requests = Counter(pod_requests(taken.containers, accounting, use_status=False)) + taken.once
    whole_pod = pod.spec.resources if accounting.pod_level else None
    if whole_pod is not None:
        limits = Counter(pod_limits(taken.containers, accounting)) + taken.once
        small = next(_too_small(whole_pod, requests, limits, taken), None)
        if small is not None:
            yield small
            return
        level = to_thousandths(whole_pod.requests)
        requests |= {name: level[name] for name in level if supported_at_pod_level(name)}
    requests.update(to_thousandths(pod.spec.overhead))
    for name, amount in in_units(requests).items():
        if name in (CPU, MEMORY, EPHEMERAL_STORAGE) or name.startswith(HUGEPAGES):
            total = node.allocatable.get(name, 0)
            used = node.requested.get(name, 0)
            if amount > 0 and total - used < amount:
                yield InsufficientResource(name, amount, used, total, amount <= total)


class _DeviceUsage:
    """The node resources that a pod's devices consume."""

    def __init__(self, pod: Pod, devices: PodDevices, node: NodeView) -> None:
        pools = devices.inventory.pools(node)
        self._published = {device.id: device.spec for pool in pools for device in pool.devices}
        self.pod = pod
        self.once: Amounts = Counter()
        self.by_container: dict[str, Amounts] = {}
        """The per-container overhead of the devices, by container name."""
        self.mapped: set[str] = set()
        """Keys of the claims with a device that stands for the node's own resources.

        An example is a device that represents some of the node's CPUs.
        """
        for claim in claims_once_bound(pod, devices, node):
            allocation = claim.status.allocation
            for result in allocation.devices.results if allocation is not None else ():
                device = self._published.get((result.driver, result.pool, result.device))
                if device is not None and not result.admin_access:
                    self._add(claim, result, device)

    def _add(
        self, claim: ResourceClaim, result: DeviceRequestAllocationResult, device: Device
    ) -> None:
        for name, resource in device.node_allocatable_resources.items():
            mapping = resource.mapping
            overhead = resource.overhead
            if mapping is not None:
                self.mapped.add(f"{claim.namespace}/{claim.name}")
                amount = to_nano(mapping.device_multiplier or 0)
                if mapping.capacity_key:
                    factor = to_nano(mapping.capacity_multiplier or 1)
                    amount = to_nano(result.consumed_capacity.get(mapping.capacity_key, 0))
                    amount = amount * factor // NANO
                self.once[name] += -(-amount // _MICRO)
            if overhead is not None:
                self.once[name] += to_nano(overhead.per_pod or 0) // _MICRO
                for container in self.users(claim, result):
                    counts = self.by_container.setdefault(container.name, Counter())
                    counts[name] += to_nano(overhead.per_container or 0) // _MICRO

    def users(
        self, claim: ResourceClaim, result: DeviceRequestAllocationResult
    ) -> Iterator[Container]:
        entries = {
            entry.name
            for entry in self.pod.spec.resource_claims
            if claim_name(self.pod, entry) == claim.name
        }
        request = result.request.partition("/")[0]
        for container in (*self.pod.spec.init_containers, *self.pod.spec.containers):
            if any(
                use.name in entries and use.request in ("", request)
                for use in container.resources.claims
            ):
                yield container

    @property
    def containers(self) -> Pod:
        """A copy of the pod in which each container also requests the overhead of its devices.

        The copy has no pod-level resources and no `spec.overhead`.
        """
        spec = self.pod.spec
        return self.pod.with_spec(
            resources=None,
            overhead={},
            containers=tuple(map(self._add_overhead, spec.containers)),
            init_containers=tuple(map(self._add_overhead, spec.init_containers)),
        )

    def _add_overhead(self, container: Container) -> Container:
        more = self.by_container.get(container.name)
        if not more:
            return container
        stated = container.resources
        charged = replace(
            stated, requests=_sum(stated.requests, more), limits=_sum(stated.limits, more)
        )
        return replace(container, resources=charged)


def _sum(amounts: ResourceList, more: Amounts) -> ResourceList:
    return {name: f"{value}m" for name, value in (Counter(to_thousandths(amounts)) + more).items()}


def _too_small(
    whole_pod: ResourceRequirements, requests: Amounts, limits: Amounts, taken: _DeviceUsage
) -> Iterator[PodLevelTooSmall]:
    for name, amount in to_thousandths(whole_pod.requests).items():
        if supported_at_pod_level(name) and requests[name] > amount:
            yield PodLevelTooSmall(name, "request")
    pod_limits = to_thousandths(whole_pod.limits)
    for name, amount in pod_limits.items():
        if name.startswith(HUGEPAGES) and limits[name] > amount:
            yield PodLevelTooSmall(name, "limit")
    for container in taken.containers.spec.containers:
        for name, amount in to_thousandths(container.resources.limits).items():
            charged = amount + taken.once[name]
            if name in pod_limits and charged > pod_limits[name] and not name.startswith(HUGEPAGES):
                yield PodLevelTooSmall(name, "limit", container.name)
