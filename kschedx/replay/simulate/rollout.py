"""Rollout: the simulation of a workload change, and the state in which it ends.

With the update strategy OnDelete, old pods are replaced only when someone deletes them.

A preemption that would happen anyway is not charged to the rollout. An unrelated Pending pod whose
fate is unknown is tried on each node where it could be in the way.

A StatefulSet, a DaemonSet and `Recreate` wait for a pod that cannot stop, as on an unreachable
node. A rolling Deployment does not.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from itertools import pairwise
from typing import Any, Self

from kschedx.base.record import Record, cached_property, field, replace
from kschedx.base.words import join_few_names
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.attachments import AttachedElsewhere
from kschedx.model.cluster.clock import Timing
from kschedx.model.cluster.ownership import Owner
from kschedx.model.cluster.pod_creation import CreationRefusal
from kschedx.model.cluster.quotas import POD_OBJECTS, QuotaRefusal
from kschedx.model.cluster.revisions import without_hash
from kschedx.replay.engine.causes.simulation import Unknown
from kschedx.replay.simulate.autoscaler import mark_unknown_scale_ups
from kschedx.replay.simulate.change import Apply, Change, EvictByTaints, Settle, Step
from kschedx.replay.simulate.conditions import Conditions
from kschedx.replay.simulate.controllers.controller import Controller, MissedDeadline
from kschedx.replay.simulate.controllers.facts import OutsideWait
from kschedx.replay.simulate.controllers.kinds import controller_of
from kschedx.replay.simulate.effect import Effect
from kschedx.replay.simulate.events import SimulationEvent
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.orders import Choices
from kschedx.replay.simulate.other_pods import Anyway, doubt_if_they_matter, set_aside_undecided
from kschedx.replay.simulate.pod_limit import room_if_too_small
from kschedx.replay.simulate.run import Result, run
from kschedx.replay.simulate.scenario import Scenario
from kschedx.replay.simulate.simulation import Simulation
from kschedx.replay.simulate.unready_pods import Recovery
from kschedx.replay.simulate.world import DEFAULT_POLICY, SchedulingPolicy, World


class Rollout(Scenario):
    """A change of a workload, and the conditions under which it rolls out."""

    steps: Sequence[Rollable]
    """The versions of the workload to apply, in order.

    Each version after the first is applied once the cluster is idle.
    """
    timing: Timing = field(default_factory=Timing)
    policy: SchedulingPolicy = DEFAULT_POLICY
    never_ready: bool = False
    """Whether to assume that the first version in `steps` has pods that never become Ready."""
    recovery: Recovery = Recovery.BY_RESTART
    after_taint_evictions: bool = False
    """Whether to begin only when NoExecute taints have evicted their pods, as on a dead node."""
    also: tuple[Workload, ...] = ()
    """Other workloads that are changed when the rollout starts, in this order.

    By default, the rollout's own workload (`steps[0]`) is applied before them. List it here to give
    it another position.
    """
    arrivals: Mapping[str, Pod] = field(default_factory=dict)
    """Extra pods to create during the rollout, each keyed by the pod that triggers it.

    For example, {"prod/db-0": pod} creates `pod` when db-0 stops. The extra pods have no
    controller.
    """
    deletes_old_pods: bool = False
    """Whether the old pods of a changed OnDelete workload are deleted one by one."""
    through_abort: bool = False
    """Whether to go on if the controller aborts the last version, instead of ending just before."""
    keeps_waiting: bool = False
    """Whether the controller's `outside_wait` lasts, instead of ending at once."""
    until: Callable[[World], bool] | None = None
    """A function that ends the rollout of the first version early, by returning True."""
    taken_by_undecided: frozenset[str] = frozenset()
    """The nodes that Pending pods of other workloads take, if it is unknown whether they fit."""
    is_held_back: Callable[[World, LivePod], bool] | None = None
    """The function that tells which pods of other workloads get no node, to test their blame."""

    @property
    def owner(self) -> Owner:
        return Owner.of(self.steps[0])

    @property
    def first_changes(self) -> tuple[Workload, ...]:
        """The workloads that are applied at the start of the rollout, in order."""
        first = self.steps[0]
        if not any(Owner.of(item) == self.owner for item in self.also):
            return (first, *self.also)
        return tuple(first if Owner.of(item) == self.owner else item for item in self.also)

    def simulate(self, choices: Choices | None = None) -> SimulatedRollout:
        """Simulate the rollout in the order of events that `choices` selects.

        Without `choices`, the order that is most likely to fail is used.
        """
        result = self._run(choices)
        resized = next((end for end in reversed(result.ends) if isinstance(end, bool)), False)
        simulated = SimulatedRollout(self, result, resized)
        if result.world.autoscaling is not None and not simulated.complete:
            mark_unknown_scale_ups(result.world, simulated.pods)
        set_aside_undecided(result.world)
        return simulated

    def amended(self, owner: Owner, amend: Callable[[Any], Any]) -> Self:
        if owner == self.owner:
            return replace(self, steps=[amend(step) for step in self.steps])
        also = (amend(item) if Owner.of(item) == owner else item for item in self.also)
        return replace(self, also=tuple(also))

    def changes_other_objects(self, result: Result) -> bool:
        """Return whether the rollout is part of a change that writes or deletes more."""
        return False

    def _run(self, choices: Choices | None) -> Result:
        start = Apply(self.first_changes, self.deletes_old_pods), Settle(self.until)
        steps = *self._earlier_steps, *start, *self._later_steps
        subjects = frozenset(map(Owner.of, self.first_changes))
        change = Change(steps, subjects, conditions=self._conditions)
        return run(self.control_plane, self.snapshot, change, choices)

    @property
    def _earlier_steps(self) -> tuple[Step, ...]:
        return (EvictByTaints(),) if self.after_taint_evictions else ()

    @property
    def _later_steps(self) -> tuple[Step, ...]:
        steps: list[Step] = [_NextVersion(self, *pair) for pair in pairwise(self.steps)]
        if self.through_abort:
            steps.append(_LetAbort(self.owner))
        return tuple(steps)

    @property
    def _conditions(self) -> Conditions:
        return Conditions(
            self.timing,
            self.policy,
            self.recovery,
            self._has_first_template if self.never_ready else None,
            self.arrivals,
            self.keeps_waiting,
            self.taken_by_undecided,
            self.is_held_back,
        )

    def _has_first_template(self, world: World, live: LivePod) -> bool:
        if live.owner is None or world.store.workload_of(live) != self.owner:
            return False
        template = without_hash(self.steps[0].template)
        return controller_of(world, self.owner).has_template(live, template)


