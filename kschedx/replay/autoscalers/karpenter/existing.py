"""A node that exists or is starting, with the pods that one provisioning pass assigns to it.

In a *provisioning pass*, Karpenter seeks a place for every pending pod. Before it plans a new node
for a pod, it checks with its own model of the scheduler whether the pod fits an existing or
starting node. If it believes so, it launches nothing. This module is that check.

Upstream: sigs.k8s.io/karpenter pkg/controllers/provisioning/scheduling/existingnode.go (v1.15.0).
"""

from collections.abc import Collection, Hashable, Iterable, Mapping
from functools import cached_property, reduce

from kschedx.base.caching import LazyDict
from kschedx.base.record import Record
from kschedx.base.work import Units, charge_work
from kschedx.model.api.node import Taint
from kschedx.model.api.pod import Pod
from kschedx.model.api.quantity import CPU
from kschedx.model.ecosystem.karpenter import INSTANCE_TYPE, NODE_POOL
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.autoscalers.karpenter import room
from kschedx.replay.autoscalers.karpenter.cluster_state import StateNodes
from kschedx.replay.autoscalers.karpenter.compatibility import are_compatible, meets_requirements
from kschedx.replay.autoscalers.karpenter.daemons import DaemonPods
from kschedx.replay.autoscalers.karpenter.host_ports import HostPortUsage
from kschedx.replay.autoscalers.karpenter.machines import InstanceTypeFilter
from kschedx.replay.autoscalers.karpenter.refusals import NoDomain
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

ClosedDomains = dict[str, set[KarpenterRequirement | None]]
"""The domains, such as zones, in which a pod's topology rules allow no node, by topology key.

A domain is given as a node's requirement on that label, which is None if the node has none.
"""


class ExistingNodeContext(Record):
    """What all existing nodes of one provisioning pass share."""

    snapshot: Snapshot
    type_filter: InstanceTypeFilter
    daemon_pods: DaemonPods
    topology: Topology
    node_pools: Collection[str]
    """The names of the NodePools that the pass uses."""


