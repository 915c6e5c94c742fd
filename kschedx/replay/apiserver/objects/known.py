"""What kschedx knows of each stored object as plain JSON values, while it simulates requests.

To merge a manifest or apply a patch, the simulated API server needs all fields of the stored
object. A snapshot of the cluster has typed objects with only the fields that kschedx reads. The
other fields come from the input if it has them, or from an earlier simulated request. This module
also remembers the manifest that each tool has applied last.
"""

import copy
from collections.abc import Iterable

from kschedx.base.record import replace
from kschedx.model.api.convert import WrongTypeError
from kschedx.model.api.core import Namespace
from kschedx.model.api.json_patch import as_document, diff_documents, patched_document
from kschedx.model.api.meta import Object
from kschedx.model.api.release import Release
from kschedx.model.api.saved_facts import FieldOwners
from kschedx.model.api.schema import Value
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.ecosystem.deploy_tools import KUBECTL, DeployTool
from kschedx.model.snapshot.admission.field_owners import (
    applying_tool,
    field_owners_in,
    last_applied_manifest,
)
from kschedx.model.snapshot.coverage import ABSENT, Found, Unknown
from kschedx.model.snapshot.kinds import APPLIED_WORKLOADS, BY_TYPE
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.apiserver.objects.documents import (
    add_start_settings,
    containers_in,
    metadata_of,
    pod_spec_in,
    typed_with_defaults,
)
from kschedx.replay.apiserver.objects.named import RequestedObject
from kschedx.replay.apiserver.objects.version import NO_VERSION, Knowledge, Version


