"""A pod's PersistentVolumeClaims in 1.11, which ignores generic ephemeral volumes.

Upstream: pkg/scheduler/core/generic_scheduler.go (v1.11.10), podPassesBasicChecks.
Differences: none.
"""

from collections.abc import Iterator

from kschedx.api.storage import PersistentVolumeClaim
from kschedx.cluster.pod_view import PodView
from kschedx.engine.causes.cause import Cause, SnapshotLacks
from kschedx.engine.causes.claims import ClaimBeingDeleted, ClaimNotFound
from kschedx.snapshot.snapshot import Snapshot


def claims_of(
    pod: PodView, snapshot: Snapshot
) -> Iterator[tuple[str, PersistentVolumeClaim | None]]:
    """Yield ("namespace/name", claim) for each distinct claim that the pod uses.

    The claim is None if it is not in the snapshot.
    """
    names = (v.persistent_volume_claim for v in pod.pod.spec.volumes)
    for key in dict.fromkeys(f"{pod.namespace}/{own.claim_name}" for own in names if own):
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
