"""`Problem`: what is wrong, in the same form for every command.

The problem may be a pod that is Pending now, or a risk of a change that the user plans. A foreseen
problem is the one that `kschedx why` would find after that change, so one set of remedies, rules
and orders serves both. A problem never changes, and knows no fix: what has been tried belongs to
the searches in `advice/searches`.
"""

from __future__ import annotations

from collections.abc import Sequence

from kschedx.advice.edits.priority import RaisePriority
from kschedx.base.record import Record
from kschedx.diagnosis.evidence import Evidence
from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod, PodTemplate
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.workloads.ownership import is_one_per_node, pods_of
from kschedx.model.cluster.workloads.revisions import template_of_revision
from kschedx.model.cluster.workloads.workload_progress import outdated_pod_keys
from kschedx.model.snapshot.snapshot import Snapshot
lazy from kschedx.diagnosis.history.culprit import Culprit
lazy from kschedx.diagnosis.investigation import Investigation
lazy from kschedx.diagnosis.obstacles.obstacle import PodObstacle


def is_in_rollout(item: Object | None, snapshot: Snapshot) -> bool:
    """Return whether a workload still has pods of an older revision."""
    if not isinstance(item, Rollable):
        return False
    current, update = item.revision_names
    return update not in ("", current) or bool(
        outdated_pod_keys(item, pods_of(snapshot, item), snapshot)
    )


class UserChange(Record, kw_only=True):
    """What the user's planned change means for the workload that has the problem."""

    template_before: PodTemplate | None = None
    """The workload's template in the cluster, before the change; None if it has none."""
    creates_workload: bool = False
    is_refused: bool = False
    """Whether the API server refuses the change."""
    assumes_cluster: bool = False
    """Whether it is made in a cluster whose nodes and pods `check --no-cluster` has made up."""


class Problem(Record, kw_only=True):
    """What is wrong. A fact that does not apply, or that no rule may use, is None or False."""

    cluster: ClusterView | None = None
    """The cluster in which a fix is made. If the whole change is simulated, that is before it."""
    pod: Pod | None = None
    """The pod that needs a node, or that is refused. It may be yet to be created."""
    workload: Workload | None = None
    """The pod's workload, as the user's change leaves it."""
    change: UserChange | None = None
    """The planned change that would cause the problem; None if the problem exists now."""
    asked_priority: RaisePriority | None = None
    """The priority that `kschedx preempt` has found, or was asked about."""
    asks_for_evictions: bool = False
    """Whether `kschedx preempt` asks about a gang or a queue, and so wants the fixes that evict."""

    # Why it happens.
    investigation: Investigation | None = None
    """The diagnosis of the pod that waits, in the cluster now or in the one after `change`."""
    culprit: Culprit | None = None
    """The recent changes that are to blame for the problem."""
    obstacles: Sequence[PodObstacle] = ()
    """What stops the pod, and what would stop it next."""
    has_outdated_template: bool = False
    """Whether the waiting pod was made from an earlier template, and does not get a later one."""
    waits_for_old_pods: bool = False
    """Whether a rollout is stuck because its new pod does not fit beside the old ones."""
    exceeds_quota: bool = False
    """Whether a quota refuses the pod, although other pods of its workload run."""

    # What becomes of it.
    ends_by_waiting: bool = False
    """Whether all pods get nodes if nobody acts, without an eviction."""
    can_be_repeated: bool = False
    """Whether a rollout or a drain has led to the problem, so that the next one can test a fix."""

    @property
    def is_predicted(self) -> bool:
        """Whether the problem has not happened yet, so that nobody can look at the pod or wait."""
        return self.change is not None

    @property
    def has_several_obstacles(self) -> bool:
        return len(self.obstacles) > 1

    @property
    def evidence(self) -> Evidence | None:
        """What the scheduler does with the pod that waits."""
        return self.investigation.evidence if self.investigation else None

    @property
    def template_before_change(self) -> PodTemplate | None:
        return self.change.template_before if self.change else None

    @property
    def is_new_workload(self) -> bool:
        return self.change is not None and self.change.creates_workload

    @property
    def is_refusal(self) -> bool:
        return self.change is not None and self.change.is_refused

    @property
    def is_cluster_assumed(self) -> bool:
        return self.change is not None and self.change.assumes_cluster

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
            if suspect.is_own_workload and suspect.earlier_revision:
                return template_of_revision(suspect.earlier_revision)
        return self.template_before_change
