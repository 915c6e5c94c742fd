"""Finds the workloads whose next pods a full ResourceQuota refuses.

Once a quota is raised, any workload that waits for it may take the new room first. So a fix that
raises the quota for one workload has to leave room for the others too.
"""

from collections.abc import Collection

from kschedx.model.api.policy import ResourceQuota
from kschedx.model.api.workloads.daemonset import DaemonSet
from kschedx.model.api.workloads.deployment import Deployment
from kschedx.model.api.workloads.job import Job
from kschedx.model.api.workloads.statefulset import StatefulSet
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.admission.quotas import QuotaRefusal
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.model.cluster.workloads.pod_counts import workload_state
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.simulate.control_plane import ControlPlane


def full_quota_refusals(
    workload: Workload, snapshot: Snapshot, plane: ControlPlane
) -> list[QuotaRefusal]:
    """Return the refusals of the full quotas that keep a workload from creating pods now."""
    if not snapshot.in_namespace(ResourceQuota, workload.namespace):
        return []
    refusals = workload_state(snapshot, workload, plane.server).not_created
    # A `requested_amount` of 0 means that the pod omits a request or limit, and not that the quota
    # is full.
    return [
        refusal
        for refusal in refusals
        if isinstance(refusal, QuotaRefusal) and refusal.requested_amount
    ]


def workloads_waiting_for_quotas(
    quotas: Collection[str], workload: Workload, snapshot: Snapshot, plane: ControlPlane
) -> tuple[Workload, ...]:
    """Return the workloads other than `workload` whose next pods one of these quotas refuses.

    The quotas are given as "namespace/name".
    """
    if not quotas:
        return ()
    kinds = (Deployment, StatefulSet, DaemonSet, Job)
    waiting: list[Workload] = []
    for kind in kinds:
        for other in snapshot.in_namespace(kind, workload.namespace).values():
            if Owner.of(other) == Owner.of(workload):
                continue
            if any(
                refusal.quota in quotas for refusal in full_quota_refusals(other, snapshot, plane)
            ):
                waiting.append(other)
    return tuple(waiting)
