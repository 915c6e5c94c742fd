"""Simulates a drain of nodes, or an upgrade that drains the nodes and then replaces them.

"Maintenance" stands for either of the two. A `Maintenance` is the plan, with the nodes and the
options of kubectl. Its method `simulate` runs kubectl, the controllers and the scheduler in one
order of events, and returns a `SimulatedMaintenance`, which says which pods stay and what becomes
of the workloads. `World` is the simulated cluster, and `world.initial` its state at the start.
"""

from __future__ import annotations

from collections.abc import Hashable, Iterable, Iterator, Sequence
from functools import cached_property
from typing import Final, Self, cast

from kschedx.base.record import Record, field, replace
from kschedx.base.words import OnProgress, no_progress
from kschedx.changes.scenarios.drain.failing_workloads import is_bound_to_fail
from kschedx.changes.scenarios.drain.kubectl import (
    BlockReason,
    DrainedNode,
    DrainOptions,
    KubectlDrain,
    UnevictedPod,
)
from kschedx.changes.scenarios.drain.node_replacement import NodeReplacement, NodeReturn
from kschedx.changes.scenarios.drain.operators.operators import Operators
from kschedx.changes.scenarios.summary import unread_budgets_doubt, unseen_pods_doubt
from kschedx.changes.verdicts.risk import Doubt
from kschedx.model.api.node import Node
from kschedx.model.api.policy import PodDisruptionBudget
from kschedx.model.api.selectors import Selector
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.admission.pod_creation import CreationRefusal
from kschedx.model.cluster.clock import Seconds, Timing
from kschedx.model.cluster.nodes.new_nodes import clone_node, per_node_labels, with_network_fault
from kschedx.model.cluster.scheduling.placement import ZONE
from kschedx.model.cluster.status.missing_facts import describe_unseen_pods
from kschedx.model.cluster.workloads.budgets import never_allows_eviction
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.replay.simulate import nodes
from kschedx.replay.simulate.autoscaler import mark_unknown_scale_ups
from kschedx.replay.simulate.change import Action, Change, EvictByTaints, Wait
from kschedx.replay.simulate.conditions import Conditions
from kschedx.replay.simulate.controllers.disruption import covered_pods
from kschedx.replay.simulate.effect import Effect, worst_first
from kschedx.replay.simulate.events import SimulationEvent
from kschedx.replay.simulate.eviction import EvictionApi
from kschedx.replay.simulate.initial_state import SIMULATED_UID_PREFIX
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.new_pod_doubts import mark_uncertain_new_pods
from kschedx.replay.simulate.orders import Choices
from kschedx.replay.simulate.other_pods import (
    UnrelatedPreemptions,
    mark_unknown_if_undecided_matter,
    set_aside_undecided,
)
from kschedx.replay.simulate.outcome import Outcome
from kschedx.replay.simulate.run import Result, run
from kschedx.replay.simulate.scenario import Scenario
from kschedx.replay.simulate.simulation import Simulation
from kschedx.replay.simulate.unready_pods import Recovery
from kschedx.replay.simulate.world import World

NODE_DOWNTIME_SECONDS: Final = 120
"""Time for which a node is unavailable while it is upgraded or replaced."""


