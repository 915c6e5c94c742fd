"""Operators' custom resources, reduced to the fields that affect scheduling.

An operator makes pods from a custom resource, such as a Cluster of CloudNativePG. To explain or
change those pods, kschedx needs a few of its fields, such as replicas, resources and tolerations.
The other fields can hold secrets, so `CustomResource` drops them as soon as it is created.

The table `OWNER_KINDS` in model/ecosystem/operators.py lists the paths to keep for each kind.
`shape_of` turns those paths into a nested dict, the *shape*, by which a spec is filtered.
"""

import re
from collections.abc import Callable, Iterator, Mapping
from functools import cache
from typing import Any, ClassVar, Final

import msgspec
from msgspec.structs import force_setattr

from kschedx.base.nested_values import split_path, value_at
from kschedx.model.api.json_patch import as_document
from kschedx.model.api.meta import Object
from kschedx.model.api.numbers import Int32
from kschedx.model.api.pod import PodSpec
from kschedx.model.api.struct import Struct
from kschedx.model.ecosystem.compared_operators import COMPARED_OPERATORS, OperatorAdditions
from kschedx.model.ecosystem.operator_roles import only_roles
from kschedx.model.ecosystem.operators import OWNER_KINDS
from kschedx.model.ecosystem.owner_kind import (
    CONTAINERS,
    HOST_NETWORK,
    INIT_CONTAINERS,
    LABELS,
    POD_SPEC,
    REPLICAS,
    RESOURCES,
    SCHEDULER,
    SELECTOR,
    OwnerKind,
    Scalar,
)
from kschedx.model.ecosystem.pod_replacement import REPLACEMENTS, UNKNOWN_OPERATOR
lazy from kschedx.model.api.convert import convert, keep_string_spellings

UNREADABLE: Final = "unreadable"
"""The value that replaces a field of the wrong type. One bad resource must not hide a cluster."""

Leaf = Scalar | str
"""What a kept field holds: a `Scalar` type, or a part of a pod spec such as "tolerations"."""
Shape = dict[str, "Shape | list[Shape] | Leaf"]
"""The fields to keep, nested as in the spec, such as `{"nodeSets": [{"count": Scalar.NUMBER}]}`.

A list with one shape stands for a list whose items all have that shape.
"""


class HealthStatus(Struct, frozen=True):
    """The `status` of a kind whose operator waits for the health of its application."""

    health: str = ""


class CustomResource(Object, frozen=True, kw_only=True):
    """An operator's custom resource. `TYPES` has a subclass for each kind."""

    group: ClassVar[str]
    kind: ClassVar[str]
    spec: Any = None
    """The kept fields as plain values, at their original paths. Lists keep all their items."""

    def __post_init__(self) -> None:
        force_setattr(self, "spec", self.rewritten_spec(_normalize_field))

    @property
    def owner_kind(self) -> OwnerKind:
        """The entry for this resource's kind in the table of operators."""
        return OWNER_KINDS[self.group, self.kind]

    @property
    def pause_clause(self) -> str:
        """A clause such as "Cluster pg is hibernated (...)"; empty if it is not paused."""
        return self.pause_description and f"{self.kind} {self.name} is {self.pause_description}"

    @property
    def pause_description(self) -> str:
        """How the resource is paused, such as "hibernated (KEY: VALUE)"; empty if it is not."""
        for pause in self.owner_kind.pauses:
            # An operator pauses by a label or annotation (the mark), or else by `spec.paused`.
            key, value = pause.mark or ("spec.paused", "true")
            marks = self.metadata.labels if pause.is_label else self.metadata.annotations
            if marks.get(key) == value or self.value("paused"):
                return f"{pause.state} ({key}: {value})"
        return ""

    @property
    def stop_mark(self) -> str:
        """The annotation that leaves the resource without pods, as "KEY: true"; empty if unset."""
        key = self.owner_kind.stop_annotation
        is_set = key and self.metadata.annotations.get(key, "").lower() == "true"
        return f"{key}: true" if is_set else ""

    @property
    def health(self) -> str:
        """The application's health as its operator reports it; empty if it is not read."""
        # Only the subclasses of some kinds have a `status`.
        return (getattr(self, "status", None) or HealthStatus()).health

    def value(self, path: str, default: Any = None) -> Any:
        """Return the field at a path below `spec`, such as "nodeSets.0.count", or the default."""
        value = value_at(self.spec, path)
        return default if value is None or value == UNREADABLE else value

    def rewritten_spec(self, change: Callable[[Leaf, Any], Any]) -> Any:
        """Return the kept fields of the spec, each replaced by `change(leaf, value)`."""
        spec = {} if self.spec is None else self.spec
        return _rewrite_by_shape(spec, shape_of(self.group, self.kind), change)

    def unreadable_paths(self) -> list[str]:
        """Return the paths of the fields that had the wrong type."""
        return list(_find_unreadable_paths(self.spec, "spec"))


