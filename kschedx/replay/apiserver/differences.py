"""The fields in which two versions of an object differ."""

from collections.abc import Iterator
from itertools import zip_longest
from typing import Any, Final

from kschedx.base.record import Record, replace
from kschedx.model.api.field_paths import Path
from kschedx.model.api.schema import Schema, Value
from kschedx.model.api.validation import format_path
from kschedx.model.snapshot.admission.field_owners import LAST_APPLIED
from kschedx.model.snapshot.admission.stored_template import normalize_pod_spec
from kschedx.replay.apiserver.merge import by_merge_key, differs

WRITABLE: Final = ("labels", "annotations", "finalizers", "ownerReferences")
"""The fields of an existing object's metadata that a request can change."""
NOT_FROM_MANIFESTS: Final = ("kschedx.io/", LAST_APPLIED)
"""The beginnings of the annotations that kschedx and kubectl add."""
NOT_WRITTEN: Final = ("apiVersion", "kind", "metadata", "status")
_IN_ORDER: Final = ("Container", "EnvVar")
"""The items of merged lists whose order has a meaning."""


class FieldChange(Record):
    """A field with its old and its new value. None stands for no value."""

    path: Path
    old: Any
    new: Any
    is_in_whole_item: bool = False
    """Whether it belongs to an item of a list that is added or removed."""

    def __repr__(self) -> str:
        """Show no value, which may be secret."""
        return format_path(self.path)

    def overlaps(self, other: "FieldChange") -> bool:
        return all(one == two for one, two in zip(self.path, other.path, strict=False))


def differences(old: Value | None, new: Value | None, schema: Schema) -> tuple[FieldChange, ...]:
    """Return the innermost fields that differ, without those that only the server writes."""
    return tuple(_differences(_written(old), _written(new), schema, ()))


def _written(document: Value | None) -> Value:
    stated = (document or {}).get("metadata") or {}
    metadata = {name: stated.get(name) for name in WRITABLE}
    fields = {name: part for name, part in (document or {}).items() if name not in NOT_WRITTEN}
    return {"metadata": metadata, **fields}


def _differences(old: Any, new: Any, schema: Schema, path: Path) -> Iterator[FieldChange]:
    if old == new:
        return
    if schema.type == "PodSpec" and old and new:
        old, new = normalize_pod_spec(old), normalize_pod_spec(new)
    if all(isinstance(each, dict | None) for each in (old, new)):
        yield from _in_fields(old, new, schema, path)
    elif all(isinstance(each, list | None) for each in (old, new)):
        yield from _in_items(old or [], new or [], schema, path)
    elif differs(old, new) if schema.type == "quantity" else old != new:
        yield FieldChange(path, old, new)


def _in_fields(old: Any, new: Any, schema: Schema, path: Path) -> Iterator[FieldChange]:
    if not (old or new or schema.is_map):  # such as emptyDir: {}
        yield FieldChange(path, old, new)
    for key in sorted({*(old or ()), *(new or ())}, key=str):
        was = (old or {}).get(key)
        now = (new or {}).get(key)
        if path[-1:] == ("annotations",) and str(key).startswith(NOT_FROM_MANIFESTS):
            continue
        if schema.is_map or was not in ("", None) or now not in ("", None):
            yield from _differences(was, now, schema.of(key), (*path, str(key)))


def _are_scalars(*values: Any) -> bool:
    return not any(isinstance(each, dict | list) for each in values)


def _in_items(old: list[Any], new: list[Any], schema: Schema, path: Path) -> Iterator[FieldChange]:
    if schema.keys:
        was = by_merge_key(old, schema)
        now = by_merge_key(new, schema)
        for key in was | now:
            yield from _in_item(was.get(key), now.get(key), schema.item, (*path, f"[{key[0]}]"))
        orders = [key for key in was if key in now], [key for key in now if key in was]
        if schema.item.type in _IN_ORDER and orders[0] != orders[1]:
            yield FieldChange(path, [key[0] for key in orders[0]], [key[0] for key in orders[1]])
    elif not _are_scalars(*old, *new):
        for number, (one, other) in enumerate(zip_longest(old, new)):
            yield from _in_item(one, other, schema.item, (*path, f"[{number}]"))
    elif old != new:
        yield FieldChange(path, old or None, new or None)


def _in_item(old: Any, new: Any, schema: Schema, path: Path) -> Iterator[FieldChange]:
    for change in _differences(old, new, schema, path):
        yield replace(change, is_in_whole_item=True) if None in (old, new) else change
