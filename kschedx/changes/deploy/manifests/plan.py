"""`ApplyPlan`: the objects that a change of manifests writes to a cluster and deletes from it.

To answer "is it safe to deploy these manifests?", kschedx first works out what the deploy tool
would do, and then simulates that. `ManifestChange` is the input, and `planning.py` makes the plan
from it. The "base" is the set of manifests that was applied last, which the user gives with --base.
A "target" is one workload of the manifests, together with its version in the cluster.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence
from functools import cached_property
from typing import Final, Self

from kschedx.base.record import Record, field, replace
from kschedx.base.words import inflect, join_names
from kschedx.changes.deploy.accounting import config_maker_of, secrets_made_by_operator
from kschedx.changes.deploy.contents import contents_after, contents_before
from kschedx.changes.deploy.manifests.sync import Sync, recreated_claims
from kschedx.changes.deploy.manifests.targets import find_targets
from kschedx.changes.deploy.reloads import reload_note
from kschedx.changes.deploy.target import SAME, Target
from kschedx.input.files.hooks import Hook, run_has_succeeded
from kschedx.input.files.manifest_builder import SkippedInput
from kschedx.input.files.manifests import Manifests
from kschedx.input.files.other_resources import OtherResource
from kschedx.input.files.stricter_policies import tightened_namespaces
from kschedx.input.files.unrendered import Unrendered
from kschedx.model.api.core import Namespace
from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod
from kschedx.model.api.policy import LimitRange, ResourceQuota
from kschedx.model.api.saved_facts import FieldOwners
from kschedx.model.api.storage import StorageClass
from kschedx.model.api.workloads.kruise import IN_PLACE
from kschedx.model.api.workloads.replicaset import ReplicaSet
from kschedx.model.api.workloads.revision import ControllerRevision
from kschedx.model.cluster.clock import Calendar
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.ownership import Owner, owner_of
from kschedx.model.ecosystem.deploy_tools import (
    UNKNOWN_TOOL,
    DeployTool,
)
from kschedx.model.ecosystem.tool_options import ToolOption
from kschedx.model.snapshot.admission.field_owners import applying_tool, deployer_of
from kschedx.model.snapshot.admission.requirements import CONFIG_KINDS
from kschedx.model.snapshot.admission.unread_fields import unknown_fields_of
from kschedx.model.snapshot.kinds import APPLIED_WORKLOADS, ROLLED_OUT
from kschedx.model.snapshot.snapshot import ConfigContents, ConfigMaker, Snapshot, key_of
from kschedx.replay.apiserver.corrections import FieldCorrection, apply_field_corrections
from kschedx.replay.apiserver.objects.version import Version
from kschedx.replay.apiserver.write import Deleted, Refused, Write
from kschedx.replay.simulate.controllers.statefulset_claims import claims_deleted_with
lazy from kschedx.changes.deploy.operated.resource_change import ResourceChange, coverage_notes

MUST_BE_RENDERED: Final = "the manifests must be rendered first"
"""The reason for the user why a chart or a kustomization is not checked."""
_BUILT_IN_NAMESPACES: Final = ("", "default", "kube-node-lease", "kube-public", "kube-system")
"""The namespaces that every cluster has, and the empty one of cluster-scoped objects."""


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
    """The name of the Helm release, if the manifests are all of it and there is no base."""
    is_since_commit: bool = False
    """Whether the base is from --base-ref. An error that it has too is then only a warning."""

    @property
    def keeps_part_of_base(self) -> bool:
        """Whether the manifests share an object with the base, and so are no mistyped path."""
        return self.base is not None and any(
            map(self.base.documents.__contains__, self.manifests.documents)
        )

    @property
    def namespaces(self) -> list[str]:
        """The namespaces that the new and the old manifests name."""
        keys = (*self.manifests.documents, *(self.base.documents if self.base else ()))
        return sorted({ObjectName(*key).deciding_namespace for key in keys} - {""})


class UncheckedInput(Record):
    """Input that would create pods but cannot be checked, such as unrendered Helm charts."""

    unrendered: Sequence[Unrendered] = ()
    """The kustomizations and Helm charts, which must be rendered before they can be checked."""
    skipped: Sequence[SkippedInput] = ()
    """The patches and templates that --skip-other-files has skipped."""
    custom_resources: Sequence[OtherResource] = ()
    """The custom resources that create pods.

    Those that are identical in the --base manifests are left out, unless the change makes a policy
    of their namespace stricter, such as a quota.
    """
    unrendered_base: Sequence[Unrendered] = ()
    """The kustomizations and Helm charts in --base, unless the new manifests have some too."""

    @classmethod
    def of(cls, change: ManifestChange) -> Self:
        manifests = change.manifests
        base = change.base
        in_base = [] if base is None else [item.value for item in base.custom_resources]
        tightened = tightened_namespaces(manifests, base) if base and in_base else ()
        custom_resources = [
            item
            for item in manifests.custom_resources
            if item.makes_pods and (item.value not in in_base or item.namespace in tightened)
        ]
        unrendered_base = () if base is None or manifests.unrendered else base.unrendered
        return cls(
            manifests.unrendered,
            manifests.skipped_inputs,
            custom_resources,
            unrendered_base,
        )


class ApplyPlan(Record, dict=True):
    """The writes and deletions with which a tool such as Helm or kubectl applies a change."""

    before: Snapshot
    """The cluster before the change."""
    manifests: Manifests
    sync: Sync
    """The requests with which the tool writes the manifests, and the API server's answers."""
    targets: tuple[Target, ...]
    pruned: tuple[Object, ...] = ()
    """The objects in the cluster that are deleted because the manifests no longer have them."""
    release_owners: FieldOwners = field(default_factory=FieldOwners)
    """The tool that last applied these workloads, and whether it used server-side apply."""
    resource_changes: tuple[ResourceChange, ...] = ()
    """The changes of operators' custom resources. Their workloads are among `targets`."""
    base: Manifests | None = None
    """The manifests that were applied last, if they are known."""
    unchecked: UncheckedInput = UncheckedInput()
    unread_deletions: tuple[Write, ...] = ()
    """The deletions of objects that only the base shows, such as Secrets and Ingresses."""

    def in_cluster(self, before: Snapshot) -> ApplyPlan:
        """Return the plan for a cluster in which a fix that is being tested has changed objects."""
        sync = replace(self.sync, stored=before, known_writes=None)
        operator_targets = filter(None, (resource.target for resource in self.resource_changes))
        return replace(self, before=before, sync=sync, targets=find_targets(sync, operator_targets))

    def corrected(self, corrections: Sequence[FieldCorrection]) -> ApplyPlan:
        """Return the plan with the corrections of a fix that is being tested.

        A correction with a path changes that field of a manifest. One without cancels a deletion.
        """
        documents = self.manifests.documents
        kept_names = {correction.name for correction in corrections if not correction.path}
        changed_names = {correction.name for correction in corrections if correction.path}
        new_documents = {
            name.as_tuple: apply_field_corrections(
                documents[name.as_tuple].value, name, corrections
            )
            for name in changed_names
        }
        manifests = self.manifests.with_values(new_documents)
        pruned = tuple(item for item in self.pruned if ObjectName.of(item) not in kept_names)
        sync = replace(self.sync, manifests=manifests, pruned=pruned)
        # Only the changed manifests are sent to the API server again.
        sync = replace(sync, known_writes={**self.sync.writes, **sync.replay_writes(changed_names)})
        operator_targets = filter(None, (resource.target for resource in self.resource_changes))
        return replace(
            self,
            manifests=manifests,
            sync=sync,
            targets=find_targets(sync, operator_targets),
            pruned=pruned,
            unread_deletions=tuple(
                write for write in self.unread_deletions if write.name not in kept_names
            ),
        )

    @property
    def knows_earlier_state(self) -> bool:
        """False if there is neither a cluster nor a base, so that every object seems new."""
        return self.base is not None or not self.before.is_invented

    @property
    def writes(self) -> list[Write]:
        """All writes, and then the deletions."""
        deletions = (Deleted(Version(item)) for item in self.pruned)
        return [*self.sync.writes.values(), *deletions, *self.unread_deletions]

    def tool_of(self, stored: Object) -> DeployTool:
        """Return the tool that has deployed an object, and so decides whether it is pruned."""
        # In a repository, an object such as an Argo CD Application names the tool.
        declared_tool = self.base and self.base.deployer(ObjectName.of(stored).as_tuple).tool
        observed_tool = applying_tool(deployer_of(stored, self.before))
        # If an object other than a workload shows no tool, assume the tool of the workloads.
        if observed_tool is UNKNOWN_TOOL and not isinstance(stored, APPLIED_WORKLOADS):
            observed_tool = applying_tool(self.release_owners)
        return declared_tool or observed_tool

    def application_option(
        self, name: ObjectName, *options: ToolOption | None
    ) -> ToolOption | None:
        """Return the first of `options` that the object's Argo CD Application has when it prunes.

        An example is Prune=false. Return None if it has none of them, or if there is no base.
        """
        sync_options = self.base.deployer(name.as_tuple).options_at_pruning if self.base else ()
        return next(
            (option for option in options if option and option.enabling_value in sync_options), None
        )

    @property
    def pruned_by(self) -> dict[ObjectName, DeployTool]:
        """The tool that deletes each pruned object."""
        return {ObjectName.of(item): self.tool_of(item) for item in self.pruned}

    @property
    def targets_without_new_pods(self) -> list[Target]:
        """The workloads that change but need no new pod, such as those that are scaled down."""
        return [
            target
            for target in self.targets
            if target.difference == SAME and target.item is not target.stored
        ]

    @property
    def written_configs(self) -> dict[tuple[str, str, str], ConfigContents]:
        """What the change leaves of ConfigMaps and Secrets, for `Snapshot.written_configs`."""
        contents: dict[tuple[str, str, str], ConfigContents] = {}
        for deletion in self.unread_deletions:
            if deletion.name.kind in CONFIG_KINDS:
                contents[deletion.name.as_tuple] = ConfigContents(exists=False)
        for name, write in self.sync.writes.items():
            if name.kind in CONFIG_KINDS and not isinstance(write, Refused):
                before = contents_before(name.as_tuple, self.before)
                contents[name.as_tuple] = contents_after(write, before, replaces=False)
            # An operator makes a Secret for a resource such as a Certificate.
            for secret, made in secrets_made_by_operator(write):
                contents[secret.as_tuple] = made
        return {**self.before.written_configs, **contents}

    @property
    def config_makers(self) -> frozenset[ConfigMaker]:
        """The Jobs and operators that may create Secrets or ConfigMaps."""
        makers = (config_maker_of(write, self.before) for write in self.sync.writes.values())
        return self.before.config_makers.union(filter(None, makers))

    @cached_property
    def cluster(self) -> Snapshot:
        """The cluster right after the change's deletions, while their pods are terminating."""
        recreated = (
            target.replaced_object for target in self.targets if target.replaced_object is not None
        )
        # A namespace stays until it is empty, and that is not simulated.
        pruned = (item for item in self.pruned if not isinstance(item, Namespace))
        deleted = *pruned, *recreated, *recreated_claims(self.sync.writes.values(), self.before)
        claims = (claim for item in deleted for claim in claims_deleted_with(item, self.before))
        deleted_by_operators = (item for change in self.resource_changes for item in change.deleted)
        return delete_objects(self.before, (*deleted, *claims, *deleted_by_operators))

    @property
    def unknown_field_clauses(self) -> Iterator[tuple[ObjectName, str]]:
        """The custom resources that have or lose fields unknown to kschedx, each with a clause."""
        base = self.sync.last_applied
        for item in self.manifests.items:
            last = base.get(type(item), key_of(item))
            if paths := unknown_fields_of(item) or unknown_fields_of(last):
                yield ObjectName.of(item), f"the effect of {paths} is unknown to kschedx"

    @cached_property
    def cluster_with_policies(self) -> Snapshot:
        """The cluster with the StorageClasses, ResourceQuotas and LimitRanges of the manifests.

        Deploy tools write these kinds early, so they already apply to the change's own pods.
        """
        kinds = StorageClass, ResourceQuota, LimitRange
        items = (
            item for kind in kinds for item in self.manifests.applied_objects.all(kind).values()
        )
        return self.cluster.with_objects(items)

    def notes_on_limits(self, failing: Collection[ObjectName] = ()) -> tuple[str, ...]:
        """Return notes for the user on what the check of this change does not cover.

        `failing` names the custom resources that have an error. Most notes on them are omitted.
        """
        base = self.sync.last_applied
        notes = (
            *self.manifests.all_objects.warnings,
            *base.warnings,
            *self._note_on_new_namespaces(),
        )
        if not self.resource_changes:
            return notes
        return (*notes, *coverage_notes(self.resource_changes, failing))

    @cached_property
    def _missing_namespaces(self) -> set[str]:
        """The namespaces that the manifests use, but that neither they nor the cluster have.

        The set is empty if the input does not show the cluster's namespaces.
        """
        if not self.before.was_read(Namespace) or self.before.is_invented:
            return set()
        known = (*self.before.all(Namespace), *self.manifests.all_objects.all(Namespace))
        missing = {item.namespace for item in self.manifests.items}.difference(
            known, _BUILT_IN_NAMESPACES
        )
        return (
            set(filter(self.before.coverage.covers, missing))
            if self.before.all(Namespace)
            else set()
        )

    @property
    def names_lacking_namespace(self) -> list[ObjectName]:
        """The workloads whose namespace does not exist, and is not created by their deploy tool."""
        return [
            target.shown_name
            for target in self.targets
            if target.shown_name.namespace in self._missing_namespaces
            and not self.manifests.deployer(target.shown_name.as_tuple).creates_namespace
        ]

    def _note_on_new_namespaces(self) -> Iterator[str]:
        """Yield a note on the missing namespaces that the deploy tool is assumed to create."""
        never_created = {name.namespace for name in self.names_lacking_namespace}
        if missing := self._missing_namespaces - never_created:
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
        return tuple(
            target.shown_name for target in self._partly_known_targets if target.difference == SAME
        )

    @property
    def _partly_known_targets(self) -> Iterator[Target]:
        """The existing workloads of which neither the cluster nor the base shows all fields."""
        base = self.sync.last_applied
        return (
            target
            for target in self.targets
            if isinstance(target.stored, ROLLED_OUT)
            and not self.before.has_all_fields(target.stored)
            and base.get(type(target.stored), key_of(target.stored)) is None
        )

    def earlier_result_of(self, hook: Hook) -> bool | None:
        """Return whether the Job or pod that is kept from a hook's earlier run has succeeded.

        Return None if no finished one is left, or if the hook's delete policy removes it first.
        """
        if hook.is_deleted_first:
            return None
        return run_has_succeeded(self.before.get(type(hook.item), key_of(hook.item)))

    def notes(self) -> Iterator[str]:
        """Yield notes on the deleted objects and on workloads that are assumed to be unchanged."""
        yield from describe_deletions(sorted(map(ObjectName.of, self.pruned)))
        for target in self.targets:
            if target.reloaded_for:
                yield reload_note(target.shown_name, target.reloaded_for)
        if names := list(map(str, self.seem_unchanged)):
            yield (
                f"{join_names(names)} {inflect(len(names), 'does', 'do')} not roll out: kschedx "
                "keeps no environment variables, commands or probes, so only --base shows a change "
                "of them"
            )
        for target in self._partly_known_targets:
            policy = target.workload.pod_update_policy if target.workload else ""
            # OpenKruise updates pods in place only if the change is limited to certain fields.
            if policy in IN_PLACE and target.difference != SAME:
                yield (
                    f"only --base shows whether the environment or commands of {target.shown_name} "
                    "change, which rules out an update in place"
                )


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

    # The garbage collector deletes ReplicaSets and revisions with their owners, and then the pods.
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
        elif pod.spec.node_name and not pod.terminal:  # an unbound or finished pod goes at once
            metadata = replace(pod.metadata, deletion_timestamp=now, finalizers=())
            pods[key] = pod if pod.terminating else replace(pod, metadata=metadata)
    return replace(cluster, objects={**objects, Pod: pods})


def describe_deletions(names: Sequence[ObjectName]) -> tuple[str, ...]:
    """Return a tuple with one sentence that names the deleted objects; empty if there are none."""
    return (f"the change deletes {join_names(list(map(str, names)))}",) if names else ()


def without_pods_of(items: Sequence[Object], cluster: Snapshot) -> Snapshot:
    """Return the cluster once the pods of these workloads are gone. The workloads stay."""
    if not items:
        return cluster
    # `delete_objects` returns the very same pod objects for all pods that it does not affect.
    after_deletion = delete_objects(cluster, items).all(Pod)
    pods = {key: pod for key, pod in cluster.all(Pod).items() if after_deletion.get(key) is pod}
    return replace(cluster, objects={**cluster.objects, Pod: pods})
