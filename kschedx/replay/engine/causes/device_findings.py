"""Explain why a node's devices, such as GPUs, cannot be allocated to a pod's ResourceClaim.

`RequestFindings` has the result for one device request on one node: the node's devices in groups,
each either free or ruled out by a `DeviceObstacle`. The texts built here are meant to follow a
node's name, as in "n1 has 8 devices: 7 in use by train/old-0; 1 free; 2 needed".
"""

from collections.abc import Iterable, Iterator, Sequence
from typing import Any, ClassVar, Final

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import Record, asdict
from kschedx.base.words import format_count, inflect, join_names
from kschedx.model.api.node import Taint
from kschedx.model.api.quantity import is_quantity, to_nano
from kschedx.replay.engine.causes.cause import prefix_clauses

_CEL_QUANTITY: Final = lazy_compile(r"""quantity\(\s*['"]([^'"]+)['"]\s*\)""")
"""Finds the argument of `quantity("80Gi")` in a CEL expression."""
_MAX_TEXT_LENGTH: Final = 120
"""The length at which a device selector's CEL expression is cut off in messages."""


class DeviceObstacle(Record):
    """The reason why a device cannot be allocated to a request of a ResourceClaim.

    If there are several reasons, only the first one found is recorded.
    """

    code: ClassVar[str]

    def facts(self) -> dict[str, Any]:
        """Return the values for JSON reports. `reason` is the code, such as "in-use"."""
        return asdict(self) | {"reason": self.code}

    def text(self) -> str:
        """Return a phrase that says why the device cannot be allocated, such as "in use"."""
        raise NotImplementedError

    def text_of_all(self) -> str:
        """Return the phrase to show if this reason rules out every device, such as "all in use"."""
        return f"all {self.text()}"

    def describe_values(self) -> str:
        """Describe the attributes or capacities that keep the device from matching a selector.

        An example is "memory is 16Gi". Return "" if there are none to show.
        """
        return ""

    def holders(self) -> tuple[str, ...]:
        """Return the names of the pods or ResourceClaims that use all or part of the device."""
        return ()


def _rest_in_use_suffix(claims: Sequence[str]) -> str:
    return ", the rest in use" if claims else ""


def _name_claims(names: Iterable[str]) -> tuple[str, ...]:
    return tuple(f"claim {name}" for name in names)


class InUse(DeviceObstacle):
    """The device is already allocated to a ResourceClaim, in any namespace."""

    code: ClassVar[str] = "in-use"
    claim: str
    """The "namespace/name" of the ResourceClaim to which the device is allocated."""
    pods: tuple[str, ...]
    """Names of the pods for which the claim is reserved; empty if no pod uses it."""

    def text(self) -> str:
        return "in use"

    def holders(self) -> tuple[str, ...]:
        namespace = self.claim.partition("/")[0]
        pods = tuple(f"{namespace}/{pod}" for pod in self.pods)
        return pods or (f"claim {self.claim}, which no pod uses",)


class TakenByThisPod(DeviceObstacle):
    """The device has already been chosen for another device request of the same pod."""

    code: ClassVar[str] = "taken-by-this-pod"
    claim: str
    request: str

    def text(self) -> str:
        return f"chosen for request {self.request}"


