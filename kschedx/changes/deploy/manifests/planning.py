"""Works out which objects a deploy tool writes and deletes when it applies a change of manifests.

The result is an `ApplyPlan`. Most of the work is about pruning: an object that was applied last,
and that the new manifests lack, is deleted by Helm, may be deleted by Argo CD or Flux, and can be
protected by an annotation. What was applied last is known from the "base", the old manifests that
the user gives with --base, or else from the annotations of a Helm release in the cluster.

A tool that `remembers_releases`, such as Helm, records what it has applied. `change.prune` and
`change.server_side` are None if the user has not said whether the apply does so.
`removes_if_owner_unknown` is the `assume_removal` of `plan_apply`.
"""

from collections.abc import Iterator, Mapping, Sequence
from typing import Final

from kschedx.base.record import replace
from kschedx.changes.deploy.helm.release_objects import UNSEEN_KINDS_NOTE, objects_of_release
from kschedx.changes.deploy.manifests.plan import ApplyPlan, ManifestChange, UncheckedInput
from kschedx.changes.deploy.manifests.scaling import stored_scalers
from kschedx.changes.deploy.manifests.sync import Sync, as_named
from kschedx.changes.deploy.manifests.targets import find_targets
from kschedx.input.files.hooks import HookRules
from kschedx.input.files.manifests import Manifests
from kschedx.model.api.core import Namespace, Service
from kschedx.model.api.horizontal_autoscaler import HorizontalPodAutoscaler
from kschedx.model.api.meta import Object
from kschedx.model.api.node import Node
from kschedx.model.api.release import Release
from kschedx.model.api.saved_facts import FieldOwners
from kschedx.model.api.storage import PersistentVolume, PersistentVolumeClaim
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.ecosystem.deploy_tools import (
    ARGO_CD,
    UNKNOWN_TOOL,
    DeployTool,
    release_of,
)
from kschedx.model.ecosystem.tool_options import ARGO_CD_HOOK
from kschedx.model.snapshot.admission.field_owners import applying_tool, field_owners
from kschedx.model.snapshot.admission.object_options import ObjectOptions
from kschedx.model.snapshot.admission.requirements import CONFIG_KINDS
from kschedx.model.snapshot.admission.unread_fields import with_unknown_fields
from kschedx.model.snapshot.kinds import (
    APPLIED_WORKLOADS,
    BY_TYPE,
    OPERATOR_KINDS,
)
from kschedx.model.snapshot.snapshot import Snapshot, key_of
from kschedx.replay.apiserver.method import ApplyMode, WriteMethod
from kschedx.replay.apiserver.objects.version import Knowledge, Version
from kschedx.replay.apiserver.server import PROTECTED_NAMESPACES
from kschedx.replay.apiserver.write import Deleted, Write
from kschedx.replay.simulate.controllers.statefulset_claims import claims_deleted_with
lazy from kschedx.changes.deploy.operated.changes import resource_changes
lazy from kschedx.changes.deploy.operated.resource_change import ResourceChange

_KINDS_NEVER_PRUNED: Final = (Node, PersistentVolume)
"""The kinds whose deletion is not simulated."""


def notes_on_unseen_deletions(change: ManifestChange, cluster: Snapshot) -> Iterator[str]:
    """Yield a note that an upgrade of the Helm release may delete objects that are not known."""
    if change.release and _last_applied_objects(change, cluster):
        yield f"{UNSEEN_KINDS_NOTE}: kschedx try helm upgrade reads the installed release"
    elif change.release:
        yield f"no object of release {change.release} was found, so none is known to be deleted"


