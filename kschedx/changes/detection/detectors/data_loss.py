"""Finds the volume claims and volumes that a change deletes, and what becomes of their data.

A claim may be deleted because the manifests no longer have it, because a force option recreates it,
or by a StatefulSet's retention policy. Whether its data goes too depends on the volume's reclaim
policy. Data on a local disk is also lost if a drained node is replaced. A `RiskOrigin` names the
object that causes a loss, and says how.
"""

from collections.abc import Iterator, Sequence

from kschedx.base.words import inflect, join_names, noun_and_names
from kschedx.changes.deploy.manifests.sync import recreated_claims
from kschedx.changes.detection import suspects
from kschedx.changes.detection.facts import ClaimsNotRetained, ForcedClaim, PrunedClaim
from kschedx.changes.detection.result import ChangeResult
from kschedx.changes.detection.unread_claims import lost_unread_claims
from kschedx.changes.verdicts.origin import RiskOrigin
from kschedx.changes.verdicts.risk import DRAIN, Risk, RiskCode, RiskTopic
from kschedx.changes.verdicts.risk_subject import Aspect, RiskSubject
from kschedx.model.api.meta import Object
from kschedx.model.api.storage import PersistentVolume, PersistentVolumeClaim
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.ownership import Owner, pods_of
from kschedx.model.ecosystem.deploy_tools import (
    FORCE_OPTIONS,
    UNKNOWN_TOOL,
)
from kschedx.model.snapshot.admission.object_options import ObjectOptions
from kschedx.model.snapshot.kinds import ROLLED_OUT
from kschedx.model.snapshot.snapshot import Snapshot, key_of
from kschedx.replay.simulate.controllers.statefulset_claims import (
    claim_names_of,
    claims_by_ordinal,
    deletes_claims_with_set,
    unreached_claims,
)
from kschedx.replay.simulate.effect import BARE_POD
from kschedx.rows.losses import lost_claim_rows


def detect(change: ChangeResult) -> Iterator[Risk]:
    """Yield risks for the claims and volumes with data that are deleted, or will be once unused."""
    if change.drain:
        end_state = change.drain.end_state
        subject = RiskSubject.of(Aspect.LOCAL_VOLUMES, *end_state.lost_claims)
        lost = tuple(
            ObjectName(PersistentVolumeClaim.kind_name, *key.split("/"))
            for key in end_state.lost_claims
        )
        for row in lost_claim_rows(end_state):
            yield Risk(
                RiskCode.DATA_LOSS,
                None,
                row.text,
                affected_objects=lost,
                change_part=DRAIN,
                subject=subject,
            )
    world = change.world
    before = change.options.before or world.initial.snapshot

    recreated = recreated_claims(change.options.writes, before)
    for claim in recreated:
        if _has_data(claim, before):
            origin = _describe_recreated_claim(claim, before, change)
            yield Risk.of(RiskCode.DATA_LOSS, RiskTopic.RECREATED_CLAIM, origin)

    deleted = _deleted_objects(PersistentVolumeClaim, before, world.snapshot)
    claims = [claim for claim in deleted if _has_data(claim, before) and claim not in recreated]
    if unread := list(lost_unread_claims(change, before)):
        claims += unread
        before = before.with_objects(unread)
    if claims:
        names = noun_and_names("claim", [key_of(claim) for claim in claims])
        risk = _deletion_risk(claims, names, _data_fate(claims, before))
        # The same risk is yielded once for each object that causes a part of it.
        for origin in _causes_of_deletion(claims, before, change):
            yield risk.with_topic_and_origin(RiskTopic.DELETED_CLAIM, origin)

    volumes = _deleted_objects(PersistentVolume, before, world.snapshot)
    if bound := [volume for volume in volumes if volume.spec.claim_ref]:
        names = noun_and_names("volume", [volume.name for volume in bound])
        yield _deletion_risk(bound, names)


def _deletion_risk(deleted: Sequence[Object], names: str, cause: str = "") -> Risk:
    """Return the risk that claims or volumes are deleted. `names` are the words for them."""
    objects = tuple(map(ObjectName.of, deleted))
    subject = RiskSubject.of(Aspect.DELETED_OBJECTS, *objects)
    clause = f"the {names} would be deleted"
    return Risk(RiskCode.DATA_LOSS, None, clause, cause, affected_objects=objects, subject=subject)


def _has_data(claim: PersistentVolumeClaim, cluster: Snapshot) -> bool:
    """Return whether a claim is bound to a volume, and is not the ephemeral volume of a pod.

    Without a real cluster, as in `check --no-cluster`, every claim is taken to be bound.
    """
    is_ephemeral = any(owner.kind == BARE_POD for owner in claim.metadata.owner_references)
    return bool(claim.spec.volume_name or cluster.is_invented) and not is_ephemeral


def _deleted_objects[T: Object](kind: type[T], before: Snapshot, after: Snapshot) -> Iterator[T]:
    """Yield the objects that are gone, newly terminating or replaced in `after`."""
    for key in sorted(before.changed_keys(kind, after)):
        old = before.get(kind, key)
        new = after.get(kind, key)
        if old is None or old.metadata.deletion_timestamp:
            continue
        if new is None or new.metadata.deletion_timestamp or new.metadata.uid != old.metadata.uid:
            yield old