class NotSelected(DeviceObstacle):
    """The device does not match a selector of the DeviceClass or of the request."""

    code: ClassVar[str] = "not-selected"
    device_class: str
    """The DeviceClass that defines the selector; empty if the request defines it."""
    selector: int
    """The selector's index in the `selectors` of the DeviceClass or request, starting at 0."""
    expression: str
    part: str
    """The smallest part of the selector's CEL expression that the device does not match."""
    readings: tuple[tuple[str, str | None], ...] = ()
    """The device values that the failing part of the selector reads, as (CEL expression, value).

    An example is the device's memory capacity and "16Gi". The value is None if the device lacks
    that attribute or capacity.
    """

    def describe_values(self) -> str:
        descriptions = []
        for cel_path, value in self.readings:
            if cel_path == "device.driver":  # only attributes and capacities are shown
                continue
            shown = "missing" if value is None else value + self._near_miss_hint(value)
            descriptions.append(f"{_last_name(cel_path)} is {shown}")
        return join_names(descriptions)

    def _near_miss_hint(self, value: str) -> str:
        """Return a hint if the device's `value` is just below a quantity in the selector.

        An example is ", a little less than 80Gi". The hint is given for a difference of up to 5%.
        Such near misses are common, because drivers report a little less than a device's nominal
        size.
        """
        if not is_quantity(value):
            return ""
        for wanted in _CEL_QUANTITY.findall(self.part):
            if is_quantity(wanted) and 0.95 * to_nano(wanted) <= to_nano(value) < to_nano(wanted):
                return f", a little less than {wanted}"
        return ""

    @property
    def condition(self) -> str:
        """The part of the selector that the device fails, on one line."""
        part = " ".join(self.part.split())
        return part if len(part) <= _MAX_TEXT_LENGTH else f"{part[:_MAX_TEXT_LENGTH]}..."

    def text(self) -> str:
        return f"not matching {self.condition}"

    def text_of_all(self) -> str:
        return f"none matching {self.condition}"


def _last_name(cel_path: str) -> str:
    """Return the last name in a CEL path, such as "memory" for "device.capacity['x'].memory"."""
    return cel_path.rpartition(".")[2].lstrip("?") or cel_path


class CapacityShort(DeviceObstacle):
    """The device cannot provide the requested amount of a capacity, such as memory.

    Either too little is left, or the device does not have this capacity at all, or its
    `requestPolicy` forbids the amount.
    """

    code: ClassVar[str] = "capacity-short"
    capacity: str
    needed: str
    """The requested quantity, rounded according to the device's `requestPolicy`."""
    left: str | None
    """The free amount; None if the device does not have this capacity at all."""
    total: str | None
    claims: tuple[str, ...] = ()
    """The claims ("namespace/name") that hold a share of the device, sorted."""
    refused: bool = False
    """Whether the device's request policy forbids the requested amount."""

    def text(self) -> str:
        if self.left is None:
            return f"without capacity {self.capacity}"
        if self.refused:
            return f"not allowing a request of {self.needed} {self.capacity}"
        left = f"{self.left} of {self.total} {self.capacity} left"
        return f"with {left} ({self.needed} needed){_rest_in_use_suffix(self.claims)}"

    def holders(self) -> tuple[str, ...]:
        return _name_claims(self.claims)


class CounterShort(DeviceObstacle):
    """The device needs more of a shared counter than is left.

    A shared counter tracks a resource that several devices draw on, such as the memory of a GPU
    that is split into partitions.
    """

    code: ClassVar[str] = "counter-short"
    counter_set: str
    counter: str
    needed: str
    left: str
    total: str
    claims: tuple[str, ...] = ()
    """The ResourceClaims ("namespace/name") whose devices use the shared counter, sorted."""

    def text(self) -> str:
        return (
            f"needing {self.needed} {self.counter} of {self.counter_set}, which has {self.left} of "
            f"{self.total} left{_rest_in_use_suffix(self.claims)}"
        )

    def holders(self) -> tuple[str, ...]:
        return _name_claims(self.claims)


class Tainted(DeviceObstacle):
    """The device has a taint that the ResourceClaim's request does not tolerate."""

    code: ClassVar[str] = "tainted"
    key: str
    value: str
    effect: str
    rule: str = ""
    """The DeviceTaintRule that adds the taint; empty if the taint is from the ResourceSlice."""

    def text(self) -> str:
        taint = Taint(self.key, self.value, self.effect)
        rule = f" of DeviceTaintRule {self.rule}" if self.rule else ""
        return f"with taint {taint}{rule}, which the request does not tolerate"


class ConstraintViolated(DeviceObstacle):
    """The device cannot be combined with the devices already chosen for the ResourceClaim.

    Together they would violate one of the claim's constraints, such as `matchAttribute`.
    """

    code: ClassVar[str] = "constraint-violated"
    constraint: int
    """The constraint's index in the claim's `spec.devices.constraints`, starting at 0."""
    attribute: str
    distinct: bool
    """Whether the constraint requires distinct attribute values instead of equal ones."""
    value: str | None
    """The device's value of the attribute; None if it lacks the attribute."""
    others: tuple[str, ...] = ()
    """The attribute values of the devices that are already chosen for the claim."""

    def text(self) -> str:
        if self.value is None:
            return f"without attribute {self.attribute}, which a constraint of the claim needs"
        if self.distinct:
            return f"with the same {self.attribute} as another device of the claim"
        return f"with another {self.attribute} than the claim's other devices"


