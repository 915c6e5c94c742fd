"""Explains a CEL result: which subexpression decided it, and from which device values.

A user whose claim matches no device wants to know which part of the selector is to blame. If the
selector is `a && b` and only `b` is false, the answer is `b`, together with the attributes that `b`
read from the device.
"""

from kschedx.base.record import Record
from kschedx.model.api.label_syntax import go_quote
from kschedx.model.cel import tree
from kschedx.model.cel.checker import children
from kschedx.model.cel.errors import CelError
from kschedx.model.cel.evaluator import Planner, evaluate
from kschedx.model.cel.tree import Call, Expr, Fold, Literal, Name, Select
from kschedx.model.cel.values import Optional, Quantity, Semver, format_for_error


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
    """The values that the subexpression read, without repetitions."""


def find_deciding_part(
    text: str, node: Expr, plan: Planner, names: dict[str, object]
) -> DecidingPart:
    """Find the smallest subexpression that decided the result of the whole expression.

    `text` is the expression, `node` is the root of its syntax tree, and `plan` evaluates the nodes
    of that tree. `names` holds the CEL variables for one device.
    """
    explainer = _Explainer(text, plan, dict(names))
    deciding_node = explainer.find_deciding_node(node)
    value, error = explainer.try_evaluate(deciding_node)
    source = text[deciding_node.place.start : deciding_node.place.end]
    unique_readings = dict.fromkeys(explainer.find_readings(deciding_node))
    result = value if isinstance(value, bool) else None
    return DecidingPart(source, result, error, tuple(unique_readings))


class _Explainer:
    """Evaluates the parts of one expression separately, for one device."""

    def __init__(self, text: str, planner: Planner, variables: dict[str, object]) -> None:
        self.text = text
        self.planner = planner
        self.variables = variables

    def try_evaluate(self, node: Expr) -> tuple[object, str]:
        """Evaluate a node. Return (value, "") on success, and (None, error message) on failure."""
        try:
            return evaluate(self.planner.plan(node), self.variables), ""
        except (CelError, RecursionError) as error:
            return None, str(error)

    def find_deciding_node(self, node: Expr) -> Expr:
        """Descend through `&&`, `||`, `?:` and cel.bind() to the node that decides the result."""
        if isinstance(node, Fold) and node.variable == "#unused":
            # This loop is what `cel.bind(name, value, result)` expands to. Define the name, so
            # that the parts of `result` can be evaluated separately.
            value, _ = self.try_evaluate(node.start)
            self.variables[node.accumulator] = value
            return self.find_deciding_node(node.result)
        if not isinstance(node, Call):
            return node
        if node.function == tree.IF:
            condition, _ = self.try_evaluate(node.args[0])
            if not isinstance(condition, bool):
                return self.find_deciding_node(node.args[0])
            return self.find_deciding_node(node.args[1 if condition else 2])
        if node.function not in (tree.AND, tree.OR):
            return node

        # One true operand decides `||`, and one false operand decides `&&`, even if others fail.
        decisive_value = node.function == tree.OR
        results = [(operand, *self.try_evaluate(operand)) for operand in node.args]
        for operand, value, _ in results:
            if value is decisive_value:
                return self.find_deciding_node(operand)
        # Otherwise the first operand that fails is to blame. If none fails, all decide together.
        for operand, value, error in results:
            if error or not isinstance(value, bool):
                return self.find_deciding_node(operand)
        return node

    def find_readings(self, node: Expr) -> list[Reading]:
        """Return the values that a node reads from the device, each with its full path."""
        if self.is_path(node):
            return [Reading(self.text[node.place.start : node.place.end], self.format_value(node))]
        return [reading for child in children(node) for reading in self.find_readings(child)]

    def is_path(self, node: Expr) -> bool:
        """Return whether the node only reads from a variable, as `device.capacity["a"].b` does."""
        while isinstance(node, Select | Call):
            if isinstance(node, Call):
                is_index = node.function in (tree.INDEX, tree.OPTIONAL_INDEX, tree.OPTIONAL_SELECT)
                if not is_index or not isinstance(node.args[1], Literal):
                    return False
            node = node.operand if isinstance(node, Select) else node.args[0]
        return isinstance(node, Name) and node.name in self.variables

    def format_value(self, node: Expr) -> str | None:
        """Return the value of a path as text, or None if the device does not have the value."""
        # For `has(a.b)`, show the value of `a`.
        if isinstance(node, Select) and node.is_presence_test:
            node = node.operand
        value, error = self.try_evaluate(node)
        if isinstance(value, Optional) and value.content:
            value = value.content[0]
        if error or isinstance(value, Optional):  # an optional that was not unwrapped is empty
            return None
        if isinstance(value, Quantity | Semver):
            return value.text
        return go_quote(value) if isinstance(value, str) else format_for_error(value)
