"""Whether the workload of an answer is down."""

from kschedx.diagnosis.explain.evidence import Evidence
from kschedx.diagnosis.explain.history.period import Period
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.cluster.ownership import pods_of
from kschedx.model.cluster.references import ObjectName


def down_workload(evidence: Evidence) -> ObjectName | None:
    """Return the workload if it should serve, has run before, and has no Ready pod."""
    snapshot = evidence.snapshot
    subject = evidence.subject
    item = subject.item if subject else evidence.template_owner
    if not isinstance(item, Rollable) or item.runs_to_completion or not item.desired_pods:
        return None
    if snapshot.lacks_pods or snapshot.unknown or snapshot.has_what_if_changes or evidence.planned:
        return None
    if not snapshot.read(Pod, item.namespace):
        return None
    if item.ready_in_status or any(map(_may_serve, pods_of(snapshot, item))):
        return None
    return ObjectName.of(item) if Period.of(item, evidence.cluster) else None


def _may_serve(pod: Pod) -> bool:
    return pod.ready or (pod.status.phase == "Running" and not pod.condition("Ready"))
