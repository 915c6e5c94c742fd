"""`kubectl apply --prune`: an apply, and the deletion of what earlier applies have left.

Upstream: kubectl pkg/cmd/apply/prune.go, pkg/util/prune (v0.35.4).
"""

from collections.abc import Iterator, Sequence
from typing import Final

from kschedx.base.record import replace
from kschedx.base.words import join_all
from kschedx.changes.deploy.commands import (
    ChangingCommand,
    Command,
    DeleteObjects,
    KnownResult,
    Progress,
)
from kschedx.changes.deploy.errors import UnreadableError
from kschedx.changes.deploy.request import Request
from kschedx.changes.deploy.script_server import ScriptServer
from kschedx.changes.deploy.write_manifests import WriteManifests
from kschedx.changes.verdicts.risk import Doubt, DoubtCode
from kschedx.model.api.meta import Object
from kschedx.model.api.selectors import Selector
from kschedx.model.ecosystem.deploy_tools import KUBECTL
from kschedx.model.snapshot.kinds import APPLIED, MERGED, Kind
from kschedx.replay.apiserver.documents import metadata_of
from kschedx.replay.apiserver.named import Named, OtherKind, kind_in

_BY_DEFAULT: Final = (
    *("core/v1/ConfigMap", "core/v1/Namespace", "core/v1/PersistentVolume", "core/v1/Pod"),
    *("core/v1/PersistentVolumeClaim", "core/v1/ReplicationController", "core/v1/Secret"),
    *("core/v1/Service", "batch/v1/CronJob", "batch/v1/Job", "networking.k8s.io/v1/Ingress"),
    *("apps/v1/DaemonSet", "apps/v1/Deployment", "apps/v1/ReplicaSet", "apps/v1/StatefulSet"),
)


def pruned_kinds(allowlist: Sequence[str]) -> list[Kind | OtherKind]:
    """Return the kinds in --prune-allowlist, or else the usual ones. Raises UnreadableError."""
    kinds = []
    for text in allowlist or _BY_DEFAULT:
        version, _, kind = text.rpartition("/")
        if version.count("/") != 1:
            raise UnreadableError("--prune-allowlist must be like apps/v1/Deployment")
        kinds.append(kind_in(version.removeprefix("core/"), kind))
    return kinds


class ApplyAndPrune(ChangingCommand, kw_only=True):
    """Deletes the selected objects that kubectl has applied earlier, and that the files lack."""

    apply: WriteManifests
    labels: Selector
    kinds: Sequence[Kind | OtherKind]

    def parts(self, progress: Progress) -> Iterator[Command]:
        yield self.apply
        if progress.has_failed():
            return
        server = progress.server()
        applied = {self._placed(named, server).address for named in self.selection.named}
        namespaces = {"", *(name.namespace for name in applied)}
        gone = []
        unknown = []
        for kind in self.kinds:
            if not _is_read(kind, server):
                unknown.append(kind.name)
            for named, item in _objects(kind, server):
                is_selected = named.namespace in namespaces and self.labels.matches(item.labels)
                if is_selected and named.address not in applied:
                    was_applied = _was_applied(named, item, server)
                    gone += [named] if was_applied else []
                    unknown += [kind.name] if was_applied is None else []
        if gone:
            selection = replace(self.selection, named=tuple(gone))
            yield DeleteObjects(
                line=self.line,
                verb=self.verb,
                selection=selection,
                waits=False,
                ignores_missing=True,
                follows_apply=True,
            )
        if unknown:
            doubt = f"it is not known which {join_all(sorted(set(unknown)))} objects it prunes"
            yield KnownResult(
                line=self.line,
                verb=self.verb,
                request=Request(
                    doubts=[Doubt(doubt, is_about_outcome=False, code=DoubtCode.NOT_READ)]
                ),
            )


def _is_read(kind: Kind | OtherKind, server: ScriptServer) -> bool:
    if isinstance(kind, Kind) and not kind.only:
        return server.first.read(kind.type)
    return any(key[0] == kind.name for key in server.first.unread_objects)


def _objects(kind: Kind | OtherKind, server: ScriptServer) -> Iterator[tuple[Named, Object]]:
    if isinstance(kind, Kind) and not kind.only:
        items = (item for _, item in sorted(server.snapshot.all(kind.type).items()))
        yield from ((Named.of(item), item) for item in items)
        return
    for name in server.known.names_of(kind.name):
        if known := server.known.of_unread(name):
            yield Named(kind, name.name, name.namespace), metadata_of(known.document)


def _was_applied(named: Named, item: Object, server: ScriptServer) -> bool | None:
    """Return whether an object has the annotation of a client-side apply; None if unknown."""
    stored = server.stored(named)
    known = server.known.of_item(stored) if stored else server.known.of_unread(named.address)
    assert known is not None
    owners = server.known.owners(named.address, stored, known)
    if server.known.last_manifest(named.address, known, KUBECTL, owners) is not None:
        return True
    if known.is_whole or item.metadata.controller or not server.first.may_lack_fields:
        return False
    if isinstance(stored, APPLIED + MERGED):  # a saved snapshot records how these were applied
        return owners.server_side is False and not owners.with_defaults
    return None
