"""World: the state of one simulation, and the life cycle of its pods.

Each simulation has its own World and changes it. The pods, views and workloads in it are immutable.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Hashable, Iterable
from functools import cache, partial
from typing import Any, ClassVar, Final, TypeVar

from kschedx.base.record import Record, cached_property, replace
from kschedx.base.work import Units, charge_work, stop_if_out_of_work
from kschedx.model.api.meta import Object
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod, PodCondition
from kschedx.model.api.storage import PersistentVolumeClaim
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.attachments import holds_volumes
from kschedx.model.cluster.budgets import BudgetIndex
from kschedx.model.cluster.clock import Seconds, Timing
from kschedx.model.cluster.device_claims import release_devices, with_claims
from kschedx.model.cluster.ownership import Owner, is_one_per_node
from kschedx.model.cluster.pod_creation import CreationRefusal
from kschedx.model.cluster.pod_view import PodView
from kschedx.model.cluster.quotas import QuotaRefusal
from kschedx.model.cluster.start_obstacles import StartObstacle
from kschedx.model.cluster.views import ClusterView
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.autoscalers.scale_up import ScaleUp
from kschedx.replay.engine.queue import PodChangeKind, PodEvent
from kschedx.replay.simulate.admission import SimulatedAdmission
from kschedx.replay.simulate.attachments import Attachments
from kschedx.replay.simulate.backoff import BlockedControllers
from kschedx.replay.simulate.control_plane import ControlPlane
from kschedx.replay.simulate.controllers.persistent_volumes import (
    allowed_ephemeral_claims,
    bind_immediate_claims,
    delete_claims,
)
from kschedx.replay.simulate.events import (
    ATTACHED,
    RESYNC,
    STOPPED,
    Disruption,
    EventQueue,
    SimulationEvent,
)
from kschedx.replay.simulate.held_pods import why_held_is_unknown
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.orders import RACING_KINDS, Choices, Race
from kschedx.replay.simulate.scheduler_cache import SchedulerCache
from kschedx.replay.simulate.starts import Starts
from kschedx.replay.simulate.unready_pods import Recovery
from kschedx.replay.simulate.webhook_endpoints import WebhookEndpoints

T = TypeVar("T")

MIN_REPORTED_BACKOFF_SECONDS: Final = 10
"""Shortest controller backoff that is recorded as a simulation event.

A controller backs off when a ResourceQuota rejects its pods. Only the time from when quota becomes
free until the next retry counts.
"""


class SchedulingPolicy(Record):
    """Hooks that control how the simulated scheduler reacts to pod changes.

    They are called when a pod leaves a node or is assigned to one. This base class behaves like the
    real scheduler.
    """

    name: ClassVar[str] = "today"

    def rank(self, world: World, pod: PodView) -> int:
        """Return the pod's queue rank. Lower ranks are scheduled first, regardless of priority."""
        return 0

    def on_removed(self, world: World, live: LivePod) -> None:
        """React to a pod that has left its node. By default, retry the pending pods."""
        world.wake(live)

    def on_assumed(self, world: World, live: LivePod) -> None:
        """React to a pod that has been assigned to a node. By default, do nothing."""


DEFAULT_POLICY: Final = SchedulingPolicy()


