"""The simulated cluster, with the operations that create, bind, update and delete its pods.

To answer a question such as "will this rollout finish?", kschedx runs models of the controllers,
the scheduler and the kubelets. They all act on one `World`, as the real ones act on the API server.
Each operation here also does what Kubernetes would do in response: for example, the removal of a
pod frees its volumes and makes the scheduler retry the Pending pods. The fields of a `World` are
described in `world_state.py`. Among them, `watched` holds the workloads under test, `dirty` those
whose controllers need to sync, and `blocked` the controllers whose pods the API server refuses.
"""

from collections.abc import Iterable
from functools import cache, partial
from typing import Any, ClassVar, Final

from kschedx.base.record import Record, replace
from kschedx.base.work import Units, charge_work
from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod, PodCondition
from kschedx.model.api.storage import PersistentVolumeClaim
from kschedx.model.api.workloads.replicaset import ReplicaSet
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.admission.pod_creation import CreationRefusal
from kschedx.model.cluster.admission.quotas import QuotaRefusal
from kschedx.model.cluster.clock import Timing
from kschedx.model.cluster.scheduling.device_claims import release_devices, with_claims
from kschedx.model.cluster.storage.attachments import holds_volumes
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.model.cluster.workloads.ownership import Owner, is_one_per_node, replica_sets_of
from kschedx.model.snapshot.snapshot import Snapshot, key_of
from kschedx.replay.engine.queue import PodChangeKind, PodEvent
from kschedx.replay.simulate.control_plane import ControlPlane
from kschedx.replay.simulate.controllers.persistent_volumes import (
    allowed_ephemeral_claims,
    bind_immediate_claims,
    without_claims_of_pod,
)
from kschedx.replay.simulate.events import ATTACHED, RESYNC, STOPPED, Disruption
from kschedx.replay.simulate.held_pods import why_held_is_unknown
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.orders import RACING_KINDS, Choices, Race
from kschedx.replay.simulate.unready_pods import Recovery
from kschedx.replay.simulate.world_state import WorldState

MIN_REPORTED_BACKOFF_SECONDS: Final = 10
"""Shortest controller backoff that is recorded as a simulation event.

A controller backs off when a ResourceQuota rejects its pods. Only the time from when quota becomes
free until the next retry counts.
"""


class SchedulingPolicy(Record):
    """Hooks that control how the simulated scheduler reacts to pod changes.

    This base class behaves like the real scheduler. Subclasses show what a scheduler with other
    rules would do, such as one that keeps a stopped pod's room for its replacement.
    """

    name: ClassVar[str] = "today"
    """The policy's name in reports. "today" stands for the scheduler as it really is."""

    def rank(self, world: World, pod: PodView) -> int:
        """Return the pod's queue rank. Lower ranks are scheduled first, regardless of priority."""
        return 0

    def on_removed(self, world: World, live: LivePod) -> None:
        """React to a pod that has left its node. By default, retry the pending pods."""
        world.retry_pending_pods(live)

    def on_assumed(self, world: World, live: LivePod) -> None:
        """React to a pod that has been assigned to a node. By default, do nothing."""


DEFAULT_POLICY: Final = SchedulingPolicy()


