"""The ConfigMaps and Secrets without which a kubelet does not start a pod.

These *requirements* help to predict that new pods will not start, for example because a change
deletes a Secret that they mount. Only names and keys are read, and never a value. The functions
`*_in` work on plain JSON values, because kschedx's typed objects lack these references.

Upstream: pkg/api/v1/pod/util.go VisitPodSecretNames, VisitPodConfigmapNames (v1.35.4).
Differences: a volume that no container mounts is left out, because a kubelet skips it
(pkg/kubelet/volumemanager/populator, processPodVolumes).
"""

from collections.abc import Collection, Iterator
from typing import Any, Final

from kschedx.base.nested_values import items_at, mapping_or_empty, value_at
from kschedx.model.api.core import ServiceAccount
from kschedx.model.api.meta import Object
from kschedx.model.api.saved_facts import RequiredObject
from kschedx.model.api.schema import Value
from kschedx.model.snapshot.admission.pod_security import template_in
from kschedx.model.snapshot.snapshot import Snapshot

CONFIG_KINDS: Final = ("ConfigMap", "Secret")
DATA_FIELDS: Final = ("data", "stringData", "binaryData")
"""The fields that hold the keys and values of a ConfigMap or Secret."""
CONFIG_POINTERS: Final = frozendict() | {
    "Secret": r"secretName|(secret(Key)?Ref|secret|imagePullSecrets/\d+)/name",
    "ConfigMap": r"configMap((Key)?Ref)?/name",
    "key": r"\w+KeyRef/key",
}
"""Patterns for the ends of the JSON pointers at which a pod spec has such a name or key."""
_DRIVER_SECRET_PATHS: Final = (
    "azureFile",
    "csi.nodePublishSecretRef",
    *(f"{name}.secretRef" for name in ("cephfs", "cinder", "flexVolume", "iscsi", "rbd")),
)
"""The paths in a volume at which storage drivers refer to a Secret with their credentials."""
_ENV_REFERENCE_PATHS: Final = frozendict() | {"env": "valueFrom.{}KeyRef", "envFrom": "{}Ref"}
"""The path of the reference in an entry of each list. {} stands for "configMap" or "secret"."""


def data_keys_in(document: Any) -> list[str]:
    """Return the keys of a ConfigMap or a Secret."""
    return list(filled_by_key(document))


def filled_by_key(document: Any) -> dict[str, bool]:
    """Return whether each key of a ConfigMap or a Secret has any content."""
    sections = (mapping_or_empty(value_at(document, name)) for name in DATA_FIELDS)
    return {str(key): value not in ("", None) for data in sections for key, value in data.items()}


def has_content(document: Any) -> bool:
    """Return whether a ConfigMap or a Secret has any value that is not empty."""
    return any(filled_by_key(document).values())


def binary_keys_in(document: Any) -> frozenset[str]:
    """Return the keys in a ConfigMap's binaryData. A volume can use them, but a variable cannot."""
    return frozenset(data_keys_in({"data": value_at(document, "binaryData")}))


def requirements_in(
    item: Object, whole: Any, mounted: Collection[str] = (), *, with_optional: bool = False
) -> tuple[RequiredObject, ...] | None:
    """Return the requirements of a pod or workload; None if it has no pod template.

    `whole` is the object `item` as plain JSON values. If it has only some of the fields, `mounted`
    names the volumes that count as mounted although `whole` has no mount for them. `with_optional`
    includes the references that are marked as optional.
    """
    # A ServiceAccount has no template, but has imagePullSecrets at its top level.
    spec = whole if isinstance(item, ServiceAccount) else value_at(template_in(item, whole), "spec")
    if not isinstance(spec, dict):
        return None
    required: list[RequiredObject] = []
    mounted_names = {*mounted, *(str(mount.get("name")) for _, _, mount in mounts_in(spec))}
    volumes = [
        volume for volume in items_at(spec, "volumes") if str(volume.get("name")) in mounted_names
    ]
    for kind in CONFIG_KINDS:
        field_name = kind[0].lower() + kind[1:]
        for reference in _references(spec, volumes, field_name):
            name = value_at(reference, "name") or value_at(reference, "secretName")
            if name and (with_optional or not reference.get("optional")):
                # A volume may select keys in `items`. A variable has its key in the reference.
                for entry in items_at(reference, "items") or [reference]:
                    required.append(RequiredObject(kind, str(name), str(entry.get("key", ""))))
    for secret in items_at(spec, "imagePullSecrets"):
        required.append(RequiredObject("Secret", str(secret.get("name")), is_for_images=True))
    return tuple(dict.fromkeys(required))


def config_map_keys_in_env(spec: Any) -> tuple[RequiredObject, ...]:
    """Return the keys of ConfigMaps that the environment variables of a pod spec require."""
    return tuple(
        RequiredObject("ConfigMap", str(reference.get("name")), str(reference["key"]))
        for reference in _references(spec, volumes=[], field_name="configMap")
        if value_at(reference, "key") and not reference.get("optional")
    )


def mounts_in(spec: Any) -> Iterator[tuple[Value, str, Value]]:
    """Yield (container, "volumeMounts" or "volumeDevices", mount) for each use of a volume."""
    for container in containers_in_spec(spec):
        for field in ("volumeMounts", "volumeDevices"):
            for mount in items_at(container, field):
                yield container, field, mount


def containers_in_spec(spec: Any) -> list[Value]:
    """Return the init containers and the containers of a pod spec that is given as plain values."""
    return [*items_at(spec, "initContainers"), *items_at(spec, "containers")]


def _references(spec: Any, volumes: list[Value], field_name: str) -> Iterator[Any]:
    """Yield the references to ConfigMaps or to Secrets in a spec's containers and in `volumes`.

    `field_name` is "configMap" or "secret". None is yielded for each place that has no such
    reference.
    """
    for container in containers_in_spec(spec):
        for name, path in _ENV_REFERENCE_PATHS.items():
            yield from (
                value_at(entry, path.format(field_name)) for entry in items_at(container, name)
            )
    for volume in volumes:
        for source in (volume, *items_at(volume, "projected.sources")):
            yield source.get(field_name)
        if field_name == "secret":
            yield from (value_at(volume, path) for path in _DRIVER_SECRET_PATHS)


def requirements_of(item: Object, snapshot: Snapshot) -> tuple[RequiredObject, ...] | None:
    """Return what the pods of an object require; None if that is not known."""
    if item.metadata.facts.requirements is not None:
        return item.metadata.facts.requirements
    return requirements_in(item, snapshot.original_document(item))
