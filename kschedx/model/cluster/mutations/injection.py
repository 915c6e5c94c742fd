"""Predicts the sidecars of well-known injectors, such as Istio, where no pod shows them.

Usually a new pod gets the same sidecars as its `Example`, an existing pod of the same or a similar
workload. That fails if there is no example, or if the new pod has other settings: a "switch", which
is a label or annotation that turns the injector on or off, or an annotation that resizes the
sidecar. Then the containers are worked out here, from the table `INJECTORS`.
"""

from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

from kschedx.base.record import Record, replace
from kschedx.model.api.additions import AdditionSource
from kschedx.model.api.core import Namespace
from kschedx.model.api.meta import ObjectMeta
from kschedx.model.api.pod import Container, Pod, PodSpec, PodTemplate, ResourceRequirements
from kschedx.model.api.quantity import is_quantity, to_nano
from kschedx.model.cluster.mutations.addition import additions_of
from kschedx.model.cluster.mutations.example import Example
from kschedx.model.cluster.mutations.examples import Examples, examples_in
from kschedx.model.cluster.mutations.mutation import (
    InjectedContainer,
    Mutation,
    containers_of,
    is_sidecar_stub,
    with_amount,
)
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.model.ecosystem.injectors import (
    INJECTOR_OF,
    INJECTORS,
    LIMITS,
    NET_ADMIN_CONTAINERS,
    REQUESTS,
    Injector,
    SwitchPlace,
)
from kschedx.model.snapshot.admission.defaults import default_requests_to_limits
from kschedx.model.snapshot.coverage import Omission
from kschedx.model.snapshot.snapshot import Snapshot


class SourcedMutation(NamedTuple):
    """Changes that admission makes to a pod, with the evidence for them."""

    mutation: Mutation
    source: AdditionSource
    name: str
    """The name of the source, such as that of a pod or an injector."""


class _Settings(Record):
    """What a pod and its namespace ask of one injector."""

    is_on: bool | None = None
    """None if no switch is set. An installation may then inject all the same."""
    overrides: tuple[tuple[str, str, str], ...] = ()
    """The amounts that annotations set, as ("requests" or "limits", resource, amount).

    An empty amount removes the default.
    """
    left_out: tuple[str, ...] = ()
    """The names of the injector's containers that an annotation turns off."""


def _read_settings(
    injector: Injector, pod: Pod | PodTemplate, snapshot: Snapshot, namespace_name: str
) -> _Settings:
    """Return what a pod or template, and the namespace that it is in, ask of an injector."""
    stored_namespace = snapshot.get(Namespace, namespace_name)
    namespace = stored_namespace.metadata if stored_namespace else ObjectMeta()
    metadata = pod.metadata
    marks = {
        SwitchPlace.POD_LABEL: metadata.labels,
        SwitchPlace.POD_ANNOTATION: metadata.annotations,
        SwitchPlace.NAMESPACE_LABEL: namespace.labels,
        SwitchPlace.NAMESPACE_ANNOTATION: namespace.annotations,
    }
    # The first switch that is set decides.
    set_switches = (switch for switch in injector.switches if switch.is_set_in(marks[switch.place]))
    is_on = next((switch.turns_on for switch in set_switches), None)
    if injector.skips_host_network and pod.spec.host_network:
        is_on = False

    annotations = metadata.annotations
    if injector.namespace_overrides:
        annotations = namespace.annotations | annotations
    overrides = tuple(
        (side, resource, annotations[key])
        for (side, resource), key in injector.override_annotations.items()
        if key in annotations
    )
    left_out = tuple(
        sidecar.name
        for sidecar in injector.sidecars
        if sidecar.unless and sidecar.unless.is_set_in(annotations)
    )
    return _Settings(is_on, overrides, left_out)


def changed_injections(
    pod: Pod,
    workload: Owner | None,
    pod_examples: Sequence[Example],
    examples: Examples,
    snapshot: Snapshot,
) -> Iterator[tuple[Injector, SourcedMutation | None]]:
    """Yield each injector that treats a new pod differently from its examples, with what it adds.

    None in place of the mutation means that the injector is now off. `pod_examples` were chosen
    for this pod; `examples` gives access to those of the whole cluster.
    """
    for injector in INJECTORS:
        now = _read_settings(injector, pod, snapshot, pod.namespace)
        # Prefer an example that has this injector's containers.
        example = max(
            pod_examples, key=lambda each: bool(each.containers_injected_by(injector)), default=None
        )
        seen_containers = example.containers_injected_by(injector) if example else ()
        if not (now.is_on or seen_containers) or _is_in_template(injector, pod.spec):
            continue
        # The settings that the existing pods were made with. Without an example, a workload that
        # has pods is assumed to be unchanged, and a new one had no settings.
        before = now if workload and examples.has_pods(workload) else _Settings()
        if example:
            before = _settings_of_example(example, injector, workload, examples.snapshot)

        if not seen_containers:
            # The injector is on, but no example has its containers. Assume that the examples are
            # older than the switch, unless it was on before and may have no effect here.
            # An older snapshot lacks the switches, so it may hide one that turns the injector off.
            lacks_switches = examples.snapshot.coverage.lacks(Omission.INJECTOR_ANNOTATIONS)
            may_be_ineffective = lacks_switches or not examples.may_be_installed(injector)
            if not (before.is_on and may_be_ineffective):
                yield (
                    injector,
                    _predict_injection(injector, now, examples.example_with_defaults(injector)),
                )
        elif not now.is_on and now.is_on != before.is_on:
            yield injector, None  # a switch now turns it off, or its switch was removed
        elif (now.overrides, now.left_out) != (before.overrides, before.left_out):
            example_has_defaults = not (before.overrides or before.left_out)
            default_example = (
                example if example_has_defaults else examples.example_with_defaults(injector)
            )
            changed = _predict_injection(injector, now, default_example, current=seen_containers)
            if changed.mutation.injected_containers != seen_containers:
                yield injector, changed


