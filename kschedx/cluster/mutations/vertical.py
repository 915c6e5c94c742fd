"""The requests and limits that a VerticalPodAutoscaler gives a new pod.

Upstream: autoscaler/vertical-pod-autoscaler, pkg/utils/vpa/{capping,limit_and_request_scaling}.go
and pkg/admission-controller/resource/pod/recommendation (1.8.1).
Differences: the bounds of a LimitRange for whole pods are ignored. Without a recommendation, the
requests are raised to `minAllowed`, as the first one will do. A startup boost never ends.
"""

from collections.abc import Iterator, Mapping, Sequence
from typing import Final

from kschedx.api.caching import cached_for_last
from kschedx.api.pod import Container, Pod, ResourceList
from kschedx.api.policy import LimitRangeItem
from kschedx.api.quantity import CPU, MEMORY, amount, exact
from kschedx.api.vertical_autoscaler import (
    STARTUP_BOOST,
    VPA_UPDATES,
    VerticalPodAutoscaler,
    VpaUpdates,
)
from kschedx.cluster.mutations.addition import Addition, AdditionSource
from kschedx.cluster.mutations.examples import examples_in
from kschedx.cluster.mutations.mutation import with_amount
from kschedx.cluster.ownership import Owner
from kschedx.ecosystem.injectors import LIMITS, REQUESTS
from kschedx.snapshot.admission.admit import Admission
from kschedx.snapshot.snapshot import Snapshot, with_annotation

_REQUESTS_ONLY: Final = "RequestsOnly"


@cached_for_last
def _by_target(items: Mapping[str, VerticalPodAutoscaler]) -> dict[Owner, VerticalPodAutoscaler]:
    """Return the autoscaler of each workload. Of several that set requests, the oldest counts."""

    def rank(item: VerticalPodAutoscaler) -> tuple[bool, str, str]:
        return item.is_off, item.metadata.creation_timestamp or "~", item.name

    return {
        Owner(item.spec.target_ref.kind, item.namespace, item.spec.target_ref.name): item
        for item in sorted(items.values(), key=rank, reverse=True)
    }


def autoscaler_of(workload: Owner | None, snapshot: Snapshot) -> VerticalPodAutoscaler | None:
    """Return the workload's VerticalPodAutoscaler, if one was read.

    Its target may be an operator's resource above the workload. Then only the pods name it.
    """
    items = snapshot.all(VerticalPodAutoscaler)
    if workload is None or not items:
        return None
    if found := _by_target(items).get(workload._replace(kind=workload.kind.partition(".")[0])):
        return found
    example = examples_in(snapshot).of_workload(workload)
    name = VpaUpdates.of(example.pod).autoscaler if example else ""
    return items.get(f"{workload.namespace}/{name}")


def with_recommendation(
    pod: Pod, autoscaler: VerticalPodAutoscaler, admission: Admission, earlier: Sequence[Addition]
) -> tuple[Pod, list[Addition]]:
    """Return an admitted pod with the autoscaler's requests and limits, and those changes.

    The `earlier` additions tell which containers have an older recommendation already.
    """
    carried = {each.container for each in earlier if each.source is AdditionSource.VPA}
    ranges = admission.limit_ranges.get(pod.namespace, ())
    bounds = [item for each in ranges for item in each.spec.limits if item.type == "Container"]
    containers, additions, updated = [], [], {}
    for position, written in enumerate(pod.spec.containers):
        recommended = autoscaler.recommended_for(written.name)
        if written.name in carried:
            recommended = recommended or written.resources.requests
        requests = dict(_requests(written, recommended, autoscaler, bounds))
        container = _with_requests(written, requests, autoscaler)
        if (boosted := _boosted_cpu(container, autoscaler)) is not None:
            requests[CPU] = boosted
            container = _with_requests(written, requests, autoscaler)
            pod = with_annotation(pod, STARTUP_BOOST, "true")
        containers.append(container)
        updated[position] = list(requests)
        if container != written:
            is_known = recommended or boosted is not None
            source = AdditionSource.VPA if is_known else AdditionSource.VPA_MINIMUM
            additions.append(Addition(source, autoscaler.name, written.name, written.resources))
    if not any(updated.values()):
        return pod, []
    pod = with_annotation(pod, VPA_UPDATES, VpaUpdates(autoscaler.name, updated).text)
    return pod.with_spec(containers=tuple(containers)), additions


def _requests(
    container: Container,
    recommended: ResourceList,
    autoscaler: VerticalPodAutoscaler,
    bounds: Sequence[LimitRangeItem],
) -> Iterator[tuple[str, int]]:
    """Yield the resources that the autoscaler sets in a container, each with its request."""
    policy, stated = autoscaler.policy_for(container.name), container.resources
    for name in () if autoscaler.is_off else filter(policy.controls, (CPU, MEMORY)):
        least, most = (
            amount(name, each.get(name, 0)) for each in (policy.min_allowed, policy.max_allowed)
        )
        request, limit = (
            amount(name, each.get(name, 0)) for each in (stated.requests, stated.limits)
        )
        if name not in recommended and least <= request:
            continue
        wanted = _within_limit_range(
            amount(name, recommended.get(name, 0)), name, container, bounds
        )
        wanted = min(max(wanted, least), most or max(wanted, least))
        yield (
            name,
            min(wanted, limit) if limit and policy.controlled_values == _REQUESTS_ONLY else wanted,
        )


def _within_limit_range(
    wanted: int, name: str, container: Container, bounds: Sequence[LimitRangeItem]
) -> int:
    """Return the nearest request that a LimitRange allows, with a limit in the same proportion."""
    stated = container.resources
    limit = amount(name, stated.limits.get(name, 0))
    request = amount(name, stated.requests.get(name, 0)) or limit
    for item in bounds:
        wanted = max(wanted, amount(name, item.min.get(name, 0)))
        if limit and name in item.max:
            wanted = min(wanted, amount(name, item.max[name]) * request // limit)
    return wanted


def _boosted_cpu(container: Container, autoscaler: VerticalPodAutoscaler) -> int | None:
    boost = autoscaler.policy_for(container.name).startup_boost or autoscaler.spec.startup_boost
    if boost is None or boost.cpu is None:
        return None
    request = amount(CPU, container.resources.requests.get(CPU, 0))
    return request * (boost.cpu.factor or 1) + amount(CPU, boost.cpu.quantity or 0)


def _with_requests(
    container: Container, requests: Mapping[str, int], autoscaler: VerticalPodAutoscaler
) -> Container:
    """Set these requests. Each limit keeps its proportion to the request."""
    stated = container.resources
    scales_limits = autoscaler.policy_for(container.name).controlled_values != _REQUESTS_ONLY
    for name, wanted in requests.items():
        request, limit = (
            amount(name, each.get(name, 0)) for each in (stated.requests, stated.limits)
        )
        if wanted == request:
            continue
        container = with_amount(container, REQUESTS, name, exact(name, wanted))
        if limit and scales_limits:
            scaled = limit * wanted // request if request else wanted
            container = with_amount(container, LIMITS, name, exact(name, scaled))
        elif 0 < limit < wanted:  # a boost stays within a limit that may not change
            container = with_amount(container, REQUESTS, name, exact(name, limit))
    return container
