"""WriteManifests: the command, or the part of one, that creates or updates objects."""

from collections.abc import Collection, Iterator, Mapping
from typing import Any, Final

from kschedx.base.record import field, replace
from kschedx.changes.deploy.accounting import WriteAccount, made_secrets, may_make_objects
from kschedx.changes.deploy.commands import ChangingCommand, Command
from kschedx.changes.deploy.contents import contents_after, contents_before
from kschedx.changes.deploy.kind_roles import KindRole, role_of
from kschedx.changes.deploy.request import Request
from kschedx.changes.deploy.script_server import ScriptServer
from kschedx.changes.verdicts.risk import DoubtCode
from kschedx.model.api.policy import ResourceQuota
from kschedx.model.api.quantity import to_whole_units
from kschedx.model.api.schema import Value
from kschedx.model.cluster.printed_commands import kubectl
from kschedx.model.cluster.references import ObjectName
from kschedx.model.ecosystem.deploy_tools import KUBECTL
from kschedx.model.snapshot.admission.requirements import CONFIG_KINDS
from kschedx.model.snapshot.custom_resources import value_at
from kschedx.model.snapshot.kinds import Kind
from kschedx.model.snapshot.snapshot import Contents, Snapshot
from kschedx.replay.apiserver.apply import Method
from kschedx.replay.apiserver.errors import RefusedError
from kschedx.replay.apiserver.named import Named, OtherKind
from kschedx.replay.apiserver.write import Write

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
    absent: Collection[ObjectName] = ()
    """The objects that cannot exist yet, because the tool would otherwise have refused to begin."""

    @property
    def defers(self) -> bool:
        return True

    def send(self, server: ScriptServer) -> Request:
        request = super().send(server)
        for name in filter(server.leaves_out, self.absent):
            # Otherwise it would seem to help to leave out a Secret that lacks a key.
            request.rewritten[name.parts] = Contents(exists=False, is_new=True)
        return request

    def _if_none_matches(self, server: ScriptServer, request: Request) -> None:
        return

    def _send_any(self, named: Named, server: ScriptServer, request: Request) -> None:
        if self.mode == "apply" and not value_at(named.manifest, "metadata.name"):
            raise RefusedError(f"{self.name} cannot use generateName", f"use {kubectl('create')}")
        named = self._placed(named, server)
        named = replace(named, manifest=server.corrected(named.address, named.manifest))
        existed = server.is_known_to_exist(*named.address.parts) if self.mode == "create" else False
        if existed and named.type is None:
            raise RefusedError(f"{named.address} exists already")
        if IS_PARTIAL in (value_at(named.manifest, "metadata.annotations") or ()):
            server.known.forget(named.address)
            write = Write(None, None, named, compare=lambda: ())
        else:
            write = request.accepted(self._write(named, server))
        role = self._role(named, server)
        for message in self._possible_refusals(write, server):
            request.doubt(message, DoubtCode.MAY_BE_REFUSED)
        request.doubts.extend(WriteAccount(write, server.first).doubts())
        if may_make_objects(write):
            request.may_gain_objects.add(write.name.namespace)
        if role is KindRole.SIMULATED:
            request.writes.append(write)
        else:
            request.other_writes.append(write)
            self._note(write, role, server, request)

    def _write(self, named: Named, server: ScriptServer) -> Write:
        kind = named.kind
        is_held = isinstance(kind, Kind) and named.type and server.snapshot.read(kind.type)
        if self.mode == "replace" and isinstance(kind, Kind) and is_held:
            self._find(named, kind, server)
        if server.stored(named) is None and not (isinstance(kind, OtherKind) and kind.is_custom):
            server.require_namespace(named)
        # The simulation has not followed an earlier deletion of an object that it does not hold.
        if self.mode == "create" and role_of(kind, named.name) is not KindRole.MAY_CHANGE_PODS:
            return server.create(named, self.method)
        last = self.last.get(named.address)
        return server.apply(named, self.method, dict(last.manifest or {}) if last else None)

    def _note(self, write: Write, role: KindRole, server: ScriptServer, request: Request) -> None:
        """Follow what an object that the simulation does not hold gives to pods."""
        assert write.named is not None
        for name in made_secrets(write):
            request.rewritten[name.parts] = Contents(is_assumed=True)
        if role is KindRole.REFERRED_TO:
            address = self._address(write.named, server)
            before = contents_before(address, server.snapshot)
            if before is None and write.name in self.absent:
                before = Contents(exists=False, is_new=True)
            replaces = self.mode != "apply"
            request.rewritten[address] = contents_after(write, before, replaces=replaces)

    def _possible_refusals(self, write: Write, server: ScriptServer) -> Iterator[str]:
        method = self.method
        tool = self.method.tool or KUBECTL
        is_careful = method.server_side and not (method.forces_conflicts or self.mode != "apply")
        if is_careful and tool is not KUBECTL and write.name in server.edited:
            yield f"the script's own change of {write.name} may be a conflict for {tool.name}"
        if write.dry_run.is_accepted:  # it settles the rest, but has not seen that change
            return
        for port in sorted(_node_ports(write.after) - _node_ports(write.before)):
            if port not in _NODE_PORTS:  # an option of the API server, which nobody can read
                yield f"the nodePort {port} of {write.name} is outside the usual range"
        is_new = self.mode == "create" or not server.is_known_to_exist(*write.name.parts)
        if write.name.kind in CONFIG_KINDS and is_new:
            yield from _full_quotas(write.name, server.snapshot)


def _full_quotas(name: ObjectName, cluster: Snapshot) -> Iterator[str]:
    """Yield the quotas that may refuse an object whose kind is not read, and so not counted."""
    plural = f"{name.kind.lower()}s"
    written = sum(key[:2] == name.parts[:2] for key in cluster.rewritten)
    for quota in cluster.in_namespace(ResourceQuota, name.namespace).values():
        for key in filter(quota.spec.hard.__contains__, (plural, f"count/{plural}")):
            used = quota.status.used.get(key)
            limit = quota.spec.hard[key]
            if used is None or to_whole_units(used) + written >= to_whole_units(limit):
                yield f"ResourceQuota {quota.name} may refuse {name}: it allows {limit} {plural}"


def _node_ports(service: Value | None) -> set[int]:
    ports: Any = value_at(service, "spec.ports") if value_at(service, "kind") == "Service" else ()
    numbers = (value_at(port, "nodePort") for port in ports or ())
    return {number for number in numbers if number and isinstance(number, int)}


class DiffCommand(Command, kw_only=True):
    """`kubectl diff`, which exits with 1 if an apply would change anything."""

    apply: WriteManifests | None
    """None if its files could not be read. They are then taken to differ."""

    def send(self, server: ScriptServer) -> Request:
        request = self.apply.send(server.copy()) if self.apply else Request()
        writes = *request.writes, *request.other_writes
        is_same = writes and not request.refusals and all(write.is_unchanged for write in writes)
        seems_same = not request.refusals and all(w.may_be_unchanged for w in writes)
        if self.apply and writes and seems_same and not is_same:
            return Request(
                interruption="it exits with 1 if there are differences", may_interrupt=True
            )
        return Request(interruption="" if is_same else "it exits with 1 if there are differences")
