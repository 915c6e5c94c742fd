"""Carries the writes of one command into a running simulation, whose controllers then react.

The simulated API server has already accepted these writes. This module adds what Kubernetes does
next. For example, a deleted Namespace takes its workloads along, a new HorizontalPodAutoscaler
scales its workload, and a raised quota lets a controller retry its pods. An effect that is not
simulated is noted in the command's `Request` as a doubt.

The `World` is the state of the simulation, and a `LivePod` is a pod in it.
"""

from collections.abc import Callable
from typing import Final

from kschedx.base.caching import cached_for_last
from kschedx.base.record import Record, field, replace
from kschedx.base.words import noun_and_names
from kschedx.changes.deploy.device_claims import doubts_about_device_claim
from kschedx.changes.deploy.reloads import changes_data, reload_note, workloads_reloaded_by
from kschedx.changes.deploy.request import DeletedOwner, RefusedPodError, Request
from kschedx.changes.verdicts.doubt_subject import Uncertainty
from kschedx.model.api.core import Namespace, Service, ServiceAccount
from kschedx.model.api.horizontal_autoscaler import HorizontalPodAutoscaler
from kschedx.model.api.meta import Object, ObjectMeta
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod
from kschedx.model.api.policy import LimitRange, PodDisruptionBudget, ResourceQuota
from kschedx.model.api.scheduling import PriorityClass, RuntimeClass
from kschedx.model.api.selectors import may_match
from kschedx.model.api.storage import (
    WAIT_FOR_FIRST_CONSUMER,
    PersistentVolume,
    PersistentVolumeClaim,
    PersistentVolumeStatus,
    StorageClass,
)
from kschedx.model.api.workloads.job import CronJob
from kschedx.model.api.workloads.workload import PodOwner, Scalable, Workload
from kschedx.model.cluster.admission.webhooks import selects
from kschedx.model.cluster.nodes.node_kinds import is_control_plane
from kschedx.model.cluster.storage.storage_classes import driver_of, is_static, lacks_driver
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.budgets import BudgetIndex
from kschedx.model.cluster.workloads.ownership import Owner, users_of_template
from kschedx.model.cluster.workloads.revisions import with_restart
from kschedx.model.cluster.workloads.scalers import workload_scaled_by
from kschedx.model.snapshot.admission.requirements import CONFIG_KINDS
from kschedx.model.snapshot.kinds import BY_TYPE, LINK_ENDS
from kschedx.model.snapshot.snapshot import ConfigContents, key_of
from kschedx.replay.apiserver.objects.version import Version
from kschedx.replay.apiserver.write import Deleted, Stored, Write, orphans_dependents
from kschedx.replay.simulate.change import Apply, DeleteWorkload, MarkNew, PutNode, RemoveNode
from kschedx.replay.simulate.controllers.kinds import controller_of
from kschedx.replay.simulate.controllers.persistent_volumes import (
    bind_immediate_claims,
    claims_for_class,
    claims_for_volume,
)
from kschedx.replay.simulate.effect import BARE_POD
from kschedx.replay.simulate.events import RESYNC, Disruption
from kschedx.replay.simulate.kubelet import retry_starts
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.resting_controllers import workloads_with_uncreated_pods
from kschedx.replay.simulate.simulation import Simulation
from kschedx.replay.simulate.stopped_actors import stop_without_majority
from kschedx.replay.simulate.world import World
lazy from kschedx.changes.deploy.link_ends import with_link_ends

_KARPENTER_FINALIZER: Final = "karpenter.sh/termination"
"""The finalizer with which Karpenter keeps a deleted node until it has drained it."""
_KNOWN_FINALIZERS: Final = (
    _KARPENTER_FINALIZER,
    "foregroundDeletion",
    "kubernetes.io/pv-protection",
    "kubernetes.io/pvc-protection",
    "resource.kubernetes.io/delete-protection",  # it goes once no pod has reserved the claim
    "service.kubernetes.io/load-balancer-cleanup",  # it goes once the load balancer is deleted
)
"""The finalizers whose effect is simulated or harmless. Any other may keep an object forever."""
_ADMISSION_KINDS: Final = (LimitRange, Namespace, PriorityClass, ResourceQuota, ServiceAccount)
"""The kinds that admission reads to decide whether a new pod may be created."""


