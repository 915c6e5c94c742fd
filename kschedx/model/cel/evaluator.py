"""The CEL evaluator, which turns a type-checked syntax tree into Python functions.

A device selector is compiled once and evaluated for many devices. So `Planner` builds a closure
for each node of the tree in advance (cel-go calls this planning), and `evaluate` runs the closure
of the root with the variables of one device. The closures also count the cost of the evaluation,
because Kubernetes aborts an expression that costs too much.

Python's None is CEL's null, so a value that may be absent is held in a tuple: `(value,)` or `()`.
That includes the `content` of an `Optional`. The checker's `qualified_names` are the nodes that
look like a selection but are one dotted name, such as `google.protobuf.Duration`. Its `overloads`
are the signatures that a call may use, so a single one means that the argument types are known.

Upstream: cel-go interpreter/planner.go, interpretable.go, attributes.go, decorators.go (v0.26.0).
Differences: none.
"""

from collections.abc import Callable, Iterable
from typing import Final, NamedTuple

from kschedx.model.cel import regex, tree
from kschedx.model.cel.arithmetic import BINARY_OPERATORS, UNARY_OPERATORS, check_first_operand
from kschedx.model.cel.checker import VARIABLES, CheckedExpression, children
from kschedx.model.cel.costs import (
    LIST_CREATION_COST,
    MAP_CREATION_COST,
    CostMeter,
    call_cost,
    join_cost,
)
from kschedx.model.cel.errors import CompileError, EvaluationError, StoppedError
from kschedx.model.cel.functions import Overload, call_function
from kschedx.model.cel.tree import Call, Expr, Fold, ListOf, Literal, MapOf, Name, Select
from kschedx.model.cel.values import (
    NO_OVERLOAD,
    DomainMap,
    Optional,
    TypeValue,
    find_in_map,
    format_for_error,
    type_name,
)

_CONVERSION_FUNCTIONS: Final = frozenset(
    ["bool", "bytes", "double", "duration", "dyn", "int", "string", "timestamp", "type", "uint"]
)
_REGEX_FUNCTIONS: Final = frozenset(("matches", "find", "findAll"))
"""Functions whose second argument is a regular expression."""
_INDEX_OPERATORS: Final = (tree.INDEX, tree.OPTIONAL_INDEX, tree.OPTIONAL_SELECT)
"""The operators `a[b]`, `a[?b]` and `a.?b`, which are Call nodes in the syntax tree."""
_LIST_COST_FUNCTIONS: Final = frozenset(("sort", "@sortByAssociatedKeys", "distinct"))
"""Functions whose cost upstream computes from a list argument, even if that argument failed."""
_NOT_A_LIST_PANIC: Final = (
    "internal error: interface conversion: *types.Err is not traits.Lister: missing method Add"
)
"""The error that Kubernetes gives for `x.sort()` or `x.distinct()` if evaluating `x` fails.

The text comes from a Go panic in the code that computes the cost of the call.
"""


class Scope:
    """The variables that a subexpression can see, and the cost of the evaluation so far."""

    __slots__ = ("meter", "names")

    def __init__(self, names: dict[str, object], meter: CostMeter) -> None:
        self.names = names
        self.meter = meter


NodeFunction = Callable[[Scope], object]
"""A function that evaluates one node of the syntax tree."""


class _PathSegment(NamedTuple):
    """One field selection or index in a path such as `a.b[c]`."""

    get_key: NodeFunction
    is_optional: bool
    """Whether the segment is written `.?b` or `[?c]`, so that a missing key is not an error."""
    is_presence_test: bool
    """Whether the segment only tests if the key exists, as the last segment of `has(a.b)` does."""


class _LazyVariable(NamedTuple):
    """A variable that is evaluated when it is first read."""

    compute: NodeFunction
    scope: Scope


def evaluate(function: NodeFunction, names: dict[str, object]) -> object:
    """Run a function that the Planner built for an expression, with the variables in `names`.

    Raises EvaluationError, StoppedError or NotEvaluatedError.
    """
    return function(Scope(names, CostMeter()))


def _read_variable(scope: Scope, name: str) -> object:
    """Return the value of a variable. If the variable holds an error, raise that error."""
    value = scope.names[name]
    if isinstance(value, _LazyVariable):
        try:
            value = value.compute(value.scope)
        except EvaluationError as error:
            value = error
        scope.names[name] = value
    if isinstance(value, EvaluationError):
        raise value
    return value


