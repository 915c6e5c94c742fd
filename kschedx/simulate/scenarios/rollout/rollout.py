"""Rollout: a change of a workload, simulated to its end, and how far it gets."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import cached_property
from itertools import pairwise

from kschedx.api.pod import Pod
from kschedx.api.record import Record, field
from kschedx.api.workloads.workload import Rollable, Workload
from kschedx.cluster.attachments import AttachedElsewhere
from kschedx.cluster.clock import Timing
from kschedx.cluster.ownership import Owner
from kschedx.cluster.pod_creation import QuotaRefusal
from kschedx.simulate.autoscaler import doubt_missing_nodes
from kschedx.simulate.control_plane import ControlPlane
from kschedx.simulate.controllers.controller import Controller, MissedDeadline
from kschedx.simulate.controllers.kinds import controller_of
from kschedx.simulate.controllers.templates import without_hash
from kschedx.simulate.events import Event
from kschedx.simulate.live_pod import LivePod
from kschedx.simulate.orders import Choices
from kschedx.simulate.scenarios.rollout.on_delete import change_and_delete
from kschedx.simulate.simulation import Simulation
from kschedx.simulate.world import TODAY, SchedulingPolicy, World
from kschedx.snapshot.snapshot import Snapshot


class Rollout(Record):
    """A change of a workload, and the conditions under which it rolls out."""

    control_plane: ControlPlane
    snapshot: Snapshot
    steps: Sequence[Rollable]
    """The changed workload. Each further version is written once nothing happens any more."""
    timing: Timing = field(default_factory=Timing)
    policy: SchedulingPolicy = TODAY
    never_ready: bool = False
    """Pods of the first step's template never become Ready."""
    also: tuple[Workload, ...] = ()
    """Other workloads that change together with the first step, in this order. The workload itself
    can be among them; otherwise it is the first."""
    arrivals: Mapping[str, Pod] = field(default_factory=dict)
    """New pods without a controller, by the key of the pod that stops at the same moment."""
    deletes_old_pods: bool = False
    """Somebody deletes the pods of a changed set with the strategy OnDelete, one by one."""

    @property
    def owner(self) -> Owner:
        return Owner.of(self.steps[0])

    @property
    def first_changes(self) -> tuple[Workload, ...]:
        """The first step and the others, in the order in which they are written."""
        first = self.steps[0]
        if not any(Owner.of(item) == self.owner for item in self.also):
            return (first, *self.also)
        return tuple(first if Owner.of(item) == self.owner else item for item in self.also)

    def simulate(self, choices: Choices | None = None) -> SimulatedRollout:
        """Simulate one order of events, by default the least favourable one."""
        choices = choices or Choices()
        world = World(
            self.control_plane, self.snapshot, self.timing, policy=self.policy, choices=choices
        )
        if self.never_ready:
            world.never_ready = self._never_ready(world)
        world.arrivals = dict(self.arrivals)
        world.watched.update(map(Owner.of, self.first_changes))
        simulation = Simulation(world)
        simulation.start()
        change = change_and_delete if self.deletes_old_pods else Simulation.change
        change(simulation, self.first_changes)
        simulation.run()
        simulated = SimulatedRollout(self, choices, world, simulation.settled)
        for before, step in pairwise(self.steps):
            resized = before.template == step.template and simulated.complete
            simulation.wait()
            change(simulation, (step,))
            simulation.run()
            simulated = SimulatedRollout(self, choices, world, simulation.settled, resized)
        if world.autoscaling is not None and not simulated.complete:
            doubt_missing_nodes(world, simulated.pods)
        return simulated

    def _never_ready(self, world: World) -> Callable[[LivePod], bool]:
        """Whether a pod is made from the first step's template, however late it gets a node."""
        template = without_hash(self.steps[0].template)

        def never_ready(live: LivePod) -> bool:
            if live.owner is None or world.store.workload_of(live) != self.owner:
                return False
            return controller_of(world, self.owner).has_template(live, template)

        return never_ready


class SimulatedRollout(Record, dict=True):
    """The end of one simulated rollout."""

    rollout: Rollout
    choices: Choices
    world: World
    """Must not change any more."""
    settled: bool
    """False if events would repeat without end."""
    resized: bool = False
    """The last step changes the size of a workload whose rollout was complete."""

    @property
    def owner(self) -> Owner:
        return self.rollout.owner

    @property
    def events(self) -> Sequence[Event]:
        return self.world.events

    @property
    def item(self) -> Rollable:
        """The last version of the workload that was written."""
        return self.rollout.steps[-1]

    @property
    def controller(self) -> Controller[Workload]:
        return controller_of(self.world, self.owner)

    @cached_property
    def pods(self) -> tuple[LivePod, ...]:
        """The workload's pods that have not ended."""
        pods = self.world.store.pods_of_workload(self.owner)
        return tuple(live for live in pods if not live.terminal)

    @cached_property
    def new(self) -> tuple[LivePod, ...]:
        """Its pods of the newest revision."""
        return tuple(self.controller.updated_pods(self.pods))

    @cached_property
    def old(self) -> tuple[LivePod, ...]:
        return tuple(live for live in self.pods if live not in self.new)

    def _available(self, live: LivePod) -> bool:
        return live.available(self.item.min_ready_seconds, self.world.now)

    @cached_property
    def not_ready(self) -> tuple[LivePod, ...]:
        """Pods that are being deleted, not Ready, or not for long enough."""
        return tuple(p for p in self.pods if p.terminating or not self._available(p))

    @cached_property
    def wanted(self) -> int:
        """How many pods the workload should have."""
        return self.controller.desired_pods()

    @cached_property
    def updated(self) -> int:
        """How many new pods are available."""
        return sum(live.active and self._available(live) for live in self.new)

    @property
    def only_counted(self) -> int:
        """How many more pods it wants than are simulated, if all of these have a node."""
        waits = any(not live.node for live in self.pods)
        return 0 if waits else self.world.not_simulated(self.owner)

    @property
    def complete(self) -> bool:
        return self.updated == self.wanted == len(self.pods)

    @property
    def succeeds(self) -> bool:
        """It completes, or goes as far as the workload's own strategy lets it."""
        return self.complete or bool(self.held_by)

    @cached_property
    def held_by(self) -> str:
        """The setting of the workload that keeps old pods, if that is all that does."""
        if self.complete:
            return ""
        healthy = not self.not_ready and len(self.pods) == self.wanted
        return self.controller.held_by(self.old, healthy=healthy)

    @property
    def refusals(self) -> Iterator[QuotaRefusal]:
        """What quotas refuse to the workload."""
        reasons = self.world.blocked.reasons
        own = self.world.store.with_replica_sets(self.owner)
        return (reasons[owner] for owner in sorted(own) if owner in reasons)

    def waits_for(self, live: LivePod) -> tuple[AttachedElsewhere, ...]:
        """The volumes that keep a pod from starting on its node."""
        return self.world.attachments.elsewhere(live.pod, self.world.snapshot) if live.node else ()

    @cached_property
    def missed_deadline(self) -> MissedDeadline | None:
        """The moment at which the workload reports that its rollout makes no progress, if any."""
        if self.resized:
            return None
        changes = len(self.rollout.steps)
        return self.controller.missed_deadline(complete=self.complete, changes=changes)
