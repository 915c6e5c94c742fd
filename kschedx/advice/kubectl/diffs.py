"""Small YAML diffs that show the user what a fix changes in a manifest.

They are for people who keep their manifests in git, and are not input for `patch`. `diff_of`
compares two versions of a JSON object, and gives a heading and a few lines:

    Deployment web, spec:
    - replicas: 5
    + replicas: 3

The functions named `..._lines` yield (mark, text) pairs, where the mark is "+", "-" or a space.
"""

import json
from collections.abc import Iterator, Mapping, Sequence
from difflib import SequenceMatcher
from typing import Any, Final

from kschedx.advice.kubectl.as_written import ITEM_KEYS, ObjectChange
from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.nested_values import ABSENT
from kschedx.base.record import Record, replace
from kschedx.base.words import join_all
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.managed_by import ManagedBy
from kschedx.rows.row import Label, Row

_MAX_LINE: Final = 88
"""Number of characters up to which a value is written on one line."""
_PLAIN_SCALAR: Final = lazy_compile(
    r"(?!(?i:true|false|null|yes|no|on|off|y|n)$)[A-Za-z][\w./-]*|\d+[A-DF-Zmk]i?|\d+%"
)
"""Pattern of the strings that YAML reads as strings without quotes."""
_POD_SPEC: Final = "template.spec"


class Diff(Record):
    """A change of a manifest, as lines of YAML."""

    owner: str
    """The object whose manifest changes, such as "Deployment web"."""
    path: str
    """The field below which the lines belong, such as "spec.template.spec"."""
    lines: tuple[str, ...]
    """The lines. Each begins with "+" (add), "-" (remove) or a space (context)."""
    change: ObjectChange | None = None
    """What the diff shows, if it is made from kschedx's copy of an object; otherwise None."""

    @property
    def heading(self) -> str:
        """The heading of the diff, such as "Deployment web, spec.template.spec:"."""
        return f"{self.owner}, {self.path}:" if self.path else f"{self.owner}:"

    @property
    def row(self) -> Row:
        """The diff as a row of an answer, with the label "In git"."""
        return Row(Label.IN_GIT, "", (self.heading, *self.lines))


def with_each_diff_once(rows: Sequence[Row], diffs: Sequence[Diff]) -> Iterator[Row]:
    """Yield the rows of a fix, so that a diff which is equal for several objects is shown once.

    The first such diff is followed by "the same in ...". Only --details shows the others.
    """
    source_count = sum(row.label is Label.IN_GIT and bool(row.text) for row in rows)
    if source_count > 1:
        yield from rows  # each diff has to stay below the row that names its place in git
        return
    diffs_by_content: dict[tuple[str, tuple[str, ...]], list[Diff]] = {}
    for diff in dict.fromkeys(diffs):
        if diff.row in rows:
            diffs_by_content.setdefault((diff.path, diff.lines), []).append(diff)
    repeats_by_first_row = {first.row: repeats for first, *repeats in diffs_by_content.values()}
    hidden = {diff.row for repeats in repeats_by_first_row.values() for diff in repeats}
    for row in rows:
        yield row.as_detail() if row in hidden else row
        if others := repeats_by_first_row.get(row):
            yield Row(Label.IN_GIT, f"the same in {join_all([diff.owner for diff in others])}")


def diff_of(owner: str, before: Any, after: Any, path: str = "") -> Diff:
    """Return the difference between two versions of the JSON object at `path` in a manifest.

    `owner` names the manifest's object, such as "Deployment web". To keep the diff short, it starts
    at the deepest field that contains all changes.
    """
    while len(keys := changed_keys(before, after)) == 1:
        segment = keys[0]
        old = before.get(keys[0])
        new = after.get(keys[0])
        if segment in ("containers", "initContainers") and (pair := _only_changed_item(old, new)):
            old, new = pair
            segment += f"[{old.get('name', '')}]"
        if not (isinstance(old, dict) and isinstance(new, dict)):
            break
        if path.endswith(_POD_SPEC) and segment == "nodeSelector":
            break  # its entries mean little without their heading
        path = f"{path}.{segment}".removeprefix(".")
        before = old
        after = new
    lines = (f"{mark} {text}" for mark, text in _object_lines(before, after))
    return Diff(owner, path, tuple(lines))


