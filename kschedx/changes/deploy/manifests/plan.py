"""The objects that a change of manifests writes to a cluster and deletes from it."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, Final, Self

from kschedx.base.record import Record, cached_property, field, replace
from kschedx.base.words import inflect, join_names
from kschedx.changes.deploy.accounting import made_secrets, may_make_objects
from kschedx.changes.deploy.contents import contents_after, contents_before
from kschedx.changes.deploy.helm.release_objects import UNSEEN_IN_RELEASES, objects_of_release
from kschedx.changes.deploy.manifests.scaling import stored_scalers
from kschedx.changes.deploy.manifests.sync import Sync, as_named, recreated_claims
from kschedx.changes.deploy.manifests.targets import targets
from kschedx.changes.deploy.reloads import reload_note
from kschedx.changes.deploy.target import SAME, Target
from kschedx.model.api.core import Namespace, Service
from kschedx.model.api.horizontal_autoscaler import HorizontalPodAutoscaler
from kschedx.model.api.meta import Object
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod
from kschedx.model.api.policy import LimitRange, ResourceQuota
from kschedx.model.api.release import Release
from kschedx.model.api.storage import PersistentVolume, PersistentVolumeClaim, StorageClass
from kschedx.model.api.workloads.kruise import IN_PLACE
from kschedx.model.api.workloads.replicaset import ReplicaSet
from kschedx.model.api.workloads.revision import ControllerRevision
from kschedx.model.api.workloads.workload import Scalable, Workload
from kschedx.model.cluster.clock import Calendar
from kschedx.model.cluster.ownership import Owner, owner_of, replicas_of
from kschedx.model.cluster.references import ObjectName
from kschedx.model.ecosystem.deploy_tools import (
    ARGO_CD,
    UNKNOWN,
    DeployTool,
    release_of,
)
from kschedx.model.ecosystem.tool_options import ARGO_CD_HOOK, ToolOption
from kschedx.model.snapshot.admission.field_owners import FieldOwners, deployer_of, field_owners
from kschedx.model.snapshot.admission.object_options import ObjectOptions
from kschedx.model.snapshot.admission.requirements import CONFIG_KINDS
from kschedx.model.snapshot.admission.unread_fields import unknown_fields_of, with_unknown_fields
from kschedx.model.snapshot.files.hooks import Hook, HookRules
from kschedx.model.snapshot.files.manifest_builder import Unread
from kschedx.model.snapshot.files.manifests import Manifests
from kschedx.model.snapshot.files.other_resources import OtherResource
from kschedx.model.snapshot.files.unrendered import Unrendered
from kschedx.model.snapshot.kinds import APPLIED, BY_TYPE, OPERATED, ROLLED_OUT
from kschedx.model.snapshot.snapshot import Contents, Snapshot, key_of
from kschedx.replay.apiserver.apply import Method
from kschedx.replay.apiserver.corrections import FieldCorrection, corrected
from kschedx.replay.apiserver.server import PROTECTED_NAMESPACES
from kschedx.replay.apiserver.write import Write
from kschedx.replay.simulate.controllers.statefulset_claims import claims_deleted_with

if TYPE_CHECKING:
    from kschedx.changes.deploy.operated.resource_change import ResourceChange

MUST_BE_RENDERED: Final = "the manifests must be rendered first"
_OUTLIVE_DELETION: Final = (Node, PersistentVolume)
"""The kinds whose deletion is not simulated."""
_ALWAYS: Final = ("", "default", "kube-node-lease", "kube-public", "kube-system")
"""The namespaces that every cluster has, and that of objects without one."""


class ManifestChange(Record):
    """The manifests that the user is about to apply, and the ones that they replace."""

    manifests: Manifests
    base: Manifests | None = None
    """The manifests that were applied last."""
    prune: bool | None = None
    """Whether objects are deleted from the cluster if the manifests no longer have them.

    None means that it depends on the deployment tool, such as Helm or Argo CD.
    """
    server_side: bool | None = None
    """Whether the manifests are applied server-side; None if they are applied as the last time."""
    release: str = ""
    """The Helm release of which the manifests are the whole, if there is no base."""
    is_since_commit: bool = False
    """Whether the base is that of --base-ref, none of whose errors may fail the change."""


def unseen_deletions(change: ManifestChange, cluster: Snapshot) -> Iterator[str]:
    """Yield a note on what the upgrade of a release may delete besides the known objects."""
    if change.release and _applied_last(change, cluster):
        yield f"{UNSEEN_IN_RELEASES}: kschedx try helm upgrade reads the installed release"
    elif change.release:
        yield f"no object of release {change.release} was found, so none is known to be deleted"


class UncheckedInput(Record):
    """Input that would create pods but cannot be checked, such as unrendered Helm charts."""

    unrendered: Sequence[Unrendered] = ()
    """The kustomizations and Helm charts, which must be rendered before they can be checked."""
    skipped: Sequence[Unread] = ()
    """The patches and templates that --skip-other-files has skipped."""
    custom_resources: Sequence[OtherResource] = ()
    """The custom resources that create pods.

    Those that are identical in the --base manifests are left out.
    """
    unrendered_base: Sequence[Unrendered] = ()
    """The kustomizations and Helm charts in --base, unless the new manifests have some too."""

    @classmethod
    def of(cls, change: ManifestChange) -> Self:
        manifests = change.manifests
        in_base = [] if change.base is None else [item.value for item in change.base.custom]
        custom = [
            item for item in manifests.custom if item.makes_pods and item.value not in in_base
        ]
        base = () if change.base is None or manifests.unrendered else change.base.unrendered
        return cls(manifests.unrendered, manifests.unread, custom, base)


class ApplyPlan(Record, dict=True):
    """The writes and deletions with which a tool such as Helm or kubectl applies a change."""

    before: Snapshot
    manifests: Manifests
    sync: Sync
    targets: tuple[Target, ...]
    pruned: tuple[Object, ...] = ()
    """The objects in the cluster that are deleted because the manifests no longer have them."""
    release: FieldOwners = field(default_factory=FieldOwners)
    """The tool that last applied these workloads, and whether it used server-side apply."""
    resources: tuple[ResourceChange, ...] = ()
    """The changes of operators' custom resources. Their workloads are among `targets`."""
    base: Manifests | None = None
    """The manifests that were applied last, if they are known."""
    unchecked: UncheckedInput = UncheckedInput()
    pruned_unread: tuple[Write, ...] = ()
    """The deletions of objects that only the base shows, such as Secrets and routes."""

    def corrected(self, corrections: Sequence[FieldCorrection]) -> ApplyPlan:
        """Return the delivery with other values in some manifests, and without some deletions."""
        documents = self.manifests.documents
        kept = {c.name for c in corrections if not c.path}
        names = {each.name for each in corrections if each.path}
        manifests = self.manifests.with_values(
            {
                name.parts: corrected(documents[name.parts].value, name, corrections)
                for name in names
            }
        )
        pruned = tuple(item for item in self.pruned if ObjectName.of(item) not in kept)
        sync = replace(self.sync, manifests=manifests, pruned=pruned)
        sync = replace(sync, answered={**self.sync.writes, **sync.written_again(names)})
        operated = filter(None, (resource.target for resource in self.resources))
        return replace(
            self,
            manifests=manifests,
            sync=sync,
            targets=targets(sync, operated),
            pruned=pruned,
            pruned_unread=tuple(each for each in self.pruned_unread if each.name not in kept),
        )

    @property
    def writes(self) -> list[Write]:
        """All writes, and then the deletions."""
        deletions = (Write(item, None) for item in self.pruned)
        return [*self.sync.writes.values(), *deletions, *self.pruned_unread]

    def tool_of(self, stored: Object) -> DeployTool:
        """Return the tool that has deployed an object, and so decides whether it is pruned."""
        declared = self.base and self.base.deployer(ObjectName.of(stored).parts).tool
        shown = deployer_of(stored, self.before).deploy_tool
        if shown is UNKNOWN and not isinstance(stored, APPLIED):
            shown = self.release.deploy_tool
        return declared or shown

    def application_option(
        self, name: ObjectName, *options: ToolOption | None
    ) -> ToolOption | None:
        """Return the first of these options that an object's Application has when it prunes."""
        words = self.base.deployer(name.parts).options_at_pruning if self.base else ()
        return next((option for option in options if option and option.word in words), None)

    @property
    def pruned_by(self) -> dict[ObjectName, DeployTool]:
        return {ObjectName.of(item): self.tool_of(item) for item in self.pruned}

    @property
    def without_new_pods(self) -> list[Target]:
        """The workloads whose change needs no new pod, such as one to fewer replicas."""
        return [t for t in self.targets if t.change == SAME and t.item is not t.before]

    @property
    def rewritten(self) -> dict[tuple[str, str, str], Contents]:
        """What the change leaves of ConfigMaps and Secrets, for `Snapshot.rewritten`."""
        gone = (each.name for each in self.pruned_unread if each.name.kind in CONFIG_KINDS)
        found = {name.parts: Contents(exists=False) for name in gone}
        for name, write in self.sync.writes.items():
            if name.kind in CONFIG_KINDS and not write.refusals:
                before = contents_before(name.parts, self.before)
                found[name.parts] = contents_after(write, before, replaces=False)
            found |= {each.parts: Contents(is_assumed=True) for each in made_secrets(write)}
        return {**self.before.rewritten, **found}

    @property
    def may_gain_objects(self) -> frozenset[str]:
        """Its value of `Snapshot.may_gain_objects`."""
        makers = (name for name, write in self.sync.writes.items() if may_make_objects(write))
        return self.before.may_gain_objects | {name.namespace for name in makers}

    @cached_property
    def cluster(self) -> Snapshot:
        """The cluster right after the change's deletions, while their pods are terminating."""
        recreated = (target.replaces for target in self.targets if target.replaces is not None)
        # A namespace stays until it is empty, and that is not simulated.
        pruned = (item for item in self.pruned if not isinstance(item, Namespace))
        gone = *pruned, *recreated, *recreated_claims(self.sync.writes.values(), self.before)
        claims = (claim for item in gone for claim in claims_deleted_with(item, self.before))
        removed = (item for change in self.resources for item in change.deleted)
        return delete_objects(self.before, (*gone, *claims, *removed))

    @property
    def unknown_fields(self) -> Iterator[tuple[ObjectName, str]]:
        """The resources that have or lose fields unknown to kschedx, each with the reason."""
        base = self.sync.last
        for item in self.manifests.items:
            last = base.get(type(item), key_of(item))
            if paths := unknown_fields_of(item) or unknown_fields_of(last):
                yield ObjectName.of(item), f"the effect of {paths} is unknown to kschedx"

    @cached_property
    def with_policies(self) -> Snapshot:
        """The cluster with the classes, quotas and limits of the manifests, which come first."""
        kinds = StorageClass, ResourceQuota, LimitRange
        items = (item for kind in kinds for item in self.manifests.objects.all(kind).values())
        return self.cluster.with_objects(items)

    def limits(self, failing: Collection[ObjectName] = ()) -> tuple[str, ...]:
        """Return notes on incomplete input, and on what is not covered of custom resources."""
        base = self.sync.last
        notes = (*self.manifests.written.warnings, *base.warnings, *self._new_namespaces())
        notes += tuple(self._unread_scalers())
        if not self.resources:
            return notes
        from kschedx.changes.deploy.operated.resource_change import limits

        return (*notes, *limits(self.resources, failing))

    def _unread_scalers(self) -> Iterator[str]:
        """Yield a note on workloads that lose replicas, if their autoscalers would not be seen."""
        names = [
            str(target.shown)
            for target in self.targets
            if isinstance(target.before, Scalable) and target.scaling is None
            if 0 < replicas_of(target.item) < target.before.replicas
        ]
        if names and not self.before.read(HorizontalPodAutoscaler):
            yield (
                "HorizontalPodAutoscalers were not read, so none is assumed to scale "
                f"{join_names(names)} up again"
            )

    @cached_property
    def _missing_namespaces(self) -> set[str]:
        if not self.before.read(Namespace) or self.before.assumed_nodes:
            return set()
        known = (*self.before.all(Namespace), *self.manifests.written.all(Namespace))
        missing = {item.namespace for item in self.manifests.items}.difference(known, _ALWAYS)
        return missing if self.before.all(Namespace) else set()

    @property
    def without_namespace(self) -> list[ObjectName]:
        """The workloads whose namespace is missing, and which a tool deploys that creates none."""
        names = (t.shown for t in self.targets if t.shown.namespace in self._missing_namespaces)
        return [name for name in names if not self.manifests.deployer(name.parts).creates_namespace]

    def _new_namespaces(self) -> Iterator[str]:
        """Yield a note on namespaces that only an option such as Helm's would create."""
        if missing := self._missing_namespaces - {n.namespace for n in self.without_namespace}:
            yield (
                f"namespace {join_names(sorted(missing))} "
                f"{inflect(len(missing), 'does', 'do')} not "
                "exist, and the check assumes that an option such as --create-namespace is given"
            )

    @property
    def seem_unchanged(self) -> tuple[ObjectName, ...]:
        """The workloads that look unchanged, but cannot be fully compared with their manifests.

        The snapshot omits their commands and environment variables, and the base manifests do not
        include them.
        """
        return tuple(target.shown for target in self._partly_known if target.change == SAME)

    @property
    def _partly_known(self) -> Iterator[Target]:
        base = self.sync.last
        return (
            target
            for target in self.targets
            if isinstance(target.before, ROLLED_OUT)
            and not self.before.has_all_fields(target.before)
            and base.get(type(target.before), key_of(target.before)) is None
        )

    def earlier_run(self, hook: Hook) -> Workload | None:
        """Return the finished Job that is left from an earlier run of the hook.

        Return None if there is no such Job, or if the hook's delete policy removes it.
        """
        job = self.before.get(type(hook.item), key_of(hook.item))
        if not hook.keeps_earlier_run or not isinstance(job, Workload) or job.run_counts.active:
            return None
        return job if job.run_counts.succeeded or job.run_counts.failed else None

    def notes(self) -> Iterator[str]:
        """Yield notes on the deleted objects and on workloads that are assumed to be unchanged."""
        yield from deletions(sorted(map(ObjectName.of, self.pruned)))
        yield from (reload_note(t.shown, t.reload) for t in self.targets if t.reload)
        if names := list(map(str, self.seem_unchanged)):
            yield (
                f"{join_names(names)} {inflect(len(names), 'does', 'do')} not roll out: kschedx "
                "keeps no environment variables, commands or probes, so only --base shows a change "
                "of them"
            )
        for target in self._partly_known:
            policy = target.workload.pod_update_policy if target.workload else ""
            if policy in IN_PLACE and target.change != SAME:
                yield (
                    f"only --base shows whether the environment or commands of {target.shown} "
                    "change, which rules out an update in place"
                )


