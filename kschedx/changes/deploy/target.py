"""Target: a workload that a change writes, compared with its version in the cluster."""

from __future__ import annotations

from collections.abc import Iterable
from typing import TYPE_CHECKING, Final, Literal, Self

from kschedx.base.record import Record, replace
from kschedx.model.api.meta import Object, ObjectMeta
from kschedx.model.api.pod import Pod, PodTemplate
from kschedx.model.api.quantity import to_nano
from kschedx.model.api.workloads.rollable import Rollable, as_rollable, strategy_of
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.ownership import (
    Owner,
    replicas_of,
    template_of,
    templates_of,
    why_unread,
)
from kschedx.model.cluster.pod_starts import PodStart
from kschedx.model.cluster.references import ObjectName
from kschedx.model.cluster.required_objects import with_whole_objects
from kschedx.model.cluster.start_obstacles import OS_LABEL, StartObstacle
from kschedx.model.snapshot.kinds import WORKLOADS
from kschedx.model.snapshot.redact.pseudonyms import split_image
from kschedx.model.snapshot.snapshot import Snapshot, Source, key_of
from kschedx.replay.simulate.live_pod import LivePod

if TYPE_CHECKING:
    from kschedx.changes.deploy.manifests.scaling import Scaling
    from kschedx.model.api.validation import InvalidField
    from kschedx.replay.simulate.world import World

MAX_ROLLOUTS_WITH_ARRIVALS: Final = 3
"""With more rollouts in one change, none is tried with new pods that arrive meanwhile."""
WorkloadDifference = Literal["new", "scaled", "changed", "same"]


NEW: Final = "new"


SCALED: Final = "scaled"


CHANGED: Final = "changed"


SAME: Final = "same"


WITH_PODS: Final[tuple[type[Object], ...]] = (*WORKLOADS, Pod)


class Target(Record):
    """A workload or a bare pod in the manifests, compared with its version in the cluster."""

    item: Object
    """The object as the API server would store it, with defaults."""
    before: Object | None
    """The object in the cluster before the change, or None if it is created."""
    shown: ObjectName
    """The object's kind and name as written in the manifest.

    For a CronJob, this names the CronJob itself, while `item` is the Job of its next run.
    """
    place: Source | None
    change: WorkloadDifference
    refused: tuple[InvalidField, ...] = ()
    overwrites: tuple[str, ...] = ()
    """The fields that another field manager has set and that the manifest changes."""
    conflicts: str = ""
    """The apply that fails because of `overwrites`, such as "helm upgrade"; empty if none does."""
    replaces: Object | None = None
    """The object in the cluster that is deleted so that this one can be created in its place."""
    unread: Owner | None = None
    """The custom workload that was not read, although it decides how this one rolls out."""
    scaling: Scaling | None = None
    """What an autoscaler does with the replicas. `item` has the number that it ends at."""
    reload: ObjectName | None = None
    """The ConfigMap or Secret for whose change Reloader restarts it."""
    stored_cron_job: Object | None = None
    """For the next run of a CronJob, that CronJob before the change; None if it is created."""

    @classmethod
    def of(cls, item: Object, before: Object | None) -> Self:
        """Return a written workload that no manifest has."""
        return cls(item, before, ObjectName.of(item), None, difference_of(before, item))

    @property
    def owner(self) -> Owner:
        return Owner.of(self.item)

    @property
    def is_autoscaled(self) -> bool:
        """Whether its number of replicas is that of an autoscaler, and not the written one."""
        return self.scaling is not None and self.scaling.final != self.scaling.applied

    @property
    def is_bare_pod(self) -> bool:
        return isinstance(self.item, Pod)

    @property
    def template(self) -> PodTemplate:
        return template_of(self.item)

    @property
    def workload(self) -> Workload | None:
        return self.item if isinstance(self.item, Workload) else None

    @property
    def rollable(self) -> Rollable | None:
        return None if self.unread else as_rollable(self.item)

    @property
    def dip(self) -> int | None:
        """The replicas that the apply leaves until the autoscaler raises them; None without."""
        return self.scaling.dip if self.scaling else None

    def pods_in(self, world: World) -> list[LivePod]:
        if self.is_bare_pod:
            return list(world.store.pods.with_keys([key_of(self.item)]))
        pods = world.store.pods_of_workload(self.owner)
        if self.workload and self.workload.named_pods and self.before is None:
            # The resource may own running pods too, which are no part of this workload.
            names = {pod.name for pod in self.workload.named_pods}
            return [live for live in pods if live.pod.name in names]
        return pods

    @property
    def why_not_simulated(self) -> str:
        """The reason why the target's pods cannot be simulated; empty if they can."""
        # Not at the top: `why` needs this module, and mostly not the simulator.
        from kschedx.replay.simulate.controllers.kinds import why_not_simulated

        if self.unread:
            return why_unread(self.unread.kind)
        return "" if self.workload is None else why_not_simulated(self.workload)


