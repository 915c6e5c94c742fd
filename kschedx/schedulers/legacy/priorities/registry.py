"""The priorities that a policy can name, with their default weights.

Upstream: pkg/scheduler/algorithmprovider/defaults/defaults.go (v1.11.10).
Differences: the gated ResourceLimitsPriority is not modelled.
"""

from typing import Final, NamedTuple

from kschedx.schedulers.legacy.priorities.inter_pod_affinity import InterPodAffinity
from kschedx.schedulers.legacy.priorities.nodes import (
    Equal,
    ImageLocality,
    NodeAffinity,
    NodePreferAvoidPods,
    TaintToleration,
)
from kschedx.schedulers.legacy.priorities.priority import PriorityFunction
from kschedx.schedulers.legacy.priorities.resources import (
    BalancedResourceAllocation,
    LeastRequested,
    MostRequested,
    RequestedToCapacityRatio,
)
from kschedx.schedulers.legacy.priorities.spreading import SelectorSpread, ServiceSpreading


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
