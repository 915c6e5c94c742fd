"""The types of `kubectl patch` that can fail, applied to an object as plain values.

These are the strategic merge patch and the JSON patch. Throughout, `live` is the stored object or
a part of it. A "directive" is a key such as `$patch: delete` in a strategic merge patch.

Upstream: apimachinery pkg/util/strategicpatch/patch.go (v0.35.4); gopkg.in/evanphx/json-patch.v4.
Differences: `$setElementOrder` is ignored.
"""

import copy
from collections.abc import Mapping, Sequence
from typing import Any, Final

from kschedx.base.nested_values import (
    address_of_pointer,
    resolve_path_keys,
    split_pointer,
    value_at,
)
from kschedx.model.api.json_patch import patched_document
from kschedx.model.api.schema import Schema
from kschedx.replay.apiserver.merging.merge import merge_strategic

_DIRECTIVE: Final = "$patch"
_RETAIN: Final = "$retainKeys"
_DELETE_FROM: Final = "$deleteFromPrimitiveList/"
_DIRECTIVES: Final = (_DIRECTIVE, _RETAIN, _DELETE_FROM, "$setElementOrder/")
_OPERATIONS: Final = ("add", "remove", "replace", "move", "copy", "test")


class PatchError(ValueError):
    """Error for a patch that the API server cannot apply. The message is a clause on why."""

    def __init__(self, problem: str, pointer: str = "") -> None:
        super().__init__(problem)
        self.pointer = pointer
        """For a JSON patch, the path that is missing or whose test has failed; else empty."""


def strategically_patched(live: Any, patch: Any, schema: Schema) -> Any:
    """Apply a strategic merge patch. Raises PatchError."""
    live = copy.deepcopy(live)
    patch = copy.deepcopy(patch)
    _follow_directives(live, patch, schema)
    return merge_strategic(patch, live, schema)


def _follow_directives(live: dict[str, Any], patch: dict[str, Any], schema: Schema) -> None:
    """Carry out a patch's directives at all levels, in place.

    This removes from `live` what the directives delete, and removes the directives from `patch`.
    """
    _follow_top_level_directives(live, patch)
    for name, patch_part in patch.items():
        stored = live.get(name)
        part_schema = schema.field_schema(name)
        if isinstance(patch_part, dict):
            _follow_directives(stored if isinstance(stored, dict) else {}, patch_part, part_schema)
        elif isinstance(patch_part, list) and part_schema.merges_items(client_side=True):
            stored_items = stored if isinstance(stored, list) else []
            _follow_directives_in_list(stored_items, patch_part, name, part_schema)


def _follow_top_level_directives(live: dict[str, Any], patch: dict[str, Any]) -> None:
    """Carry out the directives that are keys of `patch` itself, and remove them from it."""
    directives = {key: patch.pop(key) for key in list(patch) if key.startswith(_DIRECTIVES)}
    if (action := directives.get(_DIRECTIVE)) is not None:
        if action not in ("delete", "replace"):
            raise PatchError(f"{_DIRECTIVE} must be delete or replace")
        live.clear()
        if action == "delete":
            patch.clear()
    if isinstance(retained_keys := directives.get(_RETAIN), list):
        for key in [key for key in live if key not in retained_keys]:
            del live[key]
    # For example, "$deleteFromPrimitiveList/finalizers" has the values to delete from that list.
    for key, deleted_values in directives.items():
        name = key.removeprefix(_DELETE_FROM)
        if isinstance(deleted_values, list) and isinstance(live.get(name), list):
            live[name] = [item for item in live[name] if item not in deleted_values]


def _follow_directives_in_list(
    live: list[Any], patch: list[Any], field: str, schema: Schema
) -> None:
    """Carry out the directives in a list that is merged by key. `field` is the list's name."""
    # A patch identifies an item by its first merge key alone, such as a port by its number.
    first_key, *other_keys = schema.keys
    if {_DIRECTIVE: "replace"} in patch:
        patch.remove({_DIRECTIVE: "replace"})
        live.clear()
    for item in list(patch):
        if not isinstance(item, dict) or first_key not in item:
            raise PatchError(f"an item of {field} lacks its {first_key}")
        matches = [
            live_item
            for live_item in live
            if isinstance(live_item, dict) and live_item.get(first_key) == item[first_key]
        ]
        if item.get(_DIRECTIVE) == "delete":
            patch.remove(item)
            live[:] = [live_item for live_item in live if live_item not in matches]
            continue
        stored = matches[0] if matches else {}
        _follow_directives(stored, item, schema.item_schema)
        # `merge_strategic` pairs items by all their keys, so make the other keys agree.
        for key in other_keys:
            if (value := item.get(key, stored.get(key))) is not None:
                item[key] = stored[key] = value


def json_patched(live: Any, operations: Sequence[Any]) -> Any:
    """Apply a JSON patch (RFC 6902) as the API server does. Raises PatchError."""
    for operation in operations:
        if not isinstance(operation, dict) or operation.get("op") not in _OPERATIONS:
            raise PatchError(f"each operation needs an op, one of {', '.join(_OPERATIONS)}")
        live = _apply_operation(live, operation)
    return live


def _apply_operation(live: Any, operation: Mapping[str, Any]) -> Any:
    """Return the object after one operation of a JSON patch. Raises PatchError."""
    op = operation["op"]
    path = operation.get("path")
    value = operation.get("value")
    if not isinstance(path, str) or not path.startswith("/"):
        raise PatchError("each operation needs a path that begins with /")
    if op in ("copy", "move"):
        source = str(operation.get("from"))
        value = _require_value(live, source)
        if op == "move":
            live = patched_document(live, [{"op": "remove", "path": source}])
    parent_path, _, last_key = path.rpartition("/")
    parent = _require_value(live, parent_path)
    if not isinstance(parent, dict | list):
        raise _missing_path_error(path)
    if op == "test":
        # A key that an object lacks counts as null. A list item has to exist.
        key = split_pointer(path)[-1]
        actual = parent.get(key) if isinstance(parent, dict) else _require_value(live, path)
        if actual != value:
            raise PatchError(f"the test of {path} fails", path)
        return live
    # In an object, the server also replaces a key that is not there, so that is like an "add".
    adds = op != "remove" and (op != "replace" or isinstance(parent, dict))
    appends = adds and last_key in ("-", str(len(parent)))
    if isinstance(parent, list) and not appends:
        _require_value(live, path)  # raises PatchError if the list has no such item
    result = patched_document(live, [{"op": "add" if adds else op, "path": path, "value": value}])
    if result is None:
        raise _missing_path_error(path)
    return result


def _require_value(live: Any, pointer: str) -> Any:
    """Return the part at a JSON pointer, such as "/spec/replicas". Raises PatchError."""
    address = address_of_pointer(pointer, live)
    # The keys also differ for a step "[NAME]", which the API server does not know.
    if resolve_path_keys(live, address) != address:
        raise _missing_path_error(pointer)
    return value_at(live, address)


def _missing_path_error(pointer: str) -> PatchError:
    return PatchError(f"it has no {pointer}", pointer)
