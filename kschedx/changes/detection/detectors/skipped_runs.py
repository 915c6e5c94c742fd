"""Detects the CronJobs that skip every run, because an earlier Job does not start.

An audit tests all CronJobs, and a change those that it writes: their new spec would never run.
"""

from collections.abc import Iterator
from typing import Final

from kschedx.changes.detection.facts import JobHoldsCronJob
from kschedx.changes.detection.next_pod import ScaleUps
from kschedx.changes.detection.result import ChangeResult
from kschedx.changes.scenarios.summary import Summary
from kschedx.changes.verdicts.origin import RiskOrigin
from kschedx.changes.verdicts.risk import Doubt, Issue, Risk, RiskCode, RiskTopic
from kschedx.model.api.storage import PersistentVolumeClaim
from kschedx.model.api.workloads.job import CronJob, Job
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.apiserver.write import Refused, Write
from kschedx.rows.row import Label, Row
lazy from kschedx.changes.detection.held_cron_jobs import ActiveJob, jobs_without_end

_ABOUT: Final = "active Job"


def detect(change: ChangeResult) -> Iterator[Issue]:
    """Yield a risk for each CronJob that a stuck Job holds back, or a doubt if one may."""
    # Without a real cluster, no earlier Job is known.
    if change.before.is_invented or not (cron_jobs := _tested_cron_jobs(change)):
        return
    scale_ups = ScaleUps(change.world)
    for cron_job in cron_jobs:
        name = ObjectName.of(cron_job)
        for active in jobs_without_end(cron_job, change.world, change.control_plane, scale_ups):
            if active.obstacle:
                origin = _describe(cron_job, active, active.obstacle, change)
                yield Risk.of(RiskCode.SIDE_EFFECT, RiskTopic.ALREADY_FAILING, origin)
            elif active.is_undecided:
                headline = f"{name} skips its runs until Job {active.job.name} ends"
                why = "it is not known whether the pod of that Job gets a node"
                yield Doubt.of(RiskOrigin(name, headline, why, about=_ABOUT))


def _tested_cron_jobs(change: ChangeResult) -> list[CronJob]:
    if scope := change.options.audit:
        # If the next Job could not start either, the deletion of this one is no fix yet.
        failing = change.next_cron_job_runs.newly_failing if change.next_cron_job_runs else {}
        stored = {ObjectName.of(item): item for item in change.before.all(CronJob).values()}
        return [stored[name] for name in sorted(stored.keys() - failing) if scope.covers(name)]
    writes = [
        write
        for write in change.writes
        if write.name.kind == CronJob.kind_name and not isinstance(write, Refused)
    ]
    counts_all = change.options.reports_existing_problems
    names = {write.name for write in writes if counts_all or _may_change_runs(write)}
    remaining = change.world.snapshot.all(CronJob)
    return [remaining[name.key] for name in sorted(names) if name.key in remaining]


def _may_change_runs(write: Write) -> bool:
    sections = {change.path[0] for change in write.changes}
    return not write.is_unchanged and sections != {"metadata"}


def _describe(
    cron_job: CronJob, active: ActiveJob, obstacle: Summary, change: ChangeResult
) -> RiskOrigin:
    name = ObjectName.of(cron_job)
    job = active.job
    why = (
        "concurrencyPolicy Forbid waits for that Job, which keeps its template and has no deadline"
    )
    facts = JobHoldsCronJob(
        job.name,
        has_begun=bool(job.status.succeeded or job.status.failed),
        owns_data=_owns_data(job, active.world.snapshot),
        may_recur=active.has_failed_start and _images(job) == _images(cron_job),
        follows_change=change.options.audit is None,
    )
    return RiskOrigin(
        name,
        f"{name} skips every run, because Job {job.name} does not start",
        obstacle.cause,
        (Row(Label.WHY, why), *map(Row.as_detail, obstacle.rows)),
        facts=facts,
        about=_ABOUT,
    )


def _owns_data(job: Job, cluster: Snapshot) -> bool:
    """Return whether the garbage collector would delete a bound claim together with the Job."""
    claims = cluster.in_namespace(PersistentVolumeClaim, job.namespace).values()
    owners = (
        owner
        for claim in claims
        if claim.spec.volume_name
        for owner in claim.metadata.owner_references
    )
    return any((owner.kind, owner.name) == (job.kind_name, job.name) for owner in owners)


def _images(item: Job | CronJob) -> set[str]:
    spec = item.template.spec
    return {container.image for container in (*spec.init_containers, *spec.containers)}
