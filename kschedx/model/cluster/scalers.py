"""The HorizontalPodAutoscaler that sets the replicas of a workload."""

from kschedx.model.api.horizontal_autoscaler import HorizontalPodAutoscaler
from kschedx.model.cluster.references import ObjectIdentity
from kschedx.model.snapshot.snapshot import Snapshot


def scaler_of(target: ObjectIdentity, snapshot: Snapshot) -> HorizontalPodAutoscaler | None:
    """Return the autoscaler that would undo a change of the target's replicas."""
    wanted = target.namespace, target.name
    for _, scaler in sorted(snapshot.all(HorizontalPodAutoscaler).items()):
        reference = scaler.spec.scale_target_ref
        is_kind = reference.names_kind(target.kind.partition(".")[0])
        if is_kind and (scaler.namespace, reference.name) == wanted:
            return scaler
    return None
