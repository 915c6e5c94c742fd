"""Finds the fixes that would delete a pod, a Job or a claim, and then fail to create it again.

The simulation of a fix admits the pods that a controller creates. An object that the user recreates
is put into the simulated cluster directly, so it has to pass the API server here.
"""

from typing import Any, cast

from kschedx.advice.edits.claims import CorrectSelector, ProvideClaim, RecreateClaim
from kschedx.advice.edits.edit import Edits, PodEdit, apply_all, apply_to_workload
from kschedx.advice.fix import Fix
from kschedx.advice.kubectl.admission import is_claim_refused, pod_refusal
from kschedx.advice.problem import Problem
from kschedx.model.api.pod import Pod
from kschedx.model.api.storage import PersistentVolumeClaim
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.workloads.ownership import job_of_pod


def recreates_refused_object(candidate: Fix, problem: Problem) -> bool:
    """Return whether the API server would refuse a pod or a claim that the fix recreates."""
    pod = problem.pod
    cluster = problem.cluster
    if pod is None or cluster is None:
        return False
    edits = candidate.manual_step.edits if candidate.manual_step else candidate.edits
    return is_new_object_refused(edits, pod, cluster)


def is_new_object_refused(edits: Edits, pod: Pod, cluster: ClusterView) -> bool:
    """Return whether the edits recreate the pod, or one of its claims, in a refused form."""
    return _is_pod_refused(edits, pod, cluster) or _is_any_claim_refused(edits, pod, cluster)


def _is_pod_refused(edits: Edits, pod: Pod, cluster: ClusterView) -> bool:
    """Return whether the edits give a pod without a controller, or of a Job, a refused spec."""
    if not any(isinstance(edit, PodEdit) for edit in edits):
        return False
    job = job_of_pod(pod, cluster.snapshot)
    is_recreated_by_user = job is not None or pod.metadata.controller is None
    if not (is_recreated_by_user and cluster.snapshot.get(Pod, pod.key)):
        return False
    new_pod, after = apply_all(edits, pod, cluster)
    new_job = job and apply_to_workload(edits, cast("Any", job))
    return bool(pod_refusal(new_pod, after.snapshot, new_job))


def _is_any_claim_refused(edits: Edits, pod: Pod, cluster: ClusterView) -> bool:
    keys = [
        edit.claim
        for edit in edits
        if isinstance(edit, ProvideClaim | RecreateClaim | CorrectSelector)
        and edit.can_be_made_in(cluster)
        and cluster.snapshot.get(PersistentVolumeClaim, edit.claim)
    ]
    if not keys:
        return False
    _, after = apply_all(edits, pod, cluster)
    claims = after.snapshot.all(PersistentVolumeClaim)
    return any(is_claim_refused(claims[key], after.snapshot) for key in keys)
