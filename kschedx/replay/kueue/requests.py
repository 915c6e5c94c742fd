"""What the pods of a Workload request, as Kueue counts it.

Upstream: kueue pkg/workload/{workload,resources}.go, pkg/util/limitrange (v0.19.2).
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from functools import cache

from kschedx.base.record import Record, replace
from kschedx.model.api.kueue import KueueWorkload, ResourceSettings
from kschedx.model.api.pod import Container, Pod, PodSpec, ResourceList, ResourceRequirements
from kschedx.model.api.policy import LimitRange, LimitRangeItem
from kschedx.model.api.quantity import from_thousandths, scheduler_amount, to_nano
from kschedx.model.api.scheduling import RuntimeClass
from kschedx.model.cluster.accounting import Accounting, pod_requests
from kschedx.model.ecosystem.kueue_integrations import pod_shape
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.kueue.results import InvalidResources, PodSetQuota


class PodDemand(Record):
    """What Kueue reads from one pod template."""

    spec: PodSpec
    requests: Mapping[str, int]
    invalid: tuple[InvalidResources, ...]
    shape: str
    """A text that is equal for templates that Kueue takes as equivalent."""

    def times(self, count: int) -> dict[str, int]:
        return {resource: each * count for resource, each in self.requests.items()}


class RequestCounter:
    """Counts the requests of pod templates, each different template once."""

    def __init__(self, snapshot: Snapshot, settings: ResourceSettings) -> None:
        self._snapshot = snapshot
        self._settings = settings
        self._known: dict[tuple[str, str], PodDemand] = {}
        self._ranges: dict[str, dict[str, LimitRangeItem]] = {}
        for _, limit_range in sorted(snapshot.all(LimitRange).items()):
            by_type = self._ranges.setdefault(limit_range.namespace, {})
            for item in limit_range.spec.limits:
                by_type[item.type] = _merged(by_type.get(item.type, item), item)

    def demand(self, namespace: str, spec: PodSpec) -> PodDemand:
        spec = _reduced(spec)
        key = namespace if namespace in self._ranges else "", repr(spec)
        if key not in self._known:
            ranges = self._ranges.get(namespace, {})
            pod = self._with_defaults(Pod(spec=spec), ranges)
            total = pod_requests(pod, Accounting(), use_status=False)
            invalid = tuple(_above_limits(pod.spec)) or tuple(_outside(pod.spec, total, ranges))
            self._known[key] = PodDemand(pod.spec, self._counted(total), invalid, _shape(pod.spec))
        return self._known[key]

    def _with_defaults(self, pod: Pod, ranges: Mapping[str, LimitRangeItem]) -> Pod:
        def complete(resources: ResourceRequirements, kind: str) -> ResourceRequirements:
            item = ranges.get(kind) or LimitRangeItem()
            limits = item.default | resources.limits
            return replace(
                resources,
                limits=limits,
                requests=limits | item.default_request | resources.requests,
            )

        runtime = self._snapshot.get(RuntimeClass, pod.spec.runtime_class_name or "")
        if runtime and runtime.overhead and not pod.spec.overhead:
            pod = pod.with_spec(overhead=runtime.overhead.pod_fixed)
        if pod.spec.resources is not None:
            pod = pod.with_spec(resources=complete(pod.spec.resources, "Pod"))
        return pod.with_containers(
            lambda container: replace(
                container, resources=complete(container.resources, "Container")
            )
        )

    def _counted(self, total: Mapping[str, int]) -> dict[str, int]:
        """Apply the settings to requests in thousandths, and return them in whole units."""
        excluded = self._settings.exclude_resource_prefixes
        asked = {name: value for name, value in total.items() if not name.startswith(excluded)}
        counted = dict(asked)
        made = dict[str, int]()
        for rule in (rule for rule in self._settings.transformations if rule.input in asked):
            factor = asked[rule.input] * asked.get(rule.multiply_by, 1000)
            for name, each in rule.outputs.items():
                made[name] = made.get(name, 0) - (-factor * to_nano(each) // 10**12)
            if rule.strategy == "Replace":
                counted.pop(rule.input, None)
        for name, value in made.items():
            counted[name] = counted.get(name, 0) + max(0, value)
        return {name: max(0, from_thousandths(name, value)) for name, value in counted.items()}


def wanted_counts(workload: KueueWorkload) -> dict[str, int]:
    """Return the number of pods of each pod set, less those that Kueue may reclaim."""
    done = {pod.name: pod.count for pod in workload.status.reclaimable_pods}
    return {
        pod_set.name: max(0, pod_set.count - done.get(pod_set.name, 0))
        for pod_set in workload.spec.pod_sets
    }


def held_quota(workload: KueueWorkload) -> Iterator[PodSetQuota]:
    """Yield the quota that a Workload's status records, less that of reclaimable pods."""
    wanted = wanted_counts(workload)
    admission = workload.status.admission
    stated = {pod_set.name: pod_set.count for pod_set in workload.spec.pod_sets}
    for assignment in admission.pod_set_assignments if admission else ():
        count = stated.get(assignment.name, 0) if assignment.count is None else assignment.count
        held = {
            name: scheduler_amount(name, quantity)
            for name, quantity in assignment.resource_usage.items()
        }
        if (left := wanted.get(assignment.name, count)) < count:
            held = {name: value // count * left for name, value in held.items()}
            count = left
        yield PodSetQuota(assignment.name, count, held, assignment.flavors)


@cache
def resource_order(name: str) -> int:
    """Return the FNV-1a hash of a resource's name, by which Kueue orders resources."""
    value = 0xCBF29CE484222325
    for byte in name.encode(errors="replace"):
        value = (value ^ byte) * 0x100000001B3 % 2**64
    return value


def _reduced(spec: PodSpec) -> PodSpec:
    """Return the spec without the images and volumes, in which most templates differ."""

    def reduced(containers: tuple[Container, ...]) -> tuple[Container, ...]:
        return tuple(replace(container, image="") for container in containers)

    main = reduced(spec.containers)
    first = reduced(spec.init_containers)
    return replace(spec, containers=main, init_containers=first, volumes=())


def _merged(first: LimitRangeItem, second: LimitRangeItem) -> LimitRangeItem:
    return LimitRangeItem(
        max=first.max | second.max | {n: first.max[n] for n in _above(second.max, first.max)},
        min=first.min | second.min | {n: first.min[n] for n in _above(first.min, second.min)},
        default=second.default | first.default,
        default_request=second.default_request | first.default_request,
    )


def _above(amounts: ResourceList, bounds: ResourceList) -> set[str]:
    return {
        n
        for n in amounts
        if n in bounds and scheduler_amount(n, amounts[n]) > scheduler_amount(n, bounds[n])
    }


def _containers(spec: PodSpec) -> Iterator[tuple[str, ResourceRequirements]]:
    lists = {"initContainers": spec.init_containers, "containers": spec.containers}
    for field, listed in lists.items():
        yield from (
            (f"{field}[{index}]", container.resources) for index, container in enumerate(listed)
        )


def _above_limits(spec: PodSpec) -> Iterator[InvalidResources]:
    for field, resources in (*_containers(spec), ("resources", spec.resources)):
        if resources is not None and (names := _above(resources.requests, resources.limits)):
            yield InvalidResources(0, field, tuple(sorted(names)), "limits")


def _outside(
    spec: PodSpec, total: Mapping[str, int], ranges: Mapping[str, LimitRangeItem]
) -> Iterator[InvalidResources]:
    """Yield the violations of LimitRanges. No request may be above its limit."""
    parts = [
        (f, resources.requests | resources.limits, resources.requests, "Container")
        for f, resources in _containers(spec)
    ]
    whole: ResourceList = {name: f"{value}m" for name, value in total.items()}
    for field, most, least, kind in (*parts, ("", whole, whole, "Pod")):
        if item := ranges.get(kind):
            for bound, names in (("max", _above(most, item.max)), ("min", _above(item.min, least))):
                if names:
                    yield InvalidResources(0, field, tuple(sorted(names)), bound)


def _shape(spec: PodSpec) -> str:
    ports = [container.ports for container in (*spec.init_containers, *spec.containers)]
    whole = spec.resources and sorted((n, to_nano(q)) for n, q in spec.resources.requests.items())
    return repr((pod_shape(spec), ports, whole))
