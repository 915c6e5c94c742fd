"""Replays the requests with which Helm, Argo CD, Flux or kubectl would write a set of manifests.

It answers "what does the cluster store after this deployment, and which manifests are refused?".
`Sync.writes` sends each manifest to kschedx's model of the API server, in the way that its deploy
tool would, such as with a server-side apply. Each resulting `Write` has the object before and after
the request, and the server's refusals.

A "deployer" is the release, application or folder that a manifest belongs to. Of the tools, Helm
`remembers_releases`.
"""

from collections.abc import Collection, Iterable, Iterator, Mapping
from contextlib import suppress
from functools import cached_property
from typing import Final

from kschedx.base.record import Record, replace
from kschedx.input.files.hooks import Hook
from kschedx.input.files.manifest import Manifest
from kschedx.input.files.manifests import Manifests
from kschedx.model.api.core import Namespace, Service
from kschedx.model.api.meta import Object
from kschedx.model.api.node import Node
from kschedx.model.api.policy import LimitRange, ResourceQuota
from kschedx.model.api.release import Release
from kschedx.model.api.saved_facts import FieldOwners
from kschedx.model.api.schema import Value
from kschedx.model.api.served_kinds import served_kinds
from kschedx.model.api.storage import PersistentVolumeClaim, StorageClass
from kschedx.model.api.validation import ValidationFault
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.ecosystem.deploy_tools import UNKNOWN_TOOL, DeployTool
from kschedx.model.snapshot.admission.field_owners import (
    applying_tool,
    deployer_of,
    field_owners,
    server_side_manager_of,
)
from kschedx.model.snapshot.admission.object_options import ObjectOptions
from kschedx.model.snapshot.definition_files import DEFINITION
from kschedx.model.snapshot.kinds import APPLIED_WORKLOADS
from kschedx.model.snapshot.snapshot import Snapshot, key_of
from kschedx.replay.apiserver.errors import RefusedError
from kschedx.replay.apiserver.method import ApplyMode, Verb, WriteMethod
from kschedx.replay.apiserver.objects.named import RequestedObject, kind_of_manifest
from kschedx.replay.apiserver.server import Server
from kschedx.replay.apiserver.write import Refused, Write

_POLICIES: Final = tuple(kind.kind_name for kind in (LimitRange, ResourceQuota, StorageClass))
"""The kinds that the API server consults when it admits other objects. They are written first."""
_SENT_AS_WRITTEN_BY_FLUX: Final = ("APIService", "ClusterRole", "CustomResourceDefinition", "Role")
"""The built-in kinds that client-go has no type for, or that Flux exempts from its conversion."""


