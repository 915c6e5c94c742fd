"""Give the pod another host port than the one that is taken, or none."""

from collections.abc import Iterator
from typing import Final

from kschedx.advice.edits.edit import Edit
from kschedx.advice.edits.host_network import ChangeHostPort, DropHostPort, LeaveHostNetwork
from kschedx.advice.remedies.remedy import Remedy
from kschedx.diagnosis.explain.rejections.closest_nodes import PodAndRejectingNode
from kschedx.model.cluster.ownership import top_controller_of
from kschedx.replay.engine.causes.room import HostPortTaken

_FIRST_USER_PORT: Final = 1024


_LAST_PORT: Final = 65535


def _for_taken_port(cause: HostPortTaken, on: PodAndRejectingNode) -> Iterator[Edit]:
    yield from _other_host_port(cause, on)
    # On the host's network every port is a host port: one cannot be removed alone.
    on_host = on.pod.pod.spec.host_network
    yield LeaveHostNetwork() if on_host else DropHostPort(cause.port, cause.protocol)


def _other_host_port(cause: HostPortTaken, on: PodAndRejectingNode) -> Iterator[Edit]:
    """Yield an edit that gives the pod a free host port instead of the one that is taken.

    Nothing is yielded if a pod of the same workload has taken the port.
    """
    holder = on.cluster.find(cause.holder)
    snapshot = on.cluster.snapshot
    owner = top_controller_of(on.pod.pod, snapshot)
    if holder is None or (owner is not None and owner == top_controller_of(holder.pod, snapshot)):
        return
    used = {port for pod in (*on.node.pods, on.pod) for _, _, port in pod.host_ports}
    # The same offset for all ports of a pod keeps them apart: 80 and 443 become 8080 and 8443.
    offsets = (8000, 9000) if cause.port < _FIRST_USER_PORT else (10000, 1000, -1000)
    for port in (cause.port + offset for offset in offsets):
        if port not in used and _FIRST_USER_PORT <= port <= _LAST_PORT:
            yield ChangeHostPort(cause.port, cause.protocol, port)
            return


REMEDY: Final = Remedy(against_rejection={HostPortTaken: _for_taken_port})
