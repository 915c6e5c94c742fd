"""The small part of bash that `try` reads. It expands a script into lines, and runs nothing."""

from kschedx.base.record import Record


class Line(Record):
    """One command of a script, after expansion."""

    number: int
    """The line on which it begins, counted from 1."""
    words: tuple[str, ...]
    stdin: str | None = None
    """The text of its here-document, or of the pipe before it."""
