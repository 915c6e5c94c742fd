"""Computes the difference between a pod and its template, and applies it to another pod.

The difference, a `Mutation`, is what admission has changed: injected containers, other requests,
added tolerations and so on. Applied to a workload's new template, it predicts the next pod.
Throughout, "written" is a value as the template has it, and "actual" is the value in the real pod.
"""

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
from kschedx.model.snapshot.admission.admit import with_missing_resources

NODE_TERMS: Final = "required_node_affinity"
"""The attribute of `PodSpec` that has the terms of the required node affinity."""
SINGLE_FIELDS: Final = (*(f.attribute for f in fields_with(Trait.WEBHOOKS_REPLACE)), NODE_TERMS)
"""The attributes of `PodSpec` that a webhook sets as a whole, such as `scheduler_name`."""
POD_RULE_LISTS: Final = ("spread", "affinity", "preferred_affinity", "anti", "preferred_anti")
"""The names, in `extensible_lists`, of the lists whose rules select other pods."""

Lists = Mapping[str, tuple[Any, ...]]
"""The entries of a pod's lists, such as its tolerations, by their names in `extensible_lists`."""


class InjectedContainer(NamedTuple):
    """A container that admission has added, and that the template does not have."""

    container: Container
    is_init: bool = False
    is_first: bool = False
    """Whether it comes before the template's containers. That matters among init containers."""


class ChangedAmount(NamedTuple):
    """A request or limit of one of the template's containers that admission has changed."""

    container: str
    requests_or_limits: str
    """The field: "requests" or "limits"."""
    resource: str
    in_template: Quantity | None
    """The amount in the template; None if it has none."""
    in_pod: Quantity | None
    """The amount in the pod; None if admission has removed it."""
    vpa_name: str = ""
    """The name of the VerticalPodAutoscaler that has set the amount; usually empty."""

    def is_known_for(self, container: Container) -> bool:
        """Return whether a container of another template will certainly get `in_pod` too.

        It will if it states the same amount, or if an autoscaler sets the amount in any case.
        """
        stated = getattr(container.resources, self.requests_or_limits).get(self.resource)
        return bool(self.vpa_name) or is_same_amount(stated, self.in_template)

    def applies_to(self, container: Container) -> bool:
        """Return whether a container of another template is expected to get `in_pod` too.

        Beyond `is_known_for`, a webhook that has raised an amount is taken to enforce a minimum, so
        it will raise any other amount below `in_pod` too.
        """
        stated = getattr(container.resources, self.requests_or_limits).get(self.resource)
        if self.is_known_for(container):
            return True
        if self.in_template is None or self.in_pod is None:
            return False
        return max(to_nano(self.in_template), to_nano(stated or 0)) < to_nano(self.in_pod)


class ChangedField(NamedTuple):
    """One of `SINGLE_FIELDS`, or a key of the nodeSelector, that admission has set or replaced."""

    name: str
    in_template: Any
    in_pod: Any

    @property
    def is_forced(self) -> bool:
        """Whether admission has replaced a value of the author, and not only filled in a gap."""
        # `DEFAULT_NAME` is the default scheduler's, which the API server fills in. A webhook may
        # only have extended the node affinity, so a change of that never counts as forced.
        return self.name != NODE_TERMS and self.in_template not in (None, "", DEFAULT_NAME)


