"""PersistentVolumeClaims, their StorageClasses, and the volumes that they can bind to.

A pod can stay Pending because its claim finds no volume, or only a volume that its nodes cannot
reach. The first functions find a pod's claims and their volumes. `VolumeMatcher` then repeats the
search of Kubernetes for an existing PersistentVolume that an unbound claim could get.

Upstream: component-helpers storage/ephemeral/ephemeral.go, storage/volume/{helpers,pv_helpers}.go
(v0.35.4), FindMatchingVolume.
Differences: if volumes have the same size, kschedx takes the first by name, whereas upstream takes
the first in its cache. VolumeAttributesClass names are ignored before 1.34, because those API
servers dropped the field.
"""

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping
from typing import Final

from kschedx.base.record import Record, replace
from kschedx.model.api.meta import Object, ObjectMeta, OwnerReference
from kschedx.model.api.pod import Pod, PodSpec, Volume
from kschedx.model.api.quantity import STORAGE, Quantity, to_nano, to_whole_units
from kschedx.model.api.selectors import (
    IN,
    NodeSelectorTerm,
    NodeTerm,
    SelectorError,
    parse_label_selector,
)
from kschedx.model.api.storage import (
    BETA_CLASS_ANNOTATION,
    SELECTED_NODE,
    ObjectReference,
    PersistentVolume,
    PersistentVolumeClaim,
    PersistentVolumeClaimStatus,
    PersistentVolumeClaimTemplate,
)
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.cluster.views.label_index import LabelIndex, RequiredLabel, narrowest
from kschedx.model.snapshot.snapshot import Snapshot

FILESYSTEM: Final = "Filesystem"
AVAILABLE: Final = "Available"
BINDING_ANNOTATIONS: Final = (
    "pv.kubernetes.io/bind-completed",
    "pv.kubernetes.io/bound-by-controller",
    "volume.kubernetes.io/storage-provisioner",
    "volume.beta.kubernetes.io/storage-provisioner",
    SELECTED_NODE,
    BETA_CLASS_ANNOTATION,
)
"""The annotations of a claim that record its binding and provisioning, or override its class."""


def named_claims(spec: PodSpec) -> list[str]:
    """Return the names of the claims that a pod or a template mounts, without ephemeral ones."""
    return [
        volume.persistent_volume_claim.claim_name
        for volume in spec.volumes
        if volume.persistent_volume_claim
    ]


def claim_name(pod: Pod, volume: Volume) -> str | None:
    """Return the name of the claim that a pod's volume uses, or None if it uses none."""
    if volume.persistent_volume_claim is not None:
        return volume.persistent_volume_claim.claim_name
    if volume.ephemeral is not None:
        return f"{pod.name}-{volume.name}"
    return None


def ephemeral_claims(pod: Pod) -> Iterator[PersistentVolumeClaim]:
    """Yield a PersistentVolumeClaim for each generic ephemeral volume of the pod.

    These claims are deleted with the pod.
    """
    owner = OwnerReference("Pod", pod.name, pod.metadata.uid, "v1", controller=True)
    for volume in pod.spec.volumes:
        template = volume.ephemeral.volume_claim_template if volume.ephemeral is not None else None
        if template is not None:
            name = claim_name(pod, volume) or ""
            metadata = ObjectMeta(name=name, namespace=pod.namespace, owner_references=(owner,))
            yield PersistentVolumeClaim(metadata=metadata, spec=template.spec)


def ephemeral_volume_for(claim: str, pod: Pod) -> str:
    """Return the name of the pod's ephemeral volume with this claim ("namespace/name"), or ""."""
    for volume in pod.spec.volumes:
        if volume.ephemeral is not None and f"{pod.namespace}/{claim_name(pod, volume)}" == claim:
            return volume.name
    return ""


def with_storage_class[ClaimT: (PersistentVolumeClaim, PersistentVolumeClaimTemplate)](
    claim: ClaimT, name: str
) -> ClaimT:
    """Return a claim or a claim template with this class, and no annotation that overrides it."""
    annotations = dict(claim.metadata.annotations)
    annotations.pop(BETA_CLASS_ANNOTATION, None)
    metadata = replace(claim.metadata, annotations=annotations)
    return replace(claim, metadata=metadata, spec=replace(claim.spec, storage_class_name=name))


def volume_of(claim: str, snapshot: Snapshot) -> PersistentVolume | None:
    """Return the volume that a claim ("namespace/name") is bound to, or None if not found."""
    claim_object = snapshot.get(PersistentVolumeClaim, claim)
    return (
        snapshot.get(PersistentVolume, claim_object.spec.volume_name)
        if claim_object is not None
        else None
    )


def bound_volumes(pod: Pod, snapshot: Snapshot) -> Iterator[tuple[str, PersistentVolume]]:
    """Yield (claim as "namespace/name", PersistentVolume) for each bound claim of the pod."""
    for volume in pod.spec.volumes:
        if (name := claim_name(pod, volume)) is not None:
            claim = f"{pod.namespace}/{name}"
            if (bound := volume_of(claim, snapshot)) is not None:
                yield claim, bound


