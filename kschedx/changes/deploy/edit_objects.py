"""`EditObjects`: the command of a script that edits existing objects, as `kubectl patch` does."""

import copy
from collections.abc import Sequence
from typing import Any, Final

from kschedx.changes.deploy.accounting import (
    FieldTreatments,
    write_for_unread_object,
)
from kschedx.changes.deploy.commands import ChangingCommand, kind_not_read_error
from kschedx.changes.deploy.contents import contents_after, contents_after_patch, contents_before
from kschedx.changes.deploy.errors import NothingToEditError
from kschedx.changes.deploy.kind_roles import KindRole
from kschedx.changes.deploy.kubectl.edits import Edit, RolloutEdit
from kschedx.changes.deploy.node_pool_edits import only_widens_node_pool
from kschedx.changes.deploy.request import Request
from kschedx.changes.deploy.script_server import ScriptServer
from kschedx.changes.deploy.write_manifests import note_link_end
from kschedx.changes.verdicts.doubt_subject import Uncertainty
from kschedx.changes.verdicts.risk import Doubt
from kschedx.model.api.karpenter import NodePool
from kschedx.model.api.meta import Object
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.snapshot.admission.requirements import CONFIG_KINDS
from kschedx.model.snapshot.kinds import Kind
from kschedx.model.snapshot.snapshot import ConfigContents
from kschedx.replay.apiserver.errors import Objection, RefusedError
from kschedx.replay.apiserver.objects.documents import untyped_object_for
from kschedx.replay.apiserver.objects.named import RequestedObject
from kschedx.replay.apiserver.objects.version import Version
from kschedx.replay.apiserver.write import Stored, Write
lazy from kschedx.changes.deploy.link_ends import document_of_link_end, typed_link_end

_CONTENT_TYPES: Final = frozendict() | {
    "json": "application/json-patch+json",
    "merge": "application/merge-patch+json",
    "strategic": "application/strategic-merge-patch+json",
}
"""The content type of a patch, by the value of kubectl's --type."""


