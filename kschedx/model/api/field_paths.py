"""Reads and changes a field of a document by its path, in which a list's item has a name."""

from collections.abc import Iterator
from typing import Any, Final

Path = tuple[str, ...]
"""The keys that lead to a field. A list's item is "[NAME]", or else "[INDEX]"."""
_ITEM_KEYS: Final = ("name", "containerPort", "port", "mountPath", "devicePath", "topologyKey")
"""The merge keys of the built-in lists."""


def is_item(step: str) -> bool:
    """Return whether a step of a path stands for an item of a list."""
    return step.startswith("[")


def _index_in(items: list[Any], step: str) -> int | None:
    name = step[1:-1]
    for index, item in enumerate(items):
        if isinstance(item, dict) and any(str(item.get(key)) == name for key in _ITEM_KEYS):
            return index
    return int(name) if name.isdecimal() and int(name) < len(items) else None


def _key_in(value: Any, step: str) -> Any:
    if isinstance(value, list) and is_item(step):
        return _index_in(value, step)
    return step if isinstance(value, dict) and step in value else None


def address_in(document: Any, path: Path) -> tuple[str | int, ...]:
    """Return the keys and indexes that lead to a field, as far as the document has them."""
    if not path or (key := _key_in(document, path[0])) is None:
        return ()
    return key, *address_in(document[key], path[1:])


def field_at(document: Any, path: Path) -> Any:
    """Return the value of a field; None if the document lacks it."""
    for step in path:
        if (key := _key_in(document, step)) is None:
            return None
        document = document[key]
    return document


def with_field(document: Any, path: Path, value: Any) -> Any:
    """Return a copy with one field set. None removes it, and the parents that it leaves empty."""
    if not path:
        return value
    step = path[0]
    key = _key_in(document, path[0])
    if key is None and (value is None or (is_item(step) and path[1:])):
        return document
    part = with_field(None if key is None else document[key], path[1:], value)
    parts = [] if value is None and not part else [part]
    if is_item(step):
        items = document if isinstance(document, list) else []
        index = len(items) if key is None else key
        return [*items[:index], *parts, *items[index + 1 :]]
    fields = {**(document if isinstance(document, dict) else {}), step: part}
    return {name: each for name, each in fields.items() if parts or name != step}


def leaves_in(value: Any, path: Path = ()) -> Iterator[tuple[Path, Any]]:
    """Yield each single value with its path."""
    if isinstance(value, dict):
        for key, part in value.items():
            yield from leaves_in(part, (*path, str(key)))
    elif isinstance(value, list):
        for index, item in enumerate(value):
            name = item.get("name", index) if isinstance(item, dict) and len(item) > 1 else index
            yield from leaves_in(item, (*path, f"[{name}]"))
    elif value is not None:
        yield path, value
