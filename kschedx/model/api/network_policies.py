"""API types for NetworkPolicy, and for the policies of Cilium and Calico.

kschedx does not evaluate the policies of those two, so only their selectors are declared.

Upstream: api/networking/v1 (v0.35.4); cilium pkg/policy/api/rule.go (v1.18); projectcalico/api
pkg/apis/projectcalico/v3 (v3.30).
"""

import msgspec
from msgspec.structs import force_setattr

from kschedx.model.api.meta import IntOrString, LabelSelector, Object
from kschedx.model.api.numbers import Int32
from kschedx.model.api.struct import Struct


class IPBlock(Struct, frozen=True):
    cidr: str = ""
    excepted: tuple[str, ...] = msgspec.field(name="except", default=())


class NetworkPolicyPeer(Struct, frozen=True):
    """The other end of a connection. An empty selector selects all, unlike an absent one."""

    pod_selector: LabelSelector | None = None
    namespace_selector: LabelSelector | None = None
    ip_block: IPBlock | None = None


class NetworkPolicyPort(Struct, frozen=True):
    protocol: str = "TCP"
    port: IntOrString | None = None
    """The number or the name of a pod's port; None for all ports."""
    end_port: Int32 | None = None


class NetworkPolicyIngressRule(Struct, frozen=True):
    ports: tuple[NetworkPolicyPort, ...] = ()
    peers: tuple[NetworkPolicyPeer, ...] = msgspec.field(name="from", default=())


class NetworkPolicyEgressRule(Struct, frozen=True):
    ports: tuple[NetworkPolicyPort, ...] = ()
    peers: tuple[NetworkPolicyPeer, ...] = msgspec.field(name="to", default=())


class NetworkPolicySpec(Struct, frozen=True):
    pod_selector: LabelSelector = LabelSelector()
    ingress: tuple[NetworkPolicyIngressRule, ...] = ()
    egress: tuple[NetworkPolicyEgressRule, ...] = ()
    policy_types: tuple[str, ...] = ()

    def __post_init__(self) -> None:
        # The API server's default. With it, a manifest equals the policy that was stored from it.
        if not self.policy_types:
            types = ("Ingress", "Egress") if self.egress else ("Ingress",)
            force_setattr(self, "policy_types", types)

    @property
    def limits_ingress(self) -> bool:
        """Whether the selected pods accept only what a policy allows."""
        return "Ingress" in self.policy_types

    @property
    def limits_egress(self) -> bool:
        """Whether the selected pods reach only what a policy allows."""
        return "Egress" in self.policy_types


class NetworkPolicy(Object, frozen=True, kw_only=True):
    spec: NetworkPolicySpec = NetworkPolicySpec()


class CiliumRule(Struct, frozen=True):
    endpoint_selector: LabelSelector | None = None
    """The pods of the rule; None if it is for nodes. A key may have a prefix, such as "k8s:"."""


class CiliumPolicy(Object, frozen=True, kw_only=True):
    """Base class of Cilium's policies, which have one rule or a list of them."""

    spec: CiliumRule | None = None
    specs: tuple[CiliumRule, ...] = ()


class CiliumNetworkPolicy(CiliumPolicy, frozen=True, kw_only=True):
    kind_name = "CiliumNetworkPolicy.cilium.io"


class CiliumClusterwideNetworkPolicy(CiliumPolicy, frozen=True, kw_only=True):
    kind_name = "CiliumClusterwideNetworkPolicy.cilium.io"


class CalicoPolicySpec(Struct, frozen=True):
    selector: str = ""
    """An expression in Calico's own language, such as "app == 'web'"; empty for all pods."""


class CalicoPolicy(Object, frozen=True, kw_only=True):
    """Base class of Calico's policies."""

    spec: CalicoPolicySpec = CalicoPolicySpec()


class CalicoNetworkPolicy(CalicoPolicy, frozen=True, kw_only=True):
    kind_name = "NetworkPolicy.projectcalico.org"


class CalicoGlobalNetworkPolicy(CalicoPolicy, frozen=True, kw_only=True):
    kind_name = "GlobalNetworkPolicy.projectcalico.org"
