"""Parsing of YAML into plain values the way Kubernetes does, with the line of each object.

PyYAML's own loaders read some scalars differently from kubectl: to them, 2024-01-01 is a date and
1e3 is a string. So only PyYAML's parser is used, and `_Reader` builds dicts, lists and scalars from
its events by the rules of the Go libraries.

Upstream: sigs.k8s.io/yaml (v1.6.0) with go.yaml.in/yaml/v2 (v2.4.3), resolve.go and decode.go: no
dates, no base 60, octal numbers with a leading 0, merge keys that override the keys above them.
Differences: yes, no, on, off, y and n are booleans only for a caller that asks for it. Otherwise
they become booleans in boolean fields (convert.py). Custom tags are ignored. Nesting and the
expansion of aliases are limited. Text after the end of a document is an error.
"""

import base64
import binascii
import math
from collections.abc import Iterable, Iterator, Mapping
from decimal import Decimal
from functools import cached_property, lru_cache
from typing import Any, Final

import yaml

from kschedx.base.errors import KschedxError
from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import Record
from kschedx.model.api.convert import BOOLEAN_WORDS, WrittenScalar, usual_spelling

MAX_DEPTH: Final = 200
MAX_ALIASED: Final = 1_000_000
"""Maximum number of values that a file's aliases may expand to ("billion laughs" attack)."""

Scalar = str | int | float | bool | None

_KEYWORDS: Final[frozendict[str, Scalar]] = frozendict() | {
    **dict.fromkeys(("", "~", "null", "Null", "NULL")),
    **dict.fromkeys(("true", "True", "TRUE"), True),
    **dict.fromkeys(("false", "False", "FALSE"), False),
    **{
        f"{sign}.{name}": float(f"{sign}{name}")
        for name in ("inf", "Inf", "INF")
        for sign in ("", "+", "-")
    },
    **dict.fromkeys((".nan", ".NaN", ".NAN"), float("nan")),
}
"""The unquoted words that are not strings, with their values."""
_NUMERIC_START: Final = frozenset("+-.0123456789")
_UNDERSCORE_BETWEEN_DIGITS: Final = lazy_compile(r"(?<=[0-9])_(?=[0-9])")
_FLOAT: Final = lazy_compile(r"[-+]?(\.[0-9]+|[0-9]+(\.[0-9]*)?)([eE][-+]?[0-9]+)?")
_INTEGER: Final = lazy_compile(
    r"([-+]?)(?:0[xX]([0-9a-fA-F]+)|0[bB]([01]+)|0[oO]?([0-7]+)|(0|[1-9][0-9]*))"
)
_BASES: Final = (16, 2, 8, 10)
"""The base of each group of digits in `_INTEGER`, in order."""
_INT64: Final = 2**63
_MAX_DIGITS: Final = 64
"""Maximum number of digits that a 64-bit integer can have in any base."""
_LARGEST_PLAIN_FLOAT: Final = 1e21
"""Size from which Go writes a float to JSON with an exponent.

A smaller whole float, such as 1e3, is written as 1000 and so turns into an integer.
"""

_PLACES_TO_DEPTH: Final = 3
"""Nesting depth up to which line numbers are recorded. API objects never start deeper."""
_TAG: Final = "tag:yaml.org,2002:"
_TAGGED_TYPES: Final[frozendict[str, tuple[type, ...]]] = frozendict() | {
    f"{_TAG}bool": (bool,),
    f"{_TAG}int": (int,),
    f"{_TAG}float": (int, float),
    f"{_TAG}null": (type(None),),
}
LOADER: Final = getattr(yaml, "CSafeLoader", yaml.SafeLoader)
"""PyYAML's C parser, which is ten times as fast, or the Python parser if it is missing."""


