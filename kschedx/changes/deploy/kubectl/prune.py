"""Simulates `kubectl apply --prune`, which also deletes objects that the files no longer have.

kubectl deletes an object if it has one of certain kinds, matches the selector, is missing from the
files, and has the annotation of an earlier client-side apply. If the input does not show all that
for some kind, the command gets a `Doubt`, which the answer reports as not checked.

Upstream: kubectl pkg/cmd/apply/prune.go, pkg/util/prune (v0.35.4).
"""

from collections.abc import Iterator, Sequence
from typing import Final

from kschedx.base.record import replace
from kschedx.base.words import join_all
from kschedx.changes.deploy.commands import (
    ChangingCommand,
    Command,
    KnownResult,
    ScriptProgress,
)
from kschedx.changes.deploy.delete_objects import DeleteObjects
from kschedx.changes.deploy.errors import UnreadableError
from kschedx.changes.deploy.request import Request
from kschedx.changes.deploy.script_server import ScriptServer
from kschedx.changes.deploy.write_manifests import WriteManifests
from kschedx.changes.verdicts.doubt_subject import Uncertainty
from kschedx.changes.verdicts.risk import Doubt, DoubtCode
from kschedx.model.api.meta import Object
from kschedx.model.api.selectors import Selector
from kschedx.model.ecosystem.deploy_tools import KUBECTL
from kschedx.model.snapshot.coverage import Omission
from kschedx.model.snapshot.kinds import APPLIED_WORKLOADS, OTHER_APPLIED_KINDS, Kind
from kschedx.replay.apiserver.objects.documents import metadata_of
from kschedx.replay.apiserver.objects.named import OtherKind, RequestedObject, kind_of_manifest
from kschedx.replay.apiserver.objects.version import Knowledge

_DEFAULT_ALLOWLIST: Final = (
    *("core/v1/ConfigMap", "core/v1/Namespace", "core/v1/PersistentVolume", "core/v1/Pod"),
    *("core/v1/PersistentVolumeClaim", "core/v1/ReplicationController", "core/v1/Secret"),
    *("core/v1/Service", "batch/v1/CronJob", "batch/v1/Job", "networking.k8s.io/v1/Ingress"),
    *("apps/v1/DaemonSet", "apps/v1/Deployment", "apps/v1/ReplicaSet", "apps/v1/StatefulSet"),
)
"""The kinds that are pruned without --prune-allowlist, in the notation of that flag."""


def pruned_kinds(allowlist: Sequence[str]) -> list[Kind | OtherKind]:
    """Return the kinds in --prune-allowlist, or else the usual ones. Raises UnreadableError."""
    kinds = []
    for text in allowlist or _DEFAULT_ALLOWLIST:
        version, _, kind = text.rpartition("/")
        if version.count("/") != 1:
            raise UnreadableError("--prune-allowlist must be like apps/v1/Deployment")
        kinds.append(kind_of_manifest(version.removeprefix("core/"), kind))
    return kinds


class ApplyAndPrune(ChangingCommand, kw_only=True):
    """`kubectl apply --prune`: an apply, and then the deletion of what the files no longer have."""

    apply: WriteManifests
    labels: Selector
    """The selector for the objects that may be pruned."""
    kinds: Sequence[Kind | OtherKind]
    """The kinds that may be pruned."""

    def parts(self, progress: ScriptProgress) -> Iterator[Command]:
        yield self.apply
        if progress.has_failed():
            return
        pruned, uncertain_kinds = self._find_pruned(progress.server())
        if pruned:
            selection = replace(self.selection, requested_objects=tuple(pruned))
            yield DeleteObjects(
                line=self.line,
                verb=self.verb,
                selection=selection,
                waits=False,
                ignores_missing=True,
                is_pruning=True,
            )
        if uncertain_kinds:
            message = f"it is not known which {join_all(sorted(uncertain_kinds))} objects it prunes"
            doubt = Doubt(
                message,
                is_about_outcome=False,
                code=DoubtCode.NOT_READ,
                subject=Uncertainty.PRUNED_OBJECTS.of(*sorted(uncertain_kinds)),
            )
            yield KnownResult(line=self.line, verb=self.verb, request=Request(doubts=[doubt]))

    def _find_pruned(self, server: ScriptServer) -> tuple[list[RequestedObject], set[str]]:
        """Return the objects that kubectl prunes, and the kinds of which it may prune more."""
        in_files = {
            self._with_namespace(named, server).object_name
            for named in self.selection.requested_objects
        }
        # kubectl looks at the namespaces of the applied objects, and at cluster-scoped objects.
        namespaces = {"", *(name.namespace for name in in_files)}
        pruned: list[RequestedObject] = []
        uncertain_kinds: set[str] = set()
        for kind in self.kinds:
            if not _is_read(kind, server):
                uncertain_kinds.add(kind.name)
            for named, item in _known_objects(kind, server):
                is_selected = named.namespace in namespaces and self.labels.matches(item.labels)
                if not is_selected or named.object_name in in_files:
                    continue
                was_applied = _was_applied(named, item, server)
                if was_applied is None:
                    uncertain_kinds.add(kind.name)
                elif was_applied:
                    pruned.append(named)
        return pruned, uncertain_kinds


def _is_read(kind: Kind | OtherKind, server: ScriptServer) -> bool:
    """Return whether the input shows the objects of a kind."""
    # Of a kind with `only_names`, such as ConfigMap, a snapshot holds just a few objects. Such
    # kinds, and those that kschedx has no type for, are only known if a dump of the cluster has
    # them.
    if isinstance(kind, Kind) and not kind.only_names:
        return server.initial.was_read(kind.type)
    coverage = server.initial.coverage
    # A kind that is listed on demand may be read in some namespaces only.
    if coverage.is_unasked(kind.name) or coverage.is_unreadable(kind.name):
        return False
    return any(kind_name == kind.name for kind_name, _, _ in server.initial.untyped_objects)


def _known_objects(
    kind: Kind | OtherKind, server: ScriptServer
) -> Iterator[tuple[RequestedObject, Object]]:
    """Yield each known object of a kind: its name, and an object with at least its metadata."""
    if isinstance(kind, Kind) and not kind.only_names:
        items = (item for _, item in sorted(server.snapshot.all(kind.type).items()))
        yield from ((RequestedObject.of(item), item) for item in items)
        return
    for name in server.known.names_of(kind.name):
        known = server.known.version_of_untyped(name)
        if known.document:
            yield RequestedObject(kind, name.name, name.namespace), metadata_of(known.document)


def _was_applied(named: RequestedObject, item: Object, server: ScriptServer) -> bool | None:
    """Return whether an object has the annotation of a client-side apply; None if unknown."""
    stored = server.find_stored(named)
    known = (
        server.known.version_of(stored)
        if stored
        else server.known.version_of_untyped(named.object_name)
    )
    assert known.document
    owners = server.known.field_owners(named.object_name, known)
    if server.known.last_manifest(named.object_name, known, KUBECTL, owners) is not None:
        return True
    # No last manifest is known. That settles the question, unless the input may have omitted it.
    is_whole = known.known_fields is Knowledge.WHOLE
    if (
        is_whole
        or item.metadata.controller
        or not server.initial.coverage.lacks(Omission.UNSAVED_FIELDS)
    ):
        return False
    # For these kinds, a saved snapshot records how they were applied. `server_side` is False for a
    # client-side apply, and None if that is not known.
    if isinstance(stored, APPLIED_WORKLOADS + OTHER_APPLIED_KINDS):
        return owners.server_side is False and not owners.with_defaults
    return None
