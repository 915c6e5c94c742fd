"""The sizes of a PersistentVolumeClaim that the API server refuses.

A user who changes a claim from 10Gi to 20Gi needs to know whether that will be accepted. The size
must fit the namespace's LimitRanges and quotas. An existing claim can grow only if it is bound and
its StorageClass allows expansion, and it normally cannot shrink.

Upstream: plugin/pkg/admission/storage/persistentvolume/resize (v1.35.4).
"""

from collections.abc import Iterator
from typing import Final

from kschedx.model.api.policy import ResourceQuota
from kschedx.model.api.storage import PersistentVolumeClaim, StorageClass
from kschedx.model.api.validation import InvalidField, RefusalAdvice
from kschedx.model.cluster.admission.new_claims import violated_size_bounds
from kschedx.model.cluster.admission.quotas import claim_use, quota_exceeded
from kschedx.model.cluster.storage.claims import storage_bytes, storage_class_name, storage_nano
from kschedx.model.cluster.wording.printed_commands import compact_json
from kschedx.model.snapshot.admission.admit import Admission
from kschedx.model.snapshot.coverage import Omission
from kschedx.replay.apiserver.objects.version import Knowledge

SIZE_FIELD: Final = "spec.resources.requests.storage"


NEW_CLAIM_ADVICE: Final = RefusalAdvice(
    "Add a claim with another name and copy the data",
    "deleting this claim can delete its data",
    can_keep_old_value=True,
)
"""The advice for a change that an existing claim does not allow."""


def refused_sizes(
    old: PersistentVolumeClaim | None,
    new: PersistentVolumeClaim,
    admission: Admission,
    *,
    knowledge: Knowledge = Knowledge.WHOLE,
) -> Iterator[InvalidField]:
    """Yield the refusals of the size that the claim `new` requests.

    `old` is the previous version of the claim, or None for a new claim. `knowledge` says which of
    its fields are known.
    """
    for why in _limit_and_quota_refusals(admission.admit_claim(new), admission):
        yield InvalidField(SIZE_FIELD, f"is not allowed: {why}")
    if old is not None:
        yield from _refused_resize(old, new, admission, knowledge)


def _limit_and_quota_refusals(claim: PersistentVolumeClaim, admission: Admission) -> Iterator[str]:
    """Yield the reasons why a LimitRange or a quota rejects a claim that is new or is resized."""
    old = admission.snapshot.all(PersistentVolumeClaim).get(f"{claim.namespace}/{claim.name}")
    size = storage_bytes(claim.spec.resources.requests)
    if old is not None and size == storage_bytes(old.spec.resources.requests):
        return
    for name, bound in violated_size_bounds(claim, admission.snapshot):
        yield f"LimitRange {name} {bound}"
    yield from _quota_refusals(old, claim, admission)


def _quota_refusals(
    old: PersistentVolumeClaim | None, claim: PersistentVolumeClaim, admission: Admission
) -> Iterator[str]:
    """Yield a message for each quota that has no room for what `claim` needs beyond `old`."""
    claims = admission.snapshot.all(PersistentVolumeClaim).values()
    for _, quota in sorted(admission.snapshot.all(ResourceQuota).items()):
        if quota.namespace != claim.namespace:
            continue
        for resource in sorted(quota.spec.hard):
            used = sum(
                claim_use(other, resource) for other in claims if other.namespace == quota.namespace
            )
            need = claim_use(claim, resource) - (claim_use(old, resource) if old else 0)
            for refusal in quota_exceeded(quota, resource, used, max(need, 0), "the claim"):
                yield refusal.message


