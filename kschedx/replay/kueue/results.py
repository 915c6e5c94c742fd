"""The result types of `replay_admission`, which computes what Kueue would do with a cluster.

`AdmissionReplay`, at the end of the file, is the whole result. It has a `WorkloadVerdict` for each
Workload, which says whether the Workload gets quota or why it waits, and a `QueueStanding` for each
ClusterQueue. The "head" of a queue is the waiting Workload that Kueue tries next.

Amounts are millicores for cpu, and otherwise whole units. A Workload's key is "namespace/name".
"""

from collections.abc import Callable, Mapping
from enum import Enum, auto

from kschedx.base.record import Record
from kschedx.model.api.kueue import KueueSettings, KueueWorkload
from kschedx.model.api.node import Taint

Slot = tuple[str, str]
"""A flavor and a resource. Quota is counted for each such pair."""
Usage = Mapping[Slot, int]


class AdmissionState(Enum):
    """Whether a Workload has quota, and may create its pods."""

    ADMITTED = "admitted"
    RESERVED = "reserved"
    """The Workload has quota, and waits for admission checks."""
    WAITING = "waiting"


class QueueObstacle(Enum):
    """What keeps a Workload from getting quota."""

    NOT_READ = auto()
    """The Workload's LocalQueue or ClusterQueue was not read, or the cohorts form a cycle."""
    NO_LOCAL_QUEUE = auto()
    LOCAL_QUEUE_STOPPED = auto()
    NO_CLUSTER_QUEUE = auto()
    CLUSTER_QUEUE_INACTIVE = auto()
    DEACTIVATED = auto()
    """The Workload's `spec.active` is false."""
    GATED = auto()
    """The Workload has the annotation admission-gated-by."""
    ON_HOLD = auto()
    """The controller of the job holds the Workload back, or replacement pods are missing."""
    BACKOFF = auto()
    """The Workload was evicted, and is not due to return to its queue yet."""
    BEHIND_HEAD = auto()
    """Another Workload is the head of the queue, and is neither admitted nor set aside."""
    TWIN = auto()
    """A Workload with the same priority and pods did not fit, so this one was not tried."""
    NAMESPACE = auto()
    """The ClusterQueue's namespaceSelector does not match."""
    INVALID_RESOURCES = auto()
    NO_FLAVOR = auto()
    """A pod set gets no flavor, and the Workload may not preempt for one."""
    NO_VICTIMS = auto()
    """The quota is in use, and the queue's policies allow no evictions that free enough."""
    PREEMPTING = auto()
    """The Workload evicts others, and waits until they have given their quota back."""
    VICTIMS_TAKEN = auto()
    """The head of another queue goes first, and evicts the same Workloads."""
    QUOTA_TAKEN = auto()
    """The Workload would fit, but the head of another queue goes first and claims the quota."""


class UncoveredResource(Record):
    """A requested resource that no resource group of the ClusterQueue lists."""

    resource: str


class AboveMaximum(Record):
    """A request for more than the queue can get of a flavor, even if the cohort is idle."""

    flavor: str
    resource: str
    request: int
    earlier_pod_sets_request: int
    """What the Workload's earlier pod sets take of the same flavor and resource."""
    maximum: int


class QuotaInUse(Record):
    """A request for more than is free of a flavor."""

    flavor: str
    resource: str
    request: int
    earlier_pod_sets_request: int
    """What the Workload's earlier pod sets take of the same flavor and resource."""
    free: int

    @property
    def missing(self) -> int:
        return self.earlier_pod_sets_request + self.request - self.free


class FlavorTaint(Record):
    """A taint of a flavor that the pod set does not tolerate."""

    flavor: str
    taint: Taint


class FlavorLabels(Record):
    """A flavor whose nodeLabels contradict the pod set's nodeSelector or node affinity."""

    flavor: str


Misfit = UncoveredResource | AboveMaximum | QuotaInUse | FlavorTaint | FlavorLabels
"""A reason why a pod set does not get a flavor, or gets it only by preemption."""


