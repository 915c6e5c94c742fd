"""A node that exists or is starting, with the pods that one provisioning pass assigns to it.

Upstream: sigs.k8s.io/karpenter pkg/controllers/provisioning/scheduling/existingnode.go (v1.15.0).
"""

from collections.abc import Collection, Hashable, Iterable, Mapping
from functools import reduce
from itertools import chain

from kschedx.base.caching import LazyDict
from kschedx.base.record import Record, cached_property
from kschedx.base.work import Units, charge_work
from kschedx.model.api.node import Taint
from kschedx.model.api.pod import Pod
from kschedx.model.api.quantity import CPU
from kschedx.model.ecosystem.karpenter import INSTANCE_TYPE, NODE_POOL
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.autoscalers.karpenter import room
from kschedx.replay.autoscalers.karpenter.cluster_state import StateNodes
from kschedx.replay.autoscalers.karpenter.compatibility import are_compatible, is_met
from kschedx.replay.autoscalers.karpenter.daemons import DaemonPods
from kschedx.replay.autoscalers.karpenter.host_ports import HostPortUsage
from kschedx.replay.autoscalers.karpenter.machines import InstanceTypeFilter
from kschedx.replay.autoscalers.karpenter.request import PodToProvision
from kschedx.replay.autoscalers.karpenter.requirements import (
    KarpenterRequirement,
    Requirements,
    intersect_requirements,
)
from kschedx.replay.autoscalers.karpenter.room import ResourceAmounts
from kschedx.replay.autoscalers.karpenter.state import StateNode
from kschedx.replay.autoscalers.karpenter.topology import Topology
from kschedx.replay.autoscalers.karpenter.topology_group import untolerated_taints
from kschedx.replay.autoscalers.karpenter.volumes import (
    ClaimsByDriver,
    attachment_limits,
    claims_by_driver,
    merge_claims,
)


class SharedByExisting(Record):
    """What all existing nodes of one provisioning pass share."""

    snapshot: Snapshot
    market: InstanceTypeFilter
    daemon_pods: DaemonPods
    topology: Topology
    node_pools: Collection[str]
    """The names of the NodePools that the pass uses."""


class ExistingNode:
    """An existing or starting node, with the pods assigned to it in this provisioning pass.

    It is asked only about pods that tolerate its taints. Most facts are computed on first use.
    """

    def __init__(self, source: StateNode, shared: SharedByExisting) -> None:
        self.source = source
        self.name = source.name
        self.taints = source.taints
        self.pods: list[Pod] = []
        self.rejected_keys: set[str] = set()
        """The kinds of pods that did not fit this node, each given by its `equivalence_key`.

        Similar pods have the same key. The set is cleared when the node's label requirements
        change, because a rejected pod may then fit.
        """
        self._requirements = source.requirements_with_host
        self._topology = shared.topology
        self._shared = shared

    @cached_property
    def _room(self) -> ResourceAmounts:
        """The free resources, less those of the DaemonSet pods that are not running yet."""
        running = self.source.taken_by_daemons
        still_to_come = {
            name: max(0, value - running.get(name, 0))
            for name, value in self._shared.daemon_pods.overhead_on(self.source).items()
        }
        return room.subtract(self.source.free, still_to_come)

    @cached_property
    def _ports(self) -> HostPortUsage:
        return HostPortUsage(self.source.pods)

    @cached_property
    def _volumes(self) -> ClaimsByDriver:
        claims = (claims_by_driver(pod, self._shared.snapshot) for pod in self.source.pods)
        return reduce(merge_claims, claims, {})

    @cached_property
    def _volume_limits(self) -> Mapping[str, int | None]:
        node = self.source.node
        labels = self.source.labels
        shared = self._shared
        pool = labels.get(NODE_POOL, "")
        sold = shared.market.sold_to(pool) if pool in shared.node_pools else ()
        assumed = (m.volume_limits for m in reversed(sold) if m.name == labels.get(INSTANCE_TYPE))
        published = attachment_limits(node.name, shared.snapshot) if node is not None else {}
        return {**next(assumed, {}), **published}

    def try_add(self, request: PodToProvision) -> bool:
        requirements = self._requirements_with(request)
        if requirements is None:
            return False
        pod = request.pod
        self.pods.append(pod)
        self._room = room.subtract(self._room, request.needs)
        if requirements != self._requirements:
            self.rejected_keys.clear()
        self._requirements = requirements
        self._topology.record(pod, self.taints, requirements)
        self._ports.add(pod)
        self._volumes = merge_claims(self._volumes, request.volumes)
        return True

    def _requirements_with(self, request: PodToProvision) -> Requirements | None:
        """Return the node's label requirements as they would be with the pod added.

        Return None if the pod does not fit.
        """
        pod = request.pod
        if (
            not room.fits(request.needs, self._room)
            or not is_met(self._requirements, request.requirements)
            or self._too_many_volumes(request)
            or self._ports.conflict(pod)
        ):
            return None
        base = intersect_requirements(self._requirements, request.requirements.values())
        for places in request.volume_requirements:
            if not is_met(base, places):
                continue
            here = intersect_requirements(base, places.values())
            domains = self._topology.narrow(pod, self.taints, request.strict, here)
            if isinstance(domains, dict) and is_met(here, domains):
                return intersect_requirements(here, domains.values())
        return None

    def _too_many_volumes(self, request: PodToProvision) -> bool:
        volumes = merge_claims(self._volumes, request.volumes)
        return any(
            (limit := self._volume_limits.get(driver)) is not None and len(claims) > limit
            for driver, claims in volumes.items()
        )


