"""Carries a change of an object over to the manifest that the user has written for it.

A fix is made on kschedx's copy of an object. That copy has the API server's defaults, and may be
the version in the cluster. For example, it has `maxSurge: 25%` although the user's file has no
strategy at all. A diff of the copy would tell the user to remove a line that is not there.
"""

import re
from typing import Any, Final

from kschedx.base.nested_values import mapping_or_empty, value_at
from kschedx.base.record import Record
from kschedx.model.cluster.wording.references import ObjectName

ITEM_KEYS: Final = ("name", "topologyKey", "key", "containerPort")
"""Fields by which a reader recognizes an item of a list."""


class ObjectChange(Record):
    """A part of kschedx's copy of an object, without and with a fix."""

    name: ObjectName
    before: Any
    after: Any
    path: str = ""
    """The place of that part, such as "spec.containers[app]"; empty for the whole object."""

    def __hash__(self) -> int:
        return hash(self.name)  # the values have no hash

    def __repr__(self) -> str:
        """Show no value, which may be secret."""
        return f"ObjectChange({self.name}, {self.path})"

    def in_manifest(self, manifest: Any) -> tuple[Any, Any]:
        """Return the same part of a manifest, without and with the fix.

        Fields that kschedx's copy lacks are left out, because they may be secret.
        """
        steps = tuple(re.findall(r"\[[^]]*\]|[^.[]+", self.path))
        old, new = _carry_over(self.before, self.after, value_at(manifest, steps))
        return old or {}, new or {}


def _carry_over(before: Any, after: Any, written: Any) -> tuple[Any, Any]:
    """Return the `written` value without and with the change from `before` to `after`.

    None stands for an absent value.
    """
    if before == after:
        unchanged = _known_part(written, before)
        return unchanged, unchanged
    if isinstance(after, dict):
        return _carry_over_fields(mapping_or_empty(before), after, written)
    if _has_objects(before) or _has_objects(after):
        return _carry_over_items(before or [], after or [], written)
    is_scalar = not isinstance(written, dict | list)
    return written if is_scalar else _known_part(written, before), after


def _carry_over_fields(
    before: dict[str, Any], after: dict[str, Any], written: Any
) -> tuple[Any, Any]:
    """Do what `_carry_over` does, for a mapping."""
    old: dict[str, Any] = {}
    new: dict[str, Any] = {}
    for key in {**before, **after}:
        old_value, new_value = _carry_over(
            before.get(key), after.get(key), mapping_or_empty(written).get(key)
        )
        if old_value is not None:
            old[key] = old_value
        if new_value is not None:
            new[key] = new_value
    if isinstance(written, dict):
        return old, new
    is_added_empty = not before and not after  # such as `emptyDir: {}`
    return None, new if new or is_added_empty else None


def _carry_over_items(before: list[Any], after: list[Any], written: Any) -> tuple[Any, Any]:
    """Do what `_carry_over` does, for a list of objects."""
    items = written if isinstance(written, list) else []
    written_indexes = _match_items(before, items)
    old = {
        index: _known_part(items[written_index], before[index])
        for index, written_index in written_indexes.items()
    }
    earlier_indexes = _match_items(after, before)
    new = []
    for new_index, item in enumerate(after):
        index = earlier_indexes.get(new_index)
        if index is None:
            new.append(item)
        elif index in written_indexes:
            old[index], changed = _carry_over(before[index], item, items[written_indexes[index]])
            new.append(changed)
        elif item != before[index] and "name" not in item:
            # The manifest needs the whole of a rule that it lacks. But a named item, such as a
            # container, is there because something else adds it.
            new.append(item)
    keeps_other_items = len(items) > len(old)
    old_items = [old[index] for index in sorted(old)]
    if not isinstance(written, list):
        return None, new or None
    return old_items, new if new or keeps_other_items or not items else None


def _match_items(items: list[Any], others: list[Any]) -> dict[int, int]:
    """Map the index of each of `items` to that of its version among `others`, if it has one."""
    matches: dict[int, int] = {}
    for is_match in (lambda item, other: item == other, _agrees, _has_same_identity):
        for index, item in enumerate(items):
            if index in matches:
                continue
            free = (place for place in range(len(others)) if place not in matches.values())
            match = next((place for place in free if is_match(item, others[place])), None)
            if match is not None:
                matches[index] = match
    if len(items) == len(others):
        # Items that nothing identifies, such as the terms of an affinity, go by their place.
        for index, item in enumerate(items):
            is_free = index not in matches and index not in matches.values()
            if is_free and not _identity(item) and not _identity(others[index]):
                matches[index] = index
    return matches


def _agrees(item: Any, other: Any) -> bool:
    """Return whether one of two items only has more fields than the other, such as defaults."""
    shorter, longer = sorted((mapping_or_empty(item), mapping_or_empty(other)), key=len)
    return bool(shorter) and all(longer.get(key) == value for key, value in shorter.items())


def _has_same_identity(item: Any, other: Any) -> bool:
    return bool(_identity(item)) and _identity(item) == _identity(other)


def _identity(item: Any) -> tuple[Any, ...]:
    """Return the key and the value by which a reader recognizes a list's item; may be empty."""
    fields = mapping_or_empty(item)
    if name := mapping_or_empty(fields.get("metadata")).get("name"):
        return "metadata", name
    return next(((key, fields[key]) for key in ITEM_KEYS if key in fields), ())


def _known_part(written: Any, known: Any) -> Any:
    """Return what a written value has in common with the `known` one; None if that is nothing."""
    if isinstance(written, dict) and isinstance(known, dict):
        fields = {key: _known_part(value, known.get(key)) for key, value in written.items()}
        return {key: value for key, value in fields.items() if value is not None}
    if _has_objects(written) and _has_objects(known):
        matches = _match_items(written, known)
        return [_known_part(written[index], known[matches[index]]) for index in sorted(matches)]
    # A manifest may have a number where the copy has a string, as in `cpu: 1`.
    return written if written == known or str(written) == known else None


def _has_objects(value: Any) -> bool:
    return isinstance(value, list) and bool(value) and isinstance(value[0], dict)
