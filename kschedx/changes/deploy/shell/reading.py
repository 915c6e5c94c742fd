"""Reads a script as a whole, or not at all.

A rehearsal goes through it without a cluster, and finds what cannot be read. Each simulation then
expands it anew, since what `kubectl get` prints depends on the commands before it.
"""

import re
from collections.abc import Mapping, Sequence
from typing import Final

from kschedx.base.errors import KschedxError
from kschedx.base.lazy_regex import lazy_compile
from kschedx.changes.deploy.commands import Command, Runner, Sleep
from kschedx.changes.deploy.errors import UnreadableError
from kschedx.changes.deploy.kubectl.reader import Readers, Script
from kschedx.changes.deploy.shell.interpreter import Interpreter
from kschedx.changes.deploy.shell.limits import require_size
from kschedx.changes.deploy.shell.lines import LineReader
from kschedx.changes.deploy.shell.problems import Problems
from kschedx.changes.deploy.shell.syntax import NAME, Chain, Literal, Pipeline, SimpleCommand
from kschedx.changes.deploy.shell.variables import require_ordinary

_SHEBANG: Final = lazy_compile(r"#!.*sh[ \t]+(-[Eeux]+(o[ \t]+pipefail)?)\s")
"""The first line of a script, if it gives the shell options that kschedx reads."""


class _Rehearsal(Runner):
    """A run in which every command succeeds, so that all are reached."""

    is_rehearsal = True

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

    `context` and `kubeconfig` are those of the commands that name none. Raises KschedxError, which
    names every line that cannot be read.
    """
    problems = Problems()
    statements = _statements(source, problems)
    lines = LineReader(readers or Readers(), context, kubeconfig)

    def expand(runner: Runner) -> None:
        Interpreter(variables or {}, lines, runner).run(statements)

    rehearsal = _Rehearsal(problems)
    expand(rehearsal)
    problems.raise_any()
    if lines.cluster is None or all(isinstance(each, Sleep) for each in rehearsal.commands):
        hint = "write one after the options: kschedx try kubectl rollout restart deploy/NAME"
        raise UnreadableError("there is no kubectl command", hint)
    return Script(tuple(rehearsal.commands), *lines.cluster, expand)


def given_variables(options: Sequence[str], environment: Mapping[str, str]) -> dict[str, str]:
    """Return the variables that the values of --env name. Raises UnreadableError."""
    variables = {}
    for position, option in enumerate(options, 1):
        name, equals, value = option.partition("=")
        if not re.fullmatch(NAME, name) or not (equals or name in environment):
            # It may be a value that was given by mistake, so it is not quoted.
            problem = f"--env number {position} is neither NAME=VALUE nor a name in the environment"
            raise UnreadableError(problem, "write --env NAME=VALUE, or export the variable first")
        require_ordinary(name)
        variables[name] = value if equals else environment[name]
    return variables


def _statements(source: str | Sequence[str], problems: Problems) -> Sequence[Chain]:
    if not isinstance(source, str):
        command = SimpleCommand([[Literal(word)] for word in source])
        return [[Pipeline(1, [command])]]
    from kschedx.changes.deploy.shell.scanner import parse_script  # it loads tree-sitter

    require_size(len(source.encode(errors="replace")))
    statements = parse_script(source, problems)
    if options := _SHEBANG.match(source):
        command = SimpleCommand([[Literal(word)] for word in ("set", *options[1].split())])
        return [[Pipeline(1, [command])], *statements]
    return statements
