"""Snapshot: every object that scheduling reads, by kind, and which kinds are missing."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Mapping
from functools import cache
from typing import Any, Final, TypeVar

from msgspec import DecodeError, json
from msgspec.structs import force_setattr

from kschedx.base.caching import cached_for_last
from kschedx.base.overlay import Overlay, changed_keys, updated_mapping
from kschedx.base.record import Record, field, replace
from kschedx.model.api.meta import Object, Struct
from kschedx.model.snapshot import kinds
from kschedx.model.snapshot.custom_resources import TYPES, CustomResource

CLUSTER_SCOPED: Final = frozenset(kind.name for kind in kinds.ALL if not kind.namespaced)

VERSION: Final = "kschedx.io/kubernetes-version"
TAKEN_AT: Final = "kschedx.io/taken-at"
COMPLETE: Final = "kschedx.io/complete"
UNREAD: Final = "kschedx.io/unread"
ASKED: Final = "kschedx.io/asked"
LACKS_WARNINGS: Final = "kschedx.io/lacks-warnings"
LACKS_PODS: Final = "kschedx.io/lacks-pods"
SWITCHES: Final = "kschedx.io/switches"
HISTORY: Final = "kschedx.io/history"
REDACTED: Final = "kschedx.io/redacted"
"""Annotation that is "true" if a saved snapshot is redacted.

It is set on the snapshot's List, like these related annotations. VERSION holds the Kubernetes
version. TAKEN_AT holds the time of the snapshot. COMPLETE is "true" if the snapshot is complete.
UNREAD names the kinds that could not be read. ASKED names those of `kinds.ADD_ONS` that were looked
for, so a kind that is newer than the file does not count as absent from the cluster.
SWITCHES is "true" if the annotations that injectors read were saved. HISTORY is "true" if the
times and earlier values of recent changes were.
"""

LIST_ANNOTATIONS: Final = (
    VERSION,
    TAKEN_AT,
    COMPLETE,
    UNREAD,
    ASKED,
    REDACTED,
    LACKS_WARNINGS,
    LACKS_PODS,
    SWITCHES,
    HISTORY,
)

T = TypeVar("T", bound=Object)
V = TypeVar("V")
Original = bytes | dict[str, Any]
"""An object with all its fields as it was read: raw JSON or plain values."""


def key_of(item: Object) -> str:
    """Return the object's key: "namespace/name", or "name" if it is cluster-scoped."""
    return item.name if item.kind_name in CLUSTER_SCOPED else f"{item.namespace}/{item.name}"


def with_annotation(item: T, key: str, value: str | Struct | tuple[Struct, ...]) -> T:
    """Return the object with one more annotation. A value that is no text is stored as JSON."""
    text = value if isinstance(value, str) else json.encode(value).decode()
    annotations = {**item.metadata.annotations, key: text}
    return replace(item, metadata=replace(item.metadata, annotations=annotations))


def decode_annotation(item: Object, key: str, kind: type[V]) -> V | None:
    """Return the JSON in an annotation as a value of this type; None if absent or unreadable."""
    try:
        return json.decode(item.metadata.annotations.get(key, ""), type=kind)
    except (DecodeError, RecursionError):
        return None


def decoded(original: Original | None) -> dict[str, Any] | None:
    """Return an object with all its fields as plain values; None if it is absent or unreadable."""
    try:
        return original if isinstance(original, dict | None) else json.decode(original)
    except (DecodeError, RecursionError):  # such as a number that no API server accepts
        return None


@cached_for_last
def _unknown_by_kind(
    unknown: Mapping[tuple[type[Object], str], frozenset[str]],
) -> dict[type[Object], frozenset[str]]:
    found: dict[type[Object], frozenset[str]] = {}
    for kind, fields in {(kind, fields) for (kind, _), fields in unknown.items()}:
        found[kind] = found.get(kind, frozenset()) | fields
    return found


