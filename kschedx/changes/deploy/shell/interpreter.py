"""Goes through the statements of a shell script in the order in which bash would run them.

It expands variables and loops for `kschedx try`, and follows `&&`, `|| true` and `set -e`. Nothing
is really executed: each kubectl or Helm command goes to a `CommandRunner`, which says whether it
succeeds. The first runner is a "rehearsal" without a cluster, which only finds the lines that
cannot be read. Later runners simulate the commands.

To "refuse" a line is to report that kschedx cannot read it. The interpreter then goes on, so that
the user sees all such lines at once.

Upstream: POSIX.1-2024, Shell Command Language, 2.9 Shell Commands, and the utility set.
"""

import re
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from typing import Final

from kschedx.base.errors import KschedxError
from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import replace
from kschedx.changes.deploy.commands import CommandRunner
from kschedx.changes.deploy.errors import ShellError
from kschedx.changes.deploy.shell import Line
from kschedx.changes.deploy.shell.dates import date_output
from kschedx.changes.deploy.shell.exit_status import (
    LAST_STATUS,
    evaluate_status_test,
    require_no_status,
    status_mark,
)
from kschedx.changes.deploy.shell.limits import TooLargeError
from kschedx.changes.deploy.shell.lines import LineReader
from kschedx.changes.deploy.shell.pipes import (
    DISPLAY_PROGRAMS,
    SEARCH_PROGRAMS,
    is_copying_pipe,
    parse_xargs,
    require_other_files,
)
from kschedx.changes.deploy.shell.programs import (
    SELECT_INSTEAD,
    kubectl_arguments,
    program_of,
    unsupported_program_error,
)
from kschedx.changes.deploy.shell.session import ShellSession, has_unknown_value
from kschedx.changes.deploy.shell.syntax import (
    NAME,
    UNKNOWN,
    Chain,
    ForLoop,
    OrTrue,
    Pipeline,
    SimpleCommand,
    Statement,
    WhileLoop,
    Word,
    unquoted_text,
)
from kschedx.changes.deploy.shell.variables import Variables, assignment_in

type _Success = bool | None
"""Whether a statement succeeds; None if that depends on what grep finds."""

_WITHOUT_EFFECT: Final = ("echo", "true", ":")
"""The programs that always succeed and change nothing in a cluster."""
_SUPPORTED_SET: Final = lazy_compile(
    r"set( [-+][Eeuxo]{1,9}| pipefail| errexit| nounset| xtrace| errtrace)+"
)
"""The calls of `set` that are supported."""
_OPTIONS: Final = frozendict() | {
    "errexit": r"([-+])(?:\w*e|\w*o errexit)",
    "pipefail": r"([-+])\w*o\w* pipefail",
}
"""The shell options that matter here, each with a pattern that captures its "-" (on) or "+".

`set -u` does not matter, because an unset variable is always refused.
"""


