"""API types for Kueue's Workloads, queues, cohorts and flavors, and for its settings.

Kueue holds a job back until its queue has quota for it, which it calls admission. kschedx reads
these objects to compute that decision, and so to explain why a job has not started. A Workload asks
for quota through a LocalQueue, which points to a ClusterQueue. ClusterQueues in one Cohort can
borrow quota from each other.

Upstream: sigs.k8s.io/kueue apis/kueue/v1beta2, apis/config/v1beta2 (v0.19.2).
Differences: only the fields that affect admission. The defaults are those of Kueue's CRDs.
"""

from typing import Final

from kschedx.model.api.meta import Condition, LabelSelector, Object, StringMap
from kschedx.model.api.node import Taint
from kschedx.model.api.numbers import Int32
from kschedx.model.api.pod import PodTemplate, ResourceList, Toleration
from kschedx.model.api.quantity import Quantity
from kschedx.model.api.struct import Struct

NEVER: Final = "Never"
"""The preemption policy that forbids preemption."""
NOT_STOPPED: Final = "None"
"""The `stopPolicy` of a queue that admits Workloads."""

# The values of `whenCanBorrow` and `whenCanPreempt` in a ClusterQueue's `flavorFungibility`.
TRY_NEXT_FLAVOR: Final = "TryNextFlavor"
MAY_STOP_SEARCH: Final = "MayStopSearch"


class KueueCondition(Condition, frozen=True):
    last_transition_time: str | None = None


class KueueStatus(Struct, frozen=True):
    conditions: tuple[KueueCondition, ...] = ()

    def condition(self, kind: str, status: str = "") -> KueueCondition | None:
        """Return the condition of type `kind`, or None. If `status` is given, it must match too."""
        for condition in self.conditions:
            if condition.type == kind and status in ("", condition.status):
                return condition
        return None


class ResourceFlavorSpec(Struct, frozen=True):
    node_labels: StringMap = {}
    node_taints: tuple[Taint, ...] = ()
    tolerations: tuple[Toleration, ...] = ()
    topology_name: str = ""


class ResourceFlavor(Object, frozen=True, kw_only=True):
    spec: ResourceFlavorSpec = ResourceFlavorSpec()


class FlavorResource(Struct, frozen=True):
    """The quota of one resource in one flavor. Upstream: ResourceQuota."""

    name: str = ""
    nominal_quota: Quantity = 0
    borrowing_limit: Quantity | None = None
    lending_limit: Quantity | None = None


class FlavorQuotas(Struct, frozen=True):
    name: str = ""
    resources: tuple[FlavorResource, ...] = ()


class ResourceGroup(Struct, frozen=True):
    covered_resources: tuple[str, ...] = ()
    flavors: tuple[FlavorQuotas, ...] = ()


class FairSharing(Struct, frozen=True):
    weight: Quantity = 1


class CohortSpec(Struct, frozen=True):
    parent_name: str = ""
    resource_groups: tuple[ResourceGroup, ...] = ()
    fair_sharing: FairSharing = FairSharing()


class Cohort(Object, frozen=True, kw_only=True):
    spec: CohortSpec = CohortSpec()


class BorrowWithinCohort(Struct, frozen=True):
    policy: str = NEVER
    max_priority_threshold: Int32 | None = None


class ClusterQueuePreemption(Struct, frozen=True):
    within_cluster_queue: str = NEVER
    reclaim_within_cohort: str = NEVER
    borrow_within_cohort: BorrowWithinCohort = BorrowWithinCohort()


class FlavorFungibility(Struct, frozen=True):
    when_can_borrow: str = MAY_STOP_SEARCH
    when_can_preempt: str = TRY_NEXT_FLAVOR
    preference: str = ""


class AdmissionCheckRule(Struct, frozen=True):
    name: str = ""
    on_flavors: tuple[str, ...] = ()


class AdmissionChecksStrategy(Struct, frozen=True):
    admission_checks: tuple[AdmissionCheckRule, ...] = ()


class AdmissionScope(Struct, frozen=True):
    admission_mode: str = ""


class ClusterQueueSpec(Struct, frozen=True):
    resource_groups: tuple[ResourceGroup, ...] = ()
    cohort_name: str = ""
    queueing_strategy: str = "BestEffortFIFO"
    namespace_selector: LabelSelector | None = None
    """The namespaces that may use the queue. None means no namespace."""
    flavor_fungibility: FlavorFungibility = FlavorFungibility()
    preemption: ClusterQueuePreemption = ClusterQueuePreemption()
    admission_checks_strategy: AdmissionChecksStrategy = AdmissionChecksStrategy()
    stop_policy: str = NOT_STOPPED
    fair_sharing: FairSharing = FairSharing()
    admission_scope: AdmissionScope = AdmissionScope()


class ClusterQueueStatus(KueueStatus, frozen=True):
    reserving_workloads: Int32 = 0
    fair_sharing: Struct | None = None
    """Present only if fair sharing is on."""


class ClusterQueue(Object, frozen=True, kw_only=True):
    spec: ClusterQueueSpec = ClusterQueueSpec()
    status: ClusterQueueStatus = ClusterQueueStatus()


class LocalQueueSpec(Struct, frozen=True):
    cluster_queue: str = ""
    stop_policy: str = NOT_STOPPED


