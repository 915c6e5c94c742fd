"""Changes values in the text of a YAML or JSON file, and keeps its comments and its layout."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator
from typing import Any, Final

from kschedx.base.lazy_regex import lazy_compile
from kschedx.model.repository.plain_values import ABSENT, NewValue, with_part
from kschedx.model.repository.yaml_nodes import YamlNode, documents_of
from kschedx.model.snapshot.files.convert import BOOLEAN_WORDS
from kschedx.model.snapshot.files.field_path import Address
from kschedx.model.snapshot.files.yaml_values import resolve

_PLAIN: Final = lazy_compile(r"[A-Za-z0-9/][\w./%-]*")
_COMPUTED: Final = lazy_compile(r"\$\{|\{\{|ENC\[")
"""Pattern of a variable, a template's action and an encrypted value."""


class NotEditableError(Exception):
    """The text has an alias, a variable or a form that cannot be changed safely."""


class Block(list[Any]):
    """A list that is written within a literal block, such as an inline patch."""


def with_value(text: str, address: Address, value: Any) -> str:
    """Return the text with a value set, or removed if it is ABSENT. Raises NotEditableError.

    The address is one of `documents_of`. Missing keys are added, and only what differs is changed.
    """
    old = documents_of(text).value
    new = with_part(old, address, value)
    if re.search(r"(?m)^sops:|^\s*\"sops\":", text):  # its checksum covers all values
        raise NotEditableError
    if old in ([], [None]) and new:
        text = _with_lines(text, len(text), new[0], 0)
    else:
        for place, part in _changes(old, new, ()):
            text = _changed(text, place, part)
    if documents_of(text).value != new:
        raise NotEditableError
    return text


def _changes(old: Any, new: Any, address: Address) -> Iterator[NewValue]:
    """Yield changes to make in turn. None leaves a mapping or a list empty for a later one."""
    if old == new:
        return
    if isinstance(old, dict) and isinstance(new, dict) and old and new:
        for key in {**new, **old}:
            yield from _changes(old.get(key, ABSENT), new.get(key, ABSENT), (*address, key))
    elif isinstance(old, list) and isinstance(new, list) and old and new:
        gone = [n for n, item in enumerate(old) if item not in new][: max(0, len(old) - len(new))]
        yield from (((*address, index), ABSENT) for index in reversed(gone))
        kept = dict(enumerate(item for index, item in enumerate(old) if index not in gone))
        for index, item in enumerate(new):
            yield from _changes(kept.get(index, ABSENT), item, (*address, index))
    else:
        yield address, new


def _changed(text: str, address: Address, value: Any) -> str:
    path = [documents_of(text).get(*address[:depth]) for depth in range(len(address) + 1)]
    parent, node = path[-2:]
    if parent is None or not address[1:] or any(each and each.is_shared for each in path):
        raise NotEditableError
    if node is None:
        return _added(text, parent, with_part(None, address[-1:], value))
    if _COMPUTED.search(text, node.start, node.end):
        raise NotEditableError
    return _removed(text, parent, node) if value is ABSENT else _replaced(text, parent, node, value)


def _replaced(text: str, parent: YamlNode, node: YamlNode, value: Any) -> str:
    old = text[node.start : node.end]
    is_nested = isinstance(value, dict | list) and bool(value)
    if not (node.key and (node.is_block or not old or (is_nested and parent.is_block))):
        return text[: node.start] + scalar_like(old, value, text) + text[node.end :]
    after_key = text.index(":", node.key.end) + 1
    before = text[:after_key]
    after = text[node.end :]
    if is_nested and parent.is_block:
        return _with_lines(before + after, after_key, value, _column(text, node.key.start) + 2)
    comment = text[after_key : _line_end(text, after_key)].rstrip() if node.is_block else ""
    return f"{before} {_flow(value)}{comment if '#' in comment else ''}{after}"


def scalar_like(old: str, value: Any, text: str) -> str:
    """Return a value on one line, with the quotes of what it replaces in a file's `text`."""
    if isinstance(value, str) and old.startswith("'") and "'" not in value:
        return f"'{value}'"
    is_json = re.match(r'\s*\{\s*"', text)
    is_quoted = is_json or (isinstance(value, str) and old.startswith('"'))
    return json.dumps(value) if is_quoted else _flow(value)


def _added(text: str, parent: YamlNode, entry: Any) -> str:
    """Append to a mapping or a list the only entry of another one."""
    last = list(parent.parts.values())[-1]
    start = _entry_start(text, parent, last)
    if parent.is_block:
        return _with_lines(text, parent.end, entry, _column(text, start))
    line_break = re.search(r"\r?\n *\Z", text[parent.start : start])
    gap = line_break[0] if line_break else " "
    return f"{text[: last.end]},{gap}{scalar_like('', entry, text)[1:-1]}{text[last.end :]}"


def _removed(text: str, parent: YamlNode, node: YamlNode) -> str:
    """Remove an entry that is not the only one."""
    parts = list(parent.parts.values())
    start = _entry_start(text, parent, node)
    line_start = start - _column(text, start)
    index = parts.index(node)
    if parent.is_block and not text[line_start:start].strip():
        return text[:line_start] + text[_line_end(text, node.end) + 1 :]
    if node is parts[-1]:
        return text[: parts[index - 1].end] + text[node.end :]
    return text[:start] + text[_entry_start(text, parent, parts[index + 1]) :]


def _entry_start(text: str, parent: YamlNode, node: YamlNode) -> int:
    """Return the offset of a value's key or dash, or its own if it has neither."""
    if node.key:
        return node.key.start
    return text.rindex("-", 0, node.start) if parent.is_block else node.start


def _column(text: str, offset: int) -> int:
    return len(text[text.rfind("\n", 0, offset) + 1 : offset].removeprefix("\ufeff"))


def _line_end(text: str, offset: int) -> int:
    return len(text) if (end := text.find("\n", offset)) < 0 else end


def _with_lines(text: str, offset: int, value: Any, indent: int) -> str:
    """Insert a mapping or a list below the line that has this offset."""
    newline = "\r\n" if "\r\n" in text else "\n"
    end = _line_end(text, offset) + 1
    before = text[:end]
    after = text[end:]
    gap = newline if before and not before.endswith("\n") else ""
    lines = (f"{' ' * indent}{line}{newline}" for line in _lines(value))
    return before + gap + "".join(lines) + after


def _lines(value: Any) -> Iterator[str]:
    """Yield a mapping or a list in block style."""
    for key, part in value.items() if isinstance(value, dict) else ():
        if isinstance(part, dict | list) and part:
            yield f"{_flow(key)}: |-" if isinstance(part, Block) else f"{_flow(key)}:"
            yield from (f"  {line}" for line in _lines(part))
        else:
            yield f"{_flow(key)}: {_flow(part)}"
    for item in value if isinstance(value, list) else ():
        first, *rest = _lines(item) if isinstance(item, dict | list) and item else [_flow(item)]
        yield from (f"- {first}", *(f"  {line}" for line in rest))


def _flow(value: Any) -> str:
    if isinstance(value, dict):
        return f"{{{', '.join(f'{_flow(key)}: {_flow(part)}' for key, part in value.items())}}}"
    if isinstance(value, list):
        return f"[{', '.join(map(_flow, value))}]"
    is_plain = isinstance(value, str) and _PLAIN.fullmatch(value) and value not in BOOLEAN_WORDS
    return str(value) if is_plain and resolve(value) == value else json.dumps(value)
