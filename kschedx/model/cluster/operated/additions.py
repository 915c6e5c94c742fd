"""Completes the pod spec of a custom resource with what its operator is known to add.

For example, RabbitMQ's operator adds an init container and a zone spread to every pod. The table
`COMPARED` lists such `OperatorAdditions` for each kind. Pod specs are plain dicts here, as in JSON.
A `place` is the part of the custom resource that describes one set of equal pods, such as a node
set of Elasticsearch.
"""

from collections.abc import Iterator, Mapping
from typing import Any, Final

from kschedx.model.cluster.operated.places import ResourcePart
from kschedx.model.cluster.operated.pod_requests import raised_limits
from kschedx.model.cluster.scheduling.placement import HOSTNAME, ZONE
from kschedx.model.ecosystem.compared_operators import (
    NO_DEFAULT_SPREAD,
    HelperContainer,
    OperatorAdditions,
)
from kschedx.model.ecosystem.owner_kind import (
    CONTAINERS,
    HOST_NETWORK,
    INIT_CONTAINERS,
    POD_SPEC,
    RESOURCES,
    SPREAD,
)

JsonObject = dict[str, Any]
"""A pod spec, or a part of one, as in JSON."""

PREFERRED: Final = "preferredDuringSchedulingIgnoredDuringExecution"
_MERGE_KEYS: Final = frozendict() | {
    CONTAINERS: "name",
    INIT_CONTAINERS: "name",
    SPREAD: "topologyKey",
}
"""The lists that a strategic merge patch merges item by item, each with the identifying key."""


def strategic_merge(value: Any, patch: Any, name: str = "") -> Any:
    """Return `value` with a strategic merge patch applied.

    `value` is a pod spec, or the part of one that is in a field called `name`.
    """
    if merge_key := _MERGE_KEYS.get(name):
        old_items = {item.get(merge_key): item for item in value or ()}
        new_items = {item.get(merge_key): item for item in patch or ()}
        return list(strategic_merge(old_items, new_items).values())
    if isinstance(value, dict) and isinstance(patch, dict):
        return value | {
            key: strategic_merge(value.get(key), change, key) for key, change in patch.items()
        }
    return patch


def with_additions(spec: JsonObject, place: ResourcePart, labels: Mapping[str, str]) -> JsonObject:
    """Return a pod spec with the containers, default requests and rules that the operator adds.

    What the custom resource states overrides them. `labels` are those of the pods.
    """
    additions = place.operator_additions
    spec = _with_default_resources(spec, place)
    for helper in additions.helper_containers:
        # `enabled_by` may be a flag, or any field that turns the helper on by being there.
        is_on = not helper.enabled_by or place.value(helper.enabled_by, default=False) is not False
        if is_on and helper.part in ("", place.field):  # an empty part means every set of pods
            spec[helper.group] = _with_helper(spec[helper.group], helper, place)
    annotations = place.resource.metadata.annotations
    # `spreads_by` and `avoids_by` are the pod labels that the operator's default spread and default
    # anti-affinity select. Each is empty if the operator adds no such rule.
    if (key := additions.spreads_by) and annotations.get(NO_DEFAULT_SPREAD) != "true":
        rule = {"maxSkew": 1, "topologyKey": ZONE, "whenUnsatisfiable": "ScheduleAnyway"}
        rule["labelSelector"] = {"matchLabels": {key: labels[key]}}
        spec[SPREAD] = strategic_merge([rule], spec.get(SPREAD), SPREAD)
    if (key := additions.avoids_by) and "affinity" not in place.setting(POD_SPEC, {}):
        term = {"topologyKey": HOSTNAME, "labelSelector": {"matchLabels": {key: labels[key]}}}
        terms = {PREFERRED: [{"weight": 100, "podAffinityTerm": term}]}
        spec["affinity"] = {**spec.get("affinity", {}), "podAntiAffinity": terms}
    return spec


def _with_default_resources(spec: JsonObject, place: ResourcePart) -> JsonObject:
    """Return a copy of the spec whose containers have the resources that the operator fills in."""
    additions = place.operator_additions
    containers = []
    main_resources: JsonObject = {}
    for container in spec[CONTAINERS]:
        is_main = container.get("name") == place.pod_rules.main_container_name
        if is_main:
            main_resources = container.get(RESOURCES, {})
        gets_defaults = additions.requests and (is_main or additions.for_sidecars)
        containers.append(
            _with_default_requests(container, additions) if gets_defaults else container
        )
    init_containers = []
    for container in spec.get(INIT_CONTAINERS, ()):
        inherits = additions.init_containers_inherit and not container.get(RESOURCES)
        init_containers.append({**container, RESOURCES: main_resources} if inherits else container)
    return {**spec, CONTAINERS: containers, INIT_CONTAINERS: init_containers}


def _with_default_requests(container: JsonObject, additions: OperatorAdditions) -> JsonObject:
    """Return the container with the operator's default for each request that it does not state."""
    defaults = {"requests": dict(additions.requests), "limits": {}}
    resources = strategic_merge(defaults, container.get(RESOURCES, {}))
    if additions.raises_limits:
        raised = raised_limits(resources["requests"], resources["limits"])
        resources["limits"] = resources["limits"] | raised
    return {**container, RESOURCES: resources}


def _with_helper(
    stated: list[JsonObject], helper: HelperContainer, place: ResourcePart
) -> list[JsonObject]:
    """Return the `stated` containers together with one that the operator adds.

    A stated container with the helper's name is a patch of the helper.
    """
    default_resources = {side: dict(helper.requests) for side in ("requests", "limits")}
    container = {
        "name": helper.name,
        RESOURCES: place.value(helper.resources_path, default_resources),
    }
    containers = [other for other in stated if other.get("name") != helper.name]
    position = len(containers)
    for index, entry in enumerate(stated):
        if entry.get("name") == helper.name:
            container = strategic_merge(container, entry)
            position = index
            break
    containers.insert(0 if helper.is_first else position, container)
    return containers


def unknown_additions(place: ResourcePart, spec: JsonObject) -> Iterator[str]:
    """Yield the resource's fields that make the operator add something which is not modelled."""
    yield from (path for path in place.operator_additions.unknown if place.value(path) is not None)
    # Additions are modelled only for the kinds that were compared with the real operator.
    if spec.get(HOST_NETWORK) and place.is_model_verified:
        yield HOST_NETWORK  # the container ports that the operator adds become host ports


def overriding_fields(place: ResourcePart) -> Iterator[str]:
    """Yield the resource's fields and annotations that may override others, and are not modelled.

    Each is a phrase for the user, such as "annotation cnpg.io/podPatch".
    """
    additions = place.operator_additions
    annotations = place.resource.metadata.annotations
    for path in (*place.pod_rules.unmodelled_paths, *additions.overriding):
        if place.value(path) is not None:
            shown = path if path in additions.overriding else path.rpartition(".")[2]
            yield f"field {shown}"
    yield from (f"annotation {key}" for key in additions.annotations if key in annotations)
