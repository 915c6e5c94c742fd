"""Simulates the scheduling of the new Volcano jobs in the manifests: would they start?

Volcano starts a job only if enough of its pods fit at once, so these pods cannot be placed one by
one. The pods of all other workloads are scheduled first. Then all jobs are scheduled together in
one session, which is one scheduling cycle of Volcano.
"""

from collections.abc import Sequence

from kschedx.base.record import Record
from kschedx.base.words import join_names
from kschedx.changes.deploy.manifests.simulated import SimulatedApply
from kschedx.diagnosis.gangs import GroupExplanation, explain_group
from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod
from kschedx.model.api.volcano import PodGroup, VolcanoJob
from kschedx.model.cluster.scheduling.pod_groups import (
    MAX_PODS_PER_TASK,
    group_of_new_job,
    pods_of_job,
    unread_kinds,
)
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.snapshot.snapshot import key_of
from kschedx.replay.engine.scheduler import Ability


class VolcanoJobOutcome(Record):
    """Volcano's decision about one new job."""

    name: ObjectName
    group: GroupExplanation | None
    """Volcano's decision about the job's PodGroup, or None if the decision is unknown."""
    unknown_reason: str = ""
    """Why the decision is unknown; empty if `group` has one."""

    @property
    def waits(self) -> bool:
        """Whether it is known that Volcano does not start the job."""
        return self.group is not None and self.group.state.is_problem


def schedule_new_jobs(
    jobs: Sequence[VolcanoJob], applied: SimulatedApply
) -> list[VolcanoJobOutcome]:
    """Simulate one Volcano scheduling cycle for all new jobs, and return each job's outcome."""
    cluster = applied.world.cluster
    server = applied.control_plane.server
    # Create what Volcano's job controller would: a PodGroup for each job, and its pods.
    objects: list[Object] = []
    oversized: set[ObjectName] = set()
    for job in jobs:
        group = PodGroup(metadata=job.metadata)
        pods = list(pods_of_job(job, group, cluster.snapshot, server))
        group = group_of_new_job(job, [cluster.view(pod) for pod in pods])
        objects += [group, *pods]
        # `pods_of_job` has a limit. Volcano would seem to wait for the pods that it leaves out.
        largest_task = max((task.replicas for task in job.spec.tasks), default=0)
        if min(largest_task, group.spec.min_member) > MAX_PODS_PER_TASK:
            oversized.add(ObjectName.of(job))
    first_pod = next(item for item in objects if isinstance(item, Pod))
    scheduler = applied.control_plane.scheduler_for(first_pod)
    reason = ""
    if Ability.BATCH not in scheduler.abilities:
        reason = f"{scheduler.name} cannot {Ability.BATCH.value}"
    elif unread := unread_kinds(cluster.snapshot):
        reason = f"no {join_names(unread)} objects were read"
    if reason:
        return [VolcanoJobOutcome(ObjectName.of(job), None, reason) for job in jobs]
    cluster = cluster.with_objects(objects)
    batch = scheduler.run_batch_session(cluster)

    def outcome_of(job: VolcanoJob) -> VolcanoJobOutcome:
        name = ObjectName.of(job)
        if name in oversized:
            why = f"only {MAX_PODS_PER_TASK:,} pods of a task are simulated, and its gang is larger"
            return VolcanoJobOutcome(name, None, why)
        return VolcanoJobOutcome(name, explain_group(batch.groups[key_of(job)], batch, cluster))

    return list(map(outcome_of, jobs))
