"""Interpreter: goes through the statements of a script in the order in which bash does.

Upstream: POSIX.1-2024, Shell Command Language, 2.9 Shell Commands, and the utility set.
"""

import re
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from typing import Final, TypeAlias

from kschedx.base.errors import KschedxError
from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import replace
from kschedx.changes.deploy.commands import Runner
from kschedx.changes.deploy.errors import ShellError
from kschedx.changes.deploy.shell import Line
from kschedx.changes.deploy.shell.dates import date_output
from kschedx.changes.deploy.shell.limits import TooLargeError
from kschedx.changes.deploy.shell.lines import LineReader
from kschedx.changes.deploy.shell.pipes import DISPLAYS, SEARCHES, parse_xargs
from kschedx.changes.deploy.shell.programs import (
    SELECT_INSTEAD,
    kubectl_arguments,
    program_of,
    unread_program,
)
from kschedx.changes.deploy.shell.session import ShellSession, has_unknown
from kschedx.changes.deploy.shell.syntax import (
    NAME,
    UNKNOWN,
    Chain,
    ForLoop,
    OrTrue,
    Pipeline,
    SimpleCommand,
    Word,
    unquoted_text,
)
from kschedx.changes.deploy.shell.variables import Variables, assignment_in

_Success: TypeAlias = bool | None
"""Whether a statement succeeds; None if that depends on what grep finds."""

_WITHOUT_EFFECT: Final = ("echo", "true", ":")
_SET: Final = lazy_compile(r"set( [-+][Eeuxo]{1,9}| pipefail| errexit| nounset| xtrace| errtrace)+")
_OPTIONS: Final = {"errexit": r"([-+])(?:\w*e|\w*o errexit)", "pipefail": r"([-+])\w*o\w* pipefail"}
"""The options that matter, with the pattern of their sign. An unset variable is always refused."""


