"""`WriteManifests`: the command of a script that creates or updates objects from manifests.

It stands for `kubectl apply`, `create` and `replace`, and for the part of a Helm command that
writes a chart's objects. Each manifest goes to the simulated API server. If the simulation tracks
the kind, as it does Deployments, the write later takes effect in the simulated cluster. For other
kinds, only what pods depend on is noted, such as the keys of a Secret.
"""

from collections import Counter
from collections.abc import Collection, Iterator, Mapping
from typing import Any, Final

from kschedx.base.nested_values import value_at
from kschedx.base.record import field, replace
from kschedx.changes.deploy.accounting import (
    FieldTreatments,
    config_maker_of,
    secrets_made_by_operator,
)
from kschedx.changes.deploy.commands import ChangingCommand, Command
from kschedx.changes.deploy.contents import contents_after, contents_before
from kschedx.changes.deploy.errors import UndecidedError
from kschedx.changes.deploy.kind_roles import KindRole, is_device_claim, role_in_script
from kschedx.changes.deploy.kubectl.last_applied import is_outline
from kschedx.changes.deploy.request import Request
from kschedx.changes.deploy.script_server import ScriptServer
from kschedx.changes.verdicts.doubt_subject import DoubtSubject, Uncertainty
from kschedx.changes.verdicts.risk import DoubtCode
from kschedx.model.api.facts import ManifestGap
from kschedx.model.api.policy import ResourceQuota
from kschedx.model.api.quantity import to_whole_units
from kschedx.model.api.schema import Value
from kschedx.model.cluster.wording.printed_commands import kubectl
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.ecosystem.deploy_tools import KUBECTL
from kschedx.model.snapshot.admission.pod_security import SecurityLevel
from kschedx.model.snapshot.admission.requirements import CONFIG_KINDS
from kschedx.model.snapshot.kinds import LINK_END_BY_NAME, Kind
from kschedx.model.snapshot.snapshot import ConfigContents, Snapshot
from kschedx.replay.apiserver.errors import Objection, RefusedError
from kschedx.replay.apiserver.method import ApplyMode, Verb, WriteMethod
from kschedx.replay.apiserver.objects.named import OtherKind, RequestedObject
from kschedx.replay.apiserver.objects.partial_copies import is_partial_copy
from kschedx.replay.apiserver.objects.version import NO_VERSION, Version
from kschedx.replay.apiserver.write import Stored, Write
lazy from kschedx.changes.deploy.link_ends import typed_link_end

_DEFAULT_NODE_PORTS: Final = range(30000, 32768)
"""The default of the API server's --service-node-port-range."""