def _refused_resize(
    old: PersistentVolumeClaim,
    new: PersistentVolumeClaim,
    admission: Admission,
    knowledge: Knowledge,
) -> Iterator[InvalidField]:
    """Yield the refusal of a change to the size of an existing claim, if there is one."""
    snapshot = admission.snapshot
    old_requests = old.spec.resources.requests
    new_requests = new.spec.resources.requests
    old_size = storage_nano(old_requests)
    new_size = storage_nano(new_requests)
    if old_size == new_size or not (old_size and new_size):  # 0 means that no size is stated
        return
    sizes = f"from {old_requests['storage']} to {new_requests['storage']}"
    is_manifest = knowledge is Knowledge.MANIFEST_ONLY
    # A manifest may omit the class, and then the claim has got the cluster's default.
    class_name = storage_class_name(admission.admit_claim(old) if is_manifest else old)
    storage_class = snapshot.get(StorageClass, class_name)
    # A claim that was written by hand has no uid and no status, so its volumeName has to suffice.
    is_bound = old.status.phase == "Bound" or (old.spec.volume_name and not old.metadata.uid)
    if not (is_manifest or is_bound):
        remedy = RefusalAdvice("Keep the old size until the claim is bound")
        yield InvalidField(
            SIZE_FIELD, f"cannot be changed {sizes} while the claim is not bound", remedy
        )
    elif new_size < old_size:
        yield from _refused_shrinking(old, new, sizes, admission, is_manifest=is_manifest)
    elif storage_class is None:
        if class_name:
            is_certain = snapshot.was_read(StorageClass)  # else the input just lacks the classes
            why = f"StorageClass {class_name} does not exist"
        else:
            # If a mere manifest omits the class, the real claim may have got a default one.
            is_certain = not (is_manifest and old.uses_default_class)
            why = "it has no StorageClass"
        if is_certain:
            why = f"cannot grow {sizes}: {why}"
        else:
            why = f"is perhaps not allowed to grow {sizes}: its StorageClass is not known"
        yield InvalidField(SIZE_FIELD, why, NEW_CLAIM_ADVICE, is_certain=is_certain)
    else:
        yield from _refused_expansion(storage_class, class_name, sizes, admission)


def _refused_shrinking(
    old: PersistentVolumeClaim,
    new: PersistentVolumeClaim,
    sizes: str,
    admission: Admission,
    *,
    is_manifest: bool,
) -> Iterator[InvalidField]:
    """Yield the refusal of a lower request, unless it only takes back a failed expansion."""
    # Since 1.32, RecoverVolumeExpansionFailure is on by default. It lets a user lower the request
    # again, as long as it stays above the size that the volume really has.
    can_recover = admission.release.is_at_least(32)
    requests = new.spec.resources.requests
    why = f"cannot shrink {sizes}"
    if is_manifest:
        # A manifest shows neither the size of the volume, nor whether the server has accepted it.
        why += f", unless {old.spec.resources.requests['storage']} was never applied"
        if can_recover:
            why += f" or the volume is still smaller than {requests['storage']}"
        yield InvalidField(SIZE_FIELD, why, NEW_CLAIM_ADVICE, has_exception=True)
    elif not (can_recover and 0 < storage_nano(old.status.capacity) < storage_nano(requests)):
        yield InvalidField(SIZE_FIELD, why, NEW_CLAIM_ADVICE)


def _refused_expansion(
    storage_class: StorageClass, class_name: str, sizes: str, admission: Admission
) -> Iterator[InvalidField]:
    """Yield a refusal unless the class allows expansion. `sizes` is like "from 1Gi to 2Gi"."""
    # An older snapshot file does not have allowVolumeExpansion, even if the cluster sets it.
    if storage_class.allow_volume_expansion is None and admission.snapshot.coverage.lacks(
        Omission.UNSAVED_FIELDS
    ):
        why = f"can grow {sizes} only if its StorageClass allows expansion, which is not known"
        yield InvalidField(SIZE_FIELD, why, is_certain=False)
    elif not storage_class.allow_volume_expansion:
        action = "Allow expansion, if the driver supports it"
        patch = compact_json({"allowVolumeExpansion": True})
        arguments = "patch", f"storageclass/{class_name}", "-p", patch
        yield InvalidField(
            SIZE_FIELD,
            f"cannot grow {sizes}: StorageClass {class_name} does not allow expansion",
            RefusalAdvice(action, kubectl_arguments=arguments, can_keep_old_value=True),
        )
