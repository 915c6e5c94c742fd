"""Finds the period in which a change can be to blame for a workload's problem.

The period begins shortly after the creation of the workload's last revision that worked. What
happened before cannot be the cause, because that revision ran in spite of it. All timestamps are
strings in the API's format, which sort in the order of time.
"""

from collections.abc import Callable, Iterable, Sequence
from typing import Final, Self

from kschedx.base.caching import cached_for_last
from kschedx.base.record import Record
from kschedx.diagnosis.evidence import Evidence
from kschedx.model.api.pod import Pod, PodTemplate
from kschedx.model.api.storage import PersistentVolumeClaim
from kschedx.model.api.workloads.job import CronJob
from kschedx.model.api.workloads.revision import (
    ControllerRevision,
    Revision,
    RevisionData,
    RevisionSpec,
)
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.clock import CONTROLLER_SECONDS, age_of, seconds_between
from kschedx.model.cluster.storage.claims import bound_volumes
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.workloads.ownership import owner_of, pods_of
from kschedx.model.cluster.workloads.pod_counts import jobs_of
from kschedx.model.cluster.workloads.revisions import (
    is_of_revision,
    previous_revision,
    revisions_of,
)
from kschedx.model.cluster.workloads.workload_progress import active_pods
from kschedx.model.snapshot.admission.unread_fields import with_unread_fields_of
from kschedx.model.snapshot.coverage import Omission
from kschedx.model.snapshot.snapshot import Snapshot

MAX_AGE_SECONDS: Final = 14 * 86400
"""The longest period. An older change is part of how the cluster is, and nobody looks for it."""
_SETUP_SECONDS: Final = 3600
"""What is deployed within this time after a revision counts as its setup, and not as a change."""
_SETUP_SHARE: Final = 4
"""The setup lasts at most the revision's age divided by this number."""
_REPLACED_SECONDS: Final = 600
"""A pod that is this much younger than its revision may have replaced an earlier pod."""
_ROLLOUT_COMPLETED_REASON: Final = "NewReplicaSetAvailable"
"""The reason of the condition Progressing once a rollout has completed."""