class World:
    """The mutable state of one simulation, which controllers, scheduler and kubelets change."""

    def __init__(  # noqa: PLR0915 - a line for each part of the state
        self,
        control_plane: ControlPlane,
        snapshot: Snapshot,
        timing: Timing,
        *,
        policy: SchedulingPolicy = DEFAULT_POLICY,
        choices: Choices | None = None,
    ) -> None:
        stop_if_out_of_work()  # stop before a simulation, since half of one is wasted work
        self.scheduler = control_plane.scheduler
        self.decisions = control_plane.decisions
        self.equivalence_key = control_plane.equivalence_key
        self.views = control_plane.views
        self.batch_schedulers = control_plane.others
        """Schedulers for groups of pods, such as Volcano, by name. Each is loaded on first use."""
        self.server = control_plane.server
        """The Kubernetes release of the API server and its controllers."""
        self.autoscaling = control_plane.autoscaling
        self.actors = control_plane.actors
        self.timing = timing
        self.policy = policy
        self.choices = choices or Choices()
        self.choose = self.choices.choose
        """Function that picks one of so many equally valid options, and returns its index."""
        self.initial = initial = control_plane.initial_state(snapshot)
        self.cache = SchedulerCache(initial.cluster)
        self.queue = self.scheduler.queue(partial(policy.rank, self))
        self.now: Seconds = 0
        self.last_change: Seconds = 0
        self.pods_changed_at: Seconds = -(10**9)
        """Time of the last change to a pod or node. Such a change may let pending pods fit."""
        charge_work(
            Units.NODE_OR_POD_PASSED * (len(initial.cluster.nodes) + len(initial.store.workloads))
        )
        self.store = initial.store.copy()
        self.event_queue = EventQueue()
        self.controllers: dict[Owner, object] = {}
        """The controller of each workload, which `controller_of` creates on first use."""
        self.new_workloads: set[Owner] = set()
        """Workloads that are created during the simulation, and so have no pods in the snapshot."""
        self.scaled_up: dict[str, Node] = {}
        """The nodes that an autoscaler has added, by name."""
        self.new_nodes: set[str] = set()
        self.failed_nodes: set[str] = set()
        self.lost_zones: frozenset[str] = frozenset()
        self.never_tainted: dict[str, str] = {}
        """Why the pods of a failed node are not evicted, by its name."""
        self.taint_queue_seconds = 0
        """The time from the taint of the first failed node to that of the last."""
        self.stopped_because = ""
        """Why the controllers and the scheduler have stopped; empty while they work."""
        self.dirty: dict[Owner, None] = {}
        """Workloads whose controllers need to sync."""
        self.changed_pods: dict[str, LivePod] = {}
        """Pods that have changed since the last sync of the disruption controller."""
        self.blocked = BlockedControllers()
        self.unsimulated_pods: dict[Owner, int] = {}
        """Number of pods of each controller that are only counted, not simulated."""
        self.events: list[SimulationEvent] = []
        self.last_failures: dict[str, SimulationEvent] = {}
        """The latest event on a failed scheduling attempt, by pod."""
        self.changes: list[tuple[Seconds, int]] = []
        """One entry for each time that the workloads under test were changed.

        An entry is (time of the change, number of events recorded before it).
        """
        self.not_checked: dict[str, str] = {}
        """Reasons why the simulation's result is unknown, keyed by pod or workload."""
        self.doubts: dict[str, str] = {}
        """Why pods that start in the simulation may not do so in the cluster, by uid."""
        self.unknown_scale_ups: dict[str, ScaleUp] = {}
        """The pods that are not checked because an autoscaler may or may not add a node."""
        self.scale_up_varies = False
        """Whether pods have competed for an autoscaler's nodes, so that chance may matter."""
        self.ordered_for: dict[str, tuple[str, set[Owner | None]]] = {}
        """For each node of Cluster Autoscaler, its `AddedNode.doubt` and its pods' workloads."""
        self.keeps_first_order = False
        """Whether the pods that wait at second 0 keep their given order in the queue."""
        self.undecided: dict[str, str] = {}
        """The reasons why the fate of other workloads' Pending pods is unknown, by pod."""
        self.taken_by_undecided: frozenset[str] = frozenset()
        """The nodes that such a pod takes if it may fit them. By default it stays Pending."""
        self.events_at_start = 0
        """The number of events that the snapshot alone causes, before anything is changed."""
        self.settled = True
        """Whether the simulation comes to an end; False once it has reached a limit of steps."""
        self.is_cut_off: Callable[[], object] = lambda: False
        """Asked before each scheduling attempt, as trying all waiting pods once can take long."""
        self.busy_for: Owner | None = None
        """The controller that must create its next pod before the scheduler continues, or None.

        This simulates a race that the controller wins against the scheduler.
        """
        self.watched: set[Owner] = set()
        """The workloads under test.

        When events can happen in several orders, the simulation tries the other orders only for
        these workloads.
        """
        self._has_races = cache(lambda _: any(each.kind in RACING_KINDS for each in self.watched))
        self.never_ready: Callable[[LivePod], bool] = lambda live: False
        self.is_held_back: Callable[[LivePod], bool] = lambda live: False
        self.queued_later: frozenset[str] = frozenset()
        """The pods that wait at second 0, and that a later step adds to the queue."""
        self.syncs_ready_daemons = True
        """Whether a DaemonSet is synced again when one of its pods becomes Ready."""
        self.deleted_workloads: set[Owner] = set()
        self.subjects: set[Owner] = set()
        """The workloads that are changed on purpose. A script adds to them as it goes."""
        self.recovery = Recovery.BY_RESTART
        self.cannot_start: dict[str, StartObstacle] = {}
        """What stops the pods that have a node and never become Ready, by uid."""
        self.starts = Starts(initial, self.store)
        self.keeps_waiting = False
        """Whether a controller's `outside_wait` lasts. By default it ends at once."""
        self.arrivals: dict[str, Pod] = {}
        """Extra pods to create, each keyed by the pod that triggers it.

        For example, {"prod/db-0": pod} creates `pod` when db-0 stops.
        """
        self.freed: list[tuple[LivePod, ClusterView]] = []
        """Pairs of a stopped pod and the state of the cluster just after it stopped.

        Only pods of the workloads under test are recorded.
        """
        self.evictions: Counter[tuple[str, str, str]] = Counter()
        """Number of preemptions, keyed by (key of the preempting pod, its uid, node)."""
        self.kubelet_rejections: Counter[tuple[Owner, str, Seconds]] = Counter()
        """Number of pods that kubelets have rejected, by controller, node and time."""
        self.admission = SimulatedAdmission(initial, control_plane, self.store, self.not_checked)

    @property
    def cluster(self) -> ClusterView:
        return self.cache.view()

    @cluster.setter
    def cluster(self, cluster: ClusterView) -> None:
        self.cache.set_view(cluster)

    @property
    def snapshot(self) -> Snapshot:
        """The current objects that scheduling looks up, such as PersistentVolumeClaims."""
        return self.cache.snapshot

    @cached_property
    def attachments(self) -> Attachments:
        return Attachments(self.initial.attached)

    @cached_property
    def webhooks(self) -> WebhookEndpoints:
        return WebhookEndpoints(self.initial.webhooks, self.store)

    @cached_property
    def budgets(self) -> BudgetIndex:
        """The index that finds a pod's disruption budgets.

        It is replaced when a selector changes.
        """
        return self.initial.budgets

    def shared(self, subject: Hashable, compute: Callable[[], T]) -> T:
        """Return `compute()`, or its result in an order of events that was the same until now."""
        return self.choices.results.get((subject, self.now), compute, self.cache.node_count)

    def is_dead(self, name: str) -> bool:
        """Whether a node's kubelet does nothing. One that has replaced a dead node works."""
        was_dead = name in self.initial.dead_nodes and name not in self.new_nodes
        return was_dead or name in self.failed_nodes

    def timestamp(self) -> str:
        return self.initial.calendar.timestamp(self.now)

    def record(self, code: str, live: LivePod, node: str = "", **facts: Any) -> None:
        """Record an event about a pod. `node` defaults to the pod's own node."""
        workload = self.store.workload_of(live)
        self.events.append(
            SimulationEvent(self.now, code, live, node or live.node, workload, facts)
        )

    def doubt(self, live: LivePod, why: str) -> None:
        """Note why a pod may never start. One of a workload under test is then not checked."""
        self.doubts[live.uid] = why
        if self.store.workload_of(live) in self.watched:
            self.not_checked[live.key] = why

    def simulates(self, owner: Owner) -> bool:
        """Whether the workload `owner` exists in the simulation, so that its controller runs."""
        return self.store.top_owner(owner) in self.store.workloads

    def count_unsimulated_pods(self, owner: Owner) -> int:
        return sum(
            self.unsimulated_pods.get(member, 0) for member in self.store.with_replica_sets(owner)
        )

    def set_workload(self, item: Workload) -> None:
        owner = Owner.of(item)
        if self.store.workloads.get(owner) != item:
            self.store.put_workload(item)
            self._mark_dirty(owner)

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
        existing = self.snapshot.all(PersistentVolumeClaim)
        new = [claim for claim in claims if f"{claim.namespace}/{claim.name}" not in existing]
        if new:
            stored = (self.admission.admit_claim(claim, self.timestamp()) for claim in new)
            self.set_objects(bind_immediate_claims(stored, self.snapshot, self.server))

    def _free_devices(self, pod: Pod) -> None:
        """Release the devices of a pod that has ended, unless other pods use them too."""
        self.cache.set_snapshot(release_devices([pod], self.snapshot))

    def _mark_dirty(self, owner: Owner | None) -> None:
        """Queue a workload and its owners for a sync by their controllers."""
        self.last_change = self.now
        marked: set[Owner] = set()  # owners can form a circle
        while owner is not None and owner not in marked:
            marked.add(owner)
            if owner in self.store.workloads:
                self.dirty[owner] = None
            owner = self.store.parent_of(owner)

    def notify_pod_changed(self, live: LivePod) -> None:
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
        held = self.scheduler.hold_verdict(live.view, self.cluster)
        served = live.pod.spec.scheduler_name in self.batch_schedulers
        if held is not None and not served and self.store.workload_of(live) in self.watched:
            unknown = why_held_is_unknown(live, held, self.snapshot)
            if unknown:
                self.not_checked[live.key] = unknown
        self.queue.add(live.view, self.now, held=held is not None or self.is_held_back(live))

    def refusal_of(self, workload: Owner | None) -> CreationRefusal | None:
        """Return why the API server refuses the pods of a workload or of its ReplicaSets now."""
        owners = () if workload is None else self.store.with_replica_sets(workload)
        return next(filter(None, map(self.blocked.reasons.get, owners)), None)

    def create(self, pod: Pod, owner: Owner | None, refusal: CreationRefusal | None = None) -> bool:
        """Create a pod.

        Return False if its name is taken, or it or one of its claims is refused.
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
                self.record(code, live, sentence=refusal.message, refusal=refusal)
            if owner is not None:
                self.unsimulated_pods[owner] = 0  # the refusal says how many there can be
            return False
        self.create_claims(allowed_ephemeral_claims(pod, self.snapshot))
        if device_claims:
            self.set_objects(device_claims)
        self.store.pods.put(live)
        self.notify_pod_changed(live)
        self.record("created", live)
        self.cache.put_waiting(view)
        self.enqueue(live)
        if owner is not None and self.busy_for == owner:
            self.busy_for = None
        return True

    def create_bare_pod(self, arriving: Pod) -> None:
        """Create a copy of an existing pod, without a controller."""
        pod = self.admission.admit_pod(arriving, is_copy=True)
        if self.create(pod, None):
            self.record("arrived", self.store.pods[pod.key])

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
        own grace period, and 0 removes the pod at once.
        """
        live = self.store.pods.get(key)
        if live is None or live.terminating:
            return
        self.record("deleted", live, why=why, by=by)
        if not live.node or live.terminal or grace_seconds == 0:
            self.remove(key)
            return
        pod = live.pod
        if grace_seconds is not None:
            pod = pod.with_spec(termination_grace_period_seconds=grace_seconds)
        pod = replace(pod, metadata=replace(pod.metadata, deletion_timestamp=self.timestamp()))
        if by is Disruption.PREEMPTED:
            target = PodCondition("DisruptionTarget", "True", "PreemptionByScheduler")
            conditions = (*pod.status.conditions, target)
            pod = replace(pod, status=replace(pod.status, conditions=conditions))
        live = self.update_pod(live, pod)
        if self.is_dead(live.node):
            self._retry_blocked_controllers(live)
        else:
            seconds = self.timing.stop(pod)
            seconds = seconds if grace_seconds is None else min(seconds, grace_seconds)
            self.event_queue.add(self.now + seconds, STOPPED, key, live.uid)
        self.notify_pod_changed(live)

    def remove(self, key: str, *, with_node: bool = False) -> None:
        """Remove the pod object, unless a finalizer keeps it and its node stays."""
        live = self.store.pods[key]
        if live.pod.holding_finalizers and not with_node:
            return
        self.record("gone", live, by=Disruption.NODE_LOST if with_node and live.active else None)
        self.store.pods.remove(key)
        self.queue.remove(key)
        self._detach(live)
        self.cache.set_snapshot(delete_claims(live.pod, self.snapshot, self.store))
        self._free_devices(live.pod)
        on_node = bool(live.node) and not live.terminal
        if not live.terminal:
            self._remove_from_cluster(live)
        if not (live.terminal and live.terminating):  # count/pods includes a finished pod
            self._retry_blocked_controllers(live)
        self.notify_pod_changed(live)
        if on_node or live.pod.status.nominated_node_name:
            self.wake(live)

    def update_pod(self, live: LivePod, pod: Pod, **fields: Any) -> LivePod:
        """Update a pod in the object store and in the scheduler's view of the cluster."""
        view = self.views.of(pod)
        updated = replace(live, view=view, **fields)
        self.store.pods.put(updated)
        node = self.cache.node(live.node)
        if not live.node:
            self.cache.put_waiting(view)
            self.queue.update(view)
        elif node is not None and not pod.terminal:
            others = self.views.without(node, (live.view,))
            self.cache.update_node(self.views.with_pod(others, view))
        return updated

    def update_in_place(self, live: LivePod, pod: Pod, *, restarts: bool) -> LivePod:
        """Update a pod that keeps its node. If its containers restart, it is no longer Ready."""
        live = self.update_pod(live, pod, ready_since=None if restarts else live.ready_since)
        self.record("updated-in-place", live)
        self.notify_pod_changed(live)
        return live

    def bind(self, live: LivePod, node: str) -> LivePod:
        """Bind a pending pod to a node."""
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
        self.record("bound", bound)
        self.notify_pod_changed(live)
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
        fails = self.never_ready(live) or (
            self.recovery is Recovery.NONE
            and self.store.workload_of(live) in self.watched
            and self.initial.unready.inherits_fault(live, self.store)
        )
        ready_since = None if fails else self.now
        status = replace(live.pod.status, phase="Running", start_time=self.timestamp())
        live = self.update_pod(live, replace(live.pod, status=status), ready_since=ready_since)
        self.notify_pod_changed(live)
        self.record("ready" if live.ready else "not-ready", live)
        if not self.syncs_ready_daemons and live.owner and is_one_per_node(live.pod):
            self.dirty.pop(live.owner, None)
        if self.blocked.reasons and self.webhooks.is_endpoint(live):
            for namespace in sorted({owner.namespace for owner in self.blocked.reasons}):
                for owner, at in self.blocked.plan_retries(namespace, self.now, self.choose):
                    self.event_queue.add(at, RESYNC, owner)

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
        for owner, at in self.blocked.plan_retries(live.pod.namespace, self.now, self.choose):
            self.event_queue.add(at, RESYNC, owner)
            if at - self.now >= MIN_REPORTED_BACKOFF_SECONDS:
                self.record("backoff", live, until=at)

    @property
    def has_races(self) -> bool:
        return self._has_races(len(self.watched))  # it only grows

    def happens(self, race: Race, owner: Owner | None) -> bool:
        """Return whether a race of this workload's pods ends as its name says."""
        is_tried = owner is not None and owner.kind in RACING_KINDS and owner in self.watched
        return is_tried and self.choices.decide(race) == 1

    def _requeue(self, event: PodEvent) -> tuple[PodView, ...]:
        """Requeue the pods that an event may help, and return them.

        A race may delay the old ones.
        """
        woken = self.queue.move(event, self.now)
        pods = self.store.pods
        if not (woken and self.has_races):
            return woken
        old = (pod for pod in woken if pod.key in pods and self.initial.has(pods[pod.key]))
        waiting = filter(None, map(pods.get, self.cache.waiting))
        new = (live for live in waiting if not self.initial.has(live))
        race = Race.NEW_POD_OVERTAKES
        owners = self.watched if race in self.choices.races else (live.owner for live in new)
        if (first := next(old, None)) and any(self.happens(race, owner) for owner in owners):
            for previous in (first, *old):
                self.queue.restart_backoff(previous.key, self.now)
        return woken

    def wake(self, live: LivePod) -> None:
        """Tell the scheduling queue that a pod has left its node."""
        woken = self._requeue(PodEvent(PodChangeKind.DELETED, live.view))
        if woken:
            self.record("woken", live, pods=len(woken))
        # The scheduler is idle and tries them at once, or busy until the replacement exists.
        if (
            self.queue.has_work
            and live.owner in self.watched
            and self.busy_for is None
            and live.terminating
            and self.choose(2) == 1
        ):
            self.busy_for = live.owner
