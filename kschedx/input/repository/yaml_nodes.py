"""Parses a YAML text into a tree of nodes, each of which knows its position in the text.

The positions make it possible to change one value of a file and leave all other characters as they
are. For example, `documents_of(text).get(0, "spec", "replicas")` is the node of that field in the
first document. YAML within a literal block, such as an inline patch of kustomize, is parsed too, so
that its values can be reached in the same way.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from functools import lru_cache
from typing import Any, Final, NamedTuple

import yaml

from kschedx.base.lazy_regex import lazy_compile
from kschedx.model.snapshot.yaml_values import LOADER, MAX_DEPTH, resolve_scalar

_LINE_START: Final = lazy_compile("\\A\ufeff?|\r\n|[\n\r\x85\u2028\u2029]|\\Z")
"""Pattern that ends where a line starts: after a byte order mark or a line break of YAML 1.1."""


class YamlNode(NamedTuple):
    """A scalar, mapping or list that is written at `text[start:end]`."""

    start: int
    end: int
    value: Any
    """The value as a dict, list or scalar. An alias is not resolved, but kept as its text."""
    children: dict[str | int, YamlNode]
    """The child nodes, by key or by index; empty for a scalar."""
    key: YamlNode | None = None
    """The node of the key, if this node is a value in a mapping."""
    is_block: bool = False
    """Whether the node is a mapping or a list in block style, without braces or brackets."""
    is_shared: bool = False
    """Whether the node is an alias or has an anchor."""

    def get(self, *address: str | int) -> YamlNode | None:
        """Return the node that these keys and indexes lead to; None if there is none."""
        if not address:
            return self
        child = self.children.get(address[0])
        return None if child is None else child.get(*address[1:])


@lru_cache(maxsize=16)
def documents_of(text: str) -> YamlNode:
    """Return a list node with one item for each document; with none if `text` is not YAML."""
    documents = _parse_documents(text, 0, len(text), 0)
    return YamlNode(0, len(text), [each.value for each in documents], dict(enumerate(documents)))


def _parse_documents(text: str, start: int, end: int, depth: int) -> list[YamlNode]:
    """Parse `text[start:end]` into nodes with offsets in `text`; none if it is not YAML."""
    # PyYAML's parsers in C and in Python agree on lines and columns, but not on what the `index`
    # of a mark counts. So offsets are computed from the line and the column.
    line_starts = [start + match.end() for match in _LINE_START.finditer(text[start:end])]

    def offset_of(mark: Any) -> int:
        return int(line_starts[mark.line] + mark.column)

    events = yaml.parse(text[start:end], LOADER)
    try:
        # `_read_node` consumes all events of a document's value, so this sees only the first one.
        return [
            _read_node(text, event, events, offset_of, depth)
            for event in events
            if isinstance(event, yaml.NodeEvent)
        ]
    except yaml.YAMLError, UnicodeError:
        return []


def _read_node(
    text: str, first: Any, events: Iterator[Any], offset_of: Callable[[Any], int], depth: int
) -> YamlNode:
    """Read the value that begins with the parser event `first`, and consume its other events."""
    if depth > MAX_DEPTH:
        raise yaml.YAMLError
    start = offset_of(first.start_mark)
    end = offset_of(first.end_mark)
    is_shared = bool(first.anchor)
    if isinstance(first, yaml.AliasEvent):
        return YamlNode(start, end, text[start:end], {}, is_shared=True)
    if isinstance(first, yaml.ScalarEvent):
        if first.style == "|" and first.value and not is_shared:
            # A literal block that holds one mapping or list is treated as that value.
            content_start = text.find("\n", start) + 1 or end
            embedded = _parse_documents(text, content_start, end, depth + 1)
            if len(embedded) == 1 and isinstance(embedded[0].value, dict | list):
                return embedded[0]
        # Only a plain scalar, which has no style, can be a number, a boolean or null.
        value: Any = first.value if first.style else resolve_scalar(first.value)
        end = start + len(text[start:end].rstrip())
        return YamlNode(start, end, value, {}, is_shared=is_shared)

    children = []
    while not isinstance(event := next(events), yaml.CollectionEndEvent):
        children.append(_read_node(text, event, events, offset_of, depth + 1))
    parts: dict[str | int, YamlNode] = dict(enumerate(children))
    value = [child.value for child in children]
    if isinstance(first, yaml.MappingStartEvent):
        pairs = zip(children[::2], children[1::2], strict=True)  # keys and values alternate
        parts = {_key_text(text, key): child._replace(key=key) for key, child in pairs}
        value = {name: child.value for name, child in parts.items()}
    # A block ends with its last value, not with the comments below it.
    end = offset_of(event.end_mark) if first.flow_style else children[-1].end
    return YamlNode(start, end, value, parts, is_block=not first.flow_style, is_shared=is_shared)


def _key_text(text: str, key: YamlNode) -> str:
    """Return a mapping's key as a string. A key such as `80` is taken as it is written."""
    return key.value if isinstance(key.value, str) else text[key.start : key.end]