class WriteManifests(ChangingCommand, kw_only=True):
    """`kubectl apply`, `create` or `replace`. If one object is refused, the others are written."""

    method: WriteMethod
    """How a manifest is written over an object that exists."""
    kubectl_verb: Verb = Verb.APPLY
    """The verb of kubectl that the command is like. It says if the objects may or must exist."""
    last_applied: Mapping[ObjectName, RequestedObject] = field(default_factory=dict)
    """The manifests that were applied last, if the tool keeps them, as Helm does."""
    known_absent: Collection[ObjectName] = ()
    """The objects that cannot exist yet, because Helm would otherwise have refused to begin."""

    @property
    def simulates_operator_resources(self) -> bool:
        return True

    @property
    def _is_server_side_apply(self) -> bool:
        return self.kubectl_verb is Verb.APPLY and self.method.mode is ApplyMode.SERVER_SIDE

    def send(self, server: ScriptServer) -> Request:
        request = super().send(server)
        for name in filter(server.fix_omits, self.known_absent):
            # If a tested fix omits a new object, that object does not exist. Without this entry,
            # omitting a Secret that lacks a needed key would seem to solve the problem.
            request.written_configs[name.as_tuple] = ConfigContents(exists=False, is_new=True)
        return request

    def _if_none_matches(self, server: ScriptServer, request: Request) -> None:
        return  # manifests name their objects, so there is no selector that could be wrong

    def _send_object(self, named: RequestedObject, server: ScriptServer, request: Request) -> None:
        if self.kubectl_verb is Verb.APPLY and not value_at(named.manifest, "metadata.name"):
            raise RefusedError(
                f"{self.name} cannot use generateName",
                f"use {kubectl('create')}",
                subject=Objection.GENERATED_NAME.of(),
            )
        named = self._with_namespace(named, server)
        creates = self.kubectl_verb is Verb.CREATE
        if is_outline(named) or (not creates and is_partial_copy(named)):
            problem = f"the input lacks some fields of {named.object_name}"
            raise UndecidedError(
                problem,
                DoubtCode.NOT_READ,
                subject=Uncertainty.PARTIAL_MANIFEST.of(named.object_name),
            )
        named = replace(named, manifest=server.corrected(named.object_name, named.manifest))
        # For a kind that snapshots hold, the server itself refuses to create an object twice.
        may_be_untracked = named.type is None or named.object_name.kind in CONFIG_KINDS
        exists = may_be_untracked and server.is_known_to_exist(*named.object_name.as_tuple)
        if creates and exists and named.type is None:
            raise RefusedError(
                f"{named.object_name} exists already",
                subject=Objection.EXISTS.of(named.object_name),
            )

        if named.facts.gap is ManifestGap.VALUES_OF_DATA:
            # An incomplete manifest can be neither validated nor compared.
            before = Version(unknown=server.why_unknown(named))
            server.known.forget(named.object_name)
            write: Write = Stored(before, NO_VERSION, named)
        else:
            write = request.require_accepted(self._write(named, server))

        role = self._note_and_get_role(named, server)
        is_new = creates or not (exists or write.name in self.last_applied)
        for message, subject in self._possible_refusals(write, server, request, is_new=is_new):
            request.add_doubt(message, DoubtCode.MAY_BE_REFUSED, subject=subject)
        treatments = FieldTreatments(write, server.initial, is_device_claim(named.kind))
        request.doubts.extend(treatments.doubts())
        if level := _unchecked_security_level(named, write, server):
            problem = f"the input does not show whether {write.name} passes Pod Security ({level})"
            request.add_doubt(
                problem,
                DoubtCode.MAY_BE_REFUSED,
                subject=Uncertainty.POD_SECURITY.of(write.name, level),
            )
        if self._is_server_side_apply and write.name in server.with_set_last_applied:
            # It goes by the managedFields, which kubectl apply set-last-applied leaves as they are.
            request.add_doubt(
                f"what a server-side apply removes from {write.name} is not known",
                subject=Uncertainty.REMOVED_FIELDS.of(write.name),
            )
        if maker := config_maker_of(write, server.snapshot):
            request.config_makers.add(maker)
        if role is KindRole.SIMULATED:
            request.writes.append(write)
        else:
            request.untracked_writes.append(write)
            note_link_end(write, request)
            self._note_config_contents(write, role, server, request)

    def _write(self, named: RequestedObject, server: ScriptServer) -> Write:
        """Send one manifest to the server, and return the result. Raises RefusedError."""
        kind = named.kind
        was_read = isinstance(kind, Kind) and named.type and server.snapshot.was_read(kind.type)
        if self.kubectl_verb is Verb.REPLACE and isinstance(kind, Kind) and was_read:
            self._find(named, kind, server)  # raises if there is no object to replace
        # An unknown custom kind may be cluster-scoped, and then needs no namespace.
        is_unknown_custom_kind = isinstance(kind, OtherKind) and kind.is_custom
        if server.find_stored(named) is None and not is_unknown_custom_kind:
            server.require_namespace(named)
        # The simulation does not follow the deletion of an object with the role MAY_CHANGE_PODS.
        # So `create` could wrongly find that such an object exists, and it is applied instead.
        role = role_in_script(kind, named.name)
        if self.kubectl_verb is Verb.CREATE and role is not KindRole.MAY_CHANGE_PODS:
            return server.send(named, replace(self.method, verb=Verb.CREATE))
        last_applied = self.last_applied.get(named.object_name)
        last_manifest = dict(last_applied.manifest or {}) if last_applied else None
        return server.send(named, self.method, last_manifest)

    def _note_config_contents(
        self, write: Write, role: KindRole, server: ScriptServer, request: Request
    ) -> None:
        """Note which ConfigMaps, Secrets and keys exist after the write of an untracked object."""
        assert write.requested_object is not None
        for name, contents in secrets_made_by_operator(write):
            request.written_configs[name.as_tuple] = contents
        if role is KindRole.REFERRED_TO:  # pods refer to the object, as to a ConfigMap
            address = self._address(write.requested_object, server)
            before = contents_before(address, server.snapshot)
            if before is None and write.name in self.known_absent:
                before = ConfigContents(exists=False, is_new=True)
            replaces = self.kubectl_verb is not Verb.APPLY
            request.written_configs[address] = contents_after(write, before, replaces=replaces)

    def _possible_refusals(
        self, write: Write, server: ScriptServer, request: Request, *, is_new: bool
    ) -> Iterator[tuple[str, DoubtSubject]]:
        """Yield a clause and a subject for each reason why the real server may refuse the write."""
        method = self.method
        tool = method.tool or KUBECTL
        stops_at_conflicts = self._is_server_side_apply and not method.forces_conflicts
        # `server.edited` has the objects that earlier commands, such as `kubectl patch`, changed.
        if stops_at_conflicts and tool is not KUBECTL and write.name in server.edited:
            clause = f"the script's own change of {write.name} may be a conflict for {tool.name}"
            yield clause, Uncertainty.CONFLICT.of(write.name)
        # A dry run on the real server cannot see the script's own edits, but it settles the rest.
        if not write.dry_run.is_accepted:
            yield from describe_unusual_node_ports(write)
        if write.name.kind in CONFIG_KINDS and is_new:
            yield from count_against_quotas(write, server.snapshot, request.new_configs)


