"""Remembers the command line of the current run, so that an answer can suggest a variation of it.

An answer may print the user's own command with one more option, for example. It must then not
repeat a secret such as the value of --token, or name a pipe that cannot be read again.
"""

import re
from collections.abc import Iterator, Sequence
from contextvars import ContextVar
from typing import Final

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.words import printable
lazy from kschedx.cli.arguments.options import Sources
lazy from kschedx.model.ecosystem.clients import CLUSTER_OPTIONS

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
_SHORT_SOURCE_OPTION: Final = lazy_compile(r"-[Aqv]*([fs])(.*)", re.DOTALL)
"""Matches -f or -s, perhaps after other short options, and a value that is attached to it."""
_FILE_OPTIONS: Final = ("-f", "--filename")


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


def cluster_options(sources: Sources) -> list[tuple[str, str]]:
    """Return the name and the value of each of the `CLUSTER_OPTIONS` that the user has given."""
    fields = sources._asdict() | sources.kubectl._asdict()
    given = {f"--{name.rstrip('_').replace('_', '-')}": value for name, value in fields.items()}
    return [
        (name, _without_credentials(name, str(value)))
        for name in CLUSTER_OPTIONS
        for value in (given[name] if isinstance(given[name], list) else [given[name]])
        if value
    ]


def source_options() -> tuple[str, ...]:
    """Return the arguments with which another kschedx command reads the same files or cluster.

    They have no secret. The files are left out if one of them cannot be named again.
    """
    files: list[str] = []
    cluster: list[str] = []
    for name, value, is_joined in _options_with_values((*_FILE_OPTIONS, *CLUSTER_OPTIONS)):
        shown = _without_credentials(name, value)
        words = files if name in _FILE_OPTIONS else cluster
        words += [f"{name}={shown}"] if is_joined else [name, shown]
    return (*(files if all(map(is_repeatable, files)) else ()), *map(printable, cluster))


def _options_with_values(names: Sequence[str]) -> Iterator[tuple[str, str, bool]]:
    """Yield each use of these options in this run: its name, its value, and if "=" joins them."""
    words = iter(ARGUMENTS.get())
    for word in words:
        name, equals, value = word.partition("=")
        if word == "--":
            return
        if short := _SHORT_SOURCE_OPTION.fullmatch(word):
            yield "-f" if short[1] == "f" else "--server", short[2] or next(words, ""), False
        elif name in names:
            yield name, value if equals else next(words, ""), bool(equals)


def _without_credentials(name: str, value: str) -> str:
    """Return an option's value. The address of --server loses its user, password and query."""
    if name != "--server":
        return value
    # A password may have a "/" or an "@" that nobody has escaped.
    return re.sub(r"(?s)^(\w+://)?.*@", r"\1", value).partition("?")[0]


def is_repeatable(word: str) -> bool:
    """Return whether an argument is safe to print, and would mean the same in another run."""
    # A file may be given as "FILE", "-fFILE" or "--option=FILE". The file "-" is standard input.
    value = word.removeprefix("-f").rpartition("=")[2]
    if _MAY_HOLD_A_SECRET.search(word) or value == "-" or value.startswith(_READ_ONCE_PREFIXES):
        return False
    return word != "--" and printable(word) == word