_GARBAGE_COLLECTED_KINDS: Final = (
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


class SimulationWriter(Record):
    """Makes the changes of one command in a simulation, and lists what they affect."""

    simulation: Simulation
    request: Request
    grace_seconds: int | None = None
    """The grace period for the pods that the command deletes; None for that of each pod."""
    amend: Callable[[Workload], Workload] | None = None
    """A function with which a fix that is being tested changes each written workload."""
    changed_workloads: list[Owner] = field(default_factory=list)
    """The workloads that the command changes on purpose."""
    leaving_nodes: list[str] = field(default_factory=list)
    """The deleted nodes that Karpenter drains before it lets them go."""
    leaving_pods: list[LivePod] = field(default_factory=list)
    """The pods that the command deletes, directly or together with their workloads."""

    @property
    def _world(self) -> World:
        return self.simulation.world

    def write(self, write: Write) -> None:
        """Make one change. Raises RefusedPodError for a pod that admission refuses."""
        item = write.item
        self.request.doubts.extend(doubts_about_device_claim(write, self._world))
        if isinstance(item, Workload):
            self._write_workload(item, write)
        elif isinstance(item, Pod):
            self._write_pod(item, write)
        elif isinstance(item, Node):
            self._write_node(item, write)
        elif isinstance(item, PersistentVolumeClaim) and write.before.typed_object is None:
            self._world.create_claims([item])
            self._react_to(item)
        elif isinstance(write, Deleted):
            self._delete_other(item)
        elif item.metadata.deletion_timestamp and not item.metadata.finalizers:
            # The write removes the last finalizer of an object that is being deleted.
            self._remove_other(item)
        else:
            self._put_other(item, write)
        if isinstance(write.after.typed_object, Service):
            pods = self._world.store.pods.in_namespace(item.namespace)
            if not any(live.ready and selects(write.after.typed_object, live.pod) for live in pods):
                self.request.services_without_pods.append(key_of(item))
        if isinstance(write, Deleted) and not (orphans_dependents(write) or isinstance(item, Pod)):
            self._after_deletion(item)

    def apply_untracked_writes(self) -> None:
        """Apply the effects of the command's writes to untracked objects, such as Secrets."""
        world = self._world
        for deleted in self.request.deleted_owners:
            self._collect_garbage(deleted.owns)
            # Without a name, all objects of a kind are deleted, and that may be a kind of workload.
            for item in list(world.store.workloads.values()):
                kind = BY_TYPE.get(type(item))
                if kind and not deleted.name and deleted.is_kind(kind.api_version, kind.kind):
                    self._write_workload(item, Deleted(Version(item)))
        if self.request.link_ends:
            world.cache.set_snapshot(with_link_ends(world.snapshot, self.request.link_ends))
        for write in filter(changes_data, self.request.untracked_writes):
            self._restart_as_reloader(write)
        if self.request.written_configs or self.request.config_makers:
            snapshot = world.snapshot
            rewritten = {**snapshot.written_configs, **self.request.written_configs}
            makers = snapshot.config_makers | self.request.config_makers
            world.cache.set_snapshot(
                replace(snapshot, written_configs=rewritten, config_makers=makers)
            )
            retry_starts(world)  # a pod that has lacked a ConfigMap or Secret may start now
            supplied = world.initial.unready_pods.pods_unblocked_in(world.snapshot)
            self.request.pods_given_config.extend(live.key for live in supplied)
            world.watched.update(filter(None, map(world.initial.store.workload_of, supplied)))
        for kind_name, namespace, name in self.request.written_configs:
            if kind_name == ServiceAccount.kind_name:
                self._react_to(ServiceAccount(metadata=ObjectMeta(name=name, namespace=namespace)))

    def _restart_as_reloader(self, write: Write) -> None:
        """Restart workloads as Stakater's Reloader does when a ConfigMap or Secret changes.

        A workload that the command creates or rolls out anyway is skipped.
        """
        world = self._world
        getting_new_pods = {
            other.name
            for other in self.request.writes
            if other.starts_rollout or other.before.typed_object is None
        }
        # The workloads that the script has changed must be seen in their current versions.
        changed_workloads = filter(None, map(world.store.workloads.get, world.target_workloads))
        cluster = world.snapshot.with_objects(changed_workloads)
        for item in workloads_reloaded_by(write, cluster):
            name = ObjectName.of(item)
            owner = Owner.of(item)
            if name not in getting_new_pods and owner in world.store.workloads:
                restarted = with_restart(item)
                self._write_workload(restarted, Stored(Version(item), Version(restarted)))
                self.request.notes.append(reload_note(name, write.name))

    def _after_deletion(self, item: Object) -> None:
        """Note the finalizers that may keep a deleted object, and delete what the object owns."""
        name = ObjectName.of(item)
        kind = BY_TYPE.get(type(item))
        unknown_finalizers = [
            finalizer
            for finalizer in item.metadata.finalizers
            if finalizer not in _KNOWN_FINALIZERS
        ]
        if unknown_finalizers:
            finalizers = noun_and_names("finalizer", unknown_finalizers)
            self.request.add_doubt(
                f"{name} has the {finalizers}, which may keep it",
                subject=Uncertainty.FINALIZERS.of(name, *unknown_finalizers),
            )
        if isinstance(item, PodOwner) and kind is not None:
            owner = DeletedOwner(f"{kind.kind}.{kind.groups[0]}", item.namespace, item.name)
            self._collect_garbage(owner.owns, item.namespace)

    def _collect_garbage(self, is_garbage: Callable[[Object], bool], namespace: str = "") -> None:
        """Delete the objects that go with their owner or their namespace, as `is_garbage` tells.

        `namespace` limits the search for workloads and pods. If it is empty, all are searched.
        """
        store = self._world.store
        for owner, item in list(store.workloads.items()):
            # An earlier round of this loop may have deleted the workload already.
            is_candidate = namespace in ("", owner.namespace) and owner in store.workloads
            # A ReplicaSet of a Deployment is deleted together with that parent.
            if is_candidate and not store.parent_of(owner) and is_garbage(item):
                self.write(Deleted(Version(item)))
        pods = list(store.pods.in_namespace(namespace) if namespace else store.pods.values())
        for live in pods:
            if live.active and is_garbage(live.pod):
                owner = store.workload_of(live) or Owner.of(live.pod)
                self._add_subject(owner)
                DeleteWorkload(owner).perform(self.simulation)
                self._delete_pod(live)
        for kind in _GARBAGE_COLLECTED_KINDS:
            for garbage in list(filter(is_garbage, self._world.snapshot.all(kind).values())):
                self._delete_other(garbage)
        for link_end in LINK_ENDS:
            items = self._world.snapshot.all(link_end.type_if_loaded).values()
            gone = map(ObjectName.of, filter(is_garbage, items))
            self.request.link_ends.update(dict.fromkeys(gone))

    def _add_subject(self, owner: Owner) -> None:
        self.changed_workloads.append(owner)
        self._world.target_workloads.add(owner)

    def _write_workload(self, item: Workload, write: Write) -> None:
        """Create, update or delete a workload."""
        world = self._world
        owner = Owner.of(item)
        world.load_history(item)
        if not write.changes_spec:  # only labels, annotations or other metadata change
            stored = world.store.workloads[owner]
            world.store.put_workload(replace(stored, metadata=item.metadata))
            return
        self._add_subject(world.store.top_owner(owner))
        # An Argo Rollout, for example, can borrow the pod template of a Deployment.
        if borrowers := users_of_template(item, world.initial.snapshot):
            self.request.add_doubt(
                f"the rollout of {ObjectName.of(borrowers[0])}, which "
                "uses this template, is not simulated",
                subject=Uncertainty.BORROWED_TEMPLATE.of(ObjectName.of(borrowers[0])),
            )

        if orphans_dependents(write):
            if item.runs_to_completion:
                self._release_pods(owner)
            world.forget_workload(owner)
            return
        if isinstance(write, Deleted):
            self.leaving_pods.extend(world.store.pods_of_workload(owner))
            DeleteWorkload(owner).perform(self.simulation)
            return

        old = write.before.typed_object
        was_resized = isinstance(old, Workload) and old.replicas != item.replicas
        # A simulated Job only replaces the pods that it loses, unless it is marked as new.
        if old is None or (item.runs_to_completion and was_resized):
            MarkNew((owner,)).perform(self.simulation)
        if old is None and item.runs_to_completion and self._may_adopt_pods(item):
            self.request.add_doubt(
                f"{owner} may adopt the pods of the old Job, which is not simulated",
                subject=Uncertainty.ADOPTED_PODS.of(owner),
            )
        world.deleted_workloads.discard(owner)
        # If a Deployment's ReplicaSet is edited, its controller may act before the Deployment's
        # controller undoes the edit.
        if world.store.parent_of(owner):
            world.set_workload(item)
            controller_of(world, owner).sync()
        workload = self.amend(item) if self.amend else item
        Apply((workload,)).perform(self.simulation)

    def _release_pods(self, job: Owner) -> None:
        """Take a deleted Job's pods from it. A new Job has another selector, and adopts none."""
        world = self._world
        for live in world.store.pods_of(job):
            metadata = replace(live.pod.metadata, owner_references=())
            world.update_pod(live, replace(live.pod, metadata=metadata), owner=None)

    def _may_adopt_pods(self, job: Workload) -> bool:
        """Return whether a new Job's own selector matches pods that its predecessor has left."""
        world = self._world
        old_pods = world.initial.store.pods_of(Owner.of(job))
        left = (world.store.pods.get(old.key) for old in old_pods)
        return job.selector is not None and any(
            live and live.owner is None and may_match(job.selector, live.pod.labels)
            for live in left
        )

    def _write_node(self, node: Node, write: Write) -> None:
        if isinstance(write, Deleted) and _KARPENTER_FINALIZER in node.metadata.finalizers:
            self.leaving_nodes.append(node.name)
            return
        if isinstance(write, Deleted):
            RemoveNode(node.name).perform(self.simulation)
            if is_control_plane(node):  # etcd may lose its quorum, or the last API server may go
                stop_without_majority(self._world)
            return
        put_node_action(node, write.before.typed_object).perform(self.simulation)

    def _write_pod(self, pod: Pod, write: Write) -> None:
        world = self._world
        live = world.store.pods.get(pod.key)
        original = world.initial.store.pods.get(pod.key)
        is_unowned_and_waiting = live is not None and not (live.owner or live.node)
        is_deletion = isinstance(write, Deleted)
        if live and is_unowned_and_waiting and original and original.owner and is_deletion:
            # The waiting pod of a deleted Job is no loss of its own, so it counts for that Job.
            self._delete_pod(world.update_pod(live, live.pod, owner=original.owner))
            return
        if pod.metadata.controller is None:
            self._add_subject(Owner(BARE_POD, pod.namespace, pod.name))
        if write.before.typed_object is None:
            pod = world.admission.admit_pod(pod)
            if refusal := world.admission.refusal(world.views.of(pod), None):
                raise RefusedPodError(write, refusal)
            # A pod with a nodeName bypasses the scheduler. The None says that it has no owner.
            if pod.spec.node_name or not world.create_pod(pod, None):
                self.request.add_doubt(
                    f"the creation of pod {pod.key} is not simulated",
                    subject=Uncertainty.POD_CREATION.of(pod.key),
                )
        elif live is not None and is_deletion:
            self._delete_pod(live)
        elif live is not None:
            self._update_pod(live, pod)

    def _delete_pod(self, live: LivePod) -> None:
        self.leaving_pods.append(live)
        if live.terminating and self.grace_seconds == 0:  # as with `kubectl delete --force`
            self._world.remove_pod(live.key)
        else:
            self._world.delete(live.key, by=Disruption.DELETED, grace_seconds=self.grace_seconds)

    def _update_pod(self, live: LivePod, pod: Pod) -> None:
        """Replace the stored version of a pod with `pod`, as after a change of its labels."""
        world = self._world
        owner = world.store.workloads.get(live.owner) if live.owner else None
        if owner and pod.labels != live.pod.labels and not may_match(owner.selector, pod.labels):
            self.request.add_doubt(
                f"it takes pod {pod.key} from its controller, which is not simulated",
                subject=Uncertainty.RELEASED_POD.of(pod.key),
            )
        had_finalizers = live.pod.blocking_finalizers
        live = world.update_pod(live, pod)
        # With other labels, the pod may count towards other disruption budgets.
        self.simulation.disruption.update_namespace(pod.namespace)
        if live.terminating and had_finalizers and not world.is_node_dead(live.node):
            # The update may have removed the finalizers that kept the pod.
            world.remove_pod(live.key)
        elif not (live.node or live.terminal):
            # The scheduler tries a Pending pod again after an update.
            world.queue.remove(live.key)
            world.enqueue(live)

    def _put_other(self, item: Object, write: Write) -> None:
        """Create or update an object that is not a workload, a pod or a node."""
        world = self._world
        if isinstance(item, PodDisruptionBudget):
            self.simulation.disruption.update_namespace(item.namespace, [item])
            return
        if isinstance(item, PersistentVolume) and write.before.typed_object is None:
            item = replace(item, status=PersistentVolumeStatus(phase="Available"))
        world.set_objects([item])
        if isinstance(item, StorageClass):
            self._bind_claims_of_class(item)
        self._react_to(item)
        if isinstance(item, PersistentVolume):
            self._bind_volume(item, write)
        if isinstance(item, HorizontalPodAutoscaler):
            scaled = self._scaled_into_limits(item)
            if scaled is not None:
                unscaled = world.store.workloads[Owner.of(scaled)]
                self._write_workload(scaled, Stored(Version(unscaled), Version(scaled)))

    def _bind_claims_of_class(self, item: StorageClass) -> None:
        """Give a written StorageClass to the claims that have waited for it, and bind them."""
        world = self._world
        # A class that makes its volumes as before helps no claim that has named it.
        original = world.initial.snapshot.get(StorageClass, item.name)
        is_new = original is None or _provisioning_of(original) != _provisioning_of(item)
        claims = list(claims_for_class(item, world.snapshot, world.server, is_new=is_new))
        if not claims:
            return
        driver = driver_of(item, world.snapshot)
        if lacks_driver(item, world.snapshot):
            self.request.add_doubt(
                f"{ObjectName.of(claims[0])} may get no volume, "
                f"because no node has registered the driver {driver}",
                subject=Uncertainty.VOLUME_DRIVER.of(ObjectName.of(claims[0]), driver),
            )
        elif not is_static(item):
            self.request.notes.append(f"assumes that {driver} makes the missing volumes")
        world.set_objects(bind_immediate_claims(claims, world.snapshot, world.server))

    def _bind_volume(self, volume: PersistentVolume, write: Write) -> None:
        """Bind a relabelled volume to the one claim that it now suits, or else note a doubt."""
        world = self._world
        claims = claims_for_volume(volume, world.snapshot, world.server)
        # Which of several claims comes first is chance. A changed spec may change the volume's
        # phase, which is not simulated.
        if len(claims) == 1 and not write.changes_spec:
            world.set_objects(bind_immediate_claims(claims, world.snapshot, world.server))
            self._react_to(volume)
        else:
            self._doubt_binding_of_volume(write)

    def _doubt_binding_of_volume(self, write: Write) -> None:
        """Note a doubt for the first unbound claim that may bind to the written volume."""
        for claim in self._world.snapshot.all(PersistentVolumeClaim).values():
            # The labels of a volume matter only to a claim that selects volumes by them.
            if not claim.spec.volume_name and (write.changes_spec or claim.spec.selector):
                self.request.add_doubt(
                    f"whether {ObjectName.of(claim)} binds to it is not simulated",
                    subject=Uncertainty.VOLUME_BINDING.of(ObjectName.of(claim)),
                )
                return

    def _scaled_into_limits(self, scaler: HorizontalPodAutoscaler) -> Workload | None:
        """Return the autoscaler's workload with its replicas moved between the minimum and maximum.

        Return None if there is no such workload, or if its replicas stay as they are.
        """
        workload = workload_scaled_by(scaler, self._world.store.workloads)
        # A HorizontalPodAutoscaler leaves a workload with 0 replicas alone.
        if not isinstance(workload, Scalable) or not workload.replicas:
            return None
        replicas = max(scaler.minimum, min(workload.replicas, scaler.maximum))
        return workload.with_replicas(replicas) if replicas != workload.replicas else None

    def _delete_other(self, item: Object) -> None:
        """Delete an object that is not a workload, a pod or a node.

        A claim or a volume that is in use only gets a deletion timestamp.
        """
        world = self._world
        if self._is_in_use(item):
            metadata = replace(item.metadata, deletion_timestamp=world.timestamp())
            world.set_objects([replace(item, metadata=metadata)])
            return
        if isinstance(item, Namespace):
            self._collect_garbage(lambda other: other.namespace == item.name, item.name)
            # The empty name stands for all ConfigMaps or Secrets of the namespace.
            self.request.written_configs.update(
                {(kind, item.name, ""): ConfigContents(exists=False) for kind in CONFIG_KINDS}
            )
        self._remove_other(item)

    def _remove_other(self, item: Object) -> None:
        """Take an object out of the cluster, once nothing keeps it any more."""
        world = self._world
        if world.snapshot.get(type(item), key_of(item)) is None:
            return  # it has gone with its owner
        world.cache.set_snapshot(world.snapshot.without_object(type(item), key_of(item)))
        if isinstance(item, PodDisruptionBudget):
            world.budgets = BudgetIndex(world.snapshot.all(PodDisruptionBudget))
        self._react_to(item)

    def _is_in_use(self, item: Object) -> bool:
        """Return whether a finalizer keeps a claim for its pod, or a volume for its claim."""
        if isinstance(item, PersistentVolumeClaim):
            return self._world.store.pod_using_claim(item) is not None
        claims = self._world.snapshot.all(PersistentVolumeClaim).values()
        return isinstance(item, PersistentVolume) and any(
            claim.spec.volume_name == item.name for claim in claims
        )

    def _react_to(self, item: Object) -> None:
        """Let admission, controllers and Pending pods react to a written or deleted object."""
        world = self._world
        world.admission.use_snapshot(world.snapshot)
        if isinstance(item, ServiceAccount):
            if world.snapshot.get(ServiceAccount, key_of(item)):
                world.starts.created_accounts.add(key_of(item))
            retry_starts(world)
        world.last_change = world.pods_changed_at = world.now

        # Controllers whose pods were refused during the simulation try again.
        for namespace in sorted({owner.namespace for owner in world.blocked.reasons}):
            for owner, retry_time in world.blocked.plan_retries(namespace, world.now, world.choose):
                world.event_queue.add(retry_time, RESYNC, owner)
        self._retry_uncreated_pods(item)

        # Any other object, such as a StorageClass, may let the scheduler place a Pending pod.
        if not isinstance(item, _ADMISSION_KINDS):
            for key in sorted(world.cache.pending_pods):
                world.queue.remove(key)
                world.enqueue(world.store.pods[key])

    def _retry_uncreated_pods(self, item: Object) -> None:
        """Wake the controllers that lack pods from the start, if `item` may be the reason."""
        world = self._world
        is_quota = isinstance(item, ResourceQuota)
        resting = world.resting.offer_written_quota(item.namespace) if is_quota else ()
        for workload in _lacking_pods_at_start(world.initial.snapshot):
            owner = Owner.of(workload)
            if owner in world.store.workloads and _affects_admission_of(item, workload):
                world.watched.add(world.store.top_owner(owner))
                if workload.runs_to_completion and workload.desired_pods == workload.replicas:
                    world.new_workloads.add(owner)  # otherwise, a Job only replaces lost pods
                if owner not in resting:
                    world.dirty[owner] = None  # `dirty` is the set of the workloads to sync


_lacking_pods_at_start: Final = cached_for_last(workloads_with_uncreated_pods)
"""A chart writes dozens of objects in each order of events, and each write needs this list."""


def put_node_action(node: Node, old: Object | None) -> PutNode:
    """Return the action that writes a node, with the taint that follows from a cordon."""
    if isinstance(old, Node) and old.spec.unschedulable != node.spec.unschedulable:
        node = node.with_cordon(unschedulable=node.spec.unschedulable)
    return PutNode(node)


def _provisioning_of(item: StorageClass) -> tuple[object, ...]:
    """Return the known settings that decide whether a StorageClass gives a claim a volume."""
    binds_late = item.volume_binding_mode == WAIT_FOR_FIRST_CONSUMER
    return item.provisioner, binds_late, item.allowed_topologies


def _affects_admission_of(item: Object, workload: Workload) -> bool:
    """Return whether admission reads the object `item` when it judges the pods of a workload."""
    spec = workload.template.spec
    if isinstance(item, PriorityClass | RuntimeClass):
        return item.name in (spec.priority_class_name, spec.runtime_class_name)
    # For a Namespace, which has no namespace itself, its name counts.
    return isinstance(item, _ADMISSION_KINDS) and workload.namespace == (
        item.namespace or item.name
    )
