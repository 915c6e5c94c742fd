"""Mutation: what admission has changed in one pod, in a form that applies to another template."""

from collections.abc import Collection, Iterable, Mapping
from functools import partial
from typing import Any, Final, NamedTuple, Self

from kschedx.base.record import Record, field, replace
from kschedx.model.api.meta import LabelSelector, StringMap
from kschedx.model.api.pod import (
    Affinity,
    Container,
    NodeAffinity,
    Pod,
    PodAffinity,
    PodAffinityTerm,
    PodSpec,
)
from kschedx.model.api.pod_fields import Trait, fields_with
from kschedx.model.api.quantity import Quantity, to_nano
from kschedx.model.api.selectors import NodeSelector, NodeSelectorTerm
from kschedx.model.ecosystem.injectors import INJECTOR_OF, LIMITS, REQUESTS
from kschedx.model.ecosystem.schedulers import DEFAULT_NAME

NODE_TERMS: Final = "required_nodes"
SINGLE_FIELDS: Final = (*(f.attribute for f in fields_with(Trait.WEBHOOKS_REPLACE)), NODE_TERMS)
POD_RULES: Final = ("spread", "affinity", "preferred_affinity", "anti", "preferred_anti")
"""The lists of rules that select other pods."""

Lists = Mapping[str, tuple[Any, ...]]
"""The entries of a pod's lists, such as its tolerations, by the names that `lists_of` uses."""


class Injected(NamedTuple):
    """A container that the template does not have."""

    container: Container
    is_init: bool = False
    is_first: bool = False
    """Whether it comes before the template's containers. That matters among init containers."""


class ChangedAmount(NamedTuple):
    """A request or limit of one of the template's containers that admission has changed."""

    container: str
    side: str
    """The field: "requests" or "limits"."""
    resource: str
    written: Quantity | None
    actual: Quantity | None
    autoscaler: str = ""
    """The VerticalPodAutoscaler that has set it, whatever the template says; usually empty."""

    def is_known_for(self, container: Container) -> bool:
        """Return whether the container is known to get `actual` too, as it states the same."""
        stated = getattr(container.resources, self.side).get(self.resource)
        return bool(self.autoscaler) or is_same_amount(stated, self.written)

    def applies_to(self, container: Container) -> bool:
        """Like `is_known_for`. But what has raised one amount will raise another low one too."""
        stated = getattr(container.resources, self.side).get(self.resource)
        if self.is_known_for(container):
            return True
        if self.written is None or self.actual is None:
            return False
        return max(to_nano(self.written), to_nano(stated or 0)) < to_nano(self.actual)


class ChangedField(NamedTuple):
    """One of `SINGLE_FIELDS`, or a key of the nodeSelector, that admission has set or replaced."""

    name: str
    written: Any
    actual: Any

    @property
    def is_forced(self) -> bool:
        """Whether admission has replaced a value of the author, and not only filled in a gap."""
        return self.name != NODE_TERMS and self.written not in (None, "", DEFAULT_NAME)


