"""Finds fields that refer to something that does not exist, and suggests what was meant.

Many fields of a manifest name something else: a Secret, a PriorityClass, a node label, a port. If a
change sets `priorityClassName: hihg`, then `NamingField` finds that no such class exists, and
suggests "high". The table at the end of this file lists these fields, each with a function that
returns its valid values in the cluster.
"""

import re
from collections.abc import Callable, Iterable, Iterator
from functools import cached_property
from typing import Any, Final

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.nested_values import Address, leaves_in, value_at
from kschedx.base.record import Record
from kschedx.base.similar import likely_intended_name
from kschedx.model.api.core import ServiceAccount
from kschedx.model.api.meta import Object
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod
from kschedx.model.api.saved_facts import RequiredObject
from kschedx.model.api.scheduling import SYSTEM_PRIORITIES, PriorityClass, RuntimeClass
from kschedx.model.api.storage import PersistentVolumeClaim, StorageClass
from kschedx.model.api.validation import format_path
from kschedx.model.cluster.startup.required_objects import required_by_ready_pods
from kschedx.model.cluster.startup.start_obstacles import (
    EMPTY_DIR_MEDIA,
    OS_LABEL,
    is_too_little_memory,
)
from kschedx.model.cluster.storage.storage_classes import class_in_place_of
from kschedx.model.ecosystem.kubelet import likely_intended_memory
from kschedx.model.snapshot.admission.requirements import data_keys_in
from kschedx.model.snapshot.snapshot import Snapshot

MAY_BE_REFUSED: Final = lazy_compile(
    r"\b(securityContext|schedulingGates|readinessGates|host(Network|PID|IPC|Path))\b"
)
"""Matches the paths of pod fields that request no resources, but can keep a pod from running."""
_SECRET_PATH: Final = r"(secretName|(secret(Key)?Ref|secret)\.name)$"
"""The pattern for the path of a field that names a Secret."""
_CONFIG_MAP_PATH: Final = r"configMap((Key)?Ref)?\.name$"
"""The pattern for the path of a field that names a ConfigMap."""
_LABEL_MAPPINGS: Final = ("nodeSelector", "matchLabels", "selector")
"""The mappings whose keys are label keys, so that the key may be misspelled too."""


class NamingField(Record, dict=True):
    """One value in a manifest, which may name something in the cluster."""

    document: Any
    """An object or a pod spec, as plain dicts and lists."""
    path: Address[str]
    """The steps from the top of `document` to the value."""
    namespace: str
    cluster: Snapshot

    @property
    def value(self) -> str:
        return str(value_at(self.document, self.path))

    @cached_property
    def _valid_values(self) -> set[str] | None:
        """The values that would name something that exists; None if the field is not a name."""
        path_text = format_path(self.path)
        for pattern, list_valid_values in _VALID_VALUES_BY_PATH:
            if re.search(pattern, path_text):
                return set(list_valid_values(self))
        return None

    @property
    def is_dangling(self) -> bool:
        """Whether the field should name something, but its value matches nothing that is known."""
        return self._valid_values is not None and self.value not in self._valid_values

    def correction(self) -> tuple[Address[str], str] | None:
        """Return the path and the value that were probably meant.

        The path differs from `self.path` if the mistake is in a label's key. Return None if the
        value is valid, or if nothing suggests another value.
        """
        if not self.is_dangling:
            return None
        valid_values = self._valid_values or set()
        # If nothing has a label with this key, the key is more likely wrong than the value.
        if not valid_values and self.path[-2] in _LABEL_MAPPINGS:
            return self._correct_label_key()

        if len(valid_values) == 1 and re.search(_SINGLE_CHOICE_FIELDS, format_path(self.path)):
            intended = min(valid_values)
        else:
            intended = _find_only_similar(self.value, valid_values)
        if not intended and self.path[-1] == "storageClassName":  # Any working class will do.
            intended = class_in_place_of(self.value, self.cluster)
        if not intended or self._is_used_elsewhere(intended):
            return None
        return self.path, intended

    def _correct_label_key(self) -> tuple[Address[str], str] | None:
        """For a label key that nothing has, look for a similar key that has the field's value."""
        kind: type[Object] = Node if self.path[-2] == "nodeSelector" else Pod
        keys_with_value: set[str] = set()
        for item in self.objects_of_kind(kind):
            keys_with_value.update(key for key, value in item.labels.items() if value == self.value)
        intended_key = _find_only_similar(self.path[-1], keys_with_value)
        if not intended_key:
            return None
        return (*self.path[:-1], intended_key), self.value

    def _is_used_elsewhere(self, name: str) -> bool:
        """Return whether the document already refers to the ConfigMap or Secret `name` elsewhere.

        The pod then probably needs both objects, so this field was not meant to say `name`.
        """
        path_text = format_path(self.path)
        if re.search(_SECRET_PATH, path_text):
            pattern = _SECRET_PATH
        elif re.search(_CONFIG_MAP_PATH, path_text):
            pattern = _CONFIG_MAP_PATH
        else:
            return False
        # Several variables often read one object, so a typo in one of them is no second object.
        if path_text.endswith("KeyRef.name") and likely_intended_name(self.value, [name]):
            return False
        leaves = leaves_in(self.document)
        return any(
            value == name and re.search(pattern, format_path(path)) for path, value in leaves
        )

    def nearby_field(self, key: str, levels: int = 1) -> Any:
        """Return the field `key` of the mapping that lies `levels` steps above the value.

        For `tolerations[0].value`, the key "key" gives `tolerations[0].key`.
        """
        return value_at(self.document, (*self.path[:-levels], key))

    def objects_of_kind(self, kind: type[Object]) -> Iterable[Any]:
        """Return the objects of a kind that the document can refer to."""
        if kind in (Pod, PersistentVolumeClaim, ServiceAccount):
            return self.cluster.in_namespace(kind, self.namespace).values()
        return self.cluster.all(kind).values()


