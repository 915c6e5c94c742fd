"""The period in which a change can be to blame: since the workload's last working revision."""

from collections.abc import Iterable, Sequence
from typing import Final, Self

from kschedx.base.record import Record
from kschedx.model.api.pod import Pod, PodTemplate
from kschedx.model.api.storage import PersistentVolumeClaim
from kschedx.model.api.workloads.job import CronJob, Job
from kschedx.model.api.workloads.revision import (
    ControllerRevision,
    Revision,
    RevisionData,
    RevisionSpec,
)
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.claims import bound_volumes
from kschedx.model.cluster.clock import CONTROLLER_SECONDS, age_of, seconds_between
from kschedx.model.cluster.ownership import owner_of, pods_of
from kschedx.model.cluster.revisions import is_of_revision, previous_revision, revisions_of
from kschedx.model.cluster.views import ClusterView
from kschedx.model.cluster.workload import jobs_of
from kschedx.model.cluster.workload_progress import active_pods
from kschedx.model.snapshot.admission.unread_fields import with_unread_fields_of
from kschedx.model.snapshot.snapshot import Snapshot

MAX_AGE_SECONDS: Final = 14 * 86400
"""An older change is part of how the cluster is, and nobody would look for it."""
_SETUP_SECONDS: Final = 3600
"""What is deployed within this time of a revision belongs to its surroundings."""
_SETUP_SHARE: Final = 4
"""For a young revision, that time is this part of its age."""
_REPLACED_SECONDS: Final = 600
_COMPLETED: Final = "NewReplicaSetAvailable"
"""The reason of the condition Progressing once a rollout has completed."""


class Period(Record):
    """The time from when a workload last worked until now."""

    start: str
    revision: Revision | None
    """The last revision that has worked; None if the revisions were not read."""
    worked_since: str
    """The time at which that revision was created."""

    @classmethod
    def of(cls, workload: Workload, cluster: ClusterView) -> Self | None:
        """Return the period; None if nothing shows that the workload has ever run."""
        snapshot = cluster.snapshot
        calendar = cluster.calendar
        pods = active_pods(pods_of(snapshot, workload))
        if revisions := revisions_of(workload, snapshot):
            revision = _last_working(workload, revisions, pods, snapshot)
            since = revision and revision.metadata.creation_timestamp
        elif runs := runs_as_revisions(workload, snapshot):
            revision = runs[-1]
            since = revision.metadata.creation_timestamp
        else:
            started = (pod.metadata.creation_timestamp or "" for pod in pods if pod.ready)
            revision = None
            since = min(started, default=None)
        if not since or (age := age_of(since, calendar)) is None:
            return None
        length = min(age - min(age // _SETUP_SHARE, _SETUP_SECONDS), MAX_AGE_SECONDS)
        return cls(calendar.timestamp(-length), revision, since)

    def includes(self, time: str | None) -> bool:
        return (time or "") > self.start

    def is_witnessed_by(self, pods: Iterable[Pod]) -> bool:
        """Return whether a change came after the workload worked. The pods are from before it."""
        times = (pod.metadata.creation_timestamp or "" for pod in pods)
        return any(time >= self.worked_since for time in times)


def runs_as_revisions(workload: Workload, snapshot: Snapshot) -> list[Revision]:
    """Return a Job of a CronJob and its last run that succeeded before it; else an empty list.

    A CronJob keeps no revisions, but each of its Jobs has the template of its time.
    """
    owner = owner_of(workload.metadata)
    if not isinstance(workload, Job) or owner is None or owner.kind != CronJob.kind_name:
        return []
    cron_job = snapshot.get(CronJob, f"{owner.namespace}/{owner.name}")
    created = workload.metadata.creation_timestamp or ""
    earlier = [
        job
        for job in (jobs_of(cron_job, snapshot) if cron_job else [])
        if job.has_ended and job.status.succeeded
        if (job.metadata.creation_timestamp or "") < created
    ]
    if not earlier:
        return []
    return [_as_revision(job, snapshot) for job in (workload, earlier[-1])]


def _as_revision(job: Job, snapshot: Snapshot) -> Revision:
    # The labels of a Job's template name the Job, so they differ in every run.
    template = PodTemplate(spec=job.template.spec)
    revision = ControllerRevision(metadata=job.metadata, data=RevisionData(RevisionSpec(template)))
    return with_unread_fields_of(revision, job, snapshot)


def _last_working(
    workload: Workload, revisions: Sequence[Revision], pods: Sequence[Pod], snapshot: Snapshot
) -> Revision | None:
    """Return the newest revision whose rollout has completed, as far as anything shows that."""
    newest, *older = revisions
    ready = [pod for pod in pods if pod.ready]
    if serving := [each for each in older if any(is_of_revision(pod, each) for pod in ready)]:
        return serving[0]
    progress = [each.reason for each in workload.conditions if each.type == "Progressing"]
    if progress == [_COMPLETED]:
        return newest
    is_under_way = bool(progress) or (isinstance(workload, Rollable) and workload.is_rolling_out)
    if older and is_under_way:
        return previous_revision(workload, snapshot)
    if ready or any(_has_had_predecessor(pod, newest, snapshot) for pod in pods):
        return newest
    return next(iter(older), None)


def _has_had_predecessor(pod: Pod, revision: Revision, snapshot: Snapshot) -> bool:
    """Return whether an earlier pod of the revision has used this one's volume."""
    age = seconds_between(revision.metadata.creation_timestamp, pod.metadata.creation_timestamp)
    return age > _REPLACED_SECONDS and has_older_claim(pod, snapshot)


def has_older_claim(pod: Pod, snapshot: Snapshot) -> bool:
    """Return whether the pod has a bound claim that was not created for it."""
    claims = (snapshot.all(PersistentVolumeClaim)[key] for key, _ in bound_volumes(pod, snapshot))
    times = (claim.metadata.creation_timestamp for claim in claims)
    created = pod.metadata.creation_timestamp
    return any(seconds_between(time, created) > CONTROLLER_SECONDS for time in times)
