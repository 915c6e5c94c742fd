"""Finds the HorizontalPodAutoscaler (HPA) that sets the replicas of a workload.

Advice such as "scale down to 2 replicas" does not last if an HPA manages the workload, because the
HPA would undo it. The advice must then be about the HPA, or about the object that writes the HPA,
such as KEDA's ScaledObject.
"""

from collections.abc import Mapping

from kschedx.model.api.horizontal_autoscaler import HorizontalPodAutoscaler, ScaleTarget
from kschedx.model.api.meta import Object, OwnerReference
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.wording.references import ObjectIdentity
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.model.ecosystem.replica_scalers import scaler_behind
from kschedx.model.snapshot.kinds import WORKLOADS_BY_NAME
from kschedx.model.snapshot.scale_targets import scaled_kinds
from kschedx.model.snapshot.snapshot import Snapshot, kind_of_owner


def scaler_of(target: ObjectIdentity, snapshot: Snapshot) -> HorizontalPodAutoscaler | None:
    """Return the HPA whose `scaleTargetRef` is `target`; None if there is none."""
    kind = target.kind.partition(".")[0]  # the name of a custom kind may end with its API group
    for _, scaler in sorted(snapshot.all(HorizontalPodAutoscaler).items()):
        reference = scaler.spec.scale_target_ref
        has_name = scaler.namespace == target.namespace and reference.name == target.name
        if has_name and reference.refers_to_kind(kind) and _has_group_of(target.kind, reference):
            return scaler
    return None


def _has_group_of(kind: str, reference: ScaleTarget) -> bool:
    """Return whether a reference has the API group of a kind; True if that is not known."""
    return kind not in WORKLOADS_BY_NAME or WORKLOADS_BY_NAME[kind] in scaled_kinds(reference)


def workload_scaled_by(
    scaler: HorizontalPodAutoscaler, workloads: Mapping[Owner, Workload]
) -> Workload | None:
    """Return the workload that the HPA's `scaleTargetRef` names; None if there is none."""
    reference = scaler.spec.scale_target_ref
    for kind in scaled_kinds(reference):
        item = workloads.get(Owner(kind.kind_name, scaler.namespace, reference.name))
        if item is not None:
            return item
    return None


def scaler_of_owner(workload: Object, snapshot: Snapshot) -> HorizontalPodAutoscaler | None:
    """Return the HPA of the workload's controller, or of the workload if it has no controller."""
    owner = workload.metadata.controller
    if owner is None:
        return scaler_of(ObjectIdentity.of(workload), snapshot)
    return scaler_of_reference(owner, workload.namespace, snapshot)


def scaler_of_reference(
    owner: OwnerReference, namespace: str, snapshot: Snapshot
) -> HorizontalPodAutoscaler | None:
    """Return the HPA of the object that an owner reference names; None if there is none."""
    known = kind_of_owner(owner)
    kind = known.name if known else owner.kind
    return scaler_of(ObjectIdentity(kind, namespace, owner.name), snapshot)


def scaler_name(scaler: HorizontalPodAutoscaler) -> str:
    """Return the object that people edit, such as "ScaledObject web" for an HPA of KEDA."""
    writer, name = scaler_behind(scaler)
    return f"{writer.kind} {name}"