def _find_only_similar(name: str, names: Iterable[str]) -> str:
    """Return the one of `names` that resembles `name`; "" if none or several do.

    Names of which `name` is a typo come first. If there are none, a name is similar if it has one
    word more or less, such as "db-secret" and "db-secret-prod".
    """
    candidates = set(names) - {name}
    similar = [other for other in candidates if likely_intended_name(name, [other])]
    if not similar:
        words = _words_of(name)
        for other in candidates:
            other_words = _words_of(other)
            if words & other_words and len(words ^ other_words) == 1:
                similar.append(other)
    return similar[0] if len(similar) == 1 else ""


def _words_of(name: str) -> set[str]:
    return set(re.split(r"[-_./]", name))


def _node_label_keys(field: NamingField) -> Iterator[str]:
    return (key for node in field.objects_of_kind(Node) for key in node.labels)


def _node_label_values(field: NamingField, key: str) -> Iterator[str]:
    return (node.labels[key] for node in field.objects_of_kind(Node) if key in node.labels)


def _pod_label_values(field: NamingField) -> Iterator[str]:
    key = field.path[-1]
    return (pod.labels[key] for pod in field.objects_of_kind(Pod) if key in pod.labels)


def _taints(field: NamingField) -> Iterator[Any]:
    return (taint for node in field.objects_of_kind(Node) for taint in node.spec.taints)


def _object_names(kind: type[Object], *built_in: str) -> Callable[[NamingField], Iterable[str]]:
    """Return a function that lists the names of a kind's objects, and the `built_in` names."""
    return lambda field: (*built_in, *(item.name for item in field.objects_of_kind(kind)))


def _service_account_names(field: NamingField) -> Iterator[str]:
    yield from _object_names(ServiceAccount, "default")(field)
    yield from (
        known.name for known in _known_objects(field) if known.kind == ServiceAccount.kind_name
    )


def _known_objects(field: NamingField) -> Iterator[RequiredObject]:
    """Yield the ConfigMaps, Secrets and similar objects of the namespace that are known to exist.

    Each key of an object is yielded as a further item. kschedx normally does not read these
    objects, so it collects evidence: what Ready pods use, what the input files or `--read-keys`
    show, and what a simulated change has written.
    """
    cluster = field.cluster
    namespace = field.namespace
    before_change = cluster.before_changes or cluster
    candidates = set(required_by_ready_pods(before_change, namespace))
    for address in (*cluster.untyped_objects, *cluster.config_data_keys, *cluster.written_configs):
        kind, object_namespace, name = address
        if object_namespace != namespace:
            continue
        document = cluster.untyped_object(*address)  # from the input files
        written = cluster.written_configs.get(address)  # by the simulated change
        read_keys = cluster.config_data_keys.get(
            address
        )  # None if it was not read, or does not exist
        if document or written or read_keys is not None:
            written_keys: Iterable[str] = written.presence_by_key if written else ()
            keys = (*data_keys_in(document), *(read_keys or ()), *written_keys)
            # The empty key stands for the object itself.
            candidates.update(RequiredObject(kind, name, key) for key in ("", *keys))

    # Leave out the objects and keys that a simulated change has removed. `written` is None for an
    # object that the change leaves alone, and its `presence_by_key` maps a removed key to False.
    for candidate in candidates:
        written = cluster.written_config(candidate.kind, namespace, candidate.name)
        if written is None or (written.exists and written.presence_by_key.get(candidate.key, True)):
            yield candidate


