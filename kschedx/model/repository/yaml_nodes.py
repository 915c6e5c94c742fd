"""The values of a YAML text, each with its position.

An address starts with the number of a document. It can lead into YAML within a literal block,
such as an inline patch.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from functools import lru_cache
from typing import Any, Final, NamedTuple

import yaml

from kschedx.base.lazy_regex import lazy_compile
from kschedx.model.snapshot.files.yaml_values import LOADER, MAX_DEPTH, resolve

_LINE_START: Final = lazy_compile("\\A\ufeff?|\r\n|[\n\r\x85\u2028\u2029]|\\Z")


class YamlNode(NamedTuple):
    """A value, and the offsets of its first character and after its last one."""

    start: int
    end: int
    value: Any
    """Its plain value. That of an alias is its text."""
    parts: dict[str | int, YamlNode]
    key: YamlNode | None = None
    """Its key, if it is in a mapping."""
    is_block: bool = False
    """Whether it is a mapping or a list in block style."""
    is_shared: bool = False
    """Whether it is an alias or has an anchor."""

    def get(self, *address: str | int) -> YamlNode | None:
        if not address:
            return self
        part = self.parts.get(address[0])
        return None if part is None else part.get(*address[1:])


@lru_cache(maxsize=16)
def documents_of(text: str) -> YamlNode:
    """Return the list of a file's documents; an empty one if it is not YAML."""
    documents = _documents(text, 0, len(text), 0)
    return YamlNode(0, len(text), [each.value for each in documents], dict(enumerate(documents)))


def _documents(text: str, start: int, end: int, depth: int) -> list[YamlNode]:
    # The parsers agree on lines and columns, but not on what an index counts.
    lines = [start + match.end() for match in _LINE_START.finditer(text[start:end])]

    def offset(mark: Any) -> int:
        return int(lines[mark.line] + mark.column)

    events = yaml.parse(text[start:end], LOADER)
    try:
        return [
            _node(text, event, events, offset, depth)
            for event in events
            if isinstance(event, yaml.NodeEvent)
        ]
    except (yaml.YAMLError, UnicodeError):
        return []


def _node(
    text: str, first: Any, events: Iterator[Any], offset: Callable[[Any], int], depth: int
) -> YamlNode:
    """Read the value that begins with this event."""
    if depth > MAX_DEPTH:
        raise yaml.YAMLError
    start = offset(first.start_mark)
    end = offset(first.end_mark)
    is_shared = bool(first.anchor)
    if isinstance(first, yaml.AliasEvent):
        return YamlNode(start, end, text[start:end], {}, is_shared=True)
    if isinstance(first, yaml.ScalarEvent):
        if first.style == "|" and first.value and not is_shared:
            inner = _documents(text, text.find("\n", start) + 1 or end, end, depth + 1)
            if len(inner) == 1 and isinstance(inner[0].value, dict | list):
                return inner[0]
        value: Any = first.value if first.style else resolve(first.value)
        return YamlNode(
            start, start + len(text[start:end].rstrip()), value, {}, is_shared=is_shared
        )
    nodes = []
    while not isinstance(last := next(events), yaml.CollectionEndEvent):
        nodes.append(_node(text, last, events, offset, depth + 1))
    parts: dict[str | int, YamlNode] = dict(enumerate(nodes))
    value = [each.value for each in nodes]
    if isinstance(first, yaml.MappingStartEvent):
        pairs = zip(nodes[::2], nodes[1::2], strict=True)
        parts = {_name(text, key): part._replace(key=key) for key, part in pairs}
        value = {name: part.value for name, part in parts.items()}
    # A block ends with its last value, not with the comments below it.
    end = offset(last.end_mark) if first.flow_style else nodes[-1].end
    return YamlNode(start, end, value, parts, is_block=not first.flow_style, is_shared=is_shared)


def _name(text: str, key: YamlNode) -> str:
    return key.value if isinstance(key.value, str) else text[key.start : key.end]