class Mutation(Record):
    """The differences between a pod and the template that it was made from."""

    injected_containers: tuple[InjectedContainer, ...] = ()
    changed_amounts: tuple[ChangedAmount, ...] = ()
    changed_fields: tuple[ChangedField, ...] = ()
    """The changes of `SINGLE_FIELDS`."""
    node_selector_changes: tuple[ChangedField, ...] = ()
    """The keys of the nodeSelector that were added or changed."""
    added_list_entries: Lists = field(default_factory=dict)
    """The entries that were added to lists, such as tolerations and affinity terms."""
    removed: Lists = field(default_factory=dict)
    """The entries that were removed from lists. Only tolerations are tracked."""
    added_labels: StringMap = field(default_factory=dict)
    """The labels that were added."""

    def __bool__(self) -> bool:
        return self != _NO_MUTATION

    @classmethod
    def between(cls, written: PodSpec, actual: PodSpec) -> Self:
        """Return how a pod's spec (`actual`) differs from that of its template (`written`).

        Both specs must have the API server's defaults. The result has no `added_labels`.
        """
        written_names = {container.name for container in containers_of(written)}
        injected = (
            *_find_injected(actual.init_containers, written_names, is_init=True),
            *_find_injected(actual.containers, written_names, is_init=False),
        )
        fields = (
            ChangedField(name, getattr(written, name), getattr(actual, name))
            for name in SINGLE_FIELDS
        )
        selectors = (
            ChangedField(key, written.node_selector.get(key), value)
            for key, value in actual.node_selector.items()
        )
        written_lists = extensible_lists(written)
        actual_lists = extensible_lists(actual)
        return cls(
            injected_containers=injected,
            changed_amounts=tuple(_changed_amounts(written, actual)),
            changed_fields=tuple(
                each for each in fields if each.in_pod and each.in_pod != each.in_template
            ),
            node_selector_changes=tuple(
                each for each in selectors if each.in_pod != each.in_template
            ),
            added_list_entries=_subtract(actual_lists, written_lists),
            removed=_subtract({"tolerations": written_lists["tolerations"]}, actual_lists),
        )

    def without_lists(self, names: Collection[str]) -> Self:
        """Return the mutation without what it adds to the named lists, such as "tolerations"."""
        return replace(
            self,
            added_list_entries={k: v for k, v in self.added_list_entries.items() if k not in names},
        )

    def apply(self, pod: Pod) -> Pod:
        """Return the pod with these changes. A pod that has them already stays as it is.

        A value that the pod states is kept, unless admission was seen to overwrite such a value.
        """
        if self.changed_amounts:
            pod = pod.with_containers(self._with_amounts)
        for sidecar in self.injected_containers:
            if is_sidecar_stub(sidecar.container.name, pod.spec):
                pod = pod.with_containers(partial(_fill_in_stub, sidecar.container))

        spec = pod.spec
        names = {container.name for container in containers_of(spec)}
        missing = [
            sidecar for sidecar in self.injected_containers if sidecar.container.name not in names
        ]
        new_containers = [sidecar for sidecar in missing if not sidecar.is_init]
        new_init_containers = [sidecar for sidecar in missing if sidecar.is_init]
        selectors = {
            change.name: change.in_pod
            for change in self.node_selector_changes
            if change.is_forced or change.name not in spec.node_selector
        }
        spec = replace(
            spec,
            containers=_with_injected(spec.containers, new_containers),
            init_containers=_with_injected(spec.init_containers, new_init_containers),
            node_selector=spec.node_selector | selectors,
        )

        for change in self.changed_fields:
            if getattr(spec, change.name) == change.in_template or change.is_forced:
                spec = _with_field(spec, change.name, change.in_pod)
        if self.added_list_entries or self.removed:
            lists = extensible_lists(spec)
            kept = _subtract(lists, self.removed)
            spec = _with_lists(spec, kept, _subtract(self.added_list_entries, lists))
        metadata = replace(pod.metadata, labels=self.added_labels | pod.labels)
        return replace(pod, metadata=metadata, spec=spec)

    def _with_amounts(self, container: Container) -> Container:
        applicable = [
            change
            for change in self.changed_amounts
            if change.container == container.name and change.applies_to(container)
        ]
        for change in applicable:
            container = with_amount(
                container, change.requests_or_limits, change.resource, change.in_pod
            )
        return container


_NO_MUTATION: Final = Mutation()


def containers_of(spec: PodSpec) -> tuple[Container, ...]:
    """Return the init containers and the containers."""
    return *spec.init_containers, *spec.containers


