"""Finds the workloads that a set of manifests creates or changes.

Each becomes a `Target`: the workload after the deployment, compared with its version in the
cluster. A workload can be affected without having a manifest. For example, a changed autoscaler may
resize it, or Reloader may restart it because its ConfigMap changes.
"""

from collections.abc import Iterable, Iterator
from typing import cast

from kschedx.base.record import replace
from kschedx.changes.deploy.manifests.scaling import Scalers
from kschedx.changes.deploy.manifests.sync import Sync
from kschedx.changes.deploy.reloads import changes_data, workloads_reloaded_by
from kschedx.changes.deploy.target import (
    CHANGED,
    KINDS_WITH_PODS,
    NEW,
    SAME,
    SCALED,
    Target,
    difference_of,
    workloads_of,
)
from kschedx.model.api.meta import Object, with_facts
from kschedx.model.api.pod import Pod
from kschedx.model.api.validation import ValidationFault
from kschedx.model.api.workloads.job import CronJob
from kschedx.model.api.workloads.workload import (
    Scalable,
    Workload,
    runs_to_completion,
)
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.ownership import (
    Owner,
    template_source_of,
    unread_owner,
)
from kschedx.model.cluster.workloads.revisions import with_restart
from kschedx.model.snapshot.admission.defaults import apply_defaults, with_referenced_template
from kschedx.model.snapshot.admission.field_owners import applying_tool
from kschedx.model.snapshot.admission.unread_fields import with_unread_fields_of
from kschedx.model.snapshot.coverage import ABSENT
from kschedx.model.snapshot.kinds import ROLLED_OUT
from kschedx.model.snapshot.snapshot import Snapshot, key_of
from kschedx.replay.apiserver.write import Refused


def find_targets(sync: Sync, others: Iterable[Target] = ()) -> tuple[Target, ...]:
    """Return a target for each workload and bare pod that the manifests write or affect.

    `others` are further targets to include. The result is sorted by Argo CD's sync wave, and then
    by position in the files.
    """
    manifests = sync.manifests
    workloads = [
        _target_of_manifest(manifest, sync)
        for kind in KINDS_WITH_PODS
        for manifest in manifests.applied_objects.all(kind).values()
    ]
    workloads = list(_with_referenced_templates(workloads, sync.stored))
    workloads = [
        replace(target, unread_controller=unread_owner(target.item, sync.stored))
        for target in _apply_autoscalers(workloads, Scalers(sync))
    ]
    workloads = _add_reloader_restarts(workloads, sync)
    workloads += (*_next_jobs(sync), *others)
    positions = {
        (kind.kind_name, key): position
        for position, (kind, key) in enumerate(manifests.all_objects.sources)
    }

    def sort_key(target: Target) -> tuple[int, int]:
        _phase, wave = manifests.sync_phase_and_wave(target.shown_name.as_tuple)
        return wave, positions.get(_kind_and_key(target.shown_name), 0)

    return tuple(sorted(workloads, key=sort_key))


def _with_referenced_templates(written: list[Target], stored: Snapshot) -> Iterator[Target]:
    """Yield the targets, with the pod templates filled in that they take from other workloads.

    For example, an Argo Rollout with `workloadRef` uses the template of a Deployment. A stored
    workload becomes a target too if the manifests change the template that it uses.
    """
    place_by_owner = {target.owner: target.place for target in written}
    stored_workloads = (item for kind in ROLLED_OUT for item in stored.all(kind).values())
    referring = [
        Target(item, item, ObjectName.of(item), place_by_owner.get(source), SAME)
        for item in stored_workloads
        if Owner.of(item) not in place_by_owner and (source := template_source_of(item))
    ]
    after = stored.with_objects(workloads_of(written))
    for target in (*written, *referring):
        item = target.workload and with_referenced_template(target.workload, after)
        # A stored workload whose template stays the same takes neither branch, and is dropped.
        if item is not None and item != target.item:
            yield replace(target, item=item, difference=difference_of(target.before, item))
        elif target.owner in place_by_owner:
            yield target


def _add_reloader_restarts(written: list[Target], sync: Sync) -> list[Target]:
    """Return the targets, with the rollouts that Reloader starts for changed ConfigMaps or Secrets.

    A workload that is new or rolls out anyway stays as it is.
    """
    by_owner = {target.owner: target for target in written}
    cluster = sync.stored.with_objects(workloads_of(written))
    for write in filter(changes_data, sync.writes.values()):
        for item in workloads_reloaded_by(write, cluster):
            place = sync.manifests.documents[write.name.as_tuple].source
            target = by_owner.get(Owner.of(item))
            if target is None:
                target = Target(item, item, ObjectName.of(item), place, SAME)
            if target.difference in (SAME, SCALED):
                restarted = with_restart(item)
                by_owner[target.owner] = replace(
                    target, item=restarted, difference=CHANGED, reloaded_for=write.name
                )
    return list(by_owner.values())


