"""Derives the pods that a custom resource asks for.

Their requests are a lower bound, as an operator may add more than is known: if these pods do not
fit, the real ones do not either.
"""

import re
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, Final, Self

from kschedx.base.record import Record, replace
from kschedx.model.api.meta import ObjectMeta
from kschedx.model.api.pod import PodSpec, PodTemplate
from kschedx.model.api.quantity import CPU, MEMORY
from kschedx.model.cluster.operated.additions import PREFERRED, patched, with_additions
from kschedx.model.cluster.operated.places import ResourceField, ResourcePart, places_in, places_of
from kschedx.model.cluster.operated.pod_requests import device_of, stated_resources
from kschedx.model.cluster.placement import ZONE
from kschedx.model.ecosystem.operator_pods import PodRules
from kschedx.model.ecosystem.operators import (
    ANTI_AFFINITY,
    CONTAINERS,
    COPIED,
    LABELS,
    NODE_AFFINITY,
    PLACEMENT,
    POD_SPEC,
    REPLICAS,
    RESOURCES,
    SPREAD,
    TOLERATIONS,
    Scalar,
)
from kschedx.model.snapshot.custom_resources import CustomResource, value_at
from kschedx.model.snapshot.files.convert import convert
from kschedx.model.snapshot.files.field_path import FieldPath, Where

REQUIRED: Final = "requiredDuringSchedulingIgnoredDuringExecution"
NODE_TERMS: Final = f"{NODE_AFFINITY}.{REQUIRED}.nodeSelectorTerms"
_TESTS: Final = "matchExpressions"
_CONTAINER_LISTS: Final = ("containers", "initContainers")