class Maintenance(Scenario):
    """The plan for a drain or node upgrade."""

    nodes: tuple[str, ...]
    options: DrainOptions = field(default_factory=DrainOptions)
    replacement: NodeReplacement | None = None
    """The strategy with which an upgrade replaces the nodes.

    None means that there is no upgrade. One kubectl drain command then drains all the nodes.
    """
    timing: Timing = field(default_factory=Timing)
    recovery: Recovery = Recovery.NONE
    """Whether the pods that are not Ready at the start recover.

    If a revision has long had no Ready pod, its new pods never become Ready.
    """
    after_taint_evictions: bool = False
    """Whether to begin only when NoExecute taints have evicted their pods, as on a dead node."""
    applied_first: tuple[Workload, ...] = ()
    """Workload changes that are applied before the first node is drained.

    In a drain without an upgrade, the nodes are cordoned before the changes are applied.
    """
    taken_by_undecided: frozenset[str] = frozenset()
    """The nodes on which to place the Pending pods of other workloads whose fit is unknown.

    This is set only to test whether such pods could change the result.
    """
    selector: Selector | None = None
    """The selector that has chosen `nodes`; None if they were named.

    It also chooses any node with such labels that a fix adds before the drain.
    """
    on_progress: OnProgress = no_progress

    def with_other_times(self) -> Self:
        return replace(self, timing=self.timing.less_favourable)

    def nodes_prepared_by(self, owner: Owner) -> tuple[str, ...]:
        """Return the nodes before whose drain a change of this workload is `applied_first`."""
        return self.nodes

    def simulate(self, choices: Choices | None = None) -> SimulatedMaintenance:
        """Simulate the drain or upgrade in the order of events that `choices` selects.

        Without `choices`, the order that is most likely to fail is used.
        """
        if added := self._added_nodes_that_are_selected():
            return replace(self, nodes=(*self.nodes, *added)).simulate(choices)
        initial = self.control_plane.initial_state(self.snapshot)
        pods = initial.store.pods.on_nodes(set(self.nodes))
        drain = Drain(self)
        change = Change(
            (drain,),
            watched=frozenset(filter(None, map(initial.store.workload_of, pods))),
            conditions=Conditions(
                self.timing,
                recovery=self.recovery,
                never_ready=is_bound_to_fail,
                taken_by_undecided=self.taken_by_undecided,
            ),
        )
        result = run(self.control_plane, self.snapshot, change, choices)
        return SimulatedMaintenance.of(self, result, cast("DrainEnd", result.action_results[0]))

    def _added_nodes_that_are_selected(self) -> list[str]:
        if self.selector is None:
            return []
        nodes = self.snapshot.all(Node).values()
        selected = {node.name for node in nodes if self.selector.matches(node.labels)}
        return sorted(selected.difference(self.nodes))


class Drain(Action):
    """Drain nodes, replace them in an upgrade, and wait until the last new pods have started."""

    plan: Maintenance
    settles: bool = True
    """Whether the action waits for the new pods. kubectl itself ends when the old ones are gone."""

    def perform(self, simulation: Simulation) -> DrainEnd:
        return _Drainer(self.plan, simulation).drain(settles=self.settles)


class SettleNewPods(Action):
    """Wait until the last new pods have started.

    A new pod whose fate depends on an unknown decision of an autoscaler is marked as not checked.
    """

    def perform(self, simulation: Simulation) -> None:
        simulation.run()
        world = simulation.world
        # If the snapshot is the result of an earlier simulation, the pods made there are new too.
        has_simulated_pods = bool(world.initial.last_uid_serial)
        pods = world.store.pods.values() if has_simulated_pods else world.store.pods.created()
        new_pods = (live for live in pods if live.uid.startswith(SIMULATED_UID_PREFIX))
        mark_unknown_scale_ups(world, new_pods)


class DrainEnd(Record):
    """How the action `Drain` has ended. `SimulatedMaintenance` explains the fields."""

    node_drains: tuple[DrainedNode, ...]
    node_events: tuple[NodeEvent, ...]
    operators: Operators
    unfinished_workloads: frozenset[Owner]
    doubts: tuple[Doubt, ...]


class NodeEvent(Record):
    """One action on a node during a drain or upgrade, such as cordoning the node."""

    at: Seconds
    action: str
    """One of "cordoned", "removed", "added", "uncordoned", or a `DrainedNode.outcome_code`."""
    node: str
    pod_events_before_count: int
    """Number of pod events that happened before this one."""


