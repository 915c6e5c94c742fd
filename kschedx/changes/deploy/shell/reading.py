"""Reads the script or the command that a user gives to `kschedx try`.

A script is read as a whole, or not at all. A "rehearsal" first goes through it without a cluster,
and finds the lines that cannot be read. Each simulation then expands the script anew, since what
`$(kubectl get ...)` prints depends on the commands before it.
"""

import re
from collections.abc import Mapping, Sequence
from typing import Final

from kschedx.base.errors import KschedxError
from kschedx.base.lazy_regex import lazy_compile
from kschedx.changes.deploy.commands import Command, CommandRunner, Sleep
from kschedx.changes.deploy.errors import UnreadableError
from kschedx.changes.deploy.kubectl.reader import Readers, Script
from kschedx.changes.deploy.shell.interpreter import Interpreter
from kschedx.changes.deploy.shell.limits import require_size
from kschedx.changes.deploy.shell.lines import LineReader
from kschedx.changes.deploy.shell.problems import Problems
from kschedx.changes.deploy.shell.syntax import NAME, Chain, Literal, Pipeline, SimpleCommand
from kschedx.changes.deploy.shell.variables import require_unreserved_name
lazy from kschedx.changes.deploy.shell.scanner import parse_script

_SHEBANG: Final = lazy_compile(r"#!.*sh[ \t]+(-[Eeux]+(o[ \t]+pipefail)?)\s")
"""Matches a first line such as "#!/bin/bash -e", and captures its shell options."""


class _Rehearsal(CommandRunner):
    """A runner that only collects commands and errors. All commands succeed, so all are reached."""

    only_collects = True

    def __init__(self, problems: Problems) -> None:
        self.commands: list[Command] = []
        self._problems = problems

    def run(self, command: Command) -> bool:
        self.commands.append(command)
        return True

    def refuse(self, line: int, error: KschedxError) -> None:
        self._problems.add(line, error)


def read_script(
    source: str | Sequence[str],
    readers: Readers | None = None,
    context: str | None = None,
    kubeconfig: str | None = None,
    variables: Mapping[str, str] | None = None,
) -> Script:
    """Read the text of a script, or the words of one command.

    `readers` gives access to what commands refer to, such as files. `context` and `kubeconfig`
    apply to the commands that name none, and `variables` are set before the first line. Raises
    KschedxError, which names every line that cannot be read.
    """
    problems = Problems()
    statements = _parse_source(source, problems)
    lines = LineReader(readers or Readers(), context, kubeconfig)

    def expand(runner: CommandRunner) -> None:
        Interpreter(variables or {}, lines, runner).run(statements)

    rehearsal = _Rehearsal(problems)
    expand(rehearsal)
    problems.raise_any()
    if lines.cluster is None or all(isinstance(command, Sleep) for command in rehearsal.commands):
        hint = "write one after the options: kschedx try kubectl rollout restart deploy/NAME"
        raise UnreadableError("there is no kubectl command", hint)
    return Script(tuple(rehearsal.commands), *lines.cluster, expand)


def given_variables(options: Sequence[str], environment: Mapping[str, str]) -> dict[str, str]:
    """Return the variables that the user sets with --env. Raises UnreadableError.

    Each of the `options` is NAME=VALUE, or just a NAME whose value is taken from `environment`.
    """
    variables = {}
    for position, option in enumerate(options, 1):
        name, equals, value = option.partition("=")
        if not re.fullmatch(NAME, name) or not (equals or name in environment):
            # The option may be a secret that was given by mistake, so the error does not show it.
            problem = f"--env number {position} is neither NAME=VALUE nor a name in the environment"
            raise UnreadableError(problem, "write --env NAME=VALUE, or export the variable first")
        require_unreserved_name(name)
        variables[name] = value if equals else environment[name]
    return variables


def _parse_source(source: str | Sequence[str], problems: Problems) -> Sequence[Chain]:
    """Parse the text of a script, or make one statement of the words of a command."""
    if not isinstance(source, str):
        command = SimpleCommand([[Literal(word)] for word in source])
        return [[Pipeline(1, [command])]]
    require_size(len(source.encode(errors="replace")))
    statements = parse_script(source, problems)
    if options := _SHEBANG.match(source):  # "#!/bin/bash -e" acts like `set -e` in line 1
        command = SimpleCommand([[Literal(word)] for word in ("set", *options[1].split())])
        return [[Pipeline(1, [command])], *statements]
    return statements
