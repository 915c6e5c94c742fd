"""The autoscalers that overwrite a workload's replicas, and the fields of their limits."""

from typing import Final, NamedTuple

from kschedx.model.api.horizontal_autoscaler import HorizontalPodAutoscaler


class ReplicaScaler(NamedTuple):
    """A kind of object that sets the lowest and the highest number of replicas of a workload."""

    kind: str
    minimum: str
    maximum: str
    starts_from_zero: bool = False
    """Whether it scales up a workload with 0 replicas. That number turns a plain HPA off."""
    pause: str = ""
    """The annotation with which it holds its workload at 0 replicas."""


HPA: Final = ReplicaScaler("HorizontalPodAutoscaler", "spec.minReplicas", "spec.maxReplicas")
KEDA: Final = ReplicaScaler(
    "ScaledObject",
    "spec.minReplicaCount",
    "spec.maxReplicaCount",
    starts_from_zero=True,
    pause="autoscaling.keda.sh/paused-replicas=0",
)
SCALERS_BY_LABEL: Final = {"scaledobject.keda.sh/name": KEDA}
"""The kinds that write a HorizontalPodAutoscaler, by the label that has their object's name."""


def scaler_behind(item: HorizontalPodAutoscaler) -> tuple[ReplicaScaler, str]:
    """Return the kind and name of the object that writes an HPA, or else those of the HPA."""
    labels = item.metadata.labels
    writers = ((kind, labels[key]) for key, kind in SCALERS_BY_LABEL.items() if key in labels)
    return next(writers, (HPA, item.name))
