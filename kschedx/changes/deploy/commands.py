"""The commands of a script, and what each writes to the API server."""

from collections.abc import Callable, Iterator, Sequence

from kschedx.base.errors import KschedxError
from kschedx.base.record import Record, replace
from kschedx.changes.deploy.accounting import WriteAccount, deletion_doubts, unread_edit
from kschedx.changes.deploy.contents import contents_after_patch
from kschedx.changes.deploy.errors import UndecidedError
from kschedx.changes.deploy.kind_roles import KindRole, role_of
from kschedx.changes.deploy.kubectl.default_flags import DefaultFlags
from kschedx.changes.deploy.kubectl.edits import Edit
from kschedx.changes.deploy.request import DeletedOwner, Request
from kschedx.changes.deploy.script_server import ScriptServer
from kschedx.changes.deploy.selection import Selection
from kschedx.changes.scenarios.drain.kubectl import DrainOptions
from kschedx.changes.scenarios.missing_input import saving_rows
from kschedx.changes.verdicts.risk import Doubt, DoubtCode
from kschedx.model.api.core import Service, ServiceAccount
from kschedx.model.api.meta import DEFAULT_NAMESPACE, Object
from kschedx.model.api.node import Node
from kschedx.model.api.selectors import EVERYTHING
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.cluster.clock import Seconds
from kschedx.model.cluster.references import ObjectName
from kschedx.model.snapshot.kinds import WORKLOADS, Kind
from kschedx.model.snapshot.snapshot import Contents
from kschedx.replay.apiserver.errors import NoNamespaceError, RefusedError
from kschedx.replay.apiserver.named import Named, OtherKind
from kschedx.replay.apiserver.write import Write


class Progress(Record):
    """What a command can ask between its parts."""

    server: Callable[[], ScriptServer]
    has_failed: Callable[[], bool]
    """Whether the last part has failed."""


