"""`ObjectsAfter`: the objects of all kinds after a change, as far as they can be known.

They are those of the input, of the change itself, and of the lists that a live cluster or a
snapshot answers. Pods and workloads are left to `search.py`, which reads them by namespace.
"""

from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from functools import cached_property
from typing import Final, NamedTuple

from kschedx.base.nested_values import items_at, text_at
from kschedx.base.record import Record
from kschedx.changes.detection.net_changes import NetChange, document_of
from kschedx.model.api.object_references import group_of
from kschedx.model.api.schema import Value
from kschedx.model.api.served_kinds import is_namespaced
from kschedx.model.api.workloads.revision import Revision
from kschedx.model.api.workloads.workload import PodOwner
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.snapshot.coverage import Gap, Omission, Unknown
from kschedx.model.snapshot.definition_files import DEFINITION
from kschedx.model.snapshot.kinds import BY_TYPE, LINK_END_BY_NAME
from kschedx.model.snapshot.listed_objects import list_kinds
from kschedx.model.snapshot.served_api import ServedKind, ServedList, needs_definition
from kschedx.model.snapshot.snapshot import Snapshot, decode_original
from kschedx.replay.apiserver.objects.named import kind_of_manifest

_NEED_NOTHING: Final = frozenset({"Endpoints", "EndpointSlice", "Event", "Lease", "OtherObject"})
"""The kinds whose objects only follow others."""


class Identity(NamedTuple):
    """What tells an object from all others, whichever way a command or a file names it."""

    group: str
    kind: str
    namespace: str
    name: str

    def __str__(self) -> str:
        return str(self.shown_name)

    @property
    def shown_name(self) -> ObjectName:
        return ObjectName(self.kind, self.namespace, self.name)

    @property
    def is_custom(self) -> bool:
        return needs_definition(f"{self.group}/")


