"""Hashes immutable API values, and applies the change made to one value to a similar value.

For example, the pods of one operator may each have a slightly different template. If the user
raises the memory request in one template, `three_way_merge` makes the same change in another
template and keeps its other differences.
"""

from typing import Any, cast
lazy import hashlib

import msgspec

from kschedx.base.record import replace
from kschedx.model.api.facts import NO_FACTS, ObjectFacts
from kschedx.model.api.pod import PodTemplate
from kschedx.model.api.struct import Struct


def fingerprint(item: Struct) -> str:
    """Return a short hash of the value. Fields that have their default do not affect it."""
    return hashlib.sha256(msgspec.json.encode(item, order="sorted")).hexdigest()[:10]


def as_revision(template: PodTemplate) -> PodTemplate:
    """Return a template without the facts that make no other revision, to compare or hash it."""
    facts = template.metadata.facts.of_revision
    # The metadata is always a copy, because `fingerprint` leaves the default value itself out.
    metadata = replace(template.metadata, facts=NO_FACTS if facts == NO_FACTS else facts)
    return replace(template, metadata=metadata)


def three_way_merge[T](before: T, after: T, current: T) -> T:
    """Return `current` with the changes that lead from `before` to `after`: a three-way merge.

    Maps are compared by key. Lists are compared by the names of their items, or as sets if some
    item has no name. Where `after` and `current` have both changed a single value, `after` wins.
    """
    if before == after:
        return current
    if current == before:
        return after
    return cast("T", _merge(before, after, current))


def _merge(before: Any, after: Any, current: Any) -> Any:
    if isinstance(current, Struct) and isinstance(after, Struct):
        return _merge_structs(before, after, current)
    if isinstance(current, ObjectFacts):
        return _merge_facts(before, after, current)
    if isinstance(current, dict):
        return _merge_maps(before, after, current)
    if isinstance(current, tuple):
        return _merge_lists(before, after, current)
    return after


def _merge_structs(before: Any, after: Struct, current: Struct) -> Struct:
    struct_type = type(current)
    if before is None:  # an optional section that the change has added
        before = struct_type()
    field_versions = zip(*map(msgspec.structs.astuple, (before, after, current)), strict=True)
    merged_values = (three_way_merge(*versions) for versions in field_versions)
    return struct_type(**dict(zip(current.__struct_fields__, merged_values, strict=True)))


def _merge_facts(before: ObjectFacts, after: ObjectFacts, current: ObjectFacts) -> ObjectFacts:
    """Return `current` with each fact that the change has set or removed, as a whole."""
    changed = {
        name: value
        for name, value in msgspec.structs.asdict(after).items()
        if value != getattr(before, name)
    }
    merged = replace(current, **changed)
    return NO_FACTS if merged == NO_FACTS else merged


def _merge_maps(before: Any, after: Any, current: dict[Any, Any]) -> dict[Any, Any]:
    # Drop the keys that the change has removed.
    merged = {key: value for key, value in current.items() if key in after or key not in before}
    for key, value in after.items():
        if key in merged:
            merged[key] = three_way_merge(before.get(key), value, merged[key])
        elif before.get(key) != value:
            merged[key] = value
    return merged


def _merge_lists(before: Any, after: Any, current: tuple[Any, ...]) -> tuple[Any, ...]:
    all_have_names = all(getattr(item, "name", "") for item in (*before, *after, *current))
    if all_have_names:
        return _merge_named_items(before, after, current)
    kept = [item for item in current if item in after or item not in before]
    added = [item for item in after if item not in before and item not in kept]
    return (*kept, *added)


def _merge_named_items(before: Any, after: Any, current: tuple[Any, ...]) -> tuple[Any, ...]:
    """Merge lists whose items have names, such as containers, like maps from name to item."""
    before_by_name = {item.name: item for item in before}
    after_by_name = {item.name: item for item in after}
    current_by_name = {item.name: item for item in current}
    merged = _merge_maps(before_by_name, after_by_name, current_by_name)
    # An item that `current` lacks is added only if it is new, and not if it was merely changed.
    return tuple(
        item
        for name, item in merged.items()
        if name in current_by_name or name not in before_by_name
    )
