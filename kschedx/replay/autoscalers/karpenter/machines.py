"""Instance types with their offerings and prices, and their filtering for a planned node.

Karpenter can launch a node for some pods only if an instance type passes three checks: its labels
match, it is large enough, and it has an available *offering*, that is, it can be bought in an
allowed zone as an allowed capacity type (spot, on-demand or reserved).
`InstanceTypeFilter.choose_instance_types` makes these checks. In the code, a `machine` is an
instance type.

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
from kschedx.model.cluster.scheduling.accounting import to_thousandths
from kschedx.model.ecosystem.karpenter import (
    CAPACITY_TYPE,
    CORE_LABELS,
    HOSTNAME,
    INSTANCE_TYPE,
    INSTANCE_TYPE_LABELS,
    RESERVATION,
    RESERVED,
    ZONE,
)
from kschedx.replay.autoscalers.karpenter import room
from kschedx.replay.autoscalers.karpenter.compatibility import are_compatible, meets_requirements
from kschedx.replay.autoscalers.karpenter.host_ports import HostPortUsage
from kschedx.replay.autoscalers.karpenter.refusals import NoInstanceType, PassedChecks
from kschedx.replay.autoscalers.karpenter.request import PodToProvision
from kschedx.replay.autoscalers.karpenter.requirements import (
    KarpenterRequirement,
    Requirements,
    any_value_requirement,
    exact_requirement,
    intersect_requirements,
    requirements_from_selector,
)
from kschedx.replay.autoscalers.karpenter.room import ResourceAmounts

UNPRICED: Final = math.inf
"""The price of an instance type that has no suitable offering. Such a type sorts last."""
_OFFERING_LABELS: Final = CORE_LABELS | {RESERVATION}
"""The labels that an offering may set even if a node's requirements do not mention them."""
_MAX_CACHED_REQUIREMENTS: Final = 1024
_ABSENT_LABELS: Final = frozendict() | {
    label: KarpenterRequirement(label) for label in INSTANCE_TYPE_LABELS
}
"""A DoesNotExist requirement for each well-known label, for instance types that lack it."""


class ParsedOffering(Record):
    """An instance type in one zone, as spot, on-demand or reserved capacity."""

    requirements: Requirements
    price: float
    available: bool
    reservation: str
    """The ID of the capacity reservation; empty if the offering is not reserved capacity."""
    reservation_capacity: int
    """The number of instances that are still available in the capacity reservation."""

    @property
    def launchable(self) -> bool:
        """Whether an instance can be launched from this offering now."""
        return self.available and (not self.reservation or self.reservation_capacity > 0)

    def is_compatible(self, requirements: Requirements) -> bool:
        return meets_requirements(requirements, self.requirements, _OFFERING_LABELS)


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
    """The maximum number of attached volumes, by CSI driver."""
    node_pools: tuple[str, ...]
    """The names of the NodePools that can use this instance type; empty means all."""

    def is_offered_to(self, node_pool: str) -> bool:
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
    capacity_types = (offering.capacity_type for offering in item.offerings)
    requirements = intersect_requirements(
        requirements_from_selector(item.requirements),
        (
            exact_requirement(INSTANCE_TYPE, item.name),
            _zone_requirement(item),
            exact_requirement(CAPACITY_TYPE, *capacity_types),
        ),
    )
    reservations = [o.reservation_id for o in item.offerings if o.reservation_id]
    if reservations:
        requirements[RESERVATION] = exact_requirement(RESERVATION, *reservations)
    for label, absent in _ABSENT_LABELS.items():
        requirements.setdefault(label, absent)
    capacity = to_thousandths(item.capacity)
    allocatable = (
        capacity if item.allocatable is None else {**capacity, **to_thousandths(item.allocatable)}
    )
    return ParsedInstanceType(
        item.name,
        requirements,
        capacity,
        _without_huge_pages(allocatable, capacity),
        tuple(map(_parse_offering, item.offerings)),
        item.volume_attachment_limits,
        item.node_pools,
    )


def _zone_requirement(item: api.InstanceType) -> KarpenterRequirement:
    """Return a requirement that allows the zones in which the instance type is offered.

    If an offering has no zone, all zones are allowed.
    """
    zones = {offering.zone for offering in item.offerings}
    return any_value_requirement(ZONE) if "" in zones else exact_requirement(ZONE, *zones)


def _without_huge_pages(allocatable: ResourceAmounts, capacity: ResourceAmounts) -> ResourceAmounts:
    """Return `allocatable` with its memory reduced by what is set aside for huge pages."""
    huge_pages = sum(value for name, value in capacity.items() if name.startswith("hugepages-"))
    if not huge_pages:
        return allocatable
    return {**allocatable, MEMORY: max(0, allocatable.get(MEMORY, 0) - huge_pages)}


def _parse_offering(item: api.Offering) -> ParsedOffering:
    return ParsedOffering(
        _offering_requirements(item.zone, item.capacity_type, item.reservation_id),
        item.price,
        not item.unavailable,
        item.reservation_id if item.capacity_type == RESERVED else "",
        item.reservation_capacity,
    )


