"""Fast parsing of the List that `kubectl get -o yaml` writes, with the result of yaml_values.py.

The text is split by its indentation into entries. Equal entries, such as the containers of
replicas, are parsed once and share their value. Only the simplest one-line scalars are read here.
Any other entry goes to the YAML parser by itself. If a split falls inside quotes or brackets, the
entry before it does not parse, and the caller has to parse the whole text.
"""

import re
import sys
from collections.abc import Callable
from functools import cache, lru_cache
from typing import Any, Final

from kschedx.base.errors import KschedxError
from kschedx.base.lazy_regex import lazy_compile
from kschedx.model.snapshot.files.yaml_values import (
    MAX_DEPTH,
    YamlDocument,
    parse_fragment,
    resolve,
)

_HEAD: Final = b"apiVersion: v1\nitems:\n"
_TAIL: Final = b"\nkind: List\n"
_MAX_ITEM_BYTES: Final = 16 << 20
"""Maximum size of an item. Each level of nesting copies its text."""
_MAX_INDENT: Final = 60
"""Indentation up to which blocks are split. A space adds at most two levels of nesting."""
_MAX_PARSED_DEPTH: Final = MAX_DEPTH - 2 * (_MAX_INDENT + 2)
_MAX_SHARED_CHARACTERS: Final = 4096
_MAX_SHARED_ENTRIES: Final = 32768

_KEY: Final = r"[A-Za-z][A-Za-z0-9_./-]{0,400}+"
_ITEM: Final = lazy_compile(rf"- {_KEY}:[ \n]")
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
"""Pattern for an entry that holds a block, or one line of ASCII without escapes."""
_NOT_SPLIT_SAFELY: Final = lazy_compile(r"[\r\x85\u2028\u2029\ufeff]|\n(?:---|\.\.\.|%)")
"""Pattern for unusual line breaks and the bounds of documents."""


class _NotADumpError(Exception):
    """Signal that the text must be parsed in one piece."""


def parse_dump(content: bytes) -> YamlDocument | None:
    """Parse a List as `documents` does with `as_written`, or return None if it has another form.

    Invalid YAML gives None too. Parts of the value are shared, so it must not be edited.
    """
    if content.startswith(_HEAD.replace(b"\n", b"\r\n")) and b"\r\r" not in content:
        content = content.replace(b"\r\n", b"\n")  # from PowerShell
    end = content.rfind(_TAIL)
    if not content.startswith(_HEAD) or end < len(_HEAD) or not content.endswith(b"\n"):
        return None
    blocks = _Blocks()
    items: list[Any] = []
    places: dict[int, tuple[int, int]] = {}
    at = len(_HEAD)
    line = _HEAD.count(b"\n") + 1
    try:
        while at < end:
            stop = content.find(b"\n- ", at, end)
            stop = end if stop < 0 else stop
            text = content[at:stop].decode() if stop - at <= _MAX_ITEM_BYTES else ""
            if not _ITEM.match(text):
                return None
            items.append(blocks.parse(text[2:], 2))
            places[id(items[-1])] = line, 3
            at, line = stop + 1, line + text.count("\n") + 1
        rest = _parse_entry(content[end + 1 : -1].decode(), 0, dict)
    except (_NotADumpError, KschedxError, UnicodeDecodeError):
        return None
    finally:
        blocks.shared_entry.cache_clear()
    if "items" in rest:
        return None
    return YamlDocument({"apiVersion": "v1", "items": items, **rest}, 1, places)


class _Blocks:
    """A parser of block mappings and lists that remembers the latest entries.

    Each text lacks the indentation of its first line, and its last line break.
    """

    def __init__(self) -> None:
        self.shared_entry = lru_cache(_MAX_SHARED_ENTRIES)(self._entry)

    def parse(self, text: str, indent: int) -> Any:
        """Return the mapping or list whose entries begin in the column `indent`."""
        is_list = text[0] == "-"
        whole: Any = [] if is_list else {}
        add = whole.extend if is_list else whole.update
        for entry in _splitter(indent, is_list)(text):
            parse = self.shared_entry if len(entry) <= _MAX_SHARED_CHARACTERS else self._entry
            add(parse(entry, indent))
        return whole

    def _entry(self, text: str, indent: int) -> Any:
        """Return one entry as a list or a mapping of its own."""
        match = _ENTRY.match(text) if indent < _MAX_INDENT else None
        if match is not None:
            item, key, spaces, integer, plain, quoted = match.groups()
            value: Any = None
            if item:
                value = self.parse(text[2:], indent + 2)
            elif spaces is not None:
                block = text[match.end() :]
                least = indent if block[0] == "-" else indent + 1  # a list may begin below its key
                if least <= len(spaces) < _MAX_INDENT:
                    value = self.parse(block, len(spaces))
            elif plain:
                value = plain if isinstance(resolve(plain), str) else None
            else:
                value = quoted[1:-1] if quoted else int(integer)
            if value is not None:
                return [value] if key is None else {sys.intern(key): value}
        return _parse_entry(text, indent, list if text[0] == "-" else dict)


@cache
def _splitter(indent: int, is_list: bool) -> Callable[[str], list[str]]:  # noqa: FBT001
    """Return a function that splits a block before the lines that clearly begin an entry."""
    start = "- " if is_list else "[A-Za-z0-9\"']"
    return re.compile(f"\n{' ' * indent}(?={start})").split


def _parse_entry(text: str, indent: int, expected: type) -> Any:
    """Parse entries with the YAML parser. Raises _NotADumpError or KschedxError."""
    if _NOT_SPLIT_SAFELY.search(text):
        raise _NotADumpError
    value = parse_fragment(f"{' ' * indent}{text}\n", _MAX_PARSED_DEPTH)
    if not isinstance(value, expected):
        raise _NotADumpError
    return value
