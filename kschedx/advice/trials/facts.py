"""ProblemFacts: what the rules and the order know about a problem, whichever command has met it."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING

from kschedx.advice.candidate import Candidate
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
from kschedx.model.cluster.workload_progress import outdated
from kschedx.model.snapshot.snapshot import Snapshot

if TYPE_CHECKING:
    from kschedx.diagnosis.explain.history.culprit import Culprit
    from kschedx.diagnosis.explain.investigation import Investigation


def is_in_rollout(item: Object | None, snapshot: Snapshot) -> bool:
    """Return whether a workload still has pods of an older revision."""
    if not isinstance(item, Rollable):
        return False
    current, update = item.revision_names
    return update not in ("", current) or bool(outdated(item, pods_of(snapshot, item), snapshot))


class ProblemFacts(Record, kw_only=True):
    """The cause or the risk, the workload and the culprit. What a problem lacks is empty."""

    cluster: ClusterView | None = None
    pod: Pod | None = None
    """The pod that needs a node, or that is refused. It may be yet to be created."""
    evidence: Evidence | None = None
    """The replay of that pod, in the cluster or in the simulation of a change."""
    workload: Workload | None = None
    """Its workload, as the user's change leaves it."""
    before_change: PodTemplate | None = None
    """Its template in the cluster, if the user's change writes another."""
    is_new_workload: bool = False
    culprit: Culprit | None = None
    investigation: Investigation | None = None
    """The diagnosis of a pod that waits in the cluster now."""
    has_outdated_template: bool = False
    """Whether that pod was made from an earlier template, and does not get a later one."""
    ends_by_waiting: bool = False
    """Whether all pods get nodes if nobody acts, without an eviction."""
    waits_for_old_pods: bool = False
    """Whether a rollout is stuck because its new pod does not fit beside the old ones."""
    exceeds_quota: bool = False
    """Whether a quota refuses the pod, although other pods of its workload run."""
    can_be_repeated: bool = False
    """Whether a rollout or a drain has led to it, so that the next one tests a fix."""
    is_refusal: bool = False
    """Whether the API server refuses the user's change."""
    is_cluster_assumed: bool = False
    """Whether the problem is with nodes and pods that `check --no-cluster` has made up."""
    asked_priority: RaisePriority | None = None
    """The priority that `preempt` has found, or was asked about."""
    others: Sequence[Candidate] = ()
    """All simulated candidates that no rule has dropped so far."""

    @property
    def is_daemon_without_room(self) -> bool:
        """Whether the pod is a DaemonSet's, and its node lacks free resources."""
        evidence = self.evidence
        return evidence is not None and is_one_per_node(evidence.pod) and bool(evidence.shortage)

    @property
    def earlier(self) -> PodTemplate | None:
        """The template before the workload's own change, if that is foreseen or is to blame."""
        suspects = self.culprit.suspects if self.culprit else ()
        revisions = (each.revision for each in suspects if each.is_own and each.revision)
        return next(map(template_of_revision, revisions), self.before_change)