def is_sidecar_stub(name: str, spec: PodSpec) -> bool:
    """Return whether the spec's container `name` is only a stub, which its injector fills in.

    A template may list istio-proxy beside its own containers, to customize the sidecar. In a
    gateway, istio-proxy is the only container, and is no stub. Nor is it one in a spec that already
    has the injector's other containers.
    """
    injector = INJECTOR_OF.get(name)
    names = {container.name for container in containers_of(spec)}
    if injector is None or injector.stub_container != name or name not in names:
        return False
    has_app_container = any(container.name != name for container in spec.containers)
    return has_app_container and names.intersection(injector.container_names) == {name}


def _fill_in_stub(injected: Container, written: Container) -> Container:
    """Return `written`, with the amounts that it lacks taken from `injected` if the names match."""
    if written.name != injected.name:
        return written
    return with_missing_resources(injected.resources, written)


def with_amount(
    container: Container, side: str, resource: str, value: Quantity | None
) -> Container:
    """Return the container with one request or limit set, or without it if `value` is None."""
    amounts = getattr(container.resources, side) | {resource: value}
    stated = {name: quantity for name, quantity in amounts.items() if quantity is not None}
    return replace(container, resources=replace(container.resources, **{side: stated}))


def is_same_amount(first: Quantity | None, second: Quantity | None) -> bool:
    """Return whether two quantities have the same value, or are both missing."""
    if first == second:
        return True
    return first is not None and second is not None and to_nano(first) == to_nano(second)


def _find_injected(
    containers: tuple[Container, ...], written_names: Collection[str], *, is_init: bool
) -> Iterable[InjectedContainer]:
    """Yield those of a pod's `containers` that its template does not name."""
    written_at = [index for index, each in enumerate(containers) if each.name in written_names]
    after_sidecars = [index + 1 for index, each in enumerate(containers) if each.restartable]
    # Where the template's containers begin. If it has none in this list, guess where they would
    # be: a native sidecar usually goes before them, and other injected containers after them.
    template_start = written_at[0] if written_at else max(after_sidecars, default=0)
    for index, container in enumerate(containers):
        if container.name not in written_names:
            yield InjectedContainer(container, is_init, is_first=index < template_start)


def _with_injected(
    containers: tuple[Container, ...], injected: list[InjectedContainer]
) -> tuple[Container, ...]:
    """Return `containers` with the injected ones placed before or after them."""
    before = (sidecar.container for sidecar in injected if sidecar.is_first)
    after = (sidecar.container for sidecar in injected if not sidecar.is_first)
    return *before, *containers, *after


def _changed_amounts(written: PodSpec, actual: PodSpec) -> Iterable[ChangedAmount]:
    stated = {container.name: container.resources for container in containers_of(written)}
    for container in containers_of(actual):
        if stated.get(container.name, container.resources) == container.resources:
            continue  # the container is unchanged, or injected
        for side in (REQUESTS, LIMITS):
            old = getattr(stated[container.name], side)
            new = getattr(container.resources, side)
            for name in sorted({*old, *new}):
                if not is_same_amount(old.get(name), new.get(name)):
                    yield ChangedAmount(container.name, side, name, old.get(name), new.get(name))


def _with_field(spec: PodSpec, name: str, value: Any) -> PodSpec:
    """Return the spec with one of `SINGLE_FIELDS` set."""
    if name == "priority_class_name":
        # The admission plugin Priority fills in the other two fields from the new class.
        return replace(spec, priority_class_name=value, priority=None, preemption_policy=None)
    if name != NODE_TERMS:
        return replace(spec, **{name: value})
    node_affinity = replace(spec.node_affinity or NodeAffinity(), required=value)
    return replace(spec, affinity=replace(spec.affinity or Affinity(), node_affinity=node_affinity))


def extensible_lists(spec: PodSpec) -> Lists:
    """Return the lists of a spec to which admission may add entries, each under a short name."""
    affinity = spec.affinity or Affinity()
    pod_affinity = affinity.pod_affinity or PodAffinity()
    anti_affinity = affinity.pod_anti_affinity or PodAffinity()
    return {
        "tolerations": spec.tolerations,
        "claims": tuple(volume for volume in spec.volumes if volume.persistent_volume_claim),
        "nodes": _common_node_requirements(spec),
        "preferred_nodes": (affinity.node_affinity or NodeAffinity()).preferred,
        "spread": spec.topology_spread_constraints,
        "affinity": pod_affinity.required,
        "preferred_affinity": pod_affinity.preferred,
        "anti": anti_affinity.required,
        "preferred_anti": anti_affinity.preferred,
    }