class Command(Record, kw_only=True):
    """A command of a script. This base class only finds the objects that it names."""

    line: int
    verb: str
    selection: Selection = Selection((), "")
    without_effect: str = ""
    """Why it changes nothing in any cluster, such as "it only reads"; else empty."""
    program: str = "kubectl"
    defaults: DefaultFlags = DefaultFlags()

    @property
    def name(self) -> str:
        """The command without its arguments, such as "kubectl set image"."""
        return f"{self.program} {self.verb}"

    @property
    def may_change(self) -> bool:
        return False

    @property
    def defers(self) -> bool:
        """Whether it may write an operator's resource, whose pods are simulated afterwards."""
        return False

    def parts(self, progress: Progress) -> Iterator["Command"]:
        """Yield the steps of the command. Each is carried out before the next is asked for."""
        yield self

    def send(self, server: ScriptServer) -> Request:
        """Make the command's changes in the server, and return them."""
        request = Request()
        sent = [
            named
            for named in self.selection.named
            if not (self.may_change and server.leaves_out(self._placed(named, server).address))
        ]
        for named in sent:
            try:
                self._send_any(named, server, request)
            except RefusedError as error:
                self._refuse(named, error, server, request)
            except UndecidedError as error:
                request.doubts.append(error.doubt)
        if sent and request == Request():
            self._if_none_matches(server, request)
        return request

    def _refuse(
        self, named: Named, error: RefusedError, server: ScriptServer, request: Request
    ) -> None:
        """Record a refusal. An object of a kind that the input lacks may well exist."""
        kind = named.kind
        if (
            error.code == "no-such-object"
            and not isinstance(error, NoNamespaceError)
            and isinstance(kind, Kind)
            and not (server.first.read(kind.type) or server.has_read(kind.type))
        ):
            request.doubts.append(_not_read(kind, server).doubt)
            request.not_in_input.append(error)
        else:
            request.refusals.append(error)

    def _send_any(self, named: Named, server: ScriptServer, request: Request) -> None:
        kind = named.kind
        role = self._role(named, server)
        if role is KindRole.SIMULATED and isinstance(kind, Kind):
            self._send(named, kind, server, request)
            return
        self._send_unread(named, role, server, request)
        if self.may_change:
            server.known.forget(self._placed(named, server).address)

    def _role(self, named: Named, server: ScriptServer) -> KindRole:
        """Return what the simulation makes of an object. Raises UndecidedError."""
        kind = named.kind
        role = role_of(named.kind, named.name)
        if self.may_change:
            server.written.add((kind.name, named.name))
            if named.manifest is None or isinstance(self, DeleteObjects):
                server.touched.add(self._placed(named, server).address)
            if isinstance(self, DeleteObjects):
                server.deleted |= {self._placed(named, server).address}
        if isinstance(kind, OtherKind):
            return role
        if kind.type is ServiceAccount and not server.has_read(ServiceAccount):
            return KindRole.REFERRED_TO
        if kind.type is Service and server.has_read(Service):  # the scheduler spreads by them
            return KindRole.SIMULATED
        if role is KindRole.DEFERRED:
            role = KindRole.SIMULATED if self.defers else KindRole.MAY_CHANGE_PODS
        if role is KindRole.SIMULATED and kind.name in server.snapshot.unread:
            raise _not_read(kind, server)
        return role

    def _send_unread(
        self, named: Named, role: KindRole, server: ScriptServer, request: Request
    ) -> None:
        """Handle an object that the simulation does not hold. Raises UndecidedError."""

    def _if_none_matches(self, server: ScriptServer, request: Request) -> None:
        """Refuse it. kubectl is silent for some verbs, but a wrong selector must not pass."""
        request.refusals.append(RefusedError(self._no_match(server), code="no-such-object"))

    def _no_match(self, server: ScriptServer) -> str:
        named = self.selection.named[0]
        selection = self.selection
        place = ""
        if isinstance(named.kind, Kind) and named.kind.namespaced and not selection.everywhere:
            place = f" in namespace {self._namespace(named, server)}"
        if named.name or selection.labels is EVERYTHING:
            return f"there is no such {named.kind.name}{place}"
        return f"no {named.kind.name}{place} matches {selection.labels}"

    def _address(self, named: Named, server: ScriptServer) -> tuple[str, str, str]:
        return named.kind.name, self._namespace(named, server), named.name

    def _placed(self, named: Named, server: ScriptServer) -> Named:
        return named.in_namespace(self._namespace(named, server))

    def _namespace(self, named: Named, server: ScriptServer) -> str:
        return self.selection.namespace_of(
            named, server.snapshot.context_namespace or DEFAULT_NAMESPACE
        )

    def _find(self, named: Named, kind: Kind, server: ScriptServer) -> list[Object]:
        return self.selection.find(named, kind, server.snapshot, self._namespace(named, server))

    def _send(self, named: Named, kind: Kind, server: ScriptServer, request: Request) -> None:
        request.found.extend(self._find(named, kind, server))


class Runner:
    """What the shell gives the commands of a script to, as it comes to them."""

    is_rehearsal = False
    """Whether the script is only read. There is no server then."""
    has_stopped = False
    """Whether the script has ended or hangs. Later commands are only listed."""

    def run(self, command: Command) -> bool:
        """Carry out a command unless the script has stopped. Return False if it fails."""
        raise NotImplementedError

    def skip(self, command: Command) -> None:
        """Note a command that bash does not run."""

    def refuse(self, line: int, error: KschedxError) -> None:
        """Note a line that cannot be read."""
        raise NotImplementedError

    def server(self) -> ScriptServer:
        """Return the cluster as the commands so far have left it."""
        raise NotImplementedError


class KnownResult(Command, kw_only=True):
    """A command or a part of one whose result is known already. It changes nothing."""

    request: Request

    def send(self, server: ScriptServer) -> Request:
        return replace(self.request, doubts=list(self.request.doubts))  # later steps add to these


class SetNamespace(Command, kw_only=True):
    """`config set-context --current --namespace`."""

    namespace: str

    def send(self, server: ScriptServer) -> Request:
        server.namespace = self.namespace
        return Request()


class UnreadLine(Command, kw_only=True):
    """A line that proves unreadable only in a simulation, as for what `kubectl get` prints."""

    error: KschedxError

    def send(self, server: ScriptServer) -> Request:
        return Request(doubts=[Doubt(self.error.message)])


