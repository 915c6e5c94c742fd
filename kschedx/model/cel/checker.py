"""The type checker for CEL expressions.

It finds the type of each node and the overloads that each call may use, and reports type errors.

Upstream: cel-go checker/checker.go, cel/validator.go (v0.26.0).
Differences: none.
"""

from dataclasses import dataclass, field
from typing import Final

from kschedx.model.cel import strings, tree
from kschedx.model.cel.errors import SourceError
from kschedx.model.cel.functions import FUNCTIONS, SINCE, Overload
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
VARIABLES: Final = {name: Type("type", (Type(name),)) for name in _TYPE_NAMES}
_OPTIONAL: Final = "optional_type"


@dataclass(slots=True)
class CheckedExpression:
    """The result of type checking an expression."""

    types: dict[Expr, Type] = field(default_factory=dict)
    overloads: dict[Expr, tuple[Overload, ...]] = field(default_factory=dict)
    qualified: dict[Expr, str] = field(default_factory=dict)
    """The dotted names in the expression, such as `a.b.c`, by syntax tree node.

    Each looks like a field selection, but is the name of one variable, type or function.
    """
    mistakes: list[SourceError] = field(default_factory=list)


class Checker:
    """The type checker for one expression."""

    def __init__(self, attribute: Type, minor: int) -> None:
        attributes = Type("map", (STRING, Type("map", (STRING, attribute))))
        self.fields = {
            "driver": STRING,
            "allowMultipleAllocations": BOOL,
            "attributes": attributes,
            "capacity": parse_type("map(string, map(string, kubernetes.Quantity))"),
        }
        self.minor = minor
        self.bindings = Bindings()
        self.found = CheckedExpression()

    def check(self, node: Expr) -> CheckedExpression:
        self.visit(node, {**VARIABLES, "device": DEVICE})
        types = self.found.types
        for each, kind in types.items():
            types[each] = self.bindings.resolve(kind, final=True)
        if not self.found.mistakes:
            self.check_literals(node, in_format=False)
        return self.found

    def report_error(self, node: Expr, problem: str) -> Type:
        self.found.mistakes.append(SourceError(node.place.at, problem))
        return ERROR

    def visit(self, node: Expr, names: dict[str, Type]) -> Type:
        """Return the type of a syntax tree node.

        The result is cached, because macros use some nodes twice.
        """
        if node not in self.found.types:
            self.found.types[node] = self.type_of(node, names)
        return self.found.types[node]

    def type_of(self, node: Expr, names: dict[str, Type]) -> Type:
        match node:
            case Literal():
                return Type(type_name(node.value))
            case Name():
                if node.name in names:
                    return names[node.name]
                return self.report_error(node, _undeclared_error(node.name, self.minor))
            case Select():
                name = _qualified_name(node)
                if name in names:
                    self.found.qualified[node] = name
                    return names[name]
                kind = self.check_selection(node, self.visit(node.operand, names), node.field)
                return BOOL if node.test else kind
            case Call():
                return self.check_call(node, names)
            case ListOf():
                return self.list_type(node, names)
            case MapOf():
                return self.map_type(node, names)
            case Fold():
                return self.check_fold(node, names)
        raise AssertionError(node)

    def check_selection(
        self, node: Expr, operand: Type, name: str, *, optional: bool = False
    ) -> Type:
        operand = self.bindings.resolve(operand)
        if operand.name == _OPTIONAL:
            optional = True
            operand = operand.parameters[0]
        if operand.name == "map":
            kind = operand.parameters[1]
        elif operand == DEVICE:
            if name not in self.fields:
                return self.report_error(node, f"undefined field '{name}'")
            kind = self.fields[name]
        elif operand.name.startswith("kubernetes."):
            return self.report_error(node, f"undefined field '{name}'")
        else:
            if operand.variable:
                self.bindings.accept((operand,), (DYN,))
            elif not is_dynamic(operand) and operand != ERROR:
                self.report_error(node, f"type '{operand}' does not support field selection")
            kind = DYN
        return self.bindings.resolve(Type(_OPTIONAL, (kind,)) if optional else kind)

    def check_call(self, node: Call, names: dict[str, Type]) -> Type:
        if node.function == tree.OPTIONAL_SELECT:
            operand, literal = node.args
            self.visit(literal, names)
            name = literal.value if isinstance(literal, Literal) else ""
            return self.check_selection(node, self.visit(operand, names), str(name), optional=True)
        args = tuple(self.visit(arg, names) for arg in node.args)
        function = node.function
        target = node.target
        if target is not None:
            qualified = f"{_qualified_name(target)}.{function}"
            if qualified in FUNCTIONS:
                self.found.qualified[node] = function = qualified
                target = None
            else:
                args = (self.visit(target, names), *args)
        if function not in FUNCTIONS or self.minor < SINCE.get(function, 0):
            return self.report_error(node, _undeclared_error(function, self.minor))
        if function in (tree.AND, tree.OR):
            return self.check_logical_operator(node, args)
        return self.resolve_overloads(node, function, args, method=target is not None)

    def check_logical_operator(self, node: Call, args: tuple[Type, ...]) -> Type:
        fine = True
        for arg, kind in zip(node.args, args, strict=True):
            if not self.bindings.accept((BOOL,), (kind,)):
                self.report_error(arg, f"expected type 'bool' but found '{kind}'")
                fine = False
        return BOOL if fine else ERROR

    def resolve_overloads(
        self, node: Call, function: str, args: tuple[Type, ...], *, method: bool
    ) -> Type:
        result = None
        fitting = []
        for overload in FUNCTIONS[function]:
            if overload.method is not method or len(overload.args) != len(args):
                continue
            kind, *wanted = self.bindings.instantiate((overload.result, *overload.args))
            if self.bindings.accept(tuple(wanted), args):
                fitting.append(overload)
                kind = self.bindings.resolve(kind)
                if result is None:
                    result = kind
                elif not is_dynamic(result) and kind != result:
                    result = DYN
        if result is None:
            kinds = [str(self.bindings.resolve(arg, final=True)) for arg in args]
            receiver = f"{kinds.pop(0)}." if method else ""
            signature = f"{receiver}({', '.join(kinds)})"
            problem = f"found no matching overload for '{function}' applied to '{signature}'"
            return self.report_error(node, problem)
        self.found.overloads[node] = tuple(fitting)
        return result

    def join_types(self, before: Type | None, kind: Type) -> Type:
        """Return the common type of two types, or `dyn` if they have none.

        This is used for the items of a list or map. `before` is the type of the items so far.
        `kind` is the type of the next item.
        """
        if before is None:
            return kind
        return more_general(before, kind) if self.bindings.accept((kind,), (before,)) else DYN

    def unwrap_optional(self, node: Expr, kind: Type) -> Type:
        if kind.name == _OPTIONAL:
            return kind.parameters[0]
        if not is_dynamic(kind):
            expected = Type(_OPTIONAL, (kind,))
            self.report_error(node, f"expected type '{expected}' but found '{kind}'")
        return kind

    def list_type(self, node: ListOf, names: dict[str, Type]) -> Type:
        items: Type | None = None
        for position, item in enumerate(node.items):
            kind = self.visit(item, names)
            if position in node.optional:
                kind = self.unwrap_optional(item, kind)
            items = self.join_types(items, kind)
        return Type("list", (items or self.bindings.fresh(),))

    def map_type(self, node: MapOf, names: dict[str, Type]) -> Type:
        keys: Type | None = None
        values: Type | None = None
        for entry in node.entries:
            keys = self.join_types(keys, self.visit(entry.key, names))
            kind = self.visit(entry.value, names)
            values = self.join_types(
                values, self.unwrap_optional(entry.value, kind) if entry.optional else kind
            )
        return Type("map", (keys or self.bindings.fresh(), values or self.bindings.fresh()))

    def check_fold(self, node: Fold, names: dict[str, Type]) -> Type:
        over = self.bindings.resolve(self.visit(node.over, names))
        total = self.visit(node.start, names)
        outer = {**names, node.total: total}
        first = second = DYN
        if over.name == "list":
            second = over.parameters[0]
            first = INT if node.second else second
        elif over.name == "map":
            first, second = over.parameters
        elif over.variable:
            self.bindings.accept((over,), (DYN,))
        elif not is_dynamic(over) and over != ERROR:
            reason = "cannot be range of a comprehension (must be list, map, or dynamic)"
            first = second = self.report_error(node.over, f"expression of type '{over}' {reason}")
        inner = {**outer, node.variable: first}
        if node.second:
            inner[node.second] = second
        for part, wanted in ((node.condition, BOOL), (node.step, total)):
            kind = self.visit(part, inner)
            if not self.bindings.accept((kind,), (wanted,)):
                self.report_error(part, f"expected type '{wanted}' but found '{kind}'")
        return self.bindings.resolve(self.visit(node.result, outer))

    def check_literals(self, node: Expr, *, in_format: bool) -> None:
        """Report invalid literals in this node and the nodes below it.

        These are invalid regular expressions, invalid format strings, and lists or maps of mixed
        types. Mixed types are allowed inside a format() call, which `in_format` indicates.
        """
        types = self.found.types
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
        """Report errors in a call such as `"%s".format([value])`."""
        letters = strings.format_verbs(text)
        for letter, item in zip(letters, items, strict=False):
            for part in self.members(item) if letter == "s" else [item]:
                kind = self.found.types[part]
                problem = strings.format_error(letter, kind.name)
                if problem and kind != DYN:
                    self.report_error(part, problem)
                    return
        if len(letters) > len(items):
            self.report_error(node, f"index {len(items)} out of range")
        elif len(letters) < len(items):
            problem = "too many arguments supplied to string.format"
            self.report_error(node, f"{problem} (expected {len(letters)}, got {len(items)})")

    def members(self, node: Expr) -> list[Expr]:
        """Return the node and, if it is a list or map literal, all nodes nested in it."""
        inner = children(node) if isinstance(node, ListOf | MapOf) else ()
        return [node, *(each for part in inner for each in self.members(part))]

    def check_same_types(self, items: list[tuple[Expr, Type]]) -> None:
        for item, kind in items[1:]:
            if kind != items[0][1]:
                self.report_error(item, f"expected type '{items[0][1]}' but found '{kind}'")
                return


def _undeclared_error(name: str, minor: int) -> str:
    container = " (in container '')" if minor < 38 else ""  # noqa: PLR2004 - a version
    return f"undeclared reference to '{name}'{container}"


def _qualified_name(node: Expr) -> str:
    """Return "a.b.c" if the node consists only of names and dots, else ""."""
    if isinstance(node, Name):
        return node.name
    if isinstance(node, Select) and not node.test:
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
            return tuple(part for entry in node.entries for part in entry[:2])
        case Fold():
            return (node.over, node.start, node.condition, node.step, node.result)
    return ()
