"""`Snapshot`: the objects of a cluster at one moment, and what is not known about it.

kschedx answers its questions from a snapshot, which may come from a live cluster, a dump, manifests
or pasted output of kubectl. Such input is often incomplete. An absent PriorityClass may not exist,
or may only not have been read, so `Snapshot.coverage` records what the input lacks.

The typed objects have only the fields that scheduling reads. An object's *original* is its JSON
with all fields. Its *key* is "namespace/name", or "name" if it is cluster-scoped.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from functools import cache
from typing import Any, Final

from msgspec import DecodeError, json
from msgspec.structs import force_setattr

from kschedx.base.caching import LazyDict, cached_for_last
from kschedx.base.overlay import Overlay, changed_keys, updated_mapping
from kschedx.base.record import Record, field, replace
from kschedx.model.api.core import Namespace
from kschedx.model.api.meta import Object, OwnerReference
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.deployment import Deployment
from kschedx.model.snapshot import kinds
from kschedx.model.snapshot.coverage import ABSENT, Found, Gap, InputCoverage, Unknown
from kschedx.model.snapshot.custom_resources import TYPES, CustomResource
from kschedx.model.snapshot.definition_files import NO_DEFINITION_FILES, DefinitionFiles
from kschedx.model.snapshot.on_demand import OnDemand, Part, read_so_far
from kschedx.model.snapshot.served_api import UNKNOWN_API, ServedApi
from kschedx.model.snapshot.server_review import ServerReview
lazy from kschedx.model.api.pod_links import ServiceAddress

CLUSTER_SCOPED: Final = frozenset(
    kind.name for kind in (*kinds.ALL, *kinds.LINK_ENDS) if not kind.namespaced
)

Original = bytes | dict[str, Any]
"""An object with all its fields as it was read: raw JSON or plain values."""
Rights = frozenset[tuple[str, str]]
"""The verbs and resources that RBAC allows, such as ("patch", "deployments"). Either may be "*"."""


def key_of(item: Object) -> str:
    """Return the object's key: "namespace/name", or "name" if it is cluster-scoped."""
    return item.name if item.kind_name in CLUSTER_SCOPED else f"{item.namespace}/{item.name}"


def with_annotation[T: Object](item: T, key: str, value: str) -> T:
    """Return the object with one more annotation."""
    annotations = {**item.metadata.annotations, key: value}
    return replace(item, metadata=replace(item.metadata, annotations=annotations))


def decode_original(original: Original | None) -> dict[str, Any] | None:
    """Return an original as plain dicts and lists; None if it is absent or unreadable."""
    try:
        return original if isinstance(original, dict | None) else json.decode(original)
    except DecodeError, RecursionError:  # such as a number that no API server accepts
        return None


def namespaces_by_kind(
    objects: Mapping[type[Object], Mapping[str, Object]],
) -> dict[str, frozenset[str]]:
    """Return the namespaces that have objects of each kind, by the name of the kind."""
    return {
        kind.kind_name: frozenset(item.metadata.namespace for item in read_so_far(items).values())
        for kind, items in objects.items()
        if items
    }


def in_namespace[T: Object](
    kind: type[T], items: Mapping[str, T], namespace: str
) -> Mapping[str, T]:
    """Return the `items` in a namespace, by key. `items` are a snapshot's objects of `kind`."""
    # An Overlay is a few changes on top of a base mapping, whose grouping is cached.
    if isinstance(items, Overlay):
        return items.applied_to(in_namespace(kind, items.base, namespace), f"{namespace}/")
    if isinstance(items, OnDemand):
        return items.in_namespace(namespace)
    return _namespace_grouper(kind.kind_name)(items).get(namespace, {})


@cache
def _namespace_grouper(kind: str) -> Callable[[Mapping[str, Any]], Mapping[str, Mapping[str, Any]]]:
    """Return a function that groups objects by namespace. Each kind has a cache of its own."""

    def split(items: Mapping[str, Object]) -> Mapping[str, Mapping[str, Object]]:
        by_namespace = defaultdict[str, dict[str, Object]](dict)
        for key, item in items.items():
            by_namespace[item.metadata.namespace][key] = item
        return by_namespace

    return cached_for_last(split)


def left_out_owners(snapshot: Snapshot, namespace: str) -> Collection[tuple[str, str]]:
    """Return the kind and name of each controller in a namespace that only its objects show."""
    return _left_out_owners_by_namespace(snapshot)[namespace]