def note_link_end(write: Write, request: Request) -> None:
    """Note the typed form of a written object, if its kind is one of `LINK_ENDS`."""
    if write.name.kind in LINK_END_BY_NAME:
        request.link_ends[write.name] = typed_link_end(write.name, write.after.document)


def _unchecked_security_level(named: RequestedObject, write: Write, server: ScriptServer) -> str:
    """Return the level of Pod Security that a partial copy must pass, if its settings are unknown.

    The level may have been raised since the original was created. The result is empty otherwise.
    """
    if not is_partial_copy(named) or write.item.metadata.facts.security_traits is not None:
        return ""
    level = SecurityLevel.of(write.name.namespace, server.snapshot, server.release)
    return level.name if level else ""


def count_against_quotas(
    write: Write, cluster: Snapshot, new_configs: Counter[tuple[str, str]]
) -> list[tuple[str, DoubtSubject]]:
    """Count a ConfigMap or Secret that may be new, and describe each quota that may refuse it.

    `new_configs` has the number of such objects in the same apply so far, by kind and namespace.
    """
    kind_and_namespace = write.name.as_tuple[:2]
    earlier = new_configs[kind_and_namespace]
    new_configs[kind_and_namespace] += 1
    if write.dry_run.is_accepted and not earlier:  # a dry run sees each object alone
        return []
    return list(describe_full_quotas(write.name, cluster, earlier))


def describe_full_quotas(
    name: ObjectName, cluster: Snapshot, earlier: int = 0
) -> Iterator[tuple[str, DoubtSubject]]:
    """Yield a clause and a subject for each quota that may refuse a new ConfigMap or Secret.

    These kinds are not read, so their number is taken from the quota's status, plus those that the
    script has written, plus the `earlier` ones that the same apply may create first.
    """
    plural = f"{name.kind.lower()}s"
    kind_and_namespace = name.as_tuple[:2]
    written = earlier + sum(
        address[:2] == kind_and_namespace for address in cluster.written_configs
    )
    for quota, resource in quotas_on_number(name, cluster):
        used = quota.status.used.get(resource)
        limit = quota.spec.hard[resource]
        if used is None or to_whole_units(used) + written >= to_whole_units(limit):
            clause = f"ResourceQuota {quota.name} may refuse {name}: it allows {limit} {plural}"
            yield clause, Uncertainty.QUOTA.of(name, quota.name, limit)


def quotas_on_number(name: ObjectName, cluster: Snapshot) -> Iterator[tuple[ResourceQuota, str]]:
    """Yield each quota that counts this ConfigMap or Secret, with the resource that it limits."""
    plural = f"{name.kind.lower()}s"
    for quota in cluster.in_namespace(ResourceQuota, name.namespace).values():
        for resource in (plural, f"count/{plural}"):
            if resource in quota.spec.hard:
                yield quota, resource


def describe_unusual_node_ports(write: Write) -> Iterator[tuple[str, DoubtSubject]]:
    """Yield a clause and a subject for each new node port outside the default range.

    That is only a doubt: the cluster may have another range, which cannot be read.
    """
    for port in sorted(_node_ports(write.after.document) - _node_ports(write.before.document)):
        if port not in _DEFAULT_NODE_PORTS:
            clause = f"the nodePort {port} of {write.name} is outside the usual range"
            yield clause, Uncertainty.NODE_PORT.of(write.name, port)


def _node_ports(document: Value | None) -> set[int]:
    """Return the node ports that a Service asks for; empty for any other object."""
    if value_at(document, "kind") != "Service":
        return set()
    ports: Any = value_at(document, "spec.ports")
    numbers = (value_at(port, "nodePort") for port in ports or ())
    return {number for number in numbers if number and isinstance(number, int)}


class DiffCommand(Command, kw_only=True):
    """`kubectl diff`, which exits with 1 if an apply would change anything."""

    apply: WriteManifests | None
    """The apply to compare with; None if its files are unreadable, and so taken to differ."""

    def send(self, server: ScriptServer) -> Request:
        why_it_fails = "it exits with 1 if there are differences"
        request = self.apply.send(server.copy()) if self.apply else Request()
        writes = *request.writes, *request.untracked_writes
        if writes and not request.refusals:
            if all(write.is_unchanged for write in writes):
                return Request()
            # No difference was found, but the input lacks some of the fields to compare.
            if all(write.may_be_unchanged for write in writes):
                return Request(interruption_reason=why_it_fails, is_interruption_uncertain=True)
        return Request(interruption_reason=why_it_fails)
