"""Reads what mutating admission has added to a simulated pod, and describes that for users.

An `Addition` is one such change, for example an injected sidecar, together with the evidence from
which kschedx predicts it. A simulated pod carries its additions in its facts, so that an answer
can say "new pods get istio-proxy with 500m cpu, from Istio".
"""

from collections.abc import Iterable, Iterator, Sequence
from typing import cast

from kschedx.base.record import replace
from kschedx.base.words import join_few_names
from kschedx.model.api.additions import Addition, AdditionSource
from kschedx.model.api.pod import Container, Pod
from kschedx.model.api.quantity import CPU, MEMORY
from kschedx.model.cluster.mutations.mutation import containers_of
from kschedx.model.cluster.workloads.template_differences import placement_rules


def additions_of(pod: Pod) -> tuple[Addition, ...]:
    """Return what admission has added to a simulated pod. A pod of the cluster has no such list."""
    return cast("tuple[Addition, ...]", pod.metadata.facts.additions)


def without_additions(pod: Pod, additions: Sequence[Addition]) -> Pod:
    """Return the pod without the containers and resources that `additions` have given it."""
    injected = {addition.container for addition in additions if addition.is_injected}
    # In reverse, so that the first change of a container wins: it has the template's resources.
    written = {
        addition.container: addition.written for addition in reversed(additions) if addition.written
    }

    def restore(containers: tuple[Container, ...]) -> tuple[Container, ...]:
        return tuple(
            replace(container, resources=written.get(container.name, container.resources))
            for container in containers
            if container.name not in injected
        )

    spec = pod.spec
    return pod.with_spec(
        containers=restore(spec.containers), init_containers=restore(spec.init_containers)
    )


def changes_additions(before: Pod, after: Pod) -> bool:
    """Return whether an edited pod (`after`) differs in a part that admission added to `before`.

    The user cannot make such an edit in the workload's template.
    """
    additions = additions_of(before)
    container_names = {addition.container for addition in additions}
    added_rules = {addition.rule for addition in additions}

    def added_parts(pod: Pod) -> object:
        containers = [
            container for container in containers_of(pod.spec) if container.name in container_names
        ]
        return containers, [
            rule for rule in placement_rules(pod) if rule.description in added_rules
        ]

    return bool(additions) and added_parts(before) != added_parts(after)


def is_injected(pod: Pod, container: str) -> bool:
    """Return whether admission adds this container to a new pod."""
    return any(each.is_injected and each.container == container for each in additions_of(pod))


def added_rule_clause(addition: Addition) -> str:
    """Return a clause such as "admission adds a nodeSelector for disk".

    If the addition is only assumed, the clause names no source: `describe_additions` does that.
    """
    source = {
        AdditionSource.POD: ", as in the pods that exist now",
        AdditionSource.NAMESPACE: f", because of the namespace's annotation {addition.name}",
    }.get(addition.source, "")
    return f"admission adds a {addition.rule}{source}"


def describe_additions(pods: Iterable[Pod], *, assumed: bool) -> Iterator[str]:
    """Yield a clause for each source of the additions of simulated pods, without repeats.

    With `assumed`, describe only the uncertain additions; without it, only the certain ones.
    """
    clauses: dict[str, None] = {}
    for pod in pods:
        by_source: dict[tuple[AdditionSource, str], list[Addition]] = {}
        for addition in additions_of(pod):
            if addition.is_assumed == assumed:
                by_source.setdefault((addition.source, addition.name), []).append(addition)
        clauses |= dict.fromkeys(
            _describe_source(additions, pod) for additions in by_source.values()
        )
    yield from clauses


def _describe_source(additions: Sequence[Addition], pod: Pod) -> str:
    """Return a clause on what a new pod gets from `additions`, which all have the same source."""
    source = additions[0].source
    name = additions[0].name
    if source is AdditionSource.UNKNOWN:
        return name
    containers = {container.name: container for container in containers_of(pod.spec)}
    one_off_names = {init.name for init in pod.spec.init_containers if not init.restartable}
    # An init container that runs only once, such as istio-init, rarely matters beside a sidecar.
    shown = [each for each in additions if each.container not in one_off_names] or additions
    what = join_few_names([_describe_addition(addition, containers) for addition in shown])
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


def _describe_addition(addition: Addition, containers: dict[str, Container]) -> str:
    """Return a phrase such as "istio-proxy with 100m cpu" or "a nodeSelector for disk"."""
    if addition.rule:
        return f"a {addition.rule}"
    container = containers.get(addition.container, Container())
    requests = container.resources.requests
    amounts = " and ".join(f"{requests[name]} {name}" for name in (CPU, MEMORY) if name in requests)
    if addition.is_injected:
        return f"{container.name} with {amounts or 'no requests'}"
    return f"{amounts or 'other resources'} for container {container.name}"
