"""Tells which StorageClasses can create volumes, and which one to suggest for a claim.

A claim stays Pending if its class does not exist, has no provisioner, or needs a CSI driver that is
not installed. The answer can then propose a class that works in this cluster, such as "gp3" for a
misspelt "gp-3".
"""

from collections import Counter

from kschedx.base.similar import closest_names, typos_and_variants
from kschedx.model.api.storage import (
    NO_PROVISIONER,
    CSINode,
    PersistentVolume,
    PersistentVolumeClaim,
    StorageClass,
)
from kschedx.model.cluster.storage.claims import storage_class_name, volume_class
from kschedx.model.ecosystem.storage_drivers import MIGRATED_PROVISIONERS, is_csi_name
from kschedx.model.snapshot.snapshot import Snapshot


def classes_by_use(snapshot: Snapshot) -> list[StorageClass]:
    """Return the StorageClasses, those with the most bound claims first.

    Among classes with equally many claims, the default class comes first.
    """
    claims = snapshot.all(PersistentVolumeClaim).values()
    bound_claims = Counter(storage_class_name(claim) for claim in claims if claim.spec.volume_name)
    classes = snapshot.all(StorageClass).values()
    return sorted(
        classes, key=lambda item: (-bound_claims[item.name], not item.is_default, item.name)
    )


def driver_of(storage_class: StorageClass, snapshot: Snapshot) -> str:
    """Return the name of the class's provisioner, or of the CSI driver that has replaced it.

    An in-tree provisioner, such as kubernetes.io/aws-ebs, is translated to its CSI driver only if
    the snapshot has CSINode objects.
    """
    name = storage_class.provisioner
    return MIGRATED_PROVISIONERS.get(name, name) if snapshot.all(CSINode) else name


def is_static(storage_class: StorageClass) -> bool:
    """Return whether the volumes of the class have to be created by hand."""
    return storage_class.provisioner in ("", NO_PROVISIONER)


def is_registered(driver: str, snapshot: Snapshot) -> bool:
    """Return whether any node has registered the CSI driver."""
    nodes = snapshot.all(CSINode).values()
    return any(registered.name == driver for node in nodes for registered in node.spec.drivers)


def lacks_driver(storage_class: StorageClass, snapshot: Snapshot) -> bool:
    """Return whether the class needs a CSI driver that no node has registered.

    Return False if the snapshot has no CSINode objects. Every real node has one, so they were not
    read.
    """
    driver = driver_of(storage_class, snapshot)
    has_csi_nodes = bool(snapshot.all(CSINode))
    return is_csi_name(driver) and has_csi_nodes and not is_registered(driver, snapshot)


def usable_classes(snapshot: Snapshot) -> tuple[str, ...]:
    """Return the names of the classes that can probably create a volume, the most used first."""
    classes = classes_by_use(snapshot)
    return tuple(
        item.name for item in classes if not is_static(item) and not lacks_driver(item, snapshot)
    )


def can_be_provisioned(claim: PersistentVolumeClaim) -> bool:
    """Return False if the claim has a selector, for which provisioners refuse to make a volume."""
    return not claim.spec.selector


def disabled_default_class(claim: PersistentVolumeClaim, snapshot: Snapshot) -> str:
    """Return the default class that the claim would get, if it had no `storageClassName: ""`.

    An empty name turns dynamic provisioning off, which is often a mistake. Return "" if the claim
    has no empty name, if it seems to be meant for a volume made by hand, or if no default class
    works.
    """
    if (
        claim.uses_default_class
        or storage_class_name(claim)
        or not snapshot.was_read(PersistentVolume)
    ):
        return ""
    # The default class usually makes disks, which several nodes cannot share.
    is_shared = any(mode.endswith("Many") for mode in claim.spec.access_modes)
    # A volume without a class was made by hand, and only a claim without a class can bind to it.
    has_volumes_by_hand = not all(map(volume_class, snapshot.all(PersistentVolume).values()))
    if claim.spec.volume_name or claim.spec.selector or is_shared or has_volumes_by_hand:
        return ""
    classes = snapshot.all(StorageClass)
    return next((name for name in usable_classes(snapshot) if classes[name].is_default), "")


def class_in_place_of(missing: str, snapshot: Snapshot) -> str:
    """Return the class to suggest in place of the class `missing`; empty if no class is usable.

    That is a usable class with a similar name, or else the most used one.
    """
    usable = usable_classes(snapshot)
    similar = typos_and_variants(missing, usable) or closest_names(missing, usable)
    return next(iter(similar or usable), "")
