"""Causes related to a pod's ResourceClaims, their DeviceClasses and a node's devices.

Each class is one reason why Dynamic Resource Allocation keeps a pod Pending, such as "needs 2
devices of class gpu.nvidia.com, but the node has 8 devices, all in use". `Cause` in cause.py
documents the methods that word a reason for users.

The details in `NoDevices.requests` and `NoDevices.stopped_at` are optional. They are filled in only
if the caller asks for all the reasons why a node rejects the pod.
"""

from kschedx.base.words import format_count, join_names
from kschedx.replay.engine.causes.cause import AnyClaimCause, Cause, CompoundCause, prefix_clauses
from kschedx.replay.engine.causes.device_findings import (
    RequestFindings,
    UnusablePool,
    best_alternatives,
)
from kschedx.replay.engine.causes.room import NO_DEVICES_CODE

# Causes on one node.


class TooFewDevices(CompoundCause):
    """The scheduler cannot allocate all the devices that the pod's claims need on this node."""

    claims: tuple[str, ...]
    """The claims ("namespace/name") that still need devices, in the pod's order."""
    resources: tuple[str, ...] = ()
    """The pod's extended resources, such as "nvidia.com/gpu", that need devices.

    On this node, they are provided through Dynamic Resource Allocation.
    """
    classes: tuple[str, ...] = ()
    """The DeviceClasses that the pod's claims request.

    Messages name the classes rather than the claims, because claim names differ between replicas.
    """
    requests: tuple[RequestFindings, ...] = ()
    """The pod's device requests in order, each with the node's devices that could satisfy it."""
    stopped_at: RequestFindings | None = None
    """The device request that the allocator could not satisfy, if any.

    The allocator tries many combinations of devices. This is where the most complete one failed.
    """
    pools: tuple[UnusablePool, ...] = ()
    """The node's device pools that are empty, incomplete, invalid or ignored by the scheduler."""

    @property
    def unmet_requests(self) -> list[RequestFindings]:
        """The device requests for which the node has too few devices.

        Each request is checked on its own. If a request lists alternatives in `firstAvailable`,
        only the one that is closest to being satisfied is considered.
        """
        return [request for request in best_alternatives(self.requests) if request.missing_count]

    @property
    def missing(self) -> int:
        """The number of additional devices that the node would need for all the pod's requests."""
        return sum(request.missing_count for request in self.unmet_requests)

    def shortage_sort_key(self) -> tuple[bool, bool, int]:
        """Return a sort key for how far the node is from having the devices that the pod needs.

        Nodes with matching devices sort first, then nodes with other devices, then nodes with none.
        """
        requests = self.unmet_requests or self.requests
        has_matching_devices = any(request.matching_count for request in requests)
        has_any_devices = any(request.groups for request in requests)
        # The node was rejected, so it counts as 1 short even if each request alone could be met.
        return not has_matching_devices, not has_any_devices, self.missing or 1

    def _describe_kinds(self) -> str:
        """Describe the kinds of devices requested, such as "devices of class gpu.example.com"."""
        of_class = [f"devices of class {join_names(self.classes)}"] if self.classes else []
        return join_names([*of_class, *self.resources])

    def describe_requests(self) -> str:
        """Describe the requested devices with counts, such as "2 devices of class gpu.io"."""
        return join_names(
            [request.describe_request() for request in best_alternatives(self.requests)]
        )

    @property
    def _has_several_requests(self) -> bool:
        return len(best_alternatives(self.requests)) > 1

    def _describe_devices_on(self, node: str) -> tuple[str, ...]:
        """Describe the devices on a node, such as "n1 has 2 devices, all in use by prod/a".

        There are no clauses if no details were computed.
        """
        subject = f"on {node}" if self._has_several_requests else f"{node} has"
        findings = self._describe_devices_and_pools()
        return prefix_clauses(subject, findings) if findings else ()

    def _describe_devices_and_pools(self) -> list[str]:
        """Return clauses on the node's devices and on its unusable pools."""
        clauses: list[str] = []
        for request in self.unmet_requests:
            # `groups` has the node's devices, and is empty if there are none to describe.
            if request.groups and self._has_several_requests:
                clauses += prefix_clauses(f"{request.name} finds", request.describe_devices())
            elif request.groups:
                clauses += request.describe_devices()
        # An empty pool is worth mentioning only if no devices were described above.
        pools = [pool for pool in self.pools if not (clauses and pool.empty)]
        if self.stopped_at is not None:
            conflict = "none that go together:"
            if self._has_several_requests:
                conflict = f"{self.stopped_at.name} finds none that go with the others:"
            clauses += prefix_clauses(conflict, self.stopped_at.describe_devices())
        clauses += [pool.text() for pool in pools]
        if not clauses and self.requests:
            clauses.append("no devices: no driver has published any")
        return clauses

    def detail(self) -> str:
        return "; ".join(self._describe_devices_and_pools())


