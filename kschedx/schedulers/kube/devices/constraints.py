"""The matchAttribute and distinctAttribute constraints on the devices of one claim.

Upstream: dynamic-resource-allocation structured/internal/incubating allocator_incubating.go,
constraint.go (v0.36.8, v0.37.3), matchAttributeConstraint, distinctAttributeConstraint.
Differences: none.
"""

from collections.abc import Collection, Iterator
from dataclasses import dataclass, field
from itertools import islice

from kschedx.cel.selector import Version
from kschedx.schedulers.kube.devices.published import PublishedDevice

Attribute = bool | int | str | Version | None
"""The value of a device attribute.

None stands for a value of an unknown type. It never compares equal to any value.
"""
Request = tuple[str, str]
"""A device request as (request name, subrequest name or "")."""


def _concerns(requests: Collection[str], request: Request) -> bool:
    name, alternative = request
    return (
        not requests
        or name in requests
        or (alternative != "" and f"{name}/{alternative}" in requests)
    )


def _equal(one: Attribute, other: Attribute) -> bool:
    """Return whether two attributes have the same type and the same value.

    Unlike in Python, True does not equal 1.
    """
    return one is not None and type(one) is type(other) and one == other


@dataclass(eq=False)
class Constraint:
    """The constraint that the devices of a ResourceClaim have the same value of an attribute."""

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
        if any(self._conflicts(value, other) for other in self.chosen_values()):
            return False
        self._values[self._devices if self.remembers_values else request[0]] = value
        self._devices += 1
        return True

    def _conflicts(self, value: Attribute, other: Attribute) -> bool:
        return value is None or _equal(value, other) == self.distinct

    def remove(self, request: Request) -> None:
        """Remove the device that was last added for the request."""
        if _concerns(self.requests, request):
            self._devices -= 1
            self._values.pop(self._devices if self.remembers_values else request[0], None)

    def chosen_values(self) -> Iterator[Attribute]:
        """Yield the attribute values of the devices added so far; only one if they must match."""
        return islice(self._values.values(), None if self.distinct else 1)
