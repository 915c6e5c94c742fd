"""`CommandLine`: a shell command that an answer prints, as program calls and the syntax between.

A line such as `kubectl cordon n1 && kubectl drain n1` is built from its parts, and keeps them. Its
text, its line breaks and its version with --context are all derived from those parts, so no code
has to parse a command. `printed_commands.py` has the builders.
"""

import enum
import shlex
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import Final, NamedTuple, Self

from kschedx.base.lazy_regex import lazy_compile
from kschedx.model.ecosystem.clients import MANAGEMENT_CONTEXT, OPTION_NAMES
from kschedx.model.snapshot.unknown_fields import is_unknown_name

_SUBCOMMAND_WORDS: Final = frozendict() | {"kubectl": 0, "helm": 0, "kschedx": 1, "vcctl": 2}
"""The programs that talk to the cluster, with the number of words that precede their options."""
_UNKNOWN_CLUSTER: Final = "--kubeconfig=KUBECONFIG_OF_THIS_CLUSTER"
"""A placeholder for a program that lacks one of the options that select the cluster.

The program then fails, rather than act on the current context, which may be another cluster.
"""
_IN_CAPITALS: Final = lazy_compile(r"(?<![\w-])[A-Z][A-Z0-9_]{2,}(?![\w-])")
_CONSTANTS: Final = frozenset(("ALL", "TCP", "UDP", "SCTP", "ON_DEMAND", "SPOT"))
"""Values of Kubernetes and of the clouds that are written in capitals, and are no placeholders."""


class Call(NamedTuple):
    """One run of a program. The arguments are as the program gets them, without quotes."""

    program: str
    arguments: tuple[str, ...] = ()

    @property
    def words(self) -> tuple[str, ...]:
        return self.program, *self.arguments

    def __str__(self) -> str:
        return shlex.join(self.words)

    def with_cluster_options(self, options: Sequence[tuple[str, str]]) -> Call:
        """Add options that select a cluster, unless the call is not meant for that cluster.

        `options` are (name, value) pairs with kubectl's names. Each program gets them in its own
        spelling: helm calls --context --kube-context, for example.
        """
        position = _SUBCOMMAND_WORDS.get(self.program)
        if position is None or self.arguments[:1] == (MANAGEMENT_CONTEXT,):
            return self
        names = OPTION_NAMES.get(self.program) or {name: name for name, _ in options}
        if all(name in names for name, _ in options):
            added = [f"{names[name]}={value}" for name, value in options]
        else:
            added = [_UNKNOWN_CLUSTER]
        return Call(self.program, (*self.arguments[:position], *added, *self.arguments[position:]))


class Redirection(NamedTuple):
    """The file to which the call before it writes its output."""

    file: str
    appends: bool = False

    def __str__(self) -> str:
        return f" {'>>' if self.appends else '>'} {shlex.quote(self.file)}"


class Glob(NamedTuple):
    """A last argument of the call before it, which the shell expands, such as /sbin/mount.*."""

    pattern: str

    def __str__(self) -> str:
        return f" {self.pattern}"


class Syntax(enum.StrEnum):
    """What the shell reads between the calls."""

    AND = " && "
    PIPE = " | "
    THEN = "; "
    WHILE = "while "
    DO = "; do "
    DONE = "; done"
    IF_LAST_SUCCEEDED = "[ $? -eq 0 ]"
    """Begins a line that must only run if the line before it has succeeded."""
    SAVE_RESULT = "result=$?; "
    CHECK_RESULT = " && [ $result -eq 0 ]"


Part = Call | Glob | Redirection | Syntax


