"""The entry to the replay of Kueue's admission, its results, and what it did not check."""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Iterator
from functools import cache
from typing import Final

from kschedx.base.work import Units, charge_work
from kschedx.model.api.core import Namespace
from kschedx.model.api.kueue import (
    AdmissionCheck,
    ClusterQueue,
    Cohort,
    FairSharingSettings,
    KueueSettings,
    KueueWorkload,
    ResourceFlavor,
    TopologyRequest,
)
from kschedx.model.api.optional import ELASTIC, READ_AS
from kschedx.model.api.policy import LimitRange
from kschedx.model.api.scheduling import RuntimeClass
from kschedx.model.snapshot.kueue_settings import kueue_settings
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.kueue.controllers import KueueState, needs_labels
from kschedx.replay.kueue.flavors import nominate
from kschedx.replay.kueue.queues import Applicant, ClusterQueueState, CohortTree
from kschedx.replay.kueue.quota import QuotaNode
from kschedx.replay.kueue.results import (
    AdmissionReplay,
    AdmissionRound,
    AdmissionState,
    AdmissionTry,
    KueueGap,
    QueueObstacle,
    QueueStanding,
    QuotaAccount,
    Slot,
    UncheckedPart,
    Usage,
    WorkloadVerdict,
)

_MAX_SHARE: Final = 2**63 - 1


def replay_admission(snapshot: Snapshot) -> AdmissionReplay:
    """Replay Kueue on all Workloads of a snapshot. A what-if is a replay of a changed snapshot."""
    stated = kueue_settings(snapshot)
    fair = any(
        queue.status.fair_sharing is not None for queue in snapshot.all(ClusterQueue).values()
    )
    settings = stated or KueueSettings(fair_sharing=FairSharingSettings() if fair else None)
    charge_work(Units.WORKLOAD_QUEUED * len(snapshot.all(KueueWorkload)))
    state = KueueState(snapshot, settings)
    gaps = GapFinder(state, has_settings=stated is not None)
    first = _run_round(state, gaps)

    def try_now(key: str) -> AdmissionTry | None:
        applicant = state.applicants.get(key)
        if applicant is None or applicant.queue is None or applicant.held is not None:
            return None
        return nominate(applicant, applicant.queue, {}).result

    @cache
    def later(most: int) -> tuple[AdmissionRound, ...]:
        rounds: list[AdmissionRound] = []
        if any(
            applicant.eviction and applicant.held is not None
            for applicant in state.applicants.values()
        ):
            again = KueueState(snapshot, settings)  # `try_now` still needs the first state
            again.settle()
            while len(rounds) < most and again.release_evicted():
                rounds.append(_run_round(again, gaps))
        return tuple(rounds)

    return AdmissionReplay(first.workloads, first.cluster_queues, settings, try_now, later)


def _run_round(state: KueueState, gaps: GapFinder) -> AdmissionRound:
    had_quota = {key for key, applicant in state.applicants.items() if applicant.held is not None}
    state.settle()
    lent = dict(pair for root in state.trees for pair in _lent(root, {}))
    queues = {name: _standing(queue, lent[queue], gaps) for name, queue in state.queues.items()}
    places = {key: n for queue in queues.values() for n, key in enumerate(queue.waiting, 1)}
    workloads = {
        key: _verdict(applicant, state, gaps, places.get(key), had_quota=key in had_quota)
        for key, applicant in state.applicants.items()
    }
    return AdmissionRound(workloads, queues)


def _standing(queue: ClusterQueueState, lent: Usage, gaps: GapFinder) -> QueueStanding:
    without_weight, share = queue.share()
    rounded = _MAX_SHARE if without_weight else math.ceil(share)
    line = sorted(queue.line, key=lambda applicant: applicant is not queue.preemptor)
    return QueueStanding(
        cohorts=tuple(above.name for above in queue.path[1:]),
        quotas=tuple(_accounts(queue, lent)),
        weighted_share=None if queue.tree.settings.fair_sharing is None else rounded,
        waiting=tuple(applicant.key for applicant in line),
        inactive=queue.inactive,
        not_checked=gaps.of_queues[queue.name],
    )