def plan_apply(
    change: ManifestChange, cluster: Snapshot, server: Release, *, assume_removal: bool = False
) -> ApplyPlan:
    """Work out which objects the change writes to the cluster, and which it deletes.

    Sometimes it is unknown what happens to a field or object that the manifests lack. Set
    `assume_removal` to treat it as removed. Otherwise it is assumed to stay.
    """
    last = _applied_last(change, cluster)
    stored = [
        before
        for item in (*change.manifests.items, *last)
        if isinstance(item, APPLIED)
        and (before := cluster.get(type(item), key_of(item))) is not None
    ]
    owners = [field_owners(item, cluster) for item in stored]
    release = next((owner for owner in owners if owner.deploy_tool is not UNKNOWN), FieldOwners())
    server_side = change.server_side
    if server_side is None and _has_left_server_side(stored, owners):
        server_side = False
    if server_side is not None:
        release = replace(release, server_side=server_side)
    deploy_tool = release.deploy_tool
    if deploy_tool is UNKNOWN and any(
        ARGO_CD_HOOK.key in item.metadata.annotations for item in change.manifests.items
    ):
        deploy_tool = ARGO_CD
    rules = HookRules(deploy_tool, upgrades=bool(stored))
    manifests = replace(change.manifests, hook_rules=rules)
    method = Method(
        server_side=server_side, removes_if_owner_unknown=assume_removal, may_fill_in=True
    )
    sync = Sync(cluster, manifests, server, change.base, method, release.deploy_tool)
    plan = ApplyPlan(cluster, manifests, sync, (), (), release, (), change.base)
    pruned = _pruned_objects(change, (*last, *_dropped_scalers(change, last, cluster)), plan)
    return replace(
        _with_targets(plan, replace(sync, pruned=pruned)),
        pruned=pruned,
        unchecked=UncheckedInput.of(change),
        pruned_unread=tuple(_pruned_unread(change, plan)),
    )