@lru_cache(maxsize=1024)  # thousands of offerings share a few combinations
def _offering_requirements(zone: str, capacity_type: str, reservation: str) -> Requirements:
    """Return an offering's labels. Equal offerings share the result, so its `id` can be a key."""
    reservations = (reservation,) if reservation else ()  # no value: the label must be absent
    return {
        ZONE: exact_requirement(ZONE, zone) if zone else any_value_requirement(ZONE),
        CAPACITY_TYPE: exact_requirement(CAPACITY_TYPE, capacity_type),
        RESERVATION: exact_requirement(RESERVATION, *reservations),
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
    prices = [
        offering.price
        for offering in machine.offerings
        if is_allowed(offering) and offering.launchable
    ]
    return min(prices, default=UNPRICED)


def _offering_test(requirements: Requirements) -> Callable[[ParsedOffering], bool]:
    """Return a function that tells whether an offering is compatible with `requirements`.

    The function checks each combination of zone, capacity type and reservation only once.
    """
    results: dict[int, bool] = {}

    def is_allowed(offering: ParsedOffering) -> bool:
        key = id(offering.requirements)
        if key not in results:
            results[key] = offering.is_compatible(requirements)
        return results[key]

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
        offered: set[str] = set()
        for machine in machines:
            if key in machine.requirements:
                offered.update(filter(requirement.allows, machine.requirements[key].values))
        if len(offered) < requirement.min_values:
            missing[key] = len(offered)
    return missing


class DaemonOverheadGroup(Record):
    """A group of instance types that would run the same DaemonSets."""

    instance_types: frozenset[ParsedInstanceType]
    pods: Sequence[Pod]
    """One pod for each of those DaemonSets."""
    requests: ResourceAmounts
    """The total resource requests of `pods`."""
    ports: HostPortUsage

    @classmethod
    def of(cls, machines: Iterable[ParsedInstanceType], pods: Sequence[Pod] = ()) -> Self:
        needs = room.total(*map(room.requests_of, pods))
        return cls(frozenset(machines), pods, needs, HostPortUsage(pods))


class NodeLoad(Record):
    """The DaemonSet overhead and pod requests that a planned node has to accommodate."""

    daemons: tuple[DaemonOverheadGroup, ...]
    taken: ResourceAmounts
    """The total requests of the pods that are already assigned to the node."""
    request: PodToProvision | None = None
    """The pod to add to the node next.

    It is None when a NodePool's instance types are checked without any pod.
    """


class InstanceTypeFilter:
    """Filters the instance types that Karpenter can choose from, and caches the matches.

    There can be hundreds of types, and they are filtered for every pod on every planned node. So
    the set of types that passes each single check is cached, and `choose_instance_types` intersects
    such sets.
    """

    def __init__(self, machines: Sequence[ParsedInstanceType]) -> None:
        self._machines = machines
        self._types_by_offering: dict[int, tuple[ParsedOffering, set[ParsedInstanceType]]] = {}
        """For each zone and capacity type: an example offering, and the types available there."""
        for machine in machines:
            for offering in machine.offerings:
                if offering.available:
                    key = id(offering.requirements)
                    _, types = self._types_by_offering.setdefault(key, (offering, set()))
                    types.add(machine)
        self.with_reservations = list(filter(_has_reservation, machines))
        # `room.fits` fails for a type with a negative allocatable amount, whatever is requested.
        self._usable_types = frozenset(
            machine for machine in machines if room.fits({}, machine.allocatable)
        )

        # Cached versions of methods and functions.
        self.offered_to = cache(self._find_sold_to)
        self.largest_capacity = lru_cache(_MAX_CACHED_REQUIREMENTS)(_largest_capacity)
        self._types_by_label = lru_cache(_MAX_CACHED_REQUIREMENTS)(self._group_by_label)
        self._types_meeting = lru_cache(_MAX_CACHED_REQUIREMENTS)(self._find_types_meeting)
        self._compatible_types = lru_cache(_MAX_CACHED_REQUIREMENTS)(self._find_compatible_types)
        self._sizes = cache(self._find_sizes)
        self._types_from_size = lru_cache(_MAX_CACHED_REQUIREMENTS)(self._find_types_from_size)
        self._intersection = lru_cache(_MAX_CACHED_REQUIREMENTS)(frozenset.intersection)

    def _find_sold_to(self, node_pool: str) -> tuple[ParsedInstanceType, ...]:
        """Return the instance types that are on offer to a NodePool, in the catalogue's order."""
        return tuple(machine for machine in self._machines if machine.is_offered_to(node_pool))

    def _find_types_meeting(
        self, requirement: KarpenterRequirement
    ) -> frozenset[ParsedInstanceType]:
        """Return the instance types that meet the requirement, or say nothing about its label."""
        key = requirement.key
        return frozenset(
            machine
            for offered, machines in self._types_by_label(key).items()
            if offered is None or are_compatible({key: offered}, {key: requirement})
            for machine in machines
        )

    def _group_by_label(
        self, key: str
    ) -> Mapping[KarpenterRequirement | None, Sequence[ParsedInstanceType]]:
        """Group the instance types by the values that they offer for the label `key`."""
        groups: dict[KarpenterRequirement | None, list[ParsedInstanceType]] = {}
        for machine in self._machines:
            groups.setdefault(machine.requirements.get(key), []).append(machine)
        return groups

    def _find_compatible_types(
        self, wanted: frozenset[KarpenterRequirement]
    ) -> tuple[frozenset[ParsedInstanceType], frozenset[ParsedInstanceType]]:
        requirements = {requirement.key: requirement for requirement in wanted}
        with_labels = frozenset(self._machines).intersection(*map(self._types_meeting, wanted))
        types_of_offerings = (
            types
            for offering, types in self._types_by_offering.values()
            if offering.is_compatible(requirements)
        )
        return with_labels, frozenset().union(*types_of_offerings)

    def compatible_types(
        self, requirements: Requirements
    ) -> tuple[frozenset[ParsedInstanceType], frozenset[ParsedInstanceType]]:
        """Return two sets of instance types that match the requirements.

        The types in the first set have matching labels. Those in the second have a matching
        offering.
        """
        # Each planned node has its own hostname, which would defeat the cache.
        wanted = (requirement for key, requirement in requirements.items() if key != HOSTNAME)
        return self._compatible_types(frozenset(wanted))

    def choose_instance_types(
        self,
        machines: frozenset[ParsedInstanceType],
        requirements: Requirements,
        load: NodeLoad,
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
        pod_needs: ResourceAmounts = load.request.requests if load.request is not None else {}
        needs = room.total(load.taken, pod_needs)
        # Instance types are ruled out if one of their DaemonSets uses a host port of the pod.
        groups = [
            group for group in load.daemons if pod is None or not group.ports.conflicts_with(pod)
        ]
        with_labels, with_offering = self.compatible_types(requirements)
        compatible = self._intersection(machines, with_labels, with_offering)
        launchable = self._large_enough(compatible, groups, needs)
        unmet = unmet_min_values(launchable, requirements)
        if launchable and (relax_min_values or not unmet):
            return launchable, unmet

        tried = machines & frozenset().union(*(group.instance_types for group in groups))
        large_enough = self._large_enough(machines & with_offering, groups, needs)
        return NoInstanceType(
            _passed_checks(with_labels & tried, with_offering & tried, large_enough),
            {key: requirement for key, requirement in requirements.items() if key != HOSTNAME},
            pod_needs,
            tuple(group.pods for group in groups),
            () if relax_min_values else tuple(sorted(unmet)),
        )

    def _large_enough(
        self,
        machines: frozenset[ParsedInstanceType],
        groups: Iterable[DaemonOverheadGroup],
        needs: ResourceAmounts,
    ) -> frozenset[ParsedInstanceType]:
        """Return the instance types with room for `needs` beside the DaemonSets of their group."""
        result = frozenset[ParsedInstanceType]()
        for group in groups:
            # Each amount is rounded up to an existing size, so that similar pods hit the cache.
            types_by_resource = (
                self._types_from_size(resource, bisect_left(self._sizes(resource), amount))
                for resource, amount in room.total(needs, group.requests).items()
            )
            fitting = self._intersection(
                machines, group.instance_types, self._usable_types, *types_by_resource
            )
            result = (result | fitting) if result else fitting
        return result

    def _find_sizes(self, resource: str) -> list[int]:
        """Return the distinct allocatable amounts of a resource among all types, ascending."""
        return sorted({machine.allocatable.get(resource, 0) for machine in self._machines})

    def _find_types_from_size(self, resource: str, index: int) -> frozenset[ParsedInstanceType]:
        """Return the instance types that have at least `_sizes(resource)[index]` of a resource."""
        sizes = set(self._sizes(resource)[index:])
        return frozenset(m for m in self._machines if m.allocatable.get(resource, 0) in sizes)


def _has_reservation(machine: ParsedInstanceType) -> bool:
    return any(offering.reservation for offering in machine.offerings)


def _largest_capacity(machines: frozenset[ParsedInstanceType]) -> ResourceAmounts:
    return room.largest(machine.capacity for machine in machines)


def _passed_checks(
    with_labels: Set[ParsedInstanceType],
    with_offering: Set[ParsedInstanceType],
    large_enough: Set[ParsedInstanceType],
) -> PassedChecks:
    """Record which of Karpenter's checks at least one instance type has passed.

    `with_labels` holds the types whose labels match. `with_offering` holds the types that are
    offered in an allowed zone and capacity type. `large_enough` is a subset of `with_offering`.
    """
    return PassedChecks(
        requirements_met=bool(with_labels),
        fits=bool(large_enough),
        has_offering=bool(with_offering),
        requirements_and_offering=bool((with_labels & with_offering) - large_enough),
        fits_and_offering=bool(large_enough - with_labels),
    )
