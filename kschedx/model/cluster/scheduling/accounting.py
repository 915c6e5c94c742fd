"""Computation of a pod's effective requests and limits from its containers and status.

Whether a pod fits on a node depends on more than the sum of its containers' requests. Init
containers, sidecars, overhead, `spec.resources` and in-place resizes count too, by rules that
change between Kubernetes versions. `Accounting` holds the rules of one version, and
`counted_requests` applies them. Sums are computed in thousandths of a unit, and rounded at the end.

During an in-place resize, three amounts can differ: the one in the spec, the "allocated" one that
the kubelet has reserved, and the "actuated" one that is applied to the running container.

Upstream: component-helpers resource/helpers.go (v0.34.4 to v0.38.0-rc.0), PodRequests;
pkg/scheduler/framework/types.go CalculateResource, pkg/scheduler/util/pod_resources.go.
Differences: the feature gate DRANodeAllocatableResources is not modelled. A container that was
removed from the spec but still runs is not counted, although Kubernetes 1.38 counts it.
"""

from collections.abc import Callable, Iterable, Mapping
from functools import lru_cache
from typing import Final, Self

from kschedx.base.record import Record, field
from kschedx.model.api.feature_gates import RESIZE_PREEMPTION_GATE
from kschedx.model.api.label_syntax import label_key_error
from kschedx.model.api.numbers import MAX_INT64, MIN_INT64
from kschedx.model.api.pod import Container, ContainerStatus, Pod, PodSpec, ResourceList
from kschedx.model.api.quantity import (
    CPU,
    EPHEMERAL_STORAGE,
    HUGEPAGES,
    MEMORY,
    Quantity,
    scheduler_amount,
    to_milli,
    wrap_int64,
)
from kschedx.model.api.release import Release

Amounts = Mapping[str, int]
"""Amounts by resource name, with cpu in millicores and everything else in whole units."""

DEFAULT_MILLI_CPU: Final = 100
DEFAULT_MEMORY: Final = 200 * 1024 * 1024
_NATIVE_DOMAIN: Final = "kubernetes.io/"
_QUOTA_PREFIX: Final = "requests."


class Accounting(Record):
    """The version-dependent rules for counting a pod's resources."""

    uses_pod_level_resources: bool = True
    """Whether `spec.resources` overrides the sum of the containers (gate PodLevelResources)."""
    resize_status: bool = True
    """Whether the resources in container statuses count too (InPlacePodVerticalScaling)."""
    pod_level_resize_status: bool = False
    """Whether the pod-level resources in the status count, in addition to those in the spec.

    The feature gate is InPlacePodLevelResourcesVerticalScaling.
    """
    resize_by_pod_sums: bool = False
    """Whether the requests of a resized pod are summed first and then compared (since 1.37).

    A container has three sets of requests: those in its spec, the allocated ones, and the actuated
    (applied) ones. If true, each set is summed over the containers, and the largest sum counts. If
    false, the largest of the three is taken for each container, and the results are summed.
    """
    status_includes_overhead: bool = False
    """Whether the resources in a pod's status already include its overhead (since 1.38).

    The overhead is then subtracted from them, so that it is not counted twice.
    """
    allocated_counts_alone: bool = False
    """Whether `status.allocatedResources` counts without `status.resources` (since 1.38)."""
    scoring_defaults_always: bool = False
    """Whether scoring uses default container requests even if the pod has pod-level requests.

    This is true since Kubernetes 1.38. The defaults then apply to every resource that
    `spec.resources` does not request.
    """
    nonzero_counts_sidecars: bool = True
    """Whether scoring counts the sidecars and pod-level requests of placed pods (since 1.32)."""
    ports_of_sidecars: bool = True
    """Whether the host ports of sidecars count (since 1.33)."""
    like_1_11: bool = False
    """Whether requests are counted as in Kubernetes 1.11.

    That version ignores sidecars, pod overhead and `spec.resources`. It also ignores the init
    containers of pods that are already on a node.
    """

    @classmethod
    def of(cls, release: Release) -> Self:
        return cls(
            uses_pod_level_resources=release.enabled("PodLevelResources"),
            resize_status=release.enabled("InPlacePodVerticalScaling"),
            pod_level_resize_status=release.enabled("InPlacePodLevelResourcesVerticalScaling"),
            resize_by_pod_sums=release.minor >= 37,
            status_includes_overhead=release.minor >= 38,
            allocated_counts_alone=release.minor >= 38,
            scoring_defaults_always=release.minor >= 38,
            nonzero_counts_sidecars=release.minor >= 32,
            ports_of_sidecars=release.minor >= 33,
        )


