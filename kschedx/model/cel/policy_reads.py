"""Finds the fields of an object that the expressions of a ValidatingAdmissionPolicy read.

Where a policy cannot be evaluated, a change of other fields still cannot alter its result.
For example, `object.spec.containers.all(c, c.image.startsWith("a/"))` reads the number of
containers and their images, and so accepts a pod with more memory if it has accepted the old one.

Each part of an expression stands for a set of fields. A selection leads to inner fields, and a few
functions pass their arguments on. Any other use reads the whole value, so no read is missed.
"""

import json
import re
from collections.abc import Iterable, Mapping
from enum import Enum, auto
from functools import lru_cache
from typing import Final, NamedTuple

from kschedx.base.record import replace
from kschedx.model.api.webhooks import PolicyExpression, ValidatingPolicySpec
from kschedx.model.cel import tree
from kschedx.model.cel.errors import NotEvaluatedError
from kschedx.model.cel.parser import parse
from kschedx.model.cel.tree import Call, Expr, Fold, ListOf, Literal, MapOf, Name, Select

Steps = tuple[str, ...]
"""The path of a field without the items of lists, such as ("spec", "containers", "image")."""
_Fields = frozenset[Steps]
_Scope = Mapping[str, _Fields]

_NO_FIELDS: Final[_Fields] = frozenset()
_OBJECT: Final[_Fields] = frozenset({()})
_PASSING_FUNCTIONS: Final = frozenset(
    {"_+_", "dyn", "flatten", "optional.of", "or", "orValue", "value"}
)
"""The functions whose result consists of their arguments, such as two joined lists."""
_MAPS: Final = frozenset({"annotations", "data", "labels", "limits", "nodeSelector", "requests"})
"""The usual maps, in which the operator `in` looks for a key."""
_MAX_FIELDS: Final = 100
"""The most fields that one part of an expression stands for. Any more count as read whole."""


class Depth(Enum):
    """How much of a field an expression reads."""

    PRESENCE = auto()
    SIZE = auto()
    PREFIX = auto()
    """How a text begins, up to the tag if it is an image."""
    VALUE = auto()


class FieldRead(NamedTuple):
    """A field that an expression reads."""

    steps: Steps
    depth: Depth = Depth.VALUE

    @property
    def expression(self) -> str:
        """A CEL expression that reads only this."""
        if self.depth is Depth.PRESENCE:
            return f"{FieldRead(self.steps).expression} != null"
        field = "object" + "".join(
            f"[{json.dumps(step, ensure_ascii=False)}]" for step in self.steps
        )
        if self.depth is Depth.PREFIX:
            return f'{field}.startsWith("")'
        return f"size({field})" if self.depth is Depth.SIZE else field


@lru_cache(maxsize=256)
def _reads_of(
    variables: tuple[tuple[str, str], ...], expressions: tuple[str, ...]
) -> frozenset[FieldRead] | None:
    finder = _ReadFinder()
    scope = {"object": _OBJECT, "oldObject": _OBJECT}
    try:
        for name, expression in variables:
            scope[f"variables.{name}"] = finder.fields_of(_parsed(expression), scope)
        for expression in expressions:
            finder.read(_parsed(expression), scope)
    except NotEvaluatedError, RecursionError:
        return None
    return frozenset(finder.reads)


def _parsed(expression: str) -> Expr:
    node = parse(expression, [])
    if node is None:
        raise NotEvaluatedError("the expression cannot be parsed")
    return node


def _names_tag(prefix: Expr) -> bool:
    """Return whether a prefix reaches into the tag or the digest of an image."""
    text = str(prefix.value) if isinstance(prefix, Literal) else ""
    return bool(re.search("[:@][^/]*$", text))


def reads_user(spec: ValidatingPolicySpec) -> bool:
    """Return whether a policy asks who sends a request, or what that user may do."""
    texts = [variable.expression for variable in spec.variables]
    texts += (test.expression for test in (*spec.match_conditions, *spec.validations))
    return any(re.search(r"\b(userInfo|authorizer)\b", text) for text in texts)


def fields_read_by(spec: ValidatingPolicySpec) -> frozenset[FieldRead] | None:
    """Return what a policy reads of the new or the old object; None if that is not known."""
    if not spec.validations:
        return None
    variables = tuple((variable.name, variable.expression) for variable in spec.variables)
    tests = *spec.match_conditions, *spec.validations
    return _reads_of(variables, tuple(test.expression for test in tests))


