"""Expands CEL macros, such as all() and has(), into loops, presence tests and calls.

A macro looks like a call, but the parser replaces it with other nodes of the syntax tree. Most
macros become a `Fold`, which is a loop that updates one variable, the accumulator. For example,
`items.all(x, x > 0)` becomes a loop whose accumulator starts as true, and is set to
`accumulator && x > 0` for each item.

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

_SORT_INPUT: Final = "@sorted"
"""The hidden variable that holds the list in sortBy(). No user's variable can have this name."""


def expand_macro(call: Call) -> Expr:
    """Expand a call if it is a macro, and otherwise return it unchanged.

    Raises SourceError if the macro is used incorrectly.
    """
    target = call.target
    args = call.args
    if target is None:  # has() is the only macro that is not written as a method
        is_has_macro = call.function == "has" and len(args) == 1
        return _expand_has(call) if is_has_macro else call
    if call.function == "bind" and isinstance(target, Name) and target.name == "cel":
        if len(args) != 3:  # noqa: PLR2004 - cel.bind(name, value, expression)
            return call
        name = _variable_name(args[0], "cel.bind() variable names must be simple identifiers")
        return _expand_bind(call.place, name, args[1], args[2])
    expand, argument_counts = _MACROS.get(call.function, (None, ()))
    return expand(call, target) if expand and len(args) in argument_counts else call


def _variable_name(node: Expr, problem: str) -> str:
    """Return the name of the variable that a macro declares, such as the x in `all(x, ...)`.

    Raises SourceError with the message `problem` if the node is not a plain name.
    """
    if not isinstance(node, Name):
        raise SourceError(node.place.error_offset, problem)
    if node.name == "__result__":  # cel-go reserves this name for the accumulator
        raise SourceError(
            node.place.error_offset, "iteration variable overwrites accumulator variable"
        )
    return node.name


def _expand_has(call: Call) -> Expr:
    """Expand `has(a.b)` into a field selection that only tests whether the field exists."""
    field = call.args[0]
    if not isinstance(field, Select):
        raise SourceError(field.place.error_offset, "invalid argument to has() macro")
    return Select(call.place, field.operand, field.field, is_presence_test=True)


def _expand_bind(place: SourcePosition, name: str, value: Expr, result: Expr) -> Expr:
    """Expand `cel.bind(name, value, result)` into a loop over an empty list.

    The loop's accumulator is called `name` and starts as `value`, so that `result` can read it.
    """
    empty_list = ListOf(place, ())
    condition = Literal(place, value=False)
    no_second_variable = ""
    step = Name(place, name)  # never runs, as the list is empty
    # `explain.py` recognizes this loop by its variable "#unused".
    return Fold(
        place, empty_list, "#unused", no_second_variable, name, value, condition, step, result
    )


class _LoopBuilder:
    """Builds the loop that a macro such as all() or map() expands to."""

    def __init__(self, call: Call, target: Expr, *, two_variables: bool) -> None:
        """Read the loop variables from the first one or two arguments of the macro's call.

        `target` is the list or map to loop over.
        """
        self.place = call.place
        self.target = target
        # Upstream words this error differently from macro to macro.
        if call.function in ("map", "filter", "sortBy"):
            problem = "argument is not an identifier"
        else:
            problem = "argument must be a simple name"
        variable_count = 2 if two_variables else 1
        self.variables = [_variable_name(arg, problem) for arg in call.args[:variable_count]]
        if two_variables and self.variables[0] == self.variables[1]:
            offset = call.args[1].place.error_offset
            raise SourceError(offset, f"duplicate variable name: {self.variables[0]}")
        self.accumulator = Name(call.place, ACCUMULATOR)

    def literal(self, value: object) -> Expr:
        return Literal(self.place, value)

    def call(self, function: str, *args: Expr) -> Expr:
        return Call(self.place, function, None, args)

    def fold(self, start: Expr, condition: Expr, step: Expr, result: Expr | None = None) -> Expr:
        """Return a loop that sets the accumulator to `step` for each item while `condition` holds.

        The accumulator starts as `start`. The loop's value is `result`, by default the accumulator.
        """
        second_variable = self.variables[1] if len(self.variables) > 1 else ""
        return Fold(
            self.place,
            self.target,
            self.variables[0],
            second_variable,
            ACCUMULATOR,
            start,
            condition,
            step,
            result or self.accumulator,
        )

    def collect(self, start: Expr, step: Expr, only_if: Expr | None) -> Expr:
        """Return a loop whose accumulator starts as `start` and is updated by `step` for each item.

        Items for which `only_if` is false are skipped.
        """
        if only_if is not None:
            step = self.call(tree.IF, only_if, step, self.accumulator)
        return self.fold(start, self.literal(value=True), step)

    def append(self, item: Expr) -> Expr:
        """Return the expression `accumulator + [item]`."""
        return self.call("_+_", self.accumulator, ListOf(self.place, (item,)))


def _expand_all(call: Call, target: Expr) -> Expr:
    """Expand `all(x, test)` or `all(key, value, test)`. The loop ends at the first false test."""
    loop = _LoopBuilder(call, target, two_variables=len(call.args) > 2)  # noqa: PLR2004
    condition = loop.call(tree.NOT_FALSE, loop.accumulator)
    step = loop.call(tree.AND, loop.accumulator, call.args[-1])
    return loop.fold(loop.literal(value=True), condition, step)


