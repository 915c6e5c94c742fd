"""Run fewer replicas, if the pods exclude each other or the cluster cannot hold more.

A StatefulSet with claims keeps its replicas, unless its own growth is to blame. An autoscaler
keeps its maximum while the pods are above their target.
"""

from collections.abc import Iterator
from typing import Final

from kschedx.advice.candidate import Candidate
from kschedx.advice.edits.edit import Edits
from kschedx.advice.edits.workloads import ReduceReplicas, ScaleDown
from kschedx.advice.remedies.remedy import Remedy
from kschedx.advice.remedies.stop_old_pod_first import strategies_without_surge
from kschedx.advice.trials.culprit import takes_back
from kschedx.advice.trials.facts import ProblemFacts
from kschedx.advice.trials.incident import Incident, Proposal
from kschedx.diagnosis.explain.diagnoses.neighbours.anti_affinity import MoreReplicasThanDomains
from kschedx.diagnosis.explain.diagnoses.waiting import RolloutStuck
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.cluster.mutations.example import stored_workload
from kschedx.model.cluster.node_kinds import is_local
from kschedx.model.cluster.node_view import NodeView
from kschedx.model.cluster.scalers import scaler_of_owner
from kschedx.model.cluster.views import ClusterView
from kschedx.model.snapshot.snapshot import Snapshot, key_of
from kschedx.replay.engine.attempt import Attempt
from kschedx.replay.engine.causes.cause import Cause
from kschedx.replay.engine.causes.neighbours import PodToBeApartFrom
from kschedx.replay.engine.causes.room import (
    ClaimInUse,
    HostPortTaken,
    InsufficientResource,
    TooManyPods,
)

_MANY_WAITING: Final = 5


def _for_full_cluster(attempt: Attempt, cluster: ClusterView) -> Iterator[Edits]:
    """Yield an edit that scales the workload down to its running pods, if no more can fit.

    No more fit if the pods exclude each other, such as by anti-affinity or a host port. The same
    holds if they fill a cluster that runs on a single computer, or if the nodes are full and
    most of many replicas wait.
    """
    if attempt.prefilter is not None:
        return
    edit = ReduceReplicas.of(attempt.pod.pod, cluster)
    if edit is None:
        return
    owner = attempt.pod.pod.metadata.controller
    node_of_pod = {
        pod.key: cluster.nodes[name]
        for name, pods in cluster.pods_in_namespace(attempt.pod.namespace).items()
        for pod in pods
        if pod.pod.metadata.controller == owner
    }

    most_wait = edit.before - edit.after >= max(edit.after, _MANY_WAITING)

    def leaves_no_place(cause: Cause, node: NodeView) -> bool:
        match cause:
            case PodToBeApartFrom(pod=other) | HostPortTaken(holder=other):
                return other in node_of_pod
            case ClaimInUse():
                return any(other in node_of_pod for other in cause.pods)
            case InsufficientResource() | TooManyPods():
                return len(cluster.nodes) == 1 or is_local(node.node) or most_wait
        return False

    traces = ((attempt.traces.get(node.name), node) for node in node_of_pod.values())
    if any(leaves_no_place(c, node) for trace, node in traces if trace for c in trace.causes):
        yield (edit,)


def _for_too_few_domains(incident: Incident) -> Iterator[Proposal]:
    """Yield one replica for each node or zone, if an anti-affinity stops a rollout."""
    item = incident.workload
    diagnosis = incident.investigation.diagnosis if incident.investigation else None
    if not (isinstance(item, Rollable) and incident.has_old_pods_in_the_way) or item.has_ordinals:
        return
    if isinstance(diagnosis, MoreReplicasThanDomains):
        domains = len(diagnosis.pods)
    elif isinstance(diagnosis, RolloutStuck):
        domains = diagnosis.domains or 0
    else:
        return

    # A change that writes the workload would undo the scaling.
    is_stored = incident.cluster.snapshot.get(type(item), key_of(item)) == item
    if not (is_stored and 0 < domains < item.replicas):
        return
    scale = ReduceReplicas(item.kind, key_of(item), item.replicas, domains)
    yield (scale,)
    if not incident.has_fix(ReduceReplicas.code):
        for strategy in strategies_without_surge(scale.apply_to_workload(item)):
            yield scale, strategy


def drops_member(candidate: Candidate, problem: ProblemFacts) -> bool:
    """Return whether it takes replicas from a StatefulSet with claims, which has not just grown."""
    has_claims = problem.workload is not None and bool(problem.workload.claim_templates)
    is_fewer = candidate.replayed and ReduceReplicas.code in candidate.codes
    return has_claims and is_fewer and not takes_back(candidate, problem)


def caps_busy_autoscaler(candidate: Candidate, problem: ProblemFacts) -> bool:
    """Return whether it lowers an autoscaler's maximum while the pods are above their target."""
    if problem.cluster is None:
        return False
    edits = (each for each in candidate.all_edits if isinstance(each, ReduceReplicas | ScaleDown))
    return any(_is_above_target(edit, problem.cluster.snapshot) for edit in edits)


def _is_above_target(edit: ReduceReplicas | ScaleDown, snapshot: Snapshot) -> bool:
    workload = stored_workload(edit.owner, snapshot)
    scaler = scaler_of_owner(workload, snapshot) if workload else None
    if scaler is None or workload is None or not 0 < edit.scales_to < scaler.maximum:
        return False
    from kschedx.model.cluster.scaler_measures import deciding_measure

    measure = deciding_measure(scaler, workload, snapshot)
    return measure is not None and (measure.load or 0) > 1


REMEDY: Final = Remedy(propose=_for_too_few_domains, for_unschedulable_pod=_for_full_cluster)
