"""Which CronJobs skip their runs, because an earlier Job does not start and so never ends?

With concurrencyPolicy Forbid, a CronJob creates no Job while one is active. That Job keeps its own
template, so a repair of the CronJob does not reach it. Only a deadline or a deletion ends it.

Upstream: pkg/controller/cronjob/cronjob_controllerv2.go syncCronJob (v1.35.4).
Differences: the active Jobs are found by their owner references, and not in `status.active`.
"""

from collections.abc import Collection, Iterator
from functools import cached_property
from typing import Final

from kschedx.changes.detection.next_pod import NextPod, ScaleUps
from kschedx.changes.scenarios.missing_pods import why_pod_stays_pending
from kschedx.changes.scenarios.pods import describe_unready_pod
from kschedx.changes.scenarios.summary import Summary
from kschedx.model.api.meta import Object
from kschedx.model.api.workloads.job import CronJob, Job
from kschedx.model.cluster.admission.quotas import QuotaRefusal
from kschedx.model.cluster.clock import age_of
from kschedx.model.cluster.startup.start_progress import StartProgress
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.model.cluster.workloads.pod_counts import jobs_of
from kschedx.model.snapshot.snapshot import key_of
from kschedx.replay.simulate.control_plane import ControlPlane
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.world import World

_MANUAL_RUN_ANNOTATION: Final = "cronjob.kubernetes.io/instantiate"
"""`kubectl create job --from` sets this annotation. The policy does not count such a Job."""
_PATIENCE_SECONDS: Final = 600
"""For this long, a Job that lacks only room is taken to wait for its turn."""


class ActiveJob(NextPod):
    """A Job that keeps its CronJob from running, and the test of whether it gets to its work."""

    job: Job

    @cached_property
    def _pods(self) -> list[LivePod]:
        return self.world.store.active_pods_of(Owner.of(self.job))

    @cached_property
    def source(self) -> Object:
        return self.job

    @cached_property
    def pod(self) -> PodView:
        if self._pods:
            return self._pods[0].view
        return self.world.cluster.view(self.world.admission.next_pod_of(self.job))

    @property
    def gone(self) -> Collection[str]:
        return ()

    @cached_property
    def cluster(self) -> ClusterView:
        return self.world.cluster

    @property
    def has_failed_start(self) -> bool:
        """Whether all its pods have a node, and none can start there."""
        return bool(self._pods) and all(map(self._cannot_start, self._pods))

    @cached_property
    def obstacle(self) -> Summary | None:
        """Why no pod of the Job starts; None if one runs, or may."""
        if not self._pods:
            is_passing = isinstance(self.refusal, QuotaRefusal) and self._is_young
            return self.explain_failure() if self.refusal and not is_passing else None
        if self.has_failed_start:
            first = self._pods[0]
            return Summary(f"pod {first.pod.name} {describe_unready_pod(first, self.world)}")
        if not self._waits_for_node or self.gets_node is not False:
            return None
        if self._is_young and (lack := self.evidence().shortage) and not lack.are_nodes_too_small:
            return None
        return why_pod_stays_pending(self.world, self._pods[0])

    @property
    def is_undecided(self) -> bool:
        """Whether its pod has long had no node, and it is not known whether it gets one."""
        return self._waits_for_node and not self._is_young and self.gets_node is None

    @property
    def _waits_for_node(self) -> bool:
        # A gate holds a pod on purpose, as for a queue.
        waiting = (not (live.node or live.pod.spec.scheduling_gates) for live in self._pods)
        return bool(self._pods) and all(waiting)

    @property
    def _is_young(self) -> bool:
        age = age_of(self.job.metadata.creation_timestamp, self.world.initial.cluster.calendar)
        return age is not None and age <= _PATIENCE_SECONDS

    def _cannot_start(self, live: LivePod) -> bool:
        world = self.world
        initial = world.initial
        if live.ready or not live.node:
            return False
        if not initial.has_pod_on_node(live):
            return live.uid in world.cannot_start
        if not live.pod.pending or live in initial.unready_pods.pods_unblocked_in(world.snapshot):
            return False
        progress = StartProgress.of(live.pod, initial.snapshot, initial.cluster.calendar)
        # Restarts count towards the backoffLimit, which ends the Job.
        return bool(progress.symptom) and not (progress.restarts or progress.is_starting_normally)


def jobs_without_end(
    cron_job: CronJob, world: World, plane: ControlPlane, scale_ups: ScaleUps
) -> Iterator[ActiveJob]:
    """Yield the Jobs that make a CronJob skip its runs, and that no deadline ends."""
    if cron_job.spec.suspend or cron_job.spec.concurrency_policy != "Forbid":
        return
    for stored in jobs_of(cron_job, world.initial.snapshot):
        job = world.snapshot.get(Job, key_of(stored))
        if job is None or not job.desired_pods or job.metadata.deletion_timestamp:
            continue
        is_manual = _MANUAL_RUN_ANNOTATION in job.metadata.annotations
        if job.spec.active_deadline_seconds is None and not is_manual:
            yield ActiveJob(world, plane, scale_ups, job)
