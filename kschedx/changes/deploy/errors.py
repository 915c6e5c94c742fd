"""The errors for a script that kschedx cannot read, or whose result it cannot decide.

An `UnreadableError`, such as one for an unknown flag, is a usage error of `kschedx try`. An
`UndecidedError` is caught during the simulation, and becomes a `Doubt`: something that the answer
reports as not checked.
"""

from kschedx.base.errors import KschedxError, UsageError
from kschedx.changes.verdicts.doubt_subject import DoubtSubject
from kschedx.changes.verdicts.risk import Doubt, DoubtCode
from kschedx.rows.row import Row


class UnreadableError(UsageError):
    """Error for a command that kschedx cannot read.

    The message must not quote a value from the command, because the value may be a secret.
    """

    def __init__(self, problem: str, hint: str | None = None) -> None:
        super().__init__("unreadable-command", problem, hint=hint)


class ShellError(UnreadableError):
    """Error for a use of the shell that kschedx does not read."""


class NoObjectError(UnreadableError):
    """Error for a command that names no object, which kubectl refuses too."""


class UndecidedError(Exception):
    """Raised if the result of a command cannot be known from the input or the simulation.

    The message is a clause that says why, such as "no deployments were read". `rows` are further
    lines for the answer, such as advice on how to provide the missing input.
    """

    def __init__(
        self,
        message: str,
        code: DoubtCode = DoubtCode.NOT_SIMULATED,
        rows: tuple[Row, ...] = (),
        *,
        subject: DoubtSubject,
    ) -> None:
        super().__init__(message)
        self.doubt = Doubt(message, subject, rows=rows, code=code)


class NothingToEditError(Exception):
    """Raised if kubectl leaves an object alone, warns, and goes on. The message says why."""


def with_line_number(error: KschedxError, line: int) -> KschedxError:
    """Return the error with the number of the script's line at its start."""
    message = f"line {line}: {error.message}"
    return KschedxError(error.code, message, hint=error.hint, exit_code=error.exit_code)
