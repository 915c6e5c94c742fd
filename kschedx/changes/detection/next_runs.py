"""Would the next run of each CronJob still start after a change?

A CronJob has no pod for most of the day, so a lower quota or a new taint may show only at night. A
"run" is the next Job of a CronJob with its first pod. It is tested in the simulated cluster after
the change, a `World`. A failure is reported only if the run would have started without the change.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator, Sequence
from functools import cached_property
from typing import Final

from kschedx.base.record import Record, replace
from kschedx.base.work import stop_if_out_of_work
from kschedx.changes.deploy.target import CHANGED, NEW, SAME, Target, changes_only_images
from kschedx.changes.detection.kept_jobs import is_job_kept, jobs_in
from kschedx.changes.detection.next_pod import NextPod, ScaleUps
from kschedx.changes.scenarios.summary import Summary
from kschedx.changes.verdicts.doubt_subject import Uncertainty
from kschedx.changes.verdicts.origin import RiskOrigin
from kschedx.changes.verdicts.risk import Doubt, DoubtCode
from kschedx.model.api.core import Namespace, ServiceAccount
from kschedx.model.api.meta import Object
from kschedx.model.api.node import Node
from kschedx.model.api.policy import LimitRange, ResourceQuota
from kschedx.model.api.quantity import to_whole_units
from kschedx.model.api.scheduling import PriorityClass, RuntimeClass
from kschedx.model.api.storage import CSINode, PersistentVolume, PersistentVolumeClaim
from kschedx.model.api.workloads.job import CronJob, Job
from kschedx.model.api.workloads.workload import Workload, runs_on_schedule, runs_to_completion
from kschedx.model.cluster.admission.pod_creation import CreationRefusal
from kschedx.model.cluster.admission.quotas import JOBS, QuotaRefusal, job_refusal
from kschedx.model.cluster.clock import Timing
from kschedx.model.cluster.startup.required_objects import (
    missing_requirement,
    worst_lost_requirement,
)
from kschedx.model.cluster.startup.start_obstacles import StartObstacle
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.model.cluster.workloads.pod_counts import jobs_of
from kschedx.model.snapshot.admission.defaults import apply_defaults
from kschedx.model.snapshot.snapshot import Snapshot, key_of
from kschedx.replay.apiserver.write import Refused, Write
from kschedx.replay.simulate.control_plane import ControlPlane
from kschedx.replay.simulate.world import World
from kschedx.rows.refusals import refusal_reason, refusal_rows
lazy from kschedx.changes.detection.audit.scope import AuditScope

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
    """The next Job of a CronJob and its first pod, in one state of the cluster."""

    cron_job: CronJob
    with_new_limits: Collection[Owner] = ()
    """The CronJobs whose history limits the change sets."""
    keeps_all_jobs: bool = False
    """Whether to assume that no Job is deleted before this run.

    Otherwise, every Job that may be deleted by then is assumed to be.
    """
    counts_without_change: bool = False
    """Whether a fault counts that no change has caused, such as a Secret that was missing."""

    @cached_property
    def source(self) -> Object:
        return self.cron_job

    @cached_property
    def pod(self) -> PodView:
        job = apply_defaults(self.cron_job.next_run(), self.control_plane.server)
        return self.world.cluster.view(self.world.admission.next_pod_of(job))

    @cached_property
    def gone(self) -> Collection[str]:
        """The keys of the pods that will have finished by the next run.

        They are the pods of the CronJob's earlier runs, and of the Jobs that the change has
        started.
        """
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
        """A ConfigMap, Secret or key that the change takes from the pod; None if there is none."""
        if self.counts_without_change:
            return missing_requirement(self.cron_job, self.world.snapshot)
        return worst_lost_requirement(self.cron_job, self.world.snapshot)

    @cached_property
    def _deleted_jobs(self) -> list[Workload]:
        """The Jobs of the namespace that are assumed to be deleted before this run."""
        if self.keeps_all_jobs:
            return []
        jobs = jobs_in(self.world, self.cron_job.namespace)
        return [job for job in jobs if not is_job_kept(job, self.world, self.with_new_limits)]

    @cached_property
    def deleted(self) -> Collection[str]:
        """The keys of the pods that will have finished, and been deleted with their Jobs."""
        store = self.world.store
        pods = (live for job in self._deleted_jobs for live in store.pods_of(Owner.of(job)))
        return {live.key for live in pods if live.terminal or live.key in self.gone}

    @cached_property
    def job_refusal(self) -> QuotaRefusal | None:
        """Why a quota would not allow the Job itself; None if it would."""
        namespace = self.cron_job.namespace
        quotas = self.world.snapshot.in_namespace(ResourceQuota, namespace).values()
        if not any(JOBS in quota.spec.hard for quota in quotas):
            return None
        existing = len(jobs_in(self.world, namespace)) - len(self._deleted_jobs)
        if self.keeps_all_jobs:
            # A quota also counts the Jobs that the input lacks.
            initial = self.world.initial.snapshot
            reported = max(to_whole_units(quota.status.used.get(JOBS, 0)) for quota in quotas)
            existing += max(0, reported - len(initial.in_namespace(Job, namespace)))
        return job_refusal(quotas, existing)

    @property
    def any_refusal(self) -> CreationRefusal | None:
        return self.job_refusal or super().any_refusal

    def explain_failure(self) -> Summary:
        if (refusal := self.job_refusal) is None:
            return super().explain_failure()
        return Summary(refusal_reason(refusal), tuple(refusal_rows(refusal)))


def next_run_in(world: World, plane: ControlPlane, cron_job: CronJob) -> NextRun:
    """Return the test of one CronJob's next run in this state of the cluster."""
    return NextRun(world, plane, ScaleUps(world), cron_job)


