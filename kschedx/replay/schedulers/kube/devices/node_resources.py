"""DRA devices that represent or consume the CPU, memory or huge pages of their node.

With the feature DRANodeAllocatableResources, a device can stand for some of the node's CPUs (a
"mapping"), or need some of the node's memory to work (an "overhead"). A pod then fits only if the
node has room for its requests plus these amounts. This is checked after the devices are chosen.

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
from kschedx.model.cluster.scheduling.accounting import (
    Accounting,
    pod_limits,
    pod_requests,
    supported_at_pod_level,
    to_scheduler_units,
    to_thousandths,
)
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.replay.engine.causes.cause import Cause
from kschedx.replay.engine.causes.devices import MappedClaimInUse, PodLevelTooSmall
from kschedx.replay.engine.causes.room import InsufficientResource
from kschedx.replay.schedulers.kube.devices.binding import claims_once_bound
from kschedx.replay.schedulers.kube.devices.capacity import NANO_PER_UNIT
from kschedx.replay.schedulers.kube.devices.pod_claims import claim_name
from kschedx.replay.schedulers.kube.devices.pod_devices import PodDevices

_NANO_PER_MILLI: Final = NANO_PER_UNIT // 1000
Amounts = Counter[str]
"""Amounts by resource name, in thousandths of a unit."""


def check_node_resources(
    pod: Pod, devices: PodDevices, node: NodeView, accounting: Accounting
) -> Iterator[Cause]:
    """Yield the reasons why the node lacks resources for the pod.

    The CPU, memory and huge pages that the pod's DRA devices consume are included.
    """
    usage = _DeviceUsage(pod, devices, node)
    # A claim whose device stands for resources of the node cannot be shared between pods.
    for allocated in devices.allocated_claims:
        users = allocated.claim.status.reserved_for
        is_for_pod = any(user.uid == pod.metadata.uid for user in users)
        if allocated.key in usage.mapped_claims and users and not is_for_pod:
            yield MappedClaimInUse(allocated.key)
            return
    if not usage.per_pod and not any(usage.by_container.values()):
        return  # the devices consume nothing, so the check of NodeResourcesFit is enough

    container_requests = pod_requests(usage.pod_with_overhead, accounting, use_status=False)
    requests = Counter(container_requests) + usage.per_pod
    pod_level = pod.spec.resources if accounting.uses_pod_level_resources else None
    if pod_level is not None:
        # Pod-level resources must cover the containers and the devices, and then replace their sum.
        limits = Counter(pod_limits(usage.pod_with_overhead, accounting)) + usage.per_pod
        violation = next(_pod_level_violations(pod_level, requests, limits, usage), None)
        if violation is not None:
            yield violation
            return
        pod_level_requests = to_thousandths(pod_level.requests)
        requests |= {  # a Counter keeps the larger amount
            name: amount
            for name, amount in pod_level_requests.items()
            if supported_at_pod_level(name)
        }
    requests.update(to_thousandths(pod.spec.overhead))  # a Counter adds the amounts

    for name, amount in to_scheduler_units(requests).items():
        if name in (CPU, MEMORY, EPHEMERAL_STORAGE) or name.startswith(HUGEPAGES):
            total = node.allocatable.get(name, 0)
            used = node.requested.get(name, 0)
            if amount > 0 and total - used < amount:
                yield InsufficientResource(name, amount, used, total, preemptible=amount <= total)


class _DeviceUsage:
    """The node resources that a pod's devices consume."""

    def __init__(self, pod: Pod, devices: PodDevices, node: NodeView) -> None:
        pools = devices.inventory.pools(node)
        self._published = {device.id: device.spec for pool in pools for device in pool.devices}
        self.pod = pod
        self.per_pod: Amounts = Counter()
        """What counts once for the whole pod: the devices' mappings and their per-pod overhead."""
        self.by_container: dict[str, Amounts] = {}
        """The per-container overhead of the devices, by container name."""
        self.mapped_claims: set[str] = set()
        """Keys of the claims with a device that stands for the node's own resources.

        An example is a device that represents some of the node's CPUs.
        """
        for claim in claims_once_bound(pod, devices, node):
            allocation = claim.status.allocation
            if allocation is None:
                continue
            for result in allocation.devices.results:
                device = self._published.get((result.driver, result.pool, result.device))
                if device is not None and not result.admin_access:
                    self._add_device(claim, result, device)

    def _add_device(
        self, claim: ResourceClaim, result: DeviceRequestAllocationResult, device: Device
    ) -> None:
        """Add what one device consumes. `result` is its entry in the claim's allocation."""
        for name, resource in device.node_allocatable_resources.items():
            mapping = resource.mapping
            overhead = resource.overhead
            if mapping is not None:
                self.mapped_claims.add(f"{claim.namespace}/{claim.name}")
                amount = to_nano(mapping.device_multiplier or 0)
                if mapping.capacity_key:
                    # The amount follows how much of a capacity the claim consumes.
                    factor = to_nano(mapping.capacity_multiplier or 1)
                    consumed = to_nano(result.consumed_capacity.get(mapping.capacity_key, 0))
                    amount = consumed * factor // NANO_PER_UNIT
                self.per_pod[name] += -(-amount // _NANO_PER_MILLI)  # rounded up
            if overhead is not None:
                self.per_pod[name] += to_nano(overhead.per_pod or 0) // _NANO_PER_MILLI
                for container in self._containers_using(claim, result):
                    amounts = self.by_container.setdefault(container.name, Counter())
                    amounts[name] += to_nano(overhead.per_container or 0) // _NANO_PER_MILLI

    def _containers_using(
        self, claim: ResourceClaim, result: DeviceRequestAllocationResult
    ) -> Iterator[Container]:
        """Yield the containers whose `resources.claims` give them the device in `result`."""
        entry_names = {
            entry.name
            for entry in self.pod.spec.resource_claims
            if claim_name(self.pod, entry) == claim.name
        }
        request = result.request.partition("/")[0]  # without the name of a subrequest
        for container in (*self.pod.spec.init_containers, *self.pod.spec.containers):
            if any(
                reference.name in entry_names and reference.request in ("", request)
                for reference in container.resources.claims
            ):
                yield container

    @property
    def pod_with_overhead(self) -> Pod:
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
        overhead = self.by_container.get(container.name)
        if not overhead:
            return container
        resources = container.resources
        with_overhead = replace(
            resources,
            requests=_add_amounts(resources.requests, overhead),
            limits=_add_amounts(resources.limits, overhead),
        )
        return replace(container, resources=with_overhead)


def _add_amounts(amounts: ResourceList, overhead: Amounts) -> ResourceList:
    """Add an overhead to a container's requests or limits. The results are like "1500m"."""
    totals = Counter(to_thousandths(amounts)) + overhead
    return {name: f"{value}m" for name, value in totals.items()}


def _pod_level_violations(
    pod_level: ResourceRequirements, requests: Amounts, limits: Amounts, usage: _DeviceUsage
) -> Iterator[PodLevelTooSmall]:
    """Yield each pod-level request or limit that does not cover the containers and the devices.

    `requests` and `limits` are the totals of the containers and the devices.
    """
    for name, amount in to_thousandths(pod_level.requests).items():
        if supported_at_pod_level(name) and requests[name] > amount:
            yield PodLevelTooSmall(name, "request")
    # Huge pages cannot be overcommitted, so their limit must cover the total. Any other limit
    # needs to cover only each single container.
    pod_level_limits = to_thousandths(pod_level.limits)
    for name, amount in pod_level_limits.items():
        if name.startswith(HUGEPAGES) and limits[name] > amount:
            yield PodLevelTooSmall(name, "limit")
    for container in usage.pod_with_overhead.spec.containers:
        for name, amount in to_thousandths(container.resources.limits).items():
            with_devices = amount + usage.per_pod[name]
            exceeds_limit = name in pod_level_limits and with_devices > pod_level_limits[name]
            if exceeds_limit and not name.startswith(HUGEPAGES):
                yield PodLevelTooSmall(name, "limit", container.name)
