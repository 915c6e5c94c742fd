"""Host port conflicts between a pod and the pods that already run on a node."""

from collections.abc import Iterator, Sequence

from kschedx.cluster.host_ports import HostPort, HostPorts
from kschedx.cluster.node_view import NodeView
from kschedx.engine.causes.room import HostPortTaken


def ports_in_use(ports: Sequence[HostPort], node: NodeView) -> Iterator[HostPortTaken]:
    """Yield a cause for each of `ports` that is already in use on the node.

    The cause names the first pod that uses the port.
    """
    if not ports or not node.host_ports:
        return
    in_use = HostPorts(("", port) for port in node.host_ports)
    taken = [wanted for wanted in ports if in_use.holder(wanted) is not None]
    if not taken:
        return
    holders = HostPorts((pod.key, port) for pod in node.pods for port in pod.host_ports)
    for wanted in taken:
        holder = holders.holder(wanted)
        if holder is not None:
            address, protocol, port = wanted
            yield HostPortTaken(port, protocol, address, *holder)