class NoDevices(TooFewDevices):
    """The node has too few usable devices for the pod."""

    code = NO_DEVICES_CODE
    invalid_pools: bool = False
    """Whether the scheduler's message blames an invalid device pool on the node."""

    def clauses(self) -> tuple[str, ...]:
        on_node = self._describe_devices_on("the node")
        if not on_node:
            return (f"the node has too few {self._describe_kinds()}",)
        return prefix_clauses(f"needs {self.describe_requests()}, but", on_node)

    def short_label(self) -> str:
        return f"too few {self._describe_kinds()}"


class SearchTooLong(TooFewDevices):
    """The scheduler's search for devices exceeded its time limit."""

    code = "device-search-too-long"
    node: str = ""
    limit_seconds: int = 0

    def clauses(self) -> tuple[str, ...]:
        limit = format_count(self.limit_seconds, "second")
        return (
            f"the scheduler gives up its search for {self._describe_kinds()} after {limit}",
            *self._describe_devices_on(self.node),
        )

    def short_label(self) -> str:
        return f"search for {self._describe_kinds()} takes too long"


class DeviceClaimCause(AnyClaimCause):
    """Base class of the causes that concern one ResourceClaim of the pod."""

    claim_kind = "ResourceClaim"


class DevicesElsewhere(DeviceClaimCause):
    """The claim is already allocated, and this node cannot access its devices."""

    code = "devices-elsewhere"
    has_detail = False
    where: tuple[str, ...]
    """The nodes that can access the devices, by name or as node selector terms."""
    pods: tuple[str, ...]
    """Names of the pods for which the claim is reserved, in the claim's namespace."""

    def describe(self, claim: str) -> str:
        where = f"{claim} has its devices on {join_names(self.where, 'or')}"
        namespace = self.claim.partition("/")[0]
        users = join_names([f"{namespace}/{pod}" for pod in self.pods])
        return f"{where}, where {users} uses them" if len(self.pods) == 1 else where

    def short_label(self) -> str:
        return f"claim {self.claim} has its devices on {join_names(self.where, 'or')}"


class DeviceNotReady(DeviceClaimCause):
    """A binding condition of one of the claim's devices failed or timed out."""

    code = "device-not-ready"
    device: str
    """The device's ID, as "driver/pool/device"."""
    condition: str
    """The binding condition that failed or has not become true."""
    failed: bool
    """True if the condition failed, False if it timed out."""

    def describe(self, claim: str) -> str:
        how = "failed" if self.failed else "did not become true in time"
        return f"condition {self.condition} of device {self.device} of {claim} {how}"


class OptionalOperationsMissing(DeviceClaimCause):
    """A device of the ResourceClaim needs a newer kubelet than the node has."""

    code = "device-needs-newer-kubelet"
    fixed_sentence = "a device of {claim} needs a newer kubelet than the node's"


