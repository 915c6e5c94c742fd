"""`Target`: a workload that a change writes, together with its version in the cluster.

To say what applying some manifests would do, kschedx makes one target for each workload or bare pod
in them. Comparing the two versions shows whether the workload is new, is scaled up, rolls out new
pods, or needs no new pod. The functions here answer further questions about a target, such as
whether only its images change, and what would keep its pods from starting.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final, Literal, Self

from kschedx.base.record import Record, replace
from kschedx.input.redact.pseudonyms import split_image
from kschedx.model.api.meta import Object, ObjectMeta
from kschedx.model.api.pod import Pod, PodTemplate
from kschedx.model.api.quantity import to_nano
from kschedx.model.api.workloads.rollable import Rollable, as_rollable, strategy_of
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.startup.pod_starts import PodStart
from kschedx.model.cluster.startup.required_objects import requirements_met_by_running
from kschedx.model.cluster.startup.start_obstacles import OS_LABEL, StartObstacle
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.ownership import (
    Owner,
    describe_unread_kind,
    replicas_of,
    template_of,
    templates_of,
    wants_pods,
)
from kschedx.model.snapshot.coverage import Found
from kschedx.model.snapshot.kinds import WORKLOADS
from kschedx.model.snapshot.snapshot import Snapshot, Source, key_of
from kschedx.replay.simulate.live_pod import LivePod
lazy from kschedx.changes.deploy.manifests.scaling import Scaling
lazy from kschedx.model.api.validation import InvalidField
lazy from kschedx.replay.simulate.controllers.kinds import why_not_simulated
lazy from kschedx.replay.simulate.world import World

WorkloadDifference = Literal["new", "scaled", "changed", "same"]


NEW: Final = "new"
"""The workload is created."""


SCALED: Final = "scaled"
"""The workload gets more replicas, and keeps its pods."""


CHANGED: Final = "changed"
"""The workload rolls out, so its pods are replaced."""


SAME: Final = "same"
"""The workload needs no new pod. It may still differ, such as by having fewer replicas."""


KINDS_WITH_PODS: Final[tuple[type[Object], ...]] = (*WORKLOADS, Pod)
"""The kinds that can be targets: all workloads, and Pod."""


class Target(Record):
    """A workload or a bare pod in the manifests, compared with its version in the cluster."""

    item: Object
    """The object as the API server would store it, with defaults."""
    before: Found[Object]
    """The object before the change. If that is unknown, it is simulated as if it were absent."""
    shown_name: ObjectName
    """The object's kind and name as written in the manifest.

    For a CronJob, this names the CronJob itself, while `item` is the Job of its next run.
    """
    place: Source | None
    """The file and line of the manifest; None if they are not known."""
    difference: WorkloadDifference
    refused_fields: tuple[InvalidField, ...] = ()
    """The API server's refusals of values that conflict with the stored object or each other."""
    overwritten_fields: tuple[str, ...] = ()
    """The fields that another field manager has set and that the manifest changes."""
    conflicting_command: str = ""
    """The apply that fails because of `overwritten_fields`, as in "helm upgrade"; empty if none."""
    replaced_object: Object | None = None
    """The object in the cluster that is deleted so that this one can be created in its place."""
    unread_controller: Owner | None = None
    """The custom workload that decides how this workload rolls out, if that was not read."""
    scaling: Scaling | None = None
    """What an autoscaler does with the replicas. `item` has the number that it ends at."""
    reloaded_for: ObjectName | None = None
    """The ConfigMap or Secret whose change makes Stakater's Reloader restart the workload."""
    stored_cron_job: Object | None = None
    """For the next run of a CronJob, that CronJob before the change; None if it is created."""

    @classmethod
    def of(cls, item: Object, before: Found[Object]) -> Self:
        """Return the target for a written workload, without any facts about its manifest."""
        return cls(item, before, ObjectName.of(item), None, difference_of(before, item))

    @classmethod
    def in_cluster(cls, item: Object, old: Object | None, cluster: Snapshot) -> Self:
        """Like `of`. If a simulation has no `old` version, `cluster` says whether there is none."""
        return cls.of(item, old or cluster.find(type(item), key_of(item)))

    @property
    def stored(self) -> Object | None:
        """The object before the change, to compare with; None if it is absent or unknown."""
        return self.before if isinstance(self.before, Object) else None

    @property
    def owner(self) -> Owner:
        return Owner.of(self.item)

    @property
    def keeps_its_pods(self) -> bool:
        """Whether the workload gets no new pods, and keeps its templates for later ones."""
        if self.difference != SAME or self.stored is None:
            return False
        return templates_of(self.stored) == templates_of(self.item)

    @property
    def is_autoscaled(self) -> bool:
        """Whether the number of replicas in `item` is an autoscaler's, and not the applied one."""
        return (
            self.scaling is not None
            and self.scaling.final_replicas != self.scaling.replicas_after_apply
        )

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
        """The workload, if its kind has rollouts and all that controls them was read; else None."""
        return None if self.unread_controller else as_rollable(self.item)

    @property
    def replicas_during_dip(self) -> int | None:
        """The replicas from the apply until an autoscaler raises them again; None if none drop."""
        return self.scaling.replicas_during_dip if self.scaling else None

    def pods_in(self, world: World) -> list[LivePod]:
        """Return the target's pods in a simulated cluster."""
        if self.is_bare_pod:
            return list(world.store.pods.with_keys([key_of(self.item)]))
        pods = world.store.pods_of_workload(self.owner)
        if self.workload and self.workload.named_pods and self.stored is None:
            # An operator's resource may also own running pods that are no part of this workload.
            names = {pod.name for pod in self.workload.named_pods}
            return [live for live in pods if live.pod.name in names]
        return pods

    @property
    def why_not_simulated(self) -> str:
        """The reason why the target's pods cannot be simulated; empty if they can."""
        if self.unread_controller:
            return describe_unread_kind(self.unread_controller.kind)
        return "" if self.workload is None else why_not_simulated(self.workload)


