"""A node that Karpenter plans to create, its reservations, and the Node that it becomes.

Each pod that is added to it can rule out some of its possible instance types.

Upstream: sigs.k8s.io/karpenter pkg/controllers/provisioning/scheduling/{nodeclaim,
nodeclaimtemplate,reservationmanager}.go, pkg/cloudprovider (v1.15.0).
Differences: spot instances are chosen by price alone. AWS also considers how much spare capacity
each type has.
"""

from collections.abc import Callable, Collection, Iterable, Mapping

from kschedx.base.caching import cached_for_recent
from kschedx.base.record import Record, cached_property, replace
from kschedx.model.api.karpenter import NodePool
from kschedx.model.api.meta import ObjectMeta
from kschedx.model.api.node import Node, NodeSpec, NodeStatus
from kschedx.model.api.pod import Pod
from kschedx.model.api.quantity import CPU
from kschedx.model.ecosystem.karpenter import (
    ALIASES,
    AZURE_DISK_ZONE,
    AZURE_NO_ZONE,
    CAPACITY_TYPE,
    HOSTNAME,
    INITIALIZED,
    NODE_POOL,
    PROVIDERS,
    REGISTERED,
    RESERVATION,
    RESERVED,
    Provider,
    well_known_labels,
)
from kschedx.replay.autoscalers.karpenter import room
from kschedx.replay.autoscalers.karpenter.compatibility import are_compatible, mismatch
from kschedx.replay.autoscalers.karpenter.machines import (
    DaemonOverheadGroup,
    InstanceTypeFilter,
    Load,
    ParsedInstanceType,
    sort_by_price,
)
from kschedx.replay.autoscalers.karpenter.refusals import (
    Incompatible,
    NodePoolRefusal,
    Postponed,
    TooManyVolumes,
    Untolerated,
)
from kschedx.replay.autoscalers.karpenter.request import PodToProvision
from kschedx.replay.autoscalers.karpenter.requirements import (
    KarpenterRequirement,
    Requirements,
    exact_requirement,
    intersect_requirements,
    requirements_from_labels,
    requirements_from_selector,
)
from kschedx.replay.autoscalers.karpenter.room import ResourceAmounts
from kschedx.replay.autoscalers.karpenter.state import StateNode
from kschedx.replay.autoscalers.karpenter.topology import Topology
from kschedx.replay.autoscalers.karpenter.topology_group import untolerated_taints
from kschedx.replay.autoscalers.karpenter.upstream_messages import (
    RESERVATION_LOST,
    RESERVATIONS_FULL,
    RESERVED_BY_ANOTHER,
)
from kschedx.replay.autoscalers.karpenter.volumes import ClaimsByDriver, merge_claims


class Reservations:
    """The free capacity of each reservation, and the reservations that planned nodes hold."""

    def __init__(self, machines: Iterable[ParsedInstanceType]) -> None:
        self._free: dict[str, int] = {}
        self._held: dict[str, frozenset[str]] = {}
        for offering in (offered for machine in machines for offered in machine.offerings):
            if offering.reservation:
                free = self._free.get(offering.reservation, offering.reserved)
                self._free[offering.reservation] = min(free, offering.reserved)

    def held_by(self, host: str) -> frozenset[str]:
        return self._held.get(host, frozenset())

    def available_to(
        self, host: str, machines: Iterable[ParsedInstanceType], requirements: Requirements
    ) -> frozenset[str] | Postponed:
        """Return the IDs of the capacity reservations that the planned node `host` can use.

        The result is empty if the node needs no reservation. If the node needs one but none is
        free, return a Deferred, which says why the pod has to wait.
        """
        if not self._free:
            return frozenset()
        exists = full = has_unreserved_offering = False
        reservable = set()
        held = self.held_by(host)
        for offering in (offered for machine in machines for offered in machine.offerings):
            if not offering.available or not offering.is_compatible(requirements):
                continue
            if not offering.reservation:
                has_unreserved_offering = True
            elif offering.reserved == 0:
                full = True
            else:
                exists = True
                if offering.reservation in held or self._free[offering.reservation] > 0:
                    reservable.add(offering.reservation)
        if exists and not reservable:
            return Postponed(RESERVED_BY_ANOTHER)
        if full and not exists and not has_unreserved_offering:
            return Postponed(RESERVATIONS_FULL)
        if held and not reservable:
            return Postponed(RESERVATION_LOST)
        return frozenset(reservable)

    def hold(self, host: str, reservations: frozenset[str]) -> None:
        """Make the planned node hold exactly these reservations, releasing any others."""
        held = self.held_by(host)
        for reservation in held - reservations:
            self._free[reservation] += 1
        for reservation in reservations - held:
            self._free[reservation] -= 1
        self._held[host] = reservations