def plan_writes(
    writes: Mapping[ObjectName, Write], cluster: Snapshot, server: Release
) -> ApplyPlan:
    """Return the plan for objects that the API server has accepted already."""
    items = (
        with_unknown_fields(w.item, w.after or {}) if BY_TYPE[type(w.item)].custom else w.item
        for w in writes.values()
    )
    sync = Sync(cluster, Manifests(Snapshot().with_objects(items)), server, answered=writes)
    return _with_targets(ApplyPlan(cluster, sync.manifests, sync, ()), sync)


def plan_without_writes(manifests: Manifests, cluster: Snapshot) -> ApplyPlan:
    """Return the workloads that manifests would create. No request is validated, which is slow."""
    sync = Sync(cluster, manifests, Release(), answered={})
    return _with_targets(ApplyPlan(cluster, manifests, sync, ()), sync)


def _with_targets(plan: ApplyPlan, sync: Sync) -> ApplyPlan:
    resources: tuple[ResourceChange, ...] = ()
    if any(plan.manifests.objects.all(kind.type) for kind in OPERATED):
        from kschedx.changes.deploy.operated.changes import resource_changes

        resources = resource_changes(sync)
    operated = filter(None, (resource.target for resource in resources))
    return replace(plan, sync=sync, resources=resources, targets=targets(sync, operated))


