"""Instance types with their offerings and prices, and checks against a node's requirements.

Upstream: sigs.k8s.io/karpenter pkg/cloudprovider/types.go,
pkg/controllers/provisioning/scheduling/nodeclaim.go filterInstanceTypesByRequirements (v1.15.0).
"""

import math
from collections.abc import Collection, Iterable, Mapping
from functools import lru_cache
from typing import Final

from kschedx.api import karpenter as api
from kschedx.api.quantity import MEMORY
from kschedx.api.record import Record
from kschedx.autoscalers.karpenter.compatibility import mismatch
from kschedx.autoscalers.karpenter.requirements import (
    KarpenterRequirement,
    Requirements,
    anything,
    exactly,
    intersect_requirements,
    of_selector,
)
from kschedx.autoscalers.karpenter.room import ResourceAmounts
from kschedx.cluster.accounting import thousandths
from kschedx.ecosystem.karpenter import (
    CAPACITY_TYPE,
    CORE,
    INSTANCE_TYPE,
    INSTANCE_TYPE_LABELS,
    RESERVATION,
    RESERVED,
    ZONE,
)

UNPRICED: Final = math.inf
_OF_OFFERINGS: Final = CORE | {RESERVATION}
_ABSENT: Final = {label: KarpenterRequirement(label) for label in INSTANCE_TYPE_LABELS}
"""The requirement for each well-known label that an instance type does not have."""


class ParsedOffering(Record):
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

    def is_compatible(self, requirements: Requirements) -> bool:
        return mismatch(requirements, self.requirements, _OF_OFFERINGS) is None


class ParsedInstanceType(Record, eq=False):
    """An instance type with parsed requirements and offerings."""

    name: str
    requirements: Requirements
    """The label values that a node of this instance type can have.

    There is an entry for each of Karpenter's well-known labels.
    """
    capacity: ResourceAmounts
    allocatable: ResourceAmounts
    offerings: tuple[ParsedOffering, ...]
    volume_limits: Mapping[str, int]
    node_pools: tuple[str, ...]

    def price(self, requirements: Requirements) -> float:
        """Return the lowest price of this instance type under these label requirements.

        Only offerings that can be launched now are considered.
        """
        lowest = UNPRICED
        for each in self.offerings:
            if each.price < lowest and each.launchable and each.is_compatible(requirements):
                lowest = each.price
        return lowest

    def has_offering(self, requirements: Requirements) -> bool:
        """Return whether the instance type has an available offering that meets `requirements`.

        An offering counts even if its capacity reservation is full.
        """
        return any(
            offering.available and offering.is_compatible(requirements)
            for offering in self.offerings
        )


def parse_instance_type(item: api.InstanceType) -> ParsedInstanceType:
    """Parse an instance type's requirements, resources and offerings for fast matching."""
    requirements = intersect_requirements(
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
    for label, absent in _ABSENT.items():
        requirements.setdefault(label, absent)
    capacity = thousandths(item.capacity)
    usable = capacity if item.allocatable is None else {**capacity, **thousandths(item.allocatable)}
    return ParsedInstanceType(
        item.name,
        requirements,
        capacity,
        _without_huge_pages(usable, capacity),
        tuple(map(_offering, item.offerings)),
        item.volume_attachment_limits,
        item.node_pools,
    )


def _zones(item: api.InstanceType) -> KarpenterRequirement:
    """Return a requirement that allows the zones in which the instance type is offered.

    If an offering has no zone, all zones are allowed.
    """
    zones = {offering.zone for offering in item.offerings}
    return anything(ZONE) if "" in zones else exactly(ZONE, *zones)


def _without_huge_pages(usable: ResourceAmounts, capacity: ResourceAmounts) -> ResourceAmounts:
    pages = sum(value for name, value in capacity.items() if name.startswith("hugepages-"))
    return {**usable, MEMORY: max(0, usable.get(MEMORY, 0) - pages)} if pages else usable


def _offering(item: api.Offering) -> ParsedOffering:
    return ParsedOffering(
        _offering_requirements(item.zone, item.capacity_type, item.reservation_id),
        item.price,
        not item.unavailable,
        item.reservation_id if item.capacity_type == RESERVED else "",
        item.reservation_capacity,
    )


@lru_cache(maxsize=1024)  # thousands of offerings share a few combinations
def _offering_requirements(zone: str, capacity_type: str, reservation: str) -> Requirements:
    return {
        ZONE: exactly(ZONE, zone) if zone else anything(ZONE),
        CAPACITY_TYPE: exactly(CAPACITY_TYPE, capacity_type),
        RESERVATION: exactly(RESERVATION, *((reservation,) if reservation else ())),
    }


def sort_by_price(
    machines: Iterable[ParsedInstanceType], requirements: Requirements
) -> list[ParsedInstanceType]:
    """Sort instance types by price, and then by name.

    A type's price is that of its cheapest offering that meets `requirements`.
    """
    return sorted(machines, key=lambda machine: (machine.price(requirements), machine.name))


def unmet_min_values(
    machines: Collection[ParsedInstanceType], requirements: Requirements
) -> dict[str, int]:
    """Return the labels for which the instance types offer fewer values than `minValues` demands.

    Each label is mapped to the number of distinct values on offer. For example, a NodePool demands
    3 instance families and the types cover only 2. The family label is then mapped to 2.
    """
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
