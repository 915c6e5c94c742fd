"""The entry point of every simulation: `run` carries out a change, and returns its `Result`.

A `Change` is a list of actions, such as "apply this Deployment, then wait until nothing moves".
`run` builds a `World`, the mutable state of the simulated cluster, from a snapshot, and takes the
actions while controllers, scheduler and kubelets react. Where Kubernetes leaves the order of events
open, `Choices` decides, so one call simulates one possible order.
"""

from collections import defaultdict
from collections.abc import Mapping, Sequence
from functools import cached_property, partial

from kschedx.base.overlay import compare_all_entries, updated_mapping
from kschedx.base.record import Record, replace
from kschedx.base.work import work_done
from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.replicaset import ReplicaSet
from kschedx.model.cluster.status.readiness import ready_since
from kschedx.model.snapshot.snapshot import Snapshot, key_of
from kschedx.replay.simulate import chance
from kschedx.replay.simulate.change import Action, Change
from kschedx.replay.simulate.control_plane import ControlPlane
from kschedx.replay.simulate.effect import Effect
from kschedx.replay.simulate.effect_reader import EffectReader
from kschedx.replay.simulate.events import SimulationEvent
from kschedx.replay.simulate.initial_state import InitialState
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.orders import Choices
from kschedx.replay.simulate.other_pods import UnrelatedPreemptions
from kschedx.replay.simulate.simulation import Simulation
from kschedx.replay.simulate.world import World


class Result(Record, dict=True):
    """A simulation that has ended, in one order of events."""

    change: Change
    simulation: Simulation
    action_results: tuple[object, ...] = ()
    """What the `perform` method of each action has returned, in the order of the actions."""
    work: int = 0
    """The computing effort of the actions, in the units of `base/work.py`."""

    @property
    def world(self) -> World:
        return self.simulation.world

    @cached_property
    def unrelated_preemptions(self) -> UnrelatedPreemptions:
        """The preemptions that would also happen without the change."""
        return UnrelatedPreemptions.of(self.world)

    @cached_property
    def events_caused_by_change(self) -> Sequence[SimulationEvent]:
        """The events that would not happen without the change."""
        return self.unrelated_preemptions.leave_out(self.world.events)

    @cached_property
    def effect_reader(self) -> EffectReader:
        """The object that computes the `effects` from the simulation's events."""
        return EffectReader(
            self.world, self.world.initial, self.world.target_workloads, self.unrelated_preemptions
        )

    def effect_reader_since(self, before: InitialState) -> EffectReader:
        """Return an `effect_reader` that compares the end with `before`, and not with the start.

        A fix edits the cluster before the simulation starts, and `before` is the cluster without
        it.
        """
        return (
            self.effect_reader
            if before is self.world.initial
            else replace(self.effect_reader, before=before)
        )

    @property
    def effects(self) -> tuple[Effect, ...]:
        """The effect on each workload that the change has touched, the worst first."""
        return self.effect_reader.effects

    @cached_property
    def snapshot(self) -> Snapshot:
        """The cluster at the end of the simulation."""
        pods = {key: _pod_for_snapshot(live) for key, live in self.world.store.pods.items()}
        return snapshot_of(self.world, pods)

    def continue_with(self, *actions: Action) -> Result:
        """Take further actions, and return a new result.

        Both results share one `world`, so this one is outdated afterwards.
        """
        work_before = work_done()
        ends = [action.perform(self.simulation) for action in actions]
        total_work = self.work + work_done() - work_before
        return Result(self.change, self.simulation, (*self.action_results, *ends), total_work)


def run(
    plane: ControlPlane, snapshot: Snapshot, change: Change, choices: Choices | None = None
) -> Result:
    """Take the actions of a change, while controllers, scheduler, kubelets and autoscalers react.

    `choices` selects the order of events. By default, it is the one most likely to fail.
    """
    world = _build_world(plane, snapshot, change, choices or Choices())
    simulation = Simulation(world)
    conditions = change.conditions
    for action in change.setup:
        action.perform(simulation)
    if conditions.queued_later is not None:
        world.queued_later = conditions.queued_later(world)
    simulation.start(conditions.is_queued_last)
    return Result(change, simulation).continue_with(*change.actions)


def snapshot_of(world: World, pods: Mapping[str, Pod]) -> Snapshot:
    """Return a snapshot of a simulation's present objects, with `pods` as its pods."""
    at_start = world.initial.store.workloads
    present = world.store.workloads
    changed = defaultdict[type[Object], dict[str, Object]](dict)
    removed = defaultdict[type[Object], list[str]](list)
    for owner in compare_all_entries(at_start, present):
        old, new = at_start.get(owner), present.get(owner)
        if old is not None and type(old) is not type(new):
            removed[type(old)].append(key_of(old))
        if new is not None:
            changed[type(new)][key_of(new)] = new
    for owner in sorted(world.deleted_workloads):
        if owner.kind == ReplicaSet.kind_name and not (owner in at_start or owner in present):
            removed[ReplicaSet].append(f"{owner.namespace}/{owner.name}")  # it was retired
    objects = dict(world.snapshot.objects)
    objects[Pod] = pods
    for kind, items in world.initial.workloads_by_kind.items():
        is_changed = kind in changed or kind in removed
        objects[kind] = (
            updated_mapping(items, changed[kind], removed[kind]) if is_changed else items
        )
    return replace(world.snapshot, objects=objects)


def _build_world(
    plane: ControlPlane, snapshot: Snapshot, change: Change, choices: Choices
) -> World:
    conditions = change.conditions
    timing = chance.timing_for(choices, conditions.timing)
    world = World(plane, snapshot, timing, policy=conditions.policy, choices=choices)
    world.watched.update(change.target_workloads, change.watched)
    world.target_workloads.update(change.target_workloads)
    world.recovery = conditions.recovery
    world.extra_pods_by_trigger = dict(conditions.extra_pods_by_trigger)
    world.outside_waits_never_end = conditions.outside_waits_never_end
    world.taken_by_undecided = conditions.taken_by_undecided
    world.keeps_first_order = conditions.keeps_first_order
    world.is_cut_off = conditions.is_cut_off
    world.syncs_ready_daemons = conditions.syncs_ready_daemons
    if conditions.never_ready is not None:
        world.never_ready = partial(conditions.never_ready, world)
    if conditions.is_held_back is not None:
        world.is_held_back = partial(conditions.is_held_back, world)
    chance.shuffle_equal_pods(world)
    return world


def _pod_for_snapshot(live: LivePod) -> Pod:
    """Return a simulated pod in the form in which a snapshot stores it.

    If the pod became Ready during the simulation, its outdated conditions and container statuses
    are removed, since they would say that it is not.
    """
    pod = live.pod
    if not live.ready or (pod.ready and ready_since(pod) is not None):
        return pod
    return replace(pod, status=replace(pod.status, conditions=(), container_statuses=()))
