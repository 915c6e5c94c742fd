"""What Kueue's controllers make of a snapshot: active queues, their lines, and who holds quota.

Upstream: kueue pkg/controller/core/workload_controller.go, pkg/cache/scheduler (v0.19.2).
"""

import math
from collections.abc import Iterator, Mapping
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
from kschedx.model.api.optional import GATED_BY
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.kueue.cycle import settle
from kschedx.replay.kueue.queues import Applicant, ClusterQueueState, CohortTree
from kschedx.replay.kueue.quota import QuotaNode
from kschedx.replay.kueue.requests import RequestCounter, held_quota, wanted_counts
from kschedx.replay.kueue.results import Inactivity, PodSetQuota, QueueObstacle, WorkloadEviction

_MAX_COHORT_DEPTH: Final = 100
"""The length of a chain of cohorts from which it counts as a circle."""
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
    """A Kueue that has read a snapshot, and has not tried any Workload yet."""

    def __init__(self, snapshot: Snapshot, settings: KueueSettings) -> None:
        self.snapshot = snapshot
        self.settings = settings
        self.queues: dict[str, ClusterQueueState] = {}
        self.circular: set[str] = set()
        self.trees: dict[QuotaNode, CohortTree] = {}
        self._build_trees(
            {name: cohort.spec for name, cohort in sorted(snapshot.all(Cohort).items())}
        )
        workloads = [workload for _, workload in sorted(snapshot.all(KueueWorkload).items())]
        stamps = (
            c.last_transition_time for workload in workloads for c in workload.status.conditions
        )
        self.now = _seconds(snapshot.taken_at) or max(map(_seconds, stamps), default=0.0)
        self._counter = RequestCounter(snapshot, settings.resources)
        self._matches: dict[tuple[ClusterQueueState, str], bool] = {}
        self.applicants = {
            workload.key: self._add(workload) for workload in workloads if not workload.finished
        }

    def settle(self) -> None:
        for tree in self.trees.values():
            settle(tree, self.now)

    def release_evicted(self) -> bool:
        """Let all evicted Workloads give their quota back. Return whether there were any."""
        evicted = [
            applicant
            for applicant in self.applicants.values()
            if applicant.eviction and applicant.held is not None
        ]
        for candidate in self.applicants.values():
            candidate.victims = {}
        for candidate in evicted:
            if (queue := candidate.queue) and candidate in queue.holders:
                queue.release(candidate)
                local = self.local_queue(candidate.workload)
                running = local is not None and local.spec.stop_policy == NOT_STOPPED
                queue.tree.wakes |= running
                queue.tree.reconciles |= queue.nested
            candidate.held = None
            candidate.last_try = None
            candidate.checks = ()
            self._enqueue(candidate, candidate.eviction.reason if candidate.eviction else "")
        return bool(evicted)

    def local_queue(self, workload: KueueWorkload) -> LocalQueue | None:
        return self.snapshot.get(LocalQueue, f"{workload.namespace}/{workload.spec.queue_name}")

    def _build_trees(self, specs: Mapping[str, CohortSpec]) -> None:
        items = sorted(self.snapshot.all(ClusterQueue).items())
        named = {*specs, *(item.spec.cohort_name for _, item in items)}
        depths = {n: d for name in sorted(named) for d, n in enumerate(_from_root(name, specs))}
        cohorts = {name: QuotaNode(name, specs.get(name, CohortSpec())) for name in depths}
        for name, item in items:
            queue = self.queues[name] = ClusterQueueState(item, tuple(self._inactivity(item)))
            if parent := cohorts.get(item.spec.cohort_name):
                queue.join(parent, active=not queue.inactive)
            elif item.spec.cohort_name:
                self.circular.add(name)
        for name in sorted(depths, key=lambda name: -depths[name]):
            if depths[name]:
                cohorts[name].join(cohorts[specs[name].parent_name])
        flavors = {name: flavor.spec for name, flavor in self.snapshot.all(ResourceFlavor).items()}
        for name, queue in self.queues.items():
            root = queue.path[-1]
            queue.tree = self.trees.setdefault(root, CohortTree(root, self.settings, flavors))
            if not queue.inactive and name not in self.circular:
                queue.tree.queues.append(queue)

    def _inactivity(self, item: ClusterQueue) -> Iterator[Inactivity]:
        snapshot = self.snapshot
        spec = item.spec
        if spec.stop_policy != NOT_STOPPED:
            yield Inactivity("Stopped")
        flavors = [flavor.name for group in spec.resource_groups for flavor in group.flavors]
        names = sorted({rule.name for rule in spec.admission_checks_strategy.admission_checks})
        known = snapshot.all(ResourceFlavor)
        checks = snapshot.all(AdmissionCheck)
        off = {
            name for name, check in checks.items() if not check.status.condition("Active", "True")
        }
        for reason, kind, wrong in (
            ("FlavorNotFound", ResourceFlavor, [name for name in flavors if name not in known]),
            ("AdmissionCheckNotFound", AdmissionCheck, [n for n in names if n not in checks]),
            ("AdmissionCheckInactive", AdmissionCheck, [name for name in names if name in off]),
        ):
            if wrong and snapshot.read(kind):
                yield Inactivity(reason, tuple(wrong))

    def _add(self, workload: KueueWorkload) -> Applicant:
        status = workload.status
        applicant = Applicant(workload, _seconds(workload.metadata.creation_timestamp) or math.inf)
        if evicted := status.condition("Evicted", "True"):
            applicant.eviction = WorkloadEviction(evicted.reason, recorded=True)
            strategy = self.settings.wait_for_pods_ready.requeuing_strategy
            if evicted.reason == "AdmissionCheck" or (
                evicted.reason == "PodsReadyTimeout" and strategy.timestamp == "Eviction"
            ):
                applicant.queued = _seconds(evicted.last_transition_time)
        reserved = status.condition("QuotaReserved", "True")
        if not (reserved and self._keep_quota(applicant, _seconds(reserved.last_transition_time))):
            waits = status.condition("Requeued", "False")
            self._enqueue(applicant, waits.reason if waits else "")
        return applicant

    def _keep_quota(self, applicant: Applicant, since: float) -> bool:
        """Count a Workload's recorded quota. Return False if a stopped queue takes it at once."""
        workload = applicant.workload
        status = applicant.workload.status
        if status.admission is None:
            return False
        queue = applicant.queue = self.queues.get(status.admission.cluster_queue)
        local = self.local_queue(workload)
        stops = {"LocalQueueStopped": local.spec.stop_policy} if local else {}
        if queue and stops.get("LocalQueueStopped") == NOT_STOPPED:
            stops["ClusterQueueStopped"] = queue.spec.stop_policy
        if not status.condition("Admitted", "True"):
            if any(policy != NOT_STOPPED for policy in stops.values()):
                return False
            if any(check.state != "Ready" for check in status.admission_checks):
                applicant.checks = tuple(check.name for check in status.admission_checks)
        reasons = [reason for reason, policy in stops.items() if policy == "HoldAndDrain"]
        for reason in reasons if workload.spec.active else ["Deactivated"]:
            applicant.eviction = applicant.eviction or WorkloadEviction(reason)
        applicant.held = tuple(held_quota(workload))
        if queue and workload.spec.active:
            queue.hold(applicant, applicant.held, since)
        return True

    def _enqueue(self, applicant: Applicant, evicted_for: str) -> None:
        """Put a Workload without quota into its ClusterQueue, unless something keeps it out."""
        workload = applicant.workload
        local = self.local_queue(applicant.workload)
        pod_sets = workload.spec.pod_sets
        counts = wanted_counts(workload)
        applicant.demands = tuple(
            self._counter.demand(workload.namespace, p.template.spec) for p in pod_sets
        )
        parts = [(p, counts[p.name], d) for p, d in zip(pod_sets, applicant.demands, strict=True)]
        applicant.wanted = tuple(
            PodSetQuota(p.name, count, d.times(count)) for p, count, d in parts
        )
        applicant.shape = (
            applicant.priority,
            *((p.name, count, p.min_count, d.shape) for p, count, d in parts),
        )
        queue = applicant.queue = self.queues.get(local.spec.cluster_queue) if local else None
        outside = _kept_outside(workload)
        requeue_at = _seconds(workload.status.requeue_state.requeue_at)
        backoff = requeue_at > self.now or evicted_for not in ("", *_REQUEUED_AFTER)
        blocker = self._queue_obstacle(workload, local, queue)
        applicant.barred = blocker or outside or (QueueObstacle.BACKOFF if backoff else None)
        if queue:
            applicant.namespace_matches = self._admits_namespace(queue, workload.namespace)
            if not outside and blocker is not QueueObstacle.LOCAL_QUEUE_STOPPED:
                queue.enqueue(applicant)

    def _queue_obstacle(
        self, workload: KueueWorkload, local: LocalQueue | None, queue: ClusterQueueState | None
    ) -> QueueObstacle | None:
        if local is None:
            # A file with LocalQueues of other namespaces only is taken to have all of them.
            in_scope = self.snapshot.only_namespace in (None, workload.namespace)
            read = in_scope and self.snapshot.read(LocalQueue)
            return QueueObstacle.NO_LOCAL_QUEUE if read else QueueObstacle.NOT_READ
        if local.spec.stop_policy != NOT_STOPPED:
            return QueueObstacle.LOCAL_QUEUE_STOPPED
        if queue is None:
            read = self.snapshot.read(ClusterQueue)
            return QueueObstacle.NO_CLUSTER_QUEUE if read else QueueObstacle.NOT_READ
        if queue.inactive:
            return QueueObstacle.CLUSTER_QUEUE_INACTIVE
        return QueueObstacle.NOT_READ if queue.name in self.circular else None

    def _admits_namespace(self, queue: ClusterQueueState, name: str) -> bool:
        """Return whether a queue's selector matches. It is taken to match an unread namespace."""
        if (queue, name) not in self._matches:
            selector = queue.spec.namespace_selector
            namespace = self.snapshot.get(Namespace, name)
            stated = namespace.metadata.labels if namespace else {}
            labels = {"kubernetes.io/metadata.name": name, **stated}
            try:
                matches = selectors.parse(selector).matches(labels)
            except selectors.SelectorError:
                matches = False
            self._matches[queue, name] = matches or (namespace is None and needs_labels(queue))
        return self._matches[queue, name]


