"""ResourceQuotas: whether they allow one more pod, claim, Job or ReplicaSet.

Upstream: apiserver admission/plugin/resourcequota, pkg/quota/v1/evaluator/core (v1.35.4).
Differences: `activeDeadlineSeconds` is ignored, so the quota scope Terminating covers no pod. If a
quota has no status, its usage is summed over the pods that have not finished.
"""

from collections.abc import Collection, Iterable, Iterator, Sequence
from typing import Final

from kschedx.base.published import Hidden
from kschedx.base.record import replace
from kschedx.base.words import join_names
from kschedx.model.api.meta import ObjectMeta
from kschedx.model.api.pod import Pod, PodAffinityTerm
from kschedx.model.api.policy import (
    OF_STORAGE_CLASS,
    ResourceQuota,
    ScopedResourceSelectorRequirement,
)
from kschedx.model.api.quantity import (
    CPU,
    MEMORY,
    PODS,
    format_amounts,
    full_amount,
    to_milli,
)
from kschedx.model.api.release import Release
from kschedx.model.api.storage import PersistentVolumeClaim
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.accounting import (
    Accounting,
    supported_at_pod_level,
)
from kschedx.model.cluster.claims import ephemeral_claims, storage_bytes, storage_class_name
from kschedx.model.cluster.clock import age_of, grace_period, latest_time
from kschedx.model.cluster.mutations.addition import (
    additions_of,
    without_additions,
)
from kschedx.model.cluster.mutations.mutation import containers_of
from kschedx.model.cluster.mutations.new_pod import next_pod_of
from kschedx.model.cluster.ownership import pods_in_namespace
from kschedx.model.cluster.pod_creation import CreationRefusal
from kschedx.model.cluster.pod_view import PodView
from kschedx.model.cluster.units import Unit
from kschedx.model.snapshot.admission.admit import Admission
from kschedx.model.snapshot.snapshot import Snapshot, key_of

POD_OBJECTS: Final = "count/pods"
JOBS: Final = "count/jobs.batch"
REPLICA_SETS: Final = "count/replicasets.apps"
"""Name of the quota resource that limits the number of ReplicaSets."""


class QuotaRefusal(CreationRefusal, kw_only=True):
    """A rejection because a ResourceQuota does not allow one more object."""

    quota: Hidden[str]
    """The ResourceQuota, as "namespace/name"."""
    resource: Hidden[str]
    used: Hidden[int]
    need: Hidden[int]
    """The amount that the new object needs; 0 if it omits a request or limit that is required."""
    hard: Hidden[int] = 0
    claim: Hidden[str] = ""
    """The name of the refused claim; empty for a pod or a ReplicaSet."""
    added_amounts: Hidden[tuple[int, ...]] = ()
    """For each of `additions`, its part of `need`."""
    is_overdrawn: Hidden[bool] = False
    """Whether the existing objects alone use more than the quota allows."""
    is_miscounted: Hidden[bool] = False
    """Whether only the quota's status forbids the pod, and the namespace's pods use less."""


def quota_refusals(
    pod: PodView,
    quotas: Iterable[ResourceQuota],
    others: Iterable[PodView],
    *,
    idle: Collection[str] = (),
    by_status: bool = False,
) -> Iterator[QuotaRefusal]:
    """Yield the reasons why ResourceQuotas reject a new pod, ordered by quota name.

    A quota's usage is summed over the existing pods in `others`. If `by_status` is set and the
    quota has a status, `status.used` is taken instead. The pods in `idle` count only as objects,
    because they have finished or have been terminating for too long. Upstream: QuotaV1Pod.
    """
    in_namespace = [quota for quota in quotas if quota.namespace == pod.namespace]
    counted = not by_status or any(not quota.status.hard for quota in in_namespace)
    existing = list(others) if in_namespace and counted else []
    for quota in sorted(in_namespace, key=lambda quota: quota.name):
        if not _covers(quota, pod.pod):
            continue
        reported = by_status and bool(quota.status.hard)
        covered = [] if reported else existing
        if quota.spec.scopes or quota.spec.scope_selector is not None:
            covered = [other for other in covered if _covers(quota, other.pod)]
        charged = [other for other in covered if other.key not in idle] if idle else covered
        required = [name for name in sorted(quota.spec.hard) if _lacking(name, pod)]
        if required:
            names = join_names([f"requests.{r}" if r in (CPU, MEMORY) else r for r in required])
            problem = f" requires every container to set {names}"
            added = {addition.container for addition in additions_of(pod.pod)}
            changed = (name for name in _lacking(required[0], pod) if name in added)
            yield _refusal(quota, required[0], problem, 0, 0).blaming(pod.pod, next(changed, ""))
        for resource in sorted(quota.spec.hard.keys() - required):
            if reported:
                used = full_amount(counted_resource(resource), quota.status.used.get(resource, 0))
            else:
                used = _total_use(covered if resource == POD_OBJECTS else charged, resource)
            need = quota_use(pod, resource)
            for refusal in quota_exceeded(quota, resource, used, need, "the next pod"):
                yield _with_additions(refusal, pod)


