"""Conflicts between inline disk volumes, which two pods on the same node cannot share.

Upstream: plugins/volumerestrictions/volume_restrictions.go (v1.35.4), isVolumeConflict; the same in
pkg/scheduler/algorithm/predicates/predicates.go (v1.11.10).
Differences: none.
"""

from collections.abc import Iterator, Sequence

from kschedx.api.pod import RBDVolume, Volume
from kschedx.cluster.node_view import NodeView
from kschedx.cluster.pod_view import PodView
from kschedx.engine.causes.room import DiskInUse


def exclusive_disks(pod: PodView) -> tuple[Volume, ...]:
    """Return the pod's inline disk volumes that can conflict with other pods on a node."""
    return tuple(volume for volume in pod.pod.spec.volumes if _can_conflict(volume))


def disks_in_use(disks: Sequence[Volume], node: NodeView) -> Iterator[DiskInUse]:
    """Yield a cause for each conflict between one of `disks` and a pod on the node."""
    for mine in disks:
        for other in node.pods:
            for disk in dict.fromkeys(_conflicting_disk(mine, v) for v in other.pod.spec.volumes):
                if disk:
                    yield DiskInUse(disk, other.key)


def _can_conflict(volume: Volume) -> bool:
    return (
        volume.gce_persistent_disk is not None
        or volume.aws_elastic_block_store is not None
        or volume.rbd is not None
        or volume.iscsi is not None
    )


def _same_image(mine: RBDVolume, other: RBDVolume) -> bool:
    return (
        not set(mine.monitors).isdisjoint(other.monitors)
        and (mine.pool, mine.image) == (other.pool, other.image)
        and not (mine.read_only and other.read_only)
    )


def _conflicting_disk(mine: Volume, other: Volume) -> str:
    """Return the disk that two volumes cannot share, or "" if they do not conflict.

    The disk is given by kind and name, such as "gcePersistentDisk data".
    """
    gce, other_gce = mine.gce_persistent_disk, other.gce_persistent_disk
    if (
        gce is not None
        and other_gce is not None
        and gce.pd_name == other_gce.pd_name
        and not (gce.read_only and other_gce.read_only)
    ):
        return f"gcePersistentDisk {gce.pd_name}"
    ebs, other_ebs = mine.aws_elastic_block_store, other.aws_elastic_block_store
    if ebs is not None and other_ebs is not None and ebs.volume_id == other_ebs.volume_id:
        return f"awsElasticBlockStore {ebs.volume_id}"
    iscsi, other_iscsi = mine.iscsi, other.iscsi
    if (
        iscsi is not None
        and other_iscsi is not None
        and iscsi.iqn == other_iscsi.iqn
        and not (iscsi.read_only and other_iscsi.read_only)
    ):
        return f"iscsi {iscsi.iqn}"
    rbd, other_rbd = mine.rbd, other.rbd
    if rbd is not None and other_rbd is not None and _same_image(rbd, other_rbd):
        return f"rbd {rbd.pool}/{rbd.image}"
    return ""
