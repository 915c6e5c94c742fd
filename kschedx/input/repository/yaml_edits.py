"""Changes values in the text of a YAML or JSON file, and keeps its comments and its layout.

A patch that kschedx proposes should touch only the lines that matter. Parsing a file and dumping it
again would reformat it, so this module edits the text at the offsets that the parser reports. Start
reading at `with_value`.

An *address* is a tuple of keys and indexes that begins with the number of a document, such as `(0,
"spec", "replicas")`. *Block style* is YAML's indented form, and *flow style* is the form with
braces and brackets. A `YamlNode` is a value with its offsets in the text. Its `key` is None unless
it is an entry of a mapping. ABSENT stands for a value that does not exist.
"""

import json
import re
from collections.abc import Iterator
from typing import Any, Final

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.nested_values import ABSENT, Address, with_value_at
from kschedx.base.record import Record
from kschedx.input.repository.plain_values import NewValue
from kschedx.input.repository.yaml_nodes import YamlNode, documents_of
from kschedx.model.api.convert import BOOLEAN_WORDS
from kschedx.model.api.json_patch import insertions
from kschedx.model.snapshot.yaml_values import resolve_scalar

_PLAIN: Final = lazy_compile(r"[A-Za-z0-9/][\w./%-]*")
"""Pattern of a string whose characters need no quotes."""
_COMPUTED: Final = lazy_compile(r"\$\{|\{\{|ENC\[")
"""Pattern of the start of a variable, of a template expression or of an encrypted value."""


class NotEditableError(Exception):
    """The text has an alias, a variable or a form that cannot be changed safely."""


class LiteralBlockList(list[Any]):
    """A list that is written as YAML within a literal block (`|-`), such as an inline patch."""


class _Inserted(Record):
    """A new list item that goes before the item at its address, instead of replacing that."""

    item: Any


def with_value(text: str, address: Address, value: Any) -> str:
    """Return `text` with `value` at `address`, or without that entry if `value` is ABSENT.

    Missing keys are added, and only what differs is changed. Raises NotEditableError if the text
    cannot be changed safely.
    """
    old = documents_of(text).value
    new = with_value_at(old, address, value)
    if re.search(r"(?m)^sops:|^\s*\"sops\":", text):  # the checksum of SOPS covers all values
        raise NotEditableError
    if old in ([], [None]) and new:  # the file has no values yet
        text = _insert_block(text, len(text), new[0], 0)
    else:
        for changed_address, new_value in _changes(old, new, ()):
            text = _apply_change(text, changed_address, new_value)
    # The edits do not foresee every form of YAML, so the result is parsed again to be sure.
    if documents_of(text).value != new:
        raise NotEditableError
    return text


def _changes(old: Any, new: Any, address: Address) -> Iterator[NewValue]:
    """Yield the changes that turn `old` into `new`, in the order in which to apply them.

    No change removes the last entry of a mapping or a list. An empty one is replaced as a whole.
    """
    if old == new:
        return
    if isinstance(old, dict) and isinstance(new, dict) and old and new:
        for key in {**new, **old}:  # the keys to remove come last
            yield from _changes(old.get(key, ABSENT), new.get(key, ABSENT), (*address, key))
    elif isinstance(old, list) and isinstance(new, list) and old and new:
        # Remove only as many items as the list shrinks by. The others are changed in place.
        surplus = max(0, len(old) - len(new))
        removed = [index for index, item in enumerate(old) if item not in new][:surplus]
        for index in reversed(removed):  # from the end, so that the other indexes stay valid
            yield (*address, index), ABSENT
        kept = [item for index, item in enumerate(old) if index not in removed]
        for index in insertions(kept, new):
            kept.insert(index, new[index])
            yield (*address, index), _Inserted(new[index])
        for index, item in enumerate(new):
            old_item = kept[index] if index < len(kept) else ABSENT
            yield from _changes(old_item, item, (*address, index))
    else:
        yield address, new


def _apply_change(text: str, address: Address, value: Any) -> str:
    """Return `text` with the one entry at `address` added, replaced or removed."""
    nodes_on_path = [documents_of(text).get(*address[:depth]) for depth in range(len(address) + 1)]
    parent, node = nodes_on_path[-2:]
    is_whole_document = len(address) <= 1
    # An edit within an anchor would also change the places that use it.
    has_anchor_or_alias = any(each and each.is_shared for each in nodes_on_path)
    if parent is None or is_whole_document or has_anchor_or_alias:
        raise NotEditableError
    if node is None:
        return _append_entry(text, parent, with_value_at(None, address[-1:], value))
    if isinstance(value, _Inserted):
        return _insert_item(text, parent, node, value.item)
    if _COMPUTED.search(text, node.start, node.end):
        raise NotEditableError
    if value is ABSENT:
        return _remove_entry(text, parent, node)
    return _replace_value(text, parent, node, value)


def _replace_value(text: str, parent: YamlNode, node: YamlNode, value: Any) -> str:
    """Return `text` with `value` in place of `node`, which is an entry of `parent`."""
    old_text = text[node.start : node.end]
    is_collection = isinstance(value, dict | list) and bool(value)
    needs_block = is_collection and parent.is_block
    changes_layout = node.is_block or not old_text or needs_block
    # A list item is always replaced in place, and so is a value that stays on the line of its key.
    if not node.key or not changes_layout:
        return (
            text[: node.start] + format_with_same_quotes(old_text, value, text) + text[node.end :]
        )
    # Everything from the key's colon to the end of the old value is written anew.
    after_key = text.index(":", node.key.end) + 1
    before = text[:after_key]
    after = text[node.end :]
    if needs_block:
        return _insert_block(before + after, after_key, value, _column(text, node.key.start) + 2)
    # A block shrinks to one line. A comment on the line of its key is kept.
    rest_of_line = text[after_key : _line_end(text, after_key)].rstrip() if node.is_block else ""
    comment = rest_of_line if "#" in rest_of_line else ""
    return f"{before} {_format_flow(value)}{comment}{after}"


