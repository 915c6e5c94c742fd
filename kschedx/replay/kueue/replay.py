"""Compute which Workloads Kueue would admit, and why the others wait.

`replay_admission` builds Kueue's state from a snapshot of the cluster, runs its scheduler until
nothing changes, and converts the final state into the types of results.py. That is one "round".
Further rounds, in which evicted Workloads have given their quota back, are computed on demand.
`GapFinder` lists what could change the result but was not read or is not modelled. Such a gap has
`makes_verdict_uncertain` set if it affects the verdict on quota, and otherwise only deserves a
note.

An `Applicant` is a Workload with its state in the replay. It holds quota unless its `held_pod_sets`
is None. Its `admission_checks` are the admission checks that it waits for, and `barred_by` is what
keeps it from being tried at all, such as a stopped queue.
"""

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
from kschedx.model.api.optional import ELASTIC_JOB_ANNOTATION
from kschedx.model.api.policy import LimitRange
from kschedx.model.api.scheduling import RuntimeClass
from kschedx.model.snapshot.kueue_settings import kueue_settings
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.kueue.controllers import KueueState, needs_namespace_labels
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
"""The weightedShare that Kueue reports for a queue that borrows at weight 0: the largest int64."""


def replay_admission(snapshot: Snapshot) -> AdmissionReplay:
    """Replay Kueue on all Workloads of a snapshot. To test a change, pass a changed snapshot."""
    stated_settings = kueue_settings(snapshot)
    # Without Kueue's ConfigMap, the status of the queues tells whether fair sharing is on.
    reports_shares = any(
        queue.status.fair_sharing is not None for queue in snapshot.all(ClusterQueue).values()
    )
    fair_sharing = FairSharingSettings() if reports_shares else None
    settings = stated_settings or KueueSettings(fair_sharing=fair_sharing)
    charge_work(Units.WORKLOAD_QUEUED * len(snapshot.all(KueueWorkload)))
    state = KueueState(snapshot, settings)
    gaps = GapFinder(state, has_settings=stated_settings is not None)
    first_round = _run_round(state, gaps)

    def try_now(key: str) -> AdmissionTry | None:
        applicant = state.applicants.get(key)
        if applicant is None or applicant.queue is None or applicant.held_pod_sets is not None:
            return None
        return nominate(applicant, applicant.queue, {}).result

    @cache
    def run_later_rounds(max_rounds: int) -> tuple[AdmissionRound, ...]:
        has_evictions_under_way = any(
            applicant.eviction and applicant.held_pod_sets is not None
            for applicant in state.applicants.values()
        )
        if not has_evictions_under_way:
            return ()
        # Repeat the first round on a new state, because `try_now` needs `state` unchanged.
        later_state = KueueState(snapshot, settings)
        later_state.settle()
        rounds: list[AdmissionRound] = []
        while len(rounds) < max_rounds and later_state.release_evicted():
            rounds.append(_run_round(later_state, gaps))
        return tuple(rounds)

    return AdmissionReplay(
        first_round.workloads, first_round.cluster_queues, settings, try_now, run_later_rounds
    )


def _run_round(state: KueueState, gaps: GapFinder) -> AdmissionRound:
    """Run Kueue's scheduler until nothing changes, and describe every queue and Workload."""
    had_quota = {
        key for key, applicant in state.applicants.items() if applicant.held_pod_sets is not None
    }
    state.settle()
    lent: dict[QuotaNode, Usage] = {}
    for root in state.trees:
        lent.update(_attribute_lending(root, {}))
    queues = {
        name: _queue_standing(queue, lent[queue], gaps) for name, queue in state.queues.items()
    }
    places = {
        key: place for queue in queues.values() for place, key in enumerate(queue.waiting_keys, 1)
    }
    workloads = {
        key: _workload_verdict(applicant, state, gaps, places.get(key), had_quota=key in had_quota)
        for key, applicant in state.applicants.items()
    }
    return AdmissionRound(workloads, queues)


def _queue_standing(queue: ClusterQueueState, lent: Usage, gaps: GapFinder) -> QueueStanding:
    """Describe a ClusterQueue after a round. `lent` is the part of its quota that others use."""
    borrows_at_zero_weight, share = queue.share()
    weighted_share = _MAX_SHARE if borrows_at_zero_weight else math.ceil(share)
    # A Workload that has evicted others moves to the front. The rest keep their order.
    line = sorted(queue.line, key=lambda applicant: applicant is not queue.preemptor)
    return QueueStanding(
        cohorts=tuple(cohort.name for cohort in queue.path_to_root[1:]),
        quotas=tuple(_quota_accounts(queue, lent)),
        weighted_share=None if queue.cohort_tree.settings.fair_sharing is None else weighted_share,
        waiting_keys=tuple(applicant.key for applicant in line),
        inactive_reasons=queue.inactive_reasons,
        not_checked=gaps.by_queue[queue.name],
    )


