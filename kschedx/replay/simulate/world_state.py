"""The state of one simulation: its clock, objects, assumptions and recorded events.

To answer a question such as "will this rollout finish?", kschedx starts from a snapshot of the
cluster, and runs models of the controllers, the scheduler and the kubelets. This module lists
everything that they share. The subclass `World` in `world.py` adds the operations that change pods
and workloads.
"""

from collections import Counter
from collections.abc import Callable, Hashable
from functools import cached_property
from typing import Any

from kschedx.base.caching import cached_for_last
from kschedx.base.work import Units, charge_work, stop_if_out_of_work
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.clock import Seconds, Timing
from kschedx.model.cluster.startup.start_obstacles import StartObstacle
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.workloads.budgets import BudgetIndex
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.autoscalers.scale_up import ScaleUp
from kschedx.replay.simulate.admission import SimulatedAdmission
from kschedx.replay.simulate.attachments import Attachments
from kschedx.replay.simulate.backoff import BlockedControllers
from kschedx.replay.simulate.control_plane import ControlPlane
from kschedx.replay.simulate.events import EventQueue, SimulationEvent
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.orders import Choices
from kschedx.replay.simulate.resting_controllers import RestingControllers
from kschedx.replay.simulate.scheduler_cache import SchedulerCache
from kschedx.replay.simulate.starts import StartChecks
from kschedx.replay.simulate.sync_queue import SyncQueue
from kschedx.replay.simulate.unready_pods import Recovery
from kschedx.replay.simulate.webhook_endpoints import WebhookEndpoints


