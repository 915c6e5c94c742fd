"""All predicates, in the order in which they run on a node.

Upstream: pkg/scheduler/algorithm/predicates/predicates.go (v1.11.10), predicatesOrdering;
algorithmprovider/defaults/defaults.go, defaultPredicates.
Differences: the feature gate TaintNodesByCondition and its predicate CheckNodeUnschedulable are not
modelled.
"""

from typing import Final

from kschedx.engine.plugin import FilterPlugin
from kschedx.schedulers.legacy.predicates.check_volume_binding import CheckVolumeBinding
from kschedx.schedulers.legacy.predicates.disks import (
    MAX_VOLUME_COUNTS,
    NoDiskConflict,
    NoVolumeZoneConflict,
)
from kschedx.schedulers.legacy.predicates.general import (
    GeneralPredicates,
    HostName,
    MatchNodeSelector,
    PodFitsHostPorts,
    PodFitsResources,
)
from kschedx.schedulers.legacy.predicates.match_inter_pod_affinity import MatchInterPodAffinity
from kschedx.schedulers.legacy.predicates.node_state import (
    DISK_PRESSURE,
    MEMORY_PRESSURE,
    PID_PRESSURE,
    CheckNodeCondition,
    CheckNodePressure,
    NodeLabelPresence,
    PodToleratesNodeTaints,
)
from kschedx.schedulers.legacy.predicates.service_affinity import ServiceAffinity

PREDICATES: Final[tuple[FilterPlugin, ...]] = (
    CheckNodeCondition(),
    GeneralPredicates(),
    HostName(),
    PodFitsHostPorts(),
    MatchNodeSelector(),
    PodFitsResources(),
    NoDiskConflict(),
    PodToleratesNodeTaints(),
    NodeLabelPresence(),
    ServiceAffinity(),
    *MAX_VOLUME_COUNTS,
    CheckVolumeBinding(),
    NoVolumeZoneConflict(),
    CheckNodePressure(MEMORY_PRESSURE),
    CheckNodePressure(PID_PRESSURE),
    CheckNodePressure(DISK_PRESSURE),
    MatchInterPodAffinity(),
)
"""All predicates in the order in which they run. A policy can select but not reorder them."""

_ONLY_IN_POLICIES: Final = (
    HostName,
    PodFitsHostPorts,
    MatchNodeSelector,
    PodFitsResources,
    NodeLabelPresence,
    ServiceAffinity,
)

DEFAULT: Final = frozenset(p.name for p in PREDICATES if not isinstance(p, _ONLY_IN_POLICIES))
"""Names of the predicates that the DefaultProvider enables."""
