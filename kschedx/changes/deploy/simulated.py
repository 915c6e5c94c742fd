"""Simulates a whole script, and presents the rollouts and drains in it as scenarios of their own.

`ScriptRun` is a script together with its cluster, and `SimulatedScript` is the result of running it
in one order of events. A script may restart a Deployment and then drain a node. So that the usual
code for rollouts and drains can explain each of the two, `RolloutInScript` and `DrainInScript` look
like an ordinary `Rollout` and `Maintenance`, but run the whole script whenever they are simulated.
"""

from collections.abc import Callable, Mapping, Sequence
from functools import cached_property, partial
from operator import attrgetter
from typing import Any, Final, Self

from kschedx.base.record import Record, replace
from kschedx.changes.deploy.commands import (
    Command,
    CommandRunner,
    DrainNodes,
    Sleep,
    StoreObjects,
)
from kschedx.changes.deploy.delete_objects import DeleteObjects
from kschedx.changes.deploy.kubectl.reader import Script
from kschedx.changes.deploy.run_script import CommandEnd, RunScript, ScriptEnd
from kschedx.changes.deploy.selection import Selection
from kschedx.changes.scenarios.drain.failing_workloads import is_bound_to_fail
from kschedx.changes.scenarios.drain.kubectl import DrainOptions
from kschedx.changes.scenarios.drain.maintenance import (
    Maintenance,
    SettleNewPods,
    SimulatedMaintenance,
)
from kschedx.changes.scenarios.drain.operators.operators import Operators
from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.clock import Timing
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.apiserver.objects.named import RequestedObject
from kschedx.replay.apiserver.write import Write
from kschedx.replay.simulate.change import Action, Apply, Change, Settle
from kschedx.replay.simulate.conditions import Conditions
from kschedx.replay.simulate.control_plane import ControlPlane
from kschedx.replay.simulate.effect import Effect
from kschedx.replay.simulate.new_pod_doubts import mark_uncertain_new_pods
from kschedx.replay.simulate.orders import Choices
from kschedx.replay.simulate.other_pods import set_aside_undecided
from kschedx.replay.simulate.rollout import Rollout, SimulatedRollout
from kschedx.replay.simulate.run import Result, run
from kschedx.replay.simulate.scenario import Scenario, Simulated
from kschedx.replay.simulate.unready_pods import Recovery
from kschedx.replay.simulate.world import World

_SETTLING_SECONDS: Final = 300
"""How long `followed_by_deletion` lets the cluster settle before it deletes the pod."""


