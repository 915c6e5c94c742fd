"""Whether a claim's volume has never been used, and so holds no data."""

from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod
from kschedx.model.api.storage import PersistentVolumeClaim, VolumeAttachment
from kschedx.model.api.workloads.job import CronJob
from kschedx.model.cluster.claims import volume_of
from kschedx.model.cluster.ownership import controller_chain, written_spec
from kschedx.model.cluster.views import ClusterView
from kschedx.model.snapshot.kinds import WORKLOADS_BY_NAME
from kschedx.model.snapshot.snapshot import Snapshot, key_of


def is_unused(claim: PersistentVolumeClaim, pod: Pod, cluster: ClusterView) -> bool:
    """Return whether the claim's volume was made empty while the pod was already waiting for it.

    A pod that is younger than the volume may have had a predecessor that ran. A restored or
    retained volume is not named after the claim's UID, as a provisioner's new one is.
    """
    snapshot = cluster.snapshot
    volume = volume_of(key_of(claim), cluster.snapshot)
    if volume is None or claim.spec.data_source or claim.spec.data_source_ref:
        return False
    if not (claim.metadata.uid and volume.name.endswith(claim.metadata.uid)):
        return False
    real = snapshot.get(Pod, pod.key)  # `pod` may be a simulated replacement
    if real is None or real.spec.node_name or not pod.metadata.uid:
        return False
    created, made = (
        cluster.calendar.seconds(o.metadata.creation_timestamp) for o in (real, volume)
    )
    if created is None or made is None or created > made or not snapshot.read(VolumeAttachment):
        return False
    attachments = snapshot.all(VolumeAttachment).values()
    is_attached = any(
        attachment.spec.source.persistent_volume_name == volume.name for attachment in attachments
    )
    return not is_attached and not _has_other_users(claim, pod, snapshot)


def _has_other_users(claim: PersistentVolumeClaim, pod: Pod, snapshot: Snapshot) -> bool:
    """Return whether another pod names the claim, or a workload whose pods may be gone by now."""
    uids = {pod.metadata.uid, *(owner.metadata.uid for owner in controller_chain(pod, snapshot))}
    kinds: tuple[type[Object], ...] = (Pod, CronJob, *WORKLOADS_BY_NAME.values())
    return any(
        volume.persistent_volume_claim and volume.persistent_volume_claim.claim_name == claim.name
        for kind in kinds
        for item in snapshot.all(kind).values()
        if item.namespace == pod.namespace and item.metadata.uid not in uids
        for volume in written_spec(item).volumes
    )
