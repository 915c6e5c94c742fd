"""Checks whether the API server admits the claims that a controller creates for a pod.

A StatefulSet creates claims from its volumeClaimTemplates, and kube-controller-manager creates one
for each generic ephemeral volume. The workload is accepted whatever their size, so a LimitRange or
a ResourceQuota refuses them only later, and the pod then never runs.

Upstream: plugin/pkg/admission/limitranger PersistentVolumeClaimValidateLimitFunc (v1.35.4).
"""

from collections.abc import Iterator, Sequence

from kschedx.model.api.policy import LimitRange
from kschedx.model.api.storage import PersistentVolumeClaim
from kschedx.model.cluster.admission.pod_creation import CreationRefusal
from kschedx.model.cluster.admission.quotas import new_claim_refusals
from kschedx.model.cluster.storage.claims import storage_bytes
from kschedx.model.snapshot.snapshot import Snapshot, key_of


def first_claim_refusal(
    claims: Sequence[PersistentVolumeClaim], snapshot: Snapshot
) -> CreationRefusal | None:
    """Return why the first of these claims is refused, if they are created in turn; else None."""
    names = [claim.name for claim in claims]
    refusals = (*claim_limit_refusals(claims, snapshot), *new_claim_refusals(claims, snapshot))
    return min(refusals, key=lambda refusal: names.index(refusal.claim), default=None)


def claim_limit_refusals(
    claims: Sequence[PersistentVolumeClaim], snapshot: Snapshot
) -> Iterator[CreationRefusal]:
    """Yield the reasons why LimitRanges reject claims. A claim that exists already is skipped."""
    if not snapshot.was_read(PersistentVolumeClaim):
        return
    for claim in claims:
        if snapshot.get(PersistentVolumeClaim, key_of(claim)):
            continue
        for name, bound in violated_size_bounds(claim, snapshot):
            size = claim.spec.resources.requests.get("storage", "no storage")
            yield CreationRefusal(
                "limit-range-violated",
                f"claim {claim.name} requests {size}, but LimitRange {name} {bound}",
                object_name=name,
                object_or_resource=f"{name} storage",
                claim=claim.name,
            )


def violated_size_bounds(
    claim: PersistentVolumeClaim, snapshot: Snapshot
) -> Iterator[tuple[str, str]]:
    """Yield each LimitRange that forbids the claim's size, with words like "allows at most 1Gi"."""
    size = storage_bytes(claim.spec.resources.requests)
    for _, limit_range in sorted(snapshot.in_namespace(LimitRange, claim.namespace).items()):
        for limit in limit_range.spec.limits:
            if limit.type != claim.kind_name:
                continue
            if size < storage_bytes(limit.min):
                yield limit_range.name, f"requires at least {limit.min['storage']}"
            elif size > storage_bytes(limit.max) > 0:  # 0 means that there is no maximum
                yield limit_range.name, f"allows at most {limit.max['storage']}"