def is_claim_made_for(claim: Object, pod: Pod) -> bool:
    """Return whether a PersistentVolumeClaim or ResourceClaim has this pod as its controller.

    That is so for the claims that are created from templates in the pod's spec.
    """
    owner = claim.metadata.controller
    return owner is not None and owner.uid == pod.metadata.uid


def storage_class_name(claim: PersistentVolumeClaim) -> str:
    """Return the name of the claim's StorageClass, or "" if it has none."""
    # The old beta annotation still takes precedence over the field.
    return claim.metadata.annotations.get(
        BETA_CLASS_ANNOTATION, claim.spec.storage_class_name or ""
    )


def volume_class(volume: PersistentVolume) -> str:
    """Return the name of the volume's StorageClass, or "" if it has none."""
    return volume.metadata.annotations.get(BETA_CLASS_ANNOTATION, volume.spec.storage_class_name)


def storage_nano(amounts: Mapping[str, Quantity]) -> int:
    """Return the "storage" amount in billionths of a byte, which keeps comparisons exact."""
    return to_nano(amounts.get(STORAGE, 0))


def storage_bytes(amounts: Mapping[str, Quantity]) -> int:
    """Return the "storage" amount in bytes, or 0 if it is not set."""
    return to_whole_units(amounts.get(STORAGE, 0))


def parse_terms(terms: tuple[NodeSelectorTerm, ...] | None) -> tuple[NodeTerm, ...] | None:
    """Parse the node affinity terms of a PersistentVolume. A node must match at least one."""
    return None if terms is None else tuple(NodeTerm(term) for term in terms)


def volume_node_affinity(volume: PersistentVolume) -> tuple[NodeTerm, ...] | None:
    """Return the volume's required node affinity, or None if any node can use the volume."""
    affinity = volume.spec.node_affinity
    required = affinity.required if affinity is not None else None
    return parse_terms(None if required is None else required.node_selector_terms)


def satisfies_volume_affinity(
    terms: tuple[NodeTerm, ...] | None, labels: Mapping[str, str]
) -> bool:
    """Return whether a node with these labels satisfies a volume's node affinity.

    `matchFields` requirements always pass. Kubernetes runs this check without knowing the node's
    name.
    """
    return terms is None or any(
        term.valid and all(requirement.matches(labels) for requirement in term.labels)
        for term in terms
    )


class StaticVolume(Record):
    """An existing PersistentVolume that could be bound to a claim, without provisioning."""

    name: str
    storage_class: str
    capacity_bytes: int
    terms: tuple[NodeTerm, ...] | None
    """The volume's required node affinity; None if any node can use the volume."""


def _required_label(terms: tuple[NodeTerm, ...] | None) -> RequiredLabel | None:
    """Return a label that a node must have to satisfy a volume's affinity; None if none is found.

    Several terms are alternatives, so only a single term is examined.
    """
    if terms is None or len(terms) != 1 or not terms[0].valid:
        return None
    return narrowest((rule.key, rule.values) for rule in terms[0].labels if rule.operator == IN)


class MatchingVolumes(Record):
    """The volumes that a claim could bind to, before node affinity is considered."""

    reserved: tuple[StaticVolume, ...]
    """Volumes whose claimRef already points to the claim, sorted by name."""
    free: LabelIndex[StaticVolume]
    """Available volumes that match the claim, smallest first."""
    class_volume_count: int
    """Total number of volumes in the claim's StorageClass."""

    def volume_for_node(
        self, labels: Mapping[str, str], taken: Collection[str]
    ) -> StaticVolume | None:
        """Return the volume that the claim would bind to on a node with these labels, or None.

        Volumes named in `taken` are skipped. If a volume is reserved for the claim, no other volume
        is considered, even if the node cannot use the reserved one.
        """
        for volume in self.reserved:
            if volume.name not in taken:
                return volume if satisfies_volume_affinity(volume.terms, labels) else None
        for volume in self.free.candidates(labels):
            if volume.name not in taken and satisfies_volume_affinity(volume.terms, labels):
                return volume
        return None

    def volume_for_any_node(self, taken: Collection[str]) -> StaticVolume | None:
        """Return the volume that the claim would bind to if node affinity is ignored, or None."""
        volumes = (*self.reserved, *self.free)
        return next((volume for volume in volumes if volume.name not in taken), None)


def _is_reserved_for(volume: PersistentVolume, claim: PersistentVolumeClaim) -> bool:
    """Return whether the volume's claimRef points to the claim. Upstream: IsVolumeBoundToClaim."""
    ref = volume.spec.claim_ref
    return (
        ref is not None
        and (ref.namespace, ref.name) == (claim.namespace, claim.name)
        and ref.uid in ("", claim.metadata.uid)  # without a UID, the name alone decides
    )


