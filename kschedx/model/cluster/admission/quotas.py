"""Checks whether ResourceQuotas allow one more pod, claim, Job or ReplicaSet.

The API server refuses an object that would exceed a quota, so the object never exists. The
functions here repeat that check, and describe each failure as a `QuotaRefusal`, such as
"ResourceQuota team: 9 of 10 requests.cpu used, the next pod needs 2". Amounts are integers:
millicores for cpu, and bytes or items for other resources.

Upstream: apiserver admission/plugin/resourcequota, pkg/quota/v1/evaluator/core (v1.35.4).
Differences: `activeDeadlineSeconds` is ignored, so the quota scope Terminating covers no pod. If a
quota has no status, its usage is summed over the pods that have not finished.
"""

from collections.abc import Collection, Iterable, Iterator, Sequence
from typing import Final

from kschedx.base.record import replace
from kschedx.base.words import join_names
from kschedx.model.api.meta import ObjectMeta
from kschedx.model.api.pod import Pod, PodAffinityTerm
from kschedx.model.api.policy import (
    STORAGE_CLASS_QUOTA_INFIX,
    ResourceQuota,
    ScopedResourceSelectorRequirement,
)
from kschedx.model.api.quantity import (
    CPU,
    MEMORY,
    PODS,
    format_amounts,
    format_exact,
    to_milli,
    unbounded_amount,
)
from kschedx.model.api.release import Release
from kschedx.model.api.storage import PersistentVolumeClaim
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.admission.pod_creation import CreationRefusal
from kschedx.model.cluster.clock import age_of, calendar_at_latest_time, grace_period
from kschedx.model.cluster.mutations.addition import (
    additions_of,
    without_additions,
)
from kschedx.model.cluster.mutations.mutation import containers_of
from kschedx.model.cluster.mutations.new_pod import next_pod_of
from kschedx.model.cluster.scheduling.accounting import (
    Accounting,
    supported_at_pod_level,
)
from kschedx.model.cluster.storage.claims import ephemeral_claims, storage_bytes, storage_class_name
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.model.cluster.wording.units import Unit
from kschedx.model.cluster.workloads.ownership import pods_in_namespace
from kschedx.model.snapshot.admission.admit import Admission
from kschedx.model.snapshot.snapshot import Snapshot, key_of

POD_OBJECTS: Final = "count/pods"
"""The quota resource that counts all Pod objects. Unlike "pods", it includes finished pods."""
JOBS: Final = "count/jobs.batch"
REPLICA_SETS: Final = "count/replicasets.apps"
"""Name of the quota resource that limits the number of ReplicaSets."""


class QuotaRefusal(CreationRefusal, kw_only=True):
    """A rejection because a ResourceQuota does not allow one more object."""

    quota: str
    """The ResourceQuota, as "namespace/name"."""
    resource: str
    """The resource as the quota names it, such as "requests.cpu"."""
    used: int
    requested_amount: int
    """The amount that the new object needs; 0 if it omits a request or limit that is required."""
    hard: int = 0
    added_amounts: tuple[int, ...] = ()
    """How much each of `admission_additions`, such as a sidecar, adds to `requested_amount`."""
    is_overdrawn: bool = False
    """Whether the existing objects alone use more than the quota allows."""
    is_miscounted: bool = False
    """Whether the quota's status overstates the usage, and the real usage would allow the pod."""

    @property
    def limit_for_one_more(self) -> str:
        """The lowest limit that admits the refused object, as it is written in spec.hard."""
        return format_exact(counted_resource(self.resource), self.used + self.requested_amount)

    @property
    def refused_noun(self) -> str:
        return "ReplicaSet" if self.resource == REPLICA_SETS else "pod"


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
    namespace_quotas = [quota for quota in quotas if quota.namespace == pod.namespace]
    # `others` may be a lazy iterator over many pods, so it is read only if a quota needs the sum.
    needs_sum = not by_status or any(not quota.status.hard for quota in namespace_quotas)
    existing = list(others) if namespace_quotas and needs_sum else []
    for quota in sorted(namespace_quotas, key=lambda quota: quota.name):
        if not _covers(quota, pod.pod):
            continue
        # `status.hard` is empty until the quota controller has written a status.
        uses_status = by_status and bool(quota.status.hard)
        covered = [] if uses_status else existing
        if quota.spec.scopes or quota.spec.scope_selector is not None:
            covered = [other for other in covered if _covers(quota, other.pod)]
        charged = [other for other in covered if other.key not in idle] if idle else covered
        omitted = [name for name in sorted(quota.spec.hard) if _containers_omitting(name, pod)]
        if omitted:
            yield _omission_refusal(quota, omitted, pod)
        for resource in sorted(quota.spec.hard.keys() - omitted):
            if uses_status:
                used = unbounded_amount(
                    counted_resource(resource), quota.status.used.get(resource, 0)
                )
            else:
                used = _total_use(covered if resource == POD_OBJECTS else charged, resource)
            need = quota_use(pod, resource)
            for refusal in quota_exceeded(quota, resource, used, need, "the next pod"):
                yield _with_additions(refusal, pod)


