"""What a replay of Kueue's admission finds, as typed values.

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
    """Whether a Workload has quota, and may make its pods."""

    ADMITTED = "admitted"
    RESERVED = "reserved"
    """The Workload has quota, and waits for admission checks."""
    WAITING = "waiting"


class QueueObstacle(Enum):
    """What keeps a Workload from getting quota."""

    NOT_READ = auto()
    """Its LocalQueue or ClusterQueue was not read, or its cohorts form a circle."""
    NO_LOCAL_QUEUE = auto()
    LOCAL_QUEUE_STOPPED = auto()
    NO_CLUSTER_QUEUE = auto()
    CLUSTER_QUEUE_INACTIVE = auto()
    DEACTIVATED = auto()
    GATED = auto()
    """The annotation admission-gated-by is set."""
    ON_HOLD = auto()
    """The controller of its job holds it back, or replacement pods are missing."""
    BACKOFF = auto()
    BEHIND_HEAD = auto()
    """The head of its queue neither is admitted nor steps aside."""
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
    """It evicts other Workloads, and waits until they have given their quota back."""
    VICTIMS_TAKEN = auto()
    """The head of another queue goes first, and evicts the same Workloads."""
    QUOTA_TAKEN = auto()
    """It would fit, but the head of another queue goes first and claims the quota."""


class UncoveredResource(Record):
    """A requested resource that no resource group of the ClusterQueue lists."""

    resource: str


class AboveMaximum(Record):
    """A request for more than the queue can get of a flavor, even if the cohort is idle."""

    flavor: str
    resource: str
    request: int
    earlier: int
    """What the Workload's earlier pod sets take of the same flavor and resource."""
    maximum: int


class QuotaInUse(Record):
    """A request for more than is free of a flavor."""

    flavor: str
    resource: str
    request: int
    earlier: int
    """What the Workload's earlier pod sets take of the same flavor and resource."""
    free: int

    @property
    def missing(self) -> int:
        return self.earlier + self.request - self.free


class FlavorTaint(Record):
    """A taint of a flavor that the pod set does not tolerate."""

    flavor: str
    taint: Taint


class FlavorLabels(Record):
    """A flavor whose nodeLabels contradict the pod set's nodeSelector or node affinity."""

    flavor: str


Misfit = UncoveredResource | AboveMaximum | QuotaInUse | FlavorTaint | FlavorLabels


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
    """The flavor by resource. With `misfits`, these are the flavors in which it would preempt."""
    misfits: tuple[Misfit, ...] = ()
    """Why flavors do not fit, in the queue's order. Kueue stops at the first group without one."""


class AdmissionTry(Record):
    """One try to find quota for a Workload."""

    obstacle: QueueObstacle | None
    """None if the Workload fits."""
    pod_sets: tuple[PodSetQuota, ...] = ()
    """The pod sets up to the first that gets no flavor."""
    victims: tuple[KueueWorkload, ...] = ()
    invalid: tuple[InvalidResources, ...] = ()


class WorkloadEviction(Record):
    """Why a Workload must give its quota back."""

    reason: str
    """The reason of its condition Evicted, such as Preempted or ClusterQueueStopped."""
    recorded: bool = False
    """Whether the snapshot has this eviction. Otherwise the replay made it."""
    by: str = ""
    """The key of the Workload that preempts it in the replay."""
    preemption: str = ""
    """The reason of its condition Preempted in the replay, such as InClusterQueue."""


class KueueGap(Enum):
    """Something that can affect admission, and that the replay does not model or did not read."""

    TOPOLOGY = auto()
    """A flavor has a topologyName, so nodes count too. The subject is the flavor."""
    TOPOLOGY_REQUEST = auto()
    """A pod set asks for topology-aware scheduling. The subject is the pod set."""
    REPORTED_INACTIVE = auto()
    """A ClusterQueue is inactive for a reason that is not modelled. The subject is the reason."""
    DEVICE_CLAIMS = auto()
    """A pod set has resourceClaims. The subject is the Workload."""
    ELASTIC_JOB = auto()
    """The subject is the Workload."""
    ADMISSION_FAIR_SHARING = auto()
    """The order depends on past usage. The subject is the ClusterQueue."""
    ADMISSION_CHECK = auto()
    """The replay ends at reserved quota. The subject is the check."""
    PODS_READY_TIMEOUT = auto()
    """Its pods are not ready, so waitForPodsReady may evict it. The subject is the timeout."""
    BLOCK_ADMISSION = auto()
    """Kueue admits nothing while a Workload's pods are not ready. The subject is that Workload."""
    COHORT_CIRCLE = auto()
    """The subject is the cohort of the queue."""
    FEATURE_GATE = auto()
    """The subject is a gate that is not at its default."""
    OLD_VERSION = auto()
    """The rules are those of Kueue 0.19. The subject is the API version that was read."""
    SETTINGS = auto()
    """Kueue's ConfigMap was not read, so the default settings are assumed."""
    UNREAD_KIND = auto()
    """The subject is the kind, as manifests name it."""
    UNREAD_HOLDERS = auto()
    """A ClusterQueue, the subject, counts more Workloads with quota than were read."""


