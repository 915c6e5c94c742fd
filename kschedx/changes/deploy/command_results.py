"""CommandResult: how one command of a simulated script ends, and what that means for the others."""

from collections.abc import Iterator
from itertools import dropwhile

from kschedx.base.record import Record
from kschedx.base.words import format_count, inflect
from kschedx.changes.deploy.commands import DeleteObjects, EditObjects
from kschedx.changes.deploy.simulated import SimulatedScript
from kschedx.changes.deploy.steps import CommandEnd
from kschedx.changes.deploy.waits import why_in_vain
from kschedx.changes.scenarios.summary import Summary
from kschedx.changes.verdicts.risk import certainty_verb
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.ownership import Owner, owner_of
from kschedx.model.cluster.references import ObjectName


class CommandResult(Record):
    """One command that a script has carried out."""

    run: SimulatedScript
    position: int

    @property
    def end(self) -> CommandEnd:
        return self.run.ends[self.position]

    @property
    def line(self) -> int:
        """The line of the command; 0 if the script has no other."""
        return self.end.command.line if self.run.has_lines else 0

    @property
    def is_patch(self) -> bool:
        return isinstance(self.end.command, EditObjects) and self.end.command.patch is not None

    @property
    def prunes(self) -> bool:
        return isinstance(self.end.command, DeleteObjects) and self.end.command.follows_apply

    @property
    def is_last_write(self) -> bool:
        """Whether no later part of the same command writes, as the rollback of Helm does."""
        later = self.run.ends[self.position + 1 :]
        return not any(end.writes for end in later if end.whole is self.end.whole)

    @property
    def interruption(self) -> str:
        """A clause on the next change, if this command only reads and keeps it from running."""
        end = self.end
        run = self.run
        later = dropwhile(lambda command: command is not end.whole, run.commands)
        changes = (command for command in later if command.may_change)
        change = next(changes, None) if end.request.interruption else None
        if change is None or any(other.whole is change for other in run.ends):
            return ""
        verb = certainty_verb(is_certain=not end.request.may_interrupt)
        return f"{end.command.name} {verb} stop the script before line {change.line}"

    def endless_wait(self) -> tuple[ObjectName | None, Summary] | None:
        """Return the workload that it waits for in vain, and why, unless its rollout is stuck."""
        run = self.run
        awaited = self.end.awaited
        if awaited is None or run.world.not_checked:
            return None
        owner = run.world.store.top_owner(owner_of(awaited.metadata) or Owner.of(awaited))
        if isinstance(awaited, Workload):
            owner = Owner.of(awaited)
        if owner in run.rollouts and not run.rollouts[owner].succeeds:
            return None
        then = run.until(lambda other: other.command == self.end.command)
        why = why_in_vain(awaited, then.result.simulation, run.scenario.control_plane)
        return ObjectName(*owner) if isinstance(awaited, Pod | Workload) else None, why


def flow_of(run: SimulatedScript) -> Iterator[str]:
    """Yield what bash does after a command has failed."""
    failed = (end for end in run.ends if end.fails and not end.request.interruption)
    if any(end.whole is not run.ends[-1].whole for end in failed):
        yield "The script goes on after a command has failed."
    if left := len(run.commands) - len({id(end.whole) for end in run.ends}):
        yield f"{format_count(left, 'command')} {inflect(left, 'is', 'are')} not reached."
