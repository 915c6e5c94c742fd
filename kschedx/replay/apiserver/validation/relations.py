"""The validation rules of the API server that compare several fields of an object.

An example is that each `volumeMount` must name a volume of the pod. Each public function takes a
part of a manifest as plain JSON values, and yields the violations with paths relative to that part.
`rule_table.py` attaches the functions to their types.

A violation with `is_missing_field` depends on something that is missing, so it is ignored if the
object is only partly known. A violation's third argument has the values that were judged.
"""

from collections.abc import Iterator
from typing import Any, Final

from kschedx.base.nested_values import Address, value_at
from kschedx.base.similar import likely_intended_name
from kschedx.model.api.numbers import MAX_INT32, parse_integer
from kschedx.model.api.pod import DELETION_COST_ANNOTATION, MIRROR_POD_ANNOTATION
from kschedx.model.api.quantity import to_nano
from kschedx.model.api.schema import Value
from kschedx.replay.apiserver.validation.rules import RuleViolation

_DEFAULT_GRACE_SECONDS: Final = 30
_MAX_DATA_BYTES: Final = 1 << 20
_MAX_ANNOTATION_BYTES: Final = 256 << 10
_PROBES_AND_HOOKS: Final = ("lifecycle", "livenessProbe", "readinessProbe", "startupProbe")
_APPARMOR_PREFIX: Final = "container.apparmor.security.beta.kubernetes.io/"
_REQUIRED_KEYS_BY_SECRET_TYPE: Final = frozendict() | {
    "kubernetes.io/dockercfg": (".dockercfg",),
    "kubernetes.io/dockerconfigjson": (".dockerconfigjson",),
    "kubernetes.io/ssh-auth": ("ssh-privatekey",),
    "kubernetes.io/tls": ("tls.crt", "tls.key"),
}


def _items(value: Any, path: str) -> Iterator[tuple[int, Value]]:
    """Return the items of the list at `path` with their indexes, skipping nulls."""
    items = value_at(value, path) or ()
    return ((index, item) for index, item in enumerate(items) if item is not None)


def _containers(pod_spec: Any) -> Iterator[tuple[Address, Value]]:
    """Yield the containers and init containers of a pod spec, each with its path."""
    for list_name in ("containers", "initContainers"):
        for index, container in _items(pod_spec, list_name):
            yield (list_name, index), container


def check_container_names(pod_spec: Value) -> Iterator[RuleViolation]:
    """Check that the names of a pod's containers and init containers are unique."""
    seen = set()
    for segments, container in _containers(pod_spec):
        if (name := container.get("name")) and name in seen:
            yield RuleViolation(
                (*segments, "name"), "is not unique: another container has that name"
            )
        seen.add(name)


def check_init_containers(pod_spec: Value) -> Iterator[RuleViolation]:
    """Check that an init container has probes and hooks only if it is a sidecar."""
    for index, container in _items(pod_spec, "initContainers"):
        if container.get("restartPolicy"):
            continue
        for name in _PROBES_AND_HOOKS:
            if container.get(name) is not None:
                why = "is not allowed unless restartPolicy is Always"
                yield RuleViolation(("initContainers", index, name), why)


def check_pod_mounts(pod: Value) -> Iterator[RuleViolation]:
    """Check that each volume mount of a Pod names one of its volumes."""
    return _mounts_without_volume(pod.get("spec"), ("spec",), [])


def check_template_mounts(spec: Value) -> Iterator[RuleViolation]:
    """Check that each volume mount in a workload's spec names a volume or a claim template."""
    claim_templates = _items(spec, "volumeClaimTemplates")
    claim_names = [value_at(template, "metadata.name") for _, template in claim_templates]
    pod_spec = value_at(spec, "template.spec")
    return _mounts_without_volume(pod_spec, ("template", "spec"), claim_names)


