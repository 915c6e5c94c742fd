"""Finds a field in the text of a YAML or JSON manifest, and cuts out an excerpt that shows it.

An excerpt holds only the field, the keys above it and punctuation. The rest of its line is left
out, because flow-style YAML and minified JSON can have secrets there.
"""

from __future__ import annotations

import json
import re
from bisect import bisect_left, bisect_right
from collections.abc import Iterable, Iterator, Mapping
from typing import Final, NamedTuple

import yaml

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import Record, cached_property
from kschedx.model.snapshot.files.field_path import Address, FieldPath, ManifestField, Where
from kschedx.model.snapshot.files.yaml_values import LOADER
from kschedx.model.snapshot.snapshot import Source

_MAX_PART: Final = 60
"""Number of characters up to which a field, or the text before or after it, is shown."""
_YAML_BREAK: Final = lazy_compile("\r\n|[\n\r\x85\u2028\u2029]")
_MARKER: Final = lazy_compile(r"(---|\.\.\.)(\s|$)")
_HELM_SOURCE: Final = lazy_compile(r"# Source: ([\w./-]{1,200})\s*")
_JSON_GAP: Final = lazy_compile(r"[\s,:]*")
_CLOSING: Final = lazy_compile(rf"([ {{}}\[\],]{{0,{_MAX_PART}}}?)(\s+#.*)?")
"""Pattern of the rest of a line that has only punctuation, and perhaps a comment."""
_DECODER: Final = json.JSONDecoder(parse_int=str, parse_float=str)


class _Node(Record, dict=True):
    """A value in a manifest, with its offsets in the text. Its parts are read on first use."""

    start: int
    end: int

    @property
    def scalar(self) -> str | None:
        raise NotImplementedError

    def parts(self) -> Iterator[tuple[_Node | None, _Node]]:
        """Yield (key, value) for a mapping, and (None, item) for a list."""
        raise NotImplementedError

    @cached_property
    def entries(self) -> Mapping[str | None, tuple[_Node, _Node]]:
        return {key.scalar: (key, value) for key, value in self.parts() if key is not None}

    @cached_property
    def items(self) -> tuple[_Node, ...]:
        return tuple(item for key, item in self.parts() if key is None)

    def get(self, *path: str) -> str | None:
        """Return the scalar at a path of keys, or None if there is none."""
        if not path:
            return self.scalar
        entry = self.entries.get(path[0])
        return None if entry is None else entry[1].get(*path[1:])


class _JsonNode(_Node, dict=True):
    text: str

    @classmethod
    def values(cls, text: str, start: int, end: int) -> Iterator[_JsonNode]:
        """Yield each JSON key and value in `text[start:end]`, but not the nested ones."""
        while (gap := _JSON_GAP.match(text, start)) and (at := gap.end()) < end:
            start = _DECODER.raw_decode(text, at)[1]
            yield cls(at, start, text)

    @property
    def scalar(self) -> str | None:
        if self.text[self.start] in "{[":
            return None
        return str(_DECODER.raw_decode(self.text, self.start)[0])

    def parts(self) -> Iterator[tuple[_Node | None, _Node]]:
        inner = self.values(self.text, self.start + 1, self.end - 1)
        if self.text[self.start] == "{":
            yield from zip(inner, inner, strict=False)
        elif self.text[self.start] == "[":
            yield from ((None, item) for item in inner)


class _YamlNode(_Node, dict=True):
    node: yaml.Node
    line_starts: list[int]

    @classmethod
    def of(cls, node: yaml.Node, line_starts: list[int]) -> _YamlNode:
        last = len(line_starts) - 1
        start, end = (
            line_starts[min(mark.line, last)] + mark.column
            for mark in (node.start_mark, node.end_mark)
        )
        return cls(start, end, node, line_starts)

    @property
    def scalar(self) -> str | None:
        return self.node.value if isinstance(self.node, yaml.ScalarNode) else None

    def parts(self) -> Iterator[tuple[_Node | None, _Node]]:
        if isinstance(self.node, yaml.SequenceNode):
            yield from ((None, self.of(item, self.line_starts)) for item in self.node.value)
        elif isinstance(self.node, yaml.MappingNode):
            for pair in self.node.value:
                key, value = (self.of(node, self.line_starts) for node in pair)
                if key.scalar == "<<":
                    for merged in reversed(value.items or (value,)):
                        yield from merged.parts()
                else:
                    yield key, value


class _Match(NamedTuple):
    address: Address = ()
    keys: tuple[_Node, ...] = ()


