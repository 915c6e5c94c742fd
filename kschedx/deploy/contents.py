"""The keys that a manifest or a patch leaves in a ConfigMap or a Secret. No value is kept."""

from collections.abc import Iterator
from typing import Any, Final

from kschedx.apiserver.write import Write
from kschedx.base.record import replace
from kschedx.snapshot.custom_resources import value_at
from kschedx.snapshot.snapshot import Contents

_DATA: Final = ("data", "stringData", "binaryData")


def contents_after(write: Write, before: Contents | None, *, replaces: bool) -> Contents:
    """Return the contents after `apply`, or after `create` or `replace` with `replaces`."""
    if write.is_compared and not replaces:
        before = before or Contents()
        gone = dict.fromkeys(_keys_in(write.before), False)
        return replace(before, keys={**before.keys, **gone, **_keys_in(write.after)})
    keys = _keys_in(write.named and write.named.manifest)
    is_whole = replaces or (before is not None and not before.exists)
    # An apply removes the keys of the last apply, which are not known. Nor are those of a folder.
    return Contents(keys=keys, others=False if is_whole and "" not in keys else None)


def _keys_in(document: Any) -> dict[str, bool]:
    stated = (value_at(document, name) for name in _DATA)
    return {str(key): True for data in stated if isinstance(data, dict) for key in data}


def contents_after_patch(patch: Any, before: Contents) -> Contents:
    """Return the contents after a patch of any type."""
    keys = dict(before.keys)
    others = before.others
    for key, value in _written_keys(patch):
        if key:
            keys[key] = value is not None
        else:
            keys = dict.fromkeys(value if isinstance(value, dict) else (), True)
            others = False
    return Contents(keys=keys, others=others)


def _written_keys(patch: Any) -> Iterator[tuple[str, Any]]:
    """Yield each key with its value, or None if it is removed. An empty key is the whole map."""
    if isinstance(patch, dict):
        for name in (name for name in _DATA if name in patch):
            yield from patch[name].items() if isinstance(patch[name], dict) else [("", None)]
        return
    for operation in patch or ():
        verb = value_at(operation, "op")
        places = [("from", None)] if verb == "move" else []
        value = None if verb == "remove" else value_at(operation, "value") or ""
        for place, written in (*places, ("path", value)):
            name, _, key = str(value_at(operation, place)).lstrip("/").partition("/")
            if name in _DATA and verb != "test":
                yield key, written
