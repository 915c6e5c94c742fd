"""The nodes of a CEL syntax tree, which the parser builds from a device selector.

As in cel-go, there are few kinds of nodes. Operators are calls: `a == b` is a `Call` of "_==_".
Macros such as all() are already expanded, most of them into a loop, the `Fold`.
"""

from typing import NamedTuple

from kschedx.base.record import Record


class SourcePosition(NamedTuple):
    """The position of a node in the expression's text."""

    error_offset: int
    """The offset that errors point to, which is the node's operator, dot or bracket."""
    start: int
    """The offset of the node's first character."""
    end: int
    """The offset after the node's last character."""


class Expr(Record, eq=False):
    """A node of the syntax tree. Nodes are compared by identity."""

    place: SourcePosition


class Literal(Expr, eq=False):
    """A literal value in an expression, such as 5 or "a"."""

    value: object


class Name(Expr, eq=False):
    """A reference to a variable or a type."""

    name: str


class Select(Expr, eq=False):
    """A field selection `operand.field`, or the presence test `has(operand.field)`."""

    operand: Expr
    field: str
    is_presence_test: bool = False
    """Whether this is the presence test, which gives a bool instead of the field's value."""


class Call(Expr, eq=False):
    """A call of a function, of a method of `target`, or of an operator such as "_==_"."""

    function: str
    target: Expr | None
    """The receiver of a method, such as `a` in `a.size()`. None for functions and operators."""
    args: tuple[Expr, ...]


class ListOf(Expr, eq=False):
    """A list literal, such as `[a, ?b]`."""

    items: tuple[Expr, ...]
    optional_indexes: frozenset[int] = frozenset()
    """The indexes of the items that are written with `?`, and left out if they have no value."""


class Entry(NamedTuple):
    """An entry of a map literal, `key: value` or `?key: value`."""

    key: Expr
    value: Expr
    optional: bool


class MapOf(Expr, eq=False):
    """A map literal, such as `{a: b, ?c: d}`."""

    entries: tuple[Entry, ...]


class Fold(Expr, eq=False):
    """A loop, which macros such as all() and map() expand to.

    The loop computes its result in a variable, the accumulator. In Python it would read:

        accumulator = start
        for variable in over:
            if not condition:
                break
            accumulator = step
        return result
    """

    iterable: Expr
    """The list or map to loop over."""
    variable: str
    second_variable: str
    """The loop's second variable, such as `v` in `m.all(k, v, ...)`; empty if it has none."""
    accumulator: str
    """The name of the accumulator variable."""
    start: Expr
    condition: Expr
    step: Expr
    result: Expr


# CEL's internal names for operators. An underscore stands for an operand.
AND = "_&&_"
OR = "_||_"
NOT = "!_"
IF = "_?_:_"
INDEX = "_[_]"
OPTIONAL_INDEX = "_[?_]"
OPTIONAL_SELECT = "_?._"
NOT_FALSE = "@not_strictly_false"
"""The internal function in a loop's condition. It gives true for everything but false."""
ACCUMULATOR = "@result"
"""The name of the variable in which a macro accumulates its result.

It is not a valid CEL identifier, so it cannot clash with a user's variable.
"""
