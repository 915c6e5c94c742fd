"""Problems: collects the lines that cannot be read, so that one refusal lists them all."""

from typing import Final

from kschedx.base.errors import KschedxError
from kschedx.base.words import format_count
from kschedx.changes.deploy.errors import UnreadableError, in_line

_MAX_PER_LINE: Final = 3


class Problems:
    """The errors of a script, by line. A loop reports each only once."""

    def __init__(self) -> None:
        self._by_line: dict[int, dict[str, KschedxError]] = {}

    def add(self, line: int, error: KschedxError) -> None:
        errors = self._by_line.setdefault(line, {})
        if len(errors) < _MAX_PER_LINE:
            errors.setdefault(error.message, in_line(error, line))

    def cannot_read(self, line: int, what: str, hint: str) -> None:
        self.add(line, UnreadableError(f"kschedx cannot read {what}", hint))

    def raise_any(self) -> None:
        """Raise KschedxError if there is a problem."""
        errors = [error for line in sorted(self._by_line) for error in self._by_line[line].values()]
        if len(errors) == 1:
            raise errors[0]
        if errors:
            lines = format_count(len(self._by_line), "line")
            whole = UnreadableError(f"{lines} cannot be read, so nothing was simulated")
            whole.parts = tuple(errors)
            raise whole
