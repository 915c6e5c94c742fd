"""Plain explanations, with numbers, of why a NodePool creates no node for a pod.

Karpenter's own messages mislead if several checks fail at once. One of them lists three causes,
none of which has to be true.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable
from typing import Final

from kschedx.api.quantity import milli
from kschedx.api.selectors import NodeSelectorRequirement, show_requirement
from kschedx.api.words import counted, listed
from kschedx.autoscalers.karpenter import room
from kschedx.autoscalers.karpenter.compatibility import clash
from kschedx.autoscalers.karpenter.machines import Machine
from kschedx.autoscalers.karpenter.planned import Template
from kschedx.autoscalers.karpenter.refusals import (
    Clashes,
    Deferred,
    Incompatible,
    LimitReached,
    NoDomain,
    NoInstanceType,
    Refusal,
    TooManyVolumes,
    UnknownLabel,
    Untolerated,
)
from kschedx.autoscalers.karpenter.request import Request
from kschedx.autoscalers.karpenter.requirements import Requirement
from kschedx.autoscalers.karpenter.room import Room
from kschedx.ecosystem.karpenter_labels import CAPACITY_TYPE, ZONE

_MOST_SHOWN: Final = 3


def why_not(refusal: Refusal, template: Template, request: Request) -> str:
    """Explain in one short sentence why the NodePool creates no node for the pod."""
    match refusal:
        case Untolerated():
            taints = listed([str(taint) for taint in refusal.taints])
            return f"does not tolerate taint{'s' if len(refusal.taints) > 1 else ''} {taints}"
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
    return f"{subject} {first.label} {wanted}, the NodePool has {offered}"


def _condition(requirement: Requirement, operator: str = "in ") -> str:
    """Format a plain list of values as "in (a, b)", and anything else as Karpenter does.

    `operator` is the text before a list of allowed values.
    """
    limits = (requirement.at_least, requirement.at_most, requirement.min_values)
    if not requirement.values or any(limit is not None for limit in limits):
        return requirement.condition()
    return f"{'not in ' if requirement.others else operator}({requirement.values_text(', ')})"


def _limit(left: Room, template: Template, machines: Collection[Machine], which: str) -> str:
    """Describe the NodePool limit that even the smallest of the instance types would exceed.

    `which` is the phrase that refers to this type.
    """
    limits = template.node_pool.spec.limits
    for name, rest in sorted(left.items()):
        smallest = min(own.capacity.get(name, 0) for own in machines)
        if smallest > rest and not milli(limits[name]):
            return f"limits.{name} is {limits[name]}, so it makes no nodes"
        if smallest > rest:
            used = room.readable(name, milli(limits[name]) - rest)
            needed = room.readable(name, smallest)
            return f"limits.{name} is {limits[name]}, {used} in use; {which} has {needed}"
    return "every instance type would exceed its limits"


def _domains(refusal: NoDomain) -> str:
    label = refusal.label.removeprefix("topology.kubernetes.io/")
    counts = [f"{domain} has {count}" for domain, count in sorted(refusal.counts.items())]
    shown = f": {listed(counts)}" if 0 < len(counts) <= _MOST_SHOWN else ""
    return f"{refusal.rule} allows no {label} that its nodes can have{shown}"


def _no_instance_type(refusal: NoInstanceType, template: Template, request: Request) -> str:
    """Describe the first check that leaves no instance type, applying the checks in order."""
    if refusal.too_few_values:
        return f"too little choice for minValues of {listed(refusal.too_few_values)}"
    wanted = {key: own for key, own in refusal.requirements.items() if isinstance(own, Requirement)}
    suit = [own for own in template.machines if clash(own.requirements, wanted) is None]
    if not suit:
        return _unmet(wanted.values(), template.machines)
    sold = [own for own in suit if own.sold(wanted)]
    if not sold:
        return _not_sold(wanted, suit)
    groups = [group for group in template.daemons if not group.machines.isdisjoint(sold)]
    if all(group.ports.conflict(request.pod) for group in groups):
        return "a DaemonSet uses the pod's host port on every new node"
    large = [own for own in sold if room.fits(request.needs, own.allocatable)]
    if refusal.left and large:
        return _limit(refusal.left, template, large, "the smallest type for the pod")
    return _too_large(sold, template, request)


def _unmet(wanted: Iterable[Requirement], machines: Collection[Machine]) -> str:
    """Describe the first requirement that no instance type meets, even taken on its own."""
    for own in wanted:
        if all(clash(machine.requirements, {own.key: own}) for machine in machines):
            if own.key in (ZONE, CAPACITY_TYPE):
                return _not_sold({own.key: own}, machines)
            return f"no instance type has {_plain(own)}"
    return f"none of {counted(len(machines), 'instance type')} has all labels"


def _plain(requirement: Requirement) -> str:
    """Format a requirement for users, such as "kubernetes.io/arch in (arm64)"."""
    values = tuple(sorted(requirement.values))
    if requirement.at_least is not None or requirement.at_most is not None:
        return str(requirement).replace(" Exists", "")
    return show_requirement(NodeSelectorRequirement(requirement.key, requirement.operator, values))


def _not_sold(wanted: dict[str, Requirement], machines: Collection[Machine]) -> str:
    kinds = wanted[CAPACITY_TYPE].values if CAPACITY_TYPE in wanted else ()
    zones = wanted[ZONE].values if ZONE in wanted else frozenset()
    kind = f"{listed(sorted(kinds), 'or')} " if kinds else ""
    text = f"no {kind}capacity for sale"
    if not zones:
        return text
    sold = {
        zone
        for machine in machines
        for offering in machine.offerings
        if ZONE in offering.requirements
        for zone in offering.requirements[ZONE].values
    }
    only = f", only in {listed(sorted(sold))}" if sold - zones else ""
    return f"{text} in {listed(sorted(zones), 'or')}{only}"


def _too_large(machines: Collection[Machine], template: Template, request: Request) -> str:
    """Describe the resource of which even the largest instance type has too little."""
    daemons = [group for group in template.daemons if not group.machines.isdisjoint(machines)]
    for name in sorted(request.needs):
        need = request.needs[name]
        most = max(own.allocatable.get(name, 0) for own in machines)
        taken = min((group.needs.get(name, 0) for group in daemons), default=0)
        if need + taken <= most:
            continue
        if not most:
            return f"none of its instance types is known to have {name}"
        asked, has = room.readable(name, need), room.readable(name, most)
        beside = f", and DaemonSets {room.readable(name, taken)}" if taken else ""
        return f"the pod needs {asked} {name}{beside}; the largest type has {has} for pods"
    return "no instance type has enough of everything"