@cached_for_last
def _left_out_owners_by_namespace(snapshot: Snapshot) -> Mapping[str, Collection[tuple[str, str]]]:
    def find_in(namespace: str) -> set[tuple[str, str]]:
        owned_kinds: tuple[type[Object], ...] = (Pod, *kinds.WORKLOADS)
        named = set[tuple[str, str]]()
        for kind in owned_kinds:
            for item in snapshot.in_namespace(kind, namespace).values():
                named.update(controllers_named_by(item))
        return {
            (kind, name)
            for kind, name in named
            if not snapshot.get(kinds.BY_NAME[kind].type, kinds.BY_NAME[kind].key(name, namespace))
        }

    return LazyDict(find_in)


def kind_of_owner(owner: OwnerReference) -> kinds.Kind | None:
    """Return the kind of an owner; None if kschedx has no type for it."""
    # A reference has the group in its kind if a built-in kind has the same name.
    return kinds.kind_of(owner.api_version, owner.kind.partition(".")[0])


def controllers_named_by(item: Object) -> Iterator[tuple[str, str]]:
    """Yield the kind and name of each controller that must exist, since the object still does."""
    owner = item.metadata.controller
    if owner is None or item.metadata.deletion_timestamp:
        return
    if kind := kind_of_owner(owner):
        yield kind.name, owner.name
    # A Deployment names each ReplicaSet after itself and the hash in the labels of its pods.
    suffix = f"-{item.labels.get('pod-template-hash')}"
    if isinstance(item, Pod) and owner.name.endswith(suffix):
        yield Deployment.kind_name, owner.name.removesuffix(suffix)


class Source(Record):
    """The position in a file from which an object was read.

    Line and column are counted from 1, and 0 means unknown.
    """

    file: str
    line: int = 0
    column: int = 0

    def __str__(self) -> str:
        return f"{self.file}, line {self.line}" if self.line else self.file


class ConfigContents(Record):
    """What is known about a Secret or a ConfigMap after a simulated change has written it.

    A snapshot does not have the data of such objects, but a pod does not start if one of them, or a
    key that the pod needs, is gone.
    """

    exists: bool = True
    presence_by_key: dict[str, bool] = field(default_factory=dict)
    """The keys of the data that the change has written (True) or removed (False)."""
    keeps_other_keys: bool | None = True
    """Whether the object keeps the keys that are not in `presence_by_key`; None if unknown."""
    assumes_all_keys: bool = False
    """Whether the object is assumed to have all keys that pods need, as if an operator made it."""
    binary_keys: frozenset[str] = frozenset()
    """The keys that the change has written in `binaryData`."""
    is_new: bool = False
    """Whether the object is known not to have existed before the change."""
    is_wiped: bool = False
    """Whether a patch or a replace has left the object without any content."""
    emptied_keys: frozenset[str] = frozenset()
    """The keys that a patch has set to the empty string."""

    @property
    def may_lack_any(self) -> bool:
        """Whether the change may have deleted the object, or removed one of its keys."""
        if self.is_new:
            return False
        return not (self.exists and self.keeps_other_keys and all(self.presence_by_key.values()))


class ConfigMaker(Record):
    """A written Job or custom resource, which may create Secrets or ConfigMaps of any name."""

    namespace: str
    needs: frozenset[tuple[str, str, str]] = frozenset()
    """What it cannot create, since it does not start without it: kind, name, and key or ""."""


