"""A pod's claims in 1.11, and CheckVolumeBinding: each needs a volume that the node can access.

1.11 ignores generic ephemeral volumes.

Upstream: pkg/scheduler/core/generic_scheduler.go, podPassesBasicChecks;
pkg/controller/volume/persistentvolume/scheduler_binder.go (v1.11.10), FindPodVolumes.
Differences: all claims that fail are reported. WaitForFirstConsumer classes never provision a
volume, because the feature gate DynamicProvisioningScheduling is off in 1.11 and is not modelled.
"""

from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import ClassVar

from kschedx.model.api.selectors import NodeTerm
from kschedx.model.api.storage import (
    WAIT_FOR_FIRST_CONSUMER,
    PersistentVolume,
    PersistentVolumeClaim,
    StorageClass,
)
from kschedx.model.cluster.claims import (
    Matches,
    MatchFinder,
    satisfies_volume_affinity,
    storage_bytes,
    storage_class_name,
    storage_nano,
    volume_node_affinity,
)
from kschedx.model.cluster.node_view import NodeView
from kschedx.model.cluster.pod_view import PodView
from kschedx.model.cluster.views import ClusterView
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.engine.causes.cause import Cause, SnapshotLacks
from kschedx.replay.engine.causes.claims import (
    BindingModeNotSet,
    ClaimBeingDeleted,
    ClaimNotBound,
    ClaimNotFound,
    NoVolumeToBind,
    VolumeNotFound,
    VolumeOutOfReach,
)
from kschedx.replay.engine.plugin import SKIP, ClaimFilter, Prepared


def claims_of(
    pod: PodView, snapshot: Snapshot
) -> Iterator[tuple[str, PersistentVolumeClaim | None]]:
    """Yield ("namespace/name", claim) for each distinct claim that the pod uses.

    The claim is None if it is not in the snapshot.
    """
    names = (v.persistent_volume_claim for v in pod.pod.spec.volumes)
    for key in dict.fromkeys(f"{pod.namespace}/{name.claim_name}" for name in names if name):
        yield key, snapshot.get(PersistentVolumeClaim, key)


def unusable_claim(pod: PodView, snapshot: Snapshot) -> Cause | None:
    """Return a cause for the pod's first claim that is missing or being deleted, or None.

    The scheduler then evaluates no node.
    """
    for key, claim in claims_of(pod, snapshot):
        if claim is None:
            if snapshot.read(PersistentVolumeClaim, pod.namespace):
                return ClaimNotFound(key)
            return SnapshotLacks.named("PersistentVolumeClaim", key)
        if claim.metadata.deletion_timestamp is not None:
            return ClaimBeingDeleted(key)
    return None


@dataclass
class Claims:
    """A pod's PersistentVolumeClaims, grouped by what they require of a node."""

    everywhere: list[Cause] = field(default_factory=list)
    """Problems with the claims that apply to every node."""
    bound: list[tuple[str, str, tuple[NodeTerm, ...]]] = field(default_factory=list)
    """(claim key, volume name, terms) for each bound claim whose volume has a node affinity."""
    waiting: list[tuple[PersistentVolumeClaim, Matches]] = field(default_factory=list)
    """WaitForFirstConsumer claims, smallest first, each with the volumes that it could get."""


class CheckVolumeBinding(ClaimFilter):
    """The predicate that rejects nodes where the pod's claims cannot get or access a volume."""

    name: ClassVar[str] = "CheckVolumeBinding"

    def prepare(self, pod: PodView, cluster: ClusterView) -> Prepared:
        snapshot = cluster.snapshot
        found = Claims()
        late: list[PersistentVolumeClaim] = []
        for key, claim in claims_of(pod, snapshot):
            if claim is None:
                continue  # reported already
            if not claim.spec.volume_name:
                problem = _unbound(key, claim, snapshot)
                if problem is None:
                    late.append(claim)
                else:
                    found.everywhere.append(problem)
                continue
            volume = snapshot.get(PersistentVolume, claim.spec.volume_name)
            if volume is None:
                found.everywhere.append(_missing(key, claim.spec.volume_name, snapshot))
            elif (terms := volume_node_affinity(volume)) is not None:
                found.bound.append((key, volume.name, terms))
        if late and not snapshot.read(PersistentVolume):
            found.everywhere.append(SnapshotLacks("PersistentVolume", "volumes for unbound claims"))
        elif late:
            finder = MatchFinder(snapshot.all(PersistentVolume).values(), minor=11)
            late.sort(key=lambda claim: storage_nano(claim.spec.resources.requests))
            found.waiting = [(claim, finder.matches(claim)) for claim in late]
        return Prepared(found) if found != Claims() else SKIP

    def filter(self, state: Claims, node: NodeView) -> Iterator[Cause]:
        yield from state.everywhere
        for key, volume, terms in state.bound:
            if not satisfies_volume_affinity(terms, node.labels):
                yield VolumeOutOfReach.from_node(key, volume, terms, node.labels)
        taken: set[str] = set()
        for claim, matches in state.waiting:
            match = matches.volume_for_node(node.labels, taken)
            if match is None:
                yield _nothing_to_bind(claim, matches)
            else:
                taken.add(match.name)


def _unbound(key: str, claim: PersistentVolumeClaim, snapshot: Snapshot) -> Cause | None:
    """Return why an unbound claim blocks its pod, or None for a WaitForFirstConsumer claim."""
    name = storage_class_name(claim)
    if not snapshot.read(StorageClass) and (name or claim.takes_default):
        return SnapshotLacks.named("StorageClass", name or "that is the default")
    storage_class = snapshot.get(StorageClass, name) if name else None
    if storage_class is not None and storage_class.volume_binding_mode is None:
        return BindingModeNotSet(name)
    if storage_class is None or storage_class.volume_binding_mode != WAIT_FOR_FIRST_CONSUMER:
        return ClaimNotBound(key, name, storage_class is not None)
    return None


def _missing(key: str, volume: str, snapshot: Snapshot) -> Cause:
    if snapshot.read(PersistentVolume):
        return VolumeNotFound(key, volume)
    return SnapshotLacks.named("PersistentVolume", volume)


def _nothing_to_bind(claim: PersistentVolumeClaim, matches: Matches) -> NoVolumeToBind:
    return NoVolumeToBind(
        f"{claim.namespace}/{claim.name}",
        storage_class_name(claim),
        storage_bytes(claim.spec.resources.requests),
        volumes=matches.of_class,
        suitable=len(matches.free),
        reserved=matches.reserved[0].name if matches.reserved else "",
    )
