"""RunScript: the step that carries out the commands of a script, one after the other.

Between two commands, controllers and scheduler react, but no pod starts or stops. Only the commands
that wait let time pass.
"""

from collections.abc import Callable, Mapping, Sequence
from typing import Final

from kschedx.base.errors import KschedxError
from kschedx.base.record import Record, field, replace
from kschedx.changes.deploy.commands import (
    Command,
    DeleteObjects,
    DrainNodes,
    Progress,
    Runner,
    Sleep,
    UnreadLine,
    WaitFor,
)
from kschedx.changes.deploy.kind_roles import is_deferred
from kschedx.changes.deploy.kubectl.reader import Script
from kschedx.changes.deploy.request import Request
from kschedx.changes.deploy.script_server import ScriptServer
from kschedx.changes.deploy.waits import awaited_state
from kschedx.changes.deploy.writes import Writer
from kschedx.changes.scenarios.drain.kubectl import DrainOptions
from kschedx.changes.scenarios.drain.maintenance import Drain, DrainEnd, Maintenance
from kschedx.model.api.core import Namespace
from kschedx.model.api.json_patch import as_document
from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod
from kschedx.model.api.storage import PersistentVolume, PersistentVolumeClaim
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.api.workloads.workload import PodOwner, Workload
from kschedx.model.cluster.clock import Seconds
from kschedx.model.cluster.ownership import Owner
from kschedx.model.cluster.references import ObjectName
from kschedx.model.snapshot.custom_resources import value_at
from kschedx.replay.apiserver.corrections import FieldCorrection
from kschedx.replay.apiserver.errors import RefusedError
from kschedx.replay.apiserver.write import Write
from kschedx.replay.simulate.change import RemoveNode, Settle, Step, Wait
from kschedx.replay.simulate.control_plane import ControlPlane
from kschedx.replay.simulate.run import snapshot_of
from kschedx.replay.simulate.simulation import Simulation

_AS_KARPENTER: Final = DrainOptions(ignore_daemonsets=True, delete_emptydir_data=True, force=True)


class CommandEnd(Record):
    """How one command has ended."""

    command: Command
    request: Request
    subjects: tuple[Owner, ...] = ()
    """The workloads that it changes on purpose."""
    awaited: Object | None = None
    """The object for which it waits in vain."""
    drain: tuple[Maintenance, DrainEnd] | None = None
    gives_up: bool = False
    """Whether it fails after a time if it is stuck. Otherwise the script never goes on."""
    overrun: tuple[Seconds, Seconds] | None = None
    """How long it takes and its timeout, if that is shorter."""
    whole: Command | None = None
    """The command of the script of which `command` is a part, usually the only one."""

    @property
    def refusal(self) -> KschedxError | None:
        return next(iter(self.request.refusals), None)

    @property
    def writes(self) -> list[Write]:
        """Its writes, also to objects that the simulation does not hold."""
        return [*self.request.writes, *self.request.other_writes]

    @property
    def is_stuck_drain(self) -> bool:
        return self.drain is not None and not all(node.drained for node in self.drain[1].drained)

    @property
    def is_stuck(self) -> bool:
        return self.is_stuck_drain or self.awaited is not None

    @property
    def fails(self) -> bool:
        return self.is_stuck or self.refusal is not None or bool(self.request.interruption)

    @property
    def changes(self) -> bool:
        """Whether it has changed anything that pods depend on."""
        takes_away = any(each.may_lack_any for each in self.request.rewritten.values())
        return bool(self.drain or self.subjects or takes_away or self.request.changes)


class ScriptEnd(Record):
    """How a script has ended."""

    commands: Sequence[Command]
    """All commands after expansion, with those that bash does not run."""
    ends: list[CommandEnd]
    deferred: Mapping[ObjectName, Write]
    """The writes whose pods are simulated after the script, each from its first version."""


