"""Computes the requests and limits that a custom resource is certain to give its main container.

Most kinds have a plain `resources` field. Spark and KubeVirt compute the amounts from other fields,
such as `memory: 4g` or a number of cores. The module also finds the values that are invalid, or
that the operator's webhook refuses. A `place` is the part of the resource that describes one set of
equal pods, such as Spark's executors, and `place.pod_rules` says how the operator reads it.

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
    STORAGE_NODES,
    VM_CPU_COUNTS,
    VM_DOMAIN,
)
from kschedx.model.ecosystem.owner_kind import REPLICAS, RESOURCES

Resources = dict[str, Any]
"""A container's `resources` as in JSON, with the keys "requests" and "limits"."""

_SIDES: Final = ("requests", "limits")
_JVM_SIZE: Final = lazy_compile(r"(\d{1,9})([kmgtp]?)b?")
"""Matches a size as Spark writes it, such as "512m" or "4g", and captures number and unit."""
_POSTGRES_SIZE: Final = lazy_compile(r"(\d{1,12})(?: *([kMGT]?)B)?")
"""Matches a size as PostgreSQL writes it, such as "256MB", and captures number and unit."""
_MILLI_PER_VIRTUAL_CPU: Final = 100
"""The request for each CPU of a machine with KubeVirt's default cpuAllocationRatio of 10."""


def stated_resources(place: ResourcePart, defaults: Sequence[ResourcePart]) -> Resources:
    """Return the requests and limits of a set of pods; empty if they are absent or unknown.

    If `place` states none, they come from the first part in `defaults` that does.
    """
    if place.resource.kind == "VirtualMachine":
        return _virtual_machine_resources(place)
    if place.pod_rules.main_container_name == "osd" and place.value(DEVICE_CLASS_RESOURCES):
        # Rook's resources by device class override all others, and only the disk shows its class.
        return {}
    stated = list(filter(None, (part.setting(RESOURCES) for part in (place, *defaults))))
    if place.field == STORAGE_NODES:  # Rook's storage nodes inherit requests and limits separately
        merged: Resources = {}
        for resources in reversed(stated):
            merged |= {side: resources[side] for side in _SIDES if resources.get(side)}
        return merged
    return stated[0] if stated else _resources_from_fields(place)


def invalid_fields(place: ResourcePart) -> Iterator[ResourceField]:
    """Yield the fields whose value has the right type but is invalid, such as a negative count."""
    rules = place.pod_rules
    count_paths = (
        place.path_of(REPLICAS),
        *rules.min_replicas_sources,
        rules.max_replicas_path,
        rules.multiplier_path,
        rules.max_multiplier_path,
        rules.device_path and f"{rules.device_path}.quantity",
    )
    # What each field holds: a count, or an amount of a resource. `min_replicas_sources` may also
    # have numbers.
    contents = {path: "count" for path in count_paths if isinstance(path, str)}
    contents = {**contents, **rules.request_paths, rules.memory_overhead_path: MEMORY}
    for path, content in contents.items():
        text = str(place.value(path, ""))
        if content == "count":
            valid = bool(re.fullmatch(r"[0-9]{1,10}", text))
        elif content == MEMORY and rules.memory_overhead_path:  # only Spark has that field
            valid = bool(_JVM_SIZE.fullmatch(text.lower()))
        else:
            valid = is_quantity(text) and to_nano(text) >= 0
        if text and not valid:
            yield from place.fields_at(path)
    for path, allowed in rules.allowed_values.items():
        if place.value(path, allowed[0]) not in allowed:  # an absent field passes
            yield from place.fields_at(path)
    if rules.needs_a_replica and place.setting(REPLICAS) == 0:
        yield from place.fields_at(place.path_of(REPLICAS))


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
        return None  # the amounts cannot be compared while some value is invalid
    path = f"{place.resource.owner_kind.path_of(RESOURCES)}.requests"
    resources = place.setting(RESOURCES, {})
    requests = resources.get("requests", {})
    limits = resources.get("limits", {})
    if place.pod_rules.checks_limits and (above_limit := raised_limits(requests, limits)):
        name = next(iter(above_limit))
        advice = RefusalAdvice("Raise the limit too, or lower the request")
        return InvalidField(f"{path}.{name}", f"is above its limit of {limits[name]}", advice)
    if reason := memory_refusal(place):
        advice = RefusalAdvice("Raise the request, or lower that value")
        return InvalidField(f"{path}.{MEMORY}", f"is too low: {reason}", advice)
    return None