@lru_cache(maxsize=16384)
def resolve_scalar(text: str) -> Scalar:
    """Return the value of an unquoted YAML scalar. Infinity and NaN are returned as floats."""
    if text in _KEYWORDS:
        return _KEYWORDS[text]
    if text[0] not in _NUMERIC_START:
        return text
    # Numbers may have underscores: anywhere, but after a leading dot only between digits.
    digits = _UNDERSCORE_BETWEEN_DIGITS.sub("", text) if text[0] == "." else text.replace("_", "")
    integer = _parse_integer(digits)
    if integer is not None:
        return integer
    if _FLOAT.fullmatch(digits) is None:
        return text
    value = float(digits)
    if value.is_integer() and abs(value) < _LARGEST_PLAIN_FLOAT:
        return int(Decimal(repr(value)))  # the shortest digits, as Go writes them
    return value if abs(value) != float("inf") else text


def _parse_integer(text: str) -> int | None:
    """Parse an integer like Go's ParseInt or ParseUint with base 0. Return None if both fail."""
    match = _INTEGER.fullmatch(text)
    if match is None:
        return None
    sign, *groups = match.groups()
    # Exactly one of the groups has matched.
    base, digits = next((base, group) for base, group in zip(_BASES, groups, strict=True) if group)
    digits = digits.lstrip("0") or "0"
    if len(digits) > _MAX_DIGITS:
        return None
    value = int(digits, base)
    if sign == "-":
        value = -value
    limit = _INT64 if sign else 2 * _INT64  # ParseUint has twice the range, but takes no sign.
    return value if -_INT64 <= value < limit else None


class YamlDocument(Record):
    """One document of a YAML file, with the positions of its objects."""

    value: Any
    line: int
    """Line on which the document begins, counted from 1."""
    object_positions: dict[int, tuple[int, int]]
    """Line and column of each mapping that may be an API object, by the mapping's id()."""


def documents(
    text: str,
    name: str,
    *,
    unique_keys: bool = False,
    as_written: bool = False,
    boolean_words: bool = False,
) -> Iterator[YamlDocument]:
    """Yield the YAML documents in `text`. `name` is the file name for error messages.

    By default, the last of several duplicate keys wins. With `unique_keys`, a duplicate key is an
    error, as in upstream's strict mode. With `as_written`, unquoted keys such as 1.10 keep their
    spelling, and unquoted values may be returned as `WrittenScalar` objects. With `boolean_words`,
    an unquoted value such as yes or off is a boolean, as for kubectl and Helm. Raises KschedxError
    with the line of anything that is not valid.
    """
    reader = _Reader(text, name, unique_keys=unique_keys, as_written=as_written)
    reader.words = BOOLEAN_WORDS if boolean_words else {}
    return reader.documents()


def parse_fragment(text: str, max_depth: int) -> Any:
    """Parse a piece of a YAML document, as `documents` does with `as_written`.

    Raises KschedxError. Aliases are refused, because their limit applies to the whole file.
    """
    reader = _Reader(text, "", unique_keys=False, as_written=True)
    reader.max_depth = max_depth
    reader.max_aliased = 0
    return [document.value for document in reader.documents()].pop()


class _Collection:
    """A mapping or list that is being read."""

    __slots__ = ("anchor", "key", "size", "value")

    def __init__(self, value: dict[str, Any] | list[Any], anchor: str | None) -> None:
        self.value = value
        self.anchor = anchor
        self.key: str | None = None
        """The key whose value comes next; None for the merge key "<<"."""
        self.size = 1
        """Number of values in the collection, with aliases expanded."""


