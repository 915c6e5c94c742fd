"""The commands of a script, and the requests that each sends to the simulated API server.

`kschedx try` parses a line such as `kubectl scale deploy/web --replicas=5` into a `Command`. Its
`send` method makes the writes in a `ScriptServer`, and returns them as a `Request`, together with
the server's refusals and with doubts, which are the things that could not be checked. How
controllers then react, and any waiting, is simulated in `run_script.py`.

A command handles an object in one of two ways. The simulation tracks kinds such as Deployments and
Nodes, which are looked up and changed. Of other kinds, such as Secrets and Ingresses, usually
nothing was read, so the command only notes what its write may mean for pods. The `KindRole` of a
kind says which way applies. `named` is an object as a command names it. Its kind is a `Kind` if
kschedx has a Python type for it, and else an `OtherKind`.
"""

from collections.abc import Callable, Iterator, Sequence

from kschedx.base.errors import KschedxError
from kschedx.base.record import Record, replace
from kschedx.changes.deploy.errors import UndecidedError, UnreadableError, with_line_number
from kschedx.changes.deploy.kind_roles import KindRole, role_in_script
from kschedx.changes.deploy.kubectl.default_flags import DefaultFlags
from kschedx.changes.deploy.request import Request
from kschedx.changes.deploy.script_server import ScriptServer
from kschedx.changes.deploy.selection import Selection, with_served_kind
from kschedx.changes.scenarios.drain.kubectl import DrainOptions
from kschedx.changes.scenarios.missing_input import how_to_save_rows, unread_namespace_rows
from kschedx.changes.verdicts.doubt_subject import Uncertainty
from kschedx.changes.verdicts.risk import Doubt, DoubtCode
from kschedx.model.api.core import Service, ServiceAccount
from kschedx.model.api.meta import DEFAULT_NAMESPACE, Object
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod
from kschedx.model.api.selectors import EVERYTHING
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.cluster.clock import Seconds
from kschedx.model.cluster.status.missing_facts import require_whole_cluster
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.snapshot.coverage import Gap
from kschedx.model.snapshot.kinds import LINK_END_BY_NAME, Kind
from kschedx.model.snapshot.snapshot import left_out_owners
from kschedx.replay.apiserver.errors import NoNamespaceError, Objection, RefusedError
from kschedx.replay.apiserver.objects.named import OtherKind, RequestedObject
from kschedx.replay.apiserver.objects.version import NO_VERSION, Version
from kschedx.replay.apiserver.write import Stored


class ScriptProgress(Record):
    """The state of the script, which a command with several parts can query between them."""

    server: Callable[[], ScriptServer]
    """A function that returns the API server, with the cluster as it is now."""
    has_failed: Callable[[], bool]
    """A function that returns whether the last part has failed."""


