"""Text operations on the shell command lines that fixes print.

A fix's commands are kept as one line, such as `kubectl cordon n1 && kubectl drain n1`. The
functions here chain such lines, break them into lines that can still be pasted as a whole, and add
options such as --context, so that the commands act on the cluster that the user asked about.
"""

import re
import shlex
from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from kschedx.base.lazy_regex import lazy_compile
from kschedx.model.ecosystem.clients import MANAGEMENT_CONTEXT, OPTION_NAMES

IF_LAST_SUCCEEDED: Final = "[ $? -eq 0 ]"
"""The start of a command line that must only run if the line before it has succeeded."""
_QUOTED: Final = r"""'[^']*'|"[^"]*\""""
"""A quoted argument. The patterns below match these first, so that they skip the text inside."""
_BREAK: Final = lazy_compile(
    rf"{_QUOTED}|\bsleep \d+ && |(?P<operator> &&| \|(?! grep )) "
    r"|(?P<cleanup>; )(?=result=)"
)
"""Finds the places at which to break a line: `&&`, `|`, and the `;` before a cleanup.

A match without a named group is no break. So `sleep 5 &&` stays with the command after it, as `|
grep` does with the command before it.
"""
_CLEANUP: Final = lazy_compile(r"result=\$\?; (.*) && \[ \$result -eq 0 \]")
"""Matches the ending that `with_cleanup` adds. Its group is the cleanup command."""
_PROGRAM: Final = lazy_compile(
    rf"{_QUOTED}|(?:^|(?<=[&|;] )|(?<=^while )|(?<=[&;] while )|(?<=; do ))"
    r"(?P<name>kubectl|helm|kschedx|vcctl)(?:(?<=vcctl) \w+ \w+|(?<=kschedx) [\w-]+)?(?= |$)"
    rf"(?! {MANAGEMENT_CONTEXT})"
)
"""Finds a program that talks to the cluster, at the start of a command, in the group "name".

For vcctl and kschedx, the match includes the subcommand, which their options follow. Commands for
Cluster API's management cluster do not match, because they are meant for another cluster.
"""
_UNKNOWN_CLUSTER: Final = "--kubeconfig=KUBECONFIG_OF_THIS_CLUSTER"
"""A placeholder for a program that lacks one of the options that select the cluster.

The program then fails, rather than act on the current context, which may be another cluster.
"""


def with_cleanup(command: str, cleanup: str) -> str:
    """Return a line that runs `cleanup` even if `command` fails, and fails if either does."""
    return f"{command}; result=$?; {cleanup} && [ $result -eq 0 ]"


def chain_commands(commands: Iterable[str]) -> str:
    """Join command lines into one, which stops at the first failure."""
    return " && ".join(command.removeprefix(f"{IF_LAST_SUCCEEDED} && ") for command in commands)


def script_lines(command: str) -> list[str]:
    """Split a command line into one command per line. A shell reads both in the same way."""
    lines = []
    start = 0
    for match in _BREAK.finditer(command):
        # The last `&&` of `with_cleanup` stays in the line of the cleanup command.
        is_end_of_cleanup = command.startswith("[ $result ", match.end())
        if match.lastgroup and not is_end_of_cleanup:
            lines.append(command[start : match.start()] + (match["operator"] or ""))
            start = match.end()
    return [*lines, command[start:]]


def pasted_lines(command: str) -> tuple[str, ...]:
    """Split a command line into one command per line, for a person to paste.

    A cleanup is shown without the handling of the exit code, since a person sees a failure anyway.
    """
    *lines, last = script_lines(command)
    if cleanup := _CLEANUP.fullmatch(last):
        last = cleanup[1]
    return *lines, last


def with_cluster_options(command: str, options: Sequence[tuple[str, str]]) -> str:
    """Add options that select a cluster to each call of kubectl, helm, kschedx or vcctl.

    `options` are (name, value) pairs with kubectl's names. Each program gets them in its own
    spelling: helm calls --context --kube-context, for example.
    """

    def add_options(match: re.Match[str]) -> str:
        if not match["name"]:
            return match[0]
        return " ".join((match[0], *map(shlex.quote, _translate_options(match["name"], options))))

    return _PROGRAM.sub(add_options, command)


def _translate_options(program: str, options: Sequence[tuple[str, str]]) -> Iterator[str]:
    """Yield kubectl's `options` as `program` spells them, or a placeholder if it lacks one."""
    names = OPTION_NAMES.get(program) or {name: name for name, _ in options}
    if any(name not in names for name, _ in options):
        yield _UNKNOWN_CLUSTER
    else:
        yield from (f"{names[name]}={value}" for name, value in options)
