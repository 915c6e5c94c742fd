"""The parts of a pod's requests, what has raised them, and the fragmentation of free resources."""

import enum
from collections.abc import Iterator
from functools import partial
from typing import Final

from kschedx.base.published import published
from kschedx.base.record import Record, replace
from kschedx.model.api.pod import Container, Pod, PodSpec, ResourceRequirements
from kschedx.model.api.policy import LimitRange
from kschedx.model.api.quantity import CPU, format_exact, scheduler_amount, show
from kschedx.model.api.vertical_autoscaler import VpaUpdates
from kschedx.model.cluster.accounting import supported_at_pod_level
from kschedx.model.cluster.mutations.addition import additions_of, without_additions
from kschedx.model.cluster.mutations.mutation import containers_of
from kschedx.model.cluster.ownership import controller_chain, rollable_owner
from kschedx.model.cluster.pod_view import PodView
from kschedx.model.cluster.revisions import previous_revision, revisions_of
from kschedx.model.cluster.views import ClusterView
from kschedx.model.ecosystem.injectors import AUTOPILOT_ADJUSTMENT, INJECTOR_OF
from kschedx.model.snapshot.admission.admit import has_limit_range_default
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.engine.attempt import Attempt
from kschedx.replay.engine.causes.room import InsufficientResource, TooManyPods

_MAX_PARTS_SHOWN: Final = 6
_ROUND_TO_CORES_FROM_MILLI: Final = 100_000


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
    def plain(self) -> bool:
        """Whether the request consists only of the request of one regular container."""
        return len(self.parts) <= 1 and all(p.kind is PartKind.CONTAINER for p in self.parts)

    def sum(self) -> str:
        """Format the request as a sum, such as "200m container app + 100m sidecar proxy"."""
        if len(self.parts) <= _MAX_PARTS_SHOWN:
            return " + ".join(map(self._show, self.parts))
        largest = sorted(self.parts, key=lambda part: -part.amount)
        shown = largest[: _MAX_PARTS_SHOWN - 1]
        others = largest[_MAX_PARTS_SHOWN - 1 :]
        rest = show(self.resource, sum(part.amount for part in others))
        return " + ".join([*map(self._show, shown), f"{rest} in {len(others)} more"])

    def _show(self, part: RequestPart) -> str:
        amount = show(self.resource, part.amount)
        match part.kind:
            case PartKind.POD_LEVEL:
                replaced = show(self.resource, self.containers)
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
    containers = sum(part.amount for part in parts)
    init_container = ""
    for during_init in _during_init(spec.init_containers, resource):
        needed = sum(part.amount for part in during_init)
        if needed > containers:
            parts, containers, init_container = during_init, needed, during_init[0].name
    pod_level = spec.resources.requests if spec.resources is not None else {}
    if pod.accounting.pod_level and resource in pod_level and supported_at_pod_level(resource):
        whole = scheduler_amount(resource, pod_level[resource])
        parts, init_container = [RequestPart(PartKind.POD_LEVEL, "", whole)], ""
    if resource in spec.overhead:
        more = scheduler_amount(resource, spec.overhead[resource])
        parts = [*parts, RequestPart(PartKind.OVERHEAD, spec.runtime_class_name or "", more)]
    return ResourceRequest(
        resource,
        pod.spec_requests.get(resource, 0),
        tuple(part for part in parts if part.amount),
        containers,
        init_container,
    )


def _during_init(containers: tuple[Container, ...], resource: str) -> Iterator[list[RequestPart]]:
    """Yield the requests that apply while each regular init container runs."""
    sidecars: list[RequestPart] = []
    for container in containers:
        if container.restartable:
            sidecars.append(_part(PartKind.SIDECAR, container, resource))
        else:
            yield [_part(PartKind.INIT_CONTAINER, container, resource), *sidecars]


def _part(kind: PartKind, container: Container, resource: str) -> RequestPart:
    return RequestPart(kind, container.name, _request(container, resource))


class Fragmentation(Record):
    """A case where the nodes together have enough of a resource free, but no single node has.

    A node is counted only if lack of capacity is its only reason to reject the pod. Amounts of cpu
    are in millicores, all others in whole units.
    """

    resource: str
    need: int
    free_in_total: int
    most_on_one_node: int
    node: str
    """The node with the largest free amount of the resource."""
    node_count: int

    @published
    def message(self) -> str:
        """The needed and the free amounts of the resource, in one sentence."""
        total = self.free_in_total
        if self.resource == CPU and total >= _ROUND_TO_CORES_FROM_MILLI:
            total -= total % 1000
        need = show(self.resource, self.need)
        largest = show(self.resource, self.most_on_one_node)
        return (
            f"needs {need} {self.resource}; the {self.node_count} nodes that only lack room have "
            f"{show(self.resource, total)} free in total, but at most {largest} on one node "
            f"({self.node})"
        )


def fragmentations(attempt: Attempt, cluster: ClusterView) -> tuple[Fragmentation, ...]:
    """Return the pod's resources of which the nodes have enough free together, but none alone."""
    lack_of_room = (InsufficientResource, TooManyPods)
    only_full = attempt.grouped.nodes_in(
        group
        for group in attempt.grouped.alike
        if all(isinstance(cause, lack_of_room) for cause in group.example.causes)
    )
    fragmented = []
    for resource, need in sorted(attempt.pod.spec_requests.items()):
        free = list(map(cluster.index.free(resource).__getitem__, only_full))
        largest = max(free, default=0)
        if largest < need <= sum(free):
            name = only_full[free.index(largest)]
            fragmented.append(Fragmentation(resource, need, sum(free), largest, name, len(free)))
    return tuple(fragmented)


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
    before: int | None
    """The container's request in the template; None if the template was not read."""
    after: int

    @property
    def added(self) -> int:
        """The increase of the request; the whole request if the template's value is unknown."""
        return self.after - (self.before or 0)

    @property
    def actor(self) -> str:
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
    return max(request_origins(pod, resource, snapshot), key=lambda o: o.added, default=None)


