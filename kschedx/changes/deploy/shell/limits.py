"""Limits on the size of a shell script that `kschedx try` reads, and on what it expands to.

A few nested loops can expand to millions of commands. With these limits, such a script gives an
error, instead of using up time or memory.
"""

from typing import Final

from kschedx.base.work import Units, charge_work
from kschedx.changes.deploy.errors import UnreadableError

MAX_SCRIPT_BYTES: Final = 1 << 20
MAX_COMMANDS: Final = 200
"""Maximum number of calls of kubectl, Helm and sleep, after loops are expanded."""
MAX_DEPTH: Final = 20
"""Maximum nesting of loops, quotes and substitutions."""
MAX_OPERATORS: Final = 2000
"""Maximum number of operators, including line breaks.

In a script with syntax errors, the parser's time grows with the square of their number.
"""
MAX_STEPS: Final = 50_000
"""Maximum number of words and parts of words, counted apart for scanning and for expansion."""
MAX_CHARACTERS: Final = 4 << 20
"""Maximum total length of all expanded words."""


class TooLargeError(UnreadableError):
    """A script exceeds a limit. Unlike after other errors, the rest of the script is not read."""

    def __init__(self, problem: str) -> None:
        super().__init__(problem, "try the script in smaller parts")


class LimitedCounter:
    """A counter with a limit. `what` is the plural noun for the error, such as "commands"."""

    def __init__(self, limit: int, what: str) -> None:
        self._remaining = limit
        self._problem = f"a script may have at most {limit:,} {what}"

    def add(self, count: int = 1) -> None:
        """Add to the counter. Raise TooLargeError if that exceeds the limit."""
        charge_work(Units.WORD_EXPANDED)
        self._remaining -= count
        if self._remaining < 0:
            raise TooLargeError(self._problem)


def require_size(size: int) -> None:
    """Raise UnreadableError if a script of `size` bytes is too large."""
    if size > MAX_SCRIPT_BYTES:
        raise UnreadableError("the script is larger than 1Mi", "name large manifests with -f FILE")


def require_depth(depth: int) -> None:
    """Raise TooLargeError if loops or substitutions are nested too deeply."""
    if depth > MAX_DEPTH:
        raise TooLargeError(f"a script may be nested at most {MAX_DEPTH} levels deep")
