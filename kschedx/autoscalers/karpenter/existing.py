"""Karpenter's view of nodes that exist or are starting, and of their remaining capacity.

Upstream: sigs.k8s.io/karpenter pkg/controllers/state/{cluster,statenode}.go,
pkg/controllers/provisioning/scheduling/existingnode.go (v1.15.0).
"""

from collections.abc import Iterable
from typing import Final

from kschedx.api.karpenter import NodeClaim
from kschedx.api.meta import StringMap
from kschedx.api.node import NO_EXECUTE, NO_SCHEDULE, Node, Taint
from kschedx.api.pod import Pod
from kschedx.autoscalers.karpenter import room
from kschedx.autoscalers.karpenter.compatibility import mismatch
from kschedx.autoscalers.karpenter.host_ports import HostPortUsage
from kschedx.autoscalers.karpenter.machines import ParsedInstanceType
from kschedx.autoscalers.karpenter.request import PodToProvision
from kschedx.autoscalers.karpenter.requirements import (
    Requirements,
    exactly,
    intersect_requirements,
    of_labels,
)
from kschedx.autoscalers.karpenter.room import ResourceAmounts
from kschedx.autoscalers.karpenter.topology import Topology, untolerated_taints
from kschedx.autoscalers.karpenter.volumes import attachment_limits, claims_by_driver, merge_claims
from kschedx.cluster.accounting import thousandths
from kschedx.ecosystem.karpenter import HOSTNAME, INITIALIZED, INSTANCE_TYPE, NODE_POOL, REGISTERED
from kschedx.snapshot.snapshot import Snapshot

_EPHEMERAL_TAINTS: Final = frozenset(
    {
        ("node.kubernetes.io/not-ready", NO_SCHEDULE),
        ("node.kubernetes.io/not-ready", NO_EXECUTE),
        ("node.kubernetes.io/unreachable", NO_SCHEDULE),
        ("node.cloudprovider.kubernetes.io/uninitialized", NO_SCHEDULE),
        ("karpenter.sh/unregistered", NO_EXECUTE),
    }
)
"""The (key, effect) of the taints that are removed automatically while a node starts."""
_READINESS: Final = "readiness.k8s.io/"
_TERMINATING: Final = "InstanceTerminating"


class StateNode:
    """A node, its NodeClaim, or both, as Karpenter tracks them. Upstream: StateNode."""

    def __init__(self, node: Node | None, claim: NodeClaim | None) -> None:
        self.node = node
        self.claim = claim
        self.pods: list[Pod] = []
        """The pods on the node that have not reached a terminal phase."""

    @property
    def registered(self) -> bool:
        """Whether the node has registered with the cluster; always true without a NodeClaim."""
        return self.claim is None or self._has(REGISTERED)

    @property
    def initialized(self) -> bool:
        """Whether the node is Ready and free of startup taints; always true without a NodeClaim."""
        return self.claim is None or self._has(INITIALIZED)

    def _has(self, label: str) -> bool:
        return self.node is not None and self.node.labels.get(label) == "true"

    @property
    def _label_source(self) -> Node | NodeClaim:
        """The object from which the node's name and labels are read.

        This is the NodeClaim until the node has registered, and the Node after that.
        """
        if self.node is not None and self.registered:
            return self.node
        assert self.claim is not None
        return self.claim

    @property
    def name(self) -> str:
        return self._label_source.name

    @property
    def labels(self) -> StringMap:
        return self._label_source.metadata.labels

    @property
    def is_being_deleted(self) -> bool:
        """Whether the node is being deleted, so that its pods need to be rescheduled."""
        if self.claim is None:
            return self.node is not None and self.node.metadata.deletion_timestamp is not None
        return self.claim.metadata.deletion_timestamp is not None or any(
            condition.type == _TERMINATING and condition.status == "True"
            for condition in self.claim.status.conditions
        )

    @property
    def taints(self) -> tuple[Taint, ...]:
        """The node's taints, without the temporary ones if the node is still starting."""
        if self.claim is None:
            return self.node.spec.taints if self.node is not None else ()
        if self.node is None or not self.registered:
            taints = self.claim.spec.taints
        else:
            taints = self.node.spec.taints
        if self.initialized:
            return taints
        declared = {(taint.key, taint.effect) for taint in self.claim.spec.startup_taints}
        return tuple(
            taint
            for taint in taints
            if (taint.key, taint.effect) not in _EPHEMERAL_TAINTS | declared
            and not taint.key.startswith(_READINESS)
        )

    @property
    def capacity(self) -> dict[str, int]:
        """The node's capacity, plus a pseudo-resource `nodes` with an amount of one node.

        NodePool limits use that resource to count nodes.
        """
        return {**self._amounts("capacity"), room.NODES: 1000}

    @property
    def allocatable(self) -> dict[str, int]:
        return self._amounts("allocatable")

    def _amounts(self, which: str) -> dict[str, int]:
        """Return the node's "capacity" or "allocatable" resources, in thousandths.

        Until the node is initialized, missing or zero values are taken from its NodeClaim.
        """
        amounts = thousandths(getattr(self.node.status, which)) if self.node is not None else {}
        if not self.initialized and self.claim is not None:
            for name, value in thousandths(getattr(self.claim.status, which)).items():
                amounts[name] = amounts.get(name) or value
        return amounts