class KnownObjects:
    """The objects of the snapshot `first`, with the changes of all simulated requests since."""

    def __init__(self, first: Snapshot, release: Release) -> None:
        self._first = first
        self._release = release
        self._written: dict[ObjectName, Version] = {}
        """The objects that requests have written, without typed forms. NO_VERSION if deleted."""
        self._learned: dict[ObjectName, Value] = {}
        """The objects that were passed to `learn`. They take precedence over the snapshot."""
        self._unfetched: dict[ObjectName, ABSENT | Unknown] = {}
        """The objects that a live cluster was asked for, and has not returned."""
        self._last_manifests: dict[ObjectName, dict[str, Value]] = {}
        """For each object that was applied or created, the last manifest of each manager."""
        self._disowned: dict[ObjectName, frozenset[str]] = {}
        """The fields of each spec that were taken out of a last manifest which the input lacks."""

    def copy(self) -> KnownObjects:
        """Return a copy that later writes do not share with this instance."""
        other = copy.copy(self)
        other._written = dict(self._written)
        other._last_manifests = dict(self._last_manifests)
        other._disowned = dict(self._disowned)
        return other

    def learn(self, named: RequestedObject) -> None:
        """Record `named.manifest` as the object that the cluster had before all requests."""
        self._learned[named.object_name] = dict(named.manifest or {})

    def note_fetched(self, name: ObjectName, found: Found[Value]) -> None:
        """Record what a live cluster has answered when it was asked for an object."""
        if isinstance(found, dict):
            self._learned.setdefault(name, found)
        else:
            self._unfetched[name] = found

    def is_fetched_in_vain(self, name: ObjectName) -> bool:
        """Return whether a live cluster has said that it lacks an object, which is still so."""
        return self._unfetched.get(name) is ABSENT and not self.was_written(name)

    def find_untyped(self, name: ObjectName) -> Found[Value]:
        """Return an object of a kind that snapshots do not hold, as it was before all requests."""
        found = self._learned.get(name) or self._first.find_untyped(*name.as_tuple)
        return self._unfetched.get(name, found) if isinstance(found, Unknown) else found

    def count_created(self, kind: str, namespace: str) -> int:
        """Return how many objects of a kind without a type the requests have certainly added."""
        return sum(
            name.as_tuple[:2] == (kind, namespace) and self.find_untyped(name) is ABSENT
            for name, version in self._written.items()
            if version.document
        )

    def was_written(self, name: ObjectName) -> bool:
        """Return whether a simulated request has written or deleted the object."""
        return name in self._written

    def store(self, name: ObjectName, known: Version) -> None:
        self._written[name] = known

    def remember_manifest(self, name: ObjectName, tool: DeployTool | None, manifest: Value) -> None:
        """Record `manifest` as the one that `tool` has applied last for an object."""
        self._last_manifests[name] = {
            **self._last_manifests.get(name, {}),
            tool.field_manager if tool else "": manifest,
        }

    def disown(self, name: ObjectName, spec_fields: Iterable[str]) -> None:
        """Record that the last applied manifest of an object no longer has these fields."""
        keys = {f"f:{field}" for field in spec_fields}
        self._disowned[name] = self._disowned.get(name, frozenset()) | keys

    def forget(self, name: ObjectName) -> None:
        """Record that an object is deleted, or that nothing is known of it any more.

        If `name.name` is empty, this applies to all objects of the kind. For a namespace, it also
        applies to all objects in that namespace.
        """
        names = [name]
        if name.kind == Namespace.kind_name:
            names += (other for other in self._names if other.namespace == name.name)
        elif not name.name:
            names += (other for other in self._names if other.kind == name.kind)
        for forgotten in names:
            self._written[forgotten] = NO_VERSION
            self._last_manifests[forgotten] = {}

    @property
    def _names(self) -> set[ObjectName]:
        """The objects that were written or learned, and those in the input that have no type."""
        untyped = (ObjectName(*key) for key in self._first.untyped_objects)
        return {*self._written, *self._learned, *untyped}

    def names_of(self, kind: str) -> list[ObjectName]:
        """Return the names of the known objects of a kind that snapshots do not hold."""
        return sorted(name for name in self._names if name.kind == kind)

    def version_of_untyped(self, name: ObjectName) -> Version:
        """Return an object of a kind that snapshots do not hold; NO_VERSION if it is not known."""
        if name in self._written:
            return self._written[name]
        document = self._learned.get(name) or self._first.untyped_object(*name.as_tuple)
        return NO_VERSION if document is None else Version(None, document, Knowledge.WHOLE)

    def version_of(self, item: Object) -> Version:
        """Return a typed object with its document, in the API version that kubectl prefers."""
        kind = BY_TYPE[type(item)]
        name = ObjectName.of(item)
        type_meta = {"apiVersion": kind.api_version, "kind": kind.kind}
        if name in self._written:
            known = replace(self._written[name], typed_object=item)
        elif (
            original := self._learned.get(name) or self._first.original_document(item)
        ) is not None:
            known = Version(item, type_meta | original, Knowledge.WHOLE)
        else:
            known = NO_VERSION
        if not known.document:
            return self.snapshot_version_of(item)
        if isinstance(item, APPLIED_WORKLOADS):
            # All API versions of a built-in workload are taken to have the same fields.
            return known if kind.is_custom else replace(known, document=known.document | type_meta)
        if kind.is_custom or known.document["apiVersion"] == kind.api_version:
            return self._with_later_changes(known, item) or self.snapshot_version_of(item)
        return self.snapshot_version_of(item)

    def snapshot_version_of(self, item: Object) -> Version:
        """Return a typed object with a document that has only the fields of its type."""
        kind = BY_TYPE[type(item)]
        type_meta = {"apiVersion": kind.api_version, "kind": kind.kind}
        return Version(item, type_meta | as_document(item), Knowledge.SNAPSHOT_ONLY)

    def _with_later_changes(self, known: Version, item: Object) -> Version | None:
        """Bring a known document up to date with the typed `item`; None if that is not possible.

        Simulated controllers and fixes change only the typed object, as when they bind a claim.
        """
        try:
            earlier_item = typed_with_defaults(known.document, type(item), self._release)
        except WrongTypeError:
            return None
        document = patched_document(
            known.document, diff_documents(as_document(earlier_item), as_document(item))
        )
        return None if document is None else replace(known, document=document)

    def field_owners(self, name: ObjectName, known: Version) -> FieldOwners:
        """Return which tool has applied an object, and who owns which of its fields."""
        item = known.typed_object or metadata_of(known.document)
        has_all_fields = known.known_fields is Knowledge.WHOLE
        owners = field_owners_in(item, known.document if has_all_fields else None)
        # `own` has the fields that the last apply has set, and is None if they are unknown.
        if name in self._last_manifests and owners.own is not None:
            # After a simulated apply, its manifest shows the tool's fields, and `own` is outdated.
            return replace(owners, own={}, with_defaults=False)
        if owners.own and (disowned := self._disowned.get(name)):
            own = {key: fields for key, fields in owners.own.items() if key not in disowned}
            return replace(owners, own=own)
        return owners

    def last_manifest(
        self, name: ObjectName, known: Version, tool: DeployTool | None, owners: FieldOwners
    ) -> Value | None:
        """Return the manifest that a tool has applied last for an object; None if it is unknown."""
        if applied := self._last_manifests.get(name, {}).get(tool.field_manager if tool else ""):
            return applied
        # A client-side apply leaves its manifest in an annotation, unless the tool keeps its own
        # releases, as Helm does. `server_side` is None if unknown, and so is `tool`.
        is_client_side = (
            owners.server_side is False and not applying_tool(owners).remembers_releases
        )
        if tool is KUBECTL or (tool is None and is_client_side):
            return last_applied_manifest(metadata_of(known.document))
        return None


def filled_in(known: Version) -> Version:
    """Return `known` with a copy of its document, which has all that kubectl is known to print."""
    item = known.typed_object
    assert item is not None
    document = copy.deepcopy(known.document)
    if hasattr(item, "spec") and not isinstance(document.get("spec"), dict):
        document["spec"] = {}
    for container in containers_in(document):
        container.setdefault("resources", {})  # a server always writes it
    if known.known_fields is Knowledge.SNAPSHOT_ONLY:
        add_start_settings(pod_spec_in(document) or {}, item)
    return replace(known, document=document)
