"""The containers of the common injectors, where a new pod's switches differ from its example's."""

from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

from kschedx.base.record import Record, replace
from kschedx.model.api.core import Namespace
from kschedx.model.api.meta import ObjectMeta
from kschedx.model.api.pod import Container, Pod, PodSpec, PodTemplate, ResourceRequirements
from kschedx.model.api.quantity import is_quantity, to_nano
from kschedx.model.cluster.mutations.addition import AdditionSource, additions_of
from kschedx.model.cluster.mutations.example import Example
from kschedx.model.cluster.mutations.examples import Examples, examples_in
from kschedx.model.cluster.mutations.mutation import (
    Injected,
    Mutation,
    containers_of,
    is_completed,
    with_amount,
)
from kschedx.model.cluster.ownership import Owner
from kschedx.model.ecosystem.injectors import (
    INJECTOR_OF,
    INJECTORS,
    LIMITS,
    REQUESTS,
    WITH_NET_ADMIN,
    Injector,
    SwitchPlace,
)
from kschedx.model.snapshot.admission.defaults import default_requests_to_limits
from kschedx.model.snapshot.snapshot import Snapshot


class SourcedMutation(NamedTuple):
    """A mutation with the evidence for it."""

    mutation: Mutation
    source: AdditionSource
    name: str


class _Settings(Record):
    """What a pod and its namespace ask of one injector."""

    is_on: bool | None = None
    """None if no switch is set. An installation may then inject all the same."""
    overrides: tuple[tuple[str, str, str], ...] = ()
    """The amounts in annotations, each after its side and resource. An empty one is removed."""
    left_out: tuple[str, ...] = ()


def _settings(
    injector: Injector, pod: Pod | PodTemplate, snapshot: Snapshot, name: str
) -> _Settings:
    """Return the settings of a pod or template in the namespace with this name."""
    item = snapshot.get(Namespace, name)
    metadata = pod.metadata
    namespace = item.metadata if item else ObjectMeta()
    marks = {
        SwitchPlace.POD_LABEL: metadata.labels,
        SwitchPlace.POD_ANNOTATION: metadata.annotations,
        SwitchPlace.NAMESPACE_LABEL: namespace.labels,
        SwitchPlace.NAMESPACE_ANNOTATION: namespace.annotations,
    }
    deciding = (each.turns_on for each in injector.switches if each.is_set_in(marks[each.place]))
    is_skipped = injector.skips_host_network and pod.spec.host_network
    stated = metadata.annotations
    if injector.namespace_overrides:
        stated = namespace.annotations | stated
    return _Settings(
        False if is_skipped else next(deciding, None),
        tuple((*place, stated[key]) for place, key in injector.overrides.items() if key in stated),
        tuple(
            each.name for each in injector.sidecars if each.unless and each.unless.is_set_in(stated)
        ),
    )


def changed_injections(
    pod: Pod,
    workload: Owner | None,
    found: Sequence[Example],
    examples: Examples,
    snapshot: Snapshot,
) -> Iterator[tuple[Injector, SourcedMutation | None]]:
    """Yield each injector that treats the pod otherwise than its examples, and what it adds."""
    for injector in INJECTORS:
        now = _settings(injector, pod, snapshot, pod.namespace)
        example = max(found, key=lambda each: bool(each.injected_by(injector)), default=None)
        seen = example.injected_by(injector) if example else ()
        if not (now.is_on or seen) or _is_written(injector, pod.spec):
            continue
        before = now if workload and examples.has_pods(workload) else _Settings()
        before = _settings_of(example, injector, workload, examples.snapshot) if example else before
        if not seen:
            # The example is older than the switch, unless the switch has no effect here.
            is_unseen = examples.snapshot.lacks_switches or not examples.may_run(injector)
            if not (before.is_on and is_unseen):
                yield injector, _injection(injector, now, examples.model_of(injector))
        elif not now.is_on and now.is_on != before.is_on:
            yield injector, None
        elif (now.overrides, now.left_out) != (before.overrides, before.left_out):
            has_defaults = not (before.overrides or before.left_out)
            model = example if has_defaults else examples.model_of(injector)
            changed = _injection(injector, now, model, layout=seen)
            if changed.mutation.injected != seen:
                yield injector, changed