class ManifestText:
    """The text of one file of manifests. A YAML document is parsed when a field in it is needed."""

    def __init__(self, name: str, content: bytes) -> None:
        self._name = name
        self._text = content.decode(errors="replace")
        self._documents: dict[int, tuple[_Node, ...]] = {}
        self._by_name: dict[int, dict[str | None, list[_Node]]] = {}

    def find(  # noqa: PLR0913 - four name the object
        self,
        kind: str,
        namespace: str,
        name: str,
        line: int,
        path: FieldPath,
        *,
        hides_value: bool = False,
    ) -> ManifestField | None:
        """Return a field of the object that begins on `line`, or None if it has no such field."""
        try:
            roots, template = (self._json, "") if self._json else self._yaml_document(line)
            named = (
                node
                for node in self._named(roots, name)
                if node.get("kind") in (kind, None)
                and node.get("metadata", "namespace") in (namespace, "", None)
            )
            # Not every format has exact lines. Of equal objects, the last one is applied.
            item = max(
                named,
                key=lambda node: (self._line_of(node.start) == line, node.start),
                default=None,
            )
            found = next(_follow(item, path, _Match()), None) if item is not None else None
        except (yaml.YAMLError, RecursionError):
            return None
        return None if found is None else self._excerpt(*found, template, hides_value=hides_value)

    @cached_property
    def _json(self) -> tuple[_Node, ...]:
        """The top-level values; empty if the text is not JSON."""
        try:
            return tuple(_JsonNode.values(self._text, 0, len(self._text)))
        except ValueError:
            return ()

    @cached_property
    def _line_starts(self) -> list[int]:
        breaks = re.finditer("\n", self._text) if self._json else _YAML_BREAK.finditer(self._text)
        return [0, *(match.end() for match in breaks)]

    @cached_property
    def _markers(self) -> list[int]:
        """The indexes of the lines that separate YAML documents."""
        return [n for n, start in enumerate(self._line_starts) if _MARKER.match(self._text, start)]

    def _lines(self, first: int, end: int) -> str:
        starts = self._line_starts
        return self._text[starts[first] : starts[end] if end < len(starts) else None]

    def _yaml_document(self, line: int) -> tuple[tuple[_Node, ...], str]:
        """Return the YAML document around a line, and the Helm template that it comes from."""
        after = bisect_left(self._markers, line)
        first = self._markers[after - 1] if after else 0
        end = self._markers[after] if after < len(self._markers) else len(self._line_starts)
        if first not in self._documents:
            starts = self._line_starts[first : end + 1]
            nodes = yaml.compose_all(self._lines(first, end), Loader=LOADER)
            self._documents[first] = tuple(_YamlNode.of(node, starts) for node in nodes)
        top = (self._lines(number, number + 1) for number in range(first, min(first + 2, end)))
        source = next(filter(None, map(_HELM_SOURCE.fullmatch, top)), None)
        return self._documents[first], source[1] if source else ""

    def _named(self, roots: tuple[_Node, ...], name: str) -> list[_Node]:
        """Return the objects with this name. A list of many objects is searched only once."""
        if id(roots) not in self._by_name:
            by_name = self._by_name[id(roots)] = {}
            for node in _objects(roots):
                by_name.setdefault(node.get("metadata", "name"), []).append(node)
        by_name = self._by_name[id(roots)]
        if name in by_name:
            return by_name[name]
        # An object with generateName is known by that prefix and a number.
        prefixes = ((node, node.get("metadata", "generateName")) for node in by_name.get(None, ()))
        generated = [node for node, prefix in prefixes if prefix and name.startswith(prefix)]
        return generated if len(generated) == 1 else []

    def _line_of(self, offset: int) -> int:
        return bisect_right(self._line_starts, offset)

    def _excerpt(
        self, match: _Match, value: _Node, template: str, *, hides_value: bool
    ) -> ManifestField:
        *above, key = match.keys
        number = self._line_of(key.start)
        line = self._lines(number - 1, number).rstrip()
        offset = self._line_starts[number - 1]
        start = key.start - offset
        end = key.end - offset
        # The offsets of an alias are those of its anchor.
        is_in_place = key.end < value.start and not self._text[key.end : value.start].strip(": \t")
        scalar = None if hides_value else value.scalar
        if is_in_place and scalar is not None and value.end - offset <= len(line):
            end = value.end - offset
        elif line[end : end + 1] == ":":
            end += 1
        text = line[start:end]
        before = line[:start].replace("\t", " ")
        keys = "|".join(re.escape(self._text[each.start : each.end]) for each in above)
        allowed = rf"(?:[ {{\[-]|(?:{keys}) *:)*"
        if len(before) > _MAX_PART or not re.fullmatch(allowed, before):
            before = f"{' ' * min(len(before) - len(before.lstrip()), _MAX_PART)}... "
        closing = _CLOSING.fullmatch(line, end)
        after = closing[1] if closing else " ..."
        if len(text) > _MAX_PART:
            text = text[:_MAX_PART]
            after = "..."
        place = Source(self._name, number, start + 1)
        path = "".join(f".{s}" if isinstance(s, str) else f"[{s}]" for s in match.address)
        excerpt = before, text, after, number, scalar or ""
        return ManifestField(path.lstrip("."), place, template, *excerpt, match.address)


def _objects(nodes: Iterable[_Node]) -> Iterator[_Node]:
    """Yield each parsed document, and the objects inside it if it is an array or has `items`."""
    for node in nodes:
        yield node
        yield from _objects(
            node.entries["items"][1].items if "items" in node.entries else node.items
        )


def _follow(node: _Node, path: FieldPath, match: _Match) -> Iterator[tuple[_Match, _Node]]:
    """Yield each field at `path` below the YAML or JSON value `node`, with the field's value.

    There can be several, because every item of a list is searched.
    """
    if not path:
        yield match, node
    elif node.items:
        has_index = isinstance(path[0], int)
        for index, item in enumerate(node.items):
            if not has_index or index == path[0]:
                rest = path[1:] if has_index else path
                yield from _follow(item, rest, _Match((*match.address, index), match.keys))
    elif isinstance(step := path[0], Where):
        if node.get(*step.path) == step.value:
            yield from _follow(node, path[1:], match)
    elif isinstance(step, str) and step in node.entries:
        key, value = node.entries[step]
        yield from _follow(value, path[1:], _Match((*match.address, step), (*match.keys, key)))