class Mutation(Record):
    """The differences between a pod and the template that it was made from."""

    injected: tuple[Injected, ...] = ()
    amounts: tuple[ChangedAmount, ...] = ()
    fields: tuple[ChangedField, ...] = ()
    selectors: tuple[ChangedField, ...] = ()
    added: Lists = field(default_factory=dict)
    removed: Lists = field(default_factory=dict)
    labels: StringMap = field(default_factory=dict)

    def __bool__(self) -> bool:
        return self != _NONE

    @classmethod
    def between(cls, written: PodSpec, actual: PodSpec) -> Self:
        """Return all differences, without those of labels. Both specs must have their defaults."""
        names = {container.name for container in containers_of(written)}
        injected = (
            *_injected(actual.init_containers, names, is_init=True),
            *_injected(actual.containers, names, is_init=False),
        )
        fields = (ChangedField(n, getattr(written, n), getattr(actual, n)) for n in SINGLE_FIELDS)
        selectors = (
            ChangedField(key, written.node_selector.get(key), value)
            for key, value in actual.node_selector.items()
        )
        before = lists_of(written)
        after = lists_of(actual)
        return cls(
            injected,
            tuple(_changed_amounts(written, actual)),
            tuple(each for each in fields if each.actual and each.actual != each.written),
            tuple(each for each in selectors if each.actual != each.written),
            _subtract(after, before),
            _subtract({"tolerations": before["tolerations"]}, after),
        )

    def without_lists(self, names: Collection[str]) -> Self:
        return replace(self, added={k: v for k, v in self.added.items() if k not in names})

    def apply(self, pod: Pod) -> Pod:
        """Return the pod with these changes. A pod that has them already stays as it is.

        A value of its template stays, unless admission was seen to overwrite that value or key.
        """
        pod = pod.with_containers(self._with_amounts) if self.amounts else pod
        for container, *_ in self.injected:
            if is_completed(container.name, pod.spec):
                pod = pod.with_containers(partial(_completed, container))
        spec = pod.spec
        names = {container.name for container in containers_of(spec)}
        new = [each for each in self.injected if each.container.name not in names]
        selectors = {
            each.name: each.actual
            for each in self.selectors
            if each.is_forced or each.name not in spec.node_selector
        }
        spec = replace(
            spec,
            containers=_around(spec.containers, [each for each in new if not each.is_init]),
            init_containers=_around(spec.init_containers, [each for each in new if each.is_init]),
            node_selector=spec.node_selector | selectors,
        )
        for each in self.fields:
            if getattr(spec, each.name) == each.written or each.is_forced:
                spec = _with_field(spec, each.name, each.actual)
        if self.added or self.removed:
            lists = lists_of(spec)
            kept = _subtract(lists, self.removed)
            spec = _with_lists(spec, kept, _subtract(self.added, lists))
        metadata = replace(pod.metadata, labels=self.labels | pod.labels)
        return replace(pod, metadata=metadata, spec=spec)

    def _with_amounts(self, container: Container) -> Container:
        changes = [
            c for c in self.amounts if c.container == container.name and c.applies_to(container)
        ]
        for change in changes:
            container = with_amount(container, change.side, change.resource, change.actual)
        return container


_NONE: Final = Mutation()


def containers_of(spec: PodSpec) -> tuple[Container, ...]:
    """Return the init containers and the containers."""
    return *spec.init_containers, *spec.containers


def is_completed(name: str, spec: PodSpec) -> bool:
    """Return whether an injector completes this container. A gateway has no other, and is whole."""
    injector = INJECTOR_OF.get(name)
    names = {container.name for container in containers_of(spec)}
    if injector is None or injector.completes != name or name not in names:
        return False
    has_own = any(container.name != name for container in spec.containers)
    return has_own and names.intersection(injector.container_names) == {name}


def _completed(injected: Container, written: Container) -> Container:
    if written.name != injected.name:
        return written
    defaults = injected.resources
    stated = written.resources
    requests = defaults.requests | stated.requests
    limits = defaults.limits | stated.limits
    return replace(written, resources=replace(stated, requests=requests, limits=limits))


def with_amount(
    container: Container, side: str, resource: str, value: Quantity | None
) -> Container:
    """Return the container with one request or limit set, or without it if `value` is None."""
    amounts = getattr(container.resources, side) | {resource: value}
    stated = {name: quantity for name, quantity in amounts.items() if quantity is not None}
    return replace(container, resources=replace(container.resources, **{side: stated}))


def is_same_amount(one: Quantity | None, other: Quantity | None) -> bool:
    """Return whether two quantities have the same value, or are both missing."""
    return one == other or (
        one is not None and other is not None and to_nano(one) == to_nano(other)
    )


def _injected(
    containers: tuple[Container, ...], written: Collection[str], *, is_init: bool
) -> Iterable[Injected]:
    stated = [position for position, each in enumerate(containers) if each.name in written]
    # Without any to compare with: a native sidecar usually goes first, and others go last.
    native = [position + 1 for position, each in enumerate(containers) if each.restartable]
    first = stated[0] if stated else max(native, default=0)
    for position, container in enumerate(containers):
        if container.name not in written:
            yield Injected(container, is_init, is_first=position < first)


def _around(stated: tuple[Container, ...], new: list[Injected]) -> tuple[Container, ...]:
    first = (each.container for each in new if each.is_first)
    return *first, *stated, *(each.container for each in new if not each.is_first)


