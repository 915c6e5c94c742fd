"""Odd values for objects: huge, negative, empty, of another type, twice, gone, circular."""

from __future__ import annotations

import copy
import json
from collections.abc import Callable
from random import Random
from typing import Any, Final

import msgspec.inspect as types

from kschedx.model.api.convert import type_info
from kschedx.model.snapshot.kinds import kind_of

Json = Any
Place = tuple[Json, Any]
"""A list or an object, and an index or a key in it."""

DIGITS: Final = "9" * 5000
_RAW: Final = "raw number: "
"""Starts a text that is written as a number: Python cannot write one of 5,000 digits."""

STRINGS: Final = (
    "",
    "0",
    " ",
    "-1",
    "/",
    "a/b/c",
    "*",
    "é\u202e\U0001f600",
    "\x00\x1b]0;x\x07\r\n",
    "\ud800",
    "$(id)",
    "{{ .Values.x }}",
    "x" * 5000,
    "2026-12-17T12:00:00Z",
    "9999-99-99T99:99:99Z",
    "0001-01-01T00:00:00Z",
    "Always",
    "100%",
    "-5%",
    "99999999999999999999%",
    "In",
    "Gt",
    "NoExecute",
    "default",
)
QUANTITIES: Final = (
    "",
    "0",
    "-1",
    "1e3",
    "1e400",
    "1e-400",
    "1n",
    "999Ei",
    "9223372036854775807",
    "-9223372036854775808",
    ".5Gi",
    DIGITS,
    f"0.{DIGITS}",
    f"1e{DIGITS}",
)
NUMBERS: Final = (
    0,
    1,
    -1,
    2,
    1000,
    100_000,
    2**31 - 1,
    2**31,
    -(2**31),
    2**63 - 1,
    2**63,
    10**25,
    0.5,
    1e300,
    _RAW + DIGITS,
    _RAW + "1e999",
)
OTHERS: Final[tuple[Json, ...]] = (
    None,
    True,
    False,
    0,
    1.5,
    "",
    "x",
    [],
    {},
    [None],
    [[]],
    {"": None},
    [{}],
)
INTEGERS: Final = (0, -1, 1, 2, 17, 2**31 - 1, -(2**31))
"""The extreme numbers that fit every field, so that they get past the reader."""
AMOUNTS: Final = ("0", "-1", "1n", "1m", "1e18", "1e400", "7Ei", "999Ei", "9223372036854775807")
NAMES: Final = (
    "a/b",
    "-",
    "--all",
    "..",
    "0",
    "a-",
    "a-0",
    "a--1",
    "a-99999999999999999999",
    "a-\u00b2",
    "a.b.c",
    "A B",
    "a:b,c=d",
    "{0}%s\\",
    "[b]'\"<",
    "(*",
    "\u00e9\u202e\n",
    "x" * 253,
    "default",
    "kube-system",
)
_WITH_RESOURCES: Final = ("allocatable", "capacity", "hard", "limits", "requests", "used")
MOST_COPIES: Final = 3000


def written(value: Json) -> str:
    """JSON, with numbers that Python cannot hold."""
    text = json.dumps(value)
    return text.replace(f'"{_RAW}{DIGITS}"', DIGITS).replace(f'"{_RAW}1e999"', "1e999")


def mutate(draw: Random, document: Json) -> bool:
    """Change a document in place. Return whether that may have multiplied its size."""
    places: list[Place] = []
    _collect(document, places)
    if not places:
        return False
    parent, key = draw.choice(places)
    change = draw.choices(_CHANGES, _WEIGHTS)[0]
    change(draw, parent, key, places)
    return change in (_repeated, _copied, _renamed)


def _collect(value: Json, places: list[Place]) -> None:
    for key, part in enumerate(value) if isinstance(value, list) else value.items():
        places.append((value, key))
        if isinstance(part, (dict, list)):
            _collect(part, places)


def _same_type(draw: Random, parent: Json, key: Any, places: list[Place]) -> None:
    """Another value of the same type."""
    old = parent[key]
    if isinstance(old, bool):
        parent[key] = not old
    elif isinstance(old, int | float):
        parent[key] = draw.choice(NUMBERS)
    elif isinstance(old, str):
        parent[key] = draw.choice(QUANTITIES if old[:1].isdigit() else STRINGS)
    else:
        _emptied(draw, parent, key, places)


def _emptied(draw: Random, parent: Json, key: Any, places: list[Place]) -> None:
    parent[key] = type(parent[key])() if parent[key] is not None else None


def _another_type(draw: Random, parent: Json, key: Any, places: list[Place]) -> None:
    parent[key] = draw.choice(OTHERS)


def _deleted(draw: Random, parent: Json, key: Any, places: list[Place]) -> None:
    del parent[key]


def _copied(draw: Random, parent: Json, key: Any, places: list[Place]) -> None:
    """The value of another place with the same key: names refer to themselves and to each other."""
    same = [p[k] for p, k in places if k == key and isinstance(k, str)]
    parent[key] = copy.deepcopy(draw.choice(same or [parent[key]]))