class Command(Record, kw_only=True):
    """A command of a script. This base class only looks up the objects that the command names."""

    line: int
    verb: str
    selection: Selection = Selection((), "")
    no_effect_reason: str = ""
    """Why the command changes nothing in any cluster, such as "it only reads"; else empty."""
    program: str = "kubectl"
    default_flags: DefaultFlags = DefaultFlags()
    """The flags that the user's kuberc adds to the command."""

    @property
    def name(self) -> str:
        """The command without its arguments, such as "kubectl set image"."""
        return f"{self.program} {self.verb}"

    @property
    def may_change_cluster(self) -> bool:
        """Whether the command may write or delete objects."""
        return False

    @property
    def is_deletion(self) -> bool:
        """Whether the command deletes the objects that it names."""
        return False

    @property
    def simulates_operator_resources(self) -> bool:
        """Whether the command's writes to the custom resources of known operators are simulated.

        The pods of such a resource are simulated after the script.
        """
        return False

    def namespaces(self, default: str) -> Iterator[str]:
        """Yield the namespaces that the command names. `default` is that of the context."""
        for named in self.selection.requested_objects:
            in_namespace = named.in_namespace(self.selection.namespace_of(named, default))
            yield in_namespace.object_name.deciding_namespace

    def parts(self, progress: ScriptProgress) -> Iterator[Command]:
        """Yield the steps of the command, such as the hooks, writes and waits of `helm upgrade`.

        The caller carries out each step before it asks for the next.
        """
        yield self

    def send(self, server: ScriptServer) -> Request:
        """Make the command's changes in the server, and return them with the server's refusals."""
        request = Request()
        server.definitions.establish()
        try:
            objects = [with_served_kind(each, server) for each in self.selection.requested_objects]
        except RefusedError as error:
            return Request(refusals=[error])
        except UnreadableError as error:
            raise with_line_number(error, self.line) from None
        to_send = [named for named in objects if not self._is_left_out(named, server)]
        if self.may_change_cluster:
            server.fetch(self._with_namespace(named, server) for named in to_send)
        for named in to_send:
            is_node = named.kind.name == Node.kind_name
            if is_node and (self.may_change_cluster or server.snapshot.has_unread_nodes):
                require_whole_cluster(server.snapshot)
            try:
                self._send_object(named, server, request)
            except RefusedError as error:
                self._record_refusal(named, error, server, request)
            except UndecidedError as error:
                request.doubts.append(error.doubt)
        # A request that is still empty means that the selectors have matched no object.
        if to_send and request == Request():
            self._if_none_matches(server, request)
        return request

    def _is_left_out(self, named: RequestedObject, server: ScriptServer) -> bool:
        """Return whether the fix that is being tested omits the change of this object."""
        return self.may_change_cluster and server.fix_omits(
            self._with_namespace(named, server).object_name
        )

    def _record_refusal(
        self, named: RequestedObject, error: RefusedError, server: ScriptServer, request: Request
    ) -> None:
        """Add a refusal to the request, or only a doubt if a missing object may in fact exist."""
        kind = named.kind
        in_namespace = self._with_namespace(named, server)
        is_missing = error.code == "no-such-object" and not isinstance(error, NoNamespaceError)
        unknown = server.why_unknown(in_namespace) if is_missing else None
        if unknown and unknown.reason is Gap.OWNER_LEFT_OUT:
            request.doubts.append(_left_out_doubt(in_namespace.object_name, server))
        # If the input lacks the whole kind, the real cluster may well have the object.
        elif (
            is_missing
            and isinstance(kind, Kind)
            and not (server.initial.was_read(kind.type) or server.input_has_any(kind.type))
        ):
            request.doubts.append(kind_not_read_error(kind, server).doubt)
            request.not_in_input_errors.append(error)
        elif is_missing and (owned := server.dependent_of_unread(in_namespace)):
            name = in_namespace.object_name
            request.add_doubt(
                f"the input lacks {name}, which owns {owned}",
                DoubtCode.NOT_READ,
                subject=Uncertainty.UNREAD_OWNER.of(name),
            )
        else:
            request.refusals.append(error)

    def _send_object(self, named: RequestedObject, server: ScriptServer, request: Request) -> None:
        """Carry out the command for one of its objects, whether or not the kind is tracked."""
        kind = named.kind
        self._require_read_namespace(named, server, request)
        role = self._note_and_get_role(named, server)
        if role is KindRole.SIMULATED and isinstance(kind, Kind):
            if self.may_change_cluster and not named.name:
                left_out = self._left_out_of_selection(named, server)
                request.doubts.extend(_left_out_doubt(name, server) for name in left_out)
            self._send_tracked(named, kind, server, request)
            return
        self._send_untracked(named, role, server, request)
        if self.may_change_cluster:
            # Whatever the server knew of the object's fields is out of date now.
            server.known.forget(self._with_namespace(named, server).object_name)

    def _left_out_of_selection(
        self, named: RequestedObject, server: ScriptServer
    ) -> Iterator[ObjectName]:
        """Yield the objects that a selection may match, and that only their dependents show."""
        as_read = server.initial.before_changes or server.initial
        namespaces = {self._namespace(named, server)}
        if self.selection.all_namespaces:
            namespaces = {pod.namespace for pod in as_read.all(Pod).values()}
        for namespace in sorted(namespaces):
            for kind, name in sorted(left_out_owners(as_read, namespace)):
                if kind == named.kind.name:
                    yield ObjectName(kind, namespace, name)

    def _require_read_namespace(
        self, named: RequestedObject, server: ScriptServer, request: Request
    ) -> None:
        """Raise UndecidedError if the object is in a namespace that was not read."""
        snapshot = server.snapshot
        if not snapshot.coverage.covered_namespaces:
            return
        if self.selection.all_namespaces:
            subject = Uncertainty.UNREAD_NAMESPACE.of("")
            text = "the command is for all namespaces, and the others were not read"
            request.add_doubt(text, DoubtCode.NOT_READ, subject=subject)
            return
        namespace = self._with_namespace(named, server).object_name.deciding_namespace
        if not snapshot.coverage.covers(namespace):
            raise UndecidedError(
                f"namespace {namespace} was not read",
                DoubtCode.NOT_READ,
                unread_namespace_rows(snapshot, namespace),
                subject=Uncertainty.UNREAD_NAMESPACE.of(namespace),
            )

    def _note_and_get_role(self, named: RequestedObject, server: ScriptServer) -> KindRole:
        """Return how the simulation handles an object, and note in the server that it is written.

        Raises UndecidedError if the kind would be simulated, but could not be read.
        """
        kind = named.kind
        role = role_in_script(named.kind, named.name)
        if self.may_change_cluster:
            server.written.add((kind.name, named.name))
            # Later dry runs on the real server must know that it has not seen this change.
            if named.manifest is None or self.is_deletion:
                server.touched.add(self._with_namespace(named, server).object_name)
            if self.is_deletion:
                server.deleted |= {self._with_namespace(named, server).object_name}

        if isinstance(kind, OtherKind):
            return role
        # If the input has no ServiceAccounts, only their existence is followed, as for Secrets.
        if kind.type is ServiceAccount and not server.input_has_any(ServiceAccount):
            return KindRole.REFERRED_TO
        # By default, the scheduler spreads the pods that one Service selects.
        if kind.type is Service and server.input_has_any(Service):
            return KindRole.SIMULATED
        if role is KindRole.DEFERRED:  # an operator or a batch scheduler makes the object's pods
            role = (
                KindRole.SIMULATED
                if self.simulates_operator_resources
                else KindRole.MAY_CHANGE_PODS
            )
        if role is KindRole.SIMULATED and server.snapshot.coverage.is_unreadable(kind.name):
            raise kind_not_read_error(kind, server)
        return role

    def _send_tracked(
        self, named: RequestedObject, kind: Kind, server: ScriptServer, request: Request
    ) -> None:
        """Carry out the command for objects that the simulation tracks. Subclasses also write."""
        request.found_objects.extend(self._find(named, kind, server))

    def _send_untracked(
        self, named: RequestedObject, role: KindRole, server: ScriptServer, request: Request
    ) -> None:
        """Carry out the command for an object that is not tracked. May raise UndecidedError."""

    def _if_none_matches(self, server: ScriptServer, request: Request) -> None:
        """Handle a selection that matches no object. By default, the command is refused."""
        # kubectl is silent about this for some verbs, but a wrong selector must not pass as OK.
        named = self.selection.requested_objects[0]
        namespace = None if self.selection.all_namespaces else self._namespace(named, server)
        subject = Objection.NO_MATCH.of(
            named.kind.name, namespace, str(self.selection.label_selector)
        )
        request.refusals.append(
            RefusedError(self._describe_no_match(server), code="no-such-object", subject=subject)
        )

    def _describe_no_match(self, server: ScriptServer) -> str:
        named = self.selection.requested_objects[0]
        selection = self.selection
        place = ""
        if isinstance(named.kind, Kind) and named.kind.namespaced and not selection.all_namespaces:
            place = f" in namespace {self._namespace(named, server)}"
        if selection.field_selector and not named.name:
            has_labels = selection.label_selector is not EVERYTHING
            selectors = "both selectors" if has_labels else "the field selector"
            return f"no {named.kind.name}{place} matches {selectors}"
        if named.name or selection.label_selector is EVERYTHING:
            return f"there is no such {named.kind.name}{place}"
        return f"no {named.kind.name}{place} matches {selection.label_selector}"

    def _address(self, named: RequestedObject, server: ScriptServer) -> tuple[str, str, str]:
        """Return the kind, namespace and name, which are the key of `Request.written_configs`."""
        return named.kind.name, self._namespace(named, server), named.name

    def _with_namespace(self, named: RequestedObject, server: ScriptServer) -> RequestedObject:
        """Return `named` with the namespace that kubectl would use for it."""
        return named.in_namespace(self._namespace(named, server))

    def _namespace(self, named: RequestedObject, server: ScriptServer) -> str:
        return self.selection.namespace_of(
            named, server.snapshot.context_namespace or DEFAULT_NAMESPACE
        )

    def _find(self, named: RequestedObject, kind: Kind, server: ScriptServer) -> list[Object]:
        return self.selection.find(named, kind, server.snapshot, self._namespace(named, server))

    def _find_link_ends(self, named: RequestedObject, server: ScriptServer) -> list[Object]:
        """Return the known objects that `named` selects, if its kind is one of `LINK_ENDS`."""
        kind = LINK_END_BY_NAME.get(named.kind.name)
        try:
            return self._find(named, kind, server) if kind else []
        except RefusedError:  # the kind may not have been read
            return []


