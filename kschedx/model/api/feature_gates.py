"""The defaults of Kubernetes' feature gates, and what kschedx does with each gate."""

import re
from bisect import bisect_right
from collections.abc import Container, Mapping
from functools import cache
from typing import Final

from kschedx.model.api.feature_gate_table import COLUMNS, TABLE

REPLAYED: Final = frozenset(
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
"""The gates that are replayed, whether they are on or off."""

DEVICE_GATES: Final[Mapping[str, Container[int]]] = {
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
"""More gates for devices, each with the minor versions in which it is replayed.

If one is on in another version, the pods that need devices are not checked.
"""

RESIZE_PREEMPTION: Final = "InPlacePodVerticalScalingSchedulerPreemption"
"""The gate with which a deferred resize evicts pods. Such evictions are not checked."""

_GROUP_GATES: Final = ("GangScheduling", "GenericWorkload")
"""The gates for groups of pods. A member of a group that fits alone is not checked."""

RELEVANT: Final = REPLAYED.union(DEVICE_GATES, _GROUP_GATES, [RESIZE_PREEMPTION])
"""The gates that can be set and that affect scheduling."""

REFUSED: Final[Mapping[str, bool]] = {
    "AllAlpha": True,
    "AllBeta": True,
    "LogarithmicScaleDown": False,
    "PodDeletionCost": False,
    "StatefulSetAutoDeletePVC": False,
    "VolumeCapacityPriority": True,
}
"""The settings that are a usage error. None of them is a default."""

HISTORIES: Final[Mapping[str, str]] = {
    gate: states
    for states, gates in re.findall(r"(?m)^([-01tf]+)((?: .+\n)+)", TABLE)
    for gate in gates.split()
}
"""The states of each feature gate, with one character for each of `COLUMNS`."""


def states_until(gate: str, minor: int, patch: int | None) -> str:
    """Return a gate's states up to a release. A `patch` of None is the newest patch release."""
    after = (minor + 1,) if patch is None else (minor, patch)
    return HISTORIES[gate][: bisect_right(COLUMNS, after)]


@cache
def is_on_by_default(gate: str, minor: int, patch: int | None) -> bool:
    """Return whether a gate is on in a release. A removed gate keeps its last value."""
    return states_until(gate, minor, patch).rstrip("-").endswith(("1", "t"))
