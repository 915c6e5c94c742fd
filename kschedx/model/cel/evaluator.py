"""The evaluator, which turns a type-checked syntax tree into Python functions.

Upstream: cel-go interpreter/planner.go, interpretable.go, attributes.go, decorators.go (v0.26.0).
Differences: none.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Final, NamedTuple

from kschedx.model.cel import regex, tree
from kschedx.model.cel.arithmetic import BINARY, UNARY, check_first_operand
from kschedx.model.cel.checker import VARIABLES, CheckedExpression, children
from kschedx.model.cel.costs import LIST, MAP, Meter, call_cost, join_cost
from kschedx.model.cel.errors import CompileError, EvaluationError, StoppedError
from kschedx.model.cel.functions import Overload, run
from kschedx.model.cel.tree import Call, Expr, Fold, ListOf, Literal, MapOf, Name, Select
from kschedx.model.cel.values import (
    NO_OVERLOAD,
    DomainMap,
    Optional,
    TypeValue,
    find,
    show,
    type_name,
)

_CONVERSIONS: Final = frozenset(
    ["bool", "bytes", "double", "duration", "dyn", "int", "string", "timestamp", "type", "uint"]
)
_PATTERNS: Final = frozenset(("matches", "find", "findAll"))
_INDEXES: Final = (tree.INDEX, tree.OPTIONAL_INDEX, tree.OPTIONAL_SELECT)
_NEEDS_LIST: Final = frozenset(("sort", "@sortByAssociatedKeys", "distinct"))
_NO_LIST: Final = (
    "internal error: interface conversion: *types.Err is not traits.Lister: missing method Add"
)
"""The error that Kubernetes gives for `x.sort()` or `x.distinct()` if evaluating `x` fails.