def _mounts_without_volume(
    pod_spec: Any, spec_path: Address, claim_names: list[Any]
) -> Iterator[RuleViolation]:
    volume_names = [volume.get("name") for _, volume in _items(pod_spec, "volumes")]
    valid_names = [name for name in (*claim_names, *volume_names) if name]
    for container_path, container in _containers(pod_spec):
        for index, mount in _items(container, "volumeMounts"):
            name = mount.get("name")
            if not name or name in valid_names:
                continue
            why = "must name a volume of the pod"
            if intended_name := likely_intended_name(name, valid_names):
                why += f", such as {intended_name}"
            path = *spec_path, *container_path, "volumeMounts", index, "name"
            yield RuleViolation(
                path, why, (name, valid_names), is_missing_field=True, misses_saved_field=True
            )


def check_mount_propagation(container: Value) -> Iterator[RuleViolation]:
    """Check that only a privileged container has a mount with Bidirectional propagation."""
    for index, mount in _items(container, "volumeMounts"):
        is_bidirectional = mount.get("mountPropagation") == "Bidirectional"
        if is_bidirectional and not value_at(container, "securityContext.privileged"):
            why = "can be Bidirectional only in a privileged container"
            yield RuleViolation(
                ("volumeMounts", index, "mountPropagation"), why, is_missing_field=True
            )


def check_apparmor_annotations(pod: Value) -> Iterator[RuleViolation]:
    """Check that each AppArmor annotation of a pod or a template names one of its containers."""
    names = [container.get("name") for _, container in _containers(pod.get("spec"))]
    names += (container.get("name") for _, container in _items(pod, "spec.ephemeralContainers"))
    for key in map(str, value_at(pod, "metadata.annotations") or ()):
        if key.startswith(_APPARMOR_PREFIX) and key.removeprefix(_APPARMOR_PREFIX) not in names:
            why = "must name a container of the pod"
            yield RuleViolation(
                ("metadata", "annotations", key), why, (key, names), is_missing_field=True
            )


def check_mirror_annotation(pod: Value) -> Iterator[RuleViolation]:
    """Check that a pod or a template names its node if it is marked as a static pod."""
    annotations = value_at(pod, "metadata.annotations") or {}
    if MIRROR_POD_ANNOTATION in annotations and not value_at(pod, "spec.nodeName"):
        path = "metadata", "annotations", MIRROR_POD_ANNOTATION
        yield RuleViolation(path, "is not allowed without nodeName", is_missing_field=True)


def check_deletion_cost(pod: Value) -> Iterator[RuleViolation]:
    """Check the annotation with the deletion cost of a pod or a template.

    Upstream: pkg/apis/core/helper/helpers.go GetDeletionCostFromPodAnnotations (v1.35.4).
    """
    text = (value_at(pod, "metadata.annotations") or {}).get(DELETION_COST_ANNOTATION)
    if not isinstance(text, str):
        return
    cost = parse_integer(text)
    has_wrong_start = text != "0" and text.startswith(("+", "0"))
    if cost is None or has_wrong_start or not -MAX_INT32 - 1 <= cost <= MAX_INT32:
        why = "must be a 32-bit integer, without a plus sign or leading zeros"
        yield RuleViolation(("metadata", "annotations", DELETION_COST_ANNOTATION), why, text)


def check_host_ports(pod_spec: Value) -> Iterator[RuleViolation]:
    """Check that a pod's host ports are unique, and equal the container ports with hostNetwork."""
    uses_host_network = pod_spec.get("hostNetwork") is True
    seen = set()
    for container_index, container in _items(pod_spec, "containers"):
        for port_index, port in _items(container, "ports"):
            path = "containers", container_index, "ports", port_index, "hostPort"
            host_port = port.get("hostPort")
            binding = host_port, port.get("protocol") or "TCP", port.get("hostIP") or ""
            if host_port and uses_host_network and host_port != port.get("containerPort"):
                yield RuleViolation(path, "must equal containerPort if hostNetwork is true")
            elif host_port and binding in seen:
                yield RuleViolation(path, "is not unique: another port of the pod has it")
            seen.add(binding)