class ExistingNodes:
    """The nodes of one provisioning pass. Only those that a pod may get are looked at."""

    def __init__(self, nodes: StateNodes, shared: SharedByExisting) -> None:
        self._nodes = nodes
        self._used = LazyDict[StateNode, ExistingNode](lambda node: ExistingNode(node, shared))
        self._candidates: dict[Hashable, list[ExistingNode]] = {}

    def candidates(self, request: PodToProvision) -> list[ExistingNode]:
        """Return the nodes whose taints and labels suit the pod, and that had its cpu free."""
        tolerations = request.pod.spec.tolerations
        wanted = request.requirements
        cpu_milli = request.needs.get(CPU, 0)
        key = tolerations, tuple(wanted.values()), cpu_milli
        if key not in self._candidates:
            groups = self._nodes.grouped(_Likeness(tuple(sorted(wanted))))
            charge_work(Units.NODE_OR_POD_PASSED * len(groups))
            suiting = (
                ids
                for (free, taints, labels), ids in groups.items()
                if free >= cpu_milli
                and not untolerated_taints(taints, tolerations)
                and are_compatible({each.key: each for each in labels}, wanted)
            )
            self._candidates[key] = self._sorted(
                map(self._nodes.by_id.__getitem__, sorted(chain(*suiting)))
            )
        return self._candidates[key]

    @property
    def pods(self) -> dict[str, tuple[Pod, ...]]:
        """The pods that the pass has assigned, by node name."""
        used = self._sorted(source for source, node in self._used.items() if node.pods)
        return {node.name: tuple(node.pods) for node in used}

    def _sorted(self, nodes: Iterable[StateNode]) -> list[ExistingNode]:
        """Sort nodes as Karpenter tries them: initialized nodes first, then by name."""
        ordered = sorted(nodes, key=lambda node: (not node.initialized, node.name))
        return [self._used[node] for node in ordered]


_Like = tuple[int, tuple[Taint, ...], tuple[KarpenterRequirement, ...]]


class _Likeness(Record):
    """Groups nodes by their free cpu, their taints and some of their labels."""

    keys: tuple[str, ...]

    def __call__(self, node: StateNode) -> list[_Like]:
        labels = tuple(filter(None, map(node.requirements_with_host.get, self.keys)))
        return [] if node.is_being_deleted else [(node.free_cpu_milli, node.taints, labels)]
