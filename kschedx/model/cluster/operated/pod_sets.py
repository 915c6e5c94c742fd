"""Derives the pods that an operator will create for a custom resource.

An Elasticsearch with two node sets gives two `PodSet`s, each with a count, labels and a pod spec. A
`PodSet` also maps back: from a field of the pod spec to the resource's fields that a fix must
change. Its requests are a lower bound, as an operator may add more than is known: if these pods do
not fit, the real ones do not either.

A `place` is the part of the resource that describes one set, and `place.pod_rules` says how the
operator reads it. A "setting" is one aspect of the pods, such as "tolerations" or "replicas". Pod
specs are plain dicts here, as in JSON.

Most attributes of the rules, such as `max_replicas_path`, are paths of fields in the resource. A
path is empty if the kind has no such field, and `place.value` then returns its default.
"""

import re
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, Final, Self

from kschedx.base.nested_values import value_at, with_field
from kschedx.base.record import Record, replace
from kschedx.model.api.convert import convert
from kschedx.model.api.meta import LabelSelector, ObjectMeta
from kschedx.model.api.pod import PodSpec, PodTemplate
from kschedx.model.api.quantity import CPU, MEMORY
from kschedx.model.cluster.operated.additions import PREFERRED, strategic_merge, with_additions
from kschedx.model.cluster.operated.places import ResourceField, ResourcePart, places_in, places_of
from kschedx.model.cluster.operated.pod_requests import device_limits, stated_resources
from kschedx.model.cluster.scheduling.placement import ZONE
from kschedx.model.ecosystem.owner_kind import (
    ANTI_AFFINITY,
    CONTAINERS,
    LABELS,
    NODE_AFFINITY,
    PLACEMENT,
    POD_SPEC,
    REPLICAS,
    RESOURCES,
    SPREAD,
    STANDALONE_POD_FIELDS,
    TOLERATIONS,
    Scalar,
)
from kschedx.model.ecosystem.pod_rules import PodRules
from kschedx.model.snapshot.custom_resources import CustomResource
from kschedx.model.snapshot.field_path import FieldPath, Where

REQUIRED: Final = "requiredDuringSchedulingIgnoredDuringExecution"
NODE_TERMS: Final = f"{NODE_AFFINITY}.{REQUIRED}.nodeSelectorTerms"
"""The path of the terms of the required node affinity in a pod spec."""
_EXPRESSIONS: Final = "matchExpressions"
_CONTAINER_LISTS: Final = ("containers", "initContainers")


