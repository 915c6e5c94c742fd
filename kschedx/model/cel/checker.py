"""The type checker for CEL expressions, the language of device selectors.

It finds the type of each node of the syntax tree and the overloads that each call may use. It also
reports type errors in Kubernetes' own words, such as "undefined field 'drivr'" for `device.drivr`.
`Checker.check` is the entry point. The type `dyn` is known only at run time. A type variable stands
for a type that has yet to be inferred, such as that of the items of `[]`. `bindings.accept` tests
whether types match, and if so, binds their type variables. ERROR is the type of a node whose error
is already reported, so it causes no further error.

Upstream: cel-go checker/checker.go, cel/validator.go (v0.26.0).
Differences: none.
"""

from dataclasses import dataclass, field
from typing import Final

from kschedx.model.cel import strings, tree
from kschedx.model.cel.errors import SourceError
from kschedx.model.cel.functions import ADDED_IN_MINOR, FUNCTIONS, Overload
from kschedx.model.cel.regex import PatternError, compile_pattern
from kschedx.model.cel.tree import Call, Expr, Fold, ListOf, Literal, MapOf, Name, Select
from kschedx.model.cel.types import (
    BOOL,
    DEVICE,
    DYN,
    ERROR,
    INT,
    STRING,
    Bindings,
    Type,
    is_dynamic,
    more_general,
    parse_type,
)
from kschedx.model.cel.values import type_name

_TYPE_NAMES: Final = [
    "bool",
    "bytes",
    "double",
    "int",
    "list",
    "map",
    "null_type",
    "string",
    "type",
    "uint",
    "google.protobuf.Duration",
    "google.protobuf.Timestamp",
]
VARIABLES: Final = frozendict() | {name: Type("type", (Type(name),)) for name in _TYPE_NAMES}
"""The types of the predefined variables, which name types, like `int` in `type(x) == int`."""
_OPTIONAL: Final = "optional_type"


@dataclass(slots=True)
class CheckedExpression:
    """The result of type checking an expression."""

    types: dict[Expr, Type] = field(default_factory=dict)
    overloads: dict[Expr, tuple[Overload, ...]] = field(default_factory=dict)
    """For each call, the overloads that accept the types of its arguments."""
    qualified_names: dict[Expr, str] = field(default_factory=dict)
    """The dotted names in the expression, such as `a.b.c`, by syntax tree node.

    Each looks like a field selection, but is the name of one variable, type or function.
    """
    errors: list[SourceError] = field(default_factory=list)
    """The type errors; empty if the expression is valid."""


