"""Comparison of pod templates as an API server stores them, with defaults and canonical units.

Upstream: pkg/apis/core/v1/defaults.go and api/core/v1/types.go (v1.35.4).
Differences: unlike defaults.py, this module also covers fields that scheduling does not read. It
uses their defaults only to compare templates.
"""

from collections.abc import Callable, Iterator, Mapping
from typing import Any, Final

from kschedx.model.api.quantity import is_quantity, to_nano

_PROBE: Final = {
    "timeoutSeconds": 1,
    "periodSeconds": 10,
    "successThreshold": 1,
    "failureThreshold": 3,
}
_CONTAINER: Final = {
    "terminationMessagePath": "/dev/termination-log",
    "terminationMessagePolicy": "File",
}
_FILES: Final = {"defaultMode": 0o644}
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
    "containers": _CONTAINER,
    "initContainers": _CONTAINER,
    "livenessProbe": _PROBE,
    "readinessProbe": _PROBE,
    "startupProbe": _PROBE,
    "httpGet": {"path": "/", "scheme": "HTTP"},
    "grpc": {"service": ""},
    "fieldRef": {"apiVersion": "v1"},
    "resourceFieldRef": {"divisor": "0"},
    "ports": {"protocol": "TCP"},
    "configMap": _FILES,
    "secret": _FILES,
    "downwardAPI": _FILES,
    "projected": _FILES,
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
    | {"hostPort", "initialDelaySeconds", *_PROBE}
)
"""Fields in which false or 0 is equivalent to leaving the field unset."""
_EMPTY_IS_UNSET: Final = frozenset(
    {"resources", "metadata", "labels", "annotations", "nodeSelector", "matchLabels"}
    | {"limits", "requests", "overhead"}
)
"""Fields in which an empty object is equivalent to leaving the field unset."""
_QUANTITIES: Final = frozenset({"limits", "requests", "overhead"})
_QUANTITY: Final = frozenset({"divisor", "sizeLimit"})
_PARTS: Final = frozenset({"metadata", "spec", _POD, "containers", "initContainers"})


def changed_fields(
    old: Mapping[str, Any], new: Mapping[str, Any], quantity: Callable[[Any], Any] = to_nano
) -> list[str]:
    """Return the fields, such as "env", in which two pod templates differ.

    The templates are compared as the API server would store them. The function `quantity`
    normalizes each quantity first. For a Deployment, it should return the amount. For a StatefulSet
    or DaemonSet, pass `canonical`: these compare strings, so changing 1Gi to 1073741824 starts a
    rollout.
    """
    stored = (
        {
            "metadata": _normalize(template.get("metadata") or {}, "metadata", quantity),
            "spec": _normalize(template.get("spec") or {}, _POD, quantity),
        }
        for template in (old, new)
    )
    return sorted(set(_changed_names("template", *stored)))


def normalize_pod_spec(spec: Mapping[str, Any]) -> dict[str, Any]:
    """Return a pod spec with its defaults, and with amounts in place of quantities."""
    found: dict[str, Any] = _normalize(spec, _POD, to_nano)
    return found


def _changed_names(field: str, old: Any, new: Any) -> Iterator[str]:
    if old == new:
        return
    if isinstance(old, list) and isinstance(new, list) and len(old) == len(new):
        for one, other in zip(old, new, strict=True):
            yield from _changed_names(field, one, other)
    elif isinstance(old, dict) and isinstance(new, dict):
        for name in old.keys() | new.keys():
            if name in _PARTS:
                yield from _changed_names(name, old.get(name), new.get(name))
            elif old.get(name) != new.get(name):
                yield name
    else:
        yield field


def normalize_spec(
    spec: Mapping[str, Any], quantity: Callable[[Any], Any] = to_nano
) -> dict[str, Any]:
    """Normalize a workload's spec for comparison, leaving out its pod template."""
    beside = {name: part for name, part in spec.items() if name != "template"}
    found: dict[str, Any] = _normalize(beside, _WORKLOAD, quantity)
    found["volumeClaimTemplates"] = [
        # Only a server adds a kind and a status.
        {"metadata": claim.get("metadata"), "spec": claim.get("spec")}
        for claim in found.get("volumeClaimTemplates", ())
        if isinstance(claim, dict)
    ]
    return found


def _normalize(value: Any, field: str, quantity: Callable[[Any], Any]) -> Any:
    if isinstance(value, list):
        return [_normalize(item, field, quantity) for item in value]
    if not isinstance(value, dict):
        return quantity(value) if field in _QUANTITY and is_quantity(value) else value
    if field == "nodeSelector":  # an empty value selects too, as that of a node's role does
        return {key: part for key, part in value.items() if part is not None}
    if field in _QUANTITIES:
        return {k: quantity(part) if is_quantity(part) else part for k, part in value.items()}
    fields = {name: _normalize(part, name, quantity) for name, part in value.items()}
    fields = {name: part for name, part in fields.items() if not _unset(name, part)}
    for name, default in _DEFAULTS.get(field, {}).items():
        fields.setdefault(name, _normalize(default, name, quantity))
    if field in ("containers", "initContainers"):
        fields.setdefault("imagePullPolicy", _pull_policy(fields.get("image", "")))
    if field == "volumes" and fields.keys() == {"name"}:
        fields["emptyDir"] = {}
    if field == _POD and (account := fields.pop("serviceAccount", "")):  # the field's old name
        fields.setdefault("serviceAccountName", account)
    return fields


def _unset(name: str, value: Any) -> bool:
    if value is None or value in ("", []):
        return True
    if value == {}:
        return name in _EMPTY_IS_UNSET
    return not value and name in _ZERO_IS_UNSET


def _pull_policy(image: Any) -> str:
    """Return the default imagePullPolicy for an image.

    It is Always if the tag is "latest", or if the image has neither a tag nor a digest. Otherwise
    it is IfNotPresent.
    """
    name, digest, _ = str(image).rpartition("/")[2].partition("@")
    tag = name.partition(":")[2]
    return "Always" if tag == "latest" or not (tag or digest) else "IfNotPresent"