class WorldState:
    """The fields of a `World`, and the queries on them.

    A pod's key is "namespace/name". An `Owner` is the kind, namespace and name of a workload.
    """

    def __init__(  # noqa: PLR0915 - a line for each part of the state
        self,
        control_plane: ControlPlane,
        snapshot: Snapshot,
        timing: Timing,
        choices: Choices | None,
    ) -> None:
        stop_if_out_of_work()  # stop before a simulation, since half of one is wasted work

        # The parts of the control plane, which all simulations share.
        self.scheduler = control_plane.scheduler
        self.decisions = control_plane.decisions
        """The source of the scheduler's decisions, which may be cached."""
        self.equivalence_key = control_plane.equivalence_key
        """Function that returns the same key for pods that the scheduler treats alike."""
        self.views = control_plane.views
        """The factory for the scheduler's views of pods and nodes."""
        self.batch_schedulers = control_plane.others
        """Schedulers for groups of pods, such as Volcano, by name. Each is loaded on first use."""
        self.server = control_plane.server
        """The Kubernetes release of the API server and its controllers."""
        self.autoscaling = control_plane.autoscaling
        self.actors = control_plane.actors
        """What is wrong with the real cluster's controllers, autoscalers and provisioners."""

        # Time, and the order of events.
        self.timing = timing
        """How long the steps in a pod's life are assumed to take."""
        self.now: Seconds = 0
        """The simulated time. The snapshot is the cluster at second 0."""
        self.last_change: Seconds = 0
        """Time of the last change to the cluster, such as that of a pod or a workload."""
        self.pods_changed_at: Seconds = -(10**9)
        """Time of the last change to a pod or node. Such a change may let pending pods fit."""
        self.choices = choices or Choices()
        """The answers to what Kubernetes leaves open, which together define an order of events."""
        self.choose = self.choices.choose
        """Function that takes a number of equally valid options, and returns the index of one."""
        self.has_left_out_choices = False
        """Whether there were too many pods to offer each order that could matter as a choice."""
        self.event_queue = EventQueue(self.choices)
        """The events that are planned for later, such as the stop of a deleted pod."""
        self.scheduler_waits_for: Owner | None = None
        """The controller that must create its next pod before the scheduler continues, or None.

        This simulates a race that the controller wins against the scheduler.
        """

        # The objects of the cluster.
        initial = control_plane.initial_state(snapshot)
        self._timestamp_at = cached_for_last(initial.calendar.timestamp)
        self.initial = initial
        """The cluster at second 0."""
        self.cache = SchedulerCache(initial.cluster)
        """The scheduler's current view of the nodes and pods."""
        charge_work(
            Units.NODE_OR_POD_PASSED * (len(initial.cluster.nodes) + len(initial.store.workloads))
        )
        self.store = initial.store.copy()
        """The current pods and workloads."""

        # Workloads and their controllers.
        self.watched: set[Owner] = set()
        """The workloads under test.

        When events can happen in several orders, the simulation tries the other orders only for
        these workloads.
        """
        self.target_workloads: set[Owner] = set()
        """The workloads that are changed on purpose. A simulated script adds those it writes."""
        self.controllers: dict[Owner, object] = {}
        """The controller of each workload, which `controller_of` creates on first use."""
        self.new_workloads: set[Owner] = set()
        """Workloads that are created during the simulation, and so have no pods in the snapshot."""
        self.deleted_workloads: set[Owner] = set()
        self.with_history: set[Owner] = set()
        """The workloads whose retired ReplicaSets have been added to the store."""
        self.have_chosen_deletion: set[Owner | None] = set()
        """The controllers that have chosen one of several equal pods to delete."""
        self.may_delete_in_vain: set[Owner | None] = set()
        """Those that could have chosen a pod whose room its replacement cannot use, or may lose."""
        self.dirty = SyncQueue(self.choices)
        """The workloads whose controllers need to sync."""
        self.changed_pods: dict[str, LivePod] = {}
        """Pods that have changed since the last sync of the disruption controller."""
        self.blocked = BlockedControllers()
        """The controllers whose new pods the API server refuses, as when a quota is used up."""
        self.resting = RestingControllers(self, control_plane)
        """The controllers whose new pods a quota has refused since before the start."""
        self.unsimulated_pods: dict[Owner, int] = {}
        """Number of pods of each controller that are only counted, because there are too many."""
        self.stopped_because = ""
        """Why the controllers and the scheduler have stopped; empty while they work."""

        # Nodes that are added or that fail.
        self.new_nodes: set[str] = set()
        """The names of all nodes that have been added during the simulation."""
        self.scaled_up: dict[str, Node] = {}
        """The nodes that an autoscaler has added, by name."""
        self.autoscaler_orders: dict[str, tuple[str, set[Owner | None]]] = {}
        """A pair for each node that Cluster Autoscaler has ordered, by node name.

        The pair has the node's `AddedNode.unknown_group`, and the workloads whose pods it was
        ordered for.
        """
        self.scale_up_varies = False
        """Whether pods have competed for an autoscaler's nodes, so that chance may matter."""
        self.untried_scale_up_may_fail = False
        """Whether a choice of the autoscaler that was not replayed may serve fewer of them."""
        self.failed_nodes: set[str] = set()
        """The names of the nodes that have failed during the simulation."""
        self.lost_zones: frozenset[str] = frozenset()
        """The zones that have failed as a whole."""
        self.why_no_eviction: dict[str, str] = {}
        """Why the node controller does not evict the pods of a failed node, by node name."""
        self.taint_queue_seconds = 0
        """The seconds between the tainting of the first failed node and that of the last."""

        # What has happened so far.
        self.events: list[SimulationEvent] = []
        """The events that have been recorded, the oldest first."""
        self.events_at_start = 0
        """The number of events that the snapshot alone causes, before anything is changed."""
        self.changes: list[tuple[Seconds, int]] = []
        """One entry for each time that the workloads under test were changed.

        An entry is (time of the change, number of events recorded before it).
        """
        self.ends_of_rounds: list[tuple[int, ClusterView]] = []
        """Pairs of the number of events so far and the cluster, from `end_round`."""
        self.last_failures: dict[str, SimulationEvent] = {}
        """The event of each pod's latest failed scheduling attempt."""
        self.cannot_start: dict[str, StartObstacle] = {}
        """What stops the pods that have a node and never become Ready, by uid."""
        self.freed: list[tuple[LivePod, ClusterView]] = []
        """Pairs of a stopped pod and the state of the cluster just after it stopped.

        Only pods of the workloads under test are recorded.
        """
        self.evictions: Counter[tuple[str, str, str]] = Counter()
        """Number of preemptions, keyed by (key of the preempting pod, its uid, node)."""
        self.kubelet_rejections: Counter[tuple[Owner, str, Seconds]] = Counter()
        """Number of pods that kubelets have rejected, by controller, node and time."""
        self.settled = True
        """Whether the simulation comes to an end; False once it has reached a limit of steps."""

        # What the simulation cannot know.
        self.not_checked: dict[str, str] = {}
        """Reasons why the simulation's result is unknown, keyed by pod or workload."""
        self.doubts: dict[str, str] = {}
        """Why pods that start in the simulation may not start in the real cluster, by uid."""
        self.unknown_scale_ups: dict[str, ScaleUp] = {}
        """The pods whose fate is unknown because an autoscaler may or may not add a node."""
        self.undecided: dict[str, str] = {}
        """Why the fate of a Pending pod of an unrelated workload is unknown, by pod key."""

        # The assumptions of this simulation, which `run` copies from its `Conditions`.
        self.recovery = Recovery.BY_RESTART
        """What becomes of the pods that are not Ready in the snapshot, and of their successors."""
        self.never_ready: Callable[[LivePod], bool] = lambda live: False
        """Function that tells which new pods never become Ready."""
        self.is_held_back: Callable[[LivePod], bool] = lambda live: False
        """Function that tells which pods the scheduler never tries, to test their effect."""
        self.keeps_first_order = False
        """Whether the pods that wait at second 0 keep their given order in the scheduling queue."""
        self.queued_later: frozenset[str] = frozenset()
        """The keys of the pods that wait at second 0, but only a later action queues."""
        self.taken_by_undecided: frozenset[str] = frozenset()
        """The nodes that an `undecided` pod takes if it may fit. By default it stays Pending."""
        self.syncs_ready_daemons = True
        """Whether a DaemonSet is synced again when one of its pods becomes Ready."""
        self.outside_waits_never_end = False
        """Whether a controller keeps waiting for something that is not simulated, such as a hook.

        By default, such a wait (`Controller.outside_wait`) ends at once.
        """
        self.extra_pods_by_trigger: dict[str, Pod] = {}
        """Extra pods to create, each keyed by the pod that triggers it.

        For example, {"prod/db-0": pod} creates `pod` when db-0 stops.
        """
        self.is_cut_off: Callable[[], object] = lambda: False
        """Function that returns a true value when the scheduler should stop early.

        It is called before each scheduling attempt, as trying all waiting pods can take long.
        """

        # The checks that a new pod must pass.
        self.starts = StartChecks(initial, self.store)
        """The check whether a pod that has a node can start."""
        self.admission = SimulatedAdmission(initial, control_plane, self.store, self.not_checked)
        """The API server's defaults and checks for new pods and claims."""

    @property
    def cluster(self) -> ClusterView:
        """The cluster as the scheduler sees it now: nodes with their pods and free resources."""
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
        """Where the volumes are attached that only one node can use at a time."""
        return Attachments(self.initial.attached)

    @cached_property
    def webhooks(self) -> WebhookEndpoints:
        """The admission webhooks that refuse new pods if their own pods are gone."""
        return WebhookEndpoints(self.initial.webhooks, self.store)

    @cached_property
    def budgets(self) -> BudgetIndex:
        """The index that finds a pod's PodDisruptionBudgets.

        The index is replaced when the selector of a budget changes.
        """
        return self.initial.budgets

    def cached_across_runs[T](self, subject: Hashable, compute: Callable[[], T]) -> T:
        """Return `compute()`, or reuse its result from an earlier simulation of the same change.

        A change is simulated in several orders of events, which are identical up to their first
        different choice. Until then, they share results. `subject` says what is computed.
        """
        return self.choices.results.get((subject, self.now), compute, self.cache.node_count)

    def is_node_dead(self, name: str) -> bool:
        """Whether the kubelet of the node `name` does nothing.

        A new node works even if it has the name of a node that was dead at the start.
        """
        was_dead = name in self.initial.dead_nodes and name not in self.new_nodes
        return was_dead or name in self.failed_nodes

    def timestamp(self) -> str:
        """Return the simulated time as a Kubernetes timestamp."""
        return self._timestamp_at(self.now)

    def record_event(self, code: str, live: LivePod, node: str = "", **facts: Any) -> None:
        """Record an event about a pod. `node` defaults to the pod's own node."""
        workload = self.store.workload_of(live)
        self.events.append(
            SimulationEvent(self.now, code, live, node or live.node, workload, facts)
        )

    def end_round(self) -> None:
        """Remember the cluster before room may return, since the final state hides a shortage."""
        start = self.ends_of_rounds[-1][0] if self.ends_of_rounds else self.events_at_start
        if len(self.events) > start:
            self.ends_of_rounds.append((len(self.events), self.cluster))

    def record_start_doubt(self, live: LivePod, why: str) -> None:
        """Note why a pod that starts in the simulation may never start in the real cluster.

        If the pod belongs to a workload under test, the result of the simulation becomes unknown.
        """
        self.doubts[live.uid] = why
        if self.store.workload_of(live) in self.watched:
            self.not_checked[live.key] = why

    def simulates(self, owner: Owner) -> bool:
        """Whether the workload `owner` exists in the simulation, so that its controller runs."""
        return self.store.top_owner(owner) in self.store.workloads

    def count_unsimulated_pods(self, owner: Owner) -> int:
        """Return how many pods of a workload and its ReplicaSets are counted but not simulated."""
        return sum(
            self.unsimulated_pods.get(member, 0) for member in self.store.with_replica_sets(owner)
        )