class PodSet(Record):
    """The equal pods that one part of a custom resource asks for."""

    place: ResourcePart
    inherited: tuple[ResourcePart, ...]
    """The places whose placement applies too, such as the Kafka of a node pool."""
    top: ResourcePart
    """The place with the image, the version and the default resources."""
    prefix: str
    """The pods' names without their number."""
    replicas: int
    labels: Mapping[str, str]
    spec: dict[str, Any]
    """The pod spec as plain values, without the operator's additions."""
    image: str
    version: str
    containers: tuple[tuple[str, ResourcePart], ...] = ()
    """The places that give single containers their resources, by name; the deciding one first."""

    @property
    def shards(self) -> int:
        return max(int(self.place.value(self.place.rules.times, 1)), 1)

    @property
    def role(self) -> str:
        """The word that tells these pods from the resource's others, such as "mon"."""
        return self.place.rules.container if self.place.rules.tied_to else self.place.name

    @property
    def suspension(self) -> str:
        """The field that stops the pods for now, such as "spec.suspend: true"; or else empty."""
        for path, value in self.place.rules.suspended:
            if self.place.value(path) == value:
                shown = value if isinstance(value, str) else str(value).lower()
                return f"{next(self.place.fields(path))}: {shown}"
        return self.place.resource.stop

    @property
    def completed(self) -> Self:
        """The same set with what its operator is known to add."""
        if not self.place.is_compared:
            return self
        return replace(self, spec=with_additions(self.spec, self.place, self.labels))

    @property
    def all_labels(self) -> dict[str, str]:
        """The labels, with those of the roles."""
        place = self.place
        roles = self.place.rules.roles
        labels = roles.labels(place.value(place.scalar(Scalar.ROLES))) if roles else {}
        return {**self.labels, **labels}

    @property
    def template(self) -> PodTemplate:
        metadata = ObjectMeta(labels=self.all_labels)
        return PodTemplate(metadata=metadata, spec=convert(self.completed.spec, PodSpec))

    def unknown_labels(self) -> Iterator[str]:
        """Yield the labels, except derived ones, that required anti-affinity or spread selects."""
        template = self.template
        labels = template.metadata.labels
        spec = template.spec
        stated = (place.setting(LABELS, {}) for place in places_of(self.place.resource))
        known = set(labels).union(*stated)
        anti = spec.affinity and spec.affinity.pod_anti_affinity
        spread = spec.topology_spread_constraints
        for selector in (
            *(term.label_selector for term in (anti.required if anti else ())),
            *(
                constraint.label_selector
                for constraint in spread
                if constraint.when_unsatisfiable != "ScheduleAnyway"
            ),
        ):
            # A known label with another value shows that the rule is about other pods.
            if selector and all(labels.get(k, v) == v for k, v in selector.match_labels.items()):
                keys = (
                    *selector.match_labels,
                    *(requirement.key for requirement in selector.match_expressions),
                )
                yield from (key for key in keys if key not in known)

    def has(self, name: str, labels: Mapping[str, str]) -> bool:
        label = self.place.rules.part_label
        if self.place.rules.other_label in labels:
            return False
        if label in labels:
            return labels[label] == self.labels[label]
        is_one_of_several = label or "{part}" in self.place.rules.prefix
        return not is_one_of_several or name.rpartition("-")[0] == self.prefix

    def fields(self, setting: str, rest: FieldPath = ()) -> Iterator[ResourceField]:
        """Yield the fields that may hold a setting, such as "tolerations"; the deciding first."""
        generated = self.place.rules.anti_affinity
        inherited = self.inherited
        if setting == RESOURCES:  # a shared part shares only its placement
            shared = ResourcePart(self.place.resource, self.place.rules.shared_part)
            inherited = (self.top, *(layer for layer in inherited if layer != shared))
        sources = (self.place, *inherited)
        if setting == ANTI_AFFINITY and generated is not None:
            for place in (layer for layer in sources if layer.setting(setting)):
                yield from place.fields(place.path_of(setting), rest)
            yield from self.place.fields(generated.type)
        for place in sources:
            rules = place.rules
            for path in rules.at_least if setting == REPLICAS else ():
                if isinstance(path, str) and _number(place, path) * self.shards == self.replicas:
                    yield from place.fields(path)
            yield from place.fields(place.path_of(setting), rest)
            if setting == RESOURCES and place.paths is None:
                yield from _amount_fields(place, rest)
        if setting in (NODE_AFFINITY, SPREAD):
            yield from (field for field, _ in zone_requirement(self.top, self.place.rules))

    def is_sidecar(self, name: str) -> bool:
        """Whether a container is known not to get the resources of the main container."""
        place = self.place
        added = self.place.additions
        stated = (container.get("name") for container in place.setting(CONTAINERS, ()))
        known = (*stated, *added.sidecars, *(helper.name for helper in added.helpers))
        return name in known and name != place.rules.container

    def translate(self, path: FieldPath) -> Iterator[ResourceField]:
        """Yield the resource's fields that may stand for a field of the pod spec."""
        embedded = [*self.fields(POD_SPEC, path)]
        if path[0] in COPIED:
            embedded[:0] = self.fields(str(path[0]), path[1:])
        yield from (
            field for field in embedded if self.place.rules.pod_spec_overrides and field.is_stated
        )
        if path[0] in _CONTAINER_LISTS and RESOURCES in path:
            rest = path[path.index(RESOURCES) + 1 :]
            named = [segment.value for segment in path if isinstance(segment, Where)]
            for name, place in self.containers:
                if name in named or not named:
                    yield from place.fields(place.path_of(RESOURCES), rest)
            for helper in self.place.additions.helpers:
                if helper.name in named:
                    yield from self.place.fields(helper.replaced_by, rest)
            if not any(map(self.is_sidecar, named)):
                yield from self.fields(RESOURCES, rest)
        for setting in PLACEMENT:
            steps = tuple(setting.split("."))
            if path[: len(steps)] == steps:
                yield from self.fields(setting, path[len(steps) :])
        yield from embedded


def _amount_fields(place: ResourcePart, rest: FieldPath) -> Iterator[ResourceField]:
    """Yield the fields that determine the amount at `rest`, such as ("requests", "cpu")."""
    for path, name in reversed(list(place.rules.amounts.items())):
        if any(str(segment).startswith(name) for segment in rest):
            yield from place.fields(path)
    if device_of(place).keys() & set(rest):
        yield from place.fields(f"{place.rules.device}.quantity")


