"""Karpenter's API objects and the instance types of a cloud provider.

kschedx reads them to tell whether Karpenter will add a node for a Pending pod. A NodePool says
which nodes Karpenter may launch, and a NodeClaim stands for one node that it has asked for.
`InstanceType` and `Offering` are not Kubernetes objects: they come from a built-in table for EC2,
or from a user's file.

Upstream: sigs.k8s.io/karpenter pkg/apis/v1/{nodepool,nodeclaim}.go (v1.15.0).
Differences: only the fields that affect whether Karpenter adds a node are included.
"""

from collections.abc import Mapping
from typing import Final, Self

import msgspec

from kschedx.base.record import replace
from kschedx.model.api.meta import Condition, Object, ObjectMeta
from kschedx.model.api.node import Taint
from kschedx.model.api.numbers import Int32
from kschedx.model.api.quantity import Quantity
from kschedx.model.api.selectors import NodeSelectorRequirement
from kschedx.model.api.struct import Struct

Amounts = dict[str, Quantity]

READY_CONDITIONS: Final = ("ValidationSucceeded", "NodeClassReady", "Ready")
"""The conditions that must all be True before Karpenter uses a NodePool."""
REGISTRATION_HEALTHY: Final = "NodeRegistrationHealthy"
"""The condition that is False if a NodePool's latest instances failed to register as nodes."""
REGISTRATION_FAILED: Final = "RegistrationFailed"
"""The reason of NodeRegistrationHealthy if instances started but never joined the cluster."""


class NodeClassReference(Struct, frozen=True):
    group: str = ""
    kind: str = ""
    name: str = ""


class FlexibleRequirement(NodeSelectorRequirement, frozen=True):
    """A requirement with `minValues`. Upstream: NodeSelectorRequirementWithMinValues."""

    min_values: Int32 | None = None


class NodeClaimSpec(Struct, frozen=True):
    """The spec of a NodeClaim, also used in the template of a NodePool."""

    taints: tuple[Taint, ...] = ()
    startup_taints: tuple[Taint, ...] = ()
    requirements: tuple[FlexibleRequirement, ...] = ()
    node_class_ref: NodeClassReference = NodeClassReference()


class NodeClaimTemplate(Struct, frozen=True):
    metadata: ObjectMeta = ObjectMeta()
    spec: NodeClaimSpec = NodeClaimSpec()


class NodePoolSpec(Struct, frozen=True):
    template: NodeClaimTemplate = NodeClaimTemplate()
    limits: Amounts = {}
    weight: Int32 | None = None
    replicas: int | None = None


class NodePoolCondition(Condition, frozen=True):
    last_transition_time: str | None = None


class NodePoolStatus(Struct, frozen=True):
    conditions: tuple[NodePoolCondition, ...] = ()


class NodePool(Object, frozen=True, kw_only=True):
    spec: NodePoolSpec = NodePoolSpec()
    status: NodePoolStatus = NodePoolStatus()

    @property
    def provider(self) -> str:
        """API group of the pool's node class, which identifies the cloud provider."""
        return self.spec.template.spec.node_class_ref.group

    @property
    def requirements(self) -> tuple[FlexibleRequirement, ...]:
        return self.spec.template.spec.requirements

    def with_requirements(self, *requirements: FlexibleRequirement) -> Self:
        template = self.spec.template
        claim_spec = replace(template.spec, requirements=requirements)
        template = replace(template, spec=claim_spec)
        return replace(self, spec=replace(self.spec, template=template))

    def with_limits(self, limits: Mapping[str, Quantity]) -> Self:
        return replace(self, spec=replace(self.spec, limits=dict(limits)))


class NodeClaimStatus(Struct, frozen=True):
    provider_id: str = msgspec.field(name="providerID", default="")
    node_name: str = ""
    capacity: Amounts = {}
    allocatable: Amounts = {}
    conditions: tuple[Condition, ...] = ()


class NodeClaim(Object, frozen=True, kw_only=True):
    spec: NodeClaimSpec = NodeClaimSpec()
    status: NodeClaimStatus = NodeClaimStatus()


class Subnet(Struct, frozen=True):
    zone: str = ""


class EC2NodeClassStatus(Struct, frozen=True):
    subnets: tuple[Subnet, ...] = ()
    conditions: tuple[Condition, ...] = ()


class EC2NodeClass(Object, frozen=True, kw_only=True):
    """The node class that NodePools on AWS refer to."""

    status: EC2NodeClassStatus = EC2NodeClassStatus()


class Offering(Struct, frozen=True):
    """The price and availability of an instance type in one zone, for one capacity type."""

    zone: str = ""
    capacity_type: str = ""
    price: float = 0.0
    unavailable: bool = False
    reservation_id: str = msgspec.field(name="reservationID", default="")
    reservation_capacity: int = 0


class InstanceType(Struct, frozen=True):
    """A cloud instance type, with its labels, resources and offerings."""

    name: str = ""
    requirements: tuple[NodeSelectorRequirement, ...] = ()
    capacity: Amounts = {}
    allocatable: Amounts | None = None
    """Resources available to pods. None means the whole capacity."""
    offerings: tuple[Offering, ...] = ()
    volume_attachment_limits: dict[str, int] = {}
    """Maximum number of attached volumes, by CSI driver."""
    node_pools: tuple[str, ...] = ()
    """Names of the NodePools that can use this instance type. Empty means all."""
