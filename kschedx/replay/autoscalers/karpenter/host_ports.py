"""Tracks the host ports in use on an existing node, or on one that Karpenter plans to launch.

Two pods that bind the same host port cannot share a node, so Karpenter needs a node for each.

Upstream: sigs.k8s.io/karpenter pkg/scheduling/hostportusage.go (v1.15.0).
"""

from collections.abc import Iterable
from typing import Final

from kschedx.model.api.pod import Pod

_WILDCARD_ADDRESSES: Final = ("0.0.0.0", "::")
"""The host IPs that stand for all addresses of a node, in IPv4 and IPv6."""

Port = tuple[str, int, str]
"""A host port as (protocol, port number, host IP)."""


def _host_ports_of(pod: Pod) -> list[Port]:
    return [
        (port.protocol, port.host_port, port.host_ip or _WILDCARD_ADDRESSES[0])
        for container in pod.spec.containers
        for port in container.ports
        if port.host_port
    ]


def _overlaps_any(port: Port, used_ports: Iterable[Port]) -> bool:
    protocol, number, address = port
    for used_protocol, used_number, used_address in used_ports:
        if protocol != used_protocol or number != used_number:
            continue
        if (
            address == used_address
            or address in _WILDCARD_ADDRESSES
            or used_address in _WILDCARD_ADDRESSES
        ):
            return True
    return False


class HostPortUsage:
    """The host ports that the pods on one node use."""

    def __init__(self, pods: Iterable[Pod] = ()) -> None:
        self._ports_by_pod: dict[str, list[Port]] = {}
        for pod in pods:
            self.add(pod)

    def copy(self) -> HostPortUsage:
        duplicate = HostPortUsage()
        duplicate._ports_by_pod = dict(self._ports_by_pod)
        return duplicate

    def add(self, pod: Pod) -> None:
        ports = _host_ports_of(pod)
        if ports:
            self._ports_by_pod[pod.key] = ports

    def conflicts_with(self, pod: Pod) -> bool:
        """Return whether the pod needs a host port that another pod on the node uses."""
        for port in _host_ports_of(pod):
            for other_key, used_ports in self._ports_by_pod.items():
                if other_key != pod.key and _overlaps_any(port, used_ports):
                    return True
        return False