def check_hook_sleeps(pod_spec: Value) -> Iterator[RuleViolation]:
    """Check that no lifecycle hook sleeps for longer than the pod's termination grace period."""
    grace = pod_spec.get("terminationGracePeriodSeconds")
    grace = _DEFAULT_GRACE_SECONDS if grace is None else grace
    for segments, container in _containers(pod_spec):
        for hook in ("postStart", "preStop"):
            if (value_at(container, f"lifecycle.{hook}.sleep.seconds") or 0) > max(grace, 1):
                why = f"must be at most terminationGracePeriodSeconds, which is {grace}"
                yield RuleViolation((*segments, "lifecycle", hook, "sleep", "seconds"), why)


def check_extended_resources(resources: Value) -> Iterator[RuleViolation]:
    """Check that the limit of an extended resource, such as a GPU, is a whole number."""
    for name, amount in (resources.get("limits") or {}).items():
        is_extended = "/" in str(name) and "kubernetes.io/" not in name
        if is_extended and amount is not None and to_nano(amount) % to_nano(1):
            yield RuleViolation(("limits", name), "must be a whole number")


def check_selector_not_empty(spec: Value) -> Iterator[RuleViolation]:
    """Check that a workload's selector is not empty."""
    if not any((spec.get("selector") or {}).values()):
        yield RuleViolation(
            ("selector",), "needs matchLabels or matchExpressions", is_missing_field=True
        )


def check_replica_limits(spec: Value) -> Iterator[RuleViolation]:
    """Check the minReplicas and maxReplicas in the spec of a HorizontalPodAutoscaler."""
    minimum = spec.get("minReplicas")
    maximum = spec.get("maxReplicas")
    # The default minimum is 1. A maximum that is missing or 0 is refused by other rules.
    if maximum and (minimum or 1) > maximum:
        yield RuleViolation(("maxReplicas",), f"must be at least minReplicas, which is {minimum}")
    metric_types = {metric.get("type") for _, metric in _items(spec, "metrics")}
    # The other types of metrics are measured on pods, so they cannot scale up from 0.
    if minimum == 0 and metric_types and metric_types.isdisjoint(("External", "Object")):
        yield RuleViolation(
            ("minReplicas",), "can be 0 only with a metric of type External or Object"
        )


def check_account_namespaces(binding: Value) -> Iterator[RuleViolation]:
    """Check that each ServiceAccount in a ClusterRoleBinding states its namespace.

    In a RoleBinding it need not, because the binding's own namespace is the default.
    """
    for index, subject in _items(binding, "subjects"):
        if subject.get("kind") == "ServiceAccount" and not subject.get("namespace"):
            yield RuleViolation(
                ("subjects", index, "namespace"), "is required for a ServiceAccount"
            )


def check_secret_keys(secret: Value) -> Iterator[RuleViolation]:
    """Check that a Secret has the keys that its type requires, such as tls.crt."""
    keys = {*(secret.get("data") or ()), *(secret.get("stringData") or ())}
    for key in _REQUIRED_KEYS_BY_SECRET_TYPE.get(secret.get("type") or "", ()):
        if key not in keys:
            yield RuleViolation(
                ("data",), f"needs the key {key} for this type", is_missing_field=True
            )


def check_data_size(config_map: Value) -> Iterator[RuleViolation]:
    """Check that a ConfigMap has at most 1 MiB of data."""
    if sum(len(text or "") for text in (config_map.get("data") or {}).values()) > _MAX_DATA_BYTES:
        yield RuleViolation(("data",), "must have at most 1 MiB")


def check_annotations_size(item: Value) -> Iterator[RuleViolation]:
    """Check that an object's annotations have at most 256 KiB.

    A large object can exceed that because a client-side apply copies its manifest into an
    annotation.
    """
    pairs = (value_at(item, "metadata.annotations") or {}).items()
    if sum(len(str(key)) + len(text or "") for key, text in pairs) > _MAX_ANNOTATION_BYTES:
        why = "must have at most 256 KiB, also with the copy that a client-side apply adds"
        yield RuleViolation(("metadata", "annotations"), why)
