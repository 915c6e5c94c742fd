"""SnapshotBuilder: collects objects from several documents into one Snapshot."""

from collections import Counter
from collections.abc import Callable, Collection, Iterator, Mapping
from contextlib import suppress
from itertools import count
from typing import Any, Final

import msgspec
from msgspec import Raw, ValidationError

from kschedx.base.errors import KschedxError
from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import replace
from kschedx.base.words import format_count, join_names, printable
from kschedx.model.api.meta import DEFAULT_NAMESPACE, Object, ObjectMeta
from kschedx.model.api.metrics import PodMetrics
from kschedx.model.api.node import Node
from kschedx.model.api.optional import KUEUE_WORKLOAD
from kschedx.model.api.other_object import OtherObject
from kschedx.model.snapshot import kinds
from kschedx.model.snapshot.custom_resources import CustomResource, value_at
from kschedx.model.snapshot.events import with_relevant_events
from kschedx.model.snapshot.files import tables
from kschedx.model.snapshot.files.convert import WrongTypeError, convert, with_texts
from kschedx.model.snapshot.files.limits import ByteBudget
from kschedx.model.snapshot.files.old_versions import to_current_version
from kschedx.model.snapshot.kept_originals import KeptOriginals
from kschedx.model.snapshot.kinds import Kind
from kschedx.model.snapshot.managed_fields import SUMMARIES
from kschedx.model.snapshot.other_objects import is_custom, name_of_kind, reduced, without_unrelated
from kschedx.model.snapshot.snapshot import (
    ASKED,
    COMPLETE,
    HISTORY,
    LACKS_PODS,
    LACKS_WARNINGS,
    LIST_ANNOTATIONS,
    REDACTED,
    SWITCHES,
    TAKEN_AT,
    UNREAD,
    VERSION,
    Original,
    Snapshot,
    Source,
    T,
    decoded,
    key_of,
)