def workloads_of(targets: Iterable[Target]) -> list[Workload]:
    """Return the workload of each target. Targets that are bare pods are skipped."""
    return [target.workload for target in targets if target.workload is not None]


def difference_of(before: Found[Object], item: Object) -> WorkloadDifference:
    """Return how the written workload `item` differs from the stored one, `before`."""
    if not isinstance(before, Object):
        return NEW
    if item is before:
        return SAME
    if templates_of(before) != templates_of(item):
        # A kind without rollouts, such as a ReplicaSet, keeps its pods if the template changes.
        return CHANGED if as_rollable(item) is not None else SAME
    old = as_rollable(before)
    new = as_rollable(item)
    if old and new and old.first_ordinal != new.first_ordinal:
        return CHANGED  # a StatefulSet then needs pods with other names
    if _is_rolling(before) and strategy_of(before) != strategy_of(item):
        return CHANGED  # pods that a pause, a partition or OnDelete has kept may go now
    old_replicas = replicas_of(before)
    new_replicas = replicas_of(item)
    return SCALED if new_replicas > old_replicas else SAME


def _is_rolling(item: Object) -> bool:
    rollable = as_rollable(item)
    return rollable is not None and rollable.is_rolling_out


def changes_only_images(target: Target) -> bool:
    """Return whether the manifest changes nothing but the workload's container images.

    ImageLocality is the only scheduler plugin that reads images.
    """
    return _differs_at_most_in(target, "image")


def only_raises_resources(target: Target) -> bool:
    """Return whether the manifest changes nothing but container images and resources.

    Returns False if the manifest lowers a resource request.
    """
    if target.stored is None or not _differs_at_most_in(target, "image", "resources"):
        return False
    old_containers = template_of(target.stored).spec.containers
    new_containers = target.template.spec.containers
    for old, new in zip(old_containers, new_containers, strict=True):
        # A missing request defaults to the limit.
        old_requests = old.resources.limits | old.resources.requests
        new_requests = new.resources.limits | new.resources.requests
        for name, quantity in old_requests.items():
            if to_nano(quantity) > to_nano(new_requests.get(name, 0)):
                return False
    return True


