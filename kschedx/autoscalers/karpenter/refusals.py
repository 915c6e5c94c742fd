"""The reasons why Karpenter creates no node for a pod, each with Karpenter's own message.

Upstream: sigs.k8s.io/karpenter pkg/controllers/provisioning/scheduling/{nodeclaim,topology,
scheduler}.go, pkg/scheduling/{requirements,taints}.go (v1.15.0).
Differences: parts that upstream prints in random order are sorted.
"""

from collections.abc import Mapping
from functools import reduce
from typing import ClassVar, Final

from kschedx.api.node import Taint
from kschedx.api.quantity import CPU
from kschedx.api.record import Record, field
from kschedx.autoscalers.karpenter.requirements import KarpenterRequirement
from kschedx.autoscalers.karpenter.room import (
    ResourceAmounts,
    Units,
    largest,
    show,
    smallest,
    total,
)

_MAX_COUNTS_SHOWN: Final = 25
_CPU_LOOKS_LIKE_A_TYPO: Final = 10**9
"""The CPU request at which Karpenter suspects a typo, in millicores (a million cores)."""


class NodePoolRefusal(Record):
    """A reason why Karpenter creates no node for a pod, in one NodePool or in general."""

    kind: ClassVar[str]

    def texts(self) -> tuple[str, ...]:
        """Return Karpenter's messages for this reason, which it joins with "; "."""
        return (str(self),)


class Untolerated(NodePoolRefusal):
    """The pod does not tolerate taints of the NodePool."""

    kind: ClassVar[str] = "taint"
    taints: tuple[Taint, ...]

    def texts(self) -> tuple[str, ...]:
        return tuple(f"did not tolerate taint (taint={taint})" for taint in self.taints)


class UnknownLabel(NodePoolRefusal):
    """The pod asks for a label that the NodePool does not define."""

    kind: ClassVar[str] = "requirements"
    label: str
    resembles: str = ""

    def __str__(self) -> str:
        hint = f' (typo of "{self.resembles}"?)' if self.resembles else ""
        return f'label "{self.label}" does not have known values{hint}'


class Clash(Record):
    """A node label for which the requested values and the offered values do not overlap."""

    label: str
    wanted: KarpenterRequirement
    offered: KarpenterRequirement

    def __str__(self) -> str:
        return f"key {self.label}, {self.wanted} not in {self.offered}"


class Clashes(NodePoolRefusal):
    """The pod's and the node's requirements have no common value for some labels."""

    kind: ClassVar[str] = "topology"
    clashes: tuple[Clash, ...]

    def __str__(self) -> str:
        return "; ".join(map(str, self.clashes))


class Incompatible(NodePoolRefusal):
    """The requirements of the pod or of its volumes are incompatible with the NodePool."""

    reason: UnknownLabel | Clashes
    of_volumes: bool = False

    @property
    def kind(self) -> str:  # type: ignore[override]
        return "volumeTopology" if self.of_volumes else "requirements"

    def __str__(self) -> str:
        return f"incompatible {'volume ' if self.of_volumes else ''}requirements, {self.reason}"


class NoDomain(NodePoolRefusal):
    """No topology domain, such as a zone, satisfies one of the pod's rules."""

    kind: ClassVar[str] = "topology"
    rule: str
    label: str
    counts: Mapping[str, int]
    """The number of matching pods in each topology domain."""
    pod_domains: str
    node_domains: str

    def __str__(self) -> str:
        shown = [f"{domain}: {self.counts[domain]}" for domain in sorted(self.counts)]
        counts = ", ".join(shown[:_MAX_COUNTS_SHOWN])
        if len(shown) > _MAX_COUNTS_SHOWN:
            counts += f" and {len(shown) - _MAX_COUNTS_SHOWN} other(s)"
        return (
            f"unsatisfiable topology constraint for {self.rule}, key={self.label} (counts = {counts}, "
            f"podDomains = {self.pod_domains}, nodeDomains = {self.node_domains}"
        )


class LimitReached(NodePoolRefusal):
    """Every instance type would exceed the NodePool's limits, or its node limit is reached."""

    node_pool: str
    left: ResourceAmounts
    """The remaining amount of each resource that the NodePool limits."""
    nodes: bool = False

    @property
    def kind(self) -> str:  # type: ignore[override]
        return "nodeLimit" if self.nodes else "limits"

    def __str__(self) -> str:
        problem = (
            "node limits have been exhausted"
            if self.nodes
            else "all available instance types exceed limits"
        )
        return f"{problem} for nodepool (NodePool={self.node_pool})"