def _with_additions(refusal: QuotaRefusal, pod: PodView) -> QuotaRefusal:
    """Return the refusal with those additions of admission that change what the pod needs."""
    for addition in additions_of(pod.pod):
        plain = PodView.of(without_additions(pod.pod, [addition]), pod.accounting)
        if added := refusal.need - quota_use(plain, refusal.resource):
            additions = (*refusal.additions, addition)
            amounts = (*refusal.added_amounts, added)
            refusal = replace(refusal, additions=additions, added_amounts=amounts)
    return refusal


def next_quota_refusals(
    item: Workload, pods: Sequence[Pod], admission: Admission
) -> Iterator[QuotaRefusal]:
    """Yield the reasons why quotas, as they report their usage, reject a workload's next pod."""
    snapshot = admission.snapshot
    accounting = Accounting.of(admission.server)
    if item.numbers_pods_in_sequence:
        names = (f"{item.name}-{item.first_ordinal + n}" for n in range(len(pods) + 1))
        existing = {other.name for other in pods}
        yield from claim_refusals(
            item, next(name for name in names if name not in existing), snapshot
        )
    existing_pods = [p for p in pods_in_namespace(snapshot, item.namespace) if not p.terminal]
    others = (PodView.of(other, accounting) for other in existing_pods)
    overdue = _overdue([other for other in existing_pods if other.terminating], snapshot)
    pod = PodView.of(next_pod_of(item, admission), accounting)
    quotas = snapshot.all(ResourceQuota)
    for refusal in quota_refusals(pod, quotas.values(), others, idle=overdue, by_status=True):
        charged = (
            PodView.of(each, accounting) for each in existing_pods if each.key not in overdue
        )
        # count/pods includes finished pods, which a dump often leaves out.
        is_countable = snapshot.complete and refusal.need and refusal.resource != POD_OBJECTS
        yield _recounted(refusal, quotas[refusal.quota], charged) if is_countable else refusal


def present_use(refusal: QuotaRefusal, admission: Admission) -> int:
    """Return what the snapshot uses of the quota. A simulation's refusal counts new pods too."""
    snapshot = admission.snapshot
    accounting = Accounting.of(admission.server)
    quota = snapshot.all(ResourceQuota)[refusal.quota]
    resource = refusal.resource
    pods = (p for p in pods_in_namespace(snapshot, quota.namespace) if not p.terminal)
    summed = _total_use([PodView.of(p, accounting) for p in pods if _covers(quota, p)], resource)
    reported = full_amount(counted_resource(resource), quota.status.used.get(resource, 0))
    return min(refusal.used, max(summed, reported))


def _recounted(
    refusal: QuotaRefusal, quota: ResourceQuota, pods: Iterable[PodView]
) -> QuotaRefusal:
    """Say so if a quota would allow the pod, but for a status that its pods contradict."""
    resource = refusal.resource
    name = counted_resource(refusal.resource)
    used = _total_use([pod for pod in pods if _covers(quota, pod.pod)], resource)
    if used + refusal.need > (hard := full_amount(name, quota.spec.hard[resource])):
        return refusal
    stated, maximum, real = format_amounts(name, refusal.used, hard, used)
    truth = f"the namespace has {real}" if resource == PODS else f"its pods use {real}"
    clause = f"ResourceQuota {quota.name} counts {stated} of {maximum} {resource}, but {truth}"
    return replace(refusal, message=clause, clause=clause, is_miscounted=True)


def _overdue(terminating: Sequence[Pod], snapshot: Snapshot) -> set[str]:
    """Return the pods whose deletion timestamp is more than a grace period ago."""
    if not terminating:
        return set()
    calendar = latest_time(snapshot)
    ages = ((pod, age_of(pod.metadata.deletion_timestamp, calendar)) for pod in terminating)
    return {pod.key for pod, age in ages if (age or 0) > grace_period(pod)}