def _define_subclass(group: str, kind: str) -> Any:
    """Return a new subclass of CustomResource for one kind."""
    # Kinds are looked up by the name of their class, so it must not be that of a built-in kind.
    name = f"{kind}.{group}" if kind in ("DaemonSet", "Service") else kind
    class_variables = {"group": group, "kind": kind}
    # `status.health` is kept only for an operator that is known to wait while it is bad.
    has_health = REPLACEMENTS.get((group, kind), UNKNOWN_OPERATOR).guards_by_bad_health
    fields: list[Any] = [("status", HealthStatus | None, None)] if has_health else []
    return msgspec.defstruct(
        name, fields, bases=(CustomResource,), namespace=class_variables, module=__name__
    )


TYPES: Final[Mapping[tuple[str, str], type[CustomResource]]] = frozendict() | {
    key: _define_subclass(*key)
    for key, owner_kind in OWNER_KINDS.items()
    if owner_kind.plural_and_version
}
"""The type of each kind that is read, by (API group, kind)."""


@cache
def shape_of(group: str, kind: str) -> Shape:
    """Return the fields that are kept of a kind of custom resource."""
    shape: Shape = {}
    for path, leaf in _kept_paths(group, kind).items():
        _add_to_shape(shape, path, Scalar.NUMBER if leaf == REPLICAS else leaf)
    return shape


def _kept_paths(group: str, kind: str) -> dict[str, Leaf]:
    """Return the paths of a kind's kept fields, such as "nodeSets[].count", and what each holds.

    A *part* is a place in the spec that describes one set of pods, such as "driver", or each item
    of "nodeSets[name]". The table writes most paths once, with a placeholder for the part.
    """
    owner_kind = OWNER_KINDS[group, kind]
    leaves: dict[str, Leaf] = {path: setting for setting, path in owner_kind.read_paths.items()}
    leaves |= owner_kind.extra_fields
    leaves |= COMPARED_OPERATORS.get((group, kind), OperatorAdditions()).read_paths
    paths: dict[str, Leaf] = {}
    parts = owner_kind.part_paths or ("",)  # without parts, the spec itself describes the pods
    for part in (*parts, *owner_kind.other_paths):
        part_path = re.sub(r"\[\w+\]", "[]", part)
        if key := key_of_items(part):
            paths[f"{part_path}.{key}"] = Scalar.NAME
        if part in owner_kind.other_paths:  # this part has fields of its own
            for setting, path in owner_kind.other_paths[part].items():
                paths[f"{part_path}.{path}".lstrip(".")] = setting
        else:
            for path, leaf in leaves.items():
                paths[path.replace(owner_kind.placeholder, part_path)] = leaf
    return paths


def _add_to_shape(shape: Shape, path: str, leaf: Leaf) -> None:
    """Add one field to `shape`, with its parents. Each "[]" in `path` stands for a list."""
    *segments, last = split_path(path)
    parent: Any = shape
    for segment in segments:
        empty_child: Any = {}
        for _ in range(segment.count("[]")):
            empty_child = [empty_child]
        parent = parent.setdefault(segment.replace("[]", ""), empty_child)
        while isinstance(parent, list):
            parent = parent[0]
    parent[last.removesuffix("[]")] = [leaf] if last.endswith("[]") else leaf


def key_of_items(part: str) -> str:
    """Return the field that identifies a list's items: "name" for "nodeSets[name]", or else ""."""
    return part[:-1].rpartition("[")[2] if part.endswith("]") else ""


def field_names() -> set[str]:
    """Return the name of every field that is kept of any kind, or that leads to such a field."""
    names: set[str] = set()
    pending: list[Any] = [shape_of(*key) for key in TYPES]
    while pending:
        shape = pending.pop()
        if isinstance(shape, dict):
            names |= shape.keys()
            pending += shape.values()
        elif isinstance(shape, list):
            pending += shape
    return names


