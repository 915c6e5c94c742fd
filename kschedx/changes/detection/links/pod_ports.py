"""The ports that the containers of a pod declare, and whether a change moves one of them."""

from typing import NamedTuple

from kschedx.model.api.pod import PodSpec


class DeclaredPort(NamedTuple):
    """A port of a container or a sidecar."""

    container: str
    number: int
    name: str
    protocol: str
    is_in_sidecar: bool


def declared_ports(spec: PodSpec) -> list[DeclaredPort]:
    """Return the ports of the containers that keep running."""
    containers = [(container, False) for container in spec.containers]
    containers += ((container, True) for container in spec.init_containers if container.restartable)
    return [
        DeclaredPort(
            container.name, port.container_port, port.name, port.protocol or "TCP", sidecar
        )
        for container, sidecar in containers
        for port in container.ports
    ]


def declared_port(spec: PodSpec, wanted: object, protocol: str = "") -> DeclaredPort | None:
    """Return the first port with the `wanted` number or name; None if there is none."""
    for port in declared_ports(spec):
        if wanted in (port.number, port.name) and port.protocol == (protocol or "TCP"):
            return port
    return None


def moved_port(old: PodSpec, new: PodSpec, number: int, protocol: str = "") -> DeclaredPort | None:
    """Return the port that takes the place of the port `number`; None if that has not moved.

    A port has moved if its name now has another number, or if its container loses just this port
    and gains just one. A list of ports that only gets shorter has not moved any.
    """
    was = declared_port(old, number, protocol)
    if was is None or declared_port(new, number, protocol):
        return None
    if was.name and (same_name := declared_port(new, was.name, protocol)):
        return same_name
    old_ports = [port for port in declared_ports(old) if port.protocol == was.protocol]
    new_ports = [port for port in declared_ports(new) if port.protocol == was.protocol]
    old_numbers = {port.number for port in old_ports}
    new_numbers = {port.number for port in new_ports}
    lost = [p for p in old_ports if p.container == was.container and p.number not in new_numbers]
    gained = [p for p in new_ports if p.container == was.container and p.number not in old_numbers]
    return gained[0] if len(lost) == len(gained) == 1 else None
