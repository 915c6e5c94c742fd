"""Finds a field in the text of a YAML or JSON manifest, and cuts out an excerpt that shows it.

When `kschedx check` reports a problem, it quotes the line at fault, as a compiler does. Decoded
objects have no positions for their fields, so `ManifestText.find` parses the text again, into
nodes that know their offsets.

An excerpt holds only the field, the keys above it and punctuation. The rest of its line is left
out, because flow-style YAML and minified JSON can have secrets there.
"""

import json
import re
from bisect import bisect_left, bisect_right
from collections.abc import Iterable, Iterator, Mapping
from functools import cached_property
from typing import Final, NamedTuple

import yaml

from kschedx.base.addresses import hide_in_addresses
from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.nested_values import Address
from kschedx.base.record import Record
from kschedx.model.snapshot.field_path import FieldPath, ManifestField, Where
from kschedx.model.snapshot.snapshot import Source
from kschedx.model.snapshot.yaml_values import LOADER

_MAX_SHOWN: Final = 60
"""Number of characters up to which a field, or the text before or after it, is shown."""
_YAML_BREAK: Final = lazy_compile("\r\n|[\n\r\x85\u2028\u2029]")
"""Matches everything that YAML counts as a line break."""
_DOCUMENT_MARKER: Final = lazy_compile(r"(---|\.\.\.)(\s|$)")
"""Matches a line that starts or ends a YAML document."""
_HELM_SOURCE: Final = lazy_compile(r"# Source: ([\w./-]{1,200})\s*")
"""Matches the comment in which `helm template` names the template of a document."""
_JSON_GAP: Final = lazy_compile(r"[\s,:]*")
"""Matches the separators between JSON keys and values."""
_CLOSING_PUNCTUATION: Final = lazy_compile(rf"([ {{}}\[\],]{{0,{_MAX_SHOWN}}}?)(\s+#.*)?")
"""Pattern of the rest of a line that has only punctuation, and perhaps a comment."""
_DECODER: Final = json.JSONDecoder(parse_int=str, parse_float=str)
"""A decoder that leaves numbers as they are written."""


class _Node(Record, dict=True):
    """A JSON or YAML value, with its offsets in the text. Its children are read on first use."""

    start: int
    end: int

    @property
    def scalar(self) -> str | None:
        """The text of a scalar; None for a mapping or a list."""
        raise NotImplementedError

    def parts(self) -> Iterator[tuple[_Node | None, _Node]]:
        """Yield (key, value) for a mapping, and (None, item) for a list."""
        raise NotImplementedError

    @cached_property
    def entries(self) -> Mapping[str | None, tuple[_Node, _Node]]:
        """The nodes of a mapping's keys and values, by key. Empty for a list or a scalar."""
        return {key.scalar: (key, value) for key, value in self.parts() if key is not None}

    @cached_property
    def items(self) -> tuple[_Node, ...]:
        """The items of a list. Empty for a mapping or a scalar."""
        return tuple(item for key, item in self.parts() if key is None)

    def get(self, *path: str) -> str | None:
        """Return the scalar at a path of keys, or None if there is none."""
        if not path:
            return self.scalar
        entry = self.entries.get(path[0])
        if entry is None:
            return None
        _, value = entry
        return value.get(*path[1:])


class _JsonNode(_Node, dict=True):
    text: str
    """The text of the whole file, to which the offsets refer."""

    @classmethod
    def values(cls, text: str, start: int, end: int) -> Iterator[_JsonNode]:
        """Yield each JSON key and value in `text[start:end]`, but not the nested ones."""
        position = start
        while (gap := _JSON_GAP.match(text, position)) and gap.end() < end:
            value_start = gap.end()
            _, position = _DECODER.raw_decode(text, value_start)
            yield cls(value_start, position, text)

    @property
    def scalar(self) -> str | None:
        if self.text[self.start] in "{[":
            return None
        return str(_DECODER.raw_decode(self.text, self.start)[0])

    def parts(self) -> Iterator[tuple[_Node | None, _Node]]:
        inner = self.values(self.text, self.start + 1, self.end - 1)
        if self.text[self.start] == "{":
            yield from zip(inner, inner, strict=False)  # Keys and values alternate.
        elif self.text[self.start] == "[":
            yield from ((None, item) for item in inner)


