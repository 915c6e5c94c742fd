"""Karpenter's view of nodes that exist or are starting.

Karpenter creates a NodeClaim, and the cloud launches an instance for it. The instance then
*registers* as a Node, and is *initialized* once it is ready for pods. Karpenter counts on the node
from the launch on, so that it does not launch a second one for the same pods. `StateNode` therefore
takes labels, taints and resources from the NodeClaim until the Node has its own.

Upstream: sigs.k8s.io/karpenter pkg/controllers/state/statenode.go (v1.15.0).
"""

from collections.abc import Mapping, Sequence
from functools import cached_property
from typing import Final

from kschedx.model.api.karpenter import NodeClaim
from kschedx.model.api.meta import StringMap
from kschedx.model.api.node import NO_EXECUTE, NO_SCHEDULE, Node, Taint
from kschedx.model.api.pod import Pod
from kschedx.model.api.quantity import CPU
from kschedx.model.cluster.scheduling.accounting import to_thousandths
from kschedx.model.ecosystem.karpenter import HOSTNAME, INITIALIZED, REGISTERED
from kschedx.replay.autoscalers.karpenter import room
from kschedx.replay.autoscalers.karpenter.requirements import (
    Requirements,
    exact_requirement,
    intersect_requirements,
    requirements_from_labels,
)
from kschedx.replay.autoscalers.karpenter.room import ResourceAmounts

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
_READINESS_TAINT_PREFIX: Final = "readiness.k8s.io/"
"""Taints with this key prefix also count as temporary while a node starts."""
_INSTANCE_TERMINATING: Final = "InstanceTerminating"
"""The type of the NodeClaim condition that says that its instance is being terminated."""


class StateNode:
    """A node, its NodeClaim, or both, as Karpenter tracks them. It is immutable.

    Upstream: StateNode.
    """

    def __init__(self, node: Node | None, claim: NodeClaim | None, pods: Sequence[Pod]) -> None:
        self.node = node
        self.claim = claim
        self.pods = pods
        """The pods on the node that have not reached a terminal phase."""

    @cached_property
    def registered(self) -> bool:
        """Whether the node has registered with the cluster; always true without a NodeClaim."""
        return self.claim is None or self._node_label_is_true(REGISTERED)

    @cached_property
    def initialized(self) -> bool:
        """Whether the node is Ready and free of startup taints; always true without a NodeClaim."""
        return self.claim is None or self._node_label_is_true(INITIALIZED)

    def _node_label_is_true(self, label: str) -> bool:
        return self.node is not None and self.node.labels.get(label) == "true"

    @cached_property
    def _label_source(self) -> Node | NodeClaim:
        """The object from which the node's name and labels are read.

        This is the NodeClaim until the node has registered, and the Node after that.
        """
        if self.node is not None and self.registered:
            return self.node
        assert self.claim is not None
        return self.claim

    @cached_property
    def name(self) -> str:
        return self._label_source.name

    @cached_property
    def labels(self) -> StringMap:
        return self._label_source.metadata.labels

    @cached_property
    def host(self) -> str:
        """The value of the node's hostname label, or else its name."""
        return self.labels.get(HOSTNAME) or self.name

    @cached_property
    def requirements(self) -> Requirements:
        """The node's labels as requirements."""
        return requirements_from_labels(self.labels)

    @cached_property
    def node_requirements(self) -> Requirements:
        """The labels of the Node object as requirements, even if it has not registered yet."""
        assert self.node is not None
        return self.requirements if self.registered else requirements_from_labels(self.node.labels)

    @cached_property
    def requirements_with_host(self) -> Requirements:
        """The node's labels as requirements, always including the hostname label."""
        return intersect_requirements(self.requirements, (exact_requirement(HOSTNAME, self.host),))

    @cached_property
    def is_being_deleted(self) -> bool:
        """Whether the node is being deleted, so that its pods need to be rescheduled."""
        if self.claim is None:
            return self.node is not None and self.node.metadata.deletion_timestamp is not None
        return self.claim.metadata.deletion_timestamp is not None or any(
            condition.type == _INSTANCE_TERMINATING and condition.status == "True"
            for condition in self.claim.status.conditions
        )

    @cached_property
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
        startup_taints = {(taint.key, taint.effect) for taint in self.claim.spec.startup_taints}
        temporary = _EPHEMERAL_TAINTS | startup_taints
        return tuple(
            taint
            for taint in taints
            if (taint.key, taint.effect) not in temporary
            and not taint.key.startswith(_READINESS_TAINT_PREFIX)
        )

    @cached_property
    def capacity(self) -> dict[str, int]:
        """The node's capacity, plus a pseudo-resource `nodes` with an amount of one node.

        NodePool limits use that resource to count nodes.
        """
        return {**self._amounts("capacity"), room.NODES: 1000}

    @cached_property
    def allocatable(self) -> dict[str, int]:
        return self._amounts("allocatable")

    def _amounts(self, status_field: str) -> dict[str, int]:
        """Return the node's "capacity" or "allocatable" resources, in thousandths.

        Until the node is initialized, missing or zero values are taken from its NodeClaim.
        """
        amounts = (
            to_thousandths(getattr(self.node.status, status_field)) if self.node is not None else {}
        )
        if not self.initialized and self.claim is not None:
            for name, value in to_thousandths(getattr(self.claim.status, status_field)).items():
                amounts[name] = amounts.get(name) or value
        return amounts

    @cached_property
    def free(self) -> ResourceAmounts:
        """The resources that no pod on the node requests."""
        return room.subtract(self.allocatable, room.total(*map(room.requests_of, self.pods)))

    @cached_property
    def free_cpu_milli(self) -> int:
        return self.free.get(CPU, 0)

    @cached_property
    def daemon_requests(self) -> ResourceAmounts:
        """The total requests of the DaemonSet pods on the node."""
        return room.total(*(room.requests_of(pod) for pod in self.pods if _is_daemon_set_pod(pod)))

    @cached_property
    def pods_by_namespace(self) -> Mapping[str, Sequence[Pod]]:
        by_namespace: dict[str, list[Pod]] = {}
        for pod in self.pods:
            by_namespace.setdefault(pod.namespace, []).append(pod)
        return by_namespace


def _is_daemon_set_pod(pod: Pod) -> bool:
    return any(
        owner.kind == "DaemonSet" and owner.api_version == "apps/v1"
        for owner in pod.metadata.owner_references
    )