class SimulatedMaintenance(Record, dict=True):
    """The final state of a drain or upgrade that was simulated in one order of events."""

    maintenance: Maintenance
    result: Result
    node_drains: tuple[DrainedNode, ...]
    """The result of each node's drain, in the order in which the drains ended."""
    node_events: tuple[NodeEvent, ...]
    operators: Operators
    """The simulated operators of the drained pods, such as that of a database."""
    unfinished_workloads: frozenset[Owner]
    """The workloads of `Maintenance.applied_first` that lack a Ready pod when the drain begins."""
    doubts: tuple[Doubt, ...] = ()
    """The doubts about what was not read, and could stop the real drain."""

    @classmethod
    def of(cls, plan: Maintenance, result: Result, end: DrainEnd) -> SimulatedMaintenance:
        """Return the result of a simulation that has ended, and update its doubts."""
        world = result.world
        # Real replacements may fare worse than simulated ones. Unrelated Pending pods, however,
        # should not make the result unknown.
        mark_uncertain_new_pods(
            world, (event.workload for event in world.events if event.code == "ready")
        )
        set_aside_undecided(world)
        return cls(
            plan,
            result,
            end.node_drains,
            end.node_events,
            end.operators,
            end.unfinished_workloads,
            end.doubts,
        )

    @property
    def world(self) -> World:
        """The final state of the cluster, which must not be changed any more."""
        return self.result.world

    @property
    def scenario(self) -> Scenario:
        return self.maintenance

    @property
    def choices(self) -> Choices:
        return self.world.choices

    @property
    def anyway(self) -> UnrelatedPreemptions:
        """The preemptions that happen even without the drain, with all that follows from them."""
        return self.result.unrelated_preemptions

    @property
    def events_caused_by_change(self) -> Sequence[SimulationEvent]:
        """The events of pods that would not happen without the drain."""
        return self.result.events_caused_by_change

    @cached_property
    def effects(self) -> tuple[Effect, ...]:
        """The effects on the Ready pods of workloads.

        A loss is marked as routine if a storage operator expects it, as for one OSD of Rook.
        """
        plan = self.maintenance
        effects = self.result.effects
        deleted = (event for event in self.world.events if event.code == "deleted")
        dispensable = {
            event.workload
            for event in deleted
            if self.operators.storage_cluster_tolerating_loss(event.pod)
        }
        # --disable-eviction bypasses the budgets by which the operator limits the loss.
        if plan.options.disable_eviction or not dispensable:
            return effects

        def is_routine(effect: Effect) -> bool:
            # After a drain the node is still cordoned, but after an upgrade the pod should be back.
            return effect.owner in dispensable and not (
                plan.replacement and effect.ends_with_fewer_pods
            )

        return worst_first(
            replace(effect, is_expected_by_operator=is_routine(effect)) for effect in effects
        )

    @property
    def left_pending(self) -> list[LivePod]:
        """The pods that the drain has caused to be created, and that have no node at its end."""
        waiting = (live for live in self.world.store.pods.unready_or_terminating() if not live.node)
        return [live for live in waiting if self.is_new(live) and not self.anyway.involves(live)]

    @property
    def awaited_pods(self) -> list[LivePod]:
        """The pods that were Pending before the drain, and for which a blocking budget waits."""
        waiting_budgets: set[str] = set()
        for blocked in self.blocked_pods:
            if blocked.block_reason is BlockReason.BUDGET:
                key = blocked.budgets[0]
                if not self.budget_always_blocks(key, blocked.pod):
                    waiting_budgets.add(key)
        pods = (live for key in sorted(waiting_budgets) for live in covered_pods(self.world, key))
        return [live for live in pods if live.active and not (live.node or self.is_new(live))]

    def doubt_undecided_pods(self) -> None:
        """Mark the drain as not checked if a pod with an unknown fate can change its result.

        To find out, the drain is simulated again, with such Pending pods placed on nodes.
        """

        def comparable_result(simulated: SimulatedMaintenance) -> Hashable:
            owners = sorted(str(live.owner) for live in simulated.left_pending)
            return tuple(node.is_drained for node in simulated.node_drains), tuple(owners)

        def result_if_taken(node_names: frozenset[str]) -> Hashable:
            # Leave out the drained nodes. Any new pod could land on one just before its drain.
            other_nodes = node_names.difference(self.maintenance.nodes)
            plan = replace(self.maintenance, taken_by_undecided=other_nodes)
            return comparable_result(plan.simulate(self.choices.repeat()))

        mark_unknown_if_undecided_matter(self.world, comparable_result(self), result_if_taken)

    @property
    def broken_workloads(self) -> set[Owner]:
        """The drained workloads with a revision whose pods all fail, as new ones probably will."""
        owners = filter(
            None, (owner for owner, _ in self.world.initial.unready_pods.broken_revisions)
        )
        return set(map(self.world.store.top_owner, owners)) & self.world.watched

    def workloads_needing_recovery(self, losing: Iterable[Outcome]) -> list[str]:
        """Return the names of those in `losing` whose new pods are only assumed to stay not Ready.

        That leaves out the `broken_workloads`, whose present pods show that new ones will fail.
        """
        not_ready = {event.workload for event in self.world.events if event.code == "not-ready"}
        names = set(map(str, not_ready - self.broken_workloads))
        return sorted(str(outcome.workload) for outcome in losing if str(outcome.workload) in names)

    @property
    def stuck_node_name(self) -> str:
        """The name of the node whose failed drain ended the maintenance; empty if none did."""
        replacement = self.maintenance.replacement
        # Such an upgrade removes a node that it cannot drain, and goes on.
        if replacement is not None and replacement.replaces_by_force:
            return ""
        return next((result.node for result in self.node_drains if not result.is_drained), "")

    @property
    def blocked_pods(self) -> list[UnevictedPod]:
        """The pods that stay on the first node that cannot be drained, the decisive ones first."""
        node = next((result for result in self.node_drains if not result.is_drained), None)
        if node is None:
            return []
        # If time runs out, the pods that are still stopping come first, because the others wait
        # for them. Otherwise they come last.
        if node.out_of_time:
            return sorted(
                node.blocked_pods, key=lambda pod: pod.block_reason is not BlockReason.TERMINATING
            )
        return sorted(
            node.blocked_pods, key=lambda pod: pod.block_reason is BlockReason.TERMINATING
        )

    @property
    def may_have_no_blocker(self) -> bool:
        """Whether the pods that stop the drain may not be on its node in the real cluster.

        That is so if all of them were Pending at the start, and the input lacks some pods. The node
        may then only look as if it had room for them.
        """
        initial = self.world.initial
        pods = [blocked.pod for blocked in self.blocked_pods]
        were_pending = all(
            initial.has_pod(live) and not initial.has_pod_on_node(live) for live in pods
        )
        return were_pending and bool(describe_unseen_pods(initial.snapshot))

    @property
    def all_blocked_pods(self) -> list[UnevictedPod]:
        """The pods that stay on any of the drained nodes."""
        return [blocked for node in self.node_drains for blocked in node.blocked_pods]

    def budget_always_blocks(self, key: str, blocked: LivePod) -> bool:
        """Return whether the budget `key` keeps the pod `blocked` even if all pods are Ready."""
        if self.operators.controls_budget(key):
            obstacle = self.operators.eviction_hold(key, blocked)
            return obstacle is not None and obstacle.is_permanent
        budget = self.world.snapshot.all(PodDisruptionBudget)[key]
        return never_allows_eviction(budget.spec, budget.status.expected_pods)

    def refusals(self, budget: str) -> dict[Owner, CreationRefusal]:
        """Return the workloads under a budget whose new pods are refused, with the reasons."""
        world = self.world
        pods = world.initial.pods_of_budget(budget) if world.blocked.reasons else ()
        owners = filter(None, set(map(world.store.workload_of, pods)))
        return {owner: why for owner in sorted(owners) if (why := world.refusal_of(owner))}

    def is_new(self, live: LivePod) -> bool:
        return not self.world.initial.has_pod(live)

    @property
    def succeeds(self) -> bool:
        return self.world.settled and not self.stuck_node_name