class PodSet(Record):
    """The equal pods that one part of a custom resource asks for."""

    resource_part: ResourcePart
    inherited_parts: tuple[ResourcePart, ...]
    """The other places whose placement rules apply too, such as the Kafka of a KafkaNodePool."""
    top: ResourcePart
    """The place with the image, the version and the default resources; usually `resource_part`."""
    name_prefix: str
    """The pods' names without their number."""
    replicas: int
    labels: Mapping[str, str]
    spec: dict[str, Any]
    """The pod spec as plain values, without the operator's additions."""
    image: str
    version: str
    containers: tuple[tuple[str, ResourcePart], ...] = ()
    """For containers with their own field for resources: (name, place), the deciding one first."""

    @property
    def shards(self) -> int:
        """The factor by which a field such as Prometheus's `shards` multiplies the pods; else 1."""
        return max(
            int(self.resource_part.value(self.resource_part.pod_rules.multiplier_path, 1)), 1
        )

    @property
    def role(self) -> str:
        """The word that tells these pods from the resource's others, such as "mon"."""
        # `tied_to` is set if disks or selected nodes, and not the scheduler, decide where they run.
        return (
            self.resource_part.pod_rules.main_container_name
            if self.resource_part.pod_rules.tied_to
            else self.resource_part.name
        )

    @property
    def suspension(self) -> str:
        """The field that stops the pods for now, such as "spec.suspend: true"; or else empty."""
        for path, value in self.resource_part.pod_rules.suspended_when:
            if self.resource_part.value(path) == value:
                shown = value if isinstance(value, str) else str(value).lower()
                return f"{next(self.resource_part.fields_at(path))}: {shown}"
        return self.resource_part.resource.stop_mark

    @property
    def with_operator_additions(self) -> Self:
        """This set with the containers and defaults that its operator is known to add."""
        if not self.resource_part.is_model_verified:
            return self
        return replace(self, spec=with_additions(self.spec, self.resource_part, self.labels))

    @property
    def all_labels(self) -> dict[str, str]:
        """The pods' labels, including those that mark roles such as Elasticsearch's "master"."""
        place = self.resource_part
        roles = self.resource_part.pod_rules.roles
        labels = roles.labels(place.value(place.path_of_scalar(Scalar.ROLES))) if roles else {}
        return {**self.labels, **labels}

    @property
    def template(self) -> PodTemplate:
        metadata = ObjectMeta(labels=self.all_labels)
        return PodTemplate(
            metadata=metadata, spec=convert(self.with_operator_additions.spec, PodSpec)
        )

    def unknown_labels(self) -> Iterator[str]:
        """Yield the label keys that the pods' hard rules select, but that were not derived.

        Hard rules are required anti-affinity and spread constraints. The operator may or may not
        set such a label, so it is unknown whether the rule applies to these pods.
        """
        template = self.template
        labels = template.metadata.labels
        stated_labels = (
            place.setting(LABELS, {}) for place in places_of(self.resource_part.resource)
        )
        known_keys = set(labels).union(*stated_labels)
        for selector in _hard_selectors(template.spec):
            if not selector:
                continue
            # A known label with another value shows that the rule is about other pods.
            if all(labels.get(key, value) == value for key, value in selector.match_labels.items()):
                expression_keys = (requirement.key for requirement in selector.match_expressions)
                keys = (*selector.match_labels, *expression_keys)
                yield from (key for key in keys if key not in known_keys)

    def contains_pod(self, name: str, labels: Mapping[str, str]) -> bool:
        """Return whether the resource's pod with this name and these labels belongs to this set."""
        rules = self.resource_part.pod_rules
        if rules.other_part_label in labels:  # only the pods of another set have this label
            return False
        if rules.part_label in labels:  # its value tells the sets apart
            return labels[rules.part_label] == self.labels[rules.part_label]
        has_several_sets = rules.part_label or "{part}" in rules.name_prefix
        return not has_several_sets or name.rpartition("-")[0] == self.name_prefix

    def fields_for(self, setting: str, rest: FieldPath = ()) -> Iterator[ResourceField]:
        """Yield the resource's fields that may hold a setting, the deciding one first.

        `rest` is a path below the setting, such as ("requests", "cpu") below "resources".
        """
        generated = self.resource_part.pod_rules.anti_affinity
        inherited = self.inherited_parts
        if setting == RESOURCES:  # a shared part, such as Rook's "all", shares only its placement
            shared = ResourcePart(
                self.resource_part.resource, self.resource_part.pod_rules.shared_part
            )
            inherited = (self.top, *(place for place in inherited if place != shared))
        sources = (self.resource_part, *inherited)
        if setting == ANTI_AFFINITY and generated is not None:
            # Stated terms come first, then the field that makes the operator generate a term.
            for place in (source for source in sources if source.setting(setting)):
                yield from place.fields_at(place.path_of(setting), rest)
            yield from self.resource_part.fields_at(generated.type_path)
        for place in sources:
            if setting == REPLICAS:
                yield from self._deciding_minimums(place)
            yield from place.fields_at(place.path_of(setting), rest)
            # A place with `paths` of its own lacks the kind's usual fields for single amounts.
            if setting == RESOURCES and place.paths is None:
                yield from _amount_fields(place, rest)
        if setting in (NODE_AFFINITY, SPREAD):
            yield from (
                field for field, _ in zone_requirement(self.top, self.resource_part.pod_rules)
            )

    def _deciding_minimums(self, place: ResourcePart) -> Iterator[ResourceField]:
        """Yield the fields such as `minReplicas` whose value gives exactly this set's replicas."""
        for path in place.pod_rules.min_replicas_sources:
            if isinstance(path, str) and _read_number(place, path) * self.shards == self.replicas:
                yield from place.fields_at(path)

    def is_sidecar(self, name: str) -> bool:
        """Return whether the container with this name is known not to be the main container."""
        place = self.resource_part
        additions = place.operator_additions
        stated = (container.get("name") for container in place.setting(CONTAINERS, ()))
        known = (
            *stated,
            *additions.sidecars,
            *(helper.name for helper in additions.helper_containers),
        )
        return name in known and name != place.pod_rules.main_container_name

    def fields_for_pod_path(self, path: FieldPath) -> Iterator[ResourceField]:
        """Yield the resource's fields that may set a field of the pod spec, the likeliest first.

        For a CloudNativePG Cluster, the `path` ("tolerations",) gives `spec.affinity.tolerations`.
        """
        # The fields that have the same form as in a pod spec. They come first if they override the
        # resource's other fields, and otherwise last.
        embedded = list(self.fields_for(POD_SPEC, path))
        if path[0] in STANDALONE_POD_FIELDS:
            embedded = [*self.fields_for(str(path[0]), path[1:]), *embedded]
        if self.resource_part.pod_rules.pod_spec_overrides:
            yield from (field for field in embedded if field.is_stated)
        if path[0] in _CONTAINER_LISTS and RESOURCES in path:
            yield from self._fields_of_container_resources(path)
        for setting in PLACEMENT:
            steps = tuple(setting.split("."))
            if path[: len(steps)] == steps:
                yield from self.fields_for(setting, path[len(steps) :])
        yield from embedded

    def _fields_of_container_resources(self, path: FieldPath) -> Iterator[ResourceField]:
        """Yield the resource's fields for a pod spec's `path` into a container's `resources`."""
        rest = path[path.index(RESOURCES) + 1 :]
        container_names = [segment.value for segment in path if isinstance(segment, Where)]
        for name, place in self.containers:
            if name in container_names or not container_names:
                yield from place.fields_at(place.path_of(RESOURCES), rest)
        for helper in self.resource_part.operator_additions.helper_containers:
            if helper.name in container_names:
                yield from self.resource_part.fields_at(helper.resources_path, rest)
        if not any(map(self.is_sidecar, container_names)):
            yield from self.fields_for(RESOURCES, rest)