def _omission_refusal(quota: ResourceQuota, omitted: Sequence[str], pod: PodView) -> QuotaRefusal:
    """Return the refusal of a pod that omits requests or limits which the quota requires.

    `omitted` has the quota's names for them, such as "limits.cpu".
    """
    fields = [f"requests.{name}" if name in (CPU, MEMORY) else name for name in omitted]
    problem = f" requires every container to set {join_names(fields)}"
    # If admission has injected or changed a container that omits the amount, blame that container.
    mutated = {addition.container for addition in additions_of(pod.pod)}
    at_fault = (
        container for container in _containers_omitting(omitted[0], pod) if container in mutated
    )
    refusal = _refusal(quota, omitted[0], problem, used=0, need=0)
    return refusal.with_container_at_fault(pod.pod, next(at_fault, ""))


def _with_additions(refusal: QuotaRefusal, pod: PodView) -> QuotaRefusal:
    """Record in the refusal how much each injected or changed container adds to the pod's need."""
    for addition in additions_of(pod.pod):
        without_addition = PodView.of(without_additions(pod.pod, [addition]), pod.accounting)
        if added := refusal.requested_amount - quota_use(without_addition, refusal.resource):
            additions = (*refusal.admission_additions, addition)
            amounts = (*refusal.added_amounts, added)
            refusal = replace(refusal, admission_additions=additions, added_amounts=amounts)
    return refusal


def next_quota_refusals(
    item: Workload, pods: Sequence[Pod], admission: Admission
) -> Iterator[QuotaRefusal]:
    """Yield the reasons why quotas reject the next pod of the workload `item`, or its claims.

    `pods` are the workload's existing pods. The usage by pods is taken from each quota's status,
    as the API server does.
    """
    snapshot = admission.snapshot
    accounting = Accounting.of(admission.release)
    yield from new_claim_refusals(claims_of_next_pod(item, pods), snapshot)
    unfinished = [pod for pod in pods_in_namespace(snapshot, item.namespace) if not pod.terminal]
    others = (PodView.of(pod, accounting) for pod in unfinished)
    overdue = _overdue_pod_keys([pod for pod in unfinished if pod.terminating], snapshot)
    next_pod = PodView.of(next_pod_of(item, admission), accounting)
    quotas = snapshot.all(ResourceQuota)
    for refusal in quota_refusals(next_pod, quotas.values(), others, idle=overdue, by_status=True):
        # The status can be verified only with all pods. count/pods includes finished pods, which a
        # dump often leaves out. A `requested_amount` of 0 marks a missing request, which is not
        # about usage.
        can_verify = (
            snapshot.coverage.has_all(Pod.kind_name)
            and refusal.requested_amount
            and refusal.resource != POD_OBJECTS
        )
        if can_verify:
            charged = (PodView.of(pod, accounting) for pod in unfinished if pod.key not in overdue)
            yield _verify_quota_status(refusal, quotas[refusal.quota], charged)
        else:
            yield refusal


def _first_missing_pod_name(workload: Workload, pods: Sequence[Pod]) -> str:
    """Return the name with the lowest ordinal that none of `pods` has, such as "db-2"."""
    names = (f"{workload.name}-{workload.first_ordinal + n}" for n in range(len(pods) + 1))
    existing = {pod.name for pod in pods}
    return next(name for name in names if name not in existing)


def usage_in_snapshot(refusal: QuotaRefusal, admission: Admission) -> int:
    """Return how much of the refused resource the pods in `admission.snapshot` use.

    This can be less than `refusal.used`, which also counts the pods that a simulation has added.
    """
    quota = admission.snapshot.all(ResourceQuota)[refusal.quota]
    resource = refusal.resource
    summed = summed_usage(quota, resource, admission)
    reported = unbounded_amount(counted_resource(resource), quota.status.used.get(resource, 0))
    return min(refusal.used, max(summed, reported))


def summed_usage(quota: ResourceQuota, resource: str, admission: Admission) -> int:
    """Add up what the unfinished pods in `admission.snapshot` use of one resource of a quota."""
    accounting = Accounting.of(admission.release)
    pods = pods_in_namespace(admission.snapshot, quota.namespace)
    unfinished = (pod for pod in pods if not pod.terminal)
    covered = [PodView.of(pod, accounting) for pod in unfinished if _covers(quota, pod)]
    return _total_use(covered, resource)