class DryRunMethods(Record, dict=True):
    """Works out how to send each manifest in a dry run on a real API server.

    The dry run must look like a request of the deploy tool, with its field manager and its labels.
    The stored objects show which tool has applied the manifests last, and how.
    """

    stored: Snapshot
    manifests: Manifests

    def method_for(
        self, manifest: Manifest, old: Object | None, method: WriteMethod
    ) -> WriteMethod:
        """Return `method` with the deploy tool's field manager, force flag and added metadata.

        `old` is the manifest's object in the cluster; None if the object is new.
        """
        deployer = self.manifests.deployer(manifest.key)
        example = self._object_that_shows_tool(manifest, old)
        owners = field_owners(example, self.stored) if example else FieldOwners()
        tool = deployer.tool or applying_tool(owners)
        server_side = method.mode.merges_server_side(owners)
        if method.mode is ApplyMode.SERVER_SIDE_BY_DEFAULT:
            server_side = True
        if tool.remembers_releases and owners.server_side is False:
            server_side = False  # Helm takes over its own fields first, which a dry run cannot do
        is_hook = bool(self.manifests.hook_rules.trigger_events(manifest.metadata_object))
        return replace(
            method,
            tool=tool,
            mode=ApplyMode.of(server_side=server_side),
            manager=tool.field_manager
            or server_side_manager_of(self.stored.original_document(example) if example else None),
            forces_conflicts=not tool.stops_at_conflicts,
            added_metadata=None if is_hook else _metadata_added_by(tool, example),
        )

    def _object_that_shows_tool(self, manifest: Manifest, old: Object | None) -> Object | None:
        """Return the stored object from which to read how a manifest was deployed.

        That is `old` if it is a workload or names its tool. Otherwise it is a workload of the
        same release, application or folder, if the cluster has one.
        """
        shows_tool = old and applying_tool(deployer_of(old, self.stored)) is not UNKNOWN_TOOL
        if shows_tool or isinstance(old, APPLIED_WORKLOADS):
            return old
        return self._workload_by_deployer.get(self.manifests.deployer(manifest.key).name, old)

    @cached_property
    def _workload_by_deployer(self) -> dict[str, Object]:
        """A map from the name of each release, application or folder to a stored workload of it."""
        workloads: dict[str, Object] = {}
        for item in self.manifests.items:
            is_workload = isinstance(
                item, APPLIED_WORKLOADS
            ) and not self.manifests.hook_rules.trigger_events(item)
            if is_workload and (old := self.stored.get(type(item), key_of(item))):
                deployer = self.manifests.deployer(ObjectName.of(item).as_tuple)
                workloads.setdefault(deployer.name, old)
        return workloads