def _has_left_server_side(stored: Sequence[Object], owners: Sequence[FieldOwners]) -> bool:
    """Return whether a Helm release that was applied server-side is now applied client-side.

    Only the objects that have changed since then show it, whereas a server-side apply marks all.
    """
    is_one_release = len({release_of(item, item) for item in stored} - {""}) == 1
    modes = {owner.server_side for owner in owners if owner.deploy_tool.keeps_releases}
    return is_one_release and modes >= {True, False}


def _applied_last(change: ManifestChange, cluster: Snapshot) -> list[Object]:
    """Return the objects that were applied last.

    These are the base manifests, if the user gave any. Otherwise they are the objects in the
    cluster that belong to the same Helm release.
    """
    if change.base is not None:
        return [*change.base.items, *change.base.service_accounts]
    releases = {
        (item.namespace, name)
        for item in change.manifests.items
        if (name := change.release or release_of(item, cluster.get(type(item), key_of(item))))
    }
    stored = (
        item for release in sorted(releases) for item in objects_of_release(cluster, *release)
    )
    # An autoscaler may stand for a ScaledObject, so _dropped_scalers decides about those.
    return [item for item in stored if not isinstance(item, HorizontalPodAutoscaler)]


def _dropped_scalers(
    change: ManifestChange, last: Sequence[Object], cluster: Snapshot
) -> Iterator[Object]:
    """Yield the HPAs that `last` lacks, and whose own or whose ScaledObject's manifest is gone."""
    kept = {limits.key for limits in change.manifests.replica_ranges}
    in_base = {limits.key for limits in change.base.replica_ranges} if change.base else set()
    releases = set() if change.base else {(item.namespace, release_of(item, item)) for item in last}
    listed = {key_of(item) for item in last if isinstance(item, HorizontalPodAutoscaler)}
    for item, limits in stored_scalers(cluster):
        # KEDA copies the annotations of a ScaledObject to its HPA.
        was_applied = limits.key in in_base or (item.namespace, release_of(item, item)) in releases
        if was_applied and limits.key not in kept and key_of(item) not in listed:
            yield item