class LocalQueue(Object, frozen=True, kw_only=True):
    spec: LocalQueueSpec = LocalQueueSpec()


class WorkloadPriorityClass(Object, frozen=True, kw_only=True):
    value: Int32 = 0


class AdmissionCheckSpec(Struct, frozen=True):
    controller_name: str = ""


class AdmissionCheck(Object, frozen=True, kw_only=True):
    spec: AdmissionCheckSpec = AdmissionCheckSpec()
    status: KueueStatus = KueueStatus()


class TopologyRequest(Struct, frozen=True):
    """What a pod set asks of topology-aware scheduling. Upstream: PodSetTopologyRequest."""

    required: str = ""
    preferred: str = ""
    unconstrained: bool = False
    pod_set_slice_required_topology: str = ""


class PodSet(Struct, frozen=True):
    name: str = "main"
    count: Int32 = 1
    min_count: Int32 | None = None
    template: PodTemplate = PodTemplate()
    topology_request: TopologyRequest = TopologyRequest()


class KueueWorkloadSpec(Struct, frozen=True):
    pod_sets: tuple[PodSet, ...] = ()
    queue_name: str = ""
    priority: Int32 = 0
    active: bool = True


class PodSetAssignment(Struct, frozen=True):
    name: str = "main"
    count: Int32 | None = None
    flavors: StringMap = {}
    """The name of the flavor, by resource."""
    resource_usage: ResourceList = {}


class QuotaReservation(Struct, frozen=True):
    """The quota that a Workload holds. Upstream: Admission."""

    cluster_queue: str = ""
    pod_set_assignments: tuple[PodSetAssignment, ...] = ()


class ReclaimablePods(Struct, frozen=True):
    name: str = ""
    count: Int32 = 0


class RequeueState(Struct, frozen=True):
    count: Int32 = 0
    requeue_at: str | None = None


class AdmissionCheckState(Struct, frozen=True):
    name: str = ""
    state: str = ""
    message: str = ""
    last_transition_time: str | None = None
    requeue_after_seconds: Int32 | None = None


class KueueWorkloadStatus(KueueStatus, frozen=True):
    admission: QuotaReservation | None = None
    reclaimable_pods: tuple[ReclaimablePods, ...] = ()
    requeue_state: RequeueState = RequeueState()
    admission_checks: tuple[AdmissionCheckState, ...] = ()


class KueueWorkload(Object, frozen=True, kw_only=True):
    """Kueue's Workload: the pods of one job, which are admitted together."""

    spec: KueueWorkloadSpec = KueueWorkloadSpec()
    status: KueueWorkloadStatus = KueueWorkloadStatus()

    @property
    def key(self) -> str:
        return f"{self.metadata.namespace}/{self.metadata.name}"

    @property
    def finished(self) -> bool:
        return self.status.condition("Finished", "True") is not None


class FairSharingSettings(Struct, frozen=True):
    preemption_strategies: tuple[str, ...] = ()


class ResourceTransformation(Struct, frozen=True):
    input: str = ""
    strategy: str = "Retain"
    multiply_by: str = ""
    outputs: ResourceList = {}


class ResourceSettings(Struct, frozen=True):
    exclude_resource_prefixes: tuple[str, ...] = ()
    transformations: tuple[ResourceTransformation, ...] = ()
    quota_check_strategy: str = ""


class RequeuingStrategy(Struct, frozen=True):
    timestamp: str = "Eviction"


class WaitForPodsReady(Struct, frozen=True):
    enable: bool = True
    timeout: str = "30m"
    block_admission: bool = False
    requeuing_strategy: RequeuingStrategy = RequeuingStrategy()


class Integrations(Struct, frozen=True):
    frameworks: tuple[str, ...] = ()
    """The kinds of jobs that Kueue manages, such as "batch/job" and "pod"."""


class KueueSettings(Struct, frozen=True):
    """The keys of Kueue's Configuration that decide which jobs it manages and admits."""

    fair_sharing: FairSharingSettings | None = None
    resources: ResourceSettings = ResourceSettings()
    wait_for_pods_ready: WaitForPodsReady = WaitForPodsReady()
    feature_gates: dict[str, bool] = {}
    managed_jobs_namespace_selector: LabelSelector | None = None
    integrations: Integrations = Integrations()


ADMISSION_GATES: Final = frozendict() | {
    **dict.fromkeys(
        (
            "AdmissionGatedBy",
            "FairSharingPreemptWithinNominal",
            "FairSharingPrioritizeNonBorrowing",
            "FlavorFungibility",
            "FlavorFungibilityPreserveScanProgress",
            "HierarchicalCohorts",
            "LendingLimit",
            "PartialAdmission",
            "PrioritySortingWithinCohort",
            "QuotaCheckStrategy",
            "ReclaimablePods",
            "SchedulingEquivalenceHashing",
        ),
        True,
    ),
    **dict.fromkeys(
        (
            "ConcurrentAdmission",
            "MultiKueueOrchestratedPreemption",
            "PrioritizePreemptorWorkloads",
            "PriorityBoost",
            "RecomputeAssignmentUponPreemptionTargetsOverlap",
            "SchedulerTimestampPreemptionBuffer",
        ),
        False,
    ),
}
"""Kueue's feature gates that change what it admits, with the defaults that kschedx assumes."""
