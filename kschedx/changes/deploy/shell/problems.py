"""Collects the lines of a shell script that cannot be read, so that one error lists them.

The user of `kschedx try` can then correct many lines at once. Every such line is listed, but only
with its first `_MAX_PER_LINE` different errors.
"""

from typing import Final

from kschedx.base.errors import KschedxError
from kschedx.base.words import format_count
from kschedx.changes.deploy.errors import UnreadableError, with_line_number

_MAX_PER_LINE: Final = 3
"""The most errors that are kept for one line of the script. Further ones are dropped."""


class Problems:
    """The errors of a script, by line number. An error that a loop repeats is kept only once."""

    def __init__(self) -> None:
        self._by_line: dict[int, dict[str, KschedxError]] = {}

    def add(self, line: int, error: KschedxError) -> None:
        errors = self._by_line.setdefault(line, {})
        if len(errors) < _MAX_PER_LINE:
            errors.setdefault(error.message, with_line_number(error, line))

    def cannot_read(self, line: int, what: str, hint: str) -> None:
        """Add the error that a construct is not supported. `what` names it, as in "a subshell"."""
        self.add(line, UnreadableError(f"kschedx cannot read {what}", hint))

    def raise_any(self) -> None:
        """Raise the only error, or one that combines all errors. Do nothing if there is none."""
        errors = [error for line in sorted(self._by_line) for error in self._by_line[line].values()]
        if len(errors) == 1:
            raise errors[0]
        if errors:
            lines = format_count(len(self._by_line), "line")
            combined = UnreadableError(f"{lines} cannot be read, so nothing was simulated")
            combined.parts = tuple(errors)
            raise combined
