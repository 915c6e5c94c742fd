"""The reasons why Karpenter creates no node for a pod.

Each class stands for one error of the real Karpenter, with the facts behind it. For example, a
NodePool with a taint that the pod does not tolerate gives `Untolerated`. The checks return these
records instead of raising them, and `reasons.py` turns them into reasons for the user.

Upstream: sigs.k8s.io/karpenter pkg/controllers/provisioning/scheduling/{nodeclaim,topology,
scheduler}.go, pkg/scheduling/{requirements,taints}.go (v1.15.0).
"""

from collections.abc import Mapping, Sequence

from kschedx.base.record import Record, field
from kschedx.model.api.node import Taint
from kschedx.model.api.pod import Pod
from kschedx.replay.autoscalers.karpenter.requirements import KarpenterRequirement, Requirements
from kschedx.replay.autoscalers.karpenter.room import ResourceAmounts


class NodePoolRefusal(Record):
    """A reason why Karpenter creates no node for a pod, in one NodePool or in general."""


class Untolerated(NodePoolRefusal):
    """The pod does not tolerate taints of the NodePool."""

    taints: tuple[Taint, ...]


class UnknownLabel(NodePoolRefusal):
    """The pod asks for a label that the NodePool does not define."""

    label: str
    resembles: str = ""
    """A known label of which `label` may be a misspelling; empty if there is none."""


class Clash(Record):
    """A node label for which the requested values and the offered values do not overlap."""

    label: str
    wanted: KarpenterRequirement
    offered: KarpenterRequirement


class Clashes(NodePoolRefusal):
    """The pod's and the node's requirements have no common value for some labels."""

    clashes: tuple[Clash, ...]


class Incompatible(NodePoolRefusal):
    """The requirements of the pod or of its volumes are incompatible with the NodePool."""

    reason: UnknownLabel | Clashes
    is_about_volumes: bool = False
    """Whether the requirements are those of the pod's volumes, and not of the pod itself."""


class NoDomain(NodePoolRefusal):
    """No topology domain, such as a zone, satisfies one of the pod's rules."""

    rule: str
    """The kind of rule: "topology spread", "pod affinity" or "pod anti-affinity"."""
    topology_key: str
    """The rule's topology key."""
    counts: Mapping[str, int]
    """The number of matching pods in each topology domain."""
    pod_domains: KarpenterRequirement
    """The domains that the pod's own requirements allow."""
    node_domains: KarpenterRequirement
    """The domains in which the node is or could be launched."""


class LimitReached(NodePoolRefusal):
    """Every instance type would exceed the NodePool's limits, or its node limit is reached."""

    node_pool: str
    unused_limits: ResourceAmounts
    """The remaining amount of each resource that the NodePool limits."""
    is_node_limit: bool = False
    """Whether it is the limit on the number of nodes that is reached."""


class TooManyVolumes(NodePoolRefusal):
    """The pod's volumes would exceed the attachment limit of every instance type."""

    driver: str = ""
    """The CSI driver whose volume attachment limit the pod exceeds on every instance type.

    It is empty if no single driver is the cause on all types.
    """
    volumes: int = 0
    """The number of volumes of `driver` that the node would need to attach."""
    limit: int = 0
    """The highest limit for `driver` among the instance types."""


class PassedChecks(Record):
    """Flags that say which of Karpenter's three checks at least one instance type has passed.

    The checks are matching labels, enough resources and an available offering. A flag that names
    two checks is set if one type passes both but fails the third.
    """

    requirements_met: bool
    fits: bool
    """Whether some instance type is large enough and has a compatible offering."""
    has_offering: bool
    requirements_and_offering: bool
    fits_and_offering: bool


class NoInstanceType(NodePoolRefusal):
    """No instance type passes all checks for requirements, resources and offerings."""

    passed_checks: PassedChecks
    requirements: Requirements
    """The label requirements of the NodePool and the pod together."""
    requests: ResourceAmounts
    """The pod's resource requests, in thousandths."""
    daemons: tuple[Sequence[Pod], ...]
    """The DaemonSet pods of each group of instance types that was tried."""
    unmet_min_values: tuple[str, ...] = ()
    """Labels for which the NodePool's minValues is not met."""
    unused_limits: ResourceAmounts = field(default_factory=dict)
    """The unused part of each NodePool limit, by resource.

    It is filled in only if the limits rule out some instance types.
    """


class Postponed(NodePoolRefusal):
    """Karpenter postpones the pod because it cannot get the reserved capacity for it now.

    The pod waits for the next provisioning pass. No further NodePool is tried for it.
    """

    reason: str
    """Karpenter's message about why no reserved capacity is available for the pod.

    RESERVED_BY_ANOTHER means that other planned nodes hold the capacity. RESERVATIONS_FULL means
    that it is used up. RESERVATION_LOST means that adding the pod would rule out the node's
    reservations.
    """


class MinValuesNotMet(NodePoolRefusal):
    """After all pods were placed, too few instance types are left for the NodePool's minValues."""

    node_pool: str
    labels: tuple[str, ...]


class GeneralRefusal(NodePoolRefusal):
    """A reason for creating no node that is not specific to one NodePool."""

    text: str


class NodePoolRefusals(Record):
    """The reasons why a pod gets no new node, one for each NodePool."""

    by_pool: Mapping[str, NodePoolRefusal] = field(default_factory=dict)
    for_all_pools: NodePoolRefusal | None = None
    """A reason for adding no node that applies to all NodePools.

    If it is set, it is used instead of the separate reasons in `by_pool`.
    """
