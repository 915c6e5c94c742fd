"""Simulates the rollout of a changed workload, to answer "will this rollout finish?".

`Rollout` describes the change and the assumptions. Its `simulate` returns a `SimulatedRollout`,
which tells whether all pods were replaced, and if not, which pod the rollout waits for. A result is
"not checked" if it depends on something that the snapshot of the cluster does not show.

With the update strategy OnDelete, old pods are replaced only when someone deletes them. A
StatefulSet, a DaemonSet and a Deployment with `Recreate` wait for a pod that cannot stop, as on an
unreachable node. A rolling Deployment does not.

A preemption that would also happen without the rollout is not blamed on it. An unrelated Pending
pod whose fate is unknown is tried on each node where it could be in the way.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import cached_property, partial
from itertools import pairwise
from typing import Any, Self

from kschedx.base.record import Record, field, replace
from kschedx.base.words import join_few_names
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.admission.pod_creation import CreationRefusal
from kschedx.model.cluster.admission.quotas import POD_OBJECTS, QuotaRefusal
from kschedx.model.cluster.clock import Timing
from kschedx.model.cluster.nodes.daemon_pods import DaemonNodeFilter
from kschedx.model.cluster.storage.attachments import AttachedElsewhere
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.model.cluster.workloads.revisions import revision_number, without_hash
from kschedx.model.cluster.workloads.rollbacks import (
    has_saved_fields_of,
    revision_named,
    rolled_back_to,
)
from kschedx.replay.engine.causes.simulation import Unknown
from kschedx.replay.simulate.autoscaler import mark_unknown_scale_ups
from kschedx.replay.simulate.change import Action, Apply, Change, EvictByTaints, Settle
from kschedx.replay.simulate.conditions import Conditions
from kschedx.replay.simulate.controllers.controller import Controller, MissedDeadline
from kschedx.replay.simulate.controllers.facts import OutsideWait
from kschedx.replay.simulate.controllers.kinds import controller_of
from kschedx.replay.simulate.effect import Effect
from kschedx.replay.simulate.events import SimulationEvent
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.orders import Choices
from kschedx.replay.simulate.other_pods import (
    UnrelatedPreemptions,
    mark_unknown_if_undecided_matter,
    set_aside_undecided,
)
from kschedx.replay.simulate.pod_limit import capacity_if_too_small
from kschedx.replay.simulate.run import Result, run
from kschedx.replay.simulate.scenario import Scenario
from kschedx.replay.simulate.simulation import Simulation
from kschedx.replay.simulate.unready_pods import Recovery
from kschedx.replay.simulate.world import DEFAULT_POLICY, SchedulingPolicy, World


class Rollout(Scenario):
    """A change of a workload, and the conditions under which it rolls out."""

    versions: Sequence[Rollable]
    """The versions of the workload to apply, in order.

    Each version after the first is applied once the cluster is idle.
    """
    timing: Timing = field(default_factory=Timing)
    policy: SchedulingPolicy = DEFAULT_POLICY
    never_ready: bool = False
    """Whether to assume that the first version in `versions` has pods that never become Ready."""
    recovery: Recovery = Recovery.BY_RESTART
    """Whether the pods that are not Ready now, or their replacements, become Ready."""
    after_taint_evictions: bool = False
    """Whether to begin only after NoExecute taints have evicted their pods, as on a dead node."""
    other_workloads: tuple[Workload, ...] = ()
    """Other workloads that are changed when the rollout starts, in this order.

    By default, the rollout's own workload (`versions[0]`) is applied before them. List it here to
    give it another position.
    """
    extra_pods_by_trigger: Mapping[str, Pod] = field(default_factory=dict)
    """Extra pods to create during the rollout, each keyed by the pod that triggers it.

    For example, {"prod/db-0": pod} creates `pod` when db-0 stops. The extra pods have no
    controller.
    """
    deletes_old_pods: bool = False
    """Whether the old pods of a changed OnDelete workload are deleted one by one."""
    through_abort: bool = False
    """Whether to simulate the controller's abort of the last version, or to end before it."""
    outside_waits_never_end: bool = False
    """Whether a controller that waits for something outside, such as a hook, waits forever.

    By default, such a wait ends at once.
    """
    until: Callable[[World], bool] | None = None
    """A function that ends the rollout of the first version early, by returning True."""
    taken_by_undecided: frozenset[str] = frozenset()
    """The nodes that Pending pods of other workloads take, if it is unknown whether they fit."""
    is_held_back: Callable[[World, LivePod], bool] | None = None
    """A function that returns True for pods to keep Pending, to test whether they are to blame."""

    @property
    def owner(self) -> Owner:
        return Owner.of(self.versions[0])

    @property
    def workloads_applied_first(self) -> tuple[Workload, ...]:
        """The workloads that are applied at the start of the rollout, in order."""
        first = self.versions[0]
        if not any(Owner.of(item) == self.owner for item in self.other_workloads):
            return (first, *self.other_workloads)
        return tuple(
            first if Owner.of(item) == self.owner else item for item in self.other_workloads
        )

    def simulate(self, choices: Choices | None = None) -> SimulatedRollout:
        """Simulate the rollout in the order of events that `choices` selects.

        Without `choices`, the order that is most likely to fail is used.
        """
        result = self._run(choices)
        # Only a `_NextVersion` action returns a bool, so this is the result of the last such
        # action.
        resized = next(
            (end for end in reversed(result.action_results) if isinstance(end, bool)), False
        )
        simulated = SimulatedRollout(self, result, resized)
        if result.world.autoscaling is not None and not simulated.complete:
            mark_unknown_scale_ups(result.world, simulated.pods)
        set_aside_undecided(result.world)
        return simulated

    def with_amended_workload(self, owner: Owner, amend: Callable[[Any], Any]) -> Self:
        if owner == self.owner:
            return replace(self, versions=[amend(version) for version in self.versions])
        also = (amend(item) if Owner.of(item) == owner else item for item in self.other_workloads)
        return replace(self, other_workloads=tuple(also))

    def changes_other_objects(self, result: Result) -> bool:
        """Return whether the rollout is part of a change that writes or deletes more."""
        return False

    def _run(self, choices: Choices | None) -> Result:
        first_version = (
            Apply(self.workloads_applied_first, self.deletes_old_pods),
            Settle(self.until),
        )
        actions = *self._earlier_actions, *first_version, *self._later_actions
        subjects = frozenset(map(Owner.of, self.workloads_applied_first))
        change = Change(actions, subjects, conditions=self._conditions)
        return run(self.control_plane, self.snapshot, change, choices)

    @property
    def _earlier_actions(self) -> tuple[Action, ...]:
        """The actions to take before the first version is applied."""
        return (EvictByTaints(),) if self.after_taint_evictions else ()

    @property
    def _later_actions(self) -> tuple[Action, ...]:
        """The actions to take after the first version has rolled out as far as it can."""
        actions: list[Action] = [
            _NextVersion(self, before, after) for before, after in pairwise(self.versions)
        ]
        if self.through_abort:
            actions.append(_LetAbort(self.owner))
        return tuple(actions)

    @property
    def _conditions(self) -> Conditions:
        return Conditions(
            timing=self.timing,
            policy=self.policy,
            recovery=self.recovery,
            never_ready=self._has_first_template if self.never_ready else None,
            extra_pods_by_trigger=self.extra_pods_by_trigger,
            outside_waits_never_end=self.outside_waits_never_end,
            taken_by_undecided=self.taken_by_undecided,
            is_held_back=self.is_held_back,
        )

    def _has_first_template(self, world: World, live: LivePod) -> bool:
        """Return whether the pod belongs to the workload, and is made from `versions[0]`."""
        if live.owner is None or world.store.workload_of(live) != self.owner:
            return False
        template = without_hash(self.versions[0].template)
        return controller_of(world, self.owner).has_template(live, template)


