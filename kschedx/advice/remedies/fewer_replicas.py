"""Proposes to run fewer replicas, if the pods exclude each other or the cluster is full.

For example, 4 replicas with an anti-affinity by hostname never fit 3 nodes. This is a remedy: it
only yields edits, which the caller simulates. Two tests here tell when such a fix is a bad idea: a
StatefulSet with claims keeps its replicas, unless its own growth is to blame, and an autoscaler
keeps its maximum while the pods are above their target.
"""

from collections.abc import Iterator
from typing import Final

from kschedx.advice.edits.edit import Edits
from kschedx.advice.edits.workloads import ReduceReplicas, ScaleDown
from kschedx.advice.fix import Fix
from kschedx.advice.problem import Problem
from kschedx.advice.remedies.remedy import Remedy
from kschedx.advice.remedies.stop_old_pod_first import strategies_without_surge
from kschedx.advice.trials.culprit import takes_back_culprit
from kschedx.advice.trials.remedy_search import Proposal, RemedySearch
from kschedx.diagnosis.diagnoses.neighbours.anti_affinity import MoreReplicasThanDomains
from kschedx.diagnosis.diagnoses.waiting import RolloutStuck
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.cluster.mutations.example import stored_workload
from kschedx.model.cluster.nodes.node_kinds import is_local
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.cluster.workloads.scalers import scaler_of_owner
from kschedx.model.snapshot.snapshot import Snapshot, key_of
from kschedx.replay.engine.attempt import Attempt
from kschedx.replay.engine.causes.cause import Cause
from kschedx.replay.engine.causes.neighbours import PodAntiAffinityConflict
from kschedx.replay.engine.causes.room import (
    ClaimInUse,
    HostPortTaken,
    InsufficientResource,
    TooManyPods,
)
lazy from kschedx.model.cluster.workloads.scaler_measures import deciding_measure

_MANY_WAITING: Final = 5
"""If nodes are merely full, at least this many replicas must wait for the fix to be proposed."""


def _for_full_cluster(attempt: Attempt, cluster: ClusterView) -> Iterator[Edits]:
    """Yield an edit that scales the workload down to its running pods, if no more can fit.

    No more fit if the pods exclude each other, such as by anti-affinity or a host port. The same
    holds if they fill a cluster that runs on a single computer, or if the nodes are full and
    most of many replicas wait.
    """
    if attempt.prefilter_rejection is not None:
        return  # the scheduler has rejected the pod before it looked at any node
    edit = ReduceReplicas.of(attempt.pod.pod, cluster)
    if edit is None:
        return
    owner = attempt.pod.pod.metadata.controller
    # The node of each replica that has one.
    node_by_replica = {
        pod.key: cluster.nodes[name]
        for name, pods in cluster.pods_in_namespace(attempt.pod.namespace).items()
        for pod in pods
        if pod.pod.metadata.controller == owner
    }

    most_replicas_wait = edit.before - edit.after >= max(edit.after, _MANY_WAITING)

    def leaves_no_place(cause: Cause, node: NodeView) -> bool:
        """Return whether this reason for a node's rejection shows that there are too many pods."""
        match cause:
            case PodAntiAffinityConflict(pod=other) | HostPortTaken(holder=other):
                return other in node_by_replica
            case ClaimInUse():
                return any(other in node_by_replica for other in cause.pods)
            case InsufficientResource() | TooManyPods():
                return len(cluster.nodes) == 1 or is_local(node.node) or most_replicas_wait
        return False

    for node in node_by_replica.values():
        trace = attempt.traces.get(node.name)  # why this node rejects the Pending pod
        if trace and any(leaves_no_place(cause, node) for cause in trace.causes):
            yield (edit,)
            return


def _for_too_few_domains(search: RemedySearch) -> Iterator[Proposal]:
    """Yield a scale-down to one replica per node or zone, if an anti-affinity stops a rollout."""
    workload = search.problem.workload
    diagnosis = search.problem.investigation.diagnosis if search.problem.investigation else None
    if (
        not (isinstance(workload, Rollable) and search.has_old_pods_in_the_way)
        or workload.has_ordinals
    ):
        return
    if isinstance(diagnosis, MoreReplicasThanDomains):
        domains = len(diagnosis.pods)
    elif isinstance(diagnosis, RolloutStuck):
        domains = diagnosis.domains or 0
    else:
        return

    # A change that writes the workload would undo the scaling.
    is_stored = search.cluster.snapshot.get(type(workload), key_of(workload)) == workload
    if not (is_stored and 0 < domains < workload.replicas):
        return
    scale_down = ReduceReplicas(workload.kind, key_of(workload), workload.replicas, domains)
    yield (scale_down,)
    # The caller has simulated the proposal by now. If it was not enough, the rollout must also do
    # without an extra pod.
    if not search.has_fix(ReduceReplicas.code):
        for strategy in strategies_without_surge(scale_down.apply_to_workload(workload)):
            yield scale_down, strategy


def shrinks_stateful_set(candidate: Fix, problem: Problem) -> bool:
    """Return whether a fix takes replicas from a StatefulSet that has claims.

    A fix that only undoes a recent scale-up does not count.
    """
    has_claims = problem.workload is not None and bool(problem.workload.claim_templates)
    is_fewer = candidate.is_simulated and ReduceReplicas.code in candidate.codes
    return has_claims and is_fewer and not takes_back_culprit(candidate, problem)


def caps_busy_autoscaler(candidate: Fix, problem: Problem) -> bool:
    """Return whether a fix lowers the maximum of an autoscaler whose pods are busy."""
    if problem.cluster is None:
        return False
    edits = (
        fix_edit
        for fix_edit in candidate.all_edits
        if isinstance(fix_edit, ReduceReplicas | ScaleDown)
    )
    return any(_is_above_target(edit, problem.cluster.snapshot) for edit in edits)


def _is_above_target(edit: ReduceReplicas | ScaleDown, snapshot: Snapshot) -> bool:
    """Return whether the edit lowers an autoscaler's maximum while its metric is above target."""
    workload = stored_workload(edit.owner, snapshot)
    scaler = scaler_of_owner(workload, snapshot) if workload else None
    if scaler is None or workload is None or not 0 < edit.new_replica_count < scaler.maximum:
        return False
    measure = deciding_measure(scaler, workload, snapshot)
    # `ratio_to_target` is the metric as a multiple of its target, or None if that is unknown.
    return measure is not None and (measure.ratio_to_target or 0) > 1


REMEDY: Final[Remedy] = Remedy(
    propose=_for_too_few_domains, for_unschedulable_pod=_for_full_cluster
)
