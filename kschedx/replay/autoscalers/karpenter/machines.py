"""Instance types with their offerings and prices, and their filtering for a planned node.

Upstream: sigs.k8s.io/karpenter pkg/cloudprovider/types.go,
pkg/controllers/provisioning/scheduling/nodeclaim.go filterInstanceTypesByRequirements (v1.15.0).
"""

import math
from bisect import bisect_left
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence, Set
from functools import cache, lru_cache
from typing import Final, Self

from kschedx.base.record import Record
from kschedx.model.api import karpenter as api
from kschedx.model.api.pod import Pod
from kschedx.model.api.quantity import MEMORY
from kschedx.model.cluster.accounting import to_thousandths
from kschedx.model.ecosystem.karpenter import (
    CAPACITY_TYPE,
    CORE,
    HOSTNAME,
    INSTANCE_TYPE,
    INSTANCE_TYPE_LABELS,
    RESERVATION,
    RESERVED,
    ZONE,
)
from kschedx.replay.autoscalers.karpenter import room
from kschedx.replay.autoscalers.karpenter.compatibility import are_compatible, is_met
from kschedx.replay.autoscalers.karpenter.host_ports import HostPortUsage
from kschedx.replay.autoscalers.karpenter.refusals import NoInstanceType, PassedChecks
from kschedx.replay.autoscalers.karpenter.request import PodToProvision
from kschedx.replay.autoscalers.karpenter.requirements import (
    KarpenterRequirement,
    Requirements,
    anything,
    exact_requirement,
    intersect_requirements,
    requirements_from_selector,
)
from kschedx.replay.autoscalers.karpenter.room import ResourceAmounts

UNPRICED: Final = math.inf
_OF_OFFERINGS: Final = CORE | {RESERVATION}
_MAX_CACHED_REQUIREMENTS: Final = 1024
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
        return is_met(requirements, self.requirements, _OF_OFFERINGS)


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

    def is_sold_to(self, node_pool: str) -> bool:
        return not self.node_pools or node_pool in self.node_pools

    def price(self, requirements: Requirements) -> float:
        """Return the lowest price of this instance type under these label requirements.

        Only offerings that can be launched now are considered.
        """
        return _lowest_price(self, _offering_test(requirements))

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
        requirements_from_selector(item.requirements),
        (
            exact_requirement(INSTANCE_TYPE, item.name),
            _zones(item),
            exact_requirement(
                CAPACITY_TYPE, *(offering.capacity_type for offering in item.offerings)
            ),
        ),
    )
    reservations = [o.reservation_id for o in item.offerings if o.reservation_id]
    if reservations:
        requirements[RESERVATION] = exact_requirement(RESERVATION, *reservations)
    for label, absent in _ABSENT.items():
        requirements.setdefault(label, absent)
    capacity = to_thousandths(item.capacity)
    usable = (
        capacity if item.allocatable is None else {**capacity, **to_thousandths(item.allocatable)}
    )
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
    return anything(ZONE) if "" in zones else exact_requirement(ZONE, *zones)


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
        ZONE: exact_requirement(ZONE, zone) if zone else anything(ZONE),
        CAPACITY_TYPE: exact_requirement(CAPACITY_TYPE, capacity_type),
        RESERVATION: exact_requirement(RESERVATION, *((reservation,) if reservation else ())),
    }


def sort_by_price(
    machines: Iterable[ParsedInstanceType], requirements: Requirements
) -> list[ParsedInstanceType]:
    """Sort instance types by price, and then by name.

    A type's price is that of its cheapest offering that meets `requirements`.
    """
    is_allowed = _offering_test(requirements)
    return sorted(machines, key=lambda machine: (_lowest_price(machine, is_allowed), machine.name))


def _lowest_price(
    machine: ParsedInstanceType, is_allowed: Callable[[ParsedOffering], bool]
) -> float:
    prices = [each.price for each in machine.offerings if is_allowed(each) and each.launchable]
    return min(prices, default=UNPRICED)


