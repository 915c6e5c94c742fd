"""A fast parser for one form of YAML: the List that `kubectl get -o yaml` writes.

A general YAML parser is slow on the dump of a large cluster. This one gives the same result as
`yaml_values.py` by exploiting kubectl's regular layout. It splits the text by its indentation into
*entries*: one "key: value" of a mapping or one "- item" of a list, with all that is nested in it.
Equal entries, such as the containers of replicas, are parsed once and share their value.

Only the simplest one-line scalars are read here. Any other entry goes to the general parser by
itself. If a split falls inside quotes or brackets, the entry before it does not parse, and the
caller has to parse the whole text with the general parser.
"""

import re
import sys
from collections.abc import Callable
from functools import cache, lru_cache
from typing import Any, Final

from kschedx.base.errors import KschedxError
from kschedx.base.lazy_regex import lazy_compile
from kschedx.model.snapshot.yaml_values import (
    MAX_DEPTH,
    YamlDocument,
    parse_fragment,
    resolve_scalar,
)

_HEAD: Final = b"apiVersion: v1\nitems:\n"
_TAIL: Final = b"\nkind: List\n"
_MAX_ITEM_BYTES: Final = 16 << 20
"""Maximum size of an item. Each level of nesting copies its text."""
_MAX_INDENT: Final = 60
"""Indentation up to which blocks are split. A space adds at most two levels of nesting."""
_MAX_PARSED_DEPTH: Final = MAX_DEPTH - 2 * (_MAX_INDENT + 2)
"""The nesting that is left for an entry that goes to the general parser."""
_MAX_SHARED_CHARACTERS: Final = 4096
"""The length up to which the value of an entry is cached by its text."""
_MAX_SHARED_ENTRIES: Final = 32768

_KEY: Final = r"[A-Za-z][A-Za-z0-9_./-]{0,400}+"
_ITEM: Final = lazy_compile(rf"- {_KEY}:[ \n]")
"""Matches the start of a list item that is a mapping."""
_ENTRY: Final = lazy_compile(
    rf"""(?P<item>-[ ](?={_KEY}:[ \n])) |
    (?:-(?=[ ]) | (?!(?i:null|true|false):)(?P<key>{_KEY}):)
    (?: \n(?P<spaces>[ ]*+)(?=-[ ]|{_KEY}:[ \n])
      | [ ](?P<integer>0|[1-9][0-9]{{0,17}})\Z
      | [ ](?P<plain>[A-Za-z0-9/](?:[!-9;-~]++|:(?=[!-~])|[ ](?=[!"$-~]))*+)\Z
      | [ ](?P<quoted>"[ !\#-\[\]-~]*+"|'[ -&(-~]*+')\Z
    )""",
    re.VERBOSE,
)
"""Matches the entries that are simple enough to be parsed here.

`item` matches the dash of a list item that is a mapping. Any other entry starts with a dash or a
`key`, which one of these follows:

- `spaces`: the indentation of a nested block that starts on the next line,
- `integer`: a decimal number,
- `plain`: one line of unquoted ASCII without a comment,
- `quoted`: one line of quoted ASCII without escapes.
"""
_NOT_SPLIT_SAFELY: Final = lazy_compile(r"[\r\x85\u2028\u2029\ufeff]|\n(?:---|\.\.\.|%)")
"""Matches unusual line breaks and the bounds of documents, which make splitting unreliable."""


class _NotADumpError(Exception):
    """Signal that the text must be parsed in one piece."""