def in_namespace(kind: type[T], items: Mapping[str, T], namespace: str) -> Mapping[str, T]:
    """Return those of a snapshot's objects of one kind that are in a namespace, by key."""
    if isinstance(items, Overlay):
        return items.applied_to(in_namespace(kind, items.base, namespace), f"{namespace}/")
    return _splitter(kind.kind_name)(items).get(namespace, {})


@cache
def _splitter(kind: str) -> Callable[[Mapping[str, Any]], Mapping[str, Mapping[str, Any]]]:
    """Return a function that groups objects by namespace. Each kind has a cache of its own."""

    def split(items: Mapping[str, Object]) -> Mapping[str, Mapping[str, Object]]:
        found = defaultdict[str, dict[str, Object]](dict)
        for key, item in items.items():
            found[item.metadata.namespace][key] = item
        return found

    return cached_for_last(split)


class Source(Record):
    """The position in a file from which an object was read.

    Line and column are counted from 1, and 0 means unknown.
    """

    file: str
    line: int = 0
    column: int = 0

    def __str__(self) -> str:
        return f"{self.file}, line {self.line}" if self.line else self.file


class Contents(Record):
    """What a simulated change has left of an object that is never read, such as a Secret."""

    exists: bool = True
    keys: dict[str, bool] = field(default_factory=dict)
    """The keys that the change has written, with True, or removed."""
    others: bool | None = True
    """Whether the object keeps its other keys; None if that is not known."""
    is_assumed: bool = False
    """Whether an operator makes it, with whatever keys the pods need."""
    binary_keys: frozenset[str] = frozenset()
    """The keys that the change has written in `binaryData`."""
    is_new: bool = False
    """Whether the object is known not to have existed before the change."""

    @property
    def may_lack_any(self) -> bool:
        """Whether the change may have taken the object, or one of its keys, away."""
        if self.is_new:
            return False
        return not (self.exists and self.others and all(self.keys.values()))


