"""Simulates the volume controllers, which bind, create and delete PersistentVolumeClaims.

When a simulated change adds a StatefulSet pod, its new claim needs a volume: an existing one that
matches, or one that is invented as the provisioner would create it. The volume then limits where
the pod and its successors can run. A `Snapshot` holds the objects of the simulated cluster at one
moment. These functions do not change it; they return the objects that the caller should store.

Upstream: pkg/controller/volume/persistentvolume/pv_controller.go syncUnboundClaim,
pkg/controller/volume/ephemeral/controller.go; plugins/volumebinding/binder.go BindPodVolumes
(v1.35.4).
Differences: a claim is bound even if its provisioner is broken; the pod then does not start. With
WaitForFirstConsumer binding, a new volume is usable in the zone of the pod's node. With Immediate
binding, it is usable on every node.
"""

from collections.abc import Iterable, Iterator, Mapping
from itertools import takewhile
from typing import Final

from kschedx.model.api.facts import NO_FACTS, ObjectFacts
from kschedx.model.api.meta import Object, ObjectMeta
from kschedx.model.api.pod import Pod
from kschedx.model.api.release import Release, is_older
from kschedx.model.api.selectors import (
    NodeSelector,
    NodeSelectorRequirement,
    NodeSelectorTerm,
    SelectorError,
)
from kschedx.model.api.storage import (
    NO_PROVISIONER,
    WAIT_FOR_FIRST_CONSUMER,
    CSIDriver,
    CSINode,
    PersistentCSI,
    PersistentVolume,
    PersistentVolumeClaim,
    PersistentVolumeSpec,
    StorageClass,
    VolumeNodeAffinity,
)
from kschedx.model.cluster.admission.new_claims import first_claim_refusal
from kschedx.model.cluster.scheduling.placement import ZONE
from kschedx.model.cluster.storage.claims import (
    VolumeMatcher,
    bound_to_each_other,
    claim_name,
    ephemeral_claims,
    is_claim_made_for,
    storage_class_name,
)
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.model.ecosystem.storage_drivers import MIGRATED_PROVISIONERS
from kschedx.model.snapshot.admission.admit import Admission
from kschedx.model.snapshot.snapshot import Snapshot, key_of
from kschedx.replay.simulate.store import ObjectStore

RETROACTIVE_DEFAULT_MINOR: Final = 26
"""The first release in which existing claims get a new default class, and not only new claims."""
_PROVISIONED_PREFIX: Final = "provisioned-"
"""The start of the name of each volume that a simulation provisions."""


def bind_immediate_claims(
    claims: Iterable[PersistentVolumeClaim], snapshot: Snapshot, release: Release
) -> list[Object]:
    """Bind the new claims whose StorageClass has the binding mode Immediate.

    Returns all given claims, including those that stay unbound. Also returns the volumes that were
    bound.
    """
    changed: list[Object] = []
    taken: set[str] = set()
    for claim in claims:
        volume = _immediate_volume(claim, snapshot, release, taken)
        if volume is None:
            changed.append(claim)
        else:
            changed += bound_to_each_other(claim, volume)
            taken.add(volume.name)
    return changed


def claims_for_volume(
    volume: PersistentVolume, snapshot: Snapshot, release: Release
) -> list[PersistentVolumeClaim]:
    """Return the unbound claims that could be bound to this volume."""
    others = snapshot.all(PersistentVolume).keys() - {volume.name}
    return [
        claim
        for claim in snapshot.all(PersistentVolumeClaim).values()
        if not claim.spec.volume_name and _existing_volume(claim, snapshot, release, others)
    ]


def claims_for_class(
    item: StorageClass, snapshot: Snapshot, release: Release, *, is_new: bool
) -> Iterator[PersistentVolumeClaim]:
    """Yield the unbound claims that have waited for a StorageClass which was just written.

    A claim without a class comes with the default class filled in. One that has named the class
    counts only if the class `is_new`: otherwise, something else has kept it from getting a volume.
    """
    gives_default = item.is_default and not is_older(snapshot.version, RETROACTIVE_DEFAULT_MINOR)
    admission = Admission(snapshot, release)
    for claim in snapshot.all(PersistentVolumeClaim).values():
        if claim.spec.volume_name or claim.metadata.deletion_timestamp:
            continue
        if claim.uses_default_class and gives_default:
            yield admission.admit_claim(claim)
        elif is_new and storage_class_name(claim) == item.name:
            yield claim