class ScriptRun(Scenario):
    """A script that is ready to be simulated, and the cluster that it is for."""

    action: RunScript
    """The simulation action that carries out the script's commands."""
    conditions: Conditions
    """The assumptions of the simulation, such as how long pods take to start."""
    earlier_actions: tuple[Action, ...] = ()
    """Further actions of the simulation, which come before the script."""
    later_actions: tuple[Action, ...] = ()
    """Further actions of the simulation, which come once the script's new pods have settled."""
    watched: frozenset[Owner] = frozenset()
    """The workloads whose fate is asked about, although no command may touch them."""
    until: Callable[[World], bool] | None = None
    """A function that returns True if, after the last command, the rest need not be simulated."""

    @classmethod
    def of(
        cls, plane: ControlPlane, snapshot: Snapshot, script: Script, timing: Timing
    ) -> ScriptRun:
        """Return the scenario for a script.

        If the script drains a node, pods that are not Ready now are assumed to stay so, as for any
        drain. Otherwise they are assumed to recover.
        """
        drains = any(isinstance(command, DrainNodes) for command in script.commands)
        recovery = Recovery.NONE if drains else Recovery.FULL
        conditions = Conditions(timing, recovery=recovery, never_ready=is_bound_to_fail)
        return cls(plane, snapshot, RunScript(script, plane), conditions)

    def with_action(self, **fields: Any) -> Self:
        """Return a copy in which `action` has other values for these fields."""
        return replace(self, action=replace(self.action, **fields))

    def with_amended_workload(self, owner: Owner, amend: Callable[[Any], Any]) -> Self:
        def amend_any(item: Workload) -> Workload:
            if self.action.amend:  # an earlier amendment still applies
                item = self.action.amend(item)
            return amend(item) if Owner.of(item) == owner else item

        return self.with_action(amend=amend_any)

    def with_other_times(self) -> Self:
        timing = self.conditions.timing.less_favourable
        return replace(self, conditions=replace(self.conditions, timing=timing))

    def preceded_by(self, other: ScriptRun, seconds: int) -> Self:
        """Return the script with the commands of `other` before it, and a pause between them.

        The cluster is that of `other`.
        """
        first, second = other.action.script, self.action.script

        def expand(runner: CommandRunner) -> None:
            assert first.run_with is not None
            assert second.run_with is not None
            first.run_with(runner)
            runner.run(Sleep(line=first.commands[-1].line, verb="sleep", seconds=seconds))
            second.run_with(runner)

        both = replace(second, commands=(*first.commands, *second.commands), run_with=expand)
        return replace(self.with_action(script=both), snapshot=other.snapshot)

    def followed_by_store(self, items: Sequence[Object]) -> Self:
        """Return the script with one more command, which stores these objects."""
        store = StoreObjects(line=self.action.script.commands[-1].line, verb="apply", items=items)
        return self.with_action(afterwards=(*self.action.afterwards, store))

    def followed_by_deletion(self, pod: Pod) -> Self:
        """Return the script with commands that delete a pod, once everything has settled."""
        line = self.action.script.commands[-1].line
        selection = Selection((RequestedObject.of(pod),), namespace="")
        wait = Sleep(line=line, verb="sleep", seconds=_SETTLING_SECONDS)
        deletion = DeleteObjects(line=line, verb="delete", selection=selection, waits=False)
        return self.with_action(afterwards=(*self.action.afterwards, wait, deletion))

    def simulate(self, choices: Choices | None = None) -> SimulatedScript:
        # The empty Apply only records the moment at which the change begins.
        settle = Settle(self.until) if self.until else SettleNewPods()
        actions = *self.earlier_actions, Apply(()), self.action, settle, *self.later_actions
        change = Change(actions, watched=self.watched, conditions=self.conditions)
        result = run(self.control_plane, self.snapshot, change, choices)
        simulated = SimulatedScript(self, result)
        world = result.world
        if not (simulated.changes_cluster or any(end.is_stuck for end in simulated.command_ends)):
            # The script changes nothing, so what is unknown about the cluster does not affect it.
            world.not_checked.clear()
            return simulated
        with_started_pods = {event.workload for event in world.events if event.code == "ready"}
        affected = (effect.owner for effect in result.effects if effect.owner in with_started_pods)
        # Real pods may fare worse than simulated ones. That does not matter for a workload that is
        # stuck anyway.
        mark_uncertain_new_pods(
            world, (owner for owner in affected if owner not in simulated.unfinished_workloads)
        )
        # If a command waits in vain, a pod that may well get a node could be what it waits for.
        waits_in_vain = any(end.awaited_in_vain for end in simulated.command_ends)
        if not (waits_in_vain and world.snapshot.lacks_rest_of_cluster):
            set_aside_undecided(world)
        return simulated

    def whole_simulation(self, part: Simulated) -> SimulatedScript:
        """Return the whole simulation, given one that `cut_short_after` may have cut short."""
        simulated = SimulatedScript(self, part.result)
        was_cut_short = self.action.ends_with and self.action.ends_with(simulated.command_ends[-1])
        full_script = self.with_action(ends_with=None)
        if was_cut_short and simulated.command_ends[-1].command is not simulated.commands[-1]:
            return full_script.simulate(part.world.choices.repeat())
        return replace(simulated, scenario=full_script)


