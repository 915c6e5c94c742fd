"""Finds the HorizontalPodAutoscaler (HPA) that sets the replicas of a workload.

Advice such as "scale down to 2 replicas" does not last if an HPA manages the workload, because the
HPA would undo it. The advice must then be about the HPA, or about the object that writes the HPA,
such as KEDA's ScaledObject.
"""

from collections.abc import Mapping

from kschedx.model.api.horizontal_autoscaler import HorizontalPodAutoscaler
from kschedx.model.api.meta import Object
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.wording.references import ObjectIdentity
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.model.ecosystem.replica_scalers import scaler_behind
from kschedx.model.snapshot.kinds import WORKLOADS_BY_NAME
from kschedx.model.snapshot.snapshot import Snapshot


def scaler_of(target: ObjectIdentity, snapshot: Snapshot) -> HorizontalPodAutoscaler | None:
    """Return the HPA whose `scaleTargetRef` is `target`; None if there is none."""
    kind = target.kind.partition(".")[0]  # the name of a custom kind may end with its API group
    for _, scaler in sorted(snapshot.all(HorizontalPodAutoscaler).items()):
        reference = scaler.spec.scale_target_ref
        has_name = scaler.namespace == target.namespace and reference.name == target.name
        if reference.refers_to_kind(kind) and has_name:
            return scaler
    return None


def workload_scaled_by(
    scaler: HorizontalPodAutoscaler, workloads: Mapping[Owner, Workload]
) -> Workload | None:
    """Return the workload that the HPA's `scaleTargetRef` names; None if there is none.

    OpenKruise's StatefulSet has the same kind as that of Kubernetes. Both cannot have one name,
    as their pods would have the same names too.
    """
    reference = scaler.spec.scale_target_ref
    for kind in WORKLOADS_BY_NAME:
        item = workloads.get(Owner(kind, scaler.namespace, reference.name))
        if item is not None and reference.refers_to_kind(kind.partition(".")[0]):
            return item
    return None


def scaler_of_owner(workload: Object, snapshot: Snapshot) -> HorizontalPodAutoscaler | None:
    """Return the HPA of the workload's controller, or of the workload if it has no controller."""
    owner = workload.metadata.controller
    if owner is None:
        return scaler_of(ObjectIdentity.of(workload), snapshot)
    return scaler_of(ObjectIdentity(owner.kind, workload.namespace, owner.name), snapshot)


def scaler_name(scaler: HorizontalPodAutoscaler) -> str:
    """Return the object that people edit, such as "ScaledObject web" for an HPA of KEDA."""
    writer, name = scaler_behind(scaler)
    return f"{writer.kind} {name}"