def plan_apply(
    change: ManifestChange, cluster: Snapshot, server: Release, *, assume_removal: bool = False
) -> ApplyPlan:
    """Work out which objects the change writes to the cluster, and which it deletes.

    `server` is the cluster's Kubernetes version. Sometimes it is unknown what happens to a field or
    object that the manifests lack. Set `assume_removal` to treat it as removed. Otherwise it is
    assumed to stay.
    """
    last_applied = _last_applied_objects(change, cluster)

    # The workloads in the cluster show which tool deploys them, and whether it does so server-side.
    stored = _stored_workloads((*change.manifests.items, *last_applied), cluster)
    owners = [field_owners(item, cluster) for item in stored]
    release = next(
        (owner for owner in owners if applying_tool(owner) is not UNKNOWN_TOOL), FieldOwners()
    )
    server_side = change.server_side
    if server_side is None and _has_left_server_side(stored, owners):
        server_side = False
    if server_side is not None:
        release = replace(release, server_side=server_side)

    # If the cluster shows no tool, a hook of Argo CD among the manifests does.
    hook_tool = applying_tool(release)
    if hook_tool is UNKNOWN_TOOL and any(
        ARGO_CD_HOOK.key in item.metadata.annotations for item in change.manifests.items
    ):
        hook_tool = ARGO_CD
    manifests = replace(
        change.manifests,
        hook_rules=HookRules(hook_tool, is_upgrade=bool(stored)),
        new_releases=_new_releases(change, stored),
    )

    method = WriteMethod(
        mode=ApplyMode.of(server_side=server_side),
        removes_if_owner_unknown=assume_removal,
        may_replace_variables=True,
    )
    sync = Sync(cluster, manifests, server, change.base, method, applying_tool(release))
    # The deletions are worked out on a plan that has no targets and no deletions yet.
    plan = ApplyPlan(cluster, manifests, sync, targets=(), release_owners=release, base=change.base)
    candidates = (*last_applied, *_dropped_scalers(change, last_applied, cluster))
    pruned = _pruned_objects(change, candidates, plan)
    return replace(
        _with_targets(plan, replace(sync, pruned=pruned)),
        pruned=pruned,
        unchecked=UncheckedInput.of(change),
        unread_deletions=tuple(_unread_deletions(change, plan)),
    )


def _stored_workloads(items: Sequence[Object], cluster: Snapshot) -> list[Object]:
    """Return the version in the cluster of each workload among `items` that exists."""
    stored: list[Object] = []
    for item in items:
        if not isinstance(item, APPLIED_WORKLOADS):
            continue
        workload = cluster.get(type(item), key_of(item))
        if workload is not None:
            stored.append(workload)
    return stored


def _new_releases(change: ManifestChange, stored: Sequence[Object]) -> set[str]:
    """Return the rendered deployers that have neither a stored workload nor a base."""
    manifests = change.manifests
    installed = {manifests.release_name_of(ObjectName.of(item).as_tuple) for item in stored}
    if change.base is not None:
        installed.update(deployer.name for deployer in change.base.deployers.values())
    return {deployer.name for deployer in manifests.deployers.values()} - installed


def plan_writes(
    writes: Mapping[ObjectName, Write], cluster: Snapshot, server: Release
) -> ApplyPlan:
    """Return the plan for writes that the simulated API server has accepted already."""
    items: list[Object] = []
    for write in writes.values():
        if BY_TYPE[type(write.item)].is_custom:
            item = with_unknown_fields(write.item, write.after.document)
            # The running pods already show the effect of the fields that an edit leaves alone.
            is_edit = write.requested_object is not None and write.requested_object.manifest is None
            old_document = write.before.document
            is_as_before = is_edit and item == with_unknown_fields(write.item, old_document)
            items.append(write.item if is_as_before else item)
        else:
            items.append(write.item)
    sync = Sync(cluster, Manifests(Snapshot().with_objects(items)), server, known_writes=writes)
    return _with_targets(ApplyPlan(cluster, sync.manifests, sync, ()), sync)


def plan_without_writes(manifests: Manifests, cluster: Snapshot) -> ApplyPlan:
    """Return a plan with only the workloads that the manifests would create.

    The manifests are not sent to the simulated API server, because validating them is slow.
    """
    sync = Sync(cluster, manifests, Release(), known_writes={})
    return _with_targets(ApplyPlan(cluster, manifests, sync, ()), sync)


