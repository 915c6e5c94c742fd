"""Sums up what namespaces request and use, and how full their quotas are, for `kschedx capacity`.

This part of the answer needs no nodes, so somebody who may read only one namespace gets it too.
"""

from collections.abc import Iterable, Mapping

from kschedx.model.api.policy import ResourceQuota
from kschedx.model.api.quantity import CPU, unbounded_amount
from kschedx.model.cluster.admission.quotas import counted_resource
from kschedx.model.cluster.scheduling.accounting import Amounts, add_amounts
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.output.reports.capacity import NamespaceRequests, QuotaAmount, QuotaUse


def sum_by_namespace(
    pods: Iterable[PodView], use_by_pod: Mapping[str, Amounts]
) -> tuple[NamespaceRequests, ...]:
    """Return the requests and the use of the pods in each namespace, the most cpu first."""
    pods_by_namespace: dict[str, list[PodView]] = {}
    for pod in pods:
        pods_by_namespace.setdefault(pod.namespace, []).append(pod)
    sums = []
    for name, members in pods_by_namespace.items():
        requested: dict[str, int] = {}
        for pod in members:
            add_amounts(requested, pod.requests)
        requested = dict(sorted(requested.items()))
        sums.append(NamespaceRequests(name, len(members), requested, sum_use(members, use_by_pod)))
    return tuple(sorted(sums, key=lambda item: (-item.requested.get(CPU, 0), item.name)))


def sum_use(pods: Iterable[PodView], use_by_pod: Mapping[str, Amounts]) -> Amounts:
    """Return the cpu and memory that the pods use; empty if none of them has metrics."""
    used: dict[str, int] = {}
    if use_by_pod:
        for pod in pods:
            add_amounts(used, use_by_pod.get(pod.key, {}))
    return used


def list_quotas(snapshot: Snapshot, namespace: str | None) -> tuple[QuotaUse, ...]:
    """Return the quotas of a namespace, or of all if it is None, the fullest first."""
    quotas = []
    for quota in snapshot.all(ResourceQuota).values():
        if quota.spec.hard and namespace in (None, quota.namespace):
            amounts = [_amount_of(quota, resource) for resource in quota.spec.hard]
            amounts.sort(key=lambda amount: (-amount.share, amount.resource))
            quotas.append(QuotaUse(quota.namespace, quota.name, tuple(amounts)))
    quotas.sort(key=lambda quota: (-quota.amounts[0].share, quota.namespace, quota.name))
    return tuple(quotas)


def _amount_of(quota: ResourceQuota, resource: str) -> QuotaAmount:
    # The API server admits pods by the quota's status, even if that differs from the pods' sum.
    counted = counted_resource(resource)
    used = quota.status.used.get(resource)
    return QuotaAmount(
        resource,
        unbounded_amount(counted, quota.spec.hard[resource]),
        None if used is None else unbounded_amount(counted, used),
    )
