"""The one reason, with its numbers, why a NodePool creates no node for a pod.

Karpenter's own messages are misleading if several checks fail at once. For example, one message
lists three causes even if none of them applies.
"""

from collections.abc import Collection, Iterable
from typing import Final

from kschedx.model.api.karpenter import Amounts
from kschedx.model.api.quantity import to_milli
from kschedx.model.api.selectors import EXISTS, NodeSelectorRequirement, show_requirement
from kschedx.model.ecosystem.karpenter import CAPACITY_TYPE, ZONE
from kschedx.replay.autoscalers.karpenter import room
from kschedx.replay.autoscalers.karpenter import upstream_messages as messages
from kschedx.replay.autoscalers.karpenter.compatibility import are_compatible, clash
from kschedx.replay.autoscalers.karpenter.machines import ParsedInstanceType
from kschedx.replay.autoscalers.karpenter.planned import Template
from kschedx.replay.autoscalers.karpenter.refusals import (
    Clashes,
    Incompatible,
    LimitReached,
    NodePoolRefusal,
    NoDomain,
    NoInstanceType,
    Postponed,
    TooManyVolumes,
    UnknownLabel,
    Untolerated,
)
from kschedx.replay.autoscalers.karpenter.request import PodToProvision
from kschedx.replay.autoscalers.karpenter.requirements import KarpenterRequirement, Requirements
from kschedx.replay.autoscalers.karpenter.room import ResourceAmounts
from kschedx.replay.autoscalers.reasons import Reason, Why

_MAX_COUNTS_SHOWN: Final = 3
_WITHOUT_VALUES: Final[dict[type[NodePoolRefusal], Why]] = {
    TooManyVolumes: Why.TOO_MANY_VOLUMES,
    Clashes: Why.NO_PLACE,
    Postponed: Why.RESERVATION_HELD,
}


def reason_of(
    refusal: NodePoolRefusal, template: Template, limits: Amounts, request: PodToProvision
) -> Reason:
    """Return why a NodePool with these limits creates no node for the pod."""
    match refusal:
        case Untolerated():
            return Why.UNTOLERATED.of(taints=tuple(map(str, refusal.taints)))
        case Incompatible():
            return _labels(refusal.reason, of_volumes=refusal.of_volumes)
        case LimitReached(nodes=True):
            return Why.NODE_LIMIT.of(limit=str(limits[room.NODES]))
        case LimitReached():
            return _limit(refusal.left, limits, template.machines, Why.LIMIT)
        case NoDomain():
            return _domains(refusal)
        case NoInstanceType():
            return _no_instance_type(refusal, template, limits, request)
    why = _WITHOUT_VALUES.get(type(refusal))
    return Reason(why) if why else Why.QUOTED.of(text=messages.refusal_text(refusal))


def _labels(reason: UnknownLabel | Clashes, *, of_volumes: bool = False) -> Reason:
    if isinstance(reason, UnknownLabel):
        why = Why.VOLUME_LABEL_UNDEFINED if of_volumes else Why.POD_LABEL_UNDEFINED
        return why.of(label=reason.label)
    first = reason.clashes[0]
    return (Why.VOLUME_LABEL_CLASH if of_volumes else Why.POD_LABEL_CLASH).of(
        label=first.label,
        wanted=_condition(first.wanted, Why.IN),
        offered=_condition(first.offered, Why.VALUES),
    )


def _condition(requirement: KarpenterRequirement, if_allowed: Why) -> Reason:
    """Return the label values that a requirement allows or forbids.

    Other requirements, such as numeric bounds, are in Karpenter's own format.
    """
    limits = (requirement.at_least, requirement.at_most, requirement.min_values)
    if not requirement.values or any(limit is not None for limit in limits):
        return Why.QUOTED.of(text=messages.condition_text(requirement))
    why = Why.NOT_IN if requirement.complement else if_allowed
    return why.of(text=messages.values_text(requirement, ", "))


def _limit(
    left: ResourceAmounts, limits: Amounts, machines: Collection[ParsedInstanceType], why: Why
) -> Reason:
    """Return the limit of which too little is left even for the smallest type in `machines`."""
    for name, rest in sorted(left.items()):
        smallest = min(instance_type.capacity.get(name, 0) for instance_type in machines)
        if smallest > rest and not to_milli(limits[name]):
            return Why.LIMIT_OF_ZERO.of(resource=name, limit=str(limits[name]))
        if smallest > rest:
            return why.of(
                resource=name,
                limit=str(limits[name]),
                used=room.format_amount(name, to_milli(limits[name]) - rest),
                smallest=room.format_amount(name, smallest),
            )
    return Reason(Why.LIMITS)


