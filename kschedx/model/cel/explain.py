"""Explains a CEL result: which subexpression decided it, and from which device values."""

from kschedx.base.record import Record
from kschedx.model.api.label_syntax import go_quote
from kschedx.model.cel import tree
from kschedx.model.cel.checker import children
from kschedx.model.cel.errors import CelError
from kschedx.model.cel.evaluator import Planner, evaluate
from kschedx.model.cel.tree import Call, Expr, Fold, Literal, Name, Select
from kschedx.model.cel.values import Optional, Quantity, Semver, show


class Reading(Record):
    """A value that an expression read from a device, such as "T4" for the attribute `model`."""

    source: str
    """The subexpression that read the value, as the user wrote it."""
    value: str | None
    """The value in CEL syntax, so a string includes its quotes.

    None if the device does not have the value.
    """


class DecidingPart(Record):
    """The smallest part of a selector that decided whether a device matches."""

    part: str
    """The text of the subexpression, as the user wrote it."""
    result: bool | None
    """The result of the subexpression, or None if it failed with `error`."""
    error: str = ""
    readings: tuple[Reading, ...] = ()


def decide(text: str, node: Expr, plan: Planner, names: dict[str, object]) -> DecidingPart:
    """Find the smallest subexpression that decided the result of the whole expression."""
    explainer = _Explainer(text, plan, dict(names))
    part = explainer.find_deciding_node(node)
    result, error = explainer.outcome(part)
    source = text[part.place.start : part.place.end]
    readings = dict.fromkeys(explainer.readings(part))
    return DecidingPart(
        source, result if isinstance(result, bool) else None, error, tuple(readings)
    )


class _Explainer:
    def __init__(self, text: str, plan: Planner, names: dict[str, object]) -> None:
        self.text = text
        self.plan = plan
        self.names = names

    def outcome(self, node: Expr) -> tuple[object, str]:
        """Evaluate a node. Return (value, "") on success, and (None, error message) on failure."""
        try:
            return evaluate(self.plan.plan(node), self.names), ""
        except (CelError, RecursionError) as error:
            return None, str(error)

    def find_deciding_node(self, node: Expr) -> Expr:
        if isinstance(node, Fold) and node.variable == "#unused":
            value, _ = self.outcome(node.start)
            self.names[node.total] = value
            return self.find_deciding_node(node.result)
        if not isinstance(node, Call):
            return node
        if node.function == tree.IF:
            test, _ = self.outcome(node.args[0])
            if not isinstance(test, bool):
                return self.find_deciding_node(node.args[0])
            return self.find_deciding_node(node.args[1 if test else 2])
        if node.function not in (tree.AND, tree.OR):
            return node
        decisive = node.function == tree.OR
        outcomes = [(part, *self.outcome(part)) for part in node.args]
        for part, value, _ in outcomes:
            if value is decisive:
                return self.find_deciding_node(part)
        for part, value, error in outcomes:
            if error or not isinstance(value, bool):
                return self.find_deciding_node(part)
        return node

    def readings(self, node: Expr) -> list[Reading]:
        """Return the values that a node reads from the device, each with its full path."""
        if self.is_path(node):
            return [Reading(self.text[node.place.start : node.place.end], self.format_value(node))]
        return [reading for part in children(node) for reading in self.readings(part)]

    def is_path(self, node: Expr) -> bool:
        while isinstance(node, Select | Call):
            if isinstance(node, Call) and not (
                node.function in (tree.INDEX, tree.OPTIONAL_INDEX, tree.OPTIONAL_SELECT)
                and isinstance(node.args[1], Literal)
            ):
                return False
            node = node.operand if isinstance(node, Select) else node.args[0]
        return isinstance(node, Name) and node.name in self.names

    def format_value(self, node: Expr) -> str | None:
        if isinstance(node, Select) and node.test:
            node = node.operand
        value, error = self.outcome(node)
        if isinstance(value, Optional) and value.content:
            value = value.content[0]
        if error or isinstance(value, Optional):
            return None
        if isinstance(value, Quantity | Semver):
            return value.text
        return go_quote(value) if isinstance(value, str) else show(value)
