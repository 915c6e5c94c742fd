"""Finds the objects of a Helm release in a snapshot, to tell what an upgrade may delete.

Helm stores the manifests of a release in a Secret, which a snapshot does not have. But it also
annotates each object with the release's name and namespace. That shows which objects belong to the
release, at least of the kinds that snapshots hold.
"""

from collections.abc import Iterator
from typing import Final

from kschedx.model.api.core import Namespace, Service
from kschedx.model.api.horizontal_autoscaler import HorizontalPodAutoscaler
from kschedx.model.api.meta import Object
from kschedx.model.api.policy import LimitRange, PodDisruptionBudget, ResourceQuota
from kschedx.model.api.storage import PersistentVolumeClaim
from kschedx.model.api.workloads.job import CronJob
from kschedx.model.ecosystem.deploy_tools import (
    RELEASE_NAMESPACE,
    release_of,
)
from kschedx.model.snapshot.kinds import APPLIED_WORKLOADS
from kschedx.model.snapshot.snapshot import Snapshot

KINDS_IN_RELEASES: Final[tuple[type[Object], ...]] = (
    *APPLIED_WORKLOADS,
    CronJob,
    HorizontalPodAutoscaler,
    PersistentVolumeClaim,
    Service,
    LimitRange,
    PodDisruptionBudget,
    ResourceQuota,
)
"""The kinds of objects to search when looking for the objects of a Helm release.

Other kinds are skipped, because a controller may have copied the release's name onto them.
"""
UNSEEN_KINDS_NOTE: Final = (
    "whether Helm deletes ConfigMaps, Secrets, rights or custom resources is not known"
)
"""The note for the user on the kinds of a release that a snapshot does not show."""


def objects_of_release(cluster: Snapshot, namespace: str, name: str) -> Iterator[Object]:
    """Yield the objects whose annotations show that they belong to a Helm release.

    An object with a controller is skipped, because Helm has not created it.
    """
    kinds: tuple[type[Object], ...] = (*KINDS_IN_RELEASES, Namespace)
    stored = (item for kind in kinds for item in cluster.all(kind).values())
    return (
        item
        for item in stored
        if is_in_release(item, namespace, name) and not item.metadata.controller
    )


def is_in_release(item: Object, namespace: str, name: str) -> bool:
    """Return whether an object has the annotations of a release."""
    release_namespace = item.metadata.annotations.get(RELEASE_NAMESPACE)
    return release_of(item, item) == name and namespace in (release_namespace, item.namespace)
