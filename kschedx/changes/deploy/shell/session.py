"""Turns the expanded lines of a shell script into commands, and hands them to a `CommandRunner`.

This is where the shell interpreter of `kschedx try` meets kubectl and Helm. The runner either
simulates the commands, or is a "rehearsal" without a cluster, which only finds the lines that
cannot be read. Such a line is "refused": its error is reported, and it counts as a success whose
output is `UNKNOWN`, so that the lines after it are read too.
"""

from collections import Counter
from collections.abc import Callable, Sequence

from kschedx.base.errors import KschedxError
from kschedx.base.record import replace
from kschedx.changes.deploy.commands import Command, CommandRunner, KnownResult
from kschedx.changes.deploy.errors import NoObjectError, ShellError
from kschedx.changes.deploy.kubectl.copies import VIEW_LAST_APPLIED, parse_copy
from kschedx.changes.deploy.kubectl.flags import leading_arguments, parse_call
from kschedx.changes.deploy.kubectl.query import Query, parse_query
from kschedx.changes.deploy.kubectl.reader import ONLY_READS
from kschedx.changes.deploy.kubectl.revision_wait import (
    WHILE_HINT,
    WHILE_PROBLEM,
    parse_revision_wait,
)
from kschedx.changes.deploy.request import Request
from kschedx.changes.deploy.shell import Line, PipedManifest
from kschedx.changes.deploy.shell.limits import MAX_COMMANDS, LimitedCounter
from kschedx.changes.deploy.shell.lines import LineReader
from kschedx.changes.deploy.shell.pipes import piped_manifest
from kschedx.changes.deploy.shell.programs import (
    SUPPORTED_PROGRAMS,
    kubectl_arguments,
    program_of,
    unsupported_program_error,
)
from kschedx.changes.deploy.shell.syntax import UNKNOWN
from kschedx.replay.apiserver.errors import Objection, RefusedError


