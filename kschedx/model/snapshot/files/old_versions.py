"""Conversion of objects from old API versions to the structure of the current version.

Upstream: api/resource/v1alpha3, v1beta1 (v0.35.4); kueue apis/kueue/v1beta1 (v0.19.2);
openkruise/kruise apis/apps/v1alpha1/cloneset_conversion.go (1.9).
"""

from collections.abc import Callable, Mapping
from typing import Any, Final

from kschedx.model.api.optional import KUEUE_GROUP, READ_AS

_OLD_KUEUE: Final = f"{KUEUE_GROUP}/v1beta1"
_EVENTS: Final = ("events.k8s.io/v1", "events.k8s.io/v1beta1")
_EVENT_FIELDS: Final = {
    "regarding": "involvedObject",
    "note": "message",
    "reportingController": "reportingComponent",
    "deprecatedSource": "source",
    "deprecatedCount": "count",
    "deprecatedLastTimestamp": "lastTimestamp",
}
"""For each field of an Event of events.k8s.io, its name in the core API, which kschedx reads."""
_CHANGED: Final = (
    "resource.k8s.io/v1beta1",
    "resource.k8s.io/v1alpha3",
    _OLD_KUEUE,
    "apps.kruise.io/v1beta1",
    *_EVENTS,
)


def is_old(api_version: str) -> bool:
    """Return whether objects of this API version may need conversion."""
    return api_version in _CHANGED


def to_current_version(api_version: str, kind: str, value: dict[str, Any]) -> dict[str, Any]:
    """Convert an object to the current API version. Values of a wrong type are not changed."""
    change = _CHANGES.get(kind) if is_old(api_version) else None
    return value if change is None else change(value)


def _at(value: Any, path: tuple[str, ...], change: Callable[[Any], Any]) -> Any:
    """Apply `change` to the part of `value` at `path`. "*" matches each item of a list or map."""
    if not path:
        return change(value)
    if path[0] == "*" and isinstance(value, list):
        return [_at(item, path[1:], change) for item in value]
    if path[0] == "*" and isinstance(value, dict):
        return {key: _at(item, path[1:], change) for key, item in value.items()}
    if isinstance(value, dict) and path[0] in value:
        return {**value, path[0]: _at(value[path[0]], path[1:], change)}
    return value


def _device(value: Any) -> Any:
    """Convert an old device: move the fields out of "basic", and wrap bare capacity values."""
    if not isinstance(value, dict) or not isinstance(value.get("basic"), dict):
        return value
    device = {"name": value.get("name"), **value["basic"]}
    return _at(device, ("capacity", "*"), lambda c: c if isinstance(c, dict) else {"value": c})


def _request(value: Any) -> Any:
    """Convert an old device request by moving its fields under "exactly"."""
    if not isinstance(value, dict) or "exactly" in value or value.get("firstAvailable"):
        return value
    exactly = {key: part for key, part in value.items() if key not in ("name", "firstAvailable")}
    return {"name": value.get("name"), "exactly": exactly}


def _cluster_queue(item: dict[str, Any]) -> dict[str, Any]:
    """Convert a ClusterQueue of v1beta1, and mark it, because its Kueue may have other rules."""
    spec = item.get("spec")
    metadata = item.get("metadata")
    if not isinstance(spec, dict) or not isinstance(metadata, dict):
        return item
    spec = {"cohortName": spec.get("cohort"), **spec}
    if isinstance(checks := spec.get("admissionChecks"), list) and checks:
        spec["admissionChecksStrategy"] = {"admissionChecks": [{"name": name} for name in checks]}
    from kschedx.model.api import kueue

    spec = _at(
        spec,
        ("flavorFungibility", "*"),
        lambda word: kueue.MAY_STOP_SEARCH if word in ("Borrow", "Preempt") else word,
    )
    if isinstance(annotations := metadata.get("annotations") or {}, dict):
        metadata = {**metadata, "annotations": {**annotations, READ_AS: "v1beta1"}}
    return {**item, "metadata": metadata, "spec": spec}


def _clone_set(spec: Any) -> Any:
    """Convert a CloneSet's spec from v1beta1 to v1alpha1, which every OpenKruise serves."""
    if not isinstance(spec, dict):
        return spec
    update = spec.get("updateStrategy") or {}
    scale = spec.get("scaleStrategy") or {}
    rolling = (update.get("rollingUpdate") or {}) if isinstance(update, dict) else None
    if not isinstance(rolling, dict) or not isinstance(scale, dict):
        return spec
    kind = update.get("type")
    if kind in (None, "", "RollingUpdate"):
        kind = rolling.get("podUpdatePolicy", "")
    return {
        **spec,
        "updateStrategy": {**update, **rolling, "type": kind},
        "scaleStrategy": {**scale, "disablePVCReuse": not scale.get("enablePVCReuse")},
    }


_REQUESTS: Final = ("spec", "devices", "requests", "*")
_CHANGES: Final[Mapping[str, Callable[[Any], Any]]] = {
    "Event": lambda item: {_EVENT_FIELDS.get(key, key): part for key, part in item.items()},
    "ClusterQueue": _cluster_queue,
    "CloneSet": lambda item: _at(item, ("spec",), _clone_set),
    "ResourceSlice": lambda item: _at(item, ("spec", "devices", "*"), _device),
    "ResourceClaim": lambda item: _at(item, _REQUESTS, _request),
    "ResourceClaimTemplate": lambda item: _at(item, ("spec", *_REQUESTS), _request),
}
