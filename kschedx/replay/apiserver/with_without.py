"""The options `--with` and `--without`, which add objects to a snapshot or remove them.

They let a user ask "what if?", as in "would the pod run with this new node?". An added object
replaces any stored one with its name. Unlike an apply, this does not merge or validate anything.
"""

from collections.abc import Sequence

from kschedx.base.errors import KschedxError
from kschedx.base.record import replace
from kschedx.base.similar import closest_names, did_you_mean
from kschedx.input.files.limits import DEFAULT_MAX_BYTES
from kschedx.input.files.load import read_files
from kschedx.input.files.sources import Document, OnRead
from kschedx.model.api.meta import DEFAULT_NAMESPACE, Object
from kschedx.model.api.optional import VOLCANO_JOB
from kschedx.model.api.pod import Pod
from kschedx.model.api.release import Release
from kschedx.model.api.workloads.daemonset import DaemonSet
from kschedx.model.api.workloads.deployment import Deployment
from kschedx.model.api.workloads.statefulset import StatefulSet
from kschedx.model.snapshot.admission.requirements import CONFIG_KINDS, data_keys_in
from kschedx.model.snapshot.bare_names import full_name
from kschedx.model.snapshot.snapshot import Snapshot
lazy from kschedx.model.api.volcano import PodGroup
lazy from kschedx.model.cluster.scheduling.pod_groups import VOLCANO_JOB_KIND
lazy from kschedx.replay.apiserver.server import Server

ObjectName = tuple[type[Object], str]
"""An object's type and its key in a Snapshot."""


def apply_with_without(  # noqa: PLR0913 - each is an option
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
        snapshot = _with_added(snapshot, added)
    for kind, key in without:
        item = snapshot.get(kind, key)
        if item is None:
            similar_keys = closest_names(key, snapshot.all(kind), 1)
            similar = [full_name(snapshot.all(kind)[similar_key]) for similar_key in similar_keys]
            raise KschedxError(
                "no-such-object",
                f"cannot remove {kind.kind_name} {key}: not found",
                hint=did_you_mean(similar) or None,
            )
        removed = *snapshot.what_if_removed, (item.kind_name, item.namespace, item.name)
        snapshot = replace(snapshot.without_object(kind, key), what_if_removed=removed)
        if kind is VOLCANO_JOB.if_loaded:
            snapshot = _without_gang(snapshot, item)
    return replace(
        snapshot, has_what_if_changes=snapshot.has_what_if_changes or bool(with_sources or without)
    )


def _without_gang(snapshot: Snapshot, job: Object) -> Snapshot:
    """Return the snapshot without the PodGroup and the pods of a Volcano Job that is removed.

    The garbage collector deletes them. No simulated controller does, as it would for a workload.
    """
    for kind in (PodGroup, Pod):
        for key, item in list(snapshot.all(kind).items()):
            owner = item.metadata.controller
            if owner is None or item.namespace != job.namespace:
                continue
            if (owner.kind, owner.name) == (VOLCANO_JOB_KIND, job.name):
                snapshot = snapshot.without_object(kind, key)
    return snapshot


def _with_added(snapshot: Snapshot, added: Snapshot) -> Snapshot:
    """Return the snapshot with the objects, notes and warnings of `added`."""
    server = Server(snapshot, Release())
    server.put(added)
    items = (item for by_key in added.objects.values() for item in by_key.values())
    names = sorted((item.kind_name, item.namespace, item.name) for item in items)
    # A ConfigMap or Secret joins those of a dump. Alone, it would pass for the only one there is.
    configuration = {
        (kind, namespace, name): original
        for (kind, namespace, name), original in added.untyped_objects.items()
        if any(listed == kind for listed, _, _ in snapshot.untyped_objects)
        and (not namespace or snapshot.has_listed_untyped(kind, namespace))
    }
    added_keys = {
        address: frozenset(data_keys_in(added.untyped_object(*address)))
        for address in added.untyped_objects
        if address[0] in CONFIG_KINDS and address not in configuration
    }
    return replace(
        server.snapshot,
        config_data_keys={**snapshot.config_data_keys, **added_keys},
        untyped_objects={**snapshot.untyped_objects, **configuration},
        what_if_added=(*snapshot.what_if_added, *names),
        notes=(*snapshot.notes, *added.notes),
        minor_notes=snapshot.minor_notes | added.minor_notes,
        warnings=(*snapshot.warnings, *added.warnings),
    )


def _require_templates(added: Snapshot) -> None:
    """Raise KschedxError if an added workload has no containers.

    Such a file is probably a patch. It would replace the whole workload, whose empty pods would
    then fit anywhere.
    """
    for kind in (Deployment, StatefulSet, DaemonSet):
        for key, item in added.all(kind).items():
            if not item.template.spec.containers:
                raise KschedxError(
                    "incomplete-manifest",
                    f"{added.sources[kind, key]}: {kind.kind_name} {key} has no containers",
                    hint="--with replaces the whole object, so give all of it",
                )
