"""The syntax tree of a shell script that `kschedx try` reads.

A script is a list of `Chain`s such as `a | b && c`. A chain consists of pipelines and loops, a
pipeline of `SimpleCommand`s, and a command of `Word`s. The word `web-$ENV` has two parts, a
`Literal` and a `Variable`. Unsupported constructs, such as `if`, have no type here.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from kschedx.base.record import Record

NAME: Final = "[A-Za-z_][A-Za-z0-9_]*"
"""The pattern of a shell variable's name."""
UNKNOWN: Final = "\0"
"""The placeholder for a value that could not be read. No real script has this character.

It lets the reading go on after an error, so that the errors of later lines are found too.
"""


class Literal(Record):
    """Characters that stand for themselves."""

    text: str
    is_quoted: bool = True


class Variable(Record):
    """`$NAME`, `${NAME}`, `${NAME:-default}` or `$?`."""

    name: str
    is_quoted: bool
    default: Word | None = None


class Substitution(Record):
    """`$(...)`, or the same in backquotes."""

    body: Sequence[Chain]
    is_quoted: bool


type WordPart = Literal | Variable | Substitution
type Word = Sequence[WordPart]


class SimpleCommand(Record):
    """A program with its arguments, or assignments."""

    words: Sequence[Word]
    stdin: Word | None = None
    """The text of the command's here-document; None if it has none."""
    redirects_output: bool = False
    """Whether its standard output is discarded, or mixed with its errors."""
    saved_files: tuple[str, ...] = ()
    """The files to which it writes its output."""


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


class WhileLoop(Record):
    """`while CONDITION; do BODY; done`, whose body is a single command."""

    line: int
    condition: Pipeline
    body: SimpleCommand


type Statement = Pipeline | ForLoop | WhileLoop


class OrTrue(Record):
    """`|| true`."""


type Chain = Sequence[Statement | OrTrue]
"""Statements that are joined by `&&`, or followed by `|| true`."""


def unquoted_text(word: Word) -> str:
    """Return a word's unquoted text, with a single quote in place of each other part.

    A shell looks only at unquoted text for keywords, braces and file patterns. For example,
    `a"b"$C*` gives `a''*`.
    """
    return "".join(
        part.text if isinstance(part, Literal) and not part.is_quoted else "'" for part in word
    )