class _YamlNode(_Node, dict=True):
    node: yaml.Node
    line_starts: list[int]
    """The offset in the file of each line of the node's YAML document."""

    @classmethod
    def of(cls, node: yaml.Node, line_starts: list[int]) -> _YamlNode:
        """Wrap a node of PyYAML, converting its lines and columns to offsets in the file."""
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
                    # A merge key has a mapping or a list of them. The first takes precedence, so
                    # it is yielded last.
                    for merged in reversed(value.items or (value,)):
                        yield from merged.parts()
                else:
                    yield key, value


class _Match(NamedTuple):
    """The way from an object to one of its fields."""

    address: Address = ()
    keys: tuple[_Node, ...] = ()
    """The nodes of the mapping keys on the way. The last one is the field's own key."""


class ManifestText:
    """The text of one file of manifests. A YAML document is parsed when a field in it is needed."""

    def __init__(self, name: str, content: bytes) -> None:
        self._name = name
        self._text = content.decode(errors="replace")
        self._documents: dict[int, tuple[_Node, ...]] = {}
        """The YAML documents that were parsed so far, by the index of their first line."""
        self._by_name: dict[int, dict[str | None, list[_Node]]] = {}
        """For the id() of each tuple of top-level nodes, the objects in them by name."""

    def find(  # noqa: PLR0913 - four of the parameters identify the object
        self,
        kind: str,
        namespace: str,
        name: str,
        line: int,
        path: FieldPath,
        *,
        hides_value: bool = False,
    ) -> ManifestField | None:
        """Return the field at `path` in the object that begins on `line`.

        With `hides_value`, only the field's key is quoted. Return None if the object or the field
        is not found, or if the text cannot be parsed.
        """
        try:
            if self._json_roots:
                roots = self._json_roots
                template = ""
            else:
                roots, template = self._yaml_document(line)
            candidates = (
                node
                for node in self._objects_named(roots, name)
                if node.get("kind") in (kind, None)
                and node.get("metadata", "namespace") in (namespace, "", None)
            )
            # `line` is not exact for every input format. If no candidate begins there, take the
            # last one, which is the one that an apply leaves.
            item = max(
                candidates,
                key=lambda node: (self._line_of(node.start) == line, node.start),
                default=None,
            )
            if item is None:
                return None
            match_and_value = next(_follow_path(item, path, _Match()), None)
        except yaml.YAMLError, RecursionError:
            return None
        if match_and_value is None:
            return None
        match, value = match_and_value
        return self._excerpt(match, value, template, hides_value=hides_value)

    @cached_property
    def _json_roots(self) -> tuple[_Node, ...]:
        """The top-level values; empty if the text is not JSON."""
        try:
            return tuple(_JsonNode.values(self._text, 0, len(self._text)))
        except ValueError:
            return ()

    @cached_property
    def _line_starts(self) -> list[int]:
        """The offset at which each line starts."""
        breaks = (
            re.finditer("\n", self._text) if self._json_roots else _YAML_BREAK.finditer(self._text)
        )
        return [0, *(match.end() for match in breaks)]

    @cached_property
    def _marker_lines(self) -> list[int]:
        """The indexes of the lines that separate YAML documents."""
        return [
            n
            for n, start in enumerate(self._line_starts)
            if _DOCUMENT_MARKER.match(self._text, start)
        ]

    def _lines(self, first: int, end: int) -> str:
        """Return the text of the lines from index `first` up to, but not including, `end`."""
        starts = self._line_starts
        return self._text[starts[first] : starts[end] if end < len(starts) else None]

    def _yaml_document(self, line: int) -> tuple[tuple[_Node, ...], str]:
        """Return the YAML document around a line, and the Helm template that it comes from.

        The template is empty if the document has no "# Source:" comment.
        """
        markers = self._marker_lines
        next_marker = bisect_left(markers, line)
        first = markers[next_marker - 1] if next_marker else 0
        end = markers[next_marker] if next_marker < len(markers) else len(self._line_starts)
        if first not in self._documents:
            starts = self._line_starts[first : end + 1]
            nodes = yaml.compose_all(self._lines(first, end), Loader=LOADER)
            self._documents[first] = tuple(_YamlNode.of(node, starts) for node in nodes)
        # The comment is on the document's first line, or on the line after its "---".
        for index in range(first, min(first + 2, end)):
            if comment := _HELM_SOURCE.fullmatch(self._lines(index, index + 1)):
                return self._documents[first], comment[1]
        return self._documents[first], ""

    def _objects_named(self, roots: tuple[_Node, ...], name: str) -> list[_Node]:
        """Return the objects with this name. A list of many objects is searched only once."""
        if id(roots) not in self._by_name:
            by_name = self._by_name[id(roots)] = {}
            for node in _objects(roots):
                by_name.setdefault(node.get("metadata", "name"), []).append(node)
        by_name = self._by_name[id(roots)]
        if name in by_name:
            return by_name[name]
        # kschedx names an object that has only a generateName by that prefix and a number.
        prefixes = ((node, node.get("metadata", "generateName")) for node in by_name.get(None, ()))
        generated = [node for node, prefix in prefixes if prefix and name.startswith(prefix)]
        return generated if len(generated) == 1 else []

    def _line_of(self, offset: int) -> int:
        """Return the number of the line that has an offset, counted from 1."""
        return bisect_right(self._line_starts, offset)

    def _excerpt(
        self, match: _Match, value: _Node, template: str, *, hides_value: bool
    ) -> ManifestField:
        """Return the field that `match` leads to, with what is safe to show of its line."""
        *parent_keys, key = match.keys
        line_number = self._line_of(key.start)
        line = self._lines(line_number - 1, line_number).rstrip()
        line_start = self._line_starts[line_number - 1]

        # Quote the key, and its value too if that is a scalar on the same line. The value of an
        # alias is not beside its key, because it has the offsets of its anchor.
        start = key.start - line_start
        end = key.end - line_start
        follows_key = key.end < value.start and not self._text[key.end : value.start].strip(": \t")
        scalar = None if hides_value else value.scalar
        if follows_key and scalar is not None and value.end - line_start <= len(line):
            end = value.end - line_start
        elif line[end : end + 1] == ":":
            end += 1
        text = hide_in_addresses(line[start:end])

        # The rest of the line is shown only if it is punctuation, since it could hold a secret.
        closing = _CLOSING_PUNCTUATION.fullmatch(line, end)
        after = closing[1] if closing else " ..."
        if len(text) > _MAX_SHOWN:
            text = text[:_MAX_SHOWN]
            after = "..."
        steps = (f".{step}" if isinstance(step, str) else f"[{step}]" for step in match.address)
        return ManifestField(
            path="".join(steps).lstrip("."),
            place=Source(self._name, line_number, start + 1),
            template=template,
            text_before=self._safe_prefix(line[:start], parent_keys),
            text=text,
            text_after=after,
            line=line_number,
            value=scalar or "",
            path_segments=match.address,
        )

    def _safe_prefix(self, prefix: str, parent_keys: list[_Node]) -> str:
        """Return the text before a field if it is short and has only punctuation and parent keys.

        Any other text could be a secret, so it is replaced with its indentation and "... ".
        """
        prefix = prefix.replace("\t", " ")
        keys = "|".join(re.escape(self._text[key.start : key.end]) for key in parent_keys)
        allowed = rf"(?:[ {{\[-]|(?:{keys}) *:)*"
        if len(prefix) <= _MAX_SHOWN and re.fullmatch(allowed, prefix):
            return prefix
        indent = min(len(prefix) - len(prefix.lstrip()), _MAX_SHOWN)
        return f"{' ' * indent}... "