def _domains(refusal: NoDomain) -> Reason:
    label = refusal.label.removeprefix("topology.kubernetes.io/")
    counts = tuple(
        Why.DOMAIN_HAS.of(domain=domain, count=count)
        for domain, count in sorted(refusal.counts.items())
    )
    shown = counts if len(counts) <= _MAX_COUNTS_SHOWN else ()
    return Why.NO_DOMAIN.of(rule=refusal.rule, label=label, counts=shown)


def _no_instance_type(
    refusal: NoInstanceType, template: Template, limits: Amounts, request: PodToProvision
) -> Reason:
    """Return the first filter that leaves no instance type: labels, offerings, size and so on."""
    if refusal.too_few_values:
        return Why.TOO_FEW_VALUES.of(keys=refusal.too_few_values)
    wanted = refusal.requirements
    suit = [
        instance_type
        for instance_type in template.machines
        if are_compatible(instance_type.requirements, wanted)
    ]
    if not suit:
        return _unmet(wanted.values(), template.machines)
    sold = [instance_type for instance_type in suit if instance_type.has_offering(wanted)]
    if not sold:
        return _missing_offering(wanted, suit)
    groups = [group for group in template.daemons if not group.machines.isdisjoint(sold)]
    if all(group.ports.conflict(request.pod) for group in groups):
        return Reason(Why.HOST_PORT)
    large = [
        instance_type
        for instance_type in sold
        if room.fits(request.needs, instance_type.allocatable)
    ]
    if refusal.left and large:
        return _limit(refusal.left, limits, large, Why.LIMIT_FOR_POD)
    return _too_large(sold, template, request)


def _unmet(
    wanted: Iterable[KarpenterRequirement], machines: Collection[ParsedInstanceType]
) -> Reason:
    """Return the first requirement in `wanted` that none of the instance types meets."""
    for requirement in wanted:
        if all(clash(machine.requirements, {requirement.key: requirement}) for machine in machines):
            if requirement.key in (ZONE, CAPACITY_TYPE):
                return _missing_offering({requirement.key: requirement}, machines)
            return Why.NO_TYPE_HAS.of(requirement=_format_requirement(requirement))
    return Why.NO_TYPE_HAS_ALL.of(count=len(machines))


def _format_requirement(requirement: KarpenterRequirement) -> str:
    """Format a requirement for users, such as "kubernetes.io/arch in (arm64)"."""
    values = tuple(sorted(requirement.values))
    if requirement.at_least is not None or requirement.at_most is not None:
        if requirement.operator == EXISTS:  # it has only bounds
            return requirement.key + messages.operands_text(requirement)
        return messages.requirement_text(requirement)
    return show_requirement(NodeSelectorRequirement(requirement.key, requirement.operator, values))


def _missing_offering(wanted: Requirements, machines: Collection[ParsedInstanceType]) -> Reason:
    kinds = wanted[CAPACITY_TYPE].values if CAPACITY_TYPE in wanted else ()
    zones = wanted[ZONE].values if ZONE in wanted else frozenset()
    sold = {
        zone
        for machine in machines
        for offering in machine.offerings
        if ZONE in offering.requirements
        for zone in offering.requirements[ZONE].values
    }
    elsewhere = tuple(sorted(sold)) if zones and sold.isdisjoint(zones) else ()
    return Why.NOT_FOR_SALE.of(
        kinds=tuple(sorted(kinds)), zones=tuple(sorted(zones)), offered=elsewhere
    )


def _too_large(
    machines: Collection[ParsedInstanceType], template: Template, request: PodToProvision
) -> Reason:
    """Return which resource the pod needs more of than the largest instance type has."""
    daemons = [group for group in template.daemons if not group.machines.isdisjoint(machines)]
    for name in sorted(request.needs):
        need = request.needs[name]
        largest = max(instance_type.allocatable.get(name, 0) for instance_type in machines)
        taken = min((group.needs.get(name, 0) for group in daemons), default=0)
        if need + taken <= largest:
            continue
        if not largest:
            return Why.RESOURCE_UNKNOWN.of(resource=name)
        asked = room.format_amount(name, need)
        has = room.format_amount(name, largest)
        beside = room.format_amount(name, taken) if taken else ""
        return Why.TOO_LARGE.of(resource=name, asked=asked, daemons=beside, largest=has)
    return Reason(Why.TOO_LARGE_TOGETHER)
