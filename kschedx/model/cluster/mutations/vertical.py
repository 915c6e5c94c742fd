"""Computes the requests and limits that a VerticalPodAutoscaler's webhook gives a new pod.

A pod whose template asks for 100m cpu may be created with the recommended 2 cpu, and then not fit.
The recommendation, or "target", is adjusted to the namespace's LimitRanges and to the autoscaler's
`minAllowed` and `maxAllowed`. Amounts are integers: millicores of cpu, and bytes of memory.

Upstream: autoscaler/vertical-pod-autoscaler, pkg/utils/vpa/{capping,limit_and_request_scaling}.go
and pkg/admission-controller/resource/pod/recommendation (1.8.1).
Differences: without a recommendation, the requests are raised to `minAllowed`, as the first one
will do. New bounds count at once, not from the recommender's next pass. A startup boost never ends.
"""

from collections.abc import Iterator, Mapping, Sequence
from itertools import product
from typing import Final

from kschedx.base.caching import cached_for_last
from kschedx.model.api.additions import Addition, AdditionSource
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
from kschedx.model.cluster.mutations.example import example_workload_of
from kschedx.model.cluster.mutations.examples import examples_in
from kschedx.model.cluster.mutations.mutation import with_amount
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.model.ecosystem.injectors import LIMITS, REQUESTS
from kschedx.model.snapshot.admission.admit import Admission
from kschedx.model.snapshot.snapshot import Snapshot, with_annotation

_REQUESTS_ONLY: Final = "RequestsOnly"

_Targets = Mapping[str, Mapping[str, int]]
"""The recommended requests in whole units, by container and resource."""


@cached_for_last
def _autoscalers_by_workload(
    items: Mapping[str, VerticalPodAutoscaler],
) -> dict[Owner, VerticalPodAutoscaler]:
    """Return the autoscaler of each workload. Of several that set requests, the oldest counts."""

    def rank(item: VerticalPodAutoscaler) -> tuple[bool, str, str]:
        # "~" sorts after any timestamp: an autoscaler that is only in a manifest is the newest.
        return item.is_off, item.metadata.creation_timestamp or "~", item.name

    # The best rank comes last, and so overwrites the others.
    return {
        Owner(item.spec.target_ref.kind, item.namespace, item.spec.target_ref.name): item
        for item in sorted(items.values(), key=rank, reverse=True)
    }


def autoscaler_of(workload: Owner | None, snapshot: Snapshot) -> VerticalPodAutoscaler | None:
    """Return the workload's VerticalPodAutoscaler; None if the snapshot has none for it."""
    autoscalers = snapshot.all(VerticalPodAutoscaler)
    if workload is None or not autoscalers:
        return None
    kind_without_group = workload.kind.partition(".")[0]
    if autoscaler := _autoscalers_by_workload(autoscalers).get(
        workload._replace(kind=kind_without_group)
    ):
        return autoscaler
    # The autoscaler may target an operator's resource above the workload. Then only an annotation
    # of the workload's pods names it.
    example = examples_in(snapshot).of_workload(workload)
    name = VpaUpdates.of(example.pod).autoscaler if example else ""
    return autoscalers.get(f"{workload.namespace}/{name}")


def with_same_target(
    autoscaler: VerticalPodAutoscaler, snapshot: Snapshot
) -> list[VerticalPodAutoscaler]:
    """Return an autoscaler and all others with the same target, sorted by name."""
    items = snapshot.in_namespace(VerticalPodAutoscaler, autoscaler.namespace)
    target = autoscaler.spec.target_ref
    return [
        item
        for _, item in sorted(items.items())
        if (item.spec.target_ref.kind, item.spec.target_ref.name) == (target.kind, target.name)
    ]


def _lacks_webhook(snapshot: Snapshot) -> bool:
    """Return whether neither a webhook nor a pod shows that recommendations are applied."""
    configurations = snapshot.all(MutatingWebhookConfiguration).values()
    names = (webhook.name for item in configurations for webhook in item.webhooks)
    return (
        snapshot.was_read(MutatingWebhookConfiguration)
        and not any(name.endswith(VPA_WEBHOOK) for name in names)
        and not examples_in(snapshot).has_autoscaled_pods
    )


def _original_autoscaler(
    autoscaler: VerticalPodAutoscaler, snapshot: Snapshot
) -> VerticalPodAutoscaler:
    """Return the autoscaler before any manifest or fix has changed it."""
    key = f"{autoscaler.namespace}/{autoscaler.name}"
    return examples_in(snapshot).snapshot.get(VerticalPodAutoscaler, key) or autoscaler


