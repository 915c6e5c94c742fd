"""Collects the objects of several documents into one Snapshot, the cluster at one moment.

`decode.py` parses each file of `-f` and hands its objects to a `SnapshotBuilder`. The builder fills
in missing names and namespaces, remembers the file and line of each object, and notes what was
skipped or read twice, so that the user can be told.

A typed object (`item`) has only the fields that kschedx reads. Its `original` is the same object
with all its fields, as raw JSON or plain values. Originals are kept for most kinds, so that
manifests can be compared with them.
"""

from collections import Counter
from collections.abc import Callable, Collection, Iterator, Mapping
from contextlib import suppress
from datetime import UTC, datetime
from itertools import count
from typing import Any, Final

import msgspec
from msgspec import Raw, ValidationError

from kschedx.base.errors import KschedxError
from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.nested_values import value_at
from kschedx.base.record import replace
from kschedx.base.words import format_count, join_names, printable
from kschedx.input.files.limits import ByteBudget
from kschedx.input.files.old_versions import to_current_version, with_original_version
from kschedx.input.files.saved_annotations import (
    ASKED_IN_NAMESPACES,
    LACKING_CONFIGS,
    LACKS_WARNINGS,
    LIST_ANNOTATIONS,
    NAMESPACES,
    REDACTED,
    SAVED_KEYS,
    TAKEN_AT,
    VERSION,
    annotations_to_facts,
    parse_lacking_configs,
)
from kschedx.input.files.saved_coverage import annotated_names, coverage_of
from kschedx.model.api.convert import WrongTypeError, convert, keep_string_spellings
from kschedx.model.api.meta import DEFAULT_NAMESPACE, Object, ObjectMeta
from kschedx.model.api.metrics import PodMetrics
from kschedx.model.api.node import Node
from kschedx.model.api.optional import KUEUE_WORKLOAD
from kschedx.model.api.other_object import OtherObject
from kschedx.model.snapshot import kinds
from kschedx.model.snapshot.admission.requirements import CONFIG_KINDS
from kschedx.model.snapshot.custom_resources import CustomResource
from kschedx.model.snapshot.events import with_relevant_events
from kschedx.model.snapshot.kinds import Kind
from kschedx.model.snapshot.managed_fields import MANAGED_FIELDS_SUMMARIZERS
from kschedx.model.snapshot.other_objects import (
    is_custom,
    name_of_kind,
    reduce_to_other_object,
    without_unrelated_custom_objects,
)
from kschedx.model.snapshot.quoted_commands import needs_original, with_commands_hidden
from kschedx.model.snapshot.served_api import SAVED_KIND, UNKNOWN_API, SavedApi
from kschedx.model.snapshot.snapshot import (
    Original,
    Snapshot,
    Source,
    decode_original,
    key_of,
    namespaces_by_kind,
)
lazy from kschedx.input.files import tables
lazy from kschedx.input.files.link_ends import as_link_end

_NEVER_REPORTED: Final = frozenset(("Secret", "ConfigMap"))
"""Kinds that are skipped without a note, because every cluster dump contains them."""
_MAY_AFFECT_SCHEDULING: Final = lazy_compile(
    r"(?i)(?!.*(Metrics|Monitor)$).*(node|pod|machine|provisioner|schedul|queue|quota|scal|reserv"
    r"|admission|webhook|clusterpolicy|volume|storage|device|workload|deploy|job|set$)"
)
"""Matches the names of the kinds that may affect where pods run, even if they are misspelt.

If no skipped kind matches, the note about skipped objects counts as minor.
"""
_OWN_PREFIX: Final = lazy_compile(r"kschedx\.io/")
"""Pattern for kschedx's own API versions, and the keys of its annotations.

If a List has such an annotation, kschedx saved it. The objects in that List then lack some of their
fields.
"""
_VERSION: Final = lazy_compile(r"v?(\d{1,9})\.(\d{1,9})(?:\.(\d{1,9}))?")