The text comes from a Go panic in the code that computes the cost of the call.
"""


class Scope:
    """The variables that a subexpression can see, and the cost of the evaluation so far."""

    __slots__ = ("meter", "names")

    def __init__(self, names: dict[str, object], meter: Meter) -> None:
        self.names = names
        self.meter = meter


Run = Callable[[Scope], object]


class _PathStep(NamedTuple):
    """One field selection or index in a path such as `a.b[c]`."""

    key: Run
    optional: bool
    test: bool


class _LazyVariable(NamedTuple):
    """A variable that is evaluated when it is first read."""

    value: Run
    scope: Scope


def evaluate(function: Run, names: dict[str, object]) -> object:
    """Run a function that the Planner built for an expression, with the variables in `names`.

    Raises EvaluationError, StoppedError or NotEvaluatedError.
    """
    return function(Scope(names, Meter()))


def _read(scope: Scope, name: str) -> object:
    value = scope.names[name]
    if isinstance(value, _LazyVariable):
        try:
            value = value.value(value.scope)
        except EvaluationError as error:
            value = error
        scope.names[name] = value
    if isinstance(value, EvaluationError):
        raise value
    return value


def _always(value: object) -> Run:
    return lambda _: value


def _look_up(value: object, key: object) -> tuple[object, ...]:
    """Look up a key in a map, or an index in a list. Return (item,), or () if it is missing."""
    if isinstance(value, dict):
        return find(value, key) or (({},) if isinstance(value, DomainMap) else ())
    if isinstance(value, list):
        whole = isinstance(key, int | float) and not isinstance(key, bool) and key == int(key)
        if not whole or not isinstance(key, int | float):
            raise EvaluationError(f"unsupported index type '{type_name(key)}' in list")
        return (value[int(key)],) if 0 <= key < len(value) else ()
    return ()


class Planner:
    """A builder of the Python functions that evaluate one syntax tree."""

    def __init__(self, checked: CheckedExpression) -> None:
        self.checked = checked
        self.made: dict[Expr, Run] = {}

    def plan(self, node: Expr) -> Run:
        if node not in self.made:
            self.made[node] = self.new(node)
        return self.made[node]

    def new(self, node: Expr) -> Run:
        constant = self.constant(node)
        if constant is not None:
            return _always(constant[0])
        if isinstance(node, ListOf):
            return self.list_of(node)
        if isinstance(node, MapOf):
            return self.map_of(node)
        if isinstance(node, Fold):
            return self.fold(node)
        if isinstance(node, Call) and node.function not in (*_INDEXES, tree.IF):
            return self.call(node)
        resolve = self.resolve(node)
        if self.is_test(node) or self.is_choice(node):
            return resolve

        def attribute(scope: Scope) -> object:
            scope.meter.add(1)
            return resolve(scope)

        return attribute

    def constant(self, node: Expr) -> tuple[object] | None:
        """Return (value,) if the node is a constant, which empty lists and maps are not."""
        if isinstance(node, Literal):
            return (node.value,)
        if self.variable(node) in VARIABLES and self.checked.types[node].name == "type":
            return (TypeValue(str(self.variable(node))),)
        if isinstance(node, ListOf | MapOf):
            values = [self.constant(part) for part in children(node)]
            if not values or None in values or getattr(node, "optional", None):
                return None
            if isinstance(node, MapOf) and any(entry.optional for entry in node.entries):
                return None
            run_once = self.list_of(node) if isinstance(node, ListOf) else self.map_of(node)
            return (run_once(Scope({}, Meter())),)
        if isinstance(node, Call) and node.target is None and len(node.args) == 1:
            value = self.constant(node.args[0]) if node.function in _CONVERSIONS else None
            if value is not None and node in self.checked.overloads:
                return (
                    self.run_at_compile_time(
                        lambda: run(node.function, self.checked.overloads[node], [*value])
                    ),
                )
        return None

    def run_at_compile_time(self, work: Callable[[], object]) -> object:
        """Run `work` at compile time, as upstream does. A failure becomes a CompileError."""
        try:
            return work()
        except (EvaluationError, regex.PatternError) as error:
            raise CompileError(f"program instantiation failed: {error}") from None

    def is_test(self, node: Expr) -> bool:
        return isinstance(node, Select) and node.test

    def is_choice(self, node: Expr) -> bool:
        """Return whether the node is a conditional `a ? b : c`, or a selection from one."""
        while isinstance(node, Select) or (isinstance(node, Call) and node.function in _INDEXES):
            if node in self.checked.qualified:
                return False
            node = node.operand if isinstance(node, Select) else node.args[0]
        return isinstance(node, Call) and node.function == tree.IF

    def variable(self, node: Expr) -> str | None:
        """Return the name of the variable or type that the node refers to, or None."""
        if isinstance(node, Name):
            return node.name
        return self.checked.qualified.get(node) if isinstance(node, Select) else None

    def resolve(self, node: Expr) -> Run:
        """Return a function that reads a variable, or a path such as `a.b[c]`.

        The function does not add the cost of reading the variable itself.
        """
        name = self.variable(node)
        if name is not None:
            return lambda scope: _read(scope, name)
        if isinstance(node, Call) and node.function == tree.IF:
            return self.choice(node)
        keys = []
        start = node
        while start not in self.checked.qualified:
            if isinstance(start, Select):
                keys.append(_PathStep(_always(start.field), optional=False, test=start.test))
                start = start.operand
            elif isinstance(start, Call) and start.function in _INDEXES:
                key = self.resolve(start.args[1])
                keys.append(_PathStep(key, optional=start.function != tree.INDEX, test=False))
                start = start.args[0]
            else:
                break
        if not keys:
            return self.plan(node)
        return self.path(self.resolve(start), keys[::-1])

    def path(self, start: Run, keys: list[_PathStep]) -> Run:
        nothing = False if keys[-1].test else Optional()

        def walk(scope: Scope) -> object:
            value = start(scope)
            optional = isinstance(value, Optional)
            if isinstance(value, Optional):
                if not value.content:
                    return nothing
                value = value.content[0]
            for key, is_optional, test in keys:
                name = key(scope)
                found = _look_up(value, name)
                optional = optional or is_optional
                if found or test or not optional:
                    scope.meter.add(1)
                if test:
                    return bool(found)
                if not found and optional:
                    return nothing
                if not found:
                    missing = "index out of bounds" if isinstance(value, list) else "no such key"
                    raise EvaluationError(f"{missing}: {show(name)}")
                value = found[0]
            return Optional((value,)) if optional else value

        return walk

    def choice(self, node: Call) -> Run:
        test = self.plan(node.args[0])
        yes = self.resolve(node.args[1])
        no = self.resolve(node.args[2])

        def choose(scope: Scope) -> object:
            value = test(scope)
            if not isinstance(value, bool):
                raise EvaluationError(NO_OVERLOAD)
            return yes(scope) if value else no(scope)

        return choose

    def list_of(self, node: ListOf) -> Run:
        items = [(self.plan(item), at in node.optional) for at, item in enumerate(node.items)]

        def make(scope: Scope) -> object:
            result = []
            for item, optional in items:
                value = item(scope)
                if not optional:
                    result.append(value)
                elif isinstance(value, Optional):
                    result += value.content
                else:
                    problem = "cannot initialize optional list element from non-optional value"
                    raise EvaluationError(f"{problem} {show(value)}")
            scope.meter.add(LIST if items else 0)
            return result

        return make

    def map_of(self, node: MapOf) -> Run:
        entries = [(self.plan(key), self.plan(value), opt) for key, value, opt in node.entries]

        def make(scope: Scope) -> object:
            result: dict[object, object] = {}
            for key, each, optional in entries:
                name = key(scope)
                value = each(scope)
                if isinstance(name, list | dict):
                    raise EvaluationError(f"unsupported key type: {type_name(name)}")
                if not optional:
                    result[name] = value
                elif not isinstance(value, Optional):
                    problem = (
                        f"cannot initialize optional entry '{show(name)}' from non-optional value"
                    )
                    raise EvaluationError(f"{problem} {show(value)}")
                elif value.content:
                    result[name] = value.content[0]
            scope.meter.add(MAP if entries else 0)
            return result

        return make

    def call(self, node: Call) -> Run:
        function = self.checked.qualified.get(node, node.function)
        member = node.target is not None and node not in self.checked.qualified
        nodes = (node.target, *node.args) if member and node.target else node.args
        args = [self.plan(arg) for arg in nodes]
        if function in (tree.AND, tree.OR):
            return _logic(args, decisive=function == tree.OR)
        if function == tree.NOT_FALSE:
            return _not_false(args[0])
        if function in ("or", "orValue"):
            return _alternative(args[0], args[1], unwrap=function == "orValue")
        if self.appends_to_accumulator(node):
            return _plan_append(args[0], args[1])
        overloads = self.checked.overloads[node]
        if function == "@in" and len(overloads) == 1 and isinstance(nodes[1], ListOf):
            if not nodes[1].items:
                return lambda _: False
            if self.constant(nodes[1]):
                return lambda scope: BINARY["@in"](args[0](scope), args[1](scope))
        pattern = self.constant(nodes[1]) if function in _PATTERNS else None
        if pattern:
            self.run_at_compile_time(lambda: regex.compile_pattern(str(pattern[0])))
        return _plan_call(function, overloads, args, texts_only=bool(pattern))

    def appends_to_accumulator(self, node: Call) -> bool:
        """Return whether the call appends to the list that a macro such as map() is building.

        That list can safely be changed in place.
        """
        first = node.args[0] if node.args else None
        is_total = isinstance(first, Name) and first.name == tree.ACCUMULATOR
        return node.function == "_+_" and is_total and isinstance(node.args[1], ListOf)

    def fold(self, node: Fold) -> Run:
        over, start, condition, step, result = map(self.plan, children(node))

        def go_through(scope: Scope) -> object:
            items = over(scope)
            inner = Scope(dict(scope.names), scope.meter)
            names = inner.names
            names[node.total] = _LazyVariable(start, scope)
            if not isinstance(items, list | dict):
                kind = f"types.{type_name(items).capitalize()}"
                if not node.second:
                    raise EvaluationError(f"got '{kind}', expected iterable type")
                raise EvaluationError(f"unsupported comprehension range type: {kind}")
            for first, second in (
                list(items.items()) if isinstance(items, dict) else enumerate(items)
            ):
                names[node.variable] = first if node.second or isinstance(items, dict) else second
                if node.second:
                    names[node.second] = second
                if condition(inner) is False:
                    break
                try:
                    names[node.total] = step(inner)
                except EvaluationError as error:
                    names[node.total] = error
            for name in (node.variable, node.second):
                if name in scope.names and name != node.total:
                    names[name] = scope.names[name]
            return result(inner)

        return go_through


def _plan_call(
    function: str, overloads: tuple[Overload, ...], args: list[Run], *, texts_only: bool
) -> Run:
    work = _implementation(function, overloads)

    def apply(scope: Scope) -> object:
        values, problem = _evaluate_arguments(args, scope)
        if problem:
            if function in _NEEDS_LIST and len(overloads) == 1:
                raise StoppedError(_NO_LIST)
            raise problem
        scope.meter.add(call_cost(function, overloads, values))
        if texts_only and not isinstance(values[0], str):
            raise EvaluationError(NO_OVERLOAD)
        result = work(*values)
        if function == "join":
            scope.meter.add(join_cost(result))
        return result

    return apply


def _evaluate_arguments(
    args: list[Run], scope: Scope
) -> tuple[list[object], EvaluationError | None]:
    """Evaluate the arguments of a call, and return their values and the first error.

    If there are two arguments, both are evaluated even if the first fails. Upstream does the same.
    """
    values: list[object] = []
    problem = None
    for arg in args:
        try:
            values.append(arg(scope))
        except EvaluationError as error:
            problem = problem or error
            if len(args) > 2:  # noqa: PLR2004 - longer lists end at the first error
                return values, problem
    if problem:
        scope.meter.add(1)
    return values, problem


def _implementation(function: str, overloads: tuple[Overload, ...]) -> Callable[..., object]:
    if function in BINARY:
        return BINARY[function]
    if function in UNARY:
        return UNARY[function]

    def work(*values: object) -> object:
        if values:
            check_first_operand(function, values[0])
        return run(function, overloads, list(values))

    return work


def _logic(terms: list[Run], *, decisive: bool) -> Run:
    """Return a function that evaluates `&&` or `||` on these operands.

    `decisive` is the value that decides the result: false for `&&`, true for `||`. If one operand
    has that value, errors in the others are ignored.
    """

    def decide(scope: Scope) -> object:
        problem = None
        for term in terms:
            try:
                value = term(scope)
            except EvaluationError as error:
                problem = problem or error
                continue
            if value is decisive:
                return decisive
            if not isinstance(value, bool):
                problem = problem or EvaluationError(NO_OVERLOAD)
        if problem:
            raise problem
        return not decisive

    return decide


def _not_false(arg: Run) -> Run:
    """Return a function that evaluates a loop's condition. An error counts as true."""

    def test(scope: Scope) -> object:
        try:
            value = arg(scope)
        except EvaluationError:
            value = True
        scope.meter.add(1)
        return value if isinstance(value, bool) else True

    return test


def _alternative(first: Run, other: Run, *, unwrap: bool) -> Run:
    def choose(scope: Scope) -> object:
        value = first(scope)
        if not isinstance(value, Optional):
            return value
        if not value.content:
            return other(scope)
        return value.content[0] if unwrap else value

    return choose


def _plan_append(total: Run, more: Run) -> Run:
    def grow(scope: Scope) -> object:
        items = total(scope)
        new = more(scope)
        scope.meter.add(1)
        if not isinstance(items, list) or not isinstance(new, list):
            raise EvaluationError(NO_OVERLOAD)
        items += new
        return items

    return grow
