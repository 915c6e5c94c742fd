"""`RunScript`: the simulation action that carries out the commands of a script in order.

Each command first sends its requests to the simulated API server. The accepted writes then go into
the simulated cluster, and the command waits or drains if it has to. Between two commands,
controllers and scheduler react, but no pod starts or stops. Only the commands that wait let time
pass.

To test a fix, kschedx runs the script again with changes, which are fields of `RunScript`.
"""

from collections.abc import Callable, Mapping, Sequence
from typing import Final

from kschedx.base.errors import KschedxError
from kschedx.base.nested_values import value_at
from kschedx.base.record import Record, field, replace
from kschedx.changes.deploy.commands import (
    Command,
    CommandRunner,
    DrainNodes,
    ScriptProgress,
    Sleep,
    UnreadableLine,
    WaitFor,
)
from kschedx.changes.deploy.delete_objects import DeleteObjects
from kschedx.changes.deploy.kind_roles import is_deferred
from kschedx.changes.deploy.kubectl.reader import Script
from kschedx.changes.deploy.request import Request
from kschedx.changes.deploy.script_server import ScriptServer
from kschedx.changes.deploy.waits import make_wait_test
from kschedx.changes.deploy.writes import SimulationWriter
from kschedx.changes.scenarios.drain.kubectl import DrainOptions
from kschedx.changes.scenarios.drain.maintenance import Drain, DrainEnd, Maintenance
from kschedx.changes.verdicts.doubt_subject import Uncertainty
from kschedx.model.api.core import Namespace
from kschedx.model.api.json_patch import as_document
from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod
from kschedx.model.api.storage import PersistentVolume, PersistentVolumeClaim
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.api.workloads.workload import PodOwner, Workload
from kschedx.model.cluster.clock import Seconds
from kschedx.model.cluster.startup.start_obstacles import StartObstacle
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.replay.apiserver.corrections import FieldCorrection
from kschedx.replay.apiserver.errors import Objection, RefusedError
from kschedx.replay.apiserver.write import Deleted, Write
from kschedx.replay.simulate.change import Action, RemoveNode, Settle, Wait
from kschedx.replay.simulate.control_plane import ControlPlane
from kschedx.replay.simulate.run import snapshot_of
from kschedx.replay.simulate.simulation import Simulation

_KARPENTER_DRAIN_OPTIONS: Final = DrainOptions(
    ignore_daemonsets=True, delete_emptydir_data=True, force=True
)
"""The kubectl options that stand for Karpenter's drain of a node that is being deleted."""


class CommandEnd(Record):
    """How one command has ended, or one part of a command, such as the wait of `helm upgrade`."""

    command: Command
    request: Request
    changed_workloads: tuple[Owner, ...] = ()
    """The workloads that the command changes on purpose."""
    awaited_in_vain: Object | None = None
    """The object for which the command waits in vain; None if no wait is stuck."""
    drain: tuple[Maintenance, DrainEnd] | None = None
    """The plan and the result of the drain; None if the command drains no node."""
    gives_up: bool = False
    """Whether a stuck command fails after a timeout. Otherwise the script never goes on."""
    overrun: tuple[Seconds, Seconds] | None = None
    """For a wait that succeeds only after its timeout, the time it takes and that timeout."""
    whole_command: Command | None = None
    """The command of the script of which `command` is a part. Usually the two are the same."""
    start_doubts: tuple[tuple[Owner, StartObstacle], ...] = ()
    """The awaited workloads whose pods may not have started for real, each with the reason."""

    @property
    def refusal(self) -> KschedxError | None:
        """The first error with which the command is refused; None if there is none."""
        return next(iter(self.request.refusals), None)

    @property
    def writes(self) -> list[Write]:
        """The command's writes, also to objects that the simulation does not track."""
        return [*self.request.writes, *self.request.untracked_writes]

    @property
    def is_stuck_drain(self) -> bool:
        if self.drain is None:
            return False
        _, drain_end = self.drain
        return not all(node.is_drained for node in drain_end.node_drains)

    @property
    def is_stuck(self) -> bool:
        return self.is_stuck_drain or self.awaited_in_vain is not None

    @property
    def fails(self) -> bool:
        return self.is_stuck or self.refusal is not None or bool(self.request.interruption_reason)

    @property
    def has_changed_cluster(self) -> bool:
        """Whether the command has changed anything that pods depend on."""
        may_remove_config = any(
            contents.may_lack_any for contents in self.request.written_configs.values()
        )
        changes_config = may_remove_config or self.request.pods_given_config
        changes_objects = self.request.relevant_writes or self.request.deferred_deletions
        return bool(self.drain or self.changed_workloads or changes_config or changes_objects)


