"""A node that Karpenter plans to create, its reservations, and the Node that it becomes.

In a *provisioning pass*, Karpenter packs the pending pods onto such planned nodes. A planned node
has no fixed instance type or zone yet. It has a set of possible `instance_types`, and
`Requirements`: the values that each of its labels may still get. Each pod that is added can narrow
both. The cheapest type that remains is launched.

Upstream: sigs.k8s.io/karpenter pkg/controllers/provisioning/scheduling/{nodeclaim,
nodeclaimtemplate,reservationmanager}.go, pkg/cloudprovider (v1.15.0).
Differences: spot instances are chosen by price alone. AWS also considers how much spare capacity
each type has.
"""

from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from functools import cached_property

from kschedx.base.caching import cached_for_recent
from kschedx.base.record import Record, replace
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
from kschedx.replay.autoscalers.karpenter.compatibility import are_compatible, find_mismatch
from kschedx.replay.autoscalers.karpenter.machines import (
    DaemonOverheadGroup,
    InstanceTypeFilter,
    NodeLoad,
    ParsedInstanceType,
    ParsedOffering,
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
    """Tracks the cloud's capacity reservations, so that planned nodes do not overbook them."""

    def __init__(self, machines: Iterable[ParsedInstanceType]) -> None:
        self._free: dict[str, int] = {}
        """The number of instances that are left in each reservation, by its ID."""
        self._held: dict[str, frozenset[str]] = {}
        """The IDs of the reservations that each planned node holds, by its hostname."""
        for offering in _offerings_of(machines):
            if offering.reservation:
                free = self._free.get(offering.reservation, offering.reservation_capacity)
                self._free[offering.reservation] = min(free, offering.reservation_capacity)

    def held_by(self, host: str) -> frozenset[str]:
        return self._held.get(host, frozenset())

    def available_to(
        self, host: str, machines: Iterable[ParsedInstanceType], requirements: Requirements
    ) -> frozenset[str] | Postponed:
        """Return the IDs of the capacity reservations that the planned node `host` can use.

        The result is empty if the node needs no reservation. If the node needs one but none is
        free, return a `Postponed`, which says why the pod has to wait.
        """
        if not self._free:  # there are no reservations at all
            return frozenset()
        has_unreserved_offering = False
        has_full_reservation = False
        has_open_reservation = False  # it had instances left when the pass began
        reservable = set()
        held = self.held_by(host)
        for offering in _offerings_of(machines):
            if not offering.available or not offering.is_compatible(requirements):
                continue
            if not offering.reservation:
                has_unreserved_offering = True
            elif offering.reservation_capacity == 0:
                has_full_reservation = True
            else:
                has_open_reservation = True
                if offering.reservation in held or self._free[offering.reservation] > 0:
                    reservable.add(offering.reservation)
        if has_open_reservation and not reservable:
            return Postponed(RESERVED_BY_ANOTHER)
        if has_full_reservation and not has_open_reservation and not has_unreserved_offering:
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


def _offerings_of(machines: Iterable[ParsedInstanceType]) -> Iterator[ParsedOffering]:
    return (offering for machine in machines for offering in machine.offerings)


class Template(Record, dict=True, eq=False):
    """A NodePool prepared for provisioning: its requirements, instance types and DaemonSets."""

    node_pool: NodePool
    requirements: Requirements
    instance_types: frozenset[ParsedInstanceType]
    daemons: tuple[DaemonOverheadGroup, ...]

    @property
    def name(self) -> str:
        return self.node_pool.name

    @property
    def well_known(self) -> frozenset[str]:
        """The well-known labels, which pods may require even if the NodePool does not set them."""
        return well_known_labels(self.node_pool.provider)

    @cached_property
    def _largest_capacity(self) -> ResourceAmounts:
        return room.largest(machine.capacity for machine in self.instance_types)

    @cached_property
    def machines_within(self) -> Callable[[ResourceAmounts], frozenset[ParsedInstanceType]]:
        """A cached function from resource limits to the instance types that stay within them."""
        return cached_for_recent(self._find_within, 2)

    def _find_within(self, limits: ResourceAmounts) -> frozenset[ParsedInstanceType]:
        within_limits = self.instance_types
        for name, limit in limits.items():
            if self._largest_capacity.get(name, 0) > limit:
                within_limits = frozenset(
                    [m for m in within_limits if m.capacity.get(name, 0) <= limit]
                )
        return within_limits


def template_requirements(node_pool: NodePool) -> dict[str, KarpenterRequirement]:
    """Return the label requirements that every node of this NodePool has to meet.

    They combine the labels that the NodePool sets and the label values that it allows.
    """
    template = node_pool.spec.template
    node_class = template.spec.node_class_ref
    labels = {
        **template.metadata.labels,
        **PROVIDERS.get(node_class.group, Provider()).fixed_labels,
        NODE_POOL: node_pool.name,
        f"{node_class.group}/{node_class.kind.lower()}": node_class.name,
    }
    # A node gets these labels while it starts, and DaemonSets may select them.
    once_started = requirements_from_labels({REGISTERED: "true", INITIALIZED: "true"})
    requirements = intersect_requirements(
        requirements_from_selector(template.spec.requirements),
        requirements_from_labels(labels).values(),
    )
    return intersect_requirements(requirements, once_started.values())


class Fit(Record):
    """What a planned node would be like after a pod that fits is added.

    It has the node's narrowed requirements, its remaining instance types, and the IDs of the
    capacity reservations that it would hold.
    """

    requirements: Requirements
    instance_types: frozenset[ParsedInstanceType]
    reservations: frozenset[str]


class SharedPassState(Record):
    """The data shared by all nodes that Karpenter plans to launch in one provisioning pass."""

    topology: Topology
    reservations: Reservations
    type_filter: InstanceTypeFilter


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
        self.instance_types = machines
        self.host = host
        self.pods: list[Pod] = []
        self.rejected_keys: set[str] = set()
        """The kinds of pods that did not fit this node, each given by its `equivalence_key`.

        Similar pods have the same key. The set is cleared when the node's label requirements
        change.
        """
        self.requests: ResourceAmounts = {}
        """The total requests of `pods`. `finish` adds those of the DaemonSets."""
        self.min_values_relaxed = False
        """Whether the node has fewer possible values of a label than `minValues` demands."""
        self.requirements: Requirements = intersect_requirements(
            template.requirements, (exact_requirement(HOSTNAME, host),)
        )
        self._taints = template.node_pool.spec.template.spec.taints
        self._shared = shared
        # The host ports are copied, because this node's pods are added to them.
        self._daemons = tuple(
            replace(group, ports=group.ports.copy()) for group in template.daemons
        )
        self._volumes: ClaimsByDriver = {}
        self._max_cpu_for_pods = 0
        """The millicores that the largest remaining instance type leaves beside DaemonSets."""

    def evidently_rejects(self, request: PodToProvision) -> bool:
        """Return whether the node lacks the cpu or labels for the pod: a shortcut before `fit`."""
        is_full = self.requests.get(CPU, 0) + request.requests.get(CPU, 0) > self._max_cpu_for_pods
        return is_full or not are_compatible(self.requirements, request.requirements)

    def fit(self, request: PodToProvision, *, relax_min_values: bool) -> Fit | NodePoolRefusal:
        """Return the node's state with the pod added, or the reason why the pod does not fit.

        The node is not changed; `add` does that. If `relax_min_values` is set, missing the
        NodePool's `minValues` is not a failure.
        """
        pod = request.pod
        taints = untolerated_taints(self._taints, pod.spec.tolerations)
        if taints:
            return Untolerated(taints)
        machines = self._types_that_can_attach(request.volumes)
        if isinstance(machines, NodePoolRefusal):
            return machines
        reason = find_mismatch(self.requirements, request.requirements, self.template.well_known)
        if reason is not None:
            return Incompatible(reason)
        with_pod = intersect_requirements(self.requirements, request.requirements.values())
        # The pod's volumes may allow several places, such as zones. The first that works is taken.
        result: Fit | NodePoolRefusal | None = None
        for volume_option in request.volume_requirements:
            result = self._fit_with_volume_option(
                request, machines, with_pod, volume_option, relax_min_values=relax_min_values
            )
            if isinstance(result, Fit):
                break
        assert result is not None  # `volume_requirements` is never empty
        return result

    def add(self, request: PodToProvision, fit: Fit) -> None:
        """Assign the pod to this node. `fit` is what the method `fit` has returned for the pod."""
        self.pods.append(request.pod)
        # It is 0 before the first pod, and later changes only if instance types drop out.
        if not self._max_cpu_for_pods or len(fit.instance_types) < len(self.instance_types):
            self._max_cpu_for_pods = max(
                machine.allocatable.get(CPU, 0) - group.requests.get(CPU, 0)
                for group in self._daemons
                for machine in group.instance_types & fit.instance_types
            )
        self.instance_types = fit.instance_types
        self._volumes = merge_claims(self._volumes, request.volumes)
        self.requests = room.total(self.requests, request.requests)
        if fit.requirements != self.requirements:
            self.rejected_keys.clear()
        self.requirements = fit.requirements
        self._shared.topology.register_hosts((self.host,))
        self._shared.topology.count_placed_pod(request.pod, self._taints, fit.requirements)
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
        # The remaining instance types may run different DaemonSets. The lowest overhead counts.
        least_overhead: ResourceAmounts = {}
        for group in self._daemons:
            if group.instance_types.isdisjoint(self.instance_types):
                continue
            if least_overhead:
                least_overhead = room.smallest(least_overhead, group.requests)
            else:
                least_overhead = group.requests
        self.requests = room.total(self.requests, least_overhead)

    def _types_that_can_attach(
        self, new_volumes: ClaimsByDriver
    ) -> frozenset[ParsedInstanceType] | TooManyVolumes:
        """Return the instance types that can attach these volumes too, or a refusal if none can."""
        if not new_volumes:
            return self.instance_types
        volumes = merge_claims(self._volumes, new_volumes)
        remaining = frozenset(
            machine for machine in self.instance_types if _can_attach(machine, volumes)
        )
        return remaining or _volume_refusal(self.instance_types, volumes)

    def _fit_with_volume_option(
        self,
        request: PodToProvision,
        machines: frozenset[ParsedInstanceType],
        with_pod: Requirements,
        volume_option: Requirements,
        *,
        relax_min_values: bool,
    ) -> Fit | NodePoolRefusal:
        """Do the rest of `fit` for one of the places that the pod's volumes allow.

        `with_pod` are the node's requirements, already narrowed by those of the pod.
        """
        reason = find_mismatch(with_pod, volume_option, self.template.well_known)
        if reason is not None:
            return Incompatible(reason, is_about_volumes=True)
        requirements = intersect_requirements(with_pod, volume_option.values())

        # Topology spread and pod affinity may narrow the requirements further, as to one zone.
        narrowed = self._shared.topology.narrow_requirements(
            request.pod, self._taints, request.strict_requirements, requirements
        )
        if isinstance(narrowed, NodePoolRefusal):
            return narrowed
        reason = find_mismatch(requirements, narrowed, self.template.well_known)
        if reason is not None:
            return reason
        requirements = intersect_requirements(requirements, narrowed.values())

        load = NodeLoad(self._daemons, self.requests, request)
        choice = self._shared.type_filter.choose_instance_types(
            machines, requirements, load, relax_min_values=relax_min_values
        )
        if isinstance(choice, NodePoolRefusal):
            return choice
        remaining_types, unmet_min_values = choice
        # A `minValues` that may be relaxed is lowered to the number of values on offer.
        for key, count in unmet_min_values.items():
            requirements[key] = replace(requirements[key], min_values=count)

        reservations = self._shared.reservations.available_to(
            self.host, remaining_types, requirements
        )
        if isinstance(reservations, NodePoolRefusal):
            return reservations
        return Fit(requirements, remaining_types, reservations)


def _can_attach(machine: ParsedInstanceType, volumes: ClaimsByDriver) -> bool:
    """Return whether the volumes are within the type's limits. A driver may have no limit."""
    return all(
        len(claims) <= machine.volume_limits.get(driver, len(claims))
        for driver, claims in volumes.items()
    )


def _volume_refusal(
    machines: Collection[ParsedInstanceType], volumes: ClaimsByDriver
) -> TooManyVolumes:
    """Return the refusal, naming a CSI driver if its limit is exceeded on every instance type."""
    for driver in sorted(volumes):
        count = len(volumes[driver])
        limits = [machine.volume_limits.get(driver, count) for machine in machines]
        if all(count > limit for limit in limits):
            return TooManyVolumes(driver, count, max(limits))
    return TooManyVolumes()


def launched_node(planned: PlannedNode, name: str) -> Node:
    """Return the Ready Node object that would result from a node that Karpenter plans.

    The cheapest of the possible instance types is used.
    """
    requirements = planned.requirements
    machine = sort_by_price(planned.instance_types, requirements)[0]
    offerings = [
        offered
        for offered in machine.offerings
        if offered.launchable and offered.is_compatible(requirements)
    ]
    offering = min(offerings, key=lambda offered: (offered.price, str(offered.requirements)))
    final_requirements = intersect_requirements(
        intersect_requirements(requirements, machine.requirements.values()),
        offering.requirements.values(),
    )
    # A label that may still have several values gets the first in alphabetical order. A label with
    # only forbidden values (`excludes_values`) is left out.
    labels = {
        key: min(requirement.values)
        for key, requirement in sorted(final_requirements.items())
        if requirement.values and not requirement.excludes_values
    }
    labels |= _alias_labels(labels, planned.template.node_pool.provider)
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


def _alias_labels(labels: Mapping[str, str], provider: str) -> dict[str, str]:
    """Return extra node labels that duplicate a value in `labels` under another key.

    The kubelet and the cloud provider's disk driver add such labels, for example for the zone.
    """
    other_clouds_labels = {label for cloud in PROVIDERS.values() for label in cloud.zone_labels}
    other_clouds_labels -= set(PROVIDERS[provider].zone_labels)
    aliases = {
        alias: labels[key]
        for alias, key in ALIASES.items()
        if key in labels and alias not in other_clouds_labels
    }
    # Outside availability zones, an Azure node has the zone "0", but its disk driver writes "".
    if aliases.get(AZURE_DISK_ZONE) == AZURE_NO_ZONE:
        aliases[AZURE_DISK_ZONE] = ""
    return aliases


def started_node(state: StateNode) -> Node:
    """Return the Ready node that a NodeClaim, or a node that is still starting, becomes."""
    name = state.node.name if state.node is not None else state.name
    labels = {HOSTNAME: name, **state.labels, REGISTERED: "true", INITIALIZED: "true"}
    provider_id = state.claim.status.provider_id if state.claim is not None else ""
    capacity = {key: value for key, value in state.capacity.items() if key != room.NODES}
    return Node(
        metadata=ObjectMeta(name=name, labels=labels),
        spec=NodeSpec(provider_id=provider_id, taints=state.taints),
        status=NodeStatus(
            capacity=_quantities(capacity), allocatable=_quantities(state.allocatable)
        ),
    )


def _quantities(amounts: ResourceAmounts) -> dict[str, str | int | float]:
    """Convert amounts in thousandths to the quantities of a Node's status."""
    return {name: room.to_quantity(name, value) for name, value in amounts.items()}