def needs_labels(queue: ClusterQueueState) -> bool:
    """Return whether a queue's namespaceSelector reads more than the name of a namespace."""
    selector = queue.spec.namespace_selector
    keys = (
        {*selector.match_labels, *(each.key for each in selector.match_expressions)}
        if selector
        else set()
    )
    return bool(keys - {"kubernetes.io/metadata.name"})


def _from_root(name: str, specs: Mapping[str, CohortSpec]) -> list[str]:
    """Return the cohorts from the root down to this one; none if they form a circle."""
    chain: list[str] = []
    while name and len(chain) < _MAX_COHORT_DEPTH:
        chain.append(name)
        name = specs[name].parent_name if name in specs else ""
    return [] if name else chain[::-1]


def _kept_outside(workload: KueueWorkload) -> QueueObstacle | None:
    if not workload.spec.active:
        return QueueObstacle.DEACTIVATED
    if workload.metadata.annotations.get(GATED_BY):
        return QueueObstacle.GATED
    waiting = workload.status.condition("QuotaReserved", "False")
    replacing = workload.status.condition("WaitingForReplacementPods", "True")
    return QueueObstacle.ON_HOLD if replacing or (waiting and waiting.reason == "OnHold") else None


def _seconds(timestamp: str | None) -> float:
    """Convert a timestamp to seconds since the epoch; 0 if it is missing or invalid."""
    try:
        time = datetime.fromisoformat(timestamp or "")
        return time.replace(tzinfo=time.tzinfo or UTC).timestamp()
    except (ValueError, OverflowError):
        return 0.0
