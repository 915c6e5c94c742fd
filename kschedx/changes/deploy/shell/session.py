"""ShellSession: hands the expanded lines of one run of a script to its `Runner`."""

from collections import Counter
from collections.abc import Callable, Sequence
from typing import ParamSpec, TypeVar

from kschedx.base.errors import KschedxError
from kschedx.changes.deploy.commands import Command, KnownResult, Runner
from kschedx.changes.deploy.errors import NoObjectError, ShellError
from kschedx.changes.deploy.kubectl.flags import leading_arguments, parse_call
from kschedx.changes.deploy.kubectl.query import Query, parse_query
from kschedx.changes.deploy.kubectl.reader import ONLY_READS
from kschedx.changes.deploy.request import Request
from kschedx.changes.deploy.shell import Line
from kschedx.changes.deploy.shell.limits import MAX_COMMANDS, Counted
from kschedx.changes.deploy.shell.lines import LineReader
from kschedx.changes.deploy.shell.pipes import piped_manifest
from kschedx.changes.deploy.shell.programs import (
    READ_PROGRAMS,
    kubectl_arguments,
    program_of,
    unread_program,
)
from kschedx.changes.deploy.shell.syntax import UNKNOWN
from kschedx.replay.apiserver.errors import RefusedError

_Arguments = ParamSpec("_Arguments")
_Result = TypeVar("_Result")


class ShellSession:
    """The commands of one run. Its methods return whether they succeed, or raise ShellError."""

    def __init__(
        self, lines: LineReader, runner: Runner, refuse: Callable[[KschedxError], None]
    ) -> None:
        self.is_skipping = False
        """Whether bash skips the current statement. Its commands are only listed."""
        self._lines = lines
        self._runner = runner
        self._refuse = refuse
        self._seen = Counter[Line]()
        self._count = Counted(MAX_COMMANDS, "commands")

    def attempt(
        self,
        read: Callable[_Arguments, _Result],
        *arguments: _Arguments.args,
        **keywords: _Arguments.kwargs,
    ) -> _Result | None:
        """Return what a function reads, or else report its error."""
        try:
            return read(*arguments, **keywords)
        except KschedxError as error:
            self._refuse(error)
            return None

    def run(self, line: Line, *, must_only_read: bool = False) -> bool:
        commands = self._commands(line)
        if must_only_read and not all(command.without_effect for command in commands):
            # A program such as head would end the command early.
            problem = "a pipe for display is read only after a command that changes nothing"
            raise ShellError(problem, "leave out the pipe")
        return all(map(self._carry_out, commands))

    def query(self, line: Line, place: str) -> tuple[str, bool]:
        """Run a `kubectl get`, and return its output and whether it succeeds.

        A line that was refused counts as a success with an unknown output, so that the lines after
        it are read too. `place` says where the command stands, for a message.
        """
        arguments = kubectl_arguments(line.words)
        hint = "use kubectl get, or write out the value"
        if UNKNOWN in program_of(line.words):
            return UNKNOWN, True
        if arguments is None:
            raise unread_program(line.words, place, hint)
        if leading_arguments(arguments)[:1] != ["get"]:
            raise ShellError(f"of kubectl, only get is read {place}", hint)
        commands = self._commands(line)
        if not commands:
            return UNKNOWN, True
        query = self.attempt(parse_query, (*self._lines.default_arguments(line), *arguments))
        if query is None:
            return UNKNOWN, True
        if self._runner.is_rehearsal or self._runner.has_stopped or self.is_skipping:
            return query.sample(), all(map(self._carry_out, commands))
        return self._answer(query, line.number)

    def printed_manifest(self, line: Line) -> str:
        """Return what a `kubectl create --dry-run` before a pipe prints. Raises KschedxError."""
        program, *arguments = line.words or ("",)
        return piped_manifest((program, *self._lines.default_arguments(line), *arguments))

    def _answer(self, query: Query, line: int) -> tuple[str, bool]:
        text, errors = self.attempt(query.answer, self._runner.server().snapshot) or (UNKNOWN, [])
        notes = [] if text.strip() or errors else [f"in line {line}, kubectl get prints nothing"]
        request = Request(refusals=list(errors), notes=notes)
        command = KnownResult(line=line, verb="get", without_effect=ONLY_READS, request=request)
        return text, self._runner.run(command)

    def _carry_out(self, command: Command) -> bool:
        if self.is_skipping:
            self._runner.skip(command)
            return True
        return self._runner.run(command)

    def _commands(self, line: Line) -> Sequence[Command]:
        """Return the commands of a line; none if it cannot be read."""
        program = program_of(line.words)
        if program not in READ_PROGRAMS and UNKNOWN not in program:
            raise unread_program(line.words)
        self._count.add()
        return self.attempt(self._read, line) or ()

    def _read(self, line: Line) -> Sequence[Command]:
        arguments = kubectl_arguments(line.words) or []
        if has_unknown(line):
            if arguments and UNKNOWN not in "".join(leading_arguments(arguments)[:1]):
                parse_call(arguments)  # a wrong verb or flag is wrong with any value
            return ()
        self._seen[line] += 1
        try:
            return self._lines.commands(line, self._seen[line])
        except NoObjectError as error:
            if self._runner.is_rehearsal:
                raise
            # A query has printed nothing, so the real kubectl fails too.
            refusal = RefusedError(
                error.message, "kubectl get has printed no name for it", "no-such-object"
            )
            request = Request(refusals=[refusal])
            return [KnownResult(line=line.number, verb=parse_call(arguments).verb, request=request)]


def has_unknown(line: Line) -> bool:
    """Return whether a line depends on something that was refused."""
    return any(UNKNOWN in text for text in (*line.words, line.stdin or ""))
