"""Expands CEL macros, such as all() and has(), into loops, presence tests and calls.

Upstream: cel-go parser/macro.go, ext/comprehensions.go, ext/bindings.go, ext/lists.go,
cel/library.go (v0.26.0).
Differences: none.
"""

from collections.abc import Callable
from typing import Final

from kschedx.model.cel import tree
from kschedx.model.cel.errors import SourceError
from kschedx.model.cel.tree import (
    ACCUMULATOR,
    Call,
    Expr,
    Fold,
    ListOf,
    Literal,
    MapOf,
    Name,
    Select,
    SourcePosition,
)

_TO_SORT: Final = "@sorted"


def expand_macro(call: Call) -> Expr:
    """Expand a call if it is a macro, and otherwise return it unchanged.

    Raises SourceError if the macro is used incorrectly.
    """
    target = call.target
    args = call.args
    if target is None:
        return _has(call) if (call.function, len(args)) == ("has", 1) else call
    if call.function == "bind" and isinstance(target, Name) and target.name == "cel":
        if len(args) != 3:  # noqa: PLR2004 - cel.bind(name, value, expression)
            return call
        name = _name(args[0], "cel.bind() variable names must be simple identifiers")
        return _expand_bind(call.place, name, args[1], args[2])
    macro, arities = _MACROS.get(call.function, (None, ()))
    return macro(call, target) if macro and len(args) in arities else call


def _name(node: Expr, problem: str) -> str:
    if not isinstance(node, Name):
        raise SourceError(node.place.at, problem)
    if node.name == "__result__":
        raise SourceError(node.place.at, "iteration variable overwrites accumulator variable")
    return node.name


def _has(call: Call) -> Expr:
    field = call.args[0]
    if not isinstance(field, Select):
        raise SourceError(field.place.at, "invalid argument to has() macro")
    return Select(call.place, field.operand, field.field, test=True)


def _expand_bind(place: SourcePosition, name: str, value: Expr, result: Expr) -> Expr:
    """Expand `cel.bind(name, value, result)` into a loop over an empty list.

    The loop's accumulator is called `name` and starts as `value`, so that `result` can read it.
    """
    nothing = ListOf(place, ())
    never = Literal(place, value=False)
    return Fold(place, nothing, "#unused", "", name, value, never, Name(place, name), result)


class _Loop:
    """Builds the loop that a macro such as all() or map() expands to."""

    def __init__(self, call: Call, target: Expr, *, two: bool) -> None:
        self.place = call.place
        self.target = target
        any_list = call.function in ("map", "filter", "sortBy")
        problem = "argument is not an identifier" if any_list else "argument must be a simple name"
        self.names = [_name(arg, problem) for arg in call.args[: 2 if two else 1]]
        if two and self.names[0] == self.names[1]:
            at = call.args[1].place.at
            raise SourceError(at, f"duplicate variable name: {self.names[0]}")
        self.total = Name(call.place, ACCUMULATOR)

    def literal(self, value: object) -> Expr:
        return Literal(self.place, value)

    def call(self, function: str, *args: Expr) -> Expr:
        return Call(self.place, function, None, args)

    def fold(self, start: Expr, condition: Expr, step: Expr, result: Expr | None = None) -> Expr:
        variable, second = (*self.names, "")[:2]
        return Fold(
            self.place,
            self.target,
            variable,
            second,
            ACCUMULATOR,
            start,
            condition,
            step,
            result or self.total,
        )

    def collect(self, start: Expr, step: Expr, only_if: Expr | None) -> Expr:
        """Return a loop whose accumulator starts as `start` and is updated by `step` for each item.

        Items for which `only_if` is false are skipped.
        """
        if only_if is not None:
            step = self.call(tree.IF, only_if, step, self.total)
        return self.fold(start, self.literal(value=True), step)

    def append(self, item: Expr) -> Expr:
        return self.call("_+_", self.total, ListOf(self.place, (item,)))


