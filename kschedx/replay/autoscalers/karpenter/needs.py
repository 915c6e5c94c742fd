"""Searches for the smallest change to a NodePool with which Karpenter adds nodes for a workload.

The result becomes a suggested fix, such as "allow zone us-east-1c, and raise the cpu limit to 64".
The search has two steps. First it tries label values that the NodePool could allow in addition,
with the limits removed. Then it looks for the lowest limits that serve the same pods. Each attempt
is checked by replaying Karpenter with the changed NodePool.

A `machine` is an instance type. Resource amounts are in thousandths, so 1000 is one cpu.
"""

from collections.abc import Callable, Iterator, Sequence
from itertools import islice
from typing import Final

from kschedx.base.record import Record, replace
from kschedx.base.work import extra_work_limit, stop_if_out_of_work
from kschedx.model.api.karpenter import FlexibleRequirement, NodePool
from kschedx.model.api.pod import Pod
from kschedx.model.api.quantity import CPU, EPHEMERAL_STORAGE, MEMORY
from kschedx.model.api.selectors import IN, LESS_THAN
from kschedx.model.cluster.scheduling.accounting import to_thousandths
from kschedx.model.ecosystem.karpenter import (
    ADJUSTABLE_LABELS,
    CAPACITY_TYPE,
    FAMILY_LABELS,
    ON_DEMAND,
    SIZE_LABELS,
    ZONE,
)
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.autoscalers.karpenter import room
from kschedx.replay.autoscalers.karpenter.compatibility import are_compatible
from kschedx.replay.autoscalers.karpenter.machines import ParsedInstanceType, sort_by_price
from kschedx.replay.autoscalers.karpenter.own_pools import (
    node_label_alternatives,
    without_adjustable_labels,
)
from kschedx.replay.autoscalers.karpenter.passes import successive_passes
from kschedx.replay.autoscalers.karpenter.planned import template_requirements
from kschedx.replay.autoscalers.karpenter.provisioner import Plan, Provisioner, pod_to_provision
from kschedx.replay.autoscalers.karpenter.requirements import AT_MOST, Requirements, requirement_of
from kschedx.replay.autoscalers.karpenter.room import ResourceAmounts
from kschedx.replay.autoscalers.karpenter.unknown_labels import unknown_labels
from kschedx.replay.autoscalers.shortfalls import NodePoolShortfall, WidenedRequirement

_MAX_OPTIONS: Final = 8
"""The most sets of additional label values that are tried."""
_MAX_CAPACITY_MULTIPLE: Final = 3
"""Limits are raised by at most this multiple of the capacity that the pods need."""
_ROUNDING_STEPS: Final = frozendict() | {MEMORY: 1000 << 30, EPHEMERAL_STORAGE: 1000 << 30}
"""The units to which limits are rounded up: 1Gi. Other resources are rounded to whole units."""

_LabelValues = tuple[tuple[str, str], ...]
"""Label values that a NodePool could allow in addition, as (label key, value) pairs."""


class _Growth(Record):
    """The result of replaying Karpenter with a changed NodePool."""

    served: frozenset[str]
    """The keys of the pending pods that get a place on any node."""
    capacity: ResourceAmounts
    """The total capacity of the nodes that the changed NodePool adds."""


