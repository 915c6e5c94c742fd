"""Computes the requests and limits that a custom resource is certain to give its main container.

Upstream: pkg/virt-controller/services/renderresources.go of KubeVirt 1.9, and
pkg/operator/ceph/cluster/osd/{osd,spec}.go of Rook 1.20.
"""

import re
from collections.abc import Iterator, Mapping, Sequence
from math import prod
from typing import Any, Final

from kschedx.base.lazy_regex import lazy_compile
from kschedx.model.api.quantity import (
    CPU,
    HUGEPAGES,
    MEMORY,
    is_quantity,
    scheduler_amount,
    to_nano,
)
from kschedx.model.api.validation import InvalidField, RefusalAdvice
from kschedx.model.cluster.operated.places import ResourceField, ResourcePart
from kschedx.model.ecosystem.operators import (
    DEVICE_CLASS_RESOURCES,
    REPLICAS,
    RESOURCES,
    STORAGE_NODES,
    VM_CPU_COUNTS,
    VM_DOMAIN,
)

Resources = dict[str, Any]

_SIDES: Final = ("requests", "limits")
_JVM_SIZE: Final = lazy_compile(r"(\d{1,9})([kmgtp]?)b?")
_POSTGRES_SIZE: Final = lazy_compile(r"(\d{1,12})(?: *([kMGT]?)B)?")
_MILLI_PER_VIRTUAL_CPU: Final = 100
"""The request for each CPU of a machine with KubeVirt's default cpuAllocationRatio of 10."""


def stated_resources(place: ResourcePart, defaults: Sequence[ResourcePart]) -> Resources:
    """Return the resources of a set of pods. Those of `defaults` apply if it has none."""
    if place.resource.kind == "VirtualMachine":
        return _machine(place)
    if place.rules.container == "osd" and place.value(DEVICE_CLASS_RESOURCES):
        return {}  # they override all others, and only the disk shows its class
    stated = list(filter(None, (layer.setting(RESOURCES) for layer in (place, *defaults))))
    if place.field == STORAGE_NODES:  # requests and limits are inherited separately
        return {
            side: resources[side]
            for resources in reversed(stated)
            for side in _SIDES
            if resources.get(side)
        }
    return stated[0] if stated else _java_amounts(place)


def invalid_fields(place: ResourcePart) -> Iterator[ResourceField]:
    """Yield the counts and amounts that have the right type, but no meaning."""
    rules = place.rules
    counts = (place.path_of(REPLICAS), *rules.at_least, rules.at_most, rules.times)
    counts += (rules.times_at_most, rules.device and f"{rules.device}.quantity")
    kinds = {path: "count" for path in counts if isinstance(path, str)}
    for path, kind in {**kinds, **rules.amounts, rules.memory_overhead: MEMORY}.items():
        text = str(place.value(path, ""))
        if kind == "count":
            valid = bool(re.fullmatch(r"[0-9]{1,10}", text))
        elif kind == MEMORY and rules.memory_overhead:
            valid = bool(_JVM_SIZE.fullmatch(text.lower()))
        else:
            valid = is_quantity(text) and to_nano(text) >= 0
        if text and not valid:
            yield from place.fields(path)
    for path, allowed in rules.choices.items():
        if place.value(path, allowed[0]) not in allowed:
            yield from place.fields(path)
    if rules.needs_a_replica and place.setting(REPLICAS) == 0:
        yield from place.fields(place.path_of(REPLICAS))


def raised_limits(requests: Mapping[str, Any], limits: Mapping[str, Any]) -> dict[str, Any]:
    """Return the limits that are below their requests, each raised to its request."""
    return {
        name: requests[name]
        for name in limits
        if to_nano(requests.get(name, 0)) > to_nano(limits[name])
    }


def refused_request(place: ResourcePart) -> InvalidField | None:
    """Return the request that the operator's webhook refuses; None if no refusal is known."""
    if any((*place.resource.unreadable_paths(), *invalid_fields(place))):
        return None
    path = f"{place.resource.known.path_of(RESOURCES)}.requests"
    requests, limits = (place.setting(RESOURCES, {}).get(side, {}) for side in _SIDES)
    for name in raised_limits(requests, limits) if place.rules.checks_limits else ():
        why = f"is above its limit of {limits[name]}"
        return InvalidField(
            f"{path}.{name}", why, RefusalAdvice("Raise the limit too, or lower the request")
        )
    if why := memory_refusal(place):
        remedy = RefusalAdvice("Raise the request, or lower that value")
        return InvalidField(f"{path}.{MEMORY}", f"is too low: {why}", remedy)
    return None


