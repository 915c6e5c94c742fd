"""Applies the options of `kschedx simulate-upgrade`, such as --image or --limits, to a workload.

The result is the version of the workload that the user asks for. Nothing here says whether it is
valid: `sent_change.py` sends it to the simulated API server. `Rollable` is any workload that has
rollouts.
"""

from collections.abc import Mapping, Sequence

from kschedx.base.errors import UsageError
from kschedx.base.record import Record
from kschedx.changes.deploy.manifests.plan import ManifestChange
from kschedx.changes.scenarios.rollout.change import (
    default_change,
    is_under_way,
    with_image,
    with_limits,
    with_priority_class,
    with_replicas,
    with_requests,
)
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.api.workloads.strategy import ROLLING_UPDATE
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.snapshot.snapshot import Snapshot


class RequestedChange(Record):
    """The change to a workload that the user wants to simulate.

    An empty change means the rollout that is under way, or else a restart.
    """

    images: Sequence[tuple[str, str]] = ()
    """New images as (container name, image) pairs.

    The container name may be empty if the pod has only one container.
    """
    requests: Sequence[tuple[str, Mapping[str, str]]] = ()
    """New resource requests as (container, requests) pairs."""
    replicas: int | None = None
    manifest_change: ManifestChange | None = None
    """The new manifests from --to, and the previous manifests from --base."""
    limits: Sequence[tuple[str, Mapping[str, str]]] = ()
    """New resource limits as (container, limits) pairs."""
    priority_class: str | None = None
    """The name of the pods' new PriorityClass; empty to remove their class."""
    partition: int | None = None

    @property
    def has_edits(self) -> bool:
        return self.edits_pods or self.partition is not None

    @property
    def edits_pods(self) -> bool:
        """Whether the change is to the pods' template or number, and not only to the strategy."""
        edits_container = bool(self.images or self.requests or self.limits)
        return edits_container or self.priority_class is not None or self.replicas is not None


def apply_edits_or_restart(item: Rollable, change: RequestedChange, snapshot: Snapshot) -> Rollable:
    """Return the workload with the requested edits.

    If they leave its pods as they are, a rollout that is under way goes on. So does one that only
    the old partition holds. Otherwise the workload is restarted.
    """
    if not change.has_edits:
        return default_change(item, snapshot)
    edited = apply_requested_change(item, change)
    if (
        change.edits_pods
        or item.not_simulated_reason
        or is_under_way(item.with_partition(0), snapshot)
    ):
        return edited
    return default_change(edited, snapshot)


def apply_requested_change(item: Rollable, change: RequestedChange) -> Rollable:
    """Return the workload with the requested edits.

    Raises KschedxError for a change that does not apply to the workload.
    """
    if item.not_simulated_reason:
        # The answer will say that the workload is not simulated. It may have no template to change.
        return item
    for container, image in change.images:
        item = with_image(item, container, image)
    for container, requests in change.requests:
        item = with_requests(item, container, requests)
    for container, limits in change.limits:
        item = with_limits(item, container, limits)
    if change.priority_class is not None:
        item = with_priority_class(item, change.priority_class)
    if change.partition is not None:
        item = _with_partition(item, change.partition)
    if change.replicas is not None:
        item = with_replicas(item, change.replicas)
    return item


def _with_partition(item: Rollable, partition: int) -> Rollable:
    """Return the workload with this partition. Raises UsageError if it cannot have one."""
    if not item.takes_partition:
        raise UsageError(
            "no-partition",
            f"--partition does not apply to {ObjectName.of(item)}",
            hint=f"it is for a StatefulSet with the strategy {ROLLING_UPDATE}",
        )
    return item.with_partition(partition)
