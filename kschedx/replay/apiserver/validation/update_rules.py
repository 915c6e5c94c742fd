"""The changes of built-in objects that the API server refuses, as recorded from real servers.

This answers whether a field is immutable, such as `roleRef` in a RoleBinding. A row of the table
`refused_updates.tsv` has a path and the "actions" that are refused there: add, remove, change,
raise, lower or reorder. Other rows have the server's defaults, so that a manifest which only spells
out a default does not count as a change.

`python -m tests.judges.updates record` writes the table, one release at a time. In a path, "*"
stands for any item of a list, any key of a map, or any field that has no row of its own.
"""

import json
from collections.abc import Callable, Iterator, Mapping
from functools import cache
from typing import Any, Final

from kschedx.base.nested_values import Address, value_at
from kschedx.base.record import Record, field
from kschedx.model.api.schema import Value, read_generated_table
from kschedx.model.snapshot.admission.stored_template import normalize_pod_spec
from kschedx.replay.apiserver.merging.differences import FieldChange
from kschedx.replay.apiserver.merging.merge import values_differ

UPDATES_TABLE: Final = "refused_updates.tsv"
"""The table with the columns kind, state, path, fact, value and releases."""
ANY: Final = "*"
ALL: Final = "all"
"""The action that stands for any change of a field, including inner fields that have no row."""
Refuses = Callable[[Address[str], str], bool]
"""A function that tells whether an action on a path is refused.

The actions are add, remove, change, raise, lower and reorder.
"""


class UpdateRules(Record):
    """What one release refuses in an update of one kind."""

    refused: Mapping[str, Mapping[Address[str], list[str]]] = field(default_factory=dict)
    """For each state of the old object, the actions that are refused on each path.

    A state is a condition, such as "spec.suspend=true". The empty state applies if no other does.
    The parents of each path are also listed, without actions.
    """
    defaults: Mapping[Address[str], Value] = field(default_factory=dict)
    """For the path of each nested object, the default values of its fields."""
    keeps_empty: frozenset[Address[str]] = frozenset()
    """The fields in which an empty value, such as false, differs from no value."""

    def as_stored(self, value: Any, path: Address[str] = ()) -> Any:
        """Return a manifest with the server's defaults, and without the empty values it drops."""
        if isinstance(value, list):
            return [self.as_stored(item, (*path, ANY)) for item in value]
        if not isinstance(value, dict):
            return value
        stored = dict(self.defaults.get(path, {}))
        is_pod_spec = "containers" in value and path[-1:] == ("spec",)
        if is_pod_spec:
            return stored | normalize_pod_spec(value)
        for name, written in value.items():
            child_path = (*path, name)
            child = self.as_stored(written, child_path)
            keeps_empty = child_path in self.keeps_empty or (*path, ANY) in self.keeps_empty
            if child or (keeps_empty and child is not None):
                stored[name] = child
        return stored

    def only_fields_with_rules(self, value: Any, path: Address[str] = ()) -> Any:
        """Return an object with only those top-level fields and spec fields that have rules.

        The other fields may change freely, so they need not be compared.
        """
        rows: dict[Address[str], list[str]] = {}
        for rows_of_state in self.refused.values():
            rows.update(rows_of_state)
        covers_all_fields = ALL in rows.get(path, ()) or (*path, ANY) in rows
        if not isinstance(value, dict) or covers_all_fields:
            return value
        kept = {name: child for name, child in value.items() if (*path, name) in rows}
        if "spec" in kept and not path:
            kept["spec"] = self.only_fields_with_rules(kept["spec"], ("spec",))
        return kept

    def refused_changes(self, old: Value, new: Value) -> Iterator[FieldChange]:
        """Yield the refused changes between two objects, both in the form of `as_stored`."""
        matching_states = (state for state in self.refused if state and is_in_state(old, state))
        rows = self.refused.get(next(matching_states, ""), {})

        def refuses(path: Address[str], action: str) -> bool:
            # Follow the path through the rows. A row for the exact key wins over one with "*".
            row: Address[str] = ()
            for key in path:
                if (*row, key) in rows:
                    row = (*row, key)
                elif (*row, ANY) in rows:
                    row = (*row, ANY)
                else:  # The field has no row, so the nearest enclosing row decides.
                    return ALL in rows.get(row, ())
            refused_actions = rows.get(row, ())
            return ALL in refused_actions or action in refused_actions

        return find_refused_changes(old, new, refuses) if rows else iter(())


def is_in_state(item: Value, state: str) -> bool:
    """Return whether an object meets a condition: "PATH=JSON", or "PATH" for any value."""
    path, _, wanted = state.partition("=")
    value = value_at(item, path)
    return bool(value == json.loads(wanted) if wanted else value)


