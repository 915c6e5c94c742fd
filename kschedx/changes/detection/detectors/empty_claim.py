"""The workloads that leave the claim with their data, and start on an empty volume."""

from collections.abc import Iterator, Sequence

from kschedx.changes.deploy.target import Target, image_repositories
from kschedx.changes.detection import suspects
from kschedx.changes.detection.facts import KnownCorrection
from kschedx.changes.detection.result import ChangeResult
from kschedx.changes.verdicts.origin import RiskOrigin
from kschedx.changes.verdicts.risk import Risk, RiskCode, RiskTopic
from kschedx.model.api.meta import Object
from kschedx.model.api.storage import PersistentVolumeClaim
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.cluster.claims import named_claims
from kschedx.model.cluster.ownership import Owner
from kschedx.model.cluster.references import ObjectName
from kschedx.model.snapshot.kinds import APPLIED
from kschedx.model.snapshot.snapshot import Snapshot


def detect(change: ChangeResult) -> Iterator[Risk]:
    """Yield each such workload, also if it gets another name. A deleted claim is a worse risk."""
    before = change.before
    after = change.world.snapshot
    for target in (each for each in change.targets if each.item is not each.before):
        if (new := target.rollable) is None or not new.desired_pods:
            continue
        for old in _earlier_versions(target, change):
            had = _claim_names(old)
            has = _claim_names(new)
            left = [name for name in had if name not in has and _has_data(name, old, before, after)]
            empty = [
                name for name in has if name not in had and _is_empty(name, new, before, after)
            ]
            if left and (empty or _has_other_source(left[0], old, new)):
                correction = _mount_of_old_claim(target, new, left, empty)
                yield _risk(target.shown, left[0], empty[:1], correction)
                break


def _earlier_versions(target: Target, change: ChangeResult) -> Iterator[Rollable]:
    """Yield the stored workload, or else the deleted ones that run the same app."""
    if isinstance(stored := target.before or target.replaces, Rollable):
        yield stored
        return
    for kind in APPLIED:
        for old in change.before.in_namespace(kind, target.item.namespace).values():
            is_deleted = Owner.of(old) not in change.world.store.workloads
            if is_deleted and isinstance(old, Rollable):
                yield from (
                    [old] if image_repositories(old) & image_repositories(target.item) else []
                )


def _claim_names(item: Rollable) -> list[str]:
    """Return the claims of its first pod."""
    own = (
        f"{each.metadata.name}-{item.name}-{item.first_ordinal}" for each in item.claim_templates
    )
    return [*named_claims(item.template.spec), *own]


def _has_data(name: str, user: Object, before: Snapshot, after: Snapshot) -> bool:
    was, now = (s.get(PersistentVolumeClaim, f"{user.namespace}/{name}") for s in (before, after))
    is_kept = now is not None and not now.metadata.deletion_timestamp
    return is_kept and was is not None and bool(was.spec.volume_name or before.assumed_nodes)


def _is_empty(name: str, user: Object, before: Snapshot, after: Snapshot) -> bool:
    was, now = (s.get(PersistentVolumeClaim, f"{user.namespace}/{name}") for s in (before, after))
    return was is None and (now is None or now.spec.data_source is None)


def _has_other_source(claim: str, old: Rollable, new: Rollable) -> bool:
    """Return whether the claim's volume keeps its name, but is no claim any more."""
    sources = {each.name: each.persistent_volume_claim for each in old.template.spec.volumes}
    names = {name for name, source in sources.items() if source and source.claim_name == claim}
    return any(v.name in names and not v.persistent_volume_claim for v in new.template.spec.volumes)


def _mount_of_old_claim(
    target: Target, new: Rollable, left: Sequence[str], empty: Sequence[str]
) -> KnownCorrection | None:
    """Return the field with which a new workload would mount the claim of the one it replaces.

    Return None for a stored workload, whose volume can get its earlier value back. Also return
    None if several claims or pods leave it open which claim belongs where.
    """
    if target.before is not None or len(left) != 1 or len(empty) != 1 or new.desired_pods != 1:
        return None
    for volume in new.template.spec.volumes:
        source = volume.persistent_volume_claim
        if source is not None and source.claim_name == empty[0]:
            volume_path = ("spec", "template", "spec", "volumes", f"[{volume.name}]")
            path = (*volume_path, "persistentVolumeClaim", "claimName")
            return KnownCorrection(target.shown, path, left[0])
    return None


def _risk(
    name: ObjectName, left: str, empty: Sequence[str], correction: KnownCorrection | None
) -> Risk:
    where = f"on the new, empty claim {empty[0]}" if empty else "without its claim"
    origin = RiskOrigin(
        name,
        f"{name} would start {where}",
        f"its data stays in claim {left}",
        suspects=tuple(suspects.claim_name(empty[0])) if empty else (),
        about="empty claim",
        facts=correction,
    )
    return Risk.of(RiskCode.EMPTY_CLAIM, RiskTopic.OTHER, origin)
