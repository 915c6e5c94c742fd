"""The API server's rules for `spec.resources`, the requests and limits of a whole pod.

For example, a pod may not request less than its containers together. The rules apply to a pod
template as it is written, and again to each pod, once its missing requests are filled in. So a
Deployment can be stored although all its pods are refused.

Upstream: pkg/apis/core/validation validatePodResources, validatePodResourceConsistency (v1.34.3).
Differences: the typed pod has no `os`, so the rule on Windows is checked in the manifest.
"""

from collections.abc import Iterator
from typing import Final

from kschedx.base.record import Record
from kschedx.model.api.pod import Pod, ResourceRequirements
from kschedx.model.api.quantity import HUGEPAGES, Quantity, format_exact, scheduler_amount, to_nano
from kschedx.model.api.release import Release
from kschedx.model.cluster.scheduling.accounting import supported_at_pod_level
from kschedx.model.snapshot.admission.defaults import peak_totals

_TESTS_INIT_LIMITS: Final = 38
"""The first minor version with the gate PodLevelResourcesFixInitContainerLimits."""


class PodLevelProblem(Record):
    """A field of `spec.resources` that the API server refuses."""

    path: tuple[str, ...]
    """The field's keys below `spec.resources`, such as ("requests", "cpu")."""
    message: str


def pod_level_problems(pod: Pod, release: Release) -> Iterator[PodLevelProblem]:
    """Yield what is invalid in the pod's `spec.resources`."""
    stated = pod.spec.resources
    # Without the gate, the server drops the field.
    if stated is None or not release.enabled("PodLevelResources"):
        return
    if stated.claims:
        yield PodLevelProblem(("claims",), "only a container may have claims, not spec.resources")
    for side, amounts in (("limits", stated.limits), ("requests", stated.requests)):
        for name in sorted(amounts):
            if not supported_at_pod_level(name):
                message = f"spec.resources may have only cpu, memory and huge pages, not {name}"
                yield PodLevelProblem((side, name), message)
    yield from _requests_against_limits(pod, stated)
    yield from _pod_against_containers(pod, stated, release)


def _requests_against_limits(pod: Pod, stated: ResourceRequirements) -> Iterator[PodLevelProblem]:
    """Yield the pod's requests that do not suit its limits."""
    for name in sorted(filter(supported_at_pod_level, stated.requests)):
        request = stated.requests[name]
        limit = stated.limits.get(name)
        requests = f"the pod requests {_amount(name, request)} {name}"
        may_overcommit = not name.startswith(HUGEPAGES)
        if limit is None:
            if not may_overcommit:
                message = f"{requests} without a limit in spec.resources"
                yield PodLevelProblem(("requests", name), message)
        elif to_nano(request) > to_nano(limit):
            message = f"{requests}, above its limit of {limit} in spec.resources"
            yield PodLevelProblem(("limits", name), message)
        elif to_nano(request) != to_nano(limit) and not may_overcommit:
            message = f"{requests}, not its limit of {limit} in spec.resources"
            yield PodLevelProblem(("requests", name), message)


def _pod_against_containers(
    pod: Pod, stated: ResourceRequirements, release: Release
) -> Iterator[PodLevelProblem]:
    """Yield the pod's requests and limits that are too low for its containers."""
    for name, total in sorted(peak_totals(pod, "requests").items()):
        if name in stated.requests and to_nano(total) > to_nano(stated.requests[name]):
            yield PodLevelProblem(
                ("requests", name),
                f"its containers request {_amount(name, total)} {name}, "
                f"above the pod's request of {stated.requests[name]} in spec.resources",
            )
    # Other limits may add up to more than the pod's.
    init_containers = pod.spec.init_containers if release.is_at_least(_TESTS_INIT_LIMITS) else ()
    total_limits = peak_totals(pod, "limits")
    for name, limit in sorted(stated.limits.items()):
        above_limit = f"above the pod's limit of {limit} in spec.resources"
        if name.startswith(HUGEPAGES):
            total = total_limits.get(name, 0)
            if to_nano(total) > to_nano(limit):
                message = f"its containers have limits of {_amount(name, total)} {name}"
                yield PodLevelProblem(("limits", name), f"{message}, {above_limit}")
            continue
        for container in (*pod.spec.containers, *init_containers):
            own_limit = container.resources.limits.get(name, 0)
            if to_nano(own_limit) > to_nano(limit):
                message = f"container {container.name} has a {name} limit of {own_limit}"
                yield PodLevelProblem(("limits", name), f"{message}, {above_limit}")


def _amount(resource: str, quantity: Quantity) -> str:
    """Return an amount that may be a sum as a manifest would state it, such as "2Gi"."""
    return format_exact(resource, scheduler_amount(resource, quantity))