class NodePoolChangeSearch(Record):
    """The search for the smallest change of one NodePool that gets a workload its nodes."""

    node_pool: NodePool
    pods: Sequence[Pod]
    """The workload's pending pods that get no node now. A change must help the first one."""
    snapshot: Snapshot
    provisioner: Provisioner
    plan: Callable[[Snapshot], Plan]
    """Replays one round of Karpenter's provisioning on a snapshot."""
    sold_out: Sequence[str]
    """The capacity types, such as "spot", that the cloud refuses to launch for the NodePool."""

    def find(self, unused_limits: ResourceAmounts) -> NodePoolShortfall | None:
        """Return the label values and limits that the NodePool lacks; None if no change helps.

        `unused_limits` is the part of each limit that the NodePool's existing nodes leave.
        """
        pod_keys = {pod.key for pod in self.pods}
        best = None
        most_served = 0
        for values in islice(self._values_to_try(), _MAX_OPTIONS):
            widened = self._widen(values)
            growth = self._replay_with(widened.node_pool.with_limits({}))
            served_count = len(growth.served & pod_keys)
            if served_count > most_served and self.pods[0].key in growth.served:
                best = (widened, growth)
                most_served = served_count
            if most_served == len(pod_keys):
                break
        if best is None:
            return None
        widened, growth = best
        limits = self._least_limits(widened.node_pool, growth, unused_limits)
        if limits is None:
            return None
        return NodePoolShortfall(self.node_pool.name, widened.changes, limits)

    # Requirements

    def _values_to_try(self) -> Iterator[_LabelValues]:
        """Yield sets of label values that the NodePool could also allow, smallest change first."""
        yield ()  # higher limits alone may be enough
        missing = filter(None, self._missing_values_by_offering())
        options = sorted(filter(self._may_add, missing), key=_size_of_change)
        # A spread over zones may need all missing zones at once. That option is tried early, after
        # as many other options as there are such zones.
        single_values = (values[0] for values in options if len(values) == 1)
        all_zones = tuple(sorted((key, value) for key, value in single_values if key == ZONE))
        ordered = (*options[: len(all_zones)], all_zones, *options)
        yield from dict.fromkeys(filter(None, ordered))

    def _missing_values_by_offering(self) -> list[_LabelValues]:
        """Return what the NodePool must allow to use each offering that suits the first pod.

        An offering is an instance type in one zone with one capacity type. Duplicates are left out.
        """
        pod = self.pods[0]
        pool_requirements = template_requirements(self.node_pool)
        request = pod_to_provision(pod, self.snapshot, self.provisioner.settings)
        missing: dict[_LabelValues, None] = {}
        for machine in self._candidate_types(pool_requirements, request.requests):
            for offering in machine.offerings:
                labels = {**machine.requirements, **offering.requirements}
                suits_pod = any(
                    are_compatible(labels, term) for term in node_label_alternatives(pod)
                )
                suits_volumes = any(
                    are_compatible(labels, option) for option in request.volume_requirements
                )
                is_in_stock = labels[CAPACITY_TYPE].values.isdisjoint(self.sold_out)
                if offering.available and is_in_stock and suits_pod and suits_volumes:
                    missing[_values_not_allowed(labels, pool_requirements)] = None
        return list(missing)

    def _candidate_types(
        self, pool_requirements: Requirements, pod_requests: ResourceAmounts
    ) -> list[ParsedInstanceType]:
        """Return the instance types that a widened NodePool could use, the cheapest first.

        They are the large enough sizes of the families, such as m6i, that the NodePool allows now.
        Other families count only if no allowed type has the labels that the pod requires.
        """
        type_filter = self.provisioner.type_filter
        on_offer = type_filter.offered_to(self.node_pool.name)

        def types_matching(requirements: Requirements) -> frozenset[ParsedInstanceType]:
            with_matching_labels, _ = type_filter.compatible_types(requirements)
            return with_matching_labels

        type_requirements = {
            key: requirement
            for key, requirement in pool_requirements.items()
            if key not in (ZONE, CAPACITY_TYPE)
        }
        allowed = types_matching(type_requirements).intersection(on_offer)
        # The fix may change the zone, the capacity type and the size, but must keep the rest.
        to_keep = without_adjustable_labels(pool_requirements)
        pod_terms = [
            without_adjustable_labels(term) for term in node_label_alternatives(self.pods[0])
        ]
        suitable = [(machine, term) for term in pod_terms for machine in types_matching(term)]
        if allowed and allowed.isdisjoint(machine for machine, _ in suitable):
            # The pod needs another family. Take those that are known to have the pod's labels.
            allowed = frozenset(
                machine for machine, term in suitable if not unknown_labels(term, [machine])
            )
            to_keep = {key: to_keep[key] for key in to_keep if key not in FAMILY_LABELS}

        families = {_family(machine) for machine in allowed}
        candidates = [
            machine
            for machine in types_matching(to_keep).intersection(on_offer)
            if room.fits(pod_requests, machine.allocatable) and _family(machine) in families
        ]
        return sorted(
            candidates,
            key=lambda machine: (machine.price({}), machine.capacity.get(CPU, 0), machine.name),
        )

    def _may_add(self, values: _LabelValues) -> bool:
        """Return whether a fix may propose to allow these values."""
        # Spot or reserved capacity is proposed only for a pod that rules out on-demand.
        pod_terms = node_label_alternatives(self.pods[0])
        pod_capacity_types = [term[CAPACITY_TYPE] for term in pod_terms if CAPACITY_TYPE in term]
        excludes_on_demand = any(not wanted.allows(ON_DEMAND) for wanted in pod_capacity_types)
        added_capacity_type = dict(values).get(CAPACITY_TYPE, ON_DEMAND)
        if added_capacity_type != ON_DEMAND and not excludes_on_demand:
            return False
        # `_widen` does not touch some requirements, such as NotIn, so a value may stay excluded.
        widened_requirements = template_requirements(self._widen(values).node_pool)
        return all(widened_requirements[key].allows(value) for key, value in values)

    def _widen(self, values: _LabelValues) -> _Widened:
        """Return the NodePool with its requirements changed to allow `values`, where possible."""
        requirements = list(self.node_pool.requirements)
        changes = []
        for index, requirement in enumerate(requirements):
            parsed = requirement_of(requirement)
            added = tuple(
                value for key, value in values if key == parsed.key and not parsed.allows(value)
            )
            if added and (new_values := _values_that_also_allow(requirement, added)) is not None:
                requirements[index] = replace(requirement, values=new_values)
                changes.append(WidenedRequirement(index, requirement.key, added, new_values))
        return _Widened(self.node_pool.with_requirements(*requirements), tuple(changes))

    # Limits

    def _least_limits(
        self, node_pool: NodePool, goal: _Growth, unused_limits: ResourceAmounts
    ) -> tuple[tuple[str, str], ...] | None:
        """Return the limits to raise, as (resource, new quantity), to serve the pods of `goal`.

        `goal` is the result without any limits. Return None if no acceptable limits achieve it.
        """
        current = to_thousandths(node_pool.spec.limits)
        if not current:  # the NodePool has no limits, so none has to be raised
            return ()
        used = room.subtract(current, unused_limits)

        # The needed capacity may not be enough: Karpenter counts each node that it plans as the
        # largest instance type that the node could become. So multiples are tried too.
        for multiple in range(1, _MAX_CAPACITY_MULTIPLE + 1):
            limits = _limits_with_room_for(goal.capacity, current, used, multiple)
            if (capacity := self._capacity_added_with(limits, node_pool, goal)) is not None:
                break
        else:
            return None

        # Lower each limit again for as long as the same pods are served.
        is_out_of_work = extra_work_limit()
        for name in sorted(current):
            while limits[name] > current[name] and not is_out_of_work():
                just_enough = _limits_with_room_for(capacity, current, used)[name]
                lower = max(min(just_enough, limits[name] - _rounding_step(name)), current[name])
                new_capacity = self._capacity_added_with({**limits, name: lower}, node_pool, goal)
                if new_capacity is None:
                    break
                limits[name] = lower
                capacity = new_capacity

        raised = sorted(name for name in current if limits[name] > current[name])
        if any(current[name] == 0 for name in raised):
            return None  # a limit of 0 means that somebody has switched the NodePool off
        return tuple((name, room.to_quantity(name, limits[name])) for name in raised)

    def _capacity_added_with(
        self, limits: ResourceAmounts, node_pool: NodePool, goal: _Growth
    ) -> ResourceAmounts | None:
        """Return the capacity added under these limits; None if a pod of `goal` gets no place."""
        quantities = {name: room.to_quantity(name, value) for name, value in limits.items()}
        growth = self._replay_with(node_pool.with_limits(quantities))
        return growth.capacity if growth.served >= goal.served else None

    def _replay_with(self, node_pool: NodePool) -> _Growth:
        """Replay Karpenter with the changed NodePool, in as many rounds as the limits need."""
        snapshot = self.snapshot.with_objects((node_pool,))
        served: set[str] = set()
        capacity: ResourceAmounts = {}
        for plan in successive_passes(self.plan, snapshot, self.plan(snapshot)):
            stop_if_out_of_work()
            served.update(pod.key for pods in plan.pods_by_existing_node.values() for pod in pods)
            for node in plan.new_nodes:
                served.update(pod.key for pod in node.pods)
                if node.template.name == node_pool.name:
                    cheapest = sort_by_price(node.instance_types, node.requirements)[0]
                    # A limit can also count nodes, and one node is 1000 thousandths.
                    capacity = room.total(capacity, cheapest.capacity, {room.NODES: 1000})
        return _Growth(frozenset(served), capacity)


