"""Turns Karpenter's refusal of a pod into one precise reason, with its numbers.

Karpenter's own messages mislead: one says that no instance type met the requirements, had enough
resources or had an offering, even if only the zone is wrong. So this module repeats the checks one
at a time to find the one that fails, such as "the pod needs 96 cpu, and the largest type has 64".

The result is a `Reason`: a kind (`Why`) with values, which is put into words elsewhere. A
`Template` is a NodePool with the `instance_types` and DaemonSets that its nodes can
have.
"""

from collections.abc import Collection, Iterable
from typing import Final

from kschedx.model.api.karpenter import Amounts
from kschedx.model.api.quantity import to_milli
from kschedx.model.api.selectors import EXISTS, NodeSelectorRequirement, show_requirement
from kschedx.model.ecosystem.karpenter import CAPACITY_TYPE, ZONE
from kschedx.replay.autoscalers.karpenter import room
from kschedx.replay.autoscalers.karpenter import upstream_messages as messages
from kschedx.replay.autoscalers.karpenter.compatibility import are_compatible, find_clashes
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
"""The most topology domains, such as zones, whose pod counts a reason lists."""
_PLAIN_REASONS: Final[frozendict[type[NodePoolRefusal], Why]] = frozendict() | {
    TooManyVolumes: Why.TOO_MANY_VOLUMES,
    Clashes: Why.NO_PLACE,
    Postponed: Why.RESERVATION_HELD,
}
"""The refusals whose reason needs no names or numbers."""


def reason_of(
    refusal: NodePoolRefusal, template: Template, limits: Amounts, request: PodToProvision
) -> Reason:
    """Return why a NodePool with these limits creates no node for the pod."""
    match refusal:
        case Untolerated():
            return Why.UNTOLERATED.of(taints=tuple(map(str, refusal.taints)))
        case Incompatible():
            return _labels(refusal.reason, of_volumes=refusal.is_about_volumes)
        case LimitReached(is_node_limit=True):
            return Why.NODE_LIMIT.of(limit=str(limits[room.NODES]))
        case LimitReached():
            return _exhausted_limit(
                refusal.unused_limits, limits, template.instance_types, Why.LIMIT
            )
        case NoDomain():
            return _no_domain_reason(refusal)
        case NoInstanceType():
            return _no_instance_type_reason(refusal, template, limits, request)
    why = _PLAIN_REASONS.get(type(refusal))
    return Reason(why) if why else Why.QUOTED.of(text=messages.refusal_text(refusal))


def _labels(reason: UnknownLabel | Clashes, *, of_volumes: bool = False) -> Reason:
    """Return the reason for a label that the NodePool lacks, or allows only with other values.

    `of_volumes` is whether the pod's volumes require the label, and not the pod itself.
    """
    if isinstance(reason, UnknownLabel):
        why = Why.VOLUME_LABEL_UNDEFINED if of_volumes else Why.POD_LABEL_UNDEFINED
        return why.of(label=reason.label)
    first = reason.clashes[0]
    why = Why.VOLUME_LABEL_CLASH if of_volumes else Why.POD_LABEL_CLASH
    return why.of(
        label=first.label,
        wanted=_values_phrase(first.wanted, Why.IN),
        offered=_values_phrase(first.offered, Why.VALUES),
    )


def _values_phrase(requirement: KarpenterRequirement, if_allowed: Why) -> Reason:
    """Return a phrase for the label values that a requirement allows or forbids.

    `if_allowed` is the kind of phrase for a list of allowed values. Requirements that are no plain
    list, such as numeric bounds, are quoted in Karpenter's own format.
    """
    limits = (requirement.at_least, requirement.at_most, requirement.min_values)
    if not requirement.values or any(limit is not None for limit in limits):
        return Why.QUOTED.of(text=messages.condition_text(requirement))
    lists_forbidden_values = requirement.excludes_values
    why = Why.NOT_IN if lists_forbidden_values else if_allowed
    return why.of(text=messages.values_text(requirement, ", "))


def _exhausted_limit(
    unused_limits: ResourceAmounts,
    limits: Amounts,
    machines: Collection[ParsedInstanceType],
    why: Why,
) -> Reason:
    """Return a reason of the kind `why` about a limit that even the smallest type would exceed.

    If no single limit rules out all `machines`, the reason is about the limits in general.
    """
    for name, unused in sorted(unused_limits.items()):
        smallest = min(instance_type.capacity.get(name, 0) for instance_type in machines)
        if smallest <= unused:
            continue
        if not to_milli(limits[name]):
            return Why.LIMIT_OF_ZERO.of(resource=name, limit=str(limits[name]))
        return why.of(
            resource=name,
            limit=str(limits[name]),
            used=room.format_amount(name, to_milli(limits[name]) - unused),
            smallest=room.format_amount(name, smallest),
        )
    return Reason(Why.LIMITS)