def _known_object_names(kind: str) -> Callable[[NamingField], Iterable[str]]:
    """Return a function that lists the names of the known Secrets, or the known ConfigMaps."""
    return lambda field: (known.name for known in _known_objects(field) if known.kind == kind)


def _known_keys(field: NamingField) -> Iterator[str]:
    """Return the known keys of the ConfigMap or Secret from which the field selects a key."""
    # In a volume, the object's name is three steps above `items[0].key`.
    levels = 3 if "items" in field.path[-3:] else 1
    name = field.nearby_field("name", levels) or field.nearby_field("secretName", levels)
    return (known.key for known in _known_objects(field) if known.name == name and known.key)


def _probe_ports(field: NamingField) -> Iterator[str]:
    """Return the valid values for a probe's port: any number, or the name of a container port."""
    if field.value.isdecimal():
        return iter([field.value])
    container_ports = field.nearby_field("ports", 3) or ()
    return (port["name"] for port in container_ports if port.get("name"))


def _memory_limits(field: NamingField) -> Iterator[str]:
    """Yield the limit itself if a container can start with it, or else the likely intended one.

    For example, "512m" is less than a byte, and probably means "512Mi".
    """
    if not is_too_little_memory(field.value):
        yield field.value
    elif intended := likely_intended_memory(field.value):
        yield intended.amount


def _memory_requests(field: NamingField) -> Iterator[str]:
    """Yield the intended request if the unit looks wrong, as in "512m"; else the request."""
    intended = likely_intended_memory(field.value)
    yield intended.amount if intended else field.value


_IN_NODE_AFFINITY: Final = r"nodeAffinity.*matchExpressions\[\d+\]"
_VALID_VALUES_BY_PATH: Final[tuple[tuple[str, Callable[[NamingField], Iterable[str]]], ...]] = (
    (r"\bnodeSelector\.", lambda field: _node_label_values(field, field.path[-1])),
    (rf"{_IN_NODE_AFFINITY}\.key$|\btopologyKey$", _node_label_keys),
    (
        rf"{_IN_NODE_AFFINITY}\.values\[",
        lambda field: _node_label_values(field, field.nearby_field("key", 2)),
    ),
    (r"\btolerations\[\d+\]\.key$", lambda field: (taint.key for taint in _taints(field))),
    (
        r"\btolerations\[\d+\]\.value$",
        lambda field: (
            taint.value for taint in _taints(field) if taint.key == field.nearby_field("key")
        ),
    ),
    (r"podAffinity.*\.matchLabels\.|^spec\.selector\.(?!match)", _pod_label_values),
    (_SECRET_PATH, _known_object_names("Secret")),
    (_CONFIG_MAP_PATH, _known_object_names("ConfigMap")),
    (r"(KeyRef|(secret|configMap)\.items\[\d+\])\.key$", _known_keys),
    (r"\bserviceAccount(Name)?$", _service_account_names),
    (r"\bpriorityClassName$", _object_names(PriorityClass, *SYSTEM_PRIORITIES)),
    (r"\bruntimeClassName$", _object_names(RuntimeClass)),
    (r"\bstorageClassName$", _object_names(StorageClass, "")),
    (r"\bclaimName$", _object_names(PersistentVolumeClaim)),
    (r"\bnodeName$", _object_names(Node)),
    (
        r"\bschedulerName$",
        lambda field: (
            pod.spec.scheduler_name for pod in field.cluster.all(Pod).values() if pod.spec.node_name
        ),
    ),
    (r"Probe\.(httpGet|tcpSocket)\.port$", _probe_ports),
    (r"\bemptyDir\.medium$", lambda _: EMPTY_DIR_MEDIA),
    (r"\bos\.name$", lambda field: _node_label_values(field, OS_LABEL)),
    (r"\blimits\.memory$", _memory_limits),
    (r"\brequests\.memory$", _memory_requests),
)
"""Rows of (pattern for a field's path, function that lists the field's valid values).

The first pattern that matches applies.
"""
_SINGLE_CHOICE_FIELDS: Final = r"(\.port|\bos\.name|\.memory)$"
"""Matches the fields for which a single valid value is suggested even if it looks different."""