class _LetAbort(Step):
    """Let the controller abort the rollout, if its progress deadline asks for that."""

    owner: Owner

    def perform(self, simulation: Simulation) -> None:
        controller = controller_of(simulation.world, self.owner)
        if controller.aborts_after is not None:
            controller.abort()
            simulation.run()


class _NextVersion(Step):
    """Apply the next version of the workload, once the cluster is idle."""

    rollout: Rollout
    before: Rollable
    after: Rollable

    def perform(self, simulation: Simulation) -> bool:
        """Return whether it only scales a workload whose rollout is complete."""
        so_far = SimulatedRollout(self.rollout, Result(Change(()), simulation))
        resizes = self.before.templates == self.after.templates and so_far.complete
        _LetAbort(self.rollout.owner).perform(simulation)
        simulation.wait()
        Apply((self.after,), self.rollout.deletes_old_pods).perform(simulation)
        simulation.run()
        return resizes


class SimulatedRollout(Record, dict=True):
    """The final state of one simulated rollout."""

    rollout: Rollout
    result: Result
    resized: bool = False
    """Whether the last change only scales a workload whose rollout was already complete."""

    @cached_property
    def world(self) -> World:
        """The final state of the cluster. Whoever lets the simulation go on changes it."""
        return self.result.world

    @property
    def scenario(self) -> Scenario:
        return self.rollout

    @property
    def effects(self) -> tuple[Effect, ...]:
        return self.result.effects

    @property
    def choices(self) -> Choices:
        return self.world.choices

    @cached_property
    def owner(self) -> Owner:
        return self.rollout.owner

    @property
    def events(self) -> Sequence[SimulationEvent]:
        return self.world.events

    @property
    def item(self) -> Rollable:
        return self.rollout.steps[-1]

    @property
    def controller(self) -> Controller[Workload]:
        return controller_of(self.world, self.owner)

    @property
    def anyway(self) -> Anyway:
        return self.result.anyway

    @cached_property
    def own_events(self) -> Sequence[SimulationEvent]:
        """The events since the change that would not happen without it."""
        events = self.events[self.world.changes[0][1] :]
        return [e for e in events if e.workload == self.owner or not self.anyway.has(e.pod)]

    def doubt_undecided_pods(self) -> None:
        """Mark the rollout as not checked if a pod with an unknown fate can change its outcome."""

        def succeeds(nodes: frozenset[str]) -> bool:
            rollout = replace(self.rollout, taken_by_undecided=nodes)
            return rollout.simulate(self.choices.repeat()).succeeds

        doubt_if_they_matter(self.world, self.succeeds, succeeds)

    @cached_property
    def pods(self) -> tuple[LivePod, ...]:
        """The workload's pods, without those that have ended or for which nothing waits."""
        pods = [live for live in self.world.store.pods_of_workload(self.owner) if not live.terminal]
        active = [live for live in pods if live.active]
        # Only a pod with a name or a node of its own is waited for once it has been replaced.
        nodes = {live.node for live in active} if self.item.one_per_node else ()
        is_awaited = self.item.has_ordinals or any(p.terminating and p.node in nodes for p in pods)
        if is_awaited or len(active) != self.wanted:
            return tuple(pods)
        updated = sum(map(self._available, self.controller.updated_pods(active)))
        return tuple(active if updated == self.wanted else pods)

    @cached_property
    def new(self) -> tuple[LivePod, ...]:
        return tuple(self.controller.updated_pods(self.pods))

    @cached_property
    def old(self) -> tuple[LivePod, ...]:
        new = {live.key for live in self.new}
        return tuple(live for live in self.pods if live.key not in new)

    def _available(self, live: LivePod) -> bool:
        return live.available(self.item.min_ready_seconds, self.world.now)

    @cached_property
    def not_ready(self) -> tuple[LivePod, ...]:
        """The workload's pods that are terminating or have not been Ready for `minReadySeconds`."""
        return tuple(p for p in self.pods if p.terminating or not self._available(p))

    @property
    def stuck_pod(self) -> LivePod | None:
        """The pod that the rollout waits for. If there are several, an unscheduled one."""
        surges = self.item.uses_replica_sets
        return min(
            self.not_ready, key=lambda p: (bool(p.node), p.terminating and surges), default=None
        )

    @property
    def on_dead_nodes(self) -> list[str]:
        """The nodes on which the rollout waits for a pod, and whose kubelets do not respond."""
        return sorted({live.node for live in self.not_ready} & set(self.world.initial.dead_nodes))

    @cached_property
    def wanted(self) -> int:
        return self.controller.desired_pods()

    @cached_property
    def updated(self) -> int:
        return sum(live.active and self._available(live) for live in self.new)

    @property
    def unsimulated_pods(self) -> int:
        """The number of the workload's pods that exceed the simulation's pod limit.

        It is 0 if a simulated pod is pending, because the rollout is then stuck regardless.
        """
        waits = any(not live.node for live in self.pods)
        return 0 if waits else self.world.count_unsimulated_pods(self.owner)

    @cached_property
    def too_little_room(self) -> int | None:
        """The room on empty nodes, if only that shows that not all pods get a node; else None."""
        return room_if_too_small(self.world, self.owner) if self.unsimulated_pods else None

    @property
    def complete(self) -> bool:
        return self.updated == self.wanted == len(self.pods)

    @property
    def succeeds(self) -> bool:
        return self.complete or bool(self.held_by)

    @cached_property
    def held_by(self) -> str:
        """The workload setting that keeps old pods on purpose, such as a partition.

        It is empty if there is no such setting.
        """
        if self.complete:
            return ""
        if self.lasting_wait is not None:
            return self.lasting_wait.cause
        healthy = not self.not_ready and len(self.pods) == self.wanted
        return self.controller.held_by(self.old, healthy=healthy)

    @property
    def lasting_wait(self) -> OutsideWait | None:
        return self.controller.outside_wait() if self.rollout.keeps_waiting else None

    def with_lasting_wait(self) -> SimulatedRollout:
        """Return the run in which the controller's `outside_wait` lasts, if that holds the rollout.

        A run that fails even without the wait is returned as it is, so that no wait hides a
        finding.
        """
        if not self.succeeds or self.world.not_checked or not self.controller.outside_wait():
            return self
        waiting = replace(self.rollout, keeps_waiting=True).simulate()
        same = (waiting.updated, len(waiting.pods)) == (self.updated, len(self.pods))
        return self if same else waiting

    def without_recovery(self) -> SimulatedRollout:
        """Return the run in which the pods that are not Ready do not recover, if that one fails."""
        unready = self.world.initial.unready
        rollout = self.rollout
        if not self.succeeds or self.world.not_checked or not unready.has_lasting_fault(self.owner):
            return self
        feared = replace(rollout, recovery=Recovery.NONE).simulate(self.choices.repeat())
        return self if feared.succeeds else feared

    def doubt_taint_evictions(self) -> None:
        """Mark the run as not checked if it ends otherwise once taints have evicted their pods."""
        if (evicted := self.world.initial.evicted_by_taints) and not self.world.not_checked:
            later = replace(self.rollout, after_taint_evictions=True)
            if later.simulate(self.choices.repeat()).succeeds != self.succeeds:
                nodes = join_few_names(sorted({live.node for live in evicted}))
                why = Unknown.TAINT_EVICTS.of(nodes)
                self.world.not_checked[str(self.owner)] = why

    @property
    def doubted_pods(self) -> list[LivePod]:
        """The pods of the snapshot whose failure to recover is all that stops this run."""
        is_feared = self.rollout.recovery is Recovery.NONE
        return self.world.initial.unready.of(self.owner) if is_feared else []

    @property
    def refusals(self) -> Iterator[CreationRefusal]:
        """The refusals that hold the rollout up. An old ReplicaSet may lack pods without harm."""
        store = self.world.store
        reasons = self.world.blocked.reasons
        for owner in sorted(reasons.keys() & store.with_replica_sets(self.owner)):
            workload = store.workloads[owner]
            is_old = (
                workload.holds_one_revision and workload.template.spec != self.item.template.spec
            )
            if not is_old or isinstance(reasons[owner], QuotaRefusal):
                yield reasons[owner]

    def blocking_volumes(self, live: LivePod) -> tuple[AttachedElsewhere, ...]:
        """Return the pod's volumes that are attached to another node and so block its start."""
        return (
            self.world.attachments.attached_elsewhere(live.pod, self.world.snapshot)
            if live.node
            else ()
        )

    def unstopped_obstacles(self) -> list[LivePod]:
        """Return the pods that never stop and are the workload's own, or hold what it waits for."""
        world = self.world
        live = self.stuck_pod
        stuck = sorted(
            (pod for pod in world.store.pods.unsettled() if pod.stuck), key=lambda p: p.key
        )
        holders = {pod.key for pod in self.not_ready}
        if any(isinstance(r, QuotaRefusal) and r.resource == POD_OBJECTS for r in self.refusals):
            holders |= {pod.key for pod in stuck if pod.pod.namespace == self.owner.namespace}
        if live is not None and stuck:
            holders |= {key for volume in self.blocking_volumes(live) for key in volume.pods}
            rules = None if live.node else world.scheduler.rules_if_tried(live.view, world.cluster)
            for name in {pod.node for pod in stuck} & world.cluster.nodes.keys() if rules else ():
                there = tuple(pod.view for pod in stuck if pod.node == name and not pod.terminal)
                if rules and rules.fits(world.cluster.nodes[name], removed=there):
                    holders |= {view.key for view in there}
        return [pod for pod in stuck if pod.key in holders]

    @cached_property
    def missed_deadline(self) -> MissedDeadline | None:
        """The missed progress deadline that the workload reports during the rollout, if any."""
        if self.resized:
            return None
        changes = len(self.rollout.steps)
        return self.controller.missed_deadline(complete=self.complete, changes=changes)