def _no_domain_reason(refusal: NoDomain) -> Reason:
    """Return the reason for a spread or affinity rule that no domain, such as a zone, meets."""
    label = refusal.topology_key.removeprefix("topology.kubernetes.io/")
    counts = tuple(
        Why.DOMAIN_HAS.of(domain=domain, count=count)
        for domain, count in sorted(refusal.counts.items())
    )
    shown = counts if len(counts) <= _MAX_COUNTS_SHOWN else ()
    return Why.NO_DOMAIN.of(rule=refusal.rule, label=label, counts=shown)


def _no_instance_type_reason(
    refusal: NoInstanceType, template: Template, limits: Amounts, request: PodToProvision
) -> Reason:
    """Return the reason for the first check that leaves no instance type for the pod.

    The checks are: `minValues`, labels, offerings, host ports, the NodePool's limits, and size.
    """
    if refusal.unmet_min_values:
        return Why.TOO_FEW_VALUES.of(keys=refusal.unmet_min_values)
    wanted = refusal.requirements
    with_labels = [
        instance_type
        for instance_type in template.instance_types
        if are_compatible(instance_type.requirements, wanted)
    ]
    if not with_labels:
        return _unmet_requirement(wanted.values(), template.instance_types)
    with_offering = [
        instance_type for instance_type in with_labels if instance_type.has_offering(wanted)
    ]
    if not with_offering:
        return _missing_offering(wanted, with_labels)
    groups = [
        group for group in template.daemons if not group.instance_types.isdisjoint(with_offering)
    ]
    if all(group.ports.conflicts_with(request.pod) for group in groups):
        return Reason(Why.HOST_PORT)
    large_enough = [
        instance_type
        for instance_type in with_offering
        if room.fits(request.requests, instance_type.allocatable)
    ]
    # `unused_limits` is set only if the limits have ruled out some types.
    if refusal.unused_limits and large_enough:
        return _exhausted_limit(refusal.unused_limits, limits, large_enough, Why.LIMIT_FOR_POD)
    return _too_large_reason(with_offering, template, request)


def _unmet_requirement(
    wanted: Iterable[KarpenterRequirement], machines: Collection[ParsedInstanceType]
) -> Reason:
    """Return a reason about the first requirement in `wanted` that no instance type meets.

    If some type meets each requirement, the reason is that no type meets them all.
    """
    for requirement in wanted:
        if all(
            find_clashes(machine.requirements, {requirement.key: requirement})
            for machine in machines
        ):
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
    """Return the reason that no type is offered in the wanted zones and capacity types."""
    capacity_types = wanted[CAPACITY_TYPE].values if CAPACITY_TYPE in wanted else ()
    zones = wanted[ZONE].values if ZONE in wanted else frozenset()
    offered_zones: set[str] = set()
    for machine in machines:
        for offering in machine.offerings:
            if ZONE in offering.requirements:
                offered_zones.update(offering.requirements[ZONE].values)
    # The zones on offer are worth naming only if none of them is wanted.
    other_zones = tuple(sorted(offered_zones)) if zones and offered_zones.isdisjoint(zones) else ()
    return Why.NOT_FOR_SALE.of(
        kinds=tuple(sorted(capacity_types)), zones=tuple(sorted(zones)), offered=other_zones
    )


def _too_large_reason(
    machines: Collection[ParsedInstanceType], template: Template, request: PodToProvision
) -> Reason:
    """Return a reason about a resource of which the pod needs more than any instance type has."""
    daemons = [group for group in template.daemons if not group.instance_types.isdisjoint(machines)]
    for name in sorted(request.requests):
        requested = request.requests[name]
        largest = max(instance_type.allocatable.get(name, 0) for instance_type in machines)
        daemon_overhead = min((group.requests.get(name, 0) for group in daemons), default=0)
        if requested + daemon_overhead <= largest:
            continue
        if not largest:
            return Why.RESOURCE_UNKNOWN.of(resource=name)
        return Why.TOO_LARGE.of(
            resource=name,
            asked=room.format_amount(name, requested),
            daemons=room.format_amount(name, daemon_overhead) if daemon_overhead else "",
            largest=room.format_amount(name, largest),
        )
    # Some type has enough of each resource, but none has enough of all.
    return Reason(Why.TOO_LARGE_TOGETHER)