def _objects(nodes: Iterable[_Node]) -> Iterator[_Node]:
    """Yield each parsed document, and the objects inside it if it is an array or has `items`."""
    for node in nodes:
        yield node
        if "items" in node.entries:
            _, item_list = node.entries["items"]
            yield from _objects(item_list.items)
        else:
            yield from _objects(node.items)


def _follow_path(node: _Node, path: FieldPath, match: _Match) -> Iterator[tuple[_Match, _Node]]:
    """Yield each field at `path` below the YAML or JSON value `node`, with the field's value.

    There can be several, because every item of a list is searched unless `path` has an index.
    `match` is the way from the object to `node`.
    """
    if not path:
        yield match, node
    elif node.items:
        has_index = isinstance(path[0], int)
        for index, item in enumerate(node.items):
            if not has_index or index == path[0]:
                rest = path[1:] if has_index else path
                yield from _follow_path(item, rest, _Match((*match.address, index), match.keys))
    elif isinstance(step := path[0], Where):  # a filter, such as "whose name is app"
        if node.get(*step.path) == step.value:
            yield from _follow_path(node, path[1:], match)
    elif isinstance(step, str) and step in node.entries:
        key, value = node.entries[step]
        yield from _follow_path(value, path[1:], _Match((*match.address, step), (*match.keys, key)))