def memory_refusal(place: ResourcePart, cuts: Mapping[str, int] | None = None) -> str:
    """Return a clause on why the operator's webhook refuses the memory request; else "".

    CloudNativePG refuses a request below PostgreSQL's `shared_buffers`, unless huge pages cover
    that size. `cuts` has lowered requests, by resource, to test in place of the stated ones.
    """
    path = place.pod_rules.memory_floor_path  # the field with the least size; empty for most kinds
    stated = place.setting(RESOURCES, {})
    size = _POSTGRES_SIZE.fullmatch(str(place.value(path, "")))
    if size is None:
        return ""
    unit = "M" if size[2] is None else size[2]  # the webhook takes a plain number for megabytes
    exponent = ("", "k", "M", "G", "T").index(unit)
    min_bytes = int(size[1]) << 10 * exponent  # each unit is 2**10 times the one before

    requests = stated.get("requests", {})
    limits = stated.get("limits", {})
    huge_pages = {name: limit for name, limit in limits.items() if name.startswith(HUGEPAGES)}
    quantities = requests | huge_pages
    amounts = {name: scheduler_amount(MEMORY, quantity) for name, quantity in quantities.items()}
    amounts.update(cuts or {})
    usable = (amount for name, amount in amounts.items() if name.startswith((MEMORY, HUGEPAGES)))
    if amounts.get(MEMORY) and max(usable) < min_bytes:
        return f"its operator refuses a memory request below spec.{path}, {size[0]}"
    return ""


def _virtual_machine_resources(place: ResourcePart) -> Resources:
    """Return the requests and limits that a KubeVirt VirtualMachine's pod is certain to get."""
    stated = place.setting(RESOURCES, {})
    requests = dict(stated.get("requests", {}))
    limits = dict(stated.get("limits", {}))
    if place.value(f"{VM_DOMAIN}.cpu.dedicatedCpuPlacement") and (cpus := _virtual_cpus(place)):
        requests[CPU] = limits[CPU] = str(cpus)
    if page_size := _memory_size(place, "hugepages.pageSize"):
        # Huge pages take the place of the memory, up to the amount that the guest gets.
        sizes = ((limits | requests).get(MEMORY), _memory_size(place, "guest"))
        requests.pop(MEMORY, None)
        limits.pop(MEMORY, None)
        limits[f"hugepages-{page_size}"] = min(filter(None, sizes), key=to_nano, default=page_size)
    return {"requests": requests, "limits": limits} if requests or limits else {}


def default_machine_requests(place: ResourcePart) -> dict[str, str]:
    """Return the requests for a VirtualMachine's CPUs and memory under KubeVirt's defaults."""
    millicores = _virtual_cpus(place) * _MILLI_PER_VIRTUAL_CPU
    requests = {CPU: f"{millicores}m" if millicores else "", MEMORY: _memory_size(place, "guest")}
    return {name: amount for name, amount in requests.items() if amount}


def _virtual_cpus(place: ResourcePart) -> int:
    """Return a VirtualMachine's threads x sockets x cores; 0 if it states none of them."""
    counts = [count for path in VM_CPU_COUNTS if (count := place.value(path, 0)) > 0]
    return min(prod(counts), 2**31) if counts else 0


def _memory_size(place: ResourcePart, path: str) -> str:
    """Return the size at `path` below a VirtualMachine's `domain.memory`; "" unless positive."""
    text = str(place.value(f"{VM_DOMAIN}.memory.{path}", ""))
    return text if text and is_quantity(text) and to_nano(text) > 0 else ""


def _resources_from_fields(place: ResourcePart) -> Resources:
    """Return the resources of a kind such as Spark's, which has a field for each amount.

    Memory is written in Java's units, and the overhead from another field is added to it.
    """
    requests = {}
    for path, resource in place.pod_rules.request_paths.items():
        text = str(place.value(path, ""))
        if resource == MEMORY:
            size = _parse_jvm_size(text)
            overhead = _parse_jvm_size(place.value(place.pod_rules.memory_overhead_path, ""))
            text = f"{size + overhead}Ki" if size else ""
        if text and is_quantity(text):
            requests[resource] = text
    resources = {"requests": requests, "limits": device_limits(place)}
    return {side: amounts for side, amounts in resources.items() if amounts}


def _parse_jvm_size(text: str) -> int:
    """Parse a size such as "4g" into KiB; 0 if it is invalid. A plain number means MiB."""
    size = _JVM_SIZE.fullmatch(text.lower())
    return int(size[1]) << 10 * "kmgtp".index(size[2] or "m") if size else 0


def device_limits(place: ResourcePart) -> dict[str, str]:
    """Return the limit for a device, such as a GPU, that is stated as `name` and `quantity`.

    The result maps the extended resource to its amount, and is empty if no device is stated.
    """
    device = place.value(place.pod_rules.device_path, {})
    name = device.get("name")
    quantity = device.get("quantity")
    return {name: str(quantity)} if name and isinstance(quantity, int) and quantity > 0 else {}
