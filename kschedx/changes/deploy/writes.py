"""Carries the writes of one command into a running simulation, whose controllers then react."""

from collections.abc import Callable, Iterator
from typing import Final

from kschedx.base.record import Record, field, replace
from kschedx.base.words import noun_and_names
from kschedx.changes.deploy.reloads import changes_data, reload_note, reloaded_by
from kschedx.changes.deploy.request import DeletedOwner, Request
from kschedx.model.api.core import Namespace, Service, ServiceAccount
from kschedx.model.api.horizontal_autoscaler import HorizontalPodAutoscaler
from kschedx.model.api.meta import Object, ObjectMeta
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod
from kschedx.model.api.policy import LimitRange, PodDisruptionBudget, ResourceQuota
from kschedx.model.api.scheduling import PriorityClass, RuntimeClass
from kschedx.model.api.selectors import may_match
from kschedx.model.api.storage import (
    PersistentVolume,
    PersistentVolumeClaim,
    PersistentVolumeStatus,
)
from kschedx.model.api.workloads.deployment import Deployment
from kschedx.model.api.workloads.job import CronJob
from kschedx.model.api.workloads.workload import PodOwner, Scalable, Workload
from kschedx.model.cluster.budgets import BudgetIndex
from kschedx.model.cluster.node_kinds import is_control_plane
from kschedx.model.cluster.ownership import Owner, users_of_template
from kschedx.model.cluster.references import ObjectName
from kschedx.model.cluster.revisions import with_restart_annotation
from kschedx.model.cluster.webhooks import selects
from kschedx.model.cluster.workload import has_failure_on_record
from kschedx.model.snapshot.admission.requirements import CONFIG_KINDS
from kschedx.model.snapshot.events import short_workloads
from kschedx.model.snapshot.kinds import BY_TYPE, scaled_kind
from kschedx.model.snapshot.snapshot import Contents, Snapshot, key_of
from kschedx.replay.apiserver.errors import RefusedError
from kschedx.replay.apiserver.write import Write
from kschedx.replay.simulate.change import Apply, DeleteWorkload, MarkNew, PutNode, RemoveNode
from kschedx.replay.simulate.controllers.kinds import controller_of
from kschedx.replay.simulate.controllers.statefulset_claims import follow_deletion_policy
from kschedx.replay.simulate.effect import BARE_POD
from kschedx.replay.simulate.events import RESYNC, Disruption
from kschedx.replay.simulate.kubelet import retry_starts
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.simulation import Simulation
from kschedx.replay.simulate.stopped_actors import stop_without_majority
from kschedx.replay.simulate.world import World

_DRAINS_FIRST: Final = "karpenter.sh/termination"
_KNOWN_FINALIZERS: Final = (
    _DRAINS_FIRST,
    "foregroundDeletion",
    "kubernetes.io/pv-protection",
    "kubernetes.io/pvc-protection",
    "service.kubernetes.io/load-balancer-cleanup",  # it goes once the load balancer is deleted
)
_OF_ADMISSION: Final = (LimitRange, Namespace, PriorityClass, ResourceQuota, ServiceAccount)


_COLLECTED: Final = (
    CronJob,
    HorizontalPodAutoscaler,
    LimitRange,
    PersistentVolumeClaim,
    PodDisruptionBudget,
    ResourceQuota,
    Service,
    ServiceAccount,
)
"""The kinds, besides pods and workloads, whose objects are deleted with their owner."""