def _refusal(
    quota: ResourceQuota, resource: str, problem: str, used: int, need: int
) -> QuotaRefusal:
    return QuotaRefusal(
        "quota-exceeded",
        f"ResourceQuota {quota.name}{problem}",
        name=quota.name,
        about=f"{quota.name} {resource}",
        quota=key_of(quota),
        resource=resource,
        used=used,
        need=need,
    )


def quota_exceeded(
    quota: ResourceQuota, resource: str, used: int, need: int, what: str
) -> Iterator[QuotaRefusal]:
    """Yield a refusal if `what` needs more of a resource than the quota has left."""
    name = counted_resource(resource)
    if need and used + need > (hard := full_amount(name, quota.spec.hard[resource])):
        in_use, maximum, more = format_amounts(name, used, hard, need)
        if name == CPU:  # "4 of 4500m" would not show that these are cores and millicores
            in_use, maximum, more = map(Unit.of(CPU, need, (used, hard)).number, (used, hard, need))
        usage = f"{in_use} of {maximum} {resource} used"
        needs = f"{what} needs {more}"
        refusal = _refusal(quota, resource, f": {usage}, {needs}", used, need)
        clause = f"ResourceQuota {quota.name} has {usage}, and {needs}"
        yield replace(refusal, clause=clause, hard=hard, is_overdrawn=used > hard)


def claim_refusals(item: Workload, pod_name: str, snapshot: Snapshot) -> Iterator[QuotaRefusal]:
    """Yield the reasons why quotas reject the claims that a StatefulSet creates for a pod."""
    claims = []
    for template in item.claim_templates:
        metadata = ObjectMeta(name=f"{template.metadata.name}-{pod_name}", namespace=item.namespace)
        claims.append(PersistentVolumeClaim(metadata=metadata, spec=template.spec))
    return new_claim_refusals(claims, snapshot)


def ephemeral_claim_refusals(pod: Pod, snapshot: Snapshot) -> Iterator[QuotaRefusal]:
    """Yield the reasons why quotas reject the missing claims of a pod's ephemeral volumes."""
    return new_claim_refusals(list(ephemeral_claims(pod)), snapshot)


def new_claim_refusals(
    claims: Sequence[PersistentVolumeClaim], snapshot: Snapshot
) -> Iterator[QuotaRefusal]:
    """Yield the reasons why quotas reject claims of one namespace, which are created in turn.

    A claim that exists already is skipped.
    """
    if not claims:
        return
    namespace = claims[0].namespace
    quotas = sorted(snapshot.in_namespace(ResourceQuota, namespace).items())
    if not (quotas and snapshot.read(PersistentVolumeClaim)):
        return
    existing = dict(snapshot.in_namespace(PersistentVolumeClaim, namespace))
    for claim in claims:
        if key_of(claim) in existing:
            continue
        new = Admission(snapshot, Release()).claim(claim)
        for _, quota in quotas:
            for resource in sorted(quota.spec.hard):
                used = sum(claim_use(other, resource) for other in existing.values())
                need = claim_use(new, resource)
                found = quota_exceeded(quota, resource, used, need, f"claim {claim.name}")
                yield from (replace(refusal, claim=claim.name) for refusal in found)
        existing[key_of(claim)] = new


def job_refusal(quotas: Iterable[ResourceQuota], existing: int) -> QuotaRefusal | None:
    """Return the rejection from the first of a namespace's quotas that allows no further Job."""
    for quota in sorted(quotas, key=lambda quota: quota.name):
        has_scope = quota.spec.scopes or quota.spec.scope_selector  # no Job is in any scope
        if JOBS in quota.spec.hard and not has_scope:
            for refusal in quota_exceeded(quota, JOBS, existing, 1, "the next Job"):
                return refusal
    return None


def claim_use(claim: PersistentVolumeClaim, resource: str) -> int:
    """Return how much of a quota's resource the claim uses."""
    name = resource.removeprefix(f"{storage_class_name(claim)}{OF_STORAGE_CLASS}")
    if name == "requests.storage":
        return storage_bytes(claim.spec.resources.requests)
    return int(name.removeprefix("count/") == "persistentvolumeclaims")