class FeatureOff(DeviceObstacle):
    """The device needs a feature gate that is disabled in this scheduler or on the node."""

    code: ClassVar[str] = "feature-off"
    gate: str
    on_node: bool = False
    """Whether it is the node's kubelet that does not declare the feature."""

    def text(self) -> str:
        where = " on the node" if self.on_node else ""
        return f"ignored by the scheduler, as feature gate {self.gate} is off{where}"


class DeviceGroup(Record):
    """Devices of one pool that share a state: all usable, or all unusable for the same reason."""

    driver: str
    pool: str
    devices: tuple[str, ...]
    obstacle: DeviceObstacle | None
    """The reason why the devices cannot be used; None if they are free and match the request."""

    @property
    def is_of_other_class(self) -> bool:
        """Whether the devices fail a selector of the DeviceClass, and so are not of that class."""
        return isinstance(self.obstacle, NotSelected) and bool(self.obstacle.device_class)


class RequestFindings(Record):
    """The result of checking a node's devices against one request of a ResourceClaim.

    The request is checked on its own, as if the pod had no other device requests.
    """

    claim: str
    """The "namespace/name" of the ResourceClaim that contains the device request.

    A request for an extended resource may have no claim. The pod's name is used then.
    """
    request: str
    """The request, or "request/subrequest" for an entry of `firstAvailable`."""
    device_class: str
    count: int | None
    """The number of devices requested; None if the request is for all matching devices."""
    resource: str = ""
    """The extended resource, such as "nvidia.com/gpu", from which this request is derived.

    Empty if the request comes from an ordinary ResourceClaim.
    """
    groups: tuple[DeviceGroup, ...] = ()
    """The node's devices, grouped by whether and why they are unusable for this request."""

    @property
    def name(self) -> str:
        """The name of the device request as shown in messages, such as "request gpus"."""
        return self.resource or f"request {self.request}"

    @property
    def free_count(self) -> int:
        """The number of devices on the node that match the request and can be allocated."""
        return sum(len(group.devices) for group in self.groups if group.obstacle is None)

    @property
    def matching_count(self) -> int:
        """The number of devices on the node that match the request, whether free or in use."""
        return self.free_count + sum(
            len(group.devices) for group in self.groups if _is_due_to_other_claims(group.obstacle)
        )

    @property
    def missing_count(self) -> int:
        """The number of additional devices that the node would need for this device request.

        The pod's other requests are ignored.
        """
        if self.count is not None:
            return max(0, self.count - self.free_count)
        # A request for all matching devices needs every one of them, and at least one.
        matching = [group for group in self.groups if not isinstance(group.obstacle, NotSelected)]
        blocked = sum(len(group.devices) for group in matching if group.obstacle is not None)
        return blocked if matching else 1

    def describe_request(self) -> str:
        """Describe the requested devices, such as "2 devices of class gpu.nvidia.com"."""
        if self.resource:
            return f"{self.count} {self.resource}"
        devices = "all devices" if self.count is None else format_count(self.count, "device")
        return f"{devices} of class {self.device_class}"

    def describe_devices(self) -> tuple[str, ...]:
        """Describe the node's devices in clauses: "8 devices: 7 in use", "1 free", "2 needed"."""
        groups_of_class = [group for group in self.groups if not group.is_of_other_class]
        if not groups_of_class:
            return (self._describe_other_classes(),)

        device_count = sum(len(group.devices) for group in groups_of_class)
        devices = format_count(device_count, "device")
        reasons = list(_count_devices_by_obstacle(groups_of_class))
        if len(reasons) == 1 and not self.free_count:
            _, text, text_of_all = reasons[0]
            return (f"{devices}, {inflect(device_count, text, text_of_all)}",)

        clauses = [f"{count} {text}" for count, text, _ in reasons]
        if self.free_count:
            clauses.append(f"{self.free_count} free")
        if self.count is None or self.free_count:
            clauses.append(f"{'all' if self.count is None else self.count} needed")
        return prefix_clauses(f"{devices}:", clauses)

    def _describe_other_classes(self) -> str:
        """Say that the node has no device of the requested class, and count its other devices."""
        obstacles = [group.obstacle for group in self.groups]
        values = {
            obstacle.describe_values()
            for obstacle in obstacles
            if isinstance(obstacle, NotSelected)
        }
        other_count = sum(len(group.devices) for group in self.groups)
        # The values that fail the selector are shown only if all devices have the same ones.
        why = f", whose {values.pop()}" if len(values) == 1 and any(values) else ""
        return (
            f"no devices of class {self.device_class} ({format_count(other_count, 'other')}{why})"
        )