class CommandRunner:
    """The interface through which the shell interpreter hands over each command that it reaches.

    One subclass only collects the commands, to check that the script can be read. Another simulates
    them.
    """

    only_collects = False
    """Whether the commands are only collected, and not simulated. There is no server then."""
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
    """A command, or a part of one, that changes nothing and only returns a prepared `request`."""

    request: Request

    def send(self, server: ScriptServer) -> Request:
        # Later steps of the simulation append doubts, so each simulation needs its own list.
        return replace(self.request, doubts=list(self.request.doubts))


class SetNamespace(Command, kw_only=True):
    """`kubectl config set-context --current --namespace`, which affects the later commands."""

    namespace: str

    def namespaces(self, default: str) -> Iterator[str]:
        yield self.namespace

    def send(self, server: ScriptServer) -> Request:
        server.namespace = self.namespace
        return Request()


class UnreadableLine(Command, kw_only=True):
    """A line that turns out to be unreadable only during a simulation, and ends the script.

    That can happen if the line uses the output of `kubectl get`, which is not known earlier.
    """

    error: KschedxError

    def send(self, server: ScriptServer) -> Request:
        subject = Uncertainty.UNREADABLE_LINE.of(self.line, self.error.code)
        return Request(doubts=[Doubt(self.error.message, subject)])