def find_refused_changes(
    old: Any, new: Any, refuses: Refuses, path: Address[str] = ()
) -> Iterator[FieldChange]:
    """Yield the innermost fields that differ between two values in a way that is refused."""
    if old == new:
        return
    if isinstance(old, dict) and isinstance(new, dict):
        for key in sorted(old.keys() | new.keys(), key=str):
            yield from find_refused_changes(old.get(key), new.get(key), refuses, (*path, str(key)))
    elif isinstance(old, list) and isinstance(new, list):
        yield from _list_changes(old, new, refuses, path)
    elif values_differ(old, new) and refuses(path, _action(old, new)):
        yield _narrow_to_first_value(FieldChange(path, old, new))


def _narrow_to_first_value(change: FieldChange) -> FieldChange:
    """Narrow the addition or removal of an object to its first value, which a message can show."""
    is_addition_or_removal = change.old is None or change.new is None
    mapping = change.old or change.new
    if not (is_addition_or_removal and isinstance(mapping, dict) and mapping):
        return change
    key = min(mapping, key=str)
    old = change.old and change.old[key]
    new = change.new and change.new[key]
    return _narrow_to_first_value(FieldChange((*change.path, str(key)), old, new))


def _action(old: Any, new: Any) -> str:
    """Return the table's name for the change from `old` to `new`."""
    if old is None or new is None:
        return "add" if old is None else "remove"
    if isinstance(old, int) and isinstance(new, int):
        return "raise" if new > old else "lower"
    return "change"


def _list_changes(
    old: list[Any], new: list[Any], refuses: Refuses, path: Address[str]
) -> Iterator[FieldChange]:
    """Yield the refused changes between two lists.

    If the items have the same names in the same order, they are compared one by one. Otherwise the
    list counts as one change.
    """
    old_names = [_name_of(item) for item in old]
    new_names = [_name_of(item) for item in new]
    if old_names == new_names and all(old_names):
        for name, old_item, new_item in zip(old_names, old, new, strict=True):
            yield from find_refused_changes(old_item, new_item, refuses, (*path, f"[{name}]"))
    elif _refuses_items(old, new, refuses, path):
        if all(old_names) and all(new_names):  # A message can show names, but not whole items.
            yield FieldChange(path, old_names, new_names)
        else:
            yield FieldChange(path, old, new)


def _name_of(item: Any) -> Any:
    return value_at(item, "metadata.name") or value_at(item, "name")


def _refuses_items(old: list[Any], new: list[Any], refuses: Refuses, path: Address[str]) -> bool:
    """Return whether the change of a list is refused, if its items cannot be paired by name.

    It is accepted if it can be explained by additions, removals and edits that are allowed.
    """
    removed = []
    added = list(new)
    for item in old:
        if item in added:
            added.remove(item)
        else:
            removed.append(item)
    has_same_items = all(item in new for item in removed) and all(item in old for item in added)
    if has_same_items:
        # If the lengths differ, an item is repeated, and the server may merge the copies.
        return len(old) == len(new) and refuses(path, "reorder")

    item_path = (*path, ANY)
    growth = len(added) - len(removed)
    if growth and refuses(item_path, "add" if growth > 0 else "remove"):
        return True

    def is_allowed_edit(old_item: Any, new_item: Any) -> bool:
        return next(find_refused_changes(old_item, new_item, refuses, item_path), None) is None

    # The growth is allowed. Each remaining pair of a removed and an added item must be an edit.
    allowed_edits = 0
    for old_item in removed:
        if any(is_allowed_edit(old_item, new_item) for new_item in added):
            allowed_edits += 1
    return allowed_edits < min(len(removed), len(added))


@cache
def update_rules(kind: str, minor: int) -> UpdateRules:
    """Return the rules of Kubernetes 1.<minor> for a kind. An unknown kind has none."""
    refused: dict[str, dict[Address[str], list[str]]] = {}
    defaults: dict[Address[str], Value] = {}
    keeps_empty = set()
    for row_kind, state, dotted_path, fact, value, minors in read_generated_table(
        __name__, UPDATES_TABLE
    ):
        if row_kind != kind or str(minor) not in minors.split(","):
            continue
        path = tuple(dotted_path.split("."))
        if fact == "refuses":
            rows = refused.setdefault(state, {})
            rows[path] = value.split(",")
            # List the parents too, so that a path can be followed one key at a time.
            for length in range(1, len(path)):
                rows.setdefault(path[:length], [])
        elif fact == "default":
            defaults.setdefault(path[:-1], {})[path[-1]] = json.loads(value)
        else:  # the fact is "keeps"
            keeps_empty.add(path)
    return UpdateRules(refused, defaults, frozenset(keeps_empty))
