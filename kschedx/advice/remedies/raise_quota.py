"""Raise the ResourceQuota that refuses the pods, with room for the next rollout."""

from collections.abc import Iterator
from typing import Final

from kschedx.advice.edits.edit import Edit
from kschedx.advice.edits.workloads import RaiseQuota
from kschedx.advice.remedies.lower_request import pods_in_rollout
from kschedx.advice.remedies.remedy import Remedy
from kschedx.base.record import replace
from kschedx.model.api.policy import ResourceQuota
from kschedx.model.api.quantity import full_amount
from kschedx.model.api.workloads.deployment import Deployment
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.accounting import Accounting
from kschedx.model.cluster.ownership import pods_of
from kschedx.model.cluster.pod_creation import CreationRefusal
from kschedx.model.cluster.pod_view import PodView
from kschedx.model.cluster.quotas import (
    REPLICA_SETS,
    QuotaRefusal,
    counted_resource,
    present_use,
    quota_use,
)
from kschedx.model.cluster.round_amounts import round_up
from kschedx.model.cluster.workload_progress import active_pods, outdated
from kschedx.model.snapshot.admission.admit import Admission
from kschedx.model.snapshot.snapshot import key_of


def _for_refusal(refusal: CreationRefusal, item: Workload, admission: Admission) -> Iterator[Edit]:
    if isinstance(refusal, QuotaRefusal) and refusal.need:
        yield _raised(refusal, item, admission)


def missing_pods(refusal: QuotaRefusal, item: Workload, admission: Admission) -> int:
    """Return for how many more pods the quota needs room, with the surge of a rollout."""
    if refusal.resource == REPLICA_SETS:
        return 1
    snapshot = admission.snapshot
    pods = active_pods(pods_of(snapshot, item))
    stored = snapshot.get(type(item), key_of(item)) or item
    rolls = stored.template != item.template or bool(outdated(item, pods, snapshot))
    most = pods_in_rollout(item, admission) if rolls else item.desired_pods
    return max(most - len(pods), 1)


def _raised(refusal: QuotaRefusal, item: Workload, admission: Admission) -> RaiseQuota:
    snapshot = admission.snapshot
    resource = refusal.resource
    counted = counted_resource(resource)
    before = full_amount(counted, snapshot.all(ResourceQuota)[refusal.quota].spec.hard[resource])
    needed = refusal.used + refusal.need * missing_pods(refusal, item, admission)
    edit = RaiseQuota(refusal.quota, resource, before, round_up(counted, needed), refusal.need)

    surge = 0 if resource == REPLICA_SETS else _largest_surge_pod(refusal, item, admission)
    if not surge:
        return edit
    lacking = item.desired_pods - len(active_pods(pods_of(snapshot, item)))
    at_rest = present_use(refusal, admission) + refusal.need * lacking
    return replace(edit, for_rollout=round_up(counted, at_rest + surge))


def _needs_surge(item: Workload) -> bool:
    """Return whether a rollout stops no old pod until a new one is Ready."""
    pods = item.desired_pods
    return (
        isinstance(item, Rollable)
        and item.surge_pods > 0
        and item.ready_pods_kept(pods, None) >= pods
    )


def _largest_surge_pod(refusal: QuotaRefusal, item: Workload, admission: Admission) -> int:
    """Return the quota that the next rollout in the namespace needs at least, to start at all."""
    snapshot = admission.snapshot
    quota = admission.snapshot.all(ResourceQuota)[refusal.quota]
    others = snapshot.in_namespace(Deployment, item.namespace).values()
    # Only a quota without scopes surely counts the pods of the others.
    is_shared = not (quota.spec.scopes or quota.spec.scope_selector)
    waiting = (each for each in others if is_shared and _needs_surge(each))
    pods = (pod for each in waiting for pod in active_pods(pods_of(snapshot, each))[:1])
    uses = (
        quota_use(PodView.of(pod, Accounting.of(admission.server)), refusal.resource)
        for pod in pods
    )
    return max([refusal.need * _needs_surge(item), *uses])


REMEDY: Final = Remedy(against_refusal=_for_refusal)
