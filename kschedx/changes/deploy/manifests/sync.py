"""Sync: the requests with which a deploy tool writes manifests, and the server's answers."""

from collections.abc import Collection, Iterable, Iterator, Mapping
from contextlib import suppress
from typing import Final

from kschedx.base.record import Record, cached_property, replace
from kschedx.model.api.core import Namespace, Service
from kschedx.model.api.meta import Object
from kschedx.model.api.node import Node
from kschedx.model.api.policy import LimitRange, ResourceQuota
from kschedx.model.api.release import Release
from kschedx.model.api.schema import Value
from kschedx.model.api.served_kinds import served_kinds
from kschedx.model.api.storage import PersistentVolumeClaim, StorageClass
from kschedx.model.api.validation import ValidationFault
from kschedx.model.cluster.references import ObjectName
from kschedx.model.ecosystem.deploy_tools import UNKNOWN, DeployTool
from kschedx.model.snapshot.admission.field_owners import (
    FieldOwners,
    applier_of,
    deployer_of,
    field_owners,
)
from kschedx.model.snapshot.admission.object_options import ObjectOptions
from kschedx.model.snapshot.files.manifest import Manifest
from kschedx.model.snapshot.files.manifests import Manifests
from kschedx.model.snapshot.kinds import APPLIED
from kschedx.model.snapshot.snapshot import Snapshot, key_of
from kschedx.replay.apiserver.apply import Method
from kschedx.replay.apiserver.errors import RefusedError
from kschedx.replay.apiserver.named import Named, kind_in
from kschedx.replay.apiserver.server import Server
from kschedx.replay.apiserver.write import Write

_POLICIES: Final = tuple(kind.kind_name for kind in (LimitRange, ResourceQuota, StorageClass))
"""The kinds that admission reads for others. Every tool writes them early."""
_SENT_AS_WRITTEN_BY_FLUX: Final = ("APIService", "ClusterRole", "CustomResourceDefinition", "Role")
"""The built-in kinds that client-go has no type for, or that Flux exempts from its conversion."""


class Senders(Record, dict=True):
    """Manifests, and the cluster whose objects show how these were applied last.

    It says how the deploy tool would send them, so that a dry run can do the same.
    """

    stored: Snapshot
    manifests: Manifests

    def method_for(self, manifest: Manifest, old: Object | None, method: Method) -> Method:
        """Return the method with the tool's manager, force and marks."""
        deployer = self.manifests.deployer(manifest.key)
        model = self._model(manifest, old)
        owners = field_owners(model, self.stored) if model else FieldOwners()
        tool = deployer.tool or owners.deploy_tool
        server_side = method.server_side
        if server_side is None:
            server_side = deployer.is_server_side or owners.server_side
        if tool.keeps_releases and owners.server_side is False:
            server_side = False  # Helm takes over its own fields first, which a dry run cannot do
        is_hook = bool(self.manifests.hook_rules.events(manifest.item))
        return replace(
            method,
            tool=tool,
            server_side=server_side,
            manager=tool.manager or applier_of(self.stored.original(model) if model else None),
            forces_conflicts=not tool.stops_at_conflicts,
            marks=None if is_hook else _marks(tool, model),
        )

    def _model(self, manifest: Manifest, old: Object | None) -> Object | None:
        """Return the stored object if it shows its tool, and else a workload deployed with it."""
        shows_tool = old and deployer_of(old, self.stored).deploy_tool is not UNKNOWN
        if shows_tool or isinstance(old, APPLIED):
            return old
        return self._workloads.get(self.manifests.deployer(manifest.key).name, old)

    @cached_property
    def _workloads(self) -> dict[str, Object]:
        """One stored workload for each release, application or folder."""
        found: dict[str, Object] = {}
        for item in self.manifests.items:
            is_workload = isinstance(item, APPLIED) and not self.manifests.hook_rules.events(item)
            if is_workload and (old := self.stored.get(type(item), key_of(item))):
                found.setdefault(self.manifests.deployer(ObjectName.of(item).parts).name, old)
        return found