def _hard_selectors(spec: PodSpec) -> Iterator[LabelSelector | None]:
    """Yield the selectors of the required anti-affinity terms and the hard spread constraints."""
    if spec.affinity and spec.affinity.pod_anti_affinity:
        for term in spec.affinity.pod_anti_affinity.required:
            yield term.label_selector
    for constraint in spec.topology_spread_constraints:
        if constraint.when_unsatisfiable != "ScheduleAnyway":
            yield constraint.label_selector


def _amount_fields(place: ResourcePart, rest: FieldPath) -> Iterator[ResourceField]:
    """Yield the fields that determine the amount at `rest`, such as ("requests", "cpu")."""
    # A later field overrides an earlier one, as Spark's `coreRequest` does `cores`.
    for path, name in reversed(list(place.pod_rules.request_paths.items())):
        if any(str(segment).startswith(name) for segment in rest):
            yield from place.fields_at(path)
    if device_limits(place).keys() & set(rest):
        yield from place.fields_at(f"{place.pod_rules.device_path}.quantity")


def pod_set(
    place: ResourcePart,
    whole_name: str,
    whole: CustomResource | None,
    patches: Sequence[ResourcePart] = (),
) -> PodSet:
    """Derive the set of pods that one part of a custom resource describes.

    Some resources belong to another, as a KafkaNodePool does to a Kafka. `whole_name` and `whole`
    are that parent's name and object; without a parent, they are the resource's own. `whole` may be
    None. `patches` are further places whose placement rules apply.
    """
    resource = place.resource
    rules = place.pod_rules
    names = {"name": resource.name, "part": place.name, "whole": whole_name}
    labels = {key: value.format(**names) for key, value in rules.labels.items()}

    # Find the other places from which this one inherits: the parent, unless the field
    # `own_template_path` is set, or else a shared part, unless the flag `skip_shared_part_path` is
    # set.
    parents = [ResourcePart(whole)] if whole is not None and whole.kind != resource.kind else []
    inherited = parents if place.value(rules.own_template_path) is None else []
    if rules.shared_part and not place.value(rules.skip_shared_part_path):
        inherited = [ResourcePart(resource, rules.shared_part)]
    defaults = [
        default for part in rules.inherits_from_parts for default in places_in(resource, part)
    ]
    inherited = [*inherited, *defaults, *patches]
    sources = (*inherited, place)  # a later one overrides
    top = parents[0] if parents else place

    # An embedded pod spec is either the base for the other fields, or a patch on top of them.
    copied = ((name, source.setting(name)) for source in sources for name in STANDALONE_POD_FIELDS)
    embedded = place.setting(POD_SPEC, {}) | {name: value for name, value in copied if value}
    spec = with_placement_of(sources, {} if rules.pod_spec_overrides else embedded)
    resources = stated_resources(place, (*parents, *defaults))
    # For some kinds, even `resources: {}` turns the operator's defaults off.
    if rules.empty_resources_count and place.setting(RESOURCES) is not None:
        rules = replace(rules, default_resources={})
    spec = _with_resources(spec, rules, resources)
    if rules.pod_spec_overrides:
        spec = strategic_merge(spec, embedded)

    # The steps of a Tekton TaskRun count only if it has no resources for the pod as a whole.
    steps = [] if resources else _step_containers(resource, rules)
    spec = _with_steps(spec, steps)
    spec = _with_anti_affinity(spec, place, labels)
    spec = _with_zones(spec, top, rules, labels)

    # The operator's own labels override those that the resource states.
    additions = place.operator_additions
    part_labels = dict(additions.labels.get(place.field, {}))
    labels = place.value(additions.more_labels, {}) | labels | part_labels
    for source in sources:
        labels = source.setting(LABELS, {}) | labels
    return PodSet(
        resource_part=place,
        inherited_parts=tuple(inherited),
        top=top,
        name_prefix=rules.name_prefix.format(**names),
        replicas=_count_replicas(place),
        labels=labels,
        spec=spec,
        image=top.value(top.path_of_scalar(Scalar.IMAGE), ""),
        version=top.value(top.path_of_scalar(Scalar.VERSION), ""),
        containers=tuple(reversed(steps)),
    )


