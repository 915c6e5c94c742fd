"""Build the state that Kueue has after reading a cluster's objects, before it schedules anything.

The state says which ClusterQueues are active, how they form trees of cohorts, which Workloads hold
quota, and which wait in a queue. A replay of "why is my job not admitted?" starts from here. An
`Applicant` is a Workload together with its changing state during the replay. It holds quota unless
its `held_pod_sets` is None. A tree's `needs_wake` and `needs_reconcile` both make Kueue retry the
Workloads that it has set aside.

Upstream: kueue pkg/controller/core/workload_controller.go, pkg/cache/scheduler (v0.19.2).
"""

import math
from collections.abc import Iterable, Iterator, Mapping
from datetime import UTC, datetime
from typing import Final

from kschedx.model.api import selectors
from kschedx.model.api.core import Namespace
from kschedx.model.api.kueue import (
    NOT_STOPPED,
    AdmissionCheck,
    ClusterQueue,
    Cohort,
    CohortSpec,
    KueueSettings,
    KueueWorkload,
    LocalQueue,
    ResourceFlavor,
)
from kschedx.model.api.optional import GATED_BY_ANNOTATION
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.kueue.cycle import settle
from kschedx.replay.kueue.queues import Applicant, ClusterQueueState, CohortTree
from kschedx.replay.kueue.quota import QuotaNode
from kschedx.replay.kueue.requests import RequestCounter, held_quota, wanted_counts
from kschedx.replay.kueue.results import Inactivity, PodSetQuota, QueueObstacle, WorkloadEviction

_MAX_COHORT_DEPTH: Final = 100
"""A chain of parent cohorts that is longer than this is taken to be a cycle."""
_REQUEUED_AFTER: Final = (
    "AdmissionCheck",
    "ClusterQueueStopped",
    "Deactivated",
    "LocalQueueStopped",
    "PodsReadyTimeout",
    "Preempted",
)
"""The reasons of evictions after which Kueue itself puts a Workload back into its queue."""