def memory_refusal(place: ResourcePart, cuts: Mapping[str, int] | None = None) -> str:
    """Return why the webhook refuses the memory request, once `cuts` replace the stated amounts."""
    path = place.rules.memory_floor
    stated = place.setting(RESOURCES, {})
    size = _POSTGRES_SIZE.fullmatch(str(place.value(path, "")))
    if size is None:
        return ""
    # The webhook takes a number without a unit for megabytes.
    floor = int(size[1]) << 10 * ("", "k", "M", "G", "T").index(
        size[2] if size[2] is not None else "M"
    )
    requests = stated.get("requests", {})
    pages = {k: v for k, v in stated.get("limits", {}).items() if k.startswith(HUGEPAGES)}
    sizes = {k: scheduler_amount(MEMORY, v) for k, v in (requests | pages).items()} | dict(
        cuts or {}
    )
    usable = (
        byte_count for name, byte_count in sizes.items() if name.startswith((MEMORY, HUGEPAGES))
    )
    refuses = sizes.get(MEMORY) and max(usable) < floor
    return f"its operator refuses a memory request below spec.{path}, {size[0]}" if refuses else ""


def _machine(place: ResourcePart) -> Resources:
    requests, limits = (dict(place.setting(RESOURCES, {}).get(side, {})) for side in _SIDES)
    if place.value(f"{VM_DOMAIN}.cpu.dedicatedCpuPlacement") and (cpus := _virtual_cpus(place)):
        requests[CPU] = limits[CPU] = str(cpus)
    if page := _size(place, "hugepages.pageSize"):
        # Huge pages take the place of the memory, as far as the guest gets it.
        sizes = ((limits | requests).get(MEMORY), _size(place, "guest"))
        requests, limits = (
            {k: v for k, v in amounts.items() if k != MEMORY} for amounts in (requests, limits)
        )
        limits[f"hugepages-{page}"] = min(filter(None, sizes), key=to_nano, default=page)
    return {"requests": requests, "limits": limits} if requests or limits else {}


def default_machine_requests(place: ResourcePart) -> dict[str, str]:
    """Return the requests for a machine's CPUs and guest memory under KubeVirt's defaults."""
    milli = _virtual_cpus(place) * _MILLI_PER_VIRTUAL_CPU
    requests = {CPU: f"{milli}m" if milli else "", MEMORY: _size(place, "guest")}
    return {name: amount for name, amount in requests.items() if amount}


def _virtual_cpus(place: ResourcePart) -> int:
    counts = [count for path in VM_CPU_COUNTS if (count := place.value(path, 0)) > 0]
    return min(prod(counts), 2**31) if counts else 0


def _size(place: ResourcePart, path: str) -> str:
    text = str(place.value(f"{VM_DOMAIN}.memory.{path}", ""))
    return text if text and is_quantity(text) and to_nano(text) > 0 else ""


def _java_amounts(place: ResourcePart) -> Resources:
    """Return the requests of a resource with a field for each, with memory in Java's units."""
    requests = {}
    for path, name in place.rules.amounts.items():
        text = str(place.value(path, ""))
        if name == MEMORY:
            size, overhead = map(_kibibytes, (text, place.value(place.rules.memory_overhead, "")))
            text = f"{size + overhead}Ki" if size else ""
        if text and is_quantity(text):
            requests[name] = text
    sides = {"requests": requests, "limits": device_of(place)}
    return {side: amounts for side, amounts in sides.items() if amounts}


def _kibibytes(text: str) -> int:
    size = _JVM_SIZE.fullmatch(text.lower())
    return int(size[1]) << 10 * "kmgtp".index(size[2] or "m") if size else 0


def device_of(place: ResourcePart) -> dict[str, str]:
    """Return the extended resource that a set of pods states by name and quantity."""
    device = place.value(place.rules.device, {})
    name = device.get("name")
    quantity = device.get("quantity")
    return {name: str(quantity)} if name and isinstance(quantity, int) and quantity > 0 else {}
