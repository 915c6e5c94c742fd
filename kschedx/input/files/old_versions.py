"""Conversion of objects from old API versions to the structure of the current version.

kschedx has one type for each kind, but a cluster or a file may use a version with other fields. For
example, a ResourceSlice of v1beta1 has each device's attributes below `basic`. "Current" means the
version that kschedx's type follows, which for a CloneSet is the older one. The conversions work on
plain values, and leave a malformed value as it is for the type check to report.

Upstream: api/resource/v1alpha3, v1beta1 (v0.35.4); kueue apis/kueue/v1beta1 (v0.19.2);
openkruise/kruise apis/apps/v1alpha1/cloneset_conversion.go (1.9).
"""

from collections.abc import Callable, Mapping
from typing import Any, Final

from kschedx.model.api.meta import Object, with_facts
from kschedx.model.api.optional import KUEUE_GROUP
lazy from kschedx.model.api import kueue

_OLD_KUEUE: Final = f"{KUEUE_GROUP}/v1beta1"
_EVENTS_VERSIONS: Final = ("events.k8s.io/v1", "events.k8s.io/v1beta1")
_EVENT_FIELDS: Final = frozendict() | {
    "regarding": "involvedObject",
    "note": "message",
    "reportingController": "reportingComponent",
    "deprecatedSource": "source",
    "deprecatedCount": "count",
    "deprecatedLastTimestamp": "lastTimestamp",
}
"""For each field of an Event of events.k8s.io, its name in the core API, which kschedx reads."""
_OTHER_VERSIONS: Final = (
    "resource.k8s.io/v1beta1",
    "resource.k8s.io/v1alpha3",
    _OLD_KUEUE,
    "apps.kruise.io/v1beta1",
    *_EVENTS_VERSIONS,
)
"""The API versions in which some kind differs from the version that kschedx reads."""


def may_need_conversion(api_version: str) -> bool:
    """Return whether objects of this API version may need conversion."""
    return api_version in _OTHER_VERSIONS


def to_current_version(api_version: str, kind: str, value: dict[str, Any]) -> dict[str, Any]:
    """Convert an object to the current API version. Values of a wrong type are not changed."""
    change = _CONVERSIONS.get(kind) if may_need_conversion(api_version) else None
    return value if change is None else change(value)


def with_original_version[T: Object](item: T, api_version: str) -> T:
    """Return a converted object with the version that it was read in, if that matters.

    It does for a ClusterQueue, since the Kueue that serves it may be older and follow other rules.
    """
    if api_version == _OLD_KUEUE and item.kind_name == "ClusterQueue":
        return with_facts(item, original_version="v1beta1")
    return item


def _apply_at(value: Any, path: tuple[str, ...], change: Callable[[Any], Any]) -> Any:
    """Return a copy of `value` with `change` applied to the part at `path`, if that exists.

    In `path`, "*" matches each item of a list or map.
    """
    if not path:
        return change(value)
    if path[0] == "*" and isinstance(value, list):
        return [_apply_at(item, path[1:], change) for item in value]
    if path[0] == "*" and isinstance(value, dict):
        return {key: _apply_at(item, path[1:], change) for key, item in value.items()}
    if isinstance(value, dict) and path[0] in value:
        return {**value, path[0]: _apply_at(value[path[0]], path[1:], change)}
    return value


def _convert_device(value: Any) -> Any:
    """Convert an old device: move the fields out of "basic", and wrap bare capacity values."""
    if not isinstance(value, dict) or not isinstance(value.get("basic"), dict):
        return value
    device = {"name": value.get("name"), **value["basic"]}
    return _apply_at(device, ("capacity", "*"), _wrap_capacity)


def _wrap_capacity(capacity: Any) -> Any:
    return capacity if isinstance(capacity, dict) else {"value": capacity}


def _convert_request(value: Any) -> Any:
    """Convert an old device request by moving its fields under "exactly"."""
    if not isinstance(value, dict) or "exactly" in value or value.get("firstAvailable"):
        return value
    exactly = {key: part for key, part in value.items() if key not in ("name", "firstAvailable")}
    return {"name": value.get("name"), "exactly": exactly}


def _convert_cluster_queue(item: dict[str, Any]) -> dict[str, Any]:
    """Convert a ClusterQueue of Kueue's v1beta1."""
    spec = item.get("spec")
    if not isinstance(spec, dict):
        return item
    spec = {"cohortName": spec.get("cohort"), **spec}
    if isinstance(checks := spec.get("admissionChecks"), list) and checks:
        spec["admissionChecksStrategy"] = {"admissionChecks": [{"name": name} for name in checks]}
    # The policies Borrow and Preempt of v1beta1 are both called MayStopSearch now.
    spec = _apply_at(
        spec,
        ("flavorFungibility", "*"),
        lambda policy: kueue.MAY_STOP_SEARCH if policy in ("Borrow", "Preempt") else policy,
    )
    return {**item, "spec": spec}


def _convert_clone_set_spec(spec: Any) -> Any:
    """Convert a CloneSet's spec from v1beta1 to v1alpha1, which every OpenKruise serves."""
    if not isinstance(spec, dict):
        return spec
    update = spec.get("updateStrategy") or {}
    scale = spec.get("scaleStrategy") or {}
    rolling = (update.get("rollingUpdate") or {}) if isinstance(update, dict) else None
    if not isinstance(rolling, dict) or not isinstance(scale, dict):
        return spec
    # v1alpha1 has no `rollingUpdate`: its fields are in `updateStrategy` itself, and its
    # podUpdatePolicy is the strategy's type.
    strategy_type = update.get("type")
    if strategy_type in (None, "", "RollingUpdate"):
        strategy_type = rolling.get("podUpdatePolicy", "")
    return {
        **spec,
        "updateStrategy": {**update, **rolling, "type": strategy_type},
        "scaleStrategy": {**scale, "disablePVCReuse": not scale.get("enablePVCReuse")},
    }


_REQUESTS_PATH: Final = ("spec", "devices", "requests", "*")
_CONVERSIONS: Final[Mapping[str, Callable[[Any], Any]]] = frozendict() | {
    "Event": lambda item: {_EVENT_FIELDS.get(key, key): part for key, part in item.items()},
    "ClusterQueue": _convert_cluster_queue,
    "CloneSet": lambda item: _apply_at(item, ("spec",), _convert_clone_set_spec),
    "ResourceSlice": lambda item: _apply_at(item, ("spec", "devices", "*"), _convert_device),
    "ResourceClaim": lambda item: _apply_at(item, _REQUESTS_PATH, _convert_request),
    "ResourceClaimTemplate": lambda item: _apply_at(
        item, ("spec", *_REQUESTS_PATH), _convert_request
    ),
}
"""The conversion for each kind. It applies only to the API versions in `_OTHER_VERSIONS`."""
