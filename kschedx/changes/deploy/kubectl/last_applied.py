"""Reads the commands that edit the manifest which `kubectl apply` has stored in an object.

A client-side apply removes the fields that this last applied manifest has and the new one lacks. To
hand `replicas` over to an autoscaler, a fix takes it out of that manifest first:
`kubectl apply view-last-applied ... | kubectl patch --local ... | kubectl apply set-last-applied`.

A snapshot file has only the names of the manifest's fields. An "outline" then stands for it, which
has the fields of its spec without their values.
"""

from typing import Final

from kschedx.changes.deploy.commands import ChangingCommand
from kschedx.changes.deploy.errors import UndecidedError
from kschedx.changes.deploy.kind_roles import KindRole
from kschedx.changes.deploy.request import Request
from kschedx.changes.deploy.script_server import ScriptServer
from kschedx.changes.verdicts.doubt_subject import Uncertainty
from kschedx.changes.verdicts.risk import DoubtCode
from kschedx.model.api.facts import NO_FACTS, ManifestGap, ObjectFacts
from kschedx.model.api.meta import Object
from kschedx.model.api.schema import Value
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.ecosystem.deploy_tools import KUBECTL
from kschedx.model.snapshot.admission.field_owners import applying_tool
from kschedx.model.snapshot.kinds import BY_TYPE, Kind
from kschedx.replay.apiserver.errors import Objection, RefusedError
from kschedx.replay.apiserver.objects.named import RequestedObject
from kschedx.replay.apiserver.objects.version import Knowledge
from kschedx.replay.apiserver.server import Server

_UNREAD_VALUE: Final = "not read"
"""The value of each field in the spec of an outline."""


def last_applied_manifest(item: Object, server: Server) -> tuple[Value, ObjectFacts]:
    """Return the manifest that kubectl has applied last or its outline, and the facts about it.

    Raises RefusedError if the object has none, and UndecidedError if that is not known.
    """
    name = ObjectName.of(item)
    known = server.known.version_of(item)
    owners = server.known.field_owners(name, known)
    if manifest := server.known.last_manifest(name, known, KUBECTL, owners):
        return manifest, NO_FACTS
    if known.known_fields is Knowledge.WHOLE:
        raise RefusedError(
            f"{name} has no last applied manifest", subject=Objection.NO_LAST_APPLIED.of(name)
        )
    if (
        owners.own is None
        or owners.server_side is not False
        or applying_tool(owners).remembers_releases
    ):
        problem = f"the input lacks the last applied manifest of {name}"
        raise UndecidedError(problem, DoubtCode.NOT_READ, subject=Uncertainty.LAST_APPLIED.of(name))
    kind = BY_TYPE[type(item)]
    outline = {
        "apiVersion": kind.api_version,
        "kind": kind.kind,
        "metadata": {"name": item.name, "namespace": item.namespace},
        "spec": {field.removeprefix("f:"): _UNREAD_VALUE for field in owners.own},
    }
    return outline, ObjectFacts(gap=ManifestGap.VALUES_OF_SPEC)


def is_outline(named: RequestedObject) -> bool:
    """Return whether the manifest of a request stands for one whose values the input lacks."""
    return named.facts.gap is ManifestGap.VALUES_OF_SPEC


class SetLastApplied(ChangingCommand, kw_only=True):
    """`kubectl apply set-last-applied`, which changes only what a later apply removes."""

    def _send_tracked(
        self, named: RequestedObject, kind: Kind, server: ScriptServer, request: Request
    ) -> None:
        manifest = dict(named.manifest or {})
        for item in self._find(named, kind, server):
            request.found_objects.append(item)
            name = ObjectName.of(item)
            earlier, _ = last_applied_manifest(item, server)
            owners = server.known.field_owners(name, server.known.version_of(item))
            if owners.server_side or applying_tool(owners).remembers_releases:
                raise UndecidedError(
                    f"{name} was not last written by a client-side apply",
                    subject=Uncertainty.EARLIER_WRITER.of(name),
                )
            server.with_set_last_applied.add(name)
            if is_outline(named):
                server.known.disown(name, _removed_spec_fields(earlier, manifest, name))
            else:
                server.known.remember_manifest(name, KUBECTL, manifest)

    def _send_untracked(
        self, named: RequestedObject, role: KindRole, server: ScriptServer, request: Request
    ) -> None:
        raise UndecidedError(
            f"the last applied manifest of a {named.kind.name} is not simulated",
            subject=Uncertainty.LAST_APPLIED.of(named.kind.name),
        )


def _removed_spec_fields(before: Value, after: Value, name: ObjectName) -> set[str]:
    """Return the fields that an outline has lost. Raises UndecidedError for any other change."""
    spec = after.get("spec") or {}
    kept = {field: value for field, value in before["spec"].items() if field in spec}
    if after != before | {"spec": kept}:
        problem = f"the input lacks the last applied manifest of {name}"
        raise UndecidedError(problem, DoubtCode.NOT_READ, subject=Uncertainty.LAST_APPLIED.of(name))
    return set(before["spec"].keys() - kept.keys())