def request_origins(pod: Pod, resource: str, snapshot: Snapshot) -> list[RequestOrigin]:
    """Return what raised the request of each container that requests more than in the template."""
    written, exact = _template_containers(pod, snapshot)
    origins = []
    updates = VpaUpdates.of(pod)
    for container in _containers(pod.spec):
        after = _request(container, resource)
        stated = written.get(container.name)
        before = None if stated is None else _written_request(stated, resource)
        if after <= (before or 0):
            continue
        found = partial(RequestOrigin, container=container.name, before=before, after=after)
        if stated is None and written and (exact or container.name in INJECTOR_OF):
            origins.append(found(Source.INJECTED_CONTAINER, container.name))
        elif updates.has_set(pod, container.name, resource):
            origins.append(found(Source.VPA, updates.autoscaler))
        elif not before and _is_defaulted(pod, container, resource, snapshot, exact=exact):
            names = [item.name for item in _limit_ranges(pod, resource, snapshot)]
            origins.append(found(Source.LIMIT_RANGE, names[0] if len(names) == 1 else ""))
        elif exact:
            adjusted = AUTOPILOT_ADJUSTMENT in pod.metadata.annotations
            origins.append(found(Source.AUTOPILOT if adjusted else Source.ADMISSION, ""))
    return origins


def limit_as_request(pod: Pod, resource: str, snapshot: Snapshot) -> str:
    """Return a container whose template has a limit, which became its request; empty if none."""
    written, _ = _template_containers(pod, snapshot)
    for container in sorted(
        _containers(pod.spec), key=lambda candidate: -_request(candidate, resource)
    ):
        stated = written.get(container.name)
        if stated is None or resource in stated.resources.requests:
            continue
        if 0 < _written_request(stated, resource) == _request(container, resource):
            return container.name
    return ""


def earlier_request(view: PodView, resource: str, cluster: ClusterView) -> int | None:
    """Return what the pod would request with the amounts of its workload's previous revision.

    Return None if there is no such revision, or if the pod lacks the amounts that have changed.
    """
    pod = view.pod
    snapshot = cluster.snapshot
    workload = rollable_owner(pod, snapshot)
    revisions = revisions_of(workload, snapshot) if workload is not None else []
    if workload is None or not revisions:
        return None

    def amounts(spec: PodSpec) -> dict[str, int]:
        return {each.name: _written_request(each, resource) for each in containers_of(spec)}

    now = amounts(workload.template.spec)
    actual = amounts(pod.spec)
    # A template that is not applied yet has no revision of its own.
    is_applied = amounts(revisions[0].template.spec) == now
    previous = previous_revision(workload, snapshot) if is_applied else revisions[0]
    before = amounts(previous.template.spec) if previous is not None else {}
    changed = {name: before.get(name, 0) for name in now if before.get(name, 0) != now[name]}
    if not changed or not before or before.keys() - now.keys():
        return None
    if any(actual.get(name) != now[name] for name in changed):
        return None

    def restored(container: Container) -> Container:
        if container.name not in changed:
            return container
        request = format_exact(resource, changed[container.name])
        return replace(container, resources=ResourceRequirements(requests={resource: request}))

    earlier = pod.with_spec(
        containers=tuple(map(restored, pod.spec.containers)),
        init_containers=tuple(map(restored, pod.spec.init_containers)),
    )
    return PodView.of(earlier, view.accounting).spec_requests.get(resource, 0)


def _template_containers(pod: Pod, snapshot: Snapshot) -> tuple[dict[str, Container], bool]:
    """Return the containers in the pod template of the pod's controller, and a flag.

    The flag is true if the pod is known to come from this version of the template. The template of
    a StatefulSet or DaemonSet may have changed since the pod was created.
    """
    if additions := additions_of(pod):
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


def _written_request(container: Container, resource: str) -> int:
    resources = container.resources
    return scheduler_amount(
        resource, resources.requests.get(resource, resources.limits.get(resource, 0))
    )


def _limit_ranges(pod: Pod, resource: str, snapshot: Snapshot) -> list[LimitRange]:
    """Return the LimitRanges that give the pod's namespace a default for the resource."""
    return [
        item
        for _, item in sorted(snapshot.all(LimitRange).items())
        if item.namespace == pod.namespace
        and any(resource in {**each.default, **each.default_request} for each in item.spec.limits)
    ]


def _is_defaulted(
    pod: Pod, container: Container, resource: str, snapshot: Snapshot, *, exact: bool
) -> bool:
    """Return whether a LimitRange gave the container its request.

    LimitRanger's annotation on the pod shows this, but saved snapshots lack it. So if the pod was
    made from the current template (`format_exact`), a request that equals the default counts too.
    """
    if has_limit_range_default(pod, container.name, resource):
        return True
    return exact and any(
        scheduler_amount(resource, {**each.default, **each.default_request}.get(resource, 0))
        == _request(container, resource)
        for item in _limit_ranges(pod, resource, snapshot)
        for each in item.spec.limits
    )