class LeftoverClaim(DeviceClaimCause):
    """A ResourceClaim is left over from an earlier attempt to schedule the pod.

    The scheduler created it for the pod's extended resources, such as "nvidia.com/gpu".
    """

    code = "leftover-device-claim"
    fixed_sentence = "{claim} is left from an earlier attempt to schedule the pod"


class ResourceNotOffered(Cause):
    """The pod requests an extended resource that neither the node nor a DeviceClass offers."""

    code = "resource-not-offered"
    fixed_sentence = "neither the node nor a DeviceClass offers {resource}"
    resource: str

    def short_label(self) -> str:
        return f"{self.resource} not offered"


class MappedClaimInUse(DeviceClaimCause):
    """Another pod already uses the ResourceClaim, and the claim cannot be shared.

    A claim cannot be shared if its device consumes allocatable resources of the node, such as cpu.
    """

    code = "device-claim-not-shared"
    fixed_sentence = "{claim} stands for resources of the node, and another pod uses it"


class PodLevelTooSmall(Cause):
    """The pod-level `spec.resources` does not cover the pod's containers and devices."""

    code = "pod-level-resources-too-small"
    resource: str
    kind: str
    """The pod-level value that is too small: "request" or "limit"."""
    container: str = ""
    """The name of the container that exceeds the pod-level limit, if any.

    The resources that the container's devices consume are added to its own limit for this check.
    """

    def sentence(self) -> str:
        containers = f"container {self.container}" if self.container else "the containers"
        return f"the pod's {self.resource} {self.kind} does not cover {containers} and the devices"

    def short_label(self) -> str:
        return f"pod-level {self.resource} {self.kind} too small"


# Causes that rule out every node.


class DeviceClaimPending(Cause):
    """The pod's ResourceClaim has not been created from its template yet."""

    code = "device-claim-pending"
    fixed_sentence = (
        "the ResourceClaim for {entry} has not been created yet from ResourceClaimTemplate "
        "{template}"
    )
    pod: str
    """The pending pod's "namespace/name"."""
    entry: str
    """The name of the entry in the pod's spec.resourceClaims."""
    template: str
    """The name of the ResourceClaimTemplate, in the pod's namespace."""


class DeviceClaimWithoutName(Cause):
    """An entry of the pod's spec.resourceClaims names neither a claim nor a template."""

    code = "device-claim-without-name"
    fixed_sentence = "resource claim {entry} names neither a ResourceClaim nor a template"
    pod: str
    entry: str


class DeviceClaimNotFound(DeviceClaimCause):
    """The pod refers to a ResourceClaim that does not exist."""

    code = "device-claim-not-found"
    fixed_sentence = "{claim} does not exist"


class DeviceClaimBeingDeleted(DeviceClaimCause):
    """The ResourceClaim is being deleted."""

    code = "device-claim-being-deleted"
    fixed_sentence = "{claim} is being deleted"


class DeviceClaimOfAnotherPod(DeviceClaimCause):
    """The ResourceClaim was created from a template, but for another pod."""

    code = "device-claim-of-another-pod"
    fixed_sentence = "{claim} was not created for pod {pod}"
    pod: str
    """The "namespace/name" of the pending pod, which refers to the claim."""


class DeviceClassNotFound(DeviceClaimCause):
    """A device request refers to a DeviceClass that does not exist."""

    code = "device-class-not-found"
    fixed_sentence = (
        "request {request} of {claim} needs DeviceClass {device_class}, which does not exist"
    )
    request: str
    """The request, or "request/subrequest" for an entry of `firstAvailable`."""
    device_class: str

    def pod_independent_sentence(self) -> str:
        return f"DeviceClass {self.device_class} does not exist"

    def short_label(self) -> str:
        return self.pod_independent_sentence()


class RequestNotSupported(DeviceClaimCause):
    """The scheduler does not support a device request."""

    code = "device-request-not-supported"
    request: str
    gate: str = ""
    """The feature gate that the request needs; empty if the kind of request is unknown."""

    def describe(self, claim: str) -> str:
        why = f"feature gate {self.gate} is off" if self.gate else "its kind is unknown"
        return f"request {self.request} of {claim} is not supported: {why}"