def container_with_net_admin(pod: Pod, snapshot: Snapshot) -> str:
    """Return the name of a container injected into a new pod that needs NET_ADMIN; else "".

    Some existing pod must show the injector's containers. The table of injectors alone is no
    evidence, because the installation may use a CNI plugin instead of such a container.
    """
    for addition in additions_of(pod):
        name = addition.container
        if addition.is_injected and name in NET_ADMIN_CONTAINERS:
            is_seen = addition.source is not AdditionSource.INJECTOR
            if is_seen or examples_in(snapshot).example_with_defaults(INJECTOR_OF[name]):
                return name
    return ""


def _settings_of_example(
    example: Example, injector: Injector, workload: Owner | None, snapshot: Snapshot
) -> _Settings:
    """Return what an example's template and namespace ask of an injector.

    `workload` is that of the new pod, and may differ from the example's.
    """
    settings = _read_settings(injector, example.template, snapshot, example.pod.namespace)
    if (
        snapshot.coverage.lacks(Omission.INJECTOR_ANNOTATIONS)
        and example.workload != workload
        and example.containers_injected_by(injector)
    ):
        # An older snapshot lacks the annotations, but the other workload has probably set one.
        return replace(settings, is_on=True)
    return settings


def _is_in_template(injector: Injector, spec: PodSpec) -> bool:
    """Return whether a template has the injector's containers itself, as an Istio gateway does."""
    names = (container.name for container in containers_of(spec))
    return any(
        name in injector.container_names and not is_sidecar_stub(name, spec) for name in names
    )


def _predict_injection(
    injector: Injector,
    settings: _Settings,
    default_example: Example | None,
    current: tuple[InjectedContainer, ...] = (),
) -> SourcedMutation:
    """Return the containers that an injector adds to a pod with these settings.

    `default_example` shows the defaults of this installation; without it, those of the table count.
    `current` has the containers that the workload's pods have now, which keep their positions.
    """
    if default_example:
        defaults = default_example.containers_injected_by(injector)
    else:
        defaults = tuple(_default_containers(injector))
    current_by_name = {sidecar.container.name: sidecar for sidecar in current}
    injected = []
    for default in defaults:
        if default.container.name in settings.left_out:
            continue
        sidecar = current_by_name.get(default.container.name, default)
        resources = _with_overrides(default.container, injector, settings).resources
        injected.append(sidecar._replace(container=replace(sidecar.container, resources=resources)))
    return SourcedMutation(Mutation(tuple(injected)), AdditionSource.INJECTOR, injector.product)


def _default_containers(injector: Injector) -> Iterator[InjectedContainer]:
    """Yield the injector's containers with the default amounts that the table has for them."""
    for sidecar in injector.sidecars:
        is_native_sidecar = sidecar.is_init and sidecar.keeps_running
        container = Container(sidecar.name, restart_policy="Always" if is_native_sidecar else "")
        container = _with_amounts(container, injector.defaults)
        yield InjectedContainer(container, sidecar.is_init, is_first=sidecar.is_init)


def _with_overrides(container: Container, injector: Injector, settings: _Settings) -> Container:
    """Return an injected container with the requests and limits that annotations set."""
    if settings.overrides and injector.override_drops_defaults:
        container = replace(container, resources=ResourceRequirements())
    amounts = {(side, name): text for side, name, text in settings.overrides}
    if injector.overrides_in_pairs:
        amounts = dict(_pair_requests_and_limits(amounts))
    return default_requests_to_limits(_with_amounts(container, amounts))


def _pair_requests_and_limits(
    amounts: Mapping[tuple[str, str], str],
) -> Iterator[tuple[tuple[str, str], str]]:
    """Yield overrides in which a request alone also sets the limit, and the other way round.

    The injector of Cloud Storage FUSE works like this. An amount of 0 becomes "", which removes it.
    """
    stated = {
        key: text if is_quantity(text) and to_nano(text) else "" for key, text in amounts.items()
    }
    for resource in dict.fromkeys(resource for _, resource in stated):
        request = stated.get((REQUESTS, resource))
        limit = stated.get((LIMITS, resource))
        if request is None and not limit:  # without a limit, the default request stays
            yield (LIMITS, resource), ""
        else:
            yield (REQUESTS, resource), (limit if request is None else request) or ""
            yield (LIMITS, resource), (request if limit is None else limit) or ""


def _with_amounts(container: Container, amounts: Mapping[tuple[str, str], str]) -> Container:
    """Return the container with these requests and limits. An invalid amount removes the entry."""
    for (side, resource), text in amounts.items():
        is_valid = is_quantity(text) and not text.startswith("-")
        container = with_amount(container, side, resource, text if is_valid else None)
    return container
