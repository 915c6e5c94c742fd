"""The table of the fields whose value names something, and of the names that exist for each."""

import re
from collections.abc import Callable, Iterable, Iterator
from typing import Any, Final

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import Record, cached_property
from kschedx.base.similar import likely_intended_name
from kschedx.model.api.core import ServiceAccount
from kschedx.model.api.field_paths import Path, field_at, leaves_in
from kschedx.model.api.meta import Object
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod
from kschedx.model.api.scheduling import SYSTEM_PRIORITIES, PriorityClass, RuntimeClass
from kschedx.model.api.storage import PersistentVolumeClaim, StorageClass
from kschedx.model.api.validation import format_path
from kschedx.model.cluster.required_objects import required_by_ready_pods
from kschedx.model.cluster.start_obstacles import MEDIA, OS_LABEL, is_too_little_memory
from kschedx.model.cluster.storage_classes import class_in_place_of
from kschedx.model.ecosystem.kubelet import likely_intended_memory
from kschedx.model.snapshot.admission.requirements import RequiredObject, keys_in
from kschedx.model.snapshot.snapshot import Snapshot

MAY_BE_REFUSED: Final = lazy_compile(
    r"\b(securityContext|schedulingGates|readinessGates|host(Network|PID|IPC|Path))\b"
)
"""Matches the fields of a pod that can only keep it from running, and ask for no room."""
_SECRET: Final = r"(secretName|(secret(Key)?Ref|secret)\.name)$"
_CONFIG_MAP: Final = r"configMap((Key)?Ref)?\.name$"
_WITH_NAMING_KEYS: Final = ("nodeSelector", "matchLabels", "selector")


class NamingField(Record, dict=True):
    """A single value in a document, which may name something in the cluster."""

    document: Any
    path: Path
    namespace: str
    cluster: Snapshot

    @property
    def value(self) -> str:
        return str(field_at(self.document, self.path))

    @cached_property
    def _names(self) -> set[str] | None:
        """What the value may name; None if it is no name."""
        text = format_path(self.path)
        found = next((names for pattern, names in _TABLE if re.search(pattern, text)), None)
        return found and set(found(self))

    @property
    def names_nothing(self) -> bool:
        return self._names is not None and self.value not in self._names

    def correction(self) -> tuple[Path, str] | None:
        """Return the field and the value that were probably meant. A key may be the mistake."""
        if not self.names_nothing:
            return None
        names = self._names or set()
        if not names and self.path[-2] in _WITH_NAMING_KEYS:
            labelled = self.all(Node if self.path[-2] == "nodeSelector" else Pod)
            keys = {
                k for item in labelled for k, value in item.labels.items() if value == self.value
            }
            key = _only_similar(self.path[-1], keys)
            return ((*self.path[:-1], key), self.value) if key else None
        has_no_choice = len(names) == 1 and re.search(_WITHOUT_CHOICE, format_path(self.path))
        meant = min(names) if has_no_choice else _only_similar(self.value, names)
        if not meant and self.path[-1] == "storageClassName":  # any class that works will do
            meant = class_in_place_of(self.value, self.cluster)
        return (self.path, meant) if meant and not self._is_other_need(meant) else None

    def _is_other_need(self, name: str) -> bool:
        """Return whether the pod uses that ConfigMap or Secret too, and so needs both."""
        text = format_path(self.path)
        pattern = next((each for each in (_SECRET, _CONFIG_MAP) if re.search(each, text)), None)
        # Several variables often read one object, so a typo in one of them is no second object.
        if pattern is None or (
            text.endswith("KeyRef.name") and likely_intended_name(self.value, [name])
        ):
            return False
        leaves = leaves_in(self.document)
        return any(
            value == name and re.search(pattern, format_path(path)) for path, value in leaves
        )

    def beside(self, key: str, levels: int = 1) -> Any:
        """Return a field of the mapping that lies so many steps above the value."""
        return field_at(self.document, (*self.path[:-levels], key))

    def all(self, kind: type[Object]) -> Iterable[Any]:
        """Return the objects of a kind that the document can refer to."""
        is_namespaced = kind in (Pod, PersistentVolumeClaim, ServiceAccount)
        cluster = self.cluster
        found = cluster.in_namespace(kind, self.namespace) if is_namespaced else cluster.all(kind)
        return found.values()


def _only_similar(name: str, names: Iterable[str]) -> str:
    """Return the only name of which this is a typo, or else that has a word more or less."""
    words = {each: set(re.split(r"[-_./]", each)) for each in {name, *names}}
    own = words.pop(name)
    similar = [each for each in words if likely_intended_name(name, [each])]
    similar = similar or [each for each, its in words.items() if own & its and len(own ^ its) == 1]
    return similar[0] if len(similar) == 1 else ""


def _label_keys(field: NamingField) -> Iterator[str]:
    return (key for node in field.all(Node) for key in node.labels)


def _label_values(field: NamingField, key: str) -> Iterator[str]:
    return (node.labels[key] for node in field.all(Node) if key in node.labels)


