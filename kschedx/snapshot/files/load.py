"""Loading of a Snapshot from files: `-f`, `--with` and `--without`, then defaults and admission."""

from collections.abc import Sequence
from typing import Final

from kschedx.api.meta import DEFAULT_NAMESPACE, Object
from kschedx.api.node import Node
from kschedx.api.pod import Pod
from kschedx.api.release import Release
from kschedx.api.workloads.daemonset import DaemonSet
from kschedx.api.workloads.deployment import Deployment
from kschedx.api.workloads.statefulset import StatefulSet
from kschedx.base.errors import KschedxError
from kschedx.base.record import replace
from kschedx.base.similar import closest_names, did_you_mean
from kschedx.snapshot.admission.admit import with_admission
from kschedx.snapshot.admission.defaults import with_defaults
from kschedx.snapshot.bare_names import full_name
from kschedx.snapshot.files.limits import DEFAULT_MAX_BYTES, Limit
from kschedx.snapshot.files.sources import Document, OnRead, documents
from kschedx.snapshot.snapshot import Snapshot

ObjectName = tuple[type[Object], str]
"""An object's type and its key in a Snapshot."""

_MAX_NOTES: Final = 10


def read_files(  # noqa: PLR0913 - each is an option
    sources: Sequence[str | Document],
    *,
    complete: bool = False,
    max_bytes: int = DEFAULT_MAX_BYTES,
    added_to: str | None = None,
    namespace: str | None = None,
    on_read: OnRead = lambda _: None,
) -> Snapshot:
    """Read the objects in files into a Snapshot, without defaults or admission.

    Objects in later sources replace earlier ones. `sources` and `max_bytes` are described in
    `sources.documents`; a source that is a Document is read as it is. `complete` declares that the
    files hold every object of the cluster.

    Pass `added_to` if the files only add objects to another snapshot. Its value is the namespace
    for objects that have none. Notes about missing objects are then left out.
    `namespace` is that of pasted text which names none.

    Raises KschedxError if there is no object to read.
    """
    from kschedx.snapshot.files import coverage  # a live cluster needs none of these
    from kschedx.snapshot.files.builder import SnapshotBuilder
    from kschedx.snapshot.files.decode import read_long_file
    from kschedx.snapshot.files.pasted_text import Reader

    builder = SnapshotBuilder(added_to or DEFAULT_NAMESPACE)
    builder.reads_dumps = added_to is None
    reader = Reader(builder, added_to or namespace or DEFAULT_NAMESPACE, max_bytes)
    for source in sources:
        builder.table_limit = Limit(max_bytes)
        if isinstance(source, Document):
            reader.read(source)
        elif not read_long_file(source, max_bytes, builder):
            for document in documents(source, max_bytes, on_read=on_read):
                reader.read(document)
    read = coverage.mark_devices_unread(reader.snapshot(complete=complete))
    if not any(read.objects.values()):
        skipped = "; ".join(read.notes)
        names = (each.name if isinstance(each, Document) else each for each in sources)
        raise KschedxError(
            "empty-snapshot",
            f"{', '.join(names) or 'no file'}: no object that affects scheduling"
            + (f" ({skipped})" if skipped else ""),
            hint="kubectl get pods,nodes -A -o json > FILE writes the minimum",
        )
    if added_to is not None:
        return read
    on_pods = coverage.missing_pods(read, builder.listed_in(Pod))
    lacks = filter(None, (coverage.missing_nodes(read), on_pods, coverage.missing_node_pools(read)))
    return replace(read, notes=(*lacks, *read.notes), lacks_pods=bool(on_pods) or read.lacks_pods)


def apply_what_if(  # noqa: PLR0913 - each is an option
    snapshot: Snapshot,
    with_sources: Sequence[str | Document] = (),
    without: Sequence[ObjectName] = (),
    max_bytes: int = DEFAULT_MAX_BYTES,
    on_read: OnRead = lambda _: None,
    *,
    namespace: str = DEFAULT_NAMESPACE,
) -> Snapshot:
    """Return the snapshot with objects added and removed, as `--with` and `--without` ask.

    `with_sources` are the files to add, and `without` names the objects to remove. Call this before
    applying server defaults, so that the added objects get them too. Raises KschedxError if an
    object to remove does not exist.
    """
    if with_sources:
        added = read_files(with_sources, max_bytes=max_bytes, added_to=namespace, on_read=on_read)
        _require_templates(added)
        snapshot = replace(
            snapshot.with_objects(
                _over(snapshot, o) for items in added.objects.values() for o in items.values()
            ),
            notes=(*snapshot.notes, *added.notes),
            minor_notes=snapshot.minor_notes | added.minor_notes,
            warnings=(*snapshot.warnings, *added.warnings),
            sources={**snapshot.sources, **added.sources},
            unknown={k: v for k, v in snapshot.unknown.items() if k not in added.sources}
            | dict(added.unknown),
            originals={
                **{k: v for k, v in snapshot.originals.items() if k not in added.sources},
                **added.originals,
            },
        )
    for kind, key in without:
        if snapshot.get(kind, key) is None:
            similar = closest_names(key, snapshot.all(kind), 1)
            similar = [full_name(snapshot.all(kind)[each]) for each in similar]
            raise KschedxError(
                "no-such-object",
                f"cannot remove {kind.kind_name} {key}: not found",
                hint=did_you_mean(similar) or None,
            )
        snapshot = snapshot.without_object(kind, key)
    return replace(
        snapshot, has_what_if_changes=snapshot.has_what_if_changes or bool(with_sources or without)
    )


def _require_templates(added: Snapshot) -> None:
    """Raise KschedxError for a patch, whose empty pods would fit anywhere."""
    for kind in (Deployment, StatefulSet, DaemonSet):
        for key, item in added.all(kind).items():
            if not item.template.spec.containers:
                raise KschedxError(
                    "incomplete-manifest",
                    f"{added.sources[kind, key]}: {kind.kind_name} {key} has no containers",
                    hint="--with replaces the whole object, so give all of it",
                )


def _over(snapshot: Snapshot, item: Object) -> Object:
    """Return the object that replaces a stored one. A Node without a status keeps its own."""
    stored = snapshot.get(Node, item.name) if isinstance(item, Node) else None
    if isinstance(item, Node) and stored is not None and item.status == Node().status:
        return replace(item, status=stored.status)
    return item


def apply_server_defaults(snapshot: Snapshot, server: Release) -> Snapshot:
    """Apply this release's API server defaults and admission to the snapshot's objects."""
    snapshot = with_admission(with_defaults(snapshot, server), server)
    notes = snapshot.notes
    if len(notes) > _MAX_NOTES:
        notes = (*notes[:_MAX_NOTES], f"and {len(notes) - _MAX_NOTES:,} more notes")
    return replace(snapshot, notes=notes, as_read=replace(snapshot, as_read=None))
