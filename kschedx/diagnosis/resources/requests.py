"""Explains a pod's resource requests: what they consist of, and what has raised them.

A user who wrote 500m cpu wants to know why the scheduler counts 2 cpu. `resource_request` splits
the total into containers, sidecars and overhead. `request_origins` finds what has added to the
template, such as a LimitRange or an injected container.
"""

import enum
from collections.abc import Iterator
from functools import partial
from typing import Final

from kschedx.base.record import Record, replace
from kschedx.model.api.pod import Container, Pod, PodSpec, ResourceRequirements
from kschedx.model.api.policy import LimitRange
from kschedx.model.api.quantity import format_exact, scheduler_amount, show_amount
from kschedx.model.api.vertical_autoscaler import VpaUpdates
from kschedx.model.cluster.mutations.addition import additions_of, without_additions
from kschedx.model.cluster.mutations.mutation import containers_of
from kschedx.model.cluster.scheduling.accounting import supported_at_pod_level
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.model.cluster.workloads.ownership import controller_chain, rollable_owner
from kschedx.model.cluster.workloads.revisions import previous_revision, revisions_of
from kschedx.model.ecosystem.injectors import AUTOPILOT_ADJUSTMENT, INJECTOR_OF
from kschedx.model.snapshot.admission.admit import has_limit_range_default
from kschedx.model.snapshot.snapshot import Snapshot

_MAX_PARTS_SHOWN: Final = 6


class PartKind(enum.StrEnum):
    """The source of one part of a pod's resource request."""

    CONTAINER = "container"
    SIDECAR = "sidecar"
    """A sidecar, which is an init container that keeps running."""
    INIT_CONTAINER = "init-container"
    POD_LEVEL = "pod-level"
    """The pod-level spec.resources, which replaces the requests of the containers."""
    OVERHEAD = "overhead"


class RequestPart(Record):
    """One part of a pod's resource request, such as the request of one container."""

    kind: PartKind
    name: str
    """The name of the container or RuntimeClass; empty for spec.resources."""
    amount: int
    """The requested amount, rounded up: cpu in millicores, other resources in whole units."""

    @property
    def container(self) -> str:
        """The kind and name of the part's container, such as "sidecar proxy"."""
        kind = "init container" if self.kind is PartKind.INIT_CONTAINER else self.kind.value
        return f"{kind} {self.name}"


class ResourceRequest(Record):
    """A pod's total request for one resource, and the parts that it consists of."""

    resource: str
    amount: int
    parts: tuple[RequestPart, ...]
    """The amounts that add up to the request."""
    containers: int
    """The sum of the containers' requests, even if the pod-level `spec.resources` overrides it."""
    init_container: str = ""
    """The name of the init container that determines the pod's request; empty if none does.

    This happens if the pod needs more while that init container runs than it needs after startup.
    """

    @property
    def is_single_container(self) -> bool:
        """Whether the request consists only of the request of one regular container."""
        return len(self.parts) <= 1 and all(p.kind is PartKind.CONTAINER for p in self.parts)

    def format_as_sum(self) -> str:
        """Format the request as a sum, such as "200m container app + 100m sidecar proxy"."""
        if len(self.parts) <= _MAX_PARTS_SHOWN:
            return " + ".join(map(self._show, self.parts))
        largest = sorted(self.parts, key=lambda part: -part.amount)
        shown = largest[: _MAX_PARTS_SHOWN - 1]
        others = largest[_MAX_PARTS_SHOWN - 1 :]
        rest = show_amount(self.resource, sum(part.amount for part in others))
        return " + ".join([*map(self._show, shown), f"{rest} in {len(others)} more"])

    def _show(self, part: RequestPart) -> str:
        amount = show_amount(self.resource, part.amount)
        match part.kind:
            case PartKind.POD_LEVEL:
                replaced = show_amount(self.resource, self.containers)
                return f"{amount} from spec.resources instead of the containers' {replaced}"
            case PartKind.OVERHEAD:
                runtime = f" of RuntimeClass {part.name}" if part.name else ""
                return f"{amount} overhead{runtime}"
            case _:
                return f"{amount} {part.container}"


def resource_requests(pod: PodView) -> tuple[ResourceRequest, ...]:
    """Return the pod's request for each resource that it needs, sorted by resource name."""
    return tuple(
        resource_request(pod, name) for name, value in sorted(pod.spec_requests.items()) if value
    )