class KueueState:
    """Kueue's queues and Workloads. At first, Kueue has not tried to admit any Workload."""

    def __init__(self, snapshot: Snapshot, settings: KueueSettings) -> None:
        self.snapshot = snapshot
        self.settings = settings
        self.queues: dict[str, ClusterQueueState] = {}
        self.queues_in_cohort_cycle: set[str] = set()
        """The names of the ClusterQueues whose cohorts form a cycle. They are not replayed."""
        self.trees: dict[QuotaNode, CohortTree] = {}
        """The trees of cohorts and ClusterQueues, by their root."""
        self._build_trees(
            {name: cohort.spec for name, cohort in sorted(snapshot.all(Cohort).items())}
        )
        workloads = [workload for _, workload in sorted(snapshot.all(KueueWorkload).items())]
        transition_times = (
            _epoch_seconds(condition.last_transition_time)
            for workload in workloads
            for condition in workload.status.conditions
        )
        self.now = _epoch_seconds(snapshot.taken_at) or max(transition_times, default=0.0)
        """When the snapshot was taken; if that is unknown, when a Workload last changed."""
        self._counter = RequestCounter(snapshot, settings.resources)
        self._namespace_matches: dict[tuple[ClusterQueueState, str], bool] = {}
        self.applicants = {
            workload.key: self._add_workload(workload)
            for workload in workloads
            if not workload.finished
        }

    def settle(self) -> None:
        """Run Kueue's scheduler in every tree until nothing changes any more."""
        for tree in self.trees.values():
            settle(tree, self.now)

    def release_evicted(self) -> bool:
        """Let all evicted Workloads give their quota back and return to their queues.

        Return whether there were any such Workloads.
        """
        evicted = [
            applicant
            for applicant in self.applicants.values()
            if applicant.eviction and applicant.held_pod_sets is not None
        ]
        for applicant in self.applicants.values():
            applicant.victims = {}
        for applicant in evicted:
            queue = applicant.queue
            if queue and applicant in queue.holders:
                queue.release(applicant)
                local_queue = self.local_queue(applicant.workload)
                # Quota that comes back from a stopped LocalQueue does not make Kueue retry others.
                is_running = local_queue is not None and local_queue.spec.stop_policy == NOT_STOPPED
                queue.cohort_tree.needs_wake |= is_running
                queue.cohort_tree.needs_reconcile |= queue.is_in_nested_cohort
            applicant.held_pod_sets = None
            applicant.last_try = None
            applicant.admission_checks = ()
            self._enqueue(applicant, applicant.eviction.reason if applicant.eviction else "")
        return bool(evicted)

    def local_queue(self, workload: KueueWorkload) -> LocalQueue | None:
        return self.snapshot.get(LocalQueue, f"{workload.namespace}/{workload.spec.queue_name}")

    def _build_trees(self, cohort_specs: Mapping[str, CohortSpec]) -> None:
        """Link the ClusterQueues and cohorts; fill `queues`, `queues_in_cohort_cycle`, `trees`."""
        cluster_queues = sorted(self.snapshot.all(ClusterQueue).items())
        # A cohort needs no Cohort object: it is enough that a ClusterQueue names it.
        cohort_names = {*cohort_specs, *(item.spec.cohort_name for _, item in cluster_queues)}
        depths = _cohort_depths(cohort_names, cohort_specs)
        cohorts = {name: QuotaNode(name, cohort_specs.get(name, CohortSpec())) for name in depths}
        for name, item in cluster_queues:
            queue = ClusterQueueState(item, tuple(self._find_inactivity_reasons(item)))
            self.queues[name] = queue
            if parent := cohorts.get(item.spec.cohort_name):
                queue.join(parent, active=not queue.inactive_reasons)
            elif item.spec.cohort_name:  # `cohorts` lacks only those whose parents form a cycle
                self.queues_in_cohort_cycle.add(name)
        # The deepest cohorts join first, because each passes its children's quota on to its parent.
        for name in sorted(depths, key=lambda name: -depths[name]):
            if depths[name]:  # a root has the depth 0, and no parent to join
                cohorts[name].join(cohorts[cohort_specs[name].parent_name])
        flavors = {name: flavor.spec for name, flavor in self.snapshot.all(ResourceFlavor).items()}
        for name, queue in self.queues.items():
            root = queue.path_to_root[-1]
            queue.cohort_tree = self.trees.setdefault(
                root, CohortTree(root, self.settings, flavors)
            )
            if not queue.inactive_reasons and name not in self.queues_in_cohort_cycle:
                queue.cohort_tree.queues.append(queue)

    def _find_inactivity_reasons(self, cluster_queue: ClusterQueue) -> Iterator[Inactivity]:
        """Yield the reasons why a ClusterQueue admits nothing; none if it is active."""
        snapshot = self.snapshot
        spec = cluster_queue.spec
        if spec.stop_policy != NOT_STOPPED:
            yield Inactivity("Stopped")

        flavor_names = [flavor.name for group in spec.resource_groups for flavor in group.flavors]
        flavors = snapshot.all(ResourceFlavor)
        missing_flavors = [name for name in flavor_names if name not in flavors]

        check_names = sorted(
            {rule.name for rule in spec.admission_checks_strategy.admission_checks}
        )
        checks = snapshot.all(AdmissionCheck)
        missing_checks = [name for name in check_names if name not in checks]
        inactive_checks = [
            name
            for name in check_names
            if name in checks and not checks[name].status.condition("Active", "True")
        ]

        for reason, kind, names in (
            ("FlavorNotFound", ResourceFlavor, missing_flavors),
            ("AdmissionCheckNotFound", AdmissionCheck, missing_checks),
            ("AdmissionCheckInactive", AdmissionCheck, inactive_checks),
        ):
            # If a kind was not read, an object that seems to be missing may well exist.
            if names and snapshot.was_read(kind):
                yield Inactivity(reason, tuple(names))

    def _add_workload(self, workload: KueueWorkload) -> Applicant:
        """Make an applicant that keeps the quota in the Workload's status, or else waits."""
        status = workload.status
        # A Workload without a creation time counts as the newest.
        created = _epoch_seconds(workload.metadata.creation_timestamp) or math.inf
        applicant = Applicant(workload, created)
        if evicted := status.condition("Evicted", "True"):
            applicant.eviction = WorkloadEviction(evicted.reason, is_in_status=True)
            strategy = self.settings.wait_for_pods_ready.requeuing_strategy
            # After these evictions, Kueue orders a Workload by the time of its eviction instead of
            # its creation. Upstream: GetQueueOrderTimestamp.
            if evicted.reason == "AdmissionCheck" or (
                evicted.reason == "PodsReadyTimeout" and strategy.timestamp == "Eviction"
            ):
                applicant.queued_at = _epoch_seconds(evicted.last_transition_time)
        reserved = status.condition("QuotaReserved", "True")
        if reserved and self._keep_quota(applicant, _epoch_seconds(reserved.last_transition_time)):
            return applicant
        not_requeued = status.condition("Requeued", "False")
        self._enqueue(applicant, not_requeued.reason if not_requeued else "")
        return applicant

    def _keep_quota(self, applicant: Applicant, reserved_at: float) -> bool:
        """Let a Workload hold the quota that its status records, and return whether it does.

        It does not if the status has no admission, or if its queue is stopped while the Workload
        is not admitted yet. A Workload that is being evicted still holds its quota.
        """
        workload = applicant.workload
        status = workload.status
        if status.admission is None:
            return False
        queue = self.queues.get(status.admission.cluster_queue)
        applicant.queue = queue
        stop_policies = _stop_policies(self.local_queue(workload), queue)
        if not status.condition("Admitted", "True"):
            if any(policy != NOT_STOPPED for policy in stop_policies.values()):
                return False
            if any(check.state != "Ready" for check in status.admission_checks):
                applicant.admission_checks = tuple(check.name for check in status.admission_checks)

        if workload.spec.active:
            reasons = [
                reason for reason, policy in stop_policies.items() if policy == "HoldAndDrain"
            ]
        else:
            reasons = ["Deactivated"]
        if reasons and applicant.eviction is None:
            applicant.eviction = WorkloadEviction(reasons[0])

        applicant.held_pod_sets = tuple(held_quota(workload))
        if queue and workload.spec.active:
            queue.reserve_quota(applicant, applicant.held_pod_sets, reserved_at)
        return True

    def _enqueue(self, applicant: Applicant, eviction_reason: str) -> None:
        """Put a Workload without quota into its ClusterQueue, unless something keeps it out.

        `eviction_reason` is empty unless the Workload was evicted and has yet to be requeued.
        """
        workload = applicant.workload
        self._set_requests(applicant)
        local_queue = self.local_queue(workload)
        queue = self.queues.get(local_queue.spec.cluster_queue) if local_queue else None
        applicant.queue = queue

        queue_obstacle = self._queue_obstacle(workload, local_queue, queue)
        workload_obstacle = _workload_obstacle(workload)
        is_delayed = _epoch_seconds(workload.status.requeue_state.requeue_at) > self.now
        may_be_requeued = eviction_reason in ("", *_REQUEUED_AFTER)
        backoff = QueueObstacle.BACKOFF if is_delayed or not may_be_requeued else None
        applicant.barred_by = queue_obstacle or workload_obstacle or backoff
        if queue:
            applicant.namespace_matches = self._admits_namespace(queue, workload.namespace)
            # With any other obstacle, the Workload is listed in its queue but is never tried.
            if not workload_obstacle and queue_obstacle is not QueueObstacle.LOCAL_QUEUE_STOPPED:
                queue.enqueue(applicant)

    def _set_requests(self, applicant: Applicant) -> None:
        """Work out what a Workload's pod sets request, and store that in the applicant."""
        workload = applicant.workload
        counts = wanted_counts(workload)
        demands = []
        wanted = []
        shapes = []
        for pod_set in workload.spec.pod_sets:
            count = counts[pod_set.name]
            demand = self._counter.demand(workload.namespace, pod_set.template.spec)
            demands.append(demand)
            wanted.append(PodSetQuota(pod_set.name, count, demand.total_requests(count)))
            shapes.append((pod_set.name, count, pod_set.min_count, demand.shape))
        applicant.demands = tuple(demands)
        applicant.wanted_pod_sets = tuple(wanted)
        applicant.shape = (applicant.priority, *shapes)

    def _queue_obstacle(
        self,
        workload: KueueWorkload,
        local_queue: LocalQueue | None,
        queue: ClusterQueueState | None,
    ) -> QueueObstacle | None:
        """Return why the Workload's LocalQueue or ClusterQueue cannot serve it, or None."""
        if local_queue is None:
            # Unless reading was limited to another namespace, a snapshot with any LocalQueues is
            # taken to have all of them.
            in_scope = self.snapshot.coverage.covers(workload.namespace)
            was_read = in_scope and self.snapshot.was_read(LocalQueue)
            return QueueObstacle.NO_LOCAL_QUEUE if was_read else QueueObstacle.NOT_READ
        if local_queue.spec.stop_policy != NOT_STOPPED:
            return QueueObstacle.LOCAL_QUEUE_STOPPED
        if queue is None:
            was_read = self.snapshot.was_read(ClusterQueue)
            return QueueObstacle.NO_CLUSTER_QUEUE if was_read else QueueObstacle.NOT_READ
        if queue.inactive_reasons:
            return QueueObstacle.CLUSTER_QUEUE_INACTIVE
        return QueueObstacle.NOT_READ if queue.name in self.queues_in_cohort_cycle else None

    def _admits_namespace(self, queue: ClusterQueueState, name: str) -> bool:
        """Return whether the queue's namespaceSelector matches the namespace with this name.

        If the selector needs the labels of a namespace that was not read, a match is assumed.
        """
        if (queue, name) not in self._namespace_matches:
            selector = queue.spec.namespace_selector
            namespace = self.snapshot.get(Namespace, name)
            stated_labels = namespace.metadata.labels if namespace else {}
            # The API server puts this label on every namespace.
            labels = {"kubernetes.io/metadata.name": name, **stated_labels}
            try:
                matches = selectors.parse_label_selector(selector).matches(labels)
            except selectors.SelectorError:
                matches = False
            if not matches and namespace is None:
                matches = needs_namespace_labels(queue)
            self._namespace_matches[queue, name] = matches
        return self._namespace_matches[queue, name]


