"""Proposes to raise the ResourceQuota that refuses a workload's pods.

The new limit is a round value with room for all the missing pods. The edit also records the limit
that the next rollout in the namespace needs for its surge pod, so that the fix can include that
room too.
"""

from collections.abc import Iterator
from typing import Final

from kschedx.advice.edits.edit import Edit
from kschedx.advice.edits.workloads import RaiseQuota
from kschedx.advice.remedies.lower_request import max_pods_in_rollout
from kschedx.advice.remedies.remedy import Remedy
from kschedx.base.record import replace
from kschedx.model.api.policy import ResourceQuota
from kschedx.model.api.quantity import unbounded_amount
from kschedx.model.api.workloads.deployment import Deployment
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.admission.pod_creation import CreationRefusal
from kschedx.model.cluster.admission.quotas import (
    REPLICA_SETS,
    QuotaRefusal,
    counted_resource,
    quota_use,
    usage_in_snapshot,
)
from kschedx.model.cluster.scheduling.accounting import Accounting
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.model.cluster.wording.round_amounts import round_up
from kschedx.model.cluster.workloads.ownership import pods_of
from kschedx.model.cluster.workloads.workload_progress import active_pods, outdated_pod_keys
from kschedx.model.snapshot.admission.admit import Admission
from kschedx.model.snapshot.snapshot import key_of


def _edits_for_refusal(
    refusal: CreationRefusal, workload: Workload, admission: Admission
) -> Iterator[Edit]:
    # A `requested_amount` of 0 means that the pod omits a request or limit, which no higher quota
    # mends.
    if isinstance(refusal, QuotaRefusal) and refusal.requested_amount:
        yield raise_quota(refusal, workload, admission)


def count_pods_needing_quota(
    refusal: QuotaRefusal, workload: Workload, admission: Admission
) -> int:
    """Return for how many more pods the quota needs room, with the surge of a rollout.

    The result is at least 1. A quota on the number of ReplicaSets needs room for just one more.
    """
    if refusal.resource == REPLICA_SETS:
        return 1
    snapshot = admission.snapshot
    pods = active_pods(pods_of(snapshot, workload))
    stored = snapshot.get(type(workload), key_of(workload)) or workload
    rolls_out = stored.template != workload.template or bool(
        outdated_pod_keys(workload, pods, snapshot)
    )
    most_pods = max_pods_in_rollout(workload, admission) if rolls_out else workload.desired_pods
    return max(most_pods - len(pods), 1)


def raise_quota(refusal: QuotaRefusal, workload: Workload, admission: Admission) -> RaiseQuota:
    """Return the edit that makes room for the missing pods, and notes what a rollout needs."""
    snapshot = admission.snapshot
    resource = refusal.resource
    counted = counted_resource(resource)
    before = unbounded_amount(
        counted, snapshot.all(ResourceQuota)[refusal.quota].spec.hard[resource]
    )
    needed = refusal.used + refusal.requested_amount * count_pods_needing_quota(
        refusal, workload, admission
    )
    edit = RaiseQuota(
        refusal.quota,
        resource,
        before,
        round_up(counted, needed),
        refusal.requested_amount,
        replicas=workload.desired_pods,
    )

    if resource == REPLICA_SETS:
        return edit
    surge, name = _largest_surge_pod(refusal, workload, admission)
    if not surge:
        return edit
    missing_replicas = workload.desired_pods - len(active_pods(pods_of(snapshot, workload)))
    use_between_rollouts = (
        usage_in_snapshot(refusal, admission) + refusal.requested_amount * missing_replicas
    )
    return replace(
        edit,
        limit_for_next_rollout=round_up(counted, use_between_rollouts + surge),
        rollout_of="" if _needs_surge(workload) else name,
    )


def _needs_surge(workload: Workload) -> bool:
    """Return whether a rollout stops no old pod until a new one is Ready."""
    pods = workload.desired_pods
    return (
        isinstance(workload, Rollable)
        and workload.surge_pods > 0
        and workload.ready_pods_kept(pods, None) >= pods
    )


def _largest_surge_pod(
    refusal: QuotaRefusal, workload: Workload, admission: Admission
) -> tuple[int, str]:
    """Return how much free quota the namespace needs so that any one rollout can start.

    That is the use of the largest pod among the workloads that start a new pod before they stop an
    old one, with that workload's name. The use is 0 if there is no such workload.
    """
    snapshot = admission.snapshot
    quota = snapshot.all(ResourceQuota)[refusal.quota]
    deployments = snapshot.in_namespace(Deployment, workload.namespace).values()
    surge_uses = [(refusal.requested_amount if _needs_surge(workload) else 0, workload.name)]
    # Only a quota without scopes surely counts the pods of the other Deployments.
    counts_all_pods = not (quota.spec.scopes or quota.spec.scope_selector)
    for deployment in deployments:
        if not (counts_all_pods and _needs_surge(deployment)):
            continue
        pods = active_pods(pods_of(snapshot, deployment))
        if pods:
            view = PodView.of(pods[0], Accounting.of(admission.release))
            surge_uses.append((quota_use(view, refusal.resource), deployment.name))
    return max(surge_uses)


REMEDY: Final[Remedy] = Remedy(propose_for_refusal=_edits_for_refusal)
