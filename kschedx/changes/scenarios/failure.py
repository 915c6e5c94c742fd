"""Failure: the simulation of nodes that become unreachable, and who survives that."""

from __future__ import annotations

from collections import Counter

from kschedx.base.record import Record, cached_property, replace
from kschedx.changes.scenarios.drain.maintenance import SettleNewPods, is_bound_to_fail
from kschedx.model.cluster.clock import Timing
from kschedx.model.cluster.ownership import Owner, is_one_per_node
from kschedx.replay.simulate.change import Change
from kschedx.replay.simulate.conditions import Conditions
from kschedx.replay.simulate.effect import Effect, Range, harmed_effects, worst_first
from kschedx.replay.simulate.effect_reader import active_pods_of, budgets_left_broken, owner_in
from kschedx.replay.simulate.failure import FailNodes
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.new_pod_doubts import doubt_new_pods
from kschedx.replay.simulate.orders import Choices
from kschedx.replay.simulate.other_pods import set_aside_undecided
from kschedx.replay.simulate.placing import find_fitting_node
from kschedx.replay.simulate.run import Result, run
from kschedx.replay.simulate.scenario import Scenario
from kschedx.replay.simulate.world import World


class Failure(Scenario):
    """Nodes that fail at the same moment."""

    step: FailNodes
    timing: Timing = Timing()

    def simulate(self, choices: Choices | None = None) -> SimulatedFailure:
        """Simulate the failure in the order of events that `choices` selects."""
        store = self.control_plane.initial_state(self.snapshot).store
        pods = store.pods.on_nodes(set(self.step.names))
        change = Change(
            (self.step, SettleNewPods()),
            watched=frozenset(filter(None, map(store.workload_of, pods))),
            conditions=Conditions(self.timing, never_ready=is_bound_to_fail),
        )
        result = run(self.control_plane, self.snapshot, change, choices)
        world = result.world
        doubt_new_pods(world, (event.workload for event in world.events if event.code == "ready"))
        set_aside_undecided(world)
        return SimulatedFailure(self, result)


class SimulatedFailure(Record, dict=True):
    """The final state after a failure, in one order of events."""

    scenario: Failure
    result: Result

    @property
    def world(self) -> World:
        return self.result.world

    @cached_property
    def effects(self) -> tuple[Effect, ...]:
        """The effects on workloads. The pod of a DaemonSet on a failed node is not missed."""
        failed = (event for event in self.world.events if event.code == "node-failed")
        lost = Counter(owner_in(e) for e in failed if e.pod.ready and is_one_per_node(e.pod.pod))
        return worst_first(
            self._with_first_nodes_evicted(_without_own_nodes(each, lost[each.owner]))
            for each in self.result.effects
        )

    def _with_first_nodes_evicted(self, effect: Effect) -> Effect:
        """Widen the range, as the node controller taints one or two nodes before it stops."""
        world = self.world
        if not (world.never_tainted and effect.is_short) or all(
            map(world.is_dead, world.cluster.nodes)
        ):
            return effect
        pods = [
            live
            for live in active_pods_of(effect.owner, world.store)
            if live.owner and live.ordinal is None
        ]
        if not (
            pods
            and (
                world.autoscaling
                or find_fitting_node(*world.cluster.with_replacement(pods[0].pod), world.scheduler)
            )
        ):
            return effect
        replaceable = Counter(live.node for live in pods)
        most = sum(sorted(replaceable[name] for name in world.never_tainted)[-2:])
        return replace(
            effect, after=Range(effect.after.min, min(effect.after.max + most, effect.wanted))
        )

    @property
    def down(self) -> list[Effect]:
        """The workloads that are known to end with no Ready pod."""
        return [each for each in self.effects if each.ends_down and not each.not_checked]

    @cached_property
    def below_budget(self) -> dict[Owner, str]:
        """The workloads that end with fewer pods than a budget wants, each with that budget."""
        harmed = (each.owner for each in harmed_effects(self.effects))
        return {owner: key for owner in harmed for key in budgets_left_broken(self.world, owner)}

    @property
    def succeeds(self) -> bool:
        return self.world.settled and not (
            self.down or self.below_budget or self.world.stopped_because
        )

    @property
    def fails_in_any_order(self) -> bool:
        """Whether a workload fails that has no Pending pod, so that no placement could help it."""
        failing = *(each.owner for each in self.down), *self.below_budget
        return any(
            all(live.node for live in active_pods_of(owner, self.world.store)) for owner in failing
        )

    @property
    def held_pods(self) -> list[LivePod]:
        """The pods on failed nodes whose names or disks their replacements wait for."""
        world = self.world
        unready = [live for live in world.store.pods.unsettled() if live.node and not live.terminal]
        new = (live for live in unready if not world.is_dead(live.node))
        disks = (
            disk
            for live in new
            for disk in world.attachments.attached_elsewhere(live.pod, world.snapshot)
        )
        holders = {key for disk in disks for key in disk.pods}
        lost = (live for live in unready if live.node in world.failed_nodes and live.terminating)
        return [live for live in lost if live.ordinal is not None or live.key in holders]


def _without_own_nodes(effect: Effect, lost: int) -> Effect:
    if not lost:
        return effect
    wanted = min(effect.wanted, effect.before - lost)
    is_spared = effect.lowest.min >= wanted
    return replace(
        effect,
        wanted=wanted,
        after=Range.of(effect.after.min),
        not_checked="" if is_spared else effect.not_checked,
        broken_budgets=() if is_spared else effect.broken_budgets,
    )
