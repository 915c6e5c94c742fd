"""Exceptions for expected failures, such as unusable input or wrong usage.

Each has a stable code, a message that says where the problem is, and a hint. The command line
prints them and exits. Any other exception that reaches the command line is a bug in kschedx.
"""

from typing import Final

EXIT_FINDING: Final = 1
"""The exit code of a command that has worked and has found a problem, such as a failed check."""
EXIT_USAGE = 2
EXIT_INPUT_UNUSABLE = 3
EXIT_INTERNAL_ERROR = 4

RIGHTS_HINT = "kschedx rbac prints the necessary rights"
"""The hint for errors that are caused by missing RBAC permissions."""


class KschedxError(Exception):
    """Error for unusable input, such as a missing file, an unknown pod or no cluster access.

    code: the cause, in kebab-case; never changes.
    message: one sentence that names the place (file, line, object), without a full stop.
    hint: what the user can do about it, or None.
    exit_code: the exit code of the process.
    parts: the individual errors, if this error summarizes several.
    """

    parts: tuple[KschedxError, ...] = ()

    def __init__(
        self,
        code: str,
        message: str,
        *,
        hint: str | None = None,
        exit_code: int = EXIT_INPUT_UNUSABLE,
    ) -> None:
        super().__init__(message)
        self.code = code
        self.message = message
        self.hint = hint
        self.exit_code = exit_code


class LateReadError(Exception):
    """Error for a request that fails while an answer is being computed.

    It is no KschedxError, because code that catches those would take it for a fact of the cluster.
    """

    def __init__(self, problem: KschedxError) -> None:
        super().__init__(problem.message)
        self.problem = problem


class UsageError(KschedxError):
    """Error for an option or argument that is invalid regardless of the input."""

    def __init__(self, code: str, message: str, *, hint: str | None = None) -> None:
        super().__init__(code, message, hint=hint, exit_code=EXIT_USAGE)
