"""Resource amounts, added and compared the way Volcano does.

Volcano computes in floats, with a small tolerance, and has its own rules for a resource that only
one side of a comparison lists. Whether a pod fits a node or a queue can depend on these details, so
they are copied here. "Scalars" are all resources other than cpu and memory, such as GPUs and the
number of pods.

Upstream: pkg/scheduler/api/resource_info.go (v1.15).
Differences: none.
"""

from collections.abc import Iterable, Mapping
from typing import Final

from kschedx.model.api.quantity import (
    CPU,
    EPHEMERAL_STORAGE,
    HUGEPAGES,
    MEMORY,
    PODS,
    Quantity,
    to_milli,
    to_whole_units,
)
from kschedx.model.cluster.scheduling.accounting import Amounts

TOLERANCE: Final = 0.1
"""The difference below which two amounts count as equal. Upstream: minResource."""


def is_tracked(resource: str) -> bool:
    """Return whether Volcano tracks this resource in addition to cpu, memory and pods.

    It tracks ephemeral storage, huge pages and extended resources such as "nvidia.com/gpu".
    """
    return (
        resource == EPHEMERAL_STORAGE
        or resource.startswith(HUGEPAGES)
        or ("/" in resource and not resource.startswith("count/"))
    )


class Resources:
    """Amounts of resources, in Volcano's units.

    CPU is in millicores, memory in bytes, pods are a count, and everything else is in thousandths.
    """

    __slots__ = ("cpu", "memory", "scalars")

    def __init__(
        self, cpu: float = 0.0, memory: float = 0.0, scalars: dict[str, float] | None = None
    ) -> None:
        self.cpu = cpu
        self.memory = memory
        self.scalars: dict[str, float] = {} if scalars is None else scalars

    @classmethod
    def of(cls, quantities: Mapping[str, Quantity]) -> Resources:
        """Build Resources from a Kubernetes resource list, such as a node's `allocatable`."""
        resources = cls()
        for name, quantity in quantities.items():
            if name == CPU:
                resources.cpu = float(to_milli(quantity))
            elif name == MEMORY:
                resources.memory = float(to_whole_units(quantity))
            elif name == PODS:
                resources.scalars[PODS] = float(to_whole_units(quantity))
            elif is_tracked(name):
                resources.scalars[name] = float(to_milli(quantity))
        return resources

    @classmethod
    def of_request(cls, thousandths: Amounts) -> Resources:
        """Build Resources from the total requests of one pod, with a pod count of 1.

        The input amounts are in thousandths of a unit, such as millicores.
        """
        scalars = {name: float(value) for name, value in thousandths.items() if is_tracked(name)}
        memory = -(-thousandths.get(MEMORY, 0) // 1000)  # whole bytes, rounded up
        return cls(float(thousandths.get(CPU, 0)), float(memory), {PODS: 1.0, **scalars})

    def __repr__(self) -> str:
        return f"Resources({dict(self.items())})"

    def copy(self) -> Resources:
        return Resources(self.cpu, self.memory, dict(self.scalars))

    def items(self) -> Iterable[tuple[str, float]]:
        return ((CPU, self.cpu), (MEMORY, self.memory), *self.scalars.items())

    def get(self, name: str) -> float:
        if name == CPU:
            return self.cpu
        if name == MEMORY:
            return self.memory
        return self.scalars.get(name, 0.0)

    def add(self, other: Resources) -> None:
        self.cpu += other.cpu
        self.memory += other.memory
        scalars = self.scalars
        for name, value in other.scalars.items():
            scalars[name] = scalars.get(name, 0.0) + value

    def sub(self, other: Resources) -> None:
        """Subtract `other` in place. Amounts can become negative."""
        self.cpu -= other.cpu
        self.memory -= other.memory
        scalars = self.scalars
        if scalars:  # as upstream, an object without any scalars ignores those of `other`
            for name, value in other.scalars.items():
                scalars[name] = scalars.get(name, 0.0) - value

    def plus(self, other: Resources) -> Resources:
        total = self.copy()
        total.add(other)
        return total

    def minus(self, other: Resources) -> Resources:
        remainder = self.copy()
        remainder.sub(other)
        return remainder

    def times(self, factor: float) -> Resources:
        scalars = {name: value * factor for name, value in self.scalars.items()}
        return Resources(self.cpu * factor, self.memory * factor, scalars)

    def excess_over(self, other: Resources) -> Resources:
        """Return the amounts by which these resources exceed `other`, or 0 where they do not."""
        return Resources(
            max(self.cpu - other.cpu, 0.0),
            max(self.memory - other.memory, 0.0),
            {name: max(value - other.get(name), 0.0) for name, value in self.scalars.items()},
        )

    def without_zeros(self) -> Resources:
        """Return a copy without the scalars whose amount is 0."""
        scalars = {name: value for name, value in self.scalars.items() if value}
        return Resources(self.cpu, self.memory, scalars)

    def fits_within(self, other: Resources) -> bool:
        """Return whether no amount exceeds that in `other`. A missing resource counts as 0."""
        if not (self.cpu < other.cpu + TOLERANCE and self.memory < other.memory + TOLERANCE):
            return False
        limits = other.scalars
        return all(
            value < limits.get(name, 0.0) + TOLERANCE for name, value in self.scalars.items()
        )

    def names_over_limit(self, limit: Resources, request: Resources) -> list[str]:
        """Return the names of the resources in which this object exceeds `limit`.

        Only resources that `request` asks for are compared, and the pod count is ignored.
        Upstream: LessEqualWithDimensionAndResourcesName.
        """
        exceeded = []
        for name, requested in request.items():
            if requested <= 0 or name == PODS:
                continue
            if name not in (CPU, MEMORY) and not self.scalars:
                continue  # upstream compares scalars only if this object has some
            if self.get(name) > limit.get(name):
                exceeded.append(name)
        return exceeded

    def cap_at(self, limit: Resources, *, missing_is_zero: bool) -> None:
        """Lower each amount so that it does not exceed the amount in `limit`, in place.

        A resource that `limit` does not list becomes 0 if `missing_is_zero` is set, and otherwise
        stays unchanged.
        """
        self.cpu = min(self.cpu, limit.cpu)
        self.memory = min(self.memory, limit.memory)
        for name, value in self.scalars.items():
            if name in limit.scalars:
                self.scalars[name] = min(value, limit.scalars[name])
            elif missing_is_zero:
                self.scalars[name] = 0.0
        if missing_is_zero:
            for name in limit.scalars:
                self.scalars.setdefault(name, 0.0)

    def raise_to(self, other: Resources) -> None:
        """Raise each amount to at least the amount in `other`, in place."""
        self.cpu = max(self.cpu, other.cpu)
        self.memory = max(self.memory, other.memory)
        for name, value in other.scalars.items():
            self.scalars[name] = max(self.scalars.get(name, 0.0), value)

    @property
    def key(self) -> tuple[tuple[str, float], ...]:
        """The amounts in a hashable form, for use in cache keys."""
        return tuple(self.items())

    @property
    def names(self) -> list[str]:
        """The names of the resources that have a positive amount."""
        return [name for name, value in self.items() if value >= TOLERANCE]

    @property
    def empty(self) -> bool:
        """Whether no resource has a positive amount. The number of pods is ignored."""
        return not any(value >= TOLERANCE for name, value in self.items() if name != PODS)

    def equals_exactly(self, other: Resources) -> bool:
        """Return whether all amounts equal those in `other` exactly, without tolerance."""
        return (
            self.cpu == other.cpu and self.memory == other.memory and self.scalars == other.scalars
        )

    def amounts(self) -> dict[str, int]:
        """Return the amounts in kschedx's units: cpu in millicores, the rest in whole units.

        Infinite amounts are left out, and so are scalars whose amount is 0.
        """
        finite = {
            name: to_kschedx_units(name, value)
            for name, value in self.items()
            if abs(value) != float("inf")
        }
        return {name: value for name, value in finite.items() if value or name in (CPU, MEMORY)}


def to_kschedx_units(name: str, value: float) -> int:
    """Convert a Volcano amount to kschedx's units: cpu in millicores, the rest in whole units.

    A share such as 1.5 GPUs is rounded down, as no pod can use the fraction.
    """
    if name in (CPU, MEMORY, PODS):
        return round(value)
    return round(value) // 1000


def share(part: float, total: float) -> float:
    """Return `part / total`. If the total is 0, any part other than 0 counts as all of it."""
    if total == 0:
        return 0.0 if part == 0 else 1.0
    return part / total


def largest_share(used: Resources, total: Resources, names: Iterable[str] | None = None) -> float:
    """Return the dominant share: the largest fraction of any one resource that is in use.

    If `names` is given, only these resources are compared. Otherwise, all that `total` has are.
    """
    shares = [share(used.get(name), total.get(name)) for name in (names or total.names)]
    return max(shares, default=0.0)