class InvalidResources(Record):
    """Requests of a pod set that are above their limits, or outside a LimitRange."""

    pod_set: int
    """The index of the pod set."""
    field: str
    """The place in the pod's spec, such as "containers[0]"; empty for the whole pod."""
    resources: tuple[str, ...]
    bound: str
    """The bound that is broken: "limits", or "max" or "min" of a LimitRange."""


class PodSetQuota(Record):
    """What one pod set requests, and which flavors it gets."""

    name: str
    count: int
    """The number of pods. Partial admission and reclaimable pods lower it."""
    requests: Mapping[str, int]
    """The requests of all these pods together, by resource."""
    flavors: Mapping[str, str] = {}
    """The flavor of each resource.

    If there are `flavor_rejections`, the pod set needs preemption for it.
    """
    flavor_rejections: tuple[Misfit, ...] = ()
    """Why flavors do not fit, in the order in which the ClusterQueue lists them.

    Kueue stops at the first resource group in which the pod set gets no flavor.
    """


class AdmissionTry(Record):
    """One try to find quota for a Workload."""

    obstacle: QueueObstacle | None
    """None if the Workload fits."""
    pod_sets: tuple[PodSetQuota, ...] = ()
    """The pod sets up to the first that gets no flavor."""
    victims: tuple[KueueWorkload, ...] = ()
    """The Workloads that would have to be evicted."""
    invalid_resources: tuple[InvalidResources, ...] = ()


class WorkloadEviction(Record):
    """Why a Workload must give its quota back."""

    reason: str
    """The reason of the Workload's condition Evicted, such as Preempted or ClusterQueueStopped."""
    is_in_status: bool = False
    """True if the Workload's status already has this eviction, False if the replay predicts it."""
    preemptor_key: str = ""
    """The key of the preempting Workload; empty unless the replay predicts a preemption."""
    preemption: str = ""
    """For a predicted preemption, the reason of the condition Preempted, such as InClusterQueue."""


class KueueGap(Enum):
    """Something that can affect admission, and that the replay does not model or did not read.

    "The subject" below is the `subject` of an `UncheckedPart` with that gap.
    """

    TOPOLOGY = auto()
    """A flavor has a topologyName, so nodes count too. The subject is the flavor."""
    TOPOLOGY_REQUEST = auto()
    """A pod set asks for topology-aware scheduling. The subject is the pod set."""
    REPORTED_INACTIVE = auto()
    """A ClusterQueue is inactive for a reason that is not modelled. The subject is the reason."""
    DEVICE_CLAIMS = auto()
    """A pod set has resourceClaims. The subject is the Workload."""
    ELASTIC_JOB = auto()
    """The job may be resized while it runs. The subject is the Workload."""
    ADMISSION_FAIR_SHARING = auto()
    """The order depends on past usage. The subject is the ClusterQueue."""
    ADMISSION_CHECK = auto()
    """An admission check decides after quota is reserved. The subject is the check."""
    PODS_READY_TIMEOUT = auto()
    """waitForPodsReady may evict a Workload with unready pods. The subject is the timeout."""
    BLOCK_ADMISSION = auto()
    """Kueue admits nothing while a Workload's pods are not ready. The subject is that Workload."""
    COHORT_CIRCLE = auto()
    """The parents of a queue's cohort form a cycle. The subject is the cohort."""
    FEATURE_GATE = auto()
    """A feature gate of Kueue is not at its default. The subject is the gate."""
    OLD_VERSION = auto()
    """An older API version is replayed with the rules of Kueue 0.19. The subject is the version."""
    SETTINGS = auto()
    """Kueue's ConfigMap was not read, so the default settings are assumed."""
    UNREAD_KIND = auto()
    """The objects of a kind were not read. The subject is the kind, as manifests name it."""
    UNREAD_HOLDERS = auto()
    """A ClusterQueue, the subject, counts more Workloads with quota than were read."""


class UncheckedPart(Record):
    """One thing that was not checked for a Workload or a queue."""

    gap: KueueGap
    subject: str = ""
    """The name of what is affected. `KueueGap` says what that is for each gap."""
    makes_verdict_uncertain: bool = True
    """True if the gap makes the verdict on quota uncertain, False if it only deserves a note."""