class Snapshot(Record):
    """A cluster at one moment. Immutable: every change returns a new snapshot."""

    objects: Mapping[type[Object], Mapping[str, Object]] = field(default_factory=dict)
    """All objects by type, and then by key ("namespace/name" or "name")."""
    complete: bool = False
    """Whether the snapshot has all objects of the cluster.

    If so, a kind that is missing from the snapshot has no objects in the cluster either.
    """
    unread: frozenset[str] = frozenset()
    """Kinds that could not be read, because they are forbidden or not served.

    Their objects are unknown even if `complete` is True.
    """
    not_asked: frozenset[str] = frozenset()
    """Kinds that `complete` does not cover: the question needed none, or the file is older."""
    read_in: Mapping[type[Object], frozenset[str]] | None = None
    """The namespaces in which each kind was read.

    By default, these are the namespaces that have objects of the kind when the snapshot is created.
    Objects that are added later, by `--with` or by a simulation, do not count.
    """
    only_namespace: str | None = None
    """The namespace whose pods were read, if listing all pods is forbidden; otherwise None."""
    context_namespace: str | None = None
    """The default namespace of the kubeconfig context, if the snapshot is of a live cluster.

    An object that is named without a namespace is looked up there first.
    """
    cloud_names: Mapping[str, Mapping[str, str]] = field(default_factory=dict)
    """For each cloud, the names that the kubeconfig of a live cluster tells. They are not saved."""
    version: str | None = None
    """The Kubernetes version that the source states, such as "v1.35.4"."""
    taken_at: str | None = None
    redacted: bool = False
    """Whether names and other strings are replaced by pseudonyms.

    If so, lookups by name fail, such as the lookup of a node's instance type.
    """
    may_lack_fields: bool = False
    """Whether a field that no object states may be set in the cluster, as in an older snapshot."""
    lacks_switches: bool = False
    """Whether the annotations that injectors read are missing, as in an older snapshot."""
    lacks_history: bool = False
    """Whether the traces of recent changes are missing, as in an older or redacted snapshot."""
    lacks_pods: bool = False
    """Whether the input evidently has only some of the cluster's pods."""
    lacks_warnings: bool = False
    """Whether the limit of one request has cut off some of the cluster's Warnings."""
    other_config_maps: frozenset[str] = frozenset()
    """The keys of the ConfigMaps in the files whose data is not read. They are not saved."""
    dry_runs: Mapping[bytes, Any] | None = None
    """The real server's answers, by the keys of their questions; None without --dry-run=server."""
    next_pods: Mapping[tuple[str, str, str], Any] = field(default_factory=dict)
    """The `DryRunResult` for another pod of a workload as it was read, by the workload's name."""
    read_keys: Mapping[tuple[str, str, str], frozenset[str] | None] = field(default_factory=dict)
    """The keys that --read-keys has read, by kind, namespace and name. None is an absent object."""
    may_gain_objects: frozenset[str] = frozenset()
    """The namespaces in which a change starts a Job or an operator, which may make Secrets."""
    rewritten: Mapping[tuple[str, str, str], Contents] = field(default_factory=dict)
    """The unread objects that a simulated change has written, by kind, namespace and name.

    An empty name stands for all others of the kind.
    """
    assumed_nodes: int = 0
    """For the cluster that `check --no-cluster` assumes, the nodes of each kind; else 0."""
    has_what_if_changes: bool = False
    """Whether `--with` or `--without` added or removed objects.

    If so, the scheduler messages recorded in the snapshot may no longer apply.
    """
    as_stored: bool = False
    """Whether all objects come straight from an API server, which defaulted and admitted them."""
    notes: tuple[str, ...] = ()
    """Notes for the user from loading, such as about duplicate objects and skipped kinds."""
    warnings: tuple[str, ...] = ()
    """Those of the notes that make every answer doubtful, so that it must repeat them."""
    minor_notes: frozenset[str] = frozenset()
    """Those of the notes that cannot change an answer. Only --verbose prints them."""
    sources: Mapping[tuple[type[Object], str], Source] = field(default_factory=dict)
    originals: Mapping[tuple[type[Object], str], Original] = field(default_factory=dict)
    """The objects with all their fields, for comparing them with manifests, of most kinds.

    They are never saved, because they may contain secrets.
    """
    unread_objects: Mapping[tuple[str, str, str], Original] = field(default_factory=dict)
    """The objects of other kinds in a dump, by kind, namespace and name. They are never saved.

    The name of a custom kind ends with its group.
    """
    unknown: Mapping[tuple[type[Object], str], frozenset[str]] = field(default_factory=dict)
    """The fields that the input leaves out, by object: `unknown_fields.py`."""
    as_read: Snapshot | None = None
    """The cluster before any fix or simulation. Its pods show what admission adds to new ones."""

    def __post_init__(self) -> None:
        if self.read_in is None:
            places = {
                kind: frozenset(item.metadata.namespace for item in items.values())
                for kind, items in self.objects.items()
                if items
            }
            force_setattr(self, "read_in", places)

    def __repr__(self) -> str:
        """Show the objects and notes, but not `originals`, which may contain secrets."""
        return f"Snapshot(objects={self.objects!r}, notes={self.notes!r})"

    def all(self, kind: type[T]) -> Mapping[str, T]:
        """Return all objects of a kind by key; empty if there are none or the kind was not read."""
        return self.objects.get(kind, {})  # type: ignore[return-value]

    def get(self, kind: type[T], key: str) -> T | None:
        return self.all(kind).get(key)

    def in_namespace(self, kind: type[T], namespace: str) -> Mapping[str, T]:
        return in_namespace(kind, self.all(kind), namespace)

    def never_created(self, kind: type[T]) -> dict[str, T]:
        """Return a kind's objects that no API server has stored, such as those of manifests."""
        items = {} if self.as_stored else self.all(kind)
        return {key: item for key, item in items.items() if not item.metadata.uid}

    def custom_resource(
        self, group: str, kind: str, namespace: str, name: str
    ) -> CustomResource | None:
        """Return an operator's custom resource, or None if it is absent or was not read."""
        known = TYPES.get((group, kind))
        return None if known is None else self.get(known, f"{namespace}/{name}")

    def original(self, item: Object) -> dict[str, Any] | None:
        """Return the object with all its fields as plain values, if they are known."""
        return decoded(self.original_as_read(item))

    def original_as_read(self, item: Object) -> Original | None:
        """Like `original`, for a caller that decodes only a part of it."""
        return self.originals.get((type(item), key_of(item)))

    def unread_object(self, kind: str, namespace: str, name: str) -> dict[str, Any] | None:
        """Return an object of a kind that has no type, if the input shows it."""
        without_namespace = self.unread_objects.get((kind, "", name))  # as a custom kind may be
        return decoded(self.unread_objects.get((kind, namespace, name), without_namespace))

    def has_listed(self, kind: str, namespace: str) -> bool:
        """Return whether a dump has all objects of a kind without a type in a namespace."""
        places = {its_namespace for its, its_namespace, _ in self.unread_objects if its == kind}
        return namespace in places or (self.complete and bool(places))

    def has_all_fields(self, item: Object) -> bool:
        """Return whether `original` has the object, and so more than scheduling reads."""
        return (type(item), key_of(item)) in self.originals

    def read(self, kind: type[Object], namespace: str | None = None) -> bool:
        """Return whether this kind was read, in this namespace if one is given.

        If it was not, an object that is absent from the snapshot may still exist in the cluster.
        """
        if kind.kind_name in self.unread:
            return False
        places = (self.read_in or {}).get(kind, frozenset())
        complete = self.complete and kind.kind_name not in self.not_asked
        return complete or (bool(places) if namespace is None else namespace in places)

    def contents_of(self, kind: str, namespace: str, name: str) -> Contents | None:
        """Return what a change has left of an unread object; None if it has not touched it."""
        of_all = self.rewritten.get((kind, namespace, ""))
        return self.rewritten.get((kind, namespace, name), of_all)

    def unknown_fields_of(self, item: Object) -> frozenset[str]:
        """Return the fields of this object that the input leaves out."""
        return self.unknown.get((type(item), key_of(item)), frozenset())

    def unknown_fields_in(self, kind: type[Object]) -> frozenset[str]:
        """Return the fields that the input leaves out of any object of this kind."""
        return _unknown_by_kind(self.unknown).get(kind, frozenset())

    def changed_keys(self, kind: type[Object], other: Snapshot) -> list[str]:
        """Return the keys of one kind's objects that `other` has removed, added or replaced."""
        return changed_keys(self.all(kind), other.all(kind))

    def differs_only_in(self, kinds: Collection[type[Object]], other: Snapshot) -> bool:
        """Return True only if `other` is this snapshot, with changes to objects of these kinds."""
        if other is self:
            return True
        own = self.objects
        others = other.objects
        return (
            own.keys() == others.keys()
            and all(own[kind] is others[kind] or kind in kinds for kind in own)
            and replace(self, objects=others, as_stored=other.as_stored) == other
        )

    def with_objects(self, items: Iterable[Object]) -> Snapshot:
        """Return a snapshot with these objects added, replacing any of the same kind and key."""
        new: dict[type[Object], dict[str, Object]] = {}
        for item in items:
            new.setdefault(type(item), {})[key_of(item)] = item
        changed = {kind: updated_mapping(self.all(kind), by_key) for kind, by_key in new.items()}
        return replace(self, objects={**self.objects, **changed}, as_stored=False)

    def without_object(self, kind: type[Object], *keys: str) -> Snapshot:
        """Return a snapshot without these objects. Raises KeyError if one does not exist."""
        for key in keys:
            if key not in self.all(kind):
                raise KeyError(key)
        return replace(
            self, objects={**self.objects, kind: updated_mapping(self.all(kind), {}, keys)}
        )
