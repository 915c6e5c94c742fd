"""Tracking of the capacity reservations that planned nodes hold during a provisioning pass.

Upstream: sigs.k8s.io/karpenter pkg/controllers/provisioning/scheduling/reservationmanager.go,
nodeclaim.go offeringsToReserve (v1.15.0).
"""

from collections.abc import Iterable

from kschedx.autoscalers.karpenter.machines import ParsedInstanceType
from kschedx.autoscalers.karpenter.refusals import (
    RESERVATION_LOST,
    RESERVATIONS_FULL,
    RESERVED_BY_ANOTHER,
    Deferred,
)
from kschedx.autoscalers.karpenter.requirements import Requirements


class Reservations:
    """The free capacity of each reservation, and the reservations that planned nodes hold."""

    def __init__(self, machines: Iterable[ParsedInstanceType]) -> None:
        self._free: dict[str, int] = {}
        self._held: dict[str, frozenset[str]] = {}
        for offering in (own for machine in machines for own in machine.offerings):
            if offering.reservation:
                free = self._free.get(offering.reservation, offering.reserved)
                self._free[offering.reservation] = min(free, offering.reserved)

    def held_by(self, host: str) -> frozenset[str]:
        return self._held.get(host, frozenset())

    def available_to(
        self, host: str, machines: Iterable[ParsedInstanceType], requirements: Requirements
    ) -> frozenset[str] | Deferred:
        """Return the IDs of the capacity reservations that the planned node `host` can use.

        The result is empty if the node needs no reservation. If the node needs one but none is
        free, return a Deferred, which says why the pod has to wait.
        """
        if not self._free:
            return frozenset()
        exists = full = has_unreserved_offering = False
        reservable = set()
        own = self.held_by(host)
        for offering in (own for machine in machines for own in machine.offerings):
            if not offering.available or not offering.is_compatible(requirements):
                continue
            if not offering.reservation:
                has_unreserved_offering = True
            elif offering.reserved == 0:
                full = True
            else:
                exists = True
                if offering.reservation in own or self._free[offering.reservation] > 0:
                    reservable.add(offering.reservation)
        if exists and not reservable:
            return Deferred(RESERVED_BY_ANOTHER)
        if full and not exists and not has_unreserved_offering:
            return Deferred(RESERVATIONS_FULL)
        if own and not reservable:
            return Deferred(RESERVATION_LOST)
        return frozenset(reservable)

    def hold(self, host: str, reservations: frozenset[str]) -> None:
        """Make the planned node hold exactly these reservations, releasing any others."""
        held = self.held_by(host)
        for reservation in held - reservations:
            self._free[reservation] += 1
        for reservation in reservations - held:
            self._free[reservation] -= 1
        self._held[host] = reservations
