"""Why a script cannot be read, is refused by the cluster, or cannot be decided."""

from kschedx.base.errors import KschedxError, UsageError
from kschedx.changes.verdicts.risk import Doubt, DoubtCode
from kschedx.diagnosis.rows.row import Row


class UnreadableError(UsageError):
    """Error for a command that kschedx cannot read. It quotes no value, which may be secret."""

    def __init__(self, problem: str, hint: str | None = None) -> None:
        super().__init__("unreadable-command", problem, hint=hint)


class ShellError(UnreadableError):
    """Error for a use of the shell that kschedx does not read."""


class NoObjectError(UnreadableError):
    """Error for a command that names no object, which kubectl refuses too."""


class UndecidedError(Exception):
    """Raised for a change whose result is not known. The message is a clause on why."""

    def __init__(
        self, message: str, code: DoubtCode = DoubtCode.NOT_SIMULATED, rows: tuple[Row, ...] = ()
    ) -> None:
        super().__init__(message)
        self.doubt = Doubt(message, rows=rows, code=code)


def in_line(error: KschedxError, line: int) -> KschedxError:
    """Return the error with the number of the script's line at its start."""
    message = f"line {line}: {error.message}"
    return KschedxError(error.code, message, hint=error.hint, exit_code=error.exit_code)
