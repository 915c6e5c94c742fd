"""The type checker, which finds each node's type, each call's overloads, and type errors.

Upstream: cel-go checker/checker.go, cel/validator.go (v0.26.0).
Differences: none.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Final

from kschedx.cel import strings, tree
from kschedx.cel.errors import Mistake
from kschedx.cel.functions import FUNCTIONS, SINCE, Overload
from kschedx.cel.regex import PatternError, compile_pattern
from kschedx.cel.tree import Call, Fold, ListOf, Literal, MapOf, Name, Node, Select
from kschedx.cel.types import (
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
    parsed,
)
from kschedx.cel.values import type_name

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
class Checked:
    """The result of type checking an expression."""

    types: dict[Node, Type] = field(default_factory=dict)
    overloads: dict[Node, tuple[Overload, ...]] = field(default_factory=dict)
    qualified: dict[Node, str] = field(default_factory=dict)
    """Field selections that are really one qualified name, such as `a.b.c`, with that name."""
    mistakes: list[Mistake] = field(default_factory=list)


class Checker:
    """The type checker for one expression."""

    def __init__(self, attribute: Type, minor: int) -> None:
        attributes = Type("map", (STRING, Type("map", (STRING, attribute))))
        self.fields = {
            "driver": STRING,
            "allowMultipleAllocations": BOOL,
            "attributes": attributes,
            "capacity": parsed("map(string, map(string, kubernetes.Quantity))"),
        }
        self.minor = minor
        self.bindings = Bindings()
        self.found = Checked()

    def check(self, node: Node) -> Checked:
        self.visit(node, {**VARIABLES, "device": DEVICE})
        types = self.found.types
        for each, kind in types.items():
            types[each] = self.bindings.resolved(kind, final=True)
        if not self.found.mistakes:
            self.literals(node, in_format=False)
        return self.found

    def mistake(self, node: Node, problem: str) -> Type:
        self.found.mistakes.append(Mistake(node.place.at, problem))
        return ERROR

    def visit(self, node: Node, names: dict[str, Type]) -> Type:
        """Return a node's type. It is cached, because macros use some nodes twice."""
        if node not in self.found.types:
            self.found.types[node] = self.type_of(node, names)
        return self.found.types[node]

    def type_of(self, node: Node, names: dict[str, Type]) -> Type:
        match node:
            case Literal():
                return Type(type_name(node.value))
            case Name():
                if node.name in names:
                    return names[node.name]
                return self.mistake(node, _undeclared(node.name))
            case Select():
                name = _dotted(node)
                if name in names:
                    self.found.qualified[node] = name
                    return names[name]
                kind = self.selected(node, self.visit(node.operand, names), node.field)
                return BOOL if node.test else kind
            case Call():
                return self.called(node, names)
            case ListOf():
                return self.list_type(node, names)
            case MapOf():
                return self.map_type(node, names)
            case Fold():
                return self.folded(node, names)
        raise AssertionError(node)

    def selected(self, node: Node, operand: Type, name: str, *, optional: bool = False) -> Type:
        operand = self.bindings.resolved(operand)
        if operand.name == _OPTIONAL:
            optional, operand = True, operand.parameters[0]
        if operand.name == "map":
            kind = operand.parameters[1]
        elif operand == DEVICE:
            if name not in self.fields:
                return self.mistake(node, f"undefined field '{name}'")
            kind = self.fields[name]
        elif operand.name.startswith("kubernetes."):
            return self.mistake(node, f"undefined field '{name}'")
        else:
            if operand.variable:
                self.bindings.accept((operand,), (DYN,))
            elif not is_dynamic(operand) and operand != ERROR:
                self.mistake(node, f"type '{operand}' does not support field selection")
            kind = DYN
        return self.bindings.resolved(Type(_OPTIONAL, (kind,)) if optional else kind)

    def called(self, node: Call, names: dict[str, Type]) -> Type:
        if node.function == tree.OPTIONAL_SELECT:
            operand, literal = node.args
            self.visit(literal, names)
            name = literal.value if isinstance(literal, Literal) else ""
            return self.selected(node, self.visit(operand, names), str(name), optional=True)
        args = tuple(self.visit(arg, names) for arg in node.args)
        function, target = node.function, node.target
        if target is not None:
            qualified = f"{_dotted(target)}.{function}"
            if qualified in FUNCTIONS:
                self.found.qualified[node] = function = qualified
                target = None
            else:
                args = (self.visit(target, names), *args)
        if function not in FUNCTIONS or self.minor < SINCE.get(function, 0):
            return self.mistake(node, _undeclared(function))
        if function in (tree.AND, tree.OR):
            return self.logic(node, args)
        return self.resolved(node, function, args, method=target is not None)

    def logic(self, node: Call, args: tuple[Type, ...]) -> Type:
        fine = True
        for arg, kind in zip(node.args, args, strict=True):
            if not self.bindings.accept((BOOL,), (kind,)):
                self.mistake(arg, f"expected type 'bool' but found '{kind}'")
                fine = False
        return BOOL if fine else ERROR

    def resolved(self, node: Call, function: str, args: tuple[Type, ...], *, method: bool) -> Type:
        result, fitting = None, []
        for overload in FUNCTIONS[function]:
            if overload.method is not method or len(overload.args) != len(args):
                continue
            kind, *wanted = self.bindings.instance((overload.result, *overload.args))
            if self.bindings.accept(tuple(wanted), args):
                fitting.append(overload)
                kind = self.bindings.resolved(kind)
                if result is None:
                    result = kind
                elif not is_dynamic(result) and kind != result:
                    result = DYN
        if result is None:
            kinds = [str(self.bindings.resolved(arg, final=True)) for arg in args]
            receiver = f"{kinds.pop(0)}." if method else ""
            signature = f"{receiver}({', '.join(kinds)})"
            problem = f"found no matching overload for '{function}' applied to '{signature}'"
            return self.mistake(node, problem)
        self.found.overloads[node] = tuple(fitting)
        return result

    def joined(self, before: Type | None, kind: Type) -> Type:
        """Return the common type of the earlier items of a list or map and the next item."""
        if before is None:
            return kind
        return more_general(before, kind) if self.bindings.accept((kind,), (before,)) else DYN

    def unwrapped(self, node: Node, kind: Type) -> Type:
        if kind.name == _OPTIONAL:
            return kind.parameters[0]
        if not is_dynamic(kind):
            expected = Type(_OPTIONAL, (kind,))
            self.mistake(node, f"expected type '{expected}' but found '{kind}'")
        return kind

    def list_type(self, node: ListOf, names: dict[str, Type]) -> Type:
        items: Type | None = None
        for position, item in enumerate(node.items):
            kind = self.visit(item, names)
            if position in node.optional:
                kind = self.unwrapped(item, kind)
            items = self.joined(items, kind)
        return Type("list", (items or self.bindings.fresh(),))

    def map_type(self, node: MapOf, names: dict[str, Type]) -> Type:
        keys: Type | None = None
        values: Type | None = None
        for entry in node.entries:
            keys = self.joined(keys, self.visit(entry.key, names))
            kind = self.visit(entry.value, names)
            values = self.joined(
                values, self.unwrapped(entry.value, kind) if entry.optional else kind
            )
        return Type("map", (keys or self.bindings.fresh(), values or self.bindings.fresh()))

    def folded(self, node: Fold, names: dict[str, Type]) -> Type:
        over = self.bindings.resolved(self.visit(node.over, names))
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
            first = second = self.mistake(node.over, f"expression of type '{over}' {reason}")
        inner = {**outer, node.variable: first}
        if node.second:
            inner[node.second] = second
        for part, wanted in ((node.condition, BOOL), (node.step, total)):
            kind = self.visit(part, inner)
            if not self.bindings.accept((kind,), (wanted,)):
                self.mistake(part, f"expected type '{wanted}' but found '{kind}'")
        return self.bindings.resolved(self.visit(node.result, outer))

    def literals(self, node: Node, *, in_format: bool) -> None:
        """Report invalid patterns and format strings, and list or map literals of mixed types."""
        types = self.found.types
        match node:
            case Call(function="matches", args=(Literal(value=str() as pattern) as arg, *_)):
                try:
                    compile_pattern(pattern)
                except PatternError:
                    self.mistake(arg, "invalid matches argument")
            case Call(function="format", target=Literal(value=str() as text), args=(ListOf(),)):
                self.format(node, text, parts(node.args[0]))
            case ListOf() if not in_format:
                self.same([(item, types[item]) for item in node.items])
            case MapOf() if not in_format:
                self.same([(entry.key, types[entry.key]) for entry in node.entries])
                self.same([(entry.value, types[entry.value]) for entry in node.entries])
        in_format = in_format or (isinstance(node, Call) and node.function == "format")
        for part in parts(node):
            self.literals(part, in_format=in_format)

    def format(self, node: Node, text: str, items: tuple[Node, ...]) -> None:
        """Report errors in a call such as `"%s".format([value])`."""
        letters = strings.clauses(text)
        for letter, item in zip(letters, items, strict=False):
            for part in self.members(item) if letter == "s" else [item]:
                kind = self.found.types[part]
                problem = strings.unfit(letter, kind.name)
                if problem and kind != DYN:
                    self.mistake(part, problem)
                    return
        if len(letters) > len(items):
            self.mistake(node, f"index {len(items)} out of range")
        elif len(letters) < len(items):
            problem = "too many arguments supplied to string.format"
            self.mistake(node, f"{problem} (expected {len(letters)}, got {len(items)})")

    def members(self, node: Node) -> list[Node]:
        """Return the node and, if it is a list or map literal, all nodes nested in it."""
        inner = parts(node) if isinstance(node, ListOf | MapOf) else ()
        return [node, *(each for part in inner for each in self.members(part))]

    def same(self, items: list[tuple[Node, Type]]) -> None:
        for item, kind in items[1:]:
            if kind != items[0][1]:
                self.mistake(item, f"expected type '{items[0][1]}' but found '{kind}'")
                return


def _undeclared(name: str) -> str:
    return f"undeclared reference to '{name}' (in container '')"


def _dotted(node: Node) -> str:
    """Return "a.b.c" if the node consists only of names and dots, else ""."""
    if isinstance(node, Name):
        return node.name
    if isinstance(node, Select) and not node.test:
        operand = _dotted(node.operand)
        return operand and f"{operand}.{node.field}"
    return ""


def parts(node: Node) -> tuple[Node, ...]:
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
