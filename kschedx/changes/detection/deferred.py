"""The objects of a script that get their pods only when another controller acts on them.

These are the next Job of a CronJob, the resources of operators, and what waits in a queue of Kueue
or Volcano. Their pods are placed all at once, in the cluster as the script leaves it.
"""

from collections.abc import Collection

from kschedx.base.record import replace
from kschedx.base.words import join_few_names
from kschedx.changes.deploy.manifests.plan import (
    delete_objects,
    plan_writes,
    without_pods_of,
)
from kschedx.changes.deploy.manifests.simulated import ManifestApply
from kschedx.changes.deploy.simulated import SimulatedScript
from kschedx.changes.detection.manifests import with_workloads
from kschedx.changes.detection.new_pods.analysis import NewPodAnalysis
from kschedx.changes.detection.result import ChangeResult
from kschedx.changes.verdicts.risk import origin_of
from kschedx.model.api.workloads.job import Job
from kschedx.model.api.workloads.workload import PodOwner
from kschedx.model.cluster.workload import jobs_of
from kschedx.model.snapshot.kinds import BY_TYPE, KUEUE
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.apiserver.write import Write


def with_deferred(result: ChangeResult, script: SimulatedScript) -> ChangeResult:
    """Return the result of a script with the risks, doubts and limits of those objects."""
    plane = result.plane
    queues = {w.name: w for w in result.writes if w.new and BY_TYPE[type(w.new)] in KUEUE}
    writes = {**queues, **script.deferred}
    cluster = _without(writes.values(), script.result.snapshot)
    if all(isinstance(w.item, PodOwner) and w.item.runs_on_schedule for w in writes.values()):
        # A Job that the script starts by hand ends before the next scheduled one.
        first = script.scenario.snapshot.all(Job)
        started = [job for key, job in cluster.all(Job).items() if job is not first.get(key)]
        # So does a run that is under way.
        cron_jobs = (write.item for write in writes.values() if isinstance(write.item, PodOwner))
        runs = [job for item in cron_jobs for job in jobs_of(item, cluster) if not job.has_ended]
        cluster = without_pods_of([*started, *runs], cluster)
    plan = plan_writes(writes, cluster, plane.server)
    options = replace(result.options, before=result.before)
    analysis = NewPodAnalysis(ManifestApply.of(plan, plane).simulate(), options)
    issues = with_workloads(analysis).issues
    failing = {origin_of(each).object for each in issues if each.topic.stops_pods}
    notes = plan.limits(failing)
    refused = result.next_runs.refused_anyway if result.next_runs else ()
    if waiting := list(dict.fromkeys((*analysis.without_room_anyway, *refused))):
        names = join_few_names(list(map(str, waiting)))
        notes = (f"a run of {names} has no room now, with or without this change", *notes)
    return replace(result, of_parts=issues, notes=notes, without_room_anyway=waiting)


def _without(writes: Collection[Write], cluster: Snapshot) -> Snapshot:
    """Return the cluster with the objects as they were before the script."""
    created = [write.item for write in writes if write.old is None]
    cluster = delete_objects(without_pods_of(created, cluster), created)
    return cluster.with_objects(filter(None, (write.old for write in writes)))
