"""LineReader: reads each expanded line of a script once, and keeps all lines to one cluster."""

from typing import Final

from kschedx.changes.deploy.commands import Command
from kschedx.changes.deploy.errors import UnreadableError
from kschedx.changes.deploy.kubectl.default_flags import default_flags
from kschedx.changes.deploy.kubectl.query import STAND_IN
from kschedx.changes.deploy.kubectl.reader import Readers, Script, read_line
from kschedx.changes.deploy.shell import Line
from kschedx.changes.deploy.shell.programs import CONTEXT_INSTEAD, program_of

_SAME_CLUSTER: Final = (
    "give all commands the same --context and --kubeconfig, or try each part alone"
)


class LineReader:
    """The commands of the lines so far. Every simulation gets the same ones for the same line."""

    def __init__(self, readers: Readers, context: str | None, kubeconfig: str | None) -> None:
        self.cluster: tuple[str | None, str | None] | None = None
        """The context and the kubeconfig of the first command."""
        self._readers = readers
        self._context = context
        self._kubeconfig = kubeconfig
        self._commands: dict[tuple[Line, int], tuple[Command, ...]] = {}

    def commands(self, line: Line, repetition: int) -> tuple[Command, ...]:
        """Return the commands of a line. Each repetition has its own. Raises KschedxError."""
        if (line, repetition) not in self._commands:
            script = read_line(line, self._readers)
            if program_of(line.words) != "sleep":
                self._require_same_cluster(script)
            self._commands[line, repetition] = script.commands
        return self._commands[line, repetition]

    def default_arguments(self, line: Line) -> tuple[str, ...]:
        """Return the flags that kuberc adds to a line. Raises KschedxError."""
        return default_flags(line.words, self._readers.defaults).arguments

    def _require_same_cluster(self, script: Script) -> None:
        context = script.context or self._context
        kubeconfig = script.kubeconfig or self._kubeconfig
        if STAND_IN in f"{context} {kubeconfig}":
            raise UnreadableError("the cluster cannot come from kubectl get", CONTEXT_INSTEAD)
        self.cluster = self.cluster or (self._context or context, self._kubeconfig or kubeconfig)
        if self.cluster != (context, kubeconfig):
            raise UnreadableError("this command is for another cluster", _SAME_CLUSTER)