def _immediate_volume(
    claim: PersistentVolumeClaim, snapshot: Snapshot, release: Release, taken: set[str]
) -> PersistentVolume | None:
    """Return an existing or newly provisioned volume for a PersistentVolumeClaim.

    Volumes in `taken` are not used. Returns None if the claim has to wait.
    """
    # The cluster that `check --no-cluster` invents has a volume for every claim.
    if snapshot.is_invented or _is_like_bound_claim(claim, snapshot):
        return _provision_volume(claim, snapshot)
    class_name = storage_class_name(claim)
    storage_class = snapshot.get(StorageClass, class_name) if class_name else None
    # A claim that names its volume gets that one or none, whatever the binding mode is.
    if claim.spec.volume_name:
        other_volumes = snapshot.all(PersistentVolume).keys() - {claim.spec.volume_name}
        return _existing_volume(claim, snapshot, release, taken | other_volumes)
    if storage_class is not None and storage_class.volume_binding_mode == WAIT_FOR_FIRST_CONSUMER:
        return None
    volume = _existing_volume(claim, snapshot, release, taken)
    provisioner = storage_class.provisioner if storage_class is not None else ""
    # Provisioners do not create a volume for a claim with a selector.
    can_provision = provisioner not in ("", NO_PROVISIONER) and not claim.spec.selector
    if volume is None and can_provision:
        return _provision_volume(claim, snapshot)
    return volume


def _is_like_bound_claim(claim: PersistentVolumeClaim, snapshot: Snapshot) -> bool:
    """Return whether the claim's class was not read, but has given a volume to another claim."""
    if not snapshot.lacks_rest_of_cluster or snapshot.was_read(StorageClass):
        return False
    if claim.spec.volume_name or claim.spec.selector:
        return False
    others = snapshot.all(PersistentVolumeClaim).values()
    classes = {storage_class_name(other) for other in others if other.spec.volume_name} - {""}
    return bool(classes) if claim.uses_default_class else storage_class_name(claim) in classes


def bind_pod_claims(
    pod: PodView, labels: Mapping[str, str], snapshot: Snapshot, release: Release
) -> list[Object]:
    """Bind the pod's unbound PersistentVolumeClaims, and return the changed objects.

    `labels` are the labels of the pod's node, which must be able to access the volumes.
    """
    changed: list[Object] = []
    taken: set[str] = set()
    for volume in pod.pod.spec.volumes:
        key = f"{pod.namespace}/{claim_name(pod.pod, volume)}"
        claim = snapshot.get(PersistentVolumeClaim, key)
        if claim is not None and not claim.spec.volume_name:
            chosen = _existing_volume(claim, snapshot, release, taken, labels)
            chosen = chosen or _provision_volume(claim, snapshot, labels.get(ZONE))
            taken.add(chosen.name)
            changed += bound_to_each_other(claim, chosen)
    return changed


def _existing_volume(
    claim: PersistentVolumeClaim,
    snapshot: Snapshot,
    release: Release,
    taken: set[str],
    labels: Mapping[str, str] | None = None,
) -> PersistentVolume | None:
    """Return an existing volume that matches the claim and is not in `taken`, or None.

    If `labels` is given, the volume must be accessible from a node with these labels.
    """
    volumes = snapshot.all(PersistentVolume)
    try:
        matches = VolumeMatcher(volumes.values(), release.minor).matching_volumes(claim)
    except SelectorError:
        return None  # an invalid selector matches no volume
    match = (
        matches.volume_for_any_node(taken)
        if labels is None
        else matches.volume_for_node(labels, taken)
    )
    return None if match is None else volumes[match.name]