def _plan_constant(value: object) -> NodeFunction:
    return lambda _: value


def _look_up(container: object, key: object) -> tuple[object, ...]:
    """Look up a key in a map, or an index in a list. Return (item,), or () if it is missing."""
    if isinstance(container, dict):
        if item := find_in_map(container, key):
            return item
        # In `device.attributes` and `device.capacity`, an unknown domain gives an empty map.
        return ({},) if isinstance(container, DomainMap) else ()
    if isinstance(container, list):
        if not isinstance(key, int | float) or isinstance(key, bool) or key % 1 != 0:
            raise EvaluationError(f"unsupported index type '{type_name(key)}' in list")
        return (container[int(key)],) if 0 <= key < len(container) else ()
    return ()


class Planner:
    """A builder of the Python functions that evaluate one syntax tree."""

    def __init__(self, checked: CheckedExpression) -> None:
        self.checked = checked
        self._planned: dict[Expr, NodeFunction] = {}

    def plan(self, node: Expr) -> NodeFunction:
        """Return the function that evaluates a node. It is built only once for each node."""
        if node not in self._planned:
            self._planned[node] = self.plan_uncached(node)
        return self._planned[node]

    def plan_uncached(self, node: Expr) -> NodeFunction:
        """Build the function that evaluates a node of any kind."""
        constant = self.constant_value(node)
        if constant is not None:
            return _plan_constant(constant[0])
        if isinstance(node, ListOf):
            return self.plan_list(node)
        if isinstance(node, MapOf):
            return self.plan_map(node)
        if isinstance(node, Fold):
            return self.plan_loop(node)
        if isinstance(node, Call) and node.function not in (*_INDEX_OPERATORS, tree.IF):
            return self.plan_call(node)

        # What remains is a variable, a path such as `a.b[c]`, or a conditional. Reading one
        # costs 1, except for `has()` and conditionals.
        read = self.plan_read(node)
        if self.is_presence_test(node) or self.is_conditional(node):
            return read

        def read_and_add_cost(scope: Scope) -> object:
            scope.meter.add(1)
            return read(scope)

        return read_and_add_cost

    def constant_value(self, node: Expr) -> tuple[object] | None:
        """Return (value,) if the node's value is known at compile time, and otherwise None.

        The tuple is needed because CEL's null is Python's None. Constants are literals, type names,
        conversions of constants such as `int("1")`, and lists and maps of constants. Empty lists
        and maps are not constants, because macros such as map() fill them in place.
        """
        if isinstance(node, Literal):
            return (node.value,)
        # A type name such as `int`, unless a loop variable of that name hides it.
        if self.variable_name(node) in VARIABLES and self.checked.types[node].name == "type":
            return (TypeValue(str(self.variable_name(node))),)
        if isinstance(node, ListOf | MapOf):
            values = [self.constant_value(part) for part in children(node)]
            if not values or None in values:
                return None
            if isinstance(node, ListOf) and node.optional_indexes:
                return None
            if isinstance(node, MapOf) and any(entry.optional for entry in node.entries):
                return None
            build = self.plan_list(node) if isinstance(node, ListOf) else self.plan_map(node)
            return (build(Scope({}, CostMeter())),)
        if isinstance(node, Call) and node.target is None and len(node.args) == 1:
            argument = (
                self.constant_value(node.args[0])
                if node.function in _CONVERSION_FUNCTIONS
                else None
            )
            if argument is not None and node in self.checked.overloads:
                converted = self.run_at_compile_time(
                    lambda: call_function(node.function, self.checked.overloads[node], [*argument])
                )
                return (converted,)
        return None

    def run_at_compile_time(self, work: Callable[[], object]) -> object:
        """Run `work` at compile time, as upstream does. A failure becomes a CompileError."""
        try:
            return work()
        except (EvaluationError, regex.PatternError) as error:
            raise CompileError(f"program instantiation failed: {error}") from None

    def is_presence_test(self, node: Expr) -> bool:
        """Return whether the node is a presence test, `has(a.b)`."""
        return isinstance(node, Select) and node.is_presence_test

    def is_conditional(self, node: Expr) -> bool:
        """Return whether the node is a conditional `a ? b : c`, or a selection from one."""
        while isinstance(node, Select) or (
            isinstance(node, Call) and node.function in _INDEX_OPERATORS
        ):
            if node in self.checked.qualified_names:
                return False
            node = node.operand if isinstance(node, Select) else node.args[0]
        return isinstance(node, Call) and node.function == tree.IF

    def variable_name(self, node: Expr) -> str | None:
        """Return the name of the variable or type that the node refers to, or None."""
        if isinstance(node, Name):
            return node.name
        return self.checked.qualified_names.get(node) if isinstance(node, Select) else None

    def plan_read(self, node: Expr) -> NodeFunction:
        """Return a function that reads a variable, or a path such as `a.b[c]`.

        The function does not add the cost of reading the variable itself.
        """
        name = self.variable_name(node)
        if name is not None:
            return lambda scope: _read_variable(scope, name)
        if isinstance(node, Call) and node.function == tree.IF:
            return self.plan_conditional(node)
        # The last segment of a path is at the top of the tree, so the segments are found backwards.
        segments = []
        start = node
        while start not in self.checked.qualified_names:
            if isinstance(start, Select):
                get_key = _plan_constant(start.field)
                segments.append(
                    _PathSegment(
                        get_key, is_optional=False, is_presence_test=start.is_presence_test
                    )
                )
                start = start.operand
            elif isinstance(start, Call) and start.function in _INDEX_OPERATORS:
                get_key = self.plan_read(start.args[1])
                is_optional = start.function != tree.INDEX
                segments.append(_PathSegment(get_key, is_optional, is_presence_test=False))
                start = start.args[0]
            else:
                break
        if not segments:  # the node is no path, but for example a call
            return self.plan(node)
        return self.path(self.plan_read(start), segments[::-1])

    def path(self, start: NodeFunction, segments: list[_PathSegment]) -> NodeFunction:
        """Return a function that evaluates `start`, and then looks up each segment's key in turn.

        From the first optional value or segment on, a missing key is not an error, and the result
        is an optional.
        """
        result_if_missing = False if segments[-1].is_presence_test else Optional()

        def walk(scope: Scope) -> object:
            value = start(scope)
            is_optional = isinstance(value, Optional)
            if isinstance(value, Optional):
                if not value.content:
                    return result_if_missing
                value = value.content[0]
            for get_key, segment_is_optional, is_presence_test in segments:
                key = get_key(scope)
                item = _look_up(value, key)
                is_optional = is_optional or segment_is_optional
                # Each segment costs 1, except for an optional one that finds nothing.
                if item or is_presence_test or not is_optional:
                    scope.meter.add(1)
                if is_presence_test:
                    return bool(item)
                if not item and is_optional:
                    return result_if_missing
                if not item:
                    problem = "index out of bounds" if isinstance(value, list) else "no such key"
                    raise EvaluationError(f"{problem}: {format_for_error(key)}")
                value = item[0]
            return Optional((value,)) if is_optional else value

        return walk

    def plan_conditional(self, node: Call) -> NodeFunction:
        """Return a function that evaluates a conditional, `a ? b : c`."""
        condition = self.plan(node.args[0])
        if_true = self.plan_read(node.args[1])
        if_false = self.plan_read(node.args[2])

        def choose(scope: Scope) -> object:
            value = condition(scope)
            if not isinstance(value, bool):
                raise EvaluationError(NO_OVERLOAD)
            return if_true(scope) if value else if_false(scope)

        return choose

    def plan_list(self, node: ListOf) -> NodeFunction:
        """Return a function that builds a list. An item `?x` is left out if x has no value."""
        items = [
            (self.plan(item), index in node.optional_indexes)
            for index, item in enumerate(node.items)
        ]

        def build_list(scope: Scope) -> object:
            result = []
            for get_item, is_optional in items:
                value = get_item(scope)
                if not is_optional:
                    result.append(value)
                elif isinstance(value, Optional):
                    result += value.content
                else:
                    raise EvaluationError(
                        "cannot initialize optional list element from non-optional value "
                        f"{format_for_error(value)}"
                    )
            scope.meter.add(LIST_CREATION_COST if items else 0)
            return result

        return build_list

    def plan_map(self, node: MapOf) -> NodeFunction:
        """Return a function that builds a map. An entry `?k: x` is left out if x has no value."""
        entries = [
            (self.plan(entry.key), self.plan(entry.value), entry.optional) for entry in node.entries
        ]

        def build_map(scope: Scope) -> object:
            result: dict[object, object] = {}
            for get_key, get_value, is_optional in entries:
                key = get_key(scope)
                value = get_value(scope)
                if isinstance(key, list | dict):
                    raise EvaluationError(f"unsupported key type: {type_name(key)}")
                if not is_optional:
                    result[key] = value
                elif not isinstance(value, Optional):
                    raise EvaluationError(
                        f"cannot initialize optional entry '{format_for_error(key)}' "
                        f"from non-optional value {format_for_error(value)}"
                    )
                elif value.content:
                    result[key] = value.content[0]
            scope.meter.add(MAP_CREATION_COST if entries else 0)
            return result

        return build_map

    def plan_call(self, node: Call) -> NodeFunction:
        """Return a function that evaluates a call of a function, a method or an operator."""
        # `sets.contains(a, b)` is parsed like a method call, but "sets.contains" is one name.
        function = self.checked.qualified_names.get(node, node.function)
        is_method = node.target is not None and node not in self.checked.qualified_names
        arg_nodes = (node.target, *node.args) if is_method and node.target else node.args
        args = [self.plan(arg) for arg in arg_nodes]
        if function in (tree.AND, tree.OR):
            return _plan_logical_operator(args, decisive=function == tree.OR)
        if function == tree.NOT_FALSE:
            return _plan_loop_condition(args[0])
        if function in ("or", "orValue"):
            return _plan_optional_or(args[0], args[1], unwrap=function == "orValue")
        if self.appends_to_accumulator(node):
            return _plan_append(args[0], args[1])
        overloads = self.checked.overloads[node]
        # Upstream turns `x in [constants]` into a lookup in a set, which adds no cost.
        if function == "@in" and len(overloads) == 1 and isinstance(arg_nodes[1], ListOf):
            if not arg_nodes[1].items:
                return lambda _: False
            if self.constant_value(arg_nodes[1]):
                return lambda scope: BINARY_OPERATORS["@in"](args[0](scope), args[1](scope))
        # A constant regular expression is compiled now, so an invalid one is a compile error.
        pattern = self.constant_value(arg_nodes[1]) if function in _REGEX_FUNCTIONS else None
        if pattern:
            self.run_at_compile_time(lambda: regex.compile_pattern(str(pattern[0])))
        return _plan_ordinary_call(function, overloads, args, requires_string=bool(pattern))

    def appends_to_accumulator(self, node: Call) -> bool:
        """Return whether the call appends to the list that a macro such as map() is building.

        That list can safely be changed in place.
        """
        first_arg = node.args[0] if node.args else None
        is_accumulator = isinstance(first_arg, Name) and first_arg.name == tree.ACCUMULATOR
        return node.function == "_+_" and is_accumulator and isinstance(node.args[1], ListOf)

    def plan_loop(self, node: Fold) -> NodeFunction:
        """Return a function that runs a loop, which a macro such as all() has expanded to.

        The loop's accumulator starts as `start`. For each item, the loop stops if `condition` is
        false, and otherwise sets the accumulator to `segment`. The loop's value is `result`.
        """
        get_items, start, condition, segment, result = map(self.plan, children(node))

        def run_loop(scope: Scope) -> object:
            items = get_items(scope)
            loop_scope = Scope(dict(scope.names), scope.meter)
            names = loop_scope.names
            # cel.bind() is a loop too, and its value is computed only if it is used.
            names[node.accumulator] = _LazyVariable(start, scope)
            if not isinstance(items, list | dict):
                go_type = f"types.{type_name(items).capitalize()}"
                if not node.second_variable:
                    raise EvaluationError(f"got '{go_type}', expected iterable type")
                raise EvaluationError(f"unsupported comprehension range type: {go_type}")
            pairs: Iterable[tuple[object, object]] = (
                list(items.items()) if isinstance(items, dict) else enumerate(items)
            )
            for key, value in pairs:
                # Two variables get the key or index, and the value. A single variable gets the
                # key of a map, but the value of a list.
                names[node.variable] = (
                    key if node.second_variable or isinstance(items, dict) else value
                )
                if node.second_variable:
                    names[node.second_variable] = value
                if condition(loop_scope) is False:
                    break
                try:
                    names[node.accumulator] = segment(loop_scope)
                except EvaluationError as error:
                    # A later item may still decide all() or exists(), despite this error.
                    names[node.accumulator] = error
            # `result` must see the outer variables that the loop variables have shadowed.
            for name in (node.variable, node.second_variable):
                if name in scope.names and name != node.accumulator:
                    names[name] = scope.names[name]
            return result(loop_scope)

        return run_loop