def _workload_verdict(
    applicant: Applicant, state: KueueState, gaps: GapFinder, place: int | None, *, had_quota: bool
) -> WorkloadVerdict:
    """Describe a Workload after a round. `place` is its position in its queue, if it has one."""
    obstacle = None
    behind = ""
    victims = applicant.victims
    admission_state = (
        AdmissionState.RESERVED if applicant.admission_checks else AdmissionState.ADMITTED
    )
    local_queue = state.local_queue(applicant.workload)
    admission = applicant.workload.status.admission
    # The name to report if the snapshot does not have the Workload's ClusterQueue.
    stated_queue_name = local_queue.spec.cluster_queue if local_queue else ""
    if applicant.held_pod_sets is None:
        admission_state = AdmissionState.WAITING
        obstacle, behind = _find_obstacle(applicant)
        if obstacle is QueueObstacle.PREEMPTING and applicant.last_try:
            # It also waits for the victims that were being evicted before it chose them.
            victims = {victim.key: victim for victim in applicant.last_try.victims} | victims
    elif admission:
        stated_queue_name = admission.cluster_queue
    return WorkloadVerdict(
        workload=applicant.workload,
        state=admission_state,
        had_quota=had_quota,
        cluster_queue=applicant.queue.name if applicant.queue else stated_queue_name,
        pod_sets=applicant.wanted_pod_sets
        if applicant.held_pod_sets is None
        else applicant.held_pod_sets,
        obstacle=obstacle,
        last_try=applicant.last_try,
        queue_position=place,
        blocking_workload_key=behind,
        victims=tuple(victims.values()),
        eviction=applicant.eviction,
        admission_checks=applicant.admission_checks,
        not_checked=gaps.for_workload(applicant, had_quota=had_quota),
    )


def _find_obstacle(applicant: Applicant) -> tuple[QueueObstacle | None, str]:
    """Return what keeps a Workload waiting, and the key of the Workload that it waits behind."""
    if applicant.barred_by or applicant.queue is None:
        return applicant.barred_by, ""
    if applicant.twin:  # a Workload with the same priority and pods did not fit
        return QueueObstacle.TWIN, applicant.twin
    head = applicant.queue.head()
    # A "parked" Workload was set aside, so it waits for quota and not for the first in line.
    if not applicant.parked and head is not None and head is not applicant:
        return QueueObstacle.BEHIND_HEAD, head.key
    obstacle = applicant.last_try.obstacle if applicant.last_try else None
    return obstacle, applicant.blocking_workload_key


def _quota_accounts(queue: ClusterQueueState, lent: Usage) -> Iterator[QuotaAccount]:
    """Yield an account for each flavor and resource in which the queue has quota or usage."""
    used_slots = [slot for slot, used in queue.used.items() if used]
    for slot in dict.fromkeys((*queue.total, *used_slots)):
        yield QuotaAccount(
            *slot,
            nominal=queue.nominal.get(slot, 0),
            used=queue.used[slot],
            free=max(0, queue.free(slot)),
            maximum=queue.max_quota_by_slot.get(slot, 0),
            lent=lent.get(slot, 0),
            borrowing_limit=queue.borrowing_limit.get(slot),
            lending_limit=queue.lending_limit.get(slot),
            usage_by_workload={
                applicant.key: applicant.usage[slot]
                for applicant in queue.holders
                if applicant.usage.get(slot)
            },
        )


def _attribute_lending(node: QuotaNode, lent: Usage) -> Iterator[tuple[QuotaNode, Usage]]:
    """Yield a cohort or queue and all below it, each with the part of its quota that others use.

    `lent` is that part for `node` itself. Kueue pools the quota of a cohort and does not track who
    lends. Here, borrowed quota comes first from the cohort's own nominal quota, and then from the
    idle quota of its children, in proportion.
    """
    yield node, lent
    if not node.children:
        return
    lent_by_child: dict[QuotaNode, dict[Slot, int]] = {child: {} for child in node.children}
    for slot in node.total:
        # A child's spare quota is negative if the child borrows.
        spare_by_child = {
            child: child.total.get(slot, 0) - max(child.used[slot], child.kept.get(slot, 0))
            for child in node.children
        }
        idle = sum(spare for spare in spare_by_child.values() if spare > 0)
        borrowed = -sum(spare for spare in spare_by_child.values() if spare < 0)
        beyond_nominal = max(0, borrowed + lent.get(slot, 0) - node.nominal.get(slot, 0))
        to_attribute = min(idle, beyond_nominal)
        for child, spare in spare_by_child.items():
            if spare > 0:
                # Dividing what remains makes the rounded parts add up exactly.
                part = to_attribute * spare // idle
                lent_by_child[child][slot] = part
                to_attribute -= part
                idle -= spare
    for child, amounts in lent_by_child.items():
        yield from _attribute_lending(child, amounts)