class _LetAbort(Action):
    """Let the controller abort the rollout, if its progress deadline asks for that."""

    owner: Owner

    def perform(self, simulation: Simulation) -> None:
        controller = controller_of(simulation.world, self.owner)
        if controller.abort_after_seconds is not None:
            controller.abort()
            simulation.run()


class _NextVersion(Action):
    """Apply the next version of the workload, once the cluster is idle."""

    rollout: Rollout
    before: Rollable
    after: Rollable

    def perform(self, simulation: Simulation) -> bool:
        """Apply the version, and return whether it only scales a workload that had rolled out."""
        state_so_far = SimulatedRollout(self.rollout, Result(Change(()), simulation))
        only_scales = self.before.templates == self.after.templates and state_so_far.complete
        _LetAbort(self.rollout.owner).perform(simulation)
        simulation.wait()
        Apply((self.after,), self.rollout.deletes_old_pods).perform(simulation)
        simulation.run()
        return only_scales


class SimulatedRollout(Record, dict=True):
    """The final state of one simulated rollout."""

    rollout: Rollout
    result: Result
    resized: bool = False
    """Whether the last change only scales a workload whose rollout was already complete."""

    @cached_property
    def world(self) -> World:
        """The final state of the cluster. It changes if a caller continues the simulation."""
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
        """The last version of the workload that was applied."""
        return self.rollout.versions[-1]

    @property
    def controller(self) -> Controller[Workload]:
        return controller_of(self.world, self.owner)

    @property
    def unrelated_preemptions(self) -> UnrelatedPreemptions:
        """The preemptions that would also happen without the rollout."""
        return self.result.unrelated_preemptions

    @cached_property
    def events_caused_by_change(self) -> Sequence[SimulationEvent]:
        """The events since the change that would not happen without it."""
        _, events_before_change = self.world.changes[0]
        return [
            event
            for event in self.events[events_before_change:]
            if event.workload == self.owner or not self.unrelated_preemptions.involves(event.pod)
        ]

    def check_undecided_pods(self) -> None:
        """Mark the rollout as not checked if another Pending pod could change its result.

        This concerns the pods of other workloads for which it is unknown whether they fit a node.
        """

        def succeeds(nodes: frozenset[str]) -> bool:
            rollout = replace(self.rollout, taken_by_undecided=nodes)
            return rollout.simulate(self.choices.repeat()).succeeds

        mark_unknown_if_undecided_matter(self.world, self.succeeds, succeeds)

    @cached_property
    def pods(self) -> tuple[LivePod, ...]:
        """The workload's pods that have not finished.

        Terminating pods are left out if the rollout is complete without waiting for them.
        """
        pods = [live for live in self.world.store.pods_of_workload(self.owner) if not live.terminal]
        active = [live for live in pods if live.active]
        # A controller waits for a terminating pod only if its successor needs the same name, as in
        # a StatefulSet, or the same node, as in a DaemonSet.
        daemon_nodes = {live.node for live in active} if self.item.one_per_node else ()
        awaits_old_pod = self.item.has_ordinals or any(
            live.terminating and live.node in daemon_nodes for live in pods
        )
        if awaits_old_pod or len(active) != self.desired_count:
            return tuple(pods)
        updated = sum(map(self._is_available, self.controller.updated_pods(active)))
        return tuple(active if updated == self.desired_count else pods)

    @cached_property
    def new_pods(self) -> tuple[LivePod, ...]:
        """Those of `pods` that have the new revision."""
        return tuple(self.controller.updated_pods(self.pods))

    @cached_property
    def old_pods(self) -> tuple[LivePod, ...]:
        """Those of `pods` that have an older revision."""
        new_keys = {live.key for live in self.new_pods}
        return tuple(live for live in self.pods if live.key not in new_keys)

    def _is_available(self, live: LivePod) -> bool:
        return live.available(self.item.min_ready_seconds, self.world.now)

    @cached_property
    def unavailable_pods(self) -> tuple[LivePod, ...]:
        """The workload's pods that are terminating or have not been Ready for `minReadySeconds`."""
        return tuple(live for live in self.pods if live.terminating or not self._is_available(live))

    @property
    def _held_pods(self) -> tuple[LivePod, ...]:
        """The deleted pods that have stopped, but whose finalizers keep their names in use."""
        if not self.item.has_ordinals or len(self.pods) >= self.desired_count:
            return ()
        pods = self.world.store.pods_of_workload(self.owner)
        return tuple(live for live in pods if live.terminating and live.pod.blocking_finalizers)

    @property
    def stuck_pod(self) -> LivePod | None:
        """The pod that the rollout waits for; None if all pods are available.

        If there are several, a pod without a node is preferred. For a workload with ReplicaSets,
        terminating and old pods come last, since a rolling update does not wait for them.
        """
        if not self.item.uses_replica_sets:
            awaited = self.unavailable_pods or self._held_pods
            return min(awaited, key=lambda live: bool(live.node), default=None)
        old_keys = {live.key for live in self.old_pods}
        return min(
            self.unavailable_pods,
            key=lambda live: (live.key in old_keys, bool(live.node), live.terminating),
            default=None,
        )

    @property
    def on_dead_nodes(self) -> list[str]:
        """The nodes on which the rollout waits for a pod, and whose kubelets do not respond."""
        return sorted(
            {live.node for live in self.unavailable_pods} & set(self.world.initial.dead_nodes)
        )

    @property
    def skipped_dead_nodes(self) -> list[str]:
        """The nodes that are down and keep an old pod of a DaemonSet, but are to get no new one.

        Such a node has a NoSchedule taint that the pods do not tolerate. The controller then leaves
        it out of desiredNumberScheduled, so `kubectl rollout status` does not wait for it.
        """
        item = self.item
        dead_nodes = self.world.initial.dead_nodes
        if not (dead_nodes and item.one_per_node):
            return []
        pods = [live for live in self.world.store.pods_of_workload(self.owner) if not live.terminal]
        updated = {live.key for live in self.controller.updated_pods(pods)}
        with_old_pod = {live.node for live in pods if live.key not in updated}
        eligible = DaemonNodeFilter.of(item).node_names_in(self.world.cluster)
        return sorted(with_old_pod.intersection(dead_nodes).difference(eligible))

    @cached_property
    def desired_count(self) -> int:
        """The number of pods that the workload should have."""
        return self.controller.desired_pods()

    @cached_property
    def updated_available_count(self) -> int:
        """The number of pods that have the new revision, are available, and are not terminating."""
        return sum(live.active and self._is_available(live) for live in self.new_pods)

    @property
    def unsimulated_pods(self) -> int:
        """The number of the workload's pods that exceed the simulation's pod limit.

        It is 0 if a simulated pod is pending, because the rollout is then stuck regardless.
        """
        has_pending_pod = any(not live.node for live in self.pods)
        return 0 if has_pending_pod else self.world.count_unsimulated_pods(self.owner)

    @cached_property
    def capacity_if_too_small(self) -> int | None:
        """How many of the workload's pods empty nodes would hold, if it wants more than that.

        It is None unless the workload has `unsimulated_pods`, because otherwise the simulation
        shows whether the pods fit.
        """
        return capacity_if_too_small(self.world, self.owner) if self.unsimulated_pods else None

    @property
    def complete(self) -> bool:
        return self.updated_available_count == self.desired_count == len(self.pods)

    @property
    def succeeds(self) -> bool:
        """Whether the rollout completes, or goes as far as the workload's settings allow."""
        return self.complete or bool(self.hold_reason)

    @cached_property
    def hold_reason(self) -> str:
        """The workload setting that keeps old pods on purpose, such as a partition.

        It is empty if there is no such setting.
        """
        if self.complete:
            return ""
        if self.endless_outside_wait is not None:
            return self.endless_outside_wait.cause
        healthy = not self.unavailable_pods and len(self.pods) == self.desired_count
        return self.controller.why_update_is_held(self.old_pods, healthy=healthy)

    @property
    def endless_outside_wait(self) -> OutsideWait | None:
        """What the controller waits for outside the simulation, if `outside_waits_never_end`."""
        return self.controller.outside_wait() if self.rollout.outside_waits_never_end else None

    def with_permanent_wait(self) -> SimulatedRollout:
        """Simulate again, assuming that what the controller waits for, such as a hook, never ends.

        Return that simulation if the wait holds the rollout up, and otherwise this one. A rollout
        that fails even without the wait is returned as it is, so that the wait hides no failure.
        """
        if not self.succeeds or self.world.not_checked or not self.controller.outside_wait():
            return self
        waiting = replace(self.rollout, outside_waits_never_end=True).simulate()
        ends_the_same = (waiting.updated_available_count, len(waiting.pods)) == (
            self.updated_available_count,
            len(self.pods),
        )
        return self if ends_the_same else waiting

    def without_recovery(self) -> SimulatedRollout:
        """Simulate again, assuming that a restart does not cure the pods that are not Ready now.

        Return that simulation if only it fails, and otherwise this one.
        """
        unready = self.world.initial.unready_pods
        rollout = self.rollout
        # Only a success that is known can be put in doubt, and only by a pod that keeps failing.
        if (
            not self.succeeds
            or self.world.not_checked
            or not unready.has_permanent_fault(self.owner)
        ):
            return self
        pessimistic = replace(rollout, recovery=Recovery.NONE).simulate(self.choices.repeat())
        return self if pessimistic.succeeds else pessimistic

    def check_taint_evictions(self) -> None:
        """Mark the rollout as not checked if its result depends on when taints evict pods."""
        evicted = self.world.initial.evicted_by_taints
        if not evicted or self.world.not_checked:
            return
        later_rollout = replace(self.rollout, after_taint_evictions=True)
        if later_rollout.simulate(self.choices.repeat()).succeeds != self.succeeds:
            nodes = join_few_names(sorted({live.node for live in evicted}))
            self.world.not_checked[str(self.owner)] = Unknown.TAINT_EVICTS.of(nodes)

    def check_possible_rollback(self) -> None:
        """Mark a stuck rollout as not checked if it may be a rollback, which would complete."""
        snapshot = self.rollout.snapshot
        name = self.item.metadata.facts.possible_revision
        revision = revision_named(name, self.item, snapshot)
        if (
            revision is None
            or self.succeeds
            or not has_saved_fields_of(self.item, revision, snapshot)
        ):
            return
        as_rollback = partial(rolled_back_to, revision=revision, snapshot=snapshot)
        if self.rollout.with_amended_workload(self.owner, as_rollback).simulate().succeeds:
            number = revision_number(revision) or revision.name
            self.world.not_checked[str(self.owner)] = Unknown.MAY_BE_ROLLBACK.of(number)

    @property
    def pods_assumed_not_to_recover(self) -> list[LivePod]:
        """The workload's pods that are not Ready now, if this simulation assumes no recovery.

        After `without_recovery`, they are all that stops the rollout. Otherwise the list is empty.
        """
        assumes_no_recovery = self.rollout.recovery is Recovery.NONE
        return (
            self.world.initial.unready_pods.failing_pods_of(self.owner)
            if assumes_no_recovery
            else []
        )

    @property
    def refusals(self) -> Iterator[CreationRefusal]:
        """The API server's refusals of new pods that hold the rollout up.

        An old ReplicaSet may lack pods without harm, so its refusal counts only if it is by a
        quota.
        """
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
        if not live.node:
            return ()
        return self.world.attachments.attached_elsewhere(live.pod, self.world.snapshot)

    def blocking_stuck_pods(self) -> list[LivePod]:
        """Return the pods that never stop, as on a dead node, and so block the rollout.

        They are the workload's own pods, or hold the quota, volume or room that it waits for.
        """
        awaited = self.stuck_pod
        unsettled = self.world.store.pods.unready_or_terminating()
        never_stop = sorted(
            (live for live in unsettled if live.cannot_start_or_stop), key=lambda live: live.key
        )
        blocking_keys = {live.key for live in self.unavailable_pods}
        # The quota count/pods includes every Pod object, whatever its state.
        lacks_pod_quota = any(
            isinstance(refusal, QuotaRefusal) and refusal.resource == POD_OBJECTS
            for refusal in self.refusals
        )
        if lacks_pod_quota:
            namespace = self.owner.namespace
            blocking_keys |= {live.key for live in never_stop if live.pod.namespace == namespace}
        if awaited is not None and never_stop:
            blocking_keys |= {
                key for volume in self.blocking_volumes(awaited) for key in volume.pods
            }
            if not awaited.node:
                blocking_keys |= self._pods_in_the_way(awaited, never_stop)
        return [live for live in never_stop if live.key in blocking_keys]

    def _pods_in_the_way(self, pending: LivePod, candidates: Sequence[LivePod]) -> set[str]:
        """Return the keys of the `candidates` on nodes that `pending` would fit without them."""
        world = self.world
        rules = world.scheduler.rules_if_tried(pending.view, world.cluster)
        if rules is None:
            return set()
        keys: set[str] = set()
        for name in {live.node for live in candidates} & world.cluster.nodes.keys():
            on_node = tuple(
                live.view for live in candidates if live.node == name and not live.terminal
            )
            if rules.fits(world.cluster.nodes[name], removed=on_node):
                keys |= {view.key for view in on_node}
        return keys

    @cached_property
    def missed_deadline(self) -> MissedDeadline | None:
        """The missed progress deadline that the workload reports during the rollout, if any."""
        if self.resized:
            return None  # a mere change of size is no rollout, and has no deadline
        changes = len(self.rollout.versions)
        return self.controller.missed_deadline(complete=self.complete, changes=changes)