class ShellSession:
    """The kubectl and Helm commands of one run of a script. `refuse` reports an error."""

    def __init__(
        self, lines: LineReader, runner: CommandRunner, refuse: Callable[[KschedxError], None]
    ) -> None:
        self.is_skipping = False
        """Whether bash skips the current statement. Its commands are then not carried out."""
        self._lines = lines
        self._runner = runner
        self._refuse = refuse
        self._repetitions = Counter[Line]()
        self._command_counter = LimitedCounter(MAX_COMMANDS, "commands")

    def attempt[**Arguments, Result](
        self,
        read: Callable[Arguments, Result],
        *arguments: Arguments.args,
        **keywords: Arguments.kwargs,
    ) -> Result | None:
        """Call `read` and return its result. Report a KschedxError, and then return None."""
        try:
            return read(*arguments, **keywords)
        except KschedxError as error:
            self._refuse(error)
            return None

    def run(self, line: Line, *, must_only_read: bool = False) -> bool:
        """Run a line, and return whether it succeeds.

        Raises ShellError for an unsupported program. With `must_only_read`, it also does so for a
        command that changes the cluster.
        """
        commands = self._commands_of(line)
        if must_only_read and not all(command.no_effect_reason for command in commands):
            # A program such as head would end the command early.
            problem = "a pipe for display is read only after a command that changes nothing"
            raise ShellError(problem, "leave out the pipe")
        return all(map(self._carry_out, commands))

    def query(self, line: Line, place: str) -> tuple[str, bool]:
        """Run a `kubectl get`, and return its output and whether it succeeds.

        Raises ShellError for any other command. `place` says where the command stands, such as
        "before xargs", for the message.
        """
        arguments = kubectl_arguments(line.words)
        hint = "use kubectl get, or write out the value"
        # Each `UNKNOWN, True` below is for a line that has been refused already.
        if UNKNOWN in program_of(line.words):
            return UNKNOWN, True
        if arguments is None:
            raise unsupported_program_error(line.words, place, hint)
        if leading_arguments(arguments)[:1] != ["get"]:
            raise ShellError(f"of kubectl, only get is read {place}", hint)
        commands = self._commands_of(line)
        if not commands:
            return UNKNOWN, True
        query = self.attempt(parse_query, (*self._lines.default_arguments(line), *arguments))
        if query is None:
            return UNKNOWN, True
        if self._runner.only_collects or self._runner.has_stopped or self.is_skipping:
            # There is no cluster to ask, or bash would not get here, so the output is made up.
            return query.sample(), all(map(self._carry_out, commands))
        return self._answer_query(query, line.number)

    def printed_manifest(self, line: Line) -> PipedManifest:
        """Return what a `kubectl create --dry-run` before a pipe prints. Raises KschedxError."""
        program, *arguments = line.words or ("",)
        return piped_manifest((program, *self._lines.default_arguments(line), *arguments))

    def run_copy(self, get: Line, patches: Sequence[Line], last: Line) -> bool:
        """Run `kubectl get | kubectl patch --local | last`, and return whether it succeeds."""
        copy = None
        if not any(map(has_unknown_value, (get, *patches))):
            get_arguments, *patch_arguments = (
                (*self._lines.default_arguments(line), *(kubectl_arguments(line.words) or ()))
                for line in (get, *patches)
            )
            copy = self.attempt(parse_copy, get_arguments, patch_arguments)
        if copy is None:  # the pipe has been refused already
            return self.run(replace(last, stdin=UNKNOWN))
        self._commands_of(get)  # it must be for the same cluster as the other commands
        if self._runner.only_collects or self._runner.has_stopped or self.is_skipping:
            return self.run(replace(last, stdin=copy.sample()))
        try:
            manifest = copy.manifest(self._runner.server())
        except RefusedError as error:  # nothing reaches the last command, which then fails too
            request = Request(refusals=[error])
            verb = VIEW_LAST_APPLIED if copy.is_last_applied else "get"
            return self._runner.run(KnownResult(line=get.number, verb=verb, request=request))
        except KschedxError as error:
            self._refuse(error)
            return True
        return self.run(last.reading(manifest))

    def run_revision_wait(self, get: Line, grep: Line, body: Line) -> None:
        """Run `while get | grep; do body; done`. Raises ShellError for any other use of `while`."""
        if any(map(has_unknown_value, (get, grep, body))):  # it has been refused already
            return
        arguments = kubectl_arguments(get.words)
        if arguments is None or grep.stdin is not None or program_of(body.words) != "sleep":
            raise ShellError(WHILE_PROBLEM, WHILE_HINT)
        self._commands_of(body)  # its duration must be readable
        self._commands_of(get)  # it must be for the same cluster as the other commands
        words = *(self.attempt(self._lines.default_arguments, get) or ()), *arguments
        if command := self.attempt(parse_revision_wait, words, grep.words, get.number):
            self._carry_out(command)

    def _answer_query(self, query: Query, line: int) -> tuple[str, bool]:
        """Return what a query prints in the simulated cluster, and whether it succeeds."""
        text, errors = self.attempt(query.answer, self._runner.server().snapshot) or (UNKNOWN, [])
        notes = [] if text.strip() or errors else [f"in line {line}, kubectl get prints nothing"]
        request = Request(refusals=list(errors), notes=notes)
        command = KnownResult(line=line, verb="get", no_effect_reason=ONLY_READS, request=request)
        return text, self._runner.run(command)

    def _carry_out(self, command: Command) -> bool:
        if self.is_skipping:
            self._runner.skip(command)
            return True
        return self._runner.run(command)

    def _commands_of(self, line: Line) -> Sequence[Command]:
        """Return the commands of a line; none if it cannot be read."""
        program = program_of(line.words)
        if program not in SUPPORTED_PROGRAMS and UNKNOWN not in program:
            raise unsupported_program_error(line.words)
        self._command_counter.add()
        return self.attempt(self._parse_line, line) or ()

    def _parse_line(self, line: Line) -> Sequence[Command]:
        """Parse a line into commands; none if the line depends on something that was refused."""
        arguments = kubectl_arguments(line.words) or []
        if has_unknown_value(line):
            if arguments and UNKNOWN not in "".join(leading_arguments(arguments)[:1]):
                parse_call(arguments)  # a wrong verb or flag is wrong with any value
            return ()
        self._repetitions[line] += 1
        try:
            return self._lines.commands(line, self._repetitions[line])
        except NoObjectError as error:
            if self._runner.only_collects:
                raise
            # A query has printed nothing, so the real kubectl fails too.
            refusal = RefusedError(
                error.message,
                "kubectl get has printed no name for it",
                "no-such-object",
                subject=Objection.NO_NAME.of(),
            )
            request = Request(refusals=[refusal])
            return [KnownResult(line=line.number, verb=parse_call(arguments).verb, request=request)]


def has_unknown_value(line: Line) -> bool:
    """Return whether a line has a value that could not be read, such as an unset variable."""
    return any(UNKNOWN in text for text in (*line.words, line.stdin or ""))