class VolumeMatcher:
    """Finds the PersistentVolumes that a pod's claims could bind to, by StorageClass."""

    def __init__(self, volumes: Iterable[PersistentVolume], minor: int) -> None:
        """Index the volumes of a cluster that runs Kubernetes 1.<minor>."""
        self._minor = minor
        self._compares_attributes_class = minor >= 34
        self._by_class: dict[str, list[PersistentVolume]] = defaultdict(list)
        for volume in volumes:
            self._by_class[volume_class(volume)].append(volume)

    def matching_volumes(self, claim: PersistentVolumeClaim) -> MatchingVolumes:
        """Return the volumes that the claim could bind to.

        Raises SelectorError for a claim whose selector cannot be parsed.
        """
        wanted_class = storage_class_name(claim)
        volumes_of_class = self._by_class.get(wanted_class, [])
        try:
            selector = (
                parse_label_selector(claim.spec.selector)
                if claim.spec.selector is not None
                else None
            )
        except SelectorError as error:
            raise SelectorError(
                "error creating internal label selector for claim: "
                f"{claim.namespace}/{claim.name}: {error.message(self._minor)}"
            ) from error
        reserved: list[PersistentVolume] = []
        free: list[PersistentVolume] = []
        for volume in volumes_of_class:
            if not self._meets_requirements(claim, volume):
                continue
            if volume.spec.claim_ref is not None:  # for this claim, as others were skipped above
                reserved.append(volume)
            elif (
                volume.status.phase == AVAILABLE
                and (selector is None or selector.matches(volume.labels))
                and set(claim.spec.access_modes) <= set(volume.spec.access_modes)
            ):
                free.append(volume)
        reserved.sort(key=lambda volume: volume.name)
        free.sort(key=lambda volume: (storage_nano(volume.spec.capacity), volume.name))
        return MatchingVolumes(
            tuple(_to_static_volume(volume) for volume in reserved),
            LabelIndex(
                (volume, _required_label(volume.terms)) for volume in map(_to_static_volume, free)
            ),
            len(volumes_of_class),
        )

    def _meets_requirements(self, claim: PersistentVolumeClaim, volume: PersistentVolume) -> bool:
        """Return whether the volume meets the basic requirements of the claim.

        It must be large enough, and have the same volume mode and VolumeAttributesClass. It must
        not be terminating or reserved for another claim. These checks also apply to a volume that
        is reserved for this claim.
        """
        claim_spec = claim.spec
        volume_spec = volume.spec
        return (
            (volume_spec.claim_ref is None or _is_reserved_for(volume, claim))
            and storage_nano(volume_spec.capacity) >= storage_nano(claim_spec.resources.requests)
            and (claim_spec.volume_mode or FILESYSTEM) == (volume_spec.volume_mode or FILESYSTEM)
            and volume.metadata.deletion_timestamp is None
            and (
                not self._compares_attributes_class
                or (claim_spec.volume_attributes_class_name or "")
                == (volume_spec.volume_attributes_class_name or "")
            )
        )


def _to_static_volume(volume: PersistentVolume) -> StaticVolume:
    return StaticVolume(
        volume.name,
        volume.spec.storage_class_name,
        storage_bytes(volume.spec.capacity),
        volume_node_affinity(volume),
    )


def bound_to_each_other(
    claim: PersistentVolumeClaim, volume: PersistentVolume
) -> tuple[Object, Object]:
    """Return copies of (the volume, the claim), in that order, that are bound to each other."""
    reference = ObjectReference(
        "PersistentVolumeClaim", claim.namespace, claim.name, claim.metadata.uid
    )
    annotations = {**claim.metadata.annotations, "pv.kubernetes.io/bind-completed": "yes"}
    return (
        replace(volume, spec=replace(volume.spec, claim_ref=reference)),
        replace(
            claim,
            metadata=replace(claim.metadata, annotations=annotations),
            spec=replace(claim.spec, volume_name=volume.name),
            status=replace(claim.status, phase="Bound"),
        ),
    )


def is_claim_named_after(claim: str, pod: Pod) -> bool:
    """Return whether a claim is named after the pod, as "shop/data-web-0" is for pod web-0.

    A StatefulSet names the claims from its volumeClaimTemplates in this way.
    """
    return any(claim == f"{pod.namespace}/{volume.name}-{pod.name}" for volume in pod.spec.volumes)


def exclusive_claims(item: object) -> list[str]:
    """Return the names of the claims that a workload with the strategy Recreate may write.

    The strategy and such a claim suggest that two of its pods must never run at once. The result is
    empty for any other object.
    """
    if isinstance(item, Rollable) and item.recreates:
        return writable_claims(item.template.spec)
    return []


def writable_claims(spec: PodSpec) -> list[str]:
    """Return the names of the claims that a pod may write."""
    sources = (volume.persistent_volume_claim for volume in spec.volumes)
    return [source.claim_name for source in sources if source and not source.read_only]


def recreate_unbound(
    claim: PersistentVolumeClaim, storage_class: str | None
) -> PersistentVolumeClaim:
    """Return the claim as if it had just been recreated, without a volume."""
    annotations_to_keep = {
        key: value
        for key, value in claim.metadata.annotations.items()
        if key not in BINDING_ANNOTATIONS
    }
    return replace(
        claim,
        metadata=replace(
            claim.metadata, uid="", annotations=annotations_to_keep, deletion_timestamp=None
        ),
        spec=replace(claim.spec, volume_name="", storage_class_name=storage_class),
        status=PersistentVolumeClaimStatus("Pending"),
    )
