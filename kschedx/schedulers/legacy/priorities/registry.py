"""The priorities that a policy can name, with their default weights.

Upstream: pkg/scheduler/algorithmprovider/defaults/defaults.go (v1.11.10).
Differences: the gated ResourceLimitsPriority is not modelled.
"""

from __future__ import annotations

from typing import Final, NamedTuple

from kschedx.schedulers.legacy.priorities.balanced_resource_allocation import (
    BalancedResourceAllocation,
)
from kschedx.schedulers.legacy.priorities.equal import Equal
from kschedx.schedulers.legacy.priorities.image_locality import ImageLocality
from kschedx.schedulers.legacy.priorities.inter_pod_affinity import InterPodAffinity
from kschedx.schedulers.legacy.priorities.least_requested import LeastRequested
from kschedx.schedulers.legacy.priorities.most_requested import MostRequested
from kschedx.schedulers.legacy.priorities.node_affinity import NodeAffinity
from kschedx.schedulers.legacy.priorities.node_prefer_avoid_pods import NodePreferAvoidPods
from kschedx.schedulers.legacy.priorities.priority import PriorityFunction
from kschedx.schedulers.legacy.priorities.requested_to_capacity_ratio import (
    RequestedToCapacityRatio,
)
from kschedx.schedulers.legacy.priorities.selector_spread import SelectorSpread
from kschedx.schedulers.legacy.priorities.service_spreading import ServiceSpreading
from kschedx.schedulers.legacy.priorities.taint_toleration import TaintToleration


class WeightedPriority(NamedTuple):
    """A priority with the name and weight that a policy gives it. Upstream: PriorityConfig."""

    name: str
    """The priority's name. A Policy can give any name to a priority that has an `argument`."""
    priority: PriorityFunction
    weight: int = 1


Priorities = tuple[WeightedPriority, ...]


def _with_default_weight(*priorities: PriorityFunction) -> Priorities:
    return tuple(WeightedPriority(priority.name, priority) for priority in priorities)


_AVOID: Final = NodePreferAvoidPods()

DEFAULT_PRIORITIES: Final[Priorities] = (
    *_with_default_weight(
        SelectorSpread(), InterPodAffinity(), LeastRequested(), BalancedResourceAllocation()
    ),
    WeightedPriority(_AVOID.name, _AVOID, 10000),
    *_with_default_weight(NodeAffinity(), TaintToleration()),
)
"""The priorities that the DefaultProvider enables."""

OPTIONAL_PRIORITIES: Final[Priorities] = _with_default_weight(
    ServiceSpreading(), Equal(), ImageLocality(), MostRequested(), RequestedToCapacityRatio()
)
"""The priorities that a policy can enable, but that are off by default."""