class Sync(Record, dict=True):
    """Manifests, and the cluster that a tool such as Helm, Argo CD or Flux writes them to."""

    stored: Snapshot
    """The cluster before the manifests are written."""
    manifests: Manifests
    release: Release
    """The version of Kubernetes that the API server has."""
    base: Manifests | None = None
    """The manifests that were applied last, if they are known."""
    method: WriteMethod = WriteMethod(may_replace_variables=True)
    """How the manifests are sent, as far as the user has said so or a default applies."""
    tool: DeployTool = UNKNOWN_TOOL
    """The tool that has deployed the workloads."""
    known_writes: Mapping[ObjectName, Write] | None = None
    """The result for `writes`, if it is known already; None if the requests have to be replayed."""
    pruned: Collection[Object] = ()
    """The stored objects that the tool deletes, because the manifests no longer have them."""

    @property
    def last_applied(self) -> Snapshot:
        """The objects of the manifests that were applied last; empty if `base` is None."""
        return self.base.all_objects if self.base else Snapshot()

    def field_owners(self, item: Object) -> FieldOwners:
        """Return who owns a stored object's fields, and whether its next apply is server-side."""
        owners = field_owners(item, self.stored)
        manifest = self.manifests.documents.get(ObjectName.of(item).as_tuple)
        method = (
            self._method_for(manifest, item, applying_tool(owners)) if manifest else self.method
        )
        return replace(owners, server_side=method.mode.merges_server_side(owners))

    def _options(self, manifest: Manifest, old: Object | None) -> ObjectOptions:
        """Return the options for the deploy tool that an object has, such as Argo CD's Replace."""
        last = self.base.documents.get(manifest.key) if self.base else None
        return ObjectOptions(
            self.stored, old, manifest.metadata_object, last.metadata_object if last else None
        )

    def _method_for(self, manifest: Manifest, old: Object | None, tool: DeployTool) -> WriteMethod:
        """Return how `tool` sends a manifest: with an apply or a replace, server-side or not.

        The object's options can ask for a server-side apply, unless the user has ruled that out.
        """
        options = self._options(manifest, old)
        replaces = options.has(tool.replace_option)
        method = replace(self.method, verb=Verb.REPLACE if replaces else Verb.APPLY)
        # In a real cluster, the owners of an object's fields show how Flux has applied it.
        is_flux = self.manifests.deployer(manifest.key).is_server_side
        # So Flux's default is needed only without a cluster, when `is_invented` is set.
        wants_server_side = options.has(tool.server_side_option) or (
            is_flux and self.stored.is_invented
        )
        if wants_server_side and method.mode is not ApplyMode.CLIENT_SIDE:
            mode = ApplyMode.of(server_side=not replaces)
            return replace(method, mode=mode, forces_conflicts=True)
        if is_flux and method.mode is ApplyMode.AS_LAST_TIME:
            return replace(method, mode=ApplyMode.SERVER_SIDE_BY_DEFAULT)
        return method

    def write_of(self, item: Object) -> Write | None:
        """Return the write of a manifest; None if the tool leaves the object as it is."""
        return self.writes.get(ObjectName.of(item))

    @cached_property
    def writes(self) -> Mapping[ObjectName, Write]:
        """The write of each manifest, including refused ones.

        If the tool deletes an object and creates it again, the write has no version `before`.
        """
        if self.known_writes is not None:
            return self.known_writes
        server = self._new_server()
        documents = self.manifests.documents.values()
        deployed = [manifest for manifest in documents if self.manifests.is_deployed(manifest.key)]
        in_order = sorted(deployed, key=lambda manifest: manifest.kind not in _POLICIES)
        writes = dict(self._write_all(in_order, server))
        # A later write may have freed the node port of a refused Service, and the tools try again.
        services = [manifest for manifest in in_order if manifest.kind == Service.kind_name]
        refused = [
            service
            for service in services
            if isinstance(writes.get(ObjectName(*service.key)), Refused)
        ]
        return writes | dict(self._write_all(refused, server))

    def replay_writes(self, names: Collection[ObjectName]) -> dict[ObjectName, Write]:
        """Replay only the manifests with these names, and return their writes."""
        documents = [self.manifests.documents[name.as_tuple] for name in sorted(names)]
        return dict(self._write_all(documents, self._new_server()))

    @cached_property
    def _senders(self) -> DryRunMethods:
        return DryRunMethods(self.stored, self.manifests)

    def _new_server(self) -> Server:
        """Return a model of the API server that has not received any of the manifests yet."""
        cluster = self.stored
        for item in self.pruned:
            if not isinstance(item, Namespace | Service):
                cluster = cluster.without_object(type(item), key_of(item))
        server = Server(cluster, self.release)
        server.leaves_gitops_objects = True  # a patch that is not rendered may complete them
        # Helm prunes only after it has applied the manifests. Other tools may prune first.
        server.leaving = (
            () if self.tool.remembers_releases else set(map(ObjectName.of, self.pruned))
        )
        # A tool creates CustomResourceDefinitions first, wherever they are in the files.
        definitions = [ObjectName(*key) for key in self.manifests.documents if key[0] == DEFINITION]
        server.definitions.establish(each.value for each in self.manifests.documents.values())
        if self.manifests.unrendered:
            server.definitions.may_bring_more = (
                f"the unrendered {self.manifests.unrendered[0].tool}"
            )
        # `touched` are the objects that would differ on the real server, which gets only dry runs.
        server.touched = {*map(ObjectName.of, self.pruned), *definitions}
        return server

    def _write_all(
        self, manifests: Collection[Manifest], server: Server
    ) -> Iterator[tuple[ObjectName, Write]]:
        server.fetch(map(as_named, manifests))
        for manifest in manifests:
            if (write := self._write(manifest, server)) is not None:
                yield write.name, write

    def _write(self, manifest: Manifest, server: Server) -> Write | None:
        """Send one manifest to `server`. Return None if an option makes the tool skip it."""
        named = as_named(manifest)
        old = server.find_stored(named)
        tool = applying_tool(deployer_of(old, self.stored)) if old else UNKNOWN_TOOL
        if tool is UNKNOWN_TOOL and not isinstance(old, APPLIED_WORKLOADS):
            tool = self.tool
        tool = self.manifests.deployer(manifest.key).tool or tool
        last = self.base.documents.get(manifest.key) if self.base else None
        options = self._options(manifest, old)
        # With these options, the tool skips an object that exists or was applied before.
        if (old or last) and options.has(*tool.ignore_options, tool.create_only_option):
            return None
        method = self._method_for(manifest, old, tool)
        is_flux = self.manifests.deployer(manifest.key).is_server_side
        method = replace(
            method,
            is_strict=method.mode is ApplyMode.SERVER_SIDE or is_flux,
            drops_unknown_fields=is_flux and _is_converted_by_flux(manifest),
        )
        # With --dry-run=server, the request is also tried on the real API server.
        if self.stored.dry_run_answers is not None:
            method = replace(method, dry_run_method=self._senders.method_for(manifest, old, method))
        # Try an update, unless the object is a hook that the tool deletes before each run.
        hook = self.manifests.first_run_of(manifest.key)
        if hook and last:
            named = replace(named, earlier_run=last.value)
        is_new_run = hook and (hook.is_deleted_first or self._loses_claim(hook, old))
        if not (is_new_run or self.manifests.deployer(manifest.key).is_deleted_first):
            write = server.send(named, method, last.value if last else None)
            # An immutable field, for example, cannot be updated.
            cannot_update = any(
                refusal.fault is ValidationFault.COMBINATION
                for refusal in write.validation.refusals
            )
            recreates = options.has(tool.force_option) and (
                cannot_update or method.verb is Verb.REPLACE
            )
            if not recreates:
                return write
        # The tool deletes the object and creates it again.
        with suppress(RefusedError):  # some objects cannot be deleted, like the namespace "default"
            server.delete(named)
        return server.send(named, method)

    def _loses_claim(self, hook: Hook, old: Object | None) -> bool:
        """Return whether a hook is applied over a real claim, and then deletes it with its data."""
        is_claim = isinstance(old, PersistentVolumeClaim)
        return is_claim and hook.is_deleted_on_success and not self.stored.is_invented