@lru_cache(maxsize=4096)
def is_extended_resource(resource: str) -> bool:
    """Return whether this is an extended resource, such as "nvidia.com/gpu".

    Upstream: pkg/apis/core/v1/helper IsExtendedResourceName.
    """
    return (
        "/" in resource
        and _NATIVE_DOMAIN not in resource
        and not resource.startswith(_QUOTA_PREFIX)
        # A ResourceQuota must be able to name it.
        and not label_key_error(_QUOTA_PREFIX + resource)
    )


@lru_cache(maxsize=4096)
def is_scalar_resource(resource: str) -> bool:
    """Return whether this is a scalar resource, such as huge pages or an extended resource.

    Upstream: pkg/scheduler/util IsScalarResourceName.
    """
    return (
        resource.startswith((HUGEPAGES, "attachable-volumes-"))
        or _NATIVE_DOMAIN in resource
        or is_extended_resource(resource)
    )


@lru_cache(maxsize=4096)
def is_tracked_resource(resource: str) -> bool:
    """Return whether the scheduler tracks this resource. Upstream: framework Resource.Add."""
    return resource in (CPU, MEMORY, EPHEMERAL_STORAGE) or is_scalar_resource(resource)


def supported_at_pod_level(resource: str) -> bool:
    """Return whether `spec.resources` may set the resource.

    Upstream: IsSupportedPodLevelResource.
    """
    return resource in (CPU, MEMORY) or resource.startswith(HUGEPAGES)


def to_thousandths(amounts: ResourceList) -> dict[str, int]:
    """Convert each quantity to thousandths of its unit. For example, cpu "2" becomes 2000."""
    return {name: to_milli(quantity) for name, quantity in amounts.items()}


def add_amounts(total: dict[str, int], more: Amounts) -> None:
    """Add each amount in `more` to `total`, in place."""
    for name, value in more.items():
        total[name] = total.get(name, 0) + value


def _take_maximum(total: dict[str, int], other: Amounts) -> None:
    """Raise each amount in `total` to at least its value in `other`, in place."""
    for name, value in other.items():
        if name not in total or value > total[name]:
            total[name] = value


