"""The matchAttribute and distinctAttribute constraints on the devices of one claim.

A ResourceClaim can demand, for example, that its GPU and its network card are on the same NUMA
node. The device search adds each device that it tries to the claim's constraints, and removes the
device again when it backtracks.

Upstream: dynamic-resource-allocation structured/internal/incubating allocator_incubating.go,
constraint.go (v0.36.8, v0.38.0-rc.0), matchAttributeConstraint, distinctAttributeConstraint.
Differences: none.
"""

from collections.abc import Collection, Iterator
from dataclasses import dataclass, field

from kschedx.model.cel.selector import Attribute, Scalar
from kschedx.replay.schedulers.kube.devices.published import PublishedDevice

RequestNames = tuple[str, str]
"""A device request as (request name, subrequest name or "")."""


def _applies_to(constrained_requests: Collection[str], request: RequestNames) -> bool:
    """Return whether a constraint that lists these request names applies to `request`."""
    name, subrequest = request
    return (
        not constrained_requests  # an empty list means all requests of the claim
        or name in constrained_requests
        or (subrequest != "" and f"{name}/{subrequest}" in constrained_requests)
    )


def typed_elements(value: Attribute) -> frozenset[tuple[type, Scalar]]:
    """Return an attribute's value as a set: the elements of a list, or else the value itself.

    Each element is paired with its type, because True would otherwise equal 1. The set is empty
    for None, which stands for a value of a type that the scheduler does not know.
    """
    if value is None:
        return frozenset()
    values = value if isinstance(value, tuple) else (value,)
    return frozenset((type(element), element) for element in values)


@dataclass(eq=False)
class Constraint:
    """A matchAttribute or distinctAttribute constraint, with the values of the devices so far.

    With matchAttribute, the devices must have the same value of the attribute. If the values are
    lists, they must have an element in common.
    """

    attribute: str
    requests: Collection[str]
    """The names of the requests that the constraint applies to; empty for all of the claim."""
    distinct: bool = False
    """True for distinctAttribute, which demands that no two devices have the same value."""
    remembers_values: bool = True
    """Whether a new device is compared with all chosen ones, not only the last of each request."""
    _values: dict[object, Attribute] = field(default_factory=dict)
    """The attribute values of the devices added so far.

    The key is the device's sequence number, or the request's name if `remembers_values` is false.
    """
    _device_count: int = 0

    def add(self, request: RequestNames, device: PublishedDevice) -> bool:
        """Add a device for a request and return True, unless that violates the constraint.

        A device that lacks the attribute always violates a constraint that applies to the request.
        """
        if not _applies_to(self.requests, request):
            return True
        try:
            value = device.attribute(self.attribute)
        except KeyError:
            return False
        if self._values and self._conflicts(value):
            return False
        request_name, _ = request
        key = self._device_count if self.remembers_values else request_name
        self._values[key] = value
        self._device_count += 1
        return True

    def _conflicts(self, value: Attribute) -> bool:
        """Return whether a new device's attribute value conflicts with those of earlier devices."""
        new_elements = typed_elements(value)
        earlier_elements = map(typed_elements, self.chosen_values())
        if self.distinct:
            return not new_elements or not all(map(new_elements.isdisjoint, earlier_elements))
        return not new_elements.intersection(*earlier_elements)

    def remove(self, request: RequestNames) -> None:
        """Remove the device that was last added for the request."""
        if _applies_to(self.requests, request):
            self._device_count -= 1
            request_name, _ = request
            key = self._device_count if self.remembers_values else request_name
            self._values.pop(key, None)

    def chosen_values(self) -> Iterator[Attribute]:
        """Yield the attribute values of the devices so far; for matchAttribute, no duplicates."""
        values = self._values.values()
        return iter(values if self.distinct else dict.fromkeys(values))