def _provision_volume(
    claim: PersistentVolumeClaim, snapshot: Snapshot, zone: str | None = None
) -> PersistentVolume:
    """Return a new volume for the claim, as the provisioner of its class would create it.

    If `zone` is given, only the nodes in that zone can use the volume.
    """
    name = f"{_PROVISIONED_PREFIX}{claim.namespace}-{claim.name}"
    storage_class = snapshot.get(StorageClass, storage_class_name(claim))
    provisioner = storage_class.provisioner if storage_class is not None else ""
    # An in-tree provisioner, such as kubernetes.io/aws-ebs, stands for its CSI driver. Any other
    # provisioner is taken to be a CSI driver, and the volume is annotated if that is a guess.
    driver = MIGRATED_PROVISIONERS.get(provisioner, provisioner)
    is_known_driver = provisioner in MIGRATED_PROVISIONERS or driver in _csi_drivers(snapshot)
    may_be_csi = is_known_driver or driver not in ("", NO_PROVISIONER)
    affinity = None
    if zone is not None:
        in_zone = NodeSelectorRequirement(ZONE, "In", (zone,))
        required = NodeSelector((NodeSelectorTerm(match_expressions=(in_zone,)),))
        affinity = VolumeNodeAffinity(required)
    facts = NO_FACTS if is_known_driver else ObjectFacts(has_unknown_driver=True)
    return PersistentVolume(
        metadata=ObjectMeta(name=name, facts=facts),
        spec=PersistentVolumeSpec(
            capacity=claim.spec.resources.requests,
            access_modes=claim.spec.access_modes,
            storage_class_name=storage_class_name(claim),
            volume_mode=claim.spec.volume_mode,
            node_affinity=affinity,
            csi=PersistentCSI(driver, name) if may_be_csi else None,
        ),
    )


def _csi_drivers(snapshot: Snapshot) -> Iterator[str]:
    """Yield the names that are known to be CSI drivers. A driver needs no CSIDriver object."""
    yield from snapshot.all(CSIDriver)
    yield from (
        driver.name for node in snapshot.all(CSINode).values() for driver in node.spec.drivers
    )
    for volume in snapshot.all(PersistentVolume).values():
        if volume.spec.csi and not volume.metadata.facts.has_unknown_driver:
            yield volume.spec.csi.driver


def provisioners_of(pod: Pod, snapshot: Snapshot) -> Iterator[str]:
    """Yield the provisioner of each of the pod's volumes that the simulation has provisioned."""
    for volume in pod.spec.volumes:
        name = claim_name(pod, volume)
        if not name:
            continue
        claim = snapshot.get(PersistentVolumeClaim, f"{pod.namespace}/{name}")
        if (
            claim is None
            or claim.spec.volume_name != f"{_PROVISIONED_PREFIX}{pod.namespace}-{name}"
        ):
            continue
        if storage_class := snapshot.get(StorageClass, storage_class_name(claim)):
            yield storage_class.provisioner


def allowed_ephemeral_claims(pod: Pod, snapshot: Snapshot) -> list[PersistentVolumeClaim]:
    """Return the claims that can be created now for a pod's ephemeral volumes.

    These are the missing claims, but only those before the first one that the API server refuses.
    """
    existing = snapshot.all(PersistentVolumeClaim)
    missing = [claim for claim in ephemeral_claims(pod) if key_of(claim) not in existing]
    if refusal := first_claim_refusal(missing, snapshot):
        return list(takewhile(lambda claim: claim.name != refusal.claim, missing))
    return missing


def without_claims_of_pod(pod: Pod, snapshot: Snapshot, store: ObjectStore) -> Snapshot:
    """Return the snapshot without the claims that disappear when this pod is removed.

    The claims of the pod's ephemeral volumes disappear. So does any claim of the pod that is
    already being deleted, unless another pod uses it.
    """
    for volume in pod.spec.volumes:
        key = f"{pod.namespace}/{claim_name(pod, volume)}"
        claim = snapshot.get(PersistentVolumeClaim, key)
        if claim is None:
            continue
        ephemeral = volume.ephemeral is not None and is_claim_made_for(claim, pod)
        deleted = claim.metadata.deletion_timestamp is not None
        # A waiting pod is stuck with or without the claim. With it, the answer can name the volume
        # whose data is about to be lost.
        if ephemeral or (deleted and store.pod_using_claim(claim, or_waiting=True) is None):
            snapshot = snapshot.without_object(PersistentVolumeClaim, key)
    return snapshot
