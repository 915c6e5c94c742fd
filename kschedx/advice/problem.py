"""The facts about a problem by which possible fixes (candidates) are judged and ordered.

The problem may be a pod that is Pending now, or a risk of a change that the user plans. Every
command fills in the same `Problem`, so that one set of rules serves them all. For example, a
rule reads `ends_by_waiting` to hold back fixes for a problem that goes away by itself.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from kschedx.advice.edits.priority import RaisePriority
from kschedx.base.record import Record
from kschedx.diagnosis.explain.evidence import Evidence
from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod, PodTemplate
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.ownership import is_one_per_node, pods_of
from kschedx.model.cluster.revisions import template_of_revision
from kschedx.model.cluster.views import ClusterView
from kschedx.model.cluster.workload_progress import outdated_pod_keys
from kschedx.model.snapshot.snapshot import Snapshot

if TYPE_CHECKING:
    from kschedx.diagnosis.explain.history.culprit import Culprit
    from kschedx.diagnosis.explain.investigation import Investigation


def is_in_rollout(item: Object | None, snapshot: Snapshot) -> bool:
    """Return whether a workload still has pods of an older revision."""
    if not isinstance(item, Rollable):
        return False
    current, update = item.revision_names
    return update not in ("", current) or bool(
        outdated_pod_keys(item, pods_of(snapshot, item), snapshot)
    )


class Problem(Record, kw_only=True):
    """What is known about one problem. A fact that does not apply is None, False or empty."""

    cluster: ClusterView | None = None
    pod: Pod | None = None
    """The pod that needs a node, or that is refused. It may be yet to be created."""
    evidence: Evidence | None = None
    """What the scheduler does with `pod`, in the cluster now or in the simulation of a change."""
    workload: Workload | None = None
    """The pod's workload, as the user's change leaves it."""
    template_before_change: PodTemplate | None = None
    """The workload's template in the cluster, if the user's change writes another."""
    is_new_workload: bool = False
    """Whether the user's change creates the workload."""
    culprit: Culprit | None = None
    """The recent changes that are to blame for the problem."""
    investigation: Investigation | None = None
    """The diagnosis of a pod that waits in the cluster now."""
    has_outdated_template: bool = False
    """Whether the waiting pod was made from an earlier template, and does not get a later one."""
    ends_by_waiting: bool = False
    """Whether all pods get nodes if nobody acts, without an eviction."""
    waits_for_old_pods: bool = False
    """Whether a rollout is stuck because its new pod does not fit beside the old ones."""
    exceeds_quota: bool = False
    """Whether a quota refuses the pod, although other pods of its workload run."""
    can_be_repeated: bool = False
    """Whether a rollout or a drain has led to the problem, so that the next one can test a fix."""
    is_refusal: bool = False
    """Whether the API server refuses the user's change."""
    is_cluster_assumed: bool = False
    """Whether the problem is with nodes and pods that `check --no-cluster` has made up."""
    asked_priority: RaisePriority | None = None
    """The priority that `kschedx preempt` has found, or was asked about."""

    @property
    def is_daemon_without_room(self) -> bool:
        """Whether the pod is a DaemonSet's, and its node lacks room even without the old pod."""
        evidence = self.evidence
        if evidence is None or not (is_one_per_node(evidence.pod) and evidence.shortage):
            return False
        return not evidence.what_if.deadlock

    @property
    def earlier_template(self) -> PodTemplate | None:
        """The pod template from before the workload's own change; None if there is no such change.

        That change is either a past rollout that is to blame, or the change that the user plans.
        """
        suspects = self.culprit.suspects if self.culprit else ()
        for suspect in suspects:
            if suspect.is_own and suspect.revision:
                return template_of_revision(suspect.revision)
        return self.template_before_change
