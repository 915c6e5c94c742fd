"""Finds the workloads that get a new pod through a change, whether it writes them or not.

A drain writes no workload, yet each evicted pod is replaced. What only a new pod meets, such as
admission or a full node, matters for exactly these workloads.
"""

from typing import cast

from kschedx.changes.deploy.target import SAME, Target
from kschedx.changes.detection.result import ChangeResult
from kschedx.model.api.meta import Object
from kschedx.model.api.workloads.job import CronJob
from kschedx.model.api.workloads.workload import PodOwner
from kschedx.model.cluster.workloads.ownership import (
    Owner,
    pods_of,
    template_of,
    wants_pods,
)
from kschedx.model.cluster.workloads.revisions import is_of_revision
from kschedx.model.cluster.workloads.rollbacks import restored_revision, revision_named
from kschedx.model.snapshot.snapshot import Snapshot


def targets_with_new_pods(change: ChangeResult) -> list[Target]:
    """Return the workloads and bare pods that need a place, whether they are written or not."""
    world = change.world
    written = {target.owner: target for target in change.targets}
    as_read = change.before.before_changes or change.before
    targets = {owner: each for owner, each in written.items() if needs_new_pod(each, as_read)}
    # A pod that replaces a stopped one needs room too: a waiting pod elsewhere can take its place.
    items: dict[Owner, Object] = {Owner.of(item): item for item in change.may_roll_out}
    for event in world.events[world.events_at_start :]:
        if event.code in ("created", "arrived", "bound"):
            if event.workload is None:
                pod = event.pod.pod
                if event.code == "bound":
                    pod = pod.with_spec(node_name="")  # the simulation has chosen that node
                items.setdefault(Owner.of(pod), pod)
            elif (workload := world.store.workloads.get(event.workload)) is not None:
                items.setdefault(Owner.of(workload), workload)
    # A workload may be written under another name, as a CronJob is for its next Job.
    written = {pods.target.owner: pods.target for pods in change.new_pods}
    for owner, item in items.items():
        old = world.initial.store.workloads.get(owner)
        target = written.get(owner) or Target.in_cluster(item, old, change.before)
        if target.stored_cron_job is None:
            targets.setdefault(owner, target)
    return list(targets.values())


def needs_new_pod(target: Target, cluster: Snapshot) -> bool:
    """Return whether the write of a workload makes its controller create a pod."""
    if target.refused_fields:
        return False
    if target.stored_cron_job is not None:  # its runs go on as before, unless their pods change
        return template_of(as_run(target.stored_cron_job)).spec != target.template.spec
    has_pods = wants_pods(target.item)
    return target.difference != SAME and has_pods and not _has_its_pods(target, cluster)


def _has_its_pods(target: Target, cluster: Snapshot) -> bool:
    """Return whether a workload returns to a revision whose Ready pods are all that it wants."""
    item = target.workload
    if item is None or not item.uses_replica_sets:
        return False
    revision = revision_named(restored_revision(item), item, cluster)
    if revision is None:
        return False
    ready = (pod for pod in pods_of(cluster, item) if pod.ready and not pod.terminating)
    return sum(is_of_revision(pod, revision) for pod in ready) >= item.replicas


def as_run(item: Object) -> Object:
    """Return the Job of a CronJob's next run, and any other workload as it is."""
    is_scheduled = isinstance(item, PodOwner) and item.runs_on_schedule
    return cast("CronJob", item).next_run() if is_scheduled else item
