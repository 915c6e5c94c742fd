"""Makes a `Target` of each workload in the manifests."""

from collections.abc import Iterable, Iterator
from typing import cast

from kschedx.base.record import replace
from kschedx.changes.deploy.manifests.scaling import Scalers
from kschedx.changes.deploy.manifests.sync import Sync
from kschedx.changes.deploy.reloads import changes_data, reloaded_by
from kschedx.changes.deploy.target import (
    CHANGED,
    NEW,
    SAME,
    SCALED,
    WITH_PODS,
    Target,
    difference_of,
    workloads_of,
)
from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod
from kschedx.model.api.validation import ValidationFault
from kschedx.model.api.workloads.job import CronJob
from kschedx.model.api.workloads.workload import (
    Scalable,
    Workload,
    runs_to_completion,
)
from kschedx.model.cluster.ownership import (
    Owner,
    template_source_of,
    unread_owner,
)
from kschedx.model.cluster.references import ObjectName
from kschedx.model.cluster.revisions import with_restart_annotation
from kschedx.model.snapshot.admission.defaults import apply_defaults, with_referenced_template
from kschedx.model.snapshot.admission.unread_fields import with_unread_fields_of
from kschedx.model.snapshot.kinds import ROLLED_OUT
from kschedx.model.snapshot.snapshot import Snapshot, key_of


def targets(sync: Sync, others: Iterable[Target] = ()) -> tuple[Target, ...]:
    """Return the workloads and bare pods of the manifests, and `others`, by wave and place."""
    manifests = sync.manifests
    workloads = [
        _target(manifest, sync)
        for kind in WITH_PODS
        for manifest in manifests.objects.all(kind).values()
    ]
    workloads = list(_with_referenced_templates(workloads, sync.stored))
    workloads = [
        replace(target, unread=unread_owner(target.item, sync.stored))
        for target in _autoscaled(workloads, Scalers(sync))
    ]
    workloads = _with_reloaded(workloads, sync)
    workloads += (*_next_jobs(sync), *others)
    places = {(kind.kind_name, key): n for n, (kind, key) in enumerate(manifests.written.sources)}

    def order(target: Target) -> tuple[int, int]:
        return manifests.wave(target.shown.parts)[1], places.get(_key(target.shown), 0)

    return tuple(sorted(workloads, key=order))


def _with_referenced_templates(written: list[Target], stored: Snapshot) -> Iterator[Target]:
    """Yield the targets, with the templates that workloads take from others, as by `workloadRef`.

    A stored workload becomes a target too if the manifests change the template that it uses.
    """
    places = {target.owner: target.place for target in written}
    referring = (item for kind in ROLLED_OUT for item in stored.all(kind).values())
    others = [
        Target(item, item, ObjectName.of(item), places.get(source), SAME)
        for item in referring
        if Owner.of(item) not in places and (source := template_source_of(item))
    ]
    after = stored.with_objects(workloads_of(written))
    for target in (*written, *others):
        item = target.workload and with_referenced_template(target.workload, after)
        if item is not None and item != target.item:
            yield replace(target, item=item, change=difference_of(target.before, item))
        elif target.owner in places:
            yield target


def _with_reloaded(written: list[Target], sync: Sync) -> list[Target]:
    """Add the restarts by Reloader, unless a workload rolls out anyway."""
    found = {target.owner: target for target in written}
    cluster = sync.stored.with_objects(workloads_of(written))
    for write in (each for each in sync.writes.values() if changes_data(each)):
        for item in reloaded_by(write, cluster):
            place = sync.manifests.documents[write.name.parts].source
            target = found.get(Owner.of(item)) or Target(
                item, item, ObjectName.of(item), place, SAME
            )
            if target.change in (SAME, SCALED):
                restarted = with_restart_annotation(item)
                found[target.owner] = replace(
                    target, item=restarted, change=CHANGED, reload=write.name
                )
    return list(found.values())


def _key(name: ObjectName) -> tuple[str, str]:
    return name.kind, f"{name.namespace}/{name.name}"


def _target(manifest: Object, sync: Sync) -> Target:
    before = sync.stored.get(type(manifest), key_of(manifest))
    write = sync.write_of(manifest)
    name = ObjectName.of(manifest)
    place = sync.manifests.source(manifest)
    if write is None and before is not None:
        return Target(before, before, name, place, SAME)
    problems = write.refusals if write else []
    refused = tuple(each for each in problems if each.fault is ValidationFault.COMBINATION)
    if write is None or write.old is None or before is None:
        item = apply_defaults(manifest, sync.release)
        if isinstance(item, Workload) and write and isinstance(write.new, Workload):
            item = item.with_templates_of(write.new)
        return Target(item, None, name, place, NEW, refused, replaces=before)
    keeps_pods = runs_to_completion(before) and (problems or isinstance(before, Pod))
    item = write.item if write.changes_spec and not keeps_pods else before
    stops = any(each.fault is ValidationFault.CONFLICT for each in problems)
    return Target(
        item,
        before,
        name,
        place,
        difference_of(before, item),
        refused,
        tuple(field.removeprefix("spec.") for field in write.overwrites),
        sync.owners(before).deploy_tool.stops_at_conflicts if stops else "",
    )


def _autoscaled(written: list[Target], scalers: Scalers) -> Iterator[Target]:
    """Yield the targets, each with the number of replicas at which its autoscaler ends.

    A stored workload becomes a target too if an autoscaler of the manifests changes its size.
    """
    yield from (_scaled(target, scalers) for target in written)
    owners = {target.owner for target in written}
    for item, place in scalers.stored_workloads():
        target = Target(item, item, ObjectName.of(item), place, SAME)
        if target.owner not in owners and (target := _scaled(target, scalers)).item is not item:
            yield target


def _scaled(target: Target, scalers: Scalers) -> Target:
    item = target.item
    before = target.before
    if not isinstance(item, Scalable):
        return target
    scaling = scalers.scaling(item, before or target.replaces)
    if scaling is None or scaling.final == item.replicas:
        return replace(target, scaling=scaling)
    sized: Object = item.with_replicas(scaling.final)
    if before is not None and sized == before:
        sized = before
    return replace(target, item=sized, change=difference_of(before, sized), scaling=scaling)


def _next_jobs(sync: Sync) -> Iterator[Target]:
    """Yield the next Job of each CronJob that is not suspended."""
    for manifest in sync.manifests.cron_jobs:
        if manifest.spec.suspend:
            continue
        write = sync.write_of(manifest)
        cron_job = manifest
        if write and write.new and not write.refusals:
            # The merged version also has the fields that only the cluster states.
            cron_job = cast("CronJob", write.new)
        job = apply_defaults(cron_job.next_run(), sync.release)
        job = with_unread_fields_of(job, cron_job, sync.stored.as_read or sync.stored)
        place = sync.manifests.source(manifest)
        stored = sync.stored.get(CronJob, key_of(manifest))
        yield Target(job, None, ObjectName.of(manifest), place, NEW, stored_cron_job=stored)
