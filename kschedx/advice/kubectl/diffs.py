"""Small YAML diffs that show what a JSON patch changes in a manifest."""

import json
from collections.abc import Iterator, Mapping, Sequence
from difflib import SequenceMatcher
from typing import Any, Final

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import Record
from kschedx.base.words import join_all
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.cluster.managed_by import ManagedBy

_MAX_LINE: Final = 88
"""Number of characters up to which a value is written on one line."""
_ITEM_KEYS: Final = ("name", "topologyKey", "key", "containerPort")
"""Fields by which a reader recognizes an item of a list."""
_PLAIN: Final = lazy_compile(
    r"(?!(?i:true|false|null|yes|no|on|off|y|n)$)[A-Za-z][\w./-]*|\d+[A-DF-Zmk]i?|\d+%"
)
"""Pattern of the strings that YAML reads as strings without quotes."""
_POD_SPEC: Final = "template.spec"
_ABSENT: Final = object()


class Diff(Record):
    """A change of a manifest, as lines of YAML."""

    owner: str
    """The object whose manifest changes, such as "Deployment web"."""
    path: str
    """The field below which the lines belong, such as "spec.template.spec"."""
    lines: tuple[str, ...]
    """The lines. Each begins with "+" (add), "-" (remove) or a space (context)."""

    @property
    def place(self) -> str:
        """The heading of the diff, such as "Deployment web, spec.template.spec:"."""
        return f"{self.owner}, {self.path}:" if self.path else f"{self.owner}:"

    @property
    def row(self) -> Row:
        return Row(Label.IN_GIT, "", (self.place, *self.lines))


def with_each_diff_once(rows: Sequence[Row], diffs: Sequence[Diff]) -> Iterator[Row]:
    """Yield the rows. A diff that an earlier workload has too is named there, and is a detail."""
    if sum(row.label is Label.IN_GIT and bool(row.text) for row in rows) > 1:
        yield from rows  # each diff has to stay below the row that names its place in git
        return
    alike: dict[tuple[str, tuple[str, ...]], list[Diff]] = {}
    for diff in dict.fromkeys(diffs):
        if diff.row in rows:
            alike.setdefault((diff.path, diff.lines), []).append(diff)
    repeated = {first.row: others for first, *others in alike.values()}
    hidden = {diff.row for others in repeated.values() for diff in others}
    for row in rows:
        yield row.as_detail() if row in hidden else row
        if others := repeated.get(row):
            yield Row(Label.IN_GIT, f"the same in {join_all([diff.owner for diff in others])}")


def diff_of(owner: str, before: Any, after: Any, path: str = "") -> Diff:
    """Return the difference between two versions of the JSON object at `path` in a manifest.

    To keep the diff short, it starts at the deepest field that contains all changes.
    """
    while len(keys := changed_keys(before, after)) == 1:
        step = keys[0]
        old = before.get(keys[0])
        new = after.get(keys[0])
        if step in ("containers", "initContainers") and (pair := _only_changed_item(old, new)):
            old, new = pair
            step += f"[{old.get('name', '')}]"
        if not (isinstance(old, dict) and isinstance(new, dict)):
            break
        if path.endswith(_POD_SPEC) and step == "nodeSelector":
            break  # its entries mean little without their heading
        path, before, after = f"{path}.{step}".removeprefix("."), old, new
    lines = (f"{mark} {text}" for mark, text in _object_lines(before, after))
    return Diff(owner, path, tuple(lines))


def field_diff(owner: str, path: str, before: Any, after: Any) -> Diff:
    """Return the change of one field, such as "spec.replicas". None stands for no value."""
    parent, _, name = path.rpartition(".")
    old, new = ({} if value is None else {name: value} for value in (before, after))
    return diff_of(owner, old, new, parent)


def new_object(kind: str, name: str, fields: Mapping[str, Any], path: str = "spec") -> Diff:
    """Return the fields of an object that the user has to create."""
    return diff_of(f"New {kind} {name}", {}, fields, path)


def nested(path: str, value: Any) -> Any:
    """Return the JSON object that has only this value, at a path such as "spec.replicas"."""
    for name in reversed(path.split(".")):
        value = {name: value}
    return value


def changed_keys(before: Mapping[str, Any], after: Mapping[str, Any]) -> list[str]:
    """Return the keys whose values differ between two JSON objects."""
    return [
        key for key in {**before, **after} if before.get(key, _ABSENT) != after.get(key, _ABSENT)
    ]


def _only_changed_item(before: Any, after: Any) -> tuple[Any, Any] | None:
    if not before or not after or len(before) != len(after):
        return None
    pairs = [pair for pair in zip(before, after, strict=True) if pair[0] != pair[1]]
    return pairs[0] if len(pairs) == 1 else None