def replica_set_refusal(
    namespace: str, existing: int, quotas: Iterable[ResourceQuota], read: int | None = None
) -> QuotaRefusal | None:
    """Return the rejection from the first ResourceQuota that allows no further ReplicaSet.

    There are `existing` ones now. If `status.used` is above those that were `read`, a dump lacks
    the others, and they count too.
    """
    resource = REPLICA_SETS
    for quota in sorted(quotas, key=lambda quota: quota.name):
        hard = quota.spec.hard.get(resource) if quota.namespace == namespace else None
        unread = (
            0 if read is None else full_amount(resource, quota.status.used.get(resource, 0)) - read
        )
        used = existing + max(0, unread)
        if hard is not None and used + 1 > full_amount(resource, hard):
            problem = f": {used} of {hard} {resource} used, and one more is needed"
            return replace(
                _refusal(quota, resource, problem, used, 1), hard=full_amount(resource, hard)
            )
    return None


def counted_resource(resource: str) -> str:
    """Return the resource that a name in a quota counts, such as "cpu" for "limits.cpu"."""
    return (
        resource.rpartition(OF_STORAGE_CLASS)[2].removeprefix("requests.").removeprefix("limits.")
    )


def quota_use(pod: PodView, resource: str) -> int:
    """Return how much the pod uses of a quota's resource, such as "limits.cpu"."""
    return _total_use((pod,), resource)


def _total_use(pods: Sequence[PodView], resource: str) -> int:
    if resource in (PODS, POD_OBJECTS):
        return len(pods)
    if resource.startswith("limits."):
        name = resource.removeprefix("limits.")
        return sum([pod.limits.get(name, 0) for pod in pods])
    name = resource.removeprefix("requests.")
    return sum([pod.requests.get(name, 0) for pod in pods])


def _lacking(resource: str, pod: PodView) -> list[str]:
    """Return the containers that lack a request or limit which a quota requires them to set.

    For example, a quota on "limits.cpu" requires a cpu limit in every container.

    Upstream: Constraints.
    """
    kind, _, name = resource.rpartition(".")
    if name not in (CPU, MEMORY) or kind not in ("", "requests", "limits"):
        return []
    whole = pod.pod.spec.resources if pod.accounting.pod_level else None
    if whole and any(map(supported_at_pod_level, (*whole.requests, *whole.limits))):
        return []
    containers = containers_of(pod.pod.spec)
    return [c.name for c in containers if name not in getattr(c.resources, kind or "requests")]


def _covers(quota: ResourceQuota, pod: Pod) -> bool:
    scopes = [ScopedResourceSelectorRequirement(scope, "Exists") for scope in quota.spec.scopes]
    if quota.spec.scope_selector is not None:
        scopes += quota.spec.scope_selector.match_expressions
    return all(_in_scope(scope, pod) for scope in scopes)


def _in_scope(scope: ScopedResourceSelectorRequirement, pod: Pod) -> bool:
    """Return whether the pod is in this quota scope. Upstream: podMatchesScopeFunc."""
    match scope.scope_name:
        case "NotTerminating":
            return True
        case "BestEffort":
            return _best_effort(pod)
        case "NotBestEffort":
            return not _best_effort(pod)
        case "PriorityClass":
            name = pod.spec.priority_class_name
            return {
                "In": name in scope.values,
                "NotIn": name not in scope.values,
                "Exists": bool(name),
                "DoesNotExist": not name,
            }.get(scope.operator, False)
        case "CrossNamespacePodAffinity":
            return any(
                term.namespaces or term.namespace_selector is not None
                for term in _affinity_terms(pod)
            )
    return False


def _best_effort(pod: Pod) -> bool:
    """Return whether the pod has no cpu or memory requests or limits. Upstream: GetPodQOS."""
    resources = [container.resources for container in containers_of(pod.spec)]
    if pod.spec.resources is not None:
        resources.append(pod.spec.resources)
    return not any(
        to_milli(values.get(name, 0))
        for r in resources
        for values in (r.requests, r.limits)
        for name in (CPU, MEMORY)
    )


def _affinity_terms(pod: Pod) -> Iterator[PodAffinityTerm]:
    affinity = pod.spec.affinity
    for side in (affinity.pod_affinity, affinity.pod_anti_affinity) if affinity else ():
        if side is not None:
            yield from side.required
            yield from (preferred.pod_affinity_term for preferred in side.preferred)
