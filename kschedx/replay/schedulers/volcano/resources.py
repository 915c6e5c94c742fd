"""Resource amounts, added and compared the way Volcano does.

Upstream: pkg/scheduler/api/resource_info.go (v1.15).
Differences: none.
"""

from __future__ import annotations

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
from kschedx.model.cluster.accounting import Amounts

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
        found = cls()
        for name, quantity in quantities.items():
            if name == CPU:
                found.cpu = float(to_milli(quantity))
            elif name == MEMORY:
                found.memory = float(to_whole_units(quantity))
            elif name == PODS:
                found.scalars[PODS] = float(to_whole_units(quantity))
            elif is_tracked(name):
                found.scalars[name] = float(to_milli(quantity))
        return found

    @classmethod
    def of_request(cls, thousandths: Amounts) -> Resources:
        """Build Resources from the total requests of one pod, with a pod count of 1.

        The input amounts are in thousandths of a unit, such as millicores.
        """
        scalars = {name: float(value) for name, value in thousandths.items() if is_tracked(name)}
        memory = -(-thousandths.get(MEMORY, 0) // 1000)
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
        return self.memory if name == MEMORY else self.scalars.get(name, 0.0)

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
        if scalars:
            for name, value in other.scalars.items():
                scalars[name] = scalars.get(name, 0.0) - value

    def plus(self, other: Resources) -> Resources:
        total = self.copy()
        total.add(other)
        return total

    def minus(self, other: Resources) -> Resources:
        rest = self.copy()
        rest.sub(other)
        return rest

    def times(self, factor: float) -> Resources:
        scalars = {name: value * factor for name, value in self.scalars.items()}
        return Resources(self.cpu * factor, self.memory * factor, scalars)

    def exceeding(self, other: Resources) -> Resources:
        """Return the amounts by which these resources exceed `other`, or 0 where they do not."""
        return Resources(
            max(self.cpu - other.cpu, 0.0),
            max(self.memory - other.memory, 0.0),
            {name: max(value - other.get(name), 0.0) for name, value in self.scalars.items()},
        )

    def without_zeros(self) -> Resources:
        return Resources(self.cpu, self.memory, {n: v for n, v in self.scalars.items() if v})

    def within(self, other: Resources) -> bool:
        """Return whether no amount exceeds that in `other`. A missing resource counts as 0."""
        if not (self.cpu < other.cpu + TOLERANCE and self.memory < other.memory + TOLERANCE):
            return False
        have = other.scalars
        return all(value < have.get(name, 0.0) + TOLERANCE for name, value in self.scalars.items())

    def lacking(self, limit: Resources, request: Resources) -> list[str]:
        """Return the names of the resources in which this object exceeds `limit`.

        Only resources that `request` asks for are compared, and the pod count is ignored.
        Upstream: LessEqualWithDimensionAndResourcesName.
        """
        found = []
        for name, asked in request.items():
            if asked <= 0 or name == PODS or (name not in (CPU, MEMORY) and not self.scalars):
                continue
            if self.get(name) > limit.get(name):
                found.append(name)
        return found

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
        self.cpu = max(self.cpu, other.cpu)
        self.memory = max(self.memory, other.memory)
        for name, value in other.scalars.items():
            self.scalars[name] = max(self.scalars.get(name, 0.0), value)

    @property
    def key(self) -> tuple[tuple[str, float], ...]:
        return tuple(self.items())

    @property
    def names(self) -> list[str]:
        return [name for name, value in self.items() if value >= TOLERANCE]

    @property
    def empty(self) -> bool:
        return not any(value >= TOLERANCE for name, value in self.items() if name != PODS)

    def same(self, other: Resources) -> bool:
        """Return whether all amounts equal those in `other` exactly, without tolerance."""
        return (
            self.cpu == other.cpu and self.memory == other.memory and self.scalars == other.scalars
        )

    def amounts(self) -> dict[str, int]:
        """Return the amounts in kschedx's units: cpu in millicores, the rest in whole units."""
        known = {
            name: unit_amount(name, value)
            for name, value in self.items()
            if abs(value) != float("inf")
        }
        return {name: value for name, value in known.items() if value or name in (CPU, MEMORY)}


def unit_amount(name: str, value: float) -> int:
    """Convert a Volcano amount to kschedx's units: cpu in millicores, the rest in whole units.

    A share such as 1.5 GPUs is rounded down, as no pod can use the fraction.
    """
    if name in (CPU, MEMORY, PODS):
        return round(value)
    return round(value) // 1000


def share(part: float, whole_amount: float) -> float:
    """Return `part / whole_amount`."""
    if whole_amount == 0:
        return 0.0 if part == 0 else 1.0
    return part / whole_amount


def largest_share(taken: Resources, of: Resources, names: Iterable[str] | None = None) -> float:
    """Return the dominant share: the largest fraction of any one resource that is in use.

    `taken` holds the used amounts, and `of` holds the totals. If `names` is given, only these
    resources are compared.
    """
    shares = [share(taken.get(name), of.get(name)) for name in (names or of.names)]
    return max(shares, default=0.0)