_MODELLED_INACTIVITY_REASONS: Final = (
    "AdmissionCheckInactive",
    "AdmissionCheckNotFound",
    "FlavorNotFound",
    "Stopped",
)
"""The reasons for an inactive ClusterQueue that the replay finds by itself."""


class GapFinder:
    """Lists what could affect admission, but was not read or is not modelled.

    Create it before the first scheduling cycle, because it looks at which Workloads hold quota.
    """

    def __init__(self, state: KueueState, *, has_settings: bool) -> None:
        self._state = state
        self._snapshot = state.snapshot
        cluster_gaps = self._find_cluster_gaps(has_settings=has_settings)
        tree_gaps = self._find_unread_holders()
        self.by_queue = {
            name: (*self._find_queue_gaps(queue), *tree_gaps[queue.cohort_tree], *cluster_gaps)
            for name, queue in state.queues.items()
        }
        """All that was not checked for each ClusterQueue, by the queue's name."""

    def _find_cluster_gaps(self, *, has_settings: bool) -> list[UncheckedPart]:
        """Return the gaps that concern every ClusterQueue."""
        settings = self._state.settings
        gaps = [UncheckedPart(KueueGap.FEATURE_GATE, gate) for gate in settings.feature_gates]
        if not has_settings:
            gaps.append(UncheckedPart(KueueGap.SETTINGS, makes_verdict_uncertain=False))
        if not self._snapshot.was_read(KueueWorkload):
            gaps.append(UncheckedPart(KueueGap.UNREAD_KIND, "Workload"))
        pods_ready = settings.wait_for_pods_ready
        if pods_ready.enable and pods_ready.block_admission:
            applicants = self._state.applicants.values()
            blocker = next(
                (applicant.key for applicant in applicants if _is_starting(applicant)), ""
            )
            gaps.append(
                UncheckedPart(
                    KueueGap.BLOCK_ADMISSION, blocker, makes_verdict_uncertain=bool(blocker)
                )
            )
        return gaps

    def _find_unread_holders(self) -> dict[CohortTree, list[UncheckedPart]]:
        """Find the queues whose status counts more Workloads with quota than were read.

        The result is by tree, since unknown usage in one queue affects all that share its cohort.
        """
        snapshot = self._snapshot
        # Finished Workloads count, because a queue's status may be a moment older than they are.
        admissions = (
            workload.status.admission for workload in snapshot.all(KueueWorkload).values()
        )
        holders_read = Counter(admission.cluster_queue for admission in admissions if admission)
        gaps: dict[CohortTree, list[UncheckedPart]] = {
            tree: [] for tree in self._state.trees.values()
        }
        has_all_workloads = snapshot.coverage.has_all(KueueWorkload.kind_name)
        for name, queue in self._state.queues.items():
            if not has_all_workloads and queue.item.status.reserving_workloads > holders_read[name]:
                gaps[queue.cohort_tree].append(UncheckedPart(KueueGap.UNREAD_HOLDERS, name))
        return gaps

    def _find_queue_gaps(self, queue: ClusterQueueState) -> Iterator[UncheckedPart]:
        """Yield the gaps that come from a ClusterQueue's own spec and status."""
        snapshot = self._snapshot
        spec = queue.spec
        if queue.name in self._state.queues_in_cohort_cycle:
            yield UncheckedPart(KueueGap.COHORT_CIRCLE, spec.cohort_name)
        for name in dict.fromkeys(flavor for flavor, _ in queue.nominal):
            if (flavor := queue.cohort_tree.flavors.get(name)) and flavor.topology_name:
                yield UncheckedPart(KueueGap.TOPOLOGY, name)
        not_active = queue.item.status.condition("Active", "False")
        if (
            not_active
            and not_active.reason not in _MODELLED_INACTIVITY_REASONS
            and not queue.inactive_reasons
        ):
            yield UncheckedPart(KueueGap.REPORTED_INACTIVE, not_active.reason)
        if spec.admission_scope.admission_mode == "UsageBasedAdmissionFairSharing":
            yield UncheckedPart(KueueGap.ADMISSION_FAIR_SHARING, queue.name)
        if version := queue.item.metadata.facts.original_version:
            yield UncheckedPart(KueueGap.OLD_VERSION, version, makes_verdict_uncertain=False)
        checks = spec.admission_checks_strategy.admission_checks
        for check in checks:
            yield UncheckedPart(KueueGap.ADMISSION_CHECK, check.name, makes_verdict_uncertain=False)
        lacks_flavor = any(
            flavor_name not in queue.cohort_tree.flavors for flavor_name, _ in queue.nominal
        )
        lacks_check = any(not snapshot.get(AdmissionCheck, check.name) for check in checks)
        for kind, is_needed in (
            (ResourceFlavor, lacks_flavor),
            (AdmissionCheck, lacks_check),
            (Cohort, bool(spec.cohort_name)),
        ):
            if is_needed and not snapshot.was_read(kind):
                # Most cohorts have no object, so a file without any is taken to lack nothing.
                decisive = kind is not Cohort or snapshot.coverage.is_unreadable(kind.kind_name)
                yield UncheckedPart(KueueGap.UNREAD_KIND, kind.kind_name, decisive)

    def for_workload(self, applicant: Applicant, *, had_quota: bool) -> tuple[UncheckedPart, ...]:
        """Return what was not checked for a Workload.

        If it `had_quota` before the round, only what may follow the reservation matters.
        """
        gaps = [
            UncheckedPart(KueueGap.ADMISSION_CHECK, name, makes_verdict_uncertain=False)
            for name in applicant.admission_checks
        ]
        pods_ready = self._state.settings.wait_for_pods_ready
        if pods_ready.enable and (
            _is_starting(applicant) or applicant.barred_by is QueueObstacle.BACKOFF
        ):
            gaps.append(
                UncheckedPart(
                    KueueGap.PODS_READY_TIMEOUT, pods_ready.timeout, makes_verdict_uncertain=False
                )
            )
        if not had_quota:
            gaps += self._find_waiting_workload_gaps(applicant)
            queue_gaps = self.by_queue[applicant.queue.name] if applicant.queue else ()
            # The checks that apply to this Workload are listed above.
            gaps += (part for part in queue_gaps if part.gap is not KueueGap.ADMISSION_CHECK)
        return tuple(gaps)

    def _find_waiting_workload_gaps(self, applicant: Applicant) -> Iterator[UncheckedPart]:
        """Yield the gaps that come from the Workload itself, or from objects that it needs."""
        snapshot = self._snapshot
        workload = applicant.workload
        if applicant.barred_by is QueueObstacle.NOT_READ and applicant.queue is None:
            kind = "ClusterQueue" if self._state.local_queue(workload) else "LocalQueue"
            yield UncheckedPart(KueueGap.UNREAD_KIND, kind)
        if any(demand.spec.resource_claims for demand in applicant.demands):
            yield UncheckedPart(KueueGap.DEVICE_CLAIMS, applicant.key)
        for pod_set in workload.spec.pod_sets:
            if pod_set.topology_request != TopologyRequest():
                yield UncheckedPart(KueueGap.TOPOLOGY_REQUEST, pod_set.name)
        if workload.metadata.annotations.get(ELASTIC_JOB_ANNOTATION) == "true":
            yield UncheckedPart(KueueGap.ELASTIC_JOB, applicant.key)
        reads_labels = applicant.queue and needs_namespace_labels(applicant.queue)
        if reads_labels and not snapshot.get(Namespace, workload.namespace):
            yield UncheckedPart(KueueGap.UNREAD_KIND, "Namespace")
        if not snapshot.was_read(LimitRange):
            yield UncheckedPart(KueueGap.UNREAD_KIND, "LimitRange", makes_verdict_uncertain=False)
        if not snapshot.was_read(RuntimeClass) and any(
            demand.spec.runtime_class_name for demand in applicant.demands
        ):
            yield UncheckedPart(KueueGap.UNREAD_KIND, "RuntimeClass", makes_verdict_uncertain=False)


def _is_starting(applicant: Applicant) -> bool:
    """Return whether a Workload is admitted, and its pods are not known to be ready."""
    ready = applicant.workload.status.condition("PodsReady", "True")
    return applicant.held_pod_sets is not None and not applicant.admission_checks and not ready
