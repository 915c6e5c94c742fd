"""Plain explanations, with numbers, of why a NodePool creates no node for a pod.

Karpenter's own messages are misleading if several checks fail at once. For example, one message
lists three causes even if none of them applies.
"""

from collections.abc import Collection, Iterable
from typing import Final

from kschedx.api.quantity import milli
from kschedx.api.selectors import EXISTS, NodeSelectorRequirement, show_requirement
from kschedx.api.words import agree, format_count, join_names
from kschedx.autoscalers.karpenter import room
from kschedx.autoscalers.karpenter.compatibility import are_compatible, clash
from kschedx.autoscalers.karpenter.machines import ParsedInstanceType
from kschedx.autoscalers.karpenter.planned import Template
from kschedx.autoscalers.karpenter.refusals import (
    Clashes,
    Deferred,
    Incompatible,
    LimitReached,
    NodePoolRefusal,
    NoDomain,
    NoInstanceType,
    TooManyVolumes,
    UnknownLabel,
    Untolerated,
)
from kschedx.autoscalers.karpenter.request import PodToProvision
from kschedx.autoscalers.karpenter.requirements import KarpenterRequirement, Requirements
from kschedx.autoscalers.karpenter.room import ResourceAmounts
from kschedx.ecosystem.karpenter import CAPACITY_TYPE, ZONE

_MAX_COUNTS_SHOWN: Final = 3


def explain_refusal(refusal: NodePoolRefusal, template: Template, request: PodToProvision) -> str:
    """Explain in one short sentence why the NodePool creates no node for the pod."""
    match refusal:
        case Untolerated():
            taints = join_names([str(taint) for taint in refusal.taints])
            noun = agree(len(refusal.taints), "taint", "taints")
            return f"the pod does not tolerate {noun} {taints}"
        case Incompatible():
            where = "the volume needs" if refusal.of_volumes else "the pod requires"
            return _labels(refusal.reason, where)
        case LimitReached():
            if refusal.nodes:
                return f"limits.nodes is {template.node_pool.spec.limits[room.NODES]}, all in use"
            return _limit(refusal.left, template, template.machines, "the smallest type")
        case TooManyVolumes():
            return "no instance type can attach so many volumes"
        case NoDomain():
            return _domains(refusal)
        case Clashes():
            return "its nodes can be in no place that the pod's topology rules allow"
        case NoInstanceType():
            return _no_instance_type(refusal, template, request)
        case Deferred():
            return "its capacity reservation is full or held for another new node"
        case _:
            return str(refusal)


def _labels(reason: UnknownLabel | Clashes, subject: str) -> str:
    if isinstance(reason, UnknownLabel):
        return f"{subject} label {reason.label}, which the NodePool does not define"
    first = reason.clashes[0]
    wanted, offered = _condition(first.wanted), _condition(first.offered, operator="")
    return f"{subject} {first.label} {wanted}, but the NodePool has {offered}"


def _condition(requirement: KarpenterRequirement, operator: str = "in ") -> str:
    """Format the label values that a requirement allows, such as "in (a, b)".

    Forbidden values are shown as "not in (a, b)". `operator` is the text to put before allowed
    values, by default "in ". Other requirements, such as numeric bounds, use Karpenter's own
    format.
    """
    limits = (requirement.at_least, requirement.at_most, requirement.min_values)
    if not requirement.values or any(limit is not None for limit in limits):
        return requirement.condition()
    return f"{'not in ' if requirement.complement else operator}({requirement.values_text(', ')})"


def _limit(
    left: ResourceAmounts, template: Template, machines: Collection[ParsedInstanceType], which: str
) -> str:
    """Describe the NodePool limit that even the smallest type in `machines` would exceed.

    An example is "limits.cpu is 10 with 8 in use, and the smallest type has 4". `which` supplies
    the words "the smallest type". `left` holds the unused part of each limit.
    """
    limits = template.node_pool.spec.limits
    for name, rest in sorted(left.items()):
        smallest = min(instance_type.capacity.get(name, 0) for instance_type in machines)
        if smallest > rest and not milli(limits[name]):
            return f"limits.{name} is {limits[name]}, so it makes no nodes"
        if smallest > rest:
            used = room.format_amount(name, milli(limits[name]) - rest)
            needed = room.format_amount(name, smallest)
            return f"limits.{name} is {limits[name]} with {used} in use, and {which} has {needed}"
    return "every instance type would exceed its limits"


