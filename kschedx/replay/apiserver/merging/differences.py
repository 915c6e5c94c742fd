"""Comparison of two versions of an object, field by field.

This tells which fields a request changes, such as `spec.template.spec.containers[app].image`.
Fields that only the server writes are ignored, and so are other spellings of the same value, such
as "1Gi" and "1024Mi".
"""

from collections.abc import Iterator
from itertools import zip_longest
from typing import Any, Final

from kschedx.base.nested_values import Address
from kschedx.base.record import Record, replace
from kschedx.model.api.schema import Schema, Value
from kschedx.model.api.validation import format_path
from kschedx.model.snapshot.admission.field_owners import LAST_APPLIED
from kschedx.model.snapshot.admission.stored_template import normalize_pod_spec
from kschedx.replay.apiserver.merging.merge import by_merge_key, values_differ

WRITABLE_METADATA: Final = ("labels", "annotations", "finalizers", "ownerReferences")
"""The fields of an existing object's metadata that a request can change."""
NON_CONTENT_FIELDS: Final = ("apiVersion", "kind", "metadata", "status")
"""The top-level fields that are not part of an object's content, unlike `spec` or `data`."""
_SCHEMA_OF_DEFINITION: Final = "apiextensions.v1.CustomResourceValidation"
"""The type that counts as one field. It has thousands, and no rule tells them apart."""
_ORDERED_ITEM_TYPES: Final = ("Container", "EnvVar")
"""The types of list items whose order matters, although their lists are merged by key."""


class FieldChange(Record):
    """A field with its old and its new value. None stands for no value."""

    path: Address[str]
    old: Any
    new: Any
    is_in_whole_item: bool = False
    """Whether the field is inside a list item, such as a container, that is added or removed."""

    def __repr__(self) -> str:
        """Show no value, which may be secret."""
        return format_path(self.path)

    def overlaps(self, other: FieldChange) -> bool:
        """Return whether the two changes are of the same field, or one field contains the other."""
        pairs = zip(self.path, other.path, strict=False)
        return all(step == other_step for step, other_step in pairs)


def differences(old: Value | None, new: Value | None, schema: Schema) -> tuple[FieldChange, ...]:
    """Return the innermost fields that differ, without those that only the server writes."""
    return tuple(_differences(_writable_part(old), _writable_part(new), schema, ()))


def _writable_part(document: Value | None) -> Value:
    """Return the fields of an object that a request can change."""
    document = document or {}
    all_metadata = document.get("metadata") or {}
    metadata = {name: all_metadata.get(name) for name in WRITABLE_METADATA}
    content = {name: value for name, value in document.items() if name not in NON_CONTENT_FIELDS}
    return {"metadata": metadata, **content}


def _differences(old: Any, new: Any, schema: Schema, path: Address[str]) -> Iterator[FieldChange]:
    """Yield the innermost differences between the two values at `path`."""
    if old == new:
        return
    if schema.type == "PodSpec" and old and new:
        # Fill in the defaults, so that stating or omitting one does not count as a change.
        old = normalize_pod_spec(old)
        new = normalize_pod_spec(new)
    if schema.type == _SCHEMA_OF_DEFINITION:
        yield FieldChange(path, old, new)
    elif isinstance(old, dict | None) and isinstance(new, dict | None):
        yield from _differences_in_mapping(old, new, schema, path)
    elif isinstance(old, list | None) and isinstance(new, list | None):
        yield from _differences_in_list(old or [], new or [], schema, path)
    elif schema.type != "quantity" or values_differ(old, new):  # quantities are compared by amount
        yield FieldChange(path, old, new)


def _differences_in_mapping(
    old: Any, new: Any, schema: Schema, path: Address[str]
) -> Iterator[FieldChange]:
    """Yield the differences between two objects or maps, either of which may be None."""
    # An empty object that is added or removed, such as `emptyDir: {}`, is a change in itself.
    if not (old or new or schema.is_map):
        yield FieldChange(path, old, new)
    old = old or {}
    new = new or {}
    for key in sorted({*old, *new}, key=str):
        if key == LAST_APPLIED and path[-1:] == ("annotations",):
            continue  # it only repeats the manifest
        old_value = old.get(key)
        new_value = new.get(key)
        # An empty string equals no value in a field, but not in a map such as the labels.
        if schema.is_map or old_value not in ("", None) or new_value not in ("", None):
            yield from _differences(
                old_value, new_value, schema.field_schema(key), (*path, str(key))
            )


def _are_scalars(*values: Any) -> bool:
    return not any(isinstance(value, dict | list) for value in values)


def _differences_in_list(
    old: list[Any], new: list[Any], schema: Schema, path: Address[str]
) -> Iterator[FieldChange]:
    """Yield the differences between two lists.

    Items are paired by their merge key, such as a container's name, or else by their position. A
    list of scalars changes as a whole.
    """
    if schema.keys:  # the list has merge keys, and `key[0]` below is the value of the first
        old_items = by_merge_key(old, schema)
        new_items = by_merge_key(new, schema)
        for key in old_items | new_items:
            item_path = (*path, f"[{key[0]}]")
            yield from _differences_in_item(
                old_items.get(key), new_items.get(key), schema.item_schema, item_path
            )
        old_order = [key for key in old_items if key in new_items]
        new_order = [key for key in new_items if key in old_items]
        if schema.item_schema.type in _ORDERED_ITEM_TYPES and old_order != new_order:
            yield FieldChange(path, [key[0] for key in old_order], [key[0] for key in new_order])
    elif not _are_scalars(*old, *new):
        for index, (old_item, new_item) in enumerate(zip_longest(old, new)):
            yield from _differences_in_item(
                old_item, new_item, schema.item_schema, (*path, f"[{index}]")
            )
    elif old != new:
        yield FieldChange(path, old or None, new or None)


def _differences_in_item(
    old: Any, new: Any, schema: Schema, path: Address[str]
) -> Iterator[FieldChange]:
    """Yield the differences in a list item. `old` or `new` is None if it is added or removed."""
    for change in _differences(old, new, schema, path):
        yield replace(change, is_in_whole_item=True) if None in (old, new) else change
