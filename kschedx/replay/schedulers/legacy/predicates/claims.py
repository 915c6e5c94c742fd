"""How kube-scheduler 1.11 checks a pod's PersistentVolumeClaims.

Before it looks at any node, it checks that all claims exist (`find_unusable_claim`). The predicate
CheckVolumeBinding then requires that each claim has, or can get, a volume that the node can access.
A `SnapshotLacks` cause means that kschedx has not read the objects that it needs to decide. 1.11
ignores generic ephemeral volumes.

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
from kschedx.model.cluster.storage.claims import (
    MatchingVolumes,
    VolumeMatcher,
    satisfies_volume_affinity,
    storage_bytes,
    storage_class_name,
    storage_nano,
    volume_node_affinity,
)
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.cluster.views.pod_view import PodView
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
    sources = (volume.persistent_volume_claim for volume in pod.pod.spec.volumes)
    keys = (f"{pod.namespace}/{source.claim_name}" for source in sources if source)
    for key in dict.fromkeys(keys):
        yield key, snapshot.get(PersistentVolumeClaim, key)


def find_unusable_claim(pod: PodView, snapshot: Snapshot) -> Cause | None:
    """Return a cause for the pod's first claim that is missing or being deleted, or None.

    If there is such a claim, the scheduler evaluates no node.
    """
    for key, claim in claims_of(pod, snapshot):
        if claim is None:
            if snapshot.was_read(PersistentVolumeClaim, pod.namespace):
                return ClaimNotFound(key)
            return SnapshotLacks.for_object("PersistentVolumeClaim", key)
        if claim.metadata.deletion_timestamp is not None:
            return ClaimBeingDeleted(key)
    return None


@dataclass
class ClaimRequirements:
    """A pod's PersistentVolumeClaims, grouped by what they require of a node."""

    problems_on_all_nodes: list[Cause] = field(default_factory=list)
    """Problems with the claims that apply to every node."""
    bound: list[tuple[str, str, tuple[NodeTerm, ...]]] = field(default_factory=list)
    """(claim key, volume name, terms) for each bound claim whose volume has a node affinity."""
    waiting: list[tuple[PersistentVolumeClaim, MatchingVolumes]] = field(default_factory=list)
    """WaitForFirstConsumer claims, smallest first, each with the volumes that it could get."""


class CheckVolumeBinding(ClaimFilter):
    """The predicate that rejects nodes where the pod's claims cannot get or access a volume."""

    name: ClassVar[str] = "CheckVolumeBinding"

    def prepare(self, pod: PodView, cluster: ClusterView) -> Prepared:
        snapshot = cluster.snapshot
        claims = ClaimRequirements()
        waiting: list[PersistentVolumeClaim] = []
        for key, claim in claims_of(pod, snapshot):
            if claim is None:
                continue  # `find_unusable_claim` reports a missing claim
            if not claim.spec.volume_name:
                problem = _unbound_claim_problem(key, claim, snapshot)
                if problem is None:
                    waiting.append(claim)
                else:
                    claims.problems_on_all_nodes.append(problem)
                continue
            volume = snapshot.get(PersistentVolume, claim.spec.volume_name)
            if volume is None:
                claims.problems_on_all_nodes.append(
                    _missing_volume_cause(key, claim.spec.volume_name, snapshot)
                )
            elif (terms := volume_node_affinity(volume)) is not None:
                claims.bound.append((key, volume.name, terms))
        if waiting and not snapshot.was_read(PersistentVolume):
            claims.problems_on_all_nodes.append(
                SnapshotLacks("PersistentVolume", "volumes for unbound claims")
            )
        elif waiting:
            finder = VolumeMatcher(snapshot.all(PersistentVolume).values(), minor=11)
            # Upstream lets the smallest claim choose its volume first.
            waiting.sort(key=lambda claim: storage_nano(claim.spec.resources.requests))
            claims.waiting = [(claim, finder.matching_volumes(claim)) for claim in waiting]
        if claims == ClaimRequirements():  # no claim restricts the choice of node
            return SKIP
        return Prepared(claims)

    def filter(self, state: ClaimRequirements, node: NodeView) -> Iterator[Cause]:
        yield from state.problems_on_all_nodes
        for key, volume, terms in state.bound:
            if not satisfies_volume_affinity(terms, node.labels):
                yield VolumeOutOfReach.from_node(key, volume, terms, node.labels)
        taken: set[str] = set()  # two claims cannot get the same volume
        for claim, matches in state.waiting:
            match = matches.volume_for_node(node.labels, taken)
            if match is None:
                yield _no_volume_cause(claim, matches)
            else:
                taken.add(match.name)


def _unbound_claim_problem(
    key: str, claim: PersistentVolumeClaim, snapshot: Snapshot
) -> Cause | None:
    """Return why an unbound claim blocks its pod, or None for a WaitForFirstConsumer claim."""
    class_name = storage_class_name(claim)
    if not snapshot.was_read(StorageClass) and (class_name or claim.uses_default_class):
        return SnapshotLacks.for_object("StorageClass", class_name or "that is the default")
    storage_class = snapshot.get(StorageClass, class_name) if class_name else None
    if storage_class is not None and storage_class.volume_binding_mode is None:
        return BindingModeNotSet(class_name)
    if storage_class is None or storage_class.volume_binding_mode != WAIT_FOR_FIRST_CONSUMER:
        return ClaimNotBound(key, class_name, storage_class is not None)
    return None


def _missing_volume_cause(key: str, volume: str, snapshot: Snapshot) -> Cause:
    """Return the cause for the claim `key`, whose bound volume is not in the snapshot."""
    if snapshot.was_read(PersistentVolume):
        return VolumeNotFound(key, volume)
    return SnapshotLacks.for_object("PersistentVolume", volume)


def _no_volume_cause(claim: PersistentVolumeClaim, matches: MatchingVolumes) -> NoVolumeToBind:
    return NoVolumeToBind(
        f"{claim.namespace}/{claim.name}",
        storage_class_name(claim),
        storage_bytes(claim.spec.resources.requests),
        volumes=matches.class_volume_count,
        suitable=len(matches.free),
        reserved=matches.reserved[0].name if matches.reserved else "",
    )
