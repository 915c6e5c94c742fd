"""Would the next run of each CronJob still start after a change?

A CronJob has no pod for most of the day, so a lower quota or a new taint shows only at night.
"""

from collections.abc import Callable, Collection, Sequence
from typing import Final

from kschedx.base.record import Record, cached_property, replace
from kschedx.base.work import stop_if_out_of_work
from kschedx.changes.deploy.target import CHANGED, SAME, Target, changes_only_images
from kschedx.changes.safety.next_pod import NextPod, ScaleUps
from kschedx.model.api.core import Namespace, ServiceAccount
from kschedx.model.api.meta import Object
from kschedx.model.api.node import Node
from kschedx.model.api.policy import LimitRange, ResourceQuota
from kschedx.model.api.scheduling import PriorityClass, RuntimeClass
from kschedx.model.api.storage import CSINode, PersistentVolume, PersistentVolumeClaim
from kschedx.model.api.workloads.job import CronJob
from kschedx.model.api.workloads.workload import runs_to_completion
from kschedx.model.cluster.clock import Timing
from kschedx.model.cluster.ownership import Owner
from kschedx.model.cluster.pod_view import PodView
from kschedx.model.cluster.references import ObjectName
from kschedx.model.cluster.required_objects import worst_lack
from kschedx.model.cluster.start_obstacles import StartObstacle
from kschedx.model.cluster.workload import jobs_of
from kschedx.model.snapshot.admission.defaults import apply_defaults
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.simulate.control_plane import ControlPlane
from kschedx.replay.simulate.world import World

_KINDS_OF_CLUSTER: Final = (Node, CSINode, PersistentVolume, PriorityClass, RuntimeClass)
"""The kinds whose objects can stop a pod in any namespace."""
_KINDS_OF_NAMESPACE: Final = (
    LimitRange,
    Namespace,
    PersistentVolumeClaim,
    ResourceQuota,
    ServiceAccount,
)
"""The kinds whose objects can stop only the pods of their own namespace."""


class NextRun(NextPod):
    """The first pod of the next Job of a CronJob, in one state of the cluster."""

    cron_job: CronJob

    @cached_property
    def source(self) -> Object:
        return self.cron_job

    @cached_property
    def pod(self) -> PodView:
        job = apply_defaults(self.cron_job.next_run(), self.plane.server)
        return self.world.cluster.view(self.world.admission.next_pod_of(job))

    @cached_property
    def gone(self) -> Collection[str]:
        """The pods of its earlier runs, and those of the Jobs that the change has started."""
        world = self.world
        earlier_runs = map(Owner.of, jobs_of(self.cron_job, world.snapshot))
        workloads = filter(None, map(world.store.workloads.get, world.new_workloads))
        started = [Owner.of(item) for item in workloads if item.runs_to_completion]
        return {
            live.key
            for owner in (*earlier_runs, *started)
            for live in world.store.pods_of_workload(owner)
        }

    @cached_property
    def lack(self) -> StartObstacle | None:
        return worst_lack(self.cron_job, self.world.snapshot)


def next_run_in(world: World, plane: ControlPlane, cron_job: CronJob) -> NextRun:
    """Return the test of one CronJob's next run in this state of the cluster."""
    return NextRun(world, plane, ScaleUps(world), cron_job)


def lacked_room_before(target: Target, before: Snapshot, plane: ControlPlane) -> bool:
    """Return whether `target` is the run of a CronJob that had no room before the change either.

    That is no excuse if the change makes its pod larger, or changes where it may run.
    """
    name = target.shown
    stored = before.get(CronJob, f"{name.namespace}/{name.name}")
    if name.kind != CronJob.kind_name or stored is None or stored.spec.suspend:
        return False
    old_job, new_job = (
        apply_defaults(job, plane.server) for job in (stored.next_run(), target.item)
    )
    if not changes_only_images(replace(target, item=new_job, before=old_job)):
        return False
    old_run = next_run_in(World(plane, before, Timing()), plane, stored)
    return old_run.gets_node is False and old_run.evidence().shortage is not None


class NextRuns(Record, dict=True):
    """The next runs of the CronJobs that a change leaves as they are.

    A CronJob that the change writes is simulated with its other new pods.
    """

    world: World
    plane: ControlPlane
    before: Snapshot
    targets: Sequence[Target]
    """The workloads that the change writes."""
    rolled_out: Callable[[], World] | None = None
    """A function that returns the cluster after the rollouts, if `world` does not have them."""

    @cached_property
    def failing(self) -> dict[ObjectName, NextRun]:
        """The runs that fail now, and would not without the change."""
        cron_jobs = self._affected_cron_jobs()
        if not cron_jobs:
            return {}
        world = self.rolled_out() if self.rolled_out and self._needs_more_room else self.world
        scale_ups = ScaleUps(world)
        failing = {}
        for cron_job in cron_jobs:
            stop_if_out_of_work()
            run = NextRun(world, self.plane, scale_ups, cron_job)
            if run.fails and not next_run_in(self._first_world, self.plane, cron_job).fails:
                failing[ObjectName.of(cron_job)] = run
        return failing

    def _affected_cron_jobs(self) -> list[CronJob]:
        written = {target.shown for target in self.targets}
        unchanged = []
        for key, cron_job in sorted(self.world.snapshot.all(CronJob).items()):
            stored = self.before.get(CronJob, key)
            is_same = stored is not None and stored.spec == cron_job.spec
            if is_same and not cron_job.spec.suspend and ObjectName.of(cron_job) not in written:
                unchanged.append(cron_job)
        if not unchanged or self._affects_all_namespaces:
            return unchanged
        namespaces = {namespace for _, namespace, _ in self.world.snapshot.rewritten}
        for kind in _KINDS_OF_NAMESPACE:
            namespaces.update(key.partition("/")[0] for key in self._changed_keys(kind))
        return [cron_job for cron_job in unchanged if cron_job.namespace in namespaces]

    @property
    def _affects_all_namespaces(self) -> bool:
        if self._needs_more_room or any(self.world.webhooks.without_endpoint()):
            return True
        return any(self._changed_keys(kind) for kind in _KINDS_OF_CLUSTER)

    @cached_property
    def _needs_more_room(self) -> bool:
        """Whether the change adds long-running pods, or may make them larger or move them.

        A restart or a new image may also move pods, but so does every day in the cluster.
        """
        for target in self.targets:
            if target.change == SAME or runs_to_completion(target.item):
                continue
            if target.change != CHANGED or not changes_only_images(target):
                return True
        return False

    def _changed_keys(self, kind: type[Object]) -> list[str]:
        return self.before.changed_keys(kind, self.world.snapshot)

    @cached_property
    def _first_world(self) -> World:
        return World(self.plane, self.before, self.world.timing)
