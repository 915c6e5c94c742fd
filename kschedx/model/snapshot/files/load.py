"""Loading of a Snapshot from files, and then the defaults and the admission of its objects."""

from collections.abc import Sequence
from typing import Final

from kschedx.base.errors import KschedxError
from kschedx.base.record import replace
from kschedx.model.api.meta import DEFAULT_NAMESPACE
from kschedx.model.api.metrics import PodMetrics
from kschedx.model.api.pod import Pod
from kschedx.model.api.release import Release
from kschedx.model.snapshot.admission.admit import with_admission
from kschedx.model.snapshot.admission.defaults import with_defaults
from kschedx.model.snapshot.files.limits import DEFAULT_MAX_BYTES, ByteBudget
from kschedx.model.snapshot.files.sources import Document, OnRead, documents
from kschedx.model.snapshot.snapshot import Snapshot

_MAX_NOTES: Final = 10


def read_files(  # noqa: PLR0913 - each is an option
    sources: Sequence[str | Document],
    *,
    complete: bool = False,
    max_bytes: int = DEFAULT_MAX_BYTES,
    added_to: str | None = None,
    namespace: str | None = None,
    on_read: OnRead = lambda _: None,
    keeps_unread: bool = False,
) -> Snapshot:
    """Read the objects in files into a Snapshot, without defaults or admission.

    Objects in later sources replace earlier ones. `sources` and `max_bytes` are described in
    `sources.documents`; a source that is a Document is read as it is. `complete` declares that the
    files hold every object of the cluster.

    Pass `added_to` if the files only add objects to another snapshot. Its value is the namespace
    for objects that have none. Notes about missing objects are then left out.
    `namespace` is that of pasted text which names none. With `keeps_unread`, the objects of other
    kinds are kept too.

    Raises KschedxError if there is no object to read.
    """
    from kschedx.model.snapshot.files import coverage  # a live cluster needs none of these
    from kschedx.model.snapshot.files.builder import SnapshotBuilder
    from kschedx.model.snapshot.files.decode import read_long_file
    from kschedx.model.snapshot.files.pasted_text import Reader

    builder = SnapshotBuilder(added_to or DEFAULT_NAMESPACE)
    builder.reads_dumps = added_to is None
    builder.keeps_unread = keeps_unread
    reader = Reader(builder, added_to or namespace or DEFAULT_NAMESPACE, max_bytes)
    for source in sources:
        builder.table_limit = ByteBudget(max_bytes)
        if isinstance(source, Document):
            reader.read(source)
        elif not read_long_file(source, max_bytes, builder):
            for document in documents(source, max_bytes, on_read=on_read):
                reader.read(document)
    read = coverage.mark_devices_unread(reader.snapshot(complete=complete))
    if not any(items for kind, items in read.objects.items() if added_to or kind is not PodMetrics):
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


def apply_server_defaults(snapshot: Snapshot, server: Release) -> Snapshot:
    """Apply this release's API server defaults and admission to the snapshot's objects."""
    snapshot = with_admission(with_defaults(snapshot, server), server)
    notes = snapshot.notes
    if len(notes) > _MAX_NOTES:
        notes = (*notes[:_MAX_NOTES], f"and {len(notes) - _MAX_NOTES:,} more notes")
    return replace(snapshot, notes=notes, as_read=replace(snapshot, as_read=None))
