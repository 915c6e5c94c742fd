"""Comparison of pod templates as an API server stores them, with defaults and canonical units.

This answers "does applying this manifest start a rollout?". A manifest and the stored template
almost always differ as text: one says `cpu: 0.5` and omits `dnsPolicy`, the other says `cpu: 500m`
and `dnsPolicy: ClusterFirst`. So both are normalized before they are compared.

Upstream: pkg/apis/core/v1/defaults.go and api/core/v1/types.go (v1.35.4).
Differences: unlike defaults.py, this module also covers fields that scheduling does not read. It
uses their defaults only to compare templates.
"""

from collections.abc import Callable, Iterator, Mapping
from typing import Any, Final

from kschedx.model.api.quantity import is_quantity, to_nano

_PROBE_DEFAULTS: Final = {
    "timeoutSeconds": 1,
    "periodSeconds": 10,
    "successThreshold": 1,
    "failureThreshold": 3,
}
_CONTAINER_DEFAULTS: Final = {
    "terminationMessagePath": "/dev/termination-log",
    "terminationMessagePolicy": "File",
}
_FILE_VOLUME_DEFAULTS: Final = {"defaultMode": 0o644}
_POD: Final = "pod"
"""Placeholder field name for the `spec` of a pod template."""
_WORKLOAD: Final = "workload"
"""Placeholder field name for the `spec` of any workload, such as a Deployment."""
_DEFAULTS: Final[Mapping[str, Mapping[str, Any]]] = {
    _POD: {
        "dnsPolicy": "ClusterFirst",
        "restartPolicy": "Always",
        "schedulerName": "default-scheduler",
        "securityContext": {},
        "terminationGracePeriodSeconds": 30,
    },
    _WORKLOAD: {"podManagementPolicy": "OrderedReady", "completionMode": "NonIndexed"},
    "onPodConditions": {"status": "True"},
    "containers": _CONTAINER_DEFAULTS,
    "initContainers": _CONTAINER_DEFAULTS,
    "livenessProbe": _PROBE_DEFAULTS,
    "readinessProbe": _PROBE_DEFAULTS,
    "startupProbe": _PROBE_DEFAULTS,
    "httpGet": {"path": "/", "scheme": "HTTP"},
    "grpc": {"service": ""},
    "fieldRef": {"apiVersion": "v1"},
    "resourceFieldRef": {"divisor": "0"},
    "ports": {"protocol": "TCP"},
    "configMap": _FILE_VOLUME_DEFAULTS,
    "secret": _FILE_VOLUME_DEFAULTS,
    "downwardAPI": _FILE_VOLUME_DEFAULTS,
    "projected": _FILE_VOLUME_DEFAULTS,
    "serviceAccountToken": {"expirationSeconds": 3600},
    "hostPath": {"type": ""},
    "spec": {"volumeMode": "Filesystem"},
    "iscsi": {"iscsiInterface": "default"},
    "rbd": {"pool": "rbd", "user": "admin", "keyring": "/etc/ceph/keyring"},
    "azureDisk": {
        "cachingMode": "ReadWrite",
        "fsType": "ext4",
        "readOnly": False,
        "kind": "Shared",
    },
    "scaleIO": {"storageMode": "ThinProvisioned", "fsType": "xfs"},
}
"""Default values for nested objects, by the name of the field that holds the object."""
_ZERO_IS_UNSET: Final = frozenset(
    {"hostIPC", "hostNetwork", "hostPID", "stdin", "stdinOnce", "tty", "readOnly"}
    | {"hostPort", "initialDelaySeconds", *_PROBE_DEFAULTS}
)
"""Fields in which false or 0 is equivalent to leaving the field unset."""
_EMPTY_IS_UNSET: Final = frozenset(
    {"resources", "metadata", "labels", "annotations", "nodeSelector", "matchLabels"}
    | {"limits", "requests", "overhead"}
)
"""Fields in which an empty object is equivalent to leaving the field unset."""
_QUANTITY_MAPS: Final = frozenset({"limits", "requests", "overhead"})
"""Fields that map resource names to quantities."""
_QUANTITY_FIELDS: Final = frozenset({"divisor", "sizeLimit"})
"""Fields that hold a single quantity."""
_BROAD_FIELDS: Final = frozenset({"metadata", "spec", _POD, "containers", "initContainers"})
"""Fields that are too broad to report as changed. The fields inside them are reported instead."""