class WorkloadVerdict(Record):
    """Where a Workload stands once Kueue has nothing more to do."""

    workload: KueueWorkload
    state: AdmissionState
    had_quota: bool
    """Whether the Workload held quota before this round. If not, any quota is a forecast."""
    cluster_queue: str
    """The name of the Workload's ClusterQueue; empty if its LocalQueue is unknown."""
    pod_sets: tuple[PodSetQuota, ...]
    """All pod sets with their requests, and with their flavors if the Workload has quota."""
    obstacle: QueueObstacle | None = None
    """What keeps the Workload waiting; None if it has quota."""
    last_try: AdmissionTry | None = None
    """Kueue's last try to admit the Workload, which the Workload's status message describes.

    Others may have taken quota since. `AdmissionReplay.try_now` gives an up-to-date try.
    """
    queue_position: int | None = None
    """The position among the Workloads that wait in the ClusterQueue, starting at 1."""
    blocking_workload_key: str = ""
    """The key of the Workload in the way, for BEHIND_HEAD, TWIN, VICTIMS_TAKEN and QUOTA_TAKEN."""
    victims: tuple[KueueWorkload, ...] = ()
    """The Workloads that this Workload evicts in this round, or whose eviction it waits for."""
    eviction: WorkloadEviction | None = None
    """Why this Workload is evicted, if it is. It still holds quota unless `state` is WAITING."""
    admission_checks: tuple[str, ...] = ()
    """The admission checks that apply to the Workload, if `state` is RESERVED."""
    not_checked: tuple[UncheckedPart, ...] = ()


class QuotaAccount(Record):
    """The quota of a ClusterQueue for one flavor and resource."""

    flavor: str
    resource: str
    nominal: int
    """What the queue can use without borrowing."""
    used: int
    free: int
    """What a Workload could get now, with borrowing."""
    maximum: int
    """What a Workload could get if the whole cohort were idle."""
    lent: int
    """How much of the queue's unused quota other queues use.

    Kueue pools the quota of a cohort, so what is borrowed is attributed to the lenders in
    proportion.
    """
    borrowing_limit: int | None
    lending_limit: int | None
    usage_by_workload: Mapping[str, int]
    """The amount that each Workload holds, by key."""

    @property
    def borrowed(self) -> int:
        return max(0, self.used - self.nominal)


class Inactivity(Record):
    """One reason why a ClusterQueue admits nothing."""

    reason: str
    """Stopped, FlavorNotFound, AdmissionCheckNotFound or AdmissionCheckInactive."""
    names: tuple[str, ...] = ()
    """The names of the flavors or admission checks that are missing or inactive."""


class QueueStanding(Record):
    """A ClusterQueue once Kueue has nothing more to do."""

    cohorts: tuple[str, ...]
    """The cohorts above the queue, the nearest first."""
    quotas: tuple[QuotaAccount, ...]
    weighted_share: int | None
    """The queue's share under fair sharing; None without fair sharing."""
    waiting_keys: tuple[str, ...]
    """The keys of the Workloads that wait in the queue, in Kueue's order."""
    inactive_reasons: tuple[Inactivity, ...]
    not_checked: tuple[UncheckedPart, ...]


class AdmissionRound(Record):
    """The state after Kueue's scheduler has run until nothing changes, which is one "round".

    The Workloads that are evicted in a round still hold their quota at its end.
    """

    workloads: Mapping[str, WorkloadVerdict]
    """Every Workload that is not finished, by key."""
    cluster_queues: Mapping[str, QueueStanding]


class AdmissionReplay(AdmissionRound):
    """What Kueue would do with a snapshot: the first round, and ways to look further."""

    settings: KueueSettings
    try_now: Callable[[str], AdmissionTry | None]
    """Tries the Workload with this key alone, as if it were the head of an active queue.

    The try starts at the first flavor, and sees the quota as the first round leaves it. The result
    is None if the Workload has quota or no ClusterQueue.
    """
    later_rounds: Callable[[int], tuple[AdmissionRound, ...]]
    """Replays the following rounds. Before each, all evicted Workloads give their quota back.

    The argument is the largest number of rounds to replay. Without evictions, there are none. Each
    round takes about as long to compute as the first.
    """