def format_with_same_quotes(old: str, value: Any, text: str) -> str:
    """Return `value` written on one line, with the same quotes as the `old` text that it replaces.

    `text` is the whole file. If that is JSON, so is the result.
    """
    if isinstance(value, str) and old.startswith("'") and "'" not in value:
        return f"'{value}'"
    is_json = re.match(r'\s*\{\s*"', text)
    is_quoted = is_json or (isinstance(value, str) and old.startswith('"'))
    return json.dumps(value) if is_quoted else _format_flow(value)


def _append_entry(text: str, parent: YamlNode, entry: Any) -> str:
    """Return `text` with a new last entry in `parent`. `entry` is `{key: value}` or `[item]`."""
    last = list(parent.children.values())[-1]
    last_start = _entry_start(text, parent, last)
    if parent.is_block:
        return _insert_block(text, parent.end, entry, _column(text, last_start))
    # In flow style, the new entry gets a line of its own if the last entry has one.
    line_break = re.search(r"\r?\n *\Z", text[parent.start : last_start])
    separator = line_break[0] if line_break else " "
    without_brackets = format_with_same_quotes(old="", value=entry, text=text)[1:-1]
    return f"{text[: last.end]},{separator}{without_brackets}{text[last.end :]}"


def _insert_item(text: str, parent: YamlNode, successor: YamlNode, item: Any) -> str:
    """Return `text` with a new item in the list `parent`, just before `successor`."""
    start = _entry_start(text, parent, successor)
    if not parent.is_block:
        line_break = re.search(r"\r?\n *\Z", text[parent.start : start])
        separator = line_break[0] if line_break else " "
        written = format_with_same_quotes(old="", value=item, text=text)
        return f"{text[:start]}{written},{separator}{text[start:]}"
    # The comment lines above an item are about that item, and stay with it.
    end_above = text.rfind("\n", 0, start)
    while end_above > 0:
        line_above = text.rfind("\n", 0, end_above)
        if not text[line_above + 1 : end_above].lstrip().startswith("#"):
            break
        end_above = line_above
    return _insert_block(text, max(end_above, 0), [item], _column(text, start))


def _remove_entry(text: str, parent: YamlNode, node: YamlNode) -> str:
    """Return `text` without `node`, which must not be the only entry of `parent`."""
    siblings = list(parent.children.values())
    start = _entry_start(text, parent, node)
    line_start = start - _column(text, start)
    index = siblings.index(node)
    has_own_lines = parent.is_block and not text[line_start:start].strip()
    if has_own_lines:
        return text[:line_start] + text[_line_end(text, node.end) + 1 :]
    # The entry is in flow style, or follows the dash of a list item. Its separator goes with it.
    if node is siblings[-1]:
        return text[: siblings[index - 1].end] + text[node.end :]
    return text[:start] + text[_entry_start(text, parent, siblings[index + 1]) :]


def _entry_start(text: str, parent: YamlNode, node: YamlNode) -> int:
    """Return the offset at which an entry begins: at its key, its dash, or else its value."""
    if node.key:
        return node.key.start
    return text.rindex("-", 0, node.start) if parent.is_block else node.start


def _column(text: str, offset: int) -> int:
    """Return the column of an offset, from 0. A byte order mark does not count."""
    return len(text[text.rfind("\n", 0, offset) + 1 : offset].removeprefix("\ufeff"))


def _line_end(text: str, offset: int) -> int:
    """Return the offset of the next line feed, or the length of the text if there is none."""
    end = text.find("\n", offset)
    return len(text) if end < 0 else end


def _insert_block(text: str, offset: int, value: Any, indent: int) -> str:
    """Return `text` with a mapping or a list in block style below the line that has `offset`."""
    newline = "\r\n" if "\r\n" in text else "\n"
    end = _line_end(text, offset) + 1
    before = text[:end]
    after = text[end:]
    if before and not before.endswith("\n"):
        before += newline
    lines = (f"{' ' * indent}{line}{newline}" for line in _block_lines(value))
    return before + "".join(lines) + after


def _block_lines(value: Any) -> Iterator[str]:
    """Yield the lines of a mapping or a list in block style."""
    if isinstance(value, dict):
        for key, child in value.items():
            if isinstance(child, dict | list) and child:
                yield (
                    f"{_format_flow(key)}: |-"
                    if isinstance(child, LiteralBlockList)
                    else f"{_format_flow(key)}:"
                )
                yield from (f"  {line}" for line in _block_lines(child))
            else:
                yield f"{_format_flow(key)}: {_format_flow(child)}"
    elif isinstance(value, list):
        for item in value:
            is_collection = isinstance(item, dict | list) and bool(item)
            first, *rest = _block_lines(item) if is_collection else [_format_flow(item)]
            yield f"- {first}"
            yield from (f"  {line}" for line in rest)


def _format_flow(value: Any) -> str:
    """Return a value on one line, in flow style."""
    if isinstance(value, dict):
        entries = ", ".join(
            f"{_format_flow(key)}: {_format_flow(child)}" for key, child in value.items()
        )
        return f"{{{entries}}}"
    if isinstance(value, list):
        return f"[{', '.join(map(_format_flow, value))}]"
    # A string needs quotes if it would be read as another type, as "yes" and "1" would.
    is_plain = isinstance(value, str) and _PLAIN.fullmatch(value) and value not in BOOLEAN_WORDS
    return str(value) if is_plain and resolve_scalar(value) == value else json.dumps(value)