def _with_targets(plan: ApplyPlan, sync: Sync) -> ApplyPlan:
    """Return `plan` with `sync`, and with the targets and custom resources that `sync` writes."""
    resources: tuple[ResourceChange, ...] = ()
    if any(plan.manifests.applied_objects.all(kind.type) for kind in OPERATOR_KINDS):
        resources = resource_changes(sync)
    operator_targets = filter(None, (resource.target for resource in resources))
    return replace(
        plan, sync=sync, resource_changes=resources, targets=find_targets(sync, operator_targets)
    )


def _has_left_server_side(stored: Sequence[Object], owners: Sequence[FieldOwners]) -> bool:
    """Return whether a Helm release that was applied server-side is now applied client-side.

    Its objects then show both methods: a client-side apply marks only the objects that it changes,
    whereas a server-side apply marks all.
    """
    is_one_release = len({release_of(item, item) for item in stored} - {""}) == 1
    modes = {owner.server_side for owner in owners if applying_tool(owner).remembers_releases}
    return is_one_release and modes >= {True, False}


def _last_applied_objects(change: ManifestChange, cluster: Snapshot) -> list[Object]:
    """Return the objects that were applied last.

    These are the base manifests, if the user gave any. Otherwise they are the objects in the
    cluster that belong to the same Helm release.
    """
    if change.base is not None:
        return [*change.base.items, *change.base.service_accounts]
    releases: set[tuple[str, str]] = set()
    for item in change.manifests.items:
        if name := change.release or release_of(item, cluster.get(type(item), key_of(item))):
            releases.add((item.namespace, name))
    stored: list[Object] = []
    for namespace, release in sorted(releases):
        stored.extend(objects_of_release(cluster, namespace, release))
    # An autoscaler may stand for a ScaledObject, so _dropped_scalers decides about those.
    return [item for item in stored if not isinstance(item, HorizontalPodAutoscaler)]


def _dropped_scalers(
    change: ManifestChange, last_applied: Sequence[Object], cluster: Snapshot
) -> Iterator[Object]:
    """Yield the cluster's HorizontalPodAutoscalers whose manifest the change removes.

    For an HPA that KEDA has made, the manifest of its ScaledObject counts. The HPAs that are in
    `last_applied` are skipped, because the caller handles those like any other object.
    """
    in_manifests = {limits.autoscaler_key for limits in change.manifests.replica_ranges}
    in_base = (
        {limits.autoscaler_key for limits in change.base.replica_ranges} if change.base else set()
    )
    # Without a base, the annotations of a Helm release show what was applied.
    releases = (
        set()
        if change.base
        else {(item.namespace, release_of(item, item)) for item in last_applied}
    )
    listed = {key_of(item) for item in last_applied if isinstance(item, HorizontalPodAutoscaler)}
    for item, limits in stored_scalers(cluster):
        # KEDA copies the annotations of a ScaledObject to its HPA.
        was_applied = (
            limits.autoscaler_key in in_base or (item.namespace, release_of(item, item)) in releases
        )
        if was_applied and limits.autoscaler_key not in in_manifests and key_of(item) not in listed:
            yield item


