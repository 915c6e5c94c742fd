"""Tells whether the volume of a PersistentVolumeClaim has never been used, and so holds no data.

If a claim's volume is in the wrong zone for its pod, deleting the claim can unblock the pod. That
advice is harmless only for an empty volume, so `is_volume_unused` returns False whenever the
evidence is incomplete.
"""

from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod
from kschedx.model.api.storage import PersistentVolumeClaim, VolumeAttachment
from kschedx.model.api.workloads.job import CronJob
from kschedx.model.cluster.storage.claims import volume_of
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.workloads.ownership import controller_chain, manifest_pod_spec
from kschedx.model.snapshot.kinds import WORKLOADS_BY_NAME
from kschedx.model.snapshot.snapshot import Snapshot, key_of


def is_volume_unused(claim: PersistentVolumeClaim, pod: Pod, cluster: ClusterView) -> bool:
    """Return whether the claim's volume was created empty while `pod` was already waiting."""
    snapshot = cluster.snapshot
    volume = volume_of(key_of(claim), snapshot)
    if volume is None or claim.spec.data_source or claim.spec.data_source_ref:
        return False
    # A provisioner names a new volume after the claim's UID. A volume with another name may have
    # been restored or retained.
    if not (claim.metadata.uid and volume.name.endswith(claim.metadata.uid)):
        return False
    real_pod = snapshot.get(Pod, pod.key)  # `pod` may be a simulated replacement
    if real_pod is None or real_pod.spec.node_name or not pod.metadata.uid:
        return False
    pod_created = cluster.calendar.seconds_from_start(real_pod.metadata.creation_timestamp)
    volume_created = cluster.calendar.seconds_from_start(volume.metadata.creation_timestamp)
    # A pod that is younger than the volume may have had a predecessor that wrote to it.
    if pod_created is None or volume_created is None or pod_created > volume_created:
        return False
    if not snapshot.was_read(VolumeAttachment):
        return False
    attachments = snapshot.all(VolumeAttachment).values()
    is_attached = any(
        attachment.spec.source.persistent_volume_name == volume.name for attachment in attachments
    )
    return not is_attached and not _has_other_users(claim, pod, snapshot)


def _has_other_users(claim: PersistentVolumeClaim, pod: Pod, snapshot: Snapshot) -> bool:
    """Return whether any pod or workload names the claim, besides `pod` and its controllers.

    Workloads count too, because their pods may have used the volume and be gone by now.
    """
    own_uids = {
        pod.metadata.uid,
        *(owner.metadata.uid for owner in controller_chain(pod, snapshot)),
    }
    kinds: tuple[type[Object], ...] = (Pod, CronJob, *WORKLOADS_BY_NAME.values())
    for kind in kinds:
        for item in snapshot.all(kind).values():
            if item.namespace != pod.namespace or item.metadata.uid in own_uids:
                continue
            for volume in manifest_pod_spec(item).volumes:
                reference = volume.persistent_volume_claim
                if reference and reference.claim_name == claim.name:
                    return True
    return False