class ExistingNode:
    """An existing or starting node, with the pods assigned to it in this provisioning pass.

    It does not check taints: `ExistingNodes.candidates` has done that before a pod is tried here.
    """

    def __init__(self, source: StateNode, shared: ExistingNodeContext) -> None:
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
        """The free resources, minus the requests of DaemonSet pods that are not running yet."""
        running_daemons = self.source.daemon_requests
        still_to_come = {
            name: max(0, value - running_daemons.get(name, 0))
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
        """The number of volumes that each CSI driver can attach; None means no limit.

        The limits in the node's CSINode override those of its instance type. A starting node may
        have no CSINode yet.
        """
        node = self.source.node
        labels = self.source.labels
        shared = self._shared
        pool = labels.get(NODE_POOL, "")
        pool_types = shared.type_filter.offered_to(pool) if pool in shared.node_pools else ()
        limits_of_type = (
            machine.volume_limits
            for machine in reversed(pool_types)
            if machine.name == labels.get(INSTANCE_TYPE)
        )
        csi_node_limits = attachment_limits(node.name, shared.snapshot) if node is not None else {}
        return {**next(limits_of_type, {}), **csi_node_limits}

    def try_add(self, request: PodToProvision, closed: ClosedDomains) -> bool:
        """Assign the pod to this node if it fits, and return whether it does.

        `closed` holds what the pod's tries on earlier nodes have shown. This try may add to it.
        """
        for topology_key, domains in closed.items():
            if self._requirements.get(topology_key) in domains:
                return False
        requirements = self._requirements_with(request, closed)
        if requirements is None:
            return False
        pod = request.pod
        self.pods.append(pod)
        self._room = room.subtract(self._room, request.requests)
        if requirements != self._requirements:
            self.rejected_keys.clear()
        self._requirements = requirements
        self._topology.count_placed_pod(pod, self.taints, requirements)
        self._ports.add(pod)
        self._volumes = merge_claims(self._volumes, request.volumes)
        return True

    def _requirements_with(
        self, request: PodToProvision, closed: ClosedDomains
    ) -> Requirements | None:
        """Return the node's label requirements as they would be with the pod added.

        Return None if the pod does not fit.
        """
        pod = request.pod
        if (
            not room.fits(request.requests, self._room)
            or not meets_requirements(self._requirements, request.requirements)
            or self._too_many_volumes(request)
            or self._ports.conflicts_with(pod)
        ):
            return None
        with_pod = intersect_requirements(self._requirements, request.requirements.values())
        # The pod's volumes may allow several places, such as zones. The first that works is taken.
        for volume_option in request.volume_requirements:
            if not meets_requirements(with_pod, volume_option):
                continue
            with_volumes = intersect_requirements(with_pod, volume_option.values())
            # `narrow_requirements` applies spread and affinity rules. It returns a refusal if one
            # fails.
            narrowed = self._topology.narrow_requirements(
                pod, self.taints, request.strict_requirements, with_volumes
            )
            if isinstance(narrowed, dict) and meets_requirements(with_volumes, narrowed):
                return intersect_requirements(with_volumes, narrowed.values())
            if isinstance(narrowed, NoDomain) and len(request.volume_requirements) == 1:
                domain = self._requirements.get(narrowed.topology_key)
                closed.setdefault(narrowed.topology_key, set()).add(domain)
        return None

    def _too_many_volumes(self, request: PodToProvision) -> bool:
        volumes = merge_claims(self._volumes, request.volumes)
        for driver, claims in volumes.items():
            limit = self._volume_limits.get(driver)
            if limit is not None and len(claims) > limit:
                return True
        return False


class ExistingNodes:
    """All existing nodes of one provisioning pass.

    An `ExistingNode` is created only when the node becomes a candidate for some pod.
    """

    def __init__(self, nodes: StateNodes, shared: ExistingNodeContext) -> None:
        self._nodes = nodes
        self._created = LazyDict[StateNode, ExistingNode](lambda node: ExistingNode(node, shared))
        self._candidate_cache: dict[Hashable, list[ExistingNode]] = {}

    def candidates(self, request: PodToProvision) -> list[ExistingNode]:
        """Return the nodes on which it is worth trying the pod, in the order to try them.

        Their taints and labels suit the pod, and they had enough free cpu when the pass began.
        """
        tolerations = request.pod.spec.tolerations
        requirements = request.requirements
        cpu_milli = request.requests.get(CPU, 0)
        key = tolerations, tuple(requirements.values()), cpu_milli
        if key in self._candidate_cache:
            return self._candidate_cache[key]

        # Nodes with the same profile are checked only once.
        ids_by_profile = self._nodes.group_nodes(_NodeProfiler(tuple(sorted(requirements))))
        charge_work(Units.NODE_OR_POD_PASSED * len(ids_by_profile))
        suitable_ids: list[str] = []
        for (free_cpu_milli, taints, labels), ids in ids_by_profile.items():
            if free_cpu_milli < cpu_milli or untolerated_taints(taints, tolerations):
                continue
            if are_compatible({label.key: label for label in labels}, requirements):
                suitable_ids.extend(ids)
        suitable_nodes = map(self._nodes.by_id.__getitem__, sorted(suitable_ids))
        self._candidate_cache[key] = self._in_trial_order(suitable_nodes)
        return self._candidate_cache[key]

    @property
    def pods(self) -> dict[str, tuple[Pod, ...]]:
        """The pods that the pass has assigned, by node name."""
        with_pods = (source for source, node in self._created.items() if node.pods)
        return {node.name: tuple(node.pods) for node in self._in_trial_order(with_pods)}

    def _in_trial_order(self, nodes: Iterable[StateNode]) -> list[ExistingNode]:
        """Sort nodes as Karpenter tries them: initialized nodes first, then by name."""
        ordered = sorted(nodes, key=lambda node: (not node.initialized, node.name))
        return [self._created[node] for node in ordered]


_NodeProfile = tuple[int, tuple[Taint, ...], tuple[KarpenterRequirement, ...]]
"""A node's free millicores, its taints, and those of its labels that a pod asks about."""


class _NodeProfiler(Record):
    """A function for `StateNodes.group_nodes` that groups nodes by their `_NodeProfile`.

    It is a record so that instances with the same label keys are equal, and share one index. A node
    that is being deleted is in no group.
    """

    label_keys: tuple[str, ...]

    def __call__(self, node: StateNode) -> list[_NodeProfile]:
        labels = tuple(filter(None, map(node.requirements_with_host.get, self.label_keys)))
        return [] if node.is_being_deleted else [(node.free_cpu_milli, node.taints, labels)]
