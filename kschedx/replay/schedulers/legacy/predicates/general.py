"""The basic predicates of kube-scheduler 1.11: resources, node name, host ports, node selector.

A predicate decides whether a pod fits a node. Its `prepare` runs once for the pod, and `filter`
receives the result as `state` and yields the reasons to reject one node. By default these four run
together as GeneralPredicates, but a Policy can also enable each by itself.

Upstream: pkg/scheduler/algorithm/predicates/predicates.go (v1.11.10), GeneralPredicates,
PodFitsResources, PodFitsHost, PodFitsHostPorts, PodMatchNodeSelector.
Differences: all ports in use are reported with a pod that uses them; upstream stops at the first.
"""

from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import Any, ClassVar, Final

from kschedx.model.api.quantity import CPU, EPHEMERAL_STORAGE, MEMORY, PODS
from kschedx.model.cluster.scheduling.accounting import is_extended_resource
from kschedx.model.cluster.scheduling.host_ports import HostPort
from kschedx.model.cluster.scheduling.placement import RequiredNodeAffinity
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.replay.engine.causes.cause import Cause
from kschedx.replay.engine.causes.placement import OtherNodeNamed
from kschedx.replay.engine.causes.room import InsufficientResource, TooManyPods
from kschedx.replay.engine.plugin import NodeFilter, Prepared
from kschedx.replay.schedulers.shared.filters import node_affinity_mismatch, ports_in_use


class HostName(NodeFilter):
    """The predicate that rejects every node except the one in the pod's spec.nodeName."""

    name: ClassVar[str] = "HostName"

    def prepare(self, pod: PodView, cluster: ClusterView) -> Prepared:
        node_name = pod.pod.spec.node_name
        return Prepared(node_name, skip=not node_name)

    def filter(self, state: str, node: NodeView) -> Iterator[Cause]:
        if state != node.name:
            yield OtherNodeNamed(state)


class PodFitsHostPorts(NodeFilter):
    """The predicate that rejects nodes on which one of the pod's host ports is in use."""

    name: ClassVar[str] = "PodFitsHostPorts"

    def prepare(self, pod: PodView, cluster: ClusterView) -> Prepared:
        ports = tuple(dict.fromkeys(pod.host_ports))
        return Prepared(ports, skip=not ports)

    def filter(self, state: tuple[HostPort, ...], node: NodeView) -> Iterator[Cause]:
        return ports_in_use(state, node)


class MatchNodeSelector(NodeFilter):
    """The predicate that enforces the pod's nodeSelector and required node affinity."""

    name: ClassVar[str] = "MatchNodeSelector"

    def prepare(self, pod: PodView, cluster: ClusterView) -> Prepared:
        required = RequiredNodeAffinity.of(pod.pod)
        return Prepared(required, skip=not required.labels and required.terms is None)

    def filter(self, state: RequiredNodeAffinity, node: NodeView) -> Iterator[Cause]:
        return node_affinity_mismatch(state, node)


ALWAYS_CHECKED_RESOURCES: Final = (CPU, MEMORY, EPHEMERAL_STORAGE)
"""Resources that are checked even if the pod requests only other resources.

For example, memory is checked for a pod that requests only cpu.
"""


class PodFitsResources(NodeFilter):
    """The predicate that rejects nodes without a free pod slot or enough free resources."""

    name: ClassVar[str] = "PodFitsResources"

    def __init__(self, ignored: Collection[str] = ()) -> None:
        """Create the predicate. `ignored` names extended resources that an extender manages."""
        self.ignored = frozenset(ignored)

    def prepare(self, pod: PodView, cluster: ClusterView) -> Prepared:
        """Prepare the amounts that a node must have free, by resource name."""
        requests = pod.spec_requests
        # "Scalar" is upstream's word for the other resources, such as GPUs and huge pages.
        scalars = sorted(name for name in requests if name not in ALWAYS_CHECKED_RESOURCES)
        if not scalars and not any(requests.values()):
            return Prepared({})  # a pod without requests needs only a free pod slot
        checked = [
            name for name in scalars if not (name in self.ignored and is_extended_resource(name))
        ]
        return Prepared(
            {name: requests.get(name, 0) for name in (*ALWAYS_CHECKED_RESOURCES, *checked)}
        )

    def filter(self, state: Mapping[str, int], node: NodeView) -> Iterator[Cause]:
        allocatable = node.allocatable
        used = node.requested
        slots = allocatable.get(PODS, 0)
        if len(node.pods) >= slots:
            yield TooManyPods(len(node.pods), slots)
        for name, request in state.items():
            in_use = used.get(name, 0)
            total = allocatable.get(name, 0)
            if total < request + in_use:
                yield InsufficientResource(name, request, in_use, total)


class GeneralPredicates(NodeFilter):
    """The predicate that checks resources, node name, host ports and node selector together."""

    name: ClassVar[str] = "GeneralPredicates"

    def __init__(self, resources: PodFitsResources | None = None) -> None:
        self.parts: tuple[NodeFilter, ...] = (
            resources or PodFitsResources(),
            HostName(),
            PodFitsHostPorts(),
            MatchNodeSelector(),
        )

    def prepare(self, pod: PodView, cluster: ClusterView) -> Prepared:
        prepared = [(part, part.prepare(pod, cluster)) for part in self.parts]
        return Prepared([(part, result.state) for part, result in prepared if not result.skip])

    def filter(self, state: Sequence[tuple[NodeFilter, Any]], node: NodeView) -> Iterator[Cause]:
        # Upstream runs all parts even after one has failed, so a node can have several reasons.
        for part, part_state in state:
            yield from part.filter(part_state, node)
