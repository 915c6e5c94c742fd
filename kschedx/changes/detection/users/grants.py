"""Finds the references of the Gateway API that no ReferenceGrant allows after a change.

A route or a Gateway may name an object in another namespace only if a grant there says so.
Upstream: gateway-api apis/v1/httproute_types.go, HTTPBackendRef (v1.4).
"""

from collections.abc import Iterator, Mapping
from typing import Final, NamedTuple

from kschedx.base.nested_values import items_at, text_at
from kschedx.changes.detection.net_changes import NetChange
from kschedx.changes.detection.users.needs import Need
from kschedx.changes.detection.users.objects import Identity, ObjectsAfter
from kschedx.changes.verdicts.origin import RiskOrigin
from kschedx.changes.verdicts.risk import Doubt, DoubtCode
from kschedx.model.api.object_references import GATEWAY_API, group_of, references_in
from kschedx.model.api.schema import Value
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.snapshot.listed_objects import REFERENCE_GRANT

_GRANT: Final = REFERENCE_GRANT.kind


class _Crossing(NamedTuple):
    """A reference into another namespace."""

    user: ObjectName
    target: ObjectName


def _crossings_of(user: ObjectName, document: Value) -> Iterator[_Crossing]:
    if group_of(document) != GATEWAY_API:
        return
    for each in references_in(document):
        # A Gateway itself says which routes it takes.
        needs_grant = each.kind and each.word not in ("parent", "parameters")
        if needs_grant and each.namespace not in ("", user.namespace):
            yield _Crossing(user, ObjectName(each.kind, each.namespace, each.name))


def touches_grants(change: NetChange) -> bool:
    """Return whether a grant changes or goes, or an object gets a reference that needs one."""
    if change.name.kind == f"{_GRANT}.{GATEWAY_API}":
        return not change.before.is_absent
    old = set(_crossings_of(change.name, change.before.document))
    return not old.issuperset(_crossings_of(change.name, change.after.document))


def _is_allowed(documents: Mapping[Identity, Value]) -> dict[_Crossing, bool]:
    grants: dict[str, list[Value]] = {}
    for identity, document in documents.items():
        if identity.kind == _GRANT:
            grants.setdefault(identity.namespace, []).append(document)
    return {
        crossing: any(
            _allows(grant, crossing) for grant in grants.get(crossing.target.namespace, ())
        )
        for identity, document in documents.items()
        for crossing in _crossings_of(identity.shown_name, document)
    }


def _allows(grant: Value, crossing: _Crossing) -> bool:
    user, target = crossing
    sources = ((each.get("kind"), each.get("namespace")) for each in items_at(grant, "spec.from"))
    targets = {(each.get("kind"), text_at(each, "name")) for each in items_at(grant, "spec.to")}
    is_named = not targets.isdisjoint({(target.kind, ""), (target.kind, target.name)})
    return is_named and (user.kind, user.namespace) in sources


def refused_references(objects: ObjectsAfter, touching: list[NetChange]) -> Iterator[Need | Doubt]:
    """Yield each reference that is new or was allowed, and that no remaining grant allows."""
    was_allowed = _is_allowed(objects.earlier)
    served = (
        kind for kind in objects.listed_kinds if (kind.group, kind.kind) == (GATEWAY_API, _GRANT)
    )
    kind = next(served, REFERENCE_GRANT)
    # A route's own change explains its reference. Otherwise that of a grant does.
    written = {objects.identity_in(change).shown_name: change.name for change in touching}
    grant_in = {name.namespace: written[name] for name in written if name.kind == _GRANT}
    for crossing, is_allowed in _is_allowed(objects.remaining).items():
        user, target = crossing
        name = written.get(user) or grant_in.get(target.namespace)
        if is_allowed or name is None or was_allowed.get(crossing) is False:
            continue
        about = f"grant {user} {target}"
        lack = f"no ReferenceGrant in namespace {target.namespace}"
        users = [Identity(GATEWAY_API, *user.as_tuple)] if user not in written else []
        if crossing in was_allowed:
            cause = f"{lack} would still allow that"
            yield Need(
                RiskOrigin(name, f"{user} would lose {target}", cause, about=about), users=users
            )
        elif not objects.why_unlisted(kind, target.namespace):
            cause = f"{lack} allows that"
            yield Need(RiskOrigin(name, f"{user} would not reach {target}", cause, about=about))
        elif not objects.cluster.is_invented:
            why = f"that takes a ReferenceGrant in namespace {target.namespace}, and none was read"
            origin = RiskOrigin(name, f"{user} may not reach {target}", why, about=about)
            yield Doubt.of(origin, DoubtCode.NOT_READ, is_about_outcome=False)
