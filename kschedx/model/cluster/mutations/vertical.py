"""The requests and limits that a VerticalPodAutoscaler gives a new pod.

Upstream: autoscaler/vertical-pod-autoscaler, pkg/utils/vpa/{capping,limit_and_request_scaling}.go
and pkg/admission-controller/resource/pod/recommendation (1.8.1).
Differences: without a recommendation, the requests are raised to `minAllowed`, as the first one
will do. New bounds count at once, not from the recommender's next pass. A startup boost never ends.
"""

from collections.abc import Iterator, Mapping, Sequence
from itertools import product
from typing import Final

from kschedx.base.caching import cached_for_last
from kschedx.model.api.pod import Container, Pod
from kschedx.model.api.policy import LimitRangeItem
from kschedx.model.api.quantity import CPU, MEMORY, format_exact, scheduler_amount
from kschedx.model.api.vertical_autoscaler import (
    STARTUP_BOOST,
    VPA_UPDATES,
    VPA_WEBHOOK,
    VerticalPodAutoscaler,
    VpaUpdates,
)
from kschedx.model.api.webhooks import MutatingWebhookConfiguration
from kschedx.model.cluster.mutations.addition import Addition, AdditionSource
from kschedx.model.cluster.mutations.example import example_workload_of
from kschedx.model.cluster.mutations.examples import examples_in
from kschedx.model.cluster.mutations.mutation import with_amount
from kschedx.model.cluster.ownership import Owner
from kschedx.model.ecosystem.injectors import LIMITS, REQUESTS
from kschedx.model.snapshot.admission.admit import Admission
from kschedx.model.snapshot.snapshot import Snapshot, with_annotation

_REQUESTS_ONLY: Final = "RequestsOnly"

_Targets = Mapping[str, Mapping[str, int]]
"""The recommended requests in whole units, by container and resource."""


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


def with_same_target(
    autoscaler: VerticalPodAutoscaler, snapshot: Snapshot
) -> list[VerticalPodAutoscaler]:
    """Return an autoscaler and all others with the same target, sorted by name."""
    items = snapshot.in_namespace(VerticalPodAutoscaler, autoscaler.namespace)
    target = autoscaler.spec.target_ref
    return [item for _, item in sorted(items.items()) if item.spec.target_ref == target]


def _lacks_webhook(snapshot: Snapshot) -> bool:
    """Return whether neither a webhook nor a pod shows that recommendations are applied."""
    configurations = snapshot.all(MutatingWebhookConfiguration).values()
    names = (webhook.name for item in configurations for webhook in item.webhooks)
    return (
        snapshot.read(MutatingWebhookConfiguration)
        and not any(name.endswith(VPA_WEBHOOK) for name in names)
        and not examples_in(snapshot).has_autoscaled_pods
    )


def _as_read(autoscaler: VerticalPodAutoscaler, snapshot: Snapshot) -> VerticalPodAutoscaler:
    """Return the autoscaler before any manifest or fix has changed it."""
    key = f"{autoscaler.namespace}/{autoscaler.name}"
    return examples_in(snapshot).snapshot.get(VerticalPodAutoscaler, key) or autoscaler


def _has_ignored(autoscaler: VerticalPodAutoscaler, pod: Pod, snapshot: Snapshot) -> bool:
    """Return whether the autoscaler was on when the newest pod like this one was created."""
    workload = example_workload_of(pod, snapshot)
    old = _as_read(autoscaler, snapshot)
    example = workload and examples_in(snapshot).of_workload(workload)
    created = example.pod.metadata.creation_timestamp if example else None
    return not old.is_off and "" < (old.metadata.creation_timestamp or "") < (created or "")


def with_recommendation(
    pod: Pod, autoscaler: VerticalPodAutoscaler, admission: Admission, earlier: Sequence[Addition]
) -> tuple[Pod, list[Addition]]:
    """Return an admitted pod with the autoscaler's requests and limits, and those changes.

    The `earlier` additions tell which containers have an older recommendation already.
    """
    subject = f"VerticalPodAutoscaler {autoscaler.name}"
    lacks_webhook = _lacks_webhook(admission.snapshot)
    if lacks_webhook and _has_ignored(autoscaler, pod, admission.snapshot):
        return pod, [
            Addition(AdditionSource.UNKNOWN, f"{subject} changes no pod, as it has no webhook")
        ]
    ranges = admission.limit_ranges.get(pod.namespace, ())
    items = [item for each in ranges for item in each.spec.limits]
    bounds = [item for item in items if item.type == "Container"]
    targets, doubts = _targets(pod, autoscaler, admission.snapshot, earlier)
    for item, name in product((item for item in items if item.type == "Pod"), (CPU, MEMORY)):
        targets = _within_pod_limit_range(targets, name, pod, item)
    containers = []
    additions = []
    updated = {}
    for position, written in enumerate(pod.spec.containers):
        recommended = targets[written.name]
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
    if additions and lacks_webhook:
        doubts.append(f"{subject} changes new pods, although it has no webhook")
    additions += (Addition(AdditionSource.UNKNOWN, doubt) for doubt in dict.fromkeys(doubts))
    return pod.with_spec(containers=tuple(containers)), additions