def needs_namespace_labels(queue: ClusterQueueState) -> bool:
    """Return whether a queue's namespaceSelector reads more than the name of a namespace."""
    selector = queue.spec.namespace_selector
    if not selector:
        return False
    keys = {*selector.match_labels, *(expression.key for expression in selector.match_expressions)}
    return bool(keys - {"kubernetes.io/metadata.name"})


def _cohort_depths(names: Iterable[str], specs: Mapping[str, CohortSpec]) -> dict[str, int]:
    """Return how far these cohorts and their ancestors are below their root, by name.

    Cohorts whose parents form a cycle are left out.
    """
    depths: dict[str, int] = {}
    for name in sorted(names):
        for depth, cohort in enumerate(_path_from_root(name, specs)):
            depths[cohort] = depth
    return depths


def _path_from_root(name: str, specs: Mapping[str, CohortSpec]) -> list[str]:
    """Return the cohorts from the root down to the named one; none if they form a cycle."""
    chain: list[str] = []
    while name and len(chain) < _MAX_COHORT_DEPTH:
        chain.append(name)
        name = specs[name].parent_name if name in specs else ""
    return [] if name else chain[::-1]


def _stop_policies(
    local_queue: LocalQueue | None, queue: ClusterQueueState | None
) -> dict[str, str]:
    """Return the stopPolicy of a Workload's queues, keyed by the reason of a resulting eviction.

    The ClusterQueue counts only if the LocalQueue exists and is not stopped itself.
    """
    if local_queue is None:
        return {}
    policies = {"LocalQueueStopped": local_queue.spec.stop_policy}
    if queue and local_queue.spec.stop_policy == NOT_STOPPED:
        policies["ClusterQueueStopped"] = queue.spec.stop_policy
    return policies


def _workload_obstacle(workload: KueueWorkload) -> QueueObstacle | None:
    """Return what in the Workload itself keeps it out of its queue; None if nothing does."""
    if not workload.spec.active:
        return QueueObstacle.DEACTIVATED
    if workload.metadata.annotations.get(GATED_BY_ANNOTATION):
        return QueueObstacle.GATED
    not_reserved = workload.status.condition("QuotaReserved", "False")
    awaits_replacement = workload.status.condition("WaitingForReplacementPods", "True")
    if awaits_replacement or (not_reserved and not_reserved.reason == "OnHold"):
        return QueueObstacle.ON_HOLD
    return None


def _epoch_seconds(timestamp: str | None) -> float:
    """Convert a timestamp to seconds since the epoch; 0 if it is missing or invalid."""
    try:
        time = datetime.fromisoformat(timestamp or "")
        return time.replace(tzinfo=time.tzinfo or UTC).timestamp()
    except ValueError, OverflowError:
        return 0.0