def _is_due_to_other_claims(obstacle: DeviceObstacle | None) -> bool:
    """Return whether other claims hold the device, or a capacity or counter that it needs."""
    if isinstance(obstacle, CapacityShort | CounterShort):
        return bool(obstacle.claims)
    return isinstance(obstacle, InUse)


def _count_devices_by_obstacle(groups: Iterable[DeviceGroup]) -> Iterator[tuple[int, str, str]]:
    """Yield for each reason the number of devices that it rules out, and its two wordings.

    An example is (7, "in use by train/old-0", "all in use by train/old-0").
    """
    groups_by_text: dict[tuple[str, str], list[DeviceGroup]] = {}
    for group in groups:
        if group.obstacle is not None:
            key = group.obstacle.text(), group.obstacle.text_of_all()
            groups_by_text.setdefault(key, []).append(group)
    for (text, text_of_all), members in groups_by_text.items():
        obstacles = [group.obstacle for group in members if group.obstacle is not None]
        distinct_values = dict.fromkeys(obstacle.describe_values() for obstacle in obstacles)
        values = [value for value in distinct_values if value]
        holders = list(dict.fromkeys(name for obstacle in obstacles for name in obstacle.holders()))
        suffix = f" ({join_names(values)})" if values else ""
        if holders:
            suffix += f" by {join_names(holders)}"
        device_count = sum(len(group.devices) for group in members)
        yield device_count, f"{text}{suffix}", f"{text_of_all}{suffix}"


class UnusablePool(Record):
    """A pool of devices on the node that cannot be used, for example because it is incomplete."""

    driver: str
    pool: str
    slices: int = 0
    """The number of the pool's ResourceSlices that exist."""
    expected: int = 0
    """The number of ResourceSlices that the driver declares for the pool."""
    problem: str = ""
    """The scheduler's message on why the pool is invalid; empty if the pool is valid."""
    gate: str = ""
    """The feature gate that the device pool needs but that is turned off, if any.

    The scheduler ignores the whole pool in that case.
    """

    @property
    def empty(self) -> bool:
        """Whether the pool is valid and complete, but has no devices."""
        return not self.gate and not self.problem and self.slices == self.expected

    def text(self) -> str:
        """Describe why the pool is unusable, such as "an incomplete pool p of driver d: ..."."""
        if self.gate:
            return (
                f"devices of driver {self.driver} that the scheduler ignores, as feature gate "
                f"{self.gate} is off"
            )
        if self.problem:
            return f"an invalid pool {self.pool} of driver {self.driver}: {self.problem}"
        if self.empty:
            return f"no devices: driver {self.driver} has found none"
        return (
            f"an incomplete pool {self.pool} of driver {self.driver}: {self.slices} of "
            f"{format_count(self.expected, 'ResourceSlice')} exist"
        )


def best_alternatives(requests: Sequence[RequestFindings]) -> list[RequestFindings]:
    """Return the most promising alternative of each device request.

    A request can list alternatives in `firstAvailable`. The most promising one is the one for which
    the node lacks the fewest devices.
    """
    best: dict[tuple[str, str], RequestFindings] = {}
    for alternative in requests:
        request_name = alternative.request.partition("/")[0]  # without the subrequest
        key = alternative.claim, request_name
        best_so_far = best.get(key, alternative)
        best[key] = min(best_so_far, alternative, key=lambda request: request.missing_count)
    return list(best.values())
