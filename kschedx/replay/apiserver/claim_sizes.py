"""The sizes of a volume claim that the API server refuses.

Upstream: plugin/pkg/admission/storage/persistentvolume/resize (v1.35.4).
"""

from collections.abc import Iterator
from typing import Final

from kschedx.model.api.policy import ResourceQuota
from kschedx.model.api.storage import PersistentVolumeClaim, StorageClass
from kschedx.model.api.validation import InvalidField, RefusalAdvice
from kschedx.model.cluster.claims import storage_bytes, storage_class_name, storage_nano
from kschedx.model.cluster.printed_commands import compact_json, kubectl
from kschedx.model.cluster.quotas import claim_use, quota_exceeded
from kschedx.model.snapshot.admission.admit import Admission

SIZE: Final = "spec.resources.requests.storage"


NEW_CLAIM: Final = RefusalAdvice(
    "Add a claim with another name and copy the data",
    "deleting this claim can delete its data",
    or_keep=True,
)


def refused_sizes(
    old: PersistentVolumeClaim | None,
    new: PersistentVolumeClaim,
    admission: Admission,
    *,
    is_stored: bool = True,
) -> Iterator[InvalidField]:
    """Yield the refusals of a claim's size. Without `is_stored`, `old` is only a manifest."""
    for why in _outside_limits(admission.claim(new), admission):
        yield InvalidField(SIZE, f"is not allowed: {why}")
    if old is not None:
        yield from _resize(old, new, admission, is_stored=is_stored)


def _outside_limits(claim: PersistentVolumeClaim, admission: Admission) -> Iterator[str]:
    """Yield the reasons why a LimitRange or a quota rejects a claim that is new or grows."""
    claims = admission.snapshot.all(PersistentVolumeClaim)
    old = claims.get(f"{claim.namespace}/{claim.name}")
    size = storage_bytes(claim.spec.resources.requests)
    if old is not None and size == storage_bytes(old.spec.resources.requests):
        return
    for limit_range in admission.limit_ranges.get(claim.namespace, ()):
        for limit in (each for each in limit_range.spec.limits if each.type == claim.kind_name):
            if size < storage_bytes(limit.min):
                yield f"LimitRange {limit_range.name} requires at least {limit.min['storage']}"
            elif size > storage_bytes(limit.max) > 0:
                yield f"LimitRange {limit_range.name} allows at most {limit.max['storage']}"
    for _, quota in sorted(admission.snapshot.all(ResourceQuota).items()):
        for resource in sorted(quota.spec.hard) if quota.namespace == claim.namespace else ():
            used = sum(
                claim_use(c, resource) for c in claims.values() if c.namespace == quota.namespace
            )
            need = claim_use(claim, resource) - (claim_use(old, resource) if old else 0)
            for refusal in quota_exceeded(quota, resource, used, max(need, 0), "the claim"):
                yield refusal.message


def _resize(
    old: PersistentVolumeClaim, new: PersistentVolumeClaim, admission: Admission, *, is_stored: bool
) -> Iterator[InvalidField]:
    snapshot = admission.snapshot
    requests = old.spec.resources.requests, new.spec.resources.requests
    was, now = map(storage_nano, requests)
    if was == now or not (was and now):
        return
    sizes = "from {} to {}".format(*(each["storage"] for each in requests))
    name = storage_class_name(old if is_stored else admission.claim(old))
    storage_class = snapshot.get(StorageClass, name)
    # A claim that was written by hand has no status.
    is_bound = old.status.phase == "Bound" or (old.spec.volume_name and not old.metadata.uid)
    if is_stored and not is_bound:
        remedy = RefusalAdvice("Keep the old size until the claim is bound")
        yield InvalidField(SIZE, f"cannot be changed {sizes} while the claim is not bound", remedy)
    elif now < was:
        # A request may be taken back as long as the volume has not grown to it.
        recovers = admission.server.since(32)
        if not (recovers and 0 < storage_nano(old.status.capacity) < now):
            yield InvalidField(SIZE, f"cannot shrink {sizes}", NEW_CLAIM)
    elif storage_class is None:
        known = snapshot.read(StorageClass) if name else not old.takes_default or is_stored
        why = f"StorageClass {name} does not exist" if name else "it has no StorageClass"
        why = why if known else "its StorageClass is not known"
        yield InvalidField(
            SIZE,
            f"{'cannot' if known else 'is perhaps not allowed to'} grow {sizes}: {why}",
            NEW_CLAIM,
            is_certain=known,
        )
    elif storage_class.allow_volume_expansion is None and snapshot.may_lack_fields:
        why = f"can grow {sizes} only if its StorageClass allows expansion, which is not known"
        yield InvalidField(SIZE, why, is_certain=False)
    elif not storage_class.allow_volume_expansion:
        action = "Allow expansion, if the driver supports it"
        patch = compact_json({"allowVolumeExpansion": True})
        command = kubectl("patch", f"storageclass/{name}", "-p", patch)
        yield InvalidField(
            SIZE,
            f"cannot grow {sizes}: StorageClass {name} does not allow expansion",
            RefusalAdvice(action, command=command, or_keep=True),
        )