def _targets(
    pod: Pod, autoscaler: VerticalPodAutoscaler, snapshot: Snapshot, earlier: Sequence[Addition]
) -> tuple[_Targets, list[str]]:
    """Return what the recommender gives with the present bounds, and what is assumed for that."""
    carried = {each.container for each in earlier if each.source is AdditionSource.VPA}
    as_read = _as_read(autoscaler, snapshot)
    targets = {}
    doubts = []
    for container in pod.spec.containers:
        found = autoscaler.recommendation_for(container.name)
        old = as_read.policy_for(container.name)
        new = autoscaler.policy_for(container.name)
        stated = found.target or (container.resources.requests if container.name in carried else {})
        targets[container.name] = wanted = {
            name: scheduler_amount(name, stated[name]) for name in stated
        }
        for name in filter(new.controls, found.target):
            target = wanted[name]
            (least, most) = old.bounds(name)
            may_fall = 0 < target == least and new.capped(name, 0) < target
            may_rise = 0 < target == most and new.capped(name, target + 1) > target
            if (may_fall or may_rise) and name in found.uncapped_target:
                wanted[name] = new.capped(name, scheduler_amount(name, found.uncapped_target[name]))
            elif may_fall or may_rise:
                doubts.append(
                    f"VerticalPodAutoscaler {autoscaler.name} still recommends {stated[name]} "
                    f"{name}, which was its bound"
                )
    return targets, doubts


def _within_pod_limit_range(
    targets: _Targets, name: str, pod: Pod, item: LimitRangeItem
) -> _Targets:
    """Scale the containers' targets for a resource, so that their sum suits a LimitRange."""
    if not any(name in each for each in targets.values()):
        return targets
    wanted = {}
    limits = 0
    for container in pod.spec.containers:
        request, limit = _request_and_limit(container, name)
        wanted[container.name] = target = targets[container.name].get(name, request)
        limits += limit and limit * target // (request or limit)
    least, most = (scheduler_amount(name, each.get(name, 0)) for each in (item.min, item.max))
    total = sum(wanted.values())
    if limits and 0 < total < least:
        scaled = {key: -(-each * least // total) for key, each in wanted.items() if each}
    elif 0 < most < limits:
        scaled = {key: each * most // limits for key, each in wanted.items() if each}
    else:
        return targets
    return {**targets, **{key: {**targets[key], name: each} for key, each in scaled.items()}}


def _request_and_limit(container: Container, name: str) -> tuple[int, int]:
    stated = container.resources
    return scheduler_amount(name, stated.requests.get(name, 0)), scheduler_amount(
        name, stated.limits.get(name, 0)
    )


def _requests(
    container: Container,
    recommended: Mapping[str, int],
    autoscaler: VerticalPodAutoscaler,
    bounds: Sequence[LimitRangeItem],
) -> Iterator[tuple[str, int]]:
    """Yield the resources that the autoscaler sets in a container, each with its request."""
    policy = autoscaler.policy_for(container.name)
    for name in () if autoscaler.is_off else filter(policy.controls, (CPU, MEMORY)):
        request, limit = _request_and_limit(container, name)
        if name not in recommended and policy.bounds(name)[0] <= request:
            continue
        wanted = _within_limit_range(recommended.get(name, 0), name, container, bounds)
        wanted = policy.capped(name, wanted)
        yield (
            name,
            min(wanted, limit) if limit and policy.controlled_values == _REQUESTS_ONLY else wanted,
        )


def _within_limit_range(
    wanted: int, name: str, container: Container, bounds: Sequence[LimitRangeItem]
) -> int:
    """Return the nearest request that a LimitRange allows, with a limit in the same proportion."""
    request, limit = _request_and_limit(container, name)
    for item in bounds:
        wanted = max(wanted, scheduler_amount(name, item.min.get(name, 0)))
        if limit and name in item.max:
            wanted = min(
                wanted, scheduler_amount(name, item.max[name]) * (request or limit) // limit
            )
    return wanted


def _boosted_cpu(container: Container, autoscaler: VerticalPodAutoscaler) -> int | None:
    boost = autoscaler.policy_for(container.name).startup_boost or autoscaler.spec.startup_boost
    if boost is None or boost.cpu is None:
        return None
    request = scheduler_amount(CPU, container.resources.requests.get(CPU, 0))
    return request * (boost.cpu.factor or 1) + scheduler_amount(CPU, boost.cpu.quantity or 0)


def _with_requests(
    container: Container, requests: Mapping[str, int], autoscaler: VerticalPodAutoscaler
) -> Container:
    """Set these requests. Each limit keeps its proportion to the request."""
    scales_limits = autoscaler.policy_for(container.name).controlled_values != _REQUESTS_ONLY
    for name, wanted in requests.items():
        request, limit = _request_and_limit(container, name)
        if wanted == request:
            continue
        container = with_amount(container, REQUESTS, name, format_exact(name, wanted))
        if limit and scales_limits:
            scaled = limit * wanted // request if request else wanted
            container = with_amount(container, LIMITS, name, format_exact(name, scaled))
        elif 0 < limit < wanted:  # a boost stays within a limit that may not change
            container = with_amount(container, REQUESTS, name, format_exact(name, limit))
    return container
