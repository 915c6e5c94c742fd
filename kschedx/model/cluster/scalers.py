"""The HorizontalPodAutoscaler that sets the replicas of a workload."""

from kschedx.model.api.horizontal_autoscaler import HorizontalPodAutoscaler
from kschedx.model.api.meta import Object
from kschedx.model.cluster.references import ObjectIdentity
from kschedx.model.ecosystem.replica_scalers import scaler_behind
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


def scaler_of_owner(workload: Object, snapshot: Snapshot) -> HorizontalPodAutoscaler | None:
    """Return the autoscaler of a workload, or that of its controller if it has one."""
    owner = workload.metadata.controller
    if owner is None:
        return scaler_of(ObjectIdentity.of(workload), snapshot)
    return scaler_of(ObjectIdentity(owner.kind, workload.namespace, owner.name), snapshot)


def scaler_name(scaler: HorizontalPodAutoscaler) -> str:
    """Return the object that people edit, such as "ScaledObject web" for an HPA of KEDA."""
    known, name = scaler_behind(scaler)
    return f"{known.kind} {name}"