class _Reader:
    """Builds values from the parser's events, without recursion."""

    def __init__(self, text: str, name: str, *, unique_keys: bool, as_written: bool) -> None:
        self._text = text
        self._name = name
        self._unique_keys = unique_keys
        self._as_written = as_written
        self.max_depth = MAX_DEPTH
        self.max_aliased = MAX_ALIASED
        self.words: Mapping[str, bool] = {}
        """The unquoted words that are booleans, besides true and false."""
        self._open: list[_Collection] = []
        """The mappings and lists that have begun but not ended, with the innermost last."""
        self._at_key = False
        """Whether a key of a mapping comes next."""
        self._anchors: dict[str, tuple[Any, int] | None] = {}
        """Value and size of each YAML anchor; None while its collection is still being read."""
        self._aliased_count = 0
        """The number of values that aliases have expanded to so far."""
        # The value, first line and object positions of the current document.
        self._root: Any = None
        self._line = 1
        self._places: dict[int, tuple[int, int]] = {}

    def documents(self) -> Iterator[YamlDocument]:
        while self._read_document():
            yield YamlDocument(self._root, self._line, self._places)
            self._root = None
            self._places = {}
            self._anchors = {}

    @cached_property
    def _events(self) -> Iterator[yaml.Event]:
        return iter(LOADER(self._text).get_event, None)

    def _read_document(self) -> bool:
        """Process the events of the next document. Return False if there is none."""
        try:
            for event in self._events:
                self.take(event)
                if isinstance(event, yaml.DocumentEndEvent):
                    return True
        except yaml.YAMLError as error:
            raise self.parser_error(error) from error
        return False

    def take(self, event: yaml.Event) -> None:
        """Process the parser's next event."""
        if isinstance(event, yaml.ScalarEvent):
            self._take_scalar(event)
        elif isinstance(event, yaml.CollectionStartEvent):
            self._start_collection(event)
        elif isinstance(event, yaml.CollectionEndEvent):
            closed = self._open.pop()
            self._at_key = False
            self._add_value(closed.value, closed.size, event, closed.anchor)
        elif isinstance(event, yaml.AliasEvent):
            self._take_alias(event)

    def _start_collection(self, event: yaml.CollectionStartEvent) -> None:
        if self._at_key:
            raise self._error(event, "a key cannot be a mapping or a list")
        if len(self._open) >= self.max_depth:
            raise self._error(event, f"nested more than {self.max_depth} levels deep")
        if event.anchor is not None:
            self._anchors[event.anchor] = None
        value: dict[str, Any] | list[Any] = {} if isinstance(event, yaml.MappingStartEvent) else []
        if not self._open:
            self._line = _line(event)
        if len(self._open) < _PLACES_TO_DEPTH:
            mark = event.start_mark
            self._places[id(value)] = (_line(event), mark.column + 1 if mark is not None else 1)
        self._open.append(_Collection(value, event.anchor))
        self._at_key = isinstance(value, dict)

    def _take_scalar(self, event: yaml.ScalarEvent) -> None:
        if not self._open:
            self._line = _line(event)
        text: str = event.value
        unquoted = event.implicit[0]
        value = (
            self.words.get(text, resolve_scalar(text)) if unquoted else self._resolve_tagged(event)
        )
        if isinstance(value, float) and not math.isfinite(value):
            raise self._error(event, f"{text} is not a valid number in JSON")
        if self._at_key and text == "<<" and (unquoted or event.tag == f"{_TAG}merge"):
            self._open[-1].key = None
            self._at_key = False
            return
        # With `as_written`, a number or boolean keeps its spelling, since a string may be meant.
        result: Scalar | WrittenScalar = value
        if unquoted and self._as_written and isinstance(value, int | float):
            if self._at_key:
                result = text
            elif usual_spelling(value) != text:
                result = WrittenScalar(text, value)
        self._add_value(result, 1, event, event.anchor)

    def _resolve_tagged(self, event: yaml.ScalarEvent) -> Scalar:
        """Return the value of a scalar that has quotes or a tag."""
        text: str = event.value
        tag = event.tag or ""
        types = _TAGGED_TYPES.get(tag)
        if types is not None:
            value = (
                BOOLEAN_WORDS.get(text, resolve_scalar(text))
                if bool in types
                else resolve_scalar(text)
            )
            if type(value) not in types:
                raise self._error(event, f"the value is not a valid !!{tag.removeprefix(_TAG)}")
            return value
        if tag == f"{_TAG}binary":
            try:
                return base64.b64decode("".join(text.split()), validate=True).decode()
            except (binascii.Error, ValueError) as error:
                raise self._error(event, "a !!binary value must be text in base64") from error
        return text

    def _take_alias(self, event: yaml.AliasEvent) -> None:
        if event.anchor not in self._anchors:
            # The name is not shown: it may be an unquoted password that begins with "*".
            raise self._error(event, "an alias has no anchor")
        anchored = self._anchors[event.anchor]
        if anchored is None:
            raise self._error(event, f"the anchor &{event.anchor} contains itself")
        value, size = anchored
        self._aliased_count += size
        if self._aliased_count > self.max_aliased:
            raise self._error(event, f"the aliases expand to more than {self.max_aliased:,} values")
        self._add_value(value, size, event)

    def _add_value(
        self, value: Any, size: int, event: yaml.Event, anchor: str | None = None
    ) -> None:
        """Add a fully parsed value to the enclosing YAML list or mapping.

        In a mapping, the value becomes either the next key or the value of the current key.
        """
        if anchor is not None:
            self._anchors[anchor] = (value, size)
        if not self._open:
            self._root = value
            return
        parent = self._open[-1]
        if self._at_key:
            parent.key = self._key(value, event)
            self._at_key = False
            return
        parent.size += size
        if isinstance(parent.value, list):
            parent.value.append(value)
            return
        if parent.key is None:  # the key was "<<"
            self._merge(parent.value, value, event)
        else:
            parent.value[parent.key] = value
        self._at_key = True

    def _key(self, value: Any, event: yaml.Event) -> str:
        """Return a mapping's key as a string, the only type of key that JSON has."""
        # For Kubernetes, an unquoted key such as `on` is a boolean, and so becomes "true".
        if isinstance(event, yaml.ScalarEvent) and event.implicit[0] and not self._as_written:
            value = BOOLEAN_WORDS.get(event.value, value)
        if value is None or isinstance(value, dict | list):
            what = "null" if value is None else "a mapping or a list"
            raise self._error(event, f"a key cannot be {what}")
        value = value.text if isinstance(value, WrittenScalar) else value  # from an alias
        key = value if isinstance(value, str) else repr(value)
        if isinstance(value, bool):
            key = key.lower()
        self._refuse_duplicates([key], event)
        return key

    def _merge(self, target: dict[str, Any], value: Any, event: yaml.Event) -> None:
        """Copy the mappings that a merge key ("<<") refers to into `target`."""
        maps = value if isinstance(value, list) else [value]
        if not all(isinstance(part, dict) for part in maps):
            raise self._error(event, "<< needs a mapping or a list of mappings")
        for part in reversed(maps):  # the first one takes precedence
            self._refuse_duplicates(part, event)
            target.update(part)

    def _refuse_duplicates(self, keys: Iterable[str], event: yaml.Event) -> None:
        if not self._unique_keys:
            return
        for key in keys:
            if key in self._open[-1].value:
                where = f"{self._name}, line {_line(event)}"
                raise KschedxError("duplicate-key", f"{where}: duplicate key {key!r}")

    def _error(self, event: yaml.Event, problem: str) -> KschedxError:
        return self._error_at_line(_line(event), problem)

    def _error_at_line(self, line: int, problem: str) -> KschedxError:
        """Return the error for a problem in a line, which is counted from 1."""
        lines = self._text.splitlines()
        # With "{{" in this line or next to it, the real cause is that the file is a template.
        nearby = lines[max(line - 2, 0) : line + 1]
        if any("{{" in text for text in nearby):
            template_lines = (number for number, text in enumerate(lines, 1) if "{{" in text)
            return not_rendered_error(self._name, next(template_lines, line))
        return KschedxError("not-yaml", f"{self._name}, line {line}: not YAML: {problem}")

    def parser_error(self, error: yaml.YAMLError) -> KschedxError:
        """Convert an error of PyYAML to one for the user, with its line."""
        if isinstance(error, yaml.MarkedYAMLError):
            mark = error.problem_mark or error.context_mark
            problem = error.problem or error.context or "unexpected end"
            return self._error_at_line(mark.line + 1 if mark else 1, " ".join(str(problem).split()))
        line = self._text.count("\n", 0, getattr(error, "position", 0)) + 1
        return self._error_at_line(line, str(getattr(error, "reason", "unreadable")))


def not_rendered_error(name: str, line: int) -> KschedxError:
    """Return the error for a file that is an unrendered template instead of YAML."""
    return KschedxError(
        "template-not-rendered",
        f"{name}, line {line}: this is a template, not YAML",
        hint="render it first, for example with helm template",
    )


def _line(event: yaml.Event) -> int:
    return event.start_mark.line + 1 if event.start_mark is not None else 1