class _Drainer:
    """Carries out a `Maintenance` in a running simulation, and records its events."""

    def __init__(self, maintenance: Maintenance, simulation: Simulation) -> None:
        self._plan = maintenance
        self.simulation = simulation
        self.world = simulation.world
        self._api = EvictionApi(self.world)
        self.drained: list[DrainedNode] = []
        self.node_events: list[NodeEvent] = []
        self.unfinished = frozenset[Owner]()
        self._new_node_count = 0
        self._models = iter(
            maintenance.replacement.nodes_to_copy if maintenance.replacement else ()
        )
        budget_index = self.world.budgets
        self._pods = self.world.store.pods.on_nodes(set(maintenance.nodes))
        # Evictions are decided by a budget's status, so bring that up to date first.
        budget_keys = {key for live in self._pods for key in budget_index.covering(live.pod)}
        self.simulation.disruption.recount(sorted(budget_keys))
        self.operators = Operators(self.simulation, self._pods)

    def drain(self, *, settles: bool) -> DrainEnd:
        """Run the whole drain or upgrade. With `settles`, also wait for the last new pods."""
        self.world.watched.update(filter(None, map(self.world.store.workload_of, self._pods)))
        if self._plan.after_taint_evictions:
            EvictByTaints().perform(self.simulation)
        if self._plan.applied_first:
            if self._plan.replacement is None:
                self._cordon_all()
            self.simulation.apply_workloads(self._plan.applied_first)
            self.simulation.run()
            self.simulation.wait()
            self.unfinished = frozenset(
                Owner.of(item) for item in self._plan.applied_first if self._lacks_ready_pods(item)
            )
        if self._plan.replacement is None:
            self._run_kubectl([self._plan.nodes])
        else:
            self._replace_all(self._plan.replacement)
        if settles:
            SettleNewPods().perform(self.simulation)
        doubts = tuple(self._doubts())
        return DrainEnd(
            tuple(self.drained), tuple(self.node_events), self.operators, self.unfinished, doubts
        )

    def _doubts(self) -> Iterator[Doubt]:
        """Yield a doubt if the input lacks pods, or lacks budgets although pods were evicted."""
        snapshot = self.world.snapshot
        if message := describe_unseen_pods(snapshot):
            yield unseen_pods_doubt(message)
        elif not snapshot.was_read(PodDisruptionBudget) and self._has_evicted_pods():
            yield unread_budgets_doubt(self.world)

    def _has_evicted_pods(self) -> bool:
        return any(event.facts.get("why") == "evicted" for event in self.world.events)

    def _lacks_ready_pods(self, item: Workload) -> bool:
        pods = [live for live in self.world.store.pods_of_workload(Owner.of(item)) if live.active]
        return sum(live.ready for live in pods) < max(item.desired_pods, len(pods))

    def _record(self, action: str, node: str, at: Seconds | None = None) -> None:
        at = self.world.now if at is None else at
        self.node_events.append(NodeEvent(at, action, node, len(self.world.events)))

    def _cordon_all(self) -> None:
        for name in self._plan.nodes:
            self._record("cordoned", name)
            nodes.cordon(self.world, name)

    def _replace_all(self, replacement: NodeReplacement) -> None:
        """Upgrade the nodes in batches: drain a batch, and then bring its nodes back."""
        if replacement.cordon_first:
            self._cordon_all()
        if replacement.surge:
            self._advance_clock(NODE_DOWNTIME_SECONDS)
            for _ in range(replacement.surge):
                self._add_new_node()
            self._advance_clock(1)
        for start in range(0, len(self._plan.nodes), replacement.parallel_drain_count):
            batch = self._plan.nodes[start : start + replacement.parallel_drain_count]
            is_drained = self._run_kubectl([(name,) for name in batch])
            self._advance_clock(NODE_DOWNTIME_SECONDS)
            if not is_drained and not replacement.replaces_by_force:
                return
            self.world.end_round()
            for name in batch:
                self._bring_back(name, replacement)
            self._advance_clock(1)
            self._plan.on_progress("nodes", start + len(batch), len(self._plan.nodes))
        # With NEW_NAME, the new nodes replace the old ones. Otherwise they were only for the surge.
        if replacement.node_return is not NodeReturn.NEW_NAME and self._new_node_count:
            self._remove_surge_nodes()

    def _bring_back(self, name: str, replacement: NodeReplacement) -> None:
        """Uncordon a drained node, or replace it with a new one, as the strategy says."""
        if replacement.node_return is NodeReturn.UNCORDONED:
            self._record("uncordoned", name)
            nodes.uncordon(
                self.world, replacement.upgrade_node(self.world.cluster.nodes[name].node)
            )
            return
        self._record("removed", name)
        nodes.remove(self.world, name)
        if replacement.node_return is NodeReturn.SAME_NAME:
            self._add_node(name, like=name)
        else:
            self._add_new_node()

    def _remove_surge_nodes(self) -> None:
        """Drain and remove the extra nodes that were added for the duration of the upgrade.

        This happens after the upgraded nodes are back in service.
        """
        names = [f"new-{number + 1}" for number in range(self._new_node_count)]
        self._run_kubectl([(name,) for name in names])
        for name in names:
            self._record("removed", name)
            nodes.remove(self.world, name)
        self._advance_clock(NODE_DOWNTIME_SECONDS)

    @cached_property
    def _template_nodes(self) -> tuple[str, ...]:
        """Return the old nodes' names, in the order in which new nodes are copied from them."""
        names = self._plan.nodes
        old = self._plan.snapshot.all(Node)
        if self._plan.replacement is None or not self._plan.replacement.surges_evenly_by_zone:
            return names
        # The first node of each zone comes before all other nodes.
        first_by_zone: dict[str | None, str] = {}
        for name in names:
            first_by_zone.setdefault(old[name].labels.get(ZONE), name)
        return tuple(sorted(names, key=lambda name: name not in first_by_zone.values()))

    def _add_new_node(self) -> None:
        """Add a new node that is a copy of the next old node.

        Do nothing if there are already as many new nodes as old ones.
        """
        if self._new_node_count < len(self._plan.nodes):
            like = self._template_nodes[self._new_node_count]
            self._new_node_count += 1
            self._add_node(f"new-{self._new_node_count}", like)

    def _add_node(self, name: str, like: str) -> None:
        """Add an upgraded node that copies the next of `nodes_to_copy`, or else the node `like`."""
        self._record("added", name)
        old = self._plan.snapshot.all(Node)[like]
        replacement = self._plan.replacement or NodeReplacement()
        model = next(self._models, old)
        new = clone_node(model, name, per_node_labels(old, self._plan.snapshot))
        new = with_network_fault(new, model, self._plan.snapshot)
        nodes.add(self.world, replacement.upgrade_node(new), old)

    def _run_kubectl(self, calls: Sequence[tuple[str, ...]]) -> bool:
        """Run kubectl drain commands in parallel, and return whether all nodes were drained.

        Each item of `calls` holds the node names for one command.
        """
        for names in calls:
            for name in names:
                if not self.world.cluster.nodes[name].node.spec.unschedulable:
                    self._record("cordoned", name)  # `KubectlDrain` does the cordoning
        running = [
            KubectlDrain(self.world, self._api, names, self._plan.options) for names in calls
        ]

        def ended() -> bool:
            # A list, because every command must advance, even if an earlier one is not done.
            are_done = [kubectl.advance() for kubectl in running]
            return all(are_done)

        def stuck() -> bool:
            return self.world.is_idle and all(kubectl.is_stuck for kubectl in running)

        # `settled` turns False if the simulation reaches its limit of steps.
        while self.world.settled and not ended():
            self.simulation.run(until=lambda: ended() or stuck())
            if not ended():  # a command with several nodes may then go on with its next node
                for kubectl in running:
                    kubectl.give_up()
        results = [result for kubectl in running for result in kubectl.results]
        for result in results:
            self._record(result.outcome_code, result.node, result.ended_at)
        self.drained += results
        return all(result.is_drained for result in results)

    def _advance_clock(self, seconds: int) -> None:
        """Run the simulation for this many seconds.

        If `Timing.idle_limit_seconds` is set, run until the cluster is idle instead. That setting
        is used to reproduce recordings of real clusters.
        """
        if self._plan.timing.idle_limit_seconds is not None:
            self.simulation.run()
            self.simulation.wait()
            return
        Wait(seconds).perform(self.simulation)