class ScriptEnd(Record):
    """How a script has ended."""

    commands: Sequence[Command]
    """All commands after loops and variables are expanded, with those that bash does not run."""
    ends: list[CommandEnd]
    deferred: Mapping[ObjectName, Write]
    """The writes whose pods are simulated only after the script, such as that of a CronJob.

    Several writes of one object are merged, so that `before` is that of the first.
    """


class RunScript(Action):
    """Carries out the commands of a script in the order in which bash would."""

    script: Script
    control_plane: ControlPlane
    """The models of the cluster's scheduler and of its other components."""
    ends_with: Callable[[CommandEnd], bool] | None = None
    """A function that returns True for the command after which to stop early.

    It serves to show the cluster as a stuck command leaves it.
    """
    amend: Callable[[Workload], Workload] | None = None
    """A function with which a fix changes each workload that the script writes."""
    amend_drain: Callable[[Maintenance], Maintenance] | None = None
    """A function with which a fix changes the plan of each drain."""
    afterwards: tuple[Command, ...] = ()
    """The commands that a fix adds at the end."""
    corrections: Sequence[FieldCorrection] = ()
    """The fields that a fix changes in the script's requests, and the requests that it omits."""
    helm_arguments: Mapping[int, Sequence[str]] = field(default_factory=dict)
    """The arguments that a fix adds to Helm commands, by line number."""

    def perform(self, simulation: Simulation) -> ScriptEnd:
        runner = _SimulatingRunner(self, simulation)
        assert self.script.run_with is not None
        self.script.run_with(runner)
        for command in self.afterwards:
            runner.run(command)
        return runner.finish()

    def carry_out(self, command: Command, request: Request, simulation: Simulation) -> CommandEnd:
        """Put the writes of a sent command into the simulation, and then do its wait or drain."""
        simulation.world.end_round()
        writer = self._write(command, request, simulation)
        end = CommandEnd(command, request, tuple(writer.changed_workloads))
        match command:
            case Sleep():
                Wait(command.seconds).perform(simulation)
            case DrainNodes() if request.found_objects and not end.refusal:
                names = [node.name for node in request.found_objects]
                return self._drain(end, names, command.options, simulation)
            case DeleteObjects():
                return self._finish_deletion(end, command, writer)
            case WaitFor() if not end.refusal:
                return self._wait(end, request.found_objects, command, simulation)
        return end

    def _write(
        self, command: Command, request: Request, simulation: Simulation
    ) -> SimulationWriter:
        """Make a command's changes in the simulation. The result lists what they affect."""
        grace_seconds = command.grace_seconds if isinstance(command, DeleteObjects) else None
        writer = SimulationWriter(simulation, request, grace_seconds, self.amend)
        changes = request.relevant_writes
        # kubectl deletes pods one by one, so the first may be replaced before the last is deleted.
        # Both orders of events are possible, and `choose` picks one for this simulation.
        pods_deleted = sum(
            isinstance(write, Deleted) and isinstance(write.item, Pod) for write in changes
        )
        reacts_between_writes = pods_deleted > 1 and simulation.world.choose(2) == 1
        for write in changes:
            try:
                writer.write(write)
            except RefusedError as error:
                request.refusals.append(error)
            if reacts_between_writes:
                _let_controllers_react(simulation)
        writer.apply_untracked_writes()
        _let_controllers_react(simulation)
        return writer

    def _finish_deletion(
        self, end: CommandEnd, command: DeleteObjects, writer: SimulationWriter
    ) -> CommandEnd:
        """Wait until the deleted objects are gone, if the command does so."""
        simulation = writer.simulation
        deleted = [write.item for write in end.request.writes]
        if writer.leaving_nodes:  # Karpenter's finalizer keeps these nodes until they are drained
            end = self._drain(end, writer.leaving_nodes, _KARPENTER_DRAIN_OPTIONS, simulation)
            if not end.is_stuck:
                for name in writer.leaving_nodes:
                    RemoveNode(name).perform(simulation)
            return replace(end, gives_up=bool(command.timeout) or not command.waits)
        if not command.waits:
            return end
        # A claim or a volume stays as long as it is in use.
        awaited: list[Object] = [
            item for item in deleted if isinstance(item, PersistentVolume | PersistentVolumeClaim)
        ]
        # By default, kubectl does not wait for the pods of a deleted workload.
        if command.in_foreground or any(isinstance(item, Pod | Namespace) for item in deleted):
            awaited += (live.pod for live in writer.leaving_pods)
        # For a deletion, a timeout of 0 means no limit, which is None for a wait.
        timeout = command.timeout or None
        wait = WaitFor(line=command.line, verb=command.verb, condition="delete", timeout=timeout)
        return self._wait(end, awaited, wait, simulation)

    def _drain(
        self, end: CommandEnd, names: Sequence[str], options: DrainOptions, simulation: Simulation
    ) -> CommandEnd:
        """Drain the nodes with these names, and return `end` with the result."""
        world = simulation.world
        nodes = tuple(dict.fromkeys(names))
        if new_nodes := [name for name in nodes if name not in world.initial.cluster.nodes]:
            end.request.add_doubt(
                f"the drain of the new node {new_nodes[0]} is not simulated",
                subject=Uncertainty.DRAIN_OF_NEW_NODE.of(new_nodes[0]),
            )
            return end
        plan = Maintenance(
            self.control_plane, world.initial.snapshot, nodes, options, timing=world.timing
        )
        if self.amend_drain:
            plan = self.amend_drain(plan)
        # kubectl returns when the old pods are gone, and does not wait for their replacements.
        drain = Drain(plan, settles=False).perform(simulation)
        # The ending "waits" means that kubectl would wait for that node forever.
        gives_up = all(node.outcome_code != "waits" for node in drain.node_drains)
        return replace(end, drain=(plan, drain), gives_up=gives_up)

    def _wait(
        self, end: CommandEnd, items: Sequence[Object], wait: WaitFor, simulation: Simulation
    ) -> CommandEnd:
        """Let time pass until each item meets the condition, and return `end` with the result."""
        timeout = wait.timeout
        world = simulation.world
        start = world.now
        request = end.request
        for item in items:
            is_met = make_wait_test(item, wait, simulation, self.control_plane)
            if is_met is None:
                request.add_doubt(
                    f"a wait for {ObjectName.of(item)} is not simulated",
                    subject=Uncertainty.WAIT.of(ObjectName.of(item)),
                )
                continue
            if timeout == 0 and not is_met(world):
                request.refusals.append(
                    RefusedError(
                        "it looks only once with --timeout=0, and that is too early",
                        subject=Objection.TOO_EARLY.of(),
                    )
                )
                return end
            Settle(is_met).perform(simulation)
            if not is_met(world):
                # The wait is stuck. The next command, if any, starts when the time is up.
                limit = timeout or _progress_deadline(item, wait.condition)  # with 0, it hangs
                Wait(max(start + limit - world.now, 0)).perform(simulation)
                return replace(end, awaited_in_vain=item, gives_up=bool(limit))
            if doubt := world.starts.doubts.get(Owner.of(item)):
                end = replace(end, start_doubts=(*end.start_doubts, (Owner.of(item), doubt)))
            if wait.ends_run:
                _let_succeed(item, simulation)
        # The times that pods take are only assumed, so a late success does not fail the command.
        if timeout and world.now - start > timeout:
            return replace(end, overrun=(world.now - start, timeout))
        return end