class SimulatedScript(Record, dict=True):
    """The final state of a script that was simulated in one order of events."""

    scenario: ScriptRun
    result: Result

    @property
    def world(self) -> World:
        return self.result.world

    @cached_property
    def _script_end(self) -> ScriptEnd:
        return next(end for end in self.result.action_results if isinstance(end, ScriptEnd))

    @property
    def commands(self) -> Sequence[Command]:
        """All commands after loops and variables are expanded, with those that bash skips."""
        return self._script_end.commands

    @property
    def command_ends(self) -> list[CommandEnd]:
        """The result of each command that was carried out, or of each of its parts."""
        return self._script_end.ends

    @property
    def has_several_lines(self) -> bool:
        """Whether the script's commands are on several lines."""
        return self.commands[0].line != self.commands[-1].line

    @property
    def writes(self) -> list[Write]:
        """All writes, also to objects that the simulation does not track, such as Secrets."""
        return [write for end in self.command_ends for write in end.writes]

    @property
    def deletes(self) -> bool:
        """Whether a command deletes or evicts anything."""
        return any(isinstance(end.command, DeleteObjects | DrainNodes) for end in self.command_ends)

    @property
    def may_roll_out(self) -> list[Object]:
        """The written workloads that seem to get no new pods, but may roll out after all.

        The input lacks some of their fields, such as `env`, so a change of those would not show.
        """
        rolling_out = {write.name for write in self.writes if write.starts_rollout}
        uncertain = {write.name: write.item for write in self.writes if write.may_hide_rollout}
        return [item for name, item in uncertain.items() if name not in rolling_out]

    @property
    def deferred_writes(self) -> Mapping[ObjectName, Write]:
        """The writes whose pods are simulated only after the script, such as that of a CronJob."""
        return self._script_end.deferred

    @property
    def changes_cluster(self) -> bool:
        """Whether a command changes what pods depend on, or --add-nodes has added nodes.

        New nodes let stuck rollouts go on, whose later pods may preempt others.
        """
        has_new_nodes = bool(self.scenario.snapshot.what_if_nodes)
        return has_new_nodes or any(end.has_changed_cluster for end in self.command_ends)

    @cached_property
    def effects(self) -> tuple[Effect, ...]:
        if not self.changes_cluster:
            return ()
        drain = self.as_drain()
        return drain.effects if drain else self.result.effects

    @cached_property
    def changed_workloads(self) -> list[Owner]:
        """The workloads that the commands change, in order, without those in `deferred_writes`."""
        owners = dict.fromkeys(
            owner for end in self.command_ends for owner in end.changed_workloads
        )
        return [owner for owner in owners if ObjectName(*owner) not in self.deferred_writes]

    @cached_property
    def unfinished_workloads(self) -> list[Owner]:
        """The changed workloads that do not get all their pods."""
        return list(filter(self._is_unfinished, self.changed_workloads))

    def _is_unfinished(self, owner: Owner) -> bool:
        if (rollout := self._as_rollout(owner)) is not None:
            return not rollout.succeeds
        effect = self.result.effect_reader.effect_on(owner)
        return effect.after.min < effect.wanted

    @property
    def succeeds(self) -> bool:
        is_stuck = self.unfinished_workloads or any(end.is_stuck for end in self.command_ends)
        # A simulation that has not `settled` was cut off before its end.
        return self.world.settled and not is_stuck

    @property
    def may_be_unblocked(self) -> bool:
        """Whether a command whose effect is not simulated may let a stuck command complete."""
        return any(
            end.request.is_undecided and end.awaited_in_vain is None for end in self.command_ends
        )

    def cut_short_after(self, is_last: Callable[[CommandEnd], bool]) -> SimulatedScript:
        """Return this simulation, cut short after the first command for which `is_last` is true.

        If commands follow that one, the script is simulated again, in the same order of events.
        """
        script = self.scenario.with_action(ends_with=is_last)
        if any(map(is_last, self.command_ends[:-1])):
            return script.simulate(self.world.choices.repeat())
        return replace(self, scenario=script)

    @cached_property
    def rollouts(self) -> dict[Owner, SimulatedRollout]:
        """The rollout of each changed workload.

        If a command waits in vain for a rollout, that rollout is shown as it is when the wait ends.
        A later command, such as a rollback, would otherwise hide why it is stuck.
        """
        rollouts = {}
        for owner in self.changed_workloads:
            run_so_far = self.cut_short_after(partial(_waits_in_vain, owner))
            if rollout := run_so_far._as_rollout(owner):
                rollouts[owner] = rollout
        return rollouts

    @cached_property
    def drain(self) -> SimulatedMaintenance | None:
        """The script's drains, merged into one, up to the first stuck one; None without any."""
        return self.cut_short_after(attrgetter("is_stuck_drain")).as_drain()

    def _as_rollout(self, owner: Owner) -> SimulatedRollout | None:
        """Return this run as the rollout of one workload.

        Return None if the script does not change the workload, deletes it, or if its kind has no
        rollouts.
        """
        script = self.scenario
        workloads = self.world.store.workloads
        if owner not in self.changed_workloads:
            return None
        workload = workloads.get(owner)
        if not isinstance(workload, Rollable):
            return None
        rollout = RolloutInScript(
            script.control_plane,
            script.snapshot,
            (workload,),
            script.conditions.timing,
            recovery=script.conditions.recovery,
            extra_pods_by_trigger=script.conditions.extra_pods_by_trigger,
            other_workloads=tuple(filter(None, map(workloads.get, self.changed_workloads))),
            script=script,
        )
        return SimulatedRollout(rollout, self.result)

    def as_drain(self) -> SimulatedMaintenance | None:
        """Return all drains of this run as one, with the options of the last; None without any."""
        script = self.scenario
        drains = [end.drain for end in self.command_ends if end.drain]
        if not drains:
            return None
        last_plan, last_drain = drains[-1]
        maintenance = DrainInScript(
            script.control_plane,
            script.snapshot,
            tuple(dict.fromkeys(name for plan, _ in drains for name in plan.nodes)),
            last_plan.options,
            timing=script.conditions.timing,
            recovery=script.conditions.recovery,
            script=script,
            stated_options=last_plan.options,
            last_nodes=last_plan.nodes,
            written_workloads=frozenset(self.changed_workloads),
        )
        return SimulatedMaintenance(
            maintenance,
            self.result,
            tuple(node for _, end in drains for node in end.node_drains),
            tuple(event for _, end in drains for event in end.node_events),
            last_drain.operators,
            frozenset().union(*(end.unfinished_workloads for _, end in drains)),
            tuple(dict.fromkeys(doubt for _, end in drains for doubt in end.doubts)),
        )