def _verdict(
    applicant: Applicant, state: KueueState, gaps: GapFinder, place: int | None, *, had_quota: bool
) -> WorkloadVerdict:
    obstacle = None
    behind = ""
    victims = applicant.victims
    standing = AdmissionState.RESERVED if applicant.checks else AdmissionState.ADMITTED
    local = state.local_queue(applicant.workload)
    admission = applicant.workload.status.admission
    named = local.spec.cluster_queue if local else ""
    if applicant.held is None:
        standing = AdmissionState.WAITING
        (obstacle, behind) = _obstacle(applicant)
        if obstacle is QueueObstacle.PREEMPTING and applicant.last_try:
            victims = {victim.key: victim for victim in applicant.last_try.victims} | victims
    elif admission:
        named = admission.cluster_queue
    return WorkloadVerdict(
        workload=applicant.workload,
        state=standing,
        had_quota=had_quota,
        cluster_queue=applicant.queue.name if applicant.queue else named,
        pod_sets=applicant.wanted if applicant.held is None else applicant.held,
        obstacle=obstacle,
        last_try=applicant.last_try,
        place=place,
        behind=behind,
        victims=tuple(victims.values()),
        eviction=applicant.eviction,
        checks=applicant.checks,
        not_checked=gaps.of_workload(applicant, had_quota=had_quota),
    )


def _obstacle(applicant: Applicant) -> tuple[QueueObstacle | None, str]:
    """Return what keeps a Workload waiting, and the key of the Workload that it waits behind."""
    if applicant.barred or applicant.queue is None:
        return applicant.barred, ""
    if applicant.twin:
        return QueueObstacle.TWIN, applicant.twin
    head = applicant.queue.head()
    if not applicant.parked and head is not None and head is not applicant:
        return QueueObstacle.BEHIND_HEAD, head.key
    return applicant.last_try.obstacle if applicant.last_try else None, applicant.behind


def _accounts(node: ClusterQueueState, lent: Usage) -> Iterator[QuotaAccount]:
    for slot in dict.fromkeys((*node.total, *(slot for slot, used in node.used.items() if used))):
        yield QuotaAccount(
            *slot,
            nominal=node.nominal.get(slot, 0),
            used=node.used[slot],
            free=max(0, node.free(slot)),
            maximum=node.maxima.get(slot, 0),
            lent=lent.get(slot, 0),
            borrowing_limit=node.borrowing_limit.get(slot),
            lending_limit=node.lending_limit.get(slot),
            holders={
                applicant.key: applicant.usage[slot]
                for applicant in node.holders
                if applicant.usage.get(slot)
            },
        )


def _lent(node: QuotaNode, usage: Usage) -> Iterator[tuple[QuotaNode, Usage]]:
    """Yield a node that lends `own`, and all nodes below it, each with what it lends.

    What members borrow comes first from the cohort's own quota, then from the idle quota of the
    other members, in proportion.
    """
    yield node, usage
    parts: dict[QuotaNode, dict[Slot, int]] = {child: {} for child in node.children}
    for slot in node.total if parts else ():
        spare = {c: c.total.get(slot, 0) - max(c.used[slot], c.kept.get(slot, 0)) for c in parts}
        idle = sum(value for value in spare.values() if value > 0)
        borrowed = idle - sum(spare.values())
        rest = min(idle, max(0, borrowed + usage.get(slot, 0) - node.nominal.get(slot, 0)))
        for child, value in spare.items():
            if value > 0:
                parts[child][slot] = part = rest * value // idle
                rest = rest - part
                idle = idle - value
    for child, amounts in parts.items():
        yield from _lent(child, amounts)


_MODELLED: Final = ("AdmissionCheckInactive", "AdmissionCheckNotFound", "FlavorNotFound", "Stopped")
"""The reasons for an inactive ClusterQueue that the replay finds by itself."""


