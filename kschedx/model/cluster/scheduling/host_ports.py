"""The host ports that pods use, and the conflicts between them.

Two pods cannot share a node if they use the same `hostPort` and protocol on the same address. The
address "0.0.0.0" conflicts with every address.
"""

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


def ports_overlap(first: HostPort, second: HostPort) -> bool:
    """Return whether two host ports conflict on the same node."""
    first_ip, first_protocol, first_number = first
    second_ip, second_protocol, second_number = second
    if first_protocol != second_protocol or first_number != second_number:
        return False
    return first_ip == second_ip or EVERY_ADDRESS in (first_ip, second_ip)


class HostPorts:
    """Index of the host ports that a set of pods uses, for lookups in constant time."""

    def __init__(self, ports_in_use: Iterable[tuple[str, HostPort]]) -> None:
        """Index `ports_in_use`, which has one (pod key, host port) pair for each port."""
        self._first_user: dict[HostPort, tuple[int, str, str]] = {}
        """For each port, (position in `ports_in_use`, pod key, ip) of the first pod to use it."""
        for position, (pod_key, port) in enumerate(ports_in_use):
            ip, protocol, number = port
            user = (position, pod_key, ip)
            self._first_user.setdefault(port, user)
            # The entry with an empty ip is for the first user on any address.
            self._first_user.setdefault(("", protocol, number), user)

    def holder(self, wanted: HostPort) -> tuple[str, str] | None:
        """Return (pod key, ip) of the first pod whose port conflicts with `wanted`, or None."""
        ip, protocol, number = wanted
        conflicting_ips = ("",) if ip == EVERY_ADDRESS else (ip, EVERY_ADDRESS)
        users = [self._first_user.get((other_ip, protocol, number)) for other_ip in conflicting_ips]
        first_user = min((user for user in users if user is not None), default=None)
        if first_user is None:
            return None
        _, pod_key, user_ip = first_user
        return pod_key, user_ip
