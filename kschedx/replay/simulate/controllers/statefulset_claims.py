"""Simulates how a StatefulSet creates, keeps and deletes its PersistentVolumeClaims.

Each pod has one claim for each claim template, such as `data-db-0` for the pod `db-0`. A claim is
normally kept for the next pod with the same ordinal. The StatefulSet's
persistentVolumeClaimRetentionPolicy changes that through owner references. If `whenScaled` is
Delete, a pod that is scaled down becomes the owner of its claims, and the garbage collector deletes
them once the pod is gone. If `whenDeleted` is Delete, the StatefulSet owns them.

Upstream: pkg/controller/statefulset/stateful_set_utils.go getPersistentVolumeClaims,
isClaimOwnerUpToDate, updateClaimOwnerRefForSetAndPod; stateful_pod_control.go (v1.30.14 to
v1.37.2).
Differences: the garbage collector takes no time, so a new pod never finds a claim that awaits
collection. The claims of a pod that is scaled down are updated only while `whenScaled` is Delete.
The volume of a deleted claim stays bound to it, so no other claim can use the volume.
"""

from collections.abc import Iterable, Iterator
from typing import Final

from kschedx.base.record import replace
from kschedx.model.api.meta import Object, ObjectMeta, OwnerReference
from kschedx.model.api.pod import ClaimVolume, Pod, Volume
from kschedx.model.api.storage import PersistentVolumeClaim
from kschedx.model.api.workloads.statefulset import StatefulSet
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.clock import whole_seconds_between
from kschedx.model.cluster.status.readiness import ready_since
from kschedx.model.cluster.workloads.ownership import ordinal_of, pods_of
from kschedx.model.snapshot.kinds import BY_TYPE
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.engine.causes.simulation import Unknown
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.world import World

DELETE: Final = "Delete"
_POD_KIND: Final = "Pod"
_STATEFUL_SET_KIND: Final = "StatefulSet"


def deletes_claims_when_scaled(item: Workload) -> bool:
    """Whether the StatefulSet deletes the claims of pods that are scaled down."""
    policy = item.claim_retention
    return (
        policy is not None
        and policy.when_scaled == DELETE
        and policy.when_deleted in ("", "Retain", DELETE)
        and bool(item.claim_templates)
    )


def claim_names_of(item: Workload, pod_name: str) -> dict[str, str]:
    """Return the names of one StatefulSet pod's claims, by volume name."""
    return {
        claim.metadata.name: f"{claim.metadata.name}-{pod_name}" for claim in item.claim_templates
    }


def with_claims(pod: Pod, claims: dict[str, str]) -> Pod:
    """Return the pod with a volume for each claim, replacing any volume of the same name."""
    if not claims:
        return pod
    kept = tuple(volume for volume in pod.spec.volumes if volume.name not in claims)
    claim_volumes = tuple(
        Volume(name=name, persistent_volume_claim=ClaimVolume(claim_name=claim))
        for name, claim in claims.items()
    )
    return pod.with_spec(volumes=(*claim_volumes, *kept))


def ensure_claims(world: World, item: Workload, pod_name: str) -> None:
    """Create the PersistentVolumeClaims that a StatefulSet pod lacks.

    Existing claims are reused. No claim is created if the StatefulSet comes from a snapshot that
    was taken without claims, because the claims may already exist in the real cluster.
    """
    initial_snapshot = world.initial.snapshot
    existed = initial_snapshot.get(type(item), f"{item.namespace}/{item.name}") is not None
    if existed and not initial_snapshot.was_read(PersistentVolumeClaim, item.namespace):
        return
    names = claim_names_of(item, pod_name)
    world.create_claims(
        PersistentVolumeClaim(
            metadata=ObjectMeta(
                name=names[template.metadata.name],
                namespace=item.namespace,
                labels=template.metadata.labels,
            ),
            spec=template.spec,
        )
        for template in item.claim_templates
    )