def pod_set(
    place: ResourcePart,
    whole_name: str,
    whole: CustomResource | None,
    patches: Sequence[ResourcePart] = (),
) -> PodSet:
    """Derive one set of pods. `whole` is the resource that this one is a part of, or itself.

    The placement rules of `patches` apply too.
    """
    resource = place.resource
    rules = place.rules
    names = {"name": resource.name, "part": place.name, "whole": whole_name}
    labels = {key: value.format(**names) for key, value in rules.labels.items()}
    above = [ResourcePart(whole)] if whole is not None and whole.kind != resource.kind else []
    inherited = above if place.value(rules.own_template) is None else []
    if rules.shared_part and not place.value(rules.unshared_by):
        inherited = [ResourcePart(resource, rules.shared_part)]
    defaults = [layer for part in rules.inherits for layer in places_in(resource, part)]
    inherited = [*inherited, *defaults, *patches]
    copied = ((name, layer.setting(name)) for layer in (*inherited, place) for name in COPIED)
    embedded = place.setting(POD_SPEC, {}) | {name: value for name, value in copied if value}
    spec = placement_in((*inherited, place), {} if rules.pod_spec_overrides else embedded)
    resources = stated_resources(place, (*above, *defaults))
    if rules.empty_resources_count and place.setting(RESOURCES) is not None:
        rules = replace(rules, default_resources={})
    spec = _with_resources(spec, rules, resources)
    spec = patched(spec, embedded) if rules.pod_spec_overrides else spec
    steps = [
        (f"step-{step_place.name}", step_place)
        for part in (() if resources else rules.steps)
        for step_place in places_in(resource, part)
    ]
    spec = _with_steps(spec, steps)
    top = (place, *above)[-1]
    spec = _with_zones(_with_anti_affinity(spec, place, labels), top, rules, labels)
    added = place.additions
    labels = place.value(added.more_labels, {}) | labels | dict(added.labels.get(place.field, {}))
    for source in (*inherited, place):
        labels = source.setting(LABELS, {}) | labels
    image, version = (
        top.value(top.scalar(scalar), "") for scalar in (Scalar.IMAGE, Scalar.VERSION)
    )
    prefix = rules.prefix.format(**names)
    replicas = _replicas(place)
    sources = tuple(reversed(steps))
    return PodSet(
        place, tuple(inherited), top, prefix, replicas, labels, spec, image, version, sources
    )


def placement_in(places: Sequence[ResourcePart], spec: dict[str, Any]) -> dict[str, Any]:
    """Return a pod spec with the places' rules. Tolerations add up; else a later rule overrides."""
    for source in places:
        for setting in PLACEMENT:
            if value := source.setting(setting):
                before = value_at(spec, setting) if setting == TOLERATIONS else None
                spec = with_value(spec, setting, [*before, *value] if before else value)
    return spec


def zone_requirement(top: ResourcePart, rules: PodRules) -> Iterator[tuple[ResourceField, Any]]:
    """Yield the requirement that the operator adds to each term of a node affinity, with its field.

    A set without the field still needs the label if another set has it.
    """
    if (row := rules.zones) is None:
        return
    for place in (top, *places_of(top.resource)):
        if place.value(row.field) is not None:
            values = place.value(row.values) if place == top else None
            test = {"operator": "In", "values": values} if values else {"operator": "Exists"}
            field = next(place.fields(row.values if values else row.field))
            yield field, {"key": place.value(row.key) or ZONE, **test}
            return


def _with_zones(
    spec: dict[str, Any], top: ResourcePart, rules: PodRules, labels: Mapping[str, str]
) -> dict[str, Any]:
    for _, added in zone_requirement(top, rules):
        spec = with_node_test(spec, added)
        if rules.zones and rules.zones.spreads_by and top.value(rules.zones.field) is not None:
            rule = {"maxSkew": 1, "topologyKey": added["key"], "whenUnsatisfiable": "DoNotSchedule"}
            selector = {"matchLabels": {key: labels[key] for key in rules.zones.spreads_by}}
            stated = spec.get(SPREAD, [])
            rule = next(
                (
                    constraint
                    for constraint in stated
                    if constraint.get("topologyKey") == added["key"]
                ),
                rule,
            )
            whole = rule | {"labelSelector": rule.get("labelSelector") or selector}
            spec = {**spec, SPREAD: [*(other for other in stated if other is not rule), whole]}
    return spec


def with_node_test(spec: dict[str, Any], added: dict[str, Any]) -> dict[str, Any]:
    """Return a pod spec in which each term of the required node affinity implies a requirement."""
    terms = value_at(spec, NODE_TERMS) or [{}]
    return with_value(spec, NODE_TERMS, [_with_test(term, added) for term in terms])