class RunScript(Step):
    """Carry out commands as bash does."""

    script: Script
    plane: ControlPlane
    ends_with: Callable[[CommandEnd], bool] | None = None
    """The function that ends the script early, to show the cluster as a stuck command leaves it."""
    amend: Callable[[Workload], Workload] | None = None
    """What an option makes of each workload that is written."""
    amend_drain: Callable[[Maintenance], Maintenance] | None = None
    afterwards: tuple[Command, ...] = ()
    """The commands that an option adds at the end."""
    corrections: Sequence[FieldCorrection] = ()
    helm_arguments: Mapping[int, Sequence[str]] = field(default_factory=dict)
    """What an option adds to the Helm commands, by their lines."""

    def perform(self, simulation: Simulation) -> ScriptEnd:
        runner = _SimulatingRunner(self, simulation)
        assert self.script.expand is not None
        self.script.expand(runner)
        for command in self.afterwards:
            runner.run(command)
        return runner.finish()

    def carry_out(self, command: Command, request: Request, simulation: Simulation) -> CommandEnd:
        writer = self._write(command, request, simulation)
        end = CommandEnd(command, request, tuple(writer.subjects))
        match command:
            case Sleep():
                Wait(command.seconds).perform(simulation)
            case DrainNodes() if request.found and not end.refusal:
                names = [node.name for node in request.found]
                return self._drain(end, names, command.options, simulation)
            case DeleteObjects():
                return self._finish_deletion(end, command, writer)
            case WaitFor() if not end.refusal:
                return self._wait(
                    end, request.found, command.condition, command.timeout, simulation
                )
        return end

    def _write(self, command: Command, request: Request, simulation: Simulation) -> Writer:
        grace = command.grace_seconds if isinstance(command, DeleteObjects) else None
        writer = Writer(simulation, request, grace, self.amend)
        changes = request.changes
        # kubectl deletes pods one by one, so the first may be replaced before the last is deleted.
        pods_deleted = sum(w.new is None and isinstance(w.item, Pod) for w in changes)
        is_slow = pods_deleted > 1 and simulation.world.choose(2) == 1
        for write in changes:
            try:
                writer.write(write)
            except RefusedError as error:
                request.refusals.append(error)
            if is_slow:
                Settle(lambda _: True).perform(simulation)
        writer.write_unread()
        Settle(lambda _: True).perform(simulation)
        return writer

    def _finish_deletion(
        self, end: CommandEnd, command: DeleteObjects, writer: Writer
    ) -> CommandEnd:
        simulation = writer.simulation
        deleted = [write.item for write in end.request.writes]
        if writer.leaving_nodes:
            end = self._drain(end, writer.leaving_nodes, _AS_KARPENTER, simulation)
            for name in () if end.is_stuck else writer.leaving_nodes:
                RemoveNode(name).perform(simulation)
            return replace(end, gives_up=bool(command.timeout) or not command.waits)
        if not command.waits:
            return end
        awaited: list[Object] = [
            i for i in deleted if isinstance(i, PersistentVolume | PersistentVolumeClaim)
        ]
        if command.in_foreground or any(isinstance(item, Pod | Namespace) for item in deleted):
            awaited += (live.pod for live in writer.leaving)
        return self._wait(end, awaited, "delete", command.timeout or None, simulation)

    def _drain(
        self, end: CommandEnd, names: Sequence[str], options: DrainOptions, simulation: Simulation
    ) -> CommandEnd:
        world = simulation.world
        nodes = tuple(dict.fromkeys(names))
        if new := [name for name in nodes if name not in world.initial.cluster.nodes]:
            end.request.doubt(f"the drain of the new node {new[0]} is not simulated")
            return end
        plan = Maintenance(self.plane, world.initial.snapshot, nodes, options, timing=world.timing)
        plan = self.amend_drain(plan) if self.amend_drain else plan
        drain = Drain(plan, settles=False).perform(simulation)
        gives_up = all(node.ending != "waits" for node in drain.drained)
        return replace(end, drain=(plan, drain), gives_up=gives_up)

    def _wait(
        self,
        end: CommandEnd,
        items: Sequence[Object],
        condition: str,
        timeout: Seconds | None,
        simulation: Simulation,
    ) -> CommandEnd:
        world = simulation.world
        start = simulation.world.now
        request = end.request
        for item in items:
            if (holds := awaited_state(item, condition, simulation, self.plane)) is None:
                request.doubt(f"a wait for {ObjectName.of(item)} is not simulated")
                continue
            if timeout == 0 and not holds(world):
                request.refusals.append(
                    RefusedError("it looks only once with --timeout=0, and that is too early")
                )
                return end
            Settle(holds).perform(simulation)
            if not holds(world):
                limit = timeout or _progress_deadline(item, condition)
                Wait(max(start + limit - world.now, 0)).perform(simulation)
                return replace(end, awaited=item, gives_up=bool(limit))
        # How long pods take is assumed, so the script goes on as if they were in time.
        if timeout and world.now - start > timeout:
            return replace(end, overrun=(world.now - start, timeout))
        return end