def changed_fields(
    old: Mapping[str, Any], new: Mapping[str, Any], quantity: Callable[[Any], Any] = to_nano
) -> list[str]:
    """Return the fields, such as "env", in which two pod templates differ.

    The templates are compared as the API server would store them. The function `quantity`
    normalizes each quantity first. For a Deployment, it should return the amount. For a StatefulSet
    or DaemonSet, pass `canonical`: these compare strings, so changing 1Gi to 1073741824 starts a
    rollout.
    """
    old_stored = normalize_template(old, quantity)
    new_stored = normalize_template(new, quantity)
    return sorted(set(_changed_names("template", old_stored, new_stored)))


def normalize_template(
    template: Mapping[str, Any], quantity: Callable[[Any], Any] = to_nano
) -> dict[str, Any]:
    """Return a pod template with its defaults, and with `quantity` applied to each quantity."""
    return {
        "metadata": _normalize(template.get("metadata") or {}, "metadata", quantity),
        "spec": _normalize(template.get("spec") or {}, _POD, quantity),
    }


def normalize_pod_spec(spec: Mapping[str, Any]) -> dict[str, Any]:
    """Return a pod spec with its defaults, and with amounts in place of quantities."""
    normalized: dict[str, Any] = _normalize(spec, _POD, to_nano)
    return normalized


def _changed_names(field: str, old: Any, new: Any) -> Iterator[str]:
    """Yield the names of the fields that differ between `old` and `new`, the values of `field`.

    If they cannot be compared part by part, as when a container is added, yield `field` itself.
    """
    if old == new:
        return
    if isinstance(old, list) and isinstance(new, list) and len(old) == len(new):
        for old_item, new_item in zip(old, new, strict=True):
            yield from _changed_names(field, old_item, new_item)
    elif isinstance(old, dict) and isinstance(new, dict):
        for name in old.keys() | new.keys():
            if name in _BROAD_FIELDS:
                yield from _changed_names(name, old.get(name), new.get(name))
            elif old.get(name) != new.get(name):
                yield name
    else:
        yield field


def normalize_spec(
    spec: Mapping[str, Any], quantity: Callable[[Any], Any] = to_nano
) -> dict[str, Any]:
    """Normalize a workload's spec for comparison, leaving out its pod template."""
    without_template = {name: part for name, part in spec.items() if name != "template"}
    normalized: dict[str, Any] = _normalize(without_template, _WORKLOAD, quantity)
    normalized["volumeClaimTemplates"] = [
        # The API server adds a kind and a status to each claim template, so ignore these.
        {"metadata": claim.get("metadata"), "spec": claim.get("spec")}
        for claim in normalized.get("volumeClaimTemplates", ())
        if isinstance(claim, dict)
    ]
    return normalized


def _normalize(value: Any, field: str, quantity: Callable[[Any], Any]) -> Any:
    """Return a value with its defaults filled in and its empty fields removed, recursively.

    `field` is the name of the field that holds the value, and selects the defaults. The function
    `quantity` is applied to each quantity.
    """
    if isinstance(value, list):
        return [_normalize(item, field, quantity) for item in value]
    if not isinstance(value, dict):
        return quantity(value) if field in _QUANTITY_FIELDS and is_quantity(value) else value
    if field == "nodeSelector":  # Keep empty values: node role labels often have one.
        return {key: part for key, part in value.items() if part is not None}
    if field in _QUANTITY_MAPS:
        return {k: quantity(part) if is_quantity(part) else part for k, part in value.items()}
    fields = {name: _normalize(part, name, quantity) for name, part in value.items()}
    fields = {name: part for name, part in fields.items() if not _is_unset(name, part)}
    for name, default in _DEFAULTS.get(field, {}).items():
        fields.setdefault(name, _normalize(default, name, quantity))
    if field in ("containers", "initContainers"):
        fields.setdefault("imagePullPolicy", _default_pull_policy(fields.get("image", "")))
    if field == "volumes" and fields.keys() == {"name"}:
        fields["emptyDir"] = {}  # A volume without a source defaults to an emptyDir.
    if field == _POD and (account := fields.pop("serviceAccount", "")):  # the field's old name
        fields.setdefault("serviceAccountName", account)
    return fields


def _is_unset(name: str, value: Any) -> bool:
    """Return whether the field `name` with this value is equivalent to an absent field."""
    if value is None or value in ("", []):
        return True
    if value == {}:
        return name in _EMPTY_IS_UNSET
    return not value and name in _ZERO_IS_UNSET


def _default_pull_policy(image: Any) -> str:
    """Return the default imagePullPolicy for an image.

    It is Always if the tag is "latest", or if the image has neither a tag nor a digest. Otherwise
    it is IfNotPresent.
    """
    last_segment = str(image).rpartition("/")[2]  # A colon before the slash is a registry's port.
    name, at_sign, _ = last_segment.partition("@")
    tag = name.partition(":")[2]
    has_digest = bool(at_sign)
    return "Always" if tag == "latest" or not (tag or has_digest) else "IfNotPresent"
