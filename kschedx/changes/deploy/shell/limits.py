"""The limits on a script, and on what it expands to."""

from typing import Final

from kschedx.base.work import Units, charge_work
from kschedx.changes.deploy.errors import UnreadableError

MAX_SCRIPT_BYTES: Final = 1 << 20
MAX_COMMANDS: Final = 200
MAX_DEPTH: Final = 20
MAX_OPERATORS: Final = 2000
"""The parser's time grows with the square of their number in a broken script."""
MAX_STEPS: Final = 50_000
MAX_CHARACTERS: Final = 4 << 20


class TooLargeError(UnreadableError):
    """Error for a limit that a script exceeds. It ends the reading."""

    def __init__(self, problem: str) -> None:
        super().__init__(problem, "try the script in smaller parts")


class Counted:
    """A number that must stay within a limit."""

    def __init__(self, limit: int, what: str) -> None:
        self._left = limit
        self._problem = f"a script may have at most {limit:,} {what}"

    def add(self, count: int = 1) -> None:
        """Count more. Raises TooLargeError."""
        charge_work(Units.WORD_EXPANDED)
        self._left -= count
        if self._left < 0:
            raise TooLargeError(self._problem)


def require_size(size: int) -> None:
    """Raise UnreadableError if a script of so many bytes is too large."""
    if size > MAX_SCRIPT_BYTES:
        raise UnreadableError("the script is larger than 1Mi", "name large manifests with -f FILE")


def require_depth(depth: int) -> None:
    """Raise TooLargeError if loops or substitutions are nested too deeply."""
    if depth > MAX_DEPTH:
        raise TooLargeError(f"a script may be nested at most {MAX_DEPTH} levels deep")