class Interpreter:
    """One run of a script, with its variables and shell options."""

    def __init__(self, values: Mapping[str, str], lines: LineReader, runner: CommandRunner) -> None:
        self._runner = runner
        self._session = ShellSession(lines, runner, self._refuse)
        self._variables = Variables(values, self._substitute, self._refuse)
        self._options = dict.fromkeys(_OPTIONS, False)
        self._line = 1
        self._date_calls = 0
        self._saved_files: set[str] = set()
        self._substitution_succeeds = True
        """The status of the last `$(...)`. In bash, a command without a program ends with it."""

    def run(self, statements: Sequence[Chain]) -> None:
        self._set_status(success=True)
        try:
            self._run_block(statements, is_tested=False)
        except TooLargeError as error:
            self._runner.refuse(self._line, error)

    def _set_status(self, *, success: _Success) -> None:
        self._variables.values[LAST_STATUS] = status_mark(success=success)

    def _refuse(self, error: KschedxError) -> None:
        """Report that the current line cannot be read, unless a simulation is skipping it."""
        if self._runner.only_collects or not self._session.is_skipping:
            self._runner.refuse(self._line, self._variables.without_values(error))

    @contextmanager
    def _skipping(self) -> Iterator[None]:
        """Return a context for statements that bash would skip, such as `b` in `a && b`.

        The runner is only told that their commands are skipped. Variables and options are restored
        afterwards.
        """
        values = dict(self._variables.values)
        options = dict(self._options)
        was_skipping = self._session.is_skipping
        self._session.is_skipping = True
        yield
        self._session.is_skipping = was_skipping
        self._options = options
        self._variables.values = values

    def _run_block(self, statements: Sequence[Chain], *, is_tested: bool) -> _Success:
        """Run statements in order, and return the success of the last one.

        `is_tested` says that `&&` or `||` follows the block, so that `set -e` does not apply.
        """
        success: _Success = True
        for chain in statements:
            success = True
            for link in chain:
                self._variables.steps.add()
                if isinstance(link, OrTrue):
                    success = True
                elif self._require_known_success(success):
                    is_link_tested = is_tested or link is not chain[-1]
                    success = self._run_statement(link, is_tested=is_link_tested)
                else:
                    with self._skipping():
                        self._run_statement(link, is_tested=True)
                self._set_status(success=success)
        return success

    def _require_known_success(self, success: _Success) -> bool:
        """Return `success` as a bool. If it is unknown, refuse the line and return True."""
        if success is None:
            problem = "what grep finds would decide how the script goes on"
            self._refuse(ShellError(problem, "add || true, or leave out the pipe"))
        return success is not False

    def _run_statement(self, statement: Statement, *, is_tested: bool) -> _Success:
        """Run a pipeline or a loop. If it fails under `set -e`, mark the script as stopped."""
        self._line = statement.line
        self._variables.used.clear()
        try:
            if isinstance(statement, ForLoop):
                return self._run_loop(statement, is_tested=is_tested)
            if isinstance(statement, WhileLoop):
                return self._run_waiting_loop(statement)
            for command in statement.commands:
                self._variables.count(command)
            success: _Success
            if len(statement.commands) > 1:
                success = self._run_pipe(statement)
            else:
                success = self._run_simple_command(statement.commands[0])
        except ShellError as error:
            self._refuse(error)
            return True  # a refused line counts as a success, so that later lines are read too
        if self._options["errexit"] and not is_tested and not self._require_known_success(success):
            self._runner.has_stopped = True
        return success

    def _run_loop(self, loop: ForLoop, *, is_tested: bool) -> _Success:
        values = self._variables.fields(loop.words, allows_patterns=False)
        if not values and self._runner.only_collects:
            # The body does not run, but its lines must still be checked for being readable.
            with self._skipping():
                self._variables.assign(loop.name, UNKNOWN)
                self._run_block(loop.body, is_tested=True)
        success: _Success = True
        for value in values:
            self._variables.assign(loop.name, value)
            success = self._run_block(loop.body, is_tested=is_tested)
        return success

    def _run_waiting_loop(self, loop: WhileLoop) -> bool:
        """Run a loop that sleeps until a StatefulSet has a new revision."""
        for command in loop.condition.commands:
            self._variables.count(command)
            _require_plain_output(command)
        get, grep = map(self._expand, loop.condition.commands)
        self._session.run_revision_wait(get, grep, self._expand(loop.body))
        return True  # in bash, a loop has the status of its body, which is that of sleep

    def _expand(self, command: SimpleCommand) -> Line:
        words = self._variables.fields(command.words)
        stdin = None if command.stdin is None else self._variables.text(command.stdin)
        if self._saved_files:
            require_other_files(words, self._saved_files)
        self._saved_files.update(command.saved_files)
        line = Line(self._line, words, stdin)
        if program_of(words) not in (*_WITHOUT_EFFECT, "["):
            require_no_status(line)
        return line

    def _run_simple_command(self, command: SimpleCommand) -> _Success:
        """Run a command that is not part of a pipe, and return whether it succeeds."""
        first_word = command.words[0] if command.words else ()
        if unquoted_text(first_word) == "export":
            return self._export(command.words[1:])
        if assignment_in(first_word):
            return self._assign(command.words)
        self._substitution_succeeds = True
        line = self._expand(command)
        if not line.words:
            return self._substitution_succeeds
        if line.words[0] == "[":
            return has_unknown_value(line) or evaluate_status_test(line.words)
        if line.words[0] == "set":
            return self._set_options(" ".join(line.words))
        return line.words[0] in _WITHOUT_EFFECT or self._session.run(line)

    def _assign(self, words: Sequence[Word]) -> bool:
        """Run a command of only NAME=VALUE words, and return whether it succeeds."""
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

    def _set_options(self, text: str) -> bool:
        """Apply a command such as "set -eo pipefail" to the shell's options."""
        if not _SUPPORTED_SET.fullmatch(text):
            hint = "use only -e, -u, -x and -o pipefail"
            raise ShellError("kschedx cannot read this option of the shell", hint)
        for name, pattern in _OPTIONS.items():
            for sign in re.findall(pattern, text):
                self._options[name] = sign == "-"
        return True

    def _substitute(self, body: Sequence[Chain]) -> str:
        """Return the output of `$(...)`; `UNKNOWN` if its `body` cannot be read."""
        try:
            command, has_or_true = _command_in_substitution(body)
            text, succeeds = self._substitution_output(self._expand(command))
        except ShellError as error:
            self._refuse(error)
            return UNKNOWN
        self._substitution_succeeds = succeeds or has_or_true
        self._set_status(success=self._substitution_succeeds)
        return text

    def _substitution_output(self, line: Line) -> tuple[str, bool]:
        """Return what `date` or `kubectl get` prints in `$(...)`, and whether it succeeds."""
        if program_of(line.words) != "date":
            return self._session.query(line, "in a substitution")
        text = date_output(line.words[1:], self._date_calls)
        if not self._session.is_skipping:
            self._date_calls += 1
        return text, True

    def _run_pipe(self, pipeline: Pipeline) -> _Success:
        """Run a pipe into display programs such as grep, into xargs, or into kubectl."""
        first, *others = map(self._expand, pipeline.commands)
        if all(program_of(line.words) in DISPLAY_PROGRAMS for line in others):
            return self._run_display_pipe(first, others)
        for command in pipeline.commands[:-1]:
            _require_plain_output(command)
        if is_copying_pipe([first, *others]):
            return self._session.run_copy(first, others[:-1], others[-1])
        last = _receiving_command(others)
        if program_of(last.words) == "xargs":
            return self._run_xargs_pipe(first, last)
        # What remains is a new manifest, from `printf` or `kubectl create --dry-run=client`.
        manifest = None
        if not has_unknown_value(first):
            manifest = self._session.attempt(self._session.printed_manifest, first)
        if manifest is None or not manifest.text:
            # `UNKNOWN` stands for text that could not be read, which has been refused already.
            return self._session.run(replace(last, stdin=UNKNOWN))
        return self._session.run(last.reading(manifest))

    def _run_display_pipe(self, first: Line, filters: Sequence[Line]) -> _Success:
        """Run a pipe such as `kubectl get pods | grep web`, whose `filters` only show text."""
        is_echo = program_of(first.words) in _WITHOUT_EFFECT
        succeeds = is_echo or self._session.run(first, must_only_read=True)
        # A pipe has the status of its last command. With pipefail, any command can make it fail.
        deciding = filters if self._options["pipefail"] else filters[-1:]
        if any(program_of(line.words) in SEARCH_PROGRAMS for line in deciding):
            return None
        return succeeds or not self._options["pipefail"]

    def _run_xargs_pipe(self, query: Line, xargs_line: Line) -> bool:
        """Run a pipe such as `kubectl get ... | xargs kubectl delete`."""
        text, query_succeeds = self._session.query(query, "before xargs")
        xargs = self._session.attempt(parse_xargs, xargs_line.words[1:])
        succeeds = query_succeeds or not self._options["pipefail"]
        if xargs is None:  # its arguments were refused
            return succeeds
        for words in xargs.commands(text, self._variables.characters):
            self._variables.steps.add(len(words))
            self._variables.characters.add(sum(map(len, words)))
            succeeds &= self._session.run(Line(self._line, words))
        return succeeds


def _command_in_substitution(body: Sequence[Chain]) -> tuple[SimpleCommand, bool]:
    """Return the command of a substitution, and whether || true follows. Raises ShellError."""
    match body:
        case [[Pipeline(commands=[command]), *rest]] if rest in ([], [OrTrue()]):
            _require_plain_output(command)
            return command, bool(rest)
    raise ShellError("a substitution is read only with one command, and no pipe", SELECT_INSTEAD)


def _receiving_command(later_lines: Sequence[Line]) -> Line:
    """Return the command that reads the output of the first command of a pipe.

    Raises ShellError unless `later_lines`, the rest of the pipe, is one call of xargs or kubectl.
    """
    for line in later_lines:
        if program_of(line.words) != "xargs" and kubectl_arguments(line.words) is None:
            raise unsupported_program_error(line.words, "in this pipe")
    if len(later_lines) > 1 or later_lines[0].stdin is not None:
        raise ShellError("kschedx cannot read this pipe", "write a for loop")
    return later_lines[0]


def _require_plain_output(command: SimpleCommand) -> None:
    """Raise ShellError if a command, whose output the script goes on to use, redirects it."""
    if command.redirects_output:
        raise ShellError("an output that the script uses is redirected", "keep only 2>/dev/null")