class World(WorldState):
    """One simulated cluster, which controllers, scheduler and kubelets change.

    Each simulation has its own `World`. The pods and workloads in it are immutable, and are
    replaced when they change. A `LivePod` is a pod's current state, and its key is
    "namespace/name". An `Owner` is the kind, namespace and name of a workload.
    """

    def __init__(
        self,
        control_plane: ControlPlane,
        snapshot: Snapshot,
        timing: Timing,
        *,
        policy: SchedulingPolicy = DEFAULT_POLICY,
        choices: Choices | None = None,
    ) -> None:
        super().__init__(control_plane, snapshot, timing, choices)
        self.policy = policy
        self.queue = self.scheduler.queue(partial(policy.rank, self))
        """The scheduler's queue of Pending pods."""
        # The argument is only the key of the cache: see `has_races`.
        self._watches_racing_kind = cache(
            lambda _: any(owner.kind in RACING_KINDS for owner in self.watched)
        )

    # Workloads and other objects

    def set_workload(self, item: Workload) -> None:
        """Create or update a workload. If it has changed, its controller will sync."""
        owner = Owner.of(item)
        if self.store.workloads.get(owner) != item:
            self.store.put_workload(item)
            self._mark_dirty(owner)

    def load_history(self, item: Workload) -> None:
        """Add a workload's retired ReplicaSets to the store, or `item` itself if it is one.

        The store starts without them, so that a simulation reads and copies only those that matter.
        """
        owner = Owner.of(item)
        if owner in self.with_history:
            return
        self.with_history.add(owner)
        snapshot = self.initial.snapshot
        itself = snapshot.get(ReplicaSet, key_of(item)) if item.holds_one_revision else None
        for replica_set in (itself,) if itself else replica_sets_of(snapshot, item):
            if self.lacks_retired(replica_set):
                self.store.put_workload(replica_set)

    def lacks_retired(self, replica_set: ReplicaSet) -> bool:
        """Return whether a ReplicaSet of the snapshot still exists, but is not in the store."""
        owner = Owner.of(replica_set)
        is_known = owner in self.store.workloads or owner in self.deleted_workloads
        return replica_set.is_retired and not is_known

    def forget_workload(self, owner: Owner) -> None:
        """Delete a workload, so that no controller replaces its pods."""
        self._mark_dirty(owner)  # its parent may create it again
        self.store.remove_workload(owner)
        for state in (self.dirty, self.controllers, self.blocked.reasons, self.unsimulated_pods):
            state.pop(owner, None)
        self.deleted_workloads.add(owner)

    def set_objects(self, items: Iterable[Object]) -> None:
        """Create or update objects that scheduling looks up, such as PersistentVolumeClaims."""
        self.cache.set_snapshot(self.snapshot.with_objects(items))

    def create_claims(self, claims: Iterable[PersistentVolumeClaim]) -> None:
        """Create the claims that do not exist yet, and bind those that do not wait for a pod."""
        existing = self.snapshot.all(PersistentVolumeClaim)
        new = [claim for claim in claims if f"{claim.namespace}/{claim.name}" not in existing]
        if new:
            admitted = (self.admission.admit_claim(claim, self.timestamp()) for claim in new)
            self.set_objects(bind_immediate_claims(admitted, self.snapshot, self.server))

    def _free_devices(self, pod: Pod) -> None:
        """Release the devices of a pod that has ended, unless other pods use them too."""
        self.cache.set_snapshot(release_devices([pod], self.snapshot))

    def _mark_dirty(self, owner: Owner | None) -> None:
        """Queue a workload and its owners for a sync by their controllers."""
        self.last_change = self.now
        marked: set[Owner] = set()  # owner references can form a cycle
        while owner is not None and owner not in marked:
            marked.add(owner)
            if owner in self.store.workloads:
                self.dirty[owner] = None
            owner = self.store.parent_of(owner)

    def notify_pod_changed(self, live: LivePod) -> None:
        """Tell the pod's controllers and the disruption controller that the pod has changed."""
        self.pods_changed_at = self.now
        self.changed_pods[live.key] = live
        self._mark_dirty(live.owner)

    @property
    def is_idle(self) -> bool:
        """Whether the cluster is idle, apart from retries by clients such as kubectl."""
        is_quiet = self.event_queue.has_only_client_events
        return is_quiet and self.queue.next_event_at(self.pods_changed_at) is None

    # Pods

    def enqueue(self, live: LivePod) -> None:
        """Add a pending pod to the scheduling queue.

        If the scheduler would not try the pod, for example because of scheduling gates, the pod is
        marked as held.
        """
        hold = self.scheduler.pre_enqueue_rejection(live.view, self.cluster)
        has_batch_scheduler = live.pod.spec.scheduler_name in self.batch_schedulers
        # `hold` says why this scheduler does not try the pod. The pod of a batch scheduler, such as
        # Volcano, is held here too, but that scheduler is simulated separately.
        if hold is not None and not has_batch_scheduler:
            is_under_test = self.store.workload_of(live) in self.watched
            if is_under_test and (reason := why_held_is_unknown(live, hold, self.snapshot)):
                self.not_checked[live.key] = reason
        self.queue.add(live.view, self.now, held=hold is not None or self.is_held_back(live))

    def refusal_of(self, workload: Owner | None) -> CreationRefusal | None:
        """Return why the API server now refuses a workload's pods; None if it does not."""
        if workload is None:
            return None
        for owner in self.store.with_replica_sets(workload):
            if refusal := self.blocked.reasons.get(owner):
                return refusal
        return None

    def create_pod(
        self, pod: Pod, owner: Owner | None, refusal: CreationRefusal | None = None
    ) -> bool:
        """Create a pod for the controller `owner`, and add it to the scheduling queue.

        Return False if the pod's name is taken, or if the API server refuses the pod. `refusal` is
        a refusal that the caller already knows of, such as that of one of the pod's claims.
        """
        if pod.key in self.store.pods:
            return False
        charge_work(Units.POD_CREATED)
        pod, device_claims = with_claims(pod, self.snapshot)
        view = self.views.of(pod)
        live = LivePod(view, owner, self.now)
        refusal = refusal or self.admission.refusal(view, owner)
        refusal = refusal or self.webhooks.refusal(live, self.snapshot)
        if refusal is not None:
            if owner is not None and self.blocked.record_refusal(owner, refusal):
                code = "quota" if isinstance(refusal, QuotaRefusal) else "not-created"
                self.record_event(code, live, sentence=refusal.message, refusal=refusal)
            if owner is not None:
                # The refusal ends the creation of pods, so none are left over to be counted.
                self.unsimulated_pods[owner] = 0
            return False
        self.create_claims(allowed_ephemeral_claims(pod, self.snapshot))
        if device_claims:
            self.set_objects(device_claims)
        if self.resting.woken and (workload := self.store.workload_of(live)) in self.resting.woken:
            self.watched.add(workload)  # it owes this pod to the change
        self.store.pods.put(live)
        self.notify_pod_changed(live)
        self.record_event("created", live)
        self.cache.put_waiting(view)
        self.enqueue(live)
        if owner is not None and self.scheduler_waits_for == owner:
            # The scheduler was paused until this pod exists: see `retry_pending_pods`.
            self.scheduler_waits_for = None
        return True

    def create_bare_pod(self, arriving: Pod) -> None:
        """Create a copy of an existing pod, without a controller."""
        pod = self.admission.admit_pod(arriving, is_copy=True)
        if self.create_pod(pod, None):
            self.record_event("arrived", self.store.pods[pod.key])

    def delete(
        self,
        key: str,
        *,
        why: str = "",
        by: Disruption | None = None,
        grace_seconds: int | None = None,
    ) -> None:
        """Delete a pod gracefully.

        A pod that has no node or has ended is removed at once. `grace_seconds` overrides the pod's
        own grace period, and 0 removes the pod at once. `why` is a clause for reports. `by` is
        what disrupts the pod, such as an eviction; None if its own controller deletes it.
        """
        live = self.store.pods.get(key)
        if live is None or live.terminating:
            return
        self.record_event("deleted", live, why=why, by=by)
        if not live.node or live.terminal or grace_seconds == 0:
            self.remove_pod(key)
            return
        pod = live.pod
        if grace_seconds is not None:
            pod = pod.with_spec(termination_grace_period_seconds=grace_seconds)
        pod = replace(pod, metadata=replace(pod.metadata, deletion_timestamp=self.timestamp()))
        if by is Disruption.PREEMPTED:
            # The scheduler adds this condition to its victims before it deletes them.
            condition = PodCondition("DisruptionTarget", "True", "PreemptionByScheduler")
            conditions = (*pod.status.conditions, condition)
            pod = replace(pod, status=replace(pod.status, conditions=conditions))
        live = self.update_pod(live, pod)
        if self.is_node_dead(live.node):
            # No kubelet will stop the pod. But a quota ignores a pod that is stuck Terminating.
            self._retry_blocked_controllers(live)
        else:
            seconds = self.timing.seconds_to_stop(pod)
            if grace_seconds is not None:
                seconds = min(seconds, grace_seconds)
            self.event_queue.add(self.now + seconds, STOPPED, key, live.uid)
        self.notify_pod_changed(live)

    def remove_pod(self, key: str, *, with_node: bool = False) -> None:
        """Remove the pod object, and release its volumes, devices and room.

        A pod with a finalizer stays, unless `with_node` says that it is removed along with its
        node.
        """
        live = self.store.pods[key]
        if live.pod.blocking_finalizers and not with_node:
            return
        self.record_event(
            "gone", live, by=Disruption.NODE_LOST if with_node and live.active else None
        )
        self.store.pods.remove(key)
        self.queue.remove(key)
        if (
            not live.node
            and live.pod.was_found_unschedulable
            and self.snapshot.lacks_rest_of_cluster
        ):
            self.not_checked.pop(key, None)  # it no longer matters whether this pod would fit
        self._detach(live)
        self.cache.set_snapshot(without_claims_of_pod(live.pod, self.snapshot, self.store))
        self._free_devices(live.pod)
        occupied_node = bool(live.node) and not live.terminal
        if not live.terminal:
            self._remove_from_cluster(live)
        # A deleted pod has left the quota when it stopped. A pod that has finished without being
        # deleted still counts towards "count/pods" until now.
        if not (live.terminal and live.terminating):
            self._retry_blocked_controllers(live)
        self.notify_pod_changed(live)
        # The scheduler also keeps room for a pod that is nominated for a node.
        if occupied_node or live.pod.status.nominated_node_name:
            self.retry_pending_pods(live)

    def update_pod(self, live: LivePod, pod: Pod, **fields: Any) -> LivePod:
        """Replace the pod object of `live`, in the store and in the scheduler's view.

        `fields` are further fields of the `LivePod` to change. Return the updated `LivePod`.
        """
        view = self.views.of(pod)
        updated = replace(live, view=view, **fields)
        self.store.pods.put(updated)
        node = self.cache.node(live.node)
        if not live.node:
            self.cache.put_waiting(view)
            self.queue.update(view)
        elif node is not None and not pod.terminal:
            node_without_pod = self.views.without(node, (live.view,))
            self.cache.update_node(self.views.with_pod(node_without_pod, view))
        return updated

    def update_in_place(self, live: LivePod, pod: Pod, *, restarts: bool) -> LivePod:
        """Update a pod that keeps its node. If its containers restart, it is no longer Ready."""
        live = self.update_pod(live, pod, ready_since=None if restarts else live.ready_since)
        self.record_event("updated-in-place", live)
        self.notify_pod_changed(live)
        return live

    def bind(self, live: LivePod, node: str, *, tied: bool = False) -> LivePod:
        """Bind a pending pod to a node, and return the bound pod.

        `tied` says that the scheduler has picked the node from several with the same score.
        """
        status = replace(live.pod.status, nominated_node_name="")
        pod = live.pod.with_spec(node_name=node)
        view = self.views.of(replace(pod, status=status))
        updated_node = self.views.with_pod(self.cluster.nodes[node], view)
        self.cache.update_node(updated_node)
        self.cache.remove_waiting(view.key)
        bound = replace(live, view=view)
        self.store.pods.put(bound)
        self.queue.remove(live.key)
        self.policy.on_assumed(self, bound)
        if tied:
            self.record_event("bound", bound, tied=True)
        else:
            self.record_event("bound", bound)
        self.notify_pod_changed(live)
        # A bound pod can help pending pods too, such as those with an affinity to it.
        self._requeue(PodEvent(PodChangeKind.ADDED, view))
        return bound

    def nominate(self, live: LivePod, node: str) -> LivePod:
        """Set or clear status.nominatedNodeName of a pending pod."""
        if live.pod.status.nominated_node_name == node:
            return live
        status = replace(live.pod.status, nominated_node_name=node)
        return self.update_pod(live, replace(live.pod, status=status))

    # What kubelets report

    def make_ready(self, live: LivePod) -> None:
        """Mark the pod as Running, and Ready unless `never_ready` or `recovery` rules that out."""
        stays_unready = self.never_ready(live) or (
            self.recovery is Recovery.NONE
            and self.store.workload_of(live) in self.watched
            and self.initial.unready_pods.inherits_fault(live, self.store, self.snapshot)
        )
        ready_since = None if stays_unready else self.now
        status = replace(live.pod.status, phase="Running", start_time=self.timestamp())
        live = self.update_pod(live, replace(live.pod, status=status), ready_since=ready_since)
        self.notify_pod_changed(live)
        self.record_event("ready" if live.ready else "not-ready", live)
        if not self.syncs_ready_daemons and live.owner and is_one_per_node(live.pod):
            self.dirty.pop(live.owner, None)  # cancel the DaemonSet's sync that was just queued
        # If the pod serves a webhook, the controllers that were refused may now succeed.
        if self.blocked.reasons and self.webhooks.is_endpoint(live):
            for namespace in sorted({owner.namespace for owner in self.blocked.reasons}):
                for owner, retry_at in self.blocked.plan_retries(namespace, self.now, self.choose):
                    self.event_queue.add(retry_at, RESYNC, owner)

    def set_terminal_phase(self, live: LivePod, phase: str, reason: str = "") -> None:
        """Move a pod to a terminal phase, which frees its resources for the scheduler."""
        status = replace(live.pod.status, phase=phase, reason=reason)
        live = self.update_pod(live, replace(live.pod, status=status), ready_since=None)
        self._remove_from_cluster(live)
        if not holds_volumes(live.pod):
            self._detach(live)
        self._free_devices(live.pod)
        self.notify_pod_changed(live)
        self._retry_blocked_controllers(live)
        self.policy.on_removed(self, live)

    def _detach(self, live: LivePod) -> None:
        """Detach the pod's volumes from its node.

        If a pod on another node is waiting for one of these volumes, that pod gets it.
        """
        for key in self.attachments.detach(live.pod, self.snapshot, self.choose):
            self.event_queue.add(self.now, ATTACHED, key, self.store.pods[key].uid)

    def _remove_from_cluster(self, live: LivePod) -> None:
        """Remove the pod from the scheduler's view of the cluster."""
        node = self.cache.node(live.node)
        if node is not None:
            self.cache.update_node(self.views.without(node, (live.view,)))
        elif not live.node:
            self.cache.remove_waiting(live.key)

    def _retry_blocked_controllers(self, live: LivePod) -> None:
        """Schedule retries for the controllers that a ResourceQuota has blocked.

        This is called when the pod `live` stops counting towards the quota.
        """
        self.resting.offer_quota_of(live)
        for owner, retry_at in self.blocked.plan_retries(live.pod.namespace, self.now, self.choose):
            self.event_queue.add(retry_at, RESYNC, owner)
            if retry_at - self.now >= MIN_REPORTED_BACKOFF_SECONDS:
                self.record_event("backoff", live, until=retry_at)

    # Races, and retries of pending pods

    @property
    def has_races(self) -> bool:
        """Whether any workload under test is of a kind for which races are simulated."""
        # `watched` only grows, so a cached answer holds as long as its size is the same.
        return self._watches_racing_kind(len(self.watched))

    def race_happens(self, race: Race, owner: Owner | None) -> bool:
        """Return whether the event that `race` names happens this time to the pods of `owner`.

        The answer is a choice that differs between orders of events. It is always False unless
        `owner` is under test and is of one of the `RACING_KINDS`.
        """
        is_simulated = owner is not None and owner.kind in RACING_KINDS and owner in self.watched
        return is_simulated and self.choices.decide_race(race) == 1

    def _requeue(self, event: PodEvent) -> tuple[PodView, ...]:
        """Requeue the pending pods that an event may help, and return them."""
        woken = self.queue.requeue_for_event(event, self.now)
        if woken and self.has_races:
            self._let_new_pods_overtake(woken)
        return woken

    def _let_new_pods_overtake(self, woken: tuple[PodView, ...]) -> None:
        """Put the snapshot's pods among `woken` into back-off, if new pods win their race."""
        pods = self.store.pods
        old_pods = [
            view for view in woken if view.key in pods and self.initial.has_pod(pods[view.key])
        ]
        if not old_pods:
            return
        race = Race.NEW_POD_OVERTAKES
        # The race first comes up when a new pod is waiting. From then on, it is decided each time.
        owners: Iterable[Owner | None] = self.watched
        if race not in self.choices.races:
            waiting = filter(None, map(pods.get, self.cache.pending_pods))
            owners = (live.owner for live in waiting if not self.initial.has_pod(live))
        if any(self.race_happens(race, owner) for owner in owners):
            for view in old_pods:
                self.queue.restart_backoff(view.key, self.now)

    def retry_pending_pods(self, live: LivePod) -> None:
        """Tell the scheduling queue that a pod has left its node, so that it retries others."""
        woken = self._requeue(PodEvent(PodChangeKind.DELETED, live.view))
        if woken:
            self.record_event("woken", live, pods=len(woken))
        # Kubernetes leaves open what comes first. An idle scheduler tries the pending pods at once.
        # A busy one gets to them only after the controller has created the pod's replacement.
        replacement_may_come_first = (
            self.queue.has_work
            and live.owner in self.watched
            and self.scheduler_waits_for is None
            and live.terminating
        )
        if replacement_may_come_first and self.choose(2) == 1:
            self.scheduler_waits_for = live.owner