def _repeated(draw: Random, parent: Json, key: Any, places: list[Place]) -> None:
    """The same item many times, or many keys with the same value."""
    value = parent[key]
    many = draw.choice((1, 2, 50, MOST_COPIES))
    if len(json.dumps(value)) * many > 2_000_000:
        many = 2
    if isinstance(parent, list):
        parent.extend([value] * many)
    elif isinstance(value, list) and value:
        value.extend([value[0]] * many)
    else:
        parent.update({f"{key}-{number}": value for number in range(many)})


def _extreme(draw: Random, parent: Json, key: Any, places: list[Place]) -> None:
    """An extreme count or amount, in one object or in all that have the field."""
    numbers = [(p, k) for p, k in places if type(p[k]) is int]
    amounts = [(p, k) for p in _resources(places) for k in p]
    found, values = draw.choice(((numbers, INTEGERS), (amounts, AMOUNTS)))
    value = draw.choice(values)
    for holder, name in _one_or_all(draw, found):
        holder[name] = value


def _without_resource(draw: Random, parent: Json, key: Any, places: list[Place]) -> None:
    """A resource such as cpu is missing, in one list of resources or in all."""
    for holder, name in _one_or_all(draw, [(p, k) for p in _resources(places) for k in p]):
        holder.pop(name, None)


def _without_objects(draw: Random, parent: Json, key: Any, places: list[Place]) -> None:
    """An object is missing, or all of its kind."""
    items = places[0][0]
    kinds = [item.get("kind") if isinstance(item, dict) else None for item in items]
    at, takes_all = draw.randrange(len(items)), draw.random() < 0.5
    gone = {n for n, kind in enumerate(kinds) if n == at or (takes_all and kind == kinds[at])}
    items[:] = [item for n, item in enumerate(items) if n not in gone]


def _renamed(draw: Random, parent: Json, key: Any, places: list[Place]) -> None:
    """An odd name, wherever the old one stands: what refers to it still does."""
    names = [p[k] for p, k in places if k in ("name", "namespace") and isinstance(p[k], str)]
    old, new = draw.choice(names or ["default"]), draw.choice(NAMES)
    for holder, name in places:
        if holder[name] == old:
            holder[name] = new


def _resources(places: list[Place]) -> list[Json]:
    return [p[k] for p, k in places if k in _WITH_RESOURCES and isinstance(p[k], dict)]


def _one_or_all(draw: Random, found: list[Place]) -> list[Place]:
    """One of the places, or all with its key. A rare key is as likely as a common one."""
    if not found:
        return []
    key = draw.choice(list(dict.fromkeys(key for _, key in found)))
    same = [place for place in found if place[1] == key]
    return draw.choice((same, [draw.choice(same)]))


def _added(draw: Random, parent: Json, key: Any, places: list[Place]) -> None:
    """A field that kschedx knows, with any value of its type, in one of the objects."""
    objects = [p[k] for p, k in places if isinstance(p[k], dict) and "kind" in p[k]]
    known = [(o, kind) for o in objects if (kind := _type_of(o)) is not None]
    if known:
        target, kind = draw.choice(known)
        _add(draw, target, kind)


def _type_of(value: Json) -> types.StructType | None:
    names = value.get("apiVersion"), value.get("kind")
    kind = kind_of(*names) if all(isinstance(name, str) for name in names) else None
    found = type_info(kind.type) if kind is not None else None
    return found if isinstance(found, types.StructType) else None


def _add(draw: Random, target: Json, kind: types.StructType) -> None:
    """Go down a few levels and set a field there."""
    field = draw.choice(kind.fields) if kind.fields else None
    if field is None:
        return
    present = target.get(field.encode_name)
    wanted = _without_none(field.type)
    if isinstance(wanted, types.StructType) and isinstance(present, dict) and draw.random() < 0.9:
        _add(draw, present, wanted)
    else:
        target[field.encode_name] = _value(draw, wanted, 5)


def _without_none(kind: types.Type) -> types.Type:
    if isinstance(kind, types.UnionType):
        return next(t for t in kind.types if not isinstance(t, types.NoneType))
    return kind


def _value(draw: Random, kind: types.Type, depth: int) -> Json:
    kind = _without_none(kind)
    if isinstance(kind, types.StructType):
        fields = [f for f in kind.fields if depth > 0 and draw.random() < 0.6]
        return {f.encode_name: _value(draw, f.type, depth - 1) for f in fields}
    if isinstance(kind, types.VarTupleType):
        return [_value(draw, kind.item_type, depth - 1) for _ in range(draw.randrange(4))]
    if isinstance(kind, types.DictType):
        keys = draw.sample(("cpu", "memory", "app", "kubernetes.io/hostname", "x.y/z", ""), 2)
        return {key: _value(draw, kind.value_type, depth - 1) for key in keys}
    if isinstance(kind, types.IntType):
        return draw.choice(NUMBERS)
    if isinstance(kind, types.BoolType):
        return draw.random() < 0.5
    return draw.choice(draw.choice((STRINGS, QUANTITIES)))


_Change = Callable[[Random, Json, Any, list[Place]], None]
_CHANGES: Final[tuple[_Change, ...]] = (
    _same_type,
    _emptied,
    _another_type,
    _deleted,
    _copied,
    _repeated,
    _added,
    _extreme,
    _without_resource,
    _without_objects,
    _renamed,
)
_WEIGHTS: Final = (8, 1, 1, 2, 3, 2, 8, 8, 3, 3, 4)