def _plan_ordinary_call(
    function: str,
    overloads: tuple[Overload, ...],
    args: list[NodeFunction],
    *,
    requires_string: bool,
) -> NodeFunction:
    """Return a function that evaluates the arguments, adds the call's cost, and makes the call.

    With `requires_string`, the call fails unless its first argument is a string.
    """
    implementation = _find_implementation(function, overloads)

    def apply(scope: Scope) -> object:
        values, error = _evaluate_arguments(args, scope)
        if error:
            if function in _LIST_COST_FUNCTIONS and len(overloads) == 1:
                raise StoppedError(_NOT_A_LIST_PANIC)
            raise error
        scope.meter.add(call_cost(function, overloads, values))
        if requires_string and not isinstance(values[0], str):
            raise EvaluationError(NO_OVERLOAD)
        result = implementation(*values)
        if function == "join":
            scope.meter.add(join_cost(result))
        return result

    return apply


def _evaluate_arguments(
    args: list[NodeFunction], scope: Scope
) -> tuple[list[object], EvaluationError | None]:
    """Evaluate the arguments of a call, and return their values and the first error.

    If there are two arguments, both are evaluated even if the first fails. Upstream does the same.
    """
    values: list[object] = []
    first_error = None
    for arg in args:
        try:
            values.append(arg(scope))
        except EvaluationError as error:
            first_error = first_error or error
            if len(args) > 2:  # noqa: PLR2004 - longer argument lists stop at the first error
                return values, first_error
    if first_error:
        scope.meter.add(1)
    return values, first_error


