"""What each cause of a batch scheduler says: in a sentence, and as the name of a row in a table."""

from typing import Final

from kschedx.replay.engine.causes.cause import Cause
from kschedx.replay.engine.causes.evictions import (
    ActionNotConfigured,
    GroupAtMinimum,
    GroupNotStarving,
    NeverPreempts,
    NoNodeEvenIfEmpty,
    NoPluginAllows,
    NoPluginAsks,
    NoRoomForQueue,
    NotInGroup,
    NotPreemptable,
    PluginRefuses,
    PriorityNotLower,
    QueueAtGuarantee,
    QueueNotReclaimable,
    QueueWithinShare,
    ReclaimSkipsFreeNode,
    RuleOutlivesVictims,
    SystemPod,
    WaitsForNominatedNode,
)
from kschedx.replay.engine.causes.queues import (
    ClusterFull,
    ClusterOvercommitted,
    GroupIncomplete,
    GroupMissing,
    GroupNotAdmitted,
    OtherMemberFailed,
    QueueFull,
    QueueMissing,
    QueueNotOpen,
    QueueOverused,
    QueueShareExceeded,
    QueueShortage,
    RoomNotFreeYet,
    TooFewPods,
)

GPU = QueueShortage("nvidia.com/gpu", 8, 38, 40)
CPU = QueueShortage("cpu", 500, 1000, 1200)

GROUP_CASES: Final[list[tuple[Cause, str, str]]] = [
    # what holds a group back
    (
        QueueMissing("q"),
        "queue q does not exist, so the scheduler ignores the group",
        "queue missing",
    ),
    (QueueNotOpen("q", "Closing"), "queue q is Closing", "queue not open"),
    (QueueNotOpen("q", ""), "queue q is not open", "queue not open"),
    (
        QueueFull("q", (GPU,)),
        "queue q may use 40 nvidia.com/gpu and 38 are taken; the gang asks 8",
        "queue full",
    ),
    (
        QueueFull("q", (GPU, CPU)),
        "queue q may use 40 nvidia.com/gpu and 38 are taken, 1200m cpu and 1 is taken; "
        "the gang asks 8 nvidia.com/gpu and 500m cpu",
        "queue full",
    ),
    (
        ClusterOvercommitted((GPU,)),
        "admitted groups ask for 38 of the 40 nvidia.com/gpu that the cluster can promise; "
        "the gang asks 8",
        "cluster overcommitted",
    ),
    (
        QueueShareExceeded("q", (GPU,)),
        "queue q deserves 40 nvidia.com/gpu and 38 are taken; the pod asks 8",
        "beyond deserved",
    ),
    (
        QueueShareExceeded("q", (GPU,), at_most=True),
        "queue q may use 40 nvidia.com/gpu and 38 are taken; the pod asks 8",
        "beyond deserved",
    ),
    (
        ClusterFull((GPU,)),
        "the cluster has 40 nvidia.com/gpu and 38 are taken; the pod asks 8",
        "cluster full",
    ),
    (QueueOverused("q"), "queue q already has its share of every resource", "queue overused"),
    (TooFewPods(1, 3), "3 pods must start together, but 1 exists", "too few pods"),
    (TooFewPods(0, 1, "ps"), "task ps needs 1 pod, but 0 exist", "too few pods"),
    (GroupMissing(""), "has no PodGroup yet, so the scheduler ignores it", "group missing"),
    (
        GroupMissing("ml/a"),
        "PodGroup ml/a does not exist, so the scheduler ignores the pod",
        "group missing",
    ),
    (
        GroupNotAdmitted("ml/a"),
        "PodGroup ml/a is not admitted to its queue yet",
        "group not admitted",
    ),
    (
        GroupIncomplete("ml/a", 1, 2),
        "1 of the 2 pods that must start together has a place",
        "group incomplete",
    ),
    (
        OtherMemberFailed(("ml/a-0",)),
        "not tried, because ml/a-0 fits nowhere",
        "other member failed",
    ),
    (RoomNotFreeYet("n1"), "waits for pods that leave node n1", "room not free yet"),
    # what protects a pod from a waiting group
    (
        ActionNotConfigured("reclaim"),
        "action reclaim is not in Volcano's configuration",
        "action not configured",
    ),
    (NotPreemptable(), "volcano.sh/preemptable is false", "not preemptable"),
    (QueueNotReclaimable("q"), "queue q has reclaimable: false", "queue not reclaimable"),
    (QueueWithinShare("q"), "queue q has no more than it deserves", "queue within share"),
    (SystemPod(), "pods of the system are never evicted", "system pod"),
    (PriorityNotLower(5, 1), "priority 5 is not below 1", "priority not lower"),
    (GroupAtMinimum("ml/a", 2), "PodGroup ml/a needs 2 pods and has no more", "group at minimum"),
    (
        NoRoomForQueue("q"),
        "queue q may not take room from others: it would exceed its share",
        "no room for queue",
    ),
    (PluginRefuses("drf"), "plugin drf protects it", "plugin refuses"),
    (
        NoPluginAllows(),
        "no plugin in Volcano's configuration allows the eviction",
        "no plugin allows",
    ),
    (NotInGroup(), "Volcano evicts only pods that have a PodGroup", "not in group"),
    (QueueAtGuarantee("q"), "queue q would fall below its guarantee", "queue at guarantee"),
    # what keeps a waiting group from evicting anybody
    (GroupNotStarving(2), "its PodGroup has the 2 of its minMember already", "group not starving"),
    (
        NoPluginAsks(),
        "neither gang nor priority is configured with enableJobStarving",
        "no plugin asks",
    ),
    (NeverPreempts("a"), "pod a has preemptionPolicy Never", "never preempts"),
    (
        WaitsForNominatedNode("a", "n1"),
        "pod a waits for its nominatedNodeName, n1",
        "waits for nominated node",
    ),
    (
        NoNodeEvenIfEmpty("a"),
        "no node would take pod a, even after evictions",
        "no node even if empty",
    ),
    (
        RuleOutlivesVictims("a", "n1"),
        "pod affinity or topology spread keeps pod a off n1, and Volcano does not check "
        "those again after an eviction",
        "rule outlives victims",
    ),
    (
        ReclaimSkipsFreeNode("a", "n1"),
        "reclaim uses only nodes that have pods of reclaimable queues, and pod a needs the "
        "free room on n1",
        "reclaim skips free node",
    ),
]

GROUP_CAUSES: Final = frozenset(type(cause) for cause, *_ in GROUP_CASES)
"""kube-scheduler has no such causes."""

EVICTIONS_HELP_GROUPS: Final = (
    QueueShareExceeded,
    ClusterFull,
    GroupIncomplete,
    OtherMemberFailed,
    QueueOverused,
    RoomNotFreeYet,
)