def _pruned_objects(
    change: ManifestChange, last: Sequence[Object], plan: ApplyPlan
) -> tuple[Object, ...]:
    first = list[Object]()
    delayed = list[Object]()
    for item in last:
        kind = type(item)
        key = key_of(item)
        stored = plan.before.get(kind, key)
        if isinstance(item, Namespace) and not plan.before.read(Namespace):
            stored = stored or item
        if (
            stored is None
            or isinstance(stored, _OUTLIVE_DELETION)
            or (isinstance(stored, Namespace) and stored.name in PROTECTED_NAMESPACES)
            or ObjectName.of(item).parts in change.manifests.documents
            or plan.manifests.hook_rules.events(item)
        ):
            continue
        deploy_tool = plan.tool_of(stored)
        # Without a base, the manifests may be only a part of their release.
        is_whole = change.release and release_of(stored, stored) == change.release
        certain = is_whole or (deploy_tool.keeps_releases and change.base is not None)
        by_default = certain or plan.sync.method.removes_if_owner_unknown
        prunes = by_default if change.prune is None else change.prune
        options = ObjectOptions(plan.before, stored, last=item)
        name = ObjectName.of(item)
        if not prunes or _is_kept(name, options, deploy_tool, plan):
            continue
        prune_last = deploy_tool.prune_last
        is_delayed = options.has(prune_last) or plan.application_option(name, prune_last)
        (delayed if is_delayed else first).append(stored)
    return (*first, *_pruned_last(delayed, plan))


