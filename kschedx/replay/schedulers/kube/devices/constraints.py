"""The matchAttribute and distinctAttribute constraints on the devices of one claim.

Upstream: dynamic-resource-allocation structured/internal/incubating allocator_incubating.go,
constraint.go (v0.36.8, v0.38.0-rc.0), matchAttributeConstraint, distinctAttributeConstraint.
Differences: none.
"""

from collections.abc import Collection, Iterator
from dataclasses import dataclass, field

from kschedx.model.cel.selector import Attribute, Scalar
from kschedx.replay.schedulers.kube.devices.published import PublishedDevice

Request = tuple[str, str]
"""A device request as (request name, subrequest name or "")."""


def _concerns(requests: Collection[str], request: Request) -> bool:
    name, alternative = request
    return (
        not requests
        or name in requests
        or (alternative != "" and f"{name}/{alternative}" in requests)
    )


def elements(value: Attribute) -> frozenset[tuple[type, Scalar]]:
    """Return the elements of a list, or the value as the only one, each with its type.

    Unlike in Python, True does not equal 1. A value of an unknown type has no elements.
    """
    values = () if value is None else value if isinstance(value, tuple) else (value,)
    return frozenset((type(each), each) for each in values)


@dataclass(eq=False)
class Constraint:
    """The constraint that the devices of a ResourceClaim have the same value of an attribute.

    Lists must have an element that is in all of them.
    """

    attribute: str
    requests: Collection[str]
    distinct: bool = False
    """Whether it demands the opposite: that no two devices have the same value."""
    remembers_values: bool = True
    """Whether a new device is compared with all chosen ones, not only the last of each request."""
    _values: dict[object, Attribute] = field(default_factory=dict)
    _devices: int = 0

    def add(self, request: Request, device: PublishedDevice) -> bool:
        if not _concerns(self.requests, request):
            return True
        try:
            value = device.attribute(self.attribute)
        except KeyError:
            return False
        if self._values and self._conflicts(value):
            return False
        self._values[self._devices if self.remembers_values else request[0]] = value
        self._devices += 1
        return True

    def _conflicts(self, value: Attribute) -> bool:
        values = elements(value)
        others = map(elements, self.chosen_values())
        if self.distinct:
            return not values or not all(map(values.isdisjoint, others))
        return not values.intersection(*others)

    def remove(self, request: Request) -> None:
        """Remove the device that was last added for the request."""
        if _concerns(self.requests, request):
            self._devices -= 1
            self._values.pop(self._devices if self.remembers_values else request[0], None)

    def chosen_values(self) -> Iterator[Attribute]:
        """Yield the attribute values of the devices added so far; each once if they must match."""
        values = self._values.values()
        return iter(values if self.distinct else dict.fromkeys(values))