class UncheckedPart(Record):
    """One thing that was not checked for a Workload or a queue."""

    gap: KueueGap
    subject: str = ""
    decisive: bool = True
    """Whether the verdict on quota is uncertain because of it. Otherwise this is a footnote."""


class WorkloadVerdict(Record):
    """Where a Workload stands once Kueue has nothing more to do."""

    workload: KueueWorkload
    state: AdmissionState
    had_quota: bool
    """Whether it held quota before this round. If not, a state other than WAITING is a forecast."""
    cluster_queue: str
    """Empty if its LocalQueue is unknown."""
    pod_sets: tuple[PodSetQuota, ...]
    """All pod sets with their requests, and with their flavors if the Workload has quota."""
    obstacle: QueueObstacle | None = None
    """None if it has quota."""
    last_try: AdmissionTry | None = None
    """The try that Kueue's message tells of. Quota may have been taken since: see `try_now`."""
    place: int | None = None
    """Its place among the waiting Workloads of its ClusterQueue, from 1."""
    behind: str = ""
    """The key of the other Workload, for BEHIND_HEAD, TWIN, VICTIMS_TAKEN and QUOTA_TAKEN."""
    victims: tuple[KueueWorkload, ...] = ()
    """The Workloads that it evicts in this round, or whose eviction it waits for."""
    eviction: WorkloadEviction | None = None
    """Its own eviction. Unless it is WAITING, it still holds its quota."""
    checks: tuple[str, ...] = ()
    """The admission checks that apply to it, if it is RESERVED."""
    not_checked: tuple[UncheckedPart, ...] = ()


class QuotaAccount(Record):
    """The quota of a ClusterQueue for one flavor and resource."""

    flavor: str
    resource: str
    nominal: int
    """What it can use without borrowing."""
    used: int
    free: int
    """What a Workload could get now, with borrowing."""
    maximum: int
    """What a Workload could get if the whole cohort were idle."""
    lent: int
    """Its unused quota that others use. Kueue pools it, so this is a proportional share."""
    borrowing_limit: int | None
    lending_limit: int | None
    holders: Mapping[str, int]
    """The amount that each Workload holds, by key."""

    @property
    def borrowed(self) -> int:
        return max(0, self.used - self.nominal)


class Inactivity(Record):
    """One reason why a ClusterQueue admits nothing."""

    reason: str
    """Stopped, FlavorNotFound, AdmissionCheckNotFound or AdmissionCheckInactive."""
    names: tuple[str, ...] = ()
    """The flavors or checks."""


class QueueStanding(Record):
    """A ClusterQueue once Kueue has nothing more to do."""

    cohorts: tuple[str, ...]
    """The cohorts above it, the nearest first."""
    quotas: tuple[QuotaAccount, ...]
    weighted_share: int | None
    """Its share under fair sharing; None without fair sharing."""
    waiting: tuple[str, ...]
    """The keys of the Workloads that wait in it, in Kueue's order."""
    inactive: tuple[Inactivity, ...]
    not_checked: tuple[UncheckedPart, ...]


class AdmissionRound(Record):
    """The state at which Kueue comes to rest while evicted Workloads still hold their quota."""

    workloads: Mapping[str, WorkloadVerdict]
    """Every Workload that is not finished, by key."""
    cluster_queues: Mapping[str, QueueStanding]


class AdmissionReplay(AdmissionRound):
    """What Kueue would do with a snapshot."""

    settings: KueueSettings
    try_now: Callable[[str], AdmissionTry | None]
    """Tries the Workload with this key alone, as if it were the head of an active queue.

    The try starts at the first flavor, and sees the quota as the first round leaves it. The result
    is None if the Workload has quota or no ClusterQueue.
    """
    later: Callable[[int], tuple[AdmissionRound, ...]]
    """Replays the rounds that follow each time all evicted Workloads have given their quota back.

    There are none without evictions. The argument is their largest number.
    Each costs about as much as the first round.
    """
