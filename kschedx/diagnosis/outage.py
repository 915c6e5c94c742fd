"""Decides whether a Pending pod means an outage: its workload has no pod left that serves.

A Pending replica beside healthy ones can wait, but a Deployment without any Ready pod is down, and
the answer says so. A workload that has never run is not called down.
"""

from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.history.period import Period
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.ownership import pods_of


def down_workload(evidence: Evidence) -> ObjectName | None:
    """Return the name of the workload if it should serve, has run before, and has no Ready pod.

    The workload is the one that the user asks about, or else the pod's owner. Return None if it is
    not down, or if the input cannot show that.
    """
    snapshot = evidence.snapshot
    subject = evidence.subject
    workload = subject.item if subject else evidence.template_owner
    if not isinstance(workload, Rollable):
        return None
    if workload.runs_to_completion or not workload.desired_pods:
        return None

    # Only a complete and unchanged picture of the real cluster can show that no pod serves.
    is_incomplete = snapshot.coverage.lacks_pods or snapshot.coverage.has_excerpts
    is_hypothetical = snapshot.has_what_if_changes or evidence.is_from_unapplied_manifest
    if is_incomplete or is_hypothetical or not snapshot.was_read(Pod, workload.namespace):
        return None

    if workload.reported_ready_pods or any(map(_may_serve, pods_of(snapshot, workload))):
        return None
    has_run_before = Period.of(workload, evidence.cluster) is not None
    return ObjectName.of(workload) if has_run_before else None


def _may_serve(pod: Pod) -> bool:
    """Return whether the pod is Ready, or is Running and has no Ready condition at all."""
    return pod.ready or (pod.status.phase == "Running" and not pod.condition("Ready"))
