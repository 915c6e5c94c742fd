"""What a NodePool must allow, and how high its limits must be, for the pods that wait for it."""

from collections.abc import Callable, Iterator, Sequence
from itertools import islice
from typing import Final

from kschedx.base.record import Record, replace
from kschedx.base.work import extra_work_limit, stop_if_out_of_work
from kschedx.model.api.karpenter import FlexibleRequirement, NodePool
from kschedx.model.api.pod import Pod
from kschedx.model.api.quantity import CPU, EPHEMERAL_STORAGE, MEMORY
from kschedx.model.api.selectors import IN, LESS_THAN
from kschedx.model.cluster.accounting import to_thousandths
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
from kschedx.replay.autoscalers.karpenter.own_pools import label_terms, without_adjustable
from kschedx.replay.autoscalers.karpenter.passes import passes
from kschedx.replay.autoscalers.karpenter.planned import template_requirements
from kschedx.replay.autoscalers.karpenter.provisioner import Plan, Provisioner, request_of
from kschedx.replay.autoscalers.karpenter.requirements import AT_MOST, Requirements, requirement_of
from kschedx.replay.autoscalers.karpenter.room import ResourceAmounts
from kschedx.replay.autoscalers.karpenter.unknown_labels import unknown_labels
from kschedx.replay.autoscalers.shortfalls import MoreValues, NodePoolShortfall

_MAX_OPTIONS: Final = 8
_MAX_RAISES: Final = 3
_STEPS: Final = {MEMORY: 1000 << 30, EPHEMERAL_STORAGE: 1000 << 30}
"""The steps in which people write limits, in thousandths. Other resources take whole units."""

_Values = tuple[tuple[str, str], ...]
"""Pairs of a label and a value."""


class _Growth(Record):
    """The waiting pods that get a place, and the capacity that a NodePool adds for them."""

    served: frozenset[str]
    capacity: ResourceAmounts


