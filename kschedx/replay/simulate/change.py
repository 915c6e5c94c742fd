"""The input of a simulation: a `Change`, which is a list of actions that are done to a cluster.

For example, a rollout is `Apply` with the new Deployment, followed by `Settle`, which lets the
controllers, the scheduler and the kubelets react. Drains, deployments of manifests and tests of a
fix differ from that only in their actions. This file has the common actions. A more elaborate one,
such as a drain, is a subclass of `Action` in the module that simulates it.
"""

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
from kschedx.model.cluster.workloads.ownership import Owner, template_of
from kschedx.replay.engine.causes.simulation import Deleted
from kschedx.replay.simulate import nodes
from kschedx.replay.simulate.conditions import Conditions
from kschedx.replay.simulate.events import CLIENT, Disruption
from kschedx.replay.simulate.simulation import Simulation
from kschedx.replay.simulate.taint_eviction import evicting_taints, plan_evictions
from kschedx.replay.simulate.world import World


class Action(Record):
    """One thing that a person or a program does to the cluster."""

    def perform(self, simulation: Simulation) -> object:
        """Carry out the action. Return its entry in `Result.action_results`, usually None."""
        raise NotImplementedError


class Change(Record):
    """The actions of one simulation, and the conditions under which they are taken."""

    actions: tuple[Action, ...]
    target_workloads: frozenset[Owner] = frozenset()
    """The workloads that the actions change on purpose. Their lost pods do not count as harm."""
    watched: frozenset[Owner] = frozenset()
    """Workloads besides the `target_workloads` for whose pods other orders of events are tried."""
    conditions: Conditions = Conditions()
    setup: tuple[Action, ...] = ()
    """Actions that are taken first, before the scheduler has tried any pod that is Pending."""


class Settle(Action):
    """Run the simulation until nothing changes any more, or until `until` returns True."""

    until: Callable[[World], bool] | None = None

    def perform(self, simulation: Simulation) -> None:
        until = None if self.until is None else partial(self.until, simulation.world)
        simulation.run(until)


class Wait(Action):
    """Run the simulation for a number of seconds."""

    seconds: Seconds

    def perform(self, simulation: Simulation) -> None:
        world = simulation.world
        end_time = world.now + self.seconds
        # The clock only advances to the next event, so plan one that does nothing.
        world.event_queue.add(end_time, CLIENT, lambda: None)
        simulation.run(until=lambda: world.now >= end_time)


class Apply(Action):
    """Create or change workloads, in this order."""

    workloads: tuple[Workload, ...]
    deletes_old_pods: bool = False
    """Whether somebody deletes the old pods of a workload with the strategy OnDelete.

    Pods that are not Ready are deleted at once, and the others one at a time.
    """

    def perform(self, simulation: Simulation) -> None:
        world = simulation.world
        to_apply = list[Workload]()
        unready_old_pods = []
        for workload in self.workloads:
            owner = Owner.of(workload)
            if self.deletes_old_pods and waits_for_deletion(
                workload, world.store.workloads.get(owner)
            ):
                unready_old_pods += [live for live in world.store.pods_of(owner) if not live.ready]
                to_apply.append(workload.one_pod_at_a_time())
            else:
                to_apply.append(workload)
        simulation.apply_workloads(to_apply)
        for live in unready_old_pods:
            # The controller may have replaced the pod already, with a pod of the same name.
            current = world.store.pods.get(live.key)
            if current is not None and current.uid == live.uid:
                world.delete(live.key, why=Deleted.OLD_AND_NOT_READY.of())


class Resync(Action):
    """Let a workload's controllers try again, as they do after a refusal from before the start."""

    owner: Owner

    def perform(self, simulation: Simulation) -> None:
        world = simulation.world
        if self.owner in world.store.workloads:  # an earlier step may have deleted it
            for owner in world.store.with_replica_sets(self.owner):
                world.dirty[owner] = None
        simulation.run(None)


class MarkNew(Action):
    """Treat workloads as just created. A Job then creates all its pods, and not only lost ones."""

    owners: tuple[Owner, ...]

    def perform(self, simulation: Simulation) -> None:
        simulation.world.new_workloads.update(self.owners)


class DeleteWorkload(Action):
    """Delete a workload. The garbage collector deletes its ReplicaSets and pods."""

    owner: Owner

    def perform(self, simulation: Simulation) -> None:
        world = simulation.world
        # Delete the pods first, so that their events can still look up the workload.
        for live in world.store.pods_of_workload(self.owner):
            world.delete(live.key, why=Deleted.WITH_OWNER.of())
        if item := world.store.workloads.get(self.owner):
            world.load_history(item)
        for owner in reversed(world.store.with_replica_sets(self.owner)):
            world.forget_workload(owner)


class CreatePod(Action):
    """Create a pod without a controller. The pod must already have its UID and its defaults."""

    pod: Pod

    def perform(self, simulation: Simulation) -> None:
        simulation.world.create_pod(self.pod, None)


class CreateClaims(Action):
    """Create the PersistentVolumeClaims that do not exist yet."""

    claims: tuple[PersistentVolumeClaim, ...]

    def perform(self, simulation: Simulation) -> None:
        simulation.world.create_claims(self.claims)


class DeletePods(Action):
    """Delete pods by their "namespace/name", without regard to their disruption budgets."""

    keys: tuple[str, ...]

    def perform(self, simulation: Simulation) -> None:
        for key in self.keys:
            simulation.world.delete(key, by=Disruption.DELETED)


class EvictByTaints(Action):
    """Evict the pods that the snapshot's NoExecute taints would evict, and let all settle."""

    def perform(self, simulation: Simulation) -> None:
        world = simulation.world
        for live in world.initial.evicted_by_taints:
            world.delete(live.key, why=Deleted.BY_TAINT.of(live.node), by=Disruption.TAINTED)
        simulation.run()


class Cordon(Action):
    """Mark nodes as unschedulable."""

    names: tuple[str, ...]

    def perform(self, simulation: Simulation) -> None:
        for name in self.names:
            nodes.cordon(simulation.world, name)


class Uncordon(Action):
    """Let a cordoned node take pods."""

    name: str

    def perform(self, simulation: Simulation) -> None:
        nodes.uncordon(simulation.world, simulation.world.cluster.nodes[self.name].node)


class PutNode(Action):
    """Create or change a node. A NoExecute taint evicts the pods that do not tolerate it."""

    node: Node

    def perform(self, simulation: Simulation) -> None:
        world = simulation.world
        old = world.cache.node(self.node.name)
        nodes.write(world, self.node)
        if old is None or evicting_taints(old.node) != evicting_taints(self.node):
            plan_evictions(world, self.node)


class RemoveNode(Action):
    """Delete a node. The garbage collector deletes its pods."""

    name: str

    def perform(self, simulation: Simulation) -> None:
        nodes.remove(simulation.world, self.name)


def waits_for_deletion(item: Object, before: Object | None) -> TypeGuard[Rollable]:
    """Return whether a workload has a new template, but replaces only pods that are deleted.

    That is the update strategy OnDelete. `before` is the workload's previous version, if any.
    """
    is_on_delete = isinstance(item, Rollable) and not item.replaces_pods
    return is_on_delete and before is not None and template_of(before) != template_of(item)