class _SimulatingRunner(CommandRunner):
    """Carries out the commands of a script in one simulation."""

    def __init__(self, action: RunScript, simulation: Simulation) -> None:
        self._action = action
        self._simulation = simulation
        self._world = simulation.world
        self._server = ScriptServer(self._world.initial.snapshot, self._world.server)
        self._server.helm_arguments = action.helm_arguments
        self._server.assumed_configs = self._world.starts.assumed_configs
        self._commands: list[Command] = []
        self._ends: list[CommandEnd] = []

    def run(self, command: Command) -> bool:
        self._commands.append(command)
        first_part = len(self._ends)
        if not self.has_stopped:
            self.has_stopped = not self._run_parts(command)
        return not any(end.fails for end in self._ends[first_part:])

    def skip(self, command: Command) -> None:
        self._commands.append(command)

    def refuse(self, line: int, error: KschedxError) -> None:
        # The error is only recorded, because raising it would also abort the test of a fix.
        if not self.has_stopped:
            self.run(UnreadableLine(line=line, verb="", error=error))
        self.has_stopped = True

    def server(self) -> ScriptServer:
        current = snapshot_of(self._world, self._world.store.pods.objects())
        namespace = self._server.namespace or current.context_namespace
        self._server.snapshot = replace(current, context_namespace=namespace)
        return self._server

    def finish(self) -> ScriptEnd:
        # A Secret that is written after a wait comes too late to settle the doubt of that wait.
        for end in self._ends:
            for owner, doubt in end.start_doubts:
                self._world.starts.doubts.setdefault(owner, doubt)
        return ScriptEnd(self._commands, self._ends, _collect_deferred_writes(self._ends))

    def _run_parts(self, command: Command) -> bool:
        """Carry out each part of one command. Return False if the script cannot go on after it."""
        action = self._action
        ends = self._ends
        self._server.corrections = [
            correction for correction in action.corrections if correction.line == command.line
        ]
        parts = command.parts(ScriptProgress(self.server, lambda: ends[-1].fails))
        for position, part in enumerate(parts):
            # `server()` takes a new snapshot, which only a part that names objects needs.
            server = self.server() if part.selection.requested_objects else self._server
            request = part.send(server)
            if position == 0:  # the flags from kuberc are reported once for the whole command
                notes = [*request.notes, *command.default_flags.notes]
                doubts = [*request.doubts, *command.default_flags.doubts]
                request = replace(request, notes=notes, doubts=doubts)
            end = replace(action.carry_out(part, request, self._simulation), whole_command=command)
            ends.append(end)
            hangs = (end.is_stuck and not end.gives_up) or not self._world.settled
            if hangs or request.never_ends:
                return False
            if action.ends_with is not None and action.ends_with(end):
                return False
        return True