def _common_node_requirements(spec: PodSpec) -> tuple[Any, ...]:
    """Return the expressions that every term of the required node affinity has.

    Terms are alternatives, so a webhook that enforces a requirement must add it to all of them.
    """
    terms = spec.required_node_affinity.node_selector_terms if spec.required_node_affinity else ()
    if not terms:
        return ()
    common = []
    for expression in terms[0].match_expressions:
        if all(expression in term.match_expressions for term in terms):
            common.append(expression)
    return tuple(common)


def _subtract(lists: Lists, others: Lists) -> Lists:
    """Return the entries of `lists` that `others` lacks. Empty lists are left out."""
    difference = {}
    for name, entries in lists.items():
        if rest := tuple(entry for entry in entries if entry not in others.get(name, ())):
            difference[name] = rest
    return difference


def _with_lists(spec: PodSpec, kept: Lists, new: Lists) -> PodSpec:
    """Return the spec with each list set to its `kept` entries, followed by its `new` ones.

    This is the reverse of `extensible_lists`. Claims and node requirements are only ever added.
    """

    def entries(name: str) -> tuple[Any, ...]:
        return *kept.get(name, ()), *new.get(name, ())

    def pod_affinity(name: str) -> PodAffinity | None:
        terms = PodAffinity(entries(name), entries(f"preferred_{name}"))
        return terms if terms != PodAffinity() else None

    required = spec.required_node_affinity
    if new_requirements := new.get("nodes"):
        terms = (required and required.node_selector_terms) or (NodeSelectorTerm(),)
        required = NodeSelector(
            tuple(
                replace(term, match_expressions=(*term.match_expressions, *new_requirements))
                for term in terms
            )
        )
    node_affinity = NodeAffinity(required, entries("preferred_nodes"))
    affinity = Affinity(
        node_affinity if node_affinity != NodeAffinity() else None,
        pod_affinity("affinity"),
        pod_affinity("anti"),
    )
    return replace(
        spec,
        tolerations=entries("tolerations"),
        volumes=(*spec.volumes, *new.get("claims", ())),
        topology_spread_constraints=entries("spread"),
        affinity=affinity if affinity != Affinity() else spec.affinity,
    )


def without_label_keys(spec: PodSpec) -> PodSpec:
    """Return the spec without the selector expressions that stem from `matchLabelKeys`.

    When a pod is created, the API server merges `matchLabelKeys` and `mismatchLabelKeys` into the
    label selectors. Without undoing that, the rules would look as if a webhook had added them.
    """
    if spec.affinity is None and not spec.topology_spread_constraints:
        return spec
    lists = dict(extensible_lists(spec))
    for name in ("affinity", "anti"):
        lists[name] = tuple(map(_term_as_written, lists[name]))
        lists[f"preferred_{name}"] = tuple(
            replace(weighted, pod_affinity_term=_term_as_written(weighted.pod_affinity_term))
            for weighted in lists[f"preferred_{name}"]
        )
    lists["spread"] = tuple(
        replace(rule, label_selector=_without_keys(rule.label_selector, rule.match_label_keys))
        for rule in lists["spread"]
    )
    return _with_lists(spec, kept=lists, new={})


def _term_as_written(term: PodAffinityTerm) -> PodAffinityTerm:
    keys = *term.match_label_keys, *term.mismatch_label_keys
    return replace(term, label_selector=_without_keys(term.label_selector, keys))


def _without_keys(selector: LabelSelector | None, keys: Collection[str]) -> LabelSelector | None:
    if selector is None or not keys:
        return selector
    kept = tuple(each for each in selector.match_expressions if each.key not in keys)
    return replace(selector, match_expressions=kept)
