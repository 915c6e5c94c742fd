"""Lays out command lines so that they can be pasted whole, and aims them at one cluster."""

import re
import shlex
from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from kschedx.base.lazy_regex import lazy_compile
from kschedx.model.ecosystem.clients import MANAGEMENT_CONTEXT, OPTION_NAMES

IF_LAST_SUCCEEDED: Final = "[ $? -eq 0 ]"
"""The start of a command line that depends on the one before it."""
_QUOTED: Final = r"""'[^']*'|"[^"]*\""""
"""The patterns below match quoted arguments first, so that they skip any text inside."""
_BREAK: Final = lazy_compile(
    rf"{_QUOTED}|\bsleep \d+ && |(?P<operator> &&| \|(?! grep )) "
    r"|(?P<cleanup>; )(?=result=)"
)
_CLEANUP: Final = lazy_compile(r"result=\$\?; (.*) && \[ \$result -eq 0 \]")
_PROGRAM: Final = lazy_compile(
    rf"{_QUOTED}|(?:^|(?<=[&|;] )|(?<=^while )|(?<=[&;] while )|(?<=; do ))"
    r"(?P<name>kubectl|helm|kschedx|vcctl)(?:(?<=vcctl) \w+ \w+|(?<=kschedx) [\w-]+)?(?= |$)"
    rf"(?! {MANAGEMENT_CONTEXT})"
)
_UNKNOWN_CLUSTER: Final = "--kubeconfig=KUBECONFIG_OF_THIS_CLUSTER"
"""For a program that lacks an option. It then fails, rather than act on the current context."""


def with_cleanup(command: str, cleanup: str) -> str:
    """Return a line that ends with `cleanup` also after a failure, whose exit code it keeps."""
    return f"{command}; result=$?; {cleanup} && [ $result -eq 0 ]"


def in_sequence(commands: Iterable[str]) -> str:
    """Join command lines into one, which stops at the first failure."""
    return " && ".join(command.removeprefix(f"{IF_LAST_SUCCEEDED} && ") for command in commands)


def script_lines(command: str) -> list[str]:
    """Split a command line into one command per line. A shell reads both in the same way."""
    lines = []
    start = 0
    for match in _BREAK.finditer(command):
        is_end_of_cleanup = command.startswith("[ $result ", match.end())
        if match.lastgroup and not is_end_of_cleanup:
            lines.append(command[start : match.start()] + (match["operator"] or ""))
            start = match.end()
    return [*lines, command[start:]]


def pasted_lines(command: str) -> tuple[str, ...]:
    """Like `script_lines`, for a person, who sees a failure without its exit code."""
    *lines, last = script_lines(command)
    cleanup = _CLEANUP.fullmatch(last)
    return *lines, cleanup[1] if cleanup else last


def with_options(command: str, options: Sequence[tuple[str, str]]) -> str:
    """Give each program in a command line these options of kubectl, in its own spelling."""

    def add_options(match: re.Match[str]) -> str:
        if not match["name"]:
            return match[0]
        return " ".join((match[0], *map(shlex.quote, _spelled(match["name"], options))))

    return _PROGRAM.sub(add_options, command)


def _spelled(program: str, options: Sequence[tuple[str, str]]) -> Iterator[str]:
    names = OPTION_NAMES.get(program) or {name: name for name, _ in options}
    if any(name not in names for name, _ in options):
        yield _UNKNOWN_CLUSTER
    else:
        yield from (f"{names[name]}={value}" for name, value in options)