def _was_on_before_newest_pod(
    autoscaler: VerticalPodAutoscaler, pod: Pod, snapshot: Snapshot
) -> bool:
    """Return whether the autoscaler is on, and is older than the newest pod of `pod`'s workload.

    If so, a working webhook would have changed that pod.
    """
    workload = example_workload_of(pod, snapshot)
    original = _original_autoscaler(autoscaler, snapshot)
    example = workload and examples_in(snapshot).of_workload(workload)
    pod_created = example.pod.metadata.creation_timestamp if example else None
    autoscaler_created = original.metadata.creation_timestamp or ""
    # Timestamps are compared as text. If either is unknown, and so empty, the result is False.
    return not original.is_off and "" < autoscaler_created < (pod_created or "")


def with_recommendation(
    pod: Pod, autoscaler: VerticalPodAutoscaler, admission: Admission, earlier: Sequence[Addition]
) -> tuple[Pod, list[Addition]]:
    """Return the pod with the autoscaler's requests and limits, and a record of those changes.

    `earlier` has what admission has added to the pod so far. It tells which containers have an
    older recommendation already, copied from an existing pod.
    """
    subject = f"VerticalPodAutoscaler {autoscaler.name}"
    lacks_webhook = _lacks_webhook(admission.snapshot)
    if lacks_webhook and _was_on_before_newest_pod(autoscaler, pod, admission.snapshot):
        return pod, [
            Addition(AdditionSource.UNKNOWN, f"{subject} changes no pod, as it has no webhook")
        ]

    limit_ranges = admission.limit_ranges.get(pod.namespace, ())
    range_items = [item for limit_range in limit_ranges for item in limit_range.spec.limits]
    container_ranges = [item for item in range_items if item.type == "Container"]
    pod_ranges = [item for item in range_items if item.type == "Pod"]
    targets, doubts = _recommended_targets(pod, autoscaler, admission.snapshot, earlier)
    for pod_range, resource in product(pod_ranges, (CPU, MEMORY)):
        targets = _within_pod_limit_range(targets, resource, pod, pod_range)

    containers = []
    additions = []
    updated_resources = {}  # by the position of the container
    for position, written in enumerate(pod.spec.containers):
        recommended = targets[written.name]
        requests = dict(_new_requests(written, recommended, autoscaler, container_ranges))
        container = _with_requests(written, requests, autoscaler)
        if (boosted := _boosted_cpu(container, autoscaler)) is not None:
            requests[CPU] = boosted
            container = _with_requests(written, requests, autoscaler)
            pod = with_annotation(pod, STARTUP_BOOST, "true")
        containers.append(container)
        updated_resources[position] = list(requests)
        if container != written:
            is_known = recommended or boosted is not None
            source = AdditionSource.VPA if is_known else AdditionSource.VPA_MINIMUM
            additions.append(Addition(source, autoscaler.name, written.name, written.resources))
    if not any(updated_resources.values()):
        return pod, []

    # The real webhook lists its changes in this annotation too.
    pod = with_annotation(pod, VPA_UPDATES, VpaUpdates(autoscaler.name, updated_resources).text)
    if additions and lacks_webhook:
        doubts.append(f"{subject} changes new pods, although it has no webhook")
    additions += (Addition(AdditionSource.UNKNOWN, doubt) for doubt in dict.fromkeys(doubts))
    return pod.with_spec(containers=tuple(containers)), additions


def _recommended_targets(
    pod: Pod, autoscaler: VerticalPodAutoscaler, snapshot: Snapshot, earlier: Sequence[Addition]
) -> tuple[_Targets, list[str]]:
    """Return the recommended requests of the pod's containers, and clauses on what is assumed.

    The status has targets that were capped by the bounds in the cluster. If a manifest or a fix has
    widened a bound that capped a target, the target is derived again from `uncappedTarget`.
    """
    already_recommended = {each.container for each in earlier if each.source is AdditionSource.VPA}
    original = _original_autoscaler(autoscaler, snapshot)
    targets = {}
    doubts = []
    for container in pod.spec.containers:
        recommendation = autoscaler.recommendation_for(container.name)
        old_policy = original.policy_for(container.name)
        new_policy = autoscaler.policy_for(container.name)
        quantities = recommendation.target or (
            container.resources.requests if container.name in already_recommended else {}
        )
        amounts = {name: scheduler_amount(name, quantities[name]) for name in quantities}
        for resource in filter(new_policy.controls, recommendation.target):
            target = amounts[resource]
            old_min, old_max = old_policy.bounds(resource)
            # The target sits on an old bound, and the new policy allows a value beyond it. A bound
            # of 0 is not set, and `capped(resource, 0)` is the lowest value that is allowed.
            may_fall = 0 < target == old_min and new_policy.capped(resource, 0) < target
            may_rise = 0 < target == old_max and new_policy.capped(resource, target + 1) > target
            if (may_fall or may_rise) and resource in recommendation.uncapped_target:
                uncapped = scheduler_amount(resource, recommendation.uncapped_target[resource])
                amounts[resource] = new_policy.capped(resource, uncapped)
            elif may_fall or may_rise:
                doubts.append(
                    f"VerticalPodAutoscaler {autoscaler.name} still recommends "
                    f"{quantities[resource]} {resource}, which was its bound"
                )
        targets[container.name] = amounts
    return targets, doubts