def _all(call: Call, target: Expr) -> Expr:
    loop = _Loop(call, target, two=len(call.args) > 2)  # noqa: PLR2004
    go_on = loop.call(tree.NOT_FALSE, loop.total)
    return loop.fold(
        loop.literal(value=True), go_on, loop.call(tree.AND, loop.total, call.args[-1])
    )


def _exists(call: Call, target: Expr) -> Expr:
    loop = _Loop(call, target, two=len(call.args) > 2)  # noqa: PLR2004
    go_on = loop.call(tree.NOT_FALSE, loop.call(tree.NOT, loop.total))
    return loop.fold(
        loop.literal(value=False), go_on, loop.call(tree.OR, loop.total, call.args[-1])
    )


def _exists_one(call: Call, target: Expr) -> Expr:
    loop = _Loop(call, target, two=len(call.args) > 2)  # noqa: PLR2004
    one = loop.literal(1)
    step = loop.call(tree.IF, call.args[-1], loop.call("_+_", loop.total, one), loop.total)
    result = loop.call("_==_", loop.total, one)
    return loop.fold(loop.literal(0), loop.literal(value=True), step, result)


def _map(call: Call, target: Expr) -> Expr:
    loop = _Loop(call, target, two=False)
    only_if = call.args[1] if len(call.args) > 2 else None  # noqa: PLR2004
    return loop.collect(ListOf(call.place, ()), loop.append(call.args[-1]), only_if)


def _filter(call: Call, target: Expr) -> Expr:
    loop = _Loop(call, target, two=False)
    return loop.collect(ListOf(call.place, ()), loop.append(call.args[0]), call.args[1])


def _transform_list(call: Call, target: Expr) -> Expr:
    loop = _Loop(call, target, two=True)
    only_if = call.args[2] if len(call.args) > 3 else None  # noqa: PLR2004
    return loop.collect(ListOf(call.place, ()), loop.append(call.args[-1]), only_if)


def _transform_map(call: Call, target: Expr) -> Expr:
    loop = _Loop(call, target, two=True)
    only_if = call.args[2] if len(call.args) > 3 else None  # noqa: PLR2004
    key = () if call.function == "transformMapEntry" else (Name(call.place, loop.names[0]),)
    step = loop.call("cel.@mapInsert", loop.total, *key, call.args[-1])
    return loop.collect(MapOf(call.place, ()), step, only_if)


def _sort_by(call: Call, target: Expr) -> Expr:
    source = Name(call.place, _TO_SORT)
    keys = _map(call, source)
    result = Call(call.place, "@sortByAssociatedKeys", source, (keys,))
    return _expand_bind(call.place, _TO_SORT, target, result)


def _opt_map(call: Call, target: Expr) -> Expr:
    place = call.place
    flat = call.function == "optFlatMap"
    name = _name(call.args[0], f"{call.function}() variable name must be a simple identifier")
    value = _expand_bind(place, name, Call(place, "value", target, ()), call.args[1])
    found = value if flat else Call(place, "optional.of", None, (value,))
    present = Call(place, "hasValue", target, ())
    return Call(place, tree.IF, None, (present, found, Call(place, "optional.none", None, ())))


_MACROS: Final[dict[str, tuple[Callable[[Call, Expr], Expr], tuple[int, ...]]]] = {
    "all": (_all, (2, 3)),
    "exists": (_exists, (2, 3)),
    "exists_one": (_exists_one, (2, 3)),
    "existsOne": (_exists_one, (2, 3)),
    "map": (_map, (2, 3)),
    "filter": (_filter, (2,)),
    "transformList": (_transform_list, (3, 4)),
    "transformMap": (_transform_map, (3, 4)),
    "transformMapEntry": (_transform_map, (3, 4)),
    "sortBy": (_sort_by, (2,)),
    "optMap": (_opt_map, (2,)),
    "optFlatMap": (_opt_map, (2,)),
}
"""The function that expands each macro, and the numbers of arguments that make a call a macro."""
