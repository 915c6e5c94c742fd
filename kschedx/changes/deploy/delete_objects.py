"""`kubectl delete`, and the deletions that a prune or Helm makes.

`commands.py` explains how a command treats tracked and untracked kinds.
"""

from kschedx.base.record import replace
from kschedx.changes.deploy.accounting import deletion_doubts
from kschedx.changes.deploy.commands import ChangingCommand, kind_not_read_error
from kschedx.changes.deploy.errors import UndecidedError
from kschedx.changes.deploy.kind_roles import KindRole
from kschedx.changes.deploy.request import DeletedOwner, Request
from kschedx.changes.deploy.script_server import ScriptServer
from kschedx.changes.verdicts.doubt_subject import Uncertainty
from kschedx.changes.verdicts.risk import DoubtCode
from kschedx.model.api.pod import Pod
from kschedx.model.api.selectors import EVERYTHING
from kschedx.model.cluster.clock import Seconds
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.ownership import owner_of
from kschedx.model.snapshot.kinds import WORKLOADS, Kind
from kschedx.model.snapshot.snapshot import ConfigContents
from kschedx.replay.apiserver.errors import Objection, RefusedError
from kschedx.replay.apiserver.objects.named import OtherKind, RequestedObject
from kschedx.replay.apiserver.objects.version import Knowledge, Version
from kschedx.replay.apiserver.write import Deleted


class DeleteObjects(ChangingCommand, kw_only=True):
    """`kubectl delete`, or a deletion that is a part of another command, such as pruning."""

    grace_seconds: int | None = None
    """The grace period for deleted pods; None for the one in each pod's spec."""
    waits: bool = True
    """Whether the command returns only once the objects are gone."""
    in_foreground: bool = False
    """Whether a workload stays until its pods are gone, as with --cascade=foreground."""
    orphans_dependents: bool = False
    """Whether the objects that a deleted object owns are kept, as with --cascade=orphan."""
    ignores_missing: bool = False
    is_pruning: bool = False
    """Whether the command prunes objects that the applied manifests no longer have."""
    timeout: Seconds = 0
    """How long the command waits at most; 0 for no limit."""

    @property
    def is_deletion(self) -> bool:
        return True

    def _send_tracked(
        self, named: RequestedObject, kind: Kind, server: ScriptServer, request: Request
    ) -> None:
        try:
            items = self._find(named, kind, server)
        except RefusedError:
            if not self.ignores_missing:
                raise
            return
        request.found_objects.extend(items)
        for item in items:
            if server.fix_omits(ObjectName.of(item)):
                continue
            if isinstance(item, Pod) and owner_of(item.metadata) in server.awaited_stateful_sets:
                if not item.spec.node_name:
                    request.deferred_deletions.append(item)
                    continue
                request.add_doubt(
                    f"the pod that replaces {item.key} is not simulated",
                    subject=Uncertainty.POD_REPLACEMENT.of(item.key),
                )
            try:
                request.writes.append(
                    server.delete(RequestedObject.of(item), orphans=self.orphans_dependents)
                )
            except RefusedError as error:
                request.refusals.append(error)

    def _send_untracked(
        self, named: RequestedObject, role: KindRole, server: ScriptServer, request: Request
    ) -> None:
        kind = named.kind
        selection = self.selection
        address = self._address(named, server)
        kind_name, namespace, name = address
        needs_listing = (
            selection.label_selector is not EVERYTHING
            or selection.field_selector
            or selection.all_namespaces
        )
        # No pod needs an object with the role OTHER, so it does not matter which of them go.
        if needs_listing and role is not KindRole.OTHER:
            raise UndecidedError(
                f"no {kind.name} was read, so it is not known which it deletes",
                DoubtCode.NOT_READ,
                subject=Uncertainty.DELETED_OBJECTS.of(kind.name),
            )
        if server.known.is_fetched_in_vain(self._with_namespace(named, server).object_name):
            if self.ignores_missing:
                return
            missing = self._with_namespace(named, server).object_name
            raise RefusedError(
                f"no {missing}", code="no-such-object", subject=Objection.NOT_FOUND.of(missing)
            )
        link_ends = self._find_link_ends(named, server)
        request.link_ends.update(dict.fromkeys(map(ObjectName.of, link_ends)))
        in_namespace = self._with_namespace(named, server)
        before = server.known.version_of_untyped(in_namespace.object_name)
        if not before.document:
            before = Version(unknown=server.why_unknown(in_namespace))
        if before.unknown and named.manifest:
            before = replace(
                before, document=dict(named.manifest), known_fields=Knowledge.MANIFEST_ONLY
            )
        deletion = Deleted(before, requested_object=in_namespace)
        request.untracked_deletions.append(deletion)
        if role is KindRole.REFERRED_TO:  # pods refer to the object, as to a Secret
            deleted = [address]
            # Without a name, as with --all, the objects that earlier commands have written go too.
            if not name:
                written = server.snapshot.written_configs
                deleted.extend(other for other in written if other[:2] == (kind_name, namespace))
            request.written_configs.update(dict.fromkeys(deleted, ConfigContents(exists=False)))
        elif role is KindRole.DEFINES_KIND:
            # A CustomResourceDefinition is named PLURAL.GROUP, which also names its kind.
            request.deleted_owners.append(DeletedOwner(named.name))
        else:
            kind_with_group = (
                kind.name if isinstance(kind, OtherKind) else f"{kind.kind}.{kind.groups[0]}"
            )
            if not self.orphans_dependents:
                request.deleted_owners.append(DeletedOwner(kind_with_group, namespace, name))
            request.doubts.extend(deletion_doubts(deletion, server.initial))

    @property
    def removes_app(self) -> bool:
        """Whether the command removes a whole application, that is, deletes workloads too.

        The routes and RBAC objects of the application are then meant to go, and raise no doubt.
        """
        return not self.is_pruning and any(
            named.type in WORKLOADS for named in self.selection.requested_objects
        )

    def _if_none_matches(self, server: ScriptServer, request: Request) -> None:
        for named in self.selection.requested_objects:
            kind = named.kind
            if isinstance(kind, Kind) and not server.snapshot.was_read(kind.type):
                request.doubts.append(kind_not_read_error(kind, server).doubt)
        if not request.doubts:
            request.notes.append(f"{self._describe_no_match(server)}, so nothing is deleted")