def _step_containers(resource: CustomResource, rules: PodRules) -> list[tuple[str, ResourcePart]]:
    """Return (container name, place) for each step of a Tekton TaskRun; [] for other kinds."""
    return [
        (f"step-{step.name}", step)
        for part in rules.step_list_paths
        for step in places_in(resource, part)
    ]


def with_placement_of(places: Sequence[ResourcePart], spec: dict[str, Any]) -> dict[str, Any]:
    """Return `spec` with the placement rules of `places`, such as selectors and affinities.

    Tolerations add up. For any other setting, a later place overrides an earlier one.
    """
    for place in places:
        for setting in PLACEMENT:
            if value := place.setting(setting):
                earlier = value_at(spec, setting) if setting == TOLERATIONS else None
                spec = with_field(spec, setting, [*earlier, *value] if earlier else value)
    return spec


def zone_requirement(top: ResourcePart, rules: PodRules) -> Iterator[tuple[ResourceField, Any]]:
    """Yield at most one pair: a field that asks for zone awareness, and the resulting requirement.

    With a field such as Strimzi's `rack`, the operator adds a requirement for the zone label to
    each term of the node affinity. A set without the field still needs the label if another set of
    the resource has the field.
    """
    zones = rules.zones
    if zones is None:
        return
    for place in (top, *places_of(top.resource)):
        if place.value(zones.enabling_path) is not None:
            values = place.value(zones.zones_path) if place == top else None
            condition = {"operator": "In", "values": values} if values else {"operator": "Exists"}
            field = next(place.fields_at(zones.zones_path if values else zones.enabling_path))
            yield field, {"key": place.value(zones.label_key_path) or ZONE, **condition}
            return


def _with_zones(
    spec: dict[str, Any], top: ResourcePart, rules: PodRules, labels: Mapping[str, str]
) -> dict[str, Any]:
    """Return the spec with the node affinity and the spread that zone awareness adds."""
    zones = rules.zones
    for _, requirement in zone_requirement(top, rules):
        spec = with_node_requirement(spec, requirement)
        if zones and zones.spread_label_keys and top.value(zones.enabling_path) is not None:
            selector = {"matchLabels": {key: labels[key] for key in zones.spread_label_keys}}
            spec = _with_spread(spec, requirement["key"], selector)
    return spec


def _with_spread(spec: dict[str, Any], key: str, selector: dict[str, Any]) -> dict[str, Any]:
    """Return the spec with a spread over the node label `key` as its last constraint.

    If the spec states such a constraint, that one is used, and gets `selector` if it has none.
    """
    default = {"maxSkew": 1, "topologyKey": key, "whenUnsatisfiable": "DoNotSchedule"}
    stated = spec.get(SPREAD, [])
    constraint = next((each for each in stated if each.get("topologyKey") == key), default)
    others = [other for other in stated if other is not constraint]
    completed = constraint | {"labelSelector": constraint.get("labelSelector") or selector}
    return {**spec, SPREAD: [*others, completed]}


def with_node_requirement(spec: dict[str, Any], requirement: dict[str, Any]) -> dict[str, Any]:
    """Return the spec with a requirement added to each term of its required node affinity."""
    terms = value_at(spec, NODE_TERMS) or [{}]
    new_terms = [_term_with_requirement(term, requirement) for term in terms]
    return dict(with_field(spec, NODE_TERMS, new_terms))


def _term_with_requirement(term: dict[str, Any], requirement: dict[str, Any]) -> dict[str, Any]:
    """Return a node selector term with the requirement, unless the term already implies it."""
    expressions = term.get(_EXPRESSIONS, [])
    if requirement in expressions:
        return term
    if requirement["operator"] == "Exists":
        for expression in expressions:
            if expression.get("key") == requirement["key"] and expression.get("operator") == "In":
                return term
    return term | {_EXPRESSIONS: [*expressions, requirement]}


