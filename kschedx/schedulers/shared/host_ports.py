"""Host ports that a pod cannot have on a node, because another pod there has them."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from kschedx.cluster.views import HostPort, HostPorts, NodeView
from kschedx.engine.causes.room import HostPortTaken


def ports_in_use(ports: Sequence[HostPort], node: NodeView) -> Iterator[HostPortTaken]:
    """Those of the ports that are in use, each with the first pod that uses it."""
    if not ports or not node.host_ports:
        return
    in_use = HostPorts(("", port) for port in node.host_ports)
    refused = [wanted for wanted in ports if in_use.holder(wanted) is not None]
    if not refused:
        return
    holders = HostPorts((pod.key, port) for pod in node.pods for port in pod.host_ports)
    for wanted in refused:
        holder = holders.holder(wanted)
        if holder is not None:
            address, protocol, port = wanted
            yield HostPortTaken(port, protocol, address, *holder)