class Sync(Record, dict=True):
    """Manifests, and the cluster that a tool such as Helm, Argo CD or Flux writes them to."""

    stored: Snapshot
    manifests: Manifests
    release: Release
    base: Manifests | None = None
    """The manifests that were applied last, if they are known."""
    method: Method = Method(may_fill_in=True)
    tool: DeployTool = UNKNOWN
    """The tool that has deployed the workloads."""
    answered: Mapping[ObjectName, Write] | None = None
    """The writes, if the server has made them already."""
    pruned: Collection[Object] = ()

    @property
    def last(self) -> Snapshot:
        """The objects of the base; none if there is no base."""
        return self.base.written if self.base else Snapshot()

    def owners(self, item: Object) -> FieldOwners:
        """Return the owners of a stored object's fields, with the kind of apply that comes next."""
        owners = field_owners(item, self.stored)
        manifest = self.manifests.documents.get(ObjectName.of(item).parts)
        method = self._method_for(manifest, item, owners.deploy_tool) if manifest else self.method
        server_side = method.server_side
        return owners if server_side is None else replace(owners, server_side=server_side)

    def _options(self, manifest: Manifest, old: Object | None) -> ObjectOptions:
        last = self.base.documents.get(manifest.key) if self.base else None
        return ObjectOptions(self.stored, old, manifest.item, last.item if last else None)

    def _method_for(self, manifest: Manifest, old: Object | None, tool: DeployTool) -> Method:
        """Return how a manifest is written. Its own options count, unless the user says how."""
        options = self._options(manifest, old)
        method = replace(self.method, replaces=options.has(tool.replace))
        # In a real cluster, the owners of an object's fields show how Flux has applied it.
        is_flux = self.manifests.deployer(manifest.key).is_server_side
        is_stated = options.has(tool.server_side) or (is_flux and self.stored.assumed_nodes)
        if is_stated and method.server_side is not False:
            return replace(method, server_side=not method.replaces, forces_conflicts=True)
        return method

    def write_of(self, item: Object) -> Write | None:
        """Return the write of a manifest; None if the tool leaves the object as it is."""
        return self.writes.get(ObjectName.of(item))

    @cached_property
    def writes(self) -> Mapping[ObjectName, Write]:
        """The write of each manifest, also if it is refused. A recreated object has no `old`."""
        if self.answered is not None:
            return self.answered
        server = self._server()
        documents = self.manifests.documents.values()
        due = (each for each in documents if self.manifests.hook_rules.runs(each.item))
        in_order = sorted(due, key=lambda each: each.kind not in _POLICIES)
        writes = dict(self._written(in_order, server))
        # A later write may have freed a node port, and the tools try again.
        refused = (each for each in in_order if each.kind == Service.kind_name)
        again = [each for each in refused if _is_refused(writes.get(ObjectName(*each.key)))]
        return writes | dict(self._written(again, server))

    def written_again(self, names: Collection[ObjectName]) -> dict[ObjectName, Write]:
        """Return the writes of some manifests alone."""
        documents = [self.manifests.documents[name.parts] for name in sorted(names)]
        return dict(self._written(documents, self._server()))

    @cached_property
    def _senders(self) -> Senders:
        return Senders(self.stored, self.manifests)

    def _server(self) -> Server:
        """Return the server. Helm deletes after it has applied, and other tools may do so first."""
        cluster = self.stored
        for item in self.pruned:
            if not isinstance(item, Namespace | Service):
                cluster = cluster.without_object(type(item), key_of(item))
        server = Server(cluster, self.release)
        server.leaving = () if self.tool.keeps_releases else set(map(ObjectName.of, self.pruned))
        # A tool creates definitions first, wherever they are in the files.
        keys = (key for key in self.manifests.documents if key[0] == "CustomResourceDefinition")
        server.touched = {*map(ObjectName.of, self.pruned), *(ObjectName(*key) for key in keys)}
        return server

    def _written(
        self, manifests: Collection[Manifest], server: Server
    ) -> Iterator[tuple[ObjectName, Write]]:
        for manifest in manifests:
            if (write := self._write(manifest, server)) is not None:
                yield write.name, write

    def _write(self, manifest: Manifest, server: Server) -> Write | None:
        named = as_named(manifest)
        item = manifest.item
        old = server.stored(named)
        tool = deployer_of(old, self.stored).deploy_tool if old else UNKNOWN
        if tool is UNKNOWN and not isinstance(old, APPLIED):
            tool = self.tool
        tool = self.manifests.deployer(manifest.key).tool or tool
        last = self.base.documents.get(manifest.key) if self.base else None
        options = self._options(manifest, old)
        if (old or last) and options.has(*tool.ignore, tool.create_only):
            return None
        method = self._method_for(manifest, old, tool)
        is_flux = self.manifests.deployer(manifest.key).is_server_side
        method = replace(
            method,
            is_strict=method.server_side or is_flux,
            drops_unknown_fields=is_flux and _is_converted_by_flux(manifest),
        )
        if self.stored.dry_runs is not None:
            method = replace(method, sent_as=self._senders.method_for(manifest, old, method))
        if not self.manifests.hook_rules.deletes_first(item):
            write = server.apply(named, method, last.value if last else None)
            is_fixed = any(each.fault is ValidationFault.COMBINATION for each in write.refusals)
            if not (options.has(tool.force) and (is_fixed or method.replaces)):
                return write
        with suppress(RefusedError):  # such as the namespace default
            server.delete(named)
        return server.apply(named, method)


def as_named(manifest: Manifest) -> Named:
    """Return a manifest as a request names it."""
    kind = kind_in(manifest.api_version, manifest.kind)
    value = manifest.value
    if kind.name == Node.kind_name:  # otherwise a manifest could add a node with any capacity
        value = {key: part for key, part in value.items() if key != "status"}
    return Named(kind, manifest.item.name, manifest.item.namespace, value)


def recreated_claims(writes: Iterable[Write], stored: Snapshot) -> list[PersistentVolumeClaim]:
    """Return the stored claims that a tool deletes in order to create them anew."""
    created = (write.new for write in writes if write.old is None)
    keys = (key_of(item) for item in created if isinstance(item, PersistentVolumeClaim))
    return [claim for key in keys if (claim := stored.get(PersistentVolumeClaim, key))]


def _is_converted_by_flux(manifest: Manifest) -> bool:
    """Return whether Flux converts an object to its Go type and back, which loses unknown fields.

    Upstream: fluxcd/pkg ssa/normalize UnstructuredList.
    """
    is_built_in = (manifest.api_version, manifest.kind) in served_kinds()
    return is_built_in and manifest.kind not in _SENT_AS_WRITTEN_BY_FLUX


def _is_refused(write: Write | None) -> bool:
    return write is not None and bool(write.refusals)


def _marks(tool: DeployTool, model: Object | None) -> Value:
    """Return the labels and annotations that a tool adds, with the values that `model` has."""
    labels, annotations = (
        {key: text for key, text in stored.items() if key in tool.marks}
        for stored in ((model.labels, model.metadata.annotations) if model else ({}, {}))
    )
    return {"labels": labels | dict(tool.labels), "annotations": annotations}