def object_diff(owner: str, change: ObjectChange) -> Diff:
    """Return the diff of kschedx's copy of an object, which a diff of its manifest can replace."""
    return replace(diff_of(owner, change.before, change.after, change.path), change=change)


def diff_of_manifest(diff: Diff, manifests: Mapping[ObjectName, Any]) -> Diff:
    """Return the diff with the lines of the user's own manifest, if that is among `manifests`.

    The result has no lines if that manifest needs no change.
    """
    change = diff.change
    if change is None or change.name not in manifests:
        return diff
    return diff_of(diff.owner, *change.in_manifest(manifests[change.name]), change.path)


def field_diff(owner: str, path: str, before: Any, after: Any) -> Diff:
    """Return the change of one field, such as "spec.replicas". None stands for no value."""
    parent, _, name = path.rpartition(".")
    old = {} if before is None else {name: before}
    new = {} if after is None else {name: after}
    return diff_of(owner, old, new, parent)


def new_object_diff(kind: str, name: str, fields: Mapping[str, Any], path: str = "spec") -> Diff:
    """Return a diff that adds the fields of an object which the user has to create."""
    return diff_of(f"New {kind} {name}", {}, fields, path)


def changed_keys(before: Mapping[str, Any], after: Mapping[str, Any]) -> list[str]:
    """Return the keys whose values differ between two JSON objects."""
    return [key for key in {**before, **after} if before.get(key, ABSENT) != after.get(key, ABSENT)]


def _only_changed_item(before: Any, after: Any) -> tuple[Any, Any] | None:
    """Return the old and the new version of a list's item; None unless exactly one differs."""
    if not before or not after or len(before) != len(after):
        return None
    pairs = [(old, new) for old, new in zip(before, after, strict=True) if old != new]
    return pairs[0] if len(pairs) == 1 else None


def _object_lines(before: dict[str, Any], after: dict[str, Any]) -> Iterator[tuple[str, str]]:
    """Yield the diff lines for the changed keys of a JSON object."""
    for key in changed_keys(before, after):
        old = before.get(key, ABSENT)
        new = after.get(key, ABSENT)
        if isinstance(old, dict) and isinstance(new, dict):
            yield " ", f"{_inline_yaml(key)}:"
            yield from ((mark, f"  {text}") for mark, text in _object_lines(old, new))
        elif isinstance(old, list) and isinstance(new, list) and _holds_objects(old or new):
            yield " ", f"{_inline_yaml(key)}:"
            yield from _list_lines(old, new)
        else:
            if old is not ABSENT:
                yield "-", _one_line(f"{_inline_yaml(key)}: ", old)
            if new is not ABSENT:
                yield from (("+", text) for text in _field_block(key, new))


def _holds_objects(items: list[Any]) -> bool:
    return isinstance(items[0], dict)


def _list_lines(before: list[Any], after: list[Any]) -> Iterator[tuple[str, str]]:
    """Yield the diff lines for a list of objects, such as containers or tolerations."""
    is_reordered = len(before) == len(after) and all(item in after for item in before)
    # SequenceMatcher needs hashable items, so it compares their reprs.
    matcher = SequenceMatcher(None, list(map(repr, before)), list(map(repr, after)), autojunk=False)
    for operation, start, end, new_start, new_end in matcher.get_opcodes():
        old_items = before[start:end]
        new_items = after[new_start:new_end]
        if operation == "equal":
            if is_reordered:
                # Unchanged items are only shown if the reader needs them to see the new order.
                yield from ((" ", f"- {_identifying_line(item, item)}") for item in old_items)
        elif len(old_items) == len(new_items) and not is_reordered:
            for old_item, new_item in zip(old_items, new_items, strict=True):
                yield from _item_lines(old_item, new_item)
        else:
            yield from _removed_and_added_lines(old_items, new_items, before)
            # Without the item that follows it, an inserted one would seem to belong at the end.
            successor = before[end] if operation == "insert" and end < len(before) else {}
            if not is_reordered and (identity := _identifying_line(successor, successor)):
                yield " ", f"- {identity}"