class ReadObjects(Command, kw_only=True):
    """A command that only reads. `get` and `describe` fail for an object that does not exist."""

    takes_prefixes: bool = False
    """Whether a name also matches the objects whose names begin with it, as for `describe`."""

    def _send_tracked(
        self, named: RequestedObject, kind: Kind, server: ScriptServer, request: Request
    ) -> None:
        prefix = kind.key(named.name, self._namespace(named, server))
        keys = server.snapshot.all(kind.type) if self.takes_prefixes else ()
        if not any(key.startswith(prefix) for key in keys):
            super()._send_tracked(named, kind, server, request)

    def send(self, server: ScriptServer) -> Request:
        # An object is only known to be missing if its kind was read.
        kinds = (named.kind for named in self.selection.requested_objects)
        if all(isinstance(kind, Kind) and server.snapshot.was_read(kind.type) for kind in kinds):
            return Request(refusals=super().send(server).refusals)
        return Request()

    def _if_none_matches(self, server: ScriptServer, request: Request) -> None:
        return  # an empty list is no error for a command that only reads


class DryRun(Command, kw_only=True):
    """A command with --dry-run=server. It changes nothing, but the server may refuse it."""

    command: Command

    def send(self, server: ScriptServer) -> Request:
        return Request(refusals=self.command.send(server.copy()).refusals)