def _domains(refusal: NoDomain) -> str:
    label = refusal.label.removeprefix("topology.kubernetes.io/")
    counts = [f"{domain} has {count}" for domain, count in sorted(refusal.counts.items())]
    shown = f": {join_names(counts)}" if 0 < len(counts) <= _MAX_COUNTS_SHOWN else ""
    return f"{refusal.rule} allows no {label} that its nodes can have{shown}"


def _no_instance_type(refusal: NoInstanceType, template: Template, request: PodToProvision) -> str:
    """Describe why no instance type suits the pod.

    The types are filtered by labels, then by offerings, size and so on. The text describes the
    first filter that leaves no type.
    """
    if refusal.too_few_values:
        return f"there is too little choice for minValues of {join_names(refusal.too_few_values)}"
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
        return _describe_missing_offering(wanted, suit)
    groups = [group for group in template.daemons if not group.machines.isdisjoint(sold)]
    if all(group.ports.conflict(request.pod) for group in groups):
        return "a DaemonSet uses the pod's host port on every new node"
    large = [
        instance_type
        for instance_type in sold
        if room.fits(request.needs, instance_type.allocatable)
    ]
    if refusal.left and large:
        return _limit(refusal.left, template, large, "the smallest type for the pod")
    return _too_large(sold, template, request)


def _unmet(wanted: Iterable[KarpenterRequirement], machines: Collection[ParsedInstanceType]) -> str:
    """Describe the first requirement in `wanted` that none of the instance types meets."""
    for requirement in wanted:
        if all(clash(machine.requirements, {requirement.key: requirement}) for machine in machines):
            if requirement.key in (ZONE, CAPACITY_TYPE):
                return _describe_missing_offering({requirement.key: requirement}, machines)
            return f"no instance type has {_format_requirement(requirement)}"
    return f"none of {format_count(len(machines), 'instance type')} has all labels"


def _format_requirement(requirement: KarpenterRequirement) -> str:
    """Format a requirement for users, such as "kubernetes.io/arch in (arm64)"."""
    values = tuple(sorted(requirement.values))
    if requirement.at_least is not None or requirement.at_most is not None:
        is_only_bound = requirement.operator == EXISTS
        return f"{requirement.key}{requirement.operands()}" if is_only_bound else str(requirement)
    return show_requirement(NodeSelectorRequirement(requirement.key, requirement.operator, values))


def _describe_missing_offering(
    wanted: Requirements, machines: Collection[ParsedInstanceType]
) -> str:
    kinds = wanted[CAPACITY_TYPE].values if CAPACITY_TYPE in wanted else ()
    zones = wanted[ZONE].values if ZONE in wanted else frozenset()
    kind = f"{join_names(sorted(kinds), 'or')} " if kinds else ""
    text = f"there is no {kind}capacity for sale"
    if not zones:
        return text
    sold = {
        zone
        for machine in machines
        for offering in machine.offerings
        if ZONE in offering.requirements
        for zone in offering.requirements[ZONE].values
    }
    only = f", only in {join_names(sorted(sold))}" if sold - zones else ""
    return f"{text} in {join_names(sorted(zones), 'or')}{only}"


def _too_large(
    machines: Collection[ParsedInstanceType], template: Template, request: PodToProvision
) -> str:
    """Describe which resource the pod needs more of than the largest instance type has."""
    daemons = [group for group in template.daemons if not group.machines.isdisjoint(machines)]
    for name in sorted(request.needs):
        need = request.needs[name]
        largest = max(instance_type.allocatable.get(name, 0) for instance_type in machines)
        taken = min((group.needs.get(name, 0) for group in daemons), default=0)
        if need + taken <= largest:
            continue
        if not largest:
            return f"none of its instance types is known to have {name}"
        asked, has = room.format_amount(name, need), room.format_amount(name, largest)
        beside = f" and DaemonSets {room.format_amount(name, taken)}" if taken else ""
        return f"the pod needs {asked} {name}{beside}, but the largest type has {has} for pods"
    return "no instance type has enough of everything"
