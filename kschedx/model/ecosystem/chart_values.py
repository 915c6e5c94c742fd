"""The keys under which Helm charts usually offer the fields of a workload in their values.

If Helm manages a workload, a fix belongs in the chart's values. This table suggests where to look:
`spec.replicas`, for example, is usually called `replicaCount` there.
"""

from collections.abc import Mapping
from typing import Final

_STRATEGIES: Final = ("strategy", "updateStrategy", "deploymentStrategy")
_SAME_NAME: Final = (
    *("affinity", "nodeSelector", "priorityClassName", "resources", "runtimeClassName"),
    *("schedulerName", "tolerations", "topologySpreadConstraints"),
    *("maxUnavailable", "minAvailable", "maxReplicas", "minReplicas"),
)
"""The fields whose key in the values is usually the field's own name."""
VALUE_KEYS: Final[Mapping[str, tuple[str, ...]]] = frozendict() | {
    **{field: (field,) for field in _SAME_NAME},
    "replicas": ("replicaCount", "replicas"),
    "storageClassName": ("storageClass", "storageClassName"),
    "strategy": _STRATEGIES,
    "updateStrategy": _STRATEGIES,
}
"""The usual keys of the values for each field, the commonest first."""