def _object_lines(before: dict[str, Any], after: dict[str, Any]) -> Iterator[tuple[str, str]]:
    for key in changed_keys(before, after):
        old = before.get(key, _ABSENT)
        new = after.get(key, _ABSENT)
        if isinstance(old, dict) and isinstance(new, dict):
            yield " ", f"{_flow(key)}:"
            yield from ((mark, f"  {text}") for mark, text in _object_lines(old, new))
        elif isinstance(old, list) and isinstance(new, list) and isinstance([*old, *new][0], dict):
            yield " ", f"{_flow(key)}:"
            yield from _list_lines(old, new)
        else:
            if old is not _ABSENT:
                yield "-", _one_line(f"{_flow(key)}: ", old)
            if new is not _ABSENT:
                yield from (("+", text) for text in _block(key, new))


def _list_lines(before: list[Any], after: list[Any]) -> Iterator[tuple[str, str]]:
    reordered = len(before) == len(after) and all(item in after for item in before)
    matcher = SequenceMatcher(None, list(map(repr, before)), list(map(repr, after)), autojunk=False)
    for operation, start, end, new_start, new_end in matcher.get_opcodes():
        old = before[start:end]
        new = after[new_start:new_end]
        if operation == "equal":
            yield from ((" ", f"- {_identity(item, item)}") for item in old if reordered)
            continue
        if len(old) == len(new) and not reordered:
            for pair in zip(old, new, strict=True):
                yield from _item_lines(*pair)
            continue
        for mark, items, others in (("-", old, after), ("+", new, before)):
            for item in items:
                if item in others or mark == "-":
                    yield mark, f"- {_identity(item, item) or _flow(item)}"
                else:
                    yield from ((mark, text) for text in _item_block(item))


def _item_lines(before: dict[str, Any], after: dict[str, Any]) -> Iterator[tuple[str, str]]:
    identity = _identity(before, after)
    whole = [("-", f"- {_flow(before)}"), ("+", f"- {_flow(after)}")]
    flat = not any(isinstance(value, dict | list) for value in (*before.values(), *after.values()))
    if flat and not identity and all(len(line) <= _MAX_LINE for _, line in whole):
        yield from whole
        return
    yield " ", f"- {identity or '...'}"
    yield from ((mark, f"  {text}") for mark, text in _object_lines(before, after))


def _identity(before: dict[str, Any], after: dict[str, Any]) -> str:
    """Return a YAML line that identifies a changed list item, such as "name: app", or else ""."""
    if name := before.get("metadata", {}).get("name"):
        return f"metadata: {_flow({'name': name})}"
    keys = (key for key in _ITEM_KEYS if key in before and before[key] == after.get(key))
    return next((f"{key}: {_flow(before[key])}" for key in keys), "")


def _one_line(start: str, value: Any) -> str:
    line = start + _flow(value)
    return line if len(line) <= _MAX_LINE or not isinstance(value, dict | list) else f"{start}..."


def _block(key: str, value: Any) -> Iterator[str]:
    """Yield the YAML lines for one field. Long mappings and lists of objects take several lines."""
    line = f"{_flow(key)}: {_flow(value)}"
    if isinstance(value, list) and value and isinstance(value[0], dict):
        yield f"{_flow(key)}:"
        yield from (text for item in value for text in _item_block(item))
    elif isinstance(value, dict) and len(line) > _MAX_LINE:
        yield f"{_flow(key)}:"
        yield from (f"  {text}" for field in value.items() for text in _block(*field))
    else:
        yield line


def _item_block(item: dict[str, Any]) -> Iterator[str]:
    item = {key: value for key, value in item.items() if (key, value) != ("operator", "Equal")}
    if len(line := f"- {_flow(item)}") <= _MAX_LINE:
        yield line
        return
    lines = (text for field in item.items() for text in _block(*field))
    yield from (f"{' ' if number else '-'} {text}" for number, text in enumerate(lines))


def _flow(value: Any) -> str:
    if isinstance(value, dict):
        return f"{{{', '.join(f'{_flow(key)}: {_flow(item)}' for key, item in value.items())}}}"
    if isinstance(value, list):
        return f"[{', '.join(map(_flow, value))}]"
    return value if isinstance(value, str) and _PLAIN.fullmatch(value) else json.dumps(value)


def source_row(source: ManagedBy) -> Row:
    """Return the row above a diff, which says where the change lasts."""
    return Row(Label.IN_GIT, f"{source.place}{source.on_patch}", without_patch=source.place)