def container_with_net_admin(pod: Pod, snapshot: Snapshot) -> str:
    """Return an injected container of a new pod that needs NET_ADMIN; empty if it has none.

    The table alone is no evidence, because the installation may use a CNI plugin instead.
    """
    for addition in additions_of(pod):
        name = addition.container
        if addition.is_injected and name in WITH_NET_ADMIN:
            is_seen = addition.source is not AdditionSource.INJECTOR
            if is_seen or examples_in(snapshot).model_of(INJECTOR_OF[name]):
                return name
    return ""


def _settings_of(
    example: Example, injector: Injector, workload: Owner | None, snapshot: Snapshot
) -> _Settings:
    settings = _settings(injector, example.template, snapshot, example.pod.namespace)
    if snapshot.lacks_switches and example.workload != workload and example.injected_by(injector):
        return replace(settings, is_on=True)  # the neighbour has probably asked for it
    return settings


def _is_written(injector: Injector, spec: PodSpec) -> bool:
    """Return whether the template has the injector's containers itself, as a gateway does."""
    names = (container.name for container in containers_of(spec))
    return any(name in injector.container_names and not is_completed(name, spec) for name in names)


def _injection(
    injector: Injector,
    settings: _Settings,
    model: Example | None,
    layout: tuple[Injected, ...] = (),
) -> SourcedMutation:
    """Return an injector's containers. A `model` shows the defaults of this installation.

    `layout` has the containers that the workload's pods have now, which keep their places.
    """
    defaults = model.injected_by(injector) if model else tuple(_from_table(injector))
    places = {each.container.name: each for each in layout}
    injected = []
    for each in (each for each in defaults if each.container.name not in settings.left_out):
        place = places.get(each.container.name, each)
        resources = _overridden(each.container, injector, settings).resources
        injected.append(place._replace(container=replace(place.container, resources=resources)))
    return SourcedMutation(Mutation(tuple(injected)), AdditionSource.INJECTOR, injector.product)


def _from_table(injector: Injector) -> Iterator[Injected]:
    for sidecar in injector.sidecars:
        is_native = sidecar.is_init and sidecar.keeps_running
        container = Container(sidecar.name, restart_policy="Always" if is_native else "")
        container = _with_amounts(container, injector.defaults)
        yield Injected(container, sidecar.is_init, is_first=sidecar.is_init)


def _overridden(container: Container, injector: Injector, settings: _Settings) -> Container:
    if settings.overrides and injector.override_drops_defaults:
        container = replace(container, resources=ResourceRequirements())
    amounts = {(side, name): text for side, name, text in settings.overrides}
    if injector.overrides_in_pairs:
        amounts = dict(_in_pairs(amounts))
    return default_requests_to_limits(_with_amounts(container, amounts))


def _in_pairs(amounts: Mapping[tuple[str, str], str]) -> Iterator[tuple[tuple[str, str], str]]:
    """Yield the request and the limit of each stated resource, with 0 as an empty text."""
    stated = {
        place: text if is_quantity(text) and to_nano(text) else ""
        for place, text in amounts.items()
    }
    for name in dict.fromkeys(name for _, name in stated):
        request = stated.get((REQUESTS, name))
        limit = stated.get((LIMITS, name))
        if request is None and not limit:  # without a limit, the default request stays
            yield (LIMITS, name), ""
        else:
            yield (REQUESTS, name), (limit if request is None else request) or ""
            yield (LIMITS, name), (request if limit is None else limit) or ""


def _with_amounts(container: Container, amounts: Mapping[tuple[str, str], str]) -> Container:
    for (side, resource), text in amounts.items():
        is_valid = is_quantity(text) and not text.startswith("-")
        container = with_amount(container, side, resource, text if is_valid else None)
    return container
