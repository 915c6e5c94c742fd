"""The matchAttribute and distinctAttribute constraints on the devices of one claim.

Upstream: dynamic-resource-allocation structured/internal/incubating allocator_incubating.go,
constraint.go (v0.36.8, v0.37.3), matchAttributeConstraint, distinctAttributeConstraint.
Differences: none.
"""

from collections.abc import Collection, Iterator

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


class Constraint:
    """A constraint on the devices of a ResourceClaim, such as `matchAttribute`."""

    attribute: str
    distinct: bool

    def add(self, request: Request, device: PublishedDevice) -> bool:
        raise NotImplementedError

    def remove(self, request: Request) -> None:
        """Remove the device that was last added for the request."""
        raise NotImplementedError

    def chosen_values(self) -> Iterator[Attribute]:
        """Yield the attribute values of the devices added so far."""
        raise NotImplementedError


class MatchAttribute(Constraint):
    """The constraint that all devices have the same value of an attribute."""

    distinct = False

    def __init__(self, attribute: str, requests: Collection[str]) -> None:
        self.attribute = attribute
        self._requests = requests
        self._value: Attribute = None
        self._devices = 0

    def add(self, request: Request, device: PublishedDevice) -> bool:
        if not _concerns(self._requests, request):
            return True
        try:
            value = device.attribute(self.attribute)
        except KeyError:
            return False
        if self._devices == 0:
            self._value = value
        elif not _equal(value, self._value):
            return False
        self._devices += 1
        return True

    def remove(self, request: Request) -> None:
        if _concerns(self._requests, request):
            self._devices -= 1

    def chosen_values(self) -> Iterator[Attribute]:
        if self._devices:
            yield self._value


class DistinctAttribute(Constraint):
    """The constraint that no two devices have the same value of an attribute."""

    distinct = True

    def __init__(
        self, attribute: str, requests: Collection[str], *, remembers_values: bool
    ) -> None:
        """Create the constraint.

        If `remembers_values` is true, a new device is compared with all devices chosen so far.
        Otherwise it is compared only with the last device chosen for each request.
        """
        self.attribute = attribute
        self._requests = requests
        self._remembers = remembers_values
        self._values: dict[object, Attribute] = {}
        self._devices = 0

    def add(self, request: Request, device: PublishedDevice) -> bool:
        if not _concerns(self._requests, request):
            return True
        try:
            value = device.attribute(self.attribute)
        except KeyError:
            return False
        if any(value is None or _equal(value, other) for other in self._values.values()):
            return False
        self._values[self._devices if self._remembers else request[0]] = value
        self._devices += 1
        return True

    def remove(self, request: Request) -> None:
        if not _concerns(self._requests, request):
            return
        self._devices -= 1
        self._values.pop(self._devices if self._remembers else request[0], None)

    def chosen_values(self) -> Iterator[Attribute]:
        yield from self._values.values()