class Get(Command, kw_only=True):
    """A command that only reads. `get` and `describe` fail for an object that does not exist."""

    takes_prefixes: bool = False
    """Whether a name may be only the beginning of one."""

    def _send(self, named: Named, kind: Kind, server: ScriptServer, request: Request) -> None:
        start = kind.key(named.name, self._namespace(named, server))
        keys = server.snapshot.all(kind.type) if self.takes_prefixes else ()
        if not any(key.startswith(start) for key in keys):
            super()._send(named, kind, server, request)

    def send(self, server: ScriptServer) -> Request:
        kinds = (each.kind for each in self.selection.named)
        if all(isinstance(kind, Kind) and server.snapshot.read(kind.type) for kind in kinds):
            return Request(refusals=super().send(server).refusals)
        return Request()

    def _if_none_matches(self, server: ScriptServer, request: Request) -> None:
        return


class DryRun(Command, kw_only=True):
    """A command with --dry-run. It changes nothing, but it may be refused."""

    command: Command

    def send(self, server: ScriptServer) -> Request:
        return Request(refusals=self.command.send(server.copy()).refusals)


class ChangingCommand(Command, kw_only=True):
    """A command that writes objects."""

    @property
    def may_change(self) -> bool:
        return True


class EditObjects(ChangingCommand, kw_only=True):
    """A command that edits existing objects, such as `scale` or `patch`."""

    edit: Edit
    manager: str
    patch: object = None
    keys: Sequence[str] = ()
    """The labels or annotations that it writes."""

    @property
    def defers(self) -> bool:
        return True

    def _send(self, named: Named, kind: Kind, server: ScriptServer, request: Request) -> None:
        if kind.custom and not server.snapshot.read(kind.type):
            raise _not_read(kind, server)
        for item in self._find(named, kind, server):
            request.found.append(item)
            if server.leaves_out(name := ObjectName.of(item)):
                continue
            try:
                document = self.edit(server.document(item), item, server)
                document = server.corrected(name, document)
                write = request.accepted(server.update(item, document, self.manager))
                if write.changes_spec and self.verb != "rollout restart":
                    server.edited.add(name)
                request.writes.append(write)
                request.doubts.extend(WriteAccount(write, server.first).doubts())
            except RefusedError as error:
                request.refusals.append(error)

    def _send_unread(
        self, named: Named, role: KindRole, server: ScriptServer, request: Request
    ) -> None:
        write = request.accepted(
            unread_edit(self._placed(named, server), self.verb, self.patch, self.keys)
        )
        request.other_writes.append(write)
        request.doubts.extend(WriteAccount(write, server.first).doubts())
        if role is KindRole.REFERRED_TO and self.patch is not None:
            address = self._address(named, server)
            before = server.snapshot.contents_of(*address) or Contents()
            if not before.exists:
                raise RefusedError(f"no {ObjectName(*address)}", code="no-such-object")
            server.edited.add(ObjectName(*address))
            request.rewritten[address] = contents_after_patch(self.patch, before)


class StoreObjects(ChangingCommand, kw_only=True):
    """The write with which an option corrects objects of the script afterwards."""

    items: Sequence[Object]

    def send(self, server: ScriptServer) -> Request:
        return Request(writes=[Write(None, item) for item in self.items])


