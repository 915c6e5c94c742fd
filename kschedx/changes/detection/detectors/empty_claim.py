"""Detects workloads that leave the claim with their data behind, and start on an empty volume.

For example, a renamed StatefulSet gets new PersistentVolumeClaims, because their names contain the
StatefulSet's name. The old claims still exist, but no pod mounts them. If the change deletes a
claim, that is a worse risk, which the detector `data_loss` reports.
"""

from collections.abc import Iterator, Sequence

from kschedx.changes.deploy.target import Target, image_repositories
from kschedx.changes.detection import suspects
from kschedx.changes.detection.result import ChangeResult
from kschedx.changes.verdicts.origin import RiskOrigin
from kschedx.changes.verdicts.repairs import FieldValue, Repair, Repairable
from kschedx.changes.verdicts.risk import Risk, RiskCode, RiskTopic
from kschedx.model.api.meta import Object
from kschedx.model.api.storage import PersistentVolumeClaim
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.cluster.storage.claims import named_claims
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.model.snapshot.coverage import ABSENT
from kschedx.model.snapshot.kinds import APPLIED_WORKLOADS
from kschedx.model.snapshot.snapshot import Snapshot


def detect(change: ChangeResult) -> Iterator[Risk]:
    """Yield a risk for each written workload that no longer mounts a claim with its data."""
    before = change.before
    after = change.world.snapshot
    for target in change.targets:
        if target.item is target.stored:  # the workload does not change
            continue
        new = target.rollable
        if new is None or not new.desired_pods:
            continue
        for old in _earlier_versions(target, change):
            old_claims = _claim_names(old)
            new_claims = _claim_names(new)
            dropped = [name for name in old_claims if name not in new_claims]
            added = [name for name in new_claims if name not in old_claims]
            abandoned = [name for name in dropped if _keeps_data(name, old, before, after)]
            empty = [name for name in added if _starts_empty(name, new, before, after)]
            if abandoned and (empty or _has_other_source(abandoned[0], old, new)):
                correction = _mount_of_old_claim(target, new, abandoned, empty)
                yield _empty_claim_risk(target.shown_name, abandoned[0], empty, correction)
                break


def _earlier_versions(target: Target, change: ChangeResult) -> Iterator[Rollable]:
    """Yield the workloads whose data the written workload is probably meant to use.

    That is its own version in the cluster. Without one, the workload may have been renamed, so
    yield the deleted workloads of its namespace that share an image repository with it.
    """
    stored = target.stored or target.replaced_object
    if isinstance(stored, Rollable):
        yield stored
        return
    for kind in APPLIED_WORKLOADS:
        for old in change.before.in_namespace(kind, target.item.namespace).values():
            is_deleted = Owner.of(old) not in change.world.store.workloads
            if not (is_deleted and isinstance(old, Rollable)):
                continue
            if image_repositories(old) & image_repositories(target.item):
                yield old


def _claim_names(workload: Rollable) -> list[str]:
    """Return the names of the claims that the workload's first pod uses."""
    # This is how the StatefulSet controller names the claims of volumeClaimTemplates.
    from_templates = (
        f"{template.metadata.name}-{workload.name}-{workload.first_ordinal}"
        for template in workload.claim_templates
    )
    return [*named_claims(workload.template.spec), *from_templates]


def _keeps_data(claim_name: str, workload: Object, before: Snapshot, after: Snapshot) -> bool:
    """Return whether a claim of the workload has a volume, and still exists after the change."""
    key = f"{workload.namespace}/{claim_name}"
    old_claim = before.get(PersistentVolumeClaim, key)
    new_claim = after.get(PersistentVolumeClaim, key)
    if old_claim is None or new_claim is None or new_claim.metadata.deletion_timestamp:
        return False
    # In the cluster that `check --no-cluster` invents, every claim is taken to have a volume.
    return bool(old_claim.spec.volume_name or before.is_invented)


def _starts_empty(claim_name: str, workload: Object, before: Snapshot, after: Snapshot) -> bool:
    """Return whether a claim of the workload is new, and is not filled from a `dataSource`."""
    key = f"{workload.namespace}/{claim_name}"
    old_claim = before.get(PersistentVolumeClaim, key)
    new_claim = after.get(PersistentVolumeClaim, key)
    return old_claim is None and (new_claim is None or new_claim.spec.data_source is None)


def _has_other_source(claim_name: str, old: Rollable, new: Rollable) -> bool:
    """Return whether the pod volume that had this claim is now of another type, as emptyDir."""
    sources = {volume.name: volume.persistent_volume_claim for volume in old.template.spec.volumes}
    volume_names = {
        name for name, source in sources.items() if source and source.claim_name == claim_name
    }
    return any(
        volume.name in volume_names and not volume.persistent_volume_claim
        for volume in new.template.spec.volumes
    )


def _mount_of_old_claim(
    target: Target, new: Rollable, abandoned: Sequence[str], empty: Sequence[str]
) -> Repairable | None:
    """Return the edit with which a new workload would mount the claim of the one it replaces.

    `abandoned` names the old claims with data, and `empty` the new claims. Return None for a
    workload that is in the cluster already, whose volume can get its earlier value back. Also
    return None if several claims or pods leave it open which claim belongs where.
    """
    is_unambiguous = len(abandoned) == 1 and len(empty) == 1 and new.desired_pods == 1
    if target.before is not ABSENT or not is_unambiguous:
        return None
    for volume in new.template.spec.volumes:
        source = volume.persistent_volume_claim
        if source is not None and source.claim_name == empty[0]:
            volume_path = ("spec", "template", "spec", "volumes", f"[{volume.name}]")
            path = (*volume_path, "persistentVolumeClaim", "claimName")
            return Repairable((Repair((FieldValue(target.shown_name, path, abandoned[0]),)),))
    return None


def _empty_claim_risk(
    workload: ObjectName,
    abandoned_claim: str,
    empty_claims: Sequence[str],
    correction: Repairable | None,
) -> Risk:
    where = f"on the new, empty claim {empty_claims[0]}" if empty_claims else "without its claim"
    origin = RiskOrigin(
        workload,
        f"{workload} would start {where}",
        f"its data stays in claim {abandoned_claim}",
        suspect_fields=tuple(suspects.claim_name_fields(empty_claims[0])) if empty_claims else (),
        about="empty claim",
        facts=correction,
    )
    return Risk.of(RiskCode.EMPTY_CLAIM, RiskTopic.OTHER, origin)