class Template(Record, dict=True, eq=False):
    """A NodePool prepared for provisioning: its requirements, instance types and DaemonSets."""

    node_pool: NodePool
    requirements: Requirements
    machines: frozenset[ParsedInstanceType]
    daemons: tuple[DaemonOverheadGroup, ...]

    @property
    def name(self) -> str:
        return self.node_pool.name

    @property
    def well_known(self) -> frozenset[str]:
        """The well-known labels, which pods may require even if the NodePool does not set them."""
        return well_known_labels(self.node_pool.provider)

    @cached_property
    def _largest(self) -> ResourceAmounts:
        return room.largest(machine.capacity for machine in self.machines)

    @cached_property
    def machines_within(self) -> Callable[[ResourceAmounts], frozenset[ParsedInstanceType]]:
        """The function that returns the instance types whose capacity exceeds no limit."""
        return cached_for_recent(self._find_within, 2)

    def _find_within(self, limits: ResourceAmounts) -> frozenset[ParsedInstanceType]:
        able = self.machines
        for name, limit in limits.items():
            if self._largest.get(name, 0) > limit:
                able = frozenset([m for m in able if m.capacity.get(name, 0) <= limit])
        return able


def template_requirements(node_pool: NodePool) -> dict[str, KarpenterRequirement]:
    """Return the label requirements that every node of this NodePool has to meet.

    They combine the labels that the NodePool sets and the label values that it allows.
    """
    template = node_pool.spec.template
    owner = template.spec.node_class_ref
    labels = {
        **template.metadata.labels,
        **PROVIDERS.get(owner.group, Provider()).fixed_labels,
        NODE_POOL: node_pool.name,
        f"{owner.group}/{owner.kind.lower()}": owner.name,
    }
    ready = requirements_from_labels({REGISTERED: "true", INITIALIZED: "true"})
    requirements = intersect_requirements(
        requirements_from_selector(template.spec.requirements),
        requirements_from_labels(labels).values(),
    )
    return intersect_requirements(requirements, ready.values())


class Fit(Record):
    """The result of a successful check that a pod fits a node that Karpenter plans to launch."""

    requirements: Requirements
    machines: frozenset[ParsedInstanceType]
    reservations: frozenset[str]


class SharedPassState(Record):
    """The data shared by all nodes that Karpenter plans to launch in one provisioning pass."""

    topology: Topology
    reservations: Reservations
    market: InstanceTypeFilter