class ChangingCommand(Command, kw_only=True):
    """A command that writes objects."""

    @property
    def may_change_cluster(self) -> bool:
        return True


class StoreObjects(ChangingCommand, kw_only=True):
    """A command that a fix adds after the script. It stores objects without validating them."""

    items: Sequence[Object]

    def send(self, server: ScriptServer) -> Request:
        return Request(writes=[Stored(NO_VERSION, Version(item)) for item in self.items])


class DrainNodes(ChangingCommand, kw_only=True):
    """`kubectl drain`. Sending it only looks up the nodes, which `run_script.py` then drains."""

    options: DrainOptions

    def _send_tracked(
        self, named: RequestedObject, kind: Kind, server: ScriptServer, request: Request
    ) -> None:
        if kind.type is not Node:
            raise RefusedError(
                f"a {kind.kind} is no node", subject=Objection.WRONG_KIND.of(kind.kind)
            )
        super()._send_tracked(named, kind, server, request)


class WaitFor(Command, kw_only=True):
    """`kubectl wait`, `kubectl rollout status`, or a wait within a Helm command."""

    condition: str
    """One of "rollout", "delete", "scheduled", "ready", "ready-replicas" and "available".

    Helm has two more. "started" is for a hook, whose pods only have to start. "mostly-rolled-out"
    is what Helm 3 waits for: a Deployment may still lack `maxUnavailable` of its new pods.
    """
    ready_replicas: int = 0
    """The exact number of Ready pods that the condition "ready-replicas" waits for."""
    timeout: Seconds | None = None
    """With 0, the condition is tested only once. With None, the command waits forever."""
    ends_run: bool = False
    """Whether the awaited Job or pod is taken to succeed as soon as it meets the condition."""

    def _send_tracked(
        self, named: RequestedObject, kind: Kind, server: ScriptServer, request: Request
    ) -> None:
        try:
            super()._send_tracked(named, kind, server, request)
        except RefusedError:
            # A missing object is just what a wait for its deletion wants.
            if self.condition != "delete":
                raise
        if self.condition != "rollout":
            return
        for item in request.found_objects:
            if isinstance(item, Rollable) and not item.replaces_pods:
                raise RefusedError(
                    f"{ObjectName.of(item)} has the strategy OnDelete, and so no rollout status",
                    subject=Objection.NO_ROLLOUT_STATUS.of(ObjectName.of(item)),
                )

    def _send_untracked(
        self, named: RequestedObject, role: KindRole, server: ScriptServer, request: Request
    ) -> None:
        raise UndecidedError(
            f"a wait for a {named.kind.name} is not simulated",
            subject=Uncertainty.WAIT.of(named.kind.name),
        )

    def _if_none_matches(self, server: ScriptServer, request: Request) -> None:
        if self.condition != "delete":
            super()._if_none_matches(server, request)


class Sleep(Command, kw_only=True):
    """The shell's `sleep`."""

    seconds: Seconds


def _left_out_doubt(name: ObjectName, server: ScriptServer) -> Doubt:
    return Doubt(
        f"the input lacks {name}, although it has objects that belong to it",
        Uncertainty.UNREAD_OWNER.of(name),
        rows=how_to_save_rows(server.snapshot, name.kind),
        code=DoubtCode.NOT_READ,
    )


def kind_not_read_error(kind: Kind, server: ScriptServer) -> UndecidedError:
    """Return the error for a kind that the input lacks, with advice on how to provide it."""
    rows = how_to_save_rows(server.snapshot, kind.name)
    # The plural of a custom kind may be an ordinary word, as in "no clusters were read".
    objects = f"{kind.name} objects" if kind.is_custom else kind.plural
    return UndecidedError(
        f"no {objects} were read",
        DoubtCode.NOT_READ,
        rows,
        subject=Uncertainty.UNREAD_KIND.of(kind.name),
    )