def _verify_quota_status(
    refusal: QuotaRefusal, quota: ResourceQuota, pods: Iterable[PodView]
) -> QuotaRefusal:
    """Sum the usage of `pods`, and blame the quota's status if that sum leaves room for the pod.

    If the sum leaves no room either, return `refusal` unchanged.
    """
    resource = refusal.resource
    name = counted_resource(resource)
    used = _total_use([pod for pod in pods if _covers(quota, pod.pod)], resource)
    hard = unbounded_amount(name, quota.spec.hard[resource])
    if used + refusal.requested_amount > hard:
        return refusal
    stated, maximum, real = format_amounts(name, refusal.used, hard, used)
    real_use = f"the namespace has {real}" if resource == PODS else f"its pods use {real}"
    clause = f"ResourceQuota {quota.name} counts {stated} of {maximum} {resource}, but {real_use}"
    return replace(refusal, message=clause, clause=clause, is_miscounted=True)


def _overdue_pod_keys(terminating: Sequence[Pod], snapshot: Snapshot) -> set[str]:
    """Return the keys of the pods whose deletion timestamp is more than a grace period ago.

    Kubernetes stops charging such a pod to a quota, as it may be stuck on a lost node.
    """
    if not terminating:
        return set()
    calendar = calendar_at_latest_time(snapshot)
    ages = ((pod, age_of(pod.metadata.deletion_timestamp, calendar)) for pod in terminating)
    return {pod.key for pod, age in ages if (age or 0) > grace_period(pod)}


def _refusal(
    quota: ResourceQuota, resource: str, problem: str, used: int, need: int
) -> QuotaRefusal:
    """Build a refusal. `problem` follows the quota's name, so it begins with " " or ":"."""
    return QuotaRefusal(
        "quota-exceeded",
        f"ResourceQuota {quota.name}{problem}",
        object_name=quota.name,
        object_or_resource=f"{quota.name} {resource}",
        quota=key_of(quota),
        resource=resource,
        used=used,
        requested_amount=need,
    )


def quota_exceeded(
    quota: ResourceQuota, resource: str, used: int, need: int, what: str
) -> Iterator[QuotaRefusal]:
    """Yield a refusal if a new object needs more of `resource` than the quota has left.

    `what` names the object in the message, such as "the next pod".
    """
    name = counted_resource(resource)
    if need and used + need > (hard := unbounded_amount(name, quota.spec.hard[resource])):
        in_use, maximum, more = format_amounts(name, used, hard, need)
        if name == CPU:  # "4 of 4500m" would not show that these are cores and millicores
            common_unit = Unit.of(CPU, need, (used, hard))
            in_use, maximum, more = map(common_unit.format_number, (used, hard, need))
        usage = f"{in_use} of {maximum} {resource} used"
        needs = f"{what} needs {more}"
        refusal = _refusal(quota, resource, f": {usage}, {needs}", used, need)
        clause = f"ResourceQuota {quota.name} has {usage}, and {needs}"
        yield replace(refusal, clause=clause, hard=hard, is_overdrawn=used > hard)


def claims_from_templates(item: Workload, pod_name: str) -> list[PersistentVolumeClaim]:
    """Return the claims that a StatefulSet creates for a pod."""
    claims = []
    for template in item.claim_templates:
        metadata = ObjectMeta(name=f"{template.metadata.name}-{pod_name}", namespace=item.namespace)
        claims.append(PersistentVolumeClaim(metadata=metadata, spec=template.spec))
    return claims


def claims_of_next_pod(item: Workload, pods: Sequence[Pod]) -> list[PersistentVolumeClaim]:
    """Return the claims that a StatefulSet with these pods creates before its next pod."""
    if not item.numbers_pods_in_sequence:
        return []
    return claims_from_templates(item, _first_missing_pod_name(item, pods))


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
    if not (quotas and snapshot.was_read(PersistentVolumeClaim)):
        return
    existing = dict(snapshot.in_namespace(PersistentVolumeClaim, namespace))
    for claim in claims:
        if key_of(claim) in existing:
            continue
        # Admission gives the claim the default StorageClass, for which a quota may have a limit.
        admitted = Admission(snapshot, Release()).admit_claim(claim)
        for _, quota in quotas:
            for resource in sorted(quota.spec.hard):
                used = sum(claim_use(other, resource) for other in existing.values())
                need = claim_use(admitted, resource)
                refusals = quota_exceeded(quota, resource, used, need, f"claim {claim.name}")
                yield from (replace(refusal, claim=claim.name) for refusal in refusals)
        existing[key_of(claim)] = admitted


def job_refusal(quotas: Iterable[ResourceQuota], existing: int) -> QuotaRefusal | None:
    """Return the rejection from the first of a namespace's quotas that allows no further Job.

    `existing` is the number of Jobs in the namespace. None means that all quotas allow another.
    """
    for quota in sorted(quotas, key=lambda quota: quota.name):
        has_scope = quota.spec.scopes or quota.spec.scope_selector  # no Job is in any scope
        if JOBS in quota.spec.hard and not has_scope:
            for refusal in quota_exceeded(quota, JOBS, existing, 1, "the next Job"):
                return refusal
    return None