class DeleteObjects(ChangingCommand, kw_only=True):
    """`delete`."""

    grace_seconds: int | None = None
    waits: bool = True
    in_foreground: bool = False
    """Whether a workload stays until its pods are gone."""
    orphans: bool = False
    ignores_missing: bool = False
    follows_apply: bool = False
    """Whether it prunes what an apply has left out."""
    timeout: Seconds = 0

    def _send(self, named: Named, kind: Kind, server: ScriptServer, request: Request) -> None:
        try:
            found = self._find(named, kind, server)
        except RefusedError:
            if not self.ignores_missing:
                raise
            return
        request.found.extend(found)
        for item in (each for each in found if not server.leaves_out(ObjectName.of(each))):
            try:
                request.writes.append(server.delete(Named.of(item), orphans=self.orphans))
            except RefusedError as error:
                request.refusals.append(error)

    def _send_unread(
        self, named: Named, role: KindRole, server: ScriptServer, request: Request
    ) -> None:
        kind = named.kind
        selection = self.selection
        address = self._address(named, server)
        is_selected = selection.labels is not EVERYTHING or selection.fields or selection.everywhere
        if is_selected and role is not KindRole.OTHER:
            raise UndecidedError(
                f"no {kind.name} was read, so it is not known which it deletes", DoubtCode.NOT_READ
            )
        request.deleted_unread.append(ObjectName(*address))
        if role is KindRole.REFERRED_TO:
            earlier = (key for key in server.snapshot.rewritten if key[:2] == address[:2])
            gone = [address] if named.name else [address, *earlier]
            request.rewritten.update(dict.fromkeys(gone, Contents(exists=False)))
            request.unread_deletions.append(Write(None, None, self._placed(named, server)))
        elif role is KindRole.DEFINES_KIND:
            request.deleted_owners.append(DeletedOwner(named.name))
            which = named.name or "custom resources"
            request.doubt(f"it deletes all {which}, whose finalizers are not simulated")
        elif not (role in (KindRole.ROUTES, KindRole.GIVES_RIGHTS) and self._removes_app):
            full_name = (
                kind.name if isinstance(kind, OtherKind) else f"{kind.kind}.{kind.groups[0]}"
            )
            if not self.orphans:
                request.deleted_owners.append(DeletedOwner(full_name, *address[1:]))
            placed = self._placed(named, server)
            known = server.known.of_unread(placed.address)
            document = known.document if known else dict(named.manifest or {})
            write = Write(None, None, placed, document or None)
            request.doubts.extend(deletion_doubts(write, server.first))

    @property
    def _removes_app(self) -> bool:
        """Whether it deletes workloads too, with which their routes and rights are meant to go."""
        return not self.follows_apply and any(
            each.type in WORKLOADS for each in self.selection.named
        )

    def _if_none_matches(self, server: ScriptServer, request: Request) -> None:
        request.notes.append(f"{self._no_match(server)}, so nothing is deleted")
        for kind in (each.kind for each in self.selection.named):
            if isinstance(kind, Kind) and not server.snapshot.read(kind.type):
                request.doubts.append(_not_read(kind, server).doubt)


class DrainNodes(ChangingCommand, kw_only=True):
    """`drain`."""

    options: DrainOptions

    def _send(self, named: Named, kind: Kind, server: ScriptServer, request: Request) -> None:
        if kind.type is not Node:
            raise RefusedError(f"a {kind.kind} is no node")
        super()._send(named, kind, server, request)


class WaitFor(Command, kw_only=True):
    """`wait` or `rollout status`."""

    condition: str
    """One of "rollout", "delete", "ready", "available", "started" and "mostly-rolled-out".

    The last is Helm 3's, for which a Deployment may lack as many new pods as may be unavailable.
    """
    timeout: Seconds | None = None
    """With 0 it looks once, and with None it waits for ever."""

    def _send(self, named: Named, kind: Kind, server: ScriptServer, request: Request) -> None:
        try:
            super()._send(named, kind, server, request)
        except RefusedError:
            if self.condition != "delete":
                raise
        for item in request.found if self.condition == "rollout" else ():
            if isinstance(item, Rollable) and not item.replaces_pods:
                raise RefusedError(
                    f"{ObjectName.of(item)} has the strategy OnDelete, and so no rollout status"
                )

    def _send_unread(
        self, named: Named, role: KindRole, server: ScriptServer, request: Request
    ) -> None:
        raise UndecidedError(f"a wait for a {named.kind.name} is not simulated")

    def _if_none_matches(self, server: ScriptServer, request: Request) -> None:
        if self.condition != "delete":
            super()._if_none_matches(server, request)


class Sleep(Command, kw_only=True):
    """The shell's `sleep`."""

    seconds: Seconds


def _not_read(kind: Kind, server: ScriptServer) -> UndecidedError:
    rows = saving_rows(server.snapshot, kind.name)
    return UndecidedError(f"no {kind.plural} were read", DoubtCode.NOT_READ, rows)