def with_only_reads(spec: ValidatingPolicySpec) -> ValidatingPolicySpec:
    """Return the spec with one validation that reads the same fields, and quotes no value."""
    bare = replace(spec, match_conditions=(), variables=(), validations=())
    reads = fields_read_by(spec)
    if reads is None:
        return bare
    user = ["request.userInfo"] if reads_user(spec) else []
    expressions = ", ".join((*sorted(read.expression for read in reads), *user))
    return replace(bare, validations=(PolicyExpression(f"[{expressions}]"),))


class _ReadFinder:
    """Walks through expressions, and collects their `reads`."""

    def __init__(self) -> None:
        self.reads: set[FieldRead] = set()

    def read(self, node: Expr, scope: _Scope, depth: Depth = Depth.VALUE) -> None:
        self._record(self.fields_of(node, scope), depth)

    def _record(self, fields: Iterable[Steps], depth: Depth) -> None:
        self.reads.update(FieldRead(steps, depth) for steps in fields)

    def fields_of(self, node: Expr, scope: _Scope) -> _Fields:
        """Return the fields that the node's value consists of, and record those that it reads."""
        match node:
            case Name(name="variables") if "variables" not in scope:
                return _NO_FIELDS.union(*(scope[name] for name in scope if "." in name))
            case Name(name=name):
                return scope.get(name, _NO_FIELDS)
            case Select(is_presence_test=True):
                self._record(self._select(node.operand, node.field, scope), Depth.PRESENCE)
            case Select():
                return self._select(node.operand, node.field, scope)
            case ListOf():
                return self._joined(node.items, scope)
            case MapOf():
                for entry in node.entries:
                    self.read(entry.key, scope)
                    self.read(entry.value, scope)
            case Fold():
                return self._fields_of_loop(node, scope)
            case Call():
                return self._fields_of_call(node, scope)
        return _NO_FIELDS

    def _select(self, operand: Expr, field: str, scope: _Scope) -> _Fields:
        if isinstance(operand, Name) and f"{operand.name}.{field}" in scope:
            return scope[f"{operand.name}.{field}"]
        return frozenset((*steps, field) for steps in self.fields_of(operand, scope))

    def _joined(self, nodes: Iterable[Expr], scope: _Scope) -> _Fields:
        fields = _NO_FIELDS.union(*(self.fields_of(node, scope) for node in nodes))
        if len(fields) <= _MAX_FIELDS:
            return fields
        self._record(fields, Depth.VALUE)
        return _NO_FIELDS

    def _fields_of_loop(self, loop: Fold, scope: _Scope) -> _Fields:
        items = self.fields_of(loop.iterable, scope)
        # With two variables, the second may be a map's value, whose path has an unknown key.
        self._record(items, Depth.VALUE if loop.second_variable else Depth.SIZE)
        start = self.fields_of(loop.start, scope)
        inner = {**scope, loop.variable: items, loop.accumulator: start}
        collected = start | self.fields_of(loop.step, inner)
        return self.fields_of(loop.result, {**scope, loop.accumulator: collected})

    def _fields_of_call(self, call: Call, scope: _Scope) -> _Fields:
        operands = call.args if call.target is None else (call.target, *call.args)
        match call.function, operands:
            case tree.INDEX | tree.OPTIONAL_INDEX | tree.OPTIONAL_SELECT, (
                operand,
                Literal() as key,
            ):
                if isinstance(key.value, str):
                    return self._select(operand, key.value, scope)
                items = self.fields_of(operand, scope)
                self._record(items, Depth.SIZE)
                return items
            case tree.IF, (condition, *branches):
                self.read(condition, scope)
                return self._joined(branches, scope)
            case "@in", (Literal(value=str(name)), operand):
                self._read_membership(name, operand, scope)
            case ("_==_" | "_!=_", (operand, Literal(value=None))) | ("hasValue", (operand,)):
                self.read(operand, scope, Depth.PRESENCE)
            case "startsWith", (operand, prefix) if not _names_tag(prefix):
                self.read(operand, scope, Depth.PREFIX)
                self.read(prefix, scope)
            case "size", (operand,):
                self.read(operand, scope, Depth.SIZE)
            case function, _ if function in _PASSING_FUNCTIONS:
                return self._joined(operands, scope)
            case _:
                for operand in operands:
                    self.read(operand, scope)
        return _NO_FIELDS

    def _read_membership(self, name: str, operand: Expr, scope: _Scope) -> None:
        # What is looked up in a list is a value, which may be secret, and so is no step.
        for steps in self.fields_of(operand, scope):
            is_key = bool(steps) and steps[-1] in _MAPS
            self.reads.add(
                FieldRead((*steps, name), Depth.PRESENCE) if is_key else FieldRead(steps)
            )
