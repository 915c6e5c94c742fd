"""The autoscalers that overwrite a workload's replicas, and the fields that hold their limits.

To change the replicas of an autoscaled workload, a fix must change the limits of the right object.
For example, KEDA generates a HorizontalPodAutoscaler (HPA) from a ScaledObject, so the limits must
be changed in the ScaledObject.
"""

from typing import Final, NamedTuple

from kschedx.model.api.horizontal_autoscaler import HorizontalPodAutoscaler


class ReplicaScaler(NamedTuple):
    """A kind of object that sets the lowest and the highest number of replicas of a workload."""

    kind: str
    min_replicas_path: str
    """The path of the field with the lowest number of replicas."""
    max_replicas_path: str
    """The path of the field with the highest number of replicas."""
    starts_from_zero: bool = False
    """Whether the scaler scales up a workload with 0 replicas. A plain HPA leaves that alone."""
    pause: str = ""
    """The annotation, as "key=value", that holds the workload at 0 replicas; empty if none does."""


HPA: Final = ReplicaScaler("HorizontalPodAutoscaler", "spec.minReplicas", "spec.maxReplicas")
KEDA: Final = ReplicaScaler(
    "ScaledObject",
    "spec.minReplicaCount",
    "spec.maxReplicaCount",
    starts_from_zero=True,
    pause="autoscaling.keda.sh/paused-replicas=0",
)
SCALERS_BY_LABEL: Final = frozendict() | {"scaledobject.keda.sh/name": KEDA}
"""The scalers that generate an HPA, by the label on the HPA that names the scaler's object."""


def scaler_behind(item: HorizontalPodAutoscaler) -> tuple[ReplicaScaler, str]:
    """Return the kind and name of the object that generates the HPA, or else of the HPA itself."""
    labels = item.metadata.labels
    for key, scaler in SCALERS_BY_LABEL.items():
        if key in labels:
            return scaler, labels[key]
    return HPA, item.name