def _causes_of_deletion(
    claims: Sequence[PersistentVolumeClaim], before: Snapshot, change: ChangeResult
) -> Iterator[RiskOrigin]:
    """Yield the StatefulSets that cause deletions of `claims`, and then the remaining claims."""
    unexplained = {key_of(claim): claim for claim in claims}
    workloads = (workload for kind in ROLLED_OUT for workload in before.all(kind).values())
    for old in workloads:
        new = change.world.store.workloads.get(Owner.of(old))
        is_smaller = new is not None and new.replicas < old.replicas
        is_deleted = new is None or new.metadata.uid != old.metadata.uid
        endangered = list[PersistentVolumeClaim]()
        if is_smaller or deletes_claims_with_set(old):
            endangered += claims_by_ordinal(old, before)
        if is_deleted:
            endangered += unreached_claims(old, before)
        lost = [unexplained.pop(key) for key in map(key_of, endangered) if key in unexplained]
        if lost:
            policy = "whenScaled" if is_smaller else "whenDeleted"
            yield _describe_claims_of_stateful_set(old, lost, policy, before, change)
    for claim in unexplained.values():
        name = ObjectName.of(claim)
        yield RiskOrigin(
            name,
            f"{name} would be deleted",
            f"the manifests no longer have it, and {_data_fate([claim], before)}",
            facts=PrunedClaim(change.options.pruned_by.get(name, UNKNOWN_TOOL)),
        )


def _describe_recreated_claim(
    claim: PersistentVolumeClaim, before: Snapshot, change: ChangeResult
) -> RiskOrigin:
    name = ObjectName.of(claim)
    if name in change.options.deleted_by_old_owner:
        cause = "Argo CD deletes it with its old Application, before anybody syncs the new one"
        fate = _data_fate([claim], before)
        return RiskOrigin(name, f"{name} would be deleted and created anew", f"{cause}, and {fate}")
    # The force options that are set on the claim in the cluster.
    options = filter(ObjectOptions(before, claim).is_on_live_object, FORCE_OPTIONS)
    return RiskOrigin(
        name,
        f"{name} would be deleted and created anew",
        f"a force option makes the deploy tool recreate it, and {_data_fate([claim], before)}",
        facts=ForcedClaim(
            [option.enabling_value if option.syntax.is_list else option.key for option in options]
        ),
    )


def _describe_claims_of_stateful_set(
    item: Workload,
    claims: Sequence[PersistentVolumeClaim],
    policy: str,
    before: Snapshot,
    change: ChangeResult,
) -> RiskOrigin:
    """Describe how a StatefulSet loses `claims`.

    `policy` is the field of its persistentVolumeClaimRetentionPolicy that applies: "whenScaled" or
    "whenDeleted".
    """
    name = ObjectName.of(item)
    names = join_names([claim.name for claim in claims])
    unreached: list[PersistentVolumeClaim] = []
    is_policy_needed = True
    reason = f"its policy {policy} is Delete"
    if policy == "whenDeleted":
        unreached = [claim for claim in unreached_claims(item, before) if claim in claims]
        # Under the policy Delete, the set becomes the owner again of the claims of wanted pods.
        has_wanted_pod = any(claim in claims for claim in claims_by_ordinal(item, before))
        is_policy_needed = has_wanted_pod and deletes_claims_with_set(item)
        deletions = (
            write
            for write in change.writes
            if write.name == name and write.after.typed_object is None
        )
        as_deleted = next(
            (
                write.before.typed_object
                for write in deletions
                if isinstance(write.before.typed_object, Workload)
            ),
            item,
        )
        if not (has_wanted_pod and deletes_claims_with_set(as_deleted)):
            reason = f"it is still {inflect(len(claims), 'its', 'their')} owner"
    facts = ClaimsNotRetained(
        policy if is_policy_needed else "",
        [ObjectName.of(claim) for claim in unreached],
        _why_unreached(item, unreached, before),
    )
    return RiskOrigin(
        name,
        f"{name} would lose its {inflect(len(claims), 'claim', 'claims')} {names}",
        f"{reason}, and {_data_fate(claims, before)}",
        facts=facts,
        suspect_fields=suspects.fields_at("spec.replicas"),
        amount=len(claims),
    )


def _why_unreached(
    item: Workload, unreached: Sequence[PersistentVolumeClaim], cluster: Snapshot
) -> str:
    """Return a clause on why a new policy misses these claims; empty if there are none."""
    if not unreached:
        return ""
    pod_names = (pod.name for pod in pods_of(cluster, item))
    with_pod = {name for pod in pod_names for name in claim_names_of(item, pod).values()}
    if with_pod.isdisjoint(claim.name for claim in unreached):
        return "Retain does not reach a claim whose pod is gone"
    return "Retain reaches a claim only while its pod and all pods before it are available"


def _data_fate(claims: Sequence[PersistentVolumeClaim], cluster: Snapshot) -> str:
    """Return a clause that says what becomes of the data of deleted claims."""
    volumes = [cluster.get(PersistentVolume, claim.spec.volume_name) for claim in claims]
    policies = {volume and volume.spec.persistent_volume_reclaim_policy for volume in volumes}
    # Without a real cluster, the reclaim policies are not known.
    if "Delete" in policies and not cluster.is_invented:
        return "the volume and its data would be deleted too, as its reclaim policy is Delete"
    if policies == {"Retain"} and not cluster.is_invented:
        return "the data would stay in a released volume, which a new claim does not get"
    return "the volume and its data may be deleted too"