def lacked_room_before(target: Target, before: Snapshot, plane: ControlPlane) -> bool:
    """Return whether `target` is the run of a CronJob that had no room before the change either.

    Room means quota, or free resources on a node. The result is False if the change alters more of
    the pod than its images, since it may then be to blame.
    """
    name = target.shown_name
    stored = before.get(CronJob, f"{name.namespace}/{name.name}")
    if name.kind != CronJob.kind_name or stored is None or stored.spec.suspend:
        return False
    old_job = apply_defaults(stored.next_run(), plane.server)
    new_job = apply_defaults(target.item, plane.server)
    if not changes_only_images(replace(target, item=new_job, before=old_job)):
        return False
    old_run = next_run_in(World(plane, before, Timing()), plane, stored)
    refusal = old_run.refusal or old_run.claim_refusal
    # `requested_amount` is 0 if the quota refuses the pod for a missing request, and not for lack
    # of room.
    if isinstance(refusal, QuotaRefusal) and refusal.requested_amount:
        return True
    return old_run.gets_node is False and old_run.evidence().shortage is not None


class NextRuns(Record, dict=True):
    """Tests the next runs of the CronJobs that a change may affect.

    If the change writes a CronJob, its pods are simulated elsewhere, with the other new pods. Of
    such a run, only the creation of the Job is tested here.
    """

    world: World
    """The cluster after the change."""
    control_plane: ControlPlane
    before: Snapshot
    targets: Sequence[Target]
    """The workloads that the change writes."""
    writes: Sequence[Write]
    rolled_out: Callable[[], World] | None = None
    """A function that returns the cluster after the rollouts, if `world` does not have them."""
    audit: AuditScope | None = None
    """The CronJobs that are all tested, and whose failures count without a change; or None."""

    @cached_property
    def newly_failing(self) -> dict[ObjectName, NextRun]:
        """The runs that fail now, and would not without the change."""
        failing = {}
        for run in self._unchanged_runs:
            stop_if_out_of_work()
            earlier = self._run_before_change(run) if run.fails else None
            if run.fails and not (earlier and earlier.fails):
                failing[ObjectName.of(run.cron_job)] = run
        for run in self._written_runs:
            earlier = self._run_before_change(run) if run.job_refusal else None
            if run.job_refusal and not (earlier and earlier.job_refusal):
                failing[ObjectName.of(run.cron_job)] = run
        return failing

    def fails_without_change(self, name: ObjectName) -> bool:
        """Return whether the next run of a CronJob would have failed before the change."""
        stored = self.before.get(CronJob, name.key)
        if stored is None or stored.spec.suspend:
            return False
        return next_run_in(self._world_before_change, self.control_plane, stored).fails

    @property
    def refused_anyway(self) -> list[ObjectName]:
        """The written CronJobs whose next Job a quota refuses, with or without the change."""
        refused = (ObjectName.of(run.cron_job) for run in self._written_runs if run.job_refusal)
        return [name for name in refused if name not in self.newly_failing]

    def doubts(self) -> Iterator[Doubt]:
        """Yield a doubt for each run that is not known to start."""
        yield from self._doubts_about_nodes()
        yield from self._doubts_about_quotas()

    def _doubts_about_nodes(self) -> Iterator[Doubt]:
        """Yield a doubt for each run that counts without a change, and may get no node."""
        if self.before.lacks_rest_of_cluster:  # the doubt `room` says so for all workloads
            return
        for run in self._unchanged_runs:
            if run.counts_without_change and not run.fails and run.gets_node is None:
                name = ObjectName.of(run.cron_job)
                why = "it is not known whether its pod gets a node"
                origin = RiskOrigin(
                    name,
                    f"the next Job of {name} is not checked",
                    why,
                    about="next Job",
                    cause=(why,),
                    plural_predicate="are not checked for their next Job",
                )
                yield Doubt.of(origin)

    def _doubts_about_quotas(self) -> Iterator[Doubt]:
        """Yield a doubt for each run that now fits its quota only after other Jobs are deleted."""
        for run in (*self._unchanged_runs, *self._written_runs):
            name = ObjectName.of(run.cron_job)
            if name in self.newly_failing or (refusal := _refusal_if_jobs_stay(run)) is None:
                continue
            earlier = self._run_before_change(run)
            if earlier is None or not (earlier.fails or _refusal_if_jobs_stay(earlier)):
                message = (
                    f"the next Job of {name} starts only if other Jobs are deleted first: "
                    f"{refusal.clause}"
                )
                code = DoubtCode.MAY_BE_REFUSED
                yield Doubt(
                    message,
                    is_about_outcome=False,
                    code=code,
                    objects=(name,),
                    subject=Uncertainty.NEXT_JOB.of(refusal.code, refusal.object_or_resource),
                )

    def _run_before_change(self, run: NextRun) -> NextRun | None:
        """Return the same run without the change; None if there would have been no run."""
        stored = self.before.get(CronJob, key_of(run.cron_job))
        if self.audit or stored is None or stored.spec.suspend:
            return None
        return next_run_in(self._world_before_change, self.control_plane, stored)

    @cached_property
    def _unchanged_runs(self) -> list[NextRun]:
        """The runs of the CronJobs that the change does not alter, but may affect."""
        cron_jobs = self._affected_cron_jobs()
        if cron_jobs and self.rolled_out and self._needs_more_room:
            return self._runs_of(cron_jobs, self.rolled_out())
        return self._runs_of(cron_jobs, self.world)

    @cached_property
    def _written_runs(self) -> list[NextRun]:
        """The runs of the CronJobs that the change writes, in the namespaces that have a quota."""
        last_versions = {
            write.name: write.after.typed_object
            for write in self.writes
            if not isinstance(write, Refused)
        }
        written = Snapshot().with_objects(filter(None, last_versions.values()))
        tested = {ObjectName.of(run.cron_job) for run in self._unchanged_runs}
        cron_jobs = []
        for _, item in sorted(written.all(CronJob).items()):
            if item.spec.suspend or ObjectName.of(item) in tested:
                continue
            if self.world.snapshot.in_namespace(ResourceQuota, item.namespace):
                cron_jobs.append(item)
        return self._runs_of(cron_jobs, self.world)

    def _runs_of(self, cron_jobs: Sequence[CronJob], world: World) -> list[NextRun]:
        if not cron_jobs:
            return []
        scale_ups = ScaleUps(world)
        with_new_limits = {
            Owner.of(write.item) for write in self.writes if _sets_history_limit(write)
        }
        return [
            NextRun(
                world,
                self.control_plane,
                scale_ups,
                item,
                with_new_limits,
                counts_without_change=bool(self.audit),
            )
            for item in cron_jobs
        ]

    def _affected_cron_jobs(self) -> list[CronJob]:
        """Return the unchanged CronJobs that are not suspended, and that the change may affect."""
        written = {target.shown_name for target in self.targets}
        unchanged = []
        for key, cron_job in sorted(self.world.snapshot.all(CronJob).items()):
            stored = self.before.get(CronJob, key)
            is_same = stored is not None and stored.spec == cron_job.spec
            if is_same and not cron_job.spec.suspend and ObjectName.of(cron_job) not in written:
                unchanged.append(cron_job)
        if self.audit is not None:
            return [item for item in unchanged if self.audit.covers(ObjectName.of(item))]
        if not unchanged or self._affects_all_namespaces:
            return unchanged
        # `written_configs` has the ConfigMaps and Secrets that the change writes or deletes.
        namespaces = {namespace for _, namespace, _ in self.world.snapshot.written_configs}
        for kind in _KINDS_OF_NAMESPACE:
            namespaces.update(key.partition("/")[0] for key in self._changed_keys(kind))
        for target in self.targets:
            # A new Job counts for a quota even after it has finished.
            namespace = target.item.namespace
            if target.difference == NEW and self.world.snapshot.in_namespace(
                ResourceQuota, namespace
            ):
                namespaces.add(namespace)
        return [cron_job for cron_job in unchanged if cron_job.namespace in namespaces]

    @property
    def _affects_all_namespaces(self) -> bool:
        if self._needs_more_room or any(self.world.webhooks.without_endpoint()):
            return True
        return any(self._changed_keys(kind) for kind in _KINDS_OF_CLUSTER)

    @cached_property
    def _needs_more_room(self) -> bool:
        return any(self._growing_workloads())

    def _growing_workloads(self) -> Iterator[ObjectName]:
        """Yield the workloads that get more long-running pods, or may get larger or other ones.

        A restart or a new image may move pods too. That does not count, as pods move every day
        anyway.
        """
        for target in self.targets:
            if target.difference == SAME or runs_to_completion(target.item):
                continue
            if target.difference != CHANGED or not changes_only_images(target):
                yield target.shown_name

    def takers_of_room(self) -> Iterator[ObjectName]:
        """Yield the workloads and the nodes whose change may take the room of any next run."""
        yield from self._growing_workloads()
        for name in sorted(self._changed_keys(Node)):
            old = self.before.get(Node, name)
            new = self.world.snapshot.get(Node, name)
            if old is None:
                continue
            if new is None or not _offers_no_less(new, old):
                yield ObjectName.of(old)

    def _changed_keys(self, kind: type[Object]) -> list[str]:
        return self.before.changed_keys(kind, self.world.snapshot)

    @cached_property
    def _world_before_change(self) -> World:
        return World(self.control_plane, self.before, self.world.timing)


def _offers_no_less(new: Node, old: Node) -> bool:
    """Return whether a node keeps its labels, and gets no cordon and no taint."""
    is_cordoned = new.spec.unschedulable and not old.spec.unschedulable
    keeps_labels = old.labels.items() <= new.labels.items()
    return keeps_labels and not is_cordoned and set(new.spec.taints) <= set(old.spec.taints)


def _sets_history_limit(write: Write) -> bool:
    """Return whether a write changes how many finished Jobs a CronJob keeps."""
    if write.after.typed_object is None or not runs_on_schedule(write.after.typed_object):
        return False
    return any(change.path[-1].endswith("JobsHistoryLimit") for change in write.changes)


def _refusal_if_jobs_stay(run: NextRun) -> QuotaRefusal | None:
    """Return the quota's refusal that a run gets only if no Job is deleted before it; else None."""
    if not run.world.snapshot.in_namespace(ResourceQuota, run.cron_job.namespace):
        return None
    run_with_all_jobs = replace(run, keeps_all_jobs=True)
    if run.any_refusal:
        return None
    refusal = run_with_all_jobs.any_refusal
    return refusal if isinstance(refusal, QuotaRefusal) else None