def state_nodes(snapshot: Snapshot) -> list[StateNode]:
    """Return all nodes and launched NodeClaims with their pods, as Karpenter tracks them."""
    by_provider_id: dict[str, StateNode] = {}
    for claim in snapshot.all(NodeClaim).values():
        if claim.status.provider_id:
            by_provider_id[claim.status.provider_id] = StateNode(None, claim)
    by_node: dict[str, StateNode] = {}
    for node in snapshot.all(Node).values():
        owned = bool(node.labels.get(NODE_POOL))
        starting = not node.labels.get(INSTANCE_TYPE) and not node.labels.get(INITIALIZED)
        if owned and (not node.spec.provider_id or starting):
            continue
        key = node.spec.provider_id or node.name
        from_claim = by_provider_id.get(key)
        by_provider_id[key] = by_node[node.name] = StateNode(
            node, from_claim.claim if from_claim else None
        )
    for pod in snapshot.all(Pod).values():
        if pod.spec.node_name in by_node and not pod.terminal:
            by_node[pod.spec.node_name].pods.append(pod)
    return list(by_provider_id.values())


class ExistingNode:
    """An existing or starting node, with the pods assigned to it in this provisioning pass."""

    def __init__(
        self,
        source: StateNode,
        machine: ParsedInstanceType | None,
        daemons: ResourceAmounts,
        topology: Topology,
        snapshot: Snapshot,
    ) -> None:
        """Compute the node's remaining capacity.

        `daemons` is the sum of the resource requests of the node's DaemonSet pods. It includes
        those that are not running yet.
        """
        self.source = source
        self.name = source.name
        self.taints = source.taints
        self.pods: list[Pod] = []
        self.rejected_keys: set[str] = set()
        """The kinds of pods that did not fit this node, each given by its `equivalence_key`.

        Similar pods have the same key. The set is cleared when the node's label requirements
        change, because a rejected pod may then fit.
        """
        host = source.labels.get(HOSTNAME) or source.name
        self._requirements: Requirements = intersect_requirements(
            of_labels(source.labels), (exactly(HOSTNAME, host),)
        )
        self._topology = topology
        topology.register(HOSTNAME, host)
        running = room.total(*(room.requests_of(p) for p in source.pods if _of_daemon_set(p)))
        still_to_come = {
            name: max(0, value - running.get(name, 0)) for name, value in daemons.items()
        }
        taken = room.total(*map(room.requests_of, source.pods))
        self._room = room.subtract(room.subtract(source.allocatable, taken), still_to_come)
        self._ports = HostPortUsage(source.pods)
        self._volumes: dict[str, frozenset[str]] = {}
        for pod in source.pods:
            self._volumes = merge_claims(self._volumes, claims_by_driver(pod, snapshot))
        published = attachment_limits(source.node.name, snapshot) if source.node is not None else {}
        assumed = machine.volume_limits if machine is not None else {}
        self._volume_limits = {**assumed, **published}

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
            or untolerated_taints(self.taints, pod.spec.tolerations)
            or self._too_many_volumes(request)
            or self._ports.conflict(pod)
            or mismatch(self._requirements, request.requirements) is not None
        ):
            return None
        base = intersect_requirements(self._requirements, request.requirements.values())
        for places in request.volume_requirements:
            if mismatch(base, places) is not None:
                continue
            here = intersect_requirements(base, places.values())
            domains = self._topology.narrow(pod, self.taints, request.strict, here)
            if isinstance(domains, dict) and mismatch(here, domains) is None:
                return intersect_requirements(here, domains.values())
        return None

    def _too_many_volumes(self, request: PodToProvision) -> bool:
        volumes = merge_claims(self._volumes, request.volumes)
        return any(
            (limit := self._volume_limits.get(driver)) is not None and len(claims) > limit
            for driver, claims in volumes.items()
        )


def _of_daemon_set(pod: Pod) -> bool:
    return any(
        owner.kind == "DaemonSet" and owner.api_version == "apps/v1"
        for owner in pod.metadata.owner_references
    )


def sort_nodes(nodes: Iterable[ExistingNode]) -> list[ExistingNode]:
    """Sort nodes as Karpenter tries them: initialized nodes first, then by name."""
    return sorted(nodes, key=lambda node: (not node.source.initialized, node.name))
