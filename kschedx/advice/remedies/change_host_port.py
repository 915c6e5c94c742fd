"""Proposes fixes for a Pending pod whose hostPort is taken on a node.

The pod may use another host port, or give up the host port or the host's network. This is a remedy:
for each node that rejects the pod for that cause, it only yields edits, which the caller tests by
scheduling the pod again.
"""

from collections.abc import Iterator
from typing import Final

from kschedx.advice.edits.edit import Edit
from kschedx.advice.edits.host_network import ChangeHostPort, DropHostPort, LeaveHostNetwork
from kschedx.advice.remedies.remedy import Remedy
from kschedx.diagnosis.rejections.closest_nodes import PodAndRejectingNode
from kschedx.model.cluster.workloads.ownership import top_controller_of
from kschedx.replay.engine.causes.room import HostPortTaken

_FIRST_USER_PORT: Final = 1024
"""The ports below this one are the well-known ports, which a fix never chooses."""


_LAST_PORT: Final = 65535


def _for_taken_port(cause: HostPortTaken, rejection: PodAndRejectingNode) -> Iterator[Edit]:
    """Yield the edits that end the conflict over a host port on the rejecting node."""
    yield from _other_host_port(cause, rejection)
    if rejection.pod.pod.spec.host_network:
        # On the host's network every port is a host port: one cannot be removed alone.
        yield LeaveHostNetwork()
    else:
        yield DropHostPort(cause.port, cause.protocol)


def _other_host_port(cause: HostPortTaken, rejection: PodAndRejectingNode) -> Iterator[Edit]:
    """Yield an edit that gives the pod a free host port instead of the one that is taken.

    Nothing is yielded if a pod of the same workload has taken the port, because all its pods would
    get the same new port.
    """
    holder = rejection.cluster.find_pod(cause.holder)
    snapshot = rejection.cluster.snapshot
    owner = top_controller_of(rejection.pod.pod, snapshot)
    if holder is None or (owner is not None and owner == top_controller_of(holder.pod, snapshot)):
        return
    used_ports = {
        port for pod in (*rejection.node.pods, rejection.pod) for _, _, port in pod.host_ports
    }
    # The same offset for all ports of a pod keeps them apart: 80 and 443 become 8080 and 8443.
    offsets = (8000, 9000) if cause.port < _FIRST_USER_PORT else (10000, 1000, -1000)
    for offset in offsets:
        port = cause.port + offset
        if port not in used_ports and _FIRST_USER_PORT <= port <= _LAST_PORT:
            yield ChangeHostPort(cause.port, cause.protocol, port)
            return


REMEDY: Final[Remedy] = Remedy(propose_by_rejection={HostPortTaken: _for_taken_port})