def _count_replicas(place: ResourcePart) -> int:
    """Return how many pods a place asks for; 0 if the resource is idle, suspended or stopped."""
    rules = place.pod_rules
    if any(
        place.value(path) == value for path, value in (*rules.no_pods_when, *rules.suspended_when)
    ):
        return 0
    if place.resource.stop_mark:
        return 0
    count = place.setting(REPLICAS, rules.default_replicas.get(place.field, 1))
    count = min(count, place.value(rules.max_replicas_path, count))
    count = max(count, 0, *(_read_number(place, minimum) for minimum in rules.min_replicas_sources))
    factor = place.value(rules.multiplier_path, 1) * (
        2 if place.value(rules.standby_flag_path) else 1
    )
    factor = min(factor, place.value(rules.max_multiplier_path, factor))
    return int(max(count * factor, 0))


def _read_number(place: ResourcePart, path: str | int) -> int:
    """Return the number in the field at `path`, or `path` itself if it is a number; else 0.

    The field may be an annotation, and so hold the number as a string.
    """
    text = str(place.value(path) if isinstance(path, str) else path)
    return int(text) if re.fullmatch(r"[0-9]{1,10}", text) else 0


def without_implied_requests(resources: dict[str, Any]) -> dict[str, Any]:
    """Return a container's `resources` without the limits for which it states no request.

    Such a limit would become the request, although the container may inherit a lower request from a
    template that is not read. Limits of extended resources stay, since their requests always equal
    them.
    """
    implied = {CPU, MEMORY, "ephemeral-storage"} - resources.get("requests", {}).keys()
    limits = {
        name: limit for name, limit in resources.get("limits", {}).items() if name not in implied
    }
    return {**resources, "limits": limits}


def _with_steps(spec: dict[str, Any], steps: Sequence[tuple[str, ResourcePart]]) -> dict[str, Any]:
    """Return the spec with one container for each step of a TaskRun; unchanged without steps.

    If several places have the same name, the amounts of the later one override.
    """
    merged: dict[str, dict[str, Any]] = {}
    for name, place in steps:
        merged[name] = _merge_resources(merged.get(name, {}), place.setting(RESOURCES, {}))
    containers = [
        {"name": name, RESOURCES: without_implied_requests(resources)}
        for name, resources in merged.items()
    ]
    return {**spec, CONTAINERS: containers} if containers else spec


def _merge_resources(defaults: dict[str, Any], stated: dict[str, Any]) -> dict[str, Any]:
    return {side: defaults.get(side, {}) | stated.get(side, {}) for side in ("requests", "limits")}


def main_container_index(containers: list[dict[str, Any]], rules: PodRules) -> int:
    """Return the position of the main container, such as "postgres"; 0 if none has its name."""
    for index, container in enumerate(containers):
        if container.get("name") == rules.main_container_name:
            return index
    return 0


def _with_resources(spec: dict[str, Any], rules: PodRules, stated: Any) -> dict[str, Any]:
    """Return the spec with the `stated` resources, or else the defaults, in its main container."""
    containers = list(spec.get("containers", ()))
    needs_main = stated or rules.default_resources or rules.adds_container
    names = (container.get("name") for container in containers)
    if not containers or (needs_main and rules.main_container_name not in names):
        containers.insert(0, {"name": rules.main_container_name or "main"})
    index = main_container_index(containers, rules)
    merged = _merge_resources(containers[index].get(RESOURCES, {}), stated)
    resources = merged if any(merged.values()) else rules.default_resources
    containers[index] = {**containers[index], RESOURCES: resources}
    return {**spec, "containers": containers}


def _with_anti_affinity(
    spec: dict[str, Any], place: ResourcePart, labels: dict[str, str]
) -> dict[str, Any]:
    """Return the spec with the term that the operator generates to keep its pods apart."""
    generated = place.pod_rules.anti_affinity
    if generated is None or not place.value(generated.enabled_path, default=True):
        return spec
    term = {
        "topologyKey": place.value(generated.topology_key_path) or "kubernetes.io/hostname",
        "labelSelector": {
            "matchLabels": {key: labels[key] for key in generated.selector_label_keys}
        },
    }
    is_required = place.value(generated.type_path) in generated.required_type_values
    path = f"{ANTI_AFFINITY}.{REQUIRED if is_required else PREFERRED}"
    entry = term if is_required else {"weight": 100, "podAffinityTerm": term}
    return dict(with_field(spec, path, [entry, *(value_at(spec, path) or ())]))
