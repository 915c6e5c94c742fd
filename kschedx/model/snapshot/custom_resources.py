"""CustomResource: an operator's resource, reduced to the fields that affect scheduling.

Such resources can hold secrets, so all fields that model/ecosystem/operators.py does not name
are dropped when the object is created.
"""

import re
from collections.abc import Callable, Iterator, Mapping
from functools import cache, lru_cache
from typing import Any, ClassVar, Final

import msgspec
from msgspec.structs import force_setattr

from kschedx.model.api.json_patch import as_document
from kschedx.model.api.meta import Object, Struct
from kschedx.model.api.numbers import Int32
from kschedx.model.api.pod import PodSpec
from kschedx.model.ecosystem.compared_operators import COMPARED, Additions
from kschedx.model.ecosystem.operator_pods import only_roles
from kschedx.model.ecosystem.operators import (
    CONTAINERS,
    HOST_NETWORK,
    INIT_CONTAINERS,
    LABELS,
    OWNER_KINDS,
    POD_SPEC,
    REPLICAS,
    RESOURCES,
    SCHEDULER,
    SELECTOR,
    OwnerKind,
    Scalar,
)
from kschedx.model.ecosystem.pod_replacement import REPLACEMENTS, UNLISTED

UNREADABLE: Final = "unreadable"
"""The value that replaces a field of the wrong type. One bad resource must not hide a cluster."""

Leaf = Scalar | str
"""What a kept field holds: a single value, or a setting of a pod such as "tolerations"."""
Shape = dict[str, "Shape | list[Shape] | Leaf"]
"""The kept fields of an object. A list with one shape stands for a list of such objects."""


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
        force_setattr(self, "spec", self.rewritten_spec(_normalized))

    @property
    def known(self) -> OwnerKind:
        return OWNER_KINDS[self.group, self.kind]

    @property
    def pause(self) -> str:
        """A clause such as "Cluster pg is hibernated (...)"; empty if its operator acts on it."""
        return self.paused_as and f"{self.kind} {self.name} is {self.paused_as}"

    @property
    def paused_as(self) -> str:
        """The end of the clause in `pause`, such as "hibernated (...)"."""
        for pause in self.known.pauses:
            key, value = pause.mark or ("spec.paused", "true")
            marks = self.metadata.labels if pause.is_label else self.metadata.annotations
            if marks.get(key) == value or self.value("paused"):
                return f"{pause.state} ({key}: {value})"
        return ""

    @property
    def stop(self) -> str:
        """The annotation that leaves the resource without pods, with its value; or else empty."""
        key = self.known.stop_annotation
        is_set = key and self.metadata.annotations.get(key, "").lower() == "true"
        return f"{key}: true" if is_set else ""

    @property
    def health(self) -> str:
        """The application's health as its operator reports it; empty if it is not read."""
        return (getattr(self, "status", None) or HealthStatus()).health

    def value(self, path: str, default: Any = None) -> Any:
        """Return the field at a path below `spec`, such as "nodeSets.0.count", or the default."""
        value = value_at(self.spec, path)
        return default if value is None or value == UNREADABLE else value

    def rewritten_spec(self, change: Callable[[Leaf, Any], Any]) -> Any:
        """Return the kept fields of the spec, each replaced by the result of `change`."""
        spec = {} if self.spec is None else self.spec
        return _rewritten(spec, shape_of(self.group, self.kind), change)

    def unreadable_paths(self) -> list[str]:
        """Return the paths of the fields that had the wrong type."""
        return list(_unreadable(self.spec, "spec"))


@lru_cache(maxsize=4096)
def split_path(path: str) -> tuple[str, ...]:
    """Split a path at its dots, except those after a backslash."""
    return tuple(step.replace("\\", "") for step in re.split(r"(?<!\\)\.", path))


def value_at(value: Any, path: str) -> Any:
    """Return the part of plain values at a dotted path, where numbers select items, or None."""
    for step in split_path(path):
        if isinstance(value, list) and step.isdecimal():
            value = value[int(step)] if int(step) < len(value) else None
        else:
            value = value.get(step) if isinstance(value, dict) else None
    return value


def list_or_empty(value: Any) -> list[Any]:
    """Return a value that should be a list, or else an empty one."""
    return value if isinstance(value, list) else []


def mappings_in_list(value: Any) -> list[dict[str, Any]]:
    """Return the mappings in a list."""
    return [each for each in list_or_empty(value) if isinstance(each, dict)]


def _subclass(group: str, kind: str) -> Any:
    # These need another name than the built-in kinds.
    name = f"{kind}.{group}" if kind in ("DaemonSet", "Service") else kind
    namespace = {"group": group, "kind": kind}
    has_health = REPLACEMENTS.get((group, kind), UNLISTED).bad_health
    fields: list[Any] = [("status", HealthStatus | None, None)] if has_health else []
    return msgspec.defstruct(
        name, fields, bases=(CustomResource,), namespace=namespace, module=__name__
    )


