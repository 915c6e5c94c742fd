"""What the replay of Kueue does not model or did not read, for each queue and Workload."""

from collections import Counter
from collections.abc import Iterator
from typing import Final

from kschedx.api.core import Namespace
from kschedx.api.kueue import (
    ELASTIC,
    READ_AS,
    AdmissionCheck,
    Cohort,
    KueueWorkload,
    ResourceFlavor,
    TopologyRequest,
)
from kschedx.api.policy import LimitRange
from kschedx.api.scheduling import RuntimeClass
from kschedx.kueue.controllers import KueueState, needs_labels
from kschedx.kueue.queues import Applicant, CohortTree, QueueState
from kschedx.kueue.results import KueueGap, Obstacle, UncheckedPart

_MODELLED: Final = ("AdmissionCheckInactive", "AdmissionCheckNotFound", "FlavorNotFound", "Stopped")
"""The reasons for an inactive ClusterQueue that the replay finds by itself."""


class GapFinder:
    """Lists what was not checked. Create it before the first cycle."""

    def __init__(self, state: KueueState, *, has_settings: bool) -> None:
        self._state, self._snapshot = state, state.snapshot
        ready = state.settings.wait_for_pods_ready
        everywhere = [UncheckedPart(KueueGap.FEATURE_GATE, n) for n in state.settings.feature_gates]
        if not has_settings:
            everywhere.append(UncheckedPart(KueueGap.SETTINGS, decisive=False))
        if not self._snapshot.read(KueueWorkload):
            everywhere.append(UncheckedPart(KueueGap.UNREAD_KIND, "Workload"))
        if ready.enable and ready.block_admission:
            starting = (own.key for own in state.applicants.values() if _is_starting(own))
            first = next(starting, "")
            everywhere.append(UncheckedPart(KueueGap.BLOCK_ADMISSION, first, decisive=bool(first)))
        # Finished Workloads count, because a queue's status may be a moment older than they are.
        admissions = (own.status.admission for own in self._snapshot.all(KueueWorkload).values())
        read = Counter(own.cluster_queue for own in admissions if own)
        in_tree: dict[CohortTree, list[UncheckedPart]] = {tree: [] for tree in state.trees.values()}
        whole = self._snapshot.complete and self._snapshot.read(KueueWorkload)
        for name, queue in state.queues.items():
            if not whole and queue.item.status.reserving_workloads > read[name]:
                in_tree[queue.tree].append(UncheckedPart(KueueGap.UNREAD_HOLDERS, name))
        self.of_queues = {
            name: (*self._of_queue(queue), *in_tree[queue.tree], *everywhere)
            for name, queue in state.queues.items()
        }

    def _of_queue(self, queue: QueueState) -> Iterator[UncheckedPart]:
        snapshot, spec = self._snapshot, queue.spec
        if queue.name in self._state.circular:
            yield UncheckedPart(KueueGap.COHORT_CIRCLE, spec.cohort_name)
        for name in dict.fromkeys(flavor for flavor, _ in queue.nominal):
            if (flavor := queue.tree.flavors.get(name)) and flavor.topology_name:
                yield UncheckedPart(KueueGap.TOPOLOGY, name)
        active = queue.item.status.condition("Active", "False")
        if active and active.reason not in _MODELLED and not queue.inactive:
            yield UncheckedPart(KueueGap.REPORTED_INACTIVE, active.reason)
        if spec.admission_scope.admission_mode == "UsageBasedAdmissionFairSharing":
            yield UncheckedPart(KueueGap.ADMISSION_FAIR_SHARING, queue.name)
        if version := queue.item.metadata.annotations.get(READ_AS):
            yield UncheckedPart(KueueGap.OLD_VERSION, version, decisive=False)
        checks = spec.admission_checks_strategy.admission_checks
        yield from (UncheckedPart(KueueGap.ADMISSION_CHECK, c.name, decisive=False) for c in checks)
        for kind, matters in (
            (ResourceFlavor, any(name not in queue.tree.flavors for name, _ in queue.nominal)),
            (AdmissionCheck, any(not snapshot.get(AdmissionCheck, c.name) for c in checks)),
            (Cohort, spec.cohort_name),
        ):
            if matters and not snapshot.read(kind):
                # Most cohorts have no object, so a file without any is taken to lack nothing.
                decisive = kind is not Cohort or kind.kind_name in snapshot.unread
                yield UncheckedPart(KueueGap.UNREAD_KIND, kind.kind_name, decisive)

    def of_workload(self, own: Applicant, *, had_quota: bool) -> tuple[UncheckedPart, ...]:
        found = [UncheckedPart(KueueGap.ADMISSION_CHECK, n, decisive=False) for n in own.checks]
        ready = self._state.settings.wait_for_pods_ready
        if ready.enable and (_is_starting(own) or own.barred is Obstacle.BACKOFF):
            found.append(UncheckedPart(KueueGap.PODS_READY_TIMEOUT, ready.timeout, decisive=False))
        if not had_quota:
            found += self._of_waiting(own)
            of_queue = self.of_queues[own.queue.name] if own.queue else ()
            found += (part for part in of_queue if part.gap is not KueueGap.ADMISSION_CHECK)
        return tuple(found)

    def _of_waiting(self, own: Applicant) -> Iterator[UncheckedPart]:
        snapshot, workload = self._snapshot, own.workload
        if own.barred is Obstacle.NOT_READ and own.queue is None:
            kind = "ClusterQueue" if self._state.local_queue(workload) else "LocalQueue"
            yield UncheckedPart(KueueGap.UNREAD_KIND, kind)
        if any(demand.spec.resource_claims for demand in own.demands):
            yield UncheckedPart(KueueGap.DEVICE_CLAIMS, own.key)
        for pod_set in workload.spec.pod_sets:
            if pod_set.topology_request != TopologyRequest():
                yield UncheckedPart(KueueGap.TOPOLOGY_REQUEST, pod_set.name)
        if workload.metadata.annotations.get(ELASTIC) == "true":
            yield UncheckedPart(KueueGap.ELASTIC_JOB, own.key)
        if (
            own.queue
            and needs_labels(own.queue)
            and not snapshot.get(Namespace, workload.namespace)
        ):
            yield UncheckedPart(KueueGap.UNREAD_KIND, "Namespace")
        if not snapshot.read(LimitRange):
            yield UncheckedPart(KueueGap.UNREAD_KIND, "LimitRange", decisive=False)
        if not snapshot.read(RuntimeClass) and any(d.spec.runtime_class_name for d in own.demands):
            yield UncheckedPart(KueueGap.UNREAD_KIND, "RuntimeClass", decisive=False)


def _is_starting(own: Applicant) -> bool:
    """Return whether a Workload is admitted, and its pods are not known to be ready."""
    ready = own.workload.status.condition("PodsReady", "True")
    return own.held is not None and not own.checks and not ready
