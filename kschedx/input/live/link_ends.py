"""Lists the kinds at the ends of links, such as Ingresses, once a change turns out to need them."""

from collections.abc import Callable, Mapping, Sequence
from contextlib import closing
from functools import partial
from typing import Final

from kschedx.base.record import replace
from kschedx.input.live.client import CONNECTIONS, ClusterConnection
from kschedx.input.live.lister import Lister, ListResult
from kschedx.input.live.retries import FORBIDDEN
from kschedx.input.live.threads import in_parallel
from kschedx.model.api.meta import Object
from kschedx.model.snapshot.snapshot import Original, Snapshot, decode_original
from kschedx.model.snapshot.wanted_kind import WantedKind

MAX_LISTS_OF_KIND: Final = 3
"""The most namespaces in which a kind is listed one by one. More take one list of all."""


LinkEndReader = Callable[[Snapshot, Sequence[WantedKind]], Snapshot]


def read_link_ends(
    connect: Callable[[], ClusterConnection], snapshot: Snapshot, wanted: Sequence[WantedKind]
) -> Snapshot:
    """Return the snapshot with the objects of these kinds, or with the kinds marked as unreadable.

    Raises KschedxError if the server cannot be used.
    """
    with closing(connect()) as cluster:
        lister = Lister(cluster)
        by_kind = in_parallel(partial(_list_kind, lister), wanted, CONNECTIONS)
    results = [result for results in by_kind for result in results]

    def with_results(cluster: Snapshot) -> Snapshot:
        for result in results:
            cluster = _with_list(cluster, result, lister.originals)
        failed = {**cluster.coverage.failed_reads, **lister.failed_reads}
        return replace(cluster, coverage=replace(cluster.coverage, failed_reads=failed))

    before_changes = snapshot.before_changes and with_results(snapshot.before_changes)
    return replace(with_results(snapshot), before_changes=before_changes)


def _list_kind(lister: Lister, wanted: WantedKind) -> list[ListResult]:
    """List a kind in all namespaces if that is needed or shorter, and else in each that matters."""
    kind = wanted.kind
    namespaces = sorted(filter(None, wanted.namespaces)) if kind.namespaced else []
    results = []
    is_needed_everywhere = wanted.is_needed_everywhere or not namespaces
    if is_needed_everywhere or len(namespaces) > MAX_LISTS_OF_KIND:
        everywhere = lister.read(kind)
        if everywhere.failure_reason != FORBIDDEN:
            return [everywhere]
        # Somebody who may read only their own namespaces still learns what breaks there.
        if is_needed_everywhere:
            results.append(everywhere)
    for namespace in namespaces:
        results.append(lister.read(kind, namespace=namespace))
        if results[-1].objects is None:
            break  # more requests would only fill the audit log
    return results


def _with_list(
    cluster: Snapshot, result: ListResult, originals: Mapping[tuple[type[Object], str], Original]
) -> Snapshot:
    """Return the cluster with the result of one list. An object from --with keeps its place."""
    kind = result.kind
    if result.objects is None:
        return cluster.with_unreadable(kind.name)
    stored = cluster.all(kind.type)
    listed = {key: item for key, item in result.objects.items() if key not in stored}
    # The simulated API server merges a manifest into the whole object. The items of a list lack
    # their kind.
    documents = {
        (kind.name, item.namespace, item.name): {"apiVersion": kind.api_version, "kind": kind.kind}
        | (decode_original(originals.get((kind.type, key))) or {})
        for key, item in listed.items()
    }
    if cluster.dry_run_answers is not None:
        documents = {}  # the dry runs were sent without them, and would no longer match the writes
    read_in = dict(cluster.coverage.namespaces_read or {})
    read_in[kind.name] = read_in.get(kind.name, frozenset()) | {result.namespace}
    unrequested = cluster.coverage.unrequested_kinds - (set() if result.namespace else {kind.name})
    return replace(
        cluster,
        objects={**cluster.objects, kind.type: {**listed, **stored}},
        untyped_objects={**cluster.untyped_objects, **documents},
        coverage=replace(cluster.coverage, namespaces_read=read_in, unrequested_kinds=unrequested),
    )