def _expand_exists(call: Call, target: Expr) -> Expr:
    """Expand `exists(x, test)` or `exists(key, value, test)`. The loop ends at a true test."""
    loop = _LoopBuilder(call, target, two_variables=len(call.args) > 2)  # noqa: PLR2004
    condition = loop.call(tree.NOT_FALSE, loop.call(tree.NOT, loop.accumulator))
    step = loop.call(tree.OR, loop.accumulator, call.args[-1])
    return loop.fold(loop.literal(value=False), condition, step)


def _expand_exists_one(call: Call, target: Expr) -> Expr:
    """Expand `exists_one(x, test)`: count the true tests, and compare the count with 1."""
    loop = _LoopBuilder(call, target, two_variables=len(call.args) > 2)  # noqa: PLR2004
    literal_one = loop.literal(1)
    incremented = loop.call("_+_", loop.accumulator, literal_one)
    step = loop.call(tree.IF, call.args[-1], incremented, loop.accumulator)
    result = loop.call("_==_", loop.accumulator, literal_one)
    return loop.fold(loop.literal(0), loop.literal(value=True), step, result)


def _expand_map(call: Call, target: Expr) -> Expr:
    """Expand `map(x, new_item)` or `map(x, only_if, new_item)`."""
    loop = _LoopBuilder(call, target, two_variables=False)
    only_if = call.args[1] if len(call.args) > 2 else None  # noqa: PLR2004
    return loop.collect(ListOf(call.place, ()), loop.append(call.args[-1]), only_if)


def _expand_filter(call: Call, target: Expr) -> Expr:
    """Expand `filter(x, only_if)`."""
    loop = _LoopBuilder(call, target, two_variables=False)
    return loop.collect(ListOf(call.place, ()), loop.append(call.args[0]), call.args[1])


def _expand_transform_list(call: Call, target: Expr) -> Expr:
    """Expand `transformList(key, value, [only_if,] new_item)`."""
    loop = _LoopBuilder(call, target, two_variables=True)
    only_if = call.args[2] if len(call.args) > 3 else None  # noqa: PLR2004
    return loop.collect(ListOf(call.place, ()), loop.append(call.args[-1]), only_if)


def _expand_transform_map(call: Call, target: Expr) -> Expr:
    """Expand `transformMap(key, value, [only_if,] new_value)` or transformMapEntry().

    The last argument of transformMapEntry() is a map of new entries, so it keeps no old key.
    """
    loop = _LoopBuilder(call, target, two_variables=True)
    only_if = call.args[2] if len(call.args) > 3 else None  # noqa: PLR2004
    if call.function == "transformMapEntry":
        step = loop.call("cel.@mapInsert", loop.accumulator, call.args[-1])
    else:
        key = Name(call.place, loop.variables[0])
        step = loop.call("cel.@mapInsert", loop.accumulator, key, call.args[-1])
    return loop.collect(MapOf(call.place, ()), step, only_if)


def _expand_sort_by(call: Call, target: Expr) -> Expr:
    """Expand `sortBy(x, key)`: map the list to its keys, and then sort the list by those keys."""
    unsorted = Name(call.place, _SORT_INPUT)
    keys = _expand_map(call, unsorted)
    result = Call(call.place, "@sortByAssociatedKeys", unsorted, (keys,))
    return _expand_bind(call.place, _SORT_INPUT, target, result)


def _expand_opt_map(call: Call, target: Expr) -> Expr:
    """Expand `optMap(x, result)` or `optFlatMap(x, result)`, where `target` is an optional.

    If `target` has no value, neither has the macro. Otherwise `result` is evaluated with the value
    as x. optMap() wraps the result in an optional; for optFlatMap() it already is one.
    """
    place = call.place
    name = _variable_name(
        call.args[0], f"{call.function}() variable name must be a simple identifier"
    )
    if_present = _expand_bind(place, name, Call(place, "value", target, ()), call.args[1])
    if call.function != "optFlatMap":
        if_present = Call(place, "optional.of", None, (if_present,))
    has_value = Call(place, "hasValue", target, ())
    if_absent = Call(place, "optional.none", None, ())
    return Call(place, tree.IF, None, (has_value, if_present, if_absent))


_MACROS: Final[frozendict[str, tuple[Callable[[Call, Expr], Expr], tuple[int, ...]]]] = (
    frozendict()
    | {
        "all": (_expand_all, (2, 3)),
        "exists": (_expand_exists, (2, 3)),
        "exists_one": (_expand_exists_one, (2, 3)),
        "existsOne": (_expand_exists_one, (2, 3)),
        "map": (_expand_map, (2, 3)),
        "filter": (_expand_filter, (2,)),
        "transformList": (_expand_transform_list, (3, 4)),
        "transformMap": (_expand_transform_map, (3, 4)),
        "transformMapEntry": (_expand_transform_map, (3, 4)),
        "sortBy": (_expand_sort_by, (2,)),
        "optMap": (_expand_opt_map, (2,)),
        "optFlatMap": (_expand_opt_map, (2,)),
    }
)
"""The function that expands each macro, and the numbers of arguments that make a call a macro."""