class Period(Record):
    """The time from when a workload last worked until now."""

    start: str
    """The timestamp after which a change can be to blame."""
    last_working_revision: Revision | None
    """The last revision that has worked; None if the revisions were not read."""
    worked_since: str
    """When that revision was created; without revisions, when the oldest Ready pod was created."""

    @classmethod
    def of(cls, workload: Workload, cluster: ClusterView) -> Self | None:
        """Return the period; None if nothing shows that the workload has ever run."""
        # Each Pending pod of a workload asks, and the answer takes a look at all its pods.
        return cluster.cached_for_pods(cls._finder, None)(workload)

    @classmethod
    def _finder(cls, cluster: ClusterView, _: None) -> Callable[[Workload], Self | None]:
        return cached_for_last(lambda workload: cls._find(workload, cluster))

    @classmethod
    def _find(cls, workload: Workload, cluster: ClusterView) -> Self | None:
        snapshot = cluster.snapshot
        calendar = cluster.calendar
        pods = active_pods(pods_of(snapshot, workload))
        # Go by the workload's revisions, or else by a CronJob's runs, or else by the Ready pods.
        if revisions := revisions_of(workload, snapshot):
            revision = _last_working_revision(workload, revisions, pods, snapshot)
            since = revision and revision.metadata.creation_timestamp
        elif runs := runs_as_revisions(workload, snapshot):
            revision = runs[-1]
            since = revision.metadata.creation_timestamp
        else:
            creation_times = (pod.metadata.creation_timestamp or "" for pod in pods if pod.ready)
            revision = None
            since = min(creation_times, default=None)
        if not since:
            return None
        age = age_of(since, calendar)
        if age is None:
            return None
        setup_seconds = min(age // _SETUP_SHARE, _SETUP_SECONDS)
        length = min(age - setup_seconds, MAX_AGE_SECONDS)
        return cls(
            start=calendar.timestamp(-length), last_working_revision=revision, worked_since=since
        )

    def includes(self, time: str | None) -> bool:
        """Return whether a timestamp lies in the period. False for an unknown time."""
        return (time or "") > self.start

    def is_witnessed_by(self, pods: Iterable[Pod]) -> bool:
        """Return whether a change of unknown time came after the workload began to work.

        `pods` are known to have been created before the change. If one of them is no older than
        `worked_since`, then neither is the change.
        """
        times = (pod.metadata.creation_timestamp or "" for pod in pods)
        return any(time >= self.worked_since for time in times)


def shows_history(evidence: Evidence) -> bool:
    """Return whether the snapshot is complete and unedited enough to show past changes."""
    snapshot = evidence.snapshot
    return not (
        snapshot.coverage.lacks(Omission.HISTORY)
        or snapshot.coverage.has_excerpts
        or snapshot.has_what_if_changes
    )


def runs_as_revisions(workload: Workload, snapshot: Snapshot) -> list[Revision]:
    """Return a CronJob's Job and the last Job that succeeded before it, as two revisions.

    A CronJob keeps no revisions, but each of its Jobs has the template of its time. The result is
    empty if `workload` is no such Job, or if no earlier Job has succeeded.
    """
    owner = owner_of(workload.metadata)
    if owner is None or owner.kind != CronJob.kind_name:
        return []
    cron_job = snapshot.get(CronJob, f"{owner.namespace}/{owner.name}")
    if cron_job is None:
        return []
    created = workload.metadata.creation_timestamp or ""
    earlier_successes = []
    for job in jobs_of(cron_job, snapshot):
        has_succeeded = job.has_ended and job.status.succeeded
        if has_succeeded and (job.metadata.creation_timestamp or "") < created:
            earlier_successes.append(job)
    if not earlier_successes:
        return []
    return [_as_revision(job, snapshot) for job in (workload, earlier_successes[-1])]


def _as_revision(job: Workload, snapshot: Snapshot) -> Revision:
    # The labels of a Job's template name the Job, so they differ in every run.
    template = PodTemplate(spec=job.template.spec)
    revision = ControllerRevision(metadata=job.metadata, data=RevisionData(RevisionSpec(template)))
    return with_unread_fields_of(revision, job, snapshot)


def _last_working_revision(
    workload: Workload, revisions: Sequence[Revision], pods: Sequence[Pod], snapshot: Snapshot
) -> Revision | None:
    """Return the newest revision whose rollout seems to have completed; None if none has.

    `revisions` are sorted from the newest to the oldest.
    """
    newest, *older = revisions
    ready_pods = [pod for pod in pods if pod.ready]
    # An old revision that still has Ready pods has not been replaced successfully.
    for revision in older:
        if any(is_of_revision(pod, revision) for pod in ready_pods):
            return revision
    progress_reasons = [
        condition.reason for condition in workload.conditions if condition.type == "Progressing"
    ]
    if progress_reasons == [_ROLLOUT_COMPLETED_REASON]:
        return newest
    is_rolling_out = bool(progress_reasons) or (
        isinstance(workload, Rollable) and workload.is_rolling_out
    )
    if older and is_rolling_out:  # the newest revision has not worked yet
        return previous_revision(workload, snapshot)
    if ready_pods or any(_has_had_predecessor(pod, newest, snapshot) for pod in pods):
        return newest
    return older[0] if older else None


def _has_had_predecessor(pod: Pod, revision: Revision, snapshot: Snapshot) -> bool:
    """Return whether an earlier pod of the same revision seems to have used this pod's claim."""
    seconds_after_revision = seconds_between(
        revision.metadata.creation_timestamp, pod.metadata.creation_timestamp
    )
    return seconds_after_revision > _REPLACED_SECONDS and has_older_claim(pod, snapshot)


def has_older_claim(pod: Pod, snapshot: Snapshot) -> bool:
    """Return whether a bound claim of the pod is too old to have been created for this pod."""
    claims = (snapshot.all(PersistentVolumeClaim)[key] for key, _ in bound_volumes(pod, snapshot))
    times = (claim.metadata.creation_timestamp for claim in claims)
    created = pod.metadata.creation_timestamp
    return any(seconds_between(time, created) > CONTROLLER_SECONDS for time in times)
