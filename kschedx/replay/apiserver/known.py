"""KnownObjects: the stored objects as plain values, and the manifests that were applied last."""

import copy
from typing import NamedTuple

from kschedx.base.record import replace
from kschedx.model.api.core import Namespace
from kschedx.model.api.json_patch import as_document, operations, patched
from kschedx.model.api.meta import Object
from kschedx.model.api.release import Release
from kschedx.model.api.schema import Value
from kschedx.model.cluster.references import ObjectName
from kschedx.model.ecosystem.deploy_tools import KUBECTL, DeployTool
from kschedx.model.snapshot.admission.field_owners import LAST_APPLIED, FieldOwners, owners_in
from kschedx.model.snapshot.files.convert import WrongTypeError
from kschedx.model.snapshot.kinds import APPLIED, BY_TYPE
from kschedx.model.snapshot.snapshot import Snapshot, decode_annotation
from kschedx.replay.apiserver.documents import as_typed, metadata_of
from kschedx.replay.apiserver.named import Named


class Known(NamedTuple):
    """An object with the fields that are known."""

    document: Value
    is_whole: bool = True
    """Whether these include the fields that scheduling does not read."""


class KnownObjects:
    """What the input shows of each object, and what the requests have made of it since."""

    def __init__(self, first: Snapshot, release: Release) -> None:
        self._first = first
        self._release = release
        self._written: dict[ObjectName, Known | None] = {}
        """None stands for a deleted object."""
        self._told: dict[ObjectName, Value] = {}
        self._applied: dict[ObjectName, dict[str, Value]] = {}
        """For each object that was applied or created, the last manifest of each manager."""

    def copy(self) -> "KnownObjects":
        other = copy.copy(self)
        other._written, other._applied = dict(self._written), dict(self._applied)
        return other

    def learn(self, named: Named) -> None:
        """Take the manifest for the object as the cluster had it before all requests."""
        self._told[named.address] = dict(named.manifest or {})

    def was_written(self, name: ObjectName) -> bool:
        return name in self._written

    def store(self, name: ObjectName, known: Known) -> None:
        self._written[name] = known

    def remember(self, name: ObjectName, tool: DeployTool | None, manifest: Value) -> None:
        self._applied[name] = {
            **self._applied.get(name, {}),
            tool.manager if tool else "": manifest,
        }

    def forget(self, name: ObjectName) -> None:
        """Note that nothing is known of an object any more, as after its deletion.

        An empty name stands for all of the kind. A namespace takes along all that is in it.
        """
        gone = [name]
        is_namespace = name.kind == Namespace.kind_name
        if is_namespace or not name.name:
            gone += (
                each
                for each in self._names
                if (each.namespace == name.name if is_namespace else each.kind == name.kind)
            )
        for each in gone:
            self._written[each], self._applied[each] = None, {}

    @property
    def _names(self) -> set[ObjectName]:
        read = (ObjectName(*key) for key in self._first.unread_objects)
        return {*self._written, *self._told, *read}

    def names_of(self, kind: str) -> list[ObjectName]:
        """Return the objects of a kind without a type that the input or a request has shown."""
        return sorted(name for name in self._names if name.kind == kind)

    def of_unread(self, name: ObjectName) -> Known | None:
        """Return an object of a kind that snapshots do not hold; None if it is not known."""
        if name in self._written:
            return self._written[name]
        document = self._told.get(name) or self._first.unread_object(*name.parts)
        return None if document is None else Known(document)

    def of_item(self, item: Object) -> Known:
        """Return an object of a snapshot in the version that kubectl prefers."""
        kind = BY_TYPE[type(item)]
        name = ObjectName.of(item)
        head = {"apiVersion": kind.api_version, "kind": kind.kind}
        known = self._written.get(name)
        if name not in self._written:
            original = self._told.get(name) or self._first.original(item)
            known = None if original is None else Known(head | original)
        if known is not None and isinstance(item, APPLIED):
            return known if kind.custom else Known(known.document | head, known.is_whole)
        if known is not None and (kind.custom or known.document["apiVersion"] == kind.api_version):
            return self._as_it_is_now(known, item) or self.in_part(item)
        return self.in_part(item)

    def in_part(self, item: Object) -> Known:
        """Return an object with only the fields of its type, which all its versions have."""
        kind = BY_TYPE[type(item)]
        head = {"apiVersion": kind.api_version, "kind": kind.kind}
        return Known(head | as_document(item), is_whole=False)

    def _as_it_is_now(self, known: Known, item: Object) -> Known | None:
        """Add what controllers or fixes have changed since, such as the volume of a claim."""
        try:
            then = as_typed(known.document, type(item), self._release)
        except WrongTypeError:
            return None
        document = patched(known.document, operations(as_document(then), as_document(item)))
        return None if document is None else Known(document, known.is_whole)

    def owners(self, name: ObjectName, item: Object | None, known: Known) -> FieldOwners:
        """Return who has applied an object, and which of its fields."""
        item = item or metadata_of(known.document)
        owners = owners_in(item, known.document if known.is_whole else None)
        if name in self._applied and owners.own is not None:  # the last manifest says more
            return replace(owners, own={}, with_defaults=False)
        return owners

    def last_manifest(
        self, name: ObjectName, known: Known, tool: DeployTool | None, owners: FieldOwners
    ) -> Value | None:
        """Return what a tool has applied last; None if that is not known."""
        if applied := self._applied.get(name, {}).get(tool.manager if tool else ""):
            return applied
        is_client_side = owners.server_side is False and not owners.deploy_tool.keeps_releases
        if tool is KUBECTL or (tool is None and is_client_side):
            return decode_annotation(metadata_of(known.document), LAST_APPLIED, dict)
        return None