class _SimulatingRunner(Runner):
    """Carries out the commands of a script in one simulation."""

    def __init__(self, step: RunScript, simulation: Simulation) -> None:
        self._step = step
        self._simulation = simulation
        self._world = simulation.world
        self._server = ScriptServer(self._world.initial.snapshot, self._world.server)
        self._server.helm_arguments = step.helm_arguments
        self._commands: list[Command] = []
        self._ends: list[CommandEnd] = []

    def run(self, command: Command) -> bool:
        self._commands.append(command)
        first = len(self._ends)
        if not self.has_stopped:
            self.has_stopped = not self._run_parts(command)
        return not any(end.fails for end in self._ends[first:])

    def skip(self, command: Command) -> None:
        self._commands.append(command)

    def refuse(self, line: int, error: KschedxError) -> None:
        # It is not raised here, where it would also end the trial of an option.
        if not self.has_stopped:
            self.run(UnreadLine(line=line, verb="", error=error))
        self.has_stopped = True

    def server(self) -> ScriptServer:
        now = snapshot_of(self._world, self._world.store.pods.objects())
        namespace = self._server.namespace or now.context_namespace
        self._server.snapshot = replace(now, context_namespace=namespace)
        return self._server

    def finish(self) -> ScriptEnd:
        return ScriptEnd(self._commands, self._ends, _deferred(self._ends))

    def _run_parts(self, command: Command) -> bool:
        """Carry out one command. Return False if the script stops in it."""
        step = self._step
        ends = self._ends
        self._server.corrections = [each for each in step.corrections if each.line == command.line]
        parts = command.parts(Progress(self.server, lambda: ends[-1].fails))
        for position, part in enumerate(parts):
            request = part.send(self.server() if part.selection.named else self._server)
            if position == 0:
                notes = [*request.notes, *command.defaults.notes]
                doubts = [*request.doubts, *command.defaults.doubts]
                request = replace(request, notes=notes, doubts=doubts)
            end = replace(step.carry_out(part, request, self._simulation), whole=command)
            ends.append(end)
            hangs = (end.is_stuck and not end.gives_up) or not self._world.settled
            if hangs or request.never_ends or (step.ends_with is not None and step.ends_with(end)):
                return False
        return True


def _progress_deadline(item: Object, condition: str) -> Seconds:
    """Return the time after which `rollout status` fails by itself; 0 if it never does."""
    if condition != "rollout" or not isinstance(item, Rollable) or item.paused:
        return 0
    return value_at(as_document(item), "spec.progressDeadlineSeconds") or 0


def _deferred(ends: Sequence[CommandEnd]) -> dict[ObjectName, Write]:
    """Return the deferred writes. One that may affect a later command is a doubt instead."""
    found: dict[ObjectName, Write] = {}
    for position, end in enumerate(ends):
        later = (each for each in ends[position:] if each.whole is not end.whole)
        is_last = not any(e.drain or e.subjects or isinstance(e.command, WaitFor) for e in later)
        for write in end.request.changes:
            first = found.pop(write.name, None)
            if write.new is None or not (first or is_deferred(write)):
                continue
            if is_last or (isinstance(write.new, PodOwner) and write.new.runs_on_schedule):
                found[write.name] = replace(write, old=first.old) if first else write
            else:
                clause = f"what {write.name} does to pods during the later commands"
                end.request.doubt(f"{clause} is not simulated")
    return found
