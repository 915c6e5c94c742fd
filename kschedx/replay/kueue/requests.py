"""Compute what the pods of a Workload request, as Kueue counts it against quota.

Before counting, Kueue fills in what a pod template leaves out: the overhead of its RuntimeClass,
the defaults of LimitRanges, and limits in place of missing requests. Kueue's settings can then
exclude or transform resources. This module also finds the invalid requests for which Kueue refuses
a Workload, such as a request above its limit.

Upstream: kueue pkg/workload/{workload,resources}.go, pkg/util/limitrange (v0.19.2).
"""

from collections.abc import Iterator, Mapping
from functools import cache

from kschedx.base.record import Record, replace
from kschedx.model.api.kueue import KueueWorkload, ResourceSettings
from kschedx.model.api.pod import Container, Pod, PodSpec, ResourceList, ResourceRequirements
from kschedx.model.api.policy import LimitRange, LimitRangeItem
from kschedx.model.api.quantity import from_thousandths, scheduler_amount, to_nano
from kschedx.model.api.scheduling import RuntimeClass
from kschedx.model.cluster.scheduling.accounting import Accounting, pod_requests
from kschedx.model.ecosystem.kueue_integrations import pod_shape
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.kueue.results import InvalidResources, PodSetQuota


class PodDemand(Record):
    """What Kueue reads from one pod template."""

    spec: PodSpec
    """The pod's spec with its resources defaulted, and without images and volumes."""
    requests: Mapping[str, int]
    """What one pod counts against quota: millicores for cpu, otherwise whole units."""
    invalid_resources: tuple[InvalidResources, ...]
    shape: str
    """A text that is equal for templates that Kueue takes as equivalent."""

    def total_requests(self, count: int) -> dict[str, int]:
        """Return the requests of `count` such pods."""
        return {resource: amount * count for resource, amount in self.requests.items()}


