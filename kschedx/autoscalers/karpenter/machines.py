"""Instance types with their offerings and prices, and checks against a node's requirements.

Upstream: sigs.k8s.io/karpenter pkg/cloudprovider/types.go,
pkg/controllers/provisioning/scheduling/nodeclaim.go filterInstanceTypesByRequirements (v1.15.0).
"""

from __future__ import annotations

import math
from collections.abc import Collection, Iterable, Mapping
from typing import Final

from kschedx.api import karpenter as api
from kschedx.api.quantity import MEMORY
from kschedx.api.record import Record
from kschedx.autoscalers.karpenter.compatibility import mismatch
from kschedx.autoscalers.karpenter.requirements import (
    Requirement,
    Requirements,
    anything,
    exactly,
    narrowed,
    of_selector,
)
from kschedx.autoscalers.karpenter.room import Room
from kschedx.cluster.accounting import thousandths
from kschedx.ecosystem.karpenter_labels import (
    CAPACITY_TYPE,
    CORE,
    INSTANCE_TYPE,
    OF_TYPES,
    RESERVATION,
    RESERVED,
    ZONE,
)

UNPRICED: Final = math.inf
_OF_OFFERINGS: Final = CORE | {RESERVATION}


class Offering(Record):
    """An instance type in one zone, as spot, on-demand or reserved capacity."""

    requirements: Requirements
    price: float
    available: bool
    reservation: str
    """The ID of the capacity reservation; empty if the offering is not reserved capacity."""
    reserved: int
    """The number of instances that are still available in the capacity reservation."""

    @property
    def launchable(self) -> bool:
        """Whether an instance can be launched from this offering now."""
        return self.available and (not self.reservation or self.reserved > 0)

    def suits(self, requirements: Requirements) -> bool:
        """Return whether the offering is compatible with a node's requirements."""
        return mismatch(requirements, self.requirements, _OF_OFFERINGS) is None


class Machine(Record, eq=False):
    """An instance type with parsed requirements and offerings."""

    name: str
    requirements: Requirements
    """The instance type's requirements, with an entry for every well-known label."""
    capacity: Room
    allocatable: Room
    offerings: tuple[Offering, ...]
    volume_limits: Mapping[str, int]
    node_pools: tuple[str, ...]

    def price(self, requirements: Requirements) -> float:
        """Return the lowest price of a compatible offering that can be launched now."""
        return min(
            (o.price for o in self.offerings if o.launchable and o.suits(requirements)),
            default=UNPRICED,
        )

    def sold(self, requirements: Requirements) -> bool:
        """Return whether a compatible offering is available, even if its reservation is full."""
        return any(own.available and own.suits(requirements) for own in self.offerings)

    def capacity_types(self, requirements: Requirements) -> set[str]:
        """Return the capacity types, such as "spot", of the compatible, launchable offerings."""
        return {
            value
            for own in self.offerings
            if own.launchable and own.suits(requirements)
            for value in own.requirements[CAPACITY_TYPE].values
        }


def machine(item: api.InstanceType) -> Machine:
    """Parse an instance type's requirements, resources and offerings for fast matching."""
    requirements = narrowed(
        of_selector(item.requirements),
        (
            exactly(INSTANCE_TYPE, item.name),
            _zones(item),
            exactly(CAPACITY_TYPE, *(offering.capacity_type for offering in item.offerings)),
        ),
    )
    reservations = [o.reservation_id for o in item.offerings if o.reservation_id]
    if reservations:
        requirements[RESERVATION] = exactly(RESERVATION, *reservations)
    for label in OF_TYPES:
        requirements.setdefault(label, Requirement(label))
    capacity = thousandths(item.capacity)
    usable = capacity if item.allocatable is None else {**capacity, **thousandths(item.allocatable)}
    return Machine(
        item.name,
        requirements,
        capacity,
        _without_huge_pages(usable, capacity),
        tuple(map(_offering, item.offerings)),
        item.volume_attachment_limits,
        item.node_pools,
    )


def _zones(item: api.InstanceType) -> Requirement:
    """Return the requirement for the offered zones; any zone if an offering names none."""
    zones = {offering.zone for offering in item.offerings}
    return anything(ZONE) if "" in zones else exactly(ZONE, *zones)


def _without_huge_pages(usable: Room, capacity: Room) -> Room:
    pages = sum(value for name, value in capacity.items() if name.startswith("hugepages-"))
    return {**usable, MEMORY: max(0, usable.get(MEMORY, 0) - pages)} if pages else usable


def _offering(item: api.Offering) -> Offering:
    return Offering(
        {
            ZONE: exactly(ZONE, item.zone) if item.zone else anything(ZONE),
            CAPACITY_TYPE: exactly(CAPACITY_TYPE, item.capacity_type),
            RESERVATION: exactly(
                RESERVATION, *((item.reservation_id,) if item.reservation_id else ())
            ),
        },
        item.price,
        not item.unavailable,
        item.reservation_id if item.capacity_type == RESERVED else "",
        item.reservation_capacity,
    )


def by_price(machines: Iterable[Machine], requirements: Requirements) -> list[Machine]:
    """Sort instance types by their lowest compatible price, and then by name."""
    return sorted(machines, key=lambda machine: (machine.price(requirements), machine.name))


def missing_choice(machines: Collection[Machine], requirements: Requirements) -> dict[str, int]:
    """Return the number of offered values for each label whose minValues is not reached."""
    missing = {}
    for key, requirement in requirements.items():
        if requirement.min_values is None or not machines:
            continue
        offered = {
            value
            for machine in machines
            if key in machine.requirements
            for value in machine.requirements[key].values
            if requirement.allows(value)
        }
        if len(offered) < requirement.min_values:
            missing[key] = len(offered)
    return missing
