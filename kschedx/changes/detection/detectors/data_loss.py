"""The claims and volumes that a change deletes, and what becomes of their data."""

from collections.abc import Iterator, Sequence
from typing import TypeVar

from kschedx.base.record import replace
from kschedx.base.words import inflect, join_names, noun_and_names
from kschedx.changes.deploy.manifests.sync import recreated_claims
from kschedx.changes.detection import suspects
from kschedx.changes.detection.facts import ClaimsNotRetained, ForcedClaim, PrunedClaim
from kschedx.changes.detection.result import ChangeResult
from kschedx.changes.verdicts.origin import RiskOrigin
from kschedx.changes.verdicts.risk import DRAIN, Risk, RiskCode, RiskTopic
from kschedx.diagnosis.rows.losses import lost_claim_rows
from kschedx.model.api.meta import Object
from kschedx.model.api.storage import PersistentVolume, PersistentVolumeClaim
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.ownership import Owner
from kschedx.model.cluster.references import ObjectName
from kschedx.model.ecosystem.deploy_tools import (
    FORCE_OPTIONS,
    UNKNOWN,
)
from kschedx.model.snapshot.admission.object_options import ObjectOptions
from kschedx.model.snapshot.kinds import ROLLED_OUT
from kschedx.model.snapshot.snapshot import Snapshot, key_of
from kschedx.replay.simulate.controllers.statefulset_claims import (
    claims_by_ordinal,
    deletes_claims_with_set,
    owned_claims_without_pod,
)
from kschedx.replay.simulate.effect import BARE_POD

T = TypeVar("T", bound=Object)


def detect(change: ChangeResult) -> Iterator[Risk]:
    """Yield the claims and volumes with data that are gone, or go once they are unused."""
    for row in lost_claim_rows(change.drain.end_state) if change.drain else ():
        yield Risk(RiskCode.DATA_LOSS, None, row.text, part=DRAIN)
    world = change.world
    before = change.options.before or world.initial.snapshot
    recreated = recreated_claims(change.options.writes, before)
    for claim in (each for each in recreated if _has_data(each, before)):
        yield Risk.of(RiskCode.DATA_LOSS, RiskTopic.RECREATED_CLAIM, _of_forced(claim, before))
    deleted = _deleted(PersistentVolumeClaim, before, world.snapshot)
    if claims := [each for each in deleted if _has_data(each, before) and each not in recreated]:
        names = noun_and_names("claim", [key_of(claim) for claim in claims])
        risk = Risk(
            RiskCode.DATA_LOSS, None, f"the {names} would be deleted", _fate(claims, before)
        )
        risk = replace(risk, others=tuple(map(ObjectName.of, claims)))
        for origin in _origins(claims, before, change):
            yield risk.caused_by(RiskTopic.DELETED_CLAIM, origin)
    volumes = _deleted(PersistentVolume, before, world.snapshot)
    if used := [each for each in volumes if each.spec.claim_ref]:
        clause = f"the {noun_and_names('volume', [each.name for each in used])} would be deleted"
        yield Risk(RiskCode.DATA_LOSS, None, clause, others=tuple(map(ObjectName.of, used)))


def _has_data(claim: PersistentVolumeClaim, cluster: Snapshot) -> bool:
    is_ephemeral = any(owner.kind == BARE_POD for owner in claim.metadata.owner_references)
    return bool(claim.spec.volume_name or cluster.assumed_nodes) and not is_ephemeral


def _deleted(kind: type[T], before: Snapshot, after: Snapshot) -> Iterator[T]:
    for key in sorted(before.changed_keys(kind, after)):
        old = before.get(kind, key)
        new = after.get(kind, key)
        if old is None or old.metadata.deletion_timestamp:
            continue
        if new is None or new.metadata.deletion_timestamp or new.metadata.uid != old.metadata.uid:
            yield old


def _origins(
    claims: Sequence[PersistentVolumeClaim], before: Snapshot, change: ChangeResult
) -> Iterator[RiskOrigin]:
    """Yield the StatefulSets whose policies delete claims, and then the other claims."""
    left = {key_of(claim): claim for claim in claims}
    for item in (each for kind in ROLLED_OUT for each in before.all(kind).values()):
        now = change.world.store.workloads.get(Owner.of(item))
        is_smaller = now is not None and now.replicas < item.replicas
        is_deleted = now is None or now.metadata.uid != item.metadata.uid
        endangered = list[PersistentVolumeClaim]()
        if is_smaller or deletes_claims_with_set(item):
            endangered += claims_by_ordinal(item, before)
        if is_deleted:
            endangered += owned_claims_without_pod(item, before)
        own = (left.pop(key_of(claim), None) for claim in endangered)
        if lost := list(filter(None, own)):
            yield _of_set(item, lost, "whenScaled" if is_smaller else "whenDeleted", before)
    for claim in left.values():
        name = ObjectName.of(claim)
        yield RiskOrigin(
            name,
            f"{name} would be deleted",
            f"the manifests no longer have it, and {_fate([claim], before)}",
            facts=PrunedClaim(change.options.pruned_by.get(name, UNKNOWN)),
        )


def _of_forced(claim: PersistentVolumeClaim, before: Snapshot) -> RiskOrigin:
    name = ObjectName.of(claim)
    live = filter(ObjectOptions(before, claim).is_live, FORCE_OPTIONS)
    return RiskOrigin(
        name,
        f"{name} would be deleted and created anew",
        f"a force option makes the deploy tool recreate it, and {_fate([claim], before)}",
        facts=ForcedClaim([each.word if each.syntax.is_list else each.key for each in live]),
    )


def _of_set(
    item: Workload, claims: Sequence[PersistentVolumeClaim], policy: str, before: Snapshot
) -> RiskOrigin:
    name = ObjectName.of(item)
    names = join_names([claim.name for claim in claims])
    owned = owned_claims_without_pod(item, before) if policy == "whenDeleted" else []
    without_pod = [ObjectName.of(claim) for claim in claims if claim in owned]
    follows_policy = len(without_pod) < len(claims)
    reason = f"its policy {policy} is Delete"
    if not follows_policy:
        reason = f"it is still {inflect(len(claims), 'its', 'their')} owner"
    return RiskOrigin(
        name,
        f"{name} would lose its {inflect(len(claims), 'claim', 'claims')} {names}",
        f"{reason}, and {_fate(claims, before)}",
        facts=ClaimsNotRetained(policy if follows_policy else "", without_pod),
        suspects=suspects.at("spec.replicas"),
        amount=len(claims),
    )


def _fate(claims: Sequence[PersistentVolumeClaim], cluster: Snapshot) -> str:
    """Return a clause that says what becomes of the data."""
    volumes = [cluster.get(PersistentVolume, claim.spec.volume_name) for claim in claims]
    policies = {volume and volume.spec.persistent_volume_reclaim_policy for volume in volumes}
    if "Delete" in policies and not cluster.assumed_nodes:
        return "the volume and its data would be deleted too, as its reclaim policy is Delete"
    if policies == {"Retain"} and not cluster.assumed_nodes:
        return "the data would stay in a released volume, which a new claim does not get"
    return "the volume and its data may be deleted too"