def _kind_and_key(name: ObjectName) -> tuple[str, str]:
    return name.kind, f"{name.namespace}/{name.name}"


def _target_of_manifest(manifest: Object, sync: Sync) -> Target:
    """Compare the manifest of a workload or a bare pod with its object in the cluster."""
    before = sync.stored.get(type(manifest), key_of(manifest))
    write = sync.write_of(manifest)
    name = ObjectName.of(manifest)
    place = sync.manifests.source(manifest)
    if write is None and before is not None:  # the deploy tool skips this manifest
        return Target(before, before, name, place, SAME)
    problems = write.validation.refusals if write else []
    # COMBINATION: a value conflicts with the stored object, or with the workload's other settings.
    refused = tuple(problem for problem in problems if problem.fault is ValidationFault.COMBINATION)
    if write is None or write.before.typed_object is None or before is None:
        # The object is new, or the tool deletes it and creates it again.
        item = apply_defaults(manifest, sync.release)
        if isinstance(item, Workload) and write and isinstance(write.after.typed_object, Workload):
            item = item.with_templates_of(write.after.typed_object)
            item = with_facts(item, links=write.after.typed_object.metadata.facts.links)
        earlier = ABSENT if before else sync.stored.find(type(manifest), key_of(manifest))
        return Target(item, earlier, name, place, NEW, refused, replaced_object=before)
    # An update gives no new pod to a bare pod, nor to a Job if the update is refused.
    keeps_pods = runs_to_completion(before) and (problems or isinstance(before, Pod))
    item = write.item if write.changes_spec and not keeps_pods else before
    has_conflict = any(problem.fault is ValidationFault.CONFLICT for problem in problems)
    return Target(
        item,
        before,
        name,
        place,
        difference_of(before, item),
        refused,
        overwritten_fields=tuple(
            field.removeprefix("spec.") for field in write.validation.overwritten_fields
        ),
        # The name of the apply that fails on the conflict, such as "helm upgrade"; empty if none.
        conflicting_command=applying_tool(sync.field_owners(before)).stops_at_conflicts
        if has_conflict
        else "",
    )


def _apply_autoscalers(written: list[Target], scalers: Scalers) -> Iterator[Target]:
    """Yield the targets, each with the number of replicas at which its autoscaler settles.

    A stored workload becomes a target too if an autoscaler of the manifests changes its size.
    """
    yield from (_apply_autoscaler(target, scalers) for target in written)
    owners = {target.owner for target in written}
    for item, place in scalers.stored_workloads():
        target = Target(item, item, ObjectName.of(item), place, SAME)
        if target.owner in owners:
            continue
        scaled = _apply_autoscaler(target, scalers)
        if scaled.item is not item:
            yield scaled


def _apply_autoscaler(target: Target, scalers: Scalers) -> Target:
    """Return a target with the number of replicas at which its autoscaler, if any, settles."""
    item = target.item
    before = target.stored
    if not isinstance(item, Scalable):
        return target
    scaling = scalers.scaling(item, before or target.replaced_object)
    if scaling is None or scaling.final_replicas == item.replicas:
        return replace(target, scaling=scaling)
    sized: Object = item.with_replicas(scaling.final_replicas)
    if before is not None and sized == before:
        sized = before  # `difference_of` and others recognize an unchanged workload by identity
    return replace(
        target, item=sized, difference=difference_of(target.before, sized), scaling=scaling
    )


def _next_jobs(sync: Sync) -> Iterator[Target]:
    """Yield the next Job of each CronJob that is not suspended."""
    for manifest in sync.manifests.cron_jobs:
        if manifest.spec.suspend:
            continue
        write = sync.write_of(manifest)
        cron_job = manifest
        if write and write.after.typed_object and not isinstance(write, Refused):
            # The merged version also has the fields that only the cluster states.
            cron_job = cast("CronJob", write.after.typed_object)
        job = apply_defaults(cron_job.next_run(), sync.release)
        job = with_unread_fields_of(job, cron_job, sync.stored.before_changes or sync.stored)
        place = sync.manifests.source(manifest)
        stored = sync.stored.get(CronJob, key_of(manifest))
        yield Target(job, ABSENT, ObjectName.of(manifest), place, NEW, stored_cron_job=stored)
