"""WriteManifests: the command, or the part of one, that creates or updates objects."""

from collections.abc import Iterator, Mapping
from typing import Any, Final

from kschedx.api.schema import Value
from kschedx.apiserver.apply import Method
from kschedx.apiserver.errors import RefusedError
from kschedx.apiserver.named import Named, OtherKind
from kschedx.apiserver.write import Write
from kschedx.base.record import field
from kschedx.cluster.references import ObjectName
from kschedx.deploy.commands import ChangingCommand, Command
from kschedx.deploy.contents import contents_after
from kschedx.deploy.request import Request, accepted
from kschedx.deploy.script_server import ScriptServer
from kschedx.deploy.treatment import Treatment, changes_only_marks, treatment_of
from kschedx.ecosystem.deploy_tools import KUBECTL
from kschedx.fixes.commands import kubectl
from kschedx.snapshot.custom_resources import value_at
from kschedx.snapshot.kinds import APPLIED, Kind

IS_PARTIAL: Final = "kschedx.io/partial"
"""The annotation of a generated manifest that has only its name, and the keys of its data."""
_NODE_PORTS: Final = range(30000, 32768)


class WriteManifests(ChangingCommand, kw_only=True):
    """`apply`, `create` or `replace`. It goes on after an object is refused."""

    method: Method
    mode: str = "apply"
    """Which of the three it is."""
    last: Mapping[ObjectName, Named] = field(default_factory=dict)
    """The manifests that were applied last, if the tool keeps them."""

    @property
    def defers(self) -> bool:
        return True

    def _if_none_matches(self, server: ScriptServer, request: Request) -> None:
        return

    def _send_any(self, named: Named, server: ScriptServer, request: Request) -> None:
        if self.mode == "apply" and not value_at(named.manifest, "metadata.name"):
            raise RefusedError(f"{self.name} cannot use generateName", f"use {kubectl('create')}")
        named = self._placed(named, server)
        existed = server.is_known_to_exist(*named.address.parts) if self.mode == "create" else False
        if existed and named.type is None:
            raise RefusedError(f"{named.address} exists already")
        if IS_PARTIAL in (value_at(named.manifest, "metadata.annotations") or ()):
            server.known.forget(named.address)
            write = Write(None, None, named)
        else:
            write = accepted(self._write(named, server))
        treatment = self._treatment(named, server)
        request.unknown.extend(self._possible_refusals(write, server))
        if treatment is Treatment.SIMULATED:
            self._simulate(write, request)
        else:
            request.other_writes.append(write)
            self._note(write, treatment, server, request)

    def _write(self, named: Named, server: ScriptServer) -> Write:
        kind = named.kind
        is_held = isinstance(kind, Kind) and named.type and server.snapshot.read(kind.type)
        if self.mode == "replace" and isinstance(kind, Kind) and is_held:
            self._find(named, kind, server)
        if server.stored(named) is None and not (isinstance(kind, OtherKind) and kind.is_custom):
            server.require_namespace(named)
        # The simulation has not followed an earlier deletion of an object that it does not hold.
        if (
            self.mode == "create"
            and treatment_of(kind, named.name) is not Treatment.MAY_CHANGE_PODS
        ):
            return server.create(named, self.method)
        last = self.last.get(named.address)
        return server.apply(named, self.method, dict(last.manifest or {}) if last else None)

    def _simulate(self, write: Write, request: Request) -> None:
        request.writes.append(write)
        if isinstance(write.old, APPLIED) and not (write.is_compared or write.starts_rollout):
            unread = f"the input lacks fields of {write.name} such as env"
            request.doubts.append(f"{unread}, whose change would start a rollout")

    def _note(
        self, write: Write, treatment: Treatment, server: ScriptServer, request: Request
    ) -> None:
        """Handle an object that the simulation does not hold. Raises UndecidedError."""
        assert write.named is not None
        if changes_only_marks(write):
            return
        self._send_unread(write.named, treatment, server, request)
        if treatment is Treatment.REFERRED_TO:
            address = self._address(write.named, server)
            before, replaces = server.snapshot.contents_of(*address), self.mode != "apply"
            request.rewritten[address] = contents_after(write, before, replaces=replaces)

    def _possible_refusals(self, write: Write, server: ScriptServer) -> Iterator[str]:
        method, tool = self.method, self.method.tool or KUBECTL
        is_careful = method.server_side and not (method.forces_conflicts or self.mode != "apply")
        if is_careful and tool is not KUBECTL and write.name in server.edited:
            yield f"the script's own change of {write.name} may be a conflict for {tool.name}"
        for port in sorted(_node_ports(write.after) - _node_ports(write.before)):
            if port not in _NODE_PORTS:  # an option of the API server, which nobody can read
                yield f"the nodePort {port} of {write.name} is outside the usual range"


def _node_ports(service: Value | None) -> set[int]:
    ports: Any = value_at(service, "spec.ports") if value_at(service, "kind") == "Service" else ()
    numbers = (value_at(port, "nodePort") for port in ports or ())
    return {number for number in numbers if number and isinstance(number, int)}


class Diff(Command, kw_only=True):
    """`kubectl diff`, which exits with 1 if an apply would change anything."""

    apply: WriteManifests | None
    """None if its files could not be read. They are then taken to differ."""

    def send(self, server: ScriptServer) -> Request:
        request = self.apply.send(server.copy()) if self.apply else Request()
        writes = *request.writes, *request.other_writes
        is_same = writes and not request.refusals and all(write.is_unchanged for write in writes)
        return Request(interruption="" if is_same else "it exits with 1 if there are differences")