def make_pod_own_claims(world: World, item: StatefulSet, live: LivePod) -> None:
    """Make a scaled-down pod the owner of its claims, so that they are deleted with it."""
    reference = OwnerReference(_POD_KIND, live.pod.name, live.uid, "v1", controller=True)
    _set_owner_references(world, item, live, (reference,))


def follow_retention_policy(world: World, item: StatefulSet, live: LivePod) -> None:
    """Give the claims of a wanted pod the owner that `whenDeleted` requires: the set, or none.

    That also takes the claims back from a pod that was scaled down, and is wanted again.
    """
    if deletes_claims_with_set(item):
        _set_owner_references(world, item, live, (reference_to_set(item),))
    elif any(claim.metadata.owner_references for claim in _existing_claims(world, item, live)):
        _set_owner_references(world, item, live, ())


def gets_claims_while_pending(live: LivePod) -> bool:
    """Return whether a sync updates the claims of a pod although it then stops at that pod.

    Upstream: createMissingPersistentVolumeClaims, which is called for each Pending pod.
    """
    # A simulated pod stays Pending until it is Ready, while a real one is Running before that.
    return live.pod.status.phase == "Pending" and (not live.node or live.created_at <= 0)


def reference_to_set(item: Workload) -> OwnerReference:
    """Return the owner reference that a StatefulSet puts on the claims that go with it."""
    version = BY_TYPE[type(item)].api_version
    return OwnerReference(
        _STATEFUL_SET_KIND, item.name, item.metadata.uid, version, controller=True
    )


def deletes_claims_with_set(item: Workload) -> bool:
    """Whether the claims of a workload's pods are deleted with the workload."""
    return item.claim_retention is not None and item.claim_retention.when_deleted == DELETE


def claims_by_ordinal(item: Workload, cluster: Snapshot) -> Iterator[PersistentVolumeClaim]:
    """Yield the existing claims of the pods that a StatefulSet wants, sorted by name."""
    # A claim is called TEMPLATE-STATEFULSET-ORDINAL.
    prefixes = {f"{template.metadata.name}-{item.name}" for template in item.claim_templates}
    if not prefixes:
        return
    for _, claim in sorted(cluster.in_namespace(PersistentVolumeClaim, item.namespace).items()):
        prefix, _, ordinal = claim.name.rpartition("-")
        if prefix not in prefixes or not ordinal.isdecimal():
            continue
        if 0 <= int(ordinal) - item.first_ordinal < item.replicas:
            yield claim


def unreached_claims(item: Workload, cluster: Snapshot) -> list[PersistentVolumeClaim]:
    """Return the claims that only a StatefulSet owns, and that a new policy would not reach.

    They are deleted with the StatefulSet even after `whenDeleted` is set to Retain. The controller
    updates the owners of a claim only through its pod, which may be gone, as after a scale-down.
    With OrderedReady, it also stops at the first pod that is not available.
    """
    if not (isinstance(item, StatefulSet) and item.claim_templates):
        return []
    reached = {pod.name for pod in _pods_that_sync_reaches(item, cluster)}
    claims = []
    for _, claim in sorted(cluster.in_namespace(PersistentVolumeClaim, item.namespace).items()):
        owners = [(owner.kind, owner.name, owner.uid) for owner in claim.metadata.owner_references]
        pod_name = f"{item.name}-{claim.name.rpartition('-')[2]}"
        is_owned = owners == [(_STATEFUL_SET_KIND, item.name, item.metadata.uid)]
        if is_owned and pod_name not in reached:
            claims.append(claim)
    return claims


def _pods_that_sync_reaches(item: StatefulSet, cluster: Snapshot) -> Iterator[Pod]:
    """Yield the wanted pods whose claims the next sync of a StatefulSet is certain to update."""
    numbered = ((ordinal_of(pod), pod) for pod in pods_of(cluster, item))
    pods = {ordinal - item.first_ordinal: pod for ordinal, pod in numbered if ordinal is not None}
    for position, index in enumerate(sorted(index for index in pods if 0 <= index < item.replicas)):
        follows_gap = index != position
        if item.creates_pods_in_order and (
            follows_gap or not _is_available(pods[index], item, cluster)
        ):
            return
        yield pods[index]