def to_scheduler_units(
    thousandths: Amounts, written: Callable[[str], Iterable[Quantity]] = lambda _: ()
) -> dict[str, int]:
    """Convert amounts from thousandths to the scheduler's units.

    cpu stays in millicores. Other resources are rounded up to whole units. Resources that the
    scheduler does not track are dropped.

    `written` is needed only if an amount overflows 64 bits. It returns the resource's quantities as
    written in the manifest. A sum of several quantities wraps around, whereas a single quantity
    overflows as in `scheduler_amount`.
    """
    units = {
        name: value if name == CPU else -(-value // 1000)
        for name, value in thousandths.items()
        if is_tracked_resource(name)
    }
    for name, value in units.items():
        if not MIN_INT64 <= value <= MAX_INT64:
            quantities = list(written(name))
            is_single = len(quantities) == 1
            units[name] = scheduler_amount(name, quantities[0]) if is_single else wrap_int64(value)
    return units


def resize_infeasible(pod: Pod) -> bool:
    """Return whether the kubelet reports that the pod's resize can never fit on its node."""
    pending = pod.condition("PodResizePending")
    return pending is not None and pending.reason == "Infeasible"


def resize_may_evict(pod: Pod, release: Release) -> bool:
    """Return whether the pod's in-place resize is deferred, and may preempt pods on its node."""
    pending = pod.condition("PodResizePending")
    is_deferred = pending is not None and pending.reason == "Deferred"
    may_preempt = pod.spec.preemption_policy != "Never" and not pod.terminating
    return is_deferred and may_preempt and release.enabled(RESIZE_PREEMPTION_GATE)


class _ContainerWithStatus(Record):
    """A container's spec together with what the kubelet reports about the container."""

    spec: Container
    status: ContainerStatus | None
    infeasible: bool
    """Whether the pod's requested resize can never fit on the node."""


_RequestsOf = Callable[[_ContainerWithStatus], dict[str, int]]
"""A function that returns one container's requests in thousandths, as a new dict."""


def _spec_requests(container: _ContainerWithStatus) -> dict[str, int]:
    return to_thousandths(container.spec.resources.requests)


def _largest_requests(container: _ContainerWithStatus) -> dict[str, int]:
    """Return the requests that count for a resized container before Kubernetes 1.37.

    For each resource, this is the largest of the request in the spec, the allocated request and the
    actuated (applied) request. If the resize is infeasible, the spec is ignored.
    """
    status = container.status
    if status is None or status.resources is None:
        return _spec_requests(container)
    requests = {} if container.infeasible else _spec_requests(container)
    _take_maximum(requests, to_thousandths(status.resources.requests))
    _take_maximum(requests, to_thousandths(status.allocated_resources))
    return requests


def _allocated_requests(container: _ContainerWithStatus) -> dict[str, int]:
    """Return the requests that the kubelet has reserved for a container.

    If it reports none, the spec counts, unless the resize is infeasible.
    """
    if container.status is not None and container.status.allocated_resources:
        return to_thousandths(container.status.allocated_resources)
    return {} if container.infeasible else _spec_requests(container)


def _actuated_requests(container: _ContainerWithStatus) -> dict[str, int]:
    """Return the requests that are applied to the running container, or else the allocated ones."""
    resources = container.status.resources if container.status is not None else None
    if resources is not None and resources.requests:
        return to_thousandths(resources.requests)
    return _allocated_requests(container)


class _RequestAdder(Record):
    """The settings for adding up the requests of one pod's containers."""

    default_requests: Amounts
    """The amounts to assume, in thousandths, for resources that a container does not request."""
    statuses: Mapping[str, ContainerStatus] = field(default_factory=dict)
    """The statuses by container name; empty if only the spec counts."""
    infeasible: bool = False
    """Whether the pod's requested resize can never fit on the node."""
    init_statuses: bool = False
    """Whether the statuses of all init containers count, and not only sidecars' (since 1.37)."""

    def _container_requests(
        self, container: Container, requests_of: _RequestsOf, *, with_status: bool
    ) -> dict[str, int]:
        status = self.statuses.get(container.name) if with_status else None
        requests = requests_of(_ContainerWithStatus(container, status, self.infeasible))
        for name, value in self.default_requests.items():
            requests.setdefault(name, value)
        return requests

    def peak(self, pod: Pod, requests_of: _RequestsOf) -> dict[str, int]:
        """Return the peak total requests of the pod's containers, in thousandths of a unit.

        The peak is the largest total among containers that run at the same time.

        Upstream: AggregateContainerRequests.
        """
        total: dict[str, int] = {}
        for container in pod.spec.containers:
            add_amounts(total, self._container_requests(container, requests_of, with_status=True))
        if pod.spec.init_containers:
            sidecars: dict[str, int] = {}
            init_peak: dict[str, int] = {}
            for container in pod.spec.init_containers:
                with_status = container.restartable or self.init_statuses
                requests = self._container_requests(container, requests_of, with_status=with_status)
                # A sidecar keeps running beside later init containers and the regular ones.
                if container.restartable:
                    add_amounts(total, requests)
                    add_amounts(sidecars, requests)
                    requests = sidecars
                else:
                    add_amounts(requests, sidecars)
                _take_maximum(init_peak, requests)
            _take_maximum(total, init_peak)
        return total


def _status_may_differ(pod: Pod, accounting: Accounting) -> bool:
    """Return whether the pod's status may report resources that differ from its spec."""
    status = pod.status
    # Amounts for the whole pod are not compared here, so they always count as possibly different.
    if status.resources is not None or (status.allocated_resources and pod.spec.resources):
        return True
    # Since 1.37, an infeasible resize discards the spec even if no container reports resources.
    if accounting.resize_by_pod_sums and resize_infeasible(pod):
        return True
    for container_status in status.container_statuses:
        if _differs_from_spec(container_status, pod.spec.containers):
            return True
    for container_status in status.init_container_statuses:
        if _differs_from_spec(container_status, pod.spec.init_containers):
            return True
    return False


def _differs_from_spec(status: ContainerStatus, containers: Iterable[Container]) -> bool:
    """Return whether the kubelet reports requests that differ from the container's spec.

    `status` is the status of one of the `containers`. If none of them has its name, any reported
    resources count as different.
    """
    actuated = status.resources
    allocated = status.allocated_resources
    if actuated is None and not allocated:
        return False
    for container in containers:
        if container.name == status.name:
            spec_requests = container.resources.requests
            if allocated and allocated != spec_requests:
                return True
            return actuated is not None and actuated.requests != spec_requests
    return True


def _pod_status_requests(pod: Pod, accounting: Accounting) -> dict[str, int]:
    """Return the larger of the pod's actuated and allocated requests, in thousandths."""
    status = pod.status
    total = to_thousandths(status.resources.requests) if status.resources is not None else {}
    _take_maximum(total, to_thousandths(status.allocated_resources))
    if accounting.status_includes_overhead:
        for name in total.keys() & pod.spec.overhead.keys():
            total[name] = max(0, total[name] - to_milli(pod.spec.overhead[name]))
    return total


def _sum_with_statuses(
    pod: Pod, accounting: Accounting, default_requests: Amounts
) -> dict[str, int]:
    """Sum the container requests of a running pod, taking in-place resizes into account.

    The amounts in the pod's status count if they are larger than those in its spec. If the resize
    is infeasible, only the status counts.
    """
    status = pod.status
    infeasible = resize_infeasible(pod)
    statuses = {s.name: s for s in (*status.container_statuses, *status.init_container_statuses)}
    adder = _RequestAdder(default_requests, statuses, infeasible, accounting.resize_by_pod_sums)
    if not accounting.resize_by_pod_sums:
        return adder.peak(pod, _largest_requests)
    total = {} if infeasible else adder.peak(pod, _spec_requests)
    has_pod_totals = (
        status.allocated_resources and status.resources is not None and status.resources.requests
    )
    if accounting.pod_level_resize_status and has_pod_totals:
        _take_maximum(total, _pod_status_requests(pod, accounting))
    else:
        _take_maximum(total, adder.peak(pod, _actuated_requests))
        _take_maximum(total, adder.peak(pod, _allocated_requests))
    return total


def _pod_level_requests(pod: Pod, accounting: Accounting, *, use_status: bool) -> dict[str, int]:
    """Return the requests that the pod sets in `spec.resources`, in thousandths.

    They override the sum of the container requests. With `use_status`, larger amounts in the pod's
    status may count instead.
    """
    spec_requests = pod.spec.resources.requests if pod.spec.resources is not None else {}
    if not any(supported_at_pod_level(name) for name in spec_requests):
        return {}
    effective = to_thousandths(spec_requests)
    has_allocated = accounting.allocated_counts_alone and pod.status.allocated_resources
    has_status = pod.status.resources is not None or has_allocated
    names: Iterable[str] = spec_requests
    if use_status and accounting.pod_level_resize_status and has_status:
        if resize_infeasible(pod):
            effective = {}  # the spec will never be applied, so only the status counts
        _take_maximum(effective, _pod_status_requests(pod, accounting))
        if accounting.resize_by_pod_sums:
            names = effective  # since 1.37, a resource that only the status has counts too
    return {name: effective.get(name, 0) for name in names if supported_at_pod_level(name)}


def pod_requests(
    pod: Pod,
    accounting: Accounting,
    *,
    use_status: bool,
    default_requests: Amounts | None = None,
    pod_level: bool | None = None,
) -> dict[str, int]:
    """Return the pod's effective requests, in thousandths. Upstream: PodRequests.

    Set `use_status` for a pod on a node, to also count the amounts that the kubelet reports in its
    status. `default_requests` gives the amounts, in thousandths, to assume for missing container
    requests. `pod_level` overrides `accounting.uses_pod_level_resources`.
    """
    use_status = use_status and accounting.resize_status and _status_may_differ(pod, accounting)
    if use_status:
        total = _sum_with_statuses(pod, accounting, default_requests or {})
    else:
        total = _RequestAdder(default_requests or {}).peak(pod, _spec_requests)
    if pod_level is None:
        pod_level = accounting.uses_pod_level_resources
    if pod_level:
        total.update(_pod_level_requests(pod, accounting, use_status=use_status))
    if pod.spec.overhead:
        add_amounts(total, to_thousandths(pod.spec.overhead))
    return total


def pod_limits(pod: Pod, accounting: Accounting) -> dict[str, int]:
    """Return the pod's limits in thousandths of a unit, such as millicores. Upstream: PodLimits."""
    total = _RequestAdder({}).peak(
        pod, lambda container: to_thousandths(container.spec.resources.limits)
    )
    pod_resources = pod.spec.resources
    if accounting.uses_pod_level_resources and pod_resources is not None:
        limits = to_thousandths(pod_resources.limits)
        total |= {name: limits[name] for name in limits if supported_at_pod_level(name)}
    for name, value in to_thousandths(pod.spec.overhead).items():
        if total.get(name):  # A resource without a limit stays unlimited.
            total[name] += value
    return total


SCORING_DEFAULTS: Final[Amounts] = frozendict() | {
    CPU: DEFAULT_MILLI_CPU,
    MEMORY: DEFAULT_MEMORY * 1000,
}
"""The requests that scoring assumes for a container without any, in thousandths."""

_MAX_CACHED_SHAPES: Final = 16384
_requests_cache: Final[dict[tuple[object, ...], tuple[Amounts, PodSpec]]] = {}
"""Cache of total requests, shared by pods whose containers have equal requests.

The keys contain `id()` values of objects in a pod spec. Each entry holds a reference to that spec,
so that these ids are not reused.
"""


def counted_requests(
    pod: Pod, accounting: Accounting, *, use_status: bool, scoring_defaults: bool = False
) -> Amounts:
    """Return the pod's requests for the resources that the scheduler tracks, in its units.

    The result is shared, so do not modify it. Set `use_status` for a pod on a node. With
    `scoring_defaults`, missing requests get the defaults that scoring uses.
    """
    if accounting.like_1_11:  # that version ignores the init containers of a pod on a node
        return _count_requests_1_11(pod, with_init_containers=not use_status)
    spec = pod.spec
    # The cache is only for pods whose total depends on nothing but their containers' requests.
    if (
        spec.overhead
        or spec.resources is not None
        or (use_status and _status_may_differ(pod, accounting))
    ):
        return _count_requests(
            pod, accounting, use_status=use_status, scoring_defaults=scoring_defaults
        )
    # `api.pod` makes equal requests share one dict, whose id is a much faster key than its items.
    key_parts: list[object] = [scoring_defaults]
    for container in spec.containers:
        key_parts.append(id(container.resources.requests or None))
    for container in spec.init_containers:
        key_parts += container.restart_policy, id(container.resources.requests or None)
    cache_key = tuple(key_parts)
    cached = _requests_cache.get(cache_key)
    if cached is None:
        if len(_requests_cache) >= _MAX_CACHED_SHAPES:
            _requests_cache.clear()
        total = _count_requests(
            pod, accounting, use_status=False, scoring_defaults=scoring_defaults
        )
        cached = (total, spec)
        _requests_cache[cache_key] = cached
    return cached[0]


def _count_requests(
    pod: Pod, accounting: Accounting, *, use_status: bool, scoring_defaults: bool
) -> Amounts:
    """Compute the result of `counted_requests` without the cache."""
    defaults = SCORING_DEFAULTS if scoring_defaults else {}
    # Before 1.38, a pod with pod-level requests gets defaults only for resources that it does not
    # request anywhere.
    may_limit_defaults = (
        scoring_defaults
        and accounting.uses_pod_level_resources
        and not accounting.scoring_defaults_always
    )
    if may_limit_defaults and _pod_level_requests(pod, accounting, use_status=False):
        requests = pod_requests(pod, accounting, use_status=use_status)
        defaults = {name: value for name, value in defaults.items() if name not in requests}
    total = pod_requests(pod, accounting, use_status=use_status, default_requests=defaults)
    return to_scheduler_units(total, lambda name: _quantities_in_spec(pod, name))


def _count_requests_1_11(pod: Pod, *, with_init_containers: bool) -> Amounts:
    """Return the sum of the pod's container requests, as Kubernetes 1.11 counts it.

    With `with_init_containers`, an init container's request replaces the sum if it is larger.
    Upstream: pkg/scheduler/algorithm/predicates/predicates.go (v1.11.10), GetResourceRequest;
    pkg/scheduler/cache/node_info.go, calculateResource.
    """
    total = _sum_rounded(tuple([tuple(c.resources.requests.items()) for c in pod.spec.containers]))
    if with_init_containers and pod.spec.init_containers:
        total = {**total}  # A copy, because the sum is cached.
        for container in pod.spec.init_containers:
            for name, quantity in container.resources.requests.items():
                value = scheduler_amount(name, quantity) if is_tracked_resource(name) else 0
                if value > total.get(name, 0):
                    total[name] = value
    return total


@lru_cache(maxsize=16384)
def _sum_rounded(containers: tuple[tuple[tuple[str, Quantity], ...], ...]) -> Amounts:
    """Sum the requests of containers. Each request is first rounded up to the scheduler's units.

    `containers` holds the (resource, quantity) pairs of each container.
    """
    total: dict[str, int] = {}
    for requests in containers:
        for name, quantity in requests:
            if is_tracked_resource(name):
                total[name] = total.get(name, 0) + scheduler_amount(name, quantity)
    return total


def _quantities_in_spec(pod: Pod, resource: str) -> list[Quantity]:
    """Return every request and overhead for this resource in the pod's spec."""
    spec = pod.spec
    resource_lists = [
        container.resources.requests for container in (*spec.containers, *spec.init_containers)
    ]
    resource_lists.append(spec.overhead)
    if spec.resources is not None:
        resource_lists.append(spec.resources.requests)
    return [amounts[resource] for amounts in resource_lists if resource in amounts]