class RequestCounter:
    """Counts the requests of pod templates, and caches the result for equal templates."""

    def __init__(self, snapshot: Snapshot, settings: ResourceSettings) -> None:
        self._snapshot = snapshot
        self._settings = settings
        self._cache: dict[tuple[str, str], PodDemand] = {}
        self._ranges: dict[str, dict[str, LimitRangeItem]] = {}
        """The merged LimitRanges, by namespace and then by type, such as "Container"."""
        for _, limit_range in sorted(snapshot.all(LimitRange).items()):
            by_type = self._ranges.setdefault(limit_range.namespace, {})
            for item in limit_range.spec.limits:
                by_type[item.type] = _merge_limit_ranges(by_type.get(item.type, item), item)

    def demand(self, namespace: str, spec: PodSpec) -> PodDemand:
        """Return what Kueue counts for one pod with this spec in this namespace."""
        spec = _without_images_and_volumes(spec)
        # All namespaces without LimitRanges share their results.
        scope = namespace if namespace in self._ranges else ""
        key = scope, repr(spec)
        if key not in self._cache:
            ranges = self._ranges.get(namespace, {})
            pod = self._with_defaults(Pod(spec=spec), ranges)
            total = pod_requests(pod, Accounting(), use_status=False)
            invalid = tuple(_find_requests_above_limits(pod.spec))
            if not invalid:
                invalid = tuple(_find_limit_range_violations(pod.spec, total, ranges))
            requests = self._apply_settings(total)
            self._cache[key] = PodDemand(pod.spec, requests, invalid, _equivalence_key(pod.spec))
        return self._cache[key]

    def _with_defaults(self, pod: Pod, ranges: Mapping[str, LimitRangeItem]) -> Pod:
        """Return the pod with its overhead, limits and requests filled in as Kueue does."""

        def fill_in(resources: ResourceRequirements, range_type: str) -> ResourceRequirements:
            item = ranges.get(range_type) or LimitRangeItem()
            limits = item.default | resources.limits
            # A missing request is taken from defaultRequest, or else from the limit.
            requests = limits | item.default_request | resources.requests
            return replace(resources, limits=limits, requests=requests)

        runtime = self._snapshot.get(RuntimeClass, pod.spec.runtime_class_name or "")
        if runtime and runtime.overhead and not pod.spec.overhead:
            pod = pod.with_spec(overhead=runtime.overhead.pod_fixed)
        if pod.spec.resources is not None:
            pod = pod.with_spec(resources=fill_in(pod.spec.resources, "Pod"))
        return pod.with_containers(
            lambda container: replace(
                container, resources=fill_in(container.resources, "Container")
            )
        )

    def _apply_settings(self, total: Mapping[str, int]) -> dict[str, int]:
        """Apply Kueue's `excludeResourcePrefixes` and `transformations` to a pod's requests.

        `total` is in thousandths. The result is in millicores for cpu, otherwise in whole units.
        """
        excluded = self._settings.exclude_resource_prefixes
        requests = {name: value for name, value in total.items() if not name.startswith(excluded)}
        counted = dict(requests)
        outputs: dict[str, int] = {}
        for rule in self._settings.transformations:
            if rule.input not in requests:
                continue
            # Without a resource to multiply by, the factor is 1, which is 1000 thousandths.
            millionths = requests[rule.input] * requests.get(rule.multiply_by, 1000)
            for name, per_unit in rule.outputs.items():
                # Millionths times billionths, divided by 10**12, are thousandths. Round them up.
                thousandths = -(-millionths * to_nano(per_unit) // 10**12)
                outputs[name] = outputs.get(name, 0) + thousandths
            if rule.strategy == "Replace":
                counted.pop(rule.input, None)
        for name, value in outputs.items():
            counted[name] = counted.get(name, 0) + max(0, value)
        return {name: max(0, from_thousandths(name, value)) for name, value in counted.items()}


def wanted_counts(workload: KueueWorkload) -> dict[str, int]:
    """Return the number of pods that each pod set still needs quota for, by the pod set's name.

    The Workload's `status.reclaimablePods`, such as pods that have finished, are subtracted.
    """
    reclaimable = {entry.name: entry.count for entry in workload.status.reclaimable_pods}
    return {
        pod_set.name: max(0, pod_set.count - reclaimable.get(pod_set.name, 0))
        for pod_set in workload.spec.pod_sets
    }


def held_quota(workload: KueueWorkload) -> Iterator[PodSetQuota]:
    """Yield the quota that a Workload's status records, less that of reclaimable pods."""
    admission = workload.status.admission
    if not admission:
        return
    wanted = wanted_counts(workload)
    spec_counts = {pod_set.name: pod_set.count for pod_set in workload.spec.pod_sets}
    for assignment in admission.pod_set_assignments:
        count = (
            spec_counts.get(assignment.name, 0) if assignment.count is None else assignment.count
        )
        amounts = {
            name: scheduler_amount(name, quantity)
            for name, quantity in assignment.resource_usage.items()
        }
        remaining_count = wanted.get(assignment.name, count)
        if remaining_count < count:
            amounts = {name: amount // count * remaining_count for name, amount in amounts.items()}
            count = remaining_count
        yield PodSetQuota(assignment.name, count, amounts, assignment.flavors)


@cache
def resource_order(name: str) -> int:
    """Return the FNV-1a hash of a resource's name, by which Kueue orders resources."""
    value = 0xCBF29CE484222325
    for byte in name.encode(errors="replace"):
        value = (value ^ byte) * 0x100000001B3 % 2**64
    return value


def _without_images_and_volumes(spec: PodSpec) -> PodSpec:
    """Drop the fields in which most templates differ, so that more of them share a cache entry."""

    def without_images(containers: tuple[Container, ...]) -> tuple[Container, ...]:
        return tuple(replace(container, image="") for container in containers)

    return replace(
        spec,
        containers=without_images(spec.containers),
        init_containers=without_images(spec.init_containers),
        volumes=(),
    )


def _merge_limit_ranges(first: LimitRangeItem, second: LimitRangeItem) -> LimitRangeItem:
    """Keep the lower `max`, the higher `min` and the first defaults. Upstream: Summarize."""
    stricter_max = {name: first.max[name] for name in _resources_above(second.max, first.max)}
    stricter_min = {name: first.min[name] for name in _resources_above(first.min, second.min)}
    return LimitRangeItem(
        max=first.max | second.max | stricter_max,
        min=first.min | second.min | stricter_min,
        default=second.default | first.default,
        default_request=second.default_request | first.default_request,
    )


def _resources_above(amounts: ResourceList, bounds: ResourceList) -> set[str]:
    """Return the resources that are in both lists and are larger in `amounts` than in `bounds`."""
    return {
        name
        for name, amount in amounts.items()
        if name in bounds and scheduler_amount(name, amount) > scheduler_amount(name, bounds[name])
    }


def _container_resources(spec: PodSpec) -> Iterator[tuple[str, ResourceRequirements]]:
    """Yield the path of each container, such as "containers[0]", with its resources."""
    lists = {"initContainers": spec.init_containers, "containers": spec.containers}
    for field, containers in lists.items():
        for index, container in enumerate(containers):
            yield f"{field}[{index}]", container.resources


def _find_requests_above_limits(spec: PodSpec) -> Iterator[InvalidResources]:
    for field, resources in (*_container_resources(spec), ("resources", spec.resources)):
        if resources is not None and (
            names := _resources_above(resources.requests, resources.limits)
        ):
            # A template does not know its pod set. flavors.py replaces the index 0.
            yield InvalidResources(0, field, tuple(sorted(names)), "limits")


def _find_limit_range_violations(
    spec: PodSpec, total: Mapping[str, int], ranges: Mapping[str, LimitRangeItem]
) -> Iterator[InvalidResources]:
    """Yield where the containers, or the pod's `total` requests, break a LimitRange's min or max.

    This assumes that no request is above its limit. `total` is in thousandths.
    """
    if container_range := ranges.get("Container"):
        for field, resources in _container_resources(spec):
            highest = resources.requests | resources.limits
            yield from _check_bounds(field, container_range, highest, lowest=resources.requests)
    if pod_range := ranges.get("Pod"):
        pod_total: ResourceList = {name: f"{value}m" for name, value in total.items()}
        yield from _check_bounds(field="", bounds=pod_range, highest=pod_total, lowest=pod_total)


def _check_bounds(
    field: str, bounds: LimitRangeItem, highest: ResourceList, lowest: ResourceList
) -> Iterator[InvalidResources]:
    """Yield a violation if `highest` is above the max, and another if `lowest` is below the min.

    `field` is a container's path, or empty for the whole pod. The pod set's index is left at 0.
    """
    if too_large := _resources_above(highest, bounds.max):
        yield InvalidResources(0, field, tuple(sorted(too_large)), "max")
    if too_small := _resources_above(bounds.min, lowest):
        yield InvalidResources(0, field, tuple(sorted(too_small)), "min")


def _equivalence_key(spec: PodSpec) -> str:
    """Return a text that is equal for templates that Kueue's scheduler takes as equivalent."""
    ports = [container.ports for container in (*spec.init_containers, *spec.containers)]
    pod_level_requests = None
    if spec.resources is not None:
        requests = spec.resources.requests.items()
        pod_level_requests = sorted((name, to_nano(quantity)) for name, quantity in requests)
    return repr((pod_shape(spec), ports, pod_level_requests))