def as_named(manifest: Manifest) -> RequestedObject:
    """Return a manifest as the subject of a request: its kind, name, namespace and content."""
    kind = kind_of_manifest(manifest.api_version, manifest.kind)
    value = manifest.value
    if kind.name == Node.kind_name:  # otherwise a manifest could add a node with any capacity
        value = {key: part for key, part in value.items() if key != "status"}
    metadata = manifest.metadata_object.metadata
    return RequestedObject(kind, metadata.name, metadata.namespace, value, facts=metadata.facts)


def recreated_claims(writes: Iterable[Write], stored: Snapshot) -> list[PersistentVolumeClaim]:
    """Return the stored PersistentVolumeClaims that the writes delete and create again."""
    created = (write.after.typed_object for write in writes if write.before.typed_object is None)
    keys = (key_of(item) for item in created if isinstance(item, PersistentVolumeClaim))
    return [claim for key in keys if (claim := stored.get(PersistentVolumeClaim, key))]


def _is_converted_by_flux(manifest: Manifest) -> bool:
    """Return whether Flux converts an object to its Go type and back, which loses unknown fields.

    Upstream: fluxcd/pkg ssa/normalize UnstructuredList.
    """
    is_built_in = (manifest.api_version, manifest.kind) in served_kinds()
    return is_built_in and manifest.kind not in _SENT_AS_WRITTEN_BY_FLUX


def _metadata_added_by(tool: DeployTool, example: Object | None) -> Value:
    """Return the labels and annotations that a tool adds to the objects that it deploys.

    Their values are copied from `example`, a stored object that the tool has deployed.
    """
    if not example:
        return {"labels": dict(tool.labels), "annotations": {}}
    labels = {key: text for key, text in example.labels.items() if key in tool.marks}
    annotations = {
        key: text for key, text in example.metadata.annotations.items() if key in tool.marks
    }
    return {"labels": labels | dict(tool.labels), "annotations": annotations}