def claim_use(claim: PersistentVolumeClaim, resource: str) -> int:
    """Return how much of a quota's resource the claim uses."""
    # A limit for one class has a name like "gold.storageclass.storage.k8s.io/requests.storage".
    name = resource.removeprefix(f"{storage_class_name(claim)}{STORAGE_CLASS_QUOTA_INFIX}")
    if name == "requests.storage":
        return storage_bytes(claim.spec.resources.requests)
    return int(name.removeprefix("count/") == "persistentvolumeclaims")


def replica_set_refusal(
    namespace: str, existing: int, quotas: Iterable[ResourceQuota], read: int | None = None
) -> QuotaRefusal | None:
    """Return the rejection from the first quota that allows no further ReplicaSet, or None.

    `existing` is the number of ReplicaSets that the namespace has now. `read` is the number that
    the input had. If a quota's `status.used` is above `read`, the input lacks some ReplicaSets,
    and those count too.
    """
    resource = REPLICA_SETS
    for quota in sorted(quotas, key=lambda quota: quota.name):
        hard = quota.spec.hard.get(resource) if quota.namespace == namespace else None
        used = existing
        if read is not None:
            reported = unbounded_amount(resource, quota.status.used.get(resource, 0))
            used += max(0, reported - read)
        if hard is not None and used + 1 > unbounded_amount(resource, hard):
            problem = f": {used} of {hard} {resource} used, and one more is needed"
            refusal = _refusal(quota, resource, problem, used, need=1)
            return replace(refusal, hard=unbounded_amount(resource, hard))
    return None


def counted_resource(resource: str) -> str:
    """Return the resource that a name in a quota counts, such as "cpu" for "limits.cpu"."""
    return (
        resource.rpartition(STORAGE_CLASS_QUOTA_INFIX)[2]
        .removeprefix("requests.")
        .removeprefix("limits.")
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


def _containers_omitting(resource: str, pod: PodView) -> list[str]:
    """Return the containers that lack a request or limit which a quota requires them to set.

    For example, a quota on "limits.cpu" requires a cpu limit in every container.

    Upstream: Constraints.
    """
    prefix, _, name = resource.rpartition(".")
    if name not in (CPU, MEMORY) or prefix not in ("", "requests", "limits"):
        return []  # only quotas on cpu and memory require this
    # The containers need no amounts of their own if the pod has `spec.resources`.
    pod_level = pod.pod.spec.resources if pod.accounting.uses_pod_level_resources else None
    if pod_level and any(map(supported_at_pod_level, (*pod_level.requests, *pod_level.limits))):
        return []
    field = prefix or "requests"  # in a quota, "cpu" means "requests.cpu"
    return [
        container.name
        for container in containers_of(pod.pod.spec)
        if name not in getattr(container.resources, field)
    ]


def _covers(quota: ResourceQuota, pod: Pod) -> bool:
    """Return whether the quota applies to the pod, which must be in all of the quota's scopes."""
    scopes = [ScopedResourceSelectorRequirement(scope, "Exists") for scope in quota.spec.scopes]
    if quota.spec.scope_selector is not None:
        scopes += quota.spec.scope_selector.match_expressions
    return all(_in_scope(scope, pod) for scope in scopes)


def _in_scope(scope: ScopedResourceSelectorRequirement, pod: Pod) -> bool:
    """Return whether the pod is in this quota scope. Upstream: podMatchesScopeFunc."""
    match scope.scope_name:
        case "NotTerminating":  # no pod has `activeDeadlineSeconds` here, as it is not read
            return True
        case "BestEffort":
            return _is_best_effort(pod)
        case "NotBestEffort":
            return not _is_best_effort(pod)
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


def _is_best_effort(pod: Pod) -> bool:
    """Return whether the pod has no cpu or memory requests or limits. Upstream: GetPodQOS."""
    resources = [container.resources for container in containers_of(pod.spec)]
    if pod.spec.resources is not None:
        resources.append(pod.spec.resources)
    for requirements in resources:
        for amounts in (requirements.requests, requirements.limits):
            if to_milli(amounts.get(CPU, 0)) or to_milli(amounts.get(MEMORY, 0)):
                return False
    return True


def _affinity_terms(pod: Pod) -> Iterator[PodAffinityTerm]:
    """Yield all required and preferred terms of the pod's inter-pod affinity and anti-affinity."""
    affinity = pod.spec.affinity
    if not affinity:
        return
    for rules in (affinity.pod_affinity, affinity.pod_anti_affinity):
        if rules is not None:
            yield from rules.required
            yield from (preferred.pod_affinity_term for preferred in rules.preferred)