def _find_implementation(function: str, overloads: tuple[Overload, ...]) -> Callable[..., object]:
    """Return the Python function that computes a CEL operator or function from its arguments."""
    if function in BINARY_OPERATORS:
        return BINARY_OPERATORS[function]
    if function in UNARY_OPERATORS:
        return UNARY_OPERATORS[function]

    def call_overload(*values: object) -> object:
        if values:
            check_first_operand(function, values[0])
        return call_function(function, overloads, list(values))

    return call_overload


def _plan_logical_operator(operands: list[NodeFunction], *, decisive: bool) -> NodeFunction:
    """Return a function that evaluates `&&` or `||` on these operands.

    `decisive` is the value that decides the result: false for `&&`, true for `||`. If one operand
    has that value, errors in the others are ignored.
    """

    def decide(scope: Scope) -> object:
        first_error = None
        for operand in operands:
            try:
                value = operand(scope)
            except EvaluationError as error:
                first_error = first_error or error
                continue
            if value is decisive:
                return decisive
            if not isinstance(value, bool):
                first_error = first_error or EvaluationError(NO_OVERLOAD)
        if first_error:
            raise first_error
        return not decisive

    return decide


def _plan_loop_condition(arg: NodeFunction) -> NodeFunction:
    """Return a function that evaluates a loop's condition. An error counts as true."""

    def test(scope: Scope) -> object:
        try:
            value = arg(scope)
        except EvaluationError:
            value = True
        scope.meter.add(1)
        return value if isinstance(value, bool) else True

    return test


def _plan_optional_or(first: NodeFunction, fallback: NodeFunction, *, unwrap: bool) -> NodeFunction:
    """Return a function that evaluates `first.or(fallback)`, or with `unwrap`, `orValue()`.

    `fallback` is evaluated only if `first` is an optional without a value.
    """

    def choose(scope: Scope) -> object:
        value = first(scope)
        if not isinstance(value, Optional):
            return value
        if not value.content:
            return fallback(scope)
        return value.content[0] if unwrap else value

    return choose


def _plan_append(get_accumulator: NodeFunction, get_new_items: NodeFunction) -> NodeFunction:
    """Return a function that extends the list that a macro is building, without copying it."""

    def append(scope: Scope) -> object:
        items = get_accumulator(scope)
        new_items = get_new_items(scope)
        scope.meter.add(1)
        if not isinstance(items, list) or not isinstance(new_items, list):
            raise EvaluationError(NO_OVERLOAD)
        items += new_items
        return items

    return append