def _rewrite_by_shape(value: Any, shape: Any, change: Callable[[Leaf, Any], Any]) -> Any:
    """Return `value` with only the fields in `shape`, and with `change` applied to each leaf.

    A mapping or a list that has the wrong type becomes UNREADABLE.
    """
    if isinstance(shape, dict) and isinstance(value, dict):
        value = _with_presence_flags(value, shape)
        present = (key for key in shape if value.get(key) is not None)
        return {key: _rewrite_by_shape(value[key], shape[key], change) for key in present}
    if isinstance(shape, list) and isinstance(value, list):
        return [_rewrite_by_shape(item, shape[0], change) for item in value]
    if isinstance(shape, dict | list) or value == UNREADABLE:
        return UNREADABLE
    return change(shape, value)


def _with_presence_flags(mapping: dict[Any, Any], shape: Shape) -> dict[Any, Any]:
    """Return `mapping` with True or None for each key of `shape` that is not a real field.

    A key such as "osd-*" is True if any key with that prefix is set. A key such as "LIST/FIELD" is
    True if any item of LIST sets FIELD.
    """
    for key in shape:
        if key.endswith("*"):
            set_keys = (str(set_key) for set_key, child in mapping.items() if child is not None)
            is_present = any(set_key.startswith(key[:-1]) for set_key in set_keys)
            mapping = {**mapping, key: is_present or None}
    for key in shape:
        # The flag is set already if the spec has been reduced before, as in a snapshot file.
        if "/" in key and not mapping.get(key):
            list_name, _, item_field = key.partition("/")
            if shape.get(list_name) and isinstance(items := mapping.get(list_name), list):
                is_present = any(value_at(item, item_field) for item in items)
                mapping = {**mapping, key: is_present or None}
    return mapping


def _find_unreadable_paths(value: Any, path: str) -> Iterator[str]:
    """Yield the path of each UNREADABLE in `value`, whose own path is `path`."""
    if value == UNREADABLE:
        yield path
    elif isinstance(value, dict):
        for key, child in value.items():
            yield from _find_unreadable_paths(child, f"{path}.{key}")
    elif isinstance(value, list):
        for index, child in enumerate(value):
            yield from _find_unreadable_paths(child, f"{path}[{index}]")


class _Scalars(Struct, frozen=True):
    """A holder for one scalar, through which its type is checked and converted."""

    flag: bool | None = None
    number: Int32 | None = None
    text: str | None = None


def change_pod_setting(setting: str, value: Any, change: Callable[[PodSpec], PodSpec]) -> Any:
    """Apply a function for whole pod specs to one part of a pod spec, and return the changed part.

    `setting` names the part, such as "tolerations" or "affinity.nodeAffinity", and `value` is its
    content as plain values. Fields that `PodSpec` does not declare are dropped on the way. Raises
    WrongTypeError if `value` has the wrong type.
    """
    setting = SELECTOR if setting == LABELS else setting  # both are maps of labels
    segments = [] if setting == POD_SPEC else setting.split(".")
    # Wrap the value in a pod spec. Resources need a container around them.
    for segment in reversed(segments):
        value = {"containers": [{segment: value}]} if segment == RESOURCES else {segment: value}
    plain = as_document(change(_convert_to_type(value, PodSpec)))
    # Unwrap it again.
    if setting == RESOURCES:
        plain = plain["containers"][0]
    for segment in segments:
        plain = plain.get(segment, {})
    return plain or _EMPTY_VALUE_TYPES.get(setting, dict)()


_EMPTY_VALUE_TYPES: Final[Mapping[str, Callable[[], Any]]] = frozendict() | {
    CONTAINERS: list,
    INIT_CONTAINERS: list,
    SCHEDULER: str,
    HOST_NETWORK: bool,
    "tolerations": list,
    "topologySpreadConstraints": list,
    "priorityClassName": str,
}
"""The type of each setting that is not a mapping. Calling it gives the empty value."""


def _convert_to_type(value: Any, cls: Any) -> Any:
    """Convert plain values into an instance of `cls`. Raises WrongTypeError."""
    return convert(keep_string_spellings(value, cls), cls)


def _normalize_field(leaf: Leaf, value: Any) -> Any:
    """Return a kept field's value with only what kschedx reads; UNREADABLE if its type is wrong."""
    if leaf is Scalar.PRESENCE:
        return True
    try:
        if leaf is Scalar.ROLES:
            return only_roles(value)
        if isinstance(leaf, Scalar):
            name = leaf.value if leaf in (Scalar.FLAG, Scalar.NUMBER) else "text"
            return getattr(_convert_to_type({name: value}, _Scalars), name)
        return change_pod_setting(leaf, value, lambda spec: spec)
    except ValueError:
        return UNREADABLE
