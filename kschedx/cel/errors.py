"""The errors of CEL expressions. Unless stated otherwise, str() is exactly upstream's text."""

from __future__ import annotations


class CelError(Exception):
    """Base class of the errors that keep a CEL expression from giving true or false."""


class CompileError(CelError):
    """The expression is invalid, so the claim or class cannot be used."""


class EvaluationError(CelError):
    """The expression is valid, but fails for this device. The scheduling attempt is aborted."""


def with_hint(error: str) -> str:
    """Add the hint that kube-scheduler 1.37 and later append to a "no such key" error."""
    if "no such key:" not in error:
        return error
    return (
        f"{error}. consider using CEL optional chaining (.? followed by orValue()) or guarding the "
        "check with has() for optional fields"
    )


class StoppedError(CelError):
    """An error that aborts the whole evaluation. It is used only inside this package.

    Unlike other errors, it is not ignored when another operand decides a `&&` or `||`.
    """


class NotEvaluatedError(CelError):
    """The expression is beyond what kschedx can evaluate.

    The text is kschedx's own, and says why.
    """


class SourceError(Exception):
    """A compile error at one position in the expression."""

    def __init__(self, at: int, problem: str) -> None:
        super().__init__(problem)
        self.at = at
        self.problem = problem