class PlannedNode:
    """A node that Karpenter plans to create in this pass, with the pods assigned to it."""

    def __init__(
        self,
        template: Template,
        machines: frozenset[ParsedInstanceType],
        host: str,
        shared: SharedPassState,
    ) -> None:
        """Create a planned node without pods, with the hostname `host`.

        `machines` are the instance types that would not exceed the NodePool's limits.
        """
        self.template = template
        self.machines = machines
        self.host = host
        self.pods: list[Pod] = []
        self.rejected_keys: set[str] = set()
        """The kinds of pods that did not fit this node, each given by its `equivalence_key`.

        Similar pods have the same key. The set is cleared when the node's label requirements
        change.
        """
        self.needs: ResourceAmounts = {}
        self.min_values_relaxed = False
        self.requirements: Requirements = intersect_requirements(
            template.requirements, (exact_requirement(HOSTNAME, host),)
        )
        self._taints = template.node_pool.spec.template.spec.taints
        self._shared = shared
        self._daemons = tuple(
            replace(group, ports=group.ports.copy()) for group in template.daemons
        )
        self._volumes: ClaimsByDriver = {}
        self._most_cpu = 0

    def evidently_rejects(self, request: PodToProvision) -> bool:
        """Return whether it lacks the pod's cpu or labels. `fit` is slower, as it says why."""
        is_full = self.needs.get(CPU, 0) + request.needs.get(CPU, 0) > self._most_cpu
        return is_full or not are_compatible(self.requirements, request.requirements)

    def fit(self, request: PodToProvision, *, relax_min_values: bool) -> Fit | NodePoolRefusal:
        """Return the node's state with the pod added, or the reason why the pod does not fit.

        If `relax_min_values` is set, missing the NodePool's `minValues` is not a failure.
        """
        pod = request.pod
        taints = untolerated_taints(self._taints, pod.spec.tolerations)
        if taints:
            return Untolerated(taints)
        machines = self._with_volumes(request.volumes)
        if isinstance(machines, NodePoolRefusal):
            return machines
        reason = mismatch(self.requirements, request.requirements, self.template.well_known)
        if reason is not None:
            return Incompatible(reason)
        base = intersect_requirements(self.requirements, request.requirements.values())
        result: Fit | NodePoolRefusal | None = None
        for places in request.volume_requirements:
            result = self._fit_at(
                request, machines, base, places, relax_min_values=relax_min_values
            )
            if isinstance(result, Fit):
                break
        assert result is not None
        return result

    def add(self, request: PodToProvision, fit: Fit) -> None:
        self.pods.append(request.pod)
        if not self._most_cpu or len(fit.machines) < len(self.machines):
            self._most_cpu = max(
                each.allocatable.get(CPU, 0) - group.needs.get(CPU, 0)
                for group in self._daemons
                for each in group.machines & fit.machines
            )
        self.machines = fit.machines
        self._volumes = merge_claims(self._volumes, request.volumes)
        self.needs = room.total(self.needs, request.needs)
        if fit.requirements != self.requirements:
            self.rejected_keys.clear()
        self.requirements = fit.requirements
        self._shared.topology.register_hosts((self.host,))
        self._shared.topology.record(request.pod, self._taints, fit.requirements)
        for group in self._daemons:
            group.ports.add(request.pod)
        self._shared.reservations.hold(self.host, fit.reservations)

    def finish(self) -> None:
        """Finalize the planned node after all pods have been added.

        If the node holds capacity reservations, it may be launched only from those. The resource
        requests of DaemonSet pods are added to the node's total requests.
        """
        requirements = {key: value for key, value in self.requirements.items() if key != HOSTNAME}
        held = self._shared.reservations.held_by(self.host)
        if held:
            requirements[CAPACITY_TYPE] = exact_requirement(CAPACITY_TYPE, RESERVED)
            requirements = intersect_requirements(
                requirements, (exact_requirement(RESERVATION, *held),)
            )
        self.requirements = requirements
        least: ResourceAmounts = {}
        for group in self._daemons:
            if not group.machines.isdisjoint(self.machines):
                least = room.smallest(least, group.needs) if least else group.needs
        self.needs = room.total(self.needs, least)

    def _with_volumes(self, more: ClaimsByDriver) -> frozenset[ParsedInstanceType] | TooManyVolumes:
        if not more:
            return self.machines
        volumes = merge_claims(self._volumes, more)
        able = frozenset(
            machine
            for machine in self.machines
            if all(
                len(claims) <= machine.volume_limits.get(driver, len(claims))
                for driver, claims in volumes.items()
            )
        )
        return able or _too_many(self.machines, volumes)

    def _fit_at(
        self,
        request: PodToProvision,
        machines: frozenset[ParsedInstanceType],
        base: Requirements,
        places: Requirements,
        *,
        relax_min_values: bool,
    ) -> Fit | NodePoolRefusal:
        reason = mismatch(base, places, self.template.well_known)
        if reason is not None:
            return Incompatible(reason, of_volumes=True)
        here = intersect_requirements(base, places.values())
        domains = self._shared.topology.narrow(request.pod, self._taints, request.strict, here)
        if isinstance(domains, NodePoolRefusal):
            return domains
        reason = mismatch(here, domains, self.template.well_known)
        if reason is not None:
            return reason
        here = intersect_requirements(here, domains.values())
        load = Load(self._daemons, self.needs, request)
        left = self._shared.market.choose(machines, here, load, relax_min_values=relax_min_values)
        if isinstance(left, NodePoolRefusal):
            return left
        able, choice = left
        for key, count in choice.items():
            here[key] = replace(here[key], min_values=count)
        reservations = self._shared.reservations.available_to(self.host, able, here)
        if isinstance(reservations, NodePoolRefusal):
            return reservations
        return Fit(here, able, reservations)