class TooManyVolumes(NodePoolRefusal):
    """The pod's volumes would exceed the attachment limit of every instance type."""

    kind: ClassVar[str] = "volumeLimit"
    driver: str = ""
    """The CSI driver whose volume attachment limit the pod exceeds on every instance type.

    It is empty if no single driver is the cause on all types.
    """
    volumes: int = 0
    limit: int = 0

    def __str__(self) -> str:
        text = "would exceed volume limit for all instance type options"
        if self.driver:
            text += (
                f" (provisioner={self.driver}, volume-count={self.volumes}, "
                f"volume-limit={self.limit})"
            )
        return text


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

    kind: ClassVar[str] = "instanceTypes"
    tests: PassedChecks
    requirements: Mapping[str, object]
    needs: ResourceAmounts
    overheads: tuple[ResourceAmounts, ...]
    """The DaemonSet overhead of each group of instance types."""
    units: Units
    too_few_values: tuple[str, ...] = ()
    """Labels for which the NodePool's minValues is not met."""
    left: ResourceAmounts = field(default_factory=dict)
    """The unused part of each NodePool limit, by resource.

    It is filled in only if the limits rule out some instance types.
    """

    def __str__(self) -> str:
        requirements = ", ".join(sorted(map(str, self.requirements.values())))
        problem = self._problem()
        typo = problem == _TOO_LARGE and self.needs.get(CPU, 0) >= _CPU_LOOKS_LIKE_A_TYPO
        return (
            f"{problem}, requirements={requirements}, resources={self._resources()}"
            f"{' (CPU request >= 1 Million, m vs M typo?)' if typo else ''}"
        )

    def _resources(self) -> str:
        """Format the needed resources, as a range if the DaemonSet overhead varies by type."""
        least = reduce(smallest, self.overheads) if self.overheads else {}
        if not least:
            return show(self.needs, self.units)
        low = show(total(least, self.needs), self.units)
        high = show(total(largest(self.overheads), self.needs), self.units)
        return low if low == high else f"min={low}, max={high}"

    def _problem(self) -> str:
        if self.too_few_values:
            labels = " ".join(self.too_few_values)
            return f"minValues requirement is not met for label(s) (label(s)=[{labels}])"
        tests = self.tests
        never = [
            test
            for test, passed in (
                ("met the scheduling requirements", tests.requirements_met),
                ("had enough resources", tests.fits),
                ("had a required offering", tests.has_offering),
            )
            if not passed
        ]
        if len(never) > 1:
            return f"no instance type {' or '.join(never)}"
        if never:
            return _TOO_LARGE if tests.requirements_met else "no instance type met all requirements"
        if tests.fits_and_offering:
            return (
                "no instance type which had enough resources and the required offering met the "
                "scheduling requirements"
            )
        if tests.requirements_and_offering:
            return (
                "no instance type which met the scheduling requirements and the required offering "
                "had the required resources"
            )
        return "no instance type met the requirements/resources/offering tuple"


_TOO_LARGE: Final = "no instance type has enough resources"


class Deferred(NodePoolRefusal):
    """Karpenter postpones the pod because it cannot get the reserved capacity for it now.

    The pod waits for the next provisioning pass. No further NodePool is tried for it.
    """

    kind: ClassVar[str] = "reservedCapacity"
    reason: str
    """Karpenter's message about why no reserved capacity is available for the pod.

    It is one of three constants. RESERVED_BY_ANOTHER means that other planned nodes hold the
    capacity. RESERVATIONS_FULL means that it is used up. RESERVATION_LOST means that adding the pod
    would rule out the node's reservations.
    """

    def __str__(self) -> str:
        return self.reason


RESERVED_BY_ANOTHER: Final = (
    "one or more instance types with compatible reserved offerings are available, "
    "but could not be reserved"
)
RESERVATIONS_FULL: Final = (
    "all compatible reserved offerings are full and no on-demand or spot fallback is available"
)
RESERVATION_LOST: Final = (
    "satisfying updated nodeclaim constraints would remove all compatible reserved offering options"
)


class MinValuesNotMet(NodePoolRefusal):
    """After all pods were placed, too few instance types are left for the NodePool's minValues."""

    kind: ClassVar[str] = "minValues"
    node_pool: str
    labels: tuple[str, ...]

    def __str__(self) -> str:
        return (
            "pod didn\N{RIGHT SINGLE QUOTATION MARK}t schedule because NodePool "
            "couldn\N{RIGHT SINGLE QUOTATION MARK}t meet minValues requirements, validating "
            f"minValues, minValues requirement is not met for label(s) "
            f"(NodePool={self.node_pool}, label(s)=[{' '.join(self.labels)}])"
        )


class GeneralRefusal(NodePoolRefusal):
    """A reason for creating no node that is not specific to one NodePool."""

    kind: ClassVar[str]
    text: str

    def __str__(self) -> str:
        return self.text


class NoNodePools(GeneralRefusal):
    """No NodePool is ready."""

    kind: ClassVar[str] = "noNodePools"


class NoInstanceTypes(GeneralRefusal):
    """Every NodePool was skipped, because none allows an available instance type."""

    kind: ClassVar[str] = "noInstanceTypes"


class HasDeviceClaims(GeneralRefusal):
    """The pod has ResourceClaims, which Karpenter does not support."""

    kind: ClassVar[str] = "dynamicResources"


NO_NODE_POOLS: Final = NoNodePools("no dynamic nodepools found")
NO_INSTANCE_TYPES: Final = NoInstanceTypes(
    "nodepool requirements filtered out all available instance types"
)
DEVICE_CLAIMS: Final = HasDeviceClaims(
    "pod has Dynamic Resource Allocation requirements that are not yet supported by Karpenter"
)


class NodePoolRefusals(Record):
    """The reasons why a pod gets no new node, one for each NodePool."""

    by_pool: Mapping[str, NodePoolRefusal] = field(default_factory=dict)
    overall: NodePoolRefusal | None = None
    """A reason for adding no node that applies to all NodePools.

    If it is set, it is used instead of the separate reasons in `by_pool`.
    """

    @property
    def message(self) -> str:
        """The text of Karpenter's event that follows "Failed to schedule pod, "."""
        reasons = (self.overall,) if self.overall is not None else self.by_pool.values()
        return "; ".join(text for reason in reasons for text in reason.texts())
