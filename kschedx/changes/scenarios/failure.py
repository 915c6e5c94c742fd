"""Simulates nodes that become unreachable, and works out which workloads survive that.

This answers "what happens if this node or zone fails?". A workload survives if it ends with a Ready
pod, and with as many as its PodDisruptionBudgets ask for. An `Effect` has the numbers of one
workload's Ready pods: before the failure, at their lowest, and in the end.
"""

from collections import Counter
from functools import cached_property

from kschedx.base.record import Record, replace
from kschedx.changes.scenarios.drain.failing_workloads import is_bound_to_fail
from kschedx.changes.scenarios.drain.maintenance import SettleNewPods
from kschedx.model.cluster.clock import Timing
from kschedx.model.cluster.workloads.ownership import Owner, is_one_per_node
from kschedx.replay.simulate.change import Change
from kschedx.replay.simulate.conditions import Conditions
from kschedx.replay.simulate.effect import Effect, Range, harmed_effects, worst_first
from kschedx.replay.simulate.effect_reader import (
    active_pods_of,
    budgets_left_broken,
    workload_of_event,
)
from kschedx.replay.simulate.failure import FailNodes
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.new_pod_doubts import mark_uncertain_new_pods
from kschedx.replay.simulate.orders import Choices
from kschedx.replay.simulate.other_pods import set_aside_undecided
from kschedx.replay.simulate.placing import find_fitting_node
from kschedx.replay.simulate.run import Result, run
from kschedx.replay.simulate.scenario import Scenario
from kschedx.replay.simulate.world import World


class Failure(Scenario):
    """The scenario in which some nodes fail at the same moment."""

    action: FailNodes
    timing: Timing = Timing()

    def simulate(self, choices: Choices | None = None) -> SimulatedFailure:
        """Simulate the failure in the order of events that `choices` selects."""
        store = self.control_plane.initial_state(self.snapshot).store
        pods = store.pods.on_nodes(set(self.action.node_names))
        change = Change(
            (self.action, SettleNewPods()),
            watched=frozenset(filter(None, map(store.workload_of, pods))),
            conditions=Conditions(self.timing, never_ready=is_bound_to_fail),
        )
        result = run(self.control_plane, self.snapshot, change, choices)
        world = result.world
        # Real replacements may fare worse than simulated ones. Unrelated Pending pods, however,
        # should not make the result unknown.
        mark_uncertain_new_pods(
            world, (event.workload for event in world.events if event.code == "ready")
        )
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
        """The effects on workloads. A DaemonSet's pod on a failed node does not count as a loss."""
        lost_daemons: Counter[Owner] = Counter()
        for event in self.world.events:
            if event.code == "node-failed" and event.pod.ready and is_one_per_node(event.pod.pod):
                lost_daemons[workload_of_event(event)] += 1
        effects = (
            _without_lost_daemons(effect, lost_daemons[effect.owner])
            for effect in self.result.effects
        )
        return worst_first(map(self._with_first_nodes_evicted, effects))

    def _with_first_nodes_evicted(self, effect: Effect) -> Effect:
        """Raise the best case of an effect by the pods that a real cluster may still replace.

        If too many nodes are down, the node controller stops evicting pods, and the simulation then
        evicts none of them. The real controller taints one or two nodes before it stops.
        """
        world = self.world
        # `why_no_eviction` has the failed nodes whose pods the node controller does not evict.
        if not (world.why_no_eviction and effect.ends_with_fewer_pods):
            return effect
        if all(map(world.is_node_dead, world.cluster.nodes)):
            return effect
        # Nothing replaces a bare pod. A pod with an ordinal keeps its name, and so blocks its
        # replacement, for as long as its node is down.
        replaceable = [
            live
            for live in active_pods_of(effect.owner, world.store)
            if live.owner and live.ordinal is None
        ]
        if not replaceable:
            return effect
        may_get_node = world.autoscaling or find_fitting_node(
            *world.cluster.with_replacement(replaceable[0].pod), world.scheduler
        )
        if not may_get_node:
            return effect
        pods_by_node = Counter(live.node for live in replaceable)
        on_two_fullest_nodes = sum(
            sorted(pods_by_node[name] for name in world.why_no_eviction)[-2:]
        )
        best_case = min(effect.after.max + on_two_fullest_nodes, effect.wanted)
        return replace(effect, after=Range(effect.after.min, best_case))

    @property
    def down_workloads(self) -> list[Effect]:
        """The workloads that are known to end with no Ready pod."""
        return [
            effect
            for effect in self.effects
            if effect.ends_with_no_ready_pod and not (effect.not_checked or effect.gives_way)
        ]

    @cached_property
    def below_budget(self) -> dict[Owner, str]:
        """The workloads that end with fewer pods than a budget wants, each with that budget."""
        harmed = (effect.owner for effect in harmed_effects(self.effects))
        return {owner: key for owner in harmed for key in budgets_left_broken(self.world, owner)}

    @property
    def succeeds(self) -> bool:
        """Whether the simulation ends, and all workloads and the control plane survive."""
        return self.world.settled and not (
            self.down_workloads or self.below_budget or self.world.stopped_because
        )

    @property
    def fails_in_any_order(self) -> bool:
        """Whether a failing workload has no Pending pod, so that no placement could help it."""
        failing = *(effect.owner for effect in self.down_workloads), *self.below_budget
        return any(
            all(live.node for live in active_pods_of(owner, self.world.store)) for owner in failing
        )

    @property
    def pods_blocking_replacements(self) -> list[LivePod]:
        """The terminating pods on failed nodes that keep their replacements from running.

        Such a pod still has its volume, or the name that its replacement needs in a StatefulSet.
        """
        world = self.world
        unready = [
            live
            for live in world.store.pods.unready_or_terminating()
            if live.node and not live.terminal
        ]
        volume_holders: set[str] = set()
        for live in unready:
            if not world.is_node_dead(live.node):
                for volume in world.attachments.attached_elsewhere(live.pod, world.snapshot):
                    volume_holders.update(volume.pods)
        lost = (live for live in unready if live.node in world.failed_nodes and live.terminating)
        return [live for live in lost if live.ordinal is not None or live.key in volume_holders]


def _without_lost_daemons(effect: Effect, lost: int) -> Effect:
    """Return the effect on a DaemonSet that no longer wants its `lost` pods on failed nodes."""
    if not lost:
        return effect
    wanted = min(effect.wanted, effect.before - lost)
    # The DaemonSet has lost no pod besides those on the failed nodes.
    is_spared = effect.lowest.min >= wanted
    return replace(
        effect,
        wanted=wanted,
        after=Range.of(effect.after.min),
        not_checked="" if is_spared else effect.not_checked,
        broken_budgets=() if is_spared else effect.broken_budgets,
    )