TYPES: Final[Mapping[tuple[str, str], type[CustomResource]]] = {
    key: _subclass(*key) for key, known in OWNER_KINDS.items() if known.resource
}
"""The type of each kind that is read, by (API group, kind)."""


@cache
def shape_of(group: str, kind: str) -> Shape:
    """Return the fields that are kept of a kind of custom resource."""
    known = OWNER_KINDS[group, kind]
    leaves: dict[str, Leaf] = {path: setting for setting, path in known.read_paths.items()}
    leaves |= known.settings
    leaves |= COMPARED.get((group, kind), Additions()).read_paths
    paths: dict[str, Leaf] = {}
    for part in (*(known.parts or ("",)), *known.other_paths):
        start = re.sub(r"\[\w+\]", "[]", part)
        if key := key_of_items(part):
            paths[f"{start}.{key}"] = Scalar.NAME
        if part in known.other_paths:
            paths |= {
                f"{start}.{p}".lstrip("."): setting
                for setting, p in known.other_paths[part].items()
            }
        else:
            paths |= {path.replace(known.placeholder, start): leaf for path, leaf in leaves.items()}
    shape: Shape = {}
    for path, leaf in paths.items():
        *steps, last = split_path(path)
        place: Any = shape
        for step in steps:
            inner: Any = {}
            for _ in range(step.count("[]")):
                inner = [inner]
            place = place.setdefault(step.replace("[]", ""), inner)
            while isinstance(place, list):
                place = place[0]
        kept = Scalar.NUMBER if leaf == REPLICAS else leaf
        place[last.removesuffix("[]")] = [kept] if last.endswith("[]") else kept
    return shape


def key_of_items(part: str) -> str:
    """Return "name" for "nodeSets[name]", and "" for a part that is no list of named items."""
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


def _rewritten(value: Any, shape: Any, change: Callable[[Leaf, Any], Any]) -> Any:
    if isinstance(shape, dict) and isinstance(value, dict):
        for key in (key for key in shape if key.endswith("*")):
            stated = (str(stated_key) for stated_key, part in value.items() if part is not None)
            value = {
                **value,
                key: any(stated_key.startswith(key[:-1]) for stated_key in stated) or None,
            }
        for key in (key for key in shape if "/" in key and not value.get(key)):
            name, _, inner = key.partition("/")  # it marks a field in the items of a list
            if shape.get(name) and isinstance(items := value.get(name), list):
                value = {**value, key: any(value_at(item, inner) for item in items) or None}
        present = (key for key in shape if value.get(key) is not None)
        return {key: _rewritten(value[key], shape[key], change) for key in present}
    if isinstance(shape, list) and isinstance(value, list):
        return [_rewritten(item, shape[0], change) for item in value]
    if isinstance(shape, dict | list) or value == UNREADABLE:
        return UNREADABLE
    return change(shape, value)


def _unreadable(value: Any, path: str) -> Iterator[str]:
    if value == UNREADABLE:
        yield path
    elif isinstance(value, dict):
        for key, part in value.items():
            yield from _unreadable(part, f"{path}.{key}")
    elif isinstance(value, list):
        for index, part in enumerate(value):
            yield from _unreadable(part, f"{path}[{index}]")


class _Scalars(Struct, frozen=True):
    flag: bool | None = None
    number: Int32 | None = None
    text: str | None = None


def through_pod_spec(setting: str, value: Any, change: Callable[[PodSpec], PodSpec]) -> Any:
    """Put a setting's plain value into an empty pod spec, change that, and return the value.

    Raises WrongTypeError if the value has the wrong type.
    """
    setting = SELECTOR if setting == LABELS else setting  # both are maps of labels
    steps = [] if setting == POD_SPEC else setting.split(".")
    for step in reversed(steps):
        value = {"containers": [{step: value}]} if step == RESOURCES else {step: value}
    plain = as_document(change(_converted(value, PodSpec)))
    if setting == RESOURCES:
        plain = plain["containers"][0]
    for step in steps:
        plain = plain.get(step, {})
    return plain or _EMPTY.get(setting, dict)()


_EMPTY: Final[Mapping[str, Callable[[], Any]]] = {
    CONTAINERS: list,
    INIT_CONTAINERS: list,
    SCHEDULER: str,
    HOST_NETWORK: bool,
    "tolerations": list,
    "topologySpreadConstraints": list,
    "priorityClassName": str,
}


def _converted(value: Any, cls: Any) -> Any:
    from kschedx.model.snapshot.files.convert import convert, with_texts

    return convert(with_texts(value, cls), cls)


def _normalized(leaf: Leaf, value: Any) -> Any:
    """Return the value without the fields that kschedx does not read, or UNREADABLE."""
    if leaf is Scalar.PRESENCE:
        return True
    try:
        if leaf is Scalar.ROLES:
            return only_roles(value)
        if isinstance(leaf, Scalar):
            name = leaf.value if leaf in (Scalar.FLAG, Scalar.NUMBER) else "text"
            return getattr(_converted({name: value}, _Scalars), name)
        return through_pod_spec(leaf, value, lambda spec: spec)
    except ValueError:
        return UNREADABLE