class CommandLine(str):
    """A shell command line. As a string it is the text to paste, which is empty without parts.

    String operations return a plain `str`, which is no command: use the methods to make a new line.
    """

    parts: tuple[Part, ...]

    def __new__(cls, *parts: Part) -> Self:
        line = super().__new__(cls, "".join(map(str, parts)).rstrip())
        line.parts = parts
        return line

    def __getnewargs__(self) -> tuple[Part, ...]:  # type: ignore[override]
        return self.parts  # for pickle and copy

    @classmethod
    def of(cls, program: str, *arguments: str) -> Self:
        """Return the line that calls one program."""
        return cls(Call(program, arguments))

    @property
    def calls(self) -> tuple[Call, ...]:
        return tuple(part for part in self.parts if isinstance(part, Call))

    @property
    def programs(self) -> frozenset[str]:
        """The programs that the line calls, such as "kubectl" and "sleep"."""
        return frozenset(call.program for call in self.calls)

    @property
    def arguments(self) -> tuple[str, ...]:
        """The arguments of all calls."""
        return tuple(argument for call in self.calls for argument in call.arguments)

    @property
    def placeholders(self) -> frozenset[str]:
        """The values that the user must fill in, which are written in capitals, such as REGION.

        A value from the cluster that is written in the same way counts too.
        """
        # The titles of a table's columns are in capitals too.
        values = (value for value in self.arguments if not value.startswith("custom-columns="))
        words = (word for value in values for word in _IN_CAPITALS.findall(value))
        return frozenset(words) - _CONSTANTS

    @property
    def lacks_name(self) -> bool:
        """Whether the line is about an object whose name the input does not show."""
        return any(map(is_unknown_name, self.arguments))

    @property
    def has_placeholder(self) -> bool:
        """Whether the line cannot be run as it is, because a value or a name is missing."""
        return bool(self.placeholders) or self.lacks_name

    def mentions(self, name: str) -> bool:
        """Return whether an argument is this name, or is made from it, as that of a claim is."""
        return any(name in argument for argument in self.arguments)

    def with_calls(self, change: Callable[[Call], Call]) -> CommandLine:
        """Return the line with `change` applied to each call."""
        return CommandLine(*(change(p) if isinstance(p, Call) else p for p in self.parts))

    def with_arguments(self, *arguments: str) -> CommandLine:
        """Return the line with more arguments for the call that ends it. An empty line stays so."""
        if not self:
            return self
        *earlier, last = self.parts
        assert isinstance(last, Call)
        return CommandLine(*earlier, Call(last.program, (*last.arguments, *arguments)))

    def with_cluster_options(self, options: Sequence[tuple[str, str]]) -> CommandLine:
        """Add options that select a cluster to each call of kubectl, helm, kschedx or vcctl."""
        return self.with_calls(lambda call: call.with_cluster_options(options))

    def with_cleanup(self, cleanup: CommandLine) -> CommandLine:
        """Return a line that runs `cleanup` even if this one fails, and fails if either does."""
        if not (self and cleanup):
            return NO_COMMAND
        ending = Syntax.THEN, Syntax.SAVE_RESULT, *cleanup.parts, Syntax.CHECK_RESULT
        return CommandLine(*self.parts, *ending)

    def script_lines(self) -> tuple[CommandLine, ...]:
        """Break the line into one command per line. A shell reads both in the same way."""
        return tuple(CommandLine(*parts) for parts in _parts_by_line(self.parts))

    def pasted_lines(self) -> tuple[CommandLine, ...]:
        """Break the line into one command per line, for a person to paste.

        A cleanup is shown without the handling of the exit code, since a person sees a failure.
        """
        *lines, last = self.script_lines()
        if last and last.parts[0] is Syntax.SAVE_RESULT and last.parts[-1] is Syntax.CHECK_RESULT:
            last = CommandLine(*last.parts[1:-1])
        return *lines, last


class PatchCommand(CommandLine):
    """A line that only patches one object. A line that is made from it is an ordinary one."""


NO_COMMAND: Final = CommandLine()
"""Stands for a command that is not needed, or that cannot be written safely."""


def join_commands(commands: Iterable[CommandLine], separator: Syntax = Syntax.AND) -> CommandLine:
    """Join commands into one line, by default with &&. Return NO_COMMAND if any is empty."""
    parts: list[Part] = []
    for command in commands:
        if not command:
            return NO_COMMAND
        parts += (separator, *command.parts) if parts else command.parts
    return CommandLine(*parts)


def chain_commands(commands: Iterable[CommandLine]) -> CommandLine:
    """Join the lines of consecutive steps into one, which stops at the first failure."""
    # After &&, a line has no need to test whether the one before it has succeeded.
    test = Syntax.IF_LAST_SUCCEEDED, Syntax.AND
    return join_commands(
        CommandLine(*line.parts[len(test) :]) if line.parts[: len(test)] == test else line
        for line in commands
    )


def _parts_by_line(parts: Sequence[Part]) -> Iterator[Sequence[Part]]:
    """Yield the parts of each line. A line ends after && and |, and in place of a semicolon.

    `sleep 5 &&` stays with the command after it, as `| grep` does with the command before it.
    """
    start = 0
    for index, part in enumerate(parts):
        ends_command = part is Syntax.AND and not _is_call_of(parts[index - 1], "sleep")
        ends_stage = part is Syntax.PIPE and not _is_call_of(parts[index + 1], "grep")
        if ends_command or ends_stage:
            yield parts[start : index + 1]
            start = index + 1
        elif part is Syntax.THEN:
            yield parts[start:index]
            start = index + 1
    yield parts[start:]


def _is_call_of(part: Part, program: str) -> bool:
    return isinstance(part, Call) and part.program == program
