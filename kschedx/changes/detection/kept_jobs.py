"""Which Jobs of a namespace still exist when a CronJob runs next?

That decides whether a ResourceQuota admits the next run. A finished Job counts for count/jobs.batch
until it is deleted. So do its pods for count/pods, and the claims of their ephemeral volumes.
kschedx reads no schedule, so it cannot tell whether a Job that is going to be deleted is gone in
time.
"""

from collections.abc import Collection

from kschedx.base.nested_values import value_at
from kschedx.model.api.workloads.job import NEXT_RUN_SUFFIX, Job
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.workloads.ownership import Owner, owner_of
from kschedx.replay.simulate.world import World


def jobs_in(world: World, namespace: str) -> list[Workload]:
    """Return the Jobs of a namespace, without those that kschedx makes up for a next run."""
    return [
        item
        for owner, item in world.store.workloads.items()
        if owner.kind == Job.kind_name and owner.namespace == namespace
        if not owner.name.endswith(NEXT_RUN_SUFFIX)
    ]


def is_job_kept(job: Workload, world: World, with_new_limits: Collection[Owner]) -> bool:
    """Return whether it is known that nothing deletes a Job before the next run.

    `with_new_limits` has the CronJobs whose history limits the change sets.
    """
    document = world.snapshot.original_document(
        job
    )  # None if the input lacks some fields, such as the TTL
    if document is None or job.metadata.deletion_timestamp:
        return False
    if value_at(document, "spec.ttlSecondsAfterFinished") is not None:
        return False
    owner = owner_of(job.metadata)
    if owner is None:
        return True
    # When a Job ends, its CronJob deletes it or an older one if the history is full.
    return job.has_ended and owner not in with_new_limits