class GapFinder:
    """Lists what was not checked. Create it before the first cycle."""

    def __init__(self, state: KueueState, *, has_settings: bool) -> None:
        self._state = state
        self._snapshot = state.snapshot
        ready = state.settings.wait_for_pods_ready
        everywhere = [UncheckedPart(KueueGap.FEATURE_GATE, n) for n in state.settings.feature_gates]
        if not has_settings:
            everywhere.append(UncheckedPart(KueueGap.SETTINGS, decisive=False))
        if not self._snapshot.read(KueueWorkload):
            everywhere.append(UncheckedPart(KueueGap.UNREAD_KIND, "Workload"))
        if ready.enable and ready.block_admission:
            starting = (
                applicant.key for applicant in state.applicants.values() if _is_starting(applicant)
            )
            first = next(starting, "")
            everywhere.append(UncheckedPart(KueueGap.BLOCK_ADMISSION, first, decisive=bool(first)))
        # Finished Workloads count, because a queue's status may be a moment older than they are.
        admissions = (
            workload.status.admission for workload in self._snapshot.all(KueueWorkload).values()
        )
        read = Counter(admission.cluster_queue for admission in admissions if admission)
        in_tree: dict[CohortTree, list[UncheckedPart]] = {tree: [] for tree in state.trees.values()}
        whole = self._snapshot.complete and self._snapshot.read(KueueWorkload)
        for name, queue in state.queues.items():
            if not whole and queue.item.status.reserving_workloads > read[name]:
                in_tree[queue.tree].append(UncheckedPart(KueueGap.UNREAD_HOLDERS, name))
        self.of_queues = {
            name: (*self._of_queue(queue), *in_tree[queue.tree], *everywhere)
            for name, queue in state.queues.items()
        }

    def _of_queue(self, queue: ClusterQueueState) -> Iterator[UncheckedPart]:
        snapshot = self._snapshot
        spec = queue.spec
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

    def of_workload(self, applicant: Applicant, *, had_quota: bool) -> tuple[UncheckedPart, ...]:
        found = [
            UncheckedPart(KueueGap.ADMISSION_CHECK, n, decisive=False) for n in applicant.checks
        ]
        ready = self._state.settings.wait_for_pods_ready
        if ready.enable and (_is_starting(applicant) or applicant.barred is QueueObstacle.BACKOFF):
            found.append(UncheckedPart(KueueGap.PODS_READY_TIMEOUT, ready.timeout, decisive=False))
        if not had_quota:
            found += self._of_waiting(applicant)
            of_queue = self.of_queues[applicant.queue.name] if applicant.queue else ()
            found += (part for part in of_queue if part.gap is not KueueGap.ADMISSION_CHECK)
        return tuple(found)

    def _of_waiting(self, applicant: Applicant) -> Iterator[UncheckedPart]:
        snapshot = self._snapshot
        workload = applicant.workload
        if applicant.barred is QueueObstacle.NOT_READ and applicant.queue is None:
            kind = "ClusterQueue" if self._state.local_queue(workload) else "LocalQueue"
            yield UncheckedPart(KueueGap.UNREAD_KIND, kind)
        if any(demand.spec.resource_claims for demand in applicant.demands):
            yield UncheckedPart(KueueGap.DEVICE_CLAIMS, applicant.key)
        for pod_set in workload.spec.pod_sets:
            if pod_set.topology_request != TopologyRequest():
                yield UncheckedPart(KueueGap.TOPOLOGY_REQUEST, pod_set.name)
        if workload.metadata.annotations.get(ELASTIC) == "true":
            yield UncheckedPart(KueueGap.ELASTIC_JOB, applicant.key)
        reads_labels = applicant.queue and needs_labels(applicant.queue)
        if reads_labels and not snapshot.get(Namespace, workload.namespace):
            yield UncheckedPart(KueueGap.UNREAD_KIND, "Namespace")
        if not snapshot.read(LimitRange):
            yield UncheckedPart(KueueGap.UNREAD_KIND, "LimitRange", decisive=False)
        if not snapshot.read(RuntimeClass) and any(
            d.spec.runtime_class_name for d in applicant.demands
        ):
            yield UncheckedPart(KueueGap.UNREAD_KIND, "RuntimeClass", decisive=False)


def _is_starting(applicant: Applicant) -> bool:
    """Return whether a Workload is admitted, and its pods are not known to be ready."""
    ready = applicant.workload.status.condition("PodsReady", "True")
    return applicant.held is not None and not applicant.checks and not ready
