"""The tree of a script. It has a type for everything that is read, and for nothing else."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final, TypeAlias

from kschedx.base.record import Record

NAME: Final = "[A-Za-z_][A-Za-z0-9_]*"
UNKNOWN: Final = "\0"
"""The value of what was refused. With it, the reading goes on to the other lines."""


class Literal(Record):
    """Characters that stand for themselves."""

    text: str
    is_quoted: bool = True


class Variable(Record):
    """`$NAME`, `${NAME}` or `${NAME:-default}`."""

    name: str
    is_quoted: bool
    default: Word | None = None


class Substitution(Record):
    """`$(...)`, or the same in backquotes."""

    body: Sequence[Chain]
    is_quoted: bool


WordPart: TypeAlias = Literal | Variable | Substitution
Word: TypeAlias = Sequence[WordPart]


class SimpleCommand(Record):
    """A program with its arguments, or assignments."""

    words: Sequence[Word]
    stdin: Word | None = None
    """Its here-document."""
    redirects_output: bool = False
    """Whether its standard output is discarded, or mixed with its errors."""


class Pipeline(Record):
    """One command, or several that are joined by `|`."""

    line: int
    commands: Sequence[SimpleCommand]


class ForLoop(Record):
    """`for NAME in WORDS; do BODY; done`."""

    line: int
    name: str
    words: Sequence[Word]
    body: Sequence[Chain]


class OrTrue(Record):
    """`|| true`."""


Chain: TypeAlias = Sequence[Pipeline | ForLoop | OrTrue]
"""Statements that are joined by `&&`, or followed by `|| true`."""


def unquoted_text(word: Word) -> str:
    """Return what a shell looks at for keywords, braces and patterns. A quote marks all else."""
    return "".join(
        part.text if isinstance(part, Literal) and not part.is_quoted else "'" for part in word
    )
