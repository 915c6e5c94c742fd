"""The exceptions for CEL expressions, such as the device selector of a ResourceClaim.

Their messages are exactly those of Kubernetes, unless a class says otherwise.
"""


class CelError(Exception):
    """Base class of the errors that keep a CEL expression from giving true or false."""


class CompileError(CelError):
    """An invalid CEL expression. Its ResourceClaim or DeviceClass cannot be used."""


class EvaluationError(CelError):
    """A valid expression fails for one device, for example because an attribute is missing.

    kube-scheduler then aborts its attempt to schedule the pod.
    """


def add_missing_key_hint(error: str) -> str:
    """Add the hint that kube-scheduler 1.37 and later append to a "no such key" error."""
    if "no such key:" not in error:
        return error
    return (
        f"{error}. consider using CEL optional chaining (.? followed by orValue()) or guarding the "
        "check with has() for optional fields"
    )


class StoppedError(CelError):
    """An error that aborts the whole evaluation, even in an expression such as `error || true`.

    CEL would ignore an ordinary error there. This class is used only inside this package.
    """


class NotEvaluatedError(CelError):
    """An error for an expression that kschedx is unable to evaluate.

    The message says why. It comes from kschedx, not from Kubernetes.
    """


class SourceError(Exception):
    """A compile error at one position in the expression.

    `at` is the offset in the expression's text, and `problem` is the message. All source errors of
    an expression are combined into one CompileError.
    """

    def __init__(self, at: int, problem: str) -> None:
        super().__init__(problem)
        self.offset = at
        self.problem = problem
