"""ScriptRun: the simulation of a script, and the rollouts and drains that are its parts.

A part is a `Rollout` or a `Maintenance` whose every simulation runs the whole script. So it is
analysed by the same code, whatever else the script does.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from functools import partial
from operator import attrgetter
from typing import Any, Final, Self

from kschedx.base.record import Record, cached_property, replace
from kschedx.changes.deploy.commands import Command, DeleteObjects, DrainNodes, Sleep, StoreObjects
from kschedx.changes.deploy.kubectl.reader import Script
from kschedx.changes.deploy.selection import Selection
from kschedx.changes.deploy.steps import CommandEnd, RunScript, ScriptEnd
from kschedx.changes.scenarios.drain.kubectl import DrainOptions
from kschedx.changes.scenarios.drain.maintenance import (
    Maintenance,
    SettleNewPods,
    SimulatedMaintenance,
    is_bound_to_fail,
)
from kschedx.changes.scenarios.drain.operators.operators import Operators
from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.clock import Timing
from kschedx.model.cluster.ownership import Owner
from kschedx.model.cluster.references import ObjectName
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.apiserver.named import Named
from kschedx.replay.apiserver.write import Write
from kschedx.replay.simulate.change import Apply, Change, Settle, Step
from kschedx.replay.simulate.conditions import Conditions
from kschedx.replay.simulate.control_plane import ControlPlane
from kschedx.replay.simulate.effect import Effect
from kschedx.replay.simulate.new_pod_doubts import doubt_new_pods
from kschedx.replay.simulate.orders import Choices
from kschedx.replay.simulate.other_pods import set_aside_undecided
from kschedx.replay.simulate.rollout import Rollout, SimulatedRollout
from kschedx.replay.simulate.run import Result, run
from kschedx.replay.simulate.scenario import Scenario, Simulated
from kschedx.replay.simulate.unready_pods import Recovery
from kschedx.replay.simulate.world import World

_SETTLING_SECONDS: Final = 300


class ScriptRun(Scenario):
    """Commands, and the cluster that they are for."""

    step: RunScript
    conditions: Conditions
    earlier: tuple[Step, ...] = ()
    later: tuple[Step, ...] = ()

    @classmethod
    def of(
        cls, plane: ControlPlane, snapshot: Snapshot, script: Script, timing: Timing
    ) -> ScriptRun:
        """Return the script with the assumptions of a drain if it has one, or else of a rollout."""
        drains = any(isinstance(command, DrainNodes) for command in script.commands)
        recovery = Recovery.NONE if drains else Recovery.FULL
        conditions = Conditions(timing, recovery=recovery, never_ready=is_bound_to_fail)
        return cls(plane, snapshot, RunScript(script, plane), conditions)

    def with_step(self, **fields: Any) -> Self:
        return replace(self, step=replace(self.step, **fields))

    def amended(self, owner: Owner, amend: Callable[[Any], Any]) -> Self:

        def amend_any(item: Workload) -> Workload:
            item = self.step.amend(item) if self.step.amend else item
            return amend(item) if Owner.of(item) == owner else item

        return self.with_step(amend=amend_any)

    def with_other_times(self) -> Self:
        timing = self.conditions.timing.less_favourable
        return replace(self, conditions=replace(self.conditions, timing=timing))

    def followed_by(self, items: Sequence[Object]) -> Self:
        """Return the script with one more command, which stores these objects."""
        last = StoreObjects(line=self.step.script.commands[-1].line, verb="apply", items=items)
        return self.with_step(afterwards=(*self.step.afterwards, last))

    def followed_by_deletion(self, pod: Pod) -> Self:
        """Return the script with commands that delete a pod, once everything has settled."""
        line = self.step.script.commands[-1].line
        selection = Selection((Named.of(pod),), "")
        wait = Sleep(line=line, verb="sleep", seconds=_SETTLING_SECONDS)
        last = DeleteObjects(line=line, verb="delete", selection=selection, waits=False)
        return self.with_step(afterwards=(*self.step.afterwards, wait, last))

    def simulate(self, choices: Choices | None = None) -> SimulatedScript:
        steps = *self.earlier, Apply(()), self.step, SettleNewPods(), *self.later
        result = run(
            self.control_plane, self.snapshot, Change(steps, conditions=self.conditions), choices
        )
        simulated = SimulatedScript(self, result)
        world = result.world
        if not any(end.changes or end.is_stuck for end in simulated.ends):
            world.not_checked.clear()  # what goes on in the cluster is not the script's doing
            return simulated
        started = {event.workload for event in world.events if event.code == "ready"}
        touched = (each.owner for each in result.effects if each.owner in started)
        # A workload that is stuck stays so, whatever else its pods might meet.
        doubt_new_pods(world, (each for each in touched if each not in simulated.unfinished))
        set_aside_undecided(world)
        return simulated

    def whole(self, part: Simulated) -> SimulatedScript:
        """Return the run of all commands, for a run that may have ended with a stuck one."""
        simulated = SimulatedScript(self, part.result)
        is_cut = self.step.ends_with and self.step.ends_with(simulated.ends[-1])
        script = self.with_step(ends_with=None)
        if is_cut and simulated.ends[-1].command is not simulated.commands[-1]:
            return script.simulate(part.world.choices.repeat())
        return replace(simulated, scenario=script)


class SimulatedScript(Record, dict=True):
    """The final state of a script that was simulated in one order of events."""

    scenario: ScriptRun
    result: Result

    @property
    def world(self) -> World:
        return self.result.world

    @cached_property
    def _end(self) -> ScriptEnd:
        return next(end for end in self.result.ends if isinstance(end, ScriptEnd))

    @property
    def commands(self) -> Sequence[Command]:
        """All commands after expansion, with those that bash skips."""
        return self._end.commands

    @property
    def ends(self) -> list[CommandEnd]:
        """How each command has ended, without those that bash skips."""
        return self._end.ends

    @property
    def has_lines(self) -> bool:
        """Whether its commands are on several lines."""
        return self.commands[0].line != self.commands[-1].line

    @property
    def writes(self) -> list[Write]:
        """All writes, also to objects that the simulation does not hold."""
        return [write for end in self.ends for write in end.writes]

    @property
    def deletes(self) -> bool:
        """Whether a command deletes or evicts anything."""
        return any(isinstance(end.command, DeleteObjects | DrainNodes) for end in self.ends)

    @property
    def may_roll_out(self) -> list[Object]:
        """The workloads that get no new pods, unless a field changes that the input lacks."""
        rolled = {write.name for write in self.writes if write.starts_rollout}
        hiding = {w.name: w.item for w in self.writes if w.may_hide_rollout}
        return [item for name, item in hiding.items() if name not in rolled]

    @property
    def deferred(self) -> Mapping[ObjectName, Write]:
        return self._end.deferred

    @cached_property
    def effects(self) -> tuple[Effect, ...]:
        if not any(end.changes for end in self.ends):
            return ()
        drain = self.as_drain()
        return drain.effects if drain else self.result.effects

    @cached_property
    def subjects(self) -> list[Owner]:
        """The workloads that the commands change, in that order, but for those that Kueue holds."""
        owners = dict.fromkeys(owner for end in self.ends for owner in end.subjects)
        return [owner for owner in owners if ObjectName(*owner) not in self.deferred]

    @cached_property
    def unfinished(self) -> list[Owner]:
        """The changed workloads that do not get all their pods."""
        return list(filter(self._is_unfinished, self.subjects))

    def _is_unfinished(self, owner: Owner) -> bool:
        if (rollout := self._as_rollout(owner)) is not None:
            return not rollout.succeeds
        effect = self.result.reader.effect(owner)
        return effect.after.min < effect.wanted

    @property
    def succeeds(self) -> bool:
        is_stuck = self.unfinished or any(end.is_stuck for end in self.ends)
        return self.world.settled and not is_stuck

    @property
    def has_unknown_help(self) -> bool:
        """Whether a command that is not simulated may let a stuck one complete."""
        return any(end.request.is_undecided and end.awaited is None for end in self.ends)

    def until(self, is_last: Callable[[CommandEnd], bool]) -> SimulatedScript:
        """Return the same simulation without the commands after the first that `is_last`."""
        script = self.scenario.with_step(ends_with=is_last)
        if any(map(is_last, self.ends[:-1])):
            return script.simulate(self.world.choices.repeat())
        return replace(self, scenario=script)

    @cached_property
    def rollouts(self) -> dict[Owner, SimulatedRollout]:
        """The rollouts. One for which a command waits in vain is seen as that command leaves it."""
        found = {}
        for owner in self.subjects:
            if rollout := self.until(partial(_waits_in_vain, owner))._as_rollout(owner):
                found[owner] = rollout
        return found

    @cached_property
    def drain(self) -> SimulatedMaintenance | None:
        """The drains as one, up to the first that gets stuck; None if there is none."""
        return self.until(attrgetter("is_stuck_drain")).as_drain()

    def _as_rollout(self, owner: Owner) -> SimulatedRollout | None:
        script = self.scenario
        stored = self.world.store.workloads
        if owner not in self.subjects or not isinstance(item := stored.get(owner), Rollable):
            return None
        part = RolloutInScript(
            script.control_plane,
            script.snapshot,
            (item,),
            script.conditions.timing,
            recovery=script.conditions.recovery,
            arrivals=script.conditions.arrivals,
            also=tuple(filter(None, map(stored.get, self.subjects))),
            script=script,
        )
        return SimulatedRollout(part, self.result)

    def as_drain(self) -> SimulatedMaintenance | None:
        """Return all drains of this run as one, with the options of the last."""
        script = self.scenario
        drains = [end.drain for end in self.ends if end.drain]
        if not drains:
            return None
        last_plan, last = drains[-1]
        part = DrainInScript(
            script.control_plane,
            script.snapshot,
            tuple(dict.fromkeys(name for plan, _ in drains for name in plan.nodes)),
            last_plan.options,
            timing=script.conditions.timing,
            recovery=script.conditions.recovery,
            script=script,
            written=last_plan.options,
        )
        return SimulatedMaintenance(
            part,
            self.result,
            tuple(node for _, end in drains for node in end.drained),
            tuple(step for _, end in drains for step in end.steps),
            last.operators,
            frozenset().union(*(end.unfinished for _, end in drains)),
            tuple(dict.fromkeys(doubt for _, end in drains for doubt in end.doubts)),
        )


def _waits_in_vain(owner: Owner, end: CommandEnd) -> bool:
    return end.awaited is not None and Owner.of(end.awaited) == owner


class RolloutInScript(Rollout, kw_only=True):
    """The rollout of one workload that a script changes."""

    script: ScriptRun

    @property
    def _script(self) -> ScriptRun:
        return replace(
            self.script,
            snapshot=self.snapshot,
            conditions=replace(self._conditions, never_ready=is_bound_to_fail),
            earlier=(*self.script.earlier, *self._earlier_steps),
            later=self._later_steps,
        )

    def changes_other_objects(self, result: Result) -> bool:
        requests = (end.request for end in SimulatedScript(self.script, result).ends)
        others = (w for each in requests for w in each.sent if w.name != ObjectName(*self.owner))
        return not all(write.is_unchanged for write in others)

    def _run(self, choices: Choices | None) -> Result:
        result = self._script.simulate(choices).result
        if self.owner not in result.world.store.workloads:  # the script has taken another way
            return result.continue_with(Apply((self.steps[-1],)), Settle())
        return result

    def whole(self, part: Simulated) -> Simulated:
        return self._script.whole(part)


class DrainInScript(Maintenance, kw_only=True):
    """The drains of a script."""

    script: ScriptRun
    written: DrainOptions
    """The options that the script states. The commands that have them get `options` instead."""

    @property
    def _script(self) -> ScriptRun:
        conditions = replace(
            self.script.conditions,
            timing=self.timing,
            recovery=self.recovery,
            taken_by_undecided=self.taken_by_undecided,
        )
        script = replace(self.script, snapshot=self.snapshot, conditions=conditions)
        return script.with_step(amend_drain=self._amend)

    def _amend(self, plan: Maintenance) -> Maintenance:
        if earlier := self.script.step.amend_drain:
            plan = earlier(plan)
        if plan.options == self.written:
            plan = replace(plan, options=self.options)
        if set(plan.nodes) == set(self.nodes):
            plan = replace(plan, nodes=self.nodes, replacement=plan.replacement or self.replacement)
        if self.nodes[0] in plan.nodes:
            first = *plan.first, *self.first
            plan = replace(plan, first=first, after_taint_evictions=self.after_taint_evictions)
        return plan

    def simulate(self, choices: Choices | None = None) -> SimulatedMaintenance:
        simulated = self._script.simulate(choices)
        if (drain := simulated.as_drain()) is None:  # the script has taken another way
            operators = Operators(simulated.result.simulation, ())
            return SimulatedMaintenance(self, simulated.result, (), (), operators, frozenset())
        return replace(drain, maintenance=self)

    def whole(self, part: Simulated) -> Simulated:
        return self._script.whole(part)