def _removed_and_added_lines(
    removed: list[Any], added: list[Any], old_list: list[Any]
) -> Iterator[tuple[str, str]]:
    """Yield one line for each removed or moved list item, and the whole text of each new item."""
    for item in removed:
        yield "-", _short_item_line(item)
    for item in added:
        if item in old_list:
            yield "+", _short_item_line(item)
        else:
            yield from (("+", text) for text in _item_block(item))


def _short_item_line(item: dict[str, Any]) -> str:
    return f"- {_identifying_line(item, item) or _inline_yaml(item)}"


def _item_lines(before: dict[str, Any], after: dict[str, Any]) -> Iterator[tuple[str, str]]:
    """Yield the diff lines for one changed item of a list.

    A short item without a name is shown whole, in both versions. Otherwise only its changes are.
    """
    identity = _identifying_line(before, after)
    both_versions = [("-", f"- {_inline_yaml(before)}"), ("+", f"- {_inline_yaml(after)}")]
    values = *before.values(), *after.values()
    is_flat = not any(isinstance(value, dict | list) for value in values)
    if is_flat and not identity and all(len(line) <= _MAX_LINE for _, line in both_versions):
        yield from both_versions
        return
    yield " ", f"- {identity or '...'}"
    yield from ((mark, f"  {text}") for mark, text in _object_lines(before, after))


def _identifying_line(before: dict[str, Any], after: dict[str, Any]) -> str:
    """Return a YAML line that identifies a changed list item, such as "name: app", or else ""."""
    if name := before.get("metadata", {}).get("name"):
        return f"metadata: {_inline_yaml({'name': name})}"
    for key in ITEM_KEYS:
        if key in before and before[key] == after.get(key):
            return f"{key}: {_inline_yaml(before[key])}"
    return ""


def _one_line(start: str, value: Any) -> str:
    """Return `start` followed by the value, or by "..." if that is a long mapping or list."""
    line = start + _inline_yaml(value)
    return line if len(line) <= _MAX_LINE or not isinstance(value, dict | list) else f"{start}..."


def _field_block(key: str, value: Any) -> Iterator[str]:
    """Yield the YAML lines for one field. Long mappings and lists of objects take several lines."""
    line = f"{_inline_yaml(key)}: {_inline_yaml(value)}"
    if isinstance(value, list) and value and isinstance(value[0], dict):
        yield f"{_inline_yaml(key)}:"
        for item in value:
            yield from _item_block(item)
    elif isinstance(value, dict) and len(line) > _MAX_LINE:
        yield f"{_inline_yaml(key)}:"
        for inner_key, inner_value in value.items():
            yield from (f"  {text}" for text in _field_block(inner_key, inner_value))
    else:
        yield line


def _item_block(item: dict[str, Any]) -> Iterator[str]:
    """Yield the YAML lines for one item of a list. It takes one line if that is short enough."""
    # "Equal" is the default operator of a toleration.
    item = {key: value for key, value in item.items() if (key, value) != ("operator", "Equal")}
    line = f"- {_inline_yaml(item)}"
    if len(line) <= _MAX_LINE:
        yield line
        return
    prefix = "-"
    for key, value in item.items():
        for text in _field_block(key, value):
            yield f"{prefix} {text}"
            prefix = " "


def _inline_yaml(value: Any) -> str:
    """Return a value in YAML's flow style, such as `{cpu: 500m, memory: 1Gi}`."""
    if isinstance(value, dict):
        entries = ", ".join(
            f"{_inline_yaml(key)}: {_inline_yaml(item)}" for key, item in value.items()
        )
        return "{" + entries + "}"
    if isinstance(value, list):
        return f"[{', '.join(map(_inline_yaml, value))}]"
    return value if isinstance(value, str) and _PLAIN_SCALAR.fullmatch(value) else json.dumps(value)


def source_row(source: ManagedBy) -> Row:
    """Return the row above a diff that says where the manifest is kept, as in a Helm release.

    It also says what the deploy tool does to a direct patch.
    """
    return Row(Label.IN_GIT, f"{source.place}{source.on_patch}", text_without_patch=source.place)