def workloads_of(targets: Iterable[Target]) -> list[Workload]:
    """Return the workload of each target. Targets that are bare pods are skipped."""
    return [target.workload for target in targets if target.workload is not None]


def difference_of(before: Object | None, item: Object) -> WorkloadDifference:
    """Return how a written workload differs from the stored one."""
    if before is None:
        return NEW
    if item is before:
        return SAME
    if templates_of(before) != templates_of(item):
        return CHANGED if as_rollable(item) is not None else SAME
    old = as_rollable(before)
    new = as_rollable(item)
    if old and new and old.first_ordinal != new.first_ordinal:
        return CHANGED
    if _is_rolling(before) and strategy_of(before) != strategy_of(item):
        return CHANGED  # pods that a pause, a partition or OnDelete has kept may go now
    was = replicas_of(before)
    now = replicas_of(item)
    return SCALED if now > was else SAME


def _is_rolling(item: Object) -> bool:
    rollable = as_rollable(item)
    return rollable is not None and rollable.is_rolling_out


def changes_only_images(target: Target) -> bool:
    """Return whether the manifest changes nothing but the workload's container images.

    ImageLocality is the only scheduler plugin that reads images.
    """
    return _differs_at_most_in(target, "image")


def only_grows(target: Target) -> bool:
    """Return whether the manifest changes nothing but container images and resources.

    Returns False if the manifest lowers a resource request.
    """
    if target.before is None or not _differs_at_most_in(target, "image", "resources"):
        return False
    containers = template_of(target.before).spec.containers, target.template.spec.containers
    return all(
        to_nano(quantity) <= to_nano((new.resources.limits | new.resources.requests).get(name, 0))
        for old, new in zip(*containers, strict=True)
        for name, quantity in (old.resources.limits | old.resources.requests).items()
    )


def _differs_at_most_in(target: Target, *fields: str) -> bool:
    """Return whether the pod template is unchanged apart from some container fields.

    `fields` names the fields that may change, such as "image". Returns False if the workload is
    new, is already rolling out, or changes its number of replicas.
    """
    before = target.before
    if before is None or _is_rolling(before) or replicas_of(before) != replicas_of(target.item):
        return False
    old = template_of(before)
    new = target.template
    if len(old.spec.containers) != len(new.spec.containers):
        return False
    containers = tuple(
        replace(one, **{field: getattr(other, field) for field in fields})
        for one, other in zip(new.spec.containers, old.spec.containers, strict=True)
    )
    same_pods = replace(new.spec, containers=containers) == old.spec
    return same_pods and old.metadata.labels == new.metadata.labels


def template_pod(item: Object) -> Pod:
    """Return a pod with the labels of a workload's template, for selectors to match."""
    labels = template_of(item).metadata.labels
    return Pod(metadata=ObjectMeta(namespace=item.namespace, labels=labels))


def image_repositories(item: Object) -> set[str]:
    """Return its images without their tags. Workloads that share one run the same app."""
    return {split_image(container.image)[0] for container in template_of(item).spec.containers}


def start_obstacles(
    targets: Iterable[Target], world: World, *, before_pods_start: bool
) -> dict[ObjectName, list[StartObstacle]]:
    """Return what keeps the pods of each written template from starting, the certain ones first.

    Once the pods have started, only the simulation knows which objects existed at that time.
    """
    nodes = () if world.snapshot.assumed_nodes else world.cluster.nodes.values()
    systems = frozenset(each.node.labels.get(OS_LABEL, "") for each in nodes)
    known = frozenset() if "" in systems else systems
    found = {}
    for target in targets:
        item = target.item
        starts = (
            PodStart(item, t.spec, target.before, world.snapshot, known) for t in templates_of(item)
        )
        obstacles = dict.fromkeys(each for start in starts for each in start.obstacles())
        for obstacle in list(obstacles):
            if _is_doubt_of_earlier_runs(obstacle, target, world.snapshot):
                del obstacles[obstacle]
        gets_pods = target.change != SAME and replicas_of(item) and before_pods_start
        if own := [e for e in obstacles if gets_pods or (e.is_certain and not e.need)]:
            found[target.shown] = own
    return found


def _is_doubt_of_earlier_runs(obstacle: StartObstacle, target: Target, cluster: Snapshot) -> bool:
    """Return whether a CronJob needs an unread object that it needed before the change too.

    Each run is a new Job, but as for any workload, what it has always needed is assumed to exist.
    """
    stored = target.stored_cron_job
    wanted = obstacle.requirement
    if stored is None or wanted is None or not obstacle.is_unread:
        return False
    if cluster.contents_of(wanted.kind, stored.namespace, wanted.name) is not None:
        return False  # the change writes that object
    return wanted in with_whole_objects(stored, cluster.as_read or cluster)
