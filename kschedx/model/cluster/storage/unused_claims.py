"""Tells whether the volume of a PersistentVolumeClaim has never been used, and so holds no data.

If a claim's volume is in the wrong zone for its pod, deleting the claim can unblock the pod. That
advice is harmless only for an empty volume, so `is_volume_unused` returns False whenever the
evidence is incomplete.
"""

from typing import Final

from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod
from kschedx.model.api.storage import PersistentVolumeClaim, VolumeAttachment
from kschedx.model.api.workloads.job import CronJob, Job
from kschedx.model.cluster.clock import seconds_between
from kschedx.model.cluster.storage.claims import volume_of
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.workloads.ownership import (
    controller_chain,
    job_of_pod,
    manifest_pod_spec,
)
from kschedx.model.snapshot.kinds import WORKLOADS_BY_NAME
from kschedx.model.snapshot.snapshot import Snapshot, key_of

_SAME_STEP_SECONDS: Final = 15
"""Within this time after a claim's creation, no earlier pod can have filled it and gone again."""


def is_volume_unused(claim: PersistentVolumeClaim, pod: Pod, cluster: ClusterView) -> bool:
    """Return whether the claim's volume was created empty for `pod`, which has never had a node."""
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
    if pod_created is None or volume_created is None:
        return False
    job = _job_made_with(claim, real_pod, snapshot)
    # A pod that is younger than the volume may have had a predecessor that wrote to it.
    if pod_created > volume_created and job is None:
        return False
    if not snapshot.was_read(VolumeAttachment):
        return False
    attachments = snapshot.all(VolumeAttachment).values()
    is_attached = any(
        attachment.spec.source.persistent_volume_name == volume.name for attachment in attachments
    )
    return not is_attached and not _has_other_users(claim, pod, job, snapshot)


def _job_made_with(claim: PersistentVolumeClaim, pod: Pod, snapshot: Snapshot) -> Job | None:
    """Return the Job that an operator has made with the claim, if `pod` is its first; else None.

    The operator creates the claim first, so the volume may be a little older than the pod.
    """
    job = job_of_pod(pod, snapshot)
    if job is None or job.status.failed or job.status.succeeded:
        return None
    claim_owner = claim.metadata.controller
    job_owner = job.metadata.controller
    if claim_owner is None or job_owner is None or claim_owner.uid != job_owner.uid:
        return None
    gap = seconds_between(claim.metadata.creation_timestamp, pod.metadata.creation_timestamp)
    return job if gap <= _SAME_STEP_SECONDS else None


def _has_other_users(
    claim: PersistentVolumeClaim, pod: Pod, job: Job | None, snapshot: Snapshot
) -> bool:
    """Return whether any pod or workload names the claim, but `pod`, its controllers and `job`.

    Workloads count too, because their pods may have used the volume and be gone by now.
    """
    own_uids = {
        pod.metadata.uid,
        *(owner.metadata.uid for owner in controller_chain(pod, snapshot)),
    }
    if job is not None:
        own_uids.add(job.metadata.uid)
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
