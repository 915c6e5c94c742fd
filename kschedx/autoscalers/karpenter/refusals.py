"""Why Karpenter makes no node for a pod: typed, with Karpenter's own text for each.

Upstream: sigs.k8s.io/karpenter pkg/controllers/provisioning/scheduling/{nodeclaim,topology,
scheduler}.go, pkg/scheduling/{requirements,taints}.go (v1.15.0).
Differences: parts that upstream prints in random order are sorted.
"""

from __future__ import annotations

from collections.abc import Mapping
from functools import reduce
from typing import ClassVar, Final

from kschedx.api.node import Taint
from kschedx.api.quantity import CPU
from kschedx.api.record import Record, field
from kschedx.autoscalers.karpenter.room import (
    Room,
    Units,
    largest,
    show,
    smallest,
    total,
)

_MOST_COUNTS: Final = 25
_CPU_LOOKS_LIKE_A_TYPO: Final = 10**9
"""A million cores, in thousandths."""


class Refusal(Record):
    """One NodePool's reason, or that of the whole pass."""

    kind: ClassVar[str]

    def texts(self) -> tuple[str, ...]:
        """In Karpenter's words; it joins them with "; "."""
        return (str(self),)


class Untolerated(Refusal):
    """The pod does not tolerate taints of the NodePool."""

    kind: ClassVar[str] = "taint"
    taints: tuple[Taint, ...]

    def texts(self) -> tuple[str, ...]:
        return tuple(f"did not tolerate taint (taint={taint})" for taint in self.taints)


class UnknownLabel(Refusal):
    """The pod asks for a label that the NodePool does not define."""

    kind: ClassVar[str] = "requirements"
    label: str
    resembles: str = ""

    def __str__(self) -> str:
        hint = f' (typo of "{self.resembles}"?)' if self.resembles else ""
        return f'label "{self.label}" does not have known values{hint}'


class Clash(Record):
    """No value of a label suits both sides."""

    label: str
    wanted: str
    offered: str

    def __str__(self) -> str:
        return f"key {self.label}, {self.wanted} not in {self.offered}"


class Clashes(Refusal):
    """Labels on which both sides disagree."""

    kind: ClassVar[str] = "topology"
    clashes: tuple[Clash, ...]

    def __str__(self) -> str:
        return "; ".join(map(str, self.clashes))


class Incompatible(Refusal):
    """The pod's own requirements, or those of its volumes, do not suit the NodePool."""

    reason: UnknownLabel | Clashes
    of_volumes: bool = False

    @property
    def kind(self) -> str:  # type: ignore[override]
        return "volumeTopology" if self.of_volumes else "requirements"

    def __str__(self) -> str:
        return f"incompatible {'volume ' if self.of_volumes else ''}requirements, {self.reason}"


class NoDomain(Refusal):
    """Topology spread, pod affinity or anti-affinity leaves no domain."""

    kind: ClassVar[str] = "topology"
    rule: str
    label: str
    counts: Mapping[str, int]
    """Matching pods by domain."""
    pod_domains: str
    node_domains: str

    def __str__(self) -> str:
        shown = [f"{domain}: {self.counts[domain]}" for domain in sorted(self.counts)]
        counts = ", ".join(shown[:_MOST_COUNTS])
        if len(shown) > _MOST_COUNTS:
            counts += f" and {len(shown) - _MOST_COUNTS} other(s)"
        return (
            f"unsatisfiable topology constraint for {self.rule}, key={self.label} (counts = {counts}, "
            f"podDomains = {self.pod_domains}, nodeDomains = {self.node_domains}"
        )


class LimitReached(Refusal):
    """Every instance type would exceed the NodePool's limits, or it may have no more nodes."""

    node_pool: str
    left: Room
    """Of what is limited."""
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


class TooManyVolumes(Refusal):
    """No instance type can have so many volumes attached."""

    kind: ClassVar[str] = "volumeLimit"
    driver: str = ""
    """Empty if no single driver is to blame."""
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


class Tests(Record):
    """Which tests some instance type has passed, alone and in pairs."""

    requirements_met: bool
    fits: bool
    """Large enough, and for sale."""
    has_offering: bool
    requirements_and_offering: bool
    fits_and_offering: bool


class NoInstanceType(Refusal):
    """No instance type passes all tests."""

    kind: ClassVar[str] = "instanceTypes"
    tests: Tests
    requirements: Mapping[str, object]
    needs: Room
    overheads: tuple[Room, ...]
    """What DaemonSets take, by group of instance types."""
    units: Units
    too_few_values: tuple[str, ...] = ()
    """Labels for which the NodePool's minValues is not met."""
    left: Room = field(default_factory=dict)
    """Of what the NodePool limits, if that rules out some instance types."""

    def __str__(self) -> str:
        requirements = ", ".join(sorted(map(str, self.requirements.values())))
        problem = self._problem()
        typo = problem == _TOO_LARGE and self.needs.get(CPU, 0) >= _CPU_LOOKS_LIKE_A_TYPO
        return (
            f"{problem}, requirements={requirements}, resources={self._resources()}"
            f"{' (CPU request >= 1 Million, m vs M typo?)' if typo else ''}"
        )

    def _resources(self) -> str:
        """With DaemonSets: at least and at most."""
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


class Deferred(Refusal):
    """Capacity reservations: the pod waits for the next pass, and no later NodePool is tried."""

    kind: ClassVar[str] = "reservedCapacity"
    reason: str
    """One of the texts below."""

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


class TooLittleChoice(Refusal):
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


class WholePass(Refusal):
    """A reason that no single NodePool gave."""

    kind: ClassVar[str]
    text: str

    def __str__(self) -> str:
        return self.text


class NoNodePools(WholePass):
    """No NodePool is ready."""

    kind: ClassVar[str] = "noNodePools"


class NoInstanceTypes(WholePass):
    """Every NodePool was skipped, since it allows no instance type that is for sale."""

    kind: ClassVar[str] = "noInstanceTypes"


class HasDeviceClaims(WholePass):
    """Karpenter leaves pods with device claims alone."""

    kind: ClassVar[str] = "dynamicResources"


NO_NODE_POOLS: Final = NoNodePools("no dynamic nodepools found")
NO_INSTANCE_TYPES: Final = NoInstanceTypes(
    "nodepool requirements filtered out all available instance types"
)
DEVICE_CLAIMS: Final = HasDeviceClaims(
    "pod has Dynamic Resource Allocation requirements that are not yet supported by Karpenter"
)


class Refused(Record):
    """Why a pod gets no node: the answer of each NodePool in the order in which they were tried."""

    by_pool: Mapping[str, Refusal] = field(default_factory=dict)
    overall: Refusal | None = None
    """Instead of the NodePools' answers."""

    @property
    def message(self) -> str:
        """What Karpenter's event says after "Failed to schedule pod, "."""
        reasons = (self.overall,) if self.overall is not None else self.by_pool.values()
        return "; ".join(text for reason in reasons for text in reason.texts())