class ObjectsAfter(Record, dict=True):
    """The objects that are no pods and make none, once a change is made."""

    cluster: Snapshot
    """The cluster before the change."""
    changes: Mapping[ObjectName, NetChange]
    listed_kinds: Collection[ServedKind] = ()
    """The kinds to ask a live cluster or a snapshot for."""

    @cached_property
    def _lists(self) -> Mapping[ServedList, Sequence[Value] | Unknown]:
        return list_kinds(self.cluster, self.listed_kinds)

    @cached_property
    def earlier(self) -> Mapping[Identity, Value]:
        """The known objects before the change."""
        documents = {self.identity_of(each): each for each in self._stored_documents()}
        for change in self.changes.values():
            if change.before.document and not change.has_pods:
                documents[self.identity_in(change)] = change.before.document
        return documents

    @cached_property
    def remaining(self) -> Mapping[Identity, Value]:
        """The known objects after the change."""
        gone = {self.identity_in(each) for each in self.changes.values() if each.is_deleted}
        namespaces = {each.name for each in gone if each.kind == "Namespace"}
        documents = {
            identity: document
            for identity, document in self.earlier.items()
            if identity not in gone and identity._replace(name="") not in gone
            if identity.namespace not in namespaces
        }
        for change in self.changes.values():
            if change.after.document and not change.has_pods:
                documents[self.identity_in(change)] = change.after.document
        return documents

    @cached_property
    def dependents(self) -> Mapping[tuple[str, str], Sequence[Identity]]:
        """The remaining objects by the kind and the name of each of their owners."""
        owned = defaultdict[tuple[str, str], list[Identity]](list)
        for identity, document in self.remaining.items():
            for owner in items_at(document, "metadata.ownerReferences"):
                owned[text_at(owner, "kind"), text_at(owner, "name")].append(identity)
        return dict(owned)

    def _stored_documents(self) -> Iterator[Value]:
        namespaces = {name.namespace for name in self.changes}
        for kind_type, items in self.cluster.objects.items():
            kind = BY_TYPE[kind_type] if items else None
            if kind is None or not kind.is_kept_whole or issubclass(kind_type, PodOwner | Revision):
                continue
            # These name only objects of their own namespace, or of none.
            is_local = kind.namespaced and not (kind.is_custom or kind.is_link_end)
            for item in items.values():
                if not is_local or "" in namespaces or item.namespace in namespaces:
                    yield document_of(item, self.cluster)
        yield from filter(None, self._untyped_documents())
        for objects in self._lists.values():
            yield from () if isinstance(objects, Unknown) else objects

    def _untyped_documents(self) -> Iterator[Value | None]:
        for (kind, namespace, name), original in self.cluster.untyped_objects.items():
            if kind == "Secret":  # it names nothing
                metadata = {"namespace": namespace, "name": name}
                yield {"apiVersion": "v1", "kind": kind, "metadata": metadata}
            elif kind not in _NEED_NOTHING:
                yield decode_original(original)

    def identity_of(self, document: Value) -> Identity:
        group, kind = group_of(document), text_at(document, "kind")
        namespace = (
            text_at(document, "metadata.namespace") if self.is_namespaced(group, kind) else ""
        )
        return Identity(group, kind, namespace, text_at(document, "metadata.name"))

    def identity_in(self, change: NetChange) -> Identity:
        """Return the identity of the object that a change writes or deletes."""
        named = change.requested_object
        kind = getattr(named.kind, "kind", "") or named.kind.name.partition(".")[0]
        document = change.after.document or change.before.document
        group = group_of(document) if document else named.group
        namespace = change.name.namespace if self.is_namespaced(group, kind) else ""
        return Identity(group, kind, namespace, change.name.name)

    def is_namespaced(self, group: str, kind: str) -> bool:
        """Return whether a kind has namespaces. Without a definition, its name tells."""
        if not needs_definition(f"{group}/"):
            return is_namespaced(kind)
        is_like_cluster_wide = kind.endswith("Class") or kind.removeprefix("Cluster") not in (
            "",
            kind,
        )
        return self.custom_kinds.get((group, kind), not is_like_cluster_wide)

    @cached_property
    def custom_kinds(self) -> Mapping[tuple[str, str], bool]:
        """Whether each defined kind is namespaced, by its API group and its name."""
        # Without a list, a live cluster is not asked for anything.
        served = self.cluster.api.custom_kinds() if self.listed_kinds else ()
        scopes = {(kind.group, kind.kind): kind.is_namespaced for kind in served}
        for document in self._definitions():
            key = text_at(document, "spec.group"), text_at(document, "spec.names.kind")
            scopes[key] = text_at(document, "spec.scope") != "Cluster"
        return scopes

    def _definitions(self) -> Iterator[Value]:
        for (kind, _, _), original in self.cluster.untyped_objects.items():
            if kind == DEFINITION:
                yield decode_original(original) or {}
        for name, change in self.changes.items():
            if name.kind == DEFINITION:
                yield change.after.document or change.before.document

    def why_unlisted(self, kind: ServedKind, namespace: str = "") -> Gap | None:
        """Return why objects of a kind may be lacking in a namespace, or in any; else None."""
        if self.was_listed(kind, namespace) or self.is_whole_dump:
            return None
        found = self._list_of(kind, namespace)
        return found.reason if isinstance(found, Unknown) else Gap.UNREADABLE

    def was_listed(self, kind: ServedKind, namespace: str) -> bool:
        """Return whether the input itself shows that it has a kind, and not only --complete."""
        if not isinstance(self._list_of(kind, namespace), Unknown | None):
            return True
        cluster = self.cluster.before_changes or self.cluster
        name = kind_of_manifest(kind.api_version, kind.kind).name
        if cluster.is_invented:
            return False
        if name in LINK_END_BY_NAME and LINK_END_BY_NAME[name].is_read_from_cluster:
            return cluster.coverage.gap_in(name, namespace or None) is None
        return cluster.has_listed_untyped(name, namespace)

    def _list_of(self, kind: ServedKind, namespace: str) -> Sequence[Value] | Unknown | None:
        return self._lists.get((kind, ""), self._lists.get((kind, namespace)))

    @property
    def is_whole_dump(self) -> bool:
        """Whether the input is a file that is said to have all objects of the cluster."""
        cluster = self.cluster.before_changes or self.cluster
        is_dump = not (cluster.api.is_live or cluster.coverage.lacks(Omission.UNSAVED_FIELDS))
        return is_dump and cluster.coverage.is_of_whole_cluster and not cluster.is_from_api_server
