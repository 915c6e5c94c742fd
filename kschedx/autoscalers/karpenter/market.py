"""Filtering of instance types for a planned node by requirements, resources and offerings.

Upstream: sigs.k8s.io/karpenter pkg/controllers/provisioning/scheduling/nodeclaim.go (v1.15.0),
filterInstanceTypesByRequirements.
"""

from collections.abc import Mapping, Sequence, Set

from kschedx.api.record import Record
from kschedx.autoscalers.karpenter import room
from kschedx.autoscalers.karpenter.compatibility import clash
from kschedx.autoscalers.karpenter.host_ports import HostPortUsage
from kschedx.autoscalers.karpenter.machines import ParsedInstanceType, unmet_min_values
from kschedx.autoscalers.karpenter.refusals import NoInstanceType, PassedChecks
from kschedx.autoscalers.karpenter.request import PodToProvision
from kschedx.autoscalers.karpenter.requirements import KarpenterRequirement, Requirements
from kschedx.autoscalers.karpenter.room import ResourceAmounts, Units
from kschedx.ecosystem.karpenter import HOSTNAME


class DaemonOverheadGroup(Record):
    """A group of instance types that would run the same DaemonSets."""

    machines: frozenset[ParsedInstanceType]
    needs: ResourceAmounts
    units: Units
    ports: HostPortUsage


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
        self._cache: dict[
            frozenset[KarpenterRequirement],
            tuple[frozenset[ParsedInstanceType], frozenset[ParsedInstanceType]],
        ] = {}

    def _compatible_types(
        self, requirements: Requirements
    ) -> tuple[frozenset[ParsedInstanceType], frozenset[ParsedInstanceType]]:
        """Return two sets of instance types that match the requirements.

        The types in the first set have matching labels. Those in the second have a matching
        offering.
        """
        key = frozenset(own for label, own in requirements.items() if label != HOSTNAME)
        cached = self._cache.get(key)
        if cached is None:
            suit = (own for own in self._machines if clash(own.requirements, requirements) is None)
            sold = (own for own in self._machines if own.has_offering(requirements))
            cached = self._cache[key] = frozenset(suit), frozenset(sold)
        return cached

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
        tried: set[ParsedInstanceType] = set()
        fit: set[ParsedInstanceType] = set()
        overheads: list[ResourceAmounts] = []
        units: dict[str, str] = {}
        for group in load.daemons:
            if pod is not None and group.ports.conflict(pod):
                continue
            if group.needs:
                overheads.append(group.needs)
                units = {**group.units, **units}
            whole = room.total(needs, group.needs)
            here = group.machines & machines
            tried |= here
            fit.update(item for item in here if room.fits(whole, item.allocatable))
        suit, sold = self._compatible_types(requirements)
        able = suit & sold & fit
        choice = unmet_min_values(able, requirements)
        if able and (relax_min_values or not choice):
            return able, choice
        tested = suit & tried, sold & tried, fit & sold
        return NoInstanceType(
            _tests(*tested),
            {label: item for label, item in requirements.items() if label != HOSTNAME},
            load.request.needs if load.request is not None else {},
            tuple(overheads),
            {**(room.units_of(pod) if pod is not None else {}), **units},
            () if relax_min_values else tuple(sorted(choice)),
        )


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
