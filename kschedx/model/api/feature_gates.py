"""The defaults of Kubernetes' feature gates, and how far kschedx supports each gate.

kschedx "replays" the scheduler: it computes what the real one would decide. A user can set feature
gates for that, and the tables here say whether a gate is replayed, refused, or ignored because it
does not affect scheduling. What a gate enables may also be "not checked": the answer then says that
the result is unknown.
"""

import re
from bisect import bisect_right
from collections.abc import Container, Mapping
from functools import cache
from typing import Final

from kschedx.model.api.feature_gate_table import COLUMNS, TABLE

REPLAYED_GATES: Final = frozenset(
    """
    DRAAdminAccess DRAConsumableCapacity DRADeviceBindingConditions DRADeviceTaintRules
    DRADeviceTaints DRAExtendedResource DRAFractionalCapacityRange DRAPartitionableDevices
    DRAPrioritizedList DRAResourceClaimDeviceStatus DRASchedulerFilterTimeout
    DynamicResourceAllocation InPlacePodLevelResourcesVerticalScaling InPlacePodVerticalScaling
    MatchLabelKeysInPodAffinity MatchLabelKeysInPodTopologySpread
    MatchLabelKeysInPodTopologySpreadSelectorMerge MaxUnavailableStatefulSet NodeDeclaredFeatures
    NodeInclusionPolicyInPodTopologySpread PodLevelResources PodLevelResourcesFixDefaulting
    SchedulerPopFromBackoffQ SchedulerQueueingHints SidecarContainers StatefulSetRecreateStrategy
    StorageCapacityScoring TaintTolerationComparisonOperators VolumeLimitScaling
    """.split()  # noqa: SIM905 - a list would take a line for each gate
)
"""The gates whose effect kschedx reproduces, both when they are on and when they are off."""

DEVICE_GATES: Final[Mapping[str, Container[int]]] = frozendict() | {
    "DRADerivedAttributes": (),
    "DRADeviceCompatibilityGroups": (),
    "DRAExtendedResourceCapacity": (),
    "DRAListTypeAttributes": (38,),
    "DRANodeAllocatableResources": (36, 37),
    "DRAOptionalNodeOperations": (37, 38),
    "DRAPreemption": (),
    "DRASharedConsumableCapacity": (),
    "DRAWorkloadResourceClaims": (),
}
"""Gates for dynamic resource allocation that are replayed only in the listed minor versions.

If one of these gates is on in any other version, the pods that need devices are not checked.
"""

RESIZE_PREEMPTION_GATE: Final = "InPlacePodVerticalScalingSchedulerPreemption"
"""The gate that lets a deferred in-place resize preempt pods. Those evictions are not checked."""

_GROUP_GATES: Final = ("GangScheduling", "GenericWorkload")
"""The gates for gang scheduling. If a member of a pod group fits by itself, it is not checked."""

RELEVANT_GATES: Final = REPLAYED_GATES.union(DEVICE_GATES, _GROUP_GATES, [RESIZE_PREEMPTION_GATE])
"""The gates that affect scheduling and that a user can set."""

REFUSED_GATE_VALUES: Final[Mapping[str, bool]] = frozendict() | {
    "AllAlpha": True,
    "AllBeta": True,
    "LogarithmicScaleDown": False,
    "PodDeletionCost": False,
    "StatefulSetAutoDeletePVC": False,
    "VolumeCapacityPriority": True,
}
"""The gate values that kschedx does not replay, and so rejects as a usage error.

None of these values is a default.
"""

GATE_HISTORIES: Final[Mapping[str, str]] = frozendict() | {
    gate: states
    # A row of the table is a string of states, followed by one or more lines of gate names.
    for states, gates in re.findall(r"(?m)^([-01tf]+)((?: .+\n)+)", TABLE)
    for gate in gates.split()
}
"""The states of each feature gate over time, with one character for each release in `COLUMNS`.

"0" and "1" mean off and on by default, "f" and "t" mean locked to false and to true, and "-" means
that the gate does not exist in that release.
"""


def states_until(gate: str, minor: int, patch: int | None) -> str:
    """Return a gate's history up to a release, so that the last character is its state there.

    A `patch` of None stands for the newest patch release.
    """
    # The tuple (36,) sorts after every (35, patch) and before (36, 0).
    release = (minor + 1,) if patch is None else (minor, patch)
    return GATE_HISTORIES[gate][: bisect_right(COLUMNS, release)]


@cache
def is_on_by_default(gate: str, minor: int, patch: int | None) -> bool:
    """Return whether a gate is on in a release. A removed gate keeps its last value."""
    return states_until(gate, minor, patch).rstrip("-").endswith(("1", "t"))