def _let_controllers_react(simulation: Simulation) -> None:
    """Run the controllers and the scheduler until they are idle, without advancing the clock."""
    Settle(lambda _: True).perform(simulation)


def _let_succeed(item: Object, simulation: Simulation) -> None:
    """End a Job or a pod with success. Its object stays, and the room of its pods is free."""
    world = simulation.world
    owner = Owner.of(item)
    if (workload := world.store.workloads.get(owner)) is not None:
        for live in world.store.pods_of_workload(owner):
            world.delete(live.key, grace_seconds=0)
        # A new controller does not count these pods as lost.
        world.controllers.pop(owner, None)
        world.set_workload(workload.as_succeeded())
    elif isinstance(item, Pod):
        world.set_terminal_phase(world.store.pods[item.key], "Succeeded")
    _let_controllers_react(simulation)


def _progress_deadline(item: Object, condition: str) -> Seconds:
    """Return the time after which `rollout status` fails by itself; 0 if it never does."""
    if condition != "rollout" or not isinstance(item, Rollable) or item.paused:
        return 0
    return value_at(as_document(item), "spec.progressDeadlineSeconds") or 0


def _collect_deferred_writes(ends: Sequence[CommandEnd]) -> dict[ObjectName, Write]:
    """Return the writes whose pods are simulated after the script, such as that of a CronJob.

    If such pods could affect a later command, simulating them afterwards would be wrong. The write
    then becomes a doubt of its command instead.
    """
    deferred: dict[ObjectName, Write] = {}
    for position, end in enumerate(ends):
        later_ends = (
            other for other in ends[position:] if other.whole_command is not end.whole_command
        )
        may_affect_later = any(map(_depends_on_pods, later_ends))
        for write in end.request.relevant_writes:
            earlier_write = deferred.pop(write.name, None)
            new = write.after.typed_object
            if new is None or not (earlier_write or is_deferred(write)):
                continue
            # The next run of a CronJob is always taken to come after the script.
            is_cron_job = isinstance(new, PodOwner) and new.runs_on_schedule
            if may_affect_later and not is_cron_job:
                end.request.add_doubt(
                    f"what {write.name} does to pods during the later commands is not simulated",
                    subject=Uncertainty.LATER_COMMANDS.of(write.name),
                )
            elif earlier_write:
                deferred[write.name] = replace(write, before=earlier_write.before)
            else:
                deferred[write.name] = write
    return deferred


def _depends_on_pods(end: CommandEnd) -> bool:
    """Return whether a command drains, changes a workload or waits, which other pods can affect."""
    return bool(end.drain or end.changed_workloads) or isinstance(end.command, WaitFor)
