"""Decides whether priorities have anything to do with a pod's problem.

In a full cluster, a higher priority would help almost any pod, at the cost of others. So an answer
mentions preemption, and offers a higher priority as a fix, only if the pod has a special reason to
go first. An example is a database pod whose volume ties it to one node.
"""

from kschedx.diagnosis.evidence import Evidence
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.storage.claims import bound_volumes, volume_node_affinity
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.model.snapshot.unknown_fields import PRIORITY
lazy from kschedx.diagnosis.history.culprit import Culprit


def deserves_priority(
    pod: Pod, snapshot: Snapshot, culprit: Culprit | None, *, waits_for_old_pods: bool
) -> bool:
    """Return whether another pod took the place of `pod`, or a volume ties `pod` to its nodes.

    `culprit` has the recent changes that are to blame for the pod's state, if any were found.
    `waits_for_old_pods` is whether the old pods of its own rollout are in the pod's way.
    """
    if culprit is not None and culprit.displacement is not None:
        return True
    # The volume is no reason to outrank others if only the workload's old pod is in the way, or if
    # the pod would fit without the workload's own change.
    if waits_for_old_pods or (culprit is not None and culprit.is_own_revision):
        return False
    return any(volume_node_affinity(volume) for _, volume in bound_volumes(pod, snapshot))


def outranks_running_pods(evidence: Evidence) -> bool:
    """Return whether any pod on a node has, or may have, a lower priority than this pod."""
    snapshot = evidence.snapshot
    priority = evidence.pod.priority
    if snapshot.coverage.lacks_pods or PRIORITY in snapshot.coverage.unknown_fields_in(Pod):
        return priority > 0  # assume that the unknown pods have the default priority, 0
    return evidence.cluster.cached_for_pods(_has_pod_below, priority)


def _has_pod_below(cluster: ClusterView, priority: int) -> bool:
    return any(node.lowest_priority < priority for node in cluster.nodes.values())
