"""The diagnosis for room that the scheduler keeps for a nominated pod."""

from __future__ import annotations

from collections.abc import Iterator
from typing import ClassVar, Self

from kschedx.api.quantity import PODS, exact, show
from kschedx.api.words import agree, join_names
from kschedx.cluster.pod_view import PodView
from kschedx.cluster.views import ClusterView
from kschedx.explain.diagnoses.capacity.lacks_room import LacksRoom
from kschedx.explain.diagnoses.capacity.sentences import (
    requested,
)
from kschedx.explain.evidence import Evidence
from kschedx.explain.outlook import (
    name_pods,
)
from kschedx.explain.remark import Remark, remark
from kschedx.explain.shortage import Shortage


class RoomReserved(LacksRoom):
    """A node seems to have room, but the scheduler reserves it for another pending pod.

    That pod is nominated to the node and has at least the same priority. Usually it is waiting for
    the pods that it preempted to terminate.
    """

    code: ClassVar[str] = "room-reserved"
    helps: ClassVar[str] = "Add capacity. The room is only freed if the other pod goes elsewhere."

    node: str
    pods: tuple[str, ...]
    """The nominated pods, as "namespace/name"."""

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        shortage, pod = evidence.shortage, evidence.attempt.pod
        for name, nominated in evidence.cluster.nominated.items() if shortage is not None else ():
            assert shortage is not None
            lacks = shortage.lacks(name)
            keys = tuple(
                p.key for p in nominated if p.key != pod.key and p.priority >= pod.priority
            )
            if keys and lacks and PODS not in lacks:
                used = evidence.cluster.nodes[name].requested
                if all(c.requested <= c.allocatable - used.get(r, 0) for r, c in lacks.items()):
                    return cls(next(iter(lacks)), name, keys)
        return None

    @classmethod
    def remarks(cls, evidence: Evidence) -> Iterator[Remark]:
        tried = evidence.replayed and evidence.placement is None and not evidence.pod.terminating
        if tried:
            yield from _nomination(evidence.attempt.pod, evidence.cluster)

    def lack(self, evidence: Evidence) -> str:
        return f"the free room on {self.node} is reserved for {name_pods(self.pods, evidence)}"

    def sentences(self, shortage: Shortage, evidence: Evidence) -> Iterator[str]:
        node, unit = evidence.cluster.nodes[self.node], evidence.unit(self.resource)
        free = node.allocatable.get(self.resource, 0) - node.requested.get(self.resource, 0)
        request = requested(shortage, evidence, self.resource)
        yield f"It requests {request}, and {self.node} seems to have {unit.number(free)} free."
        them = agree(len(self.pods), "that pod, whose priority is", "those pods, whose priority is")
        yield f"But the scheduler has nominated {self.node} for {them} at least as high."
        if len(shortage.nodes) > 1 and not self.needs_funnel(evidence):
            yield "The other nodes are too full."

    def short_resource(self, evidence: Evidence) -> tuple[str, str]:
        return self.node, self.resource


def _nomination(pod: PodView, cluster: ClusterView) -> Iterator[Remark]:
    """Yield a remark if a node is nominated for this pod, which reserves capacity there.

    The remark names the other pending pods that cannot use this capacity.
    """
    node = cluster.nodes.get(pod.pod.status.nominated_node_name)
    if node is None:
        return
    others = [
        other
        for other in cluster.waiting.values()
        if other.key != pod.key and other.priority <= pod.priority and not other.terminating
    ]
    if others:
        room = ", ".join(f"{show(name, value)} {name}" for name, value in pod.spec_requests.items())
        yield remark(
            "room-held-by-nomination",
            f"{room or 'a pod slot'} on {node.name} is reserved for this pod, and not available to "
            f"{join_names([other.key for other in others])}",
            node.node,
            *(other.pod for other in others),
            held={name: exact(name, value) for name, value in pod.spec_requests.items()},
            waiting_pod_count=len(others),
        )
