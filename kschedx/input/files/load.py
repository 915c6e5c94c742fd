"""Loading of a Snapshot, the objects of a cluster at one moment, from the files of `-f`.

It takes two steps. `read_files` collects the objects as they are written. `apply_server_defaults`
then fills in what an API server would have added, since a handwritten object lacks that. The steps
are separate because the defaults depend on the Kubernetes version, which the files may state.
"""

from collections.abc import Sequence
from typing import Final

from kschedx.base.errors import KschedxError
from kschedx.base.record import replace
from kschedx.input.files.limits import DEFAULT_MAX_BYTES, ByteBudget
from kschedx.input.files.sources import Document, OnRead, load_documents
from kschedx.model.api.meta import DEFAULT_NAMESPACE
from kschedx.model.api.metrics import PodMetrics
from kschedx.model.api.pod import Pod
from kschedx.model.api.release import Release
from kschedx.model.snapshot.admission.admit import with_admission
from kschedx.model.snapshot.admission.defaults import with_defaults
from kschedx.model.snapshot.coverage import Omission
from kschedx.model.snapshot.snapshot import Snapshot
lazy from kschedx.input.files import gaps
lazy from kschedx.input.files.builder import SnapshotBuilder
lazy from kschedx.input.files.decode import read_long_file
lazy from kschedx.input.files.pasted_text import DocumentReader

_MAX_NOTES: Final = 10


def read_files(  # noqa: PLR0913 - the keyword parameters are independent options
    sources: Sequence[str | Document],
    *,
    complete: bool = False,
    max_bytes: int = DEFAULT_MAX_BYTES,
    added_to: str | None = None,
    namespace: str | None = None,
    on_read: OnRead = lambda _: None,
    keeps_unread: bool = False,
    with_link_ends: bool = True,
    takes_cut_off: bool = False,
) -> Snapshot:
    """Read the objects in files into a Snapshot, without defaults or admission.

    Objects in later sources replace earlier ones. `sources` and `max_bytes` are described in
    `sources.load_documents`; a source that is a Document is read as it is. `complete` declares that
    the files hold every object of the cluster.

    Pass `added_to` if the files only add objects to another snapshot. Its value is the namespace
    for objects that have none. Notes about missing objects are then left out.

    `namespace` is the default for objects in pasted text, such as the output of `kubectl get pods`.
    With `keeps_unread`, the objects of all kinds that kschedx has no type for are kept, and not
    only ConfigMaps and Secrets. A file that lacks its end is refused, except with `takes_cut_off`.
    Without `with_link_ends`, the kinds of `kinds.LINK_ENDS` are left out.

    Raises KschedxError if there is no object to read.
    """
    builder = SnapshotBuilder(added_to or DEFAULT_NAMESPACE)
    builder.reads_dumps = added_to is None
    builder.keeps_unread = keeps_unread
    builder.reads_link_ends = with_link_ends
    builder.takes_cut_off = takes_cut_off
    reader = DocumentReader(builder, added_to or namespace or DEFAULT_NAMESPACE, max_bytes)
    for source in sources:
        builder.table_limit = ByteBudget(max_bytes)
        if isinstance(source, Document):
            reader.read(source)
        elif not read_long_file(source, max_bytes, builder):  # Stream the file if possible.
            for document in load_documents(source, max_bytes, on_read=on_read):
                reader.read(document)
    snapshot = gaps.mark_devices_unread(reader.snapshot(complete=complete))
    snapshot = gaps.mark_owners_unread(snapshot)

    # Metrics alone are of use only as an addition to another snapshot.
    has_objects = any(
        items for kind, items in snapshot.objects.items() if added_to or kind is not PodMetrics
    )
    if not has_objects:
        raise _no_objects_error(sources, snapshot.notes)
    if added_to is not None:
        return snapshot

    pods_note = gaps.describe_missing_pods(snapshot, builder.listed_in(Pod))
    gap_notes = (
        gaps.describe_missing_nodes(snapshot),
        pods_note,
        gaps.describe_missing_node_pools(snapshot),
    )
    if pods_note:
        snapshot = replace(snapshot, coverage=snapshot.coverage.with_omission(Omission.SOME_PODS))
    return replace(snapshot, notes=(*filter(None, gap_notes), *snapshot.notes))


def _no_objects_error(sources: Sequence[str | Document], notes: Sequence[str]) -> KschedxError:
    names = (source.name if isinstance(source, Document) else source for source in sources)
    message = f"{', '.join(names) or 'no file'}: no object that affects scheduling"
    if skipped := "; ".join(notes):
        message += f" ({skipped})"
    return KschedxError(
        "empty-snapshot",
        message,
        hint="kubectl get pods,nodes -A -o json > FILE writes the minimum",
    )


def apply_server_defaults(snapshot: Snapshot, server: Release) -> Snapshot:
    """Apply this release's API server defaults and admission to the snapshot's objects."""
    snapshot = with_admission(with_defaults(snapshot, server), server)
    notes = snapshot.notes
    if len(notes) > _MAX_NOTES:
        notes = (*notes[:_MAX_NOTES], f"and {len(notes) - _MAX_NOTES:,} more notes")
    # `before_changes` keeps this state, from before any simulated change.
    return replace(snapshot, notes=notes, before_changes=replace(snapshot, before_changes=None))