class EditObjects(ChangingCommand, kw_only=True):
    """A command that edits existing objects, such as `scale` or `patch`."""

    edit: Edit
    manager: str
    """The name of the field manager, such as "kubectl-patch"."""
    patch: object = None
    """The body of `kubectl patch`; None for the other verbs."""
    patch_type: str = "strategic"
    keys: Sequence[str] = ()
    """The keys that `kubectl label` or `kubectl annotate` writes or removes."""

    @property
    def simulates_operator_resources(self) -> bool:
        return True

    def _send_object(self, named: RequestedObject, server: ScriptServer, request: Request) -> None:
        named_here = self._with_namespace(named, server)
        name = named_here.object_name
        is_general = self.patch is not None or bool(self.keys)
        if named.type or not (name.name and is_general) or name.kind == "Secret":
            super()._send_object(named, server, request)
        elif (stored := server.known.version_of_untyped(name)).document:
            self._require_read_namespace(named, server, request)
            self._edit_untyped(named_here, stored, server, request)
        elif server.known.is_fetched_in_vain(name):
            raise RefusedError(
                f"no {name}", code="no-such-object", subject=Objection.NOT_FOUND.of(name)
            )
        else:
            super()._send_object(named, server, request)

    def _edit_untyped(
        self, named: RequestedObject, stored: Version, server: ScriptServer, request: Request
    ) -> None:
        """Edit a known object of a kind that snapshots do not hold, such as a RoleBinding."""
        name = named.object_name
        server.written.add((name.kind, name.name))
        item = untyped_object_for(name, stored.document)
        document = server.corrected(name, self.edit(copy.deepcopy(stored.document), item, server))
        write = request.require_accepted(
            server.update_version(named, stored, document, self.manager)
        )
        server.edited.add(name)
        note_link_end(write, request)
        if name.kind in CONFIG_KINDS:
            before = contents_before(name.as_tuple, server.snapshot)
            request.written_configs[name.as_tuple] = contents_after(write, before, replaces=False)
        request.untracked_writes.append(write)
        request.doubts.extend(FieldTreatments(write, server.initial).doubts())

    def _as_patch(self, server: ScriptServer) -> tuple[str, Any] | None:
        """Return the content type and the body that kubectl sends; None if they need the object."""
        if self.patch is not None:
            return _CONTENT_TYPES[self.patch_type], self.patch
        if not self.keys:
            return None
        ((field, values),) = self.edit({}, Object(), server)["metadata"].items()
        return _CONTENT_TYPES["merge"], {"metadata": {field: dict.fromkeys(self.keys) | values}}

    def _send_tracked(
        self, named: RequestedObject, kind: Kind, server: ScriptServer, request: Request
    ) -> None:
        if kind.is_custom and not server.snapshot.was_read(kind.type):
            raise kind_not_read_error(kind, server)
        for item in self._find(named, kind, server):
            request.found_objects.append(item)
            name = ObjectName.of(item)
            if server.fix_omits(name) or self._has_given_up(request):
                continue
            try:
                edited = self.edit(server.document(item), item, server)
                edited = edited if isinstance(edited, RolloutEdit) else RolloutEdit(edited)
                document = server.corrected(name, edited.document)
                write = request.require_accepted(
                    server.update(item, document, self.manager, edited.intent)
                )
                if write.changes_spec and self.verb != "rollout restart":
                    server.edited.add(name)
                request.writes.append(write)
                request.doubts.extend(FieldTreatments(write, server.initial).doubts())
            except RefusedError as error:
                request.refusals.append(error)
            except NothingToEditError as error:
                request.notes.append(f"{error}, so kubectl leaves it as it is")

    def _if_none_matches(self, server: ScriptServer, request: Request) -> None:
        if self.verb in ("scale", "patch"):
            super()._if_none_matches(server, request)
            return
        # The other verbs succeed, so a script goes on. But a wrong selector must not pass as OK.
        message = f"{self._describe_no_match(server)}, so kubectl {self.verb} would change nothing"
        kind = self.selection.requested_objects[0].kind
        subject = Uncertainty.EMPTY_SELECTION.of(kind.name, str(self.selection.label_selector))
        request.doubts.append(Doubt(message, subject, is_about_outcome=False))

    def _widening_of_node_pool(self, named: RequestedObject, server: ScriptServer) -> Write | None:
        """Make the edit if it only lets a NodePool add more nodes. Otherwise return None."""
        item = server.find_stored(named) if named.type is NodePool else None
        if item is None:
            return None
        document = self.edit(server.document(item), item, server)
        document = server.corrected(named.object_name, document)
        trial = server.copy().update(item, document, self.manager)
        if trial.validation.problems or not only_widens_node_pool(trial):
            return None
        return server.update(item, document, self.manager)

    def _has_given_up(self, request: Request) -> bool:
        """Return whether kubectl leaves the remaining objects alone.

        Unlike the other verbs, `scale` ends at the first object that exists and cannot be scaled.
        """
        is_refused = any(error.code != "no-such-object" for error in request.refusals)
        return self.verb == "scale" and is_refused

    def _send_untracked(
        self, named: RequestedObject, role: KindRole, server: ScriptServer, request: Request
    ) -> None:
        if widening := self._widening_of_node_pool(named, server):
            request.writes.append(request.require_accepted(widening))
            return
        write = write_for_unread_object(
            self._with_namespace(named, server), self.verb, self.patch, self.keys, server.release
        )
        if isinstance(write, Stored) and (patch := self._as_patch(server)):
            write = server.try_patch(write, patch, self.manager)
        request.require_accepted(write)
        # A patch may remove a key of a ConfigMap or Secret that pods need.
        if role is KindRole.REFERRED_TO and self.patch is not None:
            address = self._address(named, server)
            is_gone = server.is_known_to_be_gone(*address)
            before = server.snapshot.written_config(*address) or ConfigContents(exists=not is_gone)
            if not before.exists:
                raise RefusedError(
                    f"no {ObjectName(*address)}",
                    code="no-such-object",
                    subject=Objection.NOT_FOUND.of(ObjectName(*address)),
                )
            server.edited.add(ObjectName(*address))
            request.written_configs[address] = contents_after_patch(self.patch, before)
        for item in self._find_link_ends(named, server):
            name = ObjectName.of(item)
            document = self.edit(document_of_link_end(item, server), item, server)
            request.link_ends[name] = typed_link_end(name, server.corrected(name, document))
        request.untracked_writes.append(write)
        request.doubts.extend(FieldTreatments(write, server.initial).doubts())
