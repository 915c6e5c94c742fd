"""Filtering of instance types for a planned node by requirements, resources and offerings.

Upstream: sigs.k8s.io/karpenter pkg/controllers/provisioning/scheduling/nodeclaim.go (v1.15.0),
filterInstanceTypesByRequirements.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence, Set

from kschedx.api.record import Record
from kschedx.autoscalers.karpenter import room
from kschedx.autoscalers.karpenter.compatibility import clash
from kschedx.autoscalers.karpenter.host_ports import HostPorts
from kschedx.autoscalers.karpenter.machines import Machine, missing_choice
from kschedx.autoscalers.karpenter.refusals import NoInstanceType, Tests
from kschedx.autoscalers.karpenter.request import Request
from kschedx.autoscalers.karpenter.requirements import Requirement, Requirements
from kschedx.autoscalers.karpenter.room import Room, Units
from kschedx.ecosystem.karpenter_labels import HOSTNAME


class Daemons(Record):
    """A group of instance types that run the same DaemonSets, with the overhead of these."""

    machines: frozenset[Machine]
    needs: Room
    units: Units
    ports: HostPorts


class Load(Record):
    """The DaemonSet overhead and pod requests that a planned node has to accommodate."""

    daemons: tuple[Daemons, ...]
    taken: Room
    """The total requests of the pods that are already assigned to the node."""
    request: Request | None = None
    """The pod to add next; None if only the NodePool itself is being checked."""


class Market:
    """All instance types of a provisioning pass, with a cache of matches by requirements."""

    def __init__(self, machines: Sequence[Machine]) -> None:
        self._machines = machines
        self._known: dict[
            frozenset[Requirement], tuple[frozenset[Machine], frozenset[Machine]]
        ] = {}

    def _suiting(self, requirements: Requirements) -> tuple[frozenset[Machine], frozenset[Machine]]:
        """Return the instance types whose labels match, and those with a matching offering."""
        key = frozenset(own for label, own in requirements.items() if label != HOSTNAME)
        found = self._known.get(key)
        if found is None:
            suit = (own for own in self._machines if clash(own.requirements, requirements) is None)
            sold = (own for own in self._machines if own.sold(requirements))
            found = self._known[key] = frozenset(suit), frozenset(sold)
        return found

    def choose(
        self,
        machines: frozenset[Machine],
        requirements: Requirements,
        load: Load,
        *,
        relax_choice: bool,
    ) -> tuple[frozenset[Machine], Mapping[str, int]] | NoInstanceType:
        """Filter instance types by requirements, offerings and size; if none is left, say why.

        On success, also return the number of offered values for each label whose minValues is not
        reached. Unless `relax_choice` is set, such a label is a failure.
        """
        pod = load.request.pod if load.request is not None else None
        needs = room.total(load.taken, load.request.needs if load.request is not None else {})
        tried: set[Machine] = set()
        fit: set[Machine] = set()
        overheads: list[Room] = []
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
            fit.update(own for own in here if room.fits(whole, own.allocatable))
        suit, sold = self._suiting(requirements)
        able = suit & sold & fit
        choice = missing_choice(able, requirements)
        if able and (relax_choice or not choice):
            return able, choice
        tested = suit & tried, sold & tried, fit & sold
        return NoInstanceType(
            _tests(*tested),
            {label: own for label, own in requirements.items() if label != HOSTNAME},
            load.request.needs if load.request is not None else {},
            tuple(overheads),
            {**(room.units_of(pod) if pod is not None else {}), **units},
            () if relax_choice else tuple(sorted(choice)),
        )


def _tests(suit: Set[Machine], sold: Set[Machine], fit: Set[Machine]) -> Tests:
    """Summarize which checks at least one instance type passed.

    `suit` has the types with compatible labels, `sold` those with a compatible offering, and `fit`
    those that have an offering and are large enough.
    """
    return Tests(
        requirements_met=bool(suit),
        fits=bool(fit),
        has_offering=bool(sold),
        requirements_and_offering=bool((suit & sold) - fit),
        fits_and_offering=bool(fit - suit),
    )
