"""Gets from a live cluster the stored versions of the written objects that no list has.

A snapshot holds only the kinds that kschedx has a type for. To judge a write of another kind, such
as a RoleBinding or a custom resource, it must be known whether the object exists, and with what.
A Secret is never fetched, and a ConfigMap only if running pods name it.
"""

from collections.abc import Sequence
from functools import cache, partial

from kschedx.base.nested_values import text_at
from kschedx.model.api.release import NEWEST_MINOR
from kschedx.model.api.saved_facts import RequiredObject
from kschedx.model.api.served_kinds import best_version
from kschedx.model.cluster.startup.required_objects import required_by_ready_pods
from kschedx.model.snapshot.admission.requirements import CONFIG_KINDS, filled_by_key
from kschedx.model.snapshot.kinds import Kind
from kschedx.model.snapshot.served_api import ServedKind
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.apiserver.definitions.lookup import Definitions
from kschedx.replay.apiserver.objects.known import KnownObjects
from kschedx.replay.apiserver.objects.named import RequestedObject


def served_kind_of(named: RequestedObject, definitions: Definitions) -> ServedKind | None:
    """Return the kind in the API version that a request would use; None if it is not served."""
    kind = named.kind
    if api_version := text_at(named.manifest, "apiVersion"):
        return definitions.served_kind(api_version, text_at(named.manifest, "kind"))
    if kind.is_custom:
        word = f"{kind.kind}.{kind.groups[0]}" if isinstance(kind, Kind) else kind.name
        return next(definitions.kinds_named(word), None)
    if isinstance(kind, Kind):
        return definitions.served_kind(kind.api_version, kind.kind)
    return definitions.served_kind(best_version(kind.name, NEWEST_MINOR), kind.name)


def fetch_written_objects(
    objects: Sequence[RequestedObject],
    cluster: Snapshot,
    definitions: Definitions,
    known: KnownObjects,
) -> None:
    """Tell `known` what the cluster has of these objects, and get the schemas of their kinds."""
    api = cluster.api
    api.fetch_schemas([text_at(named.manifest, "apiVersion") for named in objects])
    in_use = cache(partial(required_by_ready_pods, cluster))

    def is_wanted(named: RequestedObject) -> bool:
        if named.kind.name not in CONFIG_KINDS:
            return True
        # A dry run needs the stored object anyway. Otherwise it only shows whether content goes.
        values = filled_by_key(named.manifest).values()
        is_worth_it = cluster.dry_run_answers is not None or not (values and all(values))
        wanted = RequiredObject("ConfigMap", named.name)
        return named.kind.name == wanted.kind and is_worth_it and wanted in in_use(named.namespace)

    addresses = {
        named.object_name: (kind, named.namespace, named.name)
        for named in objects
        if named.name and named.type is None and is_wanted(named)
        if (kind := served_kind_of(named, definitions))
    }
    for name, found in zip(addresses, api.fetch(list(addresses.values())), strict=True):
        known.note_fetched(name, found)