class _Widened(Record):
    """A NodePool that allows more label values, and the changes to its requirements."""

    node_pool: NodePool
    changes: tuple[WidenedRequirement, ...]


def _limits_with_room_for(
    capacity: ResourceAmounts, current: ResourceAmounts, used: ResourceAmounts, multiple: int = 1
) -> dict[str, int]:
    """Return the `current` limits, raised where needed to hold `used + multiple * capacity`."""
    limits = {}
    for name, limit in current.items():
        needed = used[name] + multiple * capacity.get(name, 0)
        rounded_up = needed + -needed % _rounding_step(name)
        limits[name] = limit if needed <= limit else rounded_up
    return limits


def _rounding_step(resource: str) -> int:
    return _ROUNDING_STEPS.get(resource, 1000)


def _family(machine: ParsedInstanceType) -> str:
    """Return the family, such as "m6i" for m6i.xlarge; "" if the type's name has no dot."""
    return machine.name.rpartition(".")[0]


def _values_not_allowed(labels: Requirements, pool_requirements: Requirements) -> _LabelValues:
    """Return the zone, capacity type, size and family in `labels` that the NodePool excludes."""
    excluded = []
    for key in (*ADJUSTABLE_LABELS, *FAMILY_LABELS):
        if key not in pool_requirements or key not in labels or not labels[key].values:
            continue
        if not pool_requirements[key].intersects(labels[key]):
            excluded.append((key, min(labels[key].values)))
    return tuple(excluded)


def _size_of_change(values: _LabelValues) -> tuple[int, bool, bool]:
    """Return a sort key: fewer labels first, then no new size, then no new capacity type."""
    keys = {key for key, _ in values}
    adds_size = not keys.isdisjoint(SIZE_LABELS)
    # All labels that describe the size, such as cpu and memory, count as one.
    label_count = len(keys.difference(SIZE_LABELS)) + adds_size
    return label_count, adds_size, CAPACITY_TYPE in keys


def _values_that_also_allow(
    requirement: FlexibleRequirement, added: Sequence[str]
) -> tuple[str, ...] | None:
    """Return new `values` for the requirement, so that it also allows `added`.

    Only a list (In) or an upper bound (Lt, Lte) is widened. Return None for other operators.
    """
    if requirement.operator == IN:
        return (*requirement.values, *added)
    if requirement.operator in (LESS_THAN, AT_MOST) and added[0].isdigit():
        bound = int(added[0])
        if requirement.operator == LESS_THAN:
            bound += 1
        return (str(bound),)
    return None
