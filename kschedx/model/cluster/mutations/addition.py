"""Addition: one change that admission makes to a simulated pod, with its source and its words."""

import enum
from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from kschedx.base.record import replace
from kschedx.base.words import join_few_names
from kschedx.model.api.meta import Struct
from kschedx.model.api.pod import Container, Pod, ResourceRequirements
from kschedx.model.api.quantity import CPU, MEMORY
from kschedx.model.cluster.mutations.mutation import containers_of
from kschedx.model.cluster.template_differences import placement_rules
from kschedx.model.snapshot.snapshot import decode_annotation

ADDITIONS: Final = "kschedx.io/additions"
"""The annotation in which a simulated pod carries its additions, as JSON."""


class AdditionSource(enum.Enum):
    """The evidence for an addition."""

    POD = "pod"
    """The workload's own newest pod has it."""
    DRY_RUN = "dry-run"
    VPA = "vpa"
    REFUSAL = "refusal"
    """A quota's refusal of the workload's pods names the amount."""
    NAMESPACE = "namespace"
    NEIGHBOUR = "neighbour"
    """The pods of another workload have it."""
    INJECTOR = "injector"
    """The table of injectors has it."""
    VPA_MINIMUM = "vpa-minimum"
    """A VerticalPodAutoscaler has no recommendation yet, and cannot make a lower one."""
    UNKNOWN = "unknown"
    """The template changes something that admission reacts to, and no pod shows the result."""


_ASSUMED: Final = (
    AdditionSource.NEIGHBOUR,
    AdditionSource.INJECTOR,
    AdditionSource.VPA_MINIMUM,
    AdditionSource.UNKNOWN,
)


class Addition(Struct, frozen=True):
    """An injected container, the changed resources of a container, or a placement rule."""

    source: AdditionSource
    name: str
    """The name of the source, such as a pod's, an injector's or "Deployment web"."""
    container: str = ""
    written: ResourceRequirements | None = None
    """The container's resources without the change; None if the container is injected."""
    rule: str = ""
    """The rule in words, such as "nodeSelector for disk"."""

    @property
    def is_assumed(self) -> bool:
        return self.source in _ASSUMED

    @property
    def is_injected(self) -> bool:
        return bool(self.container) and self.written is None


def additions_of(pod: Pod) -> tuple[Addition, ...]:
    """Return what admission has added to a simulated pod. A pod of the cluster has no such list."""
    if ADDITIONS not in pod.metadata.annotations:
        return ()
    return decode_annotation(pod, ADDITIONS, tuple[Addition, ...]) or ()


def without_additions(pod: Pod, additions: Sequence[Addition]) -> Pod:
    """Return the pod without these injected containers and changed resources."""
    injected = {addition.container for addition in additions if addition.is_injected}
    written = {each.container: each.written for each in reversed(additions) if each.written}

    def restored(containers: tuple[Container, ...]) -> tuple[Container, ...]:
        kept = (container for container in containers if container.name not in injected)
        return tuple(replace(c, resources=written.get(c.name, c.resources)) for c in kept)

    spec = pod.spec
    return pod.with_spec(
        containers=restored(spec.containers), init_containers=restored(spec.init_containers)
    )


def changes_additions(before: Pod, after: Pod) -> bool:
    """Return whether an edit changes what admission adds, which no edit of the template can do."""
    additions = additions_of(before)
    names = {addition.container for addition in additions}
    words = {addition.rule for addition in additions}

    def added_parts(pod: Pod) -> object:
        containers = [container for container in containers_of(pod.spec) if container.name in names]
        return containers, [rule for rule in placement_rules(pod) if rule.words in words]

    return bool(additions) and added_parts(before) != added_parts(after)


def is_injected(pod: Pod, container: str) -> bool:
    """Return whether admission adds this container to a new pod."""
    return any(each.is_injected and each.container == container for each in additions_of(pod))


def added_rule_clause(addition: Addition) -> str:
    """Return a clause on a placement rule that a new pod gets. An assumption is stated apart."""
    source = {
        AdditionSource.POD: ", as in the pods that exist now",
        AdditionSource.NAMESPACE: f", because of the namespace's annotation {addition.name}",
    }.get(addition.source, "")
    return f"admission adds a {addition.rule}{source}"


def assumptions_on(pods: Iterable[Pod], *, assumed: bool) -> Iterator[str]:
    """Yield clauses on the additions of new pods: those that are `assumed`, or else the others."""
    clauses: dict[str, None] = {}
    for pod in pods:
        by_source: dict[tuple[AdditionSource, str], list[Addition]] = {}
        for addition in additions_of(pod):
            if addition.is_assumed == assumed:
                by_source.setdefault((addition.source, addition.name), []).append(addition)
        clauses |= dict.fromkeys(_clause(additions, pod) for additions in by_source.values())
    yield from clauses


def _clause(additions: Sequence[Addition], pod: Pod) -> str:
    source = additions[0].source
    name = additions[0].name
    if source is AdditionSource.UNKNOWN:
        return name
    containers = {container.name: container for container in containers_of(pod.spec)}
    steps = {container.name for container in pod.spec.init_containers if not container.restartable}
    # An injected init container rarely decides anything beside a sidecar.
    shown = [each for each in additions if each.container not in steps] or additions
    what = join_few_names([_in_words(addition, containers) for addition in shown])
    evidence = {
        AdditionSource.POD: f"as pod {name} has",
        AdditionSource.DRY_RUN: "as a dry run shows",
        AdditionSource.VPA: f"from VerticalPodAutoscaler {name}",
        AdditionSource.REFUSAL: "as their controller reports",
        AdditionSource.NAMESPACE: f"from the namespace's annotation {name}",
        AdditionSource.NEIGHBOUR: f"as those of {name} do",
        AdditionSource.INJECTOR: f"from {name}",
        AdditionSource.VPA_MINIMUM: f"the minimum of VerticalPodAutoscaler {name}",
    }[source]
    return f"new pods get {what}, {evidence}"


def _in_words(addition: Addition, containers: dict[str, Container]) -> str:
    if addition.rule:
        return f"a {addition.rule}"
    container = containers.get(addition.container, Container())
    requests = container.resources.requests
    amounts = " and ".join(f"{requests[name]} {name}" for name in (CPU, MEMORY) if name in requests)
    if addition.is_injected:
        return f"{container.name} with {amounts or 'no requests'}"
    return f"{amounts or 'other resources'} for container {container.name}"
