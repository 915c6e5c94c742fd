"""Checks the objects of a script that get their pods only later, from another controller.

These "deferred" objects are CronJobs, the custom resources of operators, and whatever waits in a
queue of Kueue or Volcano. For example, `kubectl set resources cronjob/backup` starts no pod, but
the user wants to know whether the next Job will fit. So the objects are written once more, like
manifests, to the cluster as the script leaves it, and their pods are placed all at once.
"""

from collections.abc import Collection, Iterable, Iterator

from kschedx.base.record import replace
from kschedx.base.words import join_few_names
from kschedx.changes.deploy.manifests.plan import delete_objects, without_pods_of
from kschedx.changes.deploy.manifests.planning import plan_writes
from kschedx.changes.deploy.manifests.simulated import ManifestApply
from kschedx.changes.deploy.simulated import SimulatedScript
from kschedx.changes.deploy.target import CHANGED, Target
from kschedx.changes.detection.manifests import assess_workloads
from kschedx.changes.detection.new_pods.analysis import NewPodAnalysis
from kschedx.changes.detection.result import ChangeResult
from kschedx.changes.verdicts.doubt_subject import Uncertainty
from kschedx.changes.verdicts.risk import Doubt, origin_of
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.job import Job
from kschedx.model.api.workloads.workload import PodOwner, Workload
from kschedx.model.cluster.workloads.pod_counts import jobs_of
from kschedx.model.snapshot.kinds import BY_TYPE, KUEUE
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.apiserver.write import Write


def with_deferred_objects(result: ChangeResult, script: SimulatedScript) -> ChangeResult:
    """Return the result of a script, with the risks, doubts and notes of its deferred objects."""
    plane = result.control_plane
    kueue_writes = {
        write.name: write
        for write in result.writes
        if write.after.typed_object and BY_TYPE[type(write.after.typed_object)] in KUEUE
    }
    writes = {**kueue_writes, **script.deferred_writes}
    cluster = _undo_writes(writes.values(), script.result.snapshot)
    items = (write.item for write in writes.values())
    if all(isinstance(item, PodOwner) and item.runs_on_schedule for item in items):
        # Only CronJobs are left to check. A Job that the script starts by hand is taken to end
        # before the next scheduled one, and so is a Job of these CronJobs that is running now.
        old_jobs = script.scenario.snapshot.all(Job)
        started = [job for key, job in cluster.all(Job).items() if job is not old_jobs.get(key)]
        cron_jobs = (write.item for write in writes.values() if isinstance(write.item, PodOwner))
        running = [job for item in cron_jobs for job in jobs_of(item, cluster) if not job.has_ended]
        cluster = without_pods_of([*started, *running], cluster)
    plan = plan_writes(writes, cluster, plane.server)
    # The plan is made while these pods exist, because they show what their operator adds to pods.
    deleted_pods = tuple(
        pod for end in script.command_ends for pod in end.request.deferred_deletions
    )
    if deleted_pods:
        plan = replace(plan, pruned=deleted_pods)
    # The script's result lists the obstacles, since only it knows the command to blame for each.
    options = replace(result.options, before=result.before, lists_obstacles=False)
    analysis = NewPodAnalysis(ManifestApply.of(plan, plane).simulate(), options)
    deferred = assess_workloads(analysis)
    issues = deferred.issues
    failing = {origin_of(issue).object for issue in issues if issue.topic.prevents_scheduling}
    rolled_out = [target for target in plan.targets if target.difference == CHANGED]
    issues = (*issues, *_doubts_about_waits(deleted_pods, rolled_out))
    notes = plan.notes_on_limits(failing)
    refused_anyway = result.next_cron_job_runs.refused_anyway if result.next_cron_job_runs else ()
    # Those that lack a node are named before those that lack quota.
    placed = sorted(deferred.placed_pods, key=lambda pods: not pods.without_node)
    had_no_room = (pods.name for pods in placed if pods.had_no_room)
    without_room = list(dict.fromkeys((*had_no_room, *refused_anyway)))
    if without_room:
        names = join_few_names(list(map(str, without_room)))
        notes = (f"a run of {names} has no room now, with or without this change", *notes)
    return replace(
        result,
        issues_of_parts=issues,
        rolled_out_later=[target.owner for target in rolled_out],
        notes=notes,
        without_room_anyway=without_room,
        without_pods=[
            change.shown_name
            for change in plan.resource_changes
            if not (change.target or change.stages or change.why_unchecked)
        ],
    )


def _doubts_about_waits(
    deleted_pods: Iterable[Pod], rolled_out: Iterable[Target]
) -> Iterator[Doubt]:
    """Yield a doubt for each pod that is deleted after a wait for a revision that may not come."""
    replaced = {
        f"{target.item.namespace}/{pod.name}"
        for target in rolled_out
        if isinstance(target.item, Workload)
        for pod in target.item.named_pods
    }
    for pod in deleted_pods:
        if pod.key not in replaced:
            yield Doubt(
                f"pod {pod.key} may get no new revision, for which the script waits",
                subject=Uncertainty.NEW_REVISION.of(pod.key),
            )


def _undo_writes(writes: Collection[Write], cluster: Snapshot) -> Snapshot:
    """Return the cluster with the written objects as they were before the script."""
    created = [write.item for write in writes if write.before.typed_object is None]
    cluster = delete_objects(without_pods_of(created, cluster), created)
    return cluster.with_objects(filter(None, (write.before.typed_object for write in writes)))
