"""The rules of the API server that compare several fields of an object."""

from collections.abc import Iterator
from typing import Any, Final

from kschedx.base.similar import likely_intended_name
from kschedx.model.api.quantity import to_nano
from kschedx.model.api.schema import Value
from kschedx.model.snapshot.custom_resources import value_at
from kschedx.replay.apiserver.rules import RuleViolation, Steps

_DEFAULT_GRACE_SECONDS: Final = 30
_MAX_DATA_BYTES: Final = 1 << 20
_MAX_ANNOTATION_BYTES: Final = 256 << 10
_PROBES_AND_HOOKS: Final = ("lifecycle", "livenessProbe", "readinessProbe", "startupProbe")
_APPARMOR: Final = "container.apparmor.security.beta.kubernetes.io/"
_KEYS_OF_SECRETS: Final = {
    "kubernetes.io/dockercfg": (".dockercfg",),
    "kubernetes.io/dockerconfigjson": (".dockerconfigjson",),
    "kubernetes.io/ssh-auth": ("ssh-privatekey",),
    "kubernetes.io/tls": ("tls.crt", "tls.key"),
}


def _items(value: Any, path: str) -> Iterator[tuple[int, Value]]:
    return ((n, item) for n, item in enumerate(value_at(value, path) or ()) if item is not None)


def _containers(pod: Any) -> Iterator[tuple[Steps, Value]]:
    for group in ("containers", "initContainers"):
        yield from (((group, number), each) for number, each in _items(pod, group))


def container_names(pod: Value) -> Iterator[RuleViolation]:
    """No two containers have one name, also if one is an init container."""
    seen = set()
    for steps, container in _containers(pod):
        if (name := container.get("name")) and name in seen:
            yield RuleViolation((*steps, "name"), "is not unique: another container has that name")
        seen.add(name)


def init_containers(pod: Value) -> Iterator[RuleViolation]:
    """Only an init container that keeps running, a sidecar, has probes and hooks."""
    for number, container in _items(pod, "initContainers"):
        for name in () if container.get("restartPolicy") else _PROBES_AND_HOOKS:
            if container.get(name) is not None:
                why = "is not allowed unless restartPolicy is Always"
                yield RuleViolation(("initContainers", number, name), why)


def mounts_of_pod(pod: Value) -> Iterator[RuleViolation]:
    """Each mount names a volume."""
    return _mounts(pod.get("spec"), ("spec",), [])


def mounts_of_template(spec: Value) -> Iterator[RuleViolation]:
    """Each mount names a volume or a claim template."""
    claims = [value_at(each, "metadata.name") for _, each in _items(spec, "volumeClaimTemplates")]
    return _mounts(value_at(spec, "template.spec"), ("template", "spec"), claims)


def _mounts(pod: Any, start: Steps, claims: list[Any]) -> Iterator[RuleViolation]:
    known = list(filter(None, (*claims, *(each.get("name") for _, each in _items(pod, "volumes")))))
    for steps, container in _containers(pod):
        for number, mount in _items(container, "volumeMounts"):
            if (name := mount.get("name")) and name not in known:
                meant = likely_intended_name(name, known)
                why = f"must name a volume of the pod{meant and f', such as {meant}'}"
                path = *start, *steps, "volumeMounts", number, "name"
                yield RuleViolation(path, why, (name, known), is_absence=True)


def mount_propagation(container: Value) -> Iterator[RuleViolation]:
    """Only a privileged container passes its mounts on to the node."""
    for number, mount in _items(container, "volumeMounts"):
        is_shared = mount.get("mountPropagation") == "Bidirectional"
        if is_shared and not value_at(container, "securityContext.privileged"):
            why = "can be Bidirectional only in a privileged container"
            yield RuleViolation(("volumeMounts", number, "mountPropagation"), why, is_absence=True)


def apparmor_containers(pod: Value) -> Iterator[RuleViolation]:
    """Each annotation of AppArmor names a container."""
    names = [each.get("name") for _, each in _containers(pod.get("spec"))]
    names += (each.get("name") for _, each in _items(pod, "spec.ephemeralContainers"))
    for key in map(str, value_at(pod, "metadata.annotations") or ()):
        if key.startswith(_APPARMOR) and key.removeprefix(_APPARMOR) not in names:
            why = "must name a container of the pod"
            yield RuleViolation(
                ("metadata", "annotations", key), why, (key, names), is_absence=True
            )


