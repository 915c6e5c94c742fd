"""The ConfigMaps and Secrets without which a kubelet does not start a pod.

Only names and keys are read, and never a value.

Upstream: pkg/api/v1/pod/util.go VisitPodSecretNames, VisitPodConfigmapNames (v1.35.4).
Differences: a volume that no container mounts is left out, because a kubelet skips it
(pkg/kubelet/volumemanager/populator, processPodVolumes).
"""

from collections.abc import Collection, Iterator
from typing import Any, Final

from kschedx.model.api.core import ServiceAccount
from kschedx.model.api.meta import Object, Struct
from kschedx.model.api.schema import Value
from kschedx.model.snapshot.admission.pod_security import template_in
from kschedx.model.snapshot.custom_resources import value_at
from kschedx.model.snapshot.snapshot import Snapshot, decode_annotation

REQUIRES: Final = "kschedx.io/requires"
"""The annotation with the requirements of a manifest, or of a workload in a snapshot file."""
CONFIG_KINDS: Final = ("ConfigMap", "Secret")
DATA_FIELDS: Final = ("data", "stringData", "binaryData")
_OF_DRIVERS: Final = (
    "azureFile",
    "csi.nodePublishSecretRef",
    *(f"{name}.secretRef" for name in ("cephfs", "cinder", "flexVolume", "iscsi", "rbd")),
)
_ENVIRONMENT: Final = {"env": "valueFrom.{}KeyRef", "envFrom": "{}Ref"}


class RequiredObject(Struct, frozen=True):
    """A ConfigMap or Secret that a pod names, and does not mark as optional."""

    kind: str
    name: str
    key: str = ""
    is_for_images: bool = False
    """Whether it only serves to pull images, which may be public or on the node already."""
    may_be_replaced: bool = False
    """Whether an edit of a saved workload may have dropped it."""

    @property
    def may_be_needless(self) -> bool:
        return self.is_for_images or self.may_be_replaced

    @property
    def whole(self) -> "RequiredObject":
        """The object without a key."""
        return RequiredObject(self.kind, self.name)

    def __str__(self) -> str:
        name = f"{self.kind} {self.name}"
        return f"the key {self.key} of {name}" if self.key else name


def keys_in(document: Any) -> list[str]:
    """Return the keys of a ConfigMap or a Secret."""
    stated = (value_at(document, name) for name in DATA_FIELDS)
    return [str(key) for data in stated if isinstance(data, dict) for key in data]


def binary_keys_in(document: Any) -> frozenset[str]:
    """Return the keys of a ConfigMap that a volume can use, and a variable cannot."""
    return frozenset(keys_in({"data": value_at(document, "binaryData")}))


def requirements_in(
    item: Object, whole: Any, mounted: Collection[str] = (), *, with_optional: bool = False
) -> tuple[RequiredObject, ...] | None:
    """Return the requirements of a pod or workload with all its fields; None without a template.

    `mounted` are volumes that count although `whole`, which is then only a part, has no mount.
    """
    spec = whole if isinstance(item, ServiceAccount) else value_at(template_in(item, whole), "spec")
    if not isinstance(spec, dict):
        return None
    found: list[RequiredObject] = []
    used = {*mounted, *(str(mount.get("name")) for _, _, mount in mounts_in(spec))}
    volumes = [each for each in items_at(spec, "volumes") if str(each.get("name")) in used]
    for kind in CONFIG_KINDS:
        for reference in _references(spec, volumes, kind[0].lower() + kind[1:]):
            name = value_at(reference, "name") or value_at(reference, "secretName")
            if name and (with_optional or not reference.get("optional")):
                entries = items_at(reference, "items") or [reference]
                found += (RequiredObject(kind, str(name), str(e.get("key", ""))) for e in entries)
    for secret in items_at(spec, "imagePullSecrets"):
        found.append(RequiredObject("Secret", str(secret.get("name")), is_for_images=True))
    return tuple(dict.fromkeys(found))


def variables_in(spec: Any) -> tuple[RequiredObject, ...]:
    """Return the keys of ConfigMaps that the variables of a pod spec refer to."""
    references = _references(spec, [], "configMap")
    keyed = (each for each in references if value_at(each, "key") and not each.get("optional"))
    return tuple(RequiredObject("ConfigMap", str(e.get("name")), str(e["key"])) for e in keyed)


def mounts_in(spec: Any) -> Iterator[tuple[Value, str, Value]]:
    """Yield each use of a volume: the container, the name of its list, and the item."""
    for container in _containers(spec):
        for field in ("volumeMounts", "volumeDevices"):
            yield from ((container, field, each) for each in items_at(container, field))


def _containers(spec: Any) -> list[Value]:
    return [*items_at(spec, "initContainers"), *items_at(spec, "containers")]


def _references(spec: Any, volumes: list[Value], word: str) -> Iterator[Any]:
    for container in _containers(spec):
        for name, path in _ENVIRONMENT.items():
            yield from (value_at(entry, path.format(word)) for entry in items_at(container, name))
    for volume in volumes:
        for source in (volume, *items_at(volume, "projected.sources")):
            yield source.get(word)
        if word == "secret":
            yield from (value_at(volume, path) for path in _OF_DRIVERS)


def items_at(value: Any, path: str) -> list[Value]:
    """Return the objects in the list at a path; none if anything else is there."""
    items = value_at(value, path)
    return [each for each in items if isinstance(each, dict)] if isinstance(items, list) else []


def requirements_of(item: Object, snapshot: Snapshot) -> tuple[RequiredObject, ...] | None:
    """Return what the pods of an object require; None if that is not known."""
    if REQUIRES in item.metadata.annotations:
        return decode_annotation(item, REQUIRES, tuple[RequiredObject, ...])
    return requirements_in(item, snapshot.original(item))