_NEVER_REPORTED: Final = frozenset(("Secret", "ConfigMap"))
"""Kinds that are skipped without a note, because every cluster dump contains them."""
_MAY_MATTER: Final = lazy_compile(
    r"(?i)(?!.*(Metrics|Monitor)$).*(node|pod|machine|provisioner|schedul|queue|quota|scal|reserv"
    r"|admission|webhook|clusterpolicy|volume|storage|device|workload|deploy|job|set$)"
)
"""Matches the names of the kinds that may bear on where pods run, also if they are misspelt."""
_OWN: Final = lazy_compile(r"kschedx\.io/")
"""Pattern for the keys of kschedx's own annotations.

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
        self._listed: dict[type[Object], set[str]] = {}
        self._objects: dict[type[Object], dict[str, Object]] = {}
        self._sources: dict[tuple[type[Object], str], Source] = {}
        self._skipped: Counter[str] = Counter()
        self._minor_notes: set[str] = set()
        self._other_config_maps: set[str] = set()
        self._replaced: list[str] = []
        self._cut_off: list[str] = []
        self._annotations: dict[str, str] = {}
        self._kept = KeptOriginals()
        self._originals = self._kept.by_place
        self._unread_objects: dict[tuple[str, str, str], Original] = {}
        self._numbers: dict[tuple[type[Object], str, str], Iterator[int]] = {}
        self._unplaced: set[tuple[type[Object], str]] = set()
        self._trimmed = False
        self.reads_dumps = False
        """Whether the input is a cluster dump rather than manifests.

        In a dump, unquoted YAML values in string fields are read as strings. For example, 1.10
        becomes "1.10".
        """
        self.keeps_unread = False
        """Whether to keep the objects of kinds that have no type, which only a write needs."""
        self.table_limit: ByteBudget | None = None
        """Size limit for expanding a PodTable or NodeTable into objects.

        These tables are the compact format of large snapshots. If the limit is None, they are
        skipped.
        """

    def skip(self, kind: str) -> None:
        """Count a skipped object of this kind. Pass "" for a document without a kind."""
        self._skipped[kind] += 1

    def mark_cut_off(self, source: Source, sign: str) -> None:
        """Record that the file lacks its end, as `sign` shows."""
        self._cut_off.append(
            f"{printable(source.file)} seems to be cut off: {sign}. "
            "Objects may be missing, so the answer may be wrong"
        )

    def add_other(self, api_version: str, kind: str, value: dict[str, Any], source: Source) -> None:
        """Keep the status of an object of a custom kind that kschedx has no type for."""
        self._keep_unread(name_of_kind(api_version, kind), value)
        if not self._add_status(api_version, kind, value):
            self.skip(kind)

    def _keep_unread(self, kind: str, original: Original) -> None:
        """Keep an object that has no type, to compare a manifest with it."""
        if self.keeps_unread and not self._trimmed:
            metadata = value_at(decoded(original), "metadata")
            namespace, name = (str(value_at(metadata, key) or "") for key in ("namespace", "name"))
            self._unread_objects[kind, namespace, name] = original

    def _add_status(self, api_version: str, kind: str, value: dict[str, Any]) -> bool:
        item = reduced(api_version, kind, value) if is_custom(api_version) else None
        if item is not None:
            self._objects.setdefault(OtherObject, {})[key_of(item)] = item
        return item is not None

    def mark_listed(self, kind: Kind, namespace: str) -> None:
        """Record that all objects of a kind in a namespace were read, even if there are none.

        `namespace` is "" for cluster-scoped kinds.
        """
        self._listed.setdefault(kind.type, set()).add(namespace)

    def listed_in(self, kind: type[Object]) -> Collection[str]:
        """Return the namespaces for which a support bundle has a list of this kind."""
        return self._listed.get(kind, ())

    def annotate(self, metadata: Any) -> None:
        """Read the snapshot's annotations, such as its version, from the metadata of a List."""
        annotations = metadata.get("annotations") if isinstance(metadata, dict) else None
        stated = annotations if isinstance(annotations, dict) else {}
        self._trimmed = any(map(_OWN.match, stated))
        for key in LIST_ANNOTATIONS:
            if isinstance(stated.get(key), str):
                self._annotations[key] = stated[key]

    def add(self, kind: Kind, item: Object, source: Source, original: Original) -> None:
        """Add an object to the snapshot.

        `original` is the same object as it was read, with all its fields. Raises KschedxError if
        the object has no name, or a slash in its namespace.
        """
        metadata = item.metadata
        if kind.only and metadata.name not in kind.only:
            self.skip(kind.name)
            self._keep_unread(
                kind.name, original if isinstance(original, dict) else bytes(original)
            )
            self._other_config_maps.add(f"{metadata.namespace or self._namespace}/{metadata.name}")
            return
        if isinstance(item, PodMetrics):
            self._add_metrics(item, source)
            return
        metadata = self._named(kind, metadata, source)
        if metadata is not item.metadata:
            item = replace(item, metadata=metadata)
        if kind.type in SUMMARIES and original:
            item = SUMMARIES[kind.type](item, original)
        elif isinstance(item, CustomResource) and self.reads_dumps and not self._trimmed:
            with suppress(msgspec.DecodeError, RecursionError):  # such as too large a number
                whole = original if isinstance(original, dict) else msgspec.json.decode(original)
                self._add_status(kind.api_version, kind.kind, whole)
        key = kind.key(metadata.name, metadata.namespace)
        place = kind.type, key
        objects = self._objects.setdefault(kind.type, {})
        if key in objects and objects[key] != item:
            self._replaced.append(
                printable(f"{kind.name} {key} ({self._sources[place]}; {source})")
            )
        objects[key] = item
        self._sources[place] = source
        if self._keeps_whole(kind):
            self._originals.pop(place, None)
            if not self._trimmed:
                self._kept.add(place, item, original)

    def _add_metrics(self, item: PodMetrics, source: Source) -> None:
        """Add a sample. No answer needs it, so a faulty or repeated one is not worth a word."""
        metadata = ObjectMeta(item.name, item.namespace or self._namespace)
        if item.name and "/" not in item.namespace:
            self.add_partial(replace(item, metadata=metadata), source)

    def _keeps_whole(self, kind: Kind) -> bool:
        return kind.is_kept_whole

    def _named(self, kind: Kind, metadata: ObjectMeta, source: Source) -> ObjectMeta:
        """Return the metadata with the name and the namespace that the object is stored under."""
        if not metadata.name:
            metadata = replace(metadata, name=self._generate_name(kind, metadata, source))
        if kind.namespaced and not metadata.namespace:
            metadata = replace(metadata, namespace=self._namespace)
            self._unplaced.add((kind.type, kind.key(metadata.name, self._namespace)))
        if kind.namespaced and "/" in metadata.namespace:  # the first slash of a key must end it
            problem = f'a {kind.name} in "{metadata.namespace[:60]}", which is no valid namespace'
            raise KschedxError("invalid-name", printable(f"{source}: {problem}"))
        return metadata

    def add_partial(self, item: Object, source: Source) -> None:
        """Add an object of which only some fields are known, in place of any with its name."""
        place = type(item), key_of(item)
        self._objects.setdefault(place[0], {})[place[1]] = item
        self._sources[place] = source

    def was_placed(self, item: Object) -> bool:
        """Return whether the object's file states its namespace."""
        return (type(item), key_of(item)) not in self._unplaced

    def place_manifests(self, namespace_of: Callable[[str], str]) -> None:
        """Move each object without a namespace to the one that a function gives for its name."""
        for kind, key in sorted(
            self._unplaced, key=lambda identity: (identity[0].kind_name, identity[1])
        ):
            item = self._objects[kind][key]
            metadata = replace(item.metadata, namespace=namespace_of(item.name))
            moved = replace(item, metadata=metadata)
            if key_of(moved) not in self._objects[kind]:
                del self._objects[kind][key]
                self.add_partial(moved, self._sources.pop((kind, key)))
                if (kind, key) in self._originals:
                    self._originals[kind, key_of(moved)] = self._originals.pop((kind, key))

    def objects(self, kind: type[T]) -> Mapping[str, T]:
        """Return the objects of a kind that were added so far, by key."""
        return self._objects.get(kind, {})  # type: ignore[return-value]

    def namespaces(self) -> dict[type[Object], frozenset[str]]:
        """Return the namespaces in which each kind was read so far."""
        found = dict(Snapshot(self._objects).read_in or {})
        for kind, namespaces in self._listed.items():
            found[kind] = found.get(kind, frozenset()) | namespaces
        return found

    @property
    def taken_at(self) -> str | None:
        return self._annotations.get(TAKEN_AT)

    def _generate_name(self, kind: Kind, metadata: ObjectMeta, source: Source) -> str:
        if not metadata.generate_name:
            raise KschedxError("no-name", f"{source}: a {kind.name} without metadata.name")
        # The number must not depend on other objects: baselines and --base go by the name.
        prefix = kind.type, metadata.namespace or self._namespace, metadata.generate_name
        known = self._objects.get(kind.type, {})
        names = (f"{prefix[2]}{n}" for n in self._numbers.setdefault(prefix, count(1)))
        return next(name for name in names if kind.key(name, prefix[1]) not in known)

    def add_table(
        self, api_version: str, name: str, table: Raw | dict[str, Any], source: Source
    ) -> bool:
        """Add the objects of a PodTable or NodeTable. Return False if this is not a table."""
        kind = tables.KINDS.get(name) if api_version.startswith(tables.GROUP) else None
        if kind is None or self.table_limit is None:
            return False
        for item in tables.decode_table(kind, table, self.table_limit, source.file):
            self.add(kind, item, source, b"")
        return True

    def add_value(
        self, kind: Kind, value: Any, source: Source, version: str = "", *, as_written: bool = False
    ) -> None:
        """Convert decoded JSON or YAML to an object, and add it to the snapshot.

        `version` is its API version, if that may be an old one. With `as_written`, an unquoted
        value such as 1.10 keeps its spelling in a string field (see `with_texts`).
        Raises KschedxError if a value has the wrong type.
        """
        metadata = value.get("metadata") if isinstance(value, dict) else None
        name = metadata.get("name") if isinstance(metadata, dict) else None
        if kind.only and name not in kind.only:
            self.skip(kind.name)
            if isinstance(metadata, dict):
                self._keep_unread(kind.name, value)
                namespace = metadata.get("namespace") or self._namespace
                self._other_config_maps.add(f"{namespace}/{name}")
            return
        value = to_current_version(version, kind.kind, value)
        if as_written:
            if not self._keeps_whole(kind):  # those are kept as plain values, too
                with suppress(ValidationError):
                    self.add(kind, msgspec.convert(value, kind.type), source, value)
                    return
            value = with_texts(value, kind.type)
        try:
            item = convert(value, kind.type)
        except WrongTypeError as error:
            if kind.source is PodMetrics:
                return
            raise _wrong_type(error, value, kind, source) from error
        self.add(kind, item, source, value)

    def notes(self) -> Iterator[str]:
        """Yield notes for the user about incomplete files, and replaced and skipped objects."""
        if LACKS_WARNINGS in self._annotations:
            yield "the cluster had more Warnings than a snapshot holds, so an answer may miss one"
        yield from dict.fromkeys(self._cut_off)
        if self._replaced:
            count = len(self._replaced)
            yield (
                f"{format_count(count, 'object')} read twice with different content, "
                f"using the last one: {join_names(self._replaced)}"
            )
        if self._skipped[""]:
            yield f"skipped {format_count(self._skipped[''], 'document')} without a kind"
        others = {k: n for k, n in sorted(self._skipped.items()) if k not in ("", *_NEVER_REPORTED)}
        workloads = self._objects.get(KUEUE_WORKLOAD.if_loaded, {}).values()
        owners = {
            (o.kind, w.namespace, o.name) for w in workloads for o in w.metadata.owner_references
        }
        queued = Counter(kind for kind, _, _ in owners)
        if covered := [kind for kind, count in others.items() if queued[kind] >= count]:
            by_kind = ", ".join(f"{others.pop(kind)} {printable(kind[:60])}" for kind in covered)
            yield f"read Kueue's Workloads in place of their owners: {by_kind}"
        if others:
            total = sum(others.values())
            by_kind = ", ".join(f"{count} {printable(kind[:60])}" for kind, count in others.items())
            note = f"skipped {format_count(total, 'object')} that kschedx does not read: {by_kind}"
            if not any(_MAY_MATTER.match(kind[:60]) for kind in others):
                self._minor_notes.add(note)
            yield note

    def snapshot(self, *, complete: bool = False) -> Snapshot:
        """Return a Snapshot of all objects added so far, without defaults."""
        stated = self._annotations
        unread = (kind.strip() for kind in stated.get(UNREAD, "").split(","))
        read = Snapshot(
            objects=self._objects,
            complete=complete or stated.get(COMPLETE) == "true",
            unread=frozenset(kind for kind in unread if kind),
            not_asked=frozenset() if complete else self._newer_kinds(),
            version=stated.get(VERSION) or self._newest_kubelet(),
            taken_at=stated.get(TAKEN_AT),
            redacted=stated.get(REDACTED) == "true",
            may_lack_fields=UNREAD in stated or TAKEN_AT in stated,
            lacks_history=(UNREAD in stated or TAKEN_AT in stated) and HISTORY not in stated,
            lacks_switches=(UNREAD in stated or TAKEN_AT in stated) and SWITCHES not in stated,
            lacks_pods=LACKS_PODS in stated and not complete,
            lacks_warnings=LACKS_WARNINGS in stated,
            other_config_maps=frozenset(self._other_config_maps),
            sources=self._sources,
            originals=self._originals,
            unread_objects=self._unread_objects,
            read_in=self.namespaces(),
        )
        read, unrelated = without_unrelated(with_relevant_events(read))
        for group, name, _ in (item.identity for item in unrelated):
            if kinds.kind_of(f"{group}/", name) is None:
                self.skip(name)
        notes = tuple(self.notes())
        warnings = tuple(dict.fromkeys(self._cut_off))
        return replace(
            read, notes=notes, warnings=warnings, minor_notes=frozenset(self._minor_notes)
        )

    def _newer_kinds(self) -> frozenset[str]:
        """Return the kinds that the kschedx which saved the file did not look for."""
        stated = self._annotations
        if stated.get(COMPLETE) != "true" or not (UNREAD in stated or TAKEN_AT in stated):
            return frozenset()
        return frozenset(
            {kind.name for kind in kinds.ADD_ONS} - set(stated.get(ASKED, "").split(","))
        )

    def _newest_kubelet(self) -> str | None:
        """Return the newest kubelet version. The API server is at least as new."""
        versions = {node.status.node_info.kubelet_version for node in self.objects(Node).values()}
        parsed = [
            (tuple(int(part or 0) for part in match.groups()), version)
            for version in versions
            if (match := _VERSION.match(version))
        ]
        return max(parsed)[1] if parsed else None


def _wrong_type(error: WrongTypeError, value: Any, kind: Kind, source: Source) -> KschedxError:
    parts = value_at(value, "metadata.namespace"), value_at(value, "metadata.name")
    key = "/".join(part for part in parts if isinstance(part, str) and part)
    message = printable(f"{source}: {kind.name}{' ' if key else ''}{key}: {error}")
    return KschedxError(error.code, message, hint=error.hint)