def resource_request(pod: PodView, resource: str) -> ResourceRequest:
    """Break down the pod's request for a resource as the scheduler does. Upstream: PodRequests."""
    spec = pod.pod.spec
    parts = [_part(PartKind.CONTAINER, c, resource) for c in spec.containers]
    parts += [_part(PartKind.SIDECAR, c, resource) for c in spec.init_containers if c.restartable]
    containers_total = sum(part.amount for part in parts)
    init_container = ""
    # The pod's request is the most that it needs at any time, which may be during its startup.
    for init_parts in _parts_during_init(spec.init_containers, resource):
        init_total = sum(part.amount for part in init_parts)
        if init_total > containers_total:
            parts = init_parts
            containers_total = init_total
            init_container = init_parts[0].name
    pod_level = spec.resources.requests if spec.resources is not None else {}
    # `uses_pod_level_resources` says whether this scheduler counts spec.resources at all.
    if (
        pod.accounting.uses_pod_level_resources
        and resource in pod_level
        and supported_at_pod_level(resource)
    ):
        pod_amount = scheduler_amount(resource, pod_level[resource])
        parts = [RequestPart(PartKind.POD_LEVEL, "", pod_amount)]
        init_container = ""
    if resource in spec.overhead:
        overhead = scheduler_amount(resource, spec.overhead[resource])
        parts = [*parts, RequestPart(PartKind.OVERHEAD, spec.runtime_class_name or "", overhead)]
    return ResourceRequest(
        resource,
        pod.spec_requests.get(resource, 0),
        tuple(part for part in parts if part.amount),
        containers_total,
        init_container,
    )


def _parts_during_init(
    containers: tuple[Container, ...], resource: str
) -> Iterator[list[RequestPart]]:
    """Yield for each regular init container its request, and those of the sidecars before it."""
    sidecars: list[RequestPart] = []
    for container in containers:
        if container.restartable:
            sidecars.append(_part(PartKind.SIDECAR, container, resource))
        else:
            yield [_part(PartKind.INIT_CONTAINER, container, resource), *sidecars]


def _part(kind: PartKind, container: Container, resource: str) -> RequestPart:
    return RequestPart(kind, container.name, _request(container, resource))


class Source(enum.StrEnum):
    """The kind of component that raised a pod's request above the one in its template."""

    VPA = "vpa"
    LIMIT_RANGE = "limit-range"
    INJECTED_CONTAINER = "injected-container"
    AUTOPILOT = "autopilot"
    ADMISSION = "admission"
    """An admission webhook or policy that cannot be identified."""


class RequestOrigin(Record):
    """An increase of a container's request over the pod template, and what made it."""

    source: Source
    name: str
    """The name of the VerticalPodAutoscaler, LimitRange or injected container; may be empty."""
    container: str
    template_request: int | None
    """The container's request in the template; None if the template was not read."""
    after: int

    @property
    def added_amount(self) -> int:
        """The increase of the request; the whole request if the template's value is unknown."""
        return self.after - (self.template_request or 0)

    @property
    def source_text(self) -> str:
        """The name of what raised the request, such as "GKE Autopilot" or "LimitRange small"."""
        match self.source:
            case Source.VPA | Source.LIMIT_RANGE:
                kind = "VerticalPodAutoscaler" if self.source is Source.VPA else "LimitRange"
                return f"{kind} {self.name}" if self.name else f"a {kind}"
            case Source.INJECTED_CONTAINER:
                return f"the injected container {self.name}"
            case Source.AUTOPILOT:
                return "GKE Autopilot"
            case Source.ADMISSION:
                return "an admission webhook or policy"


def request_origin(pod: Pod, resource: str, snapshot: Snapshot) -> RequestOrigin | None:
    """Return what raised the pod's request the most; None if all of it is in the template."""
    return max(request_origins(pod, resource, snapshot), key=lambda o: o.added_amount, default=None)


def request_origins(pod: Pod, resource: str, snapshot: Snapshot) -> list[RequestOrigin]:
    """Return what raised the request of each container that requests more than in the template."""
    template_containers, is_template_current = _template_containers(pod, snapshot)
    origins = []
    vpa_updates = VpaUpdates.of(pod)
    for container in _containers(pod.spec):
        after = _request(container, resource)
        in_template = template_containers.get(container.name)
        before = None if in_template is None else _request_or_limit(in_template, resource)
        if after <= (before or 0):
            continue
        origin = partial(
            RequestOrigin, container=container.name, template_request=before, after=after
        )
        # If the template may have changed since the pod was made, a difference proves nothing. It
        # then takes other evidence, such as a well-known sidecar's name or an annotation.
        is_added = in_template is None and bool(template_containers)  # empty: template unknown
        if is_added and (is_template_current or container.name in INJECTOR_OF):
            origins.append(origin(Source.INJECTED_CONTAINER, container.name))
        elif vpa_updates.has_set_request(pod, container.name, resource):
            origins.append(origin(Source.VPA, vpa_updates.autoscaler))
        elif not before and _is_defaulted(
            pod, container, resource, snapshot, is_template_current=is_template_current
        ):
            names = [item.name for item in _limit_ranges_with_default(pod, resource, snapshot)]
            origins.append(origin(Source.LIMIT_RANGE, names[0] if len(names) == 1 else ""))
        elif is_template_current:
            is_autopilot = AUTOPILOT_ADJUSTMENT in pod.metadata.annotations
            origins.append(origin(Source.AUTOPILOT if is_autopilot else Source.ADMISSION, name=""))
    return origins