def _offering_test(requirements: Requirements) -> Callable[[ParsedOffering], bool]:
    """Return `is_compatible` for these requirements. It tests each zone and capacity type once."""
    known: dict[int, bool] = {}

    def is_allowed(offering: ParsedOffering) -> bool:
        key = id(offering.requirements)
        if key not in known:
            known[key] = offering.is_compatible(requirements)
        return known[key]

    return is_allowed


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


class DaemonOverheadGroup(Record):
    """A group of instance types that would run the same DaemonSets."""

    machines: frozenset[ParsedInstanceType]
    pods: Sequence[Pod]
    needs: ResourceAmounts
    ports: HostPortUsage

    @classmethod
    def of(cls, machines: Iterable[ParsedInstanceType], pods: Sequence[Pod] = ()) -> Self:
        needs = room.total(*map(room.requests_of, pods))
        return cls(frozenset(machines), pods, needs, HostPortUsage(pods))


class Load(Record):
    """The DaemonSet overhead and pod requests that a planned node has to accommodate."""

    daemons: tuple[DaemonOverheadGroup, ...]
    taken: ResourceAmounts
    """The total requests of the pods that are already assigned to the node."""
    request: PodToProvision | None = None
    """The pod to add to the node next.

    It is None when a NodePool's instance types are checked without any pod.
    """