def _with_test(term: dict[str, Any], added: dict[str, Any]) -> dict[str, Any]:
    tests = term.get(_TESTS, [])
    has_key = (test.get("key") == added["key"] and test.get("operator") == "In" for test in tests)
    implied = added in tests or (added["operator"] == "Exists" and any(has_key))
    return term if implied else term | {_TESTS: [*tests, added]}


def _replicas(place: ResourcePart) -> int:
    rules = place.rules
    if any(place.value(path) == value for path, value in (*rules.idle, *rules.suspended)):
        return 0
    if place.resource.stop:
        return 0
    count = place.setting(REPLICAS, rules.replicas.get(place.field, 1))
    count = min(count, place.value(rules.at_most, count))
    count = max(count, 0, *(_number(place, minimum) for minimum in rules.at_least))
    times = place.value(rules.times, 1) * (2 if place.value(rules.doubled_by) else 1)
    times = min(times, place.value(rules.times_at_most, times))
    return int(max(count * times, 0))


def _number(place: ResourcePart, path: str | int) -> int:
    """Return the number in a field, which may be an annotation; 0 if there is none."""
    text = str(place.value(path) if isinstance(path, str) else path)
    return int(text) if re.fullmatch(r"[0-9]{1,10}", text) else 0


def without_implied_requests(resources: dict[str, Any]) -> dict[str, Any]:
    """Drop the limits that would act as requests, for a container that may inherit lower ones.

    The request of an extended resource always equals its limit.
    """
    implied = {CPU, MEMORY, "ephemeral-storage"} - resources.get("requests", {}).keys()
    limits = {
        name: limit for name, limit in resources.get("limits", {}).items() if name not in implied
    }
    return {**resources, "limits": limits}


def _with_steps(spec: dict[str, Any], steps: Sequence[tuple[str, ResourcePart]]) -> dict[str, Any]:
    """Return the spec with one container for each step. A later amount of a step overrides."""
    merged: dict[str, dict[str, Any]] = {}
    for name, place in steps:
        merged[name] = _overridden(merged.get(name, {}), place.setting(RESOURCES, {}))
    containers = [
        {"name": n, RESOURCES: without_implied_requests(resources)}
        for n, resources in merged.items()
    ]
    return {**spec, CONTAINERS: containers} if containers else spec


def _overridden(defaults: dict[str, Any], stated: dict[str, Any]) -> dict[str, Any]:
    return {side: defaults.get(side, {}) | stated.get(side, {}) for side in ("requests", "limits")}


def with_value(document: dict[str, Any], path: str, value: Any) -> dict[str, Any]:
    """Return a copy of nested dicts with another value at a dotted path.

    An empty one removes it.
    """
    first, dot, rest = path.partition(".")
    value = with_value(document.get(first, {}), rest, value) if dot else value
    return {key: part for key, part in {**document, first: value}.items() if part or key != first}


def main_index(containers: list[dict[str, Any]], rules: PodRules) -> int:
    """Return the position of the container that runs the operator's program."""
    return next(
        (n for n, container in enumerate(containers) if container.get("name") == rules.container), 0
    )


def _with_resources(spec: dict[str, Any], rules: PodRules, stated: Any) -> dict[str, Any]:
    containers = list(spec.get("containers", ()))
    if not containers or (
        (stated or rules.default_resources or rules.adds_container)
        and all(container.get("name") != rules.container for container in containers)
    ):
        containers.insert(0, {"name": rules.container or "main"})
    index = main_index(containers, rules)
    sides = _overridden(containers[index].get(RESOURCES, {}), stated)
    resources = sides if any(sides.values()) else rules.default_resources
    containers[index] = {**containers[index], RESOURCES: resources}
    return {**spec, "containers": containers}


def _with_anti_affinity(
    spec: dict[str, Any], place: ResourcePart, labels: dict[str, str]
) -> dict[str, Any]:
    fields = place.rules.anti_affinity
    if fields is None or not place.value(fields.enabled, default=True):
        return spec
    key = place.value(fields.topology_key) or "kubernetes.io/hostname"
    term = {
        "topologyKey": key,
        "labelSelector": {"matchLabels": {key: labels[key] for key in fields.selects}},
    }
    required = place.value(fields.type) in fields.required
    path = f"{ANTI_AFFINITY}.{REQUIRED if required else PREFERRED}"
    added = term if required else {"weight": 100, "podAffinityTerm": term}
    return with_value(spec, path, [added, *(value_at(spec, path) or ())])