def parse_dump(content: bytes) -> YamlDocument | None:
    """Parse a List that kubectl has written. Return None for any other text, or invalid YAML.

    The result equals that of `yaml_values.documents` with `as_written`. Parts of the
    value are shared, so it must not be edited.
    """
    if content.startswith(_HEAD.replace(b"\n", b"\r\n")) and b"\r\r" not in content:
        content = content.replace(b"\r\n", b"\n")  # PowerShell writes these line breaks.
    items_end = content.rfind(_TAIL)
    if not content.startswith(_HEAD) or items_end < len(_HEAD) or not content.endswith(b"\n"):
        return None
    blocks = _BlockParser()
    items: list[Any] = []
    places: dict[int, tuple[int, int]] = {}
    start = len(_HEAD)
    line = _HEAD.count(b"\n") + 1
    try:
        while start < items_end:
            stop = content.find(b"\n- ", start, items_end)
            if stop < 0:
                stop = items_end
            if stop - start > _MAX_ITEM_BYTES:
                return None
            text = content[start:stop].decode()
            if not _ITEM.match(text):
                return None
            # After its "- ", an item is indented by 2, and so begins in column 3.
            item = blocks.parse(text[2:], 2)
            items.append(item)
            places[id(item)] = line, 3
            start = stop + 1
            line += text.count("\n") + 1
        fields_after_items = _parse_generally(content[items_end + 1 : -1].decode(), 0, dict)
    except _NotADumpError, KschedxError:
        return None
    finally:
        blocks.shared_entry.cache_clear()
    if "items" in fields_after_items:  # a second key "items" would replace the parsed ones
        return None
    return YamlDocument({"apiVersion": "v1", "items": items, **fields_after_items}, 1, places)


class _BlockParser:
    """A parser of block mappings and lists, with a cache of the latest entries.

    The `text` that its methods take lacks the indentation of its first line, and its last line
    break.
    """

    def __init__(self) -> None:
        self.shared_entry = lru_cache(_MAX_SHARED_ENTRIES)(self._entry)

    def parse(self, text: str, indent: int) -> Any:
        """Return the mapping or list whose entries begin in the column `indent`."""
        is_list = text[0] == "-"
        collection: Any = [] if is_list else {}
        add = collection.extend if is_list else collection.update
        for entry in _splitter(indent, is_list)(text):
            parse = self.shared_entry if len(entry) <= _MAX_SHARED_CHARACTERS else self._entry
            add(parse(entry, indent))
        return collection

    def _entry(self, text: str, indent: int) -> Any:
        """Parse one entry into a list with one item, or a mapping with one key."""
        match = _ENTRY.match(text) if indent < _MAX_INDENT else None
        if match is not None:
            item, key, spaces, integer, plain, quoted = match.groups()
            value: Any = None  # It stays None if the entry needs the general parser after all.
            if item:
                value = self.parse(text[2:], indent + 2)
            elif spaces is not None:
                block = text[match.end() :]
                # A list may be indented only as far as its key. A mapping must be indented further.
                min_indent = indent if block[0] == "-" else indent + 1
                if min_indent <= len(spaces) < _MAX_INDENT:
                    value = self.parse(block, len(spaces))
            elif plain:
                # Unquoted text may also be a number, a boolean or null.
                value = plain if isinstance(resolve_scalar(plain), str) else None
            else:
                value = quoted[1:-1] if quoted else int(integer)
            if value is not None:
                return [value] if key is None else {sys.intern(key): value}
        return _parse_generally(text, indent, list if text[0] == "-" else dict)


@cache
def _splitter(indent: int, is_list: bool) -> Callable[[str], list[str]]:  # noqa: FBT001
    """Return a function that splits a block before the lines that clearly begin an entry."""
    start = "- " if is_list else "[A-Za-z0-9\"']"
    return re.compile(f"\n{' ' * indent}(?={start})").split


def _parse_generally(text: str, indent: int, expected: type) -> Any:
    """Parse entries with the general YAML parser, into the type `expected`: list or dict.

    Raises _NotADumpError or KschedxError if that fails.
    """
    if _NOT_SPLIT_SAFELY.search(text):
        raise _NotADumpError
    value = parse_fragment(f"{' ' * indent}{text}\n", _MAX_PARSED_DEPTH)
    if not isinstance(value, expected):
        raise _NotADumpError
    return value