def _waits_in_vain(owner: Owner, end: CommandEnd) -> bool:
    """Return whether a command has waited for the workload `owner` without success."""
    return end.awaited_in_vain is not None and Owner.of(end.awaited_in_vain) == owner


class RolloutInScript(Rollout, kw_only=True):
    """The rollout of one workload that a script changes. Simulating it runs the whole script."""

    script: ScriptRun

    @property
    def _adjusted_script(self) -> ScriptRun:
        """The script, with the cluster, the assumptions and the extra actions of this rollout."""
        return replace(
            self.script,
            snapshot=self.snapshot,
            conditions=replace(self._conditions, never_ready=is_bound_to_fail),
            earlier_actions=(*self.script.earlier_actions, *self._earlier_actions),
            later_actions=self._later_actions,
        )

    def with_amended_workload(self, owner: Owner, amend: Callable[[Any], Any]) -> Self:
        return replace(
            super().with_amended_workload(owner, amend),
            script=self.script.with_amended_workload(owner, amend),
        )

    def changes_other_objects(self, result: Result) -> bool:
        for end in SimulatedScript(self.script, result).command_ends:
            for write in end.request.sent_writes:
                if write.name != ObjectName(*self.owner) and not write.is_unchanged:
                    return True
        return False

    def _run(self, choices: Choices | None) -> Result:
        result = self._adjusted_script.simulate(choices).result
        # In this order of events, the script may have taken a course that leaves no such workload.
        # A rollout needs one, so it is applied afterwards.
        if self.owner not in result.world.store.workloads:
            return result.continue_with(Apply((self.versions[-1],)), Settle())
        return result

    def whole_simulation(self, part: Simulated) -> Simulated:
        return self._adjusted_script.whole_simulation(part)


class DrainInScript(Maintenance, kw_only=True):
    """All drains of a script, as one. Simulating it runs the whole script."""

    script: ScriptRun
    stated_options: DrainOptions
    """The kubectl options as the script states them.

    A fix may give this drain other `options`. They replace those of each command that has
    `stated_options`.
    """
    last_nodes: tuple[str, ...]
    """The nodes of the last drain command."""
    written_workloads: frozenset[Owner]
    """The workloads that the script's own commands change."""

    def nodes_prepared_by(self, owner: Owner) -> tuple[str, ...]:
        # An earlier change of such a workload would be overwritten by the script.
        return self.last_nodes if owner in self.written_workloads else self.nodes

    @property
    def _adjusted_script(self) -> ScriptRun:
        """The script, with the cluster, the assumptions and the options of this drain."""
        conditions = replace(
            self.script.conditions,
            timing=self.timing,
            recovery=self.recovery,
            taken_by_undecided=self.taken_by_undecided,
        )
        script = replace(self.script, snapshot=self.snapshot, conditions=conditions)
        return script.with_action(amend_drain=self._amend)

    def _amend(self, plan: Maintenance) -> Maintenance:
        """Return the plan of one drain command, with the settings of this merged drain."""
        if earlier_amendment := self.script.action.amend_drain:
            plan = earlier_amendment(plan)
        if plan.options == self.stated_options:
            plan = replace(plan, options=self.options)
        # An order of the nodes only fits a command that drains them all.
        if set(plan.nodes) == set(self.nodes):
            plan = replace(plan, nodes=self.nodes)
        preparations = (
            workload
            for workload in self.applied_first
            if self.nodes_prepared_by(Owner.of(workload))[0] in plan.nodes
        )
        plan = replace(
            plan,
            replacement=plan.replacement or self.replacement,
            applied_first=(*plan.applied_first, *preparations),
        )
        if self.nodes[0] in plan.nodes:
            plan = replace(plan, after_taint_evictions=self.after_taint_evictions)
        return plan

    def simulate(self, choices: Choices | None = None) -> SimulatedMaintenance:
        simulated = self._adjusted_script.simulate(choices)
        drain = simulated.as_drain()
        if drain is None:  # in this order of events, the script does not get to a drain
            operators = Operators(simulated.result.simulation, ())
            return SimulatedMaintenance(self, simulated.result, (), (), operators, frozenset())
        return replace(drain, maintenance=self)

    def whole_simulation(self, part: Simulated) -> Simulated:
        return self._adjusted_script.whole_simulation(part)
