"""Parses the expanded lines of a shell script into commands, and caches the result.

`kschedx try` expands a script once for each simulation, and every simulation must get the same
`Command` objects for the same line. The reader also checks that all lines are for one cluster.
"""

from typing import Final

from kschedx.changes.deploy.commands import Command
from kschedx.changes.deploy.errors import UnreadableError
from kschedx.changes.deploy.kubectl.default_flags import default_flags
from kschedx.changes.deploy.kubectl.query import PLACEHOLDER_OUTPUT
from kschedx.changes.deploy.kubectl.reader import Readers, Script, read_line
from kschedx.changes.deploy.shell import Line
from kschedx.changes.deploy.shell.programs import CONTEXT_INSTEAD, program_of

_SAME_CLUSTER: Final = (
    "give all commands the same --context and --kubeconfig, or try each part alone"
)


class LineReader:
    """Parses lines, and remembers their commands.

    `context` and `kubeconfig` apply to the commands that name none.
    """

    def __init__(self, readers: Readers, context: str | None, kubeconfig: str | None) -> None:
        self.cluster: tuple[str | None, str | None] | None = None
        """The context and the kubeconfig of the first command."""
        self._readers = readers
        self._context = context
        self._kubeconfig = kubeconfig
        self._commands: dict[tuple[Line, int], tuple[Command, ...]] = {}

    def commands(self, line: Line, repetition: int) -> tuple[Command, ...]:
        """Return the commands of a line. Raise KschedxError if it cannot be read.

        A loop can run an equal line several times. `repetition` numbers these, so that each gets
        its own `Command` objects.
        """
        if (line, repetition) not in self._commands:
            script = read_line(line, self._readers)
            if program_of(line.words) != "sleep":
                self._require_same_cluster(script)
            self._commands[line, repetition] = script.commands
        return self._commands[line, repetition]

    def default_arguments(self, line: Line) -> tuple[str, ...]:
        """Return the flags that the user's kuberc file adds to a line. Raises KschedxError."""
        return default_flags(line.words, self._readers.read_default_flags).arguments

    def _require_same_cluster(self, script: Script) -> None:
        context = script.context or self._context
        kubeconfig = script.kubeconfig or self._kubeconfig
        # STAND_IN is the made-up output of `$(kubectl get ...)` while no cluster has been read.
        if PLACEHOLDER_OUTPUT in f"{context} {kubeconfig}":
            raise UnreadableError("the cluster cannot come from kubectl get", CONTEXT_INSTEAD)
        self.cluster = self.cluster or (self._context or context, self._kubeconfig or kubeconfig)
        if self.cluster != (context, kubeconfig):
            raise UnreadableError("this command is for another cluster", _SAME_CLUSTER)