def _too_many(machines: Collection[ParsedInstanceType], volumes: ClaimsByDriver) -> TooManyVolumes:
    for driver in sorted(volumes):
        count = len(volumes[driver])
        limits = [machine.volume_limits.get(driver, count) for machine in machines]
        if all(count > limit for limit in limits):
            return TooManyVolumes(driver, count, max(limits))
    return TooManyVolumes()


def node_of(planned: PlannedNode, name: str) -> Node:
    """Return the Ready Node object that would result from a node that Karpenter plans.

    The cheapest of the possible instance types is used.
    """
    wanted = planned.requirements
    machine = sort_by_price(planned.machines, wanted)[0]
    offerings = [
        offered
        for offered in machine.offerings
        if offered.launchable and offered.is_compatible(wanted)
    ]
    offering = min(offerings, key=lambda offered: (offered.price, str(offered.requirements)))
    decided = intersect_requirements(
        intersect_requirements(wanted, machine.requirements.values()),
        offering.requirements.values(),
    )
    labels = {
        key: min(requirement.values)
        for key, requirement in sorted(decided.items())
        if requirement.values and not requirement.complement
    }
    labels |= _aliases(labels, planned.template.node_pool.provider)
    return Node(
        metadata=ObjectMeta(name=name, labels={**labels, HOSTNAME: name}),
        # Without a provider ID, later passes would not count the node against the limits.
        spec=NodeSpec(
            provider_id=name, taints=planned.template.node_pool.spec.template.spec.taints
        ),
        status=NodeStatus(
            capacity=_quantities(machine.capacity), allocatable=_quantities(machine.allocatable)
        ),
    )


def _aliases(labels: Mapping[str, str], provider: str) -> dict[str, str]:
    """Return extra node labels that duplicate a value in `labels` under another key.

    The kubelet and the cloud provider's disk driver add such labels, for example for the zone.
    """
    others = {label for cloud in PROVIDERS.values() for label in cloud.zone_labels}
    others -= set(PROVIDERS[provider].zone_labels)
    aliases = {
        name: labels[alias]
        for name, alias in ALIASES.items()
        if alias in labels and name not in others
    }
    if aliases.get(AZURE_DISK_ZONE) == AZURE_NO_ZONE:
        aliases[AZURE_DISK_ZONE] = ""
    return aliases


def started_node(machine: StateNode) -> Node:
    """Return the Ready node that a NodeClaim, or a node that is still starting, becomes."""
    name = machine.node.name if machine.node is not None else machine.name
    labels = {HOSTNAME: name, **machine.labels, REGISTERED: "true", INITIALIZED: "true"}
    provider_id = machine.claim.status.provider_id if machine.claim is not None else ""
    capacity = {key: value for key, value in machine.capacity.items() if key != room.NODES}
    return Node(
        metadata=ObjectMeta(name=name, labels=labels),
        spec=NodeSpec(provider_id=provider_id, taints=machine.taints),
        status=NodeStatus(
            capacity=_quantities(capacity), allocatable=_quantities(machine.allocatable)
        ),
    )


def _quantities(amounts: ResourceAmounts) -> dict[str, str | int | float]:
    return {name: room.to_quantity(name, value) for name, value in amounts.items()}
