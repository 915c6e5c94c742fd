"""Change: what is done to a simulated cluster, as steps in their order.

A rollout, a drain, the manifests of `check`, `--with` and a fix differ only in their steps. A step
that needs more than these, such as a drain, is a subclass of `Step` beside its scenario.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import TypeGuard

from kschedx.base.record import Record
from kschedx.model.api.meta import Object
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod
from kschedx.model.api.storage import PersistentVolumeClaim
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.clock import Seconds
from kschedx.model.cluster.ownership import Owner, template_of
from kschedx.replay.engine.causes.simulation import Deleted
from kschedx.replay.simulate import nodes
from kschedx.replay.simulate.conditions import Conditions
from kschedx.replay.simulate.events import CLIENT, Disruption
from kschedx.replay.simulate.simulation import Simulation
from kschedx.replay.simulate.taint_eviction import evicting_taints, plan_evictions
from kschedx.replay.simulate.world import World


class Step(Record):
    """One thing that a person or a program does to the cluster."""

    def perform(self, simulation: Simulation) -> object:
        """Carry out the step, and return how it ended if there is anything to tell."""
        raise NotImplementedError


class Change(Record):
    """The steps of one simulation, and the conditions under which they are taken."""

    steps: tuple[Step, ...]
    subjects: frozenset[Owner] = frozenset()
    """The workloads that the steps change on purpose. What these lose is no harm to others."""
    watched: frozenset[Owner] = frozenset()
    """Further workloads for whose pods other orders of events are tried."""
    conditions: Conditions = Conditions()
    setup: tuple[Step, ...] = ()
    """The steps before the scheduler has tried any waiting pod."""


class Settle(Step):
    """Wait until nothing moves any more, or until a condition holds."""

    until: Callable[[World], bool] | None = None

    def perform(self, simulation: Simulation) -> None:
        simulation.run(self.until and partial(self.until, simulation.world))


class Wait(Step):
    """Let so many seconds pass."""

    seconds: Seconds

    def perform(self, simulation: Simulation) -> None:
        world = simulation.world
        then = world.now + self.seconds
        world.event_queue.add(then, CLIENT, lambda: None)
        simulation.run(until=lambda: world.now >= then)


class Apply(Step):
    """Create or change workloads, in this order."""

    workloads: tuple[Workload, ...]
    deletes_old_pods: bool = False
    """Whether somebody deletes the old pods of a workload with the strategy OnDelete.

    Those that are not Ready are deleted at once, and the others one at a time.
    """

    def perform(self, simulation: Simulation) -> None:
        world = simulation.world
        written = list[Workload]()
        not_ready = []
        for item in self.workloads:
            owner = Owner.of(item)
            if self.deletes_old_pods and waits_for_deletion(item, world.store.workloads.get(owner)):
                not_ready += [live for live in world.store.pods_of(owner) if not live.ready]
                written.append(item.one_pod_at_a_time())
            else:
                written.append(item)
        simulation.apply_workloads(written)
        for live in not_ready:
            if (current := world.store.pods.get(live.key)) is not None and current.uid == live.uid:
                world.delete(live.key, why=Deleted.OLD_AND_NOT_READY.of())


class MarkNew(Step):
    """Treat workloads as just created. A Job then creates all its pods, and not only lost ones."""

    owners: tuple[Owner, ...]

    def perform(self, simulation: Simulation) -> None:
        simulation.world.new_workloads.update(self.owners)


class DeleteWorkload(Step):
    """Delete a workload. The garbage collector deletes its ReplicaSets and pods."""

    owner: Owner

    def perform(self, simulation: Simulation) -> None:
        world = simulation.world
        for live in world.store.pods_of_workload(self.owner):  # while their events can name it
            world.delete(live.key, why=Deleted.WITH_OWNER.of())
        for owner in reversed(world.store.with_replica_sets(self.owner)):
            world.forget_workload(owner)


class CreatePod(Step):
    """Create a pod that has no controller, and has been admitted."""

    pod: Pod

    def perform(self, simulation: Simulation) -> None:
        simulation.world.create(self.pod, None)


class CreateClaims(Step):
    """Create the PersistentVolumeClaims that do not exist yet."""

    claims: tuple[PersistentVolumeClaim, ...]

    def perform(self, simulation: Simulation) -> None:
        simulation.world.create_claims(self.claims)


class DeletePods(Step):
    """Delete pods, whatever their budgets allow."""

    keys: tuple[str, ...]

    def perform(self, simulation: Simulation) -> None:
        for key in self.keys:
            simulation.world.delete(key, by=Disruption.DELETED)


class EvictByTaints(Step):
    """Wait until the NoExecute taints that nodes have now have evicted their pods."""

    def perform(self, simulation: Simulation) -> None:
        world = simulation.world
        for live in world.initial.evicted_by_taints:
            world.delete(live.key, why=Deleted.BY_TAINT.of(live.node), by=Disruption.TAINTED)
        simulation.run()


class Cordon(Step):
    """Mark nodes as unschedulable."""

    names: tuple[str, ...]

    def perform(self, simulation: Simulation) -> None:
        for name in self.names:
            nodes.cordon(simulation.world, name)


class Uncordon(Step):
    """Let a cordoned node take pods."""

    name: str

    def perform(self, simulation: Simulation) -> None:
        nodes.uncordon(simulation.world, simulation.world.cluster.nodes[self.name].node)


class PutNode(Step):
    """Create or change a node. A NoExecute taint evicts the pods that do not tolerate it."""

    node: Node

    def perform(self, simulation: Simulation) -> None:
        world = simulation.world
        old = world.cache.node(self.node.name)
        nodes.write(world, self.node)
        if old is None or evicting_taints(old.node) != evicting_taints(self.node):
            plan_evictions(world, self.node)


class RemoveNode(Step):
    """Delete a node. The garbage collector deletes its pods."""

    name: str

    def perform(self, simulation: Simulation) -> None:
        nodes.remove(simulation.world, self.name)


def waits_for_deletion(item: Object, before: Object | None) -> TypeGuard[Rollable]:
    """Whether a workload has a new template, but replaces its pods only when they are deleted."""
    on_delete = isinstance(item, Rollable) and not item.replaces_pods
    return on_delete and before is not None and template_of(before) != template_of(item)