def _pod_label_values(field: NamingField) -> Iterator[str]:
    return (pod.labels[field.path[-1]] for pod in field.all(Pod) if field.path[-1] in pod.labels)


def _taints(field: NamingField) -> Iterator[Any]:
    return (taint for node in field.all(Node) for taint in node.spec.taints)


def _objects(kind: type[Object], *always: str) -> Callable[[NamingField], Iterable[str]]:
    return lambda field: (*always, *(item.name for item in field.all(kind)))


def _accounts(field: NamingField) -> Iterator[str]:
    yield from _objects(ServiceAccount, "default")(field)
    yield from (each.name for each in _known(field) if each.kind == ServiceAccount.kind_name)


def _known(field: NamingField) -> Iterator[RequiredObject]:
    """Yield the objects and keys that were read, that Ready pods need, or that a change writes."""
    cluster = field.cluster
    namespace = field.namespace
    found = set(required_by_ready_pods(cluster.as_read or cluster, namespace))
    for address in (*cluster.unread_objects, *cluster.read_keys, *cluster.rewritten):
        kind, place, name = address
        document = cluster.unread_object(*address) if place == namespace else None
        written = cluster.rewritten.get(address)
        read = cluster.read_keys.get(address)
        if place == namespace and (document or written or read is not None):
            keys = *keys_in(document), *(read or ()), *(written.keys if written else ())
            found.update(RequiredObject(kind, name, key) for key in ("", *keys))
    for each in found:
        written = cluster.contents_of(each.kind, namespace, each.name)
        if written is None or (written.exists and written.keys.get(each.key, True)):
            yield each


def _configurations(kind: str) -> Callable[[NamingField], Iterable[str]]:
    return lambda field: (each.name for each in _known(field) if each.kind == kind)


def _keys(field: NamingField) -> Iterator[str]:
    levels = 3 if "items" in field.path[-3:] else 1
    name = field.beside("name", levels) or field.beside("secretName", levels)
    return (each.key for each in _known(field) if each.name == name and each.key)


def _ports(field: NamingField) -> Iterator[str]:
    if field.value.isdecimal():
        return iter([field.value])
    return (port["name"] for port in field.beside("ports", 3) or () if port.get("name"))


def _memory_limits(field: NamingField) -> Iterator[str]:
    if not is_too_little_memory(field.value):
        yield field.value
    elif meant := likely_intended_memory(field.value):
        yield meant.amount


def _memory_requests(field: NamingField) -> Iterator[str]:
    meant = likely_intended_memory(field.value)
    yield meant.amount if meant else field.value


_IN_NODE_AFFINITY: Final = r"nodeAffinity.*matchExpressions\[\d+\]"
_TABLE: Final[tuple[tuple[str, Callable[[NamingField], Iterable[str]]], ...]] = (
    (r"\bnodeSelector\.", lambda field: _label_values(field, field.path[-1])),
    (rf"{_IN_NODE_AFFINITY}\.key$|\btopologyKey$", _label_keys),
    (rf"{_IN_NODE_AFFINITY}\.values\[", lambda field: _label_values(field, field.beside("key", 2))),
    (r"\btolerations\[\d+\]\.key$", lambda field: (each.key for each in _taints(field))),
    (
        r"\btolerations\[\d+\]\.value$",
        lambda field: (each.value for each in _taints(field) if each.key == field.beside("key")),
    ),
    (r"podAffinity.*\.matchLabels\.|^spec\.selector\.(?!match)", _pod_label_values),
    (_SECRET, _configurations("Secret")),
    (_CONFIG_MAP, _configurations("ConfigMap")),
    (r"(KeyRef|(secret|configMap)\.items\[\d+\])\.key$", _keys),
    (r"\bserviceAccount(Name)?$", _accounts),
    (r"\bpriorityClassName$", _objects(PriorityClass, *SYSTEM_PRIORITIES)),
    (r"\bruntimeClassName$", _objects(RuntimeClass)),
    (r"\bstorageClassName$", _objects(StorageClass, "")),
    (r"\bclaimName$", _objects(PersistentVolumeClaim)),
    (r"\bnodeName$", _objects(Node)),
    (
        r"\bschedulerName$",
        lambda field: (
            pod.spec.scheduler_name for pod in field.cluster.all(Pod).values() if pod.spec.node_name
        ),
    ),
    (r"Probe\.(httpGet|tcpSocket)\.port$", _ports),
    (r"\bemptyDir\.medium$", lambda _: MEDIA),
    (r"\bos\.name$", lambda field: _label_values(field, OS_LABEL)),
    (r"\blimits\.memory$", _memory_limits),
    (r"\brequests\.memory$", _memory_requests),
)
"""The pattern of a field's path, and the function that gives the names that exist."""
_WITHOUT_CHOICE: Final = r"(\.port|\bos\.name|\.memory)$"
"""If only one name exists for these fields, it was meant, however different it is."""