def _within_pod_limit_range(
    targets: _Targets, resource: str, pod: Pod, pod_range: LimitRangeItem
) -> _Targets:
    """Scale the containers' targets for a resource, so that the pod's sums suit a LimitRange."""
    if not any(resource in amounts for amounts in targets.values()):
        return targets
    requests = {}  # by the name of the container
    total_limit = 0
    for container in pod.spec.containers:
        request, limit = _request_and_limit(container, resource)
        target = targets[container.name].get(resource, request)
        requests[container.name] = target
        if limit:  # a limit keeps its proportion to the request
            total_limit += limit * target // (request or limit)
    minimum = scheduler_amount(resource, pod_range.min.get(resource, 0))
    maximum = scheduler_amount(resource, pod_range.max.get(resource, 0))
    total_request = sum(requests.values())
    nonzero = {name: amount for name, amount in requests.items() if amount}
    if total_limit and 0 < total_request < minimum:
        # The double negation rounds up, so that the sum reaches the minimum.
        scaled = {name: -(-amount * minimum // total_request) for name, amount in nonzero.items()}
    elif 0 < maximum < total_limit:
        scaled = {name: amount * maximum // total_limit for name, amount in nonzero.items()}
    else:
        return targets
    new_targets = dict(targets)
    for name, amount in scaled.items():
        new_targets[name] = {**targets[name], resource: amount}
    return new_targets


def _request_and_limit(container: Container, resource: str) -> tuple[int, int]:
    """Return a container's request and limit for a resource, with 0 for one that is not set."""
    request = scheduler_amount(resource, container.resources.requests.get(resource, 0))
    limit = scheduler_amount(resource, container.resources.limits.get(resource, 0))
    return request, limit


def _new_requests(
    container: Container,
    recommended: Mapping[str, int],
    autoscaler: VerticalPodAutoscaler,
    container_ranges: Sequence[LimitRangeItem],
) -> Iterator[tuple[str, int]]:
    """Yield the resources that the autoscaler sets in a container, each with its new request."""
    policy = autoscaler.policy_for(container.name)
    if autoscaler.is_off:
        return
    for resource in filter(policy.controls, (CPU, MEMORY)):
        request, limit = _request_and_limit(container, resource)
        # Without a recommendation, only a request below `minAllowed` changes.
        if resource not in recommended and policy.bounds(resource)[0] <= request:
            continue
        target = recommended.get(resource, 0)
        target = _within_limit_range(target, resource, container, container_ranges)
        target = policy.capped(resource, target)
        if limit and policy.controlled_values == _REQUESTS_ONLY:
            target = min(target, limit)  # the limit stays, and a request must not exceed it
        yield resource, target


def _within_limit_range(
    target: int, resource: str, container: Container, container_ranges: Sequence[LimitRangeItem]
) -> int:
    """Return the request nearest to `target` that the LimitRanges allow for a container."""
    request, limit = _request_and_limit(container, resource)
    for item in container_ranges:
        target = max(target, scheduler_amount(resource, item.min.get(resource, 0)))
        if limit and resource in item.max:
            # The maximum bounds the limit, which grows in proportion to the request.
            max_limit = scheduler_amount(resource, item.max[resource])
            target = min(target, max_limit * (request or limit) // limit)
    return target


def _boosted_cpu(container: Container, autoscaler: VerticalPodAutoscaler) -> int | None:
    """Return the container's cpu request during the startup boost; None if it gets no boost."""
    boost = autoscaler.policy_for(container.name).startup_boost or autoscaler.spec.startup_boost
    if boost is None or boost.cpu is None:
        return None
    request = scheduler_amount(CPU, container.resources.requests.get(CPU, 0))
    return request * (boost.cpu.factor or 1) + scheduler_amount(CPU, boost.cpu.quantity or 0)


def _with_requests(
    container: Container, requests: Mapping[str, int], autoscaler: VerticalPodAutoscaler
) -> Container:
    """Return the container with these requests.

    Each limit keeps its proportion to the request, unless the policy says RequestsOnly.
    """
    scales_limits = autoscaler.policy_for(container.name).controlled_values != _REQUESTS_ONLY
    for resource, new_request in requests.items():
        request, limit = _request_and_limit(container, resource)
        if new_request == request:
            continue
        container = with_amount(container, REQUESTS, resource, format_exact(resource, new_request))
        if limit and scales_limits:
            scaled = limit * new_request // request if request else new_request
            container = with_amount(container, LIMITS, resource, format_exact(resource, scaled))
        elif 0 < limit < new_request:  # a boost stays within a limit that may not change
            container = with_amount(container, REQUESTS, resource, format_exact(resource, limit))
    return container