class NodePoolNeeds(Record):
    """The search for the smallest change of one NodePool that gets a workload its nodes."""

    node_pool: NodePool
    pods: Sequence[Pod]
    """The waiting pods of the workload. The first one gets no node now."""
    snapshot: Snapshot
    provisioner: Provisioner
    plan: Callable[[Snapshot], Plan]
    sold_out: Sequence[str]
    """The capacity types that the NodePool does not get now."""

    def find(self, left: ResourceAmounts) -> NodePoolShortfall | None:
        """Return what the NodePool lacks if so much of its limits is left; None if in vain."""
        wanted = {pod.key for pod in self.pods}
        best = None
        most = 0
        for values in islice(self._options(), _MAX_OPTIONS):
            wider = self._widen(values)
            growth = self._grow(wider.node_pool.with_limits({}))
            if len(growth.served & wanted) > most and self.pods[0].key in growth.served:
                best = (wider, growth)
                most = len(growth.served & wanted)
            if most == len(wanted):
                break
        if best is None:
            return None
        wider, growth = best
        limits = self._least_limits(wider.node_pool, growth, left)
        return (
            None if limits is None else NodePoolShortfall(self.node_pool.name, wider.more, limits)
        )

    # Requirements

    def _options(self) -> Iterator[_Values]:
        """Yield the sets of values that the NodePool could allow, the smallest first."""
        yield ()
        pod = self.pods[0]
        offered = template_requirements(self.node_pool)
        request = request_of(pod, self.snapshot, self.provisioner.settings)
        found: dict[_Values, None] = {}
        for machine in self._machines(offered, request.needs):
            for offering in machine.offerings:
                labels = {**machine.requirements, **offering.requirements}
                suits = any(are_compatible(labels, term) for term in label_terms(pod))
                reaches = any(are_compatible(labels, each) for each in request.volume_requirements)
                is_sold = labels[CAPACITY_TYPE].values.isdisjoint(self.sold_out)
                if offering.available and is_sold and suits and reaches:
                    found[_not_allowed(labels, offered)] = None
        options = sorted(filter(self._may_add, filter(None, found)), key=_disruption)
        zones = tuple(sorted(each[0] for each in options if [key for key, _ in each] == [ZONE]))
        # A spread over zones may need them all.
        yield from dict.fromkeys(filter(None, (*options[: len(zones)], zones, *options)))

    def _machines(self, offered: Requirements, needs: ResourceAmounts) -> list[ParsedInstanceType]:
        """Return the types of the NodePool's families that are large enough, the cheapest first.

        Other families count only if none of its own has the labels that the pod requires.
        """
        market = self.provisioner.market
        sold = market.sold_to(self.node_pool.name)
        anywhere = {key: each for key, each in offered.items() if key not in (ZONE, CAPACITY_TYPE)}
        allowed = market.compatible_types(anywhere)[0].intersection(sold)
        fixed = without_adjustable(offered)
        terms = [without_adjustable(term) for term in label_terms(self.pods[0])]
        suitable = [(each, term) for term in terms for each in market.compatible_types(term)[0]]
        if allowed and allowed.isdisjoint(each for each, _ in suitable):
            allowed = frozenset(each for each, term in suitable if not unknown_labels(term, [each]))
            fixed = {key: each for key, each in fixed.items() if key not in FAMILY_LABELS}
        families = {_family(machine) for machine in allowed}
        similar = market.compatible_types(fixed)[0].intersection(sold)
        large = [each for each in similar if room.fits(needs, each.allocatable)]
        return sorted(
            (machine for machine in large if _family(machine) in families),
            key=lambda each: (each.price({}), each.capacity.get(CPU, 0), each.name),
        )

    def _may_add(self, values: _Values) -> bool:
        """Return whether these values can be added. What a NodePool excludes by name stays so."""
        asked = [term[CAPACITY_TYPE] for term in label_terms(self.pods[0]) if CAPACITY_TYPE in term]
        kind = dict(values).get(CAPACITY_TYPE, ON_DEMAND)
        offered = template_requirements(self._widen(values).node_pool)
        return (kind == ON_DEMAND or any(not each.allows(ON_DEMAND) for each in asked)) and all(
            offered[key].allows(value) for key, value in values
        )

    def _widen(self, values: _Values) -> "_Widened":
        requirements = list(self.node_pool.requirements)
        more = []
        for place, before in enumerate(requirements):
            known = requirement_of(before)
            added = tuple(new for key, new in values if key == known.key and not known.allows(new))
            if added and (after := _with_values(before, added)) is not None:
                requirements[place] = replace(before, values=after)
                more.append(MoreValues(place, before.key, added, after))
        return _Widened(self.node_pool.with_requirements(*requirements), tuple(more))

    # Limits

    def _least_limits(
        self, node_pool: NodePool, goal: _Growth, left: ResourceAmounts
    ) -> tuple[tuple[str, str], ...] | None:
        """Return the limits to raise so that the same pods get a node as without any; else None."""
        now = to_thousandths(node_pool.spec.limits)
        used = room.subtract(now, left)

        def growth_with(limits: ResourceAmounts) -> ResourceAmounts | None:
            written = {name: room.to_quantity(name, value) for name, value in limits.items()}
            growth = self._grow(node_pool.with_limits(written))
            return growth.capacity if growth.served >= goal.served else None

        def enough_for(capacity: ResourceAmounts, times: int = 1) -> dict[str, int]:
            needed = {name: used[name] + times * capacity.get(name, 0) for name in now}
            return {n: now[n] if v <= now[n] else v + -v % _step(n) for n, v in needed.items()}

        if not now:
            return ()
        for times in range(1, _MAX_RAISES + 1):
            limits = enough_for(goal.capacity, times)
            if (capacity := growth_with(limits)) is not None:
                break
        else:
            return None
        is_late = extra_work_limit()
        for name in sorted(now):
            while limits[name] > now[name] and not is_late():
                less = max(min(enough_for(capacity)[name], limits[name] - _step(name)), now[name])
                if (smaller := growth_with({**limits, name: less})) is None:
                    break
                limits[name], capacity = less, smaller
        raised = sorted(name for name in now if limits[name] > now[name])
        if not all(now[name] for name in raised):
            return None  # somebody has switched the NodePool off
        return tuple((name, room.to_quantity(name, limits[name])) for name in raised)

    def _grow(self, node_pool: NodePool) -> _Growth:
        """Return what Karpenter does with the changed NodePool, in as many passes as it takes."""
        snapshot = self.snapshot.with_objects((node_pool,))
        served: set[str] = set()
        capacity: ResourceAmounts = {}
        for planned in passes(self.plan, snapshot, self.plan(snapshot)):
            stop_if_out_of_work()
            served.update(pod.key for pods in planned.existing.values() for pod in pods)
            for node in planned.new:
                served.update(pod.key for pod in node.pods)
                if node.template.name == node_pool.name:
                    cheapest = sort_by_price(node.machines, node.requirements)[0]
                    capacity = room.total(capacity, cheapest.capacity, {room.NODES: 1000})
        return _Growth(frozenset(served), capacity)


class _Widened(Record):
    node_pool: NodePool
    more: tuple[MoreValues, ...]


def _step(resource: str) -> int:
    return _STEPS.get(resource, 1000)


def _family(machine: ParsedInstanceType) -> str:
    """Return "m6i" for m6i.xlarge. Names of other clouds give no family."""
    return machine.name.rpartition(".")[0]


def _not_allowed(labels: Requirements, offered: Requirements) -> _Values:
    return tuple(
        (key, min(labels[key].values))
        for key in (*ADJUSTABLE_LABELS, *FAMILY_LABELS)
        if key in offered and key in labels and labels[key].values
        if not offered[key].intersects(labels[key])
    )


def _disruption(values: _Values) -> tuple[int, bool, bool]:
    keys = {key for key, _ in values}
    is_larger = not keys.isdisjoint(SIZE_LABELS)
    return len(keys.difference(SIZE_LABELS)) + is_larger, is_larger, CAPACITY_TYPE in keys


def _with_values(requirement: FlexibleRequirement, added: Sequence[str]) -> tuple[str, ...] | None:
    """Return the `values` with which a requirement allows more; None if its operator cannot."""
    if requirement.operator == IN:
        return (*requirement.values, *added)
    if requirement.operator in (LESS_THAN, AT_MOST) and added[0].isdigit():
        return (str(int(added[0]) + (requirement.operator == LESS_THAN)),)
    return None
