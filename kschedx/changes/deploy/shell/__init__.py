"""Reads the small part of bash that `kschedx try` supports, without running anything.

A script with variables, loops and here-documents is expanded into a flat list of `Line`s, each with
the words of one command such as `kubectl scale deploy/web --replicas=3`. Start with `lines.py`.
`grammar.py` parses the text, and `interpreter.py` expands it.
"""

from typing import Self

from kschedx.base.record import Record, replace
from kschedx.model.api.facts import NO_FACTS, ObjectFacts


class PipedManifest(Record):
    """A manifest that a command prints into a pipe, with what kschedx knows beside its text."""

    text: str
    facts: ObjectFacts = NO_FACTS


class Line(Record):
    """One command of a script, after expansion."""

    number: int
    """The line of the script on which the command begins, counted from 1."""
    words: tuple[str, ...]
    stdin: str | None = None
    """The text of the command's here-document or of the pipe before it; None if it has neither."""
    stdin_facts: ObjectFacts = NO_FACTS
    """The facts about the manifest in `stdin`, if kschedx has made it."""

    def reading(self, manifest: PipedManifest) -> Self:
        """Return the command with a manifest on its standard input."""
        return replace(self, stdin=manifest.text, stdin_facts=manifest.facts)
