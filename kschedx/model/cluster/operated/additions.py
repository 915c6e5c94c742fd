"""Completes the pod spec of a custom resource with what its operator is known to add."""

from collections.abc import Iterator, Mapping
from typing import Any, Final

from kschedx.model.cluster.operated.places import ResourcePart
from kschedx.model.cluster.operated.pod_requests import raised_limits
from kschedx.model.cluster.placement import HOSTNAME, ZONE
from kschedx.model.ecosystem.compared_operators import NO_DEFAULT_SPREAD, Additions, Helper
from kschedx.model.ecosystem.operators import (
    CONTAINERS,
    HOST_NETWORK,
    INIT_CONTAINERS,
    POD_SPEC,
    RESOURCES,
    SPREAD,
)

Plain = dict[str, Any]

PREFERRED: Final = "preferredDuringSchedulingIgnoredDuringExecution"
_MERGE_KEYS: Final = {CONTAINERS: "name", INIT_CONTAINERS: "name", SPREAD: "topologyKey"}


def patched(value: Any, patch: Any, name: str = "") -> Any:
    """Apply a strategic merge patch to a pod spec, or to its field `name`."""
    if key := _MERGE_KEYS.get(name):
        old, new = ({entry.get(key): entry for entry in side or ()} for side in (value, patch))
        return list(patched(old, new).values())
    if isinstance(value, dict) and isinstance(patch, dict):
        return value | {key: patched(value.get(key), change, key) for key, change in patch.items()}
    return patch


def with_additions(spec: Plain, place: ResourcePart, labels: Mapping[str, str]) -> Plain:
    """Return the spec with the operator's containers and defaults.

    What is stated overrides them.
    """
    row = place.additions
    containers = []
    inits = []
    main: Plain = {}
    for container in spec[CONTAINERS]:
        is_main = container.get("name") == place.rules.container
        main = container.get(RESOURCES, {}) if is_main else main
        has_defaults = row.requests and (is_main or row.for_sidecars)
        containers.append(_with_defaults(container, row) if has_defaults else container)
    for container in spec.get(INIT_CONTAINERS, ()):
        inherits = row.init_containers_inherit and not container.get(RESOURCES)
        inits.append({**container, RESOURCES: main} if inherits else container)
    spec = {**spec, CONTAINERS: containers, INIT_CONTAINERS: inits}
    for helper in row.helpers:
        is_on = not helper.enabled_by or place.value(helper.enabled_by, default=False) is not False
        if is_on and helper.part in ("", place.field):
            spec[helper.group] = _with_helper(spec[helper.group], helper, place)
    marks = place.resource.metadata.annotations
    if (key := row.spreads_by) and marks.get(NO_DEFAULT_SPREAD) != "true":
        rule = {"maxSkew": 1, "topologyKey": ZONE, "whenUnsatisfiable": "ScheduleAnyway"}
        rule["labelSelector"] = {"matchLabels": {key: labels[key]}}
        spec[SPREAD] = patched([rule], spec.get(SPREAD), SPREAD)
    if (key := row.avoids_by) and "affinity" not in place.setting(POD_SPEC, {}):
        term = {"topologyKey": HOSTNAME, "labelSelector": {"matchLabels": {key: labels[key]}}}
        terms = {PREFERRED: [{"weight": 100, "podAffinityTerm": term}]}
        spec["affinity"] = {**spec.get("affinity", {}), "podAntiAffinity": terms}
    return spec


def _with_defaults(container: Plain, row: Additions) -> Plain:
    resources = patched(
        {"requests": dict(row.requests), "limits": {}}, container.get(RESOURCES, {})
    )
    if row.raises_limits:
        resources["limits"] = resources["limits"] | raised_limits(
            resources["requests"], resources["limits"]
        )
    return {**container, RESOURCES: resources}


def _with_helper(stated: list[Plain], helper: Helper, place: ResourcePart) -> list[Plain]:
    default = {key: dict(helper.requests) for key in ("requests", "limits")}
    container = {"name": helper.name, RESOURCES: place.value(helper.replaced_by, default)}
    others = [other for other in stated if other.get("name") != helper.name]
    container = patched(container, next((entry for entry in stated if entry not in others), {}))
    last = next((n for n, entry in enumerate(stated) if entry not in others), len(others))
    others.insert(0 if helper.is_first else last, container)
    return others


def unknown_additions(place: ResourcePart, spec: Plain) -> Iterator[str]:
    """Yield the fields with which the operator adds something to the pods that is not derived."""
    yield from (path for path in place.additions.unknown if place.value(path) is not None)
    if spec.get(HOST_NETWORK) and place.is_compared:
        yield HOST_NETWORK  # it turns the operator's ports into host ports


def overriding_fields(place: ResourcePart) -> Iterator[str]:
    """Yield the fields and annotations that may override any other field of the resource."""
    row = place.additions
    stated = place.resource.metadata.annotations
    for path in (*place.rules.not_modelled, *row.overriding):
        if place.value(path) is not None:
            yield f"field {path if path in row.overriding else path.rpartition('.')[2]}"
    yield from (f"annotation {key}" for key in row.annotations if key in stated)