def _pruned_objects(
    change: ManifestChange, last_applied: Sequence[Object], plan: ApplyPlan
) -> tuple[Object, ...]:
    """Return the objects in the cluster that the tool deletes, of those that it applied last."""
    immediate = list[Object]()
    delayed = list[Object]()
    # The manifests may have had an object twice.
    for item in {ObjectName.of(each): each for each in last_applied}.values():
        stored = plan.before.get(type(item), key_of(item))
        if isinstance(item, Namespace) and not plan.before.was_read(Namespace):
            stored = stored or item  # assume that the namespace exists
        if (
            stored is None
            or isinstance(stored, _KINDS_NEVER_PRUNED)
            or (isinstance(stored, Namespace) and stored.name in PROTECTED_NAMESPACES)
            or ObjectName.of(item).as_tuple in change.manifests.documents
            or plan.manifests.hook_rules.trigger_events(item)  # a hook is not pruned
        ):
            continue
        deploy_tool = plan.tool_of(stored)
        prunes = change.prune
        if prunes is None:
            # Helm deletes what a release no longer has. But without a base, the manifests may be
            # only a part of their release, unless the user has named it.
            is_whole_release = bool(change.release) and release_of(stored, stored) == change.release
            is_certain = is_whole_release or (
                deploy_tool.remembers_releases and change.base is not None
            )
            prunes = is_certain or plan.sync.method.removes_if_owner_unknown
        options = ObjectOptions(plan.before, stored, last_applied=item)
        name = ObjectName.of(item)
        if not prunes or _is_kept(name, options, deploy_tool, plan):
            continue
        prune_last = deploy_tool.prune_last_option  # such as Argo CD's PruneLast=true
        if options.has(prune_last) or plan.application_option(name, prune_last):
            delayed.append(stored)
        else:
            immediate.append(stored)
    return (*immediate, *_delayed_deletions(delayed, plan))


def _is_kept(name: ObjectName, options: ObjectOptions, tool: DeployTool, plan: ApplyPlan) -> bool:
    """Return whether an option such as Prune=false keeps an object that the manifests lack now."""
    if options.has(*tool.keep_options):
        return True
    # Argo CD reads such an option on an Application only since 3.4 (argo-cd#23370). Its version is
    # not known, so the object is kept unless uncertain removals are assumed to happen.
    inherited = plan.application_option(name, *tool.keep_options)
    if inherited is None or options.overrides(inherited):
        return False
    return not plan.sync.method.removes_if_owner_unknown


def _delayed_deletions(items: Sequence[Object], plan: ApplyPlan) -> Sequence[Object]:
    """Return which of the objects with an option such as PruneLast=true to simulate as deleted.

    The tool deletes `items` only once all other objects are healthy. So new pods cannot use the
    room of the workloads among them. If that may matter, only claims and namespaces are deleted.
    """
    holds_room = not plan.before.has_assumed_nodes and any(
        isinstance(item, APPLIED_WORKLOADS) for item in items
    )
    if not holds_room:
        return items
    may_need_room = any(
        isinstance(write.after.typed_object, APPLIED_WORKLOADS)
        and (write.before.typed_object is None or write.changes_spec)
        for write in plan.sync.writes.values()
    )
    if not may_need_room:
        return items
    claims = (claim for item in items for claim in claims_deleted_with(item, plan.before))
    return [
        item for item in (*items, *claims) if isinstance(item, PersistentVolumeClaim | Namespace)
    ]


def _unread_deletions(change: ManifestChange, plan: ApplyPlan) -> Iterator[Write]:
    """Yield the deletions of objects that only the base shows, such as Secrets and Ingresses."""
    if change.base is None:
        return
    for key, manifest in change.base.documents.items():
        if key in change.manifests.documents or plan.manifests.hook_rules.trigger_events(
            manifest.metadata_object
        ):
            continue
        tool = change.base.deployer(key).tool or applying_tool(plan.release_owners)
        name = ObjectName(*key)
        is_assumed = plan.sync.method.removes_if_owner_unknown
        prunes = (tool.remembers_releases or is_assumed) if change.prune is None else change.prune
        options = ObjectOptions(plan.before, None, last_applied=manifest.metadata_object)
        if prunes and not _is_kept(name, options, tool, plan):
            named = as_named(manifest)
            # `named.type` is None for a kind that snapshots do not hold.
            if named.type in (None, Service) or name.kind in CONFIG_KINDS:
                yield Deleted(
                    Version(None, manifest.value, Knowledge.MANIFEST_ONLY), requested_object=named
                )