# Causes that end the whole attempt, even if other nodes fit.


class SelectorFailed(Cause):
    """A device selector is invalid, or its evaluation fails for a device."""

    code = "device-selector-failed"
    claim: str
    """The ResourceClaim's "namespace/name"; empty if a DeviceClass defines the selector."""
    device_class: str
    """The DeviceClass that defines the selector; empty if the claim defines it."""
    selector: int
    """The selector's index in the `selectors` of the DeviceClass or request, starting at 0."""
    expression: str
    error: str
    device: str = ""
    """The device for which the selector fails, as "driver/pool/device".

    Empty if the selector itself is invalid.
    """
    request: str = ""
    """The request, or "request/subrequest" for an entry of `firstAvailable`."""
    missing: str = ""
    """The part of the CEL expression that refers to a missing device attribute or capacity."""

    def sentence(self) -> str:
        selector_owner = (
            f"DeviceClass {self.device_class}"
            if self.device_class
            else f"ResourceClaim {self.claim}"
        )
        fails = f"fails for device {self.device}" if self.device else "is not valid"
        error = self.error.partition("\n")[0]  # further lines mark the position in the expression
        return f"selector {self.selector + 1} of {selector_owner} {fails}: {error}"

    def short_label(self) -> str:
        return "a device selector fails"


class PoolBlocksAll(DeviceClaimCause):
    """A request with `allocationMode: All` fails because a device pool is incomplete or invalid."""

    code = "device-pool-not-ready"
    request: str
    driver: str
    pool: str
    invalid: bool
    """True if the pool is invalid, False if it is incomplete."""

    def describe(self, claim: str) -> str:
        state = "invalid" if self.invalid else "incomplete"
        return (
            f"request {self.request} of {claim} needs all devices, but pool "
            f"{self.pool} of {self.driver} is {state}"
        )


class ConstraintBlocksAll(DeviceClaimCause):
    """A device request with `allocationMode: All` cannot get all matching devices.

    One of the devices violates a constraint of the ResourceClaim.
    """

    code = "device-constraint-excludes"
    fixed_sentence = (
        "request {request} of {claim} needs all devices, but a constraint of the claim excludes "
        "{device}"
    )
    request: str
    device: str
    """The device that violates the ResourceClaim's constraint, as "driver/pool/device"."""


class TooManyDevices(DeviceClaimCause):
    """A claim requests more devices than the maximum for one claim."""

    code = "too-many-devices"
    request: str
    """The name of the request that takes the claim over the maximum number of devices.

    Empty if only the claim's total is reported.
    """
    adding: int
    """The number of devices that `request` needs, or the claim's total if `request` is empty."""
    before: int
    """The number of devices needed by the requests that precede this one in the claim."""
    limit: int

    def describe(self, claim: str) -> str:
        needs = format_count(self.before + self.adding, "device")
        return f"{claim} needs {needs}, the maximum is {self.limit}"

    def missing_amount(self) -> int:
        return self.before + self.adding - self.limit


class ConstraintNotSupported(DeviceClaimCause):
    """The scheduler does not know the kind of one of the claim's constraints."""

    code = "device-constraint-not-supported"
    constraint: int
    """The constraint's index in the claim's `spec.devices.constraints`, starting at 0."""

    def describe(self, claim: str) -> str:
        return f"constraint {self.constraint + 1} of {claim} is not supported"


class CapacityNotCountable(DeviceClaimCause):
    """A device capacity, such as memory, is outside the range that the scheduler can count.

    The value can be the requested amount or the amount that the device has.
    """

    code = "device-capacity-not-countable"
    fixed_sentence = (
        "{capacity} of device {device} cannot be counted for request {request} of {claim}: "
        "{problem}"
    )
    request: str
    device: str
    """The device's ID, as "driver/pool/device"."""
    capacity: str
    problem: str