def _is_available(pod: Pod, item: StatefulSet, cluster: Snapshot) -> bool:
    """Return whether a pod is known to have been Ready for the workload's minReadySeconds."""
    since = ready_since(pod)
    if since is None or pod.metadata.deletion_timestamp:
        return False
    return (whole_seconds_between(since, cluster.taken_at) or 0) >= item.min_ready_seconds


def claims_deleted_with(item: Object, cluster: Snapshot) -> Iterable[PersistentVolumeClaim]:
    """Return the claims that the garbage collector deletes together with an object."""
    if not isinstance(item, Workload):
        return ()
    claims = list(claims_by_ordinal(item, cluster)) if deletes_claims_with_set(item) else []
    return claims + [claim for claim in unreached_claims(item, cluster) if claim not in claims]


def _existing_claims(
    world: World, item: Workload, live: LivePod
) -> Iterator[PersistentVolumeClaim]:
    """Yield the existing claims that the workload's claim templates give to this pod."""
    claims = world.snapshot.all(PersistentVolumeClaim)
    for name in claim_names_of(item, live.pod.name).values():
        claim = claims.get(f"{item.namespace}/{name}")
        if claim is not None:
            yield claim


def _set_owner_references(
    world: World, item: Workload, live: LivePod, references: tuple[OwnerReference, ...]
) -> None:
    """Set the owner references of the pod's claims to `references`.

    Only references to the StatefulSet or the pod are replaced; the others are kept. A claim is left
    unchanged if another controller owns it. It is also left unchanged if it refers to an earlier
    StatefulSet or pod of the same name.
    """
    current_uids = {
        (_STATEFUL_SET_KIND, item.name): item.metadata.uid,
        (_POD_KIND, live.pod.name): live.uid,
    }
    changed = []
    for claim in _existing_claims(world, item, live):
        owners = claim.metadata.owner_references
        # The expected uid is None for an owner that is neither the StatefulSet nor the pod.
        expected_uids = [(owner, current_uids.get((owner.kind, owner.name))) for owner in owners]
        foreign = tuple(owner for owner, uid in expected_uids if uid is None)
        # Another uid means an earlier object of that name. Kubernetes leaves such a claim alone.
        has_stale_owner = any(uid is not None and owner.uid != uid for owner, uid in expected_uids)
        if has_stale_owner or any(owner.controller for owner in foreign):
            continue
        wanted = (*foreign, *references)
        if wanted != owners:
            metadata = replace(claim.metadata, owner_references=wanted)
            changed.append(replace(claim, metadata=metadata))
    if changed:
        world.set_objects(changed)


def collect_garbage_claims(world: World, item: StatefulSet) -> None:
    """Delete the claims that have lost their owners, as the garbage collector does.

    This applies to claims that are owned only by pods, once all of these pods are gone.
    """
    snapshot = world.snapshot
    for key, claim in snapshot.all(PersistentVolumeClaim).items():
        owners = claim.metadata.owner_references
        if claim.namespace != item.namespace or not owners:
            continue
        if any(owner.kind != _POD_KIND or _owner_exists(world, claim, owner) for owner in owners):
            continue
        user_pod_key = world.store.pod_using_claim(claim)
        if user_pod_key is None:
            snapshot = snapshot.without_object(PersistentVolumeClaim, key)
        else:
            # The claim would stay Terminating under this pod, and that is not simulated.
            world.not_checked[user_pod_key] = Unknown.CLAIM_DELETED.of(claim.name)
    if snapshot is not world.snapshot:
        world.cluster = world.cluster.with_snapshot(snapshot)


def _owner_exists(world: World, claim: PersistentVolumeClaim, owner: OwnerReference) -> bool:
    live = world.store.pods.get(f"{claim.namespace}/{owner.name}")
    return live is not None and live.uid == owner.uid