class Interpreter:
    """One run of a script."""

    def __init__(self, values: Mapping[str, str], lines: LineReader, runner: Runner) -> None:
        self._runner = runner
        self._session = ShellSession(lines, runner, self._refuse)
        self._variables = Variables(values, self._substitute, self._refuse)
        self._options = dict.fromkeys(_OPTIONS, False)
        self._line = 1
        self._dates = 0
        self._substitution_succeeds = True

    def run(self, statements: Sequence[Chain]) -> None:
        try:
            self._block(statements, is_tested=False)
        except TooLargeError as error:
            self._runner.refuse(self._line, error)

    def _refuse(self, error: KschedxError) -> None:
        if self._runner.is_rehearsal or not self._session.is_skipping:
            self._runner.refuse(self._line, self._variables.without_values(error))

    @contextmanager
    def _skipping(self) -> Iterator[None]:
        """Return a context whose statements are listed, and leave no other trace."""
        values = dict(self._variables.values)
        options = dict(self._options)
        was_skipping = self._session.is_skipping
        self._session.is_skipping = True
        yield
        self._session.is_skipping = was_skipping
        self._options = options
        self._variables.values = values

    def _block(self, statements: Sequence[Chain], *, is_tested: bool) -> _Success:
        """Run statements. If their result `is_tested` by && or ||, set -e does not apply."""
        success: _Success = True
        for chain in statements:
            success = True
            for link in chain:
                self._variables.steps.add()
                if isinstance(link, OrTrue):
                    success = True
                elif self._decided(success):
                    success = self._statement(link, is_tested=is_tested or link is not chain[-1])
                else:
                    with self._skipping():
                        self._statement(link, is_tested=True)
        return success

    def _decided(self, success: _Success) -> bool:
        if success is None:
            problem = "what grep finds would decide how the script goes on"
            self._refuse(ShellError(problem, "add || true, or leave out the pipe"))
        return success is not False

    def _statement(self, statement: Pipeline | ForLoop, *, is_tested: bool) -> _Success:
        self._line = statement.line
        self._variables.used.clear()
        try:
            if isinstance(statement, ForLoop):
                return self._loop(statement, is_tested=is_tested)
            for command in statement.commands:
                self._variables.count(command)
            first, *others = statement.commands
            success = self._pipe(statement) if others else self._simple(first)
        except ShellError as error:
            self._refuse(error)
            return True
        if self._options["errexit"] and not is_tested and not self._decided(success):
            self._runner.has_stopped = True
        return success

    def _loop(self, loop: ForLoop, *, is_tested: bool) -> _Success:
        values = self._variables.fields(loop.words, allows_patterns=False)
        if not values and self._runner.is_rehearsal:
            with self._skipping():  # its lines must be readable all the same
                self._variables.assign(loop.name, UNKNOWN)
                self._block(loop.body, is_tested=True)
        success: _Success = True
        for value in values:
            self._variables.assign(loop.name, value)
            success = self._block(loop.body, is_tested=is_tested)
        return success

    def _expanded(self, command: SimpleCommand) -> Line:
        words = self._variables.fields(command.words)
        stdin = None if command.stdin is None else self._variables.text(command.stdin)
        return Line(self._line, words, stdin)

    def _simple(self, command: SimpleCommand) -> bool:
        first = command.words[0] if command.words else ()
        if unquoted_text(first) == "export":
            return self._export(command.words[1:])
        if assignment_in(first):
            return self._assign(command.words)
        self._substitution_succeeds = True
        line = self._expanded(command)
        if not line.words:
            return self._substitution_succeeds
        if line.words[0] == "set":
            return self._set(" ".join(line.words))
        return line.words[0] in _WITHOUT_EFFECT or self._session.run(line)

    def _assign(self, words: Sequence[Word]) -> bool:
        self._substitution_succeeds = True
        for assignment in map(assignment_in, words):
            if assignment is None:
                problem = "kschedx cannot read a variable that is set for one command"
                raise ShellError(problem, "set it on a line of its own")
            name, value = assignment
            self._variables.assign(name, self._variables.text(value))
        return self._substitution_succeeds

    def _export(self, words: Sequence[Word]) -> bool:
        values = {}  # export is a command, so all its words are expanded first
        for word in words:
            if assignment := assignment_in(word):
                name, value = assignment
                values[name] = self._variables.text(value)
            elif not re.fullmatch(NAME, unquoted_text(word)):
                raise ShellError("kschedx cannot read this export", "write export NAME=VALUE")
        for name, text in values.items():
            self._variables.assign(name, text)
        return True

    def _set(self, text: str) -> bool:
        if not _SET.fullmatch(text):
            hint = "use only -e, -u, -x and -o pipefail"
            raise ShellError("kschedx cannot read this option of the shell", hint)
        for name, pattern in _OPTIONS.items():
            for sign in re.findall(pattern, text):
                self._options[name] = sign == "-"
        return True

    def _substitute(self, body: Sequence[Chain]) -> str:
        try:
            command, is_forgiven = _substituted(body)
            text, succeeds = self._output(self._expanded(command))
        except ShellError as error:
            self._refuse(error)
            return UNKNOWN
        self._substitution_succeeds = succeeds or is_forgiven
        return text

    def _output(self, line: Line) -> tuple[str, bool]:
        if program_of(line.words) != "date":
            return self._session.query(line, "in a substitution")
        text = date_output(line.words[1:], self._dates)
        if not self._session.is_skipping:
            self._dates += 1
        return text, True

    def _pipe(self, pipeline: Pipeline) -> _Success:
        first, *others = map(self._expanded, pipeline.commands)
        if all(program_of(line.words) in DISPLAYS for line in others):
            return self._display(first, others)
        last = _receiver(others)
        _require_plain_output(pipeline.commands[0])
        if program_of(last.words) == "xargs":
            return self._xargs(first, last)
        text = None
        if not has_unknown(first):
            text = self._session.attempt(self._session.printed_manifest, first)
        return self._session.run(replace(last, stdin=text or UNKNOWN))

    def _display(self, first: Line, others: Sequence[Line]) -> _Success:
        is_echo = program_of(first.words) in _WITHOUT_EFFECT
        succeeds = is_echo or self._session.run(first, must_only_read=True)
        deciding = others if self._options["pipefail"] else others[-1:]
        if any(program_of(line.words) in SEARCHES for line in deciding):
            return None
        return succeeds or not self._options["pipefail"]

    def _xargs(self, first: Line, last: Line) -> bool:
        text, finds = self._session.query(first, "before xargs")
        xargs = self._session.attempt(parse_xargs, last.words[1:])
        succeeds = finds or not self._options["pipefail"]
        for words in xargs.commands(text, self._variables.characters) if xargs else ():
            self._variables.steps.add(len(words))
            self._variables.characters.add(sum(map(len, words)))
            succeeds &= self._session.run(Line(self._line, words))
        return succeeds


def _substituted(body: Sequence[Chain]) -> tuple[SimpleCommand, bool]:
    """Return the command of a substitution, and whether || true follows. Raises ShellError."""
    match body:
        case [[Pipeline(commands=[command]), *rest]] if rest in ([], [OrTrue()]):
            _require_plain_output(command)
            return command, bool(rest)
    raise ShellError("a substitution is read only with one command, and no pipe", SELECT_INSTEAD)


def _receiver(others: Sequence[Line]) -> Line:
    """Return the one command that takes what the first of a pipe prints. Raises ShellError."""
    for line in others:
        if program_of(line.words) != "xargs" and kubectl_arguments(line.words) is None:
            raise unread_program(line.words, "in this pipe")
    if others[1:] or others[0].stdin is not None:
        raise ShellError("kschedx cannot read this pipe", "write a for loop")
    return others[0]


def _require_plain_output(command: SimpleCommand) -> None:
    if command.redirects_output:
        raise ShellError("an output that the script uses is redirected", "keep only 2>/dev/null")