def container_with_only_a_limit(pod: Pod, resource: str, snapshot: Snapshot) -> str:
    """Return the name of the largest container that got its request from its limit; else "".

    The API server copies the limit if the template has no request.
    """
    template_containers, _ = _template_containers(pod, snapshot)
    largest_first = sorted(_containers(pod.spec), key=lambda c: -_request(c, resource))
    for container in largest_first:
        in_template = template_containers.get(container.name)
        if in_template is None or resource in in_template.resources.requests:
            continue
        if 0 < _request_or_limit(in_template, resource) == _request(container, resource):
            return container.name
    return ""


def earlier_request(view: PodView, resource: str, cluster: ClusterView) -> int | None:
    """Return what the pod would request with the amounts of its workload's previous revision.

    Return None if there is no such revision, if no request has changed, or if the pod does not have
    the new amounts.
    """
    pod = view.pod
    snapshot = cluster.snapshot
    workload = rollable_owner(pod, snapshot)
    revisions = revisions_of(workload, snapshot) if workload is not None else []
    if workload is None or not revisions:
        return None

    def amounts(spec: PodSpec) -> dict[str, int]:
        return {c.name: _request_or_limit(c, resource) for c in containers_of(spec)}

    now = amounts(workload.template.spec)
    in_pod = amounts(pod.spec)
    # A template that is not applied yet has no revision of its own.
    is_applied = amounts(revisions[0].template.spec) == now
    previous = previous_revision(workload, snapshot) if is_applied else revisions[0]
    before = amounts(previous.template.spec) if previous is not None else {}
    changed = {name: before.get(name, 0) for name in now if before.get(name, 0) != now[name]}
    removed_containers = before.keys() - now.keys()  # their requests cannot be restored below
    if not changed or not before or removed_containers:
        return None
    if any(in_pod.get(name) != now[name] for name in changed):
        return None

    def restored(container: Container) -> Container:
        if container.name not in changed:
            return container
        request = format_exact(resource, changed[container.name])
        return replace(container, resources=ResourceRequirements(requests={resource: request}))

    earlier_pod = pod.with_spec(
        containers=tuple(map(restored, pod.spec.containers)),
        init_containers=tuple(map(restored, pod.spec.init_containers)),
    )
    return PodView.of(earlier_pod, view.accounting).spec_requests.get(resource, 0)


def _template_containers(pod: Pod, snapshot: Snapshot) -> tuple[dict[str, Container], bool]:
    """Return the containers in the template of the pod's controller by name, and if it is current.

    It is current if the pod is known to come from this version of the template. The template of a
    StatefulSet or DaemonSet may have changed since the pod was created.
    """
    if additions := additions_of(pod):  # a simulated pod records what admission has added to it
        return {c.name: c for c in _containers(without_additions(pod, additions).spec)}, True
    owner = next(iter(controller_chain(pod, snapshot)), None)
    if owner is None:
        return {}, False
    containers = {container.name: container for container in _containers(owner.template.spec)}
    is_as_created = owner.is_template_current_for(pod) and not snapshot.has_what_if_changes
    return containers, is_as_created and bool(containers)


def _containers(spec: PodSpec) -> tuple[Container, ...]:
    """Return the containers that keep running, including sidecars."""
    return (
        *spec.containers,
        *(container for container in spec.init_containers if container.restartable),
    )


def _request(container: Container, resource: str) -> int:
    return scheduler_amount(resource, container.resources.requests.get(resource, 0))


def _request_or_limit(container: Container, resource: str) -> int:
    """Return the request of a template's container, or its limit if it has no request."""
    resources = container.resources
    return scheduler_amount(
        resource, resources.requests.get(resource, resources.limits.get(resource, 0))
    )


def _limit_ranges_with_default(pod: Pod, resource: str, snapshot: Snapshot) -> list[LimitRange]:
    """Return the LimitRanges that give the pod's namespace a default for the resource."""
    limit_ranges = []
    for _, limit_range in sorted(snapshot.all(LimitRange).items()):
        if limit_range.namespace != pod.namespace:
            continue
        items = limit_range.spec.limits
        if any(resource in item.default or resource in item.default_request for item in items):
            limit_ranges.append(limit_range)
    return limit_ranges


def _is_defaulted(
    pod: Pod, container: Container, resource: str, snapshot: Snapshot, *, is_template_current: bool
) -> bool:
    """Return whether a LimitRange gave the container its request.

    LimitRanger's annotation on the pod shows this, but saved snapshots lack it. So if the pod was
    made from the current template, a request that equals the default counts too.
    """
    if has_limit_range_default(pod, container.name, resource):
        return True
    if not is_template_current:
        return False
    for limit_range in _limit_ranges_with_default(pod, resource, snapshot):
        for item in limit_range.spec.limits:
            # The default limit is also the default request, unless the item has both.
            defaults = {**item.default, **item.default_request}
            default = scheduler_amount(resource, defaults.get(resource, 0))
            if default == _request(container, resource):
                return True
    return False
