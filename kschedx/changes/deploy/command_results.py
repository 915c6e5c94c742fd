"""How one command of a simulated script has ended, in the context of the whole script.

The answer of `kschedx try` needs facts such as "kubectl diff stops the script before line 4", or
why a `kubectl wait` never returns. A command can have several parts: `helm upgrade` writes, waits
and may roll back. Each part has its own result here, and `end.whole_command` is the command that
the part belongs to.
"""

from collections.abc import Iterator
from itertools import dropwhile

from kschedx.base.record import Record
from kschedx.base.words import format_count, inflect
from kschedx.changes.deploy.delete_objects import DeleteObjects
from kschedx.changes.deploy.edit_objects import EditObjects
from kschedx.changes.deploy.run_script import CommandEnd
from kschedx.changes.deploy.simulated import SimulatedScript
from kschedx.changes.deploy.waits import why_wait_never_ends
from kschedx.changes.scenarios.summary import Summary
from kschedx.changes.verdicts.risk import certainty_verb
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.ownership import Owner, owner_of


class CommandResult(Record):
    """The result of one command, or of one part of a command, that a script has carried out."""

    simulated_script: SimulatedScript
    position: int
    """The index of this result in `simulated_script.command_ends`."""

    @property
    def end(self) -> CommandEnd:
        return self.simulated_script.command_ends[self.position]

    @property
    def line(self) -> int:
        """The line number of the command; 0 if all commands of the script are on one line."""
        return self.end.command.line if self.simulated_script.has_several_lines else 0

    @property
    def is_patch(self) -> bool:
        return isinstance(self.end.command, EditObjects) and self.end.command.patch is not None

    @property
    def prunes(self) -> bool:
        """Whether this part deletes the objects that the applied manifests no longer have."""
        return isinstance(self.end.command, DeleteObjects) and self.end.command.is_pruning

    @property
    def is_last_write(self) -> bool:
        """Whether no later part of the same command writes, as the rollback of Helm does."""
        later_ends = self.simulated_script.command_ends[self.position + 1 :]
        return not any(
            end.writes for end in later_ends if end.whole_command is self.end.whole_command
        )

    @property
    def interruption_clause(self) -> str:
        """A clause that says that this read-only command stops the script before its next change.

        An example is a `kubectl diff` that fails under `set -e`. The clause is empty if the command
        ends normally, if no change follows it, or if that change is carried out anyway.
        """
        end = self.end
        if not end.request.interruption_reason:
            return ""
        remaining = dropwhile(
            lambda command: command is not end.whole_command, self.simulated_script.commands
        )
        next_change = next((command for command in remaining if command.may_change_cluster), None)
        if next_change is None or any(
            other.whole_command is next_change for other in self.simulated_script.command_ends
        ):
            return ""
        verb = certainty_verb(is_certain=not end.request.is_interruption_uncertain)
        return f"{end.command.name} {verb} stop the script before line {next_change.line}"

    def endless_wait(self) -> tuple[ObjectName | None, Summary] | None:
        """Return the workload that the command waits for in vain, and why the wait does not end.

        The workload is None if the command waits for another kind of object, such as a claim.
        Return None if there is no such wait, if the simulation is inconclusive, or if the cause is
        a stuck rollout, which is reported as such.
        """
        run = self.simulated_script
        awaited = self.end.awaited_in_vain
        if awaited is None or run.world.not_checked:
            return None
        owner = run.world.store.top_owner(owner_of(awaited.metadata) or Owner.of(awaited))
        if isinstance(awaited, Workload):
            owner = Owner.of(awaited)
        if owner in run.rollouts and not run.rollouts[owner].succeeds:
            return None
        # Later commands may change the cluster, so look at the state right after this command.
        run_so_far = run.cut_short_after(lambda end: end.command == self.end.command)
        why = why_wait_never_ends(awaited, run_so_far.result.simulation, run.scenario.control_plane)
        workload = ObjectName(*owner) if isinstance(awaited, Pod | Workload) else None
        return workload, why


def describe_script_flow(run: SimulatedScript) -> Iterator[str]:
    """Yield sentences on whether the script goes on after a failure, and how much it skips."""
    failed_ends = (
        end for end in run.command_ends if end.fails and not end.request.interruption_reason
    )
    if any(end.whole_command is not run.command_ends[-1].whole_command for end in failed_ends):
        yield "The script goes on after a command has failed."
    # The parts of one command have the same `whole_command`, and count once.
    reached = len({id(end.whole_command) for end in run.command_ends})
    if unreached := len(run.commands) - reached:
        yield f"{format_count(unreached, 'command')} {inflect(unreached, 'is', 'are')} not reached."