def host_ports(pod: Value) -> Iterator[RuleViolation]:
    """No two ports of a pod's containers have the same place on the node."""
    seen = set()
    for index, container in _items(pod, "containers"):
        for number, port in _items(container, "ports"):
            path = "containers", index, "ports", number, "hostPort"
            taken = port.get("hostPort"), port.get("protocol") or "TCP", port.get("hostIP") or ""
            if (
                taken[0]
                and pod.get("hostNetwork") is True
                and taken[0] != port.get("containerPort")
            ):
                yield RuleViolation(path, "must equal containerPort if hostNetwork is true")
            elif taken[0] and taken in seen:
                yield RuleViolation(path, "is not unique: another port of the pod has it")
            seen.add(taken)


def sleeps(pod: Value) -> Iterator[RuleViolation]:
    """A hook sleeps for at most the grace period."""
    grace = pod.get("terminationGracePeriodSeconds")
    grace = _DEFAULT_GRACE_SECONDS if grace is None else grace
    for steps, container in _containers(pod):
        for hook in ("postStart", "preStop"):
            if (value_at(container, f"lifecycle.{hook}.sleep.seconds") or 0) > max(grace, 1):
                why = f"must be at most terminationGracePeriodSeconds, which is {grace}"
                yield RuleViolation((*steps, "lifecycle", hook, "sleep", "seconds"), why)


def whole_devices(resources: Value) -> Iterator[RuleViolation]:
    """An extended resource, such as a GPU, has a whole number."""
    for name, amount in (resources.get("limits") or {}).items():
        is_extended = "/" in str(name) and "kubernetes.io/" not in name
        if is_extended and amount is not None and to_nano(amount) % to_nano(1):
            yield RuleViolation(("limits", name), "must be a whole number")


def selects_some(spec: Value) -> Iterator[RuleViolation]:
    """A workload's selector is not empty."""
    if not any((spec.get("selector") or {}).values()):
        yield RuleViolation(("selector",), "needs matchLabels or matchExpressions", is_absence=True)


def replica_limits(spec: Value) -> Iterator[RuleViolation]:
    """An autoscaler's maximum is not below its minimum. Only some metrics can scale from 0."""
    lowest = spec.get("minReplicas")
    types = {each.get("type") for _, each in _items(spec, "metrics")}
    if (lowest or 1) > (spec.get("maxReplicas") or lowest or 1):
        yield RuleViolation(("maxReplicas",), f"must be at least minReplicas, which is {lowest}")
    if lowest == 0 and types and types.isdisjoint(("External", "Object")):
        yield RuleViolation(
            ("minReplicas",), "can be 0 only with a metric of type External or Object"
        )


def accounts_have_namespaces(binding: Value) -> Iterator[RuleViolation]:
    """A ClusterRoleBinding has no namespace that a ServiceAccount could be in."""
    for number, subject in _items(binding, "subjects"):
        if subject.get("kind") == "ServiceAccount" and not subject.get("namespace"):
            yield RuleViolation(
                ("subjects", number, "namespace"), "is required for a ServiceAccount"
            )


def keys_of_type(secret: Value) -> Iterator[RuleViolation]:
    """A Secret has the keys that its type needs."""
    stated = {*(secret.get("data") or ()), *(secret.get("stringData") or ())}
    for key in _KEYS_OF_SECRETS.get(secret.get("type") or "", ()):
        if key not in stated:
            yield RuleViolation(("data",), f"needs the key {key} for this type", is_absence=True)


def size_of_data(config_map: Value) -> Iterator[RuleViolation]:
    """A ConfigMap has at most 1 MiB."""
    if sum(len(text or "") for text in (config_map.get("data") or {}).values()) > _MAX_DATA_BYTES:
        yield RuleViolation(("data",), "must have at most 1 MiB")


def size_of_annotations(item: Value) -> Iterator[RuleViolation]:
    """The annotations have at most 256 KiB. A client-side apply puts the manifest among them."""
    pairs = (value_at(item, "metadata.annotations") or {}).items()
    if sum(len(str(key)) + len(text or "") for key, text in pairs) > _MAX_ANNOTATION_BYTES:
        why = "must have at most 256 KiB, also with the copy that a client-side apply adds"
        yield RuleViolation(("metadata", "annotations"), why)
