"""The fields of a kind in its OpenAPI schema, with values that they may have."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from functools import cached_property
from typing import Any, Final

from kschedx.base.nested_values import Address
from kschedx.replay.apiserver.validation.update_rules import ANY
from tests.judges.live.control_plane import Raw
from tests.judges.updates.server import ServedKind, read_yaml

_VALUES: Final[dict[str, list[Any]]] = read_yaml("values.yaml")
_BY_TYPE: Final[dict[str, list[Any]]] = {
    "string": ["a", "b"],
    "integer": [1, 2],
    "number": [1, 2],
    "boolean": [True, False],
    "byte": ["YQ==", "Yg=="],
    "Quantity": ["1", "2"],
    "IntOrString": [1, 2],
    "Time": ["2026-01-01T00:00:00Z", "2026-01-02T00:00:00Z"],
    "MicroTime": ["2026-01-01T00:00:00.000000Z", "2026-01-02T00:00:00.000000Z"],
    "RawExtension": [{"a": "a"}, {"a": "b"}],
    "JSON": ["a", "b"],
}
_EMPTY: Final = {"string": "", "integer": 0, "boolean": False, "object": {}}


@dataclass(frozen=True)
class Field:
    kind: ServedKind
    path: Address[str]
    schema: Raw
    types: tuple[str, ...] = ()
    """The names of the schemas on the way to this field, such as "PodSpec"; "" for a plain one."""

    @classmethod
    def root(cls, kind: ServedKind) -> Field:
        return cls(kind, (), kind.schema, ("",))

    def _child(self, key: str, schema: Raw) -> Field:
        name = (schema.get("allOf") or [schema])[0].get("$ref", "").rpartition("/")[2]
        of_field = self.kind.schemas[name] if name else schema
        return Field(self.kind, (*self.path, key), of_field, (*self.types, name.rpartition(".")[2]))

    @cached_property
    def children(self) -> dict[str, Field]:
        """The fields that people write. A recursive schema ends where it repeats."""
        if self.types[-1] and self.types[-1] in self.types[:-1]:
            return {}
        if "items" in self.schema:
            return {ANY: self._child(ANY, self.schema["items"])}
        fields = self.schema.get("properties", {})
        names = set(fields)
        if "metadata" in fields:
            names -= {"apiVersion", "kind", "status"}
        if self.types[-1] == "PodSpec":
            names -= {"serviceAccount"}  # the old name of serviceAccountName
        if self.types[-1] == "ObjectMeta":
            names = {"labels", "annotations"}
        return {name: self._child(name, fields[name]) for name in sorted(names)}

    @property
    def is_map(self) -> bool:
        return "additionalProperties" in self.schema

    @cached_property
    def values(self) -> list[Any]:
        """Values that are probably valid. The server tells which are."""
        keys = (self.kind.head["kind"], *self.path)
        for start in range(len(keys)):
            if (name := ".".join(keys[start:])) in _VALUES:
                return _VALUES[name]
        if "enum" in self.schema:
            return list(self.schema["enum"])
        for name in (self.types[-1], self.schema.get("format"), self.schema.get("type")):
            if name in _BY_TYPE:
                return _BY_TYPE[name]
        if ANY in self.children:
            return [[item] for item in self.children[ANY].values]
        if self.is_map:
            items = self._child(ANY, self.schema["additionalProperties"]).values
            return [{"a": item} for item in items]
        usable = (name for name, child in self.children.items() if child.values)
        names = [n for n in self.schema.get("required", ()) if n in self.children]
        parts = {n: self.children[n].values for n in names or [next(usable, None)] if n}
        if not parts or not all(parts.values()):
            return []
        return [{name: values[n % len(values)] for name, values in parts.items()} for n in (0, 1)]

    def variants(self, present: Any) -> Iterator[Any]:
        """Yield values to put in place of the present one. None stands for no value."""
        if self.path[-1] == ANY:
            yield from self.values
            return
        yield from (None, present, *self.values)
        if ANY in self.children and len(self.values) > 1:
            one, other = present or self.values[0], self.values[1]
            yield from (one + other, other + one)
        elif self.is_map and self.values:
            first = present or self.values[0]
            yield first | {"memory": next(iter(first.values()))}
            yield first | dict.fromkeys(first, next(iter(self.values[-1].values())))
            yield from ([first | {"memory": ""}] if self.values[0] == {"a": "a"} else ())
        elif self.schema.get("type") in _EMPTY:
            yield _EMPTY[self.schema["type"]]

    def get(self, body: Any) -> Any:
        for key in self.path:
            body = (body[0] if key == ANY else body.get(key)) if body else None
        return body

    def put(self, body: Raw, value: Any) -> Raw:
        """Return the body with this field set. What is missing on the way gets a valid value."""
        return _put(Field.root(self.kind), body, self.path, value)


def _put(field: Field, present: Any, path: Address[str], value: Any) -> Any:
    if not path:
        return value
    if not present and field.path:
        needs_parts = field.schema.get("required") or field.values in _VALUES.values()
        present = field.values[0] if field.values and needs_parts else None
    child = field.children[path[0]]
    if path[0] == ANY:
        first, *others = present or [None]
        return [_put(child, first, path[1:], value), *others]
    changed = {
        **(present or {}),
        path[0]: _put(child, (present or {}).get(path[0]), path[1:], value),
    }
    return {name: part for name, part in changed.items() if part is not None}