def _differs_at_most_in(target: Target, *fields: str) -> bool:
    """Return whether the pod template is unchanged apart from some container fields.

    `fields` names the fields that may change, such as "image". Returns False if the workload is
    new, is already rolling out, or changes its number of replicas.
    """
    before = target.stored
    if before is None or _is_rolling(before) or replicas_of(before) != replicas_of(target.item):
        return False
    old = template_of(before)
    new = target.template
    if len(old.spec.containers) != len(new.spec.containers):
        return False
    # Put the old values of `fields` into the new containers, and see whether a difference is left.
    containers = []
    for new_container, old_container in zip(new.spec.containers, old.spec.containers, strict=True):
        old_values = {field: getattr(old_container, field) for field in fields}
        containers.append(replace(new_container, **old_values))
    has_same_spec = replace(new.spec, containers=tuple(containers)) == old.spec
    return has_same_spec and old.metadata.labels == new.metadata.labels


def template_pod(item: Object) -> Pod:
    """Return a pod with the labels of a workload's template, for selectors to match."""
    labels = template_of(item).metadata.labels
    return Pod(metadata=ObjectMeta(namespace=item.namespace, labels=labels))


def image_repositories(item: Object) -> set[str]:
    """Return a workload's images without tags. Workloads that share one count as the same app."""
    return {split_image(container.image)[0] for container in template_of(item).spec.containers}


def start_obstacles(
    targets: Iterable[Target], world: World, *, before_pods_start: bool
) -> dict[ObjectName, list[StartObstacle]]:
    """Return, by target, what would keep its pods from starting, such as a missing Secret.

    Certain obstacles come first, and targets without any are left out. With `before_pods_start`, a
    target that gets new pods has all its obstacles listed. In any other case, only certain faults
    of the pod spec itself are listed: once pods have started, only the simulation knows which
    objects existed at that time.
    """
    # The set of systems is empty if they are not known, as when the nodes are made up.
    nodes = () if world.snapshot.has_assumed_nodes else world.cluster.nodes.values()
    operating_systems = frozenset(view.node.labels.get(OS_LABEL, "") for view in nodes)
    if "" in operating_systems:  # a node without the label may run any system
        operating_systems = frozenset()

    obstacles_by_target = {}
    for target in targets:
        obstacles = _obstacles_of_target(target, world.snapshot, operating_systems)
        gets_new_pods = target.difference != SAME and wants_pods(target.item)
        if not (gets_new_pods and before_pods_start):
            # An obstacle with a `need_kind` is about another object, and not about the pod spec
            # itself.
            obstacles = [
                obstacle for obstacle in obstacles if obstacle.is_certain and not obstacle.need_kind
            ]
        if obstacles:
            obstacles_by_target[target.shown_name] = obstacles
    return obstacles_by_target


def _obstacles_of_target(
    target: Target, cluster: Snapshot, operating_systems: frozenset[str]
) -> list[StartObstacle]:
    """Return the obstacles for all pod templates of a target, each once."""
    obstacles: list[StartObstacle] = []
    for template in templates_of(target.item):
        start = PodStart(target.item, template.spec, target.stored, cluster, operating_systems)
        obstacles.extend(start.obstacles())
    return [
        _compared_with_earlier_runs(obstacle, target, cluster)
        for obstacle in dict.fromkeys(obstacles)
        if not (obstacle.is_object_unread and _is_need_of_earlier_runs(obstacle, target, cluster))
    ]


def _compared_with_earlier_runs(
    obstacle: StartObstacle, target: Target, cluster: Snapshot
) -> StartObstacle:
    """Return the obstacle with `predates_change` set, if a CronJob's earlier runs had it too."""
    is_old = _is_need_of_earlier_runs(obstacle, target, cluster)
    return replace(obstacle, predates_change=True) if is_old else obstacle


def _is_need_of_earlier_runs(obstacle: StartObstacle, target: Target, cluster: Snapshot) -> bool:
    """Return whether a CronJob needs an object that it needed before the change too.

    Each run is a new Job, but as for any workload, what it has always needed is assumed to exist
    if it was not read.
    """
    cron_job = target.stored_cron_job
    required = obstacle.missing_object
    if cron_job is None or required is None:
        return False
    if cluster.written_config(required.kind, cron_job.namespace, required.name) is not None:
        return False  # the change writes that object
    return required in requirements_met_by_running(cron_job, cluster.before_changes or cluster)