class Snapshot(Record):
    """A cluster at one moment. Immutable: every change returns a new snapshot."""

    objects: Mapping[type[Object], Mapping[str, Object]] = field(default_factory=dict)
    """All objects by type, and then by key ("namespace/name" or "name"). See also `OnDemand`."""
    coverage: InputCoverage = InputCoverage()
    """What the input shows of the cluster, and why it does not show the rest."""
    find_rights: Callable[[str], Rights | None] | None = None
    """Asks a live cluster for the user's rights in a namespace that was read alone. Not saved."""
    api: ServedApi = UNKNOWN_API
    """The kinds that the cluster serves, with their schemas."""
    given_definitions: DefinitionFiles = NO_DEFINITION_FILES
    """The files of --definitions. Not saved."""
    nearby_definitions: DefinitionFiles = NO_DEFINITION_FILES
    """The files of the checked repository, whose definitions may be installed. Not saved."""
    expendable_classes: frozenset[str] = frozenset()
    """The PriorityClasses that --accept or the base of a change makes expendable. Not saved."""
    context_namespace: str | None = None
    """The default namespace of the kubeconfig context, if the snapshot is of a live cluster.

    An object that is named without a namespace is looked up there first.
    """
    cloud_names: Mapping[str, Mapping[str, str]] = field(default_factory=dict)
    """For each cloud, the names that the kubeconfig reveals, such as that of the cluster.

    They are known only for a live cluster, and are not saved.
    """
    version: str | None = None
    """The Kubernetes version that the source states, such as "v1.35.4"."""
    taken_at: str | None = None
    saved_on: str | None = None
    """When `kschedx snapshot` read the cluster, as an answer shows it; None for other input."""
    redacted: bool = False
    """Whether names and other strings are replaced by pseudonyms.

    If so, lookups by name fail, such as the lookup of a node's instance type.
    """
    other_config_maps: frozenset[str] = frozenset()
    """The keys of the ConfigMaps in the input files whose data kschedx ignores. Not saved."""
    dry_run_answers: Mapping[bytes, Any] | None = None
    """The real API server's answers to dry runs, by request; None if none is sent."""
    server_review: ServerReview | None = None
    """What the server has said about the user's rights for a script; None if it was not asked."""
    next_pod_dry_runs: Mapping[tuple[str, str, str], Any] = field(default_factory=dict)
    """By workload, the `DryRunResult` of creating one more pod from its unchanged template."""
    config_data_keys: Mapping[tuple[str, str, str], frozenset[str] | None] = field(
        default_factory=dict
    )
    """The data keys of the objects of --read-keys and --with, by kind, namespace and name.

    None means that the live cluster was asked for the object, and that it does not exist.
    """
    config_addresses: Mapping[tuple[str, str], Mapping[str, tuple[ServiceAddress, ...]]] = field(
        default_factory=dict
    )
    """The addresses in each key of the ConfigMaps that were fetched, by namespace and name."""
    config_binary_keys: Mapping[tuple[str, str, str], frozenset[str]] = field(default_factory=dict)
    """The keys that --read-keys has found in `binaryData`, which a variable cannot use."""
    immutable_objects: frozenset[tuple[str, str, str]] = frozenset()
    """The objects in `config_data_keys` that have `immutable: true`, so they cannot gain a key."""
    config_makers: frozenset[ConfigMaker] = frozenset()
    """The Jobs and operators that a change starts, which may create Secrets and ConfigMaps."""
    written_configs: Mapping[tuple[str, str, str], ConfigContents] = field(default_factory=dict)
    """The Secrets and ConfigMaps that a simulated change writes, by kind, namespace and name.

    An empty name stands for all other objects of the kind in that namespace.
    """
    is_invented: bool = False
    """Whether there is no real cluster, and only the manifests are known: `check --no-cluster`."""
    assumed_pool_size: int = 0
    """The number of nodes that are assumed for each node selection; 0 if the nodes are real."""
    has_what_if_changes: bool = False
    """Whether `--with`, `--without` or `--add-nodes` added or removed objects.

    If so, the scheduler messages recorded in the snapshot may no longer apply.
    """
    what_if_added: tuple[tuple[str, str, str], ...] = ()
    """The kind, namespace and name of each object that `--with` added or replaced."""
    what_if_removed: tuple[tuple[str, str, str], ...] = ()
    """The kind, namespace and name of each object that `--without` removed."""
    what_if_nodes: frozenset[str] = frozenset()
    """The names of the nodes that `--add-nodes` added."""
    is_from_api_server: bool = False
    """Whether all objects come straight from an API server, which defaulted and admitted them."""
    notes: tuple[str, ...] = ()
    """Notes for the user from loading, such as about duplicate objects and skipped kinds."""
    warnings: tuple[str, ...] = ()
    """The `notes` that make every answer doubtful, so that each answer must repeat them."""
    minor_notes: frozenset[str] = frozenset()
    """The `notes` that cannot change an answer. Only --verbose prints them."""
    sources: Mapping[tuple[type[Object], str], Source] = field(default_factory=dict)
    """The file and line from which each object was read, by its type and key."""
    original_documents: Mapping[tuple[type[Object], str], Original] = field(default_factory=dict)
    """The objects with all their fields, by type and key. Most kinds have them.

    They serve for comparisons with manifests. They are never saved, because they may contain
    secrets.
    """
    original_finders: Mapping[type[Object], Callable[[str], Original | None]] = field(
        default_factory=dict
    )
    """For each kind that is read on demand, what returns the original of an object by its key."""
    untyped_objects: Mapping[tuple[str, str, str], Original] = field(default_factory=dict)
    """A dump's objects of kinds that kschedx has no type for, by kind, namespace and name.

    A custom kind is named "KIND.GROUP". These objects are never saved. A command that writes no
    object keeps only the ConfigMaps and Secrets.
    """
    before_changes: Snapshot | None = None
    """The cluster before any fix or simulation; its pods show what admission adds to new pods."""

    def __post_init__(self) -> None:
        if self.coverage.namespaces_read is None:
            read_in = namespaces_by_kind(self.objects)
            force_setattr(self, "coverage", replace(self.coverage, namespaces_read=read_in))

    def __repr__(self) -> str:
        """Show the objects and notes, but not `original_documents`, which may contain secrets."""
        return f"Snapshot(objects={self.objects!r}, notes={self.notes!r})"

    @property
    def has_assumed_nodes(self) -> bool:
        """Whether all nodes are made up, because there is no cluster or its nodes were not read.

        No answer may name or count such nodes. The other objects are real, unless `is_invented`.
        """
        return self.assumed_pool_size > 0

    @property
    def has_unread_nodes(self) -> bool:
        """Whether the assumed nodes stand for those of a real cluster, which were not read."""
        return self.has_assumed_nodes and not self.is_invented

    @property
    def lacks_rest_of_cluster(self) -> bool:
        """Whether only namespaces of a real cluster were read, and at most the nodes besides."""
        return self.has_unread_nodes or bool(self.coverage.only_namespaces)

    def lacks_namespace(self, name: str) -> bool:
        """Return whether the Namespace objects show that there is none with this name."""
        namespaces = self.all(Namespace)
        return bool(name and namespaces) and name not in namespaces and self.coverage.covers(name)

    def all[T: Object](self, kind: type[T]) -> Mapping[str, T]:
        """Return all objects of a kind by key; empty if there are none or the kind was not read."""
        return self.objects.get(kind, {})  # type: ignore[return-value]

    def get[T: Object](self, kind: type[T], key: str) -> T | None:
        return self.all(kind).get(key)

    def find[T: Object](self, kind: type[T], key: str) -> Found[T]:
        """Return an object. If the snapshot lacks it, return whether the cluster may have it."""
        if (item := self.get(kind, key)) is not None:
            return item
        as_read = self.before_changes or self
        namespace, _, name = key.rpartition("/")
        address = kind.kind_name, namespace, name
        was_deleted = key in as_read.all(kind) or address in self.what_if_removed
        if was_deleted or self.is_invented or as_read.lacks_namespace(namespace):
            return ABSENT
        if not as_read.coverage.covers(namespace):
            return Unknown(kind.kind_name, Gap.OTHER_NAMESPACE)
        gap = as_read.coverage.gap(kind.kind_name)
        if gap is not None and gap.reason.was_asked_in_vain:
            return gap
        if namespace and (kind.kind_name, name) in left_out_owners(as_read, namespace):
            return Unknown(kind.kind_name, Gap.OWNER_LEFT_OUT)
        return gap or ABSENT

    def in_namespace[T: Object](self, kind: type[T], namespace: str) -> Mapping[str, T]:
        return in_namespace(kind, self.all(kind), namespace)

    def within[T: Object](self, kind: type[T], namespace: str | None) -> Mapping[str, T]:
        """Return a kind's objects in a namespace, or all of them if none is given."""
        return self.in_namespace(kind, namespace) if namespace else self.all(kind)

    def expect_controllers_of(self, items: Iterable[Object]) -> None:
        """Read the controllers of these objects together, if their kind is read on demand."""
        on_demand = {
            kind.kind_name: objects
            for kind, objects in self.objects.items()
            if isinstance(objects, OnDemand)
        }
        owners = [
            (item.namespace, item.metadata.controller) for item in (items if on_demand else ())
        ]
        for kind, objects in on_demand.items():
            objects.expect(
                Part(namespace, owner.name)
                for namespace, owner in owners
                if owner is not None and owner.kind == kind
            )

    def unstored_objects[T: Object](self, kind: type[T]) -> dict[str, T]:
        """Return a kind's objects that no API server has stored, such as those of manifests."""
        items = {} if self.is_from_api_server else self.all(kind)
        return {key: item for key, item in items.items() if not item.metadata.uid}

    def custom_resource(
        self, group: str, kind: str, namespace: str, name: str
    ) -> CustomResource | None:
        """Return an operator's custom resource, or None if it is absent or was not read."""
        resource_type = TYPES.get((group, kind))
        return None if resource_type is None else self.get(resource_type, f"{namespace}/{name}")

    def original_document(self, item: Object) -> dict[str, Any] | None:
        """Return the object with all its fields as plain values; None if they are not known."""
        return decode_original(self.original_as_read(item))

    def original_as_read(self, item: Object) -> Original | None:
        """Return the object's original without decoding it, for a caller that needs only a part."""
        kind, key = type(item), key_of(item)
        original = self.original_documents.get((kind, key))
        if original is None and kind in self.original_finders:
            return self.original_finders[kind](key)
        return original

    def untyped_object(self, kind: str, namespace: str, name: str) -> dict[str, Any] | None:
        """Return an object of a kind that kschedx has no type for; None if the input lacks it."""
        # The object may be stored without a namespace, as a custom kind may be cluster-scoped.
        without_namespace = self.untyped_objects.get((kind, "", name))
        return decode_original(self.untyped_objects.get((kind, namespace, name), without_namespace))

    def find_untyped(self, kind: str, namespace: str, name: str) -> Found[dict[str, Any]]:
        """Like `find`, for an object of a kind that kschedx has no type for."""
        if (document := self.untyped_object(kind, namespace, name)) is not None:
            return document
        as_read = self.before_changes or self
        is_gone = self.config_data_keys.get((kind, namespace, name), ()) is None
        is_listed = self.has_listed_untyped(kind, namespace) or as_read.lacks_namespace(namespace)
        if is_gone or is_listed or self.is_invented:
            return ABSENT
        return Unknown(kind, Gap.NOT_REQUESTED)

    def has_listed_untyped(self, kind: str, namespace: str) -> bool:
        """Return whether `untyped_objects` can be taken to have all of a kind in a namespace.

        That is so if it has one such object there, or, in a complete snapshot, anywhere.
        """
        namespaces = {
            item_namespace
            for item_kind, item_namespace, _ in self.untyped_objects
            if item_kind == kind
        }
        is_complete = self.coverage.complete and kind not in self.coverage.unrequested_kinds
        return namespace in namespaces or (is_complete and bool(namespaces))

    def has_all_fields(self, item: Object) -> bool:
        """Return whether the object's original is known, and not only what scheduling reads."""
        return self.original_as_read(item) is not None

    def was_read(self, kind: type[Object], namespace: str | None = None) -> bool:
        """Return whether this kind was read, in this namespace if one is given.

        If it was not, an object that is absent from the snapshot may still exist in the cluster.
        """
        return self.coverage.was_read(kind.kind_name, namespace)

    def with_unreadable(self, *names: str) -> Snapshot:
        """Return the snapshot in which the kinds with these names were asked for in vain."""
        return replace(self, coverage=self.coverage.with_unreadable(names))

    def written_config(self, kind: str, namespace: str, name: str) -> ConfigContents | None:
        """Return what a simulated change has made of a Secret or ConfigMap; None if untouched."""
        for_whole_namespace = self.written_configs.get((kind, namespace, ""))
        return self.written_configs.get((kind, namespace, name), for_whole_namespace)

    def unknown_fields_of(self, item: Object) -> frozenset[str]:
        """Return the fields of this object that the input leaves out."""
        return self.coverage.unknown_fields_at(type(item), key_of(item))

    def changed_keys(self, kind: type[Object], other: Snapshot) -> list[str]:
        """Return the keys of one kind's objects that `other` has removed, added or replaced."""
        return changed_keys(self.all(kind), other.all(kind))

    def differs_only_in(self, kinds: Collection[type[Object]], other: Snapshot) -> bool:
        """Return True only if `other` is this snapshot, with changes to objects of these kinds.

        The objects of the other kinds are compared by identity, so False proves no difference.
        """
        if other is self:
            return True
        objects = self.objects
        other_objects = other.objects
        return (
            objects.keys() == other_objects.keys()
            and all(objects[kind] is other_objects[kind] or kind in kinds for kind in objects)
            and replace(self, objects=other_objects, is_from_api_server=other.is_from_api_server)
            == other
        )

    def with_objects(self, items: Iterable[Object]) -> Snapshot:
        """Return a snapshot with these objects added, replacing any of the same kind and key."""
        new: dict[type[Object], dict[str, Object]] = {}
        for item in items:
            new.setdefault(type(item), {})[key_of(item)] = item
        changed = {kind: updated_mapping(self.all(kind), by_key) for kind, by_key in new.items()}
        return replace(self, objects={**self.objects, **changed}, is_from_api_server=False)

    def without_object(self, kind: type[Object], *keys: str) -> Snapshot:
        """Return a snapshot without these objects. Raises KeyError if one does not exist."""
        for key in keys:
            if key not in self.all(kind):
                raise KeyError(key)
        return replace(
            self, objects={**self.objects, kind: updated_mapping(self.all(kind), {}, keys)}
        )
