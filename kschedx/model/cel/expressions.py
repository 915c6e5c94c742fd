"""Evaluates a CEL expression that an API server has accepted already, such as a rule or a policy.

Such an expression needs no test of its types, so all its variables have the type `dyn`.
"""

from collections.abc import Callable
from functools import lru_cache
from typing import NamedTuple

from kschedx.model.api.release import NEWEST_MINOR
from kschedx.model.cel.checker import VARIABLES, Checker, children
from kschedx.model.cel.errors import (
    CompileError,
    EvaluationError,
    NotEvaluatedError,
    StoppedError,
)
from kschedx.model.cel.evaluator import NodeFunction, Planner, evaluate
from kschedx.model.cel.parser import parse
from kschedx.model.cel.tree import Expr, Name
from kschedx.model.cel.types import DYN
from kschedx.model.cel.values import NO_OVERLOAD


class Expression(NamedTuple):
    """A compiled expression."""

    function: NodeFunction
    names: frozenset[str]
    """The variables that it reads."""

    def value(self, variables: dict[str, object]) -> object:
        """Return the result. Raises EvaluationError as the server would, or NotEvaluatedError."""
        try:
            return evaluate(self.function, dict(variables))
        except EvaluationError as error:
            if NO_OVERLOAD in str(error):  # the server knows the types, and so would not say that
                raise NotEvaluatedError(str(error)) from None
            raise
        except (StoppedError, RecursionError, TypeError, AttributeError) as error:
            raise NotEvaluatedError(str(error)) from None


@lru_cache(maxsize=4096)
def compile_expression(text: str, variables: tuple[str, ...]) -> Expression:
    """Compile an expression that may read these variables. Raises NotEvaluatedError."""
    try:
        tree = parse(text, [])
        if tree is None:
            raise NotEvaluatedError("the expression cannot be parsed")
        checker = Checker(DYN, NEWEST_MINOR)
        checked = checker.infer_types(tree, dict(VARIABLES) | dict.fromkeys(variables, DYN))
        if checked.errors:
            raise NotEvaluatedError(checked.errors[0].problem)
        return Expression(Planner(checked).plan(tree), frozenset(_names_in(tree)))
    except (CompileError, RecursionError) as error:
        raise NotEvaluatedError(str(error)) from None


def _names_in(node: Expr) -> set[str]:
    own = {node.name} if isinstance(node, Name) else set()
    return own.union(*map(_names_in, children(node)))


class PartlyKnown(dict[object, object]):
    """A mapping of which some keys may exist although it lacks them. Asking for one is an error.

    CEL ignores an error where the rest decides, as in `unknown || true`.
    """

    def __init__(self, known: dict[str, object], is_unknown: Callable[[object], bool]) -> None:
        super().__init__(known)  # type: ignore[arg-type]
        self._is_unknown = is_unknown

    def __contains__(self, key: object) -> bool:
        is_present = super().__contains__(key)
        if not is_present and self._is_unknown(key):
            raise EvaluationError(f"{key} is not known")
        return is_present