def _is_kept(name: ObjectName, options: ObjectOptions, tool: DeployTool, plan: ApplyPlan) -> bool:
    """Return whether an option keeps an object that the manifests no longer have."""
    if options.has(*tool.keep):
        return True
    # Argo CD reads such an option on an Application only since 3.4 (argo-cd#23370). The release is
    # not known, so this is one of the uncertain removals.
    inherited = plan.application_option(name, *tool.keep)
    if inherited is None or options.overrides(inherited):
        return False
    return not plan.sync.method.removes_if_owner_unknown


def _pruned_last(items: Sequence[Object], plan: ApplyPlan) -> Sequence[Object]:
    """Return what to simulate as deleted, of the objects that go once all others are healthy.

    If new pods cannot count on the room of such workloads, only claims and namespaces go.
    """
    holds_room = not plan.before.assumed_nodes and any(isinstance(each, APPLIED) for each in items)
    writes = plan.sync.writes.values() if holds_room else ()
    if not any(isinstance(w.new, APPLIED) and (w.old is None or w.changes_spec) for w in writes):
        return items
    of_sets = (claim for item in items for claim in claims_deleted_with(item, plan.before))
    return [e for e in (*items, *of_sets) if isinstance(e, PersistentVolumeClaim | Namespace)]


def _pruned_unread(change: ManifestChange, plan: ApplyPlan) -> Iterator[Write]:
    if change.base is None:
        return
    for key, last in change.base.documents.items():
        if key in change.manifests.documents or plan.manifests.hook_rules.events(last.item):
            continue
        tool = change.base.deployer(key).tool or plan.release.deploy_tool
        prunes = tool.keeps_releases if change.prune is None else change.prune
        options = ObjectOptions(plan.before, None, last=last.item)
        if prunes and not _is_kept(ObjectName(*key), options, tool, plan):
            named = as_named(last)
            if named.type in (None, Service) or key[0] in CONFIG_KINDS:
                yield Write(None, None, named, last.value)


def delete_objects(cluster: Snapshot, items: Sequence[Object]) -> Snapshot:
    """Return the cluster after deleting these objects and the objects that they own.

    Their pods remain as terminating pods. A pod without a controller is removed at once, so that a
    new pod can take its name.
    """
    if not items:
        return cluster
    objects = dict(cluster.objects)
    kinds: set[type[Object]] = {type(item) for item in items}
    for kind in kinds:
        keys = {key_of(item) for item in items if type(item) is kind}
        objects[kind] = {key: item for key, item in cluster.all(kind).items() if key not in keys}
    owners = set(map(Owner.of, items))
    for kind in (ReplicaSet, ControllerRevision):
        of_kind = objects.get(kind, {})
        owned = {key for key, item in of_kind.items() if owner_of(item.metadata) in owners}
        owners |= {Owner.of(of_kind[key]) for key in owned}
        objects[kind] = {key: item for key, item in of_kind.items() if key not in owned}
    now = Calendar.of(cluster).timestamp(0)
    pods: dict[str, Object] = {}
    for key, pod in objects.get(Pod, {}).items():
        assert isinstance(pod, Pod)
        if owner_of(pod.metadata) not in owners:
            pods[key] = pod
        elif pod.spec.node_name and not pod.terminal:
            metadata = replace(pod.metadata, deletion_timestamp=now, finalizers=())
            pods[key] = pod if pod.terminating else replace(pod, metadata=metadata)
    return replace(cluster, objects={**objects, Pod: pods})


def deletions(names: Sequence[ObjectName]) -> tuple[str, ...]:
    """Return a sentence that names the objects which a change deletes, if there are any."""
    return (f"the change deletes {join_names(list(map(str, names)))}",) if names else ()


def without_pods_of(items: Sequence[Object], cluster: Snapshot) -> Snapshot:
    """Return the cluster once the pods of these workloads are gone."""
    left = delete_objects(cluster, items).all(Pod)
    pods = {key: pod for key, pod in cluster.all(Pod).items() if left.get(key) is pod}
    return replace(cluster, objects={**cluster.objects, Pod: pods}) if items else cluster