def _changed_amounts(written: PodSpec, actual: PodSpec) -> Iterable[ChangedAmount]:
    stated = {container.name: container.resources for container in containers_of(written)}
    for container in containers_of(actual):
        if stated.get(container.name, container.resources) == container.resources:
            continue
        for side in (REQUESTS, LIMITS):
            old = getattr(stated[container.name], side)
            new = getattr(container.resources, side)
            for name in sorted({*old, *new}):
                if not is_same_amount(old.get(name), new.get(name)):
                    yield ChangedAmount(container.name, side, name, old.get(name), new.get(name))


def _with_field(spec: PodSpec, name: str, value: Any) -> PodSpec:
    if name == "priority_class_name":
        return replace(spec, priority_class_name=value, priority=None, preemption_policy=None)
    if name != NODE_TERMS:
        return replace(spec, **{name: value})
    nodes = replace(spec.node_affinity or NodeAffinity(), required=value)
    return replace(spec, affinity=replace(spec.affinity or Affinity(), node_affinity=nodes))


def lists_of(spec: PodSpec) -> Lists:
    """Return the lists to which admission may add. Node requirements are those of all terms."""
    affinity = spec.affinity or Affinity()
    near = affinity.pod_affinity or PodAffinity()
    apart = affinity.pod_anti_affinity or PodAffinity()
    terms = spec.required_nodes.node_selector_terms if spec.required_nodes else ()
    first = terms[0].match_expressions if terms else ()
    return {
        "tolerations": spec.tolerations,
        "claims": tuple(volume for volume in spec.volumes if volume.persistent_volume_claim),
        "nodes": tuple(each for each in first if all(each in t.match_expressions for t in terms)),
        "preferred_nodes": (affinity.node_affinity or NodeAffinity()).preferred,
        "spread": spec.topology_spread_constraints,
        "affinity": near.required,
        "preferred_affinity": near.preferred,
        "anti": apart.required,
        "preferred_anti": apart.preferred,
    }


def _subtract(lists: Lists, others: Lists) -> Lists:
    """Return the entries that `others` lacks. Empty lists are left out."""
    rest = {
        k: tuple(e for e in entries if e not in others.get(k, ())) for k, entries in lists.items()
    }
    return {name: entries for name, entries in rest.items() if entries}


def _with_lists(spec: PodSpec, kept: Lists, new: Lists) -> PodSpec:
    def joined(name: str) -> tuple[Any, ...]:
        return *kept.get(name, ()), *new.get(name, ())

    def side(name: str) -> PodAffinity | None:
        terms = PodAffinity(joined(name), joined(f"preferred_{name}"))
        return terms if terms != PodAffinity() else None

    required = spec.required_nodes
    if more := new.get("nodes"):
        terms = (required and required.node_selector_terms) or (NodeSelectorTerm(),)
        required = NodeSelector(
            tuple(replace(t, match_expressions=(*t.match_expressions, *more)) for t in terms)
        )
    nodes = NodeAffinity(required, joined("preferred_nodes"))
    affinity = Affinity(nodes if nodes != NodeAffinity() else None, side("affinity"), side("anti"))
    return replace(
        spec,
        tolerations=joined("tolerations"),
        volumes=(*spec.volumes, *new.get("claims", ())),
        topology_spread_constraints=joined("spread"),
        affinity=affinity if affinity != Affinity() else spec.affinity,
    )


def without_label_keys(spec: PodSpec) -> PodSpec:
    """Return the spec without the requirements that the API server makes of `matchLabelKeys`."""
    if spec.affinity is None and not spec.topology_spread_constraints:
        return spec
    lists = dict(lists_of(spec))
    for name in ("affinity", "anti"):
        lists[name] = tuple(map(_term_as_written, lists[name]))
        lists[f"preferred_{name}"] = tuple(
            replace(each, pod_affinity_term=_term_as_written(each.pod_affinity_term))
            for each in lists[f"preferred_{name}"]
        )
    lists["spread"] = tuple(
        replace(each, label_selector=_without_keys(each.label_selector, each.match_label_keys))
        for each in lists["spread"]
    )
    return _with_lists(spec, lists, {})


def _term_as_written(term: PodAffinityTerm) -> PodAffinityTerm:
    keys = *term.match_label_keys, *term.mismatch_label_keys
    return replace(term, label_selector=_without_keys(term.label_selector, keys))


def _without_keys(selector: LabelSelector | None, keys: Collection[str]) -> LabelSelector | None:
    if selector is None or not keys:
        return selector
    kept = tuple(each for each in selector.match_expressions if each.key not in keys)
    return replace(selector, match_expressions=kept)