class Checker:
    """The type checker for one expression.

    `attribute` is the type of the value of a device attribute. `minor` is the Kubernetes version,
    such as 35 for 1.35. The methods that check a node take a `scope`, which maps the visible
    variables to their types, and return the node's type.
    """

    def __init__(self, attribute: Type, minor: int) -> None:
        attributes = Type("map", (STRING, Type("map", (STRING, attribute))))
        # The fields of the variable `device`.
        self.fields = {
            "driver": STRING,
            "allowMultipleAllocations": BOOL,
            "attributes": attributes,
            "capacity": parse_type("map(string, map(string, kubernetes.Quantity))"),
        }
        self.minor = minor
        self.bindings = Bindings()  # the types that have been inferred for type variables
        self.checked = CheckedExpression()

    def check(self, node: Expr) -> CheckedExpression:
        """Check a whole expression, of which `node` is the root."""
        self.infer_types(node, {**VARIABLES, "device": DEVICE})
        if not self.checked.errors:
            self.check_literals(node, in_format=False)
        return self.checked

    def infer_types(self, node: Expr, scope: dict[str, Type]) -> CheckedExpression:
        """Find the types and overloads in a whole expression, which may read those variables."""
        self.visit(node, scope)
        # Replace the type variables with what has been inferred for them, or else with dyn.
        types = self.checked.types
        for subexpression, inferred_type in types.items():
            types[subexpression] = self.bindings.resolve(inferred_type, final=True)
        return self.checked

    def report_error(self, node: Expr, problem: str) -> Type:
        """Record an error at the node. Return the type ERROR, with which checking continues."""
        self.checked.errors.append(SourceError(node.place.error_offset, problem))
        return ERROR

    def visit(self, node: Expr, scope: dict[str, Type]) -> Type:
        """Return the type of a syntax tree node.

        The result is cached, because macros use some nodes twice.
        """
        if node not in self.checked.types:
            self.checked.types[node] = self.type_of(node, scope)
        return self.checked.types[node]

    def type_of(self, node: Expr, scope: dict[str, Type]) -> Type:
        """Check a node and compute its type. Call `visit` instead, which caches the result."""
        match node:
            case Literal():
                return Type(type_name(node.value))
            case Name():
                if node.name in scope:
                    return scope[node.name]
                return self.report_error(node, _undeclared_error(node.name, self.minor))
            case Select():
                # A name such as google.protobuf.Duration only looks like a field selection.
                name = _qualified_name(node)
                if name in scope:
                    self.checked.qualified_names[node] = name
                    return scope[name]
                field_type = self.check_selection(node, self.visit(node.operand, scope), node.field)
                # A presence test is `has(operand.field)`.
                return BOOL if node.is_presence_test else field_type
            case Call():
                return self.check_call(node, scope)
            case ListOf():
                return self.list_type(node, scope)
            case MapOf():
                return self.map_type(node, scope)
            case Fold():
                return self.check_fold(node, scope)
        raise AssertionError(node)

    def check_selection(
        self, node: Expr, operand: Type, name: str, *, optional: bool = False
    ) -> Type:
        """Return the type of the field `name` of a value that has the type `operand`.

        `optional` is set for `operand.?name`, which gives an optional value.
        """
        operand = self.bindings.resolve(operand)
        if operand.name == _OPTIONAL:
            optional = True
            operand = operand.parameters[0]
        if operand.name == "map":
            field_type = operand.parameters[1]
        elif operand == DEVICE:
            if name not in self.fields:
                return self.report_error(node, f"undefined field '{name}'")
            field_type = self.fields[name]
        elif operand.name.startswith("kubernetes."):  # such as a quantity, which has only methods
            return self.report_error(node, f"undefined field '{name}'")
        else:
            if operand.is_variable:
                self.bindings.accept((operand,), (DYN,))  # binds the type variable to dyn
            elif not is_dynamic(operand) and operand != ERROR:
                self.report_error(node, f"type '{operand}' does not support field selection")
            field_type = DYN
        return self.bindings.resolve(Type(_OPTIONAL, (field_type,)) if optional else field_type)

    def check_call(self, node: Call, scope: dict[str, Type]) -> Type:
        if node.function == tree.OPTIONAL_SELECT:
            operand, literal = node.args
            self.visit(literal, scope)
            name = literal.value if isinstance(literal, Literal) else ""
            return self.check_selection(node, self.visit(operand, scope), str(name), optional=True)
        arg_types = tuple(self.visit(arg, scope) for arg in node.args)
        function = node.function
        target = node.target
        if target is not None:
            # A function with a dot in its name, such as ip.isCanonical, looks like a method call.
            qualified_name = f"{_qualified_name(target)}.{function}"
            if qualified_name in FUNCTIONS:
                self.checked.qualified_names[node] = qualified_name
                function = qualified_name
                target = None
            else:
                arg_types = (self.visit(target, scope), *arg_types)
        if function not in FUNCTIONS or self.minor < ADDED_IN_MINOR.get(function, 0):
            return self.report_error(node, _undeclared_error(function, self.minor))
        if function in (tree.AND, tree.OR):
            return self.check_logical_operator(node, arg_types)
        return self.resolve_overloads(node, function, arg_types, method=target is not None)

    def check_logical_operator(self, node: Call, arg_types: tuple[Type, ...]) -> Type:
        """Check that both operands of && or || are booleans, and return the result's type."""
        all_are_bool = True
        for arg, arg_type in zip(node.args, arg_types, strict=True):
            if not self.bindings.accept((BOOL,), (arg_type,)):
                self.report_error(arg, f"expected type 'bool' but found '{arg_type}'")
                all_are_bool = False
        return BOOL if all_are_bool else ERROR

    def resolve_overloads(
        self, node: Call, function: str, arg_types: tuple[Type, ...], *, method: bool
    ) -> Type:
        """Record the overloads of a function that accept these arguments, and return its type.

        The type is dyn if those overloads have different result types. For a `method`, the first
        argument is the receiver.
        """
        result = None
        matching = []
        for overload in FUNCTIONS[function]:
            if overload.is_method is not method or len(overload.args) != len(arg_types):
                continue
            # Each call gets its own copies of the overload's type variables.
            signature = self.bindings.instantiate((overload.result, *overload.args))
            return_type, *parameter_types = signature
            if self.bindings.accept(tuple(parameter_types), arg_types):
                matching.append(overload)
                return_type = self.bindings.resolve(return_type)
                if result is None:
                    result = return_type
                elif not is_dynamic(result) and return_type != result:
                    result = DYN
        if result is None:
            type_names = [str(self.bindings.resolve(arg, final=True)) for arg in arg_types]
            receiver = f"{type_names.pop(0)}." if method else ""
            call = f"{receiver}({', '.join(type_names)})"
            problem = f"found no matching overload for '{function}' applied to '{call}'"
            return self.report_error(node, problem)
        self.checked.overloads[node] = tuple(matching)
        return result

    def join_types(self, so_far: Type | None, item_type: Type) -> Type:
        """Return the common type of two types, or `dyn` if they have none.

        This is used for the items of a list or map. `so_far` is the type of the earlier items, or
        None before the first one. `item_type` is the type of the next item.
        """
        if so_far is None:
            return item_type
        if self.bindings.accept((item_type,), (so_far,)):
            return more_general(so_far, item_type)
        return DYN

    def unwrap_optional(self, node: Expr, node_type: Type) -> Type:
        """Return the type inside an optional item, such as `x` in `[?x]`, or report an error."""
        if node_type.name == _OPTIONAL:
            return node_type.parameters[0]
        if not is_dynamic(node_type):
            expected = Type(_OPTIONAL, (node_type,))
            self.report_error(node, f"expected type '{expected}' but found '{node_type}'")
        return node_type

    def list_type(self, node: ListOf, scope: dict[str, Type]) -> Type:
        common_type: Type | None = None
        for position, item in enumerate(node.items):
            item_type = self.visit(item, scope)
            if position in node.optional_indexes:
                item_type = self.unwrap_optional(item, item_type)
            common_type = self.join_types(common_type, item_type)
        return Type("list", (common_type or self.bindings.new_variable(),))

    def map_type(self, node: MapOf, scope: dict[str, Type]) -> Type:
        key_type: Type | None = None
        value_type: Type | None = None
        for entry in node.entries:
            key_type = self.join_types(key_type, self.visit(entry.key, scope))
            entry_type = self.visit(entry.value, scope)
            if entry.optional:
                entry_type = self.unwrap_optional(entry.value, entry_type)
            value_type = self.join_types(value_type, entry_type)
        # An empty map gets new type variables.
        return Type(
            "map",
            (key_type or self.bindings.new_variable(), value_type or self.bindings.new_variable()),
        )

    def check_fold(self, node: Fold, scope: dict[str, Type]) -> Type:
        """Check a loop, which a macro such as all() or map() expands to, and return its type."""
        range_type = self.bindings.resolve(self.visit(node.iterable, scope))
        accumulator_type = self.visit(node.start, scope)
        first_type, second_type = self._loop_variable_types(node, range_type)

        # The result sees only the accumulator. The body also sees the loop variables.
        result_scope = {**scope, node.accumulator: accumulator_type}
        body_scope = {**result_scope, node.variable: first_type}
        if node.second_variable:
            body_scope[node.second_variable] = second_type
        for part, expected in ((node.condition, BOOL), (node.step, accumulator_type)):
            actual = self.visit(part, body_scope)
            if not self.bindings.accept((actual,), (expected,)):
                self.report_error(part, f"expected type '{expected}' but found '{actual}'")
        return self.bindings.resolve(self.visit(node.result, result_scope))

    def _loop_variable_types(self, node: Fold, range_type: Type) -> tuple[Type, Type]:
        """Return the types of the first and second variable of a loop over a `range_type`."""
        if range_type.name == "list":
            item_type = range_type.parameters[0]
            # One variable is the item. Two variables are the index and the item.
            first_type = INT if node.second_variable else item_type
            return first_type, item_type
        if range_type.name == "map":
            key_type, value_type = range_type.parameters
            return key_type, value_type
        if range_type.is_variable:
            self.bindings.accept((range_type,), (DYN,))  # binds the type variable to dyn
        elif not is_dynamic(range_type) and range_type != ERROR:
            self.report_error(
                node.iterable,
                f"expression of type '{range_type}' cannot be range of a comprehension "
                "(must be list, map, or dynamic)",
            )
            return ERROR, ERROR
        return DYN, DYN

    def check_literals(self, node: Expr, *, in_format: bool) -> None:
        """Report invalid literals in this node and the nodes below it.

        These are invalid regular expressions, invalid format strings, and lists or maps of mixed
        types. Mixed types are allowed inside a format() call, which `in_format` indicates.
        """
        types = self.checked.types
        match node:
            case Call(function="matches", args=(Literal(value=str() as pattern) as arg, *_)):
                try:
                    compile_pattern(pattern)
                except PatternError:
                    self.report_error(arg, "invalid matches argument")
            case Call(function="format", target=Literal(value=str() as text), args=(ListOf(),)):
                self.check_format(node, text, children(node.args[0]))
            case ListOf() if not in_format:
                self.check_same_types([(item, types[item]) for item in node.items])
            case MapOf() if not in_format:
                self.check_same_types([(entry.key, types[entry.key]) for entry in node.entries])
                self.check_same_types([(entry.value, types[entry.value]) for entry in node.entries])
        in_format = in_format or (isinstance(node, Call) and node.function == "format")
        for part in children(node):
            self.check_literals(part, in_format=in_format)

    def check_format(self, node: Expr, text: str, items: tuple[Expr, ...]) -> None:
        """Report errors in a call such as `"%s".format([value])`, where `text` is "%s"."""
        verbs = strings.format_verbs(text)
        for verb, item in zip(verbs, items, strict=False):
            # %s also formats the contents of a list or map, so they must be printable too.
            formatted_nodes = self.with_nested_nodes(item) if verb == "s" else [item]
            for part in formatted_nodes:
                part_type = self.checked.types[part]
                problem = strings.format_verb_error(verb, part_type.name)
                if problem and part_type != DYN:  # a dyn value is checked at run time
                    self.report_error(part, problem)
                    return
        if len(verbs) > len(items):
            self.report_error(node, f"index {len(items)} out of range")
        elif len(verbs) < len(items):
            self.report_error(
                node,
                "too many arguments supplied to string.format "
                f"(expected {len(verbs)}, got {len(items)})",
            )

    def with_nested_nodes(self, node: Expr) -> list[Expr]:
        """Return the node and, if it is a list or map literal, all nodes nested in it."""
        nodes = [node]
        if isinstance(node, ListOf | MapOf):
            for child in children(node):
                nodes += self.with_nested_nodes(child)
        return nodes

    def check_same_types(self, items: list[tuple[Expr, Type]]) -> None:
        """Report the first item of a literal whose type differs from that of the first item."""
        if not items:
            return
        _, expected = items[0]
        for item, actual in items[1:]:
            if actual != expected:
                self.report_error(item, f"expected type '{expected}' but found '{actual}'")
                return


def _undeclared_error(name: str, minor: int) -> str:
    container = " (in container '')" if minor < 38 else ""  # noqa: PLR2004 - a version
    return f"undeclared reference to '{name}'{container}"


def _qualified_name(node: Expr) -> str:
    """Return "a.b.c" if the node consists only of names and dots, else ""."""
    if isinstance(node, Name):
        return node.name
    if isinstance(node, Select) and not node.is_presence_test:
        operand = _qualified_name(node.operand)
        return operand and f"{operand}.{node.field}"
    return ""


def children(node: Expr) -> tuple[Expr, ...]:
    """Return the children of a node in source order."""
    match node:
        case Select():
            return (node.operand,)
        case Call():
            return node.args if node.target is None else (node.target, *node.args)
        case ListOf():
            return node.items
        case MapOf():
            return tuple(part for entry in node.entries for part in (entry.key, entry.value))
        case Fold():
            return (node.iterable, node.start, node.condition, node.step, node.result)
    return ()
