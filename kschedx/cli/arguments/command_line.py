"""Remembers the command line of the current run, so that an answer can suggest a variation of it.

An answer may print the user's own command with one more option, for example. It must then not
repeat a secret such as the value of --token, or name a pipe that cannot be read again.
"""

from collections.abc import Sequence
from contextvars import ContextVar
from typing import Final

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.words import printable

ARGUMENTS: Final[ContextVar[Sequence[str]]] = ContextVar("arguments", default=())
"""The arguments of the command that is running, beginning with the subcommand."""

_MAY_HOLD_A_SECRET: Final = lazy_compile(
    r"^(--(token|username|password|server|as-user|set|env)|-[Aqv]*s)|://"
)
"""Matches a command-line argument that may contain a secret, such as --token or a URL.

It also matches -s (--server) when combined with other short options, as in -qs.
"""
_READ_ONCE_PREFIXES: Final = ("/dev/", "/proc/")
"""The prefixes of paths that may be readable only once, such as /dev/fd/63 from `<(...)`."""
_OPTIONS_WITH_ANY_VALUE: Final = ("-f", "--filename", "--with", "-n", "--namespace", "--context")
"""Options whose value may equal a positional argument, and must not be mistaken for one."""


def options_for_other_input(inputs: Sequence[str], dropped: Sequence[str]) -> tuple[str, ...]:
    """Return this run's options, so that a report can suggest the same command for other input.

    `inputs` are this run's positional arguments. `dropped` are the options to leave out because
    they concern only those inputs; each must take a value. An option is also left out if its value
    may be secret, or is unsafe to print.
    """
    # Group the words after the subcommand into options, each followed by its value.
    options: list[list[str]] = []
    previous_word: str | None = None
    for word in ARGUMENTS.get()[1:]:
        is_certain_value = previous_word in (*_OPTIONS_WITH_ANY_VALUE, *dropped)
        looks_like_value = bool(options) and not word.startswith("-") and word not in inputs
        if is_certain_value or looks_like_value:
            options[-1].append(word)
        elif word not in (*inputs, "--"):
            options.append([word])
        else:
            continue  # Leave out a positional argument, and the "--" before one.
        previous_word = word

    kept: list[str] = []
    for words in options:
        name = words[0].partition("=")[0]
        if name not in dropped and all(map(is_repeatable, words)):
            kept.extend(words)
    return tuple(kept)


def repeatable_arguments() -> tuple[str, ...]:
    """Return this run's arguments, so that a report can suggest running them again.

    The result is empty if they may contain a secret or text that is unsafe to print, or name input
    that can be read only once, such as a pipe.
    """
    arguments = tuple(ARGUMENTS.get())
    return arguments if all(map(is_repeatable, arguments)) else ()


def is_repeatable(word: str) -> bool:
    """Return whether an argument is safe to print, and would mean the same in another run."""
    # A file may be given as "FILE", "-fFILE" or "--option=FILE". The file "-" is standard input.
    value = word.removeprefix("-f").rpartition("=")[2]
    if _MAY_HOLD_A_SECRET.search(word) or value == "-" or value.startswith(_READ_ONCE_PREFIXES):
        return False
    return word != "--" and printable(word) == word
