"""The changes of built-in objects that the API server refuses, as recorded from real servers.

`python -m tests.judges.updates record` writes the table beside this file, one release at a time.
In a path, "*" stands for any item of a list, any key of a map, or any field without a row.
"""

from __future__ import annotations

import json
from collections.abc import Callable, Iterator, Mapping
from functools import cache
from typing import Any, Final

from kschedx.base.record import Record, field
from kschedx.model.api.field_paths import Path
from kschedx.model.api.schema import Value, read_generated_table
from kschedx.model.snapshot.admission.stored_template import normalize_pod_spec
from kschedx.model.snapshot.custom_resources import value_at
from kschedx.replay.apiserver.differences import FieldChange
from kschedx.replay.apiserver.merge import differs

UPDATES: Final = "refused_updates.tsv"
"""The table with the columns kind, state, path, fact, value and releases."""
ANY: Final = "*"
ALL: Final = "all"
"""The action that stands for every change of a field, and of all below it that has no row."""
Refuses = Callable[[Path, str], bool]
"""A function that tells whether an action on a path is refused.

The actions are add, remove, change, raise, lower and reorder.
"""


class UpdateRules(Record):
    """What one release refuses in an update of one kind."""

    refused: Mapping[str, Mapping[Path, list[str]]] = field(default_factory=dict)
    """For each state of the old object, the actions that are refused on each path.

    A state is a condition, such as "spec.suspend=true". The empty one applies if no other does.
    """
    defaults: Mapping[Path, Value] = field(default_factory=dict)
    """For the path of each object, the values that the server fills into it."""
    keeps_empty: frozenset[Path] = frozenset()
    """The fields in which an empty value, such as false, differs from no value."""

    def as_stored(self, value: Any, path: Path = ()) -> Any:
        """Return a manifest with the server's defaults, and without the empty values it drops."""
        if isinstance(value, list):
            return [self.as_stored(item, (*path, ANY)) for item in value]
        if not isinstance(value, dict):
            return value
        stored = dict(self.defaults.get(path, {}))
        if "containers" in value and path[-1:] == ("spec",):
            return stored | normalize_pod_spec(value)
        for name, written in value.items():
            child = (*path, name)
            part = self.as_stored(written, child)
            kept = child in self.keeps_empty or (*path, ANY) in self.keeps_empty
            if part or (kept and part is not None):
                stored[name] = part
        return stored

    def with_rules(self, value: Any, path: Path = ()) -> Any:
        """Return an object without the fields, and those of its spec, that may change freely."""
        rows = {row: actions for rows in self.refused.values() for row, actions in rows.items()}
        if not isinstance(value, dict) or ALL in rows.get(path, ()) or (*path, ANY) in rows:
            return value
        kept = {name: part for name, part in value.items() if (*path, name) in rows}
        if "spec" in kept and not path:
            kept["spec"] = self.with_rules(kept["spec"], ("spec",))
        return kept

    def refused_changes(self, old: Value, new: Value) -> Iterator[FieldChange]:
        """Yield the refused changes between two objects, both in the form of `as_stored`."""
        state = next(
            (state for state in self.refused if state and is_in_state(old, state)),
            "",
        )
        rows = self.refused.get(state, {})

        def refuses(path: Path, action: str) -> bool:
            row: Path = ()
            for key in path:
                below = next((child for k in (key, ANY) if (child := (*row, k)) in rows), None)
                if below is None:
                    return ALL in rows.get(row, ())
                row = below
            return not {ALL, action}.isdisjoint(rows.get(row, ()))

        return changes(old, new, refuses) if rows else iter(())


def is_in_state(item: Value, state: str) -> bool:
    """Return whether an object meets a condition: "PATH=JSON", or "PATH" for any value."""
    path, _, wanted = state.partition("=")
    value = value_at(item, path)
    return bool(value == json.loads(wanted) if wanted else value)


def changes(old: Any, new: Any, refuses: Refuses, path: Path = ()) -> Iterator[FieldChange]:
    """Yield the innermost fields that differ between two values in a way that is refused."""
    if old == new:
        return
    if isinstance(old, dict) and isinstance(new, dict):
        for key in sorted(old.keys() | new.keys(), key=str):
            yield from changes(old.get(key), new.get(key), refuses, (*path, str(key)))
    elif isinstance(old, list) and isinstance(new, list):
        yield from _list_changes(old, new, refuses, path)
    elif differs(old, new) and refuses(path, _action(old, new)):
        yield _first_value(FieldChange(path, old, new))


def _first_value(change: FieldChange) -> FieldChange:
    """Narrow the addition or removal of an object to its first value, which a message can show."""
    whole = change.old or change.new
    if None not in (change.old, change.new) or not isinstance(whole, dict) or not whole:
        return change
    key = min(whole, key=str)
    old, new = (side and side[key] for side in (change.old, change.new))
    return _first_value(FieldChange((*change.path, str(key)), old, new))


def _action(old: Any, new: Any) -> str:
    if old is None or new is None:
        return "add" if old is None else "remove"
    if isinstance(old, int) and isinstance(new, int):
        return "raise" if new > old else "lower"
    return "change"


def _list_changes(
    old: list[Any], new: list[Any], refuses: Refuses, path: Path
) -> Iterator[FieldChange]:
    """Yield the refused changes inside the items if these keep their names, or else the list."""
    names = [list(map(_name_of, entries)) for entries in (old, new)]
    if names[0] == names[1] and all(names[0]):
        for name, one, other in zip(names[0], old, new, strict=True):
            yield from changes(one, other, refuses, (*path, f"[{name}]"))
    elif _refuses_items(old, new, refuses, path):
        yield FieldChange(path, *(names if all((*names[0], *names[1])) else (old, new)))


def _name_of(item: Any) -> Any:
    return value_at(item, "metadata.name") or value_at(item, "name")


def _refuses_items(old: list[Any], new: list[Any], refuses: Refuses, path: Path) -> bool:
    """Return whether no pairing of the old and the new items explains the change as allowed."""
    gone = []
    added = list(new)
    for item in old:
        if item in added:
            added.remove(item)
        else:
            gone.append(item)
    if all(item in new for item in gone) and all(item in old for item in added):
        return len(old) == len(new) and refuses(path, "reorder")  # a repeated item may be merged
    inner = (*path, ANY)
    surplus = len(added) - len(gone)
    if surplus and refuses(inner, "add" if surplus > 0 else "remove"):
        return True
    edited = sum(
        any(next(changes(one, other, refuses, inner), None) is None for other in added)
        for one in gone
    )
    return edited < min(len(gone), len(added))


@cache
def update_rules(kind: str, minor: int) -> UpdateRules:
    """Return the rules of Kubernetes 1.<minor> for a kind. An unknown kind has none."""
    refused: dict[str, dict[Path, list[str]]] = {}
    defaults: dict[Path, Value] = {}
    keeps_empty = set()
    for its_kind, state, dotted, fact, value, minors in read_generated_table(__name__, UPDATES):
        if its_kind != kind or str(minor) not in minors.split(","):
            continue
        path = tuple(dotted.split("."))
        if fact == "refuses":
            rows = refused.setdefault(state, {})
            rows[path] = value.split(",")
            for length in range(1, len(path)):
                rows.setdefault(path[:length], [])
        elif fact == "default":
            defaults.setdefault(path[:-1], {})[path[-1]] = json.loads(value)
        else:
            keeps_empty.add(path)
    return UpdateRules(refused, defaults, frozenset(keeps_empty))
