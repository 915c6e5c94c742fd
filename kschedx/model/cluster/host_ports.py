"""The host ports that pods use, and the conflicts between them."""

from collections.abc import Iterable
from typing import Final

from kschedx.model.api.pod import Container

EVERY_ADDRESS: Final = "0.0.0.0"
HostPort = tuple[str, str, int]
"""A host port as (ip, protocol, port). The ip is "0.0.0.0" for all addresses."""


def host_ports_of(containers: Iterable[Container]) -> tuple[HostPort, ...]:
    """Return the host ports that these containers use."""
    return tuple(
        [
            (port.host_ip or EVERY_ADDRESS, port.protocol or "TCP", port.host_port)
            for container in containers
            for port in container.ports
            if port.host_port > 0
        ]
    )


def ports_overlap(one: HostPort, other: HostPort) -> bool:
    """Return whether two host ports conflict on the same node."""
    return one[1:] == other[1:] and (one[0] == other[0] or EVERY_ADDRESS in (one[0], other[0]))


class HostPorts:
    """Index of the host ports that a set of pods uses, for lookups in constant time."""

    def __init__(self, held: Iterable[tuple[str, HostPort]]) -> None:
        """Index `held`, which has one (pod key, host port) pair for each port in use."""
        self._first: dict[HostPort, tuple[int, str, str]] = {}
        for order, (key, port) in enumerate(held):
            address, protocol, number = port
            self._first.setdefault(port, (order, key, address))
            self._first.setdefault(("", protocol, number), (order, key, address))

    def holder(self, wanted: HostPort) -> tuple[str, str] | None:
        """Return the key and IP address of the first pod whose port conflicts with it, or None."""
        address, protocol, number = wanted
        held_on = ("",) if address == EVERY_ADDRESS else (address, EVERY_ADDRESS)
        found = [self._first.get((each, protocol, number)) for each in held_on]
        first = min((one for one in found if one is not None), default=None)
        return None if first is None else first[1:]
