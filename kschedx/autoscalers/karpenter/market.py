"""Which instance types suit a planned node: its labels, its load, and what is for sale.

Upstream: sigs.k8s.io/karpenter pkg/controllers/provisioning/scheduling/nodeclaim.go (v1.15.0),
filterInstanceTypesByRequirements.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence, Set

from kschedx.api.record import Record
from kschedx.autoscalers.karpenter import room
from kschedx.autoscalers.karpenter.host_ports import HostPorts
from kschedx.autoscalers.karpenter.machines import Machine, missing_choice
from kschedx.autoscalers.karpenter.refusals import NoInstanceType, Tests
from kschedx.autoscalers.karpenter.request import Request
from kschedx.autoscalers.karpenter.requirements import (
    Requirement,
    Requirements,
    clash,
)
from kschedx.autoscalers.karpenter.room import Room, Units
from kschedx.ecosystem.karpenter_labels import HOSTNAME


class Daemons(Record):
    """Instance types on which the same DaemonSets run, and what these take."""

    machines: frozenset[Machine]
    needs: Room
    units: Units
    ports: HostPorts


class Load(Record):
    """What a node has to carry."""

    daemons: tuple[Daemons, ...]
    taken: Room
    """By the pods that have joined."""
    request: Request | None = None
    """The next pod; None while only the NodePool itself is checked."""


class Market:
    """All instance types of a pass; which of them suit some requirements is worked out once."""

    def __init__(self, machines: Sequence[Machine]) -> None:
        self._machines = machines
        self._known: dict[
            frozenset[Requirement], tuple[frozenset[Machine], frozenset[Machine]]
        ] = {}

    def _suiting(self, requirements: Requirements) -> tuple[frozenset[Machine], frozenset[Machine]]:
        """Those whose labels suit, and those that can be bought in a way that suits."""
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
        """Those of the machines that pass all tests, and the choice left where it is too small."""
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
    """`fit`: those that are for sale and large enough."""
    return Tests(
        requirements_met=bool(suit),
        fits=bool(fit),
        has_offering=bool(sold),
        requirements_and_offering=bool((suit & sold) - fit),
        fits_and_offering=bool(fit - suit),
    )
