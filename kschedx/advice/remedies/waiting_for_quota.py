"""Finds the workloads that wait for a quota. When it is raised, any of them may take the room."""

from collections.abc import Collection

from kschedx.model.api.policy import ResourceQuota
from kschedx.model.api.workloads.daemonset import DaemonSet
from kschedx.model.api.workloads.deployment import Deployment
from kschedx.model.api.workloads.job import Job
from kschedx.model.api.workloads.statefulset import StatefulSet
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.ownership import Owner
from kschedx.model.cluster.quotas import QuotaRefusal
from kschedx.model.cluster.workload import workload_state
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.simulate.control_plane import ControlPlane


def full_quotas(item: Workload, snapshot: Snapshot, plane: ControlPlane) -> list[QuotaRefusal]:
    """Return the refusals of the full quotas that keep a workload from creating pods now."""
    if not snapshot.in_namespace(ResourceQuota, item.namespace):
        return []
    refusals = workload_state(snapshot, item, plane.server).not_created
    return [each for each in refusals if isinstance(each, QuotaRefusal) and each.need]


def waiting_for_quotas(
    quotas: Collection[str], item: Workload, snapshot: Snapshot, plane: ControlPlane
) -> tuple[Workload, ...]:
    """Return the workloads other than `item` whose next pods one of these quotas refuses."""
    if not quotas:
        return ()
    kinds = (Deployment, StatefulSet, DaemonSet, Job)
    near = (each for kind in kinds for each in snapshot.in_namespace(kind, item.namespace).values())
    others = (each for each in near if Owner.of(each) != Owner.of(item))
    return tuple(
        other
        for other in others
        if any(refusal.quota in quotas for refusal in full_quotas(other, snapshot, plane))
    )
