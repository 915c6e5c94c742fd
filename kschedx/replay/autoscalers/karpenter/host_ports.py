"""Tracking of the host ports in use on an existing or planned node.

Upstream: sigs.k8s.io/karpenter pkg/scheduling/hostportusage.go (v1.15.0).
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final

from kschedx.model.api.pod import Pod

_ANY: Final = ("0.0.0.0", "::")  # addresses to compare with, not to listen on

Port = tuple[str, int, str]
"""A host port as (protocol, port number, host IP)."""


def _ports(pod: Pod) -> list[Port]:
    return [
        (port.protocol, port.host_port, port.host_ip or _ANY[0])
        for container in pod.spec.containers
        for port in container.ports
        if port.host_port
    ]


class HostPortUsage:
    """The host ports that the pods on one node use."""

    def __init__(self, pods: Iterable[Pod] = ()) -> None:
        self._taken: dict[str, list[Port]] = {}
        for pod in pods:
            self.add(pod)

    def copy(self) -> HostPortUsage:
        twin = HostPortUsage()
        twin._taken = dict(self._taken)
        return twin

    def add(self, pod: Pod) -> None:
        ports = _ports(pod)
        if ports:
            self._taken[pod.key] = ports

    def conflict(self, pod: Pod) -> bool:
        return any(
            (protocol, number) == taken[:2]
            and (address == taken[2] or address in _ANY or taken[2] in _ANY)
            for protocol, number, address in _ports(pod)
            for key, ports in self._taken.items()
            if key != pod.key
            for taken in ports
        )
