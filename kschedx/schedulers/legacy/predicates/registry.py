"""All predicates, in the order in which they run on a node.

Upstream: pkg/scheduler/algorithm/predicates/predicates.go (v1.11.10), predicatesOrdering;
algorithmprovider/defaults/defaults.go, defaultPredicates.
Differences: the feature gate TaintNodesByCondition and its predicate CheckNodeUnschedulable are not
modelled.
"""

from __future__ import annotations

from typing import Final

from kschedx.engine.plugin import FilterPlugin
from kschedx.schedulers.legacy.predicates.check_node_condition import CheckNodeCondition
from kschedx.schedulers.legacy.predicates.check_node_pressure import (
    DISK_PRESSURE,
    MEMORY_PRESSURE,
    PID_PRESSURE,
    CheckNodePressure,
)
from kschedx.schedulers.legacy.predicates.check_volume_binding import CheckVolumeBinding
from kschedx.schedulers.legacy.predicates.general_predicates import GeneralPredicates
from kschedx.schedulers.legacy.predicates.host_name import HostName
from kschedx.schedulers.legacy.predicates.match_inter_pod_affinity import MatchInterPodAffinity
from kschedx.schedulers.legacy.predicates.match_node_selector import MatchNodeSelector
from kschedx.schedulers.legacy.predicates.max_volume_count import MAX_VOLUME_COUNTS
from kschedx.schedulers.legacy.predicates.no_disk_conflict import NoDiskConflict
from kschedx.schedulers.legacy.predicates.no_volume_zone_conflict import NoVolumeZoneConflict
from kschedx.schedulers.legacy.predicates.node_label_presence import NodeLabelPresence
from kschedx.schedulers.legacy.predicates.pod_fits_host_ports import PodFitsHostPorts
from kschedx.schedulers.legacy.predicates.pod_fits_resources import PodFitsResources
from kschedx.schedulers.legacy.predicates.pod_tolerates_node_taints import PodToleratesNodeTaints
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