class Writer(Record):
    """Makes the changes of one command in a simulation. Its lists are filled in."""

    simulation: Simulation
    request: Request
    grace_seconds: int | None = None
    amend: Callable[[Workload], Workload] | None = None
    """What an option makes of each workload that the command writes."""
    subjects: list[Owner] = field(default_factory=list)
    """The workloads that the command changes on purpose."""
    leaving_nodes: list[str] = field(default_factory=list)
    """The deleted nodes that Karpenter drains before it lets them go."""
    leaving: list[LivePod] = field(default_factory=list)
    """The pods that the command deletes, itself or with their workloads."""

    @property
    def _world(self) -> World:
        return self.simulation.world

    def write(self, write: Write) -> None:
        """Make one change. Raises RefusedError for a pod that admission refuses."""
        item = write.item
        if isinstance(item, Workload):
            self._workload(item, write)
        elif isinstance(item, Pod):
            self._pod(item, write)
        elif isinstance(item, Node):
            self._node(item, write)
        elif isinstance(item, PersistentVolumeClaim) and write.old is None:
            self._world.create_claims([item])
        elif write.new is None:
            self._delete_other(item)
        elif item.metadata.deletion_timestamp and not item.metadata.finalizers:
            self._remove_other(item)
        else:
            self._put_other(item, write)
        if isinstance(write.new, Service):
            pods = self._world.store.pods.in_namespace(item.namespace)
            if not any(live.ready and selects(write.new, live.pod) for live in pods):
                self.request.services_without_pods.append(key_of(item))
        if write.new is None and not (write.orphans or isinstance(item, Pod)):
            self._after_deletion(item)

    def write_unread(self) -> None:
        """Follow the command's writes to objects that the simulation does not hold."""
        world = self._world
        for deleted in self.request.deleted_owners:
            self._collect_garbage(deleted.owns)
            for item in list(world.store.workloads.values()):
                kind = BY_TYPE.get(type(item))
                if kind and not deleted.name and deleted.is_kind(kind.api_version, kind.kind):
                    self._workload(item, Write(item, None))
        for write in filter(changes_data, self.request.other_writes):
            self._reload(write)
        if self.request.rewritten or self.request.may_gain_objects:
            now = world.snapshot
            rewritten = {**now.rewritten, **self.request.rewritten}
            gaining = now.may_gain_objects | self.request.may_gain_objects
            world.cache.set_snapshot(replace(now, rewritten=rewritten, may_gain_objects=gaining))
            retry_starts(world)
        for kind_name, namespace, name in self.request.rewritten:
            if kind_name == ServiceAccount.kind_name:
                self._follow(ServiceAccount(metadata=ObjectMeta(name=name, namespace=namespace)))

    def _reload(self, write: Write) -> None:
        """Restart the workloads that ask Reloader for that, unless they roll out anyway."""
        rolled = {w.name for w in self.request.writes if w.starts_rollout or w.old is None}
        cluster = self._world.snapshot.with_objects(
            filter(None, map(self._world.store.workloads.get, self._world.subjects))
        )
        for item in reloaded_by(write, cluster):
            name = ObjectName.of(item)
            owner = Owner.of(item)
            if name not in rolled and owner in self._world.store.workloads:
                self._workload(
                    with_restart_annotation(item), Write(item, with_restart_annotation(item))
                )
                self.request.notes.append(reload_note(name, write.name))

    def _after_deletion(self, item: Object) -> None:
        name = ObjectName.of(item)
        kind = BY_TYPE.get(type(item))
        if held := [each for each in item.metadata.finalizers if each not in _KNOWN_FINALIZERS]:
            finalizers = noun_and_names("finalizer", held)
            self.request.doubt(f"{name} has the {finalizers}, which may keep it")
        if isinstance(item, PodOwner) and kind is not None:
            owner = DeletedOwner(f"{kind.kind}.{kind.groups[0]}", item.namespace, item.name)
            self._collect_garbage(owner.owns, item.namespace)

    def _collect_garbage(self, is_gone: Callable[[Object], bool], namespace: str = "") -> None:
        """Delete the objects that go with their owner or their namespace."""
        store = self._world.store
        for owner, item in list(store.workloads.items()):
            is_here = namespace in ("", owner.namespace) and owner in store.workloads
            if is_here and not store.parent_of(owner) and is_gone(item):
                self.write(Write(item, None))
        for live in list(store.pods.in_namespace(namespace) if namespace else store.pods.values()):
            if live.active and is_gone(live.pod):
                owner = store.workload_of(live) or Owner.of(live.pod)
                self._add_subject(owner)
                DeleteWorkload(owner).perform(self.simulation)
                self._delete_pod(live)
        for kind in _COLLECTED:
            for other in list(filter(is_gone, self._world.snapshot.all(kind).values())):
                self._delete_other(other)

    def _add_subject(self, owner: Owner) -> None:
        self.subjects.append(owner)
        self._world.subjects.add(owner)

    def _workload(self, item: Workload, write: Write) -> None:
        owner = Owner.of(item)
        if not write.changes_spec:
            stored = self._world.store.workloads[owner]
            self._world.store.put_workload(replace(stored, metadata=item.metadata))
            return
        self._add_subject(self._world.store.top_owner(owner))
        if users := users_of_template(item, self._world.initial.snapshot):
            self.request.doubt(
                f"the rollout of {ObjectName.of(users[0])}, which "
                "uses this template, is not simulated"
            )
        if write.orphans:
            self._world.forget_workload(owner)
            return
        if write.new is None:
            self.leaving.extend(self._world.store.pods_of_workload(owner))
            DeleteWorkload(owner).perform(self.simulation)
            return
        if isinstance(write.old, Workload) and write.old.claim_retention != item.claim_retention:
            follow_deletion_policy(self._world, item)
        was_resized = isinstance(write.old, Workload) and write.old.replicas != item.replicas
        if write.old is None or (item.runs_to_completion and was_resized):
            MarkNew((owner,)).perform(self.simulation)
        self._world.deleted_workloads.discard(owner)
        if self._world.store.parent_of(owner):  # its controller may act before its parent undoes it
            self._world.set_workload(item)
            controller_of(self._world, owner).sync()
        Apply((self.amend(item) if self.amend else item,)).perform(self.simulation)

    def _node(self, node: Node, write: Write) -> None:
        if write.new is None and _DRAINS_FIRST in node.metadata.finalizers:
            self.leaving_nodes.append(node.name)
            return
        if write.new is None:
            RemoveNode(node.name).perform(self.simulation)
            if is_control_plane(node):
                stop_without_majority(self._world)
            return
        put_node(node, write.old).perform(self.simulation)

    def _pod(self, pod: Pod, write: Write) -> None:
        world = self._world
        live = self._world.store.pods.get(pod.key)
        if pod.metadata.controller is None:
            self._add_subject(Owner(BARE_POD, pod.namespace, pod.name))
        if write.old is None:
            pod = world.admission.admit_pod(pod)
            if refusal := world.admission.refusal(world.views.of(pod), None):
                raise RefusedError(f"the API server refuses Pod {pod.key}: {refusal.message}")
            if pod.spec.node_name or not world.create(pod, None):
                self.request.doubt(f"the creation of pod {pod.key} is not simulated")
        elif live is not None and write.new is None:
            self._delete_pod(live)
        elif live is not None:
            self._update_pod(live, pod)

    def _delete_pod(self, live: LivePod) -> None:
        self.leaving.append(live)
        if live.terminating and self.grace_seconds == 0:
            self._world.remove(live.key)
        else:
            self._world.delete(live.key, by=Disruption.DELETED, grace_seconds=self.grace_seconds)

    def _update_pod(self, live: LivePod, pod: Pod) -> None:
        world = self._world
        owner = world.store.workloads.get(live.owner) if live.owner else None
        if owner and pod.labels != live.pod.labels and not may_match(owner.selector, pod.labels):
            self.request.doubt(
                f"it takes pod {pod.key} from its controller, which is not simulated"
            )
        was_held = live.pod.holding_finalizers
        live = world.update_pod(live, pod)
        self.simulation.disruption.rewrite(pod.namespace)
        if live.terminating and was_held and not world.is_dead(live.node):
            world.remove(live.key)
        elif not (live.node or live.terminal):
            world.queue.remove(live.key)
            world.enqueue(live)

    def _put_other(self, item: Object, write: Write) -> None:
        if isinstance(item, PodDisruptionBudget):
            self.simulation.disruption.rewrite(item.namespace, [item])
            return
        if isinstance(item, PersistentVolume) and write.old is None:
            item = replace(item, status=PersistentVolumeStatus(phase="Available"))
        self._world.set_objects([item])
        self._follow(item)
        claims = self._world.snapshot.all(PersistentVolumeClaim).values()
        # The labels of a volume matter only to a claim that selects volumes by them.
        unbound = (
            claim
            for claim in claims
            if not claim.spec.volume_name and (write.changes_spec or claim.spec.selector)
        )
        if isinstance(item, PersistentVolume) and (claim := next(unbound, None)):
            self.request.doubt(f"whether {ObjectName.of(claim)} binds to it is not simulated")
        if isinstance(item, HorizontalPodAutoscaler):
            for target in self._within_limits(item):
                self._workload(target, Write(self._world.store.workloads[Owner.of(target)], target))

    def _within_limits(self, scaler: HorizontalPodAutoscaler) -> Iterator[Workload]:
        """Yield the autoscaler's workload, if its replicas must change to be within the limits."""
        reference = scaler.spec.scale_target_ref
        item = self._world.store.workloads.get(
            Owner(scaled_kind(reference), scaler.namespace, reference.name)
        )
        if isinstance(item, Scalable) and item.replicas:
            replicas = max(scaler.minimum, min(item.replicas, scaler.maximum))
            yield from [item.with_replicas(replicas)] if replicas != item.replicas else []

    def _delete_other(self, item: Object) -> None:
        world = self._world
        if self._is_in_use(item):
            metadata = replace(item.metadata, deletion_timestamp=world.timestamp())
            world.set_objects([replace(item, metadata=metadata)])
            return
        if isinstance(item, Namespace):
            self._collect_garbage(lambda each: each.namespace == item.name, item.name)
            self.request.rewritten.update(
                {(kind, item.name, ""): Contents(exists=False) for kind in CONFIG_KINDS}
            )
        self._remove_other(item)

    def _remove_other(self, item: Object) -> None:
        world = self._world
        if world.snapshot.get(type(item), key_of(item)) is None:
            return  # it has gone with its owner
        world.cache.set_snapshot(world.snapshot.without_object(type(item), key_of(item)))
        if isinstance(item, PodDisruptionBudget):
            world.budgets = BudgetIndex(world.snapshot.all(PodDisruptionBudget))
        self._follow(item)

    def _is_in_use(self, item: Object) -> bool:
        """Return whether a finalizer keeps a claim for its pod, or a volume for its claim."""
        if isinstance(item, PersistentVolumeClaim):
            return self._world.store.user_of(item) is not None
        claims = self._world.snapshot.all(PersistentVolumeClaim).values()
        return isinstance(item, PersistentVolume) and any(
            each.spec.volume_name == item.name for each in claims
        )

    def _follow(self, item: Object) -> None:
        """Let admission, blocked controllers and waiting pods see a changed object."""
        world = self._world
        world.admission.follow(world.snapshot)
        if isinstance(item, ServiceAccount):
            if world.snapshot.get(ServiceAccount, key_of(item)):
                world.starts.created_accounts.add(key_of(item))
            retry_starts(world)
        world.last_change = world.pods_changed_at = world.now
        for namespace in sorted({owner.namespace for owner in world.blocked.reasons}):
            for owner, at in world.blocked.plan_retries(namespace, world.now, world.choose):
                world.event_queue.add(at, RESYNC, owner)
        for short in _lacking_pods(world.initial.snapshot):
            if (owner := Owner.of(short)) in world.store.workloads and _may_refuse(item, short):
                world.watched.add(world.store.top_owner(owner))
                world.dirty[owner] = None
        for key in [] if isinstance(item, _OF_ADMISSION) else sorted(world.cache.waiting):
            world.queue.remove(key)
            world.enqueue(world.store.pods[key])


def put_node(node: Node, old: Object | None) -> PutNode:
    """Return the step that writes a node, with the taint that follows from a cordon."""
    if isinstance(old, Node) and old.spec.unschedulable != node.spec.unschedulable:
        node = node.with_cordon(unschedulable=node.spec.unschedulable)
    return PutNode(node)


def _lacking_pods(snapshot: Snapshot) -> list[Workload]:
    """Return the workloads whose controllers have not created all their pods."""
    parents = snapshot.all(Deployment).values()
    return [*short_workloads(snapshot), *(d for d in parents if has_failure_on_record(snapshot, d))]


def _may_refuse(item: Object, workload: Workload) -> bool:
    """Return whether admission reads this object for the pods of a workload."""
    spec = workload.template.spec
    if isinstance(item, PriorityClass | RuntimeClass):
        return item.name in (spec.priority_class_name, spec.runtime_class_name)
    return isinstance(item, _OF_ADMISSION) and workload.namespace == (item.namespace or item.name)