class InstanceTypeFilter:
    """Filters the instance types that Karpenter can choose from, and caches the matches."""

    def __init__(self, machines: Sequence[ParsedInstanceType]) -> None:
        self._machines = machines
        self._sold: dict[int, tuple[ParsedOffering, set[ParsedInstanceType]]] = {}
        """One available offering of each zone and capacity type, and the types that have one."""
        for machine in machines:
            for offering in (offered for offered in machine.offerings if offered.available):
                self._sold.setdefault(id(offering.requirements), (offering, set()))[1].add(machine)
        self.with_reservations = [
            machine for machine in machines if any(each.reservation for each in machine.offerings)
        ]
        self.sold_to = cache(self._sold_to)
        self._by_label = lru_cache(_MAX_CACHED_REQUIREMENTS)(self._group_by_label)
        self._meeting = lru_cache(_MAX_CACHED_REQUIREMENTS)(self._find_meeting)
        self._with_room = frozenset(each for each in machines if room.fits({}, each.allocatable))
        self._sizes = cache(self._find_sizes)
        self._from = lru_cache(_MAX_CACHED_REQUIREMENTS)(self._find_from)
        self._common = lru_cache(_MAX_CACHED_REQUIREMENTS)(frozenset.intersection)
        self.largest_capacity = lru_cache(_MAX_CACHED_REQUIREMENTS)(_largest_capacity)
        self._matching = lru_cache(_MAX_CACHED_REQUIREMENTS)(self._find_matching)

    def _sold_to(self, node_pool: str) -> tuple[ParsedInstanceType, ...]:
        """Return the instance types that are on offer to a NodePool, in the catalogue's order."""
        return tuple(machine for machine in self._machines if machine.is_sold_to(node_pool))

    def _find_meeting(self, requirement: KarpenterRequirement) -> frozenset[ParsedInstanceType]:
        key = requirement.key
        return frozenset(
            machine
            for offered, machines in self._by_label(key).items()
            if offered is None or are_compatible({key: offered}, {key: requirement})
            for machine in machines
        )

    def _group_by_label(
        self, key: str
    ) -> Mapping[KarpenterRequirement | None, Sequence[ParsedInstanceType]]:
        groups: dict[KarpenterRequirement | None, list[ParsedInstanceType]] = {}
        for machine in self._machines:
            groups.setdefault(machine.requirements.get(key), []).append(machine)
        return groups

    def _find_matching(
        self, wanted: frozenset[KarpenterRequirement]
    ) -> tuple[frozenset[ParsedInstanceType], frozenset[ParsedInstanceType]]:
        requirements = {requirement.key: requirement for requirement in wanted}
        suit = frozenset(self._machines).intersection(*map(self._meeting, wanted))
        sold = (
            types for offering, types in self._sold.values() if offering.is_compatible(requirements)
        )
        return suit, frozenset().union(*sold)

    def compatible_types(
        self, requirements: Requirements
    ) -> tuple[frozenset[ParsedInstanceType], frozenset[ParsedInstanceType]]:
        """Return two sets of instance types that match the requirements.

        The types in the first set have matching labels. Those in the second have a matching
        offering.
        """
        wanted = (item for label, item in requirements.items() if label != HOSTNAME)
        return self._matching(frozenset(wanted))

    def choose(
        self,
        machines: frozenset[ParsedInstanceType],
        requirements: Requirements,
        load: Load,
        *,
        relax_min_values: bool,
    ) -> tuple[frozenset[ParsedInstanceType], Mapping[str, int]] | NoInstanceType:
        """Return the instance types in `machines` that Karpenter could launch for a new node.

        A type must meet `requirements`, be available and be large enough for `load`. Together, the
        types must offer as many distinct label values as `minValues` demands, unless
        `relax_min_values` is set.

        On success, the result is (types, unmet). `unmet` maps each label that misses its
        `minValues` to the number of values on offer. On failure, the result is a NoInstanceType
        that says why.
        """
        pod = load.request.pod if load.request is not None else None
        needs = room.total(load.taken, load.request.needs if load.request is not None else {})
        groups = [
            daemon for daemon in load.daemons if pod is None or not daemon.ports.conflict(pod)
        ]
        suit, sold = self.compatible_types(requirements)
        able = self._large_enough(self._common(machines, suit, sold), groups, needs)
        choice = unmet_min_values(able, requirements)
        if able and (relax_min_values or not choice):
            return able, choice
        tried = machines & frozenset().union(*(group.machines for group in groups))
        tested = suit & tried, sold & tried, self._large_enough(machines & sold, groups, needs)
        return NoInstanceType(
            _tests(*tested),
            {label: item for label, item in requirements.items() if label != HOSTNAME},
            load.request.needs if load.request is not None else {},
            tuple(group.pods for group in groups),
            () if relax_min_values else tuple(sorted(choice)),
        )

    def _large_enough(
        self,
        machines: frozenset[ParsedInstanceType],
        groups: Iterable[DaemonOverheadGroup],
        needs: ResourceAmounts,
    ) -> frozenset[ParsedInstanceType]:
        """Return the instance types with room for `needs` beside the DaemonSets of their group."""
        found = frozenset[ParsedInstanceType]()
        for group in groups:
            whole = room.total(needs, group.needs).items()
            large = (self._from(name, bisect_left(self._sizes(name), need)) for name, need in whole)
            able = self._common(machines, group.machines, self._with_room, *large)
            found = found | able if found else able
        return found

    def _find_sizes(self, resource: str) -> list[int]:
        return sorted({machine.allocatable.get(resource, 0) for machine in self._machines})

    def _find_from(self, resource: str, place: int) -> frozenset[ParsedInstanceType]:
        """Return the instance types that have the size at this place, or a larger one."""
        sizes = set(self._sizes(resource)[place:])
        return frozenset(m for m in self._machines if m.allocatable.get(resource, 0) in sizes)


def _largest_capacity(machines: frozenset[ParsedInstanceType]) -> ResourceAmounts:
    return room.largest(machine.capacity for machine in machines)


def _tests(
    suit: Set[ParsedInstanceType], sold: Set[ParsedInstanceType], fit: Set[ParsedInstanceType]
) -> PassedChecks:
    """Record which of Karpenter's checks at least one instance type has passed.

    `suit` holds the types whose labels match. `sold` holds the types that are offered in an allowed
    zone and capacity type. `fit` holds the types in `sold` that are also large enough.
    """
    return PassedChecks(
        requirements_met=bool(suit),
        fits=bool(fit),
        has_offering=bool(sold),
        requirements_and_offering=bool((suit & sold) - fit),
        fits_and_offering=bool(fit - suit),
    )
