"""The three types of `kubectl patch`, applied to an object as plain values.

Upstream: apimachinery pkg/util/strategicpatch/patch.go (v0.35.4); gopkg.in/evanphx/json-patch.v4.
Differences: `$setElementOrder` is ignored.
"""

import copy
from collections.abc import Mapping, Sequence
from typing import Any, Final

from kschedx.model.api.json_patch import patched, unescape_key
from kschedx.model.api.schema import Schema
from kschedx.replay.apiserver.merge import merge_strategic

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
        """The path of a JSON patch that is missing or has another value."""


def merge_patched(live: Any, patch: Any) -> Any:
    """Apply a merge patch (RFC 7386), which replaces every list as a whole."""
    if not isinstance(patch, dict):
        return patch
    stored = live if isinstance(live, dict) else {}
    parts = {key: merge_patched(stored.get(key), part) for key, part in patch.items()}
    return {key: part for key, part in {**stored, **parts}.items() if part is not None}


def strategically_patched(live: Any, patch: Any, schema: Schema) -> Any:
    """Apply a strategic merge patch. Raises PatchError."""
    live = copy.deepcopy(live)
    patch = copy.deepcopy(patch)
    _follow_directives(live, patch, schema)
    return merge_strategic(patch, live, schema)


def _follow_directives(live: dict[str, Any], patch: dict[str, Any], schema: Schema) -> None:
    """Remove from `live` what the directives delete, and from `patch` the directives."""
    _follow_own(live, patch)
    for name, part in patch.items():
        stored = live.get(name)
        inner = schema.of(name)
        if isinstance(part, dict):
            _follow_directives(stored if isinstance(stored, dict) else {}, part, inner)
        elif isinstance(part, list) and inner.merges_items(client_side=True):
            _follow_in_list(stored if isinstance(stored, list) else [], part, name, inner)


def _follow_own(live: dict[str, Any], patch: dict[str, Any]) -> None:
    directives = {key: patch.pop(key) for key in list(patch) if key.startswith(_DIRECTIVES)}
    if (action := directives.get(_DIRECTIVE)) is not None:
        if action not in ("delete", "replace"):
            raise PatchError(f"{_DIRECTIVE} must be delete or replace")
        live.clear()
        if action == "delete":
            patch.clear()
    if isinstance(kept := directives.get(_RETAIN), list):
        for key in [key for key in live if key not in kept]:
            del live[key]
    for key, gone in directives.items():
        name = key.removeprefix(_DELETE_FROM)
        if isinstance(gone, list) and isinstance(live.get(name), list):
            live[name] = [item for item in live[name] if item not in gone]


def _follow_in_list(live: list[Any], patch: list[Any], field: str, schema: Schema) -> None:
    """Follow the directives in a list. A patch identifies an item by its first key alone."""
    first, *others = schema.keys
    if {_DIRECTIVE: "replace"} in patch:
        patch.remove({_DIRECTIVE: "replace"})
        live.clear()
    for item in list(patch):
        if not isinstance(item, dict) or first not in item:
            raise PatchError(f"an item of {field} lacks its {first}")
        same = [each for each in live if isinstance(each, dict) and each.get(first) == item[first]]
        if item.get(_DIRECTIVE) == "delete":
            patch.remove(item)
            live[:] = [each for each in live if each not in same]
            continue
        stored = same[0] if same else {}
        _follow_directives(stored, item, schema.item)
        for key in others:
            if (value := item.get(key, stored.get(key))) is not None:
                item[key] = stored[key] = value


def json_patched(live: Any, operations: Sequence[Any]) -> Any:
    """Apply a JSON patch (RFC 6902) as the API server does. Raises PatchError."""
    for each in operations:
        if not isinstance(each, dict) or each.get("op") not in _OPERATIONS:
            raise PatchError(f"each operation needs an op, one of {', '.join(_OPERATIONS)}")
        live = _operated(live, each)
    return live


def _operated(live: Any, operation: Mapping[str, Any]) -> Any:
    kind = operation["op"]
    path = operation.get("path")
    value = operation.get("value")
    if not isinstance(path, str) or not path.startswith("/"):
        raise PatchError("each operation needs a path that begins with /")
    if kind in ("copy", "move"):
        source = str(operation.get("from"))
        value = _at(live, source)
        live = patched(live, [{"op": "remove", "path": source}]) if kind == "move" else live
    above, _, last = path.rpartition("/")
    parent = _at(live, above)
    if not isinstance(parent, dict | list):
        raise _missing(path)
    if kind == "test":
        found = parent.get(unescape_key(last)) if isinstance(parent, dict) else _at(live, path)
        if found != value:
            raise PatchError(f"the test of {path} fails", path)
        return live
    # In an object, the server also replaces a key that is not there.
    adds = kind != "remove" and (kind != "replace" or isinstance(parent, dict))
    if isinstance(parent, list) and not (adds and last in ("-", str(len(parent)))):
        _at(live, path)
    after = patched(live, [{"op": "add" if adds else kind, "path": path, "value": value}])
    if after is None:
        raise _missing(path)
    return after


def _at(value: Any, pointer: str) -> Any:
    for key in map(unescape_key, pointer.split("/")[1:]):
        try:
            value = value[int(key)] if isinstance(value, list) else value[key]
        except (LookupError, TypeError, ValueError):
            raise _missing(pointer) from None
    return value


def _missing(pointer: str) -> PatchError:
    return PatchError(f"it has no {pointer}", pointer)