class SnapshotBuilder:
    """Collects objects into a Snapshot.

    If two objects have the same kind, namespace and name, the later one wins.
    """

    def __init__(self, namespace: str = DEFAULT_NAMESPACE) -> None:
        """Start with no objects. `namespace` is the default for objects without one."""
        self._namespace = namespace
        self._listed_namespaces: dict[type[Object], set[str]] = {}
        """For each kind, the namespaces whose objects are known to have been read in full."""
        self._objects: dict[type[Object], dict[str, Object]] = {}
        self._sources: dict[tuple[type[Object], str], Source] = {}
        self._skipped: Counter[str] = Counter()
        """The number of skipped objects, by kind."""
        self._minor_notes: set[str] = set()
        self._other_config_maps: set[str] = set()
        """The keys of the ConfigMaps that were skipped because kschedx does not need them."""
        self._replaced: list[str] = []
        """A description of each object that was read again with different content."""
        self._cut_off_warnings: list[str] = []
        """Warnings about files that seem to lack their end."""
        self._annotations: dict[str, str] = {}
        """The annotations that `kschedx snapshot` puts on its List, such as the version."""
        self._originals: dict[tuple[type[Object], str], Original] = {}
        self._unread_objects: dict[tuple[str, str, str], Original] = {}
        """The objects of kinds that kschedx has no type for, by (kind, namespace, name)."""
        self._api: SavedApi | None = None
        self._name_counters: dict[tuple[type[Object], str, str], Iterator[int]] = {}
        """The counters for generated names, by (type, namespace, generateName)."""
        self._without_namespace: set[tuple[type[Object], str]] = set()
        """The objects that got the default namespace because their file states none."""
        self._in_saved_list = False
        """Whether the current List was saved by kschedx, so that its objects lack fields."""
        self.reads_dumps = False
        """Whether the input is a cluster dump rather than manifests.

        In a dump, unquoted YAML values in string fields are read as strings. For example, 1.10
        becomes "1.10".
        """
        self.takes_cut_off = False
        """Whether a file that lacks its end gets a warning, and is not refused."""
        self.keeps_unread = False
        """Whether to keep the objects of kinds that kschedx has no type for.

        They are needed only to simulate a write, such as applying a manifest of that kind.
        """
        self.reads_link_ends = False
        """Whether to add the objects of `kinds.LINK_ENDS`, which only some commands need."""
        self.pasted_commands: set[str] = set()
        """The commands, arguments and variables in pasted text, which no message may show."""
        self.table_limit: ByteBudget | None = None
        """Size limit for expanding a PodTable or NodeTable into objects.

        These tables are the compact format of large snapshots. If the limit is None, they are
        skipped.
        """

    def count_skipped(self, kind: str) -> None:
        """Count a skipped object of this kind. Pass "" for a document without a kind."""
        self._skipped[kind] += 1

    def mark_cut_off(self, source: Source, sign: str) -> None:
        """Record that a file lacks its end. `sign` tells the user what shows this.

        Raises KschedxError unless `takes_cut_off` is set, since the lost objects may show a risk.
        """
        problem = f"{printable(source.file)} seems to be cut off: {sign}"
        if not self.takes_cut_off:
            hint = "save it again. If it is whole, add the line that should end it"
            raise KschedxError("cut-off", problem, hint=hint)
        self._cut_off_warnings.append(
            f"{problem}. Objects may be missing, so the answer may be wrong"
        )

    def add_unknown_kind(
        self, api_version: str, kind: str, value: dict[str, Any], source: Source
    ) -> None:
        """Add an object of a kind that kschedx has no type for.

        Of a custom resource, the metadata and status are kept, because it may own pods and report
        why they are missing. Any other object is counted as skipped.
        """
        kind_name = name_of_kind(api_version, kind)
        self._keep_unread(kind_name, value)
        if link_end := kinds.LINK_END_BY_NAME.get(kind_name):
            self._add_link_end(link_end, value | {"apiVersion": api_version}, source)
        elif not self._add_status(api_version, kind, value):
            self.count_skipped(kind)

    def _add_link_end(self, kind: Kind, value: dict[str, Any], source: Source) -> None:
        """Add an object of `kinds.LINK_ENDS`, if the command needs it and it can be read."""
        if not (self.reads_link_ends and kind.is_read_from_cluster):
            return
        item = as_link_end(kind, value, self._namespace)
        if item is None or not item.name or "/" in item.namespace:
            self.count_skipped(kind.kind)
        else:
            self.add_partial(item, source)

    def _keep_unread(self, kind: str, original: Original) -> None:
        """Keep an object that has no type, so that a manifest can be compared with it."""
        # Any simulation needs to know whether the ConfigMaps and Secrets of new pods exist.
        if (self.keeps_unread or kind in CONFIG_KINDS) and not self._in_saved_list:
            metadata = value_at(decode_original(original), "metadata")
            namespace = str(value_at(metadata, "namespace") or "")
            name = str(value_at(metadata, "name") or "")
            self._unread_objects[kind, namespace, name] = original

    def _add_status(self, api_version: str, kind: str, value: dict[str, Any]) -> bool:
        """Add a custom resource's metadata and status as an OtherObject.

        Return False if the kind is not a custom one, or the metadata cannot be read.
        """
        item = reduce_to_other_object(api_version, kind, value) if is_custom(api_version) else None
        if item is not None:
            self._objects.setdefault(OtherObject, {})[key_of(item)] = item
        return item is not None

    def mark_listed(self, kind: Kind, namespace: str) -> None:
        """Record that all objects of a kind in a namespace were read, even if there are none.

        `namespace` is "" for cluster-scoped kinds.
        """
        self._listed_namespaces.setdefault(kind.type, set()).add(namespace)

    def listed_in(self, kind: type[Object]) -> Collection[str]:
        """Return the namespaces for which a support bundle has a list of this kind."""
        return self._listed_namespaces.get(kind, ())

    def read_list_annotations(self, metadata: Any) -> None:
        """Read the snapshot's annotations, such as its version, from the metadata of a List.

        They also show whether kschedx has saved the objects that follow. Pass None to reset that at
        the start of a file.
        """
        annotations = metadata.get("annotations") if isinstance(metadata, dict) else None
        list_annotations = annotations if isinstance(annotations, dict) else {}
        self._in_saved_list = any(map(_OWN_PREFIX.match, list_annotations))
        for key in LIST_ANNOTATIONS:
            if isinstance(list_annotations.get(key), str):
                self._annotations[key] = list_annotations[key]

    def add(self, kind: Kind, item: Object, source: Source, original: Original) -> None:
        """Add an object to the snapshot.

        `original` is the same object as it was read, with all its fields. Raises KschedxError if
        the object has no name, or a slash in its namespace.
        """
        metadata = item.metadata
        # Of ConfigMaps, only the few with the names in `kind.only_names` are read.
        if kind.only_names and metadata.name not in kind.only_names:
            self.count_skipped(kind.name)
            self._keep_unread(
                kind.name, original if isinstance(original, dict) else bytes(original)
            )
            self._other_config_maps.add(f"{metadata.namespace or self._namespace}/{metadata.name}")
            return
        if isinstance(item, PodMetrics):
            self._add_metrics(item, source)
            return
        metadata = self._with_name_and_namespace(kind, metadata, source)
        if metadata is not item.metadata:
            item = replace(item, metadata=metadata)
        has_saved_facts = metadata.annotations and not SAVED_KEYS.isdisjoint(metadata.annotations)
        # A manifest or a live object cannot set facts. A snapshot may have lost its List, as by jq.
        if has_saved_facts and (self.reads_dumps or self._in_saved_list):
            item = annotations_to_facts(item, source)
        if kind.type in MANAGED_FIELDS_SUMMARIZERS and original:
            # Typed objects have no managedFields, so copy what is needed of them.
            item = MANAGED_FIELDS_SUMMARIZERS[kind.type](item, original)
        elif isinstance(item, CustomResource) and self.reads_dumps and not self._in_saved_list:
            # A typed custom resource lacks its conditions, so an OtherObject keeps them.
            with suppress(msgspec.DecodeError, RecursionError):  # such as too large a number
                whole = original if isinstance(original, dict) else msgspec.json.decode(original)
                self._add_status(kind.api_version, kind.kind, whole)
        key = kind.key(metadata.name, metadata.namespace)
        type_and_key = kind.type, key
        objects = self._objects.setdefault(kind.type, {})
        if key in objects and objects[key] != item:
            self._replaced.append(
                printable(f"{kind.name} {key} ({self._sources[type_and_key]}; {source})")
            )
        objects[key] = item
        self._sources[type_and_key] = source
        if self._keeps_whole(kind) or (original and needs_original(item)):
            # An earlier original would belong to the object that was just replaced.
            self._originals.pop(type_and_key, None)
            if not self._in_saved_list:
                # A copy of raw JSON, so that the text of the whole file can be freed.
                kept = original if isinstance(original, dict) else bytes(original)
                self._originals[type_and_key] = kept

    def _add_metrics(self, item: PodMetrics, source: Source) -> None:
        """Add a pod's metrics. They are optional, so faulty or repeated ones cause no message."""
        metadata = ObjectMeta(item.name, item.namespace or self._namespace)
        if item.name and "/" not in item.namespace:
            self.add_partial(replace(item, metadata=metadata), source)

    def _keeps_whole(self, kind: Kind) -> bool:
        """Return whether to keep the originals of this kind's objects."""
        return kind.is_kept_whole

    def _with_name_and_namespace(
        self, kind: Kind, metadata: ObjectMeta, source: Source
    ) -> ObjectMeta:
        """Return the metadata with the name and the namespace that the object is stored under."""
        if not metadata.name:
            metadata = replace(metadata, name=self._generate_name(kind, metadata, source))
        if kind.namespaced and not metadata.namespace:
            metadata = replace(metadata, namespace=self._namespace)
            self._without_namespace.add((kind.type, kind.key(metadata.name, self._namespace)))
        # A slash in the namespace would make the key "namespace/name" ambiguous.
        if kind.namespaced and "/" in metadata.namespace:
            problem = f'a {kind.name} in "{metadata.namespace[:60]}", which is no valid namespace'
            raise KschedxError("invalid-name", printable(f"{source}: {problem}"))
        return metadata

    def add_partial(self, item: Object, source: Source) -> None:
        """Add an object of which only some fields are known. It replaces any with the same key."""
        key = key_of(item)
        self._objects.setdefault(type(item), {})[key] = item
        self._sources[type(item), key] = source

    def has_stated_namespace(self, item: Object) -> bool:
        """Return whether the object's file states its namespace."""
        return (type(item), key_of(item)) not in self._without_namespace

    def assign_missing_namespaces(self, namespace_of: Callable[[str], str]) -> None:
        """Move each object whose file states no namespace to `namespace_of(its name)`.

        An object stays where it is if that namespace already has one with the same kind and name.
        """
        for kind, key in sorted(
            self._without_namespace, key=lambda identity: (identity[0].kind_name, identity[1])
        ):
            item = self._objects[kind][key]
            metadata = replace(item.metadata, namespace=namespace_of(item.name))
            moved = replace(item, metadata=metadata)
            if key_of(moved) not in self._objects[kind]:
                del self._objects[kind][key]
                self.add_partial(moved, self._sources.pop((kind, key)))
                if (kind, key) in self._originals:
                    self._originals[kind, key_of(moved)] = self._originals.pop((kind, key))

    def objects[T: Object](self, kind: type[T]) -> Mapping[str, T]:
        """Return the objects of a kind that were added so far, by key."""
        return self._objects.get(kind, {})  # type: ignore[return-value]

    def namespaces_by_kind(self) -> dict[str, frozenset[str]]:
        """Return the namespaces in which each kind was read so far."""
        by_kind = namespaces_by_kind(self._objects)
        for kind, namespaces in self._listed_namespaces.items():
            by_kind[kind.kind_name] = by_kind.get(kind.kind_name, frozenset()) | namespaces
        for name in (
            annotated_names(self._annotations, ASKED_IN_NAMESPACES) if self.reads_link_ends else ()
        ):
            if name in kinds.LINK_END_BY_NAME:
                link_end = kinds.LINK_END_BY_NAME[name]
                by_kind[link_end.name] = frozenset(annotated_names(self._annotations, NAMESPACES))
        return by_kind

    @property
    def taken_at(self) -> str | None:
        """The time at which kschedx saved the input; None if the input does not say."""
        return self._annotations.get(TAKEN_AT)

    def _generate_name(self, kind: Kind, metadata: ObjectMeta, source: Source) -> str:
        """Return generateName plus the next free number. Raises KschedxError without it."""
        prefix = metadata.generate_name
        if not prefix:
            raise KschedxError("no-name", f"{source}: a {kind.name} without metadata.name")
        namespace = metadata.namespace or self._namespace
        # Each prefix has its own counter, so that unrelated objects do not change the name.
        # Baselines and --base identify objects by name.
        numbers = self._name_counters.setdefault((kind.type, namespace, prefix), count(1))
        existing = self._objects.get(kind.type, {})
        names = (f"{prefix}{number}" for number in numbers)
        return next(name for name in names if kind.key(name, namespace) not in existing)

    def add_table(
        self, api_version: str, name: str, table: Raw | dict[str, Any], source: Source
    ) -> bool:
        """Add a PodTable, a NodeTable or the ServedKinds of a snapshot. Return False for all else.

        `api_version` and `name` are the apiVersion and the kind that `table` states.
        """
        if self.table_limit is None or not _OWN_PREFIX.match(api_version):
            return False
        if name == SAVED_KIND:
            self._api = self._api or SavedApi()
            self._api.add(table, source.file)
            return True
        kind = tables.KINDS.get(name)
        if kind is None:
            return False
        for item in tables.decode_table(kind, table, self.table_limit, source.file):
            self.add(kind, item, source, original=b"")  # a table has no originals
        return True

    def add_value(
        self, kind: Kind, value: Any, source: Source, version: str = "", *, as_written: bool = False
    ) -> None:
        """Convert decoded JSON or YAML to an object, and add it to the snapshot.

        `version` is its API version, if that may be an old one. With `as_written`, an unquoted
        value such as 1.10 keeps its spelling in a string field (see `keep_string_spellings`).
        Raises KschedxError if a value has the wrong type.
        """
        metadata = value.get("metadata") if isinstance(value, dict) else None
        name = metadata.get("name") if isinstance(metadata, dict) else None
        if kind.only_names and name not in kind.only_names:
            self.count_skipped(kind.name)
            if isinstance(metadata, dict):
                self._keep_unread(kind.name, value)
                namespace = metadata.get("namespace") or self._namespace
                self._other_config_maps.add(f"{namespace}/{name}")
            return
        value = to_current_version(version, kind.kind, value)
        if as_written:
            # Most objects convert without `keep_string_spellings`. Objects whose originals are kept
            # always need it, because an original must have only plain values.
            if not self._keeps_whole(kind):
                with suppress(ValidationError):
                    item = msgspec.convert(value, kind.type)
                    self.add(kind, with_original_version(item, version), source, value)
                    return
            value = keep_string_spellings(value, kind.type)
        try:
            item = convert(value, kind.type)
        except WrongTypeError as error:
            if (
                kind.type_or_deferred is PodMetrics
            ):  # Metrics are optional, so faulty ones are dropped.
                return
            raise _wrong_type_error(error, value, kind, source) from error
        self.add(kind, with_original_version(item, version), source, value)

    def notes(self) -> Iterator[str]:
        """Yield notes for the user about incomplete files, and replaced and skipped objects."""
        if LACKS_WARNINGS in self._annotations:
            yield "the cluster had more Warnings than a snapshot holds, so an answer may miss one"
        yield from dict.fromkeys(self._cut_off_warnings)
        if self._replaced:
            yield (
                f"{format_count(len(self._replaced), 'object')} read twice with different content, "
                f"using the last one: {join_names(self._replaced)}"
            )
        if count_without_kind := self._skipped[""]:
            yield f"skipped {format_count(count_without_kind, 'document')} without a kind"
        yield from self._notes_on_skipped_kinds()

    def _notes_on_skipped_kinds(self) -> Iterator[str]:
        # A skipped job is no loss if its Workload of Kueue was read, which describes its pods.
        queued_by_kind = self._count_owners_of_kueue_workloads()
        covered_by_kueue: dict[str, int] = {}
        unread: dict[str, int] = {}
        for kind, number in sorted(self._skipped.items()):
            if not kind or kind in _NEVER_REPORTED:
                continue
            if queued_by_kind[kind] >= number:
                covered_by_kueue[kind] = number
            else:
                unread[kind] = number
        if covered_by_kueue:
            counts = _format_counts(covered_by_kueue)
            yield f"read Kueue's Workloads in place of their owners: {counts}"
        if unread:
            total = sum(unread.values())
            note = (
                f"skipped {format_count(total, 'object')} that kschedx does not read: "
                f"{_format_counts(unread)}"
            )
            if not any(_MAY_AFFECT_SCHEDULING.match(kind[:60]) for kind in unread):
                self._minor_notes.add(note)
            yield note

    def _count_owners_of_kueue_workloads(self) -> Counter[str]:
        """Return the number of different objects that own a Workload of Kueue, by kind."""
        owners = {
            (owner.kind, workload.namespace, owner.name)
            for workload in self._objects.get(KUEUE_WORKLOAD.if_loaded, {}).values()
            for owner in workload.metadata.owner_references
        }
        return Counter(kind for kind, _, _ in owners)

    def snapshot(self, *, complete: bool = False) -> Snapshot:
        """Return a Snapshot of all objects added so far, without the API server's defaults.

        `complete` declares that the input has every object of the cluster.
        """
        annotations = self._annotations
        lacking_configs = parse_lacking_configs(annotations.get(LACKING_CONFIGS, "{}"))
        snapshot = Snapshot(
            objects=self._objects,
            coverage=coverage_of(
                annotations,
                self.namespaces_by_kind(),
                complete=complete,
                with_link_ends=self.reads_link_ends,
            ),
            version=annotations.get(VERSION) or self._newest_kubelet(),
            taken_at=annotations.get(TAKEN_AT),
            saved_on=_format_time(annotations.get(TAKEN_AT, "")),
            redacted=annotations.get(REDACTED) == "true",
            # Another file may have an object that was missing when the snapshot was taken.
            config_data_keys={
                address: keys
                for address, keys in lacking_configs.items()
                if address not in self._unread_objects
            },
            other_config_maps=frozenset(self._other_config_maps),
            sources=self._sources,
            original_documents=self._originals,
            untyped_objects=self._unread_objects,
            api=self._api or UNKNOWN_API,
        )
        # Custom resources that turn out to own nothing and report nothing count as skipped.
        snapshot, unrelated = without_unrelated_custom_objects(with_relevant_events(snapshot))
        snapshot = with_commands_hidden(snapshot, self.pasted_commands)
        for item in unrelated:
            group, kind_name, _ = item.identity
            # A kind with a type of its own was read as well, so it is not skipped.
            if kinds.kind_of(f"{group}/", kind_name) is None:
                self.count_skipped(kind_name)
        notes = tuple(self.notes())
        warnings = tuple(dict.fromkeys(self._cut_off_warnings))
        return replace(
            snapshot, notes=notes, warnings=warnings, minor_notes=frozenset(self._minor_notes)
        )

    def _newest_kubelet(self) -> str | None:
        """Return the newest kubelet version. The API server is at least as new."""
        versions = {node.status.node_info.kubelet_version for node in self.objects(Node).values()}
        parsed: list[tuple[tuple[int, ...], str]] = []
        for version in versions:
            if match := _VERSION.match(version):
                numbers = tuple(int(part or 0) for part in match.groups())
                parsed.append((numbers, version))
        if not parsed:
            return None
        _, newest = max(parsed)
        return newest


def _format_time(timestamp: str) -> str | None:
    """Return a timestamp as "2026-03-01 at 12:25 UTC"; None if it is not valid, or has no zone."""
    try:
        moment = datetime.fromisoformat(timestamp.upper())
        return f"{moment.astimezone(UTC):%Y-%m-%d at %H:%M} UTC" if moment.tzinfo else None
    except ValueError, OverflowError:
        return None


def _format_counts(count_by_kind: Mapping[str, int]) -> str:
    """Return a text such as "3 Ingress, 1 Role"."""
    return ", ".join(f"{number} {printable(kind[:60])}" for kind, number in count_by_kind.items())


def _wrong_type_error(
    error: WrongTypeError, value: Any, kind: Kind, source: Source
) -> KschedxError:
    """Return the error for the user, which adds the file and the object to `error`."""
    parts = value_at(value, "metadata.namespace"), value_at(value, "metadata.name")
    key = "/".join(part for part in parts if isinstance(part, str) and part)
    message = printable(f"{source}: {kind.name}{' ' if key else ''}{key}: {error}")
    return KschedxError(error.code, message, hint=error.hint)
