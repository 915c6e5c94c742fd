"""The command line of the current run.

Reports use it to suggest the same command with another option.
"""

from collections.abc import Sequence
from contextvars import ContextVar
from typing import Final

from kschedx.api.lazy_regex import lazy_compile
from kschedx.api.words import printable

ARGUMENTS: Final[ContextVar[Sequence[str]]] = ContextVar("arguments", default=())
"""The arguments of the command that is running, beginning with the subcommand."""

_MAY_HOLD_A_SECRET: Final = lazy_compile(
    r"^(--(token|username|password|server|as-user)|-[Aqv]*s)|://"
)
"""Matches a command-line argument that may contain a secret, such as --token or a URL.

It also matches -s (--server) when combined with other short options, as in -qs.
"""
_READ_ONCE: Final = ("/dev/", "/proc/")


def repeatable_arguments() -> tuple[str, ...]:
    """Return this run's arguments, so that a report can suggest running them again.

    The result is empty if they may contain a secret or text that is unsafe to print, or name input
    that can be read only once, such as a pipe.
    """
    arguments = tuple(ARGUMENTS.get())
    for word in arguments:
        value = word.removeprefix("-f").rpartition("=")[2]
        if _MAY_HOLD_A_SECRET.search(word) or value == "-" or value.startswith(_READ_ONCE):
            return ()
        if word == "--" or printable(word) != word:
            return ()
    return arguments
